/* One connection to a broker of the source. It has one request under way at a time, because the broker would not read
 * a second one earlier. */
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_mirrors.h"
#include "node/mirror/client_internal.h"
#include "proto/base/address.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "proto/kafka/messages/request_header.h"
#include "proto/kafka/messages/response_header.h"

#define LOGIN_STEP_TIMEOUT_MS 10000
#define IDLE_MS 120000 /* below the idle limits of Kafka and of common load balancers */
#define TLS_ALERT_BYTE 0x15
#define FIND_COORDINATOR_ONE_KEY 3 /* the last version that names one key */

/* A request on its way out. */
struct frame_write {
    struct env_write write;
    struct list link;
    size_t size;
    uint8_t bytes[];
};

static void write_free(struct frame_write *w)
{
    list_remove(&w->link);
    explicit_bzero(w->bytes, w->size); /* it may hold a password */
    free(w);
}

void mirror_response_free(struct mirror_response *response)
{
    arena_close(&response->arena);
    buf_release(response->frame);
}

/* ---- the end ----------------------------------------------------------------------------------------------------- */

static bool has_stream(const struct mirror_connection *k)
{
    return k->stream.socket != NULL;
}

static void connection_free(void *data)
{
    struct mirror_connection *k = data;

    if (has_stream(k)) {
        stream_free(&k->stream);
    }
    list_for_each_safe (pos, &k->writes) {
        write_free(list_entry(pos, struct frame_write, link));
    }
    streams_stop(&k->streams);
    streams_close(&k->streams);
    buf_release(k->frame);
    free(k);
}

void client_conn_close(struct mirror_connection *k)
{
    enum mirror_connection_state state = k->state;

    assert(list_empty(&k->queue));
    list_remove(&k->link);
    list_remove(&k->token_wait.link);
    env_timer_stop(k->env, &k->timer);
    k->state = CONNECTION_CLOSED;
    k->client = NULL;
    if (has_stream(k)) {
        stream_close(&k->stream, connection_free, k);
    } else if (state != CONNECTION_CONNECTING) {
        connection_free(k);
    }
}

void client_conn_abandon(struct mirror_connection *k)
{
    list_remove(&k->link);
    list_remove(&k->token_wait.link);
    env_timer_stop(k->env, &k->timer);
    connection_free(k);
}

void client_conn_fail(struct mirror_connection *k, int error, const char *format, ...)
{
    char why[ERRMSG_SIZE];
    va_list args;

    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    if (error == ERR_TIMEOUT && k->state == CONNECTION_VERSIONS) {
        size_t length = strlen(why);
        snprintf(why + length, sizeof why - length, "; is this a Kafka listener? Cairn's native port is not");
    }
    list_remove(&k->link); /* so that no request is routed here again */
    if (!k->was_ready || error == ERR_TIMEOUT) {
        client_note_outcome(k->client, k->address, false);
    }
    if (k->served != NULL) {
        client_finish(k->served, error, k->address, why);
    }
    while (!list_empty(&k->queue)) {
        client_not_sent(list_entry(k->queue.next, struct mirror_request, link), error, why);
    }
    client_conn_close(k);
}

/* ---- sending ----------------------------------------------------------------------------------------------------- */

int16_t client_conn_version(const struct mirror_connection *k, int16_t api, int16_t min, int16_t max)
{
    const struct kafka_api *ours = kafka_api_find(api);
    int newest = MIN(MIN(max, ours->version_max), k->versions[api].max);

    return (int16_t)(newest >= MAX(MAX(min, ours->version_min), k->versions[api].min) ? newest : -1);
}

/* A failure shows in the next read. */
static void on_written(struct env_write *write, int status)
{
    write_free(container_of(write, struct frame_write, write));
}

int client_conn_exchange(struct mirror_connection *k, int16_t api, int16_t version, const void *body)
{
    const struct kafka_api *a = kafka_api_find(api);
    int16_t header_version = kafka_api_request_header(a, version);
    struct kafka_request_header header = {.request_api_key = api,
                                          .request_api_version = version,
                                          .correlation_id = k->correlation_id % INT32_MAX + 1,
                                          .client_id = kafka_string(MIRROR_CLIENT_ID)};
    size_t size = kafka_request_header_size(header_version, &header) + kafka_size(a->request, version, body);
    struct frame_write *w = calloc(1, sizeof *w + KAFKA_FRAME_PREFIX_SIZE + size);
    struct writer writer;
    int rv;

    if (w == NULL) {
        return ERR_NOMEM;
    }
    w->size = KAFKA_FRAME_PREFIX_SIZE + size;
    w->write.done = on_written;
    list_push_back(&k->writes, &w->link);
    writer_init(&writer, w->bytes, w->size);
    writer_i32_be(&writer, (int32_t)size);
    rv = kafka_request_header_encode(&writer, header_version, &header);
    if (rv == 0) {
        rv = kafka_encode(a->request, &writer, version, body);
    }
    if (rv != 0) {
        write_free(w);
        return rv;
    }
    k->api = a;
    k->version = version;
    k->correlation_id = header.correlation_id;
    /* A caller's request has its own timer. This one limits the wait if that request is cancelled, because later ones
     * queue behind it, and a broker that has lost power never closes the connection. */
    env_timer_start(k->env, &k->timer,
                    k->state == CONNECTION_READY ? MIRROR_REQUEST_TIMEOUT_MS : LOGIN_STEP_TIMEOUT_MS);
    stream_write(&k->stream, &w->write, &(struct iovec){w->bytes, w->size}, 1);
    return 0;
}

