#include "node/shard/partition/replay.h"

#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"

#define SAMPLE_MS 200
#define BUSY_BATCHES_PER_S 100
#define PIECE_BYTES (256u << 10) /* or what the partition grows by in a second */
#define PAUSE_MAX_US 500000
#define FAST_BYTES_PER_US 500 /* a read counts as what a disk of this speed gives in its time, */
#define SLOW_FACTOR_MAX 4     /* but at most so many times its bytes */
#define CATCH_UP 4 /* pauses let each reader be so many times as fast as its partition grows */
#define PERIOD_MS 100
#define PERIOD_BATCHES_MIN 10
#define TOLERATED_PERCENT 10 /* by so much reads may lengthen a flush or a commit, */
#define TOLERATED_US 2000    /* and by so much more */
#define HALVINGS_MAX 5       /* these give REPLAY_AUTO_MIN_BYTES_PER_S */
#define FORGET_MS 1000       /* a limit ends when reads or writes pause for so long */

/* Ends a period, given the totals since the start. Returns whether its mean was clearly above the reference. */
static bool end_latency_period(struct replay_latency *l, uint64_t count, uint64_t sum_us, bool is_reference)
{
    uint64_t mean_us = count > l->count ? (sum_us - l->sum_us) / (count - l->count) : 0;
    bool delayed = mean_us > l->reference_us * (100 + TOLERATED_PERCENT) / 100 + TOLERATED_US;

    if (is_reference && mean_us > 0) {
        l->reference_us = l->reference_us == 0 ? mean_us : (3 * l->reference_us + mean_us) / 4;
    }
    l->count = count;
    l->sum_us = sum_us;
    return delayed;
}

/* What is still slow at the lowest rate counts as normal. Otherwise a slow disk, or more producers, would keep the
 * rate down for as long as a consumer reads. A single slow period starts no limit, because any disk has some. */
static void end_period(struct shard *shard, uint64_t now_ms)
{
    struct replay *r = &shard_partitions(shard)->replay;
    bool is_reference = !r->period.read || r->halvings == HALVINGS_MAX;
    struct wal_stats wal;

    wal_stats(shard->wal, &wal);
    bool delayed = end_latency_period(&r->flush, wal.flushes, wal.flush_ns / 1000, is_reference);

    delayed |= end_latency_period(&r->commit, r->commits, r->commit_us, is_reference);
    if (now_ms >= MIN(r->read_ms, r->period.begin_ms) + FORGET_MS) {
        r->halvings = 0;
        r->delayed = false;
    } else if (r->period.read) {
        if (!delayed) {
            r->halvings -= r->halvings > 0;
        } else if (r->delayed || r->halvings > 0) {
            r->halvings = MIN(r->halvings + 2, HALVINGS_MAX);
        }
        r->delayed = delayed;
    }
    r->period = (typeof(r->period)){.begin_ms = now_ms, .batches = r->batches};
}

void replay_applied(struct shard *shard, uint32_t own_bytes, uint64_t now_ms)
{
    struct replay *r = &shard_partitions(shard)->replay;

    r->batches++;
    r->bytes += own_bytes;
    if (now_ms >= r->period.begin_ms + PERIOD_MS && r->batches >= r->period.batches + PERIOD_BATCHES_MIN) {
        end_period(shard, now_ms);
    }
}

void replay_committed(struct partition *p, uint64_t took_us)
{
    struct replay *r = &shard_partitions(p->replica.shard)->replay;

    r->commits++;
    r->commit_us += took_us;
}

static void note_read(struct shard *shard)
{
    struct replay *r = &shard_partitions(shard)->replay;

    r->period.read = true;
    r->read_ms = env_now_ms(shard->env);
}

/* 0: no limit. */
static uint64_t base_bytes_per_s(struct shard *shard)
{
    unsigned halvings = shard_partitions(shard)->replay.halvings;

    if (shard->set->replay_bytes_per_s != REPLAY_AUTO) {
        return shard->set->replay_bytes_per_s;
    }
    return halvings == 0 ? 0 : (uint64_t)REPLAY_AUTO_MIN_BYTES_PER_S << (HALVINGS_MAX - halvings);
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

    return per_second(&r->batch_rate, r->batches, env_now_ms(shard->env)) >= BUSY_BATCHES_PER_S;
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

    note_read(shard); /* also if it was read ahead */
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

    note_read(shard);
    if (allowed == 0) {
        return 0;
    }
    owed_us = owed_us < PAUSE_MAX_US ? owed_us : PAUSE_MAX_US;
    r->paid_us = now_us + owed_us + cost_bytes(bytes, took_us) * 1000000ull / allowed;
    return (uint32_t)((owed_us < most_us ? owed_us : most_us) / 1000);
}
