/* The requests to erase keys that a restore brings into the metadata. For the state machine itself.
 * Errors: ERR_MALFORMED, ERR_NOMEM. */
#ifndef CAIRN_FSM_RESTORE_ERASURES_H
#define CAIRN_FSM_RESTORE_ERASURES_H

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/metadata/metadata_restore_job.h"

/* These two copy their argument, and may be repeated. @job may be NULL, which is an error. */
int restore_erasures_add_keys(struct restore_job *job, const Cairn__Native__ErasureKeys *keys) MUST_USE;
int restore_erasures_add(struct metadata_fsm *m, const Cairn__Native__RestoredErasures *c, uint64_t index) MUST_USE;
/* Applies ERASURE_KEYS to the topics of an unfinished restore. They are read-only, so a request for their source counts
 * as unapplied. */
int restore_erasures_note_request(struct metadata_fsm *m, const Cairn__Native__ChangeErasure *c) MUST_USE;
void restore_erasures_drop_keys(struct restore_job *job);
/* The job opens its topics with the command at @index, or deletes them. */
void restore_erasures_finish(struct metadata_fsm *m, uint64_t index);
void restore_erasures_cancel(struct metadata_fsm *m, uint64_t index);

#endif
