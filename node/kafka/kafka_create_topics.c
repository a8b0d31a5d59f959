#include <stdlib.h>
#include <string.h>

#include "node/kafka/kafka_batch.h"
#include "node/kafka/kafka_config.h"
#include "node/kafka/kafka_names.h"
#include "proto/kafka/messages/create_topics.h"

struct creation {
    struct kafka_request *r;
    struct service_topic topic;
    struct kafka_create_topics_response_topic *out;
    bool assigned; /* the client chose the nodes for the replicas */
};

struct state {
    struct kafka_create_topics_request m;
    struct kafka_create_topics_response response;
    struct creation *creations;
    struct kafka_batch batch;
    struct kafka_names names;
    const struct creation *filled; /* the last one whose result has configs */
    bool failed; /* out of memory for an answer */
};

static void refuse(struct kafka_request *r, struct kafka_create_topics_response_topic *out, int16_t code,
                   const char *text)
{
    out->error_code = code;
    out->error_message = kafka_format(r, "%s", text);
    out->configs_count = -1;
}

/* ---- the answer -------------------------------------------------------------------------------------------------- */

/* The value that the request sets for a config. Needed because with validate_only there is no topic to read it from. */
static const char *asked_value(const struct service_topic *topic, const char *key)
{
    for (uint32_t i = 0; i < topic->n_configs; i++) {
        if (strcmp(topic->configs[i].key, key) == 0) {
            return topic->configs[i].value;
        }
    }
    return NULL;
}

static bool has_same_configs(const struct service_topic *a, const struct service_topic *b)
{
    if (a->n_configs != b->n_configs) {
        return false;
    }
    for (uint32_t i = 0; i < a->n_configs; i++) {
        const char *value = asked_value(b, a->configs[i].key);
        if (value == NULL || strcmp(value, a->configs[i].value) != 0) {
            return false;
        }
    }
    return true;
}

/* A list of all configs takes several kB. The topics of a large request mostly have the same, so they share it. */
static bool fill_configs(struct creation *c)
{
    struct state *s = c->r->state;
    struct kafka_config *configs;
    uint32_t n;

    if (s->filled != NULL && has_same_configs(&s->filled->topic, &c->topic)) {
        c->out->configs = s->filled->out->configs;
        c->out->configs_count = s->filled->out->configs_count;
        return true;
    }
    configs = kafka_topic_configs(c->r, metadata_fsm_topic(service_metadata(c->r->service), &c->topic.topic_id), &n);
    c->out->configs = kafka_alloc(c->r, n, sizeof *c->out->configs);
    if (configs == NULL || c->out->configs == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < n; i++) {
        struct kafka_create_topics_response_config *out = &c->out->configs[i];
        const char *asked = asked_value(&c->topic, configs[i].name);
        kafka_create_topics_response_config_init(out);
        out->name = kafka_string(configs[i].name);
        out->value = kafka_string(asked != NULL ? asked : configs[i].value);
        out->config_source = asked != NULL ? KAFKA_SOURCE_TOPIC : configs[i].source;
    }
    c->out->configs_count = (int32_t)n;
    s->filled = c;
    return true;
}

static void fill(struct creation *c)
{
    struct state *s = c->r->state;

    if (c->topic.error != 0) {
        int16_t code = kafka_error_from_err(c->topic.error, KAFKA_CONTROLLER);
        if (c->assigned && c->topic.error == ERR_INVALID_REPLICAS) {
            code = KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT;
        }
        const char *text = kafka_config_error(c->r, c->topic.configs, c->topic.n_configs, true, c->topic.text);
        refuse(c->r, c->out, code, text != NULL ? text : c->topic.text);
        return;
    }
    c->out->topic_id = c->topic.topic_id;
    if (!service_may(c->r->service, &c->r->ctx, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, c->topic.name)) {
        c->out->topic_config_error_code = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED; /* KIP-525 */
        return;
    }
    c->out->num_partitions = (int32_t)c->topic.partitions;
    c->out->replication_factor = (int16_t)c->topic.replication;
    s->failed = s->failed || !fill_configs(c);
}

static void answer(struct kafka_request *r)
{
    struct state *s = r->state;
    if (s->failed) {
        kafka_drop(r);
    } else {
        kafka_answer(r, &s->response);
    }
}

static void created(struct service_topic *topic)
{
    struct creation *c = container_of(topic, struct creation, topic);
    struct state *s = c->r->state;
    fill(c);
    kafka_batch_item_done(&s->batch);
}

static void begin_topic(struct kafka_request *r, uint32_t i)
{
    struct state *s = r->state;
    if (s->creations[i].out->error_code == 0) {
        kafka_batch_topic(&s->batch, &s->creations[i].topic, service_create_topic);
    } else {
        kafka_batch_item_done(&s->batch);
    }
}

/* ---- the request ------------------------------------------------------------------------------------------------- */

static int set_configs(struct creation *c, const struct kafka_create_topics_request_topic *in)
{
    struct metadata_setting *configs = kafka_alloc(c->r, (size_t)in->configs_count, sizeof *configs);

    if (configs == NULL) {
        return ERR_NOMEM;
    }
    for (int32_t i = 0; i < in->configs_count; i++) {
        if (in->configs[i].value.length < 0) {
            refuse(c->r, c->out, KAFKA_ERROR_INVALID_CONFIG, "");
            c->out->error_message = kafka_format(c->r, "Null value not supported for topic configs: %.*s",
                                                 in->configs[i].name.length, in->configs[i].name.data);
            return 0;
        }
        configs[i].key = kafka_text(c->r, in->configs[i].name);
        configs[i].value = kafka_text(c->r, in->configs[i].value);
        if (configs[i].key == NULL || configs[i].value == NULL) {
            return ERR_NOMEM;
        }
    }
    c->topic.configs = configs;
    c->topic.n_configs = (uint32_t)in->configs_count;
    return 0;
}

