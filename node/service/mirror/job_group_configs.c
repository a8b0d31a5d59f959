/* The job that copies the configs of the source's groups, which include Cairn's retry rules.
 *
 * A group belongs to the source if the source lists it, as a group or as an owner of configs, or has done so since this
 * job began. Its configs here then become those that are set there. Other groups keep theirs, which are
 * reported. */
#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <xxhash.h>

#include "node/fsm/metadata/queue_rules.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/mirror/local_changes.h"
#include "node/service/mirror/local_items.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_internal.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/kafka/messages/list_config_resources.h"
#include "proto/kafka/messages/list_groups.h"

#define GROUPS_AT_ONCE 50
#define UNSUPPORTED_MS 600000 /* a broker before Kafka 4.0 logs an error for each request */
#define RESOURCE_GROUP 32     /* Kafka's numbers */
#define SOURCE_GROUP_CONFIG 8
#define KEY_PREFIX "group.*."

/* Only the first four members outlast a round. */
struct group_configs {
    struct mirror_job job;
    json_t *owners;                /* as keys: the groups that had configs at the source when they were last read */
    uint64_t unsupported_until_ms; /* the source has no group configs */
    struct local_changes local;

    bool listed;    /* the source has named the groups that have configs */
    json_t *wanted; /* the groups to read, each with true if its configs can decide which records it gets */
    bool warned;    /* of a group that may not be read */
    const char **names;
    uint32_t n_names;
    uint32_t next;
    struct source_request *request;
    struct kafka_describe_configs_request body;
    struct kafka_describe_configs_request_resource resources[GROUPS_AT_ONCE];
    Cairn__Command__SetConfigs changes;
};

static void group_configs_check(const struct task *t)
{
    const struct group_configs *c = t->state;

    assert(c->next <= c->n_names && c->body.resources_count <= GROUPS_AT_ONCE);
}

static void group_configs_free(struct task *t)
{
    struct group_configs *c = t->state;

    json_decref(c->owners);
    local_changes_close(&c->local);
}

/* See local_changes_keep(). A value is NULL if it is not set. */
static bool keeps_config(struct mirror_round *round, const char *key, const char *here, const char *wanted)
{
    struct group_configs *c = round->state;
    char name[LOCAL_ITEM_NAME_SIZE];

    (void)snprintf(name, sizeof name, "the config %s", key);
    return local_changes_keep(&c->local, round, name, here != NULL ? XXH3_64bits(here, strlen(here)) : 0,
                              wanted != NULL ? XXH3_64bits(wanted, strlen(wanted)) : 0);
}

/* ---- which groups ---- */

static void want_group(struct mirror_round *round, const char *name, bool essential)
{
    const struct group_configs *c = round->state;

    if (name != NULL && name[0] != '\0' && json_object_set_new_nocheck(c->wanted, name, json_boolean(essential)) != 0) {
        round_fail(round, NULL, -1, "cannot list the group configs: %s", err_text(ERR_NOMEM));
    }
}

static void owners_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_list_config_resources_response *m = request->response;
    struct group_configs *c = round->state;
    int16_t code = request->error == 0 ? m->error_code : 0;

    if (code == KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED) {
        round_note(round, MIRROR_SYNC_DIFFERS, NULL, -1,
                   "the configs of groups that do not exist yet are not copied: the mirror's user needs the "
                   "DescribeConfigs permission on the source cluster");
    } else if (request->error == 0 && code == 0) {
        c->listed = true;
        for (int32_t i = 0; i < m->config_resources_count; i++) {
            want_group(round, round_text(round, m->config_resources[i].resource_name), true);
        }
    } else if (request->error != ERR_VERSION) {
        round_fail(round, NULL, -1, "cannot list the source's group configs: %s",
                   request->error != 0 ? request->text : kafka_error_name(code));
        job_end_round(task);
    }
}

static void list_owners(struct task *task)
{
    static int8_t types[] = {RESOURCE_GROUP};
    static const struct kafka_list_config_resources_request body = {.resource_types = types, .resource_types_count = 1};
    struct mirror_round *round = task->state;
    struct group_configs *c = round->state;

    *c = (struct group_configs){.job = c->job,
                                .owners = c->owners != NULL ? c->owners : json_object(),
                                .unsupported_until_ms = c->unsupported_until_ms,
                                .local = c->local,
                                .wanted = task_own(task, json_object(), mirror_json_release),
                                .request = round_alloc(round, 1, sizeof *c->request)};
    round_list_topics(round, "group_configs_not_copied", NULL);
    round_start(round, mirror_syncs(round_mirror(round)));
    if (round->job->ended || round->began_ms < c->unsupported_until_ms) {
        job_end_round(task);
        return;
    }
    c->request->request =
        (struct mirror_request){.api = KAFKA_API_LIST_CONFIG_RESOURCES, .version_min = 1, .body = &body};
    round_send(round, c->request, owners_received);
}

