/* What has become of the records that a search has found. The command and the console both ask this.
 *
 * The timers and the groups' offsets are looked up in the client's name. Then, for one group after the other, the
 * leaders of its queues list their copies of the records (node/shard/queue/queue_trace.c). They are asked in the order
 * in which failed records travel, so a record that moves on meanwhile is not missed. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/schedule_routes.h"
#include "node/service/console/trace_internal.h"
#include "node/service/queue/service_queue_internal.h"
#include "node/service/service_audit.h"

#define TRACES_MAX 8             /* under way on a node */
#define TRACE_KEYS_MAX 16u       /* whose timers are looked up */
#define TRACE_RESULTS_MAX 100000 /* pairs of a record and a group */
#define TRACE_TIMEOUT_MS 8000    /* libcairn asks another node after 10 s */
#define LEADER_TIMEOUT_MS 3000

static const enum queue_kind kinds[SOURCES] = {QUEUE_SHARE, QUEUE_FAILED, QUEUE_SHARE, QUEUE_DEAD};
static const char *const contents[SOURCES] = {"attempts", "failures", "retries", "dead letters"};

/* A native call in the client's name. */
struct trace_call {
    struct task_op op;
    struct service_pass pass;
    task_cb *done;
    const Cairn__Native__ListGroupsResponse *list; /* the groups whose lag it asks for */
    ProtobufCBinaryData key;
    char topic[METADATA_NAME_MAX + 1];
};

static struct group_trace *group_of(const struct task *t)
{
    return &((struct trace *)t->state)->group;
}

static bool is_at_limit(const struct task *t)
{
    const struct trace *trace = t->state;

    return env_now_ms(t->service->env) >= trace->deadline_ms || trace->n_results >= TRACE_RESULTS_MAX;
}

__attribute__((format(printf, 3, 4))) static void note(struct task *t, const char *list, const char *format, ...)
{
    struct trace *trace = t->state;
    char text[4 * ERRMSG_SIZE];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    trace->out_of_memory |= !trace_add_text(trace->out, list, text);
}

static void release_call(void *data)
{
    message_free(((struct trace_call *)data)->pass.answer);
}

static void pass_done(struct service_pass *p)
{
    struct trace_call *c = p->data;

    task_op_complete(&c->op, c->done, c);
}

/* @done runs later, so the caller can still fill in the rest. NULL: out of memory. */
static struct trace_call *ask(struct task *t, uint32_t node, const void *request, task_cb *done)
{
    const struct call_row row = call_row_for(request);
    struct trace_call *c = task_own(t, task_alloc(t, 1, sizeof *c), release_call);

    if (c != NULL) {
        c->pass =
            (struct service_pass){.node = node, .call = row.call, .kind = row.response, .done = pass_done, .data = c};
        c->done = done;
        task_op_begin(t, &c->op, NULL);
        service_pass(t->service, ((struct trace *)t->state)->q->ctx, &c->pass, request);
    }
    return c;
}

/* ---- timers ---- */

static void timer_received(struct task *t, void *data)
{
    const struct trace_call *c = data;
    const Cairn__Native__DescribeSchedulesResponse *m = c->pass.answer;
    struct trace *trace = t->state;

    if (m == NULL || m->schedules[0]->key_uncertain) {
        note(t, "not_searched", "the timers in %s: %s", c->topic, m == NULL ? c->pass.text : TRACE_HIDDEN_TEXT);
    }
    const Cairn__Native__ScheduledRecord *r = m != NULL ? m->schedules[0]->record : NULL;
    if (r == NULL) {
        return;
    }
    Cairn__Native__TracedTimer *timer = message_add(trace->out, "timers");
    if (timer == NULL || !trace_set_key(&timer->key, c->key) || !trace_set_text(&timer->topic, c->topic)) {
        trace->out_of_memory = true;
        return;
    }
    timer->partition = r->partition;
    timer->offset = r->offset;
    timer->due_ms = r->due_ms;
    timer->paused = m->schedules[0]->paused;
}

