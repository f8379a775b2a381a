/* Refuses a new table whose rows Galera would not replicate, if query_plugin.c could not give it InnoDB instead. */
#pragma once
#include "ddl_change.h"
#include "query_rewrite.h"

static int copies_another_engine(const change *c)
{
  table_name source = table_of_key(c, 2);
  /* The conversion to InnoDB begins with such a copy. */
  if (c->is_administrator || !is(c->replicated.verb, "CREATE") || c->key_count < 3) return 0;
  return has_token(&c->q, c->replicated.object, "LIKE") && has_entry(&source, "TABLES", "ENGINE <>", "'InnoDB'");
}

static int creates_unreplicated_table(const change *c)
{
  table_name table = table_of_key(c, 1);
  if (is_replication_thread(c->thd) || defers_refusals() || may_keep_engine(getenv("GALERA_UNREPLICATED"), &table)) return 0;
  if (!visit_options(&c->q, &c->replicated, is_another_engine) && !copies_another_engine(c)) return 0;
  return ask("SELECT 1 FROM information_schema.PLUGINS WHERE PLUGIN_NAME = 'prefer_innodb' AND PLUGIN_STATUS = 'ACTIVE'").rows != 0;
}
