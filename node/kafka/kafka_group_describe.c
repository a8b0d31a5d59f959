/* DescribeGroups. */
#include "node/kafka/kafka_group.h"
#include "proto/kafka/messages/describe_groups.h"
#include "proto/kafka/messages/streams_group_describe.h"

struct describe_state {
    struct service_groups *calls;
    bool operations; /* the client wants the allowed operations */
};

static void free_state(struct kafka_request *r)
{
    struct describe_state *state = r->state;
    service_groups_free(state->calls);
}

int32_t kafka_group_operations(struct kafka_request *r, const char *group)
{
    const struct describe_state *state = r->state;
    return state->operations ? service_operations(r->service, &r->ctx, ACL_GROUP, group) : INT32_MIN;
}

static bool fill_members(struct kafka_request *r, const struct coordinator_describe *describe,
                         struct kafka_describe_groups_response_group *out)
{
    out->members = kafka_alloc(r, describe->n_members, sizeof *out->members);
    if (out->members == NULL) {
        return false;
    }
    out->members_count = (int32_t)describe->n_members;
    for (uint32_t i = 0; i < describe->n_members; i++) {
        const struct coordinator_described *from = &describe->members[i];
        struct kafka_describe_groups_response_member *to = &out->members[i];
        to->member_id = kafka_group_string(from->info.id);
        to->group_instance_id = kafka_group_string_or_null(from->info.instance);
        to->client_id = kafka_group_string(from->info.client_id);
        to->client_host = kafka_group_string(from->info.client_host);
        to->member_metadata = kafka_group_bytes(from->metadata);
        to->member_assignment = kafka_group_bytes(from->info.assignment);
    }
    return true;
}

static bool fill(struct kafka_request *r, const struct coordinator_describe *describe,
                 struct kafka_describe_groups_response_group *out)
{
    /* Tools ask ConsumerGroupDescribe about a managed group. */
    int error = describe->request.error == 0 && describe->managed ? ERR_GROUP_NOT_FOUND : describe->request.error;

    out->group_id = kafka_string(describe->group);
    out->error_message = kafka_string(NULL);
    out->group_state = kafka_string("");
    out->protocol_type = kafka_string("");
    out->protocol_data = kafka_string("");
    out->authorized_operations = INT32_MIN;
    if (error == 0) {
        out->group_state = kafka_string(coordinator_state_name(describe->state));
        out->protocol_type = kafka_group_string(describe->protocol_type);
        out->protocol_data = kafka_group_string(describe->protocol);
        out->authorized_operations = kafka_group_operations(r, describe->group);
        return fill_members(r, describe, out);
    }
    out->error_code = kafka_group_error(error);
    if (error == ERR_GROUP_NOT_FOUND) {
        out->group_state = kafka_string(coordinator_state_name(COORDINATOR_DEAD));
    }
    if (error == ERR_GROUP_NOT_FOUND && r->version < 6) {
        out->error_code = 0; /* before KIP-1043, an unknown group is reported as dead, without an error */
    } else if (r->version >= 6) {
        out->error_message = describe->request.error != 0
                                 ? kafka_group_message(r, describe->group, error, NULL)
                                 : kafka_format(r, "Group %.255s is not a classic group.", describe->group);
    }
    return true;
}

static void described(struct service_groups *g)
{
    struct kafka_request *r = kafka_group_request(g);
    struct kafka_describe_groups_response response;
    bool ok;

    kafka_describe_groups_response_init(&response);
    response.groups = kafka_alloc(r, g->n, sizeof *response.groups);
    response.groups_count = (int32_t)g->n;
    ok = response.groups != NULL;
    for (uint32_t i = 0; ok && i < g->n; i++) {
        ok = fill(r, &g->calls[i].op.u.describe, &response.groups[i]);
    }
    if (!ok) {
        kafka_drop(r);
        return;
    }
    kafka_answer(r, &response);
}

int kafka_group_describe(struct kafka_request *r, const struct kafka_string *ids, int32_t n, bool operations,
                         void (*done)(struct service_groups *g))
{
    struct describe_state *state = kafka_alloc(r, 1, sizeof *state);
    bool ok = true;

    if (state == NULL) {
        return ERR_NOMEM;
    }
    state->operations = operations;
    state->calls = kafka_group_calls(r, (uint32_t)n, COORDINATOR_DESCRIBE);
    if (state->calls == NULL) {
        return ERR_NOMEM;
    }
    r->state = state;
    r->cleanup = free_state;
    for (int32_t i = 0; i < n; i++) {
        state->calls->calls[i].op.u.describe.group = kafka_group_text(r, ids[i], &ok);
        state->calls->calls[i].op.u.describe.with_topology = r->header.key == KAFKA_API_STREAMS_GROUP_DESCRIBE;
    }
    if (!ok) {
        return ERR_NOMEM;
    }
    kafka_group_ask(r, state->calls, done);
    return 0;
}

int kafka_describe_groups(struct kafka_request *r)
{
    struct kafka_describe_groups_request m;
    int rv = kafka_describe_groups_request_decode(&r->message, r->version, &r->arena, &m);
    return rv != 0 ? rv : kafka_group_describe(r, m.groups, m.groups_count, m.include_authorized_operations, described);
}
