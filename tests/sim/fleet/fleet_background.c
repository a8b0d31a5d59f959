/* cairn-sim --background: a mix whose nodes run the background jobs of cairnd, on enough nodes that these have work. An
 * operator asks one node after the other for its findings all the time. After the faults of the features, a node stays
 * away until it is healed, and returns to a cluster that rebalances itself. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/task/job.h"
#include "proto/native/access.pb-c.h"
#include "proto/native/merge.h"
#include "tests/sim/fleet/fleet_bank.h"
#include "tests/sim/fleet/fleet_caller.h"
#include "tests/sim/fleet/fleet_jobs.h"

#define ASK_EVERY_MS 300
#define ASK_TIMEOUT_MS 5000
#define LOOK_NS (100 * SIM_MS)
#define JOB_WAIT_NS (15 * SIM_S)
#define LIMIT_NS (90 * SIM_S)
#define TEXT(text) ((char *)(uintptr_t)(text))

/* ---- the findings ---- */

struct watcher {
    const struct workload *workload;
    struct client_net *net;
    struct client_tick tick;
    bool is_asking;
};

static void survey_done(void *data, int status, const struct frame *frame)
{
    ((struct watcher *)data)->is_asking = false;
    if (status != 0 || frame->header.status != 0) {
        return;
    }
    Cairn__Native__SurveyResponse *survey =
        cairn__native__survey_response__unpack(NULL, frame->header.message_length, frame->message);
    assert(survey != NULL);
    for (size_t i = 0; i < survey->n_findings; i++) {
        fleet_note_finding(survey->findings[i]->code);
    }
    message_free(survey);
}

/* Each request adds an entry to the metadata's log, so they end before the cluster must come to rest. */
static void tick(void *data)
{
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;
    struct watcher *w = data;
    unsigned node = client_any_node(w->net);

    m.whole = m.findings = m.moving = true;
    if (!w->is_asking && node != 0 && !w->workload->stop) {
        w->is_asking = client_request(w->net, node, CALL_SURVEY, &m.base, NULL, 0, ASK_TIMEOUT_MS, survey_done, w) == 0;
    }
}

static void *watcher_start(struct env *env, struct workload *workload)
{
    struct watcher *w = malloc(sizeof *w);

    assert(w != NULL);
    *w = (struct watcher){.workload = workload, .net = client_net_new(env, workload)};
    client_tick_start(&w->tick, env, ASK_EVERY_MS, tick, w);
    return w;
}

static void watcher_abandon(void *client)
{
    client_net_abandon(((struct watcher *)client)->net);
    free(client);
}

/* ---- the script ---- */

static void set_config(struct caller *caller, const char *key, const char *value)
{
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__KeyValue change = CAIRN__NATIVE__KEY_VALUE__INIT;

    change.key = TEXT(key);
    change.value = TEXT(value);
    m.changes = &(Cairn__Native__KeyValue *){&change};
    m.n_changes = 1;
    m.force = true;
    (void)caller_ask(caller, &(struct caller_request){.group = METADATA_GROUP, .message = &m});
}

/* From then on, changes are written to the audit topic. */
static void add_administrator(struct caller *caller)
{
    Cairn__Native__AlterAccessRequest m = CAIRN__NATIVE__ALTER_ACCESS_REQUEST__INIT;
    Cairn__Native__AccessItems items = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    Cairn__Native__Admin admin = CAIRN__NATIVE__ADMIN__INIT;

    admin.user = TEXT("alice");
    items.admins = &(Cairn__Native__Admin *){&admin};
    items.n_admins = 1;
    m.put = &items;
    (void)caller_ask(caller, &(struct caller_request){.group = METADATA_GROUP, .message = &m});
}

/* Another feature may keep the job from working, as an operator's moves pause automatic rebalancing. So only a batch of
 * runs demands that it has worked. */
static void give_time_to(struct fleet *c, const struct job_kind *kind)
{
    uint64_t end_ns = sim_world_now(c->world) + JOB_WAIT_NS;

    while (!fleet_job_has_worked(kind) && sim_world_now(c->world) < end_ns) {
        fleet_start_nodes(c);
        sim_world_run_for(c->world, LOOK_NS);
    }
}

static void await_moves(struct fleet *c)
{
    uint64_t end_ns = sim_world_now(c->world) + LIMIT_NS;

    for (bool any_moves = true; any_moves;) {
        fleet_start_nodes(c);
        sim_world_run_for(c->world, LOOK_NS);
        const struct metadata_fsm *m = fleet_await_metadata(c);
        any_moves = false;
        metadata_for_each_partition (p, m) {
            any_moves |= p->moves && p->automatic;
        }
        if (sim_world_now(c->world) > end_ns) {
            oracle_violation(c->oracle, "no progress: a move that the cluster has begun does not end");
        }
    }
}

static void lose_node(struct fleet *c, struct caller *caller)
{
    struct fleet_node *lost = &c->nodes[fleet_choice(c, "lost node", c->n)];

    give_time_to(c, &headroom_job);
    set_config(caller, "heal.after.ms", "1000");
    lost->away = true;
    sim_node_kill(lost->machine, SIM_END_POWER);
    give_time_to(c, &evacuation_plan_job);
    sim_world_run_for(c->world, fleet_choice(c, "absence", 3000) * SIM_MS);
    lost->away = false;
    give_time_to(c, &relief_job);
    set_config(caller, "heal.after.ms", "");
}

static void strike(struct fleet *c)
{
    struct caller *caller = caller_start(c, "operator");

    fleet_end_faults(c);
    add_administrator(caller);
    if (c->n > c->workload.replication) {
        lose_node(c, caller);
    }
    set_config(caller, "rebalance.auto.cooldown.ms", "1000");
    set_config(caller, "rebalance.auto.enable", "true");
    give_time_to(c, &auto_rebalance_job);
    set_config(caller, "rebalance.auto.enable", "");
    await_moves(c);
}

unsigned fleet_background_nodes(const struct fleet *c)
{
    if (!c->params->background || c->params->full) { /* its scenes need a replica on every node */
        return 0;
    }
    return 4 + fleet_choice(c, "spare nodes", 2);
}

static void configure(struct fleet *c)
{
    c->config.probes = true;
}

static void start(struct fleet *c)
{
    static const struct client_kind watcher = {.name = "watcher", .start = watcher_start, .abandon = watcher_abandon};

    (void)fleet_clients_start(c, "watcher", &watcher, 1);
}

const struct fleet_feature fleet_background = {.configure = configure, .start = start, .strike = strike};
