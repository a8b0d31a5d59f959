/* The configs of the whole cluster. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "node/native/native_internal.h"
#include "node/service/access/rule_warnings.h"
#include "node/service/admin/service_review.h"
#include "node/service/service_guard.h"
#include "proto/base/units.h"
#include "proto/native/merge.h"

#define TIMEOUT_MS 10000u /* if the client names none */
#define GROUP_PREFIX "group."
#define OWNER_PREFIX "managed.by."
#define SAVED_SUFFIX ":saved"

struct config_request {
    struct native_request request;
    struct service_config config;
    bool only_groups; /* the client has no right on the cluster's own configs */
    struct metadata_setting changes[SERVICE_CONFIG_CHANGES_MAX];
};

struct listed {
    Cairn__Native__ClusterConfig config; /* first */
    enum cluster_config id;
};

/* ---- rights ---- */

static bool begins(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* "cairn group retries GROUP off" saves three configs of GROUP as those of GROUP:saved. They still belong to GROUP. */
static void remove_saved_suffix(enum cluster_config id, char *group)
{
    char *suffix = strrchr(group, ':');

    if (suffix != NULL && strcmp(suffix, SAVED_SUFFIX) == 0 &&
        (id == CLUSTER_CONFIG_QUEUE_ATTEMPTS || id == CLUSTER_CONFIG_QUEUE_BACKOFF_MS ||
         id == CLUSTER_CONFIG_QUEUE_BACKOFF_MAX_MS)) {
        *suffix = '\0';
    }
}

/* Whether @key is a config of a group, or the record of the "cairn apply" that owns one. @group may be NULL. */
static bool is_of_group(const char *key, char group[CLUSTER_CONFIG_KEY_SIZE])
{
    enum cluster_config id = cluster_config_find(begins(key, OWNER_PREFIX) ? key + strlen(OWNER_PREFIX) : key, group);

    if (group != NULL) {
        remove_saved_suffix(id, group);
    }
    return id < CLUSTER_CONFIGS && begins(cluster_config_rows[id].rule.key, GROUP_PREFIX "*.");
}

static bool concerns_only_groups(const Cairn__Native__ClusterConfigRequest *m)
{
    for (size_t i = 0; i < m->n_changes; i++) {
        if (!is_of_group(m->changes[i]->key, NULL)) {
            return false;
        }
    }
    bool is_whole_key = cluster_config_find(m->wanted, NULL) < CLUSTER_CONFIGS;
    return m->n_changes > 0 || (is_whole_key ? is_of_group(m->wanted, NULL) : begins(m->wanted, GROUP_PREFIX));
}

/* A right on the cluster covers all configs. As in Kafka's API, a right on a group covers those of the group. */
static int authorize(struct service *s, struct config_request *r, const Cairn__Native__ClusterConfigRequest *m,
                     char *text)
{
    const struct service_context *ctx = &r->request.ctx;
    enum acl_operation operation = ctx->call->cluster;
    char group[CLUSTER_CONFIG_KEY_SIZE] = "";
    bool by_group = concerns_only_groups(m) && !service_has_right(s, ctx, operation, ACL_CLUSTER, ACL_CLUSTER_NAME);
    int rv = 0;

    if (!by_group || (m->n_changes == 0 && !service_may_some(s, ctx, operation, ACL_GROUP))) {
        (void)snprintf(text, ERRMSG_SIZE, "user %.100s is not authorized for \"%s\" on the cluster", ctx->who->principal,
                       acl_operation_name(operation));
        return service_authorize(s, ctx, ACL_CLUSTER, ACL_CLUSTER_NAME);
    }
    r->only_groups = !service_may(s, ctx, ACL_DESCRIBE_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME);
    for (size_t i = 0; rv == 0 && i < MAX(m->n_changes, 1); i++) {
        if (is_of_group(m->n_changes > 0 ? m->changes[i]->key : m->wanted, group)) {
            rv = service_authorize(s, ctx, ACL_GROUP, group);
        }
    }
    (void)snprintf(text, ERRMSG_SIZE, "user %.100s is not authorized for \"%s\" on the cluster, or on group \"%.60s\"",
                   ctx->who->principal, acl_operation_name(operation), group);
    return rv == ERR_GROUP_FORBIDDEN ? ERR_FORBIDDEN : rv;
}

/* ---- the list ---- */

/* @set NULL: the row with its default. */
static void describe(const struct metadata_fsm *m, struct listed *listed, enum cluster_config id,
                     const struct metadata_setting *set)
{
    const struct cluster_config_row *row = &cluster_config_rows[id];
    Cairn__Native__ClusterConfig *out = &listed->config;

    listed->id = id;
    cairn__native__cluster_config__init(out);
    out->value_default = (char *)(uintptr_t)(row->rule.value_default[0] != '\0' ? cluster_config_default(m, id) : "");
    out->help = (char *)(uintptr_t)row->help;
    out->is_set = set != NULL;
    out->key = set != NULL ? set->key : (char *)(uintptr_t)row->rule.key;
    out->value = set != NULL ? set->value : out->value_default;
}

/* Rights on groups show their configs, and the defaults that apply to them. */
static bool is_visible(const struct config_request *r, const struct listed *l)
{
    char group[CLUSTER_CONFIG_KEY_SIZE];

    if (!r->only_groups || l->id == CLUSTER_CONFIG_DEAD_PREFIX) {
        return true;
    }
    return is_of_group(l->config.key, group) &&
           (!l->config.is_set || service_may(r->config.service, &r->request.ctx, ACL_DESCRIBE_CONFIGS, ACL_GROUP, group));
}

static int by_key(const void *a, const void *b)
{
    return strcmp((*(Cairn__Native__ClusterConfig *const *)a)->key, (*(Cairn__Native__ClusterConfig *const *)b)->key);
}

/* Fills @listed, and @sorted with pointers to those that the client may see. Returns their number. */
static size_t list_configs(const struct config_request *r, struct listed *listed, Cairn__Native__ClusterConfig **sorted)
{
    const struct metadata_fsm *m = service_metadata(r->config.service);
    size_t n = 0;

    for (enum cluster_config id = 0; id < CLUSTER_CONFIGS; id++) {
        describe(m, &listed[n++], id, NULL);
    }
    cluster_config_for_each (set, m) {
        char name[CLUSTER_CONFIG_KEY_SIZE];
        enum cluster_config id = cluster_config_find(set->key, name);
        if (id < CLUSTER_CONFIGS) {
            describe(m, &listed[name[0] == '\0' ? id : n++], id, set);
        }
    }
    Cairn__Native__ClusterConfig *authorization = &listed[CLUSTER_CONFIG_AUTHORIZATION].config;
    if (!authorization->is_set) { /* its default depends on the logins */
        authorization->value = (char *)(uintptr_t)guard_policy(r->config.service, "").authorization;
        authorization->value_default = authorization->value;
    }
    size_t n_visible = 0;
    for (size_t i = 0; i < n; i++) {
        listed[i].config.inherited = (char *)(uintptr_t)service_config_inherited(r->config.service, listed[i].id);
        if (is_visible(r, &listed[i])) {
            sorted[n_visible++] = &listed[i].config;
        }
    }
    qsort((void *)sorted, n_visible, sizeof(Cairn__Native__ClusterConfig *), by_key);
    return n_visible;
}

/* The help would be most of a long list, so it is sent once for each row. */
static void omit_repeated_help(Cairn__Native__ClusterConfigResponse *response)
{
    uint32_t first[CLUSTER_CONFIGS] = {0};

    for (uint32_t i = 0; i < response->n_configs; i++) {
        struct listed *l = container_of(response->configs[i], struct listed, config);
        l->config.like = first[l->id];
        if (l->config.like != 0) {
            l->config.help = NULL;
            l->config.value_default = NULL;
        } else {
            first[l->id] = i + 1;
        }
    }
}

static void answer_list(struct config_request *r, Cairn__Native__ClusterConfigResponse *response)
{
    const struct metadata_fsm *m = service_metadata(r->config.service);
    size_t room = CLUSTER_CONFIGS + (size_t)cluster_config_count(m);
    struct listed *listed = calloc(room, sizeof *listed);

    response->configs = calloc(room, sizeof(Cairn__Native__ClusterConfig *));
    if (listed == NULL || response->configs == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
    } else {
        response->n_configs = list_configs(r, listed, response->configs);
        if (r->request.long_answer) {
            omit_repeated_help(response);
        }
        native_answer(&r->request, 0, &response->base, NULL);
    }
    free(response->configs);
    free(listed);
}

/* The change may have been made, so a lack of memory only loses the warning. */
static void add_warning(Cairn__Native__ClusterConfigResponse *response, const char *warning)
{
    if (response->review == NULL) {
        response->review = message_new(&cairn__native__change_review__descriptor);
    }
    if (response->review != NULL && !review_warn(response->review, warning)) {
        message_free(response->review);
        response->review = NULL;
    }
}

static void warn_without_effect(const struct service_config *c, Cairn__Native__ClusterConfigResponse *response)
{
    struct not_enforced found;
    char text[2 * ERRMSG_SIZE];

    if (rules_lack_logins(c->service, c->changes, c->n_changes, &found)) {
        add_warning(response, found.warning);
    }
    for (uint32_t i = 0; i < c->n_changes; i++) {
        enum cluster_config id = cluster_config_find(c->changes[i].key, NULL);
        if (cluster_config_has_no_effect(id) && c->changes[i].value[0] != '\0') {
            (void)snprintf(text, sizeof text, "%s is stored for Kafka's tools. %s", c->changes[i].key,
                           cluster_config_rows[id].help);
            add_warning(response, text);
        }
    }
}

static void configured(struct service_config *c)
{
    struct config_request *r = container_of(c, struct config_request, config);
    Cairn__Native__ClusterConfigResponse response = CAIRN__NATIVE__CLUSTER_CONFIG_RESPONSE__INIT;

    response.stale = c->stale;
    if (c->error == 0 && c->validate_only && r->request.long_answer) { /* the review may name every topic */
        response.review = service_review_configs(c);
        c->error = response.review != NULL ? 0 : ERR_NOMEM;
    }
    /* The HTTP API asks for long answers, and would show a review instead of the result of a change. */
    if (c->error == 0 && c->n_changes > 0 && (c->validate_only || !r->request.long_answer)) {
        warn_without_effect(c, &response);
    }
    if (c->error != 0) {
        native_fail(&r->request, c->error, c->text);
    } else if (c->n_changes > 0 && cluster_config_count(service_metadata(c->service)) > CLUSTER_CONFIG_OLD_SET_MAX) {
        native_answer(&r->request, 0, &response.base, NULL);
    } else {
        answer_list(r, &response);
    }
    message_free(response.review);
}

bool native_expand_units(Cairn__Native__KeyValue *const *configs, size_t n)
{
    char number[UNITS_NUMBER_SIZE];

    for (size_t i = 0; i < n; i++) {
        if (units_setting(configs[i]->key, configs[i]->value, number)) {
            char *value = strdup(number);
            if (value == NULL) {
                return false;
            }
            free(configs[i]->value);
            configs[i]->value = value;
        }
    }
    return true;
}

/* A mute for "2h" is stored as the time at which it ends. False: out of memory. */
static bool expand_mutes(const struct service *s, Cairn__Native__KeyValue *const *configs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        char end[sizeof "2027-03-01T06:00:00Z"];
        struct tm utc;
        int64_t ms;

        if (cluster_config_find(configs[i]->key, NULL) != CLUSTER_CONFIG_GROUP_LAG_MUTED ||
            !units_duration(configs[i]->value, 0, &ms)) {
            continue;
        }
        time_t end_s = service_wall_ms(s) / 1000 + ms / 1000 + 1;
        if (gmtime_r(&end_s, &utc) == NULL || strftime(end, sizeof end, "%Y-%m-%dT%H:%M:%SZ", &utc) == 0) {
            continue; /* it is too long, and will be refused */
        }
        char *value = strdup(end);
        if (value == NULL) {
            return false;
        }
        free(configs[i]->value);
        configs[i]->value = value;
    }
    return true;
}

