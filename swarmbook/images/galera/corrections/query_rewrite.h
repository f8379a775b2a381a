/*
  Rewrites one statement before the server parses it. The statement keeps its length.
  If it is not certain how the server will parse a part of the statement, the rest is left unchanged.

  The rules for untrusted input in tokens.h also apply here.
*/
#pragma once
#include <stdio.h>
#include "ddl_analysis.h"

#define NO_EFFECT "MIN_ROWS=0"

typedef struct
{
  token database;           /* the default database */
  const char *unreplicated; /* ",DATABASE.TABLE,DATABASE.TABLE,", or NULL */
  int may_set_definer;
  int (*is_temporary)(void *thd, const table_name *table);
  void *thd;
} context;

static const char *const replaced_engines[] = {"MyISAM", "Aria", "Maria", "MEMORY", "HEAP", "CSV", NULL};

/* Tells whether a table is a system table, or is in mariadb_unreplicated. */
static inline int may_keep_engine(const char *unreplicated, const table_name *table)
{
  char entry[sizeof(table_name) + 2];
  snprintf(entry, sizeof entry, ",%s.%s,", table->database, table->name);
  return !strcasecmp(table->database, "mysql") || !strcasecmp(table->database, "sys") || (unreplicated && strstr(unreplicated, entry));
}

/* A temporary table also keeps its engine. */
static inline int is_exempt(const query *q, const context *session, const statement *s)
{
  table_name names;
  qualified_name written = read_table(q, s->object);
  token database = is_empty(written.database) ? session->database : unquoted(written.database);
  token table = unquoted(written.name);
  snprintf(names.database, sizeof names.database, "%.*s", (int) length_of(database), database.start);
  snprintf(names.name, sizeof names.name, "%.*s", (int) length_of(table), table.start);
  if (is(s->verb, "ALTER") && session->is_temporary(session->thd, &names)) return 1;
  return may_keep_engine(session->unreplicated, &names);
}

static inline token value_of_option(const query *q, token name)
{
  return is(after(q, name), "=") ? after(q, after(q, name)) : after(q, name);
}

/* If the table option that begins with `name` requires another engine, replaces it with an option that has no effect. */
static inline int replace_option(const query *q, token last, token name)
{
  token value = value_of_option(q, name);
  int needs_other_engine;
  if (is(name, "ENGINE")) needs_other_engine = is_any(unquoted(value), replaced_engines);
  else if (is(name, "ROW_FORMAT")) needs_other_engine = IS_ANY(value, "FIXED", "PAGE");
  else needs_other_engine = IS_ANY(value, "0", "1");
  if (!needs_other_engine || is(last, "STORAGE") || memchr(name.start, '*', value.end - name.start)) return 0;
  memset(name.start, ' ', value.end - name.start);
  memcpy(name.start, NO_EFFECT, strlen(NO_EFFECT));
  return 0;
}

static inline int is_another_engine(const query *q, token last, token name)
{
  token value = unquoted(value_of_option(q, name));
  return is(name, "ENGINE") && (is_any(value, replaced_engines) || IS_ANY(value, "MERGE", "MRG_MyISAM", "ARCHIVE", "BLACKHOLE"));
}

/* Calls `visit` for each table option that can depend on the engine, until it returns 1. Returns its last result. */
static inline int visit_options(const query *q, const statement *s, int (*visit)(const query *q, token last, token name))
{
  int has_partitions = 0;
  long depth = 0;
  for (token last = s->object, t = after(q, last); !ends_statement(t) && !is(t, "SELECT"); last = t, t = after(q, t))
  {
    depth += is(t, "(") - is(t, ")");
    has_partitions |= is(t, "PARTITION");
    /* Elsewhere, the names of the options are column names. */
    if ((depth && !has_partitions) || IS_ANY(last, "CHANGE", "COLUMN")) continue;
    if (IS_ANY(t, "ENGINE", "ROW_FORMAT", "TRANSACTIONAL") && visit(q, last, t)) return 1;
  }
  return 0;
}

/* InnoDB would enforce a foreign key that the other engines ignore, so such a statement is left to be refused. */
static inline void replace_engine(const query *q, const statement *s)
{
  if (!has_token(q, s->object, "REFERENCES") || !visit_options(q, s, is_another_engine)) visit_options(q, s, replace_option);
}

/* Returns the end of the user name or host name that starts with `t`, or NULL if there is no such name. */
static inline char *end_of_name(const query *q, token t)
{
  char *p = t.end;
  if (!is_name(t)) return NULL;
  if (!is_quote(*t.start))
    while (p < q->end && (in_word(*p) || *p == '.')) p++;
  return p;
}

/* Removes the clause DEFINER = USER@HOST. A name without a host can be the session's role, which the server allows. */
static inline void remove_definer(const query *q, token keyword)
{
  token equals = after(q, keyword);
  token user = after(q, equals);
  char *end = end_of_name(q, user);
  if (!is(equals, "=") || !end || !is(next(q, end), "@")) return;
  if ((end = end_of_name(q, after(q, next(q, end))))) erase(q, (token) {keyword.start, end});
}

static inline void rewrite(const query *q, const context *session, const statement *s)
{
  token t = after(q, s->verb);
  if (!IS_ANY(s->verb, "CREATE", "ALTER")) return;
  while (IS_ANY(t, "OR", "REPLACE", "ONLINE", "IGNORE")) t = after(q, t);
  if (is(t, "ALGORITHM")) t = after(q, after(q, after(q, t)));
  if (is(t, "DEFINER") && !session->may_set_definer) remove_definer(q, t);
  if (is(t, "TABLE") && !is_exempt(q, session, s)) replace_engine(q, s);
}
