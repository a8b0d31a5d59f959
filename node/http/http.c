#include "node/http/http.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/http/files.h"
#include "node/http/http_internal.h"
#include "node/http/origin.h"
#include "node/http/upload.h"
#include "proto/record/codec.h"

static const char text_method[] = "use GET or HEAD\n";
static const char text_parameters[] = "the only parameter is partitions=TOPIC or partitions=*, given once\n";
static const char text_too_large[] = "the request is too large: a schema may have 1 MiB\n";
static const char text_too_many[] = "the request is larger than 4 MiB: send fewer records at a time";
static const char text_unavailable[] = "this node cannot answer now\n";

/* ---- the library's thread --------------------------------------------------------------------------------------- */

/* Browsers must not guess a type, give an answer to another site, or keep it. */
static bool protect(struct MHD_Response *response)
{
    static const char *const headers[][2] = {
        {"Content-Security-Policy", "default-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"},
        {"X-Content-Type-Options", "nosniff"},
        {"Cross-Origin-Resource-Policy", "same-origin"},
        {"Cross-Origin-Opener-Policy", "same-origin"},
        {MHD_HTTP_HEADER_CACHE_CONTROL, "no-store"},
    };
    bool ok = true;
    for (size_t i = 0; ok && i < sizeof headers / sizeof headers[0]; i++) {
        ok = MHD_get_response_header(response, headers[i][0]) != NULL ||
             MHD_add_response_header(response, headers[i][0], headers[i][1]) == MHD_YES;
    }
    return ok;
}