static bool is_group_config(enum cluster_config id)
{
    return strncmp(cluster_config_rows[id].rule.key, KEY_PREFIX, strlen(KEY_PREFIX)) == 0;
}

static bool has_configs_here(const struct metadata_fsm *m, const char *group)
{
    for (enum cluster_config id = 0; id < CLUSTER_CONFIGS; id++) {
        if (is_group_config(id) && cluster_config_named(m, id, group) != NULL) {
            return true;
        }
    }
    return false;
}

/* Only a share group's configs decide which records it gets. */
static void groups_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_list_groups_response *m = request->response;
    const struct group_configs *c = round->state;

    if (request->error != 0 || m->error_code != 0) {
        round_fail(round, NULL, -1, "cannot read the group configs of the source's broker %d: %s", (int)request->broker,
                   request->error != 0 ? request->text : kafka_error_name(m->error_code));
        return;
    }
    for (int32_t i = 0; i < m->groups_count; i++) {
        const char *name = round_text(round, m->groups[i].group_id);
        if (name != NULL && (!c->listed || json_object_get(c->wanted, name) != NULL ||
                             has_configs_here(service_metadata(round->service), name))) {
            want_group(round, name, kafka_string_equal(m->groups[i].protocol_type, kafka_string("share")));
        }
    }
}

static void list_groups(struct task *task)
{
    static const struct kafka_list_groups_request all;
    struct mirror_round *round = task->state;
    struct source_request *requests = round_alloc(round, round->n_brokers, sizeof *requests);

    for (uint32_t i = 0; requests != NULL && i < round->n_brokers; i++) {
        requests[i].request = (struct mirror_request){
            .target = MIRROR_TO_BROKER, .broker = round->brokers[i], .api = KAFKA_API_LIST_GROUPS, .body = &all};
        round_send(round, &requests[i], groups_received);
    }
}

/* The configs of the groups that the source has not named. */
static void report_other_groups(struct mirror_round *round)
{
    const struct metadata_fsm *m = service_metadata(round->service);
    const struct group_configs *c = round->state;
    struct local_items report = local_items_begin(round, "group configs");
    const char **groups = (const char **)round_alloc(round, cluster_config_count(m), sizeof *groups);
    const char **keys = (const char **)round_alloc(round, cluster_config_count(m), sizeof *keys);
    char group[CLUSTER_CONFIG_KEY_SIZE];
    uint32_t n = 0;

    cluster_config_for_each (setting, m) {
        enum cluster_config id = cluster_config_find(setting->key, group);
        if (round->job->ended || id == CLUSTER_CONFIGS || !is_group_config(id) ||
            json_object_get(c->wanted, group) != NULL) {
            continue;
        }
        (void)keeps_config(round, setting->key, setting->value, setting->value);
        if (c->listed && !metadata_mirror_config_is_local(round_mirror(round)->spec,
                                                          cluster_config_rows[id].rule.key + strlen(KEY_PREFIX))) {
            groups[n] = round_text(round, kafka_string(group));
            keys[n++] = setting->key;
        }
    }
    const bool *selected = round_select_groups(round, groups, n);
    for (uint32_t i = 0; selected != NULL && i < n; i++) {
        if (selected[i]) {
            local_items_add_config(&report, keys[i]);
        }
    }
    local_items_end(&report);
}

static void select_groups(struct task *task)
{
    struct mirror_round *round = task->state;
    struct group_configs *c = round->state;
    const char *name;
    json_t *value;
    uint32_t n = 0;

    json_object_foreach (c->owners, name, value) {
        if (json_object_get(c->wanted, name) == NULL) {
            want_group(round, name, true);
        }
    }
    c->names = (const char **)round_alloc(round, json_object_size(c->wanted), sizeof *c->names);
    if (c->names == NULL) {
        return;
    }
    json_object_foreach (c->wanted, name, value) {
        c->names[n++] = name;
    }
    const bool *selected = round_select_groups(round, c->names, n);
    for (uint32_t i = 0; selected != NULL && i < n; i++) {
        if (selected[i]) {
            c->names[c->n_names++] = c->names[i];
        }
    }
    local_changes_begin(&c->local);
    report_other_groups(round);
}

/* ---- their configs ---- */

static void add_change(struct mirror_round *round, const char *key, const char *value)
{
    struct group_configs *c = round->state;
    Cairn__Command__Setting *setting = round_alloc(round, 1, sizeof *setting);

    if (setting != NULL) {
        cairn__command__setting__init(setting);
        setting->key = round_text(round, kafka_string(key));
        setting->value = round_text(round, kafka_string(value));
        c->changes.set[c->changes.n_set++] = setting;
    }
}

