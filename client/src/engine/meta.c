#include "client/src/engine/meta.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/call.h"
#include "client/src/engine/conn.h"
#include "client/src/engine/events.h"
#include "proto/native/native.pb-c.h"

void meta_init(struct meta *m)
{
    memset(m, 0, sizeof *m);
    list_init(&m->wanted);
    list_init(&m->round);
    list_init(&m->asked);
    list_init(&m->changed);
    m->portion_max = META_REQUEST_TOPICS_MAX;
}

static void topic_free(struct meta *m, struct meta_topic *topic)
{
    list_remove(&topic->ask_link);
    list_remove(&topic->change_link);
    HASH_DEL(m->topics, topic);
    free(topic->partitions);
    free(topic);
}

void meta_close(struct engine *engine)
{
    struct meta *m = &engine->meta;
    struct meta_node *node;
    struct meta_node *node_next;
    struct meta_topic *topic;
    struct meta_topic *topic_next;

    HASH_ITER (hh, m->nodes, node, node_next) {
        HASH_DEL(m->nodes, node);
        free(node);
    }
    HASH_ITER (hh, m->topics, topic, topic_next) {
        topic_free(m, topic);
    }
}

/* There is a question for the next round. If a request is under way, its end starts a turn. */
static void meta_want(struct engine *engine)
{
    if (engine->meta.refresh == NULL) {
        engine_wake_at(engine, engine->meta.after_ns);
    }
}

void meta_topic_refresh(struct engine *engine, struct meta_topic *topic)
{
    if (topic->asking) { /* the answer may have been true earlier, but not now */
        topic->again = true;
    } else if (list_empty(&topic->ask_link)) {
        list_push_back(&engine->meta.wanted, &topic->ask_link);
        meta_want(engine);
    }
}

void meta_refresh(struct engine *engine)
{
    struct meta_topic *topic;
    struct meta_topic *next;

    HASH_ITER (hh, engine->meta.topics, topic, next) {
        meta_topic_refresh(engine, topic);
    }
}

void meta_node_doubt(struct engine *engine, struct meta_node *node)
{
    if (node == NULL || engine->meta.topics == NULL) {
        return; /* nothing waits for this. If it woke the engine, the engine would never rest while a node is hard to
                   reach */
    }
    node->doubted = true;
    engine->meta.nodes_doubted = true;
    meta_want(engine);
}

/* Ask about all topics with a partition whose leader is a doubtful node. */
static void doubts_follow(struct engine *engine)
{
    struct meta *m = &engine->meta;
    struct meta_topic *topic;
    struct meta_topic *topic_next;
    struct meta_node *node;
    struct meta_node *node_next;

    if (!m->nodes_doubted) {
        return;
    }
    HASH_ITER (hh, m->topics, topic, topic_next) {
        bool doubted = false;
        for (uint32_t i = 0; i < topic->partition_count && !doubted; i++) {
            node = meta_node_get(engine, topic->partitions[i].leader, NULL);
            doubted = node != NULL && node->doubted;
        }
        if (doubted) {
            meta_topic_refresh(engine, topic);
        }
    }
    if (list_empty(&m->wanted) && list_empty(&m->round) && m->topics != NULL) {
        meta_topic_refresh(engine, m->topics); /* every answer has the addresses of the nodes */
    }
    HASH_ITER (hh, m->nodes, node, node_next) {
        node->doubted = false;
    }
    m->nodes_doubted = false;
}

struct meta_node *meta_node_get(struct engine *engine, uint32_t id, const char *address)
{
    struct meta *m = &engine->meta;
    struct meta_node *node;

    HASH_FIND(hh, m->nodes, &id, sizeof id, node);
    if (node != NULL || id == 0 || address == NULL || address[0] == '\0') {
        return node;
    }
    if (HASH_COUNT(m->nodes) >= CLIENT_NODES_MAX || strlen(address) >= CLIENT_ADDRESS_SIZE) {
        return NULL;
    }
    node = calloc(1, sizeof *node);
    if (node == NULL) {
        return NULL;
    }
    node->id = id;
    node->alive = true;
    snprintf(node->address, sizeof node->address, "%s", address);
    HASH_ADD(hh, m->nodes, id, sizeof node->id, node);
    return node;
}

struct meta_topic *meta_topic_acquire(struct engine *engine, const char *name)
{
    struct meta *m = &engine->meta;
    size_t length = strlen(name);
    struct meta_topic *topic;

