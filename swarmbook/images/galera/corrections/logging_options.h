/*
  Undoes the session settings with which a member would log other changes than it commits.

  - With sql_log_bin = 0, the other members still log a change. This member's binary log would lack it, and the gap could not be told
    from a statement that wrote nothing. See docs/internals/decisions/backups.md.
  - With unique_checks = 0, InnoDB inserts in bulk. A statement that fails during a bulk insert also undoes the transaction's earlier
    statements, but their rows are still logged and replicated.
  - With binlog_alter_two_phase, the writer logs the end of an ALTER TABLE outside the cluster's GTID domain, so a replay would skip it.
*/
#pragma once
#include "session.h"

#define OPTION_BIN_LOG (1ULL << 18)
#define OPTION_RELAXED_UNIQUE_CHECKS (1ULL << 27)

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

static void keep_logging(MYSQL_THD thd)
{
  char *logs;
  if (!opt_bin_log || *(logs = session_value(VARIABLE("sql_log_bin"), thd, NULL))) return;
  *logs = 1;
  /* This variable is one bit of the session's options, so its address is that of all the options. */
  *(unsigned long long *) session_value(VARIABLE("sql_log_off"), thd, NULL) |= OPTION_BIN_LOG;
}
