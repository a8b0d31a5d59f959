#include "node/service/consumer/lag_rules.h"

#include <sys/param.h>

#define HOUR_MS INT64_C(3600000)
#define TREND_MARGIN 20    /* a change of less than a twentieth is no trend */
#define TREND_FIRST_MS 900 /* the first estimate needs this much time */
#define CLOCK_NOISE_MS 500 /* inactive_ms comes from the wall clock, and now_ms does not */
#define LOOP_RUNS 2        /* so many runs without progress are a crash loop */
#define LOOP_REWINDS 3     /* fewer may be an operator's replays */

#define X(NAME, word) word,
const char *const lag_status_words[LAG_STATUS_COUNT] = {LAG_STATUSES(X)};
const char *const lag_alarm_codes[LAG_ALARM_COUNT] = {LAG_ALARMS(X)};
#undef X

void lag_verdict_add(struct lag_verdict *sum, const struct lag_verdict *v)
{
    sum->status = MAX(sum->status, v->status);
    sum->incomplete |= v->incomplete;
    sum->waits_for_transaction |= v->waits_for_transaction;
    if (sum->incomplete && (sum->status == LAG_KEEPING_UP || sum->status == LAG_WAITING)) {
        sum->status = LAG_UNKNOWN;
    }
    sum->alarms |= v->alarms;
    sum->notes |= v->notes;
    sum->behind_ms = MAX(sum->behind_ms, v->behind_ms);
    sum->stalled_ms = MAX(sum->stalled_ms, v->stalled_ms);
    sum->catch_up_ms = sum->status == LAG_CATCHING_UP ? MAX(sum->catch_up_ms, v->catch_up_ms) : -1;
    if (v->loss_in_ms >= 0 && (sum->loss_in_ms < 0 || v->loss_in_ms < sum->loss_in_ms)) {
        sum->loss_in_ms = v->loss_in_ms;
    }
    sum->lost += v->lost;
    sum->lost_at_least |= v->lost_at_least;
    sum->backlog += v->backlog;
    sum->shrink_per_ms += v->shrink_per_ms;
}

/* Consumers often read one partition after the other, so those that they have not begun need time too. */
int64_t lag_catch_up_ms(const struct lag_verdict *v)
{
    if (v->catch_up_ms < 0) {
        return -1;
    }
    return MAX(v->catch_up_ms, (int64_t)MIN((double)v->backlog / v->shrink_per_ms, (double)INT32_MAX * 1000));
}

/* ---- the group --------------------------------------------------------------------------------------------------- */

/* The second longest of the recent intervals, so that one stall does not count as a habit. */
static int64_t commit_interval_ms(const struct lag_group_history *g)
{
    int64_t longest = 0;
    int64_t second = 0;

    for (int i = 0; i < LAG_COMMIT_INTERVALS; i++) {
        second = MAX(second, MIN(longest, g->intervals_ms[i]));
        longest = MAX(longest, g->intervals_ms[i]);
    }
    return g->commits < LAG_COMMITS_TO_LEARN ? longest : second;
}

void lag_note_commit(struct lag_group_history *g, int64_t now_ms)
{
    if (g->noted > 0 || g->begun) {
        int64_t gap_ms = now_ms - (g->noted > 0 ? g->noted_ms : g->commit_seen_ms);
        g->longest_gap_ms = MAX(g->longest_gap_ms, MAX(gap_ms, 1));
    }
    if (g->noted == 0 || (g->noted < LAG_COMMITS_TO_LEARN && now_ms - g->counted_ms >= LAG_COMMIT_BURST_MS)) {
        g->noted++;
        g->counted_ms = now_ms;
    }
    g->noted_ms = now_ms;
}

/* A group without members for this long may just be restarting. */
static int64_t short_gap_ms(const struct lag_group_sample *gs)
{
    return LAG_ALARM_FACTOR * gs->tolerance_ms + LAG_TREND_MS;
}

