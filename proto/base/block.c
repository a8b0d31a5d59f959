#include "proto/base/block.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/prefetch.h"

#define STEP_BYTES 16U          /* between two size classes */
#define PREFETCH_MAX_BYTES 256U /* of the block that is given out next */
#define CLASSES (BLOCK_SIZE_MAX_BYTES / STEP_BYTES + 1)

#if defined(__SANITIZE_ADDRESS__)
#define CACHE_ALLOWED false
#elif defined(__has_feature)
#define CACHE_ALLOWED (!__has_feature(address_sanitizer))
#else
#define CACHE_ALLOWED true
#endif

struct free_block {
    struct free_block *next;
};

struct size_class {
    struct free_block *first;
    size_t bytes;
};

static _Thread_local struct {
    bool started;
    struct size_class classes[CLASSES];
} cache;

static bool has_class(size_t size)
{
    return CACHE_ALLOWED && size > 0 && size <= BLOCK_SIZE_MAX_BYTES;
}

static size_t class_of(size_t size)
{
    return (size + STEP_BYTES - 1) / STEP_BYTES;
}

void *block_new(size_t size)
{
    if (!has_class(size)) {
        return malloc(size);
    }
    struct size_class *kept = &cache.classes[class_of(size)];
    struct free_block *block = kept->first;
    size_t class_bytes = class_of(size) * STEP_BYTES;

    if (block == NULL) {
        return malloc(class_bytes); /* also without a cache, because another thread may keep the block */
    }
    kept->first = block->next;
    kept->bytes -= class_bytes;
    prefetch_object(kept->first, class_bytes < PREFETCH_MAX_BYTES ? class_bytes : PREFETCH_MAX_BYTES);
    return block;
}

void *block_new_zeroed(size_t size)
{
    void *block = block_new(size);

    return block != NULL ? memset(block, 0, size) : NULL;
}

void block_free(void *block, size_t size)
{
    if (block == NULL || !cache.started || !has_class(size) ||
        cache.classes[class_of(size)].bytes >= BLOCK_KEPT_MAX_BYTES) {
        free(block);
        return;
    }
    struct size_class *kept = &cache.classes[class_of(size)];
    struct free_block *freed = block;

    freed->next = kept->first;
    kept->first = freed;
    kept->bytes += class_of(size) * STEP_BYTES;
}

void block_cache_start(void)
{
    cache.started = true;
}

void block_cache_stop(void)
{
    cache.started = false;
    for (size_t i = 0; i < CLASSES; i++) {
        struct size_class *kept = &cache.classes[i];
        while (kept->first != NULL) {
            struct free_block *block = kept->first;
            kept->first = block->next;
            free(block);
        }
        kept->bytes = 0;
    }
}

size_t block_cache_bytes(void)
{
    size_t bytes = 0;

    for (size_t i = 0; i < CLASSES; i++) {
        bytes += cache.classes[i].bytes;
    }
    return bytes;
}
