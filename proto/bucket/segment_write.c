#include <stdlib.h>
#include <string.h>

#include "proto/bucket/segment.h"
#include "proto/record/record_time.h"

/* The footer's message and the memory that it points to. */
struct draft {
    Cairn__Bucket__SegmentFooter footer;
    struct draft_block {
        Cairn__Bucket__SegmentBlock message;
        uint8_t sha256[SHA256_SIZE];
        uint8_t tag[CIPHER_TAG_SIZE];
    } *blocks;
    Cairn__Bucket__Encryption encryption;
    uint64_t size; /* of the blocks */
};

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static int draft_init(struct draft *d, const struct segment_input *in, uint32_t block_bytes)
{
    size_t blocks_max;

    *d = (struct draft){.footer = CAIRN__BUCKET__SEGMENT_FOOTER__INIT};
    for (size_t i = 0; i < in->n_batches; i++) {
        d->size += ENTRY_HEADER_SIZE + in->batches[i]->length;
    }
    if (d->size > OBJECT_SIZE_MAX) {
        return ERR_TOO_BIG;
    }
    blocks_max = 2 * (d->size / block_bytes) + 2; /* any two neighbours together exceed the size */
    d->blocks = calloc(blocks_max, sizeof *d->blocks);
    d->footer.blocks = (Cairn__Bucket__SegmentBlock **)calloc(blocks_max, sizeof(void *));
    d->footer.aborted = calloc(3 * in->n_aborted + 1, sizeof *d->footer.aborted);
    d->footer.id = in->id;
    d->footer.begin = in->begin;
    d->footer.encryption = encryption_encode(in->cipher, &d->encryption, &d->footer.mac);
    d->footer.home = cipher_is_on(in->cipher) ? in->home : 0;
    return d->blocks == NULL || d->footer.blocks == NULL || d->footer.aborted == NULL ? ERR_NOMEM : 0;
}

static Cairn__Bucket__SegmentBlock *add_block(struct draft *d, const struct entry *first)
{
    struct draft_block *block = &d->blocks[d->footer.n_blocks];

    cairn__bucket__segment_block__init(&block->message);
    block->message.sha256 = (ProtobufCBinaryData){SHA256_SIZE, block->sha256};
    block->message.tag = (ProtobufCBinaryData){d->footer.encryption != NULL ? CIPHER_TAG_SIZE : 0, block->tag};
    block->message.appended_ms = first->time_ms;
    block->message.newest_ms = INT64_MIN;
    block->message.time_max = INT64_MIN;
    d->footer.blocks[d->footer.n_blocks++] = &block->message;
    return &block->message;
}

static int describe_blocks(struct draft *d, const struct segment_input *in, uint32_t block_bytes)
{
    Cairn__Bucket__SegmentBlock *block = NULL;
    int64_t next = in->begin;

    for (size_t i = 0; i < in->n_batches; i++) {
        const struct entry *entry = in->batches[i];
        struct record_batch_header h;
        if (!entry_intact(entry)) {
            return ERR_CORRUPT;
        }
        if (entry->kind != ENTRY_BATCH || record_batch_peek(entry->data, entry->length, &h) != 0 ||
            h.size != entry->length || h.base_offset < next || record_batch_offset_next(&h) <= h.base_offset) {
            return ERR_MALFORMED;
        }
        if (block == NULL || block->size + ENTRY_HEADER_SIZE + entry->length > block_bytes) {
            block = add_block(d, entry);
        }
        next = record_batch_offset_next(&h);
        block->end = next;
        block->size += ENTRY_HEADER_SIZE + entry->length;
        block->batches++;
        block->last_ms = entry->time_ms;
        block->newest_ms = later(block->newest_ms, record_batch_newest_ms(&h, entry->time_ms));
        block->time_max = later(block->time_max, record_batch_time_max(&h, entry->time_ms));
    }
    return block == NULL || in->begin < 0 ? ERR_MALFORMED : 0;
}

