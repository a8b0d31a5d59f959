/* A member of a share group. The program's threads take and end its jobs under host->lock; the simulator has none. */
#ifndef CAIRN_CLIENT_QUEUE_H
#define CAIRN_CLIENT_QUEUE_H

#include <cairn/worker.h>

#include "client/src/engine/consumer.h"
#include "proto/native/queue.pb-c.h"
#include "proto/record/record_iter.h"

#define JOB_REASON_MAX 1024
#define QUEUE_JOBS_MAX 10000                /* of the options max_jobs and concurrency */
#define QUEUE_WAITING_MAX_BYTES (16u << 20) /* no fetch begins while the jobs that were not begun have this size */

struct accum_record;
struct job_result;
struct producer;
struct written_topic;

/* QueueAck.type */
enum { JOB_OPEN, JOB_ACCEPT, JOB_RELEASE, JOB_REJECT, JOB_RENEW, JOB_RETURN, JOB_BEGIN, JOB_ABANDON };

/* A job only moves down this list, except from JOB_SUSPENDED to JOB_READY. Most begin as JOB_READY. */
enum job_state {
    JOB_SUSPECT,   /* it may have crashed other members, and waits until it can run in isolation */
    JOB_ANNOUNCED, /* its turn has come, and the leader is being told */
    JOB_READY,     /* the program can take it */
    JOB_RUNNING,   /* the program has it */
    JOB_WRITING,   /* the program has ended it, but some of its results are not durable yet */
    JOB_DELAYED,   /* the program has returned it with a delay, during which its lock is kept */
    JOB_SUSPENDED, /* the program has found its gateway down, and the lock is kept until another job succeeds */
    JOB_ENDED,     /* it stays until a leader has answered its acknowledgement */
    JOB_STATES
};

struct job {
    struct cairn_job shown;
    struct engine_queue *queue;
    struct job_place {
        uint8_t topic_id[16];
        int64_t partition;
        int64_t offset;
    } place;
    struct meta_topic *topic;
    enum job_state state;
    struct list link; /* in the queue's list for @state */
    uint64_t since_ns; /* in @state */
    uint64_t fetched_ns;
    uint64_t renewed_ns; /* its lock's age counts from this time */
    uint64_t begun_ns;
    uint64_t serial; /* of its beginning, or of its suspension: see engine_queue.serial */
    size_t size_bytes;
    uint32_t isolation; /* not 0: at most so many jobs may run together with it, itself included */
    struct list kept;   /* its results that are not durable yet, in the order of their sending */
    uint32_t results;   /* how many these are */
    uint32_t results_waiting;   /* of these, the producer does not have so many */
    uint64_t retry_ns;          /* they are not sent again before this time */
    int reported_error;         /* the last cause for which the program heard that they wait */
    uint32_t instead_of_accept; /* after a result was lost; otherwise JOB_OPEN */
    uint32_t outcome; /* the type of its last acknowledgement; JOB_OPEN until the program ends it */
    uint32_t results_refused; /* of @results, those that their topic has refused */
    bool has_written_result;
    bool is_ignored;    /* accepted with cairn_job_ignore(), which says nothing about the gateway */
    bool found_outage;  /* the program has ended this call with cairn_job_suspend() */
    bool is_second_try; /* it was suspended, and runs again because another job has succeeded */
    bool lock_lost;
    bool is_overdue;      /* a worker's program has had it for longer than max_hold_ms */
    bool end_is_repeated; /* an earlier acknowledgement of its end may have counted */
    bool replaced; /* the record was delivered again, and a new job has its place in the queue's table */
    struct queue_node *node; /* that has the lock, as far as is known */
    struct list ack_link;    /* in that node's @unsent or @sent, or in neither */
    /* Owns its reason, which may be NULL. Its type is JOB_OPEN unless the job is in @sent. */
    Cairn__Native__QueueAck ack;
    UT_hash_handle hh;
    uint8_t bytes[];
};

struct queue_node {
    struct engine_queue *queue;
    struct queue_node *next;
    uint32_t id;
    uint32_t jobs;      /* that have not ended */
    struct list unsent; /* jobs for the next call that acknowledges */
    struct list sent;   /* those of @acking */
    bool closed;
    bool has_late_accept; /* of an overdue job. A fetch could get its record before the acceptance counts */
    uint64_t conn_serial; /* of the connection that its locks depend on; 0: there is none */
    uint64_t fetch_ns;    /* when the fetch under way began, or when the next one may */
    uint64_t stalled_ns;  /* by how much the ticks were late in all, since the fetch under way began */
    uint64_t ack_ns;      /* when @acking began */
    struct engine_call *fetching;
    struct engine_call *acking;
    struct {
        struct meta_topic **topics; /* of @fetching; the assignment may lose them before its records arrive */
        size_t count;
    } asked;
};

/* The program's speed, counted in periods of a second. */
struct queue_pace {
    uint64_t period_end_ns;
    uint32_t jobs;       /* in this period: those that a queue's program has taken, or that a worker's has ended */
    uint32_t per_second; /* the estimate */
    bool ran_dry;        /* in this period, the program would have taken more */
};

/* Of a worker's jobs: queue_results.c. */
struct queue_results {
    struct producer *producer; /* set by the owner, who clears it before closing the producer */
    struct list all;           /* oldest first */
    size_t size_bytes;
    size_t failing;
    uint64_t latency_ns;      /* until a result is durable, as a moving average; 0: none was written yet */
    struct cairn_error cause; /* of the latest one that is failing */
    /* about topics that refuse results */
    struct written_topic *topics; /* those that have taken a result, by name */
    uint32_t refused_jobs;        /* that wait with such a result */
    uint32_t failed_first_jobs;   /* first attempts that have failed at once for this reason since the last success */
    uint64_t success_ns;          /* when the latest job began whose results were all written; 0: there is none */
};

