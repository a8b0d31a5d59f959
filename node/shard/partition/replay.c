#include "node/shard/partition/replay.h"

#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"

#define SAMPLE_MS 200
#define BUSY_ENTRIES_PER_S 100
#define PIECE_BYTES (256u << 10) /* or what the partition grows by in a second */
#define PAUSE_MAX_US 500000
#define FAST_BYTES_PER_US 500 /* a read counts as what a disk of this speed gives in its time, */
#define SLOW_FACTOR_MAX 4     /* but at most so many times its bytes */
#define CATCH_UP 4 /* pauses let each reader be so many times as fast as its partition grows */
#define PERIOD_MS 100
#define PERIOD_COMMITS_MIN 10
#define TOLERATED_PERCENT 10 /* by so much reads may lengthen a commit, */
#define TOLERATED_US 2000    /* and by so much more */
#define DOUBLINGS_UNLIMITED 5

void replay_committed(struct partition *p, uint64_t took_us)
{
    struct replay *r = &shard_partitions(p->replica.shard)->replay;
    uint64_t now_ms = env_now_ms(p->replica.shard->env);

    r->period.commits++;
    r->period.commit_us += took_us;
    if (now_ms < r->period.begin_ms + PERIOD_MS || r->period.commits < PERIOD_COMMITS_MIN) {
        return;
    }
    uint64_t mean_us = r->period.commit_us / r->period.commits;
    if (!r->period.read) {
        r->undisturbed_us = (3 * r->undisturbed_us + mean_us) / 4;
        r->doublings -= r->doublings > 0;
    } else if (mean_us <= r->undisturbed_us * (100 + TOLERATED_PERCENT) / 100 + TOLERATED_US) {
        r->doublings += r->doublings < DOUBLINGS_UNLIMITED;
    } else {
        r->doublings -= MIN(r->doublings, 2);
    }
    r->period = (typeof(r->period)){.begin_ms = now_ms};
}

/* 0: no limit. */
static uint64_t base_bytes_per_s(struct shard *shard)
{
    unsigned doublings = shard_partitions(shard)->replay.doublings;

    if (shard->set->replay_bytes_per_s != REPLAY_AUTO) {
        return shard->set->replay_bytes_per_s;
    }
    return doublings == DOUBLINGS_UNLIMITED ? 0 : (uint64_t)REPLAY_AUTO_MIN_BYTES_PER_S << doublings;
}

static uint64_t per_second(struct replay_rate *rate, uint64_t count, uint64_t now_ms)
{
    if (rate->at_ms == 0 || count < rate->count) {
        *rate = (struct replay_rate){now_ms, count, 0};
    } else if (now_ms - rate->at_ms >= SAMPLE_MS) {
        *rate = (struct replay_rate){now_ms, count, (count - rate->count) * 1000 / (now_ms - rate->at_ms)};
    }
    return rate->per_s;
}

bool replay_has_producers(struct shard *shard)
{
    struct replay *r = &shard_partitions(shard)->replay;

    return per_second(&r->entry_rate, r->entries, env_now_ms(shard->env)) >= BUSY_ENTRIES_PER_S;
}

/* For all readers of the shard together. 0: no limit. */
static uint64_t allowed_bytes_per_s(struct shard *shard)
{
    struct replay *r = &shard_partitions(shard)->replay;
    uint64_t now_ms = env_now_ms(shard->env);
    uint64_t written = per_second(&r->byte_rate, r->bytes, now_ms);

    return replay_has_producers(shard) && base_bytes_per_s(shard) != 0 ? base_bytes_per_s(shard) + written : 0;
}

bool replay_is_limited(struct partition *p)
{
    return allowed_bytes_per_s(p->replica.shard) != 0;
}

uint32_t replay_piece(struct partition *p, uint32_t bytes)
{
    struct shard *shard = p->replica.shard;
    uint64_t growth = per_second(&p->growth, (uint64_t)p->index.bytes, env_now_ms(shard->env));
    uint64_t piece = MAX(growth, MAX(PIECE_BYTES, base_bytes_per_s(shard) / REPLAY_AUTO_MIN_BYTES_PER_S * PIECE_BYTES));

    shard_partitions(shard)->replay.period.read = true; /* also if it was read ahead */
    return allowed_bytes_per_s(shard) != 0 && piece < bytes ? (uint32_t)piece : bytes;
}

static uint64_t cost_bytes(uint64_t bytes, uint64_t took_us)
{
    return MIN(MAX(bytes, took_us * FAST_BYTES_PER_US), SLOW_FACTOR_MAX * bytes);
}

uint32_t replay_pause_ms(struct partition *p, uint32_t bytes, uint64_t took_us)
{
    struct shard *shard = p->replica.shard;
    struct replay *r = &shard_partitions(shard)->replay;
    uint64_t allowed = allowed_bytes_per_s(shard);
    uint64_t now_us = env_now_ms(shard->env) * 1000;
    uint64_t owed_us = r->paid_us > now_us ? r->paid_us - now_us : 0;
    uint64_t most_us = bytes * 1000000ull / (CATCH_UP * p->growth.per_s + 1);

    r->period.read = true;
    if (allowed == 0) {
        return 0;
    }
    owed_us = owed_us < PAUSE_MAX_US ? owed_us : PAUSE_MAX_US;
    r->paid_us = now_us + owed_us + cost_bytes(bytes, took_us) * 1000000ull / allowed;
    return (uint32_t)((owed_us < most_us ? owed_us : most_us) / 1000);
}
