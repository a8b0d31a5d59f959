/* Topics and producer ids: requests that go through the metadata group. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_tier.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/fsm/metadata/producer_ids.h"
#include "node/service/admin/admin_internal.h"
#include "node/service/admin/mirror_ownership.h"

#define RESPONSE_MARGIN_MS 2000u /* for a response to reach the client before its own timeout */

void service_topic_finish(struct service_topic *t, int error, const char *text)
{
    t->error = error;
    if (error != 0 && text != NULL && text[0] != '\0') {
        snprintf(t->text, sizeof t->text, "%s", text);
    } else if (error != 0 && t->text[0] == '\0') {
        snprintf(t->text, sizeof t->text, "%s", err_text(error));
    }
    t->done(t);
}

void service_topic_begin(struct service *s, const struct service_context *ctx, struct service_topic *t)
{
    service_enter(ctx);
    t->service = s;
    t->ctx = ctx;
    t->proposal.user = ctx->who->principal;
    t->text[0] = '\0';
    if (t->timeout_ms == 0) {
        uint64_t now_ms = env_now_ms(s->env);
        uint64_t deadline_ms = service_deadline_of(s, ctx);
        t->timeout_ms = deadline_ms > now_ms ? (uint32_t)(deadline_ms - now_ms) : 1;
    }
}

static int refuse_offsets_topic(struct service_topic *t, enum acl_operation operation)
{
    snprintf(t->text, sizeof t->text, "topic \"" OFFSETS_TOPIC_NAME "\" is built in and read-only");
    return operation == ACL_CREATE ? ERR_TOPIC_EXISTS : ERR_INVALID_TOPIC;
}

bool service_topic_authorize(struct service_topic *t, enum acl_operation operation)
{
    int rv = service_authorize_as(t->service, t->ctx, operation, ACL_TOPIC, t->name);

    if (rv == 0 && t->name != NULL && offsets_topic_owns_name(service_metadata(t->service), t->name)) {
        rv = refuse_offsets_topic(t, operation);
    }
    if (rv != 0) {
        service_topic_finish(t, rv, NULL);
    }
    return rv == 0;
}

int service_topic_use_quota(struct service_topic *t, size_t n)
{
    if (!t->over_quota_allowed && service_quota_owed_ms(t->service, t->ctx, QUOTA_PARTITIONS) > 0) {
        return ERR_THROTTLED; /* KIP-599 */
    }
    service_quota_use(t->service, t->ctx, QUOTA_PARTITIONS, t->validate_only ? 0 : n);
    return 0;
}

uint32_t service_topic_timeout_ms(const struct service_topic *t)
{
    uint32_t timeout_ms = t->timeout_ms == 0 ? SERVICE_TIMEOUT_DEFAULT_MS : t->timeout_ms;
    return timeout_ms < SERVICE_TIMEOUT_MAX_MS ? timeout_ms : SERVICE_TIMEOUT_MAX_MS;
}

/* ---- create ------------------------------------------------------------------------------------------------------------- */

static bool has_leaders(struct service *s, struct service_wait *wait)
{
    struct service_topic *t = container_of(wait, struct service_topic, leaders);
    const struct metadata_topic *topic = metadata_fsm_topic(service_metadata(s), &t->topic_id);

    while (topic != NULL && t->n_led < topic->n_partitions &&
           cluster_leader_of(service_cluster(s), topic->partitions[t->n_led].group, NULL) != 0) {
        t->n_led++;
    }
    return topic != NULL && t->n_led >= topic->n_partitions;
}

/* If there is no leader yet, one will be elected. */
void service_topic_leaders_awaited(struct service_wait *wait, int error)
{
    struct service_topic *t = container_of(wait, struct service_topic, leaders);
    bool seen = metadata_fsm_topic(service_metadata(t->service), &t->topic_id) != NULL;

    service_topic_finish(t, seen ? 0 : ERR_TIMEOUT,
                         "the topic was created, but this node has not seen it in time, or it was deleted again");
}

static void topic_created(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_topic *t = container_of(proposal, struct service_topic, proposal);
    if (error != 0) {
        service_topic_finish(t, error, reply == NULL ? NULL : reply->text);
        return;
    }
    t->topic_id = reply->topic_id;
    service_topic_await_leaders(t, service_topic_leaders_awaited);
}

