/* Asks the leaders of the restored partitions whether they serve. A node announces its leadership when it is elected,
 * but it must first apply its log, and it may have died since. Then asks the replicas whether they have erased the keys
 * of their requests. */
#include <stdio.h>

#include "node/service/restore/restore_internal.h"
#include "node/service/task/peer.h"
#include "node/shard/erase/erase.h"

static void leaders_responded(struct cluster_log_ends *ends)
{
    struct restore_leaders *leaders = container_of(ends, struct restore_leaders, ends);

    leaders->all_serve = true;
    for (uint32_t i = 0; i < ends->n; i++) {
        leaders->all_serve = leaders->all_serve && ends->ends[i].error == 0;
    }
    task_op_complete(&leaders->op, NULL, NULL);
}

void restore_ask_leaders(struct task *t)
{
    const struct restore_job *job = restore_job_of(t->service);
    struct restore_leaders *leaders = t->state;
    struct cluster *cluster = service_cluster(t->service);

    assert(!leaders->all_serve);
    if (job->phase != RESTORE_COPYING || !cluster_leads_metadata(cluster)) {
        return;
    }
    for (size_t i = 0; i < job->n_groups; i++) {
        if (cluster_leader_of(cluster, job->groups[i], NULL) == 0) {
            return;
        }
    }
    leaders->ends = (struct cluster_log_ends){.n = (uint32_t)job->n_groups, .rough = true, .done = leaders_responded};
    leaders->ends.ends = task_alloc(t, job->n_groups + 1, sizeof *leaders->ends.ends);
    if (leaders->ends.ends == NULL) {
        return;
    }
    for (size_t i = 0; i < job->n_groups; i++) {
        leaders->ends.ends[i] = (struct cluster_log_end){.group = job->groups[i], .offset = INT64_MAX};
    }
    task_op_begin(t, &leaders->op, NULL);
    cluster_log_ends(cluster, &leaders->ends);
}

/* A replica that has not applied its log yet is not waited for. It serves no reads until it has erased the keys. */
static void replicas_responded(struct task *t, struct peer_response *r)
{
    const Cairn__Native__ErasurePeerResponse *response = r->message;
    struct restore_leaders *leaders = t->state;

    if (r->error != 0) {
        leaders->all_serve = false;
        return;
    }
    for (size_t i = 0; i < response->n_replicas; i++) {
        const Cairn__Native__ErasureReplica *replica = response->replicas[i];
        const struct metadata_partition *p =
            metadata_fsm_partition_of_group(service_metadata(t->service), replica->group);
        enum erase_reason reason = (enum erase_reason)replica->reason;
        leaders->has_erasures = leaders->has_erasures || replica->newest != 0;
        if (p == NULL || reason == ERASE_NOT_HELD || reason == ERASE_BEHIND) {
            continue;
        }
        leaders->all_serve = false;
        if (reason != ERASE_COPYING) {
            (void)snprintf(leaders->erasing, sizeof leaders->erasing, "node %u cannot erase keys from %s/%u: %s",
                           r->node, p->topic->name, p->partition, erase_reason_text(reason));
        }
    }
}

void restore_ask_replicas(struct task *t)
{
    Cairn__Native__ErasurePeerRequest request = CAIRN__NATIVE__ERASURE_PEER_REQUEST__INIT;
    const struct restore_job *job = restore_job_of(t->service);

    request.groups = job->groups;
    request.n_groups = job->n_groups;
    if (((const struct restore_leaders *)t->state)->all_serve && job->spec->applies_erasures && job->n_groups > 0) {
        task_call(t, &(struct peer_call){.name = PEER_ERASURE, .request = &request, .node = PEER_ALL_LIVE_NODES},
                  replicas_responded);
    }
}
