/* cairn cluster describe, upgrade */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cairn/operate.h"
#include "client/cli/cli.h"
#include "client/cli/cluster/racks.h"
#include "client/cli/cluster/survey.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "proto/api/problems.h"
#include "proto/native/merge.h"

#define NODE_TIMEOUT_MS 2000 /* for the answer of each other node about its log */
#define CHECK_TIMEOUT_MS 5000 /* without a quorum, the findings take 3 s */
#define PROBLEMS_SHOWN_MAX 5
#define CONSEQUENCES_SHOWN_MAX 5
#define LOG_WARN_PERCENT 80
#define LOG_WARN_S (7 * 86400) /* a log that is full so soon */
#define TROUBLED_SHOWN_MAX 10  /* nodes in the summary of a large cluster */

struct status_args {
    bool all;
};

static const struct arg status_table[] = {
    {"all", 'a', ARG_FLAG, offsetof(struct status_args, all), NULL, "list every node, also if there are more than 16"},
    {0},
};

struct node_log {
    struct cairn_cluster_status *own; /* another node's answer, or NULL */
    bool known;
    Cairn__Native__NodeLog is;
};

/* Asks each node, because a node knows only its own log. NULL: out of memory. */
static struct node_log *logs_ask(struct cli *cli, const struct cairn_cluster_status *s)
{
    struct node_log *logs = calloc(s->node_count + 1, sizeof *logs);
    struct cairn_cluster_status **others = calloc(s->node_count + 1, sizeof *others);

    if (logs == NULL || others == NULL) {
        free(logs);
        free(others);
        return NULL;
    }
    if (s->shard_count > 0) {
        admin_other_statuses(cli->client, s, cli_left_ms(cli) < NODE_TIMEOUT_MS ? cli_left_ms(cli) : NODE_TIMEOUT_MS,
                             others);
    }
    for (size_t i = 0; s->shard_count > 0 && i < s->node_count; i++) {
        logs[i].own = others[i];
        logs[i].known = s->nodes[i].node == s->node || others[i] != NULL;
        if (logs[i].known) {
            logs[i].is = document_log(admin_answer_of(logs[i].own != NULL ? logs[i].own : s));
        }
    }
    free(others);
    return logs;
}

static json_t *status_json(const struct cairn_cluster_status *s, const struct node_log *logs)
{
    Cairn__Native__ClusterStatusResponse **answers = calloc(s->node_count + 1, sizeof *answers);
    json_t *out;

    if (answers == NULL) {
        return NULL;
    }
    answers[0] = admin_answer_of(s);
    for (size_t i = 0; i < s->node_count; i++) {
        answers[i + 1] = logs[i].own != NULL ? admin_answer_of(logs[i].own) : NULL;
    }
    out = document_status(answers, s->node_count + 1);
    free(answers);
    return out;
}

static bool is_voter(const struct cairn_cluster_status *s, uint32_t node)
{
    for (size_t i = 0; i < s->metadata_voter_count; i++) {
        if (s->metadata_voters[i] == node) {
            return true;
        }
    }
    return false;
}

static const char *log_text(struct cli *cli, const struct node_log *log, char out[128])
{
    char text[32];
    if (!log->known) {
        return "-";
    }
    snprintf(text, sizeof text, log->is.log_full ? "FULL" : "%u%%", log->is.log_percent);
    return coloured(cli, log->is.log_full || log->is.log_percent >= LOG_WARN_PERCENT ? COLOUR_BAD : COLOUR_GOOD, text,
                    out);
}

/* When the log is full at today's rate: days, or hours for the last two. */
static const char *full_in_text(struct cli *cli, const struct node_log *log, char out[128])
{
    char text[32];
    if (log->is.log_full_in_s <= 0 || log->is.log_full) {
        return "-";
    }
    if (log->is.log_full_in_s < 2 * 86400) {
        snprintf(text, sizeof text, "%llu h", (unsigned long long)log->is.log_full_in_s / 3600);
    } else {
        snprintf(text, sizeof text, "%llu days", (unsigned long long)log->is.log_full_in_s / 86400);
    }
    return coloured(cli, log->is.log_full_in_s < LOG_WARN_S ? COLOUR_BAD : COLOUR_GOOD, text, out);
}

