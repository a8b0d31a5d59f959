/* The logical types of Avro 1.12 in JSON. As the specification demands, a logical type that is unknown or invalid is
 * ignored, and its values are those of the underlying type. */
#include <ctype.h>
#include <endian.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/uuid.h"
#include "proto/schema/avro.h"
#include "proto/schema/decimal.h"
#include "proto/schema/iso_time.h"
#include "proto/schema/json_number.h"

#define NANOS_PER_SECOND 1000000000
#define UUID_BYTES 16
#define DURATION_PARTS 3
#define LOG10_2 0.30102999566398120

struct avro_logical {
    const char *name;
    enum avro_kind kind;
    int size;                                                                 /* of a fixed; 0: any */
    bool (*print)(const struct avro_type *t, struct cursor *from, FILE *out); /* NULL: as the underlying type */
    bool (*write)(const struct avro_type *t, const json_t *value, FILE *out);
    const char *example;
    unsigned parts; /* of a date or time */
    int digits;     /* of its fraction of a second */
};

/* NULL: @value is not a string, or contains a zero byte. */
static const char *text_of(const json_t *value)
{
    const char *text = json_string_value(value);
    return text != NULL && strlen(text) == json_string_length(value) ? text : NULL;
}

/* ---- decimal, big-decimal ---- */

static int64_t attribute(const struct avro_type *t, const char *name)
{
    return json_integer_value(json_object_get(t->json, name));
}

const char *avro_decimal_fault(const struct avro_type *t)
{
    const char *name = text_of(json_object_get(t->json, "logicalType"));
    const json_t *scale = json_object_get(t->json, "scale");
    int64_t precision = attribute(t, "precision");

    if (name == NULL || strcmp(name, "decimal") != 0) {
        return NULL;
    }
    if (precision <= 0) {
        return "its precision is not a positive integer";
    }
    if ((scale != NULL && !json_is_integer(scale)) || json_integer_value(scale) < 0) {
        return "its scale is negative or not an integer";
    }
    if (json_integer_value(scale) > precision) {
        return "its scale exceeds its precision";
    }
    if (t->kind == AVRO_FIXED && (double)precision > (double)(8 * t->size - 1) * LOG10_2) {
        return "its precision does not fit its size";
    }
    return NULL;
}

/* Takes @size bytes as a cursor of their own. */
static bool take_bytes(struct cursor *from, int64_t size, struct cursor *out)
{
    if (size < 0 || (uint64_t)size > cursor_left(from) || cursor_failed(from)) {
        return false;
    }
    cursor_init(out, cursor_bytes(from, (size_t)size), (size_t)size);
    return true;
}

/* In quotes, because most readers of JSON would round a long number. */
static bool print_unscaled(struct cursor *bytes, int64_t scale, FILE *out)
{
    size_t size = cursor_left(bytes);
    struct decimal d;

    if (size == 0 || !decimal_from_bytes(cursor_bytes(bytes, size), size, scale, &d)) {
        return false;
    }
    putc('"', out);
    decimal_print(&d, out);
    putc('"', out);
    return true;
}

static bool print_decimal(const struct avro_type *t, struct cursor *from, FILE *out)
{
    struct cursor bytes;

    return take_bytes(from, t->kind == AVRO_FIXED ? t->size : avro_read_long(from), &bytes) &&
           print_unscaled(&bytes, attribute(t, "scale"), out);
}

/* Its bytes contain the unscaled number as Avro bytes, and then the scale as an int. */
static bool split_big_decimal(struct cursor *all, struct cursor *bytes, int64_t *scale)
{
    if (!take_bytes(all, avro_read_long(all), bytes)) {
        return false;
    }
    *scale = avro_read_long(all);
    return !cursor_failed(all) && cursor_left(all) == 0 && *scale == (int32_t)*scale;
}

static bool print_big_decimal(const struct avro_type *t, struct cursor *from, FILE *out)
{
    struct cursor all;
    struct cursor bytes;
    int64_t scale = 0;

    (void)t;
    return take_bytes(from, avro_read_long(from), &all) && split_big_decimal(&all, &bytes, &scale) &&
           print_unscaled(&bytes, scale, out);
}

