/* A partition's part in tiered storage. Its leader asks for uploads, proposes their segments in order, moves the local
 * start, and refuses records if the uploads fall behind while a log is nearly full. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/erasure.h"
#include "node/shard/tier/tier_internal.h"
#include "node/shard/tier/tier_report.h"
#include "proto/base/mutant.h"

#define OVERDUE_MS 30000
#define CHECKS_PER_SEGMENT 8 /* while a partition grows */

static struct tiered *tiered_of(const struct partition *p)
{
    return p->features[FEATURE_TIER];
}

void tier_check_soon(struct tiered *t)
{
    t->check_due = true;
    replica_mark_dirty(&t->partition->replica);
}

/* A restore keeps its partitions as they are until the operator finishes it. */
static bool leads(const struct partition *p)
{
    return partition_check_leading(p) == 0 && !follow_state_of(p->fsm)->frozen;
}

/* Tiering was switched off since the segments were stored. */
static bool must_drop_segments(const struct partition *p)
{
    uint64_t epoch = partition_fsm_tier(p->fsm)->epoch;

    return epoch != 0 && epoch < p->settings.tier.epoch;
}

/* The partition may know of changes that this node's metadata does not have yet. */
static uint64_t epoch_of(const struct partition *p)
{
    return MAX(partition_fsm_tier(p->fsm)->epoch, p->settings.tier.epoch);
}

/* The cluster may have moved to another bucket since. */
static bool has_old_metadata(const struct partition *p)
{
    return partition_fsm_tier(p->fsm)->epoch > p->settings.tier.epoch && !MUTANT(TIER_OLD_METADATA_UPLOADS);
}

/* The metadata refuses to tier such a topic, but does not know of compaction before cluster version 8. */
static bool has_compacted_records(const struct partition *p)
{
    return partition_fsm_marks(p->fsm)->end > partition_fsm_log_start(p->fsm);
}

/* Records cannot be erased from a segment. */
static bool erases_keys(const struct partition *p)
{
    return partition_fsm_erasure(p->fsm)->n_requests > 0 && !MUTANT(ERASE_UPLOADS_KEYS);
}

static bool copies(const struct partition *p)
{
    return leads(p) && p->settings.tier.copies && !has_old_metadata(p) && !must_drop_segments(p) &&
           !has_compacted_records(p) && !erases_keys(p);
}

static struct tier_cursor stored_end(const struct partition *p)
{
    return (struct tier_cursor){partition_fsm_stored_end(p->fsm),
                                partition_fsm_bytes(p->fsm) - partition_tier_usage(&p->index, p->fsm).lag_bytes};
}

/* ---- uploads ----------------------------------------------------------------------------------------------------- */

static struct tier_upload *upload_at(const struct tiered *t, struct list *pos)
{
    return pos == &t->uploads ? NULL : list_entry(pos, struct tier_upload, owner_link);
}

/* Forget the uploads that were applied, that retention has passed, or that would not be accepted. */
static void prune_uploads(struct tiered *t)
{
    const struct partition *p = t->partition;
    struct tier_upload *first;

    while ((first = upload_at(t, t->uploads.next)) != NULL && first->state != TIER_READING &&
           first->segment.ref.name.end <= partition_fsm_stored_end(p->fsm)) {
        tier_upload_drop(first);
        t->waiting_ms = 0;
    }
    if (!copies(p) || (first != NULL && first->state == TIER_UPLOADED &&
                       !tier_continues(partition_fsm_tier(p->fsm), &first->segment, partition_fsm_log_start(p->fsm)))) {
        tier_uploads_drop(t);
    }
}

/* If another upload is due, the offset at which it ends at the latest. Otherwise 0. */
static int64_t plan_upload(const struct tiered *t, struct tier_cursor *from)
{
    const struct partition *p = t->partition;
    const struct tier_upload *last = upload_at(t, t->uploads.prev);
    uint32_t node;

    if (!copies(p) || (last != NULL && last->state == TIER_READING)) {
        return 0;
    }
    *from = stored_end(p);
    if (last != NULL && last->segment.ref.name.end > from->offset) {
        *from = (struct tier_cursor){last->segment.ref.name.end, last->segment.bytes_end};
    }
    return tier_plan_segment(t, *from, group_space(p->replica.group, true, &node));
}

