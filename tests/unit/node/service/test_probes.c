/* The probes of listeners: which listeners they suspect, and what a listener does with a probe.
 * test_listener_rule.c has what follows from a suspicion. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/cluster/condition.h"
#include "node/service/health/probe_rules.h"
#include "node/service/health/service_probes.h"
#include "tests/unit/node/fixture/door.h"

#define NODES_MAX 9
#define ROWS(rows) (sizeof(rows) / sizeof((rows)[0]))

/* ---- the rules ---- */

/* Each node has one listener. The index is the node's id less 1. */
static struct model_node {
    struct probe_peers peers;
    struct probe_result suspicion;
    Cairn__Native__ListenerReport reports[NODES_MAX]; /* from the others */
    Cairn__Native__ProbedListener results[NODES_MAX];
    Cairn__Native__ProbedListener *pointers[NODES_MAX];
} nodes[NODES_MAX];
static size_t turn; /* of the load balancer */
static char name[] = "kafka";
static Cairn__Native__ProbedListener listener = {.name = name};
static Cairn__Native__ProbedListener *listeners[] = {&listener};

static struct probe_peer *peer_of(size_t node, size_t peer)
{
    return &nodes[node].peers.items[peer - (peer > node)];
}

static void open_model(size_t n)
{
    memset(nodes, 0, sizeof nodes);
    for (size_t i = 0; i < n; i++) {
        nodes[i].peers.self = (uint32_t)i + 1;
        nodes[i].peers.n = (uint32_t)n - 1;
        for (size_t k = 0; k < n; k++) {
            nodes[i].results[k].name = name;
            nodes[i].pointers[k] = &nodes[i].results[k];
            nodes[i].reports[k] = (Cairn__Native__ListenerReport){
                .listeners = listeners, .n_listeners = 1, .results = &nodes[i].pointers[k], .n_results = 1};
            if (k != i) {
                peer_of(i, k)->node = (uint32_t)k + 1;
            }
        }
    }
}

/* One letter for each node. Its listener is open (.), refuses (x) or times out (t), or it is down (-), or it can only
 * be reached itself (o). Its address leads to the node with this digit, to each node in turn (*), or to the prober's
 * own machine (l). Other letters are networks that reach nothing outside. */
static struct probe_result probe(const char *layout, size_t from, size_t to)
{
    size_t at = to;

    if (layout[to] == '*') {
        turn = (turn * 5) + 3;
        at = (turn >> 8) % strlen(layout);
    } else if (layout[to] == 'l') {
        at = from;
    } else if (layout[to] >= '1' && layout[to] <= '9') {
        at = (size_t)(layout[to] - '1');
    } else if (layout[to] == 't') {
        return (struct probe_result){.outcome = PROBE_TIMEOUT};
    } else if (layout[to] == 'x' || layout[from] == 'o' ||
               (layout[to] != '.' && layout[to] != 'o' && layout[from] != layout[to])) {
        return (struct probe_result){.outcome = PROBE_REFUSED};
    }
    if (layout[at] == '-') {
        return (struct probe_result){.outcome = PROBE_REFUSED};
    }
    return (struct probe_result){at == to ? PROBE_REACHED : PROBE_OTHER_NODE, (uint32_t)at + 1};
}

/* Returns a bit for each node that is suspected in this round. */
static unsigned run_round(const char *layout)
{
    size_t n = strlen(layout);
    unsigned suspected = 0;

    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < n; k++) {
            if (k != i) {
                peer_of(i, k)->report = layout[i] != '-' && layout[k] != '-' ? &nodes[i].reports[k] : NULL;
                peer_of(i, k)->is_away = layout[k] == '-';
            }
        }
        probe_rules_next_round(&nodes[i].peers);
        nodes[i].suspicion = layout[i] != '-' ? probe_rules_suspect(&nodes[i].peers, name, nodes[i].suspicion)
                                              : (struct probe_result){0};
        suspected |= (unsigned)probe_has_failed(nodes[i].suspicion.outcome) << i;
        for (size_t k = 0; k < n; k++) {
            struct probe_peer *p = k != i ? peer_of(i, k) : NULL;
            struct probe_result result = p != NULL ? probe_rules_result(p, 0) : (struct probe_result){0};
            nodes[k].results[i].outcome = result.outcome;
            nodes[k].results[i].answered_node = result.answered_node;
            if (p != NULL && probe_rules_is_due(&nodes[i].peers, p, 0)) {
                probe_rules_record(&p->history[0], probe(layout, i, k));
            }
        }
    }
    return suspected;
}

