/* Reassignments: partitions get new sets of nodes, and move by themselves. */
#include <stdio.h>
#include <sys/param.h>

#include "node/fsm/metadata/offsets_topic.h"
#include "node/kafka/kafka_error_words.h"
#include "node/service/admin/service_move.h"
#include "proto/kafka/messages/alter_partition_reassignments.h"
#include "proto/kafka/messages/list_partition_reassignments.h"

#define LIST_TIMEOUT_MS 5000u
#define CANCEL_WAIT_MS 3000u

/* ---- alter ------------------------------------------------------------------------------------------------------- */

struct alter {
    struct kafka_request *r;
    struct kafka_alter_partition_reassignments_request m;
    struct service_move move; /* one for each partition of the request, in its order */
    struct service_wait cancelled;
};

static int16_t code_of(int error)
{
    switch (error) {
    case ERR_INVALID_PARTITIONS: /* see control_move.keeps_factor */
        return KAFKA_ERROR_INVALID_REPLICATION_FACTOR;
    case ERR_NOT_FOUND:
        return KAFKA_ERROR_NO_REASSIGNMENT_IN_PROGRESS;
    case ERR_INVALID_REPLICAS:
        return KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT;
    default:
        return kafka_error_from_err(error, KAFKA_CONTROLLER);
    }
}

static struct kafka_string message_of(struct kafka_request *r, const struct control_move *m)
{
    struct kafka_string words = kafka_string(NULL);

    if (m->error == ERR_UNKNOWN_TOPIC && kafka_find_readable_topic(r, kafka_string(m->topic)) == NULL) {
        words = kafka_format(r, "Unable to find a topic named %s.", m->topic);
    } else if (m->error == ERR_UNKNOWN_TOPIC) {
        words = kafka_format(r, "Unable to find partition %s:%d.", m->topic, (int32_t)m->partition);
    }
    return kafka_with_words(r, kafka_string(m->error == 0 ? NULL : m->text), words.data);
}

static void answer_alter(struct service_wait *wait, int error)
{
    struct alter *a = container_of(wait, struct alter, cancelled);
    const struct control_move *result = a->move.moves;
    struct kafka_alter_partition_reassignments_response response;

    kafka_alter_partition_reassignments_response_init(&response);
    response.error_message = kafka_string(NULL);
    response.allow_replication_factor_change = a->m.allow_replication_factor_change;
    response.responses = kafka_alloc(a->r, (size_t)a->m.topics_count, sizeof *response.responses);
    for (int32_t i = 0; response.responses != NULL && i < a->m.topics_count; i++) {
        const struct kafka_alter_partition_reassignments_request_topic *in = &a->m.topics[i];
        struct kafka_alter_partition_reassignments_response_topic *out =
            &response.responses[response.responses_count++];
        out->name = in->name;
        out->partitions = kafka_alloc(a->r, (size_t)in->partitions_count, sizeof *out->partitions);
        if (out->partitions == NULL) {
            kafka_drop(a->r);
            return;
        }
        out->partitions_count = in->partitions_count;
        for (int32_t k = 0; k < in->partitions_count; k++, result++) {
            out->partitions[k].partition_index = in->partitions[k].partition_index;
            out->partitions[k].error_code = result->error == 0 ? 0 : code_of(result->error);
            out->partitions[k].error_message = message_of(a->r, result);
        }
    }
    if (response.responses == NULL) {
        kafka_drop(a->r);
        return;
    }
    kafka_answer(a->r, &response);
}

static bool cancelled_moves_ended(struct service *service, struct service_wait *wait)
{
    const struct alter *a = container_of(wait, struct alter, cancelled);
    const struct control_move *result = a->move.moves;

    for (int32_t i = 0; i < a->m.topics_count; i++) {
        const struct kafka_alter_partition_reassignments_request_topic *in = &a->m.topics[i];
        const struct metadata_topic *t = kafka_find_readable_topic(a->r, in->name);
        for (int32_t k = 0; k < in->partitions_count; k++, result++) {
            const struct metadata_partition *p = metadata_topic_partition(t, in->partitions[k].partition_index);
            if (in->partitions[k].replicas_count < 0 && result->error == 0 && p != NULL && p->moves) {
                return false;
            }
        }
    }
    return true;
}

