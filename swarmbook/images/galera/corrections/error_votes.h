/*
  If a schema change fails, the members vote with the codes of all its errors, warnings and notes. The warnings and notes depend on
  the client's session, so this file leaves only the error, in the server's format.
*/
#pragma once
#include "ddl_change.h"

static const wsrep_buffer *vote_of(const wsrep_buffer *conditions)
{
  static const char format[] = " Error_code: %u;";
  static __thread char text[32];
  static __thread wsrep_buffer vote;
  MYSQL_THD thd = _current_thd();
  /* The vote on a failed row change begins with a message instead. */
  if (!conditions || !conditions->size || !starts(conditions->data, conditions->data + conditions->size, " Error_code: ")) return conditions;
  if (!thd || !thd_get_error_number(thd)) return conditions;
  vote = (wsrep_buffer) {text, snprintf(text, sizeof text, format, thd_get_error_number(thd)) + 1};
  return &vote;
}

static __thread int had_earlier_error;

/* The server drops a one-time event after it has run, and would vote with the error of the event's body. */
static void note_earlier_error(const change *c)
{
  had_earlier_error = is_statement(&c->replicated, "DROP", "EVENT") && thd_get_error_number(c->thd);
}

/* Returns the vote of the member that received the statement. */
static const wsrep_buffer *own_vote_of(const wsrep_buffer *conditions)
{
  static const wsrep_buffer success;
  return had_earlier_error ? &success : vote_of(conditions);
}
