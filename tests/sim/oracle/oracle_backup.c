#include "tests/sim/oracle/oracle_backup.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_encryption.h"
#include "tests/sim/oracle/oracle_internal.h"
#include "tests/sim/oracle/oracle_segments.h"
#include "tests/sim/world/bucket.h"

#define KEY_SIZE (sizeof ORACLE_BUCKET_KEY + OBJECT_NAME_SIZE)

/* ---- objects ----------------------------------------------------------------------------------------------------- */

static const struct sim_bucket_object *need(const struct oracle_backup *b, const struct point *point,
                                            const struct object_name *name)
{
    char text[OBJECT_NAME_SIZE];
    char key[KEY_SIZE];
    const struct sim_bucket_object *object;

    snprintf(key, sizeof key, ORACLE_BUCKET_KEY "%s", object_name_format(&b->cluster, name, text));
    object = sim_bucket_find(b->oracle->world, key);
    ORACLE_CHECK(b->oracle, object != NULL, "backup: point %" PRIu64 " needs %s, which is missing",
                 point->self.name.point, key);
    return object;
}

static const struct point *find(const struct oracle_backup *b, uint64_t number)
{
    for (size_t i = b->n_points; i-- > 0;) {
        if (b->points[i]->self.name.point == number) {
            return b->points[i];
        }
    }
    return NULL;
}

const struct point *oracle_backup_newest(const struct oracle_backup *b)
{
    return b->n_points == 0 ? NULL : b->points[b->n_points - 1];
}

const struct point *oracle_backup_previous(const struct oracle_backup *b, const struct point *point)
{
    const struct point *previous = find(b, point->previous.name.point);

    if (point->previous.name.point != 0) {
        ORACLE_CHECK(b->oracle,
                     previous != NULL && memcmp(&previous->self, &point->previous, sizeof previous->self) == 0,
                     "backup: point %" PRIu64 " follows one that was never in the bucket", point->self.name.point);
    }
    return previous;
}

/* ---- what a point adds ------------------------------------------------------------------------------------------- */

/* Follows one group through blocks. */
struct walk {
    const struct oracle_backup *backup;
    const struct point *point;
    const struct point_row *row;
    uint64_t index; /* of the last entry so far; UINT64_MAX: a snapshot, whose index the first entry tells */
    uint64_t bytes;
};

static void check_entry(struct walk *w, const struct entry *entry)
{
    const struct seen_group *g = oracle_group(w->backup->oracle, w->row->group);
    const struct committed *c = entry->index <= g->n_committed ? committed_at(g, entry->index) : NULL;

    bool is_next = w->index == UINT64_MAX || entry->index == w->index + 1;
    ORACLE_CHECK(w->backup->oracle, c != NULL && c->term == entry->term && c->entry->crc == entry->crc && is_next,
                 "backup: point %" PRIu64 " has entry %" PRIu64 ".%" PRIu64 " of group %" PRIu64 " after %" PRIu64
                 ": that is not the next committed one",
                 w->point->self.name.point, entry->index, entry->term, g->id, w->index);
    w->index = entry->index;
}

static void walk_block(struct walk *w, const Cairn__Bucket__Block *block, const struct cipher *cipher,
                       const uint8_t *bytes)
{
    struct entry **entries = (struct entry **)calloc(block->entries, sizeof(void *));
    struct buf *buf = buf_new(NULL, block->size);

    assert(entries != NULL && buf != NULL);
    memcpy(buf->data, bytes, block->size);
    bool is_readable = object_block_check(block, buf->data) == 0 &&
                       (!cipher_is_on(cipher) ||
                        cipher_decrypt(cipher, block->offset, buf->data, block->size, block->tag.data) == 0) &&
                       object_block_entries(block, buf, buf->data, entries) == 0;
    ORACLE_CHECK(w->backup->oracle, is_readable, "backup: a block of group %" PRIu64 " cannot be read", block->group);
    w->index = block->kind == BLOCK_STATE ? UINT64_MAX : w->index;
    w->bytes += block->size;
    for (uint32_t i = 0; i < block->entries; i++) {
        if (block->kind == BLOCK_ENTRIES) {
            check_entry(w, entries[i]);
        }
        entry_release(entries[i]);
    }
    buf_release(buf);
    free((void *)entries);
}

