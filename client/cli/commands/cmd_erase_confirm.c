/* cairn erase confirm: ends the finding about requests to erase keys that a restore could not apply. */
#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/src/admin_call.h"
#include "proto/native/erase.pb-c.h"

#define ALL_REQUESTS UINT64_MAX

struct confirm_args {
    uint64_t request;
};

static const struct arg confirm_table[] = {
    {"request", 0, ARG_U64, offsetof(struct confirm_args, request), "NUMBER", "only this request, instead of all"},
    {0},
};

static int run_confirm(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Cairn__Native__EraseRequest request = CAIRN__NATIVE__ERASE_REQUEST__INIT;
    Cairn__Native__EraseResponse *response = NULL;
    struct confirm_args args = {.request = ALL_REQUESTS};
    struct cairn_error error;
    const char *topic = NULL;
    int rv = cli_begin(cli, command, argc, argv, &args, "topic", &topic);

    if (rv >= 0) {
        return rv;
    }
    if (args.request == 0) {
        return cli_usage(command, "no request has the number 0; cairn cluster check lists the requests");
    }
    request.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_CONFIRM;
    request.topics = (char **)(uintptr_t)&topic;
    request.n_topics = 1;
    request.request = args.request == ALL_REQUESTS ? 0 : args.request;
    if (admin_ask(cli->client, &request, cli_left_ms(cli), "erase confirm", (void *)&response, &error) != 0) {
        return cli_fail(&error);
    }
    message_free(response);
    return cli_done(cli, "topic", topic, "confirmed");
}

const struct command command_erase_confirm = {
    .name = "erase confirm",
    .summary = "Dismiss the warning about erasures that a restore could not apply to a topic",
    .operands = "TOPIC",
    .examples = "  cairn erase confirm orders\n  cairn erase confirm orders --request 481516234299\n",
    .notes =
        "This erases nothing. It ends the finding erasure_not_restored, and is recorded in the audit log. Repeating a "
        "request with \"cairn erase key\" ends the finding too, unless another key in the topic has the same 16-bit "
        "checksum.",
    .args = confirm_table,
    .run = run_confirm,
};
