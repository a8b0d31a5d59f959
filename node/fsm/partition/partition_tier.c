#include "node/fsm/partition/partition_tier.h"

#include <sys/param.h>

#include "node/fsm/partition/partition_state.h"
#include "proto/base/mutant.h"

#define COMMAND_VERSION 5
#define LOST_COMMAND_VERSION 6

const struct tier_state *partition_fsm_tier(const struct partition_fsm *p)
{
    return &p->tier;
}

int64_t partition_fsm_local_start(const struct partition_fsm *p)
{
    return MAX(p->log_start, p->tier.local_start);
}

int64_t partition_fsm_stored_end(const struct partition_fsm *p)
{
    return p->tier.n == 0 ? p->log_start : p->tier.segments[p->tier.n - 1].ref.name.end;
}

struct tier_usage partition_tier_usage(const struct batch_index *b, const struct partition_fsm *p)
{
    const struct batch_part *waiting = batch_index_part(b, p, partition_fsm_stored_end(p));
    const struct tier_state *t = &p->tier;
    int64_t local_bytes = batch_index_bytes(b);
    struct tier_usage usage = {local_bytes, 0, local_bytes, local_bytes, waiting == NULL ? -1 : waiting->appended_ms};

    if (t->n > 0) {
        int64_t bytes_end = t->segments[t->n - 1].bytes_end;
        usage.remote_bytes = bytes_end - t->segments[0].bytes_end + t->segments[0].summary.bytes;
        usage.lag_bytes = p->bytes - bytes_end;
        if (t->local_start > p->log_start) {
            usage.total_bytes = usage.remote_bytes + usage.lag_bytes;
        }
    }
    return usage;
}

struct entry *partition_fsm_stored_entry(uint64_t epoch, const struct tier_segment *segment, int64_t local_start)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;
    Cairn__Command__PartitionStored stored = CAIRN__COMMAND__PARTITION_STORED__INIT;
    Cairn__Command__TierSegment message;

    if (segment != NULL) {
        message = tier_segment_message(segment);
        stored.segment = &message;
    }
    stored.epoch = epoch;
    stored.local_start = local_start;
    c.version = COMMAND_VERSION;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_STORED;
    c.stored = &stored;
    return partition_command_entry(&c);
}

/* A deposed leader or a retry may bring a segment again, or one with other limits. */
static int apply_segment(struct partition_fsm *p, const Cairn__Command__TierSegment *message)
{
    struct tier_segment segment;

    if (!tier_segment_read(message, &segment) || segment.ref.name.end > p->high_watermark ||
        segment.bytes_end > p->bytes) {
        return ERR_MALFORMED;
    }
    bool fits = tier_continues(&p->tier, &segment, p->log_start) || MUTANT(TIER_ANY_SEGMENT_FITS);
    return fits ? tier_add(&p->tier, &segment) : 0;
}

int partition_apply_stored(struct partition_fsm *p, const Cairn__Command__PartitionStored *c)
{
    struct tier_state *t = &p->tier;
    int rv = 0;

    if (c->epoch == 0 || (c->epoch < t->epoch && !MUTANT(TIER_OLD_EPOCH_COUNTS))) {
        return 0;
    }
    if (c->epoch > t->epoch) {
        partition_move_log_start(p, t->local_start);
        tier_state_close(t);
        t->epoch = c->epoch;
    }
    if (c->segment != NULL) {
        rv = apply_segment(p, c->segment);
    }
    int64_t end = MUTANT(TIER_LOCAL_START_UNCAPPED) ? p->high_watermark : partition_fsm_stored_end(p);
    int64_t local_start = MIN(c->local_start, end); /* I12 */
    t->local_start = MAX(t->local_start, local_start);
    transactions_trim(p->transactions, t->local_start);
    return rv;
}

struct entry *partition_fsm_lost_entry(Cairn__Command__TierSegment *placeholder)
{
    Cairn__Command__PartitionCommand c = CAIRN__COMMAND__PARTITION_COMMAND__INIT;

    c.version = LOST_COMMAND_VERSION;
    c.kind_case = CAIRN__COMMAND__PARTITION_COMMAND__KIND_LOST;
    c.lost = placeholder;
    return partition_command_entry(&c);
}

/* Retention may have passed the segment since, or the command is a repetition. */
int partition_apply_lost(struct partition_fsm *p, const Cairn__Command__TierSegment *message)
{
    struct tier_segment placeholder;

    if (!tier_segment_read(message, &placeholder) || !placeholder.lost) {
        return ERR_MALFORMED;
    }
    const struct tier_segment *found = tier_find(&p->tier, placeholder.ref.name.begin);
    if (found != NULL && !found->lost && found->ref.name.begin == placeholder.ref.name.begin &&
        found->ref.name.end == placeholder.ref.name.end && tier_placeholder_id(found) == placeholder.ref.name.id) {
        struct tier_segment *segment = &p->tier.segments[found - p->tier.segments];
        segment->ref = placeholder.ref;
        segment->key = placeholder.key;
        segment->home = placeholder.home;
        segment->summary.time_max = -1; /* no lookup by time ends here */
        segment->lost = true;
    }
    return 0;
}
