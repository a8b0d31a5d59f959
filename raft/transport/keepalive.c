/* Tells the peers that this node still works while a long turn keeps it from sending and answering pings.
 *
 * A keepalive repeats the last pong of an incoming urgent link. Nothing else is sent in that direction, so it waits
 * behind no other message. It answers no new ping, so it confirms no leadership. It is sent only when the loop
 * completes a step of work, so a loop that hangs still falls silent (I5). */
#include <stdlib.h>

#include "proto/base/mutant.h"
#include "raft/env/env_progress.h"
#include "raft/transport/internal.h"

#define KEEPALIVE_MS (2 * TICK_MS)
#define UNFINISHED_MAX (2 * ENV_PROGRESS_MAX_MS / KEEPALIVE_MS) /* writes of a link, if its peer does not read */

struct keepalive {
    struct env_write write;
    struct list item; /* of link.keepalives */
    struct link *link;
    struct buf *encrypted;
    uint8_t frame[FRAME_HEADER_SIZE];
};

static void keepalive_free(struct keepalive *k)
{
    k->link->n_keepalives--;
    list_remove(&k->item);
    buf_release(k->encrypted);
    free(k);
}

/* After an error, the link's next pong fails too, and closes it. */
static void keepalive_written(struct env_write *write, int status)
{
    keepalive_free(container_of(write, struct keepalive, write));
}

static bool keepalive_encrypt(struct keepalive *k, struct tls_session *tls, struct iovec *bytes)
{
    struct iovec *rest = bytes;
    size_t n = 1;

    if (tls_write(tls, &rest, &n, sizeof k->frame) != 0) {
        return false;
    }
    k->encrypted = tls_take(tls, bytes);
    return k->encrypted != NULL;
}

/* This writes to the socket itself: with TLS, stream_write() would wait for the end of the turn, when its previous
 * write completes. The urgent lane never moves to an I/O thread, and its frames are always encrypted in one piece. */
static void keepalive_send(struct link *link)
{
    const struct frame_header h = {
        .kind = FRAME_RESPONSE, .call = CALL_PEER_RAFT, .call_version = 1, .correlation = link->pongs};
    struct keepalive *k = calloc(1, sizeof *k);

    if (k == NULL) {
        return;
    }
    struct iovec bytes = {.iov_base = k->frame, .iov_len = sizeof k->frame};

    k->write.done = keepalive_written;
    k->link = link;
    link->n_keepalives++;
    list_push_back(&link->keepalives, &k->item);
    frame_encode_header(&h, k->frame);
    if (link->stream.tls != NULL && !keepalive_encrypt(k, link->stream.tls, &bytes)) {
        keepalive_free(k);
        return;
    }
    env_conn_write(link->t->env, link->stream.socket, &k->write, &bytes, 1);
}

static bool takes_keepalive(const struct link *link)
{
    return link->state == LINK_UP && link->pongs != 0 && link->n_keepalives < UNFINISHED_MAX &&
           link->stream.socket != NULL;
}

static void keepalive_progress(struct env_hook *hook)
{
    struct transport *t = container_of(hook, struct transport, progress);
    uint64_t now_ms = env_now_ms(t->env);
    bool is_slow = t->tick_was_late || now_ms >= t->ticked_ms + KEEPALIVE_MS;

    if (!is_slow || now_ms < t->keepalive_ms + KEEPALIVE_MS || now_ms > t->ticked_ms + ENV_PROGRESS_MAX_MS ||
        transport_is_stalled(t) || MUTANT(SLOW_NODE_FALLS_SILENT)) {
        return;
    }
    t->keepalive_ms = now_ms;
    for (const struct peer *peer = t->peers; peer != NULL; peer = peer->hh.next) {
        /* The peer takes it as proof that both directions work. */
        if (life_speaks(peer) && transport_peer_up(t, peer->node) && takes_keepalive(peer->in[TRANSPORT_URGENT])) {
            keepalive_send(peer->in[TRANSPORT_URGENT]);
        }
    }
}

void keepalive_start(struct transport *t)
{
    t->progress.run = keepalive_progress;
    env_progress_hook_add(t->env, &t->progress);
}

void keepalive_drop(struct link *link)
{
    list_for_each_safe (pos, &link->keepalives) {
        keepalive_free(list_entry(pos, struct keepalive, item));
    }
}
