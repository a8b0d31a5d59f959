/* Each topic's list of erased keys, by which two clusters are compared (proto/native/erased_keys.h). For the state
 * machine itself. Errors: ERR_NOMEM. */
#ifndef CAIRN_FSM_TOPIC_ERASURES_H
#define CAIRN_FSM_TOPIC_ERASURES_H

#include "node/fsm/metadata/metadata_fsm.h"

/* A mirror has created @t. */
int topic_erasures_begin(const struct metadata_fsm *m, struct metadata_topic *t, int64_t copied_ms) MUST_USE;
/* A restore has created @t, but could not apply these requests. @more may be NULL, and may be repeated. */
int topic_erasures_add_unapplied(struct metadata_topic *t, const Cairn__Native__UnappliedErasures *more) MUST_USE;
/* Takes that back for @request, or with @only_unknown for its item without a checksum. */
void topic_erasures_drop_unapplied(struct metadata_topic *t, uint64_t request, bool only_unknown);
/* Applies ERASURE_CONFIRM. */
void topic_erasures_confirm(struct metadata_fsm *m, const Cairn__Native__ChangeErasure *c);
/* Call it after each step of the erasure was applied. */
int topic_erasures_update(struct metadata_fsm *m, const Cairn__Native__ChangeErasure *c, uint64_t index) MUST_USE;
uint32_t topic_erasures_digest(const struct metadata_topic *t, uint32_t crc);

#endif
