#include "node/service/admin/service_config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/queue_rules.h"
#include "node/service/admin/admin_internal.h"
#include "node/service/admin/config_change.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/admin/service_review.h"
#include "node/service/service_internal.h"
#include "node/service/admin/service_lockout.h"
#include "node/service/keyring/service_keyring.h"
#include "proto/bucket/key_text.h"
#include "proto/tls/tls_name.h"

#define READ_TIMEOUT_MS 2000u /* longest wait for current values */

static void finish(struct service_config *c, int error)
{
    key_text_hide(c->text);
    c->error = error;
    c->done(c);
}

static int veto_group(struct service_config *c, const struct metadata_setting *change, const char *group)
{
    const struct metadata_fsm *m = service_metadata(c->service);

    if (change->value[0] == '\0' || cluster_config_has_room(m) ||
        cluster_config_named(m, cluster_config_find(change->key, NULL), group) != NULL) {
        return 0;
    }
    snprintf(c->text, sizeof c->text, "%u configs are set already: reset those of groups that are gone",
             cluster_config_count(m));
    return ERR_INVALID_CONFIG;
}

static bool has_listener(const struct service *s, const char *name)
{
    const struct metadata_fsm *m = service_metadata(s);
    bool found = strcmp(name, "http") == 0; /* the metadata does not say which nodes have this port */

    for (unsigned i = 0; i < PORT_PEERS && !found; i++) { /* this node may not have registered its own yet */
        const char *own = cluster_port(service_cluster(s), i)->name;
        found = own != NULL && strcmp(own, name) == 0;
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(m) && !found; i++) {
        found = metadata_node_listener(metadata_fsm_node_at(m, i), name) != NULL;
    }
    return found;
}

static int veto_listener(struct service_config *c, const struct metadata_setting *change, const char *name)
{
    if (change->value[0] == '\0' || c->force || has_listener(c->service, name)) {
        return 0;
    }
    snprintf(c->text, sizeof c->text,
             "no node has a listener \"%.64s\". Correct the name, or use --force for one that you will add", name);
    return ERR_INVALID_CONFIG;
}

/* Nodes write or read dead letters with their own rights. So whoever chooses the topic must have that right. */
static int veto_dead_topic(struct service_config *c, enum acl_operation operation, const char *topic)
{
    int rv = service_has_right(c->service, c->ctx, ACL_ALTER_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME)
                 ? 0
                 : service_authorize_as(c->service, c->ctx, operation, ACL_TOPIC, topic);

    if (rv != 0) {
        snprintf(c->text, sizeof c->text, "this needs permission to %s topic %.200s",
                 operation == ACL_WRITE ? "write to" : "read", topic);
    }
    return rv;
}

/* Whether config @id of @group has a value after this request. */
static bool will_be_set(const struct service_config *c, enum cluster_config id, const char *group)
{
    bool set = cluster_config_named(service_metadata(c->service), id, group) != NULL;

    for (uint32_t i = 0; i < c->n_changes; i++) {
        char name[CLUSTER_CONFIG_KEY_SIZE];
        if (cluster_config_find(c->changes[i].key, name) == id && strcmp(name, group) == 0) {
            set = c->changes[i].value[0] != '\0';
        }
    }
    return set;
}

/* Whether @change switches retries on for a group that had them off. @group gets its name. */
static bool enables_retries(const struct service_config *c, const struct metadata_setting *change,
                            char group[CLUSTER_CONFIG_KEY_SIZE])
{
    const char *before;

    if (cluster_config_find(change->key, group) != CLUSTER_CONFIG_QUEUE_RETRIES || strcmp(change->value, "true") != 0) {
        return false;
    }
    before = cluster_config_named(service_metadata(c->service), CLUSTER_CONFIG_QUEUE_RETRIES, group);
    return before == NULL || strcmp(before, "true") != 0;
}

static int veto_queue(struct service_config *c, enum cluster_config id, const struct metadata_setting *change,
                      const char *group)
{
    char name[CLUSTER_CONFIG_KEY_SIZE];
    int rv = queue_config_check(service_metadata(c->service), id, group, change->value, c->text);

    if (rv == 0 && id == CLUSTER_CONFIG_QUEUE_DEAD_TOPIC) {
        rv = veto_dead_topic(c, ACL_WRITE, change->value);
    }
    for (const char *list = change->value; rv == 0 && id == CLUSTER_CONFIG_QUEUE_EXTERNAL && queue_next_name(&list, name);) {
        rv = veto_dead_topic(c, ACL_READ, name);
    }
    /* A share group that names its topic for dead letters needs none of its own name. */
    if (rv == 0 && enables_retries(c, change, name) && !will_be_set(c, CLUSTER_CONFIG_QUEUE_DEAD_TOPIC, group)) {
        rv = queue_check_retry_names(group, c->text);
    }
    return rv != 0 ? rv : veto_group(c, change, group);
}

