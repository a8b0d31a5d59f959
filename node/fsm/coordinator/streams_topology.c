#include "node/fsm/coordinator/streams_topology.h"

#include <stdlib.h>

#include "node/fsm/metadata/metadata_fsm.h"

/* ---- tasks ------------------------------------------------------------------------------------------------------- */

/* The position counts from 1, because the nil id means "none" in a set. */
struct part streams_task(uint32_t subtopology, int32_t partition)
{
    struct uuid id = {{0}};
    struct writer w;

    writer_init(&w, id.bytes, sizeof id.bytes);
    writer_i32_be(&w, (int32_t)(subtopology + 1));
    return part_make(&id, partition);
}

uint32_t streams_subtopology_of(const struct part *task)
{
    struct cursor c;

    cursor_init(&c, task->topic.bytes, sizeof task->topic.bytes);
    return cursor_u32_be(&c) - 1;
}

/* Returns their number. @parts may be NULL. */
static size_t list_partitions(const struct streams_topology *t, const struct topic_table *table,
                              const struct blob *tasks, struct part *parts)
{
    size_t n = 0;

    for (uint32_t begin = 0; begin < part_set_count(tasks); begin = part_set_topic_end(tasks, begin)) {
        const struct streams_subtopology *s = &t->subtopologies[streams_subtopology_of(part_set_at(tasks, begin))];
        uint32_t end = part_set_topic_end(tasks, begin);
        for (uint32_t i = 0; i < s->n_inputs; i++) {
            const char *name = t->topics[s->inputs[i]].name;
            const struct topic_row *row = topic_table_named(table, name, strlen(name));
            for (uint32_t k = begin; row != NULL && k < end; k++) {
                int32_t partition = part_number(part_set_at(tasks, k));
                if ((uint32_t)partition < row->n_partitions && parts != NULL) {
                    parts[n] = part_make(&row->id, partition);
                }
                n += (uint32_t)partition < row->n_partitions;
            }
        }
    }
    return n;
}

int streams_partitions(const struct streams_topology *t, const struct topic_table *table, const struct blob *tasks,
                       struct blob **out)
{
    struct part *parts = calloc(list_partitions(t, table, tasks, NULL) + 1, sizeof *parts);
    int rv = parts == NULL ? ERR_NOMEM : part_set_new(parts, list_partitions(t, table, tasks, parts), out);

    free(parts);
    return rv;
}

/* ---- lookups ----------------------------------------------------------------------------------------------------- */

/* Shorter ones come first, so the ids "0", "1", ... "10" are in the order of their numbers. */
static int compare_strings(struct kafka_string left, struct kafka_string right)
{
    if (left.length != right.length) {
        return left.length < right.length ? -1 : 1;
    }
    return left.length <= 0 ? 0 : memcmp(left.data, right.data, (size_t)left.length);
}

static int compare_messages(const void *left, const void *right)
{
    return compare_strings(((const streams_subtopology_message *)left)->subtopology_id,
                           ((const streams_subtopology_message *)right)->subtopology_id);
}

static int compare_topics(const void *left, const void *right)
{
    return strcmp(((const struct streams_topic *)left)->name, ((const struct streams_topic *)right)->name);
}

uint32_t streams_find_subtopology(const struct streams_topology *t, struct kafka_string id)
{
    const streams_subtopology_message key = {.subtopology_id = id};
    const streams_subtopology_message *found;

    if (t->n_subtopologies == 0) {
        return STREAMS_NONE;
    }
    found = bsearch(&key, t->subtopologies[0].message, t->n_subtopologies, sizeof key, compare_messages);
    return found == NULL ? STREAMS_NONE : (uint32_t)(found - t->subtopologies[0].message);
}

uint32_t streams_find_topic(const struct streams_topology *t, struct kafka_string name)
{
    char text[CONSUMER_SHORT_NAME_MAX + 1] = "";
    const struct streams_topic key = {.name = text};
    const struct streams_topic *found;

    memcpy(text, name.data, (size_t)name.length < sizeof text ? (size_t)name.length : 0);
    found = bsearch(&key, t->topics, t->n_topics, sizeof key, compare_topics);
    return found == NULL ? STREAMS_NONE : (uint32_t)(found - t->topics);
}

