#include "node/service/service_audit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "node/service/service_guard.h"
#include "proto/auth/host.h"
#include "proto/base/url_secrets.h"
#include "proto/bucket/key_text.h"

/* All that makes two events equal. Unused bytes are zero. */
struct event {
    char user[ACCESS_PRINCIPAL_SIZE];
    char host[HOST_SIZE];
    char listener[32];
    char call[48];
    char outcome[64];
    char detail[SERVICE_AUDIT_DETAIL_SIZE];
};

struct repeated {
    struct event event;
    uint64_t count; /* after the first */
    UT_hash_handle hh;
};

bool service_audit_owns(const char *topic)
{
    const char *own = SERVICE_AUDIT_TOPIC;

    while (*own != '\0' && *own == (*topic == '.' ? '_' : *topic)) {
        own++;
        topic++;
    }
    return *own == '\0' && *topic == '\0';
}

static void describe(struct event *e, const struct service_context *ctx, const char *user, const char *outcome,
                     const char *detail)
{
    memset(e, 0, sizeof *e);
    host_of(ctx->address, e->host);
    snprintf(e->user, sizeof e->user, "%s", user);
    snprintf(e->listener, sizeof e->listener, "%s", ctx->listener);
    snprintf(e->call, sizeof e->call, "%s", ctx->call->name);
    snprintf(e->outcome, sizeof e->outcome, "%s", outcome);
    snprintf(e->detail, sizeof e->detail, "%s", detail);
}

/* Clients choose names, so a text may be no UTF-8. Then all but its ASCII characters become '?'. */
static json_t *json_of(const char *text)
{
    json_t *json = json_string(text);
    char *copy = json == NULL ? strdup(text) : NULL;

    for (char *at = copy; at != NULL && *at != '\0'; at++) {
        *at = (unsigned char)*at < 0x80 ? *at : '?';
    }
    json = json != NULL ? json : json_string(copy);
    free(copy);
    return json;
}

static void write_record(struct service *s, const struct event *e, uint64_t count, const char *request)
{
    json_t *record =
        json_pack("{s:I, s:I, s:o, s:s, s:s, s:s, s:s, s:I, s:o}", "time_ms", (json_int_t)service_wall_ms(s), "node",
                  (json_int_t)service_self(s), "user", json_of(e->user), "address", e->host, "listener", e->listener,
                  "call", e->call, "outcome", e->outcome, "count", (json_int_t)count, "detail",
                  json_of(request != NULL ? request : e->detail));
    char *text = json_dumps(record, JSON_COMPACT);

    s->hooks.audit_record(s, request != NULL, text);
    free(text);
    json_decref(record);
}

/* @request is the whole detail of an event that has changed something; NULL: it has not. */
static void write_event(struct service *s, const struct event *e, uint64_t count, const char *request)
{
    char user[ACCESS_USER_SIZE]; /* a longer name is cut, to leave room in the line */
    char detail[sizeof e->detail];

    log_quote(detail, sizeof detail, e->detail);
    log_event(s->env->logger, LOG_INFO, "audit",
              "user=%s address=%s listener=%s call=%s outcome=%s count=%llu%s detail=%s",
              log_quote(user, sizeof user, e->user), e->host, e->listener, e->call, e->outcome,
              (unsigned long long)count, strlen(detail) + sizeof "\\x00" > sizeof detail ? " cut=true" : "", detail);
    if (!s->ending && service_access_state(s)->used) {
        write_record(s, e, count, request);
    }
}

/* Kafka's tools send passwords as configs, such as sasl.jaas.config. Cairn has no such config, but audits the refusal.
 * Both protocols print a config as "{ name=NAME ... value=VALUE }". */
static void hide_secret_configs(char *detail)
{
    static const char *const words[] = {"password", "secret", "jaas", "credential", "token", "ssl.key"};

    for (char *value = strstr(detail, " value="); value != NULL; value = strstr(value + 1, " value=")) {
        const char *name = memrchr(detail, '{', (size_t)(value - detail));
        char *text = value + strlen(" value=");
        const char *end = strstr(text, " }");

        for (size_t i = 0; name != NULL && i < sizeof words / sizeof words[0]; i++) {
            if (memmem(name, (size_t)(value - name), words[i], strlen(words[i])) != NULL) {
                memset(text, '*', end != NULL ? (size_t)(end - text) : strlen(text));
            }
        }
    }
}

void service_audit(struct service *s, const struct service_context *ctx, const char *detail, const char *error,
                   bool effective)
{
    const char *outcome = error != NULL ? error : effective ? "done" : "unchanged";
    char *hidden = strdup(detail);
    struct event e;

    if (hidden != NULL) {
        url_secrets_hide(hidden, strlen(hidden));
    }
    if (hidden != NULL && error != NULL) { /* what was accepted is no secret, and stays readable */
        key_text_hide(hidden);
        hide_secret_configs(hidden);
    }
    detail = hidden != NULL ? hidden : "";
    if (!effective || (ctx->call->flags & SERVICE_COUNTED) != 0) {
        audit_repeated(s, ctx, ctx->who->principal, outcome, detail);
    } else {
        describe(&e, ctx, ctx->who->principal, outcome, detail);
        write_event(s, &e, 1, detail);
    }
    free(hidden);
}

void audit_each(struct service *s, const struct service_context *ctx, const char *outcome, const char *detail)
{
    struct event e;

    describe(&e, ctx, ctx->who->principal, outcome, detail);
    write_event(s, &e, 1, NULL);
}

void audit_repeated(struct service *s, const struct service_context *ctx, const char *user, const char *outcome,
                    const char *detail)
{
    struct service_guard *g = s->guard;
    struct repeated *r;
    struct event e;

    if (!timer_active(&g->audit_timer) && !s->ending) {
        env_timer_start(s->env, &g->audit_timer, SERVICE_AUDIT_WINDOW_MS);
    }
    describe(&e, ctx, user, outcome, detail);
    HASH_FIND(hh, g->repeated, &e, sizeof e, r);
    if (r != NULL) {
        r->count++;
        return;
    }
    r = HASH_COUNT(g->repeated) < SERVICE_AUDIT_DIFFERENT_MAX ? calloc(1, sizeof *r) : NULL;
    if (r != NULL) {
        r->event = e;
        HASH_ADD(hh, g->repeated, event, sizeof e, r);
    }
    if (r == NULL || r->hh.tbl == NULL) {
        free(r);
        g->others++;
        return;
    }
    write_event(s, &e, 1, NULL);
}

void audit_free(struct service_guard *g)
{
    env_timer_stop(g->service->env, &g->audit_timer);
    while (g->repeated != NULL) {
        struct repeated *r = g->repeated;
        HASH_DEL(g->repeated, r);
        free(r);
    }
    g->others = 0;
}

void audit_flush(struct timer *timer)
{
    static const struct event others = {"*", "*", "*", "*", "refused", "too many different refusals to name each"};
    struct service_guard *g = container_of(timer, struct service_guard, audit_timer);

    for (const struct repeated *r = g->repeated; r != NULL; r = r->hh.next) {
        if (r->count > 0) {
            write_event(g->service, &r->event, r->count, NULL);
        }
    }
    if (g->others > 0) {
        write_event(g->service, &others, g->others, NULL);
    }
    audit_free(g);
}
