/* Writes and imports the records of Confluent's topic _schemas. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/output/json.h"
#include "client/cli/schemas/registry.h"
#include "proto/base/text.h"
#include "proto/schema/json_printer.h"
#include "proto/schema/schema.h"

void registry_write_record(FILE *out, json_t *key, json_t *value)
{
    char *texts[2] = {json_dumps(key, JSON_COMPACT), json_printer_dump(value, false)};
    json_t *record = json_pack("{s:s, s:s}", "key", texts[0], "value", texts[1]);
    json_write(record, out, JSON_COMPACT);
    fputc('\n', out);
    json_decref(record);
    json_decref(key);
    json_decref(value);
    free(texts[0]);
    free(texts[1]);
}

static int by_id(const void *a, const void *b)
{
    json_int_t x = json_integer_value(json_object_get(*(json_t *const *)a, "id"));
    json_int_t y = json_integer_value(json_object_get(*(json_t *const *)b, "id"));
    return x < y ? -1 : x > y;
}

json_t **registry_sorted(const json_t *array)
{
    size_t n = json_array_size(array);
    json_t **out = (json_t **)calloc(n + 1, sizeof *out);
    for (size_t i = 0; i < n && out != NULL; i++) {
        out[i] = json_array_get(array, i);
    }
    if (out != NULL) {
        qsort((void *)out, n, sizeof(json_t *), by_id);
    }
    return out;
}

/* Later records replace earlier ones, as in compaction. */
struct import {
    struct cli *cli;
    json_t *subjects; /* by name: the records of their versions, by number */
    json_t *rules;    /* by key: {"path":..., "value":..., "subject":...} */
    json_t *opened;   /* by subject that is in import mode: its earlier {"mode":...}, or null */
    json_t *keys;     /* of the DEK registry, as a list */
    unsigned line;
    size_t n_imported;
    size_t n_refused; /* schemas and rules */
};

#define NUMBER_SIZE 24
/* The member "version" of @object as a key of an import's subject. */
static const char *version_key(const json_t *object, char out[NUMBER_SIZE])
{
    snprintf(out, NUMBER_SIZE, "%" JSON_INTEGER_FORMAT, json_integer_value(json_object_get(object, "version")));
    return out;
}

static json_t *versions_of(const struct import *in, const json_t *object)
{
    return json_object_get(in->subjects, json_string_value(json_object_get(object, "subject")));
}

/* False: it has no subject. */
static bool note_schema(struct import *in, const json_t *key, json_t *value)
{
    const char *subject = json_string_value(json_object_get(value, "subject"));
    char number[NUMBER_SIZE];

    if (json_is_null(value)) {
        json_object_del(versions_of(in, key), version_key(key, number));
        return true;
    }
    if (subject != NULL && versions_of(in, value) == NULL) {
        json_object_set_new(in->subjects, subject, json_object());
    }
    return json_object_set(versions_of(in, value), version_key(value, number), value) == 0;
}

static void note_deleted(struct import *in, const json_t *value)
{
    json_t *versions = versions_of(in, value);
    const char *key;
    json_t *schema;

    json_object_foreach (versions, key, schema) {
        if (json_integer_value(json_object_get(schema, "version")) <=
            json_integer_value(json_object_get(value, "version"))) {
            json_object_set_new(schema, "deleted", json_true());
        }
    }
}

static void note_rule(struct import *in, const char *key_text, const json_t *key, json_t *value, const char *path)
{
    if (json_is_null(value)) {
        json_object_del(in->rules, key_text);
    } else {
        json_object_set_new(
            in->rules, key_text,
            json_pack("{s:s, s:O, s:O?}", "path", path, "value", value, "subject", json_object_get(key, "subject")));
    }
}

/* A record with @key and @value, both JSON texts. False: this is none of _schemas. */
static bool note_record(struct import *in, const char *key_text, const char *value_text)
{
    json_t *key = json_loads(key_text == NULL ? "" : key_text, 0, NULL);
    json_t *value =
        value_text == NULL ? json_null() : json_exact_load(value_text, strlen(value_text), JSON_ALLOW_NUL, NULL);
    const char *type = json_string_value(json_object_get(key, "keytype"));
    bool ok = type != NULL && value != NULL;
    if (ok && strcmp(type, "SCHEMA") == 0) {
        ok = note_schema(in, key, value);
    } else if (ok && strcmp(type, "DELETE_SUBJECT") == 0) {
        note_deleted(in, value);
    } else if (ok && strcmp(type, "NOOP") == 0 && json_is_object(value)) { /* see registry_keys.c */
        ok = json_array_append(in->keys, value) == 0;
    } else if (ok && (strcmp(type, "CONFIG") == 0 || strcmp(type, "MODE") == 0)) {
        note_rule(in, key_text, key, value, type[0] == 'C' ? "config" : "mode");
    }
    json_decref(key);
    json_decref(value);
    return ok;
}

