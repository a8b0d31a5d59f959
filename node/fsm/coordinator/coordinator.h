/* The coordinator of the consumer groups in one internal Raft group. It runs on that Raft group's leader and handles
 * Kafka's classic protocol (join, sync, heartbeat, leave), the new one (KIP-848), offsets, and administrators'
 * requests. Pure: the caller passes in the time and a small vtable for everything else.
 *
 * A request changes the volatile state at once. If its answer reveals a change, the answer waits until the command that
 * saves the change is committed. So when a coordinator dies, no client has seen a generation, a permanent member id or
 * a commit that is then lost, and no generation number is used twice.
 *
 * Use: always pass committed entries to the state machine. Call coordinator_lead() when this replica leads and is
 * ready, and coordinator_step_down() as soon as it no longer leads. Between the two, call the verbs below. Before it
 * passes a request, the caller must make sure that the leadership is confirmed (group_confirmed(), or a barrier first):
 * healthy consumers stop when they get UNKNOWN_MEMBER or FENCED_INSTANCE, so a stale leader must not answer.
 *
 * Memory: a request and everything that it points at belong to the caller, and must stay until the request is answered.
 * Each request is answered exactly once, perhaps inside the call. The answer's data belongs to the request;
 * coordinator_request_release() frees it, on any thread. Thread: that of the state machine. */
#ifndef CAIRN_FSM_CONSUMER_COORDINATOR_H
#define CAIRN_FSM_CONSUMER_COORDINATOR_H

#include "node/fsm/consumer/consumer_groups.h"
#include "node/fsm/coordinator/part_set.h"

struct coordinator;
struct streams_beat;     /* streams_beat.h */
struct streams_topology; /* streams_topology.h */

enum coordinator_verb {
    COORDINATOR_JOIN = 1,
    COORDINATOR_SYNC,
    COORDINATOR_HEARTBEAT,
    COORDINATOR_LEAVE,
    COORDINATOR_COMMIT,
    COORDINATOR_FETCH,
    COORDINATOR_FORGET,
    COORDINATOR_DELETE,
    COORDINATOR_DESCRIBE,
    COORDINATOR_LIST,
    COORDINATOR_SETTLE,
    COORDINATOR_BEAT
};

enum coordinator_state {
    COORDINATOR_EMPTY = 0,
    COORDINATOR_PREPARING,  /* PreparingRebalance: waits for joins */
    COORDINATOR_COMPLETING, /* CompletingRebalance: waits for the leader's assignments */
    COORDINATOR_STABLE,
    COORDINATOR_ASSIGNING,   /* a managed group needs new targets */
    COORDINATOR_RECONCILING, /* members of a managed group are on their way to their targets */
    COORDINATOR_NOT_READY,   /* a streams group lacks topics, or they have the wrong numbers of partitions */
    COORDINATOR_DEAD /* in answers only: the group does not exist */
};
const char *coordinator_state_name(enum coordinator_state state); /* as Kafka spells it */

/* The coordinator does not know the topics. If a request of a managed group's member needs them, it changes nothing and
 * is answered with ERR_LEADER_NOT_READY and this question. The caller fills in each @topics, sets @answered, and passes
 * the request in again. */
struct coordinator_lookup {
    bool answered;
    uint32_t n;
    struct coordinator_subscription {
        struct blob *names; /* see consumer_subscription_each() */
        struct blob *regex; /* NULL: none */
        uint64_t held_since; /* share groups: a member had it at this revision of the metadata; 0: none is known */
        struct topic_table topics;
    } items[]; /* the first one is the sender's */
};

/* group.consumer.migration.policy: whether a group with members may change its type. */
enum { COORDINATOR_NO_UPGRADE = 1, COORDINATOR_NO_DOWNGRADE = 2 };

/* Every request begins with this struct. */
struct coordinator_request {
    struct list link; /* used by the coordinator until the answer, then by the caller */
    uint8_t verb;     /* enum coordinator_verb, set by the call that submits */
    uint32_t host;    /* a hash of the client's host; 0: no limit for new groups */
    int error;        /* answer: err.h */
    bool has_surplus; /* answer: the coordinator has more than CONSUMER_GROUPS_KEPT groups */
    uint8_t migration; /* COORDINATOR_NO_UPGRADE and COORDINATOR_NO_DOWNGRADE */
    uint64_t revision; /* of the caller's metadata */
    struct topic_table replaced; /* the topics that have taken their names over from others. Borrowed; may be empty */
    uint32_t connection;         /* a hash of the client's host and port; 0: it has none */
    struct coordinator_lookup *lookup; /* answer; NULL in a new request */
    uint64_t save;    /* used by the coordinator: the answer waits until this change of the group is saved */
};

