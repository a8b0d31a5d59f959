/* Publishes "order placed" and answers. It does not know who reads that, and it works while all of them are away. */
#include "client/examples/common/accept.h"
#include "client/examples/common/program.h"
#include "client/examples/orders/order.h"

static void accept_order(struct request *request, const char *type, int version, json_t *data)
{
    const char *id = text_of(data, "order_id");

    accept_event(
        request,
        (struct draft){
            .topic = TOPIC_EVENTS, .key = id, .type = type, .correlation_id = id, .version = version, .data = data});
}

static void post_order(struct request *request)
{
    json_auto_t *order = order_from(request);
    int version = (int)setting_number("event-version");

    if (order == NULL) {
        return;
    }
    if (version >= 2) {
        json_object_set_new(order, "channel",
                            json_string(same(text_of(request->body, "channel"), "app") ? "app" : "web"));
    }
    accept_order(request, "order.placed", version, order);
}

static void accept_wish(struct request *request, const char *type, const char *usage)
{
    json_auto_t *data = NULL;

    if (!is_name(request->rest)) {
        http_error(request, 400, usage);
        return;
    }
    data = json_pack("{ss}", "order_id", request->rest);
    accept_order(request, type, 1, data);
}

/* This is a wish. The coordinator grants it if the order is in a saga and not confirmed yet. */
static void post_cancellation(struct request *request)
{
    accept_wish(request, "order.cancel_requested", "the path must be /cancellations/ORDER_ID");
}

/* So is this. The customer is charged if the order has the flow pay_later, and has not expired. */
static void post_payment(struct request *request)
{
    accept_wish(request, "order.pay_requested", "the path must be /payments/ORDER_ID");
}

void checkout_start(void)
{
    static const struct route routes[] = {{"POST", "/orders", post_order},
                                          {"POST", "/cancellations/*", post_cancellation},
                                          {"POST", "/payments/*", post_payment},
                                          {0}};

    accept_init();
    http_serve(routes);
}
