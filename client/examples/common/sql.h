/* SQLite, with JSON for parameters and rows. A program has one database. It dies on every error, and SQLite then rolls
 * back the open transaction.
 *
 * @format and what follows are as for json_pack(). An array fills "?" in order, and an object fills ":name":
 *     sql_run("DELETE FROM keys WHERE key = ?", "[s]", key);
 *     sql_run("INSERT INTO sales VALUES (:order_id, :amount)", "O", order);
 * @statement must be a string literal, because it is prepared once and then found by its address. */
#ifndef EXAMPLES_SQL_H
#define EXAMPLES_SQL_H

#include <jansson.h>

/* Opens the file and runs @schema. With a NULL @schema the database is read-only. */
void sql_open(const char *path, const char *schema);
/* Returns the number of changed rows. @format may be NULL. */
int sql_run(const char *statement, const char *format, ...);
/* Returns an array of objects. The caller owns it. */
json_t *sql_rows(const char *statement, const char *format, ...);
/* Returns the first row, or NULL. The caller owns it. */
json_t *sql_row(const char *statement, const char *format, ...);
void sql_begin(void);
void sql_commit(void);

#endif
