/* What a partition's leader contributes to the account of a group (I18): it opens the queues that count failure reports
 * and dead letters, and it counts the records that are dropped or lost. node/service/consumer/account.h adds them up.
 */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/queue/queue_office.h"
#include "proto/base/mutant.h"

#define INSPECT_EVERY_MS 1000
#define LOCKS_PER_RETRY 2 /* members get so many lock durations to take and finish a record that is due again */

/* ---- queues that open by themselves ------------------------------------------------------------------------------ */

/* While a partition is copied, its mirror opens the queues. */
const struct queue_home *queue_unopened_home(const struct partition *p, const struct queue_home *previous)
{
    const struct queue_book *book = shard_queues(p->replica.shard)->book;
    const struct queue_home *home = queue_book_next_home(book, p->replica.id, previous);

    while (home != NULL && queues_find(partition_fsm_queues(p->fsm), home->group, home->kind) != NULL) {
        home = queue_book_next_home(book, p->replica.id, home);
    }
    return home != NULL && queue_check_writer(p) == 0 ? home : NULL;
}

/* TOPIC/PARTITION/OFFSET. Applications with dead-letter topics of their own put a date there. */
static bool names_record(const uint8_t *text, int32_t length)
{
    unsigned slashes = 0;
    bool named = false;

    for (int32_t i = 0; i < length; i++) {
        if (text[i] == '/') {
            slashes++;
        } else if (!isdigit(text[i])) {
            named = true;
            if (slashes > 0) {
                return false;
            }
        }
    }
    return named && slashes == 2;
}

static bool is_failure_report(struct record record)
{
    static const char name[] = "failed_at";
    struct record_header h;
    bool found = false;

    while (record_header_next(&record, &h)) {
        if (h.key_length == sizeof name - 1 && memcmp(h.key, name, sizeof name - 1) == 0) {
            found = names_record(h.value, h.value_length);
        }
    }
    return found;
}

/* An ordinary topic may be called "payments.failed" too, and may be busy. So this reads one new record in a second. */
static bool has_failure_report(struct queue_office *o)
{
    int64_t end = partition_fsm_high_watermark(o->partition->fsm);
    struct queue_reader reader = {.office = o};

    if (o->inspected < end && o->now_ms < o->inspect_ms) {
        office_wake_at(o, o->inspect_ms);
        return false;
    }
    while (o->inspected < end && queue_read(&reader, o->inspected)) {
        if (reader.found && is_failure_report(reader.record)) {
            return true;
        }
        o->inspected = reader.found ? end : reader.next;
        o->inspect_ms = reader.found ? o->now_ms + INSPECT_EVERY_MS : 0;
    }
    return false;
}

bool queue_home_is_used(struct queue_office *o, const struct queue_home *home)
{
    const struct partition_fsm *fsm = o->partition->fsm;

    if (home->kind == QUEUE_DEAD) {
        return partition_fsm_high_watermark(fsm) > partition_fsm_log_start(fsm);
    }
    return !home->stray || has_failure_report(o);
}

/* ---- losses and drops -------------------------------------------------------------------------------------------- */

/* Retention stops at the first open dead letter or waiting report. A queue that is yet to be opened has all records. */
void queue_retain(struct partition *p, int64_t *start)
{
    if (p->settings.unfinished == UNFINISHED_EXPIRE || MUTANT(ABSENT_LETTERS_EXPIRE)) {
        return;
    }
    queues_for_each (q, partition_fsm_queues(p->fsm)) {
        if ((q->kind == QUEUE_DEAD || q->kind == QUEUE_FAILED) && !queue_is_dormant(p->replica.shard, q)) {
            *start = MUTANT(FINISHED_RECORDS_HELD) ? 0 : MIN(*start, queue_start(q));
        }
    }
    if (shard_queues(p->replica.shard) == NULL) {
        return;
    }
    for (const struct queue_home *home = NULL; (home = queue_unopened_home(p, home)) != NULL;) {
        if (!home->stray) {
            *start = 0;
        }
    }
}

/* Other queues notice a missing record when its turn comes, but nothing takes dead letters by itself. */
void queue_verify_letters(struct queue_desk *d)
{
    const struct partition *p = d->office->partition;
    uint64_t extract = (uint64_t)p->index.extract.end + (uint64_t)p->index.extract.compacted + p->index.extract.erasure;
    struct queue_reader reader = {.office = d->office};
    const struct queue *q = d->queue;
    struct queue_change change;
    uint32_t i;

    if (extract != d->verified_extract) {
        d->verified_extract = extract;
        d->verified_offset = 0;
    }
    if (d->verified_offset >= p->index.extract.end) {
        return;
    }
    queue_change_init(&change, q->group, q->kind);
    for (i = queue_next(q, QUEUE_READY, queue_seek(q, d->verified_offset));
         i < q->n && change.command.n_runs < QUEUE_STEP_RECORDS && queue_read(&reader, q->items[i].offset);
         i = queue_next(q, QUEUE_READY, i + 1)) {
        if (!reader.found) {
            queue_change_mark(&change, q->items[i].offset, queue_missing_state(&reader, q->items[i].offset));
        }
    }
    if (desk_write(d, &change, JOB_TRIM, NULL) <= 0) {
        d->verified_offset = i < q->n ? q->items[i].offset : INT64_MAX;
    }
}

