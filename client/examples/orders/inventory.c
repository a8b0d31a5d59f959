/* Reserves and releases stock: by itself when it sees an event, or on the coordinator's command. It stores a decision
 * before it publishes it. After a crash in between, the record comes again and gets the same decision. */
#include <stdlib.h>

#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/common/sql.h"
#include "client/examples/orders/order.h"

/* Checkout has no memory, so a caller can use one key for two different orders. The first one counts. */
static json_t *first_version(json_t *order)
{
    char *text = must(json_dumps(order, JSON_COMPACT));
    json_auto_t *row = NULL;

    sql_run("INSERT OR IGNORE INTO placed VALUES (?, ?)", "[ss]", text_of(order, "order_id"), text);
    free(text);
    row = sql_row("SELECT data FROM placed WHERE order_id = :order_id", "O", order);
    return must(json_loads(text_of(row, "data"), 0, NULL));
}

static bool reserve(json_t *order, const struct event *cause)
{
    bool reserved = stock_reserve(order);

    order_publish(TOPIC_EVENTS, reserved ? "stock.reserved" : "stock.refused", order, &cause->trace);
    return reserved;
}

static void on_event(struct event *e)
{
    if (order_event(e, "order.placed")) {
        json_auto_t *order = first_version(e->data);

        if (!order_in_saga(order) && !reserve(order, e)) {
            order_publish(TOPIC_EVENTS, "order.cancelled", order, &e->trace);
        }
    } else if (order_event(e, "reserve")) {
        reserve(e->data, e);
    } else if (order_event(e, order_in_saga(e->data) ? "release" : "order.cancelled") && stock_release(e->data)) {
        order_publish(TOPIC_EVENTS, "stock.released", e->data, &e->trace);
    }
}

void inventory_start(void)
{
    static struct reader reader = {
        .topics = {TOPIC_EVENTS, TOPIC_COMMANDS}, .group = "inventory", .every_ms = 20, .handle = on_event};

    stock_open("inventory.db");
    sql_run("CREATE TABLE IF NOT EXISTS placed (order_id PRIMARY KEY, data)", NULL);
    reader_start(&reader);
}
