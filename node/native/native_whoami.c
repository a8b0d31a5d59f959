/* Tells a client who it is, and where it can log in. */
#include "node/native/native_internal.h"
#include "node/service/access/rule_warnings.h"
#include "node/service/service_guard.h"
#include "node/service/service_rights.h"
#include "proto/native/access.pb-c.h"

static char *borrow(const char *text)
{
    return (char *)(uintptr_t)(text != NULL ? text : "");
}

static void describe_caller(const struct service *s, const struct service_context *ctx,
                            Cairn__Native__WhoamiResponse *out)
{
    const struct service_identity *who = ctx->who;
    const struct access *a = service_access_state(s);
    const Admin *admin =
        access_find_admin(a, who->principal, ctx->address, (struct access_names){who->alias, who->roles});
    size_t begin;
    size_t end;

    out->user = borrow(who->principal);
    out->method = borrow(service_proof_name(who->proof));
    out->admin = who->proof == SERVICE_PROOF_LOCAL || service_is_admin(s, ctx);
    out->admin_role = borrow(admin != NULL ? admin->role : NULL);
    if (who->roles != NULL) {
        out->token_roles = who->roles->names;
        out->n_token_roles = who->roles->n;
    }
    access_memberships(a, who->principal, &begin, &end);
    if (begin < end) {
        out->memberships = (RoleMember **)&a->tables[ACCESS_MEMBERS].items[begin];
        out->n_memberships = end - begin;
    }
}

int native_whoami(struct native_session *session, struct native_call *call)
{
    Cairn__Native__WhoamiResponse response = CAIRN__NATIVE__WHOAMI_RESPONSE__INIT;
    struct native_request *r = native_request_new(session, call, sizeof *r);
    struct service *s = session->service;
    const struct service_security *params = &s->guard->params;
    struct uuid cluster_id = service_cluster_id(s);
    char warning[ERRMSG_SIZE];

    if (r == NULL) {
        return ERR_NOMEM;
    }
    describe_caller(s, &r->ctx, &response);
    response.cluster_id = native_uuid_bytes(&cluster_id);
    response.listener = borrow(r->ctx.listener);
    response.authenticates = guard_authentication(s, r->ctx.listener) != AUTHENTICATION_OFF;
    response.must_authenticate = service_must_authenticate(s, &r->ctx);
    response.enforces = guard_authorization(s, r->ctx.listener) == AUTHORIZATION_ENFORCE;
    if (params->login_client_id != NULL) {
        response.login_issuer = borrow(params->oauth.issuer);
        response.login_audience = borrow(params->oauth.audience);
        response.login_client_id = borrow(params->login_client_id);
        response.login_scope = borrow(params->login_scope);
        response.login_warning = borrow(rules_get_wrong_names(s, warning) ? warning : NULL);
    }
    native_answer(r, 0, &response.base, NULL);
    return 0;
}
