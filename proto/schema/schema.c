#include "proto/schema/schema.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/schema/avro.h"
#include "proto/schema/encrypt_rules.h"
#include "proto/schema/json_exact.h"
#include "proto/schema/json_schema.h"
#include "proto/schema/json_validate.h"
#include "proto/schema/problems.h"
#include "proto/schema/protobuf.h"
#include "proto/schema/record_limits.h"

struct schema {
    enum schema_format format;
    bool encrypts_payload;
    size_t steps;
    union {
        struct avro *avro;
        struct protobuf *protobuf;
        struct json_schema *json;
    };
};

static const char *const names[] = {[SCHEMA_AVRO] = "AVRO", [SCHEMA_PROTOBUF] = "PROTOBUF", [SCHEMA_JSON] = "JSON"};
#define FORMATS (sizeof names / sizeof names[0])

const char *schema_format_name(uint32_t format)
{
    return format < FORMATS ? names[format] : NULL;
}

uint32_t schema_format_named(const char *name)
{
    for (uint32_t i = 1; i < FORMATS; i++) {
        if (strcmp(name, names[i]) == 0) {
            return i;
        }
    }
    return 0;
}

static int parse(struct schema *s, const struct schema_source *sources, uint32_t n, bool strict, char *errmsg)
{
    switch (s->format) {
    case SCHEMA_AVRO:
        return avro_parse(sources, n, strict, &s->avro, errmsg);
    case SCHEMA_PROTOBUF:
        return protobuf_parse(sources, n, strict, &s->protobuf, errmsg);
    case SCHEMA_JSON:
        return json_schema_parse(sources, n, strict, &s->json, errmsg);
    default:
        snprintf(errmsg, ERRMSG_SIZE, "schemas of format %d are not known", (int)s->format);
        return ERR_INVALID;
    }
}

int schema_parse(enum schema_format format, const struct schema_source *sources, uint32_t n, bool strict,
                 struct schema **out, char *errmsg)
{
    struct schema *s;
    int rv;
    if (sources[n - 1].size > SCHEMA_TEXT_MAX_BYTES) {
        snprintf(errmsg, ERRMSG_SIZE, "a schema has at most %u bytes", SCHEMA_TEXT_MAX_BYTES);
        return ERR_TOO_BIG;
    }
    s = calloc(1, sizeof *s);
    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->format = format;
    rv = parse(s, sources, n, strict, errmsg);
    if (rv != 0) {
        free(s);
        return rv;
    }
    *out = s;
    return 0;
}

void schema_free(struct schema *s)
{
    if (s == NULL) {
        return;
    }
    if (s->format == SCHEMA_AVRO) {
        avro_free(s->avro);
    } else if (s->format == SCHEMA_PROTOBUF) {
        protobuf_free(s->protobuf);
    } else {
        json_schema_free(s->json);
    }
    free(s);
}

int schema_set_contract(struct schema *s, const char *contract)
{
    json_t *json = json_exact_load(contract, strlen(contract), JSON_ALLOW_NUL, NULL);

    if (json == NULL) {
        return ERR_NOMEM;
    }
    s->encrypts_payload = encrypt_rules_cover_payload(json_object_get(json, "ruleSet"));
    if (s->format == SCHEMA_JSON) {
        json_schema_set_contract(s->json, json);
    }
    json_decref(json);
    return 0;
}

const char *schema_record_name(const struct schema *s)
{
    if (s->format == SCHEMA_AVRO) {
        return s->avro->root->name;
    }
    return s->format == SCHEMA_PROTOBUF ? protobuf_message_name(s->protobuf) : json_schema_title(s->json);
}

int schema_record_names(const struct schema *s, char **out, size_t *size)
{
    FILE *list = open_memstream(out, size);
    int rv = 0;

    if (list == NULL) {
        return ERR_NOMEM;
    }
    if (s->format == SCHEMA_AVRO) {
        for (const struct avro_type *t = s->avro->names; t != NULL; t = t->hh.next) {
            (void)fwrite(t->name, 1, strlen(t->name) + 1, list);
        }
    } else if (s->format == SCHEMA_PROTOBUF) {
        rv = protobuf_write_message_names(s->protobuf, list);
    } else {
        json_schema_write_titles(s->json, list);
    }
    bool failed = fputc('\0', list) == EOF || ferror(list) != 0;
    if (fclose(list) != 0 || failed || rv != 0 || *out == NULL) {
        free(*out);
        *out = NULL;
        return ERR_NOMEM;
    }
    return 0;
}

bool schema_is_edition(const struct schema *s)
{
    return s->format == SCHEMA_PROTOBUF && protobuf_is_edition(s->protobuf);
}

int schema_print(struct schema *s, enum schema_form form, char **out, size_t *size)
{
    bool normalize = form == SCHEMA_NORMALIZED;

    if (s->format == SCHEMA_AVRO) {
        return avro_print(s->avro, form, out, size);
    }
    return s->format == SCHEMA_PROTOBUF ? protobuf_print(s->protobuf, normalize, true, out, size)
                                        : json_schema_print(s->json, normalize, out, size);
}

int schema_print_without_json_names(struct schema *s, enum schema_form form, char **out, size_t *size)
{
    return s->format == SCHEMA_PROTOBUF ? protobuf_print(s->protobuf, form == SCHEMA_NORMALIZED, false, out, size)
                                        : ERR_NOT_FOUND;
}

