/* A week of ordinary life raises no warning. Each incident that is added to it does, until it is repaired.
 *
 * The rules get a sample of each group every 10 s, as on a node. test_group_status.c shows that whole nodes take such
 * samples, and tests/integration/alert_rules.py has the alerts, including that for a node that keeps crashing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/consumer/consumer_internal.h"

#define MINUTE INT64_C(60000)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define STEP LAG_MONITOR_MS
#define STEPS (7 * DAY / STEP)
#define RETENTION (2 * DAY)
#define BEGIN (3 * DAY + 10 * HOUR) /* of the incident, which includes a deployment and a node restart */
#define REPAIR (BEGIN + 6 * HOUR)
#define GRACE (6 * MINUTE) /* for a warning to begin or to end */
#define ALARM(name) (1u << LAG_ALARM_##name)

enum { CHARGES, CLICKS, TOPICS };
enum habit { SERVICE, NIGHTLY, DEBUGGING, DROPS_TOPIC, DECLINES_CARDS, REJECTS_ONE, COMMITS_LAST };
enum incident { NONE, CHARGES_FAIL, LISTENER_DIES, TRANSACTION_OPEN, SERVICE_DIES, BEYOND_END };

static const struct row {
    const char *name;
    enum habit habit;
    int64_t objective_ms;
    enum incident incident;
    unsigned alarm;
    unsigned notes;    /* of the whole week */
    unsigned warnings; /* the same, without an incident; they do not page */
} rows[] = {
    {"a service", .habit = SERVICE},
    {"a watched service", .habit = SERVICE, 2 * MINUTE},
    {"a nightly job", .habit = NIGHTLY},
    {"a watched nightly job", .habit = NIGHTLY, 26 * HOUR},
    {"a debugging consumer", .habit = DEBUGGING, .notes = ALARM(STALLED) | ALARM(AT_RISK) | ALARM(LOST)},
    {"a dropped topic", .habit = DROPS_TOPIC, .notes = ALARM(AT_RISK) | ALARM(LOST)},
    {"twelve declined cards", .habit = DECLINES_CARDS},
    {"the same, watched", .habit = DECLINES_CARDS, 2 * MINUTE},
    {"a rejected record", .habit = REJECTS_ONE, 2 * MINUTE, .notes = ALARM(DROPPED)},
    {"commits of the last offset", .habit = COMMITS_LAST, .notes = ALARM(STALLED), .warnings = ALARM(STALLED)},
    {"every charge fails", .habit = SERVICE, 2 * MINUTE, CHARGES_FAIL, ALARM(FAILING)},
    {"the same, not watched", .habit = SERVICE, 0, CHARGES_FAIL, ALARM(FAILING)},
    {"a dead listener", .habit = SERVICE, 2 * MINUTE, LISTENER_DIES, ALARM(OBJECTIVE)},
    {"an open transaction", .habit = SERVICE, 2 * MINUTE, TRANSACTION_OPEN, ALARM(OBJECTIVE)},
    {"a dead service", .habit = SERVICE, 2 * MINUTE, SERVICE_DIES, ALARM(OBJECTIVE)},
    {"a dead service that is not watched", .habit = SERVICE, 0, SERVICE_DIES, ALARM(STOPPED)},
    {"an offset beyond the end", .habit = SERVICE, 2 * MINUTE, BEYOND_END, ALARM(STALLED)},
};

static int64_t ends[TOPICS][STEPS]; /* after each step */

struct world {
    const struct row *row;
    int64_t now_ms;
    enum incident incident;
    bool members;
    int64_t active_ms;
    int64_t committed[TOPICS];
    int64_t oldest_step[TOPICS]; /* in which the first unread record was written */
    int64_t letters;
    uint32_t uptime_hours;
    struct node_memory {
        struct lag_group_history group;
        struct lag_history partitions[TOPICS];
        struct account_trends trends;
        int64_t reported;
    } node;
};

static bool daily(int64_t now_ms, int64_t begin_ms, int64_t for_ms)
{
    return now_ms % DAY >= begin_ms && now_ms % DAY < begin_ms + for_ms;
}

static bool has_members(const struct world *w)
{
    if (w->row->habit == NIGHTLY) {
        return daily(w->now_ms, 2 * HOUR, HOUR);
    }
    if (w->row->habit == DEBUGGING) { /* three short runs */
        return w->now_ms < DAY && daily(w->now_ms, 9 * HOUR, 3 * MINUTE) && w->now_ms % MINUTE == 0;
    }
    return w->incident != SERVICE_DIES && !daily(w->now_ms, 11 * HOUR, MINUTE); /* a deployment */
}

static bool subscribes(const struct world *w, int topic)
{
    return topic == CLICKS || (w->incident != LISTENER_DIES && (w->row->habit != DROPS_TOPIC || w->now_ms < DAY));
}

static void consume(struct world *w, int topic)
{
    int64_t end = MAX(ends[topic][w->now_ms / STEP] - (w->row->habit == COMMITS_LAST), 0);
    bool declines = w->row->habit == DECLINES_CARDS && daily(w->now_ms, 22 * HOUR - MINUTE, MINUTE);

    if (!subscribes(w, topic) ||
        (topic == CHARGES && (w->incident == TRANSACTION_OPEN || w->row->habit == DEBUGGING))) {
        return;
    }
    if (topic == CHARGES && (declines || w->incident == CHARGES_FAIL)) {
        w->letters += end - w->committed[topic];
        w->node.reported += end - w->committed[topic];
    }
    w->committed[topic] = end;
    w->active_ms = w->now_ms;
    lag_note_commit(&w->node.group, w->now_ms);
}

