/* The leaders count, one partition after the other (node/shard/queue/queue_count.c). They are asked in the order in
 * which failed records travel, so a record that moves meanwhile may count twice, but is not missed. */
#include "node/service/consumer/reset_preview.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/queue/letter.h"
#include "node/service/consumer/service_group.h"
#include "node/service/queue/service_queue_internal.h"
#include "proto/native/merge.h"

#define RESET_PREVIEWS_MAX 16 /* under way on a node */
#define WARNINGS_MAX 7
#define WARNING_SIZE 1024

enum source { SOURCE_SHARED, SOURCE_FAILED, SOURCE_RETRY, SOURCE_DEAD }; /* SHARED: a topic of a share group */

struct step {
    enum source source;
    uint64_t raft_group;
    int64_t position;
    int64_t reset_to;
    bool finds_rewind; /* first, which sets @reset_to */
    int64_t since_ms;  /* for that; 0 once the offset of this time is known */
};

/* The replayed offsets of one partition. */
struct range {
    uint64_t id;
    int64_t begin;
    int64_t end;
};

struct preview {
    const struct service_context *ctx;
    const Cairn__Native__PreviewResetRequest *request;
    service_preview_cb done;
    void *data;
    uint64_t deadline_ms;
    const struct coordinator_fetch *committed;
    struct task_op op;
    Cairn__Native__QueueCountRequest ranges;
    bool has_unknown_names;
    struct step *steps;
    size_t n_steps;
    size_t at;
    Cairn__Native__PreviewResetResponse response;
    char *warnings[WARNINGS_MAX];
    char texts[WARNINGS_MAX][WARNING_SIZE];
};

/* ---- the response ------------------------------------------------------------------------------------------------ */

static char *next_warning(struct preview *p)
{
    size_t i = p->response.n_warnings++;

    assert(i < WARNINGS_MAX);
    p->warnings[i] = p->texts[i];
    return p->texts[i];
}

static void warn(struct preview *p, uint64_t count, const char *one, const char *several, const char *consequence)
{
    if (count > 0) {
        (void)snprintf(next_warning(p), WARNING_SIZE, "%" PRIu64 " %s%s", count, count == 1 ? one : several,
                       consequence);
    }
}

static void respond(struct task *t)
{
    struct preview *p = t->state;
    Cairn__Native__PreviewResetResponse *r = &p->response;
    char topic[WARNING_SIZE / 2];

    (void)snprintf(topic, sizeof topic,
                   " in %s" QUEUE_RETRY_SUFFIX
                   " will be delivered again%s. Each attempt is a retry of its own, so one record can come many times",
                   p->request->group, p->request->delete_group ? " if the group comes back" : "");
    r->warnings = p->warnings;
    warn(p, r->repeated_retries, "processed retry", "processed retries", topic);
    warn(p, r->waiting_retries, "retry is waiting", "retries are waiting",
         p->request->delete_group
             ? ", and will be delivered if the group comes back, even if it reads the original records again"
             : " for records in the replayed range. Retries are delivered in addition to the replay, so these records "
               "can be processed twice. To avoid that, let the group finish its retries first");
    warn(p, r->dead_letters, "dead letter stays open", "dead letters stay open",
         p->request->delete_group
             ? ". If the group comes back and reads the original records again, a redrive delivers them once more"
             : " for records in the replayed range. A redrive delivers each such record once more, even if the replay "
               "has processed it: find them by their ORIGIN in \"cairn dead list\", and use \"cairn dead discard\" for "
               "those");
    warn(p, r->restarted_retries, "record that waits for a retry", "records that wait for a retry",
         " will be delivered as new, with all attempts");
    warn(p, r->skipped_retries, "record that waits for a retry", "records that wait for a retry",
         " will be skipped, without a retry or a dead letter");
    if (p->has_unknown_names) {
        (void)snprintf(next_warning(p), WARNING_SIZE,
                       "some retries or dead letters were not counted, although their topic may be one of these under "
                       "a former name, from before a restore or a mirror: see \"cairn dead list\"");
    }
    if (!r->complete) {
        (void)snprintf(next_warning(p), WARNING_SIZE,
                       "some retries or dead letters were not counted: a partition did not answer in time, or you may "
                       "not describe its topic");
    }
    task_finish(t);
    p->done(p->data, 0, r);
}

