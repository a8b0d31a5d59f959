/* cairn topic alter */
#include <string.h>

#include "client/cli/apply/config_loss.h"
#include "client/cli/cli.h"
#include "client/cli/cluster/planning.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/topics/keep_order.h"
#include "client/cli/topics/once_options.h"
#include "client/cli/topics/replication.h"
#include "client/cli/topics/topic_configs.h"
#include "client/src/admin/admin_config.h"
#include "client/src/admin_call.h"
#include "proto/native/native.pb-c.h"

struct alter_args {
    uint32_t partitions;
    uint32_t replicas;
    struct arg_list configs;
    struct once_args once;
    struct keep_order_args order;
    size_t n_settings; /* that @configs and @once stand for */
    bool gives_up_order;
    bool all;
    bool force;
    bool wait;
    bool yes;
    bool dry_run;
};

static const struct arg alter_table[] = {
    {"partitions", 'p', ARG_U32, offsetof(struct alter_args, partitions), "N",
     "increase the partition count to N; a topic with keys needs one of the next two options"},
    {"keep-order", 0, ARG_FLAG, offsetof(struct alter_args, order.enabled), NULL,
     "with --partitions: hold the new partitions until the groups have finished the old ones"},
    {"give-up-order", 0, ARG_FLAG, offsetof(struct alter_args, gives_up_order), NULL,
     "with --partitions: let the new records of a key overtake its older ones", ARG_DANGEROUS},
    {"group", 'g', ARG_LIST, offsetof(struct alter_args, order.groups), "GROUP",
     "with --keep-order: a group to wait for; can be repeated (all that read the topic, also stopped ones)"},
    {"exclude-group", 0, ARG_LIST, offsetof(struct alter_args, order.excluded_groups), "GROUP",
     "with --keep-order: a group not to wait for; can be repeated"},
    {"producer-wait", 0, ARG_TEXT, offsetof(struct alter_args, order.producer_wait), "TIME",
     "with --keep-order: the longest wait for a producer to ask for the new count (6m; with Sarama 11m)"},
    {"release", 0, ARG_FLAG, offsetof(struct alter_args, order.release), NULL,
     "end the hold of --keep-order now; moved keys may then be read out of order"},
    {"replicas", 'r', ARG_U32, offsetof(struct alter_args, replicas), "N",
     "set the replication factor to N; the topic stays available"},
    {"replication-factor", 0, ARG_U32, offsetof(struct alter_args, replicas), "N",
     "the same as --replicas, and so is --replication"},
    {"config", 'c', ARG_LIST, offsetof(struct alter_args, configs), "NAME=VALUE",
     "a new value; NAME= resets it to the default; can be repeated"},
    {"set", 's', ARG_LIST, offsetof(struct alter_args, configs), "NAME=VALUE", NULL},
    ARGS_ONCE(struct alter_args),
    {"all", 0, ARG_FLAG, offsetof(struct alter_args, all), NULL,
     "with --replicas: change every topic, including __consumer_offsets", ARG_DANGEROUS},
    {"force", 0, ARG_FLAG, offsetof(struct alter_args, force), NULL, "with --replicas: " PLANNING_FORCE_HELP,
     ARG_DANGEROUS},
    {"wait", 'w', ARG_FLAG, offsetof(struct alter_args, wait), NULL, "with --replicas: wait until they have changed"},
    ARG_DEFAULT_NO_WAIT(offsetof(struct alter_args, wait)),
    {"yes", 'y', ARG_FLAG, offsetof(struct alter_args, yes), NULL, "do not ask before records or replicas are removed"},
    {"dry-run", 0, ARG_FLAG, offsetof(struct alter_args, dry_run), NULL, "only check whether the change is possible"},
    {0},
};

static struct replication_args replication_args_of(const struct alter_args *a)
{
    return (struct replication_args){
        .replicas = a->replicas, .force = a->force, .wait = a->wait, .yes = a->yes, .dry_run = a->dry_run};
}

static int alter_replicas(struct cli *cli, const char *name, const struct alter_args *a)
{
    struct replication_args replication = replication_args_of(a);

    return a->replicas > 0 ? replication_alter(cli, name, &replication) : EXIT_OK;
}