static void problem_text(const struct cli *cli, const struct cairn_survey *s, const Cairn__Native__Problem *p)
{
    char word[128];

    printf("%s: %s.\n", coloured(cli, COLOUR_BAD, severity_text((enum cairn_severity)p->severity), word),
           escaped(p->title));
    for (size_t i = 0; i < p->n_causes; i++) {
        const struct cairn_finding *f = &s->findings[p->causes[i]];
        if (strcmp(f->code, "disk_full") == 0) { /* the table shows only that the log is full, and not why */
            printf("  %s.\n  To fix it, %s.\n", escaped(f->text), escaped(f->fix));
        }
    }
    for (size_t i = 0; i < p->n_consequences && i < CONSEQUENCES_SHOWN_MAX; i++) {
        printf("  - %s.\n", escaped(s->findings[p->consequences[i]].text));
    }
    if (p->n_consequences > CONSEQUENCES_SHOWN_MAX) {
        printf("  - and %zu more\n", p->n_consequences - CONSEQUENCES_SHOWN_MAX);
    }
}

/* The errors and warnings of "cairn cluster check", in short. Prints nothing if there are none. */
static void health_text(struct cli *cli)
{
    struct cairn_survey *survey;
    struct cairn_error error;
    size_t n = 0;

    cli_limit(0); /* each node has a time limit of its own */
    if (cairn_admin_survey(cli->client, CAIRN_SURVEY_FINDINGS, MIN(cli->timeout_ms, CHECK_TIMEOUT_MS), &survey,
                           &error) != 0) {
        printf("The health check failed: %s. Run: cairn cluster check\n\n", escaped(error.text));
        return;
    }
    Cairn__Native__ProblemList *list = problems_find(admin_answer_of(survey));
    for (; list != NULL && n < list->n_problems && list->problems[n]->severity > CAIRN_SEVERITY_NOTE; n++) {
        if (n < PROBLEMS_SHOWN_MAX) {
            problem_text(cli, survey, list->problems[n]);
        }
    }
    if (n > PROBLEMS_SHOWN_MAX) {
        printf("... and %zu more.\n", n - PROBLEMS_SHOWN_MAX);
    }
    if (n > 0) {
        printf("For details and fixes: cairn cluster check\n\n");
    }
    message_free(list);
    cairn_survey_free(survey);
}

/* A shard that is full while another has room, or NULL. */
static const struct cairn_shard_status *full_among_others(const struct cairn_cluster_status *own)
{
    const struct cairn_shard_status *full = NULL;
    bool has_room = false;

    for (const struct cairn_shard_status *s = own->shards; s < own->shards + own->shard_count; s++) {
        if (s->log_bytes_max == 0 || s->log_bytes <= s->log_bytes_max) {
            has_room = true;
        } else if (full == NULL) {
            full = s;
        }
    }
    return has_room ? full : NULL;
}

/* Prints problems that an operator must solve. */
static void logs_text(const struct cairn_cluster_status *s, const struct node_log *logs)
{
    for (size_t i = 0; i < s->node_count; i++) {
        const struct cairn_cluster_status *own = logs[i].own != NULL ? logs[i].own : s;
        const struct cairn_shard_status *shard = logs[i].is.log_full ? full_among_others(own) : NULL;
        char limit[HUMAN_SIZE];

        if (shard != NULL) {
            printf("\nShard %u of the log of node %u is full (its limit is %s) and refuses new records. For what to "
                   "do: cairn cluster check\n",
                   shard->shard, s->nodes[i].node, human_bytes((double)shard->log_bytes_max, limit));
        } else if (logs[i].is.log_full) {
            printf("\nThe log of node %u is full: the node refuses new records. For what to do: cairn cluster check\n",
                   s->nodes[i].node);
        } else if (logs[i].is.log_percent >= LOG_WARN_PERCENT) {
            printf("\nThe log of node %u is nearly full (%u%%): when it is full, the node refuses new records.\n",
                   s->nodes[i].node, logs[i].is.log_percent);
        }
    }
}

