/*
  Keeps the other members from committing the rows of a statement that has failed inside a transaction.

  - Without binary logs, the server removes only the last 8 KiB of those rows from the write set, because the log does not take part
    in the statement's rollback.
  - In a streaming transaction, some of the rows may already be replicated. The server then aborts the transaction, unless the
    statement has run a trigger or a function. logging_plugin.c aborts it in that case too.
*/
#pragma once
#include "session.h"

#define OPTION_NOT_AUTOCOMMIT (1ULL << 19)
#define OPTION_BEGIN (1ULL << 20)

#if MYSQL_VERSION_ID < 110000
#define JOIN_SYMBOL "_Z17trans_register_haP3THDbP10handlertony"
#else
#define JOIN_SYMBOL "_Z17trans_register_haP3THDbP23transaction_participanty"
#endif
void join_transaction(MYSQL_THD thd, bool is_whole_transaction, void *participant, unsigned long long id) __asm__(JOIN_SYMBOL);

/* This thread has replicated a fragment of a streaming transaction. logging_plugin.c clears this between statements. */
__thread int has_streamed;

/* Must be called for each row's key, which precedes the row's event. Only the first call of a statement has an effect. */
static void allow_statement_rollback(void)
{
  MYSQL_THD thd = wsrep_emulate_bin_log ? _current_thd() : NULL;
  if (!thd || !wsrep_thd_is_local(thd) || !thd_test_options(thd, OPTION_NOT_AUTOCOMMIT | OPTION_BEGIN)) return;
  /* A statement can fail before it logs a row, as after the check of a foreign key. */
  mark_statement_start(thd);
  join_transaction(thd, false, binary_log, 0);
}
