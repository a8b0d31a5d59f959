/* cairn mirror check, create, add and update. Each first has a node look at the source. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/cluster/survey.h"
#include "client/cli/commands/commands.h"
#include "client/cli/mirror/mirrors.h"
#include "client/cli/mirror/schemas.h"
#include "client/cli/schemas/registry.h"
#include "proto/native/merge.h"

#define CHECK_TIMEOUT_MS 120000 /* without --timeout: a large source needs many requests */
#define POLL_US 100000
#define RATE_NOT_GIVEN UINT64_MAX

struct setup_args {
    struct connection_args connection;
    struct arg_list topics;
    struct arg_list excluded;
    uint64_t rate;
    uint32_t replication;
    bool acls;
    bool no_acls;
    bool sync_acls;
    bool sync_quotas;
    bool no_quotas;
    bool no_registry;
    struct arg_list groups;
    struct arg_list excluded_groups;
    struct arg_list local_configs;
    struct arg_list copied_configs;
};

#define AT(field) offsetof(struct setup_args, field)
#define FROM_ARG {"from", 0, ARG_TEXT, AT(connection.from), "HOST:PORT[,..]", "Kafka listeners of the source cluster"}
#define FILE_ARG                                                                                                       \
    {"source-config", 0,                                                                                               \
     ARG_TEXT,        AT(connection.file),                                                                             \
     "FILE",          "a Kafka client's .properties file for the source: addresses, TLS, SASL and schema registry"}
#define TOPICS_ARG(help) {"topics", 0, ARG_LIST, AT(topics), "REGEX[,..]", help}
#define EXCLUDE_ARG {"exclude", 0, ARG_LIST, AT(excluded), "REGEX[,..]", "add no topic whose whole name matches"}
#define REGISTRY_ARG                                                                                                   \
    {"registry", 0,                                                                                                    \
     ARG_TEXT,   AT(connection.registry),                                                                              \
     "URL",      "the source's schema registry, whose schemas are copied with their ids"}
#define REPLICATION_ARG                                                                                                \
    {"replication", 'r', ARG_U32, AT(replication), "N", "replicas of new topics (the cluster's default)"}
#define ACLS_ARG {"acls", 0, ARG_FLAG, AT(acls), NULL, "copy the source's ACLs, once"}
/* clang-format off */
#define SYNC_ARGS                                                                                                      \
    {"sync-acls", 0, ARG_FLAG, AT(sync_acls), NULL, "copy the source's ACLs continuously, including removals"},        \
    {"sync-quotas", 0, ARG_FLAG, AT(sync_quotas), NULL, "copy the source's quotas continuously, including removals"},  \
    {"groups", 0, ARG_LIST, AT(groups), "REGEX[,..]", "copy only the groups whose whole name matches (all)"},          \
    {"exclude-groups", 0, ARG_LIST, AT(excluded_groups), "REGEX[,..]", "copy no group whose whole name matches"},      \
    {"local-configs", 0, ARG_LIST, AT(local_configs), "KEY[,..]",                                                      \
     "topic and group configs that you set here, and that the mirror does not overwrite"}
/* clang-format on */
#define RATE_ARG                                                                                                       \
    {"rate", 0, ARG_SIZE, AT(rate), "SIZE", "read at most this many bytes per second from the source; 0: no limit"}

static const struct arg create_table[] = {
    FROM_ARG,    FILE_ARG,     TOPICS_ARG("the topics whose whole name matches, now or later (all)"),
    EXCLUDE_ARG, REGISTRY_ARG, REPLICATION_ARG,
    ACLS_ARG,    SYNC_ARGS,    RATE_ARG,
    {0},
};

static const struct arg check_table[] = {
    FROM_ARG,    FILE_ARG,     TOPICS_ARG("the topics whose whole name matches (all)"),
    EXCLUDE_ARG, REGISTRY_ARG, REPLICATION_ARG,
    ACLS_ARG,    SYNC_ARGS,    {0},
};

static const struct arg add_table[] = {
    TOPICS_ARG("also mirror the topics whose whole name matches"),
    EXCLUDE_ARG,
    {0},
};

