/* What the leader of a coordinator keeps in memory. Private to txn_coordinator.c and txn_sweep.c. */
#ifndef CAIRN_SHARD_TXN_LIVE_H
#define CAIRN_SHARD_TXN_LIVE_H

#include <string.h>

#include "node/shard/coordinator/txn_coordinator.h"
#include "node/shard/shard_internal.h"

/* What a leader remembers of a transactional id, or of a producer's offsets for a consumer group. */
struct live {
    struct txn_leader leader;
    int64_t seen_number;  /* the open transaction that was seen ... */
    uint64_t seen_ms;     /* ... since then, ... */
    int64_t inherited_ms; /* ... and how long it had been open by then; -1: not known yet */
    uint64_t writing_ms;  /* when markers were last given to somebody */
    uint64_t used_ms;     /* when its producer was last heard of */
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
    struct list held;      /* struct txn_op: wait for a change of their id */
    struct list savings;   /* struct saving */
    uint64_t age_min;      /* older connections were made before this leadership */
    uint64_t lead_ms;      /* when this leadership began */
    int64_t lead_entry_ms; /* the same in the time of entries */
    uint64_t scanned_ms;   /* when the unused ids were last looked at */
    bool scans_again;      /* that was under another leader, or found more than one sweep takes */
    bool holds_commits;    /* because the shard is paused */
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

struct live *txn_live_of(struct txn_coordinator *c, const char *key); /* NULL: out of memory */
void txn_coordinator_end_holds(struct txn_coordinator *c); /* of the requests that have waited for TXN_HOLD_MS */

#endif
