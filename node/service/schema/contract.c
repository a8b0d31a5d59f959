#include "node/service/schema/contract.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/schema/schema_sources.h"
#include "proto/base/cursor.h"
#include "proto/schema/schema_id.h"

/* A record names its schema with one of these bytes, followed by the id or the GUID. */
#define MAGIC_ID 0
#define MAGIC_GUID 1
#define GUID_SIZE 16

struct contract_term {
    uint32_t id;
    const struct registry_schema *schema; /* acquired */
    struct schema_sources sources;
    _Atomic(struct schema *) parsed; /* NULL: no record has needed it yet */
};

static int compare_ids(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a;
    uint32_t y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

struct contract *contract_new(const struct registry *r, const char *subject)
{
    const struct registry_subject *s = registry_subject_named(r, subject);
    uint32_t n = s == NULL ? 0 : s->n;
    struct contract *c = calloc(1, sizeof *c);
    bool ok;

    if (c == NULL) {
        return NULL;
    }
    c->holders = 1;
    c->revision = s == NULL ? 0 : s->revision;
    c->subject = strdup(subject);
    c->terms = calloc(n + 1, sizeof *c->terms);
    ok = c->subject != NULL && c->terms != NULL;
    for (uint32_t i = 0; ok && i < n; i++) {
        if (!s->versions[i].deleted) {
            struct contract_term *term = &c->terms[c->n++];
            term->schema = registry_schema_acquire(s->versions[i].schema);
            term->id = term->schema->id;
            ok = schema_sources_add_references(&term->sources, r, term->schema) != ERR_NOMEM;
        }
    }
    if (!ok) {
        contract_release(c);
        return NULL;
    }
    qsort(c->terms, c->n, sizeof *c->terms, compare_ids);
    return c;
}

void contract_release(struct contract *c)
{
    if (c == NULL || --c->holders > 0) {
        return;
    }
    for (uint32_t i = 0; i < c->n; i++) {
        schema_free(c->terms[i].parsed);
        schema_sources_clear(&c->terms[i].sources);
        registry_schema_release(c->terms[i].schema);
    }
    free(c->terms);
    free(c->subject);
    free(c);
}

bool contract_is_current(const struct contract *c, const struct registry *r)
{
    const struct registry_subject *s = registry_subject_named(r, c->subject);
    return c->revision == (s == NULL ? 0 : s->revision);
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

/* Newer serializers can name the schema in a header; out->value_length stays negative if none does. False: several
 * such headers differ. Some readers take the first and some the last. */
static bool find_header(struct record record, bool key, struct record_header *out)
{
    struct record_header h;

    *out = (struct record_header){.value_length = -1};
    while (record_header_next(&record, &h)) {
        if (!schema_id_is_header(h.key, (size_t)h.key_length, key)) {
            continue;
        }
        if (out->key != NULL && (h.value_length != out->value_length ||
                                 (h.value_length > 0 && memcmp(h.value, out->value, (size_t)h.value_length) != 0))) {
            return false;
        }
        *out = h;
    }
    return true;
}

/* *@id is 0 after a GUID. @from fails if it names no schema. NULL: the schema is not in the contract. */
static struct contract_term *read_term(const struct contract *c, struct cursor *from, uint32_t *id)
{
    uint8_t magic = cursor_u8(from);
    const uint8_t *guid = magic == MAGIC_GUID ? cursor_bytes(from, GUID_SIZE) : NULL;

    *id = magic == MAGIC_ID ? (uint32_t)cursor_i32_be(from) : 0;
    from->failed |= magic > MAGIC_GUID;
    for (uint32_t i = c->n; guid != NULL && i-- > 0;) {
        if (memcmp(c->terms[i].schema->identity, guid, GUID_SIZE) == 0) {
            return &c->terms[i];
        }
    }
    return bsearch(id, c->terms, c->n, sizeof *c->terms, compare_ids);
}

/* Two workers may parse the same schema. The first result stays. */
static int parse_term(struct contract_term *term)
{
    char errmsg[ERRMSG_SIZE];
    struct schema *none = NULL;
    struct schema *s;

    if (term->parsed == NULL) {
        int rv = schema_sources_parse_stored(&term->sources, term->schema, &s, errmsg);
        if (rv != 0) {
            return rv;
        }
        if (term->schema->extras[0] != '\0' && schema_set_contract(s, term->schema->extras) != 0) {
            schema_free(s);
            return ERR_NOMEM;
        }
        if (!atomic_compare_exchange_strong(&term->parsed, &none, s)) {
            schema_free(s);
        }
    }
    return 0;
}

static int check_bytes(struct contract_term *term, const struct schema_record *record, struct schema_fault *fault)
{
    int rv = parse_term(term);

    if (rv != 0) {
        fault->what = "this node cannot parse the schema";
        return rv;
    }
    return schema_check(term->parsed, record, fault);
}

int contract_check(struct contract *c, const struct record *record, bool key, bool full, size_t *steps,
                   struct record_budget *budget, char *text, size_t size)
{
    const char *side = key ? "key" : "value";
    int32_t length = key ? record->key_length : record->value_length;
    struct schema_fault fault = {0};
    struct schema_record bytes = {.budget = budget};
    struct contract_term *term;
    struct cursor payload;
    struct cursor header;
    struct cursor *name = &payload;
    struct record_header named;
    uint32_t id;
    int rv;

    if (length < 0) {
        return 0;
    }
    if (!find_header(*record, key, &named)) {
        snprintf(text, size, "the record has different headers __%s_schema_id: send only one", side);
        return ERR_INVALID_RECORD;
    }
    if (named.value_length >= 0) {
        cursor_init(&header, named.value, (size_t)named.value_length);
        name = &header;
    }
    cursor_init(&payload, key ? record->key : record->value, (size_t)length);
    term = read_term(c, name, &id);
    if (cursor_failed(name)) {
        snprintf(text, size, "the %s names no schema: write it with a serializer that uses the schema registry", side);
        return ERR_INVALID_RECORD;
    }
    if (term == NULL) {
        snprintf(text, size, "the %s names %s%.0u, which is not registered under the subject %s", side,
                 id != 0 ? "schema " : "a schema", id, c->subject);
        return ERR_NOT_FOUND;
    }
    if (!full) {
        return 0;
    }
    if (name == &header) {
        bytes.path_size = cursor_left(&header);
        bytes.path = cursor_bytes(&header, bytes.path_size);
    }
    bytes.size = cursor_left(&payload);
    bytes.bytes = cursor_bytes(&payload, bytes.size);
    rv = check_bytes(term, &bytes, &fault);
    *steps += fault.steps;
    if (rv == 0 || rv == ERR_NOMEM) {
        return rv;
    }
    snprintf(text, size, "the %s does not fit schema %u%s%.60s: %s", side, term->id,
             fault.field != NULL ? " in the field " : "", fault.field != NULL ? fault.field : "", fault.what);
    return ERR_INVALID_RECORD;
}
