/* Stock is never sold twice: one transaction takes it and remembers for which order. A refusal is remembered too.
 * Otherwise a repeated record could find stock later, and reserve it for an order that was cancelled. */
#include "client/examples/common/program.h"
#include "client/examples/common/sql.h"
#include "client/examples/orders/order.h"

void stock_open(const char *path)
{
    sql_open(path, "CREATE TABLE IF NOT EXISTS stock (sku PRIMARY KEY, initial, available CHECK (available >= 0));"
                   "CREATE TABLE IF NOT EXISTS reservations (order_id PRIMARY KEY, sku, quantity, state)");
}

bool stock_reserve(json_t *order)
{
    json_auto_t *earlier = NULL;
    bool reserved;

    sql_begin();
    earlier = sql_row("SELECT state FROM reservations WHERE order_id = :order_id", "O", order);
    if (earlier != NULL) {
        reserved = !same(text_of(earlier, "state"), "refused");
    } else {
        sql_run("INSERT OR IGNORE INTO stock VALUES (?1, ?2, ?2)", "[sI]", text_of(order, "sku"),
                setting_number("stock"));
        reserved = sql_run("UPDATE stock SET available = available - :quantity"
                           "    WHERE sku = :sku AND available >= :quantity",
                           "O", order) == 1;
        sql_run("INSERT INTO reservations VALUES (?, ?, ?, ?)", "[ssIs]", text_of(order, "order_id"),
                text_of(order, "sku"), number_of(order, "quantity"), reserved ? "reserved" : "refused");
    }
    sql_commit();
    return reserved;
}

bool stock_release(json_t *order)
{
    json_auto_t *held = NULL;

    sql_begin();
    held = sql_row("SELECT * FROM reservations WHERE order_id = :order_id AND state != 'refused'", "O", order);
    if (same(text_of(held, "state"), "reserved")) {
        sql_run("UPDATE stock SET available = available + :quantity WHERE sku = :sku", "O", held);
        sql_run("UPDATE reservations SET state = 'released' WHERE order_id = :order_id", "O", held);
    }
    sql_commit();
    return held != NULL;
}
