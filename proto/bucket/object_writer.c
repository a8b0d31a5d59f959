#include "proto/bucket/object_writer.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct writer_block {
    Cairn__Bucket__Block message;
    uint8_t sha256[SHA256_SIZE];
    uint8_t tag[CIPHER_TAG_SIZE];
    uint8_t *body; /* BLOCK_POINT */
};

/* Room for one more item in an array of @n, whose capacity is the next power of two. NULL: out of memory. */
static void *grow(void *items, size_t n, size_t item_size)
{
    return (n & (n - 1)) != 0 ? items : realloc(items, (n == 0 ? 1 : 2 * n) * item_size);
}

static struct writer_block *add_block(struct object_writer *w, enum block_kind kind)
{
    struct writer_block *blocks = grow(w->blocks, w->n_blocks, sizeof *blocks);

    if (blocks == NULL) {
        return NULL;
    }
    w->blocks = blocks;
    blocks[w->n_blocks] = (struct writer_block){.message = CAIRN__BUCKET__BLOCK__INIT};
    blocks[w->n_blocks].message.kind = kind;
    blocks[w->n_blocks].message.offset = (uint32_t)w->size_bytes;
    return &blocks[w->n_blocks++];
}

static bool continues(const Cairn__Bucket__Block *b, const struct block_source *source, uint64_t index)
{
    return b->kind == source->kind && b->group == source->group && b->sealed_begin == source->sealed_begin &&
           b->sealed_end == source->sealed_end && b->first + b->entries == index && b->size < OBJECT_BLOCK_BYTES;
}

int object_writer_add_entry(struct object_writer *w, const struct block_source *source, struct entry *entry)
{
    struct entry **entries = (struct entry **)grow((void *)w->entries, w->n_entries, sizeof(struct entry *));
    struct writer_block *block = w->n_blocks > 0 ? &w->blocks[w->n_blocks - 1] : NULL;

    assert(source->kind != BLOCK_POINT);
    if (entries == NULL) {
        return ERR_NOMEM;
    }
    w->entries = entries;
    if (block == NULL || !continues(&block->message, source, entry->index)) {
        block = add_block(w, source->kind);
        if (block == NULL) {
            return ERR_NOMEM;
        }
        block->message.group = source->group;
        block->message.first = entry->index;
        block->message.sealed_begin = source->sealed_begin;
        block->message.sealed_end = source->sealed_end;
    }
    entries[w->n_entries++] = entry_acquire(entry);
    block->message.entries++;
    block->message.size += ENTRY_HEADER_SIZE + entry->length;
    w->size_bytes += ENTRY_HEADER_SIZE + entry->length;
    return 0;
}

int object_writer_add_body(struct object_writer *w, const Cairn__Bucket__PointBody *body)
{
    size_t size = cairn__bucket__point_body__get_packed_size(body);
    uint8_t *bytes = malloc(size + 1);
    struct writer_block *block = bytes == NULL ? NULL : add_block(w, BLOCK_POINT);

    if (block == NULL) {
        free(bytes);
        return ERR_NOMEM;
    }
    cairn__bucket__point_body__pack(body, bytes);
    block->body = bytes;
    block->message.size = (uint32_t)size;
    w->size_bytes += size;
    return 0;
}

void object_writer_clear(struct object_writer *w)
{
    for (size_t i = 0; i < w->n_entries; i++) {
        entry_release(w->entries[i]);
    }
    for (size_t i = 0; i < w->n_blocks; i++) {
        free(w->blocks[i].body);
    }
    free((void *)w->entries);
    free(w->blocks);
    *w = (struct object_writer){0};
}

/* Copy the blocks to @out, and note their hashes. */
static int write_blocks(struct object_writer *w, const struct cipher *cipher, uint8_t *out)
{
    size_t next = 0;

    for (size_t i = 0; i < w->n_blocks; i++) {
        struct writer_block *block = &w->blocks[i];
        uint32_t offset = block->message.offset;
        size_t n = block->message.entries;
        for (size_t k = 0; k < n; k++) {
            if (!entry_intact(w->entries[next + k])) {
                return ERR_CORRUPT;
            }
        }
        if (block->body != NULL) {
            memcpy(out + offset, block->body, block->message.size);
        } else if (object_block_write(cipher, &w->entries[next], n, out, offset, block->tag) != 0) {
            return ERR_NOMEM;
        }
        sha256_of(out + offset, block->message.size, block->sha256);
        next += n;
    }
    return 0;
}

static int write_object(struct object_writer *w, const Cairn__Bucket__Footer *footer, const struct cipher *cipher,
                        struct buf **out, struct object_ref *ref)
{
    size_t footer_size = cairn__bucket__footer__get_packed_size(footer); /* hashes have a fixed size */
    struct buf *buf;
    int rv;

    if (w->size_bytes + footer_size + OBJECT_TRAILER_SIZE > OBJECT_SIZE_MAX) {
        return ERR_TOO_BIG;
    }
    ref->footer_offset = (uint32_t)w->size_bytes;
    ref->footer_size = (uint32_t)footer_size;
    buf = buf_new(NULL, object_size(ref));
    rv = buf == NULL ? ERR_NOMEM : write_blocks(w, cipher, buf->data);
    if (rv == 0) {
        cairn__bucket__footer__pack(footer, buf->data + ref->footer_offset);
        rv = object_trailer_write(cipher, buf->data + ref->footer_offset, ref->footer_size, ref->footer_sha256);
    }
    if (rv != 0) {
        buf_release(buf);
        return rv;
    }
    *out = buf;
    return 0;
}

int object_writer_finish(struct object_writer *w, const struct object_footer_fields *fields, struct buf **out,
                         struct object_ref *ref)
{
    Cairn__Bucket__Footer footer = CAIRN__BUCKET__FOOTER__INIT;
    struct object_ref_message *references = calloc(fields->n_references + 1, sizeof *references);
    struct uuid cluster = fields->cluster;
    size_t tag_size = cipher_is_on(fields->cipher) && fields->name.kind != OBJECT_POINT ? CIPHER_TAG_SIZE : 0;
    Cairn__Bucket__Encryption encryption;
    Cairn__Bucket__Name name;
    int rv = ERR_NOMEM;

    *out = NULL;
    *ref = (struct object_ref){.name = fields->name};
    footer.blocks = (Cairn__Bucket__Block **)calloc(w->n_blocks + 1, sizeof(void *));
    footer.references = (Cairn__Bucket__Reference **)calloc(fields->n_references + 1, sizeof(void *));
    if (references != NULL && footer.blocks != NULL && footer.references != NULL) {
        object_name_encode(&fields->name, &name);
        footer.cluster = (ProtobufCBinaryData){sizeof cluster.bytes, cluster.bytes};
        footer.name = &name;
        footer.point = fields->point;
        footer.encryption = encryption_encode(fields->cipher, &encryption, &footer.mac);
        for (size_t i = 0; i < w->n_blocks; i++) {
            w->blocks[i].message.sha256 = (ProtobufCBinaryData){SHA256_SIZE, w->blocks[i].sha256};
            w->blocks[i].message.tag = (ProtobufCBinaryData){tag_size, w->blocks[i].tag};
            footer.blocks[footer.n_blocks++] = &w->blocks[i].message;
        }
        for (size_t i = 0; i < fields->n_references; i++) {
            footer.references[footer.n_references++] = object_ref_encode(&fields->references[i], &references[i]);
        }
        rv = write_object(w, &footer, fields->cipher, out, ref);
    }
    free((void *)footer.blocks);
    free((void *)footer.references);
    free(references);
    object_writer_clear(w);
    return rv;
}
