/* The invariants of the transactional ids. Only tests call this, so it is not linked into cairnd. */
#ifndef CAIRN_FSM_TXN_CHECK_H
#define CAIRN_FSM_TXN_CHECK_H

#include "node/fsm/txn/txns.h"

/* Returns a description of the first broken invariant, or NULL. */
const char *txns_check(const struct txns *txns);

#endif
