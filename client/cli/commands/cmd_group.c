/* cairn group list|describe|delete */
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/own_rights.h"
#include "client/cli/cluster/totals.h"
#include "client/cli/commands/commands.h"
#include "client/cli/groups/group_print.h"
#include "client/cli/groups/partition_map.h"
#include "client/cli/groups/queue_print.h"
#include "client/cli/groups/reset_preview.h"
#include "client/cli/output/json.h"

/* As the option group.protocol of clients calls it. */
static const char *protocol_name(bool managed, const char *protocol_type)
{
    if (!managed) {
        return "classic";
    }
    return strcmp(protocol_type, "streams") == 0 ? "streams" : "consumer";
}

/* ---- list -------------------------------------------------------------------------------------------------------- */

struct list_args {
    const char *topic;
};

static const struct arg list_table[] = {
    {"topic", 't', ARG_TEXT, offsetof(struct list_args, topic), "NAME",
     "only the groups that read this topic or have offsets in it, with their lag in it"},
    {0},
};

/* A group whose topics are not known stays in the list, because it may read the topic. */
static bool is_listed(const json_t *lags, const char *group)
{
    return !json_is_null(json_object_get(lags, group));
}

static const char *alerts_of(const json_t *lags, const char *group)
{
    const json_t *totals = json_object_get(lags, group);
    bool is_watched = json_number_value(json_object_get(totals, "objective_seconds")) > 0;

    if (json_is_true(json_object_get(totals, "muted"))) {
        return is_watched ? "watched,muted" : "muted";
    }
    return is_watched ? "watched" : "";
}

/* Scripts read the other columns, so ALERTS comes last, and only where it has something to say. */
static void list_text(struct cli *cli, const struct cairn_group_list *list, const json_t *lags)
{
    static const char *const titles[] = {"GROUP", "STATE", "TYPE", "COORDINATOR", "PROTOCOL", "LAG", "STATUS", "ALERTS"};
    bool has_alerts = false;
    struct table *t;

    if (list->count == 0) {
        printf("%s", list->nodes_silent == 0 ? "No consumer groups.\n" : "");
        return;
    }
    for (size_t i = 0; i < list->count; i++) {
        has_alerts |= alerts_of(lags, list->groups[i].name)[0] != '\0';
    }
    t = table_new(titles, has_alerts ? "lllRLrll" : "lllRLrl");
    for (size_t i = 0; i < list->count; i++) {
        const struct cairn_group_info *g = &list->groups[i];
        const json_t *total = json_object_get(json_object_get(lags, g->name), "lag");
        const char *status = json_string_value(json_object_get(json_object_get(lags, g->name), "status"));
        char words[HUMAN_SIZE];
        char node[16];
        char lag[24] = "-";

        if (!is_listed(lags, g->name)) {
            continue;
        }
        if (json_is_integer(total)) {
            snprintf(lag, sizeof lag, "%lld", (long long)json_integer_value(total));
        }
        snprintf(node, sizeof node, "%u", g->coordinator_node);
        table_add(t, g->name, g->state, g->protocol_type[0] != '\0' ? g->protocol_type : "-", node,
                  protocol_name(g->managed, g->protocol_type), lag, lag_status_text(status, words),
                  alerts_of(lags, g->name));
    }
    table_print(t, cli);
    table_free(t);
}

