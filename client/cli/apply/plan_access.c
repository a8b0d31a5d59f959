/* Plans users, roles, ACLs and quotas. Each item stores its owner in the field managed_by. */
#include <openssl/rand.h>

#include "client/cli/apply/plan.h"
#include "proto/auth/host.h"
#include "proto/auth/scram.h"

#define REQUEST_ITEMS_MAX 200 /* the largest items still fit in a command of the metadata group */
#define DECLARE_OR_REMOVE "Declare it, or remove it with --authoritative"

static void *copy_of(const void *message)
{
    size_t size = ((const ProtobufCMessage *)message)->descriptor->sizeof_message;

    return memcpy(apply_alloc(size), message, size);
}

static void append_item(AccessItems *side, enum access_table table, const void *item, const char *owner)
{
    ProtobufCMessage *copy = copy_of(item);
    size_t n;
    ProtobufCMessage **items = access_items(side, table, &n);

    *access_manager(copy) = admin_borrow(owner);
    APPEND(items, n, copy);
    access_items_set(side, table, items, n);
}

/* A request with room for @n_items more. */
static const Cairn__Native__AlterAccessRequest *request_for(struct plan *p, enum phase phase, const struct node *at,
                                                            enum access_table table, size_t n_items)
{
    const char *what = table == ACCESS_QUOTAS ? "quotas" : "users and ACLs";
    struct step *step = plan_last_step(p, phase);

    if (step == NULL || !text_is(step->what, what) || step->n_items + n_items > REQUEST_ITEMS_MAX) {
        Cairn__Native__AlterAccessRequest *m = apply_message(&cairn__native__alter_access_request__descriptor);
        m->put = apply_message(&cairn__native__access_items__descriptor);
        m->remove = apply_message(&cairn__native__access_items__descriptor);
        m->timeout_ms = p->live.cli->timeout_ms / 10 * 9;
        step = plan_step(p, phase, at, what);
        step->real = (struct plan_request){CALL_ALTER_ACCESS, m};
        step->trial = plan_right(table == ACCESS_QUOTAS ? ACL_ALTER_CONFIGS : ACL_ALTER, ACL_CLUSTER, NULL);
    }
    step->n_items += n_items;
    return step->real.message;
}

/* Puts @item as one that @owner has created, or with @owner NULL removes it. */
static void add_item(struct plan *p, enum phase phase, const struct node *at, enum access_table table, const void *item,
                     const char *owner)
{
    const Cairn__Native__AlterAccessRequest *m = request_for(p, phase, at, table, 1);

    append_item(owner != NULL ? m->put : m->remove, table, item, owner);
}

/* A put keeps the old owner, so the item is removed first. Both happen at once, and no client sees it missing. */
static void adopt_item(struct plan *p, enum phase phase, const struct node *at, enum access_table table,
                       const void *item)
{
    const Cairn__Native__AlterAccessRequest *m = request_for(p, phase, at, table, 2);

    append_item(m->remove, table, item, NULL);
    append_item(m->put, table, item, p->name);
}

/* @mirror: the mirror that keeps the item in sync, if any. */
static bool is_pruned(const struct plan *p, struct item *declared, const char *key, const char *owner, uint64_t mirror)
{
    return p->prune && mirror == 0 && text_is(owner, p->name) && item_find(declared, key) == NULL;
}

static bool is_undeclared(const struct plan *p, struct item *declared, const char *key, const char *user)
{
    return item_find(p->declared->principals, user) != NULL && item_find(declared, key) == NULL;
}

/* What a declared user keeps although the files do not have it. */
static void report_undeclared(struct plan *p, const char *user, const char *kind, const char *name, const char *remedy)
{
    json_array_append_new(p->undeclared,
                          json_pack("{s:s, s:s, s:s}", "user", escaped(user), "kind", kind, "name", escaped(name)));
    if (json_array_size(p->undeclared) <= CLI_REPEATED_LINES_MAX) {
        plan_warn(p, item_find(p->declared->principals, user)->at, "user %s also has the %s \"%s\". %s", user, kind,
                  name, remedy);
    } else if (json_array_size(p->undeclared) == CLI_REPEATED_LINES_MAX + 1) {
        plan_warn(p, NULL, "the declared users have more that is not in the files: --json lists it all");
    }
}

/* ---- ACLs and quotas ---- */

static bool acl_is_removed(const struct plan *p, const char *key, const Acl *a)
{
    return is_pruned(p, p->declared->acls, key, a->managed_by, a->mirror) ||
           (p->authoritative && is_undeclared(p, p->declared->acls, key, a->user));
}

