/* Ships each confirmed order once. A parcel cannot be called back, so this is the last step in both flows. */
#include "client/examples/common/journal.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/orders/order.h"

static void on_event(struct event *e)
{
    if (!order_event(e, "order.confirmed")) {
        return;
    }
    journal_add(json_pack("{ss ss sI}", "id", e->correlation_id, "sku", text_of(e->data, "sku"), "quantity",
                          number_of(e->data, "quantity")));
    /* Also for a repeat: we may have been killed between the line and the event. */
    order_publish(TOPIC_EVENTS, "order.shipped", e->data, &e->trace);
}

void warehouse_start(void)
{
    static struct reader reader = {
        .topics = {TOPIC_EVENTS}, .group = "warehouse", .every_ms = 200, .handle = on_event, .end = journal_sync};

    journal_open("warehouse.jsonl");
    reader_start(&reader);
}
