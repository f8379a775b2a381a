/*
  Lets the other members apply the changes of a replication thread. Each begins with the source's GTID, whose flags tell an applier
  whether to commit once it has stored that GTID. MariaDB's manual describes the format under "GTID_EVENT".

  - A transaction that begins with a change to a sequence is marked as DDL. An applier would commit twice, and wait forever.
  - An empty CREATE TABLE ... SELECT from a reader's log is marked as a transaction. An applier would keep the new table locked.
  - A CREATE TABLE ... SELECT with rows gets no key for its table, so another applier could write to the table before it exists.
*/
#pragma once
#include "ddl_change.h"

enum { GTID_EVENT = 162, GTID_FLAGS_OFFSET = 31, FL_TRANSACTIONAL = 4, FL_DDL = 32 };

void wsrep_thd_set_PA_unsafe(MYSQL_THD thd);

/* Returns 0 if the event is not a GTID. */
static inline int mark_gtid(char *event, int flag)
{
  if (read_integer(event + TYPE_OFFSET, 1) != GTID_EVENT) return 0;
  event[GTID_FLAGS_OFFSET] = (event[GTID_FLAGS_OFFSET] & ~(FL_TRANSACTIONAL | FL_DDL)) | flag;
  return 1;
}

/* Must be called with the first part of a transaction's events, which have no checksums. */
static inline void correct_replica_transaction(MYSQL_THD thd, wsrep_buffer part)
{
  int has_gtid = part.size > GTID_FLAGS_OFFSET && mark_gtid(part.data, FL_TRANSACTIONAL);
  if (has_gtid && thd_sql_command(thd) == SQLCOM_CREATE_TABLE) wsrep_thd_set_PA_unsafe(thd);
}

/* The events of a schema change begin with a format description. */
static inline void correct_replica_ddl(const change *c)
{
  char *second = c->event.second;
  size_t size = read_integer(second + SIZE_OFFSET, 4) - CHECKSUM_SIZE;
  if (IS_COMMAND(c, "create_table") && mark_gtid(second, FL_DDL) && c->event.has_checksum)
    store_integer(second + size, my_checksum(0, second, size), CHECKSUM_SIZE);
}
