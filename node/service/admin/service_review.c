#include "node/service/admin/service_review.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_backup.h"
#include "node/fsm/queue/queue.h"
#include "node/service/service_internal.h"
#include "proto/native/merge.h"

struct change {
    struct topic_change base;
    const struct metadata_fsm *m;
    const struct metadata_topic *before;
    const struct metadata_topic *after;
    const struct metadata_setting *defaults; /* changes of the cluster's configs */
    uint32_t n_defaults;
};

/* The value that @settings give to @key, or else @now. NULL: it is not set. */
static const char *changed(const struct metadata_setting *settings, uint32_t n, const char *key, const char *now)
{
    for (uint32_t i = n; i > 0; i--) { /* the last value of a key applies */
        if (strcmp(settings[i - 1].key, key) == 0) {
            return settings[i - 1].value[0] != '\0' ? settings[i - 1].value : NULL;
        }
    }
    return now;
}

static const char *value_of(const struct topic_change *base, const struct loss_key *k, bool after)
{
    const struct change *c = (const struct change *)base;
    const struct metadata_topic *t = after ? c->after : c->before;
    const char *own = metadata_topic_config_set(t, k->key);

    if (own != NULL) {
        return own;
    }
    const char *common = cluster_config_topic_default(c->m, k->key);
    return topic_config_inherit(t, k->key, changed(c->defaults, after ? c->n_defaults : 0, k->cluster_key, common));
}

static ChangeReview *kept_if(bool ok, ChangeReview *review)
{
    if (!ok) {
        message_free(review);
    }
    return ok ? review : NULL;
}

static ChangeReview *review_new(const struct metadata_setting *settings, uint32_t n)
{
    ChangeReview *review = message_new(&cairn__native__change_review__descriptor);
    bool ok = review != NULL;

    for (uint32_t i = 0; ok && i < n; i++) {
        ok = review_warn(review, warning_of_config(settings[i].key, settings[i].value));
    }
    return kept_if(ok, review);
}

ChangeReview *service_review_new_topic(const struct service_topic *t)
{
    ChangeReview *review = review_new(t->configs, t->n_configs);

    return kept_if(review != NULL && review_warn(review, warning_of_replicas(t->replication)), review);
}

/* The console switches retries on with the configs alone. False: out of memory. */
static bool warn_of_delivery(ChangeReview *review, const struct metadata_topic *before,
                             const struct metadata_topic *after)
{
    static const char key[] = "errors.deadletterqueue.group.enable";
    const char *value = metadata_topic_config_set(after, key);
    const char *suffix = strrchr(before->name, '.');
    char text[2 * ERRMSG_SIZE];

    if (value == NULL || strcmp(value, "true") != 0 || strcmp(metadata_topic_config(before, key), "true") == 0) {
        return true;
    }
    if (suffix == NULL || (strcmp(suffix, QUEUE_FAILED_SUFFIX) != 0 && strcmp(suffix, QUEUE_RETRY_SUFFIX) != 0)) {
        return true;
    }
    (void)snprintf(text, sizeof text,
                   "with retries on, the group \"%.*s\" gets all records of this topic, including the existing ones",
                   (int)(suffix - before->name), before->name);
    return review_warn(review, text);
}

/* A copy of @t with other configs, which it borrows. Its rules are still those of @t. */
static struct metadata_topic topic_with(const struct metadata_topic *t, const struct metadata_setting *changes,
                                        uint32_t n)
{
    struct metadata_topic after = *t;

    after.n_configs = 0;
    for (const struct loss_key *k = loss_keys; k->key != NULL; k++) {
        const char *value = changed(changes, n, k->key, metadata_topic_config_set(t, k->key));
        if (value != NULL && after.n_configs < METADATA_CONFIGS_MAX) {
            after.configs[after.n_configs++] =
                (struct metadata_setting){(char *)(uintptr_t)k->key, (char *)(uintptr_t)value};
        }
    }
    return after;
}

ChangeReview *service_review_topic(const struct service_topic *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_topic *before = metadata_fsm_topic(m, &t->topic_id);
    struct metadata_topic after = topic_with(before, t->configs, t->n_configs);
    struct change change = {{.value = value_of}, m, before, &after, NULL, 0};
    ChangeReview *review = review_new(t->configs, t->n_configs);

    review = kept_if(review != NULL && warn_of_delivery(review, before, &after), review);
    return kept_if(review != NULL && review_topic(review, before->name, &change.base), review);
}

/* Adds what @t loses through new defaults, as far as the caller may know it. Retention and compaction continue in
 * deleted topics, whose records nobody can count. */
static bool review_heir(ChangeReview *review, const struct service_config *c, const struct metadata_topic *t,
                        bool *some_hidden)
{
    struct change change = {{.value = value_of}, service_metadata(c->service), t, t, c->changes, c->n_changes};
    size_t n = review->n_losses;

    if (!review_topic(review, t->name, &change.base)) {
        return false;
    }
    if (review->n_losses == n) {
        return true;
    }
    bool is_visible = service_sees_topic(c->service, c->ctx, t->name);
    if (is_visible && t->deleted_ms == 0 && service_may(c->service, c->ctx, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, t->name)) {
        return true;
    }
    bool loses = review->losses[n]->deletes || review->losses[n]->compacts;
    message_free(review->losses[--review->n_losses]);
    *some_hidden |= loses && !is_visible;
    if (!loses || !is_visible) {
        return true;
    }
    ConfigLoss *loss =
        review_add(review, t->name, "", t->deleted_ms != 0 ? LOSS_UNKNOWN_DELETED : LOSS_UNKNOWN_CONFIGS);
    if (loss != NULL) {
        loss->even_if_empty = t->deleted_ms == 0; /* otherwise somebody has already agreed to lose its records */
    }
    return loss != NULL;
}

