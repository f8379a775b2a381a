/* Asks the server about a table while a client's statement is about to be replicated. */
#pragma once
#include "server_queries.h"

/* Tells whether the table may have an entry in a view of information_schema. These queries do not wait for LOCK TABLES. */
static inline int has_entry(const table_name *table, const char *view, const char *condition, const char *operand)
{
  return ask("SELECT 1 FROM information_schema.%s WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s AND %s %s LIMIT 1",
             view, as_string(table->database).text, as_string(table->name).text, condition, operand).rows != 0;
}

static inline int is_timestamp(void *table, token name)
{
  return has_entry(table, "COLUMNS", "DATA_TYPE = 'timestamp' AND COLUMN_NAME =", token_as_string(name).text);
}

/* The server prints each column of an expression in backticks. */
static inline int feeds_stored_column(void *table, token name)
{
  char use[sizeof(sql_name) + 100];
  snprintf(use, sizeof use, "CONCAT('(?i)(?<!unix_timestamp[(])`\\\\Q', %s, '\\\\E`(?! is )')", token_as_string(name).text);
  return has_entry(table, "COLUMNS", "EXTRA LIKE 'STORED%' AND GENERATION_EXPRESSION RLIKE", use);
}

static inline int has_cascade(const table_name *table)
{
  return ask("SELECT 1 FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = %s AND TABLE_NAME = %s"
             " AND CONCAT(UPDATE_RULE, DELETE_RULE) RLIKE 'CASCADE|NULL'", as_string(table->database).text, as_string(table->name).text).rows != 0;
}

static inline int is_versioned(const table_name *table)
{
  return has_entry(table, "TABLES", "TABLE_TYPE =", "'SYSTEM VERSIONED'");
}

/* A unique key on NOT NULL columns also counts, because InnoDB orders the rows by it. */
static inline int has_primary_key(const table_name *table)
{
  return ask("SELECT 1 FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s AND COLUMN_KEY = 'PRI'",
             as_string(table->database).text, as_string(table->name).text).rows > 0;
}

/*
  Tells whether a table may have more rows than `allowed`. A missing table has no rows, and the history of a versioned table counts.
  With LOCK IN SHARE MODE NOWAIT as the `locking` clause, so does a row that is not committed yet.
*/
static inline int has_more_rows(const table_name *table, int allowed, const char *locking)
{
  question asked = ask("SELECT 1 FROM %s.%s %s LIMIT 2 %s", as_identifier(table->database).text, as_identifier(table->name).text,
                       is_versioned(table) ? "FOR SYSTEM_TIME ALL" : "", locking);
  return asked.rows == NO_ANSWER ? asked.error != ER_NO_SUCH_TABLE : asked.rows > allowed;
}
