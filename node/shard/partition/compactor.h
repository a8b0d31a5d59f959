/* Runs the passes of compaction (node/fsm/partition/compaction_pass.h) for the partitions of a shard, one after the
 * other. Each step is a read, some work on a worker, and a write. The shard's thread only. */
#ifndef CAIRN_SHARD_COMPACTOR_H
#define CAIRN_SHARD_COMPACTOR_H

#include "raft/group/snapshot/extract.h"

#define COMPACTOR_STEP_BYTES (1u << 20)
#define COMPACTOR_WRITES_MAX 4   /* steps whose writes may be under way */
#define COMPACTOR_RETRY_CHECKS 4 /* a partition whose pass has failed waits for so many of its checks */
#define COMPACTOR_CLEANER_MS 1000 /* a segment that would fill the log waits so long for the cleaner, ... */
#define COMPACTOR_ROOM_MS 5000    /* ... and so long if there is no room at all */
#define COMPACTOR_FREE_BYTES                                                                                           \
    (1 << 20)            /* a partition whose pass is due takes so much more, or a segment, at any speed */
#define COMPACTOR_LEAD 8 /* after that, passes read so many bytes for each byte that such partitions take */

struct partition;
struct shard;

/* Entries of a group. */
struct compactor_range {
    uint64_t begin;
    uint64_t end;
};

struct compactor {
    struct list waiting;         /* struct partition */
    struct list held;            /* struct partition: their producers wait for @credit_bytes */
    int64_t credit_bytes;
    struct partition *largest;   /* of those that are compacted; NULL: none */
    struct partition *largest_in_doubt; /* of those whose settings are not known yet */
    bool has_turn;                      /* see pass_room_take_turn() */
    int64_t written_bytes;       /* by @pass, since its last head */
    int64_t segment_bytes;       /* after so many, it writes a head */
    uint64_t head_ms;            /* when it or an earlier pass last did; 0: not yet */
    bool awaits_head;            /* that is not durable yet */
    struct partition *partition; /* of @pass; NULL: it was closed */
    struct compaction_pass *pass;
    uint64_t ticket;
    uint64_t learn_next;            /* the next entry to learn from */
    struct compactor_range extract; /* what is left to filter: first these, ... */
    struct compactor_range log;     /* ... then these */
    uint64_t singly_end;            /* entries of the extract before it are read one by one: one of them has rotted */
    bool paced;                     /* a round of erasure has caused @pass, so it yields to producers */
    uint64_t step_ms;               /* when the last step of such a pass began; 0: the pause after it has begun too */
    uint64_t applied_ms;            /* when a partition of the shard last applied a batch */
    struct timer pause;
    bool busy;                      /* with @read or @work */
    int status;
    struct wal_read read;
    struct env_work work;
    uint32_t n_kept;          /* the worker puts its results in place of the first entries of @read */
    void (*idle)(void *data); /* compactor_when_idle() */
    void *idle_data;
};

void compactor_init(struct compactor *c);
void compactor_close(struct compactor *c); /* the worker must not be running */
/* Run @idle when the worker has ended, perhaps at once. All partitions and the shard log are closed. */
void compactor_when_idle(struct shard *shard, void (*idle)(void *data), void *data);
void compactor_turn(struct shard *shard);

/* Whether the leader may take a batch of @size bytes now. If not, partition_wake_waiting() follows after a step. So
 * producers cannot outrun compaction. */
bool compactor_admits(struct partition *p, uint32_t size);
/* Its size or its settings may have changed. Producers must leave room for what a pass writes before it frees anything:
 * in a log that is too full for that, no pass could ever free space again. */
void compactor_measure(struct partition *p);
int64_t compactor_copy_bytes(const struct partition *p, int64_t end); /* that, for a pass up to this offset */
int64_t compactor_spare_bytes(const struct partition *p); /* that its log keeps free for it */
void compactor_consider(struct partition *p); /* frees what was deleted; it gets a pass, if one is due */
void compactor_forget(struct partition *p);   /* it is being freed */

#endif
