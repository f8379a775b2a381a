/* Rewrites a schema change so that the other members run it as its session does. */
#pragma once
#include "ddl_change.h"
#include "row_settings.h"

bool set_query(MYSQL_THD thd, const char *text, size_t length) __asm__("_Z11alloc_queryP3THDPKcm");
void wsrep_thd_LOCK(const MYSQL_THD thd), wsrep_thd_UNLOCK(const MYSQL_THD thd);

/* The session's own text of the running statement, while the session has the corrected text instead. */
static __thread MYSQL_LEX_STRING replaced_query;

/* Must be called after the statement has been logged. query_plugin.c finds the query's next statement through the old text. */
static void restore_query(MYSQL_THD thd)
{
  if (!replaced_query.str) return;
  wsrep_thd_LOCK(thd);
  *thd_query_string(thd) = replaced_query;
  wsrep_thd_UNLOCK(thd);
  replaced_query.str = NULL;
}

/*
  Tells whether the client's text is more exact than the server's version of it. That version loses IF NOT EXISTS, gives ALTER VIEW a
  new definer and SQL SECURITY, and has names and comments in UTF-8 although the event declares the client's character set.
*/
static int needs_sent_text(const change *c)
{
  if (IS_COMMAND(c, "alter_event")) return 1; /* see examine */
  if (is(c->as_sent.object, "VIEW") && (is(c->as_sent.verb, "ALTER") || c->as_sent.is_conditional)) return 1;
  return is(c->as_sent.verb, "CREATE") && IS_ANY(c->as_sent.object, "VIEW", "PROCEDURE", "FUNCTION") && !sends_utf8(c->thd);
}

/* Writes the statement to replicate, with the session's settings. Returns the number of those settings. */
static int write_statement(FILE *stream, const change *c)
{
  statement s = needs_sent_text(c) ? c->as_sent : c->replicated;
  int count = 0;
  char *rest = c->text.start;
  if (builds_table(&s) || is(s.object, "VIEW"))
  {
    int has_settings = !is_empty(s.settings_end);
    if (has_settings) rest = s.settings_end.start;
    write_text(stream, c->text.start, rest);
    count = write_assignments(stream, c->thd, has_settings ? ", " : "SET STATEMENT ");
    if (count) fputs(has_settings ? " " : " FOR ", stream);
  }
  /* The server loses IF EXISTS when it removes temporary tables from the statement. A replication thread always acts as if it had it. */
  else if (is(s.verb, "DROP") && IS_ANY(s.object, "TABLE", "SEQUENCE") && !s.is_conditional &&
           (c->as_sent.is_conditional || is_replication_thread(c->thd)))
  {
    rest = s.object.end;
    write_text(stream, c->text.start, rest);
    fputs(" IF EXISTS", stream);
  }
  write_text(stream, rest, c->text.end);
  return count;
}

/* Writes the statement's status variables with those that the server omits. Returns their size. */
static size_t write_status(FILE *stream, const change *c, token old_status)
{
  long start = ftell(stream);
  write_microseconds(stream, c->thd);
  if (IS_ANY(c->replicated.object, "VIEW", "PROCEDURE", "FUNCTION", "PACKAGE", "EVENT") || is_empty(c->replicated.object)) write_account(stream, c->thd);
  write_text(stream, old_status.start, old_status.end);
  write_collations(stream, c->thd);
  return ftell(stream) - start;
}

/* Stores the corrected events, which the caller must free in any case. Returns 0 without memory. */
static int correct_events(const change *c, wsrep_buffer *events)
{
  const query_event *old = &c->event;
  size_t start, status_size, text_start, checksum_size = old->has_checksum ? CHECKSUM_SIZE : 0;
  FILE *stream = open_memstream(&events->data, &events->size);
  int is_written = 1, settings;
  query q;
  if (!stream) return 0;
  write_text(stream, old->buffer, old->second);
  if (has_own_row_settings(c->thd))
  {
    token event = row_settings_event(c->thd, QUERY_COMPRESSED_EVENT, old->has_checksum);
    if ((is_written = event.start != NULL)) write_text(stream, event.start, event.end);
  }
  write_text(stream, old->second, old->start);
  start = ftell(stream);
  write_text(stream, old->start, old->status.start);
  status_size = write_status(stream, c, old->status);
  write_text(stream, old->status.end, old->text.start);
  text_start = ftell(stream);
  settings = write_statement(stream, c);
  write_integer(stream, 0, checksum_size);
  if (fclose(stream) || !is_written) return 0;
  q = statement_ending_at(c->thd, events->data + events->size - checksum_size);
  /* A time limit could expire on one member alone. The server ignores it on this member too. */
  erase_wait_clauses(&q, events->data + text_start);
  complete_event((token) {events->data + start, events->data + events->size}, QUERY_EVENT, status_size, old->has_checksum);
  if (!settings || !builds_table(&c->replicated)) return 1;
  /* This member's binary log gets the settings too, for standbys and restores. */
  replaced_query = *thd_query_string(c->thd);
  return !set_query(c->thd, events->data + text_start, q.end - events->data - text_start);
}