/* The key of the request, and those of its records. A result above TRACE_KEYS_MAX: there are more. */
static size_t list_keys(const TraceRequest *m, ProtobufCBinaryData keys[TRACE_KEYS_MAX + 1])
{
    size_t n = 0;

    for (size_t i = 0; i <= m->n_records && n <= TRACE_KEYS_MAX; i++) {
        ProtobufCBinaryData key = i == 0 ? m->key : m->records[i - 1]->key;
        bool is_new = key.len > 0;
        for (size_t k = 0; is_new && k < n; k++) {
            is_new = keys[k].len != key.len || memcmp(keys[k].data, key.data, key.len) != 0;
        }
        if (is_new) {
            keys[n++] = key;
        }
    }
    return n;
}

static void find_timers(struct task *t, const struct metadata_topic *schedule)
{
    Cairn__Native__DescribeSchedulesRequest m = CAIRN__NATIVE__DESCRIBE_SCHEDULES_REQUEST__INIT;
    struct trace *trace = t->state;
    ProtobufCBinaryData keys[TRACE_KEYS_MAX + 1];
    size_t n = list_keys(trace->request, keys);

    if (!service_may(t->service, trace->q->ctx, ACL_READ, ACL_TOPIC, schedule->name)) {
        note(t, "not_searched", "the timers in %s: you may not read that topic",
             service_sees_topic(t->service, trace->q->ctx, schedule->name) ? schedule->name : "a schedule topic");
        return;
    }
    if (n > TRACE_KEYS_MAX) {
        n = TRACE_KEYS_MAX;
        note(t, "not_searched", "the timers in %s of all but %zu keys: trace each key", schedule->name, n);
    }
    m.name = (char *)(uintptr_t)schedule->name;
    for (size_t i = 0; i < n; i++) {
        m.key = keys[i];
        struct trace_call *c = ask(t, service_self(t->service), &m, timer_received);
        if (c != NULL) {
            c->key = keys[i];
            (void)snprintf(c->topic, sizeof c->topic, "%s", schedule->name);
        }
    }
}

/* ---- asking the leaders ---- */

static void ask_leader(struct task *t, int64_t offset);
static void trace_next_group(struct task *t, void *data);

/* NULL: its topic was deleted. */
static const struct metadata_partition *step_partition(const struct task *t)
{
    const struct group_trace *g = group_of(t);

    return metadata_fsm_partition_of_group(service_metadata(t->service), g->steps[g->at].raft_group);
}

static void note_step(struct task *t, const char *why)
{
    const struct group_trace *g = group_of(t);
    const struct metadata_partition *p = step_partition(t);

    if (p != NULL) {
        note(t, "not_searched", "the %s of group \"%s\" in %s/%u: %s", contents[g->steps[g->at].source], g->lag->group,
             p->topic->name, p->partition, why);
    }
}

static void skip_step(struct task *t, const char *why)
{
    note_step(t, why);
    group_of(t)->at++;
}

/* The keys and reasons of copies are shown. The HTTP API has audited only the traced topic. */
static void audit_copies(struct task *t, const struct metadata_topic *topic)
{
    const struct service_context *ctx = ((struct trace *)t->state)->q->ctx;
    struct group_trace *g = group_of(t);

    if (!ctx->who->one_request) { /* not of HTTP */
        service_audit_fetch(t->service, ctx, topic);
    } else if (g->steps[g->at].source != SOURCE_SHARED && !uuid_equal(&g->audited_topic, &topic->id)) {
        g->audited_topic = topic->id;
        service_audit_read(t->service, ctx, topic->name);
    }
}

