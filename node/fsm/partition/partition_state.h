/* Inside of a partition's state machine, shared by its files. */
#ifndef CAIRN_FSM_PARTITION_STATE_H
#define CAIRN_FSM_PARTITION_STATE_H

#include "node/fsm/partition/epochs.h"
#include "node/fsm/partition/erasure.h"
#include "node/fsm/partition/follow.h"
#include "node/fsm/once/once_state.h"
#include "node/fsm/partition/partition_fsm.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/fsm/partition/producers.h"
#include "node/fsm/partition/refusals.h"
#include "node/fsm/partition/transactions.h"
#include "node/fsm/queue/queue.h"
#include "proto/native/command.pb-c.h"

struct partition_fsm {
    int64_t log_start;
    int64_t high_watermark;
    int64_t bytes;
    int64_t offset_next; /* includes batches in flight */
    int64_t time_ms;     /* of the newest applied entry */
    struct compaction_marks marks;
    struct partition_erasure erasure;
    struct partition_erasure *forgotten; /* see erasure_remember(); NULL on a replica */
    struct tier_state tier;
    struct epochs epochs;
    struct follow_state follow;
    int64_t *promotion_aborted; /* as in FollowState.aborted; only with FOLLOW_OPENED */
    size_t n_promotion_aborted; /* twice the number of transactions */
    enum follow_mode follow_proposed; /* in flight, if it is after follow.mode */
    bool fence_proposed;              /* follow_fence_entry() is in flight */
    struct once_state *once; /* NULL: it never had a rule */
    struct queues queues;
    struct producers *applied;
    /* producers with batches in flight: a copy of their applied state, plus those batches */
    struct producers *inflight;
    struct refusals *refused; /* what this replica refused */
    struct transactions *transactions;
    /* offset; if a producer's newest batch is at or after it, this leader has seen everything that the producer sent
     * since */
    int64_t trusted_from;
    uint64_t undeleted_index; /* see partition_fsm_undeleted() */
    int64_t undeleted_offset; /* the end of the log when this replica learned of it */
};

struct entry *partition_command_entry(const Cairn__Command__PartitionCommand *c); /* NULL: out of memory */

void partition_move_log_start(struct partition_fsm *p, int64_t offset); /* never back, and not beyond the end */
/* partition_tier.c. Errors: ERR_MALFORMED, ERR_NOMEM. */
int partition_apply_stored(struct partition_fsm *p, const Cairn__Command__PartitionStored *c) MUST_USE;
int partition_apply_lost(struct partition_fsm *p, const Cairn__Command__TierSegment *message) MUST_USE;

/* The marks as a message, and back. Errors: ERR_MALFORMED. */
Cairn__Command__PartitionCompact partition_marks_message(const struct compaction_marks *marks);
int partition_take_marks(struct partition_fsm *p, const Cairn__Command__PartitionCompact *m) MUST_USE;

/* erasure.c. The messages borrow from the state. Errors: ERR_MALFORMED, ERR_NOMEM. */
int erasure_apply(struct partition_fsm *p, const Cairn__Command__PartitionErase *c, uint64_t index) MUST_USE;
int erasure_apply_counts(struct partition_erasure *e, const Cairn__Command__PartitionEraseCounts *c) MUST_USE;
int erasure_take_keys(struct partition_fsm *p, const Cairn__Command__PartitionEraseKeys *m, bool is_command) MUST_USE;
Cairn__Command__PartitionErase erasure_message(const struct partition_erasure *e);
Cairn__Command__PartitionEraseKeys erasure_keys_message(const struct erase_request *request);
int erasure_restore(struct partition_fsm *p, const Cairn__Command__PartitionErase *m) MUST_USE;
void erasure_restored(struct partition_erasure *e); /* from a backup */
uint32_t erasure_digest(const struct partition_erasure *e, uint32_t crc);

/* follow.c. Errors: ERR_NOMEM, and ERR_MALFORMED for a snapshot. */
int follow_apply(struct partition_fsm *p, const Cairn__Command__PartitionFollow *c) MUST_USE;
int follow_apply_open(struct partition_fsm *p, const Cairn__Command__PartitionOpen *c, uint64_t term) MUST_USE;
void follow_move_log_start(struct partition_fsm *p);                                      /* after the end has moved */
/* True: the answer is @asked itself, and *end_offset. */
bool follow_epoch_end(const struct partition_fsm *p, uint64_t asked, int64_t *end_offset);
uint32_t follow_digest(const struct partition_fsm *p, uint32_t crc);
Cairn__Command__FollowState follow_message(const struct partition_fsm *p); /* it borrows from @p */
int follow_restore(struct partition_fsm *p, const Cairn__Command__FollowState *m) MUST_USE;

#endif
