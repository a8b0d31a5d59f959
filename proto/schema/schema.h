/* Schemas of records: parse them, write them in one form, and compare two of them. The node judges schemas with it, and
 * the client shows records with it.
 *
 * Pure and slow: a schema of 1 MiB takes tens of milliseconds, so the node calls it on worker threads. A parsed schema
 * belongs to one thread at a time. Nothing that a schema names is ever fetched. */
#ifndef CAIRN_SCHEMA_H
#define CAIRN_SCHEMA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define SCHEMA_TEXT_MAX_BYTES (1u << 20)
#define SCHEMA_DEPTH_MAX 100          /* types inside types in one text */
#define SCHEMA_REFERENCES_MAX 1000    /* schemas that one schema refers to, directly or through others */
#define SCHEMA_COMPARE_DEPTH_MAX 1000 /* types inside types, also through their names */
#define SCHEMA_PROBLEMS_MAX 20        /* reported of one comparison */

/* The numbers stand in replicated commands. */
enum schema_format { SCHEMA_AVRO = 1, SCHEMA_PROTOBUF = 2, SCHEMA_JSON = 3 };

/* "AVRO", as in the REST API; NULL: there is no such format. */
const char *schema_format_name(uint32_t format);
uint32_t schema_format_named(const char *name); /* 0: there is no such format */
/* The format of a schema file, by the extension .avsc or .proto, or else by @text. @file_name may be NULL. */
enum schema_format schema_detect(const char *file_name, const char *text);
/* Why @text does not seem to hold a schema of the detected @format, even if it parses as one. NULL: it may hold one. */
const char *schema_why_absent(enum schema_format format, const char *text);

struct schema;

struct schema_source {
    const char *name; /* by which other schemas refer to it */
    const char *text; /* need not end with a NUL */
    size_t size;
};

/* Parse the last of @sources. The ones before it are the schemas that it refers to, each after those that it needs
 * itself. @strict: refuse also what older registries let pass, as is right for new schemas. The texts are not needed
 * any more afterwards.
 * Errors: ERR_INVALID with @errmsg: what is wrong, and where; ERR_TOO_BIG with @errmsg; ERR_NOMEM. */
int schema_parse(enum schema_format format, const struct schema_source *sources, uint32_t n, bool strict,
                 struct schema **out, char *errmsg) MUST_USE;
void schema_free(struct schema *s); /* NULL is allowed */
/* Makes schema_check() accept what the rules in @contract encrypt. That is a JSON object with "metadata" and "ruleSet".
 * Call it at most once, before the first check. Errors: ERR_NOMEM. */
int schema_set_contract(struct schema *s, const char *contract) MUST_USE;

/* The full name of an Avro record or of the first Protobuf message, or the title of a JSON Schema. NULL: it has none. */
const char *schema_record_name(const struct schema *s);
/* Such names of all records that a value can be or contain. Each ends with a NUL, and an empty one ends the list. The
 * caller frees *out. Errors: ERR_NOMEM. */
int schema_record_names(const struct schema *s, char **out, size_t *size) MUST_USE;
bool schema_is_edition(const struct schema *s); /* Protobuf with "edition" in place of "syntax" */

enum schema_form {
    SCHEMA_PLAIN,      /* schemas that differ only in layout have the same text */
    SCHEMA_NORMALIZED, /* the order of attributes, or of Protobuf's fields and imports, does not matter either */
    SCHEMA_RESOLVED    /* plain; in Avro with the definitions of the types that it refers to */
};

/* Write @s as text. The caller frees *out. Errors: ERR_NOMEM. */
int schema_print(struct schema *s, enum schema_form form, char **out, size_t *size) MUST_USE;
/* The same without Protobuf's json_name, as releases up to 0.3.0 stored it. Errors: ERR_NOT_FOUND it has none. */
int schema_print_without_json_names(struct schema *s, enum schema_form form, char **out, size_t *size) MUST_USE;

/* Write a schema's text in the form that some clients read: Protobuf's file descriptor in base64. The caller frees
 * *out. Errors: ERR_INVALID the format has no other form, or the text is none of schema_print(); ERR_NOMEM. */
int schema_serialize(enum schema_format format, const char *text, size_t size, char **out, size_t *out_size) MUST_USE;

