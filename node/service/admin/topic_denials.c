#include "node/service/admin/topic_denials.h"

#include <stdio.h>
#include <string.h>

#include "node/fsm/access/access_state.h"
#include "node/service/service_internal.h"

static bool denies_reading(const Acl *rule, const char *topic)
{
    return rule->deny && rule->resource == ACL_TOPIC && acl_covers_operation(rule, ACL_READ) &&
           acl_covers_name(rule, topic);
}

/* Whether one of @rules keeps all clients out of @topic to which @denial applies. */
static bool has_denial(const struct access_list *rules, const Acl *denial, const char *topic)
{
    for (size_t i = 0; i < rules->n; i++) {
        const Acl *rule = (const Acl *)rules->items[i];
        if (!denies_reading(rule, topic)) {
            continue;
        }
        bool covers_user = strcmp(rule->user, ACL_EVERY) == 0 ||
                           (strcmp(rule->user, denial->user) == 0 && strcmp(rule->role, denial->role) == 0);
        if (covers_user && (strcmp(rule->host, ACL_EVERY) == 0 || strcmp(rule->host, denial->host) == 0)) {
            return true;
        }
    }
    return false;
}

bool topic_loses_denial(const struct service *s, const struct access *before, const char *old_name,
                        const char *new_name, char *text)
{
    const struct access_list *here = &metadata_fsm_access(service_metadata(s))->tables[ACCESS_ACLS];
    const struct access_list *rules = &before->tables[ACCESS_ACLS];

    for (size_t i = 0; i < rules->n && strcmp(old_name, new_name) != 0; i++) {
        const Acl *rule = (const Acl *)rules->items[i];
        if (!denies_reading(rule, old_name) || has_denial(here, rule, new_name)) {
            continue;
        }
        bool is_role = rule->role[0] != '\0';
        bool has_host = strcmp(rule->host, ACL_EVERY) != 0;
        (void)snprintf(text, ERRMSG_SIZE,
                       "a deny ACL on the old name does not cover the new one. First run: cairn acl deny %s'%s'%s%s "
                       "--read topic:%s",
                       is_role ? "--role " : "", is_role ? rule->role : rule->user, has_host ? " --host " : "",
                       has_host ? rule->host : "", new_name);
        return true;
    }
    return false;
}
