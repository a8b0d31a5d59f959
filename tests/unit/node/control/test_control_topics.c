/* Topics in a running cluster: on every node, the local groups match the metadata, even if nodes die. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "raft/wal/wal.h"
#include "tests/unit/node/fixture/node_fleet.h"

#include "raft/transport/internal.h"

static void topics_are_founded_on_all_replicas_and_deleted(void **state)
{
    (void)state;
    for (uint32_t shards = 1; shards <= 2; shards++) {
        struct fleet cl;
        uint32_t leads[4] = {0};
        fleet_init(&cl, 60 + shards, 3);
        for (uint32_t i = 1; i <= 3; i++) {
            fleet_node(&cl, i)->shards = shards;
            fleet_start(&cl, i);
        }
        assert_true(fleet_run_until(&cl, fleet_settled, NULL, 20000));
        for (uint32_t i = 1; i <= 3; i++) { /* any node accepts the request, leader or not */
            char name[16];
            snprintf(name, sizeof name, "topic-%u", i);
            assert_int_equal(fleet_create_topic(&cl, i, name, 6, 3), 0);
            assert_int_equal(fleet_create_topic(&cl, i, name, 6, 3), ERR_TOPIC_EXISTS);
        }
        assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
        /* The preferred leaders lead, and are spread evenly. */
        for (struct leader *l = fleet_node(&cl, 1)->control->cluster->leaders.table; l != NULL; l = l->hh.next) {
            leads[l->node] += l->group != METADATA_GROUP;
        }
        assert_int_equal(leads[1] + leads[2] + leads[3], 18);
        assert_in_range(leads[1], 4, 8);
        assert_in_range(leads[2], 4, 8);
        assert_in_range(leads[3], 4, 8);
        assert_int_equal(fleet_delete_topic(&cl, 2, "topic-2"), 0);
        assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
        assert_int_equal(HASH_COUNT(fleet_node(&cl, 1)->control->reconcile.table), 12);
        fleet_close(&cl);
    }
}

struct placing {
    struct control *control;
    uint32_t partitions;
    char *text;
    Cairn__Command__MetadataCommand *command;
};

static void place(struct env *env, void *data)
{
    struct placing *p = data;
    assert_int_equal(control_place_topic(p->control, "wide", p->partitions, 3, &p->command, p->text), 0);
}

static void the_leaders_of_a_node_spread_over_its_shards(void **state)
{
    enum { NODES = 3, SHARDS = 3, PARTITIONS = 270 };
    uint32_t leaders[NODES + 1][SHARDS] = {{0}};
    Cairn__Command__MetadataCommand *command;
    char text[ERRMSG_SIZE];
    struct fleet cl;
    (void)state;
    fleet_form(&cl, 63, NODES);
    struct placing placing = {.control = fleet_node(&cl, 1)->control, .partitions = PARTITIONS, .text = text};
    assert_true(sim_node_call(fleet_node(&cl, 1)->machine, place, &placing));
    command = placing.command;
    for (uint32_t i = 0; i < PARTITIONS; i++) { /* consecutive partitions get consecutive groups */
        leaders[command->create_topic->partitions[i]->nodes[0]][i % SHARDS]++;
    }
    for (uint32_t node = 1; node <= NODES; node++) {
        assert_int_equal(leaders[node][0] + leaders[node][1] + leaders[node][2], PARTITIONS / NODES);
        for (uint32_t shard = 0; shard < SHARDS; shard++) {
            assert_in_range(leaders[node][shard], 10, 50);
        }
    }
    cairn__command__metadata_command__free_unpacked(command, NULL);
    fleet_close(&cl);
}

#define TOPICS_AT_ONCE 19

static void created(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    assert_int_equal(error, 0);
}

static void create_at_once(struct env *env, void *data)
{
    static struct cluster_proposal proposals[TOPICS_AT_ONCE];

    for (uint32_t i = 0; i < TOPICS_AT_ONCE; i++) {
        Cairn__Command__MetadataCommand *command;
        char text[ERRMSG_SIZE];
        char name[16];
        snprintf(name, sizeof name, "small-%u", i);
        assert_int_equal(control_place_topic(data, name, 1, 3, &command, text), 0);
        proposals[i].done = created;
        cluster_propose(control_cluster(data), command, &proposals[i]);
        cairn__command__metadata_command__free_unpacked(command, NULL);
    }
}

static void topics_of_one_request_spread_over_all_nodes(void **state)
{
    struct placement_node nodes[METADATA_NODES_MAX];
    struct fleet cl;

    fleet_form(&cl, 64, 5);
    assert_int_equal(fleet_create_topic(&cl, 1, "first", 1, 3), 0);
    assert_true(sim_node_call(fleet_node(&cl, 1)->machine, create_at_once, fleet_node(&cl, 1)->control));
    fleet_run(&cl, 2000);
    assert_int_equal(placement_gather(fleet_node(&cl, 1)->control, nodes), 5);
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(nodes[i].leaders, 4);
        assert_in_range(nodes[i].replicas, 11, 13);
    }
    fleet_close(&cl);
}

