/* cairn cluster cert: private authorities, and certificates for nodes and clients. */
#include <cairn/operate.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/cluster/authority.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"

#define HOSTS_SIZE 4096
#define CLIENT_NAME_MAX 64 /* RFC 5280 allows no longer CN */
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

struct cert_args {
    const char *dir;
    struct arg_list nodes;
    struct arg_list clients;
    uint32_t days;
    bool renew;
    const char *add;
    const char *drop;
};

#define AT(field) offsetof(struct cert_args, field)
static const struct arg cert_table[] = {
    {"dir", 0, ARG_TEXT, AT(dir), "DIR", "the directory of the CAs and certificates"},
    {"node", 0, ARG_LIST, AT(nodes), "ID=HOST[,..]",
     "for this node, which clients reach under these names or addresses"},
    {"client", 0, ARG_LIST, AT(clients), "NAME", "for a client, with CN=NAME"},
    {"days", 0, ARG_U32, AT(days), "N", "how long new certificates are valid (365)"},
    {"renew", 0, ARG_FLAG, AT(renew), NULL, "also replace existing certificates", ARG_DANGEROUS},
    {"add-authority", 0, ARG_TEXT, AT(add), "nodes|clients",
     "create a new CA, which is trusted in addition to the old one"},
    {"drop-authority", 0, ARG_TEXT, AT(drop), "nodes|clients", "stop trusting the old CA", ARG_DANGEROUS},
    {0},
};

static enum holder holder_of(const char *word)
{
    return strcmp(word, "nodes") == 0 ? HOLDER_NODE : strcmp(word, "clients") == 0 ? HOLDER_CLIENT : HOLDERS;
}

static bool consists_of(const char *text, const char *characters)
{
    return text[0] != '\0' && text[strspn(text, characters)] == '\0';
}

static int check_args(const struct command *command, const struct cert_args *a)
{
    const char *step = a->add != NULL ? a->add : a->drop;

    if (a->dir == NULL) {
        return cli_usage(command, "--dir is missing: give the directory for the certificates");
    }
    if (a->days == 0 || a->days > AUTHORITY_DAYS) {
        return cli_usage(command, "--days: allowed is 1 to %d", AUTHORITY_DAYS);
    }
    if (step != NULL && holder_of(step) == HOLDERS) {
        return cli_usage(command, "there is no authority for \"%s\", only for nodes and for clients", step);
    }
    if (step != NULL && ((a->add != NULL && a->drop != NULL) || a->renew || a->nodes.count + a->clients.count > 0)) {
        return cli_usage(command, "one step at a time: all machines must have the files of one before the next");
    }
    for (size_t i = 0; i < a->nodes.count; i++) {
        const char *text = a->nodes.items[i];
        size_t digits = strspn(text, "0123456789");
        if (digits == 0 || digits > 10 || text[0] == '0' || text[digits] != '=' ||
            !consists_of(text + digits + 1, NAME_CHARACTERS ",:*")) {
            return cli_usage(command, "--node: \"%s\" is not like 1=node1.example.org,10.0.0.1", text);
        }
    }
    for (size_t i = 0; i < a->clients.count; i++) {
        if (!consists_of(a->clients.items[i], NAME_CHARACTERS "@") || strlen(a->clients.items[i]) > CLIENT_NAME_MAX) {
            return cli_usage(command, "--client: a name has up to %d letters, digits and . _ - @", CLIENT_NAME_MAX);
        }
    }
    return EXIT_OK;
}

/* "a:1,a:2,[::1]:3" becomes "a,::1,". */
static const char *hosts_of(const char *addresses, char out[HOSTS_SIZE])
{
    strcpy(out, ",");
    while (*addresses != '\0') {
        size_t size = strcspn(addresses, ",");
        const char *port = memrchr(addresses, ':', size);
        int bracket = addresses[0] == '[';
        char host[HOSTS_SIZE];
        snprintf(host, sizeof host, ",%.*s,", port != NULL ? (int)(port - addresses) - 2 * bracket : 0, addresses + bracket);
        if (strstr(out, host) == NULL && strlen(out) + strlen(host) < HOSTS_SIZE) {
            strcat(out, host + 1);
        }
        addresses += size + (addresses[size] == ',');
    }
    return out + 1;
}

