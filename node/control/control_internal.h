/* Internals of node/control, shared by its files. Everything runs on the hub's loop. Callbacks only record changes and
 * wake the loop; the work is done in the cluster's turn and tick. */
#ifndef CAIRN_CONTROL_INTERNAL_H
#define CAIRN_CONTROL_INTERNAL_H

#include "node/control/control.h"
#include "node/control/control_limits.h"
#include "node/control/move_plan.h"
#include "node/control/placement.h"
#include "node/shard/partition/partition.h"
#include "proto/native/command.pb-c.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

/* ---- members.c: members of the metadata group, on its leader ------------------------------------------------- */

void members_tick(struct control *c);
/* False: @m is a replica of a removed node, or it has a successor. */
bool members_is_listed(const struct control *c, const struct core_member *m);

/* ---- missing.c: for how long nodes have been missing, on the metadata's leader ------------------------------- */

struct missing {
    uint64_t founders_until_ms; /* a new cluster waits until then for its last founder; 0: it does not wait */
    int64_t tick_ms; /* of the last tick; 0: there was none */
    struct {
        uint32_t node;
        uint64_t committed_ms;      /* as of the last tick */
        uint64_t ms;                /* since then */
    } counts[METADATA_MEMBERS_MAX]; /* in the order of the metadata's nodes */
    bool proposing;
    struct cluster_proposal proposal;
};

void missing_tick(struct control *c, uint64_t now_ms);
bool missing_loses_vote(const struct control *c, const struct metadata_node *n);

/* ---- evacuate.c: empties nodes that leave or are dead, on the metadata's leader ------------------------------ */

struct evacuate {
    bool is_planned;                /* see control_params */
    uint64_t id;                    /* of the present evacuation */
    uint64_t wait_until_ms;         /* for its first plan */
    struct control_target *targets; /* sorted by group; NULL: there is no plan */
    size_t n_targets;
    uint64_t next_ms;
    bool proposing;
    struct cluster_proposal proposal;
};

void evacuate_tick(struct control *c, uint64_t now_ms);
/* Whether the cluster began the move of @p for nodes that are back by now, or that stay after all. */
bool evacuate_needless(const struct control *c, const struct metadata_partition *p);

/* ---- default_replicas.c: adds the replicas that a small cluster could not give, on the metadata's leader ----- */

struct default_replicas {
    uint64_t complete_revision; /* of the metadata, at which no partition lacked any */
    uint64_t next_ms;
    bool proposing;
    struct cluster_proposal proposal;
};

void default_replicas_tick(struct control *c, uint64_t now_ms);

/* ---- reconcile.c: makes local groups match the metadata ------------------------------------------------------ */

enum local_state {
    LOCAL_OPEN = 1,
    LOCAL_OPENING,
    LOCAL_DELETING,
    LOCAL_FAILED,
    LOCAL_UNIMPORTED /* a restore has not imported it yet; the shard log may have a part of it */
};

/* The entry that all other members must have before a voter leaves for another disk. Zeroed: none. */
struct renewal_probe {
    uint64_t term;
    uint64_t index;
};

/* A partition's replica on this node. */
struct local {
    uint64_t group;
    uint64_t replica;
    enum local_state state;
    bool corrupt;               /* FAILED because its records are corrupt: it needs a successor */
    bool untraced;              /* corrupt, because its shard log may have lost it without a trace */
    bool hopeless_told;         /* it was logged that it cannot have a successor */
    struct partition_settings settings; /* those that were sent to the replica; zeroed: none yet */
    uint64_t members_settled;   /* newest replica id for which the group's members were seen to match the metadata */
    struct renewal_probe probe; /* of the last round of moves */
    bool changing;              /* its members are being changed; otherwise new ones wait for their turn */
    bool blocked;               /* ... but that gets no further, so it keeps no other group waiting */
    bool preferred;             /* this node is its preferred leader; counted in control.preferred_leaders */
    uint32_t shard;
    uint32_t former_shards;     /* a bit for the shard of the replica that it succeeds; 0: not known */
    struct list failed_link;    /* in reconcile.failed */
    UT_hash_handle hh;
};

/* A group whose local replica may differ from the metadata. */
struct queued_group {
    uint64_t group;
    UT_hash_handle hh;
};

