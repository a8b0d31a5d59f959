#include "node/kafka/kafka_parts.h"

#include <assert.h>
#include <string.h>

#include "node/service/admin/service_elect.h"

struct kafka_parts_place {
    const void *in;
    void *out;
};

/* ---- fields of messages ----------------------------------------------------------------------------------------- */

/* Where a message has its topics. In all these messages each level has one array. */
struct layout {
    const struct kafka_field *topics;
    const struct kafka_field *name;
    const struct kafka_field *partitions;
    const struct kafka_field *number; /* NULL: the items are the partitions' numbers */
    const struct kafka_field *error;  /* NULL: there is none */
};

static const struct kafka_field *find_field(const struct kafka_struct *s, enum kafka_type type, const char *prefix)
{
    for (uint32_t i = 0; i < s->fields_count; i++) {
        const struct kafka_field *f = &s->fields[i];
        if (f->type == type && (f->flags & KAFKA_FIELD_ARRAY) == 0 && strncmp(f->name, prefix, strlen(prefix)) == 0) {
            return f;
        }
    }
    return NULL;
}

static const struct kafka_field *find_array(const struct kafka_struct *s)
{
    for (uint32_t i = 0; i < s->fields_count; i++) {
        if ((s->fields[i].flags & KAFKA_FIELD_ARRAY) != 0) {
            return &s->fields[i];
        }
    }
    assert(!"a message with topics and partitions");
    return NULL;
}

static struct layout layout_of(const struct kafka_struct *body)
{
    struct layout l = {.topics = find_array(body)};
    l.name = find_field(l.topics->inner, KAFKA_TYPE_STRING, "");
    l.partitions = find_array(l.topics->inner);
    if (l.partitions->inner != NULL) {
        l.number = find_field(l.partitions->inner, KAFKA_TYPE_INT32, "partition");
        l.error = find_field(l.partitions->inner, KAFKA_TYPE_INT16, "error_code");
        assert(l.number != NULL);
    }
    return l;
}

static void *at(const void *s, size_t offset)
{
    return (char *)(uintptr_t)s + offset;
}

static int32_t *count_of(const void *s, const struct kafka_field *array)
{
    return at(s, array->count_offset);
}

static void *item_of(const void *s, const struct kafka_field *array, int32_t i)
{
    return at(*(void **)at(s, array->offset), (size_t)i * kafka_field_item_size(array));
}

/* An array with room for @n items, and with none yet. */
static bool make_array(struct kafka_request *r, void *s, const struct kafka_field *array, size_t n)
{
    void *items = kafka_alloc(r, n, kafka_field_item_size(array));
    *(void **)at(s, array->offset) = items;
    *count_of(s, array) = 0;
    return items != NULL;
}

/* ---- asking ----------------------------------------------------------------------------------------------------- */

