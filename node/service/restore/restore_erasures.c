/* Stores the requests to erase keys of each restored topic. The import finds those of the point by itself. This file
 * adds the later ones:
 *
 * 1. The newest metadata of the source lists them: this cluster's own, or that of the backup's newest point.
 * 2. Their hashes come from the source's partitions if those are here, or else from the points after each request.
 * 3. The hashes go into the job, for the imports. A request that was not found is recorded as unapplied. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/erasure_message.h"
#include "node/service/restore/later_points.h"
#include "proto/base/mutant.h"

#define RESULTS_MAX 1000 /* of a topic; older ones are applied, but not listed */

struct erasures {
    const struct restore_saved *saved;
    bool is_own; /* this cluster has made the backup */
    struct later_points points;
    struct list *next; /* in the saved list of topics */

    /* Of the present topic. */
    uint64_t first_group; /* of the restored topic */
    struct topic_requests requests;
    uint32_t partition; /* these two: the next keys to store */
    uint32_t next_keys;
};

static task_cb next_topic, store_keys, store_results;

static void fail(struct task *t, const char *problem)
{
    restore_work_failed(t, problem);
    task_finish(t);
}

static void committed(struct task *t, int error, const struct metadata_reply *reply, task_cb *again, task_cb *next)
{
    if (error == 0) {
        next(t, NULL);
    } else if (err_retriable(error)) {
        task_sleep(t, SERVICE_TICK_MS, again, NULL);
    } else {
        fail(t, reply->text[0] != '\0' ? reply->text : err_text(error));
    }
}

/* ---- the results ---- */

static void results_stored(struct task *t, int error, const struct metadata_reply *reply)
{
    committed(t, error, reply, store_results, next_topic);
}

static void store_results(struct task *t, void *data)
{
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    Cairn__Native__RestoredErasures erasures = CAIRN__NATIVE__RESTORED_ERASURES__INIT;
    Cairn__Native__UnappliedErasures unapplied = CAIRN__NATIVE__UNAPPLIED_ERASURES__INIT;
    struct erasures *e = t->state;
    struct topic_requests *q = &e->requests;
    ErasureResult *results[RESULTS_MAX];

    if (!restore_work_is_current(t)) {
        return;
    }
    for (size_t i = q->n - MIN(q->n, RESULTS_MAX); i < q->n; i++) {
        ErasureResult *result = topic_requests_result(q, &q->items[i], service_wall_ms(t->service));
        if (result != NULL) {
            results[erasures.n_results++] = result;
        }
    }
    int rv = topic_requests_unapplied(q, &unapplied);
    if (rv != 0) {
        fail(t, err_text(rv));
    } else if (erasures.n_results == 0 && unapplied.n_requests == 0) {
        task_sleep(t, 0, next_topic, NULL);
    } else {
        erasures.first_group = e->first_group;
        erasures.results = results;
        erasures.unapplied = unapplied.n_requests > 0 ? &unapplied : NULL;
        change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_ERASURES;
        change.erasures = &erasures;
        restore_propose(t, &change, results_stored);
    }
    free(unapplied.requests);
    free(unapplied.checksums);
}

/* ---- the hashes ---- */

static void keys_stored(struct task *t, int error, const struct metadata_reply *reply)
{
    ((struct erasures *)t->state)->next_keys += error == 0;
    committed(t, error, reply, store_keys, store_keys);
}

/* The next keys that no earlier partition has. NULL: there are no more. */
static struct erase_keys *find_next_keys(struct erasures *e)
{
    const struct partition_erasure *found = e->requests.search.found;

    for (; e->partition < e->requests.n_partitions; e->partition++, e->next_keys = 0) {
        for (; e->next_keys < found[e->partition].n_requests; e->next_keys++) {
            struct erase_request *r = &found[e->partition].requests[e->next_keys];
            uint32_t first = 0;
            while (erasure_find(&found[first], &r->keys) == NULL) {
                first++;
            }
            if (erasure_find(&found[first], &r->keys) == r) {
                return &r->keys;
            }
        }
    }
    return NULL;
}

/* The offset before which @keys are erased in a restored partition. -1: none. */
static int64_t end_in(const struct erasures *e, uint32_t partition, const struct erase_keys *keys)
{
    const struct erase_request *r = erasure_find(&e->requests.search.found[partition], keys);

    if (keys->since > e->saved->point->self.name.point) {
        return INT64_MAX; /* all restored records are older, even if the source has lost some of them since */
    }
    return r != NULL ? r->end : -1;
}

