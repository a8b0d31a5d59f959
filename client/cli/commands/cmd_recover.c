/* Recovers partitions whose majority is lost for good: says what will be lost, asks, and does exactly that. */
#include <string.h>
#include <sys/param.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/src/admin/admin_answer.h"
#include "proto/native/merge.h"
#include "proto/native/recover.pb-c.h"

#define METADATA "__cluster_metadata"
#define COORDINATORS "__consumer_offsets"
#define INTERNAL_REPLICAS 3 /* of these two, if the cluster has so many nodes */

struct recover_args {
    bool accept;
    bool all;
    uint32_t from;
    bool empty;
    bool yes;
    bool dry_run;
};

static const struct arg table[] = {
    {"accept-data-loss", 0, ARG_FLAG, offsetof(struct recover_args, accept), NULL,
     "accept the loss of acknowledged records that only the lost replicas have", ARG_DANGEROUS},
    {"all", 0, ARG_FLAG, offsetof(struct recover_args, all), NULL,
     "the metadata, and every partition that has lost its majority and still has a replica", ARG_DANGEROUS},
    {"from", 0, ARG_U32, offsetof(struct recover_args, from), "NODE",
     "keep this node's copy instead of the best one"},
    {"empty", 0, ARG_FLAG, offsetof(struct recover_args, empty), NULL, "keep no copy, and begin again at offset 0",
     ARG_DANGEROUS},
    {"dry-run", 0, ARG_FLAG, offsetof(struct recover_args, dry_run), NULL, "only show what would be lost"},
    {"yes", 'y', ARG_FLAG, offsetof(struct recover_args, yes), NULL, "do not ask for confirmation"},
    {0},
};

static const char *const states[] = {"unreachable", "empty", "damaged", "whole"};

struct run {
    struct cli *cli;
    struct recover_args args;
    json_t *plans; /* one for each partition without a majority */
    size_t done;   /* so many of them were dealt with */
    size_t left_out;
};

/* Whether the copy at @index is still being filled: it has never become a voter, and another copy has more. */
static bool is_partial(const struct cairn_recovery *r, size_t index)
{
    const Cairn__Native__RecoverPartitionResponse *response = admin_answer_of(r);
    const Cairn__Native__PartitionCopy *copy = response->copies[index];
    bool votes = false;
    bool is_behind = false;

    for (size_t i = 0; i < copy->n_voters; i++) {
        votes |= copy->voters[i] == copy->replica;
    }
    for (size_t i = 0; i < r->copy_count; i++) {
        is_behind |= r->copies[i].entries > copy->last;
    }
    return !votes && is_behind;
}

/* A new replica that has got nothing yet is not damaged, but it is of no use either. */
static const char *state_text(const struct cairn_recovery *r, size_t index)
{
    const struct cairn_copy *c = &r->copies[index];

    if (c->state == CAIRN_COPY_WHOLE && c->entries > 0 && is_partial(r, index)) {
        return "partial";
    }
    return states[c->state == CAIRN_COPY_WHOLE && c->entries == 0 ? CAIRN_COPY_EMPTY : c->state];
}

static void loss_text(const char *topic, const struct cairn_recovery *r, char *out, size_t size)
{
    const char *what = strcmp(topic, METADATA) == 0       ? "changes of topics, configs, users and nodes"
                       : strcmp(topic, COORDINATORS) == 0 ? "committed offsets and decisions of transactions"
                                                          : "records";
    char time[HUMAN_SIZE];

    snprintf(out, size, "ALL its %s", what);
    for (size_t i = 0; i < r->copy_count && !r->empty; i++) {
        const struct cairn_copy *c = &r->copies[i];
        const char *rotten = c->state == CAIRN_COPY_DAMAGED && strcmp(what, "records") == 0
                                 ? "any compacted batches that are corrupt, with their keys, and "
                                 : "";
        if (c->node == r->node && c->end_offset >= 0) {
            snprintf(out, size, "%sany records from offset %lld on, damaged or not; new records get their offsets",
                     rotten, (long long)c->end_offset);
        } else if (c->node == r->node) {
            snprintf(out, size, "%sany %s after %s", rotten, what,
                     c->time_ms > 0 ? human_utc(c->time_ms, time) : "the end of this copy");
        }
    }
}

