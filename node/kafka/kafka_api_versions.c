#include <stdio.h>

#include "node/kafka/kafka_features.h"
#include "node/service/txn/service_txn.h"
#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/streams_group_describe.h"
#include "proto/kafka/messages/streams_group_heartbeat.h"

#define LEVEL_0_VERSION_MIN 4 /* older Java clients fail on a supported feature that begins with level 0 */
#define METADATA_LEVEL_MIN 7  /* 3.3-IV3, as in Kafka 4 */

/* KIP-584. Clients use a feature when it is finalized, which all of these are. */
static const struct {
    const char *name;
    int16_t level_min; /* that is reported as supported */
    int16_t level;
} features[] = {
    {"group.version", 0, 1},       {"metadata.version", METADATA_LEVEL_MIN, KAFKA_METADATA_LEVEL},
    {"share.version", 0, 2},       {"streams.version", 0, 1},
    {"transaction.version", 0, 2},
};
#define FEATURES (sizeof features / sizeof features[0])

int16_t kafka_feature_level(struct kafka_string name)
{
    for (size_t i = 0; i < FEATURES; i++) {
        if (kafka_string_equal(name, kafka_string(features[i].name))) {
            return features[i].level;
        }
    }
    return 0;
}

static bool fill_features(struct kafka_request *r, struct kafka_api_versions_response *response)
{
    response->supported_features = kafka_alloc(r, FEATURES, sizeof *response->supported_features);
    response->finalized_features = kafka_alloc(r, FEATURES, sizeof *response->finalized_features);
    if (response->supported_features == NULL || response->finalized_features == NULL) {
        return false;
    }
    response->finalized_features_epoch = metadata_fsm_version(service_metadata(r->service));
    for (size_t i = 0; i < FEATURES; i++) {
        struct kafka_string name = kafka_string(features[i].name);
        if (r->version >= LEVEL_0_VERSION_MIN || features[i].level_min > 0) {
            response->supported_features[response->supported_features_count++] =
                (struct kafka_api_versions_response_supported_feature){name, features[i].level_min, features[i].level};
        }
        response->finalized_features[response->finalized_features_count++] =
            (struct kafka_api_versions_response_finalized_feature){name, features[i].level, features[i].level};
    }
    return true;
}

/* Report exactly the APIs that work: clients rely on every key in this list. */
static bool fill_keys(struct kafka_request *r, struct kafka_api_versions_response *response)
{
    response->api_keys = kafka_alloc(r, kafka_handlers_count, sizeof *response->api_keys);
    if (response->api_keys == NULL) {
        return false;
    }
    for (size_t i = 0; i < kafka_handlers_count; i++) {
        const struct kafka_api *api = kafka_api_find(kafka_handlers[i].key);
        struct kafka_api_versions_response_api *out = &response->api_keys[response->api_keys_count++];
        out->api_key = api->key;
        out->min_version = api->version_min;
        out->max_version = api->version_max;
    }
    return true;
}

/* KIP-1242: a client says which node it means, and bootstraps again if the address now belongs to another one. */
static int16_t check_destination(struct kafka_request *r, const struct kafka_api_versions_request *m)
{
    struct uuid id = service_cluster_id(r->service);
    char text[UUID_TEXT_SIZE];

    if ((m->cluster_id.length >= 0) != (m->node_id != -1)) {
        return KAFKA_ERROR_INVALID_REQUEST;
    }
    if (m->cluster_id.length < 0) {
        return 0;
    }
    /* A node that has not joined yet does not know its cluster. It serves nothing else until it has. */
    if (m->node_id != (int32_t)service_self(r->service) ||
        (!uuid_is_nil(&id) && !kafka_string_equal(m->cluster_id, kafka_string(uuid_format(&id, text))))) {
        return KAFKA_ERROR_REBOOTSTRAP_REQUIRED;
    }
    return 0;
}

int kafka_api_versions(struct kafka_request *r)
{
    struct kafka_api_versions_request m;
    struct kafka_api_versions_response response;
    struct service_identity *who = &r->session->who;
    int rv = kafka_api_versions_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    if (m.client_software_name.length > 0) {
        snprintf(r->session->client, sizeof r->session->client, "%.*s/%.*s/%.*s",
                 m.client_software_name.length > 24 ? 24 : m.client_software_name.length, m.client_software_name.data,
                 m.client_software_version.length > 12 ? 12 : m.client_software_version.length,
                 m.client_software_version.data,
                 r->header.client_id.length > 24  ? 24
                 : r->header.client_id.length < 0 ? 0
                                                  : r->header.client_id.length,
                 r->header.client_id.length > 0 ? r->header.client_id.data : "");
        snprintf(who->software, sizeof who->software, "%.*s", m.client_software_name.length,
                 m.client_software_name.data);
        snprintf(who->software_version, sizeof who->software_version, "%.*s", m.client_software_version.length,
                 m.client_software_version.length > 0 ? m.client_software_version.data : "");
    }
    kafka_api_versions_response_init(&response);
    response.error_code = check_destination(r, &m);
    if (response.error_code == 0 && (!fill_keys(r, &response) || !fill_features(r, &response))) {
        return ERR_NOMEM;
    }
    /* The client sends nothing else before this answer. So whatever an abandoned connection still delivers is older. */
    r->session->ctx.age = service_next_age(r->service);
    r->session->asked_versions = true;
    r->session->names_software = m.client_software_name.length > 0;
    kafka_answer(r, &response);
    return 0;
}

int kafka_api_versions_unknown(struct kafka_request *r)
{
    struct kafka_api_versions_response response;

    kafka_api_versions_response_init(&response);
    response.error_code = KAFKA_ERROR_UNSUPPORTED_VERSION;
    if (!fill_keys(r, &response)) {
        return ERR_NOMEM;
    }
    kafka_answer_version(r, 0, &response);
    return 0;
}
