/* The configs of the whole cluster. */
#include <stdlib.h>
#include <string.h>

#include "node/native/native_internal.h"
#include "node/service/service_config.h"
#include "proto/native/operate.pb-c.h"

#define TIMEOUT_MS 10000u /* if the client names none */
#define LISTED_MAX (CLUSTER_CONFIGS + CLUSTER_CONFIG_SET_MAX)

struct config_request {
    struct native_request request;
    struct service_config config;
    struct metadata_setting changes[SERVICE_CONFIG_CHANGES_MAX];
};

/* @set NULL: the row with its default. */
static void describe(Cairn__Native__ClusterConfig *out, enum cluster_config id, const struct metadata_setting *set)
{
    const struct cluster_config_row *row = &cluster_config_rows[id];

    cairn__native__cluster_config__init(out);
    out->value_default = (char *)(uintptr_t)row->rule.value_default;
    out->help = (char *)(uintptr_t)row->help;
    out->is_set = set != NULL;
    out->key = set != NULL ? set->key : (char *)(uintptr_t)row->rule.key;
    out->value = set != NULL ? set->value : out->value_default;
}

static int by_key(const void *a, const void *b)
{
    return strcmp(((const Cairn__Native__ClusterConfig *)a)->key, ((const Cairn__Native__ClusterConfig *)b)->key);
}

static void configured(struct service_config *c)
{
    struct config_request *r = container_of(c, struct config_request, config);
    Cairn__Native__ClusterConfigResponse response = CAIRN__NATIVE__CLUSTER_CONFIG_RESPONSE__INIT;
    Cairn__Native__ClusterConfig configs[LISTED_MAX];
    Cairn__Native__ClusterConfig *pointers[LISTED_MAX];
    uint32_t n_set;
    const struct metadata_setting *set = cluster_config_settings(service_metadata(c->service), &n_set);

    if (c->error != 0) {
        native_fail(&r->request, c->error, c->text);
        return;
    }
    for (enum cluster_config id = 0; id < CLUSTER_CONFIGS; id++) {
        describe(&configs[response.n_configs++], id, NULL);
    }
    for (uint32_t i = 0; i < n_set; i++) {
        char name[CLUSTER_CONFIG_KEY_SIZE];
        enum cluster_config id = cluster_config_find(set[i].key, name);
        if (id < CLUSTER_CONFIGS) {
            describe(&configs[name[0] == '\0' ? id : response.n_configs++], id, &set[i]);
        }
    }
    qsort(configs, response.n_configs, sizeof configs[0], by_key);
    for (size_t i = 0; i < response.n_configs; i++) {
        pointers[i] = &configs[i];
    }
    response.configs = pointers;
    response.stale = c->stale;
    native_answer(&r->request, 0, &response.base, NULL);
}

int native_cluster_config(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__ClusterConfigRequest *m = native_message(call);
    struct config_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    if (m->n_changes > SERVICE_CONFIG_CHANGES_MAX) {
        native_fail(&r->request, ERR_TOO_BIG, "at most 64 configs in one request");
        return 0;
    }
    native_request_keep(&r->request, call);
    for (size_t i = 0; i < m->n_changes; i++) {
        r->changes[i] = (struct metadata_setting){m->changes[i]->key, m->changes[i]->value};
    }
    r->config.changes = r->changes;
    r->config.n_changes = (uint32_t)m->n_changes;
    r->config.validate_only = m->validate_only;
    r->config.force = m->force;
    r->config.timeout_ms = m->timeout_ms != 0 ? m->timeout_ms : TIMEOUT_MS;
    r->config.done = configured;
    service_config(session->service, &r->request.ctx, &r->config);
    return 0;
}
