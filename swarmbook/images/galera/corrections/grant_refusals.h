/*
  The GRANT and REVOKE statements that the server checks only after it has replicated them, and with another result on an applier.
  A reason continues the message in REFUSAL.
*/
#pragma once
#include "ddl_change.h"

static sql_name name_as_string(token name)
{
  name = unquoted(name);
  return as_string(name.start, length_of(name));
}

/* An applier skips this check, so any account could otherwise grant itself any role. */
static int may_grant_role(MYSQL_THD thd, token role)
{
  size_t user_length, host_length;
  const char *user = thd_priv_user(thd, &user_length), *host = thd_priv_host(thd, &host_length);
  question asked;
  if (!user_length) return 1; /* the replication thread of a standby */
  if (!host_length) return 0; /* a stored program whose definer is a role */
  snprintf(asked.sql, sizeof asked.sql,
           "WITH RECURSIVE held AS (SELECT Role, Admin_option FROM mysql.roles_mapping WHERE User = %s AND Host = %s UNION "
           "SELECT m.Role, m.Admin_option FROM mysql.roles_mapping m JOIN held ON m.User = held.Role AND m.Host = '') "
           "SELECT 1 FROM held WHERE Role = %s AND Admin_option = 'Y'",
           as_string(user, user_length).text, as_string(host, host_length).text, name_as_string(role).text);
  return ask(&asked) > 0;
}

/* A thread that has a dropped routine in its cache still accepts a grant on it. A name that the server would convert is not checked. */
static int names_missing_routine(const change *c)
{
  const query *q = &c->q;
  char *text = c->event.text.start;
  token kind = after(q, find_outer(q, c->replicated.verb, "ON"));
  token name = after(q, kind);
  /* In the event, the default database and a null byte precede the statement. */
  token database = {text - 1 - read_integer(c->event.start + DATABASE_SIZE_OFFSET, 1), text - 1};
  question asked;
  if (!IS_ANY(kind, "PROCEDURE", "FUNCTION")) return 0;
  if (is(after(q, name), "."))
  {
    database = name;
    name = after(q, after(q, name));
  }
  if (!is(after(q, name), "TO") || !(sends_utf8(c->thd) || is_ascii(c->event.text))) return 0;
  snprintf(asked.sql, sizeof asked.sql,
           "SELECT 1 FROM mysql.proc WHERE LOWER(REPLACE(db, '`', '')) = LOWER(REPLACE(%s, '`', '')) "
           "AND REPLACE(name, '`', '') = REPLACE(%s, '`', '') AND type = '%.*s'",
           name_as_string(database).text, name_as_string(name).text, (int) length_of(kind), kind.start);
  return ask(&asked) == 0;
}

/* Returns the reason for refusing a GRANT or REVOKE statement, or NULL. */
static const char *check_grant(const change *c)
{
  const query *q = &c->q;
  token granted = after(q, c->replicated.verb);
  if (is(granted, "ADMIN") && is(after(q, granted), "OPTION")) granted = after(q, after(q, after(q, granted)));
  if (is(granted, "PROXY") && is(after(q, granted), "ON")) return "they cannot apply the PROXY privilege. Use a role";
  if (is(granted, "CURRENT_ROLE")) return "they do not know this session's role. Name the role";
  if (IS_ANY(after(q, granted), "TO", "FROM") && !may_grant_role(c->thd, granted))
    return "this account has no ADMIN OPTION for a role of that name. Check the name, or use an account that has the option";
  if (is(c->replicated.verb, "GRANT") && names_missing_routine(c)) return "this routine does not exist. Create it first";
  return NULL;
}