static int describe_aborted(struct draft *d, const struct segment_input *in)
{
    for (size_t i = 0; i < in->n_aborted; i++) {
        const struct segment_aborted *a = &in->aborted[i];
        if (i > 0 && a->first_offset < in->aborted[i - 1].first_offset) {
            return ERR_MALFORMED;
        }
        d->footer.aborted[d->footer.n_aborted++] = a->producer_id;
        d->footer.aborted[d->footer.n_aborted++] = a->first_offset;
        d->footer.aborted[d->footer.n_aborted++] = a->marker_offset;
    }
    return 0;
}

/* Copy the batches to @object, and note the tags and hashes of their blocks. */
static int write_blocks(struct draft *d, const struct segment_input *in, uint8_t *object)
{
    struct entry *const *batches = in->batches;
    uint32_t offset = 0;

    for (size_t i = 0; i < d->footer.n_blocks; i++) {
        struct draft_block *block = &d->blocks[i];
        if (object_block_write(in->cipher, batches, block->message.batches, object, offset, block->tag) != 0) {
            return ERR_NOMEM;
        }
        sha256_of(object + offset, block->message.size, block->sha256);
        batches += block->message.batches;
        offset += block->message.size;
    }
    return 0;
}

static int write_object(struct draft *d, const struct segment_input *in, struct buf **out, struct segment_ref *ref)
{
    size_t footer_size = cairn__bucket__segment_footer__get_packed_size(&d->footer); /* hashes have a fixed size */

    if (d->size + footer_size + OBJECT_TRAILER_SIZE > OBJECT_SIZE_MAX) {
        return ERR_TOO_BIG;
    }
    *ref = (struct segment_ref){
        .name = {.begin = in->begin, .end = d->blocks[d->footer.n_blocks - 1].message.end, .id = in->id},
        .footer_offset = (uint32_t)d->size,
        .footer_size = (uint32_t)footer_size,
    };
    *out = buf_new(NULL, segment_size(ref));
    int rv = *out == NULL ? ERR_NOMEM : write_blocks(d, in, (*out)->data);
    if (rv == 0) {
        cairn__bucket__segment_footer__pack(&d->footer, (*out)->data + ref->footer_offset);
        rv = object_trailer_write(in->cipher, (*out)->data + ref->footer_offset, ref->footer_size, ref->footer_sha256);
    }
    if (rv != 0) {
        buf_release(*out);
        *out = NULL;
    }
    return rv;
}

static struct segment_summary summarize(const struct draft *d, size_t n_batches)
{
    struct segment_summary sum = {.bytes = (int64_t)(d->size - n_batches * ENTRY_HEADER_SIZE),
                                  .appended_ms = d->blocks[0].message.appended_ms,
                                  .newest_ms = INT64_MIN,
                                  .time_max = INT64_MIN};

    for (size_t i = 0; i < d->footer.n_blocks; i++) {
        sum.last_ms = d->blocks[i].message.last_ms;
        sum.newest_ms = later(sum.newest_ms, d->blocks[i].message.newest_ms);
        sum.time_max = later(sum.time_max, d->blocks[i].message.time_max);
    }
    return sum;
}

int segment_build(const struct segment_input *in, struct buf **out, struct segment_ref *ref,
                  struct segment_summary *summary)
{
    uint32_t block_bytes = in->block_bytes == 0 ? OBJECT_BLOCK_BYTES : in->block_bytes;
    struct draft d;
    int rv = draft_init(&d, in, block_bytes);

    *out = NULL;
    if (rv == 0) {
        rv = describe_blocks(&d, in, block_bytes);
    }
    if (rv == 0) {
        rv = describe_aborted(&d, in);
    }
    if (rv == 0) {
        rv = write_object(&d, in, out, ref);
    }
    if (rv == 0) {
        *summary = summarize(&d, in->n_batches);
    }
    free(d.footer.aborted);
    free((void *)d.footer.blocks);
    free(d.blocks);
    return rv;
}