static void warn_of_names(struct task *t, const Cairn__Native__QueueCountResponse *count)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct trace *trace = t->state;
    const struct group_trace *g = &trace->group;
    const struct metadata_topic *topic = metadata_fsm_topic_named(m, trace->request->topic);

    if (!trace->names_are_exact && count->trace->n_records > 0 && g->steps[g->at].source != SOURCE_SHARED) {
        note(t, "warnings",
             "%s has shared a name with another topic: a retry or dead letter of group \"%s\" may be of that one",
             trace->request->topic, g->lag->group);
    }
    for (size_t i = 0; topic != NULL && i < count->n_other_topics; i++) {
        if (queue_may_have_had_name(t->service, topic, count->other_topics[i])) {
            note(t, "warnings",
                 "group \"%s\" has a matching retry or dead letter from \"%s\", which is not shown. That may be a name "
                 "that %s had before it was restored or mirrored: see \"cairn dead list\"",
                 g->lag->group, count->other_topics[i], topic->name);
        }
    }
}

static void copies_received(struct task *t, struct peer_response *response)
{
    struct trace *trace = t->state;
    const Cairn__Native__QueueAnswer *m = response->message;
    const Cairn__Native__QueueCountResponse *count = response->error == 0 ? m->count : NULL;

    if (count == NULL || count->trace == NULL) {
        skip_step(t, "its leader has not answered");
        ask_leader(t, 0);
        return;
    }
    for (size_t i = 0; i < count->trace->n_records && !trace->out_of_memory; i++) {
        trace->out_of_memory =
            count->trace->records[i]->n_groups > 0 && !trace_add_copy(trace, count->trace->records[i]);
    }
    if (count->trace->n_records > 0 && step_partition(t) != NULL) {
        audit_copies(t, step_partition(t)->topic);
    }
    warn_of_names(t, count);
    if (count->trace->n_not_searched > 0 && trace->group.reads) {
        note_step(t, count->trace->not_searched[0]);
    }
    trace->group.at += count->next == 0;
    ask_leader(t, count->next);
}

static void ask_leader(struct task *t, int64_t offset)
{
    Cairn__Native__QueueCountRequest count = CAIRN__NATIVE__QUEUE_COUNT_REQUEST__INIT;
    struct group_trace *g = group_of(t);
    struct trace *trace = t->state;
    Cairn__Native__QueueAsk ask;

    for (; g->at < g->n_steps && !trace->out_of_memory; offset = 0) {
        const struct step *step = &g->steps[g->at];
        const struct metadata_partition *p = step_partition(t);
        if (p == NULL || is_at_limit(t)) {
            skip_step(t, "the trace is too large or too slow; search that topic with \"cairn consume\"");
            continue;
        }
        count.kind = kinds[step->source];
        count.position = step->source == SOURCE_RETRY ? trace_committed_offset(g, p->topic->name, p->partition) : -1;
        count.reset_to = -1;
        count.reads = step->source != SOURCE_SHARED;
        count.with_finished = g->reads && (g->lost_retries || g->lost_letters);
        count.trace = trace->request;
        queue_request_init(&ask, QUEUE_COUNT, g->lag->group, p);
        ask.offset = offset;
        ask.count = &count;
        queue_call_leader(t, &ask, MIN(service_deadline_ms(t->service, LEADER_TIMEOUT_MS), trace->deadline_ms),
                          copies_received, NULL);
        return;
    }
    task_sleep(t, 0, trace_next_group, NULL);
}

/* ---- which partitions to ask ---- */

static void add_step(struct task *t, enum source source, const struct metadata_partition *p)
{
    struct group_trace *g = group_of(t);
    const struct service_context *ctx = ((struct trace *)t->state)->q->ctx;
    const char *topic = p->topic->name;

    if (service_may(t->service, ctx, ACL_READ, ACL_TOPIC, topic)) {
        g->steps[g->n_steps++] = (struct step){source, p->group};
    } else if (g->reads) {
        note(t, "not_searched", "the %s of group \"%s\": you may not read %s", contents[source], g->lag->group,
             service_sees_topic(t->service, ctx, topic) ? topic : "their topic");
    } else {
        note(t, "warnings",
             "groups that do not read this topic have retry or dead-letter topics that you may not read");
    }
}

