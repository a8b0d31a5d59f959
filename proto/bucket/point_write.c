/* Encodes a restore point. */
#include <stdlib.h>
#include <sys/param.h>

#include "proto/bucket/object_writer.h"
#include "proto/bucket/point.h"

#define BLOCK_ITEMS 4096 /* rows or commits */

/* The messages of one block. */
struct body_memory {
    Cairn__Bucket__Row rows[BLOCK_ITEMS];
    Cairn__Bucket__Row *row_list[BLOCK_ITEMS];
    struct full_copy_message copies[BLOCK_ITEMS];
    Cairn__Bucket__TierRow tiers[BLOCK_ITEMS];
    Cairn__Bucket__TierRow *tier_list[BLOCK_ITEMS];
    Cairn__Bucket__Commit commits[BLOCK_ITEMS];
    Cairn__Bucket__Commit *commit_list[BLOCK_ITEMS];
    Cairn__Bucket__Origin origins[POINT_ORIGINS_MAX];
    Cairn__Bucket__Origin *origin_list[POINT_ORIGINS_MAX];
    Cairn__Bucket__Expiry expiry;
    struct mark_message {
        Cairn__Bucket__Mark mark;
        struct object_ref_message point;
    } marks[POINT_MARKS_MAX], next_floor;
    Cairn__Bucket__Mark *mark_list[POINT_MARKS_MAX];
    struct object_ref_message oldest;
    struct object_ref_message floor;
    struct object_ref_message complete;
    Cairn__Bucket__Verification verification;
    struct object_ref_message verified_point;
};

Cairn__Bucket__FullCopy *full_copy_encode(const struct full_copy *copy, struct full_copy_message *out)
{
    if (copy->last_part.name.kind == OBJECT_NONE) {
        return NULL;
    }
    cairn__bucket__full_copy__init(&out->copy);
    out->copy.last_part = object_ref_encode(&copy->last_part, &out->last_part);
    out->copy.index = copy->index;
    out->copy.term = copy->term;
    out->copy.bytes = copy->bytes;
    return &out->copy;
}

static Cairn__Bucket__Row *encode_row(const struct point_row *row, struct body_memory *m, size_t i)
{
    Cairn__Bucket__Row *out = &m->rows[i];

    cairn__bucket__row__init(out);
    out->group = row->group;
    out->index = row->index;
    out->term = row->term;
    out->stale = row->stale;
    out->fresh_ms = row->fresh_ms;
    out->copy = full_copy_encode(&row->copy, &m->copies[i]);
    out->first_pack = row->first_pack;
    out->pack_bytes = row->pack_bytes;
    out->log_start = row->log_start;
    out->live_bytes = row->live_bytes;
    out->saved_bytes = row->saved_bytes;
    out->since = row->since;
    out->changed_age_ms = row->changed_age_ms;
    return out;
}

Cairn__Bucket__TierRow *point_tier_encode(const struct point_tier *tier, Cairn__Bucket__TierRow *out)
{
    cairn__bucket__tier_row__init(out);
    out->group = tier->group;
    out->epoch = tier->epoch;
    out->log_start = tier->log_start;
    out->stored_end = tier->stored_end;
    out->last_id = tier->last_id;
    out->remote_bytes = tier->remote_bytes;
    out->restore_from = tier->restore_from;
    out->restore_bytes = tier->restore_bytes;
    out->changed = tier->changed;
    out->rewound = tier->rewound;
    out->origin_groups = (uint64_t *)(uintptr_t)tier->origin_groups;
    for (size_t i = 0; i < POINT_ORIGINS_MAX; i++) {
        out->n_origin_groups = tier->origin_groups[i] != 0 ? i + 1 : out->n_origin_groups;
    }
    out->keys = tier->keys == key_bit(0) ? 0 : tier->keys;
    out->homes = (uint64_t *)(uintptr_t)tier->homes;
    out->home_ends = (int64_t *)(uintptr_t)tier->home_ends;
    while (out->n_homes < POINT_HOMES_MAX && tier->homes[out->n_homes] != 0) {
        out->n_homes++;
    }
    out->n_home_ends = out->n_homes;
    return out;
}

Cairn__Bucket__Origin point_origin_encode(const struct point_origin *origin)
{
    Cairn__Bucket__Origin message = CAIRN__BUCKET__ORIGIN__INIT;

    message.url = (char *)(uintptr_t)origin->url;
    message.endpoint = (char *)(uintptr_t)origin->endpoint;
    message.region = (char *)(uintptr_t)origin->region;
    message.cluster = (ProtobufCBinaryData){sizeof origin->cluster.bytes, (uint8_t *)(uintptr_t)origin->cluster.bytes};
    return message;
}

static Cairn__Bucket__Commit *encode_commit(const struct point_commit *commit, Cairn__Bucket__Commit *out)
{
    cairn__bucket__commit__init(out);
    out->producer_id = commit->producer_id;
    out->number = commit->number;
    return out;
}

