/* Create, delete, list and describe topics; producer ids; cluster status. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/topic_config.h"
#include "node/native/native_internal.h"
#include "proto/native/merge.h"
#include "node/service/admin/service_review.h"
#include "node/service/hold/held_partitions.h"
#include "node/service/schedule/service_schedule.h"

struct topic_request {
    struct native_request request;
    struct service_topic topic;
    struct metadata_setting *configs;
    struct cluster_log_ends ends; /* describe */
    struct service_schedules schedules;
    bool with_erased_keys;
};

static void topic_request_free(struct native_request *request)
{
    struct topic_request *r = (struct topic_request *)(void *)request;
    free(r->configs);
    cluster_log_ends_free(&r->ends);
    message_free(r->schedules.response);
    free(r);
}

/* The topic's names are borrowed from the call's message. NULL: out of memory. */
static struct topic_request *topic_request_new(struct native_session *session, struct native_call *call)
{
    struct topic_request *r = native_request_new(session, call, sizeof *r);
    if (r != NULL) {
        r->request.free = topic_request_free;
        native_request_keep(&r->request, call);
    }
    return r;
}

/* False: there was no memory, and the request is answered. */
static bool take_configs(struct topic_request *r, Cairn__Native__KeyValue *const *configs, size_t n)
{
    r->configs = calloc(n + 1, sizeof *r->configs);
    if (r->configs == NULL || !native_expand_units(configs, n)) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        r->configs[i].key = configs[i]->key;
        r->configs[i].value = configs[i]->value;
    }
    r->topic.configs = r->configs;
    r->topic.n_configs = (uint32_t)n;
    return true;
}

/* Send @response, or the error if there was one. */
static void answer_topic(struct service_topic *topic, const ProtobufCMessage *response)
{
    struct topic_request *r = container_of(topic, struct topic_request, topic);
    if (topic->error != 0) {
        native_fail(&r->request, topic->error, topic->text);
    } else {
        native_answer(&r->request, 0, response, NULL);
    }
}

/* ---- create
 * --------------------------------------------------------------------------------------------------------------- */

static void created(struct service_topic *topic)
{
    struct service *s = container_of(topic, struct topic_request, topic)->request.session->service;
    Cairn__Native__CreateTopicResponse response = CAIRN__NATIVE__CREATE_TOPIC_RESPONSE__INIT;
    const struct metadata_topic *t =
        topic->error == 0 ? metadata_fsm_topic(service_metadata(s), &topic->topic_id) : NULL;

    if (t != NULL) { /* NULL also with validate_only */
        response.topic = native_topic_info(s, topic->ctx, t);
    }
    if (topic->error == 0) {
        response.review = service_review_new_topic(topic);
    }
    answer_topic(topic, &response.base);
    message_free(response.review);
    native_topic_info_free(response.topic);
}

int native_create_topic(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__CreateTopicRequest *m = native_message(call);
    struct topic_request *r = topic_request_new(session, call);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    if (!take_configs(r, m->configs, m->n_configs)) {
        return 0;
    }
    r->topic.name = m->name;
    r->topic.partitions = m->partitions;
    r->topic.replication = m->replication;
    r->topic.validate_only = m->validate_only;
    native_limit(&r->request, m->timeout_ms);
    r->topic.done = created;
    service_create_topic(session->service, &r->request.ctx, &r->topic);
    return 0;
}

/* ---- alter ------------------------------------------------------------------------------------------------------- */

static void altered(struct service_topic *topic)
{
    Cairn__Native__AlterTopicResponse response = CAIRN__NATIVE__ALTER_TOPIC_RESPONSE__INIT;

    if (topic->error == 0 && topic->validate_only && topic->configs != NULL) {
        response.review = service_review_topic(topic);
        topic->error = response.review != NULL ? 0 : ERR_NOMEM;
    }
    answer_topic(topic, &response.base);
    message_free(response.review);
}

