/* Produce: each part goes to its partition's shard. The request is answered when all parts are back, or at the time
 * limit. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/schedule_routes.h"
#include "node/fsm/metadata/topic_config.h"
#include "node/fsm/schedule/schedule_record.h"
#include "node/service/service_internal.h"
#include "node/service/service_producer.h"
#include "node/service/service_view.h"
#include "node/shard/once/once.h"
#include "proto/base/block.h"

/* Precedes each request in its block, because the caller may use fewer parts than it has asked for. */
union produce_block {
    size_t size;
    max_align_t alignment;
};

static_assert(sizeof(union produce_block) + sizeof(struct service_produce) + sizeof(struct service_produce_part) <=
                  BLOCK_SIZE_MAX_BYTES,
              "a request for one partition needs no malloc()");

struct service_produce *service_produce_new(uint32_t parts)
{
    size_t size = sizeof(union produce_block) + sizeof(struct service_produce) + parts * sizeof(struct service_produce_part);
    union produce_block *block = block_new_zeroed(size);
    if (block == NULL) {
        return NULL;
    }
    struct service_produce *p = (void *)(block + 1);
    block->size = size;
    p->n = parts;
    list_init(&p->link);
    return p;
}

void service_produce_free(struct service_produce *p)
{
    union produce_block *block = (union produce_block *)(void *)p - 1;

    for (uint32_t i = 0; i < p->n; i++) {
        buf_release(p->parts[i].op.buf);
        buf_release(p->parts[i].op.inspection.recoded);
        free(p->parts[i].op.inspection.faults.items);
        once_finish(&p->parts[i].op);
        if (p->parts[i].validation != NULL) {
            p->service->hooks.validation_free(p->parts[i].validation);
        }
    }
    free(p->sender);
    free(p->transaction);
    block_free(block, block->size);
}

int service_produce_error(const struct service_produce_part *part)
{
    return part->completed ? part->op.error : ERR_UNKNOWN_OUTCOME;
}

const struct record_fault *service_produce_faults(const struct service_produce_part *part, uint32_t *n)
{
    int error = service_produce_error(part);
    bool any = error == ERR_INVALID_RECORD || error == ERR_INVALID_TIMESTAMP || error == ERR_REPEATED;

    *n = any ? part->op.inspection.faults.n : 0;
    return any ? part->op.inspection.faults.items : NULL;
}

/* Count the request in its session while any of its parts waits for room. An answered request does not count. */
static void part_waits(struct partition_produce *op, bool waiting)
{
    struct service_produce *p = container_of(op, struct service_produce_part, op)->request;

    if (p->answered || p->held_back == NULL) {
        return;
    }
    if (waiting) {
        *p->held_back += p->waiting++ == 0;
    } else {
        *p->held_back -= --p->waiting == 0;
    }
}

static void answer(struct service_produce *p)
{
    if (p->waiting > 0) {
        p->waiting = 0;
        (*p->held_back)--;
    }
    if (p->producer != NULL) {
        p->producer->under_way--;
    }
    p->answered = true;
    list_remove(&p->link);
    list_push_back(&p->service->late, &p->link);
    p->done(p);
}

/* Whether each part that came to the wrong node can name a leader that serves. */
static bool name_successors(struct service *s, struct service_wait *wait)
{
    struct service_produce *p = container_of(wait, struct service_produce, successors);
    bool all = true;

    for (uint32_t i = 0; i < p->n; i++) {
        struct partition_produce *op = &p->parts[i].op;
        uint64_t term;
        if (op->error == ERR_NOT_LEADER) {
            service_complete_where(s, op->group, &op->where);
            all = all && service_leader_of(s, op->group, &term) != 0 && term >= op->where.leader_epoch;
        }
    }
    return all;
}

static void end(struct service_wait *wait, int error)
{
    struct service_produce *p = container_of(wait, struct service_produce, successors);

    if (!p->answered) {
        answer(p);
    }
    list_remove(&p->link);
    service_produce_free(p);
}

/* In a hand-over, the successor serves a few milliseconds later. A client that is told its name goes there at once. One
 * that is told of no leader pauses first, Java's for 100 ms. */
static void release_one(struct service_produce *p)
{
    p->pending--;
    if (p->pending > 0) {
        return;
    }
    p->successors.holds = name_successors;
    p->successors.done = end;
    if (p->answered || name_successors(p->service, &p->successors) ||
        !service_await(p->service, &p->successors, SERVICE_SUCCESSOR_TIMEOUT_MS)) {
        end(&p->successors, 0);
    }
}