/* A consumer that crashes at once is rarely there when a sample is taken, but the time at which it left shows it. */
static void note_activity(struct lag_group_history *g, const struct lag_group_sample *gs)
{
    int64_t active_ms = gs->now_ms - gs->inactive_ms;

    g->first_sample = !g->begun;
    g->members_came_and_left = g->begun && !g->has_members && !gs->has_members && !gs->commits_alone &&
                               active_ms > g->active_ms + CLOCK_NOISE_MS && gs->inactive_ms <= LAG_TREND_MS;
    g->member_replaced = gs->has_members && gs->n_members <= g->n_members && gs->members_hash != g->members_hash;
    g->n_members = gs->n_members;
    g->members_hash = gs->members_hash;
    g->has_members = gs->has_members;
    g->active_ms = active_ms;
}

static bool is_stopped_service(const struct lag_group_history *g, const struct lag_group_sample *gs)
{
    return !gs->has_members && lag_uptime_hours(g) == LAG_SERVICE_HOURS && gs->inactive_ms >= lag_alarm_ms(g, gs);
}

void lag_judge_group(struct lag_group_history *g, const struct lag_group_sample *gs, int64_t waited_ms)
{
    note_activity(g, gs);
    if (!g->begun && gs->uptime_hours > 0) {
        g->had_members = true;
        g->members_seen_ms = gs->has_members ? gs->now_ms : g->active_ms;
        g->members_since_ms = g->members_seen_ms - gs->uptime_hours * HOUR_MS;
    }
    if (!g->begun || gs->commit_stamp != g->commit_stamp) {
        if (g->begun) { /* time in which there was nothing to commit does not count */
            int64_t gap_ms = g->longest_gap_ms > 0 ? g->longest_gap_ms : gs->now_ms - g->commit_seen_ms;
            g->intervals_ms[g->commits++ % LAG_COMMIT_INTERVALS] = MIN(gap_ms, waited_ms);
        }
        g->longest_gap_ms = 0;
        g->begun = true;
        g->commit_stamp = gs->commit_stamp;
        g->commit_seen_ms = gs->now_ms;
    }
    if (gs->has_members) {
        if (!g->had_members || gs->now_ms - g->members_seen_ms > short_gap_ms(gs)) {
            g->members_since_ms = gs->now_ms;
        }
        g->had_members = true;
        g->members_seen_ms = gs->now_ms;
    }
    g->allowed_ms = gs->objective_ms;
    if (gs->objective_ms == 0) {
        g->allowed_ms = MAX(gs->tolerance_ms, LAG_INTERVALS_ALLOWED * commit_interval_ms(g));
    }
    g->running = gs->has_members || (gs->commits_alone && gs->inactive_ms <= g->allowed_ms);
    g->needed = gs->objective_ms > 0 || g->running || is_stopped_service(g, gs);
}

int64_t lag_alarm_ms(const struct lag_group_history *g, const struct lag_group_sample *gs)
{
    return gs->objective_ms > 0 ? gs->objective_ms : MAX(g->allowed_ms, LAG_ALARM_FACTOR * gs->tolerance_ms);
}

uint32_t lag_uptime_hours(const struct lag_group_history *g)
{
    return (uint32_t)MIN((g->members_seen_ms - g->members_since_ms) / HOUR_MS, LAG_SERVICE_HOURS);
}

/* ---- a partition ------------------------------------------------------------------------------------------------- */

int64_t lag_waited_ms(const struct lag_history *h, int64_t now_ms)
{
    return h->waiting ? now_ms - h->waiting_since_ms : 0;
}

static void restart_trend(struct lag_history *h, const struct lag_mark *now)
{
    h->mark = *now;
    h->trend = LAG_UNKNOWN;
    h->trend_settled = false;
}

