/* Checks an Avro record against its schema, without building anything. */
#include "proto/schema/avro.h"
#include "proto/base/utf8.h"
#include "proto/schema/record_limits.h"

/* Values can take no bytes at all. So the work is limited by the record's size. */
#define STEPS_MIN 256u
#define STEPS_PER_BYTE 64u

struct walk {
    struct cursor from;
    size_t steps_left;
    struct record_budget *budget;
    struct schema_fault *fault;
};

static bool fail(struct walk *w, const char *what)
{
    w->fault->what = what;
    return false;
}

static bool check_value(struct walk *w, const struct avro_type *t, unsigned depth);

static bool check_bytes(struct walk *w, int64_t size, bool is_text)
{
    const uint8_t *bytes;
    if (size < 0 || (uint64_t)size > cursor_left(&w->from)) {
        return fail(w, "its length does not fit the record");
    }
    bytes = cursor_bytes(&w->from, (size_t)size);
    return !is_text || bytes == NULL || utf8_is_valid(bytes, (size_t)size) || fail(w, "the string is not UTF-8");
}

static bool check_fields(struct walk *w, const struct avro_type *t, unsigned depth)
{
    for (uint32_t i = 0; i < t->n; i++) {
        if (!check_value(w, t->fields[i].type, depth)) {
            w->fault->field = w->fault->field != NULL ? w->fault->field : t->fields[i].name;
            return false;
        }
    }
    return true;
}

/* A negative count is followed by the block's size. Readers skip by it, so it must be right. */
static bool check_blocks(struct walk *w, const struct avro_type *t, unsigned depth)
{
    int64_t count;
    while ((count = avro_read_long(&w->from)) != 0 && !cursor_failed(&w->from)) {
        int64_t size = count < 0 ? avro_read_long(&w->from) : 0;
        size_t left = cursor_left(&w->from);
        for (uint64_t n = count < 0 ? 0 - (uint64_t)count : (uint64_t)count; n > 0; n--) {
            if ((t->kind == AVRO_MAP && !check_bytes(w, avro_read_long(&w->from), true)) ||
                !check_value(w, t->items, depth)) {
                return false;
            }
        }
        if (count < 0 && (uint64_t)size != left - cursor_left(&w->from)) {
            return fail(w, "a block of items has another size than it says");
        }
    }
    return true;
}

static bool check_kind(struct walk *w, const struct avro_type *t, unsigned depth)
{
    int64_t number;
    switch (t->kind) {
    case AVRO_NULL:
        return true;
    case AVRO_BOOLEAN:
        return cursor_u8(&w->from) <= 1 || fail(w, "a boolean is 0 or 1");
    case AVRO_INT:
    case AVRO_LONG:
        number = avro_read_long(&w->from);
        return t->kind == AVRO_LONG || number == (int32_t)number || fail(w, "the number is too large for an int");
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return check_bytes(w, t->kind == AVRO_FLOAT ? 4 : 8, false);
    case AVRO_FIXED:
        return check_bytes(w, t->size, false);
    case AVRO_BYTES:
    case AVRO_STRING:
        return check_bytes(w, avro_read_long(&w->from), t->kind == AVRO_STRING);
    case AVRO_ENUM:
        return (uint64_t)avro_read_long(&w->from) < t->n || fail(w, "the enum has no such symbol");
    case AVRO_UNION:
        number = avro_read_long(&w->from);
        return (uint64_t)number < t->n ? check_value(w, t->branches[number], depth)
                                       : fail(w, "the union has no such type");
    case AVRO_RECORD:
        return check_fields(w, t, depth);
    default:
        return check_blocks(w, t, depth);
    }
}

static bool check_value(struct walk *w, const struct avro_type *t, unsigned depth)
{
    if (depth == AVRO_RECORD_DEPTH_MAX || w->steps_left-- == 0 ||
        (w->steps_left % AVRO_VALUES_PER_STEP == 0 && !record_budget_spend(w->budget, 1))) {
        return fail(w, "values are nested too deep, or too many of them are empty");
    }
    return check_kind(w, t, depth + 1) && (!cursor_failed(&w->from) || fail(w, "the record ends too early"));
}

bool avro_check(const struct avro *a, const struct schema_record *record, struct schema_fault *fault)
{
    struct walk w = {.steps_left = STEPS_MIN + STEPS_PER_BYTE * record->size, .budget = record->budget, .fault = fault};
    if (avro_is_bare_bytes(a)) {
        return true;
    }
    cursor_init(&w.from, record->bytes, record->size);
    return check_value(&w, a->root, 0) && (cursor_left(&w.from) == 0 || fail(&w, "bytes follow after the last field"));
}