static struct lag_sample sample_of(struct world *w, int topic)
{
    int64_t step = w->now_ms / STEP;
    int64_t end = ends[topic][step];
    int64_t from = MAX(w->committed[topic], ends[topic][MAX(step - RETENTION / STEP, 0)]);

    while (w->oldest_step[topic] < step && ends[topic][w->oldest_step[topic]] <= from) {
        w->oldest_step[topic]++;
    }
    int64_t age_ms = (step - w->oldest_step[topic]) * STEP;
    return (struct lag_sample){.committed = true,
                               .subscribed = !w->members || subscribes(w, topic),
                               .watched = w->row->objective_ms > 0,
                               .blocked = w->incident == TRANSACTION_OPEN && topic == CHARGES,
                               .one_short = from == end - 1,
                               .readable = from < end,
                               .offset = w->incident == BEYOND_END ? INT32_MAX : w->committed[topic],
                               .end_offset = end,
                               .lag = end - from,
                               .age_ms = age_ms,
                               .expires_in_ms = RETENTION - age_ms,
                               .lost = from - w->committed[topic]};
}

static struct lag_verdict evaluate(struct world *w)
{
    const struct lag_group_sample gs = {.now_ms = w->now_ms,
                                        .tolerance_ms = MINUTE,
                                        .objective_ms = w->row->objective_ms,
                                        .failed_max = -1,
                                        .uptime_hours = w->uptime_hours,
                                        .has_members = w->members,
                                        .commit_stamp = w->active_ms,
                                        .inactive_ms = w->now_ms - w->active_ms};
    struct service_lag_part parts[] = {[TOPICS] = {.role = LAG_ROLE_DEAD, .lag = w->letters, .queue.exists = true}};
    const struct service_lag_group group = {.parts = parts, .n_parts = TOPICS, .n_all = TOPICS + 1};
    struct lag_verdict sum = LAG_VERDICT_NONE;
    struct node_memory *node = &w->node;

    lag_judge_group(&node->group, &gs, lag_waited_ms(&node->partitions[CHARGES], w->now_ms));
    w->uptime_hours = lag_uptime_hours(&node->group);
    for (int topic = 0; topic < TOPICS; topic++) {
        const struct lag_sample s = sample_of(w, topic);
        struct lag_verdict v = lag_judge(&node->group, &gs, &node->partitions[topic], &s);

        lag_add_loss(&node->group, &node->partitions[topic], &s, &v);
        lag_verdict_add(&sum, &v);
        parts[topic].topic.bytes[0] = (uint8_t)(topic + 1);
        parts[topic].end_offset = s.end_offset;
        parts[topic].lag = s.lag;
    }
    parts[CHARGES].reported = node->reported;
    parts[CHARGES].queue.dropped = parts[CHARGES].queue.rejected = w->row->habit == REJECTS_ONE && w->now_ms > DAY;
    struct group_account a = account_of(&group, &node->group);
    account_follow_trends(&node->trends, &a, &group, &gs);
    account_evaluate(&a, &node->group, &gs);
    account_add_to(&a, &sum);
    return sum;
}

/* Stalls and failures are measured again if no node is left to hand them over, and they need running members. */
static bool must_warn(const struct world *w)
{
    bool is_measured = (w->row->alarm & (ALARM(FAILING) | ALARM(STALLED))) != 0;

    if (is_measured && (!w->members || daily(w->now_ms, 14 * HOUR, GRACE))) {
        return false;
    }
    return w->incident != NONE && w->now_ms >= BEGIN + GRACE;
}

static void run_week(const struct row *row)
{
    struct world w = {.row = row};
    unsigned notes = 0;
    unsigned warnings = 0;

    for (; w.now_ms < STEPS * STEP; w.now_ms += STEP) {
        if (w.now_ms % (8 * HOUR) == 6 * HOUR) { /* all nodes restart */
            free(w.node.trends.items);
            memset(&w.node, 0, sizeof w.node);
        }
        w.incident = w.now_ms >= BEGIN && w.now_ms < REPAIR ? row->incident : NONE;
        w.members = has_members(&w);
        for (int topic = 0; w.members && topic < TOPICS; topic++) {
            consume(&w, topic);
        }
        struct lag_verdict v = evaluate(&w);
        bool may_warn = row->incident != NONE && w.now_ms >= BEGIN && w.now_ms < REPAIR + GRACE;
        if (((v.alarms & ~row->warnings) != 0 && !may_warn) || (must_warn(&w) && (v.alarms & row->alarm) == 0)) {
            fail_msg("%s: alarms %x on day %d, in minute %d", row->name, v.alarms, (int)(w.now_ms / DAY),
                     (int)(w.now_ms % DAY / MINUTE));
        }
        notes |= v.notes;
        warnings |= may_warn ? 0 : v.alarms;
    }
    free(w.node.trends.items);
    if (notes != row->notes || warnings != row->warnings) {
        fail_msg("%s: notes %x, warnings %x", row->name, notes, warnings);
    }
}

static void only_incidents_warn(void **state)
{
    for (int64_t step = 1; step < STEPS; step++) {
        int64_t is_day = daily(step * STEP, 7 * HOUR, 15 * HOUR);

        ends[CHARGES][step] = ends[CHARGES][step - 1] + 2 * is_day;
        ends[CLICKS][step] = ends[CLICKS][step - 1] + 50 * is_day;
    }
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        run_week(&rows[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_incidents_warn)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
