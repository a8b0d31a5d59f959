/* One replicated log: a Raft core, its part of the shard log, the messages to its peers, and its state machine. All
 * groups of a shard belong to one `struct group_host`, which ticks them, routes their messages and submits their
 * proposals once per turn.
 *
 * Call everything on the loop thread of the host's env. Callbacks never run inside the call that starts the work. */
#ifndef CAIRN_GROUP_H
#define CAIRN_GROUP_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/entry.h"
#include "raft/core/core.h"
#include "raft/env/env.h"
#include "raft/transport/transport.h"
#include "raft/wal/wal_request.h"

struct group;
struct group_extract;
struct group_host;
struct wal;

#define GROUP_TICK_MS 50
#define GROUP_UNCOMMITTED_MAX_BYTES (32u << 20) /* per group, proposed but not committed; above it: ERR_BUSY */
#define GROUP_SEND_MAX_BYTES (4u << 20)         /* entries in one message to a peer */

/* The log that holds a group's snapshots is another group of the shard log: its id has this bit as well. */
#define GROUP_STATE_LOG (UINT64_C(1) << 63)
#define GROUP_ID_BITS 48
/* The group to which a group of the shard log belongs. The higher bits tell which of its logs it is. */
static inline uint64_t group_of_log(uint64_t log)
{
    return log & ((UINT64_C(1) << GROUP_ID_BITS) - 1);
}

/* A sealed file (sealed.h) has that bit, and a number of ten bits above the group's id. */
static inline bool group_log_is_sealed(uint64_t log)
{
    return (log >> GROUP_ID_BITS & 0x3ff) != 0;
}

/* The log with its extract (extract.h) has that bit, and one more. */
#define GROUP_EXTRACT_LOG (UINT64_C(3) << 62)

/* The id of the log in which @group has the entry @index. */
static inline uint64_t group_log_of(uint64_t group, uint64_t index)
{
    return index >= ENTRY_EXTRACT_INDEX ? group | GROUP_EXTRACT_LOG : group;
}

/* The time that entries are stamped with: ahead_ms + the monotonic clock. A node's loops share it. Its owner sets it, and does
 * not follow a wall clock that other nodes contradict. */
struct group_clock {
    _Atomic int64_t ahead_ms;
    _Atomic int64_t median_ahead_ms; /* never ahead of most nodes' clocks, nor of @ahead_ms. 0: not known yet */
    _Atomic bool agreed; /* most nodes' clocks have agreed on the time since this start, or there is no other node */
    _Atomic bool heard;  /* another node has told its clock since this start, or there is no other node */
};

/* What is applied between two snapshots of a group, at least. Zero: the defaults. */
struct group_snapshot_limits {
    uint32_t min_bytes;     /* GROUP_SNAPSHOT_MIN_BYTES */
    uint32_t state_percent; /* of the last state's size; GROUP_SNAPSHOT_STATE_PERCENT */
    uint32_t segment_bytes; /* of an extract (extract.h); GROUP_SEGMENT_SNAPSHOTS times @min_bytes */
    bool always_merges;     /* for simulations: copy extracts range by range even if there is room */
};
#define GROUP_SEGMENT_SNAPSHOTS 16u
#define GROUP_SNAPSHOT_MIN_BYTES (4u << 20)
#define GROUP_SNAPSHOT_STATE_PERCENT 1600u
#define GROUP_SNAPSHOT_APPLIED_PERCENT 200u /* ... where the owner needs no entries: only the snapshot saves their space */

/* ---- host ----------------------------------------------------------------------------------------------------- */

