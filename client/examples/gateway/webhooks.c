/* Tells the client about each change of an entry: twice, late, early or never. Webhooks wait in memory only. */
#include <stdlib.h>

#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/gateway/gateway.h"

#define ATTEMPTS_MAX 3
#define CALLS_MAX 128

struct webhook {
    json_t *entry;
    int attempts;
};

static size_t waiting, calls;

static void attempt(void *arg);

static void end_attempt(struct webhook *w, bool delivered)
{
    if (!delivered && ++w->attempts < ATTEMPTS_MAX) {
        loop_after(500 * w->attempts, attempt, w);
        return;
    }
    json_decref(w->entry);
    free(w);
    waiting--;
}

static void on_reply(void *arg, const struct reply *reply)
{
    calls--;
    end_attempt(arg, reply->status / 100 == 2);
}

static void attempt(void *arg)
{
    struct webhook *w = arg;

    if (calls == CALLS_MAX) {
        end_attempt(w, false);
        return;
    }
    calls++;
    http_call(&(struct call){.url = setting("webhook-url"),
                             .body = w->entry,
                             .secret = setting("gateway-secret"),
                             .timeout_ms = 5000,
                             .done = on_reply,
                             .arg = w});
}

static void send_after(json_t *entry, int64_t delay_ms)
{
    struct webhook *w = must(calloc(1, sizeof *w));

    w->entry = json_incref(entry);
    waiting++;
    loop_after(delay_ms, attempt, w);
}

void webhook_send(json_t *entry)
{
    const char *id = text_of(entry, "payment_id");
    const char *fault = fault_next("webhook", id);

    if (*setting("webhook-url") == '\0' || same(fault, "never")) {
        return;
    }
    if (same(fault, "late") || same(fault, "twice")) { /* so "pending" can arrive after "succeeded" */
        send_after(entry, fault_number(text_of(entry, "status"), id, setting_number("late-ms") + 1));
    }
    if (!same(fault, "late")) {
        send_after(entry, same(fault, "early") ? 0 : fault_latency_ms(id) + 50);
    }
}

void webhooks_decide(int64_t now_ms)
{
    json_auto_t *decided = books_decide(now_ms);

    for (size_t i = 0; i < json_array_size(decided); i++) {
        webhook_send(json_array_get(decided, i));
    }
}

size_t webhooks_waiting(void)
{
    return waiting;
}