static void a_node_that_was_away_founds_and_deletes_what_it_missed(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_form(&cl, 70, 3);
    assert_int_equal(fleet_create_topic(&cl, 1, "before", 4, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    fleet_kill(&cl, 3, SIM_END_POWER);
    fleet_run(&cl, 4000);
    assert_int_equal(fleet_create_topic(&cl, 1, "meanwhile", 4, 3), 0); /* two of its three can start */
    assert_int_equal(fleet_delete_topic(&cl, 2, "before"), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    fleet_start(&cl, 3);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 10000));
    assert_int_equal(HASH_COUNT(fleet_node(&cl, 3)->control->reconcile.table), 4);
    fleet_close(&cl);
}

/* Every start replays old commands. Groups that they created and deleted must not come back. */
static void deleted_topics_stay_deleted_over_restarts(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_form(&cl, 71, 3);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 4, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    assert_int_equal(fleet_delete_topic(&cl, 1, "t"), 0);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 2, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    for (uint32_t round = 0; round < 3; round++) {
        sim_world_power_cut(cl.world);
        for (uint32_t i = 1; i <= 3; i++) {
            fleet_start(&cl, i);
        }
        assert_true(fleet_run_until(&cl, fleet_matches, NULL, 10000));
        assert_int_equal(HASH_COUNT(fleet_node(&cl, 2)->control->reconcile.table), 2);
    }
    assert_int_equal(cl.not_opened, 0); /* the node does not even try */
    fleet_close(&cl);
}

/* Nodes die at disk operations while groups are founded and deleted. */
static void deaths_while_groups_are_made_and_deleted(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 25; seed++) {
        struct fleet cl;
        fleet_form(&cl, 7100 + seed, 3);
        for (uint32_t i = 1; i <= 3; i++) {
            fleet_node(&cl, i)->restart = true;
        }
        for (uint32_t round = 0; round < 4; round++) {
            uint32_t victim = 1 + (uint32_t)(sim_world_random(cl.world) % 3);
            uint32_t asked = victim % 3 + 1;
            char name[16];
            int rv;
            snprintf(name, sizeof name, "t%u", round);
            while (!sim_node_running(fleet_node(&cl, victim)->machine) ||
                   !sim_node_running(fleet_node(&cl, asked)->machine)) {
                fleet_run(&cl, 300);
            }
            sim_node_kill_at_op(fleet_node(&cl, victim)->machine, sim_world_random(cl.world) % 12,
                                sim_world_random(cl.world) % 2 == 0 ? SIM_END_POWER : SIM_END_KILL);
            rv = fleet_create_topic(&cl, asked, name, 5, 3);
            if (rv == 0 && round % 2 == 0 && fleet_node(&cl, asked)->control != NULL) {
                rv = fleet_delete_topic(&cl, asked, name);
            }
            assert_true(rv == 0 || rv == ERR_UNKNOWN_OUTCOME || rv == ERR_TIMEOUT || rv == ERR_LEADER_NOT_READY ||
                        rv == ERR_INVALID_REPLICAS || rv == ERR_NOT_FORMED);
            fleet_run(&cl, sim_world_random(cl.world) % 1500);
        }
        assert_true(fleet_run_until(&cl, fleet_matches, NULL, 20000));
        assert_int_equal(cl.n_working, 1);
        fleet_close(&cl);
    }
}

static bool everybody_knows_the_leaders(struct fleet *cl, void *data)
{
    const struct control *first = NULL;
    (void)data;
    for (uint32_t i = 0; i < cl->n; i++) {
        const struct control *c = cl->nodes[i].control;
        if (c == NULL) {
            continue;
        }
        if (first == NULL) {
            first = c;
        }
        for (struct leader *l = first->cluster->leaders.table; l != NULL; l = l->hh.next) {
            uint32_t node = cluster_leader_of(c->cluster, l->group, NULL);
            if (node == 0 || node != l->node || fleet_node(cl, node)->control == NULL) {
                return false;
            }
        }
    }
    return true;
}

static bool preferred_lead(struct fleet *cl, void *data)
{
    const struct control *c = cl->nodes[0].control;
    (void)data;
    list_for_each (pos, metadata_fsm_topics(c->cluster->metadata.fsm)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        for (uint32_t p = 0; p < t->n_partitions; p++) {
            if (cluster_leader_of(c->cluster, t->partitions[p].group, NULL) != t->partitions[p].preferred_node) {
                return false;
            }
        }
    }
    return true;
}

static void hundreds_of_leaders_are_back_soon(void **state)
{
    struct fleet cl;

    fleet_form(&cl, 81, 3);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 900, 3), 0);
    assert_true(fleet_run_until(&cl, preferred_lead, NULL, 30000));
    fleet_kill(&cl, 2, SIM_END_KILL);
    assert_true(fleet_run_until(&cl, everybody_knows_the_leaders, NULL, 10000));
    fleet_start(&cl, 2);
    assert_true(fleet_run_until(&cl, preferred_lead, NULL, 25000));
    fleet_close(&cl);
}

static void leaders_move_away_at_a_death_and_back_after_it(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_form(&cl, 80, 4); /* the fourth node has no replica of some groups, but the others tell it who leads them */
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 12, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    assert_true(fleet_run_until(&cl, preferred_lead, NULL, 30000));
    fleet_kill(&cl, 2, SIM_END_POWER);
    assert_true(fleet_run_until(&cl, everybody_knows_the_leaders, NULL, 10000));
    fleet_start(&cl, 2);
    assert_true(fleet_run_until(&cl, preferred_lead, NULL, 60000));
    assert_true(fleet_run_until(&cl, everybody_knows_the_leaders, NULL, 10000));
    fleet_close(&cl);
}

struct fullness {
    struct fleet_node *node;
    bool full;
};

static void set_full(struct env *env, void *data)
{
    struct fullness *f = data;
    (void)env;
    leaders_note_full(f->node->control->cluster, 0, f->full);
}

static bool leads_nothing(struct fleet *cl, void *data)
{
    const struct fullness *f = data;
    const struct leader *at = NULL;
    uint64_t group;
    (void)cl;
    while (cluster_led_next(f->node->control->cluster, &at, &group)) {
        if (group != METADATA_GROUP) {
            return false;
        }
    }
    return true;
}

static void a_node_whose_log_is_full_leads_no_partition(void **state)
{
    struct fleet cl;
    struct fullness f = {.full = true};
    (void)state;
    fleet_form(&cl, 82, 3);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 12, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    assert_true(fleet_run_until(&cl, preferred_lead, NULL, 30000));
    f.node = fleet_node(&cl, 2);
    assert_true(sim_node_call(f.node->machine, set_full, &f));
    assert_true(fleet_run_until(&cl, leads_nothing, &f, 5000));
    sim_world_run_for(cl.world, 30 * SIM_S); /* it gets no leadership back */
    assert_true(leads_nothing(&cl, &f));
    f.full = false;
    assert_true(sim_node_call(f.node->machine, set_full, &f));
    assert_true(fleet_run_until(&cl, preferred_lead, NULL, 60000));
    fleet_close(&cl);
}

