/* Decides whether a report in GROUP.failed only repeats an earlier one.
 *
 * Without a transaction, a member that crashes between its report and its commit reports the failure again, and that
 * must not cause a second retry. But the report of a record that fails again in a replay has the same bytes, and needs
 * a retry of its own. So a report is a repeat unless the group had committed past the record, or was reset, since the
 * earlier one. The group's coordinator knows both. While an earlier report still waits, its retry serves both anyway.
 *
 * The reports of one failure are items with consecutive keys, because the state machine drops a key that it has. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/queue/queue_office.h"
#include "proto/base/mutant.h"

#define REPORTS_MAX 1024u                        /* of one failure that are remembered */
#define ROUNDING_MS 1                            /* by which two nodes differ even if their clocks agree */
#define RESUME_AGAIN_MS (QUEUE_RESUME_MS + 5000) /* by then the hub has given up */

static void at_hub(struct env_message *message)
{
    struct queue_resume *resume = container_of(message, struct queue_resume, message);

    resume->carrier.find_resume(resume->carrier.data, resume);
}

static void ask_coordinator(struct queue_desk *d, const struct letter_place *place)
{
    struct queue_office *o = d->office;
    struct queue_resume *resume = o->now_ms >= d->resume_until_ms ? malloc(sizeof *resume) : NULL;

    if (resume != NULL) {
        *resume = (struct queue_resume){.carrier = shard_queues(o->shard)->carrier,
                                        .message.run = at_hub,
                                        .raft_group = o->partition->replica.id,
                                        .end = queue_readable_end(d),
                                        .partition = (uint32_t)place->partition};
        memcpy(resume->group, d->queue->group, sizeof resume->group);
        memcpy(resume->topic, place->topic, sizeof resume->topic);
        d->resume_until_ms = o->now_ms + RESUME_AGAIN_MS;
        env_post(o->shard->set->env, &resume->message);
    }
    office_wake_at(o, d->resume_until_ms > o->now_ms ? d->resume_until_ms : o->now_ms + QUEUE_RETRY_MS);
}

int queue_resumed(struct queue_desk *d, const struct queue_op *op)
{
    d->resume = *op->resume;
    d->resume_until_ms = 0;
    return 0;
}

/* A member commits right after its report, so the coordinator may already have commits that are later than @again_ms.
 */
static bool was_committed(const struct queue_resume *known, int64_t offset, int64_t before_ms, int64_t again_ms)
{
    int64_t end_ms = MUTANT(REPLAY_LATER_COMMIT_COUNTS) ? INT64_MAX : again_ms - ROUNDING_MS;

    return commit_history_passed(&known->history, offset, before_ms - ROUNDING_MS, end_ms);
}

void queue_sight_reports(struct queue_desk *d)
{
    if (d->sighted_end <= d->queue->next) {
        d->sighted_end = queue_readable_end(d);
        d->sighted_ms = office_wall_ms(d->office);
    }
}

/* The time of entries never goes back. After a leader whose clock was ahead, it is therefore later than the arrival of
 * a report, and than the commit that follows the report. */
static int64_t arrival_ms(const struct queue_desk *d, const struct queue_item *item)
{
    int64_t seen_ms = item->offset < d->sighted_end ? d->sighted_ms : office_wall_ms(d->office);

    return MUTANT(REPORT_DATED_IN_FUTURE) ? item->last_ms : MIN(item->last_ms, seen_ms);
}

static bool is_same_topic(const struct queue_desk *d, const struct letter_place *place, int64_t before_ms,
                          int64_t again_ms)
{
    const struct letter report = {.original = *place};
    struct letter_topic before = letter_topic(office_origins(d->office), &report, before_ms);
    struct letter_topic again = letter_topic(office_origins(d->office), &report, again_ms);

    return uuid_equal(&before.origin_id, &again.origin_id);
}

/* The newest earlier report is from @before_ms. */
static int classify_with_hub(struct queue_desk *d, const struct letter_place *place, int64_t before_ms, bool waits,
                             const struct queue_item *item)
{
    const struct queue_resume *known = &d->resume;

    if (MUTANT(REPLAY_TAKEN_FOR_REPEAT)) {
        return REPORT_REPEATED;
    }
    if (!waits && known->reset_ms > before_ms) { /* so one answer is enough for a whole replay */
        return REPORT_NEW;
    }
    if (item->offset >= known->end || known->partition != (uint32_t)place->partition ||
        strcmp(known->topic, place->topic) != 0) {
        ask_coordinator(d, place);
        return QUEUE_LATER;
    }
    if (!waits && was_committed(known, place->offset, before_ms, arrival_ms(d, item))) {
        return REPORT_NEW;
    }
    return is_same_topic(d, place, before_ms, item->last_ms) ? REPORT_REPEATED : REPORT_NEW;
}

static bool has_key(const struct queue_change *change, uint64_t key)
{
    for (size_t i = 0; i < change->command.n_runs; i++) {
        if (change->command.runs[i]->key == key) {
            return true;
        }
    }
    return false;
}

int queue_classify_report(struct queue_desk *d, const struct letter *letter, const struct queue_change *admitted,
                          struct queue_item *item)
{
    const struct queue *q = d->queue;
    int64_t before_ms = 0;
    bool waits = false;
    uint32_t n = 0;

    for (; letter->failure != 0 && n < REPORTS_MAX && !MUTANT(FAILURE_RETRIED_TWICE); n++) {
        uint32_t i = queue_find_key(q, letter->failure + n);
        if (i == q->n) {
            break;
        }
        /* A retry that is being moved may have been processed already. */
        waits = waits || queue_is_open(q->states[i]) || q->states[i] == QUEUE_LEAVING;
        before_ms = q->items[i].last_ms > before_ms ? q->items[i].last_ms : before_ms;
    }
    item->key = n < REPORTS_MAX ? letter->failure + n : 0;
    if (n == 0) {
        return REPORT_NEW;
    }
    if (item->key != 0 && has_key(admitted, item->key)) {
        return QUEUE_LATER; /* it depends on a report of this step */
    }
    int report = classify_with_hub(d, &letter->failed_at, before_ms, waits, item);
    if (report == REPORT_REPEATED && q->counts[QUEUE_REMEMBERED] >= 2 * QUEUE_REMEMBERED_MAX) {
        item->key = 0; /* only the end of a move forgets old reports */
    }
    return report;
}
