#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/shard/queue/queue_op.h"
#include "tests/sim/workload/clerk.h"
#include "tests/sim/workload/removed.h"

#define CLOCKS_NS (10 * SIM_MS) /* nodes round the time, and agree on it only so well */

static void require(const struct clerk_books *b, bool holds, unsigned n, const char *text)
{
    if (!holds) {
        oracle_violation(b->w->oracle, "queues: record %u %s", n, text);
    }
}

/* -1: it has no such header. */
static long header(const struct record *record, const char *name)
{
    struct record rest = *record;
    struct record_header h;
    char text[24] = "-1";

    while (record_header_next(&rest, &h)) {
        if ((size_t)h.key_length == strlen(name) && memcmp(h.key, name, strlen(name)) == 0) {
            snprintf(text, sizeof text, "%.*s", h.value_length, h.value);
        }
    }
    return atol(text);
}

static unsigned number_of(const struct clerk_books *b, const struct record *r, unsigned count)
{
    unsigned n = r->value_length == 1 ? r->value[0] : count;
    int64_t offset = header(r, "original_offset") - oracle_first_offset(b->w->oracle);

    require(b, n < count && header(r, "original_partition") * CLERK_OFFSETS + offset == n, n,
            "has moved, and is not what its headers say");
    oracle_counts(b->w->oracle)->queue_moves++;
    return n;
}

uint64_t clerk_due_ns(const struct clerk_books *b, uint32_t attempt, uint64_t ns)
{
    uint64_t ms = (uint64_t)b->backoff_ms << (attempt - 1);
    return ns + (ms < b->backoff_max_ms ? ms : b->backoff_max_ms) * SIM_MS - CLOCKS_NS;
}

/* A leader measures a delay on its own clock (FAULTS.md). So it may be early by what that clock has gained, but only
 * in the groups that such a node has led. A new leader counts from the time that the old one has stored for the
 * failure (node/TIMERS.md), so it is also early by as much as its clock is ahead of that one's. */
static bool is_due(const struct clerk_books *b, uint64_t group, uint64_t failed_ns, uint64_t due_ns)
{
    uint64_t gain_ns = oracle_leaders_clock_gain_ns(b->w->oracle, group);
    uint64_t step_ns = oracle_leaders_clock_step_ns(b->w->oracle, group, failed_ns);

    return sim_world_now(b->w->world) + gain_ns + step_ns >= due_ns;
}

/* ---- the share group --------------------------------------------------------------------------------------------- */

uint32_t clerk_decide(struct clerk_books *b, unsigned n, uint32_t attempt)
{
    struct clerk_job *job = &b->jobs[n];

    if (job->failing > b->attempts) {
        job->reject_sent = true;
        return ACK_REJECT;
    }
    if (attempt <= job->failing || sim_world_now(b->w->world) < b->w->outage_ns) {
        return ACK_RELEASE;
    }
    job->accept_sent = true;
    return ACK_ACCEPT;
}

void clerk_handed_out(struct clerk_books *b, unsigned n, uint32_t attempt, uint64_t asked_ns)
{
    uint64_t now_ns = sim_world_now(b->w->world);
    const struct clerk_job *job = &b->jobs[n];

    oracle_counts(b->w->oracle)->queue_attempts++;
    oracle_trace(b->w->oracle, "clerk: record %u, key %u, attempt %u", n, job->key, attempt);
    require(b, job->finished_ns == 0 || asked_ns < job->finished_ns, n,
            "is handed out after it was finished, or after a later one of its key");
    require(b, attempt <= b->attempts && (attempt > job->released || asked_ns < job->released_ns), n,
            "is handed out with a wrong count of attempts");
    /* While a response is held up, locks run out, and the record is handed out again before the member releases it. */
    bool is_older = attempt <= job->released || asked_ns + CLERK_LOCK_MS * SIM_MS < job->failed_ns;

    require(b, is_older || is_due(b, b->groups[n / CLERK_OFFSETS], job->failed_ns, job->due_ns), n,
            "comes back before its delay has passed");
    /* Their last locks may have run out unseen. Then they must not come again, and must be dead in the end. */
    for (struct clerk_job *earlier = &b->jobs[n - n % CLERK_OFFSETS]; job->key != 0 && earlier < job; earlier++) {
        if (earlier->key == job->key && earlier->finished_ns == 0) {
            earlier->finished_ns = now_ns;
        }
    }
}

