/* The only service that moves money. Each gateway has its own adapter and group, so an outage of one does not stop the
 * payments of the other.
 *
 * The adapter stores nothing, so it never knows whether it sees a record for the first time. Three rules make that safe:
 *  1. The keys of a payment are always ID, ID.1, ID.2, in this order. So two adapters meet under the same key.
 *  2. It searches for the charge before it uses a key that may have expired, and before it uses the next key.
 *  3. A request has only the terms of the payment, so a repeat has the same parameters. If the gateway still finds
 *     them different, the first request may have been charged, so the adapter searches for it. */
#include <stdio.h>

#include "client/examples/common/program.h"
#include "client/examples/payments/jobs.h"
#include "client/examples/payments/payment.h"
#include "client/examples/payments/throttle.h"

#define KEY_FAILURES_MAX 2 /* the second 500 is the gateway's stored answer: this key will never give another */

enum step {
    STEP_NEW,
    STEP_AWAIT_CHARGE, /* refunds only */
    STEP_SEND,
    STEP_SEARCH,      /* before the next key */
    STEP_SEARCH_FIRST /* the key was first used with other parameters */
};

static void run(struct job *job);

static bool is_refund(const struct job *job)
{
    return same(job->event->type, "payment.refund_requested");
}

static const char *collection(const struct job *job)
{
    return is_refund(job) ? "refunds" : "charges";
}

static void on_dead_written(void *arg, int code)
{
    struct job *job = arg;

    if (code != 0) {
        die("write that %s is dead: %s", job->event->id, cairn_error_text(code));
    }
    job_dead(job, text_of(job->event->data, "reason"));
}

/* "Dead" does not mean "not charged". If there is a charge, a webhook or reconciliation reports it. */
static void give_up(struct job *job, const char *reason)
{
    const struct event *e = job->event;

    json_object_set_new(e->data, "reason", json_string(*reason != '\0' ? reason : "the gateway refuses the request"));
    publish(&(struct draft){.topic = TOPIC_RESULTS,
                            .key = text_of(e->data, "customer"),
                            .type = is_refund(job) ? "payment.refund_dead" : "payment.dead",
                            .correlation_id = e->correlation_id,
                            .data = e->data,
                            .cause = &e->trace,
                            .written = on_dead_written,
                            .arg = job});
}

static void try_again(struct job *job, const struct reply *reply)
{
    if (reply->status == 0 || reply->status > 501) { /* 502 to 504 come from a proxy in front of the gateway */
        job_suspend(job, "the gateway does not answer");
    } else if (reply->status == 409 || reply->status == 429) {
        /* This is not the payment's fault, so it can wait for any time. */
        job_return(job, reply->retry_after_ms > 0 ? reply->retry_after_ms : setting_number("retry-ms"));
    } else if (!job->last) {
        job_failed(job, "the gateway has failed", reply->retry_after_ms);
    } else {
        give_up(job, "the gateway keeps failing for this payment; its outcome is not known");
    }
}

static void on_sent(void *arg, const struct reply *reply)
{
    struct job *job = arg;

    throttle_end(reply, true);
    if ((reply->status == 200 || reply->status == 402) && result_type(reply->body) != NULL) {
        result_publish(reply->body, &job->event->trace, job_written, job);
    } else if (same(text_of(reply->body, "type"), "idempotency_error")) { /* Stripe sends it with 400 */
        job->step = STEP_SEARCH_FIRST;
        run(job);
    } else if (reply->status == 400) {
        give_up(job, text_of(reply->body, "error"));
    } else if (reply->status == 500 && job->key_number < job->attempt) { /* each attempt may go one key further */
        job->step = ++job->key_failures >= KEY_FAILURES_MAX ? STEP_SEARCH : STEP_SEND;
        run(job);
    } else {
        try_again(job, reply);
    }
}

/* Two records of one payment differ in their trace, their time and new_since. None of that may be a parameter. */
static json_t *parameters_of(const json_t *payment)
{
    static const char *const names[] = {"payment_id", "customer", "merchant", "amount", "currency", "metadata"};
    json_t *parameters = json_object();

    for (size_t i = 0; i < COUNT(names); i++) {
        json_t *value = json_object_get(payment, names[i]);
        if (value != NULL) {
            json_object_set(parameters, names[i], value);
        }
    }
    return parameters;
}

/* Whether both move the same money between the same parties. */
static bool same_terms(const json_t *a, const json_t *b)
{
    json_auto_t *first = parameters_of(a);
    json_auto_t *second = parameters_of(b);

    json_object_del(first, "metadata");
    json_object_del(second, "metadata");
    return json_equal(first, second);
}

