/* A worker that uses libcairn's queue: it takes a few jobs, holds them for a while, ends them and flushes. Now and then
 * it closes the queue with jobs still open, and opens another. While faults go on, it also returns and suspends jobs,
 * pauses, is frozen, crashes on some records, and has its results refused. The clerk is its oracle. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/conn.h"
#include "client/src/engine/queue.h"
#include "tests/sim/libcairn/real_client.h"
#include "tests/sim/libcairn/real_client_results.h"
#include "tests/sim/workload/clerk.h"

#define TAKEN_MAX 4

enum worker_state {
    WORKER_CLOSED,   /* it has no queue */
    WORKER_TAKING,   /* waits for jobs */
    WORKER_HOLDING,  /* works on the taken jobs until @until_ns */
    WORKER_FLUSHING, /* has ended them at @ended_ns, and waits for the answers */
    WORKER_CLOSING,  /* waits until it has left the group */
};

struct real_queue {
    struct real_driver driver;
    struct consumer_host host;
    struct engine_queue queue;
    struct real_results results;
    uint64_t refused_until_ns;
    int64_t releases; /* that the program has asked this queue for */
    bool has_thawed;  /* after a freeze that was longer than its locks, and the engine has had no turn since */
    struct clerk_books *books;
    enum worker_state state;
    uint64_t until_ns;
    uint64_t ended_ns;
    uint64_t asked_ns[ORACLE_NODES_MAX + 1]; /* by node: when the fetch under way began; 0: there is none */
    uint64_t seen_ns[CLERK_JOBS];            /* job.fetched_ns of the last delivery that the oracle was told of */
    unsigned count;
    struct taken {
        struct job *job;
        unsigned n;
        uint32_t attempt;
        uint32_t type;
    } taken[TAKEN_MAX];
};

static uint64_t now_ns(const struct real_queue *m)
{
    return sim_world_now(m->books->w->world);
}

static unsigned number_of(const struct real_queue *m, const struct job *job)
{
    const struct cairn_record *r = &job->shown.record;
    int64_t n = job->shown.partition * CLERK_OFFSETS + r->offset - oracle_first_offset(m->books->w->oracle);

    if (r->value_size != 1 || *(const uint8_t *)r->value != n ||
        job->shown.last != (job->shown.attempt == m->books->attempts)) {
        oracle_violation(m->books->w->oracle, "queues: libcairn's job for record %u is wrong", (unsigned)n);
    }
    return (unsigned)n;
}

/* The oracle hears of a job when it arrives, because only then is it known when the fetch began. */
static void on_changed(struct consumer_host *host)
{
    struct real_queue *m = container_of(host, struct real_queue, host);

    for (const struct job *job = m->queue.jobs; job != NULL; job = job->hh.next) {
        unsigned n = number_of(m, job);
        if (job->state <= JOB_READY && !job->is_second_try && m->seen_ns[n] != job->fetched_ns) {
            m->seen_ns[n] = job->fetched_ns;
            clerk_handed_out(m->books, n, job->shown.attempt, m->asked_ns[job->node->id]);
        }
    }
    for (const struct queue_node *node = m->queue.nodes; node != NULL; node = node->next) {
        if (node->fetching == NULL) {
            m->asked_ns[node->id] = 0;
        } else if (m->asked_ns[node->id] == 0) {
            m->asked_ns[node->id] = now_ns(m);
        }
    }
    if (m->queue.trouble.code != 0) {
        oracle_violation(m->books->w->oracle, "queues: libcairn reports: %s", m->queue.trouble.text);
    }
}

static void open_queue(struct real_queue *m)
{
    static char group[] = "s", topic[] = "jobs";
    static char *topics[] = {topic};

    engine_queue_init(&m->queue, &m->host);
    m->queue.group = group;
    m->queue.topics = topics;
    m->queue.topic_count = 1;
    m->queue.attempts = m->books->attempts;
    m->queue.max_jobs = (uint32_t)real_draw(m->driver.env, 1, 8);
    m->queue.max_hold_ms = real_draw(m->driver.env, 0, 3) == 0 ? 100 : m->queue.max_hold_ms;
    m->queue.concurrency = (uint32_t)real_draw(m->driver.env, 0, 1) * TAKEN_MAX; /* as a queue, or as a worker */
    m->queue.retries_overdue = true;
    engine_queue_start(&m->driver.engine, &m->queue);
    m->releases = 0;
    real_results_open(&m->results, &m->driver, &m->queue);
    m->state = WORKER_TAKING;
}

