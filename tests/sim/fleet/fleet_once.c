/* cairn-sim --once: a short run with three nodes and one topic with once.by. Its files have four values and more, and
 * its log is cut all the time. So values soon exist only in files, and a node that was away needs a snapshot.
 * --schedule has the same producers and faults, with a schedule topic and its target. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/cluster/cluster.h"
#include "node/shard/once/once_internal.h"
#include "raft/group/internal.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/oracle/stored_entry.h"
#include "tests/sim/workload/charges.h"
#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/workload/timeouts.h"

#define PAYERS CLUSTER_KINDS_MAX
#define FAULTS 8
#define MEASURED_CLOCK_MS 510 /* a node knows another's clock only to within half of a round trip of up to 1 s */
#define LIMIT_NS (30 * SIM_S)
#define FLUSH_BYTES_MAX (32u << 10) /* in these runs */

/* Keeps all nodes running: an orderly stop may end only now. */
static void await(struct fleet *c, struct charges *all, bool (*reached)(struct fleet *c, struct charges *all),
                  const char *complaint)
{
    uint64_t end_ns = sim_world_now(c->world) + LIMIT_NS;

    for (fleet_start_nodes(c); !reached(c, all); fleet_start_nodes(c)) {
        if (sim_world_now(c->world) > end_ns) {
            oracle_violation(c->oracle, "%s: %s", all->timeouts != NULL ? "schedule" : "once", complaint);
        }
        sim_world_run_for(c->world, 20 * SIM_MS);
    }
}

/* ---- faults ------------------------------------------------------------------------------------------------------ */

/* A bit flips in each file of one node, unless a start could take that for a torn write. A partition that moves may
 * have no second replica to repair it from. */
static void rot(struct fleet *c)
{
    unsigned i = fleet_choice(c, "bad disk", c->n);
    struct partition *p = c->params->moves ? NULL : fleet_partition_on(c, i, c->bank.group);

    for (const struct sealed_file *f = p == NULL ? NULL : sealed_files(p->replica.group); f != NULL; f = f->next) {
        struct wal *wal = p->replica.shard->wal;
        const struct wal_index *index = f->whole ? &wal_group_find(wal, f->log)->index : NULL;
        uint64_t part = f->whole ? fleet_draw(c, 1, f->parts) : 0;
        const struct wal_item *item = f->whole ? wal_index_at(index, part) : NULL;
        struct stored_entry stored;
        if (item != NULL && item->file < wal->n_slots &&
            (item->run_entries > 0 || item->position + FLUSH_BYTES_MAX < wal->slots[item->file]->synced_end) &&
            stored_entry_find(index, part, &stored)) {
            oracle_trace(c->oracle, "once: the file from %" PRIu64 " on rots on n%u", f->begin, i + 1);
            oracle_counts(c->oracle)->runs_rotted += stored.is_packed;
            oracle_counts(c->oracle)->entries_rotted +=
                sim_node_flip_bit(c->nodes[i].machine, stored.path, fleet_draw(c, stored.payload, stored.end - 1), 0);
            wal_cache_shrink(wal, 0);
        }
    }
}

/* ---- the run ----------------------------------------------------------------------------------------------------- */

static bool has_topic(struct fleet *c, struct charges *all)
{
    all->group = fleet_group(c, all->topic, 0);
    for (uint32_t i = 0; all->timeouts != NULL && i <= TIMEOUTS_TARGETS; i++) {
        all->timeouts->groups[i] = i == 0 ? all->group : fleet_group(c, TIMEOUTS_TARGET, i - 1);
    }
    return all->group != 0;
}

static bool has_handed_over(struct fleet *c, struct charges *all)
{
    struct bank *b = &c->bank;
    unsigned leader = fleet_leader_of(c, all->group);

    if (leader != 0 && leader != b->to) {
        b->group = all->group;
        b->from = leader;
        bank_strike(c, STRIKE_HAND_OVER);
    }
    return leader == b->to;
}

static bool all_have_paid(struct fleet *c, struct charges *all)
{
    unsigned n = 0;

    while (n < PAYERS && client_payer.fresh(c->machines[all->machine].clients[n])) {
        n++;
    }
    return n == PAYERS;
}

