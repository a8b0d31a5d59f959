/* A partition's state machine: offsets, leader epochs and producer state, derived from the group's committed entries
 * alone. batch_index.h has the Raft index of each batch. Pure: no clock, no I/O; equal entries give equal states
 * (partition_fsm_digest).
 *
 * Beside the applied state, the leader's replica keeps the batches that it has proposed and not yet applied ("in
 * flight"). New batches are judged against both. The in-flight part is dropped when the leader steps down
 * (partition_fsm_drop_inflight). */
#ifndef CAIRN_FSM_PARTITION_H
#define CAIRN_FSM_PARTITION_H

#include <stdbool.h>
#include <stdint.h>

#include "node/fsm/partition/compaction.h"
#include "node/fsm/snapshot.h"
#include "proto/base/entry.h"
#include "proto/record/record_batch.h"

struct transaction;
struct transactions;
struct aborted_transaction;

#define PARTITION_PRODUCER_BATCHES 5 /* remembered per producer (KIP-98; clients keep at most 5 in flight) */
#define PARTITION_PRODUCER_EXPIRY_MS (24LL * 3600 * 1000) /* the default of producer.id.expiration.ms */
#define PARTITION_COMMAND_VERSION 11                      /* newest command version that this program knows */
/* per partition; beyond it, the producer that was silent longest is forgotten */
#define PARTITION_PRODUCERS_MAX 100000u

#define PARTITION_REFUSALS_MAX 10000u /* per partition: producers whose refused batches a replica remembers */
#define PARTITION_REFUSAL_EXPIRY_MS (3600 * 1000) /* by entry time; longer than any client retries */

struct partition_fsm;
extern const struct fsm_kind partition_fsm_kind;

struct partition_fsm *partition_fsm_new(void);
void partition_fsm_free(struct partition_fsm *p);

/* Apply a committed entry. BATCH changes offsets and producer state, or ends a transaction (a marker). COMMAND moves
 * the log start or begins a transaction. Other kinds change only time and epochs. Errors (the replica must stop):
 * ERR_MALFORMED, ERR_CORRUPT offsets do not continue, ERR_NOMEM, ERR_VERSION the command is newer than this program. */
int partition_fsm_apply(struct partition_fsm *p, const struct entry *entry) MUST_USE;

/* The entries up to the end of a compacted copy are lost. Continue at its @end offset, with @bytes counted as applied. */
void partition_fsm_skip(struct partition_fsm *p, int64_t end, int64_t bytes);
/* Then call this for each aborted transaction whose records that copy still has, in the order of their markers. Errors:
 * ERR_NOMEM. */
int partition_fsm_skip_aborted(struct partition_fsm *p, const struct aborted_transaction *aborted) MUST_USE;

int64_t partition_fsm_log_start(const struct partition_fsm *p);
int64_t partition_fsm_high_watermark(const struct partition_fsm *p); /* one past the last committed record */
/* Readers of committed records stop here: the first offset of the oldest open transaction, else the high watermark. */
int64_t partition_fsm_last_stable(const struct partition_fsm *p);
int64_t partition_fsm_bytes(const struct partition_fsm *p); /* of all batches ever applied, trimmed ones included */
/* List the remembered producers, for people: at most @n_max, those that were silent longest first. Returns how many. */
struct partition_producer {
    int64_t id;
    int16_t epoch;
    int32_t last_sequence;
    int64_t time_ms;
    int64_t transaction_offset; /* where its open transaction begins; -1: it has none */
    int32_t coordinator_epoch;  /* of its last marker; -1: none is known */
};
uint32_t partition_fsm_list_producers(const struct partition_fsm *p, struct partition_producer *out, uint32_t n_max);
/* A checksum over the whole applied state, without the in-flight part. */
uint32_t partition_fsm_digest(const struct partition_fsm *p);
bool partition_fsm_knows_producer(const struct partition_fsm *p, int64_t producer_id); /* batches in flight count */
uint32_t partition_fsm_producers(const struct partition_fsm *p);

/* ---- the leader's judgement ------------------------------------------------------------------------------------- */

enum partition_verdict {
    PARTITION_APPEND,             /* new: stamp @base_offset and propose */
    PARTITION_DUPLICATE,          /* already committed: answer success with @base_offset */
    PARTITION_DUPLICATE_INFLIGHT, /* already proposed: answer when the high watermark passes @base_offset */
    PARTITION_EARLIER_MISSING,    /* an earlier batch must come first; it may have been refused. Retriable */
    /* the producer itself left a gap in its sequence, or began a new epoch with a sequence number above 0 */
    PARTITION_OUT_OF_ORDER,
    PARTITION_FENCED,       /* the batch has an older epoch than the producer's newest one */
    PARTITION_SEQUENCE_USED /* not new, but equal to no remembered batch: it may or may not have been written */
};

