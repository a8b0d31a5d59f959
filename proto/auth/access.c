#include "proto/auth/access.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "proto/auth/host.h"

#define BIT(operation) (1u << ACL_##operation)

const char *acl_resource_name(uint32_t resource)
{
    static const char *const names[] = {[ACL_TOPIC] = "topic", "group", "cluster", "transactional-id"};
    return resource == ACL_SUBJECT ? "subject" : resource <= ACL_TRANSACTIONAL_ID ? names[resource] : NULL;
}

const char *acl_operation_name(uint32_t operation)
{
    static const char *const names[ACL_OPERATION_END] = {
        [ACL_ALL] = "all",  "read",          "write",           "create",
        "delete",           "alter",         "describe",        "cluster-action",
        "describe-configs", "alter-configs", "idempotent-write"};
    return operation < ACL_OPERATION_END ? names[operation] : NULL;
}

const char *quota_kind_name(uint32_t kind)
{
    static const char *const names[QUOTA_KIND_END] = {
        [QUOTA_PRODUCE] = "producer_byte_rate",          [QUOTA_FETCH] = "consumer_byte_rate",
        [QUOTA_PARTITIONS] = "controller_mutation_rate", [QUOTA_CONNECTION_RATE] = "connection_creation_rate",
        [QUOTA_CONNECTIONS] = "connection_count",
    };
    return kind < QUOTA_KIND_END ? names[kind] : NULL;
}

uint32_t access_number_of(const char *(*name_of)(uint32_t number), const char *name)
{
    for (uint32_t number = 1; name != NULL && number <= ACL_SUBJECT; number++) {
        if (name_of(number) != NULL && strcasecmp(name_of(number), name) == 0) {
            return number;
        }
    }
    return 0;
}

uint32_t acl_operations_of(enum acl_resource resource)
{
    const uint32_t configs = BIT(DESCRIBE_CONFIGS) | BIT(ALTER_CONFIGS);

    switch (resource) {
    case ACL_TOPIC:
        return BIT(READ) | BIT(WRITE) | BIT(CREATE) | BIT(DELETE) | BIT(ALTER) | BIT(DESCRIBE) | configs;
    case ACL_GROUP:
        return BIT(READ) | BIT(DELETE) | BIT(DESCRIBE) | configs;
    case ACL_CLUSTER:
        return BIT(CREATE) | BIT(ALTER) | BIT(DESCRIBE) | BIT(CLUSTER_ACTION) | BIT(IDEMPOTENT_WRITE) | configs;
    case ACL_TRANSACTIONAL_ID:
        return BIT(WRITE) | BIT(DESCRIBE);
    case ACL_SUBJECT:
        return BIT(READ) | BIT(WRITE) | BIT(DELETE) | BIT(DESCRIBE) | configs;
    }
    return 0;
}

bool acl_covers_operation(const Acl *rule, enum acl_operation operation)
{
    uint32_t covering = 1u << operation | BIT(ALL);

    if (!rule->deny && operation == ACL_DESCRIBE) {
        covering |= BIT(READ) | BIT(WRITE) | BIT(DELETE) | BIT(ALTER);
    } else if (!rule->deny && operation == ACL_DESCRIBE_CONFIGS) {
        covering |= BIT(ALTER_CONFIGS);
    }
    return (covering >> rule->operation & 1) != 0;
}

bool acl_covers_name(const Acl *rule, const char *name)
{
    return rule->prefixed ? strncmp(rule->name, name, strlen(rule->name)) == 0
                          : strcmp(rule->name, ACL_EVERY) == 0 || strcmp(rule->name, name) == 0;
}

Acl acl_make(const char *user, enum acl_operation operation, enum acl_resource resource, const char *name,
             const char *host)
{
    Acl acl = CAIRN__NATIVE__ACL__INIT;

    acl.user = (char *)(uintptr_t)user;
    acl.operation = operation;
    acl.resource = resource;
    acl.name = (char *)(uintptr_t)name;
    acl.host = (char *)(uintptr_t)host;
    return acl;
}

