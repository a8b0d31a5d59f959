/* Finds lanes that are stuck or lossy and peers that come and go, and probes how much a data lane can deliver. */
#include "raft/transport/quality.h"

#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/transport/internal.h"

#define TICKS(ms) ((ms) / TICK_MS)
#define CREDIT_MAX_TICKS 5  /* a longer gap between two pongs says nothing about the data lane */
#define REDIAL_WAIT_MAX 4   /* stalls that pass between two redials */
#define PADDING_BYTES 16384 /* more than the largest MTU */
#define PADDING_MS 40000    /* after the last stall; it outlasts the time in which a node gets no leadership */
#define LOSS_SAMPLE_MS 1000
#define LOSS_WINDOW_MS 10000
#define LOSS_WINDOWS 2 /* in a row */
#define LOSS_PERCENT 5
#define LOSS_LEAST_SEGMENTS 4
#define FLAP_ABSENCES 3
#define FLAP_SERIES_MS 60000                                /* absences with less time between them are one series */
#define FLAP_MS 25000                                       /* after its last absence, a peer still flaps for so long */
#define REFUSED_MS (3 * (uint64_t)TRANSPORT_BACKOFF_MAX_MS) /* a closed port refuses again within this time */
#define ACCEPTED_MS                                                                                                    \
    (TRANSPORT_HELLO_TIMEOUT_MS + REFUSED_MS) /* a handshake that hangs is begun again within this time */

static struct link *data_link(const struct peer *peer)
{
    struct link *link = peer->out[TRANSPORT_DATA];

    return link != NULL && link->state == LINK_UP ? link : NULL;
}

static bool has_report(const struct quality *q)
{
    return q->report_ticks != 0 && q->report_age_ticks < TICKS(TRANSPORT_REPORT_MS);
}

/* The receiver waits for memory, so the link is not to blame. */
static bool is_paused(const struct ping *pong)
{
    return pong->data_paused && !MUTANT(PAUSED_LANE_IS_STUCK);
}

/* A PEER_RAFT frame without a correlation and a payload has no effect. */
static void pad(struct link *link, uint64_t bytes)
{
    static const uint8_t zeros[PADDING_BYTES];

    for (uint64_t queued = 0; queued < bytes; queued += sizeof zeros) {
        if (outbox_frame(&link->outbox, FRAME_REQUEST, CALL_PEER_RAFT, 0, zeros, sizeof zeros) != 0) {
            break;
        }
    }
    link_flush_soon(link);
}

/* ---- stuck lanes ---- */

static void count_stall(struct peer *peer, const char *lane)
{
    struct quality *q = &peer->quality;

    if (q->stalls == 0) {
        log_event(peer->t->env->logger, LOG_WARN, "peer_link_stuck", "node=%u lane=%s address=%s", peer->node, lane,
                  peer->address);
    }
    q->stalls++;
    q->calm_ticks = 0;
    peer->t->padding_ticks = TICKS(PADDING_MS);
}

/* A new connection helps if a firewall has forgotten the old one. If it does not help, the next redials wait longer,
 * because each one interrupts the calls to this peer. */
static void data_lane_stalls(struct peer *peer)
{
    struct quality *q = &peer->quality;

    count_stall(peer, "data");
    if (q->redial_in > 0) {
        q->redial_in--;
    } else if (!MUTANT(STUCK_LANE_KEPT)) {
        q->redials = MIN(q->redials + 1, REDIAL_WAIT_MAX);
        q->redial_in = q->redials;
        link_close(peer->out[TRANSPORT_DATA], "it delivers nothing, although pings are answered", ERR_TIMEOUT);
    }
}

/* Bytes count, not frames, so that a large batch on a slow link is never cut off. A handshake can be stuck too, because
 * certificates fill packets. */
