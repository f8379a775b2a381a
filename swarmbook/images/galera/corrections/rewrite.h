/*
  Rewrites the DDL in a query before the server parses it. The query keeps its length.
  If it is not certain how the server will parse a part of the query, the rest of the query is left unchanged.

  The rules for untrusted input in tokens.h also apply here.
*/
#include <stdio.h>
#include "tokens.h"

#define NO_EFFECT "MIN_ROWS=0"

typedef struct
{
  token database;           /* the default database */
  const char *unreplicated; /* ",DATABASE.TABLE,DATABASE.TABLE,", or NULL */
  int (*may_set_definer)(void *thd);
  void *thd;
} context;

/* Overwrites the tokens from `first` up to `end` with spaces, and keeps the comments between them. */
static void erase(const query *q, token first, char *end)
{
  for (token t = first; t.start < end; t = next(q, t.end)) memset(t.start, ' ', t.end - t.start);
}

/* Tells whether the table that is named after `keyword` keeps its engine: a system table, or one in mariadb_unreplicated. */
static int is_exempt(const query *q, const context *session, token keyword)
{
  char entry[400];
  token database = session->database, table = next(q, keyword.end), dot;
  while (is(table, "IF") || is(table, "NOT") || is(table, "EXISTS")) table = next(q, table.end);
  if (is(dot = next(q, table.end), ".")) database = unquoted(table), table = next(q, dot.end);
  table = unquoted(table);
  if (is(database, "mysql") || is(database, "sys")) return 1;
  if (!session->unreplicated || database.end - database.start > 192 || table.end - table.start > 192) return 0;
  snprintf(entry, sizeof entry, ",%.*s.%.*s,", (int) (database.end - database.start), database.start, (int) (table.end - table.start), table.start);
  return strstr(session->unreplicated, entry) != NULL;
}

/* If the table option that begins with `name` requires MyISAM or Aria, replaces it with an option that has no effect. */
static void replace_option(const query *q, token name)
{
  token value;
  if (!is(name, "ENGINE") && !is(name, "ROW_FORMAT") && !is(name, "TRANSACTIONAL")) return;
  if (is(value = next(q, name.end), "=")) value = next(q, value.end);
  if (((is(name, "ENGINE") && (is(unquoted(value), "MyISAM") || is(unquoted(value), "Aria") || is(unquoted(value), "Maria"))) ||
       (is(name, "ROW_FORMAT") && (is(value, "FIXED") || is(value, "PAGE"))) ||
       (is(name, "TRANSACTIONAL") && (is(value, "0") || is(value, "1")))) &&
      !memchr(name.start, '*', value.end - name.start))
  {
    memset(name.start, ' ', value.end - name.start);
    memcpy(name.start, NO_EFFECT, strlen(NO_EFFECT));
  }
}

/* Returns the end of the user name or host name that starts with `t`, or NULL if there is no such name. */
static char *end_of_name(const query *q, token t)
{
  char *p = t.end;
  if (t.start == t.end || !(is_quote(*t.start) || in_word(*t.start))) return NULL;
  if (!is_quote(*t.start))
    while (p < q->end && (in_word(*p) || *p == '.')) p++;
  return p;
}

/* Removes the clause DEFINER = USER[@HOST] unless the session may choose a definer. Returns the end of the clause. */
static char *remove_definer(const query *q, const context *session, token keyword)
{
  token equals = next(q, keyword.end), user = next(q, equals.end), at;
  char *end = end_of_name(q, user);
  if (!is(equals, "=") || !end) return keyword.end;
  if (is(user, "CURRENT_USER") || is(user, "CURRENT_ROLE")) return end;
  if (is(at = next(q, end), "@") && !(end = end_of_name(q, next(q, at.end)))) return keyword.end;
  if (!session->may_set_definer(session->thd)) erase(q, keyword, end);
  return end;
}

/* Tells whether a quote in this text could instead be the second byte of a character. */
static int has_ambiguous_quote(const char *p, const char *end)
{
  for (; p + 1 < end; p++)
    if ((unsigned char) p[0] > 127 && (p[1] == '`' || p[1] == '[' || p[1] == ']')) return 1;
  return 0;
}

/* Stops relying on the session's settings if a token may change them for the query's later statements. */
static void track_settings(query *q, token t)
{
  token name = unquoted(t);
  if (is(name, "sql_mode") || is(t, "EXECUTE") || is(t, "CALL")) q->backslash_escapes = 0;
  if (is(name, "sjis") || is(name, "cp932") || is(name, "gbk") || is(name, "big5")) q->ascii_trail_bytes = 1;
}

static void rewrite(query *q, context *session, char *start)
{
  enum { START, SETTINGS, VERB, TABLE, OTHER } state = START;
  int partitions = 0;
  long depth = 0;
  char *semicolon = start;
  char *statement = start;
  for (token last = {q->end, q->end}, t = next(q, start); t.start < q->end; last = t, t = next(q, t.end))
  {
    track_settings(q, t);
    if (is(t, ";"))
    {
      /* After an ambiguous quote, this semicolon may be inside a string. */
      if (q->ascii_trail_bytes && has_ambiguous_quote(statement, t.start)) return;
      statement = t.end;
      state = START;
      depth = partitions = 0;
    }
    else if (state == START && is(t, "USE")) state = OTHER, session->database = unquoted(next(q, t.end));
    else if (state == START && is(t, "SET") && is(next(q, t.end), "STATEMENT")) state = SETTINGS;
    else if (state == SETTINGS && is(t, "FOR")) state = START;
    /* No event reaches force_binlog.c before some DDL is logged, so the value is assigned to a harmless variable. */
    else if (state == SETTINGS && is(t, "sql_log_bin") && is(next(q, t.end), "=")) memcpy(t.start, "sql_notes  ", t.end - t.start);
    else if (state == SETTINGS && is(last, "=") && is(unquoted(t), "RSU") && !session->may_set_definer(session->thd))
      memcpy(unquoted(t).start, "TOI", 3);
    else if (state == START) state = is(t, "CREATE") || is(t, "ALTER") ? VERB : OTHER;
    else if (state == VERB && is(t, "TABLE")) state = is_exempt(q, session, t) ? OTHER : TABLE;
    else if (state == VERB && is(t, "DEFINER")) state = OTHER, t.end = remove_definer(q, session, t);
    else if (state == VERB && is(t, "ALGORITHM") && is(next(q, t.end), "=")) t = next(q, next(q, t.end).end);
    else if (state == VERB && !(is(t, "OR") || is(t, "REPLACE") || is(t, "ONLINE") || is(t, "IGNORE"))) state = OTHER;
    else if (state == TABLE)
    {
      depth += is(t, "(") - is(t, ")");
      partitions |= is(t, "PARTITION");
      if (is(t, "SELECT")) state = OTHER;
      /* Elsewhere, the names of the options are column names. */
      else if ((!depth || partitions) && !is(last, "CHANGE") && !is(last, "COLUMN") && !is(last, "STORAGE")) replace_option(q, t);
    }
    /* Most queries are one statement that is not DDL. The search is repeated only after its last result has been passed. */
    if (state == OTHER && semicolon < t.end && !(semicolon = memchr(t.end, ';', q->end - t.end))) return;
  }
}