struct reconcile {
    struct local *table;
    struct list failed;         /* those that are FAILED, or were and are being deleted */
    struct queued_group *queue; /* oldest first */
    uint64_t next_change;       /* the metadata's changes before this one are in @queue, or @dirty is set */
    uint64_t visits;            /* comparisons of a group with the metadata, for tests */
    uint32_t scanning; /* shards that have not reported yet which groups are in their logs */
    bool scanned;
    bool dirty; /* any group may differ from the metadata: a full pass is due */
    uint64_t retry_ms;
    uint64_t pause_until_ms; /* no full pass begins before this time */
    uint64_t unfinished[CONTROL_RECONCILE_BATCH]; /* groups whose step has just ended; they go before @queue */
    uint32_t n_unfinished;
    uint64_t issued;        /* replicas with lower ids may have been in the logs before this start; 0: not known yet */
    uint32_t under_way;     /* operations on shards that are under way */
    struct list operations; /* struct reconcile_op; freed when it ends, or by reconcile_free() */
};

void reconcile_open(struct control *c);
void reconcile_failed(struct control *c, uint64_t group, uint64_t replica, int err);
void reconcile_again(struct control *c, uint64_t group); /* its local replica needs another step */
/* @replaced: the metadata is another object than before. */
void reconcile_metadata_changed(struct control *c, bool replaced);
bool reconcile_settled(const struct control *c); /* all local replicas match the metadata */
void reconcile_turn(struct control *c);
void reconcile_tick(struct control *c, uint64_t now_ms);
void reconcile_free(struct control *c);
struct local *reconcile_find(const struct control *c, uint64_t group);
/* The replica of @p that the metadata places on this node's disk. NULL: none. */
const struct metadata_replica *reconcile_own_replica(const struct control *c, const struct metadata_partition *p);

/* ---- disks.c ------------------------------------------------------------------------------------------------- */

/* Keeps control.preferred_leaders up to date. @p is NULL if the replica goes. */
void disks_note_preferred(struct control *c, struct local *l, const struct metadata_partition *p);
/* The shard for a new local replica of @group: one that was requested, or else one on the emptiest disk. */
uint32_t disks_choose_shard(struct control *c, uint64_t group);
void disks_free(struct control *c);
/* The local replica of @group has moved away. If it returns, it gets its disk again, because the rollback plan of
 * kafka-reassign-partitions names that disk. */
void disks_remember_shard(struct control *c, uint64_t group);

/* ---- replace.c: asks for successors of corrupt replicas ------------------------------------------------------ */

struct replace {
    uint64_t next_ms;
    bool proposing;
    uint64_t group; /* the group whose successor is being proposed */
    struct cluster_proposal proposal;
};

void replace_tick(struct control *c, uint64_t now_ms);
/* Ask the metadata for a new id for @replica, on @n. The caller sets @proposal->done. */
void replace_propose(struct control *c, uint64_t group, uint64_t replica, const struct metadata_node *n,
                     struct cluster_proposal *proposal);

/* ---- copies.c: this node's part in the recovery of a partition ------------------------------------------------ */

void copies_serve(void *data, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size);
void copies_free(struct control *c);

/* ---- moves.c: gives the groups that this node leads the members that the metadata wants ---------------------- */

struct moves {
    uint64_t next_ms;
    struct cluster_barrier barrier; /* before a round of steps */
    struct list operations;         /* struct members_op of the round */
    uint32_t under_way;             /* how many */
    uint32_t rotor;                 /* the next round begins with this one of the groups that wait */
    bool stepped;                   /* a group has changed: look again soon */
    uint64_t settled_gains;         /* so many of cluster_led_gains() need no step, until the metadata changes */
};

/* Take a step that changes the members of @g, or its leader. False: not now, or it is another kind of step. */
bool moves_change(struct group *g, const struct move_step *step);
void moves_init(struct control *c);
void moves_tick(struct control *c, uint64_t now_ms);
void moves_free(struct control *c);

/* ---- reserve_leader.c, reserve_target.c: disk space for copies ----------------------------------------------- */

struct reserve {
    struct reserve_request *requests;        /* that this node has sent; a hash table by replica */
    struct reservation *reservations;        /* on this node's disks; a hash table by group */
    struct reserve_measurement *measurement; /* NULL: none is under way */
};

