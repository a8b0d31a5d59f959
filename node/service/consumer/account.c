#include "node/service/consumer/account.h"

#include <sys/param.h>

#include "node/service/consumer/consumer_internal.h"
#include "proto/base/mutant.h"

/* ---- the sums ---------------------------------------------------------------------------------------------------- */

int64_t account_lag_of(const struct service_lag_part *p)
{
    int64_t from = MAX(p->offset, p->log_start);

    if (p->error != 0) {
        return p->queue.lag; /* as far as a follower knows */
    }
    /* Deleted records stay in the lag until their queue counts them as lost. That takes a command of its own, and the
     * queue was described before the log was measured. */
    bool has_uncounted_loss = p->queue.exists && p->offset < p->log_start;
    if (p->unread.known && from >= p->unread.readable_end && !has_uncounted_loss) {
        return MIN(p->lag, MAX(p->end_offset - MAX(from, p->unread.stable_end), (int64_t)p->queue.unfinished));
    }
    return p->lag;
}

int64_t account_records_of(const struct service_lag_part *p)
{
    return p->queue.deleted ? 0 : account_lag_of(p);
}

bool account_is_measured(const struct service_lag_part *p)
{
    return p->queue.lost >= 0 && (p->error == 0 || (p->queue.deleted && p->queue.exists));
}

bool account_waits_for_transaction(const struct service_lag_part *p)
{
    int64_t next = MAX(MAX(p->offset, p->log_start), p->queue.due_offset);

    return p->role == LAG_ROLE_FAILED && p->error == 0 && p->unread.known && next >= p->unread.readable_end &&
           p->unread.stable_end < p->end_offset;
}

static void add_wait(struct account_wait *w, const struct service_lag_part *p, int64_t records, int64_t age_ms)
{
    if (records <= 0 || p->standby) {
        return;
    }
    if (w->records == 0 || age_ms > w->age_ms) {
        w->age_ms = age_ms;
        w->topic = p->topic;
    }
    w->records += records;
}

static void add_input(struct group_account *a, const struct service_lag_part *p, int64_t records)
{
    int64_t retrying = MIN(p->queue.retrying, records);

    a->unread += records - retrying;
    a->retrying += retrying;
    if (p->error == 0) {
        a->start += p->log_start;
        a->position += p->end_offset - MAX(p->lag - retrying, 0);
    }
    if (p->cut_off && p->readable && p->verdict.status >= LAG_STOPPED) {
        add_wait(&a->unread_topic, p, records, p->lag_ms);
    }
}

/* Where a running group has committed and still subscribes, the rules for its lag apply, as in any other topic. */
static void add_retries(struct group_account *a, const struct service_lag_group *group,
                        const struct lag_group_history *g, const struct service_lag_part *p, int64_t records)
{
    bool is_read = !group->missing && p->subscribed && !p->cut_off;

    if (p->offset < 0 && MUTANT(RETRY_TOPIC_NOT_COUNTED)) {
        return;
    }
    a->retrying += records;
    a->retry_topic_read |= is_read && g->running && (g->has_members || p->offset >= 0);
    a->has_retry_commit |= is_read && p->offset >= 0;
    if (p->readable && (!is_read || !g->running || p->offset < 0)) {
        a->retries_expire |=
            p->unread.known && p->unread.expires_in_ms >= 0 && p->unread.expires_in_ms < p->lag_ms / LAG_RISK_SHARE;
        add_wait(&a->unread_retries, p, records, p->lag_ms);
    }
}

/* The leader admits no report while retries are off, or behind an open transaction. */
static void add_reports(struct group_account *a, const struct service_lag_part *p, int64_t records)
{
    bool is_unadmitted = p->queue.unfinished == 0 || account_waits_for_transaction(p);

    a->retrying += records;
    add_wait(&a->unmoved, p, records, MAX(p->queue.overdue_ms, is_unadmitted ? p->due_ms : 0));
}

