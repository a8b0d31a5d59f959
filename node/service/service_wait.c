/* Requests that cannot be answered yet wait here. What they wait for can change only in a turn of the loop. So their
 * conditions are checked when a turn ends, after all other hooks, and whoever changes something need not wake them. */
#include <sys/param.h>

#include "node/service/service_bulk.h"
#include "node/service/service_internal.h"

/* A few conditions are checked in every turn. If checking takes long, a pause of this many times as long follows, so
 * that thousands of waiting requests do not slow down the work that they wait for. */
#define CHECK_GAP_FACTOR 20
#define CHECK_GAP_MAX_MS 5u

static void keep_waiting(struct service *s, struct service_wait *w)
{
    s->waits.deadline_ms = MIN(s->waits.deadline_ms, w->deadline_ms);
    s->waits.has_conditions |= w->holds != service_never;
    list_push_back(&s->waiting, &w->link);
}

static void end_wait(struct service *s, struct service_wait *w, int error)
{
    w->done(w, error);
    env_wake(s->env); /* for the hooks that send the response */
}

static void end_waits(struct service *s, uint64_t now_ms, int error)
{
    struct list waiting;
    struct list *pos;
    uint64_t began_ns = env_now_ns(s->env);

    s->waits.deadline_ms = UINT64_MAX;
    s->waits.has_conditions = false;
    list_init(&waiting);
    list_splice_back(&waiting, &s->waiting);
    while ((pos = list_pop_front(&waiting)) != NULL) {
        struct service_wait *w = list_entry(pos, struct service_wait, link);
        if (error != 0) {
            w->done(w, error);
        } else if (w->holds(s, w)) {
            end_wait(s, w, 0);
        } else if (now_ms >= w->deadline_ms) {
            end_wait(s, w, ERR_LEADER_NOT_READY);
        } else {
            keep_waiting(s, w);
        }
    }
    s->waits.earliest_ms = now_ms + MIN((env_now_ns(s->env) - began_ns) * CHECK_GAP_FACTOR / 1000000, CHECK_GAP_MAX_MS);
}

static void stop_checking(struct service *s)
{
    env_timer_stop(s->env, &s->waits.timer);
    env_hook_remove(&s->waits.hook);
}

/* @changed: something has happened since the last check. */
static uint64_t next_check_ms(const struct service *s, uint64_t now_ms, bool changed)
{
    uint64_t earliest_ms = s->waits.earliest_ms;

    if (s->hub != NULL && s->waits.has_conditions) {
        return MAX(earliest_ms, now_ms + !changed); /* the hub changes them, and wakes no thread */
    }
    return changed && s->waits.has_conditions ? earliest_ms : MAX(earliest_ms, s->waits.deadline_ms);
}

static void waits_turn(struct env_hook *hook)
{
    struct service *s = container_of(hook, struct service, waits.hook);
    uint64_t now_ms = env_now_ms(s->env);
    bool is_due = now_ms >= next_check_ms(s, now_ms, true);

    if (is_due) {
        service_lock_routing(s);
        end_waits(s, now_ms, 0);
    }
    if (list_empty(&s->waiting)) {
        stop_checking(s);
    } else {
        env_timer_start(s->env, &s->waits.timer, next_check_ms(s, now_ms, !is_due) - now_ms);
    }
}

static void waits_due(struct timer *timer)
{
    env_wake(container_of(timer, struct service, waits.timer)->env);
}

bool service_await(struct service *s, struct service_wait *w, uint32_t timeout_ms)
{
    uint64_t now_ms = env_now_ms(s->env);

    if (s->ending) {
        return false;
    }
    if (list_empty(&s->waits.hook.link)) {
        s->waits.earliest_ms = now_ms;
        env_hook_add_at(s->env, &s->waits.hook, ENV_PHASE_LAST + 1);
    }
    w->deadline_ms = now_ms + timeout_ms;
    keep_waiting(s, w);
    env_wake(s->env);
    return true;
}

bool service_never(struct service *s, struct service_wait *w)
{
    return false;
}

bool service_has_started(struct service *s, struct service_wait *w)
{
    (void)w;
    return cluster_is_current(service_cluster(s));
}

void service_init_waits(struct service *s)
{
    list_init(&s->waiting);
    timer_init(&s->waits.timer, waits_due);
    s->waits.hook.run = waits_turn;
    list_init(&s->waits.hook.link);
}

void service_end_waits(struct service *s)
{
    stop_checking(s);
    end_waits(s, 0, ERR_SHUTDOWN);
}

void service_abandon_waits(struct service *s)
{
    stop_checking(s);
    while (list_pop_front(&s->waiting) != NULL) {
    }
}

bool service_bulk_has_room(struct service *s, struct service_wait *w)
{
    return s->bulk_requests < SERVICE_BULK_REQUESTS_MAX;
}

void service_bulk_begin(struct service *s)
{
    assert(service_bulk_has_room(s, NULL));
    s->bulk_requests++;
}

void service_bulk_end(struct service *s)
{
    assert(s->bulk_requests > 0);
    s->bulk_requests--;
}