/* ---- decoding ---------------------------------------------------------------------------------------------------- */

struct parser {
    struct streams_topology *topology;
    int error; /* the first one; later steps do nothing */
    const char *text;
};

static void require(struct parser *p, bool holds, const char *text)
{
    if (!holds && p->error == 0) {
        p->error = ERR_INVALID;
        p->text = text;
    }
}

/* Zeroed. NULL after any error. */
static void *allocate(struct parser *p, size_t n, size_t size)
{
    void *memory = NULL;

    if (p->error == 0 && arena_alloc(&p->topology->arena, n + 1, size, &memory) != 0) {
        p->error = ERR_NOMEM;
    }
    return p->error != 0 ? NULL : memset(memory, 0, (n + 1) * size);
}

static const char *copy_name(struct parser *p, struct kafka_string name)
{
    char *text;

    require(p, name.length <= CONSUMER_SHORT_NAME_MAX && memchr(name.data, 0, (size_t)name.length) == NULL,
            "the name of a topic and the id of a subtopology have at most 249 characters");
    text = allocate(p, (size_t)name.length, 1);
    return text == NULL ? NULL : memcpy(text, name.data, (size_t)name.length);
}

static void add_topic(struct parser *p, struct kafka_string name, enum streams_role role,
                      const streams_topic_message *internal)
{
    struct streams_topology *t = p->topology;
    const char *text = copy_name(p, name);
    char unused[ERRMSG_SIZE];

    require(p, t->n_topics < STREAMS_TOPICS_MAX, "a topology names at most 10000 topics");
    if (p->error != 0) {
        return;
    }
    require(p,
            strcmp(text, "__consumer_offsets") != 0 && strcmp(text, "__transaction_state") != 0 &&
                strcmp(text, "__share_group_state") != 0,
            "a topology cannot use Kafka's internal topics");
    require(p, metadata_check_topic_name(text, unused) == 0, "the topology has a topic with an invalid name");
    t->topics[t->n_topics++] = (struct streams_topic){text, role, internal, STREAMS_NONE};
}

static void add_topics(struct parser *p, const streams_subtopology_message *m)
{
    for (int32_t i = 0; i < m->source_topics_count; i++) {
        add_topic(p, m->source_topics[i], STREAMS_SOURCE, NULL);
    }
    for (int32_t i = 0; i < m->repartition_sink_topics_count; i++) {
        add_topic(p, m->repartition_sink_topics[i], STREAMS_SINK, NULL);
    }
    for (int32_t i = 0; i < m->repartition_source_topics_count; i++) {
        add_topic(p, m->repartition_source_topics[i].name, STREAMS_REPARTITION, &m->repartition_source_topics[i]);
    }
    for (int32_t i = 0; i < m->state_changelog_topics_count; i++) {
        require(p, m->state_changelog_topics[i].partitions == 0, "a changelog topic cannot set its partition count");
        add_topic(p, m->state_changelog_topics[i].name, STREAMS_CHANGELOG, &m->state_changelog_topics[i]);
    }
}

/* A total order, so that the same mention of a topic wins on every node. */
static int compare_mentions(const void *left, const void *right)
{
    const struct streams_topic *a = left;
    const struct streams_topic *b = right;
    int order = compare_topics(a, b);

    if (order == 0 && a->role != b->role) {
        return a->role > b->role ? -1 : 1;
    }
    return order != 0 ? order : (a->reader > b->reader) - (a->reader < b->reader);
}

static void merge_topics(struct streams_topology *t)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < t->n_topics; i++) {
        t->topics[i].reader = i; /* its position, for the sort */
    }
    qsort(t->topics, t->n_topics, sizeof *t->topics, compare_mentions);
    for (uint32_t i = 0; i < t->n_topics; i++) {
        if (n == 0 || compare_topics(&t->topics[i], &t->topics[n - 1]) != 0) {
            t->topics[n] = t->topics[i];
            t->topics[n++].reader = STREAMS_NONE;
        }
    }
    t->n_topics = n;
}

static void check_indexes(struct parser *p, const int16_t *indexes, int32_t n, int32_t end)
{
    for (int32_t i = 0; i < n; i++) {
        require(p, indexes[i] >= 0 && indexes[i] < end, "a copartition group names a topic that its subtopology lacks");
    }
}

