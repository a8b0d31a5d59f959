/* A worker calls one function for each record of its topics: concurrently, in order per key, and with the retries and
 * dead letters of its share group. Prepare the group once: cairn group retries charging on --order key --from earliest
 *
 *     #include <cairn/cairn.h>
 *     #include <signal.h>
 *     #include <stdio.h>
 *
 *     static struct cairn_worker *worker;
 *
 *     static void stop(int number)
 *     {
 *         (void)number;
 *         cairn_worker_stop(worker);
 *     }
 *
 *     static void handle(void *out, struct cairn_job *job)
 *     {
 *         if (fprintf((FILE *)out, "%.*s\n", (int)job->record.value_size, (const char *)job->record.value) < 0 ||
 *             fflush((FILE *)out) != 0) {
 *             cairn_job_suspend(job, "cannot print");
 *         } else {
 *             cairn_job_accept(job);
 *         }
 *     }
 *
 *     int main(void)
 *     {
 *         const char *topic = "orders";
 *         struct cairn_client *client;
 *         struct cairn_error error;
 *
 *         if (cairn_client_open("127.0.0.1:7400", NULL, &client, &error) != 0 ||
 *             cairn_worker_open(client, "charging", &topic, 1, NULL, handle, stdout, &worker, &error) != 0) {
 *             fprintf(stderr, "%s\n", error.text);
 *             return 1;
 *         }
 *         signal(SIGTERM, stop);
 *         while (cairn_worker_run(worker, &error) != 0) {
 *             fprintf(stderr, "%s\n", error.text);
 *         }
 *         signal(SIGTERM, SIG_IGN);
 *         return cairn_worker_close(worker, 30000) != 0 || cairn_client_close(client) != 0;
 *     }
 *
 * Stopping a worker, restarting a node and changing a partition's leader repeat no job. A job can be repeated if its
 * worker dies, or loses its connection to the leader, before the acknowledgement is durable.
 *
 * A failed result or acknowledgement, a lost lock and an overdue job are reported as CAIRN_EVENT_JOB_TROUBLE if the
 * client has a callback for events, and otherwise on standard error. */
#ifndef CAIRN_WORKER_H
#define CAIRN_WORKER_H

#include <cairn/queue.h>

