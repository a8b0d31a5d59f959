#include "node/fsm/access/access_admins.h"

#include <string.h>

/* The users as they would be after a change. */
struct outcome {
    const struct access *before;
    const AdminLogins *logins;
    const AccessItems *remove;
    const AccessItems *put;
};

static bool contains(const AccessItems *items, enum access_table table, const void *key)
{
    size_t n;
    ProtobufCMessage **list = access_items(items, table, &n);

    for (size_t i = 0; i < n; i++) {
        if (access_same_key(table, list[i], key)) {
            return true;
        }
    }
    return false;
}

/* Whether @holds is true for an item that @table has after the change. */
static bool any_item(const struct outcome *o, enum access_table table,
                     bool (*holds)(const struct outcome *o, const void *item, const char *name), const char *name)
{
    const struct access_list *stored = &o->before->tables[table];
    size_t n_added;
    ProtobufCMessage **added = access_items(o->put, table, &n_added);

    for (size_t i = 0; i < stored->n; i++) {
        if (holds(o, stored->items[i], name) && !contains(o->remove, table, stored->items[i])) {
            return true;
        }
    }
    for (size_t i = 0; i < n_added; i++) {
        if (holds(o, added[i], name)) {
            return true;
        }
    }
    return false;
}

static bool is_password_of(const struct outcome *o, const void *item, const char *user)
{
    return strcmp(((const Credential *)item)->user, user) == 0;
}

/* A user who never had a password has a certificate or a token. */
static bool loses_password(const struct outcome *o, const char *user)
{
    bool has_password = access_credential(o->before, user, SCRAM_SHA_256) != nullptr ||
                        access_credential(o->before, user, SCRAM_SHA_512) != nullptr ||
                        (o->logins->first_admin_has_password && strcmp(user, o->logins->first_admin) == 0);

    return has_password && !any_item(o, ACCESS_CREDENTIALS, is_password_of, user);
}

/* Such a rule ends what an administrator has from a role; see access_find_admin(). */
static bool denies_alter_everywhere(const Acl *rule)
{
    return rule->deny && rule->resource == ACL_CLUSTER && acl_covers_operation(rule, ACL_ALTER) &&
           acl_covers_name(rule, ACL_CLUSTER_NAME) && strcmp(rule->host, ACL_EVERY) == 0;
}

static bool demotes_user(const struct outcome *o, const void *item, const char *user)
{
    return denies_alter_everywhere(item) && strcmp(((const Acl *)item)->user, user) == 0;
}

static bool demotes_role(const struct outcome *o, const void *item, const char *role)
{
    const Acl *rule = item;

    return denies_alter_everywhere(rule) && (strcmp(rule->role, role) == 0 || strcmp(rule->user, ACL_EVERY) == 0);
}

static bool is_member_of(const struct outcome *o, const void *item, const char *role)
{
    const RoleMember *member = item;

    return !member->deny_only && strcmp(member->role, role) == 0 && !loses_password(o, member->user) &&
           !any_item(o, ACCESS_ACLS, demotes_user, member->user);
}

static bool can_log_in(const struct outcome *o, const void *item, const char *unused)
{
    const Admin *admin = item;

    if (admin->role[0] == '\0') {
        return !loses_password(o, admin->user);
    }
    if (any_item(o, ACCESS_ACLS, demotes_role, admin->role)) {
        return false;
    }
    return o->logins->tokens_give_roles || any_item(o, ACCESS_MEMBERS, is_member_of, admin->role);
}

static bool is_user(const struct outcome *o, const void *item, const char *unused)
{
    return ((const Admin *)item)->role[0] == '\0';
}

bool access_has_admin(const struct access *a, const AdminLogins *logins, const Cairn__Native__AccessChange *change)
{
    static const AccessItems none = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    struct outcome o = {a, logins, &none, &none};

    if (change != nullptr && change->remove != nullptr) {
        o.remove = change->remove;
    }
    if (change != nullptr && change->put != nullptr) {
        o.put = change->put;
    }
    if (any_item(&o, ACCESS_ADMINS, can_log_in, nullptr)) {
        return true;
    }
    /* See guard_is_first_admin(). */
    return logins->first_admin[0] != '\0' && !any_item(&o, ACCESS_ADMINS, is_user, nullptr) &&
           !any_item(&o, ACCESS_CREDENTIALS, is_password_of, logins->first_admin);
}

bool access_removes_last_admin(const struct access *a, const AdminLogins *logins,
                               const Cairn__Native__AccessChange *change)
{
    return access_has_admin(a, logins, nullptr) && !access_has_admin(a, logins, change);
}