static void measure_trend(struct lag_history *h, const struct lag_mark *now)
{
    int64_t elapsed_ms = now->at_ms - h->mark.at_ms;
    int64_t shrunk = h->mark.lag - now->lag;

    if (elapsed_ms < (h->trend_settled ? LAG_TREND_MS : TREND_FIRST_MS)) {
        return;
    }
    h->shrink_per_ms = (double)shrunk / (double)elapsed_ms;
    if (shrunk > 0 && shrunk > (MIN(now->offset, h->mark.offset + h->mark.lag) - h->mark.offset) / TREND_MARGIN) {
        h->trend = LAG_CATCHING_UP;
    } else if (now->age_ms - h->mark.age_ms > elapsed_ms / TREND_MARGIN) {
        h->trend = LAG_FALLING_BEHIND;
    } else {
        h->trend = LAG_KEEPING_UP;
    }
    if (elapsed_ms >= LAG_TREND_MS) {
        h->trend_settled = true;
        h->mark = *now;
    }
}

static void add_attempt(struct lag_attempts *a, int64_t began_ms, int64_t now_ms)
{
    if (a->count == 0) {
        *a = (struct lag_attempts){.since_ms = began_ms, .last_ms = now_ms};
    }
    a->count++;
    a->gap_ms = now_ms - a->last_ms;
    a->last_ms = now_ms;
}

/* Whether at least @count attempts have failed, and the next one is not overdue. Supervisors double their delay. */
static bool is_loop(const struct lag_attempts *a, uint32_t count, const struct lag_group_sample *gs)
{
    return a->count >= count && gs->now_ms - a->last_ms <= short_gap_ms(gs) + MIN(2 * a->gap_ms, LAG_RETRY_GAP_MAX_MS);
}

static void track_runs(const struct lag_group_history *g, const struct lag_group_sample *gs, struct lag_history *h,
                       bool in_run, bool progressed)
{
    bool ended = (h->in_run && (!in_run || g->member_replaced)) || (g->members_came_and_left && h->begun);
    /* Progress before a stall does not count, or a rebalance would end the stall. */
    bool stalled = lag_waited_ms(h, gs->now_ms) >= g->allowed_ms;

    h->run_progressed = progressed || (h->in_run && h->run_progressed && !stalled);
    if (progressed) {
        h->failed_runs.count = 0;
        h->stall_inherited = false;
    } else if (ended && !h->run_progressed) {
        add_attempt(&h->failed_runs, gs->now_ms - lag_waited_ms(h, gs->now_ms), gs->now_ms);
    }
    h->in_run = in_run;
}

void lag_inherit_stall(struct lag_history *h, int64_t offset, int64_t stalled_ms, uint32_t failed_runs, int64_t now_ms)
{
    *h = (struct lag_history){.begun = true,
                              .waiting = true,
                              .offset = offset,
                              .waiting_since_ms = now_ms - stalled_ms,
                              .stall_inherited = true};
    h->failed_runs = (struct lag_attempts){.count = failed_runs, .since_ms = h->waiting_since_ms, .last_ms = now_ms};
    h->mark = (struct lag_mark){.at_ms = now_ms, .offset = offset, .age_ms = stalled_ms};
}

void lag_inherit_wait(struct lag_history *h, int64_t offset, int64_t waited_ms, int64_t now_ms)
{
    int64_t more_ms = waited_ms - lag_waited_ms(h, now_ms);

    if (h->waiting && h->offset == offset && more_ms > 0) {
        h->waiting_since_ms -= more_ms;
        h->inherited_ms = MAX(h->inherited_ms - more_ms, 0);
    }
}

static void track_rewinds(struct lag_history *h, int64_t offset, bool unread, int64_t now_ms)
{
    if (!unread || offset > h->peak || now_ms - h->rewinds.last_ms > LAG_RETRY_GAP_MAX_MS) {
        h->rewinds.count = 0;
    }
    if (h->begun && offset > h->offset) {
        h->advanced = true;
    } else if (h->begun && offset < h->offset && h->advanced) {
        h->peak = h->rewinds.count == 0 ? h->offset : h->peak;
        h->advanced = false;
        add_attempt(&h->rewinds, now_ms, now_ms);
    }
}