static void list_json(const struct cairn_group_list *list, const json_t *lags)
{
    json_t *document = message_json(admin_answer_of(list));

    for (size_t i = list->count; i-- > 0;) {
        json_t *group = json_array_get(json_object_get(document, "groups"), i);

        json_object_update_new(group, json_pack("{s:n, s:s, s:n, s:n}", "lag", "status", "unknown", "objective_seconds", "muted"));
        json_object_update(group, json_object_get(lags, list->groups[i].name));
        if (!is_listed(lags, list->groups[i].name)) {
            json_array_remove(json_object_get(document, "groups"), i);
        }
    }
    json_print(document);
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_group_list *list;
    struct cairn_error error;
    struct cairn_topic_info *topic = NULL;
    struct list_args a = {0};
    json_t *lags;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    rv = EXIT_OK;
    /* A misspelled topic must not look like one that nobody reads. */
    if (a.topic != NULL && cairn_admin_describe_topic(cli->client, a.topic, cli_left_ms(cli), &topic, &error) != 0) {
        return cli_fail(&error);
    }
    cairn_topic_info_free(topic);
    if (cairn_admin_list_groups(cli->client, cli_left_ms(cli), &list, &error) != 0) {
        return cli_fail(&error);
    }
    lags = list->count > 0 ? totals_of_groups(cli, a.topic) : NULL;
    if (cli->json) {
        list_json(list, lags);
    } else {
        list_text(cli, list, lags);
    }
    for (size_t i = 0; a.topic != NULL && i < list->count && rv == EXIT_OK; i++) {
        if (json_object_get(lags, list->groups[i].name) == NULL) {
            fprintf(stderr, "cairn: the list includes groups whose topics are not known, such as \"%s\"; "
                            "\"cairn group lag\" says why\n", escaped(list->groups[i].name));
            rv = EXIT_FAILED;
        }
    }
    json_decref(lags);
    own_rights_warn_of_list(cli, "describe", "group");
    if (list->nodes_silent > 0) {
        fprintf(stderr, "cairn: %zu node%s did not answer, or a coordinator has no leader; groups may be missing\n",
                list->nodes_silent, list->nodes_silent == 1 ? "" : "s");
        rv = EXIT_FAILED;
    }
    cairn_group_list_free(list);
    return rv;
}

/* ---- describe ---------------------------------------------------------------------------------------------------- */

/* Maps each assigned partition to the index of the first member that has it. */
static json_t *map_owners(const struct cairn_group_description *d)
{
    json_t *owners = json_object();

    for (size_t i = d->member_count; i-- > 0;) {
        for (size_t k = 0; k < d->members[i].partition_count; k++) {
            partition_map_set(owners, d->members[i].partitions[k].topic, d->members[i].partitions[k].partition, i);
        }
    }
    return owners;
}

static void describe_text(struct cli *cli, const struct cairn_group_description *d, const struct cairn_group_lag *lag)
{
    static const char *const titles[] = {"TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "BEHIND", "CLIENT", "MEMBER"};
    struct table *t = table_new(titles, "lrrRrrtT");
    json_t *owners;
    json_t *listed;

    printf("Group %s: %s, %zu member%s%s%s, generation %d, coordinator node %u\n", escaped(d->name), d->state,
           d->member_count, d->member_count == 1 ? "" : "s", d->protocol[0] != '\0' ? ", " : "", escaped(d->protocol),
           d->generation, d->coordinator_node);
    if (d->managed && strcmp(d->protocol_type, "share") == 0) {
        for (size_t i = 0; i < d->member_count; i++) {
            printf("Member %s (%s) shares %zu partitions\n", escaped(d->members[i].id),
                   escaped(d->members[i].client_id), d->members[i].partition_count);
        }
        table_free(t);
        return;
    }
    if (d->managed && strcmp(d->protocol_type, "streams") == 0) {
        printf("The coordinator assigns tasks (group.protocol=streams).%s\n",
               strcmp(d->state, "NotReady") == 0
                   ? " None runs: topics are missing, cannot be created, or have the wrong partition count. The "
                     "application's log has the reason."
                   : "");
    } else if (d->managed) {
        printf("The coordinator assigns (group.protocol=consumer). Members with the classic protocol: %zu\n",
               d->classic_count);
    }
    owners = map_owners(d);
    listed = json_object();
    for (size_t i = 0; i < lag->count; i++) {
        const struct cairn_partition_lag *p = &lag->partitions[i];
        size_t owner = partition_map_get(owners, p->topic, p->partition);
        const struct cairn_group_member *m = owner != SIZE_MAX ? &d->members[owner] : NULL;
        struct lag_cells cells;

        partition_map_set(listed, p->topic, p->partition, i);
        lag_cells_fill(p, &cells);
        table_add(t, p->topic, cells.partition, cells.committed, cells.end, cells.lag, cells.behind,
                  m != NULL ? m->client_id : "-", m != NULL ? m->id : "-");
    }
    for (size_t i = 0; i < d->member_count; i++) { /* a member has it, but nothing is committed yet */
        const struct cairn_group_member *m = &d->members[i];

        for (size_t k = 0; k < m->partition_count; k++) {
            char number[16];
            if (partition_map_get(listed, m->partitions[k].topic, m->partitions[k].partition) == SIZE_MAX) {
                snprintf(number, sizeof number, "%d", m->partitions[k].partition);
                table_add(t, m->partitions[k].topic, number, "-", "-", "-", "-", m->client_id, m->id);
            }
        }
    }
    json_decref(owners);
    json_decref(listed);
    table_print(t, cli);
    table_free(t);
}

/* The caller frees it. NULL: out of memory. */
static char *join_tasks(char *const *tasks, size_t n)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    if (out == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < n; i++) {
        fprintf(out, "%s%s", i > 0 ? "," : "", tasks[i]);
    }
    fputs(n == 0 ? "-" : "", out);
    fclose(out);
    return text;
}

