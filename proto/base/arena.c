#include "proto/base/arena.h"

#include <stdckdint.h>
#include <stdint.h>
#include <stdlib.h>

#include "proto/base/block.h"

#define CHUNK_SIZE_FIRST 992u  /* bytes after the header; enough for most requests */
#define CHUNK_SIZE 8192u       /* of the later chunks, at least */
#define CHUNK_SIZE_MAX 262144u /* except for a single larger allocation */
#define ALIGNMENT 16u

struct arena_chunk {
    struct arena_chunk *next;
    size_t size;
    size_t used;
    _Alignas(ALIGNMENT) uint8_t data[];
};

void arena_init(struct arena *arena, size_t size_max)
{
    arena->chunks = NULL;
    arena->size_max = size_max;
    arena->size = 0;
}

/* Add a new chunk with room for @size bytes. Its size grows with the memory in use, so that a request with many small
 * arrays needs few calls of malloc. */
static struct arena_chunk *chunk_push(struct arena *arena, size_t size)
{
    size_t capacity = arena->size < CHUNK_SIZE ? CHUNK_SIZE : arena->size;
    struct arena_chunk *chunk;

    if (arena->chunks == NULL && size <= CHUNK_SIZE_FIRST) {
        capacity = CHUNK_SIZE_FIRST;
    }
    if (capacity > CHUNK_SIZE_MAX) {
        capacity = CHUNK_SIZE_MAX;
    }
    if (capacity < size) {
        capacity = size;
    }
    chunk = block_new(sizeof *chunk + capacity);
    if (chunk == NULL) {
        return NULL;
    }
    chunk->next = arena->chunks;
    chunk->size = capacity;
    chunk->used = 0;
    arena->chunks = chunk;
    return chunk;
}

int arena_alloc(struct arena *arena, size_t count, size_t item_size, void **out)
{
    struct arena_chunk *chunk;
    size_t size;

    if (count == 0) {
        *out = NULL;
        return 0;
    }
    if (ckd_mul(&size, count, item_size) || size > arena->size_max - arena->size) {
        return ERR_TOO_BIG;
    }
    size = (size + ALIGNMENT - 1) & ~(size_t)(ALIGNMENT - 1);
    if (size > arena->size_max - arena->size) {
        return ERR_TOO_BIG;
    }
    chunk = arena->chunks;
    if (chunk == NULL || size > chunk->size - chunk->used) {
        chunk = chunk_push(arena, size);
        if (chunk == NULL) {
            return ERR_NOMEM;
        }
    }
    *out = chunk->data + chunk->used;
    chunk->used += size;
    arena->size += size;
    return 0;
}

void arena_reset(struct arena *arena)
{
    while (arena->chunks != NULL && arena->chunks->next != NULL) {
        struct arena_chunk *next = arena->chunks->next;
        block_free(arena->chunks, sizeof *next + arena->chunks->size);
        arena->chunks = next;
    }
    if (arena->chunks != NULL) {
        arena->chunks->used = 0;
        if (arena->chunks->size > CHUNK_SIZE) {
            arena_close(arena); /* do not keep the memory of a large request */
        }
    }
    arena->size = 0;
}

void arena_close(struct arena *arena)
{
    while (arena->chunks != NULL) {
        struct arena_chunk *next = arena->chunks->next;
        block_free(arena->chunks, sizeof *next + arena->chunks->size);
        arena->chunks = next;
    }
    arena->size = 0;
}
