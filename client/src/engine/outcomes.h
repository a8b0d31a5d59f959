/* Who must still be told what became of a producer's records. Threads share producers and batches, so each record has
 * an owner, and its failure is kept for that owner until a flush or the close returns it.
 * All functions are called under the lock of accum.h. */
#ifndef CAIRN_CLIENT_OUTCOMES_H
#define CAIRN_CLIENT_OUTCOMES_H

#include <stdbool.h>
#include <stdint.h>
#include <uthash.h>

#include "client/src/engine/batch.h"
#include "proto/base/err.h"

/* As the owner of a record: every flush answers for it. As the caller of a flush: it answers for every record. */
#define OWNER_ANY UINT64_C(0)

struct failure {
    int code; /* 0: there is none */
    char text[ERRMSG_SIZE];
};

/* Waits for the result of one record, whose owner it is. */
struct confirmation {
    uint64_t owner;
    void (*done)(struct confirmation *c); /* called locked; the result is set, and nothing refers to @c any more */
    struct failure failure;
    uint32_t partition;
    int64_t offset;
    UT_hash_handle hh;
};

struct outcomes {
    struct owner_failure *failures; /* by owner, oldest first */
    struct confirmation *waiting;   /* by owner */
    uint64_t confirmations;         /* so far */
    struct failure unflushed;       /* the first one since the last flush of OWNER_ANY */
    struct failure unassigned;      /* there was no memory to keep it for its owner, so it counts for all, for ever */
    bool has_callback;              /* which tells the program of failures while it can still react */
};

/* @b has ended. */
void outcomes_note(struct outcomes *o, const struct batch *b);
/* For a flush: returns the first failure of @owner's records since its last flush, and forgets it. */
struct failure outcomes_take(struct outcomes *o, uint64_t owner);
/* For the close: the code of the first failure that no flush, confirmation or callback has reported, or 0. */
int outcomes_untold(const struct outcomes *o);
/* Forgets all failures. */
void outcomes_clear(struct outcomes *o);

/* Sets c->owner, which the record must then be given. Errors: ERR_NOMEM. */
int outcomes_await(struct outcomes *o, struct confirmation *c) MUST_USE;
/* Ends the wait before c->done is called. The record's result is then kept for nobody. */
void outcomes_abandon(struct outcomes *o, struct confirmation *c);

#endif
