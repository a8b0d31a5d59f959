#include "node/service/restore/topic_requests.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/name_history.h"
#include "proto/native/erased_keys.h"

int topic_requests_open(struct topic_requests *q, const struct restore_job *job, const struct restore_saved *saved,
                        const struct metadata_topic *topic)
{
    *q = (struct topic_requests){.saved = saved, .search.topic = topic};
    q->search.found = calloc(topic->n_partitions, sizeof *q->search.found);
    if (q->search.found == NULL) {
        return ERR_NOMEM;
    }
    q->n_partitions = topic->n_partitions;
    for (uint32_t i = 0; i < q->n_partitions; i++) {
        uint64_t group = topic->partitions[i].group;
        const struct point_row *row = point_row(saved->point, group);
        q->is_behind =
            q->is_behind || row == NULL || row->stale || (job != NULL && restore_job_cut(job, group) != NULL);
    }
    return 0;
}

void topic_requests_close(struct topic_requests *q)
{
    for (uint32_t i = 0; i < q->n_partitions; i++) {
        erasure_close(&q->search.found[i]);
    }
    for (size_t i = 0; i < q->n; i++) {
        free(q->items[i].checksums);
    }
    free(q->search.found);
    free(q->items);
    *q = (struct topic_requests){0};
}

/* ---- which requests there are ---- */

static bool is_covered(const struct metadata_erasure *then, const ErasureResult *r, const ErasureRound *round)
{
    return r->index <= round->id && metadata_erasure_covers(then, r->first_group, round);
}

/* A point's metadata is a little newer than its partitions. But these have each request that was accepted before the
 * previous point, whose number is an index of the metadata. */
static bool point_may_lack(const struct topic_requests *q, const ErasureResult *r)
{
    const struct metadata_erasure *then = metadata_fsm_erasure(q->saved->metadata);

    if (r->restored) {
        return false; /* it was in the partitions from their beginning */
    }
    if (q->is_behind) {
        return !is_covered(then, r, &then->bucket);
    }
    return r->index > q->saved->point->previous.name.point && !is_covered(then, r, &then->disks);
}

/* An undelete gives a topic another id, but keeps its groups. */
static bool is_of_topic(const ErasureResult *r, const struct metadata_topic *topic)
{
    return r->first_group == topic->partitions[0].group &&
           (strcmp(r->topic, topic->name) == 0 || memcmp(r->topic_id.data, &topic->id, sizeof topic->id) == 0);
}

/* Of the request's topic. If that is gone, its deletion is in the history of names. Nil: it is not known. */
static struct uuid origin_of(const struct metadata_fsm *m, const ErasureResult *r)
{
    const struct metadata_partition *p = metadata_fsm_stored_partition(m, r->first_group);

    if (p != NULL) {
        return metadata_topic_origin(p->topic);
    }
    for (const struct name_change *c = name_history_before(m, NULL); c != NULL && c->index > r->since;
         c = name_history_before(m, c)) {
        if (memcmp(r->topic_id.data, &c->topic, sizeof c->topic) == 0) {
            return c->origin_id;
        }
    }
    return (struct uuid){0};
}

static bool is_of_copy(const struct metadata_fsm *m, const ErasureResult *r, const struct metadata_topic *topic)
{
    struct uuid origin = metadata_topic_origin(topic);
    struct uuid other = origin_of(m, r);

    return strcmp(r->topic, topic->name) == 0 || uuid_equal(&origin, &other);
}

/* @keys may be NULL. Errors: ERR_NOMEM. */
static int copy_checksums(struct topic_request *r, const ErasedKeys *keys)
{
    size_t end = erased_keys_count(keys);

    while (end > 0 && keys->accepted_ms[end - 1] != r->result.accepted_ms) {
        end--;
    }
    size_t begin = end;
    while (begin > 0 && keys->accepted_ms[begin - 1] == r->result.accepted_ms) {
        begin--;
    }
    r->checksums = calloc(end - begin + 1, sizeof *r->checksums);
    if (r->checksums == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = begin; i < end; i++) {
        r->checksums[r->n_checksums++] = (uint16_t)keys->checksums[i];
    }
    if (begin == end || (begin == 0 && erased_keys_count(keys) == ERASED_KEYS_KEPT)) { /* some have left the list */
        r->checksums[r->n_checksums++] = ERASED_KEYS_UNKNOWN;
    }
    return 0;
}

/* Whether a request after the entry at @index may have no result. Those from before cluster version 12 never had one,
 * and a full list drops the oldest ones that have left the disks. */
static bool may_lack_results(const struct metadata_erasure *all, uint64_t index)
{
    if ((all->n_results > 0 ? all->unnumbered_index : all->keys_index) > index) {
        return true;
    }
    for (uint32_t i = 0; i < all->n_results; i++) {
        if (all->results[i]->disks_ms != 0 && !all->results[i]->restored && all->results[i]->index <= index) {
            return false;
        }
    }
    return all->n_results >= ERASURE_RESULTS_KEPT;
}