static void send_request(struct job *job)
{
    const struct event *e = job->event;
    json_auto_t *body = parameters_of(e->data);
    char url[URL_SIZE], key[ID_SIZE];
    int length = snprintf(key, sizeof key, "%s%s", e->correlation_id, is_refund(job) ? ".refund" : "");

    if (broken("key")) { /* the mistake: a repeated or redriven record has another offset */
        length = snprintf(key, sizeof key, "%d-%lld", e->partition, (long long)e->offset);
    }
    if (job->key_number > 0) {
        snprintf(key + length, sizeof key - (size_t)length, ".%d", job->key_number);
    }
    snprintf(url, sizeof url, "%s/%s", setting("url"), collection(job));
    throttle_begin();
    http_call(&(struct call){.url = url,
                             .body = body,
                             .key = key,
                             .trace = e->trace.parent, /* it comes back in webhooks and reports */
                             .timeout_ms = setting_number("timeout-ms"),
                             .done = on_sent,
                             .arg = job});
}

static void on_searched(void *arg, const struct reply *reply)
{
    const json_t *found = json_array_get(reply->body, 0);
    struct job *job = arg;

    throttle_end(reply, false);
    if (reply->status != 200 || !json_is_array(reply->body) || (found != NULL && result_type(found) == NULL)) {
        try_again(job, reply); /* a search that fails has not "found nothing" */
    } else if (found == NULL && job->step == STEP_SEARCH_FIRST) {
        /* The first request may still be running, so the next key could charge twice, and the payment is not dead. */
        job_failed(job, "the payment id was used with other parameters", 0);
    } else if (found == NULL) {
        if (job->step == STEP_SEARCH) {
            job->key_number++;
            job->key_failures = 0;
            job->step = STEP_SEND;
        }
        send_request(job); /* at once, while the answer is still true */
    } else if (!same_terms(json_object_get(found, "request"), job->event->data)) {
        job_dead(job, "the payment id was used with other terms"); /* the first payment with this id is not dead */
    } else {
        result_publish(found, &job->event->trace, job_written, job);
    }
}

/* The charge has the same key in the log, so its job has ended. But the gateway may not have decided yet. */
static void on_charge_searched(void *arg, const struct reply *reply)
{
    const char *status = text_of(json_array_get(reply->body, 0), "status");
    struct job *job = arg;

    throttle_end(reply, false);
    if (reply->status != 200 || !json_is_array(reply->body)) {
        try_again(job, reply);
    } else if (same(status, "pending")) {
        say("%s: the refund waits for the outcome of the charge", job->event->correlation_id);
        job_return(job, 10 * setting_number("retry-ms"));
    } else if (same(status, "succeeded")) {
        job->step = STEP_SEND;
        run(job);
    } else {
        give_up(job, "nothing was charged, so there is nothing to refund");
    }
}

static void search(struct job *job, const char *where, void (*done)(void *arg, const struct reply *reply))
{
    char url[URL_SIZE];

    snprintf(url, sizeof url, "%s/%s?payment_id=%s", setting("url"), where, job->event->correlation_id);
    throttle_begin();
    http_call(&(struct call){.url = url, .timeout_ms = setting_number("timeout-ms"), .done = done, .arg = job});
}

/* The time of the record cannot tell: it may repeat a request of yesterday. A quarter of the key's life is left for
 * clocks that differ, and for the call's way. */
static bool key_may_have_expired(const struct job *job)
{
    return number_of(job->event->data, "new_since") < wall_ms() - setting_number("key-ms") * 3 / 4 && !broken("key");
}

static void run(struct job *job)
{
    const char *kind = payment_kind(job->event);

    if (job->step == STEP_NEW) {
        job->step = is_refund(job) ? STEP_AWAIT_CHARGE : STEP_SEND;
    }
    if (!same(kind, "requested") && !same(kind, "refund_requested")) {
        job_dead(job, "this is not a valid request for a payment or a refund");
    } else if (job->step == STEP_AWAIT_CHARGE) {
        search(job, "charges", on_charge_searched);
    } else if (job->step == STEP_SEARCH || job->step == STEP_SEARCH_FIRST || key_may_have_expired(job)) {
        search(job, collection(job), on_searched);
    } else {
        send_request(job);
    }
}

static bool wants(const struct event *event)
{
    return payment_is_ours(event->data);
}

void adapter_start(void)
{
    static const struct route routes[] = {{"GET", "/status", throttle_status}, {0}};
    static char group[ID_SIZE];

    snprintf(group, sizeof group, "adapter-%s", setting("gateway"));
    say("calling the gateway at %s", setting("url"));
    jobs_start(
        &(struct worker){.group = group, .topic = TOPIC_REQUESTS, .wants = wants, .concurrency = "1000", .run = run});
    http_serve(routes);
}
