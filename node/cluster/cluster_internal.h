/* Internals of node/cluster, shared by its files. Everything runs on the hub's loop. Callbacks only record changes and
 * wake the loop; the work is done in turn(), at the end of the turn, and in the periodic tick(). */
#ifndef CAIRN_CLUSTER_INTERNAL_H
#define CAIRN_CLUSTER_INTERNAL_H

#include "node/cluster/cluster.h"
#include "node/shard/clock_guard.h"
#include "node/cluster/cluster_limits.h"
#include "node/cluster/condition_internal.h"
#include "node/cluster/identity.h"
#include "node/cluster/log_limits.h"
#include "node/cluster/mismatch.h"
#include "node/shard/partition/partition.h"
#include "node/shard/shard_caller.h"
#include "proto/native/calls.h"
#include "proto/native/cluster.pb-c.h"
#include "proto/native/command.pb-c.h"
#include "raft/transport/hello.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

/* ---- peers.c: the other nodes and their addresses ------------------------------------------------------------ */

struct cluster_peer {
    uint32_t node;
    char address[ENV_ADDRESS_MAX];    /* the address that this node dials */
    char registered[ENV_ADDRESS_MAX]; /* address in the newest metadata that was read; "": not registered */
    struct uuid disk_id;              /* as it answered at @address; nil: no answer since this start */
    uint64_t boot;                    /* its start that has answered there, */
    struct uuid start;                /* and what tells this start from others with the same number */
    struct uuid vouched;              /* its disk according to a member; nil: no member has reported one */
    uint64_t metadata_replica;        /* as it answered at @address */
    bool changed;                     /* the transport does not know the new @address yet */
    bool up;
    bool newcomer;     /* it has not joined yet; if it has a member's id, that member does not live */
    bool in_cluster;   /* its hello named our cluster */
    bool member;       /* known to be one (cluster_peers_is_member) */
    uint32_t full_shards; /* one bit for each of its logs that it has reported as full */
    enum rank_room room;  /* as it has reported */
    struct {
        uint64_t *exceptions; /* ascending; see FullGroups in cluster.proto */
        size_t n;
        bool all;
    } full_groups;
    struct {
        struct cluster *cluster;
        struct cluster_ask ask;
        bool under_way;
        uint64_t sent_ns;      /* of the newest request */
        uint64_t confirmed_ns; /* it was running at this time or later */
        uint64_t wanted_ns;    /* the newest time that a caller wants confirmed */
    } presence;
    uint32_t shards;   /* 0: not known yet */
    bool starting;     /* it has said that its metadata is not current */
    bool awaits_disk;  /* it has said that it waits for "cairn node replace" */
    bool link_cut;     /* it has said that its link to a living node is cut */
    bool has_still_log; /* it has said that one of @full_shards stands still */
    bool formed;       /* it has said that it is part of our cluster (or of the cluster that this node joins) */
    bool refuses_us;   /* it will always refuse this node, because of a wiped disk */
    bool ignored;      /* it has told what it leads before it was known as a member */
    bool met;          /* greeted since its link came up */
    uint64_t up_ms;    /* when its link came up */
    uint64_t heard_ms; /* last hello */
    uint64_t other_cluster_ms;             /* when another cluster last answered at @address; 0: not since it was up */
    uint64_t current_ms;                   /* when it stopped being @starting */
    uint32_t missed[METADATA_MEMBERS_MAX]; /* nodes that it does not hear; 0: none */
    uint64_t missed_ms;                    /* when it said so */
    uint64_t delivered_bytes;              /* on its data lane, when narrow.c last looked */
    struct peer_outage {                   /* see outages.h; 0: never */
        uint64_t deposed_ms;  /* when it last lost a leadership */
        uint64_t reported_ms; /* by cluster_take_outage() */
        uint64_t backoff_ms;  /* from then until the next report */
    } outage;
    struct ask_parts {                     /* what has arrived of a question or answer that comes in parts */
        uint64_t id;
        uint8_t *bytes;
        size_t size;
    } parts;
    UT_hash_handle hh;
};

struct cluster_peer *cluster_peers_find(const struct cluster *c, uint32_t node);
/* Remember a peer at @address, or change its address. The link changes at the end of the turn. NULL: out of memory, or
 * too many peers. */
