/* The decisions of narrow.c, condition.c and disk_watch.c, as tables. The linker replaces the links and the log. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/cluster/cluster_internal.h"
#include "node/fsm/metadata/metadata_state.h"
#include "node/shard/shard_internal.h"
#include "raft/transport/quality.h"
#include "raft/wal/wal.h"

#define NODES 6          /* node 1 is the one under test */
#define STILL UINT32_MAX /* the report of a node whose log has stood still */
#define ROWS(rows) (sizeof(rows) / sizeof((rows)[0]))
#define FAKE(type, name, ...)                                                                                          \
    type __wrap_##name(__VA_ARGS__);                                                                                   \
    type __wrap_##name(__VA_ARGS__)

static struct {
    uint64_t now_ms;
    struct env env;
    struct cluster cluster;
    struct metadata_fsm metadata;
    struct shards shards;
    struct shard shard;
    struct log_directory directory;
    struct {
        char kind; /* see set_peers() */
        struct metadata_node node;
        struct cluster_peer peer;
        struct transport_report report;
        struct transport_quality quality;
    } nodes[NODES + 1];
    uint8_t between_peers; /* the result of the probe that two peers run for node 1 */
    struct cluster_ask *ask;
    struct transport_report sent;
    bool commits_late;
    bool resigns;
    uint64_t flush_us; /* a flush of this length ends in each tick; 0: none */
    uint64_t bytes_per_s;
    uint64_t flushes;
    uint64_t flush_ns;
    uint64_t write_ms; /* for how long a write or read has been running */
    uint64_t read_ms;
} w;

FAKE(bool, cluster_node_alive, const struct cluster *c, uint32_t node)
{
    return w.nodes[node].quality.is_heard;
}

FAKE(struct transport_quality, transport_peer_quality, const struct transport *t, uint32_t node)
{
    return w.nodes[node].quality;
}

FAKE(const struct transport_report *, transport_peer_report, const struct transport *t, uint32_t node)
{
    return w.nodes[node].quality.is_heard && w.nodes[node].kind != 'r' ? &w.nodes[node].report : NULL;
}

FAKE(bool, transport_probe, struct transport *t, uint32_t node, uint64_t bytes_per_s)
{
    char kind = w.nodes[node].kind;
    bool fails = kind == 'n' || (kind == 'm' && bytes_per_s > (300u << 10));

    w.nodes[node].quality.probe = fails ? TRANSPORT_PROBE_FAILED : TRANSPORT_PROBE_PASSED;
    if (kind == 'x' || kind == 'g') {
        w.nodes[node].quality.probe = TRANSPORT_PROBE_NONE;
    }
    return kind != 'x';
}

FAKE(void, transport_set_report, struct transport *t, const struct transport_report *report)
{
    w.sent = *report;
}

FAKE(void, cluster_ask, struct cluster *c, struct cluster_ask *ask, const uint8_t *bytes, size_t size)
{
    w.ask = ask;
}

FAKE(void, leaders_tell_fitness, struct cluster *c)
{
}

FAKE(void, log_space_tell, struct shard *shard)
{
}

FAKE(uint64_t, wal_flush_ms, const struct wal *wal)
{
    return w.write_ms;
}

FAKE(uint64_t, wal_read_ms, const struct wal *wal)
{
    return w.read_ms;
}

FAKE(uint64_t, wal_flush_totals, const struct wal *wal, uint64_t *ns)
{
    *ns = w.flush_ns;
    return w.flushes;
}

FAKE(void, group_host_degraded, struct group_host *host, bool degraded)
{
    w.resigns = degraded;
}

FAKE(bool, group_host_commits_late, const struct group_host *host)
{
    return w.commits_late;
}

static uint64_t now_ns(struct env *env)
{
    return w.now_ms * 1000000;
}

/* One letter for each peer. Its lane is (w)ide, (n)arrow, (m)arginal or missing (x), or probes are (g)iven up. The peer
 * is (d)egraded, down (-), or has sent no (r)eport yet. Its links are (s)tuck, or have stalled only (o)nce.
 * It reports that this node (f)laps. Or it is not heard, because its handshakes (h)ang. */