int topic_requests_add(struct topic_requests *q, const struct metadata_fsm *m, bool is_source)
{
    const struct metadata_erasure *all = metadata_fsm_erasure(m);
    struct topic_request *items = realloc(q->items, (q->n + all->n_results + 1) * sizeof *items);
    int rv = 0;

    if (items == NULL) {
        return ERR_NOMEM;
    }
    q->items = items;
    if (is_source && may_lack_results(all, metadata_fsm_index(q->saved->metadata))) {
        q->has_unknown = true;
    }
    for (uint32_t i = 0; i < all->n_results && rv == 0; i++) {
        const ErasureResult *r = all->results[i];
        const struct metadata_partition *p = metadata_fsm_stored_partition(m, r->first_group);
        struct topic_request request = {.result = *r};
        if (is_source && is_of_topic(r, q->search.topic)) {
            request.kind = point_may_lack(q, r) ? REQUEST_LATER : REQUEST_OF_POINT;
        } else if (!r->restored && r->accepted_ms > q->saved->point->time_ms && is_of_copy(m, r, q->search.topic)) {
            request.kind = REQUEST_FOREIGN;
        } else {
            continue;
        }
        request.result.topic = (char *)(uintptr_t)"";
        request.result.topic_id = (ProtobufCBinaryData){0};
        if (request.kind != REQUEST_OF_POINT) {
            rv = copy_checksums(&request, p != NULL ? p->topic->erased_keys : NULL);
        }
        items[q->n++] = request;
    }
    return rv;
}

/* ---- which of them are applied ---- */

/* A partition can have the same part of a request twice, from its leader and from a point. */
static uint64_t count_hashes(const struct partition_erasure *found, uint64_t request)
{
    uint64_t n = 0;

    for (uint32_t i = 0; i < found->n_requests; i++) {
        const struct erase_request *part = &found->requests[i];
        if (part->keys.request == request && erasure_find(found, &part->keys) == part) {
            n += part->keys.n;
        }
    }
    return n;
}

bool topic_requests_lacks_keys(const struct topic_requests *q, const struct topic_request *r)
{
    uint64_t needed = r->result.incomplete ? 1 : r->result.spellings;

    for (uint32_t i = 0; r->kind == REQUEST_LATER && i < q->n_partitions; i++) {
        if (count_hashes(&q->search.found[i], r->result.request) < needed) {
            return true;
        }
    }
    return false;
}

static bool has_segments(const struct topic_requests *q)
{
    for (uint32_t i = 0; i < q->n_partitions; i++) {
        const struct point_tier *tier = point_tier(q->saved->point, q->search.topic->partitions[i].group);
        if (tier != NULL && tier->remote_bytes > 0) {
            return true;
        }
    }
    return false;
}

static bool is_applied(const struct topic_requests *q, const struct topic_request *r)
{
    if (r->kind != REQUEST_LATER) {
        return r->kind == REQUEST_OF_POINT;
    }
    /* Keys cannot be erased from segments, and the source may have deleted those of the point before the request. */
    bool may_be_in_segments = r->result.index > metadata_fsm_index(q->saved->metadata) && has_segments(q);
    return !topic_requests_lacks_keys(q, r) && !may_be_in_segments;
}

const struct topic_request *topic_requests_first(const struct topic_requests *q, bool is_foreign)
{
    for (size_t i = 0; i < q->n; i++) {
        if (q->items[i].kind == (is_foreign ? REQUEST_FOREIGN : REQUEST_LATER)) {
            return &q->items[i];
        }
    }
    return NULL;
}

ErasureResult *topic_requests_result(const struct topic_requests *q, struct topic_request *r, int64_t now_ms)
{
    const struct metadata_erasure *then = metadata_fsm_erasure(q->saved->metadata);
    ErasureResult *result = &r->result;

    if (!is_applied(q, r)) {
        return NULL;
    }
    if (result->unreadable_ms == 0) {
        result->uncounted = true;
        result->unreadable_ms = now_ms;
    }
    if (!is_covered(then, result, &then->bucket)) { /* the restore puts its records on the disks again */
        result->disks_ms = 0;
        result->bucket_ms = 0;
    }
    return result;
}

static void add_unapplied(Cairn__Native__UnappliedErasures *u, uint64_t request, uint32_t checksum)
{
    u->requests[u->n_requests++] = request;
    u->checksums[u->n_checksums++] = checksum;
}

/* The source's topic may itself have come from a restore that has left some. */
int topic_requests_unapplied(const struct topic_requests *q, Cairn__Native__UnappliedErasures *out)
{
    const ErasedKeys *keys = q->search.topic->erased_keys;
    const Cairn__Native__UnappliedErasures *earlier = keys != NULL ? keys->unapplied : NULL;
    size_t n_earlier = earlier != NULL ? MIN(earlier->n_requests, earlier->n_checksums) : 0;
    size_t room = n_earlier + 1;

    for (size_t i = 0; i < q->n; i++) {
        room += q->items[i].n_checksums;
    }
    out->requests = calloc(room, sizeof *out->requests);
    out->checksums = calloc(room, sizeof *out->checksums);
    if (out->requests == NULL || out->checksums == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < n_earlier; i++) {
        add_unapplied(out, earlier->requests[i], earlier->checksums[i]);
    }
    for (size_t i = 0; i < q->n; i++) {
        const struct topic_request *r = &q->items[i];
        size_t n = is_applied(q, r) ? 0 : r->n_checksums;
        for (size_t k = 0; k < n; k++) {
            add_unapplied(out, r->result.request, r->checksums[k]);
        }
    }
    if (q->has_unknown) {
        add_unapplied(out, 0, ERASED_KEYS_UNKNOWN);
    }
    return 0;
}
