/* A coordinator's leader serves its state as a partition of __consumer_offsets (node/fsm/consumer/offsets_log.h).
 * The first of these ops enables the log. */
#ifndef CAIRN_SHARD_OFFSETS_SERVER_H
#define CAIRN_SHARD_OFFSETS_SERVER_H

#include "node/fsm/consumer/offsets_log.h"
#include "node/shard/partition/partition.h"

/* Read the records from @offset on. If @offset is the end and @wait is set, it waits for a record, for the end of the
 * leadership, or for its cancellation. Set the other fields to zero. Errors: ERR_NOT_LEADER, ERR_LEADER_NOT_READY,
 * ERR_OFFSET_OUT_OF_RANGE (only after a linearizable check), ERR_NOMEM, ERR_SHUTDOWN. */
struct offsets_fetch {
    struct shard_op op;
    uint64_t group;
    int64_t offset;
    uint32_t max_bytes;
    bool wait;
    /* results */
    int error;
    struct partition_where where;
    struct offsets_page page; /* the caller releases it */
    struct buf_pool *pool;    /* for the batches of @page, so that they count towards the node's memory limit */
    /* To end the wait, submit this op with offsets_fetch_cancel_run(). Keep the memory until both ops are done. */
    struct shard_op cancel;
    /* the server's */
    struct group_barrier barrier;
    struct list link;
    bool waiting;
};
void offsets_fetch_run(struct shard *shard, struct shard_op *op);
void offsets_fetch_cancel_run(struct shard *shard, struct shard_op *op);

/* These run the ops of partition.h with the same names. */
void offsets_list_offsets_run(struct shard *shard, struct shard_op *op);
void offsets_epoch_end_run(struct shard *shard, struct shard_op *op);
void offsets_describe_run(struct shard *shard, struct shard_op *op);

/* ---- for coordinator_replica.c ----------------------------------------------------------------------------------- */

struct offsets_server {
    struct replica *replica;
    struct list waiting; /* struct offsets_fetch */
    struct group_proposal enable;
    bool enabling; /* @enable is proposed */
};
void offsets_server_init(struct offsets_server *server, struct replica *replica);
/* The state or the leadership has changed: have offsets_server_wake() called if a fetch waits. */
void offsets_server_changed(struct offsets_server *server);
void offsets_server_wake(struct offsets_server *server);
void offsets_server_end_waiting(struct offsets_server *server);

#endif
