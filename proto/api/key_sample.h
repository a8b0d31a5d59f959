/* Finds out which hash a topic's producers use, from the partitions of its newest keys. "cairn produce" and the console
 * follow it, so that a record which an operator adds lands behind the earlier ones of its key. */
#ifndef CAIRN_API_KEY_SAMPLE_H
#define CAIRN_API_KEY_SAMPLE_H

#include "proto/native/console.pb-c.h"
#include "proto/record/partitioner.h"

#define KEY_SAMPLE_MAX 200
#define KEY_HASHES_ALL ((1U << ONCE_PARTITIONERS) - 1)

/* Zero it first. */
struct key_sample {
    struct placed_key {
        uint32_t partition;
        uint32_t hashes[ONCE_PARTITIONERS];
    } keys[KEY_SAMPLE_MAX]; /* each once, the newest first */
    uint32_t n_keys;
    uint32_t steps; /* of the search */
};

extern const char *const key_hash_names[ONCE_PARTITIONERS];

void key_sample_add(struct key_sample *s, uint32_t partition, const void *key, size_t size);

/* The request for the next step of the search. It borrows from @topic and from @last, the answer to the step before;
 * NULL: there was none. */
Cairn__Native__SearchRequest key_sample_request(const struct key_sample *s, const char *topic,
                                                const Cairn__Native__SearchResponse *last);
/* Returns true if another step is needed. That is always so while the search is stalled and has found no key, so the
 * caller needs a limit for that. */
bool key_sample_take(struct key_sample *s, const Cairn__Native__SearchResponse *answer);

/* The hashes that explain the sample in a topic with so many @partitions, as bits 1 << enum once_partitioner. All of
 * them fit an empty sample. */
unsigned key_sample_fits(const struct key_sample *s, uint32_t partitions);
/* For a sample that no hash fits. A few records may all have been placed by hand, and then a key that is not among them
 * has nothing to be separated from. */
bool key_sample_is_unrelated(const struct key_sample *s, const void *key, size_t size);
/* The most common one of @fits, which is not 0. */
uint8_t key_hash_choose(unsigned fits);

#endif