static void add_partition(struct kafka_parts *p, const struct layout *l, void *topic, const struct metadata_topic *t,
                          int32_t partition, const void *in, int16_t refusal)
{
    int32_t *count = count_of(topic, l->partitions);
    void *out = item_of(topic, l->partitions, *count);
    struct service_part *part = &p->parts->parts[p->n];
    enum kafka_part what = KAFKA_PART_KNOWN;

    kafka_struct_init(l->partitions->inner, out);
    *(int32_t *)at(out, l->number->offset) = partition;
    if (refusal == 0 && metadata_topic_partition(t, partition) != NULL) {
        part->topic_id = t->id;
        part->partition = (uint32_t)partition;
        what = p->api->ask(p, in, out, part);
    } else if (p->api->known_only) {
        what = KAFKA_PART_LEFT_OUT;
    } else {
        *(int16_t *)at(out, l->error->offset) = refusal != 0 ? refusal : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (what == KAFKA_PART_ASK) {
        p->places[p->n++] = (struct kafka_parts_place){in, out};
    }
    *count += what != KAFKA_PART_LEFT_OUT;
}

/* @in is the request's topic; NULL: all partitions of @t. */
static bool add_topic(struct kafka_parts *p, const struct layout *l, const struct layout *asked, struct kafka_string name,
                      const struct metadata_topic *t, const void *in)
{
    int32_t *topics = count_of(p->response, l->topics);
    void *topic = item_of(p->response, l->topics, *topics);
    int32_t n = in == NULL ? (int32_t)t->n_partitions : *count_of(in, asked->partitions);
    int16_t refusal = kafka_authorize(p->r, ACL_TOPIC, name);

    *(struct kafka_string *)at(topic, l->name->offset) = name;
    if (!make_array(p->r, topic, l->partitions, (size_t)n)) {
        return false;
    }
    for (int32_t i = 0; i < n; i++) {
        const void *item = in == NULL ? NULL : item_of(in, asked->partitions, i);
        int32_t partition =
            item == NULL ? i : *(const int32_t *)at(item, asked->number == NULL ? 0 : asked->number->offset);
        add_partition(p, l, topic, t, partition, item, refusal);
    }
    *topics += !p->api->known_only || *count_of(topic, l->partitions) > 0;
    return true;
}

static bool add_all(struct kafka_parts *p, const struct layout *l, const struct layout *asked)
{
    list_for_each (pos, metadata_fsm_topics(service_metadata(p->r->service))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        struct kafka_string name = kafka_format(p->r, "%s", t->name);
        if (name.length < 0 || !add_topic(p, l, asked, name, t, NULL)) {
            return false;
        }
    }
    return true;
}

static bool add_named(struct kafka_parts *p, const struct layout *l, const struct layout *asked)
{
    for (int32_t i = 0; i < *count_of(p->message, asked->topics); i++) {
        const void *in = item_of(p->message, asked->topics, i);
        struct kafka_string name = *(const struct kafka_string *)at(in, asked->name->offset);
        if (!add_topic(p, l, asked, name, kafka_find_readable_topic(p->r, name), in)) {
            return false;
        }
    }
    return true;
}

/* ---- answering -------------------------------------------------------------------------------------------------- */

int kafka_partition_error(const struct kafka_request *r, const struct uuid *topic_id, uint32_t partition, int error)
{
    if (error != ERR_UNKNOWN_TOPIC) {
        return error;
    }
    const struct metadata_partition *p =
        metadata_topic_partition(metadata_fsm_topic(service_metadata(r->service), topic_id), partition);
    return p != NULL && metadata_replica_on(p, service_self(r->service)) == NULL ? ERR_NOT_LEADER : error;
}

static void answered(struct service_parts *parts)
{
    struct kafka_parts *p = parts->data;
    struct kafka_request *r = p->r;

    for (uint32_t i = 0; i < p->n; i++) {
        struct service_part *part = &parts->parts[i];

        if (p->api->verb != SERVICE_ELECT_LEADER) { /* which clients send to the controller */
            part->error = kafka_partition_error(r, &part->topic_id, part->partition, part->error);
        }
        if (!p->api->fill(p, p->places[i].in, p->places[i].out, part)) {
            kafka_drop(r);
            return;
        }
    }
    if (p->api->finish != NULL) {
        p->api->finish(p);
    } else {
        kafka_answer(r, p->response);
    }
}

static void cleanup(struct kafka_request *r)
{
    struct kafka_parts *p = r->state;
    service_parts_free(p->parts);
}

/* Partitions that the request names; all of the cluster where p->all. */
static uint64_t count_partitions(const struct kafka_parts *p, const struct layout *asked)
{
    uint64_t n = 0;
    if (p->all) {
        return metadata_fsm_partition_count(service_metadata(p->r->service));
    }
    for (int32_t i = 0; i < *count_of(p->message, asked->topics); i++) {
        n += (uint64_t)*count_of(item_of(p->message, asked->topics, i), asked->partitions);
    }
    return n;
}

int kafka_parts(struct kafka_request *r, const struct kafka_parts_api *api)
{
    const struct kafka_message *request = r->header.api->request;
    const struct kafka_struct *holder = api->holder != NULL ? api->holder : r->header.api->response->body;
    const struct layout asked = layout_of(request->body);
    const struct layout l = layout_of(holder);
    struct kafka_parts *p = kafka_alloc(r, 1, sizeof *p);
    void *message = kafka_alloc(r, 1, request->body->size);
    uint64_t n;
    size_t topics;
    int rv;

    if (p == NULL || message == NULL) {
        return ERR_NOMEM;
    }
    rv = kafka_decode(request, &r->message, r->version, &r->arena, message);
    if (rv != 0) {
        return rv;
    }
    p->r = r;
    p->api = api;
    p->message = message;
    p->all = *count_of(message, asked.topics) < 0;
    n = count_partitions(p, &asked);
    if (!p->all && n > SERVICE_ITEMS_MAX) {
        return ERR_TOO_BIG;
    }
    topics = p->all ? metadata_fsm_topic_count(service_metadata(r->service)) : (size_t)*count_of(message, asked.topics);
    p->response = kafka_alloc(r, 1, holder->size);
    p->places = kafka_alloc(r, (size_t)n, sizeof *p->places);
    p->parts = service_parts_new(api->verb, (uint32_t)n);
    r->state = p;
    r->cleanup = cleanup;
    if (p->response == NULL || p->places == NULL || p->parts == NULL) {
        return ERR_NOMEM;
    }
    kafka_struct_init(holder, p->response);
    if (!make_array(r, p->response, l.topics, topics) ||
        !(p->all ? add_all(p, &l, &asked) : add_named(p, &l, &asked))) {
        return ERR_NOMEM;
    }
    p->parts->n = p->n; /* the other partitions already have their answer */
    p->parts->data = p;
    p->parts->done = answered;
    if (p->api->verb == SERVICE_ELECT_LEADER) {
        service_elect_leaders(r->service, &r->ctx, p->parts);
    } else {
        service_parts(r->service, &r->ctx, p->parts);
    }
    return 0;
}
