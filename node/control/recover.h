/* Lets a partition whose majority is lost for good go on with the best copy that is left. Hub thread. */
#ifndef CAIRN_CONTROL_RECOVER_H
#define CAIRN_CONTROL_RECOVER_H

#include "node/control/control.h"
#include "proto/native/recover.pb-c.h"

#define RECOVER_METADATA_NAME "__cluster_metadata"
#define RECOVER_COPIES_MAX METADATA_MEMBERS_MAX /* every node has a copy of the metadata */
#define RECOVER_NAMES_SIZE 512

struct recover_copy {
    Cairn__Native__PartitionCopy told;
    uint64_t voters[CORE_MEMBERS_MAX];
    char lost_names[RECOVER_NAMES_SIZE];
    uint64_t listed; /* the replica that the metadata has on this node; 0: any counts */
    struct control_recover *recover;
    struct cluster_ask ask;
};

/* The caller embeds it, zeroed, and owns it again at @done. Texts are borrowed until then. */
struct control_recover {
    const char *topic;
    uint32_t partition;
    bool accept_data_loss; /* false: only fill in the results */
    uint32_t timeout_ms;
    const char *user; /* for the audit line */
    const char *address;
    void (*done)(struct control_recover *r);
    /* wishes, and then results */
    uint32_t node; /* where it goes on; 0: with the best copy */
    bool empty;    /* without any records */
    /* results */
    int error;
    char text[ERRMSG_SIZE];
    bool has_majority;
    struct recover_copy copies[RECOVER_COPIES_MAX];
    uint32_t n_copies;
    /* used by the control */
    struct control *control;
    uint64_t revision;
    bool only_surveys;
    uint64_t deadline_ms;
    uint32_t origin[METADATA_REPLICAS_MAX];
    uint32_t n_origin;
    uint32_t pending;
    Cairn__Native__CopyAsk question;
    struct cluster_ask ask;
    struct cluster_barrier barrier;
    struct cluster_proposal proposal;
};

/* @done runs once, perhaps inside the call. Errors with @text: ERR_UNKNOWN_TOPIC, ERR_REFUSED (it has a
 * majority, the metadata has none, or the wish cannot be met), ERR_BUSY, those of cluster_propose(). */
void control_recover(struct control *c, struct control_recover *r);

/* Only fill in r->copies for @p, by this node's metadata. A node that has not answered at r->deadline_ms is an error.
 * @p NULL: for the voters of the metadata group that this node knows. */
void control_recover_survey(struct control *c, struct control_recover *r, const struct metadata_partition *p);
/* The copy that a recovery would keep. @node 0: on any node. NULL: nothing is left. */
const Cairn__Native__PartitionCopy *control_best_copy(const struct control_recover *r, uint32_t node);

/* Whether @p has a move that gives it back the replicas that it lost before a recovery. */
bool control_restores_replicas(const struct control *c, const struct metadata_partition *p);

/* A recovery can lose data, so nothing may advise it for a group that is only slow or in an election. These and
 * losses.h tell the cases apart. */
bool control_replica_damaged(const struct control *c, uint64_t group); /* the one on this node */
bool control_lacks_metadata(const struct control *c);                  /* this node has given up its replica of it */
/* Whether most replicas of @p are on running nodes, before and after any move. */
bool control_majority_runs(const struct control *c, const struct metadata_partition *p);
bool control_metadata_majority_runs(const struct control *c); /* false also if this node has no usable replica */

#endif