static bool decimal_of(const json_t *value, struct decimal *d)
{
    char text[32];

    if (json_big_literal(value) != NULL) {
        return decimal_parse(json_big_literal(value), d);
    }
    if (json_is_integer(value)) {
        snprintf(text, sizeof text, "%lld", (long long)json_integer_value(value));
    } else if (json_is_real(value)) {
        snprintf(text, sizeof text, "%.*g", AVRO_EXACT_DIGITS, json_real_value(value));
    } else {
        return text_of(value) != NULL && decimal_parse(text_of(value), d);
    }
    return decimal_parse(text, d);
}

static bool write_decimal(const struct avro_type *t, const json_t *value, FILE *out)
{
    uint8_t bytes[DECIMAL_BYTES_MAX];
    struct decimal d;

    if (!decimal_of(value, &d) || !decimal_rescale(&d, attribute(t, "scale")) ||
        (int64_t)d.n > attribute(t, "precision") || t->size > DECIMAL_BYTES_MAX) {
        return false;
    }
    size_t size = decimal_to_bytes(&d, bytes);
    if (t->kind == AVRO_FIXED) {
        size = (size_t)t->size;
    } else {
        avro_write_long(out, (int64_t)size);
    }
    fwrite(bytes + sizeof bytes - size, 1, size, out);
    return true;
}

static int64_t size_of_long(int64_t number)
{
    int64_t size = 1;

    for (number = number < 0 ? ~number : number; number >= 64; number >>= 7) {
        size++;
    }
    return size;
}

static bool write_big_decimal(const struct avro_type *t, const json_t *value, FILE *out)
{
    uint8_t bytes[DECIMAL_BYTES_MAX];
    struct decimal d;

    (void)t;
    if (!decimal_of(value, &d) || d.scale != (int32_t)d.scale) {
        return false;
    }
    int64_t size = (int64_t)decimal_to_bytes(&d, bytes);
    avro_write_long(out, size_of_long(size) + size + size_of_long(d.scale));
    avro_write_long(out, size);
    fwrite(bytes + sizeof bytes - size, 1, (size_t)size, out);
    avro_write_long(out, d.scale);
    return true;
}

/* ---- dates and times ---- */

static int64_t units_per_second(const struct avro_logical *l)
{
    int64_t units = 1;

    for (int i = 0; i < l->digits; i++) {
        units *= 10;
    }
    return units;
}

static bool print_time(const struct avro_type *t, struct cursor *from, FILE *out)
{
    int64_t units = units_per_second(t->logical);
    int64_t number = avro_read_long(from);
    int64_t rest = number % units;
    struct iso_time time = {.parts = t->logical->parts,
                            .seconds = number / units - (rest < 0),
                            .nanos = (uint32_t)((rest < 0 ? rest + units : rest) * (NANOS_PER_SECOND / units))};
    char text[ISO_TIME_SIZE];

    if (time.parts == ISO_DATE && ckd_mul(&time.seconds, number, ISO_DAY_SECONDS)) {
        return false;
    }
    if (!iso_time_format(time, t->logical->digits, text)) {
        return false;
    }
    fprintf(out, "\"%s\"", text);
    return true;
}

/* Whether @number can be meant as the underlying value. A date such as 20260301 is not a count of days. */
static bool is_count(const struct avro_logical *l, int64_t number)
{
    if (l->parts == ISO_TIME) {
        return number >= 0 && number < ISO_DAY_SECONDS * units_per_second(l);
    }
    return l->parts != ISO_DATE || (number == (int32_t)number && (number < 10000101 || number > 99991231));
}

