/* Records whose keys or values are written with a schema: a zero byte, the schema's id, and the encoded value. */
#ifndef CAIRN_CLI_CODED_H
#define CAIRN_CLI_CODED_H

#include <stdbool.h>
#include <stddef.h>

struct cli;
struct coded;

/* @raw_avro: see SCHEMA_VIEW_RAW. NULL: out of memory. */
struct coded *coded_new(struct cli *cli, bool raw_avro);
void coded_free(struct coded *c);

enum coded_part { CODED_KEY, CODED_VALUE };

/* Replace *bytes by JSON, which is valid until the next call for the same part. Other bytes, and those whose schema is
 * not known, stay as they are. */
void coded_read(struct coded *c, enum coded_part part, const void **bytes, size_t *size);

#define CODED_WHY_SIZE 320

/* Use the latest schema of @subject for @part in coded_write(). Returns an exit code; an error was printed. */
int coded_use(struct coded *c, enum coded_part part, const char *subject);
/* Replace the JSON at *bytes by its encoding, which is valid until the next call for the same part. Null, and a part
 * without a schema, stay as they are. False, with @why: it does not fit the schema. */
bool coded_write(struct coded *c, enum coded_part part, const void **bytes, size_t *size, char why[CODED_WHY_SIZE]);

#endif
