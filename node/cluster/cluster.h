/* This node as a member of a cluster: its identity on disk, founding and joining, the links to other nodes, its replica
 * of the metadata group, and who leads which group. The room above, node/control, does what the metadata asks of this
 * node.
 *
 * Hub thread only. */
#ifndef CAIRN_CLUSTER_H
#define CAIRN_CLUSTER_H

#include <stdbool.h>
#include <stdint.h>

#include "node/cluster/ports.h"
#include "node/fsm/metadata/metadata_fsm.h"
#include "node/shard/partition/partition_lag.h"
#include "node/shard/shard.h"
#include "proto/base/node_rank.h"
#include "raft/group/election/force.h"
#include "raft/transport/transport.h"

struct cluster;
struct Cairn__Native__PartitionTraffic;

#define CLUSTER_SEEDS_MAX METADATA_MEMBERS_MAX

struct cluster_seed {
    uint32_t node;
    char address[ENV_ADDRESS_MAX]; /* address of its peer listener */
};

/* One of log.dirs. */
struct cluster_log_dir {
    char path[ENV_PATH_MAX];
};

struct cluster_listener {
    char name[32];
    char address[ENV_ADDRESS_MAX]; /* advertised to clients */
    bool kafka;                    /* it speaks Kafka's protocol */
    bool is_bound_address;         /* @address is the one on which it listens */
};

/* Callbacks to the room above, on the hub's thread. */
struct cluster_ops {
    /* The metadata has changed, or its leader has confirmed it for the first time since this start. */
    void (*changed)(void *data);
    /* A local replica has stopped for good. @err is ERR_CORRUPT, or the error of its state machine. */
    void (*replica_failed)(void *data, uint64_t group, uint64_t replica, int err);
    void (*turn)(void *data);                  /* at the end of a turn in which cluster_wake() was called */
    void (*tick)(void *data, uint64_t now_ms); /* every CLUSTER_TICK_MS, even when this node is refused */
};

struct cluster_params;

/* Locks the data directory, reads or creates the identity, and opens shards and links. Founding, joining and resuming
 * then continue by themselves. Errors, with one line in @errmsg that says what to do: ERR_CONFIG, ERR_BUSY (directory
 * in use), ERR_CORRUPT, ERR_DISK_WIPED, ERR_IO, ... */
int cluster_open(const struct cluster_params *params, struct cluster **out, char *errmsg) MUST_USE;
void cluster_close(struct cluster *c, void (*closed)(void *data), void *data);
/* the node is gone (simulation): free everything, without disk access or callbacks */
void cluster_abandon(struct cluster *c);
/* @cb runs if this node must not continue (its disk was wiped under a known node id, another cluster, ...). @text
 * explains why. */
void cluster_on_refused(struct cluster *c, void (*cb)(void *data, int err, const char *text), void *data);
/* Run the turn() callback at the end of this turn. */
void cluster_wake(struct cluster *c);
/* this node must not continue; it only hands over leaderships and closes */
bool cluster_refused(const struct cluster *c);

/* ---- this node ------------------------------------------------------------------------------------------------- */

bool cluster_formed(const struct cluster *c);
const struct uuid *cluster_uuid(const struct cluster *c); /* the cluster's id; nil before it is formed */
const struct cluster_listener *cluster_listeners(const struct cluster *c, uint32_t *n); /* of this node */
uint32_t cluster_self(const struct cluster *c);           /* this node's id */
const struct uuid *cluster_disk(const struct cluster *c); /* this data directory's id */
const char *cluster_data_dir(const struct cluster *c);
const char *cluster_log_dir(const struct cluster *c, uint32_t shard); /* the one of log.dirs, or data.dir, with its log */
bool cluster_has_log_dirs(const struct cluster *c);                   /* the node uses log.dirs */
const struct tls_library *cluster_tls_library(const struct cluster *c); /* NULL: this node has no TLS (simulation) */
struct shards *cluster_shards(struct cluster *c);
struct transport *cluster_transport(struct cluster *c);
const char *cluster_peer_address(const struct cluster *c); /* as bound */
/* Damage has hit the shard log of @group, and nobody knows which replicas. So one that is missing there may have voted. */
bool cluster_log_lost_track(const struct cluster *c, uint64_t group);
/* Whether a new replica of @group may go to any shard of this node, and not only to its default one. */
bool cluster_chooses_shard(uint64_t group);
/* Every replica that such logs may have lost has a successor by now. */
void cluster_logs_healed(struct cluster *c);