static void warn_of_mirror(const struct plan *p, uint64_t mirror, const char *what, const char *option)
{
    if (mirror != 0) {
        plan_warn(p, NULL, "a mirror has copied %s, and brings it back for as long as it has %s", what, option);
    }
}

static const char *acl_text(const Acl *a)
{
    return apply_format("%s %s to %s %s %s%s%s%s", a->deny ? "deny" : "allow",
                        a->role[0] != '\0' ? apply_format("role \"%s\"", a->role) : a->user,
                        acl_operation_name(a->operation), acl_resource_name(a->resource), a->name,
                        a->prefixed ? " (prefix)" : "", text_is(a->host, ACL_EVERY) ? "" : " from ",
                        text_is(a->host, ACL_EVERY) ? "" : a->host);
}

static void plan_acls(struct plan *p)
{
    item_for_each (declared, p->declared->acls) {
        const Acl *now = item_value(p->live.acls, declared->key);
        const Acl *acl = declared->value;
        enum phase phase = acl->deny ? PHASE_DENY : PHASE_GRANT;
        if (now != NULL && now->mirror == 0 && text_is(now->managed_by, p->name)) {
            continue; /* quickly, because there may be 100,000 */
        }
        struct owned rule = {"acl", declared->key, acl_text(acl), declared->at};
        if (now == NULL) {
            plan_change(p, "create", "acl", rule.name);
            add_item(p, phase, declared->at, ACCESS_ACLS, acl, p->name);
            owner_note_created(p, &rule, phase);
        } else if (owner_must_change(p, &rule, now->mirror == 0 ? now->managed_by : "")) {
            owner_show_change(p, &rule, now->managed_by);
            adopt_item(p, phase, declared->at, ACCESS_ACLS, acl);
        }
    }
    item_for_each (item, p->live.acls) {
        const Acl *acl = item->value;
        if (acl_is_removed(p, item->key, acl)) {
            warn_of_mirror(p, acl->mirror, apply_format("\"%s\"", acl_text(acl)), "--sync-acls");
            plan_change(p, "delete", "acl", acl_text(acl));
            add_item(p, acl->deny ? PHASE_UNDENY : PHASE_REVOKE, NULL, ACCESS_ACLS, acl, NULL);
        } else if (is_undeclared(p, p->declared->acls, item->key, acl->user)) {
            report_undeclared(p, acl->user, "acl", acl_text(acl), DECLARE_OR_REMOVE);
        }
    }
}

static const char *quota_text(const Quota *q)
{
    const char *name = apply_format("%s%s%s%s%s%s", q->user[0] != '\0' ? " user " : "", q->user,
                                    q->client[0] != '\0' ? " client " : "", q->client,
                                    q->address[0] != '\0' ? " address " : "", q->address);

    return name + 1;
}

static void show_quota(struct plan *p, const char *action, const Quota *q, const Quota *from, const Quota *to)
{
    plan_field(plan_change(p, action, "quota", quota_text(q)), quota_kind_name(q->kind),
               from != NULL ? apply_format("%.15g", from->value) : NULL,
               to != NULL ? apply_format("%.15g", to->value) : NULL);
}

static const char *limit_text(const Quota *q)
{
    return apply_format("%s of %s", quota_kind_name(q->kind), quota_text(q));
}

static void plan_quota(struct plan *p, const struct item *declared)
{
    const Quota *now = item_value(p->live.quotas, declared->key);
    const Quota *quota = declared->value;
    struct owned limit = {"quota", declared->key, limit_text(quota), declared->at};

    if (now == NULL) {
        owner_note_created(p, &limit, PHASE_QUOTAS);
    } else if (now->value != quota->value && now->mirror != 0) {
        plan_warn(p, declared->at,
                  "a mirror has copied this quota, and sets it back for as long as it has --sync-quotas");
    }
    if (now == NULL || now->value != quota->value) {
        show_quota(p, now == NULL ? "create" : "alter", quota, now, quota);
    }
    if (now != NULL && owner_must_change(p, &limit, now->mirror == 0 ? now->managed_by : "")) {
        owner_show_change(p, &limit, now->managed_by);
        adopt_item(p, PHASE_QUOTAS, declared->at, ACCESS_QUOTAS, quota);
    } else if (now == NULL || now->value != quota->value) {
        add_item(p, PHASE_QUOTAS, declared->at, ACCESS_QUOTAS, quota, p->name);
    }
}

