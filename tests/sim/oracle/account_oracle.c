#include "tests/sim/oracle/account_oracle.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void ledger_change(struct account_ledger *l, int64_t least, int64_t most)
{
    l->least += least;
    l->most += most;
}

static bool has_alarm(const Cairn__Native__GroupLag *lag, const char *code)
{
    bool warns = false;

    for (size_t i = 0; i < lag->n_alarms; i++) {
        warns |= strcmp(lag->alarms[i], code) == 0;
    }
    return warns;
}

static void check_warning(struct oracle *o, const Cairn__Native__GroupLag *lag, const char *code, int64_t records)
{
    bool warns = has_alarm(lag, code);

    if (warns != (records > 0)) {
        oracle_violation(o, "account: group %s has %" PRId64 " such records, and %s warning %s", lag->group, records,
                         warns ? "the" : "no", code);
    }
}

bool ledger_fits(struct oracle *o, struct account_ledger *l, const Cairn__Native__GroupLag *lag, bool is_current,
                 char why[ERRMSG_SIZE])
{
    static const Cairn__Native__GroupAccount empty = CAIRN__NATIVE__GROUP_ACCOUNT__INIT; /* of a deleted group */
    const Cairn__Native__GroupAccount *a = lag->account != NULL ? lag->account : &empty;
    int64_t sum = a->unread_records + a->retrying_records + a->dead_letters + a->dropped_records + a->lost_records;

    (void)snprintf(why, ERRMSG_SIZE,
                   "group %s has %" PRId64 " to %" PRId64 " unfinished records, but its %s account has %" PRId64
                   " unread, %" PRId64 " retrying, %" PRId64 " dead, %" PRId64 " dropped and %" PRId64 " lost",
                   l->group, l->least, l->most, a->complete ? "complete" : "incomplete", a->unread_records,
                   a->retrying_records, a->dead_letters, a->dropped_records, a->lost_records);
    if (a->complete && is_current && sum < l->least) {
        oracle_violation(o, "account: %s", why);
    }
    if (!a->complete && l->purge_alarm != NULL) {
        return has_alarm(lag, l->purge_alarm) && sum <= l->most + l->last_counted;
    }
    if ((lag->account != NULL && !a->complete) || sum < l->least || sum > l->most) {
        return false;
    }
    if (is_current && a->rejected_records > l->rejections) {
        oracle_violation(o, "account: group %s has rejected at most %" PRId64 " records, not %" PRId64, l->group,
                         l->rejections, a->rejected_records);
    }
    check_warning(o, lag, "group_dropped_records", a->dropped_records - a->rejected_records);
    check_warning(o, lag, "group_dead_letters_lost", a->lost_dead_letters);
    check_warning(o, lag, "group_lost_records", a->lost_records - a->lost_dead_letters);
    oracle_trace(o, "account: %s", why);
    l->last = *a;
    return true;
}