/* ---- the others ------------------------------------------------------------------------------------------------ */

/* The wall clock that entries are stamped by: this node's, unless most nodes' clocks contradict it. */
int64_t cluster_wall_ms(const struct cluster *c);
/* How far the wall clock of @node (this one too) is ahead of that; 0: it agrees, or is not known. */
int64_t cluster_clock_off_ms(const struct cluster *c, uint32_t node);
bool cluster_node_alive(const struct cluster *c, uint32_t node); /* heard from recently */
/* For answers to clients: also true if this node started so recently that it may not have heard from @node yet. */
bool cluster_node_presumed_alive(const struct cluster *c, uint32_t node);
/* On the leader of the metadata group: neither this node nor most living nodes hear @node. */
bool cluster_node_missed(const struct cluster *c, uint32_t node);
/* @node and another node do not reach each other, although a third one hears both. */
bool cluster_node_link_cut(const struct cluster *c, uint32_t node);
/* This node does not hear @node, but another node does. */
bool cluster_node_heard_by_others(const struct cluster *c, uint32_t node);
/* alive, and connected without a break for at least @ms */
bool cluster_node_up_for(const struct cluster *c, uint32_t node, uint32_t ms);
/* At least one log of @node is full, or its disk stands still. */
bool cluster_node_full(const struct cluster *c, uint32_t node);
enum rank_room cluster_node_room(const struct cluster *c, uint32_t node); /* for an empty replica */
bool cluster_shard_full(const struct cluster *c, uint32_t shard); /* of this node */
/* The same for the log that holds, or would hold, @group on @node. So that replica can neither lead nor be copied. */
bool cluster_log_full(const struct cluster *c, uint32_t node, uint64_t group);
/* The metadata of @node is not current (cluster_is_current()), so it refuses clients. */
bool cluster_node_starting(const struct cluster *c, uint32_t node);
/* @node is running with empty logs in place of lost ones, and waits for "cairn node replace". */
bool cluster_node_awaits_disk(const struct cluster *c, uint32_t node);
/* The other nodes that have been connected and not starting for at least @ms. Needs no metadata. Returns how many. */
uint32_t cluster_serving_peers(const struct cluster *c, uint32_t ms, uint32_t nodes[METADATA_MEMBERS_MAX]);
/* The node that leads @group, as far as this node has heard. 0: none is known. @term may be NULL. */
uint32_t cluster_leader_of(const struct cluster *c, uint64_t group, uint64_t *term);
void cluster_leader_forget(struct cluster *c, uint64_t group); /* for deleted groups */
/* Iterate over the groups that this node leads: begin with *@at = NULL. False: there are no more. Between two calls, do
 * not call anything that could change who leads. */
struct leader;
bool cluster_led_next(const struct cluster *c, const struct leader **at, uint64_t *group);
uint32_t cluster_led(const struct cluster *c); /* how many */

/* ---- the metadata ---------------------------------------------------------------------------------------------- */

const struct metadata_fsm *cluster_metadata(const struct cluster *c); /* this node's copy; may be old */
/* Whether the leader has confirmed this node's metadata since this start. Before that, the node may be replaying
 * changes that were undone long ago, so it must not found or delete anything. Nor may a node that awaits a disk. */
bool cluster_metadata_confirmed(const struct cluster *c);
/* Whether the metadata is confirmed and contains this node with its present addresses. Only then can clients be
 * answered: before that, a topic that is missing here may exist nevertheless. Once true, it stays true. */
bool cluster_is_current(const struct cluster *c);
struct group *cluster_metadata_group(const struct cluster *c); /* NULL: this node has no replica of it yet */
bool cluster_leads_metadata(const struct cluster *c);          /* this node leads it and may propose */

