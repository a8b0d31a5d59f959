/* Private to raft/core: shared by its files. Rule numbers are those of README.md. */
#ifndef CAIRN_CORE_INTERNAL_H
#define CAIRN_CORE_INTERNAL_H

#include <assert.h>
#include <raft.h>

#include "raft/core/core.h"

#define CORE_TERM_MAX ((UINT64_C(1) << 31) - 1) /* the leader epoch of Kafka's clients is an int32 */
#define CORE_INDEX_MAX (UINT64_C(1) << 56)
#define CORE_HELD_MAX 4096 /* messages that wait for a write; more are dropped, as a bad network would */

/* libraft's message version and its one feature flag, for results that the core writes itself. */
#define CORE_RESULT_VERSION 2
#define CORE_FEATURE_CAPACITY 1

/* Parts of a rule that can be switched off separately. */
#define RULE_LONE_VOTER 26    /* of 16: a replica that is the only voter leads only in a new term */
#define RULE_SELF_REMOVE 27   /* of 16: a leader does not remove itself */
#define RULE_SILENT_LEADER 28 /* of 15: a leader that was silent for the election timeout does not stop a vote */
#define RULE_SETTLE_CHANGE 29 /* of 9: a change in the log means that the change before it is committed */
#define RULE_QUIET_SUBMIT 31  /* of 21: a follower at its in-flight limit gets empty messages only as heartbeats */

#ifdef CAIRN_CORE_RULE_SWITCHES
/* Only the simulation switches rules off, to show what each one prevents. */
#define RULE(core, number) (((core)->rules_off & (UINT32_C(1) << (number))) == 0)
#else
#define RULE(core, number) true
#endif

/* A CHANGE entry in the log above the snapshot. */
struct core_change_record {
    uint64_t index;
    struct core_config *config; /* owned, and without the unused members */
};

/* What a leader remembers of each member, see core_sent_to(). */
struct core_sent {
    uint64_t id;
    uint64_t at;      /* time of the last AppendEntries */
    uint64_t offered; /* index of the snapshot that it was last offered; 0: none, or refused since */
};

/* A core has room for this many members in its own allocation: enough for most partitions, also while they move. */
#define CORE_MEMBERS_INLINE 8

/* Replaces that room when a group outgrows it. It is kept until the core is closed, so pointers stay valid. */
struct core_many_members {
    struct core_config config;
    struct core_sent sent[CORE_MEMBERS_MAX];
};

/* A write that was given to persist() and is not known to be durable yet. */
struct core_pending_write {
    uint64_t sequence;
    uint64_t last; /* its last entry that is still in the log; 0: none */
    bool install;
};

struct core_held {
    uint64_t sequence; /* the message is sent when this write is durable */
    struct core_message *message;
};

struct core {
    struct raft raft;
    const struct core_ops *ops;
    void *data;
    const uint64_t *now_ms;
    uint64_t now; /* never goes back: rule 20 */
    uint64_t group;
    uint64_t tick_at; /* earliest time of the next RAFT_TIMEOUT; prevents a busy loop while the clock does not move */
    uint32_t inflight_max;
    uint8_t extra_timeouts;      /* rule 25: how many more timeouts each election of this candidate lasts */
    uint8_t extra_timeouts_left; /* ... of the present election */
    bool failed;
    bool busy;          /* inside one of our calls: callbacks must not change the core */
    bool step_failed;   /* raft_step() itself returned an error */
    bool vote_as_voter; /* rule 15, for the next step */
    bool proposing;     /* inside RAFT_SUBMIT */
    bool keep_leader;   /* core_keep_leader() */
    uint64_t prev_term; /* of the AppendEntries that libraft is handling */
#ifdef CAIRN_CORE_RULE_SWITCHES
    uint32_t rules_off;
#endif

    uint64_t commit; /* rule 4 */

    /* As of the last state_changed(). */
    enum core_role role;
    uint64_t term;
    uint64_t leader;
    bool barrier_due; /* became leader without libraft's own barrier */
    struct {
        uint64_t id;
        uint64_t term;
    } led_by; /* the last replica that sent a message as leader, and its term */

    uint64_t sequence;           /* last write given to persist() */
    uint64_t calls;              /* that may have changed it: the simulator checks it again after each */
    uint64_t sequence_durable;   /* last write reported as durable */
    uint64_t sequence_hard;      /* last write with hard state: messages wait for it */
    struct core_pending_write *writes; /* ring */
    uint32_t writes_begin, writes_n, writes_size;
    struct core_held *held; /* ring, by rising sequence */
    uint32_t held_begin, held_n, held_size;

