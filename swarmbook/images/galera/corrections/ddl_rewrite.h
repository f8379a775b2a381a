/* Rewrites a schema change so that the other members run it as its session does. */
#pragma once
#include "definers.h"
#include "row_settings.h"

void wsrep_thd_LOCK(const MYSQL_THD thd), wsrep_thd_UNLOCK(const MYSQL_THD thd);

/* The session's own text of the running statement, while the session has the corrected text instead. */
static __thread MYSQL_LEX_STRING replaced_query;

/* Returns 0 without memory. */
static int replace_query(MYSQL_THD thd, token text)
{
  replaced_query = *thd_query_string(thd);
  return !set_query(thd, text.start, length_of(text));
}

/* Must be called after the statement has been logged. query_plugin.c finds the query's next statement through the old text. */
static void restore_query(MYSQL_THD thd)
{
  if (!replaced_query.str) return;
  wsrep_thd_LOCK(thd);
  *thd_query_string(thd) = replaced_query;
  wsrep_thd_UNLOCK(thd);
  replaced_query.str = NULL;
}

static void write_text(FILE *stream, const char *start, const char *end)
{
  fwrite(start, 1, end - start, stream);
}

/*
  Tells whether the client's text is more exact than the server's version of it. That version loses IF NOT EXISTS, gives ALTER VIEW a
  new definer and SQL SECURITY, and has names and comments in UTF-8 although the event declares the client's character set.
*/
static int needs_sent_text(MYSQL_THD thd, const query *q, const statement *sent)
{
  if (is_statement(sent, "ALTER", "EVENT")) return 1; /* see examine */
  if (is(sent->object, "VIEW") && (is(sent->verb, "ALTER") || has_existence_clause(q, sent))) return 1;
  return is(sent->verb, "CREATE") && IS_ANY(sent->object, "VIEW", "PROCEDURE", "FUNCTION") && !sends_utf8(thd);
}

/* Returns the client's text, or the server's version of it. */
static token text_to_replicate(const change *c)
{
  query q = statement_ending_at(c->thd, c->sent.end);
  statement sent = read_statement(&q, c->sent.start);
  return needs_sent_text(c->thd, &q, &sent) ? c->sent : c->event.text;
}

/* Writes the statement to replicate, with the session's settings. Returns the number of those settings. */
static int write_statement(FILE *stream, const change *c)
{
  query sent_query = statement_ending_at(c->thd, c->sent.end);
  statement sent = read_statement(&sent_query, c->sent.start);
  int is_as_sent = needs_sent_text(c->thd, &sent_query, &sent), count = 0;
  const statement *s = is_as_sent ? &sent : &c->replicated;
  const query *q = is_as_sent ? &sent_query : &c->q;
  token text = is_as_sent ? c->sent : c->event.text;
  token definer_place = find_missing_definer(c->thd, q, s);
  char *rest = text.start;
  if (builds_table(s) || is(s->object, "VIEW"))
  {
    int has_settings = !is_empty(s->settings_end);
    if (has_settings) rest = s->settings_end.start;
    write_text(stream, text.start, rest);
    count = write_assignments(stream, c->thd, has_settings ? ", " : "SET STATEMENT ");
    if (count) fputs(has_settings ? " " : " FOR ", stream);
  }
  /* The server loses IF EXISTS when it removes temporary tables from the statement. A replication thread always acts as if it had it. */
  else if (is(s->verb, "DROP") && IS_ANY(s->object, "TABLE", "SEQUENCE") && !has_existence_clause(&c->q, s) &&
           (has_existence_clause(&sent_query, &sent) || is_replication_thread(c->thd)))
  {
    rest = s->object.end;
    write_text(stream, text.start, rest);
    fputs(" IF EXISTS", stream);
  }
  if (!is_empty(definer_place))
  {
    write_text(stream, rest, definer_place.start);
    fputs("DEFINER=CURRENT_USER ", stream);
    rest = definer_place.start;
  }
  write_text(stream, rest, text.end);
  return count;
}

/* Returns the corrected events, which the caller must free. Empty without memory. */
static token correct_events(const change *c)
{
  token events = {NULL, NULL};
  event_edits edits = {{NULL, NULL}};
  char *data = NULL;
  size_t size, first_size, status_size;
  FILE *stream = open_memstream(&data, &size);
  int settings, has_failed;
  if (!stream) return events;
  write_microseconds(stream, c->thd);
  if (IS_ANY(c->replicated.object, "VIEW", "PROCEDURE", "FUNCTION", "PACKAGE", "EVENT") || is_empty(c->replicated.object)) write_account(stream, c->thd);
  first_size = ftell(stream);
  write_collations(stream, c->thd);
  status_size = ftell(stream);
  settings = write_statement(stream, c);
  has_failed = fclose(stream);
  if (!has_failed && has_own_row_settings(c->thd))
  {
    edits.first_event = row_settings_event(c->thd, QUERY_COMPRESSED_EVENT, c->event.has_checksum);
    has_failed = !edits.first_event.start;
  }
  if (!has_failed)
  {
    query q = statement_ending_at(c->thd, data + size);
    edits.first_status = (token) {data, data + first_size};
    edits.last_status = (token) {data + first_size, data + status_size};
    edits.text = (token) {data + status_size, data + size};
    /* A time limit could expire on one member alone. The server ignores it on this member too. */
    erase_wait_clauses(&q, edits.text.start);
    /* This member's binary log gets the settings too, for standbys and restores. */
    has_failed = settings && builds_table(&c->replicated) && !replace_query(c->thd, edits.text);
  }
  if (!has_failed) events = rebuild(&c->event, &edits);
  free(edits.first_event.start);
  free(data);
  return events;
}
