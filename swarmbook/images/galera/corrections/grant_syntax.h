/* Reads the parts of GRANT and REVOKE. The rules for untrusted input in tokens.h also apply here. */
#pragma once
#include "ddl_analysis.h"

typedef struct
{
  token first_privilege; /* or the role */
  token kind;            /* such as PROCEDURE; empty for a table or a role */
  token database, name;  /* empty if the statement omits them */
  token first_grantee;
} grant;

typedef struct
{
  token user, host; /* the host is empty if the statement omits it */
  int has_credentials;
  token following;  /* a comma, the beginning of the statement's options, or its end */
} grantee;

/* Returns 0 if the statement has an unexpected form. */
static inline int read_grant(const query *q, token verb, int is_role, grant *g)
{
  token none = {q->end, q->end}, t = after(q, verb);
  if (is(t, "ADMIN") && is(after(q, t), "OPTION")) t = after(q, after(q, after(q, t)));
  *g = (grant) {t, none, none, none, none};
  if (is_role) t = after(q, t);
  else
  {
    t = after(q, find_outer(q, t, "ON"));
    if (IS_ANY(t, "TABLE", "PROCEDURE", "FUNCTION", "PACKAGE") && !IS_ANY(after(q, t), ".", "TO", "FROM"))
    {
      if (!is(t, "TABLE")) g->kind = t;
      t = after(q, t);
      if (is(g->kind, "PACKAGE") && is(t, "BODY") && !IS_ANY(after(q, t), ".", "TO", "FROM")) t = after(q, t);
    }
    if (is(after(q, t), "."))
    {
      g->database = t;
      t = after(q, after(q, t));
    }
    g->name = t;
    t = after(q, t);
  }
  g->first_grantee = after(q, t);
  return IS_ANY(t, "TO", "FROM");
}

/* Returns 0 if the account has an unexpected form. */
static inline int read_grantee(const query *q, token user, grantee *account)
{
  token t = after(q, user);
  *account = (grantee) {user, {q->end, q->end}};
  if (is(t, "(")) t = after(q, after(q, t));
  if (is(t, "@"))
  {
    token host = after(q, t);
    if (host.start != t.end || !is_name(host)) return 0;
    while (!is_quote(*host.start) && host.end < q->end && (in_word(*host.end) || *host.end == '.')) host.end++;
    account->host = host;
    t = after(q, host);
  }
  if ((account->has_credentials = is(t, "IDENTIFIED")))
    for (t = after(q, after(q, t)); !ends_statement(t) && !IS_ANY(t, ",", "REQUIRE", "WITH");) t = after(q, t);
  account->following = t;
  return is_name(user) && (ends_statement(t) || IS_ANY(t, ",", "REQUIRE", "WITH"));
}

/* Tells whether the options after the last account change its login, with REQUIRE or a resource limit. */
static inline int changes_logins(const query *q, token first_option)
{
  for (token t = first_option; !ends_statement(t); t = after(q, t))
    if (!IS_ANY(t, "WITH", "GRANT", "ADMIN", "OPTION")) return 1;
  return 0;
}
