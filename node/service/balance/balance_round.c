/* The job of automatic rebalancing: read the status of all nodes, plan on a worker thread, and begin the moves. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/balance/balance_internal.h"
#include "proto/native/calls.h"
#include "proto/native/merge.h"
#include "proto/plan/plan.h"

#define MOVE_TIMEOUT_MS 10000

static const struct service_context as_node = {
    .who = &service_identity_node, .listener = "", .client = "", .address = ""};

void balance_round_free(struct task *t)
{
    struct balance_round *r = t->state;

    message_free(r->pass.answer);
    message_free(r->whole);
    json_decref(r->document);
    free(r->plan.partitions);
    free(r->targets);
}

void balance_round_check(const struct task *t)
{
    const struct balance_round *r = t->state;

    assert(r->whole != NULL ? r->next_node <= r->whole->n_nodes : r->next_node == 0);
    assert(r->move.n <= SERVICE_MOVES_MAX && (r->move.n == 0 || r->document != NULL));
}

/* The first partition from @i on that the plan changes; plan.n_partitions: there is none. */
static uint32_t next_move(const struct plan *plan, uint32_t i)
{
    for (; i < plan->n_partitions; i++) {
        const struct plan_partition *p = &plan->partitions[i];
        if (p->nodes != p->had || p->leader != p->had_leader) {
            break;
        }
    }
    return i;
}

static uint32_t count_moves(const struct plan *plan)
{
    uint32_t n = 0;

    for (uint32_t i = next_move(plan, 0); i < plan->n_partitions; i = next_move(plan, i + 1)) {
        n++;
    }
    return n;
}

static const char *reason_of(const struct balance_round *r)
{
    return json_string_value(json_object_get(r->document, "reason"));
}

/* The moves are recorded even if the job was cancelled meanwhile, so that the next leader sees them. */
static void moves_begun(struct service_move *m)
{
    struct balance_round *r = container_of(m, struct balance_round, move);
    struct balance_feature *b = r->op.task->service->balance;
    bool running = task_op_end(&r->op);
    struct balance_decision decision = {.time_ms = service_wall_ms(b->service)};

    for (uint32_t i = 0, at = next_move(&r->plan, 0); i < m->n; i++, at = next_move(&r->plan, at + 1)) {
        const struct plan_partition *p = &r->plan.partitions[at];
        uint32_t copies = (uint32_t)set128_count(p->nodes & ~p->had);
        /* A move whose outcome is unknown may have begun, so it is recorded and starts the cool-down. */
        if (m->moves[i].error == 0 || m->moves[i].error == ERR_UNKNOWN_OUTCOME) {
            decision.partitions++;
            decision.copies += copies;
            decision.bytes += copies * (uint64_t)plan_copy_bytes(p);
        }
    }
    if (decision.partitions > 0) {
        (void)snprintf(decision.reason, sizeof decision.reason, "%s", reason_of(r));
        balance_record(b, &decision);
    } else if (running) {
        balance_set_state(b, "paused", "the moves were refused: %s", m->moves[0].text);
        job_fail(r->op.task, "%s", b->status.why);
    }
}

void balance_begin_moves(struct task *t)
{
    struct balance_round *r = t->state;
    struct service_move *m = &r->move;
    uint32_t n = r->document != NULL ? count_moves(&r->plan) : 0;

    if (n == 0) {
        return;
    }
    m->n = MIN(n, SERVICE_MOVES_MAX);
    m->moves = task_alloc(t, m->n, sizeof *m->moves);
    if (m->moves == NULL) {
        return;
    }
    for (uint32_t i = 0, at = next_move(&r->plan, 0); i < m->n; i++, at = next_move(&r->plan, at + 1)) {
        const Cairn__Native__SurveyPartition *from = r->whole->partitions[at];
        struct control_move *move = &m->moves[i];
        move->topic = from->topic;
        move->partition = from->partition;
        move->if_group = from->group;
        move->if_revision = from->revision;
        move->n_nodes = plan_node_ids(r->whole, &r->plan.partitions[at], move->nodes, METADATA_REPLICAS_MAX);
    }
    m->timeout_ms = MOVE_TIMEOUT_MS;
    m->done = moves_begun;
    task_op_begin(t, &r->op, NULL);
    service_move(t->service, &as_node, m);
}

static void apply_plan(struct task *t)
{
    struct balance_round *r = t->state;
    const char *too_hot =
        json_string_value(json_object_get(json_array_get(json_object_get(r->document, "too_hot"), 0), "text"));

    if (reason_of(r) == NULL || !balance_may_act(t->service->balance)) {
        return;
    }
    if (reason_of(r)[0] == '\0' || count_moves(&r->plan) == 0) {
        balance_set_state(t->service->balance, "watching", "%s", too_hot != NULL ? too_hot : "no move is needed");
    } else {
        balance_begin_moves(t);
    }
}

