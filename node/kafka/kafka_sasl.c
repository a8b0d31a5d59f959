/* SaslHandshake and SaslAuthenticate. After SaslHandshake 0, the messages travel without a header. */
#include <string.h>

#include "node/kafka/kafka_internal.h"
#include "proto/kafka/messages/sasl_authenticate.h"
#include "proto/kafka/messages/sasl_handshake.h"

struct state {
    struct service_login_step step;
    struct kafka_request *r;
};

int kafka_sasl_handshake(struct kafka_request *r)
{
    struct kafka_sasl_handshake_request m;
    struct kafka_sasl_handshake_response response;
    const char *names[SERVICE_MECHANISMS_MAX];
    struct kafka_string mechanisms[SERVICE_MECHANISMS_MAX];
    const char *mechanism;
    int rv = kafka_sasl_handshake_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    mechanism = kafka_text(r, m.mechanism);
    if (mechanism == NULL) {
        return ERR_NOMEM;
    }
    kafka_sasl_handshake_response_init(&response);
    response.mechanisms = mechanisms;
    response.mechanisms_count = (int32_t)service_mechanisms(r->service, &r->ctx, names);
    for (int32_t i = 0; i < response.mechanisms_count; i++) {
        mechanisms[i] = kafka_string(names[i]);
    }
    rv = service_login_begin(r->service, &r->ctx, &r->session->login, mechanism);
    response.error_code = rv == 0               ? 0
                          : rv == ERR_NOT_FOUND ? KAFKA_ERROR_UNSUPPORTED_SASL_MECHANISM
                                                : KAFKA_ERROR_ILLEGAL_SASL_STATE;
    r->session->bare_tokens = r->version == 0;
    kafka_answer(r, &response);
    return 0;
}

static void refuse(struct kafka_request *r, int16_t code, const char *text)
{
    if (r->session->bare_tokens) {
        kafka_hang_up(r, text);
    } else {
        kafka_refuse(r, code, text);
    }
}

static void stepped(struct service_login_step *step)
{
    struct kafka_request *r = container_of(step, struct state, step)->r;
    struct kafka_session *session = r->session;
    struct kafka_sasl_authenticate_response response;

    if (step->error == ERR_AUTHENTICATION) {
        refuse(r, KAFKA_ERROR_SASL_AUTHENTICATION_FAILED, step->text);
        return;
    }
    if (step->error != 0) {
        kafka_hang_up(r, step->text); /* after an error code, clients would not try again */
        return;
    }
    session->who.needs_sasl = true;
    if (session->bare_tokens) {
        session->bare_tokens = !step->complete;
        kafka_answer_token(r, step->answer);
        return;
    }
    kafka_sasl_authenticate_response_init(&response);
    response.error_message = kafka_string(NULL);
    response.auth_bytes = (struct kafka_bytes){(const uint8_t *)step->answer, (int32_t)strlen(step->answer)};
    response.session_lifetime_ms = (int64_t)step->lifetime_ms;
    kafka_answer(r, &response);
}

int kafka_sasl_authenticate(struct kafka_request *r)
{
    struct kafka_sasl_authenticate_request m = {{r->message.data, (int32_t)r->message.size}};
    struct state *s = kafka_alloc(r, 1, sizeof *s);
    int rv =
        r->session->bare_tokens ? 0 : kafka_sasl_authenticate_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0 || s == NULL) {
        return rv != 0 ? rv : ERR_NOMEM;
    }
    if (!service_login_expects(&r->session->login)) {
        refuse(r, KAFKA_ERROR_ILLEGAL_SASL_STATE, "a SASL token, but no mechanism was agreed on");
        return 0;
    }
    s->r = r;
    s->step.login = &r->session->login;
    s->step.who = &r->session->who;
    s->step.done = stepped;
    service_login_step(r->service, &r->ctx, &s->step, m.auth_bytes.data, (size_t)m.auth_bytes.length);
    return 0;
}
