/* cairn: the command for people and scripts. Finds the command in the table, and runs it. */
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/complete.h"
#include "client/cli/help.h"
#include "client/cli/output.h"
#include "client/cli/profiles.h"
#include "client/cli/suggest.h"

#define CLOSE_MS 1000  /* the client may need this long to close */
#define ANSWER_MS 1000 /* a call that did not end at its timeout is ended after this additional time */

const struct arg cli_args[] = {
    {"bootstrap", 'b', ARG_TEXT, offsetof(struct cli, bootstrap), "HOST:PORT[,..]",
     "bootstrap nodes (those of --profile, else CAIRN_BOOTSTRAP, else " CLI_BOOTSTRAP_DEFAULT ")"},
    {"profile", 0, ARG_TEXT, offsetof(struct cli, profile), "NAME|FILE",
     "the cluster, credentials and TLS settings (CAIRN_PROFILE, else the current profile)"},
    {"json", 0, ARG_FLAG, offsetof(struct cli, json), NULL,
     "write JSON; a value X that is not UTF-8 is written as X_base64"},
    {"timeout", 0, ARG_DURATION_MS, offsetof(struct cli, timeout_ms), "TIME",
     "give up when the cluster has not answered for this long (10s)"},
    {0},
};

const struct command *const cli_commands[] = {
    &command_try,
    &command_cluster_status,
    &command_cluster_check,
    &command_cluster_report,
    &command_cluster_upgrade,
    &command_cluster_cert,
    &command_client_list,
    &command_config_get,
    &command_config_set,
    &command_backup_status,
    &command_backup_now,
    &command_backup_reset,
    &command_bucket_claim,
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
    &command_rebalance_plan,
    &command_rebalance_apply,
    &command_rebalance_status,
    &command_rebalance_pause,
    &command_rebalance_resume,
    &command_rebalance_cancel,
    &command_restore_status,
    &command_restore_resume,
    &command_restore_lost,
    &command_restore_accept_loss,
    &command_restore_finish,
    &command_restore_cancel,
    &command_restore, /* after the others, because the first match wins */
    &command_produce,
    &command_consume,
    &command_group_list,
    &command_group_describe,
    &command_group_lag,
    &command_group_reset_offsets,
    &command_group_delete,
    &command_group_retries,
    &command_dead_list,
    &command_dead_show,
    &command_dead_redrive,
    &command_dead_discard,
    &command_txn_list,
    &command_txn_describe,
    &command_txn_abort,
    &command_schema_register,
    &command_schema_list,
    &command_schema_show,
    &command_schema_check,
    &command_schema_diff,
    &command_schema_delete,
    &command_schema_export,
    &command_schema_import,
    &command_mirror_check,
    &command_mirror_create,
    &command_mirror_add,
    &command_mirror_update,
    &command_mirror_list,
    &command_mirror_status,
    &command_mirror_pause,
    &command_mirror_resume,
    &command_mirror_promote,
    &command_mirror_export,
    &command_mirror_reverse,
    &command_mirror_delete,
    &command_user_create,
    &command_user_list,
    &command_user_alter,
    &command_user_delete,
    &command_user_verifier,
    &command_acl_allow,
    &command_acl_deny,
    &command_acl_revoke,
    &command_acl_list,
    &command_acl_check,
    &command_acl_missing,
    &command_quota_set,
    &command_quota_list,
    &command_bench_produce,
    &command_bench_consume,
    &command_bench_latency,
    &command_profile_create,
    &command_profile_list,
    &command_profile_use,
    &command_profile_delete,
    &command_completion,
    NULL,
};

int cli_parse(struct cli *cli, const struct command *command, int argc, char **argv, void *target, int *operands)
{
    switch (args_parse(cli, command, argc, argv, target, operands)) {
    case ARGS_HELP:
        return EXIT_OK;
    case ARGS_ERROR:
        return EXIT_USAGE;
    case ARGS_OK:
        break;
    }
    cli->timeout_given = cli->timeout_ms != 0;
    cli->timeout_ms = cli->timeout_given ? cli->timeout_ms : CLI_TIMEOUT_MS_DEFAULT;
    return -1;
}

