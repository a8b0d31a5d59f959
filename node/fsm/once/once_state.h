/* The part of a partition's state machine that remembers values (once_rule.h). Each value that counts gets the next
 * number. The numbers before @floor have left the window. Those from there to recent.first are in sealed files, and so
 * a snapshot names the files that it needs. Each replica moves recent.first by itself; the rest is the same on all. */
#ifndef CAIRN_FSM_ONCE_STATE_H
#define CAIRN_FSM_ONCE_STATE_H

#include "node/fsm/once/once_rule.h"
#include "node/fsm/once/once_set.h"
#include "node/fsm/snapshot.h"
#include "proto/base/entry.h"
#include "proto/native/state.pb-c.h"

#define ONCE_UNIT_MAX 8192 /* values */

/* The values of an open transaction. They count from its commit on. */
struct once_pending {
    struct once_set values; /* first, so that a pointer to it is one to the whole */
    int64_t producer_id;
    struct once_pending *next;
};

struct once_state {
    struct once_rule rule;
    uint64_t secret[2]; /* the key of the hashes; no client gets it */
    uint32_t unit;      /* values in the smallest file. @floor and recent.first are multiples of it */
    uint64_t floor;
    struct once_set recent;
    struct once_pending *pending;
    int64_t newest_ms; /* of the last value */
    uint64_t dropped;  /* repeats */
    uint32_t crc;      /* of all values ever, for the digest */
    size_t work_bytes; /* applying has taken as long as decompressing this much; the owner resets it */
};

/* Set out->hash. False: as once_rule_value(). */
bool once_hash(const struct once_rule *rule, const uint64_t secret[2], const struct record *record,
               struct once_value *out);

/* ---- for the state machine. Errors: ERR_MALFORMED, ERR_NOMEM ------------------------------------------------------
 */

Cairn__Command__OnceRule once_rule_message(const struct once_rule *rule, const uint64_t secret[2], uint32_t unit);
int once_apply_command(struct once_state **state, const Cairn__Command__PartitionOnce *command) MUST_USE;
int once_apply_batch(struct once_state *s, const struct entry *entry) MUST_USE;
void once_drop_pending(struct once_state *s); /* all open transactions are gone; @s may be NULL */
uint32_t once_digest(const struct once_state *s, uint32_t crc); /* @s may be NULL */
void once_state_free(struct once_state *s);                     /* likewise */
/* Put the next item. Uses out->inner and out->i, which are zero before the first item and after the last. */
int once_encode(const struct once_state *s, struct snapshot *out) MUST_USE;
int once_restore(struct once_state **state, const Cairn__State__OnceItem *item) MUST_USE;

#endif
