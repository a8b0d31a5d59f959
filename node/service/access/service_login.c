#include "node/service/access/service_login.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/access/access_internal.h"
#include "proto/auth/host.h"
#include "proto/auth/jwt.h"

#define CHECKS_OF_HOST_MAX 16 /* passwords of one address that wait for the worker */
#define CHECK_TIMEOUT_MS 5000
#define KEYS_TIMEOUT_MS 5000 /* a login waits this long for a download of keys */
#define LIFETIME_MIN_MS 1000 /* of a token that is accepted only because clocks may differ */

static const char text_wrong[] = "authentication failed: the user or the password is wrong";
static const char text_malformed[] = "authentication failed: the message is malformed or too long";

/* ---- mechanisms -------------------------------------------------------------------------------------------------- */

static bool is_offered(const struct service *s, const struct service_context *ctx, enum service_proof mechanism)
{
    bool unseen = ctx->who->encrypted || host_is_loopback(ctx->address); /* nobody can read the secret on its way */

    if (ctx->who->proof == SERVICE_PROOF_LOCAL || guard_authentication(s, ctx->listener) == AUTHENTICATION_OFF) {
        return false;
    }
    if (mechanism == SERVICE_PROOF_OAUTHBEARER) {
        return unseen && service_accepts_tokens(&s->guard->params);
    }
    return unseen || mechanism != SERVICE_PROOF_PLAIN;
}

unsigned service_mechanisms(const struct service *s, const struct service_context *ctx,
                            const char *names[SERVICE_MECHANISMS_MAX])
{
    unsigned n = 0;

    for (enum service_proof m = SERVICE_PROOF_SCRAM_SHA_256; m <= SERVICE_PROOF_OAUTHBEARER; m++) {
        if (is_offered(s, ctx, m)) {
            names[n++] = service_proof_name(m);
        }
    }
    return n;
}

static bool has_logged_in(const struct service_identity *who)
{
    return who->proof >= SERVICE_PROOF_SCRAM_SHA_256;
}

int service_login_begin(struct service *s, const struct service_context *ctx, struct service_login *login,
                        const char *mechanism)
{
    if (login->state != LOGIN_IDLE ||
        (has_logged_in(ctx->who) && strcmp(mechanism, service_proof_name(ctx->who->proof)) != 0)) {
        return ERR_INVALID;
    }
    for (enum service_proof m = SERVICE_PROOF_SCRAM_SHA_256; m <= SERVICE_PROOF_OAUTHBEARER; m++) {
        if (strcmp(mechanism, service_proof_name(m)) == 0 && is_offered(s, ctx, m)) {
            login->mechanism = m;
            login->state = LOGIN_BEGUN;
            return 0;
        }
    }
    return ERR_NOT_FOUND;
}

/* ---- how a step ends --------------------------------------------------------------------------------------------- */

static void finish(struct service_login_step *step, enum service_login_state state)
{
    explicit_bzero(&step->claim, sizeof step->claim);
    role_list_release(step->roles);
    step->roles = NULL;
    step->login->state = state;
    step->who->failed = state == LOGIN_FAILED;
    step->done(step);
}

static void delayed(struct service_wait *wait, int error)
{
    finish(container_of(wait, struct service_login_step, wait), LOGIN_FAILED);
}

/* A name that is no user's is not logged: it may be a password that was typed into the wrong field. */
static void fail(struct service_login_step *step, int error, const char *text)
{
    const struct service_login *login = step->login;
    bool wrong = error == ERR_AUTHENTICATION || error == ERR_MALFORMED;

    step->error = wrong ? ERR_AUTHENTICATION : error;
    step->text = text != NULL ? text : wrong ? text_malformed : err_text(error);
    step->answer[0] = '\0';
    if (wrong) {
        audit_repeated(step->service, step->ctx, login->known ? login->user : ACCESS_ANONYMOUS, "refused", step->text);
    }
    step->wait.holds = service_never;
    step->wait.done = delayed;
    if (!service_await(step->service, &step->wait, SERVICE_LOGIN_DELAY_MS)) {
        finish(step, LOGIN_FAILED);
    }
}