/* ---- counting ---------------------------------------------------------------------------------------------------- */

static void count_from(struct task *t, int64_t offset);

static void add_counts(struct preview *p, const Cairn__Native__QueueCountResponse *count, bool is_first)
{
    Cairn__Native__PreviewResetResponse *r = &p->response;
    enum source source = p->steps[p->at].source;

    *(source == SOURCE_DEAD ? &r->dead_letters : &r->waiting_retries) += count->records;
    if (is_first && source == SOURCE_RETRY) {
        r->repeated_retries += count->repeated;
        r->skipped_retries += count->skipped;
    } else if (is_first && source == SOURCE_SHARED) {
        r->restarted_retries += count->failed_after;
        r->skipped_retries += count->failed_before;
    }
}

static bool may_be_replayed(const struct task *t, const char *name)
{
    const Cairn__Native__PreviewResetRequest *request = ((struct preview *)t->state)->request;
    const struct metadata_fsm *m = service_metadata(t->service);

    for (size_t i = 0; i < request->n_offsets; i++) {
        const struct metadata_topic *topic = metadata_fsm_topic_named(m, request->offsets[i]->topic);
        if (topic != NULL && queue_may_have_had_name(t->service, topic, name)) {
            return true;
        }
    }
    return false;
}

static void count_received(struct task *t, struct peer_response *response)
{
    struct preview *p = t->state;
    const Cairn__Native__QueueAnswer *m = response->message;
    const Cairn__Native__QueueCountResponse *count = response->error == 0 ? m->count : NULL;

    if (count != NULL) {
        add_counts(p, count, response->data != NULL);
        for (size_t i = 0; i < count->n_other_topics && !p->has_unknown_names; i++) {
            p->has_unknown_names = may_be_replayed(t, count->other_topics[i]);
        }
    } else {
        p->response.complete = false;
    }
    int64_t next = count != NULL ? count->next : 0;
    p->at += next == 0;
    count_from(t, next);
}

/* False: out of memory. */
static bool add_retry_offset(struct task *t, const struct metadata_partition *partition, int64_t offset)
{
    Cairn__Native__PreviewResetResponse *r = &((struct preview *)t->state)->response;
    Cairn__Native__ResetOffset *o = task_alloc(t, 1, sizeof *o + sizeof partition->topic->name);

    if (o == NULL) {
        return false;
    }
    cairn__native__reset_offset__init(o);
    o->topic = memcpy(o + 1, partition->topic->name, sizeof partition->topic->name);
    o->partition = partition->partition;
    o->offset = offset;
    r->retry_offsets[r->n_retry_offsets++] = o;
    return true;
}

static void rewind_received(struct task *t, struct peer_response *response)
{
    struct preview *p = t->state;
    struct step *step = &p->steps[p->at];
    const Cairn__Native__QueueAnswer *m = response->message;
    const Cairn__Native__QueueCountResponse *count = response->error == 0 ? m->count : NULL;
    const struct metadata_partition *partition =
        metadata_fsm_partition_of_group(service_metadata(t->service), step->raft_group);

    if (count == NULL || count->rewind_to == NULL || partition == NULL) {
        p->response.retry_offsets_complete = false;
    } else if (step->since_ms > 0 || count->next > 0) {
        step->since_ms = 0;
        count_from(t, count->next);
        return;
    } else if (count->rewind_to->offset >= 0) {
        step->reset_to = count->rewind_to->offset;
        if (!add_retry_offset(t, partition, step->reset_to)) {
            return;
        }
    }
    step->finds_rewind = false;
    count_from(t, 0);
}

