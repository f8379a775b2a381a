/* Records a schema change that may have given the members different rows. The agent reports it until the members have been compared. */
#pragma once
#include <fcntl.h>
#include "ddl_change.h"

/* This path is also in swarmbook/agent/paths.py. */
#define UNCOMPARED_FOLDER "/var/lib/galera/uncompared"

static __thread char marker[100]; /* the file in UNCOMPARED_FOLDER for the running statement, if any */

/* Records the table if its rows may differ. No other change can commit now, so this also sees the rows from other writers. */
static void record_if_uncompared(const change *c, int64_t seqno)
{
  table_name table = table_of_key(c, 1), new_table = table_of_key(c, 0);
  int file;
  if (!has_more_rows(&table, c->effect == DEPENDS_ON_ROW_ORDER, "")) return;
  snprintf(marker, sizeof marker, UNCOMPARED_FOLDER "/%lld", (long long) seqno);
  file = open(marker, O_WRONLY | O_CREAT | O_APPEND | O_SYNC | O_CLOEXEC, 0644);
  if (file < 0 || dprintf(file, "%s.%s\n", new_table.database, new_table.name) < 0)
    fprintf(stderr, "safe_ddl: the rows of %s.%s may differ between the members, and %s cannot be written\n", table.database, table.name, marker);
  if (file >= 0) close(file);
}

/* A statement that has failed has changed no rows. */
static void finish_record(int has_failed)
{
  if (*marker && has_failed) unlink(marker);
  *marker = 0;
}
