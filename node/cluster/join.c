/* Joining an existing cluster. The node asks any member, which has the metadata group register the node and issue its
 * metadata replica id. Both commands may be repeated for the same disk, so after a crash the node simply asks again. It
 * does not use the replica id before the id is in the identity file. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/listener_policy.h"
#include "raft/env/env_write_failed.h"

void join_registration(struct cluster *c, struct registration *r)
{
    cairn__command__register_node__init(&r->message);
    r->message.node = c->node;
    r->message.disk_id.data = c->id.disk_id.bytes;
    r->message.disk_id.len = sizeof c->id.disk_id.bytes;
    r->message.peer_address = c->advertised;
    r->message.http_address = c->http_address;
    r->message.rack = c->rack;
    r->message.version_max = c->version_max;
    r->message.new_logs = c->new_logs;
    for (uint32_t i = 0; i < c->n_listeners; i++) {
        cairn__command__setting__init(&r->settings[i]);
        r->settings[i].key = c->listeners[i].name;
        r->settings[i].value = c->listeners[i].address;
        r->pointers[i] = &r->settings[i];
    }
    r->message.listeners = r->pointers;
    r->message.n_listeners = c->n_listeners;
}

/* ---- the node that joins ------------------------------------------------------------------------------------- */

/* The node may have asked for a new replica just before a crash. Then no leader feeds the old one any more. */
static bool doubts(const struct cluster *c)
{
    uint64_t since_ms = c->join.sure_ms > c->started_ms ? c->join.sure_ms : c->started_ms;

    return !c->metadata.confirmed && c->metadata.group != NULL &&
           env_now_ms(c->env) - since_ms > CLUSTER_JOIN_TIMEOUT_MS;
}

static bool wanted(const struct cluster *c)
{
    if (!cluster_is_formed(c)) {
        return c->join.founders.n > 0;
    }
    return c->id.metadata_replica == 0 || c->metadata.renewal == RENEWAL_ASKING || doubts(c);
}

void join_start(struct cluster *c, const struct seed_list *founders, const struct uuid *cluster_id)
{
    if (c->join.founders.n > 0) {
        return;
    }
    c->join.founders = *founders;
    c->join.cluster_id = *cluster_id;
    log_event(c->env->logger, LOG_INFO, "join_started", "node=%u founders=%u", c->node, founders->n);
}

/* The member to ask: the one after the last, so that a member which does not answer is skipped. */
static struct cluster_peer *next_member(struct cluster *c)
{
    struct cluster_peer *first = NULL;
    struct cluster_peer *behind = NULL;
    for (struct cluster_peer *p = c->peers; p != NULL; p = p->hh.next) {
        if (!p->up || (!p->formed && !cluster_is_formed(c))) {
            continue;
        }
        if (first == NULL || p->node < first->node) {
            first = p;
        }
        if (p->node > c->join.via && (behind == NULL || p->node < behind->node)) {
            behind = p;
        }
    }
    return behind != NULL ? behind : first;
}

static void ask(struct cluster *c, uint32_t node, uint64_t now_ms)
{
    Cairn__Cluster__ControlCall call = CAIRN__CLUSTER__CONTROL_CALL__INIT;
    Cairn__Cluster__ControlRequest request = CAIRN__CLUSTER__CONTROL_REQUEST__INIT;
    Cairn__Cluster__JoinRequest join = CAIRN__CLUSTER__JOIN_REQUEST__INIT;
    struct registration registration;

    join_registration(c, &registration);
    join.registration.len = cairn__command__register_node__get_packed_size(&registration.message);
    join.registration.data = malloc(join.registration.len);
    if (join.registration.data == NULL) {
        return;
    }
    cairn__command__register_node__pack(&registration.message, join.registration.data);
    join.old_replica = c->metadata.renewal == RENEWAL_ASKING ? c->id.metadata_replica : 0;
    request.id = cluster_calls_new_id(c);
    request.kind_case = CAIRN__CLUSTER__CONTROL_REQUEST__KIND_JOIN;
    request.join = &join;
    call.kind_case = CAIRN__CLUSTER__CONTROL_CALL__KIND_REQUEST;
    call.request = &request;
    c->join.via = node;
    if (cluster_calls_send(c, node, CALL_JOIN, &call) == 0) {
        c->join.request = request.id;
        c->join.deadline_ms = now_ms + CLUSTER_JOIN_TIMEOUT_MS;
    }
    free(join.registration.data);
}