/* A @trial only validates. Prints what giving up the order means. */
static int add_partitions(struct cli *cli, const char *name, const struct alter_args *a, bool trial,
                          struct cairn_error *error)
{
    Cairn__Native__CreatePartitionsRequest m = CAIRN__NATIVE__CREATE_PARTITIONS_REQUEST__INIT;
    Cairn__Native__AlterTopicResponse *response = NULL;

    if (a->partitions == 0) {
        return 0;
    }
    *(trial ? &m.trial : &m.name) = admin_borrow(name);
    m.partitions = a->partitions;
    m.give_up_order = a->gives_up_order;
    m.refuse_keys = true;
    m.timeout_ms = cli_left_ms(cli);
    int rv = admin_ask(cli->client, &m, m.timeout_ms, "create partitions", (void *)&response, error);
    if (response != NULL && a->gives_up_order) {
        cli_warn_review(response->review, NULL, 0);
        cli_warn("adding partitions moves keys to other partitions, so a group with lag can read a key's records out "
                 "of order; --keep-order prevents that");
    }
    message_free(response);
    return rv;
}

static int alter_dry_run(struct cli *cli, const char *name, const struct alter_args *a,
                         const struct cairn_setting *settings, json_t *losses)
{
    struct cairn_error error;
    int rv = cairn_admin_check_topic_change(cli->client, name, settings, a->n_settings, 0, cli_left_ms(cli), &error);

    if (rv != 0 || add_partitions(cli, name, a, true, &error) != 0) {
        return cli_fail(&error);
    }
    config_loss_warn(losses);
    rv = alter_replicas(cli, name, a);
    if (rv == EXIT_OK && cli->json) {
        json_print(json_pack("{s:s, s:b, s:O}", "topic", name, "altered", false, "losses", losses));
    } else if (rv == EXIT_OK) {
        printf("Topic %s could be altered.\n", name);
    }
    return rv;
}

/* A change that the cluster refuses needs no confirmation. */
static int alter_configs(struct cli *cli, const char *name, const struct alter_args *a,
                         const struct cairn_setting *settings, json_t *losses)
{
    bool asks = !a->yes && config_loss_needs_confirmation(cli, losses);
    enum admin_alter_mode mode = a->yes || asks ? ADMIN_ALTER_CONFIRMED : ADMIN_ALTER;
    struct cairn_error error;

    if (asks && admin_alter_topic(cli->client, name, settings, a->n_settings, ADMIN_ALTER_TRIAL, cli_left_ms(cli),
                                  &error) != 0) {
        return cli_fail(&error);
    }
    int rv = config_loss_confirm(cli, a->yes, losses);
    if (rv == EXIT_OK &&
        admin_alter_topic(cli->client, name, settings, a->n_settings, mode, cli_left_ms(cli), &error) != 0) {
        return cli_fail(&error);
    }
    return rv;
}

static int alter_one(struct cli *cli, const char *name, const struct alter_args *a,
                     const struct cairn_setting *settings, json_t *losses)
{
    struct cairn_error error;

    if (a->n_settings > 0 && !a->gives_up_order && add_partitions(cli, name, a, true, &error) == CAIRN_ERR_REFUSED) {
        return cli_fail(&error); /* before the configs change */
    }
    int rv = a->n_settings > 0 ? alter_configs(cli, name, a, settings, losses) : EXIT_OK;
    if (rv != EXIT_OK) {
        return rv;
    }
    config_loss_warn(losses);
    if (add_partitions(cli, name, a, false, &error) != 0) {
        return cli_fail(&error);
    }
    rv = alter_replicas(cli, name, a);
    if (rv != EXIT_OK && (a->n_settings > 0 || a->partitions > 0)) {
        (void)fprintf(stderr, "cairn: the other changes to topic \"%s\" were made\n", name);
    }
    return rv != EXIT_OK ? rv : cli_done(cli, "topic", name, "altered");
}

