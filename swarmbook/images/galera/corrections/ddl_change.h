/* What provider.c knows about a schema change before it is replicated. */
#pragma once
#include "ddl_analysis.h"
#include "ddl_settings.h"
#include "table_queries.h"
#include "query_event.h"
#include "wsrep_api.h"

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
