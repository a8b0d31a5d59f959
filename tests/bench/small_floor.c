/* The least that a durable broker can do, as a yardstick for small_requests.py.
 *
 *     small_floor PORT FILE
 *
 * It reads Kafka frames on 127.0.0.1 without looking into them. A second thread writes them to a preallocated file and
 * syncs it, one group at a time. Then each frame gets a response of zeros, as long as that of a Produce. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define FILE_BYTES (64U << 20)
#define BLOCK_BYTES 4096U
#define DESCRIPTORS_MAX 16384
#define FRAMES_MAX (1U << 18) /* in a group */
#define RESPONSE_BYTES 53
#define RESPONSES_MAX 1024 /* in flight on a connection */

struct group {
    uint8_t *data;
    size_t size;
    int senders[FRAMES_MAX];
    size_t n_frames;
};

struct client {
    size_t owed; /* responses */
    size_t size;
    uint8_t in[8192];
};

static struct {
    int file;
    int begin; /* eventfds: a flush begins, and has ended */
    int end;
    struct group groups[2];
    struct group *filling;
    _Atomic(struct group *) flushing; /* NULL: none */
    struct client clients[DESCRIPTORS_MAX];
    uint8_t responses[RESPONSES_MAX][RESPONSE_BYTES];
} server;

static void require(bool condition, const char *what)
{
    if (!condition) {
        perror(what);
        exit(1);
    }
}

static void *write_groups(void *unused)
{
    size_t offset = 0;
    eventfd_t count;

    while (eventfd_read(server.begin, &count) == 0) {
        const struct group *g = server.flushing;
        size_t size = (g->size + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
        offset = offset + size > FILE_BYTES ? 0 : offset;
        require(pwrite(server.file, g->data, size, (off_t)offset) == (ssize_t)size && fdatasync(server.file) == 0,
                "write");
        offset += size;
        eventfd_write(server.end, 1);
    }
    return NULL;
}

static void read_frames(int fd)
{
    struct client *c = &server.clients[fd];
    struct group *g = server.filling;
    ssize_t n = read(fd, c->in + c->size, sizeof c->in - c->size);
    size_t at = 0;

    if (n <= 0) {
        close(fd);
        return;
    }
    c->size += (size_t)n;
    while (c->size - at >= sizeof(uint32_t)) {
        uint32_t length;
        memcpy(&length, c->in + at, sizeof length);
        size_t size = sizeof length + ntohl(length);
        if (c->size - at < size) {
            break;
        }
        require(g->size + size <= FILE_BYTES && g->n_frames < FRAMES_MAX, "too many requests in flight");
        memcpy(g->data + g->size, c->in + at, size);
        g->size += size;
        g->senders[g->n_frames++] = fd;
        at += size;
    }
    c->size -= at;
    memmove(c->in, c->in + at, c->size);
}

static void respond(struct group *g)
{
    for (size_t i = 0; i < g->n_frames; i++) {
        server.clients[g->senders[i]].owed++;
    }
    for (size_t i = 0; i < g->n_frames; i++) {
        struct client *c = &server.clients[g->senders[i]];
        if (c->owed > 0 && c->owed <= RESPONSES_MAX) {
            (void)send(g->senders[i], server.responses, c->owed * RESPONSE_BYTES, MSG_NOSIGNAL);
        }
        c->owed = 0;
    }
    g->size = 0;
    g->n_frames = 0;
}

static void watch(int poller, int fd)
{
    require(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN, {.fd = fd}}) == 0, "epoll_ctl");
}

static void serve_turn(int poller, int listener)
{
    struct epoll_event events[1024];
    struct group *synced = NULL;
    int n = epoll_wait(poller, events, 1024, -1);
    eventfd_t count;

    for (int i = 0; i < n; i++) {
        int fd = events[i].data.fd;
        if (fd == listener) {
            fd = accept(listener, NULL, NULL);
            require(fd >= 0 && fd < DESCRIPTORS_MAX, "accept");
            server.clients[fd].size = 0;
            watch(poller, fd);
        } else if (fd == server.end) {
            eventfd_read(fd, &count);
            synced = server.flushing;
            server.flushing = NULL;
        } else {
            read_frames(fd);
        }
    }
    if (server.flushing == NULL && server.filling->n_frames > 0) {
        server.flushing = server.filling;
        server.filling = &server.groups[server.filling == server.groups];
        eventfd_write(server.begin, 1);
    }
    if (synced != NULL) {
        respond(synced);
    }
}

static void create_file(const char *path)
{
    for (int i = 0; i < 2; i++) {
        server.groups[i].data = aligned_alloc(BLOCK_BYTES, FILE_BYTES);
        require(server.groups[i].data != NULL, "aligned_alloc");
        memset(server.groups[i].data, 0, FILE_BYTES);
    }
    server.file = open(path, O_WRONLY | O_CREAT | O_DIRECT, 0600);
    require(server.file >= 0 && write(server.file, server.groups[0].data, FILE_BYTES) == FILE_BYTES &&
                fsync(server.file) == 0,
            path);
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        (void)fputs("usage: small_floor PORT FILE\n", stderr);
        return 2;
    }
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)strtol(argv[1], NULL, 10)),
                                  .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    int poller = epoll_create1(0);
    const int on = 1;
    pthread_t writer;

    create_file(argv[2]);
    for (int i = 0; i < RESPONSES_MAX; i++) {
        server.responses[i][3] = RESPONSE_BYTES - sizeof(uint32_t);
    }
    server.filling = server.groups;
    server.begin = eventfd(0, 0);
    server.end = eventfd(0, 0);
    require(listener >= 0 && setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0 && /* inherited */
                bind(listener, (struct sockaddr *)&address, sizeof address) == 0 && listen(listener, SOMAXCONN) == 0,
            "listen");
    require(pthread_create(&writer, NULL, write_groups, NULL) == 0, "pthread_create");
    watch(poller, listener);
    watch(poller, server.end);
    for (;;) {
        serve_turn(poller, listener);
    }
}
