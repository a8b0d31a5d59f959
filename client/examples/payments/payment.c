#include "client/examples/payments/payment.h"

#include <string.h>

#include "client/examples/common/program.h"

#define AMOUNT_MAX 1000000000000 /* so that sums do not overflow */

bool payment_valid(const json_t *p)
{
    return is_name(text_of(p, "payment_id")) && is_name(text_of(p, "customer")) && is_name(text_of(p, "merchant")) &&
           strspn(text_of(p, "currency"), "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == 3 && strlen(text_of(p, "currency")) == 3 &&
           number_of(p, "amount") > 0 && number_of(p, "amount") <= AMOUNT_MAX;
}

const char *payment_kind(const struct event *event)
{
    return strncmp(event->type, "payment.", 8) == 0 && payment_valid(event->data) &&
                   same(event->correlation_id, text_of(event->data, "payment_id"))
               ? event->type + 8
               : "";
}

/* Only the currency decides, never the health of a gateway. The other gateway knows neither the key nor the charge, so
 * a payment with an unknown outcome would be charged twice if it moved. */
bool payment_is_ours(const json_t *payment)
{
    if (!same(setting("gateway"), "eu") && !same(setting("gateway"), "us")) {
        die("--gateway=%s: this must be eu or us", setting("gateway"));
    }
    return same(setting("gateway"), same(text_of(payment, "currency"), "USD") ? "us" : "eu");
}

const char *result_type(const json_t *entry)
{
    const char *status = text_of(entry, "status");

    if (!payment_valid(json_object_get(entry, "request"))) {
        return NULL;
    }
    if (same(status, "succeeded")) {
        return same(text_of(entry, "kind"), "refund") ? "payment.refunded" : "payment.charged";
    }
    return same(status, "declined") ? "payment.declined" : same(status, "pending") ? "payment.pending" : NULL;
}

void result_publish(const json_t *entry, const struct trace *cause, written_fn written, void *arg)
{
    json_auto_t *data = json_copy(json_object_get(entry, "request"));
    struct trace told = trace_from(text_of(data, "traceparent"), "");

    json_object_del(data, "traceparent");
    json_object_set(data, "amount", json_object_get(entry, "amount"));
    json_object_set(data, "fee", json_object_get(entry, "fee"));
    publish(&(struct draft){.topic = TOPIC_RESULTS,
                            .key = text_of(data, "customer"),
                            .type = result_type(entry),
                            .correlation_id = text_of(data, "payment_id"),
                            .data = data,
                            .cause = cause != NULL ? cause : &told,
                            .written = written,
                            .arg = arg});
}

bool broken(const char *mistake)
{
    return same(setting("break"), mistake);
}
