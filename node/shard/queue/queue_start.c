/* Where a share group begins in a partition that it has not read before.
 *
 * share.auto.offset.reset is about the records that a topic had when the group began to read it. A partition that was
 * added later has none of those, so the group reads it from its beginning (KAFKA-20742). Partition 0 is as old as the
 * topic, and its queue knows when the group began. If the group has waited for the topic, it began before all records
 * (QUEUE_AWAITED). */
#include <stdlib.h>
#include <string.h>

#include "node/shard/partition/partition_tiered.h"
#include "node/shard/queue/queue_office.h"
#include "proto/base/mutant.h"

#define LOOKUP_AGAIN_MS (QUEUE_LOOKUP_MS + 10000) /* by then the hub has given up */

static void at_hub(struct env_message *message)
{
    struct queue_lookup *lookup = container_of(message, struct queue_lookup, message);
    lookup->carrier.look_up(lookup->carrier.data, lookup);
}

/* A partition has one lookup under way at a time. */
static int look_up(struct queue_office *o, const struct queue_op *op, int64_t start, int64_t oldest_ms)
{
    struct queue_lookup *lookup;

    if (o->now_ms >= o->lookup_until_ms) {
        lookup = malloc(sizeof *lookup);
        if (lookup == NULL) {
            return ERR_NOMEM;
        }
        *lookup = (struct queue_lookup){.carrier = shard_queues(o->shard)->carrier,
                                        .message.run = at_hub,
                                        .raft_group = op->raft_group,
                                        .start = start,
                                        .oldest_ms = oldest_ms};
        memcpy(lookup->group, op->group, strnlen(op->group, sizeof lookup->group - 1));
        o->lookup_until_ms = o->now_ms + LOOKUP_AGAIN_MS;
        env_post(o->shard->set->env, &lookup->message);
    }
    return op->wait ? QUEUE_LATER : 0;
}

int queue_start_share(struct queue_office *o, struct queue_op *op)
{
    const struct queue_rules *rules = queue_book_find(shard_queues(o->shard)->book, op->group);
    const struct partition *p = o->partition;
    int64_t start = rules->committed ? partition_fsm_last_stable(p->fsm) : partition_fsm_high_watermark(p->fsm);

    if (queues_count_shares(o->queues) >= QUEUES_MAX) {
        return ERR_TOO_MANY_QUEUES;
    }
    /* All of GROUP.retry is meant for the group, also what came before its first member. */
    if (rules->start == QUEUE_START_EARLIEST || strcmp(op->topic, rules->retry.name) == 0) {
        start = 0;
    } else if (rules->start >= 0 && !queue_read_age(o, rules->start, &start)) {
        return QUEUE_LATER;
    }
    if (op->partition > 0 && start > partition_fsm_log_start(p->fsm) && !MUTANT(NEW_PARTITION_SKIPPED)) {
        return look_up(o, op, start, partition_oldest_ms(p));
    }
    return office_open_share(o, op, start);
}

int queue_tell_began(const struct queue *q, struct queue_op *op)
{
    Cairn__Native__QueueAnswer answer = CAIRN__NATIVE__QUEUE_ANSWER__INIT;

    answer.began_ms = q != NULL ? queue_began_ms(q) : 0;
    return queue_op_answer(op, &answer);
}
