/*
  Refuses the statements that this member would deny only after it has replicated them. The other members check no privileges.
  This is the only place that decides about privileges.
*/
#pragma once
#include "grant_refusals.h"
#include "table_privileges.h"
#include "view_privileges.h"

extern char opt_readonly;
/* Reports the server's own error. Without a DEFINER clause, it makes the session's account the definer. */
bool is_definer_denied(MYSQL_THD thd) __asm__("_Z18sp_process_definerP3THD");
/* The compiler decides whether the server has this inline function. */
void clear_error(MYSQL_THD thd, bool also_status) __asm__("_ZN3THD11clear_errorEb") __attribute__((weak));

/*
  Returns the reason for refusing the definer of a view or a trigger, or the admin of a role, or NULL. The server would stop the
  statement only after replicating it, so it would evict this member, and succeed on the others.
*/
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

/* Returns the reason for refusing a statement, or NULL. */
static const char *find_denial(const change *c)
{
  /* A standalone server runs FLUSH even if it is read-only. */
  if (opt_readonly && !IS_COMMAND(c, "flush") && !has_privileges(c->thd, READ_ONLY_ADMIN_ACL, NULL))
    return "this member is read-only, which they would not check. Send the statement to the writer";
  if (IS_COMMAND(c, "create_table", "alter_table", "create_index", "drop_index")) return check_table_privileges(c);
  if (IS_COMMAND(c, "create_view") && !c->is_administrator && is(c->as_sent.verb, "ALTER"))
    return "they would keep the view's old definer. Use CREATE OR REPLACE VIEW";
  if (IS_COMMAND(c, "create_view")) return check_view(c);
  if (IS_COMMAND(c, "alter_event") && contains(c->sent, "RENAME") && !has_privileges(c->thd, EVENT_ACL, NULL))
    return "they would not check the privileges on an event's new name. Use DROP EVENT and CREATE EVENT";
  if (names_current_role(c)) return "they do not know this session's role. Name the role";
  if (IS_COMMAND(c, "grant", "revoke", "grant_role", "revoke_role")) return check_grant(c);
  if (IS_COMMAND(c, "set_option")) return check_account_setting(c);
  if (is_row_change(c->thd) && has_galera_comment(c->event.text) && !c->is_administrator)
    return "they would run this statement with all privileges. Remove the comment for version 99997";
  return NULL;
}
