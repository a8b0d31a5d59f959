/* The routes for roles, and the list of those who have a right on a topic. The native calls DescribeAccess and
 * AlterAccess authorize and audit them. */
#include <stdlib.h>
#include <string.h>

#include "node/http/api_internal.h"
#include "node/service/access/rule_warnings.h"
#include "node/service/access/service_access.h"

#define DESCRIBE_TIMEOUT_MS 3000U

static const struct access_names no_names = {"", NULL};

json_t *api_roles(struct api_call *c)
{
    Cairn__Native__RoleList *list = message_new(c->route->shown);
    const AccessItems *all = api_described(c)->items;
    bool ok = list != NULL && api_add_admin_roles(list, all);

    for (size_t i = 0; ok && i < all->n_members; i++) {
        Cairn__Native__MemberDocument *member = message_add(list, "members");

        ok = api_set_text(member, "role", all->members[i]->role) && api_set_text(member, "user", all->members[i]->user);
        if (ok) {
            member->deny_only = all->members[i]->deny_only;
        }
    }
    json_t *json = ok ? message_json(api_page(c, list, "members")) : NULL;
    message_free(list);
    return json;
}

static void change_role(struct api_call *c, bool adds)
{
    const Cairn__Native__RoleChange *m = c->request;
    AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Admin admin = CAIRN__NATIVE__ADMIN__INIT;
    Admin *admins = &admin;
    RoleMember *members = calloc(m->n_users + 1, sizeof *members);

    items.members = (RoleMember **)calloc(m->n_users + 1, sizeof(void *));
    if (members == NULL || items.members == NULL) {
        c->error = ERR_NOMEM;
    } else if (m->role[0] == '\0' || (m->n_users == 0 && !m->admin)) {
        api_fail(c, ERR_INVALID, "give a role, and \"users\", \"admin\" or both");
    } else if (adds) {
        api_check_principal(c, "", m->role);
    }
    for (size_t i = 0; c->error == 0 && i < m->n_users; i++) {
        cairn__native__role_member__init(&members[i]);
        members[i].role = m->role;
        members[i].user = m->users[i];
        items.members[items.n_members++] = &members[i];
        if (adds) {
            api_check_principal(c, m->users[i], "");
        }
    }
    admin.role = m->role;
    items.admins = &admins;
    items.n_admins = m->admin ? 1 : 0;
    if (c->error == 0) {
        api_alter_access(c, adds ? NULL : &items, adds ? &items : NULL);
    }
    free((void *)items.members);
    free(members);
}

void api_ask_add_to_role(struct api_call *c)
{
    change_role(c, true);
}

void api_ask_revoke_role(struct api_call *c)
{
    change_role(c, false);
}

/* ---- who has a right ---- */

/* Whom deny rules take a right from, on all hosts. The objects are sets, so that a review takes linear time. */
struct denied {
    json_t *users; /* also the members of @roles */
    json_t *roles;
};

struct review {
    struct access access;
    json_t *members;       /* for each role, an array with the positions of its members */
    struct denied right;   /* the one that was asked for */
    struct denied admin;   /* Alter on the cluster, without which a role makes no administrator */
    bool may_limit_admins; /* a rule denies that, perhaps only for some hosts */
    const char *first_admin;
    Cairn__Native__TopicAccess *out;
    bool ok; /* false: out of memory */
};

static const RoleMember *member_at(const struct review *r, const json_t *position)
{
    return (const RoleMember *)r->access.tables[ACCESS_MEMBERS].items[json_integer_value(position)];
}

static void deny(struct review *r, struct denied *d, const Acl *rule)
{
    bool is_role = rule->role[0] != '\0';

    if (strcmp(rule->host, ACL_EVERY) == 0) {
        r->ok = r->ok && json_object_set_new_nocheck(is_role ? d->roles : d->users, is_role ? rule->role : rule->user,
                                                     json_true()) == 0;
    }
}

