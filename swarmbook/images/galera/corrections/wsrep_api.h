/* The parts of version 26 of the wsrep API that provider.c uses. Debian has no package with its header. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { WSREP_OK = 0, WSREP_TRX_FAIL = 3, WSREP_CONN_FAIL = 6, WSREP_NOT_ALLOWED = 10 };
enum { WSREP_FLAG_TRX_END = 1, WSREP_FLAG_PA_UNSAFE = 8 };
enum { WSREP_KEY_REFERENCE = 1 };
#define WSREP_NO_TRANSACTION UINT64_MAX
typedef struct { char *data; size_t size; } wsrep_buffer;
typedef struct { const wsrep_buffer *parts; size_t count; } wsrep_key;
typedef struct { char history[16]; int64_t seqno; } wsrep_position;
typedef struct { uint64_t transaction; void *opaque; } wsrep_handle;
typedef struct wsrep_provider wsrep_provider;
struct wsrep_provider
{
  const char *version;
  void *first_functions[9];
  int (*certify)(wsrep_provider *, uint64_t connection, void *handle, uint32_t flags, wsrep_position *position);
  int (*commit_order_enter)(wsrep_provider *, const wsrep_handle *handle, const wsrep_position *position);
  int (*commit_order_leave)(wsrep_provider *, const void *handle, const wsrep_position *position, const wsrep_buffer *error);
  void *next_functions[4];
  int (*append_key)(wsrep_provider *, wsrep_handle *handle, const wsrep_key *keys, size_t count, int type, bool copy);
  int (*append_data)(wsrep_provider *, wsrep_handle *handle, const wsrep_buffer *data, size_t count, int type, bool copy);
  void *last_functions[3];
  int (*to_execute_start)(wsrep_provider *, uint64_t connection, const wsrep_key *keys, size_t key_count, const wsrep_buffer *events,
                          size_t count, uint32_t flags, wsrep_position *position);
  int (*to_execute_end)(wsrep_provider *, uint64_t connection, const wsrep_buffer *error);
};
