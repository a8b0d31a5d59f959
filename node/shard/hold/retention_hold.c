#include "node/shard/hold/retention_hold.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/partition_tier.h"
#include "node/fsm/queue/queue.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_lag.h"
#include "proto/base/mutant.h"

#define FRESH_MS 1000   /* older answers do not count: an operator may have reset the group to an earlier offset */
#define SILENT_MS 60000 /* without an answer for so long, all that is overdue is reported as held */

struct hold {
    /* the round of answers under way */
    uint64_t list_id;
    uint32_t answers;
    uint64_t until_ms; /* all groups have answered, and that counts until then */
    int64_t unread;    /* the lowest offset that one of them needs, ... */
    int32_t place;     /* ... and which one */
    /* the same for the group whose retries these are */
    uint64_t retries_until_ms;
    int64_t retries_unread;
    /* what the last check has found */
    uint64_t heard_ms;
    struct hold_figures figures;
};

/* NULL: out of memory. */
static struct hold *open_hold(struct partition *p)
{
    if (p->features[FEATURE_HOLD] == NULL) {
        struct hold *h = calloc(1, sizeof *h);
        if (h != NULL) {
            h->heard_ms = env_now_ms(p->replica.shard->env);
        }
        p->features[FEATURE_HOLD] = h;
    }
    return p->features[FEATURE_HOLD];
}

static void hold_free(struct partition *p)
{
    free(p->features[FEATURE_HOLD]);
    p->features[FEATURE_HOLD] = NULL;
}

/* A share group has no committed offsets: its progress is in the partition. A group with neither needs everything. */
static int64_t first_unread(struct partition *p, const char *group, int64_t committed)
{
    const struct queue *q = queues_find(partition_fsm_queues(p->fsm), group, QUEUE_SHARE);

    if (q == NULL) {
        return MAX(committed, 0);
    }
    return committed < 0 ? queue_start(q) : MIN(committed, queue_start(q));
}

static void take_answer(struct partition *p, struct hold *h, const struct hold_offsets *told, int64_t committed)
{
    int64_t unread = first_unread(p, told->group, committed);

    if (told->place == 0) {
        h->list_id = told->list_id;
        h->answers = 0;
    }
    if (h->list_id != told->list_id || h->answers != told->place) {
        return; /* this leader has missed an earlier group of the round */
    }
    if (h->answers == 0 || unread < h->unread) {
        h->unread = unread;
        h->place = (int32_t)told->place;
    }
    h->answers++;
    h->until_ms = told->last ? env_now_ms(p->replica.shard->env) + FRESH_MS : 0;
    if (told->last) {
        partition_retention_due(p);
    }
}

/* A deleted group has left its position in the partition. */
static void take_retries(struct partition *p, struct hold *h, const char *group, int64_t committed)
{
    const struct queues *queues = partition_fsm_queues(p->fsm);
    const struct queue *retired = queues_find(queues, group, QUEUE_RETIRED);

    if (committed < 0 && retired != NULL && queues_find(queues, group, QUEUE_SHARE) == NULL) {
        committed = retired->next;
    }
    h->retries_unread = first_unread(p, group, committed);
    h->retries_until_ms = env_now_ms(p->replica.shard->env) + FRESH_MS;
    partition_retention_due(p);
}

void hold_offsets_run(struct shard *shard, struct shard_op *op)
{
    const struct hold_offsets *told = container_of(op, struct hold_offsets, op);

    for (const struct hold_offset *item = told->items; item != NULL && item < told->items + told->n; item++) {
        struct partition *p = partition_find(shard, item->raft_group);
        struct hold *h = p != NULL && partition_check_leading(p) == 0 ? open_hold(p) : NULL;
        if (h != NULL && told->of_retries) {
            take_retries(p, h, told->group, item->committed);
        } else if (h != NULL) {
            take_answer(p, h, told, item->committed);
        }
    }
    shard_op_complete(op);
}

/* From the part of the log, or the segment, that has @offset to the end. */
static int64_t bytes_from(const struct partition *p, int64_t offset)
{
    const struct batch_part *part = batch_index_part(&p->index, p->fsm, offset);
    const struct tier_segment *segment = tier_find(partition_fsm_tier(p->fsm), offset);

    if (part == NULL && segment != NULL) {
        return p->index.bytes - segment->bytes_end + segment->summary.bytes;
    }
    return part == NULL ? 0 : p->index.bytes - part->bytes_before;
}

static void retain_for_groups(struct partition *p, int64_t *start)
{
    const struct retention_hold *rule = &p->settings.hold;
    uint64_t now_ms = env_now_ms(p->replica.shard->env);
    struct retention_limits bound = {.ms = -1};
    int64_t kept_bytes; /* without the hold */
    struct hold *h;
    bool answered;
    int64_t keep;

    h = open_hold(p);
    answered = h != NULL && now_ms < h->until_ms && h->list_id == rule->list_id;
    kept_bytes = bytes_from(p, *start);
    bound.bytes = kept_bytes + rule->max_bytes;
    keep = retention_find_start(&p->index, p->fsm, &bound, 0);
    if (answered) {
        keep = MAX(keep, h->unread);
        h->heard_ms = now_ms;
    } else if (MUTANT(HOLD_NEEDS_ANSWER)) {
        return;
    }
    *start = MIN(*start, keep);
    if (h != NULL && (answered || now_ms - h->heard_ms >= SILENT_MS)) {
        h->figures = (struct hold_figures){bytes_from(p, *start) - kept_bytes, answered ? h->place : -1};
    }
}

static void retain_retries(const struct partition *p, int64_t *start)
{
    const struct hold *h = p->features[FEATURE_HOLD];
    bool answered = h != NULL && env_now_ms(p->replica.shard->env) < h->retries_until_ms;

    *start = MIN(*start, answered ? h->retries_unread : 0);
}

static void hold_retain(struct partition *p, int64_t *start)
{
    if (p->settings.hold.list_id != 0) {
        retain_for_groups(p, start);
    }
    if (p->settings.unfinished == UNFINISHED_RETRIES && !MUTANT(ABSENT_RETRIES_EXPIRE)) {
        retain_retries(p, start);
    } else if (p->settings.hold.list_id == 0) {
        hold_free(p);
    }
}

static void hold_leadership(struct partition *p, const struct replica_leadership *before)
{
    hold_free(p);
}

static void hold_describe(const struct partition *p, struct partition_size *size)
{
    const struct hold *h = p->features[FEATURE_HOLD];

    if (h != NULL && p->settings.hold.list_id != 0) {
        size->hold = h->figures;
    }
}

const struct partition_feature hold_feature = {
    .leadership = hold_leadership,
    .retain = hold_retain,
    .describe = hold_describe,
    .free = hold_free,
};
