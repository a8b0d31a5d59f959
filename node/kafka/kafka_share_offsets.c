/* DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets (KIP-932). */
#include <stdlib.h>
#include <string.h>

#include "node/kafka/kafka_batch.h"
#include "node/kafka/kafka_group.h"
#include "node/service/queue/service_queue.h"
#include "proto/kafka/messages/alter_share_group_offsets.h"
#include "proto/kafka/messages/delete_share_group_offsets.h"
#include "proto/kafka/messages/describe_share_group_offsets.h"

/* NULL with *@error: the client may not use it, or it does not exist. */
static const struct metadata_topic *find_topic(struct kafka_request *r, struct kafka_string name, struct uuid *id,
                                               int *error)
{
    const char *text = kafka_text(r, name);
    const struct metadata_topic *t;

    *error = text == NULL ? ERR_NOMEM : service_authorize(r->service, &r->ctx, ACL_TOPIC, text);
    t = *error != 0 ? NULL : kafka_find_topic(r, name);
    if (t != NULL) {
        *id = t->id;
    }
    *error = *error == 0 && t == NULL ? ERR_UNKNOWN_TOPIC : *error;
    return t;
}

static struct kafka_string message_of(int error)
{
    return kafka_string(error == 0 ? NULL : err_text(error));
}

/* ---- describe ---------------------------------------------------------------------------------------------------- */

struct describing {
    struct kafka_describe_share_group_offsets_request m;
    struct kafka_describe_share_group_offsets_response response;
    struct kafka_batch batch; /* one group after the other */
    bool failed;              /* out of memory for the answer */
    struct queue_place *places; /* for the partitions whose dead letters are being read */
};

struct queue_key {
    const struct metadata_partition *partition;
    enum queue_kind kind;
};

static int compare(const void *key, const void *item)
{
    const struct queue_key *wanted = key;
    const struct metadata_partition *p = wanted->partition;
    const Cairn__Native__QueueStatus *q = *(Cairn__Native__QueueStatus *const *)item;
    int order = strcmp(p->topic->name, q->topic);

    order = order != 0 ? order : (p->partition > q->partition) - (p->partition < q->partition);
    return order != 0 ? order : (int)wanted->kind - (int)q->kind;
}

/* For a topic GROUP.failed that the request names, the start offset is that of the group's pending retries. Mirrors
 * copy it. */
static Cairn__Native__QueueStatus **find_queue(const struct metadata_partition *p, bool all, bool letters,
                                               Cairn__Native__QueueStatus **queues, size_t n)
{
    const struct queue_key key = {p, letters ? QUEUE_DEAD : QUEUE_SHARE};
    Cairn__Native__QueueStatus **q = bsearch(&key, queues, n, sizeof *queues, compare);

    return q != NULL || all ? q : bsearch(&(struct queue_key){p, QUEUE_FAILED}, queues, n, sizeof *queues, compare);
}

/* For a mirror. False: out of memory. */
static bool add_counts(struct kafka_request *r, const Cairn__Native__QueueStatus *q,
                       struct kafka_describe_share_group_offsets_response_partition *out)
{
    const uint64_t counts[] = {q->lost, q->acknowledged_lost, q->dropped, q->acknowledged_dropped};

    out->counts = kafka_alloc(r, 1, sizeof counts);
    if (out->counts != NULL) {
        memcpy(out->counts, counts, sizeof counts);
        out->counts_count = sizeof counts / sizeof *counts;
    }
    return out->counts != NULL;
}

/* With @all: the partitions in which the group has begun. */
static bool describe_topic(struct kafka_request *r, const struct kafka_describe_share_group_offsets_request_topic *in,
                           bool all, Cairn__Native__QueueStatus **queues, size_t n,
                           struct kafka_describe_share_group_offsets_response_topic *out)
{
    int error;
    const struct metadata_topic *t = find_topic(r, in->topic_name, &out->topic_id, &error);
    const struct describing *s = r->state;
    const struct kafka_describe_share_group_offsets_request_group *group = &s->m.groups[s->response.groups_count - 1];
    int32_t count = all && t != NULL ? (int32_t)t->n_partitions : in->partitions_count;

