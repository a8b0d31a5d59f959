/* What a partition's leader tells the metadata leader about its segments and its live records, and how it
 * replaces a lost segment. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/partition_tier.h"
#include "node/shard/backup/backup_internal.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_lag.h"
#include "node/shard/tier/tier.h"
#include "proto/native/merge.h"

#define PAGE_SEGMENTS 1000

struct page {
    Cairn__Command__TierSegment segments[PAGE_SEGMENTS];
    Cairn__Command__TierSegment *pointers[PAGE_SEGMENTS];
    struct point_tier state;
    Cairn__Bucket__TierRow tier;
    Cairn__Bucket__TierRow *tiers;
};

static const struct partition *partition_of(const struct replica *replica)
{
    return (const struct partition *)(const void *)((const char *)replica - offsetof(struct partition, replica));
}

struct point_tier backup_tier_of(const struct replica *replica)
{
    const struct partition *p = partition_of(replica);
    const struct tier_state *state = partition_fsm_tier(p->fsm);
    struct point_tier tier = {
        .group = replica->id,
        .epoch = state->epoch,
        .log_start = partition_fsm_log_start(p->fsm),
        .stored_end = partition_fsm_stored_end(p->fsm),
    };
    struct group_info info;

    if (state->n == 0) {
        return tier;
    }
    struct tier_usage usage = partition_tier_usage(&p->index, p->fsm);
    group_info(replica->group, &info);
    tier.last_id = state->segments[state->n - 1].ref.name.id;
    tier.remote_bytes = (uint64_t)usage.remote_bytes;
    /* A point has all committed entries. One that is not applied yet may end tiering, which keeps the local records. */
    tier.restore_from = info.applied == info.commit ? tier.stored_end : partition_fsm_local_start(p->fsm);
    tier.restore_bytes = (uint64_t)(info.applied == info.commit ? usage.lag_bytes : usage.local_bytes);
    return tier;
}

static void note_home(struct point_tier *tier, const struct tier_segment *segment)
{
    for (size_t i = 0; i < POINT_HOMES_MAX && tier->homes[i] != segment->home; i++) {
        if (tier->homes[i] == 0) {
            tier->homes[i] = segment->home;
            tier->home_ends[i] = segment->ref.name.end;
            return;
        }
    }
}

int backup_note_keys(const struct replica *replica, struct point_tier *tier, struct key_uses *uses)
{
    const struct tier_state *state = partition_fsm_tier(partition_of(replica)->fsm);
    struct key_use *use = NULL;

    for (size_t i = state->n; i-- > 0;) {
        const struct tier_segment *segment = &state->segments[i];
        if (use == NULL || use->key.fingerprint != segment->key.fingerprint) {
            use = key_uses_add(uses, &segment->key);
            tier->keys |= key_bit(segment->key.fingerprint);
        }
        if (use == NULL) {
            return ERR_NOMEM;
        }
        use->segments += !segment->lost;
        use->segment_bytes += segment->lost ? 0 : (uint64_t)segment->summary.bytes;
        if (segment->home != 0) {
            note_home(tier, segment);
        }
    }
    return 0;
}

void backup_note_live_range(const struct replica *replica, struct report *report)
{
    const struct partition *p = partition_of(replica);
    size_t first = batch_index_log_begin(&p->index);
    struct group_info info;

    group_info(replica->group, &info);
    uint64_t entries = first < p->index.n ? info.applied + 1 - p->index.parts[first].index : 0;
    /* The extract of a compacted partition is part of its full copy, and needs the entries after that. */
    report->log_start = partition_fsm_marks(p->fsm)->end == 0 ? partition_fsm_log_start(p->fsm) : 0;
    report->live_bytes = (uint64_t)batch_index_bytes(&p->index) + (entries + 1) * ENTRY_HEADER_SIZE +
                         group_export_entries_bytes(replica->group, report->index - info.applied);
    struct replica_size size = replica_size_of(replica->shard, replica->id);
    if (size.saved_bytes > 0) {
        report->saved_bytes = report->live_bytes - MIN(report->live_bytes, (uint64_t)size.disk_bytes);
    }
}

static void fill(const struct replica *replica, int64_t offset, struct page *page, Cairn__Backup__Answer *answer)
{
    const struct partition *p = partition_of(replica);
    const struct tier_state *state = partition_fsm_tier(p->fsm);
    const struct tier_segment *first = tier_find(state, MAX(offset, partition_fsm_log_start(p->fsm)));
    size_t at = first == NULL ? state->n : (size_t)(first - state->segments);

    page->state = backup_tier_of(replica);
    page->tiers = point_tier_encode(&page->state, &page->tier);
    answer->tiers = &page->tiers;
    answer->n_tiers = 1;
    answer->segments = page->pointers;
    for (size_t i = 0; i < PAGE_SEGMENTS && at + i < state->n; i++) {
        page->segments[i] = tier_segment_message(&state->segments[at + i]);
        page->pointers[answer->n_segments++] = &page->segments[i];
    }
    answer->done = at + answer->n_segments == state->n;
    /* A deposed leader does not know what its successor uploads. */
    answer->may_store = tier_is_uploading(p) || !group_confirmed(replica->group);
}

void backup_segments_run(struct shard *shard, struct shard_op *shard_op)
{
    struct backup_op *op = container_of(shard_op, struct backup_op, op);
    const struct replica *replica = replica_find(shard, op->ask->group, &partition_kind);
    Cairn__Backup__Answer answer = CAIRN__BACKUP__ANSWER__INIT;
    struct page *page = replica != NULL && replica->ready ? malloc(sizeof *page) : NULL;

    if (page != NULL) {
        fill(replica, op->ask->offset, page, &answer);
    } else {
        answer.error = ERR_NOT_LEADER;
    }
    op->answer = message_pack(&answer, &op->size);
    free(page);
    shard_op_complete(shard_op);
}

static void lost_proposed(struct group_proposal *proposal, int status)
{
    struct backup_op *op = container_of(proposal, struct backup_op, proposal);
    Cairn__Backup__Answer answer = CAIRN__BACKUP__ANSWER__INIT;

    answer.error = (uint32_t)status;
    op->answer = message_pack(&answer, &op->size);
    shard_op_complete(&op->op);
}

void backup_lost_run(struct shard *shard, struct shard_op *shard_op)
{
    struct backup_op *op = container_of(shard_op, struct backup_op, op);
    const struct replica *replica = replica_find(shard, op->ask->group, &partition_kind);
    struct tier_segment placeholder;
    int rv = ERR_NOT_LEADER;

    if (op->ask->placeholder == NULL || !tier_segment_read(op->ask->placeholder, &placeholder) || !placeholder.lost) {
        rv = ERR_MALFORMED;
    } else if (replica != NULL && replica->ready) {
        struct entry *entry = partition_fsm_lost_entry(op->ask->placeholder);
        op->proposal = (struct group_proposal){.entry = entry, .done = lost_proposed};
        rv = entry == NULL ? ERR_NOMEM : group_propose(replica->group, &op->proposal);
        if (rv != 0) {
            entry_release(entry);
        }
    }
    if (rv != 0) {
        lost_proposed(&op->proposal, rv);
    }
}
