/* Which nodes a request goes to. Hub thread. */
#include <stdlib.h>
#include <string.h>

#include "node/http/api_internal.h"
#include "node/service/consumer/service_group.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"

#define SAMPLING_MS 1000 /* after a tick, all nodes have its values */

static void part_done(struct service_pass *part)
{
    api_release(part->data);
}

static void ask_node(struct api_call *c, uint32_t node, const void *request, ProtobufCBinaryData payload)
{
    const struct call_row row = call_row_for(request);

    if (c->n_parts == API_PARTS_MAX) {
        api_fail(c, ERR_TOO_BIG, "the cluster has too many nodes for this request");
        return;
    }
    c->parts[c->n_parts] = (struct service_pass){
        .node = node, .call = row.call, .payload = payload, .kind = row.response, .done = part_done, .data = c};
    c->pending++;
    service_pass(c->service, c->ctx, &c->parts[c->n_parts++], request);
}

static void ask_others(struct api_call *c, const void *request)
{
    const struct metadata_fsm *m = service_metadata(c->service);

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        if (metadata_fsm_node_at(m, i)->node != service_self(c->service)) {
            ask_node(c, metadata_fsm_node_at(m, i)->node, request, (ProtobufCBinaryData){0});
        }
    }
}

static const void *field_of(const ProtobufCMessage *m, const char *name)
{
    return (const char *)m + protobuf_c_message_descriptor_get_field_by_name(m->descriptor, name)->offset;
}

static uint32_t leader_of(const struct api_call *c, const ProtobufCMessage *item)
{
    const ProtobufCBinaryData *id = field_of(item, "topic_id");
    const uint32_t *partition = field_of(item, "partition");
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(c->service), (const struct uuid *)id->data);

    return service_leader_of(c->service, t->partitions[*partition].group, NULL);
}

/* Each leader gets a copy of @request with its partitions, or several if they are more than a call takes. */
static void ask_leaders(struct api_call *c, const ProtobufCMessage *request, ProtobufCBinaryData payload)
{
    const struct message_list all = message_list((ProtobufCMessage *)(uintptr_t)request, "partitions");
    ProtobufCMessage *copy = malloc(request->descriptor->sizeof_message);
    bool *sent = calloc(*all.n, sizeof *sent);
    void *items[SERVICE_PARTS_MAX];

    c->error = copy == NULL || sent == NULL ? ERR_NOMEM : c->error;
    for (size_t first = 0; c->error == 0 && first < *all.n; first++) {
        if (sent[first]) {
            continue;
        }
        uint32_t node = leader_of(c, (*all.array)[first]);
        memcpy(copy, request, request->descriptor->sizeof_message);
        struct message_list part = message_list(copy, "partitions");
        *part.array = items;
        *part.n = 0;
        for (size_t i = first; i < *all.n && *part.n < SERVICE_PARTS_MAX; i++) {
            if (leader_of(c, (*all.array)[i]) == node) {
                items[(*part.n)++] = (*all.array)[i];
                sent[i] = true;
            }
        }
        ask_node(c, node, copy, payload);
    }
    free(sent);
    free(copy);
}

void api_ask_with_payload(struct api_call *c, const void *request, ProtobufCBinaryData payload)
{
    switch (call_row_for(request).route) {
    case CALL_ROUTE_ANY:
    case CALL_ROUTE_NODE:
        ask_node(c, service_self(c->service), request, payload);
        break;
    case CALL_ROUTE_LEADER:
        ask_leaders(c, request, payload);
        break;
    case CALL_ROUTE_GROUP:
    case CALL_ROUTE_TRANSACTION:
        if (metadata_fsm_coordinators(service_metadata(c->service)) == NULL) {
            c->error = ERR_GROUP_NOT_FOUND;
        } else {
            ask_node(c, service_coordinator_of(c->service, call_key(request)), request, payload);
        }
        break;
    case CALL_ROUTE_ALL:
    case CALL_ROUTE_COORDINATORS:
        ask_node(c, service_self(c->service), request, payload);
        ask_others(c, request);
        break;
    }
}

void api_ask(struct api_call *c, const void *request)
{
    api_ask_with_payload(c, request, (ProtobufCBinaryData){0});
}

bool api_add_partitions(struct api_call *c, ProtobufCMessage *request, size_t n)
{
    struct message_list list = message_list(request, "partitions");
    void **items = calloc(n, sizeof *items + list.kind->sizeof_message);

    if (items == NULL) {
        c->error = ERR_NOMEM;
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        items[i] = (char *)(items + n) + i * list.kind->sizeof_message;
        protobuf_c_message_init(list.kind, items[i]);
    }
    *list.array = items;
    *list.n = n;
    return true;
}

/* ---- routes that make other calls than one with the client's request ---- */

