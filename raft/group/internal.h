/* Private to raft/group. group_close() frees a group. Its unfinished writes and reads in the shard log then belong to
 * the host, whose memory is freed when the last of them has ended. */
#ifndef CAIRN_GROUP_INTERNAL_H
#define CAIRN_GROUP_INTERNAL_H

#include <assert.h>

#include "raft/group/copy/copy_internal.h"
#include "raft/group/snapshot/extract.h"
#include "raft/group/group.h"
#include "raft/group/limits.h"
#include "raft/group/snapshot/sealed_internal.h"
#include "raft/group/table.h"

enum group_state {
    GROUP_CREATING = 1, /* its CREATED record is being written */
    GROUP_LOADING,      /* it reads the entries that core_open() needs */
    GROUP_OPEN,
    GROUP_BROKEN, /* the core has failed: wait for its writes to end, then load again */
    GROUP_FAILED  /* permanently */
};

/* The entries on the way to a node, of all groups of this host (window.c). */
struct group_window {
    struct group_window *next;
    struct group_host *host;
    uint32_t node;
    const struct group_window *main; /* of the same node, if this one is for its full replicas; else NULL */
    uint64_t limit_bytes;            /* with @main, that one's limit applies */
    uint64_t bytes;         /* sent and not acknowledged */
    uint64_t reading_bytes; /* being read from disk, to be sent next */
    uint64_t mark_left;     /* of @mark_bytes, which were on the way at @mark_ms: not acknowledged yet */
    uint64_t mark_bytes;
    uint64_t mark_ms;
    uint64_t trip_ms;        /* how long the last mark took */
    struct list waiting;     /* peers with entries that did not fit */
    struct group_peer *turn; /* the one that may send now, before those that wait */
    struct list rebuilds_waiting; /* peers, by group_copy.file */
    struct list rebuilds_running;
    uint32_t pieces; /* of rebuilds, so far */
};

/* Another replica of the group. If this replica leads, it feeds the other one with entries (send.c). A leader's log
 * does not change during its term, so a few indexes tell what was sent and what is still to be sent. */
struct group_peer {
    struct group_peer *next;
    uint64_t replica;
    uint32_t node; /* 0: not known yet */
    bool member;   /* @node comes from the configuration; else from a message that the replica sent */
    bool full;     /* its log takes no new records */
    uint8_t space; /* enum group_space */
    bool reading;  /* the next entries, from disk */
    bool reading_state; /* parts of a snapshot, from disk */
    uint8_t repair_reads; /* of entries that have rotted there, or are relayed to it */
    bool asleep;   /* it has answered that it sleeps */
    bool lost;     /* its node has sent WORD_LOST */
    bool again;    /* nothing was acknowledged since it is fed from @acked on: refusals may answer earlier messages */
    uint8_t version;      /* of the core's messages */
    uint64_t term;        /* in which the core asked for this; 0: not fed */
    uint64_t acked;       /* it has all entries up to here, or will refuse the first message */
    uint64_t sent;        /* last entry sent */
    uint64_t wanted;      /* last entry that the core wants to be sent */
    uint64_t probe;       /* it was asked for this entry, to find out whether entries were lost; 0: it was not */
    uint64_t asked_ms;    /* when entries were first sent since its last message; 0: none were */
    uint64_t beat_ms;     /* when it last got a heartbeat */
    uint64_t progress_ms; /* when an entry was last acknowledged, or the first of these was sent, or it was probed */
    int64_t cleaned;      /* its group_cleaned(), at least */
    uint64_t way_bytes;   /* its part of @window */
    uint64_t reading_bytes;
    uint64_t answered_ms;
    uint64_t goal; /* the commit index at @goal_ms, when it had reached the goal before */
    uint64_t goal_ms;
    uint64_t readers_term; /* in this term it has readers, and is told each commit at once (readers.c) */
    uint64_t announced;    /* the commit index that it was told last in this way */
    uint64_t awaited;      /* it is told so until it knows of this one; see group_announce_commit() */
    bool copied; /* a bulk copy to it has ended */
    uint8_t restarts; /* how often compaction has made its copy begin again, since it last kept up */
    uint64_t copied_extract; /* one past the head of the extract when that copy sent its first piece; 0: it has not */
    struct group_copy copy;
    uint64_t extract_next;  /* it has asked for the extract from this index on, and waits for the throttle; 0: no */
    uint64_t extract_bytes; /* about so much of the extract, or of sealed files, is still to be sent to it */
    struct sealed_wish wish;
    struct group_window *window; /* NULL: none yet */
    struct list wait_link;       /* of window.waiting */
    struct group *group;
};

