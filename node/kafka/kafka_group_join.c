/* JoinGroup. */
#include <stdio.h>

#include "node/kafka/kafka_group.h"
#include "node/kafka/kafka_workarounds.h"
#include "proto/kafka/messages/join_group.h"

static void refuse(struct kafka_request *r, struct kafka_join_group_response *response)
{
    response->protocol_name = kafka_string(r->version >= 7 ? NULL : "");
    response->leader = kafka_string("");
    kafka_answer(r, response);
}

/* The id that this connection is joining with, or has joined with since @r began; or NULL. With a second id, the client
 * would become two members. Responses leave in order, so the second member's join would wait for the first member,
 * whose next response waits behind it, until that member's session expires. */
static const char *earlier_member(const struct kafka_request *r)
{
    if (!kafka_needs(r, WORKAROUND_REPEAT_MEMBER_ID) || !r->session->member_was_unknown) {
        return NULL;
    }
    if (r->session->offered_member[0] != '\0') {
        return r->session->offered_member;
    }
    return r->session->joined_member[0] != '\0' ? r->session->joined_member : NULL;
}

struct second_id {
    struct coordinator_leaver leaver;
    const char *earlier;
};

static void withdraw_second_id_done(struct service_groups *g)
{
    const struct second_id *second = container_of(g->calls[0].op.u.leave.members, struct second_id, leaver);
    struct kafka_join_group_response response;

    kafka_join_group_response_init(&response);
    response.error_code = KAFKA_ERROR_MEMBER_ID_REQUIRED;
    response.member_id = kafka_string(second->earlier);
    refuse(kafka_group_request(g), &response);
}

/* A rebalance would wait for the unused id. Frees @join. */
static void withdraw_second_id(struct kafka_request *r, const struct coordinator_join *join)
{
    struct second_id *second = kafka_alloc(r, 1, sizeof *second);
    const char *unused = kafka_text(r, kafka_group_string(join->member_out));
    const char *earlier = kafka_text(r, kafka_string(earlier_member(r)));
    const char *group = join->group;

    r->cleanup(r);
    r->cleanup = NULL;
    struct service_groups *g = kafka_group_calls(r, 1, COORDINATOR_LEAVE);
    if (second == NULL || unused == NULL || earlier == NULL || g == NULL || r->session->closed) {
        kafka_drop(r);
        return;
    }
    *second = (struct second_id){{.member = unused, .reason = "its connection has another id"}, earlier};
    g->calls[0].op.u.leave.group = group;
    g->calls[0].op.u.leave.members = &second->leaver;
    g->calls[0].op.u.leave.n_members = 1;
    kafka_group_ask(r, g, withdraw_second_id_done);
}

static void joined(struct service_groups *g)
{
    struct kafka_request *r = kafka_group_request(g);
    const struct coordinator_join *join = &g->calls[0].op.u.join;
    struct kafka_join_group_response response;

    if (join->request.error == ERR_MEMBER_ID_REQUIRED && earlier_member(r) != NULL) {
        withdraw_second_id(r, join);
        return;
    }
    kafka_join_group_response_init(&response);
    response.error_code = kafka_group_error(join->request.error);
    response.member_id = join->member_out != NULL ? kafka_group_string(join->member_out) : kafka_string(join->member);
    if (response.error_code == KAFKA_ERROR_UNKNOWN_MEMBER_ID) {
        r->session->member_was_unknown = true;
    }
    r->session->offered_member[0] = '\0';
    if (response.error_code == KAFKA_ERROR_MEMBER_ID_REQUIRED) {
        snprintf(r->session->offered_member, sizeof r->session->offered_member, "%.*s", (int)response.member_id.length,
                 response.member_id.data);
    }
    if (join->request.error != 0) {
        refuse(r, &response);
        return;
    }
    if (join->instance == NULL) {
        snprintf(r->session->joined_member, sizeof r->session->joined_member, "%.*s", (int)response.member_id.length,
                 response.member_id.data);
    }
    response.generation_id = join->generation;
    response.protocol_type = kafka_group_string(join->protocol_type_out);
    response.protocol_name = kafka_group_string(join->protocol);
    response.leader = kafka_group_string(join->leader);
    response.skip_assignment = join->skip_assignment;
    response.members = kafka_alloc(r, join->n_members, sizeof *response.members);
    if (response.members == NULL) {
        kafka_drop(r);
        return;
    }
    response.members_count = (int32_t)join->n_members;
    for (uint32_t i = 0; i < join->n_members; i++) {
        response.members[i].member_id = kafka_group_string(join->members[i].id);
        response.members[i].group_instance_id = kafka_group_string_or_null(join->members[i].instance);
        response.members[i].metadata = kafka_group_bytes(join->members[i].metadata);
    }
    kafka_answer(r, &response);
}

