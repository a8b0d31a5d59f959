/* An operator takes random steps with TLS settings and certificates, while nodes die and return. After each step:
 * - no two living nodes are separated, also when their links must be made again;
 * - an administrator gets in on every living node;
 * - each port takes exactly the connections that its setting allows, and no client's certificate opens the peers' port.
 *
 * CAIRN_SIM_SEED is the first seed, CAIRN_SIM_SEEDS their number. CAIRN_TEST_LOG=1 shows the logs. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/native/calls.h"
#include "proto/native/operate.pb-c.h"
#include "raft/transport/hello.h"
#include "tests/unit/proto/base/check.h"
#include "tests/unit/node/castle.h"

#include "raft/transport/internal.h" /* after the headers that configure uthash */

#define STEPS 30
#define CLIENTS_AUTHORITY 1
#define NEVER INT64_MAX
#define GUEST 9                    /* a node that is not a member */
#define NOTICED_NS (1500 * SIM_MS) /* by then nodes have read their files, and have judged their connections */

static struct run {
    struct castle castle;
    uint64_t seed;
    unsigned step;
    enum tls_mode peers, clients;
    uint64_t authority; /* makes the certificates of nodes */
} run;

#define RULE(condition, text)                                                                                          \
    do {                                                                                                               \
        if (!(condition)) {                                                                                            \
            fail_msg("seed %" PRIu64 ", step %u: %s", run.seed, run.step, text);                                       \
        }                                                                                                              \
    } while (0)
#define EACH_NODE(n) for (struct fleet_node *n = run.castle.nodes; n < run.castle.nodes + CASTLE_NODES; n++)

static unsigned draw(unsigned below)
{
    return (unsigned)(sim_world_random(run.castle.world) % below);
}

static void pass(uint64_t ns)
{
    sim_world_run_for(run.castle.world, ns);
}

static bool certified(const struct fleet_node *n)
{
    return !n->older && n->certificates.own.until_ms > sim_world_wall_ms(run.castle.world);
}

/* ---- visits ---- */

static struct standin holder(const char *name, uint64_t authority, int64_t until_ms)
{
    struct standin as;

    standin_init(&as);
    as.own = (struct standin_certificate){.authority = authority, .until_ms = until_ms};
    snprintf(as.own.name, sizeof as.own.name, "%s", name);
    as.trusts_nodes = UINT64_MAX;
    return as;
}

static bool is_served(struct visitor *v)
{
    return visitor_ask(v, CALL_HELLO, (const uint8_t *)"", 0) == 0;
}

/* @name NULL: in plaintext. */
static bool gets_in(const struct fleet_node *n, enum castle_port port, const char *name, uint64_t authority)
{
    struct hello hello = {1, 1, .id = {.node = GUEST, .disk_id = {{1}}, .boot = 1, .peer_address = "outside:1"}};
    struct standin as = holder(name != NULL ? name : "", authority, NEVER);
    struct visitor *v = visitor_come(&run.castle, n->id, port, name != NULL ? &as : NULL);
    uint8_t message[512];
    size_t size;
    bool in;

    assert_int_equal(hello_encode(&hello, message, sizeof message, &size), 0);
    in = port == CASTLE_PEERS ? visitor_ask(v, CALL_PEER_HELLO, message, size) == 0 : is_served(v);
    visitor_leave(v);
    return in;
}

/* False: the step was refused. */
static bool set(const struct fleet_node *n, const char *key, enum tls_mode mode, bool force)
{
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__KeyValue change = CAIRN__NATIVE__KEY_VALUE__INIT;
    struct visitor *v = visitor_come(&run.castle, n->id, CASTLE_ADMIN, NULL);
    uint8_t message[128];
    int rv = ERR_BUSY;

    change.key = (char *)(uintptr_t)key;
    change.value = (char *)(uintptr_t)tls_mode_name(mode);
    m.changes = &(Cairn__Native__KeyValue *){&change};
    m.n_changes = 1;
    m.force = force;
    for (int i = 0; i < 5 && err_retriable(rv); i++) {
        rv = visitor_ask(v, CALL_CLUSTER_CONFIG, message, protobuf_c_message_pack(&m.base, message));
    }
    RULE(rv == 0 || rv == ERR_INVALID_CONFIG, "the administrator cannot change a setting");
    visitor_leave(v);
    return rv == 0;
}

