/* Records whose keys or values are written with a schema; see proto/schema/schema_id.h. */
#ifndef CAIRN_CLI_CODED_H
#define CAIRN_CLI_CODED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/schema/schema.h"

struct cairn_record;
struct cli;
struct coded;
struct command;
struct schema_payload;

/* The option --avro-bytes, for the char * @member of a command's arguments. */
#define ARG_AVRO_BYTES(type, member)                                                                                   \
    {"avro-bytes", 0, ARG_TEXT, offsetof(type, member), "with-length|without-length",                                  \
     "like --schema, and read ambiguous values of the Avro schema \"bytes\" with or without a length prefix"}
/* Parse its @value, which may be NULL. Returns an exit code; an error was printed. */
int coded_parse_avro_bytes(const struct command *command, const char *value, enum avro_bytes *out);

/* @raw_avro: see SCHEMA_VIEW_RAW. NULL: out of memory. */
struct coded *coded_new(struct cli *cli, bool raw_avro, enum avro_bytes avro_bytes);
void coded_free(struct coded *c);

enum coded_part { CODED_KEY, CODED_VALUE };

/* Whether the key or the value of @record names a schema. */
bool coded_payload(struct cairn_record record, bool key, struct schema_payload *out);
/* Replace the key and the value of @record by JSON, which is valid until the next call. A part stays as it is if it is
 * @decoded already, names no schema, or cannot be decoded. */
void coded_read(struct coded *c, const char *topic, int32_t partition, struct cairn_record *record,
                const bool decoded[2]);
/* The JSON of a key in @topic, which the caller frees. NULL: it cannot be decoded. */
char *coded_decode_key(struct coded *c, const char *topic, const struct schema_payload *key, size_t *size);
/* Print how many records could not be decoded, if any, and whether one can be read in two ways.
 * Unless it is @final, only the first time. */
void coded_report(struct coded *c, bool final);

#define CODED_WHY_SIZE 320

/* Use the latest schema of @subject for @part in coded_write(). Borrows @subject. Returns an exit code; an error was
 * printed. */
int coded_use(struct coded *c, enum coded_part part, const char *subject);
int coded_use_version(struct coded *c, enum coded_part part, const char *subject, const char *number); /* likewise */
/* Whether @part may be encoded for @topic: Cairn runs no rules, so the destination may only have conditions, which get
 * a warning. If not, the reason was printed. It asks the cluster if its last check of @topic is a second old. */
bool coded_allows(struct coded *c, enum coded_part part, const char *topic);
/* Replace the JSON at *bytes by its encoding, which is valid until the next call for the same part. Null, and a part
 * without a schema, stay as they are. False, with @why: it does not fit the schema. */
bool coded_write(struct coded *c, enum coded_part part, const void **bytes, size_t *size, char why[CODED_WHY_SIZE]);
/* A key from coded_write() with the length that releases up to 0.3.0 wrote for the Avro schema "bytes". Updates *@size;
 * the caller frees the result. NULL: that would be read as another key. */
void *coded_old_key(const struct coded *c, const void *bytes, size_t *size);

#endif
