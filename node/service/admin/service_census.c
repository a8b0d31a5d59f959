#include "node/service/admin/service_census.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/service_internal.h"
#include "node/service/admin/service_lockout.h"
#include "node/service/service_http_clients.h"
#include "node/service/task/peer.h"
#include "proto/native/merge.h"

#define ADDRESSES_SIZE ((METADATA_LISTENERS_MAX + 1) * ENV_ADDRESS_MAX)

/* ---- this node's response ---- */

struct row {
    Cairn__Native__ConnectedClient client; /* first */
    char host[SERVICE_PEER_SIZE];
};

static char *borrow(const char *text)
{
    return (char *)(uintptr_t)text;
}

static void describe(struct row *row, const struct service_client *from, uint64_t now_ms)
{
    const char *port = strrchr(from->ctx->address, ':');
    const struct service_identity *user = from->last_user != NULL ? from->last_user : from->who;

    cairn__native__connected_client__init(&row->client);
    snprintf(row->host, sizeof row->host, "%.*s", port != NULL ? (int)(port - from->ctx->address) : 0, from->ctx->address);
    row->client.host = row->host;
    row->client.listener = borrow(from->ctx->listener);
    row->client.client_id = borrow(from->ctx->client);
    row->client.plain_client_id = borrow(from->who->client_id);
    row->client.software = borrow(from->who->software);
    row->client.software_version = borrow(from->who->software_version);
    row->client.principal = borrow(user->principal);
    row->client.proof = borrow(service_proof_name(user->proof));
    row->client.encrypted = from->who->encrypted;
    row->client.connections = 1;
    row->client.age_ms = now_ms - from->entered_ms;
}

static int compare(const void *left, const void *right)
{
    const Cairn__Native__ConnectedClient *a = *(Cairn__Native__ConnectedClient *const *)left;
    const Cairn__Native__ConnectedClient *b = *(Cairn__Native__ConnectedClient *const *)right;
    int order = strcmp(a->listener, b->listener);

    order = order != 0 ? order : strcmp(a->host, b->host);
    order = order != 0 ? order : strcmp(a->client_id, b->client_id);
    order = order != 0 ? order : strcmp(a->plain_client_id, b->plain_client_id);
    order = order != 0 ? order : strcmp(a->software, b->software);
    order = order != 0 ? order : strcmp(a->software_version, b->software_version);
    order = order != 0 ? order : strcmp(a->principal, b->principal);
    order = order != 0 ? order : strcmp(a->proof, b->proof);
    return order != 0 ? order : a->encrypted - b->encrypted;
}

/* Make one row of equal connections, and keep as many rows as fit. */
static void join_equal(Cairn__Native__NodeCensus *m, size_t bytes_max)
{
    size_t bytes = 0;

    qsort(m->clients, m->connections, sizeof m->clients[0], compare);
    for (uint32_t i = 0; i < m->connections && bytes < bytes_max; i++) {
        Cairn__Native__ConnectedClient *last = m->n_clients > 0 ? m->clients[m->n_clients - 1] : NULL;
        if (last != NULL && compare(&last, &m->clients[i]) == 0) {
            last->connections++;
            last->age_ms = MAX(last->age_ms, m->clients[i]->age_ms);
        } else {
            bytes += cairn__native__connected_client__get_packed_size(m->clients[i]) + 8;
            m->clients[m->n_clients++] = m->clients[i];
        }
    }
}

void admin_handle_clients(struct task *t, void *data)
{
    const Cairn__Native__CensusQuestion *q = data;
    struct service *s = t->service;
    struct tls_context *own = cluster_certificate(service_cluster(s), TLS_PEER)->context;
    Cairn__Native__PeerCertificate certificate = CAIRN__NATIVE__PEER_CERTIFICATE__INIT;
    Cairn__Native__NodeCensus m = CAIRN__NATIVE__NODE_CENSUS__INIT;
    struct lockout future;
    struct row *rows;
    size_t count = 1;
    const struct list *lists[] = {&s->clients, http_clients_recent(s)};
    size_t n_lists = q->n_changes > 0 ? 2 : 1; /* the recent ones only count for lock-outs */

    for (size_t i = 0; i < n_lists; i++) {
        list_for_each (pos, lists[i]) {
            count++;
        }
    }
    lockout_init(&future, s, q);
    m.answered = true;
    m.wall_ms = env_wall_ms(s->env);
    m.unserved = borrow(future.unserved);
    m.undecided = borrow(future.undecided);
    if (own != NULL) {
        certificate.from_ms = own->from_ms;
        certificate.until_ms = own->until_ms;
        certificate.issuer = own->issuer;
        certificate.trusted = own->trusted;
        certificate.n_trusted = own->n_trusted;
        m.certificate = &certificate;
    }
    rows = task_alloc(t, count, sizeof *rows);
    m.clients = task_alloc(t, count, sizeof m.clients[0]);
    if (rows == NULL || m.clients == NULL) {
        return;
    }
    for (size_t i = 0; i < n_lists; i++) {
        list_for_each (pos, lists[i]) {
            const struct service_client *client = list_entry(pos, struct service_client, link);
            if (q->n_changes == 0 || lockout_hits(&future, client)) {
                describe(&rows[m.connections], client, env_now_ms(s->env));
                m.clients[m.connections] = &rows[m.connections].client;
                m.connections++;
            }
        }
    }
    join_equal(&m, MIN(q->bytes_max, SERVICE_CENSUS_MAX_BYTES));
    peer_respond(t, &m);
}

