/* Decides whether a report in GROUP.failed only repeats an earlier one.
 *
 * Without a transaction, a member that crashes between its report and its commit reports the failure again, and that
 * must not cause a second retry. But the report of a record that fails again in a replay has the same bytes, and needs
 * a retry of its own. While an earlier report still waits, its retry serves both. Otherwise only the group's
 * coordinator can tell them apart, and a report counts as new unless that shows a crash: a second retry is better than
 * none. A report is new too if the earlier one may be about a deleted topic of the same name.
 *
 * The reports of one failure are items with consecutive keys, because the state machine drops a key that it has. */
#include <stdlib.h>
#include <string.h>

#include "node/shard/queue/queue_office.h"
#include "proto/base/mutant.h"

#define REPORTS_MAX 1024u /* of one failure that are remembered */
#define CLOCKS_MS 20      /* nodes agree on the time only so well */
/* A group that has committed nothing for so long after a report may keep its offsets elsewhere. */
#define FIRST_COMMIT_MS 600000
#define RESUME_AGAIN_MS (QUEUE_RESUME_MS + 10000) /* by then the hub has given up */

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

/* Whether the record at @offset has come again because a member took over before it was committed. It was reported at
 * @before_ms, and again at @again_ms. */
static bool follows_crash(const struct consumer_resume *r, int64_t offset, int64_t before_ms, int64_t again_ms)
{
    if (r->rewound_ms > before_ms || r->joined_ms <= before_ms + CLOCKS_MS) {
        return false; /* a reset, or the same members have sought back */
    }
    if (r->offset > offset || (r->next_offset > offset && r->next_ms + CLOCKS_MS < again_ms)) {
        return false; /* it was committed before it came again, so a member has sought back */
    }
    return r->offset >= 0 || again_ms - before_ms < FIRST_COMMIT_MS;
}

/* The newest earlier report is from @before_ms. */
static int classify_with_hub(struct queue_desk *d, const struct letter_place *place, int64_t before_ms, bool waits,
                             const struct queue_item *item)
{
    const struct queue_resume *known = &d->resume;

    if (MUTANT(REPLAY_TAKEN_FOR_REPEAT)) {
        return REPORT_REPEATED;
    }
    if (!waits && known->found.rewound_ms > before_ms) { /* so one answer is enough for a whole replay */
        return REPORT_NEW;
    }
    if (item->offset >= known->end || known->partition != (uint32_t)place->partition ||
        strcmp(known->topic, place->topic) != 0) {
        ask_coordinator(d, place);
        return QUEUE_LATER;
    }
    bool repeats = waits || follows_crash(&known->found, place->offset, before_ms, item->last_ms);
    return repeats && before_ms >= known->since_ms ? REPORT_REPEATED : REPORT_NEW;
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
    int report = waits ? REPORT_REPEATED : REPORT_NEW;
    if (item->key != 0 && letter->failed_at.topic[0] != '\0' &&
        (!waits || shard_queues(d->office->shard)->has_reused_names)) {
        report = classify_with_hub(d, &letter->failed_at, before_ms, waits, item);
    }
    if (report == REPORT_REPEATED && q->counts[QUEUE_REMEMBERED] >= 2 * QUEUE_REMEMBERED_MAX) {
        item->key = 0; /* only the end of a move forgets old reports */
    }
    return report;
}