/* Node 2 leads what prefers it, except on its first shard. */
static bool only_the_first_shard_has_left(struct fleet *cl, void *data)
{
    const struct control *c = fleet_node(cl, 1)->control;
    const struct metadata_topic *t = metadata_fsm_topic_named(c->metadata, "t");
    uint32_t kept = 0;
    uint32_t left = 0;

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct metadata_partition *p = &t->partitions[i];
        bool is_full = shards_of_group(fleet_node(cl, 2)->control->shards, p->group) ==
                       shards_at(fleet_node(cl, 2)->control->shards, 0);
        if (cluster_log_full(c->cluster, 2, p->group) != is_full ||
            (cluster_leader_of(c->cluster, p->group, NULL) == 2) != (p->preferred_node == 2 && !is_full)) {
            return false;
        }
        kept += p->preferred_node == 2 && !is_full;
        left += p->preferred_node == 2 && is_full;
    }
    return kept > 0 && left > 0;
}

static void a_full_disk_costs_a_node_only_the_leaderships_on_it(void **state)
{
    struct fleet cl;
    struct fullness f = {.full = true};
    (void)state;
    fleet_init(&cl, 82, 3);
    for (uint32_t id = 1; id <= 3; id++) {
        fleet_node(&cl, id)->shards = id == 2 ? 2 : 3;
        fleet_start(&cl, id);
    }
    assert_true(fleet_run_until(&cl, fleet_settled, NULL, 30000));
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 48, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    assert_true(fleet_run_until(&cl, preferred_lead, NULL, 30000));
    f.node = fleet_node(&cl, 2);
    assert_true(sim_node_call(f.node->machine, set_full, &f));
    assert_true(fleet_run_until(&cl, only_the_first_shard_has_left, NULL, 5000));
    sim_world_run_for(cl.world, 30 * SIM_S);
    assert_true(only_the_first_shard_has_left(&cl, NULL));
    fleet_close(&cl);
}

/* In the eyes of node 1. */
static bool leads_nothing_any_more(struct fleet *cl, void *data)
{
    const struct fullness *f = data;
    for (const struct leader *l = fleet_node(cl, 1)->control->cluster->leaders.table; l != NULL; l = l->hh.next) {
        if (l->group != METADATA_GROUP && l->node == f->node->id) {
            return false;
        }
    }
    return true;
}

/* The others lead what it led until its writes end again. */
static void a_node_whose_disk_stands_still_leads_no_partition(void **state)
{
    struct fleet cl;
    struct fullness f = {0};
    struct sim_disk_knobs usual;
    (void)state;
    fleet_form(&cl, 83, 3);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 12, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    assert_true(fleet_run_until(&cl, preferred_lead, NULL, 30000));
    f.node = fleet_node(&cl, fleet_metadata_leader(&cl)->id == 2 ? 3 : 2);
    usual = *sim_node_disk_knobs(f.node->machine);
    sim_node_disk_knobs(f.node->machine)->sync_min_ns = sim_node_disk_knobs(f.node->machine)->sync_max_ns = 50 * SIM_MS;
    assert_int_equal(fleet_create_topic(&cl, 1, "slow", 1, 3), 0); /* from now on its loop does not sync by itself */
    sim_node_disk_knobs(f.node->machine)->sync_min_ns = sim_node_disk_knobs(f.node->machine)->sync_max_ns = 12 * SIM_S;
    assert_int_equal(fleet_create_topic(&cl, 1, "still", 1, 3), 0); /* it has to write something */
    assert_true(fleet_run_until(&cl, leads_nothing_any_more, &f, 5000));
    *sim_node_disk_knobs(f.node->machine) = usual;
    assert_true(fleet_run_until(&cl, preferred_lead, NULL, 60000));
    fleet_close(&cl);
}

static bool is_writing(struct fleet *cl, void *data)
{
    const struct fullness *f = data;
    return wal_flush_ms(shard_wal(shards_at(f->node->control->shards, 0))) > 0;
}

static bool counts_as_full(struct fleet *cl, void *data)
{
    const struct fullness *f = data;
    return cluster_node_full(f->node->control->cluster, f->node->id);
}

static void a_pause_during_a_write_is_not_blamed_on_the_disk(void **state)
{
    struct fleet cl;
    struct fullness f = {0};
    (void)state;
    fleet_form(&cl, 84, 3);
    f.node = fleet_node(&cl, fleet_metadata_leader(&cl)->id == 2 ? 3 : 2);
    sim_node_disk_knobs(f.node->machine)->sync_min_ns = sim_node_disk_knobs(f.node->machine)->sync_max_ns = 500 * SIM_MS;
    assert_int_equal(fleet_create_topic(&cl, 1, "slow", 1, 3), 0); /* from now on its loop does not sync by itself */
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 1, 3), 0);
    assert_true(fleet_run_until(&cl, is_writing, &f, 5000));
    sim_node_pause(f.node->machine);
    sim_world_run_for(cl.world, 3 * SIM_S);
    sim_node_resume(f.node->machine);
    assert_false(fleet_run_until(&cl, counts_as_full, &f, 3000));
    fleet_close(&cl);
}

static struct group *metadata_group(const struct fleet_node *n)
{
    return cluster_metadata_group(n->control->cluster);
}

static void hand_metadata_to(struct env *env, void *data)
{
    const struct fleet_node *to = data;
    (void)env;
    assert_int_equal(group_transfer(metadata_group(fleet_metadata_leader(to->cluster)), to->id), 0);
}

