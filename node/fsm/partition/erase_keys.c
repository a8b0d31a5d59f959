#include "node/fsm/partition/erase_keys.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/siphash.h"
#include "proto/record/record_iter.h"
#include "proto/record/record_origin.h"

static int compare(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct erase_hash));
}

struct erase_hash erase_keys_hash(const uint64_t secret[2], const void *key, size_t size)
{
    struct erase_hash hash;

    siphash128(secret, key, size, hash.words);
    return hash;
}

struct erase_hash erase_keys_hash_of_copy(const uint64_t secret[2], const void *origin, size_t origin_size,
                                          const void *key, size_t size)
{
    struct erase_hash origin_secret = erase_keys_hash(secret, origin, origin_size);

    return erase_keys_hash(origin_secret.words, key, size);
}

void erase_keys_sort(struct erase_keys *keys)
{
    if (keys->n > 0) {
        qsort(keys->hashes, keys->n, sizeof *keys->hashes, compare);
    }
}

bool erase_keys_match(const struct erase_keys *keys, const void *key, int32_t size)
{
    if (size < 0 || keys->n == 0) {
        return false;
    }
    struct erase_hash hash = erase_keys_hash(keys->secret, key, (size_t)size);
    return bsearch(&hash, keys->hashes, keys->n, sizeof hash, compare) != NULL;
}

bool erase_keys_match_record(const struct erase_keys *keys, const struct record *record)
{
    bool matches = erase_keys_match(keys, record->key, record->key_length);
    struct record rest = *record;
    struct record_header header;

    while (!matches && record->key_length >= 0 && keys->n > 0 && record_header_next(&rest, &header)) {
        size_t length = record_origin_length(&header);
        if (length > 0) {
            struct erase_hash hash =
                erase_keys_hash_of_copy(keys->secret, header.value, length, record->key, (size_t)record->key_length);
            matches = bsearch(&hash, keys->hashes, keys->n, sizeof hash, compare) != NULL;
        }
    }
    return matches;
}
