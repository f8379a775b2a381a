/*
  Makes Galera replicate a statement that is the first to open a sequence, as after a restart.

  The server reads the sequence in a transaction of its own. With autocommit, that also ends the statement's Galera transaction,
  and only NEXTVAL would start another. A statement that names the sequence without using it, such as an INSERT that overrides a
  default of NEXTVAL, would then commit on one member only.
*/
#pragma once
#include "session.h"

#define CF_CHANGES_DATA (1U << 0)
#define CF_AUTO_COMMIT_TRANS (3U << 6)
#define NO_TRANSACTION (~0ULL)
/* An object points past the first two entries of its class's method table. */
enum { FIRST_METHOD = 2 };

extern unsigned int sql_command_flags[];
extern void *client_state_methods[] __asm__("_ZTV18Wsrep_client_state");
unsigned long long wsrep_thd_transaction_id(const MYSQL_THD thd);
int start_galera_transaction(void *client_state, const unsigned long long *id)
  __asm__("_ZN5wsrep12client_state17start_transactionERKNS_14transaction_idE");

static inline void *client_state_of(MYSQL_THD thd)
{
  static _Atomic size_t index;
  return find_member(thd, &client_state_methods[FIRST_METHOD], &index);
}

static inline int is_row_change(MYSQL_THD thd)
{
  return (sql_command_flags[thd_sql_command(thd)] & (CF_CHANGES_DATA | CF_AUTO_COMMIT_TRANS)) == CF_CHANGES_DATA;
}

/* Must be called when a statement locks a table for writing. By then, it has opened all its tables. */
static inline void restart_lost_transaction(MYSQL_THD thd, unsigned long long query_id)
{
  int is_lost = is_row_change(thd) && wsrep_thd_is_local(thd) && wsrep_thd_transaction_id(thd) == NO_TRANSACTION;
  if (is_lost && client_state_of(thd)) start_galera_transaction(client_state_of(thd), &query_id);
}
