#include "node/service/access/rule_warnings.h"

#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/access/service_login.h"
#include "node/service/service_guard.h"
#include "proto/auth/acl_text.h"

#define NAMED_MAX 8 /* listeners in a warning */

struct open_listeners {
    const char *names[NAMED_MAX];
    size_t n;
    bool has_more;
};

bool rules_exist(const struct service *s)
{
    const struct access_list *tables = service_access_state(s)->tables;
    const struct access_list *admins = &tables[ACCESS_ADMINS];
    bool has_admin_role = admins->n > 0 && ((const Admin *)admins->items[0])->role[0] != '\0'; /* roles sort first */

    return tables[ACCESS_ACLS].n + tables[ACCESS_MEMBERS].n > 0 || has_admin_role ||
           service_accepts_tokens(&s->guard->params) || s->guard->params.oidc != NULL;
}

static void add_if_open(const struct service *s, const char *name, struct open_listeners *open)
{
    for (size_t i = 0; name != NULL && i < open->n; i++) {
        if (strcmp(open->names[i], name) == 0) {
            return;
        }
    }
    if (name == NULL || guard_authorization(s, name) == AUTHORIZATION_ENFORCE) {
        return;
    }
    if (open->n < NAMED_MAX) {
        open->names[open->n++] = name;
    } else {
        open->has_more = true;
    }
}

static void append(char *text, size_t size, const char *before, const char *name, const char *after)
{
    size_t at = strlen(text);

    (void)snprintf(text + at, size - at, "%s%s%s", before, name, after);
}

bool rules_not_enforced(const struct service *s, struct not_enforced *out)
{
    const struct metadata_fsm *m = service_metadata(s);
    struct open_listeners open = {0};
    bool has_default = false; /* some of them have no setting of their own */

    for (unsigned i = 0; i < PORT_PEERS; i++) {
        add_if_open(s, cluster_port(service_cluster(s), i)->name, &open);
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *node = metadata_fsm_node_at(m, i);
        for (uint32_t k = 0; k < node->n_listeners; k++) {
            add_if_open(s, node->listeners[k].key, &open);
        }
    }
    *out = (struct not_enforced){0};
    if (open.n == 0) {
        return false;
    }
    (void)snprintf(out->problem, sizeof out->problem, "ACLs and roles are not enforced: every client of the listener%s",
                   open.n > 1 ? "s" : "");
    (void)snprintf(out->fix, sizeof out->fix, "cairn config alter");
    for (size_t i = 0; i < open.n; i++) {
        append(out->problem, sizeof out->problem, i > 0 ? ", \"" : " \"", open.names[i], "\"");
        if (cluster_config_named(m, CLUSTER_CONFIG_LISTENER_AUTHORIZATION, open.names[i]) != NULL) {
            append(out->fix, sizeof out->fix, " listener.", open.names[i], ".authorization=enforce");
        } else {
            has_default = true;
        }
    }
    append(out->problem, sizeof out->problem, open.has_more ? " and others" : "", " may do everything", "");
    append(out->fix, sizeof out->fix, has_default ? " authorization=enforce" : "", "", "");
    (void)snprintf(out->warning, sizeof out->warning, "%s. To enforce them: %s", out->problem, out->fix);
    return true;
}

size_t rules_with_false_wildcards(const struct service *s, char *text)
{
    const struct access_list *rules = &service_access_state(s)->tables[ACCESS_ACLS];
    size_t n = 0;

    for (size_t i = 0; i < rules->n; i++) {
        n += acl_has_false_wildcard((const Acl *)rules->items[i], text);
    }
    return n;
}
