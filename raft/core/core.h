/* One replica of one Raft group as a pure state machine: libraft's raft_step(), protected by the rules of README.md,
 * which our simulation found to be necessary. No I/O, no clock, no random source. The owner reports events by calling
 * the functions below; the core tells the owner what to do through the callbacks of struct core_ops.
 *
 * Thread: the one that owns the replica's shard. The callbacks run inside the calls below. They may use the accessors,
 * but must not call anything that changes the core: record the work and do it later. An assertion checks this.
 *
 * Failure: in any call, libraft's state may become untrustworthy (out of memory in the middle of a step, a conflict
 * with a committed entry). The call then returns ERR_SHUTDOWN and core_failed() becomes true. From then on nothing is
 * sent or persisted, and every call returns ERR_SHUTDOWN. The owner must close the core and open a new one from the
 * durable state. */
#ifndef CAIRN_CORE_CORE_H
#define CAIRN_CORE_CORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/entry.h"
#include "proto/base/err.h"
#include "raft/core/core_config.h"
#include "raft/core/core_message.h"

#define CORE_ELECTION_TIMEOUT_MS 800 /* default; a replica waits 1 to 2 times as long */
#define CORE_HEARTBEAT_MS 250        /* default */
#define CORE_INSTALL_TIMEOUT_MS 30000
#define CORE_INFLIGHT_ENTRIES 512    /* default limit: entries sent to a follower and not acknowledged; also of last - commit */
#define CORE_APPEND_ENTRIES_MAX 4096 /* entries in one AppendEntries, sent or received, and in one submit */
#define CORE_CATCH_UP_ROUNDS 10
#define CORE_CATCH_UP_ROUND_MS 5000
#define CORE_TRAIL_ENTRIES_MAX (1u << 28) /* entries kept in the log of one group */

struct core;

enum core_role { CORE_FOLLOWER = 1, CORE_CANDIDATE, CORE_LEADER };

/* The metadata of a snapshot, stored in its manifest. */
struct core_snapshot_meta {
    uint64_t index; /* last entry that it covers */
    uint64_t term;  /* of that entry */
    uint64_t config_index; /* of the newest CHANGE entry at or below @index */
    struct core_config config; /* last, see core_config_unused_bytes() */
};
/* A read-only copy without the unused members; free() it. NULL: out of memory. */
struct core_snapshot_meta *core_snapshot_meta_dup(const struct core_snapshot_meta *meta);

/* One write of the group's ordered stream of writes. Its parts must become durable together, or in this order: hard
 * state, snapshot, entries. After a crash a prefix of them may be there. (Today's libraft never gives snapshot and
 * entries in one write.) */
struct core_write {
    uint64_t sequence; /* 1, 2, 3 ... of this core instance */

    bool has_hard_state;
    uint64_t term;
    uint64_t vote; /* replica id voted for in @term; 0: none */

    /* Replace log and snapshot by this snapshot, atomically: all entries of the group are dropped, and the next entry
     * is index + 1. NULL: no snapshot. Valid only during the callback. */
    const struct core_snapshot_meta *install;

    /* Entries [first, first + n). They replace all entries from @first on. Each has its index and term set. The array
     * is valid only during the callback; the owner takes its own references on the entries. On the leader the owner may
     * still set time_ms (0 in the barriers and changes that the core creates) and base_offset. */
    uint64_t first;
    struct entry **entries;
    size_t n;
};

/* The callbacks of the owner. All are required. */
struct core_ops {
    /* Make @write durable after all earlier writes of this core, then call core_persisted(core, write->sequence). Some
     * of these writes are not urgent; the owner may put several together, in order. The core does not expect failures:
     * an owner that cannot write must stop (a failed fsync is final). */
    void (*persist)(struct core *core, const struct core_write *write);
    /* Send @message now: everything that it depends on is durable. An AppendEntries names its entries only by (index,
     * term). The owner finds them in memory or on disk, in order, and drops the message if one of them was replaced in
     * the meantime. It may split a large message into several (core_append_split). Messages may be lost, late or
     * duplicated. Valid only during the call. */
    void (*send)(struct core *core, const struct core_message *message);
    /* The commit index has risen to @index: entries up to it are committed and never change. They may not be durable on
     * this node yet, but all have been given to persist() or are covered by an installed snapshot. */
    void (*commit)(struct core *core, uint64_t index);
    /* The role, term or known leader has changed. Read them with the accessors. */
    void (*state_changed)(struct core *core);
};

