/* Partitions of schedule topics that this node leads, and that are late, paused or nearly full; and timers that
 * have missed their schedule topic. */
#include <stdio.h>
#include <sys/param.h>

#include "node/fsm/metadata/schedule_routes.h"
#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"

#define SCHEDULE_LATE_MS 60000
#define SCHEDULE_NEAR_PERCENT 80

static void check_lateness(struct check *c, const struct metadata_partition *p, const struct schedule_status *status)
{
    const char *name = p->topic->name;
    char fix[2 * ERRMSG_SIZE];

    if (status->wait == SCHEDULE_WAIT_STANDBY || status->wait == SCHEDULE_WAIT_RESTORING) {
        return;
    }
    if (status->paused) {
        (void)snprintf(fix, sizeof fix, "if this cluster should deliver its records: cairn schedule resume %s", name);
        check_concerns(check_add(c, CHECK_NOTE, "schedule_paused", fix, "Schedule topic \"%s\" is paused", name), p);
        if (status->late_ms >= SCHEDULE_LATE_MS) {
            check_concerns(check_add(c, CHECK_WARNING, "schedule_late", fix,
                                     "Schedule topic \"%s\" is late: it is paused, and records are overdue", name),
                           p);
        }
        return;
    }
    (void)snprintf(fix, sizeof fix, "cairn schedule describe %s", name);
    if (status->late_ms < SCHEDULE_LATE_MS && status->wait != SCHEDULE_WAIT_UNREADABLE) {
        if (status->blocked_ms >= SCHEDULE_LATE_MS) {
            check_concerns(check_add(c, CHECK_WARNING, "schedule_late", "cairn txn list",
                                     "Schedule topic \"%s\" may be late: an open transaction has held up all later "
                                     "records for over a minute",
                                     name),
                           p);
        }
        return;
    }
    check_concerns(check_add(c, CHECK_WARNING, "schedule_late", fix, "Schedule topic \"%s\" is late: %s", name,
                             status->wait != SCHEDULE_WAIT_NONE ? schedule_wait_text(status->wait)
                                                                : "more records are due than it can deliver"),
                   p);
}

static void check_pending(struct check *c, const struct metadata_partition *p, const struct schedule_status *status)
{
    const char *name = p->topic->name;
    char fix[2 * ERRMSG_SIZE];

    (void)snprintf(fix, sizeof fix, "cairn topic alter %s --config schedule.max.pending=%llu", name,
                   (unsigned long long)MIN(2 * MAX(status->pending, status->pending_max), SCHEDULE_PENDING_MAX));
    if (status->pending >= status->pending_max) {
        check_concerns(check_add(c, CHECK_ERROR, "schedule_full", fix,
                                 "Schedule topic \"%s\" has reached schedule.max.pending, and refuses new records",
                                 name),
                       p);
    } else if (status->pending * 100 >= status->pending_max * SCHEDULE_NEAR_PERCENT) {
        check_concerns(check_add(c, CHECK_WARNING, "schedule_full", fix,
                                 "Schedule topic \"%s\" uses over %d %% of schedule.max.pending", name,
                                 SCHEDULE_NEAR_PERCENT),
                       p);
    }
}

static void check_memory(struct check *c, const struct schedule_report *r, bool full)
{
    const char *fix = "raise memory.max.bytes on that node, or add nodes";

    if (full) {
        check_add(c, CHECK_ERROR, "schedule_memory_full", fix,
                  "Node %u refuses new scheduled records, because their indexes fill their share of memory.max.bytes",
                  service_self(c->service));
    } else if (r->node_max_bytes > 0 && r->node_bytes * 100 >= r->node_max_bytes * SCHEDULE_NEAR_PERCENT) {
        check_add(c, CHECK_WARNING, "schedule_memory_full", fix,
                  "On node %u, the indexes of scheduled records use over %d %% of their share of memory.max.bytes",
                  service_self(c->service), SCHEDULE_NEAR_PERCENT);
    }
}

/* A topic that was created automatically has no configs. In one that somebody has configured, such as an archive, the
 * header may be intended. */
static void check_unscheduled(struct check *c, const struct schedule_report *r)
{
    for (uint32_t i = 0; i < r->n_unscheduled; i++) {
        const struct metadata_partition *p =
            metadata_fsm_partition_of_group(service_metadata(c->service), r->unscheduled[i]);

        if (p != NULL) {
            check_add(c, p->topic->n_configs == 0 ? CHECK_WARNING : CHECK_NOTE, "schedule_topic_missing",
                      "write them to a schedule topic: cairn schedule list, cairn schedule create",
                      "Topic \"%s\" has accepted records with the header deliver_at, but is not a schedule topic: they "
                      "are neither delayed nor delivered to another topic",
                      p->topic->name);
        }
    }
}

static void check_partitioner(struct check *c, const struct metadata_topic *t)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    const struct metadata_topic *target = schedule_target_of(m, t);
    const char *own = once_partitioner_names[t->rules.schedule.partitioner];
    char fix[2 * ERRMSG_SIZE];

    if (target == NULL || schedule_partitioner_of(m, target) == t->rules.schedule.partitioner) {
        return;
    }
    (void)snprintf(fix, sizeof fix,
                   "if the target's producers use %s: cairn topic alter %s --config once.partitioner=%s", own,
                   target->name, own);
    for (const struct metadata_topic *other = schedule_source_after(m, target->name, NULL); other != NULL;
         other = schedule_source_after(m, target->name, other)) {
        if (other->rules.schedule.partitioner != t->rules.schedule.partitioner) {
            (void)snprintf(fix, sizeof fix,
                           "the target's schedule topics differ from each other, so no once.partitioner suits all: "
                           "replace those that differ from the target's producers");
        }
    }
    check_add(c, CHECK_NOTE, "schedule_partitioner_differs", fix,
              "Schedule topic \"%.200s\" has another once.partitioner than its target, so a key's event and its timer "
              "can arrive in different partitions",
              t->name);
}

void check_schedules(struct check *c)
{
    bool memory_full = false;

    metadata_for_each_partition (p, service_metadata(c->service)) {
        const struct schedule_status *status = survey_schedule(c->survey, p);

        if (status != NULL) {
            check_lateness(c, p, status);
            check_pending(c, p, status);
            memory_full = memory_full || status->memory_full;
        }
        if (status != NULL && p->partition == 0) {
            check_partitioner(c, p->topic);
        }
    }
    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        check_unscheduled(c, &c->survey->shards[i].schedules);
    }
    if (c->survey->n_shards > 0) {
        check_memory(c, &c->survey->shards[0].schedules, memory_full);
    }
}
