/*
  Reads and rebuilds the binary log events with which Galera replicates a schema change. The last event holds the statement.
  MariaDB's manual describes the format under "QUERY_EVENT".
*/
#pragma once
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "tokens.h"

uint32_t my_checksum(uint32_t crc, const void *data, size_t length);

enum { TYPE_OFFSET = 4, SIZE_OFFSET = 9, HEADER_SIZE = 19, DATABASE_SIZE_OFFSET = 27, STATUS_SIZE_OFFSET = 30, STATUS_OFFSET = 32 };
enum { QUERY_EVENT = 2, FORMAT_DESCRIPTION_EVENT = 15, CHECKSUM_SIZE = 4 };
/* The codes of status variables. */
enum { Q_TIME_ZONE = 5, Q_INVOKER = 11, Q_MICROSECONDS = 128, Q_CHARACTER_SET_COLLATIONS = 131 };

typedef struct
{
  char *buffer; /* all events */
  char *start;  /* the last event */
  token text;
  int has_checksum;
} query_event;

static inline size_t read_integer(const char *p, int size)
{
  size_t value = 0;
  while (size--) value = value << 8 | (unsigned char) p[size];
  return value;
}

static inline void store_integer(char *p, size_t value, int size)
{
  for (; size--; value >>= 8) *p++ = value;
}

static inline void write_integer(FILE *stream, size_t value, int size)
{
  for (; size--; value >>= 8) fputc(value & 255, stream);
}

/* Finds the statement in a buffer of events. Returns 0 if the buffer has an unexpected format. */
static inline int read_query_event(char *buffer, size_t size, query_event *event)
{
  char *end = buffer + size, *last = NULL;
  size_t length, text_offset;
  for (char *p = buffer; p < end; last = p, p += length)
  {
    if (end - p < HEADER_SIZE) return 0;
    length = read_integer(p + SIZE_OFFSET, 4);
    if (length < HEADER_SIZE || length > (size_t) (end - p)) return 0;
  }
  if (!last || buffer[TYPE_OFFSET] != FORMAT_DESCRIPTION_EVENT || last[TYPE_OFFSET] != QUERY_EVENT || end - last < STATUS_OFFSET) return 0;
  /* The format description ends with the checksum algorithm and its own checksum. */
  event->has_checksum = buffer[read_integer(buffer + SIZE_OFFSET, 4) - CHECKSUM_SIZE - 1] != 0;
  if (event->has_checksum) end -= CHECKSUM_SIZE;
  text_offset = STATUS_OFFSET + read_integer(last + STATUS_SIZE_OFFSET, 2) + read_integer(last + DATABASE_SIZE_OFFSET, 1) + 1;
  if (text_offset > (size_t) (end - last)) return 0;
  event->buffer = buffer;
  event->start = last;
  event->text = (token) {last + text_offset, end};
  return 1;
}

static inline size_t length_of(token t)
{
  return t.end - t.start;
}

static inline char *append(char *p, const char *start, const char *end)
{
  return (char *) memcpy(p, start, end - start) + (end - start);
}

/* Returns new events with another statement, and with status variables before and after the old ones. The caller must free them. */
static inline token rebuild(const query_event *event, token first_status, token last_status, token text)
{
  char *old_status = event->start + STATUS_OFFSET, *database = old_status + read_integer(event->start + STATUS_SIZE_OFFSET, 2);
  size_t added = length_of(first_status) + length_of(last_status);
  size_t size = event->text.start - event->buffer + added + length_of(text) + (event->has_checksum ? CHECKSUM_SIZE : 0);
  char *buffer = malloc(size), *start, *p;
  if (!buffer) return (token) {NULL, NULL};
  start = buffer + (event->start - event->buffer);
  p = append(buffer, event->buffer, old_status);
  p = append(p, first_status.start, first_status.end);
  p = append(p, old_status, database);
  p = append(p, last_status.start, last_status.end);
  p = append(p, database, event->text.start);
  p = append(p, text.start, text.end);
  store_integer(start + SIZE_OFFSET, buffer + size - start, 4);
  store_integer(start + STATUS_SIZE_OFFSET, database - old_status + added, 2);
  if (event->has_checksum) store_integer(p, my_checksum(0, start, p - start), CHECKSUM_SIZE);
  return (token) {buffer, buffer + size};
}

/* Completes an event without a checksum. It consists of STATUS_OFFSET zeros, its status variables, a zero and its statement. */
static inline void complete_header(char *event, size_t size, size_t status_size)
{
  event[TYPE_OFFSET] = QUERY_EVENT;
  store_integer(event + SIZE_OFFSET, size, 4);
  store_integer(event + STATUS_SIZE_OFFSET, status_size, 2);
}
