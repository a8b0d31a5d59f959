/* The keys of one request to erase records. Only their keyed hashes leave the node that received the request. */
#ifndef CAIRN_FSM_ERASE_KEYS_H
#define CAIRN_FSM_ERASE_KEYS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ERASE_KEYS_MAX 10000u /* in one call */
/* For a topic, until a round has erased them. Before cluster version 12, each spelling counts as a key. */
#define ERASE_PENDING_KEYS_MAX 200000u
#define ERASE_PENDING_SPELLINGS_MAX 2000000u
#define ERASE_PENDING_REQUESTS_MAX 1000u

struct record;

struct erase_hash {
    uint64_t words[2];
};

struct erase_keys {
    uint64_t secret[2]; /* random, and new for each request */
    struct erase_hash *hashes;
    uint32_t n;
    uint64_t request; /* these two: see ErasureResult in erase.proto. 0: nothing is counted, as before version 12 */
    uint64_t since;
};

struct erase_hash erase_keys_hash(const uint64_t secret[2], const void *key, size_t size);
/* The hash that matches @key only in records whose headers name the topic @origin (proto/record/record_origin.h). */
struct erase_hash erase_keys_hash_of_copy(const uint64_t secret[2], const void *origin, size_t origin_size,
                                          const void *key, size_t size);
void erase_keys_sort(struct erase_keys *keys);
/* @keys must be sorted. A @size below 0 is a record without a key, which never matches. */
bool erase_keys_match(const struct erase_keys *keys, const void *key, int32_t size);
/* The same for a record, by both kinds of hashes. */
bool erase_keys_match_record(const struct erase_keys *keys, const struct record *record);

#endif
