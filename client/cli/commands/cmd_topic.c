/* cairn topic create|describe|alter */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/cli/apply/config_loss.h"
#include "client/cli/cli.h"
#include "client/cli/cluster/moves.h"
#include "client/cli/cluster/planning.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/parser/times.h"
#include "proto/native/native.pb-c.h"
#include "client/cli/schedules/schedules.h"
#include "client/cli/topics/keep_order.h"
#include "client/cli/topics/partitions_warning.h"
#include "client/cli/topics/tier_print.h"
#include "client/cli/topics/topic_configs.h"
#include "client/cli/topics/traffic_print.h"
#include "client/src/admin_call.h"

struct once_args {
    const char *by;
    const char *window;
    const char *partitioner;
    bool refuse;
};

#define ARGS_ONCE(type) \
    {"once-by", 0, ARG_TEXT, offsetof(type, once.by), "WHAT", \
     "deduplicate records by header:NAME or key: only the first with each value is written"}, \
    {"window", 0, ARG_TEXT, offsetof(type, once.window), "TIME", "the deduplication window (7d)"}, \
    {"refuse", 0, ARG_FLAG, offsetof(type, once.refuse), NULL, \
     "reject duplicates with an error instead of acknowledging them"}, \
    {"partitioner", 0, ARG_TEXT, offsetof(type, once.partitioner), "HASH", \
     "with --once-by, all producers must use it: murmur2, crc32 or fnv1a (murmur2)"}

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
     "do nothing if the topic exists already"},
    {"dry-run", 0, ARG_FLAG, offsetof(struct create_args, validate_only), NULL,
     "only check whether the topic could be created"},
    {"validate-only", 0, ARG_FLAG, offsetof(struct create_args, validate_only), NULL, NULL},
    {0},
};

#define ONCE_SETTINGS 4

/* Adds the settings that --once-by and its options stand for. One of them points to @window. */
static int once_parse(const struct command *command, const struct once_args *a, struct cairn_setting *settings,
                      size_t *count, char window[24])
{
    int64_t ms;

    if (a->by != NULL) {
        settings[(*count)++] = (struct cairn_setting){.name = "once.by", .value = a->by};
    }
    if (a->window != NULL) {
        if (cli_duration(command, "window", a->window, INT64_MAX, &ms) != EXIT_OK) {
            return EXIT_USAGE;
        }
        snprintf(window, 24, "%lld", (long long)ms);
        settings[(*count)++] = (struct cairn_setting){.name = "once.window.ms", .value = window};
    }
    if (a->refuse) {
        settings[(*count)++] = (struct cairn_setting){.name = "once.repeat", .value = "refuse"};
    }
    if (a->partitioner != NULL) {
        settings[(*count)++] = (struct cairn_setting){.name = "once.partitioner", .value = a->partitioner};
    }
    return EXIT_OK;
}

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
    rv = rv != EXIT_OK ? rv : once_parse(command, &a.once, settings, &spec.config_count, window);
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
    if (cli->json) {
        json_print(json_pack("{s:s, s:b}", "topic", spec.name, "created", rv == 0 && !a.validate_only));
    } else if (a.validate_only) {
        printf("Topic %s could be created.\n", spec.name);
    } else {
        printf(rv == 0 ? "Created topic %s.\n" : "Topic %s exists.\n", spec.name);
    }
    return EXIT_OK;
}

struct describe_args {
    bool offsets;
    bool all_configs;
};

static const struct arg describe_table[] = {
    {"offsets", 'o', ARG_FLAG, offsetof(struct describe_args, offsets), NULL,
     "get exact FIRST and END offsets from the leaders; fails if a partition has no leader"},
    {"all-configs", 'a', ARG_FLAG, offsetof(struct describe_args, all_configs), NULL,
     "show every config, not only those that are set and the main defaults"},
    {0},
};

static void replicas_text(const struct cairn_partition_info *p, char *out, size_t size)
{
    size_t at = 0;

    out[0] = '\0';
    for (size_t i = 0; i < p->replica_count && at < size; i++) {
        at += (size_t)snprintf(out + at, size - at, "%s%u", i > 0 ? "," : "", p->replicas[i]);
    }
}

