/* What provider.c knows about a schema change before it is replicated. */
#pragma once
#include "ddl_analysis.h"
#include "ddl_settings.h"
#include "table_queries.h"
#include "query_event.h"
#include "wsrep_api.h"

extern const struct charset_info_st my_charset_utf8mb3_general_ci;
uint32_t my_convert(char *to, uint32_t size, const void *to_charset, const char *from, uint32_t length, const void *from_charset, unsigned int *errors);

typedef struct
{
  MYSQL_THD thd;
  const wsrep_key *keys;
  size_t key_count;
  const char *command;      /* see command_of */
  int is_administrator;     /* the account has SET USER, with which it can act as any other */
  query_event event;
  token sent;               /* the text that the client sent */
  statement as_sent;
  token text;               /* the text to replicate: that of the client, or the server's version in the event */
  query q;                  /* reads the server's version */
  statement replicated;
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

#define IS_COMMAND(c, ...) IS_ANY(((token) {(char *) (c)->command, strchr((c)->command, 0)}), __VA_ARGS__)

/* Returns the session's database without a table. In the event, it follows the status variables. */
static inline table_name default_database(const change *c)
{
  table_name current = {"", ""};
  snprintf(current.database, sizeof current.database, "%s", c->event.status.end);
  return current;
}

/* Stores a name as the server does, in UTF-8. Returns 0 if that is not certain. */
static inline int decode_name(const change *c, token t, char *name, size_t size)
{
  char bytes[MAX_ACCOUNT_BYTES + 1];
  unsigned int errors = 0;
  size_t length;
  if (is_empty(t) || (has_escapes(&c->q, *t.start) && contains(t, "\\"))) return 0;
  if (!copy_unquoted(t, bytes, sizeof bytes)) return 0;
  length = my_convert(name, size - 1, &my_charset_utf8mb3_general_ci, bytes, strlen(bytes), client_collation(c->thd), &errors);
  name[length] = 0;
  return !errors;
}

static inline int decode_table(const change *c, qualified_name written, table_name *table)
{
  *table = default_database(c);
  if (!is_empty(written.database) && !decode_name(c, written.database, table->database, sizeof table->database)) return 0;
  return decode_name(c, written.name, table->name, sizeof table->name);
}
