/* Everything outside this program behind one table of functions: clock, random numbers, timers, files, network, worker
 * threads, mailboxes. The code above raft/env uses nothing else, so the same code runs on libuv (env_uv.c) and in a
 * deterministic simulation (tests/sim). That code must not be able to tell which of the two it runs on.
 *
 * One `struct env` is one event loop on one thread. Call every function on that loop's thread, unless its comment says
 * "any thread" or "worker". Callbacks run on the loop's thread, never inside the call that starts the work. */
#ifndef CAIRN_ENV_H
#define CAIRN_ENV_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#include "proto/base/err.h"
#include "proto/base/list.h"
#include "proto/base/log.h"
#include "raft/env/timers.h"

struct env;
struct env_bucket_driver;
struct env_file;     /* an open file */
struct env_listener; /* a listening socket */
struct env_conn;     /* a TCP connection, TCP_NODELAY set */
struct env_lock;     /* an exclusive lock on a data directory */

#define ENV_PATH_MAX 512
#define ENV_ADDRESS_MAX 256 /* "host:port" with its NUL; an IPv6 host is in brackets */
#define ENV_IOV_MAX 1024    /* iovecs per call */
#define ENV_DIRECT_ALIGN 4096 /* alignment of address, size and offset with ENV_OPEN_DIRECT */
#define ENV_CONNECT_TIMEOUT_MS 5000 /* env_connect() then fails with ERR_TIMEOUT */
#define ENV_FATAL_EXIT 70 /* the process's exit code after env_fatal() */

/* ---- end of turn ---------------------------------------------------------------------------------------------- */

/* A turn of the loop runs all callbacks that are ready, then the hooks in the order of their phases, and then waits for
 * events again. The hooks turn what was queued into one write per peer and one flush per shard. */
struct env_hook {
    void (*run)(struct env_hook *hook);
    int phase; /* enum env_phase */
    struct list link;
};

/* What happens at the end of a turn, in this order. Hooks of the same phase run in the order of registration. Messages
 * leave before the local flush, which may block the loop: so the peers sync at the same time as this node. */
enum env_phase {
    ENV_PHASE_DECIDE, /* turn what arrived in this turn into proposals */
    ENV_PHASE_SUBMIT, /* groups submit the proposals and apply committed entries */
    ENV_PHASE_SEND,   /* messages to peers: one write per peer */
    ENV_PHASE_FLUSH,  /* the shard log: one flush for all groups */
    ENV_PHASE_WAKE,   /* continue requests that were waiting */
    ENV_PHASE_LAST    /* responses: one write per connection */
};

/* ---- work on other threads ------------------------------------------------------------------------------------ */

#define ENV_DISKS_MAX 16

enum env_queue {
    ENV_QUEUE_WRITER,    /* one thread per loop: the shard log's flushes, in order */
    ENV_QUEUE_POOL,      /* a few shared threads, for short work that touches no disk: compression, logins */
    ENV_QUEUE_BACKGROUND, /* shared threads with a low CPU priority, for long work that no client waits for */
    /* Plus the number of a disk: like the pool, but with threads of its own, so a disk that hangs blocks only those. */
    ENV_QUEUE_DISK,
    ENV_QUEUES = ENV_QUEUE_DISK + ENV_DISKS_MAX
};

/* The caller embeds it and keeps it until @done has run. @run runs on a worker thread: it may only make "worker" calls
 * and use memory that the caller has handed to it. Then @done runs on the loop's thread, exactly once. In a crash
 * (simulated or real) before @done, all, some or none of the work may have reached the disk. */
struct env_work {
    void (*run)(struct env_work *work);
    void (*done)(struct env_work *work);
    void *impl[8]; /* used by the environment */
};

/* ---- mailboxes ------------------------------------------------------------------------------------------------ */

/* A message to another loop, or to the sender's own loop in a later turn. The sender allocates it; the receiver owns it
 * once @run is called. */
struct env_message {
    void (*run)(struct env_message *message); /* on the target loop's thread */
    struct env_message *next;                 /* used by the mailbox */
};

/* ---- network -------------------------------------------------------------------------------------------------- */

