/* Authentication, and the calls about users, access rules and quotas. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/native/native_group.h"
#include "node/service/access/rule_warnings.h"
#include "node/service/access/service_access.h"
#include "node/service/service_guard.h"

/* ---- authenticate ------------------------------------------------------------------------------------------------ */

struct login_request {
    struct native_request request;
    struct service_login_step step;
};

static void stepped(struct service_login_step *step)
{
    struct login_request *r = container_of(step, struct login_request, step);
    Cairn__Native__AuthenticateResponse response = CAIRN__NATIVE__AUTHENTICATE_RESPONSE__INIT;

    if (step->error != 0) {
        native_fail(&r->request, step->error, step->text);
        return;
    }
    response.data = (ProtobufCBinaryData){strlen(step->answer), (uint8_t *)step->answer};
    response.complete = step->complete;
    response.lifetime_ms = step->lifetime_ms;
    native_answer(&r->request, 0, &response.base, NULL);
}

static void refuse_mechanism(struct native_request *request)
{
    struct native_session *session = request->session;
    Cairn__Native__AuthenticateResponse response = CAIRN__NATIVE__AUTHENTICATE_RESPONSE__INIT;
    const char *names[SERVICE_MECHANISMS_MAX];

    if (service_mechanisms(session->service, &request->ctx, names) > 0) {
        native_fail(request, ERR_AUTHENTICATION,
                    "the node does not accept this mechanism here: PLAIN and OAUTHBEARER need TLS, and OAUTHBEARER "
                    "needs sasl.oauthbearer.jwks.endpoint.url or oauth.keys.file on the node");
        return;
    }
    session->who.offered = session->who.proof != SERVICE_PROOF_LOCAL;
    response.not_needed = true;
    native_answer(request, 0, &response.base, NULL);
}

int native_authenticate(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__AuthenticateRequest *m = native_message(call);
    bool first = m->mechanism[0] != '\0';
    int rv = first ? service_login_begin(session->service, &session->ctx, &session->login, m->mechanism) : 0;
    struct login_request *r;

    explicit_bzero((void *)(uintptr_t)call->frame->message, call->frame->header.message_length);
    if (rv == ERR_INVALID || (rv == 0 && !service_login_expects(&session->login))) {
        return ERR_MALFORMED;
    }
    r = native_request_new(session, call, sizeof *r);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->step.login = &session->login;
    r->step.who = &session->who;
    r->step.done = stepped;
    if (rv != 0) {
        refuse_mechanism(&r->request);
    } else if (first && m->data.len == 0) {
        stepped(&r->step);
    } else {
        service_login_step(session->service, &r->request.ctx, &r->step, m->data.data, m->data.len);
    }
    return 0;
}

/* ---- alter ------------------------------------------------------------------------------------------------------- */

struct access_request {
    struct native_request request;
    struct service_access access;
};

static struct native_request *request_of(struct service_access *a)
{
    return &container_of(a, struct access_request, access)->request;
}

static int begin(struct native_session *session, struct native_call *call, uint32_t timeout_ms,
                 const struct service_access *access)
{
    struct access_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    native_request_keep(&r->request, call);
    native_limit(&r->request, timeout_ms);
    r->request.long_answer = true;
    r->access = *access;
    service_access(session->service, &r->request.ctx, &r->access);
    return 0;
}

/* Returns the tables that have items, as bits. */
static uint32_t copy_items(const AccessItems *from, AccessItems *to)
{
    uint32_t tables = 0;

    for (enum access_table table = 0; table < ACCESS_TABLES; table++) {
        size_t n;
        ProtobufCMessage **items = access_items(from, table, &n);
        access_items_set(to, table, items, n);
        tables |= (uint32_t)(n > 0) << table;
    }
    return tables;
}

static int change(struct service_access *a)
{
    const Cairn__Native__AlterAccessRequest *m = (const void *)request_of(a)->message;

    (void)copy_items(m->remove, &a->remove);
    (void)copy_items(m->put, &a->put);
    return 0;
}

/* Passwords, quotas and new administrators work as expected whatever the setting of authorization is. */
static bool changes_rules(const struct service_access *a)
{
    return a->put.n_acls + a->remove.n_acls > 0 || access_has_role(&a->put) || access_has_role(&a->remove) ||
           (a->remove.n_admins > 0 && rules_exist(a->service));
}

