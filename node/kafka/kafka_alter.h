/* What the files of AlterConfigs and IncrementalAlterConfigs share. */
#ifndef CAIRN_NODE_KAFKA_ALTER_H
#define CAIRN_NODE_KAFKA_ALTER_H

#include "node/kafka/kafka_batch.h"
#include "node/kafka/kafka_config.h"

/* The longest wait for current metadata. Lists are changed from their current value. */
#define KAFKA_ALTER_TIMEOUT_MS 5000

enum kafka_config_operation { KAFKA_CONFIG_SET, KAFKA_CONFIG_DELETE, KAFKA_CONFIG_APPEND, KAFKA_CONFIG_SUBTRACT };

/* A change of one config, from either request. */
struct kafka_change {
    struct kafka_string name;
    struct kafka_string value;
    int8_t operation;
};

/* The changes of one resource, and their result. */
struct kafka_alteration {
    struct kafka_request *r;
    struct kafka_batch *batch; /* each resource is one of its items */
    bool whole;                /* AlterConfigs: configs that are not named are reset */
    bool validate_only;
    struct service_topic topic;
    struct service_config cluster; /* for groups and brokers */
    int8_t type;
    struct kafka_string name;
    struct kafka_change *changes;
    uint32_t n_changes;
    int16_t error_code;
    struct kafka_string error_message;
};

/* Whether Kafka's tools do not know this config of a topic, a group or the brokers. AlterConfigs resets all that it
 * does not name, except these. */
bool kafka_alter_keeps(const char *key);
/* Only the first refusal counts. */
void kafka_alter_refuse(struct kafka_alteration *a, int16_t code, const char *text);
/* The value to set; "" resets the config to its default. @key is the name that the config has in topics, and @present
 * its value now, in Kafka's spelling. NULL: refused, or out of memory. */
const char *kafka_alter_value(struct kafka_alteration *a, const char *key, const char *present,
                              const struct kafka_change *c);

/* Each fills in a->cluster, or refuses. False: out of memory. */
bool kafka_alter_group(struct kafka_alteration *a) MUST_USE;
bool kafka_alter_all_brokers(struct kafka_alteration *a) MUST_USE;
bool kafka_alter_broker(struct kafka_alteration *a) MUST_USE;
/* Changes this node's log level at once, or refuses. */
void kafka_alter_logger(struct kafka_alteration *a);

#endif
