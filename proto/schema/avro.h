/* A parsed Avro schema. Shared by the files avro_*.c. */
#ifndef CAIRN_SCHEMA_AVRO_H
#define CAIRN_SCHEMA_AVRO_H

#include <jansson.h>

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#include "proto/base/arena.h"
#include "proto/base/cursor.h"
#include "proto/schema/schema.h"

#define AVRO_RECORD_DEPTH_MAX 200u /* values inside values */
#define AVRO_RECORD_STEPS_MAX 10000000u /* items can take no bytes at all */
#define AVRO_EXACT_DIGITS 15 /* a number with this many digits survives as a double */

enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_PRIMITIVES, /* how many kinds stand above */
    AVRO_RECORD = AVRO_PRIMITIVES,
    AVRO_ENUM,
    AVRO_FIXED,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION
};

extern const char *const avro_kind_names[]; /* "null", ... */

/* Strings belong to the schema's JSON or its arena. */
struct avro_names {
    uint32_t n;
    const char **items;
};

struct avro_field {
    const char *name;
    struct avro_type *type;
    struct avro_names aliases;
    const json_t *json;
    const json_t *value; /* the default; NULL: none */
    UT_hash_handle hh;   /* in avro_type.by_name */
};

struct avro_symbol {
    const char *name;
    UT_hash_handle hh; /* in avro_type.symbols_by_name */
};

struct avro_type {
    enum avro_kind kind;
    uint32_t n;                /* of the fields, symbols or branches */
    const char *name;          /* full name; NULL: the type has none */
    const char *name_short;    /* its last part */
    struct avro_names aliases; /* full names */
    const json_t *json;        /* the object that defines the type; NULL: a plain word or a union */
    const struct avro_logical *logical; /* NULL: it has no logical type */
    struct avro_field *fields;
    struct avro_field *fields_by_name;
    struct avro_symbol *symbols;
    struct avro_symbol *symbols_by_name;
    const char *symbol_default; /* NULL: none */
    struct avro_type **branches;
    struct avro_type *items; /* of an array or map */
    int64_t size;            /* of a fixed, in bytes */
    uint32_t source;         /* the text that defines it */
    uint32_t in_union;       /* the last union that was found to have it */
    bool open;               /* the parser has not seen all its fields */
    bool printed;            /* the text that is being written has its definition */
    UT_hash_handle hh;       /* in avro.names */
    struct avro_type *next;  /* in avro.types */
};

struct avro {
    struct arena arena;
    json_t **texts;
    uint32_t n_texts;
    struct avro_type primitives[AVRO_PRIMITIVES];
    struct avro_type *root;
    struct avro_type *names; /* all that have one */
    struct avro_type *types; /* records and enums, whose hash tables must be freed */
};

int avro_parse(const struct schema_source *sources, uint32_t n, bool strict, struct avro **out, char *errmsg) MUST_USE;
void avro_free(struct avro *a);
int avro_print(struct avro *a, enum schema_form form, char **out, size_t *size) MUST_USE;
int avro_compare(struct avro *reader, struct avro *writer, bool reader_is_new,
                 struct schema_problems *problems) MUST_USE;
/* Errors: ERR_MALFORMED the record or the JSON does not fit the schema; ERR_TOO_BIG; ERR_NOMEM. */
int avro_decode(const struct avro *a, const void *bytes, size_t size, enum schema_view view, enum avro_bytes form,
                char **out, size_t *out_size) MUST_USE;
bool avro_reads_both_ways(const struct avro *a, const void *bytes, size_t size, enum schema_view view);
int avro_encode(const struct avro *a, const char *text, size_t size, enum schema_view view, char **out,
                size_t *out_size, size_t *steps, char *errmsg) MUST_USE; /* adds its work to *@steps */
bool avro_check(const struct avro *a, const struct schema_record *record, struct schema_fault *fault);
/* Whether avro_encode() would take @text, the JSON of a value in @branch of the union @t, for another value unless it
 * is wrapped in the name of its type. Adds its work to *@steps, and is true once that exceeds the limit. */
bool avro_needs_wrapping(const struct avro_type *t, uint32_t branch, const char *text, size_t size, size_t *steps);

/* The logical type that the attributes of @t name. NULL: none, or one that is unknown or invalid. */
const struct avro_logical *avro_logical_of(const struct avro_type *t);
/* Why @t is not the decimal that its attributes declare. NULL: it is, or they declare none. */
const char *avro_decimal_fault(const struct avro_type *t);
/* For a type that has one. False: nothing was read or written, and the value must be shown as the underlying type. */
bool avro_logical_print(const struct avro_type *t, struct cursor *from, FILE *out);
bool avro_is_decimal(const struct avro_type *t);
/* Whether @bytes, without their length, are a number of the decimal type @t. */
bool avro_decimal_holds(const struct avro_type *t, const uint8_t *bytes, size_t size);
/* False: @value is not what avro_logical_describe() says. */
bool avro_logical_write(const struct avro_type *t, const json_t *value, FILE *out);
void avro_logical_describe(const struct avro_type *t, char *out, size_t size);

/* Confluent's serializers write a value of the schema "bytes", with or without a logical type, without its length. */
static inline bool avro_is_bare_bytes(const struct avro *a)
{
    return a->root->kind == AVRO_BYTES;
}

/* What Avro's JSON encoding calls a branch of a union. */
static inline const char *avro_name_of(const struct avro_type *t)
{
    return t->name != NULL ? t->name : avro_kind_names[t->kind];
}

static inline void avro_write_long(FILE *out, int64_t number)
{
    uint64_t value = (uint64_t)number << 1 ^ (uint64_t)(number >> 63);
    while (value >= 0x80) {
        putc((int)(value & 0x7f) | 0x80, out);
        value >>= 7;
    }
    putc((int)value, out);
}

static inline int64_t avro_read_long(struct cursor *c)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte = cursor_u8(c);
        value |= (uint64_t)(byte & 0x7f) << shift;
        if ((byte & 0x80) == 0) {
            return (int64_t)(value >> 1 ^ (0 - (value & 1)));
        }
    }
    c->failed = true;
    return 0;
}

#endif
