/* Configs of the whole cluster. They are part of the metadata, so all nodes have the same values, and a change needs no
 * restart. cluster_config.def and topic_defaults.def have the keys. Only the proposer checks a value; every node stores
 * it as it is. */
#ifndef CAIRN_FSM_CLUSTER_CONFIG_H
#define CAIRN_FSM_CLUSTER_CONFIG_H

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/metadata/topic_config.h"
#include "proto/bucket/keyring.h"

#define CLUSTER_CONFIG_SET_MAX 500000         /* configs that are set at the same time */
#define CLUSTER_CONFIG_OLD_SET_MAX 512        /* the same before CLUSTER_CONFIG_MANY_VERSION */
#define CLUSTER_CONFIG_RESERVE 64             /* of these, consumer groups cannot take the last ones */
#define CLUSTER_CONFIG_BYTES_MAX (32u << 20)  /* groups get no more beyond it, so that one response can list all */
#define CLUSTER_CONFIG_KEY_SIZE 320           /* with its NUL */
#define CLUSTER_CONFIG_RECENT 256             /* changes that cluster_config_changed() can report */

enum cluster_config {
#define X(ID, key, type, value, min, max, words, since, help) CLUSTER_CONFIG_##ID,
#define TOPIC_DEFAULT_SINCE(since, ID, key, topic_key, type, value, min, max, words) CLUSTER_CONFIG_##ID,
#include "node/fsm/metadata/cluster_config.def"
#include "node/fsm/metadata/topic_defaults.def"
#undef TOPIC_DEFAULT_SINCE
#undef X
    CLUSTER_CONFIGS /* how many there are */
};
/* The rows of topic_defaults.def are [CLUSTER_CONFIG_FOR_TOPICS, CLUSTER_CONFIGS). */
#define CLUSTER_CONFIG_FOR_TOPICS CLUSTER_CONFIG_NUM_PARTITIONS

struct cluster_config_row {
    struct topic_config_key rule;
    const char *help;
    const char *topic_key; /* the topic config that it is the default for; NULL: none */
};
extern const struct cluster_config_row cluster_config_rows[CLUSTER_CONFIGS];

/* The value that was set, or the default. Cheap enough for each request. Texts are valid until the next apply. */
int64_t cluster_config_number(const struct metadata_fsm *m, enum cluster_config id); /* booleans: 0 or 1 */
const char *cluster_config_text(const struct metadata_fsm *m, enum cluster_config id);
const char *cluster_config_if_set(const struct metadata_fsm *m, enum cluster_config id); /* NULL: it is not set */
const char *cluster_config_of_key(const struct metadata_fsm *m, const char *key);        /* likewise */
struct key_id cluster_config_bucket_key(const struct metadata_fsm *m); /* zeroed: objects are not encrypted */
/* The default that was set for the topic config @key. NULL: none was. */
const char *cluster_config_topic_default(const struct metadata_fsm *m, const char *key);
/* For a key with a '*': the value that was set for @name. NULL: none was. */
const char *cluster_config_named(const struct metadata_fsm *m, enum cluster_config id, const char *name);
/* For the configs group.*.lag.: the value of @group, or else that of its longest prefix, or else the default. */
const char *cluster_config_by_prefix(const struct metadata_fsm *m, enum cluster_config id, const char *group);
/* The value of @own for @name if it is set, else that of @all. */
const char *cluster_config_of(const struct metadata_fsm *m, enum cluster_config own, const char *name,
                              enum cluster_config all);
/* The config without a '*' that applies where @id is not set. CLUSTER_CONFIGS: there is none. */
enum cluster_config cluster_config_general(enum cluster_config id);
/* The value of @id for a name that does not set it: that of its general config, or else its default. */
const char *cluster_config_default(const struct metadata_fsm *m, enum cluster_config id);
/* The value that counts for @name: its own, or else cluster_config_default(). */
const char *cluster_config_for(const struct metadata_fsm *m, enum cluster_config id, const char *name);
static inline bool cluster_config_has_no_effect(enum cluster_config id)
{
    return id >= CLUSTER_CONFIG_GROUP_ASSIGN_MS && id <= CLUSTER_CONFIG_STREAMS_RECOVERY_LAG;
}
/* All that were set, oldest first. NULL: there are no more. */
const struct metadata_setting *cluster_config_first(const struct metadata_fsm *m);
const struct metadata_setting *cluster_config_next(const struct metadata_setting *setting);
#define cluster_config_for_each(setting, m)                                                                            \
    for (const struct metadata_setting *setting = cluster_config_first(m); (setting) != NULL;                          \
         (setting) = cluster_config_next(setting))
uint32_t cluster_config_count(const struct metadata_fsm *m);
uint64_t cluster_config_bytes(const struct metadata_fsm *m);
uint32_t cluster_config_group_max(const struct metadata_fsm *m); /* with so many configs, groups can set no more */
/* Whether a group may set one more config. */
bool cluster_config_has_room(const struct metadata_fsm *m);
/* The keys that were set or reset after the metadata's @revision. False: that is too long ago to tell. */
bool cluster_config_changed(const struct metadata_fsm *m, uint64_t revision, const char *keys[CLUSTER_CONFIG_RECENT],
                            uint32_t *n) MUST_USE;

/* The row of @key. CLUSTER_CONFIGS: there is none. @name, unless it is NULL, gets what stands for the '*', or "". */
enum cluster_config cluster_config_find(const char *key, char name[CLUSTER_CONFIG_KEY_SIZE]);
/* Whether @key may get @value now. An empty value resets it. Errors, with @text: ERR_INVALID_CONFIG, ERR_VERSION. */
int cluster_config_check(const struct metadata_fsm *m, const char *key, const char *value, char *text) MUST_USE;
/* The value that @id has after @changes. */
const char *cluster_config_after(const struct metadata_fsm *m, enum cluster_config id,
                                 const struct metadata_setting *changes, uint32_t n);
bool cluster_config_is_azure(const char *bucket_url);
/* Whether the configs still fit each other after @changes. Errors, with @text: ERR_INVALID_CONFIG. */
int cluster_config_check_together(const struct metadata_fsm *m, const struct metadata_setting *changes, uint32_t n,
                                  char *text) MUST_USE;

#endif
