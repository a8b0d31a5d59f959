/* The faults and controls of cairn-sim --partial. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/cluster_internal.h"
#include "node/fsm/metadata/metadata_state.h"
#include "node/shard/partition/partition_internal.h"
#include "raft/transport/internal.h"
#include "tests/sim/fleet/fleet_partial.h"
#include "tests/sim/fleet/fleet_topics.h"

#define MTU_BYTES 1400
#define LOSS_PPM 200000
#define REDIAL_LIMIT_NS (6 * SIM_S)
#define FAILOVER_LIMIT_NS (6 * SIM_S)      /* I5 with the longest failure-detection time, and the clients' retries */
#define CLIENT_FAULT_LIMIT_NS (25 * SIM_S) /* the probes or the cut take 12 s to show, and clients have timeouts */
#define LATE_COMMIT_NS (1700 * SIM_MS)     /* one such commit begins the test of node/cluster/narrow.c, ... */
#define NARROW_SHOWS_NS (8 * SIM_S)        /* ... which then has the rest of the 15 s of I5 */
#define NATIVE_PORT 9092
#define KAFKA_PORT 9093
#define RECEIVE_MAX_BYTES (256u << 20) /* as in fleet_node.c */

enum direction { OUT = 1, IN = 2, BOTH = OUT | IN, ALL_LINKS = 4 };

typedef void (*link_fault)(struct sim_world *world, struct sim_node *from, struct sim_node *to, uint32_t value);

static void set_links(struct partial *p, enum direction direction, link_fault fault, uint32_t value)
{
    struct fleet *c = p->fleet;

    for (struct fleet_node *from = c->nodes; from < c->nodes + c->n; from++) {
        for (struct fleet_node *to = c->nodes; to < c->nodes + c->n; to++) {
            bool is_hit = direction == ALL_LINKS || ((direction & OUT) != 0 && from == p->victim) ||
                          ((direction & IN) != 0 && to == p->victim);
            if (is_hit && from != to) {
                fault(c->world, from->machine, to->machine, value);
            }
        }
    }
}

static void narrow(struct sim_world *world, struct sim_node *from, struct sim_node *to, uint32_t bytes_per_s)
{
    sim_net_narrow(world, from, to, bytes_per_s);
}

static void block(struct sim_world *world, struct sim_node *from, struct sim_node *to, uint32_t on)
{
    sim_net_block(world, from, to, on != 0);
}

static void forget(struct sim_world *world, struct sim_node *from, struct sim_node *to, uint32_t unused)
{
    sim_net_forget(world, from, to);
}

static uint64_t elapsed_ns(const struct partial *p)
{
    return sim_world_now(p->fleet->world) - p->begin_ns;
}

static uint32_t draw_narrow(struct partial *p)
{
    return (uint32_t)fleet_draw(p->fleet, 20000, 60000);
}

/* ---- faults of one node ---- */

static void mtu_out(struct partial *p)
{
    set_links(p, OUT, sim_net_limit_mtu, MTU_BYTES);
}

static void mtu_in(struct partial *p)
{
    set_links(p, IN, sim_net_limit_mtu, MTU_BYTES);
}

static void mtu_both(struct partial *p)
{
    set_links(p, BOTH, sim_net_limit_mtu, MTU_BYTES);
}

/* The victim leads the metadata. Until the user is deleted, it still reaches a bare majority, so the others are left
 * without that change through no fault of their own. */
static void mtu_to_minority(struct partial *p)
{
    struct fleet *c = p->fleet;
    unsigned left = (c->n - 1) / 2;

    p->victim = &c->nodes[cluster_leader_of(partial_cluster(p->victim), METADATA_GROUP, NULL) - 1];
    for (struct fleet_node *to = c->nodes + c->n - 1; left > 0; to--) {
        if (to != p->victim) {
            sim_net_limit_mtu(c->world, p->victim->machine, to->machine, MTU_BYTES);
            left--;
        }
    }
    p->revoke_at_ns = 0;
}

static void mtu_out_after_deletion(struct partial *p)
{
    if (elapsed_ns(p) >= 2 * SIM_S) {
        mtu_out(p);
    }
}

/* The probes of narrow.c would find the fault too, and would keep large packets on the lanes. */
static void prevent_probes(struct partial *p)
{
    partial_cluster(p->victim)->condition.narrow.pause_ticks = CLUSTER_TICKS(1000);
}

static struct fleet_node *next_after_victim(const struct partial *p)
{
    return &p->fleet->nodes[(p->victim->i + 1) % p->fleet->n];
}

