/*
  Finds the parts of a schema change that can give different results on the members.

  The rules for untrusted input in tokens.h also apply here.
*/
#pragma once
#include <stdlib.h>
#include "tokens.h"

/* How the rows that ALTER TABLE writes can differ between members. */
typedef enum
{
  SAME_ROWS,
  DEPENDS_ON_ROW_ORDER, /* only a primary key gives the members the same order */
  ADDS_COUNTER,         /* a new AUTO_INCREMENT column also continues an old counter, which differs between members */
  DIFFERENT_ROWS
} row_effect;

typedef struct
{
  token first_setting; /* the first variable of SET STATEMENT, or an empty token */
  token settings_end;  /* the FOR of SET STATEMENT, or an empty token */
  token verb;          /* such as CREATE */
  token object;        /* such as TABLE; empty for an object without rules, such as a user */
  int ignore;          /* ALTER IGNORE */
  int is_conditional;  /* IF EXISTS or IF NOT EXISTS */
} statement;

/* The functions whose value depends on the member or on the client's login. The time is replicated with the statement. */
static const char *const member_functions[] = {
  "UUID", "UUID_SHORT", "UUID_V4", "UUID_V7", "SYS_GUID", "RAND", "RANDOM_BYTES", "ENCRYPT", "SYSDATE", "NEXTVAL", "LASTVAL", "SETVAL",
  "USER", "SESSION_USER", "SYSTEM_USER", "CURRENT_USER", "CURRENT_ROLE", NULL};
/* Those of them that need no parentheses. */
static const char *const member_keywords[] = {"CURRENT_USER", "CURRENT_ROLE", "SESSION_USER", "SYSDATE", "@", NULL};
static const char *const objects[] = {
  "TABLE", "TABLES", "INDEX", "SEQUENCE", "VIEW", "TRIGGER", "PROCEDURE", "FUNCTION", "PACKAGE", "EVENT", "DATABASE", "SCHEMA", NULL};

static inline int ends_statement(token t)
{
  return is_empty(t) || is(t, ";");
}

/* Returns the statement's first token from `t` on that is `word` and stands outside parentheses, or an empty token. */
static inline token find_outer(const query *q, token t, const char *word)
{
  for (long depth = 0; !ends_statement(t) && (depth || !is(t, word)); t = after(q, t)) depth += is(t, "(") - is(t, ")");
  return ends_statement(t) ? (token) {q->end, q->end} : t;
}

static inline int has_token(const query *q, token t, const char *word)
{
  while (!ends_statement(t) && !is(t, word)) t = after(q, t);
  return !ends_statement(t);
}

static inline int has_phrase(const query *q, token t, const char *first, const char *second)
{
  while (!ends_statement(t) && !(is(t, first) && is(after(q, t), second))) t = after(q, t);
  return !ends_statement(t);
}

typedef struct { token database, name; } qualified_name;

/* Reads the name after a keyword such as TABLE. Its database is empty if the statement omits it. */
static inline qualified_name read_table(const query *q, token keyword)
{
  token t = after(q, keyword);
  while (IS_ANY(t, "IF", "NOT", "EXISTS")) t = after(q, t);
  return is(after(q, t), ".") ? (qualified_name) {t, after(q, after(q, t))} : (qualified_name) {{q->end, q->end}, t};
}

static inline statement read_statement(const query *q, char *start)
{
  token none = {q->end, q->end}, last = none, t;
  statement s = {none, none, next(q, start), none, 0};
  while (is(s.verb, "SET") && is(after(q, s.verb), "STATEMENT"))
  {
    s.first_setting = after(q, after(q, s.verb));
    s.settings_end = find_outer(q, s.verb, "FOR");
    s.verb = after(q, s.settings_end);
  }
  if (!IS_ANY(s.verb, "CREATE", "ALTER", "DROP", "RENAME", "OPTIMIZE", "REPAIR", "TRUNCATE")) return s;
  for (t = after(q, s.verb); !ends_statement(t); last = t, t = after(q, t))
  {
    if (is(last, "=") || is(last, "@")) continue; /* a part of a definer */
    if (is_any(t, objects)) s.object = t;
    if (is_any(t, objects) || IS_ANY(t, "USER", "ROLE", "SERVER")) break;
    s.ignore |= is(t, "IGNORE");
  }
  s.is_conditional = is(after(q, s.object), "IF");
  return s;
}

static inline int is_statement(const statement *s, const char *verb, const char *object)
{
  return is(s->verb, verb) && is(s->object, object);
}

static inline int builds_table(const statement *s)
{
  int is_table = IS_ANY(s->object, "TABLE", "TABLES", "SEQUENCE");
  return is(s->object, "INDEX") || (is_table && IS_ANY(s->verb, "CREATE", "ALTER", "OPTIMIZE", "REPAIR"));
}

/* Returns the end of the number that begins with the token `t`, or NULL. A number such as +1.5e-3 consists of several tokens. */
static inline char *end_of_number(const query *q, token t)
{
  char text[100] = "", *end;
  if (is(t, "+")) t = after(q, t);
  if (is_empty(t) || !(is_digit(*t.start) || is(t, "."))) return NULL;
  memcpy(text, t.start, q->end - t.start < 99 ? q->end - t.start : 99);
  strtod(text, &end);
  return end > text ? t.start + (end - text) : NULL;
}