/* Without a commit, the consumer may have begun at the end. Only records that arrive later certainly wait for it. */
static int64_t position_of(const struct lag_group_sample *gs, const struct lag_history *h, const struct lag_sample *s)
{
    if (s->committed) {
        return MIN(s->offset, s->end_offset);
    }
    if (s->from_start || (s->watched && !gs->has_members && s->age_ms < gs->inactive_ms)) {
        return 0; /* in the second case, all have arrived since the group stopped */
    }
    return h->begun ? h->offset : s->end_offset;
}

/* Returns the age of the oldest unread record. */
static int64_t remember(const struct lag_group_history *g, const struct lag_group_sample *gs, struct lag_history *h,
                        const struct lag_sample *s)
{
    int64_t offset = position_of(gs, h, s);
    bool unread = s->readable && offset < s->end_offset;
    bool moved = h->begun && (offset != h->offset || s->backs_off);
    /* The wait of a consumer that is no member goes on: only its next commit shows that it is there. */
    bool waits = unread && s->subscribed && (g->running || gs->commits_alone);
    struct lag_mark now = {gs->now_ms, offset, s->lag, unread ? s->age_ms : 0};

    track_runs(g, gs, h, gs->has_members && s->subscribed, moved || !unread);
    track_rewinds(h, offset, unread, gs->now_ms);
    if (!unread) {
        h->was_caught_up = true;
        h->caught_up_ms = gs->now_ms;
    } else if (h->was_caught_up && offset >= h->offset) {
        now.age_ms = MIN(now.age_ms, gs->now_ms - h->caught_up_ms); /* an old marker may come before a new record */
    } else {
        h->was_caught_up = false;
    }
    if (!h->waiting || offset < h->mark.offset) {
        restart_trend(h, &now);
    } else if (moved) {
        measure_trend(h, &now);
    }
    if (!h->waiting || moved) {
        h->waiting_since_ms = gs->now_ms;
        /* A new coordinator knows the time of the last commit. Share groups do not commit there. */
        h->inherited_ms = g->first_sample && s->committed && !gs->share ? MAX(MIN(now.age_ms, gs->inactive_ms), 0) : 0;
    }
    if (moved && s->committed && !s->backs_off && now.age_ms > g->allowed_ms / 2) {
        h->busy_until_ms = gs->now_ms + g->allowed_ms;
    }
    h->waiting = waits;
    h->reached_end |= s->offset > 0 && !s->readable && !s->one_short;
    h->offset = offset;
    h->begun = true;
    return unread ? now.age_ms : -1;
}

/* For how long the group has tried without getting any further; 0: it is not trying, or it deserves more time. */
static int64_t no_progress_ms(const struct lag_group_history *g, const struct lag_group_sample *gs,
                              const struct lag_history *h)
{
    int64_t waited_ms = lag_waited_ms(h, gs->now_ms);
    bool hangs = g->running && waited_ms >= g->allowed_ms;
    int64_t ms = hangs ? waited_ms + h->inherited_ms : 0;

    if (is_loop(&h->failed_runs, h->in_run ? 1 : LOOP_RUNS, gs) || (hangs && h->failed_runs.count > 0)) {
        ms = MAX(ms, gs->now_ms - h->failed_runs.since_ms);
    }
    if (is_loop(&h->rewinds, LOOP_REWINDS, gs)) {
        ms = MAX(ms, gs->now_ms - h->rewinds.since_ms);
    }
    return ms;
}

/* Whether the offset should have moved by now if the group were catching up. */
static bool progress_is_overdue(const struct lag_group_history *g, const struct lag_group_sample *gs,
                                const struct lag_history *h)
{
    return h->failed_runs.count > 0 ||
           lag_waited_ms(h, gs->now_ms) + h->inherited_ms >= MAX(LAG_TREND_MS, 2 * commit_interval_ms(g));
}

/* An offset reset looks like the commit of a consumer that is no member, but lag_note_commit() does not see it. */
static bool was_only_reset(const struct lag_group_history *g, const struct lag_group_sample *gs)
{
    return !gs->has_members && (g->noted == 0 || gs->now_ms - g->noted_ms > gs->inactive_ms + CLOCK_NOISE_MS);
}