static void watch_data_lane(struct peer *peer, const struct ping *pong, uint32_t ticks)
{
    struct quality *q = &peer->quality;
    struct link *link = data_link(peer);
    bool waits = peer->out[TRANSPORT_DATA] != NULL;

    if (link != NULL) {
        waits = pong->data_bytes == link->reported_bytes && pong->data_bytes != link->sent_bytes;
        link->reported_bytes = pong->data_bytes;
        /* Just after a redial, a pong may still tell of the connection before. */
        if (pong->data_bytes > link->delivered_bytes && pong->data_bytes <= link->sent_bytes) {
            q->delivered_bytes += pong->data_bytes - link->delivered_bytes;
            link->delivered_bytes = pong->data_bytes;
        }
    }
    if (!waits || is_paused(pong)) {
        q->waiting_ticks = 0;
        return;
    }
    q->waiting_ticks += ticks;
    if (q->waiting_ticks >= TICKS(TRANSPORT_STUCK_MS)) {
        q->waiting_ticks = 0;
        data_lane_stalls(peer);
    }
}

/* The heartbeats of many groups fill packets too. link_tick() makes this connection again. */
static void watch_urgent_lane(struct peer *peer)
{
    struct quality *q = &peer->quality;

    if (q->was_answered || peer->out[TRANSPORT_URGENT] == NULL || transport_is_stalled(peer->t)) {
        q->unanswered_ticks = 0;
    } else if (q->was_pinged) {
        q->unanswered_ticks++;
    }
    q->was_answered = false;
    q->was_pinged = false;
    if (q->unanswered_ticks >= TICKS(TRANSPORT_STUCK_MS)) {
        q->unanswered_ticks = 0;
        count_stall(peer, "urgent");
    }
}

static void forget_stalls(struct peer *peer)
{
    struct quality *q = &peer->quality;

    if (q->stalls == 0) {
        return;
    }
    q->calm_ticks++;
    if (q->calm_ticks >= TICKS(TRANSPORT_CALM_MS)) {
        log_event(peer->t->env->logger, LOG_INFO, "peer_link_not_stuck", "node=%u stalls=%u", peer->node, q->stalls);
        q->stalls = 0;
        q->redials = 0;
        q->redial_in = 0;
    }
}

/* An idle lane has only small packets. So once one link is stuck, all links of its two nodes get large ones, in both
 * directions. That shows which of the two has the fault, and when it ends. */
static void pad_idle_lane(struct peer *peer)
{
    struct transport *t = peer->t;
    struct link *link = data_link(peer);
    bool is_wanted = t->padding_ticks > 0 || (has_report(&peer->quality) && peer->quality.wants_padding);

    if (is_wanted && link != NULL && link->outbox.flying == NULL && t->ticks >= link->pad_at_ticks &&
        !MUTANT(STUCK_LANE_NOT_PADDED)) {
        link->pad_at_ticks = t->ticks + TICKS(PING_MS);
        pad(link, PADDING_BYTES);
    }
}

/* ---- lost packets ---- */

static void watch_losses(struct peer *peer)
{
    struct quality *q = &peer->quality;
    struct link *link = peer->out[TRANSPORT_URGENT];
    uint64_t ticks = peer->t->ticks;

    if (ticks % TICKS(LOSS_SAMPLE_MS) == 0 && link != NULL && link->stream.socket != NULL) {
        struct env_segments now = env_conn_segments(peer->t->env, link->stream.socket);
        uint32_t lost = now.lost > link->segments.lost ? now.lost - link->segments.lost : 0;
        q->window.sent += now.sent - link->segments.sent;
        q->window.lost += lost;
        q->lost_segments += lost;
        link->segments.sent = now.sent;
        link->segments.lost += lost;
    }
    if (ticks % TICKS(LOSS_WINDOW_MS) == 0) {
        bool is_lossy = q->window.lost >= LOSS_LEAST_SEGMENTS &&
                        (uint64_t)q->window.lost * 100 >= (uint64_t)q->window.sent * LOSS_PERCENT;
        q->lossy_windows = is_lossy ? q->lossy_windows + 1 : 0;
        q->was_lossless = q->window.sent > 0 && q->window.lost * 100 < q->window.sent;
        q->window = (struct env_segments){0};
    }
}