/* Filled by the owner of a connection before reading starts. */
struct env_conn_callbacks {
    /* Sets the memory for the next read; *len = 0 pauses reading until env_conn_read_start(). May be called twice
     * without a read() in between, when no data had arrived. */
    void (*alloc)(struct env_conn *conn, void *data, uint8_t **base, size_t *len);
    /* @n > 0: that many bytes were read. @n = 0: the peer closed its side. @n < 0: the connection failed with error -@n
     * of err.h. After 0 or an error there are no more reads, and the owner must call env_conn_close(). */
    void (*read)(struct env_conn *conn, void *data, ssize_t n);
};

/* An asynchronous write, embedded by the caller. The bytes must not change until @done; the array of iovecs is used
 * only during the call. Once a write has failed, all later writes of the connection fail too: the owner must close
 * it. */
struct env_write {
    void (*done)(struct env_write *write, int status); /* runs exactly once; with ERR_CLOSED if the connection is closed */
    void *impl[40];
};

/* A connection that belongs to no loop: between env_conn_detach() and env_conn_adopt(). */
struct env_socket {
    union {
        int fd;
        void *object;
    } impl; /* used by the environment */
    char peer[ENV_ADDRESS_MAX]; /* as env_conn_peer() */
};

typedef void (*env_accept_cb)(struct env_listener *listener, void *data, struct env_conn *conn);
/* @status 0: @conn is open and now belongs to the callback's owner. Otherwise @conn is NULL. */
typedef void (*env_connect_cb)(struct env *env, void *data, int status, struct env_conn *conn);
typedef void (*env_closed_cb)(void *data);

/* ---- files ---------------------------------------------------------------------------------------------------- */

enum env_open_flags {
    ENV_OPEN_READ = 1,
    ENV_OPEN_WRITE = 2,
    ENV_OPEN_CREATE = 4,    /* create the file if it does not exist */
    ENV_OPEN_EXCLUSIVE = 8, /* with CREATE: ERR_EXISTS if it exists */
    ENV_OPEN_DIRECT = 16,   /* bypass the page cache; ignored where the file system cannot do it */
    ENV_OPEN_TRUNCATE = 32,
    ENV_OPEN_PRIVATE = 64 /* with CREATE: only the owner may read a new file */
};

enum env_sync {
    ENV_SYNC_NONE, /* only written; a later env_file_sync makes it durable */
    ENV_SYNC_DATA  /* these bytes are durable when the call returns (RWF_DSYNC, or write + fdatasync). Earlier
                      ENV_SYNC_NONE writes to the file may not be durable */
};

#define ENV_PIECES_MAX 64 /* of one env_file_read_pieces() */

struct env_piece {
    void *data;
    size_t size;
    uint64_t offset;
    size_t n; /* result: less than @size only at the end of the file */
};

/* What TCP has sent on a connection so far. Zeros: it is not known. */
struct env_segments {
    uint32_t sent;
    uint32_t lost; /* retransmissions, without those that the receiver has reported as needless */
};

struct env_file_system {
    uint64_t id; /* the same for all paths on it */
    uint64_t size_bytes;
};

struct env_ops {
    /* clock: monotonic nanoseconds (never goes back), wall clock in ms since 1970 (may jump) */
    uint64_t (*now_ns)(struct env *env);
    int64_t (*wall_ms)(struct env *env);
    /* unpredictable (or, in a simulation, seeded) bits */
    uint64_t (*random)(struct env *env);
    void (*secure_random)(struct env *env, void *out, size_t size); /* likewise, and fit for cryptography */
    /* timers_next(&env->timers) has changed: the loop may have to wake earlier */
    void (*timers_changed)(struct env *env);
    void (*wake)(struct env *env); /* run the hooks at the end of this turn even if nothing else happened */

    void (*work)(struct env *env, enum env_queue queue, struct env_work *work);
    void (*post)(struct env *env, struct env_message *message);

    int (*bind)(struct env *env, const char *address, struct env_listener **out, char *errmsg);
    int (*listener_start)(struct env_listener *listener, env_accept_cb accept, void *data, char *errmsg);
    const char *(*listener_address)(struct env_listener *listener);
    void (*listener_limit_buffers)(struct env_listener *listener, uint32_t bytes);
    void (*listener_close)(struct env_listener *listener);
    int (*connect)(struct env *env, const char *address, env_connect_cb cb, void *data);
    void (*conn_read_start)(struct env_conn *conn, const struct env_conn_callbacks *callbacks, void *data);
    void (*conn_read_stop)(struct env_conn *conn);
    void (*conn_write)(struct env_conn *conn, struct env_write *write, const struct iovec *iov, size_t n_iov);
    const char *(*conn_peer)(struct env_conn *conn);
    struct env_segments (*conn_segments)(struct env_conn *conn);
    void (*conn_close)(struct env_conn *conn, env_closed_cb cb, void *data);
    int (*conn_detach)(struct env_conn *conn, struct env_socket *out);
    int (*conn_adopt)(struct env *env, const struct env_socket *socket, struct env_conn **out);