struct cluster_peer *cluster_peers_note(struct cluster *c, uint32_t node, const char *address);
/* Find the disk that the cluster has registered for @node. False: the cluster does not know the node (yet). */
bool cluster_peers_known_disk(const struct cluster *c, uint32_t node, struct uuid *disk_id);
/* Whether @node with its disk is part of this cluster. Otherwise its Raft messages and reports about the cluster are
 * ignored. */
bool cluster_peers_is_member(struct cluster *c, uint32_t node);
/* Members tell each other which nodes the metadata has admitted. A node with old metadata must accept messages from a
 * new leader that it does not know yet. */
void cluster_peers_tell_members(struct cluster *c, uint32_t node);
void cluster_peers_tell_all_members(struct cluster *c); /* tells all peers that are up */
void cluster_peers_vouched(struct cluster *c, const Cairn__Cluster__SeedIdentity *m);
int cluster_peers_admit(void *data, const struct transport_identity *peer, char *text);
void cluster_peers_refused(void *data, uint32_t node, int err, const char *text);
void cluster_peers_link(void *data, uint32_t node, bool up);
void cluster_peers_follow_metadata(struct cluster *c);
void cluster_peers_turn(struct cluster *c);
void cluster_peers_tick(struct cluster *c, uint64_t now_ms);
void cluster_peers_free(struct cluster *c);

/* The nodes of the metadata, as messages that point into it. */
struct member_messages {
    Cairn__Cluster__SeedIdentity items[METADATA_NODES_MAX];
    Cairn__Cluster__SeedIdentity *pointers[METADATA_NODES_MAX];
    size_t n;
};
/* Leaves out founders that have their first disk and address, because everybody knows these. */
void cluster_peers_members(const struct cluster *c, struct member_messages *out);

/* ---- missed.c: which nodes the others do not hear -------------------------------------------------------------- */

/* What peers say about the links of this node. */
struct link_cut {
    uint32_t apart;    /* the node that the newest report has named */
    uint64_t first_ms; /* the first report of the present series */
    uint64_t last_ms;  /* the newest one; 0: none */
    bool is_cut;       /* the reports have lasted */
};

void missed_tick(struct cluster *c, uint64_t now_ms);
void missed_receive(struct cluster *c, uint32_t node, const Cairn__Cluster__Leaders *m);

/* ---- mismatch.c: another cluster claims this node -------------------------------------------------------------- */

struct mismatch {
    uint64_t probation_end_ms; /* until then such a claim stops this node; 0: it is established */
    uint32_t listen_ticks;     /* until it serves; in ticks, so that a stalled loop does not shorten the time */
    struct foreign_caller caller;
    uint64_t called_ms;
};

void mismatch_begin_probation(struct cluster *c); /* this node has bootstrapped */
void mismatch_resume_probation(struct cluster *c); /* at each start */
bool mismatch_listens(const struct cluster *c);   /* true: it must not serve clients or let nodes join yet */
void mismatch_foreign_call(void *data, const struct transport_identity *peer);
void mismatch_tick(struct cluster *c, uint64_t now_ms);

/* ---- starts.c: the newest start of each member and how far its logs got, on disk ------------------------------- */

struct starts {
    struct hello_boots known; /* of members only */
    bool changed;             /* the file must be written */
    bool advanced;            /* the file lacks some progress, and must be written soon */
    uint64_t written_ms;
    uint64_t retry_ms;
    uint64_t tag;              /* of this start */
    uint64_t history_retry_ms; /* the disk had no room to add this start to the history */
    bool stale;                /* a member has refused this data directory, at this or an earlier start */
    ProtobufCMessage *loaded; /* the file as it was at this start; NULL: there was none */
    uint32_t members_crc;     /* of the members that the file should have */
    void (*idle)(void *data); /* the node closes, and waits for the file */
    /* one write, by a worker */
    struct env_work work;
    char dir[ENV_PATH_MAX];
    uint8_t *data; /* NULL: none is under way */
    size_t size;
    int error;
};

