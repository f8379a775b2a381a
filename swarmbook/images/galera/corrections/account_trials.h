/* Asks the server whether a client's account may use the objects in a statement. A new session prepares it with a copy of that identity. */
#pragma once
#include "ddl_change.h"
#include "privileges.h"

/* The server's Security_context, up to the last member that decides about privileges. */
typedef struct
{
  const char *login[3];
  char user[USERNAME_LENGTH], proxy[USERNAME_LENGTH + HOSTNAME_LENGTH + 6], host[HOSTNAME_LENGTH + 1], role[USERNAME_LENGTH];
  const char *more_login[2];
  privileges global, on_database;
} identity;

/* The first members of the server's Protocol. A local connection has one in place of its session. */
typedef struct { void *methods, *buffers[2]; unsigned int fields[2]; MYSQL_THD thd; } protocol;

typedef struct
{
  const change *c;
  privileges added;
  char settings[256];
  char *prepare;
  unsigned int error;
} trial;

static identity *identity_of(MYSQL_THD thd)
{
  size_t length;
  identity *found = (identity *) (thd_priv_user(thd, &length) - offsetof(identity, user));
  return found->host == thd_priv_host(thd, &length) ? found : NULL;
}

static void prepare_in(MYSQL *connection, void *argument)
{
  trial *asked = argument;
  identity *own = identity_of(((protocol *) connection->thd)->thd), *account = identity_of(asked->c->thd), saved;
  table_name current = default_database(asked->c);
  char use[sizeof(sql_name) + 4];
  snprintf(use, sizeof use, "USE %s", as_identifier(current.database).text);
  if (!own || !account || error_of(connection, "SET NAMES utf8mb4")) return;
  /* Another session may have dropped the database. */
  if (*current.database) error_of(connection, use);
  if (error_of(connection, asked->settings)) return;
  saved = *own;
  *own = *account;
  own->global |= asked->added;
  asked->error = error_of(connection, asked->prepare);
  *own = saved;
}

/* Returns the error of PREPARE with the account's privileges and the `added` ones, or 0. The caller must have the turn (see ddl_turns.h). */
static unsigned int prepare_as_account(const change *c, privileges added, token text)
{
  trial asked = {c, added, "", malloc(2 * length_of(text) + 32), ER_OUT_OF_RESOURCES};
  char *p = asked.prepare;
  if (!p) return asked.error;
  snprintf(asked.settings, sizeof asked.settings,
           "SET lock_wait_timeout = 3, max_statement_time = 0, character_set_client = %s, collation_connection = %.64s, sql_mode = %llu",
           client_collation(c->thd)->character_set, value_of(c->thd, VARIABLE("collation_connection"), KEYWORDS, SHOW_OPT_SESSION).text,
           sql_mode_of(c->thd));
  p += sprintf(p, "PREPARE trial FROM X'");
  for (; text.start < text.end; text.start++) p += sprintf(p, "%02x", (unsigned char) *text.start);
  strcpy(p, "'");
  run_in_new_session((task) {prepare_in, &asked});
  free(asked.prepare);
  return asked.error;
}