static Cairn__Bucket__Mark *encode_mark(const struct point_mark *mark, struct mark_message *out)
{
    cairn__bucket__mark__init(&out->mark);
    out->mark.point = object_ref_encode(&mark->point, &out->point);
    out->mark.age_ms = mark->age_ms;
    return &out->mark;
}

static Cairn__Bucket__Verification *encode_verification(const struct point_verification *v, struct body_memory *m)
{
    cairn__bucket__verification__init(&m->verification);
    m->verification.point = object_ref_encode(&v->point, &m->verified_point);
    m->verification.group = v->group;
    m->verification.offset = v->offset;
    m->verification.began_ms = v->began_ms;
    m->verification.verified_ms = v->verified_ms;
    return &m->verification;
}

static Cairn__Bucket__Expiry *encode_expiry(const struct point_expiry *expiry, struct body_memory *m)
{
    cairn__bucket__expiry__init(&m->expiry);
    for (uint32_t i = 0; i < expiry->n_marks; i++) {
        m->mark_list[i] = encode_mark(&expiry->marks[i], &m->marks[i]);
    }
    m->expiry.marks = m->mark_list;
    m->expiry.n_marks = expiry->n_marks;
    m->expiry.oldest = object_ref_encode(&expiry->oldest, &m->oldest);
    m->expiry.next_floor = encode_mark(&expiry->next_floor, &m->next_floor);
    m->expiry.floor = object_ref_encode(&expiry->floor, &m->floor);
    m->expiry.complete = object_ref_encode(&expiry->complete, &m->complete);
    m->expiry.borrowing = expiry->borrowing;
    m->expiry.borrowing_ms = expiry->borrowing_ms;
    m->expiry.complete_ms = expiry->complete_ms;
    m->expiry.checked_age_ms = expiry->checked_age_ms;
    m->expiry.verification = encode_verification(&expiry->verification, m);
    return &m->expiry;
}

static int add_body(struct object_writer *w, const struct point *point)
{
    struct body_memory *m = malloc(sizeof *m);
    size_t n_items = MAX(point->n_rows, MAX(point->n_tiers, point->n_commits));
    Cairn__Bucket__KeyUse **keys = key_uses_encode(&point->keys);
    int rv = m == NULL || keys == NULL ? ERR_NOMEM : 0;

    for (size_t at = 0; rv == 0 && (at == 0 || at < n_items); at += BLOCK_ITEMS) {
        Cairn__Bucket__PointBody body = CAIRN__BUCKET__POINT_BODY__INIT;
        body.expiry = at == 0 ? encode_expiry(&point->expiry, m) : NULL;
        body.next_group = at == 0 ? point->next_group : 0;
        body.keys = keys;
        body.n_keys = at == 0 ? point->keys.n : 0;
        body.rows = m->row_list;
        body.tiers = m->tier_list;
        body.commits = m->commit_list;
        body.origins = m->origin_list;
        for (size_t i = 0; at == 0 && i < point->n_origins; i++) {
            m->origins[i] = point_origin_encode(&point->origins[i]);
            body.origins[body.n_origins++] = &m->origins[i];
        }
        for (size_t i = 0; i < BLOCK_ITEMS && at + i < point->n_rows; i++) {
            body.rows[body.n_rows++] = encode_row(&point->rows[at + i], m, i);
        }
        for (size_t i = 0; i < BLOCK_ITEMS && at + i < point->n_tiers; i++) {
            body.tiers[body.n_tiers++] = point_tier_encode(&point->tiers[at + i], &m->tiers[i]);
        }
        for (size_t i = 0; i < BLOCK_ITEMS && at + i < point->n_commits; i++) {
            body.commits[body.n_commits++] = encode_commit(&point->commits[at + i], &m->commits[i]);
        }
        rv = object_writer_add_body(w, &body);
    }
    free((void *)keys);
    free(m);
    return rv;
}

int point_encode(const struct uuid *cluster, struct point *point, const struct cipher *cipher, struct buf **out)
{
    Cairn__Bucket__PointHead head = CAIRN__BUCKET__POINT_HEAD__INIT;
    struct object_footer_fields fields = {*cluster, point->self.name, point->packs, point->n_packs, &head, cipher};
    struct object_ref_message previous;
    struct object_writer w = {0};
    int rv = add_body(&w, point);

    if (rv != 0) {
        object_writer_clear(&w);
        return rv;
    }
    point->encryption = cipher != NULL ? cipher->encryption : (struct encryption){0};
    head.time_ms = point->time_ms;
    head.age_ms = point->age_ms;
    head.complete = point->complete;
    head.previous = object_ref_encode(&point->previous, &previous);
    head.oldest = point->oldest;
    head.cluster_version = point->cluster_version;
    head.port_guard = point->port_guard;
    return object_writer_finish(&w, &fields, out, &point->self);
}