/* @lifetime_ms is that of a token; 0: the client has given a password. */
static void succeed(struct service_login_step *step, uint64_t lifetime_ms)
{
    struct service *s = step->service;
    const struct service_login *login = step->login;
    struct service_identity *who = step->who;
    uint64_t max_ms = (uint64_t)cluster_config_number(service_metadata(s), CLUSTER_CONFIG_REAUTH_MS);

    if (has_logged_in(who) && strcmp(who->principal, login->user) != 0) { /* KIP-368 */
        fail(step, ERR_AUTHENTICATION, "authentication failed: a connection cannot change its user");
        return;
    }
    if (!service_identity_set(who, login->mechanism, login->user)) {
        fail(step, ERR_AUTHENTICATION, "authentication failed: no user may have this name");
        return;
    }
    if (lifetime_ms == 0) {
        who->hash = login->verifier.hash;
        memcpy(who->mark, login->verifier.stored_key, sizeof who->mark);
        who->first_admin = guard_is_first_admin(s, login->user);
    }
    service_identity_set_roles(who, role_list_ref(step->roles));
    who->offered = false;
    service_quota_leave(who); /* it counts for this user from now on */
    step->complete = true;
    step->lifetime_ms = lifetime_ms == 0 || (max_ms != 0 && max_ms < lifetime_ms) ? max_ms : lifetime_ms;
    who->expires_ms = step->lifetime_ms == 0 ? 0 : env_now_ms(s->env) + step->lifetime_ms;
    finish(step, LOGIN_IDLE);
}

static void judge_password(struct service_login_step *step, int error)
{
    if (error == 0 && step->login->known) {
        succeed(step, 0);
    } else {
        error = error != 0 ? error : ERR_AUTHENTICATION;
        fail(step, error, error == ERR_AUTHENTICATION ? text_wrong : NULL);
    }
}

/* ---- SCRAM ------------------------------------------------------------------------------------------------------- */

/* A user who does not exist gets a verifier, too: always the same one, on every node. So neither the answers nor their
 * time show who exists. */
static int find_verifier(struct service *s, struct service_login *login, enum scram_hash hash)
{
    const struct access *a = service_access_state(s);
    const uint8_t *key = a->used ? a->secret : s->guard->params.admin_verifier.server_key;
    char name[ACCESS_USER_SIZE + 1];
    uint8_t salt[GUARD_DIGEST_SIZE] = {0};
    int length = snprintf(name, sizeof name, "%c%s", (int)hash, login->user);
    int rv = scram_hmac(SCRAM_SHA_256, key, name, (size_t)length, salt);

    scram_verifier_init(&login->verifier, hash, salt);
    login->known = guard_verifier(s, login->user, hash, &login->verifier);
    return rv;
}

static int challenge(struct service_login_step *step, const void *data, size_t size)
{
    struct service_login *login = step->login;
    enum scram_hash hash = login->mechanism == SERVICE_PROOF_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512;
    uint8_t random[GUARD_DIGEST_SIZE];
    int rv = scram_server_read(&login->scram, data, size, login->user);

    rv = rv != 0 ? rv : find_verifier(step->service, login, hash);
    rv = rv != 0 ? rv : guard_random(step->service, random);
    return rv != 0 ? rv : scram_server_first(&login->scram, &login->verifier, random, step->answer);
}

/* ---- passwords in the clear -------------------------------------------------------------------------------------- */

/* One worker checks one password at a time. A right one is remembered by a keyed hash of it and its verifier, so that
 * many connections of a user, or many requests of HTTP, cost one check. */
static uint8_t *memory_of(const struct service_login_step *step)
{
    return step->service->access->passwords[(step->digest[0] << 8 | step->digest[1]) % GUARD_PASSWORDS];
}

static bool is_remembered(const struct service_login_step *step)
{
    return memcmp(memory_of(step), step->digest, sizeof step->digest) == 0;
}

static uint8_t *checks_of_host(const struct service_login_step *step)
{
    return &step->service->access->checks_of_host[(service_hash_client(step->ctx->address) >> 32) % GUARD_HOSTS];
}

static void check_run(struct env_work *work)
{
    struct service_login_step *step = container_of(work, struct service_login_step, work);
    step->error = scram_check_password(&step->login->verifier, step->claim.password);
}

static void check_done(struct env_work *work)
{
    struct service_login_step *step = container_of(work, struct service_login_step, work);

    step->service->access->checking = false;
    if (step->error == 0) {
        memcpy(memory_of(step), step->digest, sizeof step->digest);
    }
    judge_password(step, step->service->ending ? ERR_SHUTDOWN : step->error);
}

