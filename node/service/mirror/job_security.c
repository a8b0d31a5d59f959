/* The step of the readiness report that compares the users and the security settings of a Cairn source with this
 * cluster's. Neither is copied, and a difference shows only when the clients have moved. */
#include <stdio.h>

#include "node/service/access/security_settings.h"
#include "node/service/access/service_access.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/mirror/mirror_readiness.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/mirror/source_roles.h"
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
        round_note(round, "security_hidden", NULL, -1, "the source's %s could not be compared: %s", what,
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

static void settings_received(struct task *task, struct mirror_request *request)
{
    const struct kafka_describe_acls_response *m = request->response;
    struct mirror_round *round = task->state;
    int16_t code = 0;

    if (request->error == 0) {
        code = m->error_code;
    }
    if (!was_read(round, request, code, "security settings")) {
        return;
    }
    note_hidden(round, m);
    ((struct mirror_job *)round->state)->source_lacks_schemas = m->has_no_schemas;
    struct kafka_string text = m->security_settings;
    json_t *there = text.length > 0 ? json_loadb(text.data, (size_t)text.length, 0, NULL) : NULL;
    json_t *here = security_settings(round->service);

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

void job_compare_security(struct task *task)
{
    static const struct kafka_describe_user_scram_credentials_request all_users = {.users_count = -1};
    static const struct kafka_describe_acls_request settings = {
        .resource_type_filter = KAFKA_RESOURCE_CLUSTER, /* it has few rules, and none is needed */
        .resource_name_filter = {NULL, -1},
        .pattern_type_filter = KAFKA_FILTER_ANY,
        .principal_filter = {NULL, -1},
        .host_filter = {NULL, -1},
        .operation = KAFKA_FILTER_ANY,
        .permission_type = KAFKA_FILTER_ANY,
        .with_security = true,
    };
    struct mirror_round *round = task->state;
    struct source_request *r = round_alloc(round, 2, sizeof *r);

    if (r == NULL || !mirror_source_is_cairn(round_mirror(round)->spec)) {
        return;
    }
    r[0].request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_USER_SCRAM_CREDENTIALS, .body = &all_users};
    r[1].request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_ACLS, .body = &settings};
    round_send(round, &r[0], users_received);
    round_send(round, &r[1], settings_received);
}