static void close_urgent_lane(struct env *env, void *data)
{
    struct partial *p = data;
    struct peer *peer = peer_find(cluster_transport(partial_cluster(p->victim)), next_after_victim(p)->i + 1);

    if (peer->out[TRANSPORT_URGENT] != NULL) {
        link_close(peer->out[TRANSPORT_URGENT], "a burst of heartbeats was stuck", ERR_TIMEOUT);
    }
}

/* A TLS handshake fills packets, so a closed connection stays closed. The victim's heartbeats then reach only some
 * peers. */
static void lose_urgent_lane(struct partial *p)
{
    if (elapsed_ns(p) == SIM_S) {
        (void)sim_node_call(p->victim->machine, close_urgent_lane, p);
    }
}

static void lose_all_lanes(struct partial *p)
{
    if (elapsed_ns(p) == SIM_S) {
        sim_net_reset(p->fleet->world, p->victim->machine, next_after_victim(p)->machine);
    }
}

static void forgotten(struct partial *p)
{
    set_links(p, OUT, forget, 0);
    p->write_limit_ns = REDIAL_LIMIT_NS;
}

static void narrow_links(struct partial *p)
{
    p->narrow.bytes_per_s = draw_narrow(p);
    set_links(p, fleet_draw(p->fleet, 0, 1) == 0 ? OUT : BOTH, narrow, p->narrow.bytes_per_s);
}

/* A link is too narrow only if it delivers less than the load (I5), and producers that wait for their responses may
 * just fit through it. If the victim's commits show that they do, the link is halved, and the deadlines count from
 * then. */
static void narrow_until_late(struct partial *p)
{
    const struct partition *loaded = fleet_partition_on(p->fleet, p->victim->i, p->loaded_group);

    if (p->narrow.has_shown) {
        return;
    }
    if (loaded == NULL || !loaded->replica.leading) {
        /* Links that have carried the load for a while show only now, and the other leaderships need time to follow. */
        p->harmless_ns = elapsed_ns(p) > NARROW_SHOWS_NS ? elapsed_ns(p) - NARROW_SHOWS_NS : 0;
        p->narrow.has_shown = true;
        return;
    }
    const struct core *core = group_core(loaded->replica.group);
    if (core_commit(core) >= p->narrow.awaited_index) {
        p->narrow.awaited_index = core_last(core);
        p->narrow.awaited_ns = elapsed_ns(p);
    } else if (elapsed_ns(p) >= p->narrow.awaited_ns + LATE_COMMIT_NS && elapsed_ns(p) <= NARROW_SHOWS_NS) {
        p->narrow.has_shown = true;
    }
    if (!p->narrow.has_shown && elapsed_ns(p) >= p->write_limit_ns) {
        oracle_trace(p->fleet->oracle, "partial: the links have carried the load, so they are halved");
        set_links(p, OUT, narrow, p->narrow.bytes_per_s / 2);
        p->narrow.has_shown = true;
        p->harmless_ns = elapsed_ns(p);
    }
}

static void lossy_links(struct partial *p)
{
    set_links(p, (enum direction)fleet_draw(p->fleet, OUT, BOTH), sim_net_lose, LOSS_PPM);
}

static void cut_off(struct partial *p)
{
    set_links(p, BOTH, block, 1);
}

static void hung_disk(struct partial *p)
{
    sim_node_stall_disk(p->victim->machine, p->begin_ns + PARTIAL_FAULT_NS);
}

static struct shard *last_shard(struct fleet_node *n)
{
    struct shards *shards = cluster_shards(partial_cluster(n));

    return shards_at(shards, shards_count(shards) - 1);
}

static bool writes_to_last_shard(struct fleet_node *n)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(cluster_metadata(partial_cluster(n)), "t0");

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        if (group_host_find(shard_host(last_shard(n)), t->partitions[i].group) != NULL) {
            return true;
        }
    }
    return false;
}

/* The last shard's disk. With two shards, the other one has the metadata, and goes on. A disk that nobody uses does not
 * hang, so the victim is a node that has records there. */
static void hung_directory(struct partial *p)
{
    struct fleet *c = p->fleet;

    for (unsigned i = 0; i < c->n && !writes_to_last_shard(p->victim); i++) {
        p->victim = &c->nodes[(p->victim->i + 1) % c->n];
    }
    sim_loop_stall_files(shard_env(last_shard(p->victim)), p->begin_ns + PARTIAL_FAULT_NS);
}