static void altered(struct service_access *a)
{
    Cairn__Native__AlterAccessResponse response = CAIRN__NATIVE__ALTER_ACCESS_RESPONSE__INIT;
    struct not_enforced open;

    if (a->error != 0) {
        native_fail(request_of(a), a->error, a->text);
        return;
    }
    if (changes_rules(a) && rules_not_enforced(a->service, &open)) {
        response.not_enforced = open.warning;
    }
    response.knows_roles = true;
    response.removed = a->removed;
    response.confirmed_nodes = a->confirmations.n_confirmed;
    response.unconfirmed_nodes = a->confirmations.unconfirmed;
    response.n_unconfirmed_nodes = a->confirmations.n_unconfirmed;
    native_answer(request_of(a), 0, &response.base, NULL);
}

int native_alter_access(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__AlterAccessRequest *m = native_message(call);
    struct service_access a = {.change = change, .done = altered};

    a.tables = copy_items(m->remove, &a.remove) | copy_items(m->put, &a.put);
    return begin(session, call, m->timeout_ms, &a);
}

/* ---- describe ---------------------------------------------------------------------------------------------------- */

static void add_missing(void *data, Acl *asked, uint64_t count)
{
    Cairn__Native__DescribeAccessResponse *response = data;
    Cairn__Native__MissingAcl *out = response->missing[response->n_missing++];

    cairn__native__missing_acl__init(out);
    out->acl = asked;
    out->count = count;
}

/* Replace the credentials by copies without keys, in *@block. */
static bool hide_keys(AccessItems *items, bool salts, void **block)
{
    Credential **copies = (Credential **)group_messages_new(items->n_credentials, sizeof(Credential), block);

    for (size_t i = 0; copies != NULL && i < items->n_credentials; i++) {
        cairn__native__credential__init(copies[i]);
        copies[i]->user = items->credentials[i]->user;
        copies[i]->mechanism = items->credentials[i]->mechanism;
        copies[i]->iterations = items->credentials[i]->iterations;
        copies[i]->managed_by = items->credentials[i]->managed_by;
        copies[i]->salt = salts ? items->credentials[i]->salt : copies[i]->salt;
    }
    items->credentials = copies;
    return copies != NULL;
}

/* For a client that may not know roles. It still sees their rules, with an empty user, so that no export or copy of its
 * list can be stored without them. But they have no owner, or an older "cairn apply --prune" would remove them. */
static bool hide_roles(AccessItems *items, void **block)
{
    Acl **copies = (Acl **)group_messages_new(items->n_acls, sizeof(Acl), block);

    for (size_t i = 0; copies != NULL && i < items->n_acls; i++) {
        *copies[i] = *items->acls[i];
        if (copies[i]->role[0] != '\0') {
            copies[i]->managed_by = (char *)(uintptr_t)protobuf_c_empty_string;
        }
    }
    items->acls = copies;
    while (items->n_admins > 0 && items->admins[0]->role[0] != '\0') { /* roles sort first */
        items->admins++;
        items->n_admins--;
    }
    return copies != NULL;
}

/* NULL: out of memory. */
static protobuf_c_boolean *compare_keys(const struct service *s, const Cairn__Native__DescribeAccessRequest *m)
{
    protobuf_c_boolean *equal = calloc(m->n_compare + 1, sizeof *equal);

    for (size_t i = 0; equal != NULL && i < m->n_compare; i++) {
        const Credential *sent = m->compare[i];
        const Credential *stored = access_credential(service_access_state(s), sent->user, sent->mechanism);
        equal[i] = stored != NULL && stored->stored_key.len == sent->stored_key.len &&
                   memcmp(stored->stored_key.data, sent->stored_key.data, sent->stored_key.len) == 0;
    }
    return equal;
}

static Cairn__Native__Caller caller_of(const struct service *s, const struct service_context *ctx)
{
    Cairn__Native__Caller caller = CAIRN__NATIVE__CALLER__INIT;

    caller.user = (char *)(uintptr_t)ctx->who->principal;
    caller.alias = (char *)(uintptr_t)ctx->who->alias;
    if (ctx->who->roles != NULL) {
        caller.roles = ctx->who->roles->names;
        caller.n_roles = ctx->who->roles->n;
    }
    caller.exempt = ctx->who->proof == SERVICE_PROOF_LOCAL || ctx->who->first_admin;
    if (!caller.exempt) {
        caller.address = (char *)(uintptr_t)ctx->address;
        caller.listener = (char *)(uintptr_t)ctx->listener;
        caller.authorization = (char *)(uintptr_t)guard_policy(s, ctx->listener).authorization;
    }
    return caller;
}

