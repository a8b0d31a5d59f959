#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/admin/admin_answer.h"
#include "client/src/admin/admin_config.h"
#include "client/src/admin/admin_result.h"
#include "proto/native/native.pb-c.h"

/* As a message has them, in one piece of memory. NULL: out of memory. */
static Cairn__Native__KeyValue **configs_new(const struct cairn_setting *configs, size_t n)
{
    Cairn__Native__KeyValue **pointers = calloc(n + 1, sizeof *pointers + sizeof **pointers);
    Cairn__Native__KeyValue *items = pointers == NULL ? NULL : (Cairn__Native__KeyValue *)(void *)(pointers + n + 1);

    for (size_t i = 0; pointers != NULL && i < n; i++) {
        cairn__native__key_value__init(&items[i]);
        items[i].key = admin_borrow(configs[i].name);
        items[i].value = admin_borrow(configs[i].value);
        pointers[i] = &items[i];
    }
    return pointers;
}

int admin_create_topic(struct cairn_client *client, const struct cairn_topic_spec *spec, uint32_t timeout_ms,
                       ProtobufCMessage **answer, struct cairn_error *error)
{
    Cairn__Native__CreateTopicRequest m = CAIRN__NATIVE__CREATE_TOPIC_REQUEST__INIT;
    char what[160];
    int rv;

    if (ARGUMENTS("create topic", error, {"spec", spec}) != 0 ||
        ARGUMENTS("create topic", error, {"spec.name", spec->name}) != 0 ||
        (spec->config_count > 0 && ARGUMENTS("create topic", error, {"spec.configs", spec->configs}) != 0)) {
        return ERR_INVALID;
    }
    snprintf(what, sizeof what, "create topic %.100s", spec->name);
    m.configs = configs_new(spec->configs, spec->config_count);
    if (m.configs == NULL) {
        return error_set(error, ERR_NOMEM, "%s: out of memory", what);
    }
    m.name = admin_borrow(spec->name);
    m.partitions = spec->partitions;
    m.replication = spec->replication;
    m.n_configs = spec->config_count;
    m.timeout_ms = timeout_ms;
    m.validate_only = spec->validate_only;
    rv = admin_ask(client, &m, timeout_ms, what, answer, error);
    free(m.configs);
    return rv;
}

int cairn_admin_create_topic(struct cairn_client *client, const struct cairn_topic_spec *spec, uint32_t timeout_ms,
                             struct cairn_error *error)
{
    return admin_create_topic(client, spec, timeout_ms, NULL, error);
}

int admin_alter_topic(struct cairn_client *client, const char *name, const struct cairn_setting *configs,
                      size_t config_count, enum admin_alter_mode mode, uint32_t timeout_ms, struct cairn_error *error)
{
    Cairn__Native__AlterTopicRequest m = CAIRN__NATIVE__ALTER_TOPIC_REQUEST__INIT;
    char what[160];
    int rv = ARGUMENTS("alter topic", error, {"name", name}, {"configs", configs});

    if (rv != 0) {
        return rv;
    }
    snprintf(what, sizeof what, "alter topic %.100s", name);
    m.configs = configs_new(configs, config_count);
    if (m.configs == NULL) {
        return error_set(error, ERR_NOMEM, "%s: out of memory", what);
    }
    *(mode == ADMIN_ALTER_TRIAL ? &m.trial : &m.name) = admin_borrow(name);
    m.confirmed = mode == ADMIN_ALTER_CONFIRMED;
    m.n_configs = config_count;
    m.timeout_ms = timeout_ms;
    rv = admin_ask(client, &m, timeout_ms, what, NULL, error);
    free(m.configs);
    return rv;
}

static int create_partitions(struct cairn_client *client, const char *name, uint32_t total, bool trial,
                             uint32_t timeout_ms, struct cairn_error *error)
{
    Cairn__Native__CreatePartitionsRequest m = CAIRN__NATIVE__CREATE_PARTITIONS_REQUEST__INIT;
    int rv = ARGUMENTS("create partitions", error, {"name", name});

    if (rv != 0) {
        return rv;
    }
    *(trial ? &m.trial : &m.name) = admin_borrow(name);
    m.partitions = total;
    m.timeout_ms = timeout_ms;
    return admin_ask(client, &m, timeout_ms, "create partitions", NULL, error);
}

int cairn_admin_alter_topic(struct cairn_client *client, const char *name, const struct cairn_setting *configs,
                            size_t config_count, uint32_t timeout_ms, struct cairn_error *error)
{
    return admin_alter_topic(client, name, configs, config_count, ADMIN_ALTER, timeout_ms, error);
}

