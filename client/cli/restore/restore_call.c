#include "client/cli/restore/restore_call.h"

#include "client/cli/output/json.h"
#include "proto/native/merge.h"

#define OPTIONS_VERSION 9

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

int restore_require_options(struct cli *cli, const char *what)
{
    Cairn__Native__RestoreRequest request = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    Cairn__Native__RestoreResponse *status = NULL;
    int rv = restore_call(cli, &request, &status);

    if (rv != EXIT_OK) {
        return rv;
    }
    if (status->cluster_version < OPTIONS_VERSION) {
        (void)fprintf(stderr,
                      "cairn: %s needs cluster version %d: upgrade all nodes, and run \"cairn cluster upgrade "
                      "--finalize\"\n",
                      what, OPTIONS_VERSION);
        rv = EXIT_FAILED;
    }
    message_free(status);
    return rv;
}
