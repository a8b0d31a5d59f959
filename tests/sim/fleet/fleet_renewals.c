#include "tests/sim/fleet/fleet_renewals.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/shard/shard_map.h"
#include "proto/native/operate.pb-c.h"
#include "tests/sim/fleet/fleet_features.h"
#include "tests/sim/fleet/fleet_topics.h"
#include "tests/sim/oracle/oracle_check.h"

#define TICK_MS 150
#define CANCEL_EVERY 12             /* requests */
#define AFTER_FAULTS_NS (2 * SIM_S) /* so that a run whose faults leave no time for a renewal has some, too */
#define ASKING_MAX 3
#define NOTICED_NS (7 * SIM_S) /* a node knows by then that a stall has ended, even after the longest pause */
#define END_LIMIT_NS (90 * SIM_S)
#define LOOK_NS (100 * SIM_MS)

struct renewer {
    struct fleet *fleet;
    struct client_net *net;
    struct client_tick tick;
    unsigned asking; /* requests under way */
    bool ended;
    struct move {
        struct renewer *renewer; /* NULL: this one is free */
        unsigned node;
        uint64_t sent_ns;
    } moves[ASKING_MAX];
};

unsigned fleet_renewals_node_to_wipe(const struct fleet *c, unsigned drawn)
{
    return c->params->renewals ? fleet_choice(c, "bad disk", c->n) : drawn;
}

/* A group of two voters stops if one loses data. So where one disk may do that, only its replicas move. */
static unsigned draw_node(struct renewer *r)
{
    const struct fleet *c = r->fleet;

    if (c->workload.moves) {
        return 1; /* the mover drains it until all moves have ended, and renewals on other nodes would wait for that */
    }
    if (c->config.wipe) {
        return 1 + fleet_renewals_node_to_wipe(c, 0);
    }
    return c->config.liar != 0 ? c->config.liar : 1 + (unsigned)client_random(r->net, c->n);
}

/* Mostly the shard that does not have the replica. The other one takes an earlier request back. */
static uint32_t draw_shard(struct renewer *r, unsigned id, const char *topic, uint32_t partition)
{
    const struct fleet_node *n = &r->fleet->nodes[id - 1];
    struct node *node = n->stopping ? NULL : n->node;
    const struct metadata_topic *t =
        node != NULL ? metadata_fsm_topic_named(cluster_metadata(node_cluster(node)), topic) : NULL;
    const struct shards *shards = t != NULL ? cluster_shards(node_cluster(node)) : NULL;

    if (shards == NULL || partition >= t->n_partitions || client_random(r->net, CANCEL_EVERY) == 0) {
        return (uint32_t)client_random(r->net, 2);
    }
    return shard_map_find(shards, t->partitions[partition].group) == 0 ? 1 : 0;
}

static void cancel_done(void *data, int status, const struct frame *frame)
{
    struct renewer *r = data;

    r->asking--;
}

static void move_done(void *data, int status, const struct frame *frame)
{
    struct move *move = data;
    struct renewer *r = move->renewer;

    move->renewer = NULL;
    r->asking--;
    if (status != 0 || frame->header.status != 0) {
        return;
    }
    Cairn__Native__MoveReplicasResponse *answer =
        cairn__native__move_replicas_response__unpack(NULL, frame->header.message_length, frame->message);
    if (answer == NULL || answer->n_moves != 1) {
        oracle_violation(r->fleet->oracle, "the answer to a move between shards cannot be read");
    }
    int error = (int)answer->moves[0]->error;
    bool has_too_few_replicas = error == ERR_REFUSED && (r->fleet->workload.moves || r->fleet->workload.members);
    if (error == ERR_IO && strstr(answer->moves[0]->text, "disk hangs") != NULL) {
        uint64_t stall_ns = sim_node_last_stall_ns(r->fleet->nodes[move->node - 1].machine);
        ORACLE_CHECK_RARE("a move must meet a stall of seconds", r->fleet->oracle,
                          stall_ns != 0 && stall_ns + NOTICED_NS > move->sent_ns,
                          "node %u refuses a move because its disk hangs, but that disk has not stalled", move->node);
    } else {
        ORACLE_CHECK(r->fleet->oracle,
                     error == 0 || error == ERR_NOT_FOUND || has_too_few_replicas || err_retriable(error),
                     "a move between shards is refused: %s", answer->moves[0]->text);
    }
    cairn__native__move_replicas_response__free_unpacked(answer, NULL);
}

