/* cairn group reset-offsets: computes new offsets for a group, and sets them. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/own_rights.h"
#include "client/cli/commands/commands.h"
#include "client/cli/groups/own_group.h"
#include "client/cli/groups/partition_map.h"
#include "client/cli/groups/reset_preview.h"
#include "client/cli/output/json.h"
#include "client/cli/parser/times.h"
#include "client/src/admin/admin_answer.h"
#include "client/src/admin/admin_reset.h"
#include "client/src/queue_describe.h"
#include "proto/base/units.h"

#define KIND_SHARE 0 /* QueueStatus.kind */
#define NO_RESULT (-1)

struct reset_args {
    struct arg_list topics;
    bool all_topics;
    const char *to_offset;
    bool to_earliest;
    bool to_latest;
    const char *time;
    const char *to_datetime;
    const char *by_duration;
    const char *shift_by;
    bool dry_run;
    bool execute;
    bool yes;
};

static const struct arg reset_table[] = {
    {"topic", 't', ARG_LIST, offsetof(struct reset_args, topics), "NAME[:N,N..]",
     "the topic, or only these of its partitions; can be given more than once"},
    {"all-topics", 0, ARG_FLAG, offsetof(struct reset_args, all_topics), NULL,
     "all topics in which the group has an offset, and GROUP.retry as far as necessary", ARG_DANGEROUS},
    {"to-offset", 0, ARG_TEXT, offsetof(struct reset_args, to_offset), "N", "reset to this offset"},
    {"to-earliest", 0, ARG_FLAG, offsetof(struct reset_args, to_earliest), NULL, "reset to the earliest offset"},
    {"to-latest", 0, ARG_FLAG, offsetof(struct reset_args, to_latest), NULL,
     "reset to the latest offset: only new records are read"},
    {"time", 0, ARG_TEXT, offsetof(struct reset_args, time), "TIME",
     "reset to the first record of this time or later: 2026-01-31T12:00:00[Z|+01:00], or an age: -90s, -15m, -12h, -7d"},
    {"to-datetime", 0, ARG_TEXT, offsetof(struct reset_args, to_datetime), "TIME", NULL},
    {"by-duration", 0, ARG_TEXT, offsetof(struct reset_args, by_duration), "TIME", NULL},
    {"shift-by", 0, ARG_TEXT, offsetof(struct reset_args, shift_by), "N",
     "move the offset forward by N records; back if N is negative"},
    {"dry-run", 0, ARG_FLAG, offsetof(struct reset_args, dry_run), NULL,
     "show the new offsets, but do not set them (the default)"},
    {"no-dry-run", 0, ARG_FLAG, offsetof(struct reset_args, execute), NULL,
     "set the offsets; the group must have no members", ARG_DANGEROUS},
    {"execute", 0, ARG_FLAG, offsetof(struct reset_args, execute), NULL, NULL},
    {"yes", 'y', ARG_FLAG, offsetof(struct reset_args, yes), NULL, "do not ask for confirmation"},
    {0},
};

enum reset_kind { TO_NOTHING, TO_OFFSET, TO_EARLIEST, TO_LATEST, TO_TIME, SHIFT_BY };

struct plan_item {
    char *topic;
    int32_t partition;
    int64_t before; /* -1: nothing committed */
    int64_t after;
    int64_t first; /* of the partition */
    bool is_chosen; /* false: it is in GROUP.retry, which --all-topics may leave as it is */
};

struct reset {
    struct cli *cli;
    const struct command *command;
    struct reset_args args;
    const char *group;
    bool share; /* a share group has start offsets in place of committed ones */
    bool is_new;
    bool has_had_members; /* otherwise its consumers assign partitions themselves, if there are any yet */
    bool was_out_of_range; /* in some partition */
    bool rewinds_retries; /* the preview finds the new offsets of GROUP.retry */
    enum reset_kind kind;
    int64_t number; /* an offset, a number of records, or a time in ms */
    struct plan_item *items;
    size_t count;
    json_t *index; /* of the items, while they are collected */
    json_t *retries; /* what the reset means for them */
    struct cairn_error error;
};

