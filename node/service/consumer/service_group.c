/* Sends calls to the coordinators on this node. */
#include "node/service/consumer/service_group.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/consumer/consumer_loss.h"
#include "node/fsm/coordinator/streams_topology.h"
#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/service/consumer/consumer_internal.h"
#include "proto/kafka/kafka_consumer.h"
#include "raft/env/env_uuid.h"

#define ASSIGNMENT_MEMORY_BYTES (16u << 20)
#define LOOKUPS_MAX 3 /* for one call; its group may change between question and answer */

/* Evaluates a group before its offsets are reset, or groups before they are deleted. */
struct loss_check {
    struct service_lag lag;
    struct service_lag_group groups[];
};

struct service_groups *service_groups_new(uint32_t calls)
{
    struct service_groups *g = calloc(1, sizeof *g + calls * sizeof g->calls[0]);
    if (g == NULL) {
        return NULL;
    }
    g->n = calls;
    list_init(&g->link);
    return g;
}

void service_groups_free(struct service_groups *g)
{
    if (g == NULL) {
        return;
    }
    for (uint32_t i = 0; i < g->n; i++) {
        struct coordinator_op *op = &g->calls[i].op;

        /* These can own memory even if no coordinator has seen them. */
        if (op->verb == COORDINATOR_BEAT || (op->verb == COORDINATOR_FETCH && op->u.fetch.all)) {
            op->u.request.verb = op->verb;
        }
        coordinator_request_release(&g->calls[i].op.u.request);
        topic_table_clear(&g->calls[i].op.u.request.replaced);
        free(g->calls[i].matching);
    }
    if (g->loss_check != NULL) {
        service_lag_close(&g->loss_check->lag);
        free(g->loss_check);
    }
    free(g);
}

/* The consumer group that a call names; NULL: none (list). */
static const char *group_named(const struct coordinator_op *op)
{
    switch (op->verb) {
    case COORDINATOR_JOIN:
        return op->u.join.group;
    case COORDINATOR_SYNC:
        return op->u.sync.group;
    case COORDINATOR_HEARTBEAT:
        return op->u.heartbeat.group;
    case COORDINATOR_BEAT:
        return op->u.beat.group;
    case COORDINATOR_LEAVE:
        return op->u.leave.group;
    case COORDINATOR_COMMIT:
        return op->u.commit.group;
    case COORDINATOR_FETCH:
        return op->u.fetch.group;
    case COORDINATOR_FORGET:
        return op->u.forget.group;
    case COORDINATOR_DELETE:
        return op->u.del.group;
    case COORDINATOR_DESCRIBE:
        return op->u.describe.group;
    case COORDINATOR_SETTLE:
        return op->u.settle.group;
    case COORDINATOR_LIST:
        return NULL;
    }
    return NULL;
}

/* ---- topics -------------------------------------------------------------------------------------------------------------- */

static const struct metadata_topic *topic_of(const struct service *s, const struct coordinator_part *part)
{
    if (!uuid_is_nil(&part->topic)) {
        return metadata_readable_topic(service_metadata(s), &part->topic);
    }
    return part->topic_name == NULL ? NULL : metadata_readable_topic_named(service_metadata(s), part->topic_name);
}

/* Find the topic of each part. With @must_exist, a topic that does not exist is an error of its part; the other parts
 * continue. */
static void resolve(const struct service *s, struct coordinator_part *parts, uint32_t n, bool must_exist)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_topic *t = topic_of(s, &parts[i]);
        bool exists = metadata_topic_partition(t, parts[i].partition) != NULL;
        parts[i].error = exists || !must_exist ? 0 : ERR_UNKNOWN_TOPIC;
        if (t != NULL) {
            parts[i].topic = t->id;
        }
    }
}

/* The coordinator compares topic names with subscriptions, perhaps on another thread while this thread applies a
 * topic's deletion. So it gets copies. If there was no memory for a copy, it refuses the part. */
static void copy_names(const struct service *s, struct coordinator_part *parts, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_topic *t = metadata_readable_topic(service_metadata(s), &parts[i].topic);
        if (parts[i].topic_name == NULL && t != NULL) {
            parts[i].metadata_out = blob_text(t->name);
            parts[i].topic_name = parts[i].metadata_out == NULL ? NULL : parts[i].metadata_out->data;
        }
    }
}