static bool write_time(const struct avro_type *t, const json_t *value, FILE *out)
{
    int64_t units = units_per_second(t->logical);
    int64_t nanos_per_unit = NANOS_PER_SECOND / units;
    struct iso_time time;
    int64_t number;

    if (json_is_integer(value)) {
        avro_write_long(out, json_integer_value(value));
        return is_count(t->logical, json_integer_value(value));
    }
    if (text_of(value) == NULL || !iso_time_parse(text_of(value), &time) || time.parts != t->logical->parts ||
        time.nanos % nanos_per_unit != 0) {
        return false;
    }
    int borrow = time.seconds < 0; /* so that the product does not overflow for the earliest timestamps */
    if (ckd_mul(&number, time.seconds + borrow, units) ||
        ckd_add(&number, number, time.nanos / nanos_per_unit - borrow * units)) {
        return false;
    }
    avro_write_long(out, time.parts == ISO_DATE ? number / ISO_DAY_SECONDS : number);
    return true;
}

/* ---- uuid, duration ---- */

static bool has_dash_before(size_t byte)
{
    return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}

static bool print_uuid(const struct avro_type *t, struct cursor *from, FILE *out)
{
    const uint8_t *bytes = cursor_bytes(from, (size_t)t->size);

    for (size_t i = 0; bytes != NULL && i < UUID_BYTES; i++) {
        fprintf(out, "%s%s%02x%s", i == 0 ? "\"" : "", has_dash_before(i) ? "-" : "", bytes[i],
                i == UUID_BYTES - 1 ? "\"" : "");
    }
    return bytes != NULL;
}

static bool write_uuid(const struct avro_type *t, const json_t *value, FILE *out)
{
    const char *at = text_of(value);
    uint8_t bytes[UUID_BYTES];

    if (at == NULL || strlen(at) != UUID_TEXT_SIZE - 1) {
        return false;
    }
    for (size_t i = 0; i < UUID_BYTES; i++, at += 2) {
        at += has_dash_before(i);
        if ((has_dash_before(i) && at[-1] != '-') || !isxdigit((uint8_t)at[0]) || !isxdigit((uint8_t)at[1])) {
            return false;
        }
        bytes[i] = (uint8_t)strtoul((char[]){at[0], at[1], '\0'}, NULL, 16);
    }
    if (t->kind == AVRO_FIXED) {
        fwrite(bytes, 1, sizeof bytes, out);
    } else {
        avro_write_long(out, UUID_TEXT_SIZE - 1);
        fputs(text_of(value), out);
    }
    return true;
}

static const char *const duration_parts[DURATION_PARTS] = {"months", "days", "milliseconds"};

static bool print_duration(const struct avro_type *t, struct cursor *from, FILE *out)
{
    if (cursor_left(from) < (size_t)t->size) {
        return false;
    }
    for (size_t i = 0; i < DURATION_PARTS; i++) {
        fprintf(out, "%c\"%s\":%u", i == 0 ? '{' : ',', duration_parts[i], cursor_u32(from));
    }
    putc('}', out);
    return true;
}

static bool write_duration(const struct avro_type *t, const json_t *value, FILE *out)
{
    size_t used = 0;

    (void)t;
    for (size_t i = 0; i < DURATION_PARTS; i++) {
        const json_t *part = json_object_get(value, duration_parts[i]);
        uint32_t number = htole32((uint32_t)json_integer_value(part));
        used += json_is_integer(part) && json_integer_value(part) == le32toh(number);
        fwrite(&number, sizeof number, 1, out);
    }
    return json_is_object(value) && used == json_object_size(value);
}

/* ---- all of them ---- */

#define LOCAL (ISO_DATE | ISO_TIME)
#define INSTANT (ISO_DATE | ISO_TIME | ISO_ZONE)
#define UUID_EXAMPLE "\"123e4567-e89b-12d3-a456-426614174000\""