static const char *state_text(struct cli *cli, const struct cairn_cluster_status *s, const struct cairn_node_info *n,
                              const struct node_log *log, char out[128])
{
    const Cairn__Native__ClusterStatusResponse *answer = admin_answer_of(s);

    if (n->alive && answer->nodes[n - s->nodes]->fenced) {
        return coloured(cli, COLOUR_BAD, "FENCED", out);
    }
    if (n->alive && s->shard_count > 0 && !log->known) { /* it was asked, and has not answered */
        return coloured(cli, COLOUR_BAD, "UNKNOWN", out);
    }
    return n->alive ? coloured(cli, COLOUR_GOOD, "alive", out) : coloured(cli, COLOUR_BAD, "DOWN", out);
}

/* The addresses for Kafka clients of the node that has sent @own. */
static const char *kafka_text(const struct cairn_cluster_status *own, char *out, size_t size)
{
    const Cairn__Native__ClusterStatusResponse *answer = admin_answer_of(own);
    size_t at = 0;

    for (size_t i = 0; i < answer->n_kafka_addresses && at < size; i++) {
        at += (size_t)snprintf(out + at, size - at, "%s%s", i > 0 ? "," : "", answer->kafka_addresses[i]);
    }
    return at > 0 ? out : "-";
}

static uint64_t live_bytes(const struct node_log *log)
{
    return log->is.log_bytes - log->is.log_dead_bytes;
}

/* Returns how many nodes pass @wanted (NULL: all do). Only the first @max of them are listed. */
static size_t node_table_text(struct cli *cli, const struct cairn_cluster_status *s, const struct node_log *logs,
                         bool (*wanted)(const struct cairn_node_info *n, const struct node_log *log), size_t max)
{
    static const char *const titles[] = {"NODE", "ADDRESS", "RACK", "STATE",   "METADATA",
                                         "LOG",  "USED",    "OF",   "FULL IN", "TO CLEAN", "KAFKA"};
    struct table *t = table_new(titles, "rllttrrrrrl");
    size_t count = 0;

    for (size_t i = 0; i < s->node_count; i++) {
        const struct cairn_node_info *n = &s->nodes[i];
        char number[16];
        char state[128];
        char log[128];
        char full_in[128];
        char bytes[3][HUMAN_SIZE];
        char kafka[1024];

        if ((wanted != NULL && !wanted(n, &logs[i])) || ++count > max) {
            continue;
        }
        snprintf(number, sizeof number, "%u", n->node);
        table_add(t, number, n->address, n->rack[0] != '\0' ? n->rack : "-",
                  state_text(cli, s, n, &logs[i], state),
                  n->node == s->metadata_leader_node ? "leader"
                  : is_voter(s, n->node)             ? "voter"
                                                     : "learner",
                  log_text(cli, &logs[i], log),
                  logs[i].known ? human_bytes((double)live_bytes(&logs[i]), bytes[0]) : "-",
                  logs[i].known ? human_bytes((double)logs[i].is.log_bytes_max, bytes[1]) : "-",
                  full_in_text(cli, &logs[i], full_in),
                  logs[i].known ? human_bytes((double)logs[i].is.log_dead_bytes, bytes[2]) : "-",
                  logs[i].known ? kafka_text(logs[i].own != NULL ? logs[i].own : s, kafka, sizeof kafka) : "-");
    }
    if (wanted == NULL || count > 0) {
        table_print(t, cli);
    }
    table_free(t);
    return count;
}

/* Lists the directories of the nodes that have several. */
static void log_dirs_text(struct cli *cli, const struct cairn_cluster_status *s, const struct node_log *logs)
{
    static const char *const titles[] = {"NODE", "LOG DIRECTORY", "LOG", "USED", "OF", "FULL IN"};
    struct table *t = table_new(titles, "rlrrrr");
    bool any = false;

    for (size_t i = 0; i < s->node_count; i++) {
        struct document_log_dirs dirs = {0};

        if (logs[i].known) {
            document_log_dirs(admin_answer_of(logs[i].own != NULL ? logs[i].own : s), &dirs);
        }
        for (size_t k = 0; dirs.n > 1 && k < dirs.n; k++) {
            struct node_log dir = {.known = true, .is = dirs.logs[k]};
            char number[16];
            char log[128];
            char full_in[128];
            char bytes[2][HUMAN_SIZE];

            snprintf(number, sizeof number, "%u", s->nodes[i].node);
            table_add(t, number, dirs.dirs[k].path, log_text(cli, &dir, log),
                      human_bytes((double)live_bytes(&dir), bytes[0]),
                      human_bytes((double)dir.is.log_bytes_max, bytes[1]), full_in_text(cli, &dir, full_in));
            any = true;
        }
    }
    if (any) {
        printf("\n");
        table_print(t, cli);
    }
    table_free(t);
}

