/* Reports deliveries to the program: at once on the background thread, or through a descriptor in its event loop. */
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>

#include "client/src/producer.h"

/* A copy, because the batch is reused as soon as it has ended. The topic's name lives as long as the producer. */
struct queued_delivery {
    struct list link; /* producer->deliveries */
    struct cairn_delivery delivery;
    void *tags[]; /* followed by the text */
};

/* Locked, but not during the callback. */
static void call_program(struct cairn_producer *p, const struct cairn_delivery *delivery)
{
    void (*callback)(void *arg, const struct cairn_delivery *delivery) = p->callback;
    void *arg = p->callback_arg;

    if (callback != NULL) {
        uv_mutex_unlock(&p->mutex);
        callback(arg, delivery);
        uv_mutex_lock(&p->mutex);
    }
}

void producer_deliver(struct cairn_producer *p, const struct cairn_delivery *delivery)
{
    if (!p->queues_deliveries || p->callback == NULL) {
        call_program(p, delivery);
        return;
    }
    size_t tags_bytes = delivery->count * sizeof(void *);
    size_t text_bytes = strlen(delivery->text) + 1;
    struct queued_delivery *copy = malloc(sizeof *copy + tags_bytes + text_bytes);

    if (copy == NULL) {
        p->unreported += delivery->count;
        return;
    }
    copy->delivery = *delivery;
    memcpy((void *)copy->tags, (const void *)delivery->tags, tags_bytes);
    copy->delivery.tags = copy->tags;
    copy->delivery.text = memcpy((char *)copy->tags + tags_bytes, delivery->text, text_bytes);
    list_push_back(&p->deliveries, &copy->link);
}

void producer_run_deliveries(struct cairn_producer *p)
{
    struct list due; /* later ones wait for the next call, or callbacks that send could keep this one going */

    if (p->dispatching) {
        return;
    }
    p->dispatching = true;
    list_init(&due);
    list_splice_back(&due, &p->deliveries);
    list_for_each_safe (pos, &due) {
        struct queued_delivery *copy = list_entry(pos, struct queued_delivery, link);
        call_program(p, &copy->delivery);
        free(copy);
    }
    p->dispatching = false;
}

int producer_queued_failure(const struct cairn_producer *p)
{
    list_for_each (pos, &p->deliveries) {
        const struct queued_delivery *copy = list_entry(pos, struct queued_delivery, link);
        if (copy->delivery.code != 0) {
            return copy->delivery.code;
        }
    }
    return 0;
}

void producer_ready_set(struct cairn_producer *p)
{
    if (!p->ready && p->ready_fd >= 0) {
        (void)eventfd_write(p->ready_fd, 1);
    }
    p->ready = true;
}

int cairn_producer_fd(struct cairn_producer *producer)
{
    if (client_check(CLIENT_OF(producer), "descriptor", NULL) != 0) {
        return -1;
    }
    uv_mutex_lock(&producer->mutex);
    if (producer->ready_fd < 0) {
        producer->ready_fd = eventfd(producer->ready, EFD_CLOEXEC | EFD_NONBLOCK);
    }
    int fd = producer->ready_fd;
    uv_mutex_unlock(&producer->mutex);
    return fd;
}

/* Locked. */
static int dispatch(struct cairn_producer *p, struct cairn_error *error)
{
    eventfd_t count;

    if (p->dispatching) {
        return error_set(error, ERR_BUSY, "dispatch: a delivery callback of this producer is running");
    }
    if (p->ready && p->ready_fd >= 0) {
        (void)eventfd_read(p->ready_fd, &count);
    }
    p->ready = false;
    producer_run_deliveries(p);
    if (p->unreported > 0) {
        error_set(error, ERR_NOMEM, "dispatch: out of memory: the results of %zu records were lost", p->unreported);
        p->unreported = 0;
        return ERR_NOMEM;
    }
    return 0;
}

int cairn_producer_dispatch(struct cairn_producer *producer, struct cairn_error *error)
{
    int rv = client_check_waits(CLIENT_OF(producer), "dispatch", error);

    if (rv == 0) {
        uv_mutex_lock(&producer->mutex);
        rv = dispatch(producer, error);
        uv_mutex_unlock(&producer->mutex);
    }
    return rv;
}