static void renewer_tick(void *data)
{
    struct renewer *r = data;
    const struct workload *w = &r->fleet->workload;
    uint32_t timeout_ms = w->request_timeout_ms + 500;
    char topic[METADATA_NAME_MAX + 1];
    uint32_t partition;

    r->ended |= !w->operating && w->healed_ns != 0 && sim_world_now(w->world) > w->healed_ns + AFTER_FAULTS_NS;
    if (r->ended || r->asking == ASKING_MAX) {
        return;
    }
    if (w->mixed) {
        const struct metadata_partition *p = fleet_pick_movable(r->fleet, client_random(r->net, UINT32_MAX));
        if (p == NULL || metadata_is_coordinator(p->group)) { /* these move only with their whole log */
            return;
        }
        (void)snprintf(topic, sizeof topic, "%s", p->topic->name);
        partition = p->partition;
    } else {
        client_topic_name(w, (unsigned)client_random(r->net, w->n_topics), topic);
        partition = (uint32_t)client_random(r->net, w->partitions);
    }
    unsigned node = draw_node(r);
    if (client_random(r->net, CANCEL_EVERY) == 0) {
        Cairn__Native__MovePartitionsRequest cancel = CAIRN__NATIVE__MOVE_PARTITIONS_REQUEST__INIT;
        Cairn__Native__PartitionGoal goal = CAIRN__NATIVE__PARTITION_GOAL__INIT;
        Cairn__Native__PartitionGoal *goals[] = {&goal};

        goal.topic = topic;
        goal.partition = partition;
        cancel.goals = goals;
        cancel.n_goals = 1;
        cancel.timeout_ms = w->request_timeout_ms;
        r->asking +=
            client_request(r->net, node, CALL_MOVE_PARTITIONS, &cancel.base, NULL, 0, timeout_ms, cancel_done, r) == 0;
        return;
    }
    Cairn__Native__MoveReplicasRequest move = CAIRN__NATIVE__MOVE_REPLICAS_REQUEST__INIT;
    move.node = node;
    move.topic = topic;
    move.partition = partition;
    move.has_shard = true;
    move.shard = draw_shard(r, node, topic, partition);
    move.timeout_ms = w->request_timeout_ms;
    struct move *slot = r->moves;
    while (slot->renewer != NULL) {
        slot++;
    }
    if (client_request(r->net, node, CALL_MOVE_REPLICAS, &move.base, NULL, 0, timeout_ms, move_done, slot) == 0) {
        *slot = (struct move){r, node, sim_world_now(w->world)};
        r->asking++;
    }
}

static void *renewer_start(struct env *env, struct workload *w)
{
    struct renewer *r = calloc(1, sizeof *r);

    assert(r != NULL);
    r->fleet = fleet_of(w);
    r->net = client_net_new(env, w);
    client_tick_start(&r->tick, env, client_pace_ms(w, TICK_MS), renewer_tick, r);
    return r;
}

static void renewer_abandon(void *client)
{
    struct renewer *r = client;

    client_net_abandon(r->net);
    free(r);
}

static bool renewer_idle(const void *client)
{
    const struct renewer *r = client;

    return r->asking == 0 && r->ended;
}

static void renewer_describe(const void *client, char *out, size_t size)
{
    const struct renewer *r = client;

    snprintf(out, size, "renewer: asking %u", r->asking);
}

/* A random run starts all its machines by itself. */
static void add_operator(struct fleet *c, const char *host, const struct client_kind *kind)
{
    struct fleet_machine *m = fleet_machine_add(c, host);

    m->kinds[m->n++] = kind;
    if (c->params->mixed) {
        fleet_machine_start(m);
    }
}

static void add_renewer(struct fleet *c)
{
    static const struct client_kind renewer = {"renewer",    renewer_start, renewer_abandon,
                                               renewer_idle, renewer_idle,  renewer_describe};

    add_operator(c, "r0", &renewer);
    if (!c->workload.moves && !c->workload.members) { /* these ask for single replicas */
        oracle_expect_two_voters(c->oracle);
    }
}

static bool is_lost(const struct fleet_node *n)
{
    return n->wiped || n->refused || n->removed;
}

/* A partition that a node still knows to be moving. NULL: there is none. */
static const struct metadata_partition *find_moving(const struct fleet *c)
{
    for (const struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        if (n->node == NULL || is_lost(n)) {
            continue;
        }
        metadata_for_each_stored_partition (p, cluster_metadata(node_cluster(n->node))) {
            bool can_end = true;

            for (uint32_t i = 0; i < p->n_replicas; i++) {
                can_end &= !is_lost(&c->nodes[p->replicas[i].node - 1]);
            }
            if (p->moves && can_end) {
                return p;
            }
        }
    }
    return NULL;
}

/* Every renewal must end, unless a node is lost. */
static void await_renewals(struct fleet *c)
{
    uint64_t end_ns = sim_world_now(c->world) + END_LIMIT_NS;

    while (find_moving(c) != NULL) {
        if (sim_world_now(c->world) >= end_ns) {
            oracle_violation(c->oracle, "no progress: the renewal in group %llu does not end",
                             (unsigned long long)find_moving(c)->group);
        }
        sim_world_run_for(c->world, LOOK_NS);
    }
}

static bool is_renewed(const struct fleet *c, const struct metadata_partition *p)
{
    bool renews = false;

    for (uint32_t i = 0; i < p->n_replicas; i++) {
        renews |= p->replicas[i].renew;
    }
    return renews;
}

const struct fleet_feature feature_renewals = {.start = add_renewer, .heal = await_renewals, .acts_on = is_renewed};

/* ---- moves between nodes ---- */

static void add_mover(struct fleet *c)
{
    c->workload.moves = true;
    add_operator(c, "m0", &client_mover);
}

static bool is_moved(const struct fleet *c, const struct metadata_partition *p)
{
    return p->moves && !is_renewed(c, p);
}

const struct fleet_feature feature_moves = {.start = add_mover, .acts_on = is_moved};
