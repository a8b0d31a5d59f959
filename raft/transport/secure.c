/* Which links are encrypted, and whose certificate counts.
 *
 * Nodes learn of a new mode at different times, and a node that was down knows an old one. So a node with a certificate
 * answers TLS in every mode, and calls with TLS whoever asks for it. Then any two modes work together. */
#include "raft/transport/secure.h"

#include <stdio.h>

#include "proto/base/mutant.h"
#include "proto/tls/tls_name.h"
#include "raft/transport/internal.h"

#define HANDSHAKES_FAILED_MIN 3 /* a peer that is stopping or busy also ends one */

void transport_set_tls(struct transport *t, enum tls_mode mode, const struct tls_context *context)
{
    if (mode == t->tls_mode && context == t->tls) {
        return;
    }
    for (struct peer *peer = t->peers; peer != NULL; peer = peer->hh.next) {
        peer->plain_until_ms = 0;
        peer->requires_tls = peer->requires_tls && mode == t->tls_mode;
    }
    t->tls_mode = mode;
    t->tls = context;
    t->tls_settled_ms = env_now_ms(t->env) + TLS_SETTLE_MS + t->self.node * TICK_MS % TLS_SETTLE_MS;
}

bool transport_peer_encrypted(const struct transport *t, uint32_t node)
{
    const struct peer *peer = peer_find(t, node);

    return transport_peer_up(t, node) && peer->out[TRANSPORT_URGENT]->stream.tls != NULL &&
           peer->out[TRANSPORT_DATA]->stream.tls != NULL;
}

enum transport_tls_fault transport_peer_tls_fault(const struct transport *t, uint32_t node)
{
    const struct peer *peer = peer_find(t, node);

    if (peer == NULL || transport_peer_up(t, node)) {
        return TRANSPORT_TLS_NO_FAULT;
    }
    if ((t->tls_mode == TLS_REQUIRED || peer->requires_tls) && secure_context(peer) == NULL) {
        return TRANSPORT_TLS_OWN_CERTIFICATE;
    }
    return peer->failed_handshakes >= HANDSHAKES_FAILED_MIN ? TRANSPORT_TLS_HANDSHAKES_FAIL : TRANSPORT_TLS_NO_FAULT;
}

const struct tls_context *secure_context(const struct peer *peer)
{
    const struct transport *t = peer->t;
    bool wanted = t->tls_mode == TLS_REQUIRED || peer->requires_tls ||
                  (t->tls_mode == TLS_PREFERRED && env_now_ms(t->env) >= peer->plain_until_ms);

    return wanted && tls_usable(t->tls, env_wall_ms(t->env)) ? t->tls : NULL;
}

int secure_check(const struct link *link, uint32_t node, char *text)
{
    const struct tls_session *tls = link->stream.tls;

    if (tls == NULL && link->t->tls_mode == TLS_REQUIRED) {
        snprintf(text, ERRMSG_SIZE, "node %u requires TLS between nodes; both need a valid certificate in tls.dir",
                 link->t->self.node);
        return ERR_TLS;
    }
    if (tls != NULL && tls_name_node(tls->name) != node && !MUTANT(CLIENT_CERTIFICATE_AS_PEER)) {
        snprintf(text, ERRMSG_SIZE, "node %u needs a certificate with CN=" TLS_NODE_PREFIX "%u, but has one for %.120s",
                 node, node, tls->name);
        return ERR_TLS;
    }
    return 0;
}

/* A refused caller keeps TLS until its urgent link ends. So that link counts as demanded, even if this node has stopped
 * requiring TLS before the caller is back. */
void secure_note_caller(struct link *link, const struct hello *hello, int result)
{
    struct peer *peer = peer_find(link->t, hello->id.node);

    if (peer == NULL) {
        return;
    }
    if (result != 0) {
        peer->was_refused |= link->stream.tls == NULL;
    } else if (hello->lane == TRANSPORT_URGENT) {
        link->tls_demanded |= peer->was_refused;
        peer->was_refused = false;
    }
}

bool secure_refused(struct link *link, int err)
{
    if (err != ERR_TLS || !link->outgoing || link->stream.tls != NULL || link->peer == NULL) {
        return false;
    }
    link->peer->requires_tls = true;
    return secure_context(link->peer) != NULL;
}

/* A node without a valid certificate closes the connection without an alert. */
static bool has_failed_handshake(const struct link *link, int err)
{
    const struct stream *s = &link->stream;

    return link->state != LINK_UP &&
           (err == ERR_TLS || (err == ERR_CLOSED && s->ended && s->state == STREAM_HANDSHAKE));
}

void secure_link_ends(struct link *link, int err)
{
    if (link->outgoing && link->peer != NULL && (link->stream.tls != NULL || link->state == LINK_UP)) {
        link->peer->failed_handshakes = has_failed_handshake(link, err) ? link->peer->failed_handshakes + 1 : 0;
    }
    if (!link->outgoing || link->peer == NULL || link->stream.tls == NULL) {
        return;
    }
    if (link->lane == TRANSPORT_URGENT) {
        link->peer->requires_tls = false; /* if it still does, it says so again */
    }
    if (link->state != LINK_UP) {
        link->peer->plain_until_ms = env_now_ms(link->t->env) + TLS_RETRY_MS;
    }
}

bool secure_outdated(const struct link *link, uint64_t now_ms)
{
    const struct transport *t = link->t;
    const struct peer *called = link->outgoing ? link->peer : NULL;

    if (now_ms < t->tls_settled_ms) {
        return false;
    }
    if (link->stream.tls == NULL) {
        return t->tls_mode == TLS_REQUIRED || (called != NULL && secure_context(called) != NULL);
    }
    return t->tls_mode < TLS_PREFERRED && (called != NULL ? !called->requires_tls : link->tls_demanded);
}
