/* cairn schema ...: what the schema registry knows, and new schemas for it. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/cluster/own_rights.h"
#include "client/cli/commands/commands.h"
#include "client/cli/output/json.h"
#include "client/cli/schemas/registry.h"
#include "proto/base/text.h"
#include "proto/schema/schema.h"

#define SCHEMA_FILE_MAX_BYTES (4u << 20)

/* ---- a schema from a file ---------------------------------------------------------------------------------------- */

struct new_args {
    const char *file;
    const char *format;
    struct arg_list references;
    uint32_t version;
};

#define FILE_ARG                                                                                                       \
    {                                                                                                                  \
        "file", 'f', ARG_TEXT, offsetof(struct new_args, file), "FILE", "the schema (standard input)"                  \
    }
#define FORMAT_ARG                                                                                                     \
    {                                                                                                                  \
        "type", 0, ARG_TEXT, offsetof(struct new_args, format), "TYPE", "AVRO, PROTOBUF or JSON (detected)"            \
    }
#define REFERENCE_ARG                                                                                                  \
    {                                                                                                                  \
        "reference", 'r', ARG_LIST, offsetof(struct new_args, references), "NAME=SUBJECT:VERSION",                     \
            "another schema that this one uses; can be repeated"                                                       \
    }

/* The value of --type, or else the format that was detected. Removes the comments from a schema in JSON.
 * NULL: the file holds no schema, which was printed. Without a terminal that is only a warning, and the node decides,
 * because a text such as {} is a valid JSON Schema. */
static const char *format_of(const struct cli *cli, const struct new_args *a, char *text)
{
    enum schema_format format = schema_detect(a->file, text);

    if (format != SCHEMA_PROTOBUF && (a->format == NULL || strcasecmp(a->format, "PROTOBUF") != 0)) {
        text_blank_json_comments(text);
        format = schema_detect(a->file, text);
    }
    const char *why = a->format == NULL ? schema_why_absent(format, text) : NULL;
    if (why != NULL) {
        fprintf(stderr, "cairn: %s%s holds no schema: %s. If it is one, name its format with --type\n",
                cli->terminal_err ? "" : "warning: ", a->file != NULL ? escaped(a->file) : "standard input", why);
    }
    if (why != NULL && cli->terminal_err) {
        return NULL;
    }
    if (a->format == NULL && format != SCHEMA_AVRO) {
        fprintf(stderr, "cairn: detected the schema type %s; --type selects another\n", schema_format_name(format));
    }
    for (uint32_t i = SCHEMA_AVRO; a->format != NULL && i <= SCHEMA_JSON; i++) {
        if (strcasecmp(a->format, schema_format_name(i)) == 0) {
            return schema_format_name(i);
        }
    }
    return a->format != NULL ? a->format : schema_format_name(format);
}

/* The request's body. NULL: the error was printed, and *rv is the exit code. */
static json_t *read_schema(const struct cli *cli, const struct new_args *a, int *rv)
{
    json_t *references = json_array();
    const char *format;
    char *text;
    json_t *body;
    for (size_t i = 0; i < a->references.count; i++) {
        const char *item = a->references.items[i];
        const char *subject = strchr(item, '=');
        const char *version = subject == NULL ? NULL : strrchr(subject, ':');
        if (version == NULL || version[1] == '\0' || strspn(version + 1, "0123456789") != strlen(version + 1)) {
            *rv = cli_usage(cli->command, "--reference %s: give NAME=SUBJECT:VERSION", item);
            json_decref(references);
            return NULL;
        }
        json_array_append_new(references,
                              json_pack("{s:s%, s:s%, s:i}", "name", item, (size_t)(subject - item), "subject",
                                        subject + 1, (size_t)(version - subject - 1), "version", atoi(version + 1)));
    }
    text = registry_read_file(a->file, SCHEMA_FILE_MAX_BYTES);
    *rv = EXIT_FAILED;
    format = text != NULL ? format_of(cli, a, text) : NULL;
    if (format == NULL) {
        free(text);
        json_decref(references);
        return NULL;
    }
    body = json_pack("{s:s, s:s, s:o}", "schema", text, "schemaType", format, "references", references);
    free(text);
    if (body == NULL) {
        fprintf(stderr, "cairn: --type is not UTF-8\n");
    }
    return body;
}

