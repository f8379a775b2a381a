/* The schema changes that would leave the members different. */
#pragma once
#include "ddl_turns.h"
#include "invalid_foreign_keys.h"
#include "unreplicated_tables.h"
#include "zoned_columns.h"

#define MODE_NO_DIR_IN_CREATE (1ULL << 7)
#define OPTION_EXPLICIT_TIMESTAMPS (1LL << 24)
/* swarmbook/phases/alter/execution.py adds this comment once it has compared the order of the members' rows. */
#define ORDER_IS_COMPARED "/* the order of the rows is compared */"

/* DROP TRIGGER looks up its table before it is replicated. Another session may have renamed or dropped that table since. */
static int has_lost_its_table(const change *c)
{
  table_name table = table_of_key(c, 1), trigger;
  if (!*table.name || !decode_table(c, read_table(&c->q, c->replicated.object), &trigger)) return 0;
  return ask("SELECT 1 FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = %s AND EVENT_OBJECT_TABLE = %s AND TRIGGER_NAME = %s",
             as_string(table.database).text, as_string(table.name).text, as_string(trigger.name).text).rows == 0;
}

static int has_temporary_table(const change *c, size_t step)
{
  for (size_t i = 0; i < c->key_count; i += step)
  {
    table_name table = table_of_key(c, i);
    if (is_temporary(c->thd, &table)) return 1;
  }
  return 0;
}

/* The server does not log what a default takes from a sequence, if the statement involves a trigger, a function or a child table. */
static int adds_sequence_default(const change *c)
{
  for (size_t i = 2; i < c->key_count && contains(c->text, "VAL"); i++)
  {
    table_name other = table_of_key(c, i);
    if (has_entry(&other, "TABLES", "TABLE_TYPE =", "'SEQUENCE'")) return 1;
  }
  return 0;
}

/* Each member would end the child rows at its own time. */
static int cascades_into_history(const change *c)
{
  const query *q = &c->q;
  token object = c->replicated.object;
  table_name table = table_of_key(c, 1);
  int adds_history = has_phrase(q, object, "SYSTEM", "VERSIONING") && !has_phrase(q, object, "DROP", "SYSTEM");
  int adds_cascade = has_token(q, object, "REFERENCES") && (has_token(q, object, "CASCADE") || has_phrase(q, object, "SET", "NULL"));
  if (adds_history == adds_cascade) return adds_history;
  return IS_COMMAND(c, "alter_table") && (adds_history ? has_cascade(&table) : is_versioned(&table));
}

/* When the server copies the definition, chance decides whether such a column gets an automatic default. */
static int may_promote_timestamp(const change *c)
{
  table_name table = table_of_key(c, IS_COMMAND(c, "alter_table"));
  if (thd_test_options(c->thd, OPTION_EXPLICIT_TIMESTAMPS) || !builds_table(&c->replicated) || IS_COMMAND(c, "create_table")) return 0;
  if (IS_COMMAND(c, "optimize", "repair") && c->key_count > 1) return 1;
  return has_entry(&table, "COLUMNS", "DATA_TYPE = 'timestamp' AND IS_GENERATED = 'NEVER' AND COLUMN_DEFAULT IS", "NULL");
}

static int has_zoned_column(const change *c)
{
  table_name table = table_of_key(c, 1);
  zoned_table columns = {is_timestamp, feeds_stored_column, IS_COMMAND(c, "alter_table") ? &table : NULL};
  columns.has_primary_key = columns.table ? has_primary_key(&table) : has_token(&c->q, c->replicated.object, "PRIMARY");
  return stores_zoned_column(&c->q, &c->replicated, &columns);
}

