/* OffsetFetch: one group up to version 7, several from version 8. The answer is built in the form of version 8; for
 * older versions its only group is converted. */
#include <stdlib.h>
#include <string.h>

#include "node/kafka/kafka_group.h"
#include "node/service/consumer/lag_status.h"
#include "proto/kafka/messages/offset_fetch.h"

#define TOPIC_ID_VERSION_MIN 10

/* The offset that goes with UNSTABLE_OFFSET_COMMIT. Clients ignore the offset of a partition with an error, except for
 * librdkafka if its assignment has changed since it asked: it then starts the partition at that offset. Kafka's -1
 * sends it to auto.offset.reset, so it repeats or skips records. This value is its RD_KAFKA_OFFSET_STORED, with which
 * it asks again. Holding the request instead would also hold the heartbeats behind it on the same connection. */
#define OFFSET_ASK_AGAIN (-1000)

/* The topics that the request names for a group, in either form. */
struct asked_topic {
    struct kafka_string name;
    struct uuid id;
    const int32_t *partitions;
    int32_t count;
};
struct asked_group {
    struct kafka_string id;
    struct asked_topic *topics;
    int32_t count; /* -1: all offsets of the group */
};
struct fetch_state {
    struct service_groups *calls;
    struct asked_group *groups;
    bool losses;
};

static void free_state(struct kafka_request *r)
{
    struct fetch_state *state = r->state;
    service_groups_free(state->calls);
}

/* ---- the answer ------------------------------------------------------------------------------------------------- */

static void fill_partition(const struct coordinator_part *part, struct kafka_offset_fetch_response_group_partition *out)
{
    out->partition_index = part->partition;
    out->committed_offset = part->error == 0 ? part->offset : -1;
    if (part->error == ERR_UNSTABLE_OFFSET) {
        out->committed_offset = OFFSET_ASK_AGAIN;
    }
    out->committed_leader_epoch = part->error == 0 ? part->leader_epoch : -1;
    out->metadata = kafka_group_string(part->metadata_out);
    out->error_code = kafka_group_error(part->error);
}

