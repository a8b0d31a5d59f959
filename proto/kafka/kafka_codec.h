/* Encodes and decodes all Kafka messages, using the tables that generate.py creates. Use the typed functions of the
 * generated messages/<api>.h, which include this file. */
#ifndef CAIRN_KAFKA_CODEC_H
#define CAIRN_KAFKA_CODEC_H

#include <string.h>

#include "proto/base/arena.h"
#include "proto/base/cursor.h"
#include "proto/base/err.h"
#include "proto/kafka/kafka_schema.h"

#define KAFKA_STRING_SIZE_MAX 32767 /* bytes; Kafka's own limit, also for the compact encoding */
/* The limit of the arena for one decoded request. It counts only arrays; strings and records stay in the receive
 * buffer. */
#define KAFKA_ARENA_SIZE_MAX (8u << 20) /* bytes */

/* Records that are not copied into an encoded message, but sent from their own memory. They belong before byte
 * @position of the encoded bytes. */
struct kafka_splice {
    size_t position;
    struct kafka_bytes bytes;
};

struct kafka_splices {
    struct kafka_splice *items; /* the caller's array */
    uint32_t count;             /* sorted by position */
    uint32_t count_max;
};

/* Decode a message of @version from @c, which then points after it. The caller decides whether more bytes may follow.
 * Strings, bytes and records in @out point into @c's bytes; arrays are in the arena. Fields that @version does not have
 * get their defaults; unknown tagged fields are skipped. After an error @out must not be used.
 * Errors: ERR_MALFORMED; ERR_TOO_BIG a string or the arena's limit; ERR_NOMEM; ERR_VERSION the message has no such
 * version. */
int kafka_decode(const struct kafka_message *message, struct cursor *c, int16_t version, struct arena *arena,
                 void *out) MUST_USE;

/* Encode @in in @version. A field that @version does not have is left out if it has its default value or is ignorable.
 * Errors: ERR_VERSION such a field is neither, or @version cannot encode a null, or the message has no such version;
 * ERR_TOO_BIG a string longer than KAFKA_STRING_SIZE_MAX; ERR_INVALID a negative length; ERR_BUFFER_FULL @w is full. */
int kafka_encode(const struct kafka_message *message, struct writer *w, int16_t version, const void *in) MUST_USE;

/* The same, but records are not copied; @splices says where they belong. If @splices is full, the other records are
 * copied. */
int kafka_encode_spliced(const struct kafka_message *message, struct writer *w, int16_t version, const void *in,
                         struct kafka_splices *splices) MUST_USE;

/* The number of bytes that kafka_encode() writes if it succeeds. */
size_t kafka_size(const struct kafka_message *message, int16_t version, const void *in);

/* The same without the bytes of records: the size for kafka_encode_spliced() if there are enough splices. */
size_t kafka_size_spliced(const struct kafka_message *message, int16_t version, const void *in);

/* The first error_code in a response, or in one of its parts, that is not 0. 0: there is none. */
int16_t kafka_first_error(const struct kafka_struct *s, int16_t version, const void *in);

/* Set every field to its default. Use the generated, typed kafka_..._init() instead. */
void kafka_struct_init(const struct kafka_struct *s, void *out);

/* A Kafka string that points to the C string; NULL becomes null. */
static inline struct kafka_string kafka_string(const char *text)
{
    struct kafka_string s = {text, text == NULL ? -1 : (int32_t)strlen(text)};
    return s;
}

static inline bool kafka_string_equal(struct kafka_string a, struct kafka_string b)
{
    return a.length == b.length && (a.length <= 0 || memcmp(a.data, b.data, (size_t)a.length) == 0);
}

#endif
