/* The verbs of consumer groups: finding a group's coordinator, and sending it requests. The requests and answers are
 * those of node/fsm/coordinator/coordinator.h, which explains each field and lists each verb's errors.
 *
 * A group belongs to one of the internal Raft groups, by a hash of its name. That Raft group's leader is the
 * coordinator. So every verb except find and list must be called on the coordinator's node; other nodes answer
 * ERR_NOT_COORDINATOR at once.
 *
 * Errors that every verb may return, all of them retriable (the number is Kafka's error code, see
 * kafka_error_from_err() with KAFKA_COORDINATOR): ERR_NOT_COORDINATOR (16; a change may have been made nevertheless),
 * ERR_LEADER_NOT_READY (14; when finding a coordinator, the front door returns 15), ERR_BUSY, ERR_NOMEM, ERR_SHUTDOWN.
 *
 * Hub thread. Callbacks may run inside the call that starts the verb. Requests cannot be cancelled: if the client is
 * gone, wait for the answer. A waiting join has a time limit, and all requests end when the leadership or the node
 * ends. */
#ifndef CAIRN_SERVICE_GROUP_H
#define CAIRN_SERVICE_GROUP_H

#include "node/service/consumer/account.h"
#include "node/service/service_view.h"
#include "node/shard/coordinator/coordinator_replica.h"

/* longest wait while the coordinators are created and elected for the first time */
#define SERVICE_FIND_TIMEOUT_MS 5000u

/* ---- find the coordinator ------------------------------------------------------------------------------------------- */

/* The first call in a cluster creates the internal groups and waits for them, for up to SERVICE_FIND_TIMEOUT_MS.
 * Errors: ERR_INVALID_GROUP, ERR_LEADER_NOT_READY (no leader is known; try again), ERR_NOT_FORMED. */
struct service_find_coordinator {
    struct service *service;
    const char *group; /* in; borrowed until @done */
    bool transactional; /* in: @group is a transactional id */
    /* out */
    int error;
    uint32_t node;
    /* advertised for the context's listener; "" if it is not known. Valid until the callback returns */
    const char *address;
    void (*done)(struct service_find_coordinator *f); /* the request then belongs to the caller */
    void *data;
    /* used by the service */
    const struct service_context *ctx;
    uint64_t internal_group;
    struct service_wait wait;
};
void service_find_coordinator(struct service *s, const struct service_context *ctx, struct service_find_coordinator *f);
/* The node that coordinates @group, as far as this node has heard. 0: none is known. */
uint32_t service_coordinator_of(const struct service *s, const char *group);

/* ---- ask the coordinator ---------------------------------------------------------------------------------------------- */

/* One or more calls of any verbs that are answered together (OffsetFetch, DescribeGroups and DeleteGroups name many
 * groups). For each call, set only op.verb and the fields of its struct in op.u; @u.request is used by the coordinator.
 *
 * - COORDINATOR_JOIN: the service fills in @uuid. Set @rebalance_timeout_ms < 0 to use the session timeout (version 0),
 *   @id_required from version 4, and @skip_assignment_known from version 9.
 * - COORDINATOR_BEAT: the service chooses @member if it is NULL. @session_timeout_ms and @interval_ms are the client's
 *   wishes, or 0.
 * - COORDINATOR_LEAVE: besides the request's error, each member has its own in u.leave.members[i].error (versions 0 to
 *   2 return that one as the request's error).
 * - Parts (commit, fetch, forget) name their topic by @topic, or by @topic_name if @topic is nil. If the topic does not
 *   exist, the part gets ERR_UNKNOWN_TOPIC when it is committed or deleted, and offset -1 when it is fetched. If
 *   @topic_name was NULL, the service sets it to the metadata's copy, which is valid until the callback returns. Offset
 *   -1 makes a consumer begin anew. So if a fetch names a topic that this node does not know, the service first makes
 *   the node's metadata current; if it cannot, the error is ERR_LEADER_NOT_READY.
 * - COORDINATOR_FETCH with @all: parts of deleted topics are left out. Kafka's require_stable needs no flag: without
 *   transactions no offset is ever pending, and every answer is linearizable.
 * - COORDINATOR_COMMIT: a member's generation is checked again when the commit is applied. */
