/* Decides when automatic rebalancing may act, and records what it did. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/condition.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/service/balance/balance_internal.h"

#define SETTLE_MS 60000 /* the time over which partitions average their traffic */
#define ROUND_EVERY_MS 30000

uint64_t balance_cooldown_ms(const struct service *s)
{
    return (uint64_t)cluster_config_number(service_metadata(s), CLUSTER_CONFIG_REBALANCE_COOLDOWN_MS);
}

uint64_t balance_settle_ms(const struct service *s)
{
    return MIN(balance_cooldown_ms(s), SETTLE_MS);
}

void balance_set_state(struct balance_feature *b, const char *state, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(b->status.why, sizeof b->status.why, format, args);
    va_end(args);
    if (strcmp(state, b->status.state) != 0 && strcmp(state, "paused") == 0) {
        log_event(b->service->env->logger, LOG_INFO, "auto_rebalance_paused", "why=\"%s\"", b->status.why);
    }
    b->status.state = state;
}

static void set_moving(struct balance_feature *b)
{
    balance_set_state(b, "moving", "partitions are being reassigned");
}

void balance_record(struct balance_feature *b, const struct balance_decision *decision)
{
    struct balance_status *status = &b->status;

    if (status->n_decisions == BALANCE_DECISIONS_MAX) {
        status->n_decisions--;
        memmove(status->decisions, status->decisions + 1, status->n_decisions * sizeof *decision);
    }
    status->decisions[status->n_decisions++] = *decision;
    log_event(b->service->env->logger, LOG_INFO, "auto_rebalance",
              "partitions=%u copies=%u bytes=%" PRIu64 " reason=\"%s\"", decision->partitions, decision->copies,
              decision->bytes, decision->reason);
    b->disturbed_ms = env_now_ms(b->service->env);
    set_moving(b);
}

/* NULL: nothing is the matter with @n. */
static const char *trouble_of(const struct service *s, const struct metadata_node *n)
{
    if (!service_node_alive(s, n->node)) {
        return "is down";
    }
    if (cluster_node_link_cut(service_cluster(s), n->node)) {
        return "cannot reach all other nodes";
    }
    if (cluster_node_condition(service_cluster(s), n->node) != 0) {
        return "is degraded, or was so lately";
    }
    if (n->drained || n->leaving) {
        return n->leaving ? "is being decommissioned" : "is drained";
    }
    if (n->version_max != metadata_fsm_version(service_metadata(s))) {
        return "runs a newer release, and the upgrade is not finalized";
    }
    return NULL;
}

static bool is_disturbed(struct balance_feature *b)
{
    const struct metadata_fsm *m = service_metadata(b->service);

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(m, i);
        const char *trouble = trouble_of(b->service, n);
        if (trouble != NULL) {
            balance_set_state(b, "paused", "node %u %s", n->node, trouble);
            return true;
        }
    }
    if (cluster_config_number(m, CLUSTER_CONFIG_MOVES_PAUSED) != 0) {
        balance_set_state(b, "paused", "moves are paused; to continue: cairn rebalance resume");
        return true;
    }
    metadata_for_each_partition (p, m) {
        if (p->moves) {
            set_moving(b);
            return true;
        }
    }
    return false;
}

static bool is_enabled(const struct service *s)
{
    return cluster_config_number(service_metadata(s), CLUSTER_CONFIG_REBALANCE_AUTO) != 0;
}

bool balance_may_act(struct balance_feature *b)
{
    const struct service *s = b->service;
    uint64_t now_ms = env_now_ms(s->env);

    if (!is_enabled(s)) {
        b->status.state = "off";
        b->status.why[0] = '\0';
        return false;
    }
    if (is_disturbed(b)) {
        b->disturbed_ms = now_ms;
        return false;
    }
    uint64_t until_ms = b->leading_ms + balance_settle_ms(s);
    if (b->disturbed_ms != 0) {
        until_ms = MAX(until_ms, b->disturbed_ms + balance_cooldown_ms(s));
    }
    if (now_ms < until_ms) {
        balance_set_state(b, "cooling_down", "the next check is in %" PRIu64 " s", (until_ms - now_ms + 999) / 1000);
    }
    return now_ms >= until_ms;
}

void balance_job_init(struct task *t)
{
    struct balance_feature *b = t->service->balance;

    b->leading_ms = env_now_ms(t->service->env);
    b->resume_ms = 0;
    job_schedule(job_of(t), JOB_NEVER);
}

void balance_job_tick(struct job *job)
{
    struct service *s = job->instance->service;
    struct balance_feature *b = s->balance;
    uint64_t now_ms = env_now_ms(s->env);

    if (!balance_may_act(b)) {
        b->resume_ms = 0;
    } else if (job->round == NULL && now_ms >= b->resume_ms) {
        b->resume_ms = now_ms + MIN(balance_cooldown_ms(s), ROUND_EVERY_MS);
        job_schedule(job, 0);
    }
}

void balance_job_check(const struct task *t)
{
    const struct balance_feature *b = t->service->balance;

    assert(MAX(b->leading_ms, b->disturbed_ms) <= env_now_ms(t->service->env));
    assert(b->status.n_decisions <= BALANCE_DECISIONS_MAX && (b->status.n_decisions == 0 || b->disturbed_ms != 0));
}

int service_init_balance(struct service *s)
{
    s->balance = calloc(1, sizeof *s->balance);
    if (s->balance == NULL) {
        return ERR_NOMEM;
    }
    s->balance->service = s;
    s->balance->had_room_ms = env_now_ms(s->env);
    s->balance->status.state = "";
    return 0;
}

const struct balance_status *service_balance_status(const struct service *s)
{
    struct balance_status *status = &s->balance->status;

    if (service_is_formed(s) && job_find(s, &auto_rebalance_job, 0) == NULL) {
        status->state = is_enabled(s) ? "" : "off";
        status->why[0] = '\0';
    }
    return status;
}
