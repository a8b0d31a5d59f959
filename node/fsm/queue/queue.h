/* What one group has not finished in one partition. It is part of the partition's state machine. README.md explains the
 * rules. */
#ifndef CAIRN_FSM_QUEUE_H
#define CAIRN_FSM_QUEUE_H

#include "node/fsm/snapshot.h"
#include "proto/base/list.h"
#include "proto/native/command.pb-c.h"

#define QUEUE_NAME_SIZE 250      /* of a group or a topic, with its NUL */
#define QUEUE_REASON_MAX 1024    /* bytes; longer reasons are cut */
#define QUEUE_ITEMS_MAX 1000000u /* unfinished records, whatever the configs say */
#define QUEUES_MAX 256u          /* share groups in a partition */
#define QUEUE_RETRY_SUFFIX ".retry"
#define QUEUE_FAILED_SUFFIX ".failed"
#define QUEUE_RESERVATIONS_MAX 1024u
#define QUEUE_KEY_ALL 1 /* in place of a key's hash: it stands for every record of the partition */
#define QUEUE_REMEMBERED_MAX 100000u
#define QUEUE_REMEMBERED_MS (7LL * 24 * 3600 * 1000)

/* The numbers of these two are stored. */
enum queue_kind {
    QUEUE_SHARE,     /* members take the records */
    QUEUE_FAILED,    /* GROUP.failed: the node takes them when they are due */
    QUEUE_DEAD,      /* dead letters: an operator takes them */
    QUEUE_SCHEDULED, /* a schedule topic: it holds only the delivery under way (node/shard/schedule) */
    QUEUE_RETIRED    /* GROUP.retry: it has no items, and @next is how far the group had read when it was deleted */
};
enum queue_state {
    QUEUE_READY,
    QUEUE_DONE,
    QUEUE_LOST,       /* in commands only: done, because the log no longer has it */
    QUEUE_LEAVING,    /* it waits for a move: to the dead letters, or back from them */
    QUEUE_MOVING,     /* part of the move that is under way */
    QUEUE_REMEMBERED, /* a report of a failure that has moved on, or that only repeats an earlier one */
    /* The rest is stored as QUEUE_READY. */
    QUEUE_BEHIND,   /* an earlier record of its key is open */
    QUEUE_RELEASED, /* it has a delay, and no leader on this node has looked at the clock for it */
    QUEUE_DELAYED,
    QUEUE_LOCKED,
    QUEUE_CHANGING, /* the leader has proposed its next state */
    QUEUE_STATES
};
static inline bool queue_is_open(enum queue_state state)
{
    return state == QUEUE_READY || state >= QUEUE_BEHIND;
}

struct queue_item {
    int64_t offset;
    uint64_t key;     /* a hash; 0: it waits for no other record. In GROUP.failed it identifies the failure */
    int64_t first_ms; /* wall time of the first failure, and of the last one */
    int64_t last_ms;
    uint32_t delay_ms; /* it is due so long after the last failure */
    uint32_t attempts; /* that have failed */
    char *reason;      /* while it leaves or moves; may be NULL */
    uint64_t lock;     /* the id of its stored lock; 0: it has none. Only an open record that is not behind has one */
    uint32_t crashes;  /* how many members with a stored lock went away with it, since one last released it */
    /* For how long later leaders have kept that lock without a renewal. No command depends on it, so digests leave it
     * out. */
    uint16_t inherited_s;
    /* not replicated */
    bool begun;        /* the holder may be working on it, so the loss of the lock costs an attempt */
    bool has_reserved; /* in GROUP.retry: its original partition has reserved its key, and no member works on that */
    uint32_t follower; /* index of the next record of its key; 0: none */
    union {
        uint32_t holder;     /* of the lock; 0: an earlier leader gave it, and the member has not renewed it here */
        uint32_t topic_hash; /* nobody locks a dead letter; see MatchRequest for this and @record_hash */
    };
    union {
        uint64_t until_ms;    /* when the lock or the delay ends, by the leader's monotonic clock */
        uint64_t record_hash; /* of a dead letter; 0: this leader has not read it */
    };
};

/* No record of @key is handed out until a redriven letter is finished (node/shard/queue/queue_reserve.c). */
struct queue_reservation {
    uint64_t key;
    uint64_t source; /* the letter's partition of GROUP.retry, as a Raft group */
    uint64_t epoch;  /* of the queue there */
    int64_t offset;
};

struct queue {
    struct list link;
    char group[QUEUE_NAME_SIZE];
    char topic[QUEUE_NAME_SIZE];
    uint32_t partition;
    enum queue_kind kind;
    uint64_t epoch; /* rises with a reset; no two queues of a partition have the same */
    int64_t began_ms; /* 0: it was never reset, so @epoch tells; see queue_began_ms() */
    int64_t next;   /* records before it are items, or finished */
    bool imported;  /* a mirror has set @next, and no record was admitted since. So it may set it again */
    bool external;  /* it has dead letters that the application writes itself */
    uint64_t lost;
    uint64_t dead;
    uint64_t dropped;           /* given up by a share group that has no dead-letter topic */
    uint64_t acknowledged_lost; /* how many of these an operator has seen */
    uint64_t acknowledged_dropped;
    uint64_t rejected; /* of the dropped records that are not acknowledged, members have rejected so many */
    uint64_t move;   /* number of the move that is under way; 0: none */
    uint64_t target; /* its Raft group */
    uint64_t move_source; /* not 0: it began before a restore, and its target knows it by this; see queue_move_source() */
    bool buries;     /* it goes to the dead letters */
    /* By offset. Finished items stay for a while. Indexes are valid until the next apply. */
    struct queue_item *items;
    uint8_t *states; /* enum queue_state of each item; apart, so that memchr() finds the next one */
    uint32_t *keys;  /* open addressing, 2 * @capacity slots: 1 + the index of the newest item with a key */
    uint32_t n;
    uint32_t capacity;
    uint32_t first; /* no unfinished item is before it */
    uint32_t counts[QUEUE_STATES];
    struct queue_reservation *reservations; /* oldest first */
    uint32_t n_reservations;
    struct queue_desk *desk; /* the leader's; the state machine never looks at it */
};