void service_topic_await_leaders(struct service_topic *t, void (*done)(struct service_wait *wait, int error))
{
    uint32_t left_ms = (uint32_t)(t->deadline_ms - MIN(env_now_ms(t->service->env), t->deadline_ms));

    t->leaders = (struct service_wait){.holds = has_leaders, .done = done};
    t->n_led = 0;
    if (left_ms == 0 || !service_await(t->service, &t->leaders, left_ms - MIN(left_ms / 2, RESPONSE_MARGIN_MS))) {
        done(&t->leaders, 0);
    }
}

/* The metadata group checks the nodes too, but it never sees a request that is only validated. */
static int check_nodes(struct service_topic *t, const uint32_t *nodes)
{
    for (uint32_t i = 0; i < t->replication; i++) {
        if (metadata_fsm_node(service_metadata(t->service), nodes[i]) == NULL) {
            snprintf(t->text, sizeof t->text, "node %d is not part of the cluster", (int32_t)nodes[i]);
            return ERR_INVALID_REPLICAS;
        }
        for (uint32_t k = 0; k < i; k++) {
            if (nodes[k] == nodes[i]) {
                snprintf(t->text, sizeof t->text, "two replicas of a partition on node %u", nodes[i]);
                return ERR_INVALID_REPLICAS;
            }
        }
    }
    return 0;
}

int service_topic_place(struct service_topic *t, Cairn__Command__PartitionPlacement **placements, size_t n)
{
    if (t->nodes != NULL && n != t->nodes_partitions) {
        return ERR_INVALID_PARTITIONS; /* the topic's number of partitions has changed since */
    }
    for (size_t i = 0; i < n && t->nodes != NULL; i++) {
        uint32_t *nodes;
        int rv = check_nodes(t, t->nodes + i * t->replication);
        if (rv != 0) {
            return rv;
        }
        nodes = calloc(t->replication, sizeof *nodes);
        if (nodes == NULL) {
            return ERR_NOMEM;
        }
        memcpy(nodes, t->nodes + i * t->replication, t->replication * sizeof *nodes);
        free(placements[i]->nodes);
        placements[i]->nodes = nodes;
        placements[i]->n_nodes = t->replication;
    }
    return 0;
}

static int add_configs(Cairn__Command__CreateTopic *c, const struct service_topic *t)
{
    if (t->n_configs == 0) {
        return 0;
    }
    c->configs = calloc(t->n_configs, sizeof *c->configs);
    if (c->configs == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < t->n_configs; i++) {
        Cairn__Command__Setting *setting = malloc(sizeof *setting);
        if (setting == NULL) {
            return ERR_NOMEM;
        }
        cairn__command__setting__init(setting);
        setting->key = strdup(t->configs[i].key);
        setting->value = strdup(topic_config_from_kafka(t->configs[i].key, t->configs[i].value));
        c->configs[c->n_configs++] = setting;
        if (setting->key == NULL || setting->value == NULL) {
            return ERR_NOMEM;
        }
    }
    return 0;
}

const char *topic_config_after(const struct service_topic *t, const struct metadata_topic *old, const char *key)
{
    const char *value = old != NULL ? metadata_topic_config(old, key) : "";

    for (uint32_t i = 0; i < t->n_configs; i++) {
        if (strcmp(t->configs[i].key, key) == 0) {
            value = t->configs[i].value;
        }
    }
    if (value[0] != '\0') {
        return value;
    }
    /* The policy matters here only for topics of retries and dead letters, and these inherit no compaction. */
    value = strcmp(key, "cleanup.policy") != 0 ? cluster_config_topic_default(service_metadata(t->service), key) : NULL;
    return value != NULL ? value : metadata_config_default(key);
}

static int check_keeps_failures(struct service_topic *t, const struct metadata_topic *old)
{
    const char *name = old != NULL ? old->name : t->name != NULL ? t->name : "";
    bool compacts = topic_config_list_has(topic_config_after(t, old, "cleanup.policy"), "compact");
    bool once = strcmp(topic_config_after(t, old, "once.by"), "none") != 0;

    if (!(compacts || once) || strcmp(topic_config_after(t, old, "errors.deadletterqueue.group.enable"), "true") != 0) {
        return 0;
    }
    snprintf(t->text, sizeof t->text,
             "topic \"%.80s\" needs %s: a topic for retries or dead letters "
             "(errors.deadletterqueue.group.enable=true) must keep every record of a key",
             name, compacts ? "cleanup.policy=delete" : "once.by=none");
    return ERR_INVALID_CONFIG;
}