    error = error == ERR_UNKNOWN_TOPIC ? 0 : error; /* it has no offsets, like any topic that the group does not read */
    out->topic_name = in->topic_name;
    out->partitions = kafka_alloc(r, (size_t)count, sizeof *out->partitions);
    for (int32_t i = 0; out->partitions != NULL && i < count; i++) {
        int32_t number = all ? i : in->partitions[i];
        const struct metadata_partition *p = metadata_topic_partition(t, number);
        Cairn__Native__QueueStatus **q = p == NULL ? NULL : find_queue(p, all, group->dead_letters, queues, n);
        out->partitions[out->partitions_count] = (struct kafka_describe_share_group_offsets_response_partition){
            .partition_index = number,
            .start_offset = q != NULL ? (*q)->start_offset : -1,
            .leader_epoch = q != NULL ? (int32_t)(*q)->leader_epoch : -1,
            .lag = q != NULL ? (*q)->lag : -1,
            .error_code = kafka_group_error(error),
            .error_message = message_of(error),
            .letters_end = -1,
        };
        if (q != NULL && group->counts && !add_counts(r, *q, &out->partitions[out->partitions_count])) {
            return false;
        }
        out->partitions_count += q != NULL || !all;
    }
    return out->partitions != NULL;
}

static void letters_read(void *data, int error)
{
    struct kafka_request *r = data;
    struct describing *s = r->state;
    struct kafka_describe_share_group_offsets_response_topic *t = s->response.groups[s->response.groups_count - 1].topics;

    for (int32_t i = 0; i < t->partitions_count; i++) {
        struct kafka_describe_share_group_offsets_response_partition *p = &t->partitions[i];
        const Cairn__Native__LetterStates *states = error == 0 ? s->places[i].letter_states : NULL;
        p->open_letters = states != NULL ? kafka_alloc(r, states->n_open, sizeof *p->open_letters) : NULL;
        if (p->open_letters == NULL) {
            p->error_code = p->error_code != 0 ? p->error_code : (int16_t)KAFKA_ERROR_LEADER_NOT_AVAILABLE;
            continue;
        }
        p->letters_end = states->end;
        for (; (size_t)p->open_letters_count < states->n_open; p->open_letters_count++) {
            p->open_letters[p->open_letters_count] = states->open[p->open_letters_count];
        }
    }
    kafka_batch_item_done(&s->batch);
}

/* For a mirror, which names one topic. False: out of memory. */
static bool read_letters(struct kafka_request *r, struct kafka_describe_share_group_offsets_response_group *out)
{
    const struct metadata_topic *t = kafka_find_topic(r, out->topics->topic_name);
    const char *group = kafka_text(r, out->group_id);
    size_t n = (size_t)out->topics->partitions_count;
    struct describing *s = r->state;

    s->places = kafka_alloc(r, n, sizeof *s->places);
    if (s->places == NULL || group == NULL) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        const struct metadata_partition *p = metadata_topic_partition(t, out->topics->partitions[i].partition_index);
        bool usable = p != NULL && out->topics->partitions[i].error_code == 0;
        s->places[i] = usable ? (struct queue_place){.raft_group = p->group}
                              : (struct queue_place){.error = ERR_UNKNOWN_TOPIC};
    }
    service_change_queues(r->service, group, QUEUE_LETTER_STATES, s->places, n, letters_read, r);
    return true;
}

