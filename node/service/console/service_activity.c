/* This node's share of the figures of topics and consumer groups, now and in the past. It asks no other node. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/console/console_internal.h"

#define TOPICS_NAMED_MAX 8
#define HISTORY_NAMES_MAX 100

static bool is_wanted(const Cairn__Native__ActivityRequest *m, const char *name)
{
    return (m->name[0] == '\0' || strcmp(m->name, name) == 0) && strcasestr(name, m->contains) != NULL;
}

uint32_t service_page_size(const Cairn__Native__ActivityRequest *m)
{
    return m->limit == 0 ? SERVICE_PAGE_DEFAULT : MIN(m->limit, SERVICE_PAGE_MAX);
}

/* ---- topics ---- */

static void measured(struct partition_looks *l)
{
    struct service_question *q = l->data;
    const Cairn__Native__ActivityResponse *out = q->answer;
    double seconds = q->service->console->sampler.seconds;
    const struct partition_look *item = l->items;

    for (size_t i = 0; i < out->n_topics; i++) {
        Cairn__Native__TopicActivity *t = out->topics[i];
        uint64_t written = 0;
        uint64_t records = 0;
        uint64_t recent_bytes = 0;
        uint64_t recent_records = 0;

        t->newest_ms = -1;
        for (uint32_t k = 0; k < t->partitions; k++, item++) {
            written += item->written_bytes;
            records += item->written_records;
            recent_bytes += item->recent_bytes;
            recent_records += item->recent_records;
            if (item->leads) {
                t->measured++;
                t->bytes += item->bytes;
                t->stored_bytes += item->stored_bytes;
                t->remote_bytes += item->remote_bytes;
                t->records += item->end - item->begin;
                t->newest_ms = MAX(t->newest_ms, item->newest_ms);
            }
        }
        if (written == 0) { /* a topic whose writes have just begun must not look idle */
            written = recent_bytes;
            records = recent_records;
        }
        t->bytes_per_s = seconds > 0 ? (int64_t)ceil((double)written / seconds) : -1;
        t->records_per_s = seconds > 0 ? (float)((double)records / seconds) : NAN;
    }
    free(l);
    q->done(q, 0);
}

static bool add_topic(struct service_question *q, const struct metadata_topic *from, struct partition_looks *l)
{
    Cairn__Native__TopicActivity *t = message_add(q->answer, "topics");
    bool is_mirrored = topic_follows(&from->mirroring) || from->mirroring.state == MIRROR_REVERSING;

    if (t == NULL || (t->name = strdup(from->name)) == NULL || (t->id.data = malloc(sizeof from->id)) == NULL) {
        return false;
    }
    t->id.len = sizeof from->id;
    memcpy(t->id.data, &from->id, sizeof from->id);
    t->partitions = from->n_partitions;
    t->replication = from->replication;
    t->is_schedule = from->rules.schedule.enabled;
    t->retention_ms = t->retention_bytes = -1;
    t->configs_hidden = !service_may(q->service, q->ctx, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, from->name);
    if (!t->configs_hidden) {
        t->retention_ms = from->rules.retention_ms;
        t->retention_bytes = from->rules.retention_bytes;
        t->compacted = from->rules.compacts;
    }
    for (uint32_t i = 0; i < from->n_partitions; i++) {
        l->items[l->n++].group = from->partitions[i].group;
    }
    t->read_only = is_mirrored || restore_job_has_topic(service_metadata(q->service), from);
    if (is_mirrored && from->mirroring.mirror != NULL) {
        t->mirror = strdup(from->mirroring.mirror->spec->name);
    }
    return t->mirror != NULL;
}

static int measure(struct service_question *q, const struct metadata_topic **topics, uint32_t n)
{
    struct partition_looks *l;
    size_t partitions = 0;

    for (uint32_t i = 0; i < n; i++) {
        partitions += topics[i]->n_partitions;
    }
    l = partition_looks_new(partitions);
    if (l == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < n; i++) {
        if (!add_topic(q, topics[i], l)) {
            free(l);
            return ERR_NOMEM;
        }
    }
    l->done = measured;
    l->data = q;
    partition_looks(cluster_shards(service_cluster(q->service)), l);
    return 0;
}