static int kind_parse(struct reset *r)
{
    const struct reset_args *a = &r->args;
    int chosen = (a->to_offset != NULL) + a->to_earliest + a->to_latest + (a->time != NULL) + (a->to_datetime != NULL) +
                 (a->by_duration != NULL) + (a->shift_by != NULL);

    if (chosen != 1) {
        return cli_usage(r->command, "one of --to-offset, --to-earliest, --to-latest, --time and --shift-by is needed");
    }
    if (a->dry_run && a->execute) {
        return cli_usage(r->command, "--dry-run and --no-dry-run cannot be combined");
    }
    if (a->all_topics == (a->topics.count > 0)) {
        return cli_usage(r->command, "which topics? --topic or --all-topics is needed");
    }
    r->kind = a->to_earliest ? TO_EARLIEST : a->to_latest ? TO_LATEST : TO_TIME;
    if (a->to_offset != NULL) {
        r->kind = TO_OFFSET;
        return cli_number(r->command, "to-offset", a->to_offset, 0, INT64_MAX, &r->number);
    }
    if (a->shift_by != NULL) {
        r->kind = SHIFT_BY;
        return cli_number(r->command, "shift-by", a->shift_by, -INT64_MAX / 2, INT64_MAX / 2, &r->number);
    }
    if ((a->time != NULL && cli_time_before_1970("time", a->time, &r->number)) ||
        (a->to_datetime != NULL && cli_time_before_1970("to-datetime", a->to_datetime, &r->number))) {
        return EXIT_OK;
    }
    if (a->time != NULL) {
        int rv = cli_time_or_age(r->command, "time", a->time, &r->number);

        r->number = r->number > 0 ? r->number : 0;
        return rv;
    }
    if (a->to_datetime != NULL) {
        return cli_time(r->command, "to-datetime", a->to_datetime, &r->number);
    }
    if (a->by_duration != NULL) {
        if (cli_duration(r->command, "by-duration", a->by_duration, INT64_MAX, &r->number) != EXIT_OK) {
            return EXIT_USAGE;
        }
        r->number = wall_clock_ms() - r->number;
        r->number = r->number > 0 ? r->number : 0;
    }
    return EXIT_OK;
}

static bool item_add(struct reset *r, const char *topic, int32_t partition)
{
    struct plan_item *items;

    if (partition_map_get(r->index, topic, partition) != SIZE_MAX) {
        return true;
    }
    if (!partition_map_set(r->index, topic, partition, r->count)) {
        return false;
    }
    items = realloc(r->items, (r->count + 1) * sizeof *items);
    if (items == NULL) {
        return false;
    }
    r->items = items;
    items[r->count] = (struct plan_item){
        .topic = strdup(topic), .partition = partition, .before = -1, .after = -1, .is_chosen = true};
    return items[r->count++].topic != NULL;
}

/* "orders" or "orders:0,3". */
static int topic_add(struct reset *r, const char *text)
{
    const char *colon = strchr(text, ':');
    char name[256];
    struct cairn_topic_info *info;
    int rv = EXIT_OK;

    snprintf(name, sizeof name, "%.*s", (int)(colon != NULL ? (size_t)(colon - text) : strlen(text)), text);
    if (cairn_admin_describe_topic(r->cli->client, name, cli_left_ms(r->cli), &info, &r->error) != 0) {
        return cli_fail(&r->error);
    }
    cli_answered(r->cli);
    for (uint32_t i = 0; colon == NULL && i < info->partition_count; i++) {
        rv = item_add(r, name, (int32_t)i) ? rv : EXIT_FAILED;
    }
    while (colon != NULL && rv == EXIT_OK) {
        const char *at = colon + 1;
        char number[16];
        int64_t n;

        colon = strchr(at, ',');
        snprintf(number, sizeof number, "%.*s", (int)(colon != NULL ? (size_t)(colon - at) : strlen(at)), at);
        rv = cli_number(r->command, "topic", number, 0, (int64_t)info->partition_count - 1, &n);
        if (rv == EXIT_OK && !item_add(r, name, (int32_t)n)) {
            rv = EXIT_FAILED;
        }
    }
    cairn_topic_info_free(info);
    return rv;
}

