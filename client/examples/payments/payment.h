/* The topics and events of the payment system. The key of each record is the customer, so the payments of a customer
 * keep their order. The correlation id is the payment id. Amounts are whole cents. */
#ifndef EXAMPLES_PAYMENT_H
#define EXAMPLES_PAYMENT_H

#include "client/examples/common/writer.h"

/* payment.requested, payment.refund_requested: payment_id, customer, merchant, amount, currency. Optional: metadata,
 * which comes back in the results, and new_since, a time before which the log had no request for this payment. */
#define TOPIC_REQUESTS "payments.requests"
/* payment.pending, .charged (with fee), .declined, .refunded, .dead and .refund_dead (with reason). They can come in
 * any order and more than once: from the adapter, from a webhook, and from reconciliation. */
#define TOPIC_RESULTS "payments.results"
/* fraud.suspected, reconciliation.mismatch */
#define TOPIC_ALERTS "payments.alerts"
/* subscription.changed */
#define TOPIC_SUBSCRIPTIONS "payments.subscriptions"

bool payment_valid(const json_t *payment);
/* Returns what follows "payment." in the type, or "" if this is not a valid event of a payment. */
const char *payment_kind(const struct event *event);
/* True if the payment belongs to the setting "gateway". */
bool payment_is_ours(const json_t *payment);
/* The type of the event for a charge or refund as the gateway shows it. NULL: @entry is neither. */
const char *result_type(const json_t *entry);
/* Publishes this event. The trace is that of @cause or, if that is NULL, the one that the gateway was told. */
void result_publish(const json_t *entry, const struct trace *cause, written_fn written, void *arg);
/* True if --break asks for this classic mistake. Leave these branches out when you copy the code. */
bool broken(const char *mistake);

void api_start(void);
void adapter_start(void);
void ledger_start(void);
void reconcile_start(void);
void email_start(void);
void push_start(void);
void audit_start(void);
void fraud_start(void);
void webhooks_start(void);
void dashboard_start(void);
void subscriptions_start(void);

#endif
