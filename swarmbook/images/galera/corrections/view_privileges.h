/* The server checks the columns, functions and sequences in a view only when it resolves the query, after it has replicated the statement. */
#pragma once
#include "account_trials.h"

#define VIEW_ACLS (SELECT_ACL | INSERT_ACL | EXECUTE_ACL)

/* Returns the query of a view without WITH CHECK OPTION. The server's text of the statement has one form, and no executable comments. */
static token query_of_view(const query *q, token as)
{
  for (token last = as, t = after(q, as); !is_empty(t); last = t, t = after(q, t))
  {
    if (is(t, ";")) return (token) {as.end, t.start};
    if (is(last, "WITH") && IS_ANY(t, "CHECK", "CASCADED", "LOCAL") && !IS_ANY(after(q, t), "AS", "(")) return (token) {as.end, last.start};
  }
  return (token) {as.end, q->end};
}

/*
  In a derived table, every column requires SELECT. The view itself would accept any privilege on a column, and later compare the
  privileges on all its columns, which PREPARE does not do.
*/
static void write_trial(FILE *stream, const change *c, int is_derived)
{
  token view = c->replicated.object;
  token as = find_outer(&c->q, view, "AS");
  token body = query_of_view(&c->q, as);
  token name_end = view;
  while (name_end.start < as.start && !is(name_end, "(")) name_end = after(&c->q, name_end);
  fputs("CREATE VIEW", stream);
  write_text(stream, view.end, name_end.start);
  fputs(is_derived ? " AS SELECT 1 FROM (" : " AS ", stream);
  write_text(stream, body.start, body.end);
  fputs(is_derived ? "\n) AS body" : "", stream);
}

typedef enum { ALLOWED, DENIED, FAILS_FOR_ALL, NOT_CHECKED } view_verdict;

static view_verdict try_view(const change *c, int is_derived)
{
  unsigned int error = ER_OUT_OF_RESOURCES;
  view_verdict verdict = ALLOWED;
  char *text = NULL;
  size_t size;
  FILE *stream = open_memstream(&text, &size);
  if (stream) write_trial(stream, c, is_derived);
  if (stream && !fclose(stream)) error = prepare_as_account(c, 0, (token) {text, text + size});
  if (error == ER_OUT_OF_RESOURCES || error == ER_LOCK_WAIT_TIMEOUT) verdict = NOT_CHECKED;
  else if (error) verdict = error == prepare_as_account(c, ~0ULL, (token) {text, text + size}) ? FAILS_FOR_ALL : DENIED;
  free(text);
  return verdict;
}

/* Returns the reason for refusing a view, or NULL. An error that all members would report is no reason. */
static const char *check_view(const change *c)
{
  view_verdict verdict = has_privileges(c->thd, VIEW_ACLS, NULL) ? ALLOWED : try_view(c, 1);
  /* Some queries are not valid as a derived table. */
  if (verdict == FAILS_FOR_ALL) verdict = try_view(c, 0);
  if (verdict == NOT_CHECKED) return "the view's privileges cannot be checked now, or it refers to itself. Repeat the statement";
  if (verdict != DENIED) return NULL;
  return "this account cannot read a column, or use a function or sequence, in the view, which they would not check. Ask for the privilege";
}