static Cairn__Bucket__Footer *footer_of(const struct walk *w, const struct object_ref *ref, const uint8_t **bytes)
{
    const struct sim_bucket_object *object = need(w->backup, w->point, &ref->name);
    Cairn__Bucket__Footer *footer = NULL;

    bool is_readable = object->size == object_size(ref) &&
                       object_footer_read(&w->backup->cluster, ref, object->data + ref->footer_offset, &footer) == 0;
    ORACLE_CHECK(w->backup->oracle, is_readable, "backup: %s is not what its reference says", object->key);
    *bytes = object->data;
    return footer;
}

static void walk_object(struct walk *w, const struct object_ref *ref)
{
    const uint8_t *bytes;
    Cairn__Bucket__Footer *footer = footer_of(w, ref, &bytes);
    struct encryption encryption = object_encryption(footer);
    struct cipher cipher = {0};

    oracle_encryption_check_new_object(w->backup->oracle, w->point, &encryption);
    for (size_t i = 0; i < footer->n_blocks; i++) {
        if (footer->blocks[i]->group == w->row->group) {
            if (!cipher_is_on(&cipher)) {
                cipher = oracle_cipher(w->backup->oracle, &encryption, bytes + ref->footer_offset, ref->footer_size);
            }
            walk_block(w, footer->blocks[i], &cipher, bytes + footer->blocks[i]->offset);
        }
    }
    object_footer_free(footer);
}

static void walk_copy(struct walk *w)
{
    const struct full_copy *copy = &w->row->copy;
    const uint8_t *bytes;
    Cairn__Bucket__Footer *footer = footer_of(w, &copy->last_part, &bytes);

    for (size_t i = 0; i < footer->n_references; i++) {
        struct object_ref part;
        (void)object_ref_decode(footer->references[i], OBJECT_FULL, &part);
        walk_object(w, &part);
    }
    walk_object(w, &copy->last_part);
    ORACLE_CHECK(w->backup->oracle,
                 footer->n_references == copy->last_part.name.part && w->bytes == copy->bytes &&
                     (w->index == UINT64_MAX || w->index == copy->index),
                 "backup: the full copy of group %" PRIu64 " is not what its row says", w->row->group);
    object_footer_free(footer);
    w->index = copy->index;
    w->bytes = 0;
}

static void check_keys(const struct oracle_backup *b, const struct point *point, const struct point_row *row)
{
    if (row->first_pack != 0) {
        oracle_encryption_check_listed(b->oracle, point, row, &find(b, row->first_pack)->encryption.key);
    }
    if (row->copy.index > 0) {
        const uint8_t *bytes;
        Cairn__Bucket__Footer *footer = footer_of(&(struct walk){b, point, row, 0, 0}, &row->copy.last_part, &bytes);
        struct encryption encryption = object_encryption(footer);
        object_footer_free(footer);
        oracle_encryption_check_listed(b->oracle, point, row, &encryption.key);
    }
}

/* A row either continues the one before it, or has a new full copy. */
static void check_row(const struct oracle_backup *b, const struct point *point, const struct point_row *row,
                      const struct point_row *old)
{
    const struct seen_group *g = oracle_group(b->oracle, row->group);
    uint64_t copy_before = old == NULL ? 0 : old->copy.last_part.name.point;
    struct walk w = {b, point, row, 0, 0};
    uint64_t first_pack = 0;

    if (row->copy.last_part.name.point > copy_before) {
        walk_copy(&w);
    } else if (old != NULL) {
        w.index = old->index;
        w.bytes = old->pack_bytes;
        first_pack = old->first_pack;
    }
    for (size_t i = 0; i < point->n_packs; i++) {
        walk_object(&w, &point->packs[i]);
    }
    first_pack = first_pack == 0 && w.bytes > 0 ? point->self.name.point : first_pack;
    ORACLE_CHECK(b->oracle,
                 row->copy.last_part.name.point >= copy_before && w.index == row->index && w.bytes == row->pack_bytes &&
                     first_pack == row->first_pack && row->index <= g->n_committed &&
                     (row->index == 0 || committed_at(g, row->index)->term == row->term),
                 "backup: point %" PRIu64 " has group %" PRIu64 " up to %" PRIu64 ".%" PRIu64
                 ", but its objects lead to %" PRIu64,
                 point->self.name.point, row->group, row->index, row->term, w.index);
}

