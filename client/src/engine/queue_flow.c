/* Which jobs may begin, and how many records are fetched ahead of the program.
 *
 * The order of keys needs nothing here: a leader delivers a record only when the previous one of its key is finished.
 * So every ready job can begin, and the backlog of a hot key waits in the log.
 *
 * A job begins only if it can be expected to finish: its lock is valid by the clock, and results are being written. As
 * soon as a result takes longer than usual, the jobs that wait for theirs count against the concurrency, as suspended
 * jobs always do. So an outage affects little more than the jobs that were running, and a fast handler still need not
 * wait for each write.
 *
 * A crash costs an attempt of each record that the member holds. The leader marks the records that have been through
 * several crashes, and counts their attempt only once the member announces that it begins them. These suspects run in
 * small sets, with nothing beside them, until the one that causes the crashes fails alone. */
#include <sys/param.h>

#include "client/src/engine/queue_internal.h"
#include "proto/base/mutant.h"

#define WORKER_AHEAD_MS 250               /* of work; a worker also fetches for each job that it could begin now */
#define WORKER_WAIT_MAX_NS (2 * NS_PER_S) /* then a ready job is returned, because another worker may be idle */
#define ISOLATION_MAX_NS (30 * NS_PER_S)  /* a longer job no longer keeps others from running */
#define INHERITED_LOCK_NS (10 * NS_PER_S) /* a new leader keeps a stored lock only so long without a renewal */

/* ---- the program's speed ----------------------------------------------------------------------------------------- */

static void count_job(struct queue_pace *pace)
{
    pace->jobs++;
    pace->per_second = MAX(pace->per_second, pace->jobs);
}

void queue_flow_count_end(struct engine_queue *q)
{
    if (q->concurrency > 0) {
        count_job(&q->pace);
    }
}

/* A queue's program may take its jobs in bursts. Only a period in which it got all that it asked for shows its speed.
 */
static void end_period(struct engine_queue *q)
{
    struct queue_pace next = {.period_end_ns = q->now_ns + NS_PER_S, .per_second = q->pace.per_second};

    if (q->concurrency > 0 || (q->pace.jobs > 0 && !q->pace.ran_dry)) {
        next.per_second = q->pace.jobs;
    }
    q->pace = next;
}

uint32_t queue_free_slots(const struct engine_queue *q)
{
    uint32_t used = q->counts[JOB_RUNNING];

    if (q->counts[JOB_SUSPENDED] > 0 && !MUTANT(OUTAGE_WITHOUT_BACKOFF)) {
        used += q->counts[JOB_SUSPENDED];
    }
    if (!queue_results_are_prompt(q)) {
        used += q->counts[JOB_WRITING];
    }
    if (used >= q->concurrency && queue_may_probe(q)) {
        return 1;
    }
    return q->concurrency - MIN(used, q->concurrency);
}

uint32_t queue_flow_room(const struct queue_node *node)
{
    const struct engine_queue *q = node->queue;
    uint64_t wanted = q->pace.per_second;

    if (queue_is_stalled(q)) {
        wanted = queue_may_probe(q) && q->counts[JOB_READY] == 0 ? queue_probe_reach(q) : 0;
    } else if (q->concurrency > 0) {
        wanted = queue_free_slots(q) + wanted * WORKER_AHEAD_MS / 1000;
    }
    if (q->counts[JOB_READY] >= wanted || node->jobs >= q->max_jobs || q->waiting_bytes >= QUEUE_WAITING_MAX_BYTES) {
        return 0;
    }
    uint32_t room = (uint32_t)MIN(wanted - q->counts[JOB_READY], q->max_jobs - node->jobs);

    /* Each fetch costs a commit, so a worker waits until half of its prefetched jobs are used up. A queue's program
     * may take all that are ready as one batch, which would then stay half empty. */
    return q->concurrency == 0 || room >= q->counts[JOB_READY] ? room : 0;
}

/* ---- jobs that wait too long ------------------------------------------------------------------------------------- */

static bool is_paused(const struct engine_queue *q)
{
    return q->now_ns < q->paused_until_ns;
}

bool queue_flow_lock_is_valid(const struct job *job)
{
    const struct engine_queue *q = job->queue;

    return q->now_ns - job->renewed_ns <= MIN(q->lock_ns, INHERITED_LOCK_NS);
}

static bool has_waited_too_long(const struct job *job)
{
    const struct engine_queue *q = job->queue;

    if (!queue_flow_lock_is_valid(job)) {
        return true;
    }
    if (q->concurrency > 0 && q->now_ns - job->since_ns > WORKER_WAIT_MAX_NS &&
        (job->state == JOB_READY || is_paused(q))) {
        return true;
    }
    if (job->state == JOB_READY && queue_is_stalled(q) && q->now_ns < q->probes.next_ns) {
        return true; /* another worker may be able to run it */
    }
    /* Before the expiry costs an attempt. */
    return q->now_ns - job->fetched_ns >= q->max_hold_ms * NS_PER_MS && q->now_ns - job->renewed_ns > q->lock_ns / 2;
}