/* ---- absences ---- */

/* A break that is long enough for an election lasts at least half as long again, because TCP doubles its pauses. A
 * loop that is merely late rarely gets there. */
static void watch_absences(struct peer *peer)
{
    struct quality *q = &peer->quality;

    if (peer->life.met && MIN(peer->life.quiet_ms, peer->life.unheard_ms) >= peer->t->silent_ms * 3 / 2) {
        q->absences += q->absences == 0 || q->steady_ticks > 0;
        q->steady_ticks = 0;
    } else if (q->steady_ticks < TICKS(FLAP_SERIES_MS)) {
        q->steady_ticks++;
    } else {
        q->absences = 0;
    }
}

/* A peer that stays away is down. */
static bool flaps(const struct peer *peer)
{
    return peer->quality.absences >= FLAP_ABSENCES && peer->quality.steady_ticks < TICKS(FLAP_MS) && peer->life.met &&
           peer->life.unheard_ms < FLAP_MS;
}

/* A firewall can refuse connections too, but it does not close the old ones as a process does. */
static bool is_stopped(const struct peer *peer)
{
    const struct life *life = &peer->life;

    return !life->met && (life->links == 0 || life->is_sure) && life->refused_ms != 0 &&
           env_now_ms(peer->t->env) - life->refused_ms < REFUSED_MS;
}

static bool has_accepted(const struct peer *peer)
{
    return peer->life.accepted_ms != 0 && env_now_ms(peer->t->env) - peer->life.accepted_ms < ACCEPTED_MS;
}

/* ---- probes ---- */

static void fill_lane(struct peer *peer, struct link *link)
{
    const struct quality *q = &peer->quality;
    uint64_t wanted = MIN(q->probe_bytes_per_s / 2, q->probe_goal_bytes - q->delivered_bytes);
    uint64_t under_way = link->sent_bytes - link->delivered_bytes + link->outbox.filling->bytes;

    if (wanted > under_way) {
        pad(link, wanted - under_way);
    }
}

static void continue_probe(struct peer *peer, const struct ping *pong, uint32_t ticks)
{
    struct quality *q = &peer->quality;
    struct link *link = data_link(peer);

    q->probe_ticks += ticks;
    if (link == NULL || is_paused(pong)) {
        q->probe = TRANSPORT_PROBE_NONE;
    } else if (q->delivered_bytes >= q->probe_goal_bytes) {
        q->probe = TRANSPORT_PROBE_PASSED;
    } else if (q->probe_ticks >= TICKS(TRANSPORT_PROBE_MS)) {
        q->probe = TRANSPORT_PROBE_FAILED;
    } else {
        fill_lane(peer, link);
    }
}

bool transport_probe(struct transport *t, uint32_t node, uint64_t bytes_per_s)
{
    struct peer *peer = peer_find(t, node);

    if (peer == NULL || data_link(peer) == NULL || !has_report(&peer->quality) ||
        peer->quality.probe == TRANSPORT_PROBE_RUNNING) {
        return false;
    }
    struct quality *q = &peer->quality;

    q->probe = TRANSPORT_PROBE_RUNNING;
    q->probe_bytes_per_s = bytes_per_s;
    q->probe_goal_bytes = q->delivered_bytes + bytes_per_s * TRANSPORT_PROBE_MS / 1000;
    q->probe_ticks = 0;
    fill_lane(peer, data_link(peer));
    return true;
}

/* ---- pings and pongs ---- */

void quality_describe(const struct link *link, struct ping *ping)
{
    const struct transport *t = link->t;
    const struct peer *peer = link->peer;

    if (peer == NULL) {
        return;
    }
    const struct link *in = peer->in[TRANSPORT_DATA];

    ping->ticks = t->ticks + 1;
    ping->report = t->report;
    ping->stalls = peer->quality.stalls;
    ping->wants_padding = t->padding_ticks > 0;
    ping->receiver_flaps = flaps(peer);
    ping->data_bytes = in != NULL ? in->read_bytes : 0;
    ping->data_paused = peer->held[TRANSPORT_DATA] != NULL || (in != NULL && in->paused);
}

