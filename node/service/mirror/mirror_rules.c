#include "node/service/mirror/mirror_rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/metadata/queue_rules.h"
#include "proto/record/record_batch.h"
#include "proto/schema/topic_regex.h"

#define SOURCE_TOPIC_CONFIG 1 /* Kafka's DYNAMIC_TOPIC_CONFIG */

static bool is(struct kafka_string s, const char *text)
{
    return kafka_string_equal(s, kafka_string(text));
}

static bool ends_with(struct kafka_string s, const char *suffix)
{
    size_t n = strlen(suffix);

    return s.length > (int32_t)n && memcmp(s.data + (size_t)s.length - n, suffix, n) == 0;
}

static void copy_text(char *out, size_t size, struct kafka_string s)
{
    snprintf(out, size, "%.*s", (int)MAX(s.length, 0), s.length > 0 ? s.data : "");
}

/* ---- topics ------------------------------------------------------------------------------------------------------ */

/* Kafka does not flag the topic of tiered storage as internal. */
static bool is_internal(const struct kafka_metadata_response_topic *t)
{
    return t->is_internal || is(t->name, METADATA_AUDIT_TOPIC) || is(t->name, "__remote_log_metadata");
}

/* Gives the topics that @pattern matches the @verdict. */
static int apply_pattern(const char *pattern, const char *names, uint32_t n, enum mirror_topic_verdict verdict,
                         enum mirror_topic_verdict *verdicts, bool *matched)
{
    uint8_t *bits = calloc(n / 8 + 1, 1);
    int rv = bits == NULL ? ERR_NOMEM : topic_regex_match(pattern, names, n, bits);

    *matched = false;
    for (uint32_t i = 0; rv == 0 && i < n; i++) {
        if ((bits[i / 8] >> i % 8 & 1) != 0) {
            verdicts[i] = verdict;
            *matched = true;
        }
    }
    free(bits);
    return rv;
}

int mirror_select_topics(const Cairn__Native__MirrorSpec *spec, const struct kafka_metadata_response *m,
                         enum mirror_topic_verdict *verdicts, bool *matched)
{
    uint32_t n = (uint32_t)MAX(m->topics_count, 0);
    size_t size = 1;
    char *names;
    bool any;
    int rv = 0;

    for (uint32_t i = 0; i < n; i++) {
        size += (size_t)MAX(m->topics[i].name.length, 0) + 1;
        verdicts[i] = MIRROR_TOPIC_NOT_SELECTED;
    }
    names = malloc(size);
    if (names == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0, at = 0; i < n; i++) {
        copy_text(names + at, size - at, m->topics[i].name);
        at += strlen(names + at) + 1;
    }
    for (size_t k = 0; rv == 0 && k < spec->n_topics; k++) {
        rv = apply_pattern(spec->topics[k], names, n, MIRROR_TOPIC_SELECTED, verdicts,
                           matched != NULL ? &matched[k] : &any);
    }
    for (size_t k = 0; rv == 0 && k < spec->n_excluded; k++) {
        rv = apply_pattern(spec->excluded[k], names, n, MIRROR_TOPIC_NOT_SELECTED, verdicts, &any);
    }
    for (uint32_t i = 0; i < n; i++) {
        if (verdicts[i] == MIRROR_TOPIC_SELECTED && is_internal(&m->topics[i])) {
            verdicts[i] = MIRROR_TOPIC_INTERNAL;
        }
    }
    free(names);
    return rv;
}

