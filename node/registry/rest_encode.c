/* Encodes JSON with a registered schema, as "cairn produce --schema" does, and tells that command whether it may.
 * Confluent's API has no such requests. */
#include <stdlib.h>

#include "node/registry/rest_internal.h"
#include "node/service/schema/destination_rules.h"
#include "node/service/service_rights.h"
#include "proto/base/base64.h"
#include "proto/schema/schema_id.h"

#define JSON_MAX_BYTES (1u << 20)

static int write_encoded(struct rest *r, struct schema *schema)
{
    const struct rest_item *item = &r->items[0];
    char *encoded;
    char *text;
    size_t size;
    int rv = schema_payload_encode(schema, SCHEMA_VIEW_READABLE, item->schema->id, r->call->body, r->call->body_size,
                                   &encoded, &size, r->work_errmsg);

    if (rv != 0) {
        return rv;
    }
    text = malloc(BASE64_SIZE(size));
    if (text != NULL) {
        base64_encode(BASE64_PADDED, encoded, size, text);
    }
    free(encoded);
    if (text == NULL) {
        return ERR_NOMEM;
    }
    fprintf(rest_write(r), "{\"id\":%u,\"version\":%u,\"base64\":\"%s\"", item->schema->id, item->version, text);
    free(text);
    return 0;
}

/* On a worker. It leaves the answer's object open for finish(). */
static void encode(struct service_schema *c)
{
    struct rest *r = rest_of(c);
    struct schema *schema;
    size_t size = 0;

    r->work_error = schema_sources_parse_stored(&r->items[0].sources, r->items[0].schema, &schema, r->work_errmsg);
    if (r->work_error != 0) {
        return;
    }
    free(r->record_names);
    r->record_names = NULL;
    r->work_error = schema_record_names(schema, &r->record_names, &size);
    if (r->work_error == 0 && r->route->run == rest_encode) {
        r->work_error = write_encoded(r, schema);
    } else if (r->work_error == 0) {
        (void)fprintf(rest_write(r), "{\"id\":%u", r->items[0].schema->id);
    }
    schema_free(schema);
}

/* Unless the request names a topic, it is that of the subject. */
static enum destination_verdict check_rules(const struct rest *r, char why[DESTINATION_RULES_WHY_SIZE])
{
    char topic[METADATA_NAME_MAX + 1] = "";
    const char *suffix = registry_topic_of(r->args[0], topic, sizeof topic);
    struct destination d = {.schema = r->items[0].schema,
                            .subject = r->args[0],
                            .found_in = r->args[0],
                            .sources = &r->items[0].sources,
                            .record_names = r->record_names,
                            .topic = r->query.topic != NULL ? r->query.topic : topic,
                            .is_key = r->query.topic != NULL ? r->query.is_key : suffix != NULL && suffix[1] == 'k'};

    /* A client learns nothing about a topic that would refuse its record anyway. */
    if (!service_may(r->service, &r->ctx, ACL_WRITE, ACL_TOPIC, d.topic)) {
        d.topic = "";
    }
    return destination_check(r->service, &r->ctx, &d, why);
}

/* @warning may be NULL. */
static void finish(struct rest *r, char *warning)
{
    if (warning != NULL) {
        (void)fputs(",\"warning\":", rest_write(r));
        rest_print_message(r, warning);
    }
    (void)fputc('}', rest_write(r));
    rest_finish(r);
}

static void encoded(struct rest *r)
{
    char why[DESTINATION_RULES_WHY_SIZE];
    enum destination_verdict verdict = check_rules(r, why);

    if (verdict == DESTINATION_REFUSES) {
        rest_fail(r, REST_NOT_PERMITTED, "%s", why);
    } else if (r->work_error == 0) {
        finish(r, verdict == DESTINATION_WARNS ? why : NULL);
    } else if (r->work_error == ERR_NOMEM) {
        rest_fail(r, REST_STORE, "%s", err_text(ERR_NOMEM));
    } else if (r->work_error == ERR_TOO_BIG) {
        rest_fail(r, REST_TOO_LARGE, "the record is too large: %s", r->work_errmsg);
    } else {
        rest_fail(r, REST_INVALID_BODY, "the JSON does not match version %u of the schema%s%s", r->items[0].version,
                  r->work_errmsg[0] != '\0' ? ": " : "", r->work_errmsg);
    }
}

void rest_encode(struct rest *r)
{
    const struct registry_version *v = rest_find_version(r);
    int rv;

    if (v == NULL || !rest_add_version(r, NULL, v)) {
        return;
    }
    if (r->call->body_size > JSON_MAX_BYTES) {
        rest_fail(r, REST_TOO_LARGE, "the JSON is larger than 1 MiB");
        return;
    }
    rv = schema_sources_add_references(&r->items[0].sources, service_registry(r->service), v->schema);
    if (rv != 0) {
        rest_fail(r, REST_STORE, "%s", err_text(rv));
        return;
    }
    rest_work(r, encode, encoded);
}

void rest_check_rules(struct rest *r)
{
    rest_encode(r); /* its worker tells the routes apart */
}
