/* Keeps the set of copied partitions equal to those that this node leads, runs their steps, and reports them. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/mirror/copier_internal.h"
#include "proto/native/erased_keys.h"

#define MEMORY_PART 6 /* of the node's memory for buffers, for all mirrors together */
#define MEMORY_MAX_BYTES (512u << 20)
#define OP_SLOW_MS 2000 /* a partition that commits more slowly must not hold up its broker's others */
#define RATES_EVERY_MS 2000
#define TROUBLE_SHOWN_AFTER_MS 2000 /* a change of leaders at the source is no news */
#define SOURCE_SILENT_MS 1000
#define LAG_UNKNOWN_MS 60000 /* after that, a lower bound is more useful, because alerts can fire */

/* ---- steps ------------------------------------------------------------------------------------------------------- */

static void start_idle(struct mirror_copier *c, uint64_t now_ms)
{
    c->idle_due_ms = UINT64_MAX;
    list_for_each_safe (pos, &c->idle) {
        struct copy_partition *p = list_entry(pos, struct copy_partition, link);
        if (p->retry_ms > now_ms) {
            c->idle_due_ms = MIN(c->idle_due_ms, MAX(p->retry_ms, now_ms + COPIER_RETRY_MS / 4));
        } else if (list_empty(&p->ops)) {
            copier_read_local(p);
        }
    }
}

static void turn(struct timer *timer)
{
    struct mirror_copier *c = container_of(timer, struct mirror_copier, turn);
    uint64_t now_ms = env_now_ms(c->env);

    while (!list_empty(&c->returned)) {
        struct copy_op *op = list_entry(c->returned.next, struct copy_op, link);
        struct copy_partition *p = op->partition;
        copier_op_returned(op);
        copier_op_free(op);
        if (p != NULL && p->phase == PHASE_IDLE && list_empty(&p->ops)) {
            c->idle_due_ms = MIN(c->idle_due_ms, p->retry_ms);
        }
    }
    if (c->idle_due_ms <= now_ms) {
        start_idle(c, now_ms);
    }
    if (c->idle_due_ms != UINT64_MAX) {
        copier_wake(c, c->idle_due_ms - now_ms);
    }
    copier_refresh_metadata(c);
    list_for_each (pos, &c->fetchers) {
        fetcher_run(list_entry(pos, struct fetcher, link));
    }
}

/* ---- which partitions -------------------------------------------------------------------------------------------- */

static struct copy_partition *partition_new(struct copy_topic *t, const struct metadata_partition *from)
{
    struct copy_partition *p = malloc(sizeof *p);

    if (p != NULL) {
        *p = (struct copy_partition){.topic = t,
                                     .index = from->partition,
                                     .group = from->group,
                                     .end = -1,
                                     .leader = -1,
                                     .checked_epoch = -1,
                                     .source_start = -1,
                                     .source_end = -1,
                                     .led_ms = env_now_ms(t->copier->env)};
        list_init(&p->link);
        list_init(&p->changed_link);
        list_init(&p->ops);
        copier_restart(p, 0);
    }
    return p;
}

static void partition_remove(struct copy_partition *p)
{
    copier_leave_fetcher(p);
    while (!list_empty(&p->ops)) {
        struct copy_op *op = list_entry(list_pop_front(&p->ops), struct copy_op, partition_link);
        op->partition = NULL;
        copier_op_uncharge(op);
    }
    p->topic->partitions[p->index] = NULL;
    free(p->outcomes);
    free(p->reason);
    free(p);
}

static void topic_remove(struct copy_topic *t)
{
    struct mirror_copier *c = t->copier;

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        if (t->partitions[i] != NULL) {
            partition_remove(t->partitions[i]);
        }
    }
    if (t->by_source_id.tbl != NULL) {
        HASH_DELETE(by_source_id, c->by_source_id, t);
    }
    HASH_DELETE(by_name, c->by_name, t);
    free((void *)t->partitions);
    free(t);
}

static struct copy_topic *topic_new(struct mirror_copier *c, const struct metadata_topic *from)
{
    struct copy_topic *t = calloc(1, sizeof *t);