/* The number of coordinators decides where each group is stored, so it never changes. */
static int veto_coordinators(struct service_config *c, const char *value)
{
    const struct metadata_topic *t = metadata_fsm_coordinators(service_metadata(c->service));

    if (t == NULL || value[0] == '\0' || strtol(value, NULL, 10) == (long)t->n_partitions) {
        return 0;
    }
    snprintf(c->text, sizeof c->text,
             "offsets.topic.num.partitions: the cluster already has %u coordinators; set it before the first consumer "
             "group or transaction",
             t->n_partitions);
    return ERR_INVALID_CONFIG;
}

static int veto_bucket_key(struct service_config *c, const char *value)
{
    const char *problem = NULL;

    if (key_text_has_key(value)) {
        problem = "bucket.key is the name of a key, and this is the key itself. Keep that only in bucket.keys.file";
    } else if (value[0] != '\0' && !key_name_is_valid(value)) {
        problem = "bucket.key is the name of a key in bucket.keys.file, and " KEY_NAME_RULE;
    } else if (value[0] == '\0' && !c->force &&
               cluster_config_bucket_key(service_metadata(c->service)).fingerprint != 0) {
        problem = "without bucket.key, the cluster uploads its records in plaintext. If you want that, use --force";
    } else {
        return 0;
    }
    snprintf(c->text, sizeof c->text, "%s", problem);
    return ERR_INVALID_CONFIG;
}

static int veto_kms_key(struct service_config *c, const char *value)
{
    if (!key_text_has_key(value) || strchr(value, '=') == NULL) { /* no alias has base64's padding */
        return 0;
    }
    snprintf(c->text, sizeof c->text,
             "bucket.sse.kms.key.id names a key in AWS KMS. A key of \"cairnd key new\" belongs in bucket.keys.file");
    return ERR_INVALID_CONFIG;
}

static int veto_node_ids(struct service_config *c, const char *value)
{
    if (value[strspn(value, "0123456789,")] == '\0') {
        return 0;
    }
    snprintf(c->text, sizeof c->text, "join.allowed.nodes is a list of node ids without spaces, such as 4,5");
    return ERR_INVALID_CONFIG;
}

/* Refuses a value that its row allows, but that does not fit the cluster as it is now. Returns 0, or an error with
 * c->text. */
static int veto(struct service_config *c, const struct metadata_setting *change)
{
    char name[CLUSTER_CONFIG_KEY_SIZE];
    enum cluster_config id = cluster_config_find(change->key, name);

    if (queue_is_config(id) && change->value[0] != '\0') {
        return veto_queue(c, id, change, name);
    }
    switch (id) {
    case CLUSTER_CONFIG_TLS_PRINCIPAL_RULES:
        return change->value[0] != '\0' ? tls_rules_check(change->value, c->text) : 0;
    case CLUSTER_CONFIG_LISTENER_TLS:
    case CLUSTER_CONFIG_LISTENER_AUTHENTICATION:
    case CLUSTER_CONFIG_LISTENER_AUTHORIZATION:
        return veto_listener(c, change, name);
    case CLUSTER_CONFIG_GROUP_SESSION_MS:
    case CLUSTER_CONFIG_GROUP_HEARTBEAT_MS:
    case CLUSTER_CONFIG_STREAMS_SESSION_MS:
    case CLUSTER_CONFIG_STREAMS_HEARTBEAT_MS:
    case CLUSTER_CONFIG_STREAMS_STANDBYS:
    case CLUSTER_CONFIG_STREAMS_DELAY_MS:
    case CLUSTER_CONFIG_STREAMS_OFFSETS_MS:
    case CLUSTER_CONFIG_STREAMS_ASSIGNOR:
        return veto_group(c, change, name);
    case CLUSTER_CONFIG_JOIN_ALLOWED_NODES:
        return veto_node_ids(c, change->value);
    case CLUSTER_CONFIG_BUCKET_KEY:
        return veto_bucket_key(c, change->value);
    case CLUSTER_CONFIG_BUCKET_KMS_KEY_ID:
        return veto_kms_key(c, change->value);
    case CLUSTER_CONFIG_OFFSETS_PARTITIONS:
        return veto_coordinators(c, change->value);
    default:
        if (id < CLUSTER_CONFIGS && cluster_config_rows[id].topic_key != NULL) {
            return mirror_check_new_default(service_metadata(c->service), cluster_config_rows[id].topic_key,
                                            change->value, c->text);
        }
        return cluster_config_has_no_effect(id) ? veto_group(c, change, name) : 0;
    }
}

