/* The invariants of the metadata. Only tests call this, so it is not linked into cairnd. */
#ifndef CAIRN_FSM_METADATA_CHECK_H
#define CAIRN_FSM_METADATA_CHECK_H

#include "node/fsm/metadata/metadata_fsm.h"

/* Returns a description of the first broken invariant, or NULL. Whatever is derived, and so is in no snapshot or
 * digest, is computed again: counts, hash tables, the rules of topics. */
const char *metadata_fsm_check(const struct metadata_fsm *m);

#endif
