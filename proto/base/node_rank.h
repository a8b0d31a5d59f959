/* The order in which nodes get a replica, or the leadership, of a partition. Everything that places partitions uses it:
 * node/control/placement.c, which knows the metadata and which nodes have room, and the planner of proto/plan, which
 * also knows the sizes.
 *
 * Racks come first, then room, then the spread of the partition's own topic, and last the nodes' totals. The topic goes
 * before the totals because topics differ in size and traffic: an empty node must not get all of the next one. */
#ifndef CAIRN_BASE_NODE_RANK_H
#define CAIRN_BASE_NODE_RANK_H

#include <stdbool.h>
#include <stdint.h>

#define ROOM_TIGHT_PERCENT 75 /* a log with more live data gets only the replicas that have no better place */
#define ROOM_FIT_PERCENT 90   /* ... and with more than this, it has no room. The default of copy.max.fill.percent */

enum rank_state { RANK_UP, RANK_DOWN, RANK_LEAVING };

/* Nodes send these numbers to each other. */
enum rank_room {
    RANK_ROOM_ENOUGH,
    RANK_ROOM_TIGHT, /* the replica fits, but a rebalance would not put it there */
    RANK_ROOM_NONE,
};

/* A node, without the replica or the leadership that is being placed. */
struct rank_facts {
    enum rank_state state;
    uint32_t in_rack; /* other replicas of the partition in its rack */
    enum rank_room room;
    bool drained;
    bool leads; /* it is the partition's preferred leader, so it keeps its replica if others can go instead */
    uint32_t topic_replicas;
    uint32_t topic_leaders;
    uint32_t replicas;
    uint32_t leaders;
};

typedef unsigned __int128 node_rank; /* lower is better */
#define NODE_RANK_WORST (~(node_rank)0)

static inline enum rank_state node_rank_state(bool alive, bool leaving)
{
    if (leaving) {
        return RANK_LEAVING;
    }
    return alive ? RANK_UP : RANK_DOWN;
}

/* @live_bytes include the replica. Whether it @fits depends on how it arrives: a restore has other limits than a copy.
 */
static inline enum rank_room node_rank_room(bool fits, int64_t live_bytes, int64_t limit_bytes)
{
    if (!fits) {
        return RANK_ROOM_NONE;
    }
    return live_bytes > limit_bytes / 100 * ROOM_TIGHT_PERCENT ? RANK_ROOM_TIGHT : RANK_ROOM_ENOUGH;
}

/* Appends a criterion that decides among equal ranks. */
static inline node_rank node_rank_then(node_rank rank, uint32_t value, unsigned bits)
{
    return rank << bits | value;
}

/* A partition gets a replica on the node with the lowest rank, and loses the one with the highest. */
static inline node_rank node_rank_replica(const struct rank_facts *f)
{
    node_rank rank = node_rank_then(f->state, f->in_rack, 8);

    rank = node_rank_then(rank, f->room, 2);
    rank = node_rank_then(rank, !f->leads, 1);
    rank = node_rank_then(rank, f->drained, 1);
    rank = node_rank_then(rank, f->topic_replicas, 32);
    return node_rank_then(rank, f->replicas, 32);
}

static inline node_rank node_rank_leader(const struct rank_facts *f)
{
    node_rank rank = node_rank_then(f->state, f->room == RANK_ROOM_NONE, 1);

    rank = node_rank_then(rank, f->drained, 1);
    rank = node_rank_then(rank, f->topic_leaders, 32);
    rank = node_rank_then(rank, f->leaders, 32);
    return node_rank_then(rank, f->replicas, 32);
}

/* For the first replica of a new partition, which should also lead it. */
static inline node_rank node_rank_first(const struct rank_facts *f)
{
    return node_rank_then(f->state, f->room, 2) << 120 | node_rank_leader(f);
}

#endif
