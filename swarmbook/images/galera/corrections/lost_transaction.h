/*
  Refuses a row that a statement writes outside a Galera transaction, because it would be committed on one member only.

  That happens if a statement is the first to open a sequence, as after a restart. The server reads the sequence in a transaction of
  its own. With autocommit, that also ends the statement's Galera transaction, and only NEXTVAL would start another.
  The sequence then stays open, so the statement succeeds when it is repeated.
*/
#pragma once
#include <mysqld_error.h>
#include "session.h"
#include "wsrep_api.h"

static int is_outside_transaction(const wsrep_handle *handle, const wsrep_key *row)
{
  token database = {row->parts[0].data, row->parts[0].data + row->parts[0].size};
  /* The server writes some system tables on one member only. */
  return handle->transaction == WSREP_NO_TRANSACTION && !is(database, "mysql");
}

/* An application already repeats a transaction after this error. */
static int refuse_row(void)
{
  my_printf_error(ER_LOCK_DEADLOCK, REFUSAL "opening a sequence has ended this statement's transaction. Repeat the statement", 0);
  return WSREP_TRX_FAIL;
}
