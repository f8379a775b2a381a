/*
  Asks the server about a table while a client's statement is about to be replicated.

  The caller must have the turn (see turns.h). All these sessions have the thread ID 0, so two at once would give their internal
  temporary tables the same name, and crash the server.
*/
#pragma once
#include <pthread.h>
#include <mysql/service_sql.h>
#include <mysqld_error.h>
#include "query_event.h"
#include "session.h"

/* The server connects a service only to a plugin, and this library is not one. */
extern struct sql_service_st sql_service_handler;
char my_thread_init(void);
void my_thread_end(void);

enum { ANY_TEMPORARY_TABLE = 2 };
#if MYSQL_VERSION_ID < 110000
void *find_temporary_table(MYSQL_THD thd, const char *database, const char *name, int state)
  __asm__("_ZN3THD20find_temporary_tableEPKcS1_NS_21Temporary_table_stateE");
#define NAME_ARGUMENT(name) (name)
#else
void *find_temporary_table(MYSQL_THD thd, const MYSQL_CONST_LEX_STRING *database, const MYSQL_CONST_LEX_STRING *name, int state)
  __asm__("_ZN3THD20find_temporary_tableERK12Lex_ident_dbRK15Lex_ident_tableNS_21Temporary_table_stateE");
#define NAME_ARGUMENT(name) (&(MYSQL_CONST_LEX_STRING) {name, strlen(name)})
#endif

#define MAX_NAME_BYTES 192
#define NO_ANSWER -1

typedef struct { char database[MAX_NAME_BYTES + 1], name[MAX_NAME_BYTES + 1]; } table_name;
typedef struct { char text[2 * MAX_NAME_BYTES + 16]; } sql_name;

typedef struct
{
  char sql[4096];
  long rows;
  unsigned int error;
} question;

static inline int is_temporary(MYSQL_THD thd, const table_name *table)
{
  return find_temporary_table(thd, NAME_ARGUMENT(table->database), NAME_ARGUMENT(table->name), ANY_TEMPORARY_TABLE) != NULL;
}

static inline sql_name as_identifier(const char *name)
{
  sql_name result = {"`"};
  char *p = result.text + 1;
  for (; *name; name++)
    if ((*p++ = *name) == '`') *p++ = '`';
  *p = '`';
  return result;
}

static inline sql_name as_string(const char *name, size_t length)
{
  sql_name result;
  char *p = result.text + sprintf(result.text, "_utf8mb3 X'");
  for (size_t i = 0; i < length && i < MAX_NAME_BYTES; i++) p += sprintf(p, "%02x", (unsigned char) name[i]);
  strcpy(p, "'");
  return result;
}

static inline void *answer(void *argument)
{
  static const char settings[] = "SET NAMES utf8mb4, sql_mode = '', lock_wait_timeout = 3, max_statement_time = 0, sql_big_selects = 1";
  const struct sql_service_st *sql = &sql_service_handler;
  question *asked = argument;
  MYSQL *session;
  MYSQL_RES *result;
  my_thread_init();
  if ((session = sql->mysql_init_func(NULL)))
  {
    if (sql->mysql_real_connect_local_func(session) && !sql->mysql_real_query_func(session, settings, strlen(settings)) &&
        !sql->mysql_real_query_func(session, asked->sql, strlen(asked->sql)) && (result = sql->mysql_store_result_func(session)))
    {
      asked->rows = sql->mysql_num_rows_func(result);
      sql->mysql_free_result_func(result);
    }
    asked->error = sql->mysql_errno_func(session);
    sql->mysql_close_func(session);
  }
  my_thread_end();
  return NULL;
}

/* Returns the number of rows in the result, or NO_ANSWER. A new thread gets its own session, which leaves the client's untouched. */
static inline long ask(question *asked)
{
  pthread_t thread;
  asked->rows = NO_ANSWER;
  if (!pthread_create(&thread, NULL, answer, asked)) pthread_join(thread, NULL);
  return asked->rows;
}

/* Counts the table's entries in a view of information_schema. These queries do not wait for LOCK TABLES. */
static inline long count_entries(const table_name *table, const char *view, const char *condition, const char *operand)
{
  question asked;
  snprintf(asked.sql, sizeof asked.sql, "SELECT 1 FROM information_schema.%s WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s AND %s %s LIMIT 1",
           view, as_string(table->database, strlen(table->database)).text, as_string(table->name, strlen(table->name)).text, condition, operand);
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
