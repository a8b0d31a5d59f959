#include "client/examples/orders/order.h"

#include "client/examples/common/accept.h"
#include "client/examples/common/program.h"

#define PRICE_CENTS 1250 /* of everything in this shop */

static bool is_valid(const json_t *order)
{
    return is_name(text_of(order, "order_id")) && is_name(text_of(order, "customer")) &&
           is_name(text_of(order, "sku")) && number_of(order, "quantity") >= 1 && number_of(order, "quantity") <= 100 &&
           (order_in_saga(order) || order_has_flow(order, "events") || order_has_flow(order, "pay_later"));
}

json_t *order_from(struct request *request)
{
    const json_t *body = request->body;
    const char *flow = text_of(body, "flow");
    json_auto_t *order = NULL;
    char id[ACCEPT_ID_SIZE];

    if (!accept_id(request, "ord", text_of(body, "customer"), id)) {
        return NULL;
    }
    order = json_pack("{ss ss ss sI ss ss}", "order_id", id, "customer", text_of(body, "customer"), "sku",
                      text_of(body, "sku"), "quantity", number_of(body, "quantity"), "currency", "EUR", "flow",
                      *flow != '\0' ? flow : "events");
    if (!is_valid(order)) {
        http_error(request, 400, "send JSON with customer, sku, quantity (1 to 100) and flow (events, saga or pay_later)");
        return NULL;
    }
    json_object_set_new(order, "amount", json_integer(number_of(order, "quantity") * PRICE_CENTS));
    return json_incref(order);
}

/* The version does not matter here. A later one may add fields, but never removes one or changes its meaning. */
bool order_event(const struct event *event, const char *type)
{
    return same(event->type, type) && is_valid(event->data);
}

bool order_has_flow(const json_t *order, const char *flow)
{
    return same(text_of(order, "flow"), flow);
}

bool order_in_saga(const json_t *order)
{
    return order_has_flow(order, "saga");
}

void order_publish(const char *topic, const char *type, json_t *order, const struct trace *cause)
{
    const char *id = text_of(order, "order_id");

    publish(
        &(struct draft){.topic = topic, .key = id, .type = type, .correlation_id = id, .data = order, .cause = cause});
}
