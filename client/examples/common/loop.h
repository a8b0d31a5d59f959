/* One thread waits for everything together: records, sockets, HTTP calls and timers. So the services need no locks. */
#ifndef EXAMPLES_LOOP_H
#define EXAMPLES_LOOP_H

#include <curl/curl.h>
#include <stdint.h>

typedef void (*loop_fn)(void *arg);

void loop_init(void);
/* Returns after loop_stop(), SIGINT or SIGTERM. */
void loop_run(void);
void loop_stop(void);

/* Calls @fn once, on the loop's thread. Any thread may call this. */
void loop_after(int64_t delay_ms, loop_fn fn, void *arg);
/* Calls @fn when *@fd is readable, and also a few times a second. *@fd may change; -1 is never readable. */
void loop_watch(const int *fd, loop_fn fn, void *arg);

/* Runs the transfer @easy. Then sets @result and calls @done. The caller owns the struct and the handle. */
struct transfer {
    CURL *easy;
    CURLcode result;
    void (*done)(struct transfer *transfer);
};
void loop_transfer(struct transfer *transfer);

#endif
