/*
  Makes a standby's replication thread use a schema change's SET STATEMENT clause, which the server ignores in that thread.
  The standby's other members do apply the clause, as the source did. The event itself carries the other settings.

  The thread runs SET SESSION before the change is replicated, when it has no tables open, and sets the variables to DEFAULT afterwards.
*/
#pragma once
#include "ddl_change.h"

static __thread question pending_reset;

/* A statement that is cut off here fails, which stops the replication. */
static void add_assignment(question *statement, token start, const char *end)
{
  size_t used = strlen(statement->sql);
  snprintf(statement->sql + used, sizeof statement->sql - used, "%s %.*s%s", used ? "," : "SET SESSION", (int) length_of(start), start.start, end);
}

/* logging_plugin.c calls this function when a replication thread has run a statement. Running SQL would clear its error. */
void reset_replica_settings(MYSQL_THD thd)
{
  if (!*pending_reset.sql || thd_get_error_number(thd)) return;
  run_without_galera(thd, &pending_reset);
  *pending_reset.sql = 0;
}

/* Returns 0 if the settings could not be applied. */
static int apply_settings_in_replica(const change *c)
{
  const query *q = &c->q;
  const statement *s = &c->replicated;
  question set = {""}, reset = {""};
  token end;
  if (is_empty(s->settings_end) || !builds_table(s) || !is_replication_thread(c->thd)) return 1;
  for (token name = s->first_setting; name.start < s->settings_end.start; name = after(q, end))
  {
    token last = name;
    end = find_outer(q, name, ",");
    if (end.start > s->settings_end.start) end = s->settings_end;
    if (!is_replicated_setting(unquoted(name))) continue;
    while (after(q, last).start < end.start) last = after(q, last);
    add_assignment(&set, (token) {name.start, last.end}, "");
    add_assignment(&reset, name, " = DEFAULT");
  }
  if (!*set.sql) return 1;
  reset_replica_settings(c->thd);
  pending_reset = reset;
  run_without_galera(c->thd, &set);
  return !set.error;
}