/* Only if the request names one of the two: a topic may have got such values before they were compared. */
static int check_lags(struct service_topic *t, const struct metadata_topic *old)
{
    long long min_ms = strtoll(topic_config_after(t, old, "min.compaction.lag.ms"), NULL, 10);
    long long max_ms = strtoll(topic_config_after(t, old, "max.compaction.lag.ms"), NULL, 10);
    bool named = false;

    for (uint32_t i = 0; i < t->n_configs; i++) {
        named |= strstr(t->configs[i].key, ".compaction.lag.ms") != NULL;
    }
    if (!named || min_ms <= max_ms) {
        return 0;
    }
    snprintf(t->text, sizeof t->text, "max.compaction.lag.ms=%lld must not be less than min.compaction.lag.ms=%lld",
             max_ms, min_ms);
    return ERR_INVALID_CONFIG;
}

static int check_tiering(struct service_topic *t, const struct metadata_topic *old)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct metadata_setting changes[METADATA_CONFIGS_MAX];
    int rv;

    for (uint32_t i = 0; i < t->n_configs; i++) {
        const struct metadata_setting *c = &t->configs[i];
        const char *value = old == NULL ? topic_config_from_kafka(c->key, c->value) : c->value;
        changes[i] = (struct metadata_setting){c->key, (char *)(uintptr_t)value};
    }
    rv = metadata_tier_check(m, old, changes, t->n_configs, t->text);
    return rv != 0 ? rv : metadata_tier_check_limits(m, old, changes, t->n_configs, t->text);
}

/* Normalise the configs in place and check them; nobody checks them later. When a topic is altered, an empty value
 * resets a config to its default. This is allowed for any key, because a client may know keys that this version does
 * not. */
int service_topic_check_configs(struct service_topic *t, bool alter)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_topic *old = NULL;
    int rv;

    if (t->n_configs > METADATA_CONFIGS_MAX) {
        snprintf(t->text, sizeof t->text, "a topic has at most %d configs", METADATA_CONFIGS_MAX);
        return ERR_INVALID_CONFIG;
    }
    for (uint32_t i = 0; i < t->n_configs; i++) {
        const struct metadata_setting *c = &t->configs[i];
        const char *value;
        metadata_tidy_config(c->key, c->value);
        if (alter && c->value[0] == '\0') {
            continue;
        }
        value = topic_config_from_kafka(c->key, c->value);
        rv = metadata_check_config(c->key, value, t->text);
        if (rv == 0) {
            char what[ERRMSG_SIZE];
            snprintf(what, sizeof what, "topic config %.64s=%.40s", c->key, value);
            rv = metadata_fsm_require(m, metadata_config_version(c->key, value), what, t->text);
        }
        if (rv != 0) {
            return rv;
        }
    }
    if (alter) {
        old = t->name != NULL && t->name[0] != '\0' ? metadata_fsm_topic_named(m, t->name)
                                                    : metadata_fsm_topic(m, &t->topic_id);
    }
    rv = old != NULL || !alter ? service_topic_check_schedule(t, old) : 0;
    if (rv == 0) {
        rv = check_keeps_failures(t, old);
    }
    if (rv == 0 && (old != NULL || !alter)) {
        rv = check_tiering(t, old);
    }
    return rv != 0 ? rv : check_lags(t, old);
}

/* The metadata is current now. Old metadata, or a node that has not joined the cluster yet, would know too few nodes
 * and refuse with a final error. */