static bool has_turn(struct service *s, struct service_wait *wait)
{
    return !s->access->checking || is_remembered(container_of(wait, struct service_login_step, wait));
}

static void take_turn(struct service_wait *wait, int error)
{
    struct service_login_step *step = container_of(wait, struct service_login_step, wait);

    --*checks_of_host(step);
    if (error != 0 || is_remembered(step)) {
        judge_password(step, error != 0 ? ERR_BUSY : 0);
        return;
    }
    step->service->access->checking = true;
    step->work.run = check_run;
    step->work.done = check_done;
    env_work(step->service->env, ENV_QUEUE_POOL, &step->work);
}

static void check_password(struct service_login_step *step)
{
    struct service *s = step->service;
    struct service_login *login = step->login;
    uint8_t key[GUARD_DIGEST_SIZE];
    int rv;

    memcpy(login->user, step->claim.user, sizeof login->user);
    rv = find_verifier(s, login, SCRAM_SHA_256);
    login->known = login->known || guard_verifier(s, login->user, SCRAM_SHA_512, &login->verifier);
    rv = rv != 0 ? rv
                 : scram_hmac(SCRAM_SHA_256, s->guard->params.secret, login->verifier.stored_key, SCRAM_KEY_MAX, key);
    rv =
        rv != 0 ? rv : scram_hmac(SCRAM_SHA_256, key, step->claim.password, strlen(step->claim.password), step->digest);
    if (rv != 0 || is_remembered(step)) {
        judge_password(step, rv);
        return;
    }
    step->wait.holds = has_turn;
    step->wait.done = take_turn;
    if (*checks_of_host(step) == CHECKS_OF_HOST_MAX || !service_await(s, &step->wait, CHECK_TIMEOUT_MS)) {
        judge_password(step, ERR_BUSY);
        return;
    }
    ++*checks_of_host(step);
}

/* ---- tokens ------------------------------------------------------------------------------------------------------ */

/* Keys that only the console's single sign-on has discovered verify no bearer token. */
static struct oauth_keys *keys_for(const struct service *s, const struct sasl_claim *claim)
{
    const struct service_security *params = &s->guard->params;
    bool is_service = !service_oauth_enabled(&params->oauth) ||
                      (service_oauth_enabled(&params->services) &&
                       jwt_names_issuer(claim->token, claim->token_length, params->services.issuer));

    return is_service ? &s->access->services_keys : &s->access->oauth_keys;
}

/* Returns what is wrong, or NULL. *needs_keys: other keys might change the verdict. */
static const char *check_token(struct service_login_step *step, bool *needs_keys)
{
    struct service *s = step->service;
    const struct service_oauth *oauth = step->keys->params;
    const struct jwks *keys = oauth_keys_current(step->keys);
    struct jwt jwt = {.issuer = oauth->issuer,
                      .audience = oauth->audience,
                      .subject_claim = oauth->subject_claim,
                      .roles_claim = oauth->roles_claim,
                      .roles_delimiter = oauth->roles_delimiter,
                      .prefix = oauth->prefix,
                      .reserved = oauth->prefix == NULL ? service_reserved_prefix(&s->guard->params) : NULL,
                      .wall_ms = service_wall_ms(s)};
    const char *wrong = keys == NULL ? "the node cannot read its keys for tokens"
                                     : jwt_check(keys, step->claim.token, step->claim.token_length, &jwt);
    int64_t left_ms = jwt.expires_ms - jwt.wall_ms;

    *needs_keys = keys == NULL || jwt.no_key_verifies;
    if (wrong != NULL) {
        return wrong;
    }
    role_list_release(step->roles);
    step->roles = jwt.roles;
    if (guard_has_password(s, jwt.subject)) {
        return GUARD_NAME_TAKEN;
    }
    snprintf(step->login->user, sizeof step->login->user, "%s", jwt.subject);
    step->lifetime_ms = left_ms > LIFETIME_MIN_MS ? (uint64_t)left_ms : LIFETIME_MIN_MS;
    const char *unprefixed = jwt.subject + (oauth->prefix != NULL ? strlen(oauth->prefix) : 0);
    const char *claimed = step->claim.user;
    return claimed[0] == '\0' || strcmp(claimed, jwt.subject) == 0 || strcmp(claimed, unprefixed) == 0
               ? NULL
               : "the token is another user's";
}

