/* Reads the committed records of partitions that the program chooses: in order, without gaps or duplicates. If several
 * consumers should share the partitions of a topic and commit their offsets, see <cairn/group.h>.
 *
 *     #include <cairn/cairn.h>
 *     #include <stdio.h>
 *
 *     int main(void)
 *     {
 *         struct cairn_consumer *consumer = NULL;
 *         struct cairn_client *client = NULL;
 *         struct cairn_records *records;
 *         struct cairn_record record;
 *         struct cairn_error error;
 *         int rv = cairn_client_open("127.0.0.1:7400", NULL, &client, &error);
 *
 *         if (rv == 0) {
 *             rv = cairn_consumer_open(client, NULL, &consumer, &error);
 *         }
 *         if (rv == 0) {
 *             rv = cairn_consumer_assign(consumer, "orders", 0, CAIRN_OFFSET_EARLIEST, &error);
 *         }
 *         while (rv == 0) {
 *             rv = cairn_consumer_poll(consumer, 1000, &records, &error);
 *             while (rv == 0 && cairn_records_next(records, &record)) {
 *                 fwrite(record.value, 1, record.value_size, stdout);
 *                 putchar('\n');
 *             }
 *             fflush(stdout);
 *         }
 *         fprintf(stderr, "%s\n", error.text);
 *         cairn_consumer_close(consumer);
 *         cairn_client_close(client);
 *         return 1;
 *     }
 *
 * Use a consumer from one thread at a time, except for functions marked "any thread". Poll, unsubscribe and close
 * return CAIRN_ERR_BUSY while another thread is in one of them. */
#ifndef CAIRN_CONSUMER_H
#define CAIRN_CONSUMER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <cairn/client.h>