/* The request to take over waits in the socket of the frozen node, long after the leader has given up. */
static void a_node_that_thaws_ignores_an_old_hand_over(void **state)
{
    struct fleet_node *leader;
    struct fleet_node *frozen;
    struct fleet cl;
    uint64_t term;
    (void)state;
    fleet_form(&cl, 85, 3);
    sim_world_run_for(cl.world, 2 * SIM_S);
    leader = fleet_metadata_leader(&cl);
    frozen = fleet_node(&cl, leader->id % 3 + 1);
    term = core_term(group_core(metadata_group(leader)));
    sim_node_pause(frozen->machine);
    assert_true(sim_node_call(leader->machine, hand_metadata_to, frozen));
    sim_world_run_for(cl.world, 3 * SIM_S);
    sim_node_resume(frozen->machine);
    sim_world_run_for(cl.world, 2 * SIM_S);
    assert_int_equal(core_term(group_core(metadata_group(leader))), term);
    assert_true(sim_node_call(leader->machine, hand_metadata_to, frozen));
    sim_world_run_for(cl.world, 100 * SIM_MS);
    assert_ptr_equal(fleet_metadata_leader(&cl), frozen);
    fleet_close(&cl);
}

struct hand_over {
    struct fleet_node *node;
    bool done;
};

static void handed_over(void *data)
{
    ((struct hand_over *)data)->done = true;
}

static void start_hand_over(struct env *env, void *data)
{
    struct hand_over *h = data;
    (void)env;
    control_hand_over(h->node->control, 5000, NULL, handed_over, h);
}

static bool hand_over_done(struct fleet *cl, void *data)
{
    (void)cl;
    return ((struct hand_over *)data)->done;
}

static void a_planned_stop_hands_everything_over_first(void **state)
{
    struct fleet cl;
    struct hand_over h = {0};
    (void)state;
    fleet_form(&cl, 81, 3);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 12, 3), 0);
    /* no other node can lead these, so the stop does not wait for them */
    assert_int_equal(fleet_create_topic(&cl, 1, "alone", 3, 1), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    h.node = fleet_metadata_leader(&cl);
    assert_true(h.node->control->cluster->leaders.own > 1);
    assert_true(sim_node_call(h.node->machine, start_hand_over, &h));
    assert_true(fleet_run_until(&cl, hand_over_done, &h, 450));
    assert_in_range(h.node->control->cluster->leaders.own, 0, 2);
    assert_true(fleet_run_until(&cl, everybody_knows_the_leaders, NULL, 2000));
    fleet_close(&cl);
}

#define BURST 64

struct burst {
    struct fleet_node *node;
    uint32_t done;
    uint32_t ok;
    uint32_t unknown;
    int error;
    int64_t ids[BURST]; /* of those that succeeded */
    struct burst_item {
        struct cluster_proposal proposal;
        struct burst *burst;
    } items[BURST];
};

static void burst_done(struct cluster_proposal *p, int error, const struct metadata_reply *reply)
{
    struct burst *b = container_of(p, struct burst_item, proposal)->burst;
    b->done++;
    if (error == 0) {
        b->ids[b->ok++] = reply->value;
    }
    b->unknown += error == ERR_UNKNOWN_OUTCOME;
    b->error = error;
}

static void start_burst(struct env *env, void *data)
{
    struct burst *b = data;
    (void)env;
    for (uint32_t i = 0; i < BURST; i++) {
        Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
        Cairn__Command__AllocateProducerIds body = CAIRN__COMMAND__ALLOCATE_PRODUCER_IDS__INIT;
        body.node = b->node->id;
        body.count = 1;
        command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ALLOCATE_PRODUCER_IDS;
        command.allocate_producer_ids = &body;
        b->items[i].burst = b;
        b->items[i].proposal.done = burst_done;
        b->items[i].proposal.timeout_ms = 8000;
        cluster_propose(b->node->control->cluster, &command, &b->items[i].proposal);
    }
}

static bool burst_ended(struct fleet *cl, void *data)
{
    (void)cl;
    return ((struct burst *)data)->done == BURST;
}

/* Every proposal gets one answer. If it says success, the topic exists. If the outcome is unknown, it may exist. */
static void proposals_survive_the_leaders_death(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct fleet cl;
        struct burst b = {0};
        struct fleet_node *leader;
        fleet_form(&cl, 8300 + seed, 3);
        leader = fleet_metadata_leader(&cl);
        b.node = fleet_node(&cl, leader->id % 3 + 1);
        assert_true(sim_node_call(b.node->machine, start_burst, &b));
        sim_world_run_for(cl.world, sim_world_random(cl.world) % (4 * SIM_MS));
        fleet_kill(&cl, leader->id, SIM_END_POWER);
        assert_true(fleet_run_until(&cl, burst_ended, &b, 15000));
        assert_int_equal(b.ok + b.unknown, BURST);
        for (uint32_t i = 0; i < b.ok; i++) { /* each proposal got its own answer */
            assert_true(b.ids[i] > 0);
            for (uint32_t k = 0; k < i; k++) {
                assert_true(b.ids[i] != b.ids[k]);
            }
        }
        fleet_close(&cl);
    }
}

static void end_way_back(struct env *env, void *data)
{
    const struct burst *b = data;
    struct transport *t = cluster_transport(fleet_metadata_leader(b->node->cluster)->control->cluster);
    (void)env;
    link_close(peer_find(t, b->node->id)->out[TRANSPORT_URGENT], "the test ends it", ERR_CLOSED);
}

/* The link that carries a proposal stays, and the one for its answer ends: a moment before, or a moment after. */
static void proposals_do_not_wait_for_answers_that_are_lost(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 6; seed++) {
        struct fleet cl;
        struct burst b = {0};
        struct fleet_node *leader;
        bool before = seed % 2 == 0;
        fleet_form(&cl, 8400 + seed, 3);
        leader = fleet_metadata_leader(&cl);
        b.node = fleet_node(&cl, leader->id % 3 + 1);
        assert_true(before || sim_node_call(b.node->machine, start_burst, &b));
        assert_true(sim_node_call(leader->machine, end_way_back, &b));
        sim_world_run_for(cl.world, 5 * SIM_MS);
        assert_true(!before || sim_node_call(b.node->machine, start_burst, &b));
        assert_true(fleet_run_until(&cl, burst_ended, &b, 2000));
        assert_int_equal(b.ok + (before ? 0 : b.unknown), BURST);
        fleet_close(&cl);
    }
}

