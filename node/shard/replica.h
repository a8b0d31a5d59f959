/* A replica of a Raft group on its shard, from founding to deletion. This is the same for every kind of state machine.
 * What differs is in one table per kind, struct replica_kind; tables.c lists the kinds.
 *
 * The hub submits requests as struct shard_op, by group id. Everything else runs on the shard's thread. */
#ifndef CAIRN_SHARD_REPLICA_H
#define CAIRN_SHARD_REPLICA_H

#include "node/fsm/snapshot.h"
#include "node/shard/shard.h"
#include "node/shard/state_copy.h"
#include "raft/group/election/force.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

struct replica_force;
struct shard_stats;

/* At the end of a turn, waiting requests continue in this order of kinds. */
enum replica_kind_id {
    REPLICA_PARTITION,
    REPLICA_COORDINATOR,
    REPLICA_BACKUP, /* from here on, they have no replicas */
    REPLICA_TIER,
    REPLICA_ERASE,
    REPLICA_KINDS
};

/* The struct of each kind embeds it. */
struct replica {
    const struct replica_kind *kind;
    void *fsm; /* the state machine, of the kind kind->fsm */
    struct shard *shard;
    struct group *group;
    uint64_t id;         /* group id */
    uint64_t replica_id; /* in that group */
    bool leading;
    bool ready;        /* leads and may serve */
    bool failed;       /* stopped for good */
    bool awaits_resume; /* it has put off work because shard.paused is set, and is woken when that ends */
    uint64_t term;     /* of the newest leadership */
    struct state_copy copy; /* for snapshots */
    struct list dirty; /* link in the shard's list: kind->wake() runs at the end of the turn */
    UT_hash_handle hh;
};

struct replica_leadership {
    bool leading;
    bool ready;
    uint64_t term;
};

struct replica_kind {
    enum replica_kind_id id;
    const struct fsm_kind *fsm; /* applies entries, encodes and restores the state */
    uint8_t wal_writer;    /* struct group_params */
    bool reads_log; /* it reads entries again, and tells with group_trim() which ones it does not need */
    /* A replica with an empty state. NULL: out of memory. */
    struct replica *(*new)(struct shard *shard);
    /* The group was closed or deleted before, so all proposals and barriers have ended. */
    void (*free)(struct replica *r);
    /* Apply a committed entry. If this replica proposed it, @own is the proposal, which ends with status 0 directly
     * after this call: store the state machine's reply with it. Otherwise @own is NULL. An error stops the replica. */
    int (*apply)(struct replica *r, const struct entry *entry, struct group_proposal *own);
    /* @fsm was restored from a snapshot, and may replace the present state. May be NULL. */
    int (*restoring)(struct replica *r, const void *fsm);
    /* @r->fsm is another state, restored from a snapshot: the one before it is the kind's to free. The replica does not
     * lead. It did not see the commands between the two states. */
    void (*restored)(struct replica *r);
    /* For kinds that read the log: what a start needs to know of the entries before a snapshot (group.h). */
    int (*outline)(struct replica *r, uint64_t after);
    int (*outlined)(struct replica *r, uint64_t index, const uint8_t *bytes, size_t size);
    int (*extracted)(struct replica *r);
    /* For the same kinds: what a follower whose log is full may free (group.h). */
    int64_t (*start)(struct replica *r);
    void (*forget)(struct replica *r, int64_t start);
    int (*merge_begin)(struct replica *r, const struct group_extract *source, uint64_t *position);
    int (*merge)(struct replica *r, uint64_t ticket, const struct entry *entry);
    /* For the same kinds: the replica is being recovered, and its log ends before its extract. Make @r->fsm a state in
     * which the extract's records are committed. Nothing else will be applied to it. */
    void (*skip_to_extract)(struct replica *r);
    /* Before that. False: it has to read first, and then runs or completes the op of @f itself. */
    bool (*prepare_skip)(struct replica *r, struct replica_force *f);
    /* The leadership changed from @before to what is in @r now. Also called when the replica fails, is closed or is
     * deleted. */
    void (*leadership)(struct replica *r, const struct replica_leadership *before);
    /* Continue waiting requests: runs at the end of a turn in which replica_mark_dirty() was called. */
    void (*wake)(struct replica *r);
    /* The replica is being closed or deleted: end its waiting requests with @error. Proposals and barriers end with the
     * group. */
    void (*end_waiting)(struct replica *r, int error);
    /* The node has crashed (simulation): free what callbacks would have freed, without calling any. */
    void (*abandon)(struct replica *r);