/* A write in the shard log's queue. */
struct group_write {
    struct wal_write write;
    struct group_host *host;
    struct group *group;   /* NULL: it was closed */
    struct list link;      /* of group.writes, or host.orphans, or host.write_pool */
    uint32_t generation;   /* of the core that requested it */
    uint64_t sequence;     /* of the core; 0: the CREATED record */
    uint32_t capacity;     /* of write.entries */
    void (*deleted)(void *data);
    void *deleted_data;
};

/* A read of the shard log; at most READS_MAX run at a time. @done gets the entries and must release them (io_drop). */
struct group_io {
    struct wal_read read;
    struct group_host *host;
    struct group *group;   /* NULL: it was closed */
    struct list link;      /* of group.ios or host.orphan_ios */
    struct list wait_link; /* of host.io_waiting, host.io_failed or host.io_answered */
    bool issued;
    uint8_t tries; /* failed ones */
    int status;
    void (*done)(struct group_io *io, int status);
    struct group_peer *peer;
    struct relay_piece piece; /* if it reads for a leader */
    struct sealed_read sealed; /* if it is of such a file */
};

/* A snapshot in the state log: @parts entries from @first on have the state, and its head follows them. */
struct group_snapshot {
    uint64_t index; /* the last entry that it covers */
    uint64_t term;
    uint64_t first;
    uint64_t head;
    uint32_t parts;
    uint64_t bytes;     /* of the state */
    uint64_t log_bytes; /* the value of group_snapshots.log_bytes at @index */
    uint64_t taken_ms;  /* 0: before this start, or by another replica */
};

/* The last entry of a snapshot. */
struct state_head {
    struct group_snapshot at;
    int64_t time_ms; /* of the last entry that it covers */
    bool encoded;    /* while it is being written: all parts are queued */
    struct core_snapshot_meta meta; /* last, see core_config_unused_bytes() */
};

struct group_snapshots {
    struct wal_group *log;         /* the state log; NULL: none yet */
    struct group_snapshot *ladder; /* by index. The first one is the base, if the log does not begin with entry 1 */
    uint32_t n;
    uint32_t capacity;
    uint64_t log_bytes;            /* of the applied entries that are in the log */
    uint64_t transient_bytes;      /* of group_set_transient_bytes() */
    uint64_t outlined;             /* the outlines in the state log describe the log up to this entry */
    struct state_head *taking;     /* NULL: no snapshot is being taken */
    bool changed;                  /* the ladder or group.needed: the log may begin later */
    bool gap;                      /* snapshots were not allowed for long: the next start applies the whole log, to fill it */
    uint64_t summary;              /* the newest one's index in the state log; 0: none */
    uint64_t summary_debt;         /* bytes to apply before the next one */
    uint32_t unsummed;             /* snapshots since then */
    bool asked;                    /* take a snapshot if the log still has entries that the extract stands for */
    bool behind;                   /* take a snapshot soon: a start would have to apply much */
    bool hurry;                    /* the shard log is nearly full: take a snapshot soon, ... */
    bool tight;                    /* ... and begin the log after the newest one */
    bool failed;                   /* the last attempt to take one has failed */
    uint64_t cut_index;            /* the log shall begin after this entry (cut.h), ... */
    uint64_t take_index;           /* ... and a snapshot is wanted directly after this one */
    uint64_t held_ms;              /* until then a follower needs the base and the log after it */
};

/* Whose extract is being copied. Zeroed: nobody's. */
struct extract_source {
    uint64_t replica;
    uint64_t head;    /* in that replica's extract log */
    uint64_t skipped; /* its entries that were trimmed before the copy began */
};

/* A copy that replaces the own data range by range (install_extract.c). */
struct extract_merge {
    uint64_t ticket; /* it goes on only while this is the ticket of group_extracts */
    struct extract_source source;
    uint32_t next; /* the entry to ask for, counted from the source's base */
    bool has_head; /* the owner knows the source's */
};

