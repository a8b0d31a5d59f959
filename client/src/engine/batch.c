#include "client/src/engine/batch.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define BATCH_TAGS_MIN 64

bool batch_renew(struct batch *b, struct buf_pool *pool, size_t capacity)
{
    void **tags = b->tags;
    uint32_t tags_capacity = b->tags_capacity;
    struct buf *memory = buf_new(pool, capacity);

    if (memory == NULL) {
        return false;
    }
    memset(b, 0, sizeof *b);
    b->tags = tags;
    b->tags_capacity = tags_capacity;
    b->memory = memory;
    b->base_offset = -1;
    list_init(&b->all_link);
    list_init(&b->link);
    record_builder_init(&b->builder, memory->data, capacity);
    return true;
}

struct batch *batch_new(struct buf_pool *pool, size_t capacity)
{
    struct batch *b = calloc(1, sizeof *b);

    if (b != NULL && !batch_renew(b, pool, capacity)) {
        free(b);
        return NULL;
    }
    return b;
}

void batch_drop_memory(struct batch *b)
{
    buf_release(b->memory);
    b->memory = NULL;
    free(b->text);
    b->text = NULL;
    free(b->owners);
    b->owners = NULL;
}

void batch_free(struct batch *b)
{
    batch_drop_memory(b);
    free(b->tags);
    free(b);
}

int batch_grow(struct batch *b, struct buf_pool *pool, size_t capacity)
{
    struct buf *memory = buf_new(pool, capacity);

    if (memory == NULL) {
        return ERR_NOMEM;
    }
    memcpy(memory->data, b->memory->data, b->builder.position);
    buf_release(b->memory);
    b->memory = memory;
    b->builder.data = memory->data;
    b->builder.capacity = capacity;
    return 0;
}

[[gnu::noinline]] static int grow_labels(struct batch *b)
{
    uint32_t capacity = b->tags_capacity > 0 ? b->tags_capacity * 2 : BATCH_TAGS_MIN;
    void **tags = realloc(b->tags, capacity * sizeof *tags);

    if (tags == NULL) {
        return ERR_NOMEM;
    }
    b->tags = tags;
    if (b->owners != NULL) {
        uint64_t *owners = realloc(b->owners, capacity * sizeof *owners);
        if (owners == NULL) {
            return ERR_NOMEM;
        }
        b->owners = owners;
    }
    b->tags_capacity = capacity;
    return 0;
}

/* Most batches have one owner, and an array would cost each of their records a cache miss. */
[[gnu::noinline]] static int list_owners(struct batch *b)
{
    b->owners = malloc(b->tags_capacity * sizeof *b->owners);
    if (b->owners == NULL) {
        return ERR_NOMEM;
    }
    for (int32_t i = 0; i < b->builder.count; i++) {
        b->owners[i] = b->owner;
    }
    return 0;
}

int batch_label_next(struct batch *b, void *tag, uint64_t owner)
{
    uint32_t next = (uint32_t)b->builder.count;

    if (next == b->tags_capacity && grow_labels(b) != 0) {
        return ERR_NOMEM;
    }
    if (next == 0) {
        b->owner = owner;
    }
    if (owner != b->owner && b->owners == NULL && list_owners(b) != 0) {
        return ERR_NOMEM;
    }
    if (b->owners != NULL) {
        b->owners[next] = owner;
    }
    b->tags[next] = tag;
    return 0;
}

int batch_stamp(struct batch *b, const struct record_batch_stamp *stamp, struct codec_scratch *scratch)
{
    int rv;

    if (b->bytes != NULL) {
        assert(b->requests == 0);
        record_batch_set_producer(b->bytes, b->size, stamp->producer_id, stamp->producer_epoch, stamp->base_sequence);
    } else {
        rv = record_builder_finish(&b->builder, stamp, scratch, &b->bytes, &b->size);
        if (rv != 0) {
            return rv;
        }
    }
    b->producer_id = stamp->producer_id;
    b->producer_epoch = stamp->producer_epoch;
    b->sequence = stamp->base_sequence;
    b->stamped = true;
    return 0;
}
