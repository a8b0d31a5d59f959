#include "client/src/engine/login.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/call.h"
#include "client/src/engine/login_refusal.h"
#include "proto/auth/host.h"
#include "proto/native/native.pb-c.h"

/* A node may hear of a new user a moment after the others. So only this many refusals end the calls that wait. */
#define REFUSALS_FINAL 3
/* Consumers and producers have more patience. One node may lag this far behind a change of users (I16). */
#define REFUSED_BY_ALL_MS 3000
#define REFUSED_BY_ONE_MS 10000
#define CERTIFICATE_REFUSED "a node refuses the client's TLS certificate: it is missing, expired or from another CA"
#define REFUSAL_PAUSE_MS 5000 /* longer than the client waits between two attempts */

static bool span_is_current(const struct refusal_span *span, uint64_t now_ns)
{
    return span->last_ns != 0 && now_ns < span->last_ns + REFUSAL_PAUSE_MS * NS_PER_MS;
}

static void span_extend(struct refusal_span *span, uint64_t now_ns)
{
    if (!span_is_current(span, now_ns)) {
        span->first_ns = now_ns;
    }
    span->last_ns = now_ns;
}

static bool span_lasts(const struct refusal_span *span, uint64_t now_ns, uint64_t duration_ms)
{
    return span_is_current(span, now_ns) && span->last_ns >= span->first_ns + duration_ms * NS_PER_MS;
}

static void fail(struct conn *conn, int error, const char *text)
{
    struct engine *engine = conn->engine;
    struct login *login = engine->config.login;

    snprintf(engine->trouble, sizeof engine->trouble, "%.60s: %.190s", conn->address, text);
    conn_drop(conn, err_retriable(error) ? error : ERR_CLOSED);
    if (error != ERR_AUTHENTICATION) {
        return;
    }
    memcpy(login->refusal, engine->trouble, sizeof login->refusal);
    if (conn->node != NULL) {
        span_extend(&conn->node->refused, engine->now_ns);
    }
    span_extend(&login->refused, engine->now_ns);
    if (++login->refusals >= REFUSALS_FINAL) {
        calls_refuse(engine, error, engine->trouble);
    }
}

static void succeed(struct conn *conn, uint64_t lifetime_ms)
{
    lifetime_ms = lifetime_ms < UINT32_MAX ? lifetime_ms : UINT32_MAX;
    struct meta_node *node = meta_node_get(conn->engine, conn->greeter, NULL);
    if (node != NULL) {
        node->refused.last_ns = 0;
    }
    conn->engine->config.login->refused.last_ns = 0;
    conn->engine->config.login->refusals = 0;
    conn->login.again_ns = lifetime_ms == 0 ? 0 : conn->engine->now_ns + lifetime_ms * NS_PER_MS / 4 * 3;
    if (conn->state == CONN_GREETING) {
        conn_greeted(conn);
    }
}

static void answered(struct request *r, int status, const struct frame *frame);

static void wipe(struct request *r)
{
    explicit_bzero(r->head, r->head_size);
}

static void send_step(struct conn *conn, const char *mechanism, char *data, size_t size)
{
    Cairn__Native__AuthenticateRequest m = CAIRN__NATIVE__AUTHENTICATE_REQUEST__INIT;
    uint64_t timeout_ns = conn->engine->config.request_timeout_ms * NS_PER_MS;
    struct request *r;

    m.mechanism = (char *)(uintptr_t)mechanism;
    m.data = (ProtobufCBinaryData){size, (uint8_t *)data};
    r = request_new(CALL_AUTHENTICATE, cairn__native__authenticate_request__get_packed_size(&m), 0, 0);
    if (r != NULL) {
        cairn__native__authenticate_request__pack(&m, request_message(r));
        r->done = answered;
        r->release = wipe;
        conn->connect_deadline_ns = conn->engine->now_ns + timeout_ns;
        conn_request(conn, r, timeout_ns);
    } else {
        conn_drop(conn, ERR_NOMEM);
    }
    explicit_bzero(data, size);
}

static void send_secret(struct conn *conn)
{
    struct login *login = conn->engine->config.login;
    char *data;
    int size;

    if (!login->encrypted && !host_is_loopback(conn->address) && strncmp(conn->address, "localhost:", 10) != 0) {
        fail(conn, ERR_AUTHENTICATION, "PLAIN and OAUTHBEARER need TLS");
        return;
    }
    if (login->tokens != NULL) {
        char errmsg[ERRMSG_SIZE];
        int rv = login->tokens->get(login->tokens, conn->login.cluster_id, login->token, errmsg);
        if (rv != 0) {
            fail(conn, rv, errmsg);
            return;
        }
    }
    size = login->mechanism == LOGIN_PLAIN ? asprintf(&data, "%c%s%c%s", 0, login->user, 0, login->password)
                                           : asprintf(&data, "n,,\1auth=Bearer %s\1\1", login->token);
    if (size < 0) {
        conn_drop(conn, ERR_NOMEM);
        return;
    }
    send_step(conn, "", data, (size_t)size);
    free(data);
}

