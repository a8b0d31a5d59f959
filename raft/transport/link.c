/* One TCP connection, in either direction: reads frames, writes batches, checks time limits, and closes. */
#include "raft/transport/internal.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mutant.h"
#include "raft/env/env_progress.h"

#define HELLO_BUFFER_SIZE FRAME_READ_BUFFER_SIZE_MIN

static void on_alloc(struct env_conn *conn, void *data, uint8_t **base, size_t *len);
static void on_read(struct env_conn *conn, void *data, ssize_t n);

static const struct tls_context *on_tls(void *data)
{
    return ((struct link *)data)->t->tls;
}

static size_t on_missing(void *data)
{
    return frame_reader_missing(&((struct link *)data)->reader);
}

static const struct stream_ops link_ops = {
    .io = {.alloc = on_alloc, .read = on_read}, .context = on_tls, .missing = on_missing};

bool transport_is_stalled(const struct transport *t)
{
    return t->still || (t->io_stalled && !MUTANT(PINGS_WHILE_IO_STALLED));
}

struct link *link_new(struct transport *t, struct env_conn *conn, bool outgoing, uint8_t lane, struct peer *peer)
{
    static const struct frame_limits limits = {.message_max = HELLO_MESSAGE_MAX, .payload_max = 0};
    struct link *link = calloc(1, sizeof(*link));

    if (link == NULL) {
        return NULL;
    }
    if (outgoing) {
        link->iov_max = lane == TRANSPORT_DATA ? ENV_IOV_MAX : URGENT_IOV_MAX;
        link->iov = malloc(link->iov_max * sizeof(*link->iov));
        if (link->iov == NULL) {
            free(link);
            return NULL;
        }
    }
    link->t = t;
    link->outgoing = outgoing;
    link->tls_demanded = t->tls_mode == TLS_REQUIRED;
    link->lane = lane;
    link->peer = peer;
    link->node = peer != NULL ? peer->node : 0;
    link->state = LINK_HELLO;
    link->opened_ms = env_now_ms(t->env);
    link->heard_ms = link->opened_ms;
    link->said_cluster = t->self.cluster_id;
    outbox_init(&link->outbox, lane == TRANSPORT_DATA ? TRANSPORT_QUEUE_MAX_BYTES : TRANSPORT_URGENT_MAX_BYTES,
                TRANSPORT_FRAME_MAX_BYTES);
    frame_reader_init(&link->reader, t->pool, &limits, HELLO_BUFFER_SIZE);
    list_init(&link->flush_link);
    list_init(&link->keepalives);
    list_push_back(&t->links, &link->link);
    if (outgoing) {
        stream_connect(&link->stream, &t->streams, conn, secure_context(peer), &link_ops, link);
    } else {
        stream_accept(&link->stream, &t->streams, conn, &link_ops, link);
    }
    return link;
}

void link_free(struct link *link)
{
    list_remove(&link->link);
    list_remove(&link->flush_link);
    keepalive_drop(link);
    stream_free(&link->stream);
    frame_reader_close(&link->reader);
    outbox_close(&link->outbox);
    free(link->iov);
    free(link);
}

static void on_closed(void *data)
{
    struct link *link = data;
    struct transport *t = link->t;

    link_free(link);
    transport_link_gone(t);
}

static void log_end(struct link *link, const char *reason, int err)
{
    struct transport *t = link->t;
    bool garbage = err == ERR_MALFORMED || err == ERR_CORRUPT || err == ERR_VERSION || err == ERR_TOO_BIG ||
                   err == ERR_TLS;
    char quoted[ERRMSG_SIZE];

    if (garbage) {
        t->stats.malformed++;
    }
    if (garbage || link->state == LINK_UP) {
        if (!garbage || refusal_fresh(t, link->node, err)) {
            log_event(t->env->logger, garbage ? LOG_WARN : LOG_INFO, "peer_link_closed",
                      "node=%u direction=%s lane=%s peer=%s error=%s reason=%s", link->node,
                      link->outgoing ? "out" : "in", link->lane == TRANSPORT_DATA ? "data" : "urgent",
                      stream_peer(&link->stream), err_name(err), log_quote(quoted, sizeof(quoted), reason));
        }
    }
}