/* The document also has what each other node reports of itself. */
void api_ask_status(struct api_call *c)
{
    api_ask(c, c->request);
    ask_others(c, c->request);
}

static void ask_survey(struct api_call *c, Cairn__Native__SurveyRequest *m)
{
    m->whole = true;
    api_ask(c, m);
    m->whole = false;
    ask_others(c, m);
}

void api_ask_survey(struct api_call *c)
{
    ask_survey(c, c->request);
}

void api_ask_what_if(struct api_call *c)
{
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;

    m.partitions = true;
    ask_survey(c, &m);
}

void api_ask_history(struct api_call *c)
{
    ((Cairn__Native__HistoryRequest *)c->request)->end_ms = service_wall_ms(c->service) - SAMPLING_MS;
    api_ask(c, c->request);
}

void api_ask_group(struct api_call *c)
{
    Cairn__Native__GroupLagRequest lag = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;
    Cairn__Native__DescribeQueuesRequest queues = CAIRN__NATIVE__DESCRIBE_QUEUES_REQUEST__INIT;

    lag.groups = ((Cairn__Native__DescribeGroupsRequest *)c->request)->groups;
    lag.n_groups = 1;
    lag.long_answer = true;
    queues.group = lag.groups[0];
    api_ask(c, c->request);
    api_ask(c, &lag);
    api_ask(c, &queues);
}

void api_ask_letters(struct api_call *c)
{
    Cairn__Native__DescribeQueuesRequest queues = CAIRN__NATIVE__DESCRIBE_QUEUES_REQUEST__INIT;
    const Cairn__Native__DeadLettersRequest *m = c->request;

    queues.group = m->group;
    api_ask(c, m);
    if (m->from == NULL && m->dead_topic[0] == '\0') {
        api_ask(c, &queues);
    }
}

static void put_deletion_first(struct api_call *c)
{
    if (c->n_parts == 2) {
        struct service_pass preview = c->parts[0];
        c->parts[0] = c->parts[1];
        c->parts[1] = preview;
    }
}

static void delete_group(struct api_call *c)
{
    c->then = put_deletion_first;
    api_ask(c, c->request);
}

void api_ask_delete_group(struct api_call *c)
{
    Cairn__Native__PreviewResetRequest preview = CAIRN__NATIVE__PREVIEW_RESET_REQUEST__INIT;

    preview.group = ((Cairn__Native__DeleteGroupsRequest *)c->request)->groups[0];
    preview.delete_group = true;
    c->then = delete_group;
    api_ask(c, &preview);
}

const struct metadata_topic *api_find_topic(struct api_call *c, const char *name)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(c->service), name);

    c->error = service_authorize_as(c->service, c->ctx, ACL_DESCRIBE, ACL_TOPIC, name);
    if (c->error == 0 && t == NULL) {
        api_fail(c, ERR_UNKNOWN_TOPIC, "topic \"%.200s\" does not exist", name);
    }
    return c->error == 0 ? t : NULL;
}

void api_ask_offsets(struct api_call *c)
{
    const Cairn__Native__OffsetsQuestion *question = c->request;
    const struct metadata_topic *t = api_find_topic(c, question->topic);
    Cairn__Native__ListOffsetsRequest m = CAIRN__NATIVE__LIST_OFFSETS_REQUEST__INIT;

    if (t == NULL || !api_add_partitions(c, &m.base, t->n_partitions)) {
        return;
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        m.partitions[i]->topic_id = (ProtobufCBinaryData){sizeof t->id, (uint8_t *)(uintptr_t)t->id.bytes};
        m.partitions[i]->partition = i;
        m.partitions[i]->timestamp_ms = question->timestamp_ms;
    }
    api_ask(c, &m);
    free(m.partitions);
}

/* The request also carries the result. */
void api_ask_rights(struct api_call *c)
{
    Cairn__Native__RightsDocument *m = c->request;
    uint32_t resource = m->resource[0] != '\0' ? access_number_of(acl_resource_name, m->resource) : ACL_CLUSTER;
    const char *name = resource == ACL_CLUSTER ? ACL_CLUSTER_NAME : m->name;

    if (resource == 0) {
        api_fail(c, ERR_INVALID, "\"resource\" must be topic, group, transactional-id, subject or cluster");
    }
    for (enum acl_operation operation = ACL_READ; operation < ACL_OPERATION_END && c->error == 0; operation++) {
        bool may = name[0] != '\0' ? service_may(c->service, c->ctx, operation, resource, name)
                                   : service_may_some(c->service, c->ctx, operation, resource);

        if (may && (acl_operations_of(resource) >> operation & 1) != 0 &&
            !api_set_text(m, "operations", acl_operation_name(operation))) {
            c->error = ERR_NOMEM;
        }
    }
}
