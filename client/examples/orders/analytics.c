/* Sales for each channel: SELECT * FROM sales. Only this consumer knows version 2 of order.placed. It must go on
 * reading version 1, because that stays in the log. */
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/common/sql.h"
#include "client/examples/orders/order.h"

static void on_event(struct event *e)
{
    if (order_event(e, "order.placed")) {
        sql_run("INSERT OR IGNORE INTO orders VALUES (?, ?, ?, 0)", "[ssI]", e->correlation_id,
                e->version >= 2 ? text_of(e->data, "channel") : "unknown", number_of(e->data, "amount"));
    } else if (order_event(e, "order.confirmed")) {
        sql_run("UPDATE orders SET confirmed = 1 WHERE order_id = :order_id", "O", e->data);
    }
}

void analytics_start(void)
{
    static struct reader reader = {.topics = {TOPIC_EVENTS},
                                   .group = "analytics",
                                   .every_ms = 200,
                                   .handle = on_event,
                                   .begin = sql_begin,
                                   .end = sql_commit};

    sql_open("analytics.db", "CREATE TABLE IF NOT EXISTS orders (order_id PRIMARY KEY, channel, amount, confirmed);"
                             "CREATE VIEW IF NOT EXISTS sales AS SELECT channel, count(*) AS placed,"
                             "    sum(confirmed) AS confirmed, sum(amount * confirmed) AS revenue"
                             "    FROM orders GROUP BY channel");
    reader_start(&reader);
}
