/* Orders that the customer pays later: cancel the order after some time, unless it is paid.
 *
 * The cluster keeps the timer, as a record in a schedule topic, and appends it to TOPIC_OUTCOMES when it is due. The
 * payment's result goes to the same topic with the same once-id. So the cluster stores only the first of the two, and
 * that one is the order's outcome. Each step publishes the same events again if its record is repeated. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/common/sql.h"
#include "client/examples/orders/order.h"

static bool breaks(const char *mistake)
{
    return same(setting("break"), mistake);
}

/* With @due_ms 0, it competes now. */
static void propose_outcome(const char *type, json_t *order, int64_t due_ms, const struct trace *cause)
{
    const char *id = text_of(order, "order_id");
    char once_id[ID_SIZE];

    (void)snprintf(once_id, sizeof once_id, "%s/%s", id, breaks("outcome") ? type : "outcome");
    publish(&(struct draft){.topic = due_ms > 0 ? TOPIC_TIMEOUTS : TOPIC_OUTCOMES,
                            .key = id,
                            .type = type,
                            .correlation_id = id,
                            .data = order,
                            .cause = cause,
                            .once_id = once_id,
                            .deliver_at_ms = due_ms});
}

static void expire_from_memory(void *arg)
{
    struct event *reserved = arg;

    propose_outcome("order.expired", reserved->data, 0, &reserved->trace);
    event_free(reserved);
}

static void start_timer(const struct event *e)
{
    int64_t due_ms = e->time_ms + setting_number("pay-within-ms");
    char *order = must(json_dumps(e->data, JSON_COMPACT));
    json_auto_t *row = sql_row("INSERT INTO orders (order_id, data, due_ms) VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE"
                               "    SET data = ?2, due_ms = coalesce(due_ms, ?3) RETURNING due_ms",
                               "[ssI]", e->correlation_id, order, (json_int_t)due_ms);

    free(order);
    if (breaks("timer")) {
        loop_after(due_ms - wall_ms(), expire_from_memory, event_new(e->topic, e->partition, e->record));
    } else {
        propose_outcome("order.expired", e->data, number_of(row, "due_ms"), &e->trace);
    }
}

/* This only saves work. If the cancellation is too late, the once-id still decides. */
static void cancel_timer(const char *id)
{
    writer_send((struct cairn_message){.topic = TOPIC_TIMEOUTS, .key = id, .key_size = strlen(id)}, NULL, NULL);
}

/* A charge and a refund each depend on two events, which can come in either order. */
static void command_if(const json_t *row, const char *command, const struct event *cause)
{
    if (row != NULL) {
        json_auto_t *order = must(json_loads(text_of(row, "data"), 0, NULL));

        order_publish(TOPIC_COMMANDS, command, order, &cause->trace);
    }
}

static void charge_if_wanted(const struct event *e)
{
    json_auto_t *row =
        sql_row("SELECT data FROM orders WHERE order_id = ? AND data NOT NULL AND asked AND outcome IS NULL", "[s]",
                e->correlation_id);

    command_if(row, "charge", e);
}

static void refund_if_late(const struct event *e)
{
    json_auto_t *row = sql_row("SELECT data FROM orders WHERE order_id = ? AND paid AND outcome = 'order.expired'",
                               "[s]", e->correlation_id);

    command_if(row, "refund", e);
}

static void on_outcome(const struct event *e)
{
    sql_run("UPDATE orders SET outcome = ? WHERE order_id = ?", "[ss]", e->type, e->correlation_id);
    if (same(e->type, "order.expired")) {
        order_publish(TOPIC_EVENTS, e->type, e->data, &e->trace);
    }
    order_publish(TOPIC_EVENTS, same(e->type, "order.paid") ? "order.confirmed" : "order.cancelled", e->data,
                  &e->trace);
    refund_if_late(e);
}

static void on_event(struct event *e)
{
    if (same(e->type, "order.pay_requested")) {
        sql_run("INSERT INTO orders (order_id, asked) VALUES (?, 1) ON CONFLICT DO UPDATE SET asked = 1", "[s]",
                e->correlation_id);
        charge_if_wanted(e);
    } else if (!order_has_flow(e->data, "pay_later")) {
        return;
    } else if (same(e->topic, TOPIC_OUTCOMES)) {
        on_outcome(e);
    } else if (order_event(e, "stock.reserved")) {
        start_timer(e);
        charge_if_wanted(e);
    } else if (order_event(e, "order.paid") || order_event(e, "order.payment_declined")) {
        sql_run("UPDATE orders SET paid = ? WHERE order_id = ?", "[is]", same(e->type, "order.paid"),
                e->correlation_id);
        propose_outcome(e->type, e->data, 0, &e->trace);
        cancel_timer(e->correlation_id);
        refund_if_late(e);
    }
}

void expiry_start(void)
{
    static struct reader reader = {.topics = {TOPIC_EVENTS, TOPIC_OUTCOMES},
                                   .group = "expiry",
                                   .every_ms = 20,
                                   .handle = on_event,
                                   .begin = sql_begin,
                                   .end = sql_commit};

    sql_open("expiry.db",
             "CREATE TABLE IF NOT EXISTS orders (order_id PRIMARY KEY, data, due_ms, asked, paid, outcome)");
    reader_start(&reader);
}
