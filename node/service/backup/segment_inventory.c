#include "node/service/backup/segment_inventory.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/service/backup/backup_internal.h"

static void ask_leader(struct segment_inventory *v);
static void list_after(struct segment_inventory *v, const char *after);

static void report(struct timer *timer)
{
    struct segment_inventory *v = container_of(timer, struct segment_inventory, timer);

    v->done(v, v->status);
}

static void end(struct segment_inventory *v, int status)
{
    if (status == ERR_NOMEM) {
        snprintf(v->request.errmsg, sizeof v->request.errmsg, "%s", err_text(status));
    }
    v->status = status;
    env_timer_start(v->service->env, &v->timer, 0);
}

static const struct uuid *own_cluster(const struct segment_inventory *v)
{
    return metadata_fsm_cluster_id(service_metadata(v->service));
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

static void listed(struct bucket_request *request, int status)
{
    struct segment_inventory *v = container_of(request, struct segment_inventory, request);

    if (status == 0) {
        status = add_objects(v, request);
    }
    if (status == 0 && request->more && request->n_objects > 0) {
        list_after(v, request->objects[request->n_objects - 1].name);
    } else if (status == 0 && v->purpose == INVENTORY_FINDS_UNUSED) {
        ask_leader(v);
    } else {
        end(v, status);
    }
}

static void list_after(struct segment_inventory *v, const char *after)
{
    char prefix[SEGMENT_NAME_SIZE];

    bucket_list(v->bucket, &v->request, segment_prefix_format(own_cluster(v), v->group, prefix), after, false, listed);
}

/* ---- the partition's list ---------------------------------------------------------------------------------------- */

static int64_t list_end(const struct segment_inventory *v)
{
    return v->n_segments == 0 ? 0 : v->segments[v->n_segments - 1].ref.name.end;
}

/* The pages of a list fit together unless tiering was switched off, or the partition was recovered, in between. */
static int add_page(struct segment_inventory *v, const BackupAnswer *answer)
{
    struct point_tier before = v->state;

    if (answer == NULL || answer->error != 0 || answer->n_tiers != 1 ||
        !point_tier_decode(answer->tiers[0], &v->state) || (!answer->done && answer->n_segments == 0) ||
        (v->n_segments > 0 && (v->state.epoch != before.epoch || v->state.log_start < before.log_start ||
                               v->state.stored_end < before.stored_end))) {
        return ERR_NOT_LEADER;
    }
    struct tier_segment *segments = realloc(v->segments, (v->n_segments + answer->n_segments + 1) * sizeof *segments);
    if (segments == NULL) {
        return ERR_NOMEM;
    }
    v->segments = segments;
    v->may_store = answer->may_store;
    for (size_t i = 0; i < answer->n_segments; i++) {
        struct tier_segment *next = &segments[v->n_segments];
        if (!tier_segment_read(answer->segments[i], next) || next->ref.name.begin < list_end(v)) {
            return ERR_NOT_LEADER;
        }
        v->n_segments++;
    }
    return 0;
}

static void answered(void *owner, uint32_t tag, BackupAnswer *answer)
{
    struct segment_inventory *v = owner;
    int rv = add_page(v, answer);
    bool more = rv == 0 && !answer->done;

    message_free(answer);
    if (more) {
        ask_leader(v);
    } else if (rv == 0 && v->purpose == INVENTORY_FINDS_MISSING && v->n_segments > 0) {
        list_after(v, "");
    } else {
        end(v, rv);
    }
}

static void ask_leader(struct segment_inventory *v)
{
    uint32_t node = cluster_leader_of(v->service->cluster, v->group, NULL);
    BackupAsk ask = CAIRN__BACKUP__ASK__INIT;

    if (node == 0) {
        end(v, ERR_NOT_LEADER);
        return;
    }
    ask.step = BACKUP_STEP(SEGMENTS);
    ask.group = v->group;
    ask.offset = list_end(v);
    backup_ask(v->service->backup, node, &ask, answered, v, 0);
}

/* ---- the interface ----------------------------------------------------------------------------------------------- */

void segment_inventory_take(struct segment_inventory *v, struct service *s, struct bucket *bucket, uint64_t group,
                            enum inventory_purpose purpose, segment_inventory_cb *done)
{
    segment_inventory_close(v);
    *v = (struct segment_inventory){.group = group, .service = s, .bucket = bucket, .purpose = purpose, .done = done};
    timer_init(&v->timer, report);
    if (purpose == INVENTORY_FINDS_UNUSED) {
        list_after(v, "");
    } else {
        ask_leader(v);
    }
}

void segment_inventory_close(struct segment_inventory *v)
{
    if (v->service != NULL) {
        backup_asks_disown(v->service->backup, v);
        bucket_cancel(&v->request);
        env_timer_stop(v->service->env, &v->timer);
        free(v->objects);
        free(v->segments);
        *v = (struct segment_inventory){0};
    }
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

bool segment_inventory_has_object(const struct segment_inventory *v, const struct segment_ref *ref)
{
    const struct inventory_object *object =
        v->n_objects == 0 ? NULL : bsearch(&ref->name, v->objects, v->n_objects, sizeof *v->objects, compare_names);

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
