/* Every 10 s, writes this node's rates, its latency and the lag of its consumer groups into the history. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/console/console_internal.h"

#define LATE_MS 20       /* after the tick, so that a timer that comes early does not miss it */
#define RECORD_BYTES 100 /* compares how busy topics and groups are */

static const struct service_context self = {
    .who = &service_identity_node, .listener = "", .client = "history", .address = ""};

/* ---- consumer groups ---- */

static void forget_group(struct sampler *m, struct group_sample *g)
{
    HASH_DEL(m->groups, g);
    free(g->topics);
    free(g);
}

static struct group_sample *sample_of(struct sampler *m, const char *name)
{
    struct group_sample *g;

    HASH_FIND_STR(m->groups, name, g);
    if (g == NULL && (g = calloc(1, sizeof *g + strlen(name) + 1)) != NULL) {
        memcpy(g->name, name, strlen(name));
        HASH_ADD_STR(m->groups, name, g);
        if (g->hh.tbl == NULL) {
            free(g);
            return NULL;
        }
    }
    return g;
}

static int by_topic(const void *a, const void *b)
{
    return memcmp(&((const struct service_lag_part *)a)->topic, &((const struct service_lag_part *)b)->topic,
                  sizeof(struct uuid));
}

static void add_part(struct lag_sum *sum, const struct service_lag_part *p)
{
    lag_verdict_add(&sum->verdict, &p->verdict);
    if (p->error != 0) {
        sum->unmeasured++;
        return;
    }
    sum->measured++;
    sum->lag += p->lag;
    sum->lag_ms = MAX(sum->lag_ms, p->lag_ms);
}

static void add_up(struct group_sample *g, const struct service_lag_group *from)
{
    const struct lag_sum zero = {.verdict = LAG_VERDICT_NONE};

    g->sum = zero;
    g->committed = g->n_topics = 0;
    qsort(from->parts, from->n_parts, sizeof *from->parts, by_topic);
    for (const struct service_lag_part *p = from->parts; p < from->parts + from->n_parts; p++) {
        if (p == from->parts || by_topic(p, p - 1) != 0) {
            struct topic_sample *grown = realloc(g->topics, (g->n_topics + 1) * sizeof *grown);
            if (grown == NULL) {
                g->sum.unmeasured++;
                break;
            }
            g->topics = grown;
            g->topics[g->n_topics++] = (struct topic_sample){p->topic, zero};
        }
        add_part(&g->sum, p);
        add_part(&g->topics[g->n_topics - 1].sum, p);
        g->committed += (uint64_t)MAX(MIN(p->offset, p->end_offset), 0);
    }
    g->sum.verdict = from->verdict; /* without the alarms of a muted group */
}

/* A group is busy if it reads much, or falls behind fast. One that merely is behind counts a little. */
static void take_group(struct lag_observer *o, const struct service_lag_group *from)
{
    struct console *c = container_of(o, struct console, sampler.lag_observer);
    struct group_sample *g = sample_of(&c->sampler, from->group);
    struct group_sample old;
    float busy;

    if (g == NULL) {
        return;
    }
    old = *g;
    g->tick = c->sampler.lag_tick;
    add_up(g, from);
    if (!lag_sum_is_complete(&g->sum)) {
        return;
    }
    busy = log1pf((float)g->sum.lag) / RECORD_BYTES;
    if (lag_sum_is_complete(&old.sum)) {
        busy += (float)(fabs((double)g->committed - (double)old.committed) + fabs((double)(g->sum.lag - old.sum.lag)));
    }
    history_put(&c->history, HISTORY_LAG, g->name, (float)g->sum.lag, busy);
    history_put(&c->history, HISTORY_LAG_SECONDS, g->name, (float)g->sum.lag_ms / 1000, busy);
}

static void groups_done(struct lag_observer *o, bool known)
{
    struct console *c = container_of(o, struct console, sampler.lag_observer);
    struct sampler *m = &c->sampler;
    struct group_sample *g, *next;
    int64_t most_ms = 0;

    HASH_ITER (hh, m->groups, g, next) {
        if (g->tick != m->lag_tick) {
            forget_group(m, g);
        } else {
            most_ms = MAX(most_ms, g->sum.lag_ms);
            known &= g->sum.unmeasured == 0;
        }
    }
    history_put(&c->history, HISTORY_LAG_SECONDS, "", known ? (float)most_ms / 1000 : NAN, 0);
    m->lag_tick++;
}

/* ---- rates and latency ---- */

