/* What the demonstrations need around the systems: customers, merchants, and a look at the groups. */
#ifndef EXAMPLES_DEMO_H
#define EXAMPLES_DEMO_H

#include <jansson.h>
#include <stdio.h>

/* Writes and flushes a line of JSON, or dies. */
void write_line(FILE *file, const json_t *line);
void send_start(void);

#endif
