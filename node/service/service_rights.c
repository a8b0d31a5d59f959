#include "node/service/service_rights.h"

#include <stdio.h>
#include <string.h>

#include "node/cluster/condition.h"
#include "node/fsm/metadata/metadata_sessions.h"
#include "node/service/service_guard.h"
#include "proto/base/mutant.h"

/* The short words of the table. */
#define ACL__ ACL_NOTHING
#define OPEN SERVICE_OPEN
#define AUDITED SERVICE_AUDITED
#define COUNTED SERVICE_COUNTED
#define BY_ITEM SERVICE_BY_ITEM
#define EARLY SERVICE_EARLY
#define PRODUCES SERVICE_PRODUCES
#define FETCHES SERVICE_FETCHES
#define MUTATES SERVICE_MUTATES
#define X(name, cluster, topic, group, transaction, flags)                                                             \
    const struct service_call service_call_##name = {#name,       ACL_##cluster,     ACL_##topic,                      \
                                                     ACL_##group, ACL_##transaction, flags};
#include "node/service/service_calls.def"
#undef X

/* ---- the decision ------------------------------------------------------------------------------------------------ */

static bool is_local(const struct service_context *ctx)
{
    return ctx->who->proof == SERVICE_PROOF_LOCAL;
}

static bool rules_allow(const struct access *a, const Acl *asked, struct access_names names)
{
    const Acl *rule = access_decide(a, asked, names);
    return rule != NULL && !rule->deny;
}

static struct access_names names_of(const struct service_identity *who)
{
    return (struct access_names){who->alias, who->roles};
}

bool service_is_admin(const struct service *s, const struct service_context *ctx)
{
    return ctx->who->first_admin ||
           access_find_admin(service_access_state(s), ctx->who->principal, ctx->address, names_of(ctx->who)) != NULL;
}

bool guard_allows(const struct service *s, const Acl *asked, struct access_names names)
{
    const struct access *a = service_access_state(s);
    Acl other;

    if (access_find_admin(a, asked->user, asked->host, names) != NULL || rules_allow(a, asked, names)) {
        return true;
    }
    if (asked->operation == ACL_CREATE && asked->resource == ACL_TOPIC) {
        other = acl_make(asked->user, ACL_CREATE, ACL_CLUSTER, ACL_CLUSTER_NAME, asked->host);
        return rules_allow(a, &other, names);
    }
    other = acl_make(asked->user, ACL_WRITE, ACL_TOPIC, "", asked->host);
    return asked->operation == ACL_IDEMPOTENT_WRITE && access_allows_some(a, &other, names); /* KIP-679 */
}

bool service_has_right(const struct service *s, const struct service_context *ctx, enum acl_operation operation,
                       enum acl_resource resource, const char *name)
{
    const Acl asked = acl_make(ctx->who->principal, operation, resource, name, ctx->address);
    return is_local(ctx) || ctx->who->first_admin || guard_allows(s, &asked, names_of(ctx->who));
}

bool service_checks_rights(const struct service *s, const struct service_context *ctx)
{
    return !is_local(ctx) && guard_authorization(s, ctx->listener) != AUTHORIZATION_OFF;
}

static bool needs_no_metadata(const struct service *s, const struct service_context *ctx)
{
    /* A node that is not part of a cluster yet has nothing to hide. */
    return (ctx->call->flags & SERVICE_EARLY) != 0 &&
           ((ctx->call->flags & SERVICE_OPEN) != 0 || !cluster_formed(service_cluster(s)) ||
            cluster_listener_unlocked(service_cluster(s), ctx->listener));
}

bool service_can_judge(const struct service *s, const struct service_context *ctx)
{
    return is_local(ctx) || service_is_current(s) || needs_no_metadata(s, ctx);
}