static const struct avro_logical logical_types[] = {
    {"decimal", AVRO_BYTES, 0, print_decimal, write_decimal, NULL, 0, 0},
    {"decimal", AVRO_FIXED, 0, print_decimal, write_decimal, NULL, 0, 0},
    {"big-decimal", AVRO_BYTES, 0, print_big_decimal, write_big_decimal, "\"12.34\"", 0, 0},
    {"uuid", AVRO_STRING, 0, NULL, write_uuid, UUID_EXAMPLE, 0, 0},
    {"uuid", AVRO_FIXED, UUID_BYTES, print_uuid, write_uuid, UUID_EXAMPLE, 0, 0},
    {"duration", AVRO_FIXED, 12, print_duration, write_duration, "{\"months\":1,\"days\":2,\"milliseconds\":3}", 0, 0},
    {"date", AVRO_INT, 0, print_time, write_time, "\"2026-03-01\"", ISO_DATE, 0},
    {"time-millis", AVRO_INT, 0, print_time, write_time, "\"12:00:00.000\"", ISO_TIME, 3},
    {"time-micros", AVRO_LONG, 0, print_time, write_time, "\"12:00:00.000000\"", ISO_TIME, 6},
    {"timestamp-millis", AVRO_LONG, 0, print_time, write_time, "\"2026-03-01T12:00:00.000Z\"", INSTANT, 3},
    {"timestamp-micros", AVRO_LONG, 0, print_time, write_time, "\"2026-03-01T12:00:00.000000Z\"", INSTANT, 6},
    {"timestamp-nanos", AVRO_LONG, 0, print_time, write_time, "\"2026-03-01T12:00:00.000000000Z\"", INSTANT, 9},
    {"local-timestamp-millis", AVRO_LONG, 0, print_time, write_time, "\"2026-03-01T12:00:00.000\"", LOCAL, 3},
    {"local-timestamp-micros", AVRO_LONG, 0, print_time, write_time, "\"2026-03-01T12:00:00.000000\"", LOCAL, 6},
    {"local-timestamp-nanos", AVRO_LONG, 0, print_time, write_time, "\"2026-03-01T12:00:00.000000000\"", LOCAL, 9},
};

const struct avro_logical *avro_logical_of(const struct avro_type *t)
{
    const char *name = text_of(json_object_get(t->json, "logicalType"));

    for (size_t i = 0; name != NULL && i < sizeof logical_types / sizeof logical_types[0]; i++) {
        const struct avro_logical *l = &logical_types[i];
        if (strcmp(name, l->name) == 0 && t->kind == l->kind && (l->size == 0 || t->size == l->size)) {
            return avro_decimal_fault(t) == NULL ? l : NULL;
        }
    }
    return NULL;
}

bool avro_logical_print(const struct avro_type *t, struct cursor *from, FILE *out)
{
    struct cursor ahead = *from;

    if (t->logical->print == NULL || !t->logical->print(t, &ahead, out)) {
        return false;
    }
    *from = ahead;
    return true;
}

bool avro_is_decimal(const struct avro_type *t)
{
    return t->logical != NULL && (t->logical->write == write_decimal || t->logical->write == write_big_decimal);
}

bool avro_decimal_holds(const struct avro_type *t, const uint8_t *bytes, size_t size)
{
    struct cursor all;
    struct cursor unscaled;
    struct decimal d;
    int64_t scale = 0;

    if (t->logical->write == write_decimal) {
        return size > 0 && decimal_from_bytes(bytes, size, 0, &d) && (int64_t)d.n <= attribute(t, "precision");
    }
    cursor_init(&all, bytes, size);
    return split_big_decimal(&all, &unscaled, &scale) && cursor_left(&unscaled) > 0;
}

bool avro_logical_write(const struct avro_type *t, const json_t *value, FILE *out)
{
    return t->logical->write(t, value, out);
}

void avro_logical_describe(const struct avro_type *t, char *out, size_t size)
{
    if (t->logical->write == write_decimal && attribute(t, "precision") > DECIMAL_DIGITS_MAX) {
        snprintf(out, size, "a decimal number with at most %d digits, counting %lld after the point",
                 DECIMAL_DIGITS_MAX, (long long)attribute(t, "scale"));
    } else if (t->logical->write == write_decimal) {
        snprintf(out, size, "a decimal number with at most %lld digits before the point and %lld after it",
                 (long long)(attribute(t, "precision") - attribute(t, "scale")), (long long)attribute(t, "scale"));
    } else {
        snprintf(out, size, "a valid %s such as %s", t->logical->name, t->logical->example);
    }
}