static void plan_quotas(struct plan *p)
{
    item_for_each (declared, p->declared->quotas) {
        plan_quota(p, declared);
    }
    item_for_each (item, p->live.quotas) {
        const Quota *quota = item->value;
        bool is_extra = is_undeclared(p, p->declared->quotas, item->key, quota->user);
        if ((is_extra && p->authoritative) ||
            is_pruned(p, p->declared->quotas, item->key, quota->managed_by, quota->mirror)) {
            warn_of_mirror(p, quota->mirror, limit_text(quota), "--sync-quotas");
            show_quota(p, "delete", quota, quota, NULL);
            add_item(p, PHASE_QUOTAS, NULL, ACCESS_QUOTAS, quota, NULL);
        } else if (is_extra) {
            report_undeclared(p, quota->user, "quota", limit_text(quota), DECLARE_OR_REMOVE);
        }
    }
}

/* ---- roles ---- */

static const char *role_text(const struct item *item)
{
    const RoleMember *m = role_item_member(item);

    if (m == NULL) {
        return apply_format("%s (administrators)", item->key);
    }
    return apply_format("%s: %s%s", m->role, m->user, m->deny_only ? " (only deny rules)" : "");
}

static bool role_is_removed(const struct plan *p, const struct item *live)
{
    const RoleMember *m = role_item_member(live);

    return is_pruned(p, p->declared->roles, live->key, *access_manager(live->value), m != NULL ? m->mirror : 0) ||
           (m == NULL && item_find(p->declared->not_admins, live->key) != NULL) ||
           (p->authoritative && m != NULL && is_undeclared(p, p->declared->roles, live->key, m->user));
}

static void plan_role_item(struct plan *p, const struct item *declared)
{
    const struct item *live = item_find(p->live.roles, declared->key);
    const RoleMember *m = role_item_member(declared);
    const RoleMember *now = live != NULL ? role_item_member(live) : NULL;
    struct owned thing = {"role", declared->key, role_text(declared), declared->at};
    enum access_table table = m != NULL ? ACCESS_MEMBERS : ACCESS_ADMINS;
    enum phase phase =
        m != NULL ? PHASE_DENY : PHASE_GRANT; /* a member gets the role's deny rules before other grants */

    if (live == NULL) {
        plan_change(p, "create", "role", thing.name);
        add_item(p, phase, declared->at, table, declared->value, p->name);
        owner_note_created(p, &thing, phase);
        return;
    }
    const char *owner = *access_manager(live->value);
    bool differs = m != NULL && now != NULL && m->deny_only != now->deny_only;
    if (differs) {
        plan_field(plan_change(p, "alter", "role", thing.name), "deny_only", now->deny_only ? "true" : NULL,
                   m->deny_only ? "true" : NULL);
        phase = m->deny_only ? PHASE_REVOKE : PHASE_GRANT;
    }
    if (owner_must_change(p, &thing, now == NULL || now->mirror == 0 ? owner : "")) {
        owner_show_change(p, &thing, owner);
        adopt_item(p, phase, declared->at, table, declared->value);
    } else if (differs) {
        add_item(p, phase, declared->at, table, declared->value, p->name);
    }
}