static void set_peers(const char *kinds)
{
    w.metadata.n_nodes = 1 + (uint32_t)strlen(kinds);
    w.cluster.peers = NULL;
    for (uint32_t id = w.metadata.n_nodes; id > 1; id--) {
        char kind = kinds[id - 2];
        w.nodes[id].kind = kind;
        w.nodes[id].report.degraded = kind == 'd';
        w.nodes[id].quality.is_heard = kind != '-' && kind != 'h';
        w.nodes[id].quality.has_accepted = kind == 'h';
        w.nodes[id].quality.stalls_out = kind == 's' ? 2 : kind == 'o';
        w.nodes[id].quality.sees_flapping = kind == 'f';
        w.nodes[id].peer.hh.next = w.cluster.peers;
        w.cluster.peers = &w.nodes[id].peer;
    }
}

static int64_t wall_ms(struct env *env)
{
    return (int64_t)w.now_ms;
}

static void start(const char *peers)
{
    static const struct env_ops ops = {.now_ns = now_ns, .wall_ms = wall_ms};

    memset(&w, 0, sizeof w);
    w.env.ops = &ops;
    w.shard.env = w.cluster.env = &w.env;
    w.shard.directory = &w.directory;
    w.shard.set = w.cluster.shards = &w.shards;
    w.shards.shards[w.shards.count++] = &w.shard;
    w.cluster.node = 1;
    w.cluster.metadata.fsm_writable = &w.metadata;
    for (uint32_t id = 1; id <= NODES; id++) {
        w.nodes[id].node.node = w.nodes[id].peer.node = id;
        w.metadata.nodes[id - 1] = &w.nodes[id].node;
    }
    set_peers(peers);
}

/* Returns the node's condition after @ms, in which it ticks every @tick_ms. */
static uint32_t run_slowly(uint32_t ms, uint32_t tick_ms)
{
    for (uint64_t end_ms = w.now_ms + ms; w.now_ms < end_ms;) {
        struct cluster_ask *ask = w.ask;
        w.now_ms += tick_ms;
        w.flushes += w.flush_us != 0;
        w.flush_ns += w.flush_us * 1000;
        w.directory.budget.flushed_bytes += w.bytes_per_s * tick_ms / 1000;
        w.ask = NULL;
        if (ask != NULL) {
            ask->done(ask, 0, &w.between_peers, 1);
        }
        disk_watch_tick(&w.shard);
        condition_tick(&w.cluster);
    }
    return w.sent.condition;
}

static uint32_t run(uint32_t ms)
{
    return run_slowly(ms, CLUSTER_TICK_MS);
}

static void expect(size_t row, uint32_t got, uint32_t expected)
{
    if (got != expected) {
        fail_msg("row %zu: got %u, expected %u", row, got, expected);
    }
}

static void links_are_blamed_only_by_comparison(void **state)
{
    static const struct {
        const char *peers;
        bool commits_late;
        enum transport_probe between_peers;
        uint32_t fault;
    } rows[] = {
        {"nn", true, TRANSPORT_PROBE_PASSED, NODE_LINKS_NARROW},
        {"n-dn", true, TRANSPORT_PROBE_PASSED, NODE_LINKS_NARROW},
        {"nn", false, TRANSPORT_PROBE_PASSED, 0}, /* they are wide enough for the load */
        {"nn", true, TRANSPORT_PROBE_FAILED, 0},  /* all links are narrow */
        {"nn", true, TRANSPORT_PROBE_NONE, 0},
        {"nw", true, TRANSPORT_PROBE_PASSED, 0},
        {"n-", true, TRANSPORT_PROBE_PASSED, 0},
        {"nx", true, TRANSPORT_PROBE_PASSED, 0},
        {"ng", true, TRANSPORT_PROBE_PASSED, 0},
        {"nr", true, TRANSPORT_PROBE_PASSED, 0},
        {"so", false, TRANSPORT_PROBE_NONE, NODE_LINKS_STUCK},
        {"ssw-", false, TRANSPORT_PROBE_NONE, NODE_LINKS_STUCK},
        {"oo", false, TRANSPORT_PROBE_NONE, 0}, /* new connections may help */
        {"ssww", false, TRANSPORT_PROBE_NONE, 0},
        {"s-", false, TRANSPORT_PROBE_NONE, 0}, /* either end may have the fault */
        {"sh", false, TRANSPORT_PROBE_NONE, NODE_LINKS_STUCK},
        {"wh", false, TRANSPORT_PROBE_NONE, 0},
    };

    for (size_t i = 0; i < ROWS(rows); i++) {
        start(rows[i].peers);
        w.commits_late = rows[i].commits_late;
        w.between_peers = rows[i].between_peers;
        expect(i, run(5000) & ~NODE_RECOVERING, rows[i].fault);
        expect(i, w.resigns, rows[i].fault != 0);
    }
}