    int (*file_open)(struct env *env, const char *path, unsigned flags, struct env_file **out);
    void (*file_close)(struct env_file *file);
    int (*file_size)(struct env_file *file, uint64_t *size);
    int (*file_read)(struct env_file *file, void *data, size_t size, uint64_t offset, size_t *n);
    int (*file_read_pieces)(struct env_file *file, struct env_piece *pieces, size_t n);
    int (*file_write)(struct env_file *file, const struct iovec *iov, size_t n_iov, uint64_t offset, enum env_sync sync);
    int (*file_sync)(struct env_file *file);
    int (*file_allocate)(struct env_file *file, uint64_t size, bool zero_fill);
    int (*file_truncate)(struct env_file *file, uint64_t size);
    bool (*file_is_reusable)(struct env_file *file);
    int (*dir_make)(struct env *env, const char *path);
    int (*dir_list)(struct env *env, const char *path, void (*each)(void *data, const char *name), void *data);
    int (*dir_sync)(struct env *env, const char *path);
    int (*path_rename)(struct env *env, const char *from, const char *to);
    int (*path_unlink)(struct env *env, const char *path);
    int (*disk_free)(struct env *env, const char *path, uint64_t *bytes);
    int (*file_system)(struct env *env, const char *path, struct env_file_system *out);
    int (*lock_acquire)(struct env *env, const char *path, struct env_lock **out);
    void (*lock_release)(struct env_lock *lock);

    /* more loops in the same program: create, start its thread, stop, free */
    int (*loop_new)(struct env *env, struct env **out);
    int (*io_loop_new)(struct env *env, const char *name, struct env **out);
    uint64_t (*loop_cpu_ns)(struct env *loop);
    int (*loop_start)(struct env *loop, void (*entry)(struct env *loop, void *data), void *data);
    void (*loop_stop)(struct env *loop);                     /* any thread: the loop ends after this turn */
    void (*loop_free)(struct env *loop);                     /* joins its thread; call it on the loop that created it */
    void (*fatal)(struct env *env, const char *reason) __attribute__((noreturn)); /* I7: log and end the process */
};

/* First member of every environment. */
struct env {
    const struct env_ops *ops;
    struct logger *logger;  /* borrowed */
    struct timers timers;
    struct list hooks;
    const struct env_bucket_driver *const *bucket_drivers; /* ends with NULL; new loops inherit it, ... */
    const char *bucket_credentials_file;                   /* ... and this; NULL or empty: none */
};

/* Monotonic time. Any thread. */
static inline uint64_t env_now_ns(struct env *env)
{
    return env->ops->now_ns(env);
}

static inline uint64_t env_now_ms(struct env *env)
{
    return env->ops->now_ns(env) / 1000000u;
}

/* Wall clock, ms since 1970; it may jump. Use it only for people and for the times of entries. Any thread. */
static inline int64_t env_wall_ms(struct env *env)
{
    return env->ops->wall_ms(env);
}

static inline uint64_t env_random(struct env *env)
{
    return env->ops->random(env);
}

static inline void env_secure_random(struct env *env, void *out, size_t size)
{
    env->ops->secure_random(env, out, size);
}

/* Timers are plain structs on a heap; both environments use the same code. A stopped timer is free at once. */
static inline void env_timer_start(struct env *env, struct timer *timer, uint64_t delay_ms)
{
    timers_start(&env->timers, timer, env_now_ns(env) + delay_ms * 1000000u);
    env->ops->timers_changed(env);
}

static inline void env_timer_stop(struct env *env, struct timer *timer)
{
    timers_stop(&env->timers, timer);
}

static inline void env_hook_add_at(struct env *env, struct env_hook *hook, enum env_phase phase)
{
    struct list *after = env->hooks.prev;
    hook->phase = phase;
    while (after != &env->hooks && list_entry(after, struct env_hook, link)->phase > (int)phase) {
        after = after->prev;
    }
    list_push_front(after, &hook->link);
}

