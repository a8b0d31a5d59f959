/* Turns Avro's binary records into JSON for people. Unlike Avro's own JSON, a value of a union stands there
 * without the name of its type, unless it would then be encoded as another value. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/cursor.h"
#include "proto/base/utf8.h"
#include "proto/schema/avro.h"
#include "proto/schema/json_printer.h"
#include "proto/schema/record_limits.h"

#define OLD_TEXT_MIN_BYTES 3 /* shorter binary values look like text too often */

struct coding {
    struct cursor from;
    struct json_printer to;
    uint32_t steps;
    size_t output_max_bytes;
    bool too_large;
    unsigned depth;
    size_t union_steps; /* spent by avro_needs_wrapping() */
    enum schema_view view;
};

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
    if (strcmp(text, "-0") == 0) { /* parsers take it for the integer 0 */
        strcpy(text, "-0.0");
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

/* A quick test that spares most values, such as the optional ones, the cost of avro_needs_wrapping(). */
static bool may_be_ambiguous(const struct avro_type *t, const struct avro_type *branch, const char *text, size_t size)
{
    const char *name = avro_name_of(branch);
    size_t n = strlen(name);

    if (t->n > 2 || (t->n == 2 && t->branches[0]->kind != AVRO_NULL && t->branches[1]->kind != AVRO_NULL)) {
        return true;
    }
    return size > n + 2 && text[0] == '{' && memcmp(text + 2, name, n) == 0 && text[n + 2] == '"';
}

static bool read_union(struct coding *c, const struct avro_type *t)
{
    int64_t index = avro_read_long(&c->from);
    const struct avro_type *branch;
    off_t begin = ftello(c->to.f);
    const char *text;
    char *bare;
    size_t size;

    if (index < 0 || index >= t->n || !read_value(c, t->branches[index])) {
        return false;
    }
    branch = t->branches[index];
    if (c->view != SCHEMA_VIEW_READABLE) {
        return true;
    }
    if (branch->kind == AVRO_NULL || branch->kind == AVRO_BOOLEAN || branch->kind == AVRO_ARRAY) {
        return true; /* no other branch can take these */
    }
    if (begin < 0 || fflush(c->to.f) != 0) {
        c->to.failed = true;
        return false;
    }
    text = c->to.text + begin;
    size = c->to.size - (size_t)begin;
    if (!may_be_ambiguous(t, branch, text, size) ||
        !avro_needs_wrapping(t, (uint32_t)index, text, size, &c->union_steps)) {
        return true;
    }
    c->steps += (uint32_t)(size / 256); /* unions inside each other copy the same text again */
    bare = strndup(text, size);
    if (bare == NULL || fseeko(c->to.f, begin, SEEK_SET) != 0) {
        c->to.failed = true;
    } else {
        putc('{', c->to.f);
        json_printer_text(&c->to, avro_name_of(branch));
        fprintf(c->to.f, ":%s}", bare);
    }
    free(bare);
    return !c->to.failed;
}

/* See SCHEMA_VIEW_SEARCH. */
static bool read_logical_for_search(struct coding *c, const struct avro_type *t)
{
    off_t begin = ftello(c->to.f);
    struct cursor at_value = c->from;

    if (t->kind == AVRO_INT || t->kind == AVRO_LONG) { /* all logical types of these are dates or times */
        fprintf(c->to.f, "%lld", (long long)avro_read_long(&c->from));
        (void)avro_logical_print(t, &at_value, c->to.f);
        return true;
    }
    if (!avro_logical_print(t, &c->from, c->to.f)) {
        return false;
    }
    if (avro_is_decimal(t) && begin >= 0 && fflush(c->to.f) == 0) { /* without its quotes, it is a number */
        c->to.text[begin] = ' ';
        c->to.text[c->to.size - 1] = ' ';
    }
    return true;
}

/* False: the value must be shown as its underlying type. */
static bool read_logical(struct coding *c, const struct avro_type *t)
{
    if (c->view == SCHEMA_VIEW_SEARCH) {
        return read_logical_for_search(c, t);
    }
    return c->view == SCHEMA_VIEW_READABLE && avro_logical_print(t, &c->from, c->to.f);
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
        return read_union(c, t);
    case AVRO_RECORD:
        return read_record(c, t);
    default:
        return read_blocks(c, t);
    }
}