static void one_good_lane_ends_a_narrow_fault(void **state)
{
    static const struct {
        const char *peers;
        bool recovers;
    } rows[] = {
        {"ww", true},  {"nw", true},  {"w-", true},  {"-w", true},  {"wx", true},  {"xw", true}, {"gw", true},
        {"wr", true},  {"wd", true},  {"d-", true},  {"w", true},   {"rr", true},  {"", true},   {"nn", false},
        {"n-", false}, {"xn", false}, {"nd", false}, {"m-", false}, {"gg", false},
    };

    for (size_t i = 0; i < ROWS(rows); i++) {
        start("nn");
        w.commits_late = true;
        w.between_peers = TRANSPORT_PROBE_PASSED;
        assert_true(run(2000) & NODE_LINKS_NARROW);
        w.commits_late = false;
        set_peers(rows[i].peers);
        expect(i, run(10000) & NODE_LINKS_NARROW, NODE_LINKS_NARROW);
        expect(i, run(51000), rows[i].recovers ? 0 : NODE_LINKS_NARROW | NODE_RECOVERING);
    }
}

static void the_wait_after_a_fault_doubles_with_each_relapse(void **state)
{
    static const struct {
        uint32_t healthy_before_s;
        uint32_t wait_s;
    } rows[] = {{0, 30}, {1, 60}, {599, 120}, {1, 240}, {1, 480}, {1, 600}, {1, 600}, {600, 30}};

    start("ww");
    for (size_t i = 0; i < ROWS(rows); i++) {
        expect(i, run(rows[i].healthy_before_s * 1000), 0);
        set_peers("ss");
        expect(i, run(1000), NODE_LINKS_STUCK | NODE_RECOVERING);
        set_peers("ww");
        expect(i, run((rows[i].wait_s * 1000) - CLUSTER_TICK_MS), NODE_RECOVERING);
        expect(i, run(CLUSTER_TICK_MS), 0);
    }
}

static void a_disk_is_slow_only_beside_faster_ones_that_write(void **state)
{
    static const struct {
        const char *peers;
        uint32_t reported_ms[NODES - 1];
        uint32_t own_ms;
        bool is_slow;
    } rows[] = {
        {"ww", {1, 1}, 250, true},
        {"ww", {1, 1}, 249, false},
        {"ww", {99, 99}, 400, true},
        {"ww", {99, 100}, 400, false},
        {"ww", {1, STILL}, 400, false},
        {"w-", {1}, 400, true},
        {"rr", {0}, 400, false},
        {"ww", {0, 0}, 400, false}, /* idle peers, ... */
        {"wwww", {400, 0, 0, 0}, 400, false},
        {"wwww", {1, 0, 0, 0}, 400, true}, /* ... which do not hide a slow disk either */
        {"ww", {5, 5}, 400, true},
    };

    for (size_t i = 0; i < ROWS(rows); i++) {
        start(rows[i].peers);
        w.flush_us = rows[i].own_ms * 1000;
        for (uint32_t id = 2; id <= NODES; id++) {
            w.nodes[id].report.flush_ms = rows[i].reported_ms[id - 2];
        }
        expect(i, run(DISK_WINDOW_MS), 0);
        expect(i, run(DISK_WINDOW_MS) & ~NODE_RECOVERING, rows[i].is_slow ? NODE_DISK_SLOW : 0);
        expect(i, w.resigns, false);
    }
}

static void a_throttled_volume_is_not_slow(void **state)
{
    static const struct {
        uint32_t mb_per_s; /* in successive windows, all with flushes of 400 ms */
        bool is_slow;
    } rows[] = {{125, false}, {125, false}, {35, false}, {30, false}, {30, true}};

    start("ww");
    w.flush_us = 400000;
    w.nodes[2].report.flush_ms = w.nodes[3].report.flush_ms = 1;
    for (size_t i = 0; i < ROWS(rows); i++) {
        w.bytes_per_s = rows[i].mb_per_s * UINT64_C(1000000);
        expect(i, run(DISK_WINDOW_MS) & ~NODE_RECOVERING, rows[i].is_slow ? NODE_DISK_SLOW : 0);
    }
}

