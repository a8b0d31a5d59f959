/* Random moves of one partition, with new goals in the middle, dead nodes and new leaders. The metadata is the real
 * one; the group is a list of members that obeys. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/control/move_plan.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/metadata_check.h"

#define NODES 8
#define GOAL_STEPS 400 /* far more than a move needs */

struct model {
    struct metadata_fsm *fsm;
    uint64_t index;
    uint64_t random;
    uint64_t group;
    struct move_member members[CORE_MEMBERS_MAX];
    uint32_t n;
    uint64_t self;
    bool down[NODES + 1];
    uint64_t left[256]; /* replicas that the group has removed */
    uint32_t n_left;
};

static uint32_t below(struct model *m, uint32_t n)
{
    m->random = m->random * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(m->random >> 33) % n;
}

static int apply(struct model *m, Cairn__Command__MetadataCommand *command)
{
    struct entry *entry = metadata_command_entry(command);
    struct metadata_reply reply;
    assert_non_null(entry);
    entry->index = ++m->index;
    assert_int_equal(metadata_fsm_apply(m->fsm, entry, &reply), 0);
    entry_release(entry);
    assert_null(metadata_fsm_check(m->fsm));
    return reply.error;
}

static ProtobufCBinaryData id_of(uint8_t bytes[16], uint32_t n)
{
    memset(bytes, (int)n, 16);
    return (ProtobufCBinaryData){16, bytes};
}

static void add_node(struct model *m, uint32_t node)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__RegisterNode r = CAIRN__COMMAND__REGISTER_NODE__INIT;
    char address[] = "host:1";
    uint8_t id[16];
    r.node = node;
    r.disk_id = id_of(id, node);
    r.peer_address = address;
    r.version_max = METADATA_COMMAND_VERSION;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE;
    command.register_node = &r;
    assert_int_equal(apply(m, &command), 0);
}

/* Some nodes in random order. */
static size_t draw_nodes(struct model *m, uint32_t nodes[METADATA_REPLICAS_MAX])
{
    size_t n = 1 + below(m, 5);
    for (size_t i = 0; i < n; i++) {
        bool taken;
        do {
            nodes[i] = 1 + below(m, NODES);
            taken = false;
            for (size_t k = 0; k < i; k++) {
                taken |= nodes[k] == nodes[i];
            }
        } while (taken);
    }
    return n;
}

static const struct metadata_partition *partition(const struct model *m)
{
    return metadata_fsm_partition_of_group(m->fsm, m->group);
}

static void create(struct model *m)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__CreateTopic t = CAIRN__COMMAND__CREATE_TOPIC__INIT;
    Cairn__Command__PartitionPlacement place = CAIRN__COMMAND__PARTITION_PLACEMENT__INIT;
    Cairn__Command__PartitionPlacement *places[1] = {&place};
    const struct metadata_partition *p;
    uint32_t nodes[METADATA_REPLICAS_MAX];
    char name[] = "t";
    uint8_t id[16];

    place.n_nodes = draw_nodes(m, nodes);
    place.nodes = nodes;
    t.name = name;
    t.topic_id = id_of(id, 99);
    t.n_partitions = 1;
    t.partitions = places;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_TOPIC;
    command.create_topic = &t;
    assert_int_equal(apply(m, &command), 0);
    p = &metadata_fsm_topic_named(m->fsm, "t")->partitions[0];
    m->group = p->group;
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        m->members[m->n++] =
            (struct move_member){p->replicas[i].replica, p->replicas[i].node, true, true, true, true, true};
    }
    m->self = m->members[0].replica;
}

static int move(struct model *m, uint32_t *nodes, size_t n, uint64_t revision)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__MovePartitions moves = CAIRN__COMMAND__MOVE_PARTITIONS__INIT;
    Cairn__Command__PartitionMove one = CAIRN__COMMAND__PARTITION_MOVE__INIT;
    Cairn__Command__PartitionMove *all[1] = {&one};
    one.group = m->group;
    one.revision = revision;
    one.nodes = nodes;
    one.n_nodes = n;
    moves.n_moves = 1;
    moves.moves = all;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_MOVE_PARTITIONS;
    command.move_partitions = &moves;
    return apply(m, &command);
}