    if (length == 0 || length > CLIENT_TOPIC_NAME_MAX) {
        return NULL;
    }
    HASH_FIND(hh, m->topics, name, length, topic);
    if (topic == NULL) {
        topic = calloc(1, sizeof *topic);
        if (topic == NULL) {
            return NULL;
        }
        memcpy(topic->name, name, length);
        topic->error = ERR_LEADER_NOT_READY;
        list_init(&topic->change_link);
        HASH_ADD_KEYPTR(hh, m->topics, topic->name, length, topic);
        list_push_front(&m->round, &topic->ask_link); /* a thread waits for it: ask before the others, and without a
                                                         pause */
        engine_wake_at(engine, 0);
    }
    topic->refs++;
    if (topic->partition_count == 0) {
        meta_topic_refresh(engine, topic);
    }
    return topic;
}

void meta_topic_release(struct engine *engine, struct meta_topic *topic)
{
    if (--topic->refs == 0) {
        topic_free(&engine->meta, topic);
    }
}

struct meta_node *meta_leader(struct engine *engine, struct meta_topic *topic, uint32_t partition)
{
    struct meta_node *node = NULL;

    if (partition < topic->partition_count && topic->partitions[partition].leader != 0) {
        node = meta_node_get(engine, topic->partitions[partition].leader, NULL);
    }
    if (node == NULL) {
        meta_topic_refresh(engine, topic);
    }
    return node;
}

void meta_not_leader(struct engine *engine, struct meta_topic *topic, uint32_t partition, uint32_t said_by, uint32_t leader,
                     const char *leader_address, uint64_t leader_epoch)
{
    struct meta_partition *p;

    if (partition >= topic->partition_count) {
        return;
    }
    p = &topic->partitions[partition];
    if (leader != 0 && leader != said_by && leader_epoch >= p->leader_epoch &&
        meta_node_get(engine, leader, leader_address) != NULL) {
        p->leader = leader;
        p->leader_epoch = leader_epoch;
        engine->meta.generation++;
        return;
    }
    if (p->leader == said_by) {
        p->leader = 0;
    }
    meta_topic_refresh(engine, topic);
}

struct conn *meta_conn(struct engine *engine, struct meta_node *node, enum meta_lane lane)
{
    struct conn *conn = node->lanes[lane];

    if (conn != NULL) {
        if (conn->state != CONN_READY && (node->connect_failures[lane] > 0 ||
                                          engine->now_ns + CONN_SILENCE_MS * NS_PER_MS >= conn->connect_deadline_ns)) {
            meta_node_doubt(engine, node); /* it may not be the leader any more */
        }
        return conn_ready(conn) ? conn : NULL;
    }
    if (engine->now_ns < node->connect_after_ns[lane]) {
        meta_node_doubt(engine, node);
        engine_wake_at(engine, node->connect_after_ns[lane]);
        return NULL;
    }
    if (conn_open(engine, node->address, node, lane, &conn) != 0) {
        node->connect_after_ns[lane] =
            engine->now_ns + engine_backoff_ns(engine, node->connect_failures[lane]++, CONN_RETRY_MIN_MS, CONN_RETRY_MAX_MS);
        engine_wake_at(engine, node->connect_after_ns[lane]);
        return NULL;
    }
    node->lanes[lane] = conn;
    return NULL;
}

static void meta_apply_nodes(struct engine *engine, const Cairn__Native__MetadataResponse *m)
{
    for (size_t i = 0; i < m->n_nodes; i++) {
        const Cairn__Native__NodeInfo *in = m->nodes[i];
        struct meta_node *node = meta_node_get(engine, in->node, in->address);

        if (node == NULL) {
            continue;
        }
        node->alive = in->alive;
        if (in->address[0] != '\0' && strlen(in->address) < CLIENT_ADDRESS_SIZE &&
            strcmp(node->address, in->address) != 0) { /* the node moved: new connections go to the new address */
            snprintf(node->address, sizeof node->address, "%s", in->address);
            for (int lane = 0; lane < LANE_COUNT; lane++) {
                node->connect_after_ns[lane] = 0;
            }
        }
    }
}

/* Makes room for partitions 0 to max. Never shrinks. Returns false if out of memory, or if the number cannot be
 * real. */
static bool meta_topic_size(struct meta_topic *topic, uint32_t count)
{
    struct meta_partition *p;

    if (count <= topic->partition_count) {
        return true;
    }
    if (count > CLIENT_PARTITIONS_MAX) {
        return false;
    }
    p = realloc(topic->partitions, count * sizeof *p);
    if (p == NULL) {
        return false;
    }
    memset(p + topic->partition_count, 0, (count - topic->partition_count) * sizeof *p);
    topic->partitions = p;
    topic->partition_count = count;
    return true;
}

