/* DescribeAcls, CreateAcls, DeleteAcls. Kafka's clients do not know rules for subjects, so only mirrors see them. */
#include <stdlib.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/schema/registry.h"
#include "node/kafka/kafka_access.h"
#include "node/service/access/security_settings.h"
#include "proto/kafka/messages/create_acls.h"
#include "proto/kafka/messages/delete_acls.h"
#include "proto/kafka/messages/describe_acls.h"

#define USER "User:"
#define ANY 1 /* in a filter, for each of its numbers */
enum { PATTERN_MATCH = 2, PATTERN_LITERAL, PATTERN_PREFIXED };
enum { PERMISSION_DENY = 2, PERMISSION_ALLOW };

static int8_t pattern_of(const Acl *rule)
{
    return rule->prefixed ? PATTERN_PREFIXED : PATTERN_LITERAL;
}

static int8_t permission_of(const Acl *rule)
{
    return rule->deny ? PERMISSION_DENY : PERMISSION_ALLOW;
}

/* Sets the user or the role of @rule. With another type of principal both stay "", as in no stored rule. */
static void read_principal(struct kafka_access *k, struct kafka_string principal, Acl *rule)
{
    char *text = kafka_access_text(k, principal);

    if (strncmp(text, USER, strlen(USER)) == 0) {
        rule->user = text + strlen(USER);
    } else if (strncmp(text, ACL_ROLE_PREFIX, strlen(ACL_ROLE_PREFIX)) == 0) {
        rule->role = text + strlen(ACL_ROLE_PREFIX);
    }
}

static struct kafka_string principal_of(struct kafka_access *k, const Acl *rule)
{
    return kafka_format(k->r, "%s%s%s", rule->role[0] != '\0' ? ACL_ROLE_PREFIX : USER, rule->role, rule->user);
}

/* For all filters of a request. Tools delete rules with one filter each, so a filter with a name must not have to look
 * at every rule. */
struct rule_index {
    const Acl **by_name; /* all rules */
    const Acl **selected;
};

static int by_name(const void *left, const void *right)
{
    return strcmp((*(const Acl *const *)left)->name, (*(const Acl *const *)right)->name);
}

/* NULL: out of memory. */
static struct rule_index *index_rules(struct kafka_access *k)
{
    const struct access_list *all = kafka_access_list(k);
    struct rule_index *index = k->state;

    if (index != NULL) {
        return index;
    }
    index = kafka_access_array(k, 1, sizeof *index, NULL);
    if (index == NULL) {
        return NULL;
    }
    index->by_name = kafka_access_array(k, all->n, sizeof(Acl *), NULL);
    index->selected = kafka_access_array(k, all->n, sizeof(Acl *), NULL);
    if (k->failed) {
        return NULL;
    }
    for (size_t i = 0; i < all->n; i++) {
        index->by_name[i] = (const Acl *)all->items[i];
    }
    qsort(index->by_name, all->n, sizeof(Acl *), by_name);
    k->state = index;
    return index;
}

/* How many of the @n rules come before @name; with @inclusive, also those that have it. */
static size_t count_before(const Acl *const *rules, size_t n, const char *name, bool inclusive)
{
    size_t begin = 0;

    while (begin < n) {
        size_t middle = begin + (n - begin) / 2;
        int order = strcmp(rules[middle]->name, name);
        if (order < 0 || (order == 0 && inclusive)) {
            begin = middle + 1;
        } else {
            n = middle;
        }
    }
    return begin;
}

/* The rules that fit the filter, in the request's memory. */
static const Acl **select_rules(struct kafka_access *k, const struct kafka_delete_acls_request_filter *f,
                                bool with_subjects, size_t *n)
{
    const struct access_list *all = kafka_access_list(k);
    const char *name = kafka_access_text(k, f->resource_name_filter);
    Acl who = CAIRN__NATIVE__ACL__INIT;
    const int8_t pattern = f->pattern_type_filter;
    const struct rule_index *index = index_rules(k);
    size_t begin = 0;
    size_t end = all->n;

    *n = 0;
    read_principal(k, f->principal_filter, &who);
    if (index == NULL) {
        return NULL;
    }
    if (f->resource_name_filter.length >= 0 && pattern != PATTERN_MATCH) {
        begin = count_before(index->by_name, all->n, name, false);
        end = count_before(index->by_name, all->n, name, true);
    }
    for (size_t i = begin; i < end; i++) {
        const Acl *rule = index->by_name[i];
        if ((rule->resource != ACL_SUBJECT || with_subjects) &&
            (f->resource_type_filter == ANY || f->resource_type_filter == (int8_t)rule->resource) &&
            (f->operation == ANY || f->operation == (int8_t)rule->operation) &&
            (f->permission_type == ANY || f->permission_type == permission_of(rule)) &&
            (pattern == ANY || pattern == PATTERN_MATCH || pattern == pattern_of(rule)) &&
            (f->principal_filter.length < 0 ||
             (strcmp(who.user, rule->user) == 0 && strcmp(who.role, rule->role) == 0)) &&
            (f->host_filter.length < 0 || kafka_string_equal(f->host_filter, kafka_string(rule->host))) &&
            (f->resource_name_filter.length < 0 ||
             (pattern == PATTERN_MATCH ? acl_covers_name(rule, name) : strcmp(name, rule->name) == 0))) {
            index->selected[(*n)++] = rule;
        }
    }
    return index->selected;
}

