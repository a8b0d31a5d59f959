/* A request to erase keys as the message in which a restore takes it from one topic to another. */
#ifndef CAIRN_FSM_ERASURE_MESSAGE_H
#define CAIRN_FSM_ERASURE_MESSAGE_H

#include "node/fsm/partition/erasure.h"
#include "proto/native/erase.pb-c.h"

/* It borrows from its arguments. */
Cairn__Native__ErasureKeys erase_keys_message(struct erase_keys *keys, int64_t *ends, size_t n_ends);
/* Adds the request with the end at the position @at, unless that is missing or -1. Errors: ERR_MALFORMED, ERR_NOMEM. */
int erasure_add_message(struct partition_erasure *e, const Cairn__Native__ErasureKeys *m, size_t at) MUST_USE;

#endif
