/*
  Keeps the server from preparing a schema change again after it has been replicated.

  A prepared statement, or a statement of a stored program, fails internally with error 1615 if one of its tables has changed since
  it was parsed. The server then parses and runs it again. CREATE TABLE opens its tables only after it has been replicated, so the
  first attempt would fail on this member alone. It reads each definition when it runs, and needs no second attempt.
*/
#pragma once
#include "session.h"

/* The first member of the server's class Open_tables_backup, and room for the others. */
typedef struct { void *reprepare_observer, *others[64]; } open_tables_state;

void save_open_tables(MYSQL_THD thd, open_tables_state *state) __asm__("_ZN3THD32reset_n_backup_open_tables_stateEP18Open_tables_backup");
void restore_open_tables(MYSQL_THD thd, open_tables_state *state) __asm__("_ZN3THD32restore_backup_open_tables_stateEP18Open_tables_backup");

/* The observer begins with the flag that requests another attempt. The server installs a new observer for the next statement. */
static inline void set_reprepare(MYSQL_THD thd, bool is_requested)
{
  open_tables_state state;
  save_open_tables(thd, &state);
  if (is_requested && state.reprepare_observer) *(bool *) state.reprepare_observer = true;
  state.reprepare_observer = NULL;
  restore_open_tables(thd, &state);
}