/* The group has no offset yet in a partition that was added, or from which it has read nothing. */
static int whole_topic_add(struct reset *r, const char *topic)
{
    if (partition_map_get(r->index, topic, 0) != SIZE_MAX || strcmp(topic, "__consumer_offsets") == 0) {
        return EXIT_OK; /* that one cannot be described */
    }
    return topic_add(r, topic);
}

/* A partition without an offset has no position that could be shifted, and its group may not read it at all. */
static void check_uncommitted(struct reset *r)
{
    const struct plan_item *example = NULL;
    size_t count = 0;

    for (struct plan_item *item = r->items; item < r->items + r->count; item++) {
        if (item->is_chosen && item->before < 0) {
            item->is_chosen = r->kind != SHIFT_BY;
            example = item;
            count++;
        }
    }
    if (example != NULL && r->kind == SHIFT_BY) {
        cli_warnf("--shift-by leaves out %zu partition%s without an offset, such as %s:%d", count,
                  count == 1 ? "" : "s", example->topic, example->partition);
    } else if (example != NULL && !r->has_had_members) {
        cli_warnf("--all-topics includes %zu partition%s without an offset, such as %s:%d. If the group reads only some "
                  "partitions, name them with --topic, or it will have lag in the others",
                  count, count == 1 ? "" : "s", example->topic, example->partition);
    }
}

static int committed_collect(struct reset *r)
{
    struct cairn_group_offsets *now;
    int rv = EXIT_OK;

    if (cairn_admin_group_offsets(r->cli->client, r->group, cli_left_ms(r->cli), &now, &r->error) != 0) {
        return cli_fail(&r->error);
    }
    for (size_t i = 0; i < now->count && rv == EXIT_OK; i++) {
        const struct cairn_topic_partition *p = &now->partitions[i];
        size_t k;

        if (r->args.all_topics) {
            rv = whole_topic_add(r, p->topic);
        }
        if (r->args.all_topics && !item_add(r, p->topic, p->partition)) {
            rv = EXIT_FAILED;
        }
        k = partition_map_get(r->index, p->topic, p->partition);
        if (k < r->count) {
            r->items[k].before = p->offset;
        }
    }
    cairn_group_offsets_free(now);
    return rv;
}

/* --all-topics takes whole topics, because the list lacks a partition whose nodes did not answer. */
static int starts_collect(struct reset *r)
{
    Cairn__Native__DescribeQueuesResponse *now;
    int rv = EXIT_OK;

    if (admin_describe_queues(r->cli->client, r->group, cli_left_ms(r->cli), &now, &r->error) != 0) {
        return cli_fail(&r->error);
    }
    for (size_t i = 0; i < now->n_queues && rv == EXIT_OK; i++) {
        const Cairn__Native__QueueStatus *q = now->queues[i];

        if (q->kind == KIND_SHARE && r->args.all_topics && partition_map_get(r->index, q->topic, 0) == SIZE_MAX) {
            rv = topic_add(r, q->topic);
        }
        size_t k = q->kind == KIND_SHARE ? partition_map_get(r->index, q->topic, (int32_t)q->partition) : SIZE_MAX;
        if (k < r->count && q->leader_epoch == 0 && r->kind == SHIFT_BY) {
            (void)fprintf(stderr, "cairn: the start offset in %s:%u is not known, because no leader answered. Try again\n",
                          escaped(q->topic), q->partition);
            rv = EXIT_FAILED;
        } else if (k < r->count) {
            r->items[k].before = q->start_offset;
        }
    }
    cairn__native__describe_queues_response__free_unpacked(now, NULL);
    return rv;
}