static void close_queue(struct real_queue *m)
{
    real_results_close(&m->results);
    engine_queue_stop(&m->driver.engine, &m->queue);
    m->state = WORKER_CLOSED;
}

static bool happens(struct real_queue *m, uint64_t once_in)
{
    return m->books->w->healed_ns == 0 && real_draw(m->driver.env, 1, once_in) == 1;
}

/* It keeps its member id, or each crash would leave partitions with a dead member until the run is over. */
static void crash(struct real_queue *m)
{
    char member[sizeof m->queue.member];

    memcpy(member, m->queue.member, sizeof member);
    close_queue(m);
    list_for_each_safe (pos, &m->driver.engine.conns) {
        conn_drop(list_entry(pos, struct conn, link), ERR_CLOSED);
    }
    open_queue(m);
    memcpy(m->queue.member, member, sizeof member);
}

/* The bound on repeats. A job whose work is done is never released because of its results, so only the end of its lock
 * can repeat it. While they are refused, it counts against the concurrency, and only single jobs begin beyond that,
 * after a pause. */
static void check_repeats(const struct real_queue *m)
{
    if (m->queue.totals.outcomes[JOB_RELEASE] > m->releases) {
        oracle_violation(m->books->w->oracle, "queues: libcairn releases a job that its program has finished");
    }
    const struct engine_queue *q = &m->queue;
    bool is_full = q->counts[JOB_RUNNING] + q->counts[JOB_WRITING] >= q->concurrency;
    bool may_probe = q->counts[JOB_RUNNING] == 0 && q->now_ns >= q->probes.next_ns;

    if (m->results.is_refused && is_full && !may_probe && engine_queue_can_take(q)) {
        oracle_violation(m->books->w->oracle, "queues: libcairn would begin a job while its results are refused");
    }
    if (q->concurrency > 0 && q->counts[JOB_RUNNING] + q->counts[JOB_SUSPENDED] >= q->concurrency &&
        q->now_ns < q->probes.next_ns && engine_queue_can_take(q)) {
        oracle_violation(m->books->w->oracle, "queues: libcairn would begin a job although it must back off");
    }
}

/* While faults go on, some jobs take longer than their locks last without renewal. */
static void take(struct real_queue *m)
{
    bool slow = m->books->w->healed_ns == 0 && real_draw(m->driver.env, 0, 7) == 0;
    uint64_t most = real_draw(m->driver.env, 1, TAKEN_MAX);

    for (m->count = 0; m->count < most; m->count++) {
        struct job *job = engine_queue_take(&m->queue, env_now_ns(m->driver.env));
        if (job == NULL) {
            break;
        }
        if (m->has_thawed && job->ack.lock != 0) {
            oracle_violation(m->books->w->oracle, "queues: libcairn begins a job whose lock has expired");
        }
        struct clerk_job *booked = &m->books->jobs[number_of(m, job)];
        if (booked->failing > m->books->attempts && happens(m, 2)) {
            booked->reject_sent = true; /* its crashes may make it a dead letter early */
            crash(m);
            return;
        }
        m->taken[m->count] = (struct taken){.job = job, .n = number_of(m, job), .attempt = job->shown.attempt};
        m->until_ns = now_ns(m) + real_draw(m->driver.env, 0, slow ? 700 : 10) * SIM_MS;
        m->state = WORKER_HOLDING;
    }
}

static void end_job(struct real_queue *m, struct taken *t)
{
    bool has_results = m->books->has_results && m->queue.concurrency > 0;

    if (happens(m, 16)) {
        t->type = JOB_RETURN;
        m->releases += t->job->ack.lock == 0;
        m->queue.paused_until_ns = m->queue.now_ns + real_draw(m->driver.env, 0, 200) * SIM_MS;
        engine_queue_end(t->job, JOB_RETURN, NULL, (uint32_t)real_draw(m->driver.env, 0, 1) * 100);
        return;
    }
    if (!t->job->is_second_try && happens(m, 8)) {
        t->type = JOB_RETURN;
        engine_queue_suspend(t->job, "down");
        return;
    }
    t->type = clerk_decide(m->books, t->n, t->attempt);
    if (has_results && t->type == JOB_REJECT) {
        real_results_send(&m->results, t->job, "", 1); /* an invalid result must have the same effect */
        engine_queue_end(t->job, JOB_ACCEPT, NULL, 0);
        return;
    }
    m->releases += t->type == JOB_RELEASE;
    for (uint64_t i = has_results ? real_draw(m->driver.env, 0, 2) : 0; i > 0; i--) {
        real_results_send(&m->results, t->job, CLERK_RESULTS, 10);
    }
    if (t->type == JOB_RELEASE && t->job->is_second_try) {
        engine_queue_suspend(t->job, "failed"); /* this must have the same effect */
    } else {
        engine_queue_end(t->job, t->type, "failed", 0);
    }
}

