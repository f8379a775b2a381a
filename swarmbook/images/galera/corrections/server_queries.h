/* Runs SQL inside the server, through its service for plugins. */
#pragma once
#include <pthread.h>
#include <stdarg.h>
#include <mysql.h>
#include <mysql/service_sql.h>
#include "session.h"

/* The server connects a service only to a plugin, and the provider is not one. */
extern struct sql_service_st sql_service_handler;
char my_thread_init(void);
void my_thread_end(void);

#define NO_ANSWER -1
#define MAX_ACCOUNT_BYTES USERNAME_LENGTH

typedef struct
{
  char sql[4096];
  long rows; /* or NO_ANSWER */
  unsigned int error;
} question;

typedef struct { char text[2 * MAX_ACCOUNT_BYTES + 16]; } sql_name;

static inline sql_name as_identifier(const char *name)
{
  sql_name result = {"`"};
  char *p = result.text + 1;
  for (; *name; name++)
    if ((*p++ = *name) == '`') *p++ = '`';
  *p = '`';
  return result;
}

static inline sql_name token_as_string(token name)
{
  sql_name result;
  char *p = result.text + sprintf(result.text, "_utf8mb3 X'");
  for (size_t i = 0; i < length_of(name) && i < MAX_ACCOUNT_BYTES; i++) p += sprintf(p, "%02x", (unsigned char) name.start[i]);
  strcpy(p, "'");
  return result;
}

static inline sql_name as_string(const char *name)
{
  return token_as_string((token) {(char *) name, strchr(name, 0)});
}

static inline unsigned int error_of(MYSQL *connection, const char *sql)
{
  sql_service_handler.mysql_real_query_func(connection, sql, strlen(sql));
  return sql_service_handler.mysql_errno_func(connection);
}

typedef struct { void (*run)(MYSQL *connection, void *argument); void *argument; } task;

/* Runs a task in this thread's session, or in a new session if the thread has none. */
static inline void run_in_this_thread(const task *work)
{
  MYSQL *connection = sql_service_handler.mysql_init_func(NULL);
  if (!connection) return;
  if (sql_service_handler.mysql_real_connect_local_func(connection)) work->run(connection, work->argument);
  sql_service_handler.mysql_close_func(connection);
}

static inline void run_statement(MYSQL *connection, void *argument)
{
  question *asked = argument;
  MYSQL_RES *result;
  if ((asked->error = error_of(connection, asked->sql)) || !(result = sql_service_handler.mysql_store_result_func(connection))) return;
  asked->rows = sql_service_handler.mysql_num_rows_func(result);
  sql_service_handler.mysql_free_result_func(result);
}

/* Without Galera, the statement begins no transaction, and the plugins ignore it. */
static inline void run_without_galera(MYSQL_THD thd, question *statement)
{
  char *uses_galera = session_value(VARIABLE("wsrep_on"), thd, NULL);
  statement->error = ER_OUT_OF_RESOURCES;
  *uses_galera = 0;
  run_in_this_thread(&(task) {run_statement, statement});
  *uses_galera = 1;
}

static inline void *run_thread(void *work)
{
  my_thread_init();
  run_in_this_thread(work);
  my_thread_end();
  return NULL;
}

/*
  A new thread gets its own session, which leaves the client's untouched.

  The caller must have the turn (see ddl_turns.h). All these sessions have the thread ID 0, so two at once would give their internal
  temporary tables the same name, and crash the server.
*/
static inline void run_in_new_session(task work)
{
  pthread_t thread;
  if (!pthread_create(&thread, NULL, run_thread, &work)) pthread_join(thread, NULL);
}

static inline void answer(MYSQL *connection, void *asked)
{
  if (!error_of(connection, "SET NAMES utf8mb4, sql_mode = '', lock_wait_timeout = 3, max_statement_time = 0, sql_big_selects = 1"))
    run_statement(connection, asked);
}

/* Runs a statement, which has the format of printf, in a new session. */
static inline question ask(const char *format, ...)
{
  question asked = {"", NO_ANSWER, ER_OUT_OF_RESOURCES};
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(asked.sql, sizeof asked.sql, format, arguments);
  va_end(arguments);
  run_in_new_session((task) {answer, &asked});
  return asked;
}
