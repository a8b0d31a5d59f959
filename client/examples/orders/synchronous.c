/* The same checkout without the log: reserve, charge, ship, and only then answer. It is shorter, and its answer is
 * final. But the customer waits for the slowest step, and what the gateway cannot take now is lost. */
#include <stdlib.h>
#include <utlist.h>

#include "client/examples/common/journal.h"
#include "client/examples/common/program.h"
#include "client/examples/orders/order.h"

struct checkout {
    struct request *request;
    json_t *order;
    int64_t deadline_us; /* for the beginning of its call */
    struct checkout *prev, *next;
};

static struct checkout *queue;
static int calls;

static void run_queue(void);

static void finish(struct checkout *c, unsigned status, const char *state)
{
    http_answer(c->request, status, json_pack("{ss ss}", "id", text_of(c->order, "order_id"), "state", state));
    json_decref(c->order);
    free(c);
}

static void on_reply(void *arg, const struct reply *reply)
{
    struct checkout *c = arg;

    if (same(text_of(reply->body, "status"), "succeeded")) {
        journal_add(json_pack("{ss sO}", "id", text_of(c->order, "order_id"), "order", c->order));
        journal_sync();
        finish(c, 200, "confirmed");
    } else if (reply->status == 402) {
        stock_release(c->order);
        finish(c, 402, "declined");
    } else { /* the customer may have paid, so the stock stays reserved; only the customer can try again */
        finish(c, 503, "unknown");
    }
    calls--;
    run_queue();
}

static void charge(struct checkout *c)
{
    const char *id = text_of(c->order, "order_id");
    json_auto_t *body = json_pack("{ss sI ss}", "payment_id", id, "amount", number_of(c->order, "amount"), "currency",
                                  text_of(c->order, "currency"));
    char url[URL_SIZE];

    snprintf(url, sizeof url, "%s/charges", setting("url"));
    calls++;
    http_call(&(struct call){
        .url = url, .body = body, .key = id, .timeout_ms = setting_number("timeout-ms"), .done = on_reply, .arg = c});
}

static void run_queue(void)
{
    while (queue != NULL && calls < setting_number("calls-max")) {
        struct checkout *c = queue;

        DL_DELETE(queue, c);
        if (steady_us() > c->deadline_us) {
            finish(c, 503, "too busy");
        } else if (!stock_reserve(c->order)) {
            finish(c, 410, "sold out");
        } else {
            charge(c);
        }
    }
}

static void post_order(struct request *request)
{
    json_t *order = order_from(request);
    struct checkout *c;

    if (order == NULL) {
        return;
    }
    c = must(malloc(sizeof *c));
    *c = (struct checkout){
        .request = request, .order = order, .deadline_us = steady_us() + setting_number("timeout-ms") * 1000};
    DL_APPEND(queue, c);
    run_queue();
}

void synchronous_start(void)
{
    static const struct route routes[] = {{"POST", "/orders", post_order}, {0}};

    stock_open("synchronous.db");
    journal_open("synchronous.jsonl");
    http_serve(routes);
}
