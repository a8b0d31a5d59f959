#include "client/cli/records/record_read.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/output/escape.h"
#include "client/cli/output/json.h"

static bool refuse(struct record_read *r, const char *format, ...) __attribute__((format(printf, 2, 3)));

static bool refuse(struct record_read *r, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(r->error, sizeof r->error, format, args);
    va_end(args);
    return false;
}

/* Checks that @object has only the names in @known, which ends with NULL. Otherwise the value of a misspelt name would
 * be lost. */
static bool names_check(struct record_read *r, json_t *object, const char *const *known)
{
    const char *name;
    json_t *value;

    json_object_foreach (object, name, value) {
        size_t i = 0;

        while (known[i] != NULL && strcmp(known[i], name) != 0) {
            i++;
        }
        if (known[i] == NULL) {
            return refuse(r, "\"%.60s\" is not known here", name);
        }
    }
    return true;
}

static bool bytes_get(struct record_read *r, const json_t *object, const char *name, const void **bytes, size_t *size)
{
    char encoded[32];

    snprintf(encoded, sizeof encoded, "%s_base64", name);
    if (json_object_get(object, name) != NULL && json_object_get(object, encoded) != NULL) {
        return refuse(r, "\"%s\" and \"%s\" are both given: only one is allowed", name, encoded);
    }
    return json_bytes_get(object, name, bytes, size, &r->decoded[r->decoded_count++]) ||
           refuse(r, "\"%s\" is neither a text nor null, or \"%s_base64\" is not base64", name, name);
}

static bool header_get(struct record_read *r, json_t *item, struct cairn_header *header)
{
    static const char *const known[] = {"key", "key_base64", "value", "value_base64", NULL};
    const void *key;
    size_t size;
    char *copy;

    if (!json_is_object(item)) {
        return refuse(r, "\"headers\" is not a list of {\"key\": ..., \"value\": ...}");
    }
    if (!names_check(r, item, known) || !bytes_get(r, item, "key", &key, &size) ||
        !bytes_get(r, item, "value", &header->value, &header->value_size)) {
        return false;
    }
    if (key == NULL || memchr(key, '\0', size) != NULL) {
        return refuse(r, "a header has no \"key\", or a zero byte in it");
    }
    copy = malloc(size + 1); /* decoded keys do not end with NUL */
    if (copy == NULL) {
        return refuse(r, "out of memory");
    }
    memcpy(copy, key, size);
    copy[size] = '\0';
    r->decoded[r->decoded_count++] = copy;
    header->key = copy;
    return true;
}

static bool headers_get(struct record_read *r, const json_t *headers, struct cairn_message *message)
{
    size_t count = json_array_size(headers);

    if (headers != NULL && !json_is_array(headers)) {
        return refuse(r, "\"headers\" is not a list");
    }
    if (count > RECORD_HEADERS_MAX) {
        return refuse(r, "more than %d headers", RECORD_HEADERS_MAX);
    }
    r->headers = calloc(count + 1, sizeof *r->headers);
    r->decoded = calloc(3 * count + 2, sizeof *r->decoded);
    if (r->headers == NULL || r->decoded == NULL) {
        return refuse(r, "out of memory");
    }
    for (size_t i = 0; i < count; i++) {
        if (!header_get(r, json_array_get(headers, i), &r->headers[i])) {
            return false;
        }
    }
    message->headers = r->headers;
    message->header_count = count;
    return true;
}

/* Checks that @object has a value, and only the fields of a record. */
static bool fields_check(struct record_read *r, json_t *object)
{
    static const char *const known[] = {"topic", "partition",    "offset",  "timestamp_ms", "key",      "key_base64",
                                        "value", "value_base64", "headers", "schedule",     "diverged", "may_be_erased",
                                        "checksum_matches", NULL};

    if (!names_check(r, object, known)) {
        return false;
    }
    if (json_object_get(object, "value") == NULL && json_object_get(object, "value_base64") == NULL) {
        return refuse(r, "\"value\" is missing; null is a value");
    }
    return true;
}

static int32_t partition_get(const json_t *value)
{
    json_int_t n = json_is_integer(value) ? json_integer_value(value) : -1;

    return n >= 0 && n <= INT32_MAX ? (int32_t)n : -1;
}

bool record_is_incomplete_line(const char *line, size_t size)
{
    return size == strlen(RECORDS_INCOMPLETE_LINE) && memcmp(line, RECORDS_INCOMPLETE_LINE, size) == 0;
}

bool record_is_json(const char *line, size_t size)
{
    struct record_read r = {.object = json_loadb(line, size, JSON_ALLOW_NUL, NULL)};
    bool has_value = json_object_get(r.object, "value") != NULL || json_object_get(r.object, "value_base64") != NULL;
    bool has_place = json_object_get(r.object, "key") != NULL || json_object_get(r.object, "offset") != NULL;
    bool is_record = has_value && (has_place || fields_check(&r, r.object));

    record_read_close(&r);
    return is_record;
}

bool record_read_json(struct record_read *r, const char *line, size_t size, struct cairn_message *message)
{
    json_error_t error;
    json_t *object = json_loadb(line, size, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &error);
    const json_t *time;

    *r = (struct record_read){.object = object};
    if (!json_is_object(object)) {
        return refuse(r, "not a JSON object%s%.100s", object == NULL ? ": " : "", object == NULL ? error.text : "");
    }
    if (!fields_check(r, object)) {
        return false;
    }
    r->topic = json_string_value(json_object_get(object, "topic"));
    const json_t *partition = json_object_get(object, "partition");
    if (partition != NULL && !json_is_null(partition) && !json_is_integer(partition)) {
        return refuse(r, "\"partition\" is not a whole number");
    }
    r->partition = partition_get(partition);
    time = json_object_get(object, "timestamp_ms");
    if (time != NULL && !json_is_integer(time)) {
        return refuse(r, "\"timestamp_ms\" is not a whole number");
    }
    message->timestamp_ms = json_integer_value(time); /* 0 if there is none, which is CAIRN_TIMESTAMP_NOW */
    return headers_get(r, json_object_get(object, "headers"), message) &&
           bytes_get(r, object, "key", &message->key, &message->key_size) &&
           bytes_get(r, object, "value", &message->value, &message->value_size);
}

void record_read_close(struct record_read *r)
{
    for (size_t i = 0; i < r->decoded_count; i++) {
        free(r->decoded[i]);
    }
    free(r->decoded);
    free(r->headers);
    json_decref(r->object);
}

void record_origins_warn(struct record_origins *o, const struct record_read *r, const struct cairn_message *message)
{
    if (r->topic == NULL) {
        return;
    }
    if (o->first_topic[0] == '\0') {
        snprintf(o->first_topic, sizeof o->first_topic, "%s", r->topic);
    }
    if (!o->warned_of_topics && strcmp(o->first_topic, r->topic) != 0) {
        o->warned_of_topics = true;
        fprintf(stderr,
                "cairn: warning: the input has records of several topics, such as %s, and all are written to one; "
                "--replay writes each to its own topic\n",
                escaped(strcmp(r->topic, message->topic) != 0 ? r->topic : o->first_topic));
    }
    if (!o->warned_of_partitions && r->partition >= 0 && message->partition == CAIRN_PARTITION_ANY &&
        strcmp(r->topic, message->topic) == 0) {
        o->warned_of_partitions = true;
        fprintf(stderr, "cairn: warning: records may get another partition than they name; --replay keeps it\n");
    }
}