struct question {
    struct burst from;
    struct cluster_ask ask;
    bool ended;
    int error;
};

static void question_ended(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    struct question *q = container_of(ask, struct question, ask);
    q->ended = true;
    q->error = error;
}

/* The other node answers when it has applied an entry that never comes, or after its own time limit. */
static void start_question(struct env *env, void *data)
{
    static const uint8_t index[8] = {1, 1, 1, 1, 1, 1, 1, 1};
    struct question *q = data;
    (void)env;
    cluster_ask(q->from.node->control->cluster, &q->ask, index, sizeof index);
}

static bool is_ended(struct fleet *cl, void *data)
{
    (void)cl;
    return ((struct question *)data)->ended;
}

static void questions_do_not_wait_for_answers_that_are_lost(void **state)
{
    struct question q = {.ask = {.subject = CLUSTER_ASK_APPLY, .done = question_ended}};
    struct fleet_node *leader;
    struct fleet cl;
    (void)state;
    fleet_form(&cl, 8410, 3);
    leader = fleet_metadata_leader(&cl);
    q.ask.node = leader->id;
    q.from.node = fleet_node(&cl, leader->id % 3 + 1);
    assert_true(sim_node_call(q.from.node->machine, start_question, &q));
    assert_false(fleet_run_until(&cl, is_ended, &q, 500));
    assert_true(sim_node_call(leader->machine, end_way_back, &q.from));
    assert_true(fleet_run_until(&cl, is_ended, &q, 500));
    assert_int_equal(q.error, ERR_TIMEOUT);
    fleet_close(&cl);
}

#define LONG_QUESTION_BYTES (3u << 20) /* more than a frame */

struct long_question {
    struct question q;
    uint8_t *bytes;
    size_t size;
};

static void echo(void *data, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    cluster_answer(data, node, id, bytes, size);
}

static void echoed(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    const struct long_question *l = container_of(ask, struct long_question, q.ask);

    question_ended(ask, error, bytes, size);
    assert_true(error != 0 || (size == l->size && memcmp(bytes, l->bytes, size) == 0));
}

static void start_long_question(struct env *env, void *data)
{
    struct long_question *l = data;

    l->q.ended = false;
    cluster_ask(l->q.from.node->control->cluster, &l->q.ask, l->bytes, l->size);
}

static void questions_and_answers_may_be_larger_than_a_frame(void **state)
{
    struct long_question l = {.q.ask = {.node = 2, .subject = CLUSTER_ASK_BACKUP, .done = echoed},
                              .bytes = calloc(1, CLUSTER_ASK_MAX_BYTES + 1),
                              .size = LONG_QUESTION_BYTES};
    struct fleet cl;

    for (size_t i = 0; i < l.size; i++) {
        l.bytes[i] = (uint8_t)(i % 251);
    }
    fleet_form(&cl, 8411, 2);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 1, 2), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 10000));
    l.q.from.node = fleet_node(&cl, 1);
    cluster_on_ask(fleet_node(&cl, 2)->control->cluster, CLUSTER_ASK_BACKUP, echo, fleet_node(&cl, 2)->control->cluster);
    assert_true(sim_node_call(l.q.from.node->machine, start_long_question, &l));
    assert_true(fleet_run_until(&cl, is_ended, &l.q, 10000));
    assert_int_equal(l.q.error, 0);
    l.size = CLUSTER_ASK_MAX_BYTES + 1;
    assert_true(sim_node_call(l.q.from.node->machine, start_long_question, &l));
    assert_int_equal(l.q.error, ERR_TOO_BIG);
    fleet_close(&cl);
    free(l.bytes);
}

static void start_bad_delete(struct env *env, void *data)
{
    struct burst *b = data;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DeleteTopic body = CAIRN__COMMAND__DELETE_TOPIC__INIT;
    struct uuid nobody = {{9}};
    (void)env;
    body.topic_id.data = nobody.bytes;
    body.topic_id.len = sizeof nobody.bytes;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_TOPIC;
    command.delete_topic = &body;
    b->items[0].burst = b;
    b->items[0].proposal.done = burst_done;
    cluster_propose(b->node->control->cluster, &command, &b->items[0].proposal);
}

static bool one_done(struct fleet *cl, void *data)
{
    (void)cl;
    return ((struct burst *)data)->done == 1;
}

static void a_refusal_of_the_state_machine_reaches_the_proposer(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_form(&cl, 84, 3);
    for (uint32_t i = 1; i <= 3; i++) {
        struct burst b = {.node = fleet_node(&cl, i)};
        assert_true(sim_node_call(b.node->machine, start_bad_delete, &b));
        assert_true(fleet_run_until(&cl, one_done, &b, 5000));
        assert_int_equal(b.error, ERR_UNKNOWN_TOPIC);
    }
    fleet_close(&cl);
}

