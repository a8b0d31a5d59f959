/* The part of "cairn mirror check" that sends each broker ApiVersions, DescribeLogDirs, ListGroups, and DescribeGroups
 * and DescribeConfigs for its groups. So every advertised address is tried too. */
#include "node/service/mirror/mirror_readiness.h"
#include "node/service/mirror/source_check.h"
#include "proto/kafka/kafka_error.h"

#define RESOURCE_GROUP 32 /* Kafka's number */
#define NAMED_BROKERS 5   /* whose addresses a mirror keeps: more than a cluster can lose at once */

static void next_broker(struct source_check *c)
{
    c->broker++;
    source_check_broker(c);
}

/* True: the request has failed, and the check goes on with the next broker. */
static bool broker_failed(struct source_check *c, const struct mirror_request *request)
{
    if (request->error == 0) {
        return false;
    }
    NOTE(c, MIRROR_ERROR, "source_unreachable", NULL, "Node %u cannot use broker %d of the source: %s",
         service_self(c->service), request->broker, request->text);
    next_broker(c);
    return true;
}

static void groups_described(struct task *task, struct mirror_request *request);

static void describe_groups(struct source_check *c)
{
    const struct kafka_list_groups_response *listed = c->groups.request.response;
    struct kafka_describe_groups_request *body = &c->body.described;

    kafka_describe_groups_request_init(body);
    body->groups = c->group_ids;
    while (c->next < (size_t)listed->groups_count && body->groups_count < BATCH) {
        c->group_ids[body->groups_count++] = listed->groups[c->next++].group_id;
    }
    if (body->groups_count == 0) {
        next_broker(c);
    } else {
        source_check_send(c, &c->request, KAFKA_API_DESCRIBE_GROUPS, body, groups_described);
    }
}

/* Only a warning, because a promotion needs the permission for share groups alone. */
static void group_configs_described(struct task *task, struct mirror_request *request)
{
    const struct kafka_describe_configs_response *m = request->response;
    struct source_check *c = task->state;
    char group[ERRMSG_SIZE];

    for (int32_t i = 0; request->error == 0 && i < m->results_count && !c->skips_group_configs; i++) {
        int16_t code = m->results[i].error_code;
        if (code == KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED) {
            NOTE(c, MIRROR_WARNING, "not_authorized", NULL,
                 "The source's user lacks DescribeConfigs on groups such as \"%s\", so their configs are not copied. "
                 "For a share group, that stops the promotion",
                 text_of(m->results[i].resource_name, group, sizeof group));
        }
        c->skips_group_configs = code == KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED || code == KAFKA_ERROR_INVALID_REQUEST;
    }
    describe_groups(c);
}

static void groups_described(struct task *task, struct mirror_request *request)
{
    const struct kafka_describe_groups_response *m = request->response;
    struct source_check *c = task->state;
    char group[ERRMSG_SIZE];

    if (broker_failed(c, request)) {
        return;
    }
    for (int32_t i = 0; i < m->groups_count; i++) {
        if (m->groups[i].error_code == KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED) {
            NOTE(c, MIRROR_ERROR, "not_authorized", NULL,
                 "The source's user lacks Describe on group \"%s\", so its offsets cannot be copied",
                 text_of(m->groups[i].group_id, group, sizeof group));
        }
    }
    if (c->skips_group_configs) {
        describe_groups(c);
        return;
    }
    int32_t n = c->body.described.groups_count;
    for (int32_t i = 0; i < n; i++) {
        c->resources[i] = (struct kafka_describe_configs_request_resource){
            .resource_type = RESOURCE_GROUP, .resource_name = c->group_ids[i], .configuration_keys_count = -1};
    }
    c->body.configs = (struct kafka_describe_configs_request){.resources = c->resources, .resources_count = n};
    source_check_send(c, &c->request, KAFKA_API_DESCRIBE_CONFIGS, &c->body.configs, group_configs_described);
}

static void groups_listed(struct task *task, struct mirror_request *request)
{
    const struct kafka_list_groups_response *m = request->response;
    struct source_check *c = task->state;
    char group[ERRMSG_SIZE];

    if (broker_failed(c, request)) {
        return;
    }
    if (m->error_code != 0) {
        NOTE(c, MIRROR_WARNING, "source_error", NULL, "Broker %d of the source does not list its groups: %s",
             request->broker, kafka_error_name(m->error_code));
    }
    for (int32_t i = 0; i < m->groups_count; i++) {
        text_of(m->groups[i].group_id, group, sizeof group);
        if (string_is(m->groups[i].group_type, "share")) {
            NOTE(c, MIRROR_NOTE, "share_group", NULL,
                 "Share group \"%s\" will continue at its oldest unfinished record, so it may get finished records "
                 "again",
                 group);
        }
    }
    c->response->groups += m->groups_count;
    c->next = 0;
    describe_groups(c);
}

static bool leads(const struct kafka_metadata_response_topic *t, int32_t partition, int32_t broker)
{
    for (int32_t i = 0; i < t->partitions_count; i++) {
        if (t->partitions[i].partition_index == partition) {
            return t->partitions[i].leader_id == broker;
        }
    }
    return false;
}

