/* Writes records: exactly once, and in order within a partition, even if the network or leaders fail again and again.
 *
 *     #include <cairn/cairn.h>
 *     #include <stdio.h>
 *
 *     int main(void)
 *     {
 *         struct cairn_message message = {.topic = "orders", .partition = CAIRN_PARTITION_ANY,
 *                                         .key = "customer 7", .key_size = 10, .value = "hello", .value_size = 5};
 *         struct cairn_producer *producer;
 *         struct cairn_client *client;
 *         struct cairn_error error;
 *
 *         if (cairn_client_open("127.0.0.1:7400", NULL, &client, &error) != 0 ||
 *             cairn_producer_open(client, NULL, &producer, &error) != 0 ||
 *             cairn_producer_send_confirmed(producer, &message, 30000, NULL, NULL, &error) != 0) {
 *             fprintf(stderr, "%s\n", error.text);
 *             return 1;
 *         }
 *         return cairn_producer_close(producer, 0) != 0 || cairn_client_close(client) != 0;
 *     }
 *
 * cairn_producer_send_confirmed waits for the record's result. cairn_producer_send returns at once, and the delivery
 * callback, a flush or the close reports it. An invalid record fails alone, without the others of its batch.
 *
 *     CAIRN_OK                    The record is durable on a majority of replicas.
 *     CAIRN_ERR_UNKNOWN_OUTCOME   The record may be in the log or not: no majority confirmed it in time. If you send
 *                                 it again, it may be there twice.
 *     any other code              The record is certainly not in the log. */
#ifndef CAIRN_PRODUCER_H
#define CAIRN_PRODUCER_H

#include <stddef.h>
#include <stdint.h>

#include <cairn/client.h>

