#include "client/cli/mirror/setup.h"

#include <stdlib.h>

#include "client/cli/mirror/schemas.h"
#include "proto/native/merge.h"

void setup_close(struct setup *s)
{
    if (s->request != NULL) {
        s->request->source = NULL;
        s->request->secrets = NULL;
    }
    message_free(s->request);
    message_free(s->seen);
    message_free(s->status);
    connection_close(&s->connection);
    free(s->schemas);
}

/* A new file without addresses keeps those that the mirror has. */
static int keep_addresses(struct setup *s)
{
    Cairn__Native__DescribeMirrorsResponse *all;
    int rv = mirrors_describe(s->cli, s->request->name, &all);

    if (rv == EXIT_OK) {
        s->connection.source->bootstrap = all->mirrors[0]->source;
        s->connection.source->n_bootstrap = all->mirrors[0]->n_source;
        all->mirrors[0]->source = NULL;
        all->mirrors[0]->n_source = 0;
        message_free(all);
    }
    return rv;
}

static int set_source(struct setup *s, bool creates)
{
    const struct connection_args *given = &s->args.connection;
    bool has_addresses = s->connection.source->n_bootstrap > 0;

    if (creates && !has_addresses) {
        return cli_usage(s->cli->command,
                         "which source? Give --from HOST:PORT, or --source-config with bootstrap.servers");
    }
    if (given->from == NULL && given->file == NULL) {
        return EXIT_OK;
    }
    s->request->source = s->connection.source;
    s->request->secrets = s->connection.secrets;
    s->request->only_addresses = !creates && given->file == NULL;
    return has_addresses ? EXIT_OK : keep_addresses(s);
}

static int prepare_sync(struct setup *s)
{
    const struct command *command = s->cli->command;
    const struct setup_args *a = &s->args;
    MirrorChange *r = s->request;
    const struct {
        const struct arg_list *values;
        char ***items;
        size_t *n;
    } lists[] = {{&a->groups, &r->groups, &r->n_groups},
                 {&a->excluded_groups, &r->excluded_groups, &r->n_excluded_groups},
                 {&a->local_configs, &r->local_configs, &r->n_local_configs},
                 {&a->copied_configs, &r->copied_configs, &r->n_copied_configs}};
    int rv = EXIT_OK;

    if ((a->sync_acls && a->no_acls) || (a->sync_quotas && a->no_quotas) ||
        (a->no_registry && s->connection.registry.url != NULL)) {
        return cli_usage(command, "one option asks to copy what another asks not to copy");
    }
    r->has_sync_acls = a->sync_acls || a->no_acls;
    r->sync_acls = a->sync_acls;
    r->has_role_acls = a->role_acls || a->no_acls;
    r->role_acls = a->role_acls;
    r->has_sync_quotas = a->sync_quotas || a->no_quotas;
    r->sync_quotas = a->sync_quotas;
    for (size_t i = 0; i < sizeof lists / sizeof lists[0] && rv == EXIT_OK; i++) {
        rv = mirrors_patterns(command, lists[i].values, lists[i].items, lists[i].n);
    }
    if (rv == EXIT_OK && (a->no_registry || s->connection.registry.url != NULL)) {
        rv = schemas_set_registry(&s->connection.registry, r);
    }
    return rv;
}

int setup_prepare(struct setup *s, const char *name, bool creates)
{
    const struct command *command = s->cli->command;
    struct setup_args *a = &s->args;
    MirrorChange *r;
    int rv;

    if (a->acls && a->no_acls) {
        return cli_usage(command, "--acls and --no-acls contradict each other");
    }
    if (creates && a->topics.count == 0) {
        a->topics.items[a->topics.count++] = ".*";
    }
    r = s->request = mirrors_request(name, creates ? MIRROR_CREATE : MIRROR_UPDATE);
    if (r == NULL) {
        return EXIT_FAILED;
    }
    r->has_rate_limit = a->rate != RATE_NOT_GIVEN;
    r->rate_limit = r->has_rate_limit ? a->rate : 0;
    r->has_copy_acls = a->acls || a->no_acls;
    r->copy_acls = a->acls;
    r->replication = a->replication;
    rv = mirrors_patterns(command, &a->topics, &r->topics, &r->n_topics);
    if (rv == EXIT_OK) {
        rv = mirrors_patterns(command, &a->excluded, &r->excluded, &r->n_excluded);
    }
    if (rv == EXIT_OK) {
        rv = connection_read(command, &a->connection, &s->connection);
    }
    if (rv == EXIT_OK) {
        rv = prepare_sync(s);
    }
    return rv == EXIT_OK ? set_source(s, creates) : rv;
}

int setup_look_at_source(struct setup *s)
{
    struct cli *cli = s->cli;
    struct cairn_cluster_status *status;
    struct cairn_error error;

    /* A cluster that does not answer must not get the long time limit. */
    cli_answered(cli);
    if (cairn_admin_cluster_status(cli->client, cli->timeout_ms, &status, &error) != 0) {
        return cli_fail(&error);
    }
    cairn_cluster_status_free(status);
    cli_limit(0);
    if (admin_check_mirror(cli->client, s->request, cli->timeout_given ? cli->timeout_ms : CHECK_TIMEOUT_MS,
                           cli->command->name, &s->seen, &error) != 0) {
        return cli_fail(&error);
    }
    return EXIT_OK;
}

int setup_download_schemas(struct setup *s)
{
    if (s->connection.registry.url == NULL) {
        return EXIT_OK;
    }
    (void)schemas_warn_of_own_registry(s->cli, &s->connection.registry);
    return schemas_download(s->cli, &s->connection.registry, &s->schemas, &s->n_schemas);
}

unsigned long long setup_partition_count(const Cairn__Native__CheckMirrorResponse *seen)
{
    unsigned long long n = 0;

    for (size_t i = 0; i < seen->n_topics; i++) {
        n += seen->topics[i]->partitions;
    }
    return n;
}

bool setup_has_errors(const Cairn__Native__CheckMirrorResponse *seen)
{
    for (size_t i = 0; i < seen->n_notes; i++) {
        if (seen->notes[i]->severity >= CAIRN_SEVERITY_ERROR) {
            return true;
        }
    }
    return false;
}

json_t *setup_known_json(int64_t n)
{
    return n < 0 ? json_null() : json_integer(n);
}
