/*
  CREATE TABLE ... SELECT logs its table's definition in UTF-8, but declares the client's character set. The session therefore uses
  UTF-8 from the creation of the table to the end of the statement. A refusal at the commit would leave the table on this member.
*/
#pragma once
#include "session.h"

extern const struct charset_info_st my_charset_utf8mb4_general_ci;

/* A statement stays on one thread. Those of a stored function have their own query IDs. */
static __thread struct { unsigned long long query_id; const void **address, *own; } replaced;

static void use_utf8(MYSQL_THD thd, unsigned long long query_id)
{
  const void **address = session_value(VARIABLE("character_set_client"), thd, NULL);
  /* An applier or a replica reports no end of its statements. */
  if (sends_utf8(thd) || thd_sql_command(thd) != SQLCOM_CREATE_TABLE || !wsrep_thd_is_local(thd) || thd_is_slave(thd)) return;
  replaced = (typeof(replaced)) {query_id, address, *address};
  *address = &my_charset_utf8mb4_general_ci;
}

static void restore_character_set(unsigned long long query_id)
{
  if (!replaced.address || replaced.query_id != query_id) return;
  *replaced.address = replaced.own;
  replaced.address = NULL;
}
