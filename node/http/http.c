#include "node/http/http.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <microhttpd.h>

#include "node/http/files.h"
#include "node/http/gate.h"
#include "node/http/metrics.h"
#include "node/http/relay.h"
#include "node/registry/rest.h"
#include "node/service/service_drain.h"
#include "node/service/service_view.h"

#define STOPPING (1u << 31) /* a bit of http.accepted */

#define READY_TIMEOUT_MS 2000u

struct http {
    struct http_params params;
    struct service *service; /* set before the daemon starts */
    struct env_listener *listener;
    struct relays relays;
    struct MHD_Daemon *daemon;
    char address[ENV_ADDRESS_MAX];
    /* Number of requests given to the hub since the start, and the STOPPING bit. Once that is set, no more requests are
     * given to the hub, so it knows how many it has to answer. Used by both threads. */
    _Atomic uint32_t accepted;
    uint64_t body_bytes; /* of all requests and answers; used by the library's thread only */
    /* used by the hub only */
    uint32_t answered;
    uint32_t awaited; /* value of @answered when all requests are answered; set only while closing */
    bool closing;
    struct list collecting; /* struct http_collection */
    void (*closed)(void *data);
    void *closed_data;
};

enum http_topic { HTTP_REGISTRY, HTTP_METRICS, HTTP_HEALTH, HTTP_READY };

/* One request. The library's thread allocates and frees it. The hub owns it from the message until
 * MHD_resume_connection(). */
struct http_request {
    struct env_message message;
    struct http *http;
    struct MHD_Connection *connection;
    uint64_t relay;
    char peer[SERVICE_PEER_SIZE];
    char *target; /* as the client has sent it */
    char *body;
    size_t body_size;
    size_t body_capacity;
    size_t answer_bytes; /* that are counted in http.body_bytes */
    bool received; /* the library has told of this request */
    bool begun;    /* the hub has it, or had it */
    /* the answer */
    const struct http_file *file; /* NULL: the hub answers */
    enum http_topic about;
    struct metrics_text text;
    bool complete; /* false: there is no answer */
    struct service_context ctx;
    struct service_identity who;
    struct http_gate gate;
    struct rest_call call; /* to the schema registry; the answers of HTTP_HEALTH and HTTP_READY stand there, too */
};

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

static const char text_method[] = "use GET or HEAD\n";
static const char text_too_large[] = "the request is too large: a schema may have 1 MiB\n";
static const char text_unavailable[] = "this node cannot answer now\n";

/* ---- hub -------------------------------------------------------------------------------------------------------- */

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
    if (!h->closing || h->answered < h->awaited) {
        return;
    }
    env_listener_close(h->params.env, h->listener);
    MHD_stop_daemon(h->daemon); /* waits for the library's thread, which never waits for the hub */
    relays_close(&h->relays, on_relays_closed);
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
    r->call.target = r->target;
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

