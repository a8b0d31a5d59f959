#include "node/service/access/service_session.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_sessions.h"
#include "node/service/access/access_internal.h"
#include "node/service/task/task.h"
#include "proto/base/base64.h"
#include "proto/base/mutant.h"

#define TIMEOUT_MS 3000 /* for the metadata group; an election takes less */
#define RETRY_MS 1000
#define LOOKUPS_MAX 64 /* barriers for unknown tokens, which anybody can send */

_Static_assert(sizeof service_identity_node.session == SESSION_DIGEST_SIZE, "an identity holds a digest");

/* The state of the three kinds of task. */
struct operation {
    struct service_session *request; /* NULL: it has its response */
    struct service_context ctx;
    uint8_t digest[SESSION_DIGEST_SIZE];
    /* opening */
    struct service_identity user;
    const char *method;
    /* resuming */
    struct service_identity *who;
    const char *token;
    struct cluster_barrier barrier;
    struct task_op op;
    int error;
    /* closing */
    struct list link; /* in access_feature.logouts */
};

int service_random(struct service *s, uint8_t *out, size_t size)
{
    uint8_t random[GUARD_DIGEST_SIZE] = {0};
    int rv = guard_random(s, random);

    assert(size <= sizeof random);
    memcpy(out, random, size);
    return rv;
}

/* A token is as long as a key, and as random. So a digest that is keyed with it reveals nothing, even in a backup.
 * Errors: ERR_AUTHENTICATION it is no token; ERR_NOMEM. */
static int digest_with(const char *token, const void *data, size_t size, uint8_t out[SESSION_DIGEST_SIZE])
{
    if (strlen(token) != SERVICE_SESSION_TOKEN_SIZE - 1) {
        return ERR_AUTHENTICATION;
    }
    return scram_hmac(SCRAM_SHA_256, (const uint8_t *)token, data, size, out);
}

static int digest_token(const char *token, uint8_t out[SESSION_DIGEST_SIZE])
{
    return digest_with(token, token, strlen(token), out);
}

static const ConsoleSession *find_shared(const struct service *s, const uint8_t *digest)
{
    return session_table_find(metadata_fsm_sessions(service_metadata(s)), digest);
}

static bool is_without_password(const ConsoleSession *session, const void *data)
{
    return session->mechanism == 0;
}

/* Deleting a user does not reach this table. A verifier that is gone shows the deletion, so the sessions without one
 * end at any change that might have been one. */
static struct session_table *local_sessions(struct service *s)
{
    uint64_t index = metadata_fsm_access_index(service_metadata(s));

    if (index != s->access->sessions_index) {
        (void)session_table_remove_if(&s->access->sessions, is_without_password, NULL);
    }
    s->access->sessions_index = index;
    return &s->access->sessions;
}

static void respond(struct service_session *r, int error, const char *text)
{
    r->error = error;
    r->text = text;
    r->done(r);
}

static void respond_once(struct task *t, int error, const char *text)
{
    struct operation *o = t->state;
    struct service_session *r = o->request;

    o->request = NULL;
    if (r != NULL) {
        respond(r, error, text);
    }
}

static void operation_cancelled(struct task *t)
{
    respond_once(t, task_new_error(t->service), NULL);
}

/* NULL: @r has failed. */
static struct task *operation_new(struct service *s, const struct task_kind *kind, struct service_session *r)
{
    struct task *t = task_new(s, kind);

    if (t == NULL) {
        respond(r, task_new_error(s), NULL);
        return NULL;
    }
    ((struct operation *)t->state)->request = r;
    return t;
}

/* ---- opening ----------------------------------------------------------------------------------------------------- */