static const struct arg register_table[] = {FILE_ARG, FORMAT_ARG, REFERENCE_ARG, {0}};

static int run_register(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct new_args a = {0};
    const char *subject = NULL;
    json_t *answer;
    json_t *body;
    int rv = cli_begin(cli, command, argc, argv, &a, "subject", &subject);
    if (rv >= 0) {
        return rv;
    }
    body = read_schema(cli, &a, &rv);
    if (body == NULL) {
        return rv;
    }
    rv = registry_ask(cli, "POST", body, false, &answer, "/subjects/%s/versions", subject);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (cli->json) {
        json_print(answer);
        return EXIT_OK;
    }
    printf("Registered %s version %lld. The schema has id %lld.\n", escaped(subject),
           (long long)json_integer_value(json_object_get(answer, "version")),
           (long long)json_integer_value(json_object_get(answer, "id")));
    json_decref(answer);
    return EXIT_OK;
}

static const struct arg check_table[] = {
    FILE_ARG,
    FORMAT_ARG,
    REFERENCE_ARG,
    {"version", 'v', ARG_U32, offsetof(struct new_args, version), "VERSION",
     "compare with this version only (as the compatibility level requires)"},
    {0},
};

static int run_check(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct new_args a = {0};
    const char *subject = NULL;
    json_t *answer;
    json_t *body;
    bool fits;
    int rv = cli_begin(cli, command, argc, argv, &a, "subject", &subject);
    if (rv >= 0) {
        return rv;
    }
    body = read_schema(cli, &a, &rv);
    if (body == NULL) {
        return rv;
    }
    rv = a.version == 0
             ? registry_ask(cli, "POST", body, false, &answer, "/compatibility/subjects/%s/versions", subject)
             : registry_ask(cli, "POST", body, false, &answer, "/compatibility/subjects/%s/versions/%u", subject,
                            a.version);
    if (rv != EXIT_OK) {
        return rv;
    }
    fits = json_is_true(json_object_get(answer, "is_compatible"));
    if (cli->json) {
        json_print(json_incref(answer));
    } else if (fits) {
        printf("The schema is compatible with %s.\n", escaped(subject));
    } else {
        const json_t *messages = json_object_get(answer, "messages");
        printf("The schema is not compatible with %s:\n", escaped(subject));
        for (size_t i = 0; i < json_array_size(messages); i++) {
            printf("- %s.\n", escaped(json_string_value(json_array_get(messages, i))));
        }
    }
    json_decref(answer);
    return fits ? EXIT_OK : EXIT_FAILED;
}

/* ---- look -------------------------------------------------------------------------------------------------------- */

struct look_args {
    uint32_t version;
    uint32_t id;
    uint32_t from;
    bool deleted;
    bool permanent;
};

static const struct arg list_table[] = {
    {"deleted", 0, ARG_FLAG, offsetof(struct look_args, deleted), NULL, "also list deleted versions"},
    {0},
};

static int run_list(struct cli *cli, const struct command *command, int argc, char **argv)
{
    static const char *const titles[] = {"SUBJECT", "VERSION", "ID", "TYPE", "STATE"};
    struct look_args a = {0};
    json_t *all;
    struct table *t;
    int rv = cli_begin(cli, command, argc, argv, &a, NULL, NULL);
    if (rv >= 0) {
        return rv;
    }
    rv = registry_list(cli, a.deleted, &all);
    if (rv != EXIT_OK) {
        return rv;
    }
    own_rights_warn_of_list(cli, "read", "subject");
    if (cli->json) {
        json_print(all);
        return EXIT_OK;
    }
    t = table_new(titles, "lrrll");
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *v = json_array_get(all, i);
        const char *type = json_string_value(json_object_get(v, "schemaType"));
        char version[24];
        char id[24];
        snprintf(version, sizeof version, "%lld", (long long)json_integer_value(json_object_get(v, "version")));
        snprintf(id, sizeof id, "%lld", (long long)json_integer_value(json_object_get(v, "id")));
        table_add(t, json_string_value(json_object_get(v, "subject")), version, id, type == NULL ? "AVRO" : type,
                  json_is_true(json_object_get(v, "deleted")) ? "deleted" : "-");
    }
    table_print(t, cli);
    table_free(t);
    json_decref(all);
    return EXIT_OK;
}