/* ---- oracles ---- */

static bool linked(void)
{
    EACH_NODE(a) {
        EACH_NODE(b) {
            struct cluster *c = a->node != NULL && b->node != NULL && a != b ? node_cluster(a->node) : NULL;
            bool tls = run.peers >= TLS_PREFERRED && certified(a) && certified(b);
            if (c != NULL && (!cluster_is_current(c) || !transport_peer_up(cluster_transport(c), b->id) ||
                              transport_peer_encrypted(cluster_transport(c), b->id) != tls)) {
                return false;
            }
        }
    }
    return true;
}

static void wait_linked(void)
{
    for (int i = 0; !linked(); i++) {
        RULE(i < 200, "two living nodes are separated, or their links do not fit peers.tls");
        pass(100 * SIM_MS);
    }
}

static void check_ports(const struct fleet_node *n)
{
    bool tls = run.clients != TLS_OFF && certified(n);

    RULE(gets_in(n, CASTLE_ADMIN, NULL, 0), "the administrator does not get in");
    RULE(gets_in(n, CASTLE_CLIENTS, NULL, 0) == (run.clients != TLS_REQUIRED), "plaintext does not fit tls");
    RULE(gets_in(n, CASTLE_CLIENTS, "", 0) == tls, "TLS does not fit tls");
    RULE(gets_in(n, CASTLE_CLIENTS, "CN=billing", CLIENTS_AUTHORITY) == tls, "mutual TLS does not fit tls");
    RULE(!gets_in(n, CASTLE_CLIENTS, "CN=billing", run.authority), "a client of another authority gets in");
    RULE(gets_in(n, CASTLE_PEERS, NULL, 0) == (run.peers != TLS_REQUIRED), "plaintext does not fit peers.tls");
    RULE(gets_in(n, CASTLE_PEERS, "CN=cairn-node-9", run.authority) == certified(n), "a new node cannot call");
    RULE(!gets_in(n, CASTLE_PEERS, "", 0) && !gets_in(n, CASTLE_PEERS, "CN=cairn-node-9", CLIENTS_AUTHORITY) &&
             !gets_in(n, CASTLE_PEERS, "CN=billing", run.authority),
         "a client's certificate opens the peers' port");
    RULE(!gets_in(n, CASTLE_PEERS, "CN=cairn-node-8", run.authority), "a node speaks for another one");
    RULE(!gets_in(n, CASTLE_PEERS, "CN=cairn-node-9", run.authority >> 1), "the old authority still counts");
}

static void check_all(void)
{
    unsigned i = draw(CASTLE_NODES);

    pass(NOTICED_NS);
    sim_net_reset(run.castle.world, run.castle.nodes[i].machine, run.castle.nodes[(i + 1) % CASTLE_NODES].machine);
    pass(100 * SIM_MS);
    wait_linked();
    EACH_NODE(n) {
        if (n->node != NULL) {
            check_ports(n);
        }
    }
    wait_linked();
}

/* ---- steps; each gets a living node ---- */

static bool all_ready(void)
{
    bool ready = true;

    EACH_NODE(n) {
        ready = ready && n->node != NULL && certified(n);
    }
    return ready;
}

static void set_peers(struct fleet_node *n)
{
    enum tls_mode mode = draw(2) == 0 ? TLS_REQUIRED : (enum tls_mode)draw(TLS_REQUIRED);
    bool done = set(n, "peers.tls", mode, true);

    RULE(done || (mode == TLS_REQUIRED && !all_ready()), "a harmless step is refused");
    run.peers = done ? mode : run.peers;
}

