/* All topics with their configs in one answer, for cairn export and cairn apply. */
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/native/native_internal.h"
#include "proto/base/arena.h"

typedef Cairn__Native__TopicDefinition Definition;

static const char *const unused_keys[] = {
#define NUMBER(field) IGNORE
#define FLAG(field) IGNORE
#define BY_NAME IGNORE
#define IGNORE(key)
#define UNUSED(key) key,
#define X(key, type, value, min, max, words, since, broker_key, target, loss, help) target(key)
#include "proto/base/topic_config.def"
#undef X
};

/* @n messages of @kind, and the pointers to them. NULL: out of memory. */
static void *messages_new(struct arena *arena, const ProtobufCMessageDescriptor *kind, size_t n)
{
    void *memory;

    if (arena_alloc(arena, n + 1, sizeof(void *) + kind->sizeof_message, &memory) != 0) {
        return NULL;
    }
    void **pointers = (void **)memory;
    for (size_t i = 0; i < n; i++) {
        pointers[i] = (char *)(pointers + n) + i * kind->sizeof_message;
        protobuf_c_message_init(kind, pointers[i]);
    }
    return memory;
}

/* The number of replicas that all partitions are heading for. 0: they differ. */
static uint32_t replication_goal(const struct metadata_topic *t)
{
    uint32_t goal = 0;

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        uint32_t staying = 0;
        for (uint32_t r = 0; r < t->partitions[i].n_replicas; r++) {
            staying += !t->partitions[i].replicas[r].removing;
        }
        if (i > 0 && staying != goal) {
            return 0;
        }
        goal = staying;
    }
    return goal;
}

static bool define_topic(struct arena *arena, struct metadata_topic *t, bool with_configs, Definition *out)
{
    out->name = t->name;
    out->topic_id = native_uuid_bytes(&t->id);
    out->partitions = t->n_partitions;
    out->replication = replication_goal(t);
    out->mirrored = topic_follows(&t->mirroring) || t->mirroring.state == MIRROR_REVERSING;
    out->configs_hidden = !with_configs;
    out->n_configs = with_configs ? t->n_configs : 0;
    out->configs =
        (Cairn__Native__KeyValue **)messages_new(arena, &cairn__native__key_value__descriptor, out->n_configs);
    for (size_t i = 0; out->configs != NULL && i < out->n_configs; i++) {
        out->configs[i]->key = t->configs[i].key;
        out->configs[i]->value = t->configs[i].value;
    }
    return out->configs != NULL;
}

static bool add_defaults(struct arena *arena, const struct metadata_fsm *m, Cairn__Native__TopicDefinitions *out)
{
    uint32_t n;
    const struct topic_config_key *keys = topic_config_keys(&n);

    out->n_defaults = n;
    out->defaults = (Cairn__Native__KeyValue **)messages_new(arena, &cairn__native__key_value__descriptor, n);
    for (uint32_t i = 0; out->defaults != NULL && i < n; i++) {
        const char *value = cluster_config_topic_default(m, keys[i].key);
        out->defaults[i]->key = (char *)(uintptr_t)keys[i].key;
        out->defaults[i]->value = (char *)(uintptr_t)(value != NULL ? value : keys[i].value_default);
    }
    return out->defaults != NULL;
}

void native_answer_definitions(struct native_request *request)
{
    const struct service *s = request->session->service;
    const struct metadata_fsm *m = service_metadata(s);
    Cairn__Native__TopicDefinitions out = CAIRN__NATIVE__TOPIC_DEFINITIONS__INIT;
    bool sees_configs = false;
    struct arena arena;

    arena_init(&arena, SIZE_MAX / 2);
    out.cluster_version = metadata_fsm_version(m);
    out.unused = (char **)(uintptr_t)unused_keys;
    out.n_unused = sizeof unused_keys / sizeof unused_keys[0];
    out.topics =
        (Definition **)messages_new(&arena, &cairn__native__topic_definition__descriptor, metadata_fsm_topic_count(m));
    bool ok = out.topics != NULL;
    list_for_each (pos, metadata_fsm_topics(m)) {
        struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (!ok || strcmp(t->name, METADATA_AUDIT_TOPIC) == 0) {
            continue;
        }
        if (!service_sees_topic(s, &request->ctx, t->name)) {
            out.some_hidden = service_may(s, &request->ctx, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME) ||
                              service_may(s, &request->ctx, ACL_ALTER_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME);
            continue;
        }
        bool with_configs = service_may(s, &request->ctx, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, t->name);
        sees_configs |= with_configs; /* the topic's description shows the defaults too */
        ok = define_topic(&arena, t, with_configs, out.topics[out.n_topics++]);
    }
    if (ok && (!sees_configs || add_defaults(&arena, m, &out))) {
        native_answer(request, 0, &out.base, NULL);
    } else {
        native_fail(request, ERR_NOMEM, NULL);
    }
    arena_close(&arena);
}
