#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <microhttpd.h>

#include "node/http/api_internal.h"
#include "node/service/queue/service_queue.h"
#include "node/service/service_audit.h"
#include "node/service/service_joined.h"
#include "proto/api/search_outcome.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"
#include "proto/api/json_scan.h"
#include "proto/api/record_json.h"

#define NAME_SIZE 32
#define STALLS_MAX 12 /* about 3 s, in which a partition finds a new leader if it can */
#define JSON_FLAGS (JSON_COMPACT | JSON_REAL_PRECISION(15))

json_t *api_fail(struct api_call *c, int error, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(c->text, sizeof c->text, format, args);
    va_end(args);
    c->error = error;
    return NULL;
}

/* ---- the request ---- */

const ProtobufCMessageDescriptor *api_request_type(const struct api_route *route)
{
    return route->request != NULL ? route->request : call_row(route->call)->request;
}

const ProtobufCMessageDescriptor *api_response_type(const struct api_route *route)
{
    return route->response != NULL ? route->response : call_row(route->call)->response;
}

bool api_takes(const struct api_route *route, const char *name)
{
    for (const char *word = route->takes; word != NULL; word = strchr(word, ' ')) {
        word += *word == ' ';
        if (strcspn(word, " ") == strlen(name) && strncmp(word, name, strlen(name)) == 0) {
            return true;
        }
    }
    return false;
}

bool api_is_given(const struct api_call *c, const char *name)
{
    return json_object_get(c->given, name) != NULL;
}

bool api_set_text(void *message, const char *name, const char *text)
{
    char errmsg[ERRMSG_SIZE];

    return message != NULL && message_read_text(message, name, text, strlen(text), errmsg) == 0;
}

static bool path_fits(const char *pattern, const char *path)
{
    while (*pattern != '\0') {
        if (*pattern == '{' && strcspn(path, "/") > 0) {
            pattern += strcspn(pattern, "/");
            path += strcspn(path, "/");
        } else if (*pattern++ != *path++) {
            return false;
        }
    }
    return *path == '\0';
}

static bool may_set(struct api_call *c, const char *name)
{
    if (!api_takes(c->route, name)) {
        api_fail(c, ERR_INVALID, "\"%.40s\" is not known here: " API_PREFIX "openapi.json lists the parameters", name);
    }
    return c->error == 0;
}

static const ProtobufCFieldDescriptor *field_of(const void *message, const char *name)
{
    return protobuf_c_message_descriptor_get_field_by_name(((const ProtobufCMessage *)message)->descriptor, name);
}

/* A second value would silently replace the first, as dry_run=false in the body would the one in the address. */
static void note_value(struct api_call *c, const void *message, const char *name, const char *text, size_t size)
{
    const json_t *was = json_object_get(c->given, name);
    json_t *value;

    if (c->error != 0 || field_of(message, name)->label == PROTOBUF_C_LABEL_REPEATED) {
        return;
    }
    value = json_stringn_nocheck(text, size);
    if (was != NULL && !json_equal(was, value)) {
        api_fail(c, ERR_INVALID, "\"%s\" is given twice, with different values", name);
    }
    if (json_object_set_new(c->given, name, value) != 0) {
        c->error = ERR_NOMEM;
    }
}

/* @value NULL: the parameter has no '=', which switches on a flag. */
static void read_parameter(struct api_call *c, void *message, const char *name, char *value)
{
    const char *text = value != NULL ? value : "true";
    size_t size = value != NULL ? MHD_http_unescape(value) : strlen(text);

    c->error = message_read_text(message, name, text, size, c->text);
    if (c->error == 0 && value == NULL && field_of(message, name)->type != PROTOBUF_C_TYPE_BOOL) {
        api_fail(c, ERR_INVALID, "\"%s\" needs a value", name);
    }
    note_value(c, message, name, text, size);
}