static void stop_waiting(struct kafka_request *r)
{
    struct alter *a = r->state;
    list_remove(&a->cancelled.link);
}

/* In Kafka, a cancelled reassignment is gone at once. Here the partition's Raft group must first remove its new
 * replicas, so the response waits briefly for that. */
static void altered(struct service_move *move)
{
    struct alter *a = container_of(move, struct alter, move);

    a->cancelled.holds = cancelled_moves_ended;
    a->cancelled.done = answer_alter;
    list_init(&a->cancelled.link);
    a->r->state = a;
    a->r->cleanup = stop_waiting;
    if (cancelled_moves_ended(a->r->service, &a->cancelled) ||
        !service_await(a->r->service, &a->cancelled, MIN(CANCEL_WAIT_MS, move->timeout_ms / 2))) {
        answer_alter(&a->cancelled, 0);
    }
}

static void take(struct alter *a, const char *name,
                 const struct kafka_alter_partition_reassignments_request_partition *in)
{
    struct control_move *m = &a->move.moves[a->move.n++];

    m->topic = name;
    m->partition = (uint32_t)in->partition_index;
    m->keeps_factor = !a->m.allow_replication_factor_change;
    if (in->replicas_count == 0 || in->replicas_count > METADATA_REPLICAS_MAX) {
        snprintf(m->text, sizeof m->text, "a partition has 1 to 7 replicas");
        m->error = ERR_INVALID_REPLICAS;
        return;
    }
    for (int32_t i = 0; i < in->replicas_count; i++) { /* none (null) cancels */
        m->nodes[m->n_nodes++] = (uint32_t)in->replicas[i];
    }
}

int kafka_alter_partition_reassignments(struct kafka_request *r)
{
    struct alter *a = kafka_alloc(r, 1, sizeof *a);
    size_t n = 0;
    int rv;

    if (a == NULL) {
        return ERR_NOMEM;
    }
    a->r = r;
    rv = kafka_alter_partition_reassignments_request_decode(&r->message, r->version, &r->arena, &a->m);
    if (rv != 0) {
        return rv;
    }
    for (int32_t i = 0; i < a->m.topics_count; i++) {
        n += (size_t)a->m.topics[i].partitions_count;
    }
    a->move.moves = kafka_alloc(r, n, sizeof *a->move.moves);
    if (a->move.moves == NULL) {
        return ERR_NOMEM;
    }
    for (int32_t i = 0; i < a->m.topics_count; i++) {
        const struct kafka_alter_partition_reassignments_request_topic *topic = &a->m.topics[i];
        const char *name = kafka_text(r, topic->name);
        if (name == NULL) {
            return ERR_NOMEM;
        }
        for (int32_t k = 0; k < topic->partitions_count; k++) {
            take(a, name, &topic->partitions[k]);
        }
    }
    a->move.timeout_ms = a->m.timeout_ms > 0 ? (uint32_t)a->m.timeout_ms : 1;
    a->move.done = altered;
    service_move(r->service, &r->ctx, &a->move);
    return 0;
}

/* ---- list -------------------------------------------------------------------------------------------------------- */

struct list_request {
    struct kafka_request *r;
    struct kafka_list_partition_reassignments_request m;
    struct service_topic read;
};