struct service_groups;
struct service_group_call {
    struct coordinator_op op;
    struct service_groups *request;
    bool topics_hidden; /* out: a fetch of all offsets has left out topics that the client may not describe */
    /* used by the service */
    uint32_t lookups;
    struct service_matching *matching;
    char member[UUID_TEXT_SIZE];
};
struct service_groups {
    struct service *service;
    const struct service_context *ctx;
    void (*done)(struct service_groups *g); /* the request then belongs to the caller, until service_groups_free() */
    void *data;
    uint32_t n;
    uint32_t pending;
    /* in: the only call is a commit that may be an offset reset. The records that the group has lost are counted first,
     * because the new offsets hide them. */
    bool resets;
    struct list link;               /* for the caller's use */
    struct cluster_barrier barrier; /* used by the service */
    struct loss_check *loss_check;  /* used by the service */
    struct service_group_call calls[];
};
struct service_groups *service_groups_new(uint32_t calls) MUST_USE; /* zeroed; NULL: out of memory */
/* Also frees what the answers point at, but not what the requests point at: that belongs to the caller, and must still
 * exist (parts!). Do not call it while the request is under way, unless the node is abandoned. NULL is allowed. */
void service_groups_free(struct service_groups *g);
void service_groups(struct service *s, const struct service_context *ctx, struct service_groups *g);
/* One call as this node itself, and as an operation of @t (task/task.h). @op is copied; @cb gets the copy. */
struct task;
void task_on_coordinator(struct task *t, const char *client, const struct coordinator_op *op,
                         void (*cb)(struct task *t, void *op));
static inline int service_group_error(const struct service_group_call *call)
{
    return call->op.u.request.error;
}

/* ---- list the groups that this node coordinates ------------------------------------------------------------------------- */

/* Errors: ERR_LEADER_NOT_READY some of the internal groups could not be asked yet; the groups in the answer are correct
 * nevertheless. */
struct service_list_groups {
    struct service *service;
    uint32_t states; /* bits 1 << enum coordinator_state; 0: all */
    bool surplus;    /* see struct coordinator_list */
    /* out: read groups->calls[i].op.u.list of the calls without an error */
    int error;
    uint64_t covered; /* see ListGroupsResponse */
    struct service_groups *groups;
    /* the request then belongs to the caller: service_list_groups_close() */
    void (*done)(struct service_list_groups *l);
    void *data;
};
void service_list_groups(struct service *s, const struct service_context *ctx, struct service_list_groups *l);
void service_list_groups_close(struct service_list_groups *l); /* frees what the answer points at */

/* ---- lag ---------------------------------------------------------------------------------------------------------------- */

/* What a partition is to a group. */
enum lag_role {
    LAG_ROLE_INPUT,  /* of a topic that it reads */
    LAG_ROLE_RETRY,  /* of GROUP.retry */
    LAG_ROLE_FAILED, /* of GROUP.failed, whose records wait on purpose */
    LAG_ROLE_DEAD,   /* of its present or a previous dead-letter topic */
    LAG_ROLE_DUE     /* a second look at a share group's partition, which finds the age at queue.due_offset */
};

/* How far a group is behind in each partition where it has committed an offset. @lag is the number of offsets up to the
 * high watermark. @lag_ms is the age of the first unprocessed record: this node's time minus the time when the leader
 * appended it (0 if nothing is left). The offsets come from the coordinator, which must be on this node (otherwise
 * ERR_NOT_COORDINATOR); the ends come from the partitions' leaders. Not linearizable. Errors of one part:
 * ERR_LEADER_NOT_READY, ERR_NOT_LEADER, ERR_TIMEOUT, ...: its lag is not known now (@end_offset, @lag and @lag_ms are
 * -1). */