static void drop_names(struct coordinator_part *parts, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        if (parts[i].metadata_out != NULL) {
            blob_release(parts[i].metadata_out);
            parts[i].metadata_out = NULL;
            parts[i].topic_name = NULL;
        }
    }
}

static void name_parts(const struct service *s, struct coordinator_part *parts, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_topic *t = metadata_readable_topic(service_metadata(s), &parts[i].topic);
        if (parts[i].topic_name == NULL && t != NULL) {
            parts[i].topic_name = t->name;
        }
    }
}

/* Whether @part has a leader epoch that its partition has not reached, and that may be one of an earlier topic of this
 * name. Java's consumer would wait for it for ever. */
static bool has_epoch_of_old_topic(const struct service *s, const struct metadata_topic *t,
                                   const struct coordinator_part *part)
{
    const struct metadata_partition *p = metadata_topic_partition(t, part->partition);
    uint64_t term = 0;

    if (p == NULL || part->leader_epoch < 0 || name_history_replaced_index(service_metadata(s), t) == 0) {
        return false;
    }
    (void)service_leader_of(s, p->group, &term);
    return (uint64_t)part->leader_epoch > term;
}

/* A consumer that came from the source of a mirror or a restore may have committed a leader epoch of that cluster. */
static void hide_source_epochs(const struct service *s, struct coordinator_part *parts, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_topic *t = metadata_readable_topic(service_metadata(s), &parts[i].topic);
        if (t != NULL &&
            (t->mirroring.state != MIRROR_NONE || t->restored_by != 0 || has_epoch_of_old_topic(s, t, &parts[i]))) {
            parts[i].leader_epoch = -1;
        }
    }
}

/* Kafka's tools cannot show a warning. The group is evaluated before a reset, so its status has the old offsets. */
static void log_rewound_retries(struct service *s, const struct coordinator_commit *commit)
{
    const struct metadata_topic *retry = queue_retry_topic(service_metadata(s), commit->group);

    for (uint32_t i = 0; retry != NULL && i < commit->n_parts; i++) {
        const struct coordinator_part *p = &commit->parts[i];
        if (p->error == 0 && uuid_equal(&p->topic, &retry->id) &&
            p->offset < lag_status_last_offset(s, commit->group, &p->topic, p->partition)) {
            log_event(service_env(s)->logger, LOG_WARN, "retries_will_repeat",
                      "group=%s text=\"its retry topic was rewound, so it gets finished retries again\"", commit->group);
            return;
        }
    }
}

/* From the answer with all offsets of a group, remove those of topics that are deleted or that the client may not see.
 * The lag needs those in a GROUP.retry that can be undeleted. */
static void drop_hidden_topics(const struct service_groups *g, struct coordinator_fetch *f)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < f->n_parts; i++) {
        const struct metadata_topic *t = metadata_readable_topic(service_metadata(g->service), &f->parts[i].topic);
        const struct metadata_topic *deleted =
            metadata_fsm_restorable_topic(service_metadata(g->service), &f->parts[i].topic);
        if (f->unchecked && deleted != NULL && queue_is_retry_topic(f->group, deleted->name)) {
            t = deleted;
        }
        if (t == NULL || !service_sees_topic(g->service, g->ctx, t->name)) {
            blob_release(f->parts[i].metadata_out);
            container_of(f, struct service_group_call, op.u.fetch)->topics_hidden |= t != NULL;
        } else {
            f->parts[kept++] = f->parts[i];
        }
    }
    f->n_parts = kept;
}

/* A part of a topic for which the client lacks the right gets an error, and shows nothing else. */
static void authorize_parts(const struct service_groups *g, struct coordinator_part *parts, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_topic *t = topic_of(g->service, &parts[i]);
        const char *name = t != NULL ? t->name : parts[i].topic_name;
        int rv = name == NULL ? 0 : service_authorize(g->service, g->ctx, ACL_TOPIC, name);
        if (rv != 0) {
            blob_release(parts[i].metadata_out);
            parts[i] = (struct coordinator_part){.topic = parts[i].topic,
                                                 .topic_name = "",
                                                 .partition = parts[i].partition,
                                                 .leader_epoch = -1,
                                                 .offset = -1,
                                                 .error = rv};
        }
    }
}

