#include <stdio.h>
#include <string.h>

#include "node/kafka/kafka_config.h"
#include "node/kafka/kafka_names.h"
#include "proto/kafka/messages/describe_configs.h"

#define READ_TIMEOUT_MS 2000 /* longest wait for current metadata, so that a client sees its own changes */

struct state {
    struct kafka_request *r;
    struct kafka_describe_configs_request m;
    struct service_topic read;
    struct kafka_names lists; /* the result that first had a list of configs, by likeness_of() */
};

static bool asked_for(const struct kafka_describe_configs_request_resource *in, const char *name)
{
    for (int32_t i = 0; i < in->configuration_keys_count; i++) {
        if (kafka_string_equal(in->configuration_keys[i], kafka_string(name))) {
            return true;
        }
    }
    return in->configuration_keys_count <= 0; /* null and empty both mean all keys, as in Kafka */
}

/* The sources of the value: where it comes from, and the values that would apply without that. */
static bool fill_synonyms(struct kafka_request *r, const struct kafka_config *from,
                          struct kafka_describe_configs_response_config *out)
{
    struct kafka_synonym synonyms[KAFKA_SYNONYMS_MAX];
    uint32_t n = kafka_config_synonyms(from, synonyms);

    out->synonyms = kafka_alloc(r, n, sizeof *out->synonyms);
    if (out->synonyms == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < n; i++) {
        struct kafka_describe_configs_response_synonym *s = &out->synonyms[out->synonyms_count++];
        s->name = kafka_string(synonyms[i].name);
        s->value = kafka_string(synonyms[i].value);
        s->source = synonyms[i].source;
    }
    return true;
}

static bool fill_configs(struct state *s, const struct kafka_describe_configs_request_resource *in,
                         const struct kafka_config *configs, uint32_t n,
                         struct kafka_describe_configs_response_result *out)
{
    out->configs = kafka_alloc(s->r, n, sizeof *out->configs);
    if (configs == NULL || out->configs == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < n; i++) {
        struct kafka_describe_configs_response_config *c = &out->configs[out->configs_count];
        if (!asked_for(in, configs[i].name)) {
            continue;
        }
        kafka_describe_configs_response_config_init(c);
        c->name = kafka_string(configs[i].name);
        c->value = kafka_string(configs[i].value);
        c->read_only = configs[i].read_only;
        c->config_source = configs[i].source;
        c->config_type = configs[i].type;
        c->documentation =
            kafka_string(s->m.include_documentation ? kafka_config_documentation(configs[i].name) : NULL);
        if (s->m.include_synonyms && configs[i].source != KAFKA_SOURCE_LOGGER &&
            !fill_synonyms(s->r, &configs[i], c)) {
            return false;
        }
        out->configs_count++;
    }
    return true;
}

static void refuse(struct state *s, struct kafka_describe_configs_response_result *out, int16_t code, const char *text)
{
    out->error_code = code;
    out->error_message = kafka_format(s->r, "%s", text);
}

bool kafka_is_self(struct kafka_request *r, struct kafka_string name)
{
    char self[16];
    snprintf(self, sizeof self, "%u", service_self(r->service));
    return kafka_string_equal(name, kafka_string(self));
}

static void check_name(struct state *s, const struct kafka_describe_configs_request_resource *in,
                       struct kafka_describe_configs_response_result *out)
{
    if (in->resource_name.length <= 0) {
        refuse(s, out, KAFKA_ERROR_INVALID_REQUEST, "the resource has no name");
    } else if (in->resource_type == KAFKA_RESOURCE_BROKER_LOGGER && !kafka_is_self(s->r, in->resource_name)) {
        refuse(s, out, KAFKA_ERROR_INVALID_REQUEST, "a broker describes its own loggers only");
    }
}

/* Only the configs that are set, each as its own only synonym. */
static bool fill_all_brokers(struct state *s, const struct kafka_describe_configs_request_resource *in,
                             struct kafka_describe_configs_response_result *out)
{
    uint32_t all;
    uint32_t n = 0;
    struct kafka_config *configs = kafka_cluster_configs(s->r, &all);