static bool needs_attention(const struct cairn_node_info *n, const struct node_log *log)
{
    return !n->alive || log->is.log_full || log->is.log_percent >= LOG_WARN_PERCENT ||
           (log->is.log_full_in_s > 0 && log->is.log_full_in_s < LOG_WARN_S);
}

/* For a large cluster: its racks, and only the nodes that need attention. */
static void summary_text(struct cli *cli, const struct cairn_cluster_status *s, const struct node_log *logs)
{
    struct rack_row *rows = calloc(s->node_count, sizeof *rows);
    size_t full = 0;
    size_t silent = 0;
    size_t troubled;

    for (size_t i = 0; rows != NULL && i < s->node_count; i++) {
        rows[i] = (struct rack_row){
            s->nodes[i].rack, 1, !s->nodes[i].alive, {live_bytes(&logs[i]), logs[i].is.log_bytes_max}};
        full += logs[i].is.log_full;
        silent += s->shard_count > 0 && s->nodes[i].alive && !logs[i].known;
    }
    if (rows != NULL) {
        racks_print(cli, rows, s->node_count, (const char *const[]){"USED", "OF"}, true);
    }
    free(rows);
    printf("\n");
    troubled = node_table_text(cli, s, logs, needs_attention, TROUBLED_SHOWN_MAX);
    if (troubled > TROUBLED_SHOWN_MAX) {
        printf("... and %zu more that are down or low on space.\n", troubled - TROUBLED_SHOWN_MAX);
    } else if (troubled == 0) {
        printf("No node is down%s.\n", s->shard_count > 0 && silent == 0 ? " or low on space" : "");
    }
    if (silent > 0) {
        printf("Live nodes that did not answer, and whose logs are not counted: %zu.\n", silent);
    }
    if (full > 0) {
        printf("Nodes that refuse new records, because their log is full: %zu. For what to do: cairn cluster check\n",
               full);
    }
    printf("To list every node: cairn cluster describe --all\n");
}

/* Lists the clocks that differ from most others. Their nodes use the time of the others, but a person should correct
 * the clocks. */
static void clocks_text(struct cli *cli, const struct cairn_cluster_status *s)
{
    for (size_t i = 0; i < s->node_count; i++) {
        int64_t off_ms = s->nodes[i].clock_off_ms;
        char text[128];
        char cell[192];
        char off[HUMAN_SIZE];

        if (off_ms != 0) {
            snprintf(text, sizeof text, "The clock of node %u is %s %s most nodes' clocks.", s->nodes[i].node,
                     human_time((double)(off_ms > 0 ? off_ms : -off_ms) / 1000, off), off_ms > 0 ? "ahead of" : "behind");
            printf("\n%s Correct it, for example with NTP.\n", coloured(cli, COLOUR_BAD, text, cell));
        }
    }
}

static void shards_text(struct cli *cli, const struct cairn_cluster_status *s)
{
    static const char *const titles[] = {"SHARD", "GROUPS", "LEADING", "LOG", "OF", "DAMAGED", "SCRUBBED"};
    struct table *t = table_new(titles, "rrrrrrr");

    for (size_t i = 0; i < s->shard_count; i++) {
        const struct cairn_shard_status *h = &s->shards[i];
        char cells[4][16];
        char bytes[2][HUMAN_SIZE];
        char scrubbed[HUMAN_SIZE] = "off";

        if (h->scrub_pass_bytes > 0) {
            snprintf(scrubbed, sizeof scrubbed, "%u%%",
                     (unsigned)((h->scrub_pass_bytes - h->scrub_left_bytes) * 100 / h->scrub_pass_bytes));
        }
        snprintf(cells[0], sizeof cells[0], "%u", h->shard);
        snprintf(cells[1], sizeof cells[1], "%u", h->groups);
        snprintf(cells[2], sizeof cells[2], "%u", h->leading);
        snprintf(cells[3], sizeof cells[3], "%u", h->groups_damaged);
        table_add(t, cells[0], cells[1], cells[2], human_bytes((double)(h->log_bytes - h->log_dead_bytes), bytes[0]),
                  h->log_bytes_max > 0 ? human_bytes((double)h->log_bytes_max, bytes[1]) : "-", cells[3], scrubbed);
    }
    printf("\nShards of node %u (version %s):\n", s->node, s->node_version);
    table_print(t, cli);
    table_free(t);
}

