/* The console's sessions that all nodes share. */
#ifndef CAIRN_FSM_METADATA_SESSIONS_H
#define CAIRN_FSM_METADATA_SESSIONS_H

#include "node/fsm/access/session_table.h"

struct metadata_fsm;

const struct session_table *metadata_fsm_sessions(const struct metadata_fsm *m);

#endif
