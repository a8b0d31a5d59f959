/* Spreads handshakes over the turns of the loop, and limits how many begin in a second.
 *
 * Hosts take turns, so one that floods delays only itself. Of one host, the oldest and the newest stream alternate: in
 * a long queue, the oldest are those whose clients are just giving up. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/crc32c.h"
#include "raft/stream/internal.h"

#define NS_PER_MS 1000000ull
#define SHARE_OF_TIME 4              /* on a slow or busy machine, new handshakes get a quarter of the time */
#define IDLERS_SHARE 5               /* and those of all idlers together a fifth of that */
#define COST_MAX_NS (20 * NS_PER_MS) /* a step that seems to cost more was interrupted */

void stream_schedule(struct stream *s, struct list *list)
{
    if (list_empty(&s->link)) {
        list_push_back(list, &s->link);
        env_timer_start(s->all->env, &s->all->timer, 0);
    }
}

void stream_queue(struct stream *s)
{
    const char *peer = env_conn_peer(s->all->env, s->socket);
    const char *port = strrchr(peer, ':');

    s->state = STREAM_QUEUED;
    stream_schedule(s, &s->all->queues[crc32c(0, peer, port != NULL ? (size_t)(port - peer) : 0) % STREAM_HOSTS]);
}

void stream_handshake_ends(struct stream *s)
{
    if (s->unfinished != NULL) {
        --*s->unfinished;
        s->unfinished = NULL;
    }
}

static void step(struct stream *s)
{
    struct tls_session *tls = s->tls;
    int rv;

    if (tls == NULL) {
        stream_end(s, ERR_NOMEM);
        return;
    }
    tls->in = s->kept;
    tls->in_size = s->kept_size;
    rv = tls->library->handshake(tls, s->why);
    stream_keep_last(s, tls->in_size);
    tls->in_size = 0;
    if (rv == 0) {
        s->all->stats.handshakes++;
        s->all->stats.resumed += tls->resumed;
        tls->pool = s->all->pool;
        stream_handshake_ends(s);
        stream_open(s);
        return;
    }
    stream_flush(s); /* also the alert that tells the other side what is wrong */
    if (rv == ERR_BUSY) {
        stream_resume(s);
    } else {
        stream_end(s, rv);
    }
}

/* A refusal here has no alert: Kafka's clients give up after an alert, but try again after a closed connection. */
static void begin(struct stream *s, uint32_t *unfinished)
{
    const struct tls_context *context = s->ops->context(s->data);
    int64_t now_ms = env_wall_ms(s->all->env);

    if (!tls_usable(context, now_ms)) {
        stream_fail(s, context != NULL ? "TLS: this node's certificate has expired"
                                       : "TLS: it is off on this port, or this node has no certificate");
        return;
    }
    s->state = STREAM_HANDSHAKE;
    s->unfinished = unfinished;
    ++*unfinished;
    s->tls = context->library->session_new(context, false, NULL, now_ms);
    step(s);
}

static void wake_after(struct streams *all, uint64_t ns)
{
    if (!timer_active(&all->timer)) {
        env_timer_start(all->env, &all->timer, ns / NS_PER_MS + 1);
    }
}

/* The stream whose handshake begins next; all->rotor is at its host. NULL: none waits. */
static struct list *next_queued(struct streams *all, bool idlers)
{
    for (unsigned i = 0; i < STREAM_HOSTS; i++, all->rotor++) {
        struct list *queue = &all->queues[all->rotor % STREAM_HOSTS];
        if (!list_empty(queue) && (idlers || all->unfinished[all->rotor % STREAM_HOSTS] < STREAM_UNFINISHED_MAX)) {
            return all->rotor / STREAM_HOSTS % 2 == 0 ? queue->next : queue->prev;
        }
    }
    return NULL;
}

/* One step of one handshake. False: there is none to do now. */
static bool work(struct streams *all, uint64_t now_ns)
{
    uint64_t credit_ns = now_ns + STREAM_HANDSHAKES_BURST_MS * NS_PER_MS;
    struct list *pos = list_pop_front(&all->shaking);
    uint32_t *unfinished;
    uint64_t cost_ns;

    if (pos != NULL) {
        step(list_entry(pos, struct stream, link));
        return true;
    }
    pos = next_queued(all, now_ns >= all->idlers_wait_ns);
    if (pos == NULL) {
        if (next_queued(all, true) != NULL) {
            wake_after(all, all->idlers_wait_ns - now_ns);
        }
        return false;
    }
    if (all->paid_until_ns > credit_ns) {
        wake_after(all, all->paid_until_ns - credit_ns);
        return false;
    }
    unfinished = &all->unfinished[all->rotor++ % STREAM_HOSTS];
    list_remove(pos);
    begin(list_entry(pos, struct stream, link), unfinished);
    cost_ns = MIN(SHARE_OF_TIME * (env_now_ns(all->env) - now_ns), COST_MAX_NS);
    all->paid_until_ns = MAX(all->paid_until_ns, now_ns) + MAX(all->gap_ns, cost_ns);
    if (*unfinished > STREAM_UNFINISHED_MAX) {
        all->idlers_wait_ns = now_ns + IDLERS_SHARE * cost_ns;
    }
    return true;
}

static void on_timer(struct timer *timer)
{
    struct streams *all = container_of(timer, struct streams, timer);
    struct list resumed;
    struct list *pos;
    uint64_t begin_ns;

    list_init(&resumed);
    list_splice_back(&resumed, &all->resumed);
    while ((pos = list_pop_front(&resumed)) != NULL) {
        stream_go_on(list_entry(pos, struct stream, link));
    }
    begin_ns = env_now_ns(all->env);
    while (work(all, begin_ns)) {
        if (env_now_ns(all->env) - begin_ns >= STREAM_TURN_NS &&
            (!list_empty(&all->shaking) || next_queued(all, true))) {
            env_timer_start(all->env, timer, 0);
            return;
        }
    }
}

void streams_init(struct streams *all, struct env *env, struct buf_pool *pool, uint32_t handshakes_per_second)
{
    *all = (struct streams){.env = env, .pool = pool, .gap_ns = 1000 * NS_PER_MS / handshakes_per_second};
    for (unsigned i = 0; i < STREAM_HOSTS; i++) {
        list_init(&all->queues[i]);
    }
    list_init(&all->shaking);
    list_init(&all->resumed);
    timer_init(&all->timer, on_timer);
}

void streams_stop(struct streams *all)
{
    env_timer_stop(all->env, &all->timer);
}

void streams_close(struct streams *all)
{
    free(all->received);
}