static void status_text(struct cli *cli, const struct cairn_cluster_status *s, const struct node_log *logs, bool all)
{
    char id[37];
    char cell[128];
    char up[HUMAN_SIZE];

    output_wrap(cli);
    id_text(s->cluster_id, id);
    printf("Cluster %s: ", id);
    if (s->node_count > 0) {
        printf("%zu node%s", s->node_count, s->node_count == 1 ? "" : "s");
    }
    if (s->node_count == 0) {
        printf("this node does not know its nodes and topics yet");
    } else if (s->shard_count > 0) {
        printf(", %u topic%s, %u partition%s", s->topics, s->topics == 1 ? "" : "s", s->partitions,
               s->partitions == 1 ? "" : "s");
    } else {
        printf(". To see partitions and logs, you need the permission --describe cluster.");
    }
    if (s->partitions_without_leader > 0) {
        char text[64];
        snprintf(text, sizeof text, ", %u without a leader", s->partitions_without_leader);
        printf("%s", coloured(cli, COLOUR_BAD, text, cell));
    }
    if (s->metadata_leader_node == 0) {
        printf("\nThe metadata group has %s.", coloured(cli, COLOUR_BAD, "no leader that this node knows", cell));
    }
    printf("\nAs node %u sees it, up for %s.\n\n", s->node, human_time((double)s->uptime_ms / 1000, up));
    if (s->shard_count > 0 && s->node_count > 0) {
        health_text(cli);
    }
    if (all || s->node_count <= CLI_SMALL_CLUSTER_NODES) {
        node_table_text(cli, s, logs, NULL, SIZE_MAX);
        log_dirs_text(cli, s, logs);
        logs_text(s, logs);
    } else {
        summary_text(cli, s, logs);
    }
    if (s->cluster_version < s->cluster_version_possible) {
        printf("\nAn upgrade is not finalized. For the next step: cairn cluster upgrade\n");
    }
    clocks_text(cli, s);
    if (s->shard_count > 0) {
        shards_text(cli, s);
        printf("\nOF is the room for records: log.max.bytes minus log.reserve.bytes for each shard, or what the disk "
               "has left.\n");
    }
}

static int run_status(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_cluster_status *status;
    struct status_args a = {0};
    struct cairn_error error;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    if (cairn_admin_cluster_status(cli->client, cli_left_ms(cli), &status, &error) != 0) {
        return cli_fail(&error);
    }
    struct node_log *logs = logs_ask(cli, status);
    if (logs == NULL) {
        cairn_cluster_status_free(status);
        fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    if (cli->json) {
        json_print(status_json(status, logs));
    } else {
        status_text(cli, status, logs, a.all);
    }
    for (size_t i = 0; i < status->node_count; i++) {
        cairn_cluster_status_free(logs[i].own);
    }
    free(logs);
    rv = EXIT_OK;
    if (status->node_count == 0) {
        static const uint8_t none[CAIRN_ID_SIZE];
        (void)fprintf(stderr, "cairn: node %u %s\n", status->node,
                      memcmp(status->cluster_id, none, sizeof none) == 0
                          ? "has not joined a cluster yet"
                          : "is waiting for a metadata leader: start the other nodes, or ask one of them");
        rv = EXIT_FAILED;
    }
    cairn_cluster_status_free(status);
    return rv;
}

const struct command command_cluster_describe = {
    .name = "cluster describe",
    .summary = "Show the cluster's nodes, their addresses for Kafka clients, leaders and health",
    .examples = "  cairn cluster describe\n"
                "  cairn cluster describe --bootstrap node1:7400,node2:7400 --json\n",
    .notes = "Of more than 16 nodes, it shows a row for each rack, and the nodes that are down or low on space. Exits "
             "with 1 while the cluster has no nodes.",
    .args = status_table,
    .run = run_status,
};
