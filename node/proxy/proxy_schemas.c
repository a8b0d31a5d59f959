/* Finds or registers each schema that a request names, and encodes its records on a worker. One schema is parsed at a
 * time, because a parsed one may be large.
 *
 * A new version changes what other producers write. So new schemas are registered only in a second pass, when the first
 * has shown that some record will use them. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "node/proxy/proxy_internal.h"
#include "node/registry/rest.h"
#include "node/service/schema/destination_rules.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"
#include "proto/schema/record_limits.h"
#include "proto/schema/schema_id.h"

/* A request to the registry, with the client's permissions. */
struct registration {
    struct rest_call call;
    struct proxy *proxy;
    struct task_op op;
    bool as_new; /* false: it only looks the schema up, which needs no permission to write */
    char target[(size_t)3 * REGISTRY_SUBJECT_MAX + sizeof "/subjects//versions"];
};

static struct proxy_schema *current(const struct proxy *p)
{
    return p->schemas[p->next_schema];
}

static void next_schema(struct task *t, void *data)
{
    ((struct proxy *)data)->next_schema++;
    proxy_encode(t, data);
}

/* The current schema cannot be used. */
static __attribute__((format(printf, 3, 4))) void fail_schema(struct proxy *p, enum proxy_code code, const char *format,
                                                              ...)
{
    struct proxy_schema *schema = current(p);
    char text[sizeof p->text];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (!p->v3) {
        proxy_fail(p, code, "%s", text);
    }
    for (uint32_t i = 0; p->v3 && i < p->n_records; i++) {
        if (p->records[i].data[schema->asked.part].schema == schema) {
            proxy_fail_record(p, &p->records[i], code, "%s", text);
        }
    }
}

/* ---- on a worker ---- */

/* A new schema has no id yet, so its records are only checked. */
static void encode_record(struct proxy *p, struct schema *parsed, struct proxy_record *r)
{
    const struct proxy_schema *schema = current(p);
    struct json_span *bytes = &r->data[schema->asked.part].bytes;
    char errmsg[ERRMSG_SIZE] = "";
    char *encoded = NULL;
    size_t size = 0;
    enum schema_view view = p->settings.strict_decimals ? SCHEMA_VIEW_STRICT_DECIMALS : SCHEMA_VIEW_STANDARD;
    int rv = schema_payload_encode(parsed, view, schema->id, bytes->data, bytes->size, &encoded, &size, errmsg);

    if (rv == 0 && !schema->is_new) {
        char *copy = proxy_alloc(p, size);

        *bytes = (struct json_span){copy != NULL ? memcpy(copy, encoded, size) : NULL, size};
    } else if (rv == ERR_NOMEM) {
        proxy_fail(p, PROXY_RETRIABLE, "%s", err_text(rv));
    } else if (rv == ERR_TOO_BIG) {
        proxy_fail_record(p, r, PROXY_TOO_LARGE, "the %s is too large: %s",
                          schema->asked.part == PROXY_KEY ? "key" : "value", errmsg);
        if (!p->v3) {
            proxy_fail(p, PROXY_TOO_LARGE, "records[%td]: %s", r - p->records, r->text);
        }
    } else if (rv != 0) {
        proxy_fail_record(p, r, PROXY_BAD_REQUEST, "the %s does not match its schema: %s",
                          schema->asked.part == PROXY_KEY ? "key" : "value", errmsg);
        if (!p->v3) {
            proxy_fail(p, PROXY_NOT_ENCODED, "records[%td]: %s", r - p->records, r->text);
        }
    }
    free(encoded);
}

/* The registered form of the current schema, or else the request's text. That is preferred for Protobuf, whose
 * registered form may lack the json_name options. NULL: it has failed. */
static struct schema *parse_current(struct proxy *p)
{
    const struct proxy_schema *schema = current(p);
    const struct proxy_selector *a = &schema->asked;
    char errmsg[ERRMSG_SIZE] = "out of memory";
    struct schema *parsed = NULL;
    bool is_new = schema->stored == NULL;
    int rv = is_new || (a->format == PROXY_PROTOBUF && a->text != NULL && a->id == 0)
                 ? schema_sources_parse(&schema->sources, a->format, a->text, strlen(a->text), is_new, &parsed, errmsg)
                 : schema_sources_parse_stored(&schema->sources, schema->stored, &parsed, errmsg);

    if (rv != 0) {
        fail_schema(p, PROXY_BAD_SCHEMA, "Invalid schema: %s", errmsg);
        return NULL;
    }
    return parsed;
}

static bool needs_current(const struct proxy *p, const struct proxy_record *r)
{
    return r->error == 0 && r->data[current(p)->asked.part].schema == current(p);
}

