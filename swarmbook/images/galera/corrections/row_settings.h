/*
  Gives the appliers a session's time_zone, div_precision_increment and collations, with which they compute generated columns again.

  The write set of a session with other values than the server's begins with an event that sets them. So does every schema change
  of such a session. The applier resets the values afterwards.
*/
#pragma once
#include "ddl_settings.h"

#define STOCK_PRECISION 4
extern void *my_tz_SYSTEM;

static inline unsigned long precision_of(MYSQL_THD thd)
{
  return *(unsigned long *) session_value(VARIABLE("div_precision_increment"), thd, NULL);
}

static inline int has_own_row_settings(MYSQL_THD thd)
{
  /* After SET GLOBAL, this member's values are not those of the others. */
  int is_stock = *(void **) session_value(VARIABLE("time_zone"), thd, NULL) == my_tz_SYSTEM && precision_of(thd) == STOCK_PRECISION;
  return !is_stock || has_own_value(thd, VARIABLE("time_zone")) || has_own_value(thd, VARIABLE("div_precision_increment"));
}

static inline void reset_row_settings(MYSQL_THD thd)
{
  reset_value(thd, VARIABLE("time_zone"), sizeof(void *));
  reset_value(thd, VARIABLE("div_precision_increment"), sizeof(unsigned long));
  if (MYSQL_VERSION_ID >= 110000) reset_value(thd, VARIABLE("character_set_collations"), sizeof(collation_map));
}

/*
  Returns the event, which is valid until this thread's next call. Empty without memory.

  The event must never fail. Each member has its own time zone tables, so an applier that lacks a named zone keeps its own zone.
  A schema change needs the type QUERY_COMPRESSED_EVENT. An applier would take a GTID for a QUERY_EVENT, which this member does not.
*/
static inline token row_settings_event(MYSQL_THD thd, int type, int has_checksum)
{
  static const MYSQL_CONST_LEX_STRING base;
  static __thread char event[4096];
  /* A session's own zone can be read without a lock. */
  const char *zone = value_address(VARIABLE("time_zone"), thd, SHOW_OPT_SESSION, &base);
  int is_named = *zone != '+' && *zone != '-' && strcmp(zone, "SYSTEM");
  char text[4096];
  size_t size, status_size;
  int length, is_written;
  FILE *stream = fmemopen(event, sizeof event, "w");
  if (!stream) return (token) {NULL, NULL};
  write_integer(stream, 0, STATUS_OFFSET);
  if (!is_named) fprintf(stream, "%c%c%s", Q_TIME_ZONE, (int) strlen(zone), zone);
  write_collations(stream, thd);
  status_size = ftell(stream) - STATUS_OFFSET;
  length = snprintf(text, sizeof text, "SET div_precision_increment = %lu", precision_of(thd));
  if (is_named)
  {
    sql_name name = as_string(zone);
    snprintf(text + length, sizeof text - length, ", time_zone = IF(CONVERT_TZ(20000101, %s, %s) IS NULL, @@time_zone, %s)",
             name.text, name.text, name.text);
  }
  fputc(0, stream); /* ends the empty database name */
  is_written = type == QUERY_EVENT ? fputs(text, stream) != EOF : write_compressed(stream, text);
  if (has_checksum) write_integer(stream, 0, CHECKSUM_SIZE);
  size = ftell(stream);
  if (fclose(stream) || !is_written) return (token) {NULL, NULL};
  complete_event((token) {event, event + size}, type, status_size, has_checksum);
  return (token) {event, event + size};
}
