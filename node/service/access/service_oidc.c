#include "node/service/access/service_oidc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/access/access_internal.h"
#include "node/service/access/oidc_discovery.h"
#include "node/service/access/service_login.h"
#include "proto/auth/jwks.h"
#include "proto/auth/jwt.h"
#include "proto/base/base64.h"

#define RUNNING_OF_HOST_MAX 2 /* so one address cannot take all of OIDC_EXCHANGES_MAX */
#define WAITING_OF_HOST_MAX 16
#define WAIT_MS 5000 /* for a turn, and for a download of keys */

/* ---- the first step ---------------------------------------------------------------------------------------------- */

const struct oidc_settings *service_oidc_settings(const struct service *s)
{
    return s->guard->params.oidc;
}

bool service_oidc_has_problem(struct service *s, char *text)
{
    struct oauth_keys *keys = &s->access->oauth_keys;

    text[0] = '\0';
    if (s->access->oidc != NULL && !oidc_discovery_has_problem(s->access->oidc, text) &&
        oauth_keys_current(keys) == NULL && keys->error[0] != '\0') {
        (void)snprintf(text, ERRMSG_SIZE, "the provider's keys cannot be loaded: %.200s", keys->error);
    }
    return text[0] != '\0';
}

static int check_available(struct service *s, char *text)
{
    struct oidc_discovery *d = s->access->oidc;

    if (d == NULL) {
        (void)snprintf(text, ERRMSG_SIZE, "this node has no single sign-on: set console.oidc.client.id");
        return ERR_NOT_FOUND;
    }
    if (!d->is_known || oidc_discovery_secret(d) == NULL) {
        (void)oidc_discovery_has_problem(d, text);
        return ERR_BUSY;
    }
    return 0;
}

static bool make_random(struct service *s, char out[OIDC_RANDOM_SIZE])
{
    uint8_t random[GUARD_DIGEST_SIZE];
    char text[BASE64_SIZE(GUARD_DIGEST_SIZE)];

    if (guard_random(s, random) != 0) {
        return false;
    }
    memcpy(out, base64_encode(BASE64_URL, random, sizeof random, text), OIDC_RANDOM_SIZE);
    return true;
}

int service_oidc_begin(struct service *s, char state[OIDC_RANDOM_SIZE], char verifier[OIDC_RANDOM_SIZE], char **url,
                       char *text)
{
    int rv = check_available(s, text);

    if (rv != 0) {
        return rv;
    }
    if (!make_random(s, state) || !make_random(s, verifier)) {
        return ERR_NOMEM;
    }
    *url = oidc_login_url(service_oidc_settings(s), &s->access->oidc->provider, state, verifier);
    return *url != NULL ? 0 : ERR_NOMEM;
}

/* ---- how the second step ends ------------------------------------------------------------------------------------ */

static struct service_oidc *of_wait(struct service_wait *wait)
{
    return container_of(wait, struct service_oidc, wait);
}

/* Like service_await(), but @done also runs if the node is closing. */
static void await(struct service_oidc *o, bool (*holds)(struct service *s, struct service_wait *wait),
                  void (*done)(struct service_wait *wait, int error), uint32_t timeout_ms)
{
    o->wait.holds = holds;
    o->wait.done = done;
    if (!service_await(o->service, &o->wait, timeout_ms)) {
        done(&o->wait, ERR_SHUTDOWN);
    }
}

static void finish(struct service_wait *wait, int error)
{
    struct service_oidc *o = of_wait(wait);

    oauth_secret_free(o->id_token);
    o->id_token = NULL;
    o->done(o);
}

/* @text NULL: o->text has it, or else the error speaks for itself. */
static void fail(struct service_oidc *o, int error, const char *text)
{
    o->error = error;
    if (text != NULL) {
        (void)snprintf(o->text, sizeof o->text, "%s", text);
    }
    if (error == ERR_AUTHENTICATION || error == ERR_FORBIDDEN) {
        audit_repeated(o->service, o->ctx, o->user[0] != '\0' ? o->user : ACCESS_ANONYMOUS, "refused", o->text);
    }
    await(o, service_never, finish, SERVICE_LOGIN_DELAY_MS);
}

/* ---- the ID token ------------------------------------------------------------------------------------------------ */

static bool has_role(const struct access *a, const struct service_identity *who, const char *role)
{
    size_t begin;
    size_t end;

    access_memberships(a, who->principal, &begin, &end);
    for (size_t i = begin; i < end; i++) {
        const RoleMember *member = (const RoleMember *)a->tables[ACCESS_MEMBERS].items[i];

        if (!member->deny_only && strcmp(member->role, role) == 0) {
            return true;
        }
    }
    return role_list_has(who->roles, role);
}

