/* The oracle of I18. It counts the records that a group has been given and has not finished, without knowing where they
 * are. The group's account must add up to that number, and must warn of what has left unfinished. */
#ifndef CAIRN_SIM_ACCOUNT_ORACLE_H
#define CAIRN_SIM_ACCOUNT_ORACLE_H

#include "proto/native/native.pb-c.h"
#include "tests/sim/oracle/oracle.h"

/* The bounds differ after a request whose outcome is unknown. */
struct account_ledger {
    const char *group;
    int64_t least;
    int64_t most;
    int64_t rejections;      /* that were sent; only so many drops may be a note instead of a warning */
    const char *purge_alarm; /* a topic was purged: if the account cannot count its records, it must raise this */
    int64_t last_counted;    /* ... and may still show so many of them, which have moved on since the last count */
    Cairn__Native__GroupAccount last; /* that fitted */
};

/* Between @least and @most records are added; a negative number stands for finished ones. */
void ledger_change(struct account_ledger *l, int64_t least, int64_t most);
/* False, with @why: the account does not fit, or not yet. It may count a record in transit twice. If @is_current, no
 * deposed leader can have answered, so a record that it leaves out is a violation at once. */
bool ledger_fits(struct oracle *o, struct account_ledger *l, const Cairn__Native__GroupLag *lag, bool is_current,
                 char why[ERRMSG_SIZE]);

#endif