static void add_letters(struct group_account *a, const struct service_lag_part *p, int64_t records)
{
    int64_t loss_in_ms = p->unread.known && p->queue.exists && !p->standby ? p->unread.expires_in_ms : -1;
    bool expires_first = loss_in_ms >= 0 && (a->letter_loss_in_ms < 0 || loss_in_ms < a->letter_loss_in_ms);

    a->lost_letters += p->verdict.lost;
    if (p->queue.deleted && p->lost_ahead > 0) {
        a->deleted_letters = p->topic;
    }
    if (records == 0) {
        return;
    }
    if (expires_first || (a->letter_loss_in_ms < 0 && p->lag_ms >= a->letter_age_ms)) {
        a->letter_topic = p->topic;
        a->letter_loss_in_ms = loss_in_ms;
    }
    a->dead_letters += records;
    a->letters_on_standby += p->standby ? records : 0;
    a->letter_age_ms = MAX(a->letter_age_ms, p->lag_ms);
    a->complete &= p->queue.exists; /* without a queue, the letters of other groups count too */
    if (p->queue.retry_unusable) {
        add_wait(&a->unmoved, p, p->queue.leaving, p->lag_ms);
    }
}

static void add_part(struct group_account *a, const struct service_lag_group *group, const struct lag_group_history *g,
                     const struct service_lag_part *p)
{
    int64_t records = account_records_of(p);

    a->complete &= account_is_measured(p);
    a->has_queues |=
        p->partition != LOSS_WHOLE_TOPIC ? p->queue.exists || p->role != LAG_ROLE_INPUT : p->verdict.lost > 0;
    a->lost += p->verdict.lost;
    a->unlisted_lost += p >= group->parts + group->n_parts ? p->verdict.lost : 0;
    a->uncounted |= (unsigned)p->uncounted << (p->role == LAG_ROLE_DEAD ? LAG_ALARM_LETTERS_LOST : LAG_ALARM_LOST);
    a->dropped += p->standby ? 0 : p->queue.dropped - p->queue.acknowledged_dropped;
    a->failures += p->queue.dropped;
    if (p->role != LAG_ROLE_FAILED && p->queue.overdue_ms > 0) {
        add_wait(&a->unmoved, p, p->queue.leaving, p->queue.overdue_ms);
    }
    switch (p->role) {
    case LAG_ROLE_INPUT:
        add_input(a, p, records);
        break;
    case LAG_ROLE_RETRY:
        add_retries(a, group, g, p, records);
        break;
    case LAG_ROLE_FAILED:
        add_reports(a, p, records);
        break;
    default:
        add_letters(a, p, records);
        break;
    }
}

struct group_account account_of(const struct service_lag_group *group, const struct lag_group_history *g)
{
    struct group_account a = {
        .letter_age_ms = -1, .letter_loss_in_ms = -1, .failing_ms = -1, .complete = !group->topics_hidden};

    a.complete &= !group->queues_hidden;
    for (uint32_t i = 0; i < group->n_all; i++) {
        if (group->parts[i].role != LAG_ROLE_DUE) {
            add_part(&a, group, g, &group->parts[i]);
        }
    }
    a.failures += a.retrying + a.dead_letters + a.lost_letters;
    return a;
}

bool account_is_empty(const struct group_account *a)
{
    return a->unread + a->retrying + a->dead_letters + a->dropped + a->lost == 0 && a->uncounted == 0;
}

/* ---- the warnings ------------------------------------------------------------------------------------------------ */

/* Dead letters stay after an outage. If they all counted, it would take as many successes to end the warning. Failures
 * that the group has not committed yet stay, or their commit would look like successes. */
static void forget_failures(struct account_trend *t, int64_t kept)
{
    int64_t excess = MIN(t->failed, t->read) - kept;

    if (excess > 0) {
        t->read = t->read > t->failed ? (int64_t)((double)t->read / (double)t->failed * (double)kept) : kept;
        t->failed -= excess;
    }
}

