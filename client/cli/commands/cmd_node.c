/* Takes nodes out of service for a while, and shows whether they can be stopped. */
#include <cairn/operate.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/param.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/throttle.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/src/admin/admin_answer.h"
#include "proto/native/native.pb-c.h"

#define LOOK_MS 500
#define STOP_MS 2000 /* after Ctrl-C */
#define SURVEY_MS 2000
#define WAIT_S 60
#define HAND_OVER_S 10 /* at least, for a drain that begins late; the systemd unit allows 75 s in all */

struct drain_args {
    bool wait;
    bool dry_run;
};

static const struct arg drain_table[] = {
    {"wait", 'w', ARG_FLAG, offsetof(struct drain_args, wait), NULL,
     "wait up to a minute until the node can be stopped without taking a partition offline"},
    ARG_DEFAULT_NO_WAIT(offsetof(struct drain_args, wait)),
    {"dry-run", 0, ARG_FLAG, offsetof(struct drain_args, dry_run), NULL,
     "only show whether a partition would go offline without the node"},
    {0},
};

static const struct arg undrain_table[] = {
    {"wait", 'w', ARG_FLAG, offsetof(struct drain_args, wait), NULL,
     "first wait up to a minute until all replicas of the node are in sync, for example after a restart"},
    ARG_DEFAULT_NO_WAIT(offsetof(struct drain_args, wait)),
    {"dry-run", 0, ARG_FLAG, offsetof(struct drain_args, dry_run), NULL, "only show the state of the node"},
    {0},
};

static bool can_stop(const struct cairn_drain_info *info)
{
    return info->leading == 0 && info->stopping == 0;
}

/* Says what stands in the way. */
static int refuse(const struct cairn_drain_info *info, int64_t node)
{
    const Cairn__Native__DrainNodeResponse *answer = admin_answer_of(info);

    if (info->leading > 0) {
        fprintf(stderr,
                "cairn: node %lld still leads %u partitions (the metadata group counts as one): no other replica has "
                "taken over. Nodes that are down, drained, degraded or full take none: see cairn cluster check\n",
                (long long)node, info->leading);
    }
    if (info->leading > 0 && info->stopping == 0 && info->single == 0) {
        fprintf(stderr, "You can stop it anyway: the other replicas are in sync, and will elect new leaders.\n");
    }
    if (info->stopping > 0) {
        fprintf(stderr,
                "cairn: without node %lld, %u partitions would go offline, because too few of their other replicas are "
                "in sync, on healthy nodes that are not drained and reach each other:",
                (long long)node, info->stopping);
        for (size_t i = 0; i < info->name_count; i++) {
            fprintf(stderr, " %s", info->names[i]);
        }
        fprintf(stderr, "%s\n", info->name_count < info->stopping ? " ..." : "");
    }
    if (answer->excluded[0] != '\0') {
        fprintf(stderr, "Other nodes cannot take over: %s.\n", escaped(answer->excluded));
    }
    return EXIT_FAILED;
}

/* A healthy cluster can have this obstacle, so cairn cluster check does not report it. Returns whether it has. */
static bool explain_two_replicas(struct cli *cli, uint32_t node)
{
    struct cairn_survey *survey;
    struct cairn_error error;
    const char *topic = NULL;

    if (cli_interrupted(cli) ||
        cairn_admin_survey(cli->client, CAIRN_SURVEY_PARTITIONS, SURVEY_MS, &survey, &error) != 0) {
        return false;
    }
    for (size_t i = 0; i < survey->partition_count && topic == NULL; i++) {
        const struct cairn_nodes *replicas = &survey->partitions[i].replicas;
        if (replicas->count == 2 && (replicas->ids[0] == node || replicas->ids[1] == node)) {
            topic = survey->partitions[i].topic;
        }
    }
    bool found = survey->node_count == 2 || topic != NULL;

    if (survey->node_count == 2) {
        fprintf(stderr, "The cluster has two nodes, and a majority of two needs both. To stop a node without an "
                        "outage, add a third node, and give each topic three replicas.\n");
    } else if (topic != NULL) {
        fprintf(stderr,
                "Topic %s has two replicas, and a majority of two needs both. Give each such topic a third: cairn "
                "topic alter %s --replication 3\n",
                topic, topic);
    }
    cairn_survey_free(survey);
    return found;
}

static void show_single(const struct cairn_drain_info *info)
{
    if (info->single > 0) {
        printf("%u partitions have their only replica there, and go offline with it:%s\n", info->single,
               info->single_names);
    }
}