static void create_known(struct cluster_barrier *barrier, int error)
{
    struct service_topic *t = container_of(barrier, struct service_topic, barrier);
    struct service *s = t->service;
    Cairn__Command__MetadataCommand *command = NULL;
    uint64_t now_ms = env_now_ms(s->env);
    int rv = error;

    /* A topic that exists is reported as such, whatever its configs are: callers take that error for success. */
    if (rv == 0 && metadata_fsm_topic_named(service_metadata(s), t->name) == NULL) {
        rv = service_topic_check_configs(t, false); /* only now: old metadata has an old cluster version */
    }
    if (rv == 0 && metadata_fsm_topic_named(service_metadata(s), t->name) == NULL) {
        rv = mirror_check_new_name(service_metadata(s), t->name, t->automatic, t->text);
    }
    /* A topic with the default configs would swallow schedules or failures, or store repeats. Clients keep asking after
     * this error. */
    if (rv == 0 && t->automatic && metadata_fsm_topic_named(service_metadata(s), t->name) == NULL &&
        service_name_awaits_undelete(service_metadata(s), t->name)) {
        rv = ERR_READ_ONLY;
    }
    if (rv == 0) {
        rv = control_place_topic(service_control(s), t->name, t->partitions, t->replication, &command, t->text);
    }
    if (rv != 0) {
        service_topic_finish(t, rv, NULL);
        return;
    }
    /* Results, also of a topic that is only validated. */
    t->partitions = (uint32_t)command->create_topic->n_partitions;
    t->replication = (uint32_t)command->create_topic->partitions[0]->n_nodes;
    memcpy(t->topic_id.bytes, command->create_topic->topic_id.data, sizeof t->topic_id.bytes);
    rv = add_configs(command->create_topic, t);
    if (rv == 0) {
        rv = service_topic_place(t, command->create_topic->partitions, command->create_topic->n_partitions);
    }
    if (rv == 0) {
        rv = service_topic_use_quota(t, command->create_topic->n_partitions);
    }
    if (rv != 0 || t->validate_only) {
        cairn__command__metadata_command__free_unpacked(command, NULL);
        service_topic_finish(t, rv, NULL);
        return;
    }
    t->proposal.done = topic_created;
    t->proposal.timeout_ms = t->deadline_ms > now_ms ? (uint32_t)(t->deadline_ms - now_ms) : 1;
    cluster_propose(service_cluster(s), command, &t->proposal);
    cairn__command__metadata_command__free_unpacked(command, NULL);
}

void service_create_topic(struct service *s, const struct service_context *ctx, struct service_topic *t)
{
    service_topic_begin(s, ctx, t);
    if (!service_topic_authorize(t, ACL_CREATE)) {
        return;
    }
    t->deadline_ms = env_now_ms(s->env) + service_topic_timeout_ms(t);
    t->barrier.done = create_known;
    t->barrier.timeout_ms = service_topic_timeout_ms(t);
    cluster_barrier(service_cluster(s), &t->barrier);
}

/* ---- delete ------------------------------------------------------------------------------------------------------------- */

void service_topic_deleted(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_topic *t = container_of(proposal, struct service_topic, proposal);
    service_topic_finish(t, error, reply == NULL ? NULL : reply->text);
}

int service_topic_check_deletion_enabled(struct service_topic *t)
{
    if (cluster_config_number(service_metadata(t->service), CLUSTER_CONFIG_DELETE_TOPICS) != 0) {
        return 0;
    }
    snprintf(t->text, sizeof t->text,
             "topic deletion is disabled: to allow it, run \"cairn config alter delete.topic.enable=true\"");
    return ERR_REFUSED;
}

