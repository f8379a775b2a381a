/*
  Creates a table as InnoDB if its statement asks for MyISAM or Aria, which Galera does not replicate.
  docs/decisions/applications.md explains why no server setting can do this.

  The server passes each query to audit plugins before it parses and replicates it. This plugin overwrites the table options
  that select those engines with an option that has no effect, so the default engine applies. If it cannot be sure how the
  server will parse a query, it leaves the rest of the query unchanged.
*/
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <mysql/plugin_audit.h>

/* Exported by the server. Their header is not usable from C. */
char wsrep_on(const MYSQL_THD thd), wsrep_thd_is_local(const MYSQL_THD thd);

#define NO_EFFECT "MIN_ROWS=0"

typedef struct { char *start, *end; } token;

static int in_word(unsigned char c)
{
  return c > 127 || c == '_' || c == '$' || (c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z');
}

static int starts(const char *p, const char *end, const char *text)
{
  return (size_t) (end - p) >= strlen(text) && !strncasecmp(p, text, strlen(text));
}

/* Returns the next word, quoted text or symbol. The token is empty at the end of the query. */
static token next(char *p, char *end)
{
  token none = {end, end};
  char *start;
  for (;;)
  {
    if (p == end) return none;
    if ((unsigned char) *p <= ' ') p++;
    else if (starts(p, end, "/*!") || starts(p, end, "/*M!")) /* an executable comment and its version */
      for (p += p[2] == '!' ? 3 : 4; p < end && *p >= '0' && *p <= '9';) p++;
    else if (starts(p, end, "*/") && !starts(p, end, "*/*")) p += 2;
    else if (starts(p, end, "/*"))
    {
      for (p += 2; p < end && !starts(p, end, "*/");) p++;
      if (p < end) p += 2;
    }
    else if (*p == '#' || (starts(p, end, "--") && (p + 2 == end || (unsigned char) p[2] <= ' ')))
      while (p < end && *p != '\n') p++;
    else break;
  }
  start = p++;
  if (*start == '\'' || *start == '"' || *start == '`')
  {
    /* The meaning of a backslash before a quote depends on sql_mode and the character set. */
    if (!(p = memchr(p, *start, end - p)) || p[-1] == '\\') return none;
    p++;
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
  return t.end - t.start > 1 && !in_word(*t.start) ? (token) {t.start + 1, t.end - 1} : t;
}

/* Tells whether the table that is named after `keyword` keeps its engine: a system table, or one in mariadb_unreplicated. */
static int is_exempt(token keyword, token database, char *end)
{
  const char *listed = getenv("GALERA_UNREPLICATED"); /* ",DATABASE.TABLE,DATABASE.TABLE," */
  char entry[400];
  token table = next(keyword.end, end), dot;
  while (is(table, "IF") || is(table, "NOT") || is(table, "EXISTS")) table = next(table.end, end);
  if (is(dot = next(table.end, end), ".")) database = unquoted(table), table = next(dot.end, end);
  table = unquoted(table);
  snprintf(entry, sizeof entry, ",%.*s.%.*s,", (int) (database.end - database.start), database.start, (int) (table.end - table.start), table.start);
  return is(database, "mysql") || is(database, "sys") || (listed && strstr(listed, entry));
}

/* If the option that begins with `name` requires MyISAM or Aria, overwrites it. */
static void replace_option(token name, char *end)
{
  token value = next(name.end, end);
  if (is(value, "=")) value = next(value.end, end);
  if (((is(name, "ENGINE") && (is(unquoted(value), "MyISAM") || is(unquoted(value), "Aria"))) ||
       (is(name, "ROW_FORMAT") && (is(value, "FIXED") || is(value, "PAGE"))) ||
       (is(name, "TRANSACTIONAL") && (is(value, "0") || is(value, "1")))) &&
      !memchr(name.start, '*', value.end - name.start))
  {
    memset(name.start, ' ', value.end - name.start);
    memcpy(name.start, NO_EFFECT, strlen(NO_EFFECT));
  }
}

static void rewrite(char *query, char *end, token database)
{
  enum { START, VERB, TABLE, OTHER } state = START;
  int depth = 0, partitions = 0;
  for (token last = {end, end}, t = next(query, end); t.start < end; last = t, t = next(t.end, end))
  {
    if (is(t, ";")) state = START, depth = partitions = 0;
    else if (state == START && is(t, "USE")) state = OTHER, database = unquoted(next(t.end, end));
    else if (state == START) state = is(t, "CREATE") || is(t, "ALTER") ? VERB : OTHER;
    else if (state == VERB && is(t, "TABLE")) state = is_exempt(t, database, end) ? OTHER : TABLE;
    else if (state == VERB && !(is(t, "OR") || is(t, "REPLACE") || is(t, "ONLINE") || is(t, "IGNORE"))) state = OTHER;
    else if (state == TABLE)
    {
      depth += is(t, "(") - is(t, ")");
      partitions |= is(t, "PARTITION");
      if (is(t, "SELECT")) state = OTHER;
      /* Elsewhere, these words are column names. */
      else if ((!depth || partitions) && !is(last, "CHANGE") && !is(last, "COLUMN") && !is(last, "STORAGE")) replace_option(t, end);
    }
    if (state == OTHER && !memchr(t.end, ';', end - t.end)) return;
  }
}

static void notify(MYSQL_THD thd, unsigned int event_class, const void *data)
{
  /* SQLCOM_END, the highest command number, marks a query that is not parsed yet. The public headers do not define it. */
  static _Atomic int unparsed;
  const struct mysql_event_general *event = data;
  char *query = (char *) event->general_query, *database = (char *) event->database.str;
  int command;
  if (event->event_subclass != MYSQL_AUDIT_GENERAL_LOG || !thd) return;
  if ((command = thd_sql_command(thd)) > unparsed) unparsed = command;
  /* Prepared statements and stored programs are reported after parsing. A change would then reach only the other members. */
  if (command == unparsed && event->general_command_length == 5 && !memcmp(event->general_command, "Query", 5) &&
      wsrep_on(thd) && wsrep_thd_is_local(thd))
    rewrite(query, query + event->general_query_length, (token) {database, database + event->database.length});
}

static struct st_mysql_audit descriptor = {MYSQL_AUDIT_INTERFACE_VERSION, NULL, notify, {MYSQL_AUDIT_GENERAL_CLASSMASK}};

maria_declare_plugin(prefer_innodb)
{
  MYSQL_AUDIT_PLUGIN, &descriptor, "prefer_innodb", "swarmbook", "Creates MyISAM and Aria tables as InnoDB", PLUGIN_LICENSE_BSD,
  NULL, NULL, 0x0100, NULL, NULL, "1.0", MariaDB_PLUGIN_MATURITY_STABLE
}
maria_declare_plugin_end;
