/*
  Undoes the session settings with which a member would log or replicate other changes than it commits.

  - With sql_log_bin = 0, the other members still log a change. This member's binary log would lack it, and the gap could not be told
    from a statement that wrote nothing. See docs/internals/decisions/backups.md.
  - With unique_checks = 0, InnoDB inserts in bulk. A statement that fails during a bulk insert also undoes the transaction's earlier
    statements, but their rows are still logged and replicated.
  - With binlog_alter_two_phase, the writer logs the end of an ALTER TABLE outside the cluster's GTID domain, so a replay would skip it.
  - With binlog_row_image = MINIMAL, a standby can take the change of a sequence for a new definition, and stop.
  - With wsrep_OSU_method = RSU, any account could change the schema of one member alone.
  - The binary log lacks div_precision_increment. A generated column even takes it from the session that has first opened its table.
*/
#pragma once
#include "session.h"

#define OPTION_BIN_LOG (1ULL << 18)
#define OPTION_RELAXED_UNIQUE_CHECKS (1ULL << 27)
enum { OSU_TOI = 0 };

/*
  Runs when SET has changed unique_checks. The option must not change later: once a statement has locked a table, InnoDB may buffer
  its rows, and would discard them. A replication thread takes the option from each event instead, and keeps it.
*/
static bool keep_unique_checks(void *variable, MYSQL_THD thd, enum enum_var_type scope)
{
  unsigned long long *options = (scope == SHOW_OPT_GLOBAL ? global_value : session_value)(variable, thd, NULL);
  *options &= ~OPTION_RELAXED_UNIQUE_CHECKS;
  return false;
}

static bool keep_one_phase(void *variable, MYSQL_THD thd, enum enum_var_type scope)
{
  *(char *) (scope == SHOW_OPT_GLOBAL ? global_value : session_value)(variable, thd, NULL) = 0;
  return false;
}

static bool keep_row_image(void *variable, MYSQL_THD thd, enum enum_var_type scope)
{
  reset_value(thd, variable, sizeof(unsigned long));
  return false;
}

static bool keep_total_order(void *variable, MYSQL_THD thd, enum enum_var_type scope)
{
  unsigned long *method = session_value(variable, thd, NULL);
  if (*method != OSU_TOI && wsrep_on(thd) && wsrep_thd_is_local(thd) && !may_set_definer(thd)) *method = OSU_TOI;
  return false;
}

/* This setting changes the results of queries, so it is refused instead of ignored. */
static bool keep_precision(void *variable, MYSQL_THD thd, enum enum_var_type scope)
{
  if (scope == SHOW_OPT_GLOBAL || !has_own_value(thd, variable)) return false;
  if (!wsrep_on(thd) || !wsrep_thd_is_local(thd) || thd_is_slave(thd) || runs_only_here()) return false;
  reset_value(thd, variable, sizeof(unsigned long));
  report_refusal("a standby or a restore would compute generated columns with another precision. Use CAST, or mariadb_settings");
  return true;
}

static void set_logging(MYSQL_THD thd, int is_forced)
{
  char *logs = session_value(VARIABLE("sql_log_bin"), thd, NULL);
  *logs |= is_forced;
  OPTIONS_OF(thd) = *logs ? OPTIONS_OF(thd) | OPTION_BIN_LOG : OPTIONS_OF(thd) & ~OPTION_BIN_LOG;
}

static void keep_logging(MYSQL_THD thd)
{
  if (opt_bin_log && !*(char *) session_value(VARIABLE("sql_log_bin"), thd, NULL)) set_logging(thd, 1);
}

/* Replaces the server's own callback. A plain SET can also turn wsrep_on off, so keep_logging decides after it. */
static bool keep_statement_logging(void *variable, MYSQL_THD thd, enum enum_var_type scope)
{
  set_logging(thd, opt_bin_log && wsrep_on(thd) && !wsrep_thd_is_applying(thd) && strcmp(command_of(thd), "set_option"));
  return false;
}