static int ask_join(struct kafka_request *r, const struct coordinator_join *join)
{
    struct service_groups *g = kafka_group_calls(r, 1, COORDINATOR_JOIN);

    if (g == NULL) {
        return ERR_NOMEM;
    }
    g->calls[0].op.u.join = *join;
    kafka_group_ask(r, g, joined);
    return 0;
}

static bool has_abandoned_member(const struct kafka_request *r, const struct coordinator_join *join)
{
    return kafka_needs(r, WORKAROUND_REMOVE_ABANDONED_MEMBER) && r->session->member_was_unknown &&
           r->session->joined_member[0] != '\0' && join->member[0] == '\0' && join->instance == NULL;
}

struct join_after_leave {
    struct coordinator_leaver leaver;
    struct coordinator_join join;
};

/* Whatever has kept the member from leaving, the join reports it or waits for the member as usual. */
static void abandoned_member_left(struct service_groups *g)
{
    struct kafka_request *r = kafka_group_request(g);
    const struct join_after_leave *next = container_of(g->calls[0].op.u.leave.members, struct join_after_leave, leaver);

    r->cleanup(r);
    r->cleanup = NULL;
    if (r->session->closed || ask_join(r, &next->join) != 0) {
        kafka_drop(r);
    }
}

static int leave_and_join(struct kafka_request *r, const struct coordinator_join *join)
{
    struct join_after_leave *next = kafka_alloc(r, 1, sizeof *next);
    const char *member = kafka_text(r, kafka_string(r->session->joined_member));
    struct service_groups *g = kafka_group_calls(r, 1, COORDINATOR_LEAVE);

    if (next == NULL || member == NULL || g == NULL) {
        return ERR_NOMEM;
    }
    *next = (struct join_after_leave){{.member = member, .reason = "its connection joins as a new member"}, *join};
    r->session->joined_member[0] = '\0';
    g->calls[0].op.u.leave.group = join->group;
    g->calls[0].op.u.leave.members = &next->leaver;
    g->calls[0].op.u.leave.n_members = 1;
    kafka_group_ask(r, g, abandoned_member_left);
    return 0;
}

int kafka_join_group(struct kafka_request *r)
{
    struct kafka_join_group_request m;
    struct coordinator_protocol *protocols;
    struct coordinator_join *join;
    bool ok = true;
    int rv = kafka_join_group_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    join = kafka_alloc(r, 1, sizeof *join);
    protocols = kafka_alloc(r, (size_t)m.protocols_count, sizeof *protocols);
    if (join == NULL || protocols == NULL) {
        return ERR_NOMEM;
    }
    for (int32_t i = 0; i < m.protocols_count; i++) {
        protocols[i].name = kafka_group_text(r, m.protocols[i].name, &ok);
        protocols[i].metadata = m.protocols[i].metadata.data;
        protocols[i].size = (uint32_t)m.protocols[i].metadata.length;
    }
    *join = (struct coordinator_join){0};
    join->group = kafka_group_text(r, m.group_id, &ok);
    join->member = kafka_group_text(r, m.member_id, &ok);
    join->instance = kafka_group_optional(r, m.group_instance_id, &ok);
    join->client_id = kafka_group_text(r, r->header.client_id, &ok);
    join->client_host = kafka_group_host(r, &ok);
    join->protocol_type = kafka_group_text(r, m.protocol_type, &ok);
    join->reason = kafka_group_optional(r, m.reason, &ok);
    join->session_timeout_ms = m.session_timeout_ms;
    join->rebalance_timeout_ms = m.rebalance_timeout_ms; /* version 0 sends -1: use the session timeout */
    join->protocols = protocols;
    join->n_protocols = (uint32_t)m.protocols_count;
    join->id_required = r->version >= 4;           /* KIP-394 */
    join->skip_assignment_known = r->version >= 9; /* KIP-814 */
    if (!ok) {
        return ERR_NOMEM;
    }
    return has_abandoned_member(r, join) ? leave_and_join(r, join) : ask_join(r, join);
}
