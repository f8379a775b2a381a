/*
  The audit plugin force_binlog, which makes a session log exactly the changes that it commits, if Galera replicates them.
  Each included file describes its correction.
*/
#include <pthread.h>
#include "applier_invoker.h"
#include "create_select.h"
#include "local_ddl.h"
#include "logging_options.h"
#include "lost_transaction.h"
#include "savepoint_crash.h"
#include "versioned_replace.h"

char wsrep_thd_is_local_toi(const MYSQL_THD thd);
void wsrep_thd_self_abort(MYSQL_THD thd);

/* The plugin is linked against safe_ddl.so. See failed_statements.h, replica_settings.h and parser_settings.h. */
extern __thread int has_streamed;
void reset_replica_settings(MYSQL_THD thd);
int create_session_keys(void);
void note_parser_settings(MYSQL_THD thd, const struct mysql_event_general *event);

static int init(void *plugin)
{
  if (!set_callback(VARIABLE("unique_checks"), keep_unique_checks)) return 1;
  if (!set_callback(VARIABLE("binlog_alter_two_phase"), keep_one_phase)) return 1;
  if (!set_callback(VARIABLE("binlog_row_image"), keep_row_image)) return 1;
  if (!set_callback(VARIABLE("wsrep_OSU_method"), keep_total_order)) return 1;
  if (!set_callback(VARIABLE("div_precision_increment"), keep_precision)) return 1;
  if (!set_callback(VARIABLE("sql_log_bin"), keep_statement_logging)) return 1;
  return create_session_keys() || create_session_key(&first_write);
}

/* A statement locks all its tables before it writes a row, also those of its triggers and functions. */
static void on_write_lock(MYSQL_THD thd, const struct mysql_event_table *event)
{
  int is_system_table = !strcmp(event->database.str, "mysql");
  /* The server turns logging off while it writes to Galera's own tables, as at the end of a streaming transaction. */
  if (is_system_table && !strncmp(event->table.str, "wsrep_", strlen("wsrep_"))) return;
  keep_logging(thd);
  if (!is_system_table)
  {
    restart_lost_transaction(thd, event->query_id);
    has_streamed = 0;
  }
  /* Every statement that needs its invoker writes to a system table before it is logged. */
  else if (opt_bin_log && wsrep_thd_is_toi(thd) && !wsrep_thd_is_local_toi(thd)) adopt_invoker(thd);
}

/* Runs whenever a statement locks, creates, alters or drops a table. */
static void on_table_event(MYSQL_THD thd, const struct mysql_event_table *event)
{
  stop_statement(thd, find_local_ddl(thd, event));
  if (event->read_only) return;
  if (event->event_subclass == MYSQL_AUDIT_TABLE_LOCK) on_write_lock(thd, event);
  else keep_logging(thd);
  if (event->event_subclass == MYSQL_AUDIT_TABLE_CREATE) use_utf8(thd, event->query_id);
}

/* Runs before and after each statement, also in a stored program. Only a client's successful query has a result. */
static void on_general_event(MYSQL_THD thd, const struct mysql_event_general *event)
{
  int begins = event->event_subclass == MYSQL_AUDIT_GENERAL_LOG;
  int ends = event->event_subclass == MYSQL_AUDIT_GENERAL_STATUS;
  if (ends) restore_character_set(event->query_id);
  if (begins || ends) keep_logging(thd);
  /* An administrator's routine can leave this setting to its caller. */
  if (begins || ends) keep_total_order(VARIABLE("wsrep_OSU_method"), thd, SHOW_OPT_SESSION);
  if (begins || ends) note_parser_settings(thd, event);
  if (begins) check_parsed_statement(thd, event);
  /* Without binary logs, SAVEPOINT ignores the write set until the session has a log cache, which this call creates. */
  if (begins && wsrep_emulate_bin_log && wsrep_thd_transaction_id(thd) == NO_TRANSACTION) mark_statement_start(thd);
  /* A replication thread reports a statement only after it has run. */
  if (begins && thd_is_slave(thd)) reset_replica_settings(thd);
  if (ends && event->general_error_code && has_streamed) wsrep_thd_self_abort(thd);
  if ((ends && event->general_error_code) || event->event_subclass == MYSQL_AUDIT_GENERAL_RESULT) has_streamed = 0;
}

static void correct_server_methods(void)
{
  if (MYSQL_VERSION_ID >= 110000) correct_versioned_replace();
  if (opt_bin_log) correct_savepoint_rollback();
}

static void notify(MYSQL_THD thd, unsigned int event_class, const void *event)
{
  static pthread_once_t first_event = PTHREAD_ONCE_INIT;
  int is_table_event = event_class == MYSQL_AUDIT_TABLE_CLASS;
  if (is_table_event && ((const struct mysql_event_table *) event)->read_only && (!thd || thd_sql_command(thd) != SQLCOM_CREATE_TABLE)) return;
  if (!thd || !wsrep_on(thd) || wsrep_thd_is_applying(thd)) return;
  pthread_once(&first_event, correct_server_methods);
  if (is_table_event) on_table_event(thd, event);
  else on_general_event(thd, event);
}

static struct st_mysql_audit descriptor = {
  MYSQL_AUDIT_INTERFACE_VERSION, NULL, notify, {MYSQL_AUDIT_GENERAL_CLASSMASK | MYSQL_AUDIT_TABLE_CLASSMASK}};

maria_declare_plugin(force_binlog)
{
  MYSQL_AUDIT_PLUGIN, &descriptor, "force_binlog", "swarmbook", "Logs every change that Galera replicates",
  PLUGIN_LICENSE_GPL, init, NULL, 0x0103, NULL, NULL, "1.3", MariaDB_PLUGIN_MATURITY_STABLE
}
maria_declare_plugin_end;
