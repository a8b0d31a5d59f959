/* "cairn mirror check": reads from a source what a mirror would copy, and notes what would not carry over. It sends one
 * request at a time: Metadata, DescribeConfigs for the selected topics, and then those of source_check_brokers.c. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/topic_config.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/mirror/mirror_secrets.h"
#include "node/service/mirror/source_check.h"
#include "proto/kafka/kafka_error.h"
#include "proto/native/merge.h"

#define CHECKS_MAX 8 /* at the same time, on one node */

/* ---- the end ---- */

static void source_check_stop(struct task *t)
{
    mirror_source_disconnect(t, &((struct source_check *)t->state)->client);
}

static void source_check_cancelled(struct task *t)
{
    const struct source_check *c = t->state;

    c->done(c->data, task_new_error(t->service), NULL, NULL);
}

static void source_check_free(struct task *t)
{
    struct source_check *c = t->state;

    mirror_request_release(&c->metadata.request);
    mirror_request_release(&c->groups.request);
    message_free(c->spec);
    message_free(c->response);
}

static void source_check_check(const struct task *t)
{
    const struct source_check *c = t->state;

    assert(c->client != NULL && c->spec != NULL && c->response != NULL);
    assert(source_of(c) != NULL ? c->n_topics <= (size_t)source_of(c)->topics_count : c->n_topics == 0);
    assert(!mirror_request_active(&c->request.request) || !mirror_request_active(&c->groups.request));
}

static void respond(struct source_check *c, int error, const char *text)
{
    assert(c->task->status == TASK_RUNNING);
    task_finish(c->task);
    c->done(c->data, error, text, error == 0 ? c->response : NULL);
}

static void list_added_topics(struct source_check *c)
{
    Cairn__Native__CheckMirrorResponse *r = c->response;

    for (size_t i = 0; i < c->n_topics && !c->out_of_memory; i++) {
        const struct source_topic *t = &c->topics[i];
        Cairn__Native__CheckedTopic *out;

        if (!t->added) {
            continue;
        }
        out = message_add(r, "topics");
        if (out != NULL) {
            out->name = strdup(t->name);
            out->partitions = (uint32_t)t->metadata->partitions_count;
            out->bytes = t->sized >= t->metadata->partitions_count ? t->bytes : -1;
            r->bytes = r->bytes < 0 || out->bytes < 0 ? -1 : r->bytes + out->bytes;
        }
        c->out_of_memory = out == NULL || out->name == NULL;
    }
}

/* Placing a topic changes nothing, and applies the cluster's defaults. */
static void find_replication(struct source_check *c)
{
    Cairn__Command__MetadataCommand *command = NULL;
    char text[ERRMSG_SIZE];

    if (control_place_topic(service_control(c->service), "cairn-mirror-check", 1, c->spec->replication, &command,
                            text) == 0) {
        c->response->replication = (uint32_t)command->create_topic->partitions[0]->n_nodes;
        message_free(command);
    } else {
        NOTE(c, MIRROR_ERROR, "cannot_create_topics", NULL, "This cluster cannot create topics now: %s", text);
    }
}

void source_check_conclude(struct source_check *c)
{
    bool acls = c->spec->copy_acls || c->spec->sync_acls;

    if (c->cluster_forbidden) {
        NOTE(c, acls ? MIRROR_ERROR : MIRROR_WARNING, "not_authorized", NULL,
             "The source's user lacks Describe on the cluster, so sizes are not known, %sgroups on which it lacks "
             "Describe go unnoticed",
             acls ? "ACLs cannot be copied, and " : "and ");
    }
    list_added_topics(c);
    find_replication(c);
    respond(c, c->out_of_memory ? ERR_NOMEM : 0, NULL);
}

/* As each connection does, so that the check judges the versions that the copy will get. */
static void use_version_0(struct mirror_request *request)
{
    request->version = 0;
}

