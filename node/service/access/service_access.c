#include "node/service/access/service_access.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/service/access/access_internal.h"
#include "node/service/access/oidc_discovery.h"
#include "node/service/access/service_login.h"
#include "node/service/service_administrators.h"

bool service_access_check(const struct service *s, const Acl *asked, struct role_list *roles, const char **admin_role,
                          const Acl **rule)
{
    const struct access *a = service_access_state(s);
    const struct access_names names = {"", roles};
    const Acl create = acl_make(asked->user, ACL_CREATE, ACL_CLUSTER, ACL_CLUSTER_NAME, asked->host);
    const Admin *admin = access_find_admin(a, asked->user, asked->host, names);

    *rule = NULL;
    *admin_role = NULL;
    if (admin != NULL || guard_is_first_admin(s, asked->user)) {
        *admin_role = admin != NULL ? admin->role : "";
        return true;
    }
    bool allowed = guard_allows(s, asked, names);
    *rule = access_decide(a, asked, names);
    if (allowed && (*rule == NULL || (*rule)->deny)) { /* another right stands in for it */
        *rule = asked->operation == ACL_CREATE ? access_decide(a, &create, names) : NULL;
    }
    return allowed;
}

const char *service_first_admin(const struct service *s)
{
    return guard_is_first_admin(s, s->guard->params.admin) ? s->guard->params.admin : "";
}

static void finish(struct service_access *a, int error, const char *text)
{
    a->error = error;
    snprintf(a->text, sizeof a->text, "%s", text != NULL && text[0] != '\0' ? text : err_text(error));
    a->done(a);
}

static void stored(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_access *a = container_of(proposal, struct service_access, proposal);

    list_remove(&a->changing.link);
    a->removed = error == 0 ? (uint32_t)reply->value : 0;
    finish(a, error, reply != NULL ? reply->text : NULL);
}

static void propose(struct service_access *a)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__AccessChange change = CAIRN__NATIVE__ACCESS_CHANGE__INIT;
    uint8_t secret[GUARD_DIGEST_SIZE];
    AdminLogins logins = administrators_logins(a->service);
    const char *lock_out = NULL;

    change.remove = &a->remove;
    change.put = &a->put;
    if (a->listener != NULL && administrators_needed(a->service, a->listener)) {
        lock_out = administrators_lock_out(a->service, a->listener, &change);
        if (metadata_fsm_version(service_metadata(a->service)) >= SAFE_DEFAULTS_VERSION) {
            command.keeps_admin = &logins;
        }
    }
    if (lock_out != NULL) {
        finish(a, ERR_REFUSED, lock_out);
        return;
    }
    if (guard_random(a->service, secret) != 0) {
        finish(a, ERR_NOMEM, NULL);
        return;
    }
    change.secret = (ProtobufCBinaryData){service_access_state(a->service)->used ? 0 : sizeof secret, secret};
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ACCESS;
    command.change_access = &change;
    a->proposal.done = stored;
    a->proposal.confirmations = &a->confirmations;
    a->proposal.timeout_ms = a->barrier.timeout_ms;
    service_propose_change(a->service, &a->changing, &command, &a->proposal);
}

static bool is_empty(const AccessItems *items)
{
    return protobuf_c_message_get_packed_size(&items->base) == 0;
}

/* protobuf-c keeps the fields that it does not know, even malformed ones. They would make a command that no node can
 * read. */
static bool has_unknown_fields(const AccessItems *items)
{
    for (enum access_table table = 0; table < ACCESS_TABLES; table++) {
        size_t n;
        ProtobufCMessage **list = access_items(items, table, &n);
        for (size_t i = 0; i < n; i++) {
            if (list[i]->n_unknown_fields > 0) {
                return true;
            }
        }
    }
    return false;
}

static void current(struct cluster_barrier *barrier, int error)
{
    struct service_access *a = container_of(barrier, struct service_access, barrier);

    if (error == 0 && a->change != NULL) {
        error = a->change(a);
    }
    if (error != 0 || (is_empty(&a->remove) && is_empty(&a->put))) {
        finish(a, error, NULL);
    } else if (has_unknown_fields(&a->remove) || has_unknown_fields(&a->put)) {
        finish(a, ERR_INVALID, "an item has fields that this node does not know");
    } else {
        propose(a);
    }
}

static int authorize(struct service *s, const struct service_context *ctx, const struct service_access *a)
{
    const uint32_t quotas = 1u << ACCESS_QUOTAS;
    bool changes = a->change != NULL;
    int rv = 0;

    if ((a->tables & quotas) != 0) {
        rv = service_authorize_as(s, ctx, changes ? ACL_ALTER_CONFIGS : ACL_DESCRIBE_CONFIGS, ACL_CLUSTER,
                                  ACL_CLUSTER_NAME);
    }
    return rv != 0 || a->tables == quotas ? rv : service_authorize(s, ctx, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

void service_access(struct service *s, const struct service_context *ctx, struct service_access *a)
{
    uint64_t now_ms = env_now_ms(s->env);
    uint64_t deadline_ms = service_deadline_of(s, ctx);
    int rv = authorize(s, ctx, a);

    a->service = s;
    a->listener = ctx->who->proof != SERVICE_PROOF_LOCAL ? ctx->listener : NULL;
    cairn__native__access_items__init(&a->remove);
    cairn__native__access_items__init(&a->put);
    if (rv != 0) {
        finish(a, rv, NULL);
        return;
    }
    a->proposal.user = ctx->who->principal;
    a->changing.who = ctx->who;
    a->barrier.done = current;
    a->barrier.timeout_ms = deadline_ms > now_ms ? (uint32_t)(deadline_ms - now_ms) : 1;
    cluster_barrier(service_cluster(s), &a->barrier);
}

/* The environment's numbers alone could be guessed, and a simulation has no other source. */
int guard_random(struct service *s, uint8_t out[GUARD_DIGEST_SIZE])
{
    const uint64_t unique[] = {++s->access->randoms, env_random(s->env)};
    return scram_hmac(SCRAM_SHA_256, s->guard->params.secret, unique, sizeof unique, out);
}

void service_secure(struct service *s, const struct service_security *params)
{
    s->guard->params = *params;
    oauth_keys_open(&s->access->oauth_keys, s->env, &s->guard->params.oauth);
    oauth_keys_open(&s->access->services_keys, s->env, &s->guard->params.services);
    if (params->oidc != NULL) {
        s->access->oidc = oidc_discovery_new(s->env, &s->guard->params, &s->access->oauth_keys);
        if (s->access->oidc == NULL) {
            env_fatal(s->env, "out of memory");
        }
    }
}

int service_init_access(struct service *s)
{
    s->access = calloc(1, sizeof *s->access);
    if (s->access == NULL) {
        return ERR_NOMEM;
    }
    list_init(&s->access->logouts);
    s->access->topic = audit_topic_new(s);
    return s->access->topic == NULL ? ERR_NOMEM : 0;
}

void service_free_access(struct service *s)
{
    session_table_close(&s->access->sessions);
    audit_topic_free(s->access->topic);
    oauth_keys_close(&s->access->oauth_keys);
    oauth_keys_close(&s->access->services_keys);
    oidc_discovery_free(s->access->oidc);
    explicit_bzero(s->access, sizeof *s->access);
}
