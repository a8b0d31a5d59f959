/* Calls between nodes: this node's calls to the leader's node, and peers' calls to a leader on this node. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/call.h"
#include "node/fsm/cluster_features.h"

/* ---- attempts on the leader's node --------------------------------------------------------------------------- */

int cluster_calls_send(struct cluster *c, uint32_t node, uint16_t number, Cairn__Cluster__ControlCall *message)
{
    size_t size = cairn__cluster__control_call__get_packed_size(message);
    uint8_t *bytes = malloc(size);
    int rv;
    if (bytes == NULL) {
        return ERR_NOMEM;
    }
    cairn__cluster__control_call__pack(message, bytes);
    rv = transport_control(c->transport, node, number, bytes, size);
    free(bytes);
    return rv;
}

void cluster_calls_respond(struct cluster *c, uint32_t node, uint16_t number, Cairn__Cluster__ControlResponse *response)
{
    Cairn__Cluster__ControlCall message = CAIRN__CLUSTER__CONTROL_CALL__INIT;
    message.kind_case = CAIRN__CLUSTER__CONTROL_CALL__KIND_RESPONSE;
    message.response = response;
    if (cluster_calls_send(c, node, number, &message) != 0) {
        return; /* the asking node notices this by its time limit, or when a link between the two ends */
    }
}

int call_try_remote(struct cluster_call *call, uint32_t node)
{
    Cairn__Cluster__ControlCall message = CAIRN__CLUSTER__CONTROL_CALL__INIT;
    Cairn__Cluster__ControlRequest request = CAIRN__CLUSTER__CONTROL_REQUEST__INIT;
    int rv;

    call->way_back = transport_way_back(call->cluster->transport, node);
    if (call->way_back == 0) {
        return ERR_CLOSED; /* the answer would be lost */
    }
    /* a new id, so that a late answer to an earlier attempt is ignored */
    call->id = cluster_calls_new_id(call->cluster);
    request.id = call->id;
    if (call->kind == CALL_KIND_BARRIER) {
        request.kind_case = CAIRN__CLUSTER__CONTROL_REQUEST__KIND_READ_BARRIER;
        request.read_barrier = metadata_fsm_index(call->cluster->metadata.fsm);
        request.describe = call->quorum != NULL;
    } else {
        request.kind_case = CAIRN__CLUSTER__CONTROL_REQUEST__KIND_PROPOSE;
        request.propose.data = (uint8_t *)(uintptr_t)call->command->data;
        request.propose.len = call->command->length;
    }
    message.kind_case = CAIRN__CLUSTER__CONTROL_CALL__KIND_REQUEST;
    message.request = &request;
    rv = cluster_calls_send(call->cluster, node, CALL_METADATA_PROPOSE, &message);
    if (rv == 0) {
        call->state = CALL_SENT;
        call->target = node;
    }
    return rv;
}

static void take_reply(struct cluster_call *call, const Cairn__Cluster__ControlResponse *response)
{
    Cairn__Cluster__MetadataReply *m =
        cairn__cluster__metadata_reply__unpack(NULL, response->reply.len, response->reply.data);
    if (m == NULL) {
        call_finish(call, ERR_UNKNOWN_OUTCOME);
        return;
    }
    call->reply.error = (int)m->error;
    call->reply.value = m->value;
    strncpy(call->reply.text, m->text, sizeof call->reply.text - 1);
    if (m->topic_id.len == sizeof call->reply.topic_id.bytes) {
        memcpy(call->reply.topic_id.bytes, m->topic_id.data, m->topic_id.len);
    }
    call->has_reply = true;
    cairn__cluster__metadata_reply__free_unpacked(m, NULL);
    call->index = response->index;
    call_answered(call);
}

static void receive_response(struct cluster *c, uint32_t node, const Cairn__Cluster__ControlResponse *response)
{
    struct cluster_call *call = NULL;
    list_for_each (pos, &c->calls.active) {
        struct cluster_call *candidate = list_entry(pos, struct cluster_call, link);
        if (candidate->state == CALL_SENT && candidate->id == response->id && candidate->target == node) {
            call = candidate;
            break;
        }
    }
    if (call == NULL) {
        return;
    }
    if (response->error == 0 && call->kind == CALL_KIND_PROPOSE) {
        take_reply(call, response);
    } else if (response->error == 0) {
        if (call->quorum != NULL && response->group != NULL) {
            quorum_take(call->quorum, node, response->group);
        }
        call->index = response->index;
        call_answered(call);
    } else if (call_never_proposed((int)response->error) || response->error == ERR_SHUTDOWN ||
               call->kind == CALL_KIND_BARRIER) {
        call_wait_again(call, ERR_LEADER_NOT_READY);
        if (response->leader_node != 0 && response->leader_node != node && response->leader_node != c->node) {
            call->hint = response->leader_node;
            call->retry_ms = 0;
            c->calls.kick = true;
            cluster_wake(c);
        }
    } else {
        call_finish(call, (int)response->error);
    }
}

/* ---- peers' calls -------------------------------------------------------------------------------------------- */

/* Check a peer's command before it is proposed: a committed command that cannot be understood stops every replica. */
static struct entry *peer_command(struct cluster *c, uint32_t node, const ProtobufCBinaryData *bytes)
{
    Cairn__Command__MetadataCommand *m;
    struct entry *entry = NULL;

