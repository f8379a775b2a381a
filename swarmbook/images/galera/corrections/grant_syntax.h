/* Reads the parts of GRANT and REVOKE. The rules for untrusted input in tokens.h also apply here. */
#pragma once
#include "ddl_analysis.h"

typedef struct
{
  token first_privilege; /* or the role */
  token kind;            /* such as PROCEDURE; empty for a table or a role */
  token database, name;  /* empty if the statement omits them */
} grant;

/* Returns 0 if the statement has an unexpected form. */
static inline int read_grant(const query *q, token verb, int is_role, grant *g)
{
  token none = {q->end, q->end}, t = after(q, verb);
  if (is(t, "ADMIN") && is(after(q, t), "OPTION")) t = after(q, after(q, after(q, t)));
  *g = (grant) {t, none, none, none};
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
  return IS_ANY(t, "TO", "FROM");
}
