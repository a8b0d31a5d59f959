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
        return cli_usage(cli->command, "%s There is no terminal for a prompt: confirm with --yes", question);
    }
    cli_limit(0);
    warnings_flush();
    fprintf(stderr, "Cluster: %s\n%s [y/N] ", escaped(cli->cluster), escaped(question));
    if (fgets(answer, sizeof answer, stdin) == NULL || (strcmp(answer, "y\n") != 0 && strcmp(answer, "yes\n") != 0)) {
        fprintf(stderr, "Nothing was changed.\n");
        return EXIT_FAILED;
    }
    cli_answered(cli);
    return EXIT_OK;
}

int cli_confirm_at_terminal(struct cli *cli, bool yes, const char *action, const char *name)
{
    char question[512];

    if (!yes && isatty(STDIN_FILENO) && cli->terminal_err) {
        snprintf(question, sizeof question, "%s \"%.300s\"?", action, name);
        return cli_confirm(cli, false, question);
    }
    if (!cli->json) {
        fprintf(stderr, "Cluster: %s\n", escaped(cli->cluster));
    }
    return EXIT_OK;
}

int cli_confirm_if_wanted(struct cli *cli, bool yes, const char *action, const char *name)
{
    return cli_confirm_at_terminal(cli, yes || !cli->profile_confirm, action, name);
}