void queue_count_drop(bool rejected, struct queue_change *change)
{
    if (rejected) {
        change->command.rejected++;
    }
    change->command.dropped += !MUTANT(DROP_NOT_COUNTED);
}

/* The failures of a topic that finds no room still count for the group as a whole. */
void queue_count_failures(struct queue_desk *d, const char *topic, int64_t records)
{
    for (uint32_t i = 0; i < d->n_origins; i++) {
        if (strcmp(d->origins[i].topic, topic) == 0) {
            d->origins[i].failures += records;
            return;
        }
    }
    struct queue_origin *grown =
        d->n_origins < QUEUE_ORIGINS_MAX ? realloc(d->origins, (d->n_origins + 1) * sizeof *grown) : NULL;
    d->origins_full |= grown == NULL;
    if (grown != NULL) {
        d->origins = grown;
        (void)snprintf(grown[d->n_origins].topic, sizeof grown->topic, "%s", topic);
        grown[d->n_origins++].failures = records;
    }
}

/* A new leader reads the topics of the reports and letters that it finds, so that a trace can pass over the queue. */
void queue_find_origins(struct queue_desk *d)
{
    struct queue_reader reader = {.office = d->office};
    const struct queue *q = d->queue;
    struct letter letter;

    while (d->origins_end < q->next) {
        d->origins_end = queue_next_unfinished(q, d->origins_end);
        if (d->origins_end >= q->next || !queue_read(&reader, d->origins_end)) {
            return;
        }
        if (reader.found) {
            letter_read(q, &reader.record, &letter);
            queue_count_failures(d, letter.original.topic, 0);
        }
        d->origins_end++;
    }
}

uint64_t queue_lost_unadmitted(const struct partition *p, const struct queue *q)
{
    return (uint64_t)MAX(partition_fsm_log_start(p->fsm) - q->next, 0);
}

/* The request has the counts that the operator has seen, so later losses and drops still raise a warning. */
int queue_acknowledge(struct queue_desk *d, struct queue_op *op)
{
    const struct queue *q = d->queue;
    struct queue_change change;

    queue_change_init(&change, q->group, q->kind);
    change.command.acknowledged_lost =
        MIN((uint64_t)op->ask->offset, q->lost + queue_lost_unadmitted(d->office->partition, q));
    change.command.acknowledged_dropped = MIN(op->ask->dropped, q->dropped);
    return desk_write(d, &change, JOB_ANY, op);
}

/* ---- the description --------------------------------------------------------------------------------------------- */

/* @i is open or on its way to another topic, has failed, and was due @due_ms ago. */
static void count_failed(const struct queue *q, uint32_t i, int64_t due_ms, Cairn__Native__QueueStatus *s)
{
    if (q->kind == QUEUE_FAILED || !queue_is_open(q->states[i])) {
        s->overdue_ms = MAX(s->overdue_ms, due_ms);
    }
    s->retrying++;
    for (uint32_t k = q->items[i].follower; k != 0; k = q->items[k].follower) {
        s->retrying++;
    }
}

void queue_describe_account(const struct partition *p, const struct queue *q, Cairn__Native__QueueStatus *s)
{
    const struct shard_queues *shard = shard_queues(p->replica.shard);
    int64_t allowed_ms = shard == NULL ? 0 : LOCKS_PER_RETRY * (int64_t)queue_book_find(shard->book, q->group)->lock_ms;
    int64_t wall_ms = queue_wall_ms(p->replica.shard, env_now_ms(p->replica.shard->env));

    s->lost = q->lost + queue_lost_unadmitted(p, q);
    s->dropped = q->dropped;
    s->acknowledged_lost = q->acknowledged_lost;
    s->acknowledged_dropped = q->acknowledged_dropped;
    s->rejected = q->rejected;
    s->end_offset = partition_fsm_high_watermark(p->fsm);
    s->due_offset = q->next;
    s->failures_complete = q->desk != NULL && !q->desk->origins_full && q->desk->origins_end >= s->end_offset;
    for (uint32_t i = q->first; q->kind != QUEUE_DEAD && i < q->n; i++) {
        const struct queue_item *item = &q->items[i];
        int64_t due_ms = wall_ms - item->last_ms - item->delay_ms;

        if (q->states[i] == QUEUE_BEHIND && s->behind_offset == 0) {
            s->behind_offset = item->offset;
        }
        if (q->states[i] == QUEUE_DONE || q->states[i] == QUEUE_REMEMBERED || q->states[i] == QUEUE_BEHIND) {
            continue;
        }
        if (item->attempts > 0) {
            count_failed(q, i, due_ms, s);
        }
        if (queue_is_open(q->states[i]) && (item->attempts == 0 || due_ms > allowed_ms)) {
            s->due_offset = MIN(s->due_offset, item->offset);
        }
    }
}