/* Judge a validated batch against the applied and in-flight state, and against the remembered refusals. Changes
 * nothing.
 *
 * Clients keep up to 5 batches under way. If one is refused (no leader, not ready, no space), the batches after it
 * still arrive, and find a gap. If the client then gets OUT_OF_ORDER, it raises its epoch and sends again what may
 * already have been written, so records appear twice. Therefore OUT_OF_ORDER is returned only where the producer itself
 * must have caused the gap:
 * - this leader has accepted a batch of the producer during this leadership, and has refused none since; or
 * - the producer got EARLIER_MISSING, and began again with the same batch. Clients resend outstanding batches in order,
 *   oldest first, so the producer has no older batch to send.
 *
 * The second rule also accepts producers that are not known here, because they were forgotten after
 * producer.id.expiration.ms or beyond PARTITION_PRODUCERS_MAX. They may continue at any sequence number, as with
 * Kafka, but only once they have begun again with that batch. If the second batch of a new producer arrives first, the
 * producer gets EARLIER_MISSING and sends its first batch. This needs no clock and no state that outlives a leader:
 * after a change of leaders, a producer has to resend once more.
 *
 * Return OUT_OF_ORDER and FENCED to a producer only after a linearizable check. Healthy producers stop on these errors,
 * so a stale leader must not send them. */
enum partition_verdict partition_fsm_judge(const struct partition_fsm *p, const struct record_batch_header *batch,
                                           int64_t *base_offset);

/* Remember that this replica refused the batch, for any reason, as leader or not: the batches after it will find a gap.
 * Batches without a producer id are ignored. */
void partition_fsm_refused(struct partition_fsm *p, const struct record_batch_header *batch);
/* This replica begins to serve as leader. Batches that it has not accepted itself may have been refused by earlier
 * leaders. */
void partition_fsm_begin_leading(struct partition_fsm *p);
/* The topic was undeleted at the metadata's @index, after another topic had its name (0: never). Producers count their
 * sequence numbers by name, so each of them may continue once like one that was forgotten. Not replicated. */
void partition_fsm_undeleted(struct partition_fsm *p, uint64_t index);

/* The batch, or marker, was proposed to the group at @base_offset. Errors: ERR_NOMEM, nothing was changed. */
int partition_fsm_inflight(struct partition_fsm *p, const struct record_batch_header *batch, int64_t base_offset) MUST_USE;
void partition_fsm_drop_inflight(struct partition_fsm *p);
/* The offset that the next proposed batch gets. */
int64_t partition_fsm_offset_next(const struct partition_fsm *p);

/* Find the newest leader epoch that is not newer than @asked, and the offset after its last record. Errors:
 * ERR_NOT_FOUND @asked is newer than every applied epoch. A partition that follows or has followed (follow.h) accepts
 * any epoch, because it may be the source's. */
int partition_fsm_epoch_end(const struct partition_fsm *p, uint64_t asked, uint64_t *epoch, int64_t *end_offset) MUST_USE;
int64_t partition_fsm_epoch_at(const struct partition_fsm *p, int64_t offset); /* see epochs_at() */

/* ---- transactions (transactions.h) ------------------------------------------------------------------------------- */

/* What the producer has open, with everything in flight. False: nothing. */
bool partition_fsm_transaction(const struct partition_fsm *p, int64_t producer_id, struct transaction *out);
/* Whether a beginning or a marker of the producer is in flight. */
bool partition_fsm_transaction_changes(const struct partition_fsm *p, int64_t producer_id);
const struct transactions *partition_fsm_transactions(const struct partition_fsm *p);
/* Make the command that begins a transaction. The caller proposes it directly before the transaction's first batch, and
 * then calls partition_fsm_began(). NULL: out of memory. */
struct entry *partition_fsm_begin_entry(const struct transaction *begun);
int partition_fsm_began(struct partition_fsm *p, const struct transaction *begun) MUST_USE; /* Errors: ERR_NOMEM */
/* The aborted transactions with records in [@begin, @end); see transactions_find_aborted(). */
int partition_fsm_aborted(const struct partition_fsm *p, int64_t begin, int64_t end, struct aborted_transaction **out,
                          uint32_t *n) MUST_USE;

/* Make a command that moves the log start to @offset; records before it are no longer served. When it is applied, an
 * @offset below the log start changes nothing, and one above the high watermark counts as the high watermark. NULL: out
 * of memory. */
struct entry *partition_fsm_trim_entry(int64_t offset);

/* What groups have not finished (node/fsm/queue), and the command that changes it. NULL: out of memory. */
struct Cairn__Command__QueueCommand;
struct queues *partition_fsm_queues(struct partition_fsm *p);
struct entry *partition_fsm_queue_entry(struct Cairn__Command__QueueCommand *command);

/* The values that once.by remembers (node/fsm/once). */
struct once_rule;
struct once_state *once_state_of(const struct partition_fsm *p); /* NULL: the partition never had a rule */
/* Commands. NULL: out of memory. A rule that names another value, or none, forgets all values and takes @secret. Only
 * the first rule's @unit counts. */
struct entry *once_rule_entry(const struct once_rule *rule, const uint64_t secret[2], uint32_t unit);
struct entry *once_floor_entry(uint64_t floor);

/* How far the partition may be compacted, and the command that changes it. NULL: out of memory. */
const struct compaction_marks *partition_fsm_marks(const struct partition_fsm *p);
struct entry *partition_fsm_compact_entry(const struct compaction_marks *marks);

#endif
