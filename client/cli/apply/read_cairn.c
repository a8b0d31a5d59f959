/* Reads the format that cairn export writes. deploy/site/reference/declarations.md describes it. */
#include <ctype.h>
#include <stdlib.h>

#include "client/cli/apply/declaration.h"
#include "client/cli/schemas/registry.h"
#include "proto/base/text.h"
#include "proto/schema/json_printer.h"
#include "proto/schema/schema.h"

#define PASSWORD_FILE_MAX_BYTES 4096
#define SUBJECT_MAX_BYTES 512
#define JSON_BYTES_PER_BYTE 96 /* the most that Jansson allocates for a text, as for [{},{},...] */

static void read_topic(struct declaration *d, const struct node *n)
{
    declare_topic(d, n, node_text(n, "name", NULL), node_number(n, "partitions"), node_number(n, "replication"),
                  node_map(n, "configs", NULL));
}

static void read_configs(struct declaration *d, const struct node *configs, const char *group)
{
    for (size_t i = 0; i < configs->n; i += 2) {
        const struct node *key = configs->items[i];
        struct declared_config *config = apply_alloc(sizeof *config);

        *config = (struct declared_config){declared_value(key, configs->items[i + 1]), group};
        declare_item(&d->configs, key, "config",
                     group[0] != '\0' ? apply_format("group.%s.%s", group, key->text) : key->text, config);
    }
}

static void read_group(struct declaration *d, const struct node *n)
{
    const char *name = node_text(n, "name", "");

    if (name[0] == '\0') {
        problem(n, "the field \"name\" is missing");
    } else {
        read_configs(d, node_map(n, "configs", NULL), name);
    }
}

static void read_acl(struct declaration *d, const struct node *n)
{
    uint32_t resource = declared_word(acl_resource_name, node_text(n, "resource", ""));
    Acl acl = acl_make(node_text(n, "user", ""), ACL_NOTHING, resource,
                       node_text(n, "name", resource == ACL_CLUSTER ? ACL_CLUSTER_NAME : ""),
                       node_text(n, "host", ACL_EVERY));

    acl.role = node_text(n, "role", "");
    acl.prefixed = node_flag(n, "prefixed");
    acl.deny = node_flag(n, "deny");
    declare_acls(d, n, &acl, node_list(n, "operations"));
}

static void read_quota(struct declaration *d, const struct node *n)
{
    Quota quota = CAIRN__NATIVE__QUOTA__INIT;
    bool has_limit = false;

    quota.user = node_text(n, "user", "");
    quota.client = node_text(n, "client", "");
    quota.address = node_text(n, "address", "");
    for (enum quota_kind kind = QUOTA_PRODUCE; kind < QUOTA_KIND_END; kind++) {
        if (node_get(n, quota_kind_name(kind)) != NULL) {
            declare_quota(d, &quota, kind, node_get(n, quota_kind_name(kind)));
            has_limit = true;
        }
    }
    if (!has_limit) {
        problem(n, "a quota needs a limit, such as producer_byte_rate");
    }
}

/* No message repeats what stands here, because it may be the password itself. */
static const char *read_password(const struct node *n)
{
    const struct node *file = node_get(n, "file");
    const struct node *env = node_get(n, "env");

    if (n->type != NODE_MAP || n->n != 2 || (file == NULL && env == NULL)) {
        problem(n, "a password cannot be written here: use \"password: {file: PATH}\" or \"password: {env: NAME}\"");
        return NULL;
    }
    if (file != NULL) {
        return declare_password(n, declared_file(n, node_text(n, "file", ""), PASSWORD_FILE_MAX_BYTES));
    }
    const char *text = getenv(node_text(n, "env", ""));
    if (text == NULL) {
        problem(env, "the environment variable for this password is not set");
    }
    return declare_password(n, text);
}

static void read_user(struct declaration *d, const struct node *n)
{
    struct declared_user user = {.admin = node_flag(n, "admin") ? CHOICE_YES : CHOICE_NO};

    user.logs_in_by_password = user.admin == CHOICE_NO;
    if (node_get(n, "password") != NULL) {
        user.password = read_password(node_get(n, "password"));
    }
    declare_user(d, n, node_text(n, "name", NULL), &user);
}

