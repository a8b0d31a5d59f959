#include "proto/api/key_sample.h"

#include <assert.h>
#include <string.h>

#define KEYS_ENOUGH 20
#define KEYS_FEW 10
#define STEPS_MAX 5
#define KEY_MAX_BYTES 1024 /* the search cuts longer keys, so they are left out */
#define FILTERED_STEP_RECORDS 1000
#define KEYS_PER_STRAY 20 /* one key in so many may have been put elsewhere by hand */
#define CHANCE_ODDS 1000  /* a hash has not fitted by chance if the odds against that are so high */

const char *const key_hash_names[ONCE_PARTITIONERS] = {"murmur2", "crc32", "fnv1a"};

/* Sets the hashes of @placed. */
static bool has_key(const struct key_sample *s, const void *key, size_t size, struct placed_key *placed)
{
    for (uint8_t hash = 0; hash < (uint8_t)ONCE_PARTITIONERS; hash++) {
        placed->hashes[hash] = once_partitioner_hash(hash, key, size);
    }
    for (uint32_t i = 0; i < s->n_keys; i++) {
        if (memcmp(s->keys[i].hashes, placed->hashes, sizeof placed->hashes) == 0) {
            return true;
        }
    }
    return false;
}

void key_sample_add(struct key_sample *s, uint32_t partition, const void *key, size_t size)
{
    struct placed_key new = {.partition = partition};

    /* librdkafka gives an empty key a random partition. */
    if (size > 0 && s->n_keys < KEY_SAMPLE_MAX && !has_key(s, key, size, &new)) {
        s->keys[s->n_keys++] = new;
    }
}

bool key_sample_is_unrelated(const struct key_sample *s, const void *key, size_t size)
{
    struct placed_key placed;

    return s->n_keys > 0 && s->n_keys < KEYS_FEW && !has_key(s, key, size, &placed);
}

/* The first step reads only a few records, which is usually enough. After it, a second search skips the records that
 * have no key. That makes the leaders read megabytes. */
Cairn__Native__SearchRequest key_sample_request(const struct key_sample *s, const char *topic,
                                                const Cairn__Native__SearchResponse *last)
{
    static ProtobufCBinaryData any_key;
    Cairn__Native__SearchRequest request = CAIRN__NATIVE__SEARCH_REQUEST__INIT;

    request.topic = (char *)(uintptr_t)topic;
    request.uncommitted = true;
    request.cut_bytes = KEY_MAX_BYTES;
    request.limit = KEY_SAMPLE_MAX;
    if (s->steps > 0) {
        request.key_contains = &any_key;
        request.n_key_contains = 1;
        request.limit = FILTERED_STEP_RECORDS;
    }
    if (s->steps > 1) {
        request.cursor = last->progress->cursor;
    }
    return request;
}

bool key_sample_take(struct key_sample *s, const Cairn__Native__SearchResponse *answer)
{
    for (size_t i = 0; i < answer->n_records; i++) {
        const Cairn__Native__FoundRecord *record = answer->records[i];

        if (record->key_size == (int64_t)record->key.len) {
            key_sample_add(s, record->partition, record->key.data, record->key.len);
        }
    }
    s->steps++;
    if (answer->progress->stalled) {
        return s->n_keys == 0;
    }
    return !answer->progress->done && s->n_keys < KEYS_ENOUGH && s->steps < STEPS_MAX;
}

/* If the topic has grown, older keys were placed with fewer partitions. The earlier counts are not stored, but they
 * can only fall with the keys' age. A wrong hash soon runs out of counts. */
static bool hash_fits(const struct key_sample *s, uint8_t hash, uint32_t partitions, bool may_have_grown)
{
    uint32_t strays_left = s->n_keys / KEYS_PER_STRAY;
    uint32_t earlier = may_have_grown ? partitions : 0;

    for (const struct placed_key *key = s->keys; key < s->keys + s->n_keys; key++) {
        uint32_t count = earlier;

        if (key->hashes[hash] % partitions == key->partition) {
            continue;
        }
        while (count > 0 && key->hashes[hash] % count != key->partition) {
            count--;
        }
        if (count > 0) {
            earlier = count;
        } else if (strays_left > 0) {
            strays_left--;
        } else {
            return false;
        }
    }
    return true;
}

static unsigned hashes_that_fit(const struct key_sample *s, uint32_t partitions, bool may_have_grown)
{
    unsigned fits = 0;

    for (uint8_t hash = 0; hash < (uint8_t)ONCE_PARTITIONERS; hash++) {
        if (hash_fits(s, hash, partitions, may_have_grown)) {
            fits |= 1U << hash;
        }
    }
    return fits;
}

static bool may_fit_by_chance(const struct key_sample *s, uint32_t partitions)
{
    uint64_t odds = 1;

    for (uint32_t i = 0; i < s->n_keys && odds < CHANCE_ODDS; i++) {
        odds *= partitions;
    }
    return odds < CHANCE_ODDS;
}

unsigned key_sample_fits(const struct key_sample *s, uint32_t partitions)
{
    assert(partitions > 0);
    unsigned fits = hashes_that_fit(s, partitions, false);

    /* A few keys do not overturn the default if added partitions explain them too. */
    if (fits != 0 && may_fit_by_chance(s, partitions) && hash_fits(s, ONCE_MURMUR2, partitions, true)) {
        fits |= 1U << ONCE_MURMUR2;
    }
    return fits != 0 ? fits : hashes_that_fit(s, partitions, true);
}

uint8_t key_hash_choose(unsigned fits)
{
    assert(fits != 0);
    return (uint8_t)__builtin_ctz(fits);
}
