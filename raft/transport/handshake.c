/* Hellos and refusals, on both sides of a link. */
#include "raft/transport/internal.h"

#include <assert.h>
#include <string.h>

#include "proto/base/mutant.h"

static void refuse(struct link *link, uint32_t node, int err, const char *text)
{
    struct frame_header h = {.kind = FRAME_RESPONSE, .call = CALL_PEER_HELLO, .call_version = 1};
    struct transport *t = link->t;
    uint8_t message[HELLO_MESSAGE_MAX];
    char quoted[2 * ERRMSG_SIZE];
    size_t length = 0;

    t->stats.refused++;
    if (refusal_fresh(t, node, err)) {
        log_event(t->env->logger, LOG_WARN, "peer_refused", "node=%u direction=%s peer=%s error=%s text=%s", node,
                  link->outgoing ? "out" : "in", stream_peer(&link->stream), err_name(err),
                  log_quote(quoted, sizeof(quoted), text));
    }
    if (refusal_encode(err, text, message, sizeof(message), &length) != 0) {
        link_close(link, "refused", ERR_REFUSED);
        return;
    }
    h.status = (uint16_t)err;
    h.message_length = (uint32_t)length;
    link->state = LINK_REFUSED;
    if (link->say_busy) { /* our hello is still being sent: the peer only sees the connection close */
        return;
    }
    link_say(link, &h, message);
}

/* The peer refuses us. People have to fix this, so log the reason once, and wait long before the next try. */
static void refused(struct link *link, const struct frame *frame)
{
    struct transport *t = link->t;
    char text[ERRMSG_SIZE];
    char quoted[2 * ERRMSG_SIZE];
    int err;

    if (refusal_decode(frame->message, frame->header.message_length, &err, text) != 0) {
        link_close(link, "a refusal that cannot be read", ERR_MALFORMED);
        return;
    }
    if (secure_refused(link, err)) {
        link_close(link, "the peer requires TLS", ERR_CLOSED);
        return;
    }
    if (refusal_fresh(t, link->node, err)) {
        log_event(t->env->logger, LOG_WARN, "peer_refuses_us", "node=%u peer=%s error=%s text=%s", link->node,
                  stream_peer(&link->stream), err_name(err), log_quote(quoted, sizeof(quoted), text));
    }
    if (link->outgoing && link->peer != NULL) {
        link->peer->tried = true;
        link->peer->dials[link->lane].failures += 8; /* straight to the longest back-off */
        if (t->ops->refused != NULL && secure_check(link, link->node, quoted) == 0) {
            t->ops->refused(t->data, link->node, err, text);
        }
    }
    link_close(link, "refused by the peer", ERR_REFUSED);
}

static void say_hello(struct link *link, uint8_t kind, uint32_t to_node)
{
    struct frame_header h = {.kind = kind, .call = CALL_PEER_HELLO, .call_version = 1};
    struct transport *t = link->t;
    struct hello hello = {.protocol_min = TRANSPORT_PROTOCOL_VERSION,
                          .protocol_max = TRANSPORT_PROTOCOL_VERSION,
                          .to_node = to_node,
                          .lane = link->lane,
                          .wall_ms = env_wall_ms(t->env),
                          .id = t->self};
    uint8_t message[HELLO_MESSAGE_MAX];
    size_t length = 0;
    int rv;

    hello.id.start = hello_secret(&t->drawn, to_node);
    if (kind == FRAME_RESPONSE) {
        hello.id.start = hello_start(&hello.id.start);
    }
    rv = hello_encode(&hello, message, sizeof(message), &length);

    assert(rv == 0); /* all parts have a maximum size */
    (void)rv;
    h.message_length = (uint32_t)length;
    link->said_cluster = t->self.cluster_id;
    link_say(link, &h, message);
}

void handshake_start(struct link *link)
{
    say_hello(link, FRAME_REQUEST, link->node);
}

