/* cairn topic describe */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/moves.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/schedules/schedules.h"
#include "client/cli/topics/keep_order.h"
#include "client/cli/topics/tier_print.h"
#include "client/cli/topics/traffic_print.h"
#include "client/src/admin_call.h"
#include "proto/native/native.pb-c.h"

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
    (void)snprintf(out, 32, number < 0 ? "-" : "%lld", (long long)number);
    return out;
}

/* In UTC, because nodes and operators may be in different places. */
static const char *time_text(int64_t time_ms, char out[32])
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm parts;

    if (time_ms < 0 || gmtime_r(&seconds, &parts) == NULL || strftime(out, 32, "%Y-%m-%dT%H:%MZ", &parts) == 0) {
        (void)snprintf(out, 32, "-");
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

static const char *stored_text(const Cairn__Native__KeptRecords *kept, char out[HUMAN_SIZE])
{
    if (kept == NULL || (kept->stored_bytes == 0 && kept->bytes > 0)) {
        return "-";
    }
    return human_bytes((double)kept->stored_bytes, out);
}

static void describe_text(struct cli *cli, const struct cairn_topic_info *info, const struct cairn_offsets *offsets,
                          bool all_configs)
{
    const Cairn__Native__DescribeTopicResponse *answer = admin_answer_of(info);
    static const char *const titles[] = {"PARTITION", "LEADER", "EPOCH",  "REPLICAS", "PREFERRED", "FIRST",
                                         "END",       "SIZE",   "STORED", "OLDEST",   "IN-SYNC",   "LAGGING"};
    struct table *t = table_new(titles, "rrRlRrrrrRll");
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
        char stored[HUMAN_SIZE];

        (void)snprintf(cells[0], sizeof cells[0], "%u", p->partition);
        (void)snprintf(cells[1], sizeof cells[1], "%u", p->leader_node);
        (void)snprintf(cells[2], sizeof cells[2], "%llu", (unsigned long long)p->leader_epoch);
        (void)snprintf(cells[3], sizeof cells[3], "%u", p->preferred_node);
        replicas_text(p, replicas, sizeof replicas);
        sync_texts(answer->topic->partitions[i], in_sync, lagging);
        table_add(t, cells[0], p->leader_node != 0 ? cells[1] : coloured(cli, COLOUR_BAD, "none", none), cells[2],
                  replicas, cells[3], number_text(offsets[i].log_start, cells[4]),
                  number_text(offsets[i].high_watermark, cells[5]),
                  p->bytes < 0 ? "-" : human_bytes((double)p->bytes, size),
                  stored_text(answer->topic->partitions[i]->kept, stored), time_text(p->oldest_ms, cells[6]), in_sync,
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
    traffic_print(cli, answer->topic);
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
        (void)fprintf(stderr, "cairn: out of memory\n");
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

const struct command command_topic_describe = {
    .name = "topic describe",
    .summary = "Show a topic's partitions, leaders, in-sync replicas, size and configs",
    .operands = "NAME",
    .examples = "  cairn topic describe orders\n  cairn topic describe orders --offsets --json\n",
    .notes = "Each config is followed by its source: topic, cluster (cairn config alter), default, or schedule (what "
             "a schedule topic needs). SIZE is what clients and retention.bytes see, and STORED what a replica "
             "takes on disk after compression. LAGGING replicas are behind their leader, or down.",
    .args = describe_table,
    .run = run_describe,
};
