#include <stdlib.h>
#include <string.h>

#include "proto/bucket/segment.h"
#include "proto/record/record_batch.h"

bool segment_ref_is_valid(const struct segment_ref *ref)
{
    return ref->name.begin >= 0 && ref->name.begin < ref->name.end && ref->footer_offset > 0 && ref->footer_size > 0 &&
           segment_size(ref) <= OBJECT_SIZE_MAX;
}

int segment_trailer_read(const uint8_t trailer[OBJECT_TRAILER_SIZE], uint64_t object_size,
                         const struct segment_name *name, struct segment_ref *out)
{
    struct object_ref ref;
    int rv = object_trailer_read(trailer, object_size, &(struct object_name){0}, &ref);

    if (rv != 0) {
        return rv;
    }
    *out = (struct segment_ref){.name = *name, .footer_offset = ref.footer_offset, .footer_size = ref.footer_size};
    memcpy(out->footer_sha256, ref.footer_sha256, SHA256_SIZE);
    return segment_ref_is_valid(out) ? 0 : ERR_MALFORMED;
}

static bool take_blocks(const Cairn__Bucket__SegmentFooter *message, const struct segment_ref *ref,
                        struct segment_block *blocks)
{
    int64_t begin = ref->name.begin;
    uint64_t offset = 0;

    for (size_t i = 0; i < message->n_blocks; i++) {
        const Cairn__Bucket__SegmentBlock *b = message->blocks[i];
        if (b->end <= begin || b->sha256.len != SHA256_SIZE || b->batches == 0 ||
            b->tag.len != (message->encryption != NULL ? CIPHER_TAG_SIZE : 0) ||
            b->batches > b->size / (ENTRY_HEADER_SIZE + RECORD_BATCH_HEADER_SIZE)) {
            return false;
        }
        blocks[i] = (struct segment_block){
            .begin = begin,
            .end = b->end,
            .summary = {b->size - b->batches * ENTRY_HEADER_SIZE, b->appended_ms, b->last_ms, b->newest_ms,
                        b->time_max},
            .offset = (uint32_t)offset,
            .size = b->size,
            .batches = b->batches,
        };
        memcpy(blocks[i].sha256, b->sha256.data, SHA256_SIZE);
        if (b->tag.len > 0) {
            memcpy(blocks[i].tag, b->tag.data, CIPHER_TAG_SIZE);
        }
        begin = b->end;
        offset += b->size;
    }
    return begin == ref->name.end && offset == ref->footer_offset;
}

static bool take_aborted(const Cairn__Bucket__SegmentFooter *message, struct segment_footer *footer)
{
    for (size_t i = 0; i < footer->n_aborted; i++) {
        const int64_t *numbers = &message->aborted[3 * i];
        footer->aborted[i] = (struct segment_aborted){numbers[0], numbers[1], numbers[2]};
        if (i > 0 && footer->aborted[i].first_offset < footer->aborted[i - 1].first_offset) {
            return false;
        }
    }
    return message->n_aborted % 3 == 0;
}

static struct segment_footer *footer_new(size_t n_blocks, size_t n_aborted)
{
    size_t size = sizeof(struct segment_footer) + n_blocks * sizeof(struct segment_block) +
                  n_aborted * sizeof(struct segment_aborted);
    struct segment_footer *footer = malloc(size);

    if (footer != NULL) {
        *footer = (struct segment_footer){.memory_bytes = size, .n_blocks = n_blocks, .n_aborted = n_aborted};
        footer->blocks = (struct segment_block *)(footer + 1);
        footer->aborted = (struct segment_aborted *)(footer->blocks + n_blocks);
    }
    return footer;
}

