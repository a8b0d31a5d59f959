/* Partitions that are behind, but get no records.
 *
 * A Fetch response without records and without an error can mean two things. A read from tiered storage may have taken
 * too long, and then the records must not be skipped. Or the source's log ends with offsets that have no batch, as
 * Redpanda's does after compaction, and then no record will ever come. So the partition is fetched alone ("solo"), with
 * a long wait that delays no other partition, until it has caught up or the second case is certain. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "node/mirror/copier_internal.h"
#include "proto/base/mutant.h"

#define PASSED_OVER_MS 1000
#define SOLO_WAIT_MS 20000 /* Kafka 3.6 and 3.7 cancel a read from tiered storage after this time */
#define PROMPT_MS 2000     /* far below it, so no read was cancelled */
#define PROBES 7
#define EMPTY_RETRY_MS 250
#define STALL_MS 10000
#define TURN_MS 300000 /* with thousands of partitions or a rate limit, each waits long for its turn */

static bool is_behind(const struct copy_partition *p)
{
    return p->next < p->source_end;
}

/* ---- fetching it alone ------------------------------------------------------------------------------------------- */

void copier_go_solo_if_passed_over(struct copy_partition *p)
{
    if (p->phase == PHASE_FETCH && !p->solo.on && is_behind(p) &&
        p->fetcher->passed_ms > MAX(p->served_ms, p->behind_ms) + PASSED_OVER_MS) {
        p->solo.on = true;
        copier_restart(p, 0);
    }
}

struct copy_partition *fetcher_next_solo(struct fetcher *f)
{
    uint64_t now_ms = env_now_ms(f->copier->env);

    assert(fetcher_is_solo(f));
    list_for_each (pos, &f->fetching) {
        struct copy_partition *p = list_entry(pos, struct copy_partition, link);
        if (p->solo.due_ms <= now_ms) {
            return p;
        }
        copier_wake(f->copier, p->solo.due_ms - now_ms);
    }
    return NULL;
}

/* While the responses have no new records, the fetches are probes for an empty end. A wrong verdict would lose records,
 * so each of them must have the expected result. */
enum probe {
    PROBE_AT_END,     /* returns at once, and empty */
    PROBE_LAST_BATCH, /* begins one offset earlier, and returns only that batch: so the source can read this log */
    PROBE_WAITING     /* the last one. It stays empty although it waits, for example for the source's memory */
};

static enum probe next_probe(const struct copy_partition *p)
{
    if (p->solo.probes == PROBES - 1) {
        return PROBE_WAITING;
    }
    return p->solo.probes % 2 == 0 ? PROBE_AT_END : PROBE_LAST_BATCH;
}

static bool is_tiered(const struct copy_partition *p)
{
    return copier_fetch_offset(p) < p->solo.local_start;
}

void copier_adapt_solo_fetch(const struct copy_partition *p, struct kafka_fetch_request *m)
{
    struct kafka_fetch_request_partition *asked = m->topics[0].partitions;
    enum probe probe = next_probe(p);

    assert(m->topics_count == 1 && m->topics[0].partitions_count == 1);
    m->max_wait_ms = probe == PROBE_WAITING ? PROMPT_MS : SOLO_WAIT_MS;
    m->min_bytes = probe == PROBE_WAITING || is_tiered(p);
    asked->partition_max_bytes = m->max_bytes;
    asked->fetch_offset -= probe == PROBE_LAST_BATCH && p->next > p->source_start;
}

/* For a response without new records. */
static bool probe_passed(const struct copy_partition *p, const struct kafka_fetch_response_partition *in)
{
    const struct fetcher *f = p->fetcher;
    enum probe probe = next_probe(p);
    bool prompt = env_now_ms(f->copier->env) - f->sent_ms < PROMPT_MS;
    /* Compaction may have removed the last batch too. Brokers that know tiered storage never have an empty end. */
    bool may_lack_last_batch = p->topic->tombstone_ms >= 0 && !p->solo.may_tier;

    if (is_tiered(p) || f->throttled_ms >= f->sent_ms || (p->solo.probes > 0 && p->source_end != p->solo.empty_end)) {
        return false;
    }
    if (probe == PROBE_LAST_BATCH) {
        return prompt && (in->records.length > 0 || may_lack_last_batch);
    }
    return in->records.length <= 0 && (prompt || probe == PROBE_WAITING);
}

