/*
  Makes a standby's replication thread apply a schema change's SET STATEMENT clause, which the server ignores in that thread.
  The standby's other members do apply the clause, as the source did.
*/
#pragma once
#include <mysqld_error.h>
#include "session.h"

bool thd_is_slave(const MYSQL_THD thd);
int error_for_kill(MYSQL_THD thd) __asm__("_ZN3THD12killed_errnoEv");
/* The replication thread restores the previous values after the statement. */
bool apply_statement_settings(MYSQL_THD thd, void *parsed_statement) __asm__("_Z30run_set_statement_if_requestedP3THDP3LEX");

/* More than the server's classes THD and LEX need. */
#define MAX_OBJECT_BYTES (1 << 17)
#define MAX_OBJECT_POINTERS (MAX_OBJECT_BYTES / sizeof(void *))
#define KILLED_BY_TIMEOUT 8
/* The reason for a kill is followed by a pointer, which must stay NULL. */
#define KILL_BYTES 16

/*
  The server exports no way to reach the next two members of a session. Each function passes a dummy session to an accessor that
  reads the member, and changes one place at a time until the result changes. It returns -1 if that never happens.
*/
static inline long find_replica_flag(void)
{
  static _Alignas(void *) char dummy[MAX_OBJECT_BYTES];
  long kill_reason = 0;
  for (; kill_reason < MAX_OBJECT_BYTES; kill_reason += sizeof(int))
  {
    *(int *) (dummy + kill_reason) = KILLED_BY_TIMEOUT;
    if (thd_kill_level((MYSQL_THD) dummy)) break;
    *(int *) (dummy + kill_reason) = 0;
  }
  /* A timeout has another error number in a replication thread. */
  for (long i = kill_reason + KILL_BYTES; i < MAX_OBJECT_BYTES; i++)
  {
    dummy[i] = 1;
    if (error_for_kill((MYSQL_THD) dummy) == ER_SLAVE_STATEMENT_TIMEOUT) return i;
    dummy[i] = 0;
  }
  return -1;
}

static inline long find_parsed_statement(void)
{
  static char zeros[MAX_OBJECT_BYTES], ones[MAX_OBJECT_BYTES];
  static void *dummy[MAX_OBJECT_POINTERS];
  memset(ones, 1, sizeof ones);
  for (size_t i = 0; i < MAX_OBJECT_POINTERS; i++) dummy[i] = zeros;
  for (size_t i = 0; i < MAX_OBJECT_POINTERS; i++)
  {
    dummy[i] = ones;
    if (thd_sql_command((MYSQL_THD) dummy)) return i;
  }
  return -1;
}

/* Returns 0 if the settings could not be applied. The caller must have the turn (see turns.h). */
static inline int apply_settings_in_replica(MYSQL_THD thd)
{
  static long flag = -1, statement = -1;
  static int has_searched;
  int has_failed;
  if (!thd_is_slave(thd)) return 1;
  if (!has_searched)
  {
    flag = find_replica_flag();
    statement = find_parsed_statement();
    has_searched = 1;
  }
  if (flag < 0 || statement < 0) return 0;
  if (!((char *) thd)[flag]) return 1; /* a BINLOG statement of a client */
  ((char *) thd)[flag] = 0;
  has_failed = apply_statement_settings(thd, ((void **) thd)[statement]);
  ((char *) thd)[flag] = 1;
  return !has_failed;
}
