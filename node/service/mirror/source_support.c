#include "node/service/mirror/source_support.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "proto/api/mirror_merge.h"
#include "proto/kafka/kafka_api.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/fetch.h"
#include "proto/kafka/messages/list_groups.h"
#include "proto/kafka/messages/list_offsets.h"
#include "proto/kafka/messages/offset_fetch.h"
#include "proto/kafka/messages/offset_for_leader_epoch.h"

/* Without a version: any that Cairn knows. */
static const struct needed_api {
    int16_t key;
    int16_t version_min;
} needed[] = {
    {KAFKA_API_FETCH, MIRROR_FETCH_VERSION_MIN},
    {KAFKA_API_OFFSET_FOR_LEADER_EPOCH, 0},
    {KAFKA_API_LIST_OFFSETS, 0},
    {KAFKA_API_DESCRIBE_CONFIGS, 0},
    {KAFKA_API_LIST_GROUPS, 0},
    {KAFKA_API_OFFSET_FETCH, 2},
};

static bool offers(const struct kafka_api_versions_response *broker, int16_t key, int min, int max)
{
    for (int32_t i = 0; i < broker->api_keys_count; i++) {
        const struct kafka_api_versions_response_api *api = &broker->api_keys[i];
        if (api->api_key == key && MAX(min, api->min_version) <= MIN(max, api->max_version)) {
            return true;
        }
    }
    return false;
}

int mirror_check_versions(const struct kafka_api_versions_response *broker, char *errmsg)
{
    for (size_t i = 0; i < sizeof needed / sizeof needed[0]; i++) {
        const struct kafka_api *ours = kafka_api_find(needed[i].key);
        int min = MAX(needed[i].version_min, ours->version_min);
        if (!offers(broker, ours->key, min, ours->version_max)) {
            snprintf(errmsg, ERRMSG_SIZE,
                     "it supports none of the versions %d to %d of %s. Mirrors need Kafka 2.1 or later", min,
                     ours->version_max, ours->name);
            return ERR_VERSION;
        }
    }
    return 0;
}

bool mirror_needs_cluster_action(const struct kafka_api_versions_response *broker)
{
    return !offers(broker, KAFKA_API_OFFSET_FOR_LEADER_EPOCH, 3, INT16_MAX);
}

int mirror_check_format(const struct kafka_describe_configs_response_result *topic, char *errmsg)
{
    static const char *const old[] = {"0.8", "0.9", "0.10"};

    for (int32_t i = 0; i < topic->configs_count; i++) {
        struct kafka_string value = topic->configs[i].value;
        bool is_format = kafka_string_equal(topic->configs[i].name, kafka_string("message.format.version"));
        for (size_t k = 0; is_format && k < sizeof old / sizeof old[0]; k++) {
            if (value.length >= (int32_t)strlen(old[k]) && memcmp(value.data, old[k], strlen(old[k])) == 0) {
                snprintf(errmsg, ERRMSG_SIZE,
                         "it has message.format.version=%.*s. Raise it to 0.11.0 or later, and wait until the older "
                         "records have expired",
                         (int)MIN(value.length, 32), value.data);
                return ERR_VERSION;
            }
        }
    }
    return 0;
}

void topic_probe_prepare(struct topic_probe *probe, struct mirror_request *request)
{
    probe->topic = (struct kafka_metadata_request_topic){.name = kafka_string(MIRROR_UNUSED_NAME)};
    probe->body = (struct kafka_metadata_request){.topics = &probe->topic, .topics_count = 1};
    request->api = KAFKA_API_METADATA;
    request->version_min = 4; /* older requests create the topics that they ask for */
    request->body = &probe->body;
}

bool topic_probe_is_refused(const struct mirror_request *request)
{
    const struct kafka_metadata_response *m = request->response;

    return request->error == 0 && m->topics_count > 0 &&
           m->topics[0].error_code == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
}
