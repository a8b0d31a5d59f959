/* One question to many partitions at a time. Produce and fetch have files of their own, because they carry records and wait.
 *
 * Hub thread. @done may run inside the call that starts the verb. */
#ifndef CAIRN_SERVICE_PARTS_H
#define CAIRN_SERVICE_PARTS_H

#include "node/service/service.h"

/* The comment of each verb names the fields of the part's @op that the caller sets, and errors of its own. Other errors of a
 * part: ERR_UNKNOWN_TOPIC, and those of the op in node/shard/partition/partition.h. */
enum service_parts_verb {
    SERVICE_LIST_OFFSETS, /* list_offsets.time_ms */
    SERVICE_EPOCH_END,    /* epoch_end.asked */
    SERVICE_TRIM,         /* trim.offset. ERR_REFUSED: cleanup.policy of the topic has no "delete" */
    SERVICE_DESCRIBE,     /* describe.leader_only, describe.with_producers: the replica of this node */
    SERVICE_ELECT_LEADER, /* nothing. It is for service_elect_leaders(), and not for service_parts() */
};

struct service_parts;
struct service_part {
    struct uuid topic_id; /* in */
    uint32_t partition;   /* in */
    int error;
    struct partition_where where; /* with an error: the leader that this node knows of */
    union {
        struct {
            struct shard_op op;
            uint64_t group;
        } any; /* every op begins like this */
        struct partition_list_offsets list_offsets;
        struct partition_epoch_end epoch_end;
        struct partition_trim trim;
        struct partition_describe describe;
    } op;
    /* the service's */
    struct service_parts *request;
};
struct service_parts {
    enum service_parts_verb verb;
    void (*done)(struct service_parts *p); /* then the caller's, until service_parts_free() */
    void *data;
    /* the service's */
    struct service *service;
    uint32_t pending;
    struct service_wait wait;
    uint32_t n; /* may be lowered before the call */
    struct service_part parts[];
};
struct service_parts *service_parts_new(enum service_parts_verb verb, uint32_t parts) MUST_USE; /* zeroed; NULL: out of memory */
void service_parts(struct service *s, const struct service_context *ctx, struct service_parts *p);
void service_parts_free(struct service_parts *p); /* NULL is allowed */

#endif