void tier_begin_upload(struct tiered *t)
{
    struct tier_cursor from;
    int64_t limit = plan_upload(t, &from);

    if (limit != 0 && tier_has_bucket(t)) {
        tier_upload_start(t, from.offset, limit);
    }
}

static void ask_for_upload(struct tiered *t)
{
    struct tier_cursor from;
    bool due = plan_upload(t, &from) != 0;

    if (due && list_empty(&t->queue_link)) {
        list_push_back(&t->shard->queue, &t->queue_link);
    }
    if (!due && list_empty(&t->uploads)) {
        t->waiting_ms = 0;
    } else if (t->waiting_ms == 0) {
        t->waiting_ms = env_now_ms(t->shard->shard->env);
    }
}

/* ---- commands ---------------------------------------------------------------------------------------------------- */

static void proposal_done(struct group_proposal *proposal, int status)
{
    struct tiered *t = container_of(proposal, struct tiered, proposal);

    t->proposing = false;
    if (status == 0) { /* after an error, the next tick tries again */
        tier_check_soon(t);
    }
}

static void propose(struct tiered *t, const struct tier_segment *segment, int64_t local_start)
{
    struct entry *entry = partition_fsm_stored_entry(epoch_of(t->partition), segment, local_start);

    t->proposal = (struct group_proposal){.entry = entry, .done = proposal_done};
    t->proposing = entry != NULL && group_propose(t->partition->replica.group, &t->proposal) == 0;
    if (!t->proposing) {
        entry_release(entry);
    }
}

static void propose_next(struct tiered *t)
{
    const struct partition *p = t->partition;
    const struct tier_upload *first = upload_at(t, t->uploads.next);
    uint32_t node;

    if (must_drop_segments(p)) {
        propose(t, NULL, 0);
        return;
    }
    if (!p->settings.tier.enabled) {
        return;
    }
    int64_t wanted = tier_plan_local_start(t, group_space(p->replica.group, true, &node));
    wanted = MAX(wanted, p->overdue_end);
    if (first != NULL && first->state == TIER_UPLOADED) {
        propose(t, &first->segment, wanted);
    } else if (MIN(wanted, partition_fsm_stored_end(p->fsm)) > partition_fsm_local_start(p->fsm)) {
        propose(t, NULL, wanted);
    }
}

/* ---- checks ------------------------------------------------------------------------------------------------------ */

/* A sleeping leader hears nothing of this replica's log. */
static void remind_leader(const struct tiered *t)
{
    const struct partition *p = t->partition;

    if (p->settings.tier.enabled && batch_index_bytes(&p->index) > tier_lag_allowed(t)) {
        group_tell_space(p->replica.group);
    }
}

static void check(struct tiered *t)
{
    struct partition *p = t->partition;

    prune_uploads(t);
    ask_for_upload(t);
    if (!leads(p)) {
        remind_leader(t);
        return;
    }
    t->check_bytes = partition_fsm_bytes(p->fsm) + tier_segment_bytes(t) / CHECKS_PER_SEGMENT;
    if (!t->proposing) {
        propose_next(t);
    }
}

static void tiered_free(struct partition *p)
{
    struct tiered *t = tiered_of(p);

    if (t != NULL) {
        tier_uploads_drop(t);
        list_remove(&t->queue_link);
        list_remove(&t->link);
        t->shard->shard->tiered_replicas--;
        t->shard->shard->directory->tiered_replicas--;
        free(t);
        p->features[FEATURE_TIER] = NULL;
    }
}

/* NULL: out of memory. The next check for old records tries again. */
static struct tiered *tiered_new(struct partition *p)
{
    struct tiered *t = calloc(1, sizeof *t);

    if (t != NULL) {
        t->partition = p;
        t->check_due = true;
        t->keep_bytes = -1;
        list_init(&t->queue_link);
        list_init(&t->uploads);
        tier_add_replica(tier_shard_of(p->replica.shard), t);
    }
    p->features[FEATURE_TIER] = t;
    return t;
}

static void tier_wake(struct partition *p)
{
    struct tiered *t = tiered_of(p);

    if (!p->settings.tier.enabled && !must_drop_segments(p) && (t == NULL || !t->proposing)) {
        tiered_free(p);
        return;
    }
    t = t != NULL ? t : tiered_new(p);
    if (t != NULL && (t->check_due || p->retention_due) && !t->shard->stopped) {
        t->check_due = false;
        check(t);
    }
}

