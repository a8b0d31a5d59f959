/* What a leader does for a queue by itself: it admits new records, ends locks and delays, and counts what is lost. */
#include <assert.h>
#include <sys/param.h>
#include <xxhash.h>

#include "node/shard/partition/partition_tiered.h"
#include "node/shard/queue/queue_office.h"
#include "proto/base/mutant.h"

#define SWEEP_ITEMS_PER_MS 1000u /* a sweep looks at all that wait, so long queues are swept less often */
#define EXPIRIES_REPORTED 3      /* one or two are a member that hung, or whose deliveries were still too large */
#define EXPIRIES_KEPT_MS 900000u /* after the lock's duration */
#define INHERITED_LOCK_MS 10000u /* for a member to find the new leader; libcairn renews its locks every second */

/* ---- time -------------------------------------------------------------------------------------------------------- */

void queue_time(struct queue_desk *d, uint32_t i, enum queue_state state, uint64_t ms)
{
    uint64_t until_ms = d->office->now_ms + ms;

    assert(state == QUEUE_LOCKED || state == QUEUE_DELAYED);
    assert(queue_is_open(d->queue->states[i]) && d->queue->states[i] != QUEUE_BEHIND);
    queue_set(d->queue, i, state);
    d->queue->items[i].until_ms = until_ms;
    d->sweep_ms = until_ms < d->sweep_ms ? until_ms : d->sweep_ms;
}

static uint32_t left_of(uint32_t ms, const struct queue_item *item)
{
    return ms - MIN(ms, item->inherited_s * 1000u);
}

static void store_inherited(const struct queue_item *item, uint16_t seconds, struct queue_change *change)
{
    const struct queue_item same_lock = {.offset = item->offset, .lock = item->lock, .inherited_s = seconds};

    queue_change_add(change, &same_lock, QUEUE_READY);
}

void queue_extend_lock(struct queue_desk *d, uint32_t i, struct queue_change *change)
{
    const struct queue_item *item = &d->queue->items[i];

    if (d->rules->renews) {
        queue_time(d, i, QUEUE_LOCKED, d->rules->lock_ms);
        if (item->lock != 0 && item->inherited_s > 0) {
            store_inherited(item, 0, change);
        }
    } else if (item->holder == 0) {
        queue_time(d, i, QUEUE_LOCKED, left_of(d->rules->lock_ms, item));
        store_inherited(item, MAX(item->inherited_s, 1), change);
    }
}

/* Commits each second for which an inherited lock has lasted, so that the next leader continues the count. In a group
 * that allows no renewals, the count also goes on after the member has claimed the lock. */
static void age_inherited_locks(struct queue_desk *d)
{
    struct queue *q = d->queue;
    struct queue_change change;

    queue_change_init(&change, q->group, q->kind);
    queue_for_each (i, q, QUEUE_LOCKED) {
        const struct queue_item *item = &q->items[i];
        bool counts = item->holder == 0 || (!d->rules->renews && item->inherited_s > 0);
        if (item->lock != 0 && counts && !MUTANT(DEADLINE_RESTARTS_LOCK)) {
            store_inherited(item, item->inherited_s + 1, &change);
        }
    }
    d->age_locks_ms = desk_write(d, &change, JOB_ANY, NULL) != 0 ? d->office->now_ms + 1000 : 0;
}

/* The member may have died, or may never have got the response. So the lock is short, and its expiry costs nothing. */
void queue_inherit_locks(struct queue_desk *d)
{
    struct queue *q = d->queue;

    for (uint32_t i = q->first; i < q->n; i++) {
        if (q->items[i].lock != 0 && !MUTANT(LOCKS_NOT_INHERITED)) {
            q->items[i].holder = 0;
            q->items[i].begun = false;
            uint32_t wait_ms = d->rules->renews ? left_of(INHERITED_LOCK_MS, &q->items[i]) : INHERITED_LOCK_MS;
            queue_time(d, i, QUEUE_LOCKED, MIN(left_of(d->rules->lock_ms, &q->items[i]), wait_ms));
            d->age_locks_ms = d->office->now_ms + 1000;
        } else if (q->states[i] == QUEUE_RELEASED && MUTANT(NEW_LEADER_ENDS_DELAYS)) {
            queue_set(q, i, QUEUE_READY);
        }
    }
}

/* The wall clock only says how much of a delay has passed before its failure was committed, or under earlier leaders.
 * A wrong one cannot prolong it, and a jump ahead during this leadership does not count. */
static void begin_delays(struct queue_desk *d)
{
    int64_t ahead_ms = office_wall_ms(d->office) - (int64_t)d->office->now_ms;

    d->least_ahead_ms = MUTANT(CLOCK_JUMP_ENDS_DELAY) ? ahead_ms : MIN(d->least_ahead_ms, ahead_ms);
    queue_for_each (i, d->queue, QUEUE_RELEASED) {
        const struct queue_item *item = &d->queue->items[i];
        int64_t passed_ms = d->least_ahead_ms + (int64_t)d->office->now_ms - item->last_ms;
        passed_ms = passed_ms < 0 ? 0 : passed_ms > item->delay_ms ? item->delay_ms : passed_ms;
        queue_time(d, i, QUEUE_DELAYED, MUTANT(RETRY_WITHOUT_DELAY) ? 0 : item->delay_ms - (uint64_t)passed_ms);
    }
}

