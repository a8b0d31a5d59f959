/* OffsetCommit. */
#include "node/kafka/kafka_group.h"
#include "node/service/service_audit.h"
#include "proto/base/crc32c.h"
#include "proto/kafka/messages/offset_commit.h"

#define NEW_GROUPS_VERSION_MIN 9 /* KIP-848 */
#define TOPIC_ID_VERSION_MIN 10

struct commit_state {
    struct service_groups *calls;
    struct kafka_offset_commit_request message;
};

static void free_state(struct kafka_request *r)
{
    struct commit_state *state = r->state;
    service_groups_free(state->calls);
}

/* Tools reset offsets with a commit from outside the group. Consumers that choose their partitions themselves send the
 * same request every few seconds. So only the first of a series counts as a reset. */
static bool begins_series(const struct kafka_request *r, struct kafka_string group)
{
    return crc32c(0, group.data, (size_t)group.length) != r->session->series.group_crc ||
           service_deadline_ms(r->service, 0) >= r->session->series.until_ms;
}

static void extend_series(struct kafka_request *r, struct kafka_string group)
{
    r->session->series.group_crc = crc32c(0, group.data, (size_t)group.length);
    r->session->series.until_ms = service_deadline_ms(r->service, 0) + SERVICE_AUDIT_WINDOW_MS;
}

/* The offset of a topic that was deleted is dropped, as if it had been committed just before the deletion. After an
 * error, clients would either retry without end, because they commit before they give a partition up, or retry once
 * they hold the new topic's partition, and store the offset there. */
static int16_t code_of(struct kafka_request *r, const struct coordinator_part *part, int16_t whole)
{
    if (part->of_old_topic) {
        return whole;
    }
    return kafka_group_commit_error(r, part, r->version >= TOPIC_ID_VERSION_MIN, whole);
}

static void committed(struct service_groups *g)
{
    struct kafka_request *r = kafka_group_request(g);
    const struct commit_state *state = r->state;
    const struct coordinator_commit *commit = &g->calls[0].op.u.commit;
    struct kafka_offset_commit_response response;
    int16_t whole = kafka_group_error(commit->request.error);
    uint32_t next = 0;

    if (commit->unknown_group && r->version >= NEW_GROUPS_VERSION_MIN) {
        whole = KAFKA_ERROR_GROUP_ID_NOT_FOUND;
    }
    kafka_offset_commit_response_init(&response);
    response.topics = kafka_alloc(r, (size_t)state->message.topics_count, sizeof *response.topics);
    for (int32_t i = 0; response.topics != NULL && i < state->message.topics_count; i++) {
        const struct kafka_offset_commit_request_topic *in = &state->message.topics[i];
        struct kafka_offset_commit_response_topic *out = &response.topics[response.topics_count++];
        out->name = in->name;
        out->topic_id = in->topic_id;
        out->partitions_count = in->partitions_count;
        out->partitions = kafka_alloc(r, (size_t)in->partitions_count, sizeof *out->partitions);
        if (out->partitions == NULL) {
            response.topics = NULL;
            break;
        }
        for (int32_t k = 0; k < in->partitions_count; k++, next++) {
            out->partitions[k].partition_index = in->partitions[k].partition_index;
            out->partitions[k].error_code = code_of(r, &commit->parts[next], whole);
        }
    }
    if (response.topics == NULL) {
        kafka_drop(r);
        return;
    }
    if (commit->generation < 0 && commit->request.error == 0) {
        extend_series(r, state->message.group_id);
        r->ctx.call = g->resets ? &service_call_reset_offsets : r->ctx.call;
    }
    kafka_answer(r, &response);
}

static void fill_parts(struct coordinator_part *parts, const struct kafka_offset_commit_request_topic *topic,
                       const char *name)
{
    for (int32_t k = 0; k < topic->partitions_count; k++) {
        const struct kafka_offset_commit_request_partition *in = &topic->partitions[k];
        parts[k] = kafka_group_offset(name, &topic->topic_id, in->partition_index, in->committed_offset,
                                      in->committed_leader_epoch, in->committed_metadata);
    }
}

int kafka_offset_commit(struct kafka_request *r)
{
    struct commit_state *state = kafka_alloc(r, 1, sizeof *state);
    struct kafka_offset_commit_request *m;
    struct coordinator_commit *commit;
    struct coordinator_part *parts;
    bool ok = true;
    size_t n = 0;
    int rv;

    if (state == NULL) {
        return ERR_NOMEM;
    }
    m = &state->message;
    rv = kafka_offset_commit_request_decode(&r->message, r->version, &r->arena, m);
    if (rv != 0) {
        return rv;
    }
    for (int32_t i = 0; i < m->topics_count; i++) {
        n += (size_t)m->topics[i].partitions_count;
    }
    parts = kafka_alloc(r, n, sizeof *parts);
    state->calls = kafka_group_calls(r, 1, COORDINATOR_COMMIT);
    if (parts == NULL || state->calls == NULL) {
        return ERR_NOMEM;
    }
    r->state = state;
    r->cleanup = free_state;
    commit = &state->calls->calls[0].op.u.commit;
    commit->group = kafka_group_text(r, m->group_id, &ok);
    commit->member = kafka_group_text(r, m->member_id, &ok);
    commit->instance = kafka_group_optional(r, m->group_instance_id, &ok);
    commit->generation = m->generation_id_or_member_epoch;
    commit->classic_only = r->version < NEW_GROUPS_VERSION_MIN;
    commit->retention_ms = m->retention_time_ms;
    commit->parts = parts;
    commit->n_parts = (uint32_t)n;
    for (int32_t i = 0; i < m->topics_count; i++) {
        const char *name = r->version >= TOPIC_ID_VERSION_MIN ? NULL : kafka_group_text(r, m->topics[i].name, &ok);
        fill_parts(parts, &m->topics[i], name);
        parts += m->topics[i].partitions_count;
    }
    if (!ok) {
        return ERR_NOMEM;
    }
    state->calls->resets = commit->generation < 0 && begins_series(r, m->group_id);
    kafka_group_ask(r, state->calls, committed);
    return 0;
}