/* Reports come on all four connections, so that one which works is enough. */
void quality_hear(struct peer *peer, const struct ping *ping)
{
    struct quality *q = &peer->quality;

    if (ping->ticks <= q->report_ticks) {
        return;
    }
    q->report = ping->report;
    q->report_ticks = ping->ticks;
    q->report_age_ticks = 0;
    q->stalls_in = ping->stalls;
    q->wants_padding = ping->wants_padding;
    q->sees_flapping = ping->receiver_flaps;
    if (ping->stalls > 0) {
        peer->t->padding_ticks = TICKS(PADDING_MS);
    }
}

void quality_answered(struct peer *peer, const struct ping *pong)
{
    struct quality *q = &peer->quality;

    q->was_answered = true;
    if (pong->ticks == 0) {
        return; /* a keepalive */
    }
    uint32_t ticks = (uint32_t)MIN(pong->ticks - q->pong_ticks, q->credit_ticks); /* in which both nodes ran */

    q->credit_ticks -= ticks;
    q->pong_ticks = pong->ticks;
    watch_data_lane(peer, pong, ticks);
    if (q->probe == TRANSPORT_PROBE_RUNNING) {
        continue_probe(peer, pong, ticks);
    }
}

void quality_tick(struct peer *peer)
{
    struct quality *q = &peer->quality;

    q->credit_ticks = MIN(q->credit_ticks + 1, CREDIT_MAX_TICKS);
    if (has_report(q)) {
        q->report_age_ticks++;
    } else {
        q->report_ticks = 0; /* the peer's next start counts from 1 again */
        q->probe = TRANSPORT_PROBE_NONE;
    }
    if (q->probe == TRANSPORT_PROBE_RUNNING && data_link(peer) == NULL) {
        q->probe = TRANSPORT_PROBE_NONE;
    }
    watch_urgent_lane(peer);
    forget_stalls(peer);
    pad_idle_lane(peer);
    watch_losses(peer);
    watch_absences(peer);
}

/* ---- for the owner ---- */

void transport_set_report(struct transport *t, const struct transport_report *report)
{
    t->report = *report;
}

const struct transport_report *quality_report(const struct peer *peer)
{
    return has_report(&peer->quality) ? &peer->quality.report : NULL;
}

const struct transport_report *transport_peer_report(const struct transport *t, uint32_t node)
{
    const struct peer *peer = peer_find(t, node);

    return peer != NULL ? quality_report(peer) : NULL;
}

struct transport_quality transport_peer_quality(const struct transport *t, uint32_t node)
{
    const struct peer *peer = peer_find(t, node);

    if (peer == NULL) {
        return (struct transport_quality){0};
    }
    const struct quality *q = &peer->quality;
    uint64_t steady_ms = q->absences > 0 ? (uint64_t)q->steady_ticks * TICK_MS : UINT64_MAX;

    return (struct transport_quality){.is_heard = peer->life.met && !life_is_silent(peer),
                                      .is_lossy = q->lossy_windows >= LOSS_WINDOWS,
                                      .is_lossless = q->was_lossless,
                                      .is_stopped = is_stopped(peer),
                                      .has_accepted = has_accepted(peer),
                                      .flaps = flaps(peer),
                                      .sees_flapping = has_report(q) && q->sees_flapping,
                                      .last_condition = q->report.condition,
                                      .steady_ms = steady_ms,
                                      .stalls_out = q->stalls,
                                      .stalls_in = has_report(q) ? q->stalls_in : 0,
                                      .delivered_bytes = q->delivered_bytes,
                                      .lost_segments = q->lost_segments,
                                      .round_trip_ns = q->round_trip_ns,
                                      .probe = q->probe};
}