struct group_host_params {
    struct env *env;
    struct wal *wal;
    struct buf_pool *pool;
    uint32_t node; /* own node id: "node.replica" */
    uint32_t hosts; /* of this node, which share its links to the peers. 0: one */
    uint32_t election_timeout_ms; /* 0: CORE_ELECTION_TIMEOUT_MS */
    uint32_t heartbeat_ms;        /* 0: CORE_HEARTBEAT_MS */
    uint32_t crowd_groups;        /* with so many groups, heartbeats are saved (sleep.c). 0: CROWD_GROUPS */
    const struct group_clock *clock; /* NULL: the wall clock */
    struct group_throttle *throttle; /* of bulk copies (copy.h); NULL: none */
    struct group_snapshot_limits snapshots;
    /* Queue a message for a peer (transport_send, or a mailbox to the loop that has the links). Everything is borrowed
     * for the call. An error means that the message was dropped. */
    int (*send)(void *data, uint32_t node, bool urgent, uint64_t group, const uint8_t *header, size_t size,
                struct entry *const *entries, size_t n);
    /* @g has another leader that serves requests: @node, or 0 if none is known. Nodes tell each other about this. May
     * be NULL. */
    void (*leader)(void *data, struct group *g, uint64_t term, uint32_t node);
    void *data;
};

/* The host's hook runs in ENV_PHASE_SUBMIT, so that messages and writes of its groups leave in the same turn.
 * Errors: ERR_NOMEM. */
int group_host_open(const struct group_host_params *params, struct group_host **out) MUST_USE;
/* Stop all groups. Pending proposals end with ERR_SHUTDOWN or ERR_UNKNOWN_OUTCOME inside this call. The caller still
 * owns the wal and must keep it until all reads and writes of the groups have ended (wal_close). */
void group_host_close(struct group_host *host);
/* Free everything without callbacks: the node has crashed (simulation). Call it after wal_abandon() and before the
 * buffer pool is freed. */
void group_host_abandon(struct group_host *host);
/* A message from @node for @group. If the group is unknown, the message is counted and dropped. */
void group_host_receive(struct group_host *host, uint32_t node, uint64_t group, const uint8_t *header, size_t size,
                        struct entry **entries, size_t n);
/* The process that ran as @node has ended. Groups whose leader was there elect a new one at once. If this is not sure, they
 * only vote for other replicas that stand. */
void group_host_node_died(struct group_host *host, uint32_t node, bool is_sure);
/* What is known of the other nodes. Call it every TRANSPORT_SIGNAL_MS. */
void group_host_nodes(struct group_host *host, const struct transport_life *nodes, size_t n);
/* How much space the shard log has, as its owner judges it. Followers tell it to their leaders. */
enum group_space { GROUP_SPACE_ENOUGH, GROUP_SPACE_SHORT, GROUP_SPACE_NEARLY_FULL };
void group_host_space(struct group_host *host, enum group_space space);
struct group *group_host_find(struct group_host *host, uint64_t group);
void group_host_each(struct group_host *host, void (*each)(void *data, struct group *g), void *data);

struct group_host_stats {
    uint64_t messages_in;
    uint64_t messages_out;
    uint64_t unknown_group;     /* dropped */
    uint64_t malformed;         /* dropped: cannot be decoded, or has impossible fields */
    uint64_t misdirected;       /* dropped: for another replica, or its sender is not on that node */
    uint64_t not_open;          /* dropped: the group is being created or loaded, or has failed */
    uint64_t entries_refused;   /* messages whose entries were refused because the log was full */
    uint64_t snapshots;         /* taken */
    uint64_t cuts;              /* logs that begin after a newer snapshot */
    uint64_t installs;          /* snapshots received from leaders that replaced the log */
    uint64_t extracts_copied;   /* from leaders */
    uint64_t merge_heads;       /* written in the middle of such copies */
    uint64_t files_copied;      /* sealed ones, from other members */
    uint64_t installs_dropped;  /* offers of a snapshot that this replica could not take */
    uint64_t sends_dropped;     /* no link, a full queue, or an entry that was replaced in the meantime */
    uint64_t entry_bytes_in;    /* entries from leaders, with their headers */
    uint64_t entry_bytes_vain;  /* ... that were already there, or refused because others before them were missing */
    uint64_t copied_bytes;      /* sent in bulk copies */
    uint64_t relayed_bytes;     /* ... by followers, for their leaders */
    uint64_t entries_applied;
    uint64_t entries_repaired;
    uint64_t submits;
    uint64_t proposals;
    uint64_t barriers;          /* barrier entries proposed */
    uint64_t elections_won;     /* also after a hand-over */
    uint64_t resignations;      /* leaderships given up without a successor (election/resign.h) */
    uint64_t reads;             /* of the shard log, for peers and for applying */
    uint64_t stalls;            /* the loop stopped for half an election timeout or longer */
    uint64_t reopened;          /* cores reopened after an error */
};
void group_host_stats(const struct group_host *host, struct group_host_stats *stats);

