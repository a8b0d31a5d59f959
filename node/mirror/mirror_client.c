/* Chooses the broker for each request, and gives the request its result. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/mirror/client_internal.h"
#include "proto/base/address.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "proto/kafka/messages/metadata.h"

#define BACKOFF_FIRST_MS 50u
#define BACKOFF_MAX_MS 2000u
#define BROKERS_MAX 4096
#define ADDRESS_SEPARATORS ", \t"

/* ---- addresses --------------------------------------------------------------------------------------------------- */

/* False: it is no TCP address. A broker must not direct us to a local socket. */
static bool address_of(struct kafka_string host, int32_t port, char out[ENV_ADDRESS_MAX])
{
    bool brackets;

    if (host.length <= 0 || host.length > ENV_ADDRESS_MAX - 10 || port <= 0 || port > UINT16_MAX ||
        memchr(host.data, '/', (size_t)host.length) != NULL) {
        return false;
    }
    brackets = host.data[0] != '[' && memchr(host.data, ':', (size_t)host.length) != NULL;
    snprintf(out, ENV_ADDRESS_MAX, brackets ? "[%.*s]:%d" : "%.*s:%d", (int)host.length, host.data, (int)port);
    return true;
}

static struct mirror_endpoint *find_address(const struct mirror_client *c, const char *address)
{
    for (uint32_t i = 0; i < c->n_endpoints; i++) {
        if (strcmp(c->endpoints[i].address, address) == 0) {
            return &c->endpoints[i];
        }
    }
    return NULL;
}

void client_learn_brokers(struct mirror_client *c, const struct kafka_metadata_response *m)
{
    uint32_t count = (uint32_t)MIN(m->brokers_count, BROKERS_MAX);
    struct mirror_endpoint *all = m->brokers_count > 0 ? calloc(c->n_bootstrap + count, sizeof *all) : NULL;
    uint32_t n = c->n_bootstrap;

    if (all == NULL) {
        return;
    }
    memcpy(all, c->endpoints, n * sizeof *all);
    for (uint32_t i = 0; i < count; i++) {
        if (address_of(m->brokers[i].host, m->brokers[i].port, all[n].address)) {
            const struct mirror_endpoint *known = find_address(c, all[n].address);
            if (known != NULL) {
                all[n] = *known;
            }
            all[n++].broker = m->brokers[i].node_id;
        }
    }
    free(c->endpoints);
    c->endpoints = all;
    c->n_endpoints = n;
}

const char *mirror_client_address(const struct mirror_client *client, int32_t broker)
{
    for (uint32_t i = client->n_bootstrap; i < client->n_endpoints; i++) {
        if (client->endpoints[i].broker == broker) {
            return client->endpoints[i].address;
        }
    }
    return NULL;
}

void client_note_outcome(struct mirror_client *c, const char *address, bool ready)
{
    for (uint32_t i = 0; i < c->n_endpoints; i++) {
        struct mirror_endpoint *e = &c->endpoints[i];
        uint32_t delay_ms = MIN(BACKOFF_FIRST_MS << MIN(e->failures, 10), BACKOFF_MAX_MS);
        if (strcmp(e->address, address) == 0) {
            e->failures = ready ? 0 : e->failures + 1;
            e->retry_ms = ready ? 0 : env_now_ms(c->env) + delay_ms - env_random(c->env) % (delay_ms / 4);
        }
    }
}

/* ---- results ----------------------------------------------------------------------------------------------------- */

static void leave_connection(struct mirror_request *r)
{
    if (r->at != NULL && r->at->served == r) {
        r->at->served = NULL;
    }
    r->at = NULL;
    list_remove(&r->link);
}

static void cancel(struct mirror_request *r)
{
    leave_connection(r);
    env_timer_stop(r->client->env, &r->timer);
    r->client = NULL;
}

void client_finish(struct mirror_request *r, int error, const char *address, const char *why)
{
    r->error = error;
    if (error != 0) {
        snprintf(r->text, sizeof r->text, "%.80s: %.170s", address, why);
    }
    leave_connection(r);
    list_push_back(&r->client->finished, &r->link);
    env_timer_start(r->client->env, &r->timer, 0);
}

/* The request has its result, or its time is over. */
static void on_timer(struct timer *timer)
{
    struct mirror_request *r = container_of(timer, struct mirror_request, timer);

    if (r->at == NULL) {
        cancel(r);
        r->done(r);
    } else if (r->at->served == r) {
        client_conn_fail(r->at, ERR_TIMEOUT, "no response to %s in time", r->at->api->name);
    } else if (r->at->state == CONNECTION_TOKEN) {
        client_finish(r, ERR_BUSY, r->at->address, TOKEN_LATE);
    } else {
        client_finish(r, ERR_TIMEOUT, r->at->address, "the broker did not respond in time");
    }
}

/* ---- routing ----------------------------------------------------------------------------------------------------- */

