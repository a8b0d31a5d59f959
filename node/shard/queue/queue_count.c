/* Counts what a group has not finished in a partition, for the preview of an offset reset. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/queue/queue_office.h"

#define OTHER_TOPICS_MAX 32

typedef Cairn__Native__QueueCountRequest Request;
typedef Cairn__Native__QueueCountResponse Response;

static bool is_unfinished(const struct queue *q, uint32_t i)
{
    return q->states[i] != QUEUE_DONE && q->states[i] != QUEUE_REMEMBERED;
}

int64_t queue_next_unfinished(const struct queue *q, int64_t at)
{
    uint32_t i = queue_seek(q, at);

    while (i < q->n && !is_unfinished(q, i)) {
        i++;
    }
    return i < q->n ? q->items[i].offset : MAX(at, q->next);
}

static int by_id(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

/* The row of the partition that @l has come from; -1: there is none. */
static ptrdiff_t find_row(const Request *m, const struct letter *l, struct letter_topic topic)
{
    if (topic.name == NULL || m->n_partition_hashes == 0) {
        return -1;
    }
    uint64_t id = letter_partition_id(topic.name, (uint32_t)l->original.partition);
    const uint64_t *found = bsearch(&id, m->partition_hashes, m->n_partition_hashes, sizeof id, by_id);

    return found != NULL ? found - m->partition_hashes : -1;
}

void queue_note_other_topic(Response *out, const struct letter *l, struct letter_topic topic)
{
    bool is_of_deleted_topic = topic.name == NULL && !uuid_is_nil(&l->origin_id);
    bool is_new = !is_of_deleted_topic && out->n_other_topics < OTHER_TOPICS_MAX;

    for (size_t i = 0; is_new && i < out->n_other_topics; i++) {
        is_new = strcmp(out->other_topics[i], l->original.topic) != 0;
    }
    if (is_new) {
        memcpy(out->other_topics[out->n_other_topics++], l->original.topic, QUEUE_NAME_SIZE);
    }
}

static void count_copy(const Cairn__Native__QueueAsk *ask, const struct queue *q, const struct queue_reader *r,
                       Response *out)
{
    const Request *m = ask->count;
    struct letter l;

    letter_read(q, &r->record, &l);
    if (q->kind == QUEUE_DEAD && !l.ours) {
        return; /* groups may share the topic */
    }
    struct letter_topic topic = letter_topic(office_origins(r->office), &l, r->entry->time_ms);
    ptrdiff_t row = find_row(m, &l, topic);
    if (m->n_partition_hashes == 0) {
        out->records++;
    } else if (row >= 0) {
        out->records += l.original.offset >= m->begins[row] && l.original.offset < m->ends[row];
    } else {
        queue_note_other_topic(out, &l, topic);
    }
}

static void count_reset(const struct queue *q, int64_t log_start, int64_t to, Response *out)
{
    int64_t next = MAX(q->next, log_start);

    out->repeated = (uint64_t)MAX(next - to, 0);
    out->skipped = (uint64_t)MAX(to - next, 0);
    for (uint32_t i = queue_seek(q, log_start); i < q->n; i++) {
        if (!is_unfinished(q, i)) {
            continue;
        }
        bool has_failed = q->items[i].attempts > 0;
        if (q->items[i].offset < to) {
            out->skipped++;
            out->failed_before += has_failed;
        } else {
            out->repeated--;
            out->failed_after += has_failed;
        }
    }
}

static bool original_is_replayed(const Cairn__Native__QueueAsk *ask, const struct queue *q,
                                 const struct queue_reader *r)
{
    struct letter l;

    letter_read(q, &r->record, &l);
    ptrdiff_t row = find_row(ask->count, &l, letter_topic(office_origins(r->office), &l, r->entry->time_ms));
    return row >= 0 && l.original.offset >= ask->count->begins[row];
}