struct coordinator_protocol {
    const char *name;
    const void *metadata;
    uint32_t size;
};

/* JoinGroup. Errors: ERR_MEMBER_ID_REQUIRED (join again with the id in @member_out), ERR_UNKNOWN_MEMBER,
 * ERR_FENCED_INSTANCE, ERR_INCONSISTENT_PROTOCOL, ERR_INVALID_SESSION_TIMEOUT, ERR_INVALID_GROUP, ERR_INVALID,
 * ERR_GROUP_FULL, ERR_REBALANCE (replaced by a later join of the same member), ERR_BUSY, ERR_NOMEM,
 * ERR_NOT_COORDINATOR. */
struct coordinator_join_member {
    struct blob *id;
    struct blob *instance; /* NULL: a dynamic member */
    struct blob *metadata; /* for the chosen protocol */
};
struct coordinator_join {
    struct coordinator_request request;
    const char *group;
    const char *member;   /* "": a new member */
    const char *instance; /* NULL: a dynamic member */
    const char *client_id;
    const char *client_host;
    const char *protocol_type;
    int32_t session_timeout_ms;
    int32_t rebalance_timeout_ms; /* < 0: use the session timeout (version 0) */
    const struct coordinator_protocol *protocols;
    uint32_t n_protocols;
    bool id_required;           /* version 4 and later: a new dynamic member first gets an id, and then joins with it */
    bool skip_assignment_known; /* version 9 and later: the client understands @skip_assignment */
    const char *reason;         /* why it joins, for the service's log; NULL: not given */
    struct uuid uuid;           /* random: becomes part of a new member's id */
    /* answer */
    int32_t generation;
    struct blob *protocol_type_out;
    struct blob *protocol;
    struct blob *leader;
    struct blob *member_out; /* NULL: return the member id of the request */
    bool skip_assignment;
    uint32_t n_members; /* only the leader gets the members */
    struct coordinator_join_member *members;
    /* used by the coordinator, in a managed group */
    struct topic_table topics;
    struct blob *owned;
};

/* SyncGroup. Errors: ERR_UNKNOWN_MEMBER, ERR_FENCED_INSTANCE, ERR_ILLEGAL_GENERATION, ERR_INCONSISTENT_PROTOCOL,
 * ERR_REBALANCE, ERR_TOO_BIG, ERR_NOMEM, ERR_NOT_COORDINATOR. */
struct coordinator_assignment {
    const char *member;
    const void *data;
    uint32_t size;
};
struct coordinator_sync {
    struct coordinator_request request;
    const char *group;
    const char *member;
    const char *instance;
    const char *protocol_type; /* NULL: not given (before version 5) */
    const char *protocol;
    int32_t generation;
    const struct coordinator_assignment *assignments; /* from the leader only */
    uint32_t n_assignments;
    /* answer */
    struct blob *protocol_type_out;
    struct blob *protocol_out;
    struct blob *assignment; /* NULL: empty */
    bool managed;            /* the coordinator has made @assignment; otherwise it is opaque */
};

/* Heartbeat. Errors: ERR_REBALANCE, ERR_UNKNOWN_MEMBER, ERR_ILLEGAL_GENERATION, ERR_FENCED_INSTANCE,
 * ERR_NOT_COORDINATOR. */
struct coordinator_heartbeat {
    struct coordinator_request request;
    const char *group;
    const char *member;
    const char *instance;
    int32_t generation;
};

enum share_beat {
    SHARE_NO,
    SHARE_MEMBER,
    /* An operator wants to change the offsets of a share group; the epoch is -1. Errors: ERR_NON_EMPTY_GROUP. */
    SHARE_CHECK_EMPTY,
    SHARE_MAKE_EMPTY, /* also creates the group */
    /* The connection of the member's heartbeats has closed; the epoch is -1. The member stays for its session, but
     * until its next heartbeat no partition is left only to such members (TARGETS_SIMPLE). */
    SHARE_DISCONNECTED
};