/* Undamaged records are deleted if the metadata no longer knows their partition. */
static void add_lost_topics(const struct cairn_recovery *r, char *loss, size_t size)
{
    size_t used = strlen(loss);

    snprintf(loss + used, size - used,
             ". Topics and partitions that were created later are DELETED WITH ALL THEIR RECORDS, on all nodes");
    used = strlen(loss);
    if (r->lost_topic_count > 0) {
        snprintf(loss + used, size - used, ". There may be more such topics than the %u that this copy names: %s",
                 r->lost_topic_count, r->lost_topics);
    } else {
        snprintf(loss + used, size - used, ". This copy does not show whether there are any");
    }
}

static void print_copies(const struct cli *cli, const struct cairn_recovery *r)
{
    static const char *const titles[] = {"NODE", "COPY", "ENTRIES", "END OFFSET", "LAST WRITE"};
    struct table *t = table_new(titles, "rtrrt");

    for (size_t i = 0; i < r->copy_count; i++) {
        const struct cairn_copy *c = &r->copies[i];
        char cells[4][HUMAN_SIZE];
        snprintf(cells[0], HUMAN_SIZE, "%u", c->node);
        snprintf(cells[1], HUMAN_SIZE, c->entries > 0 ? "%llu" : "-", (unsigned long long)c->entries);
        snprintf(cells[2], HUMAN_SIZE, c->end_offset >= 0 ? "%lld" : "-", (long long)c->end_offset);
        table_add(t, cells[0], state_text(r, i), cells[1], cells[2],
                  c->time_ms > 0 ? human_utc(c->time_ms, cells[3]) : "-");
    }
    table_print(t, cli);
    table_free(t);
}

static void add_plan(struct run *run, const char *topic, uint32_t partition, const struct cairn_recovery *r)
{
    json_t *copies = json_array();
    char loss[1024];

    loss_text(topic, r, loss, sizeof loss);
    if (strcmp(topic, METADATA) == 0) {
        add_lost_topics(r, loss, sizeof loss);
    }
    for (size_t i = 0; i < r->copy_count; i++) {
        const struct cairn_copy *c = &r->copies[i];
        json_array_append_new(copies, json_pack("{s:I, s:s, s:I, s:I, s:I}", "node", (json_int_t)c->node, "state",
                                                state_text(r, i), "entries", (json_int_t)c->entries, "end_offset",
                                                (json_int_t)c->end_offset, "time_ms", (json_int_t)c->time_ms));
    }
    json_array_append_new(run->plans, json_pack("{s:s, s:I, s:I, s:b, s:s, s:o, s:b}", "topic", topic, "partition",
                                                (json_int_t)partition, "node", (json_int_t)r->node, "empty", r->empty,
                                                "loses", loss, "copies", copies, "recovered", false));
    if (!run->cli->json && !run->args.all) {
        print_copies(run->cli, r);
    }
    fprintf(run->cli->json ? stderr : stdout, "%s/%u %s be %s node %u. It loses %s.\n", topic, partition,
            run->args.accept && !run->args.dry_run ? "will" : "would",
            r->empty ? "recreated empty on" : "recovered from", r->node, loss);
}

/* Returns the library's error. */
static int look(struct run *run, const char *topic, uint32_t partition, struct cairn_error *error)
{
    struct cairn_recovery *r;
    int rv = cairn_admin_recover_partition(run->cli->client, topic, partition, run->args.from,
                                           run->args.empty ? CAIRN_RECOVER_EMPTY : 0, cli_left_ms(run->cli), &r, error);

    cli_answered(run->cli);
    if (rv != 0) {
        return rv;
    }
    if (!r->has_majority && r->empty && !run->args.empty) {
        fprintf(stderr, "cairn: no live node has a copy of %s/%u. To lose ALL of it, name it and add --empty\n", topic,
                partition);
        run->left_out++;
    } else if (!r->has_majority) {
        add_plan(run, topic, partition, r);
    }
    cairn_recovery_free(r);
    return 0;
}

static int look_topic(struct run *run, const char *topic, struct cairn_error *error)
{
    int rv = 0;

    for (uint32_t partition = 0; rv == 0; partition++) {
        rv = look(run, topic, partition, error);
    }
    return rv == CAIRN_ERR_UNKNOWN_TOPIC ? 0 : rv;
}

