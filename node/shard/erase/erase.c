/* A shard's part in a round of erasure. */
#include "node/shard/erase/erase.h"

const char *erase_reason_text(enum erase_reason reason)
{
    static const char *const texts[ERASE_REASONS] = {
        [ERASE_NOT_HELD] = "nothing holds it up",
        [ERASE_STOPPED] = "the replica is damaged or unfinished, and has not been replaced yet",
        [ERASE_UNREADABLE] = "corrupt entries have not been repaired yet",
        [ERASE_FULL] = "the log has no room to copy the remaining records",
        [ERASE_FILE_FAILED] = "a file of the log cannot be written or deleted",
        [ERASE_COPY_FAILED] = "copying the remaining records has failed, and will be tried again",
        [ERASE_FROZEN] = "a restore has not finished",
        [ERASE_TRANSACTION] = "a transaction is open",
        [ERASE_MIN_LAG] = "records are younger than min.compaction.lag.ms",
        [ERASE_TOMBSTONES] = "tombstones are younger than delete.retention.ms",
        [ERASE_UPLOADS] = "records are not in the bucket yet",
        [ERASE_UNWANTED] = "the replica was purged or moved, but has not been deleted yet",
        [ERASE_BEHIND] = "the replica is catching up, or has no leader",
        [ERASE_RETENTION] = "waiting for retention, which may make copying unnecessary",
        [ERASE_COPYING] = "the remaining records are being copied",
        [ERASE_CUTTING] = "the log has not been cut yet",
        [ERASE_REPLACING] = "old files are being replaced",
    };

    return reason < ERASE_REASONS ? texts[reason] : "";
}

const struct replica_kind erase_kind = {.id = REPLICA_ERASE};

void erase_poll_run(struct shard *shard, struct shard_op *op)
{
    struct erase_poll *poll = container_of(op, struct erase_poll, op);

    poll->n_held = 1;
    poll->holds[0] = (struct erase_hold){.reason = ERASE_CUTTING};
    shard_op_complete(op);
}

void erase_submit_run(struct shard *shard, struct shard_op *op)
{
    container_of(op, struct erase_submit, op)->error = ERR_VERSION;
    shard_op_complete(op);
}