static void end(struct real_queue *m)
{
    struct workload *w = m->books->w;

    if (w->healed_ns == 0 && real_draw(m->driver.env, 0, 31) == 0) {
        engine_queue_leave(&m->queue);
        m->state = WORKER_CLOSING;
        return;
    }
    if (happens(m, 8)) {
        m->refused_until_ns = now_ns(m) + real_draw(m->driver.env, 0, 1500) * SIM_MS;
    }
    for (struct taken *t = m->taken; t < m->taken + m->count; t++) {
        end_job(m, t);
        w->on_change(w, m->books->groups[t->n / CLERK_OFFSETS]);
    }
    m->ended_ns = now_ns(m);
    m->state = WORKER_FLUSHING;
}

static void flush(struct real_queue *m)
{
    if (engine_queue_flushed(&m->queue) == 0) {
        for (const struct taken *t = m->taken; t < m->taken + m->count; t++) {
            if (t->type != JOB_RETURN) {
                clerk_confirmed(m->books, t->n, t->type, t->attempt, m->ended_ns);
            }
        }
    }
    m->state = WORKER_TAKING;
}

/* True: the process is frozen. */
static bool freeze(struct real_queue *m)
{
    uint64_t own_ns = env_now_ns(m->driver.env);

    if (m->state == WORKER_TAKING && !m->has_thawed && m->queue.counts[JOB_READY] > 0 && m->queue.lock_ns < NS_PER_S &&
        happens(m, 16)) {
        m->driver.frozen_ns = own_ns + 2 * m->queue.lock_ns;
        m->has_thawed = true;
    }
    return own_ns < m->driver.frozen_ns;
}

void real_queue_tick(struct real_queue *m)
{
    struct cairn_error report;

    if (freeze(m)) {
        return;
    }
    m->results.refusal = now_ns(m) < m->refused_until_ns ? ERR_TOPIC_FORBIDDEN : 0;
    if (m->state != WORKER_CLOSED) {
        check_repeats(m);
        while (engine_queue_take_report(&m->queue, &report)) {
            oracle_trace(m->books->w->oracle, "libcairn: %s", report.text);
        }
    }
    if (m->state == WORKER_CLOSED) {
        open_queue(m);
    } else if (m->state == WORKER_TAKING) {
        take(m);
    } else if (m->state == WORKER_HOLDING && now_ns(m) >= m->until_ns) {
        end(m);
    } else if (m->state == WORKER_FLUSHING && m->queue.unsettled == 0 && m->queue.counts[JOB_WRITING] == 0) {
        flush(m);
    } else if (m->state == WORKER_CLOSING && m->queue.closed) {
        close_queue(m);
    }
}

/* There is one thread. */
static void no_lock(struct consumer_host *host)
{
}

static void after_turn(struct real_driver *d)
{
    struct real_queue *m = container_of(d, struct real_queue, driver);

    m->has_thawed = false;
    if (m->state != WORKER_CLOSED) {
        engine_queue_check(&m->queue);
    }
}

struct real_queue *real_queue_new(struct env *env, struct clerk_books *b)
{
    struct real_queue *m = calloc(1, sizeof *m);

    assert(m != NULL);
    m->books = b;
    m->host = (struct consumer_host){no_lock, no_lock, on_changed};
    real_driver_start_plain(&m->driver, env, "worker", b->w->n_nodes, after_turn);
    return m;
}

void real_queue_abandon(struct real_queue *m)
{
    m->driver.dead = true;
    if (m->state != WORKER_CLOSED) {
        close_queue(m);
    }
    real_driver_abandon(&m->driver);
    free(m);
}