static void a_listener_is_suspected_only_if_it_works_elsewhere(void **state)
{
    static const struct {
        const char *layouts[4]; /* one after the other */
        unsigned suspected;     /* at the end; no other node may ever be */
        unsigned earlier;       /* unless it is one of these */
    } rows[] = {
        {{"..."}, 0, 0},
        {{"..x"}, 4, 0},
        {{"...", "..x"}, 4, 0},
        {{"..x", "..."}, 0, 4},
        {{"...", "..x", "-.x"}, 4, 0}, /* nobody is left to compare with */
        {{"...", "..x", "xxx"}, 0, 4}, /* a firewall that is closed node by node */
        {{"xxx"}, 0, 0},
        {{"...", "xxx", "..."}, 0, 0},
        {{"xxx", "xxx", "..x"}, 4, 0},
        {{".xx"}, 6, 0}, /* only one node can be reached from inside */
        {{"...", ".xx"}, 6, 0},
        {{"...xx"}, 24, 0},
        {{"...", "..o"}, 0, 0},
        {{"aab"}, 4, 0},
        {{"aaabb", "aaab-"}, 8, 0},
        {{"aaaabbbbb"}, 0, 0},
        {{"abcabcabc"}, 0, 0},
        {{"x.......x"}, 257, 0},
        {{"..", ".t"}, 2, 0},
        {{".t"}, 0, 0}, /* it has never worked */
        {{"...", "-..", "-.t"}, 4, 0},
        {{"..", ".x"}, 2, 0},
        {{"..", "xx"}, 3, 0},
        {{"...", "-..", "-.x"}, 4, 0},
        {{".xx", ".x-"}, 2, 4},
        {{"...", "..o", "-.o"}, 0, 0},
        {{".11"}, 6, 0}, /* a copied config */
        {{".1"}, 2, 0},
        {{"xxx", "xxx", "x3x"}, 2, 0},
        {{"..2", "..."}, 0, 4},
        {{"***", "..."}, 0, 7},
        {{"lll"}, 0, 0},
        {{"lxx"}, 0, 0}, /* containers whose ports are mapped to those of their host */
    };

    for (size_t i = 0; i < ROWS(rows); i++) {
        unsigned ever = 0;
        unsigned suspected = 0;

        open_model(strlen(rows[i].layouts[0]));
        for (const char *const *layout = rows[i].layouts; *layout != NULL; layout++) {
            for (int round = 0; round < PROBE_RETRY_ROUNDS + 2 * PROBE_FAULT_ROUNDS; round++) {
                suspected = run_round(*layout);
                ever |= suspected;
            }
        }
        if (suspected != rows[i].suspected || ever != (rows[i].suspected | rows[i].earlier)) {
            fail_msg("row %zu: the suspected nodes are %#x, and were %#x", i, suspected, ever);
        }
    }
}

static void a_suspicion_holds_while_other_nodes_change(void **state)
{
    static const struct {
        const char *layouts[5]; /* the suspicion arises in the first, and holds in every round of the others */
        unsigned suspected;
        unsigned later; /* nodes that get a fault of their own meanwhile */
    } rows[] = {
        {{"..2", "-.2", "--2", "-.2"}, 4, 0},
        {{"..x", "-.x", "--x", "..x"}, 4, 0},
        {{"..t", ".-t", "..t"}, 4, 0},
        {{"..x", ".xx"}, 4, 2},
        {{".11", "-11", ".11"}, 6, 0},
        {{"***", "***", "***", "***"}, 7, 0},
        {{"231", "231"}, 7, 0},
    };

    for (size_t i = 0; i < ROWS(rows); i++) {
        open_model(3);
        for (size_t k = 0; rows[i].layouts[k] != NULL; k++) {
            for (int round = 0; round < 2 * PROBE_CALM_ROUNDS; round++) {
                unsigned suspected = run_round(rows[i].layouts[k]) & ~rows[i].later;
                if (k > 0 && suspected != rows[i].suspected) {
                    fail_msg("row %zu, layout %zu: %#x are suspected", i, k, suspected);
                }
            }
        }
    }
}

