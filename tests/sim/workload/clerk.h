/* The clerk: the clients of cairn-sim --queues. client_clerk.c acts, and clerk_oracle.c judges what the clients see.
 *
 * The share group "s" reads the topic "jobs" in order per key. The ordinary group "o" reports failures. The value of a
 * record is its number. */
#ifndef CAIRN_SIM_CLERK_H
#define CAIRN_SIM_CLERK_H

#include "proto/record/record_iter.h"
#include "tests/sim/workload/client.h"

#define CLERK_PARTITIONS 2
#define CLERK_OFFSETS 40 /* in each; record n is in partition n / CLERK_OFFSETS */
#define CLERK_JOBS (CLERK_PARTITIONS * CLERK_OFFSETS)
#define CLERK_FAILURES 12
#define CLERK_RESULTS "results"

/* Times are the world's; 0: not yet. */
struct clerk_job {
    uint8_t key;      /* 0: none */
    uint32_t failing; /* so many attempts fail */
    bool accept_sent, reject_sent;
    bool accepted;
    uint64_t finished_ns; /* since then it must not be handed out */
    uint32_t released;    /* the last attempt whose release was confirmed, */
    uint64_t released_ns; /* when that was, */
    uint64_t failed_ns;   /* when it was sent, */
    uint64_t due_ns;      /* and the earliest time for the next one */
    bool dead;
};

struct clerk_failure {
    uint32_t failing;
    bool final;       /* its last failure says so */
    uint32_t retries; /* seen in o.retry */
    uint32_t reports; /* confirmed */
    int64_t first_report; /* of its newest failure: at this offset of o.failed, or later */
    uint64_t failed_ns;   /* when that report was first sent */
    uint64_t due_ns;
    bool dead;
};

#define CLERK_LOCK_MS 300 /* share.record.lock.duration.ms of the group */

struct clerk_books {
    struct workload *w;
    bool has_results; /* libcairn's workers write to CLERK_RESULTS */
    uint32_t attempts, backoff_ms, backoff_max_ms;
    uint64_t groups[CLERK_PARTITIONS]; /* the Raft groups of "jobs" */
    uint64_t letters_group, failed_group; /* those of "dlq.s" and "o.failed"; 0: not known yet */
    struct clerk_job jobs[CLERK_JOBS];
    struct clerk_failure failures[CLERK_FAILURES];
    uint8_t letters[CLERK_JOBS], redriven[CLERK_JOBS]; /* of "s", in the order of their topics */
    uint32_t n_letters, n_redriven;
};

/* When the next attempt may come, if @attempt fails at @ns. */
uint64_t clerk_due_ns(const struct clerk_books *b, uint32_t attempt, uint64_t ns);
/* How a member ends this attempt: an enum queue_ack_type. */
uint32_t clerk_decide(struct clerk_books *b, unsigned n, uint32_t attempt);
/* @asked_ns: when the request was sent. */
void clerk_handed_out(struct clerk_books *b, unsigned n, uint32_t attempt, uint64_t asked_ns);
void clerk_confirmed(struct clerk_books *b, unsigned n, uint32_t type, uint32_t attempt, uint64_t asked_ns);
/* The next record of dlq.s, s.retry, dlq.o and o.retry. */
void clerk_job_dead(struct clerk_books *b, const struct record *r);
void clerk_job_redriven(struct clerk_books *b, const struct record *r);
void clerk_failure_dead(struct clerk_books *b, const struct record *r);
void clerk_failure_retried(struct clerk_books *b, const struct record *r);
/* True: each record has come to its end. Otherwise @text says which has not. */
bool clerk_complete(const struct clerk_books *b, char *text, size_t size);

/* A member of "s" that uses libcairn's engine (real_client_queue.c). */
struct real_queue *real_queue_new(struct env *env, struct clerk_books *b);
void real_queue_tick(struct real_queue *m);
void real_queue_abandon(struct real_queue *m);

#endif
