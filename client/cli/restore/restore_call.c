#include "client/cli/restore/restore_call.h"

#include "client/cli/output/json.h"
#include "proto/native/merge.h"

int restore_call(struct cli *cli, Cairn__Native__RestoreRequest *request, Cairn__Native__RestoreResponse **response)
{
    struct cairn_error error;

    for (bool told = false;; told = true) {
        request->timeout_ms = cli_left_ms(cli);
        if (admin_restore(cli->client, request, response, &error) != 0) {
            return cli_fail(&error);
        }
        cli_answered(cli);
        if (!(*response)->pending) {
            return EXIT_OK;
        }
        message_free(*response);
        if (!told && cli->terminal_err) {
            (void)fprintf(stderr, "Reading the backup...\n");
        }
    }
}