/* Whether the status shows a healthy cluster, whose figures can be relied on. */
static bool is_steady(struct balance_feature *b, const Cairn__Native__SurveyResponse *whole)
{
    const struct service *s = b->service;

    for (size_t i = 0; i < whole->n_partitions; i++) {
        const Cairn__Native__SurveyPartition *p = whole->partitions[i];
        if (!p->led || p->under_replicated) {
            balance_set_state(b, "paused", "%s/%u %s", p->topic, p->partition,
                              p->led ? "is under-replicated" : "has no leader");
            return false;
        }
        if (p->bytes_in_per_s > 0 && p->leading_ms < balance_settle_ms(s)) {
            balance_set_state(b, "cooling_down", "%s/%u has a new leader", p->topic, p->partition);
            return false;
        }
    }
    for (size_t i = 0; i < whole->n_decisions; i++) { /* also those of earlier leaders of the metadata group */
        if (llabs(service_wall_ms(s) - whole->decisions[i]->time_ms) < (int64_t)balance_cooldown_ms(s)) {
            balance_set_state(b, "cooling_down", "node %u has rebalanced recently", whole->decisions[i]->node);
            return false;
        }
    }
    return true;
}

static void plan_on_worker(void *data)
{
    struct balance_round *r = data;

    r->document = document_plan_of(&r->plan, r->whole, &(struct plan_params){.goals = PLAN_ALL, .automatic = true});
}

static void make_plan(struct task *t)
{
    struct balance_round *r = t->state;

    assert(r->next_node == r->whole->n_nodes);
    if (is_steady(t->service->balance, r->whole)) {
        task_on_worker(t, plan_on_worker, NULL, r);
    } else {
        job_end_round(t);
    }
}

static bool merge_status(struct balance_round *r)
{
    Cairn__Native__SurveyResponse *status = r->pass.answer;

    r->pass.answer = NULL;
    if (r->whole == NULL) {
        r->whole = status;
        merge_survey_begin(status);
        return !status->stale;
    }
    bool ok = merge_survey(r->whole, r->whole->nodes[r->next_node++], status, "");
    message_free(status);
    return ok;
}

static void status_received(struct task *t, void *data)
{
    struct balance_round *r = t->state;
    struct balance_feature *b = t->service->balance;
    bool needs_all = job_of(t)->kind == &auto_rebalance_job; /* an evacuation often runs because a node is down */

    if (r->pass.error != 0 && needs_all) {
        balance_set_state(b, "paused", "node %u did not answer: %s", r->pass.node, r->pass.text);
        job_fail(t, "%s", b->status.why);
    }
    if (r->pass.error != 0 && !needs_all && r->whole != NULL) {
        message_free(r->pass.answer);
        r->pass.answer = NULL;
        r->next_node++;
    } else if (r->pass.error != 0 || !merge_status(r)) {
        job_end_round(t);
        return;
    }
    if (r->next_node < r->whole->n_nodes && r->whole->nodes[r->next_node]->node == r->whole->node) {
        r->next_node++;
    }
    if (r->next_node < r->whole->n_nodes) {
        job_repeat(t, 0, 0);
    }
}

static void pass_done(struct service_pass *pass)
{
    task_op_complete(&container_of(pass, struct balance_round, pass)->op, status_received, NULL);
}

bool service_balance_is_unsafe_request(const struct service_context *ctx, bool lists_moving)
{
    bool is_from_job = ctx->who->proof == as_node.who->proof && strcmp(ctx->listener, as_node.listener) == 0;

    return is_from_job && !lists_moving;
}

void balance_read_status(struct task *t)
{
    Cairn__Native__SurveyRequest request = CAIRN__NATIVE__SURVEY_REQUEST__INIT;
    struct balance_round *r = t->state;
    uint32_t node = r->whole == NULL ? service_self(t->service) : r->whole->nodes[r->next_node]->node;

    request.whole = r->whole == NULL;
    request.partitions = true;
    request.moving = true; /* it adds nothing to the list, but 0.9.0 refuses a job that does not set it */
    r->pass = (struct service_pass){
        .node = node, .call = CALL_SURVEY, .kind = &cairn__native__survey_response__descriptor, .done = pass_done};
    task_op_begin(t, &r->op, NULL);
    service_pass(t->service, &as_node, &r->pass, &request);
}

static const struct job_step steps[] = {
    {"read_status", balance_read_status}, {"make_plan", make_plan}, {"apply_plan", apply_plan}, {0}};

/* It also runs while rebalancing is off, to know how long this node has led. Its tick starts the rounds. */
const struct job_kind auto_rebalance_job = {
    .name = "auto_rebalance",
    .where = JOB_ON_METADATA_LEADER,
    .tick = balance_job_tick,
    .steps = steps,
    .pause_ms = JOB_NEVER,
    .instance = {.init = balance_job_init, .check = balance_job_check},
    .round = {.size = sizeof(struct balance_round), .free = balance_round_free, .check = balance_round_check},
};