/* This node's replica goes on as the only member of the metadata group, a moment after the call. Errors: those of
 * group_force_check(), ERR_BUSY, ERR_NOMEM. */
int cluster_force_metadata(struct cluster *c, struct group_force *f) MUST_USE;

/* Which nodes were known to have applied a command when its proposal ended. */
struct cluster_confirmations {
    uint32_t n_confirmed;
    uint32_t n_unconfirmed;
    uint32_t unconfirmed[METADATA_NODES_MAX]; /* ascending */
};

/* Have the metadata group commit @command, wherever its leader is, and return its reply. The command is packed at once.
 * @done runs exactly once: after this node has applied the command, or at the time limit. Errors in @done: the reply's,
 * ERR_NOT_FORMED, ERR_LEADER_NOT_READY, ERR_TIMEOUT, ERR_UNKNOWN_OUTCOME. */
struct cluster_proposal {
    void (*done)(struct cluster_proposal *p, int error, const struct metadata_reply *reply);
    uint32_t timeout_ms;
    const char *user; /* who asked for it; the command carries this name. NULL: this node by itself */
    bool everywhere;  /* @done also waits until it is in force on all living nodes, but for 3 s at most */
    struct cluster_confirmations *confirmations; /* with @everywhere: filled in before @done reports 0; may be NULL */
    void *impl[24];
};
void cluster_propose(struct cluster *c, Cairn__Command__MetadataCommand *command, struct cluster_proposal *p);
/* Whether this node has proposed a topic or partitions that its metadata may not have yet. */
bool cluster_is_creating(const struct cluster *c);
/* For proposals with @everywhere: @enforce passes the applied metadata on to the shards, and returns whether they have
 * all of it. It is called again in later turns until they have. */
void cluster_on_enforce(struct cluster *c, bool (*enforce)(void *data), void *data);

/* Wait until this node has applied everything that was committed before the call, as confirmed by the metadata leader
 * (for linearizable reads). */
struct cluster_barrier {
    void (*done)(struct cluster_barrier *b, int error);
    uint32_t timeout_ms;
    void *impl[24];
};
void cluster_barrier(struct cluster *c, struct cluster_barrier *b);

/* Describe the metadata group as its leader sees it. Works on any node. Errors: those of cluster_barrier(). */
struct cluster_member {
    uint32_t node;
    bool voter;
    int64_t last;     /* newest entry that the member is known to have on disk; -1: not known */
    int64_t heard_ms; /* the leader's wall clock when it last heard from the member; -1: not known */
    int64_t level_ms; /* the leader's wall clock when the member last had all entries; -1: not known */
};
struct cluster_quorum {
    void (*done)(struct cluster_quorum *q, int error);
    uint32_t timeout_ms;
    uint32_t leader; /* node id */
    uint64_t term;
    uint64_t commit;
    uint32_t n;
    struct cluster_member members[CORE_MEMBERS_MAX];
    /* used by the cluster */
    struct cluster *cluster;
    struct cluster_barrier barrier;
};
void cluster_quorum(struct cluster *c, struct cluster_quorum *q);

/* ---- questions between nodes ----------------------------------------------------------------------------------- */

/* Who answers a question. The numbers never change. */
enum cluster_subject {
    CLUSTER_ASK_TRANSACTIONS,
    CLUSTER_ASK_COPIES,
    CLUSTER_ASK_CENSUS,
    CLUSTER_ASK_AUDIT,
    CLUSTER_ASK_QUEUES,
    CLUSTER_ASK_CALL,
    CLUSTER_ASK_APPLY,
    CLUSTER_ASK_OFFSETS,
    CLUSTER_ASK_MIRROR_SECRETS,
    CLUSTER_ASK_IMPORT,
    CLUSTER_ASK_POSITIONS,
    CLUSTER_ASK_BACKUP,
    CLUSTER_ASK_LOCAL_STATE,
    CLUSTER_ASK_SCHEDULES,
    CLUSTER_ASK_PROBE,
    CLUSTER_ASK_HISTORY,
    CLUSTER_ASK_STALLS,
    CLUSTER_ASK_DRAIN,
    CLUSTER_ASK_LINKS,
    CLUSTER_ASK_LISTENERS,
    CLUSTER_ASK_ERASURE,
    CLUSTER_ASK_ROOM,
    CLUSTER_ASK_HOLD,
    CLUSTER_ASK_TOPIC_CLIENTS,
    CLUSTER_ASK_ELECT,
    CLUSTER_SUBJECTS
};