void source_check_send(struct source_check *c, struct source_request *r, int16_t api, const void *body,
                       source_response_cb *cb)
{
    bool any = api == KAFKA_API_METADATA || api == KAFKA_API_DESCRIBE_CONFIGS;

    r->request.target = any ? MIRROR_TO_ANY : MIRROR_TO_BROKER;
    r->request.broker = any ? 0 : source_of(c)->brokers[c->broker].node_id;
    r->request.api = api;
    r->request.body = body;
    if (r == &c->request) {
        r->request.prepare = api == KAFKA_API_API_VERSIONS ? use_version_0 : NULL;
    }
    r->keeps_response = r != &c->request;
    mirror_source_send(c->task, c->client, r, cb);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b); /* a source_topic begins with its name */
}

struct source_topic *source_check_topic(const struct source_check *c, struct kafka_string name)
{
    char text[METADATA_NAME_MAX + 2];

    return bsearch(text_of(name, text, sizeof text), c->topics, c->n_topics, sizeof *c->topics, by_name);
}

/* ---- configs ---- */

static void judge_configs(struct source_check *c, const struct kafka_describe_configs_response_result *result)
{
    struct source_topic *t = source_check_topic(c, result->resource_name);
    struct mirror_config config;

    if (t == NULL || (t->exists && result->error_code != KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED)) {
        return;
    }
    if (result->error_code == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED) {
        NOTE(c, MIRROR_ERROR, "not_authorized", t->name, "The source's user lacks DescribeConfigs on the topic");
    } else if (result->error_code != 0) {
        NOTE(c, MIRROR_WARNING, "source_error", t->name, "The source does not describe the topic's configs: %s",
             kafka_error_name(result->error_code));
    } else if (mirror_check_format(result, config.why) != 0) {
        NOTE(c, MIRROR_ERROR, "source_not_supported", t->name, "The topic cannot be copied: %s", config.why);
    }
    for (int32_t i = 0; i < result->configs_count; i++) {
        if (mirror_judge_config(&result->configs[i], &config) == MIRROR_CONFIG_IGNORED ||
            metadata_mirror_config_is_local(c->spec, config.key)) {
            continue;
        }
        if (config.why[0] != '\0') {
            NOTE(c, MIRROR_WARNING, "config_not_copied", t->name, "The config %s is %s", config.key, config.why);
        } else if (topic_config_exceeds_batch(config.key, config.value)) {
            NOTE(c, MIRROR_WARNING, "large_batches", t->name,
                 "The config max.message.bytes=%.20s is copied, but a batch above 16 MiB would stop its partition",
                 config.value);
        }
    }
}

static void configs_described(struct task *task, struct mirror_request *request);

static void describe_configs(struct source_check *c)
{
    struct kafka_describe_configs_request *body = &c->body.configs;

    kafka_describe_configs_request_init(body);
    body->resources = c->resources;
    while (c->next < c->n_topics && body->resources_count < BATCH) {
        c->resources[body->resources_count++] =
            (struct kafka_describe_configs_request_resource){.resource_type = MIRROR_RESOURCE_TOPIC,
                                                             .resource_name = kafka_string(c->topics[c->next++].name),
                                                             .configuration_keys_count = -1};
    }
    if (body->resources_count == 0) {
        source_check_broker(c);
    } else {
        source_check_send(c, &c->request, KAFKA_API_DESCRIBE_CONFIGS, body, configs_described);
    }
}

static void configs_described(struct task *task, struct mirror_request *request)
{
    const struct kafka_describe_configs_response *m = request->response;
    struct source_check *c = task->state;

    if (request->error != 0) {
        NOTE(c, MIRROR_ERROR, "source_unreachable", NULL, "The configs of the topics cannot be read: %s",
             request->text);
        source_check_broker(c);
        return;
    }
    for (int32_t i = 0; i < m->results_count; i++) {
        judge_configs(c, &m->results[i]);
    }
    describe_configs(c);
}

/* ---- topics ---- */