static void stored(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_config *c = container_of(proposal, struct service_config, proposal);

    list_remove(&c->changing.link);
    config_change_audit(c->service, c->ctx, c->note, error);
    snprintf(c->text, sizeof c->text, "%s", reply != NULL ? reply->text : "");
    finish(c, error);
}

/* A group that gets retries reads committed records, unless it says otherwise. That is stored as a config, and is no
 * default, so groups that have had retries without it stay as they are. Returns whether @key has got the config's key.
 */
static bool implies_read_committed(const struct service_config *c, const struct metadata_setting *change,
                                   char key[CLUSTER_CONFIG_KEY_SIZE])
{
    char group[CLUSTER_CONFIG_KEY_SIZE];

    if (!enables_retries(c, change, group) || will_be_set(c, CLUSTER_CONFIG_QUEUE_ISOLATION, group)) {
        return false;
    }
    snprintf(key, CLUSTER_CONFIG_KEY_SIZE, "group.%.*s.share.isolation.level", QUEUE_NAME_SIZE - 1, group);
    return true;
}

static void propose(struct service_config *c)
{
    static char read_committed[] = "read_committed";
    static char fingerprint[] = "bucket.key.fingerprint";
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs body = CAIRN__COMMAND__SET_CONFIGS__INIT;
    struct metadata_setting changes[2 * SERVICE_CONFIG_CHANGES_MAX];
    Cairn__Command__Setting settings[2 * SERVICE_CONFIG_CHANGES_MAX];
    Cairn__Command__Setting *pointers[2 * SERVICE_CONFIG_CHANGES_MAX];
    char keys[SERVICE_CONFIG_CHANGES_MAX][CLUSTER_CONFIG_KEY_SIZE];
    Cairn__Command__DeletionDelay delay;
    uint32_t n = c->n_changes;

    for (uint32_t i = 0; i < c->n_changes; i++) {
        changes[i] = c->changes[i];
        if (implies_read_committed(c, &c->changes[i], keys[i])) {
            changes[n++] = (struct metadata_setting){keys[i], read_committed};
        } else if (cluster_config_find(c->changes[i].key, NULL) == CLUSTER_CONFIG_BUCKET_KEY) {
            changes[n++] = (struct metadata_setting){fingerprint, c->bucket.fingerprint};
        }
    }
    c->note = config_change_note(c->service, NULL, changes, n);
    if (c->note == NULL) {
        finish(c, ERR_NOMEM);
        return;
    }
    if (!c->confirmed) {
        config_change_delay(c->service, &command, &delay);
    }
    for (uint32_t i = 0; i < n; i++) {
        cairn__command__setting__init(&settings[i]);
        settings[i].key = changes[i].key;
        settings[i].value = changes[i].value;
        pointers[i] = &settings[i];
    }
    body.set = pointers;
    body.n_set = n;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &body;
    c->proposal.done = stored;
    c->proposal.timeout_ms = c->timeout_ms;
    service_propose_change(c->service, &c->changing, &command, &c->proposal);
}

static void bucket_checked(struct service_bucket_check *check, int error)
{
    struct service_config *c = container_of(check, struct service_config, bucket);

    if (error != 0 || c->validate_only) {
        finish(c, error);
        return;
    }
    propose(c);
}

/* The fingerprint follows bucket.key. A request may still state it, so that a list of all configs can be set again. */
static int veto_fingerprint(struct service_config *c)
{
    const char *expected = cluster_config_text(service_metadata(c->service), CLUSTER_CONFIG_BUCKET_KEY_FINGERPRINT);

    for (uint32_t i = 0; i < c->n_changes; i++) {
        if (cluster_config_find(c->changes[i].key, NULL) == CLUSTER_CONFIG_BUCKET_KEY) {
            expected = c->bucket.fingerprint;
        }
    }
    for (uint32_t i = 0; i < c->n_changes; i++) {
        if (cluster_config_find(c->changes[i].key, NULL) == CLUSTER_CONFIG_BUCKET_KEY_FINGERPRINT &&
            strcmp(c->changes[i].value, expected) != 0) {
            snprintf(c->text, sizeof c->text,
                     "bucket.key.fingerprint cannot be chosen: for this bucket.key it is \"%.16s\"",
                     expected);
            return ERR_INVALID_CONFIG;
        }
    }
    return 0;
}

static bool changes_config(const struct service_config *c, enum cluster_config id)
{
    for (uint32_t i = 0; i < c->n_changes; i++) {
        if (cluster_config_find(c->changes[i].key, NULL) == id) {
            return true;
        }
    }
    return false;
}

