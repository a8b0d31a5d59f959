/* Tells merchants the results of their payments, with a signature. A crash between the call and our note of it sends a
 * webhook twice. No sender can avoid that, so merchants must look at the event id. */
#include "client/examples/common/journal.h"
#include "client/examples/common/program.h"
#include "client/examples/payments/jobs.h"
#include "client/examples/payments/payment.h"

static void on_reply(void *arg, const struct reply *reply)
{
    struct job *job = arg;

    if (reply->status / 100 == 2) {
        journal_add(json_pack("{ss}", "id", job->event->id)); /* needs no sync: to lose it only causes a repeat */
        job_done(job);
    } else {
        job_failed(job, "the merchant does not accept the webhook", reply->retry_after_ms);
    }
}

static void run(struct job *job)
{
    const char *merchant = text_of(job->event->data, "merchant");
    char url[URL_SIZE], secret[DIGEST_SIZE];

    if (journal_has(job->event->id)) {
        job_done(job);
        return;
    }
    digest(setting("webhook-secret"), merchant, secret); /* one merchant cannot sign for another */
    snprintf(url, sizeof url, "%s/%s", setting("url"), merchant);
    http_call(&(struct call){.url = url,
                             .body = job->event->json,
                             .secret = secret,
                             .timeout_ms = setting_number("timeout-ms"),
                             .done = on_reply,
                             .arg = job});
}

static bool wants(const struct event *event)
{
    const char *kind = payment_kind(event);

    return same(kind, "charged") || same(kind, "declined") || same(kind, "refunded");
}

void webhooks_start(void)
{
    journal_open("webhooks.jsonl");
    jobs_start(&(struct worker){
        .group = "webhooks", .topic = TOPIC_RESULTS, .wants = wants, .concurrency = "32", .run = run});
}
