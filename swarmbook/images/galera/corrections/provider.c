/*
  The replication provider safe_ddl.so, which passes every call to Galera, and corrects what the server replicates.
  Every statement that Galera replicates as text comes through here, after parsing, also from a prepared statement or a stored
  program. See docs/internals/decisions/applications.md.

  This file makes no member apply a later transaction until a schema change has ended, because two appliers could deadlock.
  It also makes a transaction conflict with a concurrent change to any table that its events name.
  Each included file describes its correction.
*/
#define _GNU_SOURCE
#include <dlfcn.h>
#include "applier_invoker.h"
#include "ddl_refusals.h"
#include "ddl_rewrite.h"
#include "ddl_turns.h"
#include "denials.h"
#include "error_votes.h"
#include "failed_statements.h"
#include "parser_settings.h"
#include "replica_settings.h"
#include "replica_transactions.h"
#include "reprepare.h"
#include "routine_grants.h"
#include "session_limits.h"
#include "statement_settings.h"
#include "table_cache.h"
#include "table_locks.h"
#include "table_map_events.h"
#include "uncompared_tables.h"

/* The key of a row consists of its database, its table and its values. */
enum { ROW_KEY_PARTS = 3 };

void forget_kill(MYSQL_THD thd) __asm__("_ZN3THD12reset_killedEv");

static wsrep_provider galera;
static __thread uint64_t last_transaction; /* the transaction whose write set this thread has begun */
static __thread event_reader reader; /* reads that write set */
static __thread MYSQL_THD write_set_owner; /* its session, which is not the current one when a fragment is certified */
static int (*galera_certify)(wsrep_provider *, uint64_t connection, void *handle, uint32_t flags, wsrep_position *position, void *callback);

static void read_replicated(change *c, token text)
{
  c->q = statement_ending_at(c->thd, text.end);
  c->q.is_mode_known = 1;
  c->replicated = read_statement(&c->q, text.start);
}

/* The server's version of a statement has its names and comments in UTF-8, although the event declares the client's character set. */
static int has_converted_text(const change *c)
{
  /* An earlier event holds the definition of a temporary table that LIKE copies. */
  if (IS_COMMAND(c, "create_table") && has_temporary_table(c, 2)) return 1;
  if (IS_COMMAND(c, "drop_table") && has_temporary_table(c, 1)) return !is_ascii(c->event.text);
  return !IS_COMMAND(c, "alter_event") && count_non_ascii(c->event.text) != count_non_ascii(c->sent);
}

/* Returns the reason for refusing a statement that the other members could read as another statement, or NULL. */
static const char *check_text(const change *c)
{
  if (has_galera_comment(c->text) && !is_row_change(c->thd)) return "they would skip the comment for version 99997. Remove it";
  if (may_be_parsed_differently(c))
    return "they could parse this statement with another sql_mode or character set. Set those first, and send it directly or reconnect";
  if (!sends_utf8(c->thd) && has_converted_text(c))
    return "they or a standby would misread a name or a comment in this character set. Use SET NAMES utf8mb4";
  if (is_in_program(c) && may_have_half_comment(c->q, c->text)) return "they could get only a part of an executable comment. Remove it";
  return check_statement_settings(c);
}

/* Reads the statement. Returns the reason for refusing it, or NULL. */
static const char *examine(change *c, const wsrep_buffer *events, size_t count)
{
  const MYSQL_LEX_STRING *sent = thd_query_string(c->thd);
  const char *refusal;
  if (count != 1 || !read_query_event(events->data, events->size, &c->event)) return "safe_ddl cannot read this server's events";
  correct_replica_ddl(c);
  c->sent = sent->str ? (token) {sent->str, sent->str + sent->length} : c->event.text;
  read_replicated(c, c->sent);
  c->as_sent = c->replicated;
  /* In a stored program, the server builds its version of ALTER EVENT from memory that it has freed. */
  if (!IS_COMMAND(c, "alter_event")) read_replicated(c, c->event.text);
  c->text = needs_sent_text(c) ? c->sent : c->event.text;
  if ((refusal = check_definer(c))) return refusal;
  if (runs_only_here()) return NULL;
  if (!is_replication_thread(c->thd) && ((refusal = check_text(c)) || (refusal = find_denial(c)))) return refusal;
  if (holds_table_locks(c->thd) && !runs_under_locks(c)) return "they ignore this session's LOCK TABLES. Use UNLOCK TABLES first";
  if ((refusal = find_refusal(c))) return refusal;
  return is_statement(&c->replicated, "ALTER", "TABLE") ? check_rows(c) : NULL;
}

static int start_schema_change(wsrep_provider *provider, uint64_t connection, const wsrep_key *keys, size_t key_count,
                               const wsrep_buffer *events, size_t count, uint32_t flags, wsrep_position *position)
{
  change c = {_current_thd(), keys, key_count};
  const char *refusal;
  wsrep_buffer corrected = {NULL};
  int status = WSREP_NOT_ALLOWED;
  if (!c.thd || !count) return galera.to_execute_start(provider, connection, keys, key_count, events, count, flags, position);
  *position = (wsrep_position) {.seqno = -1};
  if (!take_turn(c.thd)) return WSREP_TRX_FAIL;
  c.command = command_of(c.thd);
  c.is_administrator = may_set_definer(c.thd);
  lift_limits(c.thd);
  if ((refusal = examine(&c, events, count))) report_refusal(refusal);
  else if (!apply_settings_in_replica(&c)) report_refusal("the replication thread cannot apply this statement's settings");
  else if (!correct_events(&c, &corrected)) report_refusal("safe_ddl is out of memory");
  else status = galera.to_execute_start(provider, connection, keys, key_count, &corrected, 1, flags | WSREP_FLAG_PA_UNSAFE, position);
  free(corrected.data);
  commits_wait = 0;
  if (status != WSREP_OK)
  {
    restore_query(c.thd);
    restore_limits();
    end_turn();
    return status;
  }
  note_earlier_error(&c);
  suspend_table_cache();
  suspend_automatic_grants(&c.replicated);
  if (c.effect != SAME_ROWS) record_if_uncompared(&c, position->seqno);
  /* The other members run the change now, so it must not fail here. The server denies a KILL only from this point on. */
  set_reprepare(c.thd, false);
  if (thd_kill_level(c.thd)) forget_kill(c.thd);
  return status;
}