void starts_open(struct cluster *c);                               /* tells the transport, too */
void starts_dial(struct cluster *c);                               /* the members in the file */
void starts_recovered(struct cluster *c);                          /* tells the transport what the logs had */
void starts_refused(struct cluster *c);                            /* this disk is an old copy */
void starts_own_progress(void *data, struct log_progress *out);
void starts_peer_progress(void *data, const struct transport_identity *peer, const struct log_progress *progress);
void starts_tick(struct cluster *c, uint64_t now_ms);
/* The node closes: write what the file lacks. True: a write is under way, and @idle runs after it. */
bool starts_wait(struct cluster *c, void (*idle)(void *data));

/* ---- clock.c: the time that most nodes agree on --------------------------------------------------------------- */

struct clock {
    struct group_clock shared; /* with all shards */
    int64_t off_ms;            /* the own wall clock is ahead of the time that counts */
    bool heard;                /* a peer has told its time */
    bool agreed;               /* most of the clocks known at some time agreed */
    struct clock_guard guard;  /* of shared.median_ahead_ms */
    uint64_t off_since_ms;     /* 0: the own clock agrees */
    uint64_t told_ms;          /* 0: not since it agreed last */
};

void clock_init(struct cluster *c);
void clock_heard(void *data, uint32_t node); /* a peer tells its time */
void clock_turn(struct cluster *c);
void clock_tick(struct cluster *c, uint64_t now_ms);

/* ---- formation.c: first start of a seed ---------------------------------------------------------------------- */

struct formation_seed {
    struct uuid pledge; /* nil: none heard since this start */
    struct uuid list;   /* hash of the seed's complete list; nil: its list is not complete, or its link went down */
    bool mismatch;      /* its configuration names other seeds, or it has pledged to another list */
};

struct formation {
    /* the configured seeds; disks are added when the seeds themselves report them after this start (unless this disk
     * has pledged) */
    struct seed_list seeds;
    struct formation_seed heard[CLUSTER_SEEDS_MAX]; /* by rank in @seeds */
    uint64_t next_tell_ms;
    uint64_t next_log_ms;
    bool changed; /* something was heard that may allow the next step */
    bool tell;    /* this node's state must be sent to the others */
};

int formation_open(struct cluster *c, const struct cluster_params *params, char *errmsg) MUST_USE;
int formation_admit(struct cluster *c, const struct transport_identity *peer, char *text) MUST_USE;
void formation_receive(struct cluster *c, uint32_t node, const uint8_t *message, size_t size);
void formation_link_down(struct cluster *c, uint32_t node);
void formation_turn(struct cluster *c);
void formation_tick(struct cluster *c, uint64_t now_ms);

/* ---- join.c: joining an existing cluster --------------------------------------------------------------------- */

/* The join of another node that this node is serving. */
struct join_service {
    struct cluster *cluster; /* NULL: this place is free */
    struct cluster_proposal proposal;
    uint32_t node;
    uint64_t request;
    uint64_t old_replica;
    bool issuing; /* the node is registered, and its replica id is being issued */
};

struct join {
    struct seed_list founders; /* founders of the cluster to join, checked against its id; n 0: not known */
    struct uuid cluster_id;
    uint64_t request;     /* id of the request under way; 0: none */
    uint32_t via;         /* the node that was asked last */
    uint64_t deadline_ms; /* time limit of the request; without a request, the time of the next one */
    uint64_t sure_ms;     /* when a member last answered that this node has no newer metadata replica */
    struct join_service services[CLUSTER_JOINS_MAX];
};

void join_start(struct cluster *c, const struct seed_list *founders, const struct uuid *cluster_id);
void join_tick(struct cluster *c, uint64_t now_ms);
void join_response(struct cluster *c, uint32_t node, const Cairn__Cluster__ControlResponse *response);
void join_request(struct cluster *c, uint32_t node, uint64_t id, const Cairn__Cluster__JoinRequest *request);
/* This node's registration for the metadata. Valid while @storage is. */
struct registration {
    Cairn__Command__RegisterNode message;
    Cairn__Command__Setting settings[METADATA_LISTENERS_MAX];
    Cairn__Command__Setting *pointers[METADATA_LISTENERS_MAX];
};
void join_registration(struct cluster *c, struct registration *storage);

/* ---- metadata.c: the replica of group 0 ---------------------------------------------------------------------- */

enum renewal { RENEWAL_NONE, RENEWAL_CLOSING, RENEWAL_ASKING, RENEWAL_WRITING };