static int find_coordinator(struct mirror_connection *k, const char *group)
{
    int16_t version = client_conn_version(k, KAFKA_API_FIND_COORDINATOR, 0, FIND_COORDINATOR_ONE_KEY);
    struct kafka_find_coordinator_request m;

    kafka_find_coordinator_request_init(&m);
    m.key = kafka_string(group);
    return version < 0 ? ERR_VERSION : client_conn_exchange(k, KAFKA_API_FIND_COORDINATOR, version, &m);
}

static int send_request(struct mirror_connection *k, struct mirror_request *r)
{
    if (r->finds_coordinator) {
        return find_coordinator(k, r->group);
    }
    r->connection = k->serial;
    r->version = client_conn_version(k, r->api, r->version_min, r->version_max != 0 ? r->version_max : INT16_MAX);
    if (r->version < 0) {
        return ERR_VERSION;
    }
    if (r->prepare != NULL) {
        r->prepare(r);
    }
    return client_conn_exchange(k, r->api, r->version, r->body);
}

void client_conn_serve(struct mirror_connection *k)
{
    while (k->state == CONNECTION_READY && k->api == NULL && !list_empty(&k->queue)) {
        struct mirror_request *r = list_entry(k->queue.next, struct mirror_request, link);
        char why[ERRMSG_SIZE];
        int rv;

        if (k->client->settings.token != NULL) {
            mirror_token_renew_if_due(k->client->settings.token);
        }
        if (k->login_again_ms != 0 && env_now_ms(k->env) >= k->login_again_ms) {
            client_login_again(k);
            return;
        }
        rv = send_request(k, r);
        if (rv == 0) {
            k->served = r;
            return;
        }
        snprintf(why, sizeof why, "%s cannot be sent: %s", kafka_api_find(r->api)->name,
                 rv == ERR_VERSION ? "the broker supports no suitable version of it" : err_text(rv));
        client_finish(r, rv, k->address, why);
    }
}

/* ---- receiving --------------------------------------------------------------------------------------------------- */

static int decode(const struct mirror_connection *k, struct mirror_response *out)
{
    struct kafka_response_header header;
    struct cursor c;
    int rv;

    cursor_init(&c, out->frame->data, k->frame_size);
    rv = kafka_response_header_decode(&c, kafka_api_response_header(k->api, k->version), &out->arena, &header);
    if (rv == 0 && header.correlation_id != k->correlation_id) {
        rv = ERR_MALFORMED;
    }
    if (rv == 0) {
        rv = arena_alloc(&out->arena, 1, k->api->response->body->size, &out->body);
    }
    return rv != 0 ? rv : kafka_decode(k->api->response, &c, k->version, &out->arena, out->body);
}

static void frame_complete(struct mirror_connection *k)
{
    struct mirror_response response = {.frame = k->frame};
    int rv;

    k->frame = NULL;
    k->received = 0;
    arena_init(&response.arena, MIRROR_RESPONSE_MAX_BYTES);
    rv = decode(k, &response);
    if (rv != 0) {
        mirror_response_free(&response);
        client_conn_fail(k, rv, "the response to %s cannot be read: %s", k->api->name, err_text(rv));
        return;
    }
    k->api = NULL;
    env_timer_start(k->env, &k->timer, IDLE_MS);
    if (k->state != CONNECTION_READY) {
        client_login_answered(k, response.body);
        mirror_response_free(&response);
    } else if (k->served != NULL) {
        client_answered(k->served, &response);
    } else {
        mirror_response_free(&response);
    }
    client_conn_serve(k);
}

