/* The errors of libcairn. A call returns 0 or one of these codes, and writes a text that says what went wrong, where,
 * and what to do.
 *
 *     #include <cairn/cairn.h>
 *     #include <stdio.h>
 *
 *     int main(void)
 *     {
 *         struct cairn_client *client;
 *         struct cairn_error error;
 *
 *         if (cairn_client_open("127.0.0.1:74OO", NULL, &client, &error) != 0) {
 *             printf("%s: %s\n", cairn_error_name(error.code), error.text);
 *             return cairn_error_retriable(error.code) ? 2 : 1;
 *         }
 *         cairn_client_close(client);
 *         return 0;
 *     }
 */
#ifndef CAIRN_ERROR_H
#define CAIRN_ERROR_H

#include <stdbool.h>

#include <cairn/export.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The numbers never change and are never used again. cairn_error_text() explains each code. */
enum cairn_code {
    CAIRN_OK = 0,
    CAIRN_ERR_NOMEM = 1,
    CAIRN_ERR_INVALID = 2,   /* an argument is not allowed */
    CAIRN_ERR_MALFORMED = 3, /* the other side sent data that cannot be decoded */
    CAIRN_ERR_CORRUPT = 4,   /* the checksum of a record batch is wrong */
    CAIRN_ERR_IO = 5,
    CAIRN_ERR_NO_SPACE = 6, /* the node's disk is nearly full; consuming and deleting still work */
    CAIRN_ERR_NOT_FOUND = 7,
    CAIRN_ERR_EXISTS = 8,
    CAIRN_ERR_BUSY = 9,
    CAIRN_ERR_SHUTDOWN = 10,
    CAIRN_ERR_CANCELLED = 11,
    CAIRN_ERR_TIMEOUT = 12,
    CAIRN_ERR_TOO_BIG = 13,
    CAIRN_ERR_VERSION = 14,
    CAIRN_ERR_UNKNOWN_CALL = 15,
    CAIRN_ERR_NOT_LEADER = 16,
    CAIRN_ERR_LEADER_NOT_READY = 17,
    CAIRN_ERR_UNKNOWN_OUTCOME = 18, /* the change may have happened or not: never treat this as "failed" */
    CAIRN_ERR_UNKNOWN_TOPIC = 19,
    CAIRN_ERR_TOPIC_EXISTS = 20,
    CAIRN_ERR_INVALID_TOPIC = 21,
    CAIRN_ERR_INVALID_PARTITIONS = 22,
    CAIRN_ERR_INVALID_REPLICAS = 23,
    CAIRN_ERR_INVALID_CONFIG = 24,
    CAIRN_ERR_OFFSET_OUT_OF_RANGE = 25,
    CAIRN_ERR_INVALID_RECORD = 26,
    CAIRN_ERR_REPEATED = 85, /* the topic has once.repeat=refuse, and a value of this batch was written before */
    CAIRN_ERR_BATCH_TOO_BIG = 27,
    CAIRN_ERR_OUT_OF_ORDER_SEQUENCE = 28,
    CAIRN_ERR_PRODUCER_FENCED = 29,
    CAIRN_ERR_DUPLICATE_SEQUENCE = 30,
    CAIRN_ERR_CLUSTER_MISMATCH = 31,
    CAIRN_ERR_NODE_MISMATCH = 32,
    CAIRN_ERR_NOT_FORMED = 33,
    CAIRN_ERR_CLOSED = 34,
    CAIRN_ERR_REFUSED = 35,
    CAIRN_ERR_DISK_WIPED = 36,
    CAIRN_ERR_STALE_BOOT = 37,
    CAIRN_ERR_TORN = 38,
    CAIRN_ERR_UNSUPPORTED_CODEC = 39,
    CAIRN_ERR_BUFFER_FULL = 40, /* the producer's buffer (buffer_max_bytes) is full: send again later */
    CAIRN_ERR_CONFIG = 41,      /* an option or its value is not allowed */
    CAIRN_ERR_NOT_COORDINATOR = 42,
    CAIRN_ERR_INVALID_GROUP = 43,
    CAIRN_ERR_GROUP_NOT_FOUND = 44,
    CAIRN_ERR_GROUP_FULL = 45,
    CAIRN_ERR_NON_EMPTY_GROUP = 46,
    CAIRN_ERR_UNKNOWN_MEMBER = 47,
    CAIRN_ERR_MEMBER_ID_REQUIRED = 48,
    CAIRN_ERR_ILLEGAL_GENERATION = 49,
    CAIRN_ERR_REBALANCE = 50,
    CAIRN_ERR_FENCED_INSTANCE = 51,
    CAIRN_ERR_INCONSISTENT_PROTOCOL = 52,
    CAIRN_ERR_INVALID_SESSION_TIMEOUT = 53,
    CAIRN_ERR_SUBSCRIBED = 54,
    CAIRN_ERR_OFFSET_METADATA_TOO_BIG = 55,
    CAIRN_ERR_RECORD_NOT_HELD = 71,
    CAIRN_ERR_SESSION_NOT_FOUND = 72,
    CAIRN_ERR_SESSION_EPOCH = 73,
    CAIRN_ERR_SESSION_LIMIT = 74,
    CAIRN_ERR_QUEUE_FULL = 75,
    CAIRN_ERR_TOO_MANY_QUEUES = 76,
    CAIRN_ERR_FENCED_MEMBER_EPOCH = 80,
    CAIRN_ERR_STALE_MEMBER_EPOCH = 81,
    CAIRN_ERR_UNRELEASED_INSTANCE = 82,
    CAIRN_ERR_UNSUPPORTED_ASSIGNOR = 83,
    CAIRN_ERR_INVALID_REGEX = 84,
    CAIRN_ERR_INVALID_TIMESTAMP = 56,
    CAIRN_ERR_AUTHENTICATION = 90,
    CAIRN_ERR_FORBIDDEN = 91,
    CAIRN_ERR_TOPIC_FORBIDDEN = 92,
    CAIRN_ERR_GROUP_FORBIDDEN = 93,
    CAIRN_ERR_TRANSACTION_FORBIDDEN = 94,
    CAIRN_ERR_THROTTLED = 95,
    CAIRN_ERR_TRANSACTION_STATE = 57, /* no transaction is open, or it must be aborted */
    CAIRN_ERR_TRANSACTION_BUSY = 58,
    CAIRN_ERR_TRANSACTION_UNVERIFIED = 59,
    CAIRN_ERR_PRODUCER_MAPPING = 60,
    CAIRN_ERR_TRANSACTION_TIMEOUT = 61,
    CAIRN_ERR_UNSTABLE_OFFSET = 62,
    CAIRN_ERR_UNKNOWN_PRODUCER = 63,
    /* Between nodes only: the node, or its disk, was removed from the cluster. */
    CAIRN_ERR_NODE_REMOVED = 64,
    /* A mirror or a restore fills the topic. Nothing was written. */
    CAIRN_ERR_READ_ONLY = 65,
    CAIRN_ERR_TLS = 70
};

#define CAIRN_ERROR_TEXT_SIZE 256

/* This is the caller's memory. A call writes to it only if it fails. Every parameter of this type may be NULL. */
struct cairn_error {
    int code; /* enum cairn_code */
    char text[CAIRN_ERROR_TEXT_SIZE];
};

/* The name of the code ("NOT_LEADER") and a short explanation ("not the leader of this partition"). Static storage,
 * any thread. */
CAIRN_API const char *cairn_error_name(int code);
CAIRN_API const char *cairn_error_text(int code);

/* True if the same call may succeed later. After CAIRN_ERR_UNKNOWN_OUTCOME the first one may have succeeded too, so a
 * record that is sent again can be written twice. */
CAIRN_API bool cairn_error_retriable(int code);

#ifdef __cplusplus
}
#endif

#endif