static bool read_value(struct coding *c, const struct avro_type *t)
{
    bool ok;
    c->too_large = (size_t)ftello(c->to.f) > c->output_max_bytes;
    if (c->too_large || ++c->steps > AVRO_RECORD_STEPS_MAX || c->depth == AVRO_RECORD_DEPTH_MAX) {
        return false;
    }
    c->depth++;
    ok = ((t->logical != NULL && read_logical(c, t)) || read_kind(c, t)) && !cursor_failed(&c->from);
    c->depth--;
    return ok;
}

static bool is_plain_text(const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (bytes[i] < ' ' && bytes[i] != '\t' && bytes[i] != '\n' && bytes[i] != '\r') {
            return false;
        }
    }
    return utf8_is_valid(bytes, size);
}

/* Whether a value of the bare schema "bytes" begins with the length that releases up to 0.3.0 wrote. */
enum old_length {
    LENGTH_ABSENT,
    LENGTH_POSSIBLE,
    LENGTH_LIKELY, /* the value is text only without it */
    LENGTH_CERTAIN /* the value is a valid decimal only without it */
};

static enum old_length old_length_of(const struct avro *a, const uint8_t *bytes, size_t size, enum schema_view view)
{
    struct cursor from;

    cursor_init(&from, bytes, size);
    int64_t length = avro_read_long(&from);
    if (!avro_is_bare_bytes(a) || cursor_failed(&from) || length != (int64_t)cursor_left(&from)) {
        return LENGTH_ABSENT;
    }
    const uint8_t *rest = bytes + size - length;
    enum old_length found = LENGTH_POSSIBLE;
    if (avro_is_decimal(a->root)) {
        bool valid_without = avro_decimal_holds(a->root, rest, (size_t)length);

        if (valid_without != avro_decimal_holds(a->root, bytes, size)) {
            found = valid_without ? LENGTH_CERTAIN : LENGTH_ABSENT;
        }
    } else if (length >= OLD_TEXT_MIN_BYTES && is_plain_text(rest, (size_t)length) && !is_plain_text(bytes, size)) {
        found = LENGTH_LIKELY;
    }
    /* The raw view drops no byte unless it is told to. */
    return view == SCHEMA_VIEW_RAW && found != LENGTH_ABSENT ? LENGTH_POSSIBLE : found;
}

bool avro_reads_both_ways(const struct avro *a, const void *bytes, size_t size, enum schema_view view)
{
    enum old_length length = old_length_of(a, bytes, size, view);

    return length == LENGTH_POSSIBLE || length == LENGTH_LIKELY;
}

static bool counts_as_length(enum old_length length, enum avro_bytes form)
{
    switch (length) {
    case LENGTH_POSSIBLE:
        return form == AVRO_BYTES_WITH_LENGTH;
    case LENGTH_LIKELY:
        return form != AVRO_BYTES_WITHOUT_LENGTH;
    default:
        return length == LENGTH_CERTAIN;
    }
}

static int decode(const struct avro *a, const void *bytes, size_t size, enum schema_view view, char **out,
                  size_t *out_size)
{
    struct coding c = {.view = view, .output_max_bytes = record_output_max(size)};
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
        return c.too_large ? ERR_TOO_BIG : ERR_MALFORMED;
    }
    return rv;
}

int avro_decode(const struct avro *a, const void *bytes, size_t size, enum schema_view view, enum avro_bytes form,
                char **out, size_t *out_size)
{
    char *framed = NULL;
    size_t framed_size = 0;

    if (!avro_is_bare_bytes(a) || counts_as_length(old_length_of(a, bytes, size, view), form)) {
        return decode(a, bytes, size, view, out, out_size);
    }
    FILE *f = open_memstream(&framed, &framed_size);
    if (f == NULL) {
        return ERR_NOMEM;
    }
    avro_write_long(f, (int64_t)size);
    bool written = size == 0 || fwrite(bytes, size, 1, f) == 1;
    int rv = fclose(f) == 0 && written ? decode(a, framed, framed_size, view, out, out_size) : ERR_NOMEM;
    free(framed);
    return rv;
}
