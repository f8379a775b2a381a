/*
  Finds the tables that a transaction's events name. The events arrive in parts of any size.

  A statement names every table that it could write, such as that of a trigger which did not fire. An applier fails if such a table
  has changed meanwhile, but Galera only knows the tables whose rows were written. MariaDB's manual describes the format under
  "TABLE_MAP_EVENT".
*/
#pragma once
#include <sys/param.h>
#include "query_event.h"
#include "wsrep_api.h"

enum { TABLE_MAP_EVENT = 19, NAMES_OFFSET = 27, MAX_NAMES_SIZE = 2 * (1 + 255 + 1) };

typedef struct
{
  char start[NAMES_OFFSET + MAX_NAMES_SIZE]; /* the first bytes of the current event */
  size_t bytes_read;
} event_reader;

static inline size_t bytes_missing(const event_reader *reader)
{
  size_t size = reader->bytes_read < HEADER_SIZE ? HEADER_SIZE : read_integer(reader->start + SIZE_OFFSET, 4);
  return size - MIN(size, reader->bytes_read);
}

/* A name consists of its length, its bytes and a zero. */
static inline wsrep_buffer name_at(char *p)
{
  return (wsrep_buffer) {p + 1, read_integer(p, 1)};
}

/* Consumes `part` up to the end of the next table map, and stores its database and table in `names`. Returns 0 if none ends there. */
static inline int read_table_map(event_reader *reader, wsrep_buffer *part, wsrep_buffer names[2])
{
  while (part->size)
  {
    size_t length = MIN(part->size, bytes_missing(reader));
    size_t kept = MIN(reader->bytes_read, sizeof reader->start);
    memcpy(reader->start + kept, part->data, MIN(length, sizeof reader->start - kept));
    reader->bytes_read += length;
    *part = (wsrep_buffer) {part->data + length, part->size - length};
    if (bytes_missing(reader)) continue;
    reader->bytes_read = 0;
    if (reader->start[TYPE_OFFSET] != TABLE_MAP_EVENT) continue;
    names[0] = name_at(reader->start + NAMES_OFFSET);
    names[1] = name_at(names[0].data + names[0].size + 1);
    return 1;
  }
  return 0;
}
