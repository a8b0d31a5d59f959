/* The life of a request: find its route, make this node's state current where that matters, run it, answer. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/registry/rest_internal.h"
#include "node/service/schema/key_json.h"
#include "node/service/service_view.h"

bool rest_authorize(struct rest *r, enum acl_operation operation, const char *subject)
{
    int rv = service_authorize_as(r->service, &r->ctx, operation, subject != NULL ? ACL_SUBJECT : ACL_CLUSTER,
                                  subject != NULL ? subject : ACL_CLUSTER_NAME);
    if (rv != 0) {
        rest_fail(r, REST_FORBIDDEN, "user %s is not authorized for \"%s\" on %s: see \"cairn acl missing\"",
                  r->ctx.who->principal, acl_operation_name(operation), subject != NULL ? "the subject" : "the cluster");
    }
    return rv == 0;
}

bool rest_may(const struct rest *r, enum acl_operation operation, const struct registry_subject *s)
{
    return service_may(r->service, &r->ctx, operation, ACL_SUBJECT, s->name);
}

void *rest_calloc(struct rest *r, size_t n, size_t size)
{
    void *out = calloc(n + 1, size);
    if (out == NULL) {
        rest_fail(r, REST_STORE, "%s", err_text(ERR_NOMEM));
    }
    return out;
}

static void run(struct rest *r)
{
    r->attempts++;
    if (rest_authorize(r, r->route->operation, r->args[0])) {
        r->route->run(r);
    }
}

/* ---- answers ---------------------------------------------------------------------------------------------------- */

FILE *rest_write(struct rest *r)
{
    return r->out.f;
}

void rest_discard_output(struct rest *r)
{
    rewind(r->out.f);
}

static void answer(struct rest *r, unsigned status)
{
    struct rest_call *call = r->call;
    call->status = status;
    r->writing = false;
    if (json_printer_close(&r->out, &call->answer, &call->answer_size) != 0) {
        call->status = 500;
        call->answer = NULL;
        call->answer_size = 0;
    }
    call->done(call);
}

void rest_finish(struct rest *r)
{
    answer(r, 200);
}

void rest_finish_empty(struct rest *r)
{
    answer(r, 204);
}

static void confirm(struct rest *r);

/* A message may quote a name that is not UTF-8, or be cut within a character. JSON could not carry it. */
static void make_printable(char *text)
{
    json_t *valid = json_string(text);

    for (char *c = text; valid == NULL && *c != '\0'; c++) {
        *c = (unsigned char)*c < 0x80 ? *c : '?';
    }
    json_decref(valid);
}

void rest_print_message(struct rest *r, char *text)
{
    make_printable(text);
    json_printer_text(&r->out, text);
}

void rest_fail(struct rest *r, unsigned code, const char *fmt, ...)
{
    char text[4096];
    va_list args;
    unsigned status = code >= 1000 ? code / 100 : code;

    if (status == 404 && r->route != NULL && !r->confirmed) {
        confirm(r);
        return;
    }
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    rest_discard_output(r);
    fprintf(r->out.f, "{\"error_code\":%u,\"message\":", code);
    rest_print_message(r, text);
    putc('}', r->out.f);
    answer(r, status);
}

/* The node is closing, and its state may be gone. Whoever has waited must look here first. */
static bool has_ended(struct rest *r)
{
    if (!service_is_ending(r->service)) {
        return false;
    }
    rest_fail(r, REST_UNAVAILABLE, "this node is closing");
    return true;
}

/* ---- a current state -------------------------------------------------------------------------------------------- */

static void on_confirmed(struct service_schema *c, int error)
{
    struct rest *r = rest_of(c);

    if (has_ended(r)) {
        return;
    }
    if (error != 0) {
        rest_fail(r, REST_UNAVAILABLE, "%s", service_no_leader_reason(r->service));
        return;
    }
    r->confirmed = true;
    run(r);
}

static void confirm(struct rest *r)
{
    r->schema.next = on_confirmed;
    service_schema_confirm(r->service, &r->ctx, &r->schema, REST_CONFIRM_MS);
}

/* ---- changes and work ------------------------------------------------------------------------------------------- */