static void count_from(struct task *t, int64_t offset)
{
    static const enum queue_kind kinds[] = {QUEUE_SHARE, QUEUE_FAILED, QUEUE_SHARE, QUEUE_DEAD};
    Cairn__Native__QueueAsk ask = CAIRN__NATIVE__QUEUE_ASK__INIT;
    struct preview *p = t->state;
    const struct step *step = &p->steps[p->at];
    const struct metadata_partition *partition =
        p->at < p->n_steps ? metadata_fsm_partition_of_group(service_metadata(t->service), step->raft_group) : NULL;

    if (partition == NULL || service_deadline_ms(t->service, 0) >= p->deadline_ms) {
        p->response.complete = p->response.complete && p->at == p->n_steps;
        for (size_t i = p->at; i < p->n_steps; i++) {
            p->response.retry_offsets_complete &= !p->steps[i].finds_rewind;
        }
        respond(t);
        return;
    }
    Cairn__Native__QueueCountRequest count = p->ranges;
    count.kind = kinds[step->source];
    count.position = step->position;
    count.reset_to = step->reset_to;
    count.reads = step->source != SOURCE_SHARED && (count.n_partition_hashes > 0 || p->request->delete_group);
    ask.verb = QUEUE_COUNT;
    ask.group = p->request->group;
    ask.raft_group = step->raft_group;
    ask.topic = partition->topic->name;
    ask.partition = partition->partition;
    ask.offset = offset;
    ask.count = &count;
    if (step->finds_rewind) {
        Cairn__Native__RetryRewind rewind = CAIRN__NATIVE__RETRY_REWIND__INIT;
        rewind.since_ms = step->since_ms;
        count.rewind = &rewind;
        queue_call_leader(t, &ask, p->deadline_ms, rewind_received, NULL);
        return;
    }
    queue_call_leader(t, &ask, p->deadline_ms, count_received, offset == 0 ? p : NULL);
}

/* ---- what to count ----------------------------------------------------------------------------------------------- */

static int by_partition(const void *left, const void *right)
{
    const struct coordinator_part *a = left;
    const struct coordinator_part *b = right;
    int order = memcmp(&a->topic, &b->topic, sizeof a->topic);

    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

/* -1: none. */
static int64_t committed_offset(const struct preview *p, const struct metadata_partition *partition)
{
    const struct coordinator_part key = {.topic = partition->topic->id, .partition = (int32_t)partition->partition};
    const struct coordinator_fetch *f = p->committed;
    const struct coordinator_part *found =
        f->n_parts > 0 ? bsearch(&key, f->parts, f->n_parts, sizeof key, by_partition) : NULL;

    return found != NULL ? found->offset : -1;
}

static int by_id(const void *left, const void *right)
{
    const struct range *a = left;
    const struct range *b = right;

    return (a->id > b->id) - (a->id < b->id);
}

/* False: out of memory. */
static bool set_ranges(struct task *t, struct range *ranges, size_t n)
{
    Cairn__Native__QueueCountRequest *m = &((struct preview *)t->state)->ranges;

    qsort(ranges, n, sizeof *ranges, by_id);
    m->partition_hashes = task_alloc(t, n + 1, sizeof *m->partition_hashes);
    m->begins = task_alloc(t, n + 1, sizeof *m->begins);
    m->ends = task_alloc(t, n + 1, sizeof *m->ends);
    if (m->partition_hashes == NULL || m->begins == NULL || m->ends == NULL) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        m->partition_hashes[i] = ranges[i].id;
        m->begins[i] = ranges[i].begin;
        m->ends[i] = ranges[i].end;
    }
    m->n_partition_hashes = m->n_begins = m->n_ends = n;
    return true;
}

/* NULL: the group has no such topic, or the client may not know what is in it. */
static const struct metadata_topic *visible(struct task *t, const struct metadata_topic *topic)
{
    struct preview *p = t->state;

    if (topic != NULL && !service_sees_topic(t->service, p->ctx, topic->name)) {
        p->response.complete = false;
        return NULL;
    }
    return topic;
}

static uint32_t size_of(const struct metadata_topic *topic)
{
    return topic != NULL ? topic->n_partitions : 0;
}