static void keep_record_names(struct proxy *p, const struct schema *parsed)
{
    char *names = NULL;
    size_t size = 0;

    if (schema_record_names(parsed, &names, &size) != 0) {
        proxy_fail(p, PROXY_RETRIABLE, "%s", err_text(ERR_NOMEM));
        return;
    }
    char *copy = proxy_alloc(p, size);

    current(p)->record_names = copy != NULL ? memcpy(copy, names, size) : NULL;
    free(names);
}

static void encode_records(void *data)
{
    struct proxy *p = data;
    struct proxy_schema *schema = current(p);
    uint32_t format = schema->stored != NULL ? schema->stored->format : (uint32_t)schema->asked.format;
    bool has_json_keys = schema->asked.part == PROXY_KEY && format == SCHEMA_JSON;
    struct schema *parsed = parse_current(p);

    if (parsed == NULL) {
        return;
    }
    keep_record_names(p, parsed);
    for (struct proxy_record *r = p->records; p->error == 0 && r < p->records + p->n_records; r++) {
        if (has_json_keys && needs_current(p, r)) {
            proxy_rewrite_key(p, r);
        }
        if (!needs_current(p, r) || r->data[schema->asked.part].bytes.data == NULL) {
            continue;
        }
        if (p->steps + schema_steps(parsed) > MIN(PROXY_STEPS_MAX, record_batch_steps_max(p->body.size))) {
            proxy_fail(p, PROXY_TOO_LARGE, "encoding the records takes too long for one request: send fewer at a time");
        } else {
            encode_record(p, parsed, r);
        }
    }
    p->steps += schema_steps(parsed);
    schema_free(parsed);
}

/* The subject stays empty after a failure. */
static void name_subject_by_record(void *data)
{
    struct proxy *p = data;
    struct proxy_schema *schema = current(p);
    bool with_topic = schema->asked.strategy == PROXY_TOPIC_RECORD_NAME;
    struct schema *parsed = parse_current(p);

    if (parsed == NULL) {
        return;
    }
    const char *name = schema_record_name(parsed);
    if (name == NULL || snprintf(schema->subject, sizeof schema->subject, "%s%s%s", with_topic ? p->topic : "",
                                 with_topic ? "-" : "", name) >= (int)sizeof schema->subject) {
        schema->subject[0] = '\0';
    }
    if (schema->subject[0] == '\0') {
        fail_schema(p, PROXY_BAD_REQUEST, "the schema has no record name or title that can be used as a subject");
    }
    schema_free(parsed);
}

/* ---- rules ---- */

/* A null, such as a timer's cancellation, has nothing that a rule could protect. */
static bool has_data(const struct proxy *p)
{
    for (const struct proxy_record *r = p->records; r < p->records + p->n_records; r++) {
        if (needs_current(p, r) && r->data[current(p)->asked.part].bytes.data != NULL) {
            return true;
        }
    }
    return false;
}

/* It needs the schema's record names, so it follows the encoding. Nothing is registered or sent before it. */
static void check_rules(struct task *t, void *data)
{
    struct proxy *p = data;
    struct proxy_schema *schema = current(p);
    const struct proxy_selector *a = &schema->asked;
    /* Of several contexts that have the id, the default one counts. */
    bool in_default = a->subject == NULL && schema->stored != NULL && registry_schema_is_in(schema->stored, "");
    struct destination d = {.schema = schema->stored,
                            .subject = a->subject != NULL ? a->subject : "",
                            .found_in = in_default ? "" : schema->subject,
                            .sources = &schema->sources,
                            .record_names = schema->record_names,
                            .topic = p->topic,
                            .is_key = a->part == PROXY_KEY};
    char why[DESTINATION_RULES_WHY_SIZE];
    enum destination_verdict verdict =
        has_data(p) ? destination_check(t->service, &p->ctx, &d, why) : DESTINATION_ALLOWS;

    if (verdict == DESTINATION_REFUSES) {
        fail_schema(p, PROXY_BAD_SCHEMA, "%s", why);
    } else if (verdict == DESTINATION_WARNS) {
        char *copy = proxy_alloc(p, strlen(why) + 1);

        schema->warning = copy != NULL ? memcpy(copy, why, strlen(why) + 1) : NULL;
    }
    next_schema(t, p);
}

/* ---- registered schemas ---- */

/* A version of the current subject that has the id. Unless the request names its subject, that of another subject will
 * do, as it does for a consumer. */