/* Each replica counts the same repeats as the oracle, and has in sound files what can be there. */
static bool is_settled(struct fleet *c, struct charges *all)
{
    bool outlasts = all->window_ms * SIM_MS > LIMIT_NS;

    charges_follow(all);
    for (unsigned i = 0; i < c->n; i++) {
        const struct partition *p = c->nodes[i].stopping ? NULL : fleet_partition_on(c, i, all->group);
        const struct once_state *s = p == NULL || p->replica.failed ? NULL : once_state_of(p->fsm);
        if (fleet_has_replica(c, i, all->group) &&
            (s == NULL || s->dropped != all->dropped || sealed_lacks(p->replica.group) ||
             s->recent.end - s->recent.first >= s->unit || (!outlasts && sealed_files(p->replica.group) != NULL))) {
            return false;
        }
    }
    return true;
}

static struct charges *new_charges(struct fleet *c, const char *topic)
{
    struct charges *all = calloc(1, sizeof *all);

    assert(all != NULL);
    all->oracle = c->oracle;
    all->topic = topic;
    return all;
}

static void start_payers(struct fleet *c, struct charges *all, const struct client_kind *kind)
{
    all->machine = c->n_machines;
    (void)fleet_clients_start(c, all->topic, kind, PAYERS);
    await(c, all, has_topic, "the topic is not created");
    await(c, all, all_have_paid, "producers do not begin");
}

static void await_payments(struct fleet *c, struct charges *all)
{
    c->workload.healed_ns = sim_world_now(c->world);
    await(c, all, all_have_paid, "a producer gets no acknowledgement");
}

static void configure_once(struct fleet *c)
{
    struct charges *all = c->workload.charges = new_charges(c, CHARGES_TOPIC);

    all->window_ms = fleet_draw(c, 0, 1) == 0 ? 3600000 : (int64_t)fleet_draw(c, 1000, 5000);
    all->refuses = fleet_draw(c, 0, 3) == 0;
    all->by_header = fleet_draw(c, 0, 1) == 0;
    c->config.cache_bytes = fleet_draw(c, 0, 1) == 0 ? 4096 : 1u << 20;
}

static void start_once(struct fleet *c)
{
    start_payers(c, c->workload.charges, &client_payer);
}

/* A leader advances the peers' clocks by its own, for as long as their last measurement counts. And with a second clock
 * that is ahead, the median of three is ahead too. */
static void allow_for_fast_clock(const struct fleet_node *n, struct timeouts *all)
{
    const struct partition *p = all->groups[0] == 0 ? NULL : fleet_partition_on(n->cluster, n->i, all->groups[0]);
    int64_t gain_ms = (int64_t)(sim_node_clock_gain_ns(n->machine) / SIM_MS);

    if (p != NULL && p->replica.ready) {
        all->tolerance_ms = MAX(all->tolerance_ms, MIN(gain_ms, TRANSPORT_CLOCK_MS));
    }
    if (all->ahead_ms > 0 && n->i != all->ahead_node) {
        all->tolerance_ms = MAX(all->tolerance_ms, MIN(gain_ms, all->ahead_ms) + MEASURED_CLOCK_MS);
    }
}

void fleet_once_turn(struct fleet_node *n)
{
    struct charges *all = n->cluster->workload.charges;
    const struct partition *p = all == NULL || all->group == 0 ? NULL : fleet_partition_on(n->cluster, n->i, all->group);
    bool may_be_ahead = sim_world_had_fast_clock(n->cluster->world) || n->cluster->params->schedule; /* see start_schedule() */

    if (n->cluster->workload.schedules != NULL) {
        allow_for_fast_clock(n, n->cluster->workload.schedules->timeouts);
    }
    if (p != NULL && p->replica.ready && may_be_ahead) {
        all->leader_ms = MAX(all->leader_ms, group_entry_time(p->replica.group));
    }
    if (p != NULL && p->replica.ready && sim_world_had_slow_clock(n->cluster->world)) {
        all->behind_ms = MAX(all->behind_ms, sim_world_wall_ms(n->cluster->world) - group_entry_time(p->replica.group));
    }
}

static void strike_once(struct fleet *c)
{
    c->bank.group = c->workload.charges->group;
    for (unsigned i = 0; i < FAULTS; i++) {
        bank_fault(c, rot);
    }
}