struct group_extracts {
    struct wal_group *log; /* NULL: none yet */
    struct group_extract now;
    uint8_t *note;   /* of @now */
    uint64_t print;  /* of @now. Extracts with the same index and print have the same entries */
    uint64_t ticket; /* of the extract that is being written */
    struct extract_source source;
    struct extract_merge merge;
    int64_t time_ms;         /* of the last batch that was added */
    uint64_t mender;         /* the member whose extract shall replace a rotten entry, ... */
    uint64_t mender_until_ms; /* ... unless nothing comes until then */
    uint64_t pause_until_ms;  /* no extract is asked for until then: the shard log had no room for it */
    uint32_t writes;
    bool ending;          /* a head is being written */
    uint64_t cut_first;   /* the group's log begins here, also after a crash */
    uint64_t uncut_index; /* an extract that waits for the log to be cut after it, ... */
    int64_t uncut_mark;   /* ... and its mark */
    int64_t cleaned;
};

/* Reads what a start needs: first the heads and outlines in the state log, then a state, then entries. */
struct group_load {
    uint64_t next;            /* in the state log: the next entry to look at */
    struct core_snapshot_meta *base; /* NULL: the log begins with entry 1 */
    struct group_snapshot newest;    /* the state to restore. Index 0: none */
    int64_t newest_time_ms;          /* of the last entry that it covers */
    struct entry **outlines;  /* those up to @newest, and then those whose head was not found yet */
    size_t n_outlines;
    size_t outlines_capacity;
    size_t n_outlined;        /* of them, those up to @newest */
    uint64_t *indexes; /* of the entries to read: all changes, and the last entry, for its time */
    struct entry **entries;
    size_t n;
    size_t got;
};

/* A follower with readers (readers.c). */
struct group_readers {
    bool present;
    uint64_t term;       /* whose leader has answered, and so announces its commits */
    uint64_t ask_ms;     /* it does not ask again before this time */
    uint64_t heard_ms;   /* the last AppendEntries */
    uint64_t goal;       /* the leader had applied this entry at @goal_ms, and this replica has not yet; 0: none */
    uint64_t goal_ms;
    uint64_t current_ms; /* it has applied what the leader had at this time */
};

/* Samples of a leader's commit index (level.c). */
struct group_level {
    uint64_t term;  /* of the leadership in which the rest counts */
    uint64_t index; /* committed at least GROUP_LEVEL_MS ago; 0: not known */
    uint64_t next;  /* the sample that follows it */
    uint64_t next_ms;
    uint64_t commit; /* the newest commit index, and since when */
    uint64_t commit_ms;
};

struct group {
    /* Fields that every message uses. */
    uint64_t id;
    struct group_host *host;
    struct core *core; /* NULL unless OPEN (or just BROKEN) */
    uint64_t replica;
    struct group_peer *peers;
    uint64_t wheel_tick;
    uint64_t stand_ms; /* the leader has died: when to stand for election; 0: not */
    uint64_t batch_ms; /* on a crowded host: when the log got its last entry, if that is a batch; else 0 */
    uint64_t lull_term; /* the last term whose election was followed by a lull */
    uint64_t lull_ms;  /* the core is not ticked before this time */
    enum group_state state;
    uint8_t wal_writer;
    int fail_err;
    struct list wheel_link;
    struct list dirty_link;

    struct list link; /* of host.groups */
    struct list stand_link; /* of host.standing */
    uint64_t stand_term;    /* at the leader's death: in a later term another replica has stood */
    uint64_t tie_term;      /* the votes were split in this term, and this replica is the one to try again soon */
    uint8_t stand_put_off;  /* times, since the leader's death */
    uint64_t abstained_ms;  /* since when this degraded replica has left the election to the others; 0: it has not */
    struct {
        uint64_t index; /* the end of this leader's log ... */
        uint64_t ms;    /* ... at this time */
    } commit_mark;
    uint32_t back_off_ms;   /* how long this candidate waits after its last refusal; 0: it was not refused */
    struct {
        uint64_t at_ms; /* 0: none */
        uint64_t term;
        struct core_vote vote;
        uint8_t version;
    } refused; /* the last pre-vote that was refused because there was a leader */
    struct {
        uint64_t term; /* 0: there was none */
        struct core_vote vote;
        uint8_t version;
    } requested; /* the last request for votes that this replica sent */
    uint64_t ended_term; /* the last term whose leader has said that it leads no more; 0: none */
    struct wal_group *wal;
    const struct group_ops *ops;
    void *data;
    uint32_t generation;