ProtobufCMessage **access_items(const AccessItems *items, enum access_table table, size_t *n)
{
    const ProtobufCFieldDescriptor *field = &cairn__native__access_items__descriptor.fields[table];
    ProtobufCMessage **list = NULL;

    *n = 0;
    if (items != NULL) {
        memcpy(n, (const char *)items + field->quantifier_offset, sizeof *n);
        memcpy(&list, (const char *)items + field->offset, sizeof list);
    }
    return list;
}

void access_items_set(AccessItems *items, enum access_table table, ProtobufCMessage **list, size_t n)
{
    const ProtobufCFieldDescriptor *field = &cairn__native__access_items__descriptor.fields[table];

    memcpy((char *)items + field->quantifier_offset, &n, sizeof n);
    memcpy((char *)items + field->offset, &list, sizeof list);
}

/* ---- what is valid: each function returns what is wrong, or NULL ------------------------------------------------- */

static const char bad_user[] = "a user's name has 1 to 255 bytes (1024 without a password) and no control characters, "
                               "and is none of *, " QUOTA_DEFAULT ", " ACCESS_ANONYMOUS " and " ACCESS_LOCAL;
static const char bad_role[] = "a role's name has 1 to 1024 bytes and no control characters, and is not *";
static const char user_and_role[] = "give a user or a role, not both";

static bool is_name(const char *name, size_t length_max)
{
    for (const char *at = name; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ') {
            return false;
        }
    }
    return name[0] != '\0' && strlen(name) <= length_max;
}

bool access_principal_valid(const char *user)
{
    return is_name(user, ACCESS_PRINCIPAL_SIZE - 1) && strcmp(user, ACL_EVERY) != 0 &&
           strcmp(user, QUOTA_DEFAULT) != 0 && strcmp(user, ACCESS_ANONYMOUS) != 0 && strcmp(user, ACCESS_LOCAL) != 0;
}

bool access_user_valid(const char *user)
{
    return strlen(user) < ACCESS_USER_SIZE && access_principal_valid(user);
}

bool access_role_valid(const char *role)
{
    return is_name(role, ACCESS_PRINCIPAL_SIZE - 1) && strcmp(role, ACL_EVERY) != 0;
}

bool access_has_role(const AccessItems *items)
{
    bool found = items != NULL && items->n_members > 0;

    for (size_t i = 0; items != NULL && i < items->n_acls; i++) {
        found = found || items->acls[i]->role[0] != '\0';
    }
    for (size_t i = 0; items != NULL && i < items->n_admins; i++) {
        found = found || items->admins[i]->role[0] != '\0';
    }
    return found;
}

bool access_has_long_user(const AccessItems *items)
{
    bool found = false;

    if (items == NULL) {
        return false;
    }
    for (size_t i = 0; i < items->n_acls; i++) {
        found = found || strlen(items->acls[i]->user) >= ACCESS_USER_SIZE;
    }
    for (size_t i = 0; i < items->n_admins; i++) {
        found = found || strlen(items->admins[i]->user) >= ACCESS_USER_SIZE;
    }
    for (size_t i = 0; i < items->n_quotas; i++) {
        found = found || strlen(items->quotas[i]->user) >= ACCESS_USER_SIZE;
    }
    return found;
}

bool access_has_long_client(const AccessItems *items)
{
    for (size_t i = 0; items != NULL && i < items->n_quotas; i++) {
        if (strlen(items->quotas[i]->client) >= QUOTA_OLD_CLIENT_SIZE) {
            return true;
        }
    }
    return false;
}

char **access_manager(const ProtobufCMessage *item)
{
    return (char **)((uintptr_t)item +
                     protobuf_c_message_descriptor_get_field_by_name(item->descriptor, "managed_by")->offset);
}

bool access_has_manager(const AccessItems *items)
{
    for (enum access_table table = 0; table < ACCESS_TABLES; table++) {
        size_t n;
        ProtobufCMessage **list = access_items(items, table, &n);
        for (size_t i = 0; i < n; i++) {
            if (**access_manager(list[i]) != '\0') {
                return true;
            }
        }
    }
    return false;
}

