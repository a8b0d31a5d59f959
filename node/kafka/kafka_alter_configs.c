/* AlterConfigs and IncrementalAlterConfigs, for topics, groups, the defaults of all brokers and the throttles and the
 * log level of one. Client metrics have no configuration. Deleting what is not set always succeeds.
 *
 * AlterConfigs resets the configs that it does not name, except for the defaults of all brokers, and those whose reset
 * would delete records (I19). */
#include <string.h>

#include "node/fsm/metadata/topic_config.h"
#include "node/kafka/kafka_alter.h"
#include "node/kafka/kafka_error_words.h"
#include "node/kafka/kafka_names.h"
#include "node/service/admin/service_review.h"
#include "proto/base/mutant.h"
#include "proto/kafka/messages/alter_configs.h"
#include "proto/kafka/messages/incremental_alter_configs.h"

struct state {
    struct kafka_request *r;
    bool whole; /* AlterConfigs: configs that are not named are reset */
    bool validate_only;
    struct service_topic read;
    struct kafka_alteration *alterations;
    uint32_t n;
    struct kafka_batch batch;
};

void kafka_alter_refuse(struct kafka_alteration *a, int16_t code, const char *text)
{
    if (a->error_code == 0) {
        a->error_code = code;
        a->error_message = text == NULL ? kafka_string(NULL) : kafka_format(a->r, "%s", text);
    }
}

/* ---- the answer -------------------------------------------------------------------------------------------------- */

static void answer_whole(struct state *s)
{
    struct kafka_alter_configs_response response;

    kafka_alter_configs_response_init(&response);
    response.responses = kafka_alloc(s->r, s->n, sizeof *response.responses);
    if (response.responses == NULL) {
        kafka_drop(s->r);
        return;
    }
    response.responses_count = (int32_t)s->n;
    for (uint32_t i = 0; i < s->n; i++) {
        response.responses[i].error_code = s->alterations[i].error_code;
        response.responses[i].error_message = s->alterations[i].error_message;
        response.responses[i].resource_type = s->alterations[i].type;
        response.responses[i].resource_name = s->alterations[i].name;
    }
    kafka_answer(s->r, &response);
}

static void answer_incremental(struct state *s)
{
    struct kafka_incremental_alter_configs_response response;

    kafka_incremental_alter_configs_response_init(&response);
    response.responses = kafka_alloc(s->r, s->n, sizeof *response.responses);
    if (response.responses == NULL) {
        kafka_drop(s->r);
        return;
    }
    response.responses_count = (int32_t)s->n;
    for (uint32_t i = 0; i < s->n; i++) {
        response.responses[i].error_code = s->alterations[i].error_code;
        response.responses[i].error_message = s->alterations[i].error_message;
        response.responses[i].resource_type = s->alterations[i].type;
        response.responses[i].resource_name = s->alterations[i].name;
    }
    kafka_answer(s->r, &response);
}

static void answer(struct kafka_request *r)
{
    struct state *s = r->state;
    if (s->whole) {
        answer_whole(s);
    } else {
        answer_incremental(s);
    }
}

static void altered(struct service_topic *topic)
{
    struct kafka_alteration *a = container_of(topic, struct kafka_alteration, topic);
    if (topic->error != 0) {
        kafka_alter_refuse(a, kafka_error_from_err(topic->error, KAFKA_CONTROLLER),
                           kafka_config_error(a->r, topic->configs, topic->n_configs, true, topic->text));
    }
    kafka_batch_item_done(a->batch);
}

/* ---- values ------------------------------------------------------------------------------------------------------ */

static bool list_has(const char *list, const char *word, size_t length)
{
    while (*list != '\0') {
        size_t n = strcspn(list, ",");
        if (n == length && memcmp(list, word, n) == 0) {
            return true;
        }
        list += n + (list[n] == ',');
    }
    return false;
}

/* @list after adding or removing the words of @change. NULL: out of memory. */
static char *list_changed(struct kafka_request *r, const char *list, const char *change, bool append)
{
    char *out = kafka_alloc(r, strlen(list) + strlen(change) + 2, 1);
    const char *from[2] = {list, append ? change : ""};
    size_t n = 0;

    for (int i = 0; out != NULL && i < 2; i++) {
        const char *at = from[i];
        while (*at != '\0') {
            size_t length = strcspn(at, ",");
            bool drop = i == 0 ? !append && list_has(change, at, length) : list_has(list, at, length);
            if (!drop && length > 0) {
                n += n > 0;
                if (n > 0) {
                    out[n - 1] = ',';
                }
                memcpy(out + n, at, length);
                n += length;
            }
            at += length + (at[length] == ',');
        }
    }
    return out;
}