/* Other errors are left to the reset itself. */
static bool may_not_read(struct reset *r, const char *topic)
{
    int rv = own_right_ask(r->cli, "read", "topic", topic, &(bool){false}, &r->error);

    return rv == CAIRN_ERR_TOPIC_FORBIDDEN;
}

/* A group reads all of GROUP.retry, also the partitions in which it has no offset yet. */
static int retry_topic_add(struct reset *r)
{
    struct cairn_topic_info *info;
    char name[256];
    bool ok = true;

    if ((size_t)snprintf(name, sizeof name, "%s.retry", r->group) >= sizeof name ||
        !group_is_retry_topic(r->cli, r->group, name)) {
        return EXIT_OK;
    }
    if (may_not_read(r, name)) {
        for (size_t i = 0; i < r->count; i++) {
            r->items[i].is_chosen = strcmp(r->items[i].topic, name) != 0;
        }
        cli_warnf("--all-topics leaves out %s, because you may not read it. Retries are neither repeated nor skipped",
                  name);
        return EXIT_OK;
    }
    if (cairn_admin_describe_topic(r->cli->client, name, cli_left_ms(r->cli), &info, &r->error) != 0) {
        return r->error.code == CAIRN_ERR_TIMEOUT ? cli_fail(&r->error) : EXIT_OK; /* it is missing */
    }
    for (uint32_t i = 0; ok && i < info->partition_count; i++) {
        ok = item_add(r, name, (int32_t)i);
    }
    for (size_t i = 0; ok && i < r->count; i++) {
        r->items[i].is_chosen = strcmp(r->items[i].topic, name) != 0;
    }
    r->rewinds_retries = true;
    cairn_topic_info_free(info);
    return ok ? EXIT_OK : EXIT_FAILED;
}

/* Collects the partitions that the user named, with their present offsets. The group need not exist yet. */
static int items_collect(struct reset *r)
{
    struct cairn_group_description *d;
    int rv = EXIT_OK;

    if (cairn_admin_describe_group(r->cli->client, r->group, cli_left_ms(r->cli), &d, &r->error) == 0) {
        r->share = strcmp(d->protocol_type, "share") == 0;
        r->is_new = strcmp(d->state, "Dead") == 0;
        r->has_had_members = d->protocol_type[0] != '\0';
        cairn_group_description_free(d);
    } else if (r->error.code == CAIRN_ERR_TIMEOUT) {
        return cli_fail(&r->error);
    } else {
        r->is_new = r->error.code == CAIRN_ERR_GROUP_NOT_FOUND;
    }
    r->index = json_object();
    for (size_t i = 0; i < r->args.topics.count && rv == EXIT_OK; i++) {
        rv = topic_add(r, r->args.topics.items[i]);
    }
    if (rv == EXIT_OK) {
        rv = r->share ? starts_collect(r) : committed_collect(r);
    }
    if (rv == EXIT_OK && r->args.all_topics && r->count > 0) {
        rv = retry_topic_add(r);
    }
    if (rv == EXIT_OK && r->args.all_topics && !r->share) {
        check_uncommitted(r);
    }
    json_decref(r->index);
    return rv;
}

