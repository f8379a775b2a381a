/*
  An audit plugin that corrects DDL which would damage a Galera cluster. docs/decisions/applications.md explains why no server
  setting can do this. The server passes each query to audit plugins before it parses and replicates the query.

  - A table that asks for MyISAM or Aria, which Galera does not replicate, is created with the default engine.
  - A session cannot have its own default engine, which the other members would ignore.
  - A DEFINER clause is removed if the session may not choose a definer, so the object belongs to the session's account.
    That includes the view in ALTER VIEW.
  - Such a session cannot change the schema of one member alone: wsrep_OSU_method=RSU becomes TOI.
  - A query that begins with DDL which the server would not replicate is refused.
*/
#include <stdlib.h>
#include <mysql/plugin_audit.h>
#include <mysqld_error.h>
#include "ddl_analysis.h"
#include "query_event.h"
#include "rewrite.h"
#include "session.h"

enum { OSU_TOI = 0 };

static void *osu_method, *default_engine;

static int init(void *plugin)
{
  osu_method = variable("wsrep_OSU_method");
  default_engine = variable("default_storage_engine");
  return !osu_method || !default_engine || !variable("sql_mode");
}

static int may_set_definer(void *thd)
{
  return !lacks_privilege(thd, SET_USER_ACL, true);
}

/* Runs before and after each statement. */
static void correct_settings(MYSQL_THD thd)
{
  unsigned long *method = session_value(osu_method, thd, NULL);
  void **engine = session_value(default_engine, thd, NULL), *global_engine = *(void **) global_value(default_engine, thd, NULL);
  /* The server does not count the references to InnoDB, which is built in. */
  if (*engine != global_engine) *engine = global_engine;
  if (*method != OSU_TOI && !may_set_definer(thd)) *method = OSU_TOI;
}

static void refuse(MYSQL_THD thd, const char *reason)
{
  char text[400];
  int length = snprintf(text, sizeof text, "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = %d, MESSAGE_TEXT = '" REFUSAL "%s'",
                        ER_ERROR_DURING_COMMIT, reason);
  set_query(thd, text, length);
}

/* Without this clause, the view keeps its definer. Only this member would then deny the statement. */
static void add_definer(MYSQL_THD thd, const query *q, char *start)
{
  static const char clause[] = "DEFINER=CURRENT_USER ";
  statement s = read_statement(q, start);
  token t = s.verb;
  char *text, *end;
  if (!is_statement(&s, "ALTER", "VIEW") || may_set_definer(thd)) return;
  while (t.start < s.object.start && !IS_ANY(t, "DEFINER", "SQL")) t = after(q, t);
  if (is(t, "DEFINER") || !(text = malloc(q->end - start + sizeof clause))) return;
  end = append(text, start, t.start);
  end = append(end, clause, clause + strlen(clause));
  end = append(end, t.start, q->end);
  set_query(thd, text, end - text);
  free(text);
}

static void correct_query(MYSQL_THD thd, const struct mysql_event_general *event)
{
  char *text = (char *) event->general_query, *database = (char *) event->database.str;
  query q = query_ending_at(thd, text + event->general_query_length);
  context session = {{database, database + event->database.length}, getenv("GALERA_UNREPLICATED"), may_set_definer, thd};
  const char *refusal = find_unreplicated(&q, text, may_set_definer(thd));
  if (refusal && !runs_only_here())
  {
    refuse(thd, refusal);
    return;
  }
  rewrite(&q, &session, text);
  add_definer(thd, &q, text);
}

static void notify(MYSQL_THD thd, unsigned int event_class, const void *event)
{
  /* After parsing, a change to the text would reach only the other members. */
  int is_unparsed = thd && is_new_query(thd, event);
  if (!thd || !wsrep_on(thd) || !wsrep_thd_is_local(thd)) return;
  correct_settings(thd);
  if (is_unparsed) correct_query(thd, event);
}

static struct st_mysql_audit descriptor = {MYSQL_AUDIT_INTERFACE_VERSION, NULL, notify, {MYSQL_AUDIT_GENERAL_CLASSMASK}};

maria_declare_plugin(prefer_innodb)
{
  MYSQL_AUDIT_PLUGIN, &descriptor, "prefer_innodb", "swarmbook", "Replaces MyISAM and Aria with InnoDB, and removes foreign definers",
  PLUGIN_LICENSE_BSD, init, NULL, 0x0103, NULL, NULL, "1.3", MariaDB_PLUGIN_MATURITY_STABLE
}
maria_declare_plugin_end;