static int show(const struct cli *cli, const struct cairn_drain_info *info, int64_t node)
{
    if (cli->json) {
        json_t *names = json_array();
        for (size_t i = 0; i < info->name_count; i++) {
            json_array_append_new(names, json_string(info->names[i]));
        }
        json_print(json_pack("{s:I, s:b, s:b, s:I, s:I, s:I, s:I, s:I, s:o}", "node", (json_int_t)node, "drained",
                             info->drained, "can_stop", can_stop(info), "replicas", (json_int_t)info->replicas,
                             "leading", (json_int_t)info->leading, "behind", (json_int_t)info->behind, "single",
                             (json_int_t)info->single, "stopping", (json_int_t)info->stopping, "partitions", names));
        return EXIT_OK;
    }
    if (!info->drained) {
        printf("Node %lld may lead partitions again.\n", (long long)node);
        return EXIT_OK;
    }
    printf(can_stop(info) ? "Node %lld is drained and can be stopped.\n" : "Node %lld is being drained.\n",
           (long long)node);
    show_single(info);
    return EXIT_OK;
}

/* Asks, also again and again if the user wants to wait, until @done or the time is over. */
static int ask(struct cli *cli, uint32_t node, enum cairn_drain what, bool wait,
               bool (*done)(const struct cairn_drain_info *info), struct cairn_drain_info **info)
{
    uint64_t limit_ns = clock_ns() + WAIT_S * UINT64_C(1000000000);
    struct cairn_error error;
    bool may_begin = what == CAIRN_DRAIN_BEGIN_IF_SAFE;

    if (wait) {
        cli_on_stop(STOP_MS, NULL, NULL);
    }
    while (cairn_admin_drain_node(cli->client, node, what, cli_left_ms(cli), info, &error) == 0) {
        cli_answered(cli);
        if (may_begin && (*info)->drained) {
            may_begin = false;
            limit_ns = MAX(limit_ns, clock_ns() + HAND_OVER_S * UINT64_C(1000000000));
        }
        if (!wait || done(*info) || clock_ns() >= limit_ns || cli_interrupted(cli)) {
            return EXIT_OK;
        }
        cairn_drain_info_free(*info);
        (void)poll(&(struct pollfd){.fd = cli->stop_fd, .events = POLLIN}, 1, LOOK_MS);
    }
    return cli_fail(&error);
}

/* -1: *node is the operand's number. */
static int begin(struct cli *cli, const struct command *command, int argc, char **argv, struct drain_args *a,
                 int64_t *node)
{
    const char *text = NULL;
    int rv = cli_begin(cli, command, argc, argv, a, "node", &text);
    if (rv >= 0) {
        return rv;
    }
    rv = cli_number(command, "NODE", text, 1, UINT32_MAX, node);
    return rv == EXIT_OK ? -1 : rv;
}

static int dry_run(struct cli *cli, int64_t node)
{
    struct cairn_drain_info *info;
    int rv = ask(cli, (uint32_t)node, CAIRN_DRAIN_TELL, false, NULL, &info);

    if (rv != EXIT_OK) {
        return rv;
    }
    if (info->stopping > 0) {
        info->leading = 0; /* nobody has tried to take over */
        rv = refuse(info, node);
        (void)explain_two_replicas(cli, (uint32_t)node);
    } else if (cli->json) {
        rv = show(cli, info, node);
    } else {
        printf("Node %lld could be drained: %u leaderships would move.\n", (long long)node, info->leading);
        show_single(info);
    }
    cairn_drain_info_free(info);
    return rv;
}

static bool is_drained_and_can_stop(const struct cairn_drain_info *info)
{
    return info->drained && can_stop(info);
}

/* Returns whether the node is known not to be drained now. */
static bool take_back(struct cli *cli, uint32_t node)
{
    struct cairn_drain_info *info;

    cli_answered(cli); /* it gets a time limit of its own */
    if (ask(cli, node, CAIRN_DRAIN_END, false, NULL, &info) != EXIT_OK) {
        return false;
    }
    cairn_drain_info_free(info);
    return true;
}

