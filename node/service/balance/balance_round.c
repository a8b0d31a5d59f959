/* The job of automatic rebalancing: read the status of all nodes, plan on a worker thread, and begin the moves. */
#include <stdio.h>
#include <stdlib.h>

#include "node/service/balance/balance_internal.h"
#include "proto/api/plan.h"
#include "proto/api/planner.h"
#include "proto/native/calls.h"
#include "proto/native/merge.h"

#define MOVE_TIMEOUT_MS 10000

static const struct service_context as_node = {
    .who = &service_identity_node, .listener = "", .client = "", .address = ""};

void balance_round_free(struct task *t)
{
    struct balance_round *r = t->state;

    message_free(r->pass.answer);
    message_free(r->whole);
    json_decref(r->plan);
    free(r->targets);
}

void balance_round_check(const struct task *t)
{
    const struct balance_round *r = t->state;

    assert(r->whole != NULL ? r->next_node <= r->whole->n_nodes : r->next_node == 0);
    assert(r->move.n <= SERVICE_MOVES_MAX && (r->move.n == 0 || r->plan != NULL));
}

static json_int_t number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static const char *reason_of(const struct balance_round *r)
{
    return json_string_value(json_object_get(r->plan, "reason"));
}

/* The moves are recorded even if the job was cancelled meanwhile, so that the next leader sees them. */
static void moves_begun(struct service_move *m)
{
    struct balance_round *r = container_of(m, struct balance_round, move);
    struct balance_feature *b = r->op.task->service->balance;
    bool running = task_op_end(&r->op);
    struct balance_decision decision = {.time_ms = service_wall_ms(b->service)};

    for (uint32_t i = 0; i < m->n; i++) {
        const json_t *item = json_array_get(json_object_get(r->plan, "moves"), i);
        /* A move whose outcome is unknown may have begun, so it is recorded and starts the cool-down. */
        if (m->moves[i].error == 0 || m->moves[i].error == ERR_UNKNOWN_OUTCOME) {
            decision.partitions++;
            decision.copies += (uint32_t)number(item, "copies");
            decision.bytes += (uint64_t)number(item, "bytes");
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

static uint32_t nodes_of_move(const json_t *move, uint32_t nodes[METADATA_REPLICAS_MAX])
{
    const json_t *to = json_object_get(move, "to");
    uint32_t n = 0;

    for (; n < json_array_size(to) && n < METADATA_REPLICAS_MAX; n++) {
        nodes[n] = (uint32_t)json_integer_value(json_array_get(to, n));
    }
    return n;
}

void balance_begin_moves(struct task *t)
{
    struct balance_round *r = t->state;
    const json_t *moves = json_object_get(r->plan, "moves");
    struct service_move *m = &r->move;

    if (json_array_size(moves) == 0) {
        return;
    }
    m->n = json_array_size(moves) < SERVICE_MOVES_MAX ? (uint32_t)json_array_size(moves) : SERVICE_MOVES_MAX;
    m->moves = task_alloc(t, m->n, sizeof *m->moves);
    if (m->moves == NULL) {
        return;
    }
    for (uint32_t i = 0; i < m->n; i++) {
        const json_t *item = json_array_get(moves, i);
        struct control_move *move = &m->moves[i];
        move->topic = json_string_value(json_object_get(item, "topic"));
        move->partition = (uint32_t)number(item, "partition");
        move->if_group = (uint64_t)number(item, "id");
        move->if_revision = (uint64_t)number(item, "revision");
        move->n_nodes = nodes_of_move(item, move->nodes);
    }
    m->timeout_ms = MOVE_TIMEOUT_MS;
    m->done = moves_begun;
    task_op_begin(t, &r->op, NULL);
    service_move(t->service, &as_node, m);
}

static void apply_plan(struct task *t)
{
    struct balance_round *r = t->state;
    const json_t *moves = json_object_get(r->plan, "moves");
    const char *too_hot =
        json_string_value(json_object_get(json_array_get(json_object_get(r->plan, "too_hot"), 0), "text"));

    if (reason_of(r) == NULL || !balance_may_act(t->service->balance)) {
        return;
    }
    if (reason_of(r)[0] == '\0' || json_array_size(moves) == 0) {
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

    r->plan = document_plan(r->whole, &(struct plan_params){.goals = PLAN_ALL, .automatic = true});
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

void balance_read_status(struct task *t)
{
    Cairn__Native__SurveyRequest request = CAIRN__NATIVE__SURVEY_REQUEST__INIT;
    struct balance_round *r = t->state;
    uint32_t node = r->whole == NULL ? service_self(t->service) : r->whole->nodes[r->next_node]->node;

    request.whole = r->whole == NULL;
    request.partitions = true;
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
