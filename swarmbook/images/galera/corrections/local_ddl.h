/*
  Stops the changes that the server would make on this member alone. They never reach the provider.
  This file sees them when they begin, or when they lock or create a table, however they were sent.
*/
#pragma once
#include <stdint.h>
#include "early_refusals.h"
#include "lost_transaction.h"

/* A plugin would reach these functions through a service, whose library is not installed. */
void *get_session_data(MYSQL_THD thd, MYSQL_THD_KEY_T key) __asm__("thd_getspecific");
int set_session_data(MYSQL_THD thd, MYSQL_THD_KEY_T key, void *value) __asm__("thd_setspecific");
int create_session_key(MYSQL_THD_KEY_T *key) __asm__("thd_key_create");

static MYSQL_THD_KEY_T first_write; /* see mixes_engines */

/* The positions of a table's engine, and of its partitions' engine, in its definition file. */
enum { ENGINE_OFFSET = 3, PARTITION_ENGINE_OFFSET = 61 };
enum { INNODB_ENGINE = 12, PARTITION_ENGINE = 20 };

typedef struct { int is_other_engine, is_partitioned; } table_storage;

static table_storage storage_of(const char *database, const char *name)
{
  char path[1024], header[PARTITION_ENGINE_OFFSET + 1];
  table_storage storage = {0};
  FILE *file;
  build_table_filename(path, sizeof path - 1, database, name, ".frm", 0);
  if (!(file = fopen(path, "re"))) return storage;
  if (fread(header, sizeof header, 1, file))
  {
    storage.is_partitioned = header[ENGINE_OFFSET] == PARTITION_ENGINE;
    storage.is_other_engine = header[storage.is_partitioned ? PARTITION_ENGINE_OFFSET : ENGINE_OFFSET] != INNODB_ENGINE;
  }
  fclose(file);
  return storage;
}

/* Galera replicates CREATE TABLE ... SELECT as a transaction with the output of SHOW CREATE TABLE, and only if InnoDB takes part. */
static const char *check_selected_table(MYSQL_THD thd, const struct mysql_event_table *event)
{
  table_storage storage = storage_of(event->database.str, event->table.str);
  if (storage.is_other_engine && !(defers_refusals() && may_set_definer(thd)))
    return "CREATE ... SELECT is replicated only for InnoDB. Use ENGINE=InnoDB";
  if (storage.is_partitioned && MYSQL_VERSION_ID < 110000)
    return "this version does not replicate CREATE ... SELECT for a partitioned table. Use CREATE TABLE, and then INSERT ... SELECT";
  if (has_mode(thd, MODES_THAT_OMIT_OPTIONS))
    return "they would not get the table's options in this sql_mode. Use CREATE TABLE, and then INSERT ... SELECT";
  return NULL;
}

/*
  With binary logs, the rows of other engines join the write set of a transaction that also writes to InnoDB. An applier that lacks
  those rows discards the commit. The session stores the ID of its transaction, and the kind of its first table in the last bit.
*/
static int mixes_engines(MYSQL_THD thd, const struct mysql_event_table *event)
{
  uintptr_t transaction = wsrep_thd_transaction_id(thd), first = (uintptr_t) get_session_data(thd, first_write), current;
  if (!opt_bin_log || !strcmp(event->database.str, "mysql")) return 0;
  if (transaction == NO_TRANSACTION) transaction = event->query_id;
  current = transaction << 1 | storage_of(event->database.str, event->table.str).is_other_engine;
  if (first >> 1 == transaction) return first != current;
  set_session_data(thd, first_write, (void *) current);
  return 0;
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
  /* DISCARD TABLESPACE and IMPORT TABLESPACE report this before they open their table. */
  if (event->event_subclass == MYSQL_AUDIT_TABLE_ALTER) return LOCAL_CHANGE_REFUSAL;
  if (event->event_subclass != MYSQL_AUDIT_TABLE_LOCK) return NULL;
  /* CREATE OR REPLACE locks the tables of its query before it drops the old table. It can read system tables afterwards. */
  if (selects_table && event->read_only && strcmp(event->database.str, "mysql") && text->str)
    return check_query(thd, (token) {text->str, text->str + text->length});
  if (event->read_only) return NULL;
  if (mixes_engines(thd, event))
    return "they could lose a commit that also writes to a table of another engine. Use separate transactions, or mariadb_convert_tables";
  if (writes_system_table(thd, event)) return "this system table is not replicated. Use GRANT, REVOKE, ALTER USER or CREATE OR REPLACE";
  if (strcmp(event->table.str, "proc") || strncmp(command_of(thd), "alter_", strlen("alter_"))) return NULL;
  return "ALTER is not replicated for a routine. Use CREATE OR REPLACE";
}

/* The server checks for a kill after it has locked a table, and before it opens one. */
static void stop_statement(MYSQL_THD thd, const char *refusal)
{
  if (!refusal || !wsrep_thd_is_local(thd) || thd_is_slave(thd) || runs_only_here()) return;
  report_refusal(refusal);
  thd_kill_timeout(thd);
}

/* Must be called when a statement begins. */
static void check_parsed_statement(MYSQL_THD thd, const struct mysql_event_general *event)
{
  char *text = (char *) event->general_query;
  int is_parsed = !strcmp(event->general_command, "Execute") || (!strcmp(event->general_command, "Query") && !is_new_query(thd, event));
  if (is_parsed && text) stop_statement(thd, check_query(thd, (token) {text, text + event->general_query_length}));
}
