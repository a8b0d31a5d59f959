/* The scripted source's brokers: connections, framing, versions and logins. A malformed request fails the test. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/sasl_authenticate.h"
#include "proto/kafka/messages/sasl_handshake.h"
#include "tests/sim/source/source_internal.h"

#define REQUEST_MAX_BYTES (4u << 20)

struct connection {
    struct list link;
    struct source_broker *broker;
    struct env *env;
    struct env_conn *socket;
    uint8_t prefix[KAFKA_FRAME_PREFIX_SIZE];
    uint8_t *frame;
    uint32_t size;
    uint32_t received;
    uint64_t session_ends_ms; /* of its login; 0: it has none */

    struct arena arena; /* of the request under way */
    struct kafka_header header;
    struct source_call call;
    struct source_session session;
    struct timer timer; /* active while a fetch waits */
    uint64_t deadline_ms;
    struct list writes;
};

struct response_write {
    struct env_write write;
    struct list link;
    uint8_t bytes[];
};

static void connection_free(void *data)
{
    struct connection *c = data;

    list_for_each_safe (pos, &c->writes) {
        free(list_entry(pos, struct response_write, link));
    }
    list_remove(&c->link);
    env_timer_stop(c->env, &c->timer);
    arena_close(&c->arena);
    free(c->session.parts);
    free(c);
}

static void hang_up(struct connection *c)
{
    env_timer_stop(c->env, &c->timer);
    env_conn_close(c->env, c->socket, connection_free, c);
}

static void written(struct env_write *write, int status)
{
    struct response_write *w = container_of(write, struct response_write, write);

    list_remove(&w->link);
    free(w);
}

static void respond(struct connection *c)
{
    const struct kafka_message *message = c->header.api->response;
    int16_t version = c->header.version;
    size_t size = kafka_response_header_bytes(&c->header, version) + kafka_size(message, version, c->call.response);
    struct response_write *w = malloc(sizeof *w + KAFKA_FRAME_PREFIX_SIZE + size);
    struct writer writer;
    int rv;

    assert(w != NULL);
    w->write.done = written;
    list_push_back(&c->writes, &w->link);
    writer_init(&writer, w->bytes, KAFKA_FRAME_PREFIX_SIZE + size);
    writer_i32_be(&writer, (int32_t)size);
    kafka_response_header_write(&writer, &c->header, version);
    rv = kafka_encode(message, &writer, version, c->call.response);
    assert(rv == 0);
    env_conn_write(c->env, c->socket, &w->write, (&(struct iovec){w->bytes, writer.position}), 1);
    arena_reset(&c->arena);
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static void try_fetch(struct timer *timer)
{
    struct connection *c = container_of(timer, struct connection, timer);
    uint64_t now_ms = env_now_ms(c->env);

    if (source_fetch_answer(c->broker->source, &c->session, &c->call, now_ms < c->deadline_ms)) {
        respond(c);
    } else {
        env_timer_start(c->env, timer, c->deadline_ms - now_ms);
    }
}

void source_changed(struct source *s)
{
    for (size_t i = 0; i < SOURCE_BROKERS; i++) {
        list_for_each (pos, &s->brokers[i].connections) {
            struct connection *c = list_entry(pos, struct connection, link);
            if (timer_active(&c->timer)) {
                env_timer_start(c->env, &c->timer, 0);
            }
        }
    }
}

static void list_versions(const struct source *s, struct source_call *call)
{
    struct kafka_api_versions_response *out = call->response;

    out->api_keys = source_alloc(call->arena, kafka_apis_count, sizeof *out->api_keys);
    for (size_t i = 0; i < kafka_apis_count; i++) {
        const struct kafka_api *api = &kafka_apis[i];
        int16_t newest = api->version_max;
        if (api->key == KAFKA_API_FETCH && s->fetch_version_max != 0) {
            newest = s->fetch_version_max;
        } else if (api->key == s->older_api && s->older_api != 0) {
            newest = s->older_version_max;
        }
        out->api_keys[out->api_keys_count++] =
            (struct kafka_api_versions_response_api){api->key, api->version_min, newest};
    }
}

static void authenticate(struct connection *c)
{
    const struct kafka_sasl_authenticate_request *in = c->call.request;
    struct kafka_sasl_authenticate_response *out = c->call.response;
    struct source *s = c->broker->source;
    char expected[128];
    int size = snprintf(expected, sizeof expected, "%cmirror%c%s", 0, 0, s->password != NULL ? s->password : "");

    if (in->auth_bytes.length != size || memcmp(in->auth_bytes.data, expected, (size_t)size) != 0) {
        out->error_code = KAFKA_ERROR_SASL_AUTHENTICATION_FAILED;
        out->error_message = kafka_string("wrong password");
        return;
    }
    s->counts.logins++;
    out->session_lifetime_ms = s->session_lifetime_ms;
    c->session_ends_ms =
        s->session_lifetime_ms != 0 ? env_now_ms(c->env) + (uint64_t)s->session_lifetime_ms : UINT64_MAX;
}

static void serve(struct connection *c)
{
    struct source *s = c->broker->source;
    struct source_call *call = &c->call;

    if (call->api == KAFKA_API_API_VERSIONS) {
        list_versions(s, call);
    } else if (call->api == KAFKA_API_SASL_AUTHENTICATE) {
        authenticate(c);
    } else if (s->password != NULL && call->api != KAFKA_API_SASL_HANDSHAKE &&
               env_now_ms(c->env) >= c->session_ends_ms) {
        hang_up(c);
        return;
    } else if (s->serve != NULL && s->serve(s->serve_data, call)) {
        /* the test has answered */
    } else if (call->api != KAFKA_API_FETCH) {
        source_answer(s, call);
    } else {
        struct kafka_fetch_response *out = call->response;
        out->error_code = source_fetch_begin(s, &c->session, call);
        if (out->error_code == 0) {
            c->deadline_ms =
                env_now_ms(c->env) + (uint64_t)((const struct kafka_fetch_request *)call->request)->max_wait_ms;
            try_fetch(&c->timer);
            return;
        }
    }
    respond(c);
}

static void decode(struct connection *c)
{
    const struct kafka_api *api;
    struct cursor cursor;
    void *request;
    int rv;

    cursor_init(&cursor, c->frame, c->size);
    rv = kafka_header_parse(&cursor, &c->header);
    assert(rv == 0);
    api = c->header.api;
    request = source_alloc(&c->arena, 1, api->request->body->size);
    rv = kafka_decode(api->request, &cursor, c->header.version, &c->arena, request);
    assert(rv == 0 && cursor_left(&cursor) == 0);
    c->call = (struct source_call){.broker = c->broker->id,
                                   .api = api->key,
                                   .version = c->header.version,
                                   .request = request,
                                   .response = source_alloc(&c->arena, 1, api->response->body->size),
                                   .arena = &c->arena};
    kafka_struct_init(api->response->body, c->call.response);
}

/* ---- sockets ----------------------------------------------------------------------------------------------------- */

static void on_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct connection *c = data;

    *base = (c->frame != NULL ? c->frame : c->prefix) + c->received;
    *len = (c->frame != NULL ? c->size : sizeof c->prefix) - c->received;
}