static void add_sizes(struct source_check *c, const struct kafka_describe_log_dirs_response_result *dir, int32_t broker)
{
    for (int32_t i = 0; i < dir->topics_count; i++) {
        struct source_topic *t = source_check_topic(c, dir->topics[i].name);

        for (int32_t k = 0; t != NULL && k < dir->topics[i].partitions_count; k++) {
            int64_t size = dir->topics[i].partitions[k].partition_size;
            if (!dir->topics[i].partitions[k].is_future_key && size >= 0 && size < INT64_MAX >> 20 &&
                leads(t->metadata, dir->topics[i].partitions[k].partition_index, broker)) {
                t->bytes += size;
                t->sized++;
            }
        }
    }
}

static void log_dirs_described(struct task *task, struct mirror_request *request)
{
    const struct kafka_describe_log_dirs_response *m = request->response;
    struct source_check *c = task->state;

    if (request->error != ERR_VERSION && broker_failed(c, request)) { /* some hosted services lack this API */
        return;
    }
    if (request->error == 0) {
        c->cluster_forbidden |= m->error_code == KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
        for (int32_t i = 0; i < m->results_count; i++) {
            add_sizes(c, &m->results[i], request->broker);
        }
    }
    kafka_list_groups_request_init(&c->groups_body);
    source_check_send(c, &c->groups, KAFKA_API_LIST_GROUPS, &c->groups_body, groups_listed);
}

static void describe_log_dirs(struct source_check *c)
{
    kafka_describe_log_dirs_request_init(&c->body.log_dirs);
    c->body.log_dirs.topics_count = -1; /* all */
    source_check_send(c, &c->request, KAFKA_API_DESCRIBE_LOG_DIRS, &c->body.log_dirs, log_dirs_described);
}

static void registry_named(struct task *task, struct mirror_request *request)
{
    const struct kafka_describe_acls_response *m = request->response;
    struct source_check *c = task->state;
    char *known = c->response->registry != protobuf_c_empty_string ? c->response->registry : NULL;
    char *urls;

    if (request->error == 0 && m->registry_url.length > 0) {
        if (asprintf(&urls, "%s%s%.*s", c->response->registry, known != NULL ? "," : "", (int)m->registry_url.length,
                     m->registry_url.data) < 0) {
            c->out_of_memory = true;
        } else {
            free(known);
            c->response->registry = urls;
        }
    }
    describe_log_dirs(c);
}

static void add_address(struct source_check *c, const char *address)
{
    Cairn__Native__CheckMirrorResponse *r = c->response;

    if (address == NULL || r->n_addresses == NAMED_BROKERS) {
        return;
    }
    r->addresses = r->addresses != NULL ? r->addresses : (char **)calloc(NAMED_BROKERS, sizeof *r->addresses);
    char *copy = r->addresses != NULL ? strdup(address) : NULL;
    if (copy != NULL) {
        r->addresses[r->n_addresses++] = copy;
    }
    c->out_of_memory |= copy == NULL;
}

static void versions_listed(struct task *task, struct mirror_request *request)
{
    struct source_check *c = task->state;
    char why[ERRMSG_SIZE];

    if (broker_failed(c, request)) {
        return;
    }
    if (mirror_check_versions(request->response, why) != 0) {
        NOTE(c, MIRROR_ERROR, "source_not_supported", NULL, "Broker %d of the source cannot be copied from: %s",
             request->broker, why);
        next_broker(c);
        return;
    }
    if (mirror_needs_cluster_action(request->response)) {
        NOTE(c, MIRROR_WARNING, "permissions_unknown", NULL,
             "Broker %d of the source is older than Kafka 2.3, so permissions cannot be checked. If it has ACLs, its "
             "user needs Read on the topics and ClusterAction on the cluster",
             request->broker);
    }
    add_address(c, mirror_client_address(c->client, request->broker));
    if (c->response->source_is_cairn && c->broker < NAMED_BROKERS) {
        c->body.security = mirror_security_request(false);
        source_check_send(c, &c->request, KAFKA_API_DESCRIBE_ACLS, &c->body.security, registry_named);
    } else {
        describe_log_dirs(c);
    }
}

static void topics_probed(struct task *task, struct mirror_request *request)
{
    struct source_check *c = task->state;

    if (topic_probe_is_refused(request)) {
        NOTE(c, MIRROR_WARNING, "topics_hidden", NULL,
             "The source's user may not describe all topics, so there may be matching topics that would not be copied");
    }
    source_check_conclude(c);
}

void source_check_broker(struct source_check *c)
{
    if (c->broker < source_of(c)->brokers_count) {
        kafka_api_versions_request_init(&c->body.versions);
        source_check_send(c, &c->request, KAFKA_API_API_VERSIONS, &c->body.versions, versions_listed);
    } else if (c->mirror == 0) { /* the readiness report of an existing mirror has the probe */
        topic_probe_prepare(&c->body.probe, &c->request.request);
        source_check_send(c, &c->request, KAFKA_API_METADATA, &c->body.probe.body, topics_probed);
    } else {
        source_check_conclude(c);
    }
}