void clerk_confirmed(struct clerk_books *b, unsigned n, uint32_t type, uint32_t attempt, uint64_t asked_ns)
{
    uint64_t now_ns = sim_world_now(b->w->world);
    struct clerk_job *job = &b->jobs[n];

    require(b, job->finished_ns == 0 || asked_ns < job->finished_ns, n, "was still out when it had to be finished");
    require(b, type != ACK_ACCEPT || (!job->accepted && !job->dead), n, "is accepted twice, or also dead");
    job->accepted = job->accepted || type == ACK_ACCEPT;
    if (type != ACK_RELEASE && job->finished_ns == 0) {
        job->finished_ns = now_ns;
    } else if (type == ACK_RELEASE && attempt > job->released) {
        job->released = attempt;
        job->released_ns = now_ns;
        job->failed_ns = asked_ns;
        job->due_ns = clerk_due_ns(b, attempt, asked_ns);
    }
}

void clerk_job_dead(struct clerk_books *b, const struct record *r)
{
    unsigned n = number_of(b, r, CLERK_JOBS);
    struct clerk_job *job = &b->jobs[n];

    require(b, !job->dead, n, "has two dead letters");
    require(b, !job->accepted, n, "is accepted and dead");
    require(b, b->w->outage_ns == 0 && (job->reject_sent || header(r, "attempts") == b->attempts), n,
            "is dead too early");
    job->dead = true;
    job->finished_ns = job->finished_ns != 0 ? job->finished_ns : sim_world_now(b->w->world);
    b->letters[b->n_letters++] = (uint8_t)n;
}

void clerk_job_redriven(struct clerk_books *b, const struct record *r)
{
    unsigned n = number_of(b, r, CLERK_JOBS);

    require(b, memchr(b->redriven, (int)n, b->n_redriven) == NULL, n, "is redriven twice");
    b->redriven[b->n_redriven++] = (uint8_t)n;
}

/* ---- the ordinary group ------------------------------------------------------------------------------------------ */

static bool dies_now(const struct clerk_books *b, const struct clerk_failure *f)
{
    return f->retries + 1 == b->attempts || (f->final && f->retries + 1 == f->failing);
}

void clerk_failure_retried(struct clerk_books *b, const struct record *r)
{
    unsigned n = number_of(b, r, CLERK_FAILURES);
    struct clerk_failure *f = &b->failures[n];
    uint64_t now_ns = sim_world_now(b->w->world);

    require(b, header(r, "attempts") == f->retries + 1 && !dies_now(b, f), n,
            "of the ordinary group is retried too often");
    require(b, f->due_ns != 0, n, "of the ordinary group is retried without a failure");
    require(b, is_due(b, b->failed_group, f->failed_ns, f->due_ns), n, "of the ordinary group is retried too early");
    f->reports = ++f->retries;
    f->failing += now_ns < b->w->outage_ns;
    f->due_ns = 0;
}

void clerk_failure_dead(struct clerk_books *b, const struct record *r)
{
    unsigned n = number_of(b, r, CLERK_FAILURES);
    struct clerk_failure *f = &b->failures[n];

    require(b, !f->dead && dies_now(b, f) && b->w->outage_ns == 0, n,
            "of the ordinary group is dead twice, or too early");
    f->dead = true;
}

static bool is_removed(const struct clerk_books *b, uint64_t group, unsigned number)
{
    int64_t offset = oracle_first_offset(b->w->oracle) + number;
    struct record r;

    return removed_find(b->w->oracle, group, offset, offset + 1, &r);
}

/* Only a letter that was removed first may be left out. */
static bool are_redriven_in_order(const struct clerk_books *b)
{
    uint32_t next = 0;

    for (unsigned i = 0; i < b->n_letters; i++) {
        if (next < b->n_redriven && b->redriven[next] == b->letters[i]) {
            next++;
        } else if (!is_removed(b, b->letters_group, i)) {
            return false;
        }
    }
    return next == b->n_redriven;
}

bool clerk_complete(const struct clerk_books *b, char *text, size_t size)
{
    for (unsigned n = 0; n < CLERK_JOBS; n++) {
        const struct clerk_failure *f = &b->failures[n % CLERK_FAILURES];
        bool has_ended = b->jobs[n].accept_sent || b->jobs[n].dead ||
                         is_removed(b, b->groups[n / CLERK_OFFSETS], n % CLERK_OFFSETS);
        /* Retention has deleted its report. Repeated reports are dropped, so it may count as lost. */
        bool is_lost = f->due_ns != 0 && removed_log_start(b->w->oracle, b->failed_group) > f->first_report;
        if (!has_ended || (!f->dead && !is_lost && f->retries < f->failing)) {
            snprintf(text, size, "%s %u is neither done nor dead", has_ended ? "failure" : "job", n);
            return false;
        }
    }
    snprintf(text, size, "%u of %u letters are redriven; they must be in order", b->n_redriven, b->n_letters);
    return are_redriven_in_order(b);
}
