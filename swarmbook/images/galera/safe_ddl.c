/*
  A replication provider that passes every call to Galera, and corrects how schema changes are replicated.
  Every statement that Galera replicates as text comes through here, after parsing, also from a prepared statement or a stored
  program. See docs/decisions/applications.md.

  - No member applies a later transaction until the schema change has ended. Two appliers could otherwise deadlock.
  - Neither a session with LOCK TABLES nor another schema change of this member can deadlock with it.
  - The statement carries the settings of its session, and the clauses that the server loses when it rewrites a statement.
  - A statement that fails on all members with the same error evicts none of them.
  - A transaction carries the settings with which the other members compute its generated columns.
  - A statement that would leave the members different is refused.
  - A statement that may have given them different rows is recorded, until the members have been compared.
*/
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <unistd.h>
#include "ddl_analysis.h"
#include "ddl_settings.h"
#include "ddl_tables.h"
#include "row_settings.h"
#include "turns.h"

/* These paths are also in swarmbook/agent/paths.py. */
#define UNCOMPARED_FOLDER "/var/lib/galera/uncompared"
#define STOCK_DDL_MARKER "/var/lib/galera/test-with-stock-ddl"

MYSQL_THD _current_thd(void);
MYSQL_LEX_STRING *thd_query_string(MYSQL_THD thd);

/* The parts of version 26 of the wsrep API that this library uses. Debian has no package with its header. */
enum { WSREP_OK = 0, WSREP_TRX_FAIL = 3, WSREP_CONN_FAIL = 6, WSREP_NOT_ALLOWED = 10, WSREP_FLAG_PA_UNSAFE = 8 };
typedef struct { char *data; size_t size; } wsrep_buffer;
typedef struct { const wsrep_buffer *parts; size_t count; } wsrep_key;
typedef struct { char history[16]; int64_t seqno; } wsrep_position;
typedef struct { uint64_t transaction; void *opaque; } wsrep_handle;
typedef struct wsrep_provider wsrep_provider;
struct wsrep_provider
{
  const char *version;
  void *first_functions[9];
  int (*certify)(wsrep_provider *, uint64_t connection, void *handle, uint32_t flags, wsrep_position *position);
  void *commit_order_enter;
  int (*commit_order_leave)(wsrep_provider *, const void *handle, const wsrep_position *position, const wsrep_buffer *error);
  void *next_functions[5];
  int (*append_data)(wsrep_provider *, wsrep_handle *handle, const wsrep_buffer *data, size_t count, int type, bool copy);
  void *last_functions[3];
  int (*to_execute_start)(wsrep_provider *, uint64_t connection, const wsrep_key *keys, size_t key_count, const wsrep_buffer *events,
                          size_t count, uint32_t flags, wsrep_position *position);
  int (*to_execute_end)(wsrep_provider *, uint64_t connection, const wsrep_buffer *error);
};

/* A schema change that is about to be replicated. */
typedef struct
{
  MYSQL_THD thd;
  const wsrep_key *keys;
  size_t key_count;
  query_event event;
  query q;            /* the text that the server would replicate */
  statement replicated;
  token sent;         /* the text that the client sent */
  row_effect effect;
} change;

static wsrep_provider galera;
static __thread uint64_t last_transaction; /* the transaction whose write set this thread has begun */
static __thread char marker[100]; /* the file in UNCOMPARED_FOLDER for the running statement, if any */
static int (*galera_certify)(wsrep_provider *, uint64_t connection, void *handle, uint32_t flags, wsrep_position *position, void *callback);

/* The server replaces any other error code, and the message with it. */
static int refuse(const char *reason)
{
  my_printf_error(ER_ERROR_DURING_COMMIT, REFUSAL "%s", 0, reason);
  return WSREP_NOT_ALLOWED;
}

/* The keys of ALTER TABLE are its new name, its name, and the other tables. Those of RENAME TABLE are the old and new names. */
static table_name table_of_key(const change *c, size_t index)
{
  table_name table = {"", ""};
  if (index < c->key_count && c->keys[index].count == 2)
  {
    const wsrep_buffer *parts = c->keys[index].parts;
    snprintf(table.database, sizeof table.database, "%.*s", (int) parts[0].size, parts[0].data);
    snprintf(table.name, sizeof table.name, "%.*s", (int) parts[1].size, parts[1].data);
  }
  return table;
}

