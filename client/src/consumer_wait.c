/* Waiting for records. Poll waits for a file descriptor. So a signal handler can wake it, and a program can wait for
 * the same descriptor together with its own sockets. */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "client/src/consumer.h"

int consumer_ready_open(struct cairn_consumer *c)
{
    c->ready_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    return c->ready_fd >= 0 ? 0 : ERR_IO;
}

void consumer_ready_close(struct cairn_consumer *c)
{
    close(c->ready_fd);
}

/* May be called in a signal handler. The counter cannot overflow, because a read soon follows each write. */
static void ready_write(int fd)
{
    const uint64_t one = 1;
    ssize_t n = write(fd, &one, sizeof one);

    (void)n;
}

void consumer_ready_set(struct cairn_consumer *c)
{
    if (!c->ready) {
        c->ready = true;
        ready_write(c->ready_fd);
    }
}

static void ready_clear(struct cairn_consumer *c)
{
    uint64_t count;
    ssize_t n = read(c->ready_fd, &count, sizeof count);

    (void)n;
    c->ready = false;
    if (atomic_load(&c->woken)) { /* a wake-up came between its own write and this read */
        consumer_ready_set(c);
    }
}

void consumer_ready_update(struct cairn_consumer *c)
{
    const struct membership *g = c->engine->group;
    bool event = g != NULL && g->event.kind != MEMBERSHIP_NO_EVENT && !g->event.taken;
    bool finishing = event && membership_finishing(c->engine, driver_now_ns());

    if (!finishing && (event || records_have_rest(c) || consumer_has(c->engine))) {
        consumer_ready_set(c);
    } else {
        ready_clear(c);
    }
}

bool consumer_wait(struct cairn_consumer *c, uint64_t deadline_ns)
{
    uint64_t now_ns = driver_now_ns();
    struct pollfd fd = {.fd = c->ready_fd, .events = POLLIN};
    uint64_t ms;

    if (now_ns >= deadline_ns) {
        return false;
    }
    ms = (deadline_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS;
    uv_mutex_unlock(&c->mutex);
    (void)poll(&fd, 1, ms < INT_MAX ? (int)ms : INT_MAX);
    uv_mutex_lock(&c->mutex);
    ready_clear(c);
    return true;
}

void cairn_consumer_wakeup(struct cairn_consumer *c)
{
    int saved = errno;

    if (c == NULL || fork_guard_forked(&c->client->fork)) {
        return;
    }
    atomic_store(&c->records.interrupted, true);
    atomic_store(&c->woken, true);
    ready_write(c->ready_fd);
    errno = saved;
}

int cairn_consumer_fd(struct cairn_consumer *c)
{
    return c != NULL ? c->ready_fd : -1;
}