static void on_checked(struct service_drain *d)
{
    struct http_check *check = container_of(d, struct http_check, drain);
    struct http_request *r = check->request;
    char text[ERRMSG_SIZE];
    bool ready = d->error == 0 && d->behind == 0;

    if (ready) {
        snprintf(text, sizeof text, "ready\n");
    } else if (d->error != 0) {
        snprintf(text, sizeof text, "not ready: the metadata group has no leader that this node can reach\n");
    } else {
        snprintf(text, sizeof text, "not ready: %u of %u replicas still lack records\n", d->behind, d->replicas);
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

/* Copy what the connection knows of its client, because the request may outlive it. False: it has ended. */
static bool identify(struct http_request *r)
{
    const struct service_context *ctx = relay_context(&r->http->relays, r->relay);
    if (ctx == NULL) {
        return false;
    }
    r->who = *ctx->who;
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

static void serve(struct http_request *r)
{
    struct http *h = r->http;
    struct http_collection *c;
    if (!h->closing && r->about != HTTP_METRICS) {
        switch (r->about) {
        case HTTP_HEALTH: /* the hub's loop runs */
            answer_text(r, MHD_HTTP_OK, strdup("ok\n"));
            return;
        case HTTP_READY:
            check_ready(r);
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
    c->metrics.done = on_collected;
    find_partitions_of(r->target, &c->metrics);
    metrics_collect(&c->metrics);
}

static void on_gate(struct http_gate *gate, unsigned status, const char *text)
{
    struct http_request *r = container_of(gate, struct http_request, gate);
    char line[2 * ERRMSG_SIZE];

    if (status == 0) {
        serve(r);
        return;
    }
    if (r->about == HTTP_REGISTRY) { /* none of the texts that it gets here needs an escape */
        snprintf(line, sizeof line, "{\"error_code\":%u01,\"message\":\"%s\"}", status, text);
    } else {
        snprintf(line, sizeof line, "%s\n", text);
    }
    answer_text(r, status, strdup(line));
}

static void on_message(struct env_message *message)
{
    struct http_request *r = container_of(message, struct http_request, message);

    if (!identify(r)) {
        answer_text(r, 0, NULL);
        return;
    }
    r->ctx.call = r->about == HTTP_REGISTRY  ? &service_call_registry
                  : r->about == HTTP_METRICS ? &service_call_metrics
                                             : &service_call_health;
    if (r->http->closing) {
        serve(r);
        return;
    }
    r->gate.service = r->http->service;
    r->gate.ctx = &r->ctx;
    r->gate.who = &r->who;
    r->gate.done = on_gate;
    http_gate_pass(&r->gate);
}

void http_close(struct http *h, void (*closed)(void *data), void *data)
{
    struct list *pos;
    h->closed = closed;
    h->closed_data = data;
    h->closing = true;
    h->awaited = atomic_fetch_or(&h->accepted, STOPPING);
    while ((pos = list_pop_front(&h->collecting)) != NULL) {
        struct http_collection *c = list_entry(pos, struct http_collection, link);
        metrics_cancel(&c->metrics);
        answer(c->request);
        c->request = NULL;
    }
    close_if_answered(h);
}

/* ---- the library's thread --------------------------------------------------------------------------------------- */

/* Takes over @response. NULL: out of memory, and the connection is closed. */
static enum MHD_Result respond(struct MHD_Connection *connection, unsigned status, struct MHD_Response *response,
                               const char *type)
{
    enum MHD_Result rv = MHD_NO;
    if (response == NULL) {
        return MHD_NO;
    }
    if (MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, type) == MHD_YES &&
        (status != MHD_HTTP_UNAUTHORIZED ||
         MHD_add_response_header(response, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Basic realm=\"cairn\"") == MHD_YES) &&
        (status != MHD_HTTP_METHOD_NOT_ALLOWED ||
         MHD_add_response_header(response, MHD_HTTP_HEADER_ALLOW, "GET, HEAD") == MHD_YES)) {
        rv = MHD_queue_response(connection, status, response);
    }
    MHD_destroy_response(response);
    return rv;
}

static enum MHD_Result respond_text(struct MHD_Connection *connection, unsigned status, const char *text)
{
    struct MHD_Response *response =
        MHD_create_response_from_buffer(strlen(text), (void *)(uintptr_t)text, MHD_RESPMEM_PERSISTENT);
    return respond(connection, status, response, "text/plain; charset=utf-8");
}

static enum MHD_Result respond_metrics(struct http_request *r)
{
    struct metrics_text *t = &r->text;
    struct MHD_Response *response = MHD_create_response_from_buffer(t->size, t->data, MHD_RESPMEM_MUST_FREE);
    if (response != NULL) {
        t->data = NULL; /* now owned by the response */
    }
    return respond(r->connection, MHD_HTTP_OK, response, "text/plain; version=0.0.4; charset=utf-8");
}

static enum MHD_Result respond_call(struct http_request *r)
{
    struct rest_call *call = &r->call;
    struct MHD_Response *response;
    if (r->http->body_bytes + call->answer_size > HTTP_BODIES_MAX_BYTES) {
        return respond_text(r->connection, MHD_HTTP_SERVICE_UNAVAILABLE,
                            text_unavailable); /* clients read too slowly */
    }
    r->answer_bytes = call->answer_size;
    r->http->body_bytes += r->answer_bytes;
    response = MHD_create_response_from_buffer(call->answer_size, call->answer, MHD_RESPMEM_MUST_FREE);
    if (response != NULL) {
        call->answer = NULL;
    }
    return respond(r->connection, call->status, response,
                   r->about == HTTP_REGISTRY ? "application/vnd.schemaregistry.v1+json" : "text/plain; charset=utf-8");
}

/* Send the request to the hub. */
static enum MHD_Result begin(struct http *h, struct http_request *r)
{
    if (atomic_fetch_add(&h->accepted, 1) & STOPPING) {
        return respond_text(r->connection, MHD_HTTP_SERVICE_UNAVAILABLE, text_unavailable);
    }
    r->begun = true;
    r->gate.authorization = MHD_lookup_connection_value(r->connection, MHD_HEADER_KIND, MHD_HTTP_HEADER_AUTHORIZATION);
    r->message.run = on_message;
    MHD_suspend_connection(r->connection);
    env_post(h->params.env, &r->message);
    return MHD_YES;
}

/* The library unescapes the path, and then a '/' inside a subject's name looks like any other. So keep the original. */
static void *on_target(void *cls, const char *target, struct MHD_Connection *connection)
{
    struct http_request *r = calloc(1, sizeof *r);
    if (r != NULL) {
        r->http = cls;
        r->connection = connection;
        r->relay = relay_id(connection);
        r->target = strdup(target);
    }
    return r;
}

/* Whether there is room for @size more bytes of the body. */
static bool reserve(struct http_request *r, size_t size)
{
    size_t capacity = r->body_capacity == 0 ? 4096 : r->body_capacity;
    char *body;
    while (capacity - r->body_size < size) {
        capacity *= 2;
    }
    if (capacity == r->body_capacity) {
        return true;
    }
    if (r->body_size + size > REST_BODY_MAX_BYTES ||
        r->http->body_bytes + capacity - r->body_capacity > HTTP_BODIES_MAX_BYTES) {
        return false;
    }
    body = realloc(r->body, capacity);
    if (body == NULL) {
        return false;
    }
    r->http->body_bytes += capacity - r->body_capacity;
    r->body = body;
    r->body_capacity = capacity;
    return true;
}

static enum http_topic topic_of(const char *target)
{
    static const char *const paths[] = {[HTTP_METRICS] = "/metrics", [HTTP_HEALTH] = "/health", [HTTP_READY] = "/ready"};
    size_t length = strcspn(target, "?");
    for (enum http_topic t = HTTP_METRICS; t <= HTTP_READY; t++) {
        if (strlen(paths[t]) == length && memcmp(target, paths[t], length) == 0) {
            return t;
        }
    }
    return HTTP_REGISTRY;
}

/* The headers are there. An answer now spares the client from sending the rest. */
static enum MHD_Result receive(struct http_request *r, const char *method)
{
    const char *length = MHD_lookup_connection_value(r->connection, MHD_HEADER_KIND, MHD_HTTP_HEADER_CONTENT_LENGTH);
    bool reads = strcmp(method, MHD_HTTP_METHOD_GET) == 0 || strcmp(method, MHD_HTTP_METHOD_HEAD) == 0;
    r->received = true;
    r->about = topic_of(r->target);
    r->file = reads ? http_file_find(r->http->params.files, r->connection, r->target) : NULL;
    if (r->about != HTTP_REGISTRY && !reads) {
        return respond_text(r->connection, MHD_HTTP_METHOD_NOT_ALLOWED, text_method);
    }
    if (length != NULL && strtoull(length, NULL, 10) > REST_BODY_MAX_BYTES) {
        return respond_text(r->connection, MHD_HTTP_CONTENT_TOO_LARGE, text_too_large);
    }
    /* These strings live as long as the library. */
    r->call.method = reads                                         ? MHD_HTTP_METHOD_GET
                     : strcmp(method, MHD_HTTP_METHOD_POST) == 0   ? MHD_HTTP_METHOD_POST
                     : strcmp(method, MHD_HTTP_METHOD_PUT) == 0    ? MHD_HTTP_METHOD_PUT
                     : strcmp(method, MHD_HTTP_METHOD_DELETE) == 0 ? MHD_HTTP_METHOD_DELETE
                                                                   : "";
    return MHD_YES;
}

static enum MHD_Result on_request(void *cls, struct MHD_Connection *connection, const char *url, const char *method,
                                  const char *version, const char *upload_data, size_t *upload_data_size,
                                  void **con_cls)
{
    struct http_request *r = *con_cls;
    if (r == NULL || r->target == NULL) {
        return MHD_NO; /* out of memory */
    }
    if (!r->received) {
        return receive(r, method);
    }
    if (*upload_data_size > 0) {
        if (!reserve(r, *upload_data_size)) {
            return MHD_NO; /* in the middle of a request, the library cannot answer */
        }
        memcpy(r->body + r->body_size, upload_data, *upload_data_size);
        r->body_size += *upload_data_size;
        *upload_data_size = 0;
        return MHD_YES;
    }
    if (r->file != NULL) {
        unsigned status;
        struct MHD_Response *response = http_file_response(r->file, connection, &status);
        return respond(connection, status, response, r->file->type);
    }
    if (!r->begun) {
        return begin(cls, r);
    }
    /* The hub has finished, and the connection was resumed. */
    if (!r->complete) {
        return respond_text(connection, MHD_HTTP_SERVICE_UNAVAILABLE, text_unavailable);
    }
    return r->about == HTTP_METRICS && r->call.answer == NULL ? respond_metrics(r) : respond_call(r);
}

static void on_completed(void *cls, struct MHD_Connection *connection, void **con_cls,
                         enum MHD_RequestTerminationCode code)
{
    struct http_request *r = *con_cls;
    if (r != NULL) {
        metrics_text_close(&r->text);
        r->http->body_bytes -= r->body_capacity + r->answer_bytes;
        free(r->call.answer);
        free(r->body);
        free(r->target);
        free(r);
        *con_cls = NULL;
    }
}

/* ---- opening ---------------------------------------------------------------------------------------------------- */

int http_open(const struct http_params *params, struct http **out, char *errmsg)
{
    struct http *h = calloc(1, sizeof *h);
    char why[ERRMSG_SIZE] = ": out of memory";
    int rv = h == NULL ? ERR_NOMEM : env_bind(params->env, params->address, &h->listener, why);
    if (rv != 0) {
        const char *reason = strstr(why, ": ");
        snprintf(errmsg, ERRMSG_SIZE, "http.listen = %.100s%s", params->address, reason != NULL ? reason : "");
        free(h);
        return rv;
    }
    h->params = *params;
    h->params.address = NULL;
    list_init(&h->collecting);
    snprintf(h->address, sizeof h->address, "%s", env_listener_address(params->env, h->listener));
    *out = h;
    return 0;
}

/* Write the library's messages to the log, one line each. */
static void on_library_log(void *cls, const char *format, va_list args) __attribute__((format(printf, 2, 0)));
static void on_library_log(void *cls, const char *format, va_list args)
{
    struct http *h = cls;
    char text[ERRMSG_SIZE];
    char quoted[2 * ERRMSG_SIZE];
    vsnprintf(text, sizeof text, format, args);
    text[strcspn(text, "\r\n")] = '\0';
    log_event(h->params.env->logger, LOG_DEBUG, "http", "text=%s", log_quote(quoted, sizeof quoted, text));
}

int http_serve(struct http *h, struct service *service)
{
    const unsigned flags = MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME |
                           MHD_USE_ERROR_LOG | MHD_USE_NO_LISTEN_SOCKET;
    char errmsg[ERRMSG_SIZE];
    h->service = service;
    /* The relays limit the connections. The library may still have some whose relay has ended. */
    h->daemon = MHD_start_daemon(flags, 0, NULL, NULL, on_request, h, MHD_OPTION_EXTERNAL_LOGGER, on_library_log, h,
                                 MHD_OPTION_URI_LOG_CALLBACK, on_target, h, MHD_OPTION_NOTIFY_COMPLETED, on_completed,
                                 h, MHD_OPTION_CONNECTION_LIMIT, 2 * HTTP_CONNECTIONS_MAX,
                                 MHD_OPTION_CONNECTION_TIMEOUT, HTTP_IDLE_TIMEOUT_S, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
                                 (size_t)HTTP_CONNECTION_MEMORY_BYTES, MHD_OPTION_END);
    if (h->daemon == NULL) {
        return ERR_NOMEM;
    }
    relays_init(&h->relays, h->params.env, service, h->daemon);
    return env_listener_start(h->params.env, h->listener, relays_accept, &h->relays, errmsg);
}

void http_abandon(struct http *h)
{
    assert(h->daemon == NULL);
    env_listener_close(h->params.env, h->listener);
    free(h);
}

const char *http_address(const struct http *h)
{
    return h->address;
}