static int has_temporary_table(const change *c, size_t step)
{
  for (size_t i = 0; i < c->key_count; i += step)
  {
    table_name table = table_of_key(c, i);
    if (is_temporary(c->thd, &table)) return 1;
  }
  return 0;
}

static int uses_another_engine(const change *c)
{
  const statement *s = &c->replicated;
  token engine = find_outer(&c->q, s->object, "ENGINE");
  token name = column_name(&c->q, s->object);
  if (!is_empty(engine) || !differs_from_global(c->thd, "default_storage_engine", KEYWORDS)) return 0;
  /* LIKE copies the engine. It can follow the name, or open the parentheses. */
  for (token t = next(&c->q, s->object.end), last = t; !is_empty(t); last = t, t = after(&c->q, t))
    if (t.start > name.start && (is(t, "LIKE") || is(last, "("))) return !is(t, "LIKE");
  return 1;
}

static int reads_utf8_differently(MYSQL_THD thd)
{
  return !strstr(value_of(thd, "old_mode", KEYWORDS, SHOW_OPT_SESSION).text, "UTF8_IS_UTF8MB3") !=
         !strstr(value_of(thd, "old_mode", KEYWORDS, SHOW_OPT_GLOBAL).text, "UTF8_IS_UTF8MB3");
}

static int sends_utf8(MYSQL_THD thd)
{
  return !strncmp(value_of(thd, "character_set_client", KEYWORDS, SHOW_OPT_SESSION).text, "utf8", 4);
}

/* Returns the reason for refusing a statement whatever the rows of its table, with the safe form, or NULL. */
static const char *find_refusal(const change *c)
{
  const query *q = &c->q;
  const statement *s = &c->replicated;
  int moves_partition = is_statement(s, "ALTER", "TABLE") && has_token(q, s->object, "PARTITION") &&
                        (has_token(q, s->object, "EXCHANGE") || has_token(q, s->object, "CONVERT"));
  /* The server rewrites such a statement in UTF-8 when it removes the temporary tables. */
  int drops_misread_name = is_statement(s, "DROP", "TABLE") && !sends_utf8(c->thd) && !is_ascii(c->event.text);
  if (is_empty(s->object)) return NULL;
  if (thd_tx_is_read_only(c->thd)) return "they ignore that this session is read-only. Use SET SESSION TRANSACTION READ WRITE first";
  if (is(s->verb, "RENAME") && has_temporary_table(c, 2)) return "they lack this temporary table. Use ALTER TABLE ... RENAME TO";
  if ((moves_partition || drops_misread_name || is(s->object, "TRIGGER") || is_statement(s, "DROP", "SEQUENCE")) && has_temporary_table(c, 1))
    return "they lack this temporary table. Use DROP TEMPORARY for it first";
  if (is_statement(s, "CREATE", "TABLE") && uses_another_engine(c))
    return "they ignore this session's default_storage_engine. Add ENGINE=InnoDB";
  if (reads_utf8_differently(c->thd) && names_utf8(q, s))
    return "they ignore this session's old_mode when they read 'utf8'. Write utf8mb3 or utf8mb4";
  if (is(s->object, "EVENT") && has_member_schedule(q, s))
    return "each would compute its own schedule. Use constants and NOW()";
  if (IS_ANY(s->object, "TABLE", "VIEW") && has_token(q, s->object, "?"))
    return "they would not get the parameters. Put the values into the statement";
  return NULL;
}

/* Classifies an ALTER TABLE statement. Returns the reason for refusing it, or NULL. */
static const char *check_rows(change *c)
{
  table_name table = table_of_key(c, 1);
  int has_insert_id = strcmp(value_of(c->thd, "insert_id", INTEGER, SHOW_OPT_SESSION).text, "0");
  long rows;
  c->effect = effect_on_rows(&c->q, &c->replicated, &(altered_table) {has_column, has_counter, &table, has_insert_id});
  if (c->effect == DEPENDS_ON_ROW_ORDER && has_primary_key(&table)) c->effect = SAME_ROWS;
  if (c->effect != DIFFERENT_ROWS) return NULL;
  rows = count_rows(c->thd, &table);
  if (rows == NO_ANSWER && !holds_table_locks(c->thd))
    return "each would compute its own values for any existing rows, and the table cannot be read now. Repeat the statement";
  if (rows <= 0) return NULL;
  return "each would compute its own values for the existing rows. Add the column without this default, fill it with UPDATE, "
         "and then use ALTER COLUMN ... SET DEFAULT. Or use swarmbook alter";
}