static void enqueue(struct mirror_request *r, const char *address)
{
    struct mirror_client *c = r->client;
    const struct mirror_endpoint *e = find_address(c, address);
    uint64_t now_ms = env_now_ms(c->env);
    struct mirror_connection *k = NULL;

    list_for_each (pos, &c->connections) {
        struct mirror_connection *other = list_entry(pos, struct mirror_connection, link);
        if (other->lane == r->lane && strcmp(other->address, address) == 0) {
            k = other;
        }
    }
    if (k == NULL) {
        k = client_conn_new(c, address, r->lane, e != NULL && e->retry_ms > now_ms ? e->retry_ms - now_ms : 0);
    }
    if (k == NULL) {
        client_finish(r, ERR_NOMEM, address, err_text(ERR_NOMEM));
        return;
    }
    leave_connection(r);
    r->at = k;
    list_push_back(&k->queue, &r->link);
    client_conn_serve(k);
}

/* An open connection, preferably an idle one; else the address whose last failure is the oldest. */
static const char *any_address(const struct mirror_client *c, uint32_t lane)
{
    const struct mirror_endpoint *best = &c->endpoints[0];
    const struct mirror_connection *open = NULL;

    list_for_each (pos, &c->connections) {
        const struct mirror_connection *k = list_entry(pos, struct mirror_connection, link);
        if (k->lane == lane && k->was_ready && (open == NULL || (open->api != NULL && k->api == NULL))) {
            open = k;
        }
    }
    for (uint32_t i = 1; i < c->n_endpoints; i++) {
        if (c->endpoints[i].retry_ms < best->retry_ms) {
            best = &c->endpoints[i];
        }
    }
    return open != NULL ? open->address : best->address;
}

static void route(struct mirror_request *r)
{
    struct mirror_client *c = r->client;
    char broker[32];

    if (r->target != MIRROR_TO_BROKER) {
        r->finds_coordinator = r->target == MIRROR_TO_COORDINATOR;
        enqueue(r, any_address(c, r->lane));
        return;
    }
    const char *address = mirror_client_address(c, r->broker);
    if (address != NULL) {
        enqueue(r, address);
        return;
    }
    snprintf(broker, sizeof broker, "broker %d", (int)r->broker);
    client_finish(r, ERR_NOT_FOUND, broker, "the source does not list it among its live brokers");
}

void client_not_sent(struct mirror_request *r, int error, const char *why)
{
    bool any_broker = r->target == MIRROR_TO_ANY || r->finds_coordinator;
    bool same_everywhere = error == ERR_AUTHENTICATION || error == ERR_BUSY;

    r->attempts++;
    if (r->at->was_ready || (any_broker && !same_everywhere && r->attempts < r->client->n_endpoints)) {
        route(r);
    } else {
        client_finish(r, error, r->at->address, why);
    }
}

static void coordinator_found(struct mirror_request *r, const struct kafka_find_coordinator_response *m)
{
    char address[ENV_ADDRESS_MAX];
    char why[ERRMSG_SIZE];

    if (m->error_code == 0 && address_of(m->host, m->port, address)) {
        r->finds_coordinator = false;
        enqueue(r, address);
        return;
    }
    snprintf(why, sizeof why, "no coordinator for the group \"%.80s\": %s", r->group, kafka_error_name(m->error_code));
    client_finish(r,
                  m->error_code == KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED ? ERR_GROUP_FORBIDDEN : ERR_NOT_COORDINATOR,
                  r->at->address, why);
}

void client_answered(struct mirror_request *r, struct mirror_response *response)
{
    if (r->finds_coordinator) {
        coordinator_found(r, response->body);
        mirror_response_free(response);
        return;
    }
    if (r->api == KAFKA_API_METADATA) {
        client_learn_brokers(r->client, response->body);
    }
    r->response = response->body;
    r->arena = response->arena;
    r->frame = response->frame;
    client_finish(r, 0, "", "");
}

void mirror_send(struct mirror_client *client, struct mirror_request *request)
{
    assert(!mirror_request_active(request) && kafka_api_find(request->api) != NULL);
    mirror_request_release(request);
    request->client = client;
    request->error = 0;
    request->text[0] = '\0';
    request->attempts = 0;
    request->finds_coordinator = false;
    list_init(&request->link);
    timer_init(&request->timer, on_timer);
    env_timer_start(client->env, &request->timer,
                    request->timeout_ms != 0 ? request->timeout_ms : MIRROR_REQUEST_TIMEOUT_MS);
    route(request);
}

bool mirror_request_active(const struct mirror_request *request)
{
    return request->client != NULL;
}

