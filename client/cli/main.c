/* cairn: the command for people and scripts. Finds the command in the table, and runs it. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/missing_acls.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/complete.h"
#include "client/cli/login/refresher.h"
#include "client/cli/output/output.h"
#include "client/cli/parser/help.h"
#include "client/cli/parser/lookup.h"
#include "client/cli/parser/suggest.h"

#define CLOSE_MS 1000 /* the client may need this long to close */

static const struct command *const commands[] = {
    &command_produce,
    &command_consume,
    &command_trace,
    &command_try,
    &command_cluster_describe,
    &command_cluster_check,
    &command_cluster_what_if,
    &command_cluster_report,
    &command_cluster_upgrade,
    &command_cluster_cert,
    &command_client_list,
    &command_config_describe,
    &command_config_alter,
    &command_export,
    &command_apply,
    &command_backup_describe,
    &command_backup_now,
    &command_backup_reset,
    &command_bucket_claim,
    &command_bucket_keys,
    &command_erase_confirm,
    &command_erase_describe,
    &command_erase_key,
    &command_erase_now,
    &command_topic_create,
    &command_topic_list,
    &command_topic_describe,
    &command_topic_alter,
    &command_topic_delete,
    &command_topic_undelete,
    &command_topic_purge,
    &command_topic_delete_records,
    &command_partition_list,
    &command_partition_move,
    &command_partition_recover,
    &command_node_list,
    &command_node_drain,
    &command_node_undrain,
    &command_node_decommission,
    &command_node_replace,
    &command_node_log_level,
    &command_rebalance_plan,
    &command_rebalance_apply,
    &command_rebalance_describe,
    &command_rebalance_pause,
    &command_rebalance_resume,
    &command_rebalance_cancel,
    &command_restore,
    &command_restore_describe,
    &command_restore_resume,
    &command_restore_lost,
    &command_restore_accept_loss,
    &command_restore_finish,
    &command_restore_cancel,
    &command_group_list,
    &command_group_describe,
    &command_group_lag,
    &command_group_reset_offsets,
    &command_group_delete_offsets,
    &command_group_delete,
    &command_group_retries,
    &command_dead_list,
    &command_dead_describe,
    &command_dead_redrive,
    &command_dead_discard,
    &command_schedule_create,
    &command_schedule_list,
    &command_schedule_describe,
    &command_schedule_pending,
    &command_schedule_cancel,
    &command_schedule_pause,
    &command_schedule_resume,
    &command_txn_list,
    &command_txn_describe,
    &command_txn_abort,
    &command_schema_register,
    &command_schema_list,
    &command_schema_describe,
    &command_schema_check,
    &command_schema_diff,
    &command_schema_delete,
    &command_schema_export,
    &command_schema_import,
    &command_mirror_check,
    &command_mirror_create,
    &command_mirror_add,
    &command_mirror_alter,
    &command_mirror_list,
    &command_mirror_describe,
    &command_mirror_pause,
    &command_mirror_resume,
    &command_mirror_promote,
    &command_mirror_export,
    &command_mirror_reverse,
    &command_mirror_replay,
    &command_mirror_switchover,
    &command_mirror_delete,
    &command_user_create,
    &command_user_list,
    &command_user_alter,
    &command_user_delete,
    &command_user_verifier,
    &command_role_add,
    &command_role_revoke,
    &command_role_list,
    &command_acl_allow,
    &command_acl_deny,
    &command_acl_revoke,
    &command_acl_list,
    &command_acl_check,
    &command_acl_missing,
    &command_quota_alter,
    &command_quota_list,
    &command_bench_produce,
    &command_bench_consume,
    &command_bench_latency,
    &command_login,
    &command_logout,
    &command_whoami,
    &command_profile_create,
    &command_profile_list,
    &command_profile_use,
    &command_profile_delete,
    &command_completion,
    NULL,
};

static bool has_option(const char *option, int argc, char **argv)
{
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (strcmp(argv[i], option) == 0) {
            return true;
        }
    }
    return false;
}

static bool asks_for_json(int argc, char **argv)
{
    for (int i = 2; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (strcmp(argv[i], "json") == 0 && (strcmp(argv[i - 1], "-o") == 0 || strcmp(argv[i - 1], "--output") == 0)) {
            return true;
        }
    }
    return has_option("--json", argc, argv) || has_option("-ojson", argc, argv) ||
           has_option("--output=json", argc, argv);
}