static int compare_parts(const void *left, const void *right)
{
    const struct coordinator_part *a = left;
    const struct coordinator_part *b = right;
    int order = strcmp(a->topic_name, b->topic_name);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

/* Return all offsets of the group, ordered by topic. */
static bool fill_all(struct kafka_request *r, const struct coordinator_fetch *fetch,
                     struct kafka_offset_fetch_response_group *out)
{
    struct kafka_offset_fetch_response_group_partition *partitions = kafka_alloc(r, fetch->n_parts, sizeof *partitions);
    struct coordinator_part *parts = kafka_alloc(r, fetch->n_parts, sizeof *parts);

    out->topics = kafka_alloc(r, fetch->n_parts, sizeof *out->topics);
    if (out->topics == NULL || partitions == NULL || parts == NULL) {
        return false;
    }
    if (fetch->n_parts > 0) {
        memcpy(parts, fetch->parts, fetch->n_parts * sizeof *parts);
        qsort(parts, fetch->n_parts, sizeof *parts, compare_parts);
    }
    for (uint32_t i = 0; i < fetch->n_parts; i++) {
        if (i == 0 || strcmp(parts[i].topic_name, parts[i - 1].topic_name) != 0) {
            out->topics[out->topics_count].name = kafka_string(parts[i].topic_name);
            out->topics[out->topics_count].topic_id = parts[i].topic;
            out->topics[out->topics_count].partitions = &partitions[i];
            out->topics_count++;
        }
        out->topics[out->topics_count - 1].partitions_count++;
        fill_partition(&parts[i], &partitions[i]);
    }
    return true;
}

/* For a mirror. */
static bool fill_losses(struct kafka_request *r, const struct blob *losses, struct kafka_offset_fetch_response_group *out)
{
    const struct metadata_fsm *m = service_metadata(r->service);
    const struct consumer_loss *from;

    out->losses = kafka_alloc(r, losses->size / sizeof *from, sizeof *out->losses);
    for (size_t i = 0; out->losses != NULL && (from = consumer_loss_at(losses, i)) != NULL; i++) {
        const struct metadata_topic *t = metadata_fsm_topic(m, &from->topic);
        const struct consumer_loss loss = lag_export_loss(m, *from);
        bool is_whole = consumer_loss_is_of_topic(from);

        if (t != NULL ? service_sees_topic(r->service, &r->ctx, t->name) : is_whole) {
            out->losses[out->losses_count++] = (struct kafka_offset_fetch_response_loss){
                kafka_string(is_whole ? "" : t->name), loss.topic, (int32_t)loss.partition, loss.records, loss.counted_to};
        }
    }
    return out->losses != NULL;
}

static bool is_refused(const struct kafka_offset_fetch_response_group_topic *topic)
{
    return topic->partitions_count > 0 && (topic->partitions[0].error_code == KAFKA_ERROR_UNKNOWN_TOPIC_ID ||
                                           topic->partitions[0].error_code == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
}

/* Return the requested partitions, in the order of the request; as in Kafka, refused topics come last. @error is set in
 * each partition, because version 1 has no other field for it. */
static bool fill_asked(struct kafka_request *r, const struct asked_group *asked, const struct coordinator_part *parts,
                       int error, struct kafka_offset_fetch_response_group *out)
{
    struct kafka_offset_fetch_response_group_topic *topics = kafka_alloc(r, (size_t)asked->count, sizeof *topics);

    out->topics = kafka_alloc(r, (size_t)asked->count, sizeof *out->topics);
    if (topics == NULL || out->topics == NULL) {
        return false;
    }
    for (int32_t i = 0; i < asked->count; i++) {
        struct kafka_offset_fetch_response_group_topic *topic = &topics[i];
        topic->name = asked->topics[i].name;
        topic->topic_id = asked->topics[i].id;
        topic->partitions_count = asked->topics[i].count;
        topic->partitions = kafka_alloc(r, (size_t)topic->partitions_count, sizeof *topic->partitions);
        if (topic->partitions == NULL) {
            return false;
        }
        for (int32_t k = 0; k < topic->partitions_count; k++) {
            struct coordinator_part part = {.partition = asked->topics[i].partitions[k], .error = error};
            const struct coordinator_part *answer = error != 0 ? &part : parts++;
            if (error == 0 && kafka_group_id_unknown(r, answer, r->version >= TOPIC_ID_VERSION_MIN)) {
                part.error = ERR_UNKNOWN_TOPIC;
                fill_partition(&part, &topic->partitions[k]);
                topic->partitions[k].error_code = KAFKA_ERROR_UNKNOWN_TOPIC_ID;
            } else {
                fill_partition(answer, &topic->partitions[k]);
            }
        }
    }
    for (int refused = 0; refused <= 1; refused++) {
        for (int32_t i = 0; i < asked->count; i++) {
            if (is_refused(&topics[i]) == refused) {
                out->topics[out->topics_count++] = topics[i];
            }
        }
    }
    return true;
}

static bool fill_group(struct kafka_request *r, const struct asked_group *asked, const struct coordinator_fetch *fetch,
                       struct kafka_offset_fetch_response_group *out)
{
    out->group_id = asked->id;
    out->error_code = kafka_group_error(fetch->request.error);
    /* librdkafka asks again only about the partitions that are listed as unstable. If the coordinator has moved and the
     * answer lists none, it never starts them. Other clients look at the group's error first. */
    if (fetch->stable && asked->count >= 0 && kafka_error_retriable(out->error_code)) {
        return fill_asked(r, asked, NULL, ERR_UNSTABLE_OFFSET, out);
    }
    if (fetch->request.error != 0) {
        return r->version >= 2 || fill_asked(r, asked, NULL, fetch->request.error, out);
    }
    return asked->count < 0 ? fill_all(r, fetch, out) : fill_asked(r, asked, fetch->parts, 0, out);
}

/* Convert the only group to the form of versions before 8. */
static bool fill_old(struct kafka_request *r, const struct kafka_offset_fetch_response_group *group,
                     struct kafka_offset_fetch_response *response)
{
    response->error_code = group->error_code;
    response->topics_count = group->topics_count;
    response->topics = kafka_alloc(r, (size_t)group->topics_count, sizeof *response->topics);
    if (response->topics == NULL) {
        return false;
    }
    for (int32_t i = 0; i < group->topics_count; i++) {
        const struct kafka_offset_fetch_response_group_topic *from = &group->topics[i];
        struct kafka_offset_fetch_response_topic *to = &response->topics[i];
        to->name = from->name;
        to->partitions_count = from->partitions_count;
        to->partitions = kafka_alloc(r, (size_t)from->partitions_count, sizeof *to->partitions);
        if (to->partitions == NULL) {
            return false;
        }
        for (int32_t k = 0; k < from->partitions_count; k++) {
            to->partitions[k].partition_index = from->partitions[k].partition_index;
            to->partitions[k].committed_offset = from->partitions[k].committed_offset;
            to->partitions[k].committed_leader_epoch = from->partitions[k].committed_leader_epoch;
            to->partitions[k].metadata = from->partitions[k].metadata;
            to->partitions[k].error_code = from->partitions[k].error_code;
        }
    }
    return true;
}

static void fetched(struct service_groups *g)
{
    struct kafka_request *r = kafka_group_request(g);
    const struct fetch_state *state = r->state;
    struct kafka_offset_fetch_response response;
    struct kafka_offset_fetch_response_group *groups = kafka_alloc(r, g->n, sizeof *groups);
    bool ok = groups != NULL;

    kafka_offset_fetch_response_init(&response);
    for (uint32_t i = 0; ok && i < g->n; i++) {
        const struct coordinator_fetch *fetch = &g->calls[i].op.u.fetch;

        ok = fill_group(r, &state->groups[i], fetch, &groups[i]);
        if (ok && state->losses && fetch->request.error == 0 && fetch->activity.losses != NULL) {
            ok = fill_losses(r, fetch->activity.losses, &groups[i]);
        }
    }
    if (ok && r->version >= 8) {
        response.groups = groups;
        response.groups_count = (int32_t)g->n;
    } else if (ok) {
        ok = fill_old(r, &groups[0], &response);
    }
    if (!ok) {
        kafka_drop(r);
        return;
    }
    kafka_answer(r, &response);
}

/* ---- the request ------------------------------------------------------------------------------------------------ */

/* A macro, because the topics of both forms are different structs with the same fields. */
#define COPY_TOPICS(r, asked, from, from_count)                                                                        \
    do {                                                                                                               \
        (asked)->count = (from_count);                                                                                 \
        (asked)->topics = kafka_alloc((r), (from_count) < 0 ? 0 : (size_t)(from_count), sizeof *(asked)->topics);      \
        for (int32_t i_ = 0; (asked)->topics != NULL && i_ < (from_count); i_++) {                                     \
            (asked)->topics[i_].name = (from)[i_].name;                                                                \
            (asked)->topics[i_].partitions = (from)[i_].partition_indexes;                                             \
            (asked)->topics[i_].count = (from)[i_].partition_indexes_count;                                            \
        }                                                                                                              \
    } while (0)

static bool set_call(struct kafka_request *r, const struct asked_group *asked, struct coordinator_fetch *fetch)
{
    struct coordinator_part *part;
    bool ok = true;
    size_t n = 0;

    fetch->group = kafka_group_text(r, asked->id, &ok);
    fetch->all = asked->count < 0;
    for (int32_t i = 0; i < asked->count; i++) {
        n += (size_t)asked->topics[i].count;
    }
    if (fetch->all) {
        return ok;
    }
    part = kafka_alloc(r, n, sizeof *part);
    fetch->parts = part;
    fetch->n_parts = (uint32_t)n;
    for (int32_t i = 0; part != NULL && i < asked->count; i++) {
        const char *name = r->version >= TOPIC_ID_VERSION_MIN ? NULL : kafka_group_text(r, asked->topics[i].name, &ok);
        for (int32_t k = 0; k < asked->topics[i].count; k++, part++) {
            part->topic_name = name;
            part->topic = asked->topics[i].id;
            part->partition = asked->topics[i].partitions[k];
        }
    }
    return ok && part != NULL;
}

int kafka_offset_fetch(struct kafka_request *r)
{
    struct fetch_state *state = kafka_alloc(r, 1, sizeof *state);
    struct kafka_offset_fetch_request m;
    bool ok = true;
    int32_t n;
    int rv = kafka_offset_fetch_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    n = r->version >= 8 ? m.groups_count : 1;
    if (state == NULL) {
        return ERR_NOMEM;
    }
    state->groups = kafka_alloc(r, (size_t)n, sizeof *state->groups);
    state->calls = kafka_group_calls(r, (uint32_t)n, COORDINATOR_FETCH);
    if (state->groups == NULL || state->calls == NULL) {
        return ERR_NOMEM;
    }
    state->losses = m.losses;
    r->state = state;
    r->cleanup = free_state;
    for (int32_t i = 0; i < n; i++) {
        struct asked_group *asked = &state->groups[i];
        asked->id = r->version >= 8 ? m.groups[i].group_id : m.group_id;
        if (r->version >= 8) {
            COPY_TOPICS(r, asked, m.groups[i].topics, m.groups[i].topics_count);
            for (int32_t k = 0; asked->topics != NULL && k < asked->count; k++) {
                asked->topics[k].id = m.groups[i].topics[k].topic_id;
            }
        } else {
            COPY_TOPICS(r, asked, m.topics, m.topics_count);
        }
        if (r->version >= 9 && (m.groups[i].member_epoch >= 0 || m.groups[i].member_id.length >= 0)) {
            state->calls->calls[i].op.u.fetch.member = kafka_group_text(r, m.groups[i].member_id, &ok);
            state->calls->calls[i].op.u.fetch.epoch = m.groups[i].member_epoch;
        }
        state->calls->calls[i].op.u.fetch.stable = m.require_stable;
        ok = ok && asked->topics != NULL && set_call(r, asked, &state->calls->calls[i].op.u.fetch);
    }
    if (!ok) {
        return ERR_NOMEM;
    }
    kafka_group_ask(r, state->calls, fetched);
    return 0;
}
