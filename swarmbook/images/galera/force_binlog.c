/*
  An audit plugin that turns sql_log_bin back on in a session whose changes Galera replicates.

  The other members log such changes anyway. Without this plugin, this member's binary log would lack them, and they could not
  be told from statements that wrote nothing. See docs/decisions/backups.md.
*/
#include <string.h>
#include <mysql/plugin_audit.h>

/* Exported by the server. Their headers are not usable from C. */
extern char opt_bin_log;
char wsrep_on(const MYSQL_THD thd), wsrep_thd_is_applying(const MYSQL_THD thd);
void *find_variable(const char *name, size_t length) __asm__("_Z19intern_find_sys_varPKcm");
void *session_value(void *variable, MYSQL_THD thd, void *base) __asm__("_ZNK7sys_var17session_value_ptrEP3THDPK25st_mysql_const_lex_string");

#define OPTION_BIN_LOG (1ULL << 18)

static void *sql_log_bin, *options;

static int init(void *plugin)
{
  sql_log_bin = find_variable("sql_log_bin", strlen("sql_log_bin"));
  /* This variable is one bit of the session's options, so its address is that of all the options. */
  options = find_variable("sql_log_off", strlen("sql_log_off"));
  return !sql_log_bin || !options;
}

/* Runs before and after each statement, and whenever a statement locks, creates, alters or drops a table. */
static void notify(MYSQL_THD thd, unsigned int event_class, const void *event)
{
  char *enabled;
  if (!opt_bin_log || !thd || *(enabled = session_value(sql_log_bin, thd, NULL))) return;
  if (wsrep_on(thd) && !wsrep_thd_is_applying(thd))
  {
    *enabled = 1;
    *(unsigned long long *) session_value(options, thd, NULL) |= OPTION_BIN_LOG;
  }
}

static struct st_mysql_audit descriptor = {
  MYSQL_AUDIT_INTERFACE_VERSION, NULL, notify, {MYSQL_AUDIT_GENERAL_CLASSMASK | MYSQL_AUDIT_TABLE_CLASSMASK}};

maria_declare_plugin(force_binlog)
{
  MYSQL_AUDIT_PLUGIN, &descriptor, "force_binlog", "swarmbook", "Logs every change that Galera replicates",
  PLUGIN_LICENSE_BSD, init, NULL, 0x0100, NULL, NULL, "1.0", MariaDB_PLUGIN_MATURITY_STABLE
}
maria_declare_plugin_end;