static void described(void *data, int error, Cairn__Native__QueueStatus **queues, size_t n)
{
    struct kafka_request *r = data;
    struct describing *s = r->state;
    const struct kafka_describe_share_group_offsets_request_group *in = &s->m.groups[s->response.groups_count];
    struct kafka_describe_share_group_offsets_response_group *out = &s->response.groups[s->response.groups_count++];
    const char *last = "";
    bool ok;

    out->group_id = in->group_id;
    out->error_code = kafka_group_error(error);
    out->error_message = message_of(error);
    out->topics = kafka_alloc(r, in->topics_count < 0 ? n : (size_t)in->topics_count, sizeof *out->topics);
    ok = out->topics != NULL;
    for (int32_t i = 0; ok && error == 0 && i < in->topics_count; i++) {
        ok = describe_topic(r, &in->topics[i], false, queues, n, &out->topics[out->topics_count++]);
    }
    out->letter_topics = kafka_alloc(r, n, sizeof *out->letter_topics);
    ok = ok && out->letter_topics != NULL;
    for (size_t i = 0; ok && in->dead_letters && in->counts && i < n; i++) {
        if (queues[i]->kind == QUEUE_DEAD && strcmp(queues[i]->topic, last) != 0) {
            last = queues[i]->topic;
            out->letter_topics[out->letter_topics_count++] = kafka_format(r, "%s", last);
        }
    }
    last = "";
    for (size_t i = 0; ok && in->topics_count < 0 && i < n; i++) {
        if (queues[i]->kind == QUEUE_SHARE && strcmp(queues[i]->topic, last) != 0) {
            struct kafka_describe_share_group_offsets_request_topic topic = {
                .topic_name = kafka_format(r, "%s", queues[i]->topic)};
            last = queues[i]->topic;
            ok = topic.topic_name.length > 0 &&
                 describe_topic(r, &topic, true, queues, n, &out->topics[out->topics_count++]);
        }
    }
    if (ok && in->dead_letters && in->topics_count == 1 && error == 0 &&
        (uint32_t)in->topics->partitions_count <= METADATA_PARTITIONS_MAX) {
        if (read_letters(r, out)) {
            return;
        }
        ok = false;
    }
    if (!ok) {
        s->failed = true;
        s->batch.n = s->batch.begun;
    }
    kafka_batch_item_done(&s->batch);
}

static void describe_group(struct kafka_request *r, uint32_t i)
{
    struct describing *s = r->state;
    const char *group = kafka_text(r, s->m.groups[i].group_id);

    service_describe_queues(r->service, &r->ctx, group != NULL ? group : "", described, r);
}

static void answer_described(struct kafka_request *r)
{
    struct describing *s = r->state;

    if (s->failed) {
        kafka_drop(r);
    } else {
        kafka_answer(r, &s->response);
    }
}

int kafka_describe_share_group_offsets(struct kafka_request *r)
{
    struct describing *s = kafka_alloc(r, 1, sizeof *s);
    int rv = s == NULL ? ERR_NOMEM
                       : kafka_describe_share_group_offsets_request_decode(&r->message, r->version, &r->arena, &s->m);

    if (rv != 0) {
        return rv;
    }
    s->response.groups = kafka_alloc(r, (size_t)s->m.groups_count, sizeof *s->response.groups);
    if (s->response.groups == NULL) {
        return ERR_NOMEM;
    }
    r->state = s;
    s->batch = (struct kafka_batch){
        .request = r, .n = (uint32_t)s->m.groups_count, .window = 1, .begin = describe_group, .done = answer_described};
    kafka_batch_run(&s->batch);
    return 0;
}

/* ---- alter and delete: first the coordinator confirms that the group has no members ------------------------------ */

/* Where the result of a partition goes. */
struct result {
    int16_t *code;
    struct kafka_string *message;
};

struct changing {
    struct kafka_request *request;
    enum queue_verb verb;
    struct queue_place *places;
    struct result *results;
    size_t n;
    union {
        struct kafka_alter_share_group_offsets_response alter;
        struct kafka_delete_share_group_offsets_response remove;
    } response;
};

static struct changing *changing_new(struct kafka_request *r, enum queue_verb verb, size_t n)
{
    struct changing *c = n > SERVICE_ITEMS_MAX ? NULL : kafka_alloc(r, 1, sizeof *c);

    if (c == NULL) {
        return NULL;
    }
    c->request = r;
    c->verb = verb;
    c->places = kafka_alloc(r, n, sizeof *c->places);
    c->results = kafka_alloc(r, n, sizeof *c->results);
    return c->places != NULL && c->results != NULL ? c : NULL;
}

static void add(struct changing *c, const struct metadata_partition *p, int64_t offset, int error, struct result result)
{
    c->places[c->n] = (struct queue_place){.raft_group = p != NULL ? p->group : 0,
                                           .offset = offset,
                                           .error = error == 0 && p == NULL ? ERR_UNKNOWN_TOPIC : error};
    c->results[c->n++] = result;
}

static void changed(void *data, int error)
{
    struct changing *c = data;

    for (size_t i = 0; i < c->n; i++) {
        if (*c->results[i].code == 0) {
            *c->results[i].code = kafka_group_error(c->places[i].error);
            *c->results[i].message = message_of(c->places[i].error);
        }
    }
    kafka_answer(c->request, &c->response);
}