static const struct arg update_table[] = {
    FROM_ARG,
    FILE_ARG,
    EXCLUDE_ARG,
    REGISTRY_ARG,
    REPLICATION_ARG,
    ACLS_ARG,
    {"no-acls", 0, ARG_FLAG, AT(no_acls), NULL, "stop copying and comparing ACLs; those that were copied stay"},
    SYNC_ARGS,
    {"no-quotas", 0, ARG_FLAG, AT(no_quotas), NULL, "stop copying quotas"},
    {"no-registry", 0, ARG_FLAG, AT(no_registry), NULL, "stop copying schemas"},
    {"copy-configs", 0, ARG_LIST, AT(copied_configs), "KEY[,..]", "copy these configs again, after --local-configs"},
    RATE_ARG,
    {0},
};

struct setup {
    struct cli *cli;
    struct setup_args args;
    struct connection connection;
    MirrorChange *request;                    /* borrows from @connection */
    Cairn__Native__CheckMirrorResponse *seen; /* NULL: the source was not asked */
    char *schemas;                            /* NULL: no registry is named */
    size_t n_schemas;
    Cairn__Native__DescribeMirrorsResponse *status; /* of the mirror that is checked; NULL: it is only planned */
    bool schemas_follow;                            /* the nodes import them, and this command has not */
};

static void setup_close(struct setup *s)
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

static bool changes_sync(const MirrorChange *r)
{
    return r->sync_acls || r->has_sync_quotas ||
           r->n_groups + r->n_excluded_groups + r->n_local_configs + r->n_copied_configs > 0;
}

/* Makes the request from the options. */
static int prepare(struct setup *s, const char *name, bool creates)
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
    r = s->request = mirrors_request(name, creates ? "create" : "update");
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

static int look_at_source(struct setup *s)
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

static int download_schemas(struct setup *s)
{
    if (s->connection.registry.url == NULL) {
        return EXIT_OK;
    }
    return schemas_download(s->cli, &s->connection.registry, &s->schemas, &s->n_schemas);
}

static unsigned long long partition_count(const Cairn__Native__CheckMirrorResponse *seen)
{
    unsigned long long n = 0;

    for (size_t i = 0; i < seen->n_topics; i++) {
        n += seen->topics[i]->partitions;
    }
    return n;
}

static bool has_errors(const Cairn__Native__CheckMirrorResponse *seen)
{
    for (size_t i = 0; i < seen->n_notes; i++) {
        if (seen->notes[i]->severity >= CAIRN_SEVERITY_ERROR) {
            return true;
        }
    }
    return false;
}

static const char *plural(unsigned long long n)
{
    return n == 1 ? "" : "s";
}

/* ---- check ---- */

static bool add_note(struct setup *s, enum cairn_severity severity, const char *code, const char *text)
{
    Cairn__Native__MirrorNote *note = message_add(s->seen, "notes");

    if (note == NULL) {
        return false;
    }
    note->severity = severity;
    note->partition = -1;
    note->code = strdup(code);
    note->text = strdup(text);
    return note->code != NULL && note->text != NULL;
}

static int64_t bytes_needed(const struct setup *s)
{
    return s->seen->bytes < 0 ? -1 : s->seen->bytes * s->seen->replication;
}

/* *@bytes is -1 if a node does not answer. */
static int ask_free_space(struct cli *cli, int64_t *bytes)
{
    struct cairn_survey *survey;
    int rv = survey_ask(cli, 0, &survey);

    if (rv != EXIT_OK) {
        return rv;
    }
    *bytes = 0;
    for (size_t i = 0; i < survey->node_count && *bytes >= 0; i++) {
        const struct cairn_survey_node *n = &survey->nodes[i];
        if (!n->answered) {
            *bytes = -1;
        } else if (!n->leaving && n->log_bytes_max > n->log_bytes) {
            *bytes += (int64_t)(n->log_bytes_max - n->log_bytes);
        }
    }
    cairn_survey_free(survey);
    return EXIT_OK;
}

static bool add_own_notes(struct setup *s, int64_t free_bytes)
{
    bool planned = strcmp(s->request->action, "create") == 0;
    bool ok = add_note(s, CAIRN_SEVERITY_NOTE, "users_not_copied",
                       "Users and passwords are not copied: create them here before clients move") &&
              add_note(s, CAIRN_SEVERITY_NOTE, "transactions_not_copied",
                       "Transactional ids are not copied: restart transactional producers when they move");

    if (ok && planned && !s->args.acls && !s->args.sync_acls) {
        ok = add_note(s, CAIRN_SEVERITY_NOTE, "acls_not_copied", "ACLs are copied only with --acls or --sync-acls");
    }
    if (ok && planned && !s->args.sync_quotas) {
        ok = add_note(s, CAIRN_SEVERITY_NOTE, "quotas_not_copied", "Quotas are copied only with --sync-quotas");
    }
    if (ok && planned && s->schemas == NULL) {
        ok = add_note(s, CAIRN_SEVERITY_NOTE, "schemas_not_copied", "Schemas are copied only with --registry URL");
    }
    if (ok && free_bytes >= 0 && bytes_needed(s) > free_bytes) {
        ok = add_note(s, CAIRN_SEVERITY_ERROR, "not_enough_space",
                      "The topics do not fit into this cluster: add disk space or nodes, or mirror fewer topics");
    }
    return ok;
}

