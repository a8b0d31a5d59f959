/* A body for the REST Proxy's produce routes: a letter for its format, and the JSON. The scanner must also agree with
 * Jansson on what is JSON, and must not change a value's meaning. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/proxy/proxy_internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Of the exact size, so that the sanitizer sees a read past its end. */
static struct json_span copy_of(const uint8_t *data, size_t size)
{
    char *copy = malloc(size);

    assert(copy != NULL);
    return (struct json_span){memcpy(copy, data, size), size};
}

/* Jansson has other limits, and knows no byte order mark. */
static bool is_refused_by_all(const json_error_t *error, const uint8_t *data)
{
    enum json_error_code code = json_error_code(error);

    return code != json_error_numeric_overflow && code != json_error_null_byte_in_key && data[0] != 0xef &&
           strstr(error->text, "invalid Unicode") == NULL;
}

static void compare_with_jansson(const uint8_t *data, size_t size)
{
    const size_t flags = JSON_DECODE_ANY | JSON_ALLOW_NUL;
    struct json_span text = copy_of(data, size);
    struct json_scan s = json_scan_begin(text);
    struct json_span value = json_scan_value(&s);
    json_error_t error;
    json_t *wanted = json_loadb((const char *)data, size, flags, &error);

    json_scan_peek(&s);
    bool valid = s.error == NULL && s.at == s.end;
    if (wanted == NULL) {
        assert(!valid || !is_refused_by_all(&error, data));
    } else if (size <= JSON_SCAN_DEPTH_MAX && memchr(data, 0, size) == NULL) {
        assert(valid);
        json_t *got = json_loadb(value.data, value.size, flags, NULL);
        assert(json_equal(got, wanted));
        if (json_span_unquote(&value)) {
            assert(value.size == json_string_length(wanted));
            assert(memcmp(value.data, json_string_value(wanted), value.size) == 0);
        }
        json_decref(got);
    }
    json_decref(wanted);
    free(text.data);
}

static void parse(uint8_t letter, const uint8_t *data, size_t size)
{
    struct proxy p = {.v3 = letter == '3', .format = PROXY_JSON, .number = -1, .body = copy_of(data, size)};
    struct json_frames frames = {0};
    uint32_t ends = 0;

    if (letter == 'a' || letter == 'b') {
        p.format = letter == 'a' ? PROXY_AVRO : PROXY_BINARY;
    }
    arena_init(&p.arena, PROXY_ENCODED_MAX_BYTES);
    proxy_parse(&p);
    for (uint32_t i = 0; i < 2 * p.n_records; i++) {
        struct json_span bytes = p.records[i / 2].data[i % 2].bytes;

        assert(bytes.data == NULL || (bytes.data >= p.body.data && bytes.data + bytes.size <= p.body.data + size));
    }
    while (json_frames_next(&frames, (const char *)data, size) != 0) {
        ends++;
    }
    assert(!p.v3 || p.error != 0 || p.malformed || ends == p.n_records); /* a stream is cut where the parser would */
    proxy_free_records(&p);
    free(p.body.data);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 1) {
        compare_with_jansson(data + 1, size - 1);
        parse(data[0], data + 1, size - 1);
    }
    return 0;
}
