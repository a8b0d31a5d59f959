/* Sends the messages of one turn between the main loop and an I/O thread as one. */
#include "proto/base/prefetch.h"
#include "raft/stream/proxy.h"

static void run_all(struct env_message *carrier)
{
    struct proxy_message *message = container_of(carrier, struct proxy_message, carrier);

    while (message != NULL) {
        struct proxy_message *next = message->next; /* run() may free the message, or send it again */
        if (next != NULL) {
            prefetch(next, (size_t)2 * PREFETCH_LINE_BYTES);
        }
        message->run(message);
        message = next;
    }
}

void proxy_queue_push(struct proxy_queue *queue, struct proxy_message *message,
                      void (*run)(struct proxy_message *message))
{
    message->run = run;
    message->next = NULL;
    if (queue->first == NULL) {
        queue->first = message;
        env_wake(queue->from);
    } else {
        queue->last->next = message;
    }
    queue->last = message;
}

void proxy_queue_send(struct proxy_queue *queue)
{
    struct proxy_message *first = queue->first;

    if (first != NULL) {
        queue->first = NULL;
        first->carrier.run = run_all;
        env_post(queue->to, &first->carrier);
    }
}