static void declare_role_item(struct declaration *d, const struct node *at, enum access_table table, void *item)
{
    char text[ERRMSG_SIZE];

    if (access_check(table, item, text) != 0) {
        problem(at, "%s", text);
        return;
    }
    const struct item *same = item_find(d->roles, access_key(item));
    if (same == NULL) { /* several files may add to a role */
        item_add(&d->roles, access_key(item), item)->at = at;
    } else if (table == ACCESS_MEMBERS && ((RoleMember *)same->value)->deny_only != ((RoleMember *)item)->deny_only) {
        problem(at, "a user cannot be in both \"members\" and \"deny_only\" of a role");
    }
}

static void read_role(struct declaration *d, const struct node *n)
{
    static const char *const keys[] = {"members", "deny_only"};
    char *name = node_text(n, "name", NULL);

    for (size_t k = 0; k < 2; k++) {
        const struct node *users = node_list(n, keys[k]);
        for (size_t i = 0; i < users->n; i++) {
            if (node_is_null(users->items[i])) {
                problem(users->items[i], "a member has no name. Quote \"null\" if it is one");
            }
            RoleMember *member = apply_message(&cairn__native__role_member__descriptor);
            member->role = name;
            member->user = users->items[i]->type == NODE_TEXT ? users->items[i]->text : member->user;
            member->deny_only = k == 1;
            declare_role_item(d, users->items[i], ACCESS_MEMBERS, member);
        }
    }
    if (node_flag(n, "admin")) {
        Admin *admin = apply_message(&cairn__native__admin__descriptor);
        admin->role = name;
        declare_role_item(d, n, ACCESS_ADMINS, admin);
    } else if (node_get(n, "admin") != NULL && item_find(d->not_admins, name) == NULL) {
        item_add(&d->not_admins, name, NULL)->at = n;
    }
    if (node_get(n, "admin") != NULL && item_find(d->roles, name) != NULL && item_find(d->not_admins, name) != NULL) {
        problem(n, "role \"%s\" is declared with both \"admin: true\" and \"admin: false\"", name);
    }
}

/* ---- schemas ---- */

/* In upper case. "": absent. */
static const char *read_word(const struct node *n, const char *key, const char *allowed)
{
    char *word = apply_format("%s", node_text(n, key, ""));

    for (char *at = word; *at != '\0'; at++) {
        *at = (char)toupper((unsigned char)*at);
    }
    if (word[0] != '\0' && (!text_listed(allowed, word) || strpbrk(word, ", ") != NULL)) {
        problem(node_get(n, key), "\"%s\" must be one of: %s", key, allowed);
    }
    return word;
}

static json_t *read_references(const struct node *list)
{
    json_t *references = json_array();

    for (size_t i = 0; i < list->n; i++) {
        const struct node *n = list->items[i];
        if (node_check(n, "a reference", "name, subject, version")) {
            (void)node_text(n, "version", NULL);
            json_array_append_new(references,
                                  json_pack("{s:s, s:s, s:i}", "name", node_text(n, "name", NULL), "subject",
                                            node_text(n, "subject", NULL), "version", (int)node_number(n, "version")));
        }
    }
    return references;
}

static void read_contract(const struct node *n, const char *key, json_t *body)
{
    const char *text = node_text(n, key, "");

    apply_charge(JSON_BYTES_PER_BYTE * strlen(text));
    json_t *value = apply_keep_json(json_exact_load(text, strlen(text), JSON_ALLOW_NUL, NULL));

    if (json_is_object(value)) {
        json_object_set(body, key, value);
    } else if (text[0] != '\0') {
        problem(node_get(n, key), "\"%s\" must be a JSON object in quotes", key);
    }
}

static struct declared_version read_version(const struct node *n)
{
    const char *file = node_text(n, "file", "");
    const char *type = read_word(n, "type", "AVRO, PROTOBUF, JSON");
    char *text =
        file[0] != '\0' ? declared_file(n, file, 4 * (size_t)SCHEMA_TEXT_MAX_BYTES) : node_text(n, "schema", NULL);
    struct declared_version v = {.at = n, .number = node_number(n, "version"), .id = node_number(n, "id")};

