/* A field filter, a line break, and a value. The value is also read as one that names its schema. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/utf8.h"
#include "proto/schema/field_filter.h"
#include "proto/schema/schema_id.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_message(const char *text)
{
    assert(text[0] != '\0' && utf8_is_valid((const uint8_t *)text, strlen(text)));
}

/* Not strndup(): with strict_string_checks, AddressSanitizer wants its input to be terminated. */
static char *terminated_copy(const void *bytes, size_t size)
{
    char *copy = calloc(1, size + 1);

    assert(copy != NULL);
    return memcpy(copy, bytes, size);
}

static void match(const struct field_filter *f, const char *json, size_t size)
{
    struct field_value value = {.json = json, .size = size};
    char *typed = terminated_copy(json, size);
    char text[ERRMSG_SIZE];
    uint64_t all = UINT64_MAX;
    uint64_t seen = 0;
    bool matches = field_filter_matches(f, &value, &seen);

    /* Skipping the conditions that were seen before does not change the result. */
    assert(field_filter_matches(f, &value, &all) == matches);
    for (unsigned i = 0; i < FIELD_FILTER_CONDITIONS_MAX; i++) {
        if (field_filter_warning(f, seen, i, text)) {
            check_message(text);
        }
    }
    value.typed = typed;
    (void)field_filter_matches(f, &value, &seen);
    free(typed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = memchr(data, '\n', size);
    size_t length = end != NULL ? (size_t)(end - data) : size;
    size_t begin = length + (end != NULL);
    char *text = terminated_copy(data, length);
    struct field_filter *f = NULL;
    struct schema_payload payload;
    char errmsg[ERRMSG_SIZE] = "";

    if (field_filter_parse((const char *[]){text}, 1, &f, errmsg) == 0 && field_filter_compile(f, errmsg) == 0) {
        match(f, (const char *)data + begin, size - begin);
    } else {
        check_message(errmsg);
    }
    if (schema_payload_read(data + begin, size - begin, data, length, false, &payload)) {
        schema_id_explain(&payload.id, false, ERR_NOT_FOUND, errmsg);
    }
    field_filter_free(f);
    free(text);
    return 0;
}
