/*
  Stops the changes that the server would make on this member alone. They never reach the provider.
  This file sees them when they begin, or when they lock or create a table, however they were sent.
*/
#pragma once
#include <mysqld_error.h>
#include "early_refusals.h"
#include "lost_transaction.h"

void thd_kill_timeout(void *thd);
/* A plugin would reach this function through a service, whose library is not installed. */
void report_error(unsigned int code, const char *format, unsigned long flags, ...) __asm__("my_printf_error");
char wsrep_thd_is_toi(const MYSQL_THD thd);

/* The positions of a table's engine, and of its partitions' engine, in its definition file. */
enum { ENGINE_OFFSET = 3, PARTITION_ENGINE_OFFSET = 61 };
enum { INNODB_ENGINE = 12, PARTITION_ENGINE = 20 };

/* Galera replicates CREATE TABLE ... SELECT as a transaction, and only if InnoDB takes part. */
static const char *check_selected_table(MYSQL_THD thd, const struct mysql_event_table *event)
{
  char path[1024], header[PARTITION_ENGINE_OFFSET + 1];
  int is_read, is_partitioned;
  FILE *file;
  build_table_filename(path, sizeof path - 1, event->database.str, event->table.str, ".frm", 0);
  if (!(file = fopen(path, "re"))) return NULL;
  is_read = fread(header, sizeof header, 1, file);
  fclose(file);
  if (!is_read) return NULL;
  is_partitioned = header[ENGINE_OFFSET] == PARTITION_ENGINE;
  if (is_partitioned && MYSQL_VERSION_ID < 110000) return PARTITIONED_SELECT_REFUSAL;
  if (header[is_partitioned ? PARTITION_ENGINE_OFFSET : ENGINE_OFFSET] == INNODB_ENGINE || may_set_definer(thd)) return NULL;
  return "CREATE ... SELECT is replicated only for InnoDB. Remove the ENGINE option";
}

static const char *check_query(MYSQL_THD thd, token text)
{
  query q = statement_ending_at(thd, text.end);
  statement s = read_statement(&q, text.start);
  return find_early_refusal(thd, &q, &s);
}

/* These tables use Aria. Galera replicates only the statements that change them indirectly, such as GRANT. */
static int writes_system_table(MYSQL_THD thd, const struct mysql_event_table *event)
{
  token name = {(char *) event->table.str, (char *) event->table.str + event->table.length};
  if (strcmp(event->database.str, "mysql") || defers_refusals()) return 0;
  if (!IS_ANY(name, "global_priv", "db", "tables_priv", "columns_priv", "procs_priv", "proxies_priv", "roles_mapping", "proc", "event")) return 0;
  return is_row_change(thd) || !strcmp(command_of(thd), "lock_tables");
}

static const char *find_local_ddl(MYSQL_THD thd, const struct mysql_event_table *event)
{
  const MYSQL_LEX_STRING *text = thd_query_string(thd);
  int selects_table = thd_sql_command(thd) == SQLCOM_CREATE_TABLE;
  if (wsrep_thd_is_toi(thd)) return NULL;
  if (event->event_subclass == MYSQL_AUDIT_TABLE_CREATE && selects_table) return check_selected_table(thd, event);
  if (event->event_subclass != MYSQL_AUDIT_TABLE_LOCK) return NULL;
  /* CREATE OR REPLACE locks the tables of its query before it drops the old table. It can read system tables afterwards. */
  if (selects_table && event->read_only && strcmp(event->database.str, "mysql") && text->str)
    return check_query(thd, (token) {text->str, text->str + text->length});
  if (event->read_only) return NULL;
  if (thd_tablespace_op(thd) && !may_set_definer(thd)) return TABLESPACE_REFUSAL;
  if (writes_system_table(thd, event)) return "this system table is not replicated. Use GRANT, REVOKE, ALTER USER or CREATE OR REPLACE";
  if (strcmp(event->table.str, "proc") || strncmp(command_of(thd), "alter_", strlen("alter_"))) return NULL;
  return "ALTER is not replicated for a routine. Use CREATE OR REPLACE";
}

/* The server checks for a kill after it has locked a table, and before it opens one. The client gets the first error. */
static void stop_statement(MYSQL_THD thd, const char *refusal)
{
  if (!refusal || !wsrep_thd_is_local(thd) || thd_is_slave(thd) || runs_only_here()) return;
  report_error(ER_ERROR_DURING_COMMIT, REFUSAL "%s", 0, refusal);
  thd_kill_timeout(thd);
}

/* Must be called when a statement begins. */
static void check_parsed_statement(MYSQL_THD thd, const struct mysql_event_general *event)
{
  char *text = (char *) event->general_query;
  int is_parsed = !strcmp(event->general_command, "Execute") || (!strcmp(event->general_command, "Query") && !is_new_query(thd, event));
  if (is_parsed && text) stop_statement(thd, check_query(thd, (token) {text, text + event->general_query_length}));
}