static void note_member(struct api_call *c, const char *name, const json_t *value)
{
    char *text;

    if (json_is_string(value)) {
        note_value(c, c->request, name, json_string_value(value), json_string_length(value));
    } else if (json_is_integer(value) || json_is_boolean(value) || json_is_null(value)) {
        text = json_dumps(value, JSON_ENCODE_ANY);
        note_value(c, c->request, name, text, text != NULL ? strlen(text) : 0);
        free(text);
    }
}

static void read_query(struct api_call *c, char *query, bool trusted)
{
    for (char *plus = query; plus != NULL && (plus = strchr(plus, '+')) != NULL;) {
        *plus = ' ';
    }
    for (char *value; c->error == 0 && (value = strsep(&query, "&")) != NULL;) {
        const char *name = strsep(&value, "=");
        bool pages = c->route->paged && (strcmp(name, "skip") == 0 || strcmp(name, "limit") == 0);

        if (name[0] != '\0' && (trusted || pages || may_set(c, name))) {
            read_parameter(c, pages ? &c->page : c->request, name, value);
        }
    }
}

/* Browsers drop the names "." and ".." from a path. So any name may have a ':' before it, which does not count. */
static void read_path(struct api_call *c, char *path)
{
    const char *field = strchr(c->route->path, '{');
    char name[NAME_SIZE];

    if (field != NULL && c->error == 0) {
        path += field - c->route->path;
        path[strcspn(path, "/")] = '\0';
        path += *path == ':';
        snprintf(name, sizeof name, "%.*s", (int)strcspn(field + 1, "}"), field + 1);
        c->error = message_read_text(c->request, name, path, MHD_http_unescape(path), c->text);
    }
}

/* A record's "value" may be a JSON object or array. Jansson would change its numbers. So this blanks it in @body, which
 * is a copy of @original, and returns its text as a string. NULL: there is none. */
static json_t *take_json_value(char *body, const char *original, size_t size)
{
    struct json_scan s = json_scan_begin((struct json_span){body, size});
    struct json_span name;
    json_t *text = NULL;
    bool in_object = json_scan_enter(&s, '{');
    char *begin = NULL;

    while (in_object && text == NULL && json_scan_member(&s, &name)) {
        bool wanted = json_span_equals(name, "value") && (json_scan_peek(&s) == '{' || json_scan_peek(&s) == '[');
        struct json_span value = json_scan_value(&s);

        begin = value.data;
        text = wanted && begin != NULL ? json_stringn_nocheck(value.data, value.size) : NULL;
    }
    memcpy(body, original, size);
    if (text != NULL) {
        memset(begin, ' ', (size_t)(s.at - begin));
        begin[0] = '0';
    }
    return text;
}

static json_t *load_body(const struct api_call *c, const char *body, size_t size, json_error_t *error)
{
    char *copy = c->route->ask == api_ask_produce ? malloc(size) : NULL;
    json_t *value = copy != NULL ? take_json_value(memcpy(copy, body, size), body, size) : NULL;
    json_t *object = json_loadb(copy != NULL ? copy : body, size, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, error);

    if (value != NULL) {
        json_object_set_new(object, "value", value); /* the member exists, so this needs no memory */
    }
    free(copy);
    return object;
}

static void read_body(struct api_call *c, const char *body, size_t size)
{
    json_error_t error = {.text = "it has more than 1 MiB"};
    json_t *object = size <= API_BODY_MAX_BYTES ? load_body(c, body, size, &error) : NULL;
    const char *name;
    json_t *value;

    if (!json_is_object(object)) {
        api_fail(c, ERR_INVALID, "the body must be a JSON object: %s", object == NULL ? error.text : "it is a list");
    }
    json_object_foreach (object, name, value) {
        if (may_set(c, name)) {
            note_member(c, name, value);
        }
    }
    c->error = c->error != 0 ? c->error : message_read_json(c->request, object, c->text);
    json_decref(object);
}

