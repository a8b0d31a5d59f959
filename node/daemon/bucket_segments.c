#include "node/daemon/bucket_segments.h"

#include <stdlib.h>
#include <string.h>

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#include "node/fsm/tier/tier_state.h"
#include "node/shard/restore/block_replay.h"
#include "proto/native/command.pb-c.h"
#include "proto/native/merge.h"
#include "proto/native/state.pb-c.h"

/* The items of a snapshot span its parts, which arrive in any order. So they are kept until all are there. */
struct snapshot_part {
    struct object_name copy; /* with part 0 */
    uint64_t index;
    uint8_t *bytes;
    size_t size;
};

struct tiered_group {
    uint64_t id;
    struct segment_ref *refs; /* in the end sorted by name */
    size_t n_refs;
    struct snapshot_part *parts;
    size_t n_parts;
    UT_hash_handle hh;
};

static struct tiered_group *find_group(const struct bucket_segments *s, uint64_t id)
{
    struct tiered_group *g;

    HASH_FIND(hh, s->groups, &id, sizeof id, g);
    return g;
}

int bucket_segments_want(struct bucket_segments *s, const struct point *point)
{
    for (size_t i = 0; i < point->n_tiers; i++) {
        if (point->tiers[i].last_id == 0 || find_group(s, point->tiers[i].group) != NULL) {
            continue;
        }
        struct tiered_group *g = calloc(1, sizeof *g);
        if (g != NULL) {
            g->id = point->tiers[i].group;
            HASH_ADD(hh, s->groups, id, sizeof g->id, g);
        }
        if (g == NULL || g->hh.tbl == NULL) {
            free(g);
            return ERR_NOMEM;
        }
    }
    return 0;
}

/* ---- collecting ---- */

/* Makes room for one more item in an array that grows in powers of two. NULL: out of memory. */
static void *grow(void *items, size_t n, size_t item_size)
{
    return (n & (n - 1)) == 0 ? realloc(items, (2 * n + 1) * item_size) : items;
}

/* @message may be NULL. */
static int add_ref(struct tiered_group *g, const Cairn__Command__TierSegment *message)
{
    struct tier_segment segment;

    if (message == NULL || !tier_segment_read(message, &segment)) {
        return 0;
    }
    struct segment_ref *refs = grow(g->refs, g->n_refs, sizeof *refs);
    if (refs == NULL) {
        return ERR_NOMEM;
    }
    g->refs = refs;
    refs[g->n_refs++] = segment.ref;
    return 0;
}

static int add_command(struct tiered_group *g, const struct entry *entry)
{
    Cairn__Command__PartitionCommand *c = cairn__command__partition_command__unpack(NULL, entry->length, entry->data);
    int rv = c == NULL ? ERR_MALFORMED : 0;

    if (c != NULL && c->kind_case == CAIRN__COMMAND__PARTITION_COMMAND__KIND_STORED) {
        rv = add_ref(g, c->stored->segment);
    } else if (c != NULL && c->kind_case == CAIRN__COMMAND__PARTITION_COMMAND__KIND_LOST) {
        rv = add_ref(g, c->lost);
    }
    message_free(c);
    return rv;
}

static int add_part(struct tiered_group *g, struct object_name copy, const struct entry *entry)
{
    struct snapshot_part *parts = grow(g->parts, g->n_parts, sizeof *parts);
    uint8_t *bytes = parts != NULL ? malloc(entry->length) : NULL;

    g->parts = parts != NULL ? parts : g->parts;
    if (bytes == NULL) {
        return ERR_NOMEM;
    }
    copy.part = 0;
    parts[g->n_parts++] =
        (struct snapshot_part){copy, entry->index, memcpy(bytes, entry->data, entry->length), entry->length};
    return 0;
}

