#include "raft/bucket/read/segment_verify.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

/* ---- what the points need ---- */

static int compare_ranges(const void *left, const void *right)
{
    const struct offset_range *a = left;
    const struct offset_range *b = right;

    if (a->group != b->group) {
        return a->group < b->group ? -1 : 1;
    }
    return (a->begin > b->begin) - (a->begin < b->begin);
}

static void merge_ranges(struct segment_verify *v)
{
    size_t n = 0;

    if (v->n_ranges > 0) {
        qsort(v->ranges, v->n_ranges, sizeof *v->ranges, compare_ranges);
    }
    for (size_t i = 0; i < v->n_ranges; i++) {
        if (n > 0 && v->ranges[n - 1].group == v->ranges[i].group && v->ranges[n - 1].end >= v->ranges[i].begin) {
            v->ranges[n - 1].end = MAX(v->ranges[n - 1].end, v->ranges[i].end);
        } else {
            v->ranges[n++] = v->ranges[i];
        }
    }
    v->n_ranges = n;
}

int segment_verify_want(struct segment_verify *v, const struct point *point)
{
    if (v->n_ranges + point->n_tiers > v->capacity) {
        merge_ranges(v);
        size_t capacity = 2 * (v->n_ranges + point->n_tiers);
        struct offset_range *ranges = realloc(v->ranges, capacity * sizeof *ranges);
        if (ranges == NULL) {
            return ERR_NOMEM;
        }
        v->ranges = ranges;
        v->capacity = capacity;
    }
    for (size_t i = 0; i < point->n_tiers; i++) {
        const struct point_tier *tier = &point->tiers[i];
        const struct point_row *row = point_row(point, tier->group);
        if (tier->last_id != 0 && (row == NULL || row->index > 0)) {
            v->ranges[v->n_ranges++] = (struct offset_range){tier->group, tier->log_start, tier->stored_end};
        }
    }
    return 0;
}

/* ---- checking ---- */

static void go_on(struct segment_verify *v);

static void end(struct segment_verify *v, int status, const char *errmsg)
{
    if (!v->ended) {
        v->ended = true;
        v->done(v, status, errmsg);
    }
}

static void expect_segment_at(struct segment_verify *v, int64_t offset)
{
    struct offset_range *range = &v->ranges[v->at];
    char prefix[SEGMENT_NAME_SIZE];
    char text[BUCKET_ERRMSG_SIZE];

    if (range->begin < offset) {
        (void)snprintf(text, sizeof text, "the segments %s/%s* for offsets %" PRId64 " to %" PRId64 " are missing",
                       bucket_url(v->source->bucket), segment_prefix_format(&v->source->cluster, range->group, prefix),
                       range->begin, offset - 1);
        v->damage(v, text);
    }
}

static void on_read(struct source_read *read, int status)
{
    struct segment_verify_read *r = container_of(read, struct segment_verify_read, read);
    struct segment_verify *v = r->verify;

    if (status == 0) {
        v->objects++;
        v->bytes += r->size;
    } else if (status == ERR_NOT_FOUND || status == ERR_CORRUPT) {
        v->damage(v, read->req.errmsg);
    } else {
        end(v, status, read->req.errmsg);
    }
    source_cancel(read);
    r->size = 0;
    go_on(v);
}

static void on_listed(struct source_read *read, int status)
{
    struct segment_verify *v = container_of(read, struct segment_verify, list);
    struct offset_range *range = &v->ranges[v->at];
    const struct bucket_request *req = &read->req;

    if (status != 0) {
        end(v, status, req->errmsg);
        return;
    }
    v->n_page = v->next = 0;
    for (size_t i = 0; i < req->n_objects && i < BUCKET_PAGE_MAX; i++) {
        struct segment_name name;
        struct uuid cluster;
        uint64_t group;
        if (!segment_name_parse(req->objects[i].name, &cluster, &group, &name) || name.end <= v->begin ||
            name.begin >= range->end || req->objects[i].size == 0) {
            continue;
        }
        expect_segment_at(v, name.begin);
        range->begin = MAX(range->begin, name.end);
        if (v->reads_blocks) {
            v->page[v->n_page++] = (struct listed_segment){name, req->objects[i].size};
        } else {
            v->objects++;
            v->bytes += req->objects[i].size;
        }
    }
    (void)snprintf(v->after, sizeof v->after, "%s",
                   req->more && req->n_objects > 0 ? req->objects[req->n_objects - 1].name : "");
    go_on(v);
}

static void list_page(struct segment_verify *v)
{
    char prefix[SEGMENT_NAME_SIZE];

    if (v->at == v->n_ranges) {
        end(v, 0, "");
        return;
    }
    if (v->after[0] == '\0') {
        v->begin = v->ranges[v->at].begin;
    }
    v->list.done = on_listed;
    source_list(v->source, &v->list, segment_prefix_format(&v->source->cluster, v->ranges[v->at].group, prefix),
                v->after, false);
}

static void go_on(struct segment_verify *v)
{
    bool waits = v->ended;

    for (size_t i = 0; i < SEGMENT_VERIFY_READS && !v->ended; i++) {
        struct segment_verify_read *r = &v->reads[i];
        if (r->size == 0 && v->next < v->n_page) {
            const struct listed_segment *listed = &v->page[v->next++];
            r->verify = v;
            r->size = listed->size;
            r->read.done = on_read;
            source_read_segment(v->source, &r->read, v->ranges[v->at].group,
                                &(struct segment_ref){.name = listed->name}, listed->size);
        }
        waits = waits || r->size != 0;
    }
    if (waits) {
        return;
    }
    if (v->after[0] == '\0') {
        expect_segment_at(v, v->ranges[v->at].end);
        v->at++;
    }
    list_page(v);
}

void segment_verify_start(struct segment_verify *v, struct source *source)
{
    v->source = source;
    merge_ranges(v);
    list_page(v);
}

void segment_verify_close(struct segment_verify *v)
{
    source_cancel(&v->list);
    for (size_t i = 0; i < SEGMENT_VERIFY_READS; i++) {
        source_cancel(&v->reads[i].read);
    }
    free(v->ranges);
}
