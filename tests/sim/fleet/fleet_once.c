/* cairn-sim --once: a short run with three nodes and one topic with once.by. Its files have four values and more, and
 * its log is cut all the time. So values soon exist only in files, and a node that was away needs a snapshot.
 * --schedule has the same producers and faults, with a schedule topic and its target. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "node/cluster/cluster.h"
#include "node/shard/once/once_internal.h"
#include "raft/group/internal.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/workload/charges.h"
#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/workload/timeouts.h"
#include "tests/sim/workload/transfers.h"

#define PAYERS CLUSTER_KINDS_MAX
#define FAULTS 8
#define MEASURED_CLOCK_MS 510 /* a node knows another's clock only to within half of a round trip of up to 1 s */
#define LIMIT_NS (30 * SIM_S)
#define FLUSH_BYTES_MAX (32u << 10) /* in these runs */

/* NULL: the node is down. */
static struct partition *partition_on(struct fleet *c, unsigned i)
{
    struct shards *shards = c->nodes[i].node == NULL ? NULL : cluster_shards(node_cluster(c->nodes[i].node));
    uint64_t group = container_of(c, struct bank, fleet)->group;

    return shards == NULL ? NULL : partition_find(shards_of_group(shards, group), group);
}

/* From 1; 0: none. */
static unsigned leader_of(struct fleet *c)
{
    for (unsigned i = 0; i < c->n; i++) {
        if (partition_on(c, i) != NULL && partition_on(c, i)->replica.ready) {
            return i + 1;
        }
    }
    return 0;
}

static void await(struct fleet *c, bool (*reached)(struct fleet *c), const char *complaint)
{
    for (uint64_t end_ns = sim_world_now(c->world) + LIMIT_NS; !reached(c); sim_world_run_for(c->world, 20 * SIM_MS)) {
        if (sim_world_now(c->world) > end_ns) {
            oracle_violation(c->oracle, "%s: %s", c->workload.charges->timeouts != NULL ? "schedule" : "once", complaint);
        }
    }
}

/* ---- faults ------------------------------------------------------------------------------------------------------ */

/* A bit flips in each file of node @i, unless a start could take that for a torn write. */
static void rot(struct fleet *c, unsigned i)
{
    struct partition *p = partition_on(c, i);

    for (const struct sealed_file *f = p == NULL ? NULL : sealed_files(p->replica.group); f != NULL; f = f->next) {
        struct wal *wal = p->replica.shard->wal;
        const struct wal_item *item =
            f->whole ? wal_index_at(&wal_group_find(wal, f->log)->index, fleet_draw(c, 1, f->parts)) : NULL;
        char path[ENV_PATH_MAX];
        if (item != NULL && item->file < wal->n_slots &&
            item->position + FLUSH_BYTES_MAX < wal->slots[item->file]->synced_end) {
            wal_path(wal, "wal", wal->slots[item->file]->sequence, path);
            oracle_trace(c->oracle, "once: the file from %" PRIu64 " on rots on n%u", f->begin, i + 1);
            oracle_counts(c->oracle)->entries_rotted += sim_node_flip_bit(
                c->nodes[i].machine, path, item->position + WAL_ENTRY_OVERHEAD + fleet_draw(c, 0, item->length - 1), 0);
            wal_cache_shrink(wal, 0);
        }
    }
}

static void start_all(struct fleet *c)
{
    for (unsigned i = 0; i < c->n; i++) {
        fleet_node_start(&c->nodes[i]);
    }
}

static void fault(struct bank *b)
{
    struct fleet *c = &b->fleet;
    uint64_t dice = fleet_draw(c, 0, STRIKES + 4);

    b->from = leader_of(c);
    b->to = (b->from + (unsigned)fleet_draw(c, 0, 1)) % c->n + 1;
    if (dice < STRIKES && b->from != 0) {
        bank_strike(b, (enum strike)dice);
    } else if (dice == STRIKES) {
        rot(c, (unsigned)(c->params->seed % c->n));
    } else if (dice == STRIKES + 1) {
        for (unsigned i = 0; i < c->n; i++) {
            sim_node_kill(c->nodes[i].machine, SIM_END_POWER);
        }
    } else if (dice == STRIKES + 2 && b->from != 0) {
        fleet_node_stop(&c->nodes[b->from - 1]);
    } else {
        sim_node_kill(c->nodes[b->to - 1].machine, SIM_END_POWER);
        sim_world_run_for(c->world, fleet_draw(c, 500, 1500) * SIM_MS);
    }
    start_all(c);
    sim_world_run_for(c->world, fleet_draw(c, 20 * SIM_MS, 700 * SIM_MS));
}

/* ---- the run ----------------------------------------------------------------------------------------------------- */

static bool has_topic(struct fleet *c)
{
    const struct metadata_topic *t =
        metadata_fsm_topic_named(cluster_metadata(node_cluster(c->nodes[0].node)), TRANSFERS_TOPIC);

    c->workload.charges->group = t == NULL ? 0 : t->partitions[0].group;
    return t != NULL;
}

static bool has_handed_over(struct fleet *c)
{
    struct bank *b = container_of(c, struct bank, fleet);
    unsigned leader = leader_of(c);

    start_all(c);
    if (leader != 0 && leader != b->to) {
        b->from = leader;
        bank_strike(b, STRIKE_HAND_OVER);
    }
    return leader == b->to;
}

static bool all_have_paid(struct fleet *c)
{
    unsigned n = 0;

    start_all(c);
    while (n < PAYERS && client_payer.fresh(c->machines[0].clients[n])) {
        n++;
    }
    return n == PAYERS;
}

