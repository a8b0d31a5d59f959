#include "client/cli/cluster/own_rights.h"

#include <cairn/access.h>
#include <stdio.h>
#include <string.h>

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

    if (rv == CAIRN_ERR_TOPIC_FORBIDDEN || rv == CAIRN_ERR_GROUP_FORBIDDEN) {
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

bool own_right_on_all(struct cli *cli, const char *operation, const char *resource)
{
    const struct cairn_acl asked = {
        .user = "", .host = "", .operation = operation, .resource = resource, .name = "*", .prefixed = true};
    struct cairn_access *answer = NULL;

    cli_limit(0); /* the call has its own time limit */
    bool allowed =
        cairn_admin_check_access(cli->client, &asked, cli->timeout_ms, &answer, NULL) == 0 && answer->allowed;
    cairn_access_free(answer);
    return allowed;
}

void own_rights_warn_of_list(struct cli *cli, const char *operation, const char *resource)
{
    bool sees_all = own_right_on_all(cli, operation, resource);

    if (!sees_all && strcmp(resource, "group") == 0) {
        (void)own_right_ask(cli, "describe", "cluster", NULL, &sees_all, NULL);
    }
    if (!sees_all) {
        (void)fflush(stdout);
        (void)fprintf(stderr,
                      "cairn: the list may be incomplete: to see everything, you need the right to %s every %s\n",
                      operation, resource);
    }
}
