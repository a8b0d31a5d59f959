/* Decides whether the shard's log has room for new records. Logs a line when it is nearly full, full, or has room
 * again. The logs of one directory share their space, so each is as full as its directory. */
#ifndef CAIRN_SHARD_LOG_SPACE_H
#define CAIRN_SHARD_LOG_SPACE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/shard/shard.h"
#include "proto/base/err.h"
#include "raft/wal/wal_account.h"
#include "raft/wal/wal_budget.h"

struct shard;

enum log_space_state { LOG_SPACE_ENOUGH, LOG_SPACE_LOW, LOG_SPACE_FULL };

#define LOG_GROWTH_SAMPLES 1440      /* the rate at which the log grows is that of the last day */
#define LOG_GROWTH_STEP_MS 60000     /* from sample to sample */
#define LOG_GROWTH_LEAST_MS 600000   /* a shorter time tells no rate */
#define LOG_GROWTH_LEAST_PART 100    /* growth by less than this part of the limit is noise */
#define LOG_FULL_IN_MAX_S 315360000u /* ten years: the log does not grow, or its rate is not known yet */

/* The size of the live data in the directory, minute by minute. */
struct log_growth {
    uint64_t time_ms[LOG_GROWTH_SAMPLES];
    uint64_t bytes[LOG_GROWTH_SAMPLES];
    uint32_t n; /* samples ever taken */
};

#define LOG_WAIT_MAX_MS 10000    /* a producer waits so long for the cleaner; then it is better off with another leader */
#define LOG_WAIT_REPORT_MS 60000 /* a wait is reported for so long */
#define LOG_FULL_LEAST_MS 5000   /* a log that has gained little room counts as full for so long, and leads nothing */

/* New records that did not fit. */
struct log_wait {
    uint64_t bytes;    /* of their largest batch; no other is admitted until it fits. 0: there are none */
    uint64_t since_ms; /* since when they wait for the cleaner; 0: they do not */
    uint64_t held_ms;  /* when a batch last had to wait; 0: never */
    uint64_t full_ms;  /* when the last were refused, or would have been */
};

/* What the shards whose logs are in one directory share. */
struct log_directory {
    struct wal_budget budget;
    bool is_auto; /* its limit follows the size of its file system */
    _Atomic uint32_t tiered_replicas;
    _Atomic bool is_rewriting;            /* a shard has taken its turn: partition/pass_room.h */
    _Atomic uint64_t compacting_until_ms; /* a pass runs, or the cleaner is about to free what it has replaced */
};

struct wal_budget *log_space_budget(struct shard *shard); /* any thread */
/* Tells the hub if shard->disk.is_still or the space has changed whether this shard may lead. */
void log_space_tell(struct shard *shard);
/* Log a line if the state has changed. Each turn. */
void log_space_turn(struct shard *shard);
/* In how many seconds the log is full, if its live data goes on growing as it did. At most LOG_FULL_IN_MAX_S. */
uint64_t log_space_full_in_s(const struct shard *shard, const struct wal_space *space);
/* Whether a new batch of @bytes should wait for the cleaner. A full log refuses it instead. */
bool log_space_awaits_cleaner(struct shard *shard, uint32_t bytes);
bool log_space_refuses(struct shard *shard);
/* Reserve its space. Errors: ERR_NO_SPACE with @text (ERRMSG_SIZE), which says what to do; it counts as a refusal. */
int log_space_reserve(struct shard *shard, uint32_t bytes, char *text) MUST_USE;
bool log_space_is_below(const struct shard *shard, unsigned level); /* the live data is, in percent */
/* Whether mirrors may append. They leave room for the other topics. */
bool log_space_accepts_copies(const struct shard *shard);

#endif