/* Gives the request a new token. @out borrows from @t and from @verifier_digest. Errors: ERR_NOMEM. */
static int make_session(struct task *t, uint8_t verifier_digest[SESSION_DIGEST_SIZE], ConsoleSession *out)
{
    struct operation *o = t->state;
    struct service_session *r = o->request;
    uint64_t now_ms = env_now_ms(t->service->env);
    uint64_t end_ms = o->user.expires_ms != 0 ? o->user.expires_ms : UINT64_MAX;
    uint8_t random[GUARD_DIGEST_SIZE];
    char text[BASE64_SIZE(GUARD_DIGEST_SIZE)];

    if (guard_random(t->service, random) != 0) {
        return ERR_NOMEM;
    }
    memcpy(r->token, base64_encode(BASE64_URL, random, sizeof random, text), sizeof r->token);
    r->lifetime_ms = end_ms > now_ms ? MIN(end_ms - now_ms, SERVICE_SESSION_MS) : 0;
    cairn__command__console_session__init(out);
    out->digest = (ProtobufCBinaryData){sizeof o->digest, o->digest};
    out->user = o->user.principal;
    out->expires_ms = service_wall_ms(t->service) + (int64_t)r->lifetime_ms;
    out->mechanism = o->user.hash;
    out->verifier_digest = (ProtobufCBinaryData){o->user.hash != 0 ? SESSION_DIGEST_SIZE : 0, verifier_digest};
    out->first_admin = o->user.first_admin;
    if (o->user.roles != NULL) {
        out->roles = o->user.roles->names;
        out->n_roles = o->user.roles->n;
    }
    int rv = digest_token(r->token, o->digest);
    return rv != 0 ? rv : digest_with(r->token, o->user.mark, sizeof o->user.mark, verifier_digest);
}

static void audit_sign_in(struct service *s, const struct operation *o)
{
    const struct role_list *roles = o->user.roles;
    char detail[SERVICE_AUDIT_DETAIL_SIZE];
    size_t size = (size_t)snprintf(detail, sizeof detail, "method=%s", o->method);

    for (size_t i = 0; roles != NULL && i < roles->n && size < sizeof detail; i++) {
        size += (size_t)snprintf(detail + size, sizeof detail - size, "%s%s", i > 0 ? "," : " roles=", roles->names[i]);
    }
    audit_each(s, &o->ctx, "done", detail);
}

static void end_opening(struct task *t, int error, const char *text)
{
    if (error == 0) {
        audit_sign_in(t->service, t->state);
    }
    respond_once(t, error, text);
    task_finish(t);
}

/* It gets a token of its own. A proposal that has timed out may still be committed, and a logout on another node would
 * then end only that copy. */
static void open_locally(struct task *t)
{
    struct service *s = t->service;
    uint8_t verifier_digest[SESSION_DIGEST_SIZE];
    ConsoleSession session;
    int rv = make_session(t, verifier_digest, &session);

    if (rv == 0) {
        rv = session_table_add(local_sessions(s), &session, service_wall_ms(s));
    }
    if (rv != 0) {
        end_opening(t, rv, NULL);
    } else {
        end_opening(t, 0, "the session is valid only on this node, which cannot reach the majority of the cluster");
    }
}

static void open_committed(struct task *t, int error, const struct metadata_reply *reply)
{
    if (error == 0) {
        end_opening(t, 0, NULL);
    } else if (error == ERR_AUTHENTICATION) {
        end_opening(t, error, "the session has ended: log in again");
    } else {
        open_locally(t);
    }
}

static void open_shared(struct task *t)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__OpenSession open = CAIRN__COMMAND__OPEN_SESSION__INIT;
    struct operation *o = t->state;
    uint8_t verifier_digest[SESSION_DIGEST_SIZE];
    ConsoleSession session;
    int rv = make_session(t, verifier_digest, &session);

    if (rv != 0) {
        end_opening(t, rv, NULL);
        return;
    }
    open.session = &session;
    open.now_ms = service_wall_ms(t->service);
    open.parent = (ProtobufCBinaryData){o->user.has_session ? sizeof o->user.session : 0, o->user.session};
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_OPEN_SESSION;
    command.open_session = &open;
    task_propose(t, &command, TIMEOUT_MS, open_committed);
}

static void opening_free(struct task *t)
{
    service_identity_release(&((struct operation *)t->state)->user);
}

void service_session_open(struct service *s, const struct service_context *ctx, const char *method,
                          struct service_session *r)
{
    static const struct service_call sign_in = {.name = "sign_in"};
    static const struct task_kind kind = {
        .size = sizeof(struct operation), .cancelled = operation_cancelled, .free = opening_free};