/* Only the members of a streams group have tasks. */
static void tasks_print(struct cli *cli, const Cairn__Native__DescribeGroupsResponse *described)
{
    static const char *const titles[] = {"PROCESS", "MEMBER", "ACTIVE TASKS", "STANDBY TASKS"};
    const Cairn__Native__GroupDescription *g = described->groups[0];
    struct table *t;

    if (g->n_members == 0 || g->members[0]->tasks == NULL) {
        return;
    }
    t = table_new(titles, "tttt");
    for (size_t i = 0; i < g->n_members && g->members[i]->tasks != NULL; i++) {
        const Cairn__Native__MemberTasks *tasks = g->members[i]->tasks;
        char *active = join_tasks(tasks->active_tasks, tasks->n_active_tasks);
        char *standby = join_tasks(tasks->standby_tasks, tasks->n_standby_tasks);

        table_add(t, tasks->process, g->members[i]->member, active != NULL ? active : "?",
                  standby != NULL ? standby : "?");
        free(active);
        free(standby);
    }
    printf("\n");
    table_print(t, cli);
    table_free(t);
}

/* A partition that refuses a share group stores nothing about it, so only the assignments show that it is missing. */
static void missing_queues_print(const struct cairn_group_description *d,
                                 const Cairn__Native__DescribeQueuesResponse *queues)
{
    json_t *seen = json_object();
    size_t n = 0;

    for (size_t i = 0; i < queues->n_queues; i++) {
        partition_map_set(seen, queues->queues[i]->topic, (int32_t)queues->queues[i]->partition, i);
    }
    for (size_t i = 0; i < d->member_count; i++) {
        for (size_t k = 0; k < d->members[i].partition_count; k++) {
            const struct cairn_topic_partition *p = &d->members[i].partitions[k];
            if (partition_map_get(seen, p->topic, p->partition) == SIZE_MAX) {
                partition_map_set(seen, p->topic, p->partition, i);
                printf("%s %s:%d", n++ == 0 ? "\nAssigned, but without a known start offset:" : ",", escaped(p->topic),
                       p->partition);
            }
        }
    }
    if (n > 0) {
        printf(". If that lasts, run cairn cluster check: a partition may be down, or have too many share groups.\n");
    }
    json_decref(seen);
}

static int run_describe(struct cli *cli, const struct command *command, int argc, char **argv)
{
    Cairn__Native__DescribeQueuesResponse *queues = NULL;
    struct cairn_group_description *d = NULL;
    struct cairn_group_lag *lag = NULL;
    struct cairn_error error;
    const char *name = NULL;
    int rv = cli_begin(cli, command, argc, argv, NULL, "group", &name);

    if (rv >= 0) {
        return rv;
    }
    rv = EXIT_OK;
    output_wrap(cli);
    if (cairn_admin_describe_group(cli->client, name, cli_left_ms(cli), &d, &error) != 0 ||
        cairn_admin_group_lag(cli->client, name, cli_left_ms(cli), &lag, &error) != 0) {
        rv = cli_fail(&error);
        /* Its failed records may wait, although it has neither members nor offsets. */
        if (error.code == CAIRN_ERR_GROUP_NOT_FOUND && !cli->json &&
            admin_describe_queues(cli->client, name, cli_left_ms(cli), &queues, &error) == 0) {
            account_print_leftovers(cli, name);
            queues_print(cli, queues, group_type_of(d));
        }
    } else {
        if (admin_describe_queues(cli->client, name, cli_left_ms(cli) / 2 + 1, &queues, &error) != 0) {
            fprintf(stderr, "cairn: %s\n", escaped(error.text));
        }
        if (cli->json) {
            json_print(document_group(admin_answer_of(d), admin_answer_of(lag), queues));
        } else {
            describe_text(cli, d, lag);
            lag_status_print(cli, lag);
            queues_print(cli, queues, group_type_of(d));
            if (queues != NULL && d->managed && strcmp(d->protocol_type, "share") == 0) {
                missing_queues_print(d, queues);
            }
            tasks_print(cli, admin_answer_of(d));
        }
        rv = lag_end(lag);
    }
    cairn__native__describe_queues_response__free_unpacked(queues, NULL);
    cairn_group_description_free(d);
    cairn_group_lag_free(lag);
    return rv;
}