static int finish(struct model *m, uint64_t revision)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__FinishMove end = CAIRN__COMMAND__FINISH_MOVE__INIT;
    end.group = m->group;
    end.revision = revision;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_FINISH_MOVE;
    command.finish_move = &end;
    return apply(m, &command);
}

static void renew(struct model *m, const struct move_step *step)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__ReplaceReplica r = CAIRN__COMMAND__REPLACE_REPLICA__INIT;
    r.group = m->group;
    r.old_replica = step->replica;
    r.node = step->node;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REPLACE_REPLICA;
    command.replace_replica = &r;
    assert_int_equal(apply(m, &command), 0);
}

/* Voters that are alive and level are a majority. */
static bool healthy(const struct model *m)
{
    uint32_t voters = 0;
    uint32_t level = 0;
    for (uint32_t i = 0; i < m->n; i++) {
        voters += m->members[i].voter;
        level += m->members[i].voter && m->members[i].level;
    }
    return level > voters / 2;
}

static void observe(struct model *m, struct move_view *v)
{
    const struct metadata_partition *p = partition(m);
    *v = (struct move_view){
        .n_listed = p->n_replicas, .issued = metadata_fsm_issued(m->fsm), .n_members = m->n, .self = m->self};
    memcpy(v->listed, p->replicas, p->n_replicas * sizeof p->replicas[0]);
    memcpy(v->members, m->members, sizeof m->members);
}

static struct move_member *member(struct model *m, uint64_t replica)
{
    for (uint32_t i = 0; i < m->n; i++) {
        if (m->members[i].replica == replica) {
            return &m->members[i];
        }
    }
    return NULL;
}

/* The group does what the leader proposes, within Raft's own rules. */
static void obey(struct model *m, const struct move_step *step)
{
    struct move_member *at = member(m, step->replica);
    switch (step->kind) {
    case MOVE_ADD:
        assert_null(at);
        for (uint32_t i = 0; i < m->n_left; i++) {
            assert_int_not_equal(m->left[i], step->replica); /* it never returns */
        }
        m->members[m->n++] =
            (struct move_member){step->replica, step->node, false, !m->down[step->node], false, true, true};
        return;
    case MOVE_PROMOTE:
        assert_true(at != NULL && !at->voter && at->level);
        at->voter = true;
        return;
    case MOVE_REMOVE:
        assert_true(at != NULL && at->replica != m->self);
        m->left[m->n_left++] = at->replica;
        *at = m->members[--m->n];
        return;
    case MOVE_HAND_OVER:
        for (uint32_t i = 0; i < m->n; i++) {
            if (m->members[i].node == step->node && m->members[i].voter) {
                m->self = m->members[i].replica;
            }
        }
        return;
    default:
        return;
    }
}

static void nodes_change(struct model *m, bool quiet)
{
    for (uint32_t i = 0; i < m->n; i++) {
        struct move_member *at = &m->members[i];
        at->alive = !m->down[at->node];
        at->level = at->alive && (at->level || quiet || below(m, 4) == 0);
    }
    if (!member(m, m->self)->alive) { /* another voter that has everything takes over */
        for (uint32_t i = 0; i < m->n; i++) {
            if (m->members[i].voter && m->members[i].level) {
                m->self = m->members[i].replica;
            }
        }
    }
}

/* A node fails or returns, but never so many that the group has no majority. */
static void strike(struct model *m)
{
    uint32_t node = 1 + below(m, NODES);
    struct model before = *m;
    m->down[node] = !m->down[node];
    nodes_change(m, false);
    if (!healthy(m)) {
        uint64_t random = m->random;
        *m = before;
        m->random = random;
    }
}

/* A living voter goes only when its successor votes, and after the dead voters that could go. */
static void check_removal(struct model *m, const struct move_member *goes)
{
    const struct metadata_partition *p = partition(m);
    uint32_t origin[METADATA_REPLICAS_MAX];
    uint32_t voters = 0;

    if (!goes->voter || !goes->alive) {
        return;
    }
    for (uint32_t i = 0; i < m->n; i++) {
        const struct move_member *other = &m->members[i];
        voters += other->voter;
        assert_false(other->voter && !other->alive && metadata_replica_on(p, other->node)->removing);
    }
    assert_true(voters > metadata_partition_wanted(p) || voters > metadata_partition_origin(p, origin));
}

