/* From JSON, or from the parameters of an address, to a request. */
#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "proto/api/message_json.h"
#include "proto/base/uuid.h"
#include "proto/native/merge.h"

#define NUMBER_SIZE 32

static int refuse(const char *name, const char *why, char *errmsg)
{
    snprintf(errmsg, ERRMSG_SIZE, "\"%.60s\" %s", name, why);
    return ERR_INVALID;
}

static int no_memory(char *errmsg)
{
    snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
    return ERR_NOMEM;
}

static const ProtobufCFieldDescriptor *field_named(const ProtobufCMessage *message, const char *name)
{
    return protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
}

/* Where the field's next value goes; a new item of a list is zeroed. NULL: out of memory. */
static void *next_place(char *message, const ProtobufCFieldDescriptor *f)
{
    size_t size = field_item_size(f);
    void *at = message + f->offset;
    size_t *n;
    char *items;

    if (f->label != PROTOBUF_C_LABEL_REPEATED) {
        return at;
    }
    n = (void *)(message + f->quantifier_offset);
    items = realloc(*(char **)at, (*n + 1) * size);
    if (items == NULL) {
        return NULL;
    }
    *(char **)at = items;
    return memset(items + (*n)++ * size, 0, size);
}

/* In place. */
static bool read_id(char *text, size_t *size)
{
    size_t n = 0;

    for (const char *at = text; isxdigit((uint8_t)at[0]) && isxdigit((uint8_t)at[1]); at += at[2] == '-' ? 3 : 2) {
        text[n++] = (char)strtoul((char[]){at[0], at[1], '\0'}, NULL, 16);
    }
    if (*size != UUID_TEXT_SIZE - 1 || n != sizeof(struct uuid)) {
        return false;
    }
    *size = n;
    return true;
}

/* Returns what is wrong, or NULL. */
static const char *read_number(const ProtobufCFieldDescriptor *f, const char *text, void *at)
{
    bool wide = field_item_size(f) == sizeof(int64_t);
    bool positive = f->type == PROTOBUF_C_TYPE_UINT32 || f->type == PROTOBUF_C_TYPE_UINT64;
    long long n;
    char *end;

    if (f->type == PROTOBUF_C_TYPE_BOOL) {
        *(protobuf_c_boolean *)at = strcmp(text, "true") == 0;
        return strcmp(text, "true") == 0 || strcmp(text, "false") == 0 ? NULL : "must be true or false";
    }
    if (f->type == PROTOBUF_C_TYPE_DOUBLE) {
        *(double *)at = strtod(text, &end);
        return end != text && *end == '\0' && isfinite(*(double *)at) ? NULL : "must be a number";
    }
    errno = 0;
    n = strtoll(text, &end, 10);
    if (end == text || *end != '\0') {
        return "must be a whole number";
    }
    if (errno != 0 || (positive && n < 0) || (!wide && (n < INT32_MIN || n > INT32_MAX))) {
        return "is out of range";
    }
    if (wide) {
        *(int64_t *)at = n;
    } else {
        *(int32_t *)at = (int32_t)n;
    }
    return NULL;
}

/* Takes over @text. Returns like read_number(). */
static const char *read_value(const ProtobufCFieldDescriptor *f, char *text, size_t size, void *at)
{
    const char *wrong;

    if (f->type == PROTOBUF_C_TYPE_BYTES) {
        wrong = field_is_id(f) && !read_id(text, &size) ? "must be a UUID" : NULL;
        free(((ProtobufCBinaryData *)at)->data);
        *(ProtobufCBinaryData *)at = (ProtobufCBinaryData){size, (uint8_t *)text};
        return wrong;
    }
    if (f->type == PROTOBUF_C_TYPE_STRING) {
        free(*(char **)at != f->default_value ? *(char **)at : NULL);
        *(char **)at = text;
        return strlen(text) != size ? "must not contain a NUL" : NULL;
    }
    wrong = read_number(f, text, at);
    free(text);
    return wrong;
}

int message_read_text(void *message, const char *name, const char *text, size_t size, char *errmsg)
{
    const ProtobufCFieldDescriptor *f = field_named(message, name);
    const char *wrong;
    char *copy;
    void *at;

    if (f == NULL || f->type == PROTOBUF_C_TYPE_MESSAGE) {
        return refuse(name, f == NULL ? "is not known" : "must be a JSON object", errmsg);
    }
    at = next_place(message, f);
    copy = at != NULL ? calloc(1, size + 1) : NULL;
    if (copy == NULL) {
        return no_memory(errmsg);
    }
    wrong = read_value(f, memcpy(copy, text, size), size, at);
    return wrong != NULL ? refuse(name, wrong, errmsg) : 0;
}

static int read_item(void *message, const char *name, const json_t *value, char *errmsg)
{
    const ProtobufCFieldDescriptor *f = field_named(message, name);
    char text[NUMBER_SIZE];

    if (json_is_object(value) && f->type == PROTOBUF_C_TYPE_MESSAGE) {
        void **at = next_place(message, f);

        if (at != NULL && *at == NULL) {
            *at = message_new(f->descriptor);
        }
        return at == NULL || *at == NULL ? no_memory(errmsg) : message_read_json(*at, value, errmsg);
    }
    if (json_is_null(value) && f->type == PROTOBUF_C_TYPE_BYTES && f->label != PROTOBUF_C_LABEL_REPEATED &&
        !field_is_id(f)) {
        return 0; /* its data stays NULL, unlike that of "" */
    }
    if (json_is_string(value)) {
        return message_read_text(message, name, json_string_value(value), json_string_length(value), errmsg);
    }
    if (json_is_integer(value)) {
        snprintf(text, sizeof text, "%lld", (long long)json_integer_value(value));
    } else if (json_is_real(value) && f->type == PROTOBUF_C_TYPE_DOUBLE) {
        snprintf(text, sizeof text, "%.17g", json_real_value(value));
    } else if (json_is_boolean(value)) {
        snprintf(text, sizeof text, "%s", json_is_true(value) ? "true" : "false");
    } else {
        return refuse(name, "has the wrong type", errmsg);
    }
    return message_read_text(message, name, text, strlen(text), errmsg);
}

static int read_map(void *message, const char *name, json_t *object, char *errmsg)
{
    const char *key;
    json_t *value;

    json_object_foreach (object, key, value) {
        void *pair = message_add(message, name);
        int rv = pair == NULL ? no_memory(errmsg) : message_read_text(pair, "key", key, strlen(key), errmsg);

        rv = rv != 0 ? rv : read_item(pair, "value", value, errmsg);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

int message_read_json(void *message, const json_t *object, char *errmsg)
{
    const char *name;
    json_t *value;

    json_object_foreach ((json_t *)(uintptr_t)object, name, value) {
        const ProtobufCFieldDescriptor *f = field_named(message, name);
        int rv = 0;

        if (f == NULL) {
            rv = refuse(name, "is not known", errmsg);
        } else if (field_is_map(f) && json_is_object(value)) {
            rv = read_map(message, name, value, errmsg);
        } else if (f->label == PROTOBUF_C_LABEL_REPEATED && json_is_array(value)) {
            for (size_t i = 0; i < json_array_size(value) && rv == 0; i++) {
                rv = read_item(message, name, json_array_get(value, i), errmsg);
            }
        } else {
            rv = read_item(message, name, value, errmsg);
        }
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}