static const char *number_text(int64_t number, char out[32])
{
    snprintf(out, 32, number < 0 ? "-" : "%lld", (long long)number);
    return out;
}

/* In UTC, because nodes and operators may be in different places. */
static const char *time_text(int64_t time_ms, char out[32])
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm parts;

    if (time_ms < 0 || gmtime_r(&seconds, &parts) == NULL || strftime(out, 32, "%Y-%m-%dT%H:%MZ", &parts) == 0) {
        snprintf(out, 32, "-");
    }
    return out;
}

static bool has_once(const struct cairn_topic_info *info)
{
    for (size_t i = 0; i < info->config_count; i++) {
        if (strcmp(info->configs[i].name, "once.by") == 0) {
            return strcmp(info->configs[i].value, "none") != 0;
        }
    }
    return false;
}

static void describe_once(const struct cairn_topic_info *info)
{
    char disk[HUMAN_SIZE];
    char memory[HUMAN_SIZE];

    printf("Window: %lld values (%s on disk, %s in memory); %lld duplicates dropped%s\n", (long long)info->once.values,
           human_bytes((double)info->once.disk_bytes, disk), human_bytes((double)info->once.memory_bytes, memory),
           (long long)info->once.dropped,
           info->once.partitions < info->partition_count ? "; without the partitions that did not answer" : "");
}