static void slow_disk(struct partial *p)
{
    struct sim_disk_knobs *knobs = sim_node_disk_knobs(p->victim->machine);

    knobs->sync_min_ns = 300 * SIM_MS;
    knobs->sync_max_ns = 600 * SIM_MS;
}

/* The links work again, but the victim does not know yet. Then the others need its vote and its log. */
static void kill_beside_degraded(struct partial *p)
{
    struct fleet *c = p->fleet;

    if (!p->has_struck && elapsed_ns(p) >= 20 * SIM_S) {
        p->has_struck = true;
        p->write_limit_ns = FAILOVER_LIMIT_NS;
        c->workload.healed_ns = sim_world_now(c->world);
        set_links(p, BOTH, narrow, 0);
        sim_node_kill(next_after_victim(p)->machine, SIM_END_KILL);
    }
    if (elapsed_ns(p) + 100 * SIM_MS >= PARTIAL_FAULT_NS && partial_cluster(p->victim)->condition.narrow.is_narrow) {
        oracle_violation(c->oracle, "node %u does not find out that its links work again", p->victim->i + 1);
    }
}

/* Its links are so slow that no hand-over ends in time, but it does not find that out, as among older programs. */
static void drain(struct partial *p)
{
    set_links(p, OUT, narrow, 20000);
    partial_drain(p, true);
}

static void undrain_at_the_end(struct partial *p)
{
    prevent_probes(p);
    if (elapsed_ns(p) + 100 * SIM_MS >= PARTIAL_FAULT_NS) {
        set_links(p, OUT, narrow, 0);
        partial_drain(p, false);
    }
}

static void block_link(struct partial *p, bool blocked)
{
    struct fleet *c = p->fleet;
    struct sim_node *other = c->nodes[(p->victim->i + 1) % c->n].machine;

    sim_net_block(c->world, p->victim->machine, other, blocked);
    sim_net_block(c->world, other, p->victim->machine, blocked);
}

/* In half of the runs, the operator comes before any node has noticed it. */
static void cut_link(struct partial *p)
{
    block_link(p, true);
    if (fleet_draw(p->fleet, 0, 1) == 0) {
        p->operate_at_ns = 200 * SIM_MS;
    }
}

/* For 2 s of every 7. Only the default time of failure detection takes that for a failure. */
static bool is_away(struct partial *p)
{
    for (struct fleet_node *n = p->fleet->nodes; n < p->fleet->nodes + p->fleet->n; n++) {
        if (n->node != NULL) {
            cluster_transport(partial_cluster(n))->silent_ms = TRANSPORT_SILENT_MS;
        }
    }
    return elapsed_ns(p) % (7 * SIM_S) < 2 * SIM_S;
}

static void flap(struct partial *p)
{
    set_links(p, BOTH, block, is_away(p));
}

static void freeze(struct partial *p)
{
    bool freezes = is_away(p) && elapsed_ns(p) + SIM_S < PARTIAL_FAULT_NS;

    if (freezes && !sim_node_paused(p->victim->machine)) {
        sim_node_pause(p->victim->machine);
    } else if (!freezes && sim_node_paused(p->victim->machine)) {
        sim_node_resume(p->victim->machine);
    }
}

/* In half of the runs, the victim leads the metadata. */
static void set_clock_rate(struct partial *p, uint32_t percent)
{
    struct fleet *c = p->fleet;

    if (fleet_draw(c, 0, 1) == 0) {
        p->victim = &c->nodes[cluster_leader_of(partial_cluster(p->victim), METADATA_GROUP, NULL) - 1];
    }
    oracle_trace(c->oracle, "partial: the clocks run at %u %%", percent);
    sim_node_set_clock_rate(p->victim->machine, percent);
}

static uint32_t draw_clock_factor(struct partial *p)
{
    return (uint32_t)MIN(fleet_draw(p->fleet, 2, 2 * FLEET_CLOCK_FACTOR_MAX), FLEET_CLOCK_FACTOR_MAX);
}

static void fast_clock(struct partial *p)
{
    set_clock_rate(p, 100 * draw_clock_factor(p));
}

