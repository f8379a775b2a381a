/*
  Keeps ROLLBACK TO SAVEPOINT from crashing a server with binary logs.

  If the transaction wrote nothing before the savepoint, the server rolls back its binary log as a whole. That first commits the
  pending changes of sequences, without Galera's certification, and crashes. After the use of a temporary table, it also commits
  the undone rows to the log in that way. This file discards both.
*/
#pragma once
#include "session.h"

#if MYSQL_VERSION_ID < 110000
#define ROLLBACK_PARAMETERS void *engine, MYSQL_THD thd, bool is_whole_transaction
#define ROLLBACK_ARGUMENTS engine, thd, is_whole_transaction
int roll_back_log(ROLLBACK_PARAMETERS) __asm__("_Z15binlog_rollbackP10handlertonP3THDb");
#else
#define ROLLBACK_PARAMETERS MYSQL_THD thd, bool is_whole_transaction
#define ROLLBACK_ARGUMENTS thd, is_whole_transaction
int roll_back_log(ROLLBACK_PARAMETERS) __asm__("_Z15binlog_rollbackP3THDb");
#endif
#define OPTION_BINLOG_THIS_TRX (1ULL << 23)
/* The rollback method is among the first members of the binary log's structure. */
enum { FIRST_LOG_METHODS = 20 };

void discard_statement_cache(MYSQL_THD thd) __asm__("_Z30wsrep_thd_binlog_stmt_rollbackP3THD");

static int roll_back_log_safely(ROLLBACK_PARAMETERS)
{
  if (!wsrep_on(thd) || strcmp(command_of(thd), "rollback_to_savepoint")) return roll_back_log(ROLLBACK_ARGUMENTS);
  discard_statement_cache(thd);
  OPTIONS_OF(thd) &= ~OPTION_BINLOG_THIS_TRX;
  /* The server has chosen STATEMENT until this statement ends. That format would keep the rows too. */
  reset_value(thd, VARIABLE("binlog_format"), sizeof(unsigned long));
  return roll_back_log(ROLLBACK_ARGUMENTS);
}

/* Must be called once. */
static inline void correct_savepoint_rollback(void)
{
  for (size_t i = 0; i < FIRST_LOG_METHODS; i++)
    if (binary_log[i] == roll_back_log)
    {
      __atomic_store_n(&binary_log[i], roll_back_log_safely, __ATOMIC_RELEASE);
      return;
    }
  fputs("force_binlog: ROLLBACK TO SAVEPOINT can crash this server\n", stderr);
}
