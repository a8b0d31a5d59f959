/* Every 10 s, writes this node's rates, its latency and the lag of its consumer groups into the history. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/console/console_internal.h"
#include "node/shard/shard_stats.h"

#define LATE_MS 20       /* after the tick, so that a timer that comes early does not miss it */
#define RECORD_BYTES 100 /* compares how busy topics and groups are */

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
    g->dead_letters = from->has_account && from->account.complete ? from->account.dead_letters : -1;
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

struct sample_round {
    struct shard_stats_op shard;
    uint64_t fetched_bytes; /* of the shards so far */
    struct task_op looking;
};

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

static void partitions_told(struct task *t, void *looks)
{
    const struct partition_looks *l = looks;
    struct console *c = t->service->console;
    double all = 0, bytes = 0, records = 0;

    for (uint32_t i = 0; i < l->n; i++) {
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
}

static void looks_done(struct partition_looks *l)
{
    task_op_complete(l->data, partitions_told, l);
}

static void read_partitions(struct task *t)
{
    const struct metadata_fsm *metadata = service_metadata(t->service);
    struct partition_looks *l = task_own(t, partition_looks_new(metadata_fsm_partition_count(metadata)), free);

    if (l == NULL) {
        return;
    }
    metadata_for_each_partition (p, metadata) {
        if (!metadata_is_coordinator(p->group) && metadata_replica_on(p, service_self(t->service)) != NULL) {
            l->items[l->n++].group = p->group;
        }
    }
    l->sample = true;
    l->done = looks_done;
    l->data = &((struct sample_round *)t->state)->looking;
    task_op_begin(t, l->data, NULL);
    partition_looks(cluster_shards(service_cluster(t->service)), l);
}

static void shard_told(struct task *t, void *op)
{
    struct sample_round *r = t->state;

    r->fetched_bytes += r->shard.stats.fetched_bytes;
}

static void shards_told(struct task *t, void *op)
{
    struct console *c = t->service->console;
    uint64_t bytes = ((struct sample_round *)t->state)->fetched_bytes;

    bytes = MAX(bytes - MIN(bytes, c->scanner.read_bytes), c->sampler.read_bytes); /* searches are no consumers */
    history_put(&c->history, HISTORY_READ, "", (float)((double)(bytes - c->sampler.read_bytes) / c->sampler.seconds),
                0);
    c->sampler.read_bytes = bytes;
}

static int64_t wall_ms(const struct task *t)
{
    return MAX(service_wall_ms(t->service), HISTORY_TICK_MS);
}

static void read_shards(struct task *t)
{
    struct console *c = t->service->console;
    struct sample_round *r = t->state;
    uint64_t now_ms = env_now_ms(t->service->env);
    int64_t tick = wall_ms(t) / HISTORY_TICK_MS;

    if (!service_is_current(t->service) || tick == c->history.tick) {
        job_end_round(t);
        return;
    }
    c->sampler.seconds = (double)MAX(now_ms - c->sampler.last_ms, HISTORY_TICK_MS) / 1000;
    c->sampler.last_ms = now_ms;
    history_send_newest(c);
    history_advance(&c->history, tick);
    history_put(&c->history, HISTORY_P99, "", produce_p99_ms(c), 0);
    r->shard.op.run = shard_stats_run;
    task_on_each_shard(t, &r->shard.op, shard_told, shards_told);
}

static void schedule_next_tick(struct task *t)
{
    job_schedule(job_of(t), (uint32_t)(HISTORY_TICK_MS - wall_ms(t) % HISTORY_TICK_MS + LATE_MS));
}

static uint64_t has_console(struct service *s, uint64_t key)
{
    return s->console != NULL;
}

const struct job_kind console_history_job = {
    .name = "console_history",
    .generation = has_console,
    .steps = (const struct job_step[]){{"read_shards", read_shards}, {"read_partitions", read_partitions}, {0}},
    .instance.init = schedule_next_tick,
    .round = {.size = sizeof(struct sample_round), .drained = schedule_next_tick},
};

void sampler_start(struct console *c)
{
    c->sampler.last_ms = env_now_ms(c->service->env);
    c->sampler.lag_tick = 1;
    c->sampler.lag_observer = (struct lag_observer){take_group, groups_done};
    service_monitor_lag(c->service, &c->sampler.lag_observer);
}

void sampler_close(struct console *c)
{
    struct sampler *m = &c->sampler;

    while (m->groups != NULL) {
        forget_group(m, m->groups);
    }
}