/* All groups need an election, in which a vote takes longer than the victim's election timeout. */
static void fast_candidate(struct partial *p)
{
    for (struct fleet_node *n = p->fleet->nodes; n < p->fleet->nodes + p->fleet->n; n++) {
        sim_node_kill(n->machine, SIM_END_KILL);
        fleet_node_start(n);
    }
    sim_world_run_for(p->fleet->world, SIM_MS); /* a start waits for many syncs */
    for (struct fleet_node *n = p->fleet->nodes; n < p->fleet->nodes + p->fleet->n; n++) {
        if (n != p->victim) {
            sim_node_disk_knobs(n->machine)->sync_min_ns = 150 * SIM_MS;
            sim_node_disk_knobs(n->machine)->sync_max_ns = 200 * SIM_MS;
        }
    }
    sim_node_set_clock_rate(p->victim->machine, 100 * FLEET_CLOCK_FACTOR_MAX);
}

static void slow_clock(struct partial *p)
{
    set_clock_rate(p, 100 / draw_clock_factor(p));
}

/* ---- faults that only clients notice ---- */

static void block_port(struct partial *p)
{
    sim_net_block_port(p->fleet->world, p->victim->machine, fleet_draw(p->fleet, 0, 1) == 0 ? NATIVE_PORT : KAFKA_PORT);
    p->write_limit_ns = CLIENT_FAULT_LIMIT_NS;
}

/* Returns when the victim serves again. An empty @address is the right one. */
static void advertise(struct partial *p, const char *address)
{
    (void)snprintf(p->victim->kafka_advertised, sizeof p->victim->kafka_advertised, "%s", address);
    sim_node_kill(p->victim->machine, SIM_END_KILL);
    for (int i = 0; i < 100 && (p->victim->node == NULL || !cluster_is_current(partial_cluster(p->victim))); i++) {
        fleet_node_start(p->victim);
        sim_world_run_for(p->fleet->world, 100 * SIM_MS);
    }
}

/* That of another node, as in a copied configuration. */
static void advertise_wrong_address(struct partial *p)
{
    char address[32];

    (void)snprintf(address, sizeof address, "n%u:%d", (p->victim->i + 1) % p->fleet->n + 1, KAFKA_PORT);
    advertise(p, address);
    p->begin_ns = sim_world_now(p->fleet->world);
    p->write_limit_ns = CLIENT_FAULT_LIMIT_NS;
}

static void let_certificate_expire(struct partial *p)
{
    standin_certify_node(&p->victim->certificates, p->victim->i + 1, 1, env_wall_ms(p->victim->env) + 3000);
}

/* From both other replicas of a partition, so that it can have no leader that the victim reaches. */
static void cut_two_links(struct partial *p)
{
    struct fleet *c = p->fleet;
    const struct metadata_partition *part =
        metadata_fsm_topic_named(cluster_metadata(partial_cluster(p->victim)), "t0")->partitions;

    while (metadata_replica_on(part, p->victim->i + 1) == NULL) {
        part++;
    }
    for (struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        if (n != p->victim && metadata_replica_on(part, n->i + 1) != NULL) {
            sim_net_block(c->world, p->victim->machine, n->machine, true);
            sim_net_block(c->world, n->machine, p->victim->machine, true);
        }
    }
    p->write_limit_ns = CLIENT_FAULT_LIMIT_NS;
}

/* ---- controls ---- */

/* Neither end is to blame. */
static void flap_link(struct partial *p)
{
    block_link(p, is_away(p));
}

/* The producers use the other listener. */
static void block_all_kafka_ports(struct partial *p)
{
    for (struct fleet_node *n = p->fleet->nodes; n < p->fleet->nodes + p->fleet->n; n++) {
        sim_net_block_port(p->fleet->world, n->machine, KAFKA_PORT);
    }
}

/* Without a Kafka client. */
static void block_unused_port(struct partial *p)
{
    sim_net_block_port(p->fleet->world, p->victim->machine, KAFKA_PORT);
}

/* A mix has more machines, and can add some later. */
static void admit_clients(struct partial *p)
{
    for (unsigned i = 0; i < p->fleet->n_machines; i++) {
        sim_net_pass_firewalls(p->fleet->machines[i].machine);
    }
}

/* The native clients keep their connections, and the Kafka client makes new ones. */
static void admit_only_clients(struct partial *p)
{
    admit_clients(p);
    sim_net_block_port(p->fleet->world, p->victim->machine, fleet_draw(p->fleet, 0, 1) == 0 ? NATIVE_PORT : KAFKA_PORT);
}

static void all_narrow(struct partial *p)
{
    set_links(p, ALL_LINKS, narrow, draw_narrow(p));
}

static void starve(struct partial *p)
{
    struct fleet *c = p->fleet;
    bool all = fleet_draw(c, 0, 1) == 0;

    for (struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        if (all || n == p->victim) {
            sim_node_starve(n->machine, fleet_draw(c, 100, 1500) * SIM_MS);
        }
    }
}

