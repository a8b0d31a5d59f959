/* Hello and metadata: the cluster's nodes, and which of them leads each partition. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/schedule_routes.h"
#include "node/fsm/metadata/topic_config.h"
#include "node/native/native_internal.h"
#include "node/service/admin/service_topic.h"
#include "node/service/health/listener_usage.h"
#include "node/service/hold/held_partitions.h"
#include "node/service/service_producer.h"
#include "node/service/txn/service_txn.h"
#include "proto/native/merge.h"

static void set_client(struct native_session *session, const Cairn__Native__HelloRequest *m)
{
    snprintf(session->client, sizeof session->client, "%.20s/%.10s/%.30s", m->client_software, m->client_version,
             m->client_id);
    service_identity_set_client(&session->who, m->client_id, strlen(m->client_id));
    snprintf(session->who.software, sizeof session->who.software, "%s", m->client_software);
    snprintf(session->who.software_version, sizeof session->who.software_version, "%s", m->client_version);
}

int native_hello(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__HelloRequest *m = native_message(call);
    Cairn__Native__HelloResponse response = CAIRN__NATIVE__HELLO_RESPONSE__INIT;
    struct uuid cluster_id = service_cluster_id(session->service);
    Cairn__Native__CallRange ranges[] = {
#define CALL(NAME, name, number, min, max, ...)                                                                        \
    {PROTOBUF_C_MESSAGE_INIT(&cairn__native__call_range__descriptor), .call = (number), .version_min = (min),          \
     .version_max = (max)},
#include "proto/native/calls.def"
    };
    Cairn__Native__CallRange *pointers[sizeof ranges / sizeof ranges[0]];
    struct native_request *request;

    set_client(session, m);
    session->age = service_next_age(session->service);
    request = native_request_new(session, call, sizeof *request);
    if (request == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < sizeof ranges / sizeof ranges[0]; i++) {
        pointers[response.n_calls++] = &ranges[i];
    }
    response.calls = pointers;
    response.cluster_id = native_uuid_bytes(&cluster_id);
    response.node = service_self(session->service);
    response.node_version = (char *)(uintptr_t)service_version(session->service);
    response.is_cut_off = service_is_cut_off(session->service);
    response.is_sick = service_has_fault(session->service) || service_misses_peers(session->service);
    response.message_max_bytes = FRAME_MESSAGE_MAX;
    response.payload_max_bytes = NATIVE_PAYLOAD_MAX_BYTES;
    native_answer(request, 0, &response.base, NULL);
    return 0;
}

Cairn__Native__NodeInfo **native_nodes(struct service *s, const struct service_context *ctx, size_t *n)
{
    const struct metadata_fsm *m = service_metadata(s);
    uint32_t count = metadata_fsm_nodes(m);
    Cairn__Native__NodeInfo **nodes = calloc(count + 1, sizeof *nodes);

    *n = 0;
    for (uint32_t i = 0; nodes != NULL && i < count; i++) {
        const struct metadata_node *node = metadata_fsm_node_at(m, i);
        Cairn__Native__NodeInfo *info = malloc(sizeof *info);
        if (info == NULL) {
            native_nodes_free(nodes, *n);
            return NULL;
        }
        cairn__native__node_info__init(info);
        info->node = node->node;
        info->address = (char *)(uintptr_t)service_address(s, ctx, node->node);
        info->rack = (char *)(uintptr_t)node->rack;
        info->alive = service_node_alive(s, node->node);
        info->fenced = service_node_fenced(s, node->node);
        info->clock_off_ms = service_clock_off_ms(s, node->node);
        nodes[(*n)++] = info;
    }
    return nodes;
}

void native_nodes_free(Cairn__Native__NodeInfo **nodes, size_t n)
{
    for (size_t i = 0; nodes != NULL && i < n; i++) {
        free(nodes[i]);
    }
    free(nodes);
}

static Cairn__Native__PartitionInfo *partition_info(struct service *s, const struct metadata_partition *p)
{
    Cairn__Native__PartitionInfo *info = malloc(sizeof *info);
    uint64_t term = 0;
    if (info == NULL) {
        return NULL;
    }
    cairn__native__partition_info__init(info);
    info->partition = p->partition;
    info->leader_node = service_leader_of(s, p->group, &term);
    info->leader_epoch = term;
    info->preferred_node = p->preferred_node;
    info->group = p->group;
    info->moves = p->moves;
    info->replicas = calloc(3 * (size_t)p->n_replicas, sizeof *info->replicas); /* the three lists in one */
    if (info->replicas == NULL) {
        free(info);
        return NULL;
    }
    info->n_replicas = p->n_replicas;
    info->adding = info->replicas + p->n_replicas;
    info->removing = info->adding + p->n_replicas;
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        const struct metadata_replica *r = &p->replicas[i];
        info->replicas[i] = r->node;
        if (r->removing) {
            info->removing[info->n_removing++] = r->node;
        } else if (r->adding) {
            info->adding[info->n_adding++] = r->node;
        }
    }
    return info;
}