/* Records the table if its rows may differ. No other change can commit now, so the count includes rows that came after check_rows. */
static void record_if_uncompared(const change *c, int64_t seqno)
{
  table_name table = table_of_key(c, 1), new_table = table_of_key(c, 0);
  long rows = count_rows(c->thd, &table);
  int file;
  if (rows == 0 || (rows == 1 && c->effect == DEPENDS_ON_ROW_ORDER)) return;
  snprintf(marker, sizeof marker, UNCOMPARED_FOLDER "/%lld", (long long) seqno);
  file = open(marker, O_WRONLY | O_CREAT | O_APPEND | O_SYNC | O_CLOEXEC, 0644);
  if (file < 0 || dprintf(file, "%s.%s\n", new_table.database, new_table.name) < 0)
    fprintf(stderr, "safe_ddl: the rows of %s.%s may differ between the members, and %s cannot be written\n", table.database, table.name, marker);
  if (file >= 0) close(file);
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
  if (is(sent->object, "VIEW") && (is(sent->verb, "ALTER") || has_existence_clause(q, sent))) return 1;
  return is(sent->verb, "CREATE") && IS_ANY(sent->object, "VIEW", "PROCEDURE", "FUNCTION") && !sends_utf8(thd);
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
  char *rest = text.start;
  if (builds_table(s) || is(s->object, "VIEW"))
  {
    int has_settings = !is_empty(s->settings_end);
    if (has_settings) rest = s->settings_end.start;
    write_text(stream, text.start, rest);
    count = write_assignments(stream, c->thd, has_settings ? ", " : "SET STATEMENT ");
    if (count) fputs(has_settings ? " " : " FOR ", stream);
  }
  /* The server loses IF EXISTS when it removes temporary tables from the statement. */
  else if (is_statement(s, "DROP", "TABLE") && has_existence_clause(&sent_query, &sent) && !has_existence_clause(&c->q, s))
  {
    rest = s->object.end;
    write_text(stream, text.start, rest);
    fputs(" IF EXISTS", stream);
  }
  /* A time limit could expire on one member alone. The server ignores it on this member too. */
  for (token wait = s->object; !is_empty(wait = find_wait_clause(q, s, wait)); rest = wait.end) write_text(stream, rest, wait.start);
  write_text(stream, rest, text.end);
  return count;
}

/* Returns the corrected events, which the caller must free. Empty without memory. */
static token correct_events(const change *c)
{
  token events = {NULL, NULL};
  char *data = NULL;
  size_t size, time_size, status_size;
  FILE *stream = open_memstream(&data, &size);
  int settings;
  if (!stream) return events;
  write_time_zone(stream, c->thd);
  write_microseconds(stream, c->thd);
  time_size = ftell(stream);
  write_collations(stream, c->thd);
  status_size = ftell(stream);
  settings = write_statement(stream, c);
  if (!fclose(stream))
  {
    token text = {data + status_size, data + size};
    /* This member's binary log gets the settings too, for standbys and restores. */
    int has_failed = settings && builds_table(&c->replicated) && set_query(c->thd, text.start, length_of(text));
    if (!has_failed) events = rebuild(&c->event, (token) {data, data + time_size}, (token) {data + time_size, text.start}, text);
  }
  free(data);
  return events;
}

/* Reads the statement. Returns the reason for refusing it, or NULL. */
static const char *examine(change *c, const wsrep_buffer *events, size_t count)
{
  const MYSQL_LEX_STRING *sent = thd_query_string(c->thd);
  const char *refusal;
  if (count != 1 || !read_query_event(events->data, events->size, &c->event)) return "safe_ddl cannot read this server's events";
  c->q = statement_ending_at(c->thd, c->event.text.end);
  c->replicated = read_statement(&c->q, c->event.text.start);
  c->sent = sent->str ? (token) {sent->str, sent->str + sent->length} : c->event.text;
  if (runs_only_here()) return NULL;
  if ((refusal = find_refusal(c))) return refusal;
  return is_statement(&c->replicated, "ALTER", "TABLE") ? check_rows(c) : NULL;
}

