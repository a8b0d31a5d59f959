#include "client/cli/cluster/own_rights.h"

#include <cairn/access.h>
#include <stdio.h>

int own_right_ask(struct cli *cli, const char *operation, const char *resource, const char *name, bool *allowed,
                  struct cairn_error *error)
{
    const struct cairn_acl asked = {.user = "", .host = "", .operation = operation, .resource = resource, .name = name};
    struct cairn_access *answer = NULL;
    int rv = cairn_admin_check_access(cli->client, &asked, cli->timeout_ms, &answer, error);

    *allowed = rv == 0 && answer->allowed;
    cairn_access_free(answer);
    return rv;
}

int own_right_check(struct cli *cli, const char *operation, const char *resource, const char *name,
                    struct cairn_error *error)
{
    int rv = own_right_ask(cli, operation, resource, name, &(bool){false}, error);

    if (rv == CAIRN_ERR_INVALID || rv == CAIRN_ERR_FORBIDDEN || rv == CAIRN_ERR_UNKNOWN_CALL) {
        rv = error->code = CAIRN_ERR_VERSION;
        (void)snprintf(error->text, sizeof error->text,
                       "cannot tell whether you may %s %s \"%s\": this dry run needs nodes of release 0.3.0", operation,
                       resource, name);
    } else if (rv == CAIRN_ERR_TOPIC_FORBIDDEN || rv == CAIRN_ERR_GROUP_FORBIDDEN) {
        (void)snprintf(error->text, sizeof error->text, "you may not %s %s \"%s\"", operation, resource, name);
    }
    return rv;
}

bool own_rights_unlimited(struct cli *cli, uint32_t timeout_ms)
{
    const struct cairn_acl asked = {.user = "", .host = "", .operation = "describe", .resource = "cluster"};
    struct cairn_access *answer = NULL;
    bool unlimited = cairn_admin_check_access(cli->client, &asked, timeout_ms, &answer, NULL) == 0 &&
                     answer->user_count > 0; /* an administrator */

    cairn_access_free(answer);
    return unlimited;
}