static void link_subtopology(struct parser *p, uint32_t index, const streams_subtopology_message *m)
{
    struct streams_topology *t = p->topology;
    struct streams_subtopology *s = &t->subtopologies[index];

    s->message = m;
    s->id = copy_name(p, m->subtopology_id);
    s->n_inputs = (uint32_t)(m->source_topics_count + m->repartition_source_topics_count);
    s->inputs = allocate(p, s->n_inputs, sizeof *s->inputs);
    s->sinks = allocate(p, (size_t)m->repartition_sink_topics_count, sizeof *s->sinks);
    s->changelogs = allocate(p, (size_t)m->state_changelog_topics_count, sizeof *s->changelogs);
    require(p, s->n_inputs > 0, "a subtopology reads no topic");
    require(p, index == 0 || compare_messages(m - 1, m) < 0, "two subtopologies have the same id");
    for (int32_t i = 0; i < m->copartition_groups_count; i++) {
        const struct kafka_streams_group_heartbeat_request_copartition *g = &m->copartition_groups[i];
        check_indexes(p, g->source_topics, g->source_topics_count, m->source_topics_count);
        check_indexes(p, g->repartition_source_topics, g->repartition_source_topics_count,
                      m->repartition_source_topics_count);
    }
    for (int32_t i = 0; p->error == 0 && i < (int32_t)s->n_inputs; i++) {
        int32_t k = i - m->source_topics_count;
        s->inputs[i] = streams_find_topic(t, k < 0 ? m->source_topics[i] : m->repartition_source_topics[k].name);
        if (t->topics[s->inputs[i]].reader == STREAMS_NONE) {
            t->topics[s->inputs[i]].reader = index;
        }
    }
    for (int32_t i = 0; p->error == 0 && i < m->repartition_sink_topics_count; i++) {
        s->sinks[i] = streams_find_topic(t, m->repartition_sink_topics[i]);
    }
    for (int32_t i = 0; p->error == 0 && i < m->state_changelog_topics_count; i++) {
        s->changelogs[i] = streams_find_topic(t, m->state_changelog_topics[i].name);
    }
}

static struct blob *list_names(struct parser *p, bool only_inputs)
{
    const struct streams_topology *t = p->topology;
    const char **names = (const char **)allocate(p, t->n_topics, sizeof *names);
    struct blob *subscription;
    uint32_t n = 0;

    if (names == NULL) {
        return NULL;
    }
    for (uint32_t i = 0; i < t->n_topics; i++) {
        names[n] = t->topics[i].name;
        n += !only_inputs || t->topics[i].reader != STREAMS_NONE;
    }
    subscription = subscription_new(names, n);
    p->error = subscription == NULL ? ERR_NOMEM : 0;
    return subscription;
}

static void check_cycles(struct parser *p)
{
    const struct streams_topology *t = p->topology;
    uint32_t *counts = allocate(p, t->n_topics, sizeof *counts);

    for (uint32_t i = 0; counts != NULL && i < t->n_topics; i++) {
        counts[i] = t->topics[i].role == STREAMS_SOURCE;
    }
    require(p, counts == NULL || streams_count_repartitions(t, counts),
            "no source topic leads to a repartition topic: nothing writes it, or it is part of a cycle");
}

static size_t count_mentions(const struct kafka_streams_group_heartbeat_request_topology *m)
{
    size_t n = 0;

    for (int32_t i = 0; i < m->subtopologies_count; i++) {
        const streams_subtopology_message *s = &m->subtopologies[i];
        n += (size_t)s->source_topics_count + (size_t)s->repartition_sink_topics_count +
             (size_t)s->repartition_source_topics_count + (size_t)s->state_changelog_topics_count;
    }
    return n < STREAMS_TOPICS_MAX ? n : STREAMS_TOPICS_MAX;
}

