/* cairn group delete-offsets */
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/own_rights.h"
#include "client/cli/commands/commands.h"
#include "client/cli/groups/partition_map.h"
#include "client/cli/groups/queue_print.h"
#include "client/cli/groups/reset_preview.h"
#include "client/cli/output/json.h"
#include "proto/native/merge.h"

#define KIND_SHARE 0 /* QueueStatus.kind */

struct offsets_args {
    struct arg_list topics;
    bool all_topics;
    bool dry_run;
};

static const struct arg offsets_table[] = {
    {"topic", 't', ARG_LIST, offsetof(struct offsets_args, topics), "NAME[:N,N..]",
     "the topic, or only these of its partitions; can be given more than once"},
    {"all-topics", 0, ARG_FLAG, offsetof(struct offsets_args, all_topics), NULL,
     "all offsets of the group, except those of GROUP.retry", ARG_DANGEROUS},
    {"dry-run", 0, ARG_FLAG, offsetof(struct offsets_args, dry_run), NULL, "only check which could be deleted"},
    {0},
};

struct deletion {
    struct cli *cli;
    struct offsets_args args;
    const char *group;
    struct cairn_group_offsets *committed;
    Cairn__Native__DescribeQueuesResponse *queues; /* of a share group, or NULL */
    struct cairn_topic_partition *starts;          /* its start offsets, which stand for @committed */
    json_t *index;                                 /* of the chosen partitions */
    struct cairn_topic_partition *chosen;
    int *codes; /* the result for each */
    size_t count;
};

/* @partition -1 stands for all. Returns how many committed offsets match. */
static size_t choose(struct deletion *d, const char *topic, int64_t partition)
{
    size_t matches = 0;

    for (size_t i = 0; i < d->committed->count; i++) {
        const struct cairn_topic_partition *p = &d->committed->partitions[i];

        if (strcmp(p->topic, topic) != 0 || (partition >= 0 && p->partition != partition)) {
            continue;
        }
        matches++;
        if (partition_map_get(d->index, p->topic, p->partition) == SIZE_MAX) {
            partition_map_set(d->index, p->topic, p->partition, d->count);
            d->chosen[d->count++] = *p;
        }
    }
    return matches;
}

static int refuse_missing(const struct deletion *d, const char *where)
{
    (void)fprintf(stderr, "cairn: group \"%s\" has no committed offset in %s. Nothing was deleted.\n",
                  escaped(d->group), escaped(where));
    return EXIT_FAILED;
}

/* @given is "orders" or "orders:0,3". */
static int choose_topic(struct deletion *d, const char *given)
{
    char *copy = strdup(given);
    char *rest = copy;
    const char *topic = strsep(&rest, ":");
    int rv = copy != NULL ? EXIT_OK : EXIT_FAILED;

    if (rv == EXIT_OK && rest == NULL && choose(d, topic, -1) == 0) {
        rv = refuse_missing(d, topic);
    }
    while (rv == EXIT_OK && rest != NULL) {
        char where[CAIRN_ERROR_TEXT_SIZE];
        int64_t partition;

        rv = cli_number(d->cli->command, "topic", strsep(&rest, ","), 0, INT32_MAX, &partition);
        if (rv == EXIT_OK && choose(d, topic, partition) == 0) {
            (void)snprintf(where, sizeof where, "%s/%lld", topic, (long long)partition);
            rv = refuse_missing(d, where);
        }
    }
    free(copy);
    return rv;
}

/* Without its offsets there, the group would get all old retries again. */
static void choose_all_but_retry_topic(struct deletion *d)
{
    json_t *seen = json_object();

    for (size_t i = 0; i < d->committed->count; i++) {
        const char *topic = d->committed->partitions[i].topic;

        if (json_object_get(seen, topic) != NULL) {
            continue;
        }
        json_object_set_new(seen, topic, json_true());
        if (group_is_retry_topic(d->cli, d->group, topic)) {
            group_tell_retry_topic_kept(d->group);
        } else {
            (void)choose(d, topic, -1);
        }
    }
    json_decref(seen);
}

static void warn_of_retries(const struct deletion *d)
{
    struct cairn_topic_partition *deleted = calloc(d->count, sizeof *deleted);

    for (size_t i = 0; deleted != NULL && i < d->count; i++) {
        deleted[i] = d->chosen[i];
        deleted[i].offset = -1;
    }
    if (deleted != NULL) {
        json_decref(group_preview_reset(d->cli, d->group, deleted, d->count, NULL));
    }
    free(deleted);
}

