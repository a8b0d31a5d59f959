/* Translates between orders and the payment system. The order id is the payment id, so a repeat is the same payment.
 * The order travels as the payment's metadata and comes back with the result, so this service stores nothing. */
#include "client/examples/payments/payment.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/orders/order.h"

static const struct {
    const char *result, *event;
    const char *verdict; /* what follows for an order with the flow "events" */
} translations[] = {
    {"payment.charged", "order.paid", "order.confirmed"},
    {"payment.declined", "order.payment_declined", "order.cancelled"},
    {"payment.dead", "order.payment_unknown", NULL}, /* it may be charged after all, and nobody would refund it */
    {"payment.refunded", "order.refunded", NULL},
};

static void ask(const char *type, const struct event *e)
{
    json_auto_t *payment = json_pack(
        "{ss ss ss sI ss sO}", "payment_id", e->correlation_id, "customer", text_of(e->data, "customer"), "merchant",
        "shop", "amount", number_of(e->data, "amount"), "currency", text_of(e->data, "currency"), "metadata", e->data);

    publish(&(struct draft){.topic = TOPIC_REQUESTS,
                            .key = text_of(payment, "customer"),
                            .type = type,
                            .correlation_id = e->correlation_id,
                            .data = payment,
                            .cause = &e->trace});
}

static void report(const struct event *e, json_t *order)
{
    for (size_t i = 0; i < COUNT(translations); i++) {
        if (same(e->type, translations[i].result)) {
            order_publish(TOPIC_EVENTS, translations[i].event, order, &e->trace);
            if (order_has_flow(order, "events") && translations[i].verdict != NULL) {
                order_publish(TOPIC_EVENTS, translations[i].verdict, order, &e->trace);
            }
        }
    }
}

static void on_event(struct event *e)
{
    json_t *metadata = json_object_get(e->data, "metadata");

    if (order_event(e, order_has_flow(e->data, "events") ? "stock.reserved" : "charge")) {
        ask("payment.requested", e);
    } else if (order_event(e, "refund")) {
        ask("payment.refund_requested", e);
    } else if (is_name(text_of(metadata, "order_id"))) {
        report(e, metadata);
    }
}

void payment_start(void)
{
    static struct reader reader = {.topics = {TOPIC_EVENTS, TOPIC_COMMANDS, TOPIC_RESULTS},
                                   .group = "payment",
                                   .every_ms = 20,
                                   .handle = on_event};

    reader_start(&reader);
}
