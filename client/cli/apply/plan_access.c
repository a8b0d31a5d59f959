/* Plans users, ACLs and quotas. Each item stores its owner in the field managed_by. */
#include <openssl/rand.h>

#include "client/cli/apply/plan.h"
#include "proto/auth/host.h"
#include "proto/auth/scram.h"

#define REQUEST_ITEMS_MAX 200 /* the largest items still fit in a command of the metadata group */

static void *copy_of(const void *message)
{
    size_t size = ((const ProtobufCMessage *)message)->descriptor->sizeof_message;

    return memcpy(apply_alloc(size), message, size);
}

/* Puts @item as one that @owner has created, or with @owner NULL removes it. */
static void add_item(struct plan *p, enum phase phase, const struct node *at, enum access_table table, const void *item,
                     const char *owner)
{
    const char *what = table == ACCESS_QUOTAS ? "quotas" : "users and ACLs";
    struct step *step = plan_last_step(p, phase);
    ProtobufCMessage *copy = copy_of(item);
    size_t n;

    if (step == NULL || !text_is(step->what, what) || step->n_items == REQUEST_ITEMS_MAX) {
        Cairn__Native__AlterAccessRequest *m = apply_message(&cairn__native__alter_access_request__descriptor);
        m->put = apply_message(&cairn__native__access_items__descriptor);
        m->remove = apply_message(&cairn__native__access_items__descriptor);
        m->timeout_ms = p->live.cli->timeout_ms / 10 * 9;
        step = plan_step(p, phase, at, what);
        step->real = (struct plan_request){CALL_ALTER_ACCESS, m};
        step->trial = plan_right(table == ACCESS_QUOTAS ? ACL_ALTER_CONFIGS : ACL_ALTER, ACL_CLUSTER, NULL);
    }
    const Cairn__Native__AlterAccessRequest *m = step->real.message;
    AccessItems *side = owner != NULL ? m->put : m->remove;
    ProtobufCMessage **items = access_items(side, table, &n);
    *access_manager(copy) = admin_borrow(owner);
    APPEND(items, n, copy);
    access_items_set(side, table, items, n);
    step->n_items++;
}

/* @mirror: the mirror that keeps the item in sync, if any. */
static bool is_pruned(const struct plan *p, struct item *declared, const char *key, const char *owner, uint64_t mirror)
{
    return p->prune && mirror == 0 && text_is(owner, p->name) && item_find(declared, key) == NULL;
}

/* ---- ACLs and quotas ---- */

static const char *acl_text(const Acl *a)
{
    return apply_format("%s %s to %s %s %s%s%s%s", a->deny ? "deny" : "allow", a->user,
                        acl_operation_name(a->operation), acl_resource_name(a->resource), a->name,
                        a->prefixed ? " (prefix)" : "", text_is(a->host, ACL_EVERY) ? "" : " from ",
                        text_is(a->host, ACL_EVERY) ? "" : a->host);
}

static void plan_acls(struct plan *p)
{
    item_for_each (declared, p->declared->acls) {
        const Acl *now = item_value(p->live.acls, declared->key);
        const Acl *acl = declared->value;
        if (now != NULL) {
            plan_check_owner(p, declared->at, "an ACL of user", acl->user, now->managed_by);
        } else {
            plan_change(p, "create", "acl", acl_text(acl));
            add_item(p, acl->deny ? PHASE_DENY : PHASE_GRANT, declared->at, ACCESS_ACLS, acl, p->name);
        }
    }
    item_for_each (item, p->live.acls) {
        const Acl *acl = item->value;
        if (is_pruned(p, p->declared->acls, item->key, acl->managed_by, acl->mirror)) {
            plan_change(p, "delete", "acl", acl_text(acl));
            add_item(p, acl->deny ? PHASE_UNDENY : PHASE_REVOKE, NULL, ACCESS_ACLS, acl, NULL);
        }
    }
}