static void newer_terms_win_and_lost_hints_come_again(void **state)
{
    struct fleet cl;
    struct control *c;
    uint64_t group = 0;
    uint32_t leader;
    (void)state;
    fleet_form(&cl, 85, 4);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 12, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    c = fleet_node(&cl, 4)->control;
    leaders_note(c->cluster, 1u << 20, 5, 2);
    leaders_note(c->cluster, 1u << 20, 4, 3);
    assert_int_equal(cluster_leader_of(c->cluster, 1u << 20, NULL), 2);
    leaders_note(c->cluster, 1u << 20, 5, 0);
    assert_int_equal(cluster_leader_of(c->cluster, 1u << 20, NULL), 2);
    leaders_note(c->cluster, 1u << 20, 6, 0);
    assert_int_equal(cluster_leader_of(c->cluster, 1u << 20, NULL), 0);
    leaders_note(c->cluster, 1u << 20, 5, 2);
    assert_int_equal(cluster_leader_of(c->cluster, 1u << 20, NULL), 0);
    leaders_note(c->cluster, 1u << 20, 5000, 0); /* a leader has skipped terms, and stopped */
    leaders_note(c->cluster, 1u << 20, 7, 3);
    assert_int_equal(cluster_leader_of(c->cluster, 1u << 20, NULL), 3);
    cluster_leader_forget(c->cluster, 1u << 20);
    for (struct leader *l = c->cluster->leaders.table; l != NULL && group == 0; l = l->hh.next) {
        group = l->group != METADATA_GROUP && reconcile_find(c, l->group) == NULL ? l->group : 0;
    }
    assert_true(group != 0);
    leader = cluster_leader_of(c->cluster, group, NULL);
    cluster_leader_forget(c->cluster, group);
    fleet_run(&cl, CLUSTER_LEADERS_ALL_MS + 1000);
    assert_int_equal(cluster_leader_of(c->cluster, group, NULL), leader);
    fleet_close(&cl);
}

/* For groups with one of two replicas on node 4, no node names a living node as leader. */
static bool nobody_leads_without_a_majority(struct fleet *cl, void *data)
{
    (void)data;
    for (uint32_t i = 1; i <= 3; i++) {
        const struct cluster *c = fleet_node(cl, i)->control->cluster;

        list_for_each (pos, metadata_fsm_topics(c->metadata.fsm)) {
            const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
            for (uint32_t p = 0; p < t->n_partitions; p++) {
                const struct metadata_partition *part = &t->partitions[p];
                uint32_t leader = cluster_leader_of(c, part->group, NULL);

                if ((part->replicas[0].node == 4 || part->replicas[1].node == 4) && leader != 0 && leader != 4) {
                    return false;
                }
            }
        }
    }
    return true;
}

static void a_leader_that_lost_its_majority_is_named_no_more(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_form(&cl, 86, 4);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 12, 2), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    assert_true(fleet_run_until(&cl, preferred_lead, NULL, 30000));
    assert_false(nobody_leads_without_a_majority(&cl, NULL));
    fleet_kill(&cl, 4, SIM_END_KILL);
    assert_true(fleet_run_until(&cl, nobody_leads_without_a_majority, NULL, 20000));
    fleet_start(&cl, 4);
    assert_true(fleet_run_until(&cl, preferred_lead, NULL, 60000));
    fleet_close(&cl);
}

struct corruption {
    struct fleet_node *node;
    uint64_t group;
};

static void corrupt(struct env *env, void *data)
{
    struct corruption *x = data;
    struct shard *shard = shards_of_group(cluster_shards(x->node->control->cluster), x->group);
    (void)env;
    fleet_node_rots(x->node);
    group_fail(partition_group(partition_find(shard, x->group)), ERR_CORRUPT, "what it read was not what it wrote");
}

/* The replica of @group on @id is a new one. It runs, and is one of three voters. */
struct healed {
    uint64_t group;
    uint32_t id;
    uint64_t old_replica;
};

static bool healed(struct fleet *cl, void *data)
{
    const struct healed *h = data;
    struct control *c = fleet_node(cl, h->id)->control;
    uint32_t leader = c == NULL ? 0 : cluster_leader_of(c->cluster, h->group, NULL);
    const struct core_config *config;
    struct partition *p;
    struct local *l;

    if (leader == 0 || fleet_node(cl, leader)->control == NULL || !fleet_matches(cl, NULL)) {
        return false;
    }
    l = reconcile_find(c, h->group);
    p = partition_find(shards_of_group(cluster_shards(fleet_node(cl, leader)->control->cluster), h->group), h->group);
    if (l == NULL || l->replica == h->old_replica || l->state != LOCAL_OPEN || p == NULL) {
        return false;
    }
    config = group_config(partition_group(p));
    return config->n == 3 && core_config_voters(config) == 3 && core_config_find(config, h->old_replica) == NULL &&
           core_config_find(config, l->replica) != NULL;
}

static bool knows_its_replicas(struct fleet *cl, void *data)
{
    const struct fleet_node *node = data;
    return node->control != NULL && node->control->reconcile.scanned;
}

static void a_corrupt_replica_is_replaced_from_its_peers(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 12; seed++) {
        struct fleet cl;
        struct corruption x;
        struct healed h;
        const struct metadata_topic *t;
        fleet_form(&cl, 9000 + seed, 3);
        assert_int_equal(fleet_create_topic(&cl, 1, "t", 3, 3), 0);
        assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
        t = metadata_fsm_topic_named(cluster_metadata(fleet_node(&cl, 1)->control->cluster), "t");
        x.group = h.group = t->partitions[seed % 3].group;
        h.id = 1 + (uint32_t)seed / 3 % 3;
        x.node = fleet_node(&cl, h.id); /* leader or follower */
        h.old_replica = reconcile_find(x.node->control, x.group)->replica;
        assert_true(sim_node_call(x.node->machine, corrupt, &x));
        if (seed >= 6) { /* and the node dies during the replacement, more than once */
            x.node->restart = true;
            for (uint32_t i = 0; i < 4; i++) {
                if (sim_node_running(x.node->machine)) {
                    sim_node_kill_at_op(x.node->machine, sim_world_random(cl.world) % 6, SIM_END_POWER);
                }
                fleet_run(&cl, sim_world_random(cl.world) % 1500);
            }
            fleet_run(&cl, 300);
            assert_true(fleet_run_until(&cl, knows_its_replicas, x.node, 60000));
            if (reconcile_find(x.node->control, x.group) != NULL &&
                reconcile_find(x.node->control, x.group)->replica == h.old_replica &&
                reconcile_find(x.node->control, x.group)->state == LOCAL_OPEN) {
                fleet_close(&cl); /* it died before it asked for a replacement, and its data is not damaged */
                continue;
            }
        }
        assert_true(fleet_run_until(&cl, healed, &h, 60000));
        /* Once more: a successor can be replaced in the same way as a founder. */
        h.old_replica = reconcile_find(x.node->control, x.group)->replica;
        assert_true(sim_node_call(x.node->machine, corrupt, &x));
        assert_true(fleet_run_until(&cl, healed, &h, 60000));
        fleet_close(&cl);
    }
}

