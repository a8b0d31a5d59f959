#include "node/shard/limits/limit_report.h"

#include <stdio.h>
#include <sys/param.h>

#include "node/fsm/coordinator/coordinator_hosts.h"
#include "node/fsm/txn/txns.h"
#include "node/shard/coordinator/coordinator_replica.h"
#include "node/shard/queue/queue_office.h"
#include "raft/env/env_progress.h"

void limit_note(struct limit_report *report, enum limit_kind kind, uint64_t used, uint64_t max, uint64_t partition,
                const char *name)
{
    struct limit_use *use = &report->uses[kind];

    if (max != 0 && (use->max == 0 || (double)used / (double)max > (double)use->used / (double)use->max)) {
        *use = (struct limit_use){.used = used, .max = max, .partition = partition};
        (void)snprintf(use->name, sizeof use->name, "%s", name != NULL ? name : "");
    }
}

static void note_partition(const struct replica *r, struct limit_report *report)
{
    const struct queues *queues = partition_fsm_queues(r->fsm);
    const struct shard_queues *rules = shard_queues(r->shard);

    limit_note(report, LIMIT_PRODUCERS, partition_fsm_producers(r->fsm), PARTITION_PRODUCERS_MAX, r->id, NULL);
    limit_note(report, LIMIT_SHARE_GROUPS, queues_count_shares(queues), QUEUES_MAX, r->id, NULL);
    queues_for_each (q, queues) {
        if (rules != NULL && (q->kind == QUEUE_SHARE || q->kind == QUEUE_FAILED)) {
            limit_note(report, LIMIT_UNFINISHED_RECORDS, queue_unfinished(q),
                       queue_book_find(rules->book, q->group)->unfinished_max, r->id, q->group);
        }
    }
}

static void note_coordinator(const struct replica *r, struct limit_report *report)
{
    const struct coordinator *groups = coordinator_replica_groups(coordinator_replica_find(r->shard, r->id));
    const struct coordinator_config *config = &r->shard->set->groups;
    const struct consumer_groups *f = r->fsm;
    struct coordinator_stats live;

    coordinator_stats(groups, &live);
    limit_note(report, LIMIT_TRANSACTIONAL_IDS, txns_count(consumer_groups_txns(f)), TXNS_MAX, r->id, NULL);
    limit_note(report, LIMIT_GROUPS, MAX(consumer_groups_count(f), live.groups), CONSUMER_GROUPS_MAX, r->id, NULL);
    for (uint32_t i = 0; i < CONSUMER_HOSTS; i++) {
        limit_note(report, LIMIT_NEW_GROUPS, coordinator_new_groups(groups, i, env_now_ms(r->shard->env)),
                   CONSUMER_NEW_GROUPS_MAX, i, NULL);
    }
    limit_note(report, LIMIT_STREAMS_TOPOLOGY_BYTES, coordinator_topology_bytes(groups),
               MIN(config->topology_bytes_max, INT64_MAX / 100), r->id, NULL);
    list_for_each (pos, consumer_groups_groups(f)) {
        const struct saved_group *g = list_entry(pos, struct saved_group, link);
        limit_note(report, LIMIT_GROUP_MEMBERS, g->n_members, config->members_max, 0, g->id->data);
        limit_note(report, LIMIT_GROUP_OFFSETS, g->n_offsets, CONSUMER_OFFSETS_MAX, 0, g->id->data);
    }
}

void limit_report_shard(struct shard *shard, struct limit_report *report)
{
    limit_note(report, LIMIT_PRODUCER_MEMORY, shard->set->producer_bytes, shard->set->producer_max_bytes, 0, NULL);
    for (const struct replica *r = shard->replicas; r != NULL; r = r->hh.next) {
        if (r->ready && r->kind == &partition_kind) {
            note_partition(r, report);
        } else if (r->ready && r->kind == &coordinator_kind) {
            note_coordinator(r, report);
        }
        env_progress(shard->env);
    }
}