/* Returns EXIT_OK, or EXIT_USAGE after it has printed the error. */
static int check_order_args(const struct command *command, struct alter_args *a)
{
    bool changes_more = a->n_settings > 0 || a->replicas > 0 || a->all;
    bool names_groups = a->order.groups.count > 0 || a->order.excluded_groups.count > 0;

    if (!a->order.enabled && (names_groups || a->order.producer_wait != NULL)) {
        return cli_usage(command, "--group, --exclude-group and --producer-wait need --keep-order");
    }
    if (a->gives_up_order && a->order.enabled) {
        return cli_usage(command, "--give-up-order cannot be combined with --keep-order");
    }
    if (a->gives_up_order && a->partitions == 0) {
        return cli_usage(command, "--give-up-order needs --partitions");
    }
    if (a->order.release && (changes_more || a->order.enabled || a->partitions > 0)) {
        return cli_usage(command, "--release cannot be combined with other changes");
    }
    if (a->order.enabled && (changes_more || a->partitions == 0)) {
        return cli_usage(command, "--keep-order needs --partitions, and cannot be combined with other changes");
    }
    a->order.partitions = a->partitions;
    a->order.dry_run = a->dry_run;
    a->order.yes = a->yes;
    return EXIT_OK;
}

static int run_alter(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct alter_args a = {0};
    struct cairn_setting settings[ARG_LIST_MAX + ONCE_SETTINGS];
    char window[24];
    char names[ARG_LIST_MAX][TOPIC_CONFIG_NAME_SIZE];
    const char *name;
    int first;
    int rv = cli_parse(cli, command, argc, argv, &a, &first);

    if (rv >= 0) {
        return rv;
    }
    a.n_settings = a.configs.count;
    if (once_options_parse(command, &a.once, settings, &a.n_settings, window) != EXIT_OK ||
        check_order_args(command, &a) != EXIT_OK) {
        return EXIT_USAGE;
    }
    if (a.all && (first < argc || a.replicas == 0 || a.n_settings > 0 || a.partitions > 0)) {
        return cli_usage(command, "--all needs --replicas, and takes no topic name, --config or --partitions");
    }
    if (first < argc && strchr(argv[argc - 1], '=') != NULL && (argc - first > 1 || a.n_settings == 0)) {
        return cli_usage(command, "a config needs its option: --config %s", argv[argc - 1]);
    }
    if (!a.all && argc - first != 1) {
        return cli_usage(command, first == argc ? "which topic? NAME is missing" : "one topic at a time");
    }
    if (a.n_settings == 0 && a.partitions == 0 && a.replicas == 0 && !a.order.release) {
        return cli_usage(command, "--config is missing, or --partitions or --replicas: nothing to change");
    }
    rv = cli_open(cli);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (a.all) {
        struct replication_args replication = replication_args_of(&a);
        return replication_alter_all(cli, &replication);
    }
    cli_answered(cli); /* starts the time limit */
    name = argv[first];
    if (a.order.enabled || a.order.release) {
        return keep_order_run(cli, name, &a.order);
    }
    rv = topic_configs_parse(command, &a.configs, settings, names);
    if (rv != EXIT_OK) {
        return rv;
    }
    json_t *losses = config_loss_find(cli, name, settings, a.n_settings);
    rv = a.dry_run ? alter_dry_run(cli, name, &a, settings, losses) : alter_one(cli, name, &a, settings, losses);
    json_decref(losses);
    return rv;
}

const struct command command_topic_alter = {
    .name = "topic alter",
    .summary = "Change a topic's settings, or its number of partitions or replicas",
    .operands = "NAME | --all",
    .examples = "  cairn topic alter orders --config retention.ms=3600000\n"
                "  cairn topic alter orders --config retention.ms= --config retention.bytes=1GB\n"
                "  cairn topic alter orders --partitions 12 --give-up-order --replicas 3\n"
                "  cairn topic alter orders --partitions 12 --keep-order --dry-run\n"
                "  cairn topic alter --all --replicas 3\n",
    .notes =
        "\"cairn partition list --moving\" shows the partitions whose replicas are still changing. " CONFIG_LOSS_NOTE,
    .args = alter_table,
    .run = run_alter,
};
