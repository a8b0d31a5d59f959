/* cairn client list */
#include <cairn/operate.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "proto/base/log.h"
#include "proto/native/census.pb-c.h"

#define ID_SIZE 1200 /* more than a node keeps of the software, its version and the id */

struct list_args {
    uint32_t node;
};

static const struct arg list_table[] = {
    {"node", 0, ARG_U32, offsetof(struct list_args, node), "ID", "only the clients of this node"},
    {0},
};

/* SOFTWARE/VERSION/ID, or a plain ID. @client_id has only the start of each part. */
static const char *whole_id(const Cairn__Native__ConnectedClient *c, char out[ID_SIZE])
{
    if (c->software[0] != '\0') {
        snprintf(out, ID_SIZE, "%s/%s/%s", c->software, c->software_version, c->plain_client_id);
        return out;
    }
    return strlen(c->plain_client_id) > strlen(c->client_id) ? c->plain_client_id : c->client_id;
}

static void add(struct table *t, json_t *all, uint32_t node, const struct cairn_connections *c, const char *client_id)
{
    json_t *item = json_pack("{s:I, s:s, s:s, s:s, s:b, s:I, s:I}", "node", (json_int_t)node, "listener", c->listener,
                             "host", c->host, "authentication", c->proof, "encrypted", c->encrypted, "connections",
                             (json_int_t)c->count, "age_ms", (json_int_t)c->age_ms);
    char age[HUMAN_SIZE];
    char number[16];
    char count[16];
    char id[4 * ID_SIZE];

    json_text_set(item, "client_id", client_id);
    json_text_set(item, "user", c->principal);
    json_array_append_new(all, item);
    snprintf(number, sizeof number, "%u", node);
    snprintf(count, sizeof count, "%u", c->count);
    /* A stranger chooses its id, so it must not reach the terminal as it is. */
    log_quote(id, sizeof id, client_id);
    table_add(t, number, c->listener, c->host, c->client_id[0] != '\0' ? id : "-",
              c->principal, c->proof, c->encrypted ? "yes" : "no", count, human_time((double)c->age_ms / 1000, age));
}

static int show(const struct cli *cli, const struct cairn_client_list *list)
{
    static const char *const titles[] = {"NODE", "LISTENER", "FROM",        "CLIENT ID", "USER",
                                         "BY",   "TLS",      "CONNECTIONS", "OLDEST"};
    struct table *t = table_new(titles, "rLlllTTrR");
    json_t *all = json_array();
    const Cairn__Native__ListClientsResponse *response = admin_answer_of(list);
    char id[ID_SIZE];
    int rv = EXIT_OK;

    for (const struct cairn_node_clients *n = list->nodes; n < list->nodes + list->count; n++) {
        for (size_t i = 0; i < n->count; i++) {
            add(t, all, n->node, &n->clients[i], whole_id(response->nodes[n - list->nodes]->clients[i], id));
        }
        if (!n->answered) {
            fprintf(stderr, "cairn: node %u did not answer, so its clients are missing\n", n->node);
        } else if (n->unlisted > 0) {
            fprintf(stderr, "cairn: node %u has %u more connections; --node shows more\n", n->node, n->unlisted);
        }
        rv = n->answered && n->unlisted == 0 ? rv : EXIT_FAILED;
    }
    if (cli->json) {
        json_print(json_pack("{s:O, s:b}", "clients", all, "complete", rv == EXIT_OK));
    } else {
        table_print(t, cli);
    }
    json_decref(all);
    table_free(t);
    return rv;
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_client_list *list;
    struct cairn_error error;
    struct list_args args = {0};
    int rv = cli_begin(cli, command, argc, argv, &args, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    if (cairn_admin_list_clients(cli->client, args.node, cli_left_ms(cli), &list, &error) != 0) {
        return cli_fail(&error);
    }
    rv = list->count == 0 && args.node != 0 ? cli_usage(command, "there is no node %u", args.node) : show(cli, list);
    cairn_client_list_free(list);
    return rv;
}

const struct command command_client_list = {
    .name = "client list",
    .summary = "List client connections with their address, user and TLS status",
    .examples = "  cairn client list\n  cairn client list --node 2 --json\n",
    .notes = "Connections that differ only in their port share a line. "
             "The exit code is 1 if the list is not complete.",
    .args = list_table,
    .run = run_list,
};