/* ConsumerGroupHeartbeat (KIP-848). It makes the group a managed one. Errors: ERR_UNKNOWN_MEMBER and
 * ERR_FENCED_MEMBER_EPOCH (drop all partitions and join again), ERR_FENCED_INSTANCE, ERR_UNRELEASED_INSTANCE,
 * ERR_UNSUPPORTED_ASSIGNOR, ERR_INVALID_REGEX, ERR_INVALID_SESSION_TIMEOUT, ERR_GROUP_NOT_FOUND (a classic group that
 * cannot be converted), ERR_GROUP_FULL, ERR_INVALID, ERR_TOO_BIG, ERR_BUSY, ERR_NOMEM, ERR_NOT_COORDINATOR,
 * ERR_LEADER_NOT_READY (it may be late, so the client must repeat it). */
struct coordinator_beat {
    struct coordinator_request request;
    const char *group;
    enum share_beat share; /* a name belongs to a share group or to another one: ERR_GROUP_NOT_FOUND */
    struct streams_beat *streams; /* not NULL: this is a StreamsGroupHeartbeat, and the sets hold active tasks */
    const char *member; /* the client chooses it */
    int32_t epoch;      /* 0: join; -1: leave; CONSUMER_EPOCH_AWAY */
    const char *client_id;
    const char *client_host;
    int32_t session_timeout_ms;
    bool own_session;    /* the client chose this timeout, so it must be within the limits */
    int32_t interval_ms; /* between heartbeats; the answer may make it shorter */
    /* NULL, or -1: as before */
    const char *instance;
    const char *rack;
    const char *assignor;
    const char *regex;
    const char *const *names;
    uint32_t n_names;
    int32_t rebalance_timeout_ms;
    bool owned_given;
    struct blob *owned; /* a set of partitions; coordinator_request_release() releases it */
    bool by_name;       /* @owned and @assignment are assignments of the classic protocol instead */
    uint64_t age;       /* of the client's connection, as in node/fsm/txn/txn_connections.h; 0: it has none */
    uint64_t age_min;   /* older connections were made before this leadership */
    /* answer; all 0 in a new request */
    int32_t epoch_out;
    bool assignment_given; /* false: the member knows it already */
    struct blob *assignment;
    const char *text; /* explains the error; NULL: err_text() does */
};

/* LeaveGroup. Each member has its own result: ERR_UNKNOWN_MEMBER, ERR_FENCED_INSTANCE. */
struct coordinator_leaver {
    const char *member;   /* "": found by its instance id */
    const char *instance; /* NULL: a dynamic member */
    int error;
    const char *reason; /* for the service's log; NULL: not given */
};
struct coordinator_leave {
    struct coordinator_request request;
    const char *group;
    struct coordinator_leaver *members;
    uint32_t n_members;
};

struct coordinator_part {
    struct uuid topic;
    const char *topic_name; /* used only to delete offsets: the topic's name in subscriptions. Borrowed */
    int32_t partition;
    int32_t leader_epoch;
    int64_t offset;       /* fetch: -1: nothing committed */
    struct offset_jump jump; /* fetch with @all and @unchecked; timed by the wall clock */
    bool imported;           /* the same: no client has committed the offset here */
    bool abandoned;          /* the same: the group has long gone on without this partition */
    const void *metadata; /* commit; NULL is stored as empty */
    uint32_t metadata_size;
    struct blob *metadata_out; /* fetch; NULL: nothing committed */
    int error;                 /* commit, forget: parts whose error is already set are skipped */
    bool of_old_topic; /* commit, with @error: the member was assigned the topic that had this name before */
};

/* OffsetCommit. Errors: ERR_UNKNOWN_MEMBER, ERR_ILLEGAL_GENERATION, ERR_FENCED_INSTANCE, ERR_REBALANCE,
 * ERR_STALE_MEMBER_EPOCH, ERR_INVALID_GROUP, ERR_BUSY, ERR_TOO_BIG, ERR_NOT_COORDINATOR (the offsets may have been
 * committed nevertheless). Errors of one part: ERR_OFFSET_METADATA_TOO_BIG. */
