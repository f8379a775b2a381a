/* Reads a session's settings and privileges. The server exports these functions, but their headers are not usable from C. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>
#include <mysql/plugin_audit.h>
#include <mysql_version.h>
#include <mysqld_error.h>
#include "ddl_analysis.h"

extern char opt_bin_log, wsrep_emulate_bin_log, global_system_variables[];
extern long wsrep_cluster_size;
extern unsigned int sql_command_flags[];
MYSQL_THD _current_thd(void);
char wsrep_on(const MYSQL_THD thd), wsrep_thd_is_local(const MYSQL_THD thd), wsrep_thd_is_applying(const MYSQL_THD thd), wsrep_thd_is_toi(const MYSQL_THD thd);
void thd_kill_timeout(void *thd);
bool thd_is_slave(const MYSQL_THD thd);
/* Notes the position to which a rollback of the statement truncates the write set, unless the statement has one already. */
void mark_statement_start(MYSQL_THD thd) __asm__("_ZN3THD27binlog_start_trans_and_stmtEv");
/* A plugin would reach this function through a service, whose library is not installed. */
void report_error(unsigned int code, const char *format, unsigned long flags, ...) __asm__("my_printf_error");
MYSQL_LEX_STRING *thd_query_string(MYSQL_THD thd);
const char *thd_priv_user(MYSQL_THD thd, size_t *length), *thd_priv_host(MYSQL_THD thd, size_t *length);
/* Unlike check_global_access, this function does not count a quiet check in Access_denied_errors. */
bool lacks_privilege(MYSQL_THD thd, unsigned long long privilege, const char *database, void *granted, void *cache, bool is_global, bool is_quiet)
  __asm__("_Z12check_accessP3THD11privilege_tPKcPS1_P22st_grant_internal_infobb");
void *find_variable(const char *name, size_t length) __asm__("_Z19intern_find_sys_varPKcm");
/* These return the address at which the session, or the server, stores a built-in variable. */
void *session_value(void *variable, MYSQL_THD thd, void *base) __asm__("_ZNK7sys_var17session_value_ptrEP3THDPK25st_mysql_const_lex_string");
void *global_value(void *variable, MYSQL_THD thd, void *base) __asm__("_ZNK7sys_var16global_value_ptrEP3THDPK25st_mysql_const_lex_string");
/* The first members of the server's CHARSET_INFO. */
typedef struct { unsigned int id, primary_id, binary_id, state; const char *character_set; } collation;
const collation *client_collation(MYSQL_THD thd) __asm__("thd_charset");
unsigned int build_table_filename(char *path, size_t size, const char *database, const char *name, const char *suffix, unsigned int flags)
  __asm__("_Z20build_table_filenamePcmPKcS1_S1_j");
/* The value of each Com_ counter is its offset in a session's status. */
extern struct st_mysql_show_var com_status_vars[];
typedef struct { unsigned int key; const char *name; int flags; } stage;
extern const stage stage_starting;
void set_thd_stage_info(MYSQL_THD thd, const stage *next, stage *current, const char *function, const char *file, unsigned int line);

enum { ANY_TEMPORARY_TABLE = 2 };
#if MYSQL_VERSION_ID < 110000
void *find_temporary_table(MYSQL_THD thd, const char *database, const char *name, int state)
  __asm__("_ZN3THD20find_temporary_tableEPKcS1_NS_21Temporary_table_stateE");
#define NAME_ARGUMENT(name) (name)
extern void **binary_log __asm__("binlog_hton");
#else
void *find_temporary_table(MYSQL_THD thd, const MYSQL_CONST_LEX_STRING *database, const MYSQL_CONST_LEX_STRING *name, int state)
  __asm__("_ZN3THD20find_temporary_tableERK12Lex_ident_dbRK15Lex_ident_tableNS_21Temporary_table_stateE");
#define NAME_ARGUMENT(name) (&(MYSQL_CONST_LEX_STRING) {name, strlen(name)})
extern void *binary_log[] __asm__("binlog_tp");
#endif

/* The supervisor and notebook 07 write these files. */
#define MEMBERS_FILE "/var/lib/galera/members"
#define RUNNING_SCRIPT_FILE "/run/galera/script"

#define SET_USER_ACL (1ULL << 30)
#define MODE_ANSI_QUOTES (1ULL << 2)
#define MODE_NO_BACKSLASH_ESCAPES (1ULL << 20)
#define OPTION_TABLE_LOCK (1LL << 21)
#define CF_CHANGES_DATA (1U << 0)
#define CF_AUTO_COMMIT_TRANS (3U << 6)
#define SQLCOM_CREATE_TABLE 1
#define MAX_SEARCHED_BYTES (1 << 16)
#define MAX_VARIABLE_MEMBERS 32

/* The server can change its list of variables during a search, so each caller searches only once. NULL if there is no such variable. */
#define VARIABLE(name) ({ static void *_Atomic found; if (!found) found = find_variable(name, strlen(name)); found; })
/* This variable is one bit of the session's options, so its address is that of all the options. */
#define OPTIONS_OF(thd) (*(unsigned long long *) session_value(VARIABLE("sql_log_off"), thd, NULL))

/* The client gets a statement's first error. In the provider, the server replaces any other code, and the message with it. */
static inline void report_refusal(const char *reason)
{
  report_error(ER_ERROR_DURING_COMMIT, "Refused, because the Galera members would differ: %s", 0, reason);
}

