#include "proto/bucket/object.h"

#include <assert.h>
#include <string.h>

#include "proto/base/cursor.h"

bool object_has_hash(const uint8_t *bytes, size_t size, const uint8_t expected[SHA256_SIZE])
{
    uint8_t hash[SHA256_SIZE];

    sha256_of(bytes, size, hash);
    return memcmp(hash, expected, SHA256_SIZE) == 0;
}

int object_trailer_write(const struct cipher *cipher, uint8_t *footer, uint32_t footer_size,
                         uint8_t footer_sha256[SHA256_SIZE])
{
    int rv = cipher_is_on(cipher) ? cipher_sign(cipher, footer, footer_size) : 0;
    uint8_t bytes[OBJECT_TRAILER_SIZE];
    struct writer trailer;

    sha256_of(footer, footer_size, footer_sha256);
    writer_init(&trailer, bytes, sizeof bytes);
    writer_bytes(&trailer, footer_sha256, SHA256_SIZE);
    writer_u32(&trailer, footer_size);
    writer_u32(&trailer, cipher_is_on(cipher) ? OBJECT_VERSION : OBJECT_VERSION_PLAINTEXT);
    writer_bytes(&trailer, OBJECT_MAGIC, strlen(OBJECT_MAGIC));
    assert(!writer_failed(&trailer) && trailer.position == OBJECT_TRAILER_SIZE);
    memcpy(footer + footer_size, bytes, sizeof bytes);
    return rv;
}

int object_trailer_read(const uint8_t trailer[OBJECT_TRAILER_SIZE], uint64_t object_size,
                        const struct object_name *name, struct object_ref *out)
{
    struct cursor c;
    uint32_t version;

    *out = (struct object_ref){.name = *name};
    memcpy(out->footer_sha256, trailer, SHA256_SIZE);
    cursor_init(&c, trailer + SHA256_SIZE, OBJECT_TRAILER_SIZE - SHA256_SIZE);
    out->footer_size = cursor_u32(&c);
    version = cursor_u32(&c);
    if (memcmp(c.data + c.position, OBJECT_MAGIC, strlen(OBJECT_MAGIC)) != 0 || version == 0) {
        return ERR_MALFORMED;
    }
    if (version > OBJECT_VERSION) {
        return ERR_VERSION;
    }
    if (object_size > OBJECT_SIZE_MAX || out->footer_size == 0 ||
        (uint64_t)out->footer_size + OBJECT_TRAILER_SIZE > object_size) {
        return ERR_MALFORMED;
    }
    out->footer_offset = (uint32_t)(object_size - OBJECT_TRAILER_SIZE - out->footer_size);
    return 0;
}

static bool block_fits(const Cairn__Bucket__Block *block, const struct object_name *name)
{
    if (name->kind == OBJECT_POINT) {
        return block->kind == BLOCK_POINT;
    }
    if (block->entries == 0 || block->entries > block->size / ENTRY_HEADER_SIZE || block->first == 0 ||
        block->first > UINT64_MAX - block->entries) {
        return false;
    }
    if (name->kind == OBJECT_PACK) {
        return block->kind == BLOCK_ENTRIES;
    }
    return block->kind >= BLOCK_ENTRIES && block->kind <= BLOCK_SEALED && block->group == name->group;
}

static bool blocks_are_valid(const Cairn__Bucket__Footer *footer, const struct object_ref *ref)
{
    size_t tag_size = footer->encryption != NULL && ref->name.kind != OBJECT_POINT ? CIPHER_TAG_SIZE : 0;
    uint64_t offset = 0;

    for (size_t i = 0; i < footer->n_blocks; i++) {
        const Cairn__Bucket__Block *block = footer->blocks[i];
        if (block->offset != offset || block->size == 0 || block->sha256.len != SHA256_SIZE ||
            block->tag.len != tag_size || !block_fits(block, &ref->name)) {
            return false;
        }
        offset += block->size;
    }
    return offset == ref->footer_offset;
}