static void set_clients(struct fleet_node *n)
{
    enum tls_mode mode = (enum tls_mode[]){TLS_OFF, TLS_ACCEPTED, TLS_REQUIRED}[draw(3)];
    struct fleet_node *other = &run.castle.nodes[n->id % CASTLE_NODES];
    struct standin as = holder("", 0, 0);
    bool tls = draw(2) == 0;
    bool force = draw(2) == 0;
    struct visitor *v = visitor_come(&run.castle, other->node != NULL ? other->id : n->id, CASTLE_CLIENTS, tls ? &as : NULL);
    bool was_in = is_served(v);
    bool hit = was_in && mode == (tls ? TLS_OFF : TLS_REQUIRED);
    bool done = set(n, "tls", mode, force);

    RULE(done || (hit && !force) || !all_ready(), "a harmless step is refused");
    run.clients = done ? mode : run.clients;
    pass(NOTICED_NS);
    RULE(is_served(v) == (was_in && !(hit && force && done)), "a client is locked out without --force, or stays with it");
    visitor_leave(v);
}

static void certify(struct fleet_node *n)
{
    standin_certify_node(&n->certificates, n->id, run.authority, NEVER - run.step);
}

/* One node may stay away for many steps. It returns with the newest program. */
static void stop_or_start(struct fleet_node *living)
{
    EACH_NODE(n) {
        if (n->node == NULL) {
            n->older = false;
            castle_start(n);
            return;
        }
    }
    sim_node_kill(living->machine, SIM_END_KILL);
}

static void restart_alone(struct fleet_node *n)
{
    sim_node_kill(n->machine, SIM_END_POWER);
    sim_net_partition(run.castle.world, 1u << (n->id - 1) | 1u << CASTLE_NODES);
    n->older = false;
    castle_start(n);
    RULE(gets_in(n, CASTLE_ADMIN, NULL, 0), "the administrator does not get in");
    RULE((run.peers != TLS_REQUIRED || !gets_in(n, CASTLE_PEERS, NULL, 0)) &&
             (run.clients != TLS_REQUIRED || !gets_in(n, CASTLE_CLIENTS, NULL, 0)),
         "a node that starts takes plaintext where TLS is required");
    sim_net_heal(run.castle.world);
}

static void expire(struct fleet_node *n)
{
    struct standin as = holder("", 0, 0);
    struct transport_life before[TRANSPORT_PEERS_MAX], after[TRANSPORT_PEERS_MAX];
    char text[ERRMSG_SIZE];
    struct visitor *v;

    if (!certified(n)) {
        return;
    }
    n->certificates.own.until_ms = sim_world_wall_ms(run.castle.world) + 2000;
    transport_lives(cluster_transport(node_cluster(n->node)), before, TRANSPORT_PEERS_MAX);
    pass(NOTICED_NS);
    RULE(cluster_certificate_expires(node_cluster(n->node), TLS_PEER, text), "no warning before the expiry");
    v = visitor_come(&run.castle, n->id, CASTLE_CLIENTS, run.clients != TLS_OFF ? &as : NULL);
    pass(NOTICED_NS);
    check_ports(n);
    transport_lives(cluster_transport(node_cluster(n->node)), after, TRANSPORT_PEERS_MAX);
    RULE(is_served(v) && (run.peers != TLS_REQUIRED || (after[0].links == before[0].links && after[0].lives == before[0].lives)),
         "a new file or its expiry ends connections");
    RULE(!set(n, "peers.tls", TLS_REQUIRED, true), "TLS is required although a certificate has expired");
    visitor_leave(v);
    certify(n);
}

