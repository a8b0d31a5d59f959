/* A worker calls one function for each record of its topics: concurrently, in order per key, and with the retries and
 * dead letters of its share group. Prepare the group once with: cairn group retries charging on --order key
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
 *             cairn_job_release(job, "cannot print", 0);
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
 * This needs a cluster that is finalized at release 0.7.0. With older nodes the worker runs, but a change of leader can
 * repeat and reorder jobs, prefetched jobs lose an attempt at a stop, and a job that crashes the worker can use up the
 * attempts of others. The worker then reports CAIRN_EVENT_GROUP_TROUBLE with CAIRN_ERR_VERSION once. */
#ifndef CAIRN_WORKER_H
#define CAIRN_WORKER_H

#include <cairn/queue.h>

#ifdef __cplusplus
extern "C" {
#endif

struct cairn_worker;

/* Joins the share group, and calls @handle for each job, never on the client's background thread. A job runs until
 * cairn_job_accept, _release or _reject ends it: in the handler, or later from any thread. If the group keeps dead
 * letters, the worker also reads GROUP.retry. @options may be NULL:
 *     concurrency   64       The most jobs that run at once, up to 10,000.
 *     threads                The threads that call @handle; by default, one for each concurrent job. They block
 *                            signals. With 0, only cairn_worker_dispatch and cairn_worker_run call it.
 *     order         key      key, partition or none: the order that the program relies on. The group's share.order
 *                            provides it, across all workers and retries.
 *     max_hold_ms   300000   The lock of a job is renewed for this long. After that, its attempt fails.
 * The options of a producer, except transactional_id and callbacks, apply to cairn_job_send.
 * Errors: those of cairn_queue_open. CAIRN_ERR_CONFIG also if the group does not provide the order. */
CAIRN_API int cairn_worker_open(struct cairn_client *client, const char *group, const char *const *topics, size_t count,
                                const struct cairn_options *options, void (*handle)(void *arg, struct cairn_job *job),
                                void *arg, struct cairn_worker **out, struct cairn_error *error);

/* Blocks until the worker is told to stop, and then returns 0. With threads=0, it calls the handler meanwhile.
 * Errors after which the worker keeps trying: those of cairn_queue_take, and CAIRN_ERR_UNKNOWN_TOPIC (once for each
 * topic that does not exist). CAIRN_ERR_INVALID: called in a handler. */
CAIRN_API int cairn_worker_run(struct cairn_worker *worker, struct cairn_error *error);

/* For an event loop: readable while cairn_worker_dispatch should be called. Do not read or close it. */
CAIRN_API int cairn_worker_fd(struct cairn_worker *worker);
/* With threads=0, calls the handler for jobs that can begin. It never waits for any. Returns CAIRN_ERR_SHUTDOWN when
 * the worker has stopped and its last job has ended: close it then. Other errors are those of cairn_worker_run;
 * CAIRN_EVENT_GROUP_TROUBLE or CAIRN_EVENT_TOPIC_MISSING has their text. */
CAIRN_API int cairn_worker_dispatch(struct cairn_worker *worker);

/* Sends a result of a worker's job, like cairn_producer_send, but ignores the message's tag. Call it before you end the
 * job. The acceptance waits until all results are durable. If one fails, now or later, the acceptance becomes a release
 * with the error as its reason. A repeated job sends its results again.
 * Errors: those of cairn_producer_send; CAIRN_ERR_INVALID (the job is from cairn_queue_take). */
CAIRN_API int cairn_job_send(struct cairn_job *job, const struct cairn_message *message);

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