static Cairn__Native__KeyValue *key_value(const struct metadata_setting *setting)
{
    Cairn__Native__KeyValue *kv = malloc(sizeof *kv);
    if (kv != NULL) {
        cairn__native__key_value__init(kv);
        kv->key = setting->key;
        kv->value = setting->value;
    }
    return kv;
}

Cairn__Native__TopicInfo *native_topic_info(struct service *s, const struct service_context *ctx,
                                            const struct metadata_topic *t)
{
    Cairn__Native__TopicInfo *info = malloc(sizeof *info);
    if (info == NULL) {
        return NULL;
    }
    cairn__native__topic_info__init(info);
    info->name = (char *)(uintptr_t)t->name;
    info->topic_id.data = (uint8_t *)(uintptr_t)t->id.bytes;
    info->topic_id.len = sizeof t->id.bytes;
    info->replication = t->replication;
    info->is_schedule = t->rules.schedule.enabled;
    info->partitioner = schedule_partitioner_of(service_metadata(s), t);
    info->batch_max_bytes = topic_batch_max_bytes(t);
    info->replaced_index = name_history_replaced_index(service_metadata(s), t);
    info->partitions = calloc(t->n_partitions, sizeof *info->partitions);
    info->configs = calloc(t->n_configs + 1, sizeof *info->configs);
    if (info->partitions == NULL || info->configs == NULL) {
        goto err;
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        info->partitions[i] = partition_info(s, &t->partitions[i]);
        if (info->partitions[i] == NULL) {
            goto err;
        }
        info->n_partitions++;
    }
    for (uint32_t i = 0; i < t->n_configs && service_may(s, ctx, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, t->name); i++) {
        info->configs[i] = key_value(&t->configs[i]);
        if (info->configs[i] == NULL) {
            goto err;
        }
        info->n_configs++;
    }
    return info;
err:
    native_topic_info_free(info);
    return NULL;
}

/* Frees only the structs; the strings are borrowed from the metadata. */
void native_topic_info_free(Cairn__Native__TopicInfo *info)
{
    if (info == NULL) {
        return;
    }
    for (size_t i = 0; i < info->n_partitions; i++) {
        free(info->partitions[i]->replicas);
        free(info->partitions[i]);
    }
    for (size_t i = 0; i < info->n_configs; i++) {
        free(info->configs[i]);
    }
    free(info->partitions);
    free(info->configs);
    free(info->effective_configs);
    message_free(info->hold);
    free(info);
}

/* ---- metadata
 * --------------------------------------------------------------------------------------------------------- */

struct metadata_request {
    struct native_request request;
    const Cairn__Native__MetadataRequest *message;
    struct service_topic read;
    struct service_wait wait; /* for leaders */
    size_t topic;             /* the first one that may have a partition without a leader, */
    uint32_t partition;       /* and that partition */
    bool waits;               /* counted in the session's metadata_waits */
};

static void metadata_request_free(struct native_request *request)
{
    struct metadata_request *r = (struct metadata_request *)(void *)request;
    request->session->metadata_waits -= r->waits;
    list_remove(&r->wait.link);
    free(r);
}

/* False: too many requests of this client wait already, so this one must be answered with what is known. */
static bool may_wait(struct metadata_request *r)
{
    struct native_session *session = r->request.session;

    if (!r->waits && session->metadata_waits < NATIVE_METADATA_WAITS_MAX) {
        session->metadata_waits++;
        r->waits = true;
    }
    return r->waits;
}