void link_close(struct link *link, const char *reason, int err)
{
    struct transport *t = link->t;
    struct peer *peer = link->peer;
    bool was_up = link->state == LINK_UP && !link->held;

    if (link->state == LINK_CLOSING) {
        return;
    }
    if (!t->closing) {
        log_end(link, reason, err);
    }
    if (!link->outgoing && link->state != LINK_UP && link->node == 0) {
        assert(t->strangers > 0);
        t->strangers--;
    }
    secure_link_ends(link, err);
    link->state = LINK_CLOSING;
    link->peer = NULL;
    list_remove(&link->flush_link);
    stream_close(&link->stream, on_closed, link);
    if (peer == NULL) {
        return;
    }
    if (!link->outgoing) {
        if (peer->in[link->lane] == link) {
            peer->in[link->lane] = NULL;
            peer->in_ended += link->lane == TRANSPORT_URGENT;
        }
        if (peer->held[link->lane] == link) {
            peer->held[link->lane] = NULL;
        }
        if (was_up) {
            life_link_ended(peer);
        }
        return;
    }
    assert(peer->out[link->lane] == link);
    peer->out[link->lane] = NULL;
    /* The data lane is opened after the urgent one, and closed together with it. */
    if (link->lane == TRANSPORT_URGENT && peer->out[TRANSPORT_DATA] != NULL) {
        link_close(peer->out[TRANSPORT_DATA], reason, ERR_CLOSED);
    }
    if (peer->dialled && (link->lane == TRANSPORT_URGENT || peer->out[TRANSPORT_URGENT] != NULL)) {
        dial_later(&peer->dials[link->lane]);
    }
    if (was_up) {
        life_link_ended(peer);
    }
    peer_changed(peer);
}

/* ---- reading ---- */

/* Groups still hold too much of the received data. Only entries wait for memory; urgent messages never do. */
static bool link_has_room(struct link *link)
{
    struct transport *t = link->t;

    if (link->outgoing || link->lane != TRANSPORT_DATA || link->state != LINK_UP || link->trickle) {
        return true;
    }
    return buf_pool_bytes_out(t->pool) <= t->receive_max_bytes;
}

static void link_pause(struct link *link)
{
    struct transport *t = link->t;

    link->paused = true;
    if (t->paused_at_ms == 0) {
        t->paused_at_ms = env_now_ms(t->env);
    }
    if (!timer_active(&t->pause)) {
        env_timer_start(t->env, &t->pause, PAUSE_CHECK_MS);
    }
}

void link_resume(struct link *link)
{
    link->paused = false;
    stream_resume(&link->stream);
}

static void on_alloc(struct env_conn *conn, void *data, uint8_t **base, size_t *len)
{
    struct link *link = data;

    (void)conn;
    if (link->held) {
        *len = 0;
        return;
    }
    if (!link_has_room(link) || frame_reader_alloc(&link->reader, base, len) != 0) {
        *len = 0;
        link_pause(link);
    }
}

/* An empty RAFT frame with a correlation is a ping. If it tells the peer's time, the answer tells ours. */
static void answer_ping(struct link *link, const struct frame *frame)
{
    struct frame_header h = {.kind = FRAME_RESPONSE,
                             .call = CALL_PEER_RAFT,
                             .call_version = 1,
                             .correlation = frame->header.correlation};
    uint8_t message[PING_MESSAGE_MAX];
    struct ping ping = {0};

    if (ping_decode(frame->message, frame->header.message_length, &ping) == 0 && ping.progress.n > 0) {
        handshake_progress(link, &ping.progress);
        if (link->state != LINK_UP) {
            return;
        }
    }
    if (link->peer != NULL) {
        quality_hear(link->peer, &ping);
    }
    if (link->lane == TRANSPORT_URGENT && link->peer != NULL) {
        life_heard(link->peer);
        link->peer->quality.was_pinged = true;
    }
    if (link->lane == TRANSPORT_URGENT && transport_is_stalled(link->t)) {
        return;
    }
    if (frame->header.message_length > 0) {
        ping = (struct ping){.wall_ms = env_wall_ms(link->t->env)};
        quality_describe(link, &ping);
        h.message_length = (uint32_t)ping_encode(&ping, message);
    }
    if (!link->say_busy) {
        link->pongs = h.correlation;
    }
    link_say(link, &h, message);
}

