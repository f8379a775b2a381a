/*
  An audit plugin that makes a session log exactly the changes that it commits, if Galera replicates them.

  - It turns sql_log_bin back on. The other members log such changes anyway. This member's binary log would lack them, and they
    could not be told from statements that wrote nothing. See docs/decisions/backups.md.
  - It turns unique_checks back on, so that InnoDB does not insert in bulk. A statement that fails during a bulk insert also undoes
    the transaction's earlier statements, but their rows are still logged and replicated.
  - Without binary logs, it makes the server remove a failed statement's rows from its transaction's write set. The server would
    remove only the last 8 KiB of rows, and the other members would commit the rest.
  - It aborts a streaming transaction if a failed statement has already replicated rows. The server does not, if the statement has
    run a trigger or a function, and the other members would commit those rows.
  - It makes CREATE TABLE ... SELECT log the table's whole definition, in the character set that the event declares.
  - It makes REPLACE check the foreign keys of a system-versioned table, as the other members do.
  - It keeps ROLLBACK TO SAVEPOINT after NEXTVAL from crashing the server.
  - It makes Galera replicate a statement that is the first to open a sequence.
  - It makes an applier log the account that sent a statement.
*/
#include <dlfcn.h>
#include <pthread.h>
#include <mysql/plugin_audit.h>
#include "applier_invoker.h"
#include "ddl_analysis.h"
#include "lost_transaction.h"
#include "savepoints.h"
#include "session.h"
#include "versioned_replace.h"

extern char wsrep_emulate_bin_log;
extern const struct charset_info_st my_charset_utf8mb4_general_ci;
bool thd_is_slave(const MYSQL_THD thd);
char wsrep_thd_is_local_toi(const MYSQL_THD thd), wsrep_thd_is_toi(const MYSQL_THD thd);
void wsrep_thd_self_abort(MYSQL_THD thd);
void create_log_cache(MYSQL_THD thd) __asm__("_ZN3THD21binlog_setup_trx_dataEv");
bool end_statement_without_changes(MYSQL_THD thd) __asm__("_Z19trans_rollback_stmtP3THD");
void join_log_to_statement(MYSQL_THD thd, bool also_to_transaction) __asm__("_Z29wsrep_register_binlog_handlerP3THDb");

#define OPTION_BIN_LOG (1ULL << 18)
#define OPTION_NOT_AUTOCOMMIT (1ULL << 19)
#define OPTION_BEGIN (1ULL << 20)
#define OPTION_RELAXED_UNIQUE_CHECKS (1ULL << 27)
/* The modes from POSTGRESQL to ANSI, with which SHOW CREATE TABLE leaves out options. */
#define MODES_THAT_OMIT_OPTIONS ((1ULL << 19) - (1ULL << 8))
#define SQLCOM_CREATE_TABLE 1
#define PROVIDER "/usr/lib/galera/safe_ddl.so"

static void *sql_log_bin, *options, *sql_mode, *character_set_client;
static int (*take_streamed_flag)(void); /* see safe_ddl.c */

/* The settings of a session whose CREATE TABLE ... SELECT is running. A statement stays on one thread. */
static __thread struct
{
  MYSQL_THD thd;
  unsigned long long sql_mode;
  const struct charset_info_st *character_set;
} saved;

static int init(void *plugin)
{
  void *provider = dlopen(PROVIDER, RTLD_NOW);
  if (provider) take_streamed_flag = dlsym(provider, "take_streamed_flag");
  sql_log_bin = variable("sql_log_bin");
  /* This variable is one bit of the session's options, so its address is that of all the options. */
  options = variable("sql_log_off");
  sql_mode = variable("sql_mode");
  character_set_client = variable("character_set_client");
  return !take_streamed_flag || !sql_log_bin || !options || !sql_mode || !character_set_client;
}

static void correct_options(MYSQL_THD thd)
{
  unsigned long long *bits = session_value(options, thd, NULL);
  char *logs;
  if (*bits & OPTION_RELAXED_UNIQUE_CHECKS) *bits &= ~OPTION_RELAXED_UNIQUE_CHECKS;
  if (opt_bin_log && !*(logs = session_value(sql_log_bin, thd, NULL)))
  {
    *logs = 1;
    *bits |= OPTION_BIN_LOG;
  }
}

static int needs_statement_rollback(MYSQL_THD thd)
{
  return wsrep_emulate_bin_log && thd_test_options(thd, OPTION_NOT_AUTOCOMMIT | OPTION_BEGIN);
}

static void forget_earlier_fragments(void)
{
  take_streamed_flag();
}

/* Lets a rollback of the statement truncate the write set, as it does with binary logs. */
static void allow_statement_rollback(MYSQL_THD thd)
{
  create_log_cache(thd);
  join_log_to_statement(thd, false);
}

/* Every statement that needs its invoker writes to a system table before it is logged. safe_ddl.c undoes this change. */
static void on_system_table_lock(MYSQL_THD thd)
{
  if (opt_bin_log && wsrep_thd_is_toi(thd) && !wsrep_thd_is_local_toi(thd)) adopt_invoker(thd);
}