void join_tick(struct cluster *c, uint64_t now_ms)
{
    struct cluster_peer *p;
    if (!wanted(c) || now_ms < c->join.deadline_ms) {
        return;
    }
    c->join.request = 0;
    c->join.deadline_ms = now_ms + CLUSTER_JOIN_RETRY_MS;
    p = next_member(c);
    if (p != NULL) {
        ask(c, p->node, now_ms);
    }
}

static void joined(struct cluster *c, uint64_t replica)
{
    int rv;

    if (c->new_logs != 0) {
        c->new_logs = 0;
        identity_allow_wals(&c->id);
    }
    rv = cluster_is_formed(c) ? identity_write_replica(&c->id, replica)
                              : identity_write_formed(&c->id, &c->join.founders, replica, false);
    if (rv != 0) {
        env_write_failed(c->env, "the identity file", rv);
    }
    log_event(c->env->logger, LOG_INFO, "joined", "node=%u metadata_replica=%llu", c->node,
              (unsigned long long)replica);
    c->metadata.renewal = RENEWAL_NONE;
    cluster_became_formed(c);
}

void join_response(struct cluster *c, uint32_t node, const Cairn__Cluster__ControlResponse *response)
{
    char quoted[2 * ERRMSG_SIZE];

    if (!wanted(c) || response->id != c->join.request || node != c->join.via) {
        return;
    }
    c->join.request = 0;
    c->join.deadline_ms = env_now_ms(c->env) + CLUSTER_JOIN_RETRY_MS;
    if (response->error == ERR_DISK_WIPED && cluster_node_awaits_disk(c, c->node)) {
        return; /* renew_follows_logs() decides */
    }
    if (response->error == ERR_DISK_WIPED || response->error == ERR_REFUSED || response->error == ERR_NODE_REMOVED) {
        cluster_refuse(c, (int)response->error, response->error == ERR_DISK_WIPED && c->new_logs != 0 ? c->new_logs_text : response->text);
    } else if (response->error == ERR_FORBIDDEN) {
        c->join.deadline_ms = env_now_ms(c->env) + CLUSTER_JOIN_TIMEOUT_MS; /* it waits for a person */
        log_event(c->env->logger, LOG_WARN, "join_not_allowed", "via=%u text=%s", node,
                  log_quote(quoted, sizeof quoted, response->text));
    } else if (response->error != 0) {
        log_event(c->env->logger, LOG_INFO, "join_delayed", "via=%u err=%s text=%s", node,
                  err_name((int)response->error), log_quote(quoted, sizeof quoted, response->text));
    } else if (response->replica <= c->id.metadata_replica) {
        c->join.sure_ms = env_now_ms(c->env);
    } else if (c->metadata.group != NULL) {
        metadata_renew(c, "the cluster has issued a newer one");
    } else {
        joined(c, response->replica);
    }
}

/* ---- the member that is asked -------------------------------------------------------------------------------- */

static struct join_service *free_service(struct cluster *c)
{
    for (uint32_t i = 0; i < CLUSTER_JOINS_MAX; i++) {
        if (c->join.services[i].cluster == NULL) {
            return &c->join.services[i];
        }
    }
    return NULL;
}

static void answer(struct cluster *c, uint32_t node, uint64_t request, int error, const char *text, int64_t replica)
{
    Cairn__Cluster__ControlResponse response = CAIRN__CLUSTER__CONTROL_RESPONSE__INIT;
    char copy[ERRMSG_SIZE];

    strncpy(copy, text, sizeof copy - 1);
    copy[sizeof copy - 1] = '\0';
    response.id = request;
    response.error = (uint32_t)error;
    response.text = copy;
    response.replica = (uint64_t)replica;
    cluster_calls_respond(c, node, CALL_JOIN, &response);
}

static void issue(struct join_service *s)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__IssueMetadataReplica body = CAIRN__COMMAND__ISSUE_METADATA_REPLICA__INIT;
    body.node = s->node;
    body.old_replica = s->old_replica;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ISSUE_METADATA_REPLICA;
    command.issue_metadata_replica = &body;
    s->issuing = true;
    cluster_propose(s->cluster, &command, &s->proposal);
}