/* Partitions may come in any order, but must be 0, 1, ..., each with the same number of replicas. The metadata group
 * checks the nodes. */
static int set_assignments(struct creation *c, const struct kafka_create_topics_request_topic *in)
{
    uint32_t n = (uint32_t)in->assignments_count;
    uint32_t replication = (uint32_t)in->assignments[0].broker_ids_count;
    bool *seen = kafka_alloc(c->r, n, sizeof *seen);
    uint32_t *nodes = NULL;

    if (in->num_partitions != -1 || in->replication_factor != -1) {
        refuse(c->r, c->out, KAFKA_ERROR_INVALID_REQUEST,
               "numbers and assignments are both given; only one of them is allowed");
        return 0;
    }
    if (replication >= 1 && replication <= METADATA_REPLICAS_MAX && n <= METADATA_PARTITIONS_MAX) {
        nodes = kafka_alloc(c->r, (size_t)n * replication, sizeof *nodes);
        if (nodes == NULL || seen == NULL) {
            return ERR_NOMEM;
        }
    }
    for (uint32_t i = 0; i < n && nodes != NULL; i++) {
        const struct kafka_create_topics_request_assignment *a = &in->assignments[i];
        if (a->partition_index < 0 || (uint32_t)a->partition_index >= n || seen[a->partition_index] ||
            (uint32_t)a->broker_ids_count != replication) {
            nodes = NULL;
            break;
        }
        seen[a->partition_index] = true;
        for (uint32_t k = 0; k < replication; k++) {
            nodes[(uint32_t)a->partition_index * replication + k] = (uint32_t)a->broker_ids[k];
        }
    }
    if (nodes == NULL) {
        refuse(c->r, c->out, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT,
               "assignments must be for partitions 0, 1, 2 and so on, each with the same number of replicas");
        return 0;
    }
    c->assigned = true;
    c->topic.nodes = nodes;
    c->topic.nodes_partitions = n;
    c->topic.partitions = n;
    c->topic.replication = replication;
    return 0;
}

/* Callers take "exists" for success, so Kafka reports it before any fault of the request. */
static bool exists(struct kafka_request *r, const char *name)
{
    return metadata_fsm_topic_named(service_metadata(r->service), name) != NULL &&
           service_may(r->service, &r->ctx, ACL_CREATE, ACL_TOPIC, name);
}

/* Either refuses the topic at once, or makes it ready to begin. */
static int prepare(struct kafka_request *r, struct state *s, int32_t i)
{
    const struct kafka_create_topics_request_topic *in = &s->m.topics[i];
    struct creation *c = &s->creations[i];
    int rv;

    c->r = r;
    c->out = &s->response.topics[i];
    kafka_create_topics_response_topic_init(c->out);
    c->out->name = in->name;
    c->out->error_message = kafka_string(NULL);
    c->topic.name = kafka_text(r, in->name);
    if (c->topic.name == NULL) {
        return ERR_NOMEM;
    }
    if (kafka_names_count(&s->names, in->name) > 1) {
        refuse(r, c->out, KAFKA_ERROR_INVALID_REQUEST, "the topic is named twice");
    } else if (in->assignments_count > 0) {
        rv = set_assignments(c, in);
        if (rv != 0) {
            return rv;
        }
    } else if (in->num_partitions == 0 || in->num_partitions < -1) {
        refuse(r, c->out, KAFKA_ERROR_INVALID_PARTITIONS, "a topic has at least one partition");
    } else if (in->replication_factor == 0 || in->replication_factor < -1) {
        refuse(r, c->out, KAFKA_ERROR_INVALID_REPLICATION_FACTOR, "a partition has at least one replica");
    } else {
        c->topic.partitions = in->num_partitions > 0 ? (uint32_t)in->num_partitions : 0;
        c->topic.replication = in->replication_factor > 0 ? (uint32_t)in->replication_factor : 0;
    }
    rv = set_configs(c, in);
    if (c->out->error_code != 0 && kafka_names_count(&s->names, in->name) == 1 && exists(r, c->topic.name)) {
        refuse(r, c->out, KAFKA_ERROR_TOPIC_ALREADY_EXISTS, "the topic exists");
    }
    c->topic.validate_only = s->m.validate_only;
    c->topic.over_quota_allowed = r->version < 6; /* KIP-599 */
    c->topic.done = created;
    return rv;
}

int kafka_create_topics(struct kafka_request *r)
{
    struct state *s = kafka_alloc(r, 1, sizeof *s);
    int32_t n;
    int rv;

    if (s == NULL) {
        return ERR_NOMEM;
    }
    r->state = s;
    kafka_create_topics_response_init(&s->response);
    rv = kafka_create_topics_request_decode(&r->message, r->version, &r->arena, &s->m);
    if (rv != 0) {
        return rv;
    }
    kafka_limit(r, s->m.timeout_ms);
    n = s->m.topics_count;
    s->creations = kafka_alloc(r, (size_t)n, sizeof *s->creations);
    s->response.topics = kafka_alloc(r, (size_t)n, sizeof *s->response.topics);
    if (s->creations == NULL || s->response.topics == NULL || !kafka_names_init(&s->names, r, (size_t)n)) {
        return ERR_NOMEM;
    }
    n = 0; /* a repeated name gets one result */
    for (int32_t i = 0; i < s->m.topics_count; i++) {
        if (kafka_names_add(&s->names, s->m.topics[i].name)->count == 1) {
            s->m.topics[n++] = s->m.topics[i];
        }
    }
    s->response.topics_count = n;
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