/* A statement locks all its tables before it writes a row, also those of its triggers and functions. */
static void on_table_lock(MYSQL_THD thd, const struct mysql_event_table *event)
{
  if (event->read_only) return;
  if (!strcmp(event->database.str, "mysql"))
  {
    on_system_table_lock(thd);
    return;
  }
  restart_lost_transaction(thd, event->query_id);
  forget_earlier_fragments();
  if (needs_statement_rollback(thd) && !wsrep_thd_is_local_toi(thd) && thd_sql_command(thd) != SQLCOM_CREATE_TABLE) allow_statement_rollback(thd);
}

static void allow_rollback_if_it_writes(MYSQL_THD thd, char *text, size_t length)
{
  query q = query_ending_at(thd, text + length);
  if (IS_ANY(read_statement(&q, text).verb, "INSERT", "REPLACE", "UPDATE", "DELETE", "LOAD")) allow_statement_rollback(thd);
}

/* Under LOCK TABLES, a statement locks no table, so only its text shows that it will write. */
static void on_event_with_locked_tables(MYSQL_THD thd, const struct mysql_event_general *event, int begins)
{
  char *text = (char *) event->general_query;
  size_t length = event->general_query_length;
  int has_succeeded = event->event_subclass == MYSQL_AUDIT_GENERAL_STATUS && !event->general_error_code;
  /* After a syntax error, the log is still joined to the last statement. A COMMIT would then crash the server. */
  if (begins) end_statement_without_changes(thd);
  if (begins || is_command(event, "Query")) allow_rollback_if_it_writes(thd, text, length);
  /* The server does not announce a query's later statements. They follow the statement that has ended. */
  if (has_succeeded && length && text[length] == ';') allow_rollback_if_it_writes(thd, text + length + 1, strlen(text + length + 1));
}

/* The statement has been parsed, and the server is about to log the output of SHOW CREATE TABLE. */
static void prepare_definition(MYSQL_THD thd)
{
  unsigned long long *mode = session_value(sql_mode, thd, NULL);
  const struct charset_info_st **character_set = session_value(character_set_client, thd, NULL);
  if (saved.thd || thd_sql_command(thd) != SQLCOM_CREATE_TABLE || wsrep_thd_is_local_toi(thd)) return;
  saved.thd = thd;
  saved.sql_mode = *mode;
  saved.character_set = *character_set;
  *mode &= ~MODES_THAT_OMIT_OPTIONS;
  *character_set = &my_charset_utf8mb4_general_ci;
}

static void restore_settings(MYSQL_THD thd)
{
  unsigned long long *mode = session_value(sql_mode, thd, NULL);
  /* After SET STATEMENT, the server has already restored the mode. */
  if (*mode == (saved.sql_mode & ~MODES_THAT_OMIT_OPTIONS)) *mode = saved.sql_mode;
  *(const struct charset_info_st **) session_value(character_set_client, thd, NULL) = saved.character_set;
  saved.thd = NULL;
}

/* Runs whenever a statement locks, creates, alters or drops a table. */
static void on_table_event(MYSQL_THD thd, const struct mysql_event_table *event)
{
  if (event->event_subclass == MYSQL_AUDIT_TABLE_LOCK) on_table_lock(thd, event);
  /* A replica's thread reports no end of its statements, and gets definitions that are already complete. */
  if (event->event_subclass == MYSQL_AUDIT_TABLE_CREATE && !thd_is_slave(thd)) prepare_definition(thd);
}

/* Runs before and after each statement, also in a stored program. Only a client's successful query has a result. */
static void on_general_event(MYSQL_THD thd, const struct mysql_event_general *event)
{
  int begins = is_new_query(thd, event) || is_command(event, "Execute");
  int ends = event->event_subclass == MYSQL_AUDIT_GENERAL_STATUS;
  int has_result = event->event_subclass == MYSQL_AUDIT_GENERAL_RESULT;
  int has_failed = ends && event->general_error_code;
  if (has_result) forget_earlier_fragments();
  if (has_failed && take_streamed_flag()) wsrep_thd_self_abort(thd);
  if (holds_table_locks(thd) && needs_statement_rollback(thd)) on_event_with_locked_tables(thd, event, begins);
  if (ends && saved.thd == thd) restore_settings(thd);
}

static void correct_server_methods(void)
{
  correct_versioned_replace();
  if (opt_bin_log) correct_savepoint_rollback();
}

static void notify(MYSQL_THD thd, unsigned int event_class, const void *event)
{
  static pthread_once_t first_event = PTHREAD_ONCE_INIT;
  if (!thd || !wsrep_on(thd) || wsrep_thd_is_applying(thd)) return;
  pthread_once(&first_event, correct_server_methods);
  correct_options(thd);
  if (event_class == MYSQL_AUDIT_TABLE_CLASS) on_table_event(thd, event);
  else on_general_event(thd, event);
}

static struct st_mysql_audit descriptor = {
  MYSQL_AUDIT_INTERFACE_VERSION, NULL, notify, {MYSQL_AUDIT_GENERAL_CLASSMASK | MYSQL_AUDIT_TABLE_CLASSMASK}};

maria_declare_plugin(force_binlog)
{
  MYSQL_AUDIT_PLUGIN, &descriptor, "force_binlog", "swarmbook", "Logs every change that Galera replicates",
  PLUGIN_LICENSE_BSD, init, NULL, 0x0101, NULL, NULL, "1.1", MariaDB_PLUGIN_MATURITY_STABLE
}
maria_declare_plugin_end;
