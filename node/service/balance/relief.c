/* Moves replicas off nodes that are nearly full, once another node has room. Self-healing leaves such nodes behind: the
 * survivors have taken the replicas of a dead node, which then returns almost empty. So this job belongs to healing,
 * and runs without rebalance.auto.enable. It only makes room. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/leaders.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_changes.h"
#include "node/service/balance/balance_internal.h"
#include "proto/base/mutant.h"
#include "proto/plan/plan.h"

#define ROUND_EVERY_MS 10000
#define PAUSE_MAX_MS 600000
#define AFTER_RETURN_MS 600000 /* for so long after a dead node is back, every round makes a plan */
#define HEALED_REPLICAS_MIN 3  /* healing needs a majority, so it has never moved a partition with fewer */

struct relief {
    uint64_t returned_until_ms; /* see AFTER_RETURN_MS */
    uint64_t began_ms;          /* when the last round began */
    uint64_t pause_ms;          /* between rounds. It doubles with each plan while the cause lasts */
};

struct node_counts {
    uint32_t dead;
    uint32_t absent; /* down or leaving, with replicas */
    uint32_t full;
    uint32_t by_room[RANK_ROOM_NONE + 1];
};

static struct node_counts count_nodes(struct service *s)
{
    const struct metadata_fsm *m = service_metadata(s);
    struct node_counts counts = {0};

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(m, i);
        if (service_node_alive(s, n->node) && !n->leaving) {
            const struct cluster *c = service_cluster(s);
            /* A node whose disk only stalls also reports that it is full. */
            counts.full += cluster_node_full(c, n->node) && !cluster_node_has_still_log(c, n->node);
            counts.by_room[cluster_node_room(c, n->node)]++;
        } else {
            counts.dead += control_node_dead(service_control(s), n);
            counts.absent += metadata_node_load(m, n->node).replicas > 0;
        }
    }
    return counts;
}

/* Every node watches this, so that the next leader of the metadata group does not begin to wait again. */
void service_balance_tick(struct service *s)
{
    if (!service_is_formed(s) || count_nodes(s).by_room[RANK_ROOM_NONE] == 0) {
        s->balance->had_room_ms = env_now_ms(s->env);
    }
}

/* A single node without room stops no writes, so its operator gets as much time as for a node that is missing. */
static bool is_due(const struct service *s, const struct relief *relief, const struct node_counts *counts)
{
    uint64_t now_ms = env_now_ms(s->env);
    uint64_t wait_ms = (uint64_t)cluster_config_number(service_metadata(s), CLUSTER_CONFIG_HEAL_AFTER_MS);

    if (counts->absent > 0 && !MUTANT(RELIEF_BEFORE_HEALING)) {
        return false; /* the room may be needed for its replicas */
    }
    if (counts->dead == 0 && now_ms < relief->returned_until_ms && !MUTANT(RELIEF_IGNORES_RETURN)) {
        return true;
    }
    return (counts->full > 1 || now_ms >= s->balance->had_room_ms + wait_ms) && !MUTANT(RELIEF_IGNORES_FULL_LOGS);
}

static void tick(struct job *job)
{
    struct service *s = job->instance->service;
    struct relief *relief = job->instance->state;
    struct node_counts counts = count_nodes(s);
    uint64_t now_ms = env_now_ms(s->env);

    if (counts.dead > 0) {
        relief->returned_until_ms = now_ms + AFTER_RETURN_MS;
    }
    if (counts.by_room[RANK_ROOM_ENOUGH] == 0 || !is_due(s, relief, &counts) ||
        cluster_config_number(service_metadata(s), CLUSTER_CONFIG_MOVES_PAUSED) != 0) {
        relief->pause_ms = ROUND_EVERY_MS;
    } else if (job->round == NULL && now_ms >= relief->began_ms + relief->pause_ms) {
        relief->began_ms = now_ms;
        job_schedule(job, 0);
    }
}

static void init(struct task *t)
{
    struct relief *relief = t->state;

    if (MUTANT(DEADLINE_RESTARTS_RELIEF)) {
        t->service->balance->had_room_ms = env_now_ms(t->service->env);
    }
    relief->pause_ms = ROUND_EVERY_MS;
    job_schedule(job_of(t), JOB_NEVER);
}

static uint64_t generation(struct service *s, uint64_t key)
{
    return control_plans_evacuations(service_control(s)) &&
           cluster_config_number(service_metadata(s), CLUSTER_CONFIG_HEAL_ENABLE) != 0;
}

/* Without memory there is no plan, and the next round tries again. */
static void plan_on_worker(void *data)
{
    struct balance_round *r = data;
    struct plan_option *options = calloc(r->whole->n_partitions + 1, sizeof *options);

    if (options == NULL) {
        return;
    }
    for (size_t i = 0; i < r->whole->n_partitions; i++) {
        options[i].excluded = r->whole->partitions[i]->n_replicas < HEALED_REPLICAS_MIN;
    }
    const struct plan_params request = {.goals = PLAN_ROOM, .options = options};
    r->document = document_plan_of(&r->plan, r->whole, &request);
    free(options);
}

static bool is_running(const char *move)
{
    return strcmp(move, "queued") == 0 || strcmp(move, "copying") == 0 || strcmp(move, "throttled") == 0 ||
           strcmp(move, "slow") == 0;
}

/* A plan does not count the room that running moves will free, so it would move too much. */
static void make_plan(struct task *t)
{
    struct balance_round *r = t->state;
    struct relief *relief = job_of(t)->instance->state;

    for (size_t i = 0; i < r->whole->n_partitions; i++) {
        if (is_running(r->whole->partitions[i]->move)) {
            job_end_round(t);
            return;
        }
    }
    relief->pause_ms = MIN(2 * relief->pause_ms, PAUSE_MAX_MS);
    task_on_worker(t, plan_on_worker, NULL, r);
}

static const struct job_step steps[] = {
    {"read_status", balance_read_status}, {"make_plan", make_plan}, {"begin_moves", balance_begin_moves}, {0}};

const struct job_kind relief_job = {
    .name = "relief",
    .where = JOB_ON_METADATA_LEADER,
    .generation = generation,
    .tick = tick,
    .steps = steps,
    .pause_ms = JOB_NEVER,
    .instance = {.size = sizeof(struct relief), .init = init},
    .round = {.size = sizeof(struct balance_round), .free = balance_round_free, .check = balance_round_check},
};
