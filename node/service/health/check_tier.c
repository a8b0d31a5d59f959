/* Tiered partitions of this node whose uploads fail or fall behind, or whose segments cannot be read. */
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"

/* Equal findings are merged, so the texts name no partition. */
static struct check_finding *add_finding(struct check *c, const struct tier_problem *problem)
{
    uint32_t node = service_self(c->service);

    switch (problem->kind) {
    case TIER_UPLOADS_BEHIND:
        return check_add(c, CHECK_WARNING, "tier_upload_behind", "cairn topic describe TOPIC",
                         "Node %u uploads the segments of tiered topics too slowly", node);
    case TIER_UPLOADS_FAIL:
        return check_add(c, CHECK_WARNING, "tier_upload_failing", "check the bucket and this node's credentials",
                         "Node %u cannot upload the segments of tiered topics: %s", node, problem->text);
    case TIER_LACKS_KEY:
        return check_add(c, CHECK_WARNING, "bucket_key_missing", check_missing_key_fix(c),
                         "Node %u cannot read some tiered records: %s", node, problem->text);
    case TIER_REFUSES_RECORDS:
        return check_add(c, CHECK_ERROR, "tier_records_refused", "check the bucket, or add disk space",
                         "Tiered partitions refuse records, because their uploads are behind and a log is nearly full");
    default:
        return check_add(c, CHECK_ERROR, "tier_segment_unreadable",
                         "cairnd bucket verify URL [--endpoint URL], as in the bucket.* configs",
                         "Consumers wait at a segment that cannot be read: %s", problem->text);
    }
}

void check_tier(struct check *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);

    for (uint32_t s = 0; s < c->survey->n_shards; s++) {
        const struct tier_report *report = &c->survey->shards[s].tier;
        for (size_t i = 0; i < report->n_problems; i++) {
            const struct metadata_partition *p = metadata_fsm_partition_of_group(m, report->problems[i].group);
            if (p != NULL && !restore_job_imports(m, p->group)) { /* its segments are still being copied */
                check_concerns(add_finding(c, &report->problems[i]), p);
            }
        }
    }
}
