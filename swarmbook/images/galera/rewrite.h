/*
  Rewrites the DDL in a query before the server parses it. The query keeps its length.
  If it is not certain how the server will parse a part of the query, the rest of the query is left unchanged.

  This code reads untrusted input. It must stay inside the buffer, and take linear time. It needs no server headers, so that
  tests/unit/images/test_rewrite.py can compile and fuzz it.
*/
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define NO_EFFECT "MIN_ROWS=0"

typedef struct { char *start, *end; } token;

typedef struct
{
  char *end;                /* the end of the query */
  token database;           /* the default database */
  const char *unreplicated; /* ",DATABASE.TABLE,DATABASE.TABLE,", or NULL */
  long version;             /* the server's version, such as 110809 */
  int (*may_set_definer)(void *session);
  void *session;
  int backslash_escapes;    /* a backslash in a string is known to be an escape character */
  int ascii_trail_bytes;    /* the second byte of a character may look like punctuation, as in Shift JIS */
} query;

static int is_digit(char c)
{
  return c >= '0' && c <= '9';
}

static int in_word(unsigned char c)
{
  return c > 127 || c == '_' || c == '$' || is_digit(c) || ((c | 32) >= 'a' && (c | 32) <= 'z');
}

/* A bracket quotes a name if sql_mode includes MSSQL, and is a syntax error otherwise. */
static int is_quote(char c)
{
  return c == '\'' || c == '"' || c == '`' || c == '[';
}

static int starts(const char *p, const char *end, const char *text)
{
  return (size_t) (end - p) >= strlen(text) && !strncasecmp(p, text, strlen(text));
}

/* Returns the start of a comment's content if the server executes that content; otherwise NULL. */
static char *executed_content(const query *q, char *comment)
{
  int mariadb_only = q->end - comment > 3 && comment[2] == 'M' && comment[3] == '!', digits = 0;
  char *content;
  long version = 0;
  if (!mariadb_only && !starts(comment, q->end, "/*!")) return NULL;
  content = comment + 3 + mariadb_only;
  for (; digits < 6 && content + digits < q->end && is_digit(content[digits]); digits++) version = 10 * version + content[digits] - '0';
  if (digits < 5) return content;
  /* MariaDB skips comments for its own later versions, and for MySQL 5.7 and later. */
  return version <= q->version && (version < 50700 || version > 99999 || mariadb_only) ? content + digits : NULL;
}

/* Returns the end of the quoted text that begins at `start`, or NULL if that end is not certain. */
static char *end_of_quoted(const query *q, char *start)
{
  char quote = *start == '[' ? ']' : *start;
  for (char *p = start + 1; (p = memchr(p, quote, q->end - p)); p++)
  {
    char *backslashes = p;
    while (backslashes[-1] == '\\') backslashes--;
    /* In some character sets, the first backslash would be the second byte of a character. */
    if (backslashes < p && (unsigned char) backslashes[-1] > 127) return NULL;
    if ((p - backslashes) % 2)
    {
      /* Other quotes may enclose a name, in which a backslash is an ordinary character. */
      if (quote != '\'' || !q->backslash_escapes) return NULL;
    }
    else if (p + 1 < q->end && p[1] == quote) p++; /* a doubled quote stands for itself */
    else return p + 1;
  }
  return NULL;
}

/* Returns the next word, quoted text or symbol. The token is empty at the end of the query. */
static token next(const query *q, char *p)
{
  char *start, *end = q->end;
  token none = {end, end};
  for (;;)
  {
    if (p == end) return none;
    if ((unsigned char) *p <= ' ') p++;
    else if (*p == '*' && starts(p, end, "*/") && !starts(p, end, "*/*")) p += 2;
    else if (*p == '/' && starts(p, end, "/*"))
    {
      int nests = starts(p, end, "/*!") || starts(p, end, "/*M!");
      if ((start = executed_content(q, p))) { p = start; continue; }
      for (p += 2; p < end && !(*p == '*' && starts(p, end, "*/")); p++)
        if (nests && starts(p, end, "/*")) return none;
      if (p < end) p += 2;
    }
    else if (*p == '#' || (*p == '-' && starts(p, end, "--") && (p + 2 == end || (unsigned char) p[2] <= ' ')))
      while (p < end && *p != '\n') p++;
    else break;
  }
  start = p++;
  if (is_quote(*start))
  {
    if (!(p = end_of_quoted(q, start))) return none;
  }
  else if (in_word(*start))
    while (p < end && in_word(*p)) p++;
  return (token) {start, p};
}

static int is(token t, const char *word)
{
  return (size_t) (t.end - t.start) == strlen(word) && starts(t.start, t.end, word);
}

static token unquoted(token t)
{
  return t.end - t.start > 1 && is_quote(*t.start) ? (token) {t.start + 1, t.end - 1} : t;
}

/* Overwrites the tokens from `first` up to `end` with spaces, and keeps the comments between them. */
static void erase(const query *q, token first, char *end)
{
  for (token t = first; t.start < end; t = next(q, t.end)) memset(t.start, ' ', t.end - t.start);
}

/* Tells whether the table that is named after `keyword` keeps its engine: a system table, or one in mariadb_unreplicated. */
static int is_exempt(const query *q, token keyword)
{
  char entry[400];
  token database = q->database, table = next(q, keyword.end), dot;
  while (is(table, "IF") || is(table, "NOT") || is(table, "EXISTS")) table = next(q, table.end);
  if (is(dot = next(q, table.end), ".")) database = unquoted(table), table = next(q, dot.end);
  table = unquoted(table);
  if (is(database, "mysql") || is(database, "sys")) return 1;
  if (!q->unreplicated || database.end - database.start > 192 || table.end - table.start > 192) return 0;
  snprintf(entry, sizeof entry, ",%.*s.%.*s,", (int) (database.end - database.start), database.start, (int) (table.end - table.start), table.start);
  return strstr(q->unreplicated, entry) != NULL;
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
static char *remove_definer(const query *q, token keyword)
{
  token equals = next(q, keyword.end), user = next(q, equals.end), at;
  char *end = end_of_name(q, user);
  if (!is(equals, "=") || !end) return keyword.end;
  if (is(user, "CURRENT_USER") || is(user, "CURRENT_ROLE")) return end;
  if (is(at = next(q, end), "@") && !(end = end_of_name(q, next(q, at.end)))) return keyword.end;
  if (!q->may_set_definer(q->session)) erase(q, keyword, end);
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

static void rewrite(query *q, char *start)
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
    else if (state == START && is(t, "USE")) state = OTHER, q->database = unquoted(next(q, t.end));
    else if (state == START && is(t, "SET") && is(next(q, t.end), "STATEMENT")) state = SETTINGS;
    else if (state == SETTINGS && is(t, "FOR")) state = START;
    /* No event reaches force_binlog.c before some DDL is logged, so the value is assigned to a harmless variable. */
    else if (state == SETTINGS && is(t, "sql_log_bin") && is(next(q, t.end), "=")) memcpy(t.start, "sql_notes  ", t.end - t.start);
    else if (state == START) state = is(t, "CREATE") || is(t, "ALTER") ? VERB : OTHER;
    else if (state == VERB && is(t, "TABLE")) state = is_exempt(q, t) ? OTHER : TABLE;
    else if (state == VERB && is(t, "DEFINER")) state = OTHER, t.end = remove_definer(q, t);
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
