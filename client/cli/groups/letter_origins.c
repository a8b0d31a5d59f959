#include "client/cli/groups/letter_origins.h"

#include <stdlib.h>
#include <string.h>

#define FNV_BASIS UINT64_C(0xcbf29ce484222325)
#define FNV_PRIME UINT64_C(0x100000001b3)

static uint64_t mix(uint64_t hash, const void *data, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        hash = (hash ^ ((const uint8_t *)data)[i]) * FNV_PRIME;
    }
    return hash;
}

static uint64_t hash_of(const Cairn__Native__DeadLetter *l)
{
    const int64_t numbers[] = {l->original_partition, l->original_offset, l->value_size};
    uint64_t hash = mix(FNV_BASIS, l->original_topic, strlen(l->original_topic) + 1);

    return mix(mix(hash, numbers, sizeof numbers), l->key.data, l->key.len);
}

static int by_hash(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

void letter_origins_add(struct letter_origins *o, const Cairn__Native__DeadLetter *l)
{
    if (o->n == o->capacity) {
        uint64_t *grown = realloc(o->hashes, (2 * o->capacity + 1) * sizeof *grown);
        if (grown == NULL) {
            o->failed = true;
            return;
        }
        o->hashes = grown;
        o->capacity = 2 * o->capacity + 1;
    }
    o->hashes[o->n++] = hash_of(l);
}

uint64_t letter_origins_finish(struct letter_origins *o)
{
    uint64_t repeats = 0;

    if (o->n > 0) {
        qsort(o->hashes, o->n, sizeof *o->hashes, by_hash);
    }
    for (size_t i = 1; i < o->n; i++) {
        repeats += o->hashes[i] == o->hashes[i - 1];
    }
    return repeats;
}

bool letter_origins_has(const struct letter_origins *o, const Cairn__Native__DeadLetter *l)
{
    uint64_t hash = hash_of(l);

    return o->n > 0 && bsearch(&hash, o->hashes, o->n, sizeof hash, by_hash) != NULL;
}

void letter_origins_close(struct letter_origins *o)
{
    free(o->hashes);
}
