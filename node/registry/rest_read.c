/* Requests that only read. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "node/registry/rest_internal.h"
#include "node/service/service_view.h"
#include "proto/base/uuid.h"

/* ---- what a request names --------------------------------------------------------------------------------------- */

bool rest_version_number(struct rest *r, const char *word, uint32_t *version)
{
    char *end;
    long number = strtol(word, &end, 10);
    if (strcmp(word, "latest") == 0 || strcmp(word, "-1") == 0) {
        *version = 0;
        return true;
    }
    if (*end != '\0' || end == word || number < 1 || number > INT_MAX) {
        rest_fail(r, REST_INVALID_VERSION, "\"%.40s\" is no version: give a number from 1 to 2147483647, or \"latest\"",
                  word);
        return false;
    }
    *version = (uint32_t)number;
    return true;
}

/* The subject in the address. With deleted versions only, it counts if the client asks for deleted ones. NULL: the
 * request has been answered. */
static const struct registry_subject *find_subject(struct rest *r)
{
    const struct registry_subject *s = registry_subject_named(service_registry(r->service), r->args[0]);
    if (s == NULL || s->n == 0 || (registry_versions_alive(s) == 0 && !r->query.deleted)) {
        rest_fail(r, REST_NO_SUBJECT, "Subject '%.512s' not found.", r->args[0]);
        return NULL;
    }
    return s;
}

/* The version in the address. NULL: the request has been answered. */
static const struct registry_version *find_version(struct rest *r)
{
    const struct registry_subject *s;
    const struct registry_version *v;
    uint32_t version;
    if (!rest_version_number(r, r->args[1], &version)) {
        return NULL;
    }
    s = find_subject(r);
    if (s == NULL) {
        return NULL;
    }
    v = registry_version_of(s, version);
    if (v == NULL && version == 0 && r->query.deleted) {
        v = &s->versions[s->n - 1];
    }
    if (v == NULL || (v->deleted && !r->query.deleted)) {
        rest_fail(r, REST_NO_VERSION, "Version %.40s not found.", r->args[1]);
        return NULL;
    }
    return v;
}

/* A client may read a schema if it may read one of the subjects that have it. */
static bool may_read_schema(struct rest *r, const struct registry_schema *schema)
{
    const char *first = NULL;

    if (!service_checks_rights(r->service, &r->ctx)) {
        return true;
    }
    for (const struct registry_subject *s = service_registry(r->service)->subjects; s != NULL; s = s->hh.next) {
        for (uint32_t i = 0; i < s->n; i++) {
            if (s->versions[i].schema != schema) {
                continue;
            }
            if (service_has_right(r->service, &r->ctx, ACL_READ, ACL_SUBJECT, s->name)) {
                return true;
            }
            first = first != NULL ? first : s->name;
        }
    }
    first = first != NULL ? first : ACL_EVERY;
    if (!r->confirmed && !service_may(r->service, &r->ctx, ACL_READ, ACL_SUBJECT, first)) {
        return false; /* the request runs again, and is audited then */
    }
    return service_authorize_as(r->service, &r->ctx, ACL_READ, ACL_SUBJECT, first) == 0;
}

static bool may(const struct rest *r, enum acl_operation operation, const struct registry_subject *s)
{
    return service_may(r->service, &r->ctx, operation, ACL_SUBJECT, s->name);
}

/* The schema whose id is in the address. NULL: the request has been answered. */
static const struct registry_schema *find_schema(struct rest *r)
{
    char *end;
    unsigned long id = strtoul(r->args[0], &end, 10);
    const struct registry_schema *s =
        *end != '\0' || id > INT_MAX ? NULL : registry_schema_of(service_registry(r->service), (uint32_t)id);
    if (s == NULL || !may_read_schema(r, s)) {
        rest_fail(r, REST_NO_SCHEMA, "Schema %.40s not found.", r->args[0]);
        return NULL;
    }
    return s;
}

static void print_one(struct rest *r, const struct registry_schema *schema, const char *subject, uint32_t version,
                      enum rest_shape shape)
{
    if (rest_add_item(r, schema, subject, version) != 0) {
        rest_fail(r, REST_STORE, "%s", err_text(ERR_NOMEM));
    } else {
        rest_print_items(r, shape);
    }
}

/* ---- subjects --------------------------------------------------------------------------------------------------- */

static bool is_asked_for(const struct rest *r, const struct registry_subject *s)
{
    return s->n > 0 && strncmp(s->name, r->query.prefix, strlen(r->query.prefix)) == 0 &&
           (r->query.deleted || registry_versions_alive(s) > 0);
}

