/* When a member first commits in a topic that it subscribes to, its group gets an offset in each partition that is
 * still empty. Clients commit only where they have read, and with auto.offset.reset=latest they would skip what arrives
 * in the other partitions during a restart. In an empty partition, "earliest" and "latest" mean the same, so the offset
 * is right for any client. A partition with records gets none.
 *
 * The response to the commit waits for this, because the client may stop right after it. Which topics are done is
 * known only in memory. The next coordinator looks again, which replaces no commit of a client. */
#include <stdlib.h>
#include <string.h>

#include "node/service/consumer/consumer_internal.h"
#include "node/service/task/task.h"
#include "node/shard/coordinator/coordinator_import.h"
#include "proto/base/mutant.h"

#define RETRY_MS 10000 /* until a commit tries again, if a leader has not responded */

struct started_topic {
    struct uuid id;
    uint64_t again_ms; /* UINT64_MAX: it is done */
    UT_hash_handle hh;
};

struct start {
    struct task_op op;
    struct service_group_call *call;
    void (*done)(struct service_group_call *call);
    char *group;         /* a copy, because @call ends before the operations of a cancelled task */
    struct uuid *topics; /* in which this is the first commit */
    uint32_t n_topics;
    struct cluster_log_ends ends;
    Cairn__Command__CommittedOffset *offsets; /* for each of @ends */
    Cairn__Command__ImportOffsets command;
    struct coordinator_import import;
    bool is_incomplete;
};

void empty_partitions_forget(struct group_status *g)
{
    if (g == NULL) {
        return;
    }
    struct started_topic *next = g->started;
    HASH_CLEAR(hh, g->started);
    while (next != NULL) {
        struct started_topic *topic = next;
        next = topic->hh.next;
        free(topic);
    }
}

static struct started_topic *find_started(const struct group_status *g, const struct uuid *id)
{
    struct started_topic *found;

    HASH_FIND(hh, g->started, id, sizeof *id, found);
    return found;
}

static void set_started(struct group_status *g, const struct uuid *id, uint64_t again_ms)
{
    struct started_topic *topic = find_started(g, id);

    if (topic != NULL) {
        topic->again_ms = again_ms;
        return;
    }
    topic = calloc(1, sizeof *topic);
    if (topic == NULL) {
        return;
    }
    *topic = (struct started_topic){.id = *id, .again_ms = again_ms};
    HASH_ADD(hh, g->started, id, sizeof topic->id, topic);
    if (topic->hh.tbl == NULL) {
        free(topic);
    }
}

static bool is_first(const struct service *s, const struct group_status *g, const struct coordinator_part *part)
{
    const struct started_topic *topic = find_started(g, &part->topic);

    return part->error == 0 && (topic == NULL || env_now_ms(s->env) >= topic->again_ms);
}

static void finish(struct task *t, void *unused)
{
    const struct start *start = t->state;
    struct group_status *g = lag_status_of(t->service, start->group);

    for (uint32_t i = 0; g != NULL && !start->is_incomplete && start->import.error == 0 && i < start->n_topics; i++) {
        set_started(g, &start->topics[i], UINT64_MAX);
    }
    task_finish(t);
}

static void store_offsets(struct task *t, void *unused)
{
    struct start *start = t->state;
    Cairn__Command__ImportOffsets *command = &start->command;

    cairn__command__import_offsets__init(command);
    command->group = start->group;
    command->round = CONSUMER_ROUND_START;
    command->offsets = (Cairn__Command__CommittedOffset **)task_alloc(t, start->ends.n + 1, sizeof(void *));
    if (command->offsets == NULL) {
        return;
    }
    for (uint32_t i = 0; i < start->ends.n; i++) {
        const struct cluster_log_end *end = &start->ends.ends[i];

        if (end->error != 0) {
            start->is_incomplete = true;
        } else if (end->log_start == end->high_watermark) {
            start->offsets[i].offset = end->high_watermark;
            command->offsets[command->n_offsets++] = &start->offsets[i];
        }
    }
    if (command->n_offsets == 0) {
        finish(t, NULL);
        return;
    }
    start->import = (struct coordinator_import){
        .op.run = coordinator_import_run, .group = start->call->op.group, .offsets = command};
    task_on_shard(t, start->import.group, &start->import.op, finish);
}

static void find_ends_done(struct cluster_log_ends *ends)
{
    task_op_complete(&container_of(ends, struct start, ends)->op, store_offsets, NULL);
}

/* NULL: it is deleted, no member subscribes to it, or its records and offsets are still being copied from elsewhere. */
static const struct metadata_topic *subscribed_topic(const struct service *s, const struct coordinator_fetch *f,
                                                     const struct uuid *id)
{
    const struct metadata_topic *topic = metadata_fsm_topic(service_metadata(s), id);

    if (topic == NULL || metadata_fsm_rules(service_metadata(s), topic).follow_goal == FOLLOW_GOAL_COPY) {
        return NULL;
    }
    for (uint32_t i = 0; i < f->n_subscriptions; i++) {
        if (consumer_subscribes(f->subscriptions[i], topic->name)) {
            return topic;
        }
    }
    return NULL;
}