/* ---- delete ------------------------------------------------------------------------------------------------------ */

struct delete_args {
    bool dry_run;
};

static const struct arg delete_table[] = {
    {"dry-run", 0, ARG_FLAG, offsetof(struct delete_args, dry_run), NULL,
     "only check whether the group could be deleted, and print the warnings"},
    {0},
};

static int delete_dry_run(struct cli *cli, const char *name)
{
    struct cairn_group_description *d;
    struct cairn_error error;

    if (own_right_check(cli, "delete", "group", name, &error) != 0 ||
        cairn_admin_describe_group(cli->client, name, cli_left_ms(cli), &d, &error) != 0) {
        return cli_fail(&error);
    }
    bool is_empty = strcmp(d->state, "Empty") == 0;
    cairn_group_description_free(d);
    if (!is_empty) {
        error.code = CAIRN_ERR_NON_EMPTY_GROUP;
        snprintf(error.text, sizeof error.text, "group \"%.150s\" has members: stop them before you delete it", name);
        return cli_fail(&error);
    }
    if (cli->json) {
        json_t *out = json_pack("{s:b}", "deleted", false);
        json_text_set(out, "group", name);
        json_print(out);
    } else {
        printf("Group %s could be deleted, with its offsets.\n", escaped(name));
    }
    return EXIT_OK;
}

static int run_delete(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct command unconfirmed = *command; /* the question comes after the warnings */
    struct cairn_error error;
    const char *name = NULL;
    struct delete_args a = {0};
    int first;
    int rv = cli_parse(cli, command, argc, argv, &a, &first);

    unconfirmed.confirm = NULL;
    if (rv < 0) {
        rv = cli_begin_parsed(cli, &unconfirmed, argc - first, (const char *const *)argv + first, "group", &name);
    }
    if (rv >= 0) {
        return rv;
    }
    json_decref(group_preview_reset(cli, name, NULL, 0, NULL));
    if (a.dry_run) {
        return delete_dry_run(cli, name);
    }
    rv = cli_confirm_if_wanted(cli, cli->yes, command->confirm, name);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (cairn_admin_delete_group(cli->client, name, cli_left_ms(cli), &error) != 0) {
        return cli_fail(&error);
    }
    return cli_done(cli, "group", name, "deleted");
}

const struct command command_group_list = {
    .name = "group list",
    .summary = "List the consumer groups with their lag and status",
    .examples = "  cairn group list\n  cairn group list --topic orders --json\n",
    .notes = "The groups of a node that does not answer are missing until another node has taken them over. "
             "The command then exits with 1, and in the JSON "
             "nodes_silent is the number of these nodes, or 1 if only a coordinator has no leader. LAG is a dash if it is not known; "
             "\"cairn group lag\" says why. For a user whom ACLs limit, LAG is up to 10 s old, and a dash if the group "
             "reads a topic that the user may not describe. ALERTS appears if a group is watched (it has a lag objective) "
             "or muted.",
    .args = list_table,
    .run = run_list,
};

const struct command command_group_describe = {
    .name = "group describe",
    .summary = "Show a group's members, assignments, offsets, lag and status",
    .operands = "NAME",
    .examples = "  cairn group describe billing\n  cairn group describe billing --json\n",
    .notes = "BEHIND is the age of the oldest record that the group has not processed. Exits with 1 if the lag of a "
             "partition is not known, for example because it has no leader. For a streams group, a second table has the "
             "active and standby tasks of each member, as SUBTOPOLOGY_PARTITION. The threads of one instance have the "
             "same PROCESS.",
    .run = run_describe,
};

const struct command command_group_delete = {
    .name = "group delete",
    .summary = "Delete a group that has no members, with its offsets",
    .operands = "NAME",
    .examples = "  cairn group delete billing\n",
    .notes = "If a group with retries comes back, it gets all records in GROUP.retry again. The command warns of those, "
             "and of the group's waiting retries and open dead letters.",
    .confirm = "Delete group",
    .args = delete_table,
    .run = run_delete,
};
