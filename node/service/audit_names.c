#include "node/service/audit_names.h"

#include <string.h>

#include "proto/auth/access.h"

#define NAMES(...)                                                                                                     \
    .names = (const char *const[]){__VA_ARGS__}, .n_names = sizeof((const char *const[]){__VA_ARGS__}) / sizeof(char *)

/* The first row counts whose @message is a part of the message's name. */
static const struct named_field {
    const char *message;
    const char *field;
    const char *const *names; /* by number */
    size_t n_names;
    const char *(*name_of)(uint32_t number); /* for the other numbers */
} fields[] = {
    {"DeadLetters", "action", NAMES("list", "redrive", "discard")},
    {"DeletedTopics", "action", NAMES("list", "undelete", "purge")},
    {"ChangeNode", "change", NAMES("list", "decommission", "cancel_decommission", "replace", "cancel_replace")},
    {"DrainNode", "change", NAMES("status", "drain", "undrain")},
    {"Quota", "kind", .name_of = quota_kind_name},
    {"alter_configs", "resource_type", NAMES([2] = "topic", [4] = "broker", [8] = "broker_logger", [32] = "group")},
    {"", "config_operation", NAMES("set", "delete", "append", "subtract")},
    {"", "resource_type", NAMES([1] = "any"), .name_of = acl_resource_name},
    {"", "resource_type_filter", NAMES([1] = "any"), .name_of = acl_resource_name},
    {"", "resource_pattern_type", NAMES([3] = "literal", "prefixed")},
    {"", "pattern_type_filter", NAMES([1] = "any", "match", "literal", "prefixed")},
    {"", "operation", NAMES([1] = "any"), .name_of = acl_operation_name},
    {"", "permission_type", NAMES([1] = "any", "deny", "allow")},
    {"", "mechanism", NAMES([SCRAM_SHA_256] = "SCRAM-SHA-256", [SCRAM_SHA_512] = "SCRAM-SHA-512")},
    {"", "election_type", NAMES("preferred", "unclean")},
    {"", "upgrade_type", NAMES([1] = "upgrade", "safe_downgrade", "unsafe_downgrade")},
};

void audit_print_name(FILE *out, const char *message, const char *field, long long number)
{
    const struct named_field *f = fields;
    const struct named_field *end = fields + (sizeof fields / sizeof fields[0]);

    while (f < end && (strcmp(f->field, field) != 0 || strstr(message, f->message) == NULL)) {
        f++;
    }
    if (f == end || number < 0 || number > UINT32_MAX) {
        return;
    }
    const char *name = (size_t)number < f->n_names ? f->names[number] : NULL;
    if (name == NULL && f->name_of != NULL) {
        name = f->name_of((uint32_t)number);
    }
    if (name != NULL) {
        (void)fprintf(out, " %s_name=%s", field, name);
    }
}