static void a_short_outage_is_not_suspected(void **state)
{
    open_model(3);
    for (int round = 0; round < 10 * PROBE_FAULT_ROUNDS; round++) {
        assert_int_equal(run_round(round % PROBE_FAULT_ROUNDS == 0 ? "..." : "..x"), 0);
    }
}

/* ---- the listener ---- */

static struct door d;

static void a_response_names_the_node_only_to_its_own_cluster(void **state)
{
    struct uuid ours = {{1}};
    struct uuid theirs = {{2}};
    uint8_t request[PROBE_REQUEST_SIZE];
    uint8_t response[PROBE_RESPONSE_SIZE];

    probe_encode_request(&ours, request);
    assert_true(probe_respond(request, &ours, 2, "kafka", response));
    assert_int_equal(probe_decode_response(response, 2, "kafka").outcome, PROBE_REACHED);
    assert_int_equal(probe_decode_response(response, 2, "client").outcome, PROBE_OTHER_LISTENER);
    assert_int_equal(probe_decode_response(response, 3, "kafka").outcome, PROBE_OTHER_NODE);
    assert_int_equal(probe_decode_response(response, 3, "kafka").answered_node, 2);
    assert_true(probe_respond(request, &theirs, 2, "kafka", response));
    assert_int_equal(probe_decode_response(response, 2, "kafka").outcome, PROBE_OTHER_CLUSTER);
    assert_memory_equal(response + 4, (uint8_t[8]){0}, 8);
    memcpy(response, request, sizeof request); /* from a server that echoes */
    assert_int_equal(probe_decode_response(response, 2, "kafka").outcome, PROBE_OTHER_PROGRAM);
}

static void enable_probes(void)
{
    for (unsigned i = 0; i < d.n; i++) {
        service_probes_enable(node_service(d.nodes[i].node), NULL);
    }
}

static void open_cluster(void)
{
    door_open(&d, 3);
    enable_probes();
    door_run(&d, 10000);
}

static bool is_unreachable(void *data)
{
    return (cluster_node_condition(node_cluster(d.nodes[2].node), 3) & NODE_LISTENER_UNREACHABLE) != 0;
}

/* Returns a partition of the new topic "t" that node 3 leads. */
static uint32_t open_with_topic(struct uuid *topic)
{
    uint32_t partition = 0;

    door_defaults(&d);
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 6, 3, topic), 0);
    while (door_leader(&d, topic, partition) != 3) {
        partition++;
        assert_true(partition < 6);
    }
    return partition;
}

static void a_new_producer_looks_for_leaders(void)
{
    Cairn__Native__MetadataRequest m = CAIRN__NATIVE__METADATA_REQUEST__INIT;
    struct door_conn *c = door_connect(&d, 1);

    m.topics = (char *[]){(char[]){"t"}};
    m.n_topics = 1;
    m.for_records = true;
    struct door_answer *answer = door_wait(c, door_send(c, CALL_METADATA, &m.base, NULL, 0), 1000);

    assert_non_null(answer);
    door_answer_free(answer);
}

/* A client from before the firewall proves nothing, whether or not a probe had reached the port by then. */
static void a_blocked_port_is_a_fault_once_a_client_is_sent_there(void **state)
{
    for (uint64_t open_ms = 0; open_ms <= 4 * (uint64_t)PROBE_ROUND_MS; open_ms += PROBE_ROUND_MS / 2) {
        struct uuid topic;
        uint32_t partition = open_with_topic(&topic);

        enable_probes();
        door_run(&d, open_ms);
        assert_int_equal(door_produce(door_connect(&d, 3), &topic, partition, 10), 0);
        sim_net_block_port(d.world, d.nodes[2].machine, 9092);
        assert_false(door_until(&d, is_unreachable, NULL, 20000));

        a_new_producer_looks_for_leaders();
        assert_true(door_until(&d, is_unreachable, NULL, 10000));
        door_run(&d, 3000);
        assert_int_not_equal(door_leader(&d, &topic, partition), 3);
        door_close(&d);
    }
}