static void go_on(struct conn *conn, const Cairn__Native__AuthenticateResponse *m)
{
    struct login *login = conn->engine->config.login;
    enum scram_hash hash = login->mechanism == LOGIN_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512;
    bool is_scram = login->mechanism <= LOGIN_SCRAM_SHA_512;
    char data[SCRAM_MESSAGE_SIZE];

    if (conn->login.step++ > 0) {
        if (m->complete &&
            (!is_scram || scram_client_check(&conn->login.scram, hash, m->data.data, m->data.len) == 0)) {
            succeed(conn, m->lifetime_ms);
        } else {
            fail(conn, ERR_AUTHENTICATION, "the node cannot prove that it knows this user");
        }
    } else if (m->not_needed) {
        succeed(conn, 0);
    } else if (!is_scram) {
        send_secret(conn);
    } else if (scram_client_final(&conn->login.scram, hash, login->password, &login->keys, m->data.data, m->data.len,
                                  data) == 0) {
        send_step(conn, "", data, strlen(data));
    } else {
        fail(conn, ERR_AUTHENTICATION, "the node's SCRAM message cannot be used");
    }
}

static void answered(struct request *r, int status, const struct frame *frame)
{
    const ProtobufCMessageDescriptor *kind =
        status == 0 ? &cairn__native__authenticate_response__descriptor : &cairn__native__failure__descriptor;
    void *m;

    if (frame == NULL) {
        return;
    }
    m = protobuf_c_message_unpack(kind, NULL, frame->header.message_length, frame->message);
    if (m == NULL) {
        conn_drop(r->conn, ERR_MALFORMED);
    } else if (status != 0) {
        fail(r->conn, status, ((Cairn__Native__Failure *)m)->text);
    } else {
        go_on(r->conn, m);
    }
    protobuf_c_message_free_unpacked(m, NULL);
}

/* A password or a token leaves only after the node has accepted the mechanism. */
void login_begin(struct conn *conn)
{
    static const char *const names[] = {"SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "OAUTHBEARER"};
    struct login *login = conn->engine->config.login;
    char data[SCRAM_MESSAGE_SIZE] = "";
    uint8_t random[SCRAM_KEY_MAX];

    conn->login.step = 0;
    conn->login.again_ns = 0;
    if (login->mechanism <= LOGIN_SCRAM_SHA_512) {
        login->nonces++;
        if (scram_hmac(SCRAM_SHA_256, login->secret, &login->nonces, sizeof login->nonces, random) != 0) {
            conn_drop(conn, ERR_NOMEM);
            return;
        }
        scram_client_first(&conn->login.scram, login->user, random, data);
    }
    send_step(conn, names[login->mechanism], data, strlen(data));
}

void login_turn(struct conn *conn)
{
    if (conn->login.again_ns == 0 || !conn_ready(conn)) {
        return;
    }
    if (conn->engine->now_ns >= conn->login.again_ns) {
        login_begin(conn);
    } else {
        engine_wake_at(conn->engine, conn->login.again_ns);
    }
}

/* The driver has only OpenSSL's words for the alert that the node has sent. */
void login_note_failure(struct conn *conn, int err, const char *text)
{
    struct login *login = conn->engine->config.login;
    const char *alert = err == ERR_TLS && text != NULL ? strstr(text, " alert ") : NULL;

    if (conn->node == NULL || alert == NULL ||
        (strstr(alert, "certificate") == NULL && strstr(alert, "unknown ca") == NULL)) {
        return;
    }
    span_extend(&conn->node->refused, conn->engine->now_ns);
    if (login != NULL) {
        (void)snprintf(login->refusal, sizeof login->refusal, "%s", CERTIFICATE_REFUSED);
    }
}

static bool has_connection(const struct engine *engine)
{
    list_for_each (pos, &engine->conns) {
        if (list_entry(pos, struct conn, link)->state == CONN_READY) {
            return true;
        }
    }
    return false;
}

const char *login_refusal(const struct engine *engine, const struct meta_node *node)
{
    const struct login *login = engine->config.login;

    bool by_node = node != NULL && span_lasts(&node->refused, engine->now_ns, REFUSED_BY_ONE_MS);
    if (login == NULL) {
        return by_node ? CERTIFICATE_REFUSED : NULL;
    }
    bool by_all = span_lasts(&login->refused, engine->now_ns, REFUSED_BY_ALL_MS) && !has_connection(engine);
    return by_node || by_all ? login->refusal : NULL;
}
