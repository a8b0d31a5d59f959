#include "raft/bucket/read/folder_scan.h"

#include <stdlib.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "proto/record/record_batch.h"

static void cancel_reads(struct folder_scan *scan)
{
    source_cancel(&scan->list);
    for (size_t i = 0; i < SOURCE_CONCURRENCY; i++) {
        source_cancel(&scan->reads[i].read);
    }
}

static void fail(struct folder_scan *scan, int status, const char *errmsg)
{
    cancel_reads(scan);
    scan->done(scan, status, errmsg);
}

/* ---- 3. the order ---- */

/* The fields of the other kind are zero. */
static int compare_objects(const void *left, const void *right)
{
    const struct scanned_object *a = left;
    const struct scanned_object *b = right;
    const uint64_t keys[][2] = {{a->pack.name.point, b->pack.name.point},
                                {a->depth, b->depth},
                                {a->pack.name.id, b->pack.name.id},
                                {(uint64_t)a->segment.name.end, (uint64_t)b->segment.name.end},
                                {(uint64_t)a->segment.name.begin, (uint64_t)b->segment.name.begin},
                                {a->segment.name.id, b->segment.name.id}};

    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (keys[i][0] != keys[i][1]) {
            return keys[i][0] < keys[i][1] ? -1 : 1;
        }
    }
    return 0;
}

/* A shard writes its groups one after the other, so only the last group of a pack can continue in another one. */
static const struct scanned_object *pack_before(const struct scanned_object *packs, size_t n,
                                                const struct scanned_object *pack)
{
    for (size_t i = 0; i < n && pack->is_intact; i++) {
        if (packs[i].next.group == pack->first.group && packs[i].next.index == pack->first.index) {
            return &packs[i];
        }
    }
    return NULL;
}

/* The listing is in the order of the points. */
static void set_depths(struct folder_scan *scan)
{
    for (size_t begin = 0, n = 0; begin < scan->n_objects; begin += n) {
        struct scanned_object *packs = &scan->objects[begin];
        n = 1;
        while (begin + n < scan->n_objects && packs[n].pack.name.point == packs[0].pack.name.point) {
            n++;
        }
        for (size_t i = 0; i < n; i++) {
            for (const struct scanned_object *at = pack_before(packs, n, &packs[i]); at != NULL && packs[i].depth < n;
                 at = pack_before(packs, n, at)) {
                packs[i].depth++;
            }
        }
    }
}

/* ---- 2. the footers ---- */

static void describe_pack(struct scanned_object *o, const struct source_read *read)
{
    const Cairn__Bucket__Footer *footer = read->footer;

    if (footer->n_blocks > 0) {
        const Cairn__Bucket__Block *last = footer->blocks[footer->n_blocks - 1];
        o->is_intact = true;
        o->pack = read->ref;
        o->first = (struct pack_edge){footer->blocks[0]->group, footer->blocks[0]->first};
        o->next = (struct pack_edge){last->group, last->first + last->entries};
    }
}

static void describe_segment(struct folder_scan *scan, struct scanned_object *o, struct source_read *read)
{
    const struct segment_footer *footer = read->segment_footer;
    int64_t batches = footer->blocks[0].batches;

    /* An authentic segment of another partition can be put into this folder. */
    if (encryption_is_on(&footer->encryption) && !point_tier_has_home(scan->tier, footer->home, o->segment.name.end) &&
        !MUTANT(FOREIGN_SEGMENT_ACCEPTED)) {
        return;
    }
    o->is_intact = true;
    o->segment = read->segment;
    o->key = footer->encryption.key;
    o->home = footer->home;
    o->summary = footer->blocks[0].summary;
    for (const struct segment_block *block = footer->blocks + 1; block < footer->blocks + footer->n_blocks; block++) {
        o->summary.bytes += block->summary.bytes;
        o->summary.last_ms = block->summary.last_ms;
        o->summary.newest_ms = MAX(o->summary.newest_ms, block->summary.newest_ms);
        o->summary.time_max = MAX(o->summary.time_max, block->summary.time_max);
        batches += block->batches;
    }
    o->is_placeholder = o->summary.bytes == batches * RECORD_BATCH_HEADER_SIZE;
    if (o->segment.name.id == scan->tier->last_id && scan->footer == NULL) {
        scan->footer = read->segment_footer;
        read->segment_footer = NULL;
    }
}