/* Like check_token(). If the keys should be downloaded first, it leaves a copy of the token in @step. */
static const char *receive_token(struct service_login_step *step)
{
    bool needs_keys;

    step->keys = keys_for(step->service, &step->claim);
    const char *wrong = check_token(step, &needs_keys);
    if (needs_keys && step->keys->params->jwks_url != NULL) {
        step->token = malloc(step->claim.token_length + 1);
    }
    if (step->token != NULL) {
        step->claim.token = memcpy(step->token, step->claim.token, step->claim.token_length);
    }
    return wrong;
}

static void judge_token(struct service_login_step *step, const char *wrong)
{
    if (wrong != NULL) {
        fail(step, ERR_AUTHENTICATION, wrong);
    } else {
        succeed(step, step->lifetime_ms);
    }
}

static bool has_fresh_keys(struct service *s, struct service_wait *wait)
{
    const struct service_login_step *step = container_of(wait, struct service_login_step, wait);

    return step->keys->finished >= step->download;
}

static void check_token_again(struct service_wait *wait, int error)
{
    struct service_login_step *step = container_of(wait, struct service_login_step, wait);
    bool needs_keys;
    const char *wrong = check_token(step, &needs_keys);

    explicit_bzero(step->token, step->claim.token_length);
    free(step->token);
    step->token = NULL;
    /* Clients give up after a refusal, so a node that could not judge the token tells them to try again. */
    if (error == ERR_SHUTDOWN || step->keys->set == NULL) {
        const char *text = "the node has not loaded the issuer's keys yet: try again, or see cairn cluster check";
        fail(step, ERR_BUSY, error == ERR_SHUTDOWN ? err_text(error) : text);
    } else {
        judge_token(step, wrong);
    }
}

/* Continues after receive_token(). */
static void answer_token(struct service_login_step *step, const char *wrong)
{
    if (step->token == NULL) {
        judge_token(step, wrong);
        return;
    }
    step->download = oauth_keys_refresh(step->keys);
    step->wait.holds = has_fresh_keys;
    step->wait.done = check_token_again;
    if (!service_await(step->service, &step->wait, KEYS_TIMEOUT_MS)) {
        check_token_again(&step->wait, ERR_SHUTDOWN);
    }
}

/* ---- messages ---------------------------------------------------------------------------------------------------- */

void service_login_step(struct service *s, const struct service_context *ctx, struct service_login_step *step,
                        const void *data, size_t size)
{
    struct service_login *login = step->login;
    bool first = login->state == LOGIN_BEGUN;
    const char *wrong = NULL;
    int rv = 0;

    assert(service_login_expects(login));
    login->state = LOGIN_CHECKING;
    step->service = s;
    step->ctx = ctx;
    if (login->mechanism == SERVICE_PROOF_OAUTHBEARER) {
        wrong = sasl_read_bearer(data, size, &step->claim) ? receive_token(step) : text_malformed;
    } else if (login->mechanism == SERVICE_PROOF_PLAIN) {
        rv = sasl_read_plain(data, size, &step->claim) ? 0 : ERR_MALFORMED;
    } else {
        rv = first ? challenge(step, data, size)
                   : scram_server_final(&login->scram, &login->verifier, data, size, step->answer);
    }
    if (size > 0) {
        explicit_bzero((void *)(uintptr_t)data, size); /* now, because the caller may free it in @done */
    }
    if (login->mechanism == SERVICE_PROOF_OAUTHBEARER) {
        answer_token(step, wrong);
    } else if (rv != 0 || !first) {
        judge_password(step, rv);
    } else if (login->mechanism == SERVICE_PROOF_PLAIN) {
        check_password(step);
    } else {
        finish(step, LOGIN_CHALLENGED);
    }
}

void service_login_http(struct service *s, const struct service_context *ctx, struct service_login_step *step,
                        const char *authorization)
{
    bool readable = sasl_read_http(authorization, &step->claim);

    step->service = s;
    step->ctx = ctx;
    step->login->mechanism = step->claim.token != NULL ? SERVICE_PROOF_OAUTHBEARER : SERVICE_PROOF_PLAIN;
    if (!readable) {
        fail(step, ERR_MALFORMED, NULL);
    } else if (!is_offered(s, ctx, step->login->mechanism)) {
        fail(step, ERR_AUTHENTICATION, "passwords and tokens need TLS, and tokens need a JWKS URL or file on the node");
    } else if (step->claim.token != NULL) {
        answer_token(step, receive_token(step));
    } else {
        check_password(step);
    }
}
