/* cairn txn list|describe|abort */
#include <stddef.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/own_rights.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"

static json_t *info_json(const struct cairn_transaction_info *t)
{
    json_t *partitions = json_array();
    json_t *groups = json_array();
    json_t *out = json_object();

    for (size_t i = 0; i < t->partition_count; i++) {
        json_array_append_new(partitions, json_string(t->partitions[i]));
    }
    for (size_t i = 0; i < t->group_count; i++) {
        json_t *group = json_object();
        json_text_set(group, "name", t->groups[i]); /* any bytes */
        json_array_append_new(groups, group);
    }
    json_text_set(out, "id", t->id);
    json_text_set(out, "state", t->state);
    json_object_set_new(out, "open_ms", t->open_ms >= 0 ? json_integer(t->open_ms) : json_null());
    json_object_set_new(out, "timeout_ms", json_integer(t->timeout_ms));
    json_object_set_new(out, "producer_id", json_integer(t->producer_id));
    json_object_set_new(out, "producer_epoch", json_integer(t->producer_epoch));
    json_object_set_new(out, "coordinator", json_integer(t->coordinator_node));
    json_object_set_new(out, "partitions", partitions);
    json_object_set_new(out, "groups", groups);
    return out;
}

/* ---- list -------------------------------------------------------------------------------------------------------- */

struct list_args {
    bool all;
};

static const struct arg list_table[] = {
    {"all", 'a', ARG_FLAG, offsetof(struct list_args, all), NULL,
     "include transactional ids that have no open transaction"},
    {0},
};

static void list_json(const struct cairn_transaction_list *list, bool all)
{
    json_t *transactions = json_array();
    json_t *out = json_object();

    for (size_t i = 0; i < list->count; i++) {
        if (all || list->transactions[i].open_ms >= 0) {
            json_array_append_new(transactions, info_json(&list->transactions[i]));
        }
    }
    json_object_set_new(out, "transactions", transactions);
    json_object_set_new(out, "nodes_silent", json_integer((json_int_t)list->nodes_silent));
    json_print(out);
}

static void list_text(struct cli *cli, const struct cairn_transaction_list *list, bool all)
{
    static const char *const titles[] = {"ID", "STATE", "OPEN FOR", "TIME LIMIT", "PARTITIONS", "COORDINATOR"};
    struct table *t = table_new(titles, "llrrrr");
    size_t shown = 0;

    for (size_t i = 0; i < list->count; i++) {
        const struct cairn_transaction_info *info = &list->transactions[i];
        char open[HUMAN_SIZE] = "-";
        char limit[HUMAN_SIZE];
        char partitions[16];
        char node[16];

        if (info->open_ms < 0 && !all) {
            continue;
        }
        if (info->open_ms >= 0) {
            human_time((double)info->open_ms / 1000, open);
        }
        human_time(info->timeout_ms / 1000.0, limit);
        snprintf(partitions, sizeof partitions, "%zu", info->partition_count);
        snprintf(node, sizeof node, "%u", info->coordinator_node);
        table_add(t, info->id, info->state, open, limit, partitions, node);
        shown++;
    }
    if (shown > 0) {
        table_print(t, cli);
    } else if (list->nodes_silent == 0) {
        printf(all ? "No transactional ids.\n" : "No open transactions.\n");
    }
    table_free(t);
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_transaction_list *list;
    struct cairn_error error;
    struct list_args args = {0};
    int rv = cli_begin(cli, command, argc, argv, &args, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    rv = EXIT_OK;
    if (cairn_admin_list_transactions(cli->client, NULL, cli_left_ms(cli), &list, &error) != 0) {
        return cli_fail(&error);
    }
    if (cli->json) {
        list_json(list, args.all);
    } else {
        list_text(cli, list, args.all);
    }
    own_rights_warn_of_list(cli, "describe", "transactional-id");
    if (list->nodes_silent > 0) {
        fprintf(stderr, "cairn: %zu node%s did not answer, or a coordinator has no leader; transactions may be missing\n",
                list->nodes_silent, list->nodes_silent == 1 ? "" : "s");
        rv = EXIT_FAILED;
    }
    cairn_transaction_list_free(list);
    return rv;
}

/* ---- describe, abort --------------------------------------------------------------------------------------------- */

static void describe_text(const struct cairn_transaction_info *t)
{
    char open[HUMAN_SIZE];
    char limit[HUMAN_SIZE];

    printf("Transactional id %s: %s", escaped(t->id), t->state);
    if (t->open_ms >= 0) {
        printf(", open for %s", human_time((double)t->open_ms / 1000, open));
    }
    printf(", time limit %s\nProducer %lld, epoch %d, coordinator node %u\n", human_time(t->timeout_ms / 1000.0, limit),
           (long long)t->producer_id, t->producer_epoch, t->coordinator_node);
    for (size_t i = 0; i < t->partition_count; i++) {
        printf("  writes to %s\n", t->partitions[i]);
    }
    for (size_t i = 0; i < t->group_count; i++) {
        printf("  commits offsets of group %s\n", escaped(t->groups[i]));
    }
}

static int run_describe(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_transaction_list *list;
    struct cairn_error error;
    const char *id = NULL;
    int rv = cli_begin(cli, command, argc, argv, NULL, "transactional id", &id);

    if (rv >= 0) {
        return rv;
    }
    if (cairn_admin_list_transactions(cli->client, id, cli_left_ms(cli), &list, &error) != 0) {
        return cli_fail(&error);
    }
    for (size_t i = 0; i < list->count; i++) { /* one */
        if (cli->json) {
            json_print(info_json(&list->transactions[i]));
        } else {
            describe_text(&list->transactions[i]);
        }
    }
    cairn_transaction_list_free(list);
    return EXIT_OK;
}

static int run_abort(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_error error;
    const char *id = NULL;
    int rv = cli_begin(cli, command, argc, argv, NULL, "transactional id", &id);

    if (rv >= 0) {
        return rv;
    }
    if (cairn_admin_abort_transaction(cli->client, id, cli_left_ms(cli), &error) != 0) {
        return cli_fail(&error);
    }
    return cli_done(cli, "transaction", id, "aborted");
}

const struct command command_txn_list = {
    .name = "txn list",
    .summary = "List the open transactions, the oldest first",
    .examples = "  cairn txn list\n  cairn txn list --all\n  cairn txn list --json\n",
    .notes =
        "With read_committed, consumers cannot read past the oldest open transaction of a partition. A transaction "
        "that exceeds its timeout is aborted. If a node does not answer and no other has taken over its transactions, "
        "they are missing. The command then exits with 1, and in the JSON nodes_silent is the number of these nodes, "
        "or 1 if only a coordinator has no leader.",
    .args = list_table,
    .run = run_list,
};

const struct command command_txn_describe = {
    .name = "txn describe",
    .summary = "Show the partitions, state and age of a producer's transaction",
    .operands = "NAME",
    .examples = "  cairn txn describe billing-1\n  cairn txn describe billing-1 --json\n",
    .notes = "NAME is the transactional id of the producer.",
    .run = run_describe,
};

const struct command command_txn_abort = {
    .name = "txn abort",
    .summary = "Abort the open transaction of a producer",
    .operands = "NAME",
    .examples = "  cairn txn abort billing-1\n",
    .notes = "NAME is the transactional id of the producer. If the producer is still running, it gets an error when it "
             "continues this transaction. The command returns when consumers can read past the transaction, "
             "except in partitions that are offline.",
    .confirm = "Abort the transaction of",
    .run = run_abort,
};
