#include "node/fsm/partition/erase_keys.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/siphash.h"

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
