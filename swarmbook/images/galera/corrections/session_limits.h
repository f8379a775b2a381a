/*
  Keeps a session's limits from stopping a schema change that has been replicated. It would fail on that member alone.
  An applier has the server's limits, and would not reach them at the same point as the other members.
*/
#pragma once
#include "ddl_change.h"

#define NO_LIMIT INT64_MAX

static __thread struct lifted_limit { unsigned long long *address, own; } memory_limit, space_limit;
static __thread void (**timer_callback)(void *thd);

static void ignore_timeout(void *thd)
{
}

static void lift(struct lifted_limit *limit, unsigned long long *address)
{
  *limit = (struct lifted_limit) {address, *address};
  *address = NO_LIMIT;
}

/* After SET STATEMENT, the server may already have restored the value. */
static void restore(struct lifted_limit *limit)
{
  if (limit->address && *limit->address == NO_LIMIT) *limit->address = limit->own;
  limit->address = NULL;
}

/* The timer of max_statement_time may already be running. It keeps running, so that it still limits the rest of a stored program. */
static void lift_limits(MYSQL_THD thd)
{
  static _Atomic size_t index;
  if ((timer_callback = find_member(thd, thd_kill_timeout, &index))) __atomic_store_n(timer_callback, ignore_timeout, __ATOMIC_SEQ_CST);
  lift(&memory_limit, session_value(VARIABLE("max_session_mem_used"), thd, NULL));
  if (MYSQL_VERSION_ID >= 110500) lift(&space_limit, session_value(VARIABLE("max_tmp_session_space_usage"), thd, NULL));
}

/* Does nothing unless this thread has lifted the limits. */
static void restore_limits(void)
{
  if (timer_callback) __atomic_store_n(timer_callback, thd_kill_timeout, __ATOMIC_SEQ_CST);
  timer_callback = NULL;
  restore(&memory_limit);
  restore(&space_limit);
}
