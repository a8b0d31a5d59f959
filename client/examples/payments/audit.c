/* One line for each record. An auditor also wants the repeats, so the id of a line is the record's place in the log. */
#include "client/examples/common/journal.h"
#include "client/examples/common/reader.h"
#include "client/examples/payments/payment.h"

static void on_event(struct event *e)
{
    json_t *place = json_sprintf("%s/%d/%lld", e->topic, e->partition, (long long)e->offset);

    journal_add(json_pack("{so ss sO?}", "id", place, "traceparent", e->trace.parent, "event", e->json));
}

void audit_start(void)
{
    static struct reader reader = {.topics = {TOPIC_REQUESTS, TOPIC_RESULTS, TOPIC_ALERTS},
                                   .group = "audit",
                                   .every_ms = 200,
                                   .handle = on_event,
                                   .end = journal_sync};

    journal_open("audit.jsonl");
    reader_start(&reader);
}