/* ---- describe ---------------------------------------------------------------------------------------------------- */

static int by_resource(const void *left, const void *right)
{
    const Acl *a = *(const Acl *const *)left;
    const Acl *b = *(const Acl *const *)right;

    return a->resource != b->resource       ? (int)a->resource - (int)b->resource
           : pattern_of(a) != pattern_of(b) ? pattern_of(a) - pattern_of(b)
                                            : strcmp(a->name, b->name);
}

/* For a mirror. They are in the response with the rules, so that both are of the same moment. */
static void describe_members(struct kafka_access *k, struct kafka_describe_acls_response *response)
{
    const struct access_list *all = &service_access_state(k->r->service)->tables[ACCESS_MEMBERS];
    const struct access_list *admins = &service_access_state(k->r->service)->tables[ACCESS_ADMINS];

    response->roles_claim = kafka_string(service_roles_claim(k->r->service));
    response->members = kafka_access_array(k, all->n, sizeof *response->members, &response->members_count);
    for (int32_t i = 0; i < response->members_count; i++) {
        const RoleMember *m = (const RoleMember *)all->items[i];
        response->members[i] =
            (struct kafka_describe_acls_response_member){kafka_string(m->user), kafka_string(m->role), m->deny_only};
    }
    response->admin_roles = kafka_access_array(k, admins->n, sizeof *response->admin_roles, NULL);
    for (size_t i = 0; !k->failed && i < admins->n; i++) {
        const char *role = ((const Admin *)admins->items[i])->role;
        if (role[0] != '\0') {
            response->admin_roles[response->admin_roles_count++].role = kafka_string(role);
        }
    }
}

/* A client that may describe the cluster can read the rules that hide them, so the numbers reveal little. */
static void count_hidden(const struct kafka_request *r, struct kafka_describe_acls_response *response)
{
    const struct metadata_fsm *m = service_metadata(r->service);

    list_for_each (pos, metadata_fsm_topics(m)) {
        const char *name = list_entry(pos, struct metadata_topic, link)->name;
        response->hidden_topics +=
            strncmp(name, "__", 2) != 0 && !service_may(r->service, &r->ctx, ACL_DESCRIBE, ACL_TOPIC, name);
    }
    response->has_no_schemas = true;
    for (const struct registry_subject *s = metadata_fsm_registry(m)->subjects; s != NULL; s = s->hh.next) {
        response->has_no_schemas = response->has_no_schemas && s->n == 0;
        response->hidden_subjects += s->n > 0 && !service_may(r->service, &r->ctx, ACL_DESCRIBE, ACL_SUBJECT, s->name);
    }
}

/* A subject that is named after a topic belongs to it, so its ids are shown to those who may describe the topic. Other
 * subjects may serve any topic. */
static bool lists_subject(const struct kafka_access *k, const char *subject, char topic[METADATA_NAME_MAX + 1])
{
    const struct kafka_describe_acls_request *m = k->message;
    bool is_visible = service_may(k->r->service, &k->r->ctx, ACL_DESCRIBE, ACL_SUBJECT, subject);

    if (is_visible && !m->with_schemas) {
        return false;
    }
    if (registry_topic_of(subject, topic, METADATA_NAME_MAX + 1) == NULL) {
        topic[0] = '\0';
        return is_visible;
    }
    return service_may(k->r->service, &k->r->ctx, ACL_DESCRIBE, ACL_TOPIC, topic);
}

