/* The other members evaluate SET STATEMENT with all privileges, and without the variables of the session or its stored program. */
#pragma once
#include "parser_settings.h"

/* In a stored program, another word could be a variable. */
static int is_constant(const change *c, token value)
{
  if (*value.start == '\'' || is_digit(*value.start) || is(value, ".")) return 1;
  if (IS_ANY(value, "ON", "OFF", "TRUE", "FALSE", "NULL", "DEFAULT", "KEEP")) return 1;
  return !is_in_program(c) && is_name(value) && is_ascii(value) && !is_any(value, member_keywords);
}

/* Returns the reason for refusing a statement, or NULL. */
static const char *check_statement_settings(const change *c)
{
  const statement *s = &c->replicated;
  token settings = {s->first_setting.start, s->settings_end.start};
  if (contains(settings, "max_session_mem_used") || contains(settings, "max_tmp_session_space_usage"))
    return "only some of them might reach this limit. Remove it from SET STATEMENT";
  for (token t = s->first_setting; t.start < settings.end; t = after(&c->q, t))
    if (!IS_ANY(t, "=", ",") && !is_constant(c, t) && !(is_name(t) && is(after(&c->q, t), "=")))
      return "they cannot compute the values of SET STATEMENT. Use numbers and quoted strings";
  return NULL;
}