/* The metadata is current now, so a name that is missing really does not exist. */
static void delete_known(struct cluster_barrier *barrier, int error)
{
    struct service_topic *t = container_of(barrier, struct service_topic, barrier);
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DeleteTopic del = CAIRN__COMMAND__DELETE_TOPIC__INIT;
    const struct metadata_topic *topic;

    if (error == 0) {
        error = service_topic_check_deletion_enabled(t);
    }
    if (error != 0) {
        service_topic_finish(t, error, NULL);
        return;
    }
    topic = t->name != NULL && t->name[0] != '\0' ? metadata_fsm_topic_named(service_metadata(t->service), t->name)
                                                  : metadata_readable_topic(service_metadata(t->service), &t->topic_id);
    if (topic == NULL) {
        snprintf(t->text, sizeof t->text, "topic \"%.200s\" does not exist", t->name == NULL ? "" : t->name);
        service_topic_finish(t, ERR_UNKNOWN_TOPIC, NULL);
        return;
    }
    error =
        service_authorize_as(t->service, t->ctx, ACL_DELETE, ACL_TOPIC, topic->name); /* it may be named by its id */
    if (error == 0 && topic == offsets_topic(service_metadata(t->service))) {
        error = refuse_offsets_topic(t, ACL_DELETE);
    }
    if (error == 0) {
        error = mirror_check_deletion(service_metadata(t->service), topic, t->text);
    }
    error = error != 0 ? error : service_topic_use_quota(t, topic->n_partitions);
    if (error != 0) {
        service_topic_finish(t, error, NULL);
        return;
    }
    t->topic_id = topic->id;
    del.topic_id.data = t->topic_id.bytes;
    del.topic_id.len = sizeof t->topic_id.bytes;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_TOPIC;
    command.delete_topic = &del;
    if (!t->purge &&
        cluster_config_number(service_metadata(t->service), CLUSTER_CONFIG_DELETED_TOPIC_RETENTION_MS) > 0) {
        del.deleted_ms = service_wall_ms(t->service);
    }
    t->proposal.done = service_topic_deleted;
    t->proposal.timeout_ms = service_topic_timeout_ms(t);
    cluster_propose(service_cluster(t->service), &command, &t->proposal);
}

void service_delete_topic(struct service *s, const struct service_context *ctx, struct service_topic *t)
{
    service_topic_begin(s, ctx, t);
    if (t->name != NULL && t->name[0] != '\0' && !service_topic_authorize(t, ACL_DELETE)) {
        return;
    }
    t->barrier.done = delete_known;
    t->barrier.timeout_ms = service_topic_timeout_ms(t);
    cluster_barrier(service_cluster(s), &t->barrier);
}

static void read_current(struct cluster_barrier *barrier, int error)
{
    service_topic_finish(container_of(barrier, struct service_topic, barrier), error,
                         "the metadata group does not answer: run \"cairn cluster check\"");
}

void service_read_metadata(struct service *s, const struct service_context *ctx, struct service_topic *t)
{
    service_topic_begin(s, ctx, t);
    t->barrier.done = read_current;
    t->barrier.timeout_ms = service_topic_timeout_ms(t);
    cluster_barrier(service_cluster(s), &t->barrier);
}

int service_topic_ends(struct service *s, const struct service_context *ctx, const struct uuid *id,
                       const struct retention_preview *preview, struct cluster_log_ends *ask)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), id);

    service_enter(ctx);
    if (t == NULL) {
        return ERR_UNKNOWN_TOPIC;
    }
    ask->ends = calloc(t->n_partitions, sizeof *ask->ends);
    if (ask->ends == NULL) {
        return ERR_NOMEM;
    }
    ask->n = t->n_partitions;
    for (uint32_t i = 0; i < ask->n; i++) {
        ask->ends[i].group = t->partitions[i].group;
        ask->ends[i].preview = *preview;
    }
    cluster_log_ends(service_cluster(s), ask);
    return 0;
}

/* ---- producer ids --------------------------------------------------------------------------------------------------------- */

static void serve_initializing(struct service *s);

static void allocated(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service *s = container_of(proposal, struct admin_feature, allocation)->service;
    struct list *pos;
    s->admin->allocating = false;
    if (error == 0) {
        s->admin->producer_next = reply->value;
        s->admin->producer_end = reply->value + SERVICE_PRODUCER_BLOCK;
        serve_initializing(s);
        return;
    }
    while ((pos = list_pop_front(&s->admin->initializing)) != NULL) {
        struct service_init_producer *i = list_entry(pos, struct service_init_producer, link);
        /* The id may have been issued. That does no harm, so the client may always ask again. */
        i->error = error == ERR_UNKNOWN_OUTCOME ? ERR_LEADER_NOT_READY : error;
        i->done(i);
    }
}

