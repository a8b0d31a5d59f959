#include "tests/sim/fleet/fleet_io.h"

#include <sys/param.h>

#include "node/cluster/cluster_internal.h"
#include "node/conn/conn_internal.h"
#include "node/kafka/kafka_internal.h"
#include "node/service/service_thread.h"
#include "proto/kafka/messages/produce.h"
#include "raft/stream/proxy.h"
#include "raft/transport/internal.h"
#include "tests/sim/fleet/fleet_internal.h"

#define MOVE_PPM 5000     /* per turn: a stream moves, whatever it has carried, and maybe one moves back */
#define STRIKE_PPM 20000  /* per turn in which a stream is moving or has a loan out: it is closed, or the node dies */
#define HASTEN_PPM 200000 /* per turn: a Kafka connection moves, and its node does not count as quiet */
#define RETURN_PPM 20000  /* per turn of its thread: a delegated connection must go back to the hub */
#define DELEGATE_CLOSE_PPM 2000 /* per turn of the hub or its thread */
#define HUB_FAULT_PPM 1000 /* per turn of the hub and delegated connection: the hub stalls, or the node is fenced */
#define DELEGATE_AFTER_MAX 3
#define MOVE_ERROR_PPM 20000 /* detaching or adopting fails */
#define STALL_MEAN_NS (2 * SIM_S)
#define STALL_MAX_NS (3 * SIM_S)
#define CRASH_WITHIN_NS (50 * SIM_US)
#define MANY_NODES 48        /* with more, walking all links in each turn would take most of the run, ... */
#define MANY_NODES_TURNS 100 /* ... so they are checked once in this many turns */

/* These draw nothing from the fleet's generator, so seeds without I/O threads are not affected. */
static bool has_threads(const struct fleet *c)
{
    struct sim_rng rng;

    sim_rng_init(&rng, c->params->seed ^ 0x10a7);
    return (c->params->faults != NULL && cluster_may(c, "io")) || sim_rng_below(&rng, 2) == 0;
}

struct io_threads_params fleet_io_draw(struct fleet_node *n)
{
    static const uint64_t thresholds[] = {0, 1U << 10, 16U << 10, 16U << 20};
    static const uint64_t budgets[] = {0, 128U << 10, 16U << 20};
    struct sim_rng *rng = &n->io.rng;
    struct io_threads_params params = {0};

    n->io = (struct fleet_io){0};
    sim_rng_init(rng, n->cluster->params->seed ^ ((uint64_t)n->i << 32) ^ (sim_node_incarnation(n->machine) << 40));
    n->cluster->workload.io_threads = has_threads(n->cluster);
    if (has_threads(n->cluster)) {
        params.count = (uint32_t)sim_rng_range(rng, 0, FLEET_IO_THREADS_MAX);
        params.threshold_bytes_per_s = thresholds[sim_rng_below(rng, sizeof thresholds / sizeof thresholds[0])];
        params.buffers_max_bytes = budgets[sim_rng_below(rng, sizeof budgets / sizeof budgets[0])];
        params.loan_min_bytes = 1 + sim_rng_skewed(rng, 1024); /* the simulated clients send small frames */
    }
    return params;
}

/* ---- faults ---- */

static bool faults_strike(const struct fleet *c)
{
    return c->io_faults && !c->healed;
}

static struct io_threads *threads_of(const struct fleet_node *n)
{
    return n->node != NULL && !n->stopping ? node_conns(n->node)->params.io : NULL;
}

static void stall_some(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    struct fleet_node *n = &c->nodes[sim_rng_below(&c->io_rng, c->n)];
    struct io_threads *io = threads_of(n);
    uint64_t now_ns = sim_world_now(world);

    if (c->healed) {
        return;
    }
    c->io_faults = true;
    if (io != NULL) {
        uint32_t i = (uint32_t)sim_rng_below(&c->io_rng, io->count);
        uint64_t ns = sim_rng_range(&c->io_rng, 1, sim_rng_below(&c->io_rng, 2) == 0 ? STALL_MAX_NS : 20 * SIM_MS);
        if (n->io.stalls[i].until_ns <= now_ns) {
            oracle_trace(c->oracle, "cluster: I/O thread %u of n%u stalls for %llu ms", i, n->i + 1, ns / SIM_MS);
            oracle_counts(c->oracle)->io_stalls++;
            n->io.stalls[i] = (struct fleet_io_stall){.until_ns = now_ns + ns};
            sim_loop_stall(io->threads[i].env, ns);
        }
    }
    sim_world_at(world, now_ns + sim_rng_range(&c->io_rng, 1, 2 * STALL_MEAN_NS), stall_some, c);
}

