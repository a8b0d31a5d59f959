#include "node/http/relay.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <unistd.h>

#include "node/http/http.h"
#include "node/service/health/check_limits.h"
#include "node/service/service_quota.h"
#include "raft/env/env_uv.h"

#define SWEEP_MS 1000
#define STALLED_MS 1000 /* without a byte in the middle of a request */

/* One direction. It is read no further while its bytes are written. */
struct way {
    struct env_write write;
    bool busy;
    uint64_t since_ms;
    uint8_t bytes[RELAY_BUFFER_BYTES];
};

/* Who writes the response. */
enum writer {
    WRITER_LIBRARY,
    WRITER_HUB,
    WRITER_NONE /* the hub has written all of it */
};

struct relay {
    struct relays *all;
    struct list link;
    uint64_t id;
    uint32_t host; /* a hash */
    struct stream outer;
    struct env_conn *inner; /* to the library; NULL until the client has entered */
    int inner_fd;
    bool refused;      /* there was no place for it: it only gets a 503 */
    bool asking;       /* bytes of a request have come, and none of its answer yet */
    uint64_t asked_ms; /* when that request began */
    bool serving;      /* all of that request has come, and the hub works on it */
    uint64_t active_ms;
    bool inner_ended;
    bool outer_ended;
    enum writer writer;
    bool paused;
    size_t queued_bytes; /* of relay_send() */
    unsigned closing; /* sockets that are not closed yet; 0: the relay is open */
    struct service_client entry;
    struct service_identity who;       /* what TLS says; each request starts from it */
    struct service_identity last_user; /* grants nothing. It is "admitted" once connection quotas apply */
    struct service_context ctx;
    struct way request;
    struct way answer;
};

static const struct env_conn_callbacks inner_callbacks;

static void finish_if_empty(struct relays *all)
{
    if (all->closed != NULL && all->count == 0) {
        streams_close(&all->streams);
        all->closed(all);
    }
}

static void on_closed(void *data)
{
    struct relay *r = data;
    struct relays *all = r->all;

    if (--r->closing == 0) {
        stream_free(&r->outer);
        service_identity_release(&r->last_user);
        free(r);
        all->count--;
        finish_if_empty(all);
    }
}

static void relay_close(struct relay *r)
{
    if (r->closing > 0) {
        return;
    }
    r->closing = r->inner != NULL ? 2 : 1;
    list_remove(&r->link);
    list_remove(&r->entry.link);
    service_quota_leave(&r->last_user);
    stream_close(&r->outer, on_closed, r);
    if (r->inner != NULL) {
        env_conn_close(r->all->env, r->inner, on_closed, r);
    }
}

static void note_activity(struct relay *r, bool asking)
{
    if (asking && !r->asking) {
        r->asked_ms = env_now_ms(r->all->env);
    }
    r->asking = asking;
    r->serving = r->serving && asking;
    r->active_ms = env_now_ms(r->all->env);
    list_remove(&r->link);
    list_push_back(&r->all->open, &r->link);
}

static void way_alloc(struct way *way, uint8_t **base, size_t *len)
{
    *base = way->bytes;
    *len = way->busy ? 0 : sizeof way->bytes;
}

/* ---- from the client to the library ---- */

static void outer_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct relay *r = data;

    way_alloc(&r->request, base, len);
    *len = r->paused ? 0 : *len;
}

static void outer_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct relay *r = data;
    struct iovec iov = {r->request.bytes, (size_t)n};

    if (n < 0 || r->inner == NULL) {
        relay_close(r);
    } else if (n == 0) {
        r->outer_ended = true;
        if (!r->asking) { /* the client may connect again before the library has closed its side */
            service_quota_leave(&r->last_user);
        }
        shutdown(r->inner_fd, SHUT_WR); /* the client may still wait for its answer */
    } else {
        r->request.busy = true;
        note_activity(r, true);
        env_conn_write(r->all->env, r->inner, &r->request.write, &iov, 1);
    }
}

/* After a failure the library's last answer may still be there to read. */
static void request_written(struct env_write *write, int status)
{
    struct relay *r = container_of(write, struct relay, request.write);

    r->request.busy = false;
    stream_resume(&r->outer);
}

/* ---- from the library to the client ---- */

static void inner_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    way_alloc(&((struct relay *)data)->answer, base, len);
}

