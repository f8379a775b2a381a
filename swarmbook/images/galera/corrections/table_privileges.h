/*
  The privileges on other tables that the server checks only after it has replicated a change to a table.
  The keys do not tell how a statement uses a table, so these checks are stricter than the server's.
*/
#pragma once
#include "ddl_change.h"
#include "privileges.h"

#define SEQUENCE_ACLS (SELECT_ACL | INSERT_ACL)

/* The later keys include every parent. If the statement omits its database, the server checks the table in the session's database. */
static int adds_foreign_parent(const change *c)
{
  table_name table = table_of_key(c, 1), checked = default_database(c);
  if (!contains(c->event.text, "REFERENCES")) return 0;
  for (size_t i = 2; i < c->key_count; i++)
  {
    table_name other = table_of_key(c, i);
    strcpy(checked.name, other.name);
    if (!has_table_privileges(c->thd, SELECT_ACL, &other)) return 1;
    if (*checked.database && !strcmp(other.database, table.database) && !has_table_privileges(c->thd, SELECT_ACL, &checked)) return 1;
  }
  return 0;
}

/* The server also checks the sequences in a table's existing defaults whenever it copies the definition. */
static int uses_foreign_sequence(const change *c)
{
  table_name table = table_of_key(c, IS_COMMAND(c, "create_table") ? 2 : IS_COMMAND(c, "alter_table"));
  const char *defaults = "COLUMN_DEFAULT RLIKE";
  if (!*table.name || has_privileges(c->thd, SEQUENCE_ACLS, NULL)) return 0;
  if (IS_COMMAND(c, "create_table") && !contains(c->event.text, "LIKE")) return 0;
  /* The server prints a call as nextval(`database`.`name`). */
  if (has_privileges(c->thd, SEQUENCE_ACLS, table.database))
    defaults = "REPLACE(COLUMN_DEFAULT, CONCAT('val(`', REPLACE(TABLE_SCHEMA, '`', '``'), '`.'), '') RLIKE";
  return has_entry(&table, "COLUMNS", defaults, "'(next|last|set)val[(]`'");
}

/* Returns the reason for refusing CREATE TABLE, ALTER TABLE or a change to an index, or NULL. */
static const char *check_table_privileges(const change *c)
{
  table_name new_table = table_of_key(c, 0), table = table_of_key(c, 1);
  /* TRUNCATE PARTITION has one key. RENAME TO can also repeat the table's name. */
  int alters = IS_COMMAND(c, "alter_table") && c->key_count > 1;
  int renames = alters && (memcmp(&new_table, &table, sizeof table) || contains(c->event.text, "RENAME"));
  if (renames && !has_table_privileges(c->thd, INSERT_ACL | CREATE_ACL, &new_table))
    return "this account lacks CREATE or INSERT on the resulting table, which they would not check. Ask for these privileges";
  if (alters && adds_foreign_parent(c))
    return "they would not check this account's privileges on the parent table. Ask for SELECT on all related tables";
  if (uses_foreign_sequence(c))
    return "they would not check the privileges on a sequence in the table's defaults. Use root";
  return NULL;
}
