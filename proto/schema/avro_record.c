/* Turns Avro's binary records into JSON for people, and back. Unlike Avro's own JSON, a value of a union stands there
 * without the name of its type. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/cursor.h"
#include "proto/schema/avro.h"
#include "proto/schema/json_printer.h"

#define STEPS_MAX 10000000u /* items can take no bytes at all */

struct coding {
    struct cursor from;
    struct json_printer to;
    FILE *out;
    uint32_t steps;
    unsigned depth;
};

/* ---- to JSON ----------------------------------------------------------------------------------------------------- */

static bool read_value(struct coding *c, const struct avro_type *t);

/* Bytes as text: each one is the character with its number. */
static bool read_bytes(struct coding *c, int64_t size, bool is_text)
{
    const uint8_t *bytes = size < 0 ? NULL : cursor_bytes(&c->from, (size_t)size);
    json_t *json;
    char *wide;
    size_t n = 0;
    if (bytes == NULL && size != 0) {
        return false;
    }
    json = is_text ? json_stringn((const char *)bytes, (size_t)size) : NULL;
    if (json == NULL) {
        wide = malloc(2 * (size_t)size + 1);
        for (int64_t i = 0; i < size && wide != NULL; i++) {
            if (bytes[i] >= 0x80) {
                wide[n++] = (char)(0xc0 | bytes[i] >> 6);
            }
            wide[n++] = (char)(bytes[i] >= 0x80 ? 0x80 | (bytes[i] & 0x3f) : bytes[i]);
        }
        json = wide == NULL ? NULL : json_stringn(wide, n);
        free(wide);
    }
    if (json != NULL) {
        json_printer_value(&c->to, json);
    }
    json_decref(json);
    return json != NULL;
}

static void print_number(struct coding *c, double value, bool single)
{
    char text[40];
    for (int digits = 1; digits <= 17; digits++) {
        snprintf(text, sizeof text, "%.*g", digits, value);
        if (single ? strtof(text, NULL) == (float)value : strtod(text, NULL) == value) {
            break;
        }
    }
    fprintf(c->to.f, strpbrk(text, "ni") != NULL ? "\"%s\"" : "%s", text); /* "nan" and "inf" are no JSON */
}

static bool read_record(struct coding *c, const struct avro_type *t)
{
    putc('{', c->to.f);
    for (uint32_t i = 0; i < t->n; i++) {
        fputs(i > 0 ? "," : "", c->to.f);
        json_printer_text(&c->to, t->fields[i].name);
        putc(':', c->to.f);
        if (!read_value(c, t->fields[i].type)) {
            return false;
        }
    }
    putc('}', c->to.f);
    return true;
}

/* Arrays and maps are written in blocks. A negative count is followed by the block's size. */
static bool read_blocks(struct coding *c, const struct avro_type *t)
{
    bool first = true;
    int64_t n;
    putc(t->kind == AVRO_ARRAY ? '[' : '{', c->to.f);
    while ((n = avro_read_long(&c->from)) != 0) {
        if (n < 0) {
            n = n == INT64_MIN ? 0 : -n;
            (void)avro_read_long(&c->from);
        }
        for (; n > 0; n--) {
            fputs(first ? "" : ",", c->to.f);
            first = false;
            if (t->kind == AVRO_MAP) {
                if (!read_bytes(c, avro_read_long(&c->from), true)) {
                    return false;
                }
                putc(':', c->to.f);
            }
            if (!read_value(c, t->items)) {
                return false;
            }
        }
    }
    putc(t->kind == AVRO_ARRAY ? ']' : '}', c->to.f);
    return true;
}

