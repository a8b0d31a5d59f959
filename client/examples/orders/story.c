/* One page with an order's state and its whole story, through all services. The correlation id ties it together. */
#include <stdio.h>

#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/orders/order.h"
#include "client/examples/payments/payment.h"

static json_t *stories; /* order id -> its events, by time */

static void on_event(struct event *e)
{
    json_t *story = json_object_get(stories, e->correlation_id);
    size_t place = 0;

    if (!is_name(e->source) || same(e->type, "saga.not_ours")) { /* names need no escaping in HTML */
        return;
    }
    if (story == NULL) {
        story = json_array();
        json_object_set_new(stories, e->correlation_id, story);
    }
    while (place < json_array_size(story) && number_of(json_array_get(story, place), "time") <= e->time_ms) {
        place++;
    }
    json_array_insert_new(story, place,
                          json_pack("{sI ss sI ss ss}", "time", e->time_ms, "type", e->type, "version", e->version,
                                    "source", e->source, "trace", e->trace.parent));
}

/* True if one of the first @count events has this type. */
static bool has(const json_t *story, size_t count, const char *type)
{
    for (size_t i = 0; i < count; i++) {
        if (same(text_of(json_array_get(story, i), "type"), type)) {
            return true;
        }
    }
    return false;
}

static const char *state_of(const json_t *story)
{
    size_t count = json_array_size(story);

    if (has(story, count, "order.cancelled")) {
        return has(story, count, "order.refunded") ? "cancelled and refunded" : "cancelled";
    }
    return has(story, count, "order.confirmed") ? "confirmed" : "placed";
}

static void write_page(FILE *page, const char *id, const json_t *story)
{
    fprintf(page,
            "<!doctype html><title>%s</title><meta http-equiv=refresh content=2>\n"
            "<style>body{font-family:sans-serif} td,th{padding:.2em 1em;text-align:left}"
            " .repeat{color:#999}</style>\n"
            "<h1>Order %s is %s</h1>\n"
            "<table><tr><th>After<th>Event<th>Version<th>Source<th>Trace\n",
            id, id, state_of(story));
    for (size_t i = 0; i < json_array_size(story); i++) {
        const json_t *e = json_array_get(story, i);

        fprintf(page, "<tr%s><td>%lld ms<td>%s<td>%d<td>%s<td><code>%s</code>\n",
                has(story, i, text_of(e, "type")) ? " class=repeat" : "",
                (long long)(number_of(e, "time") - number_of(json_array_get(story, 0), "time")), text_of(e, "type"),
                (int)number_of(e, "version"), text_of(e, "source"), text_of(e, "trace"));
    }
    fputs("</table><p class=repeat>Grey events are repeats. They change nothing.\n", page);
}

static void get_order(struct request *request)
{
    const json_t *story = json_object_get(stories, request->rest);
    char *html;
    size_t size;
    FILE *page;

    if (!has(story, json_array_size(story), "order.placed")) {
        http_error(request, 404, "there is no order with this id; a new one appears within a second");
        return;
    }
    page = must(open_memstream(&html, &size));
    write_page(page, request->rest, story);
    if (fclose(page) != 0) {
        die("out of memory");
    }
    http_page(request, html);
}

void story_start(void)
{
    static struct reader reader = {.topics = {TOPIC_SAGAS, TOPIC_COMMANDS, TOPIC_REQUESTS, TOPIC_RESULTS, TOPIC_EVENTS},
                                   .every_ms = 200,
                                   .handle = on_event};
    static const struct route routes[] = {{"GET", "/orders/*", get_order}, {0}};

    stories = json_object();
    reader_start(&reader);
    http_serve(routes);
}
