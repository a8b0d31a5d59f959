/* E-mail and push messages. Each has its own group, so one can be away or slow without the other. A file stands for the
 * provider. With a real one, pass the event id as its idempotency key. */
#include "client/examples/common/journal.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/payments/payment.h"

static void write_message(const struct event *event, const char *text)
{
    /* The event id decides, not the offset: the same result comes from several sources, and again in a replay. */
    journal_add(json_pack("{ss ss ss}", "id", event->id, "to", text_of(event->data, "customer"), "text", text));
}

static void on_result(struct event *event)
{
    const char *kind = payment_kind(event);
    long long amount = number_of(event->data, "amount");
    char text[ID_SIZE];

    if (same(kind, "charged") || same(kind, "declined") || same(kind, "refunded")) {
        snprintf(text, sizeof text, "Your payment of %lld.%02lld %s was %s.", amount / 100, amount % 100,
                 text_of(event->data, "currency"), kind);
        write_message(event, text);
    } else if (same(event->type, "fraud.suspected")) {
        write_message(event, "We saw unusually many payments. Were they yours?");
    }
}

void email_start(void)
{
    static struct reader reader = {.topics = {TOPIC_RESULTS, TOPIC_ALERTS},
                                   .group = "email",
                                   .every_ms = 200,
                                   .handle = on_result,
                                   .end = journal_sync};

    journal_open("email.jsonl");
    reader_start(&reader);
}

void push_start(void)
{
    static struct reader reader = {
        .topics = {TOPIC_RESULTS}, .group = "push", .every_ms = 200, .handle = on_result, .end = journal_sync};

    journal_open("push.jsonl");
    reader_start(&reader);
}