static json_t *known_json(int64_t n)
{
    return n < 0 ? json_null() : json_integer(n);
}

static const char *known_bytes(int64_t n, char out[HUMAN_SIZE])
{
    return n < 0 ? "an unknown size" : human_bytes((double)n, out);
}

static int print_check(const struct setup *s, int64_t free_bytes)
{
    const Cairn__Native__CheckMirrorResponse *seen = s->seen;
    char sizes[3][HUMAN_SIZE];
    const MirrorReadiness *report = s->status != NULL ? s->status->mirrors[0]->readiness : NULL;
    int rv = has_errors(seen) || (report != NULL && strcmp(report->state, "blocked") == 0) ? EXIT_FAILED : EXIT_OK;

    if (s->cli->json) {
        json_t *document = message_json(seen);

        json_object_set_new(document, "readiness", readiness_json(report));
        json_object_set_new(document, "disk_bytes_needed", known_json(bytes_needed(s)));
        json_object_set_new(document, "disk_bytes_free", known_json(free_bytes));
        json_object_set_new(document, "schemas", known_json(s->schemas != NULL ? (int64_t)s->n_schemas : -1));
        json_print(document);
        return rv;
    }
    printf("Source:   cluster %s with %u broker%s and %lld group%s\n", escaped(seen->source_cluster), seen->brokers,
           plural(seen->brokers), (long long)seen->groups, plural((unsigned long long)seen->groups));
    printf("To copy:  %zu topic%s with %llu partition%s and %s\n", seen->n_topics, plural(seen->n_topics),
           partition_count(seen), plural(partition_count(seen)), known_bytes(seen->bytes, sizes[0]));
    if (s->schemas != NULL) {
        printf("Schemas:  %zu\n", s->n_schemas);
    }
    printf("Disk:     %s needed for %u replica%s; %s free\n\n", known_bytes(bytes_needed(s), sizes[1]),
           seen->replication, plural(seen->replication), known_bytes(free_bytes, sizes[2]));
    mirrors_print_notes(s->cli, stdout, seen->notes, seen->n_notes, CAIRN_SEVERITY_NOTE);
    readiness_print(s->cli, stdout, report);
    return rv;
}

static int check(struct setup *s, const char *name)
{
    uint64_t begin_ns = clock_ns();
    int64_t free_bytes = -1;
    int rv = cli_open(s->cli);

    if (rv == EXIT_OK) {
        rv = prepare(s, name != NULL ? name : "", name == NULL);
    }
    if (rv == EXIT_OK) {
        rv = look_at_source(s);
    }
    if (rv == EXIT_OK) {
        rv = download_schemas(s);
    }
    if (rv == EXIT_OK) {
        rv = ask_free_space(s->cli, &free_bytes);
    }
    if (rv == EXIT_OK && name != NULL) {
        rv = readiness_await(s->cli, name, begin_ns, &s->status);
    }
    if (rv != EXIT_OK) {
        return rv;
    }
    return add_own_notes(s, free_bytes) ? print_check(s, free_bytes) : EXIT_FAILED;
}

static int run_check(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct setup s = {.cli = cli, .args.rate = RATE_NOT_GIVEN};
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &s.args, &operands);

    if (rv >= 0) {
        return rv;
    }
    if (operands < argc - 1) {
        return cli_usage(command, "one mirror at a time");
    }
    rv = check(&s, operands < argc ? argv[operands] : NULL);
    setup_close(&s);
    return rv;
}

/* ---- create, add and update ---- */

/* A mirror that is promoted as a whole copies no schemas. */
static int leaves_schemas_to_nodes(struct setup *s, bool *leaves)
{
    Cairn__Native__DescribeMirrorsResponse *all = NULL;
    int rv = schemas_find_shared_version(s->cli, s->schemas, leaves);

    if (rv == EXIT_OK && *leaves && strcmp(s->request->action, "create") != 0) {
        rv = mirrors_describe(s->cli, s->request->name, &all);
        *leaves = rv == EXIT_OK && strcmp(all->mirrors[0]->promotion, "done") != 0;
    }
    message_free(all);
    return rv;
}

