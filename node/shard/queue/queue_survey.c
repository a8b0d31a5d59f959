/* How queues stand, for people. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/partition/erasure.h"
#include "node/shard/queue/queue_office.h"

#define BLAME_EVERY_MS 1000

static void rank(struct queue_desk *d, const struct queue_item *first)
{
    struct queue_blamed key = {.offset = first->offset, .attempts = first->attempts, .records = 1, .size = -1};

    for (uint32_t i = first->follower; i != 0; i = d->queue->items[i].follower) {
        key.records++;
    }
    for (struct queue_blamed *b = d->blamed; b < d->blamed + QUEUE_BLAMED; b++) {
        if (key.records > b->records) {
            struct queue_blamed lower = *b;
            *b = key;
            key = lower;
        }
    }
}

/* Erasure and compaction remove records that the queue still has. True: the keys must be read again. */
static bool forget_removed_keys(struct queue_desk *d)
{
    const struct partition *p = d->office->partition;
    const struct partition_erasure *e = partition_fsm_erasure(p->fsm);
    const struct batch_extract *x = &p->index.extract;
    uint64_t newest = e->n_requests > 0 ? e->requests[e->n_requests - 1].keys.secret[0] : 0;
    uint64_t stamp = newest + e->n_requests + x->erasure + (uint64_t)x->compacted;

    if (stamp == d->blame_stamp) {
        return false;
    }
    d->blame_stamp = stamp;
    for (struct queue_blamed *b = d->blamed; b < d->blamed + QUEUE_BLAMED; b++) {
        b->size = -1;
        memset(b->key, 0, sizeof b->key);
    }
    return d->blamed[0].records > 0;
}

static int32_t shown_size(const struct queue_reader *r)
{
    const struct partition_erasure *e = partition_fsm_erasure(r->office->partition->fsm);

    if (!r->found || r->record.key_length <= 0 || erasure_covers(e, &r->record)) {
        return 0;
    }
    return r->record.key_length < QUEUE_BLAMED_BYTES ? r->record.key_length : QUEUE_BLAMED_BYTES;
}

/* The queue has only hashes. So the leader reads the worst keys from the log, before anybody asks. */
void queue_blame(struct queue_desk *d)
{
    const struct queue *q = d->queue;

    (void)forget_removed_keys(d);
    if (q->counts[QUEUE_BEHIND] == 0) {
        d->blamed[0].records = 0;
        return;
    }
    if (d->office->now_ms < d->blame_ms) {
        office_wake_at(d->office, d->blame_ms);
    } else {
        struct queue_blamed before[QUEUE_BLAMED];
        memcpy(before, d->blamed, sizeof before);
        memset(d->blamed, 0, sizeof d->blamed);
        d->blame_ms = d->office->now_ms + BLAME_EVERY_MS;
        for (uint32_t i = q->first; i < q->n; i++) {
            if (q->items[i].follower != 0 && q->states[i] != QUEUE_BEHIND) {
                rank(d, &q->items[i]);
            }
        }
        for (size_t i = 0; i < QUEUE_BLAMED; i++) {
            if (before[i].records > 0 && before[i].offset == d->blamed[i].offset) {
                d->blamed[i].size = before[i].size;
                memcpy(d->blamed[i].key, before[i].key, QUEUE_BLAMED_BYTES);
            }
        }
    }
    for (struct queue_blamed *b = d->blamed; b < d->blamed + QUEUE_BLAMED && b->records > 0; b++) {
        struct queue_reader reader = {.office = d->office};
        if (b->size < 0 && queue_read(&reader, b->offset)) {
            b->size = shown_size(&reader);
            memcpy(b->key, b->size > 0 ? reader.record.key : (const uint8_t *)"", (size_t)b->size);
        }
    }
}

static void count(const struct partition *p, struct queue *q, Cairn__Native__QueueStatus *s)
{
    const struct shard_queues *shard = shard_queues(p->replica.shard);
    int64_t log_start = partition_fsm_log_start(p->fsm);
    int64_t next = q->next > log_start ? q->next : log_start;

    s->group = q->group;
    s->topic = q->topic;
    s->partition = q->partition;
    s->kind = q->kind;
    s->raft_group = p->replica.id;
    s->leader_epoch = p->replica.ready ? p->replica.term : 0;
    s->start_offset = queue_start(q) > log_start ? queue_start(q) : log_start;
    s->unfinished = queue_unfinished(q);
    s->lag = s->unfinished + partition_fsm_high_watermark(p->fsm) - next;
    s->locked = q->counts[QUEUE_LOCKED];
    s->delayed = q->counts[QUEUE_DELAYED] + q->counts[QUEUE_RELEASED];
    s->behind = q->counts[QUEUE_BEHIND];
    s->leaving = q->counts[QUEUE_LEAVING] + q->counts[QUEUE_MOVING];
    s->dead = q->dead;
    s->full = shard != NULL && q->kind != QUEUE_DEAD &&
              s->unfinished >= queue_book_find(shard->book, q->group)->unfinished_max;
}