    uint8_t founding_tries; /* left for the preferred replica of a new group, see stand_as_founder() */
    bool wakeful;       /* it never sleeps */
    bool asleep;        /* sleep.c: the core is not ticked */
    bool sleepy;        /* this leader has told the others to sleep, or this follower was told so */
    uint64_t worked_ms; /* when it last had work */
    uint8_t asks;       /* without an answer of its leader */
    bool in_turn;       /* callbacks are running: the group must not be closed */
    bool state_changed; /* the core's role, term or leader has changed */
    bool leading;
    bool ready;
    bool confirmed;
    uint32_t reopened;
    uint64_t lead_term;
    uint64_t lead_ms;    /* when it won */
    uint64_t lead_index; /* end of the log when it won; it serves only after this is applied */
    struct group_level level;
    struct group_readers readers;
    uint64_t confirm_index; /* when this entry is applied, a quorum has answered since the stall */

    bool leader_told;   /* the host's owner knows the newest leader, or that there is none */
    uint64_t hint_term; /* last reported to the host's owner */
    uint32_t hint_node;

    uint64_t applied;
    uint64_t applied_bytes; /* since the group was opened */
    enum group_copy_kind copy_kind;
    uint64_t restored; /* @applied when the core was opened, which may not know yet that so much is committed */
    uint64_t needed; /* the owner needs no entries below this one */
    struct group_snapshots snapshots;
    struct group_extracts extracts;
    struct group_sealed *sealed;   /* NULL: the owner has no such files */
    struct group_install *install; /* a snapshot that the leader offers; NULL: none */
    struct group_repair *repair;   /* NULL: nothing has rotted */
    struct group_export *exports;  /* export.h */
    uint64_t exported; /* the last entry that a finished export has read; 0: none has */
    struct list kept_link;         /* of host.keeping */
    int64_t time_ms; /* newest entry time known */
    uint64_t uncommitted_bytes;
    struct {
        bool refuses;    /* the last entries that came were dropped */
        uint8_t writer;  /* enum wal_writer, for which there was no room */
        uint64_t last;   /* entries after this one were refused, and are not committed, ... */
        uint64_t ms;     /* ... since then */
        uint64_t ask_ms; /* it does not send WORD_NO_ROOM again before this time */
    } no_room;
    struct list queued;   /* proposals not submitted */
    struct list pending;  /* proposals submitted, by index */
    struct list barriers; /* waiters without an entry yet */
    struct list barriers_pending;
    uint64_t barrier_index; /* the entry that barriers_pending wait for */

    struct list writes;
    struct list ios;
    struct group_load *load;
    size_t apply_bytes; /* in this round */
    bool apply_reading;
    struct entry **ahead; /* entries that were read but not applied yet */
    uint32_t ahead_n;
    uint32_t ahead_at;

    char *fail_text; /* may be NULL: out of memory */
};

/* words.c. Wire values, never renumbered. */
enum word_type {
    WORD_ASK = 1,     /* do you lead in @term? */
    WORD_NOT_LEADING, /* the sender does not lead in @term, or not any more */
    WORD_SLEEP,       /* the leader has no work, and its log ends with @last */
    WORD_ASLEEP,      /* the sender has the same log, and sleeps */
    WORD_ASK_CLEANED,
    WORD_CLEANED, /* @last is the sender's group_cleaned() */
    WORD_LED,     /* to a candidate: the sender has a leader that lives */
    WORD_ACKED,   /* the receiver has acknowledged the committed entry @last, which is of @term (0: not known) */
    WORD_READERS, /* this follower has readers, and its commit index is @last */
    WORD_NO_READERS,
    WORD_APPLIED, /* the answer to WORD_READERS: the leader has applied the entry @last */
    WORD_OPENED,  /* this founder of a new group takes messages from now on */
    WORD_NO_ROOM, /* this follower's log is full. The leader answers with these three: */
    WORD_START,   /* @last is its group_ops.start() */
    WORD_EXTRACT, /* its extract stands for the entries up to @last */
    WORD_FLOOR,   /* no sealed file below the number @last is needed */
    WORD_LOST     /* the node of @from says that this replica never answers again */
};
struct word {
    uint8_t type;
    uint64_t from; /* replica ids */
    uint64_t to;
    uint64_t term;
    uint64_t last;
};

struct group_host {
    struct group_host_params params;
    enum group_space space;
    struct env *env;
    struct wal *wal;
    uint64_t now_ms; /* the cores' clock, read once per turn */
    bool now_stale;
    struct group_table table;
    struct list groups;
    struct list dirty;
    struct list standing; /* groups that stand for election now, or wake */
    uint64_t voted_ms;    /* when a group last stood, or was asked for its vote */
    struct transport_life nodes[TRANSPORT_PEERS_MAX]; /* what is known of the other nodes */
    size_t nodes_n;
    bool degraded;           /* resign.c */
    uint32_t degraded_ticks; /* since it became so, or another node recovered */
    uint64_t late_ms;        /* when a leader last found its commits late; 0: never */
    struct env_hook hook;

