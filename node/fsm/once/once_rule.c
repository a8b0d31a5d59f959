#include "node/fsm/once/once_rule.h"

#include <string.h>

#include "proto/record/record_iter.h"

#define HEADER_PREFIX "header:"

const char *const once_partitioner_names[ONCE_PARTITIONERS] = {"murmur2", "crc32", "fnv1a"};

bool once_rule_equal(const struct once_rule *a, const struct once_rule *b)
{
    return a->window_ms == b->window_ms && a->partitions == b->partitions && a->partitioner == b->partitioner &&
           a->refuses == b->refuses && strcmp(a->header, b->header) == 0;
}

const char *once_rule_header(const char *by)
{
    size_t n = strlen(HEADER_PREFIX);

    return strncmp(by, HEADER_PREFIX, n) == 0 && by[n] != '\0' && strlen(by + n) <= ONCE_HEADER_MAX ? by + n : NULL;
}

uint32_t once_rule_partition(const struct once_rule *rule, const uint8_t *key, size_t size)
{
    return once_partitioner_hash(rule->partitioner, key, size) % rule->partitions;
}

bool once_rule_value(const struct once_rule *rule, const struct record *record, const uint8_t **value, size_t *size)
{
    struct record_header found = {.value = record->key, .value_length = record->key_length};
    size_t length = strlen(rule->header);
    struct record rest = *record;
    struct record_header header;
    uint32_t n = length == 0;

    while (length > 0 && record_header_next(&rest, &header)) {
        if ((size_t)header.key_length == length && memcmp(header.key, rule->header, length) == 0) {
            found = header;
            n++;
        }
    }
    *value = found.value;
    *size = (size_t)found.value_length;
    return n == 1 && found.value_length > 0;
}