/* Computes the new offset. It is always between the first record and the end. */
static int item_plan(struct reset *r, struct plan_item *item)
{
    struct cairn_client *client = r->cli->client;
    struct cairn_offsets there;
    int64_t to = r->number;

    if (cairn_admin_offsets(client, item->topic, item->partition, cli_left_ms(r->cli), &there, &r->error) != 0) {
        return cli_fail(&r->error);
    }
    if (r->kind == TO_TIME && cairn_admin_offset_at(client, item->topic, item->partition, r->number,
                                                    cli_left_ms(r->cli), &to, &r->error) != 0) {
        return cli_fail(&r->error);
    }
    cli_answered(r->cli);
    if (r->kind == TO_LATEST || (r->kind == TO_TIME && to < 0)) {
        to = there.high_watermark;
    } else if (r->kind == TO_EARLIEST) {
        to = there.log_start;
    } else if (r->kind == SHIFT_BY) {
        to = (item->before >= 0 ? item->before : there.log_start) + r->number;
    }
    if (r->kind == TO_OFFSET && to > there.high_watermark && MAX(item->before, there.log_start) < there.high_watermark) {
        (void)fprintf(stderr,
                      "cairn: nothing was changed: %s:%d ends at offset %lld, before %lld. To skip all its records, use "
                      "--to-latest. To reset only some partitions, use --topic NAME:N\n",
                      escaped(item->topic), item->partition, (long long)there.high_watermark, (long long)to);
        return EXIT_FAILED;
    }
    item->first = there.log_start;
    item->after = MIN(MAX(to, there.log_start), there.high_watermark);
    if (item->after != to && !r->was_out_of_range) {
        r->was_out_of_range = true;
        cli_warnf("offset %lld is out of range in %s:%d. Each such partition gets its nearest offset, here %lld",
                  (long long)to, item->topic, item->partition, (long long)item->after);
    }
    return EXIT_OK;
}

/* Whether the user has said that the group is to skip its backlog. An age asks for a replay, even if nothing was written
 * in that time, or the group has not come that far. */
static bool moves_forward(const struct reset *r)
{
    const char *time = r->args.time != NULL ? r->args.time : r->args.to_datetime;
    bool skips = false;

    if (r->kind == TO_LATEST) {
        return true;
    }
    if (time == NULL || !units_any_time(time, &(int64_t){0}, &(bool){false})) {
        return false;
    }
    for (const struct plan_item *item = r->items; item < r->items + r->count; item++) {
        if (item->is_chosen && item->after < item->before) {
            return false;
        }
        /* A single offset may be the marker that ends a transaction. */
        skips |= item->is_chosen && item->before >= 0 && item->after > MAX(item->before, item->first) + 1;
    }
    return skips || r->number > wall_clock_ms();
}

/* An offset or a shift means nothing in another topic, so it leaves GROUP.retry alone. */
static void choose_direction(struct reset *r)
{
    if (moves_forward(r)) {
        r->rewinds_retries = false;
        for (size_t i = 0; i < r->count; i++) {
            r->items[i].is_chosen = true;
        }
        group_warn_of_delayed_retries(r->cli, r->group);
    } else if (r->kind == TO_OFFSET || r->kind == SHIFT_BY) {
        r->rewinds_retries = false;
        group_tell_retry_topic_kept(r->group);
    }
}

static int items_plan(struct reset *r)
{
    int rv = EXIT_OK;

    for (size_t i = 0; i < r->count && rv == EXIT_OK; i++) {
        if (r->items[i].is_chosen && r->items[i].after < 0) {
            rv = item_plan(r, &r->items[i]);
        }
    }
    return rv;
}

/* Takes the offsets that the preview has found for GROUP.retry, and removes its other partitions from the plan. */
static void take_retry_offsets(struct reset *r)
{
    const json_t *offsets = json_object_get(r->retries, "retry_offsets");
    size_t kept = 0;

    for (struct plan_item *item = r->items; item < r->items + r->count; item++) {
        for (size_t i = 0; !item->is_chosen && i < json_array_size(offsets); i++) {
            const json_t *row = json_array_get(offsets, i);
            if (json_integer_value(json_object_get(row, "partition")) == item->partition) {
                item->after = json_integer_value(json_object_get(row, "offset"));
                item->is_chosen = true;
            }
        }
        if (item->is_chosen) {
            r->items[kept++] = *item;
        } else {
            free(item->topic);
        }
    }
    r->count = kept;
}