#ifdef __cplusplus
extern "C" {
#endif

struct cairn_consumer;
struct cairn_records;

#define CAIRN_OFFSET_EARLIEST (-2)
#define CAIRN_OFFSET_LATEST (-1)

/* The pointers are valid as long as the records of the poll that returned them. */
struct cairn_record {
    int64_t offset;
    int64_t timestamp_ms;
    const void *key; /* NULL: no key */
    size_t key_size;
    const void *value; /* NULL: the record has a null value */
    size_t value_size;
    size_t header_count;
    const void *headers; /* for cairn_record_header */
    const void *headers_end;
};

struct cairn_record_header {
    const char *key; /* not NUL-terminated */
    size_t key_size;
    const void *value;
    size_t value_size;
};

/* @options may be NULL. Errors: CAIRN_ERR_CONFIG (an option), CAIRN_ERR_NOMEM. */
CAIRN_API int cairn_consumer_open(struct cairn_client *client, const struct cairn_options *options,
                                  struct cairn_consumer **out, struct cairn_error *error);
/* Also leaves the consumer group, as cairn_consumer_unsubscribe does. NULL is allowed. If this returns an error,
 * nothing was closed: CAIRN_ERR_INVALID (called in a callback, or after fork()), CAIRN_ERR_BUSY (another thread
 * polls; cairn_consumer_wakeup makes its poll return). */
CAIRN_API int cairn_consumer_close(struct cairn_consumer *consumer);

/* Reads @partition of @topic, beginning at @offset, CAIRN_OFFSET_EARLIEST or CAIRN_OFFSET_LATEST. If the partition is
 * already assigned, this moves the position, as cairn_consumer_seek does. Errors: CAIRN_ERR_INVALID (the offset is
 * not allowed, or the consumer has subscribed to topics), CAIRN_ERR_NOMEM. If the topic or partition does not exist,
 * poll returns the error. */
CAIRN_API int cairn_consumer_assign(struct cairn_consumer *consumer, const char *topic, int32_t partition,
                                    int64_t offset, struct cairn_error *error);
/* Stops reading the partition. Errors: CAIRN_ERR_NOT_FOUND (not assigned), CAIRN_ERR_INVALID (the consumer has
 * subscribed, so its group assigns the partitions). */
CAIRN_API int cairn_consumer_unassign(struct cairn_consumer *consumer, const char *topic, int32_t partition);

/* Errors: CAIRN_ERR_NOT_FOUND (not assigned), CAIRN_ERR_INVALID (offset). */
CAIRN_API int cairn_consumer_seek(struct cairn_consumer *consumer, const char *topic, int32_t partition, int64_t offset,
                                  struct cairn_error *error);

/* While a partition is paused, poll returns none of its records, and its position stays. Errors: CAIRN_ERR_NOT_FOUND
 * (not assigned). */
CAIRN_API int cairn_consumer_pause(struct cairn_consumer *consumer, const char *topic, int32_t partition);
CAIRN_API int cairn_consumer_resume(struct cairn_consumer *consumer, const char *topic, int32_t partition);

/* Returns the next records, all from one partition. *records is valid until the next poll or close. Records that the
 * program did not take with cairn_records_next come again with the next poll. If nothing came within @timeout_ms, the
 * call returns 0 and *records is NULL. A poll ends after it has decompressed about 8 MiB.
 *
 * Errors: CAIRN_ERR_OFFSET_OUT_OF_RANGE (only with on_out_of_range=error; seek to continue), CAIRN_ERR_UNKNOWN_TOPIC.
 * CAIRN_ERR_CORRUPT, CAIRN_ERR_MALFORMED and CAIRN_ERR_UNSUPPORTED_CODEC mean that a batch cannot be read; the text
 * names its partition and offset. The next polls fetch the batch again or, with the option on_damaged=skip, continue
 * after it. CAIRN_ERR_AUTHENTICATION means that the client's login has been refused for several seconds.
 * CAIRN_ERR_UNKNOWN_MEMBER (only with on_lost=error): the consumer has lost its partitions; poll again to rejoin. */
CAIRN_API int cairn_consumer_poll(struct cairn_consumer *consumer, uint32_t timeout_ms, struct cairn_records **records,
                                  struct cairn_error *error);

/* Makes the poll that is waiting now return at once, with 0 and no records. If none is waiting, the next poll that
 * would wait returns at once instead. In a member of a group, it also ends the records of the current poll (see
 * cairn_records_next). Any thread, also in a signal handler. NULL is allowed. */
CAIRN_API void cairn_consumer_wakeup(struct cairn_consumer *consumer);

/* A file descriptor that is readable while cairn_consumer_poll has records or an error to return. Use it with poll(),
 * epoll or an event loop, together with the program's other descriptors (client/examples/event_loop.c). When it is
 * readable, call cairn_consumer_poll with a timeout of 0; sometimes that returns no records. The descriptor belongs
 * to the consumer: do not read or close it. A member of a group must still poll at least every max_poll_interval_ms.
 * Any thread. */
CAIRN_API int cairn_consumer_fd(struct cairn_consumer *consumer);

/* Only with the option done_by=record: tells the consumer that the program has processed the record at @offset, which
 * cairn_records_next returned. Any thread, and in any order. The consumer commits the lowest offset of the partition
 * that is not done. When the group takes a partition away, poll first waits for its records to be done (at most
 * finish_timeout_ms) and returns no records meanwhile. A record that is never done stops the commits of its partition
 * and, after 100,000 more records, also the reading.
 *
 * Errors: CAIRN_ERR_NOT_FOUND (the record was done already; or the partition was taken away or the position was
 * moved, and the record will be read again), CAIRN_ERR_INVALID (done_by=poll). */
CAIRN_API int cairn_consumer_done(struct cairn_consumer *consumer, const char *topic, int32_t partition,
                                  int64_t offset);

/* Gives the records one after the other. Returns false after the last one, and if @records is NULL. Allocates no
 * memory, except for eight bytes per record with done_by=record.
 *
 * Slow work must not hold up commits and rebalances. So for a member of a group, this also returns false when a
 * rebalance waits, after cairn_consumer_wakeup, and about 3 s after the poll's first record (a quarter of
 * max_poll_interval_ms, if that is less). It never does so before the first record. The position then moves back to
 * the first remaining record, which the next poll returns. The option max_poll_records works in the same way.
 * A wakeup does not end a poll in its first 100 ms. */
CAIRN_API bool cairn_records_next(struct cairn_records *records, struct cairn_record *record);
/* If @records is NULL, the next three functions return "", -1 and 0. */
CAIRN_API const char *cairn_records_topic(const struct cairn_records *records);
CAIRN_API int32_t cairn_records_partition(const struct cairn_records *records);
/* The number of bytes that came over the network, so compressed if the batches are compressed. A poll that continues
 * with the remaining records of the last one reports 0, so the sum counts each byte once. */
CAIRN_API size_t cairn_records_size(const struct cairn_records *records);

/* Gives the next header of a record that cairn_records_next returned, and removes it from @record. To keep all
 * headers, pass a copy of the record. Returns false if there are no more. */
CAIRN_API bool cairn_record_header(struct cairn_record *record, struct cairn_record_header *header);
/* Finds the header with this key; if there are several, the last one. Does not change @record. Returns false if there
 * is none. To copy all headers to another record, use headers_from in struct cairn_message. */
CAIRN_API bool cairn_record_find_header(const struct cairn_record *record, const char *key,
                                        struct cairn_record_header *header);

/* @offset becomes the offset of the next record that poll returns. After an error for a batch that cannot be read, it
 * is the offset of that batch. It is CAIRN_OFFSET_EARLIEST or CAIRN_OFFSET_LATEST until the consumer has learned the
 * number from the cluster. Any thread. Errors: CAIRN_ERR_NOT_FOUND (not assigned).
 *
 * Read it after cairn_records_next has returned false. If the polling thread reads it earlier, here or with
 * cairn_consumer_assignment, the poll returns all records up to it. Only max_poll_records, or three quarters of
 * max_poll_interval_ms, can then end it early; committing that position commits only the returned records. */
CAIRN_API int cairn_consumer_position(struct cairn_consumer *consumer, const char *topic, int32_t partition,
                                      int64_t *offset);
/* @offset becomes the offset after the last committed record, as the last fetch reported it; -1: nothing was fetched
 * yet. The lag is this offset minus the position. Any thread. Errors: CAIRN_ERR_NOT_FOUND (not assigned). */
CAIRN_API int cairn_consumer_high_watermark(struct cairn_consumer *consumer, const char *topic, int32_t partition,
                                            int64_t *offset);

#ifdef __cplusplus
}
#endif

#endif
