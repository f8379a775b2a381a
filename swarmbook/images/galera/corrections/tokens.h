/*
  Splits a query into words, quoted texts and symbols. If it is not certain how the server parses a part of the query, the
  tokens end there.

  This code reads untrusted input. It must stay inside the buffer, and take linear time. It needs no server headers, so that the
  tests in tests/unit/images can compile and fuzz it.
*/
#pragma once
#include <string.h>
#include <strings.h>

#define MAX_NAME_BYTES 192
/* A Galera member executes a comment with this version. */
#define GALERA_COMMENT_VERSION 99997
#define DELETE_CHARACTER 127

typedef struct { char *start, *end; } token;
typedef struct { char database[MAX_NAME_BYTES + 1], name[MAX_NAME_BYTES + 1]; } table_name;

typedef struct
{
  char *end;             /* the end of the query */
  long version;          /* the server's version, such as 110809 */
  int backslash_escapes; /* a backslash in a string is known to be an escape character */
  int ascii_trail_bytes; /* the second byte of a character may look like punctuation, as in Shift JIS */
  int quoted_strings;    /* double quotes are known to enclose a string, not a name */
  int is_mode_known;     /* backslash_escapes and quoted_strings are also certain if they are 0 */
  int keeps_comment_end; /* the end of an executable comment is two symbols, instead of a space */
} query;

static inline int is_digit(char c)
{
  return c >= '0' && c <= '9';
}

static inline int in_word(unsigned char c)
{
  return c > 127 || c == '_' || c == '$' || is_digit(c) || ((c | 32) >= 'a' && (c | 32) <= 'z');
}

/* A bracket quotes a name if sql_mode includes MSSQL, and is a syntax error otherwise. */
static inline int is_quote(char c)
{
  return c == '\'' || c == '"' || c == '`' || c == '[';
}

static inline int starts(const char *p, const char *end, const char *text)
{
  return (size_t) (end - p) >= strlen(text) && !strncasecmp(p, text, strlen(text));
}

/* Returns the start of a comment's content if the server executes that content; otherwise NULL. */
static inline char *executed_content(const query *q, char *comment)
{
  int mariadb_only = q->end - comment > 3 && comment[2] == 'M' && comment[3] == '!', digits = 0;
  char *content;
  long version = 0;
  if (!mariadb_only && !starts(comment, q->end, "/*!")) return NULL;
  content = comment + 3 + mariadb_only;
  for (; digits < 6 && content + digits < q->end && is_digit(content[digits]); digits++) version = 10 * version + content[digits] - '0';
  if (digits < 5) return content;
  if (version == GALERA_COMMENT_VERSION) return content + digits;
  /* MariaDB skips comments for its own later versions, and for MySQL 5.7 and later. */
  return version <= q->version && (version < 50700 || version > 99999 || mariadb_only) ? content + digits : NULL;
}

/* Other quotes may enclose a name, in which a backslash is an ordinary character. */
static inline int has_escapes(const query *q, char quote)
{
  return q->backslash_escapes && (quote == '\'' || (quote == '"' && q->quoted_strings));
}

/* Returns the end of the quoted text that begins at `start`, or NULL if that end is not certain. */
static inline char *end_of_quoted(const query *q, char *start)
{
  char quote = *start == '[' ? ']' : *start;
  for (char *p = start + 1; (p = memchr(p, quote, q->end - p)); p++)
  {
    char *backslashes = p;
    while (backslashes[-1] == '\\') backslashes--;
    /* In some character sets, the first backslash would be the second byte of a character. */
    if (backslashes < p && (unsigned char) backslashes[-1] > 127 && q->ascii_trail_bytes) return NULL;
    if ((p - backslashes) % 2 && has_escapes(q, quote)) continue;
    if ((p - backslashes) % 2 && !q->is_mode_known) return NULL;
    if (p + 1 < q->end && p[1] == quote) p++; /* a doubled quote stands for itself */
    else return p + 1;
  }
  return NULL;
}

static inline int begins_line_comment(const char *p, const char *end)
{
  return *p == '#' || (*p == '-' && starts(p, end, "--") && (p + 2 == end || (unsigned char) p[2] <= ' ' || p[2] == DELETE_CHARACTER));
}

/* Returns the start of the next token, or the end of the query. Returns NULL if the end of a comment is not certain. */
static inline char *skip_comments(const query *q, char *p)
{
  char *start, *end = q->end;
  while (p < end)
  {
    if ((unsigned char) *p <= ' ') p++;
    else if (*p == '*' && starts(p, end, "*/") && !starts(p, end, "*/*") && !q->keeps_comment_end) p += 2;
    else if (*p == '/' && starts(p, end, "/*"))
    {
      int nests = starts(p, end, "/*!") || starts(p, end, "/*M!");
      if ((start = executed_content(q, p))) { p = start; continue; }
      for (p += 2; p < end && !(*p == '*' && starts(p, end, "*/")); p++)
        if (nests && starts(p, end, "/*")) return NULL;
      if (p < end) p += 2;
    }
    else if (begins_line_comment(p, end))
      while (p < end && *p != '\n') p++;
    else break;
  }
  return p;
}

/* Returns the next word, quoted text or symbol. The token is empty at the end of the query. */
static inline token next(const query *q, char *p)
{
  char *start, *end = q->end;
  token none = {end, end};
  if (!(p = skip_comments(q, p)) || p == end) return none;
  start = p++;
  if (is_quote(*start))
  {
    if (!(p = end_of_quoted(q, start))) return none;
  }
  else if (in_word(*start))
    while (p < end && in_word(*p)) p++;
  return (token) {start, p};
}

static inline int is(token t, const char *word)
{
  return (size_t) (t.end - t.start) == strlen(word) && starts(t.start, t.end, word);
}

static inline token unquoted(token t)
{
  return t.end - t.start > 1 && is_quote(*t.start) ? (token) {t.start + 1, t.end - 1} : t;
}

static inline size_t length_of(token t)
{
  return t.end - t.start;
}

static inline int is_empty(token t)
{
  return t.start == t.end;
}

static inline int is_name(token t)
{
  return !is_empty(t) && (is_quote(*t.start) || in_word(*t.start));
}

/* Copies a name without its quotes, in which a doubled quote stands for itself. Returns 0 if it does not fit. */
static inline int copy_unquoted(token t, char *name, size_t size)
{
  token content = unquoted(t);
  char *last = name + size - 1;
  for (char *p = content.start; p < content.end; p++)
  {
    if (name == last) return 0;
    *name++ = *p;
    if (content.end < t.end && *p == *content.end) p++;
  }
  *name = 0;
  return 1;
}

static inline int is_any(token t, const char *const *words)
{
  for (; *words; words++)
    if (is(t, *words)) return 1;
  return 0;
}

#define IS_ANY(t, ...) is_any(t, (const char *const[]) {__VA_ARGS__, NULL})

static inline token after(const query *q, token t)
{
  return next(q, t.end);
}

/* Overwrites the tokens of a text with spaces. The comments stay, because an executable comment can begin or end between the tokens. */
static inline void erase(const query *q, token text)
{
  for (token t = next(q, text.start); t.start < text.end; t = after(q, t))
    memset(t.start, ' ', (t.end < text.end ? t.end : text.end) - t.start);
}

/* Ignores the case, and also searches in quotes and comments. */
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