/* Inside a bucket, durations count as evenly spread. 0: there was no request. */
static float produce_p99_ms(struct console *c)
{
    const struct latency before = c->sampler.produce;
    uint64_t requests;
    double left;

    c->sampler.produce = console_produce_latency(c->service, &requests);
    for (unsigned i = 0; i <= LATENCY_BOUNDS; i++) {
        requests -= before.counts[i];
    }
    left = 0.99 * (double)requests;
    for (unsigned i = 0; i < LATENCY_BOUNDS && requests > 0; i++) {
        double count = (double)(c->sampler.produce.counts[i] - before.counts[i]);
        double low_us = i > 0 ? (double)latency_bound_us(i - 1) : 0;

        if (count >= left) {
            return (float)((low_us + ((double)latency_bound_us(i) - low_us) * left / count) / 1000);
        }
        left -= count;
    }
    return requests > 0 ? (float)latency_bound_us(LATENCY_BOUNDS - 1) / 1000 : 0;
}

static const struct metadata_topic *topic_of(const struct console *c, const struct partition_looks *l, uint32_t i)
{
    const struct metadata_partition *p =
        i < l->n ? metadata_fsm_partition_of_group(service_metadata(c->service), l->items[i].group) : NULL;

    return p != NULL ? p->topic : NULL;
}

static void partitions_told(struct partition_looks *l)
{
    struct console *c = l->data;
    double all = 0, bytes = 0, records = 0;

    for (uint32_t i = 0; i < l->n && !c->service->ending; i++) {
        bytes += (double)l->items[i].written_bytes;
        records += (double)l->items[i].written_records;
        if (bytes > 0 && topic_of(c, l, i) != topic_of(c, l, i + 1)) {
            if (topic_of(c, l, i) != NULL) {
                history_put(&c->history, HISTORY_WRITTEN, topic_of(c, l, i)->name, (float)(bytes / c->sampler.seconds),
                            (float)bytes / RECORD_BYTES);
            }
            all += bytes;
            bytes = 0;
        }
    }
    history_put(&c->history, HISTORY_WRITTEN, "", (float)((all + bytes) / c->sampler.seconds), 0);
    history_put(&c->history, HISTORY_RECORDS, "", (float)(records / c->sampler.seconds), 0);
    c->sampler.looks = NULL;
    free(l);
}

static void shards_told(struct service_status *status)
{
    struct console *c = container_of(status, struct console, sampler.status);
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < status->n; i++) {
        bytes += status->shards[i].stats.stats.fetched_bytes;
    }
    bytes = MAX(bytes - MIN(bytes, c->scanner.read_bytes), c->sampler.read_bytes); /* searches are no consumers */
    history_put(&c->history, HISTORY_READ, "", (float)((double)(bytes - c->sampler.read_bytes) / c->sampler.seconds),
                0);
    c->sampler.read_bytes = bytes;
    if (!c->service->ending) {
        partition_looks(cluster_shards(c->service->cluster), c->sampler.looks);
    }
}

static void sample(struct console *c, int64_t tick)
{
    const struct metadata_fsm *metadata = service_metadata(c->service);
    struct partition_looks *l = partition_looks_new(metadata_fsm_partition_count(metadata));
    uint64_t now_ms = env_now_ms(c->service->env);
    struct sampler *m = &c->sampler;

    if (l == NULL) {
        return;
    }
    metadata_for_each_partition (p, metadata) {
        if (!metadata_is_coordinator(p->group) && metadata_replica_on(p, service_self(c->service)) != NULL) {
            l->items[l->n++].group = p->group;
        }
    }
    l->sample = true;
    l->done = partitions_told;
    l->data = c;
    m->looks = l;
    m->seconds = (double)MAX(now_ms - m->last_ms, HISTORY_TICK_MS) / 1000;
    m->last_ms = now_ms;
    history_advance(&c->history, tick);
    history_put(&c->history, HISTORY_P99, "", produce_p99_ms(c), 0);
    m->status.done = shards_told;
    service_status(c->service, &self, &m->status);
}

static void on_tick(struct timer *timer)
{
    struct console *c = container_of(timer, struct console, sampler.timer);
    int64_t wall_ms = MAX(service_wall_ms(c->service), HISTORY_TICK_MS);

    env_timer_start(c->service->env, timer, (uint64_t)(HISTORY_TICK_MS - wall_ms % HISTORY_TICK_MS + LATE_MS));
    if (service_is_current(c->service) && c->sampler.looks == NULL && wall_ms / HISTORY_TICK_MS != c->history.tick) {
        sample(c, wall_ms / HISTORY_TICK_MS);
    }
}

void sampler_start(struct console *c)
{
    c->sampler.last_ms = env_now_ms(c->service->env);
    c->sampler.lag_tick = 1;
    c->sampler.lag_observer = (struct lag_observer){take_group, groups_done};
    service_monitor_lag(c->service, &c->sampler.lag_observer);
    timer_init(&c->sampler.timer, on_tick);
    on_tick(&c->sampler.timer);
}

void sampler_close(struct console *c)
{
    struct sampler *m = &c->sampler;

    while (m->groups != NULL) {
        forget_group(m, m->groups);
    }
    free(m->looks);
}
