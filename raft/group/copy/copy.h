/* Bulk copies: how a leader feeds a replica that lacks much, and how its replicas are doing. */
#ifndef CAIRN_GROUP_COPY_H
#define CAIRN_GROUP_COPY_H

#include "raft/group/group.h"

/* Limits what a node sends in bulk copies. All its loops share it. Zeroed: no limit. */
struct group_throttle {
    _Atomic uint64_t bytes_per_s;
    _Atomic uint64_t tail_bytes; /* the last so many bytes of a copy never wait */
    _Atomic uint64_t paid_ns;    /* at this time the rate covers everything that was sent */
    _Atomic bool spares_repairs; /* repairs have no rate (rebuild.c) */
};
void group_throttle_set(struct group_throttle *t, uint64_t bytes_per_s, uint64_t tail_bytes); /* any thread */

/* Why a group has learners. Copies for voters are always repairs. */
enum group_copy_kind {
    GROUP_COPY_REPAIR, /* goes first. Entries that arrive meanwhile are free, so that it always ends */
    GROUP_COPY_MOVE,
    GROUP_COPY_PAUSED
};
void group_copy_as(struct group *g, enum group_copy_kind kind);

#define GROUP_VOTERS_MAX 16 /* that reports list; neither a moving partition nor the metadata group has more */

struct group_health {
    uint32_t stalled_by; /* see group_stalled_voter() */
    uint32_t level[GROUP_VOTERS_MAX]; /* nodes of the voters that keep up. In an idle group a dead one does, too */
    uint32_t n_level;
    uint32_t voters;
    uint32_t members;
    uint64_t newest_voter; /* the highest replica id. A listed replica with a higher one is not a voter yet */
    uint64_t log_bytes;   /* what a new replica has to copy */
    uint64_t left_bytes;  /* what the learners lack, all together; an estimate */
    uint64_t bytes_per_s; /* sent to them */
    uint64_t incoming_bytes_per_s;
    uint64_t vain_ms; /* for how long the copy to a learner has run without coming closer */
    bool waits;       /* a learner waits until other copies have ended */
    uint32_t restarts; /* how often compaction has made the present copy begin again */
};
/* On the leader. Elsewhere @out is zeroed. */
void group_health(struct group *g, struct group_health *out);

#endif