static int deliver_raft(struct link *link, const struct frame *frame)
{
    struct transport *t = link->t;
    struct peer_message m;
    struct cursor c;
    int rv;

    cursor_init(&c, frame->payload, frame->header.payload_length);
    while (cursor_left(&c) > 0 && link->state == LINK_UP) {
        rv = peer_frame_next(&c, frame->buf, &m, t->entries);
        if (rv != 0) {
            return rv;
        }
        t->stats.messages_in++;
        t->ops->message(t->data, link->node, m.group, m.header, m.size, t->entries, m.n);
        for (uint32_t i = 0; i < m.n; i++) {
            entry_release(t->entries[i]);
        }
        env_progress(t->env);
    }
    return 0;
}

static void deliver(struct link *link, const struct frame *frame)
{
    const struct frame_header *h = &frame->header;
    struct transport *t = link->t;
    int rv = call_check(h->call, h->call_version);

    t->stats.frames_in++;
    if (rv == 0 && (h->kind != FRAME_REQUEST || !call_is_peer(h->call) || h->call == CALL_PEER_HELLO)) {
        rv = ERR_MALFORMED;
    }
    if (rv != 0) {
        link_close(link, "a call that has no place here", rv == ERR_UNKNOWN_CALL ? ERR_MALFORMED : rv);
        return;
    }
    if (h->call != CALL_PEER_RAFT) {
        if (h->payload_length > 0) {
            link_close(link, "a control message with a payload", ERR_MALFORMED);
            return;
        }
        t->ops->control(t->data, link->node, h->call, frame->message, h->message_length);
        return;
    }
    if (h->correlation != 0) {
        answer_ping(link, frame);
    }
    rv = deliver_raft(link, frame);
    if (rv != 0) {
        link_close(link, "a frame of Raft messages that cannot be read", rv);
    }
}

static void hear_pong(struct link *link, const struct frame *frame)
{
    const struct frame_header *h = &frame->header;
    bool is_keepalive = link->lane == TRANSPORT_URGENT && h->correlation == link->pongs;
    struct ping pong = {0};
    uint64_t asked_ms = 0;

    if (h->message_length > 0 && ping_decode(frame->message, h->message_length, &pong) != 0) {
        link_close(link, "an answer to a ping that cannot be read", ERR_MALFORMED);
        return;
    }
    link->pongs = h->correlation;
    if (link->peer == NULL) {
        return;
    }
    if (is_keepalive) {
        life_heard(link->peer);
    } else if (link->pings - link->pongs < PINGS_KEPT) {
        uint64_t asked_ns = link->pings_ns[link->pongs % PINGS_KEPT];
        uint64_t took_ns = env_now_ns(link->t->env) - asked_ns;
        asked_ms = asked_ns / 1000000;
        latency_add(&link->t->stats.round_trip, took_ns);
        if (link->lane == TRANSPORT_URGENT) {
            link->peer->quality.round_trip_ns = took_ns;
        }
        peer_clock(link->peer, pong.wall_ms, asked_ms);
    }
    life_answered(link->peer, asked_ms);
    quality_hear(link->peer, &pong);
    if (link->lane == TRANSPORT_URGENT) {
        quality_answered(link->peer, &pong);
    }
}