static void add_topic(struct preview *p, const struct metadata_topic *topic, enum source source)
{
    for (uint32_t i = 0; i < size_of(topic); i++) {
        bool is_retry = source == SOURCE_RETRY;
        p->steps[p->n_steps++] = (struct step){.source = source,
                                               .raft_group = topic->partitions[i].group,
                                               .position = is_retry ? committed_offset(p, &topic->partitions[i]) : -1,
                                               .reset_to = is_retry && p->request->delete_group ? 0 : -1};
    }
}

/* What is left in a topic that the group no longer uses is delivered by a redrive, or when retries are on again. */
static void add_previous(struct task *t, Cairn__Native__QueueStatus **queues, size_t n, enum queue_kind kind,
                         const struct metadata_topic *present)
{
    struct preview *p = t->state;

    for (size_t i = 0; i < n; i++) {
        const struct metadata_partition *partition =
            metadata_fsm_partition_of_group(service_metadata(t->service), queues[i]->raft_group);
        if (queues[i]->kind == kind && queues[i]->lag > 0 && partition != NULL && partition->topic->deleted_ms == 0 &&
            partition->topic != present && visible(t, partition->topic) != NULL) {
            p->steps[p->n_steps++] = (struct step){.source = kind == QUEUE_DEAD ? SOURCE_DEAD : SOURCE_FAILED,
                                                   .raft_group = partition->group,
                                                   .position = -1,
                                                   .reset_to = -1};
        }
    }
}

/* @retry is NULL if the client may not see it. */
static void plan_rewind(struct task *t, const struct metadata_topic *retry, struct step *steps)
{
    struct preview *p = t->state;

    p->response.retry_offsets_complete = retry == queue_retry_topic(service_metadata(t->service), p->request->group);
    for (uint32_t i = 0; p->request->rewind != NULL && i < size_of(retry); i++) {
        steps[i].finds_rewind = steps[i].reset_to < 0;
        steps[i].since_ms = p->request->rewind->since_ms;
    }
}

/* A share group may have finished records beyond its start offset, so its ranges have no end. */
static void plan(struct task *t, Cairn__Native__QueueStatus **queues, size_t n_queues)
{
    struct preview *p = t->state;
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct queue_rules *rules = service_queue_rules(t->service, p->request->group);
    const struct metadata_topic *failed = visible(t, queue_usable_topic(m, rules->failed.name));
    const struct metadata_topic *retry = visible(t, queue_retry_topic(m, p->request->group));
    const struct metadata_topic *dead = visible(t, queue_usable_topic(m, rules->dead.name));
    size_t n = p->request->n_offsets;
    struct range *ranges = task_alloc(t, n + 1, sizeof *ranges);
    size_t n_ranges = 0;

    p->steps = task_alloc(t, n + n_queues + size_of(failed) + size_of(retry) + size_of(dead) + 1, sizeof *p->steps);
    p->response.retry_offsets = (Cairn__Native__ResetOffset **)task_alloc(t, size_of(retry) + 1, sizeof(void *));
    if (ranges == NULL || p->steps == NULL || p->response.retry_offsets == NULL) {
        return;
    }
    add_topic(p, failed, SOURCE_FAILED);
    add_previous(t, queues, n_queues, QUEUE_FAILED, failed);
    struct step *retry_steps = &p->steps[p->n_steps];
    add_topic(p, retry, SOURCE_RETRY);
    add_topic(p, dead, SOURCE_DEAD);
    add_previous(t, queues, n_queues, QUEUE_DEAD, dead);
    for (size_t i = 0; i < n_queues && p->committed->share && p->request->delete_group; i++) {
        if (queues[i]->kind == QUEUE_SHARE && !queue_is_retry_topic(p->request->group, queues[i]->topic)) {
            int64_t restart = rules->start == QUEUE_START_EARLIEST ? 0 : INT64_MAX;
            p->steps[p->n_steps++] = (struct step){
                .source = SOURCE_SHARED, .raft_group = queues[i]->raft_group, .position = -1, .reset_to = restart};
        }
    }
    for (size_t i = 0; i < n; i++) {
        const Cairn__Native__ResetOffset *o = p->request->offsets[i];
        const struct metadata_topic *topic = metadata_fsm_topic_named(m, o->topic);
        int64_t begin = o->offset > 0 ? o->offset : 0;
        if (!service_sees_topic(t->service, p->ctx, o->topic) || o->partition >= size_of(topic)) {
            p->response.complete = false;
            continue;
        }
        const struct metadata_partition *partition = &topic->partitions[o->partition];
        int64_t committed = committed_offset(p, partition);
        if (topic == retry) {
            retry_steps[o->partition].reset_to = begin;
            continue;
        }
        if (p->committed->share) {
            p->steps[p->n_steps++] = (struct step){
                .source = SOURCE_SHARED, .raft_group = partition->group, .position = -1, .reset_to = begin};
        }
        bool goes_back = committed < 0 || begin < committed;
        if (goes_back || p->request->rewind != NULL) { /* an earlier reset may have rewound it already */
            ranges[n_ranges++] = (struct range){letter_partition_id(o->topic, o->partition), begin,
                                                committed < 0 ? INT64_MAX : committed};
        }
    }
    if (set_ranges(t, ranges, n_ranges)) {
        plan_rewind(t, retry, retry_steps);
        count_from(t, 0);
    }
}

