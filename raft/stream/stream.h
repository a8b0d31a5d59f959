/* A connection on the loop that is plain or encrypted. Its owner reads, writes and closes it by the rules of env.h, and
 * sees plain bytes either way. On an accepted connection, the first byte decides.
 *
 * Call everything on the thread of the loop, also after the stream has moved to an I/O thread (io_threads.h). */
#ifndef CAIRN_STREAM_H
#define CAIRN_STREAM_H

#include "proto/tls/tls.h"
#include "raft/env/env.h"

#define STREAM_READ_BYTES (256u << 10)
#define STREAM_FIRST_READ_BYTES (4u << 10)
#define STREAM_WRITE_BYTES (15 * TLS_RECORD_BYTES) /* encrypted at a time; with their headers they fit into 256 KiB */
#define STREAM_HANDSHAKE_MAX_BYTES (32u << 10)
#define STREAM_HANDSHAKES_BURST_MS 100 /* the handshakes of this time may begin at once */
#define STREAM_TURN_NS 100000          /* after so much work for handshakes, the loop does other things */
#define STREAM_HOSTS 64
#define STREAM_UNFINISHED_MAX 32 /* a host that leaves more handshakes unfinished is an idler, and gets less time */

struct streams_stats {
    uint64_t handshakes; /* completed */
    uint64_t resumed;    /* of these, with a ticket */
    uint64_t failed;
};

/* What the streams of one owner share. */
struct streams {
    struct env *env;
    struct buf_pool *pool;
    uint8_t *received;               /* STREAM_READ_BYTES, used only during a read */
    struct list queues[STREAM_HOSTS]; /* streams whose handshake may not begin yet, by a hash of their host */
    uint32_t rotor;                  /* counts the looks at these queues */
    struct list shaking;             /* streams whose handshake has begun, and can go on */
    struct list resumed;             /* streams with bytes that their owner wants again */
    uint64_t gap_ns;                 /* between the beginnings of two handshakes */
    uint64_t paid_until_ns;
    uint32_t unfinished[STREAM_HOSTS]; /* handshakes that have begun */
    uint64_t idlers_wait_ns;           /* until then, hosts with too many of them begin no other */
    struct timer timer;
    struct streams_stats stats;
};

struct stream_ops {
    struct env_conn_callbacks io; /* a failure of TLS is ERR_TLS in read(), with stream.why */
    /* The other side begins with TLS. The result is used at once. NULL: refuse it; the owner may also close it. */
    const struct tls_context *(*context)(void *data);
    /* The stream is plain, or its handshake is complete. Runs before the first read; may close the stream. Not for
     * plain outgoing streams. May be NULL. */
    void (*opened)(void *data);
    /* How many bytes of the current frame have not been read yet; 0: it is between frames, or the size is not known.
     * If this is not 0, the memory from the next alloc() must stay valid and untouched until read() or the end of the
     * stream's close, because an I/O thread may be filling it. May be NULL. */
    size_t (*missing)(void *data);
};

enum stream_state { STREAM_NEW, STREAM_QUEUED, STREAM_HANDSHAKE, STREAM_OPEN };

/* The owner embeds it, and may read the first three members. */
struct stream {
    enum stream_state state;
    struct tls_session *tls; /* NULL: plain, or not known yet */
    char why[ERRMSG_SIZE];   /* why TLS has failed; empty: it has not */

    struct streams *all;
    struct env_conn *socket; /* NULL after it has moved; the callbacks in ops->io then get NULL, too */
    const struct stream_ops *ops;
    void *data;
    struct list link; /* of a list in @all */
    uint8_t *kept;    /* received bytes that were not used yet */
    size_t kept_size;
    size_t handshake_bytes;
    uint32_t *unfinished; /* its host's counter, while it counts there */
    bool unread; /* @kept or the session may have bytes for the owner; the socket is not read meanwhile */
    bool paused; /* alloc() gave no memory, and the owner has not resumed it yet */
    bool ended;  /* the owner gets no more reads */
    bool closing;
    int broken;         /* all writes fail with this */
    struct list writes; /* the owner's, while they are encrypted and sent */
    struct env_write write;
    struct buf *sending; /* the bytes of @write */
    bool write_busy;
    env_closed_cb closed;
    void *closed_data;

    struct proxy *proxy;   /* NULL: it has not moved to an I/O thread */
    struct io_threads *io; /* NULL: it may not move */
    struct list move_link; /* of a list in @io */
    bool delegated;        /* it is on an I/O thread, and a struct stream_delegate owns it */
    bool probed;           /* see io_threads_allow() */
    uint64_t bytes;        /* its cost in this interval of the I/O threads: see io_threads_count() */
    uint64_t recent_bytes; /* in the interval before */
};

void streams_init(struct streams *all, struct env *env, struct buf_pool *pool, uint32_t handshakes_per_second);
void streams_stop(struct streams *all);  /* when all its streams are closing; not needed if the loop has ended */
void streams_close(struct streams *all); /* frees its memory */

/* Both take over @socket and begin to read. An accepted stream must not be written to before opened(). */
void stream_accept(struct stream *s, struct streams *all, struct env_conn *socket, const struct stream_ops *ops,
                   void *data);
/* @context NULL: plain. */
void stream_connect(struct stream *s, struct streams *all, struct env_conn *socket, const struct tls_context *context,
                    const struct stream_ops *ops, void *data);
/* The same, but the other side's certificate must name @host, unless that is NULL. */
void stream_connect_to(struct stream *s, struct streams *all, struct env_conn *socket,
                       const struct tls_context *context, const char *host, const struct stream_ops *ops, void *data);
const char *stream_peer(const struct stream *s); /* "host:port" of the other side; valid until it is closed */
/* Inside opened() of an accepted stream: the first byte that its owner will read. -1: the stream is encrypted. */
static inline int stream_first_byte(const struct stream *s)
{
    return s->tls == NULL && s->kept_size > 0 ? s->kept[0] : -1;
}
void stream_resume(struct stream *s); /* read again, after alloc() gave no memory */
void stream_write(struct stream *s, struct env_write *write, const struct iovec *iov, size_t n_iov);
void stream_close(struct stream *s, env_closed_cb closed, void *data);
void stream_free(struct stream *s); /* its memory; after @closed, or when the loop has ended */

#endif