/* Erases each clause NOWAIT or WAIT n. */
static inline void erase_wait_clauses(const query *q, char *start)
{
  /* After these, a word is a name. */
  static const char *const before_name[] = {"TABLE", "TABLES", "INDEX", "EXISTS", "ON", "TO", "TRUNCATE", ",", ".", "(", NULL};
  statement s = read_statement(q, start);
  char *end;
  if (!(IS_ANY(s.object, "TABLE", "TABLES", "INDEX") || is(s.verb, "TRUNCATE")) || is_statement(&s, "CREATE", "TABLE")) return;
  for (token t, last = is_empty(s.object) ? s.verb : s.object; !ends_statement(t = after(q, last)); last = t)
  {
    if (is_any(last, before_name) || is_any(t, before_name) || IS_ANY(t, "IF", "NOT")) continue;
    if (is(t, "NOWAIT")) erase(q, t);
    else if (is(t, "WAIT") && (end = end_of_number(q, after(q, t)))) erase(q, (token) {t.start, end});
    /* In ALTER TABLE, the clause can only follow the table's name. */
    if (is(s.verb, "ALTER")) return;
  }
}

/* Tells whether the token `t` of an expression has another value on each member. `last` is the token before it. */
static inline int is_member_value(const query *q, token last, token t)
{
  if (is_any(t, member_keywords) || (is(last, "VALUE") && is(t, "FOR"))) return 1;
  if (is(last, ".") && IS_ANY(t, "NEXTVAL", "CURRVAL")) return 1;
  return is(after(q, t), "(") && is_any(unquoted(t), member_functions);
}

/* Returns the name that a clause gives its column. */
static inline token column_name(const query *q, token keyword)
{
  token name = after(q, keyword);
  while (IS_ANY(name, "COLUMN", "IF", "NOT", "EXISTS", "(")) name = after(q, name);
  return is(keyword, "CHANGE") ? after(q, name) : name;
}

/* SERIAL is also a valid name. The type follows the column's name, or stands in SERIAL DEFAULT VALUE. */
static inline int numbers_rows(const query *q, token column, token last, token t)
{
  token following = after(q, t);
  if (!is(t, "SERIAL")) return is(t, "AUTO_INCREMENT");
  if (is(following, "DEFAULT") && is(after(q, following), "VALUE")) return 1;
  return last.start == column.start && !IS_ANY(last, "INDEX", "KEY", "UNIQUE", "CONSTRAINT") && !is(following, "(");
}

/* Classifies an ALTER TABLE statement. Only a new column fills the existing rows with its default, which any clause can set. */
static inline row_effect effect_on_rows(const query *q, const statement *s)
{
  row_effect effect = s->ignore ? DEPENDS_ON_ROW_ORDER : SAME_ROWS;
  token none = {q->end, q->end}, clause = none, column = none, last = s->object;
  int adds = 0, in_default = 0, has_member_default = 0;
  long depth = 0;
  for (token t = after(q, last); !is_empty(t); last = t, t = after(q, t))
  {
    depth += is(t, "(") - is(t, ")");
    if (is_empty(clause) && !depth && !is(last, ".") && IS_ANY(t, "ADD", "ALTER", "CHANGE", "MODIFY"))
    {
      clause = t;
      column = column_name(q, t);
      adds |= is(t, "ADD");
    }
    else if (is(t, ",") && !depth) clause = none, in_default = 0;
    else if (is_empty(clause)) continue;
    else if (is(t, ",") && depth == 1) column = after(q, t);
    else if (IS_ANY(t, "REFERENCES", "CHECK", "AFTER", "PARTITION")) in_default = 0;
    else if (numbers_rows(q, column, last, t)) effect = is(clause, "ADD") || effect == ADDS_COUNTER ? ADDS_COUNTER : DEPENDS_ON_ROW_ORDER;
    else if (is(t, "DEFAULT")) in_default = 1;
    else if (in_default) has_member_default |= is_member_value(q, last, t);
  }
  /* The tokens have ended early. */
  if (skip_comments(q, last.end) != q->end) return DIFFERENT_ROWS;
  return adds && has_member_default ? DIFFERENT_ROWS : effect;
}

/* Tells whether the members would compute different times for an event. The server replaces a stored program's variables itself. */
static inline int has_member_schedule(const query *q, const statement *s)
{
  for (token last = read_table(q, s->object).name, t = after(q, last); !ends_statement(t) && !is(t, "DO"); last = t, t = after(q, t))
    if (is_member_value(q, last, t)) return 1;
  return 0;
}

/* A statement of BEGIN NOT ATOMIC is cut out of the query, which can leave one end of an executable comment. */
static inline int may_have_half_comment(query q, token text)
{
  q.end = text.end;
  q.keeps_comment_end = 1;
  if (contains(text, "/*!") || contains(text, "/*M!") || contains(text, "*/*")) return 1;
  return q.ascii_trail_bytes ? contains(text, "*/") : has_phrase(&q, next(&q, text.start), "*", "/");
}

/* Tells whether CREATE TABLE takes its rows from SELECT or VALUES. A partition has VALUES IN or VALUES LESS THAN. */
static inline int has_query(const query *q, const statement *s)
{
  return has_token(q, s->object, "SELECT") || has_phrase(q, s->object, "VALUES", "(");
}

static inline int replaces_with_query(const query *q, const statement *s)
{
  token or = after(q, s->verb);
  return is(s->verb, "CREATE") && is(or, "OR") && is(after(q, after(q, or)), "TABLE") && has_query(q, s);
}

/* The provider does not see the columns of CREATE TABLE ... SELECT, so it cannot check their expressions and sequences. */
static inline int selects_into_computed_column(const query *q, const statement *s)
{
  long depth = 0;
  if (!is(s->verb, "CREATE") || !is(after(q, s->verb), "TABLE") || !has_query(q, s)) return 0;
  for (token t = s->object; !ends_statement(t) && !IS_ANY(t, "SELECT", "WITH"); t = after(q, t))
    if ((depth += is(t, "(") - is(t, ")")) && IS_ANY(t, "AS", "NEXTVAL", "NEXT") && IS_ANY(after(q, t), "(", "VALUE")) return 1;
  return 0;
}
