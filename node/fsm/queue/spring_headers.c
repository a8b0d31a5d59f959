#include "node/fsm/queue/spring_headers.h"

#include <string.h>
#include <sys/param.h>

static bool is_named(const struct record_header *h, const char *prefix, const char *name)
{
    size_t at = strlen(prefix);

    return (size_t)h->key_length == at + strlen(name) && memcmp(h->key, prefix, at) == 0 &&
           memcmp(h->key + at, name, strlen(name)) == 0;
}

static bool is_field(const struct record_header *h, const char *name)
{
    return h->value_length > 0 && (is_named(h, "kafka_dlt-", name) || is_named(h, "kafka_", name));
}

/* Big-endian. -1: it is negative, or does not have @size bytes. */
static int64_t number_of(const struct record_header *h, int32_t size)
{
    uint64_t n = 0;

    if (h->value_length != size || h->value[0] > INT8_MAX) {
        return -1;
    }
    for (int32_t i = 0; i < size; i++) {
        n = n << 8 | h->value[i];
    }
    return (int64_t)n;
}

void spring_headers_read(struct record record, const char *group, struct spring_headers *out)
{
    static const struct letter_place none = {.partition = -1, .offset = -1};
    struct letter_place place = none;
    struct record_header h;
    bool has_group = false;

    *out = (struct spring_headers){.attempts = 1};
    while (record_header_next(&record, &h)) {
        if (is_field(&h, "original-topic") && h.value_length < QUEUE_NAME_SIZE) {
            memcpy(place.topic, h.value, (size_t)h.value_length);
            place.topic[h.value_length] = '\0';
        } else if (is_field(&h, "original-partition")) {
            place.partition = (int32_t)number_of(&h, sizeof(int32_t));
        } else if (is_field(&h, "original-offset")) {
            place.offset = number_of(&h, sizeof(int64_t));
        } else if (is_field(&h, "original-consumer-group")) {
            has_group |= (size_t)h.value_length == strlen(group) && memcmp(h.value, group, strlen(group)) == 0;
            out->of_other_group = !has_group;
        } else if (is_field(&h, "exception-message") || (is_field(&h, "exception-fqcn") && out->reason.key == NULL)) {
            out->reason = h;
        } else if (is_named(&h, "retry_topic-", "attempts")) { /* the number of the next one */
            int64_t next = number_of(&h, sizeof(int32_t));
            out->attempts = (uint32_t)MIN(MAX(next - 1, 1), INT16_MAX);
        }
        if (place.topic[0] != '\0' && place.partition >= 0 && place.offset >= 0) {
            if (out->first.topic[0] == '\0') {
                out->first = place;
            }
            out->last = place;
            place = none;
        }
    }
}
