#include "tests/sim/oracle/account_oracle.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_internal.h"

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

    ORACLE_CHECK(o, warns == (records > 0), "account: group %s has %" PRId64 " such records, and %s warning %s",
                 lag->group, records, warns ? "the" : "no", code);
}

/* Every dropped record is reported. A note is enough only if members have asked for each of them. */
static void check_drops(struct oracle *o, const struct account_ledger *l, const Cairn__Native__GroupLag *lag,
                        const Cairn__Native__GroupAccount *a)
{
    static const char code[] = "group_dropped_records";
    bool reported = has_alarm(lag, code);

    for (size_t i = 0; i < lag->n_notes; i++) {
        reported |= strcmp(lag->notes[i], code) == 0;
    }
    ORACLE_CHECK(o, reported == (a->dropped_records > 0),
                 "account: group %s has dropped %" PRId64 " records, and has %s finding %s", l->group,
                 a->dropped_records, reported ? "the" : "no", code);
    ORACLE_CHECK(o, a->rejected_records <= l->rejections && a->rejected_records <= a->dropped_records,
                 "account: group %s counts %" PRId64 " of %" PRId64 " drops as rejected, after %" PRId64 " rejections",
                 l->group, a->rejected_records, a->dropped_records, l->rejections);
    check_warning(o, lag, code, a->dropped_records - a->rejected_records);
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
    if (a->complete && ORACLE_JUDGES(o, account, is_current)) {
        ORACLE_CHECK(o, sum >= l->least, "account: records are left out: %s", why);
    }
    if (!a->complete && l->purge_alarm != NULL) {
        return has_alarm(lag, l->purge_alarm) && sum <= l->most + l->last_counted;
    }
    if ((lag->account != NULL && !a->complete) || sum < l->least || sum > l->most) {
        return false;
    }
    check_drops(o, l, lag, a);
    check_warning(o, lag, "group_dead_letters_lost", a->lost_dead_letters);
    check_warning(o, lag, "group_lost_records", a->lost_records - a->lost_dead_letters);
    oracle_trace(o, "account: %s", why);
    l->last = *a;
    return true;
}
