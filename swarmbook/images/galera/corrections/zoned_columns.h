/*
  Finds a generated column whose value depends on the session's time zone. Every applier computes such a column again, also in a row's
  old image. It can then store another value. Without a primary key, it can also miss the row in an index, even on a virtual column.
  swarmbook/components/galera/refused_objects.py has the same rule.

  The rules for untrusted input in tokens.h also apply here.
*/
#pragma once
#include "ddl_analysis.h"

#define MAX_ZONED_NAMES 64

typedef struct
{
  int (*is_timestamp)(void *table, token name);
  int (*feeds_stored_column)(void *table, token name);
  void *table;                  /* NULL for a new table */
  int has_primary_key;
  token names[MAX_ZONED_NAMES]; /* the statement's TIMESTAMP columns, and the virtual columns that read them */
  int count;
} zoned_table;

static inline void add_zoned_name(zoned_table *table, token name)
{
  if (table->count < MAX_ZONED_NAMES) table->names[table->count++] = unquoted(name);
}

static inline int is_zoned_name(const zoned_table *table, token name)
{
  for (int i = 0; i < table->count; i++)
    if (length_of(table->names[i]) == length_of(name) && !strncasecmp(table->names[i].start, name.start, length_of(name))) return 1;
  return table->count == MAX_ZONED_NAMES || (table->table && table->is_timestamp(table->table, name));
}

/* Moves `t` from the first parenthesis of an expression to the last. UNIX_TIMESTAMP converts everything but a TIMESTAMP. */
static inline int reads_zoned_name(const query *q, const zoned_table *table, token *t)
{
  int is_zoned = 0;
  for (long depth = 1; depth && !is_empty(*t = after(q, *t));)
  {
    token following = after(q, *t);
    depth += is(*t, "(") - is(*t, ")");
    if (is(*t, "UNIX_TIMESTAMP") && is(following, "("))
    {
      *t = after(q, following);
      depth += 1 + is(*t, "(");
      is_zoned = is_zoned || !is(after(q, *t), ")") || !is_zoned_name(table, unquoted(*t));
    }
    else if (is(*t, "ISNULL") && is(following, "(") && is(after(q, after(q, following)), ")")) *t = after(q, after(q, following));
    else if (is_name(*t) && *t->start != '\'' && !IS_ANY(following, "(", "IS")) is_zoned = is_zoned || is_zoned_name(table, unquoted(*t));
  }
  return is_zoned;
}

static inline int stores_zoned_column(const query *q, const statement *s, zoned_table *table)
{
  token last = s->object, name = s->object;
  int has_timestamp_type = 0;
  for (token t = after(q, last); !ends_statement(t); last = t, t = after(q, t))
  {
    if (!is(t, "TIMESTAMP") || !is_name(last)) continue;
    if (table->table && table->feeds_stored_column(table->table, unquoted(last))) return 1;
    add_zoned_name(table, last);
  }
  for (token t = after(q, last = s->object); !ends_statement(t); last = t, t = after(q, t))
  {
    if (IS_ANY(last, ",", "(", "ADD", "COLUMN", "MODIFY") && is_name(t) && !is_digit(*t.start))
    {
      name = t;
      has_timestamp_type = 0;
    }
    else if (is(t, "TIMESTAMP")) has_timestamp_type = 1;
    if (!is(last, "AS") || !is(t, "(") || !(reads_zoned_name(q, table, &t) || has_timestamp_type)) continue;
    if (!table->has_primary_key || IS_ANY(after(q, t), "STORED", "PERSISTENT")) return 1;
    add_zoned_name(table, name);
  }
  return 0;
}