static bool is_over(struct queue_desk *d, uint32_t i)
{
    uint64_t until_ms = d->queue->items[i].until_ms;

    if (until_ms > d->office->now_ms && until_ms < d->sweep_ms) {
        d->sweep_ms = until_ms;
    }
    return until_ms <= d->office->now_ms;
}

static bool expiries_are_recent(const struct queue_desk *d, uint64_t now_ms)
{
    return now_ms - d->expiries.last_ms < (uint64_t)d->expiries.lock_ms + EXPIRIES_KEPT_MS;
}

bool queue_locks_keep_expiring(const struct queue_desk *d, uint64_t now_ms)
{
    return d->expiries.count >= EXPIRIES_REPORTED && expiries_are_recent(d, now_ms);
}

/* A member that dies closes its connection, and that releases its locks. So these members are still there. */
static void count_expiry(struct queue_desk *d)
{
    uint64_t now_ms = d->office->now_ms;

    if (!expiries_are_recent(d, now_ms)) {
        d->expiries.count = 0;
    }
    if (d->expiries.count == 0 || now_ms - d->expiries.last_ms >= d->rules->lock_ms / 2) {
        d->expiries.count++;
        d->expiries.last_ms = now_ms;
    }
}

static void sweep(struct queue_desk *d)
{
    struct queue *q = d->queue;
    uint64_t soonest_ms = d->office->now_ms + q->counts[QUEUE_DELAYED] / SWEEP_ITEMS_PER_MS;
    struct queue_change change;

    d->sweep_ms = UINT64_MAX;
    queue_for_each (i, q, QUEUE_DELAYED) {
        if (is_over(d, i)) {
            queue_set(q, i, QUEUE_READY);
        }
    }
    queue_change_init(&change, q->group, q->kind);
    queue_for_each (i, q, QUEUE_LOCKED) {
        if (is_over(d, i)) {
            queue_expire_lock(d, i, &change);
            if (q->items[i].begun) {
                count_expiry(d);
            }
        }
    }
    if (desk_write(d, &change, JOB_ANY, NULL) > 0) {
        d->sweep_ms = d->office->now_ms + QUEUE_RETRY_MS;
    }
    d->sweep_ms = d->sweep_ms > soonest_ms ? d->sweep_ms : soonest_ms;
}

/* A record that a member or a move has is not lost yet. What compaction removes is noticed when its turn comes. */
static void trim(struct queue_desk *d, int64_t log_start)
{
    struct queue *q = d->queue;
    struct queue_change change;

    queue_change_init(&change, q->group, q->kind);
    for (uint32_t i = q->first; i < q->n && q->items[i].offset < log_start; i++) {
        enum queue_state state = q->states[i];
        if (state == QUEUE_LOCKED || state == QUEUE_CHANGING || change.command.n_runs == QUEUE_STEP_RECORDS) {
            break;
        }
        if (queue_is_open(state) || state == QUEUE_LEAVING) {
            queue_change_mark(&change, q->items[i].offset, QUEUE_LOST);
        }
    }
    desk_write(d, &change, JOB_TRIM, NULL);
}

void queue_tend(struct queue_desk *d)
{
    if (d->expiries.lock_ms != d->rules->lock_ms) {
        d->expiries = (struct queue_expiries){.lock_ms = d->rules->lock_ms};
    }
    begin_delays(d);
    if (d->office->now_ms >= d->sweep_ms) {
        sweep(d);
    }
    if (d->age_locks_ms != 0 && d->office->now_ms >= d->age_locks_ms) {
        age_inherited_locks(d);
    }
    if (d->age_locks_ms != 0) {
        office_wake_at(d->office, d->age_locks_ms);
    }
    if (!d->busy[JOB_TRIM]) {
        trim(d, partition_fsm_log_start(d->office->partition->fsm));
    }
    if (!d->busy[JOB_TRIM] && d->queue->kind == QUEUE_DEAD) {
        queue_verify_letters(d);
    }
    queue_poll_reservations(d);
    if (d->queue->kind == QUEUE_FAILED) {
        queue_sight_reports(d);
    }
    if (d->queue->kind == QUEUE_FAILED || d->queue->kind == QUEUE_DEAD) {
        queue_find_origins(d);
    }
}

/* ---- new records ------------------------------------------------------------------------------------------------- */

static bool wants_committed(const struct queue_desk *d)
{
    return d->queue->kind != QUEUE_SHARE || d->rules->committed;
}

