/* The life of a request: find its route and its topic, check the client's permission, and parse the body. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "node/proxy/proxy_internal.h"
#include "node/service/service_joined.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"

#define INLINE_MAX_BYTES (128U << 10) /* a worker parses larger bodies, and smaller ones if keys are rewritten */
#define CONFIRM_MS 5000U

void proxy_fail(struct proxy *p, enum proxy_code code, const char *format, ...)
{
    va_list args;

    if (p->error == 0) {
        va_start(args, format);
        (void)vsnprintf(p->text, sizeof p->text, format, args);
        va_end(args);
        p->error = code;
    }
}

void proxy_fail_record(struct proxy *p, struct proxy_record *r, enum proxy_code code, const char *format, ...)
{
    char text[sizeof p->text];
    void *copy = NULL;
    va_list args;

    if (r->error != 0) {
        return;
    }
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    r->error = code;
    if (arena_alloc(&p->arena, strlen(text) + 1, 1, &copy) == 0) {
        r->text = memcpy(copy, text, strlen(text) + 1);
    } else {
        r->text = "out of memory for the message: the record may or may not be stored";
    }
}

void *proxy_alloc(struct proxy *p, size_t size)
{
    void *memory = NULL;
    int rv = arena_alloc(&p->arena, size > 0 ? size : 1, 1, &memory);

    if (rv == ERR_TOO_BIG) {
        proxy_fail(p, PROXY_TOO_LARGE, "the encoded records are too large for one request: send fewer at a time");
    } else if (rv != 0) {
        proxy_fail(p, PROXY_RETRIABLE, "%s", err_text(rv));
    }
    return rv == 0 ? memory : NULL;
}

static void confirm_done(struct service_schema *barrier, int error)
{
    struct proxy *p = container_of(barrier, struct proxy, barrier);

    if (!task_op_end(&p->op)) {
        return;
    }
    if (error != 0) {
        proxy_fail(p, PROXY_RETRIABLE, "%s", service_no_leader_reason(p->task->service));
        proxy_respond(p);
        return;
    }
    p->confirmed = true;
    p->after_barrier(p->task, p);
}

void proxy_confirm(struct proxy *p, task_cb *next)
{
    p->after_barrier = next;
    p->barrier.next = confirm_done;
    task_op_begin(p->task, &p->op, NULL);
    service_schema_confirm(p->task->service, &p->ctx, &p->barrier, CONFIRM_MS);
}

static void parse(void *data)
{
    struct proxy *p = data;

    proxy_parse(p);
    for (uint32_t i = 0; p->error == 0 && i < p->n_records; i++) {
        if (p->records[i].data[PROXY_KEY].format == PROXY_JSON) {
            proxy_rewrite_key(p, &p->records[i]);
        }
    }
}

static void parse_done(struct task *t, void *data)
{
    struct proxy *p = data;

    if (*p->call->records_under_way + p->n_records > PROXY_RECORDS_NODE_MAX) {
        proxy_fail(p, PROXY_THROTTLED, "too many records are under way on this node: try again");
    } else {
        p->counted = p->n_records;
        *p->call->records_under_way += p->counted;
    }
    proxy_encode(t, p);
}

static void authorize(struct proxy *p)
{
    enum acl_operation operation = p->route->describe != NULL ? ACL_DESCRIBE : ACL_WRITE;
    int rv = service_authorize_as(p->task->service, &p->ctx, operation, ACL_TOPIC, p->topic);

    if (service_is_refusal(rv)) {
        proxy_fail(p, PROXY_FORBIDDEN,
                   "user %s is not authorized for \"%s\" on topic \"%s\": see \"cairn acl missing\"", p->who.principal,
                   acl_operation_name(operation), p->topic);
    } else if (rv != 0) {
        proxy_fail(p, PROXY_RETRIABLE, "%s", err_text(rv));
    }
}

