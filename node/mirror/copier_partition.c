/* The phases of a copied partition, and the causes for which it waits or stops. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/mirror/copier_internal.h"
#include "proto/kafka/kafka_error.h"

#define LOG_WAITING_EVERY_MS 10000 /* a lost source affects thousands of partitions */

struct copy_topic *copier_topic_named(const struct mirror_copier *c, struct kafka_string name)
{
    struct copy_topic *t = NULL;

    if (name.length > 0) {
        HASH_FIND(by_name, c->by_name, name.data, (size_t)name.length, t);
    }
    return t;
}

struct copy_partition *copier_partition(const struct copy_topic *t, int32_t index)
{
    return t != NULL && index >= 0 && (uint32_t)index < t->n_partitions ? t->partitions[index] : NULL;
}

/* ---- phases ------------------------------------------------------------------------------------------------------ */

static void leave_phase(struct copy_partition *p)
{
    if (p->phase == PHASE_FETCH && p->fetcher != NULL) {
        p->fetcher->session_outdated = true;
    }
    list_remove(&p->link);
    list_remove(&p->changed_link);
    p->asked = false;
    p->answered = false;
}

void copier_leave_fetcher(struct copy_partition *p)
{
    leave_phase(p);
    if (p->fetcher != NULL) {
        p->fetcher->n_partitions--;
        p->fetcher = NULL;
    }
}

void copier_must_ask(struct copy_partition *p)
{
    p->asked = false;
    list_remove(&p->changed_link);
    list_push_back(&p->fetcher->changed, &p->changed_link);
}

void copier_enter(struct copy_partition *p, enum copy_phase phase)
{
    struct fetcher *f = p->fetcher;

    leave_phase(p);
    p->phase = phase;
    if (phase == PHASE_FETCH) {
        list_push_back(&f->fetching, &p->link);
        copier_must_ask(p);
    } else {
        list_push_back(phase == PHASE_CHECK ? &f->checking : &f->starting, &p->link);
    }
    copier_wake(f->copier, 0);
}

void copier_restart(struct copy_partition *p, uint64_t delay_ms)
{
    struct mirror_copier *c = p->topic->copier;

    copier_leave_fetcher(p);
    p->phase = PHASE_IDLE;
    p->retry_ms = env_now_ms(c->env) + delay_ms;
    list_push_back(&c->idle, &p->link);
    c->idle_due_ms = MIN(c->idle_due_ms, p->retry_ms);
    copier_wake(c, delay_ms);
}

/* ---- causes ------------------------------------------------------------------------------------------------------ */

bool copier_is_stopped(const struct copy_partition *p)
{
    return mirror_cause_stops(p->cause) && p->cause >= MIRROR_CAUSE_TRUNCATED;
}

void copier_clear_trouble(struct copy_partition *p)
{
    free(p->reason);
    p->reason = NULL;
    p->cause = MIRROR_CAUSE_NONE;
}

static void log_trouble(const struct copy_partition *p, enum mirror_cause cause, const char *reason)
{
    struct mirror_copier *c = p->topic->copier;
    uint64_t now_ms = env_now_ms(c->env);
    bool stops = mirror_cause_stops(cause);
    bool lasts = p->cause != MIRROR_CAUSE_NONE && now_ms - p->trouble_ms >= COPIER_SLOW_RETRY_MS;
    char quoted[2 * ERRMSG_SIZE];

    if (stops ? cause == p->cause : !lasts || (c->logged_ms != 0 && now_ms - c->logged_ms < LOG_WAITING_EVERY_MS)) {
        return;
    }
    if (!stops) {
        c->logged_ms = now_ms;
    }
    log_event(c->env->logger, stops ? LOG_ERROR : LOG_WARN, stops ? "mirror_partition_stopped" : "mirror_waiting",
              "mirror=%s topic=%s partition=%u cause=%s text=%s", c->name, p->topic->name, (unsigned)p->index,
              mirror_cause_name(cause), log_quote(quoted, sizeof quoted, reason));
}

void copier_trouble(struct copy_partition *p, enum mirror_cause cause, const char *format, ...)
{
    uint64_t now_ms = env_now_ms(p->topic->copier->env);
    char reason[2 * ERRMSG_SIZE];
    va_list args;

    if (!copier_is_stopped(p)) {
        va_start(args, format);
        vsnprintf(reason, sizeof reason, format, args);
        va_end(args);
        log_trouble(p, cause, reason);
        if (p->cause == MIRROR_CAUSE_NONE) {
            p->trouble_ms = now_ms;
        }
        free(p->reason);
        p->reason = strdup(reason);
        p->cause = cause;
    }
    if (copier_is_stopped(p)) {
        copier_restart(p, 0);
    } else {
        copier_restart(p, now_ms - p->trouble_ms < 5 * COPIER_SLOW_RETRY_MS ? COPIER_RETRY_MS : COPIER_SLOW_RETRY_MS);
    }
}

void copier_request_failed(struct copy_partition *p, const struct mirror_request *r)
{
    enum mirror_cause cause = MIRROR_CAUSE_UNREACHABLE;

    if (r->error == ERR_CLUSTER_MISMATCH) {
        cause = MIRROR_CAUSE_CLUSTER_CHANGED;
    } else if (r->error == ERR_AUTHENTICATION) {
        cause = MIRROR_CAUSE_AUTHENTICATION;
    } else if (r->error == ERR_BUSY) {
        cause = MIRROR_CAUSE_TOKEN;
    } else if (r->error == ERR_TLS) {
        cause = MIRROR_CAUSE_SETTINGS;
    } else if (r->error == ERR_VERSION || r->error == ERR_MALFORMED || r->error == ERR_TOO_BIG) {
        cause = MIRROR_CAUSE_SOURCE_ERROR;
    }
    p->leader = -1;
    copier_trouble(p, cause, "%s", r->text);
}

void copier_source_error(struct copy_partition *p, const char *api, int16_t code)
{
    p->leader = -1;
    if (code == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED) {
        copier_trouble(p, MIRROR_CAUSE_FORBIDDEN, "the mirror's user may not read the topic at the source");
    } else if (code == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION || code == KAFKA_ERROR_UNKNOWN_TOPIC_ID) {
        copier_trouble(p, MIRROR_CAUSE_TOPIC_MISSING, "the source does not have this topic or partition any more");
    } else {
        copier_trouble(p, MIRROR_CAUSE_SOURCE_ERROR, "the source answers %s with %s (error %d)", api,
                       kafka_error_name(code), code);
    }
}
