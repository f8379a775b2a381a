/*
  Keeps a session that holds metadata locks from being ordered behind a schema change of this member.

  The schema change may be waiting for those locks. The session would then wait for its place in the order, where it cannot be
  aborted, and all commits would stop for good. This concerns sessions with LOCK TABLES, and other schema changes: CREATE VIEW takes
  its locks first. Such a session waits here instead, until the change has ended or the session is killed.
  It also waits for a transaction that is being replayed after an abort, and may need those locks again. The server does that for a
  commit, but not for a schema change.
*/
#pragma once
#include <pthread.h>
#include "session.h"

#define RETRY_INTERVAL_US 500

extern volatile int wsrep_replaying; /* the number of transactions that await or run their replay */
enum thd_kill_levels thd_kill_level(const MYSQL_THD thd);

static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;
static __thread int has_turn;
/* While this is set, every commit on this member needs the turn. */
static _Atomic int commits_wait;

/* Returns 0 if the session was killed while it waited. */
static inline int take_turn(MYSQL_THD thd)
{
  while (!thd_kill_level(thd) && !(has_turn = !wsrep_replaying && !pthread_mutex_trylock(&turn))) usleep(RETRY_INTERVAL_US);
  return has_turn;
}

static inline void end_turn(void)
{
  if (has_turn) pthread_mutex_unlock(&turn);
  has_turn = 0;
}
