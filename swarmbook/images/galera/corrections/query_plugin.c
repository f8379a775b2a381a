/*
  The audit plugin prefer_innodb, which corrects a client's statements before the server parses and replicates them.
  docs/internals/decisions/applications.md explains why no server setting can do this.

  - A table that asks for MyISAM, Aria, MEMORY or CSV, which Galera does not replicate, is created with the default engine.
  - A session cannot have its own default engine, which the other members would ignore.
  - A DEFINER clause is removed if the session may not choose a definer, so the object belongs to the session's account.
  - Such a session cannot change the schema of one member alone: wsrep_OSU_method=RSU becomes TOI.
  - A query that begins with a statement in early_refusals.h is refused.
*/
#include <mysqld_error.h>
#include "early_refusals.h"
#include "privileges.h"
#include "query_rewrite.h"

enum { OSU_TOI = 0 };

static void *osu_method, *default_engine;
/* The text of the client's current query. A query stays on one thread. */
static __thread token current_query;

static void correct_settings(MYSQL_THD thd)
{
  unsigned long *method = session_value(osu_method, thd, NULL);
  void **engine = session_value(default_engine, thd, NULL);
  void *global_engine = *(void **) global_value(default_engine, thd, NULL);
  /* The server does not count the references to InnoDB, which is built in. */
  if (*engine != global_engine) *engine = global_engine;
  if (*method != OSU_TOI && !may_set_definer(thd)) *method = OSU_TOI;
}

static bool on_update(void *variable, MYSQL_THD thd, enum enum_var_type scope)
{
  if (scope != SHOW_OPT_GLOBAL && wsrep_on(thd) && wsrep_thd_is_local(thd)) correct_settings(thd);
  return false;
}

static int set_callbacks(void *old_callback, void *callback)
{
  /* MariaDB may remove this old name. */
  set_callback(VARIABLE("storage_engine"), old_callback, callback);
  return set_callback(osu_method, old_callback, callback) & set_callback(default_engine, old_callback, callback);
}

static int init(void *plugin)
{
  osu_method = VARIABLE("wsrep_OSU_method");
  default_engine = VARIABLE("default_storage_engine");
  if (set_callbacks(NULL, on_update)) return 0;
  set_callbacks(on_update, NULL);
  return 1;
}

static int deinit(void *plugin)
{
  set_callbacks(on_update, NULL);
  return 0;
}

/* The new query must be one statement. The server would look for a second one in the old query's buffer. */
static void refuse(MYSQL_THD thd, const char *reason)
{
  char text[400];
  int length = snprintf(text, sizeof text, "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = %d, MESSAGE_TEXT = '" REFUSAL "%s'",
                        ER_ERROR_DURING_COMMIT, reason);
  set_query(thd, text, length);
}

static int names_temporary_table(void *thd, const table_name *table)
{
  return is_temporary(thd, table);
}

static void forget_sql_mode(query *q)
{
  q->backslash_escapes = 0;
  q->quoted_strings = 0;
}

static void correct_statement(MYSQL_THD thd, const struct mysql_event_general *event, query q, char *start)
{
  char *database = (char *) event->database.str;
  statement s = read_statement(&q, start);
  context session;
  const char *refusal = start == current_query.start ? find_early_refusal(thd, &q, &s) : NULL;
  if (refusal && !runs_only_here())
  {
    refuse(thd, refusal);
    return;
  }
  /* The server does not report where EXECUTE ends, so the statement after it is corrected now. */
  while (is(s.verb, "EXECUTE") && !q.ascii_trail_bytes)
  {
    token t = s.verb;
    while (!ends_statement(t)) t = after(&q, t);
    forget_sql_mode(&q);
    start = t.end;
    s = read_statement(&q, start);
  }
  if (is_empty(s.settings_end) && !IS_ANY(s.verb, "CREATE", "ALTER")) return;
  session = (context) {{database, database + event->database.length}, getenv("GALERA_UNREPLICATED"), may_set_definer(thd), names_temporary_table, thd};
  session.may_skip_logging = !is_empty(s.settings_end) && may_set_sql_log_bin(thd);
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
  if (!thd || !(begins || ends) || !wsrep_on(thd) || !wsrep_thd_is_local(thd)) return;
  correct_settings(thd);
  if (is_unparsed) correct_statement(thd, event, statement_ending_at(thd, current_query.end), current_query.start);
  if (ends && !event->general_error_code) correct_next_statement(thd, event);
}

static struct st_mysql_audit descriptor = {MYSQL_AUDIT_INTERFACE_VERSION, NULL, notify, {MYSQL_AUDIT_GENERAL_CLASSMASK}};

maria_declare_plugin(prefer_innodb)
{
  MYSQL_AUDIT_PLUGIN, &descriptor, "prefer_innodb", "swarmbook", "Replaces unreplicated engines with InnoDB, and removes foreign definers",
  PLUGIN_LICENSE_GPL, init, deinit, 0x0104, NULL, NULL, "1.4", MariaDB_PLUGIN_MATURITY_STABLE
}
maria_declare_plugin_end;