static void queues_described(void *data, int error, Cairn__Native__QueueStatus **queues, size_t n)
{
    struct preview *p = data;

    if (task_op_end(&p->op)) {
        p->response.complete = error == 0;
        plan(p->op.task, queues, n);
    }
}

static void offsets_fetched(struct task *t, void *data)
{
    struct coordinator_fetch *f = &((struct coordinator_op *)data)->u.fetch;
    struct preview *p = t->state;

    if (f->request.error != 0) {
        task_finish(t);
        p->done(p->data, f->request.error, NULL);
        return;
    }
    if (f->n_parts > 0) {
        qsort(f->parts, f->n_parts, sizeof *f->parts, by_partition);
    }
    p->committed = f;
    task_op_begin(t, &p->op, NULL);
    service_describe_queues(t->service, p->ctx, p->request->group, queues_described, p);
}

static void preview_cancelled(struct task *t)
{
    struct preview *p = t->state;

    p->done(p->data, task_new_error(t->service), NULL);
}

void service_preview_reset(struct service *s, const struct service_context *ctx,
                           const Cairn__Native__PreviewResetRequest *request, service_preview_cb done, void *data)
{
    static const struct task_kind kind = {.size = sizeof(struct preview), .cancelled = preview_cancelled};
    Cairn__Native__PreviewResetResponse nothing = CAIRN__NATIVE__PREVIEW_RESET_RESPONSE__INIT;
    int rv = queue_admit_group(s, ctx, request->group);

    nothing.complete = true;
    if (rv == ERR_INVALID_GROUP && request->group[0] != '\0') { /* its id is too long for it to have retries */
        done(data, 0, &nothing);
        return;
    }
    if (rv == 0 && request->delete_group && request->n_offsets > 0) {
        rv = ERR_INVALID;
    }
    if (rv == 0 && task_count(s, &kind) >= RESET_PREVIEWS_MAX) {
        rv = ERR_BUSY;
    }
    struct task *t = rv == 0 ? task_new(s, &kind) : NULL;
    if (t == NULL) {
        done(data, rv != 0 ? rv : task_new_error(s), NULL);
        return;
    }
    struct preview *p = t->state;
    p->ctx = ctx;
    p->request = request;
    p->done = done;
    p->data = data;
    p->deadline_ms = service_deadline_ms(s, RESET_PREVIEW_MS);
    p->response = nothing;
    cairn__native__queue_count_request__init(&p->ranges);
    const struct coordinator_fetch fetch = {.group = request->group, .all = true};
    task_on_coordinator(t, "", &(struct coordinator_op){.verb = COORDINATOR_FETCH, .u.fetch = fetch}, offsets_fetched);
}