static void parse(struct parser *p, const struct kafka_streams_group_heartbeat_request_topology *m)
{
    struct streams_topology *t = p->topology;

    t->epoch = m->epoch;
    t->n_subtopologies = (uint32_t)m->subtopologies_count;
    require(p, t->n_subtopologies <= STREAMS_SUBTOPOLOGIES_MAX, "a topology has at most 1000 subtopologies");
    t->subtopologies = allocate(p, t->n_subtopologies, sizeof *t->subtopologies);
    t->topics = allocate(p, count_mentions(m), sizeof *t->topics);
    for (uint32_t i = 0; p->error == 0 && i < t->n_subtopologies; i++) {
        add_topics(p, &m->subtopologies[i]);
    }
    if (p->error == 0) {
        merge_topics(t);
    }
    for (uint32_t i = 0; p->error == 0 && i < t->n_subtopologies; i++) {
        link_subtopology(p, i, &m->subtopologies[i]);
    }
    check_cycles(p);
    t->names = list_names(p, false);
    t->inputs = list_names(p, true);
}

int streams_request_encode(const streams_request *message, struct blob **out)
{
    size_t size = kafka_streams_group_heartbeat_request_size(0, message);
    void *bytes;
    struct writer w;
    int rv;

    if (size > STREAMS_TOPOLOGY_MAX) {
        return ERR_TOO_BIG;
    }
    bytes = malloc(size);
    if (bytes == NULL) {
        return ERR_NOMEM;
    }
    writer_init(&w, bytes, size);
    rv = kafka_streams_group_heartbeat_request_encode(&w, 0, message);
    *out = rv == 0 ? blob_new(bytes, size) : NULL;
    free(bytes);
    return rv == 0 && *out == NULL ? ERR_NOMEM : rv;
}

int streams_profile_decode(const struct blob *profile, struct arena *arena, streams_request *out)
{
    struct cursor c;

    if (profile == NULL) {
        kafka_streams_group_heartbeat_request_init(out);
        return 0;
    }
    cursor_init(&c, profile->data, profile->size);
    return kafka_streams_group_heartbeat_request_decode(&c, 0, arena, out);
}

int streams_topology_decode(struct blob *encoded, struct streams_topology **out, const char **text)
{
    struct parser p = {.topology = calloc(1, sizeof *p.topology)};
    streams_request message;
    int rv;

    if (p.topology == NULL) {
        return ERR_NOMEM;
    }
    atomic_init(&p.topology->refs, 1);
    p.topology->encoded = blob_acquire(encoded);
    arena_init(&p.topology->arena, (size_t)2 * KAFKA_ARENA_SIZE_MAX);
    rv = streams_profile_decode(encoded, &p.topology->arena, &message);
    p.error = rv == ERR_NOMEM ? rv : 0;
    require(&p, rv == 0 && message.topology != NULL, "the topology cannot be decoded");
    if (rv == 0 && message.topology != NULL) {
        parse(&p, message.topology);
    }
    if (p.error != 0) {
        streams_topology_release(p.topology);
        *text = p.text;
        return p.error;
    }
    *out = p.topology;
    return 0;
}

int streams_topology_new(struct kafka_streams_group_heartbeat_request_topology *message, struct streams_topology **out,
                         const char **text)
{
    struct blob *encoded = NULL;
    streams_request only;
    int rv;

    if (message->subtopologies_count > 0) {
        qsort(message->subtopologies, (size_t)message->subtopologies_count, sizeof *message->subtopologies,
              compare_messages);
    }
    kafka_streams_group_heartbeat_request_init(&only);
    only.topology = message;
    rv = streams_request_encode(&only, &encoded);
    if (rv == ERR_TOO_BIG) {
        *text = "the topology is larger than 1 MiB";
        return ERR_INVALID;
    }
    rv = rv == 0 ? streams_topology_decode(encoded, out, text) : rv;
    blob_release(encoded);
    return rv;
}

struct streams_topology *streams_topology_acquire(struct streams_topology *t)
{
    if (t != NULL) {
        atomic_fetch_add_explicit(&t->refs, 1, memory_order_relaxed);
    }
    return t;
}

void streams_topology_release(struct streams_topology *t)
{
    if (t != NULL && atomic_fetch_sub_explicit(&t->refs, 1, memory_order_acq_rel) == 1) {
        blob_release(t->encoded);
        blob_release(t->names);
        blob_release(t->inputs);
        arena_close(&t->arena);
        free(t);
    }
}
