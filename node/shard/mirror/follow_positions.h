/* How far the partitions are that follow or have followed a source. Everything in it is committed, so the answer of a
 * deposed leader is only too low. */
#ifndef CAIRN_SHARD_FOLLOW_POSITIONS_H
#define CAIRN_SHARD_FOLLOW_POSITIONS_H

#include "node/shard/shard.h"

struct follow_position {
    uint64_t group;
    int64_t end; /* the high watermark */
    int64_t last_stable;
    int64_t open_producer; /* of the oldest open transaction; -1: there is none */
    int64_t copied_end;    /* after the promotion: one past the last copied offset; otherwise -1 */
    bool first_copy_done;
    uint32_t stop_cause; /* the stored one: see struct follow_state */
    int64_t skipped_ms;  /* records that were never copied may be as new as this; 0: there are none */
};

/* Of the partitions that the shard leads. The caller frees @items, which is NULL if memory was short. */
struct follow_positions {
    struct shard_op op;
    struct follow_position *items;
    uint32_t n;
};
void follow_positions_run(struct shard *shard, struct shard_op *op);

#endif
