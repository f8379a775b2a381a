/*
  Keeps the server from caching open tables during a schema change.

  A schema change aborts the sessions in its way. If such a session is parsing a trigger, its open table keeps a damaged trigger. The
  next session to use that table from the cache would fail with a syntax error, or crash the server.
  Galera runs one schema change at a time, and the change waits until those sessions have closed their tables.
*/
#pragma once

extern unsigned long tc_size; /* table_open_cache, which a user cannot set to 0 */
static __thread unsigned long suspended_size;

static inline void suspend_table_cache(void)
{
  suspended_size = __atomic_exchange_n(&tc_size, 0, __ATOMIC_SEQ_CST);
}

/* Does nothing unless this thread has suspended the cache. A new value from SET GLOBAL is kept. */
static inline void resume_table_cache(void)
{
  if (suspended_size) __atomic_compare_exchange_n(&tc_size, &(unsigned long) {0}, suspended_size, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
  suspended_size = 0;
}
