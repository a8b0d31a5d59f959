/* Asks the leaders of the restored partitions whether they serve. A node announces its leadership when it is elected,
 * but it must first apply its log, and it may have died since. */
#include "node/service/restore/restore_internal.h"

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
