/* The verbs of queues: share groups take and acknowledge records, operators look at them and at dead letters. Members
 * join their group with COORDINATOR_BEAT (service_group.h).
 *
 * Hub thread. Each @done runs once, perhaps inside the call. What it gets is valid until it returns. */
#ifndef CAIRN_SERVICE_QUEUE_H
#define CAIRN_SERVICE_QUEUE_H

#include "node/service/service.h"
#include "node/service/queue/service_share_client.h"
#include "node/shard/queue/queue_op.h"

#define SHARE_CLIENT_SESSIONS_MAX 64u /* on a connection */
#define SHARE_FETCH_MAX_BYTES (8u << 20)
#define SHARE_EPOCH_OPEN 0
#define SHARE_EPOCH_CLOSE (-1)

/* Whether there can be queues. Errors: ERR_LEADER_NOT_READY, ERR_SHUTDOWN, ERR_NOMEM. */
int service_queues_ready(struct service *s) MUST_USE;
/* Gives the shards the rules of the current metadata, if queues are in use. Otherwise the next tick or request does. */
void service_queues_publish(struct service *s);
/* After service_queues_ready(). Valid until the next verb. */
const struct queue_rules *service_queue_rules(const struct service *s, const char *group);
/* The rules of all groups, as of the last tick or request. NULL: no group has any. */
const struct queue_book *service_queue_book(const struct service *s);
struct queue_book *service_acquire_queue_book(struct service *s); /* the same, until queue_book_release() */
uint32_t service_share_sessions(const struct service *s);

/* ---- members ----------------------------------------------------------------------------------------------------- */

struct share_wish {
    struct uuid topic_id;
    uint32_t partition;
    bool forget; /* the session no longer fetches from it */
    const struct queue_ack *acks;
    uint32_t n_acks;
};

struct share_part {
    struct uuid topic_id;
    struct queue_op op; /* the partition, the records, and the error of taking them */
    int ack_error;
    bool named; /* by this request */
    /* used by the service */
    bool wanted;
    bool under_way;
    int refusal;
    struct share_run *run;
    char topic[QUEUE_NAME_SIZE];
};
static inline bool share_part_has_news(const struct share_part *part)
{
    return part->op.n_taken > 0 || part->op.error != 0 || part->op.n_acks > 0;
}

/* Store acknowledgements, then lock records in the partitions of the member's session. All is borrowed until @done.
 * Errors: ERR_SESSION_NOT_FOUND, ERR_SESSION_EPOCH, ERR_SESSION_LIMIT, ERR_INVALID, those of service_queues_ready() and
 * service_authorize(). */
struct service_share {
    struct share_client *client;
    const char *group;
    const char *member;
    int32_t epoch; /* of the session: it counts the requests */
    /* The session opens by itself and counts nothing. Each fetch names all partitions. An acknowledgement that does not
     * count leaves the others valid. Such clients renew their locks, so their deliveries are not sized. */
    bool plain;
    bool stored_locks; /* see QueueFetchRequest */
    bool fetches; /* the partitions of @wishes become part of the session */
    const struct share_wish *wishes;
    uint32_t n_wishes;
    uint32_t max_records; /* 0: take nothing */
    uint32_t min_bytes;   /* of keys, values and headers: it waits for so many, up to @max_wait_ms */
    uint32_t max_wait_ms;
    bool whole_batches;
    void (*done)(struct service_share *request);
    /* results */
    int error;
    uint32_t lock_ms;
    struct share_part *parts; /* by topic and partition */
    uint32_t n_parts;
};
void service_share(struct service *s, const struct service_context *ctx, struct service_share *request);

/* ---- operators --------------------------------------------------------------------------------------------------- */

/* The queues of @group that the client may see, by topic and partition, from all living nodes. With NULL: all queues
 * that this node leads. Not linearizable. Errors: ERR_BUSY, ERR_INVALID_GROUP, and as above. */
typedef void (*service_queues_cb)(void *data, int error, Cairn__Native__QueueStatus **queues, size_t n);
void service_describe_queues(struct service *s, const struct service_context *ctx, const char *group,
                             service_queues_cb done, void *data);
/* The same for the group's account: also QUEUE_RETIRED, and the queues in topics that are hidden or restorable. A share
 * group may have queues in any topic, and another group in those for retries and dead letters. *@has_gap: the leader of
 * such a partition has not reported, so a queue may be missing. */
void service_describe_all_queues(struct service *s, const char *group, bool is_share_group, bool *has_gap,
                                 service_queues_cb done, void *data);

/* Looks for a share group that reads @topic in order per key, and prefers one with unfinished records. @group NULL: there
 * is none. Errors: ERR_NOMEM, ERR_SHUTDOWN. */
typedef void (*service_ordered_cb)(void *data, int error, const char *group, int64_t unfinished);
void service_find_ordered_group(struct service *s, const char *topic, service_ordered_cb done, void *data);

/* QUEUE_RESET, QUEUE_REMOVE or QUEUE_IMPORT in the partitions whose error is 0. The caller has checked the rights, and for
 * the first two that the group has no members. @done gets the first new error. QUEUE_LETTER_STATES only reads.
 * QUEUE_ACKNOWLEDGE and QUEUE_RETIRE serve the group's account. */
struct queue_place {
    uint64_t raft_group;
    int64_t offset;
    int error;
    Cairn__Native__LetterStates *letter_states; /* to import, or as read (valid until @done returns); may be NULL */
    enum queue_kind kind;                       /* these two: for QUEUE_ACKNOWLEDGE */
    uint64_t dropped;
    Cairn__Native__QueueStatus *counts; /* for QUEUE_IMPORT; may be NULL */
};
void service_change_queues(struct service *s, const char *group, enum queue_verb verb, struct queue_place *places,
                           size_t n, void (*done)(void *data, int error), void *data);

/* Errors, with @text: ERR_NOT_FOUND a topic is missing, ERR_INVALID, ERR_BUSY, those of struct queue_op. */
typedef void (*service_letters_cb)(void *data, int error, const char *text,
                                   const Cairn__Native__DeadLettersResponse *response);
void service_dead_letters(struct service *s, const struct service_context *ctx,
                          const Cairn__Native__DeadLettersRequest *request, service_letters_cb done, void *data);
const char *service_letters_topic(const struct service *s, const Cairn__Native__DeadLettersRequest *m); /* that @m reads */

#endif
