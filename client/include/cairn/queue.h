/* Work that may fail: queues, retries and dead letters. deploy/site/build/queues.md explains them.
 *
 * The members of a share group take single records, from the same partitions. Each record is locked for its member
 * until that accepts, releases or rejects it. A record can come again after a crash, so the work must bear repetition.
 * <cairn/worker.h> runs the jobs for you. Prepare the group once: cairn group retries printers on --from earliest
 *
 *     #include <cairn/cairn.h>
 *     #include <stdio.h>
 *
 *     int main(void)
 *     {
 *         const char *topic = "orders";
 *         struct cairn_client *client = NULL;
 *         struct cairn_queue *queue = NULL;
 *         struct cairn_error error;
 *         struct cairn_job *job;
 *         int rv = cairn_client_open("127.0.0.1:7400", NULL, &client, &error);
 *
 *         if (rv == 0) {
 *             rv = cairn_queue_open(client, "printers", &topic, 1, NULL, &queue, &error);
 *         }
 *         while (rv == 0 && (rv = cairn_queue_take(queue, 1000, &job, &error)) == 0) {
 *             if (job != NULL && printf("%.*s\n", (int)job->record.value_size, (const char *)job->record.value) > 0 &&
 *                 fflush(stdout) == 0) {
 *                 cairn_job_accept(job);
 *             } else {
 *                 cairn_job_suspend(job, "the printer is away");
 *             }
 *         }
 *         fprintf(stderr, "%s\n", error.text);
 *         cairn_queue_close(queue, 10000);
 *         cairn_client_close(client);
 *         return 1;
 *     }
 *
 * Any threads may use a queue and its jobs at the same time, until one of them closes it. */
#ifndef CAIRN_QUEUE_H
#define CAIRN_QUEUE_H

#include <cairn/consumer.h>
#include <cairn/producer.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- share groups ------------------------------------------------------------------------------------------------ */

struct cairn_queue;

/* Valid until it is ended, or its queue is closed. */
struct cairn_job {
    const char *topic;
    int32_t partition;
    uint32_t attempt; /* 1 at first */
    bool last;        /* by the group's config when the queue was opened, no attempt follows a release */
    struct cairn_record record;
};

/* Joins the share group. If the group keeps dead letters, the queue also reads GROUP.retry, where redriven ones arrive.
 * @options may be NULL:
 *     max_jobs      100      The most records that it holds of each node, taken or not. It begins with so many,
 *                            and then prefetches about as many as the program takes in a second.
 *     max_hold_ms   300000   So long it renews the lock of a record. Then another member gets the record, and
 *                            this queue fetches nothing until the job has ended.
 *     unprepared_group  refuse  allow: open it although nobody has chosen where it starts, and what happens to
 *                            aborted and failed records.
 * Errors: CAIRN_ERR_CONFIG (also: the group is not prepared), CAIRN_ERR_INVALID, CAIRN_ERR_TIMEOUT (no node has
 * answered within request_timeout_ms), CAIRN_ERR_VERSION, CAIRN_ERR_GROUP_FORBIDDEN, CAIRN_ERR_NOMEM. */
CAIRN_API int cairn_queue_open(struct cairn_client *client, const char *group, const char *const *topics, size_t count,
                               const struct cairn_options *options, struct cairn_queue **out,
                               struct cairn_error *error);

/* *job is NULL if none came within @timeout_ms. After an error, the queue tries again by itself. Errors:
 * CAIRN_ERR_GROUP_NOT_FOUND (the name is that of an ordinary group), CAIRN_ERR_TOPIC_FORBIDDEN,
 * CAIRN_ERR_GROUP_FORBIDDEN, CAIRN_ERR_TOO_MANY_QUEUES, CAIRN_ERR_CORRUPT, CAIRN_ERR_AUTHENTICATION. */
CAIRN_API int cairn_queue_take(struct cairn_queue *queue, uint32_t timeout_ms, struct cairn_job **job,
                               struct cairn_error *error);
/* Readable while cairn_queue_take should be called. Do not read or close it. */
CAIRN_API int cairn_queue_fd(struct cairn_queue *queue);

/* Each of these six ends the job, and returns at once. @job and @reason may be NULL; the dead letter gets its first
 * 1,024 bytes. */
CAIRN_API void cairn_job_accept(struct cairn_job *job);
/* The record comes again after the group's back-off, or after @delay_ms if that is longer. After its last attempt it
 * becomes a dead letter. */
CAIRN_API void cairn_job_release(struct cairn_job *job, const char *reason, uint32_t delay_ms);
/* The record becomes a dead letter now. */
CAIRN_API void cairn_job_reject(struct cairn_job *job, const char *reason);
/* The service that the job needs is down. The job waits without using up an attempt, and counts against a worker's
 * concurrency. Single jobs, of other keys if there are any, probe the service after pauses that double from 1 s to 8 s.
 * Once a later job is accepted, the suspended ones run again, and suspending one of these releases it. */
CAIRN_API void cairn_job_suspend(struct cairn_job *job, const char *reason);
/* Accepts a job that needs no work, such as a record for another service. Suspended jobs then keep waiting. */
CAIRN_API void cairn_job_ignore(struct cairn_job *job);
/* The record comes again after @delay_ms (at most max_hold_ms), and never uses up an attempt. */
CAIRN_API void cairn_job_return(struct cairn_job *job, uint32_t delay_ms);

/* Waits until no ended job is on its way. 0: the ends of all jobs since the last flush are durable. Otherwise some of
 * these records may come again: CAIRN_ERR_RECORD_NOT_HELD, CAIRN_ERR_UNKNOWN_OUTCOME, CAIRN_ERR_TIMEOUT. */
CAIRN_API int cairn_queue_flush(struct cairn_queue *queue, uint32_t timeout_ms, struct cairn_error *error);

/* Sends the ends of jobs, and leaves the group, within @timeout_ms. A job that was taken and not ended uses up an
 * attempt; a prefetched one does not. NULL is allowed. Errors
 * (nothing was closed): CAIRN_ERR_INVALID (called in a callback, or after fork()). */
CAIRN_API int cairn_queue_close(struct cairn_queue *queue, uint32_t timeout_ms);

/* ---- ordinary groups --------------------------------------------------------------------------------------------- */

/* @record, the last one that cairn_records_next returned, has failed. Writes it to GROUP.failed, adds the consumer's
 * offsets, and commits. The cluster brings it back in GROUP.retry, so subscribe to that too. With @final it becomes a
 * dead letter at once.
 *
 * With done_by=record, the record is done as soon as the report is durable; in a transaction, when that is committed,
 * also by a repeated cairn_producer_commit. Calling cairn_consumer_done as well does no harm.
 *
 * If @producer has a transactional_id, the three steps are one transaction: the open one, or else a new one. Otherwise
 * the record is durable before the offsets are committed. @timeout_ms is for each step. Errors: those of
 * cairn_producer_begin, _send, _send_offsets and _commit, or of cairn_producer_flush and cairn_consumer_commit. */
CAIRN_API int cairn_consumer_fail(struct cairn_consumer *consumer, struct cairn_producer *producer,
                                  const struct cairn_record *record, const char *reason, bool final,
                                  uint32_t timeout_ms, struct cairn_error *error);

#ifdef __cplusplus
}
#endif

#endif