static void confirmed(struct service_groups *g)
{
    const struct coordinator_beat *beat = &g->calls[0].op.u.beat;
    struct changing *c = g->data;
    int error = beat->request.error;

    if (error != 0) {
        kafka_refuse(c->request, kafka_group_error(error),
                     kafka_group_message(c->request, beat->group, error, beat->text).data);
    } else {
        service_change_queues(g->service, beat->group, c->verb, c->places, c->n, changed, c);
    }
}

static int confirm(struct changing *c, struct kafka_string group)
{
    struct kafka_request *r = c->request;
    struct service_groups *g = kafka_group_calls(r, 1, COORDINATOR_BEAT);
    const char *name = kafka_text(r, group);

    if (g == NULL || name == NULL) {
        return ERR_NOMEM;
    }
    g->calls[0].op.u.beat = (struct coordinator_beat){
        .group = name, .epoch = -1, .share = c->verb == QUEUE_RESET ? SHARE_MAKE_EMPTY : SHARE_CHECK_EMPTY};
    g->data = c;
    g->done = confirmed;
    service_groups(r->service, &r->ctx, g);
    return 0;
}

int kafka_alter_share_group_offsets(struct kafka_request *r)
{
    struct kafka_alter_share_group_offsets_request m;
    struct kafka_alter_share_group_offsets_response_topic *topics;
    struct kafka_alter_share_group_offsets_response_partition *out;
    struct changing *c;
    size_t n = 0;
    int rv = kafka_alter_share_group_offsets_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    for (int32_t i = 0; i < m.topics_count; i++) {
        n += (size_t)m.topics[i].partitions_count;
    }
    c = changing_new(r, QUEUE_RESET, n);
    topics = kafka_alloc(r, (size_t)m.topics_count, sizeof *topics);
    out = kafka_alloc(r, n, sizeof *out);
    if (c == NULL || topics == NULL || out == NULL) {
        return ERR_TOO_BIG;
    }
    c->response.alter = (struct kafka_alter_share_group_offsets_response){
        .error_message = message_of(0), .responses = topics, .responses_count = m.topics_count};
    for (int32_t i = 0; i < m.topics_count; i++) {
        const struct metadata_topic *t = find_topic(r, m.topics[i].topic_name, &topics[i].topic_id, &rv);
        topics[i].topic_name = m.topics[i].topic_name;
        topics[i].partitions = out;
        topics[i].partitions_count = m.topics[i].partitions_count;
        for (int32_t k = 0; k < m.topics[i].partitions_count; k++, out++) {
            out->partition_index = m.topics[i].partitions[k].partition_index;
            add(c, metadata_topic_partition(t, out->partition_index), m.topics[i].partitions[k].start_offset, rv,
                (struct result){&out->error_code, &out->error_message});
        }
    }
    return confirm(c, m.group_id);
}

int kafka_delete_share_group_offsets(struct kafka_request *r)
{
    struct kafka_delete_share_group_offsets_request m;
    struct kafka_delete_share_group_offsets_response_topic *out;
    struct changing *c;
    size_t n = 0;
    int rv = kafka_delete_share_group_offsets_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    for (int32_t i = 0; i < m.topics_count; i++) {
        const struct metadata_topic *t = kafka_find_topic(r, m.topics[i].topic_name);
        n += t != NULL ? t->n_partitions : 1;
    }
    c = changing_new(r, QUEUE_REMOVE, n);
    out = kafka_alloc(r, (size_t)m.topics_count, sizeof *out);
    if (c == NULL || out == NULL) {
        return ERR_TOO_BIG;
    }
    c->response.remove = (struct kafka_delete_share_group_offsets_response){
        .error_message = message_of(0), .responses = out, .responses_count = m.topics_count};
    for (int32_t i = 0; i < m.topics_count; i++, out++) {
        const struct metadata_topic *t = find_topic(r, m.topics[i].topic_name, &out->topic_id, &rv);
        out->topic_name = m.topics[i].topic_name;
        for (uint32_t k = 0; k < (t != NULL ? t->n_partitions : 1); k++) {
            add(c, metadata_topic_partition(t, k), 0, rv, (struct result){&out->error_code, &out->error_message});
        }
    }
    return confirm(c, m.group_id);
}