/* ---- expiry and deletion ----------------------------------------------------------------------------------------- */

static void check_expiry(struct oracle_backup *b, const struct point *point)
{
    const struct point *at = point;
    bool has_complete = false;

    for (; at != NULL && at->self.name.point >= point->oldest; at = oracle_backup_previous(b, at)) {
        has_complete = has_complete || at->complete;
    }
    for (; at != NULL; at = oracle_backup_previous(b, at)) {
        ORACLE_CHECK(b->oracle, point->age_ms - at->age_ms >= b->retention_ms && (!at->complete || has_complete),
                     "backup: point %" PRIu64 " lets point %" PRIu64 " expire too early", point->self.name.point,
                     at->self.name.point);
    }
    /* A restore that began with an unexpired point has the delay to finish. */
    at = point;
    while (at != NULL && point->age_ms - at->age_ms < b->delay_ms) {
        at = oracle_backup_previous(b, at);
    }
    if (at != NULL && at->oldest > b->promised) {
        b->promised = at->oldest;
    }
}

/* A full bucket takes no point, so PointTaken says which ones are given up. They must have expired by its time. */
static void check_release(struct oracle_backup *b, uint64_t floor, int64_t time_ms)
{
    const struct point *newest = oracle_backup_newest(b);
    const struct point *at = newest;
    bool has_complete = false;

    for (; at != NULL && at->self.name.point >= floor; at = oracle_backup_previous(b, at)) {
        has_complete = has_complete || at->complete;
    }
    for (; at != NULL && at->self.name.point >= b->promised; at = oracle_backup_previous(b, at)) {
        int64_t age_ms = newest->age_ms - at->age_ms + (time_ms > newest->time_ms ? time_ms - newest->time_ms : 0);
        ORACLE_CHECK_RARE("the bucket must stay full until a point expires", b->oracle,
                          age_ms >= b->retention_ms && (!at->complete || has_complete),
                          "backup: a full bucket gives up point %" PRIu64 " too early", at->self.name.point);
    }
    oracle_trace(b->oracle, "backup: the bucket is full, and the floor becomes %" PRIu64, floor);
    b->promised = floor;
}

uint64_t oracle_backup_floor_of(uint64_t group, const struct entry *entry)
{
    if (group != METADATA_GROUP || entry->kind != ENTRY_COMMAND) {
        return 0;
    }
    Cairn__Command__MetadataCommand *c = cairn__command__metadata_command__unpack(NULL, entry->length, entry->data);
    if (c == NULL) {
        return 0;
    }
    uint64_t floor = c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_POINT_TAKEN ? c->point_taken->floor : 0;
    cairn__command__metadata_command__free_unpacked(c, NULL);
    return floor;
}

static void follow_releases(struct oracle_backup *b)
{
    const struct seen_group *g = oracle_group(b->oracle, METADATA_GROUP);

    while (b->metadata_index < g->n_committed) {
        b->metadata_index = index_after(g, b->metadata_index);
        const struct seen_entry *entry = committed_at(g, b->metadata_index)->entry;
        if (entry->backup_floor > b->promised) {
            check_release(b, entry->backup_floor, entry->time_ms);
        }
    }
}