/* ---- the owner: the code that has the state machine ------------------------------------------------------------- */

struct group_proposal;
struct group_ops {
    /* Apply the next committed entry. Entries come in order, starting with the first kept one, and each comes exactly
     * once after the group is opened: BATCH, COMMAND, BARRIER, and CHANGE (for owners that show the membership). @entry
     * is borrowed. If this replica proposed the entry and still leads, @own is that proposal; it ends with status 0
     * directly after this call. Otherwise @own is NULL. */
    void (*apply)(void *data, const struct entry *entry, struct group_proposal *own);
    /* The replica's role has changed. It may serve only when both @leading and @ready are true: it leads in @term, and
     * has applied all entries of earlier terms. It is called with ready = false as soon as the replica wins an
     * election, and with leading = false when it steps down, before its pending proposals end. */
    void (*leadership)(void *data, bool leading, bool ready, uint64_t term);
    /* The replica was stopped, because of corruption or a command that it does not understand. It never votes again
     * under this id. */
    void (*failed)(void *data, int err, const char *text);

    /* The next three are for snapshots. Without encode() the group keeps its whole log.
     *
     * Encode about @bytes more of the state, and give them to group_state_part(). @begin: start at the beginning.
     * Nothing is applied until the last part was given. Errors: ERR_NOMEM, this snapshot is given up. */
    int (*encode)(void *data, bool begin, size_t bytes);
    /* Build another state from such bytes, which may be cut anywhere, while the replica keeps its own. @begin: forget
     * what was built so far; without @bytes, that is all. *done: the state is complete.
     * Errors: ERR_MALFORMED, ERR_CORRUPT, ERR_VERSION, ERR_NOMEM. */
    int (*restore)(void *data, bool begin, const uint8_t *bytes, size_t size, bool *done);
    /* The state that restore() has completed replaces the present one. It is as if all entries up to @index had just
     * been applied: whoever reacts to single entries has to compare with the whole state. */
    void (*restored)(void *data, uint64_t index);

    /* The next two are for owners that read entries again after they were applied. A start restores the newest
     * snapshot, and applies only what follows. So what such an owner derives from the entries themselves is stored
     * beside each snapshot.
     *
     * Give group_outline_part() what describes the entries after the one at @after. Errors: return those of
     * group_outline_part(). */
    int (*outline)(void *data, uint64_t after);
    /* At a start, after restored(): take back what outline() gave, oldest first. Later parts may repeat earlier ones.
     * @index is that of restored(). Errors: ERR_MALFORMED, ERR_NOMEM. */
    int (*outlined)(void *data, uint64_t index, const uint8_t *bytes, size_t size);
    /* group_extract() has changed; also after restored() and the outlines. It may stand for entries that are not applied
     * yet. An error stops the replica. */
    int (*extracted)(void *data);
    /* The next two let a follower whose log is full free entries before it gets the command that deletes them.
     *
     * Where the data begins that the applied commands have left in the log, as the owner counts. */
    int64_t (*start)(void *data);
    /* The leader's start() is @start. Forget what lies before it, and call group_trim(). */
    void (*forget)(void *data, int64_t start);

    /* The next two let a follower that is short of space replace its data by a member's extract, range by range.
     *
     * Forget any earlier merge. *position is the first entry of @source that is needed, counted from its base.
     * Errors: ERR_MALFORMED, ERR_NOMEM. */
    int (*merge_begin)(void *data, const struct group_extract *source, uint64_t *position);
    /* Write the source's next @entry, or NULL for its end, under @ticket (extract.h). If a head is written before the
     * entry, that comes again. Errors: those of group_extract_add(), ERR_MALFORMED. */
    int (*merge)(void *data, uint64_t ticket, const struct entry *entry);
};

/* The next part of the state. Only inside encode(). Errors: return them from encode(). */
int group_state_part(struct group *g, const uint8_t *bytes, size_t size, bool last) MUST_USE;