/* @error is a refusal, ERR_UNKNOWN_TOPIC, or ERR_LEADER_NOT_READY if this node could not check whether the topic was
 * created meanwhile. */
static Cairn__Native__TopicInfo *unknown_topic(char *name, int error)
{
    Cairn__Native__TopicInfo *info = malloc(sizeof *info);
    if (info != NULL) {
        cairn__native__topic_info__init(info);
        info->name = name;
        info->error = (uint32_t)error;
    }
    return info;
}

/* Add a topic, up to the size of a frame. Requests that repeat a name, or clusters with many partitions, must not use
 * up the memory. */
static int add_topic(Cairn__Native__MetadataResponse *response, Cairn__Native__TopicInfo *info, size_t *bytes)
{
    if (info == NULL) {
        return ERR_NOMEM;
    }
    response->topics[response->n_topics++] = info;
    *bytes += protobuf_c_message_get_packed_size(&info->base);
    return *bytes > FRAME_MESSAGE_MAX ? ERR_TOO_BIG : 0;
}

static void note_lookup(struct metadata_request *r, const struct metadata_topic *t)
{
    struct native_session *session = r->request.session;

    service_identity_note_use(&session->who, SERVICE_USE_TOPICS);
    service_note_refresh(session->service, &r->request.ctx, &t->id);
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        service_note_referral(session->service, &r->request.ctx,
                              service_leader_of(session->service, t->partitions[i].group, NULL));
    }
}

/* A producer that has been idle for long may have no other connection than this one. */
static void note_written_topics(const struct metadata_request *r)
{
    struct service *s = r->request.session->service;
    struct service_producer *producer = r->request.ctx.producer;

    for (size_t i = 0; producer != NULL && i < r->message->n_written_topics; i++) {
        const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(s), r->message->written_topics[i]);

        if (t != NULL && service_may(s, &r->request.ctx, ACL_WRITE, ACL_TOPIC, t->name)) {
            topic_filter_add(&producer->produced, &t->id);
        }
    }
}

static int collect_topics(struct metadata_request *r, Cairn__Native__MetadataResponse *response)
{
    struct service *s = r->request.session->service;
    const struct metadata_fsm *m = service_metadata(s);
    const struct service_context *ctx = &r->request.ctx;
    int unknown = r->read.error == 0 ? ERR_UNKNOWN_TOPIC : ERR_LEADER_NOT_READY;
    size_t bytes = 0;
    int rv = 0;
    size_t n = r->message->n_topics == 0 ? metadata_fsm_topic_count(m) : r->message->n_topics;

    response->topics = calloc(n + 1, sizeof *response->topics);
    if (response->topics == NULL) {
        return ERR_NOMEM;
    }
    if (r->message->n_topics == 0) {
        list_for_each (pos, metadata_fsm_topics(m)) {
            const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
            rv = service_sees_topic(s, ctx, t->name) ? add_topic(response, native_topic_info(s, ctx, t), &bytes) : 0;
            if (rv != 0) {
                return rv;
            }
        }
        return 0;
    }
    note_written_topics(r);
    for (size_t i = 0; i < r->message->n_topics && rv == 0; i++) {
        const struct metadata_topic *t = metadata_fsm_topic_named(m, r->message->topics[i]);
        int error = service_authorize(s, ctx, ACL_TOPIC, r->message->topics[i]);
        error = error == 0 && t == NULL ? unknown : error;
        if (error == 0 && r->message->for_records) {
            note_lookup(r, t);
        }
        rv = add_topic(response,
                       error != 0 ? unknown_topic(r->message->topics[i], error) : native_topic_info(s, ctx, t), &bytes);
    }
    return rv;
}