static const struct registry_version *find_by_id(struct proxy *p, const struct registry *all)
{
    struct proxy_schema *schema = current(p);
    const struct registry_schema *stored = registry_schema_of(all, schema->id, schema->subject);
    const struct registry_use *found = NULL;

    stored = stored != NULL ? stored : schema_find_in_any_context(all, schema->id, schema->subject);
    for (const struct registry_use *use = stored != NULL ? stored->users : NULL; use != NULL; use = use->next) {
        if (strcmp(use->subject->name, schema->subject) == 0) {
            return registry_version_of(use->subject, use->version);
        }
        if (schema->asked.subject == NULL &&
            service_may(p->task->service, &p->ctx, ACL_READ, ACL_SUBJECT, use->subject->name)) {
            found = use;
        }
    }
    if (found == NULL) {
        return NULL;
    }
    (void)snprintf(schema->subject, sizeof schema->subject, "%s", found->subject->name);
    return registry_version_of(found->subject, found->version);
}

/* False: it has failed. */
static bool use_version(struct proxy *p, const struct registry *all, const struct registry_version *v)
{
    struct proxy_schema *schema = current(p);

    if (service_authorize_as(p->task->service, &p->ctx, ACL_READ, ACL_SUBJECT, schema->subject) != 0) {
        fail_schema(p, PROXY_FORBIDDEN, "user %s is not authorized for \"read\" on subject \"%s\"", p->who.principal,
                    schema->subject);
    } else if (v == NULL && schema->id != 0) {
        fail_schema(p, PROXY_BAD_SCHEMA, "Invalid schema: no schema that you may read has the id %u%s", schema->id,
                    schema->asked.subject != NULL ? " in this subject" : "");
    } else if (v == NULL || (v->deleted && schema->id == 0)) {
        fail_schema(p, PROXY_BAD_REQUEST, "Schema does not exist: subject \"%s\" has %s", schema->subject,
                    schema->asked.version != 0 ? "no such version"
                                               : "no version; for data without a schema, give a \"type\"");
    } else if (schema->asked.format != PROXY_UNTYPED && (uint32_t)schema->asked.format != v->schema->format) {
        fail_schema(p, PROXY_BAD_SCHEMA, "Invalid schema: schema %u has the format %s, not %s", v->schema->id,
                    proxy_format_names[v->schema->format], proxy_format_names[schema->asked.format]);
    } else if (schema_sources_add_references(&schema->sources, all, v->schema) != 0) {
        fail_schema(p, PROXY_BAD_SCHEMA, "Invalid schema: the references of schema %u cannot be loaded", v->schema->id);
    } else {
        schema->stored = registry_schema_acquire(v->schema);
        schema->id = v->schema->id;
        schema->version = v->version;
    }
    return schema->stored != NULL;
}

static void look_up(struct task *t, void *data)
{
    struct proxy *p = data;
    const struct proxy_schema *schema = current(p);
    const struct registry *all = service_registry(t->service);

    /* The meaning of an id never changes, but the destination may have got a rule through another node. */
    if (!p->confirmed && (schema->id == 0 || has_data(p))) {
        proxy_confirm(p, look_up);
        return;
    }
    const struct registry_version *v =
        schema->id != 0 ? find_by_id(p, all)
                        : registry_version_of(registry_subject_named(all, schema->subject), schema->asked.version);

    if (!p->confirmed && v == NULL) {
        proxy_confirm(p, look_up);
    } else if (use_version(p, all, v)) {
        task_on_worker(t, encode_records, check_rules, p);
    } else {
        next_schema(t, p);
    }
}

/* ---- schemas that come with the request ---- */

static void ask_registry(struct registration *r);

static enum proxy_code code_of_status(unsigned status)
{
    switch (status) {
    case 403:
        return PROXY_FORBIDDEN;
    case 429:
        return PROXY_THROTTLED;
    default:
        return status >= 500 ? PROXY_RETRIABLE : PROXY_BAD_SCHEMA;
    }
}

static void registry_done(struct rest_call *call)
{
    struct registration *r = container_of(call, struct registration, call);
    struct proxy *p = r->proxy;
    json_t *answer = call->answer != NULL ? json_exact_load(call->answer, call->answer_size, 0, NULL) : NULL;
    const char *message = json_string_value(json_object_get(answer, "message"));
    json_int_t id = json_integer_value(json_object_get(answer, "id"));

    rest_close(call);
    if (!task_op_end(&r->op)) {
        json_decref(answer);
        return;
    }
    if (call->status == 200 && id > 0) {
        current(p)->id = (uint32_t)id;
        current(p)->is_new = false;
        p->confirmed = false; /* the new version may not be applied here yet */
        task_sleep(p->task, 0, look_up, p);
    } else if (call->status == 200 && call->dry_run && answer != NULL) {
        current(p)->is_new = true;
        task_on_worker(p->task, encode_records, check_rules, p);
    } else if (call->status == 404 && !r->as_new) {
        r->as_new = true;
        ask_registry(r);
    } else {
        fail_schema(p, message != NULL ? code_of_status(call->status) : PROXY_RETRIABLE, "subject \"%.100s\": %s",
                    current(p)->subject, message != NULL ? message : err_text(ERR_NOMEM));
        task_sleep(p->task, 0, next_schema, p);
    }
    json_decref(answer);
}