int cairn_admin_create_partitions(struct cairn_client *client, const char *name, uint32_t total, uint32_t timeout_ms,
                                  struct cairn_error *error)
{
    return create_partitions(client, name, total, false, timeout_ms, error);
}

int cairn_admin_check_topic_change(struct cairn_client *client, const char *name, const struct cairn_setting *configs,
                                   size_t config_count, uint32_t total, uint32_t timeout_ms, struct cairn_error *error)
{
    int rv = 0;

    if (config_count > 0) {
        rv = admin_alter_topic(client, name, configs, config_count, ADMIN_ALTER_TRIAL, timeout_ms, error);
    }
    return rv != 0 || total == 0 ? rv : create_partitions(client, name, total, true, timeout_ms, error);
}

int cairn_admin_delete_topic(struct cairn_client *client, const char *name, uint32_t timeout_ms,
                             struct cairn_error *error)
{
    return admin_delete_topic(client, name, false, timeout_ms, error);
}

int admin_deleted_topics(struct cairn_client *client, const Cairn__Native__DeletedTopicsRequest *request,
                         Cairn__Native__DeletedTopicsResponse **answer, struct cairn_error *error)
{
    char what[160] = "list deleted topics";

    if (request->action != DELETED_TOPICS_LIST) {
        snprintf(what, sizeof what, "%s topic %.100s", request->action == DELETED_TOPICS_PURGE ? "purge" : "undelete",
                 request->name);
    }
    return admin_ask(client, request, request->timeout_ms, what, answer, error);
}

int admin_delete_topic(struct cairn_client *client, const char *name, bool purge, uint32_t timeout_ms,
                       struct cairn_error *error)
{
    Cairn__Native__DeleteTopicRequest m = CAIRN__NATIVE__DELETE_TOPIC_REQUEST__INIT;
    char what[160];
    int rv = ARGUMENTS("delete topic", error, {"name", name});

    if (rv != 0) {
        return rv;
    }
    snprintf(what, sizeof what, "delete topic %.100s", name);
    m.purge = purge;
    m.name = admin_borrow(name);
    m.timeout_ms = timeout_ms;
    return admin_ask(client, &m, timeout_ms, what, NULL, error);
}

static void id_copy(uint8_t out[CAIRN_ID_SIZE], const ProtobufCBinaryData *id)
{
    if (id->len == CAIRN_ID_SIZE) {
        memcpy(out, id->data, CAIRN_ID_SIZE);
    }
}

/* Takes over @answer. */
static struct cairn_topic_info *topic_info_build(Cairn__Native__DescribeTopicResponse *answer)
{
    const Cairn__Native__TopicInfo *t = answer->topic;
    struct admin_memory m;
    struct cairn_topic_info *info;
    struct cairn_partition_info *partitions;
    struct cairn_setting *configs;

    if (!admin_result_memory(&m, &answer->base,
                             ADMIN_ROUND(sizeof *info) + ADMIN_ROUND(t->n_partitions * sizeof *partitions) +
                                 ADMIN_ROUND(t->n_configs * sizeof *configs))) {
        return NULL;
    }
    info = admin_memory_take(&m, sizeof *info); /* first: freeing it frees all */
    info->name = t->name;
    id_copy(info->id, &t->topic_id);
    info->partition_count = (uint32_t)t->n_partitions;
    info->replication = t->replication;
    partitions = admin_memory_take(&m, t->n_partitions * sizeof *partitions);
    for (size_t i = 0; i < t->n_partitions; i++) {
        const Cairn__Native__PartitionInfo *in = t->partitions[i];
        const Cairn__Native__KeptRecords *kept = in->kept;

        partitions[i] = (struct cairn_partition_info){.partition = in->partition,
                                                      .leader_node = in->leader_node,
                                                      .leader_epoch = in->leader_epoch,
                                                      .replicas = in->replicas,
                                                      .replica_count = in->n_replicas,
                                                      .preferred_node = in->preferred_node,
                                                      .log_start = kept != NULL ? kept->log_start : -1,
                                                      .high_watermark = kept != NULL ? kept->high_watermark : -1,
                                                      .bytes = kept != NULL ? kept->bytes : -1,
                                                      .oldest_ms = kept != NULL ? kept->oldest_ms : -1,
                                                      .moves = in->moves,
                                                      .adding = in->adding,
                                                      .adding_count = in->n_adding,
                                                      .removing = in->removing,
                                                      .removing_count = in->n_removing};
        if (kept != NULL) {
            info->once.partitions++;
            info->once.values += kept->once_values;
            info->once.disk_bytes += kept->once_disk_bytes;
            info->once.memory_bytes += kept->once_memory_bytes;
            info->once.dropped += kept->once_dropped;
        }
    }
    info->partitions = partitions;
    configs = admin_memory_take(&m, t->n_configs * sizeof *configs);
    for (size_t i = 0; i < t->n_configs; i++) {
        configs[i].name = t->configs[i]->key;
        configs[i].value = t->configs[i]->value;
    }
    info->configs = configs;
    info->config_count = t->n_configs;
    return info;
}