void fleet_io_faults_start(struct fleet *c, uint64_t begin_ns)
{
    sim_rng_init(&c->io_rng, c->params->seed ^ 0x57a11);
    if (has_threads(c) && (c->params->faults != NULL ? cluster_may(c, "io") : sim_rng_below(&c->io_rng, 2) == 0)) {
        sim_world_at(c->world, begin_ns, stall_some, c);
    }
}

static void crash(struct sim_world *world, void *data)
{
    struct fleet_node *n = data;

    if (threads_of(n) != NULL && faults_strike(n->cluster)) {
        oracle_trace(n->cluster->oracle, "cluster: n%u is killed during a move or a loan", n->i + 1);
        oracle_counts(n->cluster->oracle)->io_crashes++;
        sim_node_kill(n->machine, SIM_END_KILL);
    }
}

static bool has_loan(const struct stream *s)
{
    return s->proxy != NULL && s->proxy->state == PROXY_READING && s->proxy->read.loan != NULL;
}

/* Moves and loans last microseconds, so other faults would hardly ever meet them. True: close the stream now. */
static bool strike(struct fleet_node *n, const struct stream *s)
{
    struct fleet *c = n->cluster;
    bool moving = s->proxy != NULL && (s->proxy->inner.socket == NULL || s->proxy->recalling);

    if (!faults_strike(c) || s->closing || !(moving || has_loan(s)) || !sim_rng_chance(&n->io.rng, STRIKE_PPM)) {
        return false;
    }
    if (sim_rng_below(&n->io.rng, 8) == 0) {
        sim_world_at(c->world, sim_world_now(c->world) + sim_rng_below(&n->io.rng, CRASH_WITHIN_NS), crash, n);
        return false;
    }
    oracle_counts(c->oracle)->io_closes++;
    return true;
}

/* The runs of fleet_bank.h kill nodes themselves, and have no other I/O faults. A scene of fleet_full.c requires that
 * all replicas catch up, so these faults end before it, like the others. */
static bool strikes_delegate(struct fleet_node *n, uint32_t ppm)
{
    struct fleet *c = n->cluster;

    return c->workload.healed_ns == 0 && (c->full == NULL || faults_strike(c)) && sim_rng_chance(&n->io.rng, ppm);
}

static void stall_hub(struct sim_world *world, void *data)
{
    struct fleet_node *n = data;

    if (threads_of(n) != NULL) {
        oracle_trace(n->cluster->oracle, "cluster: the hub of n%u stalls", n->i + 1);
        oracle_counts(n->cluster->oracle)->io_hub_stalls++;
        sim_loop_stall(threads_of(n)->env, sim_rng_range(&n->io.rng, 1, 2ULL * SERVICE_HUB_SILENT_MS) * SIM_MS);
    }
}

/* On the hub, for a connection that is delegated or about to be. True: close it now. */
static bool strike_owner(struct fleet_node *n, const struct conn *conn)
{
    struct fleet *c = n->cluster;
    bool changes_owner = conn->delegate == NULL || !conn->stream.proxy->inner.delegated;

    if (!c->spares_hubs && strikes_delegate(n, HUB_FAULT_PPM)) {
        sim_world_at(c->world, sim_world_now(c->world), stall_hub, n);
    } else if (strikes_delegate(n, HUB_FAULT_PPM)) {
        oracle_counts(c->oracle)->io_fences++;
        node_cluster(n->node)->condition.bits |= NODE_FENCED; /* until its next tick */
    } else if (strikes_delegate(n, changes_owner ? STRIKE_PPM : DELEGATE_CLOSE_PPM)) {
        oracle_counts(c->oracle)->io_closes++;
        return true;
    }
    return false;
}

/* NULL: the list is empty. */
static struct list *draw_stream(struct fleet_node *n, struct list *streams)
{
    struct list *chosen = NULL;
    uint64_t seen = 0;

    list_for_each (pos, streams) {
        chosen = sim_rng_below(&n->io.rng, ++seen) == 0 ? pos : chosen;
    }
    return chosen;
}

static void choose(struct io_threads *io, struct list *move_link)
{
    list_remove(move_link);
    list_push_back(&io->chosen, move_link);
    env_wake(io->env);
}

static void move_one(struct fleet_node *n, struct io_threads *io)
{
    struct list *chosen = draw_stream(n, &io->allowed);
    struct list *recalled = draw_stream(n, &io->moved);

    if (recalled != NULL && sim_rng_below(&n->io.rng, 2) == 0) {
        proxy_recall(list_entry(recalled, struct stream, move_link)->proxy);
    }
    if (chosen != NULL) {
        choose(io, chosen);
    }
}

/* ---- rules ---- */