/* Each pause is too short for a finding, and the nodes' disks return at slightly different times. */
static void pause_storage(struct partial *p)
{
    struct fleet *c = p->fleet;

    if (elapsed_ns(p) % (12 * SIM_S) < 100 * SIM_MS) {
        uint64_t until_ns = sim_world_now(c->world) + fleet_draw(c, 3, 9) * SIM_S;
        for (struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
            sim_node_stall_disk(n->machine, until_ns + fleet_draw(c, 0, 1000) * SIM_MS);
        }
    }
}

static void set_receive_memory(struct partial *p, uint64_t bytes)
{
    for (struct fleet_node *n = p->fleet->nodes; n < p->fleet->nodes + p->fleet->n; n++) {
        if (n != p->victim && n->node != NULL) {
            cluster_transport(partial_cluster(n))->receive_max_bytes = bytes;
        }
    }
}

/* The others read slowly for lack of memory, except when the victim asks them to compare. */
static void lack_memory(struct partial *p)
{
    bool compares = partial_cluster(p->victim)->condition.narrow.step == NARROW_COMPARING;

    sim_world_knobs(p->fleet->world)->net.buffer_bytes = compares ? 512u << 10 : 8u << 10;
    set_receive_memory(p, compares ? RECEIVE_MAX_BYTES : 0);
}

static void lag(struct partial *p)
{
    slow_disk(p);
    sim_node_disk_knobs(p->victim->machine)->sync_min_ns = 100 * SIM_MS;
    sim_node_disk_knobs(p->victim->machine)->sync_max_ns = 200 * SIM_MS;
}

static void change_steadily(struct partial *p)
{
    partial_change_user(p, false);
}

static void report_falsely(struct partial *p)
{
    for (struct fleet_node *n = p->fleet->nodes; n < p->fleet->nodes + p->fleet->n; n++) {
        if (n != p->victim) {
            partial_cluster(n)->metadata.fsm_writable->access_index = UINT32_MAX;
        }
    }
}

static void lose_quorum(struct partial *p)
{
    struct fleet *c = p->fleet;
    const struct core_config *config = group_config(cluster_metadata_group(partial_cluster(p->victim)));
    size_t left = core_config_voters(config) / 2 + 1;

    for (uint32_t i = 0; i < config->n && left > 0; i++) {
        struct fleet_node *n = &c->nodes[group_address_node(config->members[i].address) - 1];
        if (config->members[i].role == CORE_VOTER && n != p->victim) {
            sim_node_kill(n->machine, SIM_END_POWER);
            left--;
        }
    }
}

