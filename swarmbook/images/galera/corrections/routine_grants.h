/*
  Keeps the server from granting privileges on a new routine to its creator.

  The server does not replicate that grant, so only the creator's member would have it. A replication thread would make the grant to
  the definer instead. automatic_sp_privileges = OFF would also keep DROP from revoking a routine's privileges.
*/
#pragma once
#include "ddl_change.h"

extern char sp_automatic_privileges;
static __thread int has_suspended_grants;

/* Galera runs one schema change at a time, so no DROP can run meanwhile. */
static inline void suspend_automatic_grants(const statement *s)
{
  if (!is(s->verb, "CREATE") || !IS_ANY(s->object, "PROCEDURE", "FUNCTION", "PACKAGE") || runs_only_here()) return;
  has_suspended_grants = sp_automatic_privileges;
  sp_automatic_privileges = 0;
}

static inline void resume_automatic_grants(void)
{
  if (has_suspended_grants) sp_automatic_privileges = 1;
  has_suspended_grants = 0;
}