static void serve_initializing(struct service *s)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__AllocateProducerIds allocate = CAIRN__COMMAND__ALLOCATE_PRODUCER_IDS__INIT;

    if (producer_ids_outdated(service_metadata(s), s->admin->producer_next)) {
        s->admin->producer_end = 0;
    }
    while (!list_empty(&s->admin->initializing) && s->admin->producer_next < s->admin->producer_end) {
        struct service_init_producer *i =
            list_entry(list_pop_front(&s->admin->initializing), struct service_init_producer, link);
        i->producer_id = s->admin->producer_next++;
        i->epoch = 0;
        i->error = 0;
        i->done(i);
    }
    if (list_empty(&s->admin->initializing) || s->admin->allocating) {
        return;
    }
    s->admin->allocating = true;
    allocate.node = service_self(s);
    allocate.count = SERVICE_PRODUCER_BLOCK;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ALLOCATE_PRODUCER_IDS;
    command.allocate_producer_ids = &allocate;
    s->admin->allocation.done = allocated;
    s->admin->allocation.timeout_ms = SERVICE_TIMEOUT_DEFAULT_MS;
    cluster_propose(service_cluster(s), &command, &s->admin->allocation);
}

/* A new host replaces the lightest one, and inherits its weight (the Space-Saving algorithm). */
static void count_source(struct producer_source *sources, const struct service_context *ctx)
{
    const char *port = ctx->address != NULL ? strrchr(ctx->address, ':') : NULL; /* the node's own requests have none */
    struct producer_source *found = sources;
    char host[SERVICE_PEER_SIZE];

    if (port == NULL) {
        return;
    }
    (void)snprintf(host, sizeof host, "%.*s", (int)(port - ctx->address), ctx->address);
    for (size_t i = 0; i < PRODUCER_SOURCES && strcmp(found->host, host) != 0; i++) {
        if (sources[i].weight < found->weight || strcmp(sources[i].host, host) == 0) {
            found = &sources[i];
        }
    }
    memcpy(found->host, host, sizeof host);
    (void)log_quote(found->client, sizeof found->client, ctx->client);
    found->weight++;
    if (found->weight == PRODUCER_SOURCE_WEIGHT_MAX) {
        for (size_t i = 0; i < PRODUCER_SOURCES; i++) {
            sources[i].weight /= 2;
        }
    }
}

const struct producer_source *service_top_producer_source(const struct service *s)
{
    const struct producer_source *top = s->admin->sources;

    for (size_t i = 0; i < PRODUCER_SOURCES; i++) {
        if (s->admin->sources[i].weight > top->weight) {
            top = &s->admin->sources[i];
        }
    }
    return top;
}

void service_init_producer(struct service *s, const struct service_context *ctx, struct service_init_producer *i)
{
    service_enter(ctx);
    i->service = s;
    i->error = i->transaction != NULL ? service_authorize(s, ctx, ACL_TRANSACTIONAL_ID, i->transaction)
                                      : service_authorize(s, ctx, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (i->error != 0) {
        i->done(i);
        return;
    }
    if (i->producer_id >= 0 && i->epoch >= 0 && i->epoch < SERVICE_PRODUCER_EPOCH_MAX) {
        i->epoch++;
        i->error = 0;
        i->done(i);
        return;
    }
    count_source(s->admin->sources, ctx);
    list_push_back(&s->admin->initializing, &i->link);
    serve_initializing(s);
}

/* A node that is cut off gets no producer ids, but the other nodes may. So its clients must not wait for the allocation
 * to time out: Kafka's responses leave in order, and a producer that waits gets no metadata either. Refusing once in a
 * tick also limits the rate of retries. */
void service_admin_tick(struct service *s)
{
    struct list refused;

    if (list_empty(&s->admin->initializing) || !service_is_cut_off(s) || !service_majority_may_run(s)) {
        return;
    }
    list_init(&refused);
    list_splice_back(&refused, &s->admin->initializing);
    while (!list_empty(&refused)) {
        struct service_init_producer *i = list_entry(list_pop_front(&refused), struct service_init_producer, link);
        /* A transactional producer must look for its coordinator again. Others have none. */
        i->error = i->transaction != NULL ? ERR_NOT_LEADER : ERR_LEADER_NOT_READY;
        i->done(i);
    }
}

int service_init_admin(struct service *s)
{
    s->admin = calloc(1, sizeof *s->admin);
    if (s->admin == NULL) {
        return ERR_NOMEM;
    }
    s->admin->service = s;
    list_init(&s->admin->initializing);
    list_init(&s->admin->config_notes);
    return 0;
}