static void one_step(struct model *m)
{
    struct move_view v;
    struct move_step step;
    bool was_healthy = healthy(m);

    observe(m, &v);
    step = move_plan(&v);
    if (step.kind == MOVE_REMOVE) {
        check_removal(m, member(m, step.replica));
    }
    obey(m, &step);
    assert_true(!was_healthy || healthy(m));
    if (step.kind == MOVE_RENEW) {
        renew(m, &step);
    } else if (step.kind == MOVE_DONE && partition(m)->moves) {
        assert_int_equal(finish(m, partition(m)->revision), 0);
    }
}

static void check_end(struct model *m)
{
    const struct metadata_partition *p = partition(m);
    assert_int_equal(p->n_replicas, m->n);
    assert_int_equal(p->preferred_node, p->replicas[0].node);
    assert_int_equal(p->topic->replication, m->n);
    for (uint32_t i = 0; i < m->n; i++) {
        assert_non_null(member(m, p->replicas[i].replica));
        assert_true(m->members[i].voter);
    }
}

static void run(uint64_t seed)
{
    struct model m = {.random = seed * 977 + 5, .fsm = metadata_fsm_new()};
    uint32_t nodes[METADATA_REPLICAS_MAX];
    uint32_t steps = 0;

    for (uint32_t node = 1; node <= NODES; node++) {
        add_node(&m, node);
    }
    create(&m);
    for (uint32_t goals = 1 + below(&m, 4); goals > 0; goals--) {
        uint64_t stale = partition(&m)->revision;
        size_t n = below(&m, 3) == 0 ? metadata_partition_origin(partition(&m), nodes) : draw_nodes(&m, nodes);
        int rv = move(&m, nodes, n, stale);
        assert_true(rv == 0 || rv == ERR_BUSY); /* busy: too many replicas of earlier goals */
        if (rv == 0) {
            assert_int_equal(move(&m, nodes, n, stale), ERR_BUSY); /* two operators: the second one has to look again */
            assert_int_equal(finish(&m, stale), ERR_BUSY);
        }
        for (uint32_t i = below(&m, 30); i > 0; i--) {
            if (below(&m, 4) == 0) {
                strike(&m);
            }
            nodes_change(&m, false);
            one_step(&m);
        }
    }
    memset(m.down, 0, sizeof m.down);
    while (partition(&m)->moves) {
        nodes_change(&m, true);
        one_step(&m);
        assert_in_range(++steps, 0, GOAL_STEPS);
    }
    check_end(&m);
    metadata_fsm_free(m.fsm);
}

static void every_move_ends_and_never_costs_a_majority(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20000; seed++) {
        run(seed);
    }
}

/* A drained heir would give the leadership back before the old leader is removed, again and again. */
static void the_leader_that_leaves_hands_over_to_a_node_that_may_lead(void **state)
{
    for (uint32_t fit = 2; fit <= 4; fit++) {
        struct move_view v = {.n_listed = 4, .issued = 5, .n_members = 4, .self = 1};
        struct move_step step;

        for (uint32_t i = 1; i <= 4; i++) {
            v.listed[i - 1] = (struct metadata_replica){.replica = i, .node = i, .removing = i == 1, .adding = i == 4};
            v.members[i - 1] = (struct move_member){i, i, true, true, true, i == fit, true};
        }
        step = move_plan(&v);
        assert_int_equal(step.kind, MOVE_HAND_OVER);
        assert_int_equal(step.node, fit);

        for (uint32_t i = 1; i <= 4; i++) { /* the best of several that could lead */
            v.members[i - 1].rank = i == fit ? 6 : i;
        }
        assert_int_equal(move_plan(&v).node, fit);
    }
}

/* Voters 1, 2 and 3, of which 1 is dead and 2 leads. Learner 4 is level and replaces 1. */
static struct move_view replacing_a_dead_voter(void)
{
    struct move_view v = {.n_listed = 4, .issued = 5, .n_members = 4, .self = 2};

    for (uint32_t i = 1; i <= 4; i++) {
        v.listed[i - 1] = (struct metadata_replica){.replica = i, .node = i, .removing = i == 1, .adding = i == 4};
        v.members[i - 1] = (struct move_member){i, i, i != 4, i != 1, i != 1, i != 1, true};
    }
    return v;
}