static uint32_t group_leader(struct fleet *cl, uint64_t group)
{
    for (uint32_t id = 1; id <= 3; id++) {
        struct control *c = fleet_node(cl, id)->control;
        if (cluster_leader_of(c->cluster, group, NULL) == id) {
            return id;
        }
    }
    return 0;
}

/* A leader that does not know the successor yet must not confuse it with the replica that it replaced. */
static void a_lagging_read_model_removes_no_successor(void **state)
{
    struct fleet cl;
    struct corruption x;
    struct healed h;
    struct metadata_partition *lagging = NULL;
    struct local *l;
    uint64_t successor;
    (void)state;
    fleet_form(&cl, 9100, 3);
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 1, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    x.group = h.group = metadata_fsm_topic_named(cluster_metadata(fleet_node(&cl, 1)->control->cluster), "t")->partitions[0].group;
    h.id = group_leader(&cl, x.group) % 3 + 1; /* a follower */
    x.node = fleet_node(&cl, h.id);
    h.old_replica = reconcile_find(x.node->control, x.group)->replica;
    assert_true(sim_node_call(x.node->machine, corrupt, &x));
    assert_true(fleet_run_until(&cl, healed, &h, 60000));
    successor = reconcile_find(x.node->control, x.group)->replica;
    cl.sim->oracles_off = FLEET_ORACLE_HISTORY; /* the metadata is changed in place */
    for (uint32_t id = 1; id <= 3; id++) { /* any node may lead */
        struct control *c = fleet_node(&cl, id)->control;
        lagging = (struct metadata_partition *)(uintptr_t)metadata_fsm_partition_of_group(cluster_metadata(c->cluster), x.group);
        for (uint32_t i = 0; id != h.id && i < lagging->n_replicas; i++) {
            if (lagging->replicas[i].replica == successor) {
                lagging->replicas[i].replica = h.old_replica;
            }
        }
        l = reconcile_find(c, x.group);
        assert_non_null(l);
        l->members_settled = 0;
    }
    for (uint32_t i = 0; i < 50; i++) {
        uint32_t leader = group_leader(&cl, x.group);
        struct partition *p;
        fleet_run(&cl, 100);
        p = leader == 0 ? NULL : partition_find(shards_of_group(cluster_shards(fleet_node(&cl, leader)->control->cluster), x.group), x.group);
        assert_true(p == NULL || core_config_find(group_config(partition_group(p)), successor) != NULL);
    }
    fleet_close(&cl);
}

/* A group is founded only after the leader has confirmed the metadata, whatever the local copy says. */
static void nothing_is_founded_from_unconfirmed_metadata(void **state)
{
    struct fleet cl;
    struct control *c;
    (void)state;
    fleet_form(&cl, 86, 3);
    c = fleet_node(&cl, 3)->control;
    c->cluster->metadata.confirmed = false;
    c->cluster->metadata.confirming = true; /* as if its barrier took a long time */
    assert_int_equal(fleet_create_topic(&cl, 1, "t", 4, 3), 0);
    fleet_run(&cl, 3000);
    assert_int_equal(metadata_fsm_topic_count(cluster_metadata(c->cluster)), 1);
    assert_int_equal(HASH_COUNT(c->reconcile.table), 0);
    c->cluster->metadata.confirming = false;
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
    assert_int_equal(HASH_COUNT(c->reconcile.table), 4);
    fleet_close(&cl);
}

static void unlink_one(void *data, const char *name)
{
    struct env *env = data;
    char path[ENV_PATH_MAX];
    snprintf(path, sizeof path, "/var/cairn/shard-0/%s", name);
    assert_int_equal(env_path_unlink(env, path), 0);
}

static void empty_log(struct env *env, void *data)
{
    (void)data;
    assert_int_equal(env_dir_list(env, "/var/cairn/shard-0", unlink_one, env), 0);
    assert_int_equal(env_dir_sync(env, "/var/cairn/shard-0"), 0);
    env_loop_stop(env);
}

static void a_node_that_lost_its_log_does_not_start(void **state)
{
    struct sim_program program = {.start = empty_log};
    struct fleet cl;
    (void)state;
    fleet_form(&cl, 87, 3);
    fleet_kill(&cl, 2, SIM_END_KILL);
    fleet_node_rots(fleet_node(&cl, 2));
    sim_node_start(fleet_node(&cl, 2)->machine, &program);
    fleet_run(&cl, 1000);
    assert_false(sim_node_running(fleet_node(&cl, 2)->machine));
    fleet_start(&cl, 2);
    fleet_run(&cl, 5000); /* it asks the others whether an operator has allowed it */
    assert_int_equal(fleet_node(&cl, 2)->refusal, ERR_DISK_WIPED);
    assert_non_null(strstr(fleet_node(&cl, 2)->text, "shard-0"));
    fleet_close(&cl);
}

struct log_files {
    struct fleet_node *node;
    char paths[8][ENV_PATH_MAX];
    uint32_t n;
};

static void note_file(void *data, const char *name)
{
    struct log_files *files = data;
    if ((strncmp(name, "wal-", 4) == 0 || strncmp(name, "pack-", 5) == 0) && files->n < 8) {
        snprintf(files->paths[files->n++], ENV_PATH_MAX, "/var/cairn/shard-1/%s", name);
    }
}

/* Changes one bit somewhere in the files, but not in a zero byte, which may be unused. */
static void flip_something(struct fleet *cl, const struct log_files *files)
{
    for (uint32_t i = 0; i < 100000; i++) {
        const char *path = files->paths[sim_world_random(cl->world) % files->n];
        uint64_t at = sim_world_random(cl->world) % (256u << 10);
        uint8_t byte = 0;
        if (sim_node_file_peek(files->node->machine, path, at, &byte, 1) == 1 && byte != 0) {
            assert_true(fleet_node_flip_bit(files->node, path, at, (unsigned)(sim_world_random(cl->world) % 8)));
            return;
        }
    }
    fail_msg("nothing is written in these files");
}