static int tier_applied(struct partition *p, const struct entry *entry)
{
    struct tiered *t = tiered_of(p);

    if (t != NULL && p->replica.ready && partition_fsm_bytes(p->fsm) > t->check_bytes) {
        tier_check_soon(t);
    } else if (t == NULL && entry->kind == ENTRY_COMMAND && must_drop_segments(p)) {
        replica_mark_dirty(&p->replica);
    }
    return 0;
}

static void tier_leadership(struct partition *p, const struct replica_leadership *before)
{
    struct tiered *t = tiered_of(p);

    if (t != NULL) {
        tier_uploads_drop(t);
        t->waiting_ms = 0;
    }
    if (p->replica.ready && p->settings.tier.epoch != 0) {
        partition_retention_due(p); /* this also runs check() */
    }
}

/* ---- when uploads fall behind ------------------------------------------------------------------------------------ */

/* Records after the last stable offset do not count: their transaction could never end. */
static bool lags(const struct tiered *t)
{
    return copies(t->partition) && tier_stable_bytes(t->partition, stored_end(t->partition)) > tier_lag_allowed(t);
}

/* The node with the nearly full log for which new records must be refused, or 0. */
static uint32_t refuses_for(const struct tiered *t)
{
    uint32_t node;

    return group_space(t->partition->replica.group, false, &node) == GROUP_SPACE_NEARLY_FULL && lags(t) ? node : 0;
}

/* I10: the rest of the log stays for other topics. */
static int tier_has_space(const struct partition *p, char *text)
{
    struct tiered *t = tiered_of(p);
    uint32_t node = t == NULL ? 0 : refuses_for(t);

    if (node == 0 || MUTANT(TIER_NEVER_REFUSES)) {
        return 0;
    }
    p->replica.shard->stats.refused_full++;
    group_ask_space(p->replica.group);
    tier_check_soon(t);
    /* The bucket's own error names its URL, which is not for every producer to see. Clients put their own text before
     * this one, so it is short. */
    snprintf(text, ERRMSG_SIZE,
             "the log of node %" PRIu32 " is nearly full, and uploads to the bucket %s; see cairn cluster check", node,
             t->shard->error[0] != '\0' ? "fail" : "are behind");
    return ERR_NO_SPACE;
}

void tier_status(const struct partition *p, struct tier_status *out)
{
    const struct tiered *t = tiered_of(p);

    *out = (struct tier_status){.usage = partition_tier_usage(&p->index, p->fsm), .error = ""};
    if (t == NULL || !leads(p)) {
        return;
    }
    out->refuses = refuses_for(t) != 0;
    if (p->settings.tier.copies && has_compacted_records(p)) {
        out->overdue = true;
        out->error =
            "the partition has compacted records: uploads begin when retention or DeleteRecords has removed them";
    } else if (p->settings.tier.copies && erases_keys(p)) {
        out->overdue = true;
        out->error = "keys are waiting to be erased: uploads begin after the next round; run cairn erase now";
    } else if (p->settings.tier.copies && has_old_metadata(p)) {
        out->overdue = true;
        out->error = "the leader's metadata lacks the last change of remote.storage.enable";
    } else if (copies(p) && out->usage.lag_bytes > 0 && out->usage.lag_since_ms < 0 &&
               partition_fsm_stored_end(p->fsm) < partition_fsm_high_watermark(p->fsm)) {
        out->overdue = true; /* only after "cairn partition recover" from a replica that was still being copied */
        out->error = "the records after the last segment are lost: uploads go on when DeleteRecords has passed them";
    } else if (t->waiting_ms != 0) {
        out->overdue = out->refuses || env_now_ms(p->replica.shard->env) - t->waiting_ms >= OVERDUE_MS;
        out->error = t->shard->error;
    }
    if (out->overdue && out->usage.lag_since_ms >= 0) {
        out->overdue_ms = group_entry_time(p->replica.group) - out->usage.lag_since_ms;
    }
}

bool tier_is_uploading(const struct partition *p)
{
    const struct tiered *t = tiered_of(p);

    return t != NULL && (t->proposing || !list_empty(&t->uploads));
}

const struct partition_feature tier_feature = {
    .applied = tier_applied,
    .leadership = tier_leadership,
    .wake = tier_wake,
    .describe = tier_describe,
    .has_space = tier_has_space,
    .free = tiered_free,
};
