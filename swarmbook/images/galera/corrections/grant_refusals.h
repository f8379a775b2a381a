/*
  The statements on accounts that the server checks only after it has replicated them, and with another result on an applier.
  A reason continues the message in REFUSAL.
*/
#pragma once
#include "ddl_change.h"
#include "grant_syntax.h"
#include "privileges.h"

/* With these global privileges, none of the server's later checks of a GRANT can fail. */
#define GRANTOR_ACLS (SELECT_ACL | INSERT_ACL | UPDATE_ACL | REFERENCES_ACL | CREATE_USER_ACL)

static sql_name name_as_string(const char *name)
{
  return as_string(name, strlen(name));
}

/* An applier skips this check, so any account could otherwise grant itself any role. */
static int may_grant_role(MYSQL_THD thd, const char *role)
{
  size_t length;
  const char *user = thd_priv_user(thd, &length), *host = thd_priv_host(thd, &length);
  question asked;
  if (!*host) return 0; /* a stored program whose definer is a role */
  snprintf(asked.sql, sizeof asked.sql,
           "WITH RECURSIVE held AS (SELECT Role, Admin_option FROM mysql.roles_mapping WHERE User = %s AND Host = %s UNION "
           "SELECT m.Role, m.Admin_option FROM mysql.roles_mapping m JOIN held ON m.User = held.Role AND m.Host = '') "
           "SELECT 1 FROM held WHERE Role = %s AND Admin_option = 'Y'",
           name_as_string(user).text, name_as_string(host).text, name_as_string(role).text);
  return ask(&asked) > 0;
}

/* A thread that has a dropped routine in its cache still accepts a grant on it. */
static int is_missing_routine(token kind, const table_name *routine)
{
  question asked;
  if (!IS_ANY(kind, "PROCEDURE", "FUNCTION")) return 0;
  snprintf(asked.sql, sizeof asked.sql, "SELECT 1 FROM mysql.proc WHERE LOWER(db) = LOWER(%s) AND name = %s AND type = '%.*s'",
           name_as_string(routine->database).text, name_as_string(routine->name).text, (int) length_of(kind), kind.start);
  return ask(&asked) == 0;
}

static const char *check_routine(const change *c, const grant *g)
{
  table_name routine;
  if (is_empty(g->kind) || is(g->name, "*")) return NULL;
  if (!decode_table(c, g->database, g->name, &routine)) return check_unreadable(c);
  return is_missing_routine(g->kind, &routine) ? "this routine does not exist. Create it first" : NULL;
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
  token verb = c->replicated.verb;
  int is_role = IS_COMMAND(c, "grant_role", "revoke_role");
  char role[MAX_ACCOUNT_BYTES + 1];
  grant g;
  if (is(after(q, verb), "PROXY") && is(after(q, after(q, verb)), "ON")) return "they cannot apply the PROXY privilege. Use a role";
  /* A GRANT can create an account, change a login, or extend a column's privilege. */
  if (IS_COMMAND(c, "grant", "grant_role") && !has_privileges(c->thd, GRANTOR_ACLS, NULL))
    return "they would not check what this account may grant. Use an account with all privileges, or mariadb_grants";
  if (!can_read(c) || !IS_ANY(verb, "GRANT", "REVOKE") || !read_grant(q, verb, is_role, &g)) return check_unreadable(c);
  if (is_role && !decode_name(c, g.first_privilege, role, sizeof role)) return check_unreadable(c);
  if (is_role && !may_grant_role(c->thd, role))
    return "this account has no ADMIN OPTION for a role of that name. Check the name, or use an account that has the option";
  if (is_role && has_token(q, verb, "CURRENT_USER")) return "a standby or a restore would use another account. Name the account";
  return is(verb, "GRANT") ? check_routine(c, &g) : NULL;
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
  if (!can_read(c)) return check_unreadable(c);
  if (c->is_administrator || (is(after(&c->q, c->replicated.verb), "PASSWORD") && !has_token(&c->q, c->replicated.verb, ","))) return NULL;
  return "they would run the other assignments with all privileges. Send SET PASSWORD by itself";
}