struct metadata_replica_state {
    struct group *group; /* NULL: not open */
    ROUTING_OBJECT(struct metadata_fsm, fsm);
    struct metadata_fsm *successor; /* the state of a new replica, until it replaces @fsm; else NULL */
    enum renewal renewal;
    struct wal_write deletion; /* of the old replica */
    struct state_copy copy;
    bool leading;
    bool ready;
    bool failed;
    bool founding;    /* FoundCluster is proposed and not answered yet */
    bool registering; /* this node's registration is proposed and not answered yet */
    bool upgrading;   /* a step of upgrade.c is proposed and not answered yet */
    bool confirmed; /* the leader has confirmed this node's metadata since this start, and no upgrade is pending */
    bool confirming;
    bool current; /* the value of cluster_is_current() */
    uint64_t retry_ms;
    uint64_t revision; /* the revision that the last turn has seen */
    uint32_t n_nodes;  /* ... and how many nodes the cluster had */
    struct cluster_barrier confirm_barrier;
    struct cluster_proposal found_proposal;
    struct cluster_proposal register_proposal;
    struct cluster_proposal upgrade_proposal;
};

/* Open the metadata replica that the identity names: resume it, found the group, or join it. */
int metadata_open(struct cluster *c, char *errmsg) MUST_USE;
void metadata_turn(struct cluster *c);
void metadata_tick(struct cluster *c, uint64_t now_ms);
/* From now on the node goes by @fsm, and owns it. */
void metadata_take_state(struct cluster *c, struct metadata_fsm *fsm);
/* The state to which the group applies its entries. */
static inline const struct metadata_fsm *metadata_applied(const struct metadata_replica_state *m)
{
    return m->successor != NULL ? m->successor : m->fsm;
}

/* ---- upgrade.c: raising an older cluster --------------------------------------------------------------------- */

/* The version in this node's metadata is too low to work with. */
bool upgrade_is_pending(const struct cluster *c);
/* Propose the next step, if one is due. Call it right after a barrier. */
void upgrade_step(struct cluster *c);

/* ---- renew.c: a new replica of group 0 ----------------------------------------------------------------------- */

/* Compare the recovered log with the identity, and give up a damaged replica. Errors: ERR_CORRUPT. */
int metadata_check_log(struct cluster *c, struct wal *wal, char *errmsg) MUST_USE;
/* Shard logs are not those of the identity. True: they are empty, and this node asks whether it may go on with them. */
bool renew_missing_logs(struct cluster *c, struct shards *set);
/* With confirmed metadata, in which @n is this node: accept the empty logs, wait, or end. False: not allowed. */
bool renew_follows_logs(struct cluster *c, const struct metadata_node *n);
/* Give up this node's replica, and get an empty one with a new id. @why is for the log. */
void metadata_renew(struct cluster *c, const char *why);
/* True: the log has an earlier replica. It is being deleted, and the new one is opened after that. */
bool renew_clears_log(struct cluster *c);
void renew_turn(struct cluster *c);

/* ---- propose.c: calls to the leader of the metadata group ---------------------------------------------------- */

struct cluster_call;
struct calls {
    struct list active;   /* struct cluster_call, not finished */
    struct list finished; /* struct cluster_call, to be answered in the turn */
    /* struct cluster_proposal or cluster_barrier without a call, because of a limit or missing memory */
    struct list failed;
    uint32_t n;
    uint64_t id_next;
    bool kick; /* try the waiting calls at once */
};

void cluster_calls_init(struct cluster *c);
/* A call's proposal to the local group was applied at @index, with @reply. */
void cluster_call_applied(struct group_proposal *proposal, uint64_t index, const struct metadata_reply *reply);
/* Like cluster_barrier(), but a leader on another node also returns its view of the group's members. @quorum may be
 * NULL. */
