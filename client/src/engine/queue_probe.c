/* Finds out whether a failure concerns all jobs, or only those that have met it.
 *
 * A job waits if the program has suspended it, or if a topic refuses its result. It counts against the concurrency, and
 * other jobs still begin. If one of them succeeds, the gateway or the worker's producer works. If waiting jobs fill the
 * concurrency instead, the worker is stalled, and begins only one job after each pause: a probe.
 *
 * The next records are often of the same tenant as those that wait. So the worker fetches many for a probe, and begins
 * the newest. The others are returned if it fails, and otherwise follow from the newest to the oldest. A leader
 * hands out the oldest records, and only so many, so a longer run of failing jobs stops those behind it. */
#include <sys/param.h>

#include "client/src/engine/queue_internal.h"

#define PAUSE_NS NS_PER_S
#define SUSPENDED_DOUBLINGS_MAX 3U /* only a probe notices that the gateway is back, ... */
#define REFUSED_DOUBLINGS_MAX 8U   /* ... whereas results are sent again without one */
#define FETCH_NS (NS_PER_S / 2)    /* for another record to arrive, before a suspended job is the probe */
#define REACH_MAX 2048U            /* a partition locks about so many records by default */
#define REACH_HALVINGS 5U

bool queue_is_stalled(const struct engine_queue *q)
{
    return q->concurrency > 0 && q->counts[JOB_SUSPENDED] + q->results.refused_jobs >= q->concurrency;
}

/* A job that has begun since the last failure will tell. */
static bool awaits_outcome(const struct engine_queue *q)
{
    if (q->counts[JOB_WRITING] > q->results.refused_jobs) {
        return true;
    }
    if (q->counts[JOB_RUNNING] == 0) {
        return false;
    }
    const struct job *latest = list_entry(q->lists[JOB_RUNNING].prev, struct job, link);
    return latest->serial > q->probes.serial && !latest->is_overdue;
}

bool queue_may_probe(const struct engine_queue *q)
{
    return q->counts[JOB_SUSPENDED] + q->results.refused_jobs > 0 && q->counts[JOB_RUNNING] < q->concurrency &&
           q->now_ns >= q->probes.next_ns && !awaits_outcome(q);
}

/* The newest records may fail too, so the distance varies. */
uint32_t queue_probe_reach(const struct engine_queue *q)
{
    return REACH_MAX >> (q->probes.count % REACH_HALVINGS);
}

bool queue_probes_have_tried_all(const struct engine_queue *q)
{
    return q->probes.count > REACH_HALVINGS;
}

void queue_probes_note_wait(struct engine_queue *q)
{
    uint32_t doublings_max = q->results.refused_jobs > 0 ? REFUSED_DOUBLINGS_MAX : SUSPENDED_DOUBLINGS_MAX;

    q->probes.serial = ++q->serial;
    q->probes.next_ns = q->now_ns + (PAUSE_NS << MIN(q->probes.count, doublings_max));
    q->probes.return_ns = q->probes.next_ns + FETCH_NS;
}

void queue_probes_note_success(const struct job *job)
{
    struct engine_queue *q = job->queue;

    if (job->has_written_result || q->results.refused_jobs == 0) {
        q->probes.count = 0;
        q->probes.next_ns = 0;
    }
    list_for_each_safe (pos, &q->lists[JOB_SUSPENDED]) {
        struct job *suspended = list_entry(pos, struct job, link);
        if (suspended->serial > job->serial) {
            break; /* the gateway may have gone down while @job ran */
        }
        queue_job_run_again(suspended);
    }
}

/* If no other record comes, the oldest suspended job is the probe. It goes through the group, because the gateway may
 * be down only for this worker. */
void queue_probes_tick(struct engine_queue *q)
{
    if (q->counts[JOB_SUSPENDED] > 0 && q->counts[JOB_READY] == 0 && q->now_ns >= q->probes.return_ns &&
        !awaits_outcome(q)) {
        queue_job_enter(list_entry(q->lists[JOB_SUSPENDED].next, struct job, link), JOB_ENDED);
        q->probes.count += !queue_is_stalled(q);
        q->probes.return_ns = q->now_ns + PAUSE_NS;
    }
}