static bool fill_partition(struct kafka_request *r, const struct metadata_partition *p,
                           struct kafka_list_partition_reassignments_response_partition *out)
{
    int32_t *nodes = kafka_alloc(r, 3 * (size_t)p->n_replicas, sizeof *nodes);
    if (nodes == NULL) {
        return false;
    }
    out->partition_index = (int32_t)p->partition;
    out->replicas = nodes;
    out->adding_replicas = nodes + p->n_replicas;
    out->removing_replicas = nodes + 2 * p->n_replicas;
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        const struct metadata_replica *replica = &p->replicas[i];
        int32_t node = (int32_t)replica->node;
        out->replicas[out->replicas_count++] = node;
        if (replica->removing) {
            out->removing_replicas[out->removing_replicas_count++] = node;
        } else if (replica->adding) {
            out->adding_replicas[out->adding_replicas_count++] = node;
        }
    }
    return true;
}

/* The partitions of @t that move: all, or those that are asked for. A topic without any is left out. */
static bool fill_topic(struct kafka_request *r, const struct metadata_topic *t,
                       const struct kafka_list_partition_reassignments_request_topic *asked,
                       struct kafka_list_partition_reassignments_response *response)
{
    uint32_t n = asked != NULL ? (uint32_t)asked->partition_indexes_count : t->n_partitions;
    struct kafka_list_partition_reassignments_response_topic *out = &response->topics[response->topics_count];
    uint32_t moving = 0;

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        moving += t->partitions[i].moves;
    }
    if (moving == 0) {
        return true;
    }
    out->name = kafka_format(r, "%s", t->name);
    out->partitions = kafka_alloc(r, n, sizeof *out->partitions);
    if (out->partitions == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_partition *p =
            metadata_topic_partition(t, asked != NULL ? asked->partition_indexes[i] : (int64_t)i);
        if (p != NULL && p->moves && !fill_partition(r, p, &out->partitions[out->partitions_count++])) {
            return false;
        }
    }
    response->topics_count += out->partitions_count > 0;
    return true;
}

static bool fill_topics(struct list_request *l, struct kafka_list_partition_reassignments_response *response)
{
    const struct metadata_fsm *m = service_metadata(l->r->service);
    bool all = l->m.topics_count < 0; /* null */

    response->topics =
        kafka_alloc(l->r, all ? metadata_readable_topic_count(m) : (size_t)l->m.topics_count, sizeof *response->topics);
    if (response->topics == NULL) {
        return false;
    }
    for (int32_t i = 0; i < l->m.topics_count; i++) {
        const struct metadata_topic *t = kafka_find_readable_topic(l->r, l->m.topics[i].name);
        if (t != NULL && !fill_topic(l->r, t, &l->m.topics[i], response)) {
            return false;
        }
    }
    if (all) {
        metadata_for_each_readable_topic (t, m) {
            if (!fill_topic(l->r, t, NULL, response)) {
                return false;
            }
        }
    }
    return true;
}

static void listed(struct service_topic *read)
{
    struct list_request *l = container_of(read, struct list_request, read);
    struct kafka_list_partition_reassignments_response response;

    kafka_list_partition_reassignments_response_init(&response);
    response.error_message = kafka_string(NULL);
    if (read->error != 0) {
        response.error_code = kafka_error_from_err(read->error, KAFKA_CONTROLLER);
        response.error_message = kafka_string("the leader of the metadata group does not answer");
    } else if (!fill_topics(l, &response)) {
        kafka_drop(l->r);
        return;
    }
    kafka_answer(l->r, &response);
}

int kafka_list_partition_reassignments(struct kafka_request *r)
{
    struct list_request *l = kafka_alloc(r, 1, sizeof *l);
    int rv;

    if (l == NULL) {
        return ERR_NOMEM;
    }
    l->r = r;
    rv = kafka_list_partition_reassignments_request_decode(&r->message, r->version, &r->arena, &l->m);
    if (rv != 0) {
        return rv;
    }
    l->read.timeout_ms = l->m.timeout_ms > 0 ? (uint32_t)l->m.timeout_ms : LIST_TIMEOUT_MS;
    l->read.done = listed;
    service_read_metadata(r->service, &r->ctx, &l->read);
    return 0;
}
