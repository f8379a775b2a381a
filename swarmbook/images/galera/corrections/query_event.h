/*
  Reads and writes the binary log events with which Galera replicates a schema change. The last event holds the statement.
  MariaDB's manual describes the format under "QUERY_EVENT".
*/
#pragma once
#include <stdint.h>
#include <stdio.h>
#include "tokens.h"

uint32_t my_checksum(uint32_t crc, const void *data, size_t length);
/* The server is linked with zlib. */
int compress(unsigned char *to, unsigned long *to_size, const unsigned char *from, unsigned long from_size);

enum { TYPE_OFFSET = 4, SIZE_OFFSET = 9, HEADER_SIZE = 19, DATABASE_SIZE_OFFSET = 27, STATUS_SIZE_OFFSET = 30, STATUS_OFFSET = 32 };
enum { QUERY_EVENT = 2, FORMAT_DESCRIPTION_EVENT = 15, QUERY_COMPRESSED_EVENT = 165, CHECKSUM_SIZE = 4 };
/* The codes of status variables. */
enum { Q_TIME_ZONE = 5, Q_INVOKER = 11, Q_MICROSECONDS = 128, Q_CHARACTER_SET_COLLATIONS = 131 };

typedef struct
{
  char *buffer; /* all events */
  char *second; /* the event after the format description */
  char *start;  /* the last event */
  token status, text;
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
  event->second = buffer + read_integer(buffer + SIZE_OFFSET, 4);
  /* The format description ends with the checksum algorithm and its own checksum. */
  event->has_checksum = event->second[-CHECKSUM_SIZE - 1] != 0;
  if (event->has_checksum) end -= CHECKSUM_SIZE;
  text_offset = STATUS_OFFSET + read_integer(last + STATUS_SIZE_OFFSET, 2) + read_integer(last + DATABASE_SIZE_OFFSET, 1) + 1;
  if (text_offset > (size_t) (end - last)) return 0;
  event->buffer = buffer;
  event->start = last;
  event->status = (token) {last + STATUS_OFFSET, last + STATUS_OFFSET + read_integer(last + STATUS_SIZE_OFFSET, 2)};
  event->text = (token) {last + text_offset, end};
  return 1;
}

static inline void write_text(FILE *stream, const char *start, const char *end)
{
  fwrite(start, 1, end - start, stream);
}

/* Writes the statement of a QUERY_COMPRESSED_EVENT: the size of its length, its length, and a zlib stream. Returns 0 on failure. */
static inline int write_compressed(FILE *stream, const char *text)
{
  unsigned char data[4096];
  unsigned long size = sizeof data, length = strlen(text);
  if (compress(data, &size, (const unsigned char *) text, length)) return 0;
  fprintf(stream, "%c%c%c", 0x82, (int) (length >> 8), (int) (length & 255));
  return fwrite(data, size, 1, stream);
}

/* Fills in the type, the sizes and the checksum of a query event. */
static inline void complete_event(token event, int type, size_t status_size, int has_checksum)
{
  event.start[TYPE_OFFSET] = type;
  store_integer(event.start + SIZE_OFFSET, length_of(event), 4);
  store_integer(event.start + STATUS_SIZE_OFFSET, status_size, 2);
  if (has_checksum) store_integer(event.end - CHECKSUM_SIZE, my_checksum(0, event.start, length_of(event) - CHECKSUM_SIZE), CHECKSUM_SIZE);
}