/* The context may be gone when the shard answers. */
static void note_sender(struct service_produce *p, const struct service_context *ctx)
{
    if (p->sender != NULL) {
        return;
    }
    p->sender = malloc(sizeof *p->sender);
    if (p->sender != NULL) {
        log_quote(p->sender->client, sizeof p->sender->client, ctx->client == NULL ? "" : ctx->client);
        snprintf(p->sender->address, sizeof p->sender->address, "%s", ctx->address);
    }
}

static void report_batch_refused(struct service *hub, void *data)
{
    hub->hooks.batch_refused(hub, data);
}

static void report_schedule_refused(struct service *hub, void *data)
{
    hub->hooks.schedule_refused(hub, data);
}

/* Whether find_partition() has refused the batch for its size. */
static bool is_too_large(const struct service_produce_part *part)
{
    return part->op.error == ERR_BATCH_TOO_BIG && part->op.group == 0;
}

static void report(struct service *s, const struct service_produce_part *part, void (*run)(struct service *, void *))
{
    struct produce_refusal refusal = {.topic_id = part->topic_id,
                                      .partition = part->partition,
                                      .client = part->op.inspection.client,
                                      .error = part->op.error,
                                      .wrong_partition = part->op.wrong_partition,
                                      .too_large = is_too_large(part)};

    if (part->request->sender != NULL) {
        refusal.sender = *part->request->sender;
        memcpy(refusal.text, part->op.text, sizeof refusal.text);
        (void)service_on_hub(s, run, &refusal, sizeof refusal);
    }
}

static void part_done(struct shard_op *op)
{
    struct service_produce_part *part = container_of(op, struct service_produce_part, op.op);
    struct service *s = part->request->service;
    if (part->validation != NULL && s->hooks.validation_doubts(s, part)) {
        return;
    }
    if (part->request->producer != NULL && !part->request->answered) {
        service_producer_note_keys(part->request->producer, &part->op.inspection, env_now_ms(s->env));
    }
    if (part->op.error == ERR_READ_ONLY) {
        service_explain_read_only(s, &part->topic_id, part->op.text);
    }
    if (part->op.breaks_once) {
        report(s, part, report_batch_refused);
    }
    if (part->op.error != 0 && part->op.rules.schedule.enabled) {
        report(s, part, report_schedule_refused);
    }
    part->completed = !part->request->answered; /* a part that was answered as "unknown" stays unknown */
    if (part->op.error == ERR_NOT_LEADER || part->op.error == ERR_UNKNOWN_TOPIC) {
        service_complete_where(s, part->op.group, &part->op.where);
    }
    release_one(part->request);
}

/* Nodes deliver with their own rights, and nobody could correct a record then. So the target's rules apply now. */
static int apply_target(struct service *s, const struct service_context *ctx, const struct metadata_topic *t,
                        struct partition_produce *op)
{
    const struct metadata_topic *target = schedule_rules_of_target(service_metadata(s), t);
    const char *name = metadata_topic_config(t, "schedule.target");
    int64_t room = topic_batch_max_bytes(target != NULL ? target : t) -
                   (int64_t)(RECORD_BATCH_HEADER_SIZE + SCHEDULE_OVERHEAD_BYTES + strlen(t->name));
    int rv = service_authorize(s, ctx, ACL_TOPIC, name);

    if (rv != 0) {
        snprintf(op->text, sizeof op->text, "a schedule topic also needs permission to write to its target %.150s",
                 service_sees_topic(s, ctx, name) ? name : "(you may not describe it)");
        return rv;
    }
    op->schedule.target_max_bytes = (uint32_t)MIN(MAX(room, 0), SCHEDULE_RECORD_MAX_BYTES);
    if (target != NULL) {
        op->schedule.target_once = target->rules.once;
    }
    return 0;
}

static void note_producer(struct service_producer *producer, const struct metadata_topic *t,
                          struct service_produce_part *part)
{
    topic_filter_add(&producer->produced, &t->id);
    if (t->hold == NULL) {
        return;
    }
    part->op.inspection.placement =
        (struct key_placement){.partition = part->partition, .old_count = t->hold->first, .new_count = t->n_partitions};
    if (part->request->producer == NULL) {
        part->request->producer = producer;
        producer->under_way++;
    }
}

