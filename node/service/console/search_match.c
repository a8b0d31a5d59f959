#include "node/service/console/search_match.h"

#include <string.h>

#include "node/service/schema/record_decoder.h"

static bool contains_all(const uint8_t *bytes, int32_t length, const ProtobufCBinaryData *parts, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (length < 0 || (parts[i].len > 0 && memmem(bytes, (size_t)length, parts[i].data, parts[i].len) == NULL)) {
            return false;
        }
    }
    return true;
}

static bool equals(const uint8_t *bytes, int32_t length, const uint8_t *wanted, size_t size)
{
    return (size_t)length == size && (size == 0 || memcmp(bytes, wanted, size) == 0);
}

bool search_matches_frame(const SearchRequest *s, const struct record *r)
{
    bool ok = (s->since_ms == 0 || r->timestamp >= s->since_ms) && (s->until_ms == 0 || r->timestamp <= s->until_ms);

    for (size_t i = 0; ok && i < s->n_header; i++) {
        ok = record_has_header(*r, s->header[i].data, s->header[i].len, false);
    }
    return ok && (s->header_prefix.len == 0 || record_has_header(*r, s->header_prefix.data, s->header_prefix.len, true));
}

bool search_matches_key(const SearchRequest *s, const uint8_t *key, int32_t length, bool decoded)
{
    bool ok = s->n_key == 0;

    for (size_t i = 0; !ok && i < s->n_key; i++) {
        ok = decoded ? decoded_key_equals((const char *)key, (size_t)length, s->key[i].data, s->key[i].len)
                     : equals(key, length, s->key[i].data, s->key[i].len);
    }
    return ok;
}

bool search_key_contains(const SearchRequest *s, const struct record *r)
{
    return contains_all(r->key, r->key_length, s->key_contains, s->n_key_contains);
}

bool search_value_contains(const SearchRequest *s, const struct record *r)
{
    return contains_all(r->value, r->value_length, s->value_contains, s->n_value_contains);
}

size_t search_conditions(const SearchRequest *s)
{
    return s->n_key + s->n_key_contains + s->n_value_contains + s->n_header + s->n_field;
}

const char *search_fault(const SearchRequest *s)
{
    SearchRequest texts = *s;

    texts.cursor = NULL;
    texts.n_partition = 0;
    if (search_conditions(s) > SEARCH_CONDITIONS_MAX ||
        protobuf_c_message_get_packed_size(&texts.base) > SEARCH_TEXTS_MAX_BYTES) {
        return "a search may have 16 conditions, with 8 kB in all";
    }
    if (s->from_offset < -1 || s->before_offset < 0) {
        return "offsets must not be negative";
    }
    bool is_reversed = s->since_ms != 0 && s->until_ms != 0 && s->until_ms < s->since_ms;
    return is_reversed ? "the time \"until\" is before the time \"since\"" : NULL;
}