int cli_begin(struct cli *cli, const struct command *command, int argc, char **argv, void *target, const char *what,
              const char **operand)
{
    int operands;
    int rv = cli_parse(cli, command, argc, argv, target, &operands);

    if (rv >= 0) {
        return rv;
    }
    if (what != NULL) {
        if (operands == argc) {
            return cli_usage(command, "which %s? NAME is missing", what);
        }
        if (operands != argc - 1) {
            return cli_usage(command, "one %s at a time", what);
        }
        *operand = argv[operands];
    }
    rv = cli_open(cli);
    if (rv == EXIT_OK && command->confirm_always) {
        rv = cli_confirm_at_terminal(cli, cli->yes, command->confirm, argv[operands]);
    } else if (rv == EXIT_OK && command->confirm != NULL) {
        rv = cli_confirm_if_wanted(cli, cli->yes, command->confirm, argv[operands]);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    cli_limit(cli->timeout_ms + ANSWER_MS);
    return -1;
}

int cli_partition(const struct command *command, char *text, uint32_t *partition)
{
    char *slash = strrchr(text, '/');
    int64_t number;
    int rv;

    if (slash == NULL || slash == text) {
        return cli_usage(command, "\"%s\" is not TOPIC/PARTITION, such as orders/0", text);
    }
    rv = cli_number(command, "PARTITION", slash + 1, 0, INT32_MAX, &number);
    *slash = '\0';
    *partition = (uint32_t)number;
    return rv;
}

int cli_number(const struct command *command, const char *option, const char *text, int64_t min, int64_t max,
               int64_t *out)
{
    char *end;

    errno = 0;
    *out = strtoll(text, &end, 10);
    if (*end != '\0' || end == text || errno != 0 || *out < min || *out > max) {
        return cli_usage(command, "--%s: \"%s\" is not allowed, only a number from %lld to %lld", option, text,
                         (long long)min, (long long)max);
    }
    return EXIT_OK;
}

/* The value, if the item "name=value" of --option is the rack. That is an option of the client, not of its producer. */
static const char *rack_of(const char *item)
{
    bool is_rack = strncmp(item, "client.rack=", 12) == 0 || strncmp(item, "client_rack=", 12) == 0;

    return is_rack ? item + 12 : NULL;
}

int cli_open(struct cli *cli)
{
    return cli_open_in_rack(cli, NULL);
}

int cli_open_in_rack(struct cli *cli, const struct arg_list *given)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_error error;
    int rv = profile_read(cli, options);

    for (size_t i = 0; given != NULL && i < given->count; i++) {
        const char *rack = rack_of(given->items[i]);
        if (rack != NULL) { /* it replaces the profile's, however that is spelled */
            (void)cairn_options_set(options, "client.rack", rack);
            (void)cairn_options_set(options, "client_rack", rack);
        }
    }
    profiles_choose_cluster(cli);
    if (rv == EXIT_OK && cairn_client_open(cli->bootstrap, options, &cli->client, &error) != 0) {
        rv = cli_fail(&error);
    }
    cairn_options_free(options);
    cli->deadline_ns = clock_ns() + cli->timeout_ms * 1000000ull;
    return rv;
}

uint32_t cli_left_ms(const struct cli *cli)
{
    uint64_t now_ns = clock_ns();

    return now_ns + 1000000 < cli->deadline_ns ? (uint32_t)((cli->deadline_ns - now_ns) / 1000000) : 1;
}

void cli_answered(struct cli *cli)
{
    cli->deadline_ns = clock_ns() + cli->timeout_ms * 1000000ull;
    cli_limit(cli->timeout_ms + ANSWER_MS);
}

int cli_fail(const struct cairn_error *error)
{
    fprintf(stderr, "cairn: %s\n", escaped(error->text));
    switch (error->code) {
    case CAIRN_ERR_INVALID:
    case CAIRN_ERR_CONFIG:
        return EXIT_USAGE;
    case CAIRN_ERR_TIMEOUT:
    case CAIRN_ERR_LEADER_NOT_READY:
        return EXIT_UNREACHABLE;
    default:
        return EXIT_FAILED;
    }
}

