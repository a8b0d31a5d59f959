/* Which names and configs of topics are allowed. The keys are Kafka's own, so its tools find what they set. topic_config.def
 * says which of them have an effect. Values that Cairn could not honour are refused. */
#include "node/fsm/metadata/topic_config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/fsm/metadata/metadata_tier.h"
#include "proto/base/crc32c.h"
#include "proto/record/codec.h"
#include "proto/record/record_batch.h"

#define NO_POLICY "none" /* stands alone */

static const struct topic_config_key keys[] = {
#define X(key, type, value, min, max, words, since, broker_key, target, loss, help)                                    \
    {key, value, TOPIC_CONFIG_##type, min, max, words, since},
#include "proto/base/topic_config.def"
#undef X
};

const struct topic_config_key *topic_config_keys(uint32_t *n)
{
    *n = sizeof keys / sizeof keys[0];
    return keys;
}

static int compare_key(const void *key, const void *row)
{
    return strcmp(key, ((const struct topic_config_key *)row)->key);
}

const struct topic_config_key *topic_config_find(const char *key)
{
    return bsearch(key, keys, sizeof keys / sizeof keys[0], sizeof keys[0], compare_key);
}

const char *metadata_config_default(const char *key)
{
    const struct topic_config_key *k = topic_config_find(key);
    return k == NULL ? NULL : k->value_default;
}

const char *metadata_topic_config_set(const struct metadata_topic *t, const char *key)
{
    for (uint32_t i = 0; i < t->n_configs; i++) {
        if (strcmp(t->configs[i].key, key) == 0) {
            return t->configs[i].value;
        }
    }
    return NULL;
}

static bool is_schedule(const struct metadata_topic *t)
{
    const char *target = metadata_topic_config_set(t, "schedule.target");
    return target != NULL && target[0] != '\0';
}

/* The audit log inherits nothing, and topics for retries and dead letters inherit no compaction: a default that is
 * meant for users' records must not make the nodes lose their own. A schedule topic is always compacted. */
const char *topic_config_inherit(const struct metadata_topic *t, const char *key, const char *value)
{
    if (strcmp(key, "cleanup.policy") == 0 && is_schedule(t)) {
        return "compact";
    }
    if (value == NULL || strcmp(t->name, METADATA_AUDIT_TOPIC) == 0) {
        return NULL;
    }
    if (strcmp(key, "cleanup.policy") == 0 && topic_config_list_has(value, "compact")) {
        const char *keeps_failures = metadata_topic_config_set(t, "errors.deadletterqueue.group.enable");
        return keeps_failures != NULL && strcmp(keeps_failures, "true") == 0 ? NULL : value;
    }
    if (strcmp(key, "remote.storage.enable") == 0 &&
        (t->tiering.was_compacted || topic_config_list_has(metadata_topic_config(t, "cleanup.policy"), "compact"))) {
        return NULL; /* it cannot be tiered */
    }
    return value;
}

const char *metadata_topic_config_inherited(const struct metadata_topic *t, const char *key)
{
    return topic_config_inherit(t, key, t->cluster != NULL ? cluster_config_topic_default(t->cluster, key) : NULL);
}

/* NULL: the built-in default applies. */
static const char *config_chosen(const struct metadata_topic *t, const char *key)
{
    const char *value = metadata_topic_config_set(t, key);
    return value != NULL ? value : metadata_topic_config_inherited(t, key);
}

const char *metadata_topic_config(const struct metadata_topic *t, const char *key)
{
    const char *value = config_chosen(t, key);
    return value != NULL ? value : metadata_config_default(key);
}

int metadata_check_topic_name(const char *name, char *text)
{
    size_t length = strlen(name);
    if (length == 0 || length > METADATA_NAME_MAX) {
        snprintf(text, ERRMSG_SIZE, "a topic's name has 1 to %d characters, this one has %zu", METADATA_NAME_MAX,
                 length);
        return ERR_INVALID_TOPIC;
    }
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
        snprintf(text, ERRMSG_SIZE, "a topic cannot be named \"%.200s\"", name);
        return ERR_INVALID_TOPIC;
    }
    if (strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") != length) {
        snprintf(text, ERRMSG_SIZE, "only letters, digits, '.', '_' and '-' are allowed in a topic's name");
        return ERR_INVALID_TOPIC;
    }
    return 0;
}