/* A run of entries with the same term, given by the index of its last entry. */
struct core_run {
    uint64_t last;
    uint64_t term;
};

/* The durable state, read at start. Borrowed only during core_open. For a replica that never stored anything (a future
 * learner) all of it is zero; a founder has term 1, no vote, and entry 1 (core_bootstrap_entry). */
struct core_start {
    uint64_t group;      /* group id, for the entries that the core creates */
    uint64_t replica;    /* own replica id, > 0 */
    const char *address; /* own address, the text "node.replica" */
    uint32_t random_seed;
    const uint64_t *now_ms; /* the loop's monotonic clock, read at every call; outlives the core */
    /* 0: the default. */
    uint32_t election_timeout_ms;
    uint32_t heartbeat_ms;
    uint32_t inflight_entries;

    uint64_t term;
    uint64_t vote;
    const struct core_snapshot_meta *snapshot; /* NULL: none */

    /* The log has the entries first..runs[n_runs - 1].last; with n_runs 0 it is empty and @first is ignored. If it ends
     * before the snapshot's index, or begins after the snapshot's index + 1, the owner must have discarded it: else
     * ERR_CORRUPT. Without a snapshot @first is 1 and entry 1 is a CHANGE. */
    uint64_t first;
    const struct core_run *runs;
    size_t n_runs;
    struct entry *const *changes; /* all CHANGE entries in the log, in order of index, with payload */
    size_t n_changes;
#ifdef CAIRN_CORE_RULE_SWITCHES
    uint32_t rules_off; /* simulation only: bit r switches rule r off */
#endif
};

/* Call once at program start, before any thread starts. It also makes the process end when libraft runs out of memory,
 * because libraft does not clean up safely then. @errmsg (ERRMSG_SIZE) says what is wrong and what to do.
 * Errors: ERR_VERSION libraft is not the release that Cairn was built and simulated with. */
int core_check_library(char *errmsg) MUST_USE;

/* Open a core in the state of @start. *out is set before the first callback (a group with a single voter elects itself
 * here). @ops and @data must outlive the core.
 * Errors: ERR_NOMEM; ERR_INVALID a field that the owner chose; ERR_CORRUPT the durable state contradicts itself. */
int core_open(const struct core_start *start, const struct core_ops *ops, void *data, struct core **out) MUST_USE;
void core_close(struct core *core); /* NULL is allowed. No callbacks; messages that wait for a write are dropped */
void *core_data(const struct core *core);
bool core_failed(const struct core *core);

/* Create entry 1 of a group that @config founds: all founders are voters.
 * Before opening the core, make the entry and term 1 durable on every founder. Errors: ERR_NOMEM, ERR_INVALID. */
int core_bootstrap_entry(uint64_t group, const struct core_config *config, struct entry **out) MUST_USE;

/* Handle a message from a peer. @entries are the message->append.n entries of an AppendEntries, borrowed; otherwise
 * NULL. New ones come back through persist(). Every field is checked first. It is best to pass on an InstallSnapshot
 * when its data is stored and verified, so that the install is one quick write. An outdated one does no harm.
 * Errors: ERR_MALFORMED the message was dropped and counted, nothing has changed (the peer is faulty: close the link);
 * ERR_SHUTDOWN. */
int core_receive(struct core *core, const struct core_message *message, struct entry *const *entries) MUST_USE;

/* Propose BATCH and COMMAND entries: sets their index and term, then calls persist() and send() for them. Call it once
 * per group and turn. Entries are borrowed. An entry is committed when commit() reaches its index, if core_term() is
 * still the entry's term or the log still has the entry's term at that index.
 * Errors: ERR_NOT_LEADER; ERR_BUSY the in-flight limit is reached or leadership is being handed over, nothing was
 * proposed; ERR_TOO_BIG n is above CORE_APPEND_ENTRIES_MAX; ERR_SHUTDOWN. */