/* A keyring shows that encryption is wanted. Resetting bucket.key with force says otherwise, and that is stored. */
static int settle_plaintext(struct service_config *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    bool names_key = changes_config(c, CLUSTER_CONFIG_BUCKET_KEY);
    bool was_chosen =
        strcmp(cluster_config_text(m, CLUSTER_CONFIG_BUCKET_KEY_FINGERPRINT), KEYRING_PLAINTEXT_CHOSEN) == 0;

    if (cluster_config_after(m, CLUSTER_CONFIG_BUCKET_KEY, c->changes, c->n_changes)[0] != '\0') {
        return 0;
    }
    if (was_chosen || (names_key && c->force)) {
        snprintf(c->bucket.fingerprint, sizeof c->bucket.fingerprint, KEYRING_PLAINTEXT_CHOSEN);
    } else if (service_has_keyring(c->service) && changes_config(c, CLUSTER_CONFIG_BUCKET_URL) &&
               cluster_config_after(m, CLUSTER_CONFIG_BUCKET_URL, c->changes, c->n_changes)[0] != '\0') {
        snprintf(c->text, sizeof c->text,
                 "node %u has a keyring, but no key was chosen. Add bucket.key=NAME; or, to upload records in "
                 "plaintext, add \"bucket.key= --force\"",
                 service_self(c->service));
        return ERR_INVALID_CONFIG;
    }
    return 0;
}

static void key_checked(struct service_bucket_check *check, int error)
{
    struct service_config *c = container_of(check, struct service_config, bucket);

    if (error == 0) {
        error = settle_plaintext(c);
    }
    if (error == 0) {
        error = veto_fingerprint(c);
    }
    if (error != 0) {
        finish(c, error);
        return;
    }
    check->done = bucket_checked;
    service_check_bucket(c->service, check);
}

static void checked(struct service_config *c, int error)
{
    if (error != 0) {
        finish(c, error);
        return;
    }
    c->bucket = (struct service_bucket_check){.changes = c->changes,
                                              .n_changes = c->n_changes,
                                              .only_syntax = c->validate_only,
                                              .force = c->force,
                                              .text = c->text,
                                              .done = key_checked};
    service_check_key(c->service, &c->bucket);
}

static void counted(void *data, int error, Cairn__Native__NodeCensus **nodes, uint32_t n)
{
    struct service_config *c = data;

    checked(c, error != 0 ? error : lockout_judge(c, nodes, n));
}

static void current(struct cluster_barrier *barrier, int error)
{
    struct service_config *c = container_of(barrier, struct service_config, barrier);

    if (c->n_changes == 0) {
        c->stale = error != 0;
        finish(c, 0);
        return;
    }
    snprintf(c->text, sizeof c->text, "%s", error != 0 ? SERVICE_NO_QUORUM : "");
    for (uint32_t i = 0; i < c->n_changes && error == 0; i++) {
        error = cluster_config_check(service_metadata(c->service), c->changes[i].key, c->changes[i].value, c->text);
        error = error != 0 ? error : veto(c, &c->changes[i]);
    }
    if (error == 0) {
        error = cluster_config_check_together(service_metadata(c->service), c->changes, c->n_changes, c->text);
    }
    if (error == 0) {
        error = service_check_protected_heirs(c);
    }
    if (error == 0 && lockout_possible(c)) {
        service_census(c->service, 0, c->changes, c->n_changes, counted, c);
        return;
    }
    checked(c, error);
}

void service_config(struct service *s, const struct service_context *ctx, struct service_config *c)
{
    service_enter(ctx);
    assert(c->n_changes <= SERVICE_CONFIG_CHANGES_MAX);
    c->service = s;
    c->proposal.user = ctx->who->principal;
    c->changing.who = ctx->who;
    c->ctx = ctx;
    c->barrier.done = current;
    c->barrier.timeout_ms = c->n_changes > 0 ? c->timeout_ms : READ_TIMEOUT_MS;
    cluster_barrier(service_cluster(s), &c->barrier);
}

void service_set_topic_defaults(struct service *s, uint32_t partitions, uint32_t replication, bool auto_create)
{
    snprintf(s->admin->default_partitions, sizeof s->admin->default_partitions, "%u", partitions);
    snprintf(s->admin->default_replication, sizeof s->admin->default_replication, "%u", replication);
    s->admin->auto_create = auto_create;
}

const char *service_config_inherited(const struct service *s, enum cluster_config id)
{
    if (cluster_config_general(id) != CLUSTER_CONFIGS) {
        return cluster_config_default(service_metadata(s), id);
    }
    switch (id) {
    case CLUSTER_CONFIG_NUM_PARTITIONS:
        return s->admin->default_partitions;
    case CLUSTER_CONFIG_REPLICATION_FACTOR:
        return s->admin->default_replication;
    case CLUSTER_CONFIG_AUTO_CREATE:
        return s->admin->auto_create ? "true" : "false";
    default:
        return "";
    }
}