/* Whether the request changes a default that can lose something in topics. */
static bool may_lose(const struct service_config *c)
{
    for (uint32_t i = 0; i < c->n_changes; i++) {
        if (loss_rule_of(c->changes[i].key) != LOSS_NONE) {
            return true;
        }
    }
    return false;
}

static bool review_heirs(ChangeReview *review, const struct service_config *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    const struct list *lists[] = {metadata_fsm_topics(m), metadata_fsm_restorable_topics(m)};
    bool some_hidden = false;
    bool matters = may_lose(c);
    bool ok = true;

    for (size_t i = 0; matters && i < sizeof lists / sizeof lists[0]; i++) {
        list_for_each (pos, lists[i]) {
            ok = ok && review_heir(review, c, list_entry(pos, struct metadata_topic, link), &some_hidden);
        }
    }
    return ok && (!some_hidden || review_add(review, "", "", LOSS_UNKNOWN_HIDDEN) != NULL);
}

/* Whether any deleted topic is older than @retention_ms. @text gets the number of those that the caller may see. */
static bool count_purged(const struct service_config *c, int64_t retention_ms, char *text, size_t size)
{
    bool sees_all = service_may(c->service, c->ctx, ACL_DESCRIBE, ACL_TOPIC, ACL_EVERY);
    size_t visible = 0;
    size_t all = 0;

    list_for_each (pos, metadata_fsm_restorable_topics(service_metadata(c->service))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (service_wall_ms(c->service) - t->deleted_ms >= retention_ms) {
            all++;
            visible += service_sees_topic(c->service, c->ctx, t->name);
        }
    }
    (void)snprintf(text, size, " (%zu of them now%s)", visible,
                   sees_all && visible == all ? "" : ", plus any that ACLs hide from you");
    return all > 0;
}

static bool review_retention(ChangeReview *review, const struct service_config *c, enum cluster_config id)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    const struct topic_config_key *row = &cluster_config_rows[id].rule;
    const char *from = cluster_config_text(m, id);
    const char *set = changed(c->changes, c->n_changes, row->key, from);
    const char *to = set != NULL ? set : row->value_default;
    bool has_bucket = cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)[0] != '\0';
    const char *consequence = loss_of_cluster_config(row->key, from, to, has_bucket);
    char text[ERRMSG_SIZE];
    char count[80] = "";
    bool destructive = metadata_fsm_backup(m)->n_taken > 0;

    if (consequence == NULL) {
        return true;
    }
    if (id == CLUSTER_CONFIG_DELETED_TOPIC_RETENTION_MS) {
        destructive = count_purged(c, strtoll(to, NULL, 10), count, sizeof count);
    }
    (void)snprintf(text, sizeof text, "%s: %s changes from %s to %s%s", consequence, row->key, from, to, count);
    ConfigLoss *loss = review_add(review, "", text, "");
    if (loss != NULL) {
        loss->even_if_empty = destructive;
    }
    return loss != NULL;
}

ChangeReview *service_review_configs(const struct service_config *c)
{
    ChangeReview *review = review_new(c->changes, c->n_changes);

    return kept_if(review != NULL && review_retention(review, c, CLUSTER_CONFIG_BACKUP_RETENTION_MS) &&
                       review_retention(review, c, CLUSTER_CONFIG_DELETED_TOPIC_RETENTION_MS) &&
                       review_heirs(review, c),
                   review);
}

/* ---- changes that are not made ----------------------------------------------------------------------------------- */

bool service_reset_deletes(const struct metadata_topic *t, const struct metadata_setting *changes, uint32_t n,
                           const char *key)
{
    static char empty[] = "";
    struct metadata_topic before = topic_with(t, changes, n);
    struct metadata_topic after = topic_with(&before, &(struct metadata_setting){(char *)(uintptr_t)key, empty}, 1);
    struct change change = {{.value = value_of}, t->cluster, &before, &after, NULL, 0};

    return loss_deleting_key(&change.base) != NULL;
}

int service_check_protected_topic(struct service_topic *t, const struct metadata_topic *before)
{
    struct metadata_topic after = topic_with(before, t->configs, t->n_configs);
    struct change change = {{.value = value_of}, before->cluster, before, &after, NULL, 0};

    if (!before->rules.deletion_protected ||
        strcmp(metadata_topic_config(&after, "deletion.protection"), "true") != 0) {
        return 0;
    }
    const struct loss_key *k = loss_deleting_key(&change.base);
    if (k == NULL) {
        return 0;
    }
    (void)snprintf(t->text, sizeof t->text,
                   "topic \"%.100s\" is protected, and this change of %.32s would delete records: set "
                   "deletion.protection=false first",
                   before->name, k->key);
    return ERR_REFUSED;
}

int service_check_protected_heirs(struct service_config *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);

    if (!may_lose(c)) {
        return 0;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        struct change change = {{.value = value_of}, m, t, t, c->changes, c->n_changes};
        const struct loss_key *k = t->rules.deletion_protected ? loss_deleting_key(&change.base) : NULL;

        if (k != NULL) {
            (void)snprintf(c->text, sizeof c->text,
                           "this default would delete records of the protected topic \"%.100s\": first give it its own "
                           "%.32s, or set its deletion.protection=false",
                           service_sees_topic(c->service, c->ctx, t->name) ? t->name : "(hidden by ACLs)", k->key);
            return ERR_REFUSED;
        }
    }
    return 0;
}