static void on_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct connection *c = data;

    if (n <= 0) {
        hang_up(c);
        return;
    }
    assert(!timer_active(&c->timer)); /* the mirror sends one request at a time */
    c->received += (uint32_t)n;
    if (c->frame == NULL && c->received == sizeof c->prefix) {
        int rv = kafka_frame_size(c->prefix, REQUEST_MAX_BYTES, &c->size);
        assert(rv == 0);
        c->frame = source_alloc(&c->arena, c->size, 1);
        c->received = 0;
    } else if (c->frame != NULL && c->received == c->size) {
        decode(c);
        c->frame = NULL;
        c->received = 0;
        serve(c);
    }
}

static void on_accept(struct env_listener *listener, void *data, struct env_conn *socket)
{
    static const struct env_conn_callbacks callbacks = {on_alloc, on_read};
    struct source_broker *broker = data;
    struct connection *c = calloc(1, sizeof *c);

    assert(c != NULL);
    *c = (struct connection){.broker = broker, .env = sim_node_env(broker->machine), .socket = socket};
    broker->source->counts.connections++;
    arena_init(&c->arena, SIZE_MAX / 2);
    timer_init(&c->timer, try_fetch);
    list_init(&c->writes);
    list_push_back(&broker->connections, &c->link);
    env_conn_read_start(c->env, socket, &callbacks, c);
}

static void on_start(struct env *env, void *data)
{
    struct source_broker *broker = data;
    struct env_listener *listener;
    char address[ENV_ADDRESS_MAX];
    char errmsg[ERRMSG_SIZE];
    int rv;

    snprintf(address, sizeof address, "%s:9092", sim_node_host(broker->machine));
    rv = env_listen(env, address, on_accept, broker, &listener, errmsg);
    assert(rv == 0);
}

static void on_ended(struct sim_node *machine, enum sim_end how, void *data)
{
    struct source_broker *broker = data;

    list_for_each_safe (pos, &broker->connections) {
        connection_free(list_entry(pos, struct connection, link));
    }
}

void source_start(struct source *s, int32_t broker)
{
    sim_node_start(s->brokers[broker - 1].machine, &(struct sim_program){on_start, on_ended, &s->brokers[broker - 1]});
}

void source_kill(struct source *s, int32_t broker)
{
    sim_node_kill(s->brokers[broker - 1].machine, SIM_END_KILL);
}

void source_init(struct source *s, struct sim_world *world)
{
    *s = (struct source){.world = world, .cluster_id = "source"};
    for (int32_t id = 1; id <= SOURCE_BROKERS; id++) {
        struct source_broker *broker = &s->brokers[id - 1];
        char host[16];
        snprintf(host, sizeof host, "k%d", (int)id);
        *broker = (struct source_broker){.source = s, .id = id, .machine = sim_node_new(world, host)};
        list_init(&broker->connections);
        source_start(s, id);
    }
}

void source_free(struct source *s)
{
    source_free_topics(s);
}