bool service_is_fenced(const struct service *s, const struct service_context *ctx)
{
    return s->hub == NULL && /* see service_thread_admits() */
           (cluster_node_condition(service_cluster(s), service_self(s)) & (NODE_FENCED | NODE_SHARD_BLOCKED)) != 0 &&
           (ctx == NULL || !is_local(ctx)) && !MUTANT(FENCED_NODE_SERVES);
}

const char *service_fence_reason(const struct service *s)
{
    return (cluster_node_condition(service_cluster(s), service_self(s)) & NODE_SHARD_BLOCKED) != 0
               ? "a shard of this node does not run, probably because its disk hangs; use another node"
               : "this node lacks a change of users, ACLs or configs; use another node";
}

bool service_fences_call(const struct service *s, const struct service_context *ctx)
{
    return service_is_fenced(s, ctx) && !needs_no_metadata(s, ctx);
}

bool service_may(const struct service *s, const struct service_context *ctx, enum acl_operation operation,
                 enum acl_resource resource, const char *name)
{
    return is_local(ctx) ||
           (service_can_judge(s, ctx) && (guard_authorization(s, ctx->listener) != AUTHORIZATION_ENFORCE ||
                                          service_has_right(s, ctx, operation, resource, name)));
}

bool service_may_some(const struct service *s, const struct service_context *ctx, enum acl_operation operation,
                      enum acl_resource resource)
{
    const Acl asked = acl_make(ctx->who->principal, operation, resource, "", ctx->address);

    return service_may(s, ctx, operation, resource, ACL_EVERY) ||
           (service_can_judge(s, ctx) && access_allows_some(service_access_state(s), &asked, names_of(ctx->who)));
}

int32_t service_operations(const struct service *s, const struct service_context *ctx, enum acl_resource resource,
                           const char *name)
{
    int32_t bits = 0;

    for (enum acl_operation operation = ACL_READ; operation < ACL_OPERATION_END; operation++) {
        if ((acl_operations_of(resource) >> operation & 1) != 0 && service_may(s, ctx, operation, resource, name)) {
            bits |= 1 << operation;
        }
    }
    return bits;
}

/* ---- refusals ---------------------------------------------------------------------------------------------------- */

bool service_is_refusal(int error)
{
    return error == ERR_TOPIC_FORBIDDEN || error == ERR_GROUP_FORBIDDEN || error == ERR_TRANSACTION_FORBIDDEN ||
           error == ERR_FORBIDDEN;
}

/* A call that lacks a right. The hub gets it before the connection that @ctx points to is freed. */
struct lacking {
    struct service_context ctx;
    enum acl_operation operation;
    enum acl_resource resource;
    bool grantable; /* a rule could allow it */
    bool refused;
    char name[ACL_NAME_MAX + 1];
};

/* Kafka's errors have no text, so whoever looks for their cause looks into the log. */
static void log_first_denial(struct service *hub, const char *user, const char *right)
{
    char quoted[2][ERRMSG_SIZE];

    if (!hub->guard->has_logged_denial) {
        hub->guard->has_logged_denial = true;
        log_event(hub->env->logger, LOG_WARN, "acl_missing",
                  "user=%s right=%s text=\"cairn acl missing prints the commands that grant this and later denied "
                  "rights\"",
                  log_quote(quoted[0], sizeof quoted[0], user), log_quote(quoted[1], sizeof quoted[1], right));
    }
}

static void note_lacking(struct service *hub, void *data)
{
    const struct lacking *l = data;
    const Acl asked = acl_make(l->ctx.who->principal, l->operation, l->resource, l->name, l->ctx.address);
    char detail[SERVICE_AUDIT_DETAIL_SIZE];

    if (l->grantable) {
        missing_note(hub, &asked, names_of(l->ctx.who));
    }
    if (l->refused) {
        const Acl *rule = access_decide(service_access_state(hub), &asked, names_of(l->ctx.who));
        const char *role = rule != NULL && rule->deny ? rule->role : "";
        snprintf(detail, sizeof detail, "%s %s %.255s%s%.100s", acl_operation_name(asked.operation),
                 acl_resource_name(asked.resource), asked.name, role[0] != '\0' ? ", denied to role " : "", role);
        audit_repeated(hub, &l->ctx, asked.user, "refused", detail);
        if (l->grantable && rule == NULL) {
            log_first_denial(hub, asked.user, detail);
        }
    }
}

