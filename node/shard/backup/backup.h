/* A shard's part in a backup: it answers the rounds that choose a restore point's indexes, and uploads packs and full
 * copies of the groups that it leads. node/service/backup/README.md describes the whole. */
#ifndef CAIRN_SHARD_BACKUP_H
#define CAIRN_SHARD_BACKUP_H

#include "node/shard/replica.h"
#include "node/shard/shard_bucket.h"

#define BACKUP_PREPARE_MS 1000u /* the longest wait for barriers before the pause */
#define BACKUP_POLL_MS 1000u    /* STEP_UPLOAD is answered after this time, even if the packs are not stored yet */
#define BACKUP_KEEP_INTERVALS 5 /* for how long replicas keep their entries */

/* A question of the metadata leader, from STEP_PREPARE to STEP_UPLOAD. */
struct backup_op {
    struct shard_op op;
    const Cairn__Backup__Ask *ask; /* borrowed until op.done */
    struct bucket_key key;         /* the one that its order names */
    bool has_guarded_port;         /* this node does */
    uint8_t *answer;               /* a packed Answer, which the caller frees. NULL: there is none */
    size_t size;
    struct group_proposal proposal; /* private */
};
void backup_op_run(struct shard *shard, struct shard_op *op);

/* The same op for STEP_SEGMENTS, on the shard of the partition. It disturbs no other question. */
void backup_segments_run(struct shard *shard, struct shard_op *op);
/* Likewise for STEP_LOST. It is done when the placeholder is in the partition's list, or cannot be proposed. */
void backup_lost_run(struct shard *shard, struct shard_op *op);

/* Submit it to each shard about once a second while backups are on, and once more when they are switched off. */
struct backup_tick {
    struct shard_op op;
    uint64_t interval_ms; /* 0: they are off */
    bool is_encrypted;    /* bucket.key is set */
};
void backup_tick_run(struct shard *shard, struct shard_op *op);

/* Add the counters of @bucket, which may be NULL. */
void backup_count_requests(const struct bucket *bucket, Cairn__Native__BackupNode *stats);

extern const struct replica_kind backup_kind; /* it has no replicas, only the hooks of a shard */

#endif
