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

struct review {
    struct access access;
    Acl asked;
    const char *first_admin;
    Cairn__Native__TopicAccess *out;
    bool ok; /* false: out of memory */
};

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

/* Whether deny rules leave the right to @user. One that applies only to some hosts does. */
static bool keeps_right(struct review *r, const char *user, struct access_names names, const Acl *rule)
{
    if (rule == NULL) {
        return access_find_admin(&r->access, user, ACL_EVERY, names) != NULL;
    }
    r->asked.user = (char *)(uintptr_t)user;
    const Acl *verdict = access_decide(&r->access, &r->asked, names);
    return verdict == NULL || !verdict->deny;
}

/* The role itself stands for everybody whose token has it. */
static void add_role(struct review *r, const char *role, const Acl *rule)
{
    const struct access_list *members = &r->access.tables[ACCESS_MEMBERS];
    struct access_names token = no_names;

    r->ok = r->ok && role_list_new(&role, 1, &token.roles) == 0;
    if (r->ok && keeps_right(r, ACL_EVERY, token, rule)) {
        add_grant(r, "", role, rule);
    }
    role_list_release(token.roles);
    for (size_t i = 0; i < members->n; i++) {
        const RoleMember *member = (const RoleMember *)members->items[i];

        if (!member->deny_only && strcmp(member->role, role) == 0 && keeps_right(r, member->user, no_names, rule)) {
            add_grant(r, member->user, role, rule);
        }
    }
}

/* Whether a deny rule on the cluster, or a membership that counts only for deny rules, may limit somebody with @role.
 */
static bool may_limit_admin_role(const struct review *r, const char *role)
{
    const struct access_list *rules = &r->access.tables[ACCESS_ACLS];
    const struct access_list *members = &r->access.tables[ACCESS_MEMBERS];
    bool found = false;

    for (size_t i = 0; i < rules->n && !found; i++) {
        const Acl *rule = (const Acl *)rules->items[i];

        found = rule->deny && rule->resource == ACL_CLUSTER && acl_covers_operation(rule, ACL_ALTER);
    }
    for (size_t i = 0; i < members->n && !found; i++) {
        const RoleMember *member = (const RoleMember *)members->items[i];

        found = member->deny_only && strcmp(member->role, role) == 0;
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
    } else if (keeps_right(r, rule->user, no_names, rule)) {
        add_grant(r, rule->user, "", rule);
    }
}

json_t *api_topic_access(struct api_call *c)
{
    const Cairn__Native__TopicAccessQuery *m = c->request;
    const AccessItems *all = api_described(c)->items;
    enum acl_operation operation = access_number_of(acl_operation_name, m->operation);
    struct review r = {.access = api_access_of(all),
                       .asked = acl_make("", operation, ACL_TOPIC, m->name, ACL_EVERY),
                       .first_admin = m->first_admin,
                       .out = message_new(c->route->shown)};

    r.ok = api_set_text(r.out, "not_enforced", m->not_enforced);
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
        const Acl *rule = all->acls[i];

        if (rule->resource == ACL_TOPIC && acl_covers_name(rule, m->name) && acl_covers_operation(rule, operation)) {
            add_rule(&r, rule);
        }
    }
    json_t *json = r.ok ? message_json(api_page(c, r.out, "grants")) : NULL;
    message_free(r.out);
    return json;
}

void api_ask_topic_access(struct api_call *c)
{
    Cairn__Native__DescribeAccessRequest describe = CAIRN__NATIVE__DESCRIBE_ACCESS_REQUEST__INIT;
    Cairn__Native__TopicAccessQuery *m = c->request;
    struct not_enforced open;

    (void)rules_not_enforced(c->service, &open); /* also if there are no rules, when the list would be empty */
    if ((m->operation[0] == '\0' && !api_set_text(m, "operation", "read")) ||
        !api_set_text(m, "first_admin", service_first_admin(c->service)) ||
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
