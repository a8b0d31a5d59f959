#include "node/service/health/service_check.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_backup.h"
#include "node/service/health/check_erasure.h"
#include "node/service/health/check_limits.h"
#include "node/service/health/health_internal.h"
#include "proto/base/url_secrets.h"

#define NAMED_MAX 5 /* partitions in a finding */
#define SETTLE_MS 5000 /* a new partition has between this and twice this time for its first election */

/* These run on every node, ... */
static void (*const local_checks[])(struct check *c) = {
    check_own_condition,
    check_metadata_copy,
    check_held_partitions,
    check_deletions,
    check_refusals,
    check_rules,
    check_oidc,
    check_oauth_keys, check_logs, check_damage, check_ports, check_programs, check_led_partitions,
    check_queues, check_groups, check_identity, check_holds, check_mirrors, check_backup, check_tier,
    check_bucket_keys, check_schedules, check_erasure_deadline, check_erasure_blocked, check_jobs, check_limits,
    check_throttle, check_evacuation_room, check_headroom,
};

/* ... and these on one. */
static void (*const cluster_checks[])(struct check *c) = {
    check_conditions,
    check_metadata,
    check_nodes,
    check_partitions,
    check_evenness,
    check_skew,
    check_restore,
    check_retry_topics,
    check_erasure_expected,
    check_erasure_restored,
};

struct check_finding *check_add(struct check *c, enum check_severity severity, const char *code, const char *fix,
                                const char *format, ...)
{
    struct check_finding *f = &c->findings[c->n];
    struct check_finding *mildest = f;
    va_list args;

    *f = (struct check_finding){.severity = severity, .code = code};
    snprintf(f->fix, sizeof f->fix, "%s", fix);
    va_start(args, format);
    vsnprintf(f->text, sizeof f->text, format, args);
    va_end(args);
    url_secrets_hide(f->text, strlen(f->text));
    for (struct check_finding *other = c->findings; other < f; other++) {
        if (strcmp(other->text, f->text) == 0) {
            return other;
        }
        mildest = other->severity < mildest->severity ? other : mildest;
    }
    if (c->n < CHECK_FINDINGS_MAX) {
        c->n++;
        return f;
    }
    *mildest = *f;
    return mildest;
}

void check_concerns(struct check_finding *f, const struct metadata_partition *p)
{
    size_t at = strlen(f->names);
    size_t room = sizeof f->names - at;

    f->internal_partitions += metadata_is_coordinator(p->group) ? 1 : 0;
    if (f->partitions++ < NAMED_MAX &&
        (size_t)snprintf(f->names + at, room, "%s%s/%u", at > 0 ? " " : "", p->topic->name, p->partition) >= room) {
        f->names[at] = '\0';
    }
}

void service_on_check(struct service *s, struct check_hook *hook)
{
    hook->next = s->health->check_hooks;
    s->health->check_hooks = hook;
}

void service_check(const struct service_survey *survey, bool whole, struct check *c)
{
    c->service = survey->service;
    c->survey = survey;
    c->whole = whole;
    c->n = 0;
    /* Findings of equal severity keep their order, and a cause such as a full file system belongs before its effects. */
    for (struct check_hook *hook = c->service->health->check_hooks; hook != NULL; hook = hook->next) {
        hook->run(hook, c);
    }
    for (size_t i = 0; whole && i < sizeof cluster_checks / sizeof cluster_checks[0]; i++) {
        cluster_checks[i](c);
    }
    for (size_t i = 0; i < sizeof local_checks / sizeof local_checks[0]; i++) {
        local_checks[i](c);
    }
}

void service_health_tick(struct service *s)
{
    struct health_feature *h = s->health;

    log_rule_warnings(s);
    log_limits(s);
    if (service_is_current(s) && env_now_ms(s->env) >= h->settle_ms) {
        uint64_t next = metadata_fsm_group_next(service_metadata(s));

        h->first_new_group = h->next_new_group != 0 ? h->next_new_group : next;
        h->next_new_group = next;
        h->settle_ms = env_now_ms(s->env) + SETTLE_MS;
    }
}

int service_init_health(struct service *s)
{
    s->health = calloc(1, sizeof *s->health);
    if (s->health == NULL) {
        return ERR_NOMEM;
    }
    s->hooks.batch_refused = service_report_batch_sender;
    s->hooks.schedule_refused = service_report_schedule_sender;
    return 0;
}
