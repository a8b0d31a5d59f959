/* I/O threads: event loops that read, write, encrypt and decrypt for the streams of another loop, the main loop.
 *
 * A busy stream *moves* to one of them, and back when the node has become quiet. Its owner notices nothing: all its
 * callbacks still run on the main loop, in the same order. Call everything on the main loop. */
#ifndef CAIRN_IO_THREADS_H
#define CAIRN_IO_THREADS_H

#include "raft/stream/stream.h"

#define IO_THREADS_MAX 64
#define IO_THREADS_BALANCE_MS 1000 /* how often the traffic is compared with the threshold */
#define IO_THREAD_STALL_MS 400     /* a thread that does not answer a probe in this time is stalled */

struct io_threads;

struct io_threads_params {
    uint32_t count; /* 1 to IO_THREADS_MAX */
    /* The busiest streams move until the others together cost no more than this. 0: all move at once, and stay. */
    uint64_t threshold_bytes_per_s;
    /* For bytes that were read and wait for their owners. Above it, each stream reads one TLS record at a time. */
    uint64_t buffers_max_bytes;
    /* Inside a frame, the thread reads into the owner's memory if the owner has this much room, or this much of the
     * frame is missing. 0: the default, 64 KiB. */
    size_t loan_min_bytes;
};

struct io_thread_stats {
    uint32_t streams;
    uint64_t bytes; /* read and written, not counting the overhead of TLS */
    uint64_t cpu_ns;
    uint64_t stalls;
};

struct io_threads_stats {
    uint32_t count;
    uint64_t moves;
    uint64_t buffers_bytes;
    struct io_thread_stats threads[IO_THREADS_MAX];
};

/* Start the threads. Errors: ERR_NOMEM, ERR_IO, or another code if the system refuses a thread. */
int io_threads_start(struct env *env, const struct io_threads_params *params, struct io_threads **out) MUST_USE;
/* End the threads and free @io (may be NULL). All streams that were allowed to move must have been freed. */
void io_threads_stop(struct io_threads *io);
/* After a simulated crash, call it first: other parts free their hooks and timers without taking them off the loop. */
void io_threads_leave_loop(struct io_threads *io);

/* From now on the open stream @s may move. @probed: io_threads_probe() watches the thread that gets it. Does nothing if
 * @io is NULL, or if it was called for @s before.
 * A stream moves only between writes, so its owner must not always begin the next write inside `done`. */
void io_threads_allow(struct io_threads *io, struct stream *s, bool probed);

/* Pass the writes so far to the threads now, instead of in the next round of the loop's hooks. @io may be NULL. */
void io_threads_send(struct io_threads *io);

/* Call it several times a second. True: a thread with a probed stream is stalled. */
bool io_threads_probe(struct io_threads *io);

void io_threads_stats(const struct io_threads *io, struct io_threads_stats *stats); /* @io may be NULL */

#endif
