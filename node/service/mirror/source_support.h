/* Pure functions that tell whether a mirror can read a source at all. */
#ifndef CAIRN_SERVICE_MIRROR_SOURCE_SUPPORT_H
#define CAIRN_SERVICE_MIRROR_SOURCE_SUPPORT_H

#include "node/mirror/mirror_client.h"
#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/kafka/messages/metadata.h"

/* Errors, with @errmsg: ERR_VERSION the broker lacks a request that mirrors need. */
int mirror_check_versions(const struct kafka_api_versions_response *broker, char *errmsg) MUST_USE;

/* Before Kafka 2.3, OffsetForLeaderEpoch needs ClusterAction, and Metadata does not list permissions. */
bool mirror_needs_cluster_action(const struct kafka_api_versions_response *broker);

/* Errors, with @errmsg: ERR_VERSION the topic stores its records in a format that cannot be copied. */
int mirror_check_format(const struct kafka_describe_configs_response_result *topic, char *errmsg) MUST_USE;

/* Asks for a topic that nobody uses. Kafka refuses unless the user may describe all topics. */
struct topic_probe {
    struct kafka_metadata_request body;
    struct kafka_metadata_request_topic topic;
};
void topic_probe_prepare(struct topic_probe *probe, struct mirror_request *request);
bool topic_probe_is_refused(const struct mirror_request *request);

#endif
