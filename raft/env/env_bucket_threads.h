/* The threads of a bucket driver whose attempts block. They are its own, because a hung mount or server would block the
 * pool that reads the log. They are never joined, so they cannot delay a shutdown: the last user frees the store. */
#ifndef CAIRN_ENV_BUCKET_THREADS_H
#define CAIRN_ENV_BUCKET_THREADS_H

#include "raft/env/env_bucket.h"

struct env_bucket_worker {
    /* Makes one attempt. *@local belongs to the thread, and is NULL at first. It should end soon once @closed or
     * call->abandoned is set. */
    void (*run)(void *shared, void **local, struct env_bucket_call *call, const atomic_bool *closed);
    void (*free_local)(void *local); /* may be NULL */
    void (*free_shared)(void *shared);
};

/* For a driver's open(). Owns @shared, also after an error. Errors, with @errmsg: ERR_NOMEM, also if @shared is NULL.
 */
int env_bucket_threads_open(struct env *env, const struct env_bucket_worker *worker, void *shared, void **store,
                            char *errmsg) MUST_USE;
/* The driver's start() and close(). */
void env_bucket_threads_start(void *store, struct env_bucket_call *call);
void env_bucket_threads_close(void *store);

#endif
