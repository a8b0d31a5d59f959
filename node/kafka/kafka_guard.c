/* Rights, throttling and the audit log for all APIs at once, by the descriptions of their messages. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/kafka/kafka_config.h"
#include "node/service/audit_names.h"
#include "node/service/service_audit.h"
#include "node/service/service_quota.h"

static void *at(const void *message, size_t offset)
{
    return (char *)(uintptr_t)message + offset;
}

/* A field of the response itself, if a value can be set in the request's version. Otherwise NULL. */
static void *field_of(const struct kafka_request *r, const void *response, const char *name)
{
    const struct kafka_struct *body = r->header.api->response->body;

    for (uint32_t i = 0; i < body->fields_count; i++) {
        const struct kafka_field *f = &body->fields[i];
        if (strcmp(f->name, name) == 0 && (kafka_field_in(f, r->version) || (f->flags & KAFKA_FIELD_IGNORABLE) != 0)) {
            return at(response, f->offset);
        }
    }
    return NULL;
}

int16_t kafka_authorize(struct kafka_request *r, enum acl_resource resource, struct kafka_string name)
{
    char text[ACL_NAME_MAX + 2]; /* a longer name is cut, and then equals no rule's name */
    int32_t length = name.length < 0 ? 0 : name.length > ACL_NAME_MAX ? ACL_NAME_MAX + 1 : name.length;

    for (int32_t i = 0; i < length; i++) {
        text[i] = name.data[i] == '\0' ? '\1' : name.data[i];
    }
    text[length] = '\0';
    return kafka_error_from_err(service_authorize(r->service, &r->ctx, resource, text), KAFKA_PARTITION);
}

int16_t kafka_authorize_config(struct kafka_request *r, int8_t type, struct kafka_string name)
{
    return type == KAFKA_RESOURCE_TOPIC   ? kafka_authorize(r, ACL_TOPIC, name)
           : type == KAFKA_RESOURCE_GROUP ? kafka_authorize(r, ACL_GROUP, name)
                                          : kafka_authorize(r, ACL_CLUSTER, kafka_string(ACL_CLUSTER_NAME));
}

int32_t kafka_cluster_operations(struct kafka_request *r)
{
    int32_t bits = service_operations(r->service, &r->ctx, ACL_CLUSTER, ACL_CLUSTER_NAME);
    return (bits & 1 << ACL_DESCRIBE) != 0 ? bits : 0;
}

/* KIP-219: the answer leaves at once and says how long to wait. A client that does not wait is held for that time. */
void kafka_throttle(struct kafka_request *r, const void *response)
{
    uint32_t ms = service_throttle_ms(r->service, &r->ctx);
    int32_t *field = ms == 0 || response == NULL ? NULL : field_of(r, response, "throttle_time_ms");

    if (ms > 0) {
        r->session->throttled_until_ms = service_deadline_ms(r->service, ms);
    }
    if (field != NULL) {
        *field = (int32_t)ms;
    }
}

/* ---- the audit log ----------------------------------------------------------------------------------------------- */

struct account {
    const char *api;
    int16_t version;
    FILE *out;
    int16_t error;  /* the first one */
    bool effective; /* a part has no error, or an unknown outcome */
};

/* Call @visit for each value in @message. Structs are values, too. */
static void walk(struct account *a, const struct kafka_struct *s, const void *message,
                 void (*visit)(struct account *a, const struct kafka_field *f, const void *value))
{
    for (uint32_t i = 0; i < s->fields_count; i++) {
        const struct kafka_field *f = &s->fields[i];
        const void *first = at(message, f->offset);
        int32_t n = (f->flags & KAFKA_FIELD_ARRAY) != 0 ? *(const int32_t *)at(message, f->count_offset) : 1;
        if ((f->flags & (KAFKA_FIELD_ARRAY | KAFKA_FIELD_POINTER)) != 0) {
            first = *(void *const *)first;
        }
        for (int32_t k = 0; first != NULL && k < n && kafka_field_in(f, a->version); k++) {
            visit(a, f, at(first, (size_t)k * kafka_field_item_size(f)));
        }
    }
}

/* Bytes are left out, because all secrets are bytes. */
static void print(struct account *a, const struct kafka_field *f, const void *value)
{
    const struct kafka_string *text = value;
    char id[UUID_TEXT_SIZE];

    if (f->type == KAFKA_TYPE_STRUCT) {
        fprintf(a->out, " %s={", f->name);
        walk(a, f->inner, value, print);
        fputs(" }", a->out);
    } else if (f->type == KAFKA_TYPE_STRING && text->length > 0) {
        fprintf(a->out, " %s=%.*s", f->name, text->length > 256 ? 256 : text->length, text->data);
    } else if (f->type == KAFKA_TYPE_UUID && !uuid_is_nil(value)) {
        fprintf(a->out, " %s=%s", f->name, uuid_format(value, id));
    } else if (f->type == KAFKA_TYPE_FLOAT64) {
        fprintf(a->out, " %s=%.15g", f->name, *(const double *)value);
    } else if (f->type <= KAFKA_TYPE_INT64 && strcmp(f->name, "timeout_ms") != 0) {
        fprintf(a->out, " %s=%lld", f->name,
                f->type == KAFKA_TYPE_INT64   ? (long long)*(const int64_t *)value
                : f->type == KAFKA_TYPE_INT32 ? *(const int32_t *)value
                : f->type == KAFKA_TYPE_INT16 ? *(const int16_t *)value
                                              : *(const int8_t *)value);
    }
    if (f->type == KAFKA_TYPE_INT8) {
        audit_print_name(a->out, a->api, f->name, *(const int8_t *)value);
    }
}

static void note_error(struct account *a, const struct kafka_field *f, const void *value)
{
    if (f->type == KAFKA_TYPE_STRUCT) {
        walk(a, f->inner, value, note_error);
    } else if (strcmp(f->name, "error_code") == 0) {
        int16_t code = *(const int16_t *)value;
        a->error = a->error != 0 ? a->error : code;
        a->effective = a->effective || code == 0 || code == KAFKA_ERROR_REQUEST_TIMED_OUT;
    }
}

void kafka_audit(struct kafka_request *r, const void *response)
{
    const struct kafka_message *request = r->header.api->request;
    struct account a = {.api = r->ctx.call->name, .version = r->version};
    char *detail = kafka_alloc(r, SERVICE_AUDIT_REQUEST_SIZE, 1);
    void *message = kafka_alloc(r, 1, request->body->size);
    struct arena arena;

    walk(&a, r->header.api->response->body, response, note_error);
    if (!a.effective &&
        (a.error == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED || a.error == KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED ||
         a.error == KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED)) {
        return; /* the refusal is in the audit log already */
    }
    arena_init(&arena, KAFKA_DECODED_MAX_BYTES);
    if (detail != NULL && message != NULL && kafka_decode(request, &r->whole, r->version, &arena, message) == 0) {
        a.out = fmemopen(detail, SERVICE_AUDIT_REQUEST_SIZE - 1, "w");
    }
    if (a.out != NULL) {
        walk(&a, request->body, message, print);
        fclose(a.out);
    }
    arena_close(&arena);
    service_audit(r->service, &r->ctx, detail != NULL ? detail + 1 : "",
                  a.error != 0 ? kafka_error_name(a.error) : NULL, a.effective);
}