    /* The rest may be NULL. */
    void (*forced)(struct replica *r, bool salvages); /* it goes on as the only member: struct replica_force */
    bool (*keeps_leadership)(struct replica *r); /* for a limited time, a change of leader would delay its clients */
    void (*count)(struct replica *r, struct shard_stats *stats);
    /* What all replicas of the kind on one shard share is in shard.of_kind. These run in this order. */
    int (*shard_new)(struct shard *shard);   /* Errors: ERR_NOMEM */
    void (*shard_start)(struct shard *shard); /* before the replicas are resumed */
    void (*shard_turn)(struct shard *shard);
    void (*shard_stop)(struct shard *shard, bool crashed); /* before they are closed. @crashed: call no callbacks */
    /* The log is closed. Run @idle when no worker is busy for the kind, perhaps at once. */
    void (*shard_when_idle)(struct shard *shard, void (*idle)(void *data), void *data);
    void (*shard_free)(struct shard *shard); /* also if shard_new() has failed or has not run */
};

extern const struct replica_kind *const replica_kinds[REPLICA_KINDS]; /* tables.c */

/* NULL: this shard has no replica of @group, or one of another kind. @kind may be NULL: any. */
struct replica *replica_find(struct shard *shard, uint64_t group, const struct replica_kind *kind);
void replica_mark_dirty(struct replica *r);
/* Start a replica that was just written to the shard log. Errors: those of group_resume(), ERR_SHUTDOWN. */
int replica_resume(struct shard *shard, uint64_t group, uint64_t replica) MUST_USE;

/* ---- for shard.c ------------------------------------------------------------------------------------------------ */

/* Resume every replica that the shard log knows. */
int replica_resume_all(struct shard *shard) MUST_USE;
uint32_t replica_count_unresumed(struct shard *shard); /* because they are damaged */
void replica_wake_dirty(struct shard *shard);
/* End all requests with ERR_SHUTDOWN and close the groups. */
void replica_close_all(struct shard *shard);
/* The node has crashed (simulation): after group_host_abandon(), which still looks at proposals. Requests are not
 * touched. */
void replica_abandon_all(struct shard *shard);

/* ---- requests --------------------------------------------------------------------------------------------------- */

/* Create a replica: found its group, or join the group without data. Replicas that the shard log knows were resumed at
 * start. Errors: those of group_found() and group_join(). */
struct replica_open {
    struct shard_op op;
    uint64_t group;
    uint64_t replica;
    bool founder;
    bool preferred;
    struct core_config founders; /* founding only */
    int error;
};
void replica_open_run(struct shard *shard, struct shard_op *op);

/* Delete a replica with its records, also if it was not resumed because they are damaged. Waiting requests end with
 * ERR_UNKNOWN_TOPIC. Done when the tombstone is durable. Errors: ERR_NOT_FOUND. */
struct replica_delete {
    struct shard_op op;
    uint64_t group;
    int error;
    struct wal_write write;
};
void replica_delete_run(struct shard *shard, struct shard_op *op);

/* Go on as the only member of the group, also with a damaged replica. Errors: those of group_force_check() and
 * group_resume(), ERR_SHUTDOWN. */
struct replica_force {
    struct shard_op op;
    struct group_force force;
    bool salvages; /* also give up compacted records that have rotted */
    int error;
    struct wal_read read; /* the shard's */
};
void replica_force_run(struct shard *shard, struct shard_op *op);

enum transfer_urgency {
    TRANSFER_NOW,
    TRANSFER_IF_LEVEL,     /* only if the successor is level */
    TRANSFER_IF_CONVENIENT /* and only if the kind's keeps_leadership() is false */
};

/* Hand leadership to @node (0: to the member whose log is longest). */
struct replica_transfer {
    struct shard_op op;
    uint64_t group;
    uint32_t node;
    uint64_t replica; /* not 0: only if this one is a voter, and not just its predecessor on @node */
    enum transfer_urgency urgency;
    int error;
};
void replica_transfer_run(struct shard *shard, struct shard_op *op);

/* Lists the replicas in the shard log that were not deleted, except that of the metadata group. Submit it to each
 * shard. The caller frees the array. Errors: ERR_NOMEM. */
struct replica_found {
    uint64_t group;
    uint64_t replica;
    bool damaged; /* it was not resumed, and will never vote again */
    bool unfinished; /* it was not resumed, because its import was interrupted */
};
struct replica_list {
    struct shard_op op;
    int error;
    struct replica_found *found;
    size_t n;
    size_t capacity;
};
void replica_list_run(struct shard *shard, struct shard_op *op);

#endif
