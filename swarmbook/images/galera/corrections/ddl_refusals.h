/* The schema changes that would leave the members different. A reason continues the message in REFUSAL. */
#pragma once
#include "ddl_change.h"
#include "invalid_foreign_keys.h"
#include "unreplicated_tables.h"
#include "zoned_columns.h"

/*
  DROP TRIGGER looks up its table before it is replicated. Another session may have renamed or dropped that table since.
  A name that the server would convert or escape is not checked.
*/
static int has_lost_its_table(const change *c)
{
  table_name table = table_of_key(c, 1);
  token name = after(&c->q, c->replicated.object);
  char trigger[MAX_NAME_BYTES + 1], path[1024], expected[256], actual[256] = "";
  FILE *file;
  if (is(name, "IF")) name = after(&c->q, after(&c->q, name));
  if (is(after(&c->q, name), ".")) name = after(&c->q, after(&c->q, name));
  name = unquoted(name);
  snprintf(trigger, sizeof trigger, "%.*s", (int) length_of(name), name.start);
  if (!*trigger || !*table.name || strpbrk(trigger, "`\"") || strpbrk(table.name, "'\\\n") || !(is_ascii(name) || sends_utf8(c->thd))) return 0;
  build_table_filename(path, sizeof path - 1, table.database, trigger, ".TRN", 0);
  if (!(file = fopen(path, "re"))) return 1;
  actual[fread(actual, 1, sizeof actual - 1, file)] = 0;
  fclose(file);
  snprintf(expected, sizeof expected, "trigger_table=%s\n", table.name);
  return !strcasestr(actual, expected);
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

static int uses_another_engine(const change *c)
{
  const statement *s = &c->replicated;
  token engine = find_outer(&c->q, s->object, "ENGINE");
  token name = column_name(&c->q, s->object);
  if (!is_empty(engine) || !differs_from_global(c->thd, VARIABLE("default_storage_engine"), KEYWORDS)) return 0;
  /* LIKE copies the engine. It can follow the name, or open the parentheses. */
  for (token t = next(&c->q, s->object.end), last = t; !is_empty(t); last = t, t = after(&c->q, t))
    if (t.start > name.start && (is(t, "LIKE") || is(last, "("))) return !is(t, "LIKE");
  return 1;
}

static int reads_utf8_differently(MYSQL_THD thd)
{
  return !strstr(value_of(thd, VARIABLE("old_mode"), KEYWORDS, SHOW_OPT_SESSION).text, "UTF8_IS_UTF8MB3") !=
         !strstr(value_of(thd, VARIABLE("old_mode"), KEYWORDS, SHOW_OPT_GLOBAL).text, "UTF8_IS_UTF8MB3");
}

/* The server accepts a cache only with INCREMENT BY 0. After a ROLLBACK, only this member knows which values it has reserved. */
static int caches_sequence(const query *q, const statement *s)
{
  token size;
  if (!is(s->object, "SEQUENCE") || !has_token(q, s->object, "INCREMENT") || has_token(q, s->object, "NOCACHE")) return 0;
  if (is_empty(size = find_outer(q, s->object, "CACHE"))) return 1;
  if (is(size = after(q, size), "=")) size = after(q, size);
  return !is(size, "0");
}

/* If a table has a trigger, the server does not log the values that a default takes from a sequence. */
static int joins_trigger_and_sequence(const change *c)
{
  const statement *s = &c->replicated;
  table_name table = table_of_key(c, 1);
  if (is_statement(s, "CREATE", "TRIGGER")) return count_entries(&table, "COLUMNS", "COLUMN_DEFAULT LIKE", "'%nextval(`%'") > 0;
  if (!is_statement(s, "ALTER", "TABLE")) return 0;
  return (has_token(&c->q, s->object, "NEXTVAL") || (has_token(&c->q, s->object, "NEXT") && has_token(&c->q, s->object, "FOR"))) && has_trigger(&table);
}

static int has_zoned_column(const change *c)
{
  table_name table = table_of_key(c, 1);
  zoned_table columns = {is_timestamp, feeds_stored_column, IS_COMMAND(c, "alter_table") ? &table : NULL};
  columns.has_primary_key = columns.table ? has_primary_key(&table) : has_token(&c->q, c->replicated.object, "PRIMARY");
  return stores_zoned_column(&c->q, &c->replicated, &columns);
}

/* An administrator must be able to restore or copy an existing table of these kinds. verify reports them. */
static const char *check_definition(const change *c)
{
  if (c->is_administrator) return NULL;
  if (IS_COMMAND(c, "create_table", "alter_table") && has_zoned_column(c))
    return "they could compute this column in another time zone. Use DATETIME without UNIX_TIMESTAMP, or fill the column in a trigger";
  if (joins_trigger_and_sequence(c))
    return "a sequence in a default is not replicated if the table has a trigger. Assign NEXTVAL in a BEFORE INSERT trigger instead";
  return NULL;
}

/* Returns the reason for refusing a statement whatever the rows of its table, with the safe form, or NULL. */
static const char *find_refusal(const change *c)
{
  const query *q = &c->q;
  const statement *s = &c->replicated;
  int moves_partition = is_statement(s, "ALTER", "TABLE") && has_token(q, s->object, "PARTITION") &&
                        (has_token(q, s->object, "EXCHANGE") || has_token(q, s->object, "CONVERT"));
  /* The server rewrites such a statement in UTF-8 when it removes the temporary tables. */
  int drops_misread_name = is_statement(s, "DROP", "TABLE") && !sends_utf8(c->thd) && !is_ascii(c->event.text);
  if (meets_invalid_key(c))
    return "a foreign key of this or a related table does not fit its parent's type or index. Use ALTER TABLE ... DROP FOREIGN KEY first";
  if (is_empty(s->object)) return NULL;
  if (thd_tx_is_read_only(c->thd)) return "they ignore that this session is read-only. Use SET SESSION TRANSACTION READ WRITE first";
  if (is(s->verb, "RENAME") && has_temporary_table(c, 2)) return "they lack this temporary table. Use ALTER TABLE ... RENAME TO";
  if ((moves_partition || drops_misread_name || is(s->object, "TRIGGER") || is_statement(s, "DROP", "SEQUENCE")) && has_temporary_table(c, 1))
    return "they lack this temporary table. Use DROP TEMPORARY for it first";
  if (is_statement(s, "DROP", "TRIGGER") && has_lost_its_table(c))
    return "another session has just renamed or dropped the trigger's table. Repeat the statement";
  if (is(s->object, "VIEW") && contains((token) {s->verb.start, s->object.start}, "DEFINER=`` "))
    return "they cannot create a view without a definer, which a role's stored program does. Add DEFINER=CURRENT_ROLE";
  if (is_statement(s, "CREATE", "TABLE") && uses_another_engine(c))
    return "they ignore this session's default_storage_engine. Add ENGINE=InnoDB";
  if (IS_COMMAND(c, "create_table", "alter_table") && creates_unreplicated_table(c))
    return "they would not get this table's rows. Use ENGINE=InnoDB or a temporary table, or list it in mariadb_unreplicated";
  if (reads_utf8_differently(c->thd) && names_utf8(q, s))
    return "they ignore this session's old_mode when they read 'utf8'. Write utf8mb3 or utf8mb4";
  if (!is_replication_thread(c->thd) && caches_sequence(q, s))
    return "they could give a cached value again after a failover. Use NOCACHE";
  if (is(s->object, "EVENT") && has_member_schedule(q, s))
    return "each would compute its own schedule. Use constants and NOW()";
  if (IS_ANY(s->object, "TABLE", "VIEW") && has_token(q, s->object, "?"))
    return "they would not get the parameters. Put the values into the statement";
  return check_definition(c);
}

/* Classifies an ALTER TABLE statement. Returns the reason for refusing it, or NULL. */
static const char *check_rows(change *c)
{
  table_name table = table_of_key(c, 1);
  int has_insert_id = strcmp(value_of(c->thd, VARIABLE("insert_id"), INTEGER, SHOW_OPT_SESSION).text, "0");
  long rows;
  c->effect = effect_on_rows(&c->q, &c->replicated, &(altered_table) {has_column, has_counter, &table, has_insert_id});
  if (c->effect == DEPENDS_ON_ROW_ORDER && has_primary_key(&table)) c->effect = SAME_ROWS;
  /* swarmbook alter is an administrator, and first compares the order of the members' rows. */
  if (c->effect == SAME_ROWS || (c->effect != DIFFERENT_ROWS && c->is_administrator)) return NULL;
  rows = count_rows(c->thd, &table);
  if (rows == NO_ANSWER && !holds_table_locks(c->thd))
    return "each would compute its own values for any existing rows, and the table cannot be read now. Repeat the statement";
  if (rows <= 0 || (rows == 1 && c->effect == DEPENDS_ON_ROW_ORDER)) return NULL;
  if (c->effect != DIFFERENT_ROWS) return "each could number or select the existing rows differently. Use swarmbook alter";
  return "each would compute its own values for the existing rows. Add the column without this default, fill it with UPDATE, "
         "and then use ALTER COLUMN ... SET DEFAULT. Or use swarmbook alter";
}