int core_submit(struct core *core, struct entry **entries, size_t n) MUST_USE;

/* How many entries core_submit() would accept now; 0: none. */
size_t core_submit_room(const struct core *core);

/* Propose a barrier; *index (may be NULL) is set to its index. When a replica becomes leader, the core proposes the
 * first barrier itself. Errors: those of core_submit, ERR_NOMEM. */
int core_barrier(struct core *core, uint64_t *index) MUST_USE;

enum core_change_kind {
    CORE_ADD_LEARNER = 1,
    CORE_PROMOTE, /* a learner that has caught up (core_catch_up) becomes a voter */
    CORE_REMOVE   /* voter or learner, not the leader itself (core_transfer first) */
};

/* Propose one membership change; *index (may be NULL) is set to its index. @address is for CORE_ADD_LEARNER.
 * Errors: ERR_NOT_LEADER; ERR_LEADER_NOT_READY no entry of this term is committed yet (wait for the barrier); ERR_BUSY
 * another change, a catch-up or a hand-over is running, or the learner has not caught up; ERR_EXISTS, ERR_NOT_FOUND;
 * ERR_REFUSED a leader cannot remove itself; ERR_INVALID; ERR_TOO_BIG CORE_MEMBERS_MAX; ERR_NOMEM; ERR_SHUTDOWN. */
int core_change(struct core *core, enum core_change_kind kind, uint64_t replica, const char *address, uint64_t *index) MUST_USE;

/* Start measuring whether a learner keeps up. Allowed also when it already does.
 * Errors: ERR_NOT_LEADER, ERR_NOT_FOUND, ERR_INVALID not a learner, ERR_BUSY another catch-up is running,
 * ERR_SHUTDOWN. */
int core_catch_up(struct core *core, uint64_t replica) MUST_USE;

enum core_catch_up_status { CORE_CATCH_UP_NONE = 0, CORE_CATCH_UP_RUNNING, CORE_CATCH_UP_ABORTED, CORE_CATCH_UP_DONE };
enum core_catch_up_status core_catch_up_status(const struct core *core, uint64_t replica);

/* Hand leadership to voter @replica (0: the voter whose log is the longest). Submits fail with ERR_BUSY until that
 * voter has the whole log, this replica no longer leads, or an election timeout has passed; then core_transferee()
 * becomes 0.
 * Errors: ERR_NOT_LEADER, ERR_NOT_FOUND, ERR_INVALID not another voter, ERR_BUSY a hand-over is running,
 * ERR_SHUTDOWN. */
int core_transfer(struct core *core, uint64_t replica) MUST_USE;
uint64_t core_transferee(const struct core *core);

/* Stop leading without a successor. The replica becomes a follower in @term, which is above the present one. Unlike
 * core_transfer(), this needs neither the followers nor the disk.
 * Errors: ERR_NOT_LEADER, ERR_SHUTDOWN. */
int core_resign(struct core *core, uint64_t term) MUST_USE;

/* A hint to the processor: the core is about to be used. */
void core_prefetch(const struct core *core);

/* Report that all writes up to and including @sequence are durable.
 * Errors: ERR_INVALID there is no such write, or it was already reported; ERR_SHUTDOWN. */
int core_persisted(struct core *core, uint64_t sequence) MUST_USE;

/* Call this when the loop's time has reached core_timeout_ms(). An early call does nothing. */
int core_tick(struct core *core) MUST_USE;
uint64_t core_timeout_ms(const struct core *core);

/* The process of the leader that this replica follows has ended. It forgets this leader, so that it votes for others at
 * once. Errors: ERR_SHUTDOWN. */
int core_forget_dead_leader(struct core *core) MUST_USE;
/* Stand for election now, and not only when the timer fires. Only a voter that follows nobody does.
 * Errors: ERR_BUSY not all its entries are durable yet; ERR_SHUTDOWN. */