static int refusal_of(enum acl_resource resource)
{
    return resource == ACL_TOPIC              ? ERR_TOPIC_FORBIDDEN
           : resource == ACL_GROUP            ? ERR_GROUP_FORBIDDEN
           : resource == ACL_TRANSACTIONAL_ID ? ERR_TRANSACTION_FORBIDDEN
                                              : ERR_FORBIDDEN;
}

/* No rule lets a client forge the audit log, or remove records from it. */
static bool tampers_with_audit(const Acl *asked)
{
    return asked->resource == ACL_TOPIC && asked->operation != ACL_READ && asked->operation != ACL_DESCRIBE &&
           asked->operation != ACL_DESCRIBE_CONFIGS && service_audit_owns(asked->name);
}

int service_authorize_as(struct service *s, const struct service_context *ctx, enum acl_operation operation,
                         enum acl_resource resource, const char *name)
{
    const Acl asked = acl_make(ctx->who->principal, operation, resource, name, ctx->address);

    if (is_local(ctx) || operation == ACL_NOTHING) {
        return 0;
    }
    if (!service_can_judge(s, ctx)) {
        return ERR_LEADER_NOT_READY;
    }
    bool grantable = !tampers_with_audit(&asked);
    if (grantable && (!service_checks_rights(s, ctx) || service_has_right(s, ctx, operation, resource, name))) {
        return 0;
    }
    struct lacking l = {.ctx = *ctx, .operation = operation, .resource = resource, .grantable = grantable};
    l.refused = !grantable || guard_authorization(s, ctx->listener) == AUTHORIZATION_ENFORCE;
    snprintf(l.name, sizeof l.name, "%s", name);
    s->refusals++;
    if (s->hub == NULL || !MUTANT(THREAD_REFUSAL_UNAUDITED)) {
        (void)service_on_hub(s, note_lacking, &l, offsetof(struct lacking, name) + strlen(l.name) + 1);
    }
    return l.refused ? refusal_of(resource) : 0;
}

int service_authorize(struct service *s, const struct service_context *ctx, enum acl_resource resource,
                      const char *name)
{
    const struct service_call *call = ctx->call;

    if (is_local(ctx)) {
        return 0;
    }
    assert(resource != ACL_SUBJECT);
    return service_authorize_as(s, ctx,
                                resource == ACL_TOPIC     ? call->topic
                                : resource == ACL_GROUP   ? call->group
                                : resource == ACL_CLUSTER ? call->cluster
                                                          : call->transaction,
                                resource, name);
}

int service_authorize_id(struct service *s, const struct service_context *ctx, const struct uuid *topic)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), topic);
    return t == NULL ? ERR_UNKNOWN_TOPIC : service_authorize(s, ctx, ACL_TOPIC, t->name);
}

/* ---- connections ------------------------------------------------------------------------------------------------- */

bool service_must_authenticate(const struct service *s, const struct service_context *ctx)
{
    return ctx->who->proof == SERVICE_PROOF_NONE && guard_authentication(s, ctx->listener) == AUTHENTICATION_REQUIRED;
}

static bool password_holds(const struct service *s, const struct service_identity *who)
{
    struct scram_verifier v;

    return guard_verifier(s, who->principal, who->hash, &v) && memcmp(v.stored_key, who->mark, sizeof who->mark) == 0 &&
           who->first_admin == guard_is_first_admin(s, who->principal);
}