static int read_records(struct import *in, char *all)
{
    int rv = EXIT_OK;
    for (char *rest = all; rv == EXIT_OK && rest != NULL;) {
        const char *text = strsep(&rest, "\n");
        json_t *record;

        in->line++;
        if (text_is_blank_or_comment(text, strlen(text))) {
            continue;
        }
        record = json_loads(text, JSON_ALLOW_NUL, NULL);
        if (!note_record(in, json_string_value(json_object_get(record, "key")),
                         json_string_value(json_object_get(record, "value")))) {
            fprintf(stderr, "cairn: line %u is not a record of the topic _schemas, as cairn schema export writes it\n",
                    in->line);
            rv = EXIT_FAILED;
        }
        json_decref(record);
    }
    return rv;
}

/* Puts @subject in import mode until close_subject(). */
static int open_subject(struct import *in, const char *subject, bool *refused)
{
    json_t *before = NULL;
    int rv = registry_ask(in->cli, "GET", NULL, true, &before, "/mode/%s", subject);

    if (rv == EXIT_OK) {
        rv =
            registry_try(in->cli, "PUT", json_pack("{s:s}", "mode", "IMPORT"), refused, "/mode/%s?force=true", subject);
    }
    if (rv == EXIT_OK && !*refused) {
        json_object_set(in->opened, subject, before != NULL ? before : json_null());
    }
    json_decref(before);
    return rv;
}

/* Restores the subject's own mode, unless that was the import mode, which an interrupted import leaves behind. */
static int close_subject(struct import *in, const char *subject, json_t *before, bool *refused)
{
    const char *mode = json_string_value(json_object_get(before, "mode"));

    if (mode == NULL || strcmp(mode, "IMPORT") == 0) {
        return registry_try(in->cli, "DELETE", NULL, refused, "/mode/%s", subject);
    }
    return registry_try(in->cli, "PUT", json_incref(before), refused, "/mode/%s?force=true", subject);
}

static int send_schema(struct import *in, const char *subject, const json_t *schema, bool *refused)
{
    static const char *const members[] = {"schema", "schemaType", "references", "metadata", "ruleSet", "id", "version"};
    json_t *body;
    int rv;

    if (json_object_get(in->opened, subject) == NULL) {
        rv = open_subject(in, subject, refused);
        if (rv != EXIT_OK || *refused) {
            return rv;
        }
    }
    body = json_object();
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
        json_object_set(body, members[i], json_object_get(schema, members[i]));
    }
    rv = registry_try(in->cli, "POST", body, refused, "/subjects/%s/versions", subject);
    if (rv != EXIT_OK || *refused || !json_is_true(json_object_get(schema, "deleted"))) {
        return rv;
    }
    return registry_try(in->cli, "DELETE", NULL, refused, "/subjects/%s/versions/%u", subject,
                        (unsigned)json_integer_value(json_object_get(schema, "version")));
}

/* The versions of the subject that a reference of @parent names. Without a context, that of @parent comes first. */
static json_t *referenced_versions(const struct import *in, const char *parent, const json_t *reference)
{
    const char *subject = json_string_value(json_object_get(reference, "subject"));
    const char *end = strncmp(parent, ":.", 2) == 0 ? strchr(parent + 1, ':') : NULL;
    char name[REGISTRY_TARGET_MAX];

    if (end == NULL || subject == NULL) {
        return versions_of(in, reference);
    }
    snprintf(name, sizeof name, "%.*s%s", (int)(end + 1 - parent), parent, subject);
    return json_object_get(in->subjects, name) != NULL ? json_object_get(in->subjects, name)
                                                       : versions_of(in, reference);
}

