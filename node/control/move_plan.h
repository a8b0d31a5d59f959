/* The next step on the way from the members that a group has to the replicas that the metadata wants. Pure: it compares
 * the two and remembers nothing, so any leader can continue after any step.
 *
 * The order of a move: add the new replicas as learners; wait until all are level; then promote one and remove one,
 * directly after each other. Dead replicas are removed before living ones, and before their successors are promoted,
 * unless that would leave two voters. A leader that has to go hands over last.
 *
 * A replica changes its disk by a renewal: it is removed, gets a new id, and is added again. Voters are renewed last,
 * one at a time, and only while at least two others are level. */
#ifndef CAIRN_MOVE_PLAN_H
#define CAIRN_MOVE_PLAN_H

#include <stdbool.h>
#include <stdint.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "raft/core/core_config.h"

#define MOVE_RENEWAL_VOTERS_MIN 3

struct move_member {
    uint64_t replica;
    uint32_t node;
    bool voter;
    bool alive;
    bool level;    /* it lives, and has synced everything that was committed a second ago */
    uint32_t rank; /* of its node as a leader: a hand-over goes to the highest */
    bool steady;   /* its node is healthy, and is not about to stop */
};

struct move_view {
    struct metadata_replica listed[METADATA_LISTED_MAX]; /* as in struct metadata_partition */
    uint32_t n_listed;
    bool lacks_room[METADATA_LISTED_MAX]; /* such a replica is not added yet, and holds up no other step */
    uint64_t issued; /* replicas with lower ids were issued when this copy of the metadata was made */
    struct move_member members[CORE_MEMBERS_MAX]; /* of the group's configuration, which is committed */
    uint32_t n_members;
    uint64_t self; /* the leader's replica */
    bool needless; /* the reason for the move is gone: it ends only if it has already changed the voters */
};

enum move_kind {
    MOVE_DONE,      /* the group has exactly the wanted replicas, all as voters */
    MOVE_WAIT,      /* @why */
    MOVE_ADD,       /* @replica on @node as a learner */
    MOVE_PROMOTE,   /* learner @replica */
    MOVE_REMOVE,    /* member @replica */
    MOVE_HAND_OVER, /* leadership, to @node */
    MOVE_CANCEL,    /* the metadata should return to the old replicas */
    MOVE_RENEW      /* the group has removed @replica on @node, and now it is wanted again: it needs a new id */
};

struct move_step {
    enum move_kind kind;
    uint64_t replica;
    uint32_t node;
    const char *why; /* for people; static */
    bool renews;     /* it is the removal of a voter that is to be renewed, or prepares that, or waits for it */
};

struct move_step move_plan(const struct move_view *v);

#endif