const char *service_expels(const struct service *s, const struct service_context *ctx)
{
    const struct service_identity *who = ctx->who;

    if (who->failed) {
        return "its authentication has failed";
    }
    if (who->hash != 0 && !password_holds(s, who) && !MUTANT(REMOVED_USER_STAYS)) {
        return "its user was removed, or has another password now";
    }
    if (who->proof == SERVICE_PROOF_OAUTHBEARER && guard_has_password(s, who->principal)) {
        return GUARD_NAME_TAKEN;
    }
    if (who->has_session && session_table_find(metadata_fsm_sessions(service_metadata(s)), who->session) == NULL) {
        return "its session has ended";
    }
    if (who->offered && guard_authentication(s, ctx->listener) != AUTHENTICATION_OFF) {
        return "its listener authenticates clients now";
    }
    return who->admitted && service_must_authenticate(s, ctx) ? "its listener requires authentication now" : NULL;
}

static int turn_away(struct service *s, const struct service_context *ctx, int error, const char *why, char *text)
{
    audit_repeated(s, ctx, ctx->who->principal, "refused", why);
    snprintf(text, ERRMSG_SIZE, "%s", why);
    return error;
}

int service_admit_connection(struct service *s, const struct service_context *ctx, struct service_identity *who,
                             char *text)
{
    if (!quota_admit(s, ctx, who)) {
        return turn_away(s, ctx, ERR_CLOSED, "it has more connections than its quota allows", text);
    }
    who->admitted = true;
    return 0;
}

int service_admit(struct service *s, const struct service_context *ctx, struct service_identity *who, char *text)
{
    const char *why;
    int rv;

    if (is_local(ctx) || (ctx->call->flags & SERVICE_OPEN) != 0) {
        return 0;
    }
    if (s->hub != NULL) { /* service_thread_admits() has checked the connection */
        assert(ctx->call->cluster == ACL_NOTHING);
        return 0;
    }
    why = who->expires_ms != 0 && env_now_ms(s->env) >= who->expires_ms
              ? "its session has expired, and it has not authenticated again"
              : service_expels(s, ctx);
    if (why != NULL) {
        return turn_away(s, ctx, ERR_CLOSED, why, text);
    }
    if (service_must_authenticate(s, ctx)) {
        return turn_away(s, ctx, ERR_AUTHENTICATION,
                         s->guard->params.login_client_id != NULL
                             ? "this listener requires authentication: run \"cairn login\", or give a user and a "
                               "password, a token or a certificate"
                             : "this listener requires authentication: give a user and a password, a token or a "
                               "certificate",
                         text);
    }
    rv = who->one_request ? 0 : service_admit_connection(s, ctx, who, text);
    if (rv != 0) {
        return rv;
    }
    who->admitted = true;
    if ((ctx->call->flags & (SERVICE_PRODUCES | SERVICE_FETCHES)) != 0) {
        service_identity_note_use(who, SERVICE_USE_RECORDS);
    }
    rv = (ctx->call->flags & SERVICE_BY_ITEM) != 0 ? 0 : service_authorize(s, ctx, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (rv != 0) {
        snprintf(text, ERRMSG_SIZE, "user %.100s is not authorized for \"%s\" on the cluster", who->principal,
                 acl_operation_name(ctx->call->cluster));
    }
    return rv;
}

bool service_authentication_locks_out(const struct service_context *ctx, const char *value)
{
    const struct service_identity *who = ctx->who;

    if (strcmp(value, "off") == 0) {
        return who->needs_sasl;
    }
    return strcmp(value, "required") == 0 && who->admitted && who->proof == SERVICE_PROOF_NONE && !who->offered;
}

bool service_authorization_locks_out(const struct service *s, const struct service_context *ctx, const char *value)
{
    const struct service_identity *who = ctx->who;
    const struct access *a = service_access_state(s);
    const Acl anything = acl_make(who->principal, ACL_NOTHING, 0, "", ctx->address);

    if (strcmp(value, "enforce") != 0 || guard_authorization(s, ctx->listener) == AUTHORIZATION_ENFORCE ||
        !who->admitted || service_is_admin(s, ctx)) {
        return false;
    }
    return !access_allows_some(a, &anything, names_of(who)) || missing_for(s, who->principal);
}