static void plan_roles(struct plan *p)
{
    item_for_each (declared, p->declared->roles) {
        plan_role_item(p, declared);
    }
    item_for_each (item, p->live.roles) {
        const RoleMember *m = role_item_member(item);
        if (role_is_removed(p, item)) {
            warn_of_mirror(p, m != NULL ? m->mirror : 0, apply_format("\"%s\"", role_text(item)), "--sync-acls");
            plan_change(p, "delete", "role", role_text(item));
            add_item(p, m != NULL ? PHASE_UNDENY : PHASE_REVOKE, NULL, m != NULL ? ACCESS_MEMBERS : ACCESS_ADMINS,
                     item->value, NULL);
        } else if (m != NULL && is_undeclared(p, p->declared->roles, item->key, m->user)) {
            report_undeclared(p, m->user, "membership", m->role, DECLARE_OR_REMOVE);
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
 * stored salt, and the node says whether the result is the stored key. @hashed gets the results, as struct live_user.
 */
static struct item *outdated_passwords(struct plan *p, struct item **hashed)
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
            Credential *whole = derive(stored->user, user->password, stored->mechanism, stored);
            Credential *sent = copy_of(whole);
            struct live_user *same = item_value(*hashed, stored->user);
            same = same != NULL ? same : item_add(hashed, stored->user, apply_alloc(sizeof *same))->value;
            same->credentials[stored->mechanism == SCRAM_SHA_512] = whole;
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

/* Nodes never send the keys of a password, so it can only be stored again from the file. @hashed: that password with
 * the stored salts, so that clients stay logged in; NULL: there is none. */
static bool adopts_user(struct plan *p, const struct owned *user, const struct live_user *now,
                        const struct live_user *hashed)
{
    if (!owner_must_change(p, user, now->owner)) {
        return false;
    }
    if ((now->credentials[0] != NULL || now->credentials[1] != NULL) && hashed == NULL) {
        plan_warn(p, user->at, "user %s is not adopted: that needs its password, and alter on the cluster", user->name);
        return false;
    }
    owner_show_change(p, user, now->owner);
    return true;
}

static void plan_user(struct plan *p, const struct item *declared, bool password_differs,
                      const struct live_user *hashed)
{
    const struct declared_user *wanted = declared->value;
    const struct live_user *now = item_value(p->live.users, declared->key);
    struct owned user = {"user", declared->key, declared->key, declared->at};
    bool has_password = now != NULL && (now->credentials[0] != NULL || now->credentials[1] != NULL);
    bool sets_password = wanted->password != NULL && (!has_password || password_differs);
    bool is_admin = now != NULL && now->admin != NULL;
    bool sets_admin = wanted->admin == (is_admin ? CHOICE_NO : CHOICE_YES);
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;
    bool adopts = now != NULL && adopts_user(p, &user, now, hashed);
    const char *owner = now != NULL && !adopts ? now->owner : p->name;

    admin.user = admin_borrow(declared->key);
    if (now == NULL) {
        owner_note_created(p, &user, PHASE_GRANT);
    }
    for (size_t i = 0; adopts && !sets_password && hashed != NULL && i < 2; i++) {
        if (hashed->credentials[i] != NULL) {
            adopt_item(p, PHASE_GRANT, declared->at, ACCESS_CREDENTIALS, hashed->credentials[i]);
        }
    }
    if (adopts && is_admin && !sets_admin) {
        adopt_item(p, PHASE_GRANT, declared->at, ACCESS_ADMINS, &admin);
    }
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
            const Credential *credential = derive(declared->key, wanted->password, hash, NULL);
            if (adopts) {
                adopt_item(p, phase, declared->at, ACCESS_CREDENTIALS, credential);
            } else {
                add_item(p, phase, declared->at, ACCESS_CREDENTIALS, credential, owner);
            }
        }
    }
    if (sets_admin) {
        plan_field(change, "admin", is_admin ? "true" : NULL, is_admin ? NULL : "true");
        add_item(p, is_admin ? PHASE_REVOKE : PHASE_GRANT, declared->at, ACCESS_ADMINS, &admin,
                 is_admin ? NULL : owner);
    }
}

/* @option: the one that asks for it. */
static void remove_user(struct plan *p, const char *name, const struct live_user *parts, const char *option)
{
    if (text_is(name, p->live.caller->user)) {
        problem(NULL, "%s would delete your own user %s: declare it, or apply as another user", option, name);
    }
    for (size_t i = 0; i < 2; i++) {
        if (parts->credentials[i] != NULL) {
            add_item(p, PHASE_REVOKE, NULL, ACCESS_CREDENTIALS, parts->credentials[i], NULL);
        }
    }
    if (parts->admin != NULL) {
        add_item(p, PHASE_REVOKE, NULL, ACCESS_ADMINS, parts->admin, NULL);
    }
}

/* A KafkaUser with another type of authentication has no password. It cannot say who is an administrator. */
static void plan_undeclared_login(struct plan *p, const char *name, const struct live_user *user)
{
    const struct declared_user *wanted = item_value(p->declared->users, name);
    struct live_user password = {.credentials = {user->credentials[0], user->credentials[1]}};

    if (user->admin != NULL && (wanted == NULL || wanted->admin == CHOICE_OPEN)) {
        report_undeclared(p, name, "role", "admin", "So no ACL limits it, until you change that with cairn user alter");
    }
    if (wanted != NULL || (password.credentials[0] == NULL && password.credentials[1] == NULL)) {
        return;
    }
    if (p->authoritative) {
        plan_field(plan_change(p, user->admin != NULL ? "alter" : "delete", "user", name), "password", "(old)", NULL);
        remove_user(p, name, &password, "--authoritative");
    } else {
        report_undeclared(p, name, "credential", "password", DECLARE_OR_REMOVE);
    }
}

static void plan_users(struct plan *p)
{
    struct item *hashed = NULL;
    struct item *outdated = outdated_passwords(p, &hashed);

    item_for_each (declared, p->declared->users) {
        plan_user(p, declared, item_find(outdated, declared->key) != NULL, item_value(hashed, declared->key));
    }
    item_for_each (item, p->live.users) {
        const struct live_user *user = item->value;
        if (is_pruned(p, p->declared->users, item->key, user->owner, 0)) {
            plan_change(p, "delete", "user", item->key);
            remove_user(p, item->key, user, "--prune");
        } else if (item_find(p->declared->principals, item->key) != NULL) {
            plan_undeclared_login(p, item->key, user);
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

/* The item with this key after the plan. NULL: there is none. */
static const struct item *future_role_item(const struct plan *p, const char *key)
{
    const struct item *declared = item_find(p->declared->roles, key);
    const struct item *live = item_find(p->live.roles, key);

    return declared == NULL && live != NULL && !role_is_removed(p, live) ? live : declared;
}

/* @to_deny: it is asked for a deny rule. */
static bool will_have_role(const struct plan *p, const char *role, bool to_deny)
{
    const Cairn__Native__Caller *me = p->live.caller;
    char *const names[] = {me->user, me->alias};
    RoleMember key = CAIRN__NATIVE__ROLE_MEMBER__INIT;
    bool has = false;

    for (size_t i = 0; i < me->n_roles; i++) {
        has = has || text_is(me->roles[i], role);
    }
    key.role = admin_borrow(role);
    for (size_t i = 0; i < 2; i++) {
        key.user = names[i];
        const struct item *item = future_role_item(p, access_key(&key.base));
        has = has || (item != NULL && (to_deny || !((const RoleMember *)item->value)->deny_only));
    }
    return has;
}

static bool will_have_admin_role(const struct plan *p)
{
    struct item *tables[] = {p->declared->roles, p->live.roles};

    for (size_t i = 0; i < 2; i++) {
        item_for_each (item, tables[i]) {
            if (role_item_member(item) == NULL && future_role_item(p, item->key) != NULL &&
                will_have_role(p, item->key, false)) {
                return true;
            }
        }
    }
    return false;
}

static bool will_apply_to_caller(const struct plan *p, const Acl *a)
{
    const Cairn__Native__Caller *me = p->live.caller;

    if (a->role[0] != '\0') {
        return will_have_role(p, a->role, a->deny);
    }
    return text_is(a->user, me->user) || text_is(a->user, me->alias) || text_is(a->user, ACL_EVERY);
}

/* @allowed: the caller needs no allow rule. */
static void check_own_right(const struct plan *p, const struct node *at, enum acl_operation operation, bool allowed)
{
    const Cairn__Native__Caller *me = p->live.caller;
    struct item *tables[] = {p->declared->acls, p->live.acls};
    bool denied = false;

    for (size_t i = 0; i < 2; i++) {
        item_for_each (item, tables[i]) {
            const Acl *a = item->value;
            if (a->resource == ACL_CLUSTER && will_apply_to_caller(p, a) && acl_covers_operation(a, operation) &&
                host_in_range(me->address, a->host) && !acl_is_removed(p, item->key, a)) {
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
        check_own_right(p, step->at, ACL_ALTER, will_have_admin_role(p)); /* a deny rule overrides the role */
        if (p->n_steps[PHASE_TLS] + p->n_steps[PHASE_LOGIN] > 0 && !will_have_admin_role(p)) {
            check_own_right(p, step->at, ACL_ALTER_CONFIGS, false);
        }
    }
}

/* @declared: what the files say about it, apart from naming its users. */
static void report_unreadable(const struct plan *p, const struct item *declared, const char *what, const char *right)
{
    const struct item *users = p->declared->principals;

    plan_unreadable(p, declared == NULL && p->authoritative ? users : declared, what, right);
    if (p->live.status == EXIT_OK && declared == NULL && !p->authoritative && users != NULL) {
        plan_warn(p, NULL, "%s beyond the files are not reported: reading them needs %s on the cluster", what, right);
    }
}

void plan_access(struct plan *p)
{
    const struct declaration *d = p->declared;
    const struct item *roles = d->roles != NULL ? d->roles : d->not_admins;

    if (d->quotas != NULL || d->principals != NULL || p->prune) {
        if (live_read_quotas(&p->live)) {
            plan_quotas(p);
        } else {
            report_unreadable(p, d->quotas, "quotas", "describe-configs");
        }
    }
    if (d->acls == NULL && roles == NULL && d->principals == NULL && !p->prune && p->n_steps[PHASE_LOGIN] == 0) {
        return;
    }
    if (!live_read_rules(&p->live)) {
        const struct item *rules = d->acls != NULL ? d->acls : roles;
        report_unreadable(p, rules != NULL ? rules : d->users, "users and ACLs", "describe");
        return;
    }
    plan_users(p);
    plan_acls(p);
    plan_roles(p);
    check_lockout(p);
}
