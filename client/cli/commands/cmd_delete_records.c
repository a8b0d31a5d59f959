/* cairn topic delete-records: advances the first offset of partitions, like kafka-delete-records.sh. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/parser/times.h"

struct records_args {
    struct arg_list partitions;
    const char *before_offset;
    const char *before_time;
    bool all;
    bool dry_run;
    bool yes;
};

static const struct arg records_table[] = {
    {"before-offset", 0, ARG_TEXT, offsetof(struct records_args, before_offset), "N",
     "delete the records with lower offsets"},
    {"time", 0, ARG_TEXT, offsetof(struct records_args, before_time), "TIME",
     "delete the records before the first one of this time or later: 2026-01-31T12:00:00Z, or an age such as -7d"},
    {"all", 0, ARG_FLAG, offsetof(struct records_args, all), NULL, "delete all records that are there now",
     ARG_DANGEROUS},
    {"partition", 'p', ARG_LIST, offsetof(struct records_args, partitions), "N",
     "only in this partition; may be repeated (all partitions)"},
    {"dry-run", 0, ARG_FLAG, offsetof(struct records_args, dry_run), NULL, "only show the new log start offsets"},
    {"yes", 'y', ARG_FLAG, offsetof(struct records_args, yes), NULL, "do not ask for confirmation"},
    {0},
};

struct range {
    bool chosen;
    int64_t begin; /* the offsets to delete: [begin, end) */
    int64_t end;
};

struct deletion {
    struct cli *cli;
    struct records_args args;
    const char *topic;
    int64_t before;       /* an offset, or a time in ms */
    struct range *ranges; /* by partition */
    uint32_t count;
};

static int limit_parse(struct deletion *d)
{
    const struct records_args *a = &d->args;
    const struct command *command = d->cli->command;

    if ((a->before_offset != NULL) + (a->before_time != NULL) + a->all != 1) {
        return cli_usage(command, "which records? Give one of --before-offset, --time and --all");
    }
    if (a->before_offset != NULL) {
        return cli_number(command, "before-offset", a->before_offset, 0, INT64_MAX, &d->before);
    }
    if (a->all || cli_time_before_1970("time", a->before_time, &d->before)) {
        return EXIT_OK;
    }
    return cli_time_or_age(command, "time", a->before_time, &d->before);
}