/* An administrator must be able to restore or import an existing object of these kinds, which turns the checks off. verify reports it. */
static const char *check_definition(const change *c)
{
  table_name table = table_of_key(c, 1);
  token object = c->replicated.object;
  int defines_table = IS_COMMAND(c, "create_table", "alter_table");
  if (c->is_administrator && thd_test_options(c->thd, OPTION_NO_FOREIGN_KEY_CHECKS)) return NULL;
  if (defines_table && has_zoned_column(c))
    return "they could compute this column in another time zone. Use DATETIME without UNIX_TIMESTAMP, or fill the column in a trigger";
  if (defines_table && cascades_into_history(c))
    return "each would give the history of a system-versioned table its own times in a cascade. Use RESTRICT";
  /* A member adds AUTO partitions even for a statement that replicates nothing. An unsigned ROW START holds transaction IDs. */
  if (defines_table && has_token(&c->q, object, "SYSTEM_TIME") &&
      (has_token(&c->q, object, "AUTO") || has_phrase(&c->q, object, "UNSIGNED", "AS") || has_phrase(&c->q, object, "UNSIGNED", "GENERATED")))
    return "each would have its own history partitions or transaction IDs. Omit AUTO, and use TIMESTAMP(6) for ROW START and ROW END";
  if (IS_ANY(object, "FUNCTION", "TRIGGER") && is(c->replicated.verb, "CREATE") && contains(c->text, "ROLLBACK TO"))
    return "a savepoint in a function or a trigger can leave them with other rows, or stop them. Roll back in the caller";
  if ((defines_table && adds_sequence_default(c)) ||
      (IS_COMMAND(c, "create_trigger") && has_entry(&table, "COLUMNS", "COLUMN_DEFAULT LIKE", "'%nextval(`%'")))
    return "a sequence in a default is not always replicated. Use AUTO_INCREMENT, or NEXTVAL in the INSERT or in a BEFORE INSERT trigger";
  return NULL;
}

/* These checks would only stop a replication thread, whose source has already run the statement. */
static const char *check_client_statement(const change *c)
{
  token object = c->replicated.object;
  table_name first = table_of_key(c, 0);
  int stores_mode = IS_ANY(object, "PROCEDURE", "FUNCTION", "PACKAGE", "TRIGGER", "EVENT") && !is(c->replicated.verb, "DROP");
  /* The server accepts a cache only with INCREMENT BY 0. After a ROLLBACK, only this member knows which values it has reserved. */
  if (is(object, "SEQUENCE") && has_token(&c->q, object, "INCREMENT") && !has_token(&c->q, object, "NOCACHE"))
    return "they could give a cached value again after a failover. Use NOCACHE";
  if ((stores_mode || has_token(&c->q, object, "DIRECTORY")) && has_mode(c->thd, MODE_NO_DIR_IN_CREATE))
    return "they ignore the SQL mode NO_DIR_IN_CREATE. Remove it";
  if (builds_table(&c->replicated) && differs_from_global(c->thd, VARIABLE("innodb_ft_user_stopword_table"), TEXT))
    return "they ignore this session's stopword table. Use innodb_ft_server_stopword_table in mariadb_settings";
  if (contains(c->text, "utf8") && differs_from_global(c->thd, VARIABLE("old_mode"), KEYWORDS))
    return "they ignore this session's old_mode when they read 'utf8'. Use SET old_mode = DEFAULT first";
  if (IS_COMMAND(c, "drop_table") && !strcmp(first.database, "mysql") && has_entry(&first, "TABLES", "ENGINE =", "'Aria'"))
    return "a dump cannot refill this system table on them. Omit the database mysql, and dump the accounts with --system=users";
  if (may_promote_timestamp(c))
    return "each would decide whether a TIMESTAMP column gets a default. Use SET explicit_defaults_for_timestamp = ON first";
  return check_definition(c);
}

