/* The operator of cairn-sim --partial. During the fault, it tries a dry run of a drain through every node, then drains
 * as "cairn node drain --wait" does, and stops the node if that is allowed. The node stays down until the fault ends,
 * so a wrong permission stops writes. */
#include <assert.h>
#include <stdlib.h>

#include "tests/sim/fleet/fleet_partial.h"

#define LOOK_MS 200
#define REQUEST_TIMEOUT_MS 10000
#define SETTLED_NS (20 * SIM_S) /* by then the fault has had its effects, and all nodes must agree */
#define DRAIN_LIMIT_NS (15 * SIM_S)

enum operator_step {
    OPERATOR_DRY_RUNS, /* through one node after the other */
    OPERATOR_DRAINS,
    OPERATOR_UNDRAINS, /* when the fault has ended */
    OPERATOR_DONE
};

struct operator_state {
    struct partial *p;
    struct client_net *net;
    struct client_tick tick;
    enum operator_step step;
    bool is_asking;
    struct fleet_node *target;
    unsigned dry_runs;
    uint32_t stopping; /* according to the first dry run */
    uint64_t drain_began_ns;
};

static uint64_t elapsed_ns(const struct partial *p)
{
    return p->begin_ns != 0 ? sim_world_now(p->fleet->world) - p->begin_ns : 0;
}

static void dry_run_done(struct operator_state *o, const Cairn__Native__DrainNodeResponse *r)
{
    if (o->dry_runs > 0 && r->stopping != o->stopping) {
        oracle_violation(o->p->fleet->oracle, "%s: without node %u, %u partitions would stop, but %u through node %u",
                         o->p->scene->name, o->target->i + 1, o->stopping, r->stopping, o->dry_runs + 1);
    }
    if (r->replicas > 0 && r->behind == r->replicas) {
        oracle_violation(o->p->fleet->oracle, "%s: node %u runs, but through node %u none of its replicas is in sync",
                         o->p->scene->name, o->target->i + 1, o->dry_runs + 1);
    }
    o->stopping = r->stopping;
    o->dry_runs++;
}

/* The cluster can spare the victim. Of three nodes, it can spare no other, unless only clients notice the fault. */
static void drain_done(struct operator_state *o, const Cairn__Native__DrainNodeResponse *r)
{
    struct partial *p = o->p;
    bool is_victim = o->target == p->victim;

    if (r->drained && p->fleet->n == 3 && !p->scene->has_kafka_client &&
        o->target == &p->fleet->nodes[(p->victim->i + 2) % 3]) {
        oracle_violation(p->fleet->oracle, "%s: node %u is drained, although it cannot be stopped", p->scene->name,
                         o->target->i + 1);
    }
    if (r->drained && r->leading == 0 && r->stopping == 0) {
        p->to_stop = o->target;
        o->step = OPERATOR_UNDRAINS;
    } else if (elapsed_ns(p) > o->drain_began_ns + DRAIN_LIMIT_NS) {
        if (is_victim || r->drained) {
            oracle_violation(p->fleet->oracle, "%s: the drain of node %u fails: it leads %u groups, and %u would stop",
                             p->scene->name, o->target->i + 1, r->leading, r->stopping);
        }
        o->step = OPERATOR_UNDRAINS;
    }
}

static void response_received(void *data, int status, const struct frame *frame)
{
    struct operator_state *o = data;

    o->is_asking = false;
    if (status == 0 && frame->header.status == ERR_REFUSED && o->target != o->p->victim) {
        o->step = OPERATOR_UNDRAINS;
    }
    if (status != 0 || frame->header.status != 0) {
        return;
    }
    Cairn__Native__DrainNodeResponse *r =
        cairn__native__drain_node_response__unpack(NULL, frame->header.message_length, frame->message);

    assert(r != NULL);
    oracle_trace(o->p->fleet->oracle, "partial: operator at step %d: n%u drained=%d leading=%u stopping=%u", o->step,
                 o->target->i + 1, r->drained, r->leading, r->stopping);
    if (o->step == OPERATOR_DRY_RUNS) {
        dry_run_done(o, r);
    } else if (o->step == OPERATOR_DRAINS) {
        drain_done(o, r);
    } else {
        o->step = OPERATOR_DONE;
    }
    cairn__native__drain_node_response__free_unpacked(r, NULL);
}

static void operate(void *data)
{
    struct operator_state *o = data;
    struct partial *p = o->p;
    struct fleet *c = p->fleet;
    Cairn__Native__DrainNodeRequest m = CAIRN__NATIVE__DRAIN_NODE_REQUEST__INIT;
    unsigned via = (p->victim->i + 1) % c->n; /* any node but the victim, which may refuse clients */

    if (o->is_asking || p->begin_ns == 0 || elapsed_ns(p) < p->operate_at_ns || o->step == OPERATOR_DONE ||
        (o->step == OPERATOR_UNDRAINS && elapsed_ns(p) < PARTIAL_FAULT_NS)) {
        return;
    }
    if (o->target == NULL) { /* the victim, or a node that has no fault and no broken link */
        o->target = &c->nodes[(p->victim->i + (fleet_draw(c, 0, 2) == 0 ? 0 : 2)) % c->n];
    }
    /* A sick node may refuse clients. */
    if (o->step == OPERATOR_DRY_RUNS &&
        (o->dry_runs == c->n || p->operate_at_ns < SETTLED_NS || p->scene->finding != NULL)) {
        o->step = OPERATOR_DRAINS;
        o->drain_began_ns = elapsed_ns(p);
    }
    m.node = o->target->i + 1;
    m.change = o->step; /* the steps have the numbers of their changes */
    /* A cut link must also stop a drain without --wait. */
    m.unless_blocked = p->scene->finding != NULL || c->n > 3 || o->target == p->victim;
    o->is_asking = client_request(o->net, (o->step == OPERATOR_DRY_RUNS ? o->dry_runs : via) + 1, CALL_DRAIN_NODE,
                                  &m.base, NULL, 0, REQUEST_TIMEOUT_MS, response_received, o) == 0;
}

static void *operator_start(struct env *env, struct workload *w)
{
    struct operator_state *o = malloc(sizeof *o);

    assert(o != NULL);
    *o = (struct operator_state){.p = fleet_of(w)->partial, .net = client_net_new(env, w)};
    client_tick_start(&o->tick, env, LOOK_MS, operate, o);
    return o;
}

static void operator_abandon(void *client)
{
    client_net_abandon(((struct operator_state *)client)->net);
    free(client);
}

const struct client_kind client_partial_operator = {
    .name = "operator", .start = operator_start, .abandon = operator_abandon};
