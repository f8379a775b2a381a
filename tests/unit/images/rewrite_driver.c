/* Exposes the plugin's rewrite() to Python, and fuzzes it if compiled as a program: rewrite_driver SEED ROUNDS */
#include <stdlib.h>
#include "query_rewrite.h"

static int is_temporary(void *thd, const table_name *table)
{
  return !strcmp(table->name, "scratch");
}

void rewrite_query(char *text, long length, int privileged, int backslash_escapes, int ascii_trail_bytes)
{
  char database[] = "app";
  query q = {text + length, 110809, backslash_escapes, ascii_trail_bytes};
  context session = {{database, database + 3}, ",app.kept,", privileged, is_temporary, NULL};
  statement s = read_statement(&q, text);
  rewrite(&q, &session, &s);
}

static const char *fragments[] = {
  "CREATE ", "ALTER ", "TABLE ", "CREATE TABLE t ", "CREATE DEFINER=", "USE ", "IF ", "OR ", "ALGORITHM", "DEFINER", "CURRENT_USER",
  "ENGINE", "=", "MyISAM", "Aria", "ENGINE=Aria", "ROW_FORMAT", "FIXED", "TRANSACTIONAL", "0", "PARTITION ", "SELECT ", "mysql",
  "kept", "root", "@", ".", ";", "(", ")", "'", "\"", "`", "\\", "/*", "/*!", "/*M!", "*/", "*", "50017", "999999", "#", "-- ", "--",
  "\n", " ", "\xe9", "[", "]", "sql_mode",
};

/* Prints the number of queries that were changed. Each query has its own allocation, so that the sanitizer sees any overrun. */
int main(int argc, char **argv)
{
  long changed = 0;
  srand(atoi(argv[1]));
  for (long round = atol(argv[2]); round; round--)
  {
    char original[2048] = "", *text;
    size_t length;
    for (int count = rand() % 24; count; count--) strcat(original, fragments[rand() % (sizeof fragments / sizeof *fragments)]);
    length = strlen(original);
    if (rand() % 8 == 0) memset(original + length, 'a', 500), length += 500;
    if (length && rand() % 4 == 0) original[rand() % length] = rand();
    if (length && rand() % 4 == 0) length = rand() % length;
    text = memcpy(malloc(length), original, length);
    rewrite_query(text, length, 0, round & 1, round & 2);
    for (size_t i = 0; i < length; i++)
      if (text[i] != original[i] && !strchr(" " NO_EFFECT, text[i])) abort();
    changed += memcmp(text, original, length) != 0;
    free(text);
  }
  printf("%ld\n", changed);
}
