/*
  Checks the definer of a view or a trigger, and the admin of a role, before the statement is replicated. The server would stop the
  statement only afterwards, so it would evict this member, and succeed on the others.
*/
#pragma once
#include "ddl_change.h"

/* Reports the server's own error. Without a DEFINER clause, it makes the session's account the definer. */
bool is_definer_denied(MYSQL_THD thd) __asm__("_Z18sp_process_definerP3THD");
/* The compiler decides whether the server has this inline function. */
void clear_error(MYSQL_THD thd, bool also_status) __asm__("_ZN3THD11clear_errorEb") __attribute__((weak));

/* Returns the reason for refusing a statement, or NULL. */
static const char *check_definer(const change *c)
{
  /* The server has already checked a role's admin, and ignored the result. */
  int is_role = IS_COMMAND(c, "create_role");
  if (c->is_administrator || !(is_role || IS_COMMAND(c, "create_view", "create_trigger"))) return NULL;
  if (is_role ? !thd_get_error_number(c->thd) : !is_definer_denied(c->thd)) return NULL;
  /* The first error of a statement hides later ones, and the server would turn this one into a lock wait timeout. */
  if (clear_error) clear_error(c->thd, true);
  return "this account lacks the SET USER privilege, which they would not check. Remove the clause DEFINER or WITH ADMIN";
}