/* A version of a subject; 0: the latest. */
static int get_version(struct cli *cli, const char *subject, uint32_t version, json_t **out)
{
    return version == 0
               ? registry_ask(cli, "GET", NULL, false, out, "/subjects/%s/versions/latest", subject)
               : registry_ask(cli, "GET", NULL, false, out, "/subjects/%s/versions/%u?deleted=true", subject, version);
}

static const struct arg show_table[] = {
    {"version", 'v', ARG_U32, offsetof(struct look_args, version), "VERSION", "the version (the latest)"},
    {"id", 'i', ARG_U32, offsetof(struct look_args, id), "ID", "the schema with this id, whatever its subject"},
    {0},
};

static int run_show(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct look_args a = {0};
    json_t *answer;
    char *text;
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &a, &operands);
    if (rv >= 0) {
        return rv;
    }
    if (argc - operands != (a.id == 0)) {
        return cli_usage(command, "give one SUBJECT, or --id");
    }
    rv = cli_open(cli);
    if (rv != EXIT_OK) {
        return rv;
    }
    rv = a.id != 0 ? registry_ask(cli, "GET", NULL, false, &answer, "/schemas/ids/%u", a.id)
                   : get_version(cli, argv[operands], a.version, &answer);
    if (rv != EXIT_OK) {
        return rv;
    }
    if (cli->json) {
        json_print(answer);
        return EXIT_OK;
    }
    text = registry_pretty(answer);
    printf("%s\n", text == NULL ? "" : escaped_document(text));
    free(text);
    json_decref(answer);
    return EXIT_OK;
}

/* ---- the difference ---------------------------------------------------------------------------------------------- */

#define DIFF_LINES_MAX 4000

static size_t split(char *text, char **lines)
{
    size_t n = 0;
    char *line;
    while (n < DIFF_LINES_MAX && (line = strsep(&text, "\n")) != NULL) {
        lines[n++] = line;
    }
    return n;
}

/* Print two texts as one, with '-' and '+' before the lines that only one of them has. */
static int print_difference(char *was, char *is)
{
    static char *a[DIFF_LINES_MAX];
    static char *b[DIFF_LINES_MAX];
    size_t n = split(was, a);
    size_t m = split(is, b);
    uint16_t *common = calloc((n + 1) * (m + 1), sizeof *common); /* lines that a[i..] and b[j..] share */
    size_t i = 0;
    size_t j = 0;
    if (common == NULL) {
        fprintf(stderr, "cairn: out of memory\n");
        return EXIT_FAILED;
    }
#define COMMON(x, y) common[(x) * (m + 1) + (y)]
    for (size_t x = n; x-- > 0;) {
        for (size_t y = m; y-- > 0;) {
            COMMON(x, y) = strcmp(a[x], b[y]) == 0               ? (uint16_t)(COMMON(x + 1, y + 1) + 1)
                           : COMMON(x + 1, y) > COMMON(x, y + 1) ? COMMON(x + 1, y)
                                                                 : COMMON(x, y + 1);
        }
    }
    while (i < n || j < m) {
        if (i < n && j < m && strcmp(a[i], b[j]) == 0) {
            printf("  %s\n", escaped_document(a[i++]));
            j++;
        } else if (j == m || (i < n && COMMON(i + 1, j) >= COMMON(i, j + 1))) {
            printf("- %s\n", escaped_document(a[i++]));
        } else {
            printf("+ %s\n", escaped_document(b[j++]));
        }
    }
#undef COMMON
    free(common);
    return EXIT_OK;
}

static const struct arg diff_table[] = {
    {"from", 0, ARG_U32, offsetof(struct look_args, from), "VERSION",
     "the older version (the one before the newer)"},
    {"version", 'v', ARG_U32, offsetof(struct look_args, version), "VERSION", "the newer version (the latest)"},
    {0},
};