int native_cluster_config(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__ClusterConfigRequest *m = native_message(call);
    struct config_request *r = native_request_new(session, call, sizeof *r);
    char text[ERRMSG_SIZE];

    if (r == NULL) {
        return ERR_NOMEM;
    }
    int rv = authorize(session->service, r, m, text);
    if (rv != 0) {
        native_fail(&r->request, rv, text);
        return 0;
    }
    if (m->n_changes > SERVICE_CONFIG_CHANGES_MAX) {
        native_fail(&r->request, ERR_TOO_BIG, "at most 64 configs in one request");
        return 0;
    }
    if (!native_expand_units(m->changes, m->n_changes) || !expand_mutes(session->service, m->changes, m->n_changes)) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        return 0;
    }
    native_request_keep(&r->request, call);
    for (size_t i = 0; i < m->n_changes; i++) {
        r->changes[i] = (struct metadata_setting){m->changes[i]->key, m->changes[i]->value};
    }
    r->request.long_answer = m->long_answer;
    r->config.changes = r->changes;
    r->config.n_changes = (uint32_t)m->n_changes;
    r->config.validate_only = m->validate_only;
    r->config.force = m->force;
    r->config.confirmed = m->confirmed;
    r->config.timeout_ms = m->timeout_ms != 0 ? m->timeout_ms : TIMEOUT_MS;
    r->config.done = configured;
    service_config(session->service, &r->request.ctx, &r->config);
    return 0;
}