struct coordinator_commit {
    struct coordinator_request request;
    const char *group;
    const char *member; /* "" with generation -1: not a member (simple consumers, administrators) */
    const char *instance;
    int32_t generation;
    bool reset;           /* an operator sets the offsets */
    bool classic_only;    /* before OffsetCommit 9: a member of the new protocol gets ERR_VERSION */
    int64_t retention_ms; /* -1: use the cluster's retention */
    struct coordinator_part *parts;
    uint32_t n_parts;
    /* TxnOffsetCommit: the offsets count when this transaction does. Its coordinator has confirmed that it is open.
     * ERR_TRANSACTION_STATE: it has ended since. */
    bool pends;
    int64_t producer_id;
    int64_t number;
    bool commits_previous; /* see ConsumerGroupPend */
    bool unknown_group; /* answer: this is the reason for ERR_ILLEGAL_GENERATION */
};

/* A transaction has ended: its offsets count, or are dropped. Repeating it changes nothing. Errors:
 * ERR_NOT_COORDINATOR and others: try again. */
struct coordinator_settle {
    struct coordinator_request request;
    const char *group;
    int64_t producer_id;
    int64_t number;
    bool commit;
};

struct coordinator_owner {
    struct blob *id;
    struct blob *client_id;
    struct blob *host;
    struct blob *partitions; /* a set of partitions if the group is managed, else a classic assignment. NULL: none */
};
struct coordinator_activity {
    struct coordinator_owner *members;
    uint32_t n_members;
    bool managed;
    bool not_ready;       /* a streams group whose topics let no task run */
    bool commits_alone;   /* the last commit came from a consumer that is no member */
    bool dormant;         /* see struct coordinator_listed */
    uint32_t uptime_hours;
    int64_t commit_stamp; /* changes with each commit */
    int64_t active_ms;    /* wall clock: its last commit, or when its last member left */
    struct blob *losses;  /* see consumer_loss.h */
};

/* OffsetFetch of one group. The answer includes everything that was committed before the call. A group that does not
 * exist has no offsets; this is not an error. Errors: ERR_NOT_COORDINATOR, ERR_NOMEM. */
struct coordinator_fetch {
    struct coordinator_request request;
    const char *group;
    const char *member; /* of a managed group, checked with @epoch as for a commit; NULL: no member asks */
    int32_t epoch;
    bool all;       /* return every offset; the answer allocates @parts */
    bool stable;    /* offsets that an open transaction changes get ERR_UNSTABLE_OFFSET */
    bool unchecked; /* skip the linearizable check, which costs a log entry. For people and dashboards */
    struct coordinator_part *parts;
    uint32_t n_parts;
    bool known; /* answer: the group exists */
    bool share; /* answer: it is a share group, so it has no offsets here */
    /* answer when both @all and @unchecked are set: the subscription of each member of a consumer group */
    struct blob **subscriptions;
    uint32_t n_subscriptions;
    bool by_members; /* answer: members of a consumer group committed these offsets, even if none is left */
    struct coordinator_activity activity; /* answer when both @all and @unchecked are set */
    const struct coordinator_part *history_in; /* not NULL: answer the next two, as consumer_groups_history() does */
    struct commit_history *history;
    int64_t reset_ms;
};

/* OffsetDelete. Errors: ERR_GROUP_NOT_FOUND, ERR_NON_EMPTY_GROUP, ERR_NOT_COORDINATOR. Errors of one part:
 * ERR_SUBSCRIBED. */
struct coordinator_forget {
    struct coordinator_request request;
    const char *group;
    struct coordinator_part *parts;
    uint32_t n_parts;
};

/* DeleteGroups, one group. Errors: ERR_GROUP_NOT_FOUND, ERR_NON_EMPTY_GROUP, ERR_NOT_COORDINATOR. */
struct coordinator_delete {
    struct coordinator_request request;
    const char *group;
    /* An empty share group is answered with ERR_BUSY and @has_queues. The caller removes them from their partitions,
     * and asks again with @cleared. So a deletion that fails can be repeated. */
    bool has_queues;
    bool cleared;
};