int segment_footer_read(const struct segment_ref *ref, const uint8_t *bytes, struct segment_footer **out)
{
    Cairn__Bucket__SegmentFooter *message;
    struct segment_footer *footer;
    int rv = ERR_MALFORMED;

    *out = NULL;
    if (!object_has_hash(bytes, ref->footer_size, ref->footer_sha256)) {
        return ERR_CORRUPT;
    }
    message = cairn__bucket__segment_footer__unpack(NULL, ref->footer_size, bytes);
    if (message == NULL) {
        return ERR_MALFORMED;
    }
    footer = footer_new(message->n_blocks, message->n_aborted / 3);
    if (footer == NULL) {
        rv = ERR_NOMEM;
    } else if (message->id == ref->name.id && message->begin == ref->name.begin && message->n_blocks > 0 &&
               encryption_decode(message->encryption, message->mac, &footer->encryption) &&
               take_blocks(message, ref, footer->blocks) && take_aborted(message, footer)) {
        footer->home = encryption_is_on(&footer->encryption) ? message->home : 0;
        *out = footer;
        footer = NULL;
        rv = 0;
    }
    free(footer);
    cairn__bucket__segment_footer__free_unpacked(message, NULL);
    return rv;
}

static bool overlaps(const struct segment_aborted *a, const struct segment_block *block)
{
    return a->first_offset < block->end && a->marker_offset >= block->begin;
}

struct segment_footer *segment_footer_part(const struct segment_footer *footer, const struct segment_block *block)
{
    struct segment_footer *part;
    size_t n = 0;

    for (size_t i = 0; i < footer->n_aborted; i++) {
        n += overlaps(&footer->aborted[i], block);
    }
    part = footer_new(1, n);
    if (part == NULL) {
        return NULL;
    }
    part->encryption = footer->encryption;
    part->blocks[0] = *block;
    n = 0;
    for (size_t i = 0; i < footer->n_aborted; i++) {
        if (overlaps(&footer->aborted[i], block)) {
            part->aborted[n++] = footer->aborted[i];
        }
    }
    return part;
}

size_t segment_block_find(const struct segment_footer *footer, int64_t offset)
{
    size_t begin = 0;
    size_t end = footer->n_blocks;

    while (begin < end) {
        size_t middle = begin + (end - begin) / 2;
        if (footer->blocks[middle].end > offset) {
            end = middle;
        } else {
            begin = middle + 1;
        }
    }
    return begin;
}

bool segment_block_next(const struct segment_block *block, const uint8_t *bytes, uint32_t *position,
                        struct entry *entry)
{
    uint32_t left = block->size - *position;

    if (left < ENTRY_HEADER_SIZE || entry_decode_header(bytes + *position, entry) != 0 ||
        entry->length > left - ENTRY_HEADER_SIZE) {
        return false;
    }
    entry->buf = NULL;
    entry->data = bytes + *position + ENTRY_HEADER_SIZE;
    *position += ENTRY_HEADER_SIZE + entry->length;
    return true;
}

static int check_batches(const struct segment_block *block, const uint8_t *bytes)
{
    int64_t next = block->begin;
    uint32_t position = 0;
    uint32_t n = 0;
    struct entry entry;

    while (segment_block_next(block, bytes, &position, &entry)) {
        struct record_batch_header h;
        if (entry.kind != ENTRY_BATCH || record_batch_peek(entry.data, entry.length, &h) != 0 ||
            h.size != entry.length || h.base_offset < next || record_batch_offset_next(&h) <= h.base_offset) {
            return ERR_MALFORMED;
        }
        next = record_batch_offset_next(&h);
        n++;
    }
    return position == block->size && n == block->batches && next == block->end ? 0 : ERR_MALFORMED;
}

int segment_block_check(const struct segment_block *block, const uint8_t *bytes)
{
    return object_has_hash(bytes, block->size, block->sha256) ? check_batches(block, bytes) : ERR_CORRUPT;
}

int segment_block_decrypt(const struct segment_block *block, const struct cipher *cipher, uint8_t *bytes)
{
    int rv = cipher_decrypt(cipher, block->offset, bytes, block->size, block->tag);

    return rv != 0 ? rv : check_batches(block, bytes);
}

int segment_check(const struct segment_ref *ref, const uint8_t *bytes)
{
    struct segment_footer *footer;
    int rv = segment_footer_read(ref, bytes + ref->footer_offset, &footer);

    for (size_t i = 0; rv == 0 && i < footer->n_blocks; i++) {
        const struct segment_block *block = &footer->blocks[i];
        if (!encryption_is_on(&footer->encryption)) {
            rv = segment_block_check(block, bytes + block->offset);
        } else if (!object_has_hash(bytes + block->offset, block->size, block->sha256)) {
            rv = ERR_CORRUPT;
        }
    }
    free(footer);
    return rv;
}
