/*
  An applier computes a row's generated columns again, with its own time_zone, div_precision_increment and collations.
  A transaction whose session has other values therefore begins with an event that sets them, and the applier resets them afterwards.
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
  static void *_Atomic time_zone, *_Atomic precision, *_Atomic collations;
  if (!time_zone) time_zone = variable("time_zone");
  if (!precision) precision = variable("div_precision_increment");
  if (!collations && MYSQL_VERSION_ID >= 110000) collations = variable("character_set_collations");
  return (row_settings) {address_of(time_zone, thd, NULL), address_of(precision, thd, NULL), collations ? address_of(collations, thd, NULL) : NULL};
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

/* Returns the event, which the caller must free. Empty without memory. */
static inline token row_settings_event(MYSQL_THD thd)
{
  char *event = NULL;
  size_t size, status_size;
  FILE *stream = open_memstream(&event, &size);
  if (!stream) return (token) {NULL, NULL};
  write_integer(stream, 0, STATUS_OFFSET);
  write_time_zone(stream, thd);
  write_collations(stream, thd);
  status_size = ftell(stream) - STATUS_OFFSET;
  fprintf(stream, "%cSET div_precision_increment = %lu", 0, *row_settings_of(thd, session_value).precision);
  if (fclose(stream)) return (token) {NULL, NULL};
  complete_header(event, size, status_size);
  return (token) {event, event + size};
}
