/* The other members ignore a session's LOCK TABLES, so this allows only the schema changes that dumps and backups send under it. */
#pragma once
#include "ddl_change.h"

void *find_write_locked_table(MYSQL_THD thd, const char *database, const char *name, int *error)
  __asm__("_Z26find_table_for_mdl_upgradeP3THDPKcS2_Pi");

static int only_switches_keys(const query *q, const statement *s)
{
  token clause = after(q, read_table(q, s->object).name);
  return IS_ANY(clause, "DISABLE", "ENABLE") && skip_comments(q, after(q, clause).end) == q->end;
}

static int runs_under_locks(const change *c)
{
  int alters = IS_COMMAND(c, "alter_table");
  table_name table = table_of_key(c, alters);
  /* The server has already opened these tables. */
  if (is_row_change(c->thd) && !has_galera_comment(c->event.text)) return 1;
  /* These report a table's error in their result, and change no definition. */
  if (IS_COMMAND(c, "flush", "analyze", "optimize", "repair")) return 1;
  if (alters ? !only_switches_keys(&c->q, &c->replicated) : !IS_COMMAND(c, "truncate")) return 0;
  return find_write_locked_table(c->thd, table.database, table.name, &(int) {0}) != NULL;
}