/* All checks that a peer must pass before its messages are accepted. */
static int judge(struct link *link, const struct hello *hello, char *text)
{
    struct transport *t = link->t;
    int rv = secure_check(link, hello->id.node, text);

    if (!link->outgoing) {
        secure_note_caller(link, hello, rv);
    }
    if (rv == 0) {
        rv = hello_check(hello, &t->self, link->outgoing ? link->node : 0, &t->boots, text);
    }
    if (rv == ERR_VERSION && hello_is_too_old(hello)) {
        t->old_peer_ms = env_now_ms(t->env);
    }
    if (rv != 0) {
        return rv;
    }
    text[0] = '\0';
    rv = t->ops->admit(t->data, &hello->id, text);
    if (rv != 0) {
        return rv;
    }
    /* A program that tells its progress may still be vetted by others, so its start counts from its first such ping.
     * If a copy's start counted, the real disk would be refused when it is brought back. */
    if ((hello->id.dialled || !t->confirm_callers) && (hello->id.recovered.n == 0 || MUTANT(UNVETTED_START_COUNTS))) {
        hello_boots_note(&t->boots, &hello->id);
    }
    return 0;
}

uint64_t transport_old_peer_silent_ms(const struct transport *t)
{
    return t->old_peer_ms == 0 ? UINT64_MAX : env_now_ms(t->env) - t->old_peer_ms;
}

void handshake_progress(struct link *link, const struct log_progress *progress)
{
    struct transport *t = link->t;
    char text[ERRMSG_SIZE];
    int rv = hello_check_ping(&t->boots, &link->who, progress, text);

    if (rv != 0) {
        refuse(link, link->node, rv, text);
        return;
    }
    transport_know_start(t, &link->who, progress);
    if (t->self.recovered.n > 0) {
        t->ops->peer_progress(t->data, &link->who, progress);
    }
}

static bool must_hold(const struct peer *peer, const struct transport_identity *caller)
{
    const struct transport_identity *answered = &peer->answered;
    bool is_confirmed = uuid_equal(&answered->disk_id, &caller->disk_id) && answered->boot == caller->boot &&
                        uuid_equal(&answered->start, &caller->start);

    return (peer->t->vetting_ticks > 0 && !MUTANT(VOTES_BEFORE_VETTED)) ||
           (peer->t->confirm_callers && !is_confirmed && !MUTANT(CALLERS_NOT_CONFIRMED));
}

/* An incoming link of a node whose hello was admitted. The newest one counts, of those that the node confirms. */
static void place_caller(struct link *link)
{
    struct peer *peer = link->peer;
    struct link **place = link->held ? &peer->held[link->lane] : &peer->in[link->lane];

    if (*place != NULL && *place != link) {
        link_close(*place, "a newer link of the same peer", ERR_CLOSED);
    }
    *place = link;
}

/* @peer has answered at the address where this node connects to it, and named its newest start. So now it is known
 * which callers are really this peer. */
static void confirm_callers(struct peer *peer)
{
    for (int lane = 0; lane < LANES; lane++) {
        struct link *link = peer->held[lane];
        if (link != NULL && !must_hold(peer, &link->who)) {
            peer->held[lane] = NULL;
            link->held = false;
            place_caller(link);
            peer->heard_ms = env_now_ms(peer->t->env);
            life_met(peer, link->who.boot);
            link_release(link);
        }
    }
}

/* The first thing that a peer hears from a vetted start is its progress. While an I/O thread may be stalled, the next
 * tick decides whether to ping. */
static void tell_progress(struct peer *peer)
{
    struct transport *t = peer->t;
    struct link *link = peer->out[TRANSPORT_URGENT];

    if (link != NULL && link->state == LINK_UP && t->self.recovered.n > 0 && t->vetting_ticks == 0 && !t->io_late) {
        link_ping(link, env_now_ms(t->env));
    }
}

void handshake_end_vetting(struct transport *t)
{
    t->vetting_ticks = 0;
    for (struct peer *peer = t->peers; peer != NULL; peer = peer->hh.next) {
        tell_progress(peer);
        confirm_callers(peer);
    }
}

static void up(struct link *link)
{
    struct frame_limits limits = {.message_max = HELLO_MESSAGE_MAX, .payload_max = 0};
    struct transport *t = link->t;

    if (!link->outgoing) {
        limits.message_max = FRAME_MESSAGE_MAX;
        limits.payload_max = link->lane == TRANSPORT_DATA ? FRAME_PAYLOAD_MAX : TRANSPORT_FRAME_MAX_BYTES;
        link->reader.buffer_size =
            link->lane == TRANSPORT_DATA ? FRAME_READ_BUFFER_SIZE : FRAME_READ_BUFFER_SIZE / 2;
    }
    link->reader.limits = limits;
    link->state = LINK_UP;
    link->reader.trusts = true; /* a held link is not read before its caller is confirmed */
    link->heard_ms = env_now_ms(t->env);
    link->ping_ms = link->heard_ms;
    log_event(t->env->logger, LOG_INFO, "peer_link_up", "node=%u direction=%s lane=%s peer=%s tls=%d", link->node,
              link->outgoing ? "out" : "in", link->lane == TRANSPORT_DATA ? "data" : "urgent",
              stream_peer(&link->stream), link->stream.tls != NULL);
}