static bool has_corrupt_replica(struct fleet *cl, void *data)
{
    const struct control *c = ((struct fleet_node *)data)->control;
    for (const struct local *l = c != NULL ? c->reconcile.table : NULL; l != NULL; l = l->hh.next) {
        if (l->corrupt) {
            return true;
        }
    }
    return false;
}

/* One bit changes anywhere in the log of the second shard. If the data is not needed any more, the node may not notice.
 * If it cannot know what it lost, it refuses to start. Otherwise the damaged replicas are replaced. A term never has
 * two leaders. */
static void a_flipped_bit_on_disk_is_healed_or_refused(void **state)
{
    uint32_t damaged = 0;
    uint32_t refused = 0;
    (void)state;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct fleet cl;
        struct log_files file = {0};
        const struct control *c;
        fleet_init(&cl, 9500 + seed, 3);
        for (uint32_t i = 1; i <= 3; i++) {
            fleet_node(&cl, i)->shards = 2;
            fleet_start(&cl, i);
        }
        assert_true(fleet_run_until(&cl, fleet_settled, NULL, 20000));
        assert_int_equal(fleet_create_topic(&cl, 1, "t", 6, 3), 0);
        assert_true(fleet_run_until(&cl, fleet_matches, NULL, 5000));
        fleet_run(&cl, 3000);
        fleet_kill(&cl, 3, SIM_END_POWER);
        file.node = fleet_node(&cl, 3);
        assert_true(sim_node_list(file.node->machine, "/var/cairn/shard-1", note_file, &file));
        assert_true(file.n > 0);
        flip_something(&cl, &file);
        fleet_start(&cl, 3);
        damaged += fleet_run_until(&cl, has_corrupt_replica, file.node, 500); /* it may be replaced within this time */
        fleet_run(&cl, 500);
        if (file.node->open_error != 0) {
            assert_true(file.node->open_error == ERR_DISK_WIPED || file.node->open_error == ERR_CORRUPT);
            assert_true(file.node->text[0] != '\0');
            refused++;
            fleet_close(&cl);
            continue;
        }
        c = file.node->control;
        assert_non_null(c);
        if (!fleet_run_until(&cl, fleet_matches, NULL, 60000)) {
            fail_msg("seed %d: not healed", (int)seed);
        }
        for (struct local *l = c->reconcile.table; l != NULL; l = l->hh.next) {
            assert_int_equal(l->state, LOCAL_OPEN);
        }
        fleet_close(&cl);
    }
    print_message("damaged and healed %u, refused %u of 40\n", damaged, refused);
    assert_true(damaged + refused > 0);
}

static void a_node_that_leads_nothing_is_not_full_after_its_restart(void **state)
{
    struct fleet cl;

    fleet_form(&cl, 83, 3);
    const struct fleet_node *leader = fleet_metadata_leader(&cl);
    struct fullness f = {.node = fleet_node(&cl, leader->id % 3 + 1), .full = true};
    assert_true(sim_node_call(f.node->machine, set_full, &f));
    fleet_run(&cl, 1000);
    assert_true(cluster_node_full(leader->control->cluster, f.node->id));
    fleet_kill(&cl, f.node->id, SIM_END_KILL);
    fleet_start(&cl, f.node->id);
    fleet_run(&cl, 5000);
    assert_false(cluster_node_full(leader->control->cluster, f.node->id));
    fleet_close(&cl);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(topics_are_founded_on_all_replicas_and_deleted),
        cmocka_unit_test(the_leaders_of_a_node_spread_over_its_shards),
        cmocka_unit_test(topics_of_one_request_spread_over_all_nodes),
        cmocka_unit_test(a_node_that_was_away_founds_and_deletes_what_it_missed),
        cmocka_unit_test(deleted_topics_stay_deleted_over_restarts),
        cmocka_unit_test(deaths_while_groups_are_made_and_deleted),
        cmocka_unit_test(leaders_move_away_at_a_death_and_back_after_it),
        cmocka_unit_test(hundreds_of_leaders_are_back_soon),
        cmocka_unit_test(a_node_whose_log_is_full_leads_no_partition),
        cmocka_unit_test(a_full_disk_costs_a_node_only_the_leaderships_on_it),
        cmocka_unit_test(a_node_whose_disk_stands_still_leads_no_partition),
        cmocka_unit_test(a_pause_during_a_write_is_not_blamed_on_the_disk),
        cmocka_unit_test(a_node_that_thaws_ignores_an_old_hand_over),
        cmocka_unit_test(a_planned_stop_hands_everything_over_first),
        cmocka_unit_test(proposals_survive_the_leaders_death),
        cmocka_unit_test(proposals_do_not_wait_for_answers_that_are_lost),
        cmocka_unit_test(questions_do_not_wait_for_answers_that_are_lost),
        cmocka_unit_test(questions_and_answers_may_be_larger_than_a_frame),
        cmocka_unit_test(a_refusal_of_the_state_machine_reaches_the_proposer),
        cmocka_unit_test(newer_terms_win_and_lost_hints_come_again),
        cmocka_unit_test(a_leader_that_lost_its_majority_is_named_no_more),
        cmocka_unit_test(a_corrupt_replica_is_replaced_from_its_peers),
        cmocka_unit_test(a_lagging_read_model_removes_no_successor),
        cmocka_unit_test(nothing_is_founded_from_unconfirmed_metadata),
        cmocka_unit_test(a_node_that_lost_its_log_does_not_start),
        cmocka_unit_test(a_flipped_bit_on_disk_is_healed_or_refused),
        cmocka_unit_test(a_node_that_leads_nothing_is_not_full_after_its_restart),
    };
    if (getenv("ONLY") != NULL) {
        cmocka_set_test_filter(getenv("ONLY"));
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
