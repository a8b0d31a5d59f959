/* The end of a node whose disk has failed. Its last message must tell a full disk from a broken one. */
#ifndef CAIRN_ENV_WRITE_FAILED_H
#define CAIRN_ENV_WRITE_FAILED_H

#include <stdio.h>

#include "raft/env/env.h"

/* env_fatal() after a write or sync of @file has returned @err (I7). @file is a path or a description. */
__attribute__((noreturn)) static inline void env_write_failed(struct env *env, const char *file, int err)
{
    char reason[2 * ERRMSG_SIZE];
    const char *text = err_text(err);

    if (err == ERR_NO_SPACE) {
        text = "no space left on device, or disk quota exceeded";
    } else if (err == ERR_REFUSED) {
        text = "read-only file system, or permission denied";
    }
    (void)snprintf(reason, sizeof reason, "write or sync failed: %s (%s): %.300s", text, err_name(err), file);
    env_fatal(env, reason);
}

#endif
