#include "proto/auth/acl_text.h"

#include <stdio.h>
#include <string.h>

bool acl_has_plain_star(const char *name, bool prefixed)
{
    return strchr(name, '*') != NULL && (prefixed || strcmp(name, ACL_EVERY) != 0);
}

const char *acl_resource_text(const char *resource, const char *name, bool prefixed, char out[ACL_RESOURCE_TEXT_SIZE])
{
    if (strcmp(resource, "cluster") == 0) {
        (void)snprintf(out, ACL_RESOURCE_TEXT_SIZE, "cluster");
    } else if (acl_has_plain_star(name, prefixed)) {
        (void)snprintf(out, ACL_RESOURCE_TEXT_SIZE, "%s%s:%s", prefixed ? ACL_PREFIXED_WORD : ACL_LITERAL_WORD,
                       resource, name);
    } else {
        (void)snprintf(out, ACL_RESOURCE_TEXT_SIZE, "%s:%s%s", resource, name, prefixed ? "*" : "");
    }
    return out;
}

bool acl_has_false_wildcard(const Acl *rule, char *text)
{
    bool of_role = rule->role[0] != '\0';
    const char *who = of_role ? rule->role : rule->user;
    size_t length = strlen(who);

    if (acl_has_plain_star(rule->name, rule->prefixed)) {
        (void)snprintf(text, ERRMSG_SIZE,
                       "the \"*\" in \"%.100s\" is no wildcard, so this ACL covers only names that contain it; use a "
                       "prefixed ACL without it",
                       rule->name);
        return true;
    }
    if (length > (of_role ? 0 : 1) && who[length - 1] == '*') {
        (void)snprintf(text, ERRMSG_SIZE,
                       "the \"*\" in \"%.100s\" is no wildcard, so this ACL covers only the %s with exactly that name",
                       who, of_role ? "role" : "user");
        return true;
    }
    return false;
}