static void find_topic(struct task *t, void *data)
{
    struct proxy *p = data;
    const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(t->service), p->topic);
    bool missing = topic == NULL || (p->number >= 0 && (uint32_t)p->number >= topic->n_partitions);

    if (missing && !p->confirmed) { /* it may just have been created through another node */
        proxy_confirm(p, find_topic);
        return;
    }
    if (topic == NULL) {
        proxy_fail(p, PROXY_NO_TOPIC, "Topic not found: \"%s\" does not exist", p->topic);
    } else if (missing) {
        proxy_fail(p, PROXY_NO_PARTITION, "Partition not found: the last one is %u", topic->n_partitions - 1);
    }
    if (p->error != 0 || p->route->describe != NULL) {
        proxy_respond(p);
    } else if (p->body.size > (p->settings.jackson_keys ? INLINE_MAX_BYTES / 16 : INLINE_MAX_BYTES)) {
        task_on_worker(t, parse, parse_done, p);
    } else {
        parse(p);
        parse_done(t, p);
    }
}

/* A worker may still use the records, so they get no results of their own. */
static void cancelled(struct task *t)
{
    struct proxy *p = t->state;
    struct proxy_call *call = p->call;

    *call->records_under_way -= p->counted;
    call->status = PROXY_RETRIABLE / 100;
    call->answer = proxy_error(PROXY_RETRIABLE, "the node is closing or out of memory, so the outcome is unknown: "
                                                "the records may or may not be stored");
    call->answer_size = call->answer != NULL ? strlen(call->answer) : 0;
    call->ends_stream = true;
    call->done(call);
}

static void release(struct task *t)
{
    struct proxy *p = t->state;

    service_identity_release(&p->who);
    proxy_free_records(p);
    free(p->body.data);
}

/* The task may outlive the call and its context. */
static void copy_request(struct proxy *p, const struct service_context *ctx, struct proxy_call *call)
{
    struct uuid cluster = service_cluster_id(p->task->service);
    const char *host = call->host != NULL ? call->host : "";

    p->call = call;
    service_identity_copy(&p->who, ctx->who);
    (void)snprintf(p->peer, sizeof p->peer, "%s", ctx->address);
    (void)snprintf(p->listener, sizeof p->listener, "%s", ctx->listener);
    p->ctx = (struct service_context){
        .who = &p->who, .call = ctx->call, .listener = p->listener, .client = "", .address = p->peer};
    uuid_format(&cluster, p->cluster);
    if (host[0] != '\0' &&
        host[strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:[]")] == '\0') {
        (void)snprintf(p->base, sizeof p->base, "%s://%s", p->who.encrypted ? "https" : "http", host);
    }
    p->settings = call->settings;
    p->in_stream = call->in_stream;
    p->body = (struct json_span){call->body, call->body_size};
    call->body = NULL;
    arena_init(&p->arena, PROXY_ENCODED_MAX_BYTES);
}

void proxy_serve(struct service *s, const struct service_context *ctx, struct proxy_call *call)
{
    static const struct task_kind kind = {.size = sizeof(struct proxy), .cancelled = cancelled, .free = release};
    struct task *t = task_new(s, &kind);

    if (t == NULL) {
        free(call->body);
        call->body = call->answer = NULL;
        call->done(call);
        return;
    }
    struct proxy *p = t->state;
    p->task = t;
    copy_request(p, ctx, call);
    if (service_has_joined(s)) {
        proxy_find_route(p, call->method, call->target);
    } else {
        proxy_fail(p, PROXY_RETRIABLE, "%s", service_not_joined_reason(s));
    }
    if (p->error == 0 && p->route->describe == NULL) {
        proxy_parse_content_type(p, call->content_type);
    }
    if (p->error == 0 && p->topic[0] != '\0') {
        authorize(p);
    }
    if (p->error == 0 && p->topic[0] != '\0') {
        find_topic(t, p);
    } else {
        proxy_respond(p);
    }
}
