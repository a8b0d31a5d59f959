/* Quotas: how much a client may use of each node. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "proto/auth/access.h"
#include "proto/base/units.h"

struct quota_args {
    struct cairn_quota who;
    const char *values[QUOTA_KIND_END];
};

#define VALUE(kind) offsetof(struct quota_args, values[kind])

/* It begins with the kinds of quotas, in their order. */
static const struct arg set_table[] = {
    {"produce", 0, ARG_TEXT, VALUE(QUOTA_PRODUCE), "BYTES", "produce rate in bytes per second: 500k, 10M"},
    {"consume", 0, ARG_TEXT, VALUE(QUOTA_FETCH), "BYTES", "consume rate in bytes per second"},
    {"partitions", 0, ARG_TEXT, VALUE(QUOTA_PARTITIONS), "N", "partitions created or deleted per second"},
    {"new-connections", 0, ARG_TEXT, VALUE(QUOTA_CONNECTION_RATE), "N", "new connections per second"},
    {"connections", 0, ARG_TEXT, VALUE(QUOTA_CONNECTIONS), "N", "concurrent connections"},
    {"user", 'u', ARG_TEXT, offsetof(struct quota_args, who.user), "NAME", "for all connections of this user together"},
    {"client", 0, ARG_TEXT, offsetof(struct quota_args, who.client), "ID",
     "for this client id; may be combined with --user"},
    {"address", 0, ARG_TEXT, offsetof(struct quota_args, who.address), "IP", "for the clients at this address"},
    {0},
};

static const char *stored(const char *name)
{
    return strcmp(name, "*") == 0 ? CAIRN_QUOTA_DEFAULT : name;
}

static const char *shown(const char *name)
{
    return strcmp(name, CAIRN_QUOTA_DEFAULT) == 0 ? "*" : name;
}

/* @only NULL: of all clients. */
static int print_quotas(struct cli *cli, const struct cairn_quota *only)
{
    static const char *const titles[] = {"USER", "CLIENT", "ADDRESS", "QUOTA", "VALUE", NULL};
    struct cairn_access *all;
    struct cairn_error error;
    struct table *table;
    json_t *list;

    if (cairn_admin_list_access(cli->client, CAIRN_ACCESS_QUOTAS, cli_left_ms(cli), &all, &error) != 0) {
        return cli_fail(&error);
    }
    table = table_new(titles, "llllr");
    list = json_array();
    for (size_t i = 0; i < all->quota_count; i++) {
        const struct cairn_quota *q = &all->quotas[i];
        uint32_t kind = access_number_of(quota_kind_name, q->kind);
        const char *name = kind != QUOTA_NONE ? set_table[kind - 1].name : q->kind;
        char value[HUMAN_SIZE];
        json_t *one;
        if (only != NULL && (strcmp(q->user, only->user) != 0 || strcmp(q->client, only->client) != 0 ||
                             strcmp(q->address, only->address) != 0)) {
            continue;
        }
        snprintf(value, sizeof value, "%.15g%s", q->value,
                 kind == QUOTA_CONNECTIONS ? ""
                 : kind <= QUOTA_FETCH     ? " B/s"
                                           : "/s");
        table_add(table, shown(q->user), shown(q->client), shown(q->address), name, value);
        one = json_pack("{s:s, s:f}", "quota", name, "value", q->value);
        json_text_set(one, "user", shown(q->user));
        json_text_set(one, "client", shown(q->client));
        json_text_set(one, "address", shown(q->address));
        json_array_append_new(list, one);
    }
    if (cli->json) {
        json_print(json_pack("{s:O}", "quotas", list));
    } else {
        table_print(table, cli);
    }
    table_free(table);
    json_decref(list);
    cairn_access_free(all);
    return EXIT_OK;
}

/* A size, or any other number, such as .5 or 1e3, with k, M or G for powers of 1024. */
static bool parse_value(const char *text, double *value)
{
    static const char units[] = "kMG";
    const char *unit;
    uint64_t size;
    char *end;

    if (units_size(text, &size)) {
        *value = (double)size;
        return size > 0;
    }
    *value = strtod(text, &end);
    unit = *end != '\0' ? strchr(units, *end) : NULL;
    if (unit != NULL) {
        *value *= 1 << 10 * (unit - units + 1);
    }
    return *value > 0 && end[unit != NULL] == '\0' && text + strspn(text, "0123456789.eE+-") == end;
}

static int run_set(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct quota_args a = {.who = {.user = "", .client = "", .address = ""}};
    struct cairn_quota removed[QUOTA_KIND_END];
    struct cairn_quota added[QUOTA_KIND_END];
    struct cairn_access remove = {.quotas = removed};
    struct cairn_access put = {.quotas = added};
    struct cairn_error error;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);

    if (rv >= 0) {
        return rv;
    }
    a.who = (struct cairn_quota){
        .user = stored(a.who.user), .client = stored(a.who.client), .address = stored(a.who.address)};
    for (uint32_t kind = QUOTA_PRODUCE; kind < QUOTA_KIND_END; kind++) {
        a.who.kind = quota_kind_name(kind);
        if (a.values[kind] == NULL) {
            continue;
        }
        if (strcmp(a.values[kind], "none") == 0) {
            removed[remove.quota_count++] = a.who;
        } else if (parse_value(a.values[kind], &a.who.value)) {
            added[put.quota_count++] = a.who;
        } else {
            return cli_usage(command, "--%s: \"%s\" is neither a number above 0 nor the word none",
                             set_table[kind - 1].name, a.values[kind]);
        }
    }
    if (remove.quota_count + put.quota_count == 0 || (a.who.user[0] | a.who.client[0] | a.who.address[0]) == '\0') {
        return cli_usage(command,
                         "give a user, client id or address and a limit, such as --user billing --produce 10M");
    }
    if (cairn_admin_change_access(cli->client, &remove, &put, cli_left_ms(cli), NULL, &error) != 0) {
        return cli_fail(&error);
    }
    return print_quotas(cli, &a.who);
}

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);
    return rv >= 0 ? rv : print_quotas(cli, NULL);
}

const struct command command_quota_alter = {
    .name = "quota alter",
    .summary = "Set per-node quotas for a user, a client id or an address",
    .examples = "  cairn quota alter --user billing --produce 10M --consume 20M\n"
                "  cairn quota alter --address '*' --connections 500\n"
                "  cairn quota alter --user billing --produce none\n",
    .notes = "The name * sets the default for those without a quota of their own. The value none removes a quota.",
    .args = set_table,
    .run = run_set,
};

const struct command command_quota_list = {
    .name = "quota list",
    .summary = "List the quotas",
    .examples = "  cairn quota list\n",
    .run = run_list,
};
