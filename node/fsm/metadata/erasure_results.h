/* The requests to erase keys, with one result for each request and topic. erase.proto describes the fields. */
#ifndef CAIRN_FSM_ERASURE_RESULTS_H
#define CAIRN_FSM_ERASURE_RESULTS_H

#include "node/fsm/partition/erase_keys.h"
#include "proto/native/erase.pb-c.h"

#define ERASURE_RESULTS_KEPT 10000 /* beyond this, the oldest ones go that have left the disks */

struct metadata_erasure;
struct snapshot;
typedef Cairn__Native__ErasureResult ErasureResult;

struct erasure_load {
    uint64_t requests;
    uint64_t keys;
    uint64_t spellings;
};

bool erasure_results_share_topic(const ErasureResult *a, const ErasureResult *b);
/* The result with the request and the topic of @like. NULL: there is none. */
ErasureResult *erasure_results_find(const struct metadata_erasure *e, const ErasureResult *like);
/* The requests for the topic of @like that @round does not cover. */
struct erasure_load erasure_results_load(const struct metadata_erasure *e, const ErasureResult *like, uint64_t round);
/* Those that its partitions may still keep, and which count for the limits. */
struct erasure_load erasure_results_waiting(const struct metadata_erasure *e, const ErasureResult *like);
/* Whether the result at @i waits, and is the first of its topic that does: it is readable, or @round does not cover it.
 */
bool erasure_results_is_first(const struct metadata_erasure *e, uint32_t i, uint64_t round);

/* For the state machine itself. Errors: ERR_MALFORMED, ERR_NOMEM. */
int erasure_results_accept(struct metadata_erasure *e, const ErasureResult *part, uint64_t index, int64_t time_ms);
void erasure_results_advance(struct metadata_erasure *e, const Cairn__Native__ChangeErasure *c);
int erasure_results_put(ErasureResult *r, struct snapshot *s);
int erasure_results_add(struct metadata_erasure *e, const ErasureResult *from);
uint32_t erasure_results_digest(const struct metadata_erasure *e, uint32_t crc);
void erasure_results_free(struct metadata_erasure *e);

#endif