/* No node sees a record succeed. But of the records that the group has read, those that added no failure have. */
void account_follow_trend(struct account_trend *t, const struct group_account *a, int64_t now_ms)
{
    int64_t least = MAX(MIN(a->position, ACCOUNT_FAILING_RECORDS), ACCOUNT_FAILING_RECORDS_MIN);
    int64_t new_failures = t->begun ? a->failures - t->failures : 0;
    bool was_failing = t->failing;

    if (t->begun) {
        t->read += MAX(a->position - t->position, 0);
        t->failed += new_failures;
    } else if (!t->failing) { /* otherwise the previous coordinator has counted */
        t->read = a->position - a->start;
        t->failed = a->retrying + (a->letter_age_ms < LAG_TREND_MS ? a->dead_letters : 0);
    }
    if (t->failed * ACCOUNT_FAILING_SHARE < t->read) {
        t->read = t->failed = 0;
    }
    forget_failures(t, MAX(MAX(a->retrying, new_failures), ACCOUNT_FAILING_RECORDS));
    t->begun = true;
    t->position = a->position;
    t->failures = a->failures;
    t->failing = MIN(MIN(t->failed, t->read), a->retrying + a->dead_letters) >= least;
    if (!was_failing) {
        t->failing_since_ms = now_ms;
    }
}

static void evaluate_wait(struct group_account *a, int64_t waited_ms, const struct lag_group_history *g,
                          const struct lag_group_sample *gs, enum lag_status status, enum lag_alarm alarm)
{
    if (waited_ms >= g->allowed_ms) {
        a->status = MAX(a->status, status);
    }
    if (waited_ms >= lag_alarm_ms(g, gs)) {
        a->alarms |= 1u << alarm;
    }
}

/* A batch job may leave retries for its next run, like any unread records, as long as retention keeps them. */
static bool waits_for_next_run(const struct group_account *a, const struct lag_group_history *g,
                               const struct lag_group_sample *gs)
{
    return !g->running && a->has_retry_commit && !a->retries_expire && gs->objective_ms == 0 && !lag_was_service(g);
}

void account_evaluate(struct group_account *a, const struct account_trend *t, const struct lag_group_history *g,
                      const struct lag_group_sample *gs)
{
    bool expiring = a->letter_loss_in_ms >= 0 && a->letter_loss_in_ms < a->letter_age_ms / LAG_RISK_SHARE;

    a->failing_ms = t->failing ? gs->now_ms - t->failing_since_ms : -1;
    evaluate_wait(a, a->unread_retries.age_ms, g, gs, LAG_STOPPED, LAG_ALARM_RETRIES_UNREAD);
    evaluate_wait(a, a->unmoved.age_ms, g, gs, LAG_STOPPED, LAG_ALARM_RETRIES_STOPPED);
    evaluate_wait(a, a->unread_topic.age_ms, g, gs, LAG_STOPPED, LAG_ALARM_TOPIC_UNREAD);
    if (g->running) { /* a batch job may leave failures for its next run */
        evaluate_wait(a, a->failing_ms, g, gs, LAG_FAILING, LAG_ALARM_FAILING);
    }
    if (waits_for_next_run(a, g, gs)) {
        a->alarms &= ~(1u << LAG_ALARM_RETRIES_UNREAD);
    }
    a->alarms |= a->uncounted;
    a->alarms |= (unsigned)(a->dropped > 0) << LAG_ALARM_DROPPED;
    a->alarms |= (unsigned)expiring << LAG_ALARM_LETTERS_EXPIRING;
    a->alarms |= (unsigned)(a->lost_letters > 0) << LAG_ALARM_LETTERS_LOST;
    a->alarms |= (unsigned)(a->unlisted_lost > a->lost_letters) << LAG_ALARM_LOST;
}

void account_add_to(const struct group_account *a, struct lag_verdict *v)
{
    struct lag_verdict own = LAG_VERDICT_NONE;

    own.status = a->status;
    own.alarms = a->alarms;
    own.lost = a->unlisted_lost;
    lag_verdict_add(v, &own);
}
