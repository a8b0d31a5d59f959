#include "node/fsm/txn/txn_connections.h"

#include "proto/base/mutant.h"

static bool never_retries(struct txn_connection from)
{
    return from.retries == TXN_RETRIES_NEVER && !MUTANT(CLOSES_WITHOUT_RETRY);
}

bool txn_connection_admit(uint64_t *newest, uint64_t age_min, struct txn_connection from)
{
    if (from.age == 0) {
        return true;
    }
    if (from.age < *newest && !MUTANT(OLD_CONNECTION_HEARD)) {
        return false;
    }
    if (from.age < age_min && !never_retries(from) && !MUTANT(CONNECTION_OLDER_THAN_LEADER)) {
        return false;
    }
    *newest = from.age > *newest ? from.age : *newest;
    return true;
}

/* The coordinator refuses the requests of an earlier epoch, so their connections need not be known any more. */
static void enter_epoch(struct txn_offsets_guard *g, int16_t epoch)
{
    if (epoch > g->epoch && !MUTANT(ABORT_IGNORES_EPOCH)) {
        *g = (struct txn_offsets_guard){.epoch = epoch};
    }
}

bool txn_offsets_admit(struct txn_offsets_guard *g, uint64_t age_min, struct txn_connection from, int16_t epoch,
                       int64_t number)
{
    enter_epoch(g, epoch);
    /* Only a second offset commit of the aborted transaction could still be on this connection. */
    bool has_delivered = from.retries == TXN_RETRIES_UNKNOWN && g->had_offsets && from.age == g->newest;

    if (from.age != 0 && from.age < g->aborted && !has_delivered && !never_retries(from) &&
        !MUTANT(OLD_OFFSETS_HEARD)) {
        g->refusals += g->refusals < TXN_REFUSALS_MAX;
        return false;
    }
    if (!txn_connection_admit(&g->newest, age_min, from) && !MUTANT(OLD_OFFSETS_HEARD)) {
        return false;
    }
    g->number = number > g->number ? number : g->number;
    g->refusals = 0;
    return true;
}

void txn_offsets_abort(struct txn_offsets_guard *g, uint64_t age, int16_t epoch, int64_t number)
{
    enter_epoch(g, epoch);
    /* A marker can come again. And a client that responds to each refusal with an abort must get through in the end. */
    if (number >= g->number && g->refusals < TXN_REFUSALS_MAX && !MUTANT(OFFSETS_OUTLIVE_ABORT)) {
        g->aborted = age;
        g->had_offsets = number == g->number;
    }
}