/* A part of the outline, at most GROUP_OUTLINE_BYTES. Only inside outline(). */
int group_outline_part(struct group *g, const uint8_t *bytes, size_t size) MUST_USE;
#define GROUP_OUTLINE_BYTES (16u << 10)

/* What it takes of the log beside the payloads of its entries: their headers, and a snapshot. */
uint64_t group_overhead_bytes(const struct group *g);
/* By how much packing has shrunk that overhead, the sealed files, and the payloads that the owner still needs:
 * @log_bytes in the log, and @extract_bytes in the extract. */
uint64_t group_saved_bytes(const struct group *g, uint64_t log_bytes, uint64_t extract_bytes);
uint32_t group_snapshot_bytes(const struct group *g); /* group_snapshot_limits.min_bytes, never 0 */

/* So many bytes of the state will soon leave it. A snapshot would keep them for as long as the log has its entries, so
 * the next one is due only when they are gone, or are small compared with what was applied. */
void group_set_transient_bytes(struct group *g, uint64_t bytes);

/* Inside apply(): the entry was as much work as one with @bytes more. The work of a turn is limited. */
void group_apply_took(struct group *g, size_t bytes);

/* Stop this replica (I6). The state machine calls this inside apply() for an entry that it does not understand. */
void group_fail(struct group *g, int err, const char *text);
/* Stop this replica for good, also after restarts, because data read from its log is corrupt (ERR_CORRUPT, I6). */
void group_damaged(struct group *g, const char *text);
/* @read has failed. The replica finds the rotten entries, and gets them from other replicas. Read again later. */
void group_suspect(struct group *g, const struct wal_read *read);
bool group_is_rotten(const struct group *g, uint64_t index); /* this entry of its log or of its extract */
uint32_t group_rotten(const struct group *g); /* entries that are known to be rotten, and are not repaired yet */

/* ---- life of a replica ------------------------------------------------------------------------------------------ */

struct group_params {
    uint64_t group;
    uint64_t replica;
    const struct group_ops *ops;
    void *data;
    /* Only for group_found(): all founders as voters, including this replica (address text "node.replica"). */
    const struct core_config *founders;
    bool wakeful;   /* the group never sleeps, also without work */
    bool preferred; /* the preferred replica of a new group: it stands for election at once */
    uint8_t wal_writer; /* enum wal_writer, for its leader's entries */
};

/* Start a replica. group_found() founds a new group: the CREATED record holds entry 1 and term 1. group_join() starts
 * empty and waits to be added as a learner. group_resume() continues a replica that is in the shard log. Nothing is
 * sent to peers before the CREATED record is durable.
 * Errors: ERR_EXISTS (also for a tombstone), ERR_NOT_FOUND (resume), ERR_CORRUPT damaged, not started; ERR_NOMEM. */
int group_found(struct group_host *host, const struct group_params *params, struct group **out) MUST_USE;
int group_join(struct group_host *host, const struct group_params *params, struct group **out) MUST_USE;
int group_resume(struct group_host *host, const struct group_params *params, struct group **out) MUST_USE;
/* Stop and free the replica; its records stay in the shard log. Leadership and pending proposals end inside this call,
 * as in group_host_close. Must not be called from the group's callbacks. */
void group_close(struct group *g);
/* Stop the replica and write a tombstone. @done runs when the tombstone is durable. */
void group_delete(struct group *g, void (*done)(void *data), void *data);
/* Delete the snapshots of @group, whose own records were deleted directly in the shard log. */
void group_delete_snapshots(struct group_host *host, uint64_t group);

/* ---- use -------------------------------------------------------------------------------------------------------- */

/* The caller embeds it. The group owns it, and one reference on the entry, until @done. Status 0: the entry was
 * applied. ERR_NOT_LEADER, ERR_BUSY, ERR_SHUTDOWN: it was never proposed. ERR_UNKNOWN_OUTCOME: it may or may not be
 * committed later. */
struct group_proposal {
    struct entry *entry; /* kind BATCH or COMMAND. The caller sets base_offset; the group sets group and time_ms, and
                          * releases the reference */
    void (*done)(struct group_proposal *p, int status);
    struct list link;
};
/* Queue a proposal. Proposals are submitted in order, together at the end of the turn.
 * Errors (nothing is queued, the caller keeps the reference): ERR_NOT_LEADER, ERR_LEADER_NOT_READY, ERR_BUSY too many
 * uncommitted bytes. */