    for (uint32_t i = 0; configs != NULL && i < all; i++) {
        if (configs[i].source == KAFKA_SOURCE_CLUSTER) {
            configs[n] = configs[i];
            configs[n].value_static = NULL;
            configs[n++].value_default = NULL;
        }
    }
    return fill_configs(s, in, configs, n, out);
}

static void refuse_missing(struct state *s, struct kafka_describe_configs_response_result *out)
{
    char text[ERRMSG_SIZE];
    const char *name = kafka_text(s->r, out->resource_name);

    if (name != NULL && metadata_check_topic_name(name, text) != 0) {
        refuse(s, out, KAFKA_ERROR_INVALID_TOPIC, text);
    } else {
        refuse(s, out, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION, "no topic has this name");
    }
}

static bool fill_broker(struct state *s, const struct kafka_describe_configs_request_resource *in,
                        struct kafka_describe_configs_response_result *out)
{
    struct kafka_config *configs;
    uint32_t n = 0;

    if (in->resource_name.length == 0) {
        return fill_all_brokers(s, in, out);
    }
    if (!kafka_is_self(s->r, in->resource_name)) {
        refuse(s, out, KAFKA_ERROR_INVALID_REQUEST, "a broker describes its own configuration only");
        return true;
    }
    configs = kafka_broker_configs(s->r, &n);
    return fill_configs(s, in, configs, n, out);
}

/* Equal for two topics if they get the same list of configs: the configs that are set, and the keys that are asked for.
 * Null: out of memory. */
static struct kafka_string likeness_of(struct kafka_request *r, const struct metadata_topic *t,
                                       const struct kafka_describe_configs_request_resource *in)
{
    size_t size = 1;
    char *text;
    char *end;

    for (uint32_t i = 0; i < t->n_configs; i++) {
        size += strlen(t->configs[i].key) + strlen(t->configs[i].value) + 2;
    }
    for (int32_t i = 0; i < in->configuration_keys_count; i++) {
        size += sizeof(int32_t) + (size_t)in->configuration_keys[i].length;
    }
    text = kafka_alloc(r, size, 1);
    if (text == NULL) {
        return kafka_string(NULL);
    }
    end = text;
    for (uint32_t i = 0; i < t->n_configs; i++) {
        end = stpcpy(stpcpy(end, t->configs[i].key) + 1, t->configs[i].value) + 1;
    }
    end++; /* an empty key ends the configs */
    for (int32_t i = 0; i < in->configuration_keys_count; i++) {
        struct kafka_string key = in->configuration_keys[i];
        end = mempcpy(end, &key.length, sizeof key.length);
        if (key.length > 0) {
            end = mempcpy(end, key.data, (size_t)key.length);
        }
    }
    return (struct kafka_string){text, (int32_t)size};
}

/* A list of configs takes several kB, and tools ask for those of all topics at once. So equal lists are shared. */
static bool fill_topic(struct state *s, const struct kafka_describe_configs_request_resource *in,
                       const struct metadata_topic *t, struct kafka_describe_configs_response_result *out)
{
    struct kafka_string likeness = likeness_of(s->r, t, in);
    struct kafka_config *configs;
    struct kafka_name *list;
    uint32_t n = 0;

    if (likeness.length < 0) {
        return false;
    }
    if (kafka_topic_is_internal(s->r, t)) { /* it inherits no defaults, so its list is its own */
        configs = kafka_topic_configs(s->r, t, &n);
        return fill_configs(s, in, configs, n, out);
    }
    list = kafka_names_add(&s->lists, likeness);
    if (list->data != NULL) {
        const struct kafka_describe_configs_response_result *first = list->data;
        out->configs = first->configs;
        out->configs_count = first->configs_count;
        return true;
    }
    list->data = out;
    configs = kafka_topic_configs(s->r, t, &n);
    return fill_configs(s, in, configs, n, out);
}