static void served(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct join_service *s = container_of(proposal, struct join_service, proposal);
    struct cluster *c = s->cluster;

    if (error == 0 && !s->issuing) {
        issue(s);
        return;
    }
    s->cluster = NULL;
    answer(c, s->node, s->request, error,
           error == 0                                ? ""
           : reply != NULL && reply->text[0] != '\0' ? reply->text
                                                     : err_text(error),
           error == 0 ? reply->value : 0);
}

/* A node may only register itself. */
static bool registration_of(const struct cluster *c, uint32_t node, const Cairn__Command__RegisterNode *r)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);
    return p != NULL && r->node == node && r->disk_id.len == sizeof p->disk_id.bytes &&
           memcmp(r->disk_id.data, p->disk_id.bytes, sizeof p->disk_id.bytes) == 0;
}

static bool requires_logins(const struct cluster *c)
{
    for (unsigned i = 0; i < PORT_PEERS; i++) {
        const char *name = cluster_port(c, i)->name;

        if (name != NULL &&
            strcmp(listener_policy(c, name, (struct config_changes){}).authentication, "required") == 0) {
            return true;
        }
    }
    return false;
}

/* Whoever runs a member is an administrator, through its admin.sock. So where clients must log in, a new node needs a
 * certificate or an administrator's consent. Errors, with @text: ERR_FORBIDDEN; ERR_NOT_FORMED it is not known yet. */
static int check_consent(const struct cluster *c, uint32_t node, char *text)
{
    const char *allowed = cluster_config_text(c->metadata.fsm, CLUSTER_CONFIG_JOIN_ALLOWED_NODES);
    char id[sizeof "4294967295"];
    struct uuid disk_id;

    if (cluster_peers_known_disk(c, node, &disk_id) || cluster_port(c, PORT_PEERS)->mode == TLS_REQUIRED) {
        return 0;
    }
    if (!c->metadata.confirmed) {
        snprintf(text, ERRMSG_SIZE, "that node has just started, and does not know the cluster's configs yet");
        return ERR_NOT_FORMED;
    }
    snprintf(id, sizeof id, "%u", node);
    if (!requires_logins(c) || topic_config_list_has(allowed, id)) {
        return 0;
    }
    snprintf(text, ERRMSG_SIZE,
             "the cluster requires logins, so an administrator must allow this node to join: cairn config alter "
             "join.allowed.nodes=%.100s%s%s",
             allowed, allowed[0] != '\0' ? "," : "", id);
    return ERR_FORBIDDEN;
}

void join_request(struct cluster *c, uint32_t node, uint64_t id, const Cairn__Cluster__JoinRequest *request)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__RegisterNode *registration;
    struct join_service *s;
    char text[ERRMSG_SIZE];

    if (!cluster_is_formed(c) || uuid_is_nil(metadata_fsm_cluster_id(c->metadata.fsm)) || mismatch_listens(c)) {
        answer(c, node, id, ERR_NOT_FORMED,
               cluster_is_formed(c) ? "that node has just started, and is waiting for a metadata leader"
                                    : "that node has not joined a cluster yet",
               0);
        return;
    }
    registration = cairn__command__register_node__unpack(NULL, request->registration.len, request->registration.data);
    if (registration == NULL || !registration_of(c, node, registration)) {
        answer(c, node, id, ERR_MALFORMED, "a registration that is not the sender's own", 0);
        goto out;
    }
    int rv = check_consent(c, node, text);
    if (rv != 0) {
        answer(c, node, id, rv, text, 0);
        goto out;
    }
    s = free_service(c);
    if (s == NULL) {
        answer(c, node, id, ERR_BUSY, err_text(ERR_BUSY), 0);
        goto out;
    }
    *s = (struct join_service){
        .cluster = c,
        .proposal = {.done = served, .timeout_ms = CLUSTER_JOIN_TIMEOUT_MS / 2},
        .node = node,
        .request = id,
        .old_replica = request->old_replica,
    };
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE;
    command.register_node = registration;
    command.version = metadata_fsm_version(c->metadata.fsm); /* by whose rules the command is judged */
    cluster_propose(c, &command, &s->proposal);
out:
    if (registration != NULL) {
        cairn__command__register_node__free_unpacked(registration, NULL);
    }
}
