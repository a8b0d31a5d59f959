/* An object as a bucket returns it, and its name. The first byte chooses the kind of object, and each is also read as a
 * segment. The hashes are corrected, because they would keep the fuzzer away from everything behind them. */
#include <stdlib.h>
#include <string.h>

#include "proto/bucket/point.h"
#include "proto/bucket/segment.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct uuid cluster = {{1}};

/* Any fingerprint finds the key of the corpus, which is all zeros. A wrong HMAC does not stop the reading either. */
static struct cipher cipher_of(struct encryption encryption, const uint8_t *footer, size_t size)
{
    struct cipher cipher;

    if (cipher_make(&(struct bucket_key){.id = encryption.key}, encryption.salt, &cipher) != 0 ||
        (cipher_is_on(&cipher) && cipher_authenticate(&cipher, footer, size) == ERR_NOMEM)) {
        abort();
    }
    return cipher;
}

static void read_entries(const Cairn__Bucket__Footer *footer, const struct cipher *cipher, struct buf *buf)
{
    for (size_t i = 0; i < footer->n_blocks; i++) {
        const Cairn__Bucket__Block *block = footer->blocks[i];
        if (cipher_is_on(cipher) && cipher_decrypt(cipher, block->offset, buf->data + block->offset, block->size,
                                                   block->tag.data) == ERR_NOMEM) {
            abort();
        }
        struct entry **entries = (struct entry **)calloc(block->entries, sizeof(void *));
        if (entries != NULL && object_block_entries(block, buf, buf->data + block->offset, entries) == 0) {
            for (uint32_t k = 0; k < block->entries; k++) {
                entry_release(entries[k]);
            }
        }
        free((void *)entries);
    }
}

static void correct_footer_hash(uint8_t *object, struct object_ref *ref)
{
    sha256_of(object + ref->footer_offset, ref->footer_size, ref->footer_sha256);
    memcpy(object + ref->footer_offset + ref->footer_size, ref->footer_sha256, SHA256_SIZE);
}

static void read_point(Cairn__Bucket__Footer *footer, uint8_t *object, struct object_ref *ref)
{
    struct point *point;

    for (size_t i = 0; i < footer->n_blocks; i++) {
        sha256_of(object + footer->blocks[i]->offset, footer->blocks[i]->size, footer->blocks[i]->sha256.data);
    }
    if (cairn__bucket__footer__get_packed_size(footer) == ref->footer_size) {
        cairn__bucket__footer__pack(footer, object + ref->footer_offset);
        correct_footer_hash(object, ref);
    }
    if (point_decode(&cluster, &ref->name, object, object_size(ref), &point) == 0) {
        for (size_t i = 0; i < point->keys.n; i++) {
            (void)point_needs_key(point, 1024, &point->keys.items[i]);
        }
        (void)point_row(point, 1024);
        point_free(point);
    }
}

static void read_segment(uint8_t *object, size_t size)
{
    struct segment_name name = {.begin = 100, .end = 120, .id = 5};
    struct segment_footer *footer = NULL;
    struct segment_ref ref;

    if (size < OBJECT_TRAILER_SIZE ||
        segment_trailer_read(object + size - OBJECT_TRAILER_SIZE, size, &name, &ref) != 0) {
        return;
    }
    sha256_of(object + ref.footer_offset, ref.footer_size, ref.footer_sha256);
    if (segment_footer_read(&ref, object + ref.footer_offset, &footer) != 0) {
        return;
    }
    struct cipher cipher = cipher_of(footer->encryption, object + ref.footer_offset, ref.footer_size);
    for (size_t i = segment_block_find(footer, 0); i < footer->n_blocks; i++) {
        struct segment_block *block = &footer->blocks[i];
        sha256_of(object + block->offset, block->size, block->sha256);
        int rv = cipher_is_on(&cipher) ? segment_block_decrypt(block, &cipher, object + block->offset)
                                       : segment_block_check(block, object + block->offset);
        if (rv != 0) {
            break;
        }
    }
    free(footer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf *buf = size == 0 ? NULL : buf_new(NULL, size);
    struct object_name name;
    Cairn__Bucket__Footer *footer = NULL;
    struct object_ref ref;
    struct segment_name segment;
    struct uuid parsed;
    uint64_t group;

    if (buf == NULL) {
        return 0;
    }
    memcpy(buf->data, data + 1, --size);
    buf->data[size] = '\0';
    (void)object_name_parse((const char *)buf->data, &parsed, &name);
    (void)segment_name_parse((const char *)buf->data, &parsed, &group, &segment);
    read_segment(buf->data, size);
    name = (struct object_name){.kind = (enum object_kind)(OBJECT_POINT + data[0] % 3), .point = 9, .id = 1};
    if (size >= OBJECT_TRAILER_SIZE &&
        object_trailer_read(buf->data + size - OBJECT_TRAILER_SIZE, size, &name, &ref) == 0) {
        correct_footer_hash(buf->data, &ref);
        if (object_footer_read(&cluster, &ref, buf->data + ref.footer_offset, &footer) == 0) {
            struct cipher cipher = cipher_of(object_encryption(footer), buf->data + ref.footer_offset, ref.footer_size);
            if (name.kind == OBJECT_POINT) {
                read_point(footer, buf->data, &ref);
            } else {
                read_entries(footer, &cipher, buf);
            }
        }
    }
    object_footer_free(footer);
    buf_release(buf);
    return 0;
}