#ifdef __cplusplus
extern "C" {
#endif

struct cairn_worker;

/* Joins the share group, and calls @handle for each job, never on the client's background thread. A job runs until
 * a call of <cairn/queue.h> ends it: in the handler, or later from any thread. If the group keeps dead letters, the
 * worker also reads GROUP.retry. @options may be NULL:
 *     concurrency   64       The most jobs that run at once, up to 10,000.
 *     threads                The threads that call @handle; by default, one for each concurrent job. They block
 *                            signals. With 0, only cairn_worker_dispatch and cairn_worker_run call it.
 *     order         key      key, partition or none: the order that the program relies on. The group's share.order
 *                            provides it, across all workers and retries.
 *     max_hold_ms   300000   The lock of a running job is renewed for so long. Then the job is overdue: its attempt
 *                            fails, and another worker may get the record. Until the job is ended, it counts against
 *                            the concurrency, and the attempts that come to this worker fail without a call.
 *     retry_overdue false    true: call @handle for these attempts, unless overdue jobs use more than half of the
 *                            concurrency. The first call that accepts the record lets its key go on, so the other
 *                            calls may still run beside the key's next records.
 *     unprepared_group       As for a queue.
 * The options of a producer, except transactional_id and callbacks, apply to cairn_job_send. Its delivery_timeout_ms
 * limits each try to write a result, and is 30000 here.
 *
 * A program that the handler starts inherits the blocked signals, and would ignore SIGTERM. Pass these attributes to
 * posix_spawn, where "none" comes from sigemptyset. After fork(), call sigprocmask(SIG_SETMASK, &none, NULL) instead.
 *     posix_spawnattr_setsigmask(&attributes, &none);
 *     posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
 *
 * Errors: those of cairn_queue_open. CAIRN_ERR_CONFIG also if the group does not provide the order. */
CAIRN_API int cairn_worker_open(struct cairn_client *client, const char *group, const char *const *topics, size_t count,
                                const struct cairn_options *options, void (*handle)(void *arg, struct cairn_job *job),
                                void *arg, struct cairn_worker **out, struct cairn_error *error);

/* Blocks until the worker is told to stop, and then returns 0. With threads=0, it calls the handler meanwhile.
 * Errors after which the worker keeps trying, so print them and call it again: those of cairn_queue_take,
 * CAIRN_ERR_UNKNOWN_TOPIC (once for each topic that does not exist), and a missing right for which results wait, unless
 * an event reports that. CAIRN_ERR_INVALID: called in a handler. */
CAIRN_API int cairn_worker_run(struct cairn_worker *worker, struct cairn_error *error);

/* For an event loop: readable while cairn_worker_dispatch should be called. Do not read or close it. */
CAIRN_API int cairn_worker_fd(struct cairn_worker *worker);
/* With threads=0, calls the handler for jobs that can begin. It never waits for any. Returns CAIRN_ERR_SHUTDOWN when
 * the worker has stopped and its last job has ended: close it then. Other errors are those of cairn_worker_run;
 * CAIRN_EVENT_GROUP_TROUBLE or CAIRN_EVENT_TOPIC_MISSING has their text. */
CAIRN_API int cairn_worker_dispatch(struct cairn_worker *worker);

/* Sends a result of a worker's job, like cairn_producer_send, but ignores the message's tag. Call it before you end the
 * job. The end waits until all results are durable. A retry or a repeated job may write a result twice.
 *
 * If a result cannot be written, its job waits and keeps its lock while the worker tries again. Waiting jobs count
 * against the concurrency, so an outage puts only that many at risk of being repeated, and those of its first 100 ms.
 * An acceptance fails only if the fault is the job's own: an invalid result rejects the job, and a topic that refuses
 * the result (it is missing, forbidden or read-only) releases it once other jobs have written theirs. If waiting jobs
 * fill the concurrency, the worker finds that out with single jobs from further ahead, after pauses that double. It
 * looks at most 2,048 records ahead. If all of these fail, later ones wait too, and the worker reports that.
 *
 * After an error, the result is not sent, and the job is not accepted. Errors: those of cairn_producer_send;
 * CAIRN_ERR_INVALID also if the job is from cairn_queue_take. */
CAIRN_API int cairn_job_send(struct cairn_job *job, const struct cairn_message *message);

#define CAIRN_UNTIL_RESUMED UINT32_MAX

/* Begins no job for @duration_ms, or CAIRN_UNTIL_RESUMED. A pause is never shortened by another one. Running jobs go
 * on, and prefetched ones return to the group after 2 s without using up an attempt. These two calls and the next three
 * may be made from any thread, in the handler and in callbacks, but not in a signal handler. */
CAIRN_API void cairn_worker_pause(struct cairn_worker *worker, uint32_t duration_ms);
CAIRN_API void cairn_worker_resume(struct cairn_worker *worker);

/* Later versions may add more, without gaps. Those that end in _TOTAL count since the worker was opened. */
enum cairn_worker_stat {
    CAIRN_WORKER_RUNNING_JOBS = 0,
    CAIRN_WORKER_WAITING_JOBS = 1,  /* prefetched, and not begun */
    CAIRN_WORKER_WRITING_JOBS = 2,  /* ended, but their results are not durable yet */
    CAIRN_WORKER_OVERDUE_JOBS = 3,  /* of the running ones, those beyond max_hold_ms */
    CAIRN_WORKER_OLDEST_JOB_MS = 4, /* since the oldest running or writing job began; 0: there is none */
    CAIRN_WORKER_ACCEPTED_TOTAL = 5,
    CAIRN_WORKER_RELEASED_TOTAL = 6,
    CAIRN_WORKER_REJECTED_TOTAL = 7,
    CAIRN_WORKER_RETURNED_TOTAL = 8,       /* also suspended ones */
    CAIRN_WORKER_FAILED_RESULTS_TOTAL = 9, /* refused, or not written within 5 s, even if they were written later */
    CAIRN_WORKER_LOST_LOCKS_TOTAL = 10     /* of jobs that had begun, also through max_hold_ms */
};

/* -1: this library does not know @stat. */
CAIRN_API int64_t cairn_worker_stat(struct cairn_worker *worker, enum cairn_worker_stat stat);
/* A name for a metric ("running_jobs"), in static storage. NULL after the last one, so a loop can export them all. */
CAIRN_API const char *cairn_worker_stat_name(enum cairn_worker_stat stat);

/* Later versions may add more. */
enum cairn_worker_state {
    CAIRN_WORKER_TAKING = 0,
    CAIRN_WORKER_BUSY = 1, /* it has as many jobs as its concurrency allows */
    CAIRN_WORKER_PAUSED = 2,
    CAIRN_WORKER_ISOLATING = 3, /* it runs jobs that may have crashed a worker, and no others */
    CAIRN_WORKER_STOPPING = 4,
    CAIRN_WORKER_UNAVAILABLE = 5,     /* it has no partition, reaches no leader, or the cluster refuses its requests */
    CAIRN_WORKER_RESULTS_FAILING = 6, /* a restart would repeat the jobs that wait for their results */
    /* Let a liveness probe fail: a job is overdue and no later one has ended, or overdue jobs fill the concurrency. */
    CAIRN_WORKER_HUNG = 7,
    CAIRN_WORKER_BACKING_OFF = 8 /* jobs are suspended; the text is the latest reason */
};

/* Whether the worker is taking jobs. @why, which may be NULL, always gets a text. Its code is 0 unless something has
 * failed. */
CAIRN_API enum cairn_worker_state cairn_worker_state(struct cairn_worker *worker, struct cairn_error *why);

/* Begins no more jobs, and returns the prefetched ones to the group without using up an attempt. Running jobs go on.
 * It does not wait, and is safe in a signal handler until the worker is closed. NULL is allowed. */
CAIRN_API void cairn_worker_stop(struct cairn_worker *worker);

/* Stops the worker, waits for its running jobs and their acknowledgements, and leaves the group, within @timeout_ms.
 * NULL is allowed. Errors after which the worker is still open: CAIRN_ERR_TIMEOUT (a job or a handler still runs: call
 * again, or exit), CAIRN_ERR_INVALID (called in a handler or a callback, or after fork()). With
 * CAIRN_ERR_UNKNOWN_OUTCOME it is closed, but some acknowledgements were not confirmed, so these jobs may be repeated.
 */
CAIRN_API int cairn_worker_close(struct cairn_worker *worker, uint32_t timeout_ms);

#ifdef __cplusplus
}
#endif

#endif