static const char *check_acl(const void *item)
{
    const Acl *a = item;

    if (a->role[0] != '\0' && (a->user[0] != '\0' || !access_role_valid(a->role))) {
        return a->user[0] != '\0' ? user_and_role : bad_role;
    }
    if (a->role[0] == '\0' && !is_name(a->user, ACCESS_PRINCIPAL_SIZE - 1)) {
        return "a rule needs a user of 1 to 1024 bytes without control characters, or * for everybody";
    }
    if (acl_resource_name(a->resource) == NULL) {
        return "a rule is for a topic, a group, a transactional id, a subject or the cluster";
    }
    if (acl_operation_name(a->operation) == NULL) {
        return "the rule's operation is not known";
    }
    if (!is_name(a->name, ACL_NAME_MAX)) {
        return "a rule needs a name of 1 to 1024 bytes without control characters, or * for all names";
    }
    if (a->resource == ACL_CLUSTER && (a->prefixed || strcmp(a->name, ACL_CLUSTER_NAME) != 0)) {
        return "in rules, the cluster's name is " ACL_CLUSTER_NAME;
    }
    return host_range_valid(a->host) ? NULL : "a rule's host is an IP address, a network such as 10.0.0.0/8, or *";
}

static const char *check_credential(const void *item)
{
    const Credential *c = item;

    if (!access_user_valid(c->user)) {
        return bad_user;
    }
    if (c->mechanism != SCRAM_SHA_256 && c->mechanism != SCRAM_SHA_512) {
        return "the mechanism is SCRAM-SHA-256 or SCRAM-SHA-512";
    }
    if (c->iterations < SCRAM_ITERATIONS_MIN || c->iterations > SCRAM_ITERATIONS_MAX) {
        return "a password is hashed with 4096 to 16384 iterations";
    }
    if (c->salt.len == 0 || c->salt.len > SCRAM_SALT_MAX || c->stored_key.len != scram_key_size(c->mechanism) ||
        c->server_key.len != c->stored_key.len) {
        return "the salt has 1 to 128 bytes, and each key has the size of the mechanism's hash";
    }
    return NULL;
}

static const char *check_admin(const void *item)
{
    const Admin *a = item;

    if (a->role[0] == '\0') {
        return access_principal_valid(a->user) ? NULL : bad_user;
    }
    if (a->user[0] != '\0') {
        return user_and_role;
    }
    return access_role_valid(a->role) ? NULL : bad_role;
}

static const char *check_member(const void *item)
{
    const RoleMember *m = item;

    if (!access_principal_valid(m->user)) {
        return bad_user;
    }
    return access_role_valid(m->role) ? NULL : bad_role;
}

static const char *check_quota(const void *item)
{
    const Quota *q = item;
    char host[HOST_SIZE];

    if ((q->address[0] != '\0') == (q->user[0] != '\0' || q->client[0] != '\0')) {
        return "a quota is for a user, a client id, both of them, or else for an address";
    }
    if (strlen(q->user) >= ACCESS_PRINCIPAL_SIZE || strlen(q->client) >= QUOTA_CLIENT_SIZE) {
        return "in a quota, a user and a client id have at most 1024 bytes each";
    }
    if (q->address[0] != '\0' && strcmp(q->address, QUOTA_DEFAULT) != 0 &&
        strcmp(host_of(q->address, host), q->address) != 0) {
        return "a quota's address is an IP address in its shortest form, such as 10.0.0.7 or fd00::7";
    }
    if (quota_kind_name(q->kind) == NULL) {
        return "the quotas are producer_byte_rate, consumer_byte_rate, controller_mutation_rate, "
               "connection_creation_rate and connection_count";
    }
    return q->value >= 0.001 && q->value <= 1e19 ? NULL : "a quota's value is a number from 0.001 on";
}

int access_check(enum access_table table, const ProtobufCMessage *item, char *text)
{
    static const char *(*const checks[])(const void *) = {check_acl, check_credential, check_admin, check_quota,
                                                          check_member};
    const char *wrong =
        item->n_unknown_fields > 0 ? "the item has fields that this node does not know" : checks[table](item);
    if (wrong == NULL && strlen(*access_manager(item)) > ACCESS_MANAGER_MAX) {
        wrong = "managed_by has at most 63 bytes";
    }
    if (wrong == NULL) {
        return 0;
    }
    snprintf(text, ERRMSG_SIZE, "%s", wrong);
    return ERR_INVALID;
}
