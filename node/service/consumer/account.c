#include "node/service/consumer/account.h"

#include <stdlib.h>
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
    if (p->role == LAG_ROLE_FAILED && !p->queue.exists && account_lag_of(p) > 0) {
        return false; /* only the queue knows which reports are finished */
    }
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

    if (!p->queue.exists) {
        return;
    }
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
    a->rejected += p->standby ? 0 : p->queue.rejected;
    a->on_standby |= p->standby;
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

struct failure_trend *account_trend_of(struct account_trends *t, const struct uuid *topic)
{
    for (uint32_t i = 0; i < t->n; i++) {
        if (uuid_equal(&t->items[i].topic, topic)) {
            return &t->items[i];
        }
    }
    struct failure_trend *grown = realloc(t->items, (t->n + 1) * sizeof *grown);
    if (grown == NULL) {
        return NULL;
    }
    t->items = grown;
    grown[t->n] = (struct failure_trend){.topic = *topic};
    return &grown[t->n++];
}

/* False: the group no longer has the topic. */
static bool follow_trend(struct failure_trend *t, struct group_account *a, const struct service_lag_group *group,
                         const struct lag_group_sample *gs)
{
    struct failure_counts now = {.unresolved = a->failures, .retrying = a->retrying};
    bool is_whole = uuid_is_nil(&t->topic);
    uint32_t empty_percent = 0;
    uint32_t n = 0;

    for (uint32_t i = 0; i < group->n_parts; i++) {
        const struct service_lag_part *p = &group->parts[i];

        if (p->role == LAG_ROLE_INPUT && (is_whole || uuid_equal(&p->topic, &t->topic))) {
            now.read += p->end_offset - MAX(p->lag - p->queue.retrying, 0);
            now.failed += p->reported + p->queue.retrying + p->queue.dead + p->queue.dropped;
            t->last.read += t->begun ? 0 : p->log_start;
            empty_percent += p->unread.empty_percent;
            n++;
        }
    }
    if (n == 0) {
        return false;
    }
    if (is_whole) {
        now.failed = a->failures;
        empty_percent = 0; /* a mean of several topics would say nothing */
    }
    int64_t failing_ms = failure_trend_follow(t, &now, empty_percent / n, gs);
    /* Old letters appear at once when their topic is declared or undeleted. No later commit stands for them. */
    t->streak.unresolved = MIN(t->streak.unresolved, t->streak.read + a->unread + a->retrying);
    if (failing_ms > a->failing_ms || (failing_ms == a->failing_ms && !is_whole)) {
        a->failing_ms = failing_ms;
        a->failing = *t;
    }
    return true;
}

/* The trend of the whole group also has the failures whose topic is not known. */
void account_follow_trends(struct account_trends *t, struct group_account *a, const struct service_lag_group *group,
                           const struct lag_group_sample *gs)
{
    uint32_t kept = 0;

    if (!a->has_queues) {
        return;
    }
    (void)account_trend_of(t, &(struct uuid){0});
    for (uint32_t i = 0; i < group->n_parts; i++) {
        if (group->parts[i].role == LAG_ROLE_INPUT) {
            (void)account_trend_of(t, &group->parts[i].topic);
        }
    }
    for (uint32_t i = 0; i < t->n; i++) {
        if (follow_trend(&t->items[i], a, group, gs)) {
            t->items[kept++] = t->items[i];
        }
    }
    t->n = kept;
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

static void evaluate_failures(struct group_account *a, const struct lag_group_history *g,
                              const struct lag_group_sample *gs)
{
    bool has_limit = gs->failed_max >= 0 && (g->running || gs->objective_ms > 0) && !a->on_standby;

    if (has_limit && a->retrying + a->dead_letters + a->dropped > gs->failed_max) {
        a->status = MAX(a->status, LAG_FAILING);
        a->alarms |= 1u << LAG_ALARM_FAILING;
    } else if (g->running && a->retrying + a->dead_letters >= FAILING_RECORDS_MIN) {
        evaluate_wait(a, a->failing_ms, g, gs, LAG_FAILING, LAG_ALARM_FAILING);
    } else if (g->running && a->dropped > 0) { /* so many rejections are no longer a matter of single records */
        evaluate_wait(a, a->failing_ms, g, gs, LAG_UNKNOWN, LAG_ALARM_DROPPED);
    }
}

void account_evaluate(struct group_account *a, const struct lag_group_history *g, const struct lag_group_sample *gs)
{
    bool expiring = a->letter_loss_in_ms >= 0 && a->letter_loss_in_ms < a->letter_age_ms / LAG_RISK_SHARE;

    evaluate_wait(a, a->unread_retries.age_ms, g, gs, LAG_STOPPED, LAG_ALARM_RETRIES_UNREAD);
    evaluate_wait(a, a->unmoved.age_ms, g, gs, LAG_STOPPED, LAG_ALARM_RETRIES_STOPPED);
    evaluate_wait(a, a->unread_topic.age_ms, g, gs, LAG_STOPPED, LAG_ALARM_TOPIC_UNREAD);
    evaluate_failures(a, g, gs);
    /* A batch job may leave retries for its next run, as long as retention keeps them. */
    if (!g->needed && a->has_retry_commit && !a->retries_expire) {
        a->alarms &= ~(1u << LAG_ALARM_RETRIES_UNREAD);
    }
    a->alarms |= a->uncounted;
    a->notes |= (unsigned)(a->rejected > 0 && !MUTANT(REJECTION_NOT_REPORTED)) << LAG_ALARM_DROPPED;
    a->alarms |= (unsigned)(a->dropped > a->rejected) << LAG_ALARM_DROPPED;
    a->alarms |= (unsigned)expiring << LAG_ALARM_LETTERS_EXPIRING;
    a->alarms |= (unsigned)(a->lost_letters > 0) << LAG_ALARM_LETTERS_LOST;
    a->alarms |= (unsigned)(a->unlisted_lost > a->lost_letters) << LAG_ALARM_LOST;
    /* Another group may have handled the dead letters, as is usual with Kafka. That leaves them open. */
    if (gs->objective_ms == 0) {
        unsigned of_letters = 1u << LAG_ALARM_LETTERS_EXPIRING | 1u << LAG_ALARM_LETTERS_LOST;

        a->notes |= a->alarms & of_letters;
        a->alarms &= ~of_letters;
    }
}

void account_add_to(const struct group_account *a, struct lag_verdict *v)
{
    struct lag_verdict own = LAG_VERDICT_NONE;

    own.status = a->status;
    own.alarms = a->alarms;
    own.notes = a->notes;
    own.lost = a->unlisted_lost;
    own.lost_at_least = a->uncounted != 0;
    lag_verdict_add(v, &own);
}
