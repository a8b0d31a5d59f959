/* cairn schedule create|list|pause|resume */
#include <poll.h>
#include <string.h>

#include "client/cli/cluster/own_rights.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/schedules/schedules.h"
#include "client/cli/topics/existing_topic.h"
#include "client/cli/topics/topic_configs.h"
#include "proto/native/merge.h"

#define POLL_MS 100

struct create_args {
    const char *target;
    const char *partitioner;
    uint32_t partitions;
    uint32_t replication;
    struct arg_list configs;
    bool if_missing;
    bool dry_run;
};

static const struct arg create_table[] = {
    {"target", 0, ARG_TEXT, offsetof(struct create_args, target), "TOPIC",
     "the topic that gets the records when they are due (required)"},
    {"partitions", 'p', ARG_U32, offsetof(struct create_args, partitions), "N",
     "partitions; none can be added later (as many as the target has)"},
    {"replication", 'r', ARG_U32, offsetof(struct create_args, replication), "N",
     "replicas of each partition (as many as the target has)"},
    {"partitioner", 0, ARG_TEXT, offsetof(struct create_args, partitioner), "HASH",
     "all producers must use it: murmur2, crc32 or fnv1a (the target's once.partitioner)"},
    {"config", 'c', ARG_LIST, offsetof(struct create_args, configs), "NAME=VALUE",
     "a setting of the topic, such as schedule.max.pending; may be repeated"},
    {"if-missing", 0, ARG_FLAG, offsetof(struct create_args, if_missing), NULL,
     "succeed if the schedule topic exists already, with this target and the given configs"},
    {"dry-run", 0, ARG_FLAG, offsetof(struct create_args, dry_run), NULL,
     "only check whether the topic could be created"},
    {0},
};

/* NULL: the user may not see the topic's configs. */
static const char *config_of(const struct cairn_topic_info *info, const char *key)
{
    const Cairn__Native__TopicInfo *topic = ((Cairn__Native__DescribeTopicResponse *)admin_answer_of(info))->topic;

    for (size_t i = 0; i < topic->n_effective_configs; i++) {
        if (strcmp(topic->effective_configs[i]->key, key) == 0) {
            return topic->effective_configs[i]->value;
        }
    }
    return NULL;
}

/* Adds the target's own max.message.bytes, unless @settings have one. */
static void copy_size_limit(const struct cairn_topic_info *target, struct cairn_setting *settings, size_t *count)
{
    const char *key = "max.message.bytes";

    for (size_t i = 0; i < *count; i++) {
        if (strcmp(settings[i].name, key) == 0) {
            return;
        }
    }
    for (size_t i = 0; i < target->config_count; i++) {
        if (strcmp(target->configs[i].name, key) == 0) {
            settings[(*count)++] = (struct cairn_setting){key, target->configs[i].value};
            return;
        }
    }
}

/* What was copied from the target is not compared, because the target may have changed since. */
static int confirm_existing(struct cli *cli, const struct create_args *a, const struct cairn_topic_spec *spec)
{
    struct cairn_topic_spec named = *spec;

    named.config_count = a->configs.count + (a->partitioner != NULL ? 2 : 1);
    named.partitions = a->partitions;
    named.replication = a->replication;
    return existing_topic_check(cli, &named);
}

static int create(struct cli *cli, const struct create_args *a, const struct cairn_topic_spec *spec)
{
    struct cairn_error error;
    int code = topic_create(cli, spec, &error);

    if (code != 0 && !(code == CAIRN_ERR_TOPIC_EXISTS && a->if_missing)) {
        return cli_fail(&error);
    }
    int rv = code != 0 ? confirm_existing(cli, a, spec) : EXIT_OK;
    if (rv != EXIT_OK) {
        return rv;
    }
    if (cli->json) {
        json_print(json_pack("{s:s, s:s, s:b}", "topic", spec->name, "target", a->target, "created",
                             code == 0 && !a->dry_run));
    } else if (code != 0) {
        printf("Schedule topic %s exists.\n", spec->name);
    } else if (a->dry_run) {
        printf("Schedule topic %s could be created.\n", spec->name);
    } else {
        printf("Created schedule topic %s, which delivers to %s.\n", spec->name, a->target);
    }
    return EXIT_OK;
}