/* A hello on an incoming link. */
static void hear_caller(struct link *link, const struct frame *frame)
{
    struct transport *t = link->t;
    char text[ERRMSG_SIZE] = "";
    struct hello hello;
    struct peer *peer;
    int rv;

    rv = hello_decode(frame->message, frame->header.message_length, &hello);
    if (rv != 0) {
        link_close(link, "a hello that cannot be read", rv);
        return;
    }
    hello.id.start = hello_start(&hello.id.start);
    rv = judge(link, &hello, text);
    if (link->state != LINK_HELLO) {
        return; /* the owner has closed the transport in the meantime */
    }
    if (rv != 0) {
        refuse(link, hello.id.node, rv, text[0] != '\0' ? text : err_text(rv));
        if (rv == ERR_CLUSTER_MISMATCH && hello.to_node == t->self.node && t->ops->foreign_call != NULL) {
            t->ops->foreign_call(t->data, &hello.id);
        }
        return;
    }
    peer = peer_get(t, hello.id.node);
    if (peer == NULL) {
        refuse(link, hello.id.node, ERR_BUSY, "too many peers");
        return;
    }
    assert(t->strangers > 0);
    t->strangers--;
    link->peer = peer;
    link->node = hello.id.node;
    link->lane = (uint8_t)hello.lane;
    link->who = hello.id;
    link->held = must_hold(peer, &hello.id);
    place_caller(link);
    if (!link->held) {
        peer->heard_ms = env_now_ms(t->env);
        life_met(peer, link->who.boot);
    }
    say_hello(link, FRAME_RESPONSE, link->node);
    up(link);
    if (link->lane == TRANSPORT_URGENT) {
        dial_again(peer); /* it may have just started, and refused our attempts until now */
    }
}

/* The answer to our hello on an outgoing link. */
static void hear_answerer(struct link *link, const struct frame *frame)
{
    struct peer *peer = link->peer;
    char text[ERRMSG_SIZE] = "";
    struct hello hello;
    int rv;

    if (frame->header.status != 0) {
        refused(link, frame);
        return;
    }
    rv = hello_decode(frame->message, frame->header.message_length, &hello);
    if (rv != 0) {
        link_close(link, "a hello that cannot be read", rv);
        return;
    }
    hello.id.dialled = true;
    rv = judge(link, &hello, text);
    if (link->state != LINK_HELLO) {
        return;
    }
    if (rv != 0) {
        if (peer != NULL) {
            peer->tried = true;
            peer->dials[link->lane].failures += 8;
        }
        refuse(link, hello.id.node, rv, text[0] != '\0' ? text : err_text(rv));
        return;
    }
    assert(peer != NULL && peer->out[link->lane] == link);
    up(link);
    peer->tried = true;
    peer->answered = hello.id;
    peer->complained = false;
    peer->heard_ms = env_now_ms(link->t->env);
    peer->dials[link->lane].failures = 0;
    peer_clock(peer, hello.wall_ms, link->opened_ms);
    life_met(peer, hello.id.boot);
    if (link->lane == TRANSPORT_URGENT) {
        tell_progress(peer);
        dial_now(&peer->dials[TRANSPORT_DATA]);
    }
    peer_changed(peer);
    confirm_callers(peer);
}

void handshake_frame(struct link *link, const struct frame *frame)
{
    const struct frame_header *h = &frame->header;

    if (h->call != CALL_PEER_HELLO) {
        link_close(link, "no hello", ERR_MALFORMED);
        return;
    }
    if (link->state == LINK_UP) {
        /* From now on only a refusal is allowed. */
        if (h->kind != FRAME_RESPONSE || h->status == 0) {
            link_close(link, "a second hello", ERR_MALFORMED);
            return;
        }
        refused(link, frame);
        return;
    }
    if (h->kind != (link->outgoing ? FRAME_RESPONSE : FRAME_REQUEST)) {
        link_close(link, "no hello", ERR_MALFORMED);
        return;
    }
    if (link->outgoing) {
        hear_answerer(link, frame);
    } else {
        hear_caller(link, frame);
    }
}
