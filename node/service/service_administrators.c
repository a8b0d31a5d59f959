#include "node/service/service_administrators.h"

#include <string.h>

#include "node/service/service_guard.h"

/* The users as they would be after a change. */
struct outcome {
    const struct service *service;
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
    const struct access_list *stored = &service_access_state(o->service)->tables[table];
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
    return guard_has_password(o->service, user) && !any_item(o, ACCESS_CREDENTIALS, is_password_of, user);
}

static bool is_member_of(const struct outcome *o, const void *item, const char *role)
{
    const RoleMember *member = item;

    return !member->deny_only && strcmp(member->role, role) == 0 && !loses_password(o, member->user);
}

static bool can_log_in(const struct outcome *o, const void *item, const char *unused)
{
    const Admin *admin = item;

    if (admin->role[0] == '\0') {
        return !loses_password(o, admin->user);
    }
    return service_roles_claim(o->service)[0] != '\0' || any_item(o, ACCESS_MEMBERS, is_member_of, admin->role);
}

static bool is_user(const struct outcome *o, const void *item, const char *unused)
{
    return ((const Admin *)item)->role[0] == '\0';
}

static bool has_administrator(const struct outcome *o)
{
    const char *first = o->service->guard->params.admin;

    if (any_item(o, ACCESS_ADMINS, can_log_in, NULL)) {
        return true;
    }
    /* See guard_is_first_admin(). */
    return first[0] != '\0' && !any_item(o, ACCESS_ADMINS, is_user, NULL) &&
           !any_item(o, ACCESS_CREDENTIALS, is_password_of, first);
}

bool administrators_exist(const struct service *s)
{
    static const AccessItems none = CAIRN__NATIVE__ACCESS_ITEMS__INIT;

    return has_administrator(&(struct outcome){s, &none, &none});
}

const char *administrators_lock_out(const struct service *s, const char *listener, const AccessItems *remove,
                                    const AccessItems *put)
{
    /* The console requires a login and enforces ACLs as soon as there is a user. Until then its listener is "http". */
    bool is_open_console = strcmp(listener, "http") == 0;
    bool is_open = guard_authentication(s, listener) != AUTHENTICATION_REQUIRED &&
                   guard_authorization(s, listener) != AUTHORIZATION_ENFORCE;

    if ((is_open && !is_open_console) || has_administrator(&(struct outcome){s, remove, put})) {
        return NULL;
    }
    if (administrators_exist(s)) {
        return "this would leave the cluster without an administrator. Make another user an administrator first, or "
               "use admin.sock";
    }
    if (is_open_console && put->n_credentials + put->n_admins > 0) {
        return "the first user must be an administrator, because the console requires a login from then on";
    }
    return NULL;
}
