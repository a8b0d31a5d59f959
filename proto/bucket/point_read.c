/* Decodes a restore point. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/bucket/point.h"

void point_free(struct point *point)
{
    if (point != NULL) {
        free(point->packs);
        free(point->rows);
        free(point->tiers);
        free(point->commits);
        free(point->keys.items);
        free(point);
    }
}

static_assert(offsetof(struct point_row, group) == 0 && offsetof(struct point_tier, group) == 0, "for compare_group()");

static int compare_group(const void *key, const void *row)
{
    uint64_t a = *(const uint64_t *)key;
    uint64_t b = *(const uint64_t *)row;

    return (a > b) - (a < b);
}

const struct point_row *point_row(const struct point *point, uint64_t group)
{
    return point->n_rows == 0 ? NULL : bsearch(&group, point->rows, point->n_rows, sizeof *point->rows, compare_group);
}

const struct point_tier *point_tier(const struct point *point, uint64_t group)
{
    if (point->n_tiers == 0) {
        return NULL;
    }
    return bsearch(&group, point->tiers, point->n_tiers, sizeof *point->tiers, compare_group);
}

bool point_tier_borrows(const struct point_tier *tier)
{
    static const uint64_t none[POINT_ORIGINS_MAX];

    return tier != NULL && memcmp(tier->origin_groups, none, sizeof none) != 0;
}

bool point_row_needs_key(const struct point_row *row, const struct key_use *use)
{
    if (row == NULL || row->index == 0) {
        return false;
    }
    return (row->copy.index > 0 ? row->copy.last_part.name.point : row->first_pack) <= use->written;
}

bool point_needs_key(const struct point *point, uint64_t group, const struct key_use *use)
{
    const struct point_tier *tier = point_tier(point, group);

    return point_row_needs_key(point_row(point, group), use) ||
           (tier != NULL && use->segments > 0 && (tier->keys & key_bit(use->key.fingerprint)) != 0);
}

bool point_tier_has_home(const struct point_tier *tier, uint64_t home, int64_t end)
{
    for (size_t i = 0; i < POINT_HOMES_MAX; i++) {
        if (tier->homes[i] == home && end <= tier->home_ends[i]) {
            return true;
        }
    }
    return false;
}

uint64_t point_restore_bytes(const struct point *point, uint64_t group, bool deduplicates)
{
    const struct point_row *row = point_row(point, group);
    const struct point_tier *tier = point_tier(point, group);
    int64_t skippable = deduplicates ? POINT_SKIPPED_VALUES_MAX : INT64_MAX;
    uint64_t bytes = row == NULL ? 0 : row->copy.bytes + row->pack_bytes;

    if (row != NULL && row->log_start > 0 && row->log_start <= skippable) {
        bytes = MIN(bytes, row->live_bytes);
    }
    if (tier != NULL && tier->restore_from > 0 && tier->restore_from <= skippable) {
        bytes = MIN(bytes, tier->restore_bytes);
    }
    return bytes;
}

int point_from_footer(const struct object_ref *ref, const Cairn__Bucket__Footer *footer, struct point **out)
{
    struct point *point = calloc(1, sizeof *point);
    struct object_ref *packs = calloc(footer->n_references + 1, sizeof *packs);

    assert(ref->name.kind == OBJECT_POINT);
    *out = NULL;
    if (point == NULL || packs == NULL) {
        free(point);
        free(packs);
        return ERR_NOMEM;
    }
    point->self = *ref;
    point->encryption = object_encryption(footer);
    point->time_ms = footer->point->time_ms;
    point->age_ms = footer->point->age_ms;
    point->complete = footer->point->complete;
    point->cluster_version = footer->point->cluster_version;
    point->port_guard = footer->point->port_guard;
    point->oldest = footer->point->oldest;
    point->packs = packs;
    point->n_packs = footer->n_references;
    /* object_footer_read() has checked the references. */
    (void)object_ref_decode(footer->point->previous, OBJECT_POINT, &point->previous);
    for (size_t i = 0; i < point->n_packs; i++) {
        (void)object_ref_decode(footer->references[i], OBJECT_PACK, &packs[i]);
    }
    *out = point;
    return 0;
}

