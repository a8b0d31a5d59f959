/* What a partition's replicas must remove from their logs for the newest round of erasure, and the keys that are to be
 * erased. It is part of the replicated state. node/shard/erase/README.md explains the steps of a round. */
#ifndef CAIRN_FSM_ERASURE_H
#define CAIRN_FSM_ERASURE_H

#include "node/fsm/partition/erase_keys.h"
#include "node/fsm/partition/partition_fsm.h"

struct record;

/* What the leader knows when it learns of a round. */
struct erase_order {
    uint64_t round;       /* it counts only if it is new, or if the topic is no longer compacted */
    uint64_t clean_round; /* all replicas have erased the keys of this round and of earlier ones */
    uint64_t id;          /* random, not 0 */
    int64_t start;        /* the log start; ... */
    uint64_t index;       /* ... no entry after this one has records before it */
    int64_t once_ms;      /* the time of the oldest value that once.by remembers */
    bool compacts;
    bool spares_unmatched; /* keys that match no record set no goal: the round that removes their hashes does */
};

enum erase_state {
    ERASE_UNNUMBERED, /* it has no number, and its records are erased without counting */
    ERASE_UNCOUNTED,  /* passes keep its records, so that the leader can count them */
    ERASE_COUNTED,
    ERASE_COUNTED_COMPACTED, /* the same in a compacted topic, whose tombstones stay and do not count */
    ERASE_RESTORED,          /* a replica serves nobody until it has erased its records, which a backup had */
    ERASE_RESTORED_COMPACTED /* the same, but its tombstones stay */
};

struct erase_request {
    struct erase_keys keys;
    enum erase_state state;
    uint64_t records;
    int64_t end;    /* records from this offset on stay */
    uint64_t round; /* the first one that covers it; 0: none yet */
};

/* Zeroed: no round has reached the partition. */
struct partition_erasure {
    uint64_t round;
    bool compacts;
    /* A clean replica has no entry up to @index. It can always cut its log after the command at @border_index, which
     * was applied at the offset @border. */
    uint64_t index;
    uint64_t border_index;
    int64_t border;
    /* Its extract has no record before @start, each key at most once before @compacted, and no tombstone before
     * @expired. While requests are active, it was made by a pass that knew @id: see erasure_mark(). */
    int64_t start;
    int64_t compacted;
    int64_t expired;
    uint64_t id; /* 0: no snapshot has hashes of keys that were erased */
    /* Values of once.by with numbers below @once_end may be those of deleted records. A clean replica's snapshots have
     * none below @once_floor, and none that is older than @once_ms. */
    uint64_t once_end;
    uint64_t once_floor;
    int64_t once_ms;
    struct erase_request *requests; /* oldest first, so the active ones, which have a round, come first */
    uint32_t n_requests;
    uint32_t n_keys;
    /* Of the requests that a restore has brought: a hash of them all, and their highest end. 0: there are none. */
    uint64_t restored_mark;
    int64_t restored_end;
};

static inline bool erasure_has_active_keys(const struct partition_erasure *e)
{
    return e->n_requests > 0 && e->requests[0].round != 0;
}

const struct partition_erasure *partition_fsm_erasure(const struct partition_fsm *p);
/* NULL: no request with the secret of @keys is pending. */
const struct erase_request *erasure_find(const struct partition_erasure *e, const struct erase_keys *keys);
bool erasure_has_room(const struct partition_erasure *e, const struct erase_keys *keys); /* else the command is void */
/* Whether @record is to be erased, and whether it would be if it were older than all requests. */
bool erasure_covers(const struct partition_erasure *e, const struct record *record);
bool erasure_has_key(const struct partition_erasure *e, const struct record *record);
bool erasure_matches_nothing(const struct partition_fsm *p, const struct erase_request *r); /* on any replica */
/* Whether a pass removes it. */
bool erasure_removes(const struct partition_erasure *e, const struct record *record);
/* Adds it to the records of the uncounted requests, in a copy of the state. */
void erasure_count(struct partition_erasure *e, const struct record *record);
/* The oldest uncounted request that is active, or that began before @due_index. NULL: there is none. */
const struct erase_request *erasure_to_count(const struct partition_erasure *e, uint64_t due_index);
/* What a pass that begins now notes in its extract, and how many of the requests an extract with @mark is free of. */
uint64_t erasure_mark(const struct partition_erasure *e);
uint32_t erasure_n_removed(const struct partition_erasure *e, uint64_t mark);
/* Errors: ERR_NOMEM. Close @to in any case. */
int erasure_copy(struct partition_erasure *to, const struct partition_erasure *from) MUST_USE;
void erasure_close(struct partition_erasure *e);
/* Appends a request with a copy of @hashes, which need not be aligned. Errors: ERR_NOMEM. */
int erasure_add(struct partition_erasure *e, struct erase_request request, const void *hashes) MUST_USE;
/* For a scratch state that replays a backup: it adds the requests that it forgets to @forgotten, which is borrowed. */
void erasure_remember(struct partition_fsm *p, struct partition_erasure *forgotten);

/* The commands. NULL: out of memory. */
struct entry *erasure_round_entry(const struct erase_order *order);
struct entry *erasure_keys_entry(const struct erase_keys *keys);
struct entry *erasure_restored_entry(const struct erase_request *request);   /* with its end and its state */
struct entry *erasure_counts_entry(const struct partition_erasure *counted); /* after erasure_count() */

#endif