/* @cluster may be NULL. */
static bool make(struct authorities *all, const struct cert_args *a, const struct cairn_client_list *cluster)
{
    bool ok = authorities_open(all, a->dir) && (a->add == NULL || authority_add(all, holder_of(a->add))) &&
              (a->drop == NULL || authority_drop_old(all, holder_of(a->drop)));
    char hosts[HOSTS_SIZE];
    char id[16];

    for (size_t i = 0; ok && cluster != NULL && i < cluster->count; i++) {
        snprintf(id, sizeof id, "%u", cluster->nodes[i].node);
        ok = authority_issue(all, HOLDER_NODE, id, hosts_of(cluster->nodes[i].addresses, hosts), true, a->days,
                             a->renew);
    }
    for (size_t i = 0; ok && i < a->nodes.count; i++) {
        int digits = snprintf(id, sizeof id, "%.*s", (int)strcspn(a->nodes.items[i], "="), a->nodes.items[i]);
        ok = authority_issue(all, HOLDER_NODE, id, a->nodes.items[i] + digits + 1, false, a->days, a->renew);
    }
    for (size_t i = 0; ok && i < a->clients.count; i++) {
        ok = authority_issue(all, HOLDER_CLIENT, a->clients.items[i], NULL, false, a->days, a->renew);
    }
    return ok && authorities_spread(all);
}

static void tell(const struct cli *cli, const struct authorities *all)
{
    if (cli->json) {
        json_print(json_pack("{s:O}", "written", all->written));
        return;
    }
    for (size_t i = 0; i < json_array_size(all->written); i++) {
        printf("Wrote %s\n", json_string_value(json_array_get(all->written, i)));
    }
    if (json_array_size(all->written) == 0) {
        printf("All certificates exist. To replace them, use --renew.\n");
    } else {
        printf("\nCopy the files of each node-ID to that node's tls.dir, and those of each client-NAME to that client.\n"
               "Clients need nodes-ca.crt to trust the nodes. The two files *-ca.key stay here; keep them secret.\n");
    }
}

static int run_cert(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct cairn_client_list *cluster = NULL;
    struct cert_args a = {.days = 365};
    struct cairn_error error;
    struct authorities all;
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &a, &operands);

    if (rv >= 0) {
        return rv;
    }
    rv = check_args(command, &a);
    if (rv == EXIT_OK && a.nodes.count + a.clients.count == 0 && a.add == NULL && a.drop == NULL) {
        rv = cli_open(cli);
        if (rv == EXIT_OK && cairn_admin_list_clients(cli->client, 0, cli_left_ms(cli), &cluster, &error) != 0) {
            rv = cli_fail(&error);
            if (a.renew && (error.code == ERR_TIMEOUT || error.code == ERR_TLS)) {
                (void)fputs("If the certificates have expired, run this on a node's machine with --bootstrap "
                            "unix:DATA_DIR/admin.sock, or name the nodes with --node ID=HOST,HOST.\n",
                            stderr);
            }
        }
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    rv = make(&all, &a, cluster) ? EXIT_OK : EXIT_FAILED;
    if (rv == EXIT_OK) {
        tell(cli, &all);
    }
    authorities_close(&all);
    cairn_client_list_free(cluster);
    return rv;
}

const struct command command_cluster_cert = {
    .name = "cluster cert",
    .summary = "Create private CAs, and certificates for nodes and clients",
    .examples = "  cairn cluster cert --dir certs\n"
                "  cairn cluster cert --dir certs --node 4=node4.example.org,10.0.0.4\n"
                "  cairn cluster cert --dir certs --client billing\n"
                "  cairn cluster cert --dir certs --renew\n",
    .notes = "Without --node and --client, it asks the cluster for its nodes and their addresses, and --renew "
             "keeps the other names of their old certificates. With --node, a certificate has exactly the given names. "
             "It only writes files; you copy them. Rotating a CA takes three steps; copy the files to all machines "
             "after each: --add-authority, --renew, --drop-authority.",
    .args = cert_table,
    .run = run_cert,
};