static int run_diff(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct look_args a = {0};
    const char *subject = NULL;
    json_t *is;
    json_t *was = NULL;
    char *texts[2];
    int rv = cli_begin(cli, command, argc, argv, &a, "subject", &subject);
    if (rv >= 0) {
        return rv;
    }
    rv = get_version(cli, subject, a.version, &is);
    if (rv != EXIT_OK) {
        return rv;
    }
    a.from = a.from != 0 ? a.from : (uint32_t)json_integer_value(json_object_get(is, "version")) - 1;
    if (a.from == 0) {
        fprintf(stderr, "cairn: %s has one version, so there is nothing to compare\n", escaped(subject));
        rv = EXIT_FAILED;
    } else {
        rv = get_version(cli, subject, a.from, &was);
    }
    if (rv == EXIT_OK && cli->json) {
        json_print(json_pack("{s:o, s:o}", "from", was, "to", is));
        return EXIT_OK;
    }
    if (rv == EXIT_OK) {
        texts[0] = registry_pretty(was);
        texts[1] = registry_pretty(is);
        rv = texts[0] == NULL || texts[1] == NULL ? EXIT_FAILED : print_difference(texts[0], texts[1]);
        free(texts[0]);
        free(texts[1]);
    }
    json_decref(was);
    json_decref(is);
    return rv;
}

/* ---- delete ------------------------------------------------------------------------------------------------------ */

static const struct arg delete_table[] = {
    {"version", 'v', ARG_U32, offsetof(struct look_args, version), "VERSION", "only this version (all)"},
    {"permanent", 0, ARG_FLAG, offsetof(struct look_args, permanent), NULL,
     "permanently remove soft-deleted versions; records written with them can no longer be decoded", ARG_DANGEROUS},
    {0},
};

static int run_delete(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct look_args a = {0};
    const char *subject = NULL;
    json_t *answer;
    int rv = cli_begin(cli, command, argc, argv, &a, "subject", &subject);
    if (rv >= 0) {
        return rv;
    }
    rv = a.version == 0 ? registry_ask(cli, "DELETE", NULL, false, &answer, "/subjects/%s?permanent=%s", subject,
                                       a.permanent ? "true" : "false")
                        : registry_ask(cli, "DELETE", NULL, false, &answer, "/subjects/%s/versions/%u?permanent=%s",
                                       subject, a.version, a.permanent ? "true" : "false");
    if (rv != EXIT_OK) {
        return rv;
    }
    json_decref(answer);
    return cli_done(cli, "schema", subject, "deleted");
}

/* ------------------------------------------------------------------------------------------------------------------ */

const struct command command_schema_register = {
    .name = "schema register",
    .summary = "Register a schema as the next version of a subject",
    .operands = "SUBJECT",
    .examples = "  echo '\"string\"' | cairn schema register orders-key\n"
                "  cairn schema register orders-value --file order.avsc\n",
    .notes = "The schema is refused if it is incompatible with the earlier versions. The message says where, and what "
             "to do. Clients use the subjects TOPIC-key and TOPIC-value.",
    .args = register_table,
    .run = run_register,
};

const struct command command_schema_list = {
    .name = "schema list",
    .summary = "List the subjects and their schemas",
    .examples = "  cairn schema list\n  cairn schema list --deleted --json\n",
    .args = list_table,
    .run = run_list,
};

const struct command command_schema_describe = {
    .name = "schema describe",
    .summary = "Print a schema",
    .operands = "SUBJECT",
    .examples =
        "  cairn schema describe orders-key\n  cairn schema describe orders-value --version 2\n"
        "  cairn schema describe --id 1\n",
    .args = show_table,
    .run = run_show,
};

const struct command command_schema_check = {
    .name = "schema check",
    .summary = "Check a schema's compatibility without registering it",
    .operands = "SUBJECT",
    .examples = "  echo '\"string\"' | cairn schema check orders-key\n"
                "  cairn schema check orders-value --file order.avsc\n",
    .notes = "Exits with 1 if the schema is incompatible, for use in CI.",
    .args = check_table,
    .run = run_check,
};

const struct command command_schema_diff = {
    .name = "schema diff",
    .summary = "Show what has changed between two versions",
    .operands = "SUBJECT",
    .examples = "  cairn schema diff orders-value\n  cairn schema diff orders-value --from 1 --version 3\n",
    .notes = "With --json it prints both versions in full.",
    .args = diff_table,
    .run = run_diff,
};

const struct command command_schema_delete = {
    .name = "schema delete",
    .summary = "Delete a subject's schemas",
    .operands = "SUBJECT",
    .examples = "  cairn schema delete orders-key\n  cairn schema delete orders-value --version 2 --permanent\n",
    .notes =
        "A deleted schema is not offered to clients any more, but records that were written with it can still be read.",
    .args = delete_table,
    .confirm = "Delete schemas of subject",
    .run = run_delete,
};
