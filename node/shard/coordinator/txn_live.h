/* What the leader of a coordinator keeps in memory. Private to txn_coordinator.c and txn_sweep.c. */
#ifndef CAIRN_SHARD_TXN_LIVE_H
#define CAIRN_SHARD_TXN_LIVE_H

#include <string.h>

#include "node/shard/coordinator/txn_coordinator.h"
#include "node/shard/shard_internal.h"
#include "proto/base/mutant.h"

/* What a leader remembers of a transactional id, or of a producer's offsets for a consumer group. */
struct live {
    uint64_t age;        /* of the newest connection that was heard of */
    bool busy;           /* a proposal is under way */
    int64_t seen_number; /* the open transaction that was seen ... */
    uint64_t seen_ms;    /* ... since then; its timeout begins here */
    uint64_t writing_ms; /* when the markers were given to somebody; 0: not yet */
    int64_t marked;      /* the number of the last transaction whose markers are all written */
    int64_t first_own;   /* the first transaction that this leader saw begin; 0: none */
    uint64_t used_ms;    /* when its producer was last heard of */
    /* Reserved parts (node/fsm/txn/README.md) */
    bool exact;           /* no earlier leader can have added parts that this one does not know */
    struct txn *unsaved;  /* the open transaction, if it has parts that are stored only as reserved ones */
    uint64_t decided_ms;  /* when this leader last stored a decision */
    bool prompt;          /* the next transaction began within TXN_LINGER_MS of that */
    uint64_t probe_at_ms; /* when to look again for a transaction that is only presumed */
    struct txn_offsets_guard offsets;
    UT_hash_handle hh;
    char key[];
};

struct txn_coordinator {
    struct replica *replica;
    struct live *table;
    struct list held;    /* struct txn_op: wait for a change of their id */
    struct list savings; /* struct saving */
    uint64_t age_min;    /* older connections were made before this leadership */
    uint64_t lead_ms;    /* when this leadership began */
    uint64_t scanned_ms; /* when the unused ids were last looked at, ... */
    bool scans_again;    /* ... and that found more than one sweep takes */
    bool holds_commits;  /* because the shard is paused */
};

static inline uint64_t now_ms(const struct txn_coordinator *c)
{
    return env_now_ms(c->replica->shard->env);
}

static inline const struct txns *txns_of(const struct txn_coordinator *c)
{
    return consumer_groups_txns(c->replica->fsm);
}

static inline struct live *find_live(const struct txn_coordinator *c, const char *key)
{
    struct live *l;
    HASH_FIND(hh, c->table, key, strlen(key), l);
    return l;
}

/* A transaction is over when its markers are written. Storing that would cost the next one a round of syncs, so its
 * first change does it, or the next sweep. If this leader dies before, the next one sends the markers again. */
static inline bool is_marked(const struct txn_coordinator *c, const struct txn *txn)
{
    const struct live *l = txn != NULL && txn_is_decided(txn) ? find_live(c, txn->id) : NULL;
    return l != NULL && (l->marked == txn->number || txn_deferred_of(txn, txn->number) != NULL);
}

/* Whether an earlier leader may have used the reserved parts without this one's knowledge. */
static inline bool is_inherited(const struct txn_coordinator *c, const struct txn *txn)
{
    const struct live *l = txn_has_reserved(txn) ? find_live(c, txn->id) : NULL;
    return txn_has_reserved(txn) && (l == NULL || !l->exact) && !MUTANT(RESERVED_FORGOTTEN);
}

struct live *txn_live_of(struct txn_coordinator *c, const char *key); /* NULL: out of memory */
/* The state when the markers of @stored are written, if it has any. */
struct txn txn_state_after(const struct txn_coordinator *c, const struct txn *stored, bool presumes);
void txn_coordinator_end_holds(struct txn_coordinator *c); /* of the requests that have waited for TXN_HOLD_MS */

#endif