static void read_target(struct api_call *c, const char *method, char *query)
{
    const struct api_route *route = api_routes;
    char *path = strsep(&query, "?");
    char fixed[ERRMSG_SIZE];

    while (route->method != NULL && (strcmp(route->method, method) != 0 || !path_fits(route->path, path))) {
        route++;
    }
    c->route = route;
    if (route->method == NULL) {
        api_fail(c, ERR_NOT_FOUND, "there is no such address, or not with this method: see " API_PREFIX "openapi.json");
        return;
    }
    c->request = message_new(api_request_type(route));
    c->error = c->request == NULL ? ERR_NOMEM : 0;
    snprintf(fixed, sizeof fixed, "%s", route->fixed != NULL ? route->fixed : "");
    read_query(c, fixed, true);
    read_path(c, path);
    read_query(c, query, false);
}

struct api_call *api_new(const char *method, const char *target, const char *body, size_t size)
{
    char *copy = strdup(target + strlen(API_PREFIX));
    struct api_call *c = copy != NULL ? calloc(1, sizeof *c) : NULL;

    if (c != NULL) {
        c->total = -1;
        c->given = json_object();
        cairn__native__activity_request__init(&c->page);
        read_target(c, method, copy);
    }
    if (c != NULL && c->error == 0 && size > 0) {
        read_body(c, body, size);
    }
    free(copy);
    return c;
}

static void drop_parts(struct api_call *c)
{
    while (c->n_parts > 0) {
        message_free(c->parts[--c->n_parts].answer);
    }
}

void api_free(struct api_call *c)
{
    if (c != NULL) {
        drop_parts(c);
        message_free(c->request);
        json_decref(c->given);
        free(c->sample);
        free(c);
    }
}

/* ---- on the hub ---- */

/* The event names the topic, and never the terms of the search, which may be personal data themselves. */
static void audit_read(struct api_call *c)
{
    const struct service_call call = {.name = c->route->reads};
    struct service_context ctx = *c->ctx;
    const char *topic = c->route->call == CALL_DEAD_LETTERS ? service_letters_topic(c->service, c->request)
                                                            : call_key(c->request);

    ctx.call = &call;
    service_audit_read(c->service, &ctx, topic);
    c->audited = true;
}

void api_release(struct api_call *c)
{
    while (c->pending == 1 && c->then != NULL) {
        void (*then)(struct api_call *c) = c->then;

        c->then = NULL;
        then(c);
    }
    if (--c->pending == 0) {
        if (c->error == 0 && c->route->reads != NULL && c->parts[0].error == 0 && !c->audited) {
            audit_read(c);
        }
        c->done(c->data);
    }
}

void api_run(struct api_call *c, struct service *s, const struct service_context *ctx,
             const struct service_session *session, void (*done)(void *data), void *data)
{
    c->service = s;
    c->ctx = ctx;
    c->session = session;
    c->done = done;
    c->data = data;
    c->pending = 1; /* answers may come inside the calls */
    if (c->error == 0 && !service_has_joined(s)) {
        api_fail(c, ERR_LEADER_NOT_READY, "%s", service_not_joined_reason(s));
    }
    if (c->error == 0 && c->route->ask != NULL) {
        c->route->ask(c);
    } else if (c->error == 0) {
        api_ask(c, c->request);
    }
    api_release(c);
}

/* ---- the answer ---- */

static unsigned status_of(int error)
{
    switch (error) {
    case ERR_AUTHENTICATION:
        return MHD_HTTP_UNAUTHORIZED;
    case ERR_NOT_FOUND:
    case ERR_UNKNOWN_TOPIC:
    case ERR_GROUP_NOT_FOUND:
        return MHD_HTTP_NOT_FOUND;
    case ERR_TOPIC_EXISTS:
    case ERR_NON_EMPTY_GROUP:
    case ERR_UNKNOWN_MEMBER:
        return MHD_HTTP_CONFLICT;
    default:
        return service_is_refusal(error) ? MHD_HTTP_FORBIDDEN
               : err_retriable(error)    ? MHD_HTTP_SERVICE_UNAVAILABLE
                                         : MHD_HTTP_BAD_REQUEST;
    }
}