static void prefix_complete(struct mirror_connection *k)
{
    struct cursor c;

    cursor_init(&c, k->prefix, sizeof k->prefix);
    k->frame_size = cursor_u32_be(&c);
    k->received = 0;
    if (k->api != NULL && k->frame_size >= sizeof k->correlation_id && k->frame_size <= MIRROR_RESPONSE_MAX_BYTES) {
        k->frame = buf_new(k->client->pool, k->frame_size);
        if (k->frame == NULL) {
            client_conn_fail(k, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        }
    } else if (k->state == CONNECTION_VERSIONS && k->prefix[0] == TLS_ALERT_BYTE) {
        client_conn_fail(k, ERR_TLS, "the broker expects TLS: use security.protocol SSL or SASL_SSL");
    } else if (k->state == CONNECTION_VERSIONS || k->api == NULL) {
        client_conn_fail(k, ERR_MALFORMED, "this port does not speak Kafka's protocol");
    } else {
        client_conn_fail(k, ERR_TOO_BIG, "the response to %s has %u bytes; the limit is %u", k->api->name,
                         (unsigned)k->frame_size, MIRROR_RESPONSE_MAX_BYTES);
    }
}

static void on_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct mirror_connection *k = data;

    *base = (k->frame != NULL ? k->frame->data : k->prefix) + k->received;
    *len = (k->frame != NULL ? k->frame_size : sizeof k->prefix) - k->received;
}

/* Kafka closes the connection without a word when the security protocol is wrong. The step tells which part is. */
static const char *closed_hint(const struct mirror_connection *k)
{
    const struct mirror_settings *settings = &k->client->settings;

    if (k->state == CONNECTION_VERSIONS) {
        return settings->tls ? ": it may not use TLS on this port, or may require a client certificate"
                             : ": it may require TLS, or this is not a Kafka port";
    }
    return k->state == CONNECTION_IDENTIFY && settings->sasl == MIRROR_SASL_NONE ? ": it may require SASL" : "";
}

static void on_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct mirror_connection *k = data;

    if (n == -ERR_TLS) {
        client_conn_fail(k, ERR_TLS, "%s", k->stream.why);
    } else if (n <= 0) {
        client_conn_fail(k, ERR_CLOSED, "the broker closed the connection%s", closed_hint(k));
    } else {
        k->received += (uint32_t)n;
        if (k->frame != NULL && k->received == k->frame_size) {
            frame_complete(k);
        } else if (k->frame == NULL && k->received == sizeof k->prefix) {
            prefix_complete(k);
        }
    }
}

/* ---- connecting -------------------------------------------------------------------------------------------------- */

static void connect_failed(struct mirror_connection *k, int error)
{
    const char *why = err_text(error);

    if (error == ERR_NOT_FOUND) {
        why = "the host name cannot be resolved";
    } else if (error == ERR_REFUSED) {
        why = "connection refused";
    }
    k->state = CONNECTION_BACKOFF;
    client_conn_fail(k, error == ERR_BUSY ? ERR_REFUSED : error, "cannot connect: %s", why); /* not about a token */
}

static void on_connect(struct env *env, void *data, int status, struct env_conn *socket)
{
    static const struct stream_ops ops = {.io = {on_alloc, on_read}};
    struct mirror_connection *k = data;
    char host[ENV_ADDRESS_MAX] = "";
    char port[8];

    if (k->state == CONNECTION_CLOSED) {
        if (status == 0) {
            env_conn_close(env, socket, NULL, NULL);
        }
        connection_free(k);
        return;
    }
    if (status != 0) {
        connect_failed(k, status);
        return;
    }
    (void)address_split(k->address, host, sizeof host, port, sizeof port);
    stream_connect_to(&k->stream, &k->streams, socket, k->client->tls, host, &ops, k);
    client_login_begin(k);
}

static void on_timer(struct timer *timer)
{
    struct mirror_connection *k = container_of(timer, struct mirror_connection, timer);
    int rv;

    if (k->state == CONNECTION_BACKOFF) {
        k->state = CONNECTION_CONNECTING;
        rv = env_connect(k->env, k->address, on_connect, k);
        if (rv != 0) {
            connect_failed(k, rv);
        }
    } else if (k->api != NULL) {
        client_conn_fail(k, ERR_TIMEOUT, "no response to %s in time", k->api->name);
    } else if (k->state == CONNECTION_TOKEN) {
        client_conn_fail(k, ERR_BUSY, TOKEN_LATE);
    } else {
        client_conn_close(k);
    }
}

struct mirror_connection *client_conn_new(struct mirror_client *c, const char *address, uint32_t lane,
                                          uint64_t delay_ms)
{
    struct mirror_connection *k = calloc(1, sizeof *k);

    if (k == NULL) {
        return NULL;
    }
    k->client = c;
    k->env = c->env;
    k->lane = lane;
    k->serial = ++c->connections_made;
    snprintf(k->address, sizeof k->address, "%s", address);
    list_init(&k->queue);
    list_init(&k->writes);
    list_init(&k->token_wait.link);
    streams_init(&k->streams, c->env, c->pool, 1); /* the rate limits only accepted connections */
    list_push_back(&c->connections, &k->link);
    timer_init(&k->timer, on_timer);
    env_timer_start(c->env, &k->timer, delay_ms);
    return k;
}
