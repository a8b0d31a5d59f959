/* The table of the keys that a topic's configuration may have. Used to check values and to describe them. */
#ifndef CAIRN_FSM_TOPIC_CONFIG_H
#define CAIRN_FSM_TOPIC_CONFIG_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

struct metadata_topic;

#define TOPIC_CONFIG_VALUE_MAX_BYTES 1024

/* Kafka's numbers for these types. */
enum topic_config_type {
    TOPIC_CONFIG_BOOLEAN = 1,
    TOPIC_CONFIG_STRING = 2,
    TOPIC_CONFIG_INT = 3,
    TOPIC_CONFIG_LONG = 5,
    TOPIC_CONFIG_DOUBLE = 6,
    TOPIC_CONFIG_LIST = 7
};

struct topic_config_key {
    const char *key;
    const char *value_default;
    enum topic_config_type type;
    int64_t min, max;  /* for numbers */
    const char *words; /* allowed words, "a|b"; NULL: any text */
    uint32_t since;    /* command version; nodes that know only older ones do not know the key */
};

/* The rows of topic_config.def, sorted by name. Never empty, static. */
const struct topic_config_key *topic_config_keys(uint32_t *n);
const struct topic_config_key *topic_config_find(const char *key); /* NULL: the key does not exist */

/* Check whether @value is allowed, by the rules of command version @version. Returns 0, or ERR_INVALID_CONFIG with
 * @text. */
int topic_config_check(uint32_t version, const char *key, const char *value, char *text) MUST_USE;
/* The same by the rules of @k alone. @text begins with @kind and @key. */
int topic_config_check_value(const struct topic_config_key *k, const char *kind, const char *key, const char *value,
                             char *text) MUST_USE;

/* Whether Apache Kafka lacks @key, so that its tools neither list it nor send it back. */
bool topic_config_is_cairns(const char *key);

/* Whether this is a max.message.bytes above RECORD_BATCH_SIZE_MAX. It is stored and reported, but not reached. */
bool topic_config_exceeds_batch(const char *key, const char *value);
uint32_t topic_batch_max_bytes(const struct metadata_topic *t); /* the smaller of these two */

/* In Kafka, an empty cleanup.policy keeps all records. In commands an empty value resets a config, so there this policy
 * is called "none". Both return @value or a static text. */
const char *topic_config_from_kafka(const char *key, const char *value);
const char *topic_config_to_kafka(const char *key, const char *value);

/* What @t inherits for @key if the cluster's default is @value. NULL, for both: nothing. */
const char *topic_config_inherit(const struct metadata_topic *t, const char *key, const char *value);
/* Set t->rules after a change of its configs, or of the cluster's defaults. */
void topic_rules_derive(struct metadata_topic *t);

/* Is @word one of the comma-separated words of @list? */
bool topic_config_list_has(const char *list, const char *word);
bool topic_config_list_has_all(const char *list, const char *words);

#endif
