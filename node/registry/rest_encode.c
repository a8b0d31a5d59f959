/* Encodes JSON with a registered schema, as "cairn produce --schema" does. Confluent's API has no such request. */
#include <stdlib.h>
#include <string.h>

#include "node/registry/rest_internal.h"
#include "proto/base/base64.h"
#include "proto/schema/encrypt_rules.h"

#define PREFIX_SIZE 5 /* a zero byte, and the schema id in network order */
#define JSON_MAX_BYTES (1u << 20)

/* Returns the record with its prefix in base64, which the caller frees. NULL: out of memory. */
static char *frame(uint32_t id, const char *encoded, size_t size)
{
    const uint8_t prefix[PREFIX_SIZE] = {0, (uint8_t)(id >> 24), (uint8_t)(id >> 16), (uint8_t)(id >> 8), (uint8_t)id};
    uint8_t *record = malloc(PREFIX_SIZE + size);
    char *text = record != NULL ? malloc(BASE64_SIZE(PREFIX_SIZE + size)) : NULL;

    if (text != NULL) {
        memcpy(record, prefix, PREFIX_SIZE);
        memcpy(record + PREFIX_SIZE, encoded, size);
        base64_encode(BASE64_PADDED, record, PREFIX_SIZE + size, text);
    }
    free(record);
    return text;
}

static int write_encoded(struct rest *r, struct schema *schema)
{
    const struct rest_item *item = &r->items[0];
    char *encoded;
    char *text;
    size_t size;
    int rv = schema_encode(schema, r->call->body, r->call->body_size, &encoded, &size, r->work_errmsg);

    if (rv != 0) {
        return rv;
    }
    text = frame(item->schema->id, encoded, size);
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

static bool has_encryption_rule(const struct registry_schema *schema)
{
    json_t *extras = json_exact_load(schema->extras, strlen(schema->extras), JSON_ALLOW_NUL, NULL);
    bool found =
        schema->extras[0] != '\0' && (extras == NULL || encrypt_rules_exist(json_object_get(extras, "ruleSet")));

    json_decref(extras);
    return found;
}

void rest_encode(struct rest *r)
{
    const struct registry_version *v = rest_find_version(r);
    int rv;

    if (v == NULL || !rest_add_version(r, NULL, v)) {
        return;
    }
    if (has_encryption_rule(v->schema)) {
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