/* ---- calling all nodes ---- */

struct client_listing {
    service_census_cb done;
    void *data;
    Cairn__Native__NodeCensus *nodes[METADATA_NODES_MAX]; /* until a node responds, only its id and addresses */
    uint32_t n;
};

static void client_listing_check(const struct task *t)
{
    const struct client_listing *l = t->state;

    for (uint32_t i = 0; i < l->n; i++) {
        assert(l->nodes[i]->node != 0 && (i == 0 || l->nodes[i]->node != l->nodes[i - 1]->node));
    }
}

static void client_listing_cancelled(struct task *t)
{
    const struct client_listing *l = t->state;

    l->done(l->data, task_new_error(t->service), NULL, 0);
}

static void client_listing_complete(struct task *t)
{
    struct client_listing *l = t->state;

    task_finish(t);
    l->done(l->data, 0, l->nodes, l->n);
}

static void clients_received(struct task *t, struct peer_response *response)
{
    Cairn__Native__NodeCensus *shown = response->data;
    const Cairn__Native__NodeCensus *m = response->message != NULL ? task_own(t, response->message, message_free) : NULL;
    char *addresses = shown->addresses;

    response->message = NULL;
    if (m != NULL) {
        *shown = *m;
        shown->node = response->node;
        shown->addresses = addresses;
    }
}

static void request_clients(struct task *t, const struct metadata_node *node, const Cairn__Native__CensusQuestion *q)
{
    struct client_listing *l = t->state;
    Cairn__Native__NodeCensus *shown = task_alloc(t, 1, sizeof *shown + ADDRESSES_SIZE);

    assert(l->n < METADATA_NODES_MAX);
    if (shown == NULL) {
        return;
    }
    cairn__native__node_census__init(shown);
    shown->node = node->node;
    shown->addresses = (char *)(shown + 1);
    size_t n = (size_t)snprintf(shown->addresses, ADDRESSES_SIZE, "%s", node->peer_address);
    for (uint32_t i = 0; i < node->n_listeners && n < ADDRESSES_SIZE; i++) {
        n += (size_t)snprintf(shown->addresses + n, ADDRESSES_SIZE - n, ",%s", node->listeners[i].value);
    }
    l->nodes[l->n++] = shown;
    task_call(t, &(struct peer_call){.name = PEER_CLIENTS, .request = q, .node = node->node, .data = shown},
              clients_received);
}

void service_census(struct service *s, uint32_t node, const struct metadata_setting *changes, uint32_t n_changes,
                    service_census_cb done, void *data)
{
    static const struct task_kind kind = {
        .size = sizeof(struct client_listing), .cancelled = client_listing_cancelled, .check = client_listing_check};
    Cairn__Native__CensusQuestion q = CAIRN__NATIVE__CENSUS_QUESTION__INIT;
    Cairn__Native__KeyValue items[SERVICE_CONFIG_CHANGES_MAX];
    Cairn__Native__KeyValue *pointers[SERVICE_CONFIG_CHANGES_MAX];
    const struct metadata_fsm *m = service_metadata(s);
    uint32_t nodes = metadata_fsm_nodes(m);
    struct task *t = task_new(s, &kind);

    assert(n_changes <= SERVICE_CONFIG_CHANGES_MAX);
    if (t == NULL) {
        done(data, task_new_error(s), NULL, 0);
        return;
    }
    for (uint32_t i = 0; i < n_changes; i++) {
        cairn__native__key_value__init(&items[i]);
        items[i].key = changes[i].key;
        items[i].value = changes[i].value;
        pointers[i] = &items[i];
    }
    q.changes = pointers;
    q.n_changes = n_changes;
    q.bytes_max = SERVICE_CENSUS_MAX_BYTES / (node == 0 ? MAX(nodes, 1) : 1);
    *(struct client_listing *)t->state = (struct client_listing){.done = done, .data = data};
    for (uint32_t i = 0; i < nodes; i++) {
        if (node == 0 || metadata_fsm_node_at(m, i)->node == node) {
            request_clients(t, metadata_fsm_node_at(m, i), &q);
        }
    }
    task_when_idle(t, client_listing_complete);
}

void service_list_clients(struct service *s, const struct service_context *ctx, uint32_t node, service_census_cb done,
                          void *data)
{
    service_enter(ctx);
    service_census(s, node, NULL, 0, done, data);
}
