/* Configuration in Kafka's terms: the configs of topics, and the settings of this node as a broker. */
#ifndef CAIRN_NODE_KAFKA_CONFIG_H
#define CAIRN_NODE_KAFKA_CONFIG_H

#include "node/kafka/kafka_internal.h"
#include "node/service/admin/service_config.h"

enum kafka_config_source {
    KAFKA_SOURCE_TOPIC = 1,
    KAFKA_SOURCE_BROKER = 2,
    KAFKA_SOURCE_CLUSTER = 3, /* DYNAMIC_DEFAULT_BROKER_CONFIG */
    KAFKA_SOURCE_STATIC_BROKER = 4,
    KAFKA_SOURCE_DEFAULT = 5,
    KAFKA_SOURCE_LOGGER = 6,
    KAFKA_SOURCE_GROUP = 8
};
enum kafka_resource {
    KAFKA_RESOURCE_TOPIC = 2,
    KAFKA_RESOURCE_BROKER = 4,
    KAFKA_RESOURCE_BROKER_LOGGER = 8,
    KAFKA_RESOURCE_CLIENT_METRICS = 16,
    KAFKA_RESOURCE_GROUP = 32
};

struct kafka_config {
    const char *name;
    const char *value;         /* NULL: no value */
    const char *value_default; /* NULL: no default */
    const char *value_cluster; /* set for all brokers; NULL: not set */
    const char *value_static;  /* from cairnd.conf; NULL: not there */
    const char *broker_name;   /* the broker's key whose value is the default for this topic key; NULL: none */
    int8_t source;             /* enum kafka_config_source */
    int8_t type;               /* enum topic_config_type */
    bool read_only;
};

/* One source of a config's value. */
struct kafka_synonym {
    const char *name;
    const char *value;
    int8_t source;
};
#define KAFKA_SYNONYMS_MAX 4
/* All sources of @config, beginning with the one that counts. Returns how many. */
uint32_t kafka_config_synonyms(const struct kafka_config *config, struct kafka_synonym out[KAFKA_SYNONYMS_MAX]);

/* The broker's name for a topic's @key. NULL: Kafka has none. */
const char *kafka_config_broker_name(const char *key);
bool kafka_config_has_cluster_default(const char *key); /* of a topic's @key */

/* The error @text of the service for a change of @configs, which are those of a topic or of the cluster. If it is about
 * an invalid value, the result has Kafka's words for that. NULL: out of memory. */
const char *kafka_config_error(struct kafka_request *r, const struct metadata_setting *configs, uint32_t n,
                               bool of_topic, const char *text);

/* The cluster's config, or else the setting in cairnd.conf. */
uint32_t kafka_default_partitions(const struct kafka_request *r);
bool kafka_auto_creates(const struct kafka_request *r);

/* @t NULL: a new topic without configs of its own. Sorted by name, in the request's memory. NULL: out of memory. */
struct kafka_config *kafka_topic_configs(struct kafka_request *r, const struct metadata_topic *t, uint32_t *n) MUST_USE;
struct kafka_config *kafka_broker_configs(struct kafka_request *r, uint32_t *n) MUST_USE;
/* The configs that can be set for all brokers, whether they are set or not. */
struct kafka_config *kafka_cluster_configs(struct kafka_request *r, uint32_t *n) MUST_USE;
/* @all: also those that Kafka hides while they are not set. */
struct kafka_config *kafka_group_configs(struct kafka_request *r, struct kafka_string group, bool all,
                                         uint32_t *n) MUST_USE;
struct kafka_config kafka_root_logger(const struct kafka_request *r);
bool kafka_is_self(struct kafka_request *r, struct kafka_string name); /* @name is this broker's id */
/* Whether @key of the cluster is the first config that is set for a consumer group, and for which. */
bool kafka_group_of_config(const struct metadata_fsm *m, const char *key, char group[CLUSTER_CONFIG_KEY_SIZE]);
/* The configs of the broker with the id @node that can be changed. They are valid until the next apply. */
#define KAFKA_THROTTLES 3
void kafka_broker_throttles(const struct metadata_fsm *m, const char *node, struct kafka_config out[KAFKA_THROTTLES]);
/* Explains the key, for people. NULL: there is no text for it. */
const char *kafka_config_documentation(const char *name);

#endif
