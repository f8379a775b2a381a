/*
  Finds the parts of a schema change that can give different results on the members.

  The rules for untrusted input in tokens.h also apply here.
*/
#pragma once
#include "text_search.h"

#define TABLESPACE_REFUSAL "DISCARD TABLESPACE is not replicated. Use TRUNCATE, and import the rows"
#define PARTITIONED_SELECT_REFUSAL \
  "this version does not replicate CREATE ... SELECT for a partitioned table. Use CREATE TABLE, and then INSERT ... SELECT"

/* How the rows that ALTER TABLE writes can differ between members, in order of severity. */
typedef enum
{
  SAME_ROWS,
  DEPENDS_ON_ROW_ORDER, /* only a primary key gives the members the same order */
  UNKNOWN_ROWS,
  DIFFERENT_ROWS
} row_effect;

typedef struct
{
  token first_setting; /* the first variable of SET STATEMENT, or an empty token */
  token settings_end;  /* the FOR of SET STATEMENT, or an empty token */
  token verb;          /* such as CREATE */
  token object;        /* such as TABLE; empty for an object without rules, such as a user */
  int ignore;          /* ALTER IGNORE */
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

static inline int has_existence_clause(const query *q, const statement *s)
{
  return is(after(q, s->object), "IF");
}

/* Returns the end of the number that begins with the token `t`, or NULL. A number such as +1.5e-3 consists of several tokens. */
static inline char *end_of_number(const query *q, token t)
{
  char *p;
  if (is(t, "+")) t = after(q, t);
  p = t.start + is(t, ".");
  if (p == q->end || !is_digit(*p)) return NULL;
  if (starts(t.start, t.end, "0x")) return t.end;
  while (p < q->end && (is_digit(*p) || *p == '.')) p++;
  if (starts(p, q->end, "e"))
  {
    char *exponent = p + 1 + (starts(p, q->end, "e+") || starts(p, q->end, "e-"));
    while (exponent < q->end && is_digit(*exponent)) p = ++exponent;
  }
  return p;
}

/* Returns the first clause NOWAIT or WAIT n after the token `t`, or an empty token. */
static inline token find_wait_clause(const query *q, const statement *s, token t)
{
  /* After these, a word is a name. */
  static const char *const before_name[] = {"TABLE", "TABLES", "INDEX", "EXISTS", "ON", "TO", "TRUNCATE", ",", ".", "(", NULL};
  token none = {q->end, q->end};
  char *end;
  if (!(IS_ANY(s->object, "TABLE", "TABLES", "INDEX") || is(s->verb, "TRUNCATE")) || is_statement(s, "CREATE", "TABLE")) return none;
  for (token last = t; !ends_statement(t = after(q, last)); last = t)
  {
    if (is_any(last, before_name) || is_any(t, before_name) || IS_ANY(t, "IF", "NOT")) continue;
    if (is(t, "NOWAIT")) return t;
    if (is(t, "WAIT") && (end = end_of_number(q, after(q, t)))) return (token) {t.start, end};
    /* In ALTER TABLE, the clause can only follow the table's name. */
    if (is(s->verb, "ALTER")) break;
  }
  return none;
}

/* Returns the number of clauses. */
static inline int erase_wait_clauses(const query *q, char *start)
{
  statement s = read_statement(q, start);
  int count = 0;
  for (token wait = is_empty(s.object) ? s.verb : s.object; !is_empty(wait = find_wait_clause(q, &s, wait)); count++) erase(q, wait);
  return count;
}

static inline row_effect worse(row_effect a, row_effect b)
{
  return a > b ? a : b;
}

/* Classifies the token `t` of an expression. `last` is the token before it. */
static inline row_effect effect_of_token(const query *q, token last, token t)
{
  token following = after(q, t);
  if (is_any(t, member_keywords)) return DIFFERENT_ROWS;
  if (is(last, "VALUE") && is(t, "FOR")) return DIFFERENT_ROWS;
  if (is(last, ".") && IS_ANY(t, "NEXTVAL", "CURRVAL")) return DIFFERENT_ROWS;
  if (!is(following, "(") || !is_any(unquoted(t), member_functions)) return SAME_ROWS;
  /* With a seed, RAND gives every member the same series of values. */
  if (is(unquoted(t), "RAND") && !is(after(q, following), ")")) return DEPENDS_ON_ROW_ORDER;
  return DIFFERENT_ROWS;
}

/* Tells whether text that could not be split into tokens may call one of member_functions. */
static inline int may_call_member_function(const char *p, const char *end)
{
  for (; p < end; p++)
  {
    if (*p == '@' || starts(p, end, "AUTO_INCREMENT") || starts(p, end, "SERIAL") || starts(p, end, "VALUE")) return 1;
    for (const char *const *name = member_functions; *name; name++)
      if (starts(p, end, *name)) return 1;
  }
  return 0;
}

static inline token column_name(const query *q, token keyword)
{
  token name = after(q, keyword);
  while (IS_ANY(name, "COLUMN", "IF", "NOT", "EXISTS", "(")) name = after(q, name);
  return unquoted(name);
}

typedef struct
{
  int (*has_column)(void *table, token name);
  /* Tells whether a column other than `except` is AUTO_INCREMENT. Its next value differs between members. */
  int (*has_counter)(void *table, token except);
  void *table;
  int has_insert_id; /* the session has chosen its next AUTO_INCREMENT value */
} altered_table;

/* SERIAL is also a valid name. The type follows the column's name, or stands in SERIAL DEFAULT VALUE. */
static inline int is_serial_type(const query *q, token column, token last, token serial)
{
  token following = after(q, serial);
  if (is(following, "DEFAULT") && is(after(q, following), "VALUE")) return 1;
  return unquoted(last).start == column.start && !IS_ANY(last, "INDEX", "KEY", "UNIQUE", "CONSTRAINT") && !is(following, "(");
}

static inline int is_same_name(token a, token b)
{
  return a.end - a.start == b.end - b.start && !strncasecmp(a.start, b.start, a.end - a.start);
}

/* Returns the name after `name`, with any quotes removed from both. */
static inline token name_after(const query *q, token name)
{
  return unquoted(next(q, name.end + is_quote(name.start[-1])));
}

/* Tells whether a clause may remove a column's name. CHANGE can also repeat the name. */
static inline int removes_name(const query *q, token keyword)
{
  token name = column_name(q, keyword);
  if (is(keyword, "CHANGE")) return is_empty(name) || !is_same_name(name, name_after(q, name));
  return is(keyword, "DROP") || is(keyword, "RENAME");
}

static inline row_effect effect_of_numbering(const altered_table *table, int is_new_column, token dropped_column)
{
  if (table->has_insert_id) return DIFFERENT_ROWS;
  return is_new_column && table->has_counter(table->table, dropped_column) ? UNKNOWN_ROWS : DEPENDS_ON_ROW_ORDER;
}

/* Classifies an ALTER TABLE statement. Only a new column fills the existing rows with its default. */
static inline row_effect effect_on_rows(const query *q, const statement *s, const altered_table *table)
{
  enum { OTHER, ADD, ADD_IF_MISSING, EDIT } clause = OTHER;
  row_effect effect = s->ignore ? DEPENDS_ON_ROW_ORDER : SAME_ROWS;
  row_effect on_existing_columns = SAME_ROWS; /* counts only if the statement replaces a column */
  int adds = 0, removes = 0, in_list = 0, in_default = 0, is_new = -1;
  long depth = 0;
  token column = s->object, typed_name = s->object, last = s->object, dropped = {q->end, q->end};
  for (token t = after(q, last); !is_empty(t); last = t, t = after(q, t))
  {
    row_effect found = SAME_ROWS;
    int is_keyword = !depth && !is(last, ".");
    depth += is(t, "(") - is(t, ")");
    removes |= is_keyword && IS_ANY(t, "DROP", "CHANGE", "RENAME") && removes_name(q, t);
    if (is_keyword && is(t, "DROP") && !IS_ANY(after(q, t), "PRIMARY", "INDEX", "KEY", "FOREIGN", "CONSTRAINT")) dropped = column_name(q, t);
    if (is_keyword && clause == OTHER && IS_ANY(t, "ADD", "ALTER", "CHANGE", "MODIFY"))
    {
      token first = is(after(q, t), "COLUMN") ? after(q, after(q, t)) : after(q, t);
      clause = !is(t, "ADD") ? EDIT : is(first, "IF") ? ADD_IF_MISSING : ADD;
      adds |= clause != EDIT;
      while (IS_ANY(first, "IF", "NOT", "EXISTS")) first = after(q, first);
      in_list = is(first, "(");
      column = column_name(q, t);
      typed_name = is(t, "CHANGE") && !is_empty(column) ? name_after(q, column) : column;
      is_new = -1;
    }
    else if (is(t, ",") && !depth) clause = OTHER, in_default = 0;
    else if (is(t, ",") && depth == 1 && in_list) column = typed_name = column_name(q, t), is_new = -1, in_default = 0;
    else if (clause == OTHER) continue;
    else if (IS_ANY(t, "REFERENCES", "CHECK", "AFTER", "PARTITION")) in_default = 0;
    else if (is(t, "AUTO_INCREMENT") || (is(t, "SERIAL") && is_serial_type(q, typed_name, last, t)))
    {
      row_effect numbering = effect_of_numbering(table, clause != EDIT, dropped);
      if (clause == ADD_IF_MISSING && table->has_column(table->table, column)) on_existing_columns = worse(on_existing_columns, numbering);
      else effect = worse(effect, numbering);
    }
    else if (is(t, "DEFAULT")) in_default = 1;
    else if (in_default) found = effect_of_token(q, last, t);
    if (found == SAME_ROWS) continue;
    if (is_new < 0) is_new = clause == ADD || !table->has_column(table->table, column);
    if (is_new && adds) effect = worse(effect, found);
    else if (clause == ADD_IF_MISSING) on_existing_columns = worse(on_existing_columns, found);
    else if (adds && removes) effect = worse(effect, UNKNOWN_ROWS);
  }
  if (removes) effect = worse(effect, on_existing_columns);
  if (skip_comments(q, last.end) == q->end || !may_call_member_function(last.end, q->end)) return effect;
  return worse(effect, UNKNOWN_ROWS);
}

static const char *const schedule_keywords[] = {
  "AT", "EVERY", "STARTS", "ENDS", "INTERVAL", "CURRENT_TIMESTAMP", "CURRENT_DATE", "CURRENT_TIME", "LOCALTIME", "LOCALTIMESTAMP",
  "UTC_TIMESTAMP", "UTC_DATE", "UTC_TIME", "YEAR", "QUARTER", "MONTH", "WEEK", "DAY", "HOUR", "MINUTE", "SECOND", "MICROSECOND", "CASE", "WHEN",
  "THEN", "ELSE", "END", "AND", "OR", "XOR", "NOT", "IS", "NULL", "TRUE", "FALSE", "BETWEEN", "LIKE", "DIV", "MOD", "AS", "FROM", "DATE", "TIME",
  "DATETIME", "SIGNED", "UNSIGNED", "INTEGER", "INT", "CHAR", "DECIMAL", "DOUBLE", "FLOAT", "BINARY", "COLLATE", "USING", "CHARSET", "CHARACTER",
  "SET", "IN", "REGEXP", "RLIKE", "ESCAPE", "FOR", "BOTH", "LEADING", "TRAILING", NULL};

/* Tells whether a token of a schedule is a name. It can then only be a variable of a stored program. */
static inline int is_program_variable(const query *q, token last, token t)
{
  token following = after(q, t);
  char *underscore = memchr(t.start, '_', t.end - t.start);
  if (*t.start != '`' && (!in_word(*t.start) || is_digit(*t.start))) return 0;
  if (is(following, "(") || (!is_empty(following) && is_quote(*following.start))) return 0;
  if (IS_ANY(last, "COLLATE", "USING", "AS", "CHARSET", "SET") || starts(t.start, t.end, "SQL_TSI_")) return 0;
  /* A unit such as DAY_HOUR */
  if (underscore && is_any((token) {t.start, underscore}, schedule_keywords) && is_any((token) {underscore + 1, t.end}, schedule_keywords)) return 0;
  return !is_any(t, schedule_keywords);
}

/* Tells whether the members would compute different times for CREATE EVENT or ALTER EVENT. */
static inline int has_member_schedule(const query *q, const statement *s)
{
  token last = s->object, t = after(q, last);
  while (!is_empty(t) && !is(t, "DO") && !(is(last, "ON") && is(t, "SCHEDULE"))) last = t, t = after(q, t);
  if (!is(t, "SCHEDULE")) return 0;
  for (last = t, t = after(q, t); !ends_statement(t); last = t, t = after(q, t))
  {
    if (IS_ANY(t, "DO", "ON", "RENAME", "ENABLE", "DISABLE", "COMMENT")) break;
    if (effect_of_token(q, last, t) == DIFFERENT_ROWS) return 1;
    /* A stored program cannot contain CREATE EVENT. */
    if (is(s->verb, "ALTER") && is_program_variable(q, last, t)) return 1;
  }
  return 0;
}

/* Tells whether a statement names the character set utf8 or one of its collations, whose meaning depends on old_mode. */
static inline int names_utf8(const query *q, const statement *s)
{
  for (token t = s->verb; !is_empty(t); t = after(q, t))
    if (IS_ANY(unquoted(t), "utf8", "_utf8") || starts(unquoted(t).start, t.end, "utf8_")) return 1;
  return 0;
}

static inline int has_token(const query *q, token t, const char *word)
{
  while (!ends_statement(t) && !is(t, word)) t = after(q, t);
  return !ends_statement(t);
}

/* Tells whether CREATE TABLE takes its rows from SELECT or VALUES. A partition has VALUES IN or VALUES LESS THAN. */
static inline int has_query(const query *q, const statement *s)
{
  for (token t = s->object; !ends_statement(t); t = after(q, t))
    if (is(t, "SELECT") || (is(t, "VALUES") && is(after(q, t), "("))) return 1;
  return 0;
}

static inline int replaces_with_query(const query *q, const statement *s)
{
  token or = after(q, s->verb);
  return is_statement(s, "CREATE", "TABLE") && is(or, "OR") && is(after(q, after(q, or)), "TABLE") && has_query(q, s);
}

/* The provider does not see the columns of CREATE TABLE ... SELECT, so it cannot check them: see zoned_columns.h. */
static inline int selects_into_generated_column(const query *q, const statement *s)
{
  long depth = 0;
  if (!is(after(q, s->verb), "TABLE") || !has_query(q, s)) return 0;
  for (token t = s->object; !ends_statement(t) && !IS_ANY(t, "SELECT", "WITH"); t = after(q, t))
    if ((depth += is(t, "(") - is(t, ")")) && is(t, "AS") && is(after(q, t), "(")) return 1;
  return 0;
}

/* Returns the reason for refusing a statement on a table that would not reach the provider, or NULL. */
static inline const char *find_unreplicated(const query *q, const statement *s, int is_administrator)
{
  token partition;
  if (!is(s->object, "TABLE")) return NULL;
  if (is(s->verb, "ALTER") && !is_administrator && is(after(q, find_outer(q, s->object, "DISCARD")), "TABLESPACE"))
    return TABLESPACE_REFUSAL;
  if (!is(s->verb, "CREATE")) return NULL;
  if (!is_administrator && selects_into_generated_column(q, s))
    return "they might compute a generated column differently. Use CREATE TABLE, and then INSERT ... SELECT";
  if (q->version >= 110000) return NULL;
  partition = find_outer(q, s->object, "PARTITION");
  return is(after(q, partition), "BY") && has_token(q, partition, "SELECT") ? PARTITIONED_SELECT_REFUSAL : NULL;
}
