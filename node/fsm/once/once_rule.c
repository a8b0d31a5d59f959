#include "node/fsm/once/once_rule.h"

#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "proto/base/murmur2.h"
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

/* As Sarama and librdkafka use it: taken as a signed number, and then without its sign. */
static uint32_t fnv1a(const uint8_t *key, size_t size)
{
    uint32_t hash = 2166136261u;

    for (size_t i = 0; i < size; i++) {
        hash = (hash ^ key[i]) * 16777619u;
    }
    return (uint32_t)llabs((int32_t)hash);
}

uint32_t once_partitioner_hash(uint8_t partitioner, const uint8_t *key, size_t size)
{
    switch (partitioner) {
    case ONCE_CRC32:
        return (uint32_t)crc32(0, key, (uInt)size);
    case ONCE_FNV1A:
        return fnv1a(key, size);
    default:
        return murmur2(key, size) & 0x7fffffffu;
    }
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
