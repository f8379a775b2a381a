/*
  Finds the schema changes whose outcome an invalid foreign key makes unpredictable.

  With foreign_key_checks = 0, a parent can be replaced by a table that does not fit its children. InnoDB accepts such a key when it
  loads the tables, but rejects it when it renames or copies one. The outcome then depends on when a member last started.
*/
#pragma once
#include "ddl_change.h"

#define OPTION_NO_FOREIGN_KEY_CHECKS (1LL << 26)

#define DECODED(path, part) "CONVERT(CONVERT(BINARY SUBSTRING_INDEX(" path ", '/', " #part ") USING filename) USING utf8mb3) COLLATE utf8mb3_general_ci"
#define TABLE_EXISTS(side) \
  "EXISTS (SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = k." side "_database AND TABLE_NAME = k." side ")"
/* NULL for any other type, which therefore never counts as a mismatch. */
#define COLUMN_TYPE(side, column) \
  "(SELECT CASE WHEN DATA_TYPE IN ('char', 'varchar') THEN COLLATION_NAME" \
  "   WHEN DATA_TYPE LIKE '%%int' THEN CONCAT(DATA_TYPE, COLUMN_TYPE LIKE '%%unsigned%%') END" \
  " FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = k." side "_database AND TABLE_NAME = k." side " AND COLUMN_NAME = c." column ")"

/*
  InnoDB reports no index for an invalid key, unless it loaded the parent first. The query therefore also compares the types.
  The loops let the server look up each table by its name, instead of reading all tables.
*/
static const char invalid_key_query[] =
  "BEGIN NOT ATOMIC"
  " DECLARE path BLOB DEFAULT CONCAT(BINARY CONVERT(%s USING filename), '/', BINARY CONVERT(%s USING filename));"
  " FOR k IN (SELECT ID,"
  "   " DECODED("FOR_NAME", 1) " AS child_database, " DECODED("FOR_NAME", -1) " AS child,"
  "   " DECODED("REF_NAME", 1) " AS parent_database, " DECODED("REF_NAME", -1) " AS parent"
  "   FROM information_schema.INNODB_SYS_FOREIGN WHERE BINARY FOR_NAME = path OR (%d AND BINARY REF_NAME = path)) DO"
  "  IF " TABLE_EXISTS("child") " AND " TABLE_EXISTS("parent") " THEN"
  "   IF NOT EXISTS (SELECT 1 FROM information_schema.REFERENTIAL_CONSTRAINTS"
  "     WHERE CONSTRAINT_SCHEMA = k.child_database AND TABLE_NAME = k.child"
  "     AND CONSTRAINT_NAME = SUBSTRING(k.ID, LOCATE('/', k.ID) + 1) AND UNIQUE_CONSTRAINT_NAME IS NOT NULL)"
  "   THEN SIGNAL SQLSTATE '45000'; END IF;"
  "   FOR c IN (SELECT * FROM information_schema.INNODB_SYS_FOREIGN_COLS WHERE BINARY ID = k.ID) DO"
  "    IF " COLUMN_TYPE("child", "FOR_COL_NAME") " <> " COLUMN_TYPE("parent", "REF_COL_NAME")
  "    THEN SIGNAL SQLSTATE '45000'; END IF;"
  "   END FOR;"
  "  END IF;"
  " END FOR;"
  " END";

/* A key whose parent is missing is not invalid. Every member treats it alike, because its agent has loaded the child. */
static int has_invalid_key(const table_name *table, int also_as_parent)
{
  question asked = {.error = 0};
  if (!*table->name) return 0;
  snprintf(asked.sql, sizeof asked.sql, invalid_key_query,
           as_string(table->database, strlen(table->database)).text, as_string(table->name, strlen(table->name)).text, also_as_parent);
  ask(&asked);
  return asked.error == ER_SIGNAL_EXCEPTION;
}

/* Tells whether every clause of an ALTER TABLE statement drops a foreign key or a constraint. */
static int only_drops_keys(const query *q, const statement *s)
{
  token t = find_outer(q, s->object, "DROP");
  if (is_empty(t) || find_outer(q, s->object, ",").start < t.start) return 0;
  while (is(t, "DROP") && IS_ANY(after(q, t), "FOREIGN", "CONSTRAINT"))
  {
    if (is_empty(t = find_outer(q, t, ","))) return 1;
    t = after(q, t);
  }
  return 0;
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
  int can_copy = alters || is(s->object, "INDEX");
  /* The other keys of a statement that names one table are its parents. */
  int names_several = IS_ANY(s->verb, "RENAME", "OPTIMIZE", "REPAIR") || (is(s->verb, "DROP") && !is(s->object, "INDEX"));
  size_t count = names_several ? c->key_count : 1 + (alters && renames);
  if (!IS_ANY(s->object, "TABLE", "TABLES", "INDEX") && !is(s->verb, "TRUNCATE")) return 0;
  if (is_new_table || (alters && only_drops_keys(q, s)) || !(renames || has_checks || can_copy)) return 0;
  for (size_t i = 0; i < count; i++)
  {
    table_name table = table_of_key(c, i);
    if (has_invalid_key(&table, renames || has_checks)) return 1;
  }
  return 0;
}
