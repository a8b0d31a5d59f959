/* The verbs of transactions, and what nodes ask each other for them.
 *
 * A transactional id belongs to an internal Raft group, like a consumer group (service_group.h), and the group's leader
 * is its coordinator. Clients find it with service_find_coordinator(). Requests are never passed on to another node,
 * because the age of the client's connection only means something on the node that has it.
 *
 * When a transaction is decided, its coordinator's node writes the markers: to the leaders of its partitions, and to
 * the coordinators of the consumer groups that have committed offsets with it. This goes on until all have it. If the
 * coordinator dies, the next one begins anew.
 *
 * Hub thread. Callbacks may run inside the call that starts the verb. */
#ifndef CAIRN_SERVICE_TXN_H
#define CAIRN_SERVICE_TXN_H

#include "node/cluster/cluster.h"
#include "node/service/admin/service_topic.h"
#include "node/service/service.h"
#include "node/service/schema/service_schema.h"
#include "node/service/task/task.h"
#include "node/shard/coordinator/txn_coordinator.h"
#include "node/shard/coordinator/txn_orphans.h"

#define SERVICE_TXN_VERIFY_MS 5000 /* a batch waits so long for the coordinator's word */

/* Errors, with @text (ERRMSG_SIZE bytes, or NULL): ERR_TRANSACTION_TIMEOUT. */
int service_check_transaction_timeout(const struct service *s, int64_t timeout_ms, char *text) MUST_USE;
/* The age of a client's connection: take it when the connection is made, and again when ApiVersions is answered. */
uint64_t service_next_age(struct service *s);

/* ---- clients ---------------------------------------------------------------------------------------------------- */

/* A request to the coordinator on this node. Set op.request, op.from.retries and @done. The service takes op.from.age
 * from the context, and provides request.fresh_id. Errors: those of struct txn_op and of service_init_producer(). */
struct service_txn {
    struct txn_op op;
    void (*done)(struct service_txn *t); /* the request then belongs to the caller */
    void *data;
    struct service *service;
    struct service_init_producer init;
    const struct service_context *ctx;
};
void service_txn(struct service *s, const struct service_context *ctx, struct service_txn *t);

/* Whether the client has the rights on all that @r names. Errors: those of service_authorize(). */
int service_txn_authorize(struct service *s, const struct service_context *ctx, const struct txn_request *r) MUST_USE;
/* Leave out of a copy of a transaction what the client may not see. False: it may not see the transaction. */
bool service_txn_censor(const struct service *s, const struct service_context *ctx, struct txn *txn);

/* All transactional ids whose coordinator is on this node. The request belongs to the caller again at @done, until
 * service_list_txns_close(). Errors: ERR_LEADER_NOT_READY, ERR_NOMEM: some are missing; ERR_INVALID_REGEX. */
struct service_list_txns {
    const char *pattern; /* in: a regular expression (RE2) that the whole id must match; NULL: all ids */
    int error;
    uint64_t covered; /* see ListGroupsResponse */
    struct txn **txns;
    uint32_t n;
    void (*done)(struct service_list_txns *l);
    void *data;
    struct service *service;
    const struct service_context *ctx;
    struct service_schema matching;
};
void service_list_txns(struct service *s, const struct service_context *ctx, struct service_list_txns *l);
void service_list_txns_close(struct service_list_txns *l);

/* ---- between nodes ---------------------------------------------------------------------------------------------- */

/* A request to the leader of a group, on whichever node. */
struct txn_question {
    bool is_marker; /* else: verify that transaction @id is open, and has the partition or the group */
    bool adds;      /* ... and add it if not */
    const char *id;
    uint64_t partition; /* its Raft group; 0: the consumer group */
    const char *group;
    int64_t producer_id;
    int16_t epoch;
    int64_t number;
    bool commit;
    int32_t coordinator_epoch;
    bool renew;
    bool chained; /* see struct partition_marker */
    uint32_t part; /* the caller's; the result repeats it */
    bool probes;  /* a marker that writes nothing: the result has the number of the open transaction there, or 0 */
    uint64_t coordinator; /* not 0: only ask this internal group for the fate of @producer_id and @number */
    bool aborts;          /* ... and have it abort the transaction; the answer then waits for the markers */
};
struct txn_result {
    /* ERR_TRANSACTION_STATE, ERR_PRODUCER_FENCED, ERR_PRODUCER_MAPPING; ERR_TRANSACTION_UNVERIFIED: time ran out */
    int error;
    int64_t number; /* of the verified transaction, or an enum txn_fate */
    bool commits_previous; /* see struct txn_op */
    uint32_t part;
};
/* Sends @request until there is a definite result, or for @timeout_ms (0: for ever). Its texts must be in the memory of
 * @parent. @done (may be NULL) gets a struct txn_result. */
void txn_call_leader(struct task *parent, const struct txn_question *request, uint32_t timeout_ms, task_cb *done);

/* The same for a caller that is not a task. Further errors: ERR_SHUTDOWN, ERR_NOMEM. */
struct txn_call {
    struct txn_question question;
    void (*done)(struct txn_call *call);
    void *data;
    int error;
    int64_t number;
    bool commits_previous;
};
void service_txn_ask(struct service *s, struct txn_call *call, uint32_t timeout_ms);

/* ---- from a partition's side ------------------------------------------------------------------------------------ */

/* Abort the transaction that a producer has open in a partition that this node leads. Its coordinator aborts it in all
 * partitions, as after a timeout, so that it stays atomic. If the producer has none open there, that is a success. The
 * caller checks the rights. Errors: ERR_PRODUCER_FENCED the transaction has a newer epoch; ERR_TRANSACTION_STATE it is
 * committed; ERR_TRANSACTION_UNVERIFIED a coordinator has not answered in time, and may abort it nevertheless;
 * ERR_UNKNOWN_OUTCOME; those of struct partition_marker. */
struct service_txn_abort {
    uint64_t group;
    int64_t producer_id;
    int16_t epoch;
    void (*done)(struct service_txn_abort *a);
    void *data;
    int error;
};
void service_txn_abort(struct service *s, const struct service_context *ctx, struct service_txn_abort *a);

/* ---- inside of node/service ------------------------------------------------------------------------------------- */

struct service_txns {
    struct list markings; /* struct marking: decided transactions */
    struct list clients;  /* struct txn_client */
};
/* Write the markers of the decided transaction @op->txn, and take it over. If @op->lingers, each marker waits for the
 * producer's next write to the same place. */
void service_txn_mark_after(struct service *s, struct txn_op *op);
/* Send the waiting markers that @r needs: before the coordinator gets it, and again when it is @verified. */
void service_txn_release_markers(struct service *s, const struct txn_request *r, bool verified);
/* Abort an ongoing transaction, complete a marked one, or forget an unused id. Takes over @txn. */
void service_txn_end_due(struct service *s, struct txn *txn);
/* Reads the transactions of the internal group @group: @all, or those that are due. @cb gets the op of a struct
 * txn_sweep. To take over a transaction, it sets its pointer there to NULL. */
void txn_read_coordinator(struct task *t, uint64_t group, bool all, task_cb *cb);

#endif