static void drop_hidden_groups(const struct service_groups *g, struct coordinator_list *list)
{
    bool all = service_may(g->service, g->ctx, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME);
    uint32_t kept = 0;

    for (uint32_t i = 0; i < list->n_groups; i++) {
        if (all || service_may(g->service, g->ctx, ACL_DESCRIBE, ACL_GROUP, list->groups[i].id->data)) {
            list->groups[kept++] = list->groups[i];
        } else {
            blob_release(list->groups[i].id);
            blob_release(list->groups[i].protocol_type);
        }
    }
    list->n_groups = kept;
}

/* The subscription of a streams member names the input topics of @t, which is NULL for other groups. */
static void drop_hidden_inputs(const struct service_groups *g, const struct streams_topology *t, struct blob **names)
{
    for (uint32_t i = 0; t != NULL && *names != NULL && i < t->n_topics; i++) {
        if (!service_sees_topic(g->service, g->ctx, t->topics[i].name)) {
            blob_release(*names);
            *names = NULL;
        }
    }
}

/* Replaces a member's assignment with one that has only the topics that the client may see. */
static int drop_hidden_partitions(const struct service_groups *g, struct blob **assignment)
{
    const struct kafka_bytes bytes = {(const uint8_t *)(*assignment)->data, (int32_t)(*assignment)->size};
    struct kafka_consumer_assignment a;
    struct arena arena;
    void *out = NULL;
    struct writer w;
    int32_t kept = 0;

    arena_init(&arena, ASSIGNMENT_MEMORY_BYTES);
    int rv = kafka_consumer_assignment_parse(bytes, &arena, &a);
    for (int32_t i = 0; rv == 0 && i < a.assigned_partitions_count; i++) {
        const struct kafka_string topic = a.assigned_partitions[i].topic;
        char name[METADATA_NAME_MAX + 1];

        (void)snprintf(name, sizeof name, "%.*s", (int)topic.length, topic.data);
        if (service_sees_topic(g->service, g->ctx, name)) {
            a.assigned_partitions[kept++] = a.assigned_partitions[i];
        }
    }
    if (rv == 0 && kept < a.assigned_partitions_count) {
        rv = arena_alloc(&arena, 1, (size_t)bytes.length, &out);
    }
    if (out != NULL) {
        a.assigned_partitions_count = kept;
        writer_init(&w, out, (size_t)bytes.length);
        writer_i16_be(&w, 0); /* the version */
        rv = kafka_consumer_assignment_encode(&w, 0, &a);
        blob_release(*assignment);
        *assignment = blob_new(out, w.position);
    }
    arena_close(&arena);
    return *assignment != NULL ? rv : ERR_NOMEM;
}

static void before(const struct service_groups *g, struct coordinator_op *op)
{
    struct service *s = g->service;

    switch (op->verb) {
    case COORDINATOR_JOIN:
        op->u.join.uuid = env_random_uuid(s->env);
        break;
    case COORDINATOR_COMMIT:
        resolve(s, op->u.commit.parts, op->u.commit.n_parts, true);
        authorize_parts(g, op->u.commit.parts, op->u.commit.n_parts);
        break;
    case COORDINATOR_FORGET:
        resolve(s, op->u.forget.parts, op->u.forget.n_parts, true);
        authorize_parts(g, op->u.forget.parts, op->u.forget.n_parts);
        copy_names(s, op->u.forget.parts, op->u.forget.n_parts);
        break;
    case COORDINATOR_FETCH:
        if (!op->u.fetch.all) {
            resolve(s, op->u.fetch.parts, op->u.fetch.n_parts, false);
        }
        break;
    default:
        break;
    }
}

/* KIP-800: clients say why they join or leave. */
static void log_reason(struct service *s, enum log_level level, const char *event, const char *group,
                       const char *member, const char *reason)
{
    char quoted[3][256];

    if (reason != NULL && reason[0] != '\0') {
        log_event(s->env->logger, level, event, "group=%s member=%s reason=%s",
                  log_quote(quoted[0], sizeof quoted[0], group), log_quote(quoted[1], sizeof quoted[1], member),
                  log_quote(quoted[2], sizeof quoted[2], reason));
    }
}