static void assert_step(const struct move_view *v, enum move_kind kind, uint64_t replica)
{
    struct move_step step = move_plan(v);
    assert_int_equal(step.kind, kind);
    assert_int_equal(step.replica, replica);
}

/* With only 2 and 3 as voters, the loss of the disk of 3 would stop the group for ever, though 1 returns. */
static void a_dead_voter_of_three_stays_until_its_successor_votes(void **state)
{
    struct move_view v = replacing_a_dead_voter();

    assert_step(&v, MOVE_PROMOTE, 4);
    v.members[3].voter = true;
    assert_step(&v, MOVE_REMOVE, 1);
}

/* It will never vote again. As one of four voters, it would only make the group depend on the successor, too. */
static void a_voter_whose_data_is_gone_leaves_before_its_successor_votes(void **state)
{
    struct move_view v = replacing_a_dead_voter();

    v.listed[0] = v.listed[--v.n_listed];
    v.listed[0].adding = false;
    assert_step(&v, MOVE_REMOVE, 1);
}

/* Learners 4 and 5 replace the voters 2 and 3, and only 4 is level. */
static void no_living_voter_leaves_before_all_new_replicas_are_in_sync(void **state)
{
    struct move_view v = {.n_listed = 5, .issued = 6, .n_members = 5, .self = 1};

    for (uint32_t i = 1; i <= 5; i++) {
        v.listed[i - 1] =
            (struct metadata_replica){.replica = i, .node = i, .removing = i == 2 || i == 3, .adding = i > 3};
        v.members[i - 1] = (struct move_member){i, i, i <= 3, true, i != 5, true, true};
    }
    assert_step(&v, MOVE_WAIT, 0);
    v.members[1].alive = v.members[1].level = false;
    assert_step(&v, MOVE_PROMOTE, 4);
    v.members[1].alive = v.members[1].level = v.members[4].level = true;
    assert_step(&v, MOVE_PROMOTE, 5);
    v.members[4].voter = true;
    v.members[3].level = false;
    assert_step(&v, MOVE_REMOVE, 3);
}

/* Voters 1, 2 and 3, of which 1 leads. Bit i of @marks: replica i + 1 is to be renewed. */
static struct move_view renewing(unsigned marks)
{
    struct move_view v = {.n_listed = 3, .issued = 4, .n_members = 3, .self = 1};

    for (uint32_t i = 1; i <= 3; i++) {
        bool mark = (marks >> (i - 1) & 1) != 0;
        v.listed[i - 1] = (struct metadata_replica){.replica = i, .node = i, .renew = mark, .returning = mark};
        v.members[i - 1] = (struct move_member){i, i, true, true, true, true, true};
    }
    return v;
}

static void a_voter_is_renewed_only_while_the_others_can_do_without_it(void **state)
{
    struct move_view v = renewing(07);

    assert_step(&v, MOVE_REMOVE, 2);
    v.members[2].level = false; /* its disk is full, for example */
    assert_step(&v, MOVE_REMOVE, 3);
    v.members[2].alive = false;
    assert_step(&v, MOVE_WAIT, 0);
    v = renewing(02);
    v.members[2].steady = false;
    assert_step(&v, MOVE_WAIT, 0);
    v.members[1].voter = false;
    assert_step(&v, MOVE_REMOVE, 2);
    v = renewing(01);
    v.members[2].rank = 0;
    assert_step(&v, MOVE_HAND_OVER, 2);
    v = renewing(02);
    v.n_listed = v.n_members = 2;
    assert_step(&v, MOVE_DONE, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_move_ends_and_never_costs_a_majority),
        cmocka_unit_test(the_leader_that_leaves_hands_over_to_a_node_that_may_lead),
        cmocka_unit_test(a_voter_is_renewed_only_while_the_others_can_do_without_it),
        cmocka_unit_test(no_living_voter_leaves_before_all_new_replicas_are_in_sync),
        cmocka_unit_test(a_dead_voter_of_three_stays_until_its_successor_votes),
        cmocka_unit_test(a_voter_whose_data_is_gone_leaves_before_its_successor_votes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