static void plan_print(const struct reset *r)
{
    const char *const titles[] = {"TOPIC", "PARTITION", r->share ? "START" : "COMMITTED", "NEW"};
    struct table *t = table_new(titles, "lrrr");

    for (size_t i = 0; i < r->count; i++) {
        const struct plan_item *item = &r->items[i];
        char cells[3][24];

        snprintf(cells[0], sizeof cells[0], "%d", item->partition);
        snprintf(cells[1], sizeof cells[1], item->before < 0 ? "-" : "%lld", (long long)item->before);
        snprintf(cells[2], sizeof cells[2], "%lld", (long long)item->after);
        table_add(t, item->topic, cells[0], cells[1], cells[2]);
    }
    table_print(t, r->cli);
    table_free(t);
    printf(r->args.execute ? "Offsets of group %s are set.\n"
                           : "Nothing is changed yet: add --no-dry-run to set the offsets of group %s.\n",
           escaped(r->group));
}

static void plan_json(const struct reset *r)
{
    json_t *offsets = json_array();
    json_t *out = json_object();

    for (size_t i = 0; i < r->count; i++) {
        const struct plan_item *item = &r->items[i];
        json_array_append_new(offsets, json_pack("{s:s, s:I, s:o, s:I}", "topic", item->topic, "partition",
                                                 (json_int_t)item->partition, "committed",
                                                 item->before < 0 ? json_null() : json_integer(item->before), "new",
                                                 (json_int_t)item->after));
    }
    json_text_set(out, "group", r->group);
    json_object_set_new(out, "executed", json_boolean(r->args.execute));
    json_object_set_new(out, "offsets", offsets);
    json_object_set(out, "retries", r->retries != NULL ? r->retries : json_null());
    json_print(out);
}

static void tell_results(const struct reset *r, const int *codes)
{
    if (codes[0] == NO_RESULT && (r->error.code == CAIRN_ERR_TIMEOUT || r->error.code == CAIRN_ERR_UNKNOWN_OUTCOME)) {
        (void)fprintf(stderr, "cairn: some offsets may be set. Without --no-dry-run, the command shows them\n");
    }
    for (size_t i = 0; i < r->count && codes[i] != NO_RESULT; i++) {
        (void)fprintf(stderr, "cairn: %s:%d %s to %lld%s%s\n", escaped(r->items[i].topic), r->items[i].partition,
                      codes[i] == 0                                                ? "is set"
                      : err_retriable(codes[i]) || codes[i] == ERR_UNKNOWN_OUTCOME ? "may not be set"
                                                                                   : "is not set",
                      (long long)r->items[i].after, codes[i] == 0 ? "" : ": ", codes[i] == 0 ? "" : err_text(codes[i]));
    }
}

/* The coordinator would set the offsets of the other topics. */
static int check_rights(struct reset *r, const struct cairn_topic_partition *offsets, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        bool is_next_topic = i == 0 || strcmp(offsets[i].topic, offsets[i - 1].topic) != 0;

        if (is_next_topic && may_not_read(r, offsets[i].topic)) {
            (void)snprintf(r->error.text, sizeof r->error.text,
                           "you may not read topic \"%.150s\", so no offset was changed", offsets[i].topic);
            return cli_fail(&r->error);
        }
        cli_answered(r->cli);
    }
    return EXIT_OK;
}

static int plan_execute(struct reset *r, const struct cairn_topic_partition *offsets)
{
    int *codes = calloc(r->count + 1, sizeof *codes);
    int rv = EXIT_FAILED;

    for (size_t i = 0; codes != NULL && i < r->count; i++) {
        codes[i] = NO_RESULT;
    }
    if (!r->share) { /* a group of "cairn consume" stays one */
        (void)own_group_claim(r->cli, r->group, &(bool){false}, NULL);
    }
    if (codes != NULL) {
        rv = admin_reset_partitions(r->cli->client, r->group, r->share, offsets, r->count, codes, cli_left_ms(r->cli),
                                    &r->error);
        if (rv != 0) {
            rv = cli_fail(&r->error);
            tell_results(r, codes);
        }
    }
    free(codes);
    return rv;
}

static size_t list_chosen(const struct reset *r, struct cairn_topic_partition *offsets)
{
    size_t n = 0;

    for (const struct plan_item *item = r->items; item < r->items + r->count; item++) {
        if (item->is_chosen) {
            offsets[n++] =
                (struct cairn_topic_partition){.topic = item->topic, .partition = item->partition, .offset = item->after};
        }
    }
    return n;
}

