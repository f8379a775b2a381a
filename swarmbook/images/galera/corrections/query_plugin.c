/*
  The audit plugin prefer_innodb, which corrects a client's statements before the server parses and replicates them.
  docs/internals/decisions/applications.md explains why no server setting can do this.

  - A table that asks for MyISAM, Aria, MEMORY or CSV, which Galera does not replicate, is created with the default engine.
  - A DEFINER clause is removed if the session may not choose a definer, so the object belongs to the session's account.
  - A statement in early_refusals.h is refused.
*/
#include "early_refusals.h"
#include "prepared_engine.h"

/* The text of the client's current query. A query stays on one thread. */
static __thread token current_query;
static __thread const char *pending_refusal;

/* A later statement of a query cannot be replaced by a longer text, so the statement gets a syntax error. */
static void refuse(const statement *s, const char *reason)
{
  *s->verb.start = ')';
  pending_refusal = reason;
}

static void forget_sql_mode(query *q)
{
  q->backslash_escapes = 0;
  q->quoted_strings = 0;
}

static context context_of(MYSQL_THD thd, const struct mysql_event_general *event)
{
  char *database = (char *) event->database.str;
  return (context) {{database, database + event->database.length}, getenv("GALERA_UNREPLICATED"), may_set_definer(thd), is_temporary, thd};
}

static void correct_prepared_statement(MYSQL_THD thd, const struct mysql_event_general *event)
{
  const MYSQL_LEX_STRING *text = thd_query_string(thd);
  query q = statement_ending_at(thd, text->str + text->length);
  statement s = read_statement(&q, text->str);
  context session = context_of(thd, event);
  if (thd == first_attempt)
  {
    replace_engine(&q, &s);
    set_reprepare(thd, true);
  }
  else if (event->query_id != attempted_query && !is_exempt(&q, &session, &s)) begin_first_attempt(thd, &q, &s);
  attempted_query = event->query_id;
}

static void correct_statement(MYSQL_THD thd, const struct mysql_event_general *event, query q, char *start)
{
  statement s = read_statement(&q, start);
  context session;
  const char *refusal;
  /* The server does not report where EXECUTE ends, so the statement after it is corrected now. */
  while (is(s.verb, "EXECUTE") && !q.ascii_trail_bytes)
  {
    token t = s.verb;
    while (!ends_statement(t)) t = after(&q, t);
    forget_sql_mode(&q);
    start = t.end;
    s = read_statement(&q, start);
  }
  if ((refusal = find_early_refusal(thd, &q, &s)) && !runs_only_here()) refuse(&s, refusal);
  if (!IS_ANY(s.verb, "CREATE", "ALTER")) return;
  session = context_of(thd, event);
  rewrite(&q, &session, &s);
}

/* The server does not announce a query's later statements. It reports the text of the statement that has ended, up to its semicolon. */
static void correct_next_statement(MYSQL_THD thd, const struct mysql_event_general *event)
{
  char *start = (char *) event->general_query;
  char *end = start + event->general_query_length;
  statement ended;
  query q;
  if (start < current_query.start || end >= current_query.end || *end != ';') return;
  q = statement_ending_at(thd, current_query.end);
  ended = read_statement(&q, start);
  /* The server undoes SET STATEMENT only after this event. */
  for (token t = ended.first_setting; t.start < ended.settings_end.start; t = after(&q, t))
    if (is(unquoted(t), "sql_mode")) forget_sql_mode(&q);
  correct_statement(thd, event, q, end + 1);
}

static void notify(MYSQL_THD thd, unsigned int event_class, const void *general_event)
{
  const struct mysql_event_general *event = general_event;
  int begins = event->event_subclass == MYSQL_AUDIT_GENERAL_LOG;
  int ends = event->event_subclass == MYSQL_AUDIT_GENERAL_STATUS;
  /* After parsing, a change to the text would reach only the other members. */
  int is_unparsed = thd && begins && is_new_query(thd, event);
  if (is_unparsed) current_query = (token) {(char *) event->general_query, (char *) event->general_query + event->general_query_length};
  if (is_unparsed || (ends && event->general_error_code)) pending_refusal = NULL;
  if (thd && thd == first_attempt && (begins || ends)) end_first_attempt();
  if (!thd || !wsrep_on(thd) || !wsrep_thd_is_local(thd)) return;
  if (begins && thd_sql_command(thd) == SQLCOM_CREATE_TABLE && !strcmp(event->general_command, "Execute")) correct_prepared_statement(thd, event);
  if (thd == first_attempt && event->general_error_code == ER_OPTION_PREVENTS_STATEMENT) correct_prepared_statement(thd, event);
  /* This event comes before the server stores the syntax error. */
  if (pending_refusal && event->event_subclass == MYSQL_AUDIT_GENERAL_ERROR && event->general_error_code == ER_PARSE_ERROR)
    report_refusal(pending_refusal);
  if (is_unparsed) correct_statement(thd, event, statement_ending_at(thd, current_query.end), current_query.start);
  if (ends && !event->general_error_code) correct_next_statement(thd, event);
}

static struct st_mysql_audit descriptor = {MYSQL_AUDIT_INTERFACE_VERSION, NULL, notify, {MYSQL_AUDIT_GENERAL_CLASSMASK}};

maria_declare_plugin(prefer_innodb)
{
  MYSQL_AUDIT_PLUGIN, &descriptor, "prefer_innodb", "swarmbook", "Replaces unreplicated engines with InnoDB, and removes foreign definers",
  PLUGIN_LICENSE_GPL, NULL, NULL, 0x0105, NULL, NULL, "1.5", MariaDB_PLUGIN_MATURITY_STABLE
}
maria_declare_plugin_end;
