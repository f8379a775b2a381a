/* Exposes the analysis of schema changes to Python, and fuzzes it if compiled as a program: ddl_driver SEED ROUNDS */
#include <stdio.h>
#include <stdlib.h>
#include "ambiguous_text.h"
#include "grant_syntax.h"
#include "zoned_columns.h"

static int has_column(void *table, token name)
{
  return is(name, "old");
}

static int has_counter(void *table, token except)
{
  return !is(except, "old");
}

static query query_of(char *text, long length)
{
  return (query) {text + length, 101119, 1, 0, 0};
}

int effect(char *text, long length)
{
  query q = query_of(text, length);
  statement s = read_statement(&q, text);
  return effect_on_rows(&q, &s, &(altered_table) {has_column, has_counter});
}

int schedule_differs(char *text, long length)
{
  query q = query_of(text, length);
  statement s = read_statement(&q, text);
  return has_member_schedule(&q, &s);
}

int is_unreplicated(char *text, long length)
{
  query q = query_of(text, length);
  statement s = read_statement(&q, text);
  return find_unreplicated(&q, &s, 0) != NULL;
}

int is_zoned(char *text, long length)
{
  query q = query_of(text, length);
  statement s = read_statement(&q, text);
  return stores_zoned_column(&q, &s, &(zoned_table) {has_column, has_column, is(s.verb, "ALTER") ? text : NULL, 1});
}

int remove_waits(char *text, long length)
{
  query q = query_of(text, length);
  return erase_wait_clauses(&q, text);
}

int can_read(char *text, long length)
{
  query q = query_of(text, length);
  q.ascii_trail_bytes = 1;
  return is_readable(&q, (token) {text, q.end}, 0);
}

int is_cut(char *text, long length)
{
  query q = query_of(text, length);
  return has_half_comment(&q, (token) {text, q.end});
}

/* Returns 1 for a grant on a routine, 0 for another grant of privileges, or -1 if the statement has an unexpected form. */
int grants_on_routine(char *text, long length)
{
  query q = query_of(text, length);
  grant g;
  char name[8];
  if (!read_grant(&q, next(&q, text), 0, &g)) return -1;
  copy_unquoted(g.name, name, sizeof name);
  return !is_empty(g.kind);
}

static const char *fragments[] = {
  "ALTER TABLE t ", "CREATE ", "EVENT ", "SET STATEMENT ", "FOR ", "ADD ", "ADD c INT DEFAULT ", "MODIFY ", "CHANGE ", "DROP ", "SERIAL ", "COLUMN ", "IF ", "DEFAULT ",
  "UUID", "RAND", "SCHEDULE ", "EVERY ", "PARTITION BY ", "SELECT ", "DISCARD ", "(", ")", ",", ".", "@", ";", "'", "\"", "`", "\\", "/*!",
  "/*", "*/", "#", "\n", "\xe9", "WAIT ", "1", "e", "+", "0x", "GRANT ALL ON t TO ", "ON ", "TO ", "IDENTIFIED ", "WITH ", "*",
  "c TIMESTAMP ", "AS (", "c) STORED ",
};

/* Prints the number of findings. Each statement has its own allocation, so that the sanitizer sees any overrun. */
int main(int argc, char **argv)
{
  long findings = 0;
  srand(atoi(argv[1]));
  for (long round = atol(argv[2]); round; round--)
  {
    char original[1024] = "", *text;
    size_t length;
    for (int count = rand() % 16; count; count--) strcat(original, fragments[rand() % (sizeof fragments / sizeof *fragments)]);
    length = strlen(original);
    if (length && rand() % 4 == 0) length = rand() % length;
    text = memcpy(malloc(length), original, length);
    findings += !!effect(text, length) + schedule_differs(text, length) + is_unreplicated(text, length) + remove_waits(text, length);
    findings += is_zoned(text, length) + can_read(text, length) + is_cut(text, length) + (grants_on_routine(text, length) >= 0);
    free(text);
  }
  printf("%ld\n", findings);
}
