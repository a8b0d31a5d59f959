/* Single failures, outages and the rate limit. Tests and demonstrations steer them with POST /control. */
#include <stdio.h>

#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/gateway/gateway.h"

#define BURST_S 0.5 /* the rate limit saves up unused calls for this long */

/* What has a share of 0 happens only if a script asks for it. */
static const struct {
    const char *what, *fault;
    int per_mille;
} faults[] = {
    {"charge", "decline", 40}, {"charge", "pending", 20},  {"charge", "pending-decline", 5},
    {"charge", "500", 5},      {"charge", "book-500", 5},  {"charge", "close", 5},
    {"charge", "late", 2},     {"charge", "hold", 0},      {"charge", "undecided", 0},
    {"refund", "500", 20},     {"refund", "book-500", 20}, {"refund", "close", 20},
    {"refund", "late", 5},     {"search", "500", 5},       {"webhook", "never", 100},
    {"webhook", "twice", 50},  {"webhook", "late", 50},    {"webhook", "early", 50},
};

static json_t *scripts; /* "WHAT PAYMENT_ID" -> the next faults */
static json_t *asked;   /* "WHAT PAYMENT_ID" -> how often */
static int64_t latency_ms;
static const char *outage = "";
static int64_t outage_end_us;
static struct {
    double limit, tokens; /* calls a second, and calls that are allowed now */
    int64_t filled_us;
    double offered; /* all calls that the limit would have allowed so far */
    int64_t admitted, refused;
} rate;

int64_t fault_number(const char *what, const char *payment_id, int64_t bound)
{
    uint64_t hash = 0xcbf29ce484222325; /* FNV-1a, and a last round that mixes the high bits in */
    char text[2 * ID_SIZE];

    snprintf(text, sizeof text, "%s %s %s", setting("seed"), what, payment_id);
    for (const char *c = text; *c != '\0'; c++) {
        hash = (hash ^ (unsigned char)*c) * 0x100000001b3;
    }
    hash = (hash ^ hash >> 32) * 0x9e3779b97f4a7c15;
    return (int64_t)(hash >> 32) % bound;
}

const char *fault_next(const char *what, const char *payment_id)
{
    json_auto_t *scripted = NULL;
    char name[ID_SIZE], turn[24];
    int64_t dice;

    snprintf(name, sizeof name, "%s %s", what, payment_id);
    snprintf(turn, sizeof turn, "%lld", (long long)number_of(asked, name));
    json_object_set_new(asked, name, json_integer(number_of(asked, name) + 1));
    dice = fault_number(turn, name, 1000);
    scripted = json_incref(json_array_get(json_object_get(scripts, name), 0));
    json_array_remove(json_object_get(scripts, name), 0);
    for (size_t i = 0; i < COUNT(faults); i++) {
        if (same(faults[i].what, what)) {
            dice -= faults[i].per_mille * setting_number("faults");
            if (json_is_string(scripted) ? same(json_string_value(scripted), faults[i].fault) : dice < 0) {
                return faults[i].fault;
            }
        }
    }
    return "none";
}

int64_t fault_latency_ms(const char *payment_id)
{
    return latency_ms / 2 + fault_number("latency", payment_id, latency_ms + 1);
}

static void fill_tokens(void)
{
    int64_t now_us = steady_us();
    double more = rate.limit * (double)(now_us - rate.filled_us) / 1e6;
    double most = 1 + rate.limit * BURST_S;

    rate.filled_us = now_us;
    rate.offered += more;
    rate.tokens = rate.tokens + more < most ? rate.tokens + more : most;
}

static void change_limit(void *arg)
{
    static int changes;
    char turn[24];

    fill_tokens();
    snprintf(turn, sizeof turn, "%d", changes++);
    rate.limit = (double)(setting_number("limit") * (85 + fault_number("limit", turn, 31))) / 100;
    loop_after(10000, change_limit, NULL);
}

bool fault_over_limit(struct request *request)
{
    fill_tokens();
    if (rate.tokens < 1) {
        rate.refused++;
        http_error(request, 429, "too many calls");
        return true;
    }
    rate.tokens--;
    rate.admitted++;
    return false;
}

static void drop(void *request)
{
    http_drop(request);
}

bool fault_outage(struct request *request)
{
    if (*outage == '\0') {
        return false;
    }
    loop_after(same(outage, "hang") ? (outage_end_us - steady_us()) / 1000 : 0, drop, request);
    return true;
}

static void end_outage(void *arg)
{
    if (steady_us() < outage_end_us) {
        return; /* a later outage has replaced the one of this timer */
    }
    if (same(outage, "refuse")) {
        http_listen(true);
    }
    outage = "";
}

void faults_control(struct request *request)
{
    json_int_t hang_ms = -1, refuse_ms = -1, latency = latency_ms;
    json_t *script = NULL;
    json_error_t error;
    int release = 0;

    if (json_unpack_ex(request->body, &error, JSON_STRICT, "{s?I s?I s?I s?o s?b}", "hang_ms", &hang_ms, "refuse_ms",
                       &refuse_ms, "latency_ms", &latency, "script", &script, "release", &release) != 0 ||
        latency < 0) {
        http_error(request, 400, "send an object with hang_ms, refuse_ms, latency_ms, script or release");
        return;
    }
    latency_ms = latency;
    json_object_update(scripts, script);
    if (hang_ms >= 0 || refuse_ms >= 0) {
        int64_t duration_ms = hang_ms >= 0 ? hang_ms : refuse_ms;

        outage = hang_ms >= 0 ? "hang" : "refuse";
        outage_end_us = steady_us() + duration_ms * 1000;
        http_listen(hang_ms >= 0);
        loop_after(duration_ms, end_outage, NULL);
    }
    if (release) {
        charges_release();
        webhooks_decide(INT64_MAX);
    }
    http_answer(request, 200, json_object());
}

void faults_status(struct request *request)
{
    json_t *status;

    fill_tokens();
    status = json_pack("{ss sf sf sI sI si si}", "outage", outage, "limit", rate.limit, "offered", rate.offered,
                       "admitted", rate.admitted, "refused", rate.refused, "conflicts", (int)charges_conflicts(),
                       "webhooks", (int)webhooks_waiting());
    json_object_update_new(status, books_counts());
    http_answer(request, 200, status);
}

void faults_start(void)
{
    scripts = json_object();
    asked = json_object();
    latency_ms = setting_number("latency-ms");
    change_limit(NULL);
    rate.tokens = 1 + rate.limit * BURST_S;
}