int metadata_names_collide(const char *name, char *text)
{
    /* The user may have no right to know the other name. */
    snprintf(text, ERRMSG_SIZE, "\"%.150s\" collides with another topic: names must differ in more than '.' and '_'",
             name);
    return ERR_INVALID_TOPIC;
}

/* ---- values ---------------------------------------------------------------------------------------------------- */

/* Is @word (@length bytes) one of "a|b|c"? */
static bool one_of(const char *allowed, const char *word, size_t length)
{
    while (*allowed != '\0') {
        size_t n = strcspn(allowed, "|");
        if (n == length && memcmp(allowed, word, n) == 0) {
            return true;
        }
        allowed += n + (allowed[n] == '|');
    }
    return false;
}

static bool list_has(const char *list, const char *word, size_t length)
{
    while (*list != '\0') {
        size_t n = strcspn(list, ",");
        if (n == length && memcmp(list, word, n) == 0) {
            return true;
        }
        list += n + (list[n] == ',');
    }
    return false;
}

static bool list_allowed(const char *allowed, const char *value)
{
    do {
        size_t n = strcspn(value, ",");
        if (!one_of(allowed, value, n)) {
            return false;
        }
        value += n;
    } while (*value++ == ',');
    return true;
}

static bool value_allowed(const struct topic_config_key *k, const char *value)
{
    char *end;

    errno = 0;
    switch (k->type) {
    case TOPIC_CONFIG_INT:
    case TOPIC_CONFIG_LONG: {
        long long number = strtoll(value, &end, 10);
        return errno == 0 && end != value && *end == '\0' && number >= k->min && number <= k->max;
    }
    case TOPIC_CONFIG_DOUBLE: {
        double number = strtod(value, &end);
        return errno == 0 && end != value && *end == '\0' && number >= (double)k->min && number <= (double)k->max;
    }
    case TOPIC_CONFIG_BOOLEAN:
        return one_of(k->words != NULL ? k->words : "true|false", value, strlen(value));
    case TOPIC_CONFIG_LIST:
        return k->words == NULL || (list_allowed(k->words, value) &&
                                    (!topic_config_list_has(value, NO_POLICY) || strcmp(value, NO_POLICY) == 0));
    case TOPIC_CONFIG_STRING:
    default:
        return k->words == NULL || one_of(k->words, value, strlen(value)) ||
               (strcmp(k->key, "once.by") == 0 && once_rule_header(value) != NULL);
    }
}

