/* Share groups whose locks keep expiring in the partitions that this node leads. */
#include <stdio.h>
#include <sys/param.h>

#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"
#include "node/shard/queue/queue_op.h"

static void report_expiring(struct check *c, const struct queue_expiring *e)
{
    const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(c->service), e->raft_group);
    int64_t longest_ms = cluster_config_rows[CLUSTER_CONFIG_QUEUE_LOCK_MS].rule.max;
    char quoted[ERRMSG_SIZE];
    char fix[2 * ERRMSG_SIZE];
    /* Clients choose the name, and operators paste the command into a shell. */
    bool plain_name = metadata_check_topic_name(e->group, quoted) == 0;

    snprintf(fix, sizeof fix, "cairn config alter group.%s.share.record.lock.duration.ms=%lld",
             plain_name ? e->group : "NAME", (long long)MIN(4 * (int64_t)e->lock_ms, longest_ms));
    if (p != NULL) {
        check_concerns(check_add(c, CHECK_WARNING, "share_locks_expire", fix,
                                 "Record locks of share group %s keep expiring: connected members do not acknowledge "
                                 "within %u ms, so records are processed repeatedly",
                                 log_quote(quoted, sizeof quoted, e->group), e->lock_ms),
                       p);
    }
}

void check_queues(struct check *c)
{
    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        const struct survey_shard *shard = &c->survey->shards[i];
        for (uint32_t k = 0; k < shard->n_expiring; k++) {
            report_expiring(c, &shard->expiring[k]);
        }
    }
}
