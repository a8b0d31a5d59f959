#include "raft/env/env_bucket.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void env_bucket_call_free(struct env_bucket_call *call)
{
    buf_release(call->buf);
    free(call->objects);
    free(call);
}

void env_bucket_call_fail(struct env_bucket_call *call, int status, bool retry, const char *format, ...)
{
    va_list args;

    call->status = status;
    call->retry = retry;
    va_start(args, format);
    (void)vsnprintf(call->errmsg, sizeof call->errmsg, format, args);
    va_end(args);
}