static void describe_schemas(struct kafka_access *k, struct kafka_describe_acls_response *response)
{
    const struct registry *registry = metadata_fsm_registry(service_metadata(k->r->service));
    char topic[METADATA_NAME_MAX + 1];
    size_t n = 0;

    for (const struct registry_subject *s = registry->subjects; s != NULL; s = s->hh.next) {
        n += lists_subject(k, s->name, topic) ? s->n : 0;
    }
    response->schemas = kafka_access_array(k, n, sizeof *response->schemas, NULL);
    for (const struct registry_subject *s = registry->subjects; s != NULL && !k->failed; s = s->hh.next) {
        if (!lists_subject(k, s->name, topic)) {
            continue;
        }
        struct kafka_string name = kafka_format(k->r, "%s", topic);
        for (uint32_t i = 0; i < s->n; i++) {
            response->schemas[response->schemas_count++] = (struct kafka_describe_acls_response_schema){
                .topic = name,
                .id = (int32_t)s->versions[i].schema->id,
                .checksum = security_schema_checksum(s->versions[i].schema)};
        }
    }
}

static void describe_protection(struct kafka_access *k, struct kafka_describe_acls_response *response)
{
    const struct service *s = k->r->service;
    char *url = security_registry_url(s, &k->r->ctx);

    response->protection = (int32_t)security_protection(s);
    response->erase_deadline_ms = cluster_config_number(service_metadata(s), CLUSTER_CONFIG_ERASE_DEADLINE_MS);
    response->registry_url = url != NULL ? kafka_format(k->r, "%s", url) : kafka_string(NULL);
    free(url);
}