static bool has_record_in(const TraceRequest *m, const struct metadata_partition *p)
{
    for (size_t i = 0; i < m->n_records && strcmp(p->topic->name, m->topic) == 0; i++) {
        if (m->records[i]->partition == p->partition) {
            return true;
        }
    }
    return false;
}

/* The group's present topics are asked even if no replica has described their queues. */
static void plan(struct task *t, Cairn__Native__QueueStatus **queues, size_t n)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct group_trace *g = group_of(t);
    const struct queue_rules *rules = service_queue_rules(t->service, g->lag->group);
    const struct metadata_topic *present[SOURCES] = {NULL, queue_usable_topic(m, rules->failed.name),
                                                     queue_retry_topic(m, g->lag->group),
                                                     queue_usable_topic(m, rules->dead.name)};
    size_t most = n + 1;

    for (enum source s = 0; s < SOURCES; s++) {
        most += present[s] != NULL ? present[s]->n_partitions : 0;
    }
    g->steps = task_alloc(t, most, sizeof *g->steps);
    if (g->steps == NULL) {
        return;
    }
    for (enum source s = 0; s < SOURCES; s++) {
        for (uint32_t i = 0; present[s] != NULL && i < present[s]->n_partitions; i++) {
            add_step(t, s, &present[s]->partitions[i]);
        }
        for (size_t i = 0; i < n && s != SOURCE_RETRY; i++) {
            const struct metadata_partition *p = metadata_fsm_partition_of_group(m, queues[i]->raft_group);
            if (queues[i]->kind != kinds[s] || p == NULL || p->topic->deleted_ms != 0) {
                continue;
            }
            g->lost_letters |= s == SOURCE_DEAD && queues[i]->lost > 0;
            if (s == SOURCE_SHARED ? has_record_in(((struct trace *)t->state)->request, p) : p->topic != present[s]) {
                add_step(t, s, p);
            }
        }
    }
    ask_leader(t, 0);
}

static void queues_described(void *data, int error, Cairn__Native__QueueStatus **queues, size_t n)
{
    struct task_op *op = data;

    if (!task_op_end(op)) {
        return;
    }
    if (error != 0) {
        note(op->task, "not_searched", "some retries of group \"%s\": %s", group_of(op->task)->lag->group,
             err_text(error));
    }
    plan(op->task, queues, n);
}

/* A record that is gone without a copy cannot be found by its key. */
static void warn_of_losses(struct task *t, const GroupLag *lag)
{
    if (lag->account->lost_records > 0) {
        note(t, "warnings", "group \"%s\" has lost records (%" PRId64 "), and the trace may not show those that match",
             lag->group, lag->account->lost_records);
    }
    if (lag->account->dropped_records > 0) {
        note(t, "warnings", "group \"%s\" has dropped records (%" PRId64 "), which are shown as committed past",
             lag->group, lag->account->dropped_records);
    }
}

/* False: the group has nothing to do with the topic. */
static bool begin_group(struct task *t, const GroupLag *lag)
{
    struct trace *trace = t->state;
    struct group_trace *g = &trace->group;

    *g = (struct group_trace){.lag = lag, .lost_letters = lag->account != NULL && lag->account->lost_dead_letters > 0};
    for (size_t i = 0; i < lag->n_partitions; i++) {
        const Cairn__Native__PartitionLag *p = lag->partitions[i];
        g->reads |= strcmp(p->topic, trace->request->topic) == 0;
        g->lost_retries |=
            queue_is_retry_topic(lag->group, p->topic) && p->status != NULL && p->status->lost_records > 0;
    }
    if (!g->reads && service_queue_rules(t->service, lag->group)->group[0] == '\0') {
        return false;
    }
    for (size_t i = 0; g->reads && i < trace->out->n_records && !trace->out_of_memory; i++) {
        trace->out_of_memory =
            !trace->out->records[i]->missing && trace_result_of(trace, trace->out->records[i]) == NULL;
    }
    if (g->reads && lag->account != NULL) {
        warn_of_losses(t, lag);
    }
    task_op_begin(t, &g->op, NULL);
    service_describe_queues(t->service, trace->q->ctx, lag->group, queues_described, &g->op);
    return true;
}