    if (bytes->len > CLUSTER_COMMAND_MAX_BYTES) {
        return NULL;
    }
    m = cairn__command__metadata_command__unpack(NULL, bytes->len, bytes->data);
    if (m == NULL) {
        return NULL;
    }
    if (m->version <= METADATA_COMMAND_VERSION && m->kind_case != CAIRN__COMMAND__METADATA_COMMAND__KIND__NOT_SET) {
        entry = metadata_command_entry(m);
    }
    if (entry != NULL && m->user[0] != '\0') {
        char user[ERRMSG_SIZE];
        log_event(c->env->logger, LOG_DEBUG, "command_forwarded", "node=%u user=%s command=%s", node,
                  log_quote(user, sizeof user, m->user),
                  protobuf_c_message_descriptor_get_field(m->base.descriptor, m->kind_case)->name);
    }
    cairn__command__metadata_command__free_unpacked(m, NULL);
    return entry;
}

static void respond_error(struct cluster *c, uint32_t node, uint64_t id, int error)
{
    Cairn__Cluster__ControlResponse response = CAIRN__CLUSTER__CONTROL_RESPONSE__INIT;
    response.id = id;
    response.error = (uint32_t)error;
    response.leader_node = cluster_metadata_leader(c);
    cluster_calls_respond(c, node, CALL_METADATA_PROPOSE, &response);
}

static void receive_request(struct cluster *c, uint32_t node, const Cairn__Cluster__ControlRequest *request)
{
    struct entry *command = NULL;
    struct cluster_call *call;
    int rv;

    if (!c->metadata.leading || c->metadata.group == NULL) {
        respond_error(c, node, request->id, ERR_NOT_LEADER);
        return;
    }
    if (request->kind_case == CAIRN__CLUSTER__CONTROL_REQUEST__KIND_PROPOSE) {
        command = peer_command(c, node, &request->propose);
        if (command == NULL) {
            respond_error(c, node, request->id, ERR_MALFORMED);
            return;
        }
    }
    call = call_new(c, command != NULL ? CALL_KIND_PROPOSE : CALL_KIND_BARRIER, CLUSTER_CALL_TIMEOUT_MS);
    if (call == NULL) {
        entry_release(command);
        respond_error(c, node, request->id, ERR_BUSY);
        return;
    }
    call->command = command;
    call->remote_node = node;
    call->remote_id = request->id;
    call->describe = request->describe;
    rv = call_try_local(call);
    if (rv != 0) {
        call_finish(call, rv);
    }
}

void cluster_calls_receive(struct cluster *c, uint32_t node, uint16_t number, const uint8_t *message, size_t size)
{
    Cairn__Cluster__ControlCall *m = cairn__cluster__control_call__unpack(NULL, size, message);
    bool join = number == CALL_JOIN;
    if (m == NULL) {
        return;
    }
    if (m->kind_case == CAIRN__CLUSTER__CONTROL_CALL__KIND_RESPONSE) {
        if (join) {
            join_response(c, node, m->response);
        } else {
            receive_response(c, node, m->response);
        }
    } else if (m->kind_case == CAIRN__CLUSTER__CONTROL_CALL__KIND_REQUEST) {
        if (join && m->request->kind_case == CAIRN__CLUSTER__CONTROL_REQUEST__KIND_JOIN) {
            join_request(c, node, m->request->id, m->request->join);
        } else if (!join && (m->request->kind_case == CAIRN__CLUSTER__CONTROL_REQUEST__KIND_PROPOSE ||
                             m->request->kind_case == CAIRN__CLUSTER__CONTROL_REQUEST__KIND_READ_BARRIER)) {
            receive_request(c, node, m->request);
        }
    }
    cairn__cluster__control_call__free_unpacked(m, NULL);
}

void call_respond(struct cluster_call *call)
{
    Cairn__Cluster__ControlResponse response = CAIRN__CLUSTER__CONTROL_RESPONSE__INIT;
    Cairn__Cluster__MetadataReply reply = CAIRN__CLUSTER__METADATA_REPLY__INIT;
    uint8_t bytes[2 * ERRMSG_SIZE];
    struct quorum_message group;

    response.id = call->remote_id;
    response.index = call->index;
    response.leader_node = cluster_metadata_leader(call->cluster);
    if (call->has_reply) {
        reply.error = (uint32_t)call->reply.error;
        reply.text = call->reply.text;
        reply.value = call->reply.value;
        if (!uuid_is_nil(&call->reply.topic_id)) {
            reply.topic_id.data = call->reply.topic_id.bytes;
            reply.topic_id.len = sizeof call->reply.topic_id.bytes;
        }
        assert(cairn__cluster__metadata_reply__get_packed_size(&reply) <= sizeof bytes);
        response.reply.len = cairn__cluster__metadata_reply__pack(&reply, bytes);
        response.reply.data = bytes;
    } else {
        response.error = (uint32_t)call->error;
    }
    if (call->describe && call->error == 0) {
        response.group = quorum_tell(call->cluster, &group);
    }
    cluster_calls_respond(call->cluster, call->remote_node, CALL_METADATA_PROPOSE, &response);
}
