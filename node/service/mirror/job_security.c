/* The step of the readiness report that compares the users and the security settings of a Cairn source with this
 * cluster's. Neither is copied, and a difference shows only when the clients have moved. Less protection stops a
 * promotion, and so do schemas that the mirror does not copy. */
#include <stdio.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/schema/registry.h"
#include "node/service/access/security_settings.h"
#include "node/service/access/service_access.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/mirror/mirror_readiness.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/mirror/source_roles.h"
#include "node/service/service_internal.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_user_scram_credentials.h"

#define LISTED_MAX 20
#define KAFKA_FILTER_ANY 1
#define KAFKA_RESOURCE_CLUSTER 4

/* Returns whether there is a response to compare. */
static bool was_read(struct mirror_round *round, const struct mirror_request *request, int16_t code, const char *what)
{
    if (request->error == 0 && code == 0) {
        return true;
    }
    if (code == KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED) {
        round_note(round, "security_hidden", NULL, -1,
                   "the mirror's user lacks Describe on the source's cluster, so the %s are not compared", what);
    } else {
        round_wait(round, NULL, -1, "the source's %s could not be compared: %s", what,
                   request->error != 0 ? request->text : kafka_error_name(code));
    }
    return false;
}

/* A client uses one mechanism, so each of the source's is needed. */
static bool exists_here(const struct mirror_round *round, char *name,
                        const struct kafka_describe_user_scram_credentials_response_result *user)
{
    Credential key = CAIRN__NATIVE__CREDENTIAL__INIT;
    bool found = true;

    key.user = name;
    for (int32_t i = 0; found && i < user->credential_infos_count; i++) {
        key.mechanism = (uint32_t)user->credential_infos[i].mechanism;
        found = round_find_access(round, ACCESS_CREDENTIALS, &key) != NULL;
    }
    return found;
}

static void users_received(struct task *task, struct mirror_request *request)
{
    const struct kafka_describe_user_scram_credentials_response *m = request->response;
    struct mirror_round *round = task->state;
    int16_t code = 0;
    size_t missing = 0;

    if (request->error == 0) {
        code = m->error_code;
    }
    if (!was_read(round, request, code, "users")) {
        return;
    }
    for (int32_t i = 0; i < m->results_count; i++) {
        char *name = round_text(round, m->results[i].user);
        if (name == NULL || strcmp(name, round_mirror(round)->spec->source->sasl_user) == 0 ||
            exists_here(round, name, &m->results[i])) {
            continue;
        }
        missing++;
        if (missing <= LISTED_MAX) {
            round_note(round, "users_missing", NULL, -1, "user \"%.200s\" can log in to the source, but not here",
                       name);
        }
    }
    if (missing > LISTED_MAX) {
        round_note(round, "users_missing", NULL, -1, "%zu more users can log in to the source, but not here",
                   missing - LISTED_MAX);
    }
}

static void note_difference(struct mirror_round *round, const char *key, const json_t *there, const json_t *here)
{
    round_note(round, "security_differs", NULL, -1, "%.100s is \"%.150s\" at the source, and \"%.150s\" here", key,
               json_is_string(there) ? json_string_value(there) : "", here != NULL ? json_string_value(here) : "");
}

static void compare_settings(struct mirror_round *round, json_t *there, json_t *here)
{
    const char *key;
    json_t *value;

    json_object_foreach (json_object_get(there, SECURITY_ADMINISTRATORS), key, value) {
        if (json_object_get(json_object_get(here, SECURITY_ADMINISTRATORS), key) == NULL) {
            mirror_note_set_remedy(
                round_note(round, "users_missing", NULL, -1, "%.200s is an administrator only at the source", key),
                "make it one here too");
        }
    }
    (void)json_object_del(there, SECURITY_ADMINISTRATORS);
    (void)json_object_del(here, SECURITY_ADMINISTRATORS);
    json_object_foreach (there, key, value) {
        if (!json_equal(value, json_object_get(here, key))) {
            note_difference(round, key, value, json_object_get(here, key));
        }
    }
    json_object_foreach (here, key, value) {
        if (json_object_get(there, key) == NULL) {
            note_difference(round, key, NULL, value);
        }
    }
}