void queue_flow_tick(struct engine_queue *q)
{
    if (q->now_ns >= q->pace.period_end_ns) {
        end_period(q);
    }
    for (int state = 0; state < JOB_RUNNING; state++) {
        list_for_each_safe (pos, &q->lists[state]) {
            struct job *job = list_entry(pos, struct job, link);
            if (has_waited_too_long(job)) {
                q->wanted = false;
                queue_job_give_up(job);
            }
        }
    }
}

/* A program that hangs must not use up the attempts of ever more records. A worker's concurrency ensures that. */
static bool program_hangs(const struct engine_queue *q)
{
    if (q->concurrency > 0) {
        return false;
    }
    if (q->counts[JOB_RUNNING] > 0) {
        const struct job *oldest = list_entry(q->lists[JOB_RUNNING].next, struct job, link);
        if (q->now_ns - oldest->fetched_ns > q->max_hold_ms * NS_PER_MS + q->lock_ns / 2) {
            return true;
        }
    }
    return !q->wanted;
}

/* ---- beginning a job --------------------------------------------------------------------------------------------- */

bool engine_queue_can_take(const struct engine_queue *q)
{
    if (q->counts[JOB_READY] == 0 || q->stopping || is_paused(q) || (q->concurrency > 0 && queue_free_slots(q) == 0)) {
        return false;
    }
    /* Otherwise the next tick gives it up. */
    return !has_waited_too_long(list_entry(q->lists[JOB_READY].next, struct job, link)) || MUTANT(STALE_JOB_BEGINS);
}

struct job *engine_queue_take(struct engine_queue *q, uint64_t now_ns)
{
    struct job *job = NULL;

    engine_queue_set_time(q, now_ns);
    q->wanted = true;
    if (engine_queue_can_take(q)) {
        job = list_entry(q->lists[JOB_READY].next, struct job, link);
        job->begun_ns = q->now_ns;
        job->serial = ++q->serial;
        q->probes.count += queue_is_stalled(q);
        queue_job_enter(job, JOB_RUNNING);
    }
    if (q->concurrency == 0 && job != NULL) {
        count_job(&q->pace);
    } else if (q->concurrency == 0) {
        q->pace.ran_dry = true;
        q->pace.per_second = MAX(q->pace.per_second, 2 * q->pace.jobs);
    }
    return job;
}

/* ---- isolation --------------------------------------------------------------------------------------------------- */

/* Ended jobs count too, because a crash would lose their acknowledgements. */
static bool has_active_job(const struct engine_queue *q, bool only_isolated)
{
    for (int state = JOB_ANNOUNCED; state < JOB_STATES; state++) {
        list_for_each (pos, &q->lists[state]) {
            const struct job *job = list_entry(pos, struct job, link);
            if ((job->isolation != 0 || !only_isolated) && !job_is_set_aside(job) &&
                (state == JOB_READY || q->now_ns - job->since_ns < ISOLATION_MAX_NS)) {
                return true;
            }
        }
    }
    return false;
}

static void announce_suspects(struct engine_queue *q)
{
    uint32_t most = q->concurrency > 0 ? q->concurrency : q->pace.per_second;
    uint32_t n = 0;

    list_for_each_safe (pos, &q->lists[JOB_SUSPECT]) {
        struct job *job = list_entry(pos, struct job, link);
        most = MIN(most, job->isolation);
        if (n >= most) {
            break;
        }
        queue_job_enter(job, JOB_ANNOUNCED);
        n++;
    }
}

static void isolate(struct engine_queue *q)
{
    list_for_each_safe (pos, &q->lists[JOB_READY]) {
        struct job *job = list_entry(pos, struct job, link);
        if (job->isolation == 0) {
            queue_job_give_up(job);
        }
    }
    if (!is_paused(q) && (!has_active_job(q, false) || MUTANT(POISON_NOT_ISOLATED))) {
        announce_suspects(q);
    }
}

bool queue_flow_schedule(struct engine_queue *q)
{
    if (q->stopping) {
        int last = q->closing ? JOB_RUNNING : JOB_READY;
        for (int state = 0; state <= last; state++) {
            list_for_each_safe (pos, &q->lists[state]) {
                queue_job_give_up(list_entry(pos, struct job, link));
            }
        }
        q->stopped = true;
        return false;
    }
    if (q->counts[JOB_SUSPECT] > 0 || (q->isolated > 0 && has_active_job(q, true))) {
        isolate(q);
        return false;
    }
    return !program_hangs(q) && !is_paused(q);
}
