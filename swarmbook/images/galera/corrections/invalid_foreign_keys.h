/*
  Finds the schema changes whose outcome an invalid foreign key makes unpredictable.

  With foreign_key_checks = 0, a parent can be replaced by a table that does not fit its children. InnoDB accepts such a key when it
  loads the tables, but rejects it when it renames or copies one. The outcome then depends on when a member last started.
*/
#pragma once
#include "ddl_change.h"

#define OPTION_NO_FOREIGN_KEY_CHECKS (1LL << 26)

#define PATH_OF_TABLE "CONCAT(BINARY CONVERT(%s USING filename), '/', BINARY CONVERT(%s USING filename))"
#define KEYS_OF_TABLE "information_schema.INNODB_SYS_FOREIGN WHERE " PATH_OF_TABLE " IN (BINARY FOR_NAME, IF(%d, BINARY REF_NAME, NULL))"
#define DECODED(path, part) "CONVERT(CONVERT(BINARY SUBSTRING_INDEX(" path ", '/', " #part ") USING filename) USING utf8mb3) COLLATE utf8mb3_general_ci"
#define TABLE_EXISTS(side) \
  "EXISTS (SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = k." side "_database AND TABLE_NAME = k." side ")"
/* InnoDB compares the collations of texts, the sizes and signs of integers, and otherwise its own main types. */
#define COMPARED_TYPE \
  "CASE WHEN c.MTYPE IN (1, 2, 12, 13) THEN CONCAT('text', c.PRTYPE >> 16 & 32767) WHEN c.MTYPE IN (3, 4) THEN 'bytes'" \
  " WHEN c.MTYPE = 6 THEN CONCAT('integer', c.LEN, '/', c.PRTYPE & 512) ELSE c.MTYPE END"
/* These views have no indexes. With hash joins, each is read once, however many keys the table has. */
#define WITH_HASH_JOINS "SET STATEMENT join_cache_level = 4, join_buffer_size = 1048576, join_buffer_space_limit = 8388608 FOR "

/* A server that loaded the parent first reports no problem with such a key. */
static const char mismatched_type_query[] =
  WITH_HASH_JOINS "SELECT STRAIGHT_JOIN 1"
  " FROM (SELECT STRAIGHT_JOIN k.ID, p.POS, IF(is_parent, REF_NAME, FOR_NAME) AS table_path, IF(is_parent, REF_COL_NAME, FOR_COL_NAME) AS name"
  "   FROM (SELECT * FROM " KEYS_OF_TABLE ") AS k"
  "   JOIN information_schema.INNODB_SYS_FOREIGN_COLS AS p ON p.ID = k.ID AND BINARY p.ID = k.ID"
  "   JOIN (SELECT 0 AS is_parent UNION ALL SELECT 1) AS sides LIMIT 1000000000) AS part"
  " JOIN information_schema.INNODB_SYS_TABLES AS t ON t.NAME = part.table_path AND BINARY t.NAME = part.table_path"
  " JOIN information_schema.INNODB_SYS_COLUMNS AS c ON c.TABLE_ID = t.TABLE_ID AND c.NAME = part.name"
  " GROUP BY BINARY part.ID, part.POS HAVING MIN(" COMPARED_TYPE ") <> MAX(" COMPARED_TYPE ") LIMIT 1";

/* Keys that refer to the same columns use the same index, so the server is asked about one of them. */
static const char missing_index_query[] =
  WITH_HASH_JOINS "BEGIN NOT ATOMIC"
  " FOR k IN (SELECT ID,"
  "   " DECODED("FOR_NAME", 1) " AS child_database, " DECODED("FOR_NAME", -1) " AS child,"
  "   " DECODED("REF_NAME", 1) " AS parent_database, " DECODED("REF_NAME", -1) " AS parent"
  "   FROM (SELECT STRAIGHT_JOIN f.ID, FOR_NAME, REF_NAME, SUM(CRC32(CONCAT(POS, REF_COL_NAME))) AS parent_columns"
  "     FROM (SELECT * FROM " KEYS_OF_TABLE ") AS f"
  "     JOIN information_schema.INNODB_SYS_FOREIGN_COLS AS p ON p.ID = f.ID AND BINARY p.ID = f.ID GROUP BY BINARY f.ID) AS all_keys"
  "   GROUP BY BINARY REF_NAME, parent_columns) DO"
  "  IF " TABLE_EXISTS("child") " AND " TABLE_EXISTS("parent") " AND NOT EXISTS (SELECT 1 FROM information_schema.REFERENTIAL_CONSTRAINTS"
  "    WHERE CONSTRAINT_SCHEMA = k.child_database AND TABLE_NAME = k.child"
  "    AND CONSTRAINT_NAME = SUBSTRING(k.ID, LOCATE('/', k.ID) + 1) AND UNIQUE_CONSTRAINT_NAME IS NOT NULL)"
  "  THEN SIGNAL SQLSTATE '45000'; END IF;"
  " END FOR;"
  " END";

/* Tells whether a query about a table's keys returns a row, or signals. */
static int finds_key(const char *format, const table_name *table, int also_as_parent)
{
  question asked = ask(format, as_string(table->database).text, as_string(table->name).text, also_as_parent);
  return asked.rows > 0 || asked.error == ER_SIGNAL_EXCEPTION;
}

/* A key whose parent is missing is not invalid. Every member treats it alike, because its agent has loaded the child. */
static int has_invalid_key(const table_name *table, int also_as_parent)
{
  if (!*table->name || !finds_key("SELECT 1 FROM " KEYS_OF_TABLE " LIMIT 1", table, also_as_parent)) return 0;
  return finds_key(mismatched_type_query, table, also_as_parent) || finds_key(missing_index_query, table, also_as_parent);
}

/* Tells whether the only clause of an ALTER TABLE statement drops a foreign key or a constraint. */
static int only_drops_key(const query *q, const statement *s)
{
  token clause = after(q, read_table(q, s->object).name);
  return is(clause, "DROP") && IS_ANY(after(q, clause), "FOREIGN", "CONSTRAINT") && is_empty(find_outer(q, clause, ","));
}

/* With foreign_key_checks = 0, the statements that can repair the key still run, as when a dump replaces one table after another. */
static int meets_invalid_key(const change *c)
{
  const query *q = &c->q;
  const statement *s = &c->replicated;
  int alters = is_statement(s, "ALTER", "TABLE");
  int renames = is(s->verb, "RENAME") || (alters && has_token(q, s->object, "RENAME"));
  int has_checks = !thd_test_options(c->thd, OPTION_NO_FOREIGN_KEY_CHECKS);
  int is_new_table = is_statement(s, "CREATE", "TABLE") && !is(after(q, s->verb), "OR");
  /* A copy of the child would no longer enforce the key, until the member restarts. */
  int can_copy = alters || is(s->object, "INDEX") || IS_ANY(s->verb, "OPTIMIZE", "REPAIR");
  /* The other keys of a statement that names one table are its parents. */
  int names_several = IS_ANY(s->verb, "RENAME", "OPTIMIZE", "REPAIR") || (is(s->verb, "DROP") && !is(s->object, "INDEX"));
  size_t count = names_several ? c->key_count : 1 + (alters && renames);
  if (!IS_ANY(s->object, "TABLE", "TABLES", "INDEX") && !is(s->verb, "TRUNCATE")) return 0;
  if (is_new_table || (alters && only_drops_key(q, s)) || !(renames || has_checks || can_copy)) return 0;
  for (size_t i = 0; i < count; i++)
  {
    table_name table = table_of_key(c, i);
    if (has_invalid_key(&table, renames || has_checks)) return 1;
  }
  return 0;
}