static void answer_lists(struct native_request *request, const Cairn__Native__DescribeAccessRequest *m)
{
    struct service *s = request->session->service;
    Cairn__Native__DescribeAccessResponse response = CAIRN__NATIVE__DESCRIBE_ACCESS_RESPONSE__INIT;
    AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Cairn__Native__Caller caller = caller_of(s, &request->ctx);
    void *blocks[3] = {NULL, NULL, NULL};
    struct not_enforced open;

    if ((m->tables == 0 || rules_exist(s)) && rules_not_enforced(s, &open)) {
        response.not_enforced = open.warning;
    }
    for (enum access_table table = 0; table < ACCESS_TABLES; table++) {
        const struct access_list *list = &service_access_state(s)->tables[table];
        access_items_set(&items, table, list->items, (m->tables >> table & 1) != 0 ? list->n : 0);
    }
    response.items = &items;
    response.missing = (Cairn__Native__MissingAcl **)group_messages_new(m->missing ? SERVICE_MISSING_MAX : 0,
                                                                        sizeof **response.missing, &blocks[0]);
    response.caller = &caller;
    response.knows_roles = true;
    response.equal = compare_keys(s, m);
    response.n_equal = m->salts ? m->n_compare : 0;
    if (response.missing != NULL && response.equal != NULL && hide_keys(&items, m->salts, &blocks[1]) &&
        ((m->tables >> ACCESS_MEMBERS & 1) != 0 || hide_roles(&items, &blocks[2]))) {
        response.missing_incomplete = m->missing && !service_missing(s, add_missing, &response);
        native_answer(request, 0, &response.base, NULL);
    } else {
        native_fail(request, ERR_NOMEM, NULL);
    }
    free(response.equal);
    free(blocks[0]);
    free(blocks[1]);
    free(blocks[2]);
}

/* A group or a transactional id can have a name that no rule may have, such as one with a control character. */
static int check_question(Acl asked, char text[ERRMSG_SIZE])
{
    if (asked.resource == ACL_GROUP || asked.resource == ACL_TRANSACTIONAL_ID) {
        asked.name = (char *)(uintptr_t)ACL_EVERY;
    }
    return access_check(ACCESS_ACLS, &asked.base, text);
}

static void answer_check(struct native_request *request, const Cairn__Native__DescribeAccessRequest *m)
{
    Cairn__Native__DescribeAccessResponse response = CAIRN__NATIVE__DESCRIBE_ACCESS_RESPONSE__INIT;
    AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;
    Admin *admins = &admin;
    char text[ERRMSG_SIZE];
    struct role_list *roles;
    const char *admin_role;
    const Acl *rule;
    struct not_enforced open;

    if (m->check->role[0] != '\0' || check_question(*m->check, text) != 0) {
        native_fail(request, ERR_INVALID, m->check->role[0] != '\0' ? "a check needs a user; pass its roles separately" : text);
        return;
    }
    int rv = role_list_new((const char **)(uintptr_t)m->roles, m->n_roles, &roles);
    if (rv != 0) {
        native_fail(request, rv, NULL);
        return;
    }
    response.allowed = service_access_check(request->session->service, m->check, roles, &admin_role, &rule);
    role_list_release(roles);
    if (rules_not_enforced(request->session->service, &open)) {
        response.not_enforced = open.warning;
    }
    response.items = &items;
    admin.user = m->check->user;
    admin.role = (char *)(uintptr_t)admin_role;
    items.admins = &admins;
    items.n_admins = admin_role != NULL;
    items.acls = (Acl **)(uintptr_t)&rule;
    items.n_acls = rule != NULL;
    native_answer(request, 0, &response.base, NULL);
}

static void described(struct service_access *a)
{
    const Cairn__Native__DescribeAccessRequest *m = (const void *)request_of(a)->message;
    int rv = a->error;

    /* Whoever can compare passwords can also guess them, so it takes the right to replace them. */
    if (rv == 0 && m->salts) {
        rv = service_authorize_as(a->service, &request_of(a)->ctx, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME);
    }
    if (rv != 0) {
        native_fail(request_of(a), rv, a->error != 0 ? a->text : NULL);
    } else if (m->check != NULL) {
        answer_check(request_of(a), m);
    } else {
        answer_lists(request_of(a), m);
    }
}

