/* What a partition remembers of its idempotent producers: each one's epoch and last batches (KIP-98). */
#ifndef CAIRN_FSM_PRODUCERS_H
#define CAIRN_FSM_PRODUCERS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/fsm/partition/transactions.h"
#include "node/fsm/age.h"
#include "node/fsm/partition/partition_fsm.h"

struct producer_batch {
    int32_t first; /* sequence numbers */
    int32_t last;
    int64_t base_offset;
};

struct producers;
struct producer {
    int64_t id;
    int16_t epoch;
    uint8_t n;         /* batches remembered, oldest first; >= 1 */
    /* The first sequence number of this epoch that was seen here. Only nodes up to 0.8.0 use it, which may be
     * given this node's snapshots. */
    int32_t began;
    uint32_t inflight; /* how many of its batches are proposed and not applied (in-flight table only) */
    /* 1 + the coordinator epoch of its last marker; 0: none is known. It is only reported, and is in no digest, because
     * the snapshots of older nodes lack it. */
    uint32_t marker_epoch;
    int64_t time_ms;   /* of its newest batch */
    int64_t heard_ms;  /* when that was, by the table's age */
    struct producer_batch batches[PARTITION_PRODUCER_BATCHES];
    struct producer *older; /* list by the time of the newest batch, for expiry */
    struct producer *newer;
};

enum producer_verdict {
    PRODUCER_NEXT,
    PRODUCER_DUPLICATE,
    PRODUCER_SEQUENCE_USED, /* the batch is behind the newest one, and equals none of those that are remembered */
    PRODUCER_FENCED,
    PRODUCER_GAP
};

/* Sequence numbers run from 0 to 2^31-1 and then begin again. @a is before @b if it is less than half the ring behind
 * @b. */
bool sequence_is_before(int32_t a, int32_t b);

struct producers *producers_new(void);
void producers_free(struct producers *t);
void producers_clear(struct producers *t);
struct producer *producers_find(const struct producers *t, int64_t id);
int producers_copy(struct producers *t, const struct producer *from) MUST_USE;
/* Remember a batch as the newest one of its producer. Errors: ERR_NOMEM. */
int producers_note(struct producers *t, const struct record_batch_header *batch, int64_t base_offset, int64_t time_ms) MUST_USE;
void producers_remove(struct producers *t, struct producer *p);
struct age *producers_age(struct producers *t);
int64_t producers_expiry_ms(const struct producers *t); /* producer.id.expiration.ms */
int64_t producers_step_max_ms(const struct producers *t); /* the most that one entry adds to the age */
void producers_set_expiry(struct producers *t, int64_t expiry_ms);
/* Call it for each applied entry, before its batch is noted. @entry_ms is the entry's time (node/fsm/age.h). */
void producers_advance(struct producers *t, int64_t entry_ms);
struct producers *partition_fsm_producer_table(const struct partition_fsm *p); /* the applied one */
/* Make the command PartitionProducerAge. NULL: out of memory. */
struct entry *producers_age_entry(int64_t expiry_ms, int64_t age_ms, int64_t end);
/* Forget producers that were silent for longer than their expiry. If more than @count_max are left, forget those that
 * were silent longest. Those with an @open transaction stay, or a retry would write its batch twice. */
void producers_expire(struct producers *t, uint32_t count_max, const struct transactions *open);
/* The producer that was silent longest; follow ->newer for the others. NULL: there is none. */
const struct producer *producers_oldest(const struct producers *t);
uint32_t producers_count(const struct producers *t);
uint32_t producers_digest(const struct producers *t, uint32_t crc); /* does not depend on the table's order */

/* Judge a batch against what is remembered. With DUPLICATE, *base_offset is that of the original batch. */
enum producer_verdict producer_judge(const struct producer *p, const struct record_batch_header *batch,
                                     int64_t *base_offset);

#endif