/* DescribeGroups, one group. Errors: ERR_GROUP_NOT_FOUND (state DEAD), ERR_NOMEM, ERR_NOT_COORDINATOR. */
struct coordinator_described {
    struct consumer_member info; /* without its protocols */
    struct blob *metadata;       /* subscription; this and the assignment are set while a classic group is stable */
    bool classic;                /* it speaks the classic protocol */
};
struct coordinator_describe {
    struct coordinator_request request;
    const char *group;
    bool with_topology; /* also of an empty streams group, although each request then decodes its own copy */
    /* answer */
    enum coordinator_state state;
    bool managed;
    int32_t generation;
    struct blob *protocol_type;
    struct blob *protocol; /* the assignor; "" while a classic group is not stable */
    struct blob *leader;
    struct streams_topology *topology; /* NULL: not a streams group, or see @with_topology */
    struct coordinator_described *members;
    uint32_t n_members;
};

/* ListGroups. Errors: ERR_NOMEM, ERR_NOT_COORDINATOR. */
struct coordinator_listed {
    struct blob *id;
    struct blob *protocol_type;
    enum coordinator_state state;
    bool managed;
    /* It has been stopped for CONSUMER_DORMANT_MS, and is neither watched nor a share group. */
    bool dormant;
    int64_t stopped_ms; /* with @surplus: for how long */
};
struct coordinator_list {
    struct coordinator_request request;
    bool surplus;    /* list only the groups that should be deleted now, to keep the coordinator below its limit */
    uint32_t states; /* bits 1 << enum coordinator_state; 0: all */
    /* answer */
    struct coordinator_listed *groups;
    uint32_t n_groups;
};

/* Provided by the caller. Called from inside the calls below. propose and confirm must not call the coordinator. */
struct coordinator_ops {
    /* Propose @entry, in order. Takes over the reference to it. coordinator_proposed(@token) follows, never inside this
     * call. Errors (the entry stays the coordinator's): ERR_BUSY and other retriable errors: the coordinator tries
     * again soon; ERR_NOT_LEADER: the coordinator will soon be told to step down. */
    int (*propose)(void *data, struct entry *entry, uint64_t token);
    /* Run a barrier, to get a linearizable point. coordinator_confirmed(@token) follows, never inside this call.
     * Errors: ERR_NOT_LEADER. */
    int (*confirm)(void *data, uint64_t token);
    /* @request is answered. Its memory belongs to the caller again. This function may call the coordinator. */
    void (*answer)(void *data, struct coordinator_request *request);
};

struct coordinator_config {
    int32_t session_timeout_min_ms;
    int32_t session_timeout_max_ms;
    int32_t initial_delay_ms;
    int64_t offset_retention_ms; /* or CONSUMER_OFFSETS_KEPT_FOREVER */
    uint32_t expire_every_ms; /* how often a coordinator looks for expired offsets */
    uint32_t members_max; /* group.max.size */
    uint64_t topology_bytes_max; /* no new streams group begins once coordinator_topology_bytes() has reached it */
};
void coordinator_config_default(struct coordinator_config *config);

/* Borrows @fsm and only reads it. NULL: out of memory. */
struct coordinator *coordinator_new(const struct consumer_groups *fsm, const struct coordinator_config *config,
                                    const struct coordinator_ops *ops, void *data) MUST_USE;
/* The replica has another state machine, restored from a snapshot. Only while it does not lead. */
void coordinator_set_state(struct coordinator *c, const struct consumer_groups *fsm);
void coordinator_free(struct coordinator *c); /* only after it has stepped down */
/* The node is gone (simulation), and perhaps the requests' memory too: step down without touching or answering any
 * request. */
void coordinator_abandon(struct coordinator *c);

/* Call when all entries of earlier terms are applied. Loads the saved members and gives each a new session. Errors:
 * ERR_NOMEM. */
int coordinator_lead(struct coordinator *c, uint64_t now_ms) MUST_USE;
/* Answers every request under way with ERR_NOT_COORDINATOR and ignores later completions. Does nothing when not
 * leading. */
void coordinator_step_down(struct coordinator *c);
bool coordinator_leading(const struct coordinator *c);

/* A proposal has ended. With @status 0 it was applied and @reply is its result; otherwise @status is the error and
 * @reply is not read. */
void coordinator_proposed(struct coordinator *c, uint64_t now_ms, uint64_t token, int status,
                          const struct consumer_groups_reply *reply);
void coordinator_confirmed(struct coordinator *c, uint64_t now_ms, uint64_t token, int status);
/* Run what is due. Call it at coordinator_deadline(); an early call is harmless. Deadline UINT64_MAX: nothing is
 * scheduled. */