static const struct scene scenes[] = {
    {"mtu_out", mtu_out, .finding = "link_slow", .ends_leaderships = true, .may_deafen = true},
    {"mtu_in", mtu_in, .finding = "link_slow", .ends_leaderships = true},
    {"mtu_both", mtu_both, .finding = "link_slow", .ends_leaderships = true, .may_deafen = true},
    {"mtu_unprobed", mtu_out, prevent_probes, .finding = "link_slow", .ends_leaderships = true, .may_deafen = true},
    {"mtu_leader", mtu_to_minority, mtu_out_after_deletion, .finding = "link_slow", .ends_leaderships = true,
     .may_deafen = true},
    {"forgotten", forgotten, .finding = NULL},
    {"narrow", narrow_links, narrow_until_late, .finding = "link_slow", .is_heavy = true, .ends_leaderships = true},
    {"lossy", lossy_links, .finding = "link_slow"},
    {"cut_off", cut_off, .finding = "node_down", .ends_leaderships = true, .may_deafen = true},
    {"hung_disk", hung_disk, .finding = "disk_hangs", .has_slow_syncs = true, .ends_leaderships = true},
    {"hung_loop", hung_disk, .finding = "disk_hangs", .ends_leaderships = true},
    {"hung_directory", hung_directory, .finding = "disk_hangs", .has_slow_syncs = true},
    {"hung_shard", hung_directory, .finding = "disk_hangs"},
    {"slow_disk", slow_disk, .finding = "disk_slow"},
    {"degraded_follower", narrow_links, kill_beside_degraded, .finding = "link_slow", .is_heavy = true,
     .kills_peer = true},
    {"drained", drain, undrain_at_the_end, .is_heavy = true, .ends_leaderships = true},
    {"cut_link", cut_link, .has_operator = true},
    {"mtu_operated", mtu_in, .finding = "link_slow", .ends_leaderships = true, .has_operator = true},
    {"flapping", flap, flap, .finding = "node_flapping", .ends_leaderships = true, .may_deafen = true,
     .has_operator = true, .leads_until_ns = 4 * SIM_S},
    {"freezing", freeze, freeze, .finding = "node_flapping", .ends_leaderships = true, .may_deafen = true,
     .leads_until_ns = 4 * SIM_S},
    {"flapping_link", flap_link, flap_link, .finding = NULL},
    {"all_narrow", all_narrow, .is_heavy = true, .stops_writes = true},
    {"starved", starve, .is_heavy = true, .stops_writes = true},
    {"storage_pause", pause_storage, pause_storage, .has_slow_syncs = true, .stops_writes = true},
    {"no_memory", lack_memory, lack_memory, .is_heavy = true, .stops_writes = true, .starves_others = true},
    {"steady_changes", lag, change_steadily, .finding = NULL},
    {"false_report", report_falsely, report_falsely, .finding = NULL},
    {"no_quorum", lose_quorum, .stops_writes = true},
    {"blocked_port", block_port, .finding = "listener_unreachable", .has_operator = true, .has_kafka_client = true,
     .ends_leaderships = true},
    {"wrong_address", advertise_wrong_address, .finding = "listener_unreachable", .has_operator = true,
     .has_kafka_client = true, .ends_leaderships = true},
    {"expired_certificate", let_certificate_expire, .finding = "certificate_invalid", .has_operator = true,
     .has_kafka_client = true, .has_client_tls = true, .ends_leaderships = true},
    {"two_cuts", cut_two_links, .nodes = 5, .has_operator = true, .has_kafka_client = true},
    {"all_ports_blocked", block_all_kafka_ports, .finding = NULL},
    {"fast_clock", fast_clock, .changes_clocks = true},
    {"fast_candidate", fast_candidate, .changes_clocks = true},
    {"slow_clock", slow_clock, .changes_clocks = true},
    {"unused_port_blocked", block_unused_port, .note = "listener_unreachable", .needs_idle_kafka = true},
    {"unused_wrong_address", advertise_wrong_address, .note = "listener_unreachable", .needs_idle_kafka = true},
    {"only_clients_admitted", admit_only_clients, admit_clients, .note = "listener_unreachable",
     .has_kafka_client = true},
    {"mtu_lane_lost", mtu_out, lose_urgent_lane, .finding = "link_slow", .has_peer_tls = true, .ends_leaderships = true,
     .may_deafen = true},
    {"mtu_peer_lost", mtu_out, lose_all_lanes, .finding = "link_slow", .has_peer_tls = true, .ends_leaderships = true,
     .may_deafen = true},
};
#define SCENES (sizeof scenes / sizeof scenes[0])

const struct scene *partial_scene(const char *name, uint64_t seed)
{
    if (strcmp(name, "any") == 0) {
        return &scenes[seed % SCENES];
    }
    for (size_t i = 0; i < SCENES; i++) {
        if (strcmp(name, scenes[i].name) == 0) {
            return &scenes[i];
        }
    }
    for (size_t i = 0; i < SCENES; i++) {
        (void)fprintf(stderr, "%s%s%s", i == 0 ? "SCENE: " : " ", scenes[i].name, i + 1 == SCENES ? "\n" : "");
    }
    return NULL;
}

void partial_heal(struct partial *p)
{
    struct fleet *c = p->fleet;

    set_links(p, ALL_LINKS, sim_net_limit_mtu, 0);
    set_links(p, ALL_LINKS, sim_net_lose, 0);
    set_links(p, ALL_LINKS, narrow, 0);
    sim_net_heal(c->world);
    if (p->scene->changes_clocks) {
        sim_node_set_clock_rate(p->victim->machine, 100);
        sim_node_set_clock(p->victim->machine, 0, 0);
    }
    if (p->victim->kafka_advertised[0] != '\0') {
        advertise(p, "");
    }
    sim_world_knobs(c->world)->net.buffer_bytes = 512u << 10;
    set_receive_memory(p, RECEIVE_MAX_BYTES);
    for (struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        sim_node_starve(n->machine, 0);
        sim_net_block_port(c->world, n->machine, 0);
        standin_certify_node(&n->certificates, n->i + 1, 1, INT64_MAX);
        fleet_disk_stalls(n, false);
        fleet_node_start(n);
    }
}