/* Whether the mirror copies @t, or would. Sets t->added. */
static bool is_copied(struct source_check *c, struct source_topic *t)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    const struct metadata_mirror *mirror = metadata_fsm_mirror(m, c->mirror);
    const struct metadata_topic *here = metadata_fsm_topic_like(m, t->name);
    char why[ERRMSG_SIZE];

    if (here != NULL && mirror != NULL && here->mirroring.mirror == mirror && strcmp(here->name, t->name) == 0) {
        return topic_follows(&here->mirroring);
    }
    if (here != NULL) {
        t->exists = true;
        NOTE(c, MIRROR_ERROR, "topic_exists", t->name,
             "The topic is not copied, because this cluster has a topic with that name%s: exclude it, or save the "
             "records of the local topic, which may be the only copy, and then delete that topic",
             strcmp(here->name, t->name) == 0 ? "" : ", apart from '.' and '_'");
    } else if (mirror != NULL && metadata_mirror_retired(mirror, t->name)) {
        NOTE(c, MIRROR_NOTE, "topic_not_copied", t->name,
             "The topic is not copied again, because it was promoted and then deleted here");
    } else if (metadata_check_topic_name(t->name, why) != 0) {
        NOTE(c, MIRROR_ERROR, "topic_not_copied", t->name, "The topic is not copied: %s", why);
    } else if (t->metadata->partitions_count > (int32_t)METADATA_PARTITIONS_MAX) {
        NOTE(c, MIRROR_ERROR, "topic_not_copied", t->name,
             "The topic is not copied, because it has more than %u partitions", METADATA_PARTITIONS_MAX);
    } else {
        t->added = true;
    }
    return t->added;
}

static void take_topic(struct source_check *c, const struct kafka_metadata_response_topic *from,
                       enum mirror_topic_verdict verdict)
{
    struct source_topic *t = &c->topics[c->n_topics];
    int32_t operations = from->topic_authorized_operations;

    *t = (struct source_topic){.metadata = from};
    text_of(from->name, t->name, sizeof t->name);
    if (verdict == MIRROR_TOPIC_INTERNAL) {
        NOTE(c, MIRROR_NOTE, "internal_topic", t->name, "Internal topics are not copied");
    } else if (is_copied(c, t) || t->exists) {
        c->n_topics++;
        if (operations != INT32_MIN && (operations & 1 << ACL_READ) == 0) {
            NOTE(c, MIRROR_ERROR, "not_authorized", t->name, "The source's user lacks Read on the topic");
        }
    }
}

static void select_topics(void *data)
{
    struct source_check *c = data;

    c->selection_error = mirror_select_topics(c->spec, source_of(c), c->verdicts, c->matched);
}

static void topics_selected(struct task *task, void *data)
{
    struct source_check *c = data;
    const struct kafka_metadata_response *m = source_of(c);

    if (c->selection_error != 0) {
        respond(c, c->selection_error, NULL);
        return;
    }
    for (int32_t i = 0; i < m->topics_count; i++) {
        if (c->verdicts[i] != MIRROR_TOPIC_NOT_SELECTED) {
            take_topic(c, &m->topics[i], c->verdicts[i]);
        }
    }
    for (size_t i = 0; i < c->spec->n_topics; i++) {
        if (!c->matched[i]) {
            NOTE(c, MIRROR_WARNING, "pattern_matches_nothing", NULL,
                 "No topic of the source matches \"%.200s\". A pattern is a regular expression for the whole name, and "
                 "the source hides topics on which its user lacks Describe",
                 c->spec->topics[i]);
        }
    }
    if (c->n_topics > 0 && uuid_is_nil(&c->topics[0].metadata->topic_id)) {
        NOTE(c, MIRROR_WARNING, "no_topic_ids", NULL,
             "The source has no topic ids, so the mirror may not notice if a topic is deleted and created again there");
    }
    qsort(c->topics, c->n_topics, sizeof *c->topics, by_name);
    describe_configs(c);
}