    struct core_config *config; /* copy of libraft's current one: behind this struct, or in @many */
    uint64_t config_seen[2];    /* the committed and uncommitted index when it was copied */
    bool config_stale;
    struct core_sent *sent; /* @sent_inline, or in @many */
    struct core_many_members *many;
    struct core_sent sent_inline[CORE_MEMBERS_INLINE];
    struct core_change_record *changes; /* in the log above the snapshot, by rising index */
    uint32_t changes_n, changes_size;
    uint64_t change_applied; /* last change reported to libraft as RAFT_CONFIGURATION */

    struct core_snapshot_meta *snapshot; /* the newest durable one; NULL: none */
    struct core_snapshot_meta *install;  /* given to persist(), not durable; NULL: none */
    struct core_snapshot_meta *offer;    /* in the message that libraft is handling */

    uint64_t caught_up; /* a learner that already had the whole log when its catch-up was requested */
    struct {
        uint64_t target; /* 0: no hand-over */
        uint64_t deadline;
        bool fired;
    } transfer;

    struct core_counters counters;
};

/* The entries that belong to a raft_entry array given to raft_step(). */
struct core_step_entries {
    const struct raft_entry *shadow;
    struct entry **entries;
    size_t n;
};

/* core_pump.c */
/* Handle one event: call raft_step(), do everything that its update asks for, then send RAFT_CONFIGURATION for
 * committed changes. Sets @persists if the update had entries. Errors: ERR_SHUTDOWN. */
int core_step(struct core *core, struct raft_event *event, const struct core_step_entries *entries, bool *persists);
/* Every call that changes the core begins and ends with these. */
int core_enter(struct core *core);
int core_leave(struct core *core, int rv);
int core_fail(struct core *core);
int core_feed_change(struct core *core, const struct core_change_record *change);

/* core.c */
void core_forget_leader(struct core *core); /* only as follower */

/* core_propose.c */
/* RAFT_SUBMIT for checked entries; only on a leader without a running hand-over. Errors: ERR_SHUTDOWN. */
int core_propose(struct core *core, struct entry **entries, size_t n);
int core_barrier_step(struct core *core, uint64_t *index);

/* Up to this many entries of one raft_step() event are kept on the stack. */
#define CORE_SHADOW_STACK 32

/* core_hold.c */
int core_write_out(struct core *core, struct core_write *write);
void core_emit(struct core *core, struct core_message *message); /* sends it now, or when the write that it waits for is durable */
void core_held_clear(struct core *core);
bool core_holds_vote_requests(const struct core *core);

/* core_send.c */
struct core_sent *core_sent_to(struct core *core, uint64_t id); /* NULL: no member */
void core_send_update(struct core *core, const struct raft_message *messages, unsigned n);

/* core_trail.c: libraft's index and term trail (its layout is public). */
uint64_t trail_last(const struct raft_trail *trail);
uint64_t trail_term(const struct raft_trail *trail, uint64_t index); /* 0: not known */
/* The last index at or below @index whose entry has at most @term. If there is none, the index before the log. */
uint64_t trail_floor(const struct raft_trail *trail, uint64_t index, uint64_t term);
/* The terms of [first, first + n) as runs, at most @runs_max. Returns how many entries they cover. */
uint32_t trail_runs(const struct raft_trail *trail, uint64_t first, uint32_t n, struct core_append_run *runs,
                    uint32_t runs_max, uint32_t *n_runs);

/* core_snapshot.c */
int core_install_offer(struct core *core, const struct core_message *message); /* Errors: ERR_NOMEM */

/* core_members.c */
int core_config_to_raft(const struct core_config *config, struct raft_configuration *out); /* Errors: ERR_NOMEM */
int core_members_reserve(struct core *core, uint32_t n); /* room for @n members in core->config. Errors: ERR_NOMEM */
int core_config_refresh(struct core *core);              /* Errors: ERR_NOMEM */
int core_changes_record(struct core *core, const struct entry *entry); /* Errors: ERR_NOMEM, ERR_MALFORMED */
void core_changes_truncate(struct core *core, uint64_t first);
void core_changes_forget(struct core *core, uint64_t index); /* those at or below @index */
bool core_self_votes(const struct core *core);
bool core_votes_alone(const struct core *core); /* this replica is the only voter */

static inline bool core_is_leader(const struct core *core)
{
    return core->raft.state == RAFT_LEADER;
}

#endif