/* Probes are small, so they do not show it either. */
static void a_small_mtu_is_a_fault_once_a_large_packet_is_sent(void **state)
{
    struct uuid topic;
    uint32_t partition = open_with_topic(&topic);
    struct door_conn *c = door_connect(&d, 3);
    uint8_t batch[4200];

    enable_probes();
    sim_net_limit_mtu(d.world, d.nodes[2].machine, d.nodes[0].machine, 1400);
    sim_net_limit_mtu(d.world, d.nodes[2].machine, d.nodes[1].machine, 1400);
    door_run(&d, 20000);
    assert_int_equal(door_produce(c, &topic, partition, 10), 0);

    (void)door_send_produce(c, &topic, partition, batch, door_batch(batch, sizeof batch, -1, 0, 0, 4000, 1), 5000);
    door_run(&d, 15000); /* I5 */
    assert_int_equal(door_produce(door_connect(&d, door_leader(&d, &topic, partition)), &topic, partition, 4000), 0);
    door_close(&d);
}

static void only_malformed_probes_are_logged(void **state)
{
    door_defaults(&d);
    open_cluster();
    assert_int_equal(d.closed_lines, 0);
    struct door_conn *c = door_connect(&d, 1);

    door_bytes(c, (uint8_t[PROBE_REQUEST_SIZE]){PROBE_FIRST_BYTE}, PROBE_REQUEST_SIZE);
    assert_true(door_until_ended(c, 1000));
    assert_int_equal(d.closed_lines, 1);
    door_close(&d);
}

/* A probe would take the place of an idle client, or be refused, so that all clients moved on to the next node. */
static void a_node_at_its_connection_limit_is_not_probed(void **state)
{
    struct door_conn *clients[2 * CONN_SPARE_PLACES];
    struct conns_stats stats;

    door_defaults(&d);
    d.connections_max = ROWS(clients);
    open_cluster();
    for (size_t i = 0; i < ROWS(clients); i++) {
        clients[i] = door_connect(&d, 3);
        door_run(&d, 500);
    }
    assert_false(door_until(&d, is_unreachable, NULL, 40000));
    conns_stats(node_conns(d.nodes[2].node), &stats);
    assert_int_equal(stats.open, ROWS(clients));
    assert_int_equal(stats.evicted + stats.refused, 0);
    for (size_t i = 0; i < ROWS(clients); i++) {
        door_disconnect(clients[i]);
    }
    assert_false(door_until(&d, is_unreachable, NULL, 30000));
    assert_int_not_equal(service_listener_report(node_service(d.nodes[0].node), 3)->n_listeners, 0);
    door_close(&d);
}

static void a_node_without_probes_is_not_probed(void **state)
{
    struct conns_stats stats;

    door_defaults(&d);
    open_cluster();
    door_kill(&d, 3);
    door_start(&d, 3);
    door_run(&d, 10000);
    conns_stats(node_conns(d.nodes[2].node), &stats);
    assert_int_equal(stats.accepted, 0);
    assert_null(service_listener_report(node_service(d.nodes[0].node), 3));
    assert_non_null(service_listener_report(node_service(d.nodes[0].node), 2));
    door_stop(&d, 1);
    door_run(&d, 3000);
    door_close(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_listener_is_suspected_only_if_it_works_elsewhere),
        cmocka_unit_test(a_suspicion_holds_while_other_nodes_change),
        cmocka_unit_test(a_short_outage_is_not_suspected),
        cmocka_unit_test(a_response_names_the_node_only_to_its_own_cluster),
        cmocka_unit_test(a_blocked_port_is_a_fault_once_a_client_is_sent_there),
        cmocka_unit_test(a_small_mtu_is_a_fault_once_a_large_packet_is_sent),
        cmocka_unit_test(only_malformed_probes_are_logged),
        cmocka_unit_test(a_node_at_its_connection_limit_is_not_probed),
        cmocka_unit_test(a_node_without_probes_is_not_probed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