/* An outgoing link receives only pongs, and maybe a late refusal. */
static void hear_answer(struct link *link, const struct frame *frame)
{
    const struct frame_header *h = &frame->header;

    if (h->kind == FRAME_RESPONSE && h->call == CALL_PEER_RAFT) {
        hear_pong(link, frame);
        return;
    }
    if (h->kind == FRAME_RESPONSE && h->call == CALL_PEER_HELLO) {
        handshake_frame(link, frame);
        return;
    }
    link_close(link, "an answer that was not asked for", ERR_MALFORMED);
}

static void take_frame(struct link *link, const struct frame *frame)
{
    if (link->state == LINK_HELLO) {
        handshake_frame(link, frame);
    } else if (link->outgoing) {
        hear_answer(link, frame);
    } else if (frame->header.kind == FRAME_RESPONSE && frame->header.call == CALL_PEER_HELLO) {
        handshake_frame(link, frame); /* the peer refuses our hello */
    } else {
        deliver(link, frame);
    }
}

static void take_frames(struct link *link)
{
    struct frame frame;

    while ((link->state == LINK_HELLO || link->state == LINK_UP) && !link->held &&
           frame_reader_next(&link->reader, &frame)) {
        take_frame(link, &frame);
        buf_release(frame.buf);
    }
    if (link->state != LINK_CLOSING && frame_reader_error(&link->reader) != 0) {
        link_close(link, "not a frame of ours", frame_reader_error(&link->reader));
    }
}

void link_release(struct link *link)
{
    link->held = false;
    take_frames(link);
    if (link->state == LINK_UP) {
        link_resume(link);
    }
}

static void on_read(struct env_conn *conn, void *data, ssize_t n)
{
    struct link *link = data;
    struct transport *t = link->t;

    (void)conn;
    if (link->state == LINK_CLOSING) {
        return;
    }
    if (n == -ERR_TLS) {
        link_close(link, link->stream.why, ERR_TLS);
        return;
    }
    if (n <= 0) {
        bool cut = frame_reader_partial(&link->reader);
        if (n == 0 && link->peer != NULL && link->state == LINK_UP && !link->held) {
            life_closed(link->peer);
        }
        link_close(link, n < 0 ? "the connection broke" : cut ? "closed in the middle of a frame" : "closed by the peer",
                   n < 0 ? (int)-n : ERR_CLOSED);
        return;
    }
    link->trickle = false;
    link->heard_ms = env_now_ms(t->env);
    link->heard_bytes += (uint64_t)n;
    link->read_bytes += (uint64_t)n;
    if (link->peer != NULL && !link->held) {
        link->peer->heard_ms = link->heard_ms;
    }
    t->stats.bytes_in += (uint64_t)n;
    frame_reader_commit(&link->reader, (size_t)n);
    take_frames(link);
}

/* ---- writing ---- */

static void count_sent(struct link *link, uint64_t bytes)
{
    link->t->stats.bytes_out += bytes;
    link->sent_bytes += bytes;
    if (link->peer != NULL) {
        link->peer->sent_bytes += bytes;
    }
}

static void on_said(struct env_write *write, int status)
{
    struct link *link = container_of(write, struct link, say);

    link->say_busy = false;
    if (link->state == LINK_REFUSED) {
        link_close(link, "refused", ERR_REFUSED);
    } else if (status != 0) {
        link_close(link, "cannot write", status);
    }
}

void link_say(struct link *link, const struct frame_header *h, const uint8_t *message)
{
    struct frame_header header = *h;
    struct iovec iov;

    assert(header.message_length <= HELLO_MESSAGE_MAX && header.payload_length == 0);
    if (link->say_busy || link->state == LINK_CLOSING) {
        return;
    }
    frame_encode_header(&header, link->say_bytes);
    if (header.message_length > 0) {
        memcpy(link->say_bytes + FRAME_HEADER_SIZE, message, header.message_length);
    }
    iov.iov_base = link->say_bytes;
    iov.iov_len = FRAME_HEADER_SIZE + header.message_length;
    link->say_busy = true;
    link->say.done = on_said;
    count_sent(link, iov.iov_len);
    stream_write(&link->stream, &link->say, &iov, 1);
}

static void on_written(struct env_write *write, int status);