int schema_compare(struct schema *reader, struct schema *writer, bool reader_is_new, struct schema_problems *problems)
{
    if (reader->format != writer->format) {
        struct problem_path path = {.problems = problems};
        problem_add(&path, "SCHEMA_TYPE_CHANGED", "the format was %s and is %s now. Use a new subject",
                    names[reader_is_new ? writer->format : reader->format],
                    names[reader_is_new ? reader->format : writer->format]);
        return path.failed ? ERR_NOMEM : 0;
    }
    return reader->format == SCHEMA_AVRO ? avro_compare(reader->avro, writer->avro, reader_is_new, problems)
           : reader->format == SCHEMA_PROTOBUF
               ? protobuf_compare(reader->protobuf, writer->protobuf, reader_is_new, problems)
               : json_schema_compare(reader->json, writer->json, reader_is_new, problems);
}

int schema_serialize(enum schema_format format, const char *text, size_t size, char **out, size_t *out_size)
{
    return format == SCHEMA_PROTOBUF ? protobuf_serialize(text, size, out, out_size) : ERR_INVALID;
}

static enum json_verdict validate(const struct schema *s, const char *text, size_t size, struct record_budget *budget,
                                  char *errmsg)
{
    const struct json_validator *validator = json_schema_validator(s->json);
    return validator == NULL ? JSON_NO_MEMORY : json_validate(validator, size > 0 ? text : "", size, budget, errmsg);
}

/* In the unit of schema_steps(). */
static size_t json_steps_since(size_t before)
{
    return JSON_STEP_COST * (json_validate_steps() - before);
}

int schema_check(const struct schema *s, const struct schema_record *record, struct schema_fault *fault)
{
    enum json_verdict verdict;

    fault->what = NULL;
    fault->field = NULL;
    fault->steps = 0;
    if (s->encrypts_payload) {
        return 0;
    }
    if (s->format == SCHEMA_AVRO) {
        return avro_check(s->avro, record, fault) ? 0 : ERR_MALFORMED;
    }
    if (s->format == SCHEMA_PROTOBUF) {
        return protobuf_check(s->protobuf, record, fault);
    }
    size_t steps_before = json_validate_steps();

    verdict = validate(s, (const char *)record->bytes, record->size, record->budget, fault->text);
    fault->steps = json_steps_since(steps_before); /* the other formats need no more than their size allows */
    if (verdict == JSON_VALID || verdict == JSON_NO_MEMORY) {
        return verdict == JSON_VALID ? 0 : ERR_NOMEM;
    }
    fault->what = fault->text;
    return ERR_MALFORMED;
}

static int copy(const char *text, size_t size, char **out, size_t *out_size)
{
    *out = malloc(size + 1);
    if (*out == NULL) {
        return ERR_NOMEM;
    }
    memcpy(*out, text, size);
    (*out)[size] = '\0';
    *out_size = size;
    return 0;
}

/* JSON is JSON already. */
static int copy_json(const char *text, size_t size, char **out, size_t *out_size)
{
    if (!record_json_fits(text, size)) {
        return ERR_TOO_BIG;
    }
    json_t *json = json_exact_load(text, size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    if (json == NULL) {
        return ERR_MALFORMED;
    }
    json_decref(json);
    return copy(text, size, out, out_size);
}

int schema_decode(struct schema *s, const void *bytes, size_t size, char **out, size_t *out_size)
{
    return schema_decode_as(s, SCHEMA_VIEW_READABLE, bytes, size, out, out_size);
}

int schema_decode_as(struct schema *s, enum schema_view view, const void *bytes, size_t size, char **out,
                     size_t *out_size)
{
    return schema_decode_with(s, view, AVRO_BYTES_GUESS, bytes, size, out, out_size);
}

bool schema_reads_both_ways(const struct schema *s, enum schema_view view, const void *bytes, size_t size)
{
    return s->format == SCHEMA_AVRO && avro_reads_both_ways(s->avro, bytes, size, view);
}

int schema_decode_with(struct schema *s, enum schema_view view, enum avro_bytes form, const void *bytes, size_t size,
                       char **out, size_t *out_size)
{
    if (s->format == SCHEMA_AVRO) {
        return avro_decode(s->avro, bytes, size, view, form, out, out_size);
    }
    if (s->format == SCHEMA_PROTOBUF) {
        return protobuf_decode(s->protobuf, bytes, size, view == SCHEMA_VIEW_SEARCH, out, out_size);
    }
    return copy_json(bytes, size, out, out_size);
}

int schema_encode(struct schema *s, const char *text, size_t size, char **out, size_t *out_size, char *errmsg)
{
    return schema_encode_as(s, SCHEMA_VIEW_READABLE, text, size, out, out_size, errmsg);
}

size_t schema_steps(const struct schema *s)
{
    return s->steps;
}

int schema_encode_as(struct schema *s, enum schema_view view, const char *text, size_t size, char **out,
                     size_t *out_size, char *errmsg)
{
    errmsg[0] = '\0';
    if (s->format == SCHEMA_AVRO) {
        return avro_encode(s->avro, text, size, view, out, out_size, &s->steps, errmsg);
    }
    if (s->format == SCHEMA_PROTOBUF) {
        return protobuf_encode(s->protobuf, text, size, out, out_size, &s->steps, errmsg);
    }
    size_t steps_before = json_validate_steps();
    enum json_verdict verdict = validate(s, text, size, NULL, errmsg);

    s->steps += json_steps_since(steps_before);
    switch (verdict) {
    case JSON_INVALID:
        return ERR_MALFORMED;
    case JSON_NO_MEMORY:
        return ERR_NOMEM;
    default:
        return copy(text, size, out, out_size);
    }
}