/* Packed messages in a row are one message with all their queues. */
static int describe(struct partition *p, struct queue *q, struct queue_op *op)
{
    Cairn__Native__QueueAnswer answer = CAIRN__NATIVE__QUEUE_ANSWER__INIT;
    Cairn__Native__QueueStatus s = CAIRN__NATIVE__QUEUE_STATUS__INIT;
    Cairn__Native__QueueKey keys[QUEUE_BLAMED];
    Cairn__Native__QueueKey *pointers[QUEUE_BLAMED];
    Cairn__Native__TopicFailures failures[QUEUE_ORIGINS_MAX];
    Cairn__Native__TopicFailures *failure_pointers[QUEUE_ORIGINS_MAX];
    const struct queue_office *o = office_of(p);
    char problem[ERRMSG_SIZE];

    count(p, q, &s);
    queue_describe_account(p, q, &s);
    if (q->desk != NULL && forget_removed_keys(q->desk)) {
        replica_mark_dirty(&p->replica);
    }
    for (size_t i = 0; q->desk != NULL && i < QUEUE_BLAMED; i++) {
        struct queue_blamed *b = &q->desk->blamed[i];
        if (b->records == 0 || b->size < 0) {
            break;
        }
        if (b->size == 0) {
            continue;
        }
        cairn__native__queue_key__init(&keys[i]);
        keys[i].key = (ProtobufCBinaryData){(size_t)b->size, b->key};
        keys[i].offset = b->offset;
        keys[i].attempts = b->attempts;
        keys[i].records = b->records;
        pointers[s.n_keys++] = &keys[i];
    }
    s.keys = pointers;
    s.failures = failure_pointers;
    for (uint32_t i = 0; q->desk != NULL && i < q->desk->n_origins; i++) {
        cairn__native__topic_failures__init(&failures[i]);
        failures[i].topic = q->desk->origins[i].topic;
        failures[i].records = q->desk->origins[i].failures;
        s.failures[s.n_failures++] = &failures[i];
    }
    s.problem = q->desk != NULL ? q->desk->problem : s.problem;
    if (q->desk != NULL && o->unreadable_error != 0 && o->unreadable_offset >= s.start_offset &&
        o->unreadable_offset <= q->next) {
        snprintf(problem, sizeof problem,
                 "the record at offset %" PRId64 " cannot be read (%s): to skip it, delete records to the end of its batch",
                 o->unreadable_offset, err_text(o->unreadable_error));
        s.problem = problem;
    }
    answer.queues = &(Cairn__Native__QueueStatus *){&s};
    answer.n_queues = 1;
    return queue_op_answer(op, &answer);
}

static int report_unready(struct partition *p, struct queue_op *op)
{
    Cairn__Native__QueueAnswer answer = CAIRN__NATIVE__QUEUE_ANSWER__INIT;

    answer.unready_groups = &(uint64_t){p->replica.id};
    answer.n_unready_groups = 1;
    return queue_op_answer(op, &answer);
}

void queue_survey_run(struct shard *shard, struct shard_op *shard_op)
{
    struct queue_op *op = container_of(shard_op, struct queue_op, op);

    partitions_for_each (p, shard) {
        if (op->error == 0 && op->group[0] != '\0' && p->replica.leading && !p->replica.ready) {
            op->error = report_unready(p, op);
        }
        queues_for_each (q, partition_fsm_queues(p->fsm)) {
            bool wanted = op->group[0] == '\0' ? p->replica.ready : strcmp(op->group, q->group) == 0;
            wanted |= op->group[0] == '\0' && op->topic != NULL && strcmp(op->topic, q->topic) == 0; /* for a trace */
            if (op->error == 0 && wanted && q->kind != QUEUE_SCHEDULED && !queue_is_dormant(shard, q)) {
                op->error = describe(p, q, op);
            }
        }
    }
    shard_op_complete(shard_op);
}

/* Returns how many there are, and describes the first @capacity. */
static uint32_t find_expiring(struct shard *shard, struct queue_expiring *out, uint32_t capacity)
{
    uint64_t now_ms = env_now_ms(shard->env);
    uint32_t n = 0;

    partitions_for_each (p, shard) {
        queues_for_each (q, partition_fsm_queues(p->fsm)) {
            if (q->desk == NULL || !queue_locks_keep_expiring(q->desk, now_ms)) {
                continue;
            }
            if (n < capacity) {
                out[n] = (struct queue_expiring){.raft_group = p->replica.id, .lock_ms = q->desk->expiries.lock_ms};
                memcpy(out[n].group, q->group, sizeof out[n].group);
            }
            n++;
        }
    }
    return n;
}

struct queue_expiring *queue_list_expiring(struct shard *shard, uint32_t *n)
{
    uint32_t count = shard_queues(shard) == NULL ? 0 : find_expiring(shard, NULL, 0);
    struct queue_expiring *all = count == 0 ? NULL : calloc(count, sizeof *all);

    *n = all == NULL ? 0 : count;
    if (all != NULL) {
        (void)find_expiring(shard, all, count);
    }
    return all;
}