static uint64_t lowest_group(const Cairn__Native__TopicInfo *in)
{
    uint64_t group = UINT64_MAX;

    for (size_t i = 0; i < in->n_partitions; i++) {
        group = in->partitions[i]->group < group ? in->partitions[i]->group : group;
    }
    return group;
}

static bool is_older_topic(const struct meta_topic *topic, const Cairn__Native__TopicInfo *in)
{
    uint64_t group = lowest_group(in);

    if (group == topic->group || in->replaced_index == 0) {
        return group < topic->group;
    }
    return in->replaced_index < topic->replaced_index;
}

static bool meta_apply_topic(struct meta_topic *topic, const Cairn__Native__TopicInfo *in)
{
    bool complete = true;

    if (in->error == 0 && is_older_topic(topic, in)) {
        return false; /* a node that is behind still reports the old topic, which was deleted before this one was
                         created */
    }
    topic->error = (int)in->error;
    if (in->error != 0) {
        return false;
    }
    if (in->topic_id.len == sizeof topic->id && memcmp(topic->id, in->topic_id.data, sizeof topic->id) != 0) {
        memcpy(topic->id, in->topic_id.data, sizeof topic->id); /* first seen, or deleted and created again */
        topic->group = lowest_group(in);
        topic->replaced_index = in->replaced_index;
        topic->partition_count = 0; /* it may have fewer partitions than the old one */
    }
    topic->batch_max_bytes = in->batch_max_bytes;
    topic->is_schedule = in->is_schedule;
    topic->partitioner = (uint8_t)in->partitioner;
    if (in->n_partitions == 0 || !meta_topic_size(topic, (uint32_t)in->n_partitions)) {
        return false;
    }
    for (size_t i = 0; i < in->n_partitions; i++) {
        const Cairn__Native__PartitionInfo *pi = in->partitions[i];
        struct meta_partition *p;

        if (pi->partition >= topic->partition_count) {
            continue;
        }
        p = &topic->partitions[pi->partition];
        if (pi->leader_epoch >= p->leader_epoch && (pi->leader_node != 0 || pi->leader_epoch > p->leader_epoch)) {
            p->leader = pi->leader_node;
            p->leader_epoch = pi->leader_epoch;
        }
        complete = complete && p->leader != 0;
    }
    return complete;
}

/* There is an answer or an error for @topic: wake everything that uses it. */
static void topic_changed(struct engine *engine, struct meta_topic *topic)
{
    struct meta *m = &engine->meta;

    topic->asked_ns = m->refresh_ns;
    if (topic->error != ERR_UNKNOWN_TOPIC) {
        topic->missing_ns = 0;
    } else if (topic->missing_ns == 0) {
        topic->missing_ns = m->refresh_ns;
    }
    topic->change = ++m->changes;
    list_remove(&topic->change_link);
    list_push_back(&m->changed, &topic->change_link);
}

static bool meta_apply(struct engine *engine, const Cairn__Native__MetadataResponse *m)
{
    bool complete = true;

    engine->meta.metadata_leader = m->metadata_leader_node;
    meta_apply_nodes(engine, m);
    for (size_t i = 0; i < m->n_topics; i++) {
        const Cairn__Native__TopicInfo *in = m->topics[i];
        struct meta_topic *topic;

        HASH_FIND(hh, engine->meta.topics, in->name, strlen(in->name), topic);
        if (topic == NULL) {
            continue;
        }
        complete = meta_apply_topic(topic, in) && complete;
        topic_changed(engine, topic);
    }
    engine->meta.generation++;
    return complete;
}

/* Handles the topics of a request that has ended. @to: the list that they move to. NULL: they leave, except those
 * that are needed again. */
static size_t asked_end(struct engine *engine, struct list *to)
{
    struct meta *m = &engine->meta;
    size_t n = 0;

    while (!list_empty(&m->asked)) {
        struct meta_topic *topic = list_entry(list_pop_front(&m->asked), struct meta_topic, ask_link);
        bool again = topic->again;

        topic->asking = false;
        topic->again = false;
        n++;
        if (to != NULL || again) {
            list_push_back(to != NULL ? to : &m->wanted, &topic->ask_link);
        }
    }
    return n;
}

/* A node refuses the question. If it had too many topics, ask in smaller portions. If it had only one, report the
 * error to those that use the topic. */