bool full_copy_decode(const Cairn__Bucket__FullCopy *message, uint64_t group, struct full_copy *out)
{
    *out = (struct full_copy){0};
    if (message == NULL) {
        return true;
    }
    out->index = message->index;
    out->term = message->term;
    out->bytes = message->bytes;
    return message->last_part != NULL && object_ref_decode(message->last_part, OBJECT_FULL, &out->last_part) &&
           out->last_part.name.group == group && out->index > 0;
}

static bool decode_row(const Cairn__Bucket__Row *message, uint64_t number, struct point_row *row)
{
    *row = (struct point_row){
        .group = message->group,
        .index = message->index,
        .term = message->term,
        .stale = message->stale,
        .fresh_ms = message->fresh_ms,
        .first_pack = message->first_pack,
        .pack_bytes = message->pack_bytes,
        .log_start = message->log_start,
        .live_bytes = message->live_bytes,
        .saved_bytes = message->saved_bytes,
        .since = message->since,
        .changed_age_ms = message->changed_age_ms,
    };
    return full_copy_decode(message->copy, row->group, &row->copy) && row->copy.index <= row->index &&
           (row->first_pack == 0) == (row->copy.index == row->index) && row->first_pack <= number &&
           row->since <= number && row->copy.last_part.name.point <= number && row->log_start >= 0;
}

bool point_tier_decode(const Cairn__Bucket__TierRow *message, struct point_tier *out)
{
    *out = (struct point_tier){
        .group = message->group,
        .epoch = message->epoch,
        .log_start = message->log_start,
        .stored_end = message->stored_end,
        .last_id = message->last_id,
        .remote_bytes = message->remote_bytes,
        .restore_from = message->restore_from,
        .restore_bytes = message->restore_bytes,
        .changed = message->changed,
        .rewound = message->rewound,
        .keys = message->keys == 0 && message->last_id != 0 ? key_bit(0) : message->keys,
    };
    for (size_t i = 0; i < message->n_homes && i < message->n_home_ends && i < POINT_HOMES_MAX; i++) {
        out->homes[i] = message->homes[i];
        out->home_ends[i] = message->home_ends[i];
    }
    for (size_t i = 0; i < message->n_origin_groups && i < POINT_ORIGINS_MAX; i++) {
        out->origin_groups[i] = message->origin_groups[i];
    }
    return out->log_start >= 0 && out->log_start <= out->stored_end && out->restore_from >= 0 &&
           out->restore_from <= out->stored_end && message->n_origin_groups <= POINT_ORIGINS_MAX;
}

bool point_origin_decode(const Cairn__Bucket__Origin *message, struct point_origin *out)
{
    memset(out, 0, sizeof *out); /* origins are compared byte by byte */
    if (message->cluster.len != sizeof out->cluster.bytes) {
        return false;
    }
    (void)snprintf(out->url, sizeof out->url, "%s", message->url);
    (void)snprintf(out->endpoint, sizeof out->endpoint, "%s", message->endpoint);
    (void)snprintf(out->region, sizeof out->region, "%s", message->region);
    memcpy(out->cluster.bytes, message->cluster.data, sizeof out->cluster.bytes);
    return true;
}

static int add_tiers(struct point *point, const Cairn__Bucket__PointBody *body)
{
    struct point_tier *tiers = realloc(point->tiers, (point->n_tiers + body->n_tiers + 1) * sizeof *tiers);

    if (tiers == NULL) {
        return ERR_NOMEM;
    }
    point->tiers = tiers;
    for (size_t i = 0; i < body->n_tiers; i++) {
        struct point_tier *tier = &tiers[point->n_tiers];
        if (!point_tier_decode(body->tiers[i], tier) || (point->n_tiers > 0 && tier[-1].group >= tier->group)) {
            return ERR_MALFORMED;
        }
        point->n_tiers++;
    }
    for (size_t i = 0; i < body->n_origins; i++) {
        if (point->n_origins == POINT_ORIGINS_MAX ||
            !point_origin_decode(body->origins[i], &point->origins[point->n_origins])) {
            return ERR_MALFORMED;
        }
        point->n_origins++;
    }
    point->next_group = body->next_group != 0 ? body->next_group : point->next_group;
    return key_uses_merge(&point->keys, body->keys, body->n_keys);
}

static bool decode_mark(const Cairn__Bucket__Mark *message, struct point_mark *mark)
{
    mark->age_ms = message == NULL ? 0 : message->age_ms;
    return object_ref_decode(message == NULL ? NULL : message->point, OBJECT_POINT, &mark->point);
}