static void add_member(struct review *r, const RoleMember *member, size_t position)
{
    struct denied *both[] = {&r->right, &r->admin};

    if (json_object_get(r->members, member->role) == NULL) {
        (void)json_object_set_new_nocheck(r->members, member->role, json_array());
    }
    r->ok = r->ok &&
            json_array_append_new(json_object_get(r->members, member->role), json_integer((json_int_t)position)) == 0;
    for (size_t i = 0; r->ok && i < 2; i++) {
        r->ok = json_object_get(both[i]->roles, member->role) == NULL ||
                json_object_set_new_nocheck(both[i]->users, member->user, json_true()) == 0;
    }
}

static bool covers(const Acl *rule, enum acl_resource resource, const char *name, enum acl_operation operation)
{
    return rule->resource == resource && acl_covers_name(rule, name) && acl_covers_operation(rule, operation);
}

static void index_access(struct review *r, const AccessItems *all, const char *topic, enum acl_operation operation)
{
    for (size_t i = 0; i < all->n_acls; i++) {
        const Acl *rule = all->acls[i];

        if (rule->deny && covers(rule, ACL_TOPIC, topic, operation)) {
            deny(r, &r->right, rule);
        } else if (rule->deny && covers(rule, ACL_CLUSTER, ACL_CLUSTER_NAME, ACL_ALTER)) {
            deny(r, &r->admin, rule);
            r->may_limit_admins = true;
        }
    }
    for (size_t i = 0; i < all->n_members; i++) {
        add_member(r, all->members[i], i);
    }
}

/* @rule NULL: as an administrator. */
static void add_grant(struct review *r, const char *user, const char *role, const Acl *rule)
{
    Cairn__Native__TopicGrant *grant = r->ok ? message_add(r->out, "grants") : NULL;

    r->ok = grant != NULL && api_set_text(grant, "user", user) && api_set_text(grant, "role", role);
    if (r->ok && rule != NULL) {
        grant->acl = message_new(&cairn__native__acl_document__descriptor);
        r->ok = api_describe_acl(grant->acl, rule);
    } else if (r->ok) {
        grant->admin = true;
    }
}

/* Whether deny rules leave the right to @user with @role. A rule that applies only to some hosts does. */
static bool keeps_right(const struct review *r, const char *user, const char *role, const Acl *rule)
{
    const struct denied *d = rule != NULL ? &r->right : &r->admin;

    return (rule == NULL && access_admin(&r->access, user) != NULL) ||
           (json_object_get(d->users, ACL_EVERY) == NULL && json_object_get(d->users, user) == NULL &&
            json_object_get(d->roles, role) == NULL);
}

/* The role itself stands for everybody whose token has it. */
static void add_role(struct review *r, const char *role, const Acl *rule)
{
    const json_t *members = json_object_get(r->members, role);

    if (keeps_right(r, ACL_EVERY, role, rule)) {
        add_grant(r, "", role, rule);
    }
    for (size_t i = 0; i < json_array_size(members); i++) {
        const RoleMember *member = member_at(r, json_array_get(members, i));

        if (!member->deny_only && keeps_right(r, member->user, role, rule)) {
            add_grant(r, member->user, role, rule);
        }
    }
}

/* Whether a deny rule on the cluster, or a membership that counts only for deny rules, may limit somebody with @role.
 */
static bool may_limit_admin_role(const struct review *r, const char *role)
{
    const json_t *members = json_object_get(r->members, role);
    bool found = r->may_limit_admins;

    for (size_t i = 0; i < json_array_size(members) && !found; i++) {
        found = member_at(r, json_array_get(members, i))->deny_only;
    }
    return found;
}

/* Such a deny rule has no effect. */
static bool names_only_admins(struct review *r, const Acl *rule)
{
    const char *role = rule->role;
    struct access_names names = no_names;

    if (role[0] == '\0' && strcmp(rule->user, r->first_admin) == 0) {
        return true;
    }
    r->ok = r->ok && (role[0] == '\0' || role_list_new(&role, 1, &names.roles) == 0);
    const Admin *admin = access_find_admin(&r->access, role[0] == '\0' ? rule->user : ACL_EVERY, ACL_EVERY, names);
    role_list_release(names.roles);
    return admin != NULL && (admin->role[0] == '\0' || !may_limit_admin_role(r, role));
}

