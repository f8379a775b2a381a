/* Searches a text without regard to quotes and comments. The rules for untrusted input in tokens.h also apply here. */
#pragma once
#include "tokens.h"

/* Ignores the case. */
static inline int contains(token text, const char *word)
{
  for (char *p = text.start; p < text.end; p++)
    if ((*p | 32) == (*word | 32) && starts(p, text.end, word)) return 1;
  return 0;
}

static inline size_t count_non_ascii(token text)
{
  size_t count = 0;
  for (char *p = text.start; p < text.end; p++) count += (unsigned char) *p > 127;
  return count;
}

static inline int is_ascii(token text)
{
  return !count_non_ascii(text);
}

/* Only the receiving member runs a comment for version 99997. A version can also have six digits. */
static inline int has_galera_comment(token text)
{
  return contains(text, "/*!99997") || contains(text, "/*!099997");
}