static bool read_kind(struct coding *c, const struct avro_type *t)
{
    union {
        uint64_t bits;
        double number;
    } large;
    union {
        uint32_t bits;
        float number;
    } small;
    int64_t number;
    switch (t->kind) {
    case AVRO_NULL:
        fputs("null", c->to.f);
        return true;
    case AVRO_BOOLEAN:
        fputs(cursor_u8(&c->from) != 0 ? "true" : "false", c->to.f);
        return true;
    case AVRO_INT:
    case AVRO_LONG:
        fprintf(c->to.f, "%lld", (long long)avro_read_long(&c->from));
        return true;
    case AVRO_FLOAT:
        small.bits = cursor_u32(&c->from);
        print_number(c, small.number, true);
        return true;
    case AVRO_DOUBLE:
        large.bits = cursor_u64(&c->from);
        print_number(c, large.number, false);
        return true;
    case AVRO_BYTES:
    case AVRO_STRING:
        return read_bytes(c, avro_read_long(&c->from), t->kind == AVRO_STRING);
    case AVRO_FIXED:
        return read_bytes(c, t->size, false);
    case AVRO_ENUM:
        number = avro_read_long(&c->from);
        if (number < 0 || number >= t->n) {
            return false;
        }
        json_printer_text(&c->to, t->symbols[number].name);
        return true;
    case AVRO_UNION:
        number = avro_read_long(&c->from);
        return number >= 0 && number < t->n && read_value(c, t->branches[number]);
    case AVRO_RECORD:
        return read_record(c, t);
    default:
        return read_blocks(c, t);
    }
}

static bool read_value(struct coding *c, const struct avro_type *t)
{
    bool ok;
    if (++c->steps > STEPS_MAX || c->depth == AVRO_RECORD_DEPTH_MAX) {
        return false;
    }
    c->depth++;
    ok = read_kind(c, t) && !cursor_failed(&c->from);
    c->depth--;
    return ok;
}

int avro_decode(const struct avro *a, const void *bytes, size_t size, char **out, size_t *out_size)
{
    struct coding c = {.steps = 0};
    bool ok;
    int rv = json_printer_open(&c.to, false);
    if (rv != 0) {
        return rv;
    }
    cursor_init(&c.from, bytes, size);
    ok = read_value(&c, a->root) && cursor_left(&c.from) == 0;
    rv = json_printer_close(&c.to, out, out_size);
    if (rv == 0 && !ok) {
        free(*out);
        return ERR_MALFORMED;
    }
    return rv;
}

/* ---- from JSON --------------------------------------------------------------------------------------------------- */

static void write_long(FILE *out, int64_t number)
{
    uint64_t value = (uint64_t)number << 1 ^ (uint64_t)(number >> 63);
    while (value >= 0x80) {
        putc((int)(value & 0x7f) | 0x80, out);
        value >>= 7;
    }
    putc((int)value, out);
}

static bool write_value(struct coding *c, const struct avro_type *t, const json_t *value);

/* Each character is a byte. */
static bool write_bytes(FILE *out, const json_t *value, int64_t size)
{
    const unsigned char *text = (const unsigned char *)json_string_value(value);
    size_t length = json_string_length(value);
    int64_t n = 0;
    for (size_t i = 0; i < length; i++) {
        if (text[i] > 0xc3) {
            return false; /* a character above 255 */
        }
        n += (text[i] & 0xc0) != 0x80;
    }
    if (size >= 0 && n != size) {
        return false;
    }
    if (size < 0) {
        write_long(out, n);
    }
    for (size_t i = 0; i < length; i++) {
        putc(text[i] < 0x80 ? text[i] : (text[i] & 3) << 6 | (text[i + 1] & 0x3f), out);
        i += text[i] >= 0x80;
    }
    return true;
}

static bool write_record(struct coding *c, const struct avro_type *t, const json_t *value)
{
    size_t used = 0;
    for (uint32_t i = 0; i < t->n; i++) {
        const json_t *part = json_object_get(value, t->fields[i].name);
        used += part != NULL;
        part = part == NULL ? t->fields[i].value : part;
        if (part == NULL || !write_value(c, t->fields[i].type, part)) {
            return false;
        }
    }
    return json_is_object(value) && used == json_object_size(value); /* no misspelt name is lost */
}

