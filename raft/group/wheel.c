/* One timer for all groups of a host: a wheel of 50 ms slots. Each group is in the slot of its core's next deadline, or
 * in an earlier one. If the deadline has moved to a later time, this is noticed when the slot is due. So heartbeats,
 * which move deadlines, cost nothing here.
 *
 * Each tick sends a limited number of messages. Without the limit, the heartbeats and votes of thousands of groups can
 * overload the nodes, whose late answers then cause more elections and keep all groups awake, without end. */
#include <sys/param.h>

#include "raft/env/env_progress.h"
#include "raft/group/internal.h"

static uint64_t election_timeout_ms(const struct group_host *host)
{
    return host->params.election_timeout_ms != 0 ? host->params.election_timeout_ms : CORE_ELECTION_TIMEOUT_MS;
}

#define OVERDUE 0 /* the wheel_tick of a group in host->overdue */

void wheel_remove(struct group *g)
{
    list_remove(&g->wheel_link);
    g->wheel_tick = UINT64_MAX;
}

void wheel_file(struct group *g, uint64_t deadline_ms)
{
    struct group_host *host = g->host;
    uint64_t tick = deadline_ms / GROUP_TICK_MS + (deadline_ms % GROUP_TICK_MS != 0); /* never early */

    if (tick <= host->wheel_tick) {
        tick = host->wheel_tick + 1;
    }
    if (tick - host->wheel_tick >= WHEEL_SLOTS) {
        tick = host->wheel_tick + WHEEL_SLOTS - 1;
    }
    if (tick >= g->wheel_tick) {
        return;
    }
    list_remove(&g->wheel_link);
    assert(host->ticking);
    g->wheel_tick = tick;
    list_push_back(&host->slots[tick % WHEEL_SLOTS], &g->wheel_link);
}

/* A pause of half an election timeout or more counts as a stall. The last heartbeat may be older than the pause by a
 * heartbeat interval and a tick, and other replicas may elect a leader one election timeout after that heartbeat. */
static uint64_t stall_ms(const struct group_host *host)
{
    return election_timeout_ms(host) / 2;
}

static void host_stall(struct group_host *host)
{
    host->stats.stalls++;
    if (host->table.n >= CROWD_GROUPS) {
        host->tick_messages = TICK_MESSAGES_MIN;
    }
    log_event(host->env->logger, LOG_WARN, "loop_stalled", "ms=%llu",
              (unsigned long long)(host->now_ms - host->ticked_ms));
    list_for_each(node, &host->groups) {
        struct group *g = list_entry(node, struct group, link);
        if (g->leading && g->core != NULL) {
            group_unconfirm(g);
        }
        env_progress(host->env);
    }
    /* Nothing was proposed during this loop, so its own time needs no further confirmation. With 100,000 groups on a
     * slow machine, it would count as the next stall, again and again. */
    host->now_stale = true;
    host_now(host);
    host->grace = true;
    host->ticked_ms = host->now_ms;
}

bool wheel_stalled(struct group_host *host)
{
    host->now_stale = true;
    host_now(host);
    if (!host->ticking || host->now_ms - host->ticked_ms <= stall_ms(host)) {
        return false;
    }
    host_stall(host);
    return true;
}

static void run_timer(struct group *g)
{
    group_prefetch(g);
    wheel_remove(g);
    env_progress(g->host->env);
    group_timer(g);
}

void wheel_hurry(struct group *g)
{
    if (g->wheel_tick == OVERDUE) {
        run_timer(g);
    }
}

/* Overdue groups go first, and the metadata group never waits. */
static void run_slots(struct group_host *host, uint64_t first, uint64_t last)
{
    uint64_t limit = host->stats.messages_out + host->tick_messages;
    struct list due;
    struct list *node;

    list_init(&due);
    for (uint64_t tick = first; tick <= last; tick++) {
        list_splice_back(&due, &host->slots[tick % WHEEL_SLOTS]);
    }
    while (!list_empty(&host->overdue) && host->stats.messages_out < limit) {
        run_timer(list_entry(host->overdue.next, struct group, wheel_link));
    }
    while ((node = list_pop_front(&due)) != NULL) {
        struct group *g = list_entry(node, struct group, wheel_link);
        if (g->wakeful || host->stats.messages_out < limit) {
            run_timer(g);
        } else {
            g->wheel_tick = OVERDUE;
            list_push_back(&host->overdue, node);
        }
    }
}

/* Each message of a timer causes others. So on a slow machine, only fewer of them keep the turns short enough for
 * the peers to get their answers in time. */
static void adapt_pace(struct group_host *host)
{
    uint32_t messages;

    host->now_stale = true;
    host_now(host);
    if (host->now_ms - host->ticked_ms > TICK_LATE_MS && host->table.n >= CROWD_GROUPS) {
        messages = host->tick_messages / 2;
    } else {
        messages = host->tick_messages + TICK_MESSAGES_MIN;
    }
    host->tick_messages = MAX(TICK_MESSAGES_MIN, MIN(messages, TICK_MESSAGES));
}

static void start_timer(struct group_host *host)
{
    env_timer_start(host->env, &host->tick, GROUP_TICK_MS - host->now_ms % GROUP_TICK_MS);
}

static void on_tick(struct timer *timer)
{
    struct group_host *host = container_of(timer, struct group_host, tick);
    uint64_t first = host->wheel_tick + 1;
    uint64_t last;

    io_try_again(host);
    adapt_pace(host);
    /* After a stall, do not fire timers yet: first handle the messages that peers sent during it. They are still in the
     * sockets. But on a slow machine every tick may follow a stall, and leaders must still send heartbeats. */
    host->skipped = (wheel_stalled(host) || host->grace) && !host->skipped;
    host->grace = false;
    host->ticked_ms = host->now_ms;
    if (host->skipped) {
        start_timer(host);
        return;
    }
    last = host->now_ms / GROUP_TICK_MS;
    if (last >= first + WHEEL_SLOTS) {
        first = last - WHEEL_SLOTS + 1; /* visit every slot only once */
    }
    host->wheel_tick = last > host->wheel_tick ? last : host->wheel_tick;
    run_slots(host, first, last);
    start_timer(host);
}

void wheel_init(struct group_host *host)
{
    for (size_t i = 0; i < WHEEL_SLOTS; i++) {
        list_init(&host->slots[i]);
    }
    list_init(&host->overdue);
    host->tick_messages = TICK_MESSAGES;
    timer_init(&host->tick, on_tick);
}

void wheel_start(struct group_host *host)
{
    if (host->ticking) {
        return;
    }
    host_now(host);
    host->ticking = true;
    host->grace = false;
    host->ticked_ms = host->now_ms;
    host->wheel_tick = host->now_ms / GROUP_TICK_MS;
    start_timer(host);
}

void wheel_stop(struct group_host *host)
{
    assert(list_empty(&host->groups) && list_empty(&host->overdue));
    env_timer_stop(host->env, &host->tick);
    host->ticking = false;
}