void rest_get_subjects(struct rest *r)
{
    FILE *f = rest_write(r);
    unsigned n = 0;
    putc('[', f);
    for (const struct registry_subject *s = service_registry(r->service)->subjects; s != NULL; s = s->hh.next) {
        if (is_asked_for(r, s) && may(r, ACL_DESCRIBE, s)) {
            fputs(n++ > 0 ? "," : "", f);
            json_printer_text(&r->out, s->name);
        }
    }
    putc(']', f);
    rest_finish(r);
}

void rest_get_versions(struct rest *r)
{
    const struct registry_subject *s = find_subject(r);
    unsigned n = 0;
    if (s == NULL) {
        return;
    }
    putc('[', rest_write(r));
    for (uint32_t i = 0; i < s->n; i++) {
        if (!s->versions[i].deleted || r->query.deleted) {
            fprintf(rest_write(r), "%s%u", n++ > 0 ? "," : "", s->versions[i].version);
        }
    }
    putc(']', rest_write(r));
    rest_finish(r);
}

void rest_get_version(struct rest *r)
{
    const struct registry_version *v = find_version(r);
    if (v != NULL) {
        print_one(r, v->schema, r->args[0], v->version, REST_VERSION);
    }
}

void rest_get_version_text(struct rest *r)
{
    const struct registry_version *v = find_version(r);
    if (v != NULL) {
        print_one(r, v->schema, NULL, 0, REST_TEXT);
    }
}

static int compare_ids(const void *left, const void *right)
{
    uint32_t a = *(const uint32_t *)left;
    uint32_t b = *(const uint32_t *)right;
    return (a > b) - (a < b);
}

/* The ids of the schemas that the client may read, sorted. The caller frees them. NULL: no memory. */
static uint32_t *readable_ids(const struct rest *r, size_t *n)
{
    const struct registry_subject *first = service_registry(r->service)->subjects;
    size_t room = 1;
    uint32_t *ids;

    for (const struct registry_subject *s = first; s != NULL; s = s->hh.next) {
        room += s->n;
    }
    *n = 0;
    ids = calloc(room, sizeof *ids);
    if (ids == NULL) {
        return NULL;
    }
    for (const struct registry_subject *s = first; s != NULL; s = s->hh.next) {
        for (uint32_t i = may(r, ACL_READ, s) ? s->n : 0; i > 0; i--) {
            ids[(*n)++] = s->versions[i - 1].schema->id;
        }
    }
    qsort(ids, *n, sizeof *ids, compare_ids);
    return ids;
}

void rest_get_referrers(struct rest *r)
{
    const struct registry_version *v = find_version(r);
    const struct registry_schema *s = NULL;
    uint32_t *readable;
    size_t n_readable;
    unsigned n = 0;
    if (v == NULL) {
        return;
    }
    readable = readable_ids(r, &n_readable);
    if (readable == NULL) {
        rest_fail(r, REST_STORE, "%s", err_text(ERR_NOMEM));
        return;
    }
    putc('[', rest_write(r));
    while ((s = registry_referrer(service_registry(r->service), r->args[0], v->version, s)) != NULL) {
        if (bsearch(&s->id, readable, n_readable, sizeof *readable, compare_ids) != NULL) {
            fprintf(rest_write(r), "%s%u", n++ > 0 ? "," : "", s->id);
        }
    }
    free(readable);
    putc(']', rest_write(r));
    rest_finish(r);
}

/* ---- schemas ---------------------------------------------------------------------------------------------------- */

/* Add the versions of @s to the list. False: the list is full, or there is no memory. */
static bool list_versions(struct rest *r, const struct registry_subject *s, uint32_t *skipped)
{
    for (uint32_t i = 0; i < s->n; i++) {
        const struct registry_version *v = &s->versions[i];
        if ((v->deleted && !r->query.deleted) || (r->query.latest_only && v != registry_version_of(s, 0))) {
            continue;
        }
        if (*skipped < r->query.offset) {
            ++*skipped;
        } else if (r->n_items == r->query.limit || rest_add_item(r, v->schema, s->name, v->version) != 0) {
            return false;
        } else {
            r->items[r->n_items - 1].deleted = v->deleted;
        }
    }
    return true;
}