static enum lag_status status_of(const struct lag_group_history *g, const struct lag_group_sample *gs,
                                 const struct lag_history *h, const struct lag_sample *s, int64_t age_ms)
{
    if (age_ms > g->allowed_ms && no_progress_ms(g, gs, h) >= g->allowed_ms) {
        return LAG_STALLED;
    }
    if (!g->running || (s->watched && !s->subscribed)) {
        return LAG_STOPPED;
    }
    if (is_loop(&h->failed_runs, LOOP_RUNS, gs)) {
        return LAG_FALLING_BEHIND;
    }
    /* In the second case, it may be about to stall. */
    if (age_ms <= g->allowed_ms || (h->trend == LAG_UNKNOWN && h->was_caught_up && h->mark.age_ms <= g->allowed_ms)) {
        /* Without a commit, @age_ms leaves out the older records, which may be unread too. */
        return s->committed || s->age_ms <= g->allowed_ms ? LAG_KEEPING_UP : LAG_UNKNOWN;
    }
    if (was_only_reset(g, gs)) {
        return LAG_STOPPED;
    }
    if (h->trend == LAG_UNKNOWN || h->trend == LAG_CATCHING_UP) { /* without a trend, it has just started */
        return progress_is_overdue(g, gs, h) ? LAG_FALLING_BEHIND : LAG_CATCHING_UP;
    }
    return h->trend == LAG_KEEPING_UP && gs->objective_ms > 0 ? LAG_FALLING_BEHIND : h->trend;
}

static unsigned alarms_of(const struct lag_group_history *g, const struct lag_group_sample *gs,
                          const struct lag_history *h, const struct lag_sample *s, const struct lag_verdict *v)
{
    /* Members that get no work, or keep leaving without a commit, are not waiting for a long commit interval. */
    bool cautious = gs->objective_ms == 0 && !gs->share && !gs->not_ready &&
                    MAX(g->commits, g->noted) < LAG_COMMITS_TO_LEARN && h->failed_runs.count < LOOP_RUNS &&
                    !h->stall_inherited;
    int64_t alarm_ms = lag_alarm_ms(g, gs);
    int64_t stall_ms = cautious ? MAX(alarm_ms, LAG_CAUTIOUS_FACTOR * gs->tolerance_ms) : alarm_ms;
    unsigned alarms = 0;

    /* The time after the last attempt does not count, or a few runs of a debugging consumer would be a crash loop. */
    int64_t tried_ms = g->running ? v->stalled_ms : v->stalled_ms - gs->inactive_ms;
    if (v->status == LAG_STALLED && tried_ms >= stall_ms && !s->blocked && !s->held_by_key) {
        alarms |= 1u << LAG_ALARM_STALLED;
    }
    if (v->status == LAG_FALLING_BEHIND && h->trend == LAG_FALLING_BEHIND && h->trend_settled &&
        gs->objective_ms == 0 && v->behind_ms >= stall_ms) {
        alarms |= 1u << LAG_ALARM_FALLING_BEHIND;
    }
    if (v->status == LAG_STOPPED && is_stopped_service(g, gs) && v->behind_ms >= alarm_ms) {
        alarms |= 1u << LAG_ALARM_STOPPED;
    }
    if (gs->objective_ms > 0 && v->behind_ms > gs->objective_ms) {
        alarms |= 1u << LAG_ALARM_OBJECTIVE;
    }
    if (v->status >= LAG_FALLING_BEHIND && v->loss_in_ms >= 0 && v->loss_in_ms < v->behind_ms / LAG_RISK_SHARE) {
        alarms |= 1u << LAG_ALARM_AT_RISK;
    }
    return alarms;
}

/* The consumers will skip the records up to that offset, or reset it. No record's age shows that. */
static struct lag_verdict beyond_end(const struct lag_group_history *g, const struct lag_group_sample *gs,
                                     struct lag_history *h, const struct lag_sample *s)
{
    struct lag_verdict v = LAG_VERDICT_NONE;