int64_t queue_readable_end(const struct queue_desk *d)
{
    const struct partition_fsm *fsm = d->office->partition->fsm;

    if (partition_is_held(d->office->partition) && d->queue->kind == QUEUE_SHARE && !MUTANT(ORDER_SHARE_GROUP_READS)) {
        return 0;
    }
    return wants_committed(d) ? partition_fsm_last_stable(fsm) : partition_fsm_high_watermark(fsm);
}

bool queue_can_admit(const struct queue_desk *d)
{
    return d->queue->next < queue_readable_end(d) && queue_unfinished(d->queue) < d->rules->unfinished_max;
}

/* False: not now; the partition will be woken. */
static bool admit_failure(struct queue_desk *d, const struct queue_reader *r, struct queue_change *change)
{
    struct queue_item item = {.offset = r->record.offset, .first_ms = r->entry->time_ms, .last_ms = r->entry->time_ms};
    struct letter letter;
    int report;
    bool dies;

    letter_read(d->queue, &r->record, &letter);
    /* A transaction never repeats a report. If the same place comes again, the group reads it anew on purpose. */
    report = record_batch_is_transactional(&r->iter.batch) ? REPORT_NEW : queue_classify_report(d, &letter, change, &item);
    item.attempts = letter.attempts + 1;
    if (report == REPORT_NEW) {
        dies = letter.final || letter.bare || item.attempts >= d->rules->attempts;
        item.delay_ms = dies ? 0 : queue_backoff_ms(d->rules, item.attempts);
        queue_change_add(change, &item, dies ? QUEUE_LEAVING : QUEUE_READY);
        queue_count_failures(d, letter.original.topic, letter.attempts == 0);
    } else if (report == REPORT_REPEATED && item.key != 0) {
        queue_change_add(change, &item, QUEUE_REMEMBERED);
    }
    return report != QUEUE_LATER;
}

uint64_t queue_key_hash(const struct queue *q, const uint8_t *key, size_t size)
{
    return XXH3_64bits_withSeed(key, size, q->epoch);
}

static void admit_record(const struct queue_desk *d, const struct queue_reader *r, struct queue_change *change)
{
    struct queue_item item = {.offset = r->record.offset};

    if (d->rules->ordered_by_partition) {
        item.key = QUEUE_KEY_ALL;
    } else if (d->rules->ordered && r->record.key_length >= 0) {
        item.key = queue_key_hash(d->queue, r->record.key, (size_t)r->record.key_length);
    }
    queue_change_add(change, &item, QUEUE_READY);
}

static void admit_letter(struct queue_desk *d, const struct queue_reader *r, struct queue_change *change)
{
    struct letter letter;

    letter_read(d->queue, &r->record, &letter);
    if (letter.ours) { /* groups may share the topic */
        queue_change_mark(change, r->record.offset, QUEUE_READY);
        queue_count_failures(d, letter.original.topic, d->queue->external);
    }
}

/* Dead letters are admitted when they arrive, so that the group's account has their exact number. */
static bool wants_records(const struct queue_desk *d)
{
    if (d->queue->kind == QUEUE_SHARE) {
        return d->hungry;
    }
    if (queue_check_writer(d->office->partition) != 0) {
        return false; /* until the promotion, the source looks after these records */
    }
    if (d->queue->kind == QUEUE_DEAD) {
        return !queue_is_dormant(d->office->shard, d->queue);
    }
    return d->queue->kind == QUEUE_FAILED && d->rules->failed.n > 0;
}

void queue_admit(struct queue_desk *d)
{
    struct queue *q = d->queue;
    struct queue_reader reader = {.office = d->office, .whole_batches = true}; /* or members could not get it */
    int64_t log_start = partition_fsm_log_start(d->office->partition->fsm);
    struct queue_change change;
    int64_t at = q->next;
    int64_t end = queue_readable_end(d);
    uint32_t room;

    if (!wants_records(d) || d->busy[JOB_ADMIT] || !queue_can_admit(d)) {
        return;
    }
    room = d->rules->unfinished_max - queue_unfinished(q);
    room = room < QUEUE_STEP_RECORDS ? room : QUEUE_STEP_RECORDS;
    queue_change_init(&change, q->group, q->kind);
    change.command.lost = at < log_start ? (uint64_t)(log_start - at) : 0;
    for (; at < end && room > 0 && queue_read(&reader, at); at = reader.next) {
        if (reader.found && !(reader.aborted && wants_committed(d))) {
            if (q->kind == QUEUE_SHARE) {
                admit_record(d, &reader, &change);
            } else if (q->kind == QUEUE_DEAD) {
                admit_letter(d, &reader, &change);
            } else if (!admit_failure(d, &reader, &change)) {
                break;
            }
            room--;
        } else if (reader.given_up) {
            change.command.lost += (uint64_t)(reader.next - at);
        }
    }
    if (q->kind != QUEUE_SHARE && d->origins_end >= q->next) {
        d->origins_end = at;
    }
    change.command.next = at;
    d->hungry = desk_write(d, &change, JOB_ADMIT, NULL) != QUEUE_PROPOSED;
}
