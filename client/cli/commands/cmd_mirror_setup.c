/* cairn mirror create, add and alter. Each first has a node look at the source. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/apply/config_loss.h"
#include "client/cli/cluster/rule_change.h"
#include "client/cli/commands/commands.h"
#include "client/cli/mirror/schemas.h"
#include "client/cli/mirror/setup.h"
#include "client/cli/schemas/registry.h"
#include "proto/native/merge.h"

#define POLL_US 100000

#define RATE_ARG                                                                                                       \
    {"rate", 0, ARG_SIZE, AT(rate), "SIZE", "read at most this many bytes per second from the source; 0: no limit"}

static const struct arg create_table[] = {
    FROM_ARG,
    FILE_ARG,
    TOPICS_ARG("the topics whose whole name matches, now or later (all)"),
    EXCLUDE_ARG,
    REGISTRY_ARG,
    {"no-registry", 0, ARG_FLAG, AT(no_registry), NULL, "do not copy the schemas of a Cairn source"},
    REPLICATION_ARG,
    ACLS_ARG,
    {"no-acls", 0, ARG_FLAG, AT(no_acls), NULL, "do not copy the ACLs of a Cairn source"},
    SYNC_ARGS,
    RATE_ARG,
    {0},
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
    {"no-acls", 0, ARG_FLAG, AT(no_acls), NULL, "stop copying ACLs; those that were copied stay"},
    SYNC_ARGS,
    {"no-quotas", 0, ARG_FLAG, AT(no_quotas), NULL, "stop copying quotas"},
    {"no-registry", 0, ARG_FLAG, AT(no_registry), NULL, "stop copying schemas"},
    {"copy-configs", 0, ARG_LIST, AT(copied_configs), "KEY[,..]", "copy these configs again, after --local-configs",
     ARG_DANGEROUS},
    {"yes", 'y', ARG_FLAG, AT(yes), NULL, "do not ask before a change that can delete records"},
    RATE_ARG,
    {0},
};

static bool changes_sync(const MirrorChange *r)
{
    return r->sync_acls || r->has_sync_quotas ||
           r->n_groups + r->n_excluded_groups + r->n_local_configs + r->n_copied_configs > 0;
}

static const char *plural(unsigned long long n)
{
    return n == 1 ? "" : "s";
}

/* A mirror that is promoted as a whole copies no schemas. */
static int leaves_schemas_to_nodes(struct setup *s, bool *leaves)
{
    Cairn__Native__DescribeMirrorsResponse *all = NULL;
    int rv = schemas_find_shared_version(s->cli, s->schemas, leaves);

    if (rv == EXIT_OK && *leaves && mirror_action_of(s->request) != MIRROR_CREATE) {
        rv = mirrors_describe(s->cli, s->request->name, &all);
        *leaves = rv == EXIT_OK && mirror_promotion_of(all->mirrors[0]->promotion) != PROMOTION_DONE;
    }
    message_free(all);
    return rv;
}

/* Before the records, which a consumer could not decode without them. */
static int import_schemas(struct setup *s)
{
    struct registry_import result = {0};
    int rv = setup_download_schemas(s);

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
        return mirrors_fail("%zu of the source's schemas and settings could not be imported, so the mirror was not %s",
                            result.n_refused, mirror_action_of(s->request) == MIRROR_CREATE ? "created" : "changed");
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
    bool waits = s->seen != NULL && s->seen->n_topics > 0 && !setup_has_errors(s->seen);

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
    bool incomplete = seen != NULL && setup_has_errors(seen);

    /* The command has succeeded, and the mirror keeps trying whatever it cannot copy yet. */
    for (size_t i = 0; seen != NULL && i < seen->n_notes; i++) {
        if (seen->notes[i]->severity > CAIRN_SEVERITY_WARNING) {
            seen->notes[i]->severity = CAIRN_SEVERITY_WARNING;
        }
    }
    if (s->cli->json) {
        json_t *document = json_pack("{s:s, s:b, s:o}", "mirror", name, creates ? "created" : "updated", true,
                                     "schemas", setup_known_json(s->schemas != NULL ? (int64_t)s->n_schemas : -1));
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
        printf("It adds %zu topic%s with %llu partition%s. To follow its progress: cairn mirror describe %s --watch\n",
               seen->n_topics, plural(seen->n_topics), setup_partition_count(seen), plural(setup_partition_count(seen)),
               name);
    }
}

/* From Cairn, ACLs and schemas are copied unless an option says otherwise. */
static int add_defaults(struct setup *s)
{
    MirrorChange *r = s->request;
    int rv = EXIT_OK;

    if (!r->has_sync_acls && !r->has_copy_acls) {
        r->has_sync_acls = true;
        r->sync_acls = true;
    }
    if (r->registry == NULL) {
        rv = schemas_set_named_registry(&s->connection, s->seen, r);
    }
    if (rv == EXIT_OK && r->registry == NULL) {
        (void)fprintf(stderr,
                      "warning: schemas are not copied, because the source names no HTTP port that this cluster can "
                      "use safely. If it has schemas, run \"cairn mirror alter %s --registry URL\"\n",
                      escaped(r->name));
    }
    return rv;
}