const char *kafka_alter_value(struct kafka_alteration *a, const char *key, const char *present,
                              const struct kafka_change *c)
{
    struct kafka_request *r = a->r;
    const struct topic_config_key *k = topic_config_find(key);
    char *value;

    if (c->operation == KAFKA_CONFIG_DELETE) {
        return "";
    }
    if (c->operation == KAFKA_CONFIG_SET && c->value.length > TOPIC_CONFIG_VALUE_MAX_BYTES &&
        strstr(key, ".throttled.replicas") != NULL) {
        return "*"; /* Kafka's tool lists each replica that moves. The throttle covers all of them anyway */
    }
    bool is_list = k != NULL ? k->type == TOPIC_CONFIG_LIST : strcmp(key, "streams.rack.aware.assignment.tags") == 0;
    if (c->operation != KAFKA_CONFIG_SET && !is_list) {
        const char *verb = c->operation == KAFKA_CONFIG_SUBTRACT ? "SUBTRACT" : "APPEND";
        kafka_alter_refuse(a, KAFKA_ERROR_INVALID_CONFIG,
                           kafka_format(r, "Can't %s to key %.100s because its type is not LIST.", verb, key).data);
        return NULL;
    }
    value = kafka_text(r, c->value);
    if (value != NULL) {
        metadata_tidy_config(key, value);
    }
    if (value != NULL && c->operation != KAFKA_CONFIG_SET) {
        value = list_changed(r, present, value, c->operation == KAFKA_CONFIG_APPEND);
    }
    return value == NULL ? NULL : topic_config_from_kafka(key, value);
}