struct service_lag_part {
    struct uuid topic;
    const char *topic_name; /* the metadata's copy: valid until the callback returns */
    int32_t partition;
    int error;
    int64_t offset;     /* committed offset; -1: none, and the lag counts from the log start */
    int64_t log_start;  /* if the committed offset is lower, the lag counts from here */
    int64_t end_offset; /* high watermark */
    int64_t lag;
    int64_t lag_ms;
    struct lag_verdict verdict;
    const struct coordinator_owner *owner; /* a member that is assigned the partition; NULL: none. Not with @rough */
    /* used by the service */
    enum lag_role role;
    bool subscribed;
    bool watched; /* this and the next: see struct lag_sample */
    bool blocked;
    bool from_start; /* likewise */
    bool cut_off;  /* the group has members, but they have lost the permission to read the topic */
    bool standby;  /* the topic follows a mirror */
    bool imported; /* no client has committed @offset here */
    bool dormant;  /* the group has not read the partition for long, so it has neither metrics nor warnings there */
    bool readable;
    bool uncounted;  /* the topic was purged, and more than verdict.lost records may have been in it */
    int64_t idle_ms; /* the age of the batch at @offset, even if it is only a marker */
    int64_t due_ms;  /* the age of the first readable record that does not just wait for its next attempt */
    uint32_t twin;   /* with LAG_ROLE_DUE: so many parts before this one is the partition's own */
    struct unread_answer unread;
    int64_t lost_ahead; /* the part of verdict.lost that is not stored with the group */
    int64_t reported;   /* failures of the whole topic (TopicFailures in queue.proto); only in its first part */
    struct lag_queue {  /* see QueueStatus in queue.proto */
        bool exists;    /* the partition keeps the group's progress, and the coordinator does not */
        bool deleted;   /* its topic, which may still be undeleted. Also without @exists */
        bool held_by_key; /* see struct lag_sample */
        bool retry_unusable; /* so redriven letters cannot leave */
        uint32_t kind;
        uint64_t raft_group;
        int64_t lost; /* ever; -1: not known now */
        int64_t acknowledged_lost;
        int64_t dropped;
        int64_t acknowledged_dropped;
        int64_t rejected;
        int64_t dead;
        int64_t lag;
        int64_t end_offset;
        int64_t due_offset; /* 0: it is the start offset */
        int64_t overdue_ms;
        uint32_t unfinished;
        uint32_t leaving;
        uint32_t retrying;
        uint32_t delayed; /* records that wait for their next attempt, or for an earlier record of their key */
    } queue;
};
struct service_lag_group {
    const char *group; /* in: borrowed until service_lag_close(). With @all it belongs to the answer */
    int error;         /* ERR_GROUP_NOT_FOUND, ERR_NOT_COORDINATOR, ... */
    struct service_lag_part *parts;
    uint32_t n_parts;
    struct lag_verdict verdict; /* of all @parts and the account. A muted group has no alarms */
    int64_t objective_ms;       /* 0: none */
    int64_t acknowledged;       /* lost and dropped records that this request has cleared */
    bool topics_hidden;         /* from the client, so that @parts are incomplete */
    bool has_account;           /* also with ERR_GROUP_NOT_FOUND, if the group has left something */
    struct group_account account;
    /* used by the service */
    bool missing;       /* the group does not exist, but it may have retries or dead letters */
    bool queues_hidden; /* from the client, or they were not looked up */
    bool queues_unreported; /* a partition that may have one of its queues had no leader that responded */
    uint32_t n_all;     /* @parts, and after them those that only the account needs */
    uint32_t n_retries; /* the first of the latter. They join @parts unless they are empty */
    uint32_t first_queue, n_queues, n_reported; /* in service_lag.queues */
};
struct service_lag {
    struct service *service;
    bool all;                         /* report every group that this node coordinates; the answer allocates @groups */
    bool monitors;                    /* with @all: leave out dormant groups, unless they may have retries */
    bool rough;                       /* @lag_ms may be estimated, to spare the disks */
    bool retire;                      /* the groups are about to be deleted: store how far they have read GROUP.retry */
    /* Clear the groups' counts of lost and dropped records. Errors of a group: ERR_BUSY, ERR_NOT_COORDINATOR. */
    bool acknowledge;
    struct lag_filter { /* see LagFilter in native.proto */
        const char *topic; /* NULL: there is none */
        char **groups;
        size_t n_groups;
    } filter;
    struct service_lag_group *groups; /* belongs to the caller, unless @all is set */
    uint32_t n_groups;
    /* of the whole request: ERR_NOMEM, or, with @all, ERR_LEADER_NOT_READY if some internal groups could not be
     * asked */
    int error;
    void (*done)(struct service_lag *l); /* the request then belongs to the caller, until service_lag_close() */
    void *data;
    /* used by the service */
    struct list link;
    const struct service_context *ctx;
    struct service_list_groups list;
    struct service_groups *fetch;
    uint32_t looked; /* so many of its groups have their offsets */
    uint32_t shares; /* of these, so many have queues */
    uint64_t began_ms;
    struct cluster_log_ends ends;
    struct service_lag_part *parts; /* of all groups */
    struct service_lag_part *queues; /* of all groups, in their order */
    uint32_t n_queues;
    struct queue_write *queue_writes;
    uint32_t pending; /* writes under way, plus one while they are submitted */
};
/* Requests with @all run one after the other: with thousands of groups each takes long, and the loop must not stand
 * still. */
void service_lag(struct service *s, const struct service_context *ctx, struct service_lag *l);
/* Frees what the answer points at. Do not call it while the request is under way, unless the node is abandoned. It may
 * be called before service_lag(), and twice. */
void service_lag_close(struct service_lag *l);

/* Begin to create the coordinators, and so __consumer_offsets, although no group needs them yet. */
void service_create_offsets_topic(struct service *s);

#endif
