#include "proto/api/change_review.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/utf8.h"
#include "proto/native/merge.h"
#include "proto/record/record_batch.h"

#define UNDELETE_RETENTION "deleted.topic.retention.ms"
#define BACKUP_RETENTION "backup.retention.ms"
#define TEXT_SIZE 4096 /* a longer description is cut off */

const struct loss_key loss_keys[] = {
#define X(key, type, value, min, max, words, since, broker_key, target, loss, help)                                    \
    {key, (broker_key) != NULL ? (broker_key) : (key), value, LOSS_##loss},
#include "proto/base/topic_config.def"
#undef X
    {0},
};

static const struct loss_key *find(const char *key)
{
    const struct loss_key *k = loss_keys;

    while (k->key != NULL && strcmp(key, k->key) != 0 && strcmp(key, k->cluster_key) != 0) {
        k++;
    }
    return k;
}

enum loss_rule loss_rule_of(const char *key)
{
    return find(key)->rule;
}

bool loss_depends_on(const char *key)
{
    return loss_rule_of(key) != LOSS_NONE || strcmp(key, UNDELETE_RETENTION) == 0 || strcmp(key, BACKUP_RETENTION) == 0;
}

static const char *value_of(const struct topic_change *c, const struct loss_key *k, bool after)
{
    const char *value = c->value(c, k, after);

    if (value == NULL && strcmp(k->key, "segment.bytes") == 0) {
        return "1048576"; /* what compaction uses in place of Kafka's default */
    }
    return value != NULL ? value : k->value_default;
}

/* Whether each of the comma-separated @words is in @list. */
static bool has_all(const char *list, const char *words)
{
    for (const char *word = words + strspn(words, ","); *word != '\0'; word += strspn(word, ",")) {
        size_t size = strcspn(word, ",");
        const char *at = list;
        while (*at != '\0' && (strcspn(at, ",") != size || memcmp(at, word, size) != 0)) {
            at += strcspn(at, ",");
            at += strspn(at, ",");
        }
        if (*at == '\0') {
            return false;
        }
        word += size;
    }
    return true;
}

/* A negative number is no limit. */
static bool is_lower(const char *from, const char *to)
{
    long long before = strtoll(from, NULL, 10);
    long long after = strtoll(to, NULL, 10);

    return after >= 0 && (before < 0 || after < before);
}

/* Sets the flags of @loss that follow from the change of one config. Returns the consequence; NULL: there is none. */
static const char *judge(const struct topic_change *c, enum loss_rule rule, const char *from, const char *to,
                         ConfigLoss *loss)
{
    const char *policy = value_of(c, find("cleanup.policy"), true);
    bool had_ids = strcmp(value_of(c, find("once.by"), false), "none") != 0;
    bool deletes = false;
    bool compacts = false;
    bool sooner = false;
    bool discards_ids = false;

    switch (rule) {
    case LOSS_NONE:
        break;
    case LOSS_NEW_POLICY:
        deletes = has_all(to, "delete") && !has_all(from, "delete");
        compacts = has_all(to, "compact") && !has_all(from, "compact");
        break;
    case LOSS_RETAINS_LESS:
        deletes = has_all(policy, "delete") && is_lower(from, to);
        break;
    case LOSS_BY_TIMESTAMP:
        deletes = has_all(policy, "delete") && strcmp(to, "true") == 0 &&
                  strtoll(value_of(c, find("retention.ms"), true), NULL, 10) >= 0;
        break;
    case LOSS_FEWER_HOLDERS:
        deletes = has_all(policy, "delete") && !has_all(to, from);
        break;
    case LOSS_ENDS_HOLD:
        deletes = has_all(policy, "delete") && strcmp(from, "true") == 0;
        break;
    case LOSS_COMPACTS_MORE:
        compacts = has_all(policy, "compact") && is_lower(from, to);
        break;
    case LOSS_COMPACTS_SOONER:
        sooner = !c->ignores_sooner && has_all(policy, "compact") && strtod(to, NULL) < strtod(from, NULL);
        break;
    case LOSS_ENDS_TIERING:
        deletes = strcmp(from, "true") == 0;
        break;
    case LOSS_MOVES_KEYS:
        loss->even_if_empty = true;
        return "moves keys to other partitions";
    case LOSS_OTHER_IDS:
        discards_ids = had_ids;
        break;
    case LOSS_FEWER_IDS:
        discards_ids = had_ids && is_lower(from, to);
        break;
    }
    if (discards_ids) {
        loss->even_if_empty = true;
        return "discards deduplication ids";
    }
    loss->deletes |= deletes;
    loss->compacts |= compacts;
    loss->compacts_sooner |= sooner;
    return deletes || compacts || sooner ? "deletes records" : NULL;
}

const struct loss_key *loss_deleting_key(const struct topic_change *c)
{
    ConfigLoss loss = CAIRN__NATIVE__CONFIG_LOSS__INIT;

    for (const struct loss_key *k = loss_keys; k->key != NULL; k++) {
        if (k->rule != LOSS_NONE && strcmp(value_of(c, k, false), value_of(c, k, true)) != 0) {
            (void)judge(c, k->rule, value_of(c, k, false), value_of(c, k, true), &loss);
        }
        if (loss.deletes || loss.compacts) {
            return k;
        }
    }
    return NULL;
}

/* Adds an item like @model, with copies of the texts. */
static ConfigLoss *add(ChangeReview *review, ConfigLoss model, const char *topic, const char *text, const char *unknown)
{
    ConfigLoss *loss = message_add(review, "losses");

    if (loss == NULL) {
        return NULL;
    }
    *loss = model;
    loss->topic = strdup(topic);
    loss->text = strdup(text);
    loss->unknown = strdup(unknown);
    return loss->topic != NULL && loss->text != NULL && loss->unknown != NULL ? loss : NULL;
}

ConfigLoss *review_add(ChangeReview *review, const char *topic, const char *text, const char *unknown)
{
    ConfigLoss loss = CAIRN__NATIVE__CONFIG_LOSS__INIT;

    loss.even_if_empty = true;
    loss.retention_ms = -1;
    loss.retention_bytes = -1;
    return add(review, loss, topic, text, unknown);
}

bool review_topic(ChangeReview *review, const char *topic, const struct topic_change *c)
{
    ConfigLoss loss = CAIRN__NATIVE__CONFIG_LOSS__INIT;
    char text[TEXT_SIZE] = "";

    for (const struct loss_key *k = loss_keys; k->key != NULL; k++) {
        if (k->rule == LOSS_NONE) {
            continue;
        }
        const char *from = value_of(c, k, false);
        const char *to = value_of(c, k, true);
        const char *consequence = strcmp(from, to) != 0 ? judge(c, k->rule, from, to, &loss) : NULL;
        if (consequence != NULL) {
            size_t used = strlen(text);
            (void)snprintf(text + used, sizeof text - used, "%s%s: %s changes from %s to %s", used > 0 ? "; " : "",
                           consequence, k->key, from, to[0] != '\0' ? to : "none");
        }
    }
    if (text[0] == '\0') {
        return true;
    }
    bool expires = has_all(value_of(c, find("cleanup.policy"), true), "delete");
    loss.retention_ms = expires ? strtoll(value_of(c, find("retention.ms"), true), NULL, 10) : -1;
    loss.retention_bytes = expires ? strtoll(value_of(c, find("retention.bytes"), true), NULL, 10) : -1;
    loss.tiered = strcmp(value_of(c, find("remote.storage.enable"), true), "true") == 0;
    loss.by_timestamp = strcmp(value_of(c, find("retention.by.timestamp"), true), "true") == 0;
    return add(review, loss, topic, text, "") != NULL;
}

const char *loss_of_cluster_config(const char *key, const char *from, const char *to, bool has_bucket)
{
    if (strcmp(key, BACKUP_RETENTION) == 0 && has_bucket && is_lower(from, to)) {
        return "deletes older restore points";
    }
    return strcmp(key, UNDELETE_RETENTION) == 0 && is_lower(from, to) ? "purges deleted topics sooner" : NULL;
}

const char *warning_of_replicas(int64_t replicas)
{
    return replicas == 2
               ? "a partition with two replicas goes offline if either node fails. Three survive the loss of one"
               : NULL;
}

#define NO_EFFECT(key) "\"" key "\" is stored for Kafka's tools, but has no effect in Cairn"

/* For each row of loss_keys. NULL: the config has an effect. */
static const char *const unused_warnings[] = {
#define NUMBER(field) BY_NAME
#define FLAG(field) BY_NAME
#define BY_NAME(key) NULL
#define UNUSED(key) (NO_EFFECT(key))
#define X(key, type, value, min, max, words, since, broker_key, target, loss, help) target(key),
#include "proto/base/topic_config.def"
#undef X
    NULL,
};

static bool is_readable(const char *text)
{
    const uint8_t *end = (const uint8_t *)text + strlen(text);

    for (const uint8_t *at = (const uint8_t *)text; at < end;) {
        uint32_t code = 0;
        size_t size = utf8_decode(at, (size_t)(end - at), &code);

        if (size == 0 || utf8_is_control(code)) {
            return false;
        }
        at += size;
    }
    return true;
}

const char *warning_of_config(const char *key, const char *value)
{
    bool limits_batches = strcmp(key, "max.message.bytes") == 0 || strcmp(key, "message.max.bytes") == 0;
    const char *unused = unused_warnings[find(key) - loss_keys];

    if (unused != NULL && value[0] != '\0') {
        if (strcmp(key, "min.insync.replicas") == 0) { /* by itself, the warning would suggest that writes are unsafe */
            return NO_EFFECT("min.insync.replicas") ": every write waits for a majority of the replicas";
        }
        return unused;
    }
    if (limits_batches && strtoll(value, NULL, 10) > RECORD_BATCH_SIZE_MAX) {
        return "Cairn refuses batches above 16 MiB, even if max.message.bytes is higher";
    }
    if (strcmp(key, "cluster.name") == 0 && !is_readable(value)) { /* not an error, because 0.7.0 accepts it */
        return "cluster.name has a control character, which is shown as its number";
    }
    return strcmp(key, "default.replication.factor") == 0 ? warning_of_replicas(strtoll(value, NULL, 10)) : NULL;
}

bool review_warn(ChangeReview *review, const char *warning)
{
    if (warning == NULL) {
        return true;
    }
    char **warnings = (char **)realloc((void *)review->warnings, (review->n_warnings + 1) * sizeof *warnings);
    if (warnings == NULL) {
        return false;
    }
    review->warnings = warnings;
    warnings[review->n_warnings] = strdup(warning);
    return warnings[review->n_warnings++] != NULL;
}