static int end_schema_change(wsrep_provider *provider, uint64_t connection, const wsrep_buffer *conditions)
{
  int status;
  finish_record(conditions && conditions->size);
  resume_automatic_grants();
  resume_table_cache();
  restore_limits();
  restore_query(_current_thd());
  status = galera.to_execute_end(provider, connection, own_vote_of(conditions));
  end_turn();
  return status;
}

/* An applier begins a schema change with this call. */
static int enter_commit_order(wsrep_provider *provider, const wsrep_handle *handle, const wsrep_position *position)
{
  int status = galera.commit_order_enter(provider, handle, position);
  if (status != WSREP_OK || handle->transaction != WSREP_NO_TRANSACTION) return status;
  suspend_table_cache();
  if (_current_thd()) lift_limits(_current_thd());
  return status;
}

/* An applier ends every change with this call. */
static int leave_commit_order(wsrep_provider *provider, const void *handle, const wsrep_position *position, const wsrep_buffer *conditions)
{
  MYSQL_THD thd = _current_thd();
  if (thd && wsrep_thd_is_applying(thd))
  {
    reset_row_settings(thd);
    forget_invoker(thd);
    restore_limits();
  }
  resume_table_cache();
  return galera.commit_order_leave(provider, handle, position, vote_of(conditions));
}

/* Adds the key that Galera would add for a row of each table that a part of the events names. */
static int append_table_keys(wsrep_provider *provider, wsrep_handle *handle, wsrep_buffer part)
{
  wsrep_buffer names[2];
  int status = WSREP_OK;
  while (status == WSREP_OK && read_table_map(&reader, &part, names))
    status = galera.append_key(provider, handle, &(wsrep_key) {names, 2}, 1, WSREP_KEY_REFERENCE, true);
  return status;
}

/* Adds a part of a transaction's events to its write set. */
static int append_data(wsrep_provider *provider, wsrep_handle *handle, const wsrep_buffer *data, size_t count, int type, bool copy)
{
  MYSQL_THD thd = _current_thd();
  int is_first_part = handle->transaction != last_transaction;
  int status = WSREP_OK;
  last_transaction = handle->transaction;
  write_set_owner = thd;
  if (is_first_part) reader.bytes_read = 0;
  if (is_first_part && thd && count) correct_replica_transaction(thd, *data);
  if (is_first_part && thd && has_own_row_settings(thd))
  {
    token event = row_settings_event(thd, QUERY_EVENT, 0);
    status = event.start ? galera.append_data(provider, handle, &(wsrep_buffer) {event.start, length_of(event)}, 1, type, true) : WSREP_CONN_FAIL;
  }
  for (size_t i = 0; i < count && status == WSREP_OK; i++) status = append_table_keys(provider, handle, data[i]);
  return status == WSREP_OK ? galera.append_data(provider, handle, data, count, type, copy) : status;
}

/* The server calls this function for each row that a statement changes, and for each table of a streaming transaction. */
static int append_key(wsrep_provider *provider, wsrep_handle *handle, const wsrep_key *keys, size_t count, int type, bool copy)
{
  if (count && keys->count == ROW_KEY_PARTS) allow_statement_rollback();
  return galera.append_key(provider, handle, keys, count, type, copy);
}

/* Replicates a transaction. The server calls this function by its name if it has a callback, and otherwise calls certify. */
int wsrep_certify_v1(wsrep_provider *provider, uint64_t connection, void *handle, uint32_t flags, wsrep_position *position, void *callback)
{
  MYSQL_THD thd = last_transaction == ((wsrep_handle *) handle)->transaction && write_set_owner ? write_set_owner : _current_thd();
  int status;
  last_transaction = 0; /* each fragment of a streaming transaction is a write set */
  has_streamed = !(flags & WSREP_FLAG_TRX_END);
  if (!thd || (!holds_table_locks(thd) && !commits_wait)) return galera_certify(provider, connection, handle, flags, position, callback);
  *position = (wsrep_position) {.seqno = -1};
  if (!take_turn(thd)) return WSREP_TRX_FAIL;
  status = galera_certify(provider, connection, handle, flags, position, callback);
  end_turn();
  return status;
}

static int certify(wsrep_provider *provider, uint64_t connection, void *handle, uint32_t flags, wsrep_position *position)
{
  return wsrep_certify_v1(provider, connection, handle, flags, position, NULL);
}

/* The server finds Galera's other entry points through this library, which is linked against Galera. */
int wsrep_loader(wsrep_provider *provider)
{
  int (*load_galera)(wsrep_provider *) = dlsym(RTLD_NEXT, "wsrep_loader");
  int error = load_galera ? load_galera(provider) : 1;
  if (error) return error;
  galera_certify = dlsym(RTLD_NEXT, "wsrep_certify_v1");
  if (!galera_certify || strcmp(provider->version, "26")) return 1;
  galera = *provider;
  provider->certify = certify;
  provider->append_key = append_key;
  provider->append_data = append_data;
  provider->to_execute_start = start_schema_change;
  provider->to_execute_end = end_schema_change;
  provider->commit_order_enter = enter_commit_order;
  provider->commit_order_leave = leave_commit_order;
  return 0;
}
