#include "client/cli/cluster/rule_change.h"

#include <stdio.h>
#include <sys/param.h>

#include "client/src/admin_call.h"
#include "proto/native/merge.h"

#define ASK_TIMEOUT_MS 5000u

void rules_warn(const char *not_enforced)
{
    if (not_enforced[0] != '\0') {
        (void)fprintf(stderr, "cairn: warning: %s\n", escaped(not_enforced));
    }
}

int rule_change(struct cli *cli, struct access_side remove, struct access_side put)
{
    Cairn__Native__AlterAccessResponse *response;
    struct cairn_error error;

    if (admin_change_access(cli->client, remove, put, cli_left_ms(cli), &response, &error) != 0) {
        return cli_fail(&error);
    }
    rules_warn(response->not_enforced);
    message_free(response);
    return EXIT_OK;
}

void rules_ask_and_warn(struct cli *cli)
{
    Cairn__Native__DescribeAccessRequest m = CAIRN__NATIVE__DESCRIBE_ACCESS_REQUEST__INIT;
    Cairn__Native__DescribeAccessResponse *response;
    struct cairn_error error;

    cli_answered(cli);
    m.timeout_ms = MIN(cli->timeout_ms, ASK_TIMEOUT_MS);
    if (admin_ask(cli->client, &m, m.timeout_ms, "describe access", (void *)&response, &error) == 0) {
        rules_warn(response->not_enforced);
        message_free(response);
    }
}
