/*
  Gives InnoDB to a table that a driver's prepared statement creates. Some applications prepare all their statements.

  The server reports such a statement only after parsing it. Its first attempt is therefore made to fail before it is replicated,
  through enforce_storage_engine. The text is then rewritten, and the server parses it again, as after a change to its table.
  With parameters or SQL's EXECUTE, the text can be a copy. The second attempt is then refused.
*/
#pragma once
#include "query_rewrite.h"
#include "reprepare.h"

static __thread MYSQL_THD first_attempt; /* the session during that attempt */
static __thread unsigned long long attempted_query;

static void **enforced_engine(MYSQL_THD thd)
{
  return session_value(VARIABLE("enforce_storage_engine"), thd, NULL);
}

/* The other forms would drop a table or be replicated first. A text with MIN_ROWS may be rewritten, but not parsed again yet. */
static void begin_first_attempt(MYSQL_THD thd, const query *q, const statement *s)
{
  if (*enforced_engine(thd) || !is(after(q, s->verb), "TABLE") || has_query(q, s) || has_token(q, s->object, "LIKE")) return;
  if (!is_empty(s->settings_end) || !(visit_options(q, s, is_another_engine) || has_token(q, s->object, "MIN_ROWS"))) return;
  /* The server does not count the references to InnoDB, which is built in. */
  *enforced_engine(thd) = *(void **) global_value(VARIABLE("default_storage_engine"), thd, NULL);
  first_attempt = thd;
}

/* An attempt continues after its error, so the engine stays enforced until the next statement or attempt begins. */
static void end_first_attempt(void)
{
  *enforced_engine(first_attempt) = NULL;
  first_attempt = NULL;
}
