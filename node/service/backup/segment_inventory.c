#include "node/service/backup/segment_inventory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/backup/backup_internal.h"

static void request_list(struct task *t, struct segment_inventory *v);
static void list_objects(struct task *t, struct segment_inventory *v, const char *after);

static void complete(struct task *t, struct segment_inventory *v, int status)
{
    if (status == ERR_NOMEM) {
        snprintf(v->listing.request.errmsg, sizeof v->listing.request.errmsg, "%s", err_text(status));
    }
    v->done(t, v, status);
}

/* ---- the bucket -------------------------------------------------------------------------------------------------- */

static int add_objects(struct segment_inventory *v, const struct bucket_request *request)
{
    struct inventory_object *objects = realloc(v->objects, (v->n_objects + request->n_objects + 1) * sizeof *objects);

    if (objects == NULL) {
        return ERR_NOMEM;
    }
    v->objects = objects;
    for (size_t i = 0; i < request->n_objects; i++) {
        struct uuid cluster;
        uint64_t group;
        if (segment_name_parse(request->objects[i].name, &cluster, &group, &objects[v->n_objects].name)) {
            objects[v->n_objects++].size = request->objects[i].size;
        }
    }
    return 0;
}

static void objects_listed(struct task *t, struct bucket_request *request, int status)
{
    struct segment_inventory *v = container_of(request, struct segment_inventory, listing.request);

    if (status == 0) {
        status = add_objects(v, request);
    }
    if (status == 0 && request->more && request->n_objects > 0) {
        list_objects(t, v, request->objects[request->n_objects - 1].name);
    } else if (status == 0 && v->purpose == INVENTORY_FINDS_UNUSED) {
        request_list(t, v);
    } else {
        complete(t, v, status);
    }
}

static void list_objects(struct task *t, struct segment_inventory *v, const char *after)
{
    char prefix[SEGMENT_NAME_SIZE];

    segment_prefix_format(metadata_fsm_cluster_id(service_metadata(t->service)), v->group, prefix);
    bucket_list(v->bucket, &v->listing.request, prefix, after, false, task_bucket_cb(t, &v->listing, objects_listed));
}

/* In a versioned bucket, a listing steps over the delete marker of every older segment unless it begins after them. */
static void list_objects_from(struct task *t, struct segment_inventory *v, int64_t offset)
{
    const struct uuid *cluster = metadata_fsm_cluster_id(service_metadata(t->service));
    char after[SEGMENT_NAME_SIZE];

    segment_name_format(cluster, v->group, &(struct segment_name){offset, offset + 1, 0}, after);
    *strrchr(after, '-') = '\0';
    list_objects(t, v, offset > 0 ? after : "");
}

/* ---- the partition's list ---------------------------------------------------------------------------------------- */

static int64_t list_end(const struct segment_inventory *v)
{
    return v->n_segments == 0 ? 0 : v->segments[v->n_segments - 1].ref.name.end;
}

/* The pages of a list fit together unless tiering was switched off, or the partition was recovered, in between. */
static int add_page(struct segment_inventory *v, const BackupResponse *response)
{
    struct point_tier before = v->state;

    if (response == NULL || response->error != 0 || response->n_tiers != 1 ||
        !point_tier_decode(response->tiers[0], &v->state) || (!response->done && response->n_segments == 0) ||
        (v->n_segments > 0 && (v->state.epoch != before.epoch || v->state.log_start < before.log_start ||
                               v->state.stored_end < before.stored_end))) {
        return ERR_NOT_LEADER;
    }
    struct tier_segment *segments = realloc(v->segments, (v->n_segments + response->n_segments + 1) * sizeof *segments);
    if (segments == NULL) {
        return ERR_NOMEM;
    }
    v->segments = segments;
    v->may_store = response->may_store;
    for (size_t i = 0; i < response->n_segments; i++) {
        struct tier_segment *next = &segments[v->n_segments];
        if (!tier_segment_read(response->segments[i], next) || next->ref.name.begin < list_end(v)) {
            return ERR_NOT_LEADER;
        }
        v->n_segments++;
    }
    return 0;
}

static void page_received(struct task *t, struct peer_response *r)
{
    struct segment_inventory *v = r->data;
    const BackupResponse *response = r->message;
    int rv = add_page(v, response);

    if (rv == 0 && !response->done) {
        request_list(t, v);
    } else if (rv == 0 && v->purpose == INVENTORY_FINDS_MISSING && v->n_segments > 0) {
        list_objects_from(t, v, v->segments[0].ref.name.begin);
    } else {
        complete(t, v, rv);
    }
}

static void no_leader(struct task *t, void *inventory)
{
    complete(t, inventory, ERR_NOT_LEADER);
}

static void request_list(struct task *t, struct segment_inventory *v)
{
    uint32_t node = cluster_leader_of(service_cluster(t->service), v->group, NULL);
    BackupRequest request = CAIRN__BACKUP__ASK__INIT;

    request.step = BACKUP_STEP(SEGMENTS);
    request.group = v->group;
    request.offset = list_end(v);
    if (node == 0) {
        task_sleep(t, 0, no_leader, v);
    } else {
        backup_call(t, node, &request, page_received, v);
    }
}

/* ---- the interface ----------------------------------------------------------------------------------------------- */

void segment_inventory_take(struct task *t, struct segment_inventory *v, struct bucket *bucket, uint64_t group,
                            enum inventory_purpose purpose, segment_inventory_cb *done)
{
    assert(!bucket_request_active(&v->listing.request));
    segment_inventory_free(v);
    *v =
        (struct segment_inventory){.from = v->from, .group = group, .bucket = bucket, .purpose = purpose, .done = done};
    if (purpose == INVENTORY_FINDS_UNUSED) {
        list_objects_from(t, v, v->from);
    } else {
        request_list(t, v);
    }
}

void segment_inventory_free(struct segment_inventory *v)
{
    free(v->objects);
    free(v->segments);
}

static int compare_numbers(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int compare_names(const void *key, const void *item)
{
    const struct segment_name *a = key;
    const struct segment_name *b = &((const struct inventory_object *)item)->name;

    if (a->begin != b->begin) {
        return compare_numbers((uint64_t)a->begin, (uint64_t)b->begin);
    }
    return a->end != b->end ? compare_numbers((uint64_t)a->end, (uint64_t)b->end) : compare_numbers(a->id, b->id);
}

const struct inventory_object *segment_inventory_object(const struct segment_inventory *v,
                                                        const struct segment_name *name)
{
    return v->n_objects == 0 ? NULL : bsearch(name, v->objects, v->n_objects, sizeof *v->objects, compare_names);
}

bool segment_inventory_has_object(const struct segment_inventory *v, const struct segment_ref *ref)
{
    const struct inventory_object *object = segment_inventory_object(v, &ref->name);

    return object != NULL && object->size == segment_size(ref);
}

static int compare_ends(const void *key, const void *item)
{
    return compare_numbers((uint64_t)*(const int64_t *)key,
                           (uint64_t)((const struct tier_segment *)item)->ref.name.end);
}

const struct segment_name *segment_inventory_ending_at(const struct segment_inventory *v, int64_t end)
{
    const struct tier_segment *segment =
        v->n_segments == 0 ? NULL : bsearch(&end, v->segments, v->n_segments, sizeof *v->segments, compare_ends);

    return segment == NULL ? NULL : &segment->ref.name;
}