void cluster_barrier_describe(struct cluster *c, struct cluster_barrier *b, struct cluster_quorum *quorum);
void cluster_calls_link_down(struct cluster *c, uint32_t node);
void cluster_calls_receive(struct cluster *c, uint32_t node, uint16_t call, const uint8_t *message, size_t size);
void cluster_calls_turn(struct cluster *c);
void cluster_calls_tick(struct cluster *c, uint64_t now_ms);
void cluster_calls_end(struct cluster *c);  /* closing: answers all calls, inside this function */
void cluster_calls_free(struct cluster *c); /* frees all calls without answering them */
uint64_t cluster_calls_new_id(struct cluster *c);
/* Errors: those of transport_control, ERR_NOMEM. */
int cluster_calls_send(struct cluster *c, uint32_t node, uint16_t call, Cairn__Cluster__ControlCall *message) MUST_USE;
void cluster_calls_respond(struct cluster *c, uint32_t node, uint16_t call, Cairn__Cluster__ControlResponse *response);

/* ---- quorum.c: the metadata group as its leader sees it -------------------------------------------------------- */

struct quorum_levels {
    struct {
        uint64_t replica;
        int64_t level_ms; /* wall clock when the member last had all entries */
    } seen[CORE_MEMBERS_MAX];
    uint64_t last; /* last index of the log at the previous tick */
};
struct quorum_message {
    Cairn__Cluster__MetadataGroup group;
    Cairn__Cluster__MetadataMember members[CORE_MEMBERS_MAX];
    Cairn__Cluster__MetadataMember *pointers[CORE_MEMBERS_MAX];
};

void quorum_tick(struct cluster *c);
/* Write the leader's view into a message for a peer, and read it from one. */
Cairn__Cluster__MetadataGroup *quorum_tell(struct cluster *c, struct quorum_message *storage);
void quorum_take(struct cluster_quorum *q, uint32_t node, const Cairn__Cluster__MetadataGroup *group);

/* ---- leaders.c: who leads which group ------------------------------------------------------------------------ */

struct leader {
    uint64_t group;
    ROUTING_VALUE(uint64_t, term);
    ROUTING_VALUE(uint32_t, node);
    struct list announce; /* link in leaders.announce */
    struct list led;      /* link in leaders.led */
    uint64_t gain;        /* leaders.gains when it was added there */
    uint64_t copied_below; /* see cluster_copied_below() */
    UT_hash_handle hh;
};

struct leaders {
    ROUTING_VALUE(struct leader *, table);
    struct list announce; /* new leaders on this node, to be sent to all peers at the end of the turn */
    struct list led;      /* the groups that this node leads, in the order in which it gained them */
    uint64_t gains;       /* how often a group was added to them */
    uint64_t next_all_ms;
    uint32_t own;         /* how many groups this node leads */
    uint32_t full_shards; /* one bit for each local shard whose log is full */
    enum rank_room room;  /* of this node, as the peers were told */
    uint64_t map_revision; /* of the shard map, when the peers were last told which groups are in full logs */
};

void leaders_init(struct cluster *c);
/* Record who leads a group, as a local replica (shards_ops.leader) or a peer reports it. */
void leaders_note(struct cluster *c, uint64_t group, uint64_t term, uint32_t node);
void leaders_receive(struct cluster *c, uint32_t node, const uint8_t *message, size_t size);
void leaders_tell_all(struct cluster *c, uint32_t node);
/* An empty message with what each one tells: whether this node is fit to lead. */
Cairn__Cluster__Leaders leaders_message(const struct cluster *c);
void leaders_tell_fitness(struct cluster *c); /* it has changed: tells all peers */
/* The log of a local shard is full, or has room again. Tells all peers. */
void leaders_note_full(struct cluster *c, uint32_t shard, bool full);
void leaders_turn(struct cluster *c);
void leaders_tick(struct cluster *c, uint64_t now_ms);
void leaders_free(struct cluster *c);

/* ---- log_ends.c: where partitions end, for lag ---------------------------------------------------------------- */

struct log_ends {
    struct list batches; /* struct ends_batch: lookups on this node's shards */
    struct list calls;   /* struct ends_call: requests to peers */
    uint32_t serving;    /* batches that belong to peers */
};

void log_ends_init(struct cluster *c);
void log_ends_receive(struct cluster *c, uint32_t node, const uint8_t *message, size_t size);
void log_ends_link_down(struct cluster *c, uint32_t node);
void log_ends_tick(struct cluster *c, uint64_t now_ms);
void log_ends_end(struct cluster *c);
void log_ends_free(struct cluster *c);

/* ---- ask.c: questions between nodes ---------------------------------------------------------------------------- */