/* Says what the node understood. The address itself can be padded until its meaning is cut off. */
static void audit(struct rest *r, int error)
{
    const struct rest_call *call = r->call;
    bool sets_rule = strcmp(call->method, "PUT") == 0;
    char detail[REGISTRY_SUBJECT_MAX + REST_RULE_MAX_BYTES + 128];
    char version[32] = "";

    if (r->args[1] != NULL) {
        long number = strtol(r->args[1], NULL, 10);
        snprintf(version, sizeof version, " version=%ld", number > 0 ? number : -1); /* -1: the latest */
    }
    if (r->key != NULL) {
        char name[REGISTRY_KEY_NAME_SIZE];
        snprintf(detail, sizeof detail, "%s /%s %s", call->method, r->route->path,
                 registry_key_name(&r->key->key, name));
        service_audit(r->service, &r->ctx, detail, error != 0 ? err_name(error) : NULL, true);
        return;
    }
    snprintf(detail, sizeof detail, "%s /%s%s%s%s%.512s%s%.*s", call->method, r->route->path,
             r->query.permanent ? " permanent=true" : "", version, r->args[0] != NULL ? " subject=" : "",
             r->args[0] != NULL ? r->args[0] : "", sets_rule ? " " : "", sets_rule ? (int)call->body_size : 0,
             sets_rule ? call->body : "");
    service_audit(r->service, &r->ctx, detail, error != 0 ? err_name(error) : NULL, true);
}

static enum rest_code code_of_refusal(const struct rest *r, int error)
{
    if (error == ERR_EXISTS) {
        return r->key != NULL ? REST_KEY_EXISTS : REST_NOT_PERMITTED;
    }
    if (error == ERR_TOO_BIG) {
        return r->key != NULL ? REST_TOO_MANY_KEYS : REST_NOT_PERMITTED;
    }
    return error == ERR_INVALID && r->key != NULL ? REST_INVALID_KEY : REST_STORE;
}

static void on_changed(struct service_schema *c, int error)
{
    struct rest *r = rest_of(c);
    if ((error == 0 || error == ERR_UNKNOWN_OUTCOME) && !r->call->from_mirror) {
        audit(r, error);
    }
    if (has_ended(r)) {
        return;
    }
    if (error == 0) {
        r->changed(r);
    } else if (error == ERR_BUSY && r->attempts < REST_ATTEMPTS_MAX) {
        confirm(r);
    } else if (err_retriable(error)) {
        rest_fail(r, REST_UNAVAILABLE, "%s", r->schema.reply.text[0] != '\0' ? r->schema.reply.text : err_text(error));
    } else {
        rest_fail(r, code_of_refusal(r, error), "%s",
                  r->schema.reply.text[0] != '\0' ? r->schema.reply.text : err_text(error));
    }
}

void rest_change(struct rest *r, Cairn__Command__MetadataCommand *command, void (*changed)(struct rest *r))
{
    r->changed = changed;
    r->schema.next = on_changed;
    service_schema_propose(r->service, &r->ctx, &r->schema, command, REST_PROPOSE_MS);
}

static void on_worked(struct service_schema *c, int error)
{
    struct rest *r = rest_of(c);
    if (!has_ended(r)) {
        r->worked(r);
    }
}

void rest_work(struct rest *r, void (*work)(struct service_schema *c), void (*worked)(struct rest *r))
{
    r->worked = worked;
    r->schema.next = on_worked;
    service_schema_work(r->service, &r->schema, work);
}

/* ---- begin and end ---------------------------------------------------------------------------------------------- */

void rest_serve(struct service *s, const struct service_context *ctx, struct rest_call *call)
{
    struct rest *r = calloc(1, sizeof *r);

    call->rest = r;
    call->answer = NULL;
    call->answer_size = 0;
    call->status = 500;
    if (r == NULL || json_printer_open(&r->out, false) != 0) {
        call->done(call);
        return;
    }
    r->writing = true;
    r->call = call;
    r->service = s;
    r->ctx = *ctx;
    if (has_ended(r) || !rest_parse_target(r)) {
        return;
    }
    if (r->route->from_memory) {
        run(r);
    } else {
        confirm(r);
    }
}

static void free_items(struct rest *r)
{
    for (uint32_t i = 0; i < r->n_items; i++) {
        rest_item_clear(&r->items[i]);
    }
    free(r->items);
}

void rest_close(struct rest_call *call)
{
    struct rest *r = call->rest;
    char *text;
    size_t size;
    free(call->answer);
    call->answer = NULL;
    call->rest = NULL;
    if (r == NULL) {
        return;
    }
    if (r->writing && json_printer_close(&r->out, &text, &size) == 0) {
        free(text);
    }
    free_items(r);
    rest_post_free(r);
    json_decref(r->key_body);
    free(r->key);
    free(r->record_names);
    json_decref(r->query.keys);
    json_decref(r->query.values);
    free(r->subject);
    free(r->query_subject);
    free(r->query_prefix);
    free(r->words);
    free(r);
}