static void describe_security(struct kafka_access *k, struct kafka_describe_acls_response *response)
{
    count_hidden(k->r, response);
    describe_protection(k, response);
    describe_schemas(k, response);
    response->security_settings = kafka_string("");
    if (!service_may(k->r->service, &k->r->ctx, ACL_DESCRIBE_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        return;
    }
    json_t *settings = security_settings(k->r->service);
    size_t size = json_dumpb(settings, NULL, 0, JSON_COMPACT);
    char *text = size <= INT16_MAX ? kafka_access_array(k, size, 1, NULL) : NULL;

    response->security_settings = kafka_string(NULL);
    if (size > 0 && text != NULL) {
        response->security_settings = (struct kafka_string){text, (int32_t)json_dumpb(settings, text, size, JSON_COMPACT)};
    }
    json_decref(settings);
}

static void describe(struct kafka_access *k)
{
    const struct kafka_describe_acls_request *m = k->message;
    const struct kafka_delete_acls_request_filter filter = {m->resource_type_filter, m->resource_name_filter,
                                                            m->pattern_type_filter,  m->principal_filter,
                                                            m->host_filter,          m->operation,
                                                            m->permission_type};
    struct kafka_describe_acls_response *response = k->response;
    size_t n;
    const Acl **rules = select_rules(k, &filter, m->with_subjects, &n);
    struct kafka_describe_acls_response_acl *acls = kafka_access_array(k, n, sizeof *acls, NULL);

    response->error_message = kafka_string(NULL);
    response->with_subjects = m->with_subjects;
    response->resources = kafka_access_array(k, n, sizeof *response->resources, NULL);
    if (k->failed) {
        return;
    }
    if (m->with_roles) {
        describe_members(k, response);
    }
    if (m->with_security) {
        describe_security(k, response);
    }
    qsort(rules, n, sizeof *rules, by_resource);
    for (size_t i = 0; i < n; i++) {
        const Acl *rule = rules[i];
        if (i == 0 || by_resource(&rules[i - 1], &rules[i]) != 0) {
            response->resources[response->resources_count++] = (struct kafka_describe_acls_response_resource){
                .resource_type = (int8_t)rule->resource,
                .resource_name = kafka_string(rule->name),
                .pattern_type = pattern_of(rule),
                .acls = &acls[i],
            };
        }
        response->resources[response->resources_count - 1].acls_count++;
        acls[i] = (struct kafka_describe_acls_response_acl){principal_of(k, rule),
                                                            kafka_string(rule->host), (int8_t)rule->operation,
                                                            permission_of(rule)};
    }
}

int kafka_describe_acls(struct kafka_request *r)
{
    static const struct kafka_access_api api = {ACCESS_ACLS, .run = describe};
    return kafka_access(r, &api);
}

/* ---- create ------------------------------------------------------------------------------------------------------ */

static void create_begin(struct kafka_access *k)
{
    const struct kafka_create_acls_request *m = k->message;
    struct kafka_create_acls_response *response = k->response;

    response->results =
        kafka_access_array(k, (size_t)m->creations_count, sizeof *response->results, &response->results_count);
}

static void create(struct kafka_access *k)
{
    const struct kafka_create_acls_request *m = k->message;
    struct kafka_create_acls_response *response = k->response;

    for (int32_t i = 0; i < m->creations_count; i++) {
        const struct kafka_create_acls_request_creation *in = &m->creations[i];
        Acl rule = acl_make("", in->operation, in->resource_type,
                            kafka_access_text(k, in->resource_name), kafka_access_text(k, in->host));
        char text[ERRMSG_SIZE] = "a rule is for \"" USER "name\" or \"" ACL_ROLE_PREFIX "role\", "
                                 "is literal or prefixed, and allows or denies";

        read_principal(k, in->principal, &rule);
        bool has_principal = rule.role[0] != '\0' || rule.user[0] != '\0';
        rule.prefixed = in->resource_pattern_type == PATTERN_PREFIXED;
        rule.deny = in->permission_type == PERMISSION_DENY;
        if (!has_principal || pattern_of(&rule) != in->resource_pattern_type ||
            permission_of(&rule) != in->permission_type || access_check(ACCESS_ACLS, &rule.base, text) != 0) {
            response->results[i].error_code = KAFKA_ERROR_INVALID_REQUEST;
            response->results[i].error_message = kafka_format(k->r, "%s", text);
        } else {
            response->results[i].error_message = kafka_string(NULL);
            kafka_access_add(k, &k->access.put, &rule.base);
        }
    }
}

static void create_fail(struct kafka_access *k)
{
    struct kafka_create_acls_response *response = k->response;

    for (int32_t i = 0; i < response->results_count; i++) {
        kafka_access_fail(k, &response->results[i].error_code, &response->results[i].error_message);
    }
}

int kafka_create_acls(struct kafka_request *r)
{
    static const struct kafka_access_api api = {ACCESS_ACLS, create_begin, create, create_fail};
    return kafka_access(r, &api);
}

/* ---- delete ------------------------------------------------------------------------------------------------------ */

static void delete_begin(struct kafka_access *k)
{
    const struct kafka_delete_acls_request *m = k->message;
    struct kafka_delete_acls_response *response = k->response;

    response->filter_results = kafka_access_array(k, (size_t)m->filters_count, sizeof *response->filter_results,
                                                  &response->filter_results_count);
}

/* The answer has copies of the texts, because the rules are gone by then. */
static void delete_rules(struct kafka_access *k)
{
    const struct kafka_delete_acls_request *m = k->message;
    struct kafka_delete_acls_response *response = k->response;

    k->too_many = m->filters_count > KAFKA_ACCESS_ITEMS_MAX;
    for (int32_t i = 0; !k->too_many && i < m->filters_count; i++) {
        struct kafka_delete_acls_response_filter_result *out = &response->filter_results[i];
        size_t n;
        const Acl **rules = select_rules(k, &m->filters[i], false, &n);

        out->error_message = kafka_string(NULL);
        out->matching_acls = kafka_access_array(k, n, sizeof *out->matching_acls, &out->matching_acls_count);
        for (int32_t j = 0; j < out->matching_acls_count; j++) {
            out->matching_acls[j] = (struct kafka_delete_acls_response_matching_acl){
                .error_message = kafka_string(NULL),
                .resource_type = (int8_t)rules[j]->resource,
                .resource_name = kafka_string(kafka_access_text(k, kafka_string(rules[j]->name))),
                .pattern_type = pattern_of(rules[j]),
                .principal = principal_of(k, rules[j]),
                .host = kafka_format(k->r, "%s", rules[j]->host),
                .operation = (int8_t)rules[j]->operation,
                .permission_type = permission_of(rules[j]),
            };
            kafka_access_add(k, &k->access.remove, &rules[j]->base);
        }
    }
}

static void delete_fail(struct kafka_access *k)
{
    struct kafka_delete_acls_response *response = k->response;

    for (int32_t i = 0; i < response->filter_results_count; i++) {
        struct kafka_delete_acls_response_filter_result *out = &response->filter_results[i];
        out->matching_acls_count = 0;
        kafka_access_fail(k, &out->error_code, &out->error_message);
    }
}

int kafka_delete_acls(struct kafka_request *r)
{
    static const struct kafka_access_api api = {ACCESS_ACLS, delete_begin, delete_rules, delete_fail};
    return kafka_access(r, &api);
}