int group_propose(struct group *g, struct group_proposal *p) MUST_USE;
/* Whether the limit on uncommitted bytes has room for a proposal of @bytes. If nothing is uncommitted, there is always
 * room. */
bool group_has_room(const struct group *g, uint32_t bytes);

/* On the leader: if so many voters' logs are full that new records may not reach a majority, the node of one of them;
 * else 0. Followers tell it with their answers. The leader's own log counts as one with room. */
uint32_t group_full_voter(const struct group *g);

/* On the leader: the worst state of its own log and those of the followers on living nodes, and in *@node whose it is.
 * Followers tell it with their answers, so it may be old while the group sleeps. */
enum group_space group_space(const struct group *g, bool with_learners, uint32_t *node);
void group_set_lifetime(struct group *g, uint64_t lifetime_ms); /* of its log: see wal_group_set_lifetime() */
void group_ask_space(struct group *g);  /* on the leader: get new answers soon */
void group_tell_space(struct group *g); /* on a follower whose log is short of space: make a sleeping leader ask */

/* For linearizable reads. @done gets status 0 when this replica was still the leader after the call, and has applied
 * everything that was committed before the call. Many waiters share one barrier entry.
 * Errors through @done: ERR_NOT_LEADER, ERR_UNKNOWN_OUTCOME, ... */
struct group_barrier {
    void (*done)(struct group_barrier *b, int status);
    struct list link;
};
int group_barrier(struct group *g, struct group_barrier *b) MUST_USE; /* Errors: ERR_NOT_LEADER, ERR_LEADER_NOT_READY */

/* Whether this leader may answer without a barrier. False if it does not lead, if the loop stalled for half an election
 * timeout, or if most voters' nodes have not answered within CONFIRMED_MS or were silent before: another replica may
 * lead by now, so a quorum has to confirm this leader first. */
bool group_confirmed(struct group *g);

/* The time (ms) that an entry gets if this leader proposes it now. It never goes back within a group. */
int64_t group_entry_time(const struct group *g);
int64_t group_newest_ms(const struct group *g); /* time of the newest entry in the log; 0: not known yet */

/* On the leader: whether member @replica has synced everything that was committed a second ago. Ask about once a second:
 * while nobody has asked, only a replica that has everything counts. */
bool group_is_level(struct group *g, uint64_t replica);

/* Like wal_read, but only for committed entries and those of the extract: else the status is ERR_NOT_FOUND. */
bool group_read(struct group *g, struct wal_read *read);

/* The owner itself does not need the entries below @index any more. Other replicas may still need them, so the group
 * decides when their space is freed. A lower @index than before changes nothing. May be called inside apply(). */
void group_trim(struct group *g, uint64_t index);

/* The shard log is nearly full: keep no entries for late followers, and take a snapshot soon if it helps, however little was
 * applied since the last one. */
void group_free_space(struct group *g);

int group_transfer(struct group *g, uint32_t node) MUST_USE; /* @node 0: the voter with the longest log */
int group_change(struct group *g, enum core_change_kind kind, uint64_t replica, uint32_t node) MUST_USE;
int group_catch_up(struct group *g, uint64_t replica) MUST_USE;

struct group_info {
    uint64_t group;
    uint64_t replica;
    bool leading;
    bool ready;
    bool asleep; /* it has no work, and sends nothing */
    bool failed;
    uint64_t term;
    uint64_t leader_replica; /* 0: none known */
    uint32_t leader_node;    /* 0: none known that serves requests */
    uint64_t commit;
    uint64_t applied;
    uint64_t first;
    uint64_t last;
    uint64_t uncommitted_bytes;
};
void group_info(const struct group *g, struct group_info *info);
uint64_t group_id(const struct group *g);
void *group_data(const struct group *g);
const struct core_config *group_config(const struct group *g);
struct core *group_core(struct group *g); /* read only: for status, catch-up state and the simulator's checks */

/* Node of a member address "node.replica"; 0 when malformed. */
uint32_t group_address_node(const char *address);

#endif
