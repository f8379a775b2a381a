/*
  Refuses the statements that this member would deny only after it has replicated them. The other members check no privileges.
  This is the only place that decides about privileges.
*/
#pragma once
#include "definers.h"
#include "grant_refusals.h"
#include "table_privileges.h"
#include "view_privileges.h"

extern char opt_readonly;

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
