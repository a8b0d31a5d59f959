/* Finds out whether this node's links are too narrow for its load, while those of the other nodes are not (I5, I17).
 *
 * Late commits alone prove nothing: the disks may be slow, or all nodes overloaded. So the node first probes whether
 * its two busiest lanes can carry twice what it delivers. If neither can, it asks those two peers to probe the link
 * between them, at twice that rate again. Its own links are to blame only if they succeed, and its lanes then fail
 * once more. Otherwise a congestion that all had shared may just have ended.
 *
 * Recovery needs no comparison, so one lane is enough for it. */
#include <inttypes.h>
#include <sys/param.h>

#include "node/cluster/cluster_internal.h"
#include "proto/base/cursor.h"
#include "proto/base/mutant.h"
#include "raft/transport/quality.h"

#define LATE_MS 1500  /* commits or pongs are late for so long before a test begins, ... */
#define CALM_MS 15000 /* ... without a gap as long as this */
#define LATE_PONG_NS (UINT64_C(500) * 1000000)
#define WIDE_BYTES_PER_S (UINT64_C(16) << 20) /* a node that delivers this much is not tested */
#define LEAST_BYTES_PER_S (UINT64_C(256) << 10)
#define PAUSE_MS 10000        /* between two tests, because probes add load; ... */
#define PAUSE_SHARED_MS 60000 /* ... if the peers' link was no better; ... */
#define PAUSE_SHORT_MS 2000   /* ... if there was no result, or a narrow link has passed */
#define PASSES_TO_RETURN 3
#define QUESTION_SIZE 12

static void end_test(struct narrow *n, uint32_t pause_ms)
{
    n->step = NARROW_WATCHING;
    n->pause_ticks = CLUSTER_TICKS(pause_ms);
    n->late_ticks = 0;
}

static uint32_t lanes_needed(const struct narrow *n)
{
    return n->is_narrow ? 1 : NARROW_LANES;
}

/* The chosen lanes share @bytes_per_s. */
static void probe_lanes(struct cluster *c, enum narrow_step step, uint64_t bytes_per_s)
{
    struct narrow *n = &c->condition.narrow;
    uint32_t lanes = (n->peers[0] != 0) + (n->peers[1] != 0);

    for (size_t i = 0; i < NARROW_LANES && lanes >= lanes_needed(n); i++) {
        if (n->peers[i] != 0 && !transport_probe(c->transport, n->peers[i], bytes_per_s / lanes)) {
            n->peers[i] = 0;
            lanes--;
        }
    }
    n->step = step;
    if (lanes < lanes_needed(n)) {
        end_test(n, PAUSE_SHORT_MS);
    }
}

/* ---- the comparison ---- */

static void compare_done(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    struct cluster *c = container_of(ask, struct cluster, condition.narrow.ask);
    struct narrow *n = &c->condition.narrow;
    enum transport_probe result = error == 0 && size == 1 ? bytes[0] : TRANSPORT_PROBE_NONE;
    bool peers_passed = result == TRANSPORT_PROBE_PASSED || MUTANT(NARROW_WITHOUT_COMPARISON);

    log_event(c->env->logger, LOG_WARN, "links_probed",
              "node=%u failed_bytes_per_s=%" PRIu64 " peers=%u,%u peers_passed=%d", c->node, n->bytes_per_s,
              n->peers[0], n->peers[1], peers_passed);
    if (peers_passed) {
        probe_lanes(c, NARROW_CONFIRMING, n->bytes_per_s);
    } else {
        end_test(n, result == TRANSPORT_PROBE_FAILED ? PAUSE_SHARED_MS : PAUSE_MS);
    }
}

static void compare(struct cluster *c)
{
    struct narrow *n = &c->condition.narrow;
    uint8_t question[QUESTION_SIZE];
    struct writer w;

    writer_init(&w, question, sizeof question);
    writer_u32(&w, n->peers[1]);
    writer_u64(&w, 2 * n->bytes_per_s);
    n->step = NARROW_COMPARING;
    n->ask = (struct cluster_ask){.node = n->peers[0], .subject = CLUSTER_ASK_PROBE, .done = compare_done};
    cluster_ask(c, &n->ask, question, sizeof question);
}

static void serve_probe(void *data, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    struct cluster *c = data;
    struct narrow *n = &c->condition.narrow;
    struct cursor question;

    cursor_init(&question, bytes, size);
    uint32_t target = cursor_u32(&question);
    uint64_t bytes_per_s = cursor_u64(&question);

    if (cursor_failed(&question) || bytes_per_s > 4 * WIDE_BYTES_PER_S || n->served.asker != 0 ||
        n->step != NARROW_WATCHING || !transport_probe(c->transport, target, bytes_per_s)) {
        cluster_answer(c, node, id, &(uint8_t){TRANSPORT_PROBE_NONE}, 1);
        return;
    }
    n->served.asker = node;
    n->served.id = id;
    n->served.target = target;
}

static void answer_probe(struct cluster *c)
{
    struct narrow *n = &c->condition.narrow;
    uint8_t result = transport_peer_quality(c->transport, n->served.target).probe;

    if (result != TRANSPORT_PROBE_RUNNING) {
        cluster_answer(c, n->served.asker, n->served.id, &result, 1);
        n->served.asker = 0;
    }
}

/* ---- this node's own lanes ---- */

/* Chooses the peers that have got the most since the last call, of those that can take part. Returns what all have got.
 */