/* ---- all groups ---- */

/* Groups that only have unread retries wait for a second pass, so that they cannot use up the time of the others. */
static void trace_next_group(struct task *t, void *data)
{
    struct trace *trace = t->state;
    size_t n = trace->groups->n_groups;

    while (!trace->out_of_memory && n > 0 && trace->n_traced < 2 * n) {
        bool is_second_pass = trace->n_traced >= n;
        size_t i = trace->n_traced++ % n;
        const GroupLag *lag = trace->groups->groups[i];
        bool is_repeated = i > 0 && strcmp(lag->group, trace->groups->groups[i - 1]->group) == 0;
        bool only_retries = lag->error == ERR_NOT_FOUND || lag->error == TRACE_GROUP_UNLISTED;

        if (is_repeated || only_retries != is_second_pass || (lag->error == ERR_NOT_FOUND && lag->n_partitions == 0) ||
            !service_may(t->service, trace->q->ctx, ACL_DESCRIBE, ACL_GROUP, lag->group)) {
            continue;
        }
        if (is_at_limit(t)) {
            note(t, "not_searched", "the groups from \"%s\" on: the trace is too large or too slow", lag->group);
            break;
        }
        if (lag->error != 0 && !only_retries) {
            note(t, "not_searched", "group \"%s\": %s", lag->group, err_text((int)lag->error));
        } else if (begin_group(t, lag)) {
            return;
        }
    }
    trace->out_of_memory |= !message_move(trace->out, trace->earlier, "records");
    task_finish(t);
    trace->q->done(trace->q, trace->out_of_memory ? ERR_NOMEM : 0);
}

static void groups_listed(struct task *t)
{
    struct trace *trace = t->state;

    if (merge_silent(&trace->coverage) > 0) {
        note(t, "not_searched", "some groups: their coordinator has not answered");
    }
    message_sort(trace->groups, "groups", trace_compare_groups, false);
    trace_next_group(t, NULL);
}

static void lag_received(struct task *t, void *data)
{
    struct trace_call *c = data;
    struct trace *trace = t->state;
    const Cairn__Native__GroupLagResponse *m = c->pass.answer;
    bool is_whole = m != NULL && m->n_groups >= c->list->n_groups; /* else a coordinator may have moved meanwhile */

    merge_cover(&trace->coverage, is_whole ? &c->list->covered : NULL);
    trace->out_of_memory |= m != NULL && !message_move(trace->groups, c->pass.answer, "groups");
}

/* Only the list tells which coordinators a node speaks for. */
static void list_received(struct task *t, void *data)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;
    const struct service_pass *list = &((struct trace_call *)data)->pass;

    if (list->error != 0) {
        merge_cover(&((struct trace *)t->state)->coverage, NULL);
        return;
    }
    m.long_answer = true;
    m.filter = &((struct trace *)t->state)->filter;
    struct trace_call *c = ask(t, list->node, &m, lag_received);
    if (c != NULL) {
        c->list = list->answer;
    }
}

static void list_groups(struct task *t)
{
    Cairn__Native__ListGroupsRequest list = CAIRN__NATIVE__LIST_GROUPS_REQUEST__INIT;
    const struct metadata_fsm *m = service_metadata(t->service);

    if (!trace_choose_groups(t)) {
        return;
    }
    list.long_answer = true;
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        (void)ask(t, metadata_fsm_node_at(m, i)->node, &list, list_received);
    }
    task_when_idle(t, groups_listed);
}

