/* The transactional ids of an internal Raft group: which producer has each one, and how far its transaction is. Part of
 * the state machine of that group (consumer_groups.h), which also has the consumer groups. Pure.
 *
 * Here is only what was decided. txn_judge.h decides, on the leader. */
#ifndef CAIRN_FSM_TXNS_H
#define CAIRN_FSM_TXNS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"
#include "proto/native/command.pb-c.h"

#define TXN_ID_MAX 32767                       /* bytes; see also CONSUMER_LONG_IDS_METADATA_VERSION */
#define TXN_PARTITIONS_MAX 20000u              /* per transaction */
#define TXN_GROUPS_MAX 1000u                   /* consumer groups per transaction */
#define TXN_RESERVED_MAX 256u                  /* partitions and groups that an id reserves */
#define TXN_DEFERRED_MAX 20000u                /* markers that an id defers */
#define TXNS_MAX 100000u                       /* ids per coordinator */
#define TXN_EPOCH_MAX 32766                    /* 32767 is left for fencing */
#define TXNS_EVICT_FROM 99000u                 /* with so many ids, finished ones are evicted ... */
#define TXN_EVICT_AFTER_MS 900000              /* ... if they were unused for this long */

/* Stored: do not change the numbers. */
enum txn_state {
    TXN_EMPTY,
    TXN_ONGOING,
    TXN_PREPARE_COMMIT, /* decided: the markers are being written */
    TXN_PREPARE_ABORT,
    TXN_COMPLETE_COMMIT,
    TXN_COMPLETE_ABORT,
    TXN_STATES
};
const char *txn_state_name(enum txn_state state); /* as Kafka spells it */

struct txn_parts {
    uint32_t n_partitions;
    uint32_t n_groups;
    uint64_t *partitions;
    char **groups;
};

/* A marker that its partition still lacks, although the producer may go on (README.md). Stored as five numbers. */
struct txn_deferred {
    int64_t partition;
    int64_t number;
    int64_t producer_id;
    int64_t epoch;
    int64_t commit;
};

struct txn {
    char *id;
    int64_t producer_id;
    int16_t epoch;
    int16_t last_epoch; /* the epoch before, if its producer asked for the present one; -1: none */
    int64_t previous_id; /* the producer id of @last_epoch, if txn_has_rolled() */
    int32_t timeout_ms;
    enum txn_state state;
    int64_t number; /* how many transactions the id has begun; markers carry it */
    /* Its last InitProducerId matched RENEWS_EPOCH in node/kafka/kafka_workarounds.def: the client can ask for a new
     * epoch when an abort is answered with ERR_UNKNOWN_PRODUCER. */
    bool asks_again;
    /* Decided: the next transaction is already open, with the same partitions. Ongoing: it began in this way. */
    bool chained;
    bool marked;        /* never stored; in a copy: it is decided, and all its markers are written */
    int64_t early_ms;   /* never stored; in a copy: it is to be evicted this long before it would expire */
    bool presumed;      /* never stored; in a copy: it is from txn_with_reserved(), and may never have begun */
    bool saves_start;   /* never stored; in a copy: it is open, and only the leader knows that */
    int64_t start_ms;   /* entry time of the beginning */
    int64_t changed_ms; /* by the age of the state machine */
    uint32_t n_partitions;
    uint64_t *partitions; /* group ids */
    uint32_t n_groups;
    char **groups; /* consumer groups that commit offsets */
    /* The leader may have added these parts to the open transaction, or begun the next one with them, without storing
     * that (README.md). Either none, or they include the parts above. Only while it is ongoing or prepares a commit. */
    struct txn_parts reserved;
    uint32_t n_deferred;
    struct txn_deferred *deferred; /* in the order of their numbers */
};
static inline bool txn_has_reserved(const struct txn *t)
{
    return t->reserved.n_partitions + t->reserved.n_groups > 0;
}
static inline bool txn_is_decided(const struct txn *t)
{
    return t->state == TXN_PREPARE_COMMIT || t->state == TXN_PREPARE_ABORT;
}
/* The epochs of its last producer id are used up, and no transaction has begun with the new one. */
static inline bool txn_has_rolled(const struct txn *t)
{
    return t->epoch == 0 && t->last_epoch == TXN_EPOCH_MAX;
}
/* The marker of the decided transaction @t for @partition. */
struct txn_deferred txn_marker(const struct txn *t, uint64_t partition);
/* The first deferred marker of transaction @number, or for @partition. NULL: none. */
const struct txn_deferred *txn_deferred_of(const struct txn *t, int64_t number);
const struct txn_deferred *txn_deferred_for(const struct txn *t, uint64_t partition);
/* The state that follows a decided transaction when its markers are written. Borrows from @t. */
struct txn txn_after_markers(const struct txn *t);
/* The most that an earlier leader can have made of @t, which is not decided: an open transaction with all reserved
 * parts. Borrows from @t. */
struct txn txn_with_reserved(const struct txn *t);
bool txn_has_partition(const struct txn *t, uint64_t group);
bool txn_has_group(const struct txn *t, const char *group);
struct txn *txn_copy(const struct txn *t) MUST_USE; /* NULL: out of memory */
void txn_free(struct txn *t);                       /* a copy; NULL is allowed */

struct txns;
struct txns *txns_new(void);
void txns_free(struct txns *t);
const struct txn *txns_find(const struct txns *t, const char *id); /* NULL: not known. Valid until the next change */
const struct txn *txns_next(const struct txns *t, const struct txn *before); /* NULL begins and ends */
const struct txn *txns_next_open(const struct txns *t, const struct txn *before); /* the same, without idle ids */
/* The id that has @producer_id, had it before its epochs were used up, or defers its markers. NULL: none. */
const struct txn *txns_find_producer(const struct txns *t, int64_t producer_id);
/* Until this age, an id that is not known may have been evicted instead of having expired. 0: none was ever evicted. */
int64_t txns_evicted_until(const struct txns *t);
uint32_t txns_count(const struct txns *t);
uint32_t txns_open(const struct txns *t);   /* how many are ongoing or decided, or defer markers */
uint32_t txns_digest(const struct txns *t); /* does not depend on the order */

/* Apply. Errors: ERR_NOMEM; ERR_MALFORMED. */
int txns_save(struct txns *t, const Cairn__Command__TransactionSave *c, int64_t time_ms, int64_t age_ms) MUST_USE;
void txns_forget(struct txns *t, const char *id);
void txns_note_eviction(struct txns *t, int64_t until_ms);
/* For snapshots: set the two times as they were. */
int txns_restore(struct txns *t, const Cairn__Command__TransactionSave *c, int64_t start_ms,
                 int64_t changed_ms) MUST_USE;
/* Describe @t as a command. Borrows everything. */
void txn_command(const struct txn *t, Cairn__Command__TransactionSave *c);

#endif
