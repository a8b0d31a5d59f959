#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/kafka/kafka_batch.h"
#include "node/kafka/kafka_names.h"
#include "proto/kafka/messages/delete_topics.h"

#define TOPICS_VERSION_MIN 6   /* from this version on, topics are named by name or id; before, by name */
#define DISABLED_VERSION_MIN 3 /* older versions do not know TOPIC_DELETION_DISABLED */

struct deletion {
    struct kafka_request *r;
    struct service_topic topic;
    struct kafka_delete_topics_response_topic *out;
    bool by_id;
};

struct state {
    struct kafka_delete_topics_request m;
    struct kafka_delete_topics_response response;
    struct deletion *deletions;
    struct kafka_batch batch;
    struct kafka_names names;
};

static void answer(struct kafka_request *r)
{
    struct state *s = r->state;
    kafka_answer(r, &s->response);
}

static void deleted(struct service_topic *topic)
{
    struct deletion *d = container_of(topic, struct deletion, topic);
    struct state *s = d->r->state;

    d->out->error_code = kafka_error_from_err(topic->error, KAFKA_CONTROLLER);
    if (topic->error == ERR_UNKNOWN_TOPIC && d->by_id) {
        d->out->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_ID;
    }
    if (topic->error == ERR_REFUSED &&
        cluster_config_number(service_metadata(d->r->service), CLUSTER_CONFIG_DELETE_TOPICS) == 0) {
        d->out->error_code =
            d->r->version >= DISABLED_VERSION_MIN ? KAFKA_ERROR_TOPIC_DELETION_DISABLED : KAFKA_ERROR_INVALID_REQUEST;
    }
    if (topic->error != 0) {
        d->out->error_message = kafka_format(d->r, "%s", topic->text);
    } else {
        d->out->topic_id = topic->topic_id;
    }
    kafka_batch_item_done(&s->batch);
}

static void begin_topic(struct kafka_request *r, uint32_t i)
{
    struct state *s = r->state;
    if (s->deletions[i].out->error_code == 0) {
        kafka_batch_topic(&s->batch, &s->deletions[i].topic, service_delete_topic);
    } else {
        kafka_batch_item_done(&s->batch);
    }
}

/* The name of item @i, or else the bytes of its id. */
static struct kafka_string key_of(const struct kafka_request *r, const struct state *s, int32_t i)
{
    if (r->version < TOPICS_VERSION_MIN) {
        return s->m.topic_names[i];
    }
    if (s->m.topics[i].name.length >= 0) {
        return s->m.topics[i].name;
    }
    return (struct kafka_string){(const char *)s->m.topics[i].topic_id.bytes, sizeof s->m.topics[i].topic_id.bytes};
}

/* Adds the result for item @i of the request. */
static int prepare(struct kafka_request *r, struct state *s, int32_t i)
{
    struct deletion *d = &s->deletions[s->response.responses_count];
    struct kafka_string name = r->version >= TOPICS_VERSION_MIN ? s->m.topics[i].name : s->m.topic_names[i];

    d->r = r;
    d->out = &s->response.responses[s->response.responses_count++];
    kafka_delete_topics_response_topic_init(d->out);
    if (r->version >= TOPICS_VERSION_MIN && (name.length >= 0) != uuid_is_nil(&s->m.topics[i].topic_id)) {
        d->out->name = name; /* the request has both or neither, so it is not clear which topic is meant */
        d->out->topic_id = s->m.topics[i].topic_id;
        d->out->error_code = KAFKA_ERROR_INVALID_REQUEST;
        d->out->error_message = kafka_string("a topic is named by its name or by its id");
    } else if (kafka_names_count(&s->names, key_of(r, s, i)) > 1) {
        d->out->name = name;
        if (name.length < 0) {
            d->out->topic_id = s->m.topics[i].topic_id;
        }
        d->out->error_code = KAFKA_ERROR_INVALID_REQUEST;
        d->out->error_message = kafka_string("the topic is named twice");
    } else if (r->version >= TOPICS_VERSION_MIN && name.length < 0) {
        const struct metadata_topic *t = metadata_readable_topic(service_metadata(r->service), &s->m.topics[i].topic_id);
        d->by_id = true;
        d->topic.topic_id = s->m.topics[i].topic_id;
        d->out->topic_id = d->topic.topic_id;
        name = t == NULL || !service_sees_topic(r->service, &r->ctx, t->name) ? name : kafka_format(r, "%s", t->name);
        d->out->name = name;
    } else {
        d->out->name = name;
        d->topic.name = kafka_text(r, name);
        if (d->topic.name == NULL) {
            return ERR_NOMEM;
        }
        if (name.length == 0) {
            d->topic.name = "\1"; /* no topic has this name; an empty one would mean "by id" */
        }
    }
    d->topic.over_quota_allowed = r->version < 5; /* KIP-599 */
    d->topic.done = deleted;
    return 0;
}

int kafka_delete_topics(struct kafka_request *r)
{
    struct state *s = kafka_alloc(r, 1, sizeof *s);
    bool *is_first;
    int32_t n;
    int rv;

    if (s == NULL) {
        return ERR_NOMEM;
    }
    r->state = s;
    kafka_delete_topics_response_init(&s->response);
    rv = kafka_delete_topics_request_decode(&r->message, r->version, &r->arena, &s->m);
    if (rv != 0) {
        return rv;
    }
    kafka_limit(r, s->m.timeout_ms);
    n = r->version >= TOPICS_VERSION_MIN ? s->m.topics_count : s->m.topic_names_count;
    s->deletions = kafka_alloc(r, (size_t)n, sizeof *s->deletions);
    s->response.responses = kafka_alloc(r, (size_t)n, sizeof *s->response.responses);
    is_first = kafka_alloc(r, (size_t)n, sizeof *is_first);
    if (s->deletions == NULL || s->response.responses == NULL || is_first == NULL ||
        !kafka_names_init(&s->names, r, (size_t)n)) {
        return ERR_NOMEM;
    }
    for (int32_t i = 0; i < n; i++) {
        is_first[i] = kafka_names_add(&s->names, key_of(r, s, i))->count == 1;
    }
    for (int32_t i = 0; i < n; i++) {
        rv = is_first[i] ? prepare(r, s, i) : 0; /* a repeated name gets one result */
        if (rv != 0) {
            return rv;
        }
    }
    s->batch = (struct kafka_batch){
        .request = r, .n = (uint32_t)s->response.responses_count, .begin = begin_topic, .done = answer};
    kafka_batch_run(&s->batch);
    return 0;
}
