/* cairn topic create */
#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/topics/existing_topic.h"
#include "client/cli/topics/once_options.h"
#include "client/cli/topics/topic_configs.h"

struct create_args {
    uint32_t partitions;
    uint32_t replication;
    struct arg_list configs;
    struct once_args once;
    bool validate_only;
    bool if_missing;
};

static const struct arg create_table[] = {
    {"partitions", 'p', ARG_U32, offsetof(struct create_args, partitions), "N",
     "partitions (the cluster's default)"},
    {"replication", 'r', ARG_U32, offsetof(struct create_args, replication), "N",
     "replicas of each partition (the cluster's default)"},
    {"replicas", 0, ARG_U32, offsetof(struct create_args, replication), "N", "the same as --replication"},
    {"config", 'c', ARG_LIST, offsetof(struct create_args, configs), "NAME=VALUE",
     "a setting of the topic; may be repeated"},
    ARGS_ONCE(struct create_args),
    {"if-missing", 0, ARG_FLAG, offsetof(struct create_args, if_missing), NULL,
     "succeed if the topic exists already, with the given configs and at least the given partitions and replicas"},
    {"dry-run", 0, ARG_FLAG, offsetof(struct create_args, validate_only), NULL,
     "only check whether the topic could be created"},
    {0},
};

static int run_create(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct create_args a = {0};
    struct cairn_setting settings[ARG_LIST_MAX + ONCE_SETTINGS];
    char window[24];
    char names[ARG_LIST_MAX][TOPIC_CONFIG_NAME_SIZE];
    struct cairn_topic_spec spec = {.configs = settings};
    struct cairn_error error;
    int rv = cli_begin(cli, command, argc, argv, &a, "topic", &spec.name);

    if (rv >= 0) {
        return rv;
    }
    if (a.once.by == NULL && (a.once.window != NULL || a.once.partitioner != NULL || a.once.refuse)) {
        return cli_usage(command, "--window, --refuse and --partitioner need --once-by");
    }
    rv = topic_configs_parse(command, &a.configs, settings, names);
    spec.config_count = a.configs.count;
    rv = rv != EXIT_OK ? rv : once_options_parse(command, &a.once, settings, &spec.config_count, window);
    if (rv != EXIT_OK) {
        return rv;
    }
    spec.partitions = a.partitions;
    spec.replication = a.replication;
    spec.validate_only = a.validate_only;
    rv = topic_create(cli, &spec, &error);
    if (rv != 0 && !(rv == CAIRN_ERR_TOPIC_EXISTS && a.if_missing)) {
        return cli_fail(&error);
    }
    int status = rv != 0 ? existing_topic_check(cli, &spec) : EXIT_OK;
    if (status != EXIT_OK) {
        return status;
    }
    if (cli->json) {
        json_print(json_pack("{s:s, s:b}", "topic", spec.name, "created", rv == 0 && !a.validate_only));
    } else if (a.validate_only && rv == 0) {
        printf("Topic %s could be created.\n", spec.name);
    } else {
        printf(rv == 0 ? "Created topic %s.\n" : "Topic %s exists.\n", spec.name);
    }
    return EXIT_OK;
}

const struct command command_topic_create = {
    .name = "topic create",
    .summary = "Create a topic",
    .operands = "NAME",
    .examples = "  cairn topic create orders\n"
                "  cairn topic create orders --partitions 6 --replication 3 --config retention.ms=1d\n"
                "  cairn topic create charges --once-by header:payment-id --window 7d\n",
    .args = create_table,
    .run = run_create,
};
