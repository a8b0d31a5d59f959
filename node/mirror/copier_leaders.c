/* Learns from the source's metadata which broker leads each partition, and whether its topic is still the same. */
#include "node/mirror/copier_internal.h"
#include "proto/base/mutant.h"
#include "proto/kafka/kafka_error.h"

#define REFRESH_MS 5000
#define REFRESH_LEAST_MS 100
#define REFRESH_TIMEOUT_MS 15000
#define METADATA_VERSION_MIN 4

void copier_find_leader(struct copy_partition *p)
{
    if (p->leader >= 0) {
        fetcher_add(p);
        return;
    }
    p->phase = PHASE_FIND_LEADER;
    p->is_looked_up = false;
    p->topic->wants_metadata = true;
    p->topic->copier->wants_metadata = true;
}

static bool waits_for_leader(const struct copy_partition *p)
{
    return p != NULL && p->phase == PHASE_FIND_LEADER && p->is_looked_up;
}

static void set_leader(struct copy_partition *p, const struct kafka_metadata_response_partition *in)
{
    p->leader = in->leader_id;
    p->leader_epoch = in->leader_epoch;
    p->out_of_range = false; /* this leader's log may start earlier, which would look like a truncation */
}

static void take_leader(struct copy_partition *p, const struct kafka_metadata_response_partition *in)
{
    if (waits_for_leader(p) && in->leader_id < 0) {
        copier_source_error(p, "Metadata", in->error_code != 0 ? in->error_code : KAFKA_ERROR_LEADER_NOT_AVAILABLE);
    } else if (waits_for_leader(p)) {
        set_leader(p, in);
        fetcher_add(p);
    } else if (p != NULL && p->fetcher != NULL && in->leader_id >= 0 && in->leader_epoch > p->leader_epoch) {
        /* The old leader may be unreachable, and then cannot say so itself. The topic's configs may be old too. */
        p->leader = -1;
        copier_restart(p, 0);
    }
}

static bool is_another_topic(const struct copy_topic *t, const struct kafka_metadata_response_topic *in)
{
    return !uuid_is_nil(&t->source_id) && !uuid_is_nil(&in->topic_id) && !uuid_equal(&t->source_id, &in->topic_id) &&
           !MUTANT(MIRROR_IGNORES_TOPIC_ID);
}

static void take_topic(struct copy_topic *t, const struct kafka_metadata_response_topic *in)
{
    bool another = is_another_topic(t, in);

    for (int32_t i = 0; in->error_code == 0 && !another && i < in->partitions_count; i++) {
        take_leader(copier_partition(t, in->partitions[i].partition_index), &in->partitions[i]);
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        struct copy_partition *p = t->partitions[i];
        if (p != NULL && (another || in->error_code == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION)) {
            p->leader = -1; /* also if it is not being fetched now */
        }
        if (another && p != NULL && (waits_for_leader(p) || p->fetcher != NULL)) {
            copier_trouble(p, MIRROR_CAUSE_TOPIC_CHANGED, "the topic was deleted and created again at the source");
        } else if (waits_for_leader(p)) {
            copier_source_error(p, "Metadata",
                                in->error_code != 0 ? in->error_code : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
        }
    }
}

static void answered(struct mirror_request *r)
{
    struct mirror_copier *c = r->data;
    const struct kafka_metadata_response *m = r->response;

    for (int32_t i = 0; r->error == 0 && i < m->topics_count; i++) {
        struct copy_topic *t = copier_topic_named(c, m->topics[i].name);
        if (t != NULL) {
            take_topic(t, &m->topics[i]);
        }
    }
    /* Those that still wait: the request failed, or the response left them out. */
    for (struct copy_topic *t = c->by_name; t != NULL; t = t->by_name.next) {
        for (uint32_t i = 0; i < t->n_partitions; i++) {
            if (waits_for_leader(t->partitions[i]) && r->error != 0) {
                copier_request_failed(t->partitions[i], r);
            } else if (waits_for_leader(t->partitions[i])) {
                copier_source_error(t->partitions[i], "Metadata", KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
            }
        }
    }
    mirror_request_release(r);
    copier_wake(c, 0);
}

/* The names are copied, because a topic may be deleted while the request waits for its connection. */
static int list_topics(struct mirror_copier *c, bool all)
{
    struct kafka_metadata_request *m = &c->metadata_body;
    void *memory;
    int rv;

    arena_reset(&c->metadata_arena);
    kafka_metadata_request_init(m);
    m->allow_auto_topic_creation = false;
    m->topics_count = 0;
    rv = arena_alloc(&c->metadata_arena, HASH_CNT(by_name, c->by_name), sizeof *m->topics, &memory);
    m->topics = memory;
    for (struct copy_topic *t = c->by_name; rv == 0 && t != NULL; t = t->by_name.next) {
        if (!all && !t->wants_metadata) {
            continue;
        }
        rv = arena_alloc(&c->metadata_arena, strlen(t->name) + 1, 1, &memory);
        if (rv == 0) {
            kafka_metadata_request_topic_init(&m->topics[m->topics_count]);
            m->topics[m->topics_count++].name = kafka_string(memcpy(memory, t->name, strlen(t->name) + 1));
            t->wants_metadata = false;
        }
        for (uint32_t i = 0; rv == 0 && i < t->n_partitions; i++) {
            if (t->partitions[i] != NULL) {
                t->partitions[i]->is_looked_up = true;
            }
        }
    }
    return rv != 0 ? rv : copier_list_configs(c);
}

/* A lane of its own: discovery may keep its connection busy for seconds. */
static void send_request(struct mirror_copier *c, struct mirror_request request)
{
    mirror_request_release(&c->metadata);
    c->metadata = request;
    c->metadata.target = MIRROR_TO_ANY;
    c->metadata.lane = COPIER_METADATA_LANE;
    c->metadata.timeout_ms = REFRESH_TIMEOUT_MS;
    c->metadata.data = c;
    mirror_send(c->client, &c->metadata);
}

static void ask_for_metadata(struct mirror_copier *c)
{
    send_request(c, (struct mirror_request){.api = KAFKA_API_METADATA,
                                            .version_min = METADATA_VERSION_MIN,
                                            .body = &c->metadata_body,
                                            .done = answered});
}

static void configs_answered(struct mirror_request *r)
{
    struct mirror_copier *c = r->data;

    if (r->error == 0) {
        copier_take_configs(c, r->response);
    } else if (r->error != ERR_VERSION) {
        answered(r);
        return;
    }
    ask_for_metadata(c);
}

void copier_refresh_metadata(struct mirror_copier *c)
{
    uint64_t now_ms = env_now_ms(c->env);
    bool all = now_ms - c->metadata_all_ms >= REFRESH_MS;

    if (c->client == NULL || c->paused || c->by_name == NULL || mirror_request_active(&c->metadata) ||
        !(all || c->wants_metadata)) {
        return;
    }
    if (now_ms - c->metadata_sent_ms < REFRESH_LEAST_MS || list_topics(c, all) != 0) {
        copier_wake(c, REFRESH_LEAST_MS);
        return;
    }
    c->wants_metadata = false;
    c->metadata_sent_ms = now_ms;
    c->metadata_all_ms = all ? now_ms : c->metadata_all_ms;
    if (c->configs_body.resources_count == 0) {
        ask_for_metadata(c);
        return;
    }
    send_request(c, (struct mirror_request){
                        .api = KAFKA_API_DESCRIBE_CONFIGS, .body = &c->configs_body, .done = configs_answered});
}
