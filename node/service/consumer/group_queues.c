/* What the coordinator's calls need from queues: the start of GROUP.retry, and the removal of a share group's state. */
#include "node/service/consumer/consumer_internal.h"
#include "node/service/queue/service_queue_internal.h"

/* Zeroed memory that begins with a struct task_op. Its task needs no hooks, because what the operations here wait for
 * always calls back, also when the node closes. NULL: see task_new_error(). */
static void *begin_operation(struct service *s, size_t size)
{
    static const struct task_kind kind = {0};
    struct task *t = task_new(s, &kind);
    struct task_op *op = t != NULL ? task_alloc(t, 1, size) : NULL;

    if (op != NULL) {
        task_op_begin(t, op, NULL);
    }
    return op;
}

static void end_operation(struct task_op *op)
{
    task_op_end(op);
    task_finish(op->task);
}

/* ---- an ordinary group in GROUP.retry ---------------------------------------------------------------------------- */

struct retry_offsets {
    struct task_op op;
    struct service_group_call *call;
    void (*done)(struct service_group_call *call);
    struct uuid topic;
    uint32_t n_partitions;
    struct cluster_log_ends ask;
    struct cluster_log_end ends[]; /* of each partition that the call names, in its order */
};

static bool is_in_topic(const struct coordinator_part *part, const struct uuid *topic, uint32_t n_partitions)
{
    return part->error == 0 && uuid_equal(&part->topic, topic) && (uint32_t)part->partition < n_partitions;
}

/* A partition without a leader must not stop the group's other topics. It gets 0, from where a fetch skips to the
 * log start (service_fetch.c). */
static void raise_offsets(struct cluster_log_ends *ask)
{
    struct retry_offsets *r = container_of(ask, struct retry_offsets, ask);
    struct coordinator_fetch *f = &r->call->op.u.fetch;
    const struct cluster_log_end *end = r->ends;

    for (struct coordinator_part *part = f->parts; part != NULL && part < f->parts + f->n_parts; part++) {
        if (!is_in_topic(part, &r->topic, r->n_partitions)) {
            continue;
        }
        int64_t log_start = end->error == 0 ? end->log_start : 0;
        if (part->offset < log_start) {
            part->offset = log_start;
            part->leader_epoch = -1;
        }
        end++;
    }
    r->done(r->call);
    end_operation(&r->op);
}

void service_fill_retry_offsets(struct service_group_call *call, void (*done)(struct service_group_call *call))
{
    struct service *s = call->request->service;
    struct coordinator_fetch *f = &call->op.u.fetch;
    bool of_consumer = f->request.error == 0 && !f->all && !f->unchecked && !f->share;
    const struct metadata_topic *t = of_consumer ? queue_retry_topic(service_metadata(s), f->group) : NULL;
    struct retry_offsets *r;
    size_t n = 0;

    for (uint32_t i = 0; t != NULL && i < f->n_parts; i++) {
        n += is_in_topic(&f->parts[i], &t->id, t->n_partitions);
    }
    r = n == 0 ? NULL : begin_operation(s, sizeof *r + n * sizeof r->ends[0]);
    if (r == NULL) {
        f->request.error = n == 0 ? f->request.error : task_new_error(s);
        done(call);
        return;
    }
    r->call = call;
    r->done = done;
    r->topic = t->id;
    r->n_partitions = t->n_partitions;
    r->ask = (struct cluster_log_ends){.ends = r->ends, .done = raise_offsets};
    for (uint32_t i = 0; i < f->n_parts; i++) {
        if (is_in_topic(&f->parts[i], &t->id, t->n_partitions)) {
            r->ends[r->ask.n++].group = t->partitions[f->parts[i].partition].group;
        }
    }
    cluster_log_ends(service_cluster(s), &r->ask);
}

/* ---- deleting a share group -------------------------------------------------------------------------------------- */

struct clearing {
    struct task_op op;
    struct service_group_call *call;
    struct queue_place places[];
};

static void cleared(void *data, int error)
{
    struct clearing *c = data;

    c->call->op.u.del.cleared = true;
    service_group_resume(c->call, error);
    end_operation(&c->op);
}

static void clear_found(void *data, int error, Cairn__Native__QueueStatus **queues, size_t n)
{
    struct service_group_call *call = data;
    struct service *s = call->request->service;
    struct clearing *c = error != 0 ? NULL : begin_operation(s, sizeof *c + n * sizeof c->places[0]);

    if (c == NULL) {
        service_group_resume(call, error != 0 ? error : task_new_error(s));
        return;
    }
    c->call = call;
    for (size_t i = 0; i < n; i++) {
        c->places[i].raft_group = queues[i]->raft_group;
    }
    service_change_queues(s, call->op.u.del.group, QUEUE_REMOVE, c->places, n, cleared, c);
}

void service_clear_queues(struct service *s, struct service_group_call *call)
{
    static const struct service_context ctx = {.who = &service_identity_node, .listener = ""};
    service_describe_queues(s, &ctx, call->op.u.del.group, clear_found, call);
}
