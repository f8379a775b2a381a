/*
  Makes an applier log the account that sent a statement, such as the new definer in ALTER EVENT or the admin in CREATE ROLE.

  The applier uses that account, but logs its own, which is empty. A replay of its binary log, or a standby, would get other accounts.
  logging_plugin.c gives the applier the account, and provider.c takes it away at the end of the statement.
*/
#pragma once
#include "session.h"

/* The first members of the server's LEX_USER. */
typedef struct
{
  struct { const char *text; size_t length; } user, host;
  void *more[8];
} invoker;

void get_invoker(MYSQL_THD thd, invoker *account, bool is_role) __asm__("_ZN3THD11get_definerEP8LEX_USERb");

/* thd_priv_user and thd_priv_host return the session's own buffers, which can hold any account. */
static inline void store_name(const char *own, const char *text, size_t length)
{
  char *buffer = (char *) own;
  memmove(buffer, text, length);
  buffer[length] = 0;
}

static inline void adopt_invoker(MYSQL_THD thd)
{
  invoker account;
  size_t length;
  get_invoker(thd, &account, false);
  store_name(thd_priv_user(thd, &length), account.user.text, account.user.length);
  store_name(thd_priv_host(thd, &length), account.host.text, account.host.length);
}

static inline void forget_invoker(MYSQL_THD thd)
{
  size_t length;
  store_name(thd_priv_user(thd, &length), "", 0);
  store_name(thd_priv_host(thd, &length), "", 0);
}