static int partitions_choose(struct deletion *d)
{
    struct cairn_topic_info *info;
    struct cairn_error error;

    if (cairn_admin_describe_topic(d->cli->client, d->topic, cli_left_ms(d->cli), &info, &error) != 0) {
        return cli_fail(&error);
    }
    d->count = info->partition_count;
    cairn_topic_info_free(info);
    d->ranges = calloc(d->count + 1, sizeof *d->ranges);
    if (d->ranges == NULL) {
        fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    for (uint32_t i = 0; i < d->count; i++) {
        d->ranges[i].chosen = d->args.partitions.count == 0;
    }
    for (size_t i = 0; i < d->args.partitions.count; i++) {
        int64_t n;
        if (cli_number(d->cli->command, "partition", d->args.partitions.items[i], 0, d->count - 1, &n) != EXIT_OK) {
            return EXIT_USAGE;
        }
        d->ranges[n].chosen = true;
    }
    return EXIT_OK;
}

/* The range is fixed before the question, so records that arrive later stay. */
static int range_plan(struct deletion *d, int32_t partition)
{
    struct cli *cli = d->cli;
    struct cairn_offsets now;
    struct cairn_error error;
    int64_t end = d->args.before_offset != NULL ? d->before : -1;

    cli_answered(cli);
    if (cairn_admin_offsets(cli->client, d->topic, partition, cli_left_ms(cli), &now, &error) != 0) {
        return cli_fail(&error);
    }
    if (end > now.high_watermark) {
        fprintf(stderr, "cairn: %s/%d ends at offset %lld, before %lld. Nothing was deleted.\n", d->topic, partition,
                (long long)now.high_watermark, (long long)end);
        return EXIT_FAILED;
    }
    if (d->args.before_time != NULL &&
        cairn_admin_offset_at(cli->client, d->topic, partition, d->before, cli_left_ms(cli), &end, &error) != 0) {
        return cli_fail(&error);
    }
    end = end < 0 ? now.high_watermark : end;
    d->ranges[partition].begin = now.log_start;
    d->ranges[partition].end = end > now.log_start ? end : now.log_start;
    return EXIT_OK;
}

static int ranges_delete(struct deletion *d)
{
    struct cli *cli = d->cli;
    struct cairn_error error;
    long long total = 0;
    bool begun = false;
    char action[96];
    int rv;

    for (uint32_t i = 0; i < d->count; i++) {
        total += d->ranges[i].end - d->ranges[i].begin;
    }
    snprintf(action, sizeof action, "Delete up to %lld record%s from topic", total, total == 1 ? "" : "s");
    rv = cli_confirm_at_terminal(cli, d->args.yes || total == 0, action, d->topic);
    for (uint32_t i = 0; i < d->count && rv == EXIT_OK; i++) {
        if (d->ranges[i].end == d->ranges[i].begin) {
            continue;
        }
        cli_answered(cli);
        if (cairn_admin_delete_records(cli->client, d->topic, (int32_t)i, d->ranges[i].end, cli_left_ms(cli), &error) !=
            0) {
            rv = cli_fail(&error);
            fputs(begun ? "The records of the partitions before it are deleted.\n" : "", stderr);
        }
        begun = true;
    }
    return rv;
}

static void ranges_print(const struct deletion *d)
{
    static const char *const titles[] = {"PARTITION", "OLD FIRST", "NEW FIRST"};
    struct table *t = table_new(titles, "rrr");
    json_t *list = json_array();

    for (uint32_t i = 0; i < d->count; i++) {
        const struct range *r = &d->ranges[i];
        char cells[3][24];

        if (r->chosen) {
            snprintf(cells[0], sizeof cells[0], "%u", i);
            snprintf(cells[1], sizeof cells[1], "%lld", (long long)r->begin);
            snprintf(cells[2], sizeof cells[2], "%lld", (long long)r->end);
            table_add(t, cells[0], cells[1], cells[2]);
            json_array_append_new(list, json_pack("{s:I, s:I, s:I}", "partition", (json_int_t)i, "old_log_start",
                                                  (json_int_t)r->begin, "log_start", (json_int_t)r->end));
        }
    }
    if (d->cli->json) {
        json_print(json_pack("{s:s, s:b, s:O}", "topic", d->topic, "deleted", !d->args.dry_run, "partitions", list));
    } else {
        table_print(t, d->cli);
        printf(d->args.dry_run ? "Dry run: nothing was deleted from %s.\n" : "Deleted records from %s.\n", d->topic);
    }
    json_decref(list);
    table_free(t);
}

static int run_delete_records(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct deletion d = {.cli = cli};
    int rv = cli_begin(cli, command, argc, argv, &d.args, "topic", &d.topic);

    if (rv >= 0) {
        return rv;
    }
    if (limit_parse(&d) != EXIT_OK) {
        return EXIT_USAGE;
    }
    rv = partitions_choose(&d);
    for (uint32_t i = 0; i < d.count && rv == EXIT_OK; i++) {
        if (d.ranges[i].chosen) {
            rv = range_plan(&d, (int32_t)i);
        }
    }
    if (rv == EXIT_OK && !d.args.dry_run) {
        rv = ranges_delete(&d);
    }
    if (rv == EXIT_OK) {
        ranges_print(&d);
    }
    free(d.ranges);
    return rv;
}

const struct command command_topic_delete_records = {
    .name = "topic delete-records",
    .dangerous = true,
    .summary = "Delete a topic's oldest records, or all of them, and keep the topic",
    .operands = "NAME",
    .examples = "  cairn topic delete-records orders --time -7d\n"
                "  cairn topic delete-records orders --partition 0 --before-offset 1000\n"
                "  cairn topic delete-records orders --all\n",
    .notes = "The remaining records keep their offsets. The topic's cleanup.policy must include delete.",
    .args = records_table,
    .run = run_delete_records,
};