static int run_create(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct create_args a = {0};
    struct cairn_setting settings[ARG_LIST_MAX + 3];
    char names[ARG_LIST_MAX][TOPIC_CONFIG_NAME_SIZE];
    struct cairn_topic_spec spec = {.configs = settings};
    struct cairn_topic_info *target;
    struct cairn_error error;
    int rv = cli_begin(cli, command, argc, argv, &a, "topic", &spec.name);

    if (rv >= 0) {
        return rv;
    }
    if (a.target == NULL || a.target[0] == '\0') {
        return cli_usage(command, "--target is missing: which topic gets the records?");
    }
    if (topic_configs_parse(command, &a.configs, settings, names) != EXIT_OK) {
        return EXIT_USAGE;
    }
    for (size_t i = 0; i < a.configs.count; i++) {
        if (strcmp(names[i], "schedule.target") == 0 || strcmp(names[i], "once.partitioner") == 0) {
            return cli_usage(command, "--config %s: use --%s", names[i], strchr(names[i], '.') + 1);
        }
    }
    if (cairn_admin_describe_topic(cli->client, a.target, cli_left_ms(cli), &target, &error) != 0) {
        return cli_fail(&error);
    }
    const char *partitioner = a.partitioner != NULL ? a.partitioner : config_of(target, "once.partitioner");
    settings[a.configs.count] = (struct cairn_setting){"schedule.target", a.target};
    settings[a.configs.count + 1] = (struct cairn_setting){"once.partitioner", partitioner};
    spec.config_count = a.configs.count + 2;
    copy_size_limit(target, settings, &spec.config_count);
    spec.partitions = a.partitions != 0 ? a.partitions : target->partition_count;
    spec.replication = a.replication != 0 ? a.replication : target->replication;
    spec.validate_only = a.dry_run;
    rv = partitioner != NULL
             ? create(cli, &a, &spec)
             : cli_usage(command, "add --partitioner: to copy that of the target, you need describe-configs on it");
    cairn_topic_info_free(target);
    return rv;
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Cairn__Native__DescribeSchedulesResponse *m;
    struct cairn_error error;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    if (schedules_describe(cli, NULL, NULL, cli_left_ms(cli), &m, &error) != 0) {
        return cli_fail(&error);
    }
    if (cli->json) {
        json_print(message_json(m));
    } else {
        schedules_print_list(cli, m);
    }
    own_rights_warn_of_list(cli, "describe", "topic");
    message_free(m);
    return EXIT_OK;
}

struct pause_args {
    bool no_wait;
    bool dry_run;
};

static const struct arg pause_table[] = {
    {"no-wait", 0, ARG_FLAG, offsetof(struct pause_args, no_wait), NULL,
     "return when the config is set, without waiting for the partitions"},
    ARG_DEFAULT_WAIT(offsetof(struct pause_args, no_wait)),
    {"dry-run", 0, ARG_FLAG, offsetof(struct pause_args, dry_run), NULL, "only check whether the change is possible"},
    {0},
};

static int await_partitions(struct cli *cli, const char *name, bool paused)
{
    char why[ERRMSG_SIZE];

    cli_answered(cli);
    uint64_t end_ns = cli->deadline_ns;
    do {
        Cairn__Native__DescribeSchedulesResponse *m;
        struct cairn_error error;

        cli_answered(cli);
        if (schedules_describe(cli, name, NULL, cli_left_ms(cli), &m, &error) != 0) {
            return cli_fail(&error);
        }
        bool waits = schedule_find_obstacle(m->schedules[0], paused, why);
        message_free(m);
        if (!waits) {
            return EXIT_OK;
        }
        (void)poll(NULL, 0, POLL_MS);
    } while (clock_ns() < end_ns && !cli_interrupted(cli));
    (void)fprintf(stderr, "cairn: schedule.paused is now %s, but %s. Repeat the command to wait longer\n",
                  paused ? "true" : "false", escaped(why));
    return EXIT_FAILED;
}