static void show_quota(struct plan *p, const char *action, const Quota *q, const Quota *from, const Quota *to)
{
    const char *name = apply_format("%s%s%s%s%s%s", q->user[0] != '\0' ? " user " : "", q->user,
                                    q->client[0] != '\0' ? " client " : "", q->client,
                                    q->address[0] != '\0' ? " address " : "", q->address);

    plan_field(plan_change(p, action, "quota", name + 1), quota_kind_name(q->kind),
               from != NULL ? apply_format("%.15g", from->value) : NULL,
               to != NULL ? apply_format("%.15g", to->value) : NULL);
}

static void plan_quotas(struct plan *p)
{
    item_for_each (declared, p->declared->quotas) {
        const Quota *now = item_value(p->live.quotas, declared->key);
        const Quota *quota = declared->value;
        plan_check_owner(p, declared->at, "the quota", quota_kind_name(quota->kind),
                         now != NULL ? now->managed_by : NULL);
        if (now != NULL && now->value != quota->value && now->mirror != 0) {
            plan_warn(p, declared->at,
                      "a mirror has copied this quota, and sets it back for as long as it has --sync-quotas");
        }
        if (now == NULL || now->value != quota->value) {
            show_quota(p, now == NULL ? "create" : "alter", quota, now, quota);
            add_item(p, PHASE_QUOTAS, declared->at, ACCESS_QUOTAS, quota, p->name);
        }
    }
    item_for_each (item, p->live.quotas) {
        const Quota *quota = item->value;
        if (is_pruned(p, p->declared->quotas, item->key, quota->managed_by, quota->mirror)) {
            show_quota(p, "delete", quota, quota, NULL);
            add_item(p, PHASE_QUOTAS, NULL, ACCESS_QUOTAS, quota, NULL);
        }
    }
}

/* ---- users ---- */

/* With the salt and the iterations of @stored; NULL: with a new salt. */
static Credential *derive(const char *user, const char *password, enum scram_hash hash, const Credential *stored)
{
    struct scram_verifier *v = apply_alloc(sizeof *v);
    uint8_t salt[SCRAM_RANDOM_SIZE];
    bool ok = RAND_bytes(salt, sizeof salt) == 1;

    scram_verifier_init(v, hash, salt);
    if (stored != NULL && stored->salt.len > 0 && stored->salt.len <= sizeof v->salt &&
        stored->iterations <= SCRAM_ITERATIONS_MAX) {
        v->iterations = stored->iterations;
        v->salt_size = stored->salt.len;
        memcpy(v->salt, stored->salt.data, v->salt_size);
    }
    if (!ok || scram_derive(v, password, NULL) != 0) {
        problem(NULL, "the password of user %s cannot be hashed", user);
    }
    Credential credential = scram_to_credential(user, v);
    return copy_of(&credential);
}

/* The users whose passwords differ from the declared ones. No password leaves this process: it is hashed with the
 * stored salt, and the node says whether the result is the stored key. */
static struct item *outdated_passwords(struct plan *p)
{
    Cairn__Native__DescribeAccessRequest m = CAIRN__NATIVE__DESCRIBE_ACCESS_REQUEST__INIT;
    const struct item *first = NULL;
    struct item *outdated = NULL;

