/* The other members evaluate SET STATEMENT with all privileges, and without the variables of the session or its stored program. */
#pragma once
#include "parser_settings.h"

static int is_plain_word(token t)
{
  return !is_empty(t) && length_of(t) < MAX_NAME_BYTES && is_ascii(t) && in_word(*t.start) && !is_digit(*t.start);
}

/* A word is either one of the variable's values, or a variable of a stored program. Only these two words enter the question. */
static int is_value_of(token variable, token word)
{
  question asked;
  if (!is_plain_word(variable)) return 0;
  snprintf(asked.sql, sizeof asked.sql, "SET STATEMENT %.*s = %.*s FOR DO 0",
           (int) length_of(variable), variable.start, (int) length_of(word), word.start);
  ask(&asked);
  return !asked.error;
}

static int has_local_value(const change *c)
{
  const query *q = &c->q;
  const statement *s = &c->replicated;
  token variable = s->first_setting, last = variable;
  for (token t = after(q, last); t.start < s->settings_end.start; last = t, t = after(q, t))
  {
    token following = after(q, t);
    if (is(following, "=")) variable = t;
    else if (is(t, "@") && is(following, "@")) t = after(q, following);
    else if (effect_of_token(q, last, t) != SAME_ROWS || is(unquoted(t), "LOAD_FILE")) return 1;
    else if (!is_direct() && is_plain_word(t) && !is(following, "(") && !is(last, ".") && !is_value_of(unquoted(variable), t)) return 1;
  }
  return 0;
}

/* query_rewrite.h has removed sql_log_bin from a direct statement. The server's version of a view or a routine omits the clause. */
static int may_skip_logging(const change *c)
{
  query q = statement_ending_at(c->thd, c->sent.end);
  statement sent = read_statement(&q, c->sent.start);
  token settings = {sent.first_setting.start, sent.settings_end.start};
  return opt_bin_log && !is_empty(sent.settings_end) && contains(settings, "sql_log_bin");
}

/* Returns the reason for refusing a statement, or NULL. */
static const char *check_statement_settings(const change *c)
{
  const statement *s = &c->replicated;
  token settings = {s->first_setting.start, s->settings_end.start};
  if (is_replication_thread(c->thd)) return NULL;
  if (may_skip_logging(c)) return "their binary logs would lack it. Remove sql_log_bin from SET STATEMENT";
  if (is_empty(s->settings_end)) return NULL;
  if (contains(settings, "max_session_mem_used") || contains(settings, "max_tmp_session_space_usage"))
    return "only some of them might reach this limit. Remove it from SET STATEMENT";
  return has_local_value(c) ? "they cannot compute the values of SET STATEMENT. Use constants" : NULL;
}