static bool references_are_valid(const Cairn__Bucket__Footer *footer, const struct object_name *name)
{
    struct object_ref ref;

    if (name->kind == OBJECT_PACK) {
        return footer->n_references == 0;
    }
    for (size_t i = 0; i < footer->n_references; i++) {
        if (!object_ref_decode(footer->references[i], name->kind == OBJECT_POINT ? OBJECT_PACK : OBJECT_FULL, &ref) ||
            ref.name.point != name->point) {
            return false;
        }
        if (name->kind == OBJECT_FULL &&
            (ref.name.group != name->group || ref.name.id != name->id || ref.name.part != i)) {
            return false;
        }
    }
    if (name->kind == OBJECT_FULL) {
        return footer->n_references == 0 || footer->n_references == name->part;
    }
    /* Numbers fall along the chain, so following it always ends. */
    return footer->point != NULL && object_ref_decode(footer->point->previous, OBJECT_POINT, &ref) &&
           ref.name.point < name->point;
}

int object_footer_read(const struct uuid *cluster, const struct object_ref *ref, const uint8_t *bytes,
                       Cairn__Bucket__Footer **out)
{
    Cairn__Bucket__Footer *footer;
    struct encryption encryption;
    struct object_name name;

    *out = NULL;
    if (!object_has_hash(bytes, ref->footer_size, ref->footer_sha256)) {
        return ERR_CORRUPT;
    }
    footer = cairn__bucket__footer__unpack(NULL, ref->footer_size, bytes);
    if (footer == NULL || footer->cluster.len != sizeof cluster->bytes ||
        memcmp(footer->cluster.data, cluster->bytes, sizeof cluster->bytes) != 0 ||
        !object_name_decode(footer->name, &name) || object_name_compare(&name, &ref->name) != 0 ||
        !encryption_decode(footer->encryption, footer->mac, &encryption) || !blocks_are_valid(footer, ref) ||
        !references_are_valid(footer, &name)) {
        object_footer_free(footer);
        return ERR_MALFORMED;
    }
    *out = footer;
    return 0;
}

void object_footer_free(Cairn__Bucket__Footer *footer)
{
    if (footer != NULL) {
        cairn__bucket__footer__free_unpacked(footer, NULL);
    }
}

struct encryption object_encryption(const Cairn__Bucket__Footer *footer)
{
    struct encryption encryption;

    (void)encryption_decode(footer->encryption, footer->mac, &encryption); /* object_footer_read() has checked it */
    return encryption;
}

int object_block_write(const struct cipher *cipher, struct entry *const *entries, size_t n, uint8_t *object,
                       uint32_t offset, uint8_t tag[CIPHER_TAG_SIZE])
{
    uint8_t *out = object + offset;

    if (cipher_is_on(cipher)) {
        return cipher_encrypt(cipher, offset, entries, n, out, tag);
    }
    for (size_t i = 0; i < n; i++) {
        entry_encode_header(entries[i], out);
        if (entries[i]->length > 0) {
            memcpy(out + ENTRY_HEADER_SIZE, entries[i]->data, entries[i]->length);
        }
        out += ENTRY_HEADER_SIZE + entries[i]->length;
    }
    return 0;
}

int object_block_check(const Cairn__Bucket__Block *block, const uint8_t *bytes)
{
    return object_has_hash(bytes, block->size, block->sha256.data) ? 0 : ERR_CORRUPT;
}

static int take_entry(struct cursor *c, struct buf *buf, uint64_t index, struct entry **out)
{
    const uint8_t *header = cursor_bytes(c, ENTRY_HEADER_SIZE);
    const uint8_t *payload;
    struct entry fields;
    int rv = header == NULL ? ERR_MALFORMED : entry_decode_header(header, &fields);

    if (rv != 0) {
        return rv;
    }
    payload = cursor_bytes(c, fields.length);
    return payload == NULL || fields.index != index ? ERR_MALFORMED : entry_decode(header, buf, payload, out);
}

int object_block_entries(const Cairn__Bucket__Block *block, struct buf *buf, const uint8_t *bytes, struct entry **out)
{
    struct cursor c;
    uint32_t n = 0;
    int rv = 0;

    cursor_init(&c, bytes, block->size);
    while (n < block->entries && rv == 0) {
        rv = take_entry(&c, buf, block->first + n, &out[n]);
        n += rv == 0;
    }
    if (rv == 0 && cursor_left(&c) > 0) {
        rv = ERR_MALFORMED;
    }
    while (rv != 0 && n > 0) {
        entry_release(out[--n]);
    }
    return rv;
}
