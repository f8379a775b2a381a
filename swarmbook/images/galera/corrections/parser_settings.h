/*
  Finds a statement that this member may have parsed with another SQL mode or character set than its event declares.

  A prepared statement or a stored program is parsed before it runs, and SET STATEMENT takes effect after parsing. The other members
  could then read a part of a string as SQL, and run it with all privileges. The server does not tell which settings it used, so
  this file collects the settings that it can have used.
*/
#pragma once
#include "ddl_change.h"

/* REAL_AS_FLOAT, PIPES_AS_CONCAT, ANSI_QUOTES, ORACLE, MSSQL, MAXDB, NO_BACKSLASH_ESCAPES, HIGH_NOT_PRECEDENCE and EMPTY_STRING_IS_NULL */
#define PARSER_MODES (1 | 1 << 1 | MODE_ANSI_QUOTES | 1 << 9 | 1 << 10 | 1 << 12 | MODE_NO_BACKSLASH_ESCAPES | 1 << 29 | 1ULL << 32)
/* The settings are the SQL mode. Its unused bits hold the ID of the character set. */
#define CHARACTER_SET_SHIFT 48
#define CHARACTER_SET_BITS (~0ULL << CHARACTER_SET_SHIFT)

/* The bits that were on, and those that were off, in any of the collected settings. */
typedef struct { uint64_t on, off; } settings_seen;

/* A client's command stays on one thread. */
static __thread struct
{
  int is_indirect;          /* the running statement is prepared, or is part of a stored program */
  const char *program_text; /* the last statement that a stored program has begun */
  int has_mode_prefix;      /* SET STATEMENT may have assigned sql_mode */
  int has_just_prepared;    /* EXECUTE IMMEDIATE parses and runs a statement without another event between */
  settings_seen last, in_query, earlier;
} command;
/* Prepared statements outlive a command, so the session stores their settings. */
static MYSQL_THD_KEY_T prepared_on, prepared_off;

/* logging_plugin.c calls this function when it is loaded. Returns 0 on success. */
int create_session_keys(void)
{
  return thd_key_create(&prepared_on) || thd_key_create(&prepared_off);
}

static settings_seen current_settings(MYSQL_THD thd)
{
  uint64_t bits = sql_mode_of(thd) | (sends_utf8(thd) ? 0 : (uint64_t) client_collation(thd)->id << CHARACTER_SET_SHIFT);
  return (settings_seen) {bits, ~bits};
}

static settings_seen both(settings_seen a, settings_seen b)
{
  return (settings_seen) {a.on | b.on, a.off | b.off};
}

static settings_seen when_prepared(MYSQL_THD thd)
{
  return (settings_seen) {(uintptr_t) thd_getspecific(thd, prepared_on), (uintptr_t) thd_getspecific(thd, prepared_off)};
}

static void note_prepare(MYSQL_THD thd, settings_seen settings)
{
  settings = both(settings, when_prepared(thd));
  thd_setspecific(thd, prepared_on, (void *) (uintptr_t) settings.on);
  thd_setspecific(thd, prepared_off, (void *) (uintptr_t) settings.off);
}

/* The server also accepts a variable's name with accents. */
static int may_have_mode_prefix(token text)
{
  return contains(text, "STATEMENT") && (contains(text, "sql_mode") || !is_ascii(text));
}

static token verb_of(MYSQL_THD thd, token text)
{
  query q = statement_ending_at(thd, text.end);
  return next(&q, text.start);
}

static int may_be_ddl(token verb, token text)
{
  if (is(verb, "SET")) return contains(text, "PASSWORD") || contains(text, "STATEMENT");
  return !IS_ANY(verb, "SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH", "CALL", "DO", "SHOW");
}

/* Inside a stored program, the server reports neither the preparing of a statement, nor the settings of SET STATEMENT. */
static void note_program_statement(MYSQL_THD thd, token text, settings_seen settings)
{
  token verb = verb_of(thd, text);
  /* Outside UTF-8, a token with a byte above 127 can be several words. */
  int may_be_set = is(verb, "SET") || is_empty(verb) || !is_ascii(verb);
  int prepares = (may_be_set || is(verb, "PREPARE")) && contains(text, "PREPARE");
  int executes = (may_be_set || is(verb, "EXECUTE")) && contains(text, "EXECUTE");
  if (may_be_set && may_have_mode_prefix(text) && (prepares || executes)) command.earlier = (settings_seen) {~0ULL, ~0ULL};
  if (executes) command.earlier = both(command.earlier, when_prepared(thd));
  if (prepares) note_prepare(thd, both(settings, command.earlier));
  command.program_text = text.start;
}

/* logging_plugin.c calls this function before and after each statement. Only a query's first statement is announced. */
void note_parser_settings(MYSQL_THD thd, const struct mysql_event_general *event)
{
  token text = {(char *) event->general_query, (char *) event->general_query + event->general_query_length};
  settings_seen settings = current_settings(thd);
  int begins = event->event_subclass == MYSQL_AUDIT_GENERAL_LOG;
  const char *kind = begins ? event->general_command : "";
  int is_sent = begins && is_new_query(thd, event);
  if (is_sent) memset(&command, 0, sizeof command);
  else if (!begins && settings.on != command.last.on) command.earlier = both(command.earlier, command.last);
  else if (!strcmp(kind, "Query")) note_program_statement(thd, text, settings);
  else if (!strcmp(kind, "Execute")) command.earlier = command.has_just_prepared ? command.last : when_prepared(thd);
  command.has_just_prepared = !strcmp(kind, "Prepare");
  if (command.has_just_prepared && may_be_ddl(verb_of(thd, text), text)) note_prepare(thd, settings);
  command.is_indirect = begins && !is_sent;
  command.has_mode_prefix |= begins && may_have_mode_prefix(text);
  command.last = settings;
  command.in_query = both(command.in_query, settings);
}

/* Tells whether the statement is written in a stored program or in BEGIN NOT ATOMIC. Dynamic SQL does not count. */
static int is_in_program(const change *c)
{
  return command.is_indirect && command.program_text == c->sent.start;
}

static int may_be_parsed_differently(const change *c)
{
  settings_seen seen = {0};
  if (command.is_indirect ? command.has_mode_prefix : may_have_mode_prefix(c->sent))
    seen = (settings_seen) {command.in_query.on & ~CHARACTER_SET_BITS, command.in_query.off & ~CHARACTER_SET_BITS};
  if (command.is_indirect) seen = both(seen, both(command.last, command.earlier));
  seen = both(seen, current_settings(c->thd));
  return (seen.on & seen.off & (is_ascii(c->sent) ? PARSER_MODES : PARSER_MODES | CHARACTER_SET_BITS)) != 0;
}
