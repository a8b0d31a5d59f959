/* The topics and events of the order system. The order id is the key and the correlation id of all of them, and also
 * the id of the order's payment. Each event carries the order: order_id, customer, sku, quantity, amount, currency, and
 * flow, which is "events", "saga" or "pay_later". */
#ifndef EXAMPLES_ORDER_H
#define EXAMPLES_ORDER_H

#include "client/examples/common/http.h"
#include "client/examples/common/writer.h"

/* What has happened: order.placed, .cancel_requested, .pay_requested, .paid, .payment_declined, .payment_unknown,
 * .expired, .refunded, .confirmed, .cancelled, .shipped; stock.reserved, .refused, .released */
#define TOPIC_EVENTS "orders.events"
/* What the coordinator or the expiry service wants: reserve, release, charge, refund */
#define TOPIC_COMMANDS "orders.commands"
/* The coordinator's state: saga.reserving, saga.charging ... */
#define TOPIC_SAGAS "orders.sagas"
/* With once.by, so one record for each pay_later order: order.paid, .payment_declined or .expired */
#define TOPIC_OUTCOMES "orders.outcomes"
/* A schedule topic whose target is TOPIC_OUTCOMES: order.expired */
#define TOPIC_TIMEOUTS "orders.timeouts"

/* Makes an order of a customer's request. If that is not valid, this answers the request and returns NULL. */
json_t *order_from(struct request *request);
/* True if @event has this type and carries a valid order. */
bool order_event(const struct event *event, const char *type);
bool order_has_flow(const json_t *order, const char *flow);
bool order_in_saga(const json_t *order);
void order_publish(const char *topic, const char *type, json_t *order, const struct trace *cause);

/* ---- stock.c. Both changes are durable when they return, and a repeat changes nothing and has the same result. */
void stock_open(const char *path);
bool stock_reserve(json_t *order);
/* Returns false if nothing was ever reserved. */
bool stock_release(json_t *order);

void checkout_start(void);
void inventory_start(void);
void payment_start(void);
void notification_start(void);
void warehouse_start(void);
void analytics_start(void);
void coordinator_start(void);
void expiry_start(void);
void story_start(void);
void synchronous_start(void);

#endif
