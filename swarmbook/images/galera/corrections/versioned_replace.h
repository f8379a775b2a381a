/*
  Makes REPLACE on a system-versioned table delete and insert, as MariaDB 10.11 does.

  MariaDB 11.8 updates the row instead. InnoDB takes that update for a deletion, and checks no foreign key. The other members do
  check it, and would evict the writer after it has committed. A storage engine can decline this optimization with a table flag, so
  this file adds that flag to InnoDB's answer.
*/
#pragma once
#include <sys/mman.h>
#include "local_ddl.h"

#define HA_DUPLICATE_KEY_NOT_IN_ORDER (1ULL << 36)

typedef struct handler handler;
typedef unsigned long long (*flags_method)(const handler *);
/* The first members of the server's class. */
struct handler
{
  flags_method *methods;
  void *share, *table;
};

/* InnoDB exports no symbols. Aria does, and every engine has its methods in the same order. */
extern flags_method aria_methods[] __asm__("_ZTV8ha_maria");
unsigned long long aria_table_flags(const handler *) __asm__("_ZNK8ha_maria11table_flagsEv");
void *ha_resolve_by_legacy_type(MYSQL_THD thd, int type) __asm__("_Z25ha_resolve_by_legacy_typeP3THD14legacy_db_type");
handler *get_new_handler(void *share, void *memory, void *engine) __asm__("_Z15get_new_handlerP11TABLE_SHAREP11st_mem_rootP10handlerton");
void init_alloc_root(unsigned int key, void *memory, size_t block_size, size_t first_size, unsigned long flags);
void free_root(void *memory, unsigned long flags);
/* For the version 0, this tells whether the table is system-versioned. */
int needs_new_history_format(const handler *, unsigned int version) __asm__("_ZNK7handler29check_versioned_compatibilityEj");

static flags_method innodb_table_flags;

static unsigned long long corrected_table_flags(const handler *file)
{
  int is_versioned = file->table && needs_new_history_format(file, 0);
  return innodb_table_flags(file) | (is_versioned ? HA_DUPLICATE_KEY_NOT_IN_ORDER : 0);
}

/* Must be called once, in a session's thread, and only since MariaDB 11. */
static inline void correct_versioned_replace(void)
{
  void *memory[64]; /* a MEM_ROOT */
  uintptr_t page_size = sysconf(_SC_PAGESIZE);
  flags_method *method;
  void *page;
  init_alloc_root(0, memory, 4096, 0, 0);
  method = get_new_handler(NULL, memory, ha_resolve_by_legacy_type(NULL, INNODB_ENGINE))->methods;
  free_root(memory, 0);
  for (size_t i = FIRST_METHOD; aria_methods[i] != aria_table_flags; i++) method++;
  page = (void *) ((uintptr_t) method & ~(page_size - 1));
  if (mprotect(page, page_size, PROT_READ | PROT_WRITE))
  {
    perror("force_binlog: REPLACE will not check the foreign keys of system-versioned tables");
    return;
  }
  innodb_table_flags = *method;
  __atomic_store_n(method, corrected_table_flags, __ATOMIC_RELEASE);
  mprotect(page, page_size, PROT_READ);
}