static int run_pause_or_resume(struct cli *cli, const struct command *command, int argc, char **argv)
{
    bool paused = command == &command_schedule_pause;
    const struct cairn_setting change = {"schedule.paused", paused ? "true" : ""};
    const char *done = paused ? "paused" : "resumed";
    Cairn__Native__DescribeSchedulesResponse *m;
    struct pause_args a = {0};
    struct cairn_error error;
    const char *name;
    int rv = cli_begin(cli, command, argc, argv, &a, "topic", &name);

    if (rv >= 0) {
        return rv;
    }
    if (schedules_describe(cli, name, NULL, cli_left_ms(cli), &m, &error) != 0) { /* is it a schedule topic? */
        return cli_fail(&error);
    }
    bool is_standby = strcmp(m->schedules[0]->wait_name, "standby") == 0;
    bool is_paused = m->schedules[0]->paused;
    message_free(m);
    if (is_standby && !paused && !is_paused) {
        (void)fprintf(stderr, "cairn: topic %s follows a mirror, and delivers nothing until it is promoted\n", name);
        return EXIT_FAILED;
    }
    cli_answered(cli);
    rv = a.dry_run ? cairn_admin_check_topic_change(cli->client, name, &change, 1, 0, cli_left_ms(cli), &error)
                   : cairn_admin_alter_topic(cli->client, name, &change, 1, cli_left_ms(cli), &error);
    if (rv != 0) {
        return cli_fail(&error);
    }
    if (!a.dry_run) {
        rv = a.no_wait ? EXIT_OK : await_partitions(cli, name, paused);
        return rv != EXIT_OK ? rv : cli_done(cli, "topic", name, done);
    }
    if (cli->json) {
        json_print(json_pack("{s:s, s:b}", "topic", name, done, false));
    } else {
        printf("Topic %s could be %s.\n", name, done);
    }
    return EXIT_OK;
}

const struct command command_schedule_create = {
    .name = "schedule create",
    .summary = "Create a schedule topic, which delivers records to another topic at a given time",
    .operands = "NAME",
    .examples = "  cairn schedule create orders.timeouts --target orders\n"
                "  cairn schedule create reminders --target emails --partitioner crc32\n",
    .notes = "To schedule a record, write it to this topic with a key and the header deliver_at, for example with "
             "\"cairn produce --deliver-after 30m\". \"cairn topic alter\" and \"cairn topic delete\" work as for any "
             "topic.",
    .args = create_table,
    .run = run_create,
};

const struct command command_schedule_list = {
    .name = "schedule list",
    .summary = "List the schedule topics with their pending records",
    .examples = "  cairn schedule list\n",
    .run = run_list,
};

const struct command command_schedule_pause = {
    .name = "schedule pause",
    .summary = "Stop the deliveries of a schedule topic, which still accepts records",
    .operands = "NAME",
    .examples = "  cairn schedule pause orders.timeouts\n",
    .notes = "It sets schedule.paused=true, and returns when no delivery is under way. If that takes longer than "
             "--timeout, it exits with 1.",
    .args = pause_table,
    .run = run_pause_or_resume,
};

const struct command command_schedule_resume = {
    .name = "schedule resume",
    .summary = "Continue the deliveries of a schedule topic, starting with overdue records",
    .operands = "NAME",
    .examples = "  cairn schedule resume orders.timeouts\n",
    .args = pause_table,
    .run = run_pause_or_resume,
};
