/* Notices that this node has been absent, and then repeats a barrier until one succeeds. */
#include "node/service/hold/stale_counts.h"

#include "node/service/service_internal.h"
#include "node/service/service_view.h"
#include "proto/base/mutant.h"

#define STALL_MS (UINT64_C(2) * SERVICE_TICK_MS)

static void confirm(struct stale_counts *c);

static void confirm_done(struct cluster_barrier *barrier, int error)
{
    struct stale_counts *c = container_of(barrier, struct stale_counts, barrier);

    c->is_asking = false;
    if (c->is_superseded) {
        confirm(c);
    } else if (error == 0) {
        c->is_unconfirmed = false;
    }
}

static void confirm(struct stale_counts *c)
{
    if (c->is_asking || c->service->ending) {
        return;
    }
    c->is_asking = true;
    c->is_superseded = false;
    c->barrier.done = confirm_done;
    c->barrier.timeout_ms = STALE_COUNTS_WAIT_MS;
    cluster_barrier(service_cluster(c->service), &c->barrier);
}

/* Requests call this too, because they can run before the first tick after an absence. */
static void notice_absence(struct stale_counts *c)
{
    if (!service_is_current(c->service)) {
        return; /* requests wait for the barrier of the start */
    }
    uint64_t now_ms = env_now_ms(c->service->env);
    bool is_cut_off = service_is_cut_off(c->service);
    bool has_stalled = c->running_ms != 0 && now_ms - c->running_ms >= STALL_MS;
    bool has_reconnected = c->was_cut_off && !is_cut_off;

    c->running_ms = now_ms;
    c->was_cut_off = is_cut_off;
    if (is_cut_off) {
        c->is_unconfirmed = true;
    }
    if ((has_stalled || has_reconnected) && !MUTANT(ORDER_OLD_COUNT_AFTER_ABSENCE)) {
        c->is_unconfirmed = true;
        c->is_superseded = true;
        c->wait_until_ms = now_ms + STALE_COUNTS_WAIT_MS;
        confirm(c);
    }
}

void stale_counts_tick(struct stale_counts *c)
{
    notice_absence(c);
    if (c->is_unconfirmed && !c->was_cut_off) {
        confirm(c);
    }
}

bool stale_counts_must_wait(struct stale_counts *c)
{
    notice_absence(c);
    return c->is_unconfirmed && env_now_ms(c->service->env) < c->wait_until_ms;
}

bool stale_counts_are_possible(const struct stale_counts *c)
{
    return c->is_unconfirmed && service_majority_may_run(c->service) && !MUTANT(ORDER_OLD_COUNT_WHILE_CUT_OFF);
}