static int check_value(const struct metadata_fsm *m, const char *key, const char *group, const char *value, char *why)
{
    enum cluster_config id = cluster_config_find(key, NULL);
    int rv = cluster_config_check(m, key, value, why);

    if (rv == 0 && queue_is_config(id)) {
        rv = queue_config_check(m, id, group, value, why);
    }
    if (rv == 0 && cluster_config_named(m, id, group) == NULL && !cluster_config_has_room(m)) {
        (void)snprintf(why, ERRMSG_SIZE, "this cluster has reached its limit of configs");
        return ERR_TOO_BIG;
    }
    return rv;
}

/* These only tune assignments, so a value that cannot be copied must not hold up a promotion. */
static bool is_optional(enum cluster_config id)
{
    return cluster_config_has_no_effect(id) || id == CLUSTER_CONFIG_STREAMS_OFFSETS_MS ||
           id == CLUSTER_CONFIG_STREAMS_ASSIGNOR;
}

/* @resets: a config that is not set at the source is removed here. */
static void take_config(struct mirror_round *round, const char *group,
                        const struct kafka_describe_configs_response_config *from, bool resets)
{
    const struct metadata_fsm *m = service_metadata(round->service);
    bool is_set = from->config_source == SOURCE_GROUP_CONFIG && from->value.length > 0;
    char key[2 * CLUSTER_CONFIG_KEY_SIZE];
    char owner[CLUSTER_CONFIG_KEY_SIZE] = "";
    char why[ERRMSG_SIZE];

    int at = snprintf(key, sizeof key, "group.%.*s.", CLUSTER_CONFIG_KEY_SIZE, group);
    const char *name = key + at;
    (void)snprintf(key + at, sizeof key - (size_t)at, "%.*s", (int)from->name.length, from->name.data);
    enum cluster_config id = strlen(key) < CLUSTER_CONFIG_KEY_SIZE ? cluster_config_find(key, owner) : CLUSTER_CONFIGS;
    if (metadata_mirror_config_is_local(round_mirror(round)->spec, name)) {
        return;
    }
    char *value = is_set ? round_text(round, from->value) : NULL;
    bool has_names = id == CLUSTER_CONFIG_QUEUE_DEAD_TOPIC || id == CLUSTER_CONFIG_QUEUE_EXTERNAL ||
                     id == CLUSTER_CONFIG_STREAMS_RACK_TAGS;
    for (char *p = value; p != NULL && *p != '\0' && *p != ':' && !has_names; p++) {
        *p = (char)tolower((unsigned char)*p); /* Kafka takes its words in any case */
    }
    if (id == CLUSTER_CONFIGS || strcmp(owner, group) != 0 ||
        (is_optional(id) && value != NULL && check_value(m, key, group, value, why) != 0)) {
        if (is_set) {
            round_note(round, MIRROR_SYNC_DIFFERS, NULL, -1,
                       "the group config %.100s of \"%.200s\" is not copied: Cairn does not support it", name, group);
        }
        return;
    }
    const char *here = cluster_config_named(m, id, group);
    bool differs = value != NULL ? here == NULL || strcmp(here, value) != 0 : here != NULL && resets;
    if (differs && value != NULL && check_value(m, key, group, value, why) != 0) {
        round_wait(
            round, NULL, -1,
            "the group config %.60s of \"%.100s\" is not copied: %.200s. Set it here, and add it to the mirror's "
            "--local-configs",
            name, group, why);
        differs = false;
    }
    if (!keeps_config(round, key, here, differs ? value : here) && differs) {
        add_change(round, key, value != NULL ? value : "");
    }
}

static void take_group(struct mirror_round *round, const char *group,
                       const struct kafka_describe_configs_response_result *from)
{
    const struct group_configs *c = round->state;
    /* Retries that were enabled here for a group of Kafka bring configs along, which must stay. */
    bool resets = cluster_config_named(service_metadata(round->service), CLUSTER_CONFIG_QUEUE_RETRIES, group) == NULL;
    size_t n_pending = c->changes.n_set + c->local.n_kept;
    bool has_configs = false;

    for (int32_t i = 0; i < from->configs_count; i++) {
        resets = resets || kafka_string_equal(from->configs[i].name, kafka_string("retries.enable"));
        has_configs = has_configs || from->configs[i].config_source == SOURCE_GROUP_CONFIG;
    }
    for (int32_t i = 0; i < from->configs_count; i++) {
        take_config(round, group, &from->configs[i], resets);
    }
    /* The source lists some of the optional configs only while they are set. */
    for (enum cluster_config id = 0; id < CLUSTER_CONFIGS; id++) {
        if (!is_optional(id)) {
            continue;
        }
        const struct kafka_describe_configs_response_config unset = {
            .name = kafka_string(cluster_config_rows[id].rule.key + strlen(KEY_PREFIX))};
        bool listed = false;
        for (int32_t i = 0; i < from->configs_count; i++) {
            listed = listed || kafka_string_equal(from->configs[i].name, unset.name);
        }
        if (!listed) {
            take_config(round, group, &unset, resets);
        }
    }
    if (has_configs) {
        (void)json_object_set_new_nocheck(c->owners, group, json_true());
    } else if (c->changes.n_set + c->local.n_kept == n_pending) {
        (void)json_object_del(c->owners, group);
    }
}