static void send_answer(struct relay *r, size_t size)
{
    struct iovec iov = {r->answer.bytes, size};

    r->answer.busy = true;
    r->answer.since_ms = env_now_ms(r->all->env);
    stream_write(&r->outer, &r->answer.write, &iov, 1);
}

static void close_if_sent(struct relay *r)
{
    if (r->writer == WRITER_NONE && r->inner_ended && r->queued_bytes == 0 && !r->answer.busy) {
        relay_close(r);
    }
}

static void inner_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct relay *r = data;

    r->inner_ended = n <= 0;
    if (r->writer != WRITER_LIBRARY) {
        close_if_sent(r);
    } else if (n > 0) {
        note_activity(r, false);
        send_answer(r, (size_t)n);
    } else if (!r->answer.busy) {
        relay_close(r);
    }
}

static void answer_written(struct env_write *write, int status)
{
    struct relay *r = container_of(write, struct relay, answer.write);

    r->answer.busy = false;
    if (status != 0 || r->inner == NULL || (r->inner_ended && r->writer == WRITER_LIBRARY)) {
        relay_close(r);
    } else if (r->closing == 0) {
        env_conn_read_start(r->all->env, r->inner, &inner_callbacks, r);
    }
}

static const struct env_conn_callbacks inner_callbacks = {inner_alloc, inner_read};

/* ---- opening ---- */

/* The library keeps nothing of a new connection but its address. So the id travels as one. */
static bool hand_over(struct relay *r)
{
    struct sockaddr_in6 address = {.sin6_family = AF_INET6};
    int fds[2];

    memcpy(&address.sin6_addr, &r->id, sizeof r->id);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) != 0) {
        return false;
    }
    if (env_uv_adopt(r->all->env, fds[0], &r->inner) != 0) {
        close(fds[1]);
        return false;
    }
    r->inner_fd = fds[0];
    env_conn_read_start(r->all->env, r->inner, &inner_callbacks, r);
    return MHD_add_connection(r->all->daemon, fds[1], (struct sockaddr *)&address, sizeof address) == MHD_YES;
}

uint64_t relay_id(struct MHD_Connection *connection)
{
    const void *address = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
    uint64_t id;

    memcpy(&id, &((const struct sockaddr_in6 *)address)->sin6_addr, sizeof id);
    return id;
}

static struct relay *find(struct relays *all, uint64_t id)
{
    for (struct list *pos = all->open.prev; pos != &all->open; pos = pos->prev) { /* it was active a moment ago */
        struct relay *r = list_entry(pos, struct relay, link);
        if (r->id == id) {
            return r;
        }
    }
    return NULL;
}

const struct service_context *relay_begin_request(struct relays *all, uint64_t id)
{
    struct relay *r = find(all, id);

    if (r == NULL) {
        return NULL;
    }
    r->serving = true;
    return &r->ctx;
}

bool relay_note_user(struct relays *all, uint64_t id, const struct service_context *ctx, bool counts)
{
    struct relay *r = find(all, id);
    char text[ERRMSG_SIZE];

    if (r == NULL) {
        return true;
    }
    service_quota_change_user(&r->last_user, ctx->who);
    r->entry.last_user = &r->last_user;
    return !counts || service_admit_connection(all->service, ctx, &r->last_user, text) == 0;
}

bool relay_listens(struct relays *all, uint64_t id)
{
    const struct relay *r = find(all, id);

    return r != NULL && !r->outer_ended;
}

/* ---- responses that the hub writes ---- */

struct queued {
    struct env_write write;
    struct relay *relay;
    size_t size;
    char bytes[];
};

bool relay_take(struct relays *all, uint64_t id)
{
    struct relay *r = find(all, id);
    int unread = 0;

    if (r == NULL || ioctl(r->inner_fd, FIONREAD, &unread) != 0 || unread > 0) {
        return false;
    }
    r->writer = WRITER_HUB;
    return true;
}

static void queued_written(struct env_write *write, int status)
{
    struct queued *q = container_of(write, struct queued, write);
    struct relay *r = q->relay;

    r->queued_bytes -= q->size;
    r->all->queued_bytes -= q->size;
    r->answer.since_ms = env_now_ms(r->all->env);
    free(q);
    if (status != 0) {
        relay_close(r);
    }
    close_if_sent(r);
}