    struct timer tick;
    bool ticking;
    bool grace; /* after a stall: handle the peers' messages before timers fire */
    bool skipped; /* the last tick has run no timers */
    uint64_t ticked_ms;
    uint64_t wheel_tick; /* the last tick that was handled */
    struct list slots[WHEEL_SLOTS];
    uint32_t tick_messages; /* that the timers of a tick may send; fewer while ticks come late */
    struct list overdue; /* groups whose slot has passed, and whose timer has not run yet; oldest first */

    struct list write_pool;
    uint32_t write_pool_n;
    struct list orphans;
    struct list orphan_ios;
    struct list io_waiting;
    struct list io_failed; /* retried at the next tick */
    struct list io_answered; /* from memory: delivered in the hook */
    uint32_t reads;
    struct group_window *windows;
    struct group_copies copies;
    const struct group *encoding; /* the one that encodes its state; NULL: none */
    uint64_t applied_bytes;       /* since snapshots_sweep() looked at all groups */
    uint64_t extract_pieces;      /* taken from other replicas */
    uint64_t keep_ms;             /* these two: group_host_keep() */
    uint8_t keep; /* enum group_keep */
    struct list keeping; /* groups that would free entries without them */
    struct {
        uint64_t replica; /* a damaged one, whose entries before @next could be read */
        uint64_t next;
    } examined;
    struct {
        uint64_t group; /* while the shard log is full, only this one copies an extract, ... */
        uint64_t until_ms; /* ... unless it stores no piece until then */
    } extracting;
    struct list refused; /* user reads beyond the commit index: answered in the hook */
    uint32_t outstanding; /* unfinished writes and reads; the host is freed when there are none */
    bool closed;

    struct group_host_stats stats;
    struct entry *scratch[CORE_APPEND_ENTRIES_MAX];
};

/* host.c */
void group_dirty(struct group *g);
void group_prefetch(const struct group *g); /* it is about to be used */
void host_now(struct group_host *host); /* reads the clock, once per turn */
void host_unref(struct group_host *host);
/* Whether a message from @node is for this replica, and its sender lives there. */
bool group_addressed(struct group *g, uint32_t node, uint64_t from, uint64_t to);
bool group_owns(const struct group *g, struct entry *const *entries, size_t n);
void group_take_message(struct group *g, struct core_message *m, struct entry **entries,
                        size_t n); /* one for its core */

/* wheel.c */
void wheel_init(struct group_host *host);
void wheel_start(struct group_host *host);
void wheel_stop(struct group_host *host);
void wheel_file(struct group *g, uint64_t deadline_ms); /* moves the group's deadline only to an earlier time */
void wheel_remove(struct group *g);
void wheel_hurry(struct group *g); /* if its timer is overdue, run it now */
bool wheel_stalled(struct group_host *host); /* true if the loop has stalled; then leaders become unconfirmed */

/* stand.c */
void stand_turn(struct group_host *host);
void stand_due(struct group *g); /* stand for election, if it is time to */
void stand_now(struct group *g);  /* a follower without a leader stands in one of the next turns */
void stand_soon(struct group *g); /* in one of the next turns: wake, and stand if it is time to */
int stand_before_vote(struct group *g, const struct core_message *m) MUST_USE; /* the core is about to get this request */
void stand_after_vote(struct group *g, const struct core_message *m);          /* the core has answered it */
/* The node of the leader has died or is silent. If this is not sure, the group only votes for others. */
void stand_leader_gone(struct group *g, uint64_t leader, bool is_sure);
void stand_leader_resigned(struct group *g, const struct word *word);
void stand_opened(struct group *g);        /* its core was just opened */
void stand_founder_opened(struct group *g, uint64_t replica); /* WORD_OPENED has come */
void stand_as_founder(struct group *g);    /* after a tick */
void stand_persisted(struct group *g);     /* the core has learned that a write is durable */
void stand_node_returned(struct group *g); /* this candidate's requests to it may be lost */
void stand_refused(struct group *g); /* a voter has said that its leader lives */