static void warn_of_consumer_group(struct mirror_round *round, const char *group)
{
    struct group_configs *c = round->state;

    if (!c->warned) {
        round_note(round, MIRROR_SYNC_DIFFERS, NULL, -1,
                   "the timeouts%s of consumer groups such as \"%.200s\" are not copied: the mirror's user needs "
                   "DescribeConfigs on the groups",
                   mirror_source_is_cairn(round_mirror(round)->spec) ? " and retry rules" : "", group);
    }
    c->warned = true;
}

static void configs_received(struct task *task, struct mirror_request *request)
{
    struct mirror_round *round = task->state;
    const struct kafka_describe_configs_response *m = request->response;
    struct group_configs *c = round->state;
    size_t n = 0;

    if (request->error != 0) {
        round_fail(round, NULL, -1, "cannot read the source's group configs: %s", request->text);
        job_end_round(task);
        return;
    }
    for (int32_t i = 0; i < m->results_count; i++) {
        n += (size_t)m->results[i].configs_count + CLUSTER_CONFIGS;
    }
    c->changes.set = (Cairn__Command__Setting **)round_alloc(round, n, sizeof *c->changes.set);
    for (int32_t i = 0; !round->job->ended && i < m->results_count; i++) {
        const char *group = round_text(round, m->results[i].resource_name);
        int16_t code = m->results[i].error_code;

        if (code == KAFKA_ERROR_INVALID_REQUEST && !c->listed) {
            c->unsupported_until_ms = round->began_ms + UNSUPPORTED_MS;
            job_end_round(task);
        } else if (group != NULL && code == KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED &&
                   json_is_false(json_object_get(c->wanted, group))) {
            warn_of_consumer_group(round, group);
        } else if (group != NULL && code != 0) {
            round_fail(round, NULL, -1,
                       "cannot read the group configs of \"%.200s\": %s. The mirror's user needs DescribeConfigs on "
                       "the group, unless you leave it out with --exclude-groups",
                       group, kafka_error_name(code));
        } else if (group != NULL) {
            take_group(round, group, &m->results[i]);
        }
    }
}

static void read_configs(struct task *task)
{
    struct mirror_round *round = task->state;
    struct group_configs *c = round->state;

    cairn__command__set_configs__init(&c->changes);
    c->body = (struct kafka_describe_configs_request){.resources = c->resources};
    while (c->next < c->n_names && c->body.resources_count < GROUPS_AT_ONCE) {
        c->resources[c->body.resources_count++] =
            (struct kafka_describe_configs_request_resource){.resource_type = RESOURCE_GROUP,
                                                             .resource_name = kafka_string(c->names[c->next++]),
                                                             .configuration_keys_count = -1};
    }
    if (c->body.resources_count == 0) {
        local_changes_commit(&c->local, round);
        job_end_round(task);
        return;
    }
    c->request->request = (struct mirror_request){.api = KAFKA_API_DESCRIBE_CONFIGS, .body = &c->body};
    round_send(round, c->request, configs_received);
}

static void configs_stored(struct task *task, int error, const struct metadata_reply *reply)
{
    if (error != 0) {
        round_fail(task->state, NULL, -1, "cannot store the source's group configs: %s",
                   reply->text[0] != '\0' ? reply->text : err_text(error));
    }
}

static void store_configs(struct task *task)
{
    struct mirror_round *round = task->state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    struct group_configs *c = round->state;

    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &c->changes;
    if (c->changes.n_set > 0 && mirror_syncs(round_mirror(round))) {
        task_propose(task, &command, MIRROR_SYNC_TIMEOUT_MS, configs_stored);
    }
    job_repeat(task, 1, 0);
}

static const struct job_step steps[] = {
    {"list_owners", list_owners},
    {"read_brokers", job_read_topics},
    {"list_groups", list_groups},
    {"select_groups", select_groups},
    {"read_configs", read_configs},
    {"store_configs", store_configs},
    {0},
};

const struct job_kind mirror_group_configs_job = {
    MIRROR_SYNC_JOB(struct group_configs), .name = "mirror_group_configs",        .steps = steps,
    .instance.free = group_configs_free,   .instance.check = group_configs_check,
};