/* The drain begins only when it can succeed. If it fails all the same, the node is left as it was found. */
static int drain_and_wait(struct cli *cli, uint32_t node)
{
    struct cairn_drain_info *info;
    int rv = ask(cli, node, CAIRN_DRAIN_TELL, false, NULL, &info);

    if (rv != EXIT_OK) {
        return rv;
    }
    bool was_drained = info->drained;
    bool may_be_drained = true;
    bool is_explained = false;

    cairn_drain_info_free(info);
    rv = ask(cli, node, CAIRN_DRAIN_BEGIN_IF_SAFE, true, is_drained_and_can_stop, &info);
    if (rv == EXIT_OK) {
        may_be_drained = info->drained;
        if (!info->drained && info->stopping > 0) {
            info->leading = 0; /* nobody has tried to take over */
        }
        rv = is_drained_and_can_stop(info) ? show(cli, info, node) : refuse(info, node);
        is_explained = info->stopping > 0 && explain_two_replicas(cli, node);
        cairn_drain_info_free(info);
    }
    if (rv == EXIT_OK) {
        return rv;
    }
    if (!may_be_drained) {
        fprintf(stderr, "Node %u was not drained.%s\n", node,
                is_explained ? "" : " For the cause, see: cairn cluster check");
    } else if (!was_drained && take_back(cli, node)) {
        fprintf(stderr, "The drain of node %u was undone, so it may lead partitions again.\n", node);
    } else {
        fprintf(stderr, "Node %u %s drained. To let it lead again: cairn node undrain %u\n", node,
                was_drained ? "stays" : "may still be", node);
    }
    return rv;
}

static int run_drain(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct drain_args a = {0};
    struct cairn_drain_info *info;
    int64_t node;
    int rv = begin(cli, command, argc, argv, &a, &node);

    if (rv >= 0) {
        return rv;
    }
    if (a.dry_run) {
        return dry_run(cli, node);
    }
    if (a.wait) {
        return drain_and_wait(cli, (uint32_t)node);
    }
    rv = ask(cli, (uint32_t)node, CAIRN_DRAIN_BEGIN, false, NULL, &info);
    if (rv != EXIT_OK) {
        return rv;
    }
    rv = show(cli, info, node);
    cairn_drain_info_free(info);
    return rv;
}

static bool is_level(const struct cairn_drain_info *info)
{
    return info->behind == 0;
}

static int run_undrain(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct drain_args a = {0};
    struct cairn_drain_info *info;
    int64_t node;
    int rv = begin(cli, command, argc, argv, &a, &node);

    if (rv >= 0) {
        return rv;
    }
    if (a.wait) {
        rv = ask(cli, (uint32_t)node, CAIRN_DRAIN_TELL, true, is_level, &info);
        if (rv != EXIT_OK) {
            return rv;
        }
        if (!is_level(info)) {
            (void)throttle_warn(cli, NULL);
            fprintf(stderr,
                    "cairn: %u of %u replicas on node %lld are not in sync yet%s. They may still be copying, or their "
                    "partitions may be offline: see cairn cluster check\n",
                    info->behind, info->replicas, (long long)node, info->drained ? ", so it stays drained" : "");
            cairn_drain_info_free(info);
            return EXIT_FAILED;
        }
        cairn_drain_info_free(info);
    }
    rv = ask(cli, (uint32_t)node, a.dry_run ? CAIRN_DRAIN_TELL : CAIRN_DRAIN_END, false, NULL, &info);
    if (rv != EXIT_OK) {
        return rv;
    }
    rv = show(cli, info, node);
    cairn_drain_info_free(info);
    return rv;
}

const struct command command_node_drain = {
    .name = "node drain",
    .summary = "Move all leaderships off a node, so that it can be stopped without disruption",
    .operands = "NODE",
    .examples = "  cairn node drain 1\n  cairn node drain 1 --wait\n",
    .notes = "The node keeps its replicas and still votes. It stays drained, even after a restart, until \"cairn node "
             "undrain\". With --wait, the drain begins only when it can succeed. If the node cannot be stopped safely, "
             "the command lists the partitions that would go offline, leaves the node as it was, and exits with 1. "
             "Even without --wait, it refuses to move leaderships to nodes that cannot reach each other.",
    .args = drain_table,
    .run = run_drain,
};

const struct command command_node_undrain = {
    .name = "node undrain",
    .summary = "Let a drained node lead partitions again",
    .operands = "NODE",
    .examples = "  cairn node undrain 1\n  cairn node undrain 1 --wait\n",
    .notes = "With --wait, the node gets leaderships only when all its replicas have caught up.",
    .args = undrain_table,
    .run = run_undrain,
};
