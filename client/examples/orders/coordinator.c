/* The saga: one table says what happens to an order, and what undoes it.
 *
 * The new state, the commands and the offsets of the events are one transaction of the log. So there is no command
 * without its state, and no step is taken twice. At its start the coordinator fences any older one, and then reads its
 * state back from the log. */
#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/orders/order.h"

/* An event that has no row for the state is a repeat, or comes too late. */
static const struct step {
    const char *state, *on, *next, *command, *announce;
} steps[] = {
    {"", "order.placed", "reserving", "reserve", NULL},
    {"reserving", "stock.reserved", "charging", "charge", NULL},
    {"reserving", "stock.refused", "cancelled", NULL, "order.cancelled"},
    {"reserving", "order.cancel_requested", "cancelled", "release", "order.cancelled"},
    {"charging", "order.paid", "confirmed", NULL, "order.confirmed"},
    {"charging", "order.payment_declined", "cancelled", "release", "order.cancelled"},
    /* The stock can go back at once. A refund now might find no charge, and the charge might arrive after it. */
    {"charging", "order.cancel_requested", "awaiting_outcome", "release", "order.cancelled"},
    {"charging", "order.payment_unknown", "awaiting_outcome", "release", "order.cancelled"},
    {"charging", "timeout", "awaiting_outcome", "release", "order.cancelled"},
    {"awaiting_outcome", "order.payment_declined", "cancelled", NULL, NULL},
    {"awaiting_outcome", "order.paid", "refunding", "refund", NULL},
    {"refunding", "order.refunded", "refunded", NULL, NULL},
};
/* The first order.placed decides the flow, even if a caller uses its key again for a saga. */
static const struct step not_ours = {.next = "not_ours"};

static json_t *sagas;    /* order id -> state, since, traceparent, order */
static json_t *charging; /* those of them that can time out */

static void remember(const char *id, json_t *saga)
{
    json_object_set(sagas, id, saga);
    if (same(text_of(saga, "state"), "charging")) {
        json_object_set(charging, id, saga);
    } else {
        json_object_del(charging, id);
    }
}

/* Memory changes before the commit. That is safe because the program dies if the commit fails. */
static void take(const struct step *step, json_t *order, const struct trace *cause)
{
    json_auto_t *saga = json_pack("{ss sI ss sO}", "state", step->next, "since", wall_ms(), "traceparent",
                                  cause->parent, "order", order);
    const char *id = text_of(order, "order_id");
    char type[NAME_SIZE];

    snprintf(type, sizeof type, "saga.%s", step->next);
    publish(&(struct draft){
        .topic = TOPIC_SAGAS, .key = id, .type = type, .correlation_id = id, .data = saga, .cause = cause});
    if (step->command != NULL) {
        order_publish(TOPIC_COMMANDS, step->command, order, cause);
    }
    if (step->announce != NULL) {
        order_publish(TOPIC_EVENTS, step->announce, order, cause);
    }
    remember(id, saga);
}

static void advance(json_t *saga, const char *on, const struct trace *cause)
{
    for (size_t i = 0; i < COUNT(steps); i++) {
        if (same(steps[i].state, text_of(saga, "state")) && same(steps[i].on, on)) {
            take(&steps[i], json_object_get(saga, "order"), cause);
            return;
        }
    }
}

static void on_event(struct event *e)
{
    json_t *saga = json_object_get(sagas, e->correlation_id);

    if (saga != NULL) {
        advance(saga, e->type, &e->trace);
    } else if (order_event(e, "order.placed")) {
        take(order_in_saga(e->data) ? &steps[0] : &not_ours, e->data, &e->trace);
    }
}

static void check_timeouts(void *arg)
{
    const char *id;
    json_t *saga;
    void *next;

    json_object_foreach_safe (charging, next, id, saga) {
        if (wall_ms() - number_of(saga, "since") > setting_number("patience-ms")) {
            struct trace trace = trace_from(text_of(saga, "traceparent"), "");

            advance(saga, "timeout", &trace);
        }
    }
    writer_commit(NULL);
    loop_after(250, check_timeouts, NULL);
}

static void restore(struct event *e)
{
    remember(e->correlation_id, e->data);
}

void coordinator_start(void)
{
    static struct reader reader = {.topics = {TOPIC_EVENTS},
                                   .group = "coordinator",
                                   .commit = COMMIT_IN_TRANSACTION,
                                   .every_ms = 50,
                                   .handle = on_event};

    sagas = json_object();
    charging = json_object();
    writer_open((const char *[]){"transactional_id", "order-coordinator", NULL});
    reader_replay(&(struct reader){.topics = {TOPIC_SAGAS}, .handle = restore});
    reader_start(&reader);
    loop_after(1000, check_timeouts, NULL); /* first read the outcomes that came while we were away */
}
