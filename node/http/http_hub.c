/* The hub's part of a request. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/http/http_internal.h"
#include "node/http/metrics.h"
#include "node/http/targets.h"
#include "node/http/upload.h"
#include "node/service/admin/service_drain.h"
#include "node/service/console/service_console.h"
#include "node/service/service_listeners.h"
#include "node/service/service_view.h"

#define READY_TIMEOUT_MS 2000u

/* Asks whether this node is ready. It may outlive nothing: the node waits for its answer. */
struct http_check {
    struct service_drain drain;
    struct http_request *request;
};

/* Collects one answer on the hub. If the node closes meanwhile, it may outlive its request. */
struct http_collection {
    struct metrics metrics;
    struct http_request *request; /* NULL: the request was already refused */
    struct list link;             /* in http.collecting while there is a request */
};

/* After this, the request belongs to the library's thread again. */
static void answer(struct http_request *r)
{
    r->http->answered++;
    MHD_resume_connection(r->connection);
}

static void on_relays_closed(struct relays *relays)
{
    struct http *h = container_of(relays, struct http, relays);
    void (*closed)(void *data) = h->closed;
    void *closed_data = h->closed_data;
    free(h);
    closed(closed_data);
}

static void close_if_answered(struct http *h)
{
    if (!h->closing || h->answered < h->awaited || h->calling > 0 || !list_empty(&h->uploads)) {
        return;
    }
    env_listener_close(h->params.env, h->listener);
    h->stopped = true;
    MHD_stop_daemon(h->daemon); /* waits for the library's thread, which never waits for the hub */
    relays_close(&h->relays, on_relays_closed);
}

void http_leave(struct http *h)
{
    h->calling--;
    close_if_answered(h);
}

static void on_collected(struct metrics *m)
{
    struct http_collection *c = container_of(m, struct http_collection, metrics);
    struct http_request *r = c->request;
    if (r == NULL) {
        metrics_text_close(&m->text);
    } else {
        r->text = m->text;
        r->complete = m->complete;
        list_remove(&c->link);
        answer(r);
    }
    free(c);
}

static void on_called(struct rest_call *call)
{
    struct http_request *r = container_of(call, struct http_request, call);
    struct http *h = r->http;
    char *text = call->answer;
    call->answer = NULL; /* it stays for the library's thread */
    rest_close(call);
    call->answer = text;
    r->complete = text != NULL;
    answer(r);
    close_if_answered(h);
}

static void ask_registry(struct http_request *r)
{
    r->call.target = r->target + (r->gate.console ? strlen(API_REGISTRY_PREFIX) : 0);
    r->call.body = r->body_size > 0 ? r->body : "";
    r->call.body_size = r->body_size;
    r->call.done = on_called;
    rest_serve(r->http->service, &r->ctx, &r->call);
}

static void answer_text(struct http_request *r, unsigned status, char *text)
{
    struct http *h = r->http;
    r->call.status = status;
    r->call.answer = text;
    r->call.answer_size = text == NULL ? 0 : strlen(text);
    r->complete = text != NULL;
    answer(r);
    close_if_answered(h);
}

static void on_proxied(struct proxy_call *call)
{
    answer_text(container_of(call, struct http_request, proxy), call->status, call->answer);
}

static void ask_proxy(struct http_request *r)
{
    r->proxy.method = r->call.method;
    r->proxy.target = r->target;
    r->proxy.body = r->body;
    r->proxy.body_size = r->body_size;
    r->proxy.records_under_way = &r->http->records_under_way;
    r->proxy.settings = http_proxy_settings(r->http);
    r->proxy.done = on_proxied;
    r->body = NULL;
    proxy_serve(r->http->service, &r->ctx, &r->proxy);
}

static void on_checked(struct service_drain *d)
{
    struct http_check *check = container_of(d, struct http_check, drain);
    struct http_request *r = check->request;
    char text[ERRMSG_SIZE];
    bool ready = d->error == 0 && d->state->behind == 0;

    if (ready) {
        snprintf(text, sizeof text, "ready\n");
    } else if (d->error != 0) {
        snprintf(text, sizeof text, "not ready: the metadata group has no leader that this node can reach\n");
    } else {
        snprintf(text, sizeof text, "not ready: %u of %u replicas still lack records\n", d->state->behind,
                 d->state->replicas);
    }
    free(check);
    answer_text(r, ready ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE, strdup(text));
}

static void check_ready(struct http_request *r)
{
    struct http_check *check = calloc(1, sizeof *check);
    if (check == NULL) {
        answer_text(r, 0, NULL);
        return;
    }
    check->request = r;
    check->drain.node = service_self(r->http->service);
    check->drain.timeout_ms = READY_TIMEOUT_MS;
    check->drain.done = on_checked;
    service_drain(r->http->service, &r->ctx, &check->drain);
}

bool http_identify(struct http_request *r)
{
    const struct service_context *ctx = relay_begin_request(&r->http->relays, r->relay);
    if (ctx == NULL) {
        return false;
    }
    service_identity_copy(&r->who, ctx->who);
    snprintf(r->peer, sizeof r->peer, "%s", ctx->address);
    r->ctx = *ctx;
    r->ctx.who = &r->who;
    r->ctx.address = r->peer;
    return true;
}

/* The value of the parameter "partitions". Names of topics need no escapes, but Prometheus escapes a '*'. */
static void find_partitions_of(const char *target, struct metrics *m)
{
    const char *value = strstr(target, "partitions=");
    if (value != NULL) {
        value += strlen("partitions=");
        snprintf(m->partitions_of, sizeof m->partitions_of, "%.*s", (int)strcspn(value, "&"), value);
        MHD_http_unescape(m->partitions_of);
    }
}