/* Whether an allow rule names the user or one of its roles. */
static bool has_own_allow_rule(const struct access *a, const struct service_identity *who)
{
    for (size_t i = 0; i < a->tables[ACCESS_ACLS].n; i++) {
        const Acl *rule = (const Acl *)a->tables[ACCESS_ACLS].items[i];

        if (!rule->deny &&
            (rule->role[0] != '\0' ? has_role(a, who, rule->role) : strcmp(rule->user, who->principal) == 0)) {
            return true;
        }
    }
    return false;
}

static void open_session_done(struct service_session *session)
{
    struct service_oidc *o = container_of(session, struct service_oidc, session);

    o->error = session->error;
    finish(&o->wait, 0);
}

static void open_session(struct service_oidc *o, struct service_identity *who)
{
    struct service *s = o->service;
    struct service_context as_user = *o->ctx;
    uint64_t max_ms = (uint64_t)cluster_config_number(service_metadata(s), CLUSTER_CONFIG_REAUTH_MS);
    uint64_t lifetime_ms = service_oidc_settings(s)->session_ms;

    as_user.who = who;
    memcpy(o->user, who->principal, sizeof o->user);
    /* Otherwise every account at the provider would get the rights of "*". */
    if (!service_is_admin(s, &as_user) && !has_own_allow_rule(service_access_state(s), who)) {
        (void)snprintf(
            o->text, sizeof o->text,
            "no ACL allows anything to user %.100s or its roles (the ID token has %zu): ask an administrator",
            who->principal, who->roles != NULL ? who->roles->n : 0);
        fail(o, ERR_FORBIDDEN, NULL);
        return;
    }
    who->expires_ms = env_now_ms(s->env) + (max_ms != 0 && max_ms < lifetime_ms ? max_ms : lifetime_ms);
    o->session.done = open_session_done;
    service_session_open(s, &as_user, "sso", &o->session);
}

static bool has_fresh_keys(struct service *s, struct service_wait *wait)
{
    return s->access->oauth_keys.finished >= of_wait(wait)->keys_download;
}

static void check_id_token(struct service_wait *wait, int error)
{
    struct service_oidc *o = of_wait(wait);
    struct service *s = o->service;
    const struct oidc_settings *settings = service_oidc_settings(s);
    struct oauth_keys *source = &s->access->oauth_keys;
    const struct jwks *keys = oauth_keys_current(source);
    char nonce[OIDC_RANDOM_SIZE];
    struct service_identity who;
    struct jwt jwt = {.issuer = settings->issuer,
                      .audience = settings->client_id,
                      .subject_claim = settings->user_claim,
                      .roles_claim = service_roles_claim(s),
                      .roles_delimiter = s->guard->params.oauth.roles_delimiter,
                      .reserved = service_reserved_prefix(&s->guard->params),
                      .nonce = nonce,
                      .wall_ms = service_wall_ms(s)};

    oidc_nonce(o->verifier, nonce);
    const char *wrong = keys != NULL ? jwt_check(keys, o->id_token, strlen(o->id_token), &jwt) : NULL;
    service_identity_init(&who);
    service_identity_set_roles(&who, jwt.roles);
    if (error == ERR_SHUTDOWN) {
        fail(o, error, NULL);
    } else if ((keys == NULL || jwt.no_key_verifies) && source->params->jwks_url != NULL && o->keys_download == 0) {
        o->keys_download = oauth_keys_refresh(source);
        await(o, has_fresh_keys, check_id_token, WAIT_MS);
    } else if (keys == NULL) {
        fail(o, ERR_BUSY, "the node cannot load the provider's keys");
    } else if (wrong != NULL) {
        fail(o, ERR_AUTHENTICATION, wrong);
    } else if (guard_has_password(s, jwt.subject)) {
        fail(o, ERR_AUTHENTICATION, GUARD_NAME_TAKEN);
    } else if (!service_identity_set(&who, SERVICE_PROOF_OAUTHBEARER, jwt.subject)) {
        fail(o, ERR_AUTHENTICATION, "no user may have the name that the ID token gives");
    } else {
        open_session(o, &who);
    }
    service_identity_release(&who);
}

/* ---- the exchange ------------------------------------------------------------------------------------------------ */

static struct oidc_turns *turns_of_host(const struct service_oidc *o)
{
    return &o->service->access->oidc_turns[(service_hash_client(o->ctx->address) >> 32) % GUARD_HOSTS];
}

/* Some providers need the client ID in the body as well as in the header, but Okta takes that for a second set of
 * credentials. It then has not looked at the code. */
static bool blames_client_id(const struct service_oidc *o, const struct oauth_response *response)
{
    if (o->request.header == NULL || o->omits_client_id || (response->status != 400 && response->status != 401)) {
        return false;
    }
    json_t *json = json_loadb(response->body, response->size, JSON_ALLOW_NUL, NULL);
    bool is_invalid = jwks_says(json, "error", "invalid_request");

    json_decref(json);
    return is_invalid;
}

