/* The table of all error codes. A function that returns an int status returns 0 or one of these codes. The native
 * protocol uses the same numbers, so they are never reused or changed. */
#ifndef CAIRN_BASE_ERR_H
#define CAIRN_BASE_ERR_H

#include <stdbool.h>

#define MUST_USE __attribute__((warn_unused_result))

/* X(name, number, retriable, text) */
#define ERR_TABLE(X)                                                                                                   \
    X(ERR_NOMEM, 1, true, "out of memory")                                                                             \
    X(ERR_INVALID, 2, false, "invalid argument")                                                                       \
    X(ERR_MALFORMED, 3, false, "the data is not in the expected format")                                               \
    X(ERR_CORRUPT, 4, false, "corrupt data")                                                                           \
    X(ERR_IO, 5, false, "input/output error")                                                                          \
    X(ERR_NO_SPACE, 6, true, "no space left for new records")                                                          \
    X(ERR_NOT_FOUND, 7, false, "not found")                                                                            \
    X(ERR_EXISTS, 8, false, "already exists")                                                                          \
    X(ERR_BUSY, 9, true, "a limit has been reached, try again later")                                                  \
    X(ERR_SHUTDOWN, 10, true, "shutting down")                                                                         \
    X(ERR_CANCELLED, 11, true, "cancelled")                                                                            \
    X(ERR_TIMEOUT, 12, true, "timed out")                                                                              \
    X(ERR_TOO_BIG, 13, false, "larger than the limit")                                                                 \
    X(ERR_VERSION, 14, false, "version not supported")                                                                 \
    X(ERR_UNKNOWN_CALL, 15, false, "the node does not support this request")                                           \
    X(ERR_NOT_LEADER, 16, true, "not the leader of this partition")                                                    \
    X(ERR_LEADER_NOT_READY, 17, true, "no leader is ready to serve requests yet")                                      \
    X(ERR_UNKNOWN_OUTCOME, 18, true, "the outcome is unknown: the request may or may not have taken effect")           \
    X(ERR_UNKNOWN_TOPIC, 19, true, "unknown topic or partition")                                                       \
    X(ERR_TOPIC_EXISTS, 20, false, "a topic with this name already exists")                                            \
    X(ERR_INVALID_TOPIC, 21, false, "invalid topic name")                                                              \
    X(ERR_INVALID_PARTITIONS, 22, false, "invalid number of partitions")                                               \
    X(ERR_INVALID_REPLICAS, 23, false, "invalid number of replicas")                                                   \
    X(ERR_INVALID_CONFIG, 24, false, "invalid configuration value")                                                    \
    X(ERR_OFFSET_OUT_OF_RANGE, 25, false, "offset out of range")                                                       \
    X(ERR_INVALID_RECORD, 26, false, "invalid record batch")                                                           \
    X(ERR_BATCH_TOO_BIG, 27, false, "record batch larger than max.message.bytes")                                      \
    X(ERR_OUT_OF_ORDER_SEQUENCE, 28, false, "sequence number out of order")                                            \
    X(ERR_PRODUCER_FENCED, 29, false, "a newer producer epoch has been seen for this producer id")                     \
    X(ERR_DUPLICATE_SEQUENCE, 30, false, "duplicate sequence number, older than the retained batches")                 \
    X(ERR_REPEATED, 85, false, "the topic already has a record with this value of once.by")                            \
    X(ERR_CLUSTER_MISMATCH, 31, false, "the other side belongs to another cluster")                                    \
    X(ERR_NODE_MISMATCH, 32, false, "the node id is not the expected one")                                             \
    X(ERR_NOT_FORMED, 33, true, "the cluster is not formed yet")                                                       \
    X(ERR_CLOSED, 34, true, "connection closed")                                                                       \
    X(ERR_REFUSED, 35, false, "refused")                                                                               \
    X(ERR_DISK_WIPED, 36, false, "the cluster knows this node id, but not the disk (wiped or replaced?)")              \
    X(ERR_STALE_BOOT, 37, false, "the node's boot counter is lower than before")                                       \
    X(ERR_TORN, 38, false, "the data is truncated")                                                                    \
    X(ERR_UNSUPPORTED_CODEC, 39, false, "compression codec not supported")                                             \
    X(ERR_BUFFER_FULL, 40, true, "the buffer is full")                                                                 \
    X(ERR_CONFIG, 41, false, "invalid configuration")                                                                  \
    X(ERR_NOT_COORDINATOR, 42, true, "not the coordinator of this consumer group")                                     \
    X(ERR_INVALID_GROUP, 43, false, "invalid consumer group name")                                                     \
    X(ERR_GROUP_NOT_FOUND, 44, false, "consumer group not known")                                                      \
    X(ERR_GROUP_FULL, 45, false, "the consumer group has reached its maximum number of members")                       \
    X(ERR_NON_EMPTY_GROUP, 46, false, "the consumer group has members")                                                \
    X(ERR_UNKNOWN_MEMBER, 47, false, "not a member of the consumer group")                                             \
    X(ERR_MEMBER_ID_REQUIRED, 48, false, "join again with the member id from this response")                           \
    X(ERR_ILLEGAL_GENERATION, 49, false, "not the consumer group's current generation")                                \
    X(ERR_REBALANCE, 50, false, "the consumer group is rebalancing, join again")                                       \
    X(ERR_FENCED_INSTANCE, 51, false, "another member has taken over this group.instance.id")                          \
    X(ERR_INCONSISTENT_PROTOCOL, 52, false, "the member supports no protocol that the consumer group can use")         \
    X(ERR_INVALID_SESSION_TIMEOUT, 53, false, "the session timeout is outside the allowed range")                      \
    X(ERR_SUBSCRIBED, 54, false, "the consumer group is subscribed to the topic")                                      \
    X(ERR_OFFSET_METADATA_TOO_BIG, 55, false, "the metadata of a committed offset is larger than the limit")           \
    X(ERR_RECORD_NOT_HELD, 71, false, "the member does not hold the record: its lock has expired")                     \
    X(ERR_SESSION_NOT_FOUND, 72, true, "this node has no share session of the member")                                 \
    X(ERR_SESSION_EPOCH, 73, true, "not the next epoch of the share session")                                          \
    X(ERR_SESSION_LIMIT, 74, true, "the node or the connection has too many share sessions")                           \
    X(ERR_QUEUE_FULL, 75, true, "too many retries or scheduled records are pending, try again later")                  \
    X(ERR_TOO_MANY_QUEUES, 76, false, "the partition has 256 share groups: delete one")                                \
    X(ERR_FENCED_MEMBER_EPOCH, 80, false, "the member was fenced from the consumer group: join again")                 \
    X(ERR_STALE_MEMBER_EPOCH, 81, false, "not the member's current epoch")                                             \
    X(ERR_UNRELEASED_INSTANCE, 82, false, "another member still uses this group.instance.id")                          \
    X(ERR_UNSUPPORTED_ASSIGNOR, 83, false, "the coordinator has only the assignors uniform and range")                 \
    X(ERR_INVALID_REGEX, 84, false, "not a regular expression in the syntax of RE2, or too complex")                   \
    X(ERR_INVALID_TIMESTAMP, 56, false, "record timestamp out of range")                                               \
    X(ERR_AUTHENTICATION, 90, false, "authentication failed, or is required")                                          \
    X(ERR_FORBIDDEN, 91, false, "the user is not authorized for this operation")                                       \
    X(ERR_TOPIC_FORBIDDEN, 92, false, "the user is not authorized to access the topic")                                \
    X(ERR_GROUP_FORBIDDEN, 93, false, "the user is not authorized to access the consumer group")                       \
    X(ERR_TRANSACTION_FORBIDDEN, 94, false, "the user is not authorized to use the transactional id")                  \
    X(ERR_THROTTLED, 95, true, "the client has exceeded its quota, try again later")                                   \
    X(ERR_TRANSACTION_STATE, 57, false, "the transaction is not open, or is not in a state for this request")          \
    X(ERR_TRANSACTION_BUSY, 58, true, "an earlier change of the transaction is not finished yet")                      \
    X(ERR_TRANSACTION_UNVERIFIED, 59, true, "the transaction's coordinator does not answer")                           \
    X(ERR_PRODUCER_MAPPING, 60, false, "the transactional id is not known, or has another producer id")                \
    X(ERR_TRANSACTION_TIMEOUT, 61, false, "the transaction timeout is outside the allowed range")                      \
    X(ERR_UNSTABLE_OFFSET, 62, true, "an open transaction has a pending commit for this offset")                       \
    X(ERR_UNKNOWN_PRODUCER, 63, false, "ask for a new epoch of the producer id")                                       \
    X(ERR_NODE_REMOVED, 64, false, "the node, or its disk, was removed from the cluster")                              \
    X(ERR_READ_ONLY, 65, false, "the topic is read-only until its mirror is promoted or its restore is finished")      \
    X(ERR_TLS, 70, true, "TLS is required, or has failed")

enum {
    ERR_OK = 0,
#define X(name, number, retriable, text) name = number,
    ERR_TABLE(X)
#undef X
};

/* The symbol, e.g. "NOT_LEADER"; "UNKNOWN_ERROR" for a number that is not in the table. Static storage. */
const char *err_name(int err);

/* What was wrong, as part of a sentence, for people. Static storage. */
const char *err_text(int err);

/* True if the same call may succeed later or on another node. */
bool err_retriable(int err);

/* The code of the table for an errno value. */
int err_from_errno(int errnum);

/* Size of the buffers for error texts. The caller owns the buffer; each caller may add its own words in front of the
 * text. */
#define ERRMSG_SIZE 256

#endif