static inline int may_set_definer(MYSQL_THD thd)
{
  return !lacks_privilege(thd, SET_USER_ACL, NULL, NULL, NULL, true, true);
}

static inline int is_temporary(void *thd, const table_name *table)
{
  return find_temporary_table(thd, NAME_ARGUMENT(table->database), NAME_ARGUMENT(table->name), ANY_TEMPORARY_TABLE) != NULL;
}

static inline int holds_table_locks(MYSQL_THD thd)
{
  return thd && thd_test_options(thd, OPTION_TABLE_LOCK);
}

/* The variable must be a pointer or a number of that size. */
static inline int has_own_value(MYSQL_THD thd, void *variable)
{
  return memcmp(session_value(variable, thd, NULL), global_value(variable, thd, NULL), sizeof(void *)) != 0;
}

static inline void reset_value(MYSQL_THD thd, void *variable, size_t size)
{
  memcpy(session_value(variable, thd, NULL), global_value(variable, thd, NULL), size);
}

static inline unsigned long long sql_mode_of(MYSQL_THD thd)
{
  return *(unsigned long long *) session_value(VARIABLE("sql_mode"), thd, NULL);
}

static inline int has_mode(MYSQL_THD thd, unsigned long long mode)
{
  return (sql_mode_of(thd) & mode) != 0;
}

/* Returns the server's name for the kind of the parsed statement, as in Com_alter_table. The numbers differ between versions. */
static inline const char *command_of(MYSQL_THD thd)
{
  struct st_mysql_show_var *counter = com_status_vars;
  size_t offset;
  while (strcmp(counter->name, "select")) counter++;
  offset = (size_t) counter->value + thd_sql_command(thd) * sizeof(unsigned long);
  for (counter = com_status_vars; counter->name; counter++)
    if ((size_t) counter->value == offset) return counter->name;
  return "";
}

/* Galera replicates such a statement as text if it has a comment for version 99997, or if wsrep_mode names its table's engine. */
static inline int is_row_change(MYSQL_THD thd)
{
  return (sql_command_flags[thd_sql_command(thd)] & (CF_CHANGES_DATA | CF_AUTO_COMMIT_TRANS)) == CF_CHANGES_DATA;
}

/* Tells whether a client's query has arrived. Prepared statements and stored programs are reported only after parsing. */
static inline int is_new_query(MYSQL_THD thd, const struct mysql_event_general *event)
{
  /* SQLCOM_END, the highest command number, marks a query that is not parsed yet. The public headers do not define it. */
  static _Atomic int unparsed;
  int command = thd_sql_command(thd);
  stage current;
  if (command > unparsed) unparsed = command;
  /* In a stored program, the statement after a condition also has that number. */
  set_thd_stage_info(thd, NULL, &current, __func__, __FILE__, __LINE__);
  return command == unparsed && current.name == stage_starting.name && !strcmp(event->general_command, "Query");
}

static inline int is_replication_thread(MYSQL_THD thd)
{
  size_t length;
  /* A client's BINLOG statement also counts as a replica, but has an account. */
  return thd_is_slave(thd) && !*thd_priv_user(thd, &length);
}

/*
  Returns the member of a session that has a known value, or NULL. The server exports no function that returns it.
  Every session has it at the same index, so it is searched only once. The image's self-test fails unless it is found.
*/
static inline void *find_member(MYSQL_THD thd, const void *value, _Atomic size_t *index)
{
  void **members = (void **) thd;
  for (size_t i = 1; !*index && i < MAX_SEARCHED_BYTES / sizeof *members; i++)
    if (members[i] == value) *index = i;
  return *index ? members + *index : NULL;
}

/*
  No event comes between SET STATEMENT and its statement, so this replaces the variable's callback for a new value.
  Two places before the callback, the variable stores the offset of its value. Returns 0 if there is no such place.
*/
static inline int set_callback(void *variable, bool (*callback)(void *variable, MYSQL_THD thd, enum enum_var_type scope))
{
  void **members = variable;
  for (size_t i = 0; members && i < MAX_VARIABLE_MEMBERS; i++)
    if ((char *) global_value(variable, NULL, NULL) - global_system_variables == (ptrdiff_t) members[i])
    {
      members[i + 2] = callback;
      return 1;
    }
  return 0;
}

static inline int sends_utf8(MYSQL_THD thd)
{
  return !strncmp(client_collation(thd)->character_set, "utf8", 4);
}

static inline int has_ascii_trail_bytes(MYSQL_THD thd)
{
  const char *name = client_collation(thd)->character_set;
  return !sends_utf8(thd) && (!strcmp(name, "big5") || !strcmp(name, "sjis") || !strcmp(name, "gbk") || !strcmp(name, "cp932"));
}

static inline query statement_ending_at(MYSQL_THD thd, char *end)
{
  return (query) {
    .end = end,
    .version = MYSQL_VERSION_ID,
    .backslash_escapes = !has_mode(thd, MODE_NO_BACKSLASH_ESCAPES),
    .ascii_trail_bytes = has_ascii_trail_bytes(thd),
    .quoted_strings = !has_mode(thd, MODE_ANSI_QUOTES),
  };
}

/* Notebook 07 sets this variable while an existing stored program contains a statement that an earlier release allowed. */
static inline int defers_refusals(void)
{
  return getenv("GALERA_DEFER_REFUSALS") != NULL;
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