static int start_schema_change(wsrep_provider *provider, uint64_t connection, const wsrep_key *keys, size_t key_count,
                               const wsrep_buffer *events, size_t count, uint32_t flags, wsrep_position *position)
{
  change c = {_current_thd(), keys, key_count};
  const char *refusal;
  token corrected;
  int status;
  if (!c.thd || !count || !access(STOCK_DDL_MARKER, F_OK))
    return galera.to_execute_start(provider, connection, keys, key_count, events, count, flags, position);
  *position = (wsrep_position) {.seqno = -1};
  if (!take_turn(c.thd)) return WSREP_TRX_FAIL;
  if ((refusal = examine(&c, events, count))) status = refuse(refusal);
  else if (!(corrected = correct_events(&c)).start) status = refuse("safe_ddl is out of memory");
  else
  {
    wsrep_buffer corrected_events = {corrected.start, length_of(corrected)};
    status = galera.to_execute_start(provider, connection, keys, key_count, &corrected_events, 1, flags | WSREP_FLAG_PA_UNSAFE, position);
    free(corrected.start);
  }
  if (status != WSREP_OK) end_turn();
  else if (c.effect != SAME_ROWS) record_if_uncompared(&c, position->seqno);
  return status;
}

/*
  If a schema change fails, the members vote with the codes of all its errors, warnings and notes. The warnings and notes depend on
  the client's session, so this function leaves only the error, in the server's format.
*/
static const wsrep_buffer *vote_of(const wsrep_buffer *conditions)
{
  static const char format[] = " Error_code: %u;";
  static __thread char text[32];
  static __thread wsrep_buffer vote;
  MYSQL_THD thd = _current_thd();
  /* The vote on a failed row change begins with a message instead. */
  if (!conditions || !conditions->size || !starts(conditions->data, conditions->data + conditions->size, " Error_code: ")) return conditions;
  if (!thd || !thd_get_error_number(thd) || !access(STOCK_DDL_MARKER, F_OK)) return conditions;
  vote = (wsrep_buffer) {text, snprintf(text, sizeof text, format, thd_get_error_number(thd)) + 1};
  return &vote;
}

static int end_schema_change(wsrep_provider *provider, uint64_t connection, const wsrep_buffer *conditions)
{
  int status = galera.to_execute_end(provider, connection, vote_of(conditions));
  /* A statement that has failed has changed no rows. */
  if (*marker && conditions && conditions->size) unlink(marker);
  *marker = 0;
  end_turn();
  return status;
}

/* An applier ends every change with this call. */
static int leave_commit_order(wsrep_provider *provider, const void *handle, const wsrep_position *position, const wsrep_buffer *conditions)
{
  MYSQL_THD thd = _current_thd();
  if (thd && wsrep_thd_is_applying(thd)) reset_row_settings(thd);
  return galera.commit_order_leave(provider, handle, position, vote_of(conditions));
}

/* Adds a part of a transaction's events to its write set. */
static int append_data(wsrep_provider *provider, wsrep_handle *handle, const wsrep_buffer *data, size_t count, int type, bool copy)
{
  MYSQL_THD thd = _current_thd();
  int is_first_part = handle->transaction != last_transaction;
  last_transaction = handle->transaction;
  if (is_first_part && thd && has_own_row_settings(thd))
  {
    token event = row_settings_event(thd);
    int status = event.start ? galera.append_data(provider, handle, &(wsrep_buffer) {event.start, length_of(event)}, 1, type, true) : WSREP_CONN_FAIL;
    free(event.start);
    if (status != WSREP_OK) return status;
  }
  return galera.append_data(provider, handle, data, count, type, copy);
}

/* Replicates a transaction. The server calls this function by its name if it has a callback, and otherwise calls certify. */
int wsrep_certify_v1(wsrep_provider *provider, uint64_t connection, void *handle, uint32_t flags, wsrep_position *position, void *callback)
{
  MYSQL_THD thd = _current_thd();
  int status;
  last_transaction = 0; /* each fragment of a streaming transaction is a write set */
  if (!holds_table_locks(thd) || !access(STOCK_DDL_MARKER, F_OK)) return galera_certify(provider, connection, handle, flags, position, callback);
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
  provider->append_data = append_data;
  provider->to_execute_start = start_schema_change;
  provider->to_execute_end = end_schema_change;
  provider->commit_order_leave = leave_commit_order;
  return 0;
}