    if (h->offset != s->offset) {
        *h = (struct lag_history){.begun = true, .offset = s->offset, .waiting_since_ms = gs->now_ms};
    }
    v.status = LAG_STOPPED;
    if (g->running || s->watched) {
        v.status = LAG_STALLED;
        v.stalled_ms = gs->now_ms - h->waiting_since_ms;
        v.alarms = (unsigned)(v.stalled_ms >= lag_alarm_ms(g, gs)) << LAG_ALARM_STALLED;
    }
    return v;
}

struct lag_verdict lag_judge(const struct lag_group_history *g, const struct lag_group_sample *gs,
                             struct lag_history *h, const struct lag_sample *s)
{
    struct lag_verdict v = LAG_VERDICT_NONE;

    if (s->offset > s->end_offset && (s->subscribed || s->watched)) {
        return beyond_end(g, gs, h, s);
    }
    int64_t age_ms = remember(g, gs, h, s);
    if (!s->subscribed && !s->watched && !is_loop(&h->failed_runs, LOOP_RUNS, gs)) {
        return v; /* unless the members that read this topic keep crashing, the group has given it up */
    }
    v.backlog = s->readable ? s->lag : 0;
    if (age_ms < 0) {
        v.status = s->committed || !s->readable ? LAG_KEEPING_UP : LAG_UNKNOWN;
        return v;
    }
    v.status = status_of(g, gs, h, s, age_ms);
    v.backlog = v.status == LAG_KEEPING_UP && s->committed ? 0 : v.backlog;
    v.behind_ms = age_ms;
    v.loss_in_ms = s->committed || (s->watched && h->offset == 0) ? s->expires_in_ms : -1;
    if (v.status == LAG_STALLED) {
        v.stalled_ms = no_progress_ms(g, gs, h);
    } else if (v.status == LAG_CATCHING_UP && h->trend == LAG_CATCHING_UP) {
        v.shrink_per_ms = h->shrink_per_ms;
        v.catch_up_ms = (int64_t)MIN((double)s->lag / h->shrink_per_ms, (double)INT32_MAX * 1000);
    }
    v.alarms = alarms_of(g, gs, h, s, &v);
    if (!g->needed && (v.alarms >> LAG_ALARM_STALLED & 1) == 0) {
        v.notes = v.alarms;
        v.alarms = 0;
    }
    /* On a quiet topic a group commits rarely, so its warning may take an hour. The stall must be visible before. */
    if (v.status == LAG_STALLED && g->running && !s->blocked && !s->held_by_key) {
        v.notes |= 1u << LAG_ALARM_STALLED;
    }
    return v;
}

void lag_wait_for_turn(const struct lag_group_sample *gs, const struct lag_history *h, struct lag_verdict *v)
{
    if (v->status != LAG_STALLED || !h->waiting || is_loop(&h->failed_runs, LOOP_RUNS, gs) ||
        is_loop(&h->rewinds, LOOP_REWINDS, gs)) {
        return;
    }
    if ((v->alarms >> LAG_ALARM_STALLED & 1) != 0 && gs->objective_ms == 0) {
        v->alarms |= 1u << LAG_ALARM_FALLING_BEHIND;
    }
    v->alarms &= ~(1u << LAG_ALARM_STALLED);
    v->notes &= ~(1u << LAG_ALARM_STALLED);
    v->status = LAG_FALLING_BEHIND;
    v->stalled_ms = -1;
}

void lag_add_loss(const struct lag_group_history *g, const struct lag_history *h, const struct lag_sample *s,
                  struct lag_verdict *v)
{
    bool is_read = (g->needed && s->subscribed) || (v->alarms >> LAG_ALARM_STALLED & 1) != 0;
    /* Some applications commit the offset of the last record that they have processed. That must not page. */
    bool may_be_processed = s->lost == 1 && !h->reached_end;

    v->lost = s->lost;
    if (s->lost == 0) {
        return;
    }
    if (s->watched || s->of_retries || (is_read && !may_be_processed)) {
        v->alarms |= 1u << LAG_ALARM_LOST;
    } else {
        v->notes |= 1u << LAG_ALARM_LOST;
    }
}