static json_t *error_json(int error, const char *text)
{
    json_t *words = text[0] != '\0' ? json_string(text) : NULL; /* NULL also if it quotes bytes that are not UTF-8 */

    return json_pack("{s:s, s:o}", "error", err_name(error), "text",
                     words != NULL ? words : json_string(err_text(error)));
}

/* Takes over @json. */
static struct api_answer answer_of(unsigned status, json_t *json, int64_t total)
{
    struct api_answer a = {status, "application/json", json_dumps(json, JSON_FLAGS), .total = total};

    if (a.text != NULL) {
        a.size = strlen(a.text) + 1;
        a.text[a.size - 1] = '\n';
    }
    json_decref(json);
    return a;
}

struct api_answer api_refusal(int error, const char *text)
{
    return answer_of(status_of(error), error_json(error, text), -1);
}

static struct api_answer refusal_of(struct api_call *c)
{
    int error = c->error != 0 ? c->error : ERR_NOMEM;
    json_t *json = error_json(error, c->text);

    (void)json_object_update_missing(json, c->details);
    json_decref(c->details);
    c->details = NULL;
    return answer_of(status_of(error), json, -1);
}

static void write_line(FILE *out, json_t *json)
{
    json_dumpf(json, out, JSON_FLAGS);
    fputc('\n', out);
    json_decref(json);
}

/* Write one step of a search, and make the request that of the next one. */
static struct api_answer answer_lines(struct api_call *c)
{
    const Cairn__Native__SearchResponse *step = c->parts[0].answer;
    const Cairn__Native__SearchProgress *p = step->progress;
    Cairn__Native__SearchRequest *m = c->request;
    struct api_answer a = {MHD_HTTP_OK, "application/x-ndjson", .total = -1};
    FILE *out = open_memstream(&a.text, &a.size);
    bool failed;

    if (out == NULL) {
        return a;
    }
    for (size_t i = 0; i < step->n_records; i++) {
        record_json(out, m->topic, step->records[i]);
    }
    if (m->progress) {
        write_line(out, json_pack("{s:o}", "progress", message_json(p)));
    }
    a.more = !p->done && (m->limit == 0 || m->limit > step->n_records);
    m->limit -= m->limit > 0 ? (uint32_t)step->n_records : 0;
    c->error = message_read_text(m, "cursor", p->cursor, strlen(p->cursor), c->text);
    c->stalls = p->stalled && !m->follow ? c->stalls + 1 : 0;
    if (c->stalls == STALLS_MAX || (!a.more && !m->progress && p->n_unreachable > 0)) {
        a.more = true; /* the line with the error */
        api_fail(c, ERR_LEADER_NOT_READY,
                 "the search is not complete: %zu of the partitions cannot be read, such as partition %u",
                 p->n_unreachable, p->unreachable[0]);
    } else if (!a.more && !m->progress && search_is_incomplete(m, p)) {
        a.more = true;
        api_fail(c, ERR_INVALID_RECORD, "the search is not complete: %.200s", p->warnings[0]);
    }
    if (!m->progress && p->n_warnings > 0 && (!a.more || c->error != 0)) {
        json_t *progress = message_json(p);

        a.warnings = json_dumps(json_object_get(progress, "warnings"), JSON_COMPACT | JSON_ENSURE_ASCII);
        json_decref(progress);
    }
    failed = ferror(out);
    if (fclose(out) != 0 || failed) {
        free(a.text);
        a.text = NULL;
    }
    return a;
}

struct api_answer api_answer(struct api_call *c)
{
    struct api_answer a;
    json_t *json = NULL;

    if (c->error == 0 && c->parts[0].error != 0) {
        api_fail(c, c->parts[0].error, "%s", c->parts[0].text);
    }
    if (c->error == 0 && c->route->lines) {
        a = answer_lines(c);
    } else {
        if (c->error == 0) {
            json = c->route->answer != NULL ? c->route->answer(c) : message_json(c->parts[0].answer);
        }
        a = json != NULL ? answer_of(MHD_HTTP_OK, json, c->total)
                         : refusal_of(c);
    }
    drop_parts(c);
    return a;
}