/* Turn a record into JSON for people, and JSON into a record. Both without the schema's id in front. The caller frees
 * *out. Errors: ERR_MALFORMED the input does not fit the schema; ERR_TOO_BIG it exceeds record_limits.h; ERR_NOMEM. */
int schema_decode(struct schema *s, const void *bytes, size_t size, char **out, size_t *out_size) MUST_USE;
/* On an error, @errmsg names the field and what was expected. On success it is empty, or a warning that names the part
 * of a JSON Schema that cannot be checked. */
int schema_encode(struct schema *s, const char *text, size_t size, char **out, size_t *out_size, char *errmsg) MUST_USE;

/* The work of all encoding with @s so far, in steps of about 100 ns, so that a caller can limit it for many records. */
size_t schema_steps(const struct schema *s);

/* How Avro values appear in JSON. The other formats look the same in the first two views. */
enum schema_view {
    SCHEMA_VIEW_READABLE, /* that of schema_decode(): logical types as dates, decimals and so on */
    SCHEMA_VIEW_RAW,      /* logical types as their underlying types, and no value of a union is wrapped */
    /* For conditions on fields; it cannot be encoded again. No value of a union is wrapped, decimals are numbers, and a
     * date or time is its number directly followed by its text, as in 19000"2022-01-08". Protobuf includes the
     * fields that have their default value. */
    SCHEMA_VIEW_SEARCH,
    /* Only for encoding: the JSON encoding of Avro's specification. The readable form is accepted too where it cannot
     * be mistaken for that, and what could mean two values is refused. */
    SCHEMA_VIEW_STANDARD,
    SCHEMA_VIEW_STRICT_DECIMALS /* the same, but a string for a decimal is its digits, and never its bytes */
};

/* Releases up to 0.3.0 wrote Avro's length in front of a value whose whole schema is "bytes". Any value can begin like
 * its own length, so some records can be read both ways. This decides for those. */
enum avro_bytes { AVRO_BYTES_GUESS, AVRO_BYTES_WITH_LENGTH, AVRO_BYTES_WITHOUT_LENGTH };

/* Errors: those of schema_decode(). */
int schema_decode_with(struct schema *s, enum schema_view view, enum avro_bytes form, const void *bytes, size_t size,
                       char **out, size_t *out_size) MUST_USE;
bool schema_reads_both_ways(const struct schema *s, enum schema_view view, const void *bytes, size_t size);
/* With AVRO_BYTES_GUESS. */
int schema_decode_as(struct schema *s, enum schema_view view, const void *bytes, size_t size, char **out,
                     size_t *out_size) MUST_USE;
int schema_encode_as(struct schema *s, enum schema_view view, const char *text, size_t size, char **out,
                     size_t *out_size, char *errmsg) MUST_USE;

/* A record without the schema's id. Protobuf's path to the message stands before the message, or apart from it. */
struct schema_record {
    const uint8_t *bytes;
    size_t size;
    const uint8_t *path; /* NULL: not apart */
    size_t path_size;
    struct record_budget *budget; /* record_limits.h; NULL: only the limits of one record apply */
};
struct schema_fault {
    const char *what;  /* static, or @text */
    const char *field; /* belongs to the schema; NULL: the record as a whole */
    char text[ERRMSG_SIZE];
    size_t steps; /* that the check has taken, also if it passed; see schema_steps() */
};
/* Check that a record is valid under @s. It is fast, and several threads may do it with one schema. A record that needs
 * a part of JSON Schema that cannot be checked is not valid. Errors: ERR_MALFORMED with @fault; ERR_NOMEM. */
int schema_check(const struct schema *s, const struct schema_record *record, struct schema_fault *fault) MUST_USE;

/* Why records of one schema cannot be read with another one. */
struct schema_problem {
    const char *rule; /* Confluent's word for it, for programs; static */
    char *text;       /* what, where, and what to do instead, for people */
};

struct schema_problems {
    struct schema_problem items[SCHEMA_PROBLEMS_MAX];
    uint32_t n;
};

/* Check whether a program with schema @reader can read all records that were written with @writer. If not, the reasons
 * are added to @problems. @reader_is_new: which of the two is the one that can still be changed; the advice is for its
 * author. Errors: ERR_TOO_BIG the schemas are too large to be compared; ERR_NOMEM. */
int schema_compare(struct schema *reader, struct schema *writer, bool reader_is_new,
                   struct schema_problems *problems) MUST_USE;
void schema_problems_close(struct schema_problems *problems);

#endif