static void bad_files(struct fleet_node *n)
{
    struct standin good = n->certificates;
    unsigned kind = draw(4);

    if (!certified(n)) {
        return;
    }
    standin_certify_node(&n->certificates, n->id + (kind == 0), run.authority << (kind == 1), kind == 2 ? 1 : NEVER);
    n->certificates.wrong_key = kind == 3;
    pass(NOTICED_NS);
    RULE(cluster_certificate(node_cluster(n->node), TLS_PEER)->refusal[0] != '\0' &&
             gets_in(n, CASTLE_PEERS, "CN=cairn-node-9", run.authority),
         "bad files are not refused, or the old ones do not stay");
    n->certificates = good;
}

static void replace_authority(struct fleet_node *first)
{
    uint64_t next = run.authority << 1;

    first->certificates.trusts_nodes |= next;
    if (run.peers < TLS_PREFERRED && all_ready()) { /* in the wrong order: the others do not trust it yet */
        first->certificates.own.authority = next;
        pass(NOTICED_NS);
        RULE(!set(first, "peers.tls", TLS_REQUIRED, true), "TLS is required although nodes do not trust each other");
    }
    EACH_NODE(n) {
        n->certificates.trusts_nodes |= next;
    }
    pass(NOTICED_NS);
    EACH_NODE(n) {
        standin_certify_node(&n->certificates, n->id, next, NEVER);
        check_all();
    }
    run.authority = next;
    EACH_NODE(n) {
        n->certificates.trusts_nodes = next;
    }
}

static void run_seed(uint64_t seed)
{
    static void (*const steps[])(struct fleet_node *n) = {
        set_peers,     set_peers,     set_peers,     set_clients, set_clients, certify,
        stop_or_start, stop_or_start, restart_alone, expire,      bad_files,   replace_authority};

    run = (struct run){.seed = seed, .authority = CLIENTS_AUTHORITY << 2};
    castle_init(&run.castle, seed);
    EACH_NODE(n) {
        n->certificates.trusts_nodes = run.authority;
        n->certificates.trusts_clients = CLIENTS_AUTHORITY;
        n->older = draw(6) == 0;
        if (draw(3) != 0) {
            certify(n);
        }
        castle_start(n);
    }
    for (check_all(); ++run.step <= STEPS; check_all()) {
        struct fleet_node *n = &run.castle.nodes[draw(CASTLE_NODES)];
        steps[draw(ARRAY_SIZE(steps))](n->node != NULL ? n : &run.castle.nodes[n->id % CASTLE_NODES]);
    }
    castle_close(&run.castle);
}

static uint64_t number(const char *variable, uint64_t otherwise)
{
    return getenv(variable) != NULL ? strtoull(getenv(variable), NULL, 10) : otherwise;
}

static void locks_go_on_and_off_without_a_stop(void **state)
{
    for (uint64_t i = 0; i < number("CAIRN_SIM_SEEDS", 8); i++) {
        run_seed(number("CAIRN_SIM_SEED", 1) + i);
    }
}

static void a_refused_caller_returns_to_plaintext(void **state)
{
    run = (struct run){.seed = 1, .authority = CLIENTS_AUTHORITY << 2};
    castle_init(&run.castle, run.seed);
    EACH_NODE(n) {
        n->certificates.trusts_nodes = run.authority;
        certify(n);
        castle_start(n);
    }
    wait_linked();
    struct transport *strict = cluster_transport(node_cluster(run.castle.nodes[0].node));
    struct transport *caller = cluster_transport(node_cluster(run.castle.nodes[1].node));

    sim_net_reset(run.castle.world, run.castle.nodes[0].machine, run.castle.nodes[1].machine);
    for (int i = 0; !peer_find(caller, 1)->requires_tls; i++) {
        RULE(i < 10000, "plaintext is not refused");
        transport_set_tls(strict, TLS_REQUIRED, strict->tls);
        pass(SIM_MS / 10);
    }
    transport_set_tls(strict, TLS_OFF, strict->tls);
    pass(NOTICED_NS);
    wait_linked();
    castle_close(&run.castle);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(locks_go_on_and_off_without_a_stop),
                                       cmocka_unit_test(a_refused_caller_returns_to_plaintext)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
