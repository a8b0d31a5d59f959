/* What this node's disk has damaged, and whether the scrub keeps up. */
#include <inttypes.h>

#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"
#include "node/service/service_view.h"

#define SCRUB_LATE_S 3600 /* after two intervals */

static void name_rotten(const struct check *c, struct check_finding *f)
{
    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        const struct shard_stats *s = &c->survey->shards[i].stats.stats;
        for (uint32_t k = 0; k < s->n_rotten_groups; k++) {
            const struct metadata_partition *p =
                metadata_fsm_partition_of_group(service_metadata(c->service), s->rotten_groups[k]);
            if (p != NULL) {
                check_concerns(f, p);
            }
        }
    }
}

void check_damage(struct check *c)
{
    uint32_t self = service_self(c->service);
    uint64_t files = 0;
    uint32_t failed = 0;
    uint32_t rotten = 0;
    bool late = false;

    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        const struct shard_stats *s = &c->survey->shards[i].stats.stats;
        files += s->wal.files_damaged;
        failed += s->failed;
        rotten += s->rotten;
        late |= s->wal.scrub_interval_s > 0 && s->wal.scrub_age_s > 2 * s->wal.scrub_interval_s + SCRUB_LATE_S;
    }
    if (rotten > 0) {
        name_rotten(c, check_add(c, CHECK_ERROR, "entries_rotten",
                                 "start any nodes that are down; if this lasts, see the "
                                 "manual's page on disk corruption",
                                 "Node %u has damaged entries (%u), and no other replica has given it a copy yet", self,
                                 rotten));
    }
    if (failed > 0) {
        check_add(c, CHECK_WARNING, "replicas_damaged",
                  "start any nodes that are down, and wait for the new replicas; if half or more of a partition's "
                  "replicas are damaged or lost: cairn partition recover --all --dry-run",
                  "Node %u has damaged replicas (%u) that are not replaced yet", self, failed);
    }
    if (files > 0) {
        check_add(c, CHECK_WARNING, "disk_damages_data", "check the disk; for a new one: cairn node replace --help",
                  "Node %u has found damaged files (%" PRIu64 ") since its start", self, files);
    }
    if (late) {
        check_add(c, CHECK_WARNING, "scrub_late", "check the disk, or raise log.scrub.interval.ms in cairnd.conf",
                  "The scrub of node %u does not get through its log in time", self);
    }
}
