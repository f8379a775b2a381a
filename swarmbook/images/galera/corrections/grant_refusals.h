/* The statements on accounts that the server checks only after it has replicated them, and with another result on an applier. */
#pragma once
#include "ddl_change.h"
#include "privileges.h"

/* With these global privileges, none of the server's later checks of a GRANT can fail. */
#define GRANTOR_ACLS (SELECT_ACL | INSERT_ACL | UPDATE_ACL | REFERENCES_ACL | CREATE_USER_ACL)

/* An applier skips this check, so any account could otherwise grant itself any role. */
static int may_grant_role(MYSQL_THD thd, const char *role)
{
  size_t length;
  const char *user = thd_priv_user(thd, &length), *host = thd_priv_host(thd, &length);
  if (!*host) return 0; /* a stored program whose definer is a role */
  return ask("WITH RECURSIVE held AS (SELECT Role, Admin_option FROM mysql.roles_mapping WHERE User = %s AND Host = %s UNION "
             "SELECT m.Role, m.Admin_option FROM mysql.roles_mapping m JOIN held ON m.User = held.Role AND m.Host = '') "
             "SELECT 1 FROM held WHERE Role = %s AND Admin_option = 'Y'", as_string(user).text, as_string(host).text, as_string(role).text).rows > 0;
}

/* A thread that has a dropped routine in its cache still accepts a grant on it. */
static int names_missing_routine(const change *c)
{
  token kind = after(&c->q, find_outer(&c->q, c->replicated.verb, "ON"));
  table_name routine;
  if (!IS_ANY(kind, "PROCEDURE", "FUNCTION") || is(after(&c->q, kind), "TO") || !decode_table(c, read_table(&c->q, kind), &routine)) return 0;
  return ask("SELECT 1 FROM mysql.proc WHERE LOWER(db) = LOWER(%s) AND name = %s AND type = '%.*s'",
             as_string(routine.database).text, as_string(routine.name).text, (int) length_of(kind), kind.start).rows == 0;
}

/* The event can name only one account or role. The server has already chosen the admin of CREATE ROLE. */
static int names_current_role(const change *c)
{
  int is_on_accounts = is_empty(c->replicated.object) && !IS_COMMAND(c, "create_role");
  return is_on_accounts && has_token(&c->q, c->replicated.verb, "CURRENT_ROLE");
}

/* Returns the reason for refusing a GRANT or REVOKE statement, or NULL. */
static const char *check_grant(const change *c)
{
  const query *q = &c->q;
  token verb = c->replicated.verb, first = after(q, verb);
  char role[MAX_ACCOUNT_BYTES + 1];
  if (is(first, "PROXY") && is(after(q, first), "ON")) return "they cannot apply the PROXY privilege. Use a role";
  /* A GRANT can create an account, change a login, or extend a column's privilege. */
  if (!c->is_administrator || !has_privileges(c->thd, GRANTOR_ACLS, NULL))
    return "they would not check what this account may grant or revoke. Use an account with all privileges, or mariadb_grants";
  if (IS_COMMAND(c, "grant") && names_missing_routine(c)) return "this routine does not exist. Create it first";
  if (IS_COMMAND(c, "grant", "revoke")) return NULL;
  if (is(first, "ADMIN") && is(after(q, first), "OPTION")) first = after(q, find_outer(q, first, "FOR"));
  if (decode_name(c, first, role, sizeof role) && !may_grant_role(c->thd, role))
    return "this account has no ADMIN OPTION for a role of that name. Check the name, or use an account that has the option";
  return has_token(q, verb, "CURRENT_USER") ? "a standby or a restore would use another account. Name the account" : NULL;
}

/*
  SET PASSWORD is replicated with the statement's other assignments, which an applier would evaluate with all privileges.
  The server builds SET DEFAULT ROLE from three names, and does not escape them.
*/
static const char *check_account_setting(const change *c)
{
  token text = c->event.text;
  int quotes = 0;
  for (char *p = text.start; p < text.end; p++) quotes += *p == '\'';
  if (starts(text.start, text.end, "SET DEFAULT ROLE '") && !contains(text, "PASSWORD"))
    return quotes == 6 && !contains(text, "\\") ? NULL : "they would misread a quote or a backslash in these names. Use other names";
  if (c->is_administrator) return NULL;
  /* Comments, and bytes above 127 outside UTF-8, could hide a comma from the tokens. */
  if (contains(text, "/*") || !(sends_utf8(c->thd) || is_ascii(text))) return "SET PASSWORD cannot be checked. Send it in UTF-8, and without comments";
  if (is(after(&c->q, c->replicated.verb), "PASSWORD") && !has_token(&c->q, c->replicated.verb, ",")) return NULL;
  return "they would run the other assignments with all privileges. Send SET PASSWORD by itself";
}
