/* cairn schema export and import: the records of Confluent's topic _schemas, with ids, versions and deletions. So
 * schemas can come from another registry, go to one, and be kept as a backup. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/schemas/registry.h"

#define IMPORT_MAX_BYTES (1u << 30)

/* ---- export ------------------------------------------------------------------------------------------------------ */

/* Print the rule for a subject, or for all with NULL. */
static int export_rule(struct cli *cli, const char *subject, const char *path, const char *keytype)
{
    json_t *value;
    json_t *answer;
    int rv = subject == NULL ? registry_ask(cli, "GET", NULL, true, &answer, "/%s", path)
                             : registry_ask(cli, "GET", NULL, true, &answer, "/%s/%s", path, subject);
    if (rv != EXIT_OK || answer == NULL) {
        return rv;
    }
    value = json_pack("{s:s?}", "subject", subject);
    json_object_update(value, answer);
    registry_write_record(stdout, json_pack("{s:s, s:s?, s:i}", "keytype", keytype, "subject", subject, "magic", 0), value);
    json_decref(answer);
    return EXIT_OK;
}

static int export_rules(struct cli *cli, const char *subject)
{
    int rv = export_rule(cli, subject, "config", "CONFIG");
    return rv == EXIT_OK ? export_rule(cli, subject, "mode", "MODE") : rv;
}

static int export_contexts(struct cli *cli)
{
    json_t *contexts = NULL;
    int rv = registry_ask(cli, "GET", NULL, false, &contexts, "/contexts");

    for (size_t i = 1; i < json_array_size(contexts) && rv == EXIT_OK; i++) { /* the default one comes first */
        const char *name = json_string_value(json_array_get(contexts, i));
        char prefix[REGISTRY_TARGET_MAX];
        registry_write_record(
            stdout,
            json_pack("{s:s, s:s, s:s, s:i}", "keytype", "CONTEXT", "tenant", "default", "context", name, "magic", 0),
            json_pack("{s:s, s:s}", "tenant", "default", "context", name));
        snprintf(prefix, sizeof prefix, ":%s:", name);
        rv = export_rules(cli, prefix);
    }
    json_decref(contexts);
    return rv;
}

static int export_version(struct cli *cli, const json_t *version)
{
    const char *subject = json_string_value(json_object_get(version, "subject"));
    json_t *number = json_object_get(version, "version");
    json_t *value;
    int rv = registry_ask(cli, "GET", NULL, false, &value, "/schemas/ids/%u?subject=%s",
                          (unsigned)json_integer_value(json_object_get(version, "id")), subject);
    if (rv != EXIT_OK) {
        return rv;
    }
    json_object_del(value, "guid");
    json_object_set_new(value, "subject", json_string(subject));
    json_object_set(value, "version", number);
    json_object_set(value, "id", json_object_get(version, "id"));
    json_object_set_new(value, "deleted", json_boolean(json_is_true(json_object_get(version, "deleted"))));
    /* Compaction compares keys as bytes, so their members have Confluent's order. */
    registry_write_record(
        stdout,
        json_pack("{s:s, s:s, s:O, s:i}", "keytype", "SCHEMA", "subject", subject, "version", number, "magic", 1),
        value);
    return EXIT_OK;
}

static int run_export(struct cli *cli, const struct command *command, int argc, char **argv)
{
    json_t *all;
    json_t **versions;
    json_t *subjects;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);
    if (rv >= 0) {
        return rv;
    }
    cli_limit(0); /* each answer has its own time */
    rv = registry_list(cli, true, &all);
    if (rv != EXIT_OK) {
        return rv;
    }
    versions = registry_sorted(all);
    rv = versions == NULL ? EXIT_FAILED : export_rules(cli, NULL);
    rv = rv == EXIT_OK ? export_contexts(cli) : rv;
    subjects = json_object();
    for (size_t i = 0; i < json_array_size(all) && rv == EXIT_OK; i++) {
        const char *subject = json_string_value(json_object_get(versions[i], "subject"));
        rv = export_version(cli, versions[i]);
        if (rv == EXIT_OK && json_object_get(subjects, subject) == NULL) {
            json_object_set_new(subjects, subject, json_true());
            rv = export_rules(cli, subject);
        }
    }
    json_decref(subjects);
    free(versions);
    json_decref(all);
    return rv == EXIT_OK ? registry_export_keys(cli) : rv;
}

/* ---- import ------------------------------------------------------------------------------------------------------ */

static int run_import(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct registry_import in = {0};
    char *records;
    int rv = cli_begin(cli, command, argc, argv, NULL, NULL, NULL);
    if (rv >= 0) {
        return rv;
    }
    cli_limit(0);
    records = registry_read_file(NULL, IMPORT_MAX_BYTES);
    rv = records != NULL ? registry_import(cli, records, &in) : EXIT_FAILED;
    free(records);
    if (rv == EXIT_OK && cli->json) {
        json_print(json_pack("{s:I, s:I, s:I}", "imported", (json_int_t)in.n_imported, "refused",
                             (json_int_t)in.n_refused, "keys", (json_int_t)in.n_keys));
    } else if (rv == EXIT_OK) {
        printf("Imported %zu schema%s.\n", in.n_imported, in.n_imported == 1 ? "" : "s");
        if (in.n_keys > 0) {
            printf("Imported %zu encryption key%s.\n", in.n_keys, in.n_keys == 1 ? "" : "s");
        }
    }
    if (rv == EXIT_OK && in.n_refused > 0) {
        fprintf(stderr, "cairn: %zu of the records could not be imported\n", in.n_refused);
        rv = EXIT_FAILED;
    }
    return rv;
}

const struct command command_schema_export = {
    .name = "schema export",
    .summary = "Write all schemas as records of the topic _schemas",
    .examples = "  cairn schema export > schemas.jsonl\n",
    .notes = "Each line is a record, with ids, versions and deletions. Confluent's registry reads such records from "
             "its topic "
             "_schemas: cairn produce --topic _schemas --json < schemas.jsonl. The wrapped keys of encrypted fields "
             "follow the schemas; only cairn schema import reads those.",
    .run = run_export,
};

const struct command command_schema_import = {
    .name = "schema import",
    .summary = "Read schemas that were exported, or the topic _schemas of another registry",
    .examples = "  cairn schema import < schemas.jsonl\n"
                "  cairn consume --topic _schemas --json | cairn schema import\n",
    .notes = "The schemas keep their ids and versions. An import can be repeated. If the registry refuses a "
             "record, the command names it, imports the others, and exits with 1.",
    .run = run_import,
};