void coordinator_tick(struct coordinator *c, uint64_t now_ms);
uint64_t coordinator_deadline(const struct coordinator *c);

void coordinator_join(struct coordinator *c, uint64_t now_ms, struct coordinator_join *join);
void coordinator_sync(struct coordinator *c, uint64_t now_ms, struct coordinator_sync *sync);
void coordinator_heartbeat(struct coordinator *c, uint64_t now_ms, struct coordinator_heartbeat *heartbeat);
void coordinator_beat(struct coordinator *c, uint64_t now_ms, struct coordinator_beat *beat);
void coordinator_leave(struct coordinator *c, uint64_t now_ms, struct coordinator_leave *leave);
void coordinator_commit(struct coordinator *c, uint64_t now_ms, struct coordinator_commit *commit);
void coordinator_settle(struct coordinator *c, uint64_t now_ms, struct coordinator_settle *settle);
void coordinator_fetch(struct coordinator *c, uint64_t now_ms, struct coordinator_fetch *fetch);
void coordinator_forget(struct coordinator *c, uint64_t now_ms, struct coordinator_forget *forget);
void coordinator_delete(struct coordinator *c, uint64_t now_ms, struct coordinator_delete *del);
void coordinator_describe(struct coordinator *c, uint64_t now_ms, struct coordinator_describe *describe);
void coordinator_list(struct coordinator *c, uint64_t now_ms, struct coordinator_list *list);
/* A topic was deleted: delete its offsets. Best effort: call it again after a change of leaders. */
void coordinator_forget_topic(struct coordinator *c, const struct uuid *topic);
/* Topics have lost or got names up to the metadata's @index: update __consumer_offsets. @changes are sorted by id, and
 * may have an id several times. Best effort: call it again until offsets_log_names_index() has reached @index. */
struct coordinator_name_change {
    struct uuid id;
    char released_name[CONSUMER_SHORT_NAME_MAX + 1]; /* "": the topic has got a name */
};
void coordinator_names_changed(struct coordinator *c, uint64_t index, struct coordinator_name_change *changes,
                               uint32_t n);
/* KIP-211: delete a consumer group's offsets of topics that no member subscribes to, once the retention time has passed
 * since the last commit, and mark them as abandoned after CONSUMER_DORMANT_MS. Subscriptions contain topic names, which
 * only the caller knows: it passes all @topics, sorted by id. Best effort: call it again from time to time. */
struct coordinator_topic {
    struct uuid id;
    char name[CONSUMER_SHORT_NAME_MAX + 1];
};
void coordinator_expire_unread(struct coordinator *c, const struct coordinator_topic *topics, uint32_t n);

/* Begins a rebalance of each classic group that reads @topic, so that its leader assigns new partitions. */
void coordinator_rebalance_readers(struct coordinator *c, uint64_t now_ms, const char *topic);

/* The offsets of a group with retries do not expire in GROUP.retry, because it would get all old retries again. Only the
 * caller knows the configs. */
struct coordinator_kept {
    bool known;    /* false: nothing expires */
    uint32_t n;
    struct coordinator_kept_topic {
        struct uuid id;
        char group[CONSUMER_SHORT_NAME_MAX + 1];
    } *topics;
};
/* Takes over kept->topics. It also holds for later leaderships. A new coordinator knows that it keeps nothing. */
void coordinator_keep_offsets(struct coordinator *c, struct coordinator_kept *kept);

/* Free what the answer points at. */
void coordinator_request_release(struct coordinator_request *request);

/* Whether a join waits for a member of which this coordinator has never heard. That member is probably gone, and the
 * next coordinator would wait for its whole session again. */
bool coordinator_awaits_inherited(const struct coordinator *c);

struct coordinator_stats {
    uint32_t groups; /* groups that have members, or joins under way */
    uint32_t members;
    uint64_t rebalances; /* completed rebalances; this and the counters below begin at 0 with the coordinator */
    uint64_t sessions_expired;
    uint64_t commits;
};
void coordinator_stats(const struct coordinator *c, struct coordinator_stats *stats);
/* The memory that the topologies of streams groups take, saved and decoded. It visits every group. */
uint64_t coordinator_topology_bytes(const struct coordinator *c);

#endif