static void a_log_is_judged_only_while_its_loop_runs(void **state)
{
    static const struct {
        uint32_t tick_ms, flush_us, write_ms, read_ms; /* for 20 s */
        uint32_t reported_ms;
        bool hangs;
    } rows[] = {
        {100, 0, 0, 0, 0, false},
        {100, 200, 0, 0, 1, false}, /* fast is not idle */
        {100, 7900, 0, 0, 7, false},
        {200, 900000, 0, 0, 0, false}, /* a late loop makes flushes seem long */
        {100, 0, LOG_STILL_MS - 1, LOG_READ_STILL_MS - 1, 0, false},
        {100, 0, LOG_STILL_MS, 0, STILL, true},
        {100, 0, 0, LOG_READ_STILL_MS, STILL, true},
        {5000, 0, 5000, 5000, 0, false}, /* the process is paused */
    };

    for (size_t i = 0; i < ROWS(rows); i++) {
        start("ww");
        w.flush_us = rows[i].flush_us;
        w.write_ms = rows[i].write_ms;
        w.read_ms = rows[i].read_ms;
        expect(i, run_slowly(20000, rows[i].tick_ms) & ~NODE_RECOVERING, rows[i].hangs ? NODE_DISK_HANGS : 0);
        expect(i, w.sent.flush_ms, rows[i].reported_ms);
        expect(i, w.resigns, rows[i].hangs);
    }
}

static void a_node_flaps_only_if_most_peers_say_so(void **state)
{
    static const struct {
        const char *first, *then;
        bool flaps;
    } rows[] = {{"ww", "ff", true},  {"ww", "fw", false}, {"ww", "f-", false},    {"wwww", "fffw", true},
                {"ff", "--", true},  {"ff", "f-", true},  {"ff", "w-", false},    {"wwww", "ffww", false},
                {"ff", "ww", false}, {"ww", "--", false}, {"wwww", "ff--", true}, {"w", "f", false}};

    for (size_t i = 0; i < ROWS(rows); i++) {
        start(rows[i].first);
        run(1000);
        set_peers(rows[i].then);
        expect(i, run(1000) & NODE_FLAPPING, rows[i].flaps ? NODE_FLAPPING : 0);
        expect(i, w.sent.condition & NODE_RECOVERING, rows[i].flaps || rows[i].first[0] == 'f' ? NODE_RECOVERING : 0);
    }
}

static void an_expired_certificate_ends_leaderships_only_if_a_peer_has_a_lasting_one(void **state)
{
    enum { ENDING = NODE_CERTIFICATE_ENDING, INVALID = ENDING | NODE_CERTIFICATE_INVALID | NODE_RECOVERING };
    static const struct {
        enum tls_mode mode;
        int64_t until_ms;
        uint32_t peers[2];
        uint32_t condition;
    } rows[] = {
        {TLS_REQUIRED, 100000, {0, 0}, 0},
        {TLS_REQUIRED, 30000, {0, 0}, ENDING},
        {TLS_REQUIRED, 1000, {0, 0}, INVALID | NODE_LISTENER_UNREACHABLE},
        {TLS_REQUIRED, 1000, {INVALID, 0}, INVALID | NODE_LISTENER_UNREACHABLE},
        {TLS_REQUIRED, 1000, {INVALID, ENDING}, INVALID},
        {TLS_ACCEPTED, 1000, {0, 0}, 0},
    };
    static struct tls_context certificate;

    for (size_t i = 0; i < ROWS(rows); i++) {
        start("ww");
        certificate.until_ms = rows[i].until_ms;
        w.cluster.certificates.of[TLS_SERVER].context = &certificate;
        w.cluster.ports.all[w.cluster.n_listeners++].mode = rows[i].mode;
        w.cluster.metadata.confirmed = true;
        for (uint32_t id = 2; id <= 3; id++) {
            w.nodes[id].report = (struct transport_report){.condition = rows[i].peers[id - 2], .revision = 1};
        }
        expect(i, run(2000), rows[i].condition);
        expect(i, w.resigns, (rows[i].condition & NODE_LISTENER_UNREACHABLE) != 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(links_are_blamed_only_by_comparison),
        cmocka_unit_test(one_good_lane_ends_a_narrow_fault),
        cmocka_unit_test(the_wait_after_a_fault_doubles_with_each_relapse),
        cmocka_unit_test(a_node_flaps_only_if_most_peers_say_so),
        cmocka_unit_test(a_disk_is_slow_only_beside_faster_ones_that_write),
        cmocka_unit_test(a_throttled_volume_is_not_slow),
        cmocka_unit_test(a_log_is_judged_only_while_its_loop_runs),
        cmocka_unit_test(an_expired_certificate_ends_leaderships_only_if_a_peer_has_a_lasting_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
