/* The job's steps for requests to erase keys. They ask every replica of the requests' topics, and record the counts of
 * a request when no replica can return its records any more. This does not depend on the rounds. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/erase/erase_internal.h"
#include "node/shard/erase/erase.h"

#define RESULTS_AT_ONCE 1000 /* in one command */

struct topic_tally {
    struct uuid id;
    uint64_t readable_since;
    bool has_hold;
};

struct partition_tally {
    uint64_t group;
    struct topic_tally *topic;
    uint32_t n_missing; /* replicas that have not responded, or not as the first one has */
    bool has_response;
    bool has_leader;
    uint64_t newest;
};

/* A copy of a result that is still readable. */
struct result_tally {
    ErasureResult result;
    struct topic_tally *topic;
};

static int by_group(const void *left, const void *right)
{
    const struct partition_tally *a = left;
    const struct partition_tally *b = right;

    return (a->group > b->group) - (a->group < b->group);
}

static void add_counts(struct erase_pass *pass, const struct topic_tally *topic, const uint64_t *counts, size_t n)
{
    for (struct result_tally *r = pass->results; r < pass->results + pass->n_results; r++) {
        for (size_t i = 0; r->topic == topic && i + 2 < n; i += 3) {
            if (counts[i] == r->result.request && counts[i + 1] >= r->result.counted_index &&
                counts[i + 1] < r->result.index) {
                r->result.records += counts[i + 2];
            }
        }
    }
}

static void node_responded(struct task *t, struct peer_response *r)
{
    const ErasurePeerResponse *response = r->message;
    struct erase_leader *l = job_state(t);
    struct erase_pass *pass = t->state;
    char name[METADATA_NAME_MAX + 16];

    if (r->error == 0) {
        erase_take_blocked_keys(t, r->node, response);
    } else if (r->error != ERR_BUSY) {
        erase_items_add(&pass->report->holds, "keys_node", r->node, "",
                        "the node may have records of the keys, and does not respond. Start it, or run \"cairn node "
                        "decommission %" PRIu32 "\"",
                        r->node);
    }
    for (size_t i = 0; r->error == 0 && i < response->n_replicas; i++) {
        const Cairn__Native__ErasureReplica *replica = response->replicas[i];
        struct partition_tally *p = bsearch(&(struct partition_tally){.group = replica->group}, pass->partitions,
                                            pass->n_partitions, sizeof *p, by_group);
        if (p == NULL) {
            continue;
        }
        p->newest = p->has_response ? p->newest : replica->newest;
        p->has_response = true;
        p->n_missing -= p->newest == replica->newest;
        p->topic->readable_since = MIN(p->topic->readable_since, replica->readable_since);
        l->active_end = MAX(l->active_end, replica->active_end);
        if (replica->leads && !p->has_leader) {
            p->has_leader = true;
            add_counts(pass, p->topic, replica->counts, replica->n_counts);
        }
        if (replica->reason != ERASE_NOT_HELD && !p->topic->has_hold) {
            p->topic->has_hold = true;
            erase_items_add(&pass->report->holds, "keys", r->node, erase_group_name(t->service, p->group, name), "%s",
                            erase_reason_text((enum erase_reason)replica->reason));
        }
    }
}

/* A purged topic has no partitions, and so nothing that is readable. */
static void add_topic(struct task *t, const ErasureResult *first, struct topic_tally *tally)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_erasure *e = metadata_fsm_erasure(m);
    struct erase_pass *pass = t->state;

    memcpy(&tally->id, first->topic_id.data, sizeof tally->id);
    tally->readable_since = UINT64_MAX;
    const struct metadata_topic *topic = metadata_fsm_topic(m, &tally->id);
    topic = topic != NULL ? topic : metadata_fsm_restorable_topic(m, &tally->id);
    for (uint32_t i = 0; topic != NULL && i < topic->n_partitions; i++) {
        pass->partitions[pass->n_partitions++] = (struct partition_tally){
            .group = topic->partitions[i].group, .topic = tally, .n_missing = topic->partitions[i].n_replicas};
    }
    for (uint32_t i = 0; i < e->n_results; i++) {
        if (e->results[i]->unreadable_ms == 0 && erasure_results_share_topic(e->results[i], first)) {
            struct result_tally *r = &pass->results[pass->n_results++];
            *r = (struct result_tally){*e->results[i], tally};
            r->result.topic_id.data = tally->id.bytes;
            r->result.topic = (char *)(uintptr_t)"";
        }
    }
}