static void add_rule(struct review *r, const Acl *rule)
{
    if (rule->deny) {
        if (!names_only_admins(r, rule)) {
            r->ok = r->ok && api_describe_acl(message_add(r->out, "denials"), rule);
        }
    } else if (rule->role[0] != '\0') {
        add_role(r, rule->role, rule);
    } else if (keeps_right(r, rule->user, "", rule)) {
        add_grant(r, rule->user, "", rule);
    }
}

json_t *api_topic_access(struct api_call *c)
{
    const Cairn__Native__TopicAccessQuery *m = c->request;
    const AccessItems *all = api_described(c)->items;
    enum acl_operation operation = access_number_of(acl_operation_name, m->operation);
    struct review r = {.access = api_access_of(all),
                       .members = json_object(),
                       .right = {json_object(), json_object()},
                       .admin = {json_object(), json_object()},
                       .first_admin = m->first_admin,
                       .out = message_new(c->route->shown)};

    r.ok = api_set_text(r.out, "not_enforced", m->not_enforced) && api_set_text(r.out, "issuer", m->issuer) &&
           api_set_text(r.out, "claim_warning", m->claim_warning);
    index_access(&r, all, m->name, operation);
    if (m->first_admin[0] != '\0') {
        add_grant(&r, m->first_admin, "", NULL);
    }
    for (size_t i = 0; i < all->n_admins; i++) {
        if (all->admins[i]->role[0] != '\0') {
            add_role(&r, all->admins[i]->role, NULL);
        } else {
            add_grant(&r, all->admins[i]->user, "", NULL);
        }
    }
    for (size_t i = 0; i < all->n_acls; i++) {
        if (covers(all->acls[i], ACL_TOPIC, m->name, operation)) {
            add_rule(&r, all->acls[i]);
        }
    }
    json_t *json = r.ok ? message_json(api_page(c, r.out, "grants")) : NULL;
    json_t *indexes[] = {r.members, r.right.users, r.right.roles, r.admin.users, r.admin.roles};
    for (size_t i = 0; i < sizeof indexes / sizeof indexes[0]; i++) {
        json_decref(indexes[i]);
    }
    message_free(r.out);
    return json;
}

void api_ask_topic_access(struct api_call *c)
{
    Cairn__Native__DescribeAccessRequest describe = CAIRN__NATIVE__DESCRIBE_ACCESS_REQUEST__INIT;
    Cairn__Native__TopicAccessQuery *m = c->request;
    struct not_enforced open;
    char warning[ERRMSG_SIZE];

    (void)rules_get_wrong_names(c->service, warning);
    (void)rules_not_enforced(c->service, &open); /* also if there are no rules, when the list would be empty */
    if ((m->operation[0] == '\0' && !api_set_text(m, "operation", "read")) ||
        !api_set_text(m, "first_admin", service_first_admin(c->service)) ||
        !api_set_text(m, "issuer", rules_issuer_of_users(c->service)) || !api_set_text(m, "claim_warning", warning) ||
        !api_set_text(m, "not_enforced", open.warning)) {
        c->error = ERR_NOMEM;
        return;
    }
    uint32_t operation = access_number_of(acl_operation_name, m->operation);
    /* A right on the cluster can stand in for that to create a topic. */
    if (operation == ACL_CREATE || (acl_operations_of(ACL_TOPIC) >> operation & 1U) == 0) {
        api_fail(c, ERR_INVALID,
                 "\"operation\" must be read, write, describe, delete, alter, describe-configs or alter-configs");
    } else if (strlen(m->name) > METADATA_NAME_MAX) {
        api_fail(c, ERR_INVALID, "the name of a topic has at most %d bytes", METADATA_NAME_MAX);
    } else {
        describe.tables = 1U << ACCESS_ACLS | 1U << ACCESS_ADMINS | 1U << ACCESS_MEMBERS;
        describe.timeout_ms = DESCRIBE_TIMEOUT_MS;
        api_ask(c, &describe);
    }
}