/* Before the records, which a consumer could not decode without them. */
static int import_schemas(struct setup *s)
{
    struct registry_import result = {0};
    int rv = download_schemas(s);

    if (rv != EXIT_OK || s->schemas == NULL) {
        return rv;
    }
    cli_answered(s->cli);
    rv = leaves_schemas_to_nodes(s, &s->schemas_follow);
    if (rv != EXIT_OK || s->schemas_follow) {
        return rv;
    }
    rv = registry_import(s->cli, s->schemas, &result);
    if (rv == EXIT_OK && result.n_refused > 0) {
        fprintf(stderr,
                "cairn: %zu of the source's schemas and settings could not be imported, so the mirror was not %s\n",
                result.n_refused, strcmp(s->request->action, "create") == 0 ? "created" : "changed");
        return EXIT_FAILED;
    }
    return rv;
}

/* Both lists are sorted by name. */
static bool has_topics(const MirrorStatus *mirror, const Cairn__Native__CheckMirrorResponse *seen)
{
    size_t found = 0;

    for (size_t i = 0; i < mirror->n_topics && found < seen->n_topics; i++) {
        found += strcmp(mirror->topics[i]->name, seen->topics[found]->name) == 0;
    }
    return found == seen->n_topics;
}

/* For a while, so that the next command of a script finds the topics. The mirror goes on in any case. */
static void await_topics(struct setup *s)
{
    uint64_t deadline_ns = clock_ns() + s->cli->timeout_ms * 1000000ull;
    bool waits = s->seen != NULL && s->seen->n_topics > 0 && !has_errors(s->seen);

    while (waits && clock_ns() < deadline_ns) {
        Cairn__Native__DescribeMirrorsResponse *all;

        usleep(POLL_US);
        waits = mirrors_describe(s->cli, s->request->name, &all) == EXIT_OK && !all->mirrors[0]->paused &&
                !has_topics(all->mirrors[0], s->seen);
        message_free(all);
    }
}

static void print_result(const struct setup *s, bool creates)
{
    const Cairn__Native__CheckMirrorResponse *seen = s->seen;
    const char *name = s->request->name;
    bool incomplete = seen != NULL && has_errors(seen);

    /* The command has succeeded, and the mirror keeps trying whatever it cannot copy yet. */
    for (size_t i = 0; seen != NULL && i < seen->n_notes; i++) {
        if (seen->notes[i]->severity > CAIRN_SEVERITY_WARNING) {
            seen->notes[i]->severity = CAIRN_SEVERITY_WARNING;
        }
    }
    if (s->cli->json) {
        json_t *document = json_pack("{s:s, s:b, s:o}", "mirror", name, creates ? "created" : "updated", true,
                                     "schemas", known_json(s->schemas != NULL ? (int64_t)s->n_schemas : -1));
        if (seen != NULL) {
            json_object_update_new(document, message_json(seen));
        }
        json_print(document);
        return;
    }
    if (seen != NULL) {
        mirrors_print_notes(s->cli, stderr, seen->notes, seen->n_notes, CAIRN_SEVERITY_WARNING);
    }
    if (s->schemas != NULL) {
        printf("%s %zu schema%s.\n", s->schemas_follow ? "Importing" : "Imported", s->n_schemas, plural(s->n_schemas));
    }
    printf("%s mirror %s.%s\n", creates ? "Created" : "Updated", name,
           incomplete ? " It cannot copy everything: see the warnings." : "");
    if (seen != NULL && (creates || seen->n_topics > 0)) {
        printf("It adds %zu topic%s with %llu partition%s. To follow its progress: cairn mirror status %s --watch\n",
               seen->n_topics, plural(seen->n_topics), partition_count(seen), plural(partition_count(seen)), name);
    }
}

/* Nodes of release 0.2.0 ignore the fields that they do not know. */
static int send_change(struct setup *s)
{
    Cairn__Native__ChangeMirrorResponse *response = NULL;
    int rv = mirrors_change(s->cli, s->request, &response);

    if (rv == EXIT_OK && !response->syncs && changes_sync(s->request)) {
        fprintf(stderr, "cairn: the mirror was stored without the options for groups, configs, ACLs and quotas: they "
                        "need cluster version 9\n");
        rv = EXIT_FAILED;
    } else if (rv == EXIT_OK && !response->syncs && s->schemas != NULL) {
        fprintf(stderr, "cairn: warning: later schemas are not copied; for that, repeat --registry when the cluster "
                        "has version 9\n");
    }
    message_free(response);
    return rv;
}

