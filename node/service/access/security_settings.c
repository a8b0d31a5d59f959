#include "node/service/access/security_settings.h"

#include <stdio.h>

#include "node/fsm/access/access_state.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/schema/registry.h"
#include "node/service/service_guard.h"
#include "proto/base/address.h"

static bool add(json_t *all, const char *key, const char *value)
{
    return value == NULL || value[0] == '\0' || json_object_set_new(all, key, json_string_nocheck(value)) == 0;
}

static json_t *administrators(const struct service *s)
{
    const struct access_list *admins = &service_access_state(s)->tables[ACCESS_ADMINS];
    json_t *all = json_object();
    char name[ACCESS_USER_SIZE + 16];

    for (size_t i = 0; i < admins->n; i++) {
        const Admin *a = (const Admin *)admins->items[i];
        bool is_role = a->role[0] != '\0';

        (void)snprintf(name, sizeof name, "%s \"%s\"", is_role ? "role" : "user", is_role ? a->role : a->user);
        (void)json_object_set_new(all, name, json_true());
    }
    return all;
}

json_t *security_settings(const struct service *s)
{
    static const enum cluster_config ids[] = {CLUSTER_CONFIG_AUTHENTICATION, CLUSTER_CONFIG_TLS_PRINCIPAL_RULES};
    const struct service_security *node = &s->guard->params;
    const struct metadata_fsm *m = service_metadata(s);
    json_t *all = json_object();
    bool ok = json_object_set_new(all, SECURITY_ADMINISTRATORS, administrators(s)) == 0;

    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        ok = ok && add(all, cluster_config_rows[ids[i]].rule.key, cluster_config_text(m, ids[i]));
    }
    ok = ok && add(all, "authorization", guard_policy(s, "").authorization); /* its default depends on the logins */
    cluster_config_for_each (setting, m) {
        enum cluster_config id = cluster_config_find(setting->key, NULL);
        if (id == CLUSTER_CONFIG_LISTENER_TLS || id == CLUSTER_CONFIG_LISTENER_AUTHENTICATION ||
            id == CLUSTER_CONFIG_LISTENER_AUTHORIZATION) {
            ok = ok && add(all, setting->key, setting->value);
        }
    }
    ok = ok && add(all, "oauth.issuer", node->oauth.issuer) && add(all, "oauth.audience", node->oauth.audience) &&
         add(all, "oauth.roles.claim", node->oauth.roles_claim) &&
         add(all, "oauth.services.issuer", node->services.issuer);
    if (!ok) {
        json_decref(all);
        return NULL;
    }
    return all;
}

uint32_t security_protection(const struct service *s)
{
    uint32_t bits = PROTECTION_KNOWN | PROTECTION_ALL_LOGINS | PROTECTION_ALL_ACLS | PROTECTION_ALL_TLS;

    for (unsigned i = 0; i < PORT_PEERS; i++) {
        const struct cluster_port *port = cluster_port(service_cluster(s), i);
        if (port->name == NULL) {
            continue;
        }
        const struct {
            bool holds;
            uint32_t some;
            uint32_t all;
        } rules[] = {
            {guard_authentication(s, port->name) == AUTHENTICATION_REQUIRED, PROTECTION_SOME_LOGINS,
             PROTECTION_ALL_LOGINS},
            {guard_authorization(s, port->name) == AUTHORIZATION_ENFORCE, PROTECTION_SOME_ACLS, PROTECTION_ALL_ACLS},
            {port->mode == TLS_REQUIRED, PROTECTION_SOME_TLS, PROTECTION_ALL_TLS},
        };
        for (size_t k = 0; k < sizeof rules / sizeof rules[0]; k++) {
            bits = rules[k].holds ? bits | rules[k].some : bits & ~rules[k].all;
        }
    }
    if (cluster_config_number(service_metadata(s), CLUSTER_CONFIG_DELETE_TOPICS) == 0) {
        bits |= PROTECTION_KEEPS_TOPICS;
    }
    return bits;
}

/* A port on all interfaces gets the host that the client's listener advertises, which the certificate names. */
char *security_registry_url(const struct service *s, const struct service_context *ctx)
{
    const struct cluster_port *http = cluster_port(service_cluster(s), PORT_HTTP);
    const struct metadata_node *self = metadata_fsm_node(service_metadata(s), service_self(s));
    char *url = NULL;

    if (http->name == NULL || self == NULL || self->http_address[0] == '\0' ||
        (!http->exposed && !address_is_local(ctx->address))) {
        return NULL;
    }
    const char *host = self->http_address;
    if (address_is_wildcard(host)) {
        host = metadata_node_listener(self, ctx->listener);
    }
    const char *host_end = host != NULL ? strrchr(host, ':') : NULL;
    bool uses_tls = http->mode == TLS_REQUIRED || (http->mode != TLS_OFF && ctx->who->encrypted);
    if (host_end == NULL || asprintf(&url, "%s://%.*s%s", uses_tls ? "https" : "http", (int)(host_end - host), host,
                                     strrchr(self->http_address, ':')) < 0) {
        return NULL;
    }
    return url;
}

int32_t security_schema_checksum(const struct registry_schema *schema)
{
    return schema->identity[0] << 16 | schema->identity[1] << 8 | schema->identity[2];
}
