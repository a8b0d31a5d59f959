#include "node/service/service_administrators.h"

#include <string.h>

#include "node/service/service_guard.h"

AdminLogins administrators_logins(const struct service *s)
{
    AdminLogins logins = CAIRN__COMMAND__ADMIN_LOGINS__INIT;
    const char *first = s->guard->params.admin;

    logins.first_admin = (char *)(uintptr_t)first;
    logins.first_admin_has_password = guard_is_first_admin(s, first) && guard_has_password(s, first);
    logins.tokens_give_roles = service_roles_claim(s)[0] != '\0';
    return logins;
}

bool administrators_exist(const struct service *s)
{
    const AdminLogins logins = administrators_logins(s);

    return access_has_admin(service_access_state(s), &logins, nullptr);
}

/* The console requires a login and enforces ACLs as soon as there is a user. Until then its listener is "http". */
static bool is_open_console(const char *listener)
{
    return strcmp(listener, "http") == 0;
}

bool administrators_needed(const struct service *s, const char *listener)
{
    return is_open_console(listener) || guard_authentication(s, listener) == AUTHENTICATION_REQUIRED ||
           guard_authorization(s, listener) == AUTHORIZATION_ENFORCE;
}

const char *administrators_lock_out(const struct service *s, const char *listener,
                                    const Cairn__Native__AccessChange *change)
{
    const AdminLogins logins = administrators_logins(s);

    if (access_has_admin(service_access_state(s), &logins, change)) {
        return nullptr;
    }
    if (administrators_exist(s)) {
        return ACCESS_LAST_ADMIN;
    }
    if (is_open_console(listener) && change->put->n_credentials + change->put->n_admins > 0) {
        return "the first user must be an administrator, because the console requires a login from then on";
    }
    return nullptr;
}