/* resign.c */
bool resign_abstains(struct group *g);    /* it would stand for election now. True: it must leave that to the others */
bool resign_skips_tick(struct group *g);  /* its core's timer is due. True: it abstains, and waits again */
void resign_watch_commits(struct group *g); /* at a leader's timer */

/* sleep.c */
bool host_is_crowded(const struct group_host *host);
void lull_written(struct group *g, const struct core_write *write);
void lull_elected(struct group *g);
void lull_plan(struct group *g);        /* after a batch: sets g->lull_ms, as things stand */
bool lull_lasts(const struct group *g); /* True: the core needs no tick before g->lull_ms */
void lull_end(struct group *g);         /* also ends a candidate's back-off. Call group_after() afterwards */
void group_wake(struct group *g);                               /* it has work */
void group_stir(struct group *g);                               /* the same, but a lull goes on */
void sleep_turn(struct group *g);                               /* a follower answers its leader's word */
void sleep_try(struct group *g);                                /* after a leader's tick */
void sleep_asked(struct group *g, const struct word *word);     /* the leader says that there is no work */
void sleep_answered(struct group *g, const struct word *word); /* a follower sleeps */

/* words.c */
bool word_is_message(const uint8_t *header, size_t size);
void word_receive(struct group_host *host, uint32_t node, uint64_t group, const uint8_t *header, size_t size);
void word_say(struct group *g, enum word_type type, const struct core_member *to);
/* To a replica that was heard from. It may be no member any more, or not yet in this replica's log. */
void word_answer(struct group *g, enum word_type type, uint64_t replica);
void words_remind(struct group *g, const struct core_message *m); /* call it with each message for the core */
void words_stopped_leading(struct group *g); /* tells all others */
/* The timer of this replica is due. If it follows a leader whose node lives, it asks there, and waits again. */
bool words_ask_leader(struct group *g);

/* readers.c */
void level_committed(struct group *g, uint64_t index); /* the commit index has risen to @index */
void readers_turn(struct group *g); /* a leader announces what it has applied */
void readers_word(struct group *g, const struct word *word);
void readers_message(struct group *g, const struct core_message *m); /* the core has received it */

/* space.c */
bool space_is_full(struct group *g); /* what a follower tells its leader */
size_t space_takes(struct group *g, uint64_t commit, struct entry *const *entries, size_t n); /* the first so many */
void space_ask_leader(struct group *g); /* a leader was heard. If the shard log is full, ask what may be freed */
bool space_runs_out(const struct group *g); /* this leader needs a follower that is nearly full, but not full yet */
void space_word(struct group *g, const struct word *word);

/* nodes.c */
const struct transport_life *nodes_life(const struct group_host *host, uint32_t node); /* NULL: not known */
bool nodes_lives(const struct group_host *host, uint32_t node);
bool nodes_majority_lives(const struct group *g); /* of the voters' nodes */
bool nodes_replica_lost(const struct group *g, uint64_t replica);
bool nodes_confirm(const struct group *g);        /* most voters' nodes have answered of late */
/* Whether a message that comes from @node now may have been under way for longer than TRANSPORT_SILENT_MS. */
bool nodes_may_be_late(const struct group_host *host, uint32_t node);
const struct core_member *nodes_living_leader(const struct group *g); /* NULL: it follows nobody whose node lives */

/* load.c */
void load_start(struct group *g);
void load_entries(struct group *g); /* the state is there: read the entries, and open the core */
void load_ended(struct group *g, int rv);
void load_drop(struct group *g);

/* load_state.c */
void load_state(struct group *g);

/* state_log.c: kinds of its entries */
#define STATE_PART ENTRY_BATCH
#define STATE_HEAD ENTRY_COMMAND
#define STATE_OUTLINE ENTRY_CHANGE
uint64_t state_log_last(const struct group *g); /* index of its last entry; 0: none */
int state_log_append(struct group *g, uint8_t kind, const uint8_t *data, size_t size,
                     void (*done)(struct wal_write *write)) MUST_USE; /* Errors: ERR_NOMEM */
