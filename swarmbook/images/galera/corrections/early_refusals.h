/*
  The statements that must be refused before they run, because they never reach the provider, or change this member before they do.
  query_plugin.c checks the statements of a query. local_ddl.h checks those that are prepared or stored.
*/
#pragma once
#include "session.h"

/* The end of a current row in a system-versioned table, before MariaDB 11.5. */
#define OLD_END_OF_TIME "2038-01-19 03:14:07.999999"
#define OPTION_INSERT_HISTORY (1LL << 30)
/* SHOW CREATE TABLE omits options in the modes from POSTGRESQL to ANSI. */
#define MODES_THAT_OMIT_OPTIONS ((1ULL << 19) - (1ULL << 8))
#define LOCAL_CHANGE_REFUSAL "only this member would change the table. Omit LOCAL, or use TRUNCATE and INSERT instead of a tablespace"

/* Only the appliers would convert this date, so such a row would be history here, and current on the other members. */
static int inserts_old_history(MYSQL_THD thd, token text)
{
  if (MYSQL_VERSION_ID < 110500 || !thd_test_options(thd, OPTION_INSERT_HISTORY)) return 0;
  return contains(text, OLD_END_OF_TIME) && (contains(text, "row_end") || !may_set_definer(thd));
}

/* If SET PASSWORD reaches a limit before it is replicated, the server reports success. */
static int sets_password_under_limit(MYSQL_THD thd, const query *q, const statement *s)
{
  if (!is(s->verb, "SET") || !is(after(q, s->verb), "PASSWORD")) return 0;
  if (contains((token) {s->first_setting.start, s->settings_end.start}, "max_")) return 1;
  return has_own_value(thd, VARIABLE("max_statement_time")) || has_own_value(thd, VARIABLE("max_session_mem_used"));
}

/* Returns the reason for refusing a statement, or NULL. */
static const char *find_early_refusal(MYSQL_THD thd, const query *q, const statement *s)
{
  if (IS_ANY(s->verb, "INSERT", "REPLACE") && inserts_old_history(thd, (token) {s->verb.start, q->end}))
    return "they would read the end date in 2038 as a current row. Import this dump with swarmbook migrate --dump";
  if (sets_password_under_limit(thd, q, s)) return "SET PASSWORD could be skipped at this limit. Use ALTER USER, or remove the limit";
  if (is(s->verb, "OPTIMIZE") && IS_ANY(after(q, s->verb), "LOCAL", "NO_WRITE_TO_BINLOG")) return LOCAL_CHANGE_REFUSAL;
  if (replaces_with_query(q, s) && (!defers_refusals() || has_mode(thd, MODES_THAT_OMIT_OPTIONS)))
    return "after a failure, only this member would have dropped the table. Use DROP TABLE IF EXISTS, and then CREATE TABLE ... SELECT";
  if (selects_into_computed_column(q, s))
    return "they might compute a generated column or a default differently. Use CREATE TABLE, and then INSERT ... SELECT";
  return NULL;
}