#ifdef __cplusplus
extern "C" {
#endif

struct cairn_producer;
struct cairn_record;   /* <cairn/consumer.h> */
struct cairn_records;  /* <cairn/consumer.h> */
struct cairn_consumer; /* <cairn/consumer.h> */

#define CAIRN_PARTITION_ANY (-1) /* by the key and the option partitioner; without a key, partitions take turns */
#define CAIRN_TIMESTAMP_NOW 0     /* the time of the call */
#define CAIRN_OFFSET_UNKNOWN (-1) /* the record is durable, but the node no longer knows its offset */

struct cairn_header {
    const char *key; /* NUL-terminated */
    const void *value;
    size_t value_size; /* if @value is NULL, the header has a null value */
};

/* The pointers need to be valid only during the call. Unset fields must be zero. */
struct cairn_message {
    const char *topic;
    int32_t partition; /* or CAIRN_PARTITION_ANY; 0 with another partition's key needs the option choose_partitions */
    const void *key;   /* NULL: no key */
    size_t key_size;
    const void *value; /* NULL: a null value; in a compacted topic it deletes the key */
    size_t value_size;
    const struct cairn_header *headers;
    size_t header_count;
    int64_t timestamp_ms;                    /* or CAIRN_TIMESTAMP_NOW */
    void *tag;                               /* passed to the delivery callback */
    const struct cairn_record *headers_from; /* copy all headers of this record, before @headers; NULL: none */
};

/* The result for the records of one batch; all of them have the same. Record i has the tag tags[i] and the offset
 * @base_offset + i (unless @base_offset is CAIRN_OFFSET_UNKNOWN). Valid only during the callback. */
struct cairn_delivery {
    int code; /* enum cairn_code */
    const char *text;
    const char *topic;
    int32_t partition;
    int64_t base_offset;
    size_t count;
    void *const *tags; /* of @count records */
};

struct cairn_producer_stats {
    uint64_t records_sent;         /* accepted by cairn_producer_send */
    uint64_t records_acknowledged; /* CAIRN_OK */
    uint64_t records_unknown;      /* CAIRN_ERR_UNKNOWN_OUTCOME */
    uint64_t records_failed;       /* ended with another code: certainly not written */
    uint64_t bytes_acknowledged;   /* size of the batches as they were sent, so compressed */
    uint64_t batches_acknowledged;
    uint64_t batches_retried;
    uint64_t buffer_used_bytes;
};

/* @options may be NULL. Errors: CAIRN_ERR_CONFIG (an option), CAIRN_ERR_NOMEM. */
CAIRN_API int cairn_producer_open(struct cairn_client *client, const struct cairn_options *options,
                                  struct cairn_producer **out, struct cairn_error *error);

/* Calls @callback once for each batch, on the client's background thread, in the order of the records within each
 * partition. The callback must not block. It may call cairn_producer_send, which then never waits, but not flush or
 * close. Set it before the first send: results that came earlier are not reported. */
CAIRN_API void cairn_producer_on_delivery(struct cairn_producer *producer,
                                          void (*callback)(void *arg, const struct cairn_delivery *delivery),
                                          void *arg);

/* A file descriptor for an event loop. It becomes readable when records have got their result, and when a send that
 * returned CAIRN_ERR_BUFFER_FULL or CAIRN_ERR_LEADER_NOT_READY is worth repeating; sometimes also without a reason.
 * Then call cairn_producer_dispatch, and send again afterwards. Set max_block_ms=0, so that a send never waits. Do not
 * read or close the descriptor. Any thread. Returns -1 if the process has no descriptor left. */
CAIRN_API int cairn_producer_fd(struct cairn_producer *producer);

/* Clears the descriptor, and never waits. With the option callbacks=dispatch, it also runs the delivery callback for
 * the results so far, in this thread, so the callback needs no locks. Results are kept in memory until then. Flush and
 * close run the callback too; the last results of a close come on the background thread, while the caller waits.
 * Errors: CAIRN_ERR_BUSY (the callback is running; close then returns the same), CAIRN_ERR_NOMEM (results were lost). */
CAIRN_API int cairn_producer_dispatch(struct cairn_producer *producer, struct cairn_error *error);

/* Copies @message into the buffer, to be sent in the background. Any thread. If the buffer is full or the topic is
 * not known yet, the call waits up to max_block_ms. If it returns an error, the record will not be sent.
 *
 * Errors: CAIRN_ERR_BUFFER_FULL (try again later), CAIRN_ERR_UNKNOWN_TOPIC (the topic does not exist or was deleted;
 * records accepted before this was known end with the same code), CAIRN_ERR_LEADER_NOT_READY (within max_block_ms,
 * no node said where the topic's partitions are), CAIRN_ERR_INVALID (partition, sizes or timestamp; or the call is in
 * a delivery callback, and the producer is being closed), CAIRN_ERR_TOO_BIG, CAIRN_ERR_NOMEM. With a transactional_id
 * also CAIRN_ERR_TRANSACTION_STATE and CAIRN_ERR_PRODUCER_FENCED: no transaction is open, or it must be aborted. After
 * any error but CAIRN_ERR_BUFFER_FULL and CAIRN_ERR_LEADER_NOT_READY, an open transaction can only be aborted. */
CAIRN_API int cairn_producer_send(struct cairn_producer *producer, const struct cairn_message *message,
                                  struct cairn_error *error);

/* Sends @message, and waits at most @timeout_ms for its result. Any number of threads may do so at once, and their
 * records share batches. On success, *partition and *offset say where the record is; both pointers may be NULL.
 * Errors: those of cairn_producer_send, and the record's result. If the time is up, that is CAIRN_ERR_UNKNOWN_OUTCOME,
 * and the producer goes on trying. Never call this on the background thread. */
CAIRN_API int cairn_producer_send_confirmed(struct cairn_producer *producer, const struct cairn_message *message,
                                            uint32_t timeout_ms, int32_t *partition, int64_t *offset,
                                            struct cairn_error *error);

/* Like cairn_producer_send, for a schedule topic: its target topic gets the record at @deliver_at_ms (milliseconds since
 * 1970), or at once if that has passed. This sets the header deliver_at. The record replaces the pending one with the
 * same key; to cancel that, send the key with a NULL value. Both also work in transactions.
 *
 * Errors: those of cairn_producer_send; CAIRN_ERR_REFUSED (it is not a schedule topic), CAIRN_ERR_INVALID (the key is
 * missing or empty, or the time is below 10^12). */
CAIRN_API int cairn_producer_schedule(struct cairn_producer *producer, const struct cairn_message *message,
                                      int64_t deliver_at_ms, struct cairn_error *error);

/* Waits until every record that was accepted before this call has a result, and answers for those that this thread or a
 * callback on the background thread has sent since the last flush. In a thread that never sends, it answers for all.
 * Errors: CAIRN_ERR_TIMEOUT (some of them have no result yet); otherwise the code of the first one that was not
 * acknowledged. Never call this on the background thread. */
CAIRN_API int cairn_producer_flush(struct cairn_producer *producer, uint32_t timeout_ms, struct cairn_error *error);

/* Transactions, for producers with the option transactional_id: records in any partitions, and a consumer group's
 * offsets, count all together or not at all. To read records and write their results exactly once, you need only
 * cairn_producer_transform.
 *
 * Between begin and commit, send as usual. CAIRN_OK in the delivery callback then means that the record is durable, and
 * counts if the transaction is committed. Consumers get the records after the commit, unless they ask for uncommitted
 * ones. One transaction of a producer is open at a time; these calls return CAIRN_ERR_BUSY while another thread is in
 * one of them.
 *
 * Give each running program, or each part of it that works alone, an id of its own, and the same one after a restart.
 * The newest producer with an id is the only one: its open aborts what an earlier one has left open, and the earlier
 * one gets CAIRN_ERR_PRODUCER_FENCED from then on. Close a fenced producer, and open a new one if this program should
 * go on. A transaction that is open for longer than transaction_timeout_ms is aborted with the same error. If no newer
 * producer exists, cairn_producer_abort() then succeeds, and this one can begin again. */

/* Sends the results of @record with @producer, and returns 0. A CAIRN_ERR_ code aborts the transaction. @error is never
 * NULL. */
typedef int (*cairn_transform_callback)(void *arg, struct cairn_producer *producer, const struct cairn_records *records,
                                        const struct cairn_record *record, struct cairn_error *error);

/* One round of the exactly-once loop; call it again and again (client/examples/exactly_once.c). It polls @consumer for
 * at most @timeout_ms, calls @process for each record, and commits the results and the offsets in one transaction. If
 * anything fails, it aborts, pauses briefly, and the records come again: first those before the one that failed. The
 * consumer needs the options group_id and auto_commit=false.
 *
 * Returns 0 also if no record came, or a rebalance has intervened. Errors: the value of @process, and those of
 * cairn_consumer_poll and the calls below. After CAIRN_ERR_PRODUCER_FENCED, close the producer and the consumer. After
 * any other error you may call it again; after CAIRN_ERR_UNKNOWN_OUTCOME, that call learns how the commit has ended. */
CAIRN_API int cairn_producer_transform(struct cairn_producer *producer, struct cairn_consumer *consumer,
                                       uint32_t timeout_ms, cairn_transform_callback process, void *arg,
                                       struct cairn_error *error);

/* Begins a transaction. May wait until the last one has ended everywhere. Errors: CAIRN_ERR_TIMEOUT,
 * CAIRN_ERR_PRODUCER_FENCED, CAIRN_ERR_TRANSACTION_STATE (a transaction is open, or the outcome of its commit is not
 * known yet), CAIRN_ERR_INVALID (no transactional_id),
 * CAIRN_ERR_UNKNOWN_OUTCOME (nobody can tell any more what became of the last commit: close the producer). */
CAIRN_API int cairn_producer_begin(struct cairn_producer *producer, uint32_t timeout_ms, struct cairn_error *error);

/* Commits with the transaction what @consumer has processed: for each partition, the offset after the last record that
 * cairn_records_next returned. The consumer needs the options group_id and auto_commit=false. Call this once in a
 * transaction, after all its records were read. After an error the transaction can only be aborted. Errors: those of
 * cairn_consumer_commit, CAIRN_ERR_PRODUCER_FENCED, CAIRN_ERR_TRANSACTION_STATE (also if the consumer has not polled
 * since an abort rewound it). */
CAIRN_API int cairn_producer_send_offsets(struct cairn_producer *producer, struct cairn_consumer *consumer,
                                          uint32_t timeout_ms, struct cairn_error *error);

/* Waits until all records are durable, then commits the transaction. 0: it is committed, for ever. Errors:
 *     CAIRN_ERR_TRANSACTION_STATE  A record or the offsets could not be written, or no transaction is open. Abort.
 *     CAIRN_ERR_PRODUCER_FENCED    The transaction was aborted.
 *     CAIRN_ERR_TIMEOUT            Records are still under way. Commit again to wait longer, or abort.
 *     CAIRN_ERR_UNKNOWN_OUTCOME    The commit was sent, and there is no answer yet. Commit again to learn the outcome.
 *                                  If begin returns this error, too, nobody can tell any more. */
CAIRN_API int cairn_producer_commit(struct cairn_producer *producer, uint32_t timeout_ms, struct cairn_error *error);

/* Aborts the transaction: its records and offsets never count, and its input comes again. The consumer's current poll
 * ends, and it goes back to its last commit or seek. That is the consumer whose offsets this producer has sent or,
 * before any were sent, one with group_id and auto_commit=false that this thread polls.
 *
 * Returns 0 also if none is open; after a failed begin, the input still comes again. Errors: CAIRN_ERR_TIMEOUT (it will
 * be aborted, but consumers may have to wait for that), CAIRN_ERR_PRODUCER_FENCED (it was aborted already),
 * CAIRN_ERR_TRANSACTION_STATE (the commit was sent already: call cairn_producer_commit again). */
CAIRN_API int cairn_producer_abort(struct cairn_producer *producer, uint32_t timeout_ms, struct cairn_error *error);

CAIRN_API void cairn_producer_stats(struct cairn_producer *producer, struct cairn_producer_stats *stats);

/* Flushes for at most @timeout_ms. Records that have no result then end with CAIRN_ERR_UNKNOWN_OUTCOME if they were
 * ever sent, and with another code if not; the callback is still called for them. NULL is allowed.
 *
 * Returns the first failure of a record that no call or callback had reported before this call. An open transaction is
 * aborted; if it has records, this returns CAIRN_ERR_TRANSACTION_STATE. The producer is closed all the same, except
 * after CAIRN_ERR_INVALID (called in a delivery callback, or after fork()) and CAIRN_ERR_BUSY (another thread waits in
 * send or flush). */
CAIRN_API int cairn_producer_close(struct cairn_producer *producer, uint32_t timeout_ms);

#ifdef __cplusplus
}
#endif

#endif