static int add_share_offsets(struct deletion *d)
{
    struct cairn_group_description *group = NULL;
    struct cairn_error error;
    bool share = cairn_admin_describe_group(d->cli->client, d->group, cli_left_ms(d->cli), &group, NULL) == 0 &&
                 strcmp(group->protocol_type, "share") == 0;

    cairn_group_description_free(group);
    if (!share) {
        return EXIT_OK;
    }
    if (admin_describe_queues(d->cli->client, d->group, cli_left_ms(d->cli), &d->queues, &error) != 0) {
        return cli_fail(&error);
    }
    d->committed->partitions = d->starts = calloc(d->queues->n_queues + 1, sizeof *d->starts);
    for (size_t i = 0; d->starts != NULL && i < d->queues->n_queues; i++) {
        const Cairn__Native__QueueStatus *q = d->queues->queues[i];

        if (q->kind == KIND_SHARE) {
            d->starts[d->committed->count++] =
                (struct cairn_topic_partition){q->topic, (int32_t)q->partition, q->start_offset};
        }
    }
    return EXIT_OK;
}

static int choose_all(struct deletion *d)
{
    struct cairn_error error;
    int rv = EXIT_OK;

    if (cairn_admin_group_offsets(d->cli->client, d->group, cli_left_ms(d->cli), &d->committed, &error) != 0) {
        return cli_fail(&error);
    }
    if (d->committed->count == 0 && add_share_offsets(d) != EXIT_OK) {
        return EXIT_FAILED;
    }
    d->index = json_object();
    d->chosen = calloc(d->committed->count + 1, sizeof *d->chosen);
    d->codes = calloc(d->committed->count + 1, sizeof *d->codes);
    if (d->index == NULL || d->chosen == NULL || d->codes == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    if (d->args.all_topics) {
        choose_all_but_retry_topic(d);
        return d->count > 0 ? EXIT_OK : refuse_missing(d, d->committed->count > 0 ? "any other topic" : "any topic");
    }
    for (size_t i = 0; i < d->args.topics.count && rv == EXIT_OK; i++) {
        rv = choose_topic(d, d->args.topics.items[i]);
    }
    return rv;
}

/* The coordinator decides by subscriptions. In a stable group, the assignments show them. */
static int predict_members(const struct cairn_group_description *group, const char *topic)
{
    if (group->member_count > 0 && strcmp(group->protocol_type, "consumer") != 0 && !group->managed) {
        return CAIRN_ERR_NON_EMPTY_GROUP;
    }
    for (size_t i = 0; i < group->member_count; i++) {
        for (size_t k = 0; k < group->members[i].partition_count; k++) {
            if (strcmp(group->members[i].partitions[k].topic, topic) == 0) {
                return CAIRN_ERR_SUBSCRIBED;
            }
        }
    }
    return group->member_count == 0 || strcmp(group->state, "Stable") == 0 ? 0 : CAIRN_ERR_REBALANCE;
}

/* Fills in the results of a dry run. */
static int predict(struct deletion *d)
{
    struct cairn_group_description *group;
    struct cairn_error error;

    if (own_right_check(d->cli, "delete", "group", d->group, &error) != 0 ||
        cairn_admin_describe_group(d->cli->client, d->group, cli_left_ms(d->cli), &group, &error) != 0) {
        return cli_fail(&error);
    }
    cli_limit(0); /* each request has a time limit of its own */
    for (size_t i = 0; i < d->count; i++) {
        const char *topic = d->chosen[i].topic;

        if (i > 0 && strcmp(topic, d->chosen[i - 1].topic) == 0) {
            d->codes[i] = d->codes[i - 1];
            continue;
        }
        d->codes[i] = own_right_check(d->cli, "read", "topic", topic, &error);
        if (d->codes[i] == 0) {
            d->codes[i] = predict_members(group, topic);
        }
    }
    cairn_group_description_free(group);
    return EXIT_OK;
}

static int print_results(const struct deletion *d)
{
    static const char *const titles[] = {"TOPIC", "PARTITION", "COMMITTED", "RESULT"};
    const char *success = d->args.dry_run ? "would be deleted" : "deleted";
    struct table *t = table_new(titles, "lrrt");
    json_t *offsets = json_array();
    const char *advice = "";
    size_t refused = 0;

    for (size_t i = 0; i < d->count; i++) {
        const struct cairn_topic_partition *p = &d->chosen[i];
        int code = d->codes[i];
        char cells[2][HUMAN_SIZE];

        (void)snprintf(cells[0], sizeof cells[0], "%d", p->partition);
        (void)snprintf(cells[1], sizeof cells[1], "%lld", (long long)p->offset);
        table_add(t, p->topic, cells[0], cells[1], code == 0 ? success : cairn_error_text(code));
        json_array_append_new(offsets,
                              json_pack("{s:s, s:i, s:I, s:b, s:s?}", "topic", p->topic, "partition", p->partition,
                                        "committed", (json_int_t)p->offset, "deleted", code == 0 && !d->args.dry_run,
                                        "error", code == 0 ? NULL : cairn_error_name(code)));
        refused += code != 0;
        if (code == CAIRN_ERR_SUBSCRIBED || code == CAIRN_ERR_NON_EMPTY_GROUP) {
            advice = " Stop the members that read their topics.";
        } else if (code == CAIRN_ERR_REBALANCE) {
            advice = " The group's subscriptions are not known while it rebalances; try again.";
        }
    }
    if (d->cli->json) {
        json_t *document = json_object();

        json_text_set(document, "group", d->group);
        json_object_set(document, "offsets", offsets);
        json_print(document);
    } else {
        table_print(t, d->cli);
    }
    json_decref(offsets);
    table_free(t);
    if (refused > 0) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "cairn: %zu of %zu offsets %s deleted.%s\n", refused, d->count,
                      d->args.dry_run ? "could not be" : "were not", advice);
    }
    return refused > 0 ? EXIT_FAILED : EXIT_OK;
}