static void log_leavers(struct service *s, const struct coordinator_leave *leave)
{
    for (uint32_t i = 0; leave->request.error == 0 && i < leave->n_members; i++) {
        const struct coordinator_leaver *m = &leave->members[i];
        if (m->error == 0) {
            log_reason(s, LOG_INFO, "group_member_left", leave->group,
                       m->member[0] == '\0' && m->instance != NULL ? m->instance : m->member, m->reason);
        }
    }
}

static void after(const struct service_groups *g, struct coordinator_op *op)
{
    struct service *s = g->service;

    if (op->u.request.error == ERR_BUSY && op->u.request.host != 0 && !s->ending) {
        (void)snprintf(s->consumer->busy_clients[op->u.request.host % CONSUMER_HOSTS], SERVICE_PEER_SIZE, "%s",
                       g->ctx->address);
    }
    if (op->u.request.has_surplus && !s->ending) {
        service_evict_groups(s);
    }
    bool is_heartbeat =
        op->verb == COORDINATOR_HEARTBEAT || (op->verb == COORDINATOR_BEAT && op->u.beat.share != SHARE_DISCONNECTED);
    if (is_heartbeat && op->u.request.error == 0 && !s->ending) {
        lag_status_note_member(s, g->ctx, group_named(op), "");
    }
    switch (op->verb) {
    case COORDINATOR_JOIN: /* every member joins again in each rebalance, so this is too much for the usual level */
        if (op->u.request.error == 0) {
            log_reason(s, LOG_DEBUG, "group_member_joined", op->u.join.group, op->u.join.member, op->u.join.reason);
        }
        break;
    case COORDINATOR_SYNC: /* the sender may use the id of another member */
        if (op->u.request.error == 0 && op->u.sync.managed && op->u.sync.assignment != NULL) {
            op->u.request.error = drop_hidden_partitions(g, &op->u.sync.assignment);
        }
        break;
    case COORDINATOR_LEAVE:
        log_leavers(s, &op->u.leave);
        break;
    case COORDINATOR_COMMIT:
        name_parts(s, op->u.commit.parts, op->u.commit.n_parts);
        if (op->u.request.error == 0 && op->u.commit.generation < 0 && !s->ending) {
            log_rewound_retries(s, &op->u.commit);
        }
        if (op->u.request.error == 0 && !g->resets && !s->ending) {
            lag_status_note_commit(s, op->u.commit.group);
        }
        break;
    case COORDINATOR_FORGET:
        drop_names(op->u.forget.parts, op->u.forget.n_parts);
        name_parts(s, op->u.forget.parts, op->u.forget.n_parts);
        if (op->u.request.error == 0 && !s->ending) {
            empty_partitions_forget(lag_status_of(s, op->u.forget.group));
        }
        break;
    case COORDINATOR_FETCH:
        if (op->u.fetch.all && op->u.request.error == 0) {
            drop_hidden_topics(g, &op->u.fetch);
        } else if (op->u.request.error == 0) {
            authorize_parts(g, op->u.fetch.parts, op->u.fetch.n_parts);
        }
        name_parts(s, op->u.fetch.parts, op->u.fetch.n_parts);
        hide_source_epochs(s, op->u.fetch.parts, op->u.fetch.n_parts);
        break;
    case COORDINATOR_DELETE:
        if (op->u.request.error == 0) {
            lag_status_forget(s, op->u.del.group);
        }
        if (op->u.request.error == 0 && queue_retry_topic(service_metadata(s), op->u.del.group) != NULL) {
            log_event(service_env(s)->logger, LOG_WARN, "retries_will_repeat", /* Kafka's protocol has no warnings */
                      "group=%s text=\"the group was deleted, and gets its finished retries again if it comes back\"",
                      op->u.del.group); /* it is a part of a topic's name, so it needs no quotes */
        }
        break;
    case COORDINATOR_DESCRIBE: /* as in Kafka, the assignments of a classic group are opaque */
        for (uint32_t i = 0; op->u.request.error == 0 && op->u.describe.managed && i < op->u.describe.n_members; i++) {
            op->u.request.error = drop_hidden_partitions(g, &op->u.describe.members[i].info.assignment);
            drop_hidden_inputs(g, op->u.describe.topology, &op->u.describe.members[i].metadata);
        }
        break;
    case COORDINATOR_LIST:
        if (op->u.request.error == 0) {
            drop_hidden_groups(g, &op->u.list);
        }
        break;
    default:
        break;
    }
}