/* Ask any @node something. @done runs once, perhaps inside the call, with the answer, or with an error: nobody knows
 * whether the other node did anything. The bytes are borrowed, there and here. */
struct cluster_ask {
    uint32_t node; /* may be this one */
    enum cluster_subject subject;
    void (*done)(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size);
    /* used by the cluster */
    uint64_t id;
    uint64_t deadline_ms;
    uint64_t way_back; /* the link on which the answer comes; 0: there was none */
    struct list link;
};
void cluster_ask(struct cluster *c, struct cluster_ask *ask, const uint8_t *bytes, size_t size);
void cluster_ask_cancel(struct cluster_ask *ask); /* before @done has run, which it then never does */
/* @serve gets the questions of other nodes, and answers each with cluster_answer(), now or later. */
typedef void (*cluster_serve_cb)(void *data, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size);
void cluster_on_ask(struct cluster *c, enum cluster_subject subject, cluster_serve_cb serve, void *data);
void cluster_answer(struct cluster *c, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size);

/* Whether @node has responded to a request that was sent at @since_ns or later. If not, it is asked, and a later call
 * may return true. Callers share requests, and above a fixed rate none is sent, so wait only for a limited time. */
bool cluster_confirm_presence(struct cluster *c, uint32_t node, uint64_t since_ns);

/* ---- where partitions end -------------------------------------------------------------------------------------- */

/* Ask the partitions' leaders where the partitions end. Not linearizable; used for lag. @done runs once, perhaps inside
 * the call, within a few seconds. Errors of one end: ERR_LEADER_NOT_READY, ERR_NOT_LEADER, ERR_TIMEOUT: it is not known
 * now; ERR_UNKNOWN_TOPIC, ERR_SHUTDOWN, ERR_IO, ERR_CORRUPT. */
struct cluster_log_end {
    uint64_t group;
    int64_t offset; /* in: the reader's position */
    struct retention_preview preview; /* in */
    struct unread_question question;  /* in */
    int error;
    int64_t expired_records; /* the answer to @preview */
    struct unread_answer unread; /* the answer to @question */
    int64_t log_start;
    int64_t tombstones_start; /* compaction may have removed those before this offset */
    int64_t unstable_records; /* the high watermark minus the last stable offset */
    int64_t high_watermark;
    /* the leader's wall clock when it appended the first record at or after @offset; -1: there is no such record */
    int64_t time_ms;
    int64_t bytes; /* of the record batches that are kept */
    int64_t disk_bytes; /* these two: struct replica_size */
    int64_t spare_bytes;
    struct once_figures once;
    struct tier_figures tier;
    /* if it was asked for; else NULL */
    struct Cairn__Native__PartitionTraffic *traffic;
    /* Nodes whose replica votes and is level, as the leader sees it. Filled in also if there is an error, such as
     * ERR_UNKNOWN_TOPIC for the coordinators' groups. */
    uint32_t level[METADATA_REPLICAS_MAX];
    uint32_t n_level;
};
struct cluster_log_ends {
    struct cluster_log_end *ends; /* owned by the caller */
    uint32_t n;
    bool rough; /* times may be estimated, to spare the disks */
    bool traffic; /* ask for it too; then free the ends with cluster_log_ends_free() */
    void (*done)(struct cluster_log_ends *ask);
    uint32_t pending;
    uint64_t deadline_ms;
};
void cluster_log_ends(struct cluster *c, struct cluster_log_ends *ask);
void cluster_log_ends_free(struct cluster_log_ends *ask);

#endif