static inline void env_hook_add(struct env *env, struct env_hook *hook)
{
    env_hook_add_at(env, hook, ENV_PHASE_LAST);
}

static inline void env_hook_remove(struct env_hook *hook)
{
    list_remove(&hook->link);
}

/* Make sure that the hooks run at the end of this turn. */
static inline void env_wake(struct env *env)
{
    env->ops->wake(env);
}

static inline void env_work(struct env *env, enum env_queue queue, struct env_work *work)
{
    env->ops->work(env, queue, work);
}

/* Any thread. @env is the receiver's loop. */
static inline void env_post(struct env *env, struct env_message *message)
{
    env->ops->post(env, message);
}

/* Reserve the address "host:port". Port 0 takes any free port (see env_listener_address). Connections are refused until
 * env_listener_start(). "unix:/DIR/NAME" replaces that file by a socket that only this user can open.
 * On failure @errmsg (ERRMSG_SIZE) says why.
 * Errors that may go away: ERR_EXISTS another program uses the port, ERR_NOT_FOUND this machine does not have the
 * address yet, or the name does not resolve yet. Others: ERR_INVALID not host:port, ERR_REFUSED not permitted,
 * ERR_IO. */
MUST_USE static inline int env_bind(struct env *env, const char *address, struct env_listener **out, char *errmsg)
{
    return env->ops->bind(env, address, out, errmsg);
}

/* Start accepting connections. A failure changes nothing.
 * Errors: ERR_EXISTS another program has bound the same port and listened first, ERR_IO. */
MUST_USE static inline int env_listener_start(struct env *env, struct env_listener *listener, env_accept_cb accept,
                                              void *data, char *errmsg)
{
    return env->ops->listener_start(listener, accept, data, errmsg);
}

/* @cb runs exactly once, unless the call itself returns an error: ERR_INVALID, ERR_NOMEM. */
MUST_USE static inline int env_connect(struct env *env, const char *address, env_connect_cb cb, void *data)
{
    return env->ops->connect(env, address, cb, data);
}

/* These calls take @env only to look like the others: the object already knows its environment. */
#define env_listener_address(env, listener) ((env)->ops->listener_address(listener)) /* with the real port: "127.0.0.1:41234" */
/* Fix the kernel's send and receive buffers of the connections that it accepts from now on, instead of letting them grow. */
#define env_listener_limit_buffers(env, listener, bytes) ((env)->ops->listener_limit_buffers(listener, bytes))
#define env_listener_close(env, listener) ((env)->ops->listener_close(listener))

/* env_bind() and env_listener_start() in one call. */
MUST_USE static inline int env_listen(struct env *env, const char *address, env_accept_cb accept, void *data,
                                      struct env_listener **out, char *errmsg)
{
    struct env_listener *listener;
    int rv = env_bind(env, address, &listener, errmsg);
    if (rv != 0) {
        return rv;
    }
    rv = env_listener_start(env, listener, accept, data, errmsg);
    if (rv != 0) {
        env_listener_close(env, listener);
        return rv;
    }
    *out = listener;
    return 0;
}
#define env_conn_read_start(env, conn, callbacks, data) ((env)->ops->conn_read_start(conn, callbacks, data))
#define env_conn_read_stop(env, conn) ((env)->ops->conn_read_stop(conn))
/* Writes leave in order. The caller should join small ones, so that there is one write per connection and turn. */
#define env_conn_write(env, conn, write, iov, n_iov) ((env)->ops->conn_write(conn, write, iov, n_iov))
#define env_conn_peer(env, conn) ((env)->ops->conn_peer(conn)) /* "host:port" of the other side; valid until close */
#define env_conn_segments(env, conn) ((env)->ops->conn_segments(conn))
/* Unfinished writes end with ERR_CLOSED, then @cb (may be NULL) runs, and then @conn is freed. No read callback runs
 * after this call. */
#define env_conn_close(env, conn, cb, data) ((env)->ops->conn_close(conn, cb, data))
/* Take @conn from its loop, to give it to another one. This frees @conn; the other side notices nothing, and bytes that
 * were not read yet stay in the socket. Not inside a callback of @conn.
 * Errors, which change nothing: ERR_BUSY the `done` of a write has not run yet, ERR_CLOSED the end of the connection
 * was reported, ERR_IO no file descriptor is free. */
#define env_conn_detach(env, conn, out) ((env)->ops->conn_detach(conn, out))
/* Make a detached socket a connection of @env, which is not read yet. Errors, which close the socket: ERR_NOMEM,
 * ERR_IO. */