    if (t == NULL) {
        return NULL;
    }
    t->copier = c;
    t->id = from->id;
    t->source_id = from->mirroring.source_id;
    t->complete_ms = from->mirroring.complete_ms;
    t->source_tombstone_ms = -1;
    memcpy(t->name, from->name, sizeof t->name);
    HASH_ADD(by_name, c->by_name, name, strlen(t->name), t);
    if (t->by_name.tbl == NULL) {
        free(t);
        return NULL;
    }
    if (uuid_is_nil(&t->source_id)) {
        c->fetches_by_name = true;
        return t;
    }
    HASH_ADD(by_source_id, c->by_source_id, source_id, sizeof t->source_id, t);
    if (t->by_source_id.tbl == NULL) {
        topic_remove(t);
        return NULL;
    }
    return t;
}

/* NULL: out of memory; the next tick tries again. */
static struct copy_topic *topic_for(struct mirror_copier *c, const struct metadata_topic *from)
{
    struct copy_topic *t = copier_topic_named(c, kafka_string(from->name));
    struct copy_partition **grown;

    if (t != NULL && !uuid_equal(&t->id, &from->id)) {
        topic_remove(t);
        t = NULL;
    }
    t = t != NULL ? t : topic_new(c, from);
    if (t == NULL || t->n_partitions >= from->n_partitions) {
        return t;
    }
    grown =
        (struct copy_partition **)realloc((void *)t->partitions, from->n_partitions * sizeof(struct copy_partition *));
    if (grown == NULL) {
        return NULL;
    }
    t->partitions = grown;
    while (t->n_partitions < from->n_partitions) {
        t->partitions[t->n_partitions++] = NULL;
    }
    return t;
}

static bool leads(const struct mirror_copier *c, const struct metadata_partition *p, uint64_t *term)
{
    return cluster_leader_of(c->cluster, p->group, term) == cluster_self(c->cluster);
}

static void update_rates(struct copy_partition *p, uint64_t past_ms)
{
    p->per_s.records = (p->per_s.records + (p->copied.records - p->copied_before.records) * 1000 / past_ms) / 2;
    p->per_s.bytes = (p->per_s.bytes + (p->copied.bytes - p->copied_before.bytes) * 1000 / past_ms) / 2;
    p->copied_before = p->copied;
}

static void tend(struct copy_partition *p, uint64_t term, bool pause_changed, uint64_t now_ms)
{
    struct mirror_copier *c = p->topic->copier;
    bool slow = !list_empty(&p->ops) &&
                now_ms - list_entry(p->ops.next, struct copy_op, partition_link)->submitted_ms >= OP_SLOW_MS;

    if (pause_changed && p->follow.stop_cause == 0 && (p->phase == PHASE_RESTING || !copier_is_stopped(p))) {
        copier_clear_trouble(p); /* so "resume" tries a refused batch again */
    }
    if (pause_changed || (p->fetcher != NULL && (slow || term > p->term))) {
        copier_restart(p, 0);
    }
    for (struct list *pos = p->ops.next; slow && pos != &p->ops; pos = pos->next) {
        copier_op_uncharge(list_entry(pos, struct copy_op, partition_link));
    }
    if (c->paused || pause_changed) {
        p->moved_ms = now_ms;
    }
    copier_go_solo_if_passed_over(p);
    copier_note_if_due(p);
    if (now_ms - c->rates_ms >= RATES_EVERY_MS) {
        update_rates(p, now_ms - c->rates_ms);
    }
}

/* Returns how many of its partitions this node leads. */
static uint32_t follow_topic(struct mirror_copier *c, const struct metadata_topic *from, bool pause_changed)
{
    uint64_t now_ms = env_now_ms(c->env);
    struct copy_topic *t = NULL;
    uint32_t led = 0;
    uint64_t term;

    for (uint32_t i = 0; t == NULL && i < from->n_partitions; i++) {
        t = leads(c, &from->partitions[i], &term) ? topic_for(c, from) : NULL;
    }
    if (t == NULL) {
        return 0;
    }
    t->seen = true;
    t->follows_log_start = metadata_retention_follows_source(from);
    t->promoting = from->mirroring.state == MIRROR_PROMOTING;
    t->deduplicates = from->rules.once.window_ms != 0;
    t->erased_ms = erased_keys_newest_ms(from->erased_keys);
    t->own_tombstone_ms = from->rules.compacts ? from->rules.compaction.tombstone_ms : -1;
    copier_choose_tombstone_ms(t);
    for (uint32_t i = 0; i < from->n_partitions; i++) {
        bool own = leads(c, &from->partitions[i], &term);
        if (t->partitions[i] != NULL && (!own || t->partitions[i]->group != from->partitions[i].group)) {
            partition_remove(t->partitions[i]);
        }
        if (own && t->partitions[i] == NULL) {
            t->partitions[i] = partition_new(t, &from->partitions[i]);
        } else if (own) {
            tend(t->partitions[i], term, pause_changed, now_ms);
        }
        led += own;
    }
    return led;
}

