/* Asks the server for a session's privileges, without reporting an error. */
#pragma once
#include "session.h"

#define SELECT_ACL (1ULL << 0)
#define INSERT_ACL (1ULL << 1)
#define UPDATE_ACL (1ULL << 2)
#define CREATE_ACL (1ULL << 4)
#define REFERENCES_ACL (1ULL << 11)
#define EXECUTE_ACL (1ULL << 18)
#define CREATE_USER_ACL (1ULL << 25)
#define EVENT_ACL (1ULL << 26)
#define READ_ONLY_ADMIN_ACL (1ULL << 33)

typedef unsigned long long privileges;
/* The first members of the server's GRANT_INFO, and room for the others. */
typedef struct { void *grants[3]; unsigned int version; privileges granted; void *others[16]; } grant_info;

void fill_grant_info(MYSQL_THD thd, grant_info *info, const char *database, const char *table)
  __asm__("_Z31fill_effective_table_privilegesP3THDP13st_grant_infoPKcS4_");

/* Without a database, only global privileges count. */
static inline int has_privileges(MYSQL_THD thd, privileges required, const char *database)
{
  return !lacks_privilege(thd, required, database, NULL, NULL, true, true);
}

/* The global privileges count too, and so do those on the table's database. */
static inline int has_table_privileges(MYSQL_THD thd, privileges required, const table_name *table)
{
  grant_info info = {{NULL}};
  fill_grant_info(thd, &info, table->database, table->name);
  return (info.granted & required) == required;
}
