/* The identity of this data directory: the file `identity`, its copy, and the lock. The file is replaced as a
 * whole and synced at every change. It decides whether a replica may be founded, so peers are told nothing that is not
 * durable here.
 *
 * Uses synchronous file calls: only at start, and for the few steps of a cluster's first start. Hub thread. */
#ifndef CAIRN_CONTROL_IDENTITY_H
#define CAIRN_CONTROL_IDENTITY_H

#include "node/cluster/seed_list.h"
#include "raft/transport/progress.h"

#define IDENTITY_SPARE_BYTES (64u << 10) /* space that is kept for this file */

#define IDENTITY_FILE "identity"
#define IDENTITY_COPY "identity.copy"

struct cluster_log_dir;

struct identity {
    struct env *env;
    char dir[ENV_PATH_MAX];
    struct env_lock *lock;
    /* contents of the file */
    uint32_t node;
    struct uuid disk_id;
    uint32_t shards;
    uint64_t boot;
    bool guarded; /* the directory was made by a program that guards its ports (ports.h) */
    struct seed_list pledge;   /* n 0: no pledge */
    struct uuid cluster_id;    /* nil: not part of a cluster yet */
    struct seed_list founders; /* the list whose hash is the cluster id */
    uint64_t metadata_replica; /* 0: none yet */
    bool founder;
    uint32_t n_wals; /* the logs of the shards from this one on are new, and not recorded yet */
    struct uuid wal_uuids[SHARDS_MAX];
    bool contested; /* it was stopped because another cluster expects it as a member (mismatch.c) */
    int64_t bootstrap_wall_ms; /* 0: it has joined, or is established by now (mismatch.c) */
    struct start_history history;
    bool has_log_dirs;                       /* it uses log.dirs (log_dirs.h) */
    char log_dirs[SHARDS_MAX][ENV_PATH_MAX]; /* with @has_log_dirs: where the log of each shard was last found */
    uint32_t plain_logs; /* with @has_log_dirs: this many logs are from the time without it, and keep their names */
    /* not in the file */
    struct env_lock *log_locks[SHARDS_MAX];
    struct uuid wals_found[SHARDS_MAX];
    uint32_t wals_lost; /* one bit for each shard whose log has lost track of its groups */
};

struct identity_params {
    struct env *env;
    const char *dir; /* created if its parent exists */
    const struct cluster_log_dir *log_dirs; /* must exist */
    uint32_t n_log_dirs;                    /* 0: the logs are in @dir */
    uint32_t node;
    uint32_t shards;
    bool forget_pledge;
    bool always_match; /* identity_check_dirs() also checks a node without log.dirs */
};

/* Lock the directory, read the identity or create one, and count this start. All this is durable when the function
 * returns. Errors, with one line in @errmsg that says what to do: ERR_CONFIG, ERR_BUSY, ERR_CORRUPT, ERR_VERSION,
 * ERR_IO, ... */
int identity_open(struct identity *id, const struct identity_params *params, char *errmsg) MUST_USE;
/* Whether log.dirs fits this node, or a new one. It locks and writes nothing, and leaves a damaged identity, and a node
 * without log.dirs, to identity_open(). Errors: ERR_CONFIG, ERR_NOMEM, with @errmsg, which has @size bytes. */
int identity_check_dirs(const struct identity_params *params, char *errmsg, size_t size) MUST_USE;
/* Check that @params describes the node @id, or a new one if id->boot is 0. Change @id, in memory, to what a start
 * would make of it: its number of shards, and the places of its logs. Errors: ERR_CONFIG, with @errmsg. */
int identity_match(struct identity *id, const struct identity_params *params, char *errmsg, size_t size) MUST_USE;
/* Only read the file @name in id->dir, with id->env. Errors: those of small_file_load(). */
int identity_read(struct identity *id, const char *name) MUST_USE;
int identity_check_starts(const struct identity *id) MUST_USE; /* the same for the file `starts` (starts.c) */
void identity_close(struct identity *id); /* releases the locks */

/* The one of log.dirs, or the data directory, that holds the log of @shard. */
static inline const char *identity_log_dir(const struct identity *id, uint32_t shard)
{
    return id->has_log_dirs ? id->log_dirs[shard] : id->dir;
}

static inline bool identity_formed(const struct identity *id)
{
    return !uuid_is_nil(&id->cluster_id);
}

/* Check the shard logs that were found: new ones are recorded, and the others compared. Errors: ERR_DISK_WIPED a log is
 * not the recorded one, ERR_IO. */
int identity_check_wals(struct identity *id, const struct uuid *uuids, uint32_t n, char *errmsg) MUST_USE;
/* Record the logs that have lost track of their groups as they are now. Until then each start finds them so again. */
int identity_accept_wals(struct identity *id) MUST_USE;

/* Empty logs may take the place of missing ones. From the next write on, they count as logs that have lost track. */
void identity_allow_wals(struct identity *id);

/* The change is durable when each of these functions returns. After a failure nobody knows what is on disk: the node
 * must end (I7). */
/* The others have refused this start, because the disk is an old copy. The next start gets the same number, so peers
 * that only compare the numbers refuse it, too. */
int identity_uncount_start(struct identity *id) MUST_USE;
int identity_write(struct identity *id) MUST_USE; /* as it is in memory */
int identity_write_history(struct identity *id, const struct start_history *history) MUST_USE;
int identity_write_contested(struct identity *id) MUST_USE;
int identity_write_established(struct identity *id) MUST_USE; /* clears @contested and @bootstrap_wall_ms */
int identity_write_pledge(struct identity *id, const struct seed_list *list) MUST_USE;
/* Record the cluster whose id is the hash of @founders. @replica 0: this seed is not among the first five, and gets a
 * metadata replica later. */
int identity_write_formed(struct identity *id, const struct seed_list *founders, uint64_t replica,
                          bool founder) MUST_USE;
int identity_write_replica(struct identity *id, uint64_t replica) MUST_USE;

#endif
