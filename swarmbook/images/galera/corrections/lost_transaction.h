/*
  Makes Galera replicate a statement that is the first to open a sequence, as after a restart.

  The server reads the sequence in a transaction of its own. With autocommit, that also ends the statement's Galera transaction,
  and only NEXTVAL would start another. A statement that names the sequence without using it, such as an INSERT that overrides a
  default of NEXTVAL, would then commit on one member only.
*/
#pragma once
#include "session.h"

#define NO_TRANSACTION (~0ULL)
/* An object points past the first two entries of its class's method table. */
enum { FIRST_METHOD = 2 };

extern void *client_state_methods[] __asm__("_ZTV18Wsrep_client_state");
unsigned long long wsrep_thd_transaction_id(const MYSQL_THD thd);
int start_galera_transaction(void *client_state, const unsigned long long *id)
  __asm__("_ZN5wsrep12client_state17start_transactionERKNS_14transaction_idE");

/* Must be called when a statement locks a table for writing. By then, it has opened all its tables. */
static inline void restart_lost_transaction(MYSQL_THD thd, unsigned long long query_id)
{
  static _Atomic size_t index;
  int is_lost = is_row_change(thd) && wsrep_thd_is_local(thd) && wsrep_thd_transaction_id(thd) == NO_TRANSACTION;
  void *client_state = is_lost ? find_member(thd, &client_state_methods[FIRST_METHOD], &index) : NULL;
  if (client_state) start_galera_transaction(client_state, &query_id);
}
