/* The API writes to the log and answers. It never calls a gateway, so an outage there does not slow it down. It has no
 * database: it learns the state of all payments from the log. */
#include <stdlib.h>

#include "client/examples/common/accept.h"
#include "client/examples/common/program.h"
#include "client/examples/common/reader.h"
#include "client/examples/payments/payment.h"

/* Results come in any order, so a state only moves to the right. A dead payment may have been charged after all. */
static const char *const states[] = {"", "requested", "pending", "dead", "declined", "charged", "refunded"};

static json_t *payments; /* id -> the request, with "state" once the log has it */
static json_t *totals;   /* currency -> "accepted" or a state -> cents */
static int64_t accepted;
static int64_t *read_until_ms; /* for each partition of the requests: the time of the newest one that was read */
static uint32_t partition_count;

static size_t rank(const char *state)
{
    size_t i = COUNT(states) - 1;

    while (i > 0 && !same(states[i], state)) {
        i--;
    }
    return i;
}

static void add_total(const json_t *payment, const char *name, int sign)
{
    json_t *sums = json_object_get(totals, text_of(payment, "currency"));

    if (sums == NULL) {
        sums = json_object();
        json_object_set_new(totals, text_of(payment, "currency"), sums);
    }
    json_object_set_new(sums, name, json_integer(number_of(sums, name) + sign * number_of(payment, "amount")));
}

static void on_event(struct event *event)
{
    const char *kind = payment_kind(event);
    json_t *payment = json_object_get(payments, event->correlation_id);

    if (same(kind, "requested") && (uint32_t)event->partition < partition_count) {
        read_until_ms[event->partition] = event->time_ms;
    }
    if (rank(kind) <= rank(text_of(payment, "state"))) {
        return;
    }
    if (payment == NULL) {
        payment = json_copy(event->data);
        json_object_set_new(payments, event->correlation_id, payment);
    }
    if (json_object_get(payment, "state") == NULL) {
        accepted++;
        add_total(payment, "accepted", 1);
    } else {
        add_total(payment, text_of(payment, "state"), -1);
    }
    add_total(payment, kind, 1);
    json_object_set_new(payment, "state", json_string(kind));
    json_object_del(payment, "reason");
    if (same(kind, "dead")) {
        json_object_set(payment, "reason", json_object_get(event->data, "reason"));
    }
}

/* We have read all requests that were in the log before this time. So the gateway cannot have seen the key of an
 * unknown payment any earlier, and the adapter can tell whether the key may have expired. A quiet partition makes the
 * time too early, which only costs the adapter a search. */
static int64_t known_until_ms(void)
{
    int64_t until_ms = wall_ms();

    for (uint32_t i = 0; i < partition_count; i++) {
        until_ms = read_until_ms[i] < until_ms ? read_until_ms[i] : until_ms;
    }
    return until_ms;
}

static json_t *terms_of(const char *id, const json_t *p)
{
    return json_pack("{ss ss ss sI ss}", "payment_id", id, "customer", text_of(p, "customer"), "merchant",
                     text_of(p, "merchant"), "amount", number_of(p, "amount"), "currency", text_of(p, "currency"));
}

static void accept_request(struct request *request, const char *type, json_t *payment)
{
    accept_event(request, (struct draft){.topic = TOPIC_REQUESTS,
                                         .key = text_of(payment, "customer"),
                                         .type = type,
                                         .correlation_id = text_of(payment, "payment_id"),
                                         .data = payment});
}

static void post_payment(struct request *request)
{
    json_auto_t *payment = NULL;
    json_auto_t *earlier = NULL;
    char id[ACCEPT_ID_SIZE];
    json_t *known;

    if (!accept_id(request, "pay", text_of(request->body, "merchant"), id)) {
        return;
    }
    payment = terms_of(id, request->body);
    known = json_object_get(payments, id);
    earlier = known != NULL ? terms_of(id, known) : NULL;
    if (!payment_valid(payment)) {
        http_error(request, 400, "send JSON with customer, merchant, amount (whole cents) and currency (3 capitals)");
        return;
    }
    if (known != NULL && !json_equal(payment, earlier)) {
        http_error(request, 422, "this key was used for another payment");
        return;
    }
    if (known == NULL) {
        json_object_set_new(payments, id, json_copy(payment));
        json_object_set_new(payment, "new_since", json_integer(known_until_ms()));
    }
    /* A repeat is written again: the first record may have been lost. All consumers must cope with repeats anyway. */
    accept_request(request, "payment.requested", payment);
}

static json_t *find(struct request *request)
{
    json_t *payment = json_object_get(payments, request->rest);

    if (payment == NULL) {
        http_error(request, 404, "there is no payment with this id");
    }
    return payment;
}

static void post_refund(struct request *request)
{
    json_t *known = find(request);

    if (known != NULL && request->text[0] != '\0' && !(json_is_object(request->body) && json_object_size(request->body) == 0)) {
        http_error(request, 400, "a refund always returns the whole amount: send no body");
    } else if (known != NULL && json_object_get(known, "state") == NULL) { /* the refund must come after it in the log */
        http_error(request, 503, "the payment is not in the log yet: repeat this request");
    } else if (known != NULL) {
        json_auto_t *payment = terms_of(request->rest, known);

        accept_request(request, "payment.refund_requested", payment);
    }
}

static void get_payment(struct request *request)
{
    json_t *known = find(request);

    if (known != NULL) {
        const char *state = text_of(known, "state");
        json_t *answer = terms_of(request->rest, known);

        json_object_set_new(answer, "state", json_string(*state != '\0' ? state : "received"));
        json_object_set(answer, "reason", json_object_get(known, "reason"));
        http_answer(request, 200, answer);
    }
}

static void on_webhook_written(void *request, int code)
{
    http_answer(request, code == 0 ? 200 : 503, json_object()); /* after a 200 the gateway never sends it again */
}

static void post_webhook(struct request *request)
{
    if (!signature_valid(setting("gateway-secret"), request)) {
        http_error(request, 401, "the signature is wrong or too old");
    } else if (result_type(request->body) == NULL) {
        http_error(request, 400, "this is not a charge or a refund");
    } else {
        result_publish(request->body, NULL, on_webhook_written, request);
    }
}

static void get_status(struct request *request)
{
    http_answer(request, 200, json_pack("{sI sO}", "accepted", accepted, "cents", totals));
}

void api_start(void)
{
    static struct reader reader = {.topics = {TOPIC_REQUESTS, TOPIC_RESULTS}, .every_ms = 50, .handle = on_event};
    static const struct route routes[] = {
        {"POST", "/payments", post_payment}, {"GET", "/payments/*", get_payment}, {"POST", "/refunds/*", post_refund},
        {"POST", "/webhooks", post_webhook}, {"GET", "/status", get_status},      {0},
    };
    struct cairn_topic_info *info;
    struct cairn_error error;

    (void)setting("gateway-secret"); /* if it is missing, say so now and not at the first webhook */
    cluster_check(cairn_admin_describe_topic(cluster(), TOPIC_REQUESTS, WAIT_MS, &info, &error), &error);
    partition_count = info->partition_count;
    cairn_topic_info_free(info);
    read_until_ms = must(calloc(partition_count, sizeof *read_until_ms));
    payments = json_object();
    totals = json_object();
    accept_init();
    reader_start(&reader);
    http_serve(routes);
}