static void meta_refused(struct engine *engine, int status, const char *text)
{
    struct meta *m = &engine->meta;
    struct meta_topic *topic;
    size_t n = 0;

    list_for_each (pos, &m->asked) {
        n++;
    }
    if (n > 1 && (status == ERR_INVALID || status == ERR_TOO_BIG)) {
        m->portion_max = (unsigned)n / 2;
        asked_end(engine, &m->round);
        return;
    }
    list_for_each (pos, &m->asked) {
        topic = list_entry(pos, struct meta_topic, ask_link);
        if (topic->partition_count == 0) {
            topic->error = status;
            topic_changed(engine, topic);
        }
    }
    m->generation++;
    if (n > 0) {
        topic = list_entry(m->asked.next, struct meta_topic, ask_link);
        engine_event_post(engine, ENGINE_METADATA_REFUSED, status, NULL, topic->name, text);
    }
    asked_end(engine, NULL);
}

static void meta_done(struct engine_call *call, int status, const struct frame *frame)
{
    struct engine *engine = call->engine;
    struct meta *meta = &engine->meta;
    Cairn__Native__MetadataResponse *m = NULL;

    meta->refresh = NULL;
    meta->last_conn = call->last;
    if (status == 0) {
        m = cairn__native__metadata_response__unpack(NULL, frame->header.message_length, frame->message);
        status = m != NULL ? 0 : ERR_CLOSED;
    }
    if (m != NULL) {
        if (meta_apply(engine, m)) {
            meta->streak = 0;
        }
        cairn__native__metadata_response__free_unpacked(m, NULL);
        asked_end(engine, NULL);
    } else if (err_retriable(status)) {
        asked_end(engine, &meta->wanted);
    } else {
        meta_refused(engine, status, call->text);
    }
    if (meta->asked_again || status != 0) {
        meta->streak++;
        meta->after_ns = engine->now_ns + engine_backoff_ns(engine, meta->streak - 1, META_RETRY_MIN_MS, META_RETRY_MAX_MS);
    }
    engine_wake_at(engine, 0);
}

/* Asks about the next portion of the round. */
static void meta_ask(struct engine *engine)
{
    struct meta *meta = &engine->meta;
    Cairn__Native__MetadataRequest m = CAIRN__NATIVE__METADATA_REQUEST__INIT;

    m.for_records = true;
    m.topics = malloc(2 * (size_t)meta->portion_max * sizeof *m.topics);
    m.written_topics = m.topics != NULL ? m.topics + meta->portion_max : NULL;
    meta->asked_again = false;
    while (m.topics != NULL && m.n_topics < meta->portion_max && !list_empty(&meta->round)) {
        struct meta_topic *topic = list_entry(list_pop_front(&meta->round), struct meta_topic, ask_link);

        m.topics[m.n_topics++] = topic->name;
        if (topic->is_written) {
            m.written_topics[m.n_written_topics++] = topic->name;
        }
        topic->asking = true;
        meta->asked_again = meta->asked_again || topic->change != 0;
        list_push_back(&meta->asked, &topic->ask_link);
    }
    if (m.topics != NULL) {
        meta->refresh_ns = engine->now_ns;
        meta->refresh = call_start(engine, &m, 0, 10 * NS_PER_S, meta_done, NULL);
    }
    /* Ask another node than last time. One that is cut off from its peers answers, but never learns of new leaders. */
    if (meta->refresh != NULL && meta->asked_again) {
        meta->refresh->last = meta->last_conn;
    }
    free(m.topics);
    if (meta->refresh == NULL) { /* out of memory: try later */
        asked_end(engine, &meta->wanted);
        list_splice_back(&meta->wanted, &meta->round);
        meta->after_ns = engine->now_ns + META_RETRY_MAX_MS * NS_PER_MS;
        engine_wake_at(engine, meta->after_ns);
    }
}

void meta_turn(struct engine *engine)
{
    struct meta *meta = &engine->meta;
    uint64_t stale_ns = meta->all_ns + engine->config.metadata_max_age_ms * NS_PER_MS;

    if (meta->topics == NULL || meta->refresh != NULL) {
        return;
    }
    if (engine->now_ns >= stale_ns) {
        meta->all_ns = engine->now_ns;
        meta->portion_max = META_REQUEST_TOPICS_MAX;
        meta_refresh(engine);
    } else {
        engine_wake_at(engine, stale_ns);
    }
    if (engine->now_ns >= meta->after_ns) {
        doubts_follow(engine);
        list_splice_back(&meta->round, &meta->wanted);
    } else if (meta->nodes_doubted || !list_empty(&meta->wanted)) {
        engine_wake_at(engine, meta->after_ns);
    }
    if (!list_empty(&meta->round)) {
        meta_ask(engine);
    }
}