void mirror_request_release(struct mirror_request *request)
{
    if (mirror_request_active(request)) {
        cancel(request);
    }
    if (request->response != NULL) {
        mirror_response_free(&(struct mirror_response){request->response, request->arena, request->frame});
    }
    request->response = NULL;
    request->frame = NULL;
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

static int parse_bootstrap(struct mirror_client *c, char *errmsg)
{
    const char *at = c->settings.bootstrap;

    c->endpoints = calloc(strlen(at) / 2 + 1, sizeof *c->endpoints);
    if (c->endpoints == NULL) {
        return ERR_NOMEM;
    }
    for (at += strspn(at, ADDRESS_SEPARATORS); *at != '\0'; at += strspn(at, ADDRESS_SEPARATORS)) {
        struct mirror_endpoint *e = &c->endpoints[c->n_endpoints++];
        size_t length = strcspn(at, ADDRESS_SEPARATORS);
        char text[ENV_ADDRESS_MAX];
        char host[ENV_ADDRESS_MAX];
        char port[6];

        e->broker = -1;
        snprintf(text, sizeof text, "%.*s", (int)length, at);
        if (length >= sizeof text || !address_split(text, host, sizeof host, port, sizeof port) ||
            strspn(port, "0123456789") != strlen(port) ||
            !address_of(kafka_string(host), (int32_t)strtol(port, NULL, 10), e->address)) {
            snprintf(errmsg, ERRMSG_SIZE, "the source's address \"%.120s\" is not HOST:PORT", text);
            return ERR_CONFIG;
        }
        at += length;
    }
    c->n_bootstrap = c->n_endpoints;
    if (c->n_endpoints == 0) {
        snprintf(errmsg, ERRMSG_SIZE, "the source has no address");
        return ERR_CONFIG;
    }
    return 0;
}

static char *pem_or_null(const char *text)
{
    return text != NULL && text[0] != '\0' ? (char *)(uintptr_t)text : NULL;
}

static int load_tls(struct mirror_client *c, const struct tls_library *library, const struct mirror_settings *settings,
                    char *errmsg)
{
    struct tls_source source = {
        .role = TLS_CLIENT,
        .any_host_name = settings->skip_host_check,
        .paths = {[TLS_CERTIFICATE] = "client certificate", [TLS_KEY] = "client key", [TLS_TRUSTED] = "source CA"},
        .texts = {[TLS_CERTIFICATE] = pem_or_null(settings->certificate_pem),
                  [TLS_KEY] = pem_or_null(settings->key_pem),
                  [TLS_TRUSTED] = pem_or_null(settings->ca_pem)},
    };

    return library->context_new(library, &source, env_wall_ms(c->env), &c->tls, errmsg);
}

static void client_free(struct mirror_client *c)
{
    mirror_token_release(c->settings.token);
    tls_context_free(c->tls);
    free(c->endpoints);
    explicit_bzero(c, sizeof *c);
    free(c);
}

int mirror_client_new(struct env *env, struct buf_pool *pool, const struct tls_library *tls,
                      const struct mirror_settings *settings, struct mirror_client **out, char *errmsg)
{
    struct mirror_client *c = calloc(1, sizeof *c);
    int rv;

    snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
    if (c == NULL) {
        return ERR_NOMEM;
    }
    c->env = env;
    c->pool = pool;
    c->settings = *settings;
    c->settings.ca_pem = c->settings.certificate_pem = c->settings.key_pem = NULL;
    c->settings.token = settings->token != NULL ? mirror_token_retain(settings->token) : NULL;
    list_init(&c->connections);
    list_init(&c->finished);
    rv = parse_bootstrap(c, errmsg);
    assert((settings->sasl >= MIRROR_SASL_OAUTHBEARER) == (settings->token != NULL));
    if (rv == 0 && settings->sasl != MIRROR_SASL_NONE && settings->token == NULL &&
        (settings->user[0] == '\0' || settings->password[0] == '\0')) {
        snprintf(errmsg, ERRMSG_SIZE, "SASL needs a user name and a password");
        rv = ERR_CONFIG;
    }
    if (rv == 0 && settings->tls) {
        rv = load_tls(c, tls, settings, errmsg);
    }
    if (rv != 0) {
        client_free(c);
        return rv;
    }
    errmsg[0] = '\0';
    *out = c;
    return 0;
}

static void cancel_all(struct list *requests)
{
    while (!list_empty(requests)) {
        cancel(list_entry(requests->next, struct mirror_request, link));
    }
}

static void end_client(struct mirror_client *c, void (*end_connection)(struct mirror_connection *k))
{
    if (c == NULL) {
        return;
    }
    list_for_each_safe (pos, &c->connections) {
        struct mirror_connection *k = list_entry(pos, struct mirror_connection, link);
        cancel_all(&k->queue);
        end_connection(k);
    }
    cancel_all(&c->finished);
    client_free(c);
}

void mirror_client_close(struct mirror_client *client)
{
    end_client(client, client_conn_close);
}

void mirror_client_abandon(struct mirror_client *client)
{
    end_client(client, client_conn_abandon);
}