int admin_metadata(struct cairn_client *client, const char *const *topics, size_t count, uint32_t timeout_ms,
                   Cairn__Native__MetadataResponse **answer, struct cairn_error *error)
{
    Cairn__Native__MetadataRequest m = CAIRN__NATIVE__METADATA_REQUEST__INIT;

    m.topics = (char **)(uintptr_t)topics;
    m.n_topics = count;
    return admin_ask(client, &m, timeout_ms, "list partitions", answer, error);
}

int cairn_admin_describe_topic(struct cairn_client *client, const char *name, uint32_t timeout_ms,
                               struct cairn_topic_info **info, struct cairn_error *error)
{
    Cairn__Native__DescribeTopicRequest m = CAIRN__NATIVE__DESCRIBE_TOPIC_REQUEST__INIT;
    Cairn__Native__DescribeTopicResponse *answer;
    char what[160];
    int rv = ARGUMENTS("describe topic", error, {"name", name}, {"info", info});

    if (rv != 0) {
        return rv;
    }
    snprintf(what, sizeof what, "describe topic %.100s", name);
    m.long_answer = true;
    m.name = admin_borrow(name);
    rv = admin_ask(client, &m, timeout_ms, what, &answer, error);
    if (rv != 0) {
        return rv;
    }
    if (answer->topic == NULL) {
        rv = error_set(error, ERR_MALFORMED, "%s: the node's answer cannot be read", what);
    } else if (answer->topic->error != 0) {
        rv = error_set(error, (int)answer->topic->error, "%s: %s", what, err_text((int)answer->topic->error));
    } else {
        *info = topic_info_build(answer);
        return *info != NULL ? 0 : error_set(error, ERR_NOMEM, "%s: out of memory", what);
    }
    message_free(answer);
    return rv;
}

/* Takes over @answer. */
static struct cairn_topic_list *topic_list_build(Cairn__Native__ListTopicsResponse *answer)
{
    size_t size =
        ADMIN_ROUND(sizeof(struct cairn_topic_list)) + ADMIN_ROUND(answer->n_topics * sizeof(struct cairn_topic_info));
    struct admin_memory m;
    struct cairn_topic_list *list;
    struct cairn_topic_info *topics;

    if (!admin_result_memory(&m, &answer->base, size)) {
        return NULL;
    }
    list = admin_memory_take(&m, sizeof *list);
    topics = admin_memory_take(&m, answer->n_topics * sizeof *topics);
    for (size_t i = 0; i < answer->n_topics; i++) {
        const Cairn__Native__TopicSummary *in = answer->topics[i];

        topics[i].name = in->name;
        id_copy(topics[i].id, &in->topic_id);
        topics[i].partition_count = in->partitions;
        topics[i].replication = in->replication;
    }
    list->topics = topics;
    list->count = answer->n_topics;
    return list;
}

int cairn_admin_list_topics(struct cairn_client *client, uint32_t timeout_ms, struct cairn_topic_list **list,
                            struct cairn_error *error)
{
    Cairn__Native__ListTopicsRequest m = CAIRN__NATIVE__LIST_TOPICS_REQUEST__INIT;
    Cairn__Native__ListTopicsResponse *answer;
    int rv = ARGUMENTS("list topics", error, {"list", list});

    m.long_answer = true;
    rv = rv == 0 ? admin_ask(client, &m, timeout_ms, "list topics", &answer, error) : rv;
    if (rv != 0) {
        return rv;
    }
    *list = topic_list_build(answer);
    return *list != NULL ? 0 : error_set(error, ERR_NOMEM, "list topics: out of memory");
}

void cairn_topic_info_free(struct cairn_topic_info *info)
{
    admin_result_free(info);
}

void cairn_topic_list_free(struct cairn_topic_list *list)
{
    admin_result_free(list);
}