int native_alter_topic(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__AlterTopicRequest *m = native_message(call);
    struct topic_request *r = topic_request_new(session, call);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    if (!take_configs(r, m->configs, m->n_configs)) {
        return 0;
    }
    r->topic.validate_only = m->validate_only || m->trial[0] != '\0';
    r->topic.name = m->trial[0] != '\0' ? m->trial : m->name;
    r->topic.confirmed = m->confirmed;
    native_limit(&r->request, m->timeout_ms);
    r->topic.done = altered;
    service_alter_topic(session->service, &r->request.ctx, &r->topic);
    return 0;
}

static void partitions_created(struct service_topic *topic)
{
    Cairn__Native__AlterTopicResponse response = CAIRN__NATIVE__ALTER_TOPIC_RESPONSE__INIT;
    ChangeReview review = CAIRN__NATIVE__CHANGE_REVIEW__INIT;
    char *warning = topic->text;

    review.warnings = &warning;
    review.n_warnings = 1;
    response.review = topic->error == 0 && warning[0] != '\0' ? &review : NULL;
    answer_topic(topic, &response.base);
}

int native_create_partitions(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__CreatePartitionsRequest *m = native_message(call);
    struct topic_request *r = topic_request_new(session, call);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->topic.validate_only = m->validate_only || m->trial[0] != '\0';
    r->topic.name = m->trial[0] != '\0' ? m->trial : m->name;
    r->topic.partitions = m->partitions;
    r->topic.gives_up_order = m->give_up_order;
    r->topic.refuses_keys = m->refuse_keys;
    native_limit(&r->request, m->timeout_ms);
    r->topic.done = partitions_created;
    service_create_partitions(session->service, &r->request.ctx, &r->topic);
    return 0;
}

/* ---- delete
 * --------------------------------------------------------------------------------------------------------------- */

static void deleted(struct service_topic *topic)
{
    Cairn__Native__DeleteTopicResponse response = CAIRN__NATIVE__DELETE_TOPIC_RESPONSE__INIT;
    answer_topic(topic, &response.base);
}

int native_delete_topic(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__DeleteTopicRequest *m = native_message(call);
    struct topic_request *r = topic_request_new(session, call);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->topic.name = m->name;
    if (m->name[0] == '\0' && !native_uuid(&m->topic_id, &r->topic.topic_id)) {
        native_fail(&r->request, ERR_INVALID, "delete topic: a name or a topic id of 16 bytes is needed");
        return 0;
    }
    native_limit(&r->request, m->timeout_ms);
    r->topic.purge = m->purge;
    r->topic.done = deleted;
    service_delete_topic(session->service, &r->request.ctx, &r->topic);
    return 0;
}

/* ---- list, describe
 * --------------------------------------------------------------------------------------------------------- */

#define READ_TIMEOUT_MS 800 /* libcairn asks another node after 1 s, and would never hear the reason */

static void listed(struct service_topic *topic)
{
    struct topic_request *r = container_of(topic, struct topic_request, topic);
    const struct metadata_fsm *m = service_metadata(r->request.session->service);
    Cairn__Native__ListTopicsResponse response = CAIRN__NATIVE__LIST_TOPICS_RESPONSE__INIT;
    uint32_t n = metadata_fsm_topic_count(m);
    Cairn__Native__TopicSummary *summaries;
    Cairn__Native__TopicSummary **pointers;

    if (topic->error != 0) {
        native_fail(&r->request, topic->error, topic->text);
        return;
    }
    if (((const Cairn__Native__ListTopicsRequest *)r->request.message)->definitions) {
        native_answer_definitions(&r->request);
        return;
    }
    summaries = calloc(n + 1, sizeof *summaries);
    pointers = calloc(n + 1, sizeof *pointers);
    if (summaries == NULL || pointers == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        goto out;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        Cairn__Native__TopicSummary *summary = &summaries[response.n_topics];
        if (!service_sees_topic(topic->service, topic->ctx, t->name)) {
            continue;
        }
        cairn__native__topic_summary__init(summary);
        summary->name = t->name;
        summary->topic_id = native_uuid_bytes(&t->id);
        summary->partitions = t->n_partitions;
        summary->replication = t->replication;
        pointers[response.n_topics++] = summary;
    }
    response.topics = pointers;
    native_answer(&r->request, 0, &response.base, NULL);
out:
    free(pointers);
    free(summaries);
}