    if (file[0] != '\0' && node_get(n, "schema") != NULL) {
        problem(n, "a version has either \"schema\" or \"file\"");
    }
    if (text == NULL) {
        return v;
    }
    apply_charge(strlen(text) + JSON_BYTES_PER_BYTE * (4 + 8 * node_list(n, "references")->n));
    type = type[0] != '\0' ? type : schema_format_name(schema_detect(file[0] != '\0' ? file : NULL, text));
    if (file[0] != '\0' && !text_is(type, "PROTOBUF")) {
        text_blank_json_comments(text);
    }
    v.body = apply_keep_json(json_pack("{s:s, s:s, s:o}", "schema", text, "schemaType", type, "references",
                                       read_references(node_list(n, "references"))));
    if (v.body == NULL) {
        problem(n, "the schema is not valid UTF-8");
    }
    read_contract(n, "metadata", v.body);
    read_contract(n, "ruleSet", v.body);
    char *request = json_printer_dump(v.body, false);
    if (request != NULL && strlen(request) + REGISTRY_TARGET_MAX > SCHEMA_TEXT_MAX_BYTES) {
        problem(n, "the schema is too large: it has %zu bytes as a JSON request, and the limit is 1 MiB",
                strlen(request));
    }
    free(request);
    return v;
}

/* The registry judges a name only when it stores something under it. */
static void check_subject_name(const struct node *at, const char *name)
{
    bool is_valid = strlen(name) <= SUBJECT_MAX_BYTES && !text_begins(name, ":*:");

    for (const char *c = name; *c != '\0'; c++) {
        is_valid = is_valid && !iscntrl((unsigned char)*c);
    }
    if (!is_valid) {
        problem(at, "a subject's name has at most %d bytes and no control characters, and is not in the context \"*\"",
                SUBJECT_MAX_BYTES);
    }
}

static void read_subject(struct declaration *d, const struct node *n)
{
    struct declared_subject *s = apply_alloc(sizeof *s);
    const struct node *versions = node_list(n, "versions");
    const char *level = read_word(
        n, "compatibility", "NONE, BACKWARD, BACKWARD_TRANSITIVE, FORWARD, FORWARD_TRANSITIVE, FULL, FULL_TRANSITIVE");
    bool has_normalize = node_get(n, "normalize") != NULL;

    s->config = apply_keep_json(json_pack("{s:s*, s:o*}", "compatibility", level[0] != '\0' ? level : NULL, "normalize",
                                          has_normalize ? json_boolean(node_flag(n, "normalize")) : NULL));
    s->mode = read_word(n, "mode", "READWRITE, READONLY, READONLY_OVERRIDE, IMPORT");
    for (size_t i = 0; i < versions->n; i++) {
        if (node_check(versions->items[i], "a version",
                       "schema, file, type, references, version, id, metadata, ruleSet")) {
            APPEND(s->versions, s->n_versions, read_version(versions->items[i]));
        }
    }
    /* A null in place of a name must not select the whole registry. */
    const struct node *given = node_find(n, "subject");
    bool is_null = node_is_null(given) && given != NULL && given->text[0] != '\0';
    const char *name = node_text(n, "subject", versions->n > 0 || is_null ? NULL : "");
    check_subject_name(n, name);
    declare_item(&d->subjects, n, "subject", name, s);
}

void declare_document(struct declaration *d, const struct node *document)
{
    static const struct {
        const char *key;
        const char *what;
        const char *fields;
        void (*read)(struct declaration *d, const struct node *n);
    } lists[] = {
        {"topics", "a topic", "name, partitions, replication, configs", read_topic},
        {"groups", "a group", "name, configs", read_group},
        {"acls", "an ACL", "user, role, resource, name, prefixed, operations, host, deny", read_acl},
        {"quotas", "a quota",
         "user, client, address, producer_byte_rate, consumer_byte_rate, controller_mutation_rate, "
         "connection_creation_rate, connection_count",
         read_quota},
        {"users", "a user", "name, password, admin", read_user},
        {"roles", "a role", "name, members, deny_only, admin", read_role},
        {"schemas", "a subject", "subject, compatibility, normalize, mode, versions", read_subject},
    };

    if (!node_check(document, "a document", "configs, topics, groups, users, roles, acls, quotas, schemas")) {
        return;
    }
    read_configs(d, node_map(document, "configs", NULL), "");
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        const struct node *list = node_list(document, lists[i].key);
        for (size_t k = 0; k < list->n; k++) {
            if (node_check(list->items[k], lists[i].what, lists[i].fields)) {
                lists[i].read(d, list->items[k]);
            }
        }
    }
}