    item_for_each (item, p->declared->users) {
        bool compares =
            ((struct declared_user *)item->value)->password != NULL && item_find(p->live.users, item->key) != NULL;
        first = first == NULL && compares ? item : first;
    }
    m.tables = 1u << ACCESS_CREDENTIALS;
    m.salts = true;
    const Cairn__Native__DescribeAccessResponse *salts = first != NULL ? live_describe_access(&p->live, &m) : NULL;
    if (salts == NULL && first != NULL && p->live.status == EXIT_OK) {
        plan_warn(p, first->at, "passwords are not compared: that needs alter on the cluster");
    }
    m.tables = 0;
    for (size_t i = 0; salts != NULL && i < salts->items->n_credentials; i++) {
        const Credential *stored = salts->items->credentials[i];
        const struct declared_user *user = item_value(p->declared->users, stored->user);
        if (user != NULL && user->password != NULL) {
            Credential *sent = derive(stored->user, user->password, stored->mechanism, stored);
            sent->server_key.len = 0;
            APPEND(m.compare, m.n_compare, sent);
        }
        if (m.n_compare == REQUEST_ITEMS_MAX || (m.n_compare > 0 && i + 1 == salts->items->n_credentials)) {
            const Cairn__Native__DescribeAccessResponse *answer = live_describe_access(&p->live, &m);
            for (size_t k = 0; k < m.n_compare; k++) {
                if (answer == NULL || !answer->equal[k]) {
                    item_add(&outdated, m.compare[k]->user, NULL);
                }
            }
            m.n_compare = 0;
        }
    }
    return outdated;
}

static void plan_user(struct plan *p, const struct item *declared, bool password_differs)
{
    const struct declared_user *wanted = declared->value;
    const struct live_user *now = item_value(p->live.users, declared->key);
    const char *owner = now != NULL ? now->owner : p->name;
    bool has_password = now != NULL && (now->credentials[0] != NULL || now->credentials[1] != NULL);
    bool sets_password = wanted->password != NULL && (!has_password || password_differs);
    bool is_admin = now != NULL && now->admin != NULL;
    bool sets_admin = wanted->admin == (is_admin ? CHOICE_NO : CHOICE_YES);
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;

    plan_check_owner(p, declared->at, "user", declared->key, owner);
    if (wanted->password == NULL && wanted->logs_in_by_password && !has_password) {
        plan_warn(p, declared->at, "user %s cannot log in: it has no password, and the files give none", declared->key);
    }
    json_t *change =
        sets_password || sets_admin ? plan_change(p, now == NULL ? "create" : "alter", "user", declared->key) : NULL;
    if (sets_password) {
        enum phase phase =
            text_is(declared->key, p->live.caller->user) && has_password ? PHASE_OWN_PASSWORD : PHASE_GRANT;
        plan_field(change, "password", has_password ? "(old)" : NULL, "(new)");
        for (enum scram_hash hash = SCRAM_SHA_256; hash <= SCRAM_SHA_512; hash++) {
            add_item(p, phase, declared->at, ACCESS_CREDENTIALS, derive(declared->key, wanted->password, hash, NULL),
                     owner);
        }
    }
    if (sets_admin) {
        admin.user = admin_borrow(declared->key);
        plan_field(change, "admin", is_admin ? "true" : NULL, is_admin ? NULL : "true");
        add_item(p, is_admin ? PHASE_REVOKE : PHASE_GRANT, declared->at, ACCESS_ADMINS, &admin,
                 is_admin ? NULL : owner);
    }
}

static void plan_users(struct plan *p)
{
    struct item *outdated = outdated_passwords(p);

    item_for_each (declared, p->declared->users) {
        plan_user(p, declared, item_find(outdated, declared->key) != NULL);
    }
    item_for_each (item, p->live.users) {
        const struct live_user *user = item->value;
        const void *parts[] = {user->credentials[0], user->credentials[1], user->admin};
        if (!is_pruned(p, p->declared->users, item->key, user->owner, 0)) {
            continue;
        }
        plan_change(p, "delete", "user", item->key);
        if (text_is(item->key, p->live.caller->user)) {
            problem(NULL, "--prune would delete your own user %s: declare it, or apply as another user", item->key);
        }
        for (size_t i = 0; i < 3; i++) {
            if (parts[i] != NULL) {
                add_item(p, PHASE_REVOKE, NULL, i < 2 ? ACCESS_CREDENTIALS : ACCESS_ADMINS, parts[i], NULL);
            }
        }
    }
}

/* ---- the caller's own rights after the plan ---- */