int native_list_topics(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__ListTopicsRequest *m = native_message(call);
    struct topic_request *r = topic_request_new(session, call);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->request.long_answer = m->long_answer;
    r->topic.timeout_ms = READ_TIMEOUT_MS;
    r->topic.done = listed;
    service_read_metadata(session->service, &r->request.ctx, &r->topic);
    return 0;
}

static Cairn__Native__TieredRecords *tiered_message(const struct tier_figures *tier, Cairn__Native__TieredRecords *out)
{
    cairn__native__tiered_records__init(out);
    out->local_start = tier->local_start;
    out->remote_end = tier->stored_end;
    out->remote_bytes = tier->remote_bytes;
    out->total_bytes = tier->total_bytes;
    out->upload_lag_bytes = tier->lag_bytes;
    out->upload_lag_ms = tier->lag_ms;
    out->upload_overdue_ms = tier->overdue_ms;
    return tier->tiered ? out : NULL;
}

/* Add what the leaders have said about the partitions. @kept and @tiered have room for all of them. */
static void add_kept(const struct service *s, Cairn__Native__TopicInfo *info, const struct cluster_log_ends *ends,
                     Cairn__Native__KeptRecords *kept, Cairn__Native__TieredRecords *tiered)
{
    for (size_t i = 0; i < info->n_partitions && i < ends->n; i++) {
        struct cluster_log_end *end = &ends->ends[i];
        if (end->error != 0 || info->partitions[i]->group != end->group) {
            continue;
        }
        cairn__native__kept_records__init(&kept[i]);
        kept[i].log_start = end->log_start;
        kept[i].unstable_records = end->unstable_records;
        kept[i].tombstones_start = end->tombstones_start;
        kept[i].high_watermark = end->high_watermark;
        kept[i].bytes = end->bytes;
        kept[i].stored_bytes = end->disk_bytes;
        kept[i].oldest_ms = end->time_ms;
        kept[i].in_sync = end->level;
        for (uint32_t k = 0; k < end->n_level; k++) { /* in an idle partition, a dead replica does not fall behind */
            if (service_node_presumed_alive(s, end->level[k])) {
                kept[i].in_sync[kept[i].n_in_sync++] = end->level[k];
            }
        }
        kept[i].once_values = end->once.values;
        kept[i].once_disk_bytes = end->once.disk_bytes;
        kept[i].once_memory_bytes = end->once.memory_bytes;
        kept[i].once_dropped = end->once.dropped;
        kept[i].traffic = end->traffic;
        kept[i].tiered = tiered_message(&end->tier, &tiered[i]);
        info->partitions[i]->kept = &kept[i];
    }
}

/* Add every config with the value that applies. False: out of memory. */
static bool add_effective_configs(Cairn__Native__TopicInfo *info, const struct metadata_topic *t)
{
    uint32_t n;
    const struct topic_config_key *keys = topic_config_keys(&n);
    Cairn__Native__EffectiveConfig **pointers = calloc(n, sizeof *pointers + sizeof **pointers);

    if (pointers == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < n; i++) {
        Cairn__Native__EffectiveConfig *config = (Cairn__Native__EffectiveConfig *)(void *)(pointers + n) + i;
        const char *source = "default";

        if (metadata_topic_config_set(t, keys[i].key) != NULL) {
            source = "topic";
        } else if (metadata_topic_config_inherited(t, keys[i].key) != NULL) {
            source = "cluster";
        }
        cairn__native__effective_config__init(config);
        config->key = (char *)(uintptr_t)keys[i].key;
        config->value = (char *)(uintptr_t)metadata_topic_config(t, keys[i].key);
        config->source = (char *)(uintptr_t)source;
        pointers[i] = config;
    }
    info->effective_configs = pointers;
    info->n_effective_configs = n;
    return true;
}