static void ask_registry(struct registration *r)
{
    struct proxy *p = r->proxy;
    char *at = stpcpy(r->target, "/subjects/");

    for (const char *c = current(p)->subject; *c != '\0'; c++) {
        at += snprintf(at, sizeof "%00", "%%%02X", (uint8_t)*c);
    }
    stpcpy(at, r->as_new ? "/versions" : "");
    task_op_begin(p->task, &r->op, NULL);
    rest_serve(p->task->service, &p->ctx, &r->call);
}

static void register_schema(struct task *t, void *data)
{
    struct proxy *p = data;
    const struct proxy_schema *schema = current(p);

    if (schema->subject[0] == '\0') {
        next_schema(t, p);
        return;
    }
    json_t *json =
        json_pack("{s:s, s:s}", "schemaType", schema_format_name(schema->asked.format), "schema", schema->asked.text);
    const char *body = task_own(t, json_dumps(json, JSON_COMPACT), free);
    struct registration *r = body != NULL ? task_alloc(t, 1, sizeof *r) : NULL;

    json_decref(json);
    if (r != NULL) {
        r->proxy = p;
        r->as_new = p->registering;
        r->call = (struct rest_call){.method = "POST",
                                     .target = r->target,
                                     .body = body,
                                     .body_size = strlen(body),
                                     .for_clear_text = true,
                                     .dry_run = !p->registering,
                                     .done = registry_done};
        ask_registry(r);
    }
}

/* Fail the records that no leader would take, so that their schema is not registered. */
static void check_destinations(struct proxy *p)
{
    const struct metadata_fsm *m = service_metadata(p->task->service);
    const struct metadata_topic *topic = metadata_fsm_topic_named(m, p->topic);
    char text[ERRMSG_SIZE];

    if (topic == NULL) {
        return;
    }
    enum follow_goal goal = metadata_fsm_rules(m, topic).follow_goal;
    service_explain_read_only(p->task->service, &topic->id, text);
    for (struct proxy_record *r = p->records; r < p->records + p->n_records; r++) {
        if (goal == FOLLOW_GOAL_COPY || goal == FOLLOW_GOAL_FENCE) {
            proxy_fail_record(p, r, PROXY_REFUSED, "%s: %s", err_name(ERR_READ_ONLY), text);
        } else if (r->partition >= (int32_t)topic->n_partitions) {
            proxy_fail_record(p, r, PROXY_NO_PARTITION, PROXY_NO_PARTITION_TEXT, r->partition);
        }
    }
}

static bool must_register(struct proxy *p)
{
    if (!current(p)->is_new) {
        return false;
    }
    check_destinations(p);
    for (const struct proxy_record *r = p->records; r < p->records + p->n_records; r++) {
        if (needs_current(p, r)) {
            return true;
        }
    }
    return false;
}

static void find_schema(struct task *t, struct proxy *p)
{
    struct proxy_schema *schema = current(p);
    const struct proxy_selector *a = &schema->asked;

    schema->id = a->id;
    if (a->subject != NULL && (a->subject[0] == '\0' || strlen(a->subject) > REGISTRY_SUBJECT_MAX)) {
        fail_schema(p, PROXY_BAD_REQUEST, "a subject has 1 to %u bytes", REGISTRY_SUBJECT_MAX);
        next_schema(t, p);
        return;
    }
    if (a->text != NULL && a->strategy != PROXY_TOPIC_NAME) {
        task_on_worker(t, name_subject_by_record, register_schema, p);
        return;
    }
    if (a->subject != NULL) {
        memcpy(schema->subject, a->subject, strlen(a->subject) + 1);
    } else {
        (void)snprintf(schema->subject, sizeof schema->subject, "%s-%s", p->topic,
                       a->part == PROXY_KEY ? "key" : "value");
    }
    (a->id == 0 && a->text != NULL ? register_schema : look_up)(t, p);
}

void proxy_encode(struct task *t, void *data)
{
    struct proxy *p = data;

    if (p->next_schema == p->n_schemas && !p->registering) {
        p->registering = true;
        p->steps = 0; /* the records of new schemas are encoded again */
        p->next_schema = 0;
    }
    while (p->error == 0 && p->registering && p->next_schema < p->n_schemas && !must_register(p)) {
        p->next_schema++;
    }
    if (p->error != 0) {
        proxy_respond(p);
    } else if (p->next_schema == p->n_schemas) {
        proxy_send(p);
    } else if (p->registering) {
        register_schema(t, p);
    } else {
        find_schema(t, p);
    }
}
