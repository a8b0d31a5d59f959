/* Partitions that were added with --keep-order and serve no records yet. The metadata leader reports them.
 * If a hold makes no progress, a node that coordinates a watched group of the topic adds an error, which pages. */
#include <stdio.h>
#include <string.h>

#include "node/service/consumer/lag_status.h"
#include "node/service/health/service_check.h"
#include "node/service/hold/held_partitions.h"
#include "node/service/task/job.h"
#include "proto/native/merge.h"

#define STUCK_MS 60000
#define LEADERS_STUCK_MS (HOLD_OUTAGE_MS + 20000) /* the outage may begin 10 s into the stage */
#define LOSS_SOON_MS 3600000

static bool is_stuck(const Cairn__Native__HoldStatus *status)
{
    const Cairn__Native__HoldGroup *group = hold_slowest_group(status);

    if (status->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_GROUPS) {
        return group != NULL && group->idle_ms >= STUCK_MS;
    }
    if (status->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_LEADERS) {
        return status->stage_ms >= LEADERS_STUCK_MS;
    }
    if (status->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_PRODUCERS) {
        return status->waited_ms >= (uint64_t)status->producer_wait_ms + STUCK_MS && status->stage_ms >= STUCK_MS;
    }
    return status->stage_ms >= STUCK_MS;
}

static void report(struct check *c, const struct metadata_topic *t, const Cairn__Native__HoldStatus *status)
{
    bool stuck = is_stuck(status);
    bool loses = status->deleted_records > 0 || (status->loss_in_ms >= 0 && status->loss_in_ms < LOSS_SOON_MS);
    const char *action = stuck ? "remove the cause" : "wait";
    char fix[2 * ERRMSG_SIZE];
    char loss[ERRMSG_SIZE / 2] = "";

    if (status->deleted_records > 0) {
        (void)snprintf(loss, sizeof loss, "; %lld held records have been deleted", (long long)status->deleted_records);
    } else if (loses) {
        (void)snprintf(loss, sizeof loss, "; retention may delete held records in %lld s",
                       (long long)status->loss_in_ms / 1000);
    }
    (void)snprintf(fix, sizeof fix, "%s, or give up the order of moved keys: cairn topic alter %s --release",
                   loses ? "raise the topic's retention" : action, t->name);
    struct check_finding *f = check_add(c, stuck || loses ? CHECK_WARNING : CHECK_NOTE, "partitions_held", fix,
                                        "The new partitions of topic \"%.150s\" are held%s, waiting for %s%s", t->name,
                                        stuck ? " without progress" : "", status->waits_for, loss);
    for (uint32_t i = t->hold->first; i < t->n_partitions; i++) {
        check_concerns(f, &t->partitions[i]);
    }
}

static bool reads_topic(const struct group_status *g, const struct metadata_topic *t)
{
    for (uint32_t i = 0; i < g->n_partitions; i++) {
        if (uuid_equal(&g->partitions[i].topic, &t->id)) {
            return true;
        }
    }
    return false;
}

/* A watched group of this node that @t's hold delays, or NULL. Lag objectives do not count held records. The group that
 * stops the hold is left out if its objective counts its records in the old partitions, because that pages already. */
static const struct group_status *delayed_group(const struct service *s, const struct metadata_topic *t,
                                                const Cairn__Native__HoldStatus *status)
{
    const Cairn__Native__HoldGroup *slowest = hold_slowest_group(status);

    for (const struct group_status *g = service_next_group_status(s, NULL); g != NULL;
         g = service_next_group_status(s, g)) {
        bool stops_hold = status->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_GROUPS && slowest != NULL &&
                          strcmp(slowest->group, g->name) == 0;

        if (stops_hold && g->verdict.behind_ms >= STUCK_MS / 2) {
            continue;
        }
        if (g->objective_ms > 0 && reads_topic(g, t) && !service_group_is_muted(s, g->name)) {
            return g;
        }
    }
    return NULL;
}

static void report_delayed_group(struct check *c, const struct metadata_topic *t,
                                 const Cairn__Native__HoldStatus *status)
{
    const struct group_status *g = delayed_group(c->service, t, status);
    char fix[2 * ERRMSG_SIZE];
    char name[ERRMSG_SIZE / 2];

    if (g == NULL) {
        return;
    }
    (void)snprintf(fix, sizeof fix,
                   "remove the cause, or give up the order of moved keys: cairn topic alter %s --release", t->name);
    check_add(c, CHECK_ERROR, "partitions_held", fix,
              "The watched group %s cannot read the held partitions of topic \"%.150s\", which keep waiting for %s",
              log_quote(name, sizeof name, g->name), t->name, status->waits_for);
}

void check_held_partitions(struct check *c)
{
    const struct metadata_topic *t;

    for (uint32_t at = 0; (t = service_next_held_topic(c->service, &at)) != NULL;) {
        bool runs_here = job_find(c->service, &partition_hold_job, t->hold->index) != NULL;
        Cairn__Native__HoldStatus *status = service_describe_hold(c->service, NULL, t);

        if (status != NULL && runs_here) {
            report(c, t, status);
        }
        if (status != NULL && is_stuck(status)) {
            report_delayed_group(c, t, status);
        }
        message_free(status);
    }
}