/* job_visibility.c cannot notice a rule that denies only some names. */
static void note_hidden(struct mirror_round *round, const struct kafka_describe_acls_response *m)
{
    if (m->hidden_topics > 0) {
        round_note(round, "topics_hidden", NULL, -1,
                   "topics that the source hides from the mirror's user, and that are not copied: %d",
                   (int)m->hidden_topics);
    }
    if (m->hidden_subjects > 0 && round_mirror(round)->spec->registry != NULL) {
        round_note(round, "subjects_hidden", NULL, -1, "subjects that the source hides from the mirror's user: %d",
                   (int)m->hidden_subjects);
    }
}

static void lacks_protection(struct mirror_round *round, const char *what, const char *config)
{
    mirror_note_set_remedy(
        round_block(round, MIRROR_LESS_PROTECTED, NULL, -1, "the primary %s, but the standby does not", what),
        "set %s on the standby", config);
}

static void compare_protection(struct mirror_round *round, uint32_t there, int64_t deadline_ms)
{
    static const struct {
        uint32_t bits;
        const char *what;
        const char *config;
    } rows[] = {
        {PROTECTION_SOME_LOGINS, "requires logins", "authentication=required"},
        {PROTECTION_ALL_LOGINS, "requires logins on all listeners", "authentication=required for each listener"},
        {PROTECTION_SOME_ACLS, "enforces ACLs", "authorization=enforce"},
        {PROTECTION_ALL_ACLS, "enforces ACLs on all listeners", "authorization=enforce for each listener"},
        {PROTECTION_SOME_TLS, "requires TLS", "tls=required"},
        {PROTECTION_ALL_TLS, "requires TLS on all listeners", "tls=required for each listener"},
        {PROTECTION_KEEPS_TOPICS, "forbids deleting topics", "delete.topic.enable=false"},
    };
    uint32_t lacking = there & ~security_protection(round->service);
    int64_t own_ms = cluster_config_number(service_metadata(round->service), CLUSTER_CONFIG_ERASE_DEADLINE_MS);
    char config[64];

    lacking &= ~((lacking & (PROTECTION_SOME_LOGINS | PROTECTION_SOME_ACLS | PROTECTION_SOME_TLS)) << 1); /* implied */
    round_drop_notes(round, MIRROR_LESS_PROTECTED, NULL);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if ((lacking & rows[i].bits) != 0) {
            lacks_protection(round, rows[i].what, rows[i].config);
        }
    }
    if (deadline_ms > 0 && (own_ms == 0 || own_ms > deadline_ms)) {
        (void)snprintf(config, sizeof config, "erase.deadline.ms=%lld", (long long)deadline_ms);
        lacks_protection(round, "erases deleted records within its deadline", config);
    }
}

static bool has_setting(const json_t *settings, const char *key, const char *value)
{
    const char *text = json_string_value(json_object_get(settings, key));

    return text != NULL && strcmp(text, value) == 0;
}

/* Release 0.8.0 tells only its settings, and hides them only if it enforces ACLs. They do not show a guarded port, so
 * any port that the mirror uses with TLS and credentials counts as one. */
static uint32_t protection_of(const struct mirror_round *round, const struct kafka_describe_acls_response *m,
                              const json_t *settings)
{
    const Cairn__Native__MirrorSource *source = round_mirror(round)->spec->source;
    bool may_be_guarded = source->tls && source->secrets_id != 0;
    uint32_t bits = (uint32_t)m->protection;

    if (bits == 0 && (may_be_guarded || has_setting(settings, "authentication", "required"))) {
        bits |= PROTECTION_SOME_LOGINS;
    }
    if (m->protection == 0 && (m->security_settings.length == 0 || has_setting(settings, "authorization", "enforce"))) {
        bits |= PROTECTION_SOME_ACLS;
    }
    return bits;
}

/* The id may have different schemas in different contexts. */
static bool has_schema(const struct registry *registry, const struct kafka_describe_acls_response_schema *wanted)
{
    uint32_t id = (uint32_t)wanted->id;

    for (const struct registry_link *link = registry_index_find(registry->by_id, &id, sizeof id); link != NULL;
         link = link->next) {
        if (security_schema_checksum(container_of((uintptr_t)link, struct registry_schema, by_id)) ==
            wanted->checksum) {
            return true;
        }
    }
    return false;
}

