/* The audit log for all calls at once, by the descriptions of their messages. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/native/native_internal.h"
#include "node/service/audit_names.h"
#include "node/service/service_audit.h"
#include "proto/auth/acl_text.h"
#include "proto/native/merge.h"

struct account {
    FILE *out;
    const char *message; /* the name of the one whose field is visited */
    int error;      /* the first one of a part */
    bool effective; /* a part has no error, or an unknown outcome */
};

/* Call @visit for each value in @m, which may be NULL. Messages are values, too. */
static void walk(struct account *a, const ProtobufCMessage *m,
                 void (*visit)(struct account *a, const ProtobufCFieldDescriptor *f, const void *value))
{
    for (unsigned i = 0; m != NULL && i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        const void *quantifier = (const char *)m + f->quantifier_offset;
        const void *first = (const char *)m + f->offset;
        size_t n = (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0 || *(const uint32_t *)quantifier == f->id;
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            n = *(const size_t *)quantifier;
            first = *(void *const *)first;
        }
        for (size_t k = 0; k < n; k++) {
            a->message = m->descriptor->short_name;
            visit(a, f, (const char *)first + k * field_item_size(f));
        }
    }
}

static void print(struct account *a, const ProtobufCFieldDescriptor *f, const void *value);

static void print_message(struct account *a, const char *name, const ProtobufCMessage *m)
{
    const Acl *rule = (const Acl *)m;

    if (m == NULL || protobuf_c_message_get_packed_size(m) == 0) {
        return;
    }
    fprintf(a->out, " %s={", name);
    if (m->descriptor == &cairn__native__acl__descriptor && acl_operation_name(rule->operation) != NULL &&
        acl_resource_name(rule->resource) != NULL) {
        if (rule->role[0] != '\0') { /* first, where no user's name can be */
            fprintf(a->out, " role=%s", rule->role);
        }
        fprintf(a->out, " %s%s%s %s %s %s%s%s from %s", rule->deny ? "deny" : "allow", rule->role[0] != '\0' ? "" : " ",
                rule->user, acl_operation_name(rule->operation), acl_resource_name(rule->resource), rule->name,
                rule->prefixed ? "*" : "", acl_has_plain_star(rule->name, false) && !rule->prefixed ? " (literal)" : "",
                rule->host);
    } else if (m->descriptor != &cairn__native__mirror_secrets__descriptor) {
        walk(a, m, print);
    }
    fputs(" }", a->out);
}

/* RESTORE_ACCEPT_LOSS is printed as accept_loss. */
static void print_name(struct account *a, const ProtobufCFieldDescriptor *f, long long number)
{
    const ProtobufCEnumValue *value =
        f->type == PROTOBUF_C_TYPE_ENUM ? protobuf_c_enum_descriptor_get_value(f->descriptor, (int)number) : NULL;

    if (value == NULL) {
        audit_print_name(a->out, a->message, f->name, number);
        return;
    }
    const char *prefix_end = strchr(value->name, '_');
    fprintf(a->out, " %s_name=", f->name);
    for (const char *c = prefix_end != NULL ? prefix_end + 1 : value->name; *c != '\0'; c++) {
        fputc(tolower((unsigned char)*c), a->out);
    }
}

/* Dead letters are selected by a part of their header failure_reason. */
static bool quotes_records(const struct account *a, const ProtobufCFieldDescriptor *f)
{
    return strcmp(a->message, "DeadLettersRequest") == 0 && strcmp(f->name, "reason") == 0;
}

/* Of bytes, only the ids of topics are printed, because all secrets are bytes or in a MirrorSecrets. Empty values are
 * left out. */
static void print(struct account *a, const ProtobufCFieldDescriptor *f, const void *value)
{
    char text[UUID_TEXT_SIZE];
    struct uuid id;
    long long number;

    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        print_message(a, f->name, *(ProtobufCMessage *const *)value);
        break;
    case PROTOBUF_C_TYPE_STRING:
        if (**(char *const *)value != '\0' && quotes_records(a, f)) {
            fprintf(a->out, " %s=(hidden)", f->name);
        } else if (**(char *const *)value != '\0') {
            fprintf(a->out, " %s=%.256s", f->name, *(char *const *)value);
        }
        break;
    case PROTOBUF_C_TYPE_BYTES:
        if (strcmp(f->name, "topic_id") == 0 && native_uuid(value, &id)) {
            fprintf(a->out, " %s=%s", f->name, uuid_format(&id, text));
        }
        break;
    case PROTOBUF_C_TYPE_DOUBLE:
        fprintf(a->out, " %s=%.15g", f->name, *(const double *)value);
        break;
    default:
        number = field_item_size(f) == sizeof number ? *(const int64_t *)value : *(const int32_t *)value;
        if (number != 0 && strcmp(f->name, "timeout_ms") != 0) {
            fprintf(a->out, " %s=%lld", f->name, number);
            print_name(a, f, number);
        }
    }
}

char *native_audit_detail(const ProtobufCMessage *request)
{
    char detail[SERVICE_AUDIT_REQUEST_SIZE];
    struct account a = {.out = fmemopen(detail, sizeof detail - 1, "w")};

    if (a.out == NULL) {
        return NULL;
    }
    detail[1] = '\0';
    detail[sizeof detail - 1] = '\0';
    walk(&a, request, print);
    fclose(a.out);
    return strdup(detail + 1); /* without the first blank */
}

static void note(struct account *a, int error)
{
    a->error = a->error != 0 ? a->error : error;
    a->effective = a->effective || error == 0 || error == ERR_UNKNOWN_OUTCOME || error == ERR_TIMEOUT;
}

static void note_parts(struct account *a, const ProtobufCFieldDescriptor *f, const void *value)
{
    if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
        walk(a, *(ProtobufCMessage *const *)value, note_parts);
    } else if (f->type == PROTOBUF_C_TYPE_UINT32 && strcmp(f->name, "error") == 0) {
        note(a, *(const int32_t *)value);
    }
}

void native_audit(struct native_request *request, int status, const ProtobufCMessage *response)
{
    struct account a = {0};

    walk(&a, response, note_parts);
    if (a.error == 0) {
        note(&a, status);
    }
    if (a.effective || !service_is_refusal(a.error)) { /* a refusal is in the audit log already */
        service_audit(request->session->service, &request->ctx, request->audit, a.error != 0 ? err_name(a.error) : NULL,
                      a.effective);
    }
    free(request->audit);
    request->audit = NULL;
}