/* ---- queue.c: one queue ------------------------------------------------------------------------------------------ */

bool queue_is_retry_topic(const char *group, const char *topic); /* by its name */
void queue_free(struct queue *q);
/* These three return q->n if there is no such item. */
uint32_t queue_seek(const struct queue *q, int64_t offset); /* the first item at @offset or after it */
uint32_t queue_next(const struct queue *q, enum queue_state state, uint32_t from);
uint32_t queue_find_key(const struct queue *q, uint64_t key); /* the newest item with @key, unless that is done */
#define queue_for_each(i, q, state)                                                                                    \
    for (uint32_t i = queue_next(q, state, 0); i < (q)->n; i = queue_next(q, state, i + 1))
/* The leader may change an item from one open state to another. */
void queue_set(struct queue *q, uint32_t i, enum queue_state state);
void queue_set_all(struct queue *q, enum queue_state from, enum queue_state to);
uint32_t queue_unfinished(const struct queue *q);
int64_t queue_start(const struct queue *q); /* all records before it are finished */
int64_t queue_began_ms(const struct queue *q); /* entry time at which the group began to read the partition */
/* The index of the one for the same letter as @r, or q->n_reservations. */
uint32_t queue_find_reservation(const struct queue *q, const struct queue_reservation *r);
/* For queues.c. Errors: ERR_MALFORMED, ERR_NOMEM. */
int queue_apply(struct queue *q, const Cairn__Command__QueueCommand *c, int64_t time_ms) MUST_USE;

/* ---- queues.c: all queues of a partition, and the moves that have arrived in it ---------------------------------- */

/* All zero at first, then queues_init(). */
struct queues {
    struct list all; /* struct queue, oldest first */
    uint32_t n;
    uint64_t serial; /* the last epoch, or number of a move */
    struct queue_source *sources;
    struct queue_arrival {
        uint64_t source, number, term, crc;
    } announced; /* number 0: none */
};
#define queues_for_each(q, set) for (struct queue *q = queues_after(set, NULL); q != NULL; q = queues_after(set, q))

void queues_init(struct queues *set);
void queues_close(struct queues *set);
struct queue *queues_after(const struct queues *set, const struct queue *q); /* NULL begins and ends */
struct queue *queues_find(const struct queues *set, const char *group, enum queue_kind kind);
/* The id under which the target remembers the move of @q, a queue in the partition with Raft group @from. */
uint64_t queue_move_source(const struct queue *q, uint64_t from);
/* Changes the ids of all sources by an exclusive or. Errors: ERR_NOMEM. */
int queues_salt_sources(struct queues *set, uint64_t salt) MUST_USE;
bool queues_have_arrived(const struct queues *set, uint64_t source, uint64_t number);
/* Apply a command, or an item of a snapshot (@time_ms 0). Errors: ERR_MALFORMED, ERR_NOMEM. */
int queues_apply(struct queues *set, const Cairn__Command__QueueCommand *c, int64_t time_ms,
                 int64_t high_watermark) MUST_USE;
/* Call it for each batch: it may be the one that was announced. Errors: ERR_NOMEM. */
int queues_apply_batch(struct queues *set, const struct entry *entry) MUST_USE;
uint32_t queues_digest(const struct queues *set, uint32_t crc);
/* Encode the next item, if there is one. Uses s->at, s->inner and s->i, which are zero at first, and again when *@done.
 * Errors: ERR_NOMEM. */
int queues_encode(const struct queues *set, struct snapshot *s, bool *done) MUST_USE;

/* ---- queue_change.c: making a command ---------------------------------------------------------------------------- */

struct queue_change {
    Cairn__Command__QueueCommand command;
    size_t capacity;
    int64_t end; /* of the last run */
    bool failed; /* out of memory */
};
void queue_change_init(struct queue_change *c, const char *group, enum queue_kind kind); /* borrows @group */
void queue_change_close(struct queue_change *c);
/* The record gets @state and the replicated fields of @item. Offsets must rise. Borrows the reason. */
void queue_change_add(struct queue_change *c, const struct queue_item *item, enum queue_state state);
/* The same for a record of which only the state changes. */
void queue_change_mark(struct queue_change *c, int64_t offset, enum queue_state state);
void queue_change_reserve(struct queue_change *c, const struct queue_reservation *r, bool ends);
/* The command was proposed: its open items are QUEUE_CHANGING, unless it only locks them. */
void queue_change_proposed(const struct queue_change *c, struct queue *q);

#endif
