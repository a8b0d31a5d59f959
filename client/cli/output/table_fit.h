/* Prints a table within the width of a terminal. */
#ifndef CAIRN_CLI_TABLE_FIT_H
#define CAIRN_CLI_TABLE_FIT_H

#include <stdbool.h>
#include <stddef.h>

#define TABLE_COLUMNS_MAX 16

/* @titles and @alignment are those of table_new(). @texts has @count cells, row by row.
 * False: out of memory, and nothing was printed. */
bool table_fit_print(const char *const *titles, const char *alignment, char *const *texts, size_t count, size_t screen);

#endif