/* ---- calls --------------------------------------------------------------------------------------------------------------- */

static void release_one(struct service_groups *g)
{
    g->pending--;
    if (g->pending == 0) {
        g->done(g);
    }
}

static void call_ended(struct service_group_call *call)
{
    after(call->request, &call->op);
    release_one(call->request);
}

static void call_done(struct shard_op *op)
{
    struct service_group_call *call = container_of(op, struct service_group_call, op.op);
    struct service *s = call->request->service;
    const struct coordinator_lookup *lookup = call->op.u.request.lookup;

    if (lookup != NULL && !lookup->answered && !s->ending && call->lookups++ < LOOKUPS_MAX) {
        service_managed_look_up(s, call);
        return;
    }
    if (call->op.verb == COORDINATOR_DELETE && call->op.u.del.has_queues && !call->op.u.del.cleared) {
        service_clear_queues(s, call);
        return;
    }
    if (call->op.verb == COORDINATOR_FETCH) {
        service_fill_retry_offsets(call, call_ended);
    } else if (call->op.verb == COORDINATOR_COMMIT && call->op.u.request.error == 0 && !s->ending) {
        service_start_empty_partitions(call, call_ended);
    } else {
        call_ended(call);
    }
}

void service_group_resume(struct service_group_call *call, int error)
{
    struct service *s = call->request->service;
    if (error == 0) {
        error = service_replaced_topics(s, &call->op.u.request.replaced);
    }
    if (error != 0) {
        call->op.u.request.error = error;
        release_one(call->request);
        return;
    }
    call->op.u.request.revision = metadata_fsm_revision(service_metadata(s));
    shards_submit(cluster_shards(service_cluster(s)), call->op.group, &call->op.op);
}

static void submit(struct service *s, struct service_group_call *call, uint64_t internal)
{
    call->op.group = internal;
    call->op.op.run = coordinator_op_run;
    call->op.op.done = call_done;
    before(call->request, &call->op);
    int rv = service_managed_prepare(s, call);
    service_group_resume(call, rv != 0 ? rv : service_check_switchover(s, &call->op));
}

static void begin(struct service *s, const struct service_context *ctx, struct service_groups *g)
{
    g->ctx = ctx;
    g->service = s;
    g->pending = g->n + 1; /* one for the loop that submits: answers may come inside the calls */
    for (uint32_t i = 0; i < g->n; i++) {
        g->calls[i].request = g;
    }
}

/* Whether the call fetches offsets of a partition that this node does not know. "Nothing was committed" makes
 * consumers begin anew, so it must not be answered from old metadata. */
static bool lacks(const struct service *s, const struct coordinator_op *op)
{
    const struct coordinator_fetch *f = &op->u.fetch;
    if (op->verb != COORDINATOR_FETCH || f->unchecked) {
        return false;
    }
    for (uint32_t i = 0; !f->all && i < f->n_parts; i++) {
        const struct metadata_topic *t = topic_of(s, &f->parts[i]);
        if (t == NULL ? uuid_is_nil(&f->parts[i].topic) : metadata_topic_partition(t, f->parts[i].partition) == NULL) {
            return true;
        }
    }
    return f->all;
}

/* @error is the error for calls that need current metadata. 0: the metadata is current, or no call needs it. */
static void run_calls(struct service *s, struct service_groups *g, int error)
{
    for (uint32_t i = 0; i < g->n; i++) {
        struct service_group_call *call = &g->calls[i];
        uint64_t internal = service_internal_group(s, group_named(&call->op));
        int refusal = s->ending ? ERR_SHUTDOWN : service_authorize(s, g->ctx, ACL_GROUP, group_named(&call->op));
        if (internal == 0 || refusal != 0) {
            call->op.u.request.error = refusal != 0 ? refusal : ERR_NOT_COORDINATOR;
            g->pending--;
        } else if (error != 0 && lacks(s, &call->op)) {
            call->op.u.request.error = error;
            g->pending--;
        } else {
            submit(s, call, internal);
        }
    }
    release_one(g);
}

static void current(struct cluster_barrier *barrier, int error)
{
    struct service_groups *g = container_of(barrier, struct service_groups, barrier);
    run_calls(g->service, g, error == 0 ? 0 : ERR_LEADER_NOT_READY);
}

