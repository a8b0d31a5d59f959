/* The second half of recovery: rebuild the groups from the log's records. */
#ifndef CAIRN_WAL_REPLAY_H
#define CAIRN_WAL_REPLAY_H

#include "raft/wal/wal_scan.h"

/* Corruption that may have hit entries of a group. Whether it did is decided at the end, when the kept entries are
 * known. */
struct wal_suspicion {
    uint64_t file; /* sequence */
    uint64_t group;
    uint64_t replica;
    uint64_t index_min;
    uint64_t index_max;
    bool all; /* any group may be hit */
};

/* Sequences of files. */
struct wal_sequences {
    uint64_t *items;
    size_t n;
    size_t capacity;
};

struct wal_replay {
    struct wal *wal;
    struct wal_recovery *recovery;
    struct wal_file *file; /* the file whose records are replayed */
    /* @file is a pack, or older than the checkpoint that recovery starts from. Then only entries count, and only those
     * that the groups still have. From the checkpoint on, every record is replayed as it was written. */
    bool old;
    struct wal_suspicion *suspicions;
    size_t n_suspicions;
    size_t suspicions_capacity;
    uint32_t damages; /* corrupt places found in @file */
    bool all_damaged;
    bool keeps_rotten; /* in the flush that is replayed */
    bool holes; /* some entries were found in no file */
    struct wal_sequences dropped;
    struct wal_sequences packed;
    uint64_t entries_max; /* the files have no room for more: a larger count is garbage */
    struct uuid uuid;           /* of the checkpoint */
    struct wal_disk_live *live; /* of the checkpoint */
    uint32_t n_live;
    int status; /* sticky: ERR_NOMEM */
};

/* The group, if entries of this replica and incarnation count. Else NULL. */
struct wal_group *wal_replay_group(struct wal *wal, uint64_t group, uint64_t replica, uint64_t incarnation);
/* Replay an older log file by its table of contents. */
void wal_replay_toc(struct wal_replay *replay, const struct wal_toc_view *toc);
/* Replay the flush that @scan found: a complete one, or a damaged one. */
void wal_replay_flush(struct wal_replay *replay, const struct wal_scan *scan);
void wal_replay_damage(struct wal_replay *replay, const struct wal_scan *scan);
/* Create the groups from the checkpoint that recovery starts from. */
void wal_replay_checkpoint(struct wal_replay *replay, const struct wal_scan *scan);
void wal_replay_file_lost(struct wal_replay *replay);
/* Decide which groups are damaged, and set the state that later records are based on. */
void wal_replay_finish(struct wal_replay *replay);
void wal_replay_close(struct wal_replay *replay);

#endif
