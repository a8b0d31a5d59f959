/* Fills a replica of a partition from the blocks of a backup (raft/group/import.h), and starts it.
 *
 * Batches that retention had deleted, or that are in the segments of a tiered partition, are not written. They only
 * pass through a scratch state, which then becomes the snapshot with which the log begins. Later snapshots of that
 * state spare the replica from reading its log again when it starts.
 *
 * After the source's entries come those that make the partition this cluster's: a marker for each open transaction, the
 * translation of its ids, the requests to erase keys, and the command that freezes it. They depend only on the backup
 * and on the job, so every founder writes the same. The hub owns all of these structs, and frees them when no op is
 * under way. */
#ifndef CAIRN_SHARD_PARTITION_IMPORT_H
#define CAIRN_SHARD_PARTITION_IMPORT_H

#include "node/fsm/partition/batch_index.h"
#include "node/fsm/partition/erasure.h"
#include "node/fsm/partition/restored.h"
#include "node/shard/restore/block_replay.h"
#include "node/shard/shard.h"
#include "proto/bucket/point.h"
#include "raft/group/import.h"

struct import_pair {
    uint64_t source_group;
    uint64_t group;
};

/* What the imports of one job share. It does not change while ops are under way. */
struct import_job {
    int64_t time_ms; /* of the point */
    uint64_t salt;
    bool drops_queues;
    bool applies_erasures;
    unsigned fill_percent; /* of a shard log that may be in use */
    struct point_commit *commits;
    size_t n_commits;
    struct import_pair *pairs; /* all restored partitions, sorted by import_pair_compare() */
    size_t n_pairs;
};
int import_pair_compare(const void *a, const void *b);

/* The hub fills in @job, @source_group, @skip_before, @log_start, @has_history, @compacts, @later and the first part of
 * @log, and zeroes the rest. */
struct partition_import {
    const struct import_job *job;
    uint64_t source_group;
    int64_t skip_before; /* the batches before this offset need not be written. 0: nothing is skipped any more */
    int64_t log_start;   /* if damage cuts it short: the source has deleted the records before this offset since */
    bool has_history;    /* likewise: its segments reach further, so no batch is written. */
    struct restored_history history; /* ... The hub sets them before the last op */
    int64_t local_start;             /* the offset before which batches were skipped */
    bool compacts;
    struct partition_erasure later;    /* requests to erase keys that its log may lack */
    struct partition_erasure requests; /* those that the source has forgotten; in the end, all */
    struct group_import log;
    struct block_replay replay; /* finds the open transactions, and proves that the entries can be applied */
    struct batch_index index;   /* of the batches that were written */
    bool is_state_partial;      /* the scratch state lacks the values of once.by or an extract, so it is no snapshot */
    uint64_t n_blocks;          /* that were added */
    uint64_t full_until_ms;     /* the next block has no space, and fails at this time; 0: it has not lacked any */
    int error;                  /* later ops fail with it too */
};
void partition_import_close(struct partition_import *import);

/* Done when its writes are durable. Errors: ERR_BUSY this block or an earlier one has to wait for the cleaner, so
 * submit it again later; ERR_NO_SPACE the log is nearly full; ERR_MALFORMED, ERR_CORRUPT, ERR_VERSION, ERR_EXISTS,
 * ERR_NOMEM, ERR_SHUTDOWN. */
struct partition_import_op {
    struct shard_op op;
    struct partition_import *import;
    struct buf *buf;            /* NULL: there are no more blocks, so finish and start the replica */
    const uint8_t *bytes;       /* in @buf */
    Cairn__Bucket__Block block; /* without its hash */
    uint64_t number;            /* of the block in its import, from 0 */
    uint64_t written_bytes;     /* of the block */
    int error;
};
void partition_import_run(struct shard *shard, struct shard_op *op);

#endif
