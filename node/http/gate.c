#include "node/http/gate.h"

#include <stdio.h>
#include <string.h>

#include <microhttpd.h>

#include "node/service/console/service_console.h"
#include "node/service/service_http_clients.h"
#include "node/service/service_joined.h"
#include "node/service/service_view.h"
#include "proto/auth/host.h"

#define SESSION_SCHEME "Session "

static void finish(struct http_gate *gate, int error, const char *text)
{
    gate->done(gate,
               error == 0                    ? 0
               : error == ERR_AUTHENTICATION ? MHD_HTTP_UNAUTHORIZED
               : error == ERR_FORBIDDEN      ? MHD_HTTP_FORBIDDEN
                                             : MHD_HTTP_SERVICE_UNAVAILABLE,
               text);
}

static void admit(struct http_gate *gate)
{
    char text[ERRMSG_SIZE] = "";

    gate->who->one_request = true;
    int rv = service_admit(gate->service, gate->ctx, gate->who, text);
    if (rv == 0) {
        gate->over_quota = !relay_note_user(gate->relays, gate->relay, gate->ctx, gate->connection_quotas);
    }
    if (rv == ERR_FORBIDDEN) {
        size_t length = strlen(text);
        snprintf(text + length, sizeof text - length, ": see \"cairn acl missing\"");
    }
    if (rv == 0 && (gate->ctx->call == &service_call_metrics || gate->ctx->call == &service_call_registry)) {
        http_clients_note(gate->service, gate->ctx);
    }
    if (gate->over_quota) {
        gate->done(gate, MHD_HTTP_TOO_MANY_REQUESTS,
                   "a connection quota of this user or address is exceeded: reuse connections, or try again later");
    } else {
        finish(gate, rv, text);
    }
}

static void logged_in(struct service_login_step *step)
{
    struct http_gate *gate = container_of(step, struct http_gate, step);

    if (step->error != 0) {
        finish(gate, step->error, step->text);
    } else {
        admit(gate);
    }
}

static void resumed(struct service_session *session)
{
    struct http_gate *gate = container_of(session, struct http_gate, session);

    if (session->error != 0) {
        finish(gate, session->error, session->text != NULL ? session->text : err_text(session->error));
    } else {
        admit(gate);
    }
}

/* Returns why, or NULL. Nobody is asked for a password that others could read on its way. */
static const char *console_refuses(struct http_gate *gate)
{
    bool near = host_is_loopback(gate->ctx->address);

    if (!service_has_users(gate->service)) {
        return near ? NULL
                    : "until the cluster has users, the console answers only on the node's own machine: use an SSH "
                      "tunnel, or: cairn user create NAME --admin";
    }
    gate->ctx->listener = SERVICE_CONSOLE_LISTENER;
    return near || gate->who->encrypted ? NULL : "from another machine, the console needs https: see /docs/protect/tls";
}

static void started(struct service_wait *start, int error)
{
    struct http_gate *gate = container_of(start, struct http_gate, start);
    const char *names[SERVICE_MECHANISMS_MAX];
    const char *why;

    if (error != 0 && !service_has_joined(gate->service)) {
        finish(gate, error, service_not_joined_reason(gate->service));
    } else if (error != 0) {
        finish(gate, error, service_no_leader_reason(gate->service));
    } else if (service_fences_call(gate->service, gate->ctx)) {
        finish(gate, ERR_LEADER_NOT_READY, service_fence_reason(gate->service));
    } else if (gate->console && (why = console_refuses(gate)) != NULL) {
        finish(gate, ERR_FORBIDDEN, why);
    } else if (gate->needs_no_login) {
        finish(gate, 0, NULL);
    } else if (gate->authorization == NULL || service_mechanisms(gate->service, gate->ctx, names) == 0) {
        admit(gate);
    } else if (gate->console && strncasecmp(gate->authorization, SESSION_SCHEME, strlen(SESSION_SCHEME)) == 0) {
        gate->session.done = resumed;
        service_session_resume(gate->service, gate->ctx, gate->who, gate->authorization + strlen(SESSION_SCHEME),
                               &gate->session);
    } else {
        gate->step.login = &gate->login;
        gate->step.who = gate->who;
        gate->step.done = logged_in;
        service_login_http(gate->service, gate->ctx, &gate->step, gate->authorization);
    }
}

void http_gate_pass(struct http_gate *gate)
{
    gate->cut_off = service_is_cut_off(gate->service);
    gate->start.holds = service_has_started;
    gate->start.done = started;
    if (service_can_judge(gate->service, gate->ctx)) {
        started(&gate->start, 0);
    } else if (!service_await(gate->service, &gate->start, SERVICE_START_TIMEOUT_MS)) {
        started(&gate->start, ERR_SHUTDOWN);
    }
}

unsigned http_gate_error_code(unsigned status)
{
    return status == MHD_HTTP_TOO_MANY_REQUESTS ? status : status * 100 + 1;
}