static bool decode_verification(const Cairn__Bucket__Verification *message, struct point_verification *out)
{
    if (message == NULL) {
        return true;
    }
    out->group = message->group;
    out->offset = message->offset;
    out->began_ms = message->began_ms;
    out->verified_ms = message->verified_ms;
    return out->began_ms >= 0 && out->verified_ms >= 0 && object_ref_decode(message->point, OBJECT_POINT, &out->point);
}

static bool decode_expiry(const Cairn__Bucket__Expiry *message, struct point_expiry *expiry)
{
    if (message->n_marks > POINT_MARKS_MAX) {
        return false;
    }
    expiry->n_marks = (uint32_t)message->n_marks;
    for (size_t i = 0; i < message->n_marks; i++) {
        if (!decode_mark(message->marks[i], &expiry->marks[i])) {
            return false;
        }
    }
    expiry->borrowing = message->borrowing;
    expiry->borrowing_ms = message->borrowing_ms;
    expiry->complete_ms = message->complete_ms;
    expiry->checked_age_ms = message->checked_age_ms;
    return object_ref_decode(message->oldest, OBJECT_POINT, &expiry->oldest) &&
           decode_mark(message->next_floor, &expiry->next_floor) &&
           decode_verification(message->verification, &expiry->verification) &&
           object_ref_decode(message->floor, OBJECT_POINT, &expiry->floor) &&
           object_ref_decode(message->complete, OBJECT_POINT, &expiry->complete);
}

static int add_body(struct point *point, const Cairn__Bucket__PointBody *body)
{
    struct point_row *rows = realloc(point->rows, (point->n_rows + body->n_rows + 1) * sizeof *rows);
    struct point_commit *commits;

    if (rows == NULL) {
        return ERR_NOMEM;
    }
    point->rows = rows;
    for (size_t i = 0; i < body->n_rows; i++) {
        struct point_row *row = &rows[point->n_rows];
        if (!decode_row(body->rows[i], point->self.name.point, row) ||
            (point->n_rows > 0 && row[-1].group >= row->group) || (row->stale && point->complete)) {
            return ERR_MALFORMED;
        }
        point->n_rows++;
    }
    commits = realloc(point->commits, (point->n_commits + body->n_commits + 1) * sizeof *commits);
    if (commits == NULL) {
        return ERR_NOMEM;
    }
    point->commits = commits;
    for (size_t i = 0; i < body->n_commits; i++) {
        commits[point->n_commits++] = (struct point_commit){body->commits[i]->producer_id, body->commits[i]->number};
    }
    return body->expiry == NULL || decode_expiry(body->expiry, &point->expiry) ? add_tiers(point, body) : ERR_MALFORMED;
}

static int add_block(struct point *point, const Cairn__Bucket__Block *block, const uint8_t *bytes)
{
    Cairn__Bucket__PointBody *body;
    int rv = object_block_check(block, bytes);

    if (rv != 0) {
        return rv;
    }
    body = cairn__bucket__point_body__unpack(NULL, block->size, bytes);
    if (body == NULL) {
        return ERR_MALFORMED;
    }
    rv = add_body(point, body);
    cairn__bucket__point_body__free_unpacked(body, NULL);
    return rv;
}

int point_decode(const struct uuid *cluster, const struct object_name *name, const uint8_t *bytes, size_t size,
                 struct point **out)
{
    Cairn__Bucket__Footer *footer;
    struct object_ref ref;
    int rv;

    *out = NULL;
    if (size < OBJECT_TRAILER_SIZE || name->kind != OBJECT_POINT) {
        return ERR_MALFORMED;
    }
    rv = object_trailer_read(bytes + size - OBJECT_TRAILER_SIZE, size, name, &ref);
    if (rv != 0) {
        return rv;
    }
    rv = object_footer_read(cluster, &ref, bytes + ref.footer_offset, &footer);
    if (rv != 0) {
        return rv;
    }
    rv = point_from_footer(&ref, footer, out);
    for (size_t i = 0; i < footer->n_blocks && rv == 0; i++) {
        rv = add_block(*out, footer->blocks[i], bytes + footer->blocks[i]->offset);
    }
    object_footer_free(footer);
    if (rv != 0) {
        point_free(*out);
        *out = NULL;
    }
    return rv;
}