/* Import @schema after those that it refers to, unless that was tried already. */
static int import_schema(struct import *in, const json_t *schema, unsigned depth)
{
    const char *subject = json_string_value(json_object_get(schema, "subject"));
    const json_t *references = json_object_get(schema, "references");
    char number[NUMBER_SIZE];
    bool refused = false;
    int rv = EXIT_OK;

    if (schema == NULL || depth > SCHEMA_REFERENCES_MAX ||
        json_object_del(versions_of(in, schema), version_key(schema, number)) != 0) {
        return EXIT_OK;
    }
    for (size_t i = 0; i < json_array_size(references) && rv == EXIT_OK; i++) {
        const json_t *reference = json_array_get(references, i);
        const json_t *versions = referenced_versions(in, subject, reference);
        rv = import_schema(in, json_object_get(versions, version_key(reference, number)), depth + 1);
    }
    if (rv == EXIT_OK) {
        rv = send_schema(in, subject, schema, &refused);
    }
    if (refused) {
        fprintf(stderr, "cairn: version %s of subject \"%s\" was not imported\n", version_key(schema, number),
                escaped(subject));
    }
    in->n_refused += refused;
    in->n_imported += rv == EXIT_OK && !refused;
    return rv;
}

static int import_schemas(struct import *in)
{
    json_t *all = json_array(); /* keeps the records that import_schema() takes out of their subjects */
    json_t **ordered;
    const char *subject;
    json_t *member;
    int rv;

    json_object_foreach (in->subjects, subject, member) {
        const char *number;
        json_t *schema;
        json_object_foreach (member, number, schema) {
            json_array_append(all, schema);
        }
    }
    ordered = registry_sorted(all);
    rv = ordered == NULL ? EXIT_FAILED : EXIT_OK;
    for (size_t i = 0; i < json_array_size(all) && rv == EXIT_OK; i++) {
        rv = import_schema(in, ordered[i], 0);
    }
    json_object_foreach (in->opened, subject, member) {
        bool refused = false;
        int ended = close_subject(in, subject, member, &refused);
        rv = rv == EXIT_OK ? ended : rv;
        in->n_refused += refused;
    }
    free((void *)ordered);
    json_decref(all);
    return rv;
}

/* The request for a record of the type CONFIG or MODE. Warns about the settings that this registry does not have. */
static json_t *rule_body(json_t *record, const char *subject)
{
    json_t *body = json_object();
    const char *key;
    json_t *value;

    json_object_foreach (record, key, value) {
        if (json_is_null(value) || strcmp(key, "subject") == 0 || strcmp(key, "ts") == 0 ||
            strcmp(key, "offset") == 0) {
            continue;
        }
        if (strcmp(key, "compatibilityLevel") == 0) {
            json_object_set(body, "compatibility", value);
        } else if (strcmp(key, "normalize") == 0 || strcmp(key, "mode") == 0) {
            json_object_set(body, key, value);
        } else if (!json_is_false(value)) {
            fprintf(stderr, "cairn: warning: the setting \"%s\" of %s is not supported, and is left out\n", key,
                    subject != NULL ? subject : "the registry");
        }
    }
    return body;
}

static int import_rule(struct import *in, const json_t *rule)
{
    const char *path = json_string_value(json_object_get(rule, "path"));
    const char *subject = json_string_value(json_object_get(rule, "subject"));
    json_t *body = rule_body(json_object_get(rule, "value"), subject);
    bool refused = false;
    int rv;

    if (json_object_size(body) == 0) {
        json_decref(body);
        return EXIT_OK;
    }
    rv = registry_try(in->cli, "PUT", body, &refused, "/%s/%s?force=true", path, subject != NULL ? subject : "");
    if (refused) {
        fprintf(stderr, "cairn: the %s of %s was not imported\n", path,
                subject != NULL ? escaped(subject) : "the registry");
    }
    in->n_refused += refused;
    return rv;
}

int registry_import(struct cli *cli, char *records, struct registry_import *result)
{
    struct import in = {
        .cli = cli, .subjects = json_object(), .rules = json_object(), .opened = json_object(), .keys = json_array()};
    const char *key;
    json_t *rule;
    int rv = read_records(&in, records);

    *result = (struct registry_import){0};
    if (rv == EXIT_OK) { /* first, or a rule could make a producer register a key of its own */
        rv = registry_import_keys(cli, in.keys, result);
    }
    rv = rv == EXIT_OK ? import_schemas(&in) : rv;
    json_object_foreach (in.rules, key, rule) {
        rv = rv == EXIT_OK ? import_rule(&in, rule) : rv;
    }
    result->n_imported = in.n_imported;
    result->n_refused += in.n_refused;
    json_decref(in.keys);
    json_decref(in.opened);
    json_decref(in.subjects);
    json_decref(in.rules);
    return rv;
}
