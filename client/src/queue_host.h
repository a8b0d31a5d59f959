/* What a queue and a worker share: the member's engine, with its mutex and its descriptor. */
#ifndef CAIRN_CLIENT_SRC_QUEUE_HOST_H
#define CAIRN_CLIENT_SRC_QUEUE_HOST_H

#include "client/src/client.h"
#include "client/src/engine/queue.h"

enum queue_order { ORDER_NONE, ORDER_KEY, ORDER_PARTITION }; /* each includes those before it */

struct cairn_queue {
    struct engine_queue engine;
    struct consumer_host host;
    struct cairn_client *client;
    struct cairn_worker *worker; /* that owns it; NULL: the program does */
    enum queue_order order;      /* by the group's config when it was opened */
    int allows_unprepared;       /* the option unprepared_group */
    bool is_prepared;            /* by the group's config when it was opened */
    int ready_fd;
    uv_mutex_t mutex;
    uv_cond_t changed;
    bool readable;
};

/* The steps of opening. NULL: out of memory or descriptors. Until it is started, queue_host_delete() frees it. */
struct cairn_queue *queue_host_new(struct cairn_client *client, const char *group, size_t topics);
int queue_host_subscribe(struct cairn_queue *q, const char *const *topics, size_t count, struct cairn_error *error);
int queue_host_check_group(const struct cairn_queue *q, enum queue_order order, struct cairn_error *error);
void queue_host_start(struct cairn_queue *q);
/* Leaves the group, and stops the engine. Returns what a last flush would. */
int queue_host_stop(struct cairn_queue *q, uint64_t deadline_ns);
void queue_host_delete(struct cairn_queue *q);

/* These need the mutex. */
void queue_host_set_readable(struct cairn_queue *q, bool readable);
bool queue_host_wait(struct cairn_queue *q, uint64_t deadline_ns); /* for a change. False: the time is up */
void queue_host_notify(struct cairn_queue *q); /* after the program has changed the engine's state */
int queue_host_take_error(struct cairn_queue *q, struct cairn_error *error); /* 0: there is none */

#endif
