/* Partitions that were added with --keep-order and serve no records yet. The metadata leader reports them. */
#include <stdio.h>

#include "node/service/health/service_check.h"
#include "node/service/hold/held_partitions.h"
#include "node/service/task/job.h"
#include "proto/native/merge.h"

#define STUCK_MS 60000
#define LOSS_SOON_MS 3600000

static bool is_stuck(const Cairn__Native__HoldStatus *status)
{
    const Cairn__Native__HoldGroup *group = hold_slowest_group(status);

    if (status->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_GROUPS) {
        return group != NULL && group->idle_ms >= STUCK_MS;
    }
    return status->stage != CAIRN__NATIVE__HOLD_STAGE__HOLD_PRODUCERS && status->stage_ms >= STUCK_MS;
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

void check_held_partitions(struct check *c)
{
    const struct metadata_topic *t;

    for (uint32_t at = 0; (t = service_next_held_topic(c->service, &at)) != NULL;) {
        bool runs_here = job_find(c->service, &partition_hold_job, t->hold->index) != NULL;
        Cairn__Native__HoldStatus *status = runs_here ? service_describe_hold(c->service, NULL, t) : NULL;

        if (status != NULL) {
            report(c, t, status);
        }
        message_free(status);
    }
}