void copier_solo_fetched(struct copy_partition *p, const struct kafka_fetch_response_partition *in, bool got_records)
{
    uint64_t now_ms = env_now_ms(p->topic->copier->env);

    assert(p->solo.on && p->solo.probes < PROBES);
    p->solo.probes = !got_records && probe_passed(p, in) ? p->solo.probes + 1 : 0;
    p->solo.empty_end = p->source_end;
    if (!is_behind(p)) {
        p->solo = (struct copy_solo){0};
        copier_restart(p, 0);
    } else if (p->solo.probes == PROBES || (!got_records && MUTANT(MIRROR_SKIPS_UNREAD))) {
        p->solo = (struct copy_solo){0};
        copier_skip_to_source_end(p, in->last_stable_offset == in->high_watermark);
    } else if (!got_records) {
        /* It leaves the connection to others for as long as it has used it in vain. */
        p->solo.due_ms = now_ms + MAX(now_ms - p->fetcher->sent_ms, EMPTY_RETRY_MS);
        p->listed = POSITION_LOCAL_START;
        copier_enter(p, PHASE_FIND_START);
    }
}

/* ---- saying why -------------------------------------------------------------------------------------------------- */

static bool is_recent(uint64_t at_ms, uint64_t now_ms)
{
    return at_ms != 0 && now_ms - at_ms < STALL_MS;
}

/* NULL: it only waits for its turn. */
static const char *obstacle_of(const struct copy_partition *p, uint64_t now_ms)
{
    const struct mirror_copier *c = p->topic->copier;
    const struct fetcher *f = p->fetcher;

    if (p->held_back) {
        return "compaction in this cluster cannot keep up";
    }
    if (!list_empty(&p->ops) || p->phase <= PHASE_LOCAL) {
        return "this cluster does not commit its records";
    }
    if (buf_pool_is_short(shards_pool(cluster_shards(c->cluster)))) {
        return "this node is short of memory for buffers";
    }
    if (p->solo.on && p->solo.due_ms > p->served_ms && (f == NULL || f->throttled_ms < f->sent_ms)) {
        return "the source sends none of the records that it has; its tiered storage may be slow or down, or it may "
               "hold a new partition (--keep-order)";
    }
    if (f != NULL && is_recent(f->records_ms, now_ms)) {
        return NULL;
    }
    if (f != NULL && (f->resume_ms > now_ms + EMPTY_RETRY_MS || is_recent(f->throttled_ms, now_ms))) {
        return "a quota at the source throttles the mirror";
    }
    if (c->bytes_per_second != 0 && c->paid_until_ns / 1000000 + PROMPT_MS > now_ms) {
        return NULL;
    }
    return "the source's broker sends no records; it or its tiered storage may be slow";
}

bool copier_explain_stall(const struct copy_partition *p, char *reason, size_t size)
{
    uint64_t now_ms = env_now_ms(p->topic->copier->env);
    uint64_t since_ms = MAX(MAX(p->moved_ms, p->led_ms), p->progress.caught_up ? p->progress.caught_up_ms : 0);
    const char *obstacle = now_ms - since_ms >= STALL_MS ? obstacle_of(p, now_ms) : NULL;

    if (obstacle == NULL && now_ms - since_ms < TURN_MS) {
        return false;
    }
    snprintf(reason, size, "the copy stays at offset %" PRId64 ": %s", MAX(p->end, 0),
             obstacle != NULL ? obstacle : "other partitions use up the rate limit or the bandwidth");
    return true;
}
