/* Private to raft/stream: I/O threads, and the proxies of the streams that have moved to them. */
#ifndef CAIRN_STREAM_PROXY_H
#define CAIRN_STREAM_PROXY_H

#include "raft/stream/internal.h"
#include "raft/stream/io_threads.h"

#define PROXY_READ_BYTES                                                                                               \
    (64U << 10) /* of the first read into a buffer; it doubles while small frames fill the buffers */
#define PROXY_LOAN_MIN_BYTES (64U << 10) /* the default of io_threads_params.loan_min_bytes */
#define PROXY_LOAN_MS 10                 /* a loan returns at the latest this long after its first byte */

struct io_thread {
    struct io_threads *io;
    struct env *env;

    /* main loop */
    struct io_thread_stats stats;
    uint32_t probed_streams;
    uint64_t recent_bytes;   /* in the last interval, with those of the streams that it has got since */
    uint64_t balanced_bytes; /* stats.bytes at the end of that interval */
    uint64_t probe_ms;       /* when @probe was posted */
    bool stalled;

    struct env_message probe;
    atomic_bool probe_posted; /* the thread clears it */

    /* this thread */
    struct streams streams;
    struct buf *spare; /* for the next read of any stream, so that idle streams hold no buffer */
};

struct io_threads {
    struct env *env;
    struct io_threads_params params;
    struct buf_pool *buffers; /* not the owners' pool, whose limit could stop the reads that free its memory */
    struct list allowed;      /* stream.move_link: streams that may move */
    struct list chosen;       /* stream.move_link: streams that move as soon as they have no write under way */
    struct list ready;        /* proxy.ready_link: proxies that ask for their next read at the end of this turn */
    struct env_hook hook;
    struct timer balance;
    uint64_t balanced_ms;
    uint64_t moves;
    uint32_t count; /* of @threads that run */
    struct io_thread threads[];
};

/* The one read of a proxy. It travels to the thread and back, and belongs to the side that has it. */
struct proxy_read {
    struct env_message message;
    uint8_t *loan;   /* the owner's memory to read into; NULL: the thread provides @buf */
    size_t min;      /* a loan returns at once when it has this many bytes: the rest of the frame */
    size_t max;      /* bytes to read at most */
    struct buf *buf; /* NULL if @size is 0 */
    size_t size;     /* bytes that were read */
    bool ended;      /* the stream ends after them, */
    int error;       /* with this error; 0: the other side has closed it */
};

enum proxy_state {
    PROXY_IDLE,      /* the owner has taken all bytes; it is paused, or the proxy is in io_threads.ready */
    PROXY_READING,   /* the thread has the read */
    PROXY_DELIVERING /* the read is back, and the owner has not taken everything yet */
};

/* The main loop frees it with the owner's stream. It contains all messages about it except for writes, which are in the
 * owner's env_write. So nothing is lost if the loops end while messages are in flight. */
struct proxy {
    /* constant */
    struct stream *outer; /* the owner's; only the main loop may use it */
    struct io_thread *thread;
    struct env_socket socket;

    /* main loop */
    enum proxy_state state;
    size_t delivered;  /* of read.size */
    size_t read_bytes; /* read.max of the next read that is not a loan */
    struct list ready_link;

    struct proxy_read read;
    struct env_message adopt;
    struct env_message close; /* to the thread, and back as its last message */

    /* I/O thread */
    struct stream inner; /* has the socket, and uses the TLS session of @outer */
    bool has_read;
    bool ended; /* @inner has, with @error */
    int error;
    struct timer loan_timer;
};

/* What the thread needs for one write. */
struct proxy_write_copy {
    struct env_write write;
    struct proxy_write *original;
    size_t n_iov;
    struct iovec iov[];
};

/* Stored in the owner's env_write.impl. */
struct proxy_write {
    struct list link; /* of outer.writes */
    struct env_message message;
    struct proxy *proxy;
    struct proxy_write_copy *copy;
    int status;
    bool returned;
};

/* proxy.c, on the main loop */
/* Move @s to @thread. Errors: ERR_BUSY a write is under way, ERR_CLOSED, ERR_NOMEM, ERR_IO; the stream then stays. */
int proxy_start(struct stream *s, struct io_thread *thread) MUST_USE;
void proxy_ask(struct proxy *p); /* for the next read */
void proxy_resume(struct proxy *p);
void proxy_deliver(struct proxy *p);
void proxy_write(struct proxy *p, struct env_write *write, const struct iovec *iov, size_t n_iov);
void proxy_close(struct proxy *p);
void proxy_free(struct proxy *p);
/* messages from the thread */
void proxy_read_returned(struct env_message *message);
void proxy_write_returned(struct env_message *message);
void proxy_closed(struct env_message *message);

/* proxy_thread.c: messages to the thread */
extern const struct stream_ops proxy_thread_ops;
void proxy_thread_adopt(struct env_message *message);
void proxy_thread_read(struct env_message *message);
void proxy_thread_write(struct env_message *message);
void proxy_thread_close(struct env_message *message);

#endif
