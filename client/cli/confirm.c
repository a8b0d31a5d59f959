/* Asks the operator before a change that is hard to take back. */
#include <string.h>
#include <unistd.h>

#include "client/cli/cli.h"

int cli_confirm(struct cli *cli, bool yes, const char *question)
{
    char answer[16];

    if (yes) {
        return EXIT_OK;
    }
    fflush(stdout);
    if (!isatty(STDIN_FILENO)) {
        return cli_usage(cli->command, "%s There is no terminal to ask at: confirm with --yes", question);
    }
    cli_limit(0);
    fprintf(stderr, "%s [y/N] ", question);
    if (fgets(answer, sizeof answer, stdin) == NULL || (strcmp(answer, "y\n") != 0 && strcmp(answer, "yes\n") != 0)) {
        fprintf(stderr, "Nothing was changed.\n");
        return EXIT_FAILED;
    }
    cli_answered(cli);
    return EXIT_OK;
}
