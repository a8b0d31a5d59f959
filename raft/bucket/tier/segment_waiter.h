/* A reader that waits for the segment cache (segment_cache.h). */
#ifndef CAIRN_BUCKET_SEGMENT_WAITER_H
#define CAIRN_BUCKET_SEGMENT_WAITER_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/list.h"

/* The reader embeds it, zeroed, and sets @done and @wait_ms. */
struct segment_waiter {
    /* Runs once for each SEGMENT_PENDING, never inside that call. 0: ask again. ERR_TIMEOUT: @wait_ms have passed, and
     * the GET goes on. ERR_IO: it has failed, and the cause was logged. ERR_SHUTDOWN. */
    void (*done)(struct segment_waiter *waiter, int status);
    uint32_t wait_ms; /* 0: no limit */
    /* private */
    bool waiting;
    uint64_t since_ms;
    struct list link;
};

#endif