static void mark_parts(const struct metadata_topic *topic, const struct coordinator_part *parts, uint32_t n,
                       bool *marks)
{
    for (uint32_t i = 0; i < n; i++) {
        if (uuid_equal(&parts[i].topic, &topic->id) && (uint32_t)parts[i].partition < topic->n_partitions) {
            marks[parts[i].partition] = true;
        }
    }
}

/* Adds the partitions of @topic without an offset. Those of a transaction's commit get theirs when it ends. */
static void add_partitions(struct task *t, const struct coordinator_fetch *f, const struct metadata_topic *topic,
                           struct uuid *id)
{
    struct start *start = t->state;
    const struct coordinator_commit *commit = &start->call->op.u.commit;
    bool *has_offset = task_alloc(t, topic->n_partitions, sizeof *has_offset);

    if (has_offset == NULL) {
        return;
    }
    mark_parts(topic, f->parts, f->n_parts, has_offset);
    mark_parts(topic, commit->parts, commit->n_parts, has_offset);
    for (uint32_t i = 0; i < topic->n_partitions; i++) {
        if (has_offset[i]) {
            continue;
        }
        Cairn__Command__CommittedOffset *offset = &start->offsets[start->ends.n];
        cairn__command__committed_offset__init(offset);
        offset->topic_id = (ProtobufCBinaryData){sizeof id->bytes, id->bytes};
        offset->partition = (int32_t)i;
        start->ends.ends[start->ends.n++] =
            (struct cluster_log_end){.group = topic->partitions[i].group, .offset = INT64_MAX};
    }
}

static void find_ends(struct task *t, void *op)
{
    const struct coordinator_fetch *f = &((const struct coordinator_op *)op)->u.fetch;
    struct start *start = t->state;
    size_t n = 1;

    start->is_incomplete = f->request.error != 0 || f->n_subscriptions == 0;
    for (uint32_t i = 0; i < start->n_topics; i++) {
        const struct metadata_topic *topic = subscribed_topic(t->service, f, &start->topics[i]);
        n += topic != NULL ? topic->n_partitions : 0;
    }
    start->offsets = task_alloc(t, n, sizeof *start->offsets);
    start->ends = (struct cluster_log_ends){
        .ends = task_alloc(t, n, sizeof *start->ends.ends), .rough = true, .done = find_ends_done};
    if (start->offsets == NULL || start->ends.ends == NULL) {
        return;
    }
    for (uint32_t i = 0; f->request.error == 0 && i < start->n_topics; i++) {
        const struct metadata_topic *topic = subscribed_topic(t->service, f, &start->topics[i]);
        if (topic != NULL) {
            add_partitions(t, f, topic, &start->topics[i]);
        }
    }
    task_op_begin(t, &start->op, NULL);
    cluster_log_ends(service_cluster(t->service), &start->ends);
}

/* The commit has succeeded in any case. */
static void respond(struct task *t)
{
    struct start *start = t->state;

    if (t->status != TASK_ABANDONED) {
        start->done(start->call);
    }
}

void service_start_empty_partitions(struct service_group_call *call, void (*done)(struct service_group_call *call))
{
    static const struct task_kind kind = {.size = sizeof(struct start), .stop = respond};
    const struct coordinator_commit *commit = &call->op.u.commit;
    struct service *s = call->request->service;
    struct group_status *g = commit->generation >= 0 ? lag_status_of(s, commit->group) : NULL;
    uint32_t n = 0;

    for (uint32_t i = 0; g != NULL && i < commit->n_parts; i++) {
        n += is_first(s, g, &commit->parts[i]);
    }
    struct task *t = n > 0 && !MUTANT(ABSENT_EMPTY_PARTITION_SKIPPED) ? task_new(s, &kind) : NULL;
    if (t == NULL) {
        done(call);
        return;
    }
    struct start *start = t->state;
    *start = (struct start){.call = call, .done = done};
    start->topics = task_alloc(t, n, sizeof *start->topics);
    start->group = task_own(t, strdup(commit->group), free);
    if (start->topics == NULL || start->group == NULL) {
        return;
    }
    for (uint32_t i = 0; i < commit->n_parts; i++) {
        if (is_first(s, g, &commit->parts[i])) {
            start->topics[start->n_topics++] = commit->parts[i].topic;
            set_started(g, &commit->parts[i].topic, env_now_ms(s->env) + RETRY_MS);
        }
    }
    const struct coordinator_fetch fetch = {.group = start->group, .all = true, .unchecked = true};
    task_on_coordinator(t, "first commit", &(struct coordinator_op){.verb = COORDINATOR_FETCH, .u.fetch = fetch},
                        find_ends);
}