/* Of the effective configs, leaves only those that a reversal needs, and moves them to @response. */
static void keep_reversal_configs(Cairn__Native__DescribeTopicResponse *response, Cairn__Native__TopicInfo *info)
{
    response->reversal_configs = info->effective_configs;
    for (size_t i = 0; i < info->n_effective_configs; i++) {
        const char *key = info->effective_configs[i]->key;
        if (strcmp(key, "deletion.protection") == 0 || strcmp(key, "cleanup.policy") == 0 ||
            strcmp(key, "retention.ms") == 0 || strcmp(key, "retention.bytes") == 0) {
            response->reversal_configs[response->n_reversal_configs++] = info->effective_configs[i];
        }
    }
    info->n_effective_configs = 0;
}

/* Keys are user data, like the records that they come from. */
static void complete_traffic(struct cluster_log_ends *ends, bool may_read)
{
    double total = 0;

    for (uint32_t i = 0; i < ends->n; i++) {
        total += ends->ends[i].traffic != NULL ? (double)ends->ends[i].traffic->bytes_in_per_s : 0;
    }
    for (uint32_t i = 0; i < ends->n; i++) {
        Cairn__Native__PartitionTraffic *traffic = ends->ends[i].traffic;
        if (traffic == NULL) {
            continue;
        }
        traffic->share = total > 0 ? (float)((double)traffic->bytes_in_per_s / total) : 0;
        while (!may_read && traffic->n_keys > 0) {
            message_free(traffic->keys[--traffic->n_keys]);
        }
    }
}

static Cairn__Native__DeletionPreview count_deleted(const struct cluster_log_ends *ends, bool stays_tiered)
{
    Cairn__Native__DeletionPreview preview = CAIRN__NATIVE__DELETION_PREVIEW__INIT;

    for (const struct cluster_log_end *end = ends->ends; end < ends->ends + ends->n; end++) {
        if (end->error != 0) {
            preview.unanswered++;
        } else if (end->tier.tiered && !stays_tiered) {
            preview.records += MAX(end->expired_records, end->tier.local_start - end->log_start);
        } else {
            preview.records += end->expired_records;
        }
    }
    return preview;
}

static void described(struct cluster_log_ends *ends)
{
    struct topic_request *r = container_of(ends, struct topic_request, ends);
    struct service *s = r->request.session->service;
    const Cairn__Native__DescribeTopicRequest *m = (const Cairn__Native__DescribeTopicRequest *)r->request.message;
    Cairn__Native__DescribeTopicResponse response = CAIRN__NATIVE__DESCRIBE_TOPIC_RESPONSE__INIT;
    Cairn__Native__DeletionPreview preview = count_deleted(ends, m->tiered);
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), &r->topic.topic_id);
    Cairn__Native__TopicInfo *info = t == NULL ? NULL : native_topic_info(s, &r->request.ctx, t);
    Cairn__Native__KeptRecords *kept = calloc(ends->n, sizeof *kept);
    Cairn__Native__TieredRecords *tiered = calloc(ends->n, sizeof *tiered);
    bool ok = info != NULL && kept != NULL && tiered != NULL;
    bool sees_configs = ok && service_may(s, &r->request.ctx, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, t->name);
    bool may_reverse = ok && r->with_erased_keys && service_may(s, &r->request.ctx, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME);

    if (sees_configs || may_reverse) {
        ok = add_effective_configs(info, t);
    }
    if (ok && t->hold != NULL) {
        info->hold = service_describe_hold(s, &r->request.ctx, t);
        ok = info->hold != NULL;
    }
    if (ok && !sees_configs) {
        keep_reversal_configs(&response, info);
    }
    if (!ok) {
        native_fail(&r->request, t == NULL ? ERR_UNKNOWN_TOPIC : ERR_NOMEM, NULL);
    } else {
        complete_traffic(ends, service_may(s, &r->request.ctx, ACL_READ, ACL_TOPIC, t->name));
        add_kept(s, info, ends, kept, tiered);
        info->preview = m->preview ? &preview : NULL;
        info->schedule = r->schedules.response != NULL ? r->schedules.response->schedules[0] : NULL;
        response.topic = info;
        if (r->with_erased_keys &&
            (sees_configs || may_reverse || service_may(s, &r->request.ctx, ACL_READ, ACL_TOPIC, t->name))) {
            response.erased_keys = t->erased_keys;
        }
        native_answer(&r->request, 0, &response.base, NULL);
    }
    native_topic_info_free(info);
    free(kept);
    free(tiered);
}

