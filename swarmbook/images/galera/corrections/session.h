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
MYSQL_THD _current_thd(void);
bool set_query(MYSQL_THD thd, const char *text, size_t length) __asm__("_Z11alloc_queryP3THDPKcm");
char wsrep_on(const MYSQL_THD thd), wsrep_thd_is_local(const MYSQL_THD thd), wsrep_thd_is_applying(const MYSQL_THD thd);
bool thd_is_slave(const MYSQL_THD thd);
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

/* The supervisor and notebook 07 write these files. */
#define MEMBERS_FILE "/var/lib/galera/members"
#define RUNNING_SCRIPT_FILE "/run/galera/script"

#define REFUSAL "Refused, because the Galera members would differ: "
#define SET_USER_ACL (1ULL << 30)
#define MODE_ANSI_QUOTES (1ULL << 2)
#define MODE_NO_BACKSLASH_ESCAPES (1ULL << 20)
#define OPTION_TABLE_LOCK (1LL << 21)

/* The server can change its list of variables during a search, so each caller searches only once. NULL if there is no such variable. */
#define VARIABLE(name) ({ static void *_Atomic found; if (!found) found = find_variable(name, strlen(name)); found; })

static inline int may_set_definer(MYSQL_THD thd)
{
  return !lacks_privilege(thd, SET_USER_ACL, NULL, NULL, NULL, true, true);
}

static inline int is_temporary(MYSQL_THD thd, const table_name *table)
{
  return find_temporary_table(thd, NAME_ARGUMENT(table->database), NAME_ARGUMENT(table->name), ANY_TEMPORARY_TABLE) != NULL;
}

static inline int holds_table_locks(MYSQL_THD thd)
{
  return thd && thd_test_options(thd, OPTION_TABLE_LOCK);
}

static inline int has_mode(MYSQL_THD thd, unsigned long long mode)
{
  return (*(unsigned long long *) session_value(VARIABLE("sql_mode"), thd, NULL) & mode) != 0;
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
