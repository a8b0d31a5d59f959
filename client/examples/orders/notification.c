/* Tells customers about their orders, each thing once. A file stands for the provider. */
#include "client/examples/common/journal.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/orders/order.h"

static const struct {
    const char *type, *text;
} messages[] = {
    {"order.placed", "We have your order."},
    {"order.confirmed", "Your order is confirmed."},
    {"order.cancelled", "Your order is cancelled."},
    {"order.refunded", "You have your money back."},
};

static void on_event(struct event *e)
{
    for (size_t i = 0; i < COUNT(messages); i++) {
        if (order_event(e, messages[i].type)) {
            journal_add(
                json_pack("{ss ss ss}", "id", e->id, "to", text_of(e->data, "customer"), "text", messages[i].text));
        }
    }
}

void notification_start(void)
{
    static struct reader reader = {
        .topics = {TOPIC_EVENTS}, .group = "notification", .every_ms = 200, .handle = on_event, .end = journal_sync};

    journal_open("notification.jsonl");
    reader_start(&reader);
}