static const struct arg help_table[] = {
    {"all", 'a', ARG_FLAG, 0, NULL, "list every command, the global options and the exit statuses"},
    {0},
};

static const struct command command_help = {
    .name = "help",
    .summary = "Show help for all commands, one command or a command group; --json lists all commands and options",
    .operands = "[COMMAND]",
    .examples = "  cairn help\n  cairn help topic create\n  cairn help --json\n",
    .args = help_table,
};

static int run_help(struct cli *cli, int argc, char **argv)
{
    bool all = false;
    int words;
    int rv = cli_parse(cli, &command_help, argc, argv, &all, &words);

    if (rv >= 0) {
        return rv;
    }
    if (all && words == argc && !cli->json) {
        help_all(cli);
        return EXIT_OK;
    }
    return help_words(cli, argc - words, argv + words);
}

/* @argv names no command. It may be empty, or the first word of several commands. */
static int run_unknown(struct cli *cli, int argc, char **argv)
{
    bool is_group = argc == 0 || help_has_group(cli, argv[0]);

    if (is_group && (has_option("--help", argc, argv) || has_option("-h", argc, argv))) {
        return help_words(cli, 1, argv);
    }
    if (argc == 0 && cli->json) {
        return cli_usage(NULL, "COMMAND is missing");
    }
    if (is_group && argc <= 1 && !cli->json) {
        (void)help_words(cli, argc, argv);
        return EXIT_USAGE;
    }
    return suggest_command(cli, argc, argv);
}

static int command_run(struct cli *cli, int argc, char **argv)
{
    int words;
    int rv;

    if (argc == 0) {
        return run_unknown(cli, argc, argv);
    }
    if (strcmp(argv[0], "__complete") == 0) {
        complete(cli, argc - 1, argv + 1);
        return EXIT_OK;
    }
    if (strcmp(argv[0], "context") == 0) { /* kubectl's word */
        strcpy(argv[0], "profile");
    }
    if (strcmp(argv[0], "help") == 0) {
        return run_help(cli, argc, argv);
    }
    cli->command = command_find(cli, argc, argv, &words);
    if (cli->command == NULL) {
        return run_unknown(cli, argc, argv);
    }
    rv = cli->command->run(cli, cli->command, argc - words + 1, argv + words - 1);
    if (rv == EXIT_FAILED && cli->client != NULL && !cli->json && errors_show_denial()) {
        missing_acls_explain(cli, argc - words, argv + words);
    }
    return stop_end(cli, rv);
}

static int run(struct cli *cli, int argc, char **argv)
{
    int words;

    warnings_init(cli);
    if (argc > 1 && strcmp(argv[1], "--version") == 0) {
        printf("cairn %s\n", cairn_version());
        return EXIT_OK;
    }
    switch (args_parse_first(cli, argc, argv, &words)) {
    case ARGS_HELP:
        return help_words(cli, 0, NULL);
    case ARGS_ERROR:
        return EXIT_USAGE;
    case ARGS_OK:
        break;
    }
    return command_run(cli, argc - words, argv + words);
}

int main(int argc, char **argv)
{
    /* Static, because a signal may come after main() has returned. */
    static struct cli cli = {.commands = commands, .stop_fd = -1, .result = -1};
    bool json_given = asks_for_json(argc, argv);
    int rv;

    if (argc == 2 && strcmp(argv[0], REFRESHER_NAME) == 0) {
        return refresher_main(argv[1]);
    }
    output_init();
    errors_init();
    stop_init(&cli);
    cli.colour_out = isatty(STDOUT_FILENO) && getenv("NO_COLOR") == NULL;
    cli.terminal_err = isatty(STDERR_FILENO);
    rv = output_end(run(&cli, argc, argv));
    warnings_flush();
    cli.json = cli.json || (json_given && rv == EXIT_USAGE); /* the parser may have stopped before --json */
    cli.result = errors_end(&cli, rv);
    if (cli.client != NULL) {
        cli_limit(CLOSE_MS);
        cairn_client_close(cli.client);
    }
    return rv;
}