/* Lent memory begins with the rest of the frame that its owner is receiving, for as long as the thread has it. */
static void check_loan(struct fleet_node *n, const struct stream *s, const struct buf *buf, size_t end, size_t missing)
{
    const struct proxy_read *read = has_loan(s) ? &s->proxy->read : NULL;

    if (read == NULL) {
        return;
    }
    oracle_counts(n->cluster->oracle)->io_loan_turns++;
    if (buf == NULL || read->loan != buf->data + end || missing == 0 || read->min > missing ||
        read->max > buf->capacity - end) {
        oracle_violation(n->cluster->oracle, "node %u: an I/O thread has memory that is not the rest of a frame of %s",
                         n->i + 1, stream_peer(s));
    }
}

static void look_at_links(struct fleet_node *n, struct transport *t)
{
    list_for_each (pos, &t->links) {
        struct link *link = list_entry(pos, struct link, link);
        if (link->stream.proxy != NULL && (link->lane != TRANSPORT_DATA || link->held || link->state == LINK_HELLO)) {
            oracle_violation(n->cluster->oracle, "node %u: an urgent or unconfirmed link of node %u has moved",
                             n->i + 1, link->node);
        }
        check_loan(n, &link->stream, link->reader.buf, link->reader.end, frame_reader_missing(&link->reader));
        if (strike(n, &link->stream)) {
            link_close(link, "a simulated fault", ERR_CLOSED);
        }
    }
}

/* While its delegate has the connection, the hub's side holds nothing and waits for nothing. The simulated environment
 * checks that no other loop uses the socket or the thread's timers. */
static void check_owner(struct fleet_node *n, const struct conn *conn)
{
    if (*conn->requests > 0 || *conn->held || conn->write_busy || !list_empty(&conn->out) ||
        !list_empty(&conn->serve) || !list_empty(&conn->paused) || conn->u.kafka.reader.buf != NULL ||
        conn->stream.proxy->state != PROXY_DELEGATED) {
        oracle_violation(n->cluster->oracle, "node %u: the hub uses the delegated connection of %s", n->i + 1,
                         stream_peer(conn->io));
    }
}

static void check_begun(struct fleet_io_watch *watch, const struct kafka_request *r)
{
    struct fleet_node *n = watch->node;
    struct oracle *oracle = n->cluster->oracle;

    if (n->io.fenced || r->meter.begun_ns / SIM_MS > n->io.hub_turn_ms + SERVICE_HUB_SILENT_MS) {
        oracle_violation(oracle, "node %u: I/O thread %u begins a request, although %s", n->i + 1, watch->thread,
                         n->io.fenced ? "the node is fenced" : "the hub stands still");
    }
    oracle_counts(oracle)->io_requests++;
    oracle_counts(oracle)->io_sessions += r->session->fetch_session_id != 0;
    /* A Produce begins with its transactional id; in the flexible versions, 0 stands for none. */
    oracle_counts(oracle)->io_transactions +=
        r->header.key == KAFKA_API_PRODUCE && r->version >= 9 && !r->answered && r->whole.data[r->whole.position] != 0;
}

static void watch_delegate(struct fleet_io_watch *watch, struct conn *conn)
{
    struct fleet_node *n = watch->node;

    if (!conn->io->delegated) {
        oracle_violation(n->cluster->oracle, "node %u: an I/O thread keeps a connection that it has returned",
                         n->i + 1);
    }
    list_for_each (pos, &conn->u.kafka.session.under_way) {
        const struct kafka_request *r = list_entry(pos, struct kafka_request, link);
        if (r->meter.begun_ns > watch->checked_ns) {
            check_begun(watch, r);
        }
    }
    if (strikes_delegate(n, conn->moving ? STRIKE_PPM : DELEGATE_CLOSE_PPM)) {
        oracle_counts(n->cluster->oracle)->io_closes++;
        conn_close(conn, NULL);
    } else if (!conn->moving && sim_rng_chance(&n->io.rng, RETURN_PPM)) {
        oracle_counts(n->cluster->oracle)->io_returns++;
        conn->moving = true;
        conn_wake(conn);
    }
}

static void on_thread_turn(struct env_hook *hook)
{
    struct fleet_io_watch *watch = container_of(hook, struct fleet_io_watch, hook);
    struct conns *c = threads_of(watch->node) != NULL ? node_conns(watch->node->node)->threads[watch->thread] : NULL;

    if (c == NULL) {
        return;
    }
    list_for_each_safe (pos, &c->open) {
        watch_delegate(watch, list_entry(pos, struct conn, link));
    }
    watch->checked_ns = env_now_ns(c->env);
}

static void on_hub_turn(struct env_hook *hook)
{
    struct fleet_node *n = container_of(hook, struct fleet_node, io.hub_hook);

    if (threads_of(n) != NULL) {
        n->io.hub_turn_ms = env_now_ms(threads_of(n)->env);
        n->io.fenced = service_is_fenced(node_service(n->node), NULL);
    }
}

