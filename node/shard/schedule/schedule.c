/* The life of a partition's delivery: it begins and ends with the leadership, and limits what producers may add. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/schedule/schedule_record.h"
#include "node/shard/schedule/schedule_internal.h"
#include "proto/base/mutant.h"

#define UNSCHEDULED_REPORTED_MS (24 * UINT64_C(3600000)) /* timers may be rare, and their loss is silent */

void schedule_wake_at(struct schedule *s, uint64_t ms)
{
    s->wake_ms = ms < s->wake_ms ? ms : s->wake_ms;
}

int64_t schedule_time_ms(const struct shard *shard)
{
    return MUTANT(SCHEDULE_BY_OWN_CLOCK) ? env_wall_ms(shard->env) : shard_median_time_ms(shard);
}

const struct schedule_route *schedule_route(const struct partition *p)
{
    const struct shard_queues *queues = shard_queues(p->replica.shard);

    return queues == NULL ? NULL : schedule_routes_find(queues->book->schedules, p->replica.id);
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

static void on_timer(struct timer *timer)
{
    replica_mark_dirty(&container_of(timer, struct schedule, timer)->partition->replica);
}

/* The list of struct schedule that wait for their callbacks. NULL: this shard has never delivered. */
static struct list *closing_of(const struct shard *shard)
{
    return shard_partitions(shard)->features[FEATURE_SCHEDULE];
}

/* NULL: out of memory. */
static struct schedule *open_schedule(struct partition *p)
{
    struct shard *shard = p->replica.shard;

    if (closing_of(shard) == NULL) {
        struct list *closing = malloc(sizeof *closing);
        if (closing == NULL) {
            return NULL;
        }
        list_init(closing);
        shard_partitions(shard)->features[FEATURE_SCHEDULE] = closing;
    }
    struct schedule *s = calloc(1, sizeof *s);
    if (s == NULL) {
        return NULL;
    }
    s->partition = p;
    s->shard = shard;
    s->seed = env_random(shard->env);
    s->partitioner = p->settings.schedule.partitioner;
    s->index.pool = s->move.keys.pool = shard->set->pool;
    s->reader.schedule = s->move.reader.schedule = s;
    s->must_reload = true;
    timer_init(&s->timer, on_timer);
    atomic_fetch_add_explicit(&shard->set->schedule_indexes, 1, memory_order_relaxed);
    p->features[FEATURE_SCHEDULE] = s;
    return s;
}

static void free_schedule(struct schedule *s)
{
    list_remove(&s->link);
    schedule_reader_release(&s->reader);
    schedule_move_reset(&s->move);
    free(s);
}

void schedule_called_back(struct schedule *s)
{
    if (s->partition != NULL) {
        replica_mark_dirty(&s->partition->replica);
    } else if (s->n_proposals == 0 && s->reader.state != READER_BUSY && s->move.reader.state != READER_BUSY) {
        free_schedule(s);
    }
}

static void close_schedule(struct partition *p)
{
    struct schedule *s = schedule_of(p);

    if (s == NULL) {
        return;
    }
    env_timer_stop(s->shard->env, &s->timer);
    schedule_index_clear(&s->index);
    schedule_count_memory(s);
    atomic_fetch_sub_explicit(&s->shard->set->schedule_indexes, 1, memory_order_relaxed);
    p->features[FEATURE_SCHEDULE] = NULL;
    s->partition = NULL;
    list_push_back(closing_of(s->shard), &s->link);
    schedule_called_back(s);
}

/* After a crash (simulation), the callbacks never come. */
static void free_shard(struct shard *shard)
{
    struct list *closing = closing_of(shard);

    if (closing == NULL) {
        return;
    }
    list_for_each_safe (pos, closing) {
        free_schedule(list_entry(pos, struct schedule, link));
    }
    free(closing);
}

/* ---- proposals --------------------------------------------------------------------------------------------------- */

static void proposal_ended(struct schedule *s, int status)
{
    struct partition *p = s->partition;

    assert(s->n_proposals > 0);
    s->n_proposals--;
    schedule_called_back(s);
    if (status != 0 && p != NULL) {
        close_schedule(p); /* all proposals fail together, and only the log tells what became of them */
    }
}

static void command_done(struct group_proposal *proposal, int status)
{
    proposal_ended(container_of(proposal, struct schedule, command), status);
}

static void tombstones_done(struct group_proposal *proposal, int status)
{
    proposal_ended(container_of(proposal, struct schedule, tombstones), status);
}

bool schedule_propose(struct schedule *s, struct group_proposal *proposal, struct entry *entry)
{
    *proposal =
        (struct group_proposal){.entry = entry, .done = proposal == &s->command ? command_done : tombstones_done};
    if (entry == NULL || group_propose(s->partition->replica.group, proposal) != 0) {
        entry_release(entry);
        schedule_wake_at(s, s->now_ms + SCHEDULE_RETRY_MS);
        return false;
    }
    s->n_proposals++;
    return true;
}

/* ---- a turn ------------------------------------------------------------------------------------------------------ */

/* A standby and a topic that is being restored are not frozen, but they are not ours to write either. */
static bool delivers(const struct partition *p)
{
    return p->settings.schedule.enabled && partition_check_leading(p) == 0 && !p->settings.topic_deleted &&
           (queue_check_writer(p) == 0 || MUTANT(SCHEDULE_STANDBY_DELIVERS));
}

static void work(struct schedule *s)
{
    const struct queue *q = schedule_queue(s->partition);

    schedule_scan(s);
    if (s->n_proposals > 0) {
        return;
    }
    if (s->shard->paused) {
        s->partition->replica.awaits_resume = true;
    } else if (s->now_ms < s->again_ms) {
        schedule_wake_at(s, s->again_ms);
    } else if (q != NULL && q->move != 0) {
        schedule_move(s, q);
    } else {
        schedule_plan(s);
    }
}

static void on_wake(struct partition *p)
{
    struct schedule *s = schedule_of(p);

    if (s != NULL) {
        s->holds_producers = false;
    }
    if (!delivers(p)) {
        if (s != NULL && s->n_proposals == 0) { /* or a successor in the same term would not know of them */
            close_schedule(p);
        }
        return;
    }
    s = s != NULL ? s : open_schedule(p);
    if (s == NULL) {
        return; /* the next check of compaction wakes it again */
    }
    s->now_ms = env_now_ms(s->shard->env);
    s->wake_ms = UINT64_MAX;
    work(s);
    if (schedule_of(p) != s) {
        return; /* the replica has failed */
    }
    env_timer_stop(s->shard->env, &s->timer);
    if (s->wake_ms != UINT64_MAX) {
        env_timer_start(s->shard->env, &s->timer, s->wake_ms > s->now_ms ? s->wake_ms - s->now_ms : 1);
    }
}

static void wake_if_leading(struct partition *p)
{
    if (p->settings.schedule.enabled && p->replica.ready) {
        replica_mark_dirty(&p->replica);
    }
}

static int on_applied(struct partition *p, const struct entry *entry)
{
    wake_if_leading(p);
    return 0;
}

static void on_leadership(struct partition *p, const struct replica_leadership *before)
{
    if (!p->replica.ready || before->term != p->replica.term) {
        close_schedule(p);
    }
    wake_if_leading(p);
}

/* A scan that has read a record must still find the tombstone that cancels it. */
static void on_expire(const struct partition *p, int64_t *end)
{
    if (schedule_of(p) != NULL && schedule_of(p)->position < *end) {
        *end = partition_fsm_marks(p->fsm)->expired;
    }
}

/* ---- producers --------------------------------------------------------------------------------------------------- */

static int on_admit(const struct partition *p)
{
    return schedule_of(p) != NULL && schedule_of(p)->holds_producers ? FEATURE_HOLDS : 0;
}

static int on_accept(const struct partition *p, struct partition_produce *produce)
{
    const struct schedule *s = schedule_of(p);
    uint64_t added = produce->schedule.n_values;

    if (added == 0) {
        return 0;
    }
    added += s == NULL ? 0 : s->unscanned;
    uint64_t pending = added + (s == NULL ? 0 : s->index.n + (s->move.left_index ? s->move.keys.n : 0));
    if (pending > produce->rules.schedule.pending_max) {
        (void)snprintf(produce->text, ERRMSG_SIZE,
                       "the partition is full, because schedule.max.pending is %" PRIu32
                       ": raise it, or wait for deliveries. Batches of only tombstones are accepted" SCHEDULE_DETAILS
                       "batch would make up to %" PRIu64 " records pending",
                       produce->rules.schedule.pending_max, pending);
    } else if ((s != NULL && s->slice_bits > 0) || schedule_memory_is_full(p)) {
        (void)snprintf(produce->text, ERRMSG_SIZE,
                       "pending scheduled records fill their third of memory.max.bytes on node %" PRIu32
                       ": raise it, or wait for deliveries. Batches of only tombstones are accepted",
                       p->replica.shard->set->node);
    } else {
        return 0;
    }
    p->replica.shard->stats.schedule_refused++;
    return ERR_QUEUE_FULL;
}

static int on_proposed(struct partition *p, const struct partition_produce *produce)
{
    if (schedule_of(p) != NULL) {
        schedule_of(p)->unscanned += produce->schedule.n_values;
    }
    if (produce->inspection.facts.has_deliver_at && !produce->rules.schedule.enabled) {
        p->unscheduled_until_ms = env_now_ms(p->replica.shard->env) + UNSCHEDULED_REPORTED_MS;
    }
    return 0;
}

const struct partition_feature schedule_feature = {
    .applied = on_applied,
    .replacing = close_schedule,
    .leadership = on_leadership,
    .wake = on_wake,
    .expire = on_expire,
    .free = close_schedule,
    .free_shard = free_shard,
    .admit = on_admit,
    .accept = on_accept,
    .proposed = on_proposed,
};