static bool has_readable_before(const struct metadata_erasure *e, uint64_t index, const uint64_t *excepted, size_t n)
{
    for (uint32_t i = 0; i < e->n_results; i++) {
        bool counts = e->results[i]->unreadable_ms == 0 && e->results[i]->since < index;
        for (size_t k = 0; k < n; k++) {
            counts = counts && excepted[k] != e->results[i]->first_group;
        }
        if (counts) {
            return true;
        }
    }
    return false;
}

/* A round can reach a partition after a request that came later. So before a round becomes clean, all are looked at. */
void erase_poll_replicas(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_erasure *e = metadata_fsm_erasure(m);
    ErasurePeerRequest request = CAIRN__NATIVE__ERASURE_PEER_REQUEST__INIT;
    size_t room = 1 + (size_t)metadata_fsm_partition_count(m) + metadata_fsm_restorable_partitions(m);
    struct erase_pass *pass = t->state;

    request.due_index = MAX(e->due_index, ((const struct erase_leader *)job_state(t))->active_end);
    if (!has_readable_before(e, pass->second.clean_round > e->clean_round ? UINT64_MAX : request.due_index, NULL, 0)) {
        return;
    }
    struct topic_tally *topics = task_alloc(t, e->n_results, sizeof *topics);
    pass->results = task_alloc(t, e->n_results, sizeof *pass->results);
    pass->partitions = task_alloc(t, room, sizeof *pass->partitions);
    request.groups = task_alloc(t, room, sizeof *request.groups);
    if (topics == NULL || pass->results == NULL || pass->partitions == NULL || request.groups == NULL) {
        return;
    }
    for (uint32_t i = 0; i < e->n_results; i++) {
        if (erasure_results_is_first(e, i, UINT64_MAX)) {
            add_topic(t, e->results[i], &topics[i]);
        }
    }
    qsort(pass->partitions, pass->n_partitions, sizeof *pass->partitions, by_group);
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        request.n_groups = 0;
        for (const struct partition_tally *p = pass->partitions; p < pass->partitions + pass->n_partitions; p++) {
            if (metadata_replica_on(metadata_fsm_stored_partition(m, p->group), node) != NULL) {
                request.groups[request.n_groups++] = p->group;
            }
        }
        if (request.n_groups > 0) {
            task_call(t, &(struct peer_call){.name = PEER_ERASURE, .request = &request, .node = node}, node_responded);
        }
    }
}

/* False: the request has got a further part meanwhile. */
static bool audit_result(struct service *s, const ErasureResult *r)
{
    const ErasureResult *present = erasure_results_find(erase_state(s), r);
    char detail[SERVICE_AUDIT_DETAIL_SIZE];

    if (present == NULL || present->index != r->index) {
        return false;
    }
    (void)snprintf(detail, sizeof detail, "request=%" PRIu64 " topic=%s keys=%" PRIu32 " records=%" PRIu64 "%s%s",
                   r->request, present->topic, r->keys, r->records, r->incomplete ? " incomplete=1" : "",
                   r->records == 0 ? " (no record was erased)" : "");
    erase_audit(s, "erasure_result", detail);
    return true;
}

void erase_record_results(struct task *t)
{
    Cairn__Native__ChangeErasure change = CAIRN__NATIVE__CHANGE_ERASURE__INIT;
    const struct erase_pass *pass = t->state;
    ErasureResult *results[RESULTS_AT_ONCE];

    for (size_t i = 0; i < pass->n_partitions; i++) {
        if (pass->partitions[i].n_missing > 0 || !pass->partitions[i].has_leader) {
            pass->partitions[i].topic->readable_since = 0;
        }
    }
    for (size_t i = 0; i < pass->n_results && change.n_results < RESULTS_AT_ONCE; i++) {
        ErasureResult *r = &pass->results[i].result;
        if (r->index <= pass->results[i].topic->readable_since && audit_result(t->service, r)) {
            results[change.n_results++] = r;
        }
    }
    if (change.n_results > 0) {
        change.step = ERASURE_STEP(RESULTS);
        change.results = results;
        erase_propose(t, &change, "", erase_step_recorded);
    }
}

bool erase_awaits_results(struct task *t, uint64_t round)
{
    const struct erase_leader *l = job_state(t);
    const struct erase_pass *pass = t->state;

    return has_readable_before(erase_state(t->service), MAX(round, l->active_end), pass->excepted, pass->n_excepted);
}