/* Find the partition's group, and what its topic requires of records. */
static int find_partition(struct service *s, const struct service_context *ctx, struct service_produce_part *part)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), &part->topic_id);
    int rv = t == NULL ? ERR_UNKNOWN_TOPIC : service_authorize(s, ctx, ACL_TOPIC, t->name);

    if (rv != 0) {
        return rv;
    }
    service_quota_use(s, ctx, QUOTA_PRODUCE, part->op.size);
    if (ctx->producer != NULL) {
        note_producer(ctx->producer, t, part);
    }
    part->op.rules = metadata_fsm_rules(service_metadata(s), t);
    part->op.partition = part->partition;
    uint64_t replaced_index = name_history_replaced_index(service_metadata(s), t);
    part->op.undeleted_index = replaced_index > t->created_index ? replaced_index : 0;
    if (part->op.rules.once.window_ms != 0 || part->op.rules.schedule.enabled) {
        note_sender(part->request, ctx);
    }
    if (part->op.size > RECORD_BATCH_SIZE_MAX &&
        part->op.size <= strtoll(metadata_topic_config(t, "max.message.bytes"), NULL, 10)) {
        (void)snprintf(part->op.text, sizeof part->op.text,
                       "the batch has %u bytes; Cairn stores at most %u (16 MiB), even if max.message.bytes is higher",
                       part->op.size, RECORD_BATCH_SIZE_MAX);
        note_sender(part->request, ctx);
        part->op.group = 0;
        return ERR_BATCH_TOO_BIG;
    }
    rv = part->op.rules.schedule.enabled ? apply_target(s, ctx, t, &part->op) : 0;
    return rv != 0 ? rv : service_find_group(s, &part->topic_id, part->partition, &part->op.group);
}

static void count_rack_bytes(struct service *s, const struct service_produce *p)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < p->n; i++) {
        bytes += p->parts[i].op.size;
    }
    meter_rack_bytes(s, METER_PRODUCE, p->rack, p->rack != NULL ? strlen(p->rack) : 0, bytes);
}

void service_produce(struct service *s, const struct service_context *ctx, struct service_produce *p)
{
    uint64_t client = service_hash_client(ctx->address);

    service_enter(ctx);
    if (ctx->who->proof != SERVICE_PROOF_LOCAL) { /* not this node's own records, nor those from admin.sock */
        count_rack_bytes(s, p);
    }
    if (p->refusal == 0 && p->transaction != NULL) {
        p->refusal = service_authorize(s, ctx, ACL_TRANSACTIONAL_ID, p->transaction);
    }
    if (ctx->producer != NULL && ctx->producer->requests < PRODUCER_BACKLOG_REQUESTS) {
        ctx->producer->requests++;
    }
    p->service = s;
    p->deadline_ms = service_deadline_of(s, ctx);
    list_push_back(&s->producing, &p->link);
    if (!timer_active(&s->sweep)) {
        env_timer_start(s->env, &s->sweep, SERVICE_SWEEP_MS);
    }
    p->pending = p->n + 1; /* one for this loop: answers may come inside the calls */
    for (uint32_t i = 0; i < p->n; i++) {
        struct service_produce_part *part = &p->parts[i];
        part->request = p;
        part->op.op.run = partition_produce_run;
        part->op.op.done = part_done;
        part->op.op.owner = p->data; /* prefetched for the reply */
        part->op.inspection.client = client;
        part->op.waits = part_waits;
        part->op.transaction = p->transaction;
        part->op.adds = p->adds;
        part->op.inspection.faults.max = (SERVICE_FAULTS_MAX + p->n - 1) / p->n;
        part->op.verifier = s->hooks.verifier;
        part->op.deadline_ms = p->deadline_ms;
        part->op.error = p->refusal != 0 ? p->refusal : find_partition(s, ctx, part);
        part->op.error = part->op.error != 0 ? part->op.error : s->hooks.validation_begin(s, part);
        part->op.base_offset = -1;
        if (part->op.error != 0) {
            if (is_too_large(part)) {
                report(s, part, report_batch_refused);
            } else if (part->op.rules.schedule.enabled) {
                report(s, part, report_schedule_refused);
            }
            buf_release(part->op.buf);
            part->op.buf = NULL;
            part->completed = true;
            p->pending--;
            continue;
        }
        service_submit(s, part->op.group, &part->op.op);
    }
    release_one(p);
}

/* Answer requests at their time limit with what is known. Their memory stays until the shards have finished. */
void service_sweep(struct timer *timer)
{
    struct service *s = container_of(timer, struct service, sweep);
    uint64_t now_ms = env_now_ms(s->env);
    service_lock_routing(s);
    list_for_each_safe(pos, &s->producing)
    {
        struct service_produce *p = list_entry(pos, struct service_produce, link);
        if (now_ms >= p->deadline_ms) {
            answer(p);
        }
    }
    if (!list_empty(&s->producing)) {
        env_timer_start(s->env, timer, SERVICE_SWEEP_MS);
    }
}

void service_end_produce(struct service *s)
{
    while (!list_empty(&s->producing)) {
        answer(list_entry(s->producing.next, struct service_produce, link));
    }
}

/* Only after the groups are gone, because their proposals point into these requests. */
void service_free_produce(struct service *s)
{
    struct list *pos;
    list_splice_back(&s->late, &s->producing);
    while ((pos = list_pop_front(&s->late)) != NULL) {
        service_produce_free(list_entry(pos, struct service_produce, link));
    }
}
