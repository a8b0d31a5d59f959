/* Tells a trace what a queue knows of some records (node/service/console/service_trace.c). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/queue/queue_office.h"
#include "proto/native/merge.h"
#include "proto/native/trace.h"

#define COPIES_MAX 100 /* in one answer */

/* NULL: the record is finished, or has not been admitted. */
static const struct queue_item *item_at(const struct queue *q, int64_t offset)
{
    uint32_t i = queue_seek(q, offset);

    return queue_next_unfinished(q, offset) == offset && i < q->n && q->items[i].offset == offset ? &q->items[i] : NULL;
}

static bool is_leaving(const struct queue *q, const struct queue_item *item)
{
    enum queue_state state = q->states[item - q->items];

    return state == QUEUE_LEAVING || (state == QUEUE_MOVING && (q->buries || q->kind == QUEUE_DEAD));
}

static void describe_failure(const struct queue *q, const struct queue_item *item, TracedGroup *g)
{
    g->state = is_leaving(q, item) ? TRACE_STATE(DEAD_LETTER) : TRACE_STATE(RETRYING);
    g->attempts = item->attempts;
    g->last_failure_ms = item->last_ms;
    g->next_attempt_ms = is_leaving(q, item) ? -1 : item->last_ms + item->delay_ms;
}

/* The records themselves are in this share queue, so nothing is read. */
static bool list_originals(const struct queue *q, const TraceRequest *m, TraceResponse *out)
{
    for (size_t i = 0; i < m->n_records; i++) {
        const TracedRecord *r = m->records[i];
        if (r->partition != q->partition) {
            continue;
        }
        const struct queue_item *item = item_at(q, r->offset);
        TracedGroup *g =
            trace_add_group(trace_add_record(out, "", r->partition, r->offset, (ProtobufCBinaryData){0}), "");
        if (g == NULL) {
            return false;
        }
        g->committed_past = queue_next_unfinished(q, r->offset) != r->offset;
        if (item != NULL && item->attempts > 0) {
            describe_failure(q, item, g);
        }
    }
    return true;
}

static bool has_key(const struct record *r, ProtobufCBinaryData key)
{
    return key.len > 0 && r->key_length == (int64_t)key.len && memcmp(r->key, key.data, key.len) == 0;
}

static ProtobufCBinaryData shown_key(const struct record *r)
{
    return (ProtobufCBinaryData){(size_t)MIN(MAX(r->key_length, 0), TRACE_KEY_MAX_BYTES), (uint8_t *)(uintptr_t)r->key};
}

static bool is_wanted(const TraceRequest *m, const struct record *copy, const struct letter *l)
{
    const TracedRecord *r = trace_find(m->records, m->n_records, (uint32_t)l->original.partition, l->original.offset);

    return (r != NULL && trace_key_fits(r, shown_key(copy))) || has_key(copy, m->key) ||
           (m->header.len > 0 && record_has_header(*copy, m->header.data, m->header.len, m->header_is_prefix));
}

static void describe_copy(const struct queue_reader *r, const struct queue *q, const struct letter *l, TracedGroup *g)
{
    const struct queue_item *item = item_at(q, r->record.offset);

    g->finished = queue_next_unfinished(q, r->record.offset) != r->record.offset;
    g->state = TRACE_STATE(RETRYING);
    g->attempts = l->attempts;
    g->last_failure_ms = l->last_ms;
    if (q->kind == QUEUE_DEAD && item != NULL && is_leaving(q, item)) { /* it is being redriven */
        g->attempts = 0;
    } else if (q->kind == QUEUE_DEAD) {
        g->state = TRACE_STATE(DEAD_LETTER);
    } else if (item != NULL && item->attempts > 0) {
        describe_failure(q, item, g);
    } else if (q->kind == QUEUE_FAILED) {
        uint32_t limit = queue_book_find(shard_queues(r->office->shard)->book, q->group)->attempts;
        g->attempts++;
        g->last_failure_ms = r->entry->time_ms;
        g->state = l->final || l->bare || g->attempts >= limit ? TRACE_STATE(DEAD_LETTER) : g->state;
    } else {
        g->next_attempt_ms = r->entry->time_ms; /* it has been due since it came to GROUP.retry */
    }
}

static bool list_copy(const struct queue_reader *r, const struct queue *q, const Cairn__Native__QueueAsk *ask,
                      Cairn__Native__QueueCountResponse *out)
{
    const TraceRequest *m = ask->count->trace;
    char letter[2 * QUEUE_NAME_SIZE] = "";
    struct letter l;

    letter_read(q, &r->record, &l);
    if ((q->kind != QUEUE_FAILED && !l.ours) || !is_wanted(m, &r->record, &l)) {
        return true;
    }
    struct letter_topic topic = letter_topic(office_origins(r->office), &l, r->entry->time_ms);
    bool is_traced_topic = topic.name != NULL && strcmp(topic.name, m->topic) == 0;
    if (!is_traced_topic && strcmp(l.original.topic, m->topic) != 0) {
        queue_note_other_topic(out, &l, topic);
        return true;
    }
    TracedRecord *copy =
        trace_add_record(out->trace, "", (uint32_t)l.original.partition, l.original.offset, shown_key(&r->record));
    TracedGroup *g = trace_add_group(copy, "");
    if (g == NULL) {
        return false;
    }
    copy->missing = !is_traced_topic;
    describe_copy(r, q, &l, g);
    if (q->kind == QUEUE_DEAD && g->state == TRACE_STATE(DEAD_LETTER)) {
        (void)snprintf(letter, sizeof letter, "%s/%u/%" PRId64, ask->topic, q->partition, r->record.offset);
    }
    return trace_set_text(&g->reason, l.reason) && trace_set_text(&g->letter, letter);
}

static int64_t next_listed(const struct queue *q, const Cairn__Native__QueueCountRequest *m, int64_t at)
{
    return m->with_finished ? at : queue_next_unfinished(q, at);
}

int queue_trace(struct queue_office *o, const struct queue *q, struct queue_op *op,
                Cairn__Native__QueueCountResponse *out)
{
    const Cairn__Native__QueueCountRequest *m = op->ask->count;
    Cairn__Native__QueueAnswer answer = CAIRN__NATIVE__QUEUE_ANSWER__INIT;
    struct queue_reader reader = {.office = o};
    int64_t end = partition_fsm_last_stable(o->partition->fsm);
    int64_t from = MAX(op->ask->offset, partition_fsm_log_start(o->partition->fsm));
    int64_t begin = m->reads ? next_listed(q, m, from) : end;
    int64_t at = begin;

    out->trace = message_new(&cairn__native__trace_response__descriptor);
    bool ok = out->trace != NULL && (m->reads || list_originals(q, m->trace, out->trace));
    while (ok && at < end && out->trace->n_records < COPIES_MAX && queue_read(&reader, at)) {
        ok = !reader.found || reader.aborted || list_copy(&reader, q, op->ask, out);
        at = next_listed(q, m, reader.next);
    }
    if (ok && m->reads && end < partition_fsm_high_watermark(o->partition->fsm)) {
        ok = trace_add_text(out->trace, "not_searched", TRACE_HIDDEN_TEXT);
    }
    out->next = at < end ? at : 0;
    answer.count = out;
    int rv = ERR_NOMEM;
    if (ok) {
        rv = at < end && at == begin ? QUEUE_LATER : queue_op_answer(op, &answer);
    }
    message_free(out->trace);
    return rv;
}
