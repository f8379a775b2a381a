/*
  An audit plugin that corrects DDL which would damage a Galera cluster. docs/decisions/applications.md explains why no server
  setting can do this. The server passes each query to audit plugins before it parses and replicates the query.

  - A table that asks for MyISAM or Aria, which Galera does not replicate, is created with the default engine.
  - A DEFINER clause is removed if the session may not choose a definer, so the object belongs to the session's account.
*/
#include <stdbool.h>
#include <stdlib.h>
#include <mysql/plugin_audit.h>
#include <mysql_version.h>
#include "rewrite.h"

/* Exported by the server. Their headers are not usable from C. */
char wsrep_on(const MYSQL_THD thd), wsrep_thd_is_local(const MYSQL_THD thd);
bool lacks_privilege(MYSQL_THD thd, unsigned long long privilege, bool no_errors) __asm__("_Z19check_global_accessP3THD11privilege_tb");
void *find_variable(const char *name, size_t length) __asm__("_Z19intern_find_sys_varPKcm");
void *session_value(void *variable, MYSQL_THD thd, void *base) __asm__("_ZNK7sys_var17session_value_ptrEP3THDPK25st_mysql_const_lex_string");
/* Returns the client's character set, a structure that begins with the ID of its collation. */
const unsigned int *client_collation(MYSQL_THD thd) __asm__("thd_charset");

#define SET_USER_ACL (1ULL << 30)
#define MODE_NO_BACKSLASH_ESCAPES (1ULL << 20)
#define NO_PAD_COLLATION 1024

static void *sql_mode;

static int init(void *plugin)
{
  sql_mode = find_variable("sql_mode", strlen("sql_mode"));
  return !sql_mode;
}

static int has_backslash_escapes(MYSQL_THD thd)
{
  return !(*(unsigned long long *) session_value(sql_mode, thd, NULL) & MODE_NO_BACKSLASH_ESCAPES);
}

static int has_ascii_trail_bytes(MYSQL_THD thd)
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

static int may_set_definer(void *thd)
{
  return !lacks_privilege(thd, SET_USER_ACL, true);
}

static void notify(MYSQL_THD thd, unsigned int event_class, const void *data)
{
  /* SQLCOM_END, the highest command number, marks a query that is not parsed yet. The public headers do not define it. */
  static _Atomic int unparsed;
  const struct mysql_event_general *event = data;
  char *text = (char *) event->general_query, *database = (char *) event->database.str;
  int command;
  if (event->event_subclass != MYSQL_AUDIT_GENERAL_LOG || !thd) return;
  if ((command = thd_sql_command(thd)) > unparsed) unparsed = command;
  /* Prepared statements and stored programs are reported after parsing. A change would then reach only the other members. */
  if (command == unparsed && event->general_command_length == 5 && !memcmp(event->general_command, "Query", 5) &&
      wsrep_on(thd) && wsrep_thd_is_local(thd))
  {
    query q = {text + event->general_query_length, {database, database + event->database.length},
               getenv("GALERA_UNREPLICATED"), MYSQL_VERSION_ID, may_set_definer, thd,
               has_backslash_escapes(thd), has_ascii_trail_bytes(thd)};
    rewrite(&q, text);
  }
}

static struct st_mysql_audit descriptor = {MYSQL_AUDIT_INTERFACE_VERSION, NULL, notify, {MYSQL_AUDIT_GENERAL_CLASSMASK}};

maria_declare_plugin(prefer_innodb)
{
  MYSQL_AUDIT_PLUGIN, &descriptor, "prefer_innodb", "swarmbook", "Replaces MyISAM and Aria with InnoDB, and removes foreign definers",
  PLUGIN_LICENSE_BSD, init, NULL, 0x0102, NULL, NULL, "1.2", MariaDB_PLUGIN_MATURITY_STABLE
}
maria_declare_plugin_end;
