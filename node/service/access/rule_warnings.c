#include "node/service/access/rule_warnings.h"

#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/access/service_login.h"
#include "node/service/service_guard.h"
#include "node/service/service_internal.h"
#include "proto/auth/acl_text.h"
#include "proto/auth/oidc.h"

#define NAMED_MAX 8 /* listeners in a warning */

/* The listeners that a warning is about. */
struct listeners {
    const struct service *service;
    bool (*is_affected)(const struct listeners *l, const char *name);
    struct config_changes changes;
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

/* ---- listeners ---- */

static void add_if_affected(struct listeners *l, const char *name)
{
    for (size_t i = 0; name != NULL && i < l->n; i++) {
        if (strcmp(l->names[i], name) == 0) {
            return;
        }
    }
    if (name == NULL || !l->is_affected(l, name)) {
        return;
    }
    if (l->n < NAMED_MAX) {
        l->names[l->n++] = name;
    } else {
        l->has_more = true;
    }
}

static bool find_listeners(struct listeners *l)
{
    const struct metadata_fsm *m = service_metadata(l->service);

    for (unsigned i = 0; i < PORT_PEERS; i++) {
        add_if_affected(l, cluster_port(service_cluster(l->service), i)->name);
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *node = metadata_fsm_node_at(m, i);
        for (uint32_t k = 0; k < node->n_listeners; k++) {
            add_if_affected(l, node->listeners[k].key);
        }
    }
    return l->n > 0;
}

static bool is_set(const struct listeners *l, enum cluster_config id, const char *name)
{
    return listener_config(service_metadata(l->service), id, name, l->changes) != NULL;
}

static bool is_open(const struct listeners *l, const char *name)
{
    return strcmp(listener_policy(service_cluster(l->service), name, l->changes).authorization, "enforce") != 0;
}

static bool has_no_logins(const struct listeners *l, const char *name)
{
    return strcmp(listener_policy(service_cluster(l->service), name, l->changes).authentication, "off") == 0;
}

static bool enforces_without_logins(const struct listeners *l, const char *name)
{
    return !is_open(l, name) && has_no_logins(l, name);
}

static void append(char *text, size_t size, const char *before, const char *name, const char *after)
{
    size_t at = strlen(text);

    (void)snprintf(text + at, size - at, "%s%s%s", before, name, after);
}

static void describe(const struct listeners *l, const char *before, const char *after, const char *purpose,
                     struct not_enforced *out)
{
    bool sets_authentication = false; /* the general configs */
    bool sets_authorization = false;

    (void)snprintf(out->problem, sizeof out->problem, "%s: every client of the listener%s", before,
                   l->n > 1 ? "s" : "");
    (void)snprintf(out->fix, sizeof out->fix, "cairn config alter");
    for (size_t i = 0; i < l->n; i++) {
        const char *name = l->names[i];
        bool has_own = is_set(l, CLUSTER_CONFIG_LISTENER_AUTHORIZATION, name);

        append(out->problem, sizeof out->problem, i > 0 ? ", \"" : " \"", name, "\"");
        if (has_no_logins(l, name) && (has_own || is_set(l, CLUSTER_CONFIG_LISTENER_AUTHENTICATION, name))) {
            append(out->fix, sizeof out->fix, " listener.", name, ".authentication=required");
        } else if (has_no_logins(l, name)) {
            sets_authentication = true;
        }
        if (is_open(l, name) && has_own) {
            append(out->fix, sizeof out->fix, " listener.", name, ".authorization=enforce");
        } else if (is_open(l, name)) {
            sets_authorization = true;
        }
    }
    append(out->problem, sizeof out->problem, l->has_more ? " and others" : "", " ", after);
    append(out->fix, sizeof out->fix, sets_authentication ? " authentication=required" : "",
           sets_authorization ? " authorization=enforce" : "", "");
    (void)snprintf(out->warning, sizeof out->warning, "%s. %.24s: %s", out->problem, purpose, out->fix);
}

bool rules_not_enforced(const struct service *s, struct not_enforced *out)
{
    struct listeners l = {.service = s, .is_affected = is_open};

    *out = (struct not_enforced){0};
    if (find_listeners(&l)) {
        describe(&l, "ACLs and roles are not enforced", "may do everything", "To enforce them", out);
    }
    return l.n > 0;
}

bool rules_lack_logins(const struct service *s, const struct metadata_setting *changes, size_t n_changes,
                       struct not_enforced *out)
{
    struct listeners l = {.service = s, .is_affected = enforces_without_logins, .changes = {changes, n_changes}};
    bool matters = n_changes == 0;