static void answer_metadata(struct metadata_request *r)
{
    struct service *s = r->request.session->service;
    Cairn__Native__MetadataResponse response = CAIRN__NATIVE__METADATA_RESPONSE__INIT;
    struct uuid cluster_id = service_cluster_id(s);
    Cairn__Native__NodeInfo **nodes = native_nodes(s, &r->request.session->ctx, &response.n_nodes);
    Cairn__Native__TopicInfo **topics;
    size_t n_topics;
    int rv = nodes == NULL ? ERR_NOMEM : collect_topics(r, &response);

    response.nodes = nodes;
    response.cluster_id = native_uuid_bytes(&cluster_id);
    response.metadata_leader_node = service_controller(s, NULL);
    topics = response.topics;
    n_topics = response.n_topics;
    if (rv == 0) {
        native_answer(&r->request, 0, &response.base, NULL);
    } else {
        native_fail(&r->request, rv,
                    rv == ERR_TOO_BIG ? "metadata: the answer is larger than a frame may be: name fewer topics" : NULL);
    }
    for (size_t i = 0; topics != NULL && i < n_topics; i++) {
        native_topic_info_free(topics[i]);
    }
    free(topics);
    native_nodes_free(nodes, response.n_nodes);
}

/* The topics are found again each time, because they can be deleted meanwhile. */
static bool have_leaders(struct service *s, struct service_wait *wait)
{
    struct metadata_request *r = container_of(wait, struct metadata_request, wait);

    for (; r->topic < r->message->n_topics; r->topic++) {
        const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(s), r->message->topics[r->topic]);
        if (t != NULL && !service_topic_has_leaders(s, t, &r->partition)) {
            return false;
        }
        r->partition = 0;
    }
    return true;
}

static void leaders_known(struct service_wait *wait, int error)
{
    (void)error; /* the answer then says which partitions have none */
    answer_metadata(container_of(wait, struct metadata_request, wait));
}

static void await_leaders(struct metadata_request *r)
{
    struct service *s = r->request.session->service;

    r->wait.holds = have_leaders;
    r->wait.done = leaders_known;
    if (have_leaders(s, &r->wait) || !may_wait(r) || !service_await(s, &r->wait, SERVICE_LEADER_TIMEOUT_MS)) {
        answer_metadata(r);
    }
}

static void metadata_current(struct service_topic *read)
{
    /* If the leader cannot be asked now, answer with what this node knows. Only unknown topics get a retriable error: a
     * client drops the records of a topic that does not exist. */
    await_leaders(container_of(read, struct metadata_request, read));
}

static bool all_known(const struct metadata_request *r)
{
    const struct metadata_fsm *m = service_metadata(r->request.session->service);
    for (size_t i = 0; i < r->message->n_topics; i++) {
        if (metadata_fsm_topic_named(m, r->message->topics[i]) == NULL ||
            !service_sees_topic(r->request.session->service, &r->request.ctx, r->message->topics[i])) {
            return false;
        }
    }
    return true;
}

static void begin_metadata(struct metadata_request *r)
{
    if (all_known(r)) {
        await_leaders(r);
        return;
    }
    if (!may_wait(r)) {
        r->read.error = ERR_BUSY;
        answer_metadata(r);
        return;
    }
    r->read.timeout_ms = 1000; /* the topic may have been created a moment ago on another node */
    r->read.done = metadata_current;
    service_read_metadata(r->request.session->service, &r->request.ctx, &r->read);
}

/* A producer that gets no metadata or no producer id never sends its records. Without this, "cairn acl missing" would
 * suggest the rights for those two steps, although the right to write implies both. */
static void note_missing_writes(struct metadata_request *r)
{
    struct service *s = r->request.session->service;
    const struct service_context *ctx = &r->request.ctx;
    bool writes_any = r->message->n_written_topics > 0 && service_may_some(s, ctx, ACL_WRITE, ACL_TOPIC);

    for (size_t i = 0; i < r->message->n_written_topics; i++) {
        const char *name = r->message->written_topics[i];
        if (!writes_any || !service_sees_topic(s, ctx, name)) {
            int refusal = service_authorize_as(s, ctx, ACL_WRITE, ACL_TOPIC, name);
            (void)refusal; /* the response depends only on the right to describe */
        }
    }
}

int native_metadata(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__MetadataRequest *m = native_message(call);
    struct metadata_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->request.free = metadata_request_free;
    r->message = m;
    native_request_keep(&r->request, call);
    list_init(&r->wait.link);
    if (m->n_topics > NATIVE_TOPICS_MAX || m->n_written_topics > m->n_topics) {
        native_fail(&r->request, ERR_INVALID, "metadata: more topics named than a request may");
        return 0;
    }
    note_missing_writes(r);
    begin_metadata(r);
    return 0;
}
