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
#include <time.h>
#include "session.h"

#define KILL_CHECK_INTERVAL_NS 20000000

extern volatile int wsrep_replaying; /* the number of transactions that await or run their replay */
enum thd_kill_levels thd_kill_level(const MYSQL_THD thd);

static pthread_mutex_t turn_mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t turn_ended = PTHREAD_COND_INITIALIZER;
static int is_turn_taken;
static __thread int has_turn;

/* Returns 0 if the session was killed while it waited. */
static inline int take_turn(MYSQL_THD thd)
{
  pthread_mutex_lock(&turn_mutex);
  while ((is_turn_taken || wsrep_replaying) && !thd_kill_level(thd))
  {
    struct timespec next;
    clock_gettime(CLOCK_REALTIME, &next);
    next.tv_nsec += KILL_CHECK_INTERVAL_NS;
    next.tv_sec += next.tv_nsec / 1000000000;
    next.tv_nsec %= 1000000000;
    pthread_cond_timedwait(&turn_ended, &turn_mutex, &next);
  }
  has_turn = !is_turn_taken && !thd_kill_level(thd);
  is_turn_taken |= has_turn;
  pthread_mutex_unlock(&turn_mutex);
  return has_turn;
}

static inline void end_turn(void)
{
  if (!has_turn) return;
  pthread_mutex_lock(&turn_mutex);
  is_turn_taken = has_turn = 0;
  pthread_cond_signal(&turn_ended);
  pthread_mutex_unlock(&turn_mutex);
}
