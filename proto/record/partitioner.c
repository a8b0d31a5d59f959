#include "proto/record/partitioner.h"

#include <stdlib.h>
#include <zlib.h>

#include "proto/base/murmur2.h"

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
