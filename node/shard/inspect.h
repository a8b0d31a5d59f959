/* Checks the records inside producers' batches before they are proposed (proto/record/record_inspect.h). Batches that
 * are small after decompression are checked on the loop. A worker checks the others, so that a batch of 60 KB which
 * decompresses to 60 MB does not delay heartbeats. */
#ifndef CAIRN_SHARD_INSPECT_H
#define CAIRN_SHARD_INSPECT_H

#include "proto/base/list.h"
#include "proto/record/record_inspect.h"
#include "proto/record/record_iter.h"
#include "proto/record/record_recode.h"
#include "raft/env/env.h"

#define INSPECT_INLINE_MAX_BYTES (256u << 10) /* the largest batch that is decompressed on the loop, ... */
#define INSPECT_TURN_MAX_BYTES (1u << 20)     /* ... and the most for all batches of a turn: about 3 ms of gzip */
#define INSPECT_SECOND_MAX_BYTES (64u << 20)  /* ... and for those of a second; the rest is left to workers */
#define INSPECT_WORKERS_MAX 16
#define INSPECT_JOB_MAX_BYTES (8u << 20)      /* decompressed by a worker before it reports; it keeps as much memory */
#define INSPECT_CLIENTS 1024                  /* counters of what clients have used the worker for */
#define INSPECT_PROBES 8                      /* a client's counter is one of so many, from its hash on */
#define INSPECT_COUNT_MAX_BYTES (256u << 20)  /* after so much for all clients together, the counters are halved */

struct inspect;

/* The records for which a batch is refused, in ascending order (KIP-467). A client tells its user that the others only
 * shared their batch, so all are named, up to @max. The owner frees @items. */
struct record_faults {
    struct record_fault {
        int32_t record; /* counted from 0 */
        char text[188];
    } *items;
    uint32_t n;
    uint32_t max;
};
/* Without room or memory, the record is not named. */
void record_faults_add(struct record_faults *faults, int64_t record, const char *text);

/* What a topic demands of each record. All 0: nothing. */
struct record_rules {
    bool needs_key;
    uint32_t size_max_bytes; /* 0: no limit */
    bool checks_time;
    int64_t now_ms;
    int64_t before_max_ms;
    int64_t after_max_ms;
    struct schedule_check *schedule; /* NULL: it is not a schedule topic */
};

/* A further check of well-formed records. It returns 0, or an error with the reason in @text. */
struct record_check {
    int (*run)(struct record_check *check, struct record_iter *records, char *text);
    bool slow; /* only the worker may run it */
};

#define SAMPLED_KEY_BYTES 56
#define HEAVY_KEYS 3 /* that are reported for a partition */

struct sampled_key {
    uint32_t hash; /* of the whole key */
    int32_t size;  /* of the whole key; -1: the record has none */
    uint8_t start[SAMPLED_KEY_BYTES];
};

struct heavy_key {
    struct sampled_key key;
    float share; /* of the bytes that its partition gets */
};

/* How the keys of a batch fit its partition while the topic has held partitions. */
struct key_placement {
    uint32_t partition;
    uint32_t old_count;
    uint32_t new_count; /* 0: the keys are not examined */
    /* results; the hashes are bits 1 << enum once_partitioner */
    bool has_keys;
    uint8_t foreign_hashes; /* they put a key elsewhere with either count */
    uint8_t unfit_hashes;   /* they put a key elsewhere with the new count */
};

/* The caller embeds it, sets @bytes, @batch, @text and @done, and keeps them until @done has run. */
struct inspection {
    const uint8_t *bytes;
    struct record_batch_header batch;
    char *text; /* ERRMSG_SIZE bytes: the reason for an error */
    void (*done)(struct inspection *inspection);
    uint64_t client; /* a hash of its host in the upper half, and of its connection in the lower one */
    int8_t codec; /* the records are to be compressed with it; -1: they stay as they are */
    int32_t codec_level;
    struct record_rules rules;
    struct key_placement placement;
    struct record_check *check;  /* NULL: none */
    struct record_faults faults; /* the caller sets faults.max; the rules and the checks add to it */
    /* Not NULL: a worker runs this in place of all checks, to read stored batches. It sets @error and facts.size. */
    void (*read)(struct inspection *inspection, struct codec_scratch *scratch);
    /* results */
    int error; /* as record_inspect(); ERR_BATCH_TOO_BIG above CODEC_DECOMPRESSED_MAX */
    struct record_facts facts;
    struct buf *recoded; /* the batch with the other codec: the caller's; NULL: it stays as it is */
    uint32_t recoded_size;
    struct sampled_key keys[RECORD_SAMPLES_MAX]; /* struct record_samples */
    uint32_t n_keys;
    /* the inspector's */
    uint32_t seed;
    struct list link;
    size_t opened; /* bytes that the worker has decompressed */
};

struct inspect_worker {
    struct env_work work;
    struct inspect *inspect;
    bool working;
    struct list job; /* inspections that it has; it moves those that are done to @looked */
    struct list looked;
    struct codec_scratch scratch;
    struct codec_scratch output; /* of batches that get another codec */
};

/* Bytes decompressed for a host or a connection. */
struct inspect_usage {
    uint32_t hash;
    uint64_t bytes;
};

/* Each shard has one, for its loop's thread. A free worker takes the batches of the client for whom least was
 * decompressed, so that a few clients with large batches do not delay all others. Inspections may end in any order. */
struct inspect {
    struct env *env;
    struct codec_scratch scratch;
    uint32_t batches;    /* so far; it seeds their samples */
    uint32_t turn_bytes; /* decompressed in this turn */
    uint64_t second_ms;    /* when the present second began */
    uint32_t second_bytes; /* decompressed on the loop since then */
    struct list waiting; /* struct inspection: for the workers, in the order in which they came */
    struct inspect_usage hosts[INSPECT_CLIENTS];
    struct inspect_usage clients[INSPECT_CLIENTS];
    uint64_t counted; /* since the counters were halved */
    struct inspect_worker workers[INSPECT_WORKERS_MAX];
    uint32_t n_workers;
    uint32_t n_working;
    bool stopped;
    struct buf_pool *pool; /* for batches that get another codec */
    void (*idle)(void *data); /* inspect_when_idle() */
    void *idle_data;
};

/* It uses at most @workers threads of the pool at a time, but at least one. */
void inspect_init(struct inspect *i, struct env *env, struct buf_pool *pool, uint32_t workers);
void inspect_close(struct inspect *i); /* no worker may be running */
void inspect_turn_ended(struct inspect *i);

/* True: the results are filled in, and @done is not called. False: @done is called once, later. */
bool inspect_begin(struct inspect *i, struct inspection *inspection) MUST_USE;
void inspect_submit(struct inspect *i, struct inspection *inspection); /* to a worker; @done is called once, later */

/* Batches that no worker has begun to check will end with ERR_SHUTDOWN. Checking them all could take minutes. */
void inspect_stop(struct inspect *i);

/* Run @idle when nothing is under way any more, perhaps at once. Nothing may begin after this call. */
void inspect_when_idle(struct inspect *i, void (*idle)(void *data), void *data);

#endif
