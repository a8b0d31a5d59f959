/* Consumer groups. The members of a group share the partitions of their topics: each partition belongs to one member at
 * a time. The group commits to the cluster how far it has read. Members can use this library or any Kafka client,
 * because both speak the same protocol.
 *
 *     #include <cairn/cairn.h>
 *     #include <signal.h>
 *     #include <stdio.h>
 *
 *     static volatile sig_atomic_t stopping;
 *
 *     static void on_signal(int number)
 *     {
 *         stopping = number;
 *     }
 *
 *     int main(void)
 *     {
 *         const char *topics[] = {"orders", "payments"};
 *         struct cairn_options *options = cairn_options_new();
 *         struct cairn_consumer *consumer = NULL;
 *         struct cairn_client *client = NULL;
 *         struct cairn_records *records;
 *         struct cairn_record record;
 *         struct cairn_error error;
 *
 *         signal(SIGINT, on_signal);
 *         signal(SIGTERM, on_signal);
 *         cairn_options_set(options, "group_id", "webhook-delivery");
 *         bool ok = cairn_client_open("127.0.0.1:7400", NULL, &client, &error) == 0 &&
 *                   cairn_consumer_open(client, options, &consumer, &error) == 0 &&
 *                   cairn_consumer_subscribe(consumer, topics, 2, &error) == 0;
 *         while (ok) {
 *             ok = cairn_consumer_poll(consumer, 500, &records, &error) == 0;
 *             if (stopping) {
 *                 break; // after the poll, which confirms the records before it
 *             }
 *             while (cairn_records_next(records, &record)) {
 *                 printf("%s %d %lld\n", cairn_records_topic(records), cairn_records_partition(records),
 *                        (long long)record.offset);
 *             }
 *             fflush(stdout);
 *         }
 *         if (!ok) {
 *             fprintf(stderr, "%s\n", error.text);
 *         }
 *         cairn_consumer_close(consumer);
 *         cairn_client_close(client);
 *         cairn_options_free(options);
 *         return ok ? 0 : 1;
 *     }
 *
 * Each record is processed at least once. By default the consumer commits automatically: every auto_commit_interval_ms,
 * before it gives up partitions, and when it closes. It commits only records that count as processed. The records of
 * one poll count as processed when the program polls again or commits. So if it cannot process a record, it just closes
 * the consumer, and the record comes again.
 *
 * A program that gives records to several threads sets done_by=record and calls cairn_consumer_done for each record
 * (client/examples/workers.c). With auto_commit=false the program commits by itself.
 *
 * The program must keep polling. After max_poll_interval_ms without a poll, its partitions go to other members, and
 * the option on_lost says how the program is told. cairn_records_next ends a slow poll long before that.
 * Use a consumer from one thread at a time, except for functions marked "any thread". */
#ifndef CAIRN_GROUP_H
#define CAIRN_GROUP_H

#include <cairn/consumer.h>