static void check_promised(const struct oracle_backup *b)
{
    const struct point *newest = oracle_backup_newest(b);
    const struct point *later = NULL;
    uint64_t first_needed = b->promised;

    for (const struct point *at = newest; at != NULL && at->self.name.point >= first_needed;
         later = at, at = oracle_backup_previous(b, at)) {
        (void)need(b, newest, &at->self.name);
        for (size_t i = 0; i < at->n_packs; i++) {
            (void)need(b, newest, &at->packs[i].name);
        }
        for (size_t i = 0; i < at->n_rows && at->self.name.point >= b->promised; i++) {
            const struct point_row *row = &at->rows[i];
            const struct point_row *next = later == NULL ? NULL : point_row(later, row->group);
            struct object_name part = row->copy.last_part.name;
            bool is_checked = next != NULL && next->copy.last_part.name.point == part.point;
            first_needed = row->first_pack != 0 && row->first_pack < first_needed ? row->first_pack : first_needed;
            for (part.part = 0; part.point != 0 && !is_checked && part.part <= row->copy.last_part.name.part;
                 part.part++) {
                (void)need(b, at, &part);
            }
        }
    }
}

/* ---- new points -------------------------------------------------------------------------------------------------- */

static void add_point(struct oracle_backup *b, const struct object_name *name, const struct sim_bucket_object *object)
{
    const struct point *previous;
    struct point **points;
    struct point *point;
    size_t at = b->n_points;

    int rv = point_decode(&b->cluster, name, object->data, object->size, &point);
    ORACLE_CHECK(b->oracle, rv == 0, "backup: %s cannot be read", object->key);
    (void)oracle_cipher(b->oracle, &point->encryption, object->data + point->self.footer_offset,
                        point->self.footer_size);
    points = (struct point **)realloc((void *)b->points, ++b->n_points * sizeof(void *));
    assert(points != NULL);
    b->points = points;
    for (; at > 0 && b->points[at - 1]->self.name.point > name->point; at--) {
        b->points[at] = b->points[at - 1];
    }
    b->points[at] = point;
    oracle_trace(b->oracle, "backup: point %" PRIu64 " after %" PRIu64 ", %s, oldest %" PRIu64, name->point,
                 point->previous.name.point, point->complete ? "complete" : "incomplete", point->oldest);
    if (!ORACLE_JUDGES(b->oracle, backup, at + 1 == b->n_points)) {
        return; /* it has arrived late and is on no chain, so its objects may be gone */
    }
    previous = oracle_backup_previous(b, point);
    for (size_t i = 0; i < point->n_rows; i++) {
        check_row(b, point, &point->rows[i], previous == NULL ? NULL : point_row(previous, point->rows[i].group));
        if (b->is_encrypted) {
            check_keys(b, point, &point->rows[i]);
        }
    }
    oracle_segments_add_point(b, point);
    check_expiry(b, point);
    if (point->complete) {
        oracle_check_cut(b->oracle, point);
    }
}

void oracle_backup_look(struct oracle_backup *b)
{
    struct sim_world *world = b->oracle->world;

    ORACLE_CHECK(b->oracle, sim_bucket_counts(world)->replaced == 0,
                 "backup: an object was replaced by other bytes (I11)");
    for (size_t i = 0; i < sim_bucket_size(world); i++) {
        const struct sim_bucket_object *object = sim_bucket_at(world, i);
        struct object_name name;
        if (b->is_encrypted) {
            oracle_encryption_check_stored(b->oracle, object);
        }
        if (strstr(object->key, "/points/") != NULL &&
            strncmp(object->key, ORACLE_BUCKET_KEY, strlen(ORACLE_BUCKET_KEY)) == 0 &&
            object_name_parse(object->key + strlen(ORACLE_BUCKET_KEY), &b->cluster, &name) &&
            find(b, name.point) == NULL) {
            add_point(b, &name, object);
        }
    }
    follow_releases(b);
    if (b->n_points + sim_bucket_counts(world)->requests[BUCKET_DELETE] != b->changes) {
        b->changes = b->n_points + sim_bucket_counts(world)->requests[BUCKET_DELETE];
        check_promised(b);
        oracle_segments_check(b);
    }
}

void oracle_backup_close(struct oracle_backup *b)
{
    oracle_segments_close(b);
    while (b->n_points > 0) {
        point_free(b->points[--b->n_points]);
    }
    free((void *)b->points);
}