/* Takes over @response. NULL: out of memory, and the connection is closed. */
static enum MHD_Result respond(struct MHD_Connection *connection, unsigned status, struct MHD_Response *response,
                               const char *type)
{
    /* The console has a form of its own. After Basic, the browser would ask, and send the password by itself. */
    const char *scheme = strcmp(type, "application/json") == 0 ? "Bearer realm=\"cairn\"" : "Basic realm=\"cairn\"";
    enum MHD_Result rv = MHD_NO;
    if (response == NULL) {
        return MHD_NO;
    }
    if (protect(response) && MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, type) == MHD_YES &&
        (status != MHD_HTTP_UNAUTHORIZED || MHD_get_response_header(response, MHD_HTTP_HEADER_WWW_AUTHENTICATE) != NULL ||
         MHD_add_response_header(response, MHD_HTTP_HEADER_WWW_AUTHENTICATE, scheme) == MHD_YES) &&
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

static const char *header_of(const struct http_request *r, const char *name)
{
    return MHD_lookup_connection_value(r->connection, MHD_HEADER_KIND, name);
}

static const char *proxy_type(const struct http_request *r)
{
    const char *accept = header_of(r, MHD_HTTP_HEADER_ACCEPT);
    bool plain = proxy_is_v3(r->target) ||
                 (accept != NULL && strstr(accept, "application/json") != NULL && strstr(accept, "vnd.kafka") == NULL);

    return plain ? "application/json" : "application/vnd.kafka.v2+json";
}

/* An error in the form of the REST Proxy. */
static enum MHD_Result refuse_proxy(struct http_request *r, unsigned status, unsigned code, const char *text)
{
    char *json = proxy_error(code, text);
    struct MHD_Response *response =
        json != NULL ? MHD_create_response_from_buffer(strlen(json), json, MHD_RESPMEM_MUST_COPY) : NULL;

    free(json);
    return respond(r->connection, status, response, proxy_type(r));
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

static void warn_if_cut_off(const struct http_request *r, struct MHD_Response *response)
{
    if (response != NULL && r->gate.cut_off) {
        (void)MHD_add_response_header(response, "X-Cairn-Warning",
                                      "This node cannot reach the majority of the cluster, so its data may be outdated");
    }
}

static void prepare_proxy_response(struct http_request *r, struct MHD_Response *response)
{
    if (r->call.status == MHD_HTTP_UNAUTHORIZED) {
        (void)MHD_add_response_header(response, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Basic realm=\"cairn\"");
    } else if (r->call.status == MHD_HTTP_TOO_MANY_REQUESTS) {
        (void)MHD_add_response_header(response, MHD_HTTP_HEADER_RETRY_AFTER, "1");
    } else if (r->call.status == MHD_HTTP_OK) {
        /* A request that crosses the close of an idle connection has an unknown outcome, so let clients close first. */
        MHD_set_connection_option(r->connection, MHD_CONNECTION_OPTION_TIMEOUT, HTTP_PRODUCER_IDLE_S);
    }
    if (r->proxy.warning != NULL) {
        (void)MHD_add_response_header(response, "X-Cairn-Warning", r->proxy.warning);
    }
    if (r->gate.over_quota) {
        (void)MHD_add_response_header(response, MHD_HTTP_HEADER_CONNECTION, "close");
    }
}

static enum MHD_Result respond_call(struct http_request *r)
{
    struct rest_call *call = &r->call;
    struct MHD_Response *response;
    /* The results of records are always sent, because a refusal would hide that they are stored (I4). */
    bool produced = r->about == HTTP_PROXY && r->body_size > 0;
    if (!produced && r->http->body_bytes + call->answer_size > HTTP_BODIES_MAX_BYTES) {
        return respond_text(r->connection, MHD_HTTP_SERVICE_UNAVAILABLE,
                            text_unavailable); /* clients read too slowly */
    }
    r->answer_bytes = call->answer_size;
    r->http->body_bytes += r->answer_bytes;
    response = MHD_create_response_from_buffer(call->answer_size, call->answer, MHD_RESPMEM_MUST_FREE);
    if (response != NULL) {
        call->answer = NULL;
    }
    warn_if_cut_off(r, response);
    if (r->about == HTTP_PROXY) {
        if (response != NULL) {
            prepare_proxy_response(r, response);
        }
        return respond(r->connection, call->status, response, proxy_type(r));
    }
    if (r->about == HTTP_TARGETS && call->status == MHD_HTTP_OK) {
        return respond(r->connection, call->status, response, "application/json");
    }
    return respond(r->connection, call->status, response,
                   r->gate.console             ? "application/json"
                   : r->about == HTTP_REGISTRY ? "application/vnd.schemaregistry.v1+json"
                                               : "text/plain; charset=utf-8");
}

/* Send the request to the hub. False: the node is closing. */
static bool send_to_hub(struct http_request *r)
{
    if (atomic_fetch_add(&r->http->accepted, 1) & STOPPING) {
        return false;
    }
    r->begun = true;
    r->gate.authorization = MHD_lookup_connection_value(r->connection, MHD_HEADER_KIND, MHD_HTTP_HEADER_AUTHORIZATION);
    r->message.run = http_on_hub;
    MHD_suspend_connection(r->connection);
    env_post(r->http->params.env, &r->message);
    return true;
}

static enum MHD_Result begin(struct http_request *r)
{
    return send_to_hub(r) ? MHD_YES : respond_text(r->connection, MHD_HTTP_SERVICE_UNAVAILABLE, text_unavailable);
}

#define WARNINGS_HEADER "X-Search-Warnings"

/* False: out of memory. One large record may exceed the limit, but then nothing else is added. */
static bool take_piece(struct http_request *r)
{
    free(r->piece.warnings);
    r->piece = r->http->body_bytes < HTTP_BODIES_MAX_BYTES
                   ? api_answer(r->api)
                   : api_refusal(ERR_BUSY, "other clients do not take their answers, and a change may have been made");
    if (r->stream != NULL && r->piece.warnings != NULL) { /* the headers have been sent */
        (void)MHD_add_response_footer(r->stream, WARNINGS_HEADER, r->piece.warnings);
    }
    r->piece_sent = 0;
    r->answer_bytes = r->piece.size;
    r->http->body_bytes += r->answer_bytes;
    return r->piece.text != NULL;
}

/* The next step of a search begins only when the client has taken the last one. */
static ssize_t read_api(void *cls, uint64_t position, char *out, size_t room)
{
    struct http_request *r = cls;
    size_t size;

    if (r->piece.text == NULL && (!r->complete || !take_piece(r))) {
        return MHD_CONTENT_READER_END_WITH_ERROR;
    }
    size = MIN(room, r->piece.size - r->piece_sent);
    memcpy(out, r->piece.text + r->piece_sent, size);
    r->piece_sent += size;
    if (size > 0 || !r->piece.more) {
        return size > 0 ? (ssize_t)size : MHD_CONTENT_READER_END_OF_STREAM;
    }
    free(r->piece.text);
    r->piece.text = NULL;
    r->http->body_bytes -= r->answer_bytes;
    r->answer_bytes = 0;
    r->streams = true;
    return send_to_hub(r) ? 0 : MHD_CONTENT_READER_END_WITH_ERROR;
}

static enum MHD_Result respond_api(struct http_request *r)
{
    struct MHD_Response *response;
    char total[24];

    if (r->api == NULL) {
        r->api = api_new(r->call.method, r->target, r->body, r->body_size);
        return r->api != NULL ? begin(r) : MHD_NO;
    }
    if (!take_piece(r)) {
        return MHD_NO;
    }
    response = MHD_create_response_from_callback(r->piece.more ? MHD_SIZE_UNKNOWN : r->piece.size, RELAY_BUFFER_BYTES,
                                                 read_api, r, NULL);
    r->stream = response;
    warn_if_cut_off(r, response);
    if (response != NULL && r->piece.warnings != NULL) {
        (void)MHD_add_response_header(response, WARNINGS_HEADER, r->piece.warnings);
    }
    if (response != NULL && r->piece.total >= 0) {
        snprintf(total, sizeof total, "%" PRId64, r->piece.total);
        (void)MHD_add_response_header(response, "X-Total-Count", total);
    }
    return respond(r->connection, r->piece.status, response, r->piece.type);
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

static bool is_below(const char *target, const char *prefix)
{
    return strncmp(target, prefix, strlen(prefix)) == 0;
}

static enum http_topic topic_of(const char *target)
{
    static const char *const paths[] = {[HTTP_METRICS] = "/metrics",
                                        [HTTP_TARGETS] = "/metrics/targets",
                                        [HTTP_HEALTH] = "/health",
                                        [HTTP_READY] = "/ready"};
    size_t length = strcspn(target, "?");
    for (enum http_topic t = HTTP_METRICS; t <= HTTP_READY; t++) {
        if (strlen(paths[t]) == length && memcmp(target, paths[t], length) == 0) {
            return t;
        }
    }
    if (proxy_serves(target)) {
        return HTTP_PROXY;
    }
    return is_below(target, API_PREFIX) && !is_below(target, API_REGISTRY_PREFIX "/") ? HTTP_API : HTTP_REGISTRY;
}

static enum MHD_Result count_partition_parameter(void *count, enum MHD_ValueKind kind, const char *name,
                                                 const char *value)
{
    *(int *)count += strncasecmp(name, "partition", strlen("partition")) == 0;
    return MHD_YES;
}

/* Scrapers and proxies add parameters of their own, so only a mistaken form of ours is refused. */
static bool metrics_parameters_are_known(struct MHD_Connection *connection)
{
    static const char name_characters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
    const char *topic = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "partitions");
    int n = 0;

    MHD_get_connection_values(connection, MHD_GET_ARGUMENT_KIND, count_partition_parameter, &n);
    if (topic == NULL) {
        return n == 0;
    }
    return n == 1 && (strcmp(topic, "*") == 0 || topic[strspn(topic, name_characters)] == '\0');
}

static bool has_encoding(const struct http_request *r, const char *name)
{
    const char *encoding = header_of(r, MHD_HTTP_HEADER_CONTENT_ENCODING);

    return encoding != NULL && strcasecmp(encoding, name) == 0;
}

static bool is_gzip(const struct http_request *r)
{
    return has_encoding(r, "gzip") || has_encoding(r, "x-gzip");
}

/* A compressed body is never a stream: the bytes that arrive before a pause takes effect could expand to any size. */
static enum MHD_Result receive_for_proxy(struct http_request *r, const char *version)
{
    const char *coding = header_of(r, MHD_HTTP_HEADER_TRANSFER_ENCODING);
    const char *expect = header_of(r, MHD_HTTP_HEADER_EXPECT);

    r->proxy.content_type = header_of(r, MHD_HTTP_HEADER_CONTENT_TYPE);
    r->proxy.host = header_of(r, MHD_HTTP_HEADER_HOST);
    r->uploads = coding != NULL && strcasecmp(coding, "chunked") == 0 && strcmp(version, MHD_HTTP_VERSION_1_1) == 0 &&
                 proxy_is_stream(r->call.method, r->target) && !is_gzip(r);
    if (!r->uploads) {
        return MHD_YES;
    }
    r->expects_continue = expect != NULL && strcasecmp(expect, "100-continue") == 0;
    MHD_set_connection_option(r->connection, MHD_CONNECTION_OPTION_TIMEOUT, UPLOAD_IDLE_TIMEOUT_S);
    return send_to_hub(r) ? MHD_YES : MHD_NO;
}

/* The library calls once more without data after the hub has opened the stream, then with each piece of the body, and
 * last without data. The hub writes the response, so MHD_NO at the end only closes the library's side. */
static enum MHD_Result continue_upload(struct http_request *r, const char *data, size_t *size)
{
    bool ok = r->complete && (*size > 0 ? upload_post(r, data, *size) : !r->streams);

    r->streams = true;
    *size = 0;
    return ok ? MHD_YES : MHD_NO;
}

/* The headers are there. An answer now spares the client from sending the rest. */
static enum MHD_Result receive(struct http_request *r, const char *method, const char *version)
{
    const char *length = MHD_lookup_connection_value(r->connection, MHD_HEADER_KIND, MHD_HTTP_HEADER_CONTENT_LENGTH);
    bool reads = strcmp(method, MHD_HTTP_METHOD_GET) == 0 || strcmp(method, MHD_HTTP_METHOD_HEAD) == 0;
    const char *why;
    r->received = true;
    r->about = topic_of(r->target);
    r->file = reads ? http_file_find(r->http->params.files, r->connection, r->target) : NULL;
    r->gate.console = is_below(r->target, API_PREFIX);
    why = origin_refuses(r->connection, r->http->hosts, method,
                         r->file != NULL   ? ORIGIN_FILE
                         : r->gate.console ? ORIGIN_API
                                           : ORIGIN_OTHER);
    if (why != NULL && r->about == HTTP_PROXY) {
        return refuse_proxy(r, MHD_HTTP_FORBIDDEN, MHD_HTTP_FORBIDDEN * 100 + 1, why);
    }
    if (why != NULL) {
        struct api_answer a = api_refusal(ERR_FORBIDDEN, why);
        r->piece.text = a.text;
        return respond(r->connection, a.status, MHD_create_response_from_buffer(a.size, a.text, MHD_RESPMEM_MUST_COPY),
                       a.type);
    }
    if (r->about != HTTP_REGISTRY && r->about != HTTP_API && r->about != HTTP_PROXY && !reads) {
        return respond_text(r->connection, MHD_HTTP_METHOD_NOT_ALLOWED, text_method);
    }
    if (r->about == HTTP_METRICS && !metrics_parameters_are_known(r->connection)) {
        return respond_text(r->connection, MHD_HTTP_BAD_REQUEST, text_parameters);
    }
    if (length != NULL && strtoull(length, NULL, 10) > REST_BODY_MAX_BYTES) {
        return r->about == HTTP_PROXY
                   ? refuse_proxy(r, MHD_HTTP_CONTENT_TOO_LARGE, MHD_HTTP_CONTENT_TOO_LARGE, text_too_many)
                   : respond_text(r->connection, MHD_HTTP_CONTENT_TOO_LARGE, text_too_large);
    }
    /* These strings live as long as the library. */
    r->call.method = reads                                         ? MHD_HTTP_METHOD_GET
                     : strcmp(method, MHD_HTTP_METHOD_POST) == 0   ? MHD_HTTP_METHOD_POST
                     : strcmp(method, MHD_HTTP_METHOD_PUT) == 0    ? MHD_HTTP_METHOD_PUT
                     : strcmp(method, MHD_HTTP_METHOD_DELETE) == 0 ? MHD_HTTP_METHOD_DELETE
                                                                   : "";
    return r->about == HTTP_PROXY ? receive_for_proxy(r, version) : MHD_YES;
}

/* In the middle of a request, the library cannot answer. The REST Proxy's clients get their error after the body. */
static enum MHD_Result receive_body(struct http_request *r, const char *data, size_t *size)
{
    r->overflows = r->overflows || !reserve(r, *size);
    if (!r->overflows) {
        memcpy(r->body + r->body_size, data, *size);
    }
    r->body_size += *size;
    *size = 0;
    return !r->overflows || (r->about == HTTP_PROXY && r->body_size < HTTP_BODIES_MAX_BYTES) ? MHD_YES : MHD_NO;
}

/* Replace a compressed body by its content, which has the same limits. Errors: ERR_MALFORMED, ERR_UNSUPPORTED_CODEC. */
static int decompress_body(struct http_request *r)
{
    struct codec_scratch scratch;
    const uint8_t *content = NULL;
    size_t size = 0;

    /* Some clients name an encoding that they have not applied, or a character set. */
    if (r->body_size == 0 || r->body[0] == '{' || header_of(r, MHD_HTTP_HEADER_CONTENT_ENCODING) == NULL) {
        return 0;
    }
    if (!is_gzip(r)) {
        bool compressed = has_encoding(r, "br") || has_encoding(r, "deflate") || has_encoding(r, "zstd");
        return compressed ? ERR_UNSUPPORTED_CODEC : 0;
    }
    codec_scratch_init(&scratch, REST_BODY_MAX_BYTES);
    int rv = codec_decompress(&scratch, CODEC_GZIP, (const uint8_t *)r->body, r->body_size, &content, &size);
    if (rv != ERR_MALFORMED) {
        r->body_size = 0;
        r->overflows = rv != 0 || !reserve(r, size);
        if (!r->overflows) {
            memcpy(r->body, content, size);
        }
        r->body_size = rv == ERR_TOO_BIG ? REST_BODY_MAX_BYTES + 1 : size;
    }
    codec_scratch_close(&scratch);
    return rv == ERR_MALFORMED ? rv : 0;
}

static enum MHD_Result refuse_encoding(struct http_request *r, int error)
{
    unsigned status = error == ERR_MALFORMED ? MHD_HTTP_BAD_REQUEST : MHD_HTTP_UNSUPPORTED_MEDIA_TYPE;

    return refuse_proxy(r, status, status,
                        error == ERR_MALFORMED ? "the body is not valid gzip, which its Content-Encoding says"
                                               : "this Content-Encoding is not supported: use gzip, or none");
}

static enum MHD_Result on_request(void *cls, struct MHD_Connection *connection, const char *url, const char *method,
                                  const char *version, const char *upload_data, size_t *upload_data_size,
                                  void **con_cls)
{
    struct http_request *r = *con_cls;
    if (r == NULL || r->target == NULL) {
        return MHD_NO; /* out of memory */
    }
    /* While it stops, the library accepts a response, drops it, and calls again. A response can be built only once. */
    if (r->http->stopped) {
        return MHD_NO;
    }
    if (!r->received) {
        return receive(r, method, version);
    }
    if (r->uploads) {
        return continue_upload(r, upload_data, upload_data_size);
    }
    if (*upload_data_size > 0) {
        return receive_body(r, upload_data, upload_data_size);
    }
    int rv = r->about == HTTP_PROXY && !r->begun && !r->overflows ? decompress_body(r) : 0;
    if (rv != 0) {
        return refuse_encoding(r, rv);
    }
    if (r->overflows) {
        unsigned status = r->body_size > REST_BODY_MAX_BYTES ? MHD_HTTP_CONTENT_TOO_LARGE : MHD_HTTP_TOO_MANY_REQUESTS;
        return refuse_proxy(r, status, status,
                            status == MHD_HTTP_CONTENT_TOO_LARGE ? text_too_many : "requests take too much memory: try again");
    }
    if (r->file != NULL) {
        unsigned status;
        struct MHD_Response *response = http_file_response(r->file, connection, &status);
        return respond(connection, status, response, r->file->type);
    }
    if (!r->begun) {
        return begin(r);
    }
    /* The hub has finished, and the connection was resumed. */
    if (!r->complete && r->about == HTTP_PROXY) {
        return MHD_NO; /* records may be stored, so it must not look refused (I4) */
    }
    if (!r->complete) {
        return respond_text(connection, MHD_HTTP_SERVICE_UNAVAILABLE, text_unavailable);
    }
    if (r->about == HTTP_API && r->call.answer == NULL) {
        return respond_api(r);
    }
    return r->about == HTTP_METRICS && r->call.answer == NULL ? respond_metrics(r) : respond_call(r);
}

static void on_completed(void *cls, struct MHD_Connection *connection, void **con_cls,
                         enum MHD_RequestTerminationCode code)
{
    struct http_request *r = *con_cls;
    if (r != NULL) {
        if (r->uploads) {
            (void)upload_post(r, NULL, 0);
        }
        metrics_text_close(&r->text);
        r->http->body_bytes -= r->body_capacity + r->answer_bytes;
        api_free(r->api);
        free(r->piece.text);
        free(r->piece.warnings);
        free(r->call.answer);
        free(r->body);
        service_identity_release(&r->who);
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
    snprintf(h->hosts, sizeof h->hosts, "localhost,%s,%s", params->address, params->hosts != NULL ? params->hosts : "");
    for (uint32_t i = 0; i < params->n_listeners; i++) {
        size_t at = strlen(h->hosts);
        snprintf(h->hosts + at, sizeof h->hosts - at, ",%s", params->listeners[i].address);
    }
    list_init(&h->collecting);
    list_init(&h->uploads);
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
    h->relays.places = h->params.places;
    h->relays.places_data = h->params.places_data;
    h->relays.login_revoked = upload_login_revoked;
    return env_listener_start(h->params.env, h->listener, relays_accept, &h->relays, errmsg);
}

void http_abandon(struct http *h)
{
    assert(h->daemon == NULL);
    env_listener_close(h->params.env, h->listener);
    free(h);
}

uint32_t http_connections(const struct http *h)
{
    return h->relays.count;
}

const char *http_address(const struct http *h)
{
    return h->address;
}