/* See RetryRewind. The search by time is a step of its own, because its result is not kept while a read waits. */
static int find_rewind(struct queue_office *o, const struct queue *q, struct queue_op *op)
{
    Cairn__Native__QueueAnswer answer = CAIRN__NATIVE__QUEUE_ANSWER__INIT;
    Cairn__Native__ResetOffset to = CAIRN__NATIVE__RESET_OFFSET__INIT;
    Response out = CAIRN__NATIVE__QUEUE_COUNT_RESPONSE__INIT;
    struct queue_reader reader = {.office = o};
    int64_t log_start = partition_fsm_log_start(o->partition->fsm);
    int64_t begin = MAX(op->ask->offset, log_start);
    int64_t end = MIN(q->next, partition_fsm_last_stable(o->partition->fsm));
    int64_t at = begin;

    to.offset = -1;
    out.rewind_to = &to;
    answer.count = &out;
    if (op->ask->count->rewind->since_ms > 0) {
        return queue_read_time(o, op->ask->count->rewind->since_ms, &out.next) ? queue_op_answer(op, &answer)
                                                                               : QUEUE_LATER;
    }
    for (; at < end && queue_read(&reader, at); at = reader.next) {
        int64_t offset = reader.record.offset;
        if (reader.found && !reader.aborted && queue_next_unfinished(q, offset) != offset &&
            !original_is_replayed(op->ask, q, &reader)) {
            to.offset = MIN(offset, queue_next_unfinished(q, log_start)); /* a share group finishes out of order */
            at = end;
            break;
        }
    }
    if (at < end && at == begin) {
        return QUEUE_LATER;
    }
    out.next = at < end ? at : 0;
    return queue_op_answer(op, &answer);
}

int queue_count(struct queue_office *o, struct queue_op *op)
{
    const Request *m = op->ask->count;
    Cairn__Native__QueueAnswer answer = CAIRN__NATIVE__QUEUE_ANSWER__INIT;
    Response out = CAIRN__NATIVE__QUEUE_COUNT_RESPONSE__INIT;
    int64_t log_start = partition_fsm_log_start(o->partition->fsm);
    int64_t end = partition_fsm_last_stable(o->partition->fsm);
    struct queue_reader reader = {.office = o};
    char names[OTHER_TOPICS_MAX][QUEUE_NAME_SIZE];
    char *other_topics[OTHER_TOPICS_MAX];

    for (size_t i = 0; i < OTHER_TOPICS_MAX; i++) {
        other_topics[i] = names[i];
    }
    out.other_topics = other_topics;
    if (m == NULL || m->kind > QUEUE_DEAD || m->n_begins != m->n_partition_hashes ||
        m->n_ends != m->n_partition_hashes) {
        return ERR_MALFORMED;
    }
    struct queue unopened = {.kind = m->kind, .partition = op->partition, .next = MIN(MAX(m->position, 0), end)};
    (void)snprintf(unopened.group, sizeof unopened.group, "%s", op->group);
    (void)snprintf(unopened.topic, sizeof unopened.topic, "%s", op->topic);
    const struct queue *q = queues_find(o->queues, op->group, unopened.kind);
    q = q != NULL ? q : &unopened;
    if (m->rewind != NULL) {
        return find_rewind(o, q, op);
    }
    if (m->trace != NULL) {
        const struct queue *deleted_group = queues_find(o->queues, op->group, QUEUE_RETIRED);
        if (deleted_group != NULL && m->kind == QUEUE_SHARE && m->position < 0) {
            unopened.next = MIN(deleted_group->next, end);
        }
        return queue_trace(o, q, op, &out);
    }

    int64_t from = MAX(op->ask->offset, log_start);
    if (m->reset_to >= 0) {
        int64_t to = MIN(MAX(m->reset_to, log_start), partition_fsm_high_watermark(o->partition->fsm));
        count_reset(q, log_start, to, &out);
        from = MAX(from, to);
    }
    int64_t begin = m->reads ? queue_next_unfinished(q, from) : end;
    int64_t at = begin;
    for (; at < end && queue_read(&reader, at); at = queue_next_unfinished(q, reader.next)) {
        if (reader.found && !reader.aborted) {
            count_copy(op->ask, q, &reader, &out);
        }
    }
    if (at < end && at == begin) {
        return QUEUE_LATER;
    }
    out.next = at < end ? at : 0;
    answer.count = &out;
    return queue_op_answer(op, &answer);
}