int state_log_put_head(struct group *g, struct state_head *head, void (*done)(struct wal_write *write)) MUST_USE;
struct entry *state_head_entry(const struct state_head *head); /* NULL: out of memory */
/* Errors: ERR_MALFORMED, ERR_VERSION. */
int state_log_take_head(const struct entry *entry, struct state_head *head) MUST_USE;
/* The outline of the entries after the one at @after. */
int state_log_put_outline(struct group *g, uint64_t after, const uint8_t *bytes, size_t size) MUST_USE;
/* Errors: ERR_MALFORMED. */
int state_log_take_outline(const struct entry *entry, uint64_t *after, const uint8_t **bytes, size_t *size) MUST_USE;
/* A summary has the ladder. It is a STATE_PART outside of any state, so programs that do not know it pass over it. */
int state_log_put_summary(struct group *g) MUST_USE;
int state_log_take_summary(struct group *g, const struct entry *entry) MUST_USE; /* Errors: ERR_NOMEM */
void side_log_delete(struct group_host *host, uint64_t log); /* a state log, an extract log or a sealed file */
/* An entry with a copy of @data. NULL: out of memory. */
struct entry *side_log_entry(struct group *g, uint8_t kind, const uint8_t *data, size_t size);
/* A part has been written. Nobody waits for it. */
void state_log_written(struct wal_write *write);

/* What an entry adds to the size of the log. */
static inline uint64_t entry_log_bytes(uint32_t length)
{
    return ENTRY_HEADER_SIZE + (uint64_t)length;
}

/* snapshot.c */
int ladder_add(struct group_snapshots *s, const struct group_snapshot *snapshot) MUST_USE; /* Errors: ERR_NOMEM */
void ladder_drop(struct group_snapshots *s, uint32_t n); /* the first @n */
uint64_t snapshots_newest_index(const struct group *g); /* the last entry that a snapshot covers; 0: none */
void snapshots_turn(struct group *g);
void snapshots_sweep(struct group_host *host); /* at the end of a turn */
bool snapshots_are_overdue(const struct group *g); /* a follower must take one before it applies more */
bool snapshots_hold_state(const struct group *g); /* it is being encoded: nothing may be applied */
void snapshots_stop(struct group *g); /* give up the snapshot that is being taken */
void snapshots_free(struct group *g);
uint32_t snapshots_part_bytes(const struct group *g);
uint32_t snapshots_find_base(const struct group *g); /* one past its place in the ladder; 0: none can be the base */

/* export.c */
uint32_t exports_limit_base(struct group *g, uint32_t end); /* lowers snapshots_find_base() by what is kept for backups */
void exports_trim_extract(struct group *g);                 /* frees the older extracts that no export reads */
void exports_orphan(struct group *g);

/* extract.c: kinds of the extract log's own entries */
#define EXTRACT_LABEL ENTRY_CHANGE
#define EXTRACT_HEAD ENTRY_COMMAND
void load_extract(struct group *g); /* after the state; load_entries() follows */
int extract_begin_from(struct group *g, struct extract_source source) MUST_USE; /* Errors: ERR_BUSY, ERR_NOMEM */
uint64_t extract_added(const struct group *g);                                  /* entries since then */
/* The head at @index. The note is borrowed from it. Errors: ERR_MALFORMED, ERR_VERSION. */
int extract_read_head(const struct entry *head, uint64_t index, struct group_extract *out) MUST_USE;
int extract_tell(struct group *g) MUST_USE; /* the owner, if there is an extract */
void extract_log_was_cut(struct group *g);
void extract_learn_commit(struct group *g); /* in each turn of a replica that does not lead */

/* install_extract.c */
/* Fetch the extract of member @from, if it stands for the entry @index, which has rotted or must make room. */
void install_mend(struct group *g, uint64_t from, uint64_t index);
bool install_mends(const struct group *g);
bool install_merges(const struct group *g); /* such a copy has begun, and nothing has written to the extract since */

/* install.c */
void install_ask_on(struct group *g); /* what has come of an extract is durable */
bool install_is_message(const uint8_t *header, size_t size); /* about the state of a snapshot, not Raft's own */
void install_receive(struct group *g, uint32_t node, const uint8_t *header, size_t size, struct entry *const *entries,
                     size_t n);
void install_offered(struct group *g, uint32_t node, const struct core_message *offer); /* an InstallSnapshot */
void install_persist(struct group *g, struct group_write *w, const struct core_snapshot_meta *install);
void install_check(struct group *g); /* the core has changed: the new state may replace the present one */
void install_stop(struct group *g);
/* @peer has asked for the entry @index, because its own has rotted. If the log is cut after it, offer the base. */
void install_offer_leap(struct group *g, const struct group_peer *peer, uint64_t index);
bool install_leaps(const struct group *g); /* it is fetching such a snapshot */