int cli_usage(const struct command *command, const char *format, ...)
{
    const char *space = command != NULL ? " " : "";
    const char *name = command != NULL ? command->name : "";
    char text[2048];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    fprintf(stderr, "cairn%s%s: %s\nTry: cairn%s%s --help\n", space, name, escaped(text), space, name);
    return EXIT_USAGE;
}

int cli_options(const struct command *command, const struct arg_list *list, struct cairn_options *options)
{
    for (size_t i = 0; i < list->count; i++) {
        const char *equals = strchr(list->items[i], '=');
        char name[64];

        if (equals == NULL || equals == list->items[i] || (size_t)(equals - list->items[i]) >= sizeof name) {
            return cli_usage(command, "\"%s\" is not NAME=VALUE with a name of up to %zu bytes", list->items[i],
                             sizeof name - 1);
        }
        snprintf(name, sizeof name, "%.*s", (int)(equals - list->items[i]), list->items[i]);
        if (rack_of(list->items[i]) == NULL) {
            (void)cairn_options_set(options, name, equals + 1);
        }
    }
    return EXIT_OK;
}

void cli_option_set(struct cairn_options *options, const char *name, unsigned long long value)
{
    char text[32];

    snprintf(text, sizeof text, "%llu", value);
    (void)cairn_options_set(options, name, text);
}

/* `cairn topic --help` or `cairn topic`: the first word of several commands. */
static bool wants_help(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) {
            return true;
        }
    }
    return false;
}

static const struct command command_help = {
    .name = "help",
    .summary = "Show help for all commands, one command or a command group; --json lists all commands and options",
    .operands = "[COMMAND]",
    .examples = "  cairn help\n  cairn help topic create\n  cairn help --json\n",
};

static int command_run(struct cli *cli, int argc, char **argv)
{
    int words;
    int rv;

    if (strcmp(argv[0], "__complete") == 0) {
        complete(cli, argc - 1, argv + 1);
        return EXIT_OK;
    }
    if (strcmp(argv[0], "context") == 0) { /* kubectl's word */
        strcpy(argv[0], "profile");
    }
    if (strcmp(argv[0], "help") == 0) {
        rv = cli_parse(cli, &command_help, argc, argv, NULL, &words);
        return rv >= 0 ? rv : help_words(cli, argc - words, argv + words);
    }
    cli->command = command_find(argc, argv, &words);
    if (cli->command == NULL) {
        return wants_help(argc, argv) ? help_words(cli, 1, argv) : suggest_command(argc, argv);
    }
    rv = cli->command->run(cli, cli->command, argc - words + 1, argv + words - 1);
    return stop_end(cli, rv);
}

int main(int argc, char **argv)
{
    /* Static, because a signal may come after main() has returned. */
    static struct cli cli = {.stop_fd = -1, .result = -1};
    int words;
    int rv;

    output_init();
    stop_init(&cli);
    cli.colour_out = isatty(STDOUT_FILENO) && getenv("NO_COLOR") == NULL;
    cli.terminal_err = isatty(STDERR_FILENO);
    if (argc > 1 && strcmp(argv[1], "--version") == 0) {
        printf("cairn %s\n", cairn_version());
        return output_end(EXIT_OK);
    }
    switch (args_parse_first(&cli, argc, argv, &words)) {
    case ARGS_HELP:
        return output_end(help_words(&cli, 0, NULL));
    case ARGS_ERROR:
        return EXIT_USAGE;
    case ARGS_OK:
        break;
    }
    if (words >= argc) {
        help_all();
        return output_end(EXIT_USAGE);
    }
    rv = output_end(command_run(&cli, argc - words, argv + words));
    cli.result = rv;
    if (cli.client != NULL) {
        cli_limit(CLOSE_MS);
        cairn_client_close(cli.client);
    }
    return rv;
}