static bool will_be_admin(const struct plan *p, const char *name)
{
    const struct declared_user *wanted = item_value(p->declared->users, name);
    const struct live_user *now = item_value(p->live.users, name);

    if (wanted != NULL && wanted->admin != CHOICE_OPEN) {
        return wanted->admin == CHOICE_YES;
    }
    return now != NULL && now->admin != NULL && !is_pruned(p, p->declared->users, name, now->owner, 0);
}

static void check_own_right(const struct plan *p, const struct node *at, enum acl_operation operation)
{
    const Cairn__Native__Caller *me = p->live.caller;
    struct item *tables[] = {p->declared->acls, p->live.acls};
    bool allowed = false;
    bool denied = false;

    for (size_t i = 0; i < 2; i++) {
        item_for_each (item, tables[i]) {
            const Acl *a = item->value;
            bool is_mine = text_is(a->user, me->user) || text_is(a->user, me->alias) || text_is(a->user, ACL_EVERY);
            if (a->resource == ACL_CLUSTER && is_mine && acl_covers_operation(a, operation) &&
                host_in_range(me->address, a->host) &&
                !is_pruned(p, p->declared->acls, item->key, a->managed_by, a->mirror)) {
                allowed |= !a->deny;
                denied |= a->deny;
                at = a->deny && item->at != NULL ? item->at : at;
            }
        }
    }
    if (!allowed || denied) {
        problem(at,
                "this would lock you out: afterwards %s would lack %s on the cluster. Allow that, or apply as another "
                "administrator or through admin.sock",
                me->user, acl_operation_name(operation));
    }
}

static const char *listener_setting(const struct plan *p, const char *key, const char *unknown)
{
    const char *own = plan_config(p, apply_format("listener.%s.%s", p->live.caller->listener, key), true);
    const char *all = plan_config(p, key, true);

    if (own != NULL && own[0] != '\0') {
        return own;
    }
    return all != NULL ? all : unknown;
}

/* Rules that deny come first and grants before revocations, so a right that the caller has before and after the plan
 * is never missing in between. */
static void check_lockout(const struct plan *p)
{
    const Cairn__Native__Caller *me = p->live.caller;
    const struct step *step = NULL;

    for (enum phase phase = PHASE_DENY; phase <= PHASE_LOGIN && step == NULL; phase++) {
        step = phase != PHASE_TLS && p->n_steps[phase] > 0 ? p->steps[phase][0] : NULL;
    }
    if (step == NULL || me->exempt) {
        return;
    }
    if (text_is(me->user, ACCESS_ANONYMOUS) && text_is(listener_setting(p, "authentication", ""), "required")) {
        problem(plan_last_step(p, PHASE_LOGIN) != NULL ? plan_last_step(p, PHASE_LOGIN)->at : step->at,
                "this would lock you out, because you are not authenticated: apply authentication: optional first, or "
                "apply through admin.sock");
    } else if (text_is(listener_setting(p, "authorization", me->authorization), "enforce") &&
               !will_be_admin(p, me->user) && !will_be_admin(p, me->alias)) {
        check_own_right(p, step->at, ACL_ALTER);
        if (p->n_steps[PHASE_TLS] + p->n_steps[PHASE_LOGIN] > 0) {
            check_own_right(p, step->at, ACL_ALTER_CONFIGS);
        }
    }
}

void plan_access(struct plan *p)
{
    const struct declaration *d = p->declared;

    if (d->quotas != NULL || p->prune) {
        if (live_read_quotas(&p->live)) {
            plan_quotas(p);
        } else {
            plan_unreadable(p, d->quotas, "quotas", "describe-configs");
        }
    }
    if (d->acls == NULL && d->users == NULL && !p->prune && p->n_steps[PHASE_LOGIN] == 0) {
        return;
    }
    if (!live_read_rules(&p->live)) {
        plan_unreadable(p, d->acls != NULL ? d->acls : d->users, "users and ACLs", "describe");
        return;
    }
    plan_users(p);
    plan_acls(p);
    check_lockout(p);
}