/* The error is always ERR_REFUSED: the client would take others for a failure of this cluster, and try again. */
static void metadata_received(struct task *task, struct mirror_request *request)
{
    const struct kafka_metadata_response *m = request->response;
    struct source_check *c = task->state;
    struct uuid own = service_cluster_id(c->service);
    char id[MIRROR_CLUSTER_ID_SIZE];
    char text[2 * ERRMSG_SIZE];

    if (request->error != 0) {
        snprintf(text, sizeof text, "node %u cannot use the source: %s", service_self(c->service), request->text);
        respond(c, ERR_REFUSED, text);
        return;
    }
    if (string_is(m->cluster_id, uuid_format(&own, id))) {
        respond(c, ERR_REFUSED,
                "the source is this cluster itself: --from names the source, and --bootstrap the target");
        return;
    }
    c->response->source_cluster = strdup(text_of(m->cluster_id, id, sizeof id));
    c->response->source_is_cairn = mirror_source_is_cairn(&(Cairn__Native__MirrorSpec){.source_cluster_id = id});
    c->response->brokers = (uint32_t)m->brokers_count;
    c->verdicts = task_alloc(task, (size_t)m->topics_count, sizeof *c->verdicts);
    c->topics = task_alloc(task, (size_t)m->topics_count, sizeof *c->topics);
    if (c->response->source_cluster == NULL || c->verdicts == NULL || c->topics == NULL) {
        respond(c, ERR_NOMEM, NULL);
        return;
    }
    task_on_worker(task, select_topics, topics_selected, c);
}

static void request_permissions(struct mirror_request *request)
{
    struct source_check *c = container_of(request, struct source_check, metadata.request);

    c->metadata_body.include_topic_authorized_operations = request->version >= 8;
}

static int prepare(struct source_check *c, const Cairn__Native__ChangeMirrorRequest *request, char *text)
{
    const Cairn__Native__MirrorSecrets *secrets = request->only_addresses ? NULL : request->secrets;
    struct mirror_edit e;
    int rv = mirror_edit(c->service, request, &e, text);

    if (rv != 0) {
        return rv;
    }
    c->mirror = e.mirror != NULL ? e.mirror->id : 0;
    c->response = message_new(&cairn__native__check_mirror_response__descriptor);
    c->spec = message_copy(&e.spec);
    if (c->spec == NULL || c->response == NULL) {
        return ERR_NOMEM;
    }
    return mirror_source_connect(c->service, c->spec, request->source != NULL ? secrets : NULL, NULL, &c->client, text);
}

void service_mirror_check(struct service *s, const struct service_context *ctx,
                          const Cairn__Native__ChangeMirrorRequest *request, service_mirror_checked done, void *data)
{
    static const struct task_kind kind = {.size = sizeof(struct source_check),
                                          .stop = source_check_stop,
                                          .cancelled = source_check_cancelled,
                                          .free = source_check_free,
                                          .check = source_check_check};
    bool busy = task_count(s, &kind) >= CHECKS_MAX;
    struct task *t = busy ? NULL : task_new(s, &kind);
    char text[ERRMSG_SIZE] = "";

    service_enter(ctx);
    if (t == NULL) {
        mirror_secrets_wipe(request->secrets);
        mirror_secrets_wipe(request->registry_secrets);
        done(data, busy ? ERR_BUSY : task_new_error(s), NULL, NULL);
        return;
    }
    struct source_check *c = t->state;
    *c = (struct source_check){.service = s, .task = t, .done = done, .data = data};
    int rv = prepare(c, request, text);
    mirror_secrets_wipe(request->secrets);
    mirror_secrets_wipe(request->registry_secrets);
    if (rv != 0) {
        respond(c, rv, text);
        return;
    }
    kafka_metadata_request_init(&c->metadata_body);
    c->metadata_body.topics_count = -1; /* all */
    c->metadata_body.allow_auto_topic_creation = false;
    c->metadata.request.prepare = request_permissions;
    source_check_send(c, &c->metadata, KAFKA_API_METADATA, &c->metadata_body, metadata_received);
}
