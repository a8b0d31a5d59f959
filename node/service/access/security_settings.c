#include "node/service/access/security_settings.h"

#include <stdio.h>

#include "node/fsm/access/access_state.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/service/service_guard.h"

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
    static const enum cluster_config ids[] = {CLUSTER_CONFIG_AUTHENTICATION, CLUSTER_CONFIG_AUTHORIZATION,
                                              CLUSTER_CONFIG_TLS_PRINCIPAL_RULES};
    const struct service_security *node = &s->guard->params;
    const struct metadata_fsm *m = service_metadata(s);
    json_t *all = json_object();
    bool ok = json_object_set_new(all, SECURITY_ADMINISTRATORS, administrators(s)) == 0;

    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        ok = ok && add(all, cluster_config_rows[ids[i]].rule.key, cluster_config_text(m, ids[i]));
    }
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