#ifdef __cplusplus
extern "C" {
#endif

struct cairn_topic_partition {
    const char *topic;
    int32_t partition;
    int64_t offset; /* of the next record to read; -1: none, or not known */
};

enum cairn_rebalance {
    CAIRN_REBALANCE_ASSIGNED = 1, /* the consumer gets these partitions; there may be none. With a cooperative assignor
                                     it also keeps those that it has. Reading begins at their offsets (-1: as the option
                                     from_offset says); the callback can change this with cairn_consumer_seek */
    CAIRN_REBALANCE_REVOKED = 2,  /* the consumer gives these up after the callback: the last chance to commit */
    CAIRN_REBALANCE_LOST = 3      /* these were taken away; others may read them already, so commits are refused */
};

/* Joins the group named by the option group_id, and subscribes to these topics instead of any earlier ones. Returns
 * at once; partitions arrive during later polls. Errors: CAIRN_ERR_INVALID (no topics, a topic name that is not
 * allowed, no group_id, or partitions were assigned with cairn_consumer_assign), CAIRN_ERR_NOMEM.
 *
 * With group_protocol=consumer, a name that begins with '^' is a regular expression (RE2). It stands for all topics,
 * also later ones, whose whole name it matches: "^orders-.*".
 *
 * Poll returns later errors. These are final until the program subscribes again: CAIRN_ERR_FENCED_INSTANCE (another
 * member uses the same group_instance_id now), CAIRN_ERR_INVALID_GROUP, CAIRN_ERR_GROUP_FULL,
 * CAIRN_ERR_INCONSISTENT_PROTOCOL (the members have no assignor in common), CAIRN_ERR_INVALID_SESSION_TIMEOUT. With
 * group_protocol=consumer also CAIRN_ERR_INVALID_REGEX and CAIRN_ERR_UNRELEASED_INSTANCE (a member with this
 * group_instance_id runs, or crashed less than a session ago). */
CAIRN_API int cairn_consumer_subscribe(struct cairn_consumer *consumer, const char *const *topics, size_t count,
                                       struct cairn_error *error);

/* Gives up all partitions and leaves the group. First the rebalance callback gets CAIRN_REBALANCE_REVOKED and, with
 * auto_commit, the consumer commits what was processed. That excludes the records of the last poll, even if the
 * callback commits, unless the program has committed them before or reported them as done. A static member
 * (group_instance_id) keeps its place if it returns within the session timeout. The call waits for the group's
 * coordinator, a few seconds at most. Errors: CAIRN_ERR_INVALID (called in a callback, or after fork()), CAIRN_ERR_BUSY
 * (another thread polls). */
CAIRN_API int cairn_consumer_unsubscribe(struct cairn_consumer *consumer);

/* Sets the callback for changes of the partitions. Poll, unsubscribe and close call it in their own thread.
 * @partitions is valid only during the callback. The callback may commit, seek, pause and read positions, but not
 * poll, subscribe, unsubscribe or close. */
CAIRN_API void
cairn_consumer_on_rebalance(struct cairn_consumer *consumer,
                            void (*callback)(void *arg, struct cairn_consumer *consumer, enum cairn_rebalance what,
                                             const struct cairn_topic_partition *partitions, size_t count),
                            void *arg);

/* Returns the partitions that poll reads now, with their positions, whether the group or the program assigned them.
 * Writes at most @max of them. *count becomes the number of all of them, which can be more than @max. The topic names
 * are valid until the next poll or close. */
CAIRN_API void cairn_consumer_assignment(struct cairn_consumer *consumer, struct cairn_topic_partition *partitions,
                                         size_t max, size_t *count);

/* Commits offsets and waits for the answer. With @offsets NULL it commits, for each partition, the offset after the
 * last record that cairn_records_next returned; otherwise the @count given offsets. Errors:
 * CAIRN_ERR_ILLEGAL_GENERATION, CAIRN_ERR_UNKNOWN_MEMBER and CAIRN_ERR_REBALANCE (partitions were assigned again;
 * their new owners continue from the last commit), CAIRN_ERR_TIMEOUT (the offsets may be committed or not),
 * CAIRN_ERR_UNKNOWN_TOPIC, CAIRN_ERR_INVALID (no group_id), CAIRN_ERR_BUSY. */
CAIRN_API int cairn_consumer_commit(struct cairn_consumer *consumer, const struct cairn_topic_partition *offsets,
                                    size_t count, uint32_t timeout_ms, struct cairn_error *error);

/* The same without waiting. Commits happen in the order of the calls. @callback (may be NULL) is called once, on the
 * client's background thread, before close returns; it must not block. If the call returns an error, nothing is
 * committed and @callback is not called. Errors: as above, and CAIRN_ERR_INVALID in a callback of a consumer that is
 * being closed. */
CAIRN_API int cairn_consumer_commit_async(struct cairn_consumer *consumer, const struct cairn_topic_partition *offsets,
                                          size_t count, void (*callback)(void *arg, int code, const char *text),
                                          void *arg, struct cairn_error *error);

/* @offset becomes the offset that the group has committed for this partition; -1: none. Errors: CAIRN_ERR_TIMEOUT,
 * CAIRN_ERR_UNSTABLE_OFFSET (an open transaction changes it: ask again), CAIRN_ERR_INVALID (no group_id). */
CAIRN_API int cairn_consumer_committed(struct cairn_consumer *consumer, const char *topic, int32_t partition,
                                       uint32_t timeout_ms, int64_t *offset, struct cairn_error *error);

#ifdef __cplusplus
}
#endif

#endif