/* ---- the request ---- */

static void begin(struct task *t, struct service_question *q, const struct metadata_topic *topic)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct trace *trace = t->state;

    *trace = (struct trace){
        .q = q,
        .request = task_own(t, message_copy(q->request), message_free),
        .out = q->answer,
        .earlier = task_own(t, message_new(&cairn__native__trace_response__descriptor), message_free),
        .deadline_ms = service_deadline_ms(t->service, TRACE_TIMEOUT_MS),
        .names_are_exact = !queue_has_shared_name(t->service, topic, NULL),
        .groups = task_own(t, message_new(&cairn__native__group_lag_response__descriptor), message_free)};
    if (trace->request == NULL || trace->earlier == NULL || trace->groups == NULL) {
        return;
    }
    message_sort(trace->request, "records", trace_by_place, true);
    for (size_t i = 0; i < trace->request->n_records && !trace->out_of_memory; i++) {
        trace->out_of_memory = trace_keep_record(trace, trace->out, trace->request->records[i], false) == NULL;
    }
    if (!service_may(t->service, q->ctx, ACL_DESCRIBE, ACL_GROUP, ACL_EVERY)) {
        note(t, "warnings", "groups that you may not describe are not shown");
    }
    if (topic_follows(&topic->mirroring)) {
        note(t, "warnings", "%s is a mirror's copy, whose records, offsets and retries may be behind: trace its source",
             topic->name);
    }
    if (topic->rules.schedule.enabled) {
        find_timers(t, topic);
    }
    for (const struct metadata_topic *s = schedule_source_after(m, topic->name, NULL); s != NULL;
         s = schedule_source_after(m, topic->name, s)) {
        find_timers(t, s);
    }
    trace_ask_for_queues(t);
    task_when_idle(t, list_groups);
}

static void trace_cancelled(struct task *t)
{
    struct service_question *q = ((struct trace *)t->state)->q;

    q->done(q, task_new_error(t->service));
}

static bool has_places(const struct metadata_topic *topic, const TraceRequest *m)
{
    for (size_t i = 0; i < m->n_records; i++) {
        if (m->records[i]->partition >= topic->n_partitions || m->records[i]->offset < 0) {
            return false;
        }
    }
    return true;
}

void service_trace(struct service_question *q)
{
    static const struct task_kind kind = {.size = sizeof(struct trace), .cancelled = trace_cancelled};
    const TraceRequest *m = q->request;

    if (!question_begin(q)) {
        return;
    }
    const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(q->service), m->topic);
    int rv = service_authorize(q->service, q->ctx, ACL_TOPIC, m->topic);
    rv = rv != 0 ? rv : service_queues_ready(q->service);
    if (rv != 0 || topic == NULL) {
        q->done(q, rv != 0 ? rv : ERR_UNKNOWN_TOPIC);
    } else if (m->n_records > TRACE_RECORDS_MAX ||
               protobuf_c_message_get_packed_size(&m->base) > TRACE_REQUEST_MAX_BYTES) {
        question_fail(q, ERR_INVALID, "a trace may name %u records, with %u KiB of keys", TRACE_RECORDS_MAX,
                      TRACE_REQUEST_MAX_BYTES >> 10);
    } else if (!has_places(topic, m)) {
        question_fail(q, ERR_INVALID, "each record needs a partition below %u, and an offset of 0 or more",
                      topic->n_partitions);
    } else if (task_count(q->service, &kind) >= TRACES_MAX) {
        question_fail(q, ERR_BUSY, "too many traces run on this node: try again later");
    } else {
        struct task *t = task_new(q->service, &kind);
        if (t == NULL) {
            q->done(q, task_new_error(q->service));
        } else {
            begin(t, q, topic);
        }
    }
}