/* For a standby's mirror. */
static bool fill_erased_keys(struct state *s, const struct metadata_topic *t,
                             struct kafka_describe_configs_response_result *out)
{
    if (!s->m.with_erased_keys) {
        return true;
    }
    size_t size = t->erased_keys != NULL ? cairn__native__erased_keys__get_packed_size(t->erased_keys) : 0;
    uint8_t *packed = kafka_alloc(s->r, size + 1, 1);

    if (packed != NULL && size > 0) {
        (void)cairn__native__erased_keys__pack(t->erased_keys, packed);
    }
    out->erased_keys = (struct kafka_bytes){packed, (int32_t)size};
    return packed != NULL;
}

static bool fill_result(struct state *s, const struct kafka_describe_configs_request_resource *in,
                        struct kafka_describe_configs_response_result *out)
{
    const struct metadata_topic *t;
    struct kafka_config *configs;
    struct kafka_config logger;
    uint32_t n = 0;

    kafka_describe_configs_response_result_init(out);
    out->resource_type = in->resource_type;
    out->resource_name = in->resource_name;
    out->error_message = kafka_string(NULL);
    out->error_code = kafka_authorize_config(s->r, in->resource_type, in->resource_name);
    if (out->error_code != 0) {
        return true;
    }
    switch (in->resource_type) {
    case KAFKA_RESOURCE_TOPIC:
        t = kafka_find_readable_topic(s->r, in->resource_name);
        if (t == NULL) {
            refuse_missing(s, out);
            return true;
        }
        if (s->m.with_origin_ids) {
            out->origin_id = metadata_topic_origin(t);
        }
        return fill_topic(s, in, t, out) && fill_erased_keys(s, t, out);
    case KAFKA_RESOURCE_BROKER:
        return fill_broker(s, in, out);
    case KAFKA_RESOURCE_GROUP:
        check_name(s, in, out);
        configs = kafka_group_configs(s->r, in->resource_name, false, &n);
        return out->error_code != 0 || fill_configs(s, in, configs, n, out);
    case KAFKA_RESOURCE_BROKER_LOGGER:
        check_name(s, in, out);
        logger = kafka_root_logger(s->r);
        return out->error_code != 0 || fill_configs(s, in, &logger, 1, out);
    case KAFKA_RESOURCE_CLIENT_METRICS: /* like one in Kafka for which nothing was set */
        check_name(s, in, out);
        return true;
    default:
        refuse(s, out, KAFKA_ERROR_INVALID_REQUEST, "no resource type has this number");
        return true;
    }
}

/* If there is no leader to ask, answer with what this node knows. */
static void read_done(struct service_topic *read)
{
    struct state *s = container_of(read, struct state, read);
    struct kafka_request *r = s->r;
    struct kafka_describe_configs_response response;

    kafka_describe_configs_response_init(&response);
    response.results = kafka_alloc(r, (size_t)s->m.resources_count, sizeof *response.results);
    for (int32_t i = 0; i < s->m.resources_count; i++) {
        if (response.results == NULL || !fill_result(s, &s->m.resources[i], &response.results[i])) {
            kafka_drop(r);
            return;
        }
    }
    response.results_count = s->m.resources_count;
    kafka_answer(r, &response);
}

int kafka_describe_configs(struct kafka_request *r)
{
    struct state *s = kafka_alloc(r, 1, sizeof *s);
    int rv;

    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->r = r;
    rv = kafka_describe_configs_request_decode(&r->message, r->version, &r->arena, &s->m);
    if (rv != 0) {
        return rv;
    }
    if (!kafka_names_init(&s->lists, r, (size_t)s->m.resources_count)) {
        return ERR_NOMEM;
    }
    s->read.timeout_ms = READ_TIMEOUT_MS;
    s->read.done = read_done;
    service_read_metadata(r->service, &r->ctx, &s->read);
    return 0;
}