static bool share_a_url(const char *urls, const char *others)
{
    for (const char *a = urls; *a != '\0'; a += strcspn(a, ","), a += strspn(a, ",")) {
        size_t length = strcspn(a, ",");
        for (const char *b = others; *b != '\0'; b += strcspn(b, ","), b += strspn(b, ",")) {
            if (strcspn(b, ",") == length && strncmp(a, b, length) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* The registry that the source has named takes the same login, so a new password must reach it too. */
static int renew_registry_login(struct setup *s)
{
    Cairn__Native__DescribeMirrorsResponse *all = NULL;
    int rv = mirrors_describe(s->cli, s->request->name, &all);

    if (rv == EXIT_OK && share_a_url(all->mirrors[0]->registry, s->seen->registry)) {
        rv = schemas_set_named_registry(&s->connection, s->seen, s->request);
    }
    message_free(all);
    return rv;
}

static int change(struct setup *s, bool creates)
{
    MirrorChange *r = s->request;
    int rv = EXIT_OK;

    if (r->source != NULL || r->n_topics > 0) { /* the other settings can be changed while the source is down */
        rv = setup_look_at_source(s);
    }
    if (rv == EXIT_OK && r->source != NULL) {
        rv = connection_add_brokers(&s->connection, s->seen);
    }
    if (rv == EXIT_OK && creates) {
        r->source_cluster = strdup(s->seen->source_cluster);
        rv = r->source_cluster != NULL ? EXIT_OK : EXIT_FAILED;
    }
    if (rv == EXIT_OK && creates && s->seen->source_is_cairn) {
        rv = add_defaults(s);
    }
    if (rv == EXIT_OK && !creates && s->args.connection.file != NULL && r->registry == NULL) {
        rv = renew_registry_login(s);
    }
    if (rv == EXIT_OK) {
        rv = import_schemas(s);
    }
    if (rv == EXIT_OK) {
        rv = mirrors_change(s->cli, r, NULL);
    }
    if (rv == EXIT_OK) {
        await_topics(s);
        print_result(s, creates);
    }
    if (rv == EXIT_OK && (s->args.acls || s->args.sync_acls)) { /* a default source may have none */
        rules_ask_and_warn(s->cli);
    }
    return rv;
}

static bool changes_something(const struct setup *s)
{
    const MirrorChange *r = s->request;

    return r->source != NULL || r->n_topics + r->n_excluded > 0 || r->has_rate_limit || r->has_copy_acls ||
           r->has_role_acls || r->replication != 0 || r->registry != NULL || changes_sync(r);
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
    json_t *losses = command == &command_mirror_alter
                         ? config_loss_of_mirror(&s.args.copied_configs, &s.args.local_configs)
                         : json_array();
    rv = config_loss_confirm(cli, s.args.yes, losses);
    config_loss_warn(losses);
    json_decref(losses);
    if (rv != EXIT_OK) {
        return rv;
    }
    rv = setup_prepare(&s, name, creates);
    if (rv == EXIT_OK) {
        rv = changes_something(&s) ? change(&s, creates) : cli_usage(command, "no option says what to change");
    }
    setup_close(&s);
    return rv;
}

const struct command command_mirror_create = {
    .name = "mirror create",
    .summary = "Copy topics and group offsets from a Kafka or Cairn cluster, with the same offsets",
    .operands = "NAME",
    .examples = "  cairn mirror create old --from kafka1:9092 --topics 'orders.*'\n"
                "  cairn mirror create old --source-config client.properties --registry http://registry:8081\n",
    .notes = "The topics serve consumers, and refuse producers until they are promoted. A topic whose name exists here "
             "is reported and not copied. The nodes keep the password and the client's key in their data directories, "
             "so the file is not needed afterwards. From a Cairn source, ACLs and schemas are copied by default.",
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

const struct command command_mirror_alter = {
    .name = "mirror alter",
    .summary = "Change a mirror's connection, credentials or rate limit, or what it copies",
    .operands = "NAME",
    .examples = "  cairn mirror alter old --rate 50MB\n"
                "  cairn mirror alter old --source-config client.properties\n"
                "  cairn mirror alter old --registry http://registry:8081\n"
                "  cairn mirror alter old --local-configs retention.ms,deletion.protection\n",
    .notes = "--source-config replaces all settings for TLS and SASL; --from alone changes only the addresses. A new "
             "connection is tried before it is stored, and must lead to the same cluster. --groups replaces the "
             "mirror's patterns for groups and its exclusions; --exclude-groups and --local-configs add to theirs.",
    .args = update_table,
    .run = run_change,
};
