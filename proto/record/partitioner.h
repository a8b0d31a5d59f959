/* The hashes by which Kafka's clients choose the partition of a key. */
#ifndef CAIRN_RECORD_PARTITIONER_H
#define CAIRN_RECORD_PARTITIONER_H

#include <stddef.h>
#include <stdint.h>

/* The values of the topic config once.partitioner. The numbers are stored, and sent to clients. */
enum once_partitioner { ONCE_MURMUR2, ONCE_CRC32, ONCE_FNV1A, ONCE_PARTITIONERS };

uint32_t once_partitioner_hash(uint8_t partitioner, const uint8_t *key, size_t size); /* modulo the partitions */

#endif