    for (size_t i = 0; i < n_changes && !matters; i++) {
        enum cluster_config id = cluster_config_find(changes[i].key, NULL);

        matters = id == CLUSTER_CONFIG_AUTHENTICATION || id == CLUSTER_CONFIG_LISTENER_AUTHENTICATION ||
                  id == CLUSTER_CONFIG_AUTHORIZATION || id == CLUSTER_CONFIG_LISTENER_AUTHORIZATION;
    }
    *out = (struct not_enforced){0};
    if (matters && find_listeners(&l)) {
        describe(&l, "ACLs are enforced, but authentication is off",
                 "is ANONYMOUS and has only that user's rights, even an administrator", "To let users log in", out);
    }
    return l.n > 0;
}

/* ---- names ---- */

static const char *name_with_prefix(enum access_table table, const ProtobufCMessage *item, const char *prefix)
{
    const char *user = table == ACCESS_ACLS      ? ((const Acl *)item)->user
                       : table == ACCESS_MEMBERS ? ((const RoleMember *)item)->user
                                                 : ((const Admin *)item)->user;
    const char *role = table == ACCESS_ACLS      ? ((const Acl *)item)->role
                       : table == ACCESS_MEMBERS ? ((const RoleMember *)item)->role
                                                 : ((const Admin *)item)->role;

    if (strncmp(user, prefix, strlen(prefix)) == 0) {
        return user;
    }
    return strncmp(role, prefix, strlen(prefix)) == 0 ? role : NULL;
}

bool rules_name_services(const struct service *s, enum access_table table, ProtobufCMessage *const *items, size_t n,
                         char *text)
{
    const struct service_oauth *services = &s->guard->params.services;

    if (service_oauth_enabled(services) || services->prefix == NULL || services->prefix[0] == '\0') {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        const char *name = name_with_prefix(table, items[i], services->prefix);

        if (name != NULL) {
            (void)snprintf(text, ERRMSG_SIZE,
                           "ACLs or roles name \"%.80s\", but oauth.services.issuer is not set here, so a token of "
                           "oauth.issuer with that name would get its rights. Set oauth.services.* on all nodes",
                           name);
            return true;
        }
    }
    return false;
}

bool rules_of_access_name_services(const struct service *s, const struct access *access, char *text)
{
    static const enum access_table tables[] = {ACCESS_ADMINS, ACCESS_MEMBERS, ACCESS_ACLS};
    bool found = false;

    for (size_t i = 0; i < sizeof tables / sizeof tables[0] && !found; i++) {
        const struct access_list *list = &access->tables[tables[i]];

        found = rules_name_services(s, tables[i], list->items, list->n, text);
    }
    return found;
}

static bool names_client(const char *claim)
{
    static const char *const claims[] = {"azp", "client_id", "clientId", "cid", "appid", "aud"};
    bool found = false;

    for (size_t i = 0; claim != NULL && i < sizeof claims / sizeof claims[0]; i++) {
        found = found || strcmp(claim, claims[i]) == 0;
    }
    return found;
}

bool rules_get_wrong_names(const struct service *s, char *text)
{
    const struct service_security *params = &s->guard->params;
    const char *console = params->oidc != NULL ? params->oidc->user_claim : NULL;
    const char *command = params->login_client_id != NULL ? params->oauth.subject_claim : NULL;

    text[0] = '\0';
    if (names_client(command) || names_client(console)) {
        bool is_command = names_client(command);

        (void)snprintf(text, ERRMSG_SIZE, "All people who use %s are one user, because the claim in %s is %s",
                       is_command ? "\"cairn login\"" : "the console",
                       is_command ? "sasl.oauthbearer.sub.claim.name" : "console.oidc.user.claim",
                       is_command ? command : console);
    } else if (console != NULL && command != NULL && strcmp(console, command) != 0) {
        (void)snprintf(text, ERRMSG_SIZE,
                       "A person can have two names, and a deny rule blocks only one: console.oidc.user.claim is "
                       "\"%.50s\", but sasl.oauthbearer.sub.claim.name is \"%.50s\"",
                       console, command);
    }
    return text[0] != '\0';
}

const char *rules_issuer_of_users(const struct service *s)
{
    const struct service_security *params = &s->guard->params;
    const char *prefix = service_reserved_prefix(params);

    if (params->oidc != NULL || service_oauth_enabled(&params->oauth)) {
        return params->oidc != NULL ? params->oidc->issuer : params->oauth.issuer;
    }
    return prefix != NULL && prefix[0] == '\0' ? params->services.issuer : "";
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