void relay_send(struct relays *all, uint64_t id, const char *const *texts)
{
    struct relay *r = find(all, id);
    size_t size = 0;

    if (r == NULL) {
        return;
    }
    for (const char *const *text = texts; *text != NULL; text++) {
        size += strlen(*text);
    }
    bool behind = r->queued_bytes > RELAY_QUEUE_MAX_BYTES || (r->queued_bytes > 0 && all->queued_bytes > HTTP_BODIES_MAX_BYTES);
    struct queued *q = behind ? NULL : malloc(sizeof *q + size + 1);
    if (q == NULL) {
        relay_close(r);
        return;
    }
    *q = (struct queued){.write.done = queued_written, .relay = r, .size = sizeof *q + size};
    for (char *at = q->bytes; *texts != NULL; texts++) {
        at = stpcpy(at, *texts);
    }
    r->queued_bytes += q->size;
    all->queued_bytes += q->size;
    r->asked_ms = r->answer.since_ms = env_now_ms(all->env);
    stream_write(&r->outer, &q->write, &(struct iovec){q->bytes, size}, 1);
}

void relay_pause(struct relays *all, uint64_t id, bool paused)
{
    struct relay *r = find(all, id);

    if (r != NULL && r->paused != paused) {
        r->paused = paused;
        stream_resume(&r->outer);
    }
}

void relay_release(struct relays *all, uint64_t id)
{
    struct relay *r = find(all, id);

    if (r != NULL) {
        service_quota_leave(&r->last_user);
        r->writer = WRITER_NONE;
        r->answer.since_ms = env_now_ms(all->env);
        close_if_sent(r);
    }
}

/* ---- accepting ---- */

static const struct tls_context *outer_context(void *data)
{
    struct relay *r = data;

    return service_client_context(r->all->service, &r->entry);
}

/* Answer without the library, and close. */
static void turn_away(struct relay *r, const char *status, const char *reason)
{
    r->request.busy = true; /* for ever */
    send_answer(r, (size_t)snprintf((char *)r->answer.bytes, sizeof r->answer.bytes,
                                    "HTTP/1.1 %s\r\nConnection: close\r\nContent-Type: text/plain\r\n"
                                    "Content-Length: %zu\r\n\r\n%s\n",
                                    status, strlen(reason) + 1, reason));
}

static void outer_opened(void *data)
{
    struct relay *r = data;
    char reason[ERRMSG_SIZE];

    if (r->refused) {
        turn_away(r, "503 Service Unavailable", "too many HTTP requests are under way; try again");
    } else if (!service_client_enter(r->all->service, &r->entry, r->outer.tls, reason)) {
        turn_away(r, "403 Forbidden", reason);
    } else if (!hand_over(r)) {
        relay_close(r);
    }
}

/* The connection that a new one may replace: the one that has been idle or stalled for longest, or else one whose
 * request takes too long. Clients must expect that an idle connection is closed (RFC 9112, 9.5).
 * @host NULL: of any host. */
static struct relay *find_replaceable(const struct relays *all, const uint32_t *host)
{
    struct relay *slow = NULL;

    list_for_each (pos, &all->open) {
        struct relay *r = list_entry(pos, struct relay, link);
        if (r->refused || r->answer.busy || (host != NULL && r->host != *host)) {
            continue;
        }
        if (!r->asking || (!r->serving && env_now_ms(all->env) - r->active_ms >= STALLED_MS)) {
            return r;
        }
        if (slow == NULL && env_now_ms(all->env) - r->asked_ms > HTTP_IDLE_TIMEOUT_S * 1000) {
            slow = r;
        }
    }
    return slow;
}

enum admission {
    ADMITTED,
    REFUSED, /* it gets an answer that says so */
    DROPPED  /* too many wait for such an answer already */
};

/* Find a place for a new connection from @host, if necessary by closing another. */
static enum admission admit(struct relays *all, uint32_t host, const char *peer)
{
    uint32_t with_descriptors = all->places != NULL ? all->places(all->places_data) : UINT32_MAX;
    uint32_t places = MIN(with_descriptors, HTTP_CONNECTIONS_MAX);
    /* The other two limits shrink in proportion. */
    uint32_t host_places = places * HTTP_CONNECTIONS_HOST_MAX / HTTP_CONNECTIONS_MAX;
    uint32_t refusals_max = places * HTTP_REFUSALS_MAX / HTTP_CONNECTIONS_MAX;
    uint32_t admitted = 0;
    uint32_t of_host = 0;
    uint32_t refused = 0;
    struct relay *replaced;

