/* The settings and secrets by which this node decides what a client may do. */
#include "node/service/service_guard.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/service_http_clients.h"

struct service_guard *service_guard_new(struct service *s)
{
    struct service_guard *g = calloc(1, sizeof *g);

    if (g == NULL) {
        return NULL;
    }
    g->service = s;
    list_init(&g->http_clients);
    timer_init(&g->audit_timer, audit_flush);
    return g;
}

void service_guard_end(struct service_guard *g)
{
    audit_flush(&g->audit_timer);
}

void service_guard_free(struct service_guard *g)
{
    audit_free(g);
    missing_free(g);
    http_clients_free(g);
    quota_free(g);
    explicit_bzero(g, sizeof *g);
    free(g);
}

const struct access *service_access_state(const struct service *s)
{
    return metadata_fsm_access(service_metadata(s));
}

enum guard_authentication guard_authentication(const struct service *s, const char *listener)
{
    const char *value = guard_policy(s, listener).authentication;
    return strcmp(value, "off") == 0        ? AUTHENTICATION_OFF
           : strcmp(value, "optional") == 0 ? AUTHENTICATION_OPTIONAL
                                            : AUTHENTICATION_REQUIRED;
}

enum guard_authorization guard_authorization(const struct service *s, const char *listener)
{
    const char *value = guard_policy(s, listener).authorization;
    return strcmp(value, "off") == 0      ? AUTHORIZATION_OFF
           : strcmp(value, "report") == 0 ? AUTHORIZATION_REPORT
                                          : AUTHORIZATION_ENFORCE;
}

bool guard_is_first_admin(const struct service *s, const char *user)
{
    const struct access *a = service_access_state(s);
    const struct access_list *admins = &a->tables[ACCESS_ADMINS];
    /* Roles sort first. They do not replace it, because nobody may be able to log in with them yet. */
    bool is_replaced = admins->n > 0 && ((const Admin *)admins->items[admins->n - 1])->role[0] == '\0';

    return user[0] != '\0' && strcmp(user, s->guard->params.admin) == 0 && !is_replaced &&
           access_credential(a, user, SCRAM_SHA_256) == NULL && access_credential(a, user, SCRAM_SHA_512) == NULL;
}

bool guard_has_password(const struct service *s, const char *user)
{
    struct scram_verifier v;

    return guard_verifier(s, user, SCRAM_SHA_256, &v) || guard_verifier(s, user, SCRAM_SHA_512, &v);
}

bool service_has_users(const struct service *s)
{
    const struct access *a = service_access_state(s);

    return a->tables[ACCESS_CREDENTIALS].n + a->tables[ACCESS_ADMINS].n > 0 || s->guard->params.admin[0] != '\0' ||
           service_accepts_tokens(&s->guard->params) || s->guard->params.oidc != NULL;
}

const char *service_roles_claim(const struct service *s)
{
    return s->guard->params.oauth.roles_claim != NULL ? s->guard->params.oauth.roles_claim : "";
}

bool guard_verifier(const struct service *s, const char *user, enum scram_hash hash, struct scram_verifier *v)
{
    const Credential *c = access_credential(service_access_state(s), user, hash);

    if (c != NULL) {
        scram_from_credential(c, v);
        return true;
    }
    if (guard_is_first_admin(s, user) && s->guard->params.admin_verifier.hash == hash) {
        *v = s->guard->params.admin_verifier;
        return true;
    }
    return false;
}