static int by_name(const void *a, const void *b)
{
    return strcmp((*(const struct metadata_topic *const *)a)->name, (*(const struct metadata_topic *const *)b)->name);
}

static int list_topics(struct service_question *q)
{
    const struct metadata_fsm *metadata = service_metadata(q->service);
    const struct metadata_topic **topics = calloc(metadata_fsm_topic_count(metadata) + 1, sizeof *topics);
    const Cairn__Native__ActivityRequest *m = q->request;
    Cairn__Native__ActivityResponse *out = q->answer;
    uint32_t skip;
    int rv;

    if (topics == NULL) {
        return ERR_NOMEM;
    }
    list_for_each (pos, metadata_fsm_topics(metadata)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (is_wanted(m, t->name) && service_sees_topic(q->service, q->ctx, t->name)) {
            topics[out->total++] = t;
        }
    }
    qsort(topics, out->total, sizeof *topics, by_name);
    skip = MIN(m->skip, out->total);
    rv = measure(q, topics + skip, MIN(service_page_size(m), out->total - skip));
    free(topics);
    return rv;
}

/* ---- groups ---- */

static const char *topic_name(const struct service_question *q, const struct uuid *id)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(q->service), id);

    return t != NULL ? t->name : NULL;
}

/* A group's figures are sums over its topics, so the client must see all of these. */
static bool sees_figures(const struct service_question *q, const struct group_sample *g)
{
    bool sees = g != NULL;

    if (service_may(q->service, q->ctx, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        return true; /* as in the metrics */
    }
    for (uint32_t i = 0; sees && i < g->n_topics; i++) {
        const char *name = topic_name(q, &g->topics[i].id);
        sees = name == NULL || service_sees_topic(q->service, q->ctx, name);
    }
    return sees;
}

static const struct group_sample *sample_of(const struct service_question *q, const char *name)
{
    struct group_sample *g;

    HASH_FIND_STR(q->service->console->sampler.groups, name, g);
    return g;
}

/* NULL: the group does not read @topic, or the client may not see that. */
static const struct lag_sum *sum_of_topic(const struct service_question *q, const struct group_sample *g,
                                          const char *topic)
{
    for (uint32_t i = 0; g != NULL && i < g->n_topics; i++) {
        const char *name = topic_name(q, &g->topics[i].id);
        if (name != NULL && strcmp(name, topic) == 0) {
            return service_sees_topic(q->service, q->ctx, topic) ? &g->topics[i].sum : NULL;
        }
    }
    return NULL;
}

/* @sum NULL: nothing is known. False: out of memory. */
static bool set_figures(Cairn__Native__GroupActivity *g, const struct lag_sum *sum)
{
    g->lag = g->lag_ms = -1;
    if (sum != NULL && lag_sum_is_complete(sum)) {
        g->lag = sum->lag;
        g->lag_ms = sum->lag_ms;
    } else if (sum != NULL) {
        g->partial_lag = sum->lag;
        g->partial_lag_ms = sum->lag_ms;
    }
    g->lost_records = sum != NULL ? sum->verdict.lost : -1;
    g->lost_is_lower_bound = sum != NULL && sum->verdict.lost_at_least;
    g->status = strdup(lag_status_words[sum != NULL ? sum->verdict.status : LAG_UNKNOWN]);
    return g->status != NULL;
}

/* False: out of memory. */
static bool add_group(struct service_question *q, const struct coordinator_listed *from)
{
    const Cairn__Native__ActivityRequest *m = q->request;
    const struct group_sample *sample = sample_of(q, from->id->data);
    bool of_topic = m->reads[0] != '\0';
    const struct lag_sum *sum = of_topic ? sum_of_topic(q, sample, m->reads) : NULL;
    Cairn__Native__GroupActivity *g;

    if (!is_wanted(m, from->id->data) || (of_topic && sum == NULL)) {
        return true;
    }
    int64_t objective_ms = service_group_objective_ms(q->service, from->id->data);
    bool muted = service_group_is_muted(q->service, from->id->data);
    if (m->watched && (objective_ms == 0 || muted)) {
        return true;
    }
    if (!of_topic && sample != NULL && sees_figures(q, sample)) {
        sum = &sample->sum;
    }
    g = message_add(q->answer, "groups");
    if (g == NULL || (g->name = strdup(from->id->data)) == NULL ||
        (g->state = strdup(coordinator_state_name(from->state))) == NULL ||
        (g->topics = calloc(TOPICS_NAMED_MAX, sizeof *g->topics)) == NULL || !set_figures(g, sum)) {
        return false;
    }
    g->of_topic = of_topic;
    g->needs_attention = sum != NULL && (sum->verdict.alarms & sample->sum.verdict.alarms) != 0;
    g->objective_ms = objective_ms;
    g->muted = muted;
    sample = sees_figures(q, sample) ? sample : NULL;
    g->dead_letters = sample != NULL ? sample->dead_letters : -1;
    for (uint32_t i = 0; sample != NULL && i < MIN(sample->n_topics, TOPICS_NAMED_MAX); i++) {
        const char *name = topic_name(q, &sample->topics[i].id);
        if (name != NULL && (g->topics[g->n_topics++] = strdup(name)) == NULL) {
            return false;
        }
    }
    return true;
}

int service_by_lag(const void *a, const void *b)
{
    const Cairn__Native__GroupActivity *x = a, *y = b;
    /* Whole seconds, so that rows do not change places all the time. What is not known comes last. */
    int64_t x_s = ((x->partial_lag_ms > 0 ? x->partial_lag_ms : x->lag_ms) + 1000) / 1000;
    int64_t y_s = ((y->partial_lag_ms > 0 ? y->partial_lag_ms : y->lag_ms) + 1000) / 1000;

    return x_s != y_s ? (x_s < y_s ? 1 : -1) : strcmp(x->name, y->name);
}

static void groups_listed(struct service_list_groups *list)
{
    struct service_question *q = list->data;
    const Cairn__Native__ActivityRequest *m = q->request;
    Cairn__Native__ActivityResponse *out = q->answer;
    int rv = q->service->ending ? ERR_SHUTDOWN : list->groups == NULL ? list->error : 0;

    for (uint32_t i = 0; rv == 0 && i < list->groups->n; i++) {
        const struct service_group_call *call = &list->groups->calls[i];

        for (uint32_t k = 0; rv == 0 && service_group_error(call) == 0 && k < call->op.u.list.n_groups; k++) {
            rv = add_group(q, &call->op.u.list.groups[k]) ? 0 : ERR_NOMEM;
        }
    }
    if (rv == 0) {
        message_sort(out, "groups", service_by_lag, false);
        out->total = (uint32_t)message_page(out, "groups", 0, (size_t)m->skip + service_page_size(m));
        out->nodes_silent = list->error != 0;
        out->covered = list->covered;
    }
    service_list_groups_close(list);
    free(list);
    q->done(q, rv);
}

static int list_groups(struct service_question *q)
{
    struct service_list_groups *list = calloc(1, sizeof *list);

    if (list == NULL) {
        return ERR_NOMEM;
    }
    list->done = groups_listed;
    list->data = q;
    service_list_groups(q->service, q->ctx, list);
    return 0;
}

void service_activity(struct service_question *q)
{
    const Cairn__Native__ActivityRequest *m = q->request;

    if (question_begin(q)) {
        int rv = strlen(m->contains) > METADATA_NAME_MAX ? ERR_TOO_BIG : m->of_groups ? list_groups(q) : list_topics(q);
        if (rv != 0) {
            q->done(q, rv);
        }
    }
}

/* ---- history ---- */

/* @last 0: all its values are unknown. */
static int read_series(const Cairn__Native__HistoryRequest *m, const struct history *h, enum history_figure figure,
                       const char *name, int64_t last, Cairn__Native__HistoryResponse *out)
{
    Cairn__Native__Series *s = message_add(out, "series");
    uint32_t n = m->day ? HISTORY_COARSE : HISTORY_FINE;

    n = m->points > 0 ? MIN(m->points, n) : n;
    if (s == NULL || (s->figure = strdup(history_figure_names[figure])) == NULL || (s->name = strdup(name)) == NULL ||
        (s->values = calloc(n, sizeof *s->values)) == NULL) {
        return ERR_NOMEM;
    }
    s->n_values = n;
    history_get(h, figure, name, m->day, last, s->values, n);
    return 0;
}

/* Each node answers with the same series in the same order. Without @shown, all its values are unknown. */
static int add_series(struct service_question *q, enum history_figure figure, const char *name, bool shown)
{
    const struct console *c = q->service->console;
    Cairn__Native__HistoryResponse *out = q->answer;
    int64_t last = shown ? out->end_ms / out->step_ms : 0;
    int rv = read_series(q->request, &c->history, figure, name, last, out);

    for (size_t i = 0; rv == 0 && i < out->n_copies; i++) {
        rv = read_series(q->request, &c->copies[i].history, figure, name, last, out->copies[i]);
    }
    return rv;
}

static int tell_history(struct service_question *q)
{
    const Cairn__Native__HistoryRequest *m = q->request;
    Cairn__Native__HistoryResponse *out = q->answer;
    bool whole = m->n_topic + m->n_group == 0;
    int rv = whole ? service_authorize(q->service, q->ctx, ACL_CLUSTER, ACL_CLUSTER_NAME) : 0;

    out->step_ms = HISTORY_TICK_MS * (m->day ? HISTORY_TICKS_A_MINUTE : 1);
    out->end_ms = (m->end_ms > 0 ? m->end_ms : service_wall_ms(q->service)) / out->step_ms * out->step_ms;
    for (size_t i = 0; i < HISTORY_COPIES && q->service->console->copies[i].node != 0; i++) {
        Cairn__Native__HistoryResponse *copy = message_add(out, "copies");
        if (copy == NULL) {
            return ERR_NOMEM;
        }
        copy->node = q->service->console->copies[i].node;
    }
    for (enum history_figure f = 0; whole && rv == 0 && f < HISTORY_FIGURES; f++) {
        rv = f != HISTORY_LAG ? add_series(q, f, "", true) : 0;
    }
    for (size_t i = 0; rv == 0 && i < m->n_topic; i++) {
        rv = service_authorize(q->service, q->ctx, ACL_TOPIC, m->topic[i]);
        rv = rv != 0 ? rv
                     : add_series(q, HISTORY_WRITTEN, m->topic[i],
                                  metadata_fsm_topic_named(service_metadata(q->service), m->topic[i]) != NULL);
    }
    for (size_t i = 0; rv == 0 && i < m->n_group; i++) {
        bool shown = m->group[i][0] != '\0' && sees_figures(q, sample_of(q, m->group[i]));

        rv = service_authorize(q->service, q->ctx, ACL_GROUP, m->group[i]);
        rv = rv != 0 ? rv : add_series(q, HISTORY_LAG, m->group[i], shown);
        rv = rv != 0 ? rv : add_series(q, HISTORY_LAG_SECONDS, m->group[i], shown);
    }
    return rv;
}

void service_history(struct service_question *q)
{
    const Cairn__Native__HistoryRequest *m = q->request;

    if (m->n_topic + m->n_group > HISTORY_NAMES_MAX) {
        question_fail(q, ERR_TOO_BIG, "ask for the history of at most %u topics and groups at a time",
                      HISTORY_NAMES_MAX);
    } else if (question_begin(q)) {
        q->done(q, tell_history(q));
    }
}