static void heal_once(struct fleet *c)
{
    struct charges *all = c->workload.charges;

    sim_net_heal(c->world);
    for (unsigned node = 1; node <= c->n; node++) { /* only a leader shows what it remembers */
        if (fleet_has_replica(c, node - 1, all->group)) {
            c->bank.to = node;
            await(c, all, has_handed_over, "a replica does not become the leader");
            await_payments(c, all);
        }
    }
}

static void verify_once(struct fleet *c)
{
    c->workload.stop = true;
    await(c, c->workload.charges, is_settled,
          "a replica lacks files, keeps them after their window, or has miscounted the repeats");
}

static void free_once(struct fleet *c)
{
    free(c->workload.charges);
}

static bool deduplicates(const struct fleet *c, const struct metadata_partition *p)
{
    return p->topic->rules.once.window_ms != 0;
}

const struct fleet_feature feature_once = {.configure = configure_once,
                                           .start = start_once,
                                           .strike = strike_once,
                                           .heal = heal_once,
                                           .verify = verify_once,
                                           .free = free_once,
                                           .readable = CHARGES_TOPIC,
                                           .acts_on = deduplicates};

/* ---- --schedule -------------------------------------------------------------------------------------------------- */

static void follow_timeouts(struct sim_world *world, void *data)
{
    struct fleet *c = data;

    if (!c->over) {
        timeouts_follow(c->workload.schedules->timeouts);
        sim_world_at(world, sim_world_now(world) + SIM_MS, follow_timeouts, c);
    }
}

static bool all_have_arrived(struct fleet *c, struct charges *all)
{
    return timeouts_conclude(all->timeouts);
}

static void configure_schedule(struct fleet *c)
{
    struct charges *all = c->workload.schedules = new_charges(c, TIMEOUTS_TOPIC);

    all->timeouts = calloc(1, sizeof *all->timeouts);
    assert(all->timeouts != NULL);
    all->timeouts->oracle = c->oracle;
    all->timeouts->target_has_once = fleet_draw(c, 0, 2) == 0;
    c->config.cache_bytes = fleet_draw(c, 0, 1) == 0 ? 4096 : 1u << 20;
    fleet_set_shards(c, fleet_choice(c, "shards", 3) == 0 ? 2 : 1);
}

static void start_schedule(struct fleet *c)
{
    if (fleet_draw(c, 0, 3) == 0) { /* too little for the node to distrust its clock */
        struct timeouts *all = c->workload.schedules->timeouts;

        all->ahead_node = (unsigned)fleet_draw(c, 0, c->n - 1);
        all->ahead_ms = (int64_t)fleet_draw(c, 1000, 8000);
        all->tolerance_ms = MEASURED_CLOCK_MS;
        sim_node_set_clock(c->nodes[all->ahead_node].machine, all->ahead_ms, 0);
    }
    start_payers(c, c->workload.schedules, &client_scheduler);
    follow_timeouts(c->world, c);
}

static void strike_schedule(struct fleet *c)
{
    const uint64_t *groups = c->workload.schedules->timeouts->groups;

    for (unsigned i = 0; i < FAULTS; i++) {
        c->bank.group = groups[fleet_draw(c, 0, 1) == 0 ? 0 : fleet_draw(c, 1, TIMEOUTS_TARGETS)];
        bank_fault(c, rot);
    }
}

static void heal_schedule(struct fleet *c)
{
    sim_net_heal(c->world);
    await_payments(c, c->workload.schedules);
}

static void verify_schedule(struct fleet *c)
{
    c->workload.stop = true;
    await(c, c->workload.schedules, all_have_arrived, "a record that is due does not arrive, or gets no tombstone");
}

static void free_schedule(struct fleet *c)
{
    free(c->workload.schedules->timeouts);
    free(c->workload.schedules);
}

const struct fleet_feature feature_schedule = {.configure = configure_schedule,
                                               .start = start_schedule,
                                               .strike = strike_schedule,
                                               .heal = heal_schedule,
                                               .verify = verify_schedule,
                                               .free = free_schedule,
                                               .readable = TIMEOUTS_TARGET,
                                               .topics = TIMEOUTS_TOPIC "," TIMEOUTS_TARGET};