static bool write_items(struct coding *c, const struct avro_type *t, json_t *value)
{
    size_t n = t->kind == AVRO_ARRAY ? json_array_size(value) : json_object_size(value);
    const char *key;
    json_t *item;
    size_t i;
    if (!(t->kind == AVRO_ARRAY ? json_is_array(value) : json_is_object(value))) {
        return false;
    }
    if (n > 0) {
        write_long(c->out, (int64_t)n);
    }
    json_array_foreach(value, i, item)
    {
        if (!write_value(c, t->items, item)) {
            return false;
        }
    }
    json_object_foreach(value, key, item)
    {
        write_long(c->out, (int64_t)strlen(key));
        fputs(key, c->out);
        if (!write_value(c, t->items, item)) {
            return false;
        }
    }
    write_long(c->out, 0);
    return true;
}

/* The first type of the union that can hold the value. */
static bool write_union(struct coding *c, const struct avro_type *t, const json_t *value)
{
    off_t begin = ftello(c->out);
    for (uint32_t i = 0; i < t->n; i++) {
        write_long(c->out, i);
        if (write_value(c, t->branches[i], value)) {
            return true;
        }
        if (fseeko(c->out, begin, SEEK_SET) != 0) {
            return false;
        }
    }
    return false;
}

static bool write_symbol(struct coding *c, const struct avro_type *t, const json_t *value)
{
    struct avro_symbol *s = NULL;
    if (json_is_string(value)) {
        HASH_FIND_STR(t->symbols_by_name, json_string_value(value), s);
    }
    if (s != NULL) {
        write_long(c->out, s - t->symbols);
    }
    return s != NULL;
}

static bool write_kind(struct coding *c, const struct avro_type *t, const json_t *value)
{
    double number = json_number_value(value);
    float small = (float)number;
    switch (t->kind) {
    case AVRO_NULL:
        return json_is_null(value);
    case AVRO_BOOLEAN:
        putc(json_is_true(value), c->out);
        return json_is_boolean(value);
    case AVRO_INT:
    case AVRO_LONG:
        write_long(c->out, json_integer_value(value));
        return json_is_integer(value) &&
               (t->kind == AVRO_LONG || json_integer_value(value) == (int32_t)json_integer_value(value));
    case AVRO_FLOAT:
        fwrite(&small, sizeof small, 1, c->out);
        return json_is_number(value);
    case AVRO_DOUBLE:
        fwrite(&number, sizeof number, 1, c->out);
        return json_is_number(value);
    case AVRO_STRING:
        write_long(c->out, (int64_t)json_string_length(value));
        fwrite(json_is_string(value) ? json_string_value(value) : "", 1, json_string_length(value), c->out);
        return json_is_string(value);
    case AVRO_BYTES:
        return json_is_string(value) && write_bytes(c->out, value, -1);
    case AVRO_FIXED:
        return json_is_string(value) && write_bytes(c->out, value, t->size);
    case AVRO_ENUM:
        return write_symbol(c, t, value);
    case AVRO_UNION:
        return write_union(c, t, value);
    case AVRO_RECORD:
        return write_record(c, t, value);
    default:
        return write_items(c, t, (json_t *)(uintptr_t)value);
    }
}

static bool write_value(struct coding *c, const struct avro_type *t, const json_t *value)
{
    bool ok;
    if (++c->steps > STEPS_MAX || c->depth == AVRO_RECORD_DEPTH_MAX) {
        return false;
    }
    c->depth++;
    ok = write_kind(c, t, value);
    c->depth--;
    return ok;
}

int avro_encode(const struct avro *a, const char *text, size_t size, char **out, size_t *out_size)
{
    struct coding c = {.steps = 0};
    json_t *value = json_loadb(text, size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    bool ok;
    c.out = value == NULL ? NULL : open_memstream(out, out_size);
    if (c.out == NULL) {
        json_decref(value);
        return value == NULL ? ERR_MALFORMED : ERR_NOMEM;
    }
    ok = write_value(&c, a->root, value);
    json_decref(value);
    if (fclose(c.out) != 0) {
        free(*out);
        return ERR_NOMEM;
    }
    if (!ok) {
        free(*out);
        return ERR_MALFORMED;
    }
    return 0;
}