/* Whether the caller has the right on every name. Whoever may describe the cluster can read the rules, and may also learn
 * that no existing subject is hidden. */
static bool may_on_all(const struct service *s, const struct service_context *ctx, const Acl *asked)
{
    const struct access_list *rules = &service_access_state(s)->tables[ACCESS_ACLS];
    bool by_subject = asked->resource == ACL_SUBJECT && service_may(s, ctx, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME);
    bool may = by_subject || service_may(s, ctx, asked->operation, asked->resource, ACL_EVERY);

    for (const struct registry_subject *subject = metadata_fsm_registry(service_metadata(s))->subjects;
         by_subject && may && subject != NULL; subject = subject->hh.next) {
        may = subject->n == 0 || service_may(s, ctx, asked->operation, ACL_SUBJECT, subject->name);
    }
    for (size_t i = 0; !by_subject && may && i < rules->n; i++) {
        const Acl *rule = (const Acl *)rules->items[i];
        may = !rule->deny || rule->resource != asked->resource ||
              service_may(s, ctx, asked->operation, asked->resource, rule->name);
    }
    return may;
}

/* A check without user and host is about the caller, and needs no right: dry runs use it. The caller is reported as an
 * administrator if no rule limits it. The prefix "*" asks about all names. */
static int check_own_right(struct native_session *session, struct native_call *call, const Acl *asked)
{
    Cairn__Native__DescribeAccessResponse response = CAIRN__NATIVE__DESCRIBE_ACCESS_RESPONSE__INIT;
    struct native_request *r = native_request_new(session, call, sizeof *r);
    AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;
    Admin *admins = &admin;
    struct service *s = session->service;
    char text[ERRMSG_SIZE];
    Acl own = *asked;

    if (r == NULL) {
        return ERR_NOMEM;
    }
    own.user = own.host = (char *)(uintptr_t)ACL_EVERY;
    if (check_question(own, text) != 0) {
        native_fail(r, ERR_INVALID, text);
        return 0;
    }
    /* A lack of Describe only hides something, so it is no refusal to log. Nor is it one if the question has a prefix,
     * which no operation has. */
    bool of_all = own.prefixed && strcmp(own.name, ACL_EVERY) == 0;
    int rv = own.operation == ACL_DESCRIBE || own.prefixed
                 ? 0
                 : service_authorize_as(s, &r->ctx, own.operation, own.resource, own.name);

    if (rv != 0) {
        native_fail(r, rv, NULL);
        return 0;
    }
    response.allowed =
        of_all ? may_on_all(s, &r->ctx, &own) : service_may(s, &r->ctx, own.operation, own.resource, own.name);
    response.items = &items;
    items.admins = &admins;
    items.n_admins = !service_checks_rights(s, &r->ctx) || service_is_admin(s, &r->ctx);
    native_answer(r, 0, &response.base, NULL);
    return 0;
}

/* The rights on @name that the caller has lacked. It needs no right for this. It must give the name, because a request
 * can lack rights on resources whose names its user may not learn. */
static int list_own_missing(struct native_session *session, struct native_call *call, const char *name)
{
    Cairn__Native__DescribeAccessResponse response = CAIRN__NATIVE__DESCRIBE_ACCESS_RESPONSE__INIT;
    struct native_request *r = native_request_new(session, call, sizeof *r);
    void *block = NULL;

    if (r == NULL) {
        return ERR_NOMEM;
    }
    response.missing =
        (Cairn__Native__MissingAcl **)group_messages_new(SERVICE_MISSING_MAX, sizeof **response.missing, &block);
    if (response.missing == NULL) {
        native_fail(r, ERR_NOMEM, NULL);
        return 0;
    }
    missing_tell_user(session->service, r->ctx.who->principal, name, add_missing, &response);
    native_answer(r, 0, &response.base, NULL);
    free(block);
    return 0;
}

int native_describe_access(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__DescribeAccessRequest *m = native_message(call);
    uint32_t rules = m->missing || m->check != NULL ? 1u << ACCESS_ACLS : 0;

    if (m->tables == 0 && m->check != NULL && m->check->user[0] == '\0' && m->check->host[0] == '\0') {
        return m->missing ? list_own_missing(session, call, m->check->name) : check_own_right(session, call, m->check);
    }
    return begin(session, call, m->timeout_ms,
                 &(struct service_access){.tables = m->tables | rules, .done = described});
}