static void watch_threads(struct fleet_node *n, struct io_threads *io)
{
    node_conns(n->node)->params.delegate_after =
        1 + (fleet_choice(n->cluster, "delegation", DELEGATE_AFTER_MAX) + n->i) % DELEGATE_AFTER_MAX;
    n->io.hub_hook.run = on_hub_turn;
    env_hook_add(io->env, &n->io.hub_hook);
    for (uint32_t i = 0; i < io->count; i++) {
        n->io.watches[i] = (struct fleet_io_watch){.hook.run = on_thread_turn, .node = n, .thread = i};
        env_hook_add(io->threads[i].env, &n->io.watches[i].hook);
    }
}

/* Kafka's clients send little and often reconnect, so their streams would seldom be on a thread long enough. */
static void hasten_delegation(struct fleet_node *n, struct conn *conn)
{
    struct io_threads *io = conn->stream.io;

    conn->brief_stays = MIN(conn->brief_stays, 1);
    if (io == NULL || !sim_rng_chance(&n->io.rng, HASTEN_PPM)) {
        return;
    }
    io->quiet_intervals = 0;
    if (conn->stream.proxy == NULL) {
        choose(io, &conn->stream.move_link);
    }
}

static void look_at_clients(struct fleet_node *n)
{
    list_for_each_safe (pos, &node_conns(n->node)->open) {
        struct conn *conn = list_entry(pos, struct conn, link);
        bool kafka = conn->door == &conn_kafka_door;
        check_loan(n, &conn->stream, kafka ? conn->u.kafka.reader.buf : conn->u.native.reader.buf,
                   kafka ? conn->u.kafka.reader.end : conn->u.native.reader.end, conn->door->missing(conn));
        if (conn->delegate != NULL) {
            check_owner(n, conn);
        }
        if (kafka) {
            hasten_delegation(n, conn);
        }
        if (strike(n, &conn->stream) || ((conn->moving || conn->delegate != NULL) && strike_owner(n, conn))) {
            conn_close(conn, NULL);
        }
    }
}

/* A node that cannot replicate must not look alive. The hub may stall too, so time is counted by its ticks. */
static void check_stall(struct fleet_node *n, const struct transport *t, uint32_t thread)
{
    struct fleet_io_stall *stall = &n->io.stalls[thread];

    if (sim_world_now(n->cluster->world) >= stall->until_ns || t->io->threads[thread].probed_streams == 0) {
        *stall = (struct fleet_io_stall){.until_ns = stall->until_ns};
    } else if (stall->seen_ms == 0) {
        stall->seen_ms = env_now_ms(t->env);
    } else if (stall->probed_ms == 0) {
        stall->probed_ms = t->ticked_ms > stall->seen_ms ? t->ticked_ms : 0;
    } else if (stall->known_ms == 0 && t->ticked_ms > stall->probed_ms + IO_THREAD_STALL_MS) {
        stall->known_ms = env_now_ms(t->env);
        oracle_counts(n->cluster->oracle)->io_stalls_noticed++;
    }
    for (const struct peer *peer = t->peers; peer != NULL && stall->known_ms != 0; peer = peer->hh.next) {
        const struct link *link = peer->out[TRANSPORT_URGENT];
        if (link != NULL && link->pings_ns[link->pings % PINGS_KEPT] / SIM_MS > stall->known_ms) {
            oracle_violation(n->cluster->oracle, "node %u pings node %u, although its I/O thread %u is stalled",
                             n->i + 1, peer->node, thread);
        }
    }
}

void fleet_io_turn(struct fleet_node *n)
{
    struct io_threads *io = threads_of(n);
    struct fleet *c = n->cluster;
    struct transport *t;

    if (io == NULL) {
        return;
    }
    if (n->io.hub_hook.run == NULL) {
        watch_threads(n, io);
    }
    t = cluster_transport(node_cluster(n->node));
    sim_world_knobs(c->world)->net.move_error_ppm = faults_strike(c) ? MOVE_ERROR_PPM : 0;
    oracle_counts(c->oracle)->io_moves += io->moves - n->io.moves;
    n->io.moves = io->moves;
    oracle_counts(c->oracle)->io_delegations += node_conns(n->node)->stats.delegations - n->io.delegations;
    n->io.delegations = node_conns(n->node)->stats.delegations;
    if (c->n <= MANY_NODES || n->io.turns++ % MANY_NODES_TURNS == 0) {
        look_at_links(n, t);
    }
    look_at_clients(n);
    for (uint32_t i = 0; i < io->count; i++) {
        check_stall(n, t, i);
    }
    if (sim_rng_chance(&n->io.rng, MOVE_PPM)) {
        move_one(n, io);
    }
}