    list_for_each (pos, &all->open) {
        const struct relay *r = list_entry(pos, struct relay, link);
        refused += r->refused;
        admitted += !r->refused;
        of_host += !r->refused && r->host == host;
    }
    service_note_http(all->service, admitted, places, NULL);
    service_note_http(all->service, of_host, host_places, peer);
    if (admitted < places && of_host < host_places) {
        return ADMITTED;
    }
    replaced = find_replaceable(all, of_host < host_places ? NULL : &host);
    if (replaced != NULL) {
        relay_close(replaced);
        return ADMITTED;
    }
    return refused < refusals_max ? REFUSED : DROPPED;
}

void relays_accept(struct env_listener *listener, void *data, struct env_conn *socket)
{
    static const struct stream_ops ops = {{outer_alloc, outer_read}, outer_context, outer_opened, NULL};
    struct relays *all = data;
    const char *peer = env_conn_peer(all->env, socket);
    uint32_t host = (uint32_t)(service_hash_client(peer) >> 32);
    enum admission admission = admit(all, host, peer);
    struct relay *r = admission != DROPPED ? calloc(1, sizeof *r) : NULL;

    if (r == NULL) {
        env_conn_close(all->env, socket, NULL, NULL);
        return;
    }
    r->all = all;
    r->id = ++all->last_id;
    r->host = host;
    r->refused = admission == REFUSED;
    r->request.write.done = request_written;
    r->answer.write.done = answer_written;
    r->answer.since_ms = env_now_ms(all->env);
    service_identity_init(&r->who);
    r->ctx = (struct service_context){.who = &r->who, .listener = "http", .client = "", .address = peer};
    r->entry = (struct service_client){.port = PORT_HTTP, .ctx = &r->ctx, .who = &r->who};
    list_init(&r->entry.link);
    list_push_back(&all->open, &r->link);
    all->count++;
    stream_accept(&r->outer, &all->streams, socket, &ops, r);
}

/* Producers' connections live long, and would keep their place in the user's quota. */
static void end_if_revoked(struct relay *r)
{
    struct service_context ctx = r->ctx;

    ctx.who = &r->last_user;
    if (!r->last_user.admitted || service_expels(r->all->service, &ctx) == NULL) {
        return;
    }
    if (r->writer == WRITER_HUB) {
        r->all->login_revoked(r->all, r->id);
    } else if (!r->asking) {
        relay_close(r);
    }
}

/* The library ends idle connections. It cannot see those that have not entered, or that do not take their answer. */
static void sweep(struct timer *timer)
{
    struct relays *all = container_of(timer, struct relays, sweep);
    char reason[ERRMSG_SIZE];

    list_for_each_safe (pos, &all->open) {
        struct relay *r = list_entry(pos, struct relay, link);
        bool waits = r->inner == NULL || r->answer.busy || r->writer == WRITER_NONE;
        if (waits ? env_now_ms(all->env) - r->answer.since_ms > HTTP_IDLE_TIMEOUT_S * 1000
                  : !service_client_stays(all->service, &r->entry, reason)) {
            relay_close(r);
        } else if (!waits) {
            end_if_revoked(r);
        }
    }
    env_timer_start(all->env, timer, SWEEP_MS);
}

void relays_init(struct relays *all, struct env *env, struct service *service, struct MHD_Daemon *daemon)
{
    *all = (struct relays){.env = env, .service = service, .daemon = daemon};
    streams_init(&all->streams, env, NULL, RELAY_HANDSHAKES_PER_SECOND);
    list_init(&all->open);
    timer_init(&all->sweep, sweep);
    env_timer_start(env, &all->sweep, SWEEP_MS);
}

void relays_close(struct relays *all, void (*closed)(struct relays *all))
{
    all->closed = closed;
    list_for_each_safe (pos, &all->open) {
        relay_close(list_entry(pos, struct relay, link));
    }
    env_timer_stop(all->env, &all->sweep);
    streams_stop(&all->streams);
    finish_if_empty(all);
}