/* One command has the keys for all partitions. */
static void store_keys(struct task *t, void *data)
{
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    struct erasures *e = t->state;
    struct erase_keys *keys = find_next_keys(e);
    uint32_t n = e->requests.n_partitions;

    if (keys == NULL || !restore_work_is_current(t)) {
        store_results(t, NULL);
        return;
    }
    int64_t *ends = calloc(n, sizeof *ends);
    if (ends == NULL) {
        fail(t, err_text(ERR_NOMEM));
        return;
    }
    for (uint32_t i = 0; i < n; i++) {
        ends[i] = end_in(e, i, keys);
    }
    Cairn__Native__ErasureKeys message = erase_keys_message(keys, ends, n);
    message.first_group = e->first_group;
    change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_ERASURE_KEYS;
    change.erasure_keys = &message;
    restore_propose(t, &change, keys_stored);
    free(ends);
}

static void search_points(struct task *t, void *data)
{
    struct erasures *e = t->state;

    later_points_find_keys(t, &e->points, &e->requests, store_keys);
}

/* ---- the topics ---- */

static const struct metadata_fsm *newest_metadata(const struct task *t)
{
    const struct erasures *e = t->state;

    if (MUTANT(RESTORE_IGNORES_LATER_ERASURES)) {
        return e->saved->metadata;
    }
    if (e->is_own) {
        return service_metadata(t->service);
    }
    return e->points.newest.metadata != NULL ? e->points.newest.metadata : e->saved->metadata;
}

/* Even the source's first request may be in the part of its backup that cannot be read. */
static bool damage_may_hide_requests(const struct erasures *e)
{
    bool is_cut_short = e->points.newest.metadata == NULL && e->saved->damaged[0].kind != OBJECT_NONE;

    return !e->is_own && (e->points.n_damaged > 0 || (is_cut_short && e->requests.is_behind));
}

static void begin_topic(struct task *t, const struct metadata_topic *topic)
{
    const struct metadata_fsm *own = service_metadata(t->service);
    const struct metadata_fsm *newest = newest_metadata(t);
    struct erasures *e = t->state;
    struct topic_requests *q = &e->requests;
    bool lacks_keys = false;
    int rv = topic_requests_open(q, restore_job_of(t->service), e->saved, topic);

    if (rv == 0) {
        rv = topic_requests_add(q, newest, true);
    }
    if (rv == 0 && !e->is_own) {
        rv = topic_requests_add(q, own, false);
    }
    if (rv != 0) {
        fail(t, err_text(rv));
        return;
    }
    q->has_unknown = q->has_unknown || damage_may_hide_requests(e);
    for (size_t i = 0; i < q->n; i++) {
        lacks_keys = lacks_keys || topic_requests_lacks_keys(q, &q->items[i]);
    }
    e->partition = 0;
    e->next_keys = 0;
    if (lacks_keys && e->is_own && metadata_fsm_stored_partition(own, topic->partitions[0].group) != NULL) {
        restore_keys_of_leaders(t, &q->search, search_points);
    } else {
        search_points(t, NULL);
    }
}

static void next_topic(struct task *t, void *data)
{
    struct erasures *e = t->state;
    const struct list *all = metadata_fsm_topics(e->saved->metadata);

    topic_requests_close(&e->requests);
    while (e->next != all && restore_work_is_current(t)) {
        const struct metadata_topic *topic = list_entry(e->next, struct metadata_topic, link);
        e->next = e->next->next;
        struct uuid id = restore_topic_id(restore_job_of(t->service)->spec, &topic->id);
        const struct metadata_topic *restored = metadata_fsm_topic(service_metadata(t->service), &id);
        if (restored != NULL) {
            e->first_group = restored->partitions[0].group;
            begin_topic(t, topic);
            return;
        }
    }
    task_finish(t);
}

static void erasures_stop(struct task *t)
{
    later_points_close(&((struct erasures *)t->state)->points);
}

static void erasures_free(struct task *t)
{
    topic_requests_close(&((struct erasures *)t->state)->requests);
}

void restore_store_erasures(struct task *t, const struct restore_saved *saved)
{
    static const struct task_kind kind = {sizeof(struct erasures), .stop = erasures_stop, .free = erasures_free};
    struct source *source = &((struct restore_work *)job_state(t))->source;
    struct task *child = task_spawn(t, &kind, NULL);

    if (child == NULL) {
        return;
    }
    struct erasures *e = child->state;
    e->saved = saved;
    e->next = metadata_fsm_topics(saved->metadata)->next;
    e->is_own = uuid_equal(&source->cluster, cluster_uuid(service_cluster(t->service)));
    e->points.source = source;
    e->points.restored = &saved->point->self;
    e->points.after = e->is_own ? UINT64_MAX : saved->point->self.name.point;
    source->patient = false; /* a later point whose key is missing must not hold up the restore */
    later_points_open(child, &e->points, next_topic);
}