    if (ctx->who->proof != SERVICE_PROOF_PLAIN && ctx->who->proof != SERVICE_PROOF_OAUTHBEARER) {
        respond(r, ERR_INVALID, "a session requires a login with a password or a token");
        return;
    }
    struct task *t = operation_new(s, &kind, r);
    if (t == NULL) {
        return;
    }
    struct operation *o = t->state;
    service_identity_copy(&o->user, ctx->who);
    o->ctx = *ctx;
    o->ctx.who = &o->user;
    o->ctx.call = &sign_in;
    o->method = method;
    if (!service_is_cut_off(s)) {
        open_shared(t);
    } else {
        open_locally(t);
    }
}

/* ---- closing ----------------------------------------------------------------------------------------------------- */

static const char text_logout_pending[] =
    "the session has ended on this node, which cannot reach the majority of the cluster. The other nodes accept the "
    "session until it can. If this node restarts before then, they accept it until it expires";

static bool is_closing(const struct service *s, const uint8_t *digest)
{
    list_for_each (pos, &s->access->logouts) {
        if (memcmp(list_entry(pos, struct operation, link)->digest, digest, SESSION_DIGEST_SIZE) == 0) {
            return true;
        }
    }
    return false;
}

static void propose_close(struct task *t, void *data);

static void close_committed(struct task *t, int error, const struct metadata_reply *reply)
{
    const struct operation *o = t->state;
    bool is_gone = error == 0 || error == ERR_NOT_FOUND;

    respond_once(t, 0, is_gone ? NULL : text_logout_pending);
    if (is_gone || list_empty(&o->link) || MUTANT(LOGOUT_NOT_REPEATED)) {
        task_finish(t);
    } else {
        task_sleep(t, RETRY_MS, propose_close, NULL);
    }
}

static void propose_close(struct task *t, void *data)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__CloseSession close = CAIRN__COMMAND__CLOSE_SESSION__INIT;
    struct operation *o = t->state;

    close.digest = (ProtobufCBinaryData){sizeof o->digest, o->digest};
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CLOSE_SESSION;
    command.close_session = &close;
    task_propose_everywhere(t, &command, TIMEOUT_MS, close_committed);
}

static void closing_stop(struct task *t)
{
    list_remove(&((struct operation *)t->state)->link);
}

void service_session_close(struct service *s, const char *token, struct service_session *r)
{
    static const struct task_kind kind = {
        .size = sizeof(struct operation), .stop = closing_stop, .cancelled = operation_cancelled};
    uint8_t digest[SESSION_DIGEST_SIZE];
    int rv = digest_token(token, digest);

    if (rv != 0 || session_table_remove(local_sessions(s), digest)) {
        respond(r, rv == ERR_NOMEM ? rv : 0, NULL);
        return;
    }
    struct task *t = operation_new(s, &kind, r);
    if (t == NULL) {
        return;
    }
    struct operation *o = t->state;
    memcpy(o->digest, digest, sizeof digest);
    list_init(&o->link);
    /* Only these are repeated, so there are never more of them than sessions. */
    if (find_shared(s, digest) != NULL && !is_closing(s, digest)) {
        list_push_back(&s->access->logouts, &o->link);
    }
    propose_close(t, NULL);
}

/* ---- resuming ---------------------------------------------------------------------------------------------------- */

/* Errors: ERR_AUTHENTICATION the user has another password now, or none; ERR_NOMEM. */
static int resume_password(const struct service *s, const ConsoleSession *session, const char *token,
                           struct service_identity *who)
{
    uint8_t digest[SESSION_DIGEST_SIZE];
    struct scram_verifier verifier;

    who->hash = session->mechanism;
    who->first_admin = session->first_admin;
    if (!guard_verifier(s, session->user, who->hash, &verifier) ||
        who->first_admin != guard_is_first_admin(s, session->user)) {
        return ERR_AUTHENTICATION;
    }
    memcpy(who->mark, verifier.stored_key, sizeof who->mark);
    if (digest_with(token, who->mark, sizeof who->mark, digest) != 0) {
        return ERR_NOMEM;
    }
    return memcmp(digest, session->verifier_digest.data, sizeof digest) == 0 ? 0 : ERR_AUTHENTICATION;
}