/* Only the newest releases of Kafka know the configs of dead letters. */
bool kafka_alter_keeps(const char *key)
{
    static const char *const prefixes[] = {"errors.deadletterqueue.", "lag.",        "retries.",
                                           "retry.",                  "share.order", "share.adaptive.",
                                           "share.partition.max.unfinished."};

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        if (strncmp(key, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return topic_config_is_cairns(key);
}

static bool is_named(const struct kafka_alteration *a, const char *key)
{
    for (uint32_t i = 0; i < a->n_changes; i++) {
        if (kafka_string_equal(a->changes[i].name, kafka_string(key))) {
            return true;
        }
    }
    return false;
}

/* Whether the change has an effect. Tools delete every key that they know, whether it is set or not, and even keys that
 * only newer versions know. */
static bool differs(struct kafka_alteration *a, const struct metadata_topic *t, const char *key, const char *value,
                    const struct kafka_change *c)
{
    const char *set = metadata_topic_config_set(t, key);
    const char *value_default = metadata_config_default(key);

    if (value[0] == '\0' && c->operation != KAFKA_CONFIG_DELETE &&
        (value_default == NULL || value_default[0] != '\0')) {
        const char *own = "an empty value is not supported; to go back to the default, delete the config";
        struct kafka_string words = kafka_format(a->r, "Invalid value  for configuration %s", key);

        if (value_default == NULL) {
            own = "a config that is not known";
            words = kafka_format(a->r, "Unknown topic config name: %.64s", key);
        }
        kafka_alter_refuse(a, KAFKA_ERROR_INVALID_CONFIG, kafka_with_words(a->r, kafka_string(own), words.data).data);
        return false;
    }
    return strcmp(value, set == NULL ? "" : set) != 0;
}

/* Collect only the settings that differ from the current ones. False: out of memory. */
static bool build_settings(struct kafka_alteration *a, const struct metadata_topic *t)
{
    struct kafka_request *r = a->r;
    struct metadata_setting *settings = kafka_alloc(r, a->n_changes + t->n_configs, sizeof *settings);
    uint32_t n = 0;

    if (settings == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < a->n_changes && a->error_code == 0; i++) {
        char *key = kafka_text(r, a->changes[i].name);
        const char *present = key == NULL ? NULL : topic_config_to_kafka(key, metadata_topic_config(t, key));
        const char *value = key == NULL ? NULL : kafka_alter_value(a, key, present, &a->changes[i]);
        if (value == NULL) {
            return a->error_code != 0;
        }
        if (!differs(a, t, key, value, &a->changes[i])) {
            continue;
        }
        settings[n++] = (struct metadata_setting){key, kafka_text(r, kafka_string(value))};
        if (settings[n - 1].value == NULL) {
            return false;
        }
    }
    for (uint32_t i = 0; a->whole && i < t->n_configs; i++) {
        const char *key = t->configs[i].key;
        if (!is_named(a, key) && !kafka_alter_keeps(key) &&
            (!service_reset_deletes(t, settings, n, key) || MUTANT(UNNAMED_CONFIG_DELETES))) {
            settings[n++] = (struct metadata_setting){kafka_text(r, kafka_string(key)), kafka_text(r, kafka_string(""))};
            if (settings[n - 1].key == NULL || settings[n - 1].value == NULL) {
                return false;
            }
        }
    }
    a->topic.configs = settings;
    a->topic.n_configs = n;
    return true;
}

/* ---- begin ------------------------------------------------------------------------------------------------------- */

static bool sets_something(const struct kafka_alteration *a)
{
    for (uint32_t i = 0; i < a->n_changes; i++) {
        if (a->changes[i].operation != KAFKA_CONFIG_DELETE) {
            return true;
        }
    }
    return false;
}

static void alter_other(struct kafka_alteration *a)
{
    if (a->type == KAFKA_RESOURCE_BROKER_LOGGER) {
        kafka_alter_logger(a);
    } else if (a->type != KAFKA_RESOURCE_CLIENT_METRICS) {
        kafka_alter_refuse(a, KAFKA_ERROR_INVALID_REQUEST, "no resource type has this number");
    } else if (sets_something(a)) {
        kafka_alter_refuse(a, KAFKA_ERROR_INVALID_CONFIG, "this cluster collects no metrics of clients");
    }
}

/* Refuses changes that make no sense for any resource. False: out of memory. */
static bool check_changes(struct kafka_alteration *a)
{
    struct kafka_names keys;

    if (!kafka_names_init(&keys, a->r, a->n_changes)) {
        return false;
    }
    for (const struct kafka_change *c = a->changes; c < a->changes + a->n_changes; c++) {
        if (kafka_names_add(&keys, c->name)->count > 1) {
            kafka_alter_refuse(a, KAFKA_ERROR_INVALID_REQUEST, "Error due to duplicate config keys");
        } else if (c->operation < KAFKA_CONFIG_SET || c->operation > KAFKA_CONFIG_SUBTRACT) {
            kafka_alter_refuse(a, KAFKA_ERROR_INVALID_REQUEST, "operations are set, delete, append and subtract");
        } else if (c->operation != KAFKA_CONFIG_DELETE && c->value.length < 0) {
            struct kafka_string text =
                kafka_format(a->r, "Null value not supported for : %.*s", c->name.length, c->name.data);
            kafka_alter_refuse(a, KAFKA_ERROR_INVALID_REQUEST, text.data);
            return true;
        }
    }
    return true;
}

/* The changes of a resource are made against its present state, so two lists for one would undo each other. False: out
 * of memory. */
static bool refuse_repeats(struct state *s)
{
    struct kafka_names resources;

    if (!kafka_names_init(&resources, s->r, s->n)) {
        return false;
    }
    for (struct kafka_alteration *a = s->alterations; a < s->alterations + s->n; a++) {
        struct kafka_string key = kafka_format(s->r, "%d %.*s", a->type, a->name.length, a->name.data);
        struct kafka_name *resource = key.length >= 0 ? kafka_names_add(&resources, key) : NULL;
        if (resource == NULL) {
            return false;
        }
        if (resource->data != NULL) {
            kafka_alter_refuse(resource->data, KAFKA_ERROR_INVALID_REQUEST, "the resource is named twice");
            kafka_alter_refuse(a, KAFKA_ERROR_INVALID_REQUEST, "the resource is named twice");
        }
        resource->data = a;
    }
    return true;
}

/* False: out of memory. */
static bool prepare(struct kafka_alteration *a)
{
    const struct metadata_topic *t = NULL;

    if (!check_changes(a)) {
        return false;
    }
    if (a->error_code != 0) {
        return true;
    }
    if (a->type == KAFKA_RESOURCE_GROUP) {
        return kafka_alter_group(a);
    }
    if (a->type == KAFKA_RESOURCE_BROKER) {
        return a->name.length == 0 ? kafka_alter_all_brokers(a) : kafka_alter_broker(a);
    }
    if (a->type != KAFKA_RESOURCE_TOPIC) {
        alter_other(a);
    } else if (a->name.length == 0) {
        kafka_alter_refuse(a, KAFKA_ERROR_INVALID_REQUEST,
                           "a topic without a name; defaults are configs of all brokers");
    } else {
        t = kafka_find_readable_topic(a->r, a->name);
        if (t == NULL) {
            kafka_alter_refuse(a, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION, "no topic has this name");
        }
    }
    return t == NULL || build_settings(a, t);
}

static void begin_resource(struct kafka_request *r, uint32_t i)
{
    struct state *s = r->state;
    struct kafka_alteration *a = &s->alterations[i];

    if (a->error_code == 0 && a->cluster.n_changes > 0) {
        service_config(r->service, &r->ctx, &a->cluster);
        return;
    }
    if (a->error_code == 0 && a->type == KAFKA_RESOURCE_TOPIC) {
        a->topic.name = kafka_text(r, a->name);
        a->topic.validate_only = s->validate_only;
        a->topic.done = altered;
        if (a->topic.name != NULL) {
            kafka_batch_topic(&s->batch, &a->topic, service_alter_topic);
            return;
        }
        kafka_alter_refuse(a, KAFKA_ERROR_UNKNOWN_SERVER_ERROR, "out of memory");
    }
    kafka_batch_item_done(&s->batch);
}

static void read_done(struct service_topic *read)
{
    struct state *s = container_of(read, struct state, read);

    if (!refuse_repeats(s)) {
        kafka_drop(s->r);
        return;
    }
    for (uint32_t i = 0; i < s->n; i++) {
        struct kafka_alteration *a = &s->alterations[i];
        bool lacks_metadata = read->error != 0 && a->type != KAFKA_RESOURCE_BROKER_LOGGER;
        int16_t refusal = lacks_metadata ? 0 : kafka_authorize_config(s->r, a->type, a->name);
        if (refusal != 0) {
            kafka_alter_refuse(a, refusal, err_text(ERR_FORBIDDEN));
        } else if (lacks_metadata) {
            kafka_alter_refuse(a, kafka_error_from_err(read->error, KAFKA_CONTROLLER), read->text);
        } else if (!prepare(a)) {
            kafka_drop(s->r);
            return;
        }
    }
    s->batch = (struct kafka_batch){.request = s->r, .n = s->n, .begin = begin_resource, .done = answer};
    kafka_batch_run(&s->batch);
}

static struct state *state_new(struct kafka_request *r, int32_t resources)
{
    struct state *s = kafka_alloc(r, 1, sizeof *s);
    if (s == NULL) {
        return NULL;
    }
    r->state = s;
    s->r = r;
    s->n = (uint32_t)resources;
    s->alterations = kafka_alloc(r, s->n, sizeof *s->alterations);
    s->read.timeout_ms = KAFKA_ALTER_TIMEOUT_MS;
    s->read.done = read_done;
    return s->alterations == NULL ? NULL : s;
}

static bool alteration_init(struct state *s, uint32_t i, int8_t type, struct kafka_string name, int32_t changes)
{
    struct kafka_alteration *a = &s->alterations[i];
    a->r = s->r;
    a->batch = &s->batch;
    a->whole = s->whole;
    a->validate_only = s->validate_only;
    a->type = type;
    a->name = name;
    a->error_message = kafka_string(NULL);
    a->n_changes = (uint32_t)changes;
    a->changes = kafka_alloc(s->r, a->n_changes, sizeof *a->changes);
    return a->changes != NULL;
}

int kafka_alter_configs(struct kafka_request *r)
{
    struct kafka_alter_configs_request m;
    struct state *s;
    int rv = kafka_alter_configs_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    s = state_new(r, m.resources_count);
    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->whole = true;
    s->validate_only = m.validate_only;
    for (uint32_t i = 0; i < s->n; i++) {
        const struct kafka_alter_configs_request_resource *in = &m.resources[i];
        if (!alteration_init(s, i, in->resource_type, in->resource_name, in->configs_count)) {
            return ERR_NOMEM;
        }
        for (int32_t k = 0; k < in->configs_count; k++) {
            s->alterations[i].changes[k] =
                (struct kafka_change){in->configs[k].name, in->configs[k].value, KAFKA_CONFIG_SET};
        }
    }
    service_read_metadata(r->service, &r->ctx, &s->read);
    return 0;
}

int kafka_incremental_alter_configs(struct kafka_request *r)
{
    struct kafka_incremental_alter_configs_request m;
    struct state *s;
    int rv = kafka_incremental_alter_configs_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    s = state_new(r, m.resources_count);
    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->validate_only = m.validate_only;
    for (uint32_t i = 0; i < s->n; i++) {
        const struct kafka_incremental_alter_configs_request_resource *in = &m.resources[i];
        if (!alteration_init(s, i, in->resource_type, in->resource_name, in->configs_count)) {
            return ERR_NOMEM;
        }
        for (int32_t k = 0; k < in->configs_count; k++) {
            s->alterations[i].changes[k] =
                (struct kafka_change){in->configs[k].name, in->configs[k].value, in->configs[k].config_operation};
        }
    }
    service_read_metadata(r->service, &r->ctx, &s->read);
    return 0;
}
