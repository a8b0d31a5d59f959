/* Questions from one node to another, for the rooms above. Their content is theirs. */
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "proto/native/frame.h"

#define PART_BYTES (FRAME_MESSAGE_MAX - 64) /* leaves room for the other fields */

void asks_init(struct cluster *c)
{
    list_init(&c->asks);
}

static int send_message(struct cluster *c, uint32_t node, const Cairn__Cluster__PeerAsk *m)
{
    size_t packed = cairn__cluster__peer_ask__get_packed_size(m);
    uint8_t *message = malloc(packed);
    int rv = 0;

    if (message == NULL) {
        return ERR_NOMEM;
    }
    cairn__cluster__peer_ask__pack(m, message);
    if (node == c->node) {
        asks_receive(c, node, message, packed);
    } else {
        rv = transport_control(c->transport, node, CALL_PEER_ASK, message, packed);
    }
    free(message);
    return rv;
}

static int send(struct cluster *c, uint32_t node, uint64_t id, const struct cluster_ask *question,
                const uint8_t *bytes, size_t size)
{
    Cairn__Cluster__PeerAsk m = CAIRN__CLUSTER__PEER_ASK__INIT;
    int rv = 0;

    m.id = id;
    m.answer = question == NULL;
    m.subject = question != NULL ? question->subject : 0;
    m.body = (ProtobufCBinaryData){size, (uint8_t *)(uintptr_t)bytes};
    if (size <= PART_BYTES || node == c->node) {
        return send_message(c, node, &m);
    }
    if (size > CLUSTER_ASK_MAX_BYTES) {
        return ERR_TOO_BIG;
    }
    m.total = (uint32_t)size;
    for (; m.offset < size && rv == 0; m.offset += PART_BYTES) {
        m.body.data = (uint8_t *)(uintptr_t)bytes + m.offset;
        m.body.len = size - m.offset < PART_BYTES ? size - m.offset : PART_BYTES;
        rv = send_message(c, node, &m);
    }
    return rv;
}

static void end(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    list_remove(&ask->link);
    ask->done(ask, error, bytes, size);
}

void cluster_ask(struct cluster *c, struct cluster_ask *ask, const uint8_t *bytes, size_t size)
{
    int rv = c->closing ? ERR_SHUTDOWN : 0;

    ask->id = cluster_calls_new_id(c);
    ask->deadline_ms = env_now_ms(c->env) + CLUSTER_ASK_TIMEOUT_MS;
    list_push_back(&c->asks, &ask->link);
    if (rv == 0) {
        ask->way_back = transport_way_back(c->transport, ask->node);
        rv = send(c, ask->node, ask->id, ask, bytes, size);
    }
    if (rv != 0) {
        end(ask, rv, NULL, 0);
    }
}

void cluster_ask_cancel(struct cluster_ask *ask)
{
    list_remove(&ask->link);
}

void cluster_on_ask(struct cluster *c, enum cluster_subject subject, cluster_serve_cb serve, void *data)
{
    c->serve[subject] = serve;
    c->serve_data[subject] = data;
}

void cluster_answer(struct cluster *c, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    if (!c->closing) {
        (void)send(c, node, id, NULL, bytes, size); /* the asking node notices if the link for it is gone */
    }
}

/* Returns the whole body after its last part; the caller frees it. A body with a gap is dropped. */
static uint8_t *join_parts(struct ask_parts *parts, const Cairn__Cluster__PeerAsk *m)
{
    uint8_t *whole = NULL;

    if (m->offset == 0) {
        free(parts->bytes);
        *parts = (struct ask_parts){.id = m->id};
    }
    if (m->id == parts->id && m->offset == parts->size && m->total <= CLUSTER_ASK_MAX_BYTES && m->body.len > 0 &&
        parts->size + m->body.len <= m->total) {
        whole = realloc(parts->bytes, m->total);
    }
    if (whole == NULL) {
        free(parts->bytes);
        *parts = (struct ask_parts){0};
        return NULL;
    }
    memcpy(whole + parts->size, m->body.data, m->body.len);
    parts->bytes = whole;
    parts->size += m->body.len;
    if (parts->size < m->total) {
        return NULL;
    }
    *parts = (struct ask_parts){0};
    return whole;
}

static void deliver(struct cluster *c, uint32_t node, const Cairn__Cluster__PeerAsk *m, const uint8_t *body, size_t size)
{
    if (!m->answer && m->subject < CLUSTER_SUBJECTS && c->serve[m->subject] != NULL) {
        c->serve[m->subject](c->serve_data[m->subject], node, m->id, body, size);
    }
    for (struct list *pos = c->asks.next; m->answer && pos != &c->asks; pos = pos->next) {
        struct cluster_ask *ask = list_entry(pos, struct cluster_ask, link);
        if (ask->id == m->id && ask->node == node) {
            end(ask, 0, body, size);
            break;
        }
    }
}

void asks_receive(struct cluster *c, uint32_t node, const uint8_t *message, size_t size)
{
    Cairn__Cluster__PeerAsk *m = cluster_is_formed(c) ? cairn__cluster__peer_ask__unpack(NULL, size, message) : NULL;
    struct cluster_peer *p = cluster_peers_find(c, node);

    if (m == NULL) {
        return;
    }
    if (m->total == 0) {
        deliver(c, node, m, m->body.data, m->body.len);
    } else if (p != NULL) {
        uint8_t *whole = join_parts(&p->parts, m);
        if (whole != NULL) {
            deliver(c, node, m, whole, m->total);
        }
        free(whole);
    }
    cairn__cluster__peer_ask__free_unpacked(m, NULL);
}

/* Ends the questions to @node (0: to all nodes) that have been open until @now_ms. */
static void end_some(struct cluster *c, uint32_t node, uint64_t now_ms, int error)
{
    struct list ended;
    struct list *pos;

    list_init(&ended);
    list_for_each_safe (at, &c->asks) {
        const struct cluster_ask *ask = list_entry(at, struct cluster_ask, link);
        if ((node == 0 || ask->node == node) && now_ms >= ask->deadline_ms) {
            list_remove(at);
            list_push_back(&ended, at);
        }
    }
    while ((pos = list_pop_front(&ended)) != NULL) {
        struct cluster_ask *ask = list_entry(pos, struct cluster_ask, link);
        ask->done(ask, error, NULL, 0);
    }
}

static bool answer_is_lost(const struct cluster *c, const struct cluster_ask *ask)
{
    return ask->node != c->node && (ask->way_back == 0 || ask->way_back != transport_way_back(c->transport, ask->node));
}

void asks_tick(struct cluster *c, uint64_t now_ms)
{
    list_for_each (pos, &c->asks) {
        struct cluster_ask *ask = list_entry(pos, struct cluster_ask, link);
        if (answer_is_lost(c, ask)) {
            ask->deadline_ms = now_ms; /* it need not wait for its time limit */
        }
    }
    end_some(c, 0, now_ms, ERR_TIMEOUT);
}

void asks_link_down(struct cluster *c, uint32_t node)
{
    end_some(c, node, UINT64_MAX, ERR_CLOSED);
}

void asks_end(struct cluster *c)
{
    end_some(c, 0, UINT64_MAX, ERR_SHUTDOWN);
}