/* ---- throttle.c: the rate of this node's bulk copies --------------------------------------------------------- */

/* @rate, or less if a node that @p moves to asks for less. */
uint64_t throttle_of_targets(const struct control *c, const struct metadata_partition *p, uint64_t rate);
void throttle_set(struct control *c, uint64_t targets_rate); /* UINT64_MAX: no target asks for a rate */

/* ---- balance.c: moves leadership to preferred nodes, and away before a stop ---------------------------------- */

struct balance {
    uint64_t next_ms;
    uint64_t tick_ms;    /* of the last tick */
    uint64_t stalled_ms; /* of the last one that came late; 0: none has */
    struct list transfers; /* struct balance_op under way */
    uint64_t leave_ms; /* time of the next round, while this node should lead nothing */
    uint32_t led;            /* groups, at the last such round, ... */
    uint32_t stalled_rounds; /* ... and for how many rounds they have not become fewer */
    bool starting_told; /* the log says that this node gives leaderships away until it is current */
    bool handing_over;
    uint64_t hand_over_limit_ms;
    uint64_t hand_over_again_ms;
    uint64_t linger_until_ms;        /* 0: the hand-over has not ended yet */
    bool (*has_clients)(void *data); /* NULL: the node does not linger */
    void (*handed_over)(void *data);
    void *handed_over_data;
};

void balance_init(struct control *c);
void balance_tick(struct control *c, uint64_t now_ms);
/* How good a leader another node would be; higher is better. Its health counts first, then a recent silence. */
uint32_t balance_leader_rank(const struct control *c, uint32_t node, uint64_t group);
void balance_free(struct control *c);

/* ---- forget.c: committed offsets of deleted topics, and of topics that their group no longer reads ---------------- */

struct forget {
    uint64_t next_ms;
    uint64_t unread_ms;     /* time of the next search for offsets of topics that their group no longer reads */
    uint64_t seen;          /* the state that was already dealt with; 0: look again */
    uint64_t names_end;     /* name_history_index() at the last look */
    struct list operations; /* struct forget_op under way */
    struct coordinator_kept_topic *kept; /* the retry topics, as of @kept_revision of the metadata */
    struct blob *watched;                /* the same for watched_groups_new() */
    uint32_t n_kept;
    uint32_t kept_crc;
    uint64_t kept_revision;
};

void forget_init(struct control *c);
void forget_tick(struct control *c, uint64_t now_ms);
void forget_free(struct control *c);

/* ---- purge.c: ends the time in which deleted topics are restorable --------------------------------------------------- */

struct purge {
    uint64_t next_ms;
    bool busy; /* with @op or @proposal */
    struct shard_op op;
    uint32_t shard;   /* whose log @op measures */
    bool needs_space; /* the result */
    size_t purged;    /* topics purged for space since all logs last had enough */
    struct cluster_proposal proposal;
};

void purge_tick(struct control *c, uint64_t now_ms);

/* ---- placement.c: nodes for new partitions ------------------------------------------------------------------- */

/* What the nodes had when it was last counted, with the partitions that were placed since. */
struct placement_load {
    struct placement_node nodes[METADATA_NODES_MAX];
    uint32_t n;
    uint64_t until_ms; /* then it is counted again */
};

/* ---- control.c ----------------------------------------------------------------------------------------------- */

struct control {
    struct cluster *cluster;
    /* copies of the cluster's pointers */
    struct env *env;
    uint32_t node;
    struct shards *shards;
    const struct metadata_fsm *metadata;

    uint32_t default_partitions;
    uint32_t default_replication;
    uint64_t memory_bytes;
    struct reconcile reconcile;
    struct disk_request *disk_requests;     /* a hash table, oldest first */
    uint32_t preferred_leaders[SHARDS_MAX]; /* partitions of each shard that this node is meant to lead */
    struct replace replace;
    struct list copies; /* struct copy_op under way */
    struct missing missing;
    struct evacuate evacuate;
    struct default_replicas default_replicas;
    struct moves moves;
    struct reserve reserve;
    struct balance balance;
    struct forget forget;
    struct purge purge;
    struct placement_load load;
    bool closing;
    void (*closed)(void *data);
    void *closed_data;
};

#endif
