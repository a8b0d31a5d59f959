/* Checks that hold for every state machine and its snapshots. */
#ifndef CAIRN_TEST_SNAPSHOT_CHECK_H
#define CAIRN_TEST_SNAPSHOT_CHECK_H

#include "node/fsm/snapshot.h"

void check_invariants(const struct fsm_kind *kind, const void *fsm); /* of the metadata or a coordinator */
/* @broken, the result of a *_check(), must contain @words. */
void expect_broken(const char *broken, const char *words);

/* Gives @field a wrong @value for one call of @check. */
#define EXPECT_BROKEN_IN(check, field, value, words)                                                                   \
    do {                                                                                                               \
        __typeof__(field) sound = (field);                                                                             \
        (field) = (value);                                                                                             \
        expect_broken(check, words);                                                                                   \
        (field) = sound;                                                                                               \
        assert_null(check);                                                                                            \
    } while (0)

/* Encodes the state of @fsm in slices of several sizes and restores it. Checks that both states pass check_invariants()
 * and have the same digest and bytes, and that cut or changed snapshots are refused. Returns the restored state
 * machine. The caller frees it with @kind->free. */
void *check_snapshot(const struct fsm_kind *kind, const void *fsm);

#endif