/* Of the jobs that wait because something may be down: queue_probe.c. */
struct queue_probes {
    uint32_t count;     /* since the last success */
    uint64_t serial;    /* when the latest job began to wait */
    uint64_t next_ns;   /* no probe begins before */
    uint64_t return_ns; /* no suspended job is returned before */
};

/* About single jobs of a worker: queue_status.c. */
struct queue_reports {
    struct list fresh;   /* the next turn passes them on */
    struct list unheard; /* the program has no callback for events */
    uint32_t count;      /* in both */
    uint64_t omitted;
};

struct queue_totals {
    int64_t outcomes[JOB_RETURN + 1]; /* of the jobs that the program has ended */
    int64_t failed_results;
    int64_t lost_locks;
};

struct engine_queue {
    struct engine_task task;
    struct consumer_host *host;
    struct engine *engine;
    char *group;
    char **topics;
    size_t topic_count;
    size_t expected_count; /* the first so many @topics are reported if they do not exist */
    uint32_t attempts;
    uint32_t max_jobs;
    uint32_t max_hold_ms;
    uint32_t concurrency; /* of a worker; 0: the program takes as many jobs as it likes */
    bool retries_overdue; /* the handler is called for a record's next attempt although its overdue job still runs */
    bool drops_rejected;  /* the group has no dead-letter topic */
    _Atomic bool stopping; /* no job begins any more. Set it without the lock, and give the engine a turn */
    /* the background thread's */
    char member[32];
    int32_t epoch; /* -1: it has left */
    uint32_t coordinator;
    struct engine_call *beating;
    uint64_t beat_ns;
    uint64_t tick_ns;
    struct membership_parts expected;
    uint64_t expected_ns; /* their next check */
    struct membership_parts parts;
    struct queue_node *nodes;
    struct codec_scratch scratch;
    /* host->lock protects the rest */
    uint64_t now_ns;  /* the latest time that any thread has seen */
    uint64_t lock_ns;
    uint64_t serial;       /* orders the times at which jobs begin to run or to wait, which may be equal by the clock */
    uint64_t ended_serial; /* the highest of the jobs that the program has ended */
    uint64_t paused_until_ns;
    struct job *jobs; /* by place */
    struct list lists[JOB_STATES]; /* the longest in the state first */
    uint32_t counts[JOB_STATES];
    uint32_t isolated;    /* jobs with an isolation */
    size_t waiting_bytes; /* of the jobs before JOB_RUNNING */
    struct queue_pace pace;
    bool stopped; /* the engine has seen @stopping */
    bool due;    /* the next turn has work */
    bool wanted; /* the program has asked for a job since one waited in vain */
    bool closing;
    bool closed;
    size_t unsettled;           /* jobs that the program has ended, and that have no answer yet */
    int ack_error;              /* for the next flush */
    struct cairn_error trouble; /* for the next take */
    struct cairn_error refusal; /* the last trouble, which the take does not clear */
    uint64_t refused_ns;
    bool reaches_leader; /* of some assigned partition */
    struct queue_results results;
    struct queue_probes probes;
    struct queue_reports reports;
    struct queue_totals totals;
};

/* Sets the defaults. The caller then fills in the group, the topics and the attempts, and keeps owning them. */
void engine_queue_init(struct engine_queue *q, struct consumer_host *host);
/* For driver_run(). Stopping frees all jobs, also those that the program has taken. */
void engine_queue_start(struct engine *engine, void *queue);
void engine_queue_stop(struct engine *engine, void *queue);
/* Asserts the invariants, for tests. */
void engine_queue_check(const struct engine_queue *q);

/* For the program's threads. The caller holds the lock, and the engine needs a turn when @due is set. */

void engine_queue_set_time(struct engine_queue *q, uint64_t now_ns);
bool engine_queue_can_take(const struct engine_queue *q);
/* NULL: no job can begin now. The caller reads the clock, because the process may have been stopped since the last
 * turn. */
struct job *engine_queue_take(struct engine_queue *q, uint64_t now_ns);
/* 0: the ends of all jobs since the last call are durable. ERR_TIMEOUT: some have no answer yet. */
int engine_queue_flushed(struct engine_queue *q);
void engine_queue_end(struct job *job, uint32_t type, const char *reason, uint32_t delay_ms);
void engine_queue_ignore(struct job *job);
void engine_queue_suspend(struct job *job, const char *reason);
/* Sends the ends of jobs and leaves the group. q->closed says when that is done. */
void engine_queue_leave(struct engine_queue *q);

/* A worker's results. These need the lock too, except the first. */

/* A copy of @record; NULL: out of memory. */
struct job_result *job_result_new(const struct accum_record *record);
/* Takes over @result. If *must_send, the caller gives the record to the producer, with @result as its tag.
 * Errors: ERR_BUFFER_FULL. */
int engine_queue_result_add(struct job *job, struct job_result *result, bool *must_send);
/* The producer has not taken it. Returns 0 if it will be sent later, and otherwise @error. */
int engine_queue_result_not_sent(struct job_result *result, int error);
/* A result of @job will never be written, so the job cannot be accepted. */
void engine_queue_result_lost(struct job *job, int error, const char *text);
void engine_queue_results_delivered(const struct cairn_delivery *delivery);

/* A worker's status. These need the lock too. */

/* The oldest report that no event has delivered. False: there is none. */
bool engine_queue_take_report(struct engine_queue *q, struct cairn_error *error);
int64_t engine_queue_stat(const struct engine_queue *q, enum cairn_worker_stat stat);
enum cairn_worker_state engine_queue_state(const struct engine_queue *q, struct cairn_error *why);

#endif