static void remove_unused(struct mirror_copier *c)
{
    struct copy_topic *t;
    struct copy_topic *next;

    HASH_ITER (by_name, c->by_name, t, next) {
        if (t->seen) {
            t->seen = false;
        } else {
            topic_remove(t);
        }
    }
    list_for_each_safe (pos, &c->fetchers) {
        struct fetcher *f = list_entry(pos, struct fetcher, link);
        if (f->n_partitions == 0 && f->bytes_in_flight == 0) {
            fetcher_free(f);
        }
    }
}

void mirror_copier_tick(struct mirror_copier *c, const struct metadata_mirror *mirror)
{
    const struct metadata_fsm *m = cluster_metadata(c->cluster);
    uint64_t now_ms = env_now_ms(c->env);
    uint64_t limit = mirror->spec->bytes_per_second;
    bool pause_changed = c->paused != mirror->spec->paused;
    uint64_t all = 0;
    uint64_t led = 0;

    snprintf(c->name, sizeof c->name, "%s", mirror->spec->name);
    c->paused = mirror->spec->paused;
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (t->mirroring.mirror == mirror && topic_follows(&t->mirroring)) {
            all += t->n_partitions;
            led += follow_topic(c, t, pause_changed);
        }
    }
    remove_unused(c);
    c->memory_bytes = MIN(buf_pool_limit(shards_pool(cluster_shards(c->cluster))) / MEMORY_PART, MEMORY_MAX_BYTES) /
                      metadata_fsm_mirrors(m);
    /* Each node takes the share of the partitions that it leads, so the nodes need not agree on anything. */
    limit = limit == 0 || led == 0 ? 0 : MAX(limit / all * led + limit % all * led / all, 1);
    if (limit / 2 > c->bytes_per_second) {
        c->paid_until_ns = 0; /* a debt under a very low limit could last for hours */
    }
    c->bytes_per_second = limit;
    c->rates_ms = now_ms - c->rates_ms >= RATES_EVERY_MS ? now_ms : c->rates_ms;
    copier_wake(c, 0);
}

/* ---- status ------------------------------------------------------------------------------------------------------ */

static int64_t lag_ms_of(const struct copy_partition *p, uint64_t now_ms)
{
    const struct mirror_copier *c = p->topic->copier;
    int64_t noted_ms = p->follow.first_records_ms;
    int64_t lag_ms = (int64_t)(now_ms - p->led_ms);

    if (p->progress.caught_up) {
        lag_ms = (int64_t)(now_ms - p->progress.caught_up_ms);
        return p->answered && p->end >= p->source_end && lag_ms < SOURCE_SILENT_MS ? 0 : lag_ms;
    }
    /* An earlier leader may have been caught up until its next note was due. */
    if (p->follow.caught_up_ms != 0) {
        noted_ms = p->follow.caught_up_ms + (int64_t)copier_note_interval_ms(p->topic);
    }
    if (noted_ms != 0) {
        lag_ms = MAX(lag_ms, cluster_wall_ms(c->cluster) - noted_ms);
    }
    /* That is only a lower bound. Right after a change of leaders, it would promise a failover almost without loss. */
    return p->follow.caught_up_ms != 0 && lag_ms < LAG_UNKNOWN_MS ? -1 : lag_ms;
}

static void fill_state(const struct copy_partition *p, uint64_t now_ms, char stall[ERRMSG_SIZE],
                       struct mirror_partition_status *out)
{
    const struct mirror_copier *c = p->topic->copier;
    bool stopped = mirror_cause_stops(p->cause);
    bool lasts = now_ms - p->trouble_ms >= TROUBLE_SHOWN_AFTER_MS;
    bool stalled = copier_explain_stall(p, stall, ERRMSG_SIZE);

