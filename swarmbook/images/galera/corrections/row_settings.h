/*
  Gives the appliers a session's time_zone, div_precision_increment and collations, with which they compute generated columns again.

  The write set of a session with other values than the server's begins with an event that sets them. So does every schema change
  of such a session. The applier resets the values afterwards.
*/
#pragma once
#include "ddl_settings.h"

#define STOCK_PRECISION 4
extern void *my_tz_SYSTEM;

typedef struct
{
  void **time_zone;
  unsigned long *precision;
  collation_map *collations; /* NULL in MariaDB 10.11 */
} row_settings;

static inline row_settings row_settings_of(MYSQL_THD thd, void *(*address_of)(void *variable, MYSQL_THD thd, void *base))
{
  return (row_settings) {
    .time_zone = address_of(VARIABLE("time_zone"), thd, NULL),
    .precision = address_of(VARIABLE("div_precision_increment"), thd, NULL),
    .collations = MYSQL_VERSION_ID < 110000 ? NULL : address_of(VARIABLE("character_set_collations"), thd, NULL),
  };
}

static inline int has_own_row_settings(MYSQL_THD thd)
{
  row_settings own = row_settings_of(thd, session_value), global = row_settings_of(thd, global_value);
  /* After SET GLOBAL, this member's values are not those of the others. */
  int is_stock = *own.time_zone == my_tz_SYSTEM && *own.precision == STOCK_PRECISION;
  return !is_stock || *own.time_zone != *global.time_zone || *own.precision != *global.precision;
}

static inline void reset_row_settings(MYSQL_THD thd)
{
  row_settings own = row_settings_of(thd, session_value), global = row_settings_of(thd, global_value);
  *own.time_zone = *global.time_zone;
  *own.precision = *global.precision;
  if (own.collations) *own.collations = *global.collations;
}

/*
  Returns the event, which the caller must free. Empty without memory.

  The event must never fail. Each member has its own time zone tables, so an applier that lacks a named zone keeps its own zone.
  A schema change needs the type QUERY_COMPRESSED_EVENT. An applier would take a GTID for a QUERY_EVENT, which this member does not.
*/
static inline token row_settings_event(MYSQL_THD thd, int type, int has_checksum)
{
  static const MYSQL_CONST_LEX_STRING base;
  /* A session's own zone can be read without a lock. */
  const char *zone = value_address(VARIABLE("time_zone"), thd, SHOW_OPT_SESSION, &base);
  int is_named = *zone != '+' && *zone != '-' && strcmp(zone, "SYSTEM");
  char *event = NULL, text[4096];
  size_t size, status_size;
  int length, is_written;
  FILE *stream = open_memstream(&event, &size);
  if (!stream) return (token) {NULL, NULL};
  write_integer(stream, 0, STATUS_OFFSET);
  if (!is_named) fprintf(stream, "%c%c%s", Q_TIME_ZONE, (int) strlen(zone), zone);
  write_collations(stream, thd);
  status_size = ftell(stream) - STATUS_OFFSET;
  length = snprintf(text, sizeof text, "SET div_precision_increment = %lu", *row_settings_of(thd, session_value).precision);
  if (is_named)
  {
    sql_name name = as_string(zone);
    snprintf(text + length, sizeof text - length, ", time_zone = IF(CONVERT_TZ(20000101, %s, %s) IS NULL, @@time_zone, %s)",
             name.text, name.text, name.text);
  }
  fputc(0, stream); /* ends the empty database name */
  is_written = type == QUERY_EVENT ? fputs(text, stream) != EOF : write_compressed(stream, text);
  if (has_checksum) write_integer(stream, 0, CHECKSUM_SIZE);
  if (fclose(stream) || !is_written)
  {
    free(event);
    return (token) {NULL, NULL};
  }
  complete_event((token) {event, event + size}, type, status_size, has_checksum);
  return (token) {event, event + size};
}