/* Each replica counts the same repeats as the oracle, and has in sound files what can be there. */
static bool is_settled(struct fleet *c)
{
    bool outlasts = c->workload.charges->window_ms * SIM_MS > LIMIT_NS;

    start_all(c); /* an orderly stop may end only now */
    charges_follow(c->workload.charges);
    for (unsigned i = 0; i < c->n; i++) {
        const struct partition *p = c->nodes[i].stopping ? NULL : partition_on(c, i);
        const struct once_state *s = p == NULL || p->replica.failed ? NULL : once_state_of(p->fsm);
        if (s == NULL || s->dropped != c->workload.charges->dropped || sealed_lacks(p->replica.group) ||
            s->recent.end - s->recent.first >= s->unit || (!outlasts && sealed_files(p->replica.group) != NULL)) {
            return false;
        }
    }
    return true;
}

static void start_payers(struct bank *b, bool (*has_topics)(struct fleet *c))
{
    struct fleet *c = &b->fleet;
    struct fleet_machine *m = fleet_machine_add(c, "c0");

    while (m->n < PAYERS) {
        m->kinds[m->n++] = &client_payer;
    }
    fleet_machine_start(m);
    await(c, has_topics, "the topic is not created");
    await(c, all_have_paid, "producers do not begin");
    b->group = c->workload.charges->group;
}

static void run(struct bank *b)
{
    struct fleet *c = &b->fleet;

    start_payers(b, has_topic);
    for (unsigned i = 0; i < FAULTS; i++) {
        fault(b);
    }
    sim_net_heal(c->world);
    for (unsigned node = 1; node <= c->n; node++) { /* only a leader shows what it remembers */
        b->to = node;
        await(c, has_handed_over, "a replica does not become the leader");
        c->workload.healed_ns = sim_world_now(c->world);
        await(c, all_have_paid, "a producer gets no acknowledgement");
    }
    c->workload.stop = true;
    await(c, is_settled, "a replica lacks files, keeps them after their window, or has miscounted the repeats");
}

void fleet_run_once(const struct fleet_params *params, struct fleet_result *result)
{
    struct charges *all = calloc(1, sizeof *all);
    struct bank *b = bank_new(params);
    struct fleet *c = &b->fleet;

    assert(all != NULL);
    all->oracle = c->oracle;
    all->window_ms = fleet_draw(c, 0, 1) == 0 ? 3600000 : (int64_t)fleet_draw(c, 1000, 5000);
    all->refuses = fleet_draw(c, 0, 3) == 0;
    all->by_header = fleet_draw(c, 0, 1) == 0;
    c->workload.charges = all;
    c->config.cache_bytes = fleet_draw(c, 0, 1) == 0 ? 4096 : 1u << 20;
    bank_form(b);
    run(b);
    bank_end(b, result);
    free(all);
}

/* ---- --schedule -------------------------------------------------------------------------------------------------- */

static bool has_schedule(struct fleet *c)
{
    const struct metadata_topic *target =
        metadata_fsm_topic_named(cluster_metadata(node_cluster(c->nodes[0].node)), TIMEOUTS_TARGET);
    bool exists = has_topic(c);

    c->workload.charges->timeouts->groups[0] = c->workload.charges->group;
    for (uint32_t i = 0; target != NULL && i < TIMEOUTS_TARGETS; i++) {
        c->workload.charges->timeouts->groups[1 + i] = target->partitions[i].group;
    }
    return exists;
}

static void follow_timeouts(struct sim_world *world, void *data)
{
    struct fleet *c = data;

    timeouts_follow(c->workload.charges->timeouts);
    if (!c->over) {
        sim_world_at(world, sim_world_now(world) + SIM_MS, follow_timeouts, c);
    }
}

static bool all_have_arrived(struct fleet *c)
{
    start_all(c);
    return timeouts_conclude(c->workload.charges->timeouts);
}

static void run_schedule(struct bank *b, struct timeouts *timeouts)
{
    struct fleet *c = &b->fleet;

    start_payers(b, has_schedule);
    follow_timeouts(c->world, c);
    for (unsigned i = 0; i < FAULTS; i++) {
        b->group = timeouts->groups[fleet_draw(c, 0, 1) == 0 ? 0 : fleet_draw(c, 1, TIMEOUTS_TARGETS)];
        fault(b);
    }
    sim_net_heal(c->world);
    c->workload.healed_ns = sim_world_now(c->world);
    await(c, all_have_paid, "a producer gets no acknowledgement");
    c->workload.stop = true;
    await(c, all_have_arrived, "a record that is due does not arrive, or gets no tombstone");
    c->over = true;
}

void fleet_run_schedule(const struct fleet_params *params, struct fleet_result *result)
{
    struct charges *all = calloc(1, sizeof *all);
    struct timeouts *timeouts = calloc(1, sizeof *timeouts);
    struct bank *b = bank_new(params);
    struct fleet *c = &b->fleet;

    assert(all != NULL && timeouts != NULL);
    all->oracle = timeouts->oracle = c->oracle;
    all->timeouts = timeouts;
    timeouts->target_has_once = fleet_draw(c, 0, 2) == 0;
    c->workload.charges = all;
    c->config.cache_bytes = fleet_draw(c, 0, 1) == 0 ? 4096 : 1u << 20;
    c->config.shards = params->seed % 3 == 0 ? 2 : 1;
    bank_form(b);
    if (fleet_draw(c, 0, 3) == 0) { /* too little for the node to distrust its clock */
        unsigned node = (unsigned)fleet_draw(c, 0, c->n - 1);
        sim_node_set_clock(c->nodes[node].machine, (int64_t)fleet_draw(c, 1000, 8000), 0);
        timeouts->tolerance_ms = MEASURED_CLOCK_MS;
    }
    run_schedule(b, timeouts);
    bank_end(b, result);
    free(timeouts);
    free(all);
}