/* The reset or deletion goes ahead even if the evaluation has failed. */
static void losses_counted(struct service_lag *lag)
{
    run_calls(lag->service, lag->data, 0);
}

/* A deleted group takes its offsets with it, so its retry topic must remember which retries it had finished. */
static bool needs_evaluation(const struct service *s, const struct service_groups *g, const struct coordinator_op *op)
{
    if (g->resets) {
        return service_may(s, g->ctx, ACL_READ, ACL_GROUP, group_named(op));
    }
    return op->verb == COORDINATOR_DELETE && queue_retry_topic(service_metadata(s), group_named(op)) != NULL &&
           service_may(s, g->ctx, ACL_DELETE, ACL_GROUP, group_named(op));
}

/* Returns whether losses_counted() follows. */
static bool count_losses(struct service *s, struct service_groups *g)
{
    static const struct service_context self = {
        .who = &service_identity_node, .listener = "", .client = "offset reset", .address = ""};
    struct loss_check *c = s->ending ? NULL : calloc(1, sizeof *c + g->n * sizeof c->groups[0]);

    if (c == NULL) {
        return false;
    }
    g->loss_check = c;
    c->lag = (struct service_lag){.groups = c->groups, .retire = !g->resets, .done = losses_counted, .data = g};
    for (uint32_t i = 0; i < g->n; i++) {
        if (needs_evaluation(s, g, &g->calls[i].op)) {
            c->groups[c->lag.n_groups++].group = group_named(&g->calls[i].op);
        }
    }
    if (c->lag.n_groups == 0) {
        return false;
    }
    service_lag(s, &self, &c->lag);
    return true;
}

void service_groups(struct service *s, const struct service_context *ctx, struct service_groups *g)
{
    uint64_t client = service_hash_client(ctx->address);

    service_enter(ctx);
    begin(s, ctx, g);
    for (uint32_t i = 0; i < g->n; i++) {
        g->calls[i].op.u.request.host = (uint32_t)(client >> 32);
        g->calls[i].op.u.request.connection = (uint32_t)client;
    }
    if ((g->resets || (g->n > 0 && g->calls[0].op.verb == COORDINATOR_DELETE)) && count_losses(s, g)) {
        return;
    }
    for (uint32_t i = 0; i < g->n && !s->ending; i++) {
        if (lacks(s, &g->calls[i].op) && service_internal_group(s, g->calls[i].op.u.fetch.group) != 0) {
            g->barrier.done = current;
            g->barrier.timeout_ms = SERVICE_FIND_TIMEOUT_MS;
            cluster_barrier(service_cluster(s), &g->barrier);
            return;
        }
    }
    run_calls(s, g, 0);
}

/* ---- list ---------------------------------------------------------------------------------------------------------------- */

static void listed(struct service_groups *g)
{
    struct service_list_groups *l = g->data;
    for (uint32_t i = 0; i < g->n; i++) {
        int error = service_group_error(&g->calls[i]);
        l->covered |= (uint64_t)(error == 0) << i;
        if (error != 0 && error != ERR_NOT_COORDINATOR) {
            l->error = error;
        }
    }
    l->done(l);
}

void service_list_groups(struct service *s, const struct service_context *ctx, struct service_list_groups *l)
{
    const struct metadata_topic *t = metadata_fsm_coordinators(service_metadata(s));
    service_enter(ctx);
    l->service = s;
    l->error = 0;
    l->covered = s->ending ? 0 : service_absent_coordinators(s);
    l->groups = service_groups_new(t == NULL || s->ending ? 0 : t->n_partitions);
    if (l->groups == NULL) {
        l->error = ERR_NOMEM;
        l->done(l);
        return;
    }
    l->groups->done = listed;
    l->groups->data = l;
    begin(s, ctx, l->groups);
    for (uint32_t i = 0; i < l->groups->n; i++) {
        struct service_group_call *call = &l->groups->calls[i];
        call->op.verb = COORDINATOR_LIST;
        call->op.u.list.states = l->states;
        call->op.u.list.surplus = l->surplus;
        submit(s, call, t->partitions[i].group);
    }
    release_one(l->groups);
}

void service_list_groups_close(struct service_list_groups *l)
{
    service_groups_free(l->groups);
    l->groups = NULL;
}
