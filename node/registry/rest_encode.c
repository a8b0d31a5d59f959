/* Encodes JSON with a registered schema, as "cairn produce --schema" does. Confluent's API has no such request. */
#include <stdlib.h>

#include "node/registry/rest_internal.h"
#include "proto/base/base64.h"
#include "proto/schema/encrypt_rules.h"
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
    fprintf(rest_write(r), "{\"id\":%u,\"version\":%u,\"base64\":\"%s\"}", item->schema->id, item->version, text);
    free(text);
    return 0;
}

/* On a worker. */
static void encode(struct service_schema *c)
{
    struct rest *r = rest_of(c);
    struct schema *schema;

    r->work_error = schema_sources_parse_stored(&r->items[0].sources, r->items[0].schema, &schema, r->work_errmsg);
    if (r->work_error == 0) {
        r->work_error = write_encoded(r, schema);
        schema_free(schema);
    }
}

static void encoded(struct rest *r)
{
    if (r->work_error == 0) {
        rest_finish(r);
    } else if (r->work_error == ERR_NOMEM) {
        rest_fail(r, REST_STORE, "%s", err_text(ERR_NOMEM));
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
    if (encrypt_rules_in_contract(v->schema->extras)) {
        rest_fail(r, REST_NOT_PERMITTED, ENCRYPT_RULES_REFUSAL);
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