/* Partitions are recovered by their topic's name, which a deleted topic no longer owns. */
static void name_deleted_topics(struct cli *cli)
{
    Cairn__Native__DeletedTopicsRequest request = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    Cairn__Native__DeletedTopicsResponse *response;
    struct cairn_error ignored;

    request.long_answer = true;
    request.timeout_ms = cli_left_ms(cli);
    if (admin_deleted_topics(cli->client, &request, &response, &ignored) != 0) {
        return; /* the finding deleted_topic_leaderless names them too */
    }
    for (size_t i = 0; i < response->n_topics; i++) {
        const char *name = response->topics[i]->name;
        fprintf(stderr,
                "cairn: the deleted topic %s was not examined. To keep it, run \"cairn topic undelete %s\" and repeat "
                "this command; otherwise \"cairn topic purge %s\"\n",
                name, name, name);
    }
    message_free(response);
}

static int look_all(struct run *run, struct cairn_error *error)
{
    struct cairn_topic_list *list = NULL;
    int rv = look_topic(run, COORDINATORS, error);

    if (rv == 0) {
        rv = cairn_admin_list_topics(run->cli->client, cli_left_ms(run->cli), &list, error);
    }
    for (size_t i = 0; rv == 0 && i < list->count; i++) {
        rv = look_topic(run, list->topics[i].name, error);
    }
    cairn_topic_list_free(list);
    if (rv == 0) {
        name_deleted_topics(run->cli);
    }
    return rv;
}

/* Asks for the plans that were shown last, and carries them out. */
static int carry_out(struct run *run)
{
    struct cli *cli = run->cli;
    int rv;

    if (run->done == json_array_size(run->plans) || run->args.dry_run) {
        return EXIT_OK;
    }
    if (!run->args.accept) {
        fflush(stdout);
        return cli_usage(cli->command, "nothing was changed. Bring the lost nodes back, or add --accept-data-loss");
    }
    rv = cli_confirm(cli, run->args.yes, "All other copies will be deleted, even if their nodes return. Continue?");
    for (; rv == EXIT_OK && run->done < json_array_size(run->plans); run->done++) {
        json_t *plan = json_array_get(run->plans, run->done);
        const char *topic = json_string_value(json_object_get(plan, "topic"));
        uint32_t partition = (uint32_t)json_integer_value(json_object_get(plan, "partition"));
        uint32_t node = (uint32_t)json_integer_value(json_object_get(plan, "node"));
        unsigned flags = CAIRN_RECOVER_ACCEPT_DATA_LOSS | (run->args.empty ? CAIRN_RECOVER_EMPTY : 0);
        struct cairn_recovery *r;
        struct cairn_error error;

        if (cairn_admin_recover_partition(cli->client, topic, partition, node, flags, cli_left_ms(cli), &r, &error) != 0) {
            return cli_fail(&error);
        }
        cairn_recovery_free(r);
        cli_answered(cli);
        json_object_set_new(plan, "recovered", json_true());
        if (!cli->json) {
            printf("Recovered %s/%u.\n", topic, partition);
        }
    }
    return rv;
}

/* How many nodes must be added before the ones that are down can be decommissioned. */
static size_t nodes_lacking(struct cli *cli, const struct cairn_node_list *list)
{
    size_t needed = MIN(list->count, INTERNAL_REPLICAS);
    size_t usable = 0;
    struct cairn_topic_list *topics;
    struct cairn_error ignored;

    for (size_t i = 0; i < list->count; i++) {
        usable += list->nodes[i].alive && !list->nodes[i].leaving;
    }
    if (cairn_admin_list_topics(cli->client, cli_left_ms(cli), &topics, &ignored) == 0) {
        for (size_t i = 0; i < topics->count; i++) {
            needed = MAX(needed, topics->topics[i].replication);
        }
        cairn_topic_list_free(topics);
    }
    return needed > usable ? needed - usable : 0;
}