/* If the mirror copies schemas, the source lists only those that it hides from the mirror. */
static void compare_schemas(struct mirror_round *round, const struct kafka_describe_acls_response *m)
{
    const Cairn__Native__MirrorSpec *spec = round_mirror(round)->spec;
    const struct registry *registry = metadata_fsm_registry(service_metadata(round->service));
    bool is_release_080 = m->protection == 0 && m->security_settings.length >= 0; /* it lists no schemas */
    struct mirror_note *note = NULL;
    int32_t example = 0;
    size_t n = 0;

    round_drop_notes(round, MIRROR_SYNC_OFF, NULL);
    for (int32_t i = 0; i < m->schemas_count; i++) {
        bool is_needed = m->schemas[i].topic.length == 0 || round_find_topic(round, m->schemas[i].topic) != NULL;
        if (is_needed && !has_schema(registry, &m->schemas[i])) {
            example = m->schemas[i].id;
            n++;
        }
    }
    if (n > 0) {
        note = round_block(round, MIRROR_SYNC_OFF, NULL, -1,
                           "the standby lacks %zu of the primary's schemas, such as id %d, so their records cannot be "
                           "decoded there",
                           n, (int)example);
    } else if (is_release_080 && !m->has_no_schemas && spec->registry == NULL) {
        note =
            round_block(round, MIRROR_SYNC_OFF, NULL, -1, "the primary has schemas, and the mirror does not copy them");
    }
    mirror_note_needs_operator(note);
    if (spec->registry != NULL) {
        mirror_note_set_remedy(note,
                               "allow the mirror's user Read and DescribeConfigs on their subjects at the source");
    } else {
        mirror_note_set_remedy(note, "run \"cairn mirror alter %s --registry URL\" with the primary's HTTP port",
                               spec->name);
    }
}

static void settings_received(struct task *task, struct mirror_request *request)
{
    const struct kafka_describe_acls_response *m = request->response;
    struct mirror_round *round = task->state;
    int16_t code = 0;

    if (request->error == 0) {
        code = m->error_code;
    }
    if (code == KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED) {
        compare_protection(round, PROTECTION_SOME_ACLS, 0);
    }
    if (!was_read(round, request, code, "security settings")) {
        return;
    }
    note_hidden(round, m);
    compare_schemas(round, m);
    struct kafka_string text = m->security_settings;
    json_t *there = text.length > 0 ? json_loadb(text.data, (size_t)text.length, 0, NULL) : NULL;
    json_t *here = security_settings(round->service);

    compare_protection(round, protection_of(round, m, there), m->erase_deadline_ms);
    if (json_is_object(there) && here != NULL) {
        compare_settings(round, there, here);
    } else {
        round_note(round, "security_hidden", NULL, -1, "the security settings are not compared, because %s",
                   text.length == 0 ? "the mirror's user lacks DescribeConfigs on the source's cluster"
                                    : "the source does not list them");
    }
    json_decref(there);
    json_decref(here);
}

struct kafka_describe_acls_request mirror_security_request(bool with_schemas)
{
    return (struct kafka_describe_acls_request){
        .resource_type_filter = KAFKA_RESOURCE_CLUSTER, /* it has few rules, and none is needed */
        .resource_name_filter = {NULL, -1},
        .pattern_type_filter = KAFKA_FILTER_ANY,
        .principal_filter = {NULL, -1},
        .host_filter = {NULL, -1},
        .operation = KAFKA_FILTER_ANY,
        .permission_type = KAFKA_FILTER_ANY,
        .with_security = true,
        .with_schemas = with_schemas,
    };
}

void job_compare_security(struct task *task)
{
    static const struct kafka_describe_user_scram_credentials_request all_users = {.users_count = -1};
    struct mirror_round *round = task->state;
    struct source_request *r = round_alloc(round, 2, sizeof *r);
    struct kafka_describe_acls_request *settings = round_alloc(round, 1, sizeof *settings);

    if (round->job->ended || !mirror_source_is_cairn(round_mirror(round)->spec)) {
        return;
    }
    *settings = mirror_security_request(round_mirror(round)->spec->registry == NULL);
    r[0].request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_USER_SCRAM_CREDENTIALS, .body = &all_users};
    r[1].request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_ACLS, .body = settings};
    round_send(round, &r[0], users_received);
    round_send(round, &r[1], settings_received);
}