void link_flush(struct link *link)
{
    struct transport *t = link->t;
    bool fresh = link->outbox.flying == NULL;
    size_t n = outbox_take(&link->outbox, link->iov, link->iov_max);

    if (n == 0) {
        return;
    }
    if (fresh) {
        t->stats.frames_out += link->outbox.flying->frames;
        t->stats.messages_out += link->outbox.flying->messages;
        count_sent(link, link->outbox.flying->bytes);
    }
    link->write.done = on_written;
    stream_write(&link->stream, &link->write, link->iov, n);
}

static void on_written(struct env_write *write, int status)
{
    struct link *link = container_of(write, struct link, write);

    if (link->state == LINK_CLOSING) {
        return;
    }
    if (status != 0) {
        link_close(link, "cannot write", status);
        return;
    }
    if (!outbox_written(&link->outbox)) {
        link_flush(link); /* the batch has more pieces than fit in one call */
        return;
    }
    if (outbox_ready(&link->outbox)) {
        link_flush_soon(link);
    }
}

void link_flush_soon(struct link *link)
{
    if (list_empty(&link->flush_link)) {
        list_push_back(&link->t->flush, &link->flush_link);
        env_wake(link->t->env);
    }
}

/* ---- time limits ---- */

void link_ping(struct link *link, uint64_t now_ms)
{
    struct transport *t = link->t;
    struct ping ping = {.wall_ms = env_wall_ms(t->env)};
    uint8_t message[PING_MESSAGE_MAX];
    size_t size;

    if (link->lane == TRANSPORT_DATA ? now_ms - link->ping_ms < PING_MS : transport_is_stalled(t)) {
        return;
    }
    /* On one lane only, so that the peer gets the values in order. */
    if (link->lane == TRANSPORT_URGENT && t->self.recovered.n > 0 && t->vetting_ticks == 0) {
        t->ops->progress(t->data, &ping.progress);
    }
    quality_describe(link, &ping);
    size = ping_encode(&ping, message);
    link->ping_ms = now_ms;
    if (outbox_frame(&link->outbox, FRAME_REQUEST, CALL_PEER_RAFT, link->pings + 1, message, size) != 0) {
        return; /* full: other data proves that the link is alive, or the last ping has no answer yet */
    }
    link->pings++;
    link->pings_ns[link->pings % PINGS_KEPT] = env_now_ns(link->t->env);
    link_flush_soon(link);
}

void link_tick(struct link *link, uint64_t now_ms)
{
    if (link->state == LINK_CLOSING) {
        return;
    }
    if (link->state != LINK_UP) {
        if (now_ms - link->opened_ms > TRANSPORT_HELLO_TIMEOUT_MS) {
            link_close(link, "no hello in time", ERR_TIMEOUT);
        }
        return;
    }
    if (secure_outdated(link, now_ms)) {
        link_close(link, "it is made again, to fit peers.tls", ERR_CLOSED);
        return;
    }
    /* Pings must share a thread with the votes and hand-overs that they vouch for, so the urgent lane stays. */
    if (!link->held && (link->lane == TRANSPORT_DATA || MUTANT(URGENT_LANE_MOVES))) {
        io_threads_allow(link->t->io, &link->stream, true);
    }
    if (link->heard_bytes < QUIET_BYTES) {
        frame_reader_trim(&link->reader);
    }
    link->heard_bytes = 0;
    if (!link->outgoing) {
        if (!link->paused && now_ms - link->heard_ms > SILENT_MAX_MS) {
            link_close(link, "silent for too long", ERR_TIMEOUT);
        }
        return;
    }
    outbox_trim(&link->outbox);
    /* A data lane may wait for the peer's memory without a limit: the urgent lane shows whether the peer is alive. */
    if (link->lane == TRANSPORT_URGENT && link->pings != link->pongs && now_ms - link->heard_ms > PONG_MAX_MS) {
        link_close(link, "no answer to pings: half-open", ERR_TIMEOUT);
        return;
    }
    link_ping(link, now_ms);
}