/* Returns the reason for refusing a statement whatever the rows of its table, with the safe form, or NULL. */
static const char *find_refusal(const change *c)
{
  const query *q = &c->q;
  const statement *s = &c->replicated;
  const char *refusal;
  int moves_partition = is_statement(s, "ALTER", "TABLE") && has_token(q, s->object, "PARTITION") &&
                        (has_token(q, s->object, "EXCHANGE") || has_token(q, s->object, "CONVERT"));
  if (meets_invalid_key(c))
    return "a foreign key of this or a related table does not fit its parent's type or index. Use ALTER TABLE ... DROP FOREIGN KEY for each key first";
  if (is_empty(s->object)) return NULL;
  if (thd_tx_is_read_only(c->thd)) return "they ignore that this session is read-only. Use SET SESSION TRANSACTION READ WRITE first";
  if (is(s->verb, "RENAME") && has_temporary_table(c, 2)) return "they lack this temporary table. Use ALTER TABLE ... RENAME TO";
  if ((moves_partition || is(s->object, "TRIGGER") || is_statement(s, "DROP", "SEQUENCE")) && has_temporary_table(c, 1))
    return "they lack this temporary table. Use DROP TEMPORARY for it first";
  if (is_statement(s, "DROP", "TRIGGER") && has_lost_its_table(c))
    return "another session has just renamed or dropped the trigger's table. Repeat the statement";
  if (is(s->object, "VIEW") && contains((token) {s->verb.start, s->object.start}, "DEFINER=`` "))
    return "they cannot create a view without a definer, which a role's stored program does. Add DEFINER=CURRENT_ROLE";
  if (IS_COMMAND(c, "create_table") && is_empty(find_outer(q, s->object, "ENGINE")) &&
      differs_from_global(c->thd, VARIABLE("default_storage_engine"), KEYWORDS))
    return "they ignore this session's default_storage_engine. Set it to InnoDB, or add ENGINE=InnoDB";
  if (IS_COMMAND(c, "create_table", "alter_table") && (refusal = check_engine(c))) return refusal;
  if (is(s->object, "EVENT") && has_member_schedule(q, s))
    return "each would compute its own schedule. Use constants and NOW()";
  if (IS_ANY(s->object, "TABLE", "VIEW") && has_token(q, s->object, "?"))
    return "they would not get the parameters. Put the values into the statement";
  return is_replication_thread(c->thd) ? NULL : check_client_statement(c);
}

/* Classifies an ALTER TABLE statement. Returns the reason for refusing it, or NULL. */
static const char *check_rows(change *c)
{
  table_name table = table_of_key(c, 1);
  c->effect = effect_on_rows(&c->q, &c->replicated);
  if (c->effect == SAME_ROWS) return NULL;
  /* With insert_id, the session has chosen its next AUTO_INCREMENT value. */
  if (strcmp(value_of(c->thd, VARIABLE("insert_id"), INTEGER, SHOW_OPT_SESSION).text, "0")) c->effect = DIFFERENT_ROWS;
  if (c->effect == ADDS_COUNTER && !has_entry(&table, "COLUMNS", "EXTRA LIKE", "'%auto_increment%'")) c->effect = DEPENDS_ON_ROW_ORDER;
  if (c->effect == DEPENDS_ON_ROW_ORDER && has_primary_key(&table)) c->effect = SAME_ROWS;
  if (c->effect == SAME_ROWS || (c->effect != DIFFERENT_ROWS && is_replication_thread(c->thd))) return NULL;
  if (c->effect == DEPENDS_ON_ROW_ORDER && c->is_administrator && contains(c->sent, ORDER_IS_COMPARED)) return NULL;
  /* The count sees the rows of every transaction that has begun to commit. The others cannot precede this statement any more. */
  commits_wait = 1;
  if (!has_more_rows(&table, c->effect == DEPENDS_ON_ROW_ORDER, "LOCK IN SHARE MODE NOWAIT")) return NULL;
  if (c->effect == DEPENDS_ON_ROW_ORDER) return "each could number or select the existing rows differently. Use swarmbook alter";
  if (c->effect == ADDS_COUNTER) return "each would continue its own counter. Remove AUTO_INCREMENT from the old column in an earlier statement";
  return "each would compute its own values for the existing rows. Add the column without this default, fill it with UPDATE, "
         "and then use ALTER COLUMN ... SET DEFAULT. Or use swarmbook alter";
}