/* repair.c */
#define REPAIR_FORMAT 8 /* the first byte of its messages */
void repair_receive(struct group *g, uint32_t node, const uint8_t *header, size_t size, struct entry *const *entries,
                    size_t n);
void repair_timer(struct group *g);
bool repair_is_stuck(const struct group *g);                     /* its extract has rotted, and no member helps */
bool repair_needs_snapshot(const struct group *g);               /* without one, a start needs a rotten entry */
void repair_avoid(const struct group *g, struct wal_read *read); /* let it end before an entry that is rotten */

/* persist.c */
struct group_write *write_new(struct group_host *host, struct group *g, uint32_t n_entries);
void write_free(struct group_write *w);
void group_persist(struct core *core, const struct core_write *cw);
void group_written(struct wal_write *write);
void writes_orphan(struct group *g);

/* io.c */
/* NULL: out of memory. @done never runs inside. */
struct group_io *io_start(struct group *g, uint64_t first, uint32_t n_max, void (*done)(struct group_io *io, int status),
                          struct group_peer *peer);
/* The same, in the state log. */
struct group_io *io_start_state(struct group *g, uint64_t first, uint32_t n_max,
                                void (*done)(struct group_io *io, int status), struct group_peer *peer);
/* The same, in any log of the group. */
struct group_io *io_start_log(struct group *g, uint64_t log, uint64_t first, uint32_t n_max,
                              void (*done)(struct group_io *io, int status), struct group_peer *peer);
void io_drop(struct group_io *io);
void io_deliver(struct group_host *host);
void io_try_again(struct group_host *host);
void ios_orphan(struct group *g);
void io_free(struct group_io *io);

/* peer.c */
struct group_peer *group_peer(struct group *g, uint64_t replica); /* NULL: too many, or out of memory */
void peers_clear(struct group *g);                                /* stops feeding all of them */
void peers_free(struct group *g);

/* send.c */
void group_send(struct core *core, const struct core_message *message);
/* Call them before and after the core receives @m, an answer to AppendEntries. */
void feed_refused(struct group *g, const struct core_message *m);
void feed_answered(struct group *g, const struct core_message *m);
bool feed_next(struct group_peer *peer); /* sends one message. False: nothing to send, or it has to wait */
void feed_stop(struct group_peer *peer);
void feed_announce(struct group_peer *peer); /* sends the commit index now, if that is news to @peer */
void feed_submitted(struct group *g, uint64_t last_before); /* the leader has appended entries */
void feed_relinked(struct group *g, uint32_t node); /* asks whether what was sent on the old link has arrived */
bool feed_is_complete(const struct group_peer *peer); /* it gets all entries without another word of the core */
void feed_check(struct group *g); /* peers that do not answer, or are not fed any more, must not keep windows shut */
/* Keeps the first @n entries of @m, without their terms. So only a heartbeat, with @n = 0, may be sent afterwards. */
void message_shorten(struct core_message *m, uint32_t n);

/* window.c */
struct group_window *window_of(struct group_peer *peer); /* NULL: out of memory */
uint64_t window_room(struct group_peer *peer); /* bytes that may be sent now. 0: @peer waits until windows_turn() */
void window_take(struct group_peer *peer, uint64_t bytes);
void window_acked(struct group_peer *peer, uint64_t bytes);
void window_clear(struct group_peer *peer);                   /* nothing is on the way to it any more */
void window_reading(struct group_peer *peer, uint64_t bytes); /* 0: the read has ended */
void windows_turn(struct group_host *host);
void windows_free(struct group_host *host);

/* propose.c */
void group_submit(struct group *g);
void proposals_end(struct group *g, int submitted, int queued);
/* The proposal of @entry, which is about to be applied. NULL: it came from another replica, or from an earlier
 * leadership. */
struct group_proposal *proposal_of(struct group *g, const struct entry *entry);
void proposals_applied(struct group *g, const struct entry *entry);
void barriers_applied(struct group *g);

/* apply.c */
/* Returns false if there is more to apply that need not wait. */
bool group_apply(struct group *g, uint32_t *budget);
void apply_drop(struct group *g);

/* turn.c */
extern const struct core_ops group_core_ops;
void group_turn(struct group *g, uint32_t *budget);
void group_step_down(struct group *g, int submitted, int queued);
void group_after(struct group *g); /* call it after every call that changes the core */
void group_timer(struct group *g);
bool group_still_leads(const struct group *g);
void group_unconfirm(struct group *g); /* until an entry that is proposed from now on is committed */

#endif