#define env_conn_adopt(env, socket, out) ((env)->ops->conn_adopt(env, socket, out))

/* Files: synchronous calls, for the loop's thread during start-up and for workers (env_work). They return codes of
 * err.h (ERR_NOT_FOUND, ERR_EXISTS, ERR_NO_SPACE, ERR_IO, ...). Only one thread at a time may use a file, but file_read
 * may run at the same time as any other call. */
#define env_file_open(env, path, flags, out) ((env)->ops->file_open(env, path, flags, out))
#define env_file_close(env, file) ((env)->ops->file_close(file))
#define env_file_size(env, file, size) ((env)->ops->file_size(file, size))
/* *n is less than @size only at the end of the file. */
#define env_file_read(env, file, data, size, offset, n) ((env)->ops->file_read(file, data, size, offset, n))
/* Like one env_file_read() for each piece, but the disk works on all of them at once. */
#define env_file_read_pieces(env, file, pieces, n) ((env)->ops->file_read_pieces(file, pieces, n))
/* Writes everything or returns an error; the iovecs are not changed. After a failed sync, or any write error other than
 * ERR_NO_SPACE and ERR_TOO_BIG, the content of the file is unknown, and every later write and sync fails. */
#define env_file_write(env, file, iov, n_iov, offset, sync) ((env)->ops->file_write(file, iov, n_iov, offset, sync))
#define env_file_sync(env, file) ((env)->ops->file_sync(file)) /* a failed sync is final, never retried (ATC'20) */
/* Grow the file to @size. It never shrinks, and its content stays. @zero_fill writes zeros, so that later writes change
 * no metadata; otherwise the space comes from fallocate. Durable only after a sync. */
#define env_file_allocate(env, file, size, zero_fill) ((env)->ops->file_allocate(file, size, zero_fill))
#define env_file_truncate(env, file, size) ((env)->ops->file_truncate(file, size))
/* False: overwriting the file needs free space, which would not be so for a newly allocated one (env_uv_cow.h). */
#define env_file_is_reusable(env, file) ((env)->ops->file_is_reusable(file))
#define env_dir_make(env, path) ((env)->ops->dir_make(env, path)) /* ERR_EXISTS if it exists */
#define env_dir_list(env, path, each, data) ((env)->ops->dir_list(env, path, each, data)) /* no "." and ".." */
#define env_dir_sync(env, path) ((env)->ops->dir_sync(env, path)) /* makes created, renamed and removed names durable */
#define env_path_rename(env, from, to) ((env)->ops->path_rename(env, from, to))
#define env_path_unlink(env, path) ((env)->ops->path_unlink(env, path)) /* a file or an empty directory */
#define env_disk_free(env, path, bytes) ((env)->ops->disk_free(env, path, bytes))
#define env_file_system_of(env, path, out) ((env)->ops->file_system(env, path, out))
/* ERR_BUSY: another process holds it. */
#define env_lock_acquire(env, path, out) ((env)->ops->lock_acquire(env, path, out))
#define env_lock_release(env, lock) ((env)->ops->lock_release(lock))

/* More loops. A loop from env_loop_new has its own timers and hooks. env_loop_start starts its thread, which calls
 * @entry before the first turn. A loop that is stopped first waits for the work that it has started, and runs its
 * `done`. After that it runs no callbacks: messages posted to it are lost, and env_loop_free closes its open objects
 * without telling their owners. */
#define env_loop_new(env, out) ((env)->ops->loop_new(env, out))
/* A loop that only serves connections: it has no ENV_QUEUE_WRITER. Its thread is called @name (up to 15 characters). */
#define env_io_loop_new(env, name, out) ((env)->ops->io_loop_new(env, name, out))
/* CPU time that the thread of a started loop has used. Call it on the loop that created it. */
#define env_loop_cpu_ns(loop) ((loop)->ops->loop_cpu_ns(loop))
#define env_loop_start(loop, entry, data) ((loop)->ops->loop_start(loop, entry, data))
#define env_loop_stop(loop) ((loop)->ops->loop_stop(loop))
#define env_loop_free(loop) ((loop)->ops->loop_free(loop))

/* I7: log, then end the process at once, without any clean-up that could write to the disk. Any thread, also a
 * worker. */
#define env_fatal(env, reason) ((env)->ops->fatal(env, reason))

#endif