static void on_response(struct env_download *download, const char *body, size_t size, const char *error)
{
    struct service_oidc *o = container_of(download, struct service_oidc, download);
    const struct oauth_response response = {
        .status = download->status, .failure = error, .body = body, .size = size, .wants_id_token = true};
    int64_t lifetime_ms;

    if (blames_client_id(o, &response)) {
        o->must_repeat = true;
        return;
    }
    o->error = oauth_response_read(&o->client, &response, &o->id_token, &lifetime_ms, o->text);
    if (o->error == 0) {
        o->service->access->oidc->refuses_client_id = o->omits_client_id;
    }
    oidc_discovery_note_exchange(o->service->access->oidc, o->client.client_secret, &response, o->error, o->text);
}

static bool has_response(struct service *s, struct service_wait *wait)
{
    return of_wait(wait)->download.impl == NULL;
}

static void exchange(struct service_oidc *o);

static void end_exchange(struct service_wait *wait, int error)
{
    struct service_oidc *o = of_wait(wait);

    if (o->download.impl != NULL) {
        o->service->guard->params.oauth.downloader->cancel(&o->download);
    }
    oauth_request_close(&o->request);
    oauth_secret_free(o->client.client_secret);
    o->client.client_secret = NULL;
    if (o->must_repeat && error == 0) {
        o->must_repeat = false;
        o->omits_client_id = true;
        exchange(o);
        return;
    }
    o->service->access->oidc_exchanges--;
    turns_of_host(o)->running--;
    if (o->error != 0) {
        fail(o, o->error, NULL);
    } else if (error != 0) {
        fail(o, ERR_BUSY, "the provider has not responded");
    } else {
        check_id_token(wait, 0);
    }
}

/* A code is valid only once, so a request that may have used it is never repeated. */
static int send_request(struct service_oidc *o)
{
    const struct service_oauth *oauth = &o->service->guard->params.oauth;
    struct oidc_discovery *d = o->service->access->oidc;
    int rv = check_available(o->service, o->text);

    if (rv != 0) {
        return rv;
    }
    memcpy(o->token_url, d->provider.token_url, sizeof o->token_url);
    cairn__native__mirror_oauth__init(&o->client);
    o->client.token_url = o->token_url;
    o->client.client_id = (char *)(uintptr_t)d->settings->client_id;
    o->client.client_secret = strdup(d->secret);
    o->client.urlencode = true;
    if (o->client.client_secret == NULL || oidc_token_request(d->settings, &d->provider, &o->client, o->code,
                                                              o->verifier, o->omits_client_id, &o->request) != 0) {
        return ERR_NOMEM;
    }
    o->download = (struct env_download){.url = o->token_url,
                                        .ca_file = oauth->jwks_ca_file,
                                        .header = o->request.header,
                                        .body = o->request.form,
                                        .max_bytes = OAUTH_RESPONSE_MAX_BYTES,
                                        .timeout_ms = OAUTH_TIMEOUT_MS,
                                        .done = on_response};
    return oauth->downloader->start(o->service->env, &o->download);
}

static void exchange(struct service_oidc *o)
{
    o->error = send_request(o);
    await(o, has_response, end_exchange, 2 * OAUTH_TIMEOUT_MS); /* the download's own timeout comes first */
}

static bool has_turn(struct service *s, struct service_wait *wait)
{
    return s->access->oidc_exchanges < OIDC_EXCHANGES_MAX &&
           turns_of_host(of_wait(wait))->running < RUNNING_OF_HOST_MAX;
}

static void begin_exchange(struct service_wait *wait, int error)
{
    struct service_oidc *o = of_wait(wait);

    turns_of_host(o)->waiting--;
    if (error != 0) {
        fail(o, ERR_BUSY, "too many sign-ins wait for the provider: try again");
        return;
    }
    o->service->access->oidc_exchanges++;
    turns_of_host(o)->running++;
    o->omits_client_id = o->service->access->oidc->refuses_client_id;
    exchange(o);
}

void service_oidc_redeem(struct service *s, const struct service_context *ctx, struct service_oidc *o)
{
    const struct oidc_discovery *d = s->access->oidc;
    int rv = check_available(s, o->text);

    o->service = s;
    o->ctx = ctx;
    if (rv != 0) {
        fail(o, rv, NULL);
    } else if (o->code[0] == '\0' || strlen(o->verifier) != OIDC_RANDOM_SIZE - 1) {
        fail(o, ERR_AUTHENTICATION, "give the provider's code, and the verifier from session/begin");
    } else if ((o->iss[0] != '\0' || d->provider.sends_iss) && strcmp(o->iss, d->settings->issuer) != 0) {
        fail(o, ERR_AUTHENTICATION, "the authorization response is from another issuer"); /* RFC 9207, 2.4 */
    } else if (turns_of_host(o)->waiting == WAITING_OF_HOST_MAX) {
        fail(o, ERR_BUSY, "too many sign-ins wait for the provider: try again");
    } else {
        turns_of_host(o)->waiting++;
        await(o, has_turn, begin_exchange, WAIT_MS);
    }
}
