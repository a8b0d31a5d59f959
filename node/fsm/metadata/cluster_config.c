#include "node/fsm/metadata/cluster_config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/metadata_tier.h"
#include "proto/base/mutant.h"
#include "proto/base/units.h"

const struct cluster_config_row cluster_config_rows[CLUSTER_CONFIGS] = {
#define X(ID, key, type, value, min, max, words, since, help)                                                          \
    {{key, value, TOPIC_CONFIG_##type, min, max, words, since}, help, NULL},
#define TOPIC_DEFAULT_SINCE(since, ID, key, topic_key, type, value, min, max, words)                                   \
    {{key, value, TOPIC_CONFIG_##type, min, max, words, since},                                                        \
     "The value of " topic_key " for all topics that do not set it, existing ones included.",                          \
     topic_key},
#include "node/fsm/metadata/cluster_config.def"
#include "node/fsm/metadata/topic_defaults.def"
#undef TOPIC_DEFAULT_SINCE
#undef X
};

/* Whether @key fits @pattern. @name gets what stands for the '*'. */
static bool matches(const char *pattern, const char *key, char name[CLUSTER_CONFIG_KEY_SIZE])
{
    size_t head = strcspn(pattern, "*");
    size_t length = strlen(key);
    size_t tail;

    name[0] = '\0';
    if (pattern[head] == '\0') {
        return strcmp(pattern, key) == 0;
    }
    tail = strlen(pattern + head + 1);
    if (length <= head + tail || length >= CLUSTER_CONFIG_KEY_SIZE || memcmp(pattern, key, head) != 0 ||
        strcmp(pattern + head + 1, key + length - tail) != 0) {
        return false;
    }
    memcpy(name, key + head, length - head - tail);
    name[length - head - tail] = '\0';
    return true;
}

enum cluster_config cluster_config_find(const char *key, char name[CLUSTER_CONFIG_KEY_SIZE])
{
    char unused[CLUSTER_CONFIG_KEY_SIZE];
    enum cluster_config id = 0;

    while (id < CLUSTER_CONFIGS && !matches(cluster_config_rows[id].rule.key, key, name != NULL ? name : unused)) {
        id++;
    }
    return id;
}

struct key_id cluster_config_bucket_key(const struct metadata_fsm *m)
{
    const char *name = cluster_config_text(m, CLUSTER_CONFIG_BUCKET_KEY);
    uint64_t fingerprint = strtoull(cluster_config_text(m, CLUSTER_CONFIG_BUCKET_KEY_FINGERPRINT), NULL, 16);
    struct key_id key;

    (void)key_id_decode(name, name[0] != '\0' ? fingerprint | 1 : 0, &key); /* with a name, it is never plaintext */
    return key;
}

bool cluster_config_is_azure(const char *bucket_url)
{
    return strncmp(bucket_url, "az://", strlen("az://")) == 0;
}

static int check_bucket(enum cluster_config id, const char *value, char *text)
{
    if (id == CLUSTER_CONFIG_BUCKET_STORAGE_CLASS &&
        (strcasecmp(value, "GLACIER") == 0 || strcasecmp(value, "DEEP_ARCHIVE") == 0 ||
         strcasecmp(value, "Archive") == 0)) {
        snprintf(text, ERRMSG_SIZE,
                 "config bucket.storage.class=%s: archived objects cannot be read at once, which restores and "
                 "consumers need. Use GLACIER_IR on S3, or Cold on Azure",
                 value);
        return ERR_INVALID_CONFIG;
    }
    if (id == CLUSTER_CONFIG_BUCKET_ENDPOINT && strpbrk(value, "@?") != NULL) {
        snprintf(text, ERRMSG_SIZE,
                 "bucket.endpoint can have no password or query, because other users can read configs. Put the "
                 "credentials into bucket.credentials.file");
        return ERR_INVALID_CONFIG;
    }
    return 0;
}

static int check_streams(enum cluster_config id, const char *value, char *text)
{
    if (id == CLUSTER_CONFIG_STREAMS_ASSIGNOR && value[0] != '\0' && strcmp(value, "sticky") != 0) {
        (void)snprintf(text, ERRMSG_SIZE, "streams.assignor.name '%.64s' is not a registered task assignor: use sticky",
                       value);
        return ERR_INVALID_CONFIG;
    }
    for (const char *tag = value; id == CLUSTER_CONFIG_STREAMS_RACK_TAGS && value[0] != '\0' && tag != NULL;) {
        if (strspn(tag, " \t") == strcspn(tag, ",")) {
            (void)snprintf(text, ERRMSG_SIZE, "streams.rack.aware.assignment.tags=%.64s: a tag cannot be empty", value);
            return ERR_INVALID_CONFIG;
        }
        tag = strchr(tag, ',') != NULL ? strchr(tag, ',') + 1 : NULL;
    }
    return 0;
}

/* Its row says BOOLEAN, which Kafka's tools have always been told. */
static int check_mute(const char *key, const char *value, char *text)
{
    int64_t end_ms;
    bool zoned;

    if (units_time(value, &end_ms, &zoned) ||
        topic_config_check_value(&cluster_config_rows[CLUSTER_CONFIG_GROUP_LAG_MUTED].rule, "config", key, value, text) == 0) {
        return 0;
    }
    (void)snprintf(text, ERRMSG_SIZE,
                   "config %.100s=%.32s: allowed is true or false, or the end of the mute, such as 2h (with cairn) or "
                   "2027-03-01T06:00:00Z", key, value);
    return ERR_INVALID_CONFIG;
}

static int refuse_unknown(const char *key, char *text)
{
    const char *own = strncmp(key, "group.", strlen("group.")) == 0 ? key + strlen("group.") : "";
    char of_group[CLUSTER_CONFIG_KEY_SIZE];
    char name[CLUSTER_CONFIG_KEY_SIZE];
    char in_ms[CLUSTER_CONFIG_KEY_SIZE];
    const char *unit = strrchr(key, '.');

    (void)snprintf(in_ms, sizeof in_ms, "%.*s.ms", (int)(unit != NULL ? unit - key : 0), key);
    (void)snprintf(of_group, sizeof of_group, "group.NAME.%.100s", own);
    enum cluster_config id = cluster_config_find(of_group, name);
    if (id != CLUSTER_CONFIGS && strcmp(name, "NAME") == 0) {
        (void)snprintf(text, ERRMSG_SIZE, "the cluster has no config \"%.64s\", but each group has %.100s. %s", key,
                       of_group, cluster_config_has_no_effect(id) ? cluster_config_rows[id].help : "Set that instead");
    } else if (unit != NULL && (strcmp(unit, ".hours") == 0 || strcmp(unit, ".minutes") == 0) &&
               cluster_config_find(in_ms, NULL) != CLUSTER_CONFIGS) {
        (void)snprintf(text, ERRMSG_SIZE, "the cluster has no config \"%.64s\": use %.64s, in milliseconds", key,
                       in_ms);
    } else {
        (void)snprintf(
            text, ERRMSG_SIZE,
            "the cluster has no config \"%.64s\": \"cairn config get\" lists them. The settings of a node are "
            "in its cairnd.conf. For a key of Kafka, run \"cairnd explain KEY\"",
            key);
    }
    return ERR_INVALID_CONFIG;
}

int cluster_config_check(const struct metadata_fsm *m, const char *key, const char *value, char *text)
{
    enum cluster_config id = cluster_config_find(key, NULL);
    int rv;

    if (strlen(key) >= CLUSTER_CONFIG_KEY_SIZE) {
        snprintf(text, ERRMSG_SIZE, "config \"%.32s...\" is too long: the id of a group with configs has at most %d bytes",
                 key, (int)METADATA_NAME_MAX);
        return ERR_INVALID_CONFIG;
    }
    if (id == CLUSTER_CONFIGS) {
        return refuse_unknown(key, text);
    }
    const char *star = strchr(key, '*');
    bool is_prefix = id >= CLUSTER_CONFIG_GROUP_LAG_OBJECTIVE && id <= CLUSTER_CONFIG_GROUP_LAG_MUTED && star != NULL &&
                     star > key + strlen("group.") && strcmp(star, strchr(cluster_config_rows[id].rule.key, '*')) == 0;
    /* The key of an owner contains the key that it owns. */
    if (star != NULL && !is_prefix && (id != CLUSTER_CONFIG_MANAGED_BY || strcmp(key, "managed.by.*") == 0)) {
        snprintf(text, ERRMSG_SIZE, "config %.128s: put a name in place of the '*'", key);
        return ERR_INVALID_CONFIG;
    }
    rv = metadata_fsm_require(m, cluster_config_rows[id].rule.since, key, text);
    if (rv == 0) {
        rv = metadata_tier_check_cluster(m, key, value, text);
    }
    if (rv == 0) {
        rv = check_bucket(id, value, text);
    }
    if (rv == 0) {
        rv = check_streams(id, value, text);
    }
    if (rv != 0) {
        return rv;
    }
    if (id == CLUSTER_CONFIG_GROUP_LAG_MUTED && value[0] != '\0') {
        return check_mute(key, value, text);
    }
    return value[0] == '\0' ? 0 : topic_config_check_value(&cluster_config_rows[id].rule, "config", key, value, text);
}

const char *cluster_config_after(const struct metadata_fsm *m, enum cluster_config id,
                                 const struct metadata_setting *changes, uint32_t n)
{
    const struct topic_config_key *rule = &cluster_config_rows[id].rule;
    const char *value = cluster_config_text(m, id);

    for (uint32_t i = 0; i < n; i++) {
        if (strcmp(changes[i].key, rule->key) == 0) {
            value = changes[i].value[0] != '\0' ? changes[i].value : rule->value_default;
        }
    }
    return value;
}

int cluster_config_check_together(const struct metadata_fsm *m, const struct metadata_setting *changes, uint32_t n,
                                  char *text)
{
    long long min_ms = strtoll(cluster_config_after(m, CLUSTER_CONFIG_LAG_MIN_MS, changes, n), NULL, 10);
    long long max_ms = strtoll(cluster_config_after(m, CLUSTER_CONFIG_LAG_MAX_MS, changes, n), NULL, 10);
    /* Two concurrent changes may have left such values. That must not block changes of other configs. */
    bool unchanged = min_ms == cluster_config_number(m, CLUSTER_CONFIG_LAG_MIN_MS) &&
                     max_ms == cluster_config_number(m, CLUSTER_CONFIG_LAG_MAX_MS);

    if (min_ms <= max_ms || unchanged) {
        return metadata_erasure_check_deadline(m, changes, n, text);
    }
    snprintf(text, ERRMSG_SIZE,
             "log.cleaner.max.compaction.lag.ms=%lld must not be less than log.cleaner.min.compaction.lag.ms=%lld",
             max_ms, min_ms);
    return ERR_INVALID_CONFIG;
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

const char *cluster_config_of(const struct metadata_fsm *m, enum cluster_config own, const char *name,
                              enum cluster_config all)
{
    const char *value = cluster_config_named(m, own, name);
    return value != NULL ? value : cluster_config_text(m, all);
}

enum cluster_config cluster_config_general(enum cluster_config id)
{
    static const enum cluster_config pairs[][2] = {
        {CLUSTER_CONFIG_LISTENER_TLS, CLUSTER_CONFIG_TLS},
        {CLUSTER_CONFIG_LISTENER_AUTHENTICATION, CLUSTER_CONFIG_AUTHENTICATION},
        {CLUSTER_CONFIG_LISTENER_AUTHORIZATION, CLUSTER_CONFIG_AUTHORIZATION},
        {CLUSTER_CONFIG_LEADER_RATE, CLUSTER_CONFIG_COPY_RATE},
        {CLUSTER_CONFIG_GROUP_SESSION_MS, CLUSTER_CONFIG_GROUPS_SESSION_MS},
        {CLUSTER_CONFIG_GROUP_HEARTBEAT_MS, CLUSTER_CONFIG_GROUPS_HEARTBEAT_MS},
        {CLUSTER_CONFIG_STREAMS_SESSION_MS, CLUSTER_CONFIG_ALL_STREAMS_SESSION_MS},
        {CLUSTER_CONFIG_STREAMS_HEARTBEAT_MS, CLUSTER_CONFIG_ALL_STREAMS_HEARTBEAT_MS},
        {CLUSTER_CONFIG_STREAMS_STANDBYS, CLUSTER_CONFIG_ALL_STREAMS_STANDBYS},
        {CLUSTER_CONFIG_STREAMS_DELAY_MS, CLUSTER_CONFIG_ALL_STREAMS_DELAY_MS},
        {CLUSTER_CONFIG_STREAMS_OFFSETS_MS, CLUSTER_CONFIG_ALL_STREAMS_OFFSETS_MS},
        {CLUSTER_CONFIG_QUEUE_SESSION_MS, CLUSTER_CONFIG_ALL_QUEUE_SESSION_MS},
        {CLUSTER_CONFIG_QUEUE_HEARTBEAT_MS, CLUSTER_CONFIG_ALL_QUEUE_HEARTBEAT_MS},
        {CLUSTER_CONFIG_QUEUE_ATTEMPTS, CLUSTER_CONFIG_ALL_QUEUE_ATTEMPTS},
        {CLUSTER_CONFIG_QUEUE_LOCKS, CLUSTER_CONFIG_ALL_QUEUE_LOCKS},
        {CLUSTER_CONFIG_QUEUE_LOCK_MS, CLUSTER_CONFIG_ALL_QUEUE_LOCK_MS},
    };

    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        if (pairs[i][0] == id) {
            return pairs[i][1];
        }
    }
    return CLUSTER_CONFIGS;
}

const char *cluster_config_default(const struct metadata_fsm *m, enum cluster_config id)
{
    enum cluster_config general = cluster_config_general(id);

    return general != CLUSTER_CONFIGS ? cluster_config_text(m, general) : cluster_config_rows[id].rule.value_default;
}

const char *cluster_config_for(const struct metadata_fsm *m, enum cluster_config id, const char *name)
{
    const char *value = cluster_config_named(m, id, name);

    return value != NULL ? value : cluster_config_default(m, id);
}

int64_t cluster_config_number(const struct metadata_fsm *m, enum cluster_config id)
{
    return m->configs.numbers[id];
}

const char *cluster_config_text(const struct metadata_fsm *m, enum cluster_config id)
{
    return m->configs.texts[id];
}

const char *cluster_config_if_set(const struct metadata_fsm *m, enum cluster_config id)
{
    return m->configs.texts[id] != cluster_config_rows[id].rule.value_default ? m->configs.texts[id] : NULL;
}

const char *cluster_config_topic_default(const struct metadata_fsm *m, const char *key)
{
    if (cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)[0] == '\0' && strcmp(key, "remote.storage.enable") == 0) {
        return NULL; /* it waits for a bucket */
    }
    for (enum cluster_config id = CLUSTER_CONFIG_FOR_TOPICS; id < CLUSTER_CONFIGS; id++) {
        const char *value = cluster_config_if_set(m, id);
        if (value != NULL && cluster_config_rows[id].topic_key != NULL &&
            strcmp(cluster_config_rows[id].topic_key, key) == 0) {
            return value;
        }
    }
    return NULL;
}

static struct config_item *find_item(const struct cluster_configs *c, const char *key)
{
    struct config_item *item;

    HASH_FIND_STR(c->set, key, item);
    return item;
}

const char *cluster_config_named(const struct metadata_fsm *m, enum cluster_config id, const char *name)
{
    const char *pattern = cluster_config_rows[id].rule.key;
    const char *star = strchr(pattern, '*');
    const struct config_item *item;
    char key[CLUSTER_CONFIG_KEY_SIZE];

    if (star == NULL) {
        return name[0] == '\0' ? cluster_config_if_set(m, id) : NULL;
    }
    if (m->configs.set == NULL || strlen(pattern) + strlen(name) > sizeof key) {
        return NULL;
    }
    /* Not with snprintf(): every request looks up the settings of its listener. */
    size_t head = (size_t)(star - pattern);
    size_t name_size = strlen(name);
    memcpy(key, pattern, head);
    memcpy(key + head, name, name_size + 1);
    memcpy(key + head + name_size, star + 1, strlen(star + 1) + 1);
    item = find_item(&m->configs, key);
    return item != NULL ? item->setting.value : NULL;
}

const char *cluster_config_by_prefix(const struct metadata_fsm *m, enum cluster_config id, const char *group)
{
    const char *value = cluster_config_named(m, id, group);
    char prefix[CLUSTER_CONFIG_KEY_SIZE];

    (void)snprintf(prefix, sizeof prefix - 1, "%s", group);
    for (size_t size = strlen(prefix); value == NULL && size > 0; size--) {
        memcpy(prefix + size, "*", sizeof "*");
        value = cluster_config_named(m, id, prefix);
    }
    return value != NULL ? value : cluster_config_rows[id].rule.value_default;
}

const struct metadata_setting *cluster_config_first(const struct metadata_fsm *m)
{
    return (const struct metadata_setting *)m->configs.set;
}

const struct metadata_setting *cluster_config_next(const struct metadata_setting *setting)
{
    return ((const struct config_item *)setting)->hh.next;
}

uint32_t cluster_config_count(const struct metadata_fsm *m)
{
    return HASH_COUNT(m->configs.set);
}

static uint32_t count_max(const struct metadata_fsm *m)
{
    return m->cluster_version >= CLUSTER_CONFIG_MANY_VERSION ? CLUSTER_CONFIG_SET_MAX : CLUSTER_CONFIG_OLD_SET_MAX;
}

uint64_t cluster_config_bytes(const struct metadata_fsm *m)
{
    return m->configs.size_bytes;
}

uint32_t cluster_config_group_max(const struct metadata_fsm *m)
{
    return count_max(m) - CLUSTER_CONFIG_RESERVE;
}

bool cluster_config_has_room(const struct metadata_fsm *m)
{
    return cluster_config_count(m) < cluster_config_group_max(m) && m->configs.size_bytes < CLUSTER_CONFIG_BYTES_MAX;
}

bool cluster_config_changed(const struct metadata_fsm *m, uint64_t revision, const char *keys[CLUSTER_CONFIG_RECENT],
                            uint32_t *n)
{
    const struct cluster_configs *c = &m->configs;

    *n = 0;
    for (uint32_t i = 0; i < CLUSTER_CONFIG_RECENT; i++) {
        if (c->recent[i].revision > revision) {
            keys[(*n)++] = c->recent[i].key;
        }
    }
    return revision >= c->recent_after;
}

/* ---- changing ---------------------------------------------------------------------------------------------------- */

/* @value NULL: the default. */
static void derive(struct cluster_configs *c, enum cluster_config id, const char *value)
{
    c->texts[id] = value != NULL ? value : cluster_config_rows[id].rule.value_default;
    c->numbers[id] = strcmp(c->texts[id], "true") == 0 ? 1 : strtoll(c->texts[id], NULL, 10);
}

static void derive_key(struct cluster_configs *c, const char *key, const char *value)
{
    for (enum cluster_config id = 0; id < CLUSTER_CONFIGS; id++) {
        if (strcmp(cluster_config_rows[id].rule.key, key) == 0) {
            derive(c, id, value);
        }
    }
}

void cluster_configs_init(struct cluster_configs *c)
{
    for (enum cluster_config id = 0; id < CLUSTER_CONFIGS; id++) {
        derive(c, id, NULL);
    }
}

static void drop(struct cluster_configs *c, struct config_item *item)
{
    c->size_bytes -= strlen(item->setting.key) + strlen(item->setting.value);
    HASH_DEL(c->set, item);
    free(item);
}

void cluster_configs_free(struct cluster_configs *c)
{
    while (c->set != NULL) {
        drop(c, c->set);
    }
}

static int store(struct cluster_configs *c, const Cairn__Command__Setting *setting)
{
    struct config_item *item = find_item(c, setting->key);
    size_t key_size = strlen(setting->key);
    size_t value_size = strlen(setting->value);

    if (item != NULL) {
        derive_key(c, setting->key, NULL);
        drop(c, item);
    }
    if (value_size == 0) {
        return 0;
    }
    item = calloc(1, sizeof *item + key_size + 1 + value_size + 1);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    item->setting.key = memcpy(item->text, setting->key, key_size + 1);
    item->setting.value = memcpy(item->text + key_size + 1, setting->value, value_size + 1);
    HASH_ADD_KEYPTR(hh, c->set, item->setting.key, key_size, item);
    if (item->hh.tbl == NULL) {
        free(item);
        return ERR_NOMEM;
    }
    c->size_bytes += key_size + value_size;
    derive_key(c, setting->key, item->setting.value);
    return 0;
}

static void note_change(struct cluster_configs *c, const char *key, uint64_t revision)
{
    uint32_t at = c->recent_next;

    if (c->recent[at].revision > c->recent_after) {
        c->recent_after = c->recent[at].revision;
    }
    c->recent[at].revision = revision;
    snprintf(c->recent[at].key, sizeof c->recent[at].key, "%s", key);
    c->recent_next = (at + 1) % CLUSTER_CONFIG_RECENT;
}

const char *cluster_config_of_key(const struct metadata_fsm *m, const char *key)
{
    const struct config_item *item = find_item(&m->configs, key);

    return item != NULL ? item->setting.value : NULL;
}

int cluster_configs_change(struct metadata_fsm *m, Cairn__Command__Setting *const *settings, size_t n,
                           uint64_t revision)
{
    struct cluster_configs *c = &m->configs;
    size_t total = cluster_config_count(m);
    int rv = 0;

    for (size_t i = 0; i < n; i++) {
        total += settings[i]->value[0] != '\0' && find_item(c, settings[i]->key) == NULL;
    }
    if (total > count_max(m)) {
        return ERR_MALFORMED;
    }
    for (size_t i = 0; i < n && rv == 0; i++) {
        note_change(c, settings[i]->key, revision);
        rv = store(c, settings[i]);
    }
    return rv;
}

static bool changes_topic_default(const struct metadata_fsm *m, const Cairn__Command__SetConfigs *c)
{
    bool tiers = cluster_config_number(m, CLUSTER_CONFIG_REMOTE_STORAGE) != 0;

    for (size_t i = 0; i < c->n_set; i++) {
        enum cluster_config id = cluster_config_find(c->set[i]->key, NULL);
        if ((id < CLUSTER_CONFIGS && cluster_config_rows[id].topic_key != NULL) ||
            (id == CLUSTER_CONFIG_BUCKET_URL && tiers) || id == CLUSTER_CONFIG_BUCKET_KEY) {
            return true;
        }
    }
    return false;
}

static void inherit_defaults(const struct metadata_fsm *m, struct metadata_topic *t,
                             const Cairn__Command__MetadataCommand *command)
{
    struct deletion_limits old = deletion_delay_changing(t, command); /* its rules still follow the old defaults */

    metadata_topic_reconfigured(m, t);
    deletion_delay_changed(t, command, &old);
}

int metadata_apply_set_configs(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                               struct metadata_reply *reply)
{
    const Cairn__Command__SetConfigs *c = command->set_configs;
    int rv;

    for (size_t i = 0; i < c->n_set; i++) {
        reply->error = metadata_tier_check_cluster(m, c->set[i]->key, c->set[i]->value, reply->text);
        if (reply->error != 0) {
            return 0;
        }
    }
    rv = cluster_configs_change(m, c->set, c->n_set, index);
    if (rv == ERR_MALFORMED) {
        metadata_refuse(reply, ERR_INVALID_CONFIG, "at most %u configs of the cluster can be set: reset some first",
                        count_max(m));
        return 0;
    }
    if (cluster_config_number(m, CLUSTER_CONFIG_ERASE_DEADLINE_MS) == 0) {
        m->erasure.deadline_since_ms = 0;
    }
    if (changes_topic_default(m, c) && !MUTANT(DEFAULT_SKIPS_OLD_TOPICS)) {
        list_for_each (pos, &m->topics) {
            inherit_defaults(m, list_entry(pos, struct metadata_topic, link), command);
        }
        list_for_each (pos, &m->restorable) {
            inherit_defaults(m, list_entry(pos, struct metadata_topic, link), command);
        }
    }
    return rv == 0 ? mirror_removals_note_configs(m, c) : rv;
}