static void ask_leaders(struct service_schedules *schedules)
{
    struct topic_request *r = container_of(schedules, struct topic_request, schedules);
    const Cairn__Native__DescribeTopicRequest *m = (const Cairn__Native__DescribeTopicRequest *)r->request.message;
    struct service *s = r->request.session->service;
    struct retention_preview preview = {
        .limits = {.ms = m->retention_ms, .bytes = m->retention_bytes, .by_timestamp = m->by_timestamp},
        .at_ms = m->preview ? service_wall_ms(s) : 0};
    int rv = schedules->error;

    r->ends.done = described;
    r->ends.traffic = true;
    if (rv == 0) {
        rv = service_topic_ends(s, &r->request.ctx, &r->topic.topic_id, &preview, &r->ends);
    }
    if (rv != 0) {
        native_fail(&r->request, rv, NULL);
    }
}

static void found(struct service_topic *topic)
{
    struct topic_request *r = container_of(topic, struct topic_request, topic);
    struct service *s = r->request.session->service;
    const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(s), topic->name);
    char text[ERRMSG_SIZE];
    int rv = topic->error != 0 ? topic->error : service_authorize(s, topic->ctx, ACL_TOPIC, topic->name);

    if (rv != 0) {
        native_fail(&r->request, rv, topic->text);
        return;
    }
    if (t == NULL) {
        snprintf(text, sizeof text, "topic \"%.200s\" does not exist", topic->name);
        native_fail(&r->request, ERR_UNKNOWN_TOPIC, text);
        return;
    }
    topic->topic_id = t->id;
    r->schedules = (struct service_schedules){.name = topic->name, .done = ask_leaders};
    if (t->rules.schedule.enabled) {
        service_describe_schedules(s, &r->request.ctx, &r->schedules);
    } else {
        ask_leaders(&r->schedules);
    }
}

int native_describe_topic(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__DescribeTopicRequest *m = native_message(call);
    struct topic_request *r = topic_request_new(session, call);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->request.long_answer = m->long_answer;
    r->with_erased_keys = m->with_erased_keys;
    r->topic.name = m->name;
    r->topic.timeout_ms = READ_TIMEOUT_MS;
    r->topic.done = found;
    service_read_metadata(session->service, &r->request.ctx, &r->topic);
    return 0;
}

/* ---- producer ids
 * ----------------------------------------------------------------------------------------------------------- */

struct init_request {
    struct native_request request;
    struct service_init_producer init;
};

static void initialized(struct service_init_producer *init)
{
    struct init_request *r = container_of(init, struct init_request, init);
    Cairn__Native__InitProducerIdResponse response = CAIRN__NATIVE__INIT_PRODUCER_ID_RESPONSE__INIT;
    if (init->error != 0) {
        native_fail(&r->request, init->error, NULL);
        return;
    }
    response.producer_id = init->producer_id;
    response.producer_epoch = init->epoch;
    native_answer(&r->request, 0, &response.base, NULL);
}

int native_init_producer_id(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__InitProducerIdRequest *m = native_message(call);
    struct init_request *r = native_request_new(session, call, sizeof *r);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->init.producer_id = m->producer_id;
    r->init.epoch = m->producer_epoch;
    r->init.done = initialized;
    service_init_producer(session->service, &r->request.ctx, &r->init);
    return 0;
}