static int add_block(struct tiered_group *g, const struct source_read *read, const Cairn__Bucket__Block *block)
{
    struct block_entries entries = {0};
    int rv = block_entries_decode(block, read->bytes, read->bytes->data + block->offset, &entries);

    for (uint32_t i = 0; i < entries.n && rv == 0; i++) {
        const struct entry *entry = entries.items[i];
        if (block->kind == BLOCK_ENTRIES && entry->kind == ENTRY_COMMAND && entry->length > 0) {
            rv = add_command(g, entry);
        } else if (block->kind == BLOCK_STATE && entry->kind == ENTRY_BATCH && entry->length > 0) {
            rv = add_part(g, read->ref.name, entry);
        }
    }
    block_entries_free(&entries);
    return rv;
}

int bucket_segments_add(struct bucket_segments *s, const struct source_read *read)
{
    int rv = 0;

    for (size_t i = 0; i < read->footer->n_blocks && rv == 0; i++) {
        const Cairn__Bucket__Block *block = read->footer->blocks[i];
        struct tiered_group *g = find_group(s, block->group);
        if (g != NULL && (block->kind == BLOCK_ENTRIES || block->kind == BLOCK_STATE)) {
            rv = add_block(g, read, block);
        }
    }
    return rv;
}

/* ---- snapshots ---- */

static int add_item(void *group, struct restore *r, const uint8_t *bytes, size_t size)
{
    Cairn__State__PartitionItem *item = bytes != NULL ? cairn__state__partition_item__unpack(NULL, size, bytes) : NULL;
    bool is_segment = item != NULL && item->kind_case == CAIRN__STATE__PARTITION_ITEM__KIND_SEGMENT;
    int rv = is_segment ? add_ref(group, item->segment) : 0;

    message_free(item);
    return rv;
}

static int compare_parts(const void *left, const void *right)
{
    const struct snapshot_part *a = left;
    const struct snapshot_part *b = right;
    int order = object_name_compare(&a->copy, &b->copy);

    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

static int read_snapshots(struct tiered_group *g)
{
    static const struct fsm_kind kind = {.restore_item = add_item};
    int rv = 0;

    if (g->n_parts > 0) {
        qsort(g->parts, g->n_parts, sizeof *g->parts, compare_parts);
    }
    for (size_t i = 0; i < g->n_parts && rv != ERR_NOMEM;) {
        const struct snapshot_part *first = &g->parts[i];
        struct restore restore;
        restore_init(&restore);
        rv = 0;
        for (; i < g->n_parts && object_name_compare(&g->parts[i].copy, &first->copy) == 0; i++) {
            if (rv == 0 && g->parts[i].index - first->index == (uint64_t)(&g->parts[i] - first)) {
                rv = restore_feed(&restore, &kind, g, g->parts[i].bytes, g->parts[i].size);
            }
        }
        restore_close(&restore);
    }
    return rv == ERR_NOMEM ? rv : 0;
}

/* ---- the result ---- */

/* A reference begins with its name. Any order will do. */
static int compare_names(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct segment_name));
}

int bucket_segments_finish(struct bucket_segments *s)
{
    int rv = 0;

    for (struct tiered_group *g = s->groups; g != NULL && rv == 0; g = g->hh.next) {
        rv = read_snapshots(g);
        if (g->n_refs > 0) {
            qsort(g->refs, g->n_refs, sizeof *g->refs, compare_names);
        }
    }
    return rv;
}

const struct segment_ref *bucket_segments_find(const struct bucket_segments *s, uint64_t group,
                                               const struct segment_name *name)
{
    const struct tiered_group *g = find_group(s, group);

    return g == NULL || g->n_refs == 0 ? NULL : bsearch(name, g->refs, g->n_refs, sizeof *g->refs, compare_names);
}

void bucket_segments_free(struct bucket_segments *s)
{
    struct tiered_group *g = s->groups;

    HASH_CLEAR(hh, s->groups);
    while (g != NULL) {
        struct tiered_group *next = g->hh.next;
        for (size_t i = 0; i < g->n_parts; i++) {
            free(g->parts[i].bytes);
        }
        free(g->parts);
        free(g->refs);
        free(g);
        g = next;
    }
}