static uint64_t choose_peers(struct cluster *c, bool with_degraded)
{
    struct narrow *n = &c->condition.narrow;
    uint64_t most[NARROW_LANES] = {0};
    uint64_t total = 0;

    n->peers[0] = 0;
    n->peers[1] = 0;
    for (struct cluster_peer *p = c->peers; p != NULL; p = p->hh.next) {
        const struct transport_report *report = transport_peer_report(c->transport, p->node);
        uint64_t delivered_bytes = transport_peer_quality(c->transport, p->node).delivered_bytes;
        uint64_t bytes = delivered_bytes - p->delivered_bytes;
        size_t least = n->peers[0] == 0 || (n->peers[1] != 0 && most[0] < most[1]) ? 0 : 1;
        p->delivered_bytes = delivered_bytes;
        total += bytes;
        if (report != NULL && (with_degraded || !report->degraded) && cluster_node_alive(c, p->node) &&
            bytes >= most[least]) {
            most[least] = bytes;
            n->peers[least] = p->node;
        }
    }
    return total;
}

static void count_pass(struct narrow *n)
{
    n->passes++;
    n->is_narrow = n->is_narrow && n->passes < PASSES_TO_RETURN;
}

/* A degraded peer is better than none, or two narrow nodes would wait for each other. Without any peer to probe, as
 * after the others were removed, the fault no longer shows. */
static void probe_for_recovery(struct cluster *c)
{
    struct narrow *n = &c->condition.narrow;

    (void)choose_peers(c, false);
    if (n->peers[0] == 0) {
        (void)choose_peers(c, true);
    }
    if (n->peers[0] == 0) {
        count_pass(n);
        end_test(n, PAUSE_MS);
        return;
    }
    /* The higher rate keeps a link near the limit from coming and going. */
    probe_lanes(c, NARROW_PROBING, n->bytes_per_s + n->bytes_per_s / 2);
}

/* A confirming probe that was given up counts as failed, because a very narrow lane also gets redialled. */
static void judge_lanes(struct cluster *c)
{
    struct narrow *n = &c->condition.narrow;
    enum transport_probe first = transport_peer_quality(c->transport, n->peers[0]).probe;
    enum transport_probe second = transport_peer_quality(c->transport, n->peers[1]).probe;
    uint32_t failed = (first == TRANSPORT_PROBE_FAILED) + (second == TRANSPORT_PROBE_FAILED);

    if (first == TRANSPORT_PROBE_RUNNING || second == TRANSPORT_PROBE_RUNNING) {
        return;
    }
    if (first == TRANSPORT_PROBE_PASSED || second == TRANSPORT_PROBE_PASSED) {
        count_pass(n);
        end_test(n, n->is_narrow ? PAUSE_SHORT_MS : PAUSE_MS);
    } else if (n->step == NARROW_PROBING && failed < lanes_needed(n)) {
        end_test(n, PAUSE_SHORT_MS);
    } else if (n->is_narrow || n->step == NARROW_CONFIRMING) {
        n->is_narrow = true;
        n->passes = 0;
        end_test(n, PAUSE_MS);
    } else {
        compare(c);
    }
}

/* If a narrow link has a deep queue, heartbeats wait in it too. Then the node is deposed before its commits are late
 * for long, gets its leaderships back some seconds later, and so on. */
static bool are_pongs_late(const struct cluster *c)
{
    uint32_t heard = 0;
    uint32_t late = 0;

    for (const struct cluster_peer *p = c->peers; p != NULL; p = p->hh.next) {
        struct transport_quality q = transport_peer_quality(c->transport, p->node);
        heard += q.is_heard;
        late += q.is_heard && q.round_trip_ns >= LATE_PONG_NS;
    }
    return late >= NARROW_LANES && 2 * late > heard;
}

static void watch_delays(struct cluster *c, bool commits_late)
{
    struct narrow *n = &c->condition.narrow;
    uint64_t now_ms = env_now_ms(c->env);

    if (!commits_late && !are_pongs_late(c)) {
        n->calm_ticks++;
        n->late_ticks = n->calm_ticks < CLUSTER_TICKS(CALM_MS) ? n->late_ticks : 0;
        return;
    }
    n->calm_ticks = 0;
    n->late_ticks++;
    if (n->late_ticks == 1) {
        n->late_ms = now_ms;
        (void)choose_peers(c, false);
    } else if (n->late_ticks > CLUSTER_TICKS(LATE_MS)) {
        uint64_t bytes_per_s = choose_peers(c, false) * 1000 / MAX(now_ms - n->late_ms, 1);
        if (bytes_per_s >= WIDE_BYTES_PER_S) {
            end_test(n, PAUSE_SHORT_MS);
            return;
        }
        n->bytes_per_s = MAX(2 * bytes_per_s, LEAST_BYTES_PER_S);
        probe_lanes(c, NARROW_PROBING, n->bytes_per_s);
    }
}

uint32_t narrow_tick(struct cluster *c, bool commits_late)
{
    struct narrow *n = &c->condition.narrow;

    if (n->served.asker != 0) {
        answer_probe(c);
    }
    if (n->step == NARROW_PROBING || n->step == NARROW_CONFIRMING) {
        judge_lanes(c);
    } else if (n->pause_ticks > 0) {
        n->pause_ticks--;
    } else if (n->is_narrow) {
        probe_for_recovery(c);
    } else if (n->step == NARROW_WATCHING && n->served.asker == 0 && !MUTANT(NARROW_UNNOTICED)) {
        watch_delays(c, commits_late);
    }
    return n->is_narrow ? NODE_LINKS_NARROW : 0;
}

void narrow_init(struct cluster *c)
{
    cluster_on_ask(c, CLUSTER_ASK_PROBE, serve_probe, c);
}
