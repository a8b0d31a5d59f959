/* Consumers that are far behind yield to producers. Workers read for them, but the loop, the disk and the network are
 * shared. So while a shard is busy with new records, it reads old ones in small pieces, and delays the answers to keep
 * within a rate: log.replay.bytes.per.second, plus what is written. A slow read shows that the disk or the processor
 * has little to spare, so it counts for more than its bytes. Each reader still gets several times what its partition
 * grows by, so all of them catch up.
 *
 * With REPLAY_AUTO there is a limit only while such reads measurably delay the log's flushes, or the commits of the
 * partitions that the shard leads. The rate then falls, and doubles again while there is no delay, until there is no
 * limit. The shard's thread only. */
#ifndef CAIRN_SHARD_REPLAY_H
#define CAIRN_SHARD_REPLAY_H

#include <stdbool.h>
#include <stdint.h>

#define REPLAY_AUTO UINT64_MAX /* in place of a rate */
#define REPLAY_AUTO_MIN_BYTES_PER_S (32u << 20)

/* How fast a counter grows. It begins zeroed. */
struct replay_rate {
    uint64_t at_ms;
    uint64_t count; /* at that time */
    uint64_t per_s;
};

/* How long an operation takes that reads may delay. */
struct replay_latency {
    uint64_t count;        /* at the begin of the period */
    uint64_t sum_us;       /* likewise */
    uint64_t reference_us; /* the mean of recent periods without old reads, or with the lowest rate; 0: not known */
};

struct replay {
    uint64_t batches; /* that the shard's partitions have applied */
    uint64_t bytes;   /* ... as leaders */
    uint64_t commits;
    uint64_t commit_us; /* their sum */
    struct replay_rate batch_rate;
    struct replay_rate byte_rate;
    uint64_t paid_us; /* what was read so far fits the rate from this time on */
    uint64_t read_ms; /* when old records were read last */
    struct {
        uint64_t begin_ms;
        uint64_t batches; /* at that time */
        bool read;        /* old records were read */
    } period;
    struct replay_latency flush;
    struct replay_latency commit;
    bool delayed;      /* in the last period with reads */
    unsigned halvings; /* of the automatic rate; 0: no limit */
};

struct partition;
struct shard;

/* A replica has applied a batch. @own_bytes: its size if this node has proposed it, otherwise 0. */
void replay_applied(struct shard *shard, uint32_t own_bytes, uint64_t now_ms);
/* A producer's batch was committed @took_us after it was proposed. */
void replay_committed(struct partition *p, uint64_t took_us);
bool replay_has_producers(struct shard *shard); /* they keep it busy */
/* Whether producers keep the shard so busy that the rate is limited now. */
bool replay_is_limited(struct partition *p);
/* How much of @bytes a fetch may read from disk at once. */
uint32_t replay_piece(struct partition *p, uint32_t bytes);
/* It has read @bytes in @took_us. Returns how long its answer should wait. */
uint32_t replay_pause_ms(struct partition *p, uint32_t bytes, uint64_t took_us);

#endif
