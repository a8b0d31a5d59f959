/* A file of JSON lines in which each "id" occurs once, whenever the program is killed. The line is both the effect and
 * the memory of it, so they cannot disagree. All ids stay in memory. A program has one journal. */
#ifndef EXAMPLES_JOURNAL_H
#define EXAMPLES_JOURNAL_H

#include <jansson.h>
#include <stdbool.h>

void journal_open(const char *path);
bool journal_has(const char *id);
/* Takes @line, and appends it unless its id is there already. */
void journal_add(json_t *line);
/* Makes the lines durable. Call this before their offsets are committed. */
void journal_sync(void);

#endif