static void print_decommission(struct cli *cli, const struct cairn_node_list *list, FILE *out)
{
    size_t down = 0;
    size_t lacking;

    for (size_t i = 0; i < list->count; i++) {
        down += !list->nodes[i].alive;
    }
    if (down == 0) {
        return;
    }
    fprintf(out, "If the nodes that are down are gone for good:\n");
    lacking = nodes_lacking(cli, list);
    if (lacking > 0) {
        fprintf(out, "Start %zu new node%s, with a new node.id and this cluster in cluster.seeds. Then run:\n", lacking,
                lacking == 1 ? "" : "s");
    } else {
        fprintf(out, "Enough nodes are running to replace the lost ones. Run:\n");
    }
    fprintf(out, "  cairn node decommission");
    for (size_t i = 0; i < list->count; i++) {
        if (!list->nodes[i].alive) {
            fprintf(out, " %u", list->nodes[i].node);
        }
    }
    fprintf(out, " --wait\n");
}

/* A recovered partition has one copy, and waits for dead nodes if there are no others. Says how to get on. */
static void print_next_steps(struct cli *cli)
{
    FILE *out = cli->json ? stderr : stdout;
    struct cairn_node_list *list;
    struct cairn_error error;

    fprintf(out, "\nWhat was recovered has a single copy until other nodes have caught up.\n");
    fprintf(out, "If a node has only lost a disk and is not back yet, run \"cairn node replace NODE\", and start it.\n");
    if (cairn_admin_list_nodes(cli->client, cli_left_ms(cli), &list, &error) == 0) {
        print_decommission(cli, list, out);
        cairn_node_list_free(list);
    }
    fprintf(out, "To see what is left to do: cairn cluster check\n");
}

static int recover(struct run *run, const char *topic, uint32_t partition)
{
    struct cairn_error error;
    int rv = look(run, topic, partition, &error) != 0 ? cli_fail(&error) : carry_out(run);

    if (rv == EXIT_OK && run->args.all && run->done < json_array_size(run->plans)) {
        fprintf(stderr, "cairn: the partitions can be examined only when the metadata has a majority again\n");
    } else if (rv == EXIT_OK && run->args.all) {
        rv = look_all(run, &error) != 0 ? cli_fail(&error) : carry_out(run);
    }
    if (rv == EXIT_OK && run->left_out == 0 && json_array_size(run->plans) == 0 && !run->cli->json) {
        printf("Nothing to recover: a majority of the replicas is running.\n"
               "A running replica can still have damaged records: see cairn cluster check.\n");
    }
    if (rv == EXIT_OK && run->done > 0) {
        print_next_steps(run->cli);
    } else if (rv == EXIT_OK && json_array_size(run->plans) > 0 && !run->cli->json) {
        printf("Nothing was changed. To recover, repeat the command with --accept-data-loss instead of --dry-run.\n");
        fprintf(stderr, "First make sure that the missing nodes are stopped, and not only unreachable from this node.\n");
    }
    return rv == EXIT_OK && run->left_out > 0 ? EXIT_FAILED : rv;
}

static int run_recover(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct run run = {.cli = cli};
    char topic[300] = METADATA;
    uint32_t partition = 0;
    int first;
    int rv = cli_parse(cli, command, argc, argv, &run.args, &first);

    if (rv >= 0) {
        return rv;
    }
    if (argc - first != !run.args.all || (run.args.all && (run.args.empty || run.args.from != 0))) {
        return cli_usage(command, "name one partition, or use --all without --from and --empty");
    }
    rv = EXIT_OK;
    if (!run.args.all) {
        snprintf(topic, sizeof topic, "%s", argv[first]);
        rv = cli_partition(command, topic, &partition);
    }
    if (rv == EXIT_OK) {
        rv = cli_open(cli);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    run.plans = json_array();
    rv = recover(&run, topic, partition);
    if (cli->json && (rv == EXIT_OK || json_array_size(run.plans) > 0)) {
        json_print(json_incref(run.plans));
    }
    json_decref(run.plans);
    return rv;
}

const struct command command_partition_recover = {
    .name = "partition recover",
    .dangerous = true,
    .summary = "Recover a partition that has permanently lost a majority of its replicas",
    .operands = "[TOPIC/PARTITION]",
    .examples = "  cairn partition recover orders/0 --dry-run\n"
                "  cairn partition recover orders/0 --accept-data-loss\n"
                "  cairn partition recover --all --accept-data-loss\n",
    .notes = "This can lose acknowledged records, and cannot be undone. Make sure that the lost nodes are switched "
             "off, and not just unreachable. The metadata is " METADATA
             "/0; it must have a majority first. A node that has started without it accepts commands only through "
             "--bootstrap unix:DATA_DIR/admin.sock.",
    .args = table,
    .run = run_recover,
};
