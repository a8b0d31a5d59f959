#include "client/cli/cluster/disk_moves.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/cluster/moves.h"
#include "client/src/admin_call.h"

#define NAME_SIZE 320

typedef Cairn__Native__MoveReplicasRequest Request;
typedef Cairn__Native__MoveReplicasResponse Response;
typedef Cairn__Native__ReplicaMove Move;

/* Returns EXIT_OK, or the exit code after it has printed the error. */
static int ask(struct cli *cli, Request *request, Response **response)
{
    struct cairn_cluster_status *status;
    struct cairn_error error;
    char what[48];

    *response = NULL;
    cli_answered(cli); /* starts the time limit */
    if (cairn_admin_cluster_status(cli->client, cli_left_ms(cli), &status, &error) != 0) {
        return cli_fail(&error);
    }
    const struct cairn_node_info *node = status->nodes;
    while (node < status->nodes + status->node_count && node->node != request->node) {
        node++;
    }
    int rv = EXIT_FAILED;
    request->timeout_ms = cli_left_ms(cli) / 10 * 9; /* so that the node can still say why it fails */
    (void)snprintf(what, sizeof what, "move replicas of node %u", request->node);
    if (node == status->nodes + status->node_count) {
        (void)fprintf(stderr, "cairn: node %u is not part of the cluster\n", request->node);
    } else if (!node->alive) {
        (void)fprintf(stderr, "cairn: node %u is down, and only it knows its disks: start it first\n", request->node);
    } else if (admin_ask_node(cli->client, node, request, cli_left_ms(cli), what, (void *)response, &error) == 0) {
        rv = EXIT_OK;
    } else {
        rv = cli_fail(&error);
    }
    cairn_cluster_status_free(status);
    return rv;
}

static const char *name_of(const Move *m, char out[NAME_SIZE])
{
    (void)snprintf(out, NAME_SIZE, "%s/%u", m->topic, m->partition);
    return out;
}

/* Names the replicas that were refused. Returns how many there are. */
static size_t tell_refused(const Request *request, const Response *response)
{
    size_t n = 0;

    for (size_t i = 0; i < response->n_moves; i++) {
        const Move *m = response->moves[i];
        char name[NAME_SIZE];

        n += m->error != 0;
        if (m->error != 0 && n <= CLI_REPEATED_LINES_MAX) {
            (void)fprintf(stderr, "cairn: cannot move %s", escaped(name_of(m, name)));
            (void)fprintf(stderr, " on node %u: %s\n", request->node, escaped(m->text));
        }
    }
    if (n > CLI_REPEATED_LINES_MAX) {
        (void)fprintf(stderr, "cairn: %zu replicas cannot move in all; --json lists them\n", n);
    }
    if (response->omitted > 0) {
        (void)fprintf(stderr, "cairn: %u more replicas did not fit into one request: repeat the command afterwards\n",
                      response->omitted);
    }
    return n + response->omitted;
}

/* Waits for the accepted moves, and then asks the node where their replicas are. Those that have not arrived get an
 * error in @response. */
static int follow(struct cli *cli, Request *request, Response *response)
{
    struct cairn_move *goals = calloc(response->n_moves + 1, sizeof *goals);
    Response *now;
    size_t n = 0;

    if (goals == NULL) {
        (void)fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
    for (size_t i = 0; i < response->n_moves; i++) {
        const Move *m = response->moves[i];

        if (m->error == 0 && m->n_nodes > 0 && m->n_nodes <= CAIRN_REPLICAS_MAX) {
            goals[n] = (struct cairn_move){.topic = m->topic, .partition = m->partition, .node_count = m->n_nodes};
            memcpy(goals[n++].nodes, m->nodes, m->n_nodes * sizeof m->nodes[0]);
        }
    }
    cli_limit(0);
    int rv = moves_follow(cli, goals, n);
    free(goals);
    request->dry_run = true;
    request->n_nodes = 0;
    if (rv == EXIT_OK) {
        rv = ask(cli, request, &now);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    for (size_t k = 0; k < now->n_moves; k++) {
        for (size_t i = 0; !now->moves[k]->placed && i < response->n_moves; i++) {
            Move *m = response->moves[i];
            char *text;

            if (m->error == 0 && m->partition == now->moves[k]->partition &&
                strcmp(m->topic, now->moves[k]->topic) == 0) {
                text = strdup("it has not arrived, because the move was cancelled, or the target is nearly full or "
                              "hangs: cairn cluster check");
                m->text = text != NULL ? text : m->text; /* the empty default needs no free() */
                m->error = ERR_CANCELLED;
            }
        }
    }
    message_free(now);
    return EXIT_OK;
}

static const char *state_of(const Move *m, const char *accepted)
{
    if (m->error != 0) {
        return "failed";
    }
    return m->placed ? "unchanged" : accepted;
}

static void print_json(const Request *request, const Response *response, const char *accepted)
{
    json_t *moves = json_array();

    for (size_t i = 0; i < response->n_moves; i++) {
        const Move *m = response->moves[i];
        json_t *item = json_pack("{s:s, s:I, s:s}", "topic", m->topic, "partition", (json_int_t)m->partition, "state",
                                 state_of(m, accepted));

        if (m->error != 0) {
            json_text_set(item, "why", m->text);
        } else {
            json_text_set(item, "dir", m->dir);
            json_object_set_new(item, "shard", json_integer(m->shard));
            json_object_set_new(item, "bytes", json_integer((json_int_t)m->bytes));
        }
        json_array_append_new(moves, item);
    }
    json_print(json_pack("{s:I, s:o, s:I}", "node", (json_int_t)request->node, "replicas", moves, "omitted",
                         (json_int_t)response->omitted));
}

static void print_table(const struct cli *cli, const Response *response, const char *accepted)
{
    static const char *const titles[] = {"PARTITION", "SIZE", "DIRECTORY", "SHARD", "STATE"};
    struct table *t = table_new(titles, "lrlrt");
    bool any = false;

    for (size_t i = 0; i < response->n_moves; i++) {
        const Move *m = response->moves[i];
        char name[NAME_SIZE];
        char size[HUMAN_SIZE];
        char shard[16];

        if (m->error == 0) {
            (void)snprintf(shard, sizeof shard, "%u", m->shard);
            table_add(t, name_of(m, name), human_bytes((double)m->bytes, size), m->dir, shard, state_of(m, accepted));
            any = true;
        }
    }
    if (any) {
        table_print(t, cli);
    }
    table_free(t);
}

int disk_moves_run(struct cli *cli, Request *request, bool wait)
{
    const char *accepted = request->dry_run ? "planned" : "moving";
    Response *response;
    int rv = ask(cli, request, &response);

    if (rv == EXIT_OK && wait && !request->dry_run) {
        accepted = "moved";
        rv = follow(cli, request, response);
    }
    if (rv != EXIT_OK) {
        message_free(response);
        return rv;
    }
    if (cli->json) {
        print_json(request, response, accepted);
    } else if (response->n_moves == 0) {
        printf("Node %u has no partitions in %s.\n", request->node, escaped(request->from_dir));
    } else {
        print_table(cli, response, accepted);
    }
    (void)fflush(stdout);
    rv = tell_refused(request, response) > 0 ? EXIT_FAILED : EXIT_OK;
    if (request->from_dir[0] != '\0' && !cli->json) {
        (void)fprintf(stderr, "The directory keeps its logs, with any metadata and coordinators, and still gets new "
                              "replicas. To retire it, see \"Use several disks\" in the manual.\n");
    }
    message_free(response);
    return rv;
}
