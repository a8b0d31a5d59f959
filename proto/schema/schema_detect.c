/* Tells the format of a schema from its file name or its text. */
#include <string.h>
#include <strings.h>

#include "proto/schema/json_exact.h"
#include "proto/schema/schema.h"

static bool has_any(const json_t *object, const char *const *keys)
{
    while (*keys != NULL && json_object_get(object, *keys) == NULL) {
        keys++;
    }
    return *keys != NULL;
}

/* Whether @json can only be JSON Schema. What is valid in both formats, such as {"type": "string"}, is Avro. */
static bool is_json_schema(const json_t *json)
{
    static const char *const keywords[] = {"$schema", "$id", "$ref", "$defs", "definitions", "prefixItems", NULL};
    static const char *const avro_keys[] = {"fields", "symbols", "size", "values", "logicalType", "name", NULL};
    static const char *const limits[] = {
        "pattern",  "format", "enum",  "const", "minLength", "maxLength", "minItems",        "maxItems", "uniqueItems",
        "contains", "allOf",  "anyOf", "oneOf", "not",       "if",        "contentEncoding", NULL};

    for (; json_is_object(json); json = json_object_get(json, "items")) {
        const char *type = json_string_value(json_object_get(json, "type"));
        if (has_any(json, avro_keys)) {
            return false;
        }
        if (type == NULL || has_any(json, keywords) || has_any(json, limits) || strcmp(type, "object") == 0 ||
            strcmp(type, "integer") == 0 || strcmp(type, "number") == 0) {
            return true;
        }
    }
    return json_is_boolean(json);
}

/* The first character that is not white space or part of a comment. */
static const char *skip_comments(const char *text)
{
    for (;;) {
        text += strspn(text, " \t\r\n");
        const char *end = strncmp(text, "/*", 2) == 0 ? strstr(text + 2, "*/") : NULL;
        if (end != NULL) {
            text = end + 2;
        } else if (strncmp(text, "//", 2) == 0) {
            text += strcspn(text, "\n");
        } else {
            return text;
        }
    }
}

enum schema_format schema_detect(const char *file_name, const char *text)
{
    static const char *const protobuf_words[] = {"syntax", "edition", "package", "import", "option", "message", "enum"};
    const char *extension = file_name == NULL ? NULL : strrchr(file_name, '.');

    if (extension != NULL && strcasecmp(extension, ".avsc") == 0) {
        return SCHEMA_AVRO;
    }
    if (extension != NULL && strcasecmp(extension, ".proto") == 0) {
        return SCHEMA_PROTOBUF;
    }
    const char *start = skip_comments(text);
    for (size_t i = 0; i < sizeof protobuf_words / sizeof protobuf_words[0]; i++) {
        if (strncmp(start, protobuf_words[i], strlen(protobuf_words[i])) == 0) {
            return SCHEMA_PROTOBUF;
        }
    }
    json_t *json = json_exact_load(start, strlen(start), JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    bool is_json = is_json_schema(json);
    json_decref(json);
    return is_json ? SCHEMA_JSON : SCHEMA_AVRO;
}

static bool is_map_of_schemas(json_t *json)
{
    for (void *at = json_object_iter(json); at != NULL; at = json_object_iter_next(json, at)) {
        if (!json_is_object(json_object_iter_value(at)) && !json_is_boolean(json_object_iter_value(at))) {
            return false;
        }
    }
    return json_is_object(json);
}

static bool is_listed(const char *word, const char *const *words)
{
    while (word != NULL && *words != NULL && strcmp(word, *words) != 0) {
        words++;
    }
    return word != NULL && *words != NULL;
}

/* Whether the member is a keyword of JSON Schema that other documents hardly have with such a value. */
static bool is_distinctive_keyword(const char *key, json_t *value)
{
    static const char *const maps[] = {"properties", "patternProperties", "definitions", "$defs", NULL};
    static const char *const lists[] = {"allOf", "anyOf", "oneOf", "enum", "required", "prefixItems", NULL};
    static const char *const types[] = {"object", "array", "string", "number", "integer", "boolean", "null", NULL};
    static const char *const others[] = {"$ref", "const", "additionalProperties", "not", "if", NULL};
    const char *text = json_exact_string(json_is_array(value) ? json_array_get(value, 0) : value);

    return (strcmp(key, "$schema") == 0 && text != NULL && strstr(text, "json-schema.org") != NULL) ||
           (strcmp(key, "type") == 0 && is_listed(text, types)) || (is_listed(key, maps) && is_map_of_schemas(value)) ||
           (is_listed(key, lists) && json_is_array(value)) || is_listed(key, others);
}

static bool is_keyword(const char *key, const json_t *value)
{
    static const char *const texts[] = {"$schema",          "$id",     "$comment", "title",
                                        "description",      "pattern", "format",   "contentEncoding",
                                        "contentMediaType", NULL};
    static const char *const others[] = {"type",
                                         "default",
                                         "examples",
                                         "minimum",
                                         "maximum",
                                         "exclusiveMinimum",
                                         "exclusiveMaximum",
                                         "multipleOf",
                                         "minLength",
                                         "maxLength",
                                         "items",
                                         "contains",
                                         "minItems",
                                         "maxItems",
                                         "uniqueItems",
                                         "minProperties",
                                         "maxProperties",
                                         "propertyNames",
                                         "dependencies",
                                         "dependentRequired",
                                         "dependentSchemas",
                                         NULL};

    return is_listed(key, others) || (is_listed(key, texts) && json_exact_string(value) != NULL);
}

/* Any object is a valid JSON Schema, because unknown keywords are ignored. */
static bool is_meant_as_json_schema(json_t *object)
{
    bool only_keywords = json_object_size(object) > 0;

    for (void *at = json_object_iter(object); at != NULL; at = json_object_iter_next(object, at)) {
        if (is_distinctive_keyword(json_object_iter_key(at), json_object_iter_value(at))) {
            return true;
        }
        only_keywords = only_keywords && is_keyword(json_object_iter_key(at), json_object_iter_value(at));
    }
    return only_keywords;
}

const char *schema_why_absent(enum schema_format format, const char *text)
{
    const char *start = skip_comments(text);
    const char *why = NULL;
    json_t *json = json_exact_load(start, strlen(start), JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);

    if (*start == '\0') {
        why = "it is empty, or has only comments";
    } else if (format == SCHEMA_AVRO && json_is_array(json) && json_array_size(json) == 0) {
        why = "it is an empty list";
    } else if (format == SCHEMA_JSON && !is_meant_as_json_schema(json)) {
        why = json_exact_string(json_object_get(json, "schema")) != NULL
                  ? "it looks like a request or response of a registry; give only the text of its \"schema\""
                  : "it is JSON, but neither an Avro schema nor one with the keywords of JSON Schema";
    }
    json_decref(json);
    return why;
}