/* Errors: ERR_AUTHENTICATION; ERR_NOMEM. Then o->who is unchanged. */
static int identify(struct service *s, const struct operation *o, const ConsoleSession *session)
{
    enum service_proof proof = session->mechanism != 0 ? SERVICE_PROOF_PLAIN : SERVICE_PROOF_OAUTHBEARER;
    int64_t left_ms = session->expires_ms - service_wall_ms(s);
    const char *roles[ROLE_LIST_MAX];
    struct service_identity who;

    service_identity_init(&who);
    if (left_ms <= 0 || is_closing(s, o->digest) || session->n_roles > ROLE_LIST_MAX ||
        !service_identity_set(&who, proof, session->user)) {
        return ERR_AUTHENTICATION;
    }
    if (proof == SERVICE_PROOF_OAUTHBEARER && guard_has_password(s, session->user)) {
        return ERR_AUTHENTICATION;
    }
    for (size_t i = 0; i < session->n_roles; i++) {
        roles[i] = session->roles[i];
    }
    int rv = session->mechanism != 0 ? resume_password(s, session, o->token, &who)
                                     : role_list_new(roles, session->n_roles, &who.roles);
    if (rv == 0) {
        who.encrypted = o->who->encrypted;
        who.expires_ms = env_now_ms(s->env) + (uint64_t)left_ms;
        who.has_session = session == find_shared(s, o->digest);
        memcpy(who.session, o->digest, sizeof who.session);
        service_identity_copy(o->who, &who);
    }
    service_identity_release(&who);
    return rv;
}

static const ConsoleSession *find(struct service *s, const uint8_t *digest)
{
    const ConsoleSession *session = find_shared(s, digest);

    return session != NULL ? session : session_table_find(local_sessions(s), digest);
}

/* @is_current: this node has all sessions that were committed when the request arrived. */
static void end_resuming(struct service *s, struct operation *o, bool is_current)
{
    const ConsoleSession *session = find(s, o->digest);
    struct service_session *r = o->request;
    int rv = session != NULL ? identify(s, o, session) : ERR_AUTHENTICATION;

    o->request = NULL;
    if (rv == 0) {
        (void)snprintf(r->token, sizeof r->token, "%s", o->token);
        r->lifetime_ms = (uint64_t)MAX(session->expires_ms - service_wall_ms(s), 0);
    }
    if (rv != ERR_AUTHENTICATION) {
        respond(r, rv, NULL);
        return;
    }
    audit_repeated(s, &o->ctx, session != NULL ? session->user : ACCESS_ANONYMOUS, "refused",
                   "the session has expired or is unknown");
    if (session != NULL || is_current) {
        respond(r, rv, "the session has expired: log in again");
    } else {
        respond(r, rv, "this node does not know the session, and cannot ask the other nodes now: log in again");
    }
}

static void barrier_passed(struct task *t, void *data)
{
    struct operation *o = t->state;

    end_resuming(t->service, o, o->error == 0);
    task_finish(t);
}

static void barrier_done(struct cluster_barrier *barrier, int error)
{
    struct operation *o = container_of(barrier, struct operation, barrier);

    o->error = error;
    task_op_complete(&o->op, barrier_passed, NULL);
}

void service_session_resume(struct service *s, const struct service_context *ctx, struct service_identity *who,
                            const char *token, struct service_session *r)
{
    static const struct task_kind kind = {.size = sizeof(struct operation), .cancelled = operation_cancelled};
    struct operation lookup = {.request = r, .ctx = *ctx, .who = who, .token = token};
    int rv = digest_token(token, lookup.digest);

    if (rv == ERR_NOMEM) {
        respond(r, rv, NULL);
        return;
    }
    if (rv != 0 || find(s, lookup.digest) != NULL || service_is_cut_off(s) || task_count(s, &kind) >= LOOKUPS_MAX ||
        MUTANT(SESSION_WITHOUT_BARRIER)) {
        end_resuming(s, &lookup, rv != 0);
        return;
    }
    /* The session may be so new that this node has not applied it yet. */
    struct task *t = operation_new(s, &kind, r);
    if (t != NULL) {
        struct operation *o = t->state;
        *o = lookup;
        o->barrier = (struct cluster_barrier){.done = barrier_done, .timeout_ms = TIMEOUT_MS};
        task_op_begin(t, &o->op, NULL);
        cluster_barrier(service_cluster(s), &o->barrier);
    }
}
