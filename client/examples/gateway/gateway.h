/* A payment gateway that fails as real ones do. README.md describes its API. */
#ifndef EXAMPLES_GATEWAY_H
#define EXAMPLES_GATEWAY_H

#include "client/examples/common/http.h"

/* ---- books.c: charges and refunds on disk. Both are "entries". Callers own the JSON that they get. */

void books_open(void);
/* @kind is "charge" or "refund". The entry is pending for @pending_ms; after that its status is @outcome. */
json_t *books_add(const char *kind, json_t *request, const char *outcome, int64_t pending_ms);
/* Decides the pending entries whose time has come by @now_ms, and returns them. */
json_t *books_decide(int64_t now_ms);
json_t *books_search(const char *kind, const char *payment_id);
bool books_refundable(json_t *request);
json_t *books_report(int64_t after);
json_t *books_counts(void);

/* ---- faults.c: what goes wrong, and when */

void faults_start(void);
/* Says what happens to the next @what of a payment: a "charge", "refund", "search" or "webhook". README.md lists the
 * words. The result depends only on the seed, the arguments, and how often this was asked before. */
const char *fault_next(const char *what, const char *payment_id);
/* A number below @bound that depends only on the seed and the texts. */
int64_t fault_number(const char *what, const char *payment_id, int64_t bound);
int64_t fault_latency_ms(const char *payment_id);
/* If these return true, they have taken the request. */
bool fault_outage(struct request *request);
bool fault_over_limit(struct request *request);
void faults_control(struct request *request);
void faults_status(struct request *request);

/* ---- charges.c: the API */

void post_charge(struct request *request);
void post_refund(struct request *request);
void get_charges(struct request *request);
void get_refunds(struct request *request);
void get_balance(struct request *request);
/* Sends the answers that the fault "hold" has kept back. */
void charges_release(void);
size_t charges_conflicts(void);

/* ---- webhooks.c */

/* Borrows @entry. */
void webhook_send(json_t *entry);
/* Calls books_decide(), and sends the webhooks. */
void webhooks_decide(int64_t now_ms);
size_t webhooks_waiting(void);

#endif
