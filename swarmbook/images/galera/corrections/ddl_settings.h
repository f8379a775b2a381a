/* Writes the settings of a session that can change the result of a schema change, and that Galera does not replicate. */
#pragma once
#include "query_event.h"
#include "server_queries.h"

/* The structure of this lock begins with a POSIX mutex. */
extern pthread_mutex_t LOCK_global_system_variables;
const void *value_address(void *variable, MYSQL_THD thd, enum enum_var_type scope, const MYSQL_CONST_LEX_STRING *base)
  __asm__("_ZNK7sys_var9value_ptrEP3THD13enum_var_typePK25st_mysql_const_lex_string");
long long integer_value(void *variable, bool *is_null, MYSQL_THD thd, enum enum_var_type scope, const MYSQL_CONST_LEX_STRING *base)
  __asm__("_ZN7sys_var7val_intEPbP3THD13enum_var_typePK25st_mysql_const_lex_string");
MYSQL_TIME statement_time(MYSQL_THD thd) __asm__("_ZN3THD16query_start_TIMEEv");

/* The value of character_set_collations. A character set and a collation both begin with their ID. */
typedef struct
{
  struct { const unsigned int *character_set, *collation; } pairs[8];
  unsigned int count;
} collation_map;

/* KEYWORDS is one or more of a variable's allowed values. */
typedef enum { INTEGER, KEYWORDS, TEXT } value_kind;

/* A server that lacks one of these variables skips it. The names are also in swarmbook/components/backup/replay_settings.py. */
static struct { const char *name; value_kind kind; const char *stock_value; void *variable; } replicated_settings[] = {
  /* These change the definition, or decide whether the statement fails. */
  {"alter_algorithm", KEYWORDS, "DEFAULT"},
  {"innodb_compression_default", INTEGER, "0"},
  {"innodb_default_encryption_key_id", INTEGER, "1"},
  {"innodb_ft_enable_stopword", INTEGER, "1"},
  {"innodb_strict_mode", INTEGER, "1"},
  {"mhnsw_default_distance", KEYWORDS, "euclidean"},
  {"mhnsw_default_m", INTEGER, "6"},
  {"sql_quote_show_create", INTEGER, "1"},
  {"system_versioning_alter_history", KEYWORDS, "ERROR"},
  /* These can make the statement fail. Without a stock value, a setting is replicated only if the session has changed it. */
  {"max_heap_table_size", INTEGER},
  {"max_sort_length", INTEGER},
  {"sort_buffer_size", INTEGER},
  /* These change the values that ALTER TABLE computes. */
  {"block_encryption_mode", KEYWORDS, "aes-128-ecb"},
  {"default_regex_flags", KEYWORDS, ""},
  {"default_week_format", INTEGER, "0"},
  {"div_precision_increment", INTEGER, "4"},
  {"old_mode", KEYWORDS, "UTF8_IS_UTF8MB3"},
};

#define SETTING_COUNT (sizeof replicated_settings / sizeof *replicated_settings)

typedef struct { char text[512]; } value;

static inline int is_replicated_setting(token name)
{
  for (size_t i = 0; i < SETTING_COUNT; i++)
    if (is(name, replicated_settings[i].name)) return 1;
  return 0;
}

/* Returns a variable's value as text. It is empty for NULL, and for a variable that this server lacks. */
static inline value value_of(MYSQL_THD thd, void *variable, value_kind kind, enum enum_var_type scope)
{
  static const MYSQL_CONST_LEX_STRING base;
  value result = {""};
  const char *text;
  bool is_null;
  if (!variable) return result;
  if (kind == INTEGER)
  {
    snprintf(result.text, sizeof result.text, "%lld", integer_value(variable, &is_null, thd, scope, &base));
    return result;
  }
  pthread_mutex_lock(&LOCK_global_system_variables);
  text = value_address(variable, thd, scope, &base);
  if (kind == TEXT) text = *(const char *const *) text;
  snprintf(result.text, sizeof result.text, "%s", text ? text : "");
  pthread_mutex_unlock(&LOCK_global_system_variables);
  return result;
}

static inline int differs_from_global(MYSQL_THD thd, void *variable, value_kind kind)
{
  return strcmp(value_of(thd, variable, kind, SHOW_OPT_SESSION).text, value_of(thd, variable, kind, SHOW_OPT_GLOBAL).text);
}

/*
  The server adds the next status variables only if a statement has used them. Galera replicates a statement before it runs, so they
  would usually be missing. An applier would then use whole seconds, and no collations.
*/
static inline void write_microseconds(FILE *stream, MYSQL_THD thd)
{
  fputc(Q_MICROSECONDS, stream);
  write_integer(stream, statement_time(thd).second_part, 3);
}

/* The server adds the account only to the first execution of a prepared statement. An applier would use an empty definer. */
static inline void write_account(FILE *stream, MYSQL_THD thd)
{
  size_t user_length, host_length;
  const char *user = thd_priv_user(thd, &user_length), *host = thd_priv_host(thd, &host_length);
  if (user_length) fprintf(stream, "%c%c%s%c%s", Q_INVOKER, (int) user_length, user, (int) host_length, host);
}

/* This variable must be the last, because MariaDB 10.11 does not know it, and stops reading there. */
static inline void write_collations(FILE *stream, MYSQL_THD thd)
{
  const collation_map *map = MYSQL_VERSION_ID < 110000 ? NULL : session_value(VARIABLE("character_set_collations"), thd, NULL);
  if (!map) return;
  fprintf(stream, "%c%c", Q_CHARACTER_SET_COLLATIONS, map->count);
  for (unsigned int i = 0; i < map->count; i++)
  {
    write_integer(stream, *map->pairs[i].character_set, 2);
    write_integer(stream, *map->pairs[i].collation, 2);
  }
}

/*
  Writes an assignment for each setting that another member may not share: after SET GLOBAL, the members' own values differ too.
  The first assignment follows `opening`. Returns their number. The caller must have the turn (see ddl_turns.h).
*/
static inline int write_assignments(FILE *stream, MYSQL_THD thd, const char *opening)
{
  int count = 0;
  for (size_t i = 0; i < SETTING_COUNT; i++)
  {
    const char *name = replicated_settings[i].name;
    const char *stock_value = replicated_settings[i].stock_value;
    value_kind kind = replicated_settings[i].kind;
    void **variable = &replicated_settings[i].variable;
    value own;
    if (!*variable && !(*variable = find_variable(name, strlen(name)))) continue;
    own = value_of(thd, *variable, kind, SHOW_OPT_SESSION);
    if ((!stock_value || !strcasecmp(own.text, stock_value)) && !differs_from_global(thd, *variable, kind)) continue;
    /* With EMPTY_STRING_IS_NULL, '' would be NULL. */
    fprintf(stream, kind == KEYWORDS && *own.text ? "%s%s='%s'" : "%s%s=%s", count++ ? ", " : opening, name, *own.text ? own.text : "0");
  }
  return count;
}
