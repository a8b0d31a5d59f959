/* Shared by the files of the oracle. */
#ifndef CAIRN_SIM_ORACLE_INTERNAL_H
#define CAIRN_SIM_ORACLE_INTERNAL_H

#define HASH_NONFATAL_OOM 1 /* as the code under test has it */
#include <uthash.h>

#include "node/fsm/partition/retention.h"
#include "raft/core/core_config.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/sim/oracle/oracle_space.h"

/* Counts a case of the oracle @name as judged or as skipped, and returns @can_judge. */
#define ORACLE_JUDGES(o, name, can_judge)                                                                              \
    oracle_count_case(&(o)->counts.name##_judged, &(o)->counts.name##_skipped, (can_judge))

static inline bool oracle_count_case(uint64_t *judged, uint64_t *skipped, bool can_judge)
{
    *judged += can_judge;
    *skipped += !can_judge;
    return can_judge;
}

/* The state of a transactional id that a coordinator's entry stores. */
struct seen_txn {
    uint32_t id; /* a hash; 0: another entry */
    bool commits;
    int64_t producer_id;
    int64_t number;
};

/* A coordinator's entry that holds a transaction's offsets back, or that ends this. */
struct seen_offsets {
    int64_t producer_id; /* 0: another entry */
    int64_t number;
    bool are_pending;
};

/* An entry as its leader has proposed it, by (group, index, term). */
struct seen_entry {
    struct {
        uint64_t index;
        uint64_t term;
    } key;
    uint64_t prev_term; /* of the entry before it; UINT64_MAX: not known */
    uint32_t crc;
    uint8_t kind;
    int64_t base_offset;
    int64_t time_ms;
    uint32_t length;
    uint8_t *payload;
    uint64_t event; /* of the world, in which a turn first ended with it; 0: none has */
    struct seen_txn txn;
    struct seen_offsets offsets;
    bool is_queue_command;
    uint64_t backup_floor; /* that a PointTaken commits; 0: another entry */
    UT_hash_handle hh;
};

struct committed {
    uint64_t term;      /* of the entry */
    uint64_t commit_term; /* the term in which it was committed, on the replica that showed this first */
    uint64_t event;       /* of the world, in which it did */
    const struct seen_entry *entry;
};

struct leadership {
    uint64_t term;
    unsigned node;
    bool ready;        /* it has served in this term, */
    uint64_t ready_ns; /* since this time */
};

struct seen_state {
    uint64_t applied;
    uint32_t digest;
    unsigned node;
    UT_hash_handle hh;
};

/* A Raft group, as all its replicas together have shown it. */
struct seen_group {
    uint64_t id;
    struct seen_entry *entries;
    uint64_t skipped;            /* indexes before its first entry: 0, unless the cluster is old (fleet_age.c) */
    struct committed *committed; /* committed_at() */
    uint64_t noted_commit;       /* by oracle_note_commits() */
    uint64_t n_committed;        /* the highest index */
    uint64_t capacity;
    struct leadership *leaders;
    size_t n_leaders;
    struct {
        uint64_t term; /* 0: none has served */
        unsigned node;
        uint64_t own_gain_ns;     /* of its clock, when it began to serve */
        uint64_t earlier_gain_ns; /* oracle_gain_while_leading_ns() at that time */
    } latest_leader;
    struct seen_state *states;
    int64_t high_watermark; /* committed and applied somewhere */
    bool imported;          /* by a restore, so the entries before its first snapshot are unknown */
    bool purged;            /* with its topic, by the metadata of some node */
    uint32_t voters;
    /* The newest configuration that a leader knew to be committed. */
    uint64_t members[CORE_MEMBERS_MAX];
    uint32_t n_members;
    uint64_t members_term; /* of that leader */
    uint64_t removed[CORE_MEMBERS_MAX]; /* the last replicas that such a configuration has lost */
    uint32_t n_removed;
    struct retention_limits shortest_retention; /* that its topic has ever had */
    struct history *history;                    /* oracle_history.h; NULL: no oracle has needed it */
    UT_hash_handle hh;
};

struct seen_hard_state {
    uint64_t sequence; /* of the write that contains it */
    uint64_t term;
    uint64_t vote;
};
#define SEEN_HARD_MAX 16
#define ORACLE_NEAR 64
#define ORACLE_SHARDS_MAX 16

/* What was durable when the replica was deleted, or its disk was wiped or damaged. Its messages may still be under
 * way. */
struct seen_gone {
    uint64_t end;
    uint64_t term;
    uint64_t vote;
};

/* A replica, as it was at the end of its last turn. */
struct seen_replica {
    struct {
        uint64_t node;
        uint64_t group;
    } key;
    uint64_t replica;    /* a later replica on the same node has a different id */
    uint32_t generation; /* number of its core; rules about memory begin again with a new core */
    uint64_t session;    /* of its node */
    uint32_t shard;      /* the node's shard that has the replica; then its last turn in which the replica existed */
    uint64_t turn;
    uint64_t term;
    uint64_t commit;
    uint64_t applied;
    uint64_t last;
    uint64_t stored;
    uint64_t base; /* its log begins after this entry */
    uint64_t extract; /* names the one that was checked last */
    int64_t excess_start;  /* one past the local start at which its extract was first seen with too many deleted bytes */
    uint64_t rotted_first; /* a test has damaged these entries of its extract, and checks them itself */
    uint64_t rotted_last;
    uint64_t kept_first; /* the oldest entry that it can give a copy of */
    struct {
        uint64_t replica;
        uint64_t first;    /* the oldest entry of its log that a test has damaged */
        bool has_given_up; /* it stopped when no other replica kept that entry */
    } damaged;
    struct seen_gone gone;
    struct {
        uint64_t applied;
        uint64_t last;
        uint64_t queues;
        bool serves_queues; /* it locks and releases records without a log entry */
        bool coordinates;   /* its groups change without a log entry */
        uint64_t snapshot;  /* the index of the last one that it took or restored */
    } checked;              /* when its invariants were last checked */
    bool leads;
    uint64_t vote;         /* the replica id that it voted for in @term, as it is in memory; 0: none */
    uint64_t durable_term; /* hard state that is durable */
    uint64_t durable_vote;
    struct seen_hard_state hard[SEEN_HARD_MAX]; /* written, but not yet durable as far as we know; oldest first */
    size_t n_hard;
    uint64_t *terms; /* term_at() */
    uint64_t capacity;
    struct seen_group *group;
    UT_hash_handle hh;
};

struct oracle_stream {
    uint32_t id;
    struct oracle_part *part;
    int64_t producer_id; /* -1: not idempotent */
    int16_t epoch;
    uint32_t sent;
    uint32_t capacity;
    int64_t *offsets; /* for each record that was sent: where it was seen or acknowledged; -1: nowhere */
    struct chances {
        uint16_t sent;
        uint16_t refused; /* final: this attempt left nothing in the log */
        uint16_t copies;
    } *chances; /* of each record sent */
};

/* The records [from_seq, from_seq + n) of one stream are the records [to_seq, to_seq + n) of another. */
struct carried {
    const struct oracle_stream *from;
    const struct oracle_stream *to;
    uint32_t from_seq;
    uint32_t to_seq;
    uint32_t n;
};

struct slot {
    uint32_t stream; /* UINT32_MAX: not known yet */
    uint32_t seq;
    uint32_t batch_crc; /* 0: not read yet */
    bool acked;
    int64_t time_ms; /* of the record; 0: not read yet */
};

struct oracle_part {
    struct {
        struct uuid topic;
        uint32_t partition;
    } key;
    uint64_t group;
    bool doomed;
    int64_t first_offset;
    struct slot *slots; /* by offset, from the first one on */
    int64_t n_slots;
    int64_t capacity;
    int64_t acked_end;
    uint64_t told_epoch; /* of the newest leader that has reported anything */
    int64_t told_end;    /* the highest committed end that any client knows */
    UT_hash_handle hh;
};

struct given_id {
    int64_t id;
    UT_hash_handle hh;
};

struct oracle_topic {
    struct uuid id;
    char name[64];
    uint32_t partitions;
    bool exists; /* its creation was acknowledged */
    bool doomed;
    UT_hash_handle hh;
};

/* The state of a replica, as it is now. */
struct fsm_kind;
struct oracle_state {
    const struct fsm_kind *kind;
    const void *fsm;
    uint32_t digest;
};

/* A state that was restored from a replica's snapshot, and is given the entries that this replica has applied since. */
struct copied_state {
    const struct fsm_kind *kind;
    void *fsm; /* NULL: none */
    uint64_t group;
    uint64_t applied;
    unsigned samples_left; /* then another replica of that node is followed */
};

/* A replica as it was when it was last checked. */
struct last_look {
    struct seen_replica *r;
    uint64_t signs[4];
};

struct last_looks {
    struct last_look *at; /* in the order of a shard's groups */
    uint64_t capacity;
};

struct oracle {
    struct oracle_tier *tier; /* NULL: no topic is tiered */
    struct oracle_erasure *erasure; /* NULL: nothing is erased */
    const struct seen_group *keys; /* of ORACLE_KEYS_TOPIC; NULL: there is none */
    struct oracle *next;           /* oracle_entries.c */
    const struct sim_node *machines[ORACLE_NODES_MAX];
    uint64_t topics_index; /* of the metadata, when oracle_note_topics() was last called */
    struct sim_world *world;
    uint64_t seed;
    unsigned nodes;
    bool trace;
    int64_t first_offset; /* of every partition */
    struct oracle_counts counts;
    struct seen_group *groups;
    struct seen_replica *replicas;
    struct seen_replica *near[ORACLE_NODES_MAX][ORACLE_NEAR];
    struct copied_state copies[ORACLE_NODES_MAX];
    uint64_t sessions[ORACLE_NODES_MAX];
    uint64_t turns[ORACLE_NODES_MAX][ORACLE_SHARDS_MAX];
    uint64_t snapshots[ORACLE_NODES_MAX][ORACLE_SHARDS_MAX]; /* taken by a shard when its groups were last checked */
    struct last_looks looks[ORACLE_NODES_MAX][ORACLE_SHARDS_MAX];
    struct seen_space spaces[ORACLE_NODES_MAX][ORACLE_SHARDS_MAX];
    bool leaving[ORACLE_NODES_MAX]; /* stopping in order */
    bool wiped[ORACLE_NODES_MAX];
    bool rotten[ORACLE_NODES_MAX];
    bool scripted;   /* oracle_expect_scripts() */
    bool restores;   /* the cluster has had a job that imports logs */
    bool two_voters; /* oracle_expect_two_voters() */
    uint32_t older_version;
    bool one_clock_off; /* at most */
    struct uuid cluster_id;
    bool pledged[ORACLE_NODES_MAX]; /* it pledged to found the cluster with these seeds */
    bool founded;
    struct oracle_part *parts;
    struct oracle_topic *topics;
    struct given_id *given_ids;
    struct oracle_stream **streams;
    uint32_t n_streams;
    struct carried *carried; /* records that were sent again under a newer producer epoch */
    uint32_t n_carried;
    struct oracle_real *real;              /* what the real client has sent; NULL: nothing */
    struct oracle_groups *consumer_groups; /* NULL: none (real_client_group.c) */
};

/* Tables by index begin with the group's first entry, at 1. Place 0 stays empty. */
static inline uint64_t place_of(const struct seen_group *g, uint64_t index)
{
    return index > g->skipped ? index - g->skipped : 0;
}

static inline struct committed *committed_at(const struct seen_group *g, uint64_t index)
{
    return &g->committed[place_of(g, index)];
}

static inline uint64_t *term_at(const struct seen_replica *r, uint64_t index)
{
    return &r->terms[place_of(r->group, index)];
}

static inline uint64_t index_after(const struct seen_group *g, uint64_t index)
{
    return (index > g->skipped ? index : g->skipped) + 1;
}

/* The state of a partition before its first entry. The caller frees it. */
struct partition_fsm *oracle_first_state(const struct oracle *o);
/* The log of this group begins with a snapshot at @index, in place of entry 1. */
void oracle_founded_at(struct oracle *o, uint64_t group, uint64_t index, uint64_t term);

struct seen_group *oracle_group(struct oracle *o, uint64_t id);
bool oracle_group_doomed(const struct oracle *o, uint64_t group);
void oracle_follow_topics(struct oracle *o, const struct metadata_fsm *m); /* a node has applied changes to @m */

struct partition_fsm;
struct shard;
struct group;

/* oracle.c: makes room for the element @need. New elements are zero. */
void *oracle_grow(void *memory, uint64_t *capacity, uint64_t need, size_t size);
struct seen_replica *oracle_find_replica(struct oracle *o, unsigned node, uint64_t group); /* NULL: never seen */
struct seen_replica *oracle_get_replica(struct oracle *o, unsigned node, uint64_t group);
void oracle_forget_replica(struct seen_replica *r);                 /* no replica of it may come back */
/* The records of @r were deleted, although its topic was not: it must not be a member of its group any more. */
void oracle_replica_deleted(struct oracle *o, const struct seen_replica *r);
void oracle_same_replica(struct seen_replica *r, uint64_t replica); /* ... except this one; the others must be
                                                                       replaced */

/* oracle_log.c: replicas with equal indexes have equal states. */
void oracle_follow_base(struct oracle *o, struct seen_replica *r, uint64_t base, uint64_t term); /* 0: not known */
void oracle_note_state(struct oracle *o, struct seen_replica *r, uint64_t applied, uint32_t digest);
/* False: there is no such replica. */
bool oracle_state(struct cluster *cluster, struct shard *shard, uint64_t group, struct oracle_state *out);

/* oracle_state.c: each time that a replica has applied something. */
void oracle_follow_copy(struct oracle *o, const struct seen_replica *r, const struct group *g);
/* At samples: compare the copy with the replica's state, or begin another one. */
void oracle_check_copy(struct oracle *o, const struct seen_replica *r, const struct oracle_state *state);
/* Encodes @state, restores it, and checks that the result is equal. The caller frees it. */
void *oracle_round_trip(struct oracle *o, const struct seen_replica *r, const struct oracle_state *state);
void oracle_copies_free(struct oracle *o);

/* oracle_entries.c. @env is a loop of node @i. */
struct entry;
struct env;
void oracle_watch_writes(struct oracle *o, unsigned i, struct env *env);
void oracle_unwatch_writes(struct oracle *o);
struct oracle *oracle_of_env(struct env *env, unsigned *i); /* that watches this loop, as node @i. NULL: none */
struct seen_entry *oracle_record_entry(struct oracle *o, struct seen_group *g, const struct entry *entry);
struct seen_entry *oracle_find_entry(const struct seen_group *g, uint64_t index, uint64_t term); /* NULL: none */
struct entry *oracle_committed_entry(const struct seen_group *g, uint64_t index);                /* a new copy */

/* oracle_retention.c: whenever the metadata has a new state. */
void oracle_note_topics(struct oracle *o, const struct metadata_fsm *m);

/* oracle_keys.c */
struct partition;
void oracle_follow_keys(struct oracle *o, struct seen_replica *r, const struct group *g, const struct partition *p);
void oracle_note_command(const struct seen_group *g, struct seen_entry *e, const struct entry *entry); /* oracle_cut.c */

/* oracle_invariants.c: at the end of a turn. */
void oracle_check_partition(struct oracle *o, struct seen_replica *r, struct shard *shard);
void oracle_check_group(struct oracle *o, const struct seen_replica *r, const struct group *g);
void oracle_check_shard(struct oracle *o, unsigned i, struct shard *shard); /* after the checks of its replicas */

/* oracle_fsm.c. @broken: the result of a check in @file. @restored has the digest of @state. */
void oracle_assert(struct oracle *o, const struct seen_replica *r, const char *file, const char *broken);
void oracle_compare_copies(struct oracle *o, const struct seen_replica *r, const struct oracle_state *state,
                           const void *restored);
void oracle_check_coordinator(struct oracle *o, struct seen_replica *r, struct shard *shard);
void oracle_check_metadata(struct oracle *o, const struct seen_replica *r, struct cluster *cluster);
void oracle_check_snapshot(struct oracle *o, struct seen_replica *r, const struct group *g, struct cluster *cluster,
                           struct shard *shard);

/* oracle_promises.c: at the end of a turn. */
void oracle_follow_promises(struct oracle *o, struct seen_replica *r, const struct group *g, struct shard *shard);
/* Checks what @fsm of node @i says about the beginning of each epoch. It has applied everything that is committed. */
void oracle_check_epochs(struct oracle *o, const struct seen_group *g, unsigned i, const struct partition_fsm *fsm);
void oracle_answers_free(struct oracle *o);
void oracle_check_version(struct oracle *o, uint64_t group, const struct entry *entry);
void oracle_follow_founding(struct oracle *o, unsigned i, const struct cluster *c);

/* oracle_records.c: offset @offset of @p has record @seq of the stream with number @stream. Returns true if this was
 * not known. */
bool oracle_slot_take(struct oracle *o, struct oracle_part *p, int64_t offset, uint32_t stream, uint32_t seq,
                      uint32_t batch_crc, bool acked);
/* Reads the whole batches from the reader's offset on, and moves the reader to their end. Returns their number. */
uint32_t oracle_read_batches(struct oracle *o, struct oracle_reader *r, const uint8_t *bytes, size_t size);
bool oracle_topic_is_doomed(struct oracle *o, const struct uuid *topic);

/* real_client_oracle.c: a record that the real client has sent. */
struct record;
struct codec_scratch;
bool oracle_real_record(const struct record *record);
void oracle_real_read(struct oracle *o, struct oracle_part *p, const struct record_batch_header *h,
                      const struct record *record);
struct codec_scratch *oracle_real_scratch(struct oracle *o); /* for compressed batches */
void oracle_real_free(struct oracle *o);

void oracle_log_free(struct oracle *o);
void oracle_records_free(struct oracle *o);

#endif
