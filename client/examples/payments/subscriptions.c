/* Asks the API for one payment for each subscription and month. The key is "SUBSCRIPTION:2026-03". So a restart, or a
 * second copy of this service, asks for the same payment and not for another. Months that it has missed are made up.
 *
 * subscription.changed has the fields of a payment, first_month and, once it is cancelled, last_month. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/examples/common/http.h"
#include "client/examples/common/journal.h"
#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/payments/payment.h"

#define CALLS_MAX 64

static json_t *subscriptions; /* id -> the newest data */
static int calls;

/* Counts months from the year 0. Returns @otherwise if the field is not like "2026-03". */
static int month_of(const json_t *subscription, const char *field, int otherwise)
{
    int year, month;

    if (sscanf(text_of(subscription, field), "%4d-%2d", &year, &month) != 2 || year < 2000 || month < 1 || month > 12) {
        return otherwise;
    }
    return year * 12 + month - 1;
}

static void on_event(struct event *event)
{
    if (same(event->type, "subscription.changed")) {
        json_object_set(subscriptions, event->correlation_id, event->data);
    }
}

static void on_reply(void *arg, const struct reply *reply)
{
    bool refused = reply->status == 400 || reply->status == 422;
    char *key = arg;

    if (refused) {
        say("%s is refused: %s", key, text_of(reply->body, "error"));
    }
    if (refused || reply->status == 202) { /* otherwise the next round asks again */
        journal_add(json_pack("{ss si}", "id", key, "status", (int)reply->status));
    }
    free(key);
    calls--;
}

static void bill(const char *id, const json_t *subscription, int now)
{
    int last = month_of(subscription, "last_month", now);
    char url[URL_SIZE], key[ID_SIZE];

    snprintf(url, sizeof url, "%s/payments", setting("url"));
    for (int month = month_of(subscription, "first_month", now + 1); month <= now && month <= last; month++) {
        snprintf(key, sizeof key, "%s:%04d-%02d", id, month / 12, month % 12 + 1);
        if (calls < CALLS_MAX && !journal_has(key)) {
            calls++;
            http_call(&(struct call){.url = url,
                                     .body = subscription,
                                     .key = key,
                                     .timeout_ms = setting_number("timeout-ms"),
                                     .done = on_reply,
                                     .arg = must(strdup(key))});
        }
    }
}

static void bill_all(void *arg)
{
    time_t now = wall_ms() / 1000;
    json_t *subscription;
    const char *id;
    struct tm date;

    gmtime_r(&now, &date);
    if (calls == 0) {
        json_object_foreach (subscriptions, id, subscription) {
            bill(id, subscription, (date.tm_year + 1900) * 12 + date.tm_mon);
        }
    }
    loop_after(1000, bill_all, NULL);
}

void subscriptions_start(void)
{
    static struct reader reader = {.topics = {TOPIC_SUBSCRIPTIONS}, .handle = on_event};

    subscriptions = json_object();
    journal_open("subscriptions.jsonl");
    reader_start(&reader);
    bill_all(NULL);
}
