/* Refuses the changes that would lose rows of a table whose engine Galera does not replicate. */
#pragma once
#include "ddl_change.h"
#include "query_rewrite.h"

/* swarmbook/phases/galera/tables.py gives this suffix to the empty copy with which a conversion to InnoDB begins. */
#define CONVERTED_SUFFIX "__swarmbook`"

/* Returns the reason for refusing CREATE TABLE or ALTER TABLE, or NULL. query_plugin.c has already replaced the engine where it could. */
static const char *check_engine(const change *c)
{
  int creates = IS_COMMAND(c, "create_table");
  table_name table = table_of_key(c, 1), source = table_of_key(c, creates ? 2 : 1);
  int copies = creates && c->key_count > 2 && has_token(&c->q, c->replicated.object, "LIKE");
  int names_another = visit_options(&c->q, &c->replicated, is_another_engine);
  int converts = !creates && !names_another && has_token(&c->q, c->replicated.object, "ENGINE") && contains(c->text, "INNO");
  if (is_replication_thread(c->thd) || defers_refusals() || (c->is_administrator && contains(c->sent, CONVERTED_SUFFIX))) return NULL;
  if (may_keep_engine(converts ? NULL : getenv("GALERA_UNREPLICATED"), &table)) return NULL;
  if (!names_another && !((copies || converts) && has_entry(&source, "TABLES", "ENGINE <>", "'InnoDB'"))) return NULL;
  if (!ask("SELECT 1 FROM information_schema.PLUGINS WHERE PLUGIN_NAME = 'prefer_innodb' AND PLUGIN_STATUS = 'ACTIVE'").rows) return NULL;
  if (converts) return "each would keep its own rows of this table, and a later commit could be lost. Use mariadb_convert_tables";
  return "they would not get this table's rows. Use ENGINE=InnoDB or a temporary table, or list it in mariadb_unreplicated";
}
