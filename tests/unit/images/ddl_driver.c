/* Exposes the analysis of schema changes to Python, and fuzzes it if compiled as a program: ddl_driver SEED ROUNDS */
#include <stdio.h>
#include <stdlib.h>
#include "zoned_columns.h"

static int has_column(void *table, token name)
{
  return is(name, "old");
}

static query query_of(char *text, long length)
{
  return (query) {text + length, 101119, 1, 0, 0};
}

int effect(char *text, long length)
{
  query q = query_of(text, length);
  statement s = read_statement(&q, text);
  return effect_on_rows(&q, &s);
}

int schedule_differs(char *text, long length)
{
  query q = query_of(text, length);
  statement s = read_statement(&q, text);
  return has_member_schedule(&q, &s);
}

int is_refused_select(char *text, long length)
{
  query q = query_of(text, length);
  statement s = read_statement(&q, text);
  return replaces_with_query(&q, &s) || selects_into_computed_column(&q, &s);
}

int is_zoned(char *text, long length)
{
  query q = query_of(text, length);
  statement s = read_statement(&q, text);
  return stores_zoned_column(&q, &s, &(zoned_table) {has_column, has_column, is(s.verb, "ALTER") ? text : NULL, 1});
}

void remove_waits(char *text, long length)
{
  query q = query_of(text, length);
  erase_wait_clauses(&q, text);
}

int is_cut(char *text, long length)
{
  query q = query_of(text, length);
  return may_have_half_comment(q, (token) {text, q.end});
}

static const char *fragments[] = {
  "ALTER TABLE t ", "CREATE ", "EVENT ", "SET STATEMENT ", "FOR ", "ADD ", "ADD c INT DEFAULT ", "MODIFY ", "CHANGE ", "DROP ", "SERIAL ", "COLUMN ", "IF ", "DEFAULT ",
  "UUID", "RAND", "SCHEDULE ", "EVERY ", "PARTITION BY ", "SELECT ", "OR REPLACE TABLE ", "(", ")", ",", ".", "@", ";", "'", "\"", "`", "\\", "/*!",
  "/*", "*/", "#", "\n", "\xe9", "WAIT ", "1", "e", "+", "0x", "ON ", "TO ", "WITH ", "*",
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
    findings += !!effect(text, length) + schedule_differs(text, length) + is_refused_select(text, length);
    findings += is_zoned(text, length) + is_cut(text, length);
    remove_waits(text, length);
    free(text);
  }
  printf("%ld\n", findings);
}
