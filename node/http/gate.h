/* Decides whether a request of HTTP may be served. Each request brings its password, token or session token.
 *
 * Hub thread. */
#ifndef CAIRN_HTTP_GATE_H
#define CAIRN_HTTP_GATE_H

#include "node/http/relay.h"
#include "node/service/access/service_login.h"
#include "node/service/access/service_session.h"
#include "node/service/service_rights.h"

/* The caller embeds it, zeroed. All that it points to is borrowed until @done. */
struct http_gate {
    struct service *service;
    struct service_context *ctx;
    struct service_identity *who; /* that of the context */
    const char *authorization;    /* the value of this header; NULL: there is none */
    bool console;                 /* the rules of the console count: it may set another listener in @ctx */
    bool needs_no_login;          /* with @console: the route is a step of signing in */
    struct relays *relays;
    uint64_t relay;         /* the request's connection */
    bool connection_quotas; /* they apply to this route */
    bool over_quota;        /* result: they have refused the connection, which must be closed after the response */
    bool cut_off;           /* result: this node cannot reach the majority, so its metadata may be outdated */
    /* Runs once, perhaps inside the call. @status 0: serve the request. Otherwise answer with it and with @text. */
    void (*done)(struct http_gate *gate, unsigned status, const char *text);
    /* private */
    struct service_wait start;
    struct service_login login;
    struct service_login_step step;
    struct service_session session;
};

void http_gate_pass(struct http_gate *gate);
/* The error_code that Confluent's APIs give with a refusal's @status. */
unsigned http_gate_error_code(unsigned status);

#endif