void rest_get_schemas(struct rest *r)
{
    uint32_t skipped = 0;
    uint64_t bytes = 0;
    for (const struct registry_subject *s = service_registry(r->service)->subjects; s != NULL; s = s->hh.next) {
        if (is_asked_for(r, s) && may(r, ACL_READ, s) && !list_versions(r, s, &skipped)) {
            break;
        }
    }
    for (uint32_t i = 0; i < r->n_items && !r->query.no_texts; i++) {
        bytes += r->items[i].schema->text_bytes;
    }
    if (bytes > REST_LIST_MAX_BYTES) {
        rest_fail(r, REST_TOO_LARGE, "these %u schemas have more than %u bytes. Ask for fewer, with limit=N&offset=M",
                  r->n_items, REST_LIST_MAX_BYTES);
        return;
    }
    rest_print_items(r, REST_LIST);
}

void rest_get_types(struct rest *r)
{
    putc('[', rest_write(r));
    for (uint32_t format = 1; schema_format_name(format) != NULL; format++) {
        fprintf(rest_write(r), "%s\"%s\"", format > 1 ? "," : "", schema_format_name(format));
    }
    putc(']', rest_write(r));
    rest_finish(r);
}

void rest_get_schema(struct rest *r)
{
    const struct registry_schema *s = find_schema(r);
    if (s != NULL) {
        print_one(r, s, NULL, 0, REST_BY_ID);
    }
}

void rest_get_schema_text(struct rest *r)
{
    const struct registry_schema *s = find_schema(r);
    if (s != NULL) {
        print_one(r, s, NULL, 0, REST_TEXT);
    }
}

void rest_get_schema_by_guid(struct rest *r)
{
    const struct registry_schema *s = service_registry(r->service)->by_id;
    char text[UUID_TEXT_SIZE];
    struct uuid guid;
    for (; s != NULL; s = s->by_id.next) {
        memcpy(guid.bytes, s->identity, sizeof guid.bytes);
        if (strcasecmp(uuid_format(&guid, text), r->args[0]) == 0 && may_read_schema(r, s)) {
            print_one(r, s, NULL, 0, REST_BY_ID);
            return;
        }
    }
    rest_fail(r, REST_NO_SCHEMA, "Schema %.40s not found.", r->args[0]);
}

/* The subjects and versions that have a schema, each printed by @print. */
static void
print_uses(struct rest *r,
           void (*print)(struct rest *r, const struct registry_subject *s, const struct registry_version *v), bool once)
{
    const struct registry_schema *schema = find_schema(r);
    unsigned n = 0;
    if (schema == NULL) {
        return;
    }
    putc('[', rest_write(r));
    for (const struct registry_subject *s = service_registry(r->service)->subjects; s != NULL; s = s->hh.next) {
        for (uint32_t i = 0; i < s->n; i++) {
            if (s->versions[i].schema == schema && (!s->versions[i].deleted || r->query.deleted) &&
                may(r, ACL_DESCRIBE, s)) {
                fputs(n++ > 0 ? "," : "", rest_write(r));
                print(r, s, &s->versions[i]);
                if (once) {
                    break;
                }
            }
        }
    }
    putc(']', rest_write(r));
    rest_finish(r);
}

static void print_subject(struct rest *r, const struct registry_subject *s, const struct registry_version *v)
{
    json_printer_text(&r->out, s->name);
}

static void print_version(struct rest *r, const struct registry_subject *s, const struct registry_version *v)
{
    fputs("{\"subject\":", rest_write(r));
    json_printer_text(&r->out, s->name);
    fprintf(rest_write(r), ",\"version\":%u}", v->version);
}

void rest_get_schema_subjects(struct rest *r)
{
    print_uses(r, print_subject, true);
}

void rest_get_schema_versions(struct rest *r)
{
    print_uses(r, print_version, false);
}

/* ---- the registry itself ---------------------------------------------------------------------------------------- */

void rest_get_root(struct rest *r)
{
    fputs("{}", rest_write(r));
    rest_finish(r);
}

void rest_get_contexts(struct rest *r)
{
    fputs("[\".\"]", rest_write(r)); /* the default one */
    rest_finish(r);
}

void rest_get_cluster_id(struct rest *r)
{
    struct uuid id = service_cluster_id(r->service);
    char text[UUID_TEXT_SIZE];
    fprintf(rest_write(r),
            "{\"scope\":{\"path\":[],\"clusters\":{\"kafka-cluster\":\"%s\",\"schema-registry-cluster\":\"cairn\"}},"
            "\"id\":\"\"}",
            uuid_format(&id, text));
    rest_finish(r);
}

void rest_get_program_version(struct rest *r)
{
    fputs("{\"version\":", rest_write(r));
    json_printer_text(&r->out, service_version(r->service));
    fputs(",\"commitId\":\"\"}", rest_write(r));
    rest_finish(r);
}