static void on_api_done(void *data)
{
    struct http_request *r = data;
    struct http *h = r->http;

    r->complete = true;
    answer(r);
    close_if_answered(h);
}

/* A search may run for hours. It ends when its client has left, or would have to log in by now. */
static void run_api(struct http_request *r)
{
    struct http *h = r->http;

    if (h->closing || (r->streams && !relay_listens(&h->relays, r->relay))) {
        answer_text(r, 0, NULL);
        return;
    }
    r->ctx.listener = service_has_users(h->service) ? SERVICE_CONSOLE_LISTENER : r->ctx.listener;
    api_run(r->api, h->service, &r->ctx, &r->gate.session, on_api_done, r);
}

static void serve(struct http_request *r)
{
    struct http *h = r->http;
    struct http_collection *c;
    if (!h->closing && r->about != HTTP_METRICS) {
        switch (r->about) {
        case HTTP_HEALTH: /* the hub's loop runs */
            answer_text(r, MHD_HTTP_OK, strdup("ok\n"));
            return;
        case HTTP_TARGETS:
            answer_text(r, MHD_HTTP_OK, targets_json(service_metadata(h->service), h->address));
            return;
        case HTTP_API: /* only now is it worth reading */
            on_api_done(r);
            return;
        case HTTP_READY:
            check_ready(r);
            return;
        case HTTP_PROXY:
            ask_proxy(r);
            return;
        default:
            ask_registry(r);
            return;
        }
    }
    c = h->closing ? NULL : calloc(1, sizeof *c);
    if (c == NULL) {
        answer(r);
        close_if_answered(h);
        return;
    }
    c->request = r;
    list_push_back(&h->collecting, &c->link);
    c->metrics.service = h->service;
    c->metrics.more = h->params.more;
    c->metrics.more_data = h->params.more_data;
    c->metrics.lag_per_partition = h->params.lag_per_partition;
    c->metrics.done = on_collected;
    find_partitions_of(r->target, &c->metrics);
    metrics_collect(&c->metrics);
}

/* The body for a request that the gate has refused. NULL: out of memory. */
static char *refusal_body(const struct http_request *r, unsigned status, const char *text)
{
    char line[2 * ERRMSG_SIZE];

    if (r->gate.console) {
        int error = status == MHD_HTTP_UNAUTHORIZED ? ERR_AUTHENTICATION
                    : status == MHD_HTTP_FORBIDDEN  ? ERR_FORBIDDEN
                                                    : ERR_LEADER_NOT_READY;
        struct api_answer refusal = api_refusal(error, text);
        char *body = refusal.text != NULL ? calloc(refusal.size + 1, 1) : NULL;

        if (body != NULL) {
            memcpy(body, refusal.text, refusal.size); /* which has no NUL */
        }
        free(refusal.text);
        return body;
    }
    if (r->about == HTTP_REGISTRY || r->about == HTTP_PROXY) {
        return proxy_error(http_gate_error_code(status), text);
    }
    (void)snprintf(line, sizeof line, "%s\n", text);
    return strdup(line);
}

static void on_gate(struct http_gate *gate, unsigned status, const char *text)
{
    struct http_request *r = container_of(gate, struct http_request, gate);

    if (status == 0) {
        serve(r);
    } else {
        answer_text(r, status, refusal_body(r, status, text));
    }
}

void http_pass_gate(struct http_request *r, void (*done)(struct http_gate *gate, unsigned status, const char *text))
{
    static const struct service_call *const calls[] = {
        [HTTP_REGISTRY] = &service_call_registry, [HTTP_METRICS] = &service_call_metrics,
        [HTTP_HEALTH] = &service_call_health,     [HTTP_READY] = &service_call_health,
        [HTTP_API] = &service_call_console,       [HTTP_PROXY] = &service_call_produce,
        [HTTP_TARGETS] = &service_call_metrics};

    r->ctx.call = calls[r->about];
    if (r->about == HTTP_PROXY) { /* a port that was left open for Prometheus must not be a way around the others */
        r->ctx.listener = service_strictest_listener(r->http->service, r->ctx.listener);
    }
    r->gate.service = r->http->service;
    r->gate.ctx = &r->ctx;
    r->gate.who = &r->who;
    r->gate.relays = &r->http->relays;
    r->gate.relay = r->relay;
    r->gate.connection_quotas = r->about == HTTP_PROXY;
    r->gate.needs_no_login = r->about == HTTP_API && api_needs_no_login(r->call.method, r->target, r->body_size);
    r->gate.done = done;
    http_gate_pass(&r->gate);
}

void http_on_hub(struct env_message *message)
{
    struct http_request *r = container_of(message, struct http_request, message);

    if (r->api != NULL) {
        run_api(r);
        return;
    }
    if (!http_identify(r)) {
        answer_text(r, 0, NULL);
    } else if (r->http->closing) {
        serve(r);
    } else if (r->uploads) {
        r->complete = upload_open(r);
        answer(r);
    } else {
        http_pass_gate(r, on_gate);
    }
}

void http_close(struct http *h, void (*closed)(void *data), void *data)
{
    struct list *pos;
    h->closed = closed;
    h->closed_data = data;
    h->closing = true;
    h->calling++;
    h->awaited = atomic_fetch_or(&h->accepted, STOPPING);
    while ((pos = list_pop_front(&h->collecting)) != NULL) {
        struct http_collection *c = list_entry(pos, struct http_collection, link);
        metrics_cancel(&c->metrics);
        answer(c->request);
        c->request = NULL;
    }
    uploads_end(h);
    http_leave(h);
}
