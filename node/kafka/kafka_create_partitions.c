#include <stdlib.h>
#include <string.h>

#include "node/kafka/kafka_batch.h"
#include "node/kafka/kafka_error_words.h"
#include "node/kafka/kafka_names.h"
#include "proto/kafka/messages/create_partitions.h"

struct creation {
    struct kafka_request *r;
    struct service_topic topic;
    struct kafka_create_partitions_response_result *out;
};

struct state {
    struct kafka_create_partitions_request m;
    struct kafka_create_partitions_response response;
    struct creation *creations;
    struct kafka_batch batch;
    struct kafka_names names;
};

static void refuse(struct creation *c, int16_t code, const char *text)
{
    c->out->error_code = code;
    c->out->error_message = kafka_format(c->r, "%s", text);
}

static void answer(struct kafka_request *r)
{
    struct state *s = r->state;
    kafka_answer(r, &s->response);
}

/* Scripts take these words for "nothing to do". The count is the metadata leader's, because this node may be behind. */
static const char *no_increase(struct kafka_request *r, const struct service_topic *topic)
{
    const char *has = topic->error == ERR_INVALID_PARTITIONS ? strstr(topic->text, " has ") : NULL;
    char *end = NULL;
    unsigned long n = has != NULL ? strtoul(has + strlen(" has "), &end, 10) : 0;

    if (end == NULL || strncmp(end, " partitions", strlen(" partitions")) != 0 || n < topic->partitions) {
        return NULL;
    }
    if (n == topic->partitions) {
        return kafka_format(r, "Topic already has %lu partition(s).", n).data;
    }
    return kafka_format(r, "The topic %s currently has %lu partition(s); %u would not be an increase.", topic->name, n,
                        topic->partitions)
        .data;
}

static void created(struct service_topic *topic)
{
    struct creation *c = container_of(topic, struct creation, topic);
    struct state *s = c->r->state;
    if (topic->error != 0) {
        refuse(c,
               topic->nodes != NULL && topic->error == ERR_INVALID_REPLICAS
                   ? KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT
                   : kafka_error_from_err(topic->error, KAFKA_CONTROLLER),
               topic->text);
        c->out->error_message = kafka_with_words(c->r, c->out->error_message, no_increase(c->r, topic));
    }
    kafka_batch_item_done(&s->batch);
}

static void begin_topic(struct kafka_request *r, uint32_t i)
{
    struct state *s = r->state;
    if (s->creations[i].out->error_code == 0) {
        kafka_batch_topic(&s->batch, &s->creations[i].topic, service_create_partitions);
    } else {
        kafka_batch_item_done(&s->batch);
    }
}

/* The client must name nodes for each new partition, as many as the topic has replicas. */
static int set_assignments(struct creation *c, const struct kafka_create_partitions_request_topic *in)
{
    const struct metadata_topic *t = kafka_find_topic(c->r, in->name);
    uint32_t *nodes;

    if (t == NULL || !service_may(c->r->service, &c->r->ctx, ACL_ALTER, ACL_TOPIC, t->name) ||
        (uint32_t)in->count <= t->n_partitions) {
        return 0; /* service_create_partitions() reports this error */
    }
    if ((int64_t)in->assignments_count != (int64_t)in->count - t->n_partitions) {
        refuse(c, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT, "");
        c->out->error_message = kafka_format(c->r, "topic \"%s\" gets %u new partitions, but there are %d assignments",
                                             t->name, (uint32_t)in->count - t->n_partitions, in->assignments_count);
        return 0;
    }
    nodes = kafka_alloc(c->r, (size_t)in->assignments_count * t->replication, sizeof *nodes);
    if (nodes == NULL) {
        return ERR_NOMEM;
    }
    for (int32_t i = 0; i < in->assignments_count; i++) {
        if ((uint32_t)in->assignments[i].broker_ids_count != t->replication) {
            refuse(c, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT, "");
            c->out->error_message = kafka_format(c->r, "topic \"%s\" has %u replicas, but an assignment has %d nodes",
                                                 t->name, t->replication, in->assignments[i].broker_ids_count);
            return 0;
        }
        for (uint32_t k = 0; k < t->replication; k++) {
            nodes[(uint32_t)i * t->replication + k] = (uint32_t)in->assignments[i].broker_ids[k];
        }
    }
    c->topic.nodes = nodes;
    c->topic.nodes_partitions = (uint32_t)in->assignments_count;
    c->topic.replication = t->replication;
    return 0;
}

static int prepare(struct kafka_request *r, struct state *s, int32_t i)
{
    const struct kafka_create_partitions_request_topic *in = &s->m.topics[i];
    struct creation *c = &s->creations[i];
    int rv = 0;

    c->r = r;
    c->out = &s->response.results[i];
    kafka_create_partitions_response_result_init(c->out);
    c->out->name = in->name;
    c->topic.name = kafka_text(r, in->name);
    if (c->topic.name == NULL) {
        return ERR_NOMEM;
    }
    if (in->name.length <= 0) {
        refuse(c, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION, "a topic without a name");
    } else if (in->count <= 0) {
        refuse(c, KAFKA_ERROR_INVALID_PARTITIONS, "a topic has at least one partition");
    } else if (in->assignments_count > 0) {
        rv = set_assignments(c, in);
    }
    if (kafka_names_count(&s->names, in->name) > 1) {
        refuse(c, KAFKA_ERROR_INVALID_REQUEST, "the topic is named twice");
    }
    c->topic.partitions = in->count > 0 ? (uint32_t)in->count : 0;
    c->topic.validate_only = s->m.validate_only;
    c->topic.over_quota_allowed = r->version < 3; /* KIP-599 */
    c->topic.done = created;
    return rv;
}

int kafka_create_partitions(struct kafka_request *r)
{
    struct state *s = kafka_alloc(r, 1, sizeof *s);
    int32_t n;
    int rv;

    if (s == NULL) {
        return ERR_NOMEM;
    }
    r->state = s;
    kafka_create_partitions_response_init(&s->response);
    rv = kafka_create_partitions_request_decode(&r->message, r->version, &r->arena, &s->m);
    if (rv != 0) {
        return rv;
    }
    kafka_limit(r, s->m.timeout_ms);
    n = s->m.topics_count;
    s->creations = kafka_alloc(r, (size_t)n, sizeof *s->creations);
    s->response.results = kafka_alloc(r, (size_t)n, sizeof *s->response.results);
    if (s->creations == NULL || s->response.results == NULL || !kafka_names_init(&s->names, r, (size_t)n)) {
        return ERR_NOMEM;
    }
    n = 0; /* a repeated name gets one result */
    for (int32_t i = 0; i < s->m.topics_count; i++) {
        if (kafka_names_add(&s->names, s->m.topics[i].name)->count == 1) {
            s->m.topics[n++] = s->m.topics[i];
        }
    }
    s->response.results_count = n;
    for (int32_t i = 0; i < n; i++) {
        rv = prepare(r, s, i);
        if (rv != 0) {
            return rv;
        }
    }
    s->batch = (struct kafka_batch){.request = r, .n = (uint32_t)n, .begin = begin_topic, .done = answer};
    kafka_batch_run(&s->batch);
    return 0;
}