void asks_init(struct cluster *c);
void asks_receive(struct cluster *c, uint32_t node, const uint8_t *message, size_t size);
void asks_link_down(struct cluster *c, uint32_t node);
void asks_tick(struct cluster *c, uint64_t now_ms);
void asks_end(struct cluster *c);

/* ---- cluster.c ----------------------------------------------------------------------------------------------- */

/* ---- ports.c, certificates.c ---- */

struct ports {
    struct cluster_port all[PORTS];
    bool insecure;
    bool followed;     /* the modes are those of the metadata */
    uint32_t stored;   /* a bit for each port that requires TLS, as in the file */
    uint32_t unlocked; /* the same for those that let everybody do everything */
    uint64_t retry_ms; /* the file is not written before */
};

struct certificates {
    struct cluster_certificate of[TLS_CLIENT]; /* by enum tls_role */
    uint64_t warn_ms[TLS_CLIENT];              /* no warning about its expiry before */
    uint64_t read_ms;                          /* when the files are read again */
    struct certificates_job *job;
};

/* Errors: ERR_CONFIG with @errmsg. */
int ports_open(struct cluster *c, const struct cluster_tls_params *params, char *errmsg) MUST_USE;
void ports_follow(struct cluster *c); /* the metadata or a certificate may have changed */
void certificates_open(struct cluster *c, const struct cluster_tls_params *params);
void certificates_tick(struct cluster *c, uint64_t now_ms);
void certificates_free(struct cluster *c);

struct cluster {
    struct env *env;
    const struct cluster_ops *ops;
    void *data; /* passed to @ops */
    struct buf_pool *pool;
    uint32_t node;
    uint64_t started_ms;
    uint32_t version_max;
    uint64_t new_logs; /* not 0: shard logs are missing, and the cluster has not allowed the empty ones yet */
    char new_logs_text[ERRMSG_SIZE]; /* which ones, if it refuses */
    bool new_logs_told;              /* it has logged that it waits */
    bool new_logs_shared;            /* another node has waited for the same reason, so this one does not end */
    char rack[64];
    char advertised[ENV_ADDRESS_MAX];
    struct cluster_listener listeners[METADATA_LISTENERS_MAX];
    uint32_t n_listeners;
    char http_address[ENV_ADDRESS_MAX];

    struct identity id;
    struct log_limits log_limits;
    struct shards *shards;
    struct transport *transport;
    struct cluster_peer *peers;
    bool peers_changed;
    uint64_t missed_ms; /* when to tell next which nodes this one does not hear */
    uint64_t next_outage_ms; /* cluster_take_outage() reports nothing before then */
    struct link_cut link_cut;
    struct condition condition;
    struct starts starts;
    struct mismatch mismatch;
    struct ports ports;
    struct certificates certificates;
    struct clock clock;
    struct formation formation;
    struct join join;
    struct metadata_replica_state metadata;
    struct calls calls;
    struct leaders leaders;
    struct log_ends log_ends;
    struct list asks; /* struct cluster_ask: without an answer */
    uint64_t presence_paid_ns; /* presence.c: when its requests no longer count against its rate */
    cluster_serve_cb serve[CLUSTER_SUBJECTS];
    void *serve_data[CLUSTER_SUBJECTS];
    struct quorum_levels levels;

    struct timer tick;
    struct env_hook hook;
    bool woken;
    bool became_formed; /* the links and the metadata replica do not know it yet */
    bool closing;
    bool refused; /* this node must not continue */
    bool refusal_told;
    int refusal;
    char refusal_text[ERRMSG_SIZE];
    void (*on_refused)(void *data, int err, const char *text);
    void *on_refused_data;
    void (*closed)(void *data);
    void *closed_data;
    bool (*enforce)(void *data); /* may be NULL */
    void *enforce_data;
};

static inline bool cluster_is_formed(const struct cluster *c)
{
    return identity_formed(&c->id);
}

/* This node must not continue. The owner is called at the end of the turn. */
void cluster_refuse(struct cluster *c, int err, const char *text);
/* Call when the identity file says that this node is now part of a cluster. Links and the metadata replica follow. */
void cluster_became_formed(struct cluster *c);
/* The node that leads the metadata group, as far as this node knows. 0: none. */
uint32_t cluster_metadata_leader(const struct cluster *c);

#endif
