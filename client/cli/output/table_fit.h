/* Prints a table within the width of a terminal. */
#ifndef CAIRN_CLI_TABLE_FIT_H
#define CAIRN_CLI_TABLE_FIT_H

#include <stdbool.h>
#include <stddef.h>

#define TABLE_COLUMNS_MAX 16

struct table_texts {
    const char *const *titles;
    const char *alignment; /* as for table_new() */
    char *const *cells;    /* row by row */
    size_t count;
};

/* False: a name is too long, or out of memory, and nothing was printed. */
bool table_fit_print(const struct table_texts *table, size_t screen);

#endif
