/* The routes for sessions, and for single sign-on with OpenID Connect, which need no login. */
#include <stdlib.h>
#include <string.h>

#include "node/http/api_internal.h"
#include "node/service/access/service_oidc.h"

#define BODY_MAX_BYTES (16u << 10) /* Entra ID's codes have a few KiB */

bool api_needs_no_login(const char *method, const char *target, size_t body_size)
{
    for (const struct api_route *route = api_routes; route->method != NULL; route++) {
        if (route->needs_no_login && strcmp(route->method, method) == 0 &&
            strcmp(route->path, target + strlen(API_PREFIX)) == 0) {
            return body_size <= BODY_MAX_BYTES;
        }
    }
    return false;
}

/* ---- sessions ---- */

/* Make the result of @session the answer of @c. */
static void answer_session(struct api_call *c, const struct service_session *session, const char *user)
{
    if (session->error != 0) {
        api_fail(c, session->error, "%s", session->text != NULL ? session->text : "");
        return;
    }
    Cairn__Native__SessionDocument *m = message_new(&cairn__native__session_document__descriptor);

    c->parts[c->n_parts++].answer = m;
    if (api_set_text(m, "token", session->token) && api_set_text(m, "user", user) &&
        api_set_text(m, "warning", session->text != NULL ? session->text : "")) {
        m->lifetime_ms = session->lifetime_ms;
    } else {
        c->error = ERR_NOMEM;
    }
}

struct session_call {
    struct service_session session;
    struct api_call *call;
};

static void session_call_done(struct service_session *session)
{
    struct session_call *r = container_of(session, struct session_call, session);
    struct api_call *c = r->call;

    answer_session(c, session, c->ctx->who->principal);
    explicit_bzero(r, sizeof *r);
    free(r);
    api_release(c);
}

/* NULL: the request has failed. */
static struct service_session *session_call_new(struct api_call *c)
{
    struct session_call *r = malloc(sizeof *r);

    if (r == NULL) {
        c->error = ERR_NOMEM;
        return NULL;
    }
    *r = (struct session_call){{.done = session_call_done}, c};
    c->pending++;
    return &r->session;
}

/* A client that presents a session gets the same one, because another one would outlast its logout. */
void api_ask_open_session(struct api_call *c)
{
    if (c->session->token[0] != '\0') {
        answer_session(c, c->session, c->ctx->who->principal);
        return;
    }
    struct service_session *session = session_call_new(c);

    if (session != NULL) {
        service_session_open(c->service, c->ctx, c->ctx->who->hash != 0 ? "password" : "token", session);
    }
}

void api_ask_close_session(struct api_call *c)
{
    struct service_session *session = session_call_new(c);

    if (session != NULL) {
        service_session_close(c->service, ((Cairn__Native__SessionDocument *)c->request)->token, session);
    }
}

json_t *api_session_opened(struct api_call *c)
{
    const Cairn__Native__SessionDocument *m = c->parts[0].answer;
    json_t *json = message_json(m);

    if (m->warning[0] == '\0') {
        json_object_del(json, "warning");
    }
    return json;
}

json_t *api_session_closed(struct api_call *c)
{
    const Cairn__Native__SessionDocument *m = c->parts[0].answer;

    return json_pack("{s:s*}", "warning", m->warning[0] != '\0' ? m->warning : NULL);
}

/* ---- single sign-on ---- */

json_t *api_session(struct api_call *c)
{
    return message_json(c->request);
}

/* The first two requests have no fields that a client may set, so they can carry their results. */
void api_ask_provider(struct api_call *c)
{
    const struct oidc_settings *settings = service_oidc_settings(c->service);
    char problem[ERRMSG_SIZE];

    (void)service_oidc_has_problem(c->service, problem);
    if (settings != NULL &&
        !(api_set_text(c->request, "issuer", settings->issuer) && api_set_text(c->request, "problem", problem) &&
          api_set_text(c->request, "redirect_url", settings->redirect_url))) {
        c->error = ERR_NOMEM;
    }
}

void api_ask_begin_sign_in(struct api_call *c)
{
    char state[OIDC_RANDOM_SIZE];
    char verifier[OIDC_RANDOM_SIZE];
    char *url = NULL;

    c->error = service_oidc_begin(c->service, state, verifier, &url, c->text);
    if (c->error == 0 && !(api_set_text(c->request, "url", url) && api_set_text(c->request, "state", state) &&
                           api_set_text(c->request, "verifier", verifier))) {
        c->error = ERR_NOMEM;
    }
    free(url);
}

struct redemption {
    struct service_oidc oidc;
    struct api_call *call;
};

static void on_redeemed(struct service_oidc *o)
{
    struct redemption *r = container_of(o, struct redemption, oidc);
    struct api_call *c = r->call;

    if (o->error != 0) {
        api_fail(c, o->error, "%s", o->text);
    } else {
        answer_session(c, &o->session, o->user);
    }
    explicit_bzero(r, sizeof *r);
    free(r);
    api_release(c);
}

void api_ask_redeem_code(struct api_call *c)
{
    const Cairn__Native__AuthorizationCode *m = c->request;
    struct redemption *r = malloc(sizeof *r);

    if (r == NULL) {
        c->error = ERR_NOMEM;
        return;
    }
    *r = (struct redemption){{.code = m->code, .verifier = m->verifier, .iss = m->iss, .done = on_redeemed}, c};
    c->pending++;
    service_oidc_redeem(c->service, c->ctx, &r->oidc);
}