    if (stopped || (!c->paused && p->cause != MIRROR_CAUSE_NONE && (lasts || stalled))) {
        out->state = stopped ? MIRROR_COPY_STOPPED : MIRROR_COPY_WAITING;
        out->cause = p->cause;
        out->reason = p->reason != NULL ? p->reason : mirror_cause_name(p->cause);
    } else if (c->paused) {
        out->state = MIRROR_COPY_PAUSED;
    } else if (c->client == NULL) {
        out->state = MIRROR_COPY_WAITING;
        out->cause = MIRROR_CAUSE_SETTINGS;
        out->reason = c->problem;
    } else if (stalled) {
        out->state = MIRROR_COPY_WAITING;
        out->cause = MIRROR_CAUSE_NO_PROGRESS;
        out->reason = stall;
    } else if (p->source_end < 0) {
        out->state = MIRROR_COPY_STARTING;
    } else {
        out->state = p->first_copy_done ? MIRROR_COPY_FOLLOWING : MIRROR_COPY_FIRST;
    }
}

static struct mirror_partition_status status_of(struct copy_partition *p, uint64_t now_ms, char stall[ERRMSG_SIZE])
{
    struct mirror_partition_status s = {.topic = p->topic->id,
                                        .partition = p->index,
                                        .group = p->group,
                                        .reason = "",
                                        .first_copy_done = p->first_copy_done,
                                        .end = p->end,
                                        .source_start = p->source_start,
                                        .source_end = p->source_end,
                                        .lag_records = -1,
                                        .lag_ms = -1,
                                        .copied_bytes = p->copied.bytes,
                                        .copied_records = p->copied.records,
                                        .records_per_s = p->per_s.records,
                                        .bytes_per_s = p->per_s.bytes,
                                        .gap = p->follow.gap};

    copier_update_progress(p);
    fill_state(p, now_ms, stall, &s);
    if (p->end >= 0) {
        s.lag_ms = lag_ms_of(p, now_ms);
    }
    if (p->end >= 0 && p->source_end >= 0) {
        s.lag_records = MAX(p->source_end - p->end, 0);
    }
    return s;
}

void mirror_copier_report(struct mirror_copier *c, void (*each)(void *data, const struct mirror_partition_status *),
                          void *data)
{
    uint64_t now_ms = env_now_ms(c->env);

    for (struct copy_topic *t = c->by_name; t != NULL; t = t->by_name.next) {
        for (uint32_t i = 0; i < t->n_partitions; i++) {
            if (t->partitions[i] != NULL &&
                cluster_leader_of(c->cluster, t->partitions[i]->group, NULL) == cluster_self(c->cluster)) {
                char stall[ERRMSG_SIZE];
                struct mirror_partition_status status = status_of(t->partitions[i], now_ms, stall);
                each(data, &status);
            }
        }
    }
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

struct mirror_copier *mirror_copier_new(struct env *env, struct cluster *cluster, struct mirror_client *client,
                                        const char *problem)
{
    struct mirror_copier *c = calloc(1, sizeof *c);

    if (c == NULL) {
        return NULL;
    }
    c->env = env;
    c->cluster = cluster;
    c->client = client;
    c->idle_due_ms = UINT64_MAX;
    c->rates_ms = env_now_ms(env);
    snprintf(c->problem, sizeof c->problem, "%s", problem);
    list_init(&c->idle);
    list_init(&c->fetchers);
    list_init(&c->running);
    list_init(&c->returned);
    arena_init(&c->metadata_arena, MIRROR_RESPONSE_MAX_BYTES);
    timer_init(&c->turn, turn);
    return c;
}

void mirror_copier_stop(struct mirror_copier *c, void (*stopped)(void *data), void *data)
{
    c->stopped = true;
    c->client = NULL;
    env_timer_stop(c->env, &c->turn);
    mirror_request_release(&c->metadata);
    remove_unused(c); /* between ticks, no topic is marked as seen */
    c->stopped_cb = stopped;
    c->stopped_data = data;
    if (list_empty(&c->running)) {
        stopped(data);
    }
}

void mirror_copier_free(struct mirror_copier *c)
{
    if (c == NULL) {
        return;
    }
    list_splice_back(&c->returned, &c->running);
    list_for_each_safe (pos, &c->returned) {
        copier_op_free(list_entry(pos, struct copy_op, link));
    }
    arena_close(&c->metadata_arena);
    free(c);
}