int core_stand(struct core *core) MUST_USE;

/* While @keep is true, this replica refuses to vote for others although it hears nothing from its leader: the owner
 * knows that the leader lives. */
void core_keep_leader(struct core *core, bool keep);
/* As if a follower had just heard from its leader. */
void core_wait_again(struct core *core);
/* A candidate tries again after @ms at the latest. For other roles, nothing changes. */
void core_retry_within(struct core *core, uint32_t ms);
/* The followers' nodes live: this leader does not step down at the next core_tick() because they answer late. */
void core_keep_leading(struct core *core);
/* core_tick() is not called for a while. When it is called again, this leader has until then heard from every follower
 * that has ever answered it. */
void core_rest(struct core *core);

/* Take a snapshot of this replica's own state:
 *   1. core_snapshot_meta() fills the metadata of a snapshot at @index, for the manifest.
 *   2. The owner makes the snapshot and its manifest durable.
 *   3. core_snapshot() tells the core. @first_kept is the first entry that stays in the log: at most index + 1, and not
 *      below the first one that is there.
 *   4. Only then the owner drops the entries before @first_kept.
 * Allowed if 2 <= index, above the last snapshot, <= min(commit, stored), and no install is running.
 * Errors: ERR_INVALID not allowed (an install has overtaken it: discard the snapshot); ERR_SHUTDOWN. */
int core_snapshot_meta(const struct core *core, uint64_t index, struct core_snapshot_meta *out) MUST_USE;
int core_snapshot(struct core *core, uint64_t index, uint64_t first_kept) MUST_USE;
/* The owner has applied the entries up to @index before this start, or knows otherwise that they are committed.
 * Errors: ERR_INVALID this replica leads or installs, or has not stored them; ERR_SHUTDOWN. */
int core_learn_commit(struct core *core, uint64_t index) MUST_USE;
bool core_installing(const struct core *core); /* an install was given to persist() but is not durable yet */

/* State. */
uint64_t core_replica(const struct core *core);
enum core_role core_role(const struct core *core);
uint64_t core_term(const struct core *core);
uint64_t core_leader(const struct core *core); /* replica id, 0: not known */
uint64_t core_commit(const struct core *core);
uint64_t core_first(const struct core *core);  /* first entry of the log */
uint64_t core_last(const struct core *core);   /* last entry given to persist(), or the snapshot's index */
uint64_t core_stored(const struct core *core); /* last entry that is durable on this node */
uint64_t core_term_at(const struct core *core, uint64_t index); /* 0: neither in the log nor the snapshot's last entry */
uint64_t core_snapshot_index(const struct core *core);
/* Whether this replica leads and an entry of its own term is committed. Only then it may serve. */
bool core_leader_ready(const struct core *core);
/* Entries proposed and not yet committed (last - commit). */
uint64_t core_inflight(const struct core *core);
/* The current configuration. A new one takes effect as soon as it is in the log. Valid until the next call that changes
 * the core. */
const struct core_config *core_config(const struct core *core);
bool core_config_committed(const struct core *core);
/* On the leader: the last entry that is known to be durable on @replica. Errors: ERR_NOT_LEADER, ERR_NOT_FOUND. */
int core_match(const struct core *core, uint64_t replica, uint64_t *out) MUST_USE;

struct core_counters {
    uint64_t steps;              /* raft_step calls */
    uint64_t messages_in;
    uint64_t messages_malformed; /* dropped: a field had an impossible value */
    uint64_t messages_ignored;   /* dropped by a rule (outdated results, votes for a non-candidate, id 0, ...) */
    uint64_t messages_answered;  /* from an older term: answered by the core, not by libraft */
    uint64_t messages_out;
    uint64_t messages_held;      /* had to wait for a write */
    uint64_t writes;
    uint64_t elections;          /* elections that this replica started */
    uint64_t leaderships;        /* elections that it won */
    uint64_t installs;
    uint64_t changes;            /* CHANGE entries committed */
};
const struct core_counters *core_counters(const struct core *core);

#endif