static int delete_chosen(struct deletion *d)
{
    struct cli *cli = d->cli;
    struct cairn_error error;
    int rv = cli_confirm_at_terminal(cli, cli->yes, cli->command->confirm, d->group);

    if (rv != EXIT_OK) {
        return rv;
    }
    cli_limit(0); /* each request has a time limit of its own */
    if (admin_delete_offsets(cli->client, d->group, d->chosen, d->count, d->queues != NULL, d->codes, cli->timeout_ms,
                             &error) != 0) {
        return cli_fail(&error);
    }
    return EXIT_OK;
}

static int run_delete_offsets(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct deletion d = {.cli = cli};
    int first;
    int rv = cli_parse(cli, command, argc, argv, &d.args, &first);

    if (rv >= 0) {
        return rv;
    }
    if (argc - first != 1) {
        return cli_usage(command, first == argc ? "which group? NAME is missing" : "one group at a time");
    }
    if (d.args.all_topics == (d.args.topics.count > 0)) {
        return cli_usage(command, "which topics? Give either --topic or --all-topics");
    }
    d.group = argv[first];
    rv = cli_open(cli);
    if (rv == EXIT_OK) {
        cli_answered(cli); /* starts the time limit */
        rv = choose_all(&d);
    }
    if (rv == EXIT_OK) {
        warn_of_retries(&d);
        rv = d.args.dry_run ? predict(&d) : delete_chosen(&d);
    }
    if (rv == EXIT_OK) {
        rv = print_results(&d);
    }
    cairn_group_offsets_free(d.committed);
    message_free(d.queues);
    free(d.starts);
    json_decref(d.index);
    free(d.chosen);
    free(d.codes);
    return rv;
}

const struct command command_group_delete_offsets = {
    .name = "group delete-offsets",
    .summary = "Delete a group's committed offsets in some topics, and keep the group",
    .operands = "NAME",
    .examples = "  cairn group delete-offsets billing --topic orders\n"
                "  cairn group delete-offsets billing --topic orders:0,3 --dry-run\n",
    .notes = "The group may have members, but none that subscribes to the topic. A member that reads the topic later "
             "begins where its auto.offset.reset says. A share group also gives up its unfinished records there. "
             "Exits with 1 unless every offset is deleted.",
    .confirm = "Delete offsets of group",
    .confirm_always = true,
    .args = offsets_table,
    .run = run_delete_offsets,
};
