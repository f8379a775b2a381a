/* Asks the server about a table while a client's statement is about to be replicated. */
#pragma once
#include "server_queries.h"

/* Counts the table's entries in a view of information_schema. These queries do not wait for LOCK TABLES. */
static inline long count_entries(const table_name *table, const char *view, const char *condition, const char *operand)
{
  question asked;
  snprintf(asked.sql, sizeof asked.sql, "SELECT 1 FROM information_schema.%s WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s AND %s %s LIMIT 1",
           view, as_string(table->database, strlen(table->database)).text, as_string(table->name, strlen(table->name)).text, condition, operand);
  return ask(&asked);
}

/* Counts the foreign keys of `child` that refer to `parent`. */
static inline long count_foreign_keys(const table_name *child, const table_name *parent)
{
  question asked;
  snprintf(asked.sql, sizeof asked.sql,
           "SELECT 1 FROM information_schema.KEY_COLUMN_USAGE WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s AND ORDINAL_POSITION = 1"
           " AND BINARY REFERENCED_TABLE_SCHEMA = %s AND BINARY REFERENCED_TABLE_NAME = %s",
           as_string(child->database, strlen(child->database)).text, as_string(child->name, strlen(child->name)).text,
           as_string(parent->database, strlen(parent->database)).text, as_string(parent->name, strlen(parent->name)).text);
  return ask(&asked);
}

static inline int has_column(void *table, token name)
{
  return count_entries(table, "COLUMNS", "COLUMN_NAME =", as_string(name.start, length_of(name)).text) > 0;
}

static inline int has_counter(void *table, token except)
{
  return count_entries(table, "COLUMNS", "EXTRA LIKE '%auto_increment%' AND COLUMN_NAME <>", as_string(except.start, length_of(except)).text) != 0;
}

static inline int is_timestamp(void *table, token name)
{
  return count_entries(table, "COLUMNS", "DATA_TYPE = 'timestamp' AND COLUMN_NAME =", as_string(name.start, length_of(name)).text) > 0;
}

/* The server prints each column of an expression in backticks. */
static inline int feeds_stored_column(void *table, token name)
{
  char use[sizeof(sql_name) + 100];
  snprintf(use, sizeof use, "CONCAT('(?i)(?<!unix_timestamp[(])`\\\\Q', %s, '\\\\E`(?! is )')", as_string(name.start, length_of(name)).text);
  return count_entries(table, "COLUMNS", "EXTRA LIKE 'STORED%' AND GENERATION_EXPRESSION RLIKE", use) > 0;
}

static inline int has_trigger(const table_name *table)
{
  question asked;
  snprintf(asked.sql, sizeof asked.sql, "SELECT 1 FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = %s AND EVENT_OBJECT_TABLE = %s",
           as_string(table->database, strlen(table->database)).text, as_string(table->name, strlen(table->name)).text);
  return ask(&asked) > 0;
}

/* A unique key on NOT NULL columns also counts, because InnoDB orders the rows by it. */
static inline int has_primary_key(const table_name *table)
{
  return count_entries(table, "COLUMNS", "COLUMN_KEY =", "'PRI'") > 0;
}

/* Returns 0, 1, 2 for more rows, or NO_ANSWER. A missing table has no rows, and the history of a versioned table counts. */
static inline long count_rows(MYSQL_THD thd, const table_name *table)
{
  question asked;
  const char *history = count_entries(table, "TABLES", "TABLE_TYPE =", "'SYSTEM VERSIONED'") > 0 ? "FOR SYSTEM_TIME ALL" : "";
  /* The client's own LOCK TABLES would block the query. The server's estimate can show that there are rows, but not that there are none. */
  if (holds_table_locks(thd)) return count_entries(table, "TABLES", "TABLE_ROWS >", "0") > 0 ? 2 : NO_ANSWER;
  snprintf(asked.sql, sizeof asked.sql, "SELECT 1 FROM %s.%s %s LIMIT 2", as_identifier(table->database).text, as_identifier(table->name).text, history);
  return ask(&asked) == NO_ANSWER && asked.error == ER_NO_SUCH_TABLE ? 0 : asked.rows;
}
