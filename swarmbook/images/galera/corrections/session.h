/* Reads a session's settings and privileges. The server exports these functions, but their headers are not usable from C. */
#pragma once
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>
#include <mysql/plugin_audit.h>
#include <mysql_version.h>
#include "tokens.h"

extern char opt_bin_log;
extern long wsrep_cluster_size;
bool set_query(MYSQL_THD thd, const char *text, size_t length) __asm__("_Z11alloc_queryP3THDPKcm");
char wsrep_on(const MYSQL_THD thd), wsrep_thd_is_local(const MYSQL_THD thd), wsrep_thd_is_applying(const MYSQL_THD thd);
bool lacks_privilege(MYSQL_THD thd, unsigned long long privilege, bool no_errors) __asm__("_Z19check_global_accessP3THD11privilege_tb");
void *find_variable(const char *name, size_t length) __asm__("_Z19intern_find_sys_varPKcm");
/* These return the address at which the session, or the server, stores a built-in variable. */
void *session_value(void *variable, MYSQL_THD thd, void *base) __asm__("_ZNK7sys_var17session_value_ptrEP3THDPK25st_mysql_const_lex_string");
void *global_value(void *variable, MYSQL_THD thd, void *base) __asm__("_ZNK7sys_var16global_value_ptrEP3THDPK25st_mysql_const_lex_string");
/* Returns the client's character set, a structure that begins with the ID of its collation. */
const unsigned int *client_collation(MYSQL_THD thd) __asm__("thd_charset");

typedef struct { unsigned int key; const char *name; int flags; } stage;
extern const stage stage_starting;
void set_thd_stage_info(MYSQL_THD thd, const stage *next, stage *current, const char *function, const char *file, unsigned int line);

/* The supervisor and notebook 07 write these files. */
#define MEMBERS_FILE "/var/lib/galera/members"
#define RUNNING_SCRIPT_FILE "/run/galera/script"

#define REFUSAL "Refused, because the Galera members would differ: "
#define SET_USER_ACL (1ULL << 30)
#define MODE_ANSI_QUOTES (1ULL << 2)
#define MODE_NO_BACKSLASH_ESCAPES (1ULL << 20)
#define OPTION_TABLE_LOCK (1LL << 21)
#define NO_PAD_COLLATION 1024

/* Returns a system variable, or NULL if this server lacks it. */
static inline void *variable(const char *name)
{
  return find_variable(name, strlen(name));
}

static inline int holds_table_locks(MYSQL_THD thd)
{
  return thd && thd_test_options(thd, OPTION_TABLE_LOCK);
}

static inline int is_command(const struct mysql_event_general *event, const char *name)
{
  return event->event_subclass == MYSQL_AUDIT_GENERAL_LOG && event->general_command_length == strlen(name) &&
         !memcmp(event->general_command, name, strlen(name));
}

/* Tells whether a client's query has arrived. Prepared statements and stored programs are reported only after parsing. */
static inline int is_new_query(MYSQL_THD thd, const struct mysql_event_general *event)
{
  /* SQLCOM_END, the highest command number, marks a query that is not parsed yet. The public headers do not define it. */
  static _Atomic int unparsed;
  int command;
  stage current;
  if (event->event_subclass != MYSQL_AUDIT_GENERAL_LOG) return 0;
  if ((command = thd_sql_command(thd)) > unparsed) unparsed = command;
  /* In a stored program, the statement after a condition also has that number. */
  set_thd_stage_info(thd, NULL, &current, __func__, __FILE__, __LINE__);
  return command == unparsed && current.name == stage_starting.name && is_command(event, "Query");
}

static inline int has_mode(MYSQL_THD thd, unsigned long long mode)
{
  static void *_Atomic sql_mode;
  if (!sql_mode) sql_mode = variable("sql_mode");
  return (*(unsigned long long *) session_value(sql_mode, thd, NULL) & mode) != 0;
}

static inline int has_ascii_trail_bytes(MYSQL_THD thd)
{
  switch (*client_collation(thd) & ~NO_PAD_COLLATION)
  {
  case 1: case 84:  /* big5 */
  case 13: case 88: /* sjis */
  case 28: case 87: /* gbk */
  case 95: case 96: /* cp932 */
    return 1;
  default:
    return 0;
  }
}

static inline query query_ending_at(MYSQL_THD thd, char *end)
{
  return (query) {end, MYSQL_VERSION_ID, !has_mode(thd, MODE_NO_BACKSLASH_ESCAPES), has_ascii_trail_bytes(thd)};
}

static inline query statement_ending_at(MYSQL_THD thd, char *end)
{
  query q = query_ending_at(thd, end);
  q.is_one_statement = 1;
  q.quoted_strings = !has_mode(thd, MODE_ANSI_QUOTES);
  return q;
}

/* Tells whether nothing will run a statement again: no other member, no standby and no point-in-time restore. */
static inline int runs_only_here(void)
{
  FILE *members;
  int names;
  if (wsrep_cluster_size > 1) return 0;
  /* The other members get a copy of the data after the init scripts. */
  if (!access(RUNNING_SCRIPT_FILE, F_OK)) return 1;
  if (opt_bin_log || !(members = fopen(MEMBERS_FILE, "re"))) return 0;
  names = fscanf(members, "%*s %c", &(char) {0}) == 1 ? 2 : 1;
  fclose(members);
  return names == 1;
}