int mirror_select_groups(const Cairn__Native__MirrorSpec *spec, const char *const *names, uint32_t n, bool *selected)
{
    enum mirror_topic_verdict *verdicts = calloc((size_t)n + 1, sizeof *verdicts);
    size_t size = 1;
    bool any;

    for (uint32_t i = 0; i < n; i++) {
        size += strlen(names[i]) + 1;
    }
    char *joined = malloc(size);
    char *end = joined;
    int rv = joined == NULL || verdicts == NULL ? ERR_NOMEM : 0;
    for (uint32_t i = 0; rv == 0 && i < n; i++) {
        end = stpcpy(end, names[i]) + 1;
        verdicts[i] = spec->n_groups == 0 ? MIRROR_TOPIC_SELECTED : MIRROR_TOPIC_NOT_SELECTED;
    }
    for (size_t k = 0; rv == 0 && k < spec->n_groups; k++) {
        rv = apply_pattern(spec->groups[k], joined, n, MIRROR_TOPIC_SELECTED, verdicts, &any);
    }
    for (size_t k = 0; rv == 0 && k < spec->n_excluded_groups; k++) {
        rv = apply_pattern(spec->excluded_groups[k], joined, n, MIRROR_TOPIC_NOT_SELECTED, verdicts, &any);
    }
    for (uint32_t i = 0; rv == 0 && i < n; i++) {
        selected[i] = verdicts[i] == MIRROR_TOPIC_SELECTED;
    }
    free(joined);
    free(verdicts);
    return rv;
}

/* ---- configs ----------------------------------------------------------------------------------------------------- */

bool mirror_config_keeps_records(const char *key)
{
    return strcmp(key, "cleanup.policy") == 0 || strstr(key, "retention.") != NULL ||
           strncmp(key, "once.", strlen("once.")) == 0;
}

/* The nearest allowed number is closer to the source's behaviour than the default would be. */
static void clamp_number(struct mirror_config *c)
{
    const struct topic_config_key *k = topic_config_find(c->key);
    char *end;
    long long number = strtoll(c->value, &end, 10);

    if (k == NULL || (k->type != TOPIC_CONFIG_INT && k->type != TOPIC_CONFIG_LONG) || end == c->value || *end != '\0') {
        return;
    }
    long long nearest = MIN(MAX(number, k->min), k->max);
    if (nearest != number) {
        snprintf(c->value, sizeof c->value, "%lld", nearest);
        snprintf(c->why, sizeof c->why, "not copied exactly: %.64s=%lld. This cluster uses its %s, %lld", c->key,
                 number, number > nearest ? "maximum" : "minimum", nearest);
    }
}

enum mirror_config_verdict mirror_judge_config(const struct kafka_describe_configs_response_config *config,
                                               struct mirror_config *out)
{
    char why[ERRMSG_SIZE];

    copy_text(out->key, sizeof out->key, config->name);
    copy_text(out->value, sizeof out->value, config->value);
    out->set_for_topic = config->config_source == SOURCE_TOPIC_CONFIG;
    out->why[0] = '\0';
    /* Lists of throttled replicas name the source's brokers. */
    if (config->value.length < 0 || ends_with(config->name, ".replication.throttled.replicas") ||
        (topic_config_find(out->key) == NULL && !out->set_for_topic)) {
        return MIRROR_CONFIG_IGNORED;
    }
    metadata_tidy_config(out->key, out->value);
    /* Each cluster has its own bucket and disks, so it decides for itself what is tiered. */
    if (strcmp(out->key, "remote.storage.enable") == 0 && strcmp(out->value, "true") == 0) {
        snprintf(out->why, sizeof out->why,
                 "not copied: remote.storage.enable=true. All records stay on the disks unless you set it here too");
        return MIRROR_CONFIG_REFUSED;
    }
    if (topic_config_find(out->key) != NULL &&
        (strncmp(out->key, "remote.", strlen("remote.")) == 0 || strncmp(out->key, "local.", strlen("local.")) == 0)) {
        return MIRROR_CONFIG_IGNORED;
    }
    if (out->value[0] == '\0') {
        snprintf(out->value, sizeof out->value, "%s", topic_config_from_kafka(out->key, ""));
    }
    clamp_number(out);
    if (metadata_check_config(out->key, out->value, why) != 0) {
        snprintf(out->why, sizeof out->why, "not copied: %.240s", why);
        return MIRROR_CONFIG_REFUSED;
    }
    return MIRROR_CONFIG_COPIED;
}