static int preview_and_execute(struct reset *r)
{
    Cairn__Native__RetryRewind rewind = CAIRN__NATIVE__RETRY_REWIND__INIT;
    struct cairn_topic_partition *offsets = calloc(r->count, sizeof *offsets);
    int rv = EXIT_OK;

    if (offsets == NULL) {
        return EXIT_FAILED;
    }
    if (r->kind == TO_TIME && r->number > 0) {
        rewind.since_ms = r->number;
    }
    size_t n = list_chosen(r, offsets);
    r->retries = group_preview_reset(r->cli, r->group, offsets, n, r->rewinds_retries ? &rewind : NULL);
    take_retry_offsets(r);
    n = list_chosen(r, offsets);
    if (r->args.execute && n > 0) {
        rv = check_rights(r, offsets, n);
        if (rv == EXIT_OK) {
            rv = cli_confirm_if_wanted(r->cli, r->args.yes, "Reset the offsets of group", r->group);
        }
        rv = rv == EXIT_OK ? plan_execute(r, offsets) : rv;
    }
    free(offsets);
    return rv;
}

static int run_reset(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct reset r = {.cli = cli, .command = command};
    int rv = cli_begin(cli, command, argc, argv, &r.args, "group", &r.group);

    if (rv >= 0) {
        return rv;
    }
    rv = kind_parse(&r);
    rv = rv == EXIT_OK ? items_collect(&r) : rv;
    if (rv == EXIT_OK) {
        rv = items_plan(&r);
    }
    if (rv == EXIT_OK && r.rewinds_retries) {
        choose_direction(&r);
        rv = items_plan(&r);
    }
    if (rv == EXIT_OK && r.is_new && r.count > 0 && !cli->json) {
        (void)fprintf(stderr,
                      "Group %s does not exist. Setting offsets creates a consumer group, which share consumers cannot "
                      "join. For a new share group, use the config group.NAME.share.auto.offset.reset.\n",
                      escaped(r.group));
    }
    if (rv == EXIT_OK && r.count > 0) {
        rv = preview_and_execute(&r);
    }
    if (rv == EXIT_OK && cli->json) {
        plan_json(&r);
    } else if (rv == EXIT_OK) {
        plan_print(&r);
    }
    for (size_t i = 0; i < r.count; i++) {
        free(r.items[i].topic);
    }
    free(r.items);
    json_decref(r.retries);
    return rv;
}

const struct command command_group_reset_offsets = {
    .name = "group reset-offsets",
    .dangerous = true,
    .summary = "Reset the offsets of a consumer group or share group",
    .operands = "NAME",
    .examples = "  cairn group reset-offsets billing --topic orders --to-earliest\n"
                "  cairn group reset-offsets billing --topic orders:0,3 --to-offset 1000 --no-dry-run\n"
                "  cairn group reset-offsets billing --all-topics --time -12h --no-dry-run\n"
                "  cairn group reset-offsets billing --all-topics --time 2026-01-31T12:00:00Z\n"
                "  cairn group reset-offsets billing --topic orders --shift-by -100\n",
    .notes = "The command only shows the new offsets; --no-dry-run sets them. If an offset is before the first "
             "record, the group continues at the first record; if it is after the end, at the end, but "
             "--to-offset fails if that would skip records. The last 6 ms "
             "before 1970 are refused as times, because -1 to -6 have special meanings in Kafka's ListOffsets. A "
             "share group gets every record from the new offset on again, with new attempts, and --all-topics selects "
             "all partitions of the topics that it has read. With --all-topics, a rewind also replays the retries "
             "that older records had after that time. --to-latest, or a date that moves the group forward, skips the "
             "retries that are due; an age such as -1h never does. --to-offset and --shift-by do not change GROUP.retry. The command warns of the waiting "
             "retries and open dead letters of the records that it replays.",
    .args = reset_table,
    .run = run_reset,
};