static void read_footers(struct folder_scan *scan);

static void on_footer(struct source_read *read, int status)
{
    struct folder_scan_read *r = container_of(read, struct folder_scan_read, read);

    if (status == 0 && r->scan->group == 0) {
        describe_pack(r->object, read);
    } else if (status == 0) {
        describe_segment(r->scan, r->object, read);
    } else if (status != ERR_NOT_FOUND && status != ERR_CORRUPT) {
        fail(r->scan, status, read->req.errmsg);
        return;
    }
    source_cancel(read);
    r->object = NULL;
    read_footers(r->scan);
}

static void read_footers(struct folder_scan *scan)
{
    bool is_reading = false;

    for (struct folder_scan_read *r = scan->reads; r < scan->reads + SOURCE_CONCURRENCY; r++) {
        if (r->object == NULL && scan->n_started < scan->n_objects) {
            r->scan = scan;
            r->object = &scan->objects[scan->n_started++];
            r->read.done = on_footer;
            if (scan->group == 0) {
                source_find_footer(scan->source, &r->read, &r->object->pack.name, r->object->size);
            } else {
                source_find_segment_footer(scan->source, &r->read, scan->group, &r->object->segment.name,
                                           r->object->size);
            }
        }
        is_reading = is_reading || r->object != NULL;
    }
    if (is_reading) {
        return;
    }
    if (scan->group == 0) {
        set_depths(scan);
    }
    if (scan->n_objects > 0) {
        qsort(scan->objects, scan->n_objects, sizeof *scan->objects, compare_objects);
    }
    scan->done(scan, 0, "");
}

/* ---- 1. the listing ---- */

/* False: out of memory. */
static bool add_listed(struct folder_scan *scan, const char *name, uint64_t size)
{
    struct scanned_object o = {.size = size};
    struct uuid cluster;
    uint64_t group;
    bool is_valid = scan->group == 0 ? object_name_parse(name, &cluster, &o.pack.name)
                                     : segment_name_parse(name, &cluster, &group, &o.segment.name);
    uint64_t place = scan->group == 0 ? o.pack.name.point : (uint64_t)o.segment.name.end;

    if (!is_valid || place < scan->first || place > scan->last || size == 0) {
        return true;
    }
    if (scan->n_objects == scan->capacity) {
        struct scanned_object *objects = realloc(scan->objects, (2 * scan->capacity + 64) * sizeof *objects);
        if (objects == NULL) {
            return false;
        }
        scan->objects = objects;
        scan->capacity = 2 * scan->capacity + 64;
    }
    scan->objects[scan->n_objects++] = o;
    return true;
}

static void on_page(struct source_read *read, int status)
{
    struct folder_scan *scan = container_of(read, struct folder_scan, list);
    const struct bucket_request *page = &read->req;

    if (status != 0) {
        fail(scan, status, page->errmsg);
        return;
    }
    for (size_t i = 0; i < page->n_objects; i++) {
        if (!add_listed(scan, page->objects[i].name, page->objects[i].size)) {
            fail(scan, ERR_NOMEM, err_text(ERR_NOMEM));
            return;
        }
    }
    if (page->more) {
        source_list(scan->source, read, page->name, page->objects[page->n_objects - 1].name, false);
    } else {
        read_footers(scan);
    }
}

void folder_scan_start(struct folder_scan *scan, struct source *source)
{
    char prefix[BUCKET_NAME_MAX];

    if (scan->group == 0) {
        object_folder_format(&source->cluster, OBJECT_PACK, prefix);
    } else {
        segment_prefix_format(&source->cluster, scan->group, prefix);
    }
    scan->source = source;
    scan->list.done = on_page;
    source_list(source, &scan->list, prefix, "", false);
}

void folder_scan_close(struct folder_scan *scan)
{
    cancel_reads(scan);
    free(scan->objects);
    free(scan->footer);
    scan->objects = NULL;
    scan->footer = NULL;
    scan->n_objects = 0;
}