static int change(struct setup *s, bool creates)
{
    MirrorChange *r = s->request;
    int rv = EXIT_OK;

    if (r->source != NULL || r->n_topics > 0) { /* the other settings can be changed while the source is down */
        rv = look_at_source(s);
    }
    if (rv == EXIT_OK && creates) {
        r->source_cluster = strdup(s->seen->source_cluster);
        rv = r->source_cluster != NULL ? EXIT_OK : EXIT_FAILED;
    }
    if (rv == EXIT_OK) {
        rv = import_schemas(s);
    }
    if (rv == EXIT_OK) {
        rv = send_change(s);
    }
    if (rv == EXIT_OK) {
        await_topics(s);
        print_result(s, creates);
    }
    return rv;
}

static bool changes_something(const struct setup *s)
{
    const MirrorChange *r = s->request;

    return r->source != NULL || r->n_topics + r->n_excluded > 0 || r->has_rate_limit || r->has_copy_acls ||
           r->replication != 0 || r->registry != NULL || changes_sync(r);
}

static int run_change(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct setup s = {.cli = cli, .args.rate = RATE_NOT_GIVEN};
    bool creates = command == &command_mirror_create;
    const char *name;
    int rv = cli_begin(cli, command, argc, argv, &s.args, "mirror", &name);

    if (rv >= 0) {
        return rv;
    }
    if (command == &command_mirror_add && s.args.topics.count == 0) {
        return cli_usage(command, "which topics? --topics is missing");
    }
    rv = prepare(&s, name, creates);
    if (rv == EXIT_OK) {
        rv = changes_something(&s) ? change(&s, creates) : cli_usage(command, "no option says what to change");
    }
    setup_close(&s);
    return rv;
}

const struct command command_mirror_check = {
    .name = "mirror check",
    .summary = "List what a mirror of a Kafka or Cairn cluster would not carry over, and the disk space it needs",
    .operands = "[NAME]",
    .examples = "  cairn mirror check --from kafka1:9092\n"
                "  cairn mirror check --source-config client.properties --topics 'orders.*'\n"
                "  cairn mirror check old\n",
    .notes = "A node of this cluster connects to the source, and nothing is changed on either side. With NAME, the "
             "settings of that mirror are checked, and a new readiness report says what would stop its promotion. The "
             "command exits with 1 if it finds an error.",
    .args = check_table,
    .run = run_check,
};

const struct command command_mirror_create = {
    .name = "mirror create",
    .summary = "Copy topics and group offsets from a Kafka or Cairn cluster, with the same offsets",
    .operands = "NAME",
    .examples = "  cairn mirror create old --from kafka1:9092 --topics 'orders.*'\n"
                "  cairn mirror create old --source-config client.properties --registry http://registry:8081\n",
    .notes = "The topics serve consumers, and refuse producers until they are promoted. A topic whose name exists here "
             "is reported and not copied. The nodes keep the password and the client's key in their data directories, "
             "so the file is not needed afterwards.",
    .args = create_table,
    .run = run_change,
};

const struct command command_mirror_add = {
    .name = "mirror add",
    .summary = "Add topics to a mirror",
    .operands = "NAME",
    .examples = "  cairn mirror add old --topics 'payments,invoices.*'\n",
    .args = add_table,
    .run = run_change,
};

const struct command command_mirror_update = {
    .name = "mirror update",
    .summary = "Change a mirror's connection, credentials or rate limit, or what it copies",
    .operands = "NAME",
    .examples = "  cairn mirror update old --rate 50MB\n"
                "  cairn mirror update old --source-config client.properties\n"
                "  cairn mirror update old --registry http://registry:8081\n"
                "  cairn mirror update old --local-configs retention.ms,deletion.protection\n",
    .notes = "--source-config replaces all settings for TLS and SASL; --from alone changes only the addresses. A new "
             "connection is tried before it is stored, and must lead to the same cluster. --groups replaces the "
             "mirror's patterns for groups and its exclusions; --exclude-groups and --local-configs add to theirs.",
    .args = update_table,
    .run = run_change,
};