bool topic_config_is_cairns(const char *key)
{
    static const char *const prefixes[] = {"audit.", "backup.",         "confluent.", "deletion.", "managed.",
                                           "once.",  "retention.hold.", "schedule.",  "schema.",   "retention.by."};

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        if (strncmp(key, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return false;
}

bool topic_config_exceeds_batch(const char *key, const char *value)
{
    return strcmp(key, "max.message.bytes") == 0 && strtoll(value, NULL, 10) > RECORD_BATCH_SIZE_MAX;
}

/* The command version since which nodes act on @value. */
static uint32_t since(const struct topic_config_key *k, const char *value)
{
    if (strcmp(k->key, "cleanup.policy") == 0 && strcmp(value, NO_POLICY) == 0) {
        return METADATA_POLICIES_VERSION;
    }
    if (strcmp(k->key, "remote.storage.enable") == 0 && strcmp(value, "true") == 0) {
        return TIER_METADATA_VERSION;
    }
    if (strcmp(k->key, "message.timestamp.type") == 0 && strcmp(value, "LogAppendTime") == 0) {
        return METADATA_RULES_VERSION;
    }
    if (topic_config_exceeds_batch(k->key, value)) {
        return LARGE_MESSAGES_VERSION;
    }
    return k->since;
}

int topic_config_check(uint32_t version, const char *key, const char *value, char *text)
{
    const struct topic_config_key *k = topic_config_find(key);

    if (k == NULL || since(k, value) > version) {
        snprintf(text, ERRMSG_SIZE, "topic config \"%.64s\" is not known", key);
        return ERR_INVALID_CONFIG;
    }
    return topic_config_check_value(k, "topic config", key, value, text);
}

int topic_config_check_value(const struct topic_config_key *k, const char *kind, const char *key, const char *value,
                             char *text)
{
    if (strlen(value) > TOPIC_CONFIG_VALUE_MAX_BYTES) {
        snprintf(text, ERRMSG_SIZE, "%s %s: a value of %zu bytes; allowed are %d", kind, key, strlen(value),
                 TOPIC_CONFIG_VALUE_MAX_BYTES);
        return ERR_INVALID_CONFIG;
    }
    if (value_allowed(k, value)) {
        return 0;
    }
    if (k->words != NULL) {
        snprintf(text, ERRMSG_SIZE, "%s %s=%.64s: allowed is %s", kind, key, value, k->words);
    } else if (k->type == TOPIC_CONFIG_BOOLEAN) {
        snprintf(text, ERRMSG_SIZE, "%s %s=%.64s: allowed is true or false", kind, key, value);
    } else {
        snprintf(text, ERRMSG_SIZE, "%s %s=%.64s: allowed is %lld to %lld", kind, key, value, (long long)k->min,
                 (long long)k->max);
    }
    return ERR_INVALID_CONFIG;
}

int metadata_check_config(const char *key, const char *value, char *text)
{
    return topic_config_check(METADATA_COMMAND_VERSION, key, value, text);
}

uint32_t metadata_config_version(const char *key, const char *value)
{
    const struct topic_config_key *k = topic_config_find(key);
    return k == NULL ? METADATA_COMMAND_VERSION : since(k, value);
}

/* ---- normalising values ------------------------------------------------------------------------------------------ */

static bool is_blank(char c)
{
    return c != '\0' && (unsigned char)c <= ' ';
}

/* Copy @from, which ends at @end, to @to without the blanks around it. Returns the end of the copy. */
static char *copy_trimmed(char *to, const char *from, const char *end)
{
    while (from < end && is_blank(*from)) {
        from++;
    }
    while (end > from && is_blank(end[-1])) {
        end--;
    }
    memmove(to, from, (size_t)(end - from));
    return to + (end - from);
}

void metadata_tidy_config(const char *key, char *value)
{
    const struct topic_config_key *k = topic_config_find(key);
    const char *from = value;
    char *to = value;

    if (value[0] == '\0') {
        return; /* protobuf keeps its empty strings in memory that cannot be written to */
    }
    if (k == NULL || k->type != TOPIC_CONFIG_LIST) {
        *copy_trimmed(value, value, value + strlen(value)) = '\0';
    } else {
        for (;;) {
            size_t n = strcspn(from, ",");
            bool more = from[n] == ',';
            to = copy_trimmed(to, from, from + n);
            from += n + more;
            if (!more) {
                break;
            }
            *to++ = ',';
        }
        *to = '\0';
    }
    for (char *c = value; k != NULL && k->type == TOPIC_CONFIG_BOOLEAN && *c != '\0'; c++) {
        *c = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c;
    }
}

const char *topic_config_from_kafka(const char *key, const char *value)
{
    return strcmp(key, "cleanup.policy") == 0 && value[0] == '\0' ? NO_POLICY : value;
}

const char *topic_config_to_kafka(const char *key, const char *value)
{
    return strcmp(key, "cleanup.policy") == 0 && strcmp(value, NO_POLICY) == 0 ? "" : value;
}

bool topic_config_list_has(const char *list, const char *word)
{
    return list_has(list, word, strlen(word));
}

bool topic_config_list_has_all(const char *list, const char *words)
{
    for (const char *word = words + strspn(words, ","); *word != '\0'; word += strspn(word, ",")) {
        size_t size = strcspn(word, ",");
        if (!list_has(list, word, size)) {
            return false;
        }
        word += size;
    }
    return true;
}

/* ---- what the configs demand ------------------------------------------------------------------------------------- */

static int64_t config_number(const struct metadata_topic *t, const char *key)
{
    return strtoll(metadata_topic_config(t, key), NULL, 10);
}

uint32_t topic_batch_max_bytes(const struct metadata_topic *t)
{
    int64_t bytes = config_number(t, "max.message.bytes");

    return bytes < RECORD_BATCH_SIZE_MAX ? (uint32_t)bytes : RECORD_BATCH_SIZE_MAX;
}

/* -1 for "producer". */
static int8_t config_codec(const struct metadata_topic *t)
{
    const char *name = metadata_topic_config(t, "compression.type");
    for (uint8_t codec = CODEC_GZIP; codec_known(codec); codec++) {
        if (strcmp(name, codec_name(codec)) == 0) {
            return (int8_t)codec;
        }
    }
    return strcmp(name, "uncompressed") == 0 ? CODEC_NONE : -1;
}

/* Unless a level is chosen, the node uses the codec's fast default, because it compresses on the path of each write. */
static int32_t config_codec_level(const struct metadata_topic *t)
{
    char key[64];
    const char *level;

    snprintf(key, sizeof key, "compression.%.16s.level", metadata_topic_config(t, "compression.type"));
    level = config_chosen(t, key);
    return level != NULL ? (int32_t)strtol(level, NULL, 10) : 0;
}

/* The stricter one of our key and Confluent's. */
static uint8_t config_validation(const struct metadata_topic *t, const char *ours, const char *confluents)
{
    const char *level = metadata_topic_config(t, ours);
    if (strcmp(level, "full") == 0) {
        return VALIDATION_FULL;
    }
    return strcmp(level, "id") == 0 || strcmp(metadata_topic_config(t, confluents), "true") == 0 ? VALIDATION_ID
                                                                                                 : VALIDATION_NONE;
}

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static uint8_t config_partitioner(const struct metadata_topic *t)
{
    for (uint8_t i = 0; i < ONCE_PARTITIONERS; i++) {
        if (strcmp(metadata_topic_config(t, "once.partitioner"), once_partitioner_names[i]) == 0) {
            return i;
        }
    }
    return ONCE_MURMUR2;
}

static struct once_rule once_rule(const struct metadata_topic *t)
{
    const char *by = metadata_topic_config(t, "once.by");
    const char *header = once_rule_header(by);
    struct once_rule rule = {0};

    if (header == NULL && strcmp(by, "key") != 0) {
        return rule;
    }
    rule.window_ms = config_number(t, "once.window.ms");
    rule.refuses = strcmp(metadata_topic_config(t, "once.repeat"), "refuse") == 0;
    snprintf(rule.header, sizeof rule.header, "%s", header == NULL ? "" : header);
    rule.partitioner = config_partitioner(t);
    return rule;
}

static struct schedule_rules schedule_rules(const struct metadata_topic *t)
{
    if (!is_schedule(t)) {
        return (struct schedule_rules){0};
    }
    return (struct schedule_rules){
        .enabled = true,
        .paused = strcmp(metadata_topic_config(t, "schedule.paused"), "true") == 0,
        .partitioner = config_partitioner(t),
        .pending_max = (uint32_t)config_number(t, "schedule.max.pending"),
        .delay_max_ms = config_number(t, "schedule.max.delay.ms"),
    };
}

static struct retention_hold retention_hold(const struct metadata_topic *t)
{
    const char *groups = metadata_topic_config(t, "retention.hold.groups");
    size_t size = strlen(groups);

    if (strspn(groups, ",") == size) {
        return (struct retention_hold){0};
    }
    return (struct retention_hold){(uint64_t)size << 32 | crc32c(0, groups, size),
                                   config_number(t, "retention.hold.max.bytes")};
}

int metadata_check_growth(const struct metadata_topic *t, char *text)
{
    if (t->hold != NULL) {
        snprintf(text, ERRMSG_SIZE,
                 "the partitions that were last added to topic \"%.100s\" are still held: wait, or release them with "
                 "\"cairn topic alter --release\"",
                 t->name);
        return ERR_INVALID_PARTITIONS;
    }
    if (t->rules.schedule.enabled) {
        snprintf(text, ERRMSG_SIZE,
                 "topic \"%.100s\" is a schedule topic: with more partitions, cancellations would miss their records. "
                 "Create a new topic",
                 t->name);
        return ERR_INVALID_PARTITIONS;
    }
    if (t->rules.once.window_ms == 0) {
        return 0;
    }
    snprintf(text, ERRMSG_SIZE,
             "topic \"%.100s\" has once.by: with more partitions keys would move, and their repeats would be written. "
             "Create a new topic",
             t->name);
    return ERR_INVALID_PARTITIONS;
}

/* Sets the fields that topic_config.def names as targets. */
static void copy_to_targets(struct metadata_topic *t)
{
#define NUMBER(field) t->rules.field = (__typeof__(t->rules.field))config_number(t, name)
#define FLAG(field) t->rules.field = strcmp(metadata_topic_config(t, name), "true") == 0
#define BY_NAME (void)name
#define UNUSED (void)name
#define X(key, type, value, min, max, words, since, broker_key, target, loss, help)                                    \
    {                                                                                                                  \
        const char *name = key;                                                                                        \
        target;                                                                                                        \
    }
#include "proto/base/topic_config.def"
#undef X
}

void topic_rules_derive(struct metadata_topic *t)
{
    int64_t difference = config_number(t, "message.timestamp.difference.max.ms"); /* Kafka's older key for both */
    const char *policy = metadata_topic_config(t, "cleanup.policy");
    bool sized = config_chosen(t, "segment.bytes") != NULL;
    struct metadata_topic_rules *rules = &t->rules;

    *rules = (struct metadata_topic_rules){
        .compacts = topic_config_list_has(policy, "compact"),
        .compaction.segment_bytes = sized ? config_number(t, "segment.bytes") : COMPACTION_SEGMENT_BYTES,
        .compaction.dirty_ppm = (int64_t)(strtod(metadata_topic_config(t, "min.cleanable.dirty.ratio"), NULL) * 1e6),
        .once = once_rule(t),
        .schedule = schedule_rules(t),
        .deletes = topic_config_list_has(policy, "delete"),
        .hold = retention_hold(t),
        .tier = metadata_tier_rules(t),
        .without_backup = strcmp(metadata_topic_config(t, "backup.enable"), "false") == 0,
        .codec = config_codec(t),
        .codec_level = config_codec_level(t),
        .key_validation = config_validation(t, "schema.validation.key", "confluent.key.schema.validation"),
        .value_validation = config_validation(t, "schema.validation.value", "confluent.value.schema.validation"),
        .append_time = strcmp(metadata_topic_config(t, "message.timestamp.type"), "LogAppendTime") == 0,
    };
    copy_to_targets(t);
    rules->timestamp_before_max_ms = smaller(difference, rules->timestamp_before_max_ms);
    rules->timestamp_after_max_ms = smaller(difference, rules->timestamp_after_max_ms);
    if (!rules->deletes) {
        rules->retention_ms = -1;
        rules->retention_bytes = -1;
    }
}

struct metadata_topic_rules metadata_fsm_rules(const struct metadata_fsm *m, const struct metadata_topic *t)
{
    struct metadata_topic_rules rules = t->rules;
    rules.once.as_of = metadata_fsm_index(m);
    rules.once.partitions = rules.once.window_ms == 0 ? 0 : t->n_partitions;
    if (rules.tier.enabled) {
        rules.tier.bucket_id = tier_bucket_id(cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL),
                                              cluster_config_bucket_key(m).fingerprint);
    }
    if (t->restored_by != 0) {
        rules.follow_goal = restore_job_has_topic(m, t) ? FOLLOW_GOAL_COPY : FOLLOW_GOAL_OPEN;
    }
    if (metadata_fsm_version(m) < SCHEDULE_VERSION) { /* a mirror may have copied the configs */
        rules.schedule = (struct schedule_rules){0};
    }
    if (rules.schedule.enabled) {
        rules.schedule.partitions = t->n_partitions;
        rules.schedule.restoring = rules.follow_goal == FOLLOW_GOAL_COPY;
    }
    if (t->mirroring.state != MIRROR_NONE) {
        rules.follow_goal = topic_follows(&t->mirroring) ? FOLLOW_GOAL_COPY : FOLLOW_GOAL_OPEN;
    }
    if (t->mirroring.state == MIRROR_REVERSING) {
        rules.follow_goal = FOLLOW_GOAL_FENCE;
    }
    if (metadata_retention_follows_source(t)) {
        rules.retention_ms = -1;
        rules.retention_bytes = -1;
    }
    if (!rules.compacts || metadata_fsm_version(m) < COMPACTION_METADATA_VERSION) {
        rules.compaction = (struct compaction_rules){0};
    }
    if (metadata_fsm_version(m) < METADATA_RULES_VERSION) {
        rules.retention_ms = -1;
        rules.retention_bytes = -1;
        rules.append_time = false;
        rules.timestamp_before_max_ms = INT64_MAX;
        rules.timestamp_after_max_ms = INT64_MAX;
        rules.codec = -1;
    }
    return rules;
}