static bool is_main_config(const char *key)
{
    static const char *const keys[] = {"cleanup.policy",         "compression.type", "max.message.bytes",
                                       "message.timestamp.type", "retention.bytes",  "retention.ms"};

    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (strcmp(key, keys[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Nodes before 0.2.0 report only the topic's own configs. */
static void describe_configs(const Cairn__Native__TopicInfo *topic, bool all)
{
    bool is_schedule = false;

    for (size_t i = 0; i < topic->n_configs; i++) {
        is_schedule = is_schedule || strcmp(topic->configs[i]->key, "schedule.target") == 0;
        printf("  %s=%s  (topic)\n", topic->configs[i]->key, escaped(topic->configs[i]->value));
    }
    for (size_t i = 0; i < topic->n_effective_configs; i++) {
        const Cairn__Native__EffectiveConfig *c = topic->effective_configs[i];
        if (strcmp(c->source, "topic") != 0 && (all || strcmp(c->source, "default") != 0 || is_main_config(c->key))) {
            bool is_implied = is_schedule && strcmp(c->key, "cleanup.policy") == 0;
            printf("  %s=%s  (%s)\n", c->key, escaped(c->value), is_implied ? "schedule" : c->source);
        }
    }
}

/* Both become "-" if the leader has not said which replicas are in sync. */
static void sync_texts(const Cairn__Native__PartitionInfo *p, char in_sync[NODES_TEXT_SIZE],
                       char lagging[NODES_TEXT_SIZE])
{
    struct cairn_nodes level = {0};
    uint32_t behind[2 * CAIRN_REPLICAS_MAX]; /* during a move */
    size_t n = 0;

    if (p->kept != NULL) {
        level = (struct cairn_nodes){p->kept->in_sync, p->kept->n_in_sync};
    }
    for (size_t i = 0; level.count > 0 && i < p->n_replicas && n < sizeof behind / sizeof behind[0]; i++) {
        if (!nodes_have(level, p->replicas[i])) {
            behind[n++] = p->replicas[i];
        }
    }
    nodes_text(level, in_sync);
    nodes_text((struct cairn_nodes){behind, n}, lagging);
}

static void describe_text(struct cli *cli, const struct cairn_topic_info *info, const struct cairn_offsets *offsets,
                          bool all_configs)
{
    const Cairn__Native__DescribeTopicResponse *answer = admin_answer_of(info);
    static const char *const titles[] = {"PARTITION", "LEADER", "EPOCH", "REPLICAS", "PREFERRED", "FIRST",
                                         "END",       "SIZE",   "OLDEST", "IN-SYNC",  "LAGGING"};
    struct table *t = table_new(titles, "rrRlRrrrRll");
    char id[37];

    output_wrap(cli);
    id_text(info->id, id);
    printf("Topic %s (%s): %u partitions, %u replicas each\n", info->name, id, info->partition_count,
           info->replication);
    describe_configs(answer->topic, all_configs);
    if (has_once(info)) {
        describe_once(info);
    }
    for (uint32_t i = 0; i < info->partition_count; i++) {
        const struct cairn_partition_info *p = &info->partitions[i];
        char cells[7][32];
        char replicas[128];
        char in_sync[NODES_TEXT_SIZE];
        char lagging[NODES_TEXT_SIZE];
        char none[128];
        char size[HUMAN_SIZE];

        snprintf(cells[0], sizeof cells[0], "%u", p->partition);
        snprintf(cells[1], sizeof cells[1], "%u", p->leader_node);
        snprintf(cells[2], sizeof cells[2], "%llu", (unsigned long long)p->leader_epoch);
        snprintf(cells[3], sizeof cells[3], "%u", p->preferred_node);
        replicas_text(p, replicas, sizeof replicas);
        sync_texts(answer->topic->partitions[i], in_sync, lagging);
        table_add(t, cells[0], p->leader_node != 0 ? cells[1] : coloured(cli, COLOUR_BAD, "none", none), cells[2],
                  replicas, cells[3], number_text(offsets[i].log_start, cells[4]),
                  number_text(offsets[i].high_watermark, cells[5]),
                  p->bytes < 0 ? "-" : human_bytes((double)p->bytes, size), time_text(p->oldest_ms, cells[6]), in_sync,
                  lagging);
    }
    table_print(t, cli);
    table_free(t);
    if (answer->topic->schedule != NULL) {
        printf("\n");
        schedule_print(cli, answer->topic->schedule);
    }
    keep_order_describe(cli, answer->topic->hold);
    tier_print(cli, answer->topic);
    traffic_print(cli, ((const Cairn__Native__DescribeTopicResponse *)admin_answer_of(info))->topic);
}

/* -1 stands for what is not known. */
static void describe_json(const struct cairn_topic_info *info, const struct cairn_offsets *offsets)
{
    json_t *out = message_json(admin_answer_of(info));

    for (uint32_t i = 0; i < info->partition_count; i++) {
        json_t *item = json_array_get(json_object_get(out, "partitions"), i);

        if (offsets[i].high_watermark >= 0) { /* --offsets has asked for exact ones */
            json_object_set_new(item, "log_start", json_integer(offsets[i].log_start));
            json_object_set_new(item, "high_watermark", json_integer(offsets[i].high_watermark));
        }
    }
    json_print(out);
}

static int run_describe(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct describe_args a = {0};
    struct cairn_topic_info *info;
    struct cairn_offsets *offsets = NULL;
    struct cairn_error error;
    const char *name = NULL;
    int rv = cli_begin(cli, command, argc, argv, &a, "topic", &name);

    if (rv >= 0) {
        return rv;
    }
    if (cairn_admin_describe_topic(cli->client, name, cli_left_ms(cli), &info, &error) != 0) {
        return cli_fail(&error);
    }
    rv = EXIT_OK;
    offsets = calloc(info->partition_count + 1, sizeof *offsets);
    if (offsets == NULL) {
        fprintf(stderr, "cairn: out of memory\n");
        rv = EXIT_FAILED;
    }
    for (uint32_t i = 0; i < info->partition_count && rv == EXIT_OK; i++) {
        offsets[i] = (struct cairn_offsets){info->partitions[i].log_start, info->partitions[i].high_watermark};
        if (a.offsets &&
            cairn_admin_offsets(cli->client, name, (int32_t)i, cli_left_ms(cli), &offsets[i], &error) != 0) {
            rv = cli_fail(&error);
        }
        cli_answered(cli);
    }
    if (rv == EXIT_OK && cli->json) {
        describe_json(info, offsets);
    } else if (rv == EXIT_OK) {
        describe_text(cli, info, offsets, a.all_configs);
    }
    free(offsets);
    cairn_topic_info_free(info);
    return rv;
}

#define COORDINATORS_MAX 64 /* partitions of __consumer_offsets */

struct alter_args {
    uint32_t partitions;
    uint32_t replicas;
    struct arg_list configs;
    struct once_args once;
    struct keep_order_args order;
    size_t n_settings; /* that @configs and @once stand for */
    bool all;
    bool force;
    bool wait;
    bool yes;
    bool dry_run;
};

static const struct arg alter_table[] = {
    {"partitions", 'p', ARG_U32, offsetof(struct alter_args, partitions), "N",
     "increase the partition count to N; this changes the partition of existing keys"},
    {"keep-order", 0, ARG_FLAG, offsetof(struct alter_args, order.enabled), NULL,
     "with --partitions: hold the new partitions until the groups have finished the old ones"},
    {"group", 'g', ARG_LIST, offsetof(struct alter_args, order.groups), "GROUP",
     "with --keep-order: a group to wait for; can be repeated (all with members that read the topic)"},
    {"producer-wait", 0, ARG_TEXT, offsetof(struct alter_args, order.producer_wait), "TIME",
     "with --keep-order: how long producers may take to switch to the new count (6m; with Sarama 11m)"},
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
    {"validate-only", 0, ARG_FLAG, offsetof(struct alter_args, dry_run), NULL, NULL},
    {0},
};

/* __consumer_offsets cannot be described, so a dry run shows which of its partitions exist. If none does, the count is 1,
 * and the move of that partition reports it. */
static int count_coordinators(struct cli *cli, uint32_t replicas, uint32_t *count, struct cairn_error *error)
{
    struct cairn_move goals[COORDINATORS_MAX];
    int rv;

    for (uint32_t i = 0; i < COORDINATORS_MAX; i++) {
        goals[i] = (struct cairn_move){.topic = "__consumer_offsets", .partition = i, .replicas = replicas};
    }
    rv = cairn_admin_start_moves(cli->client, goals, COORDINATORS_MAX, true, cli_left_ms(cli), error);
    *count = 1;
    while (*count < COORDINATORS_MAX && goals[*count].result.code != CAIRN_ERR_UNKNOWN_TOPIC) {
        (*count)++;
    }
    return rv;
}

static int alter_replicas(struct cli *cli, const char *name, const struct alter_args *a)
{
    uint32_t replicas = a->replicas;
    struct cairn_move *goals;
    struct cairn_topic_info *info;
    struct cairn_error error;
    uint32_t n;
    int rv;

    if (strcmp(name, "__consumer_offsets") == 0) {
        if (count_coordinators(cli, replicas, &n, &error) != 0) {
            return cli_fail(&error);
        }
    } else {
        if (cairn_admin_describe_topic(cli->client, name, cli_left_ms(cli), &info, &error) != 0) {
            return cli_fail(&error);
        }
        n = info->partition_count;
        cairn_topic_info_free(info);
    }
    goals = calloc(n, sizeof *goals);
    if (goals == NULL) {
        fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    for (uint32_t i = 0; i < n; i++) {
        goals[i] = (struct cairn_move){.topic = name, .partition = i, .replicas = replicas};
    }
    rv = planning_set_replicas(cli, goals, n, a->force, a->dry_run);
    if (rv != EXIT_OK) {
        free(goals);
        return rv;
    }
    rv = cairn_admin_start_moves(cli->client, goals, n, a->dry_run, cli_left_ms(cli), &error);
    for (uint32_t i = 0; i < n && rv == 0; i++) {
        error = goals[i].result;
        rv = error.code;
    }
    if (rv != 0) {
        rv = cli_fail(&error);
    } else {
        cli_warn_on_stderr(warning_of_replicas(replicas));
        rv = a->wait && !a->dry_run ? moves_follow(cli, goals, n) : EXIT_OK;
    }
    free(goals);
    return rv;
}

/* With --dry-run, only its trial. Prints the cluster's warnings. */
static int add_partitions(struct cli *cli, const char *name, const struct alter_args *a, struct cairn_error *error)
{
    Cairn__Native__CreatePartitionsRequest m = CAIRN__NATIVE__CREATE_PARTITIONS_REQUEST__INIT;
    Cairn__Native__AlterTopicResponse *response = NULL;

    *(a->dry_run ? &m.trial : &m.name) = admin_borrow(name);
    m.partitions = a->partitions;
    m.timeout_ms = cli_left_ms(cli);
    int rv = a->partitions > 0 ? admin_ask(cli->client, &m, m.timeout_ms, "create partitions", &response, error) : 0;
    if (response != NULL) {
        cli_warn_review(response->review, NULL, 0);
        partitions_warn(cli, name);
    }
    message_free(response);
    return rv;
}

static int alter_dry_run(struct cli *cli, const char *name, const struct alter_args *a,
                         const struct cairn_setting *settings, json_t *losses)
{
    struct cairn_error error;
    int rv = cairn_admin_check_topic_change(cli->client, name, settings, a->n_settings, 0, cli_left_ms(cli), &error);

    if (rv != 0 || add_partitions(cli, name, a, &error) != 0) {
        return cli_fail(&error);
    }
    config_loss_warn(losses);
    rv = a->replicas > 0 ? alter_replicas(cli, name, a) : EXIT_OK;
    if (rv == EXIT_OK && cli->json) {
        json_print(json_pack("{s:s, s:b, s:O}", "topic", name, "altered", false, "losses", losses));
    } else if (rv == EXIT_OK) {
        printf("Topic %s could be altered.\n", name);
    }
    return rv;
}

static int alter_one(struct cli *cli, const char *name, const struct alter_args *a,
                     const struct cairn_setting *settings, json_t *losses)
{
    struct cairn_error error;
    int rv = config_loss_confirm(cli, a->yes, losses);

    if (rv != EXIT_OK) {
        return rv;
    }
    if (a->n_settings > 0 &&
        cairn_admin_alter_topic(cli->client, name, settings, a->n_settings, cli_left_ms(cli), &error) != 0) {
        return cli_fail(&error);
    }
    config_loss_warn(losses);
    if (add_partitions(cli, name, a, &error) != 0) {
        return cli_fail(&error);
    }
    rv = a->replicas > 0 ? alter_replicas(cli, name, a) : EXIT_OK;
    if (rv != EXIT_OK && (a->n_settings > 0 || a->partitions > 0)) {
        fprintf(stderr, "cairn: the other changes to topic \"%s\" were made\n", name);
    }
    return rv != EXIT_OK ? rv : cli_done(cli, "topic", name, "altered");
}

/* Fails with the first move that is refused. */
static int start_all(struct cli *cli, struct cairn_move *moves, size_t n, bool dry_run)
{
    struct cairn_error error;

    if (n > 0 && cairn_admin_start_moves(cli->client, moves, n, dry_run, cli->timeout_ms, &error) != 0) {
        return cli_fail(&error);
    }
    for (const struct cairn_move *m = moves; m < moves + n; m++) {
        if (m->result.code != 0) {
            fprintf(stderr, "cairn: %s/%u: %s\n%s\n", m->topic, m->partition, m->result.text,
                    dry_run ? "Nothing was changed." : "Other partitions may have changed. Repeat the command.");
            return EXIT_FAILED;
        }
    }
    return EXIT_OK;
}

/* Changes nothing unless a dry run accepts all @moves. */
static int check_and_start_all(struct cli *cli, const struct alter_args *a, struct cairn_move *moves, size_t n,
                               size_t shrinking)
{
    char question[96];
    int rv = planning_set_replicas(cli, moves, n, a->force, a->dry_run);

    cli_limit(0);
    if (rv == EXIT_OK) {
        rv = start_all(cli, moves, n, true);
    }
    if (rv != EXIT_OK || a->dry_run) {
        return rv;
    }
    snprintf(question, sizeof question, "Remove replicas from %zu partition%s?", shrinking, shrinking == 1 ? "" : "s");
    rv = cli_confirm(cli, a->yes || shrinking == 0, question);
    if (rv != EXIT_OK) {
        return rv;
    }
    cli_limit(0); /* each request has a time limit of its own */
    return start_all(cli, moves, n, false);
}

static void print_all_altered(const struct cli *cli, const struct alter_args *a, const struct cairn_move *moves,
                              size_t n)
{
    json_t *topics = json_array();

    for (size_t i = 0; i < n; i++) {
        if (i == 0 || strcmp(moves[i].topic, moves[i - 1].topic) != 0) {
            json_array_append_new(topics, json_pack("{s:s, s:b}", "topic", moves[i].topic, "altered", !a->dry_run));
            if (!cli->json) {
                printf(a->dry_run ? "Topic %s could be altered.\n" : "Altered topic %s.\n", moves[i].topic);
            }
        }
    }
    if (cli->json) {
        json_print(json_incref(topics));
    } else if (n == 0) {
        printf("Every topic already has %u replica%s.\n", a->replicas, a->replicas == 1 ? "" : "s");
    } else if (!a->dry_run && !a->wait) {
        printf("To follow the change: cairn rebalance describe --wait\n");
    }
    json_decref(topics);
}

static int alter_all(struct cli *cli, const struct alter_args *a)
{
    struct cairn_survey *s;
    struct cairn_move *moves;
    size_t shrinking = 0;
    size_t n = 0;
    int rv = survey_ask(cli, CAIRN_SURVEY_PARTITIONS, &s);

    if (rv != EXIT_OK) {
        return rv;
    }
    moves = calloc(s->partition_count + 1, sizeof *moves);
    if (moves == NULL || s->stale) {
        fprintf(stderr, "cairn: %s\n",
                s->stale ? "the metadata group does not answer: see cairn cluster check" : "out of memory");
        rv = EXIT_FAILED;
    }
    for (size_t i = 0; rv == EXIT_OK && i < s->partition_count; i++) {
        const struct cairn_survey_partition *p = &s->partitions[i];
        if (p->replicas.count != a->replicas) {
            moves[n++] = (struct cairn_move){.topic = p->topic, .partition = p->partition, .replicas = a->replicas};
            shrinking += p->replicas.count > a->replicas;
        }
    }
    if (rv == EXIT_OK) {
        rv = check_and_start_all(cli, a, moves, n, shrinking);
    }
    if (rv == EXIT_OK && a->wait && !a->dry_run) {
        rv = moves_follow(cli, moves, n);
    }
    if (rv == EXIT_OK) {
        cli_warn_on_stderr(warning_of_replicas(a->replicas));
        print_all_altered(cli, a, moves, n);
    }
    free(moves);
    cairn_survey_free(s);
    return rv;
}

/* Returns EXIT_OK, or EXIT_USAGE after it has printed the error. */
static int check_order_args(const struct command *command, struct alter_args *a)
{
    bool changes_more = a->n_settings > 0 || a->replicas > 0 || a->all;

    if (!a->order.enabled && (a->order.groups.count > 0 || a->order.producer_wait != NULL)) {
        return cli_usage(command, "--group and --producer-wait need --keep-order");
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
    if (once_parse(command, &a.once, settings, &a.n_settings, window) != EXIT_OK ||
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
        return alter_all(cli, &a);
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

const struct command command_topic_describe = {
    .name = "topic describe",
    .summary = "Show a topic's partitions, leaders, in-sync replicas, size and configs",
    .operands = "NAME",
    .examples = "  cairn topic describe orders\n  cairn topic describe orders --offsets --json\n",
    .notes = "Each config is followed by its source: topic, cluster (cairn config alter), default, or schedule (what "
             "a schedule topic needs). LAGGING replicas are behind their leader, or down.",
    .args = describe_table,
    .run = run_describe,
};

const struct command command_topic_alter = {
    .name = "topic alter",
    .summary = "Change a topic's settings, or its number of partitions or replicas",
    .operands = "NAME | --all",
    .examples = "  cairn topic alter orders --config retention.ms=3600000\n"
                "  cairn topic alter orders --config retention.ms= --config retention.bytes=1GB\n"
                "  cairn topic alter orders --partitions 12 --replicas 3\n"
                "  cairn topic alter orders --partitions 12 --keep-order --dry-run\n"
                "  cairn topic alter --all --replicas 3\n",
    .notes = "\"cairn partition list --moving\" shows the partitions whose replicas are still changing. "
             CONFIG_LOSS_NOTE,
    .args = alter_table,
    .run = run_alter,
};
