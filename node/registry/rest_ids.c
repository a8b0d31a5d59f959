/* Requests that name a schema by its id or its GUID. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "node/registry/rest_internal.h"

bool rest_may_see(const struct rest *r, const struct registry_use *use, enum acl_operation operation)
{
    return (r->query.deleted || !registry_use_is_deleted(use)) && rest_may(r, operation, use->subject);
}

/* A client may read a schema if it may read one of the subjects that have it. */
static bool may_read_schema(struct rest *r, const struct registry_schema *schema)
{
    const char *first = schema->users != NULL ? schema->users->subject->name : ACL_EVERY;

    if (!service_checks_rights(r->service, &r->ctx)) {
        return true;
    }
    for (const struct registry_use *use = schema->users; use != NULL; use = use->next) {
        if (service_has_right(r->service, &r->ctx, ACL_READ, ACL_SUBJECT, use->subject->name)) {
            return true;
        }
    }
    if (!r->confirmed && !service_may(r->service, &r->ctx, ACL_READ, ACL_SUBJECT, first)) {
        return false; /* the request runs again, and is audited then */
    }
    return service_authorize_as(r->service, &r->ctx, ACL_READ, ACL_SUBJECT, first) == 0;
}

/* ---- by id ------------------------------------------------------------------------------------------------------ */

/* The schema whose id is in the address. NULL: the request has been answered. */
static const struct registry_schema *find_schema(struct rest *r)
{
    char *end;
    unsigned long number = strtoul(r->args[0], &end, 10);
    uint32_t id = *end == '\0' && number <= INT_MAX ? (uint32_t)number : 0;
    const struct registry_schema *s = registry_schema_of(service_registry(r->service), id, r->query.subject);

    /* Only a current state shows that the default context lacks the id. */
    if ((s != NULL || r->confirmed) && registry_context_size(r->query.subject) == 0) {
        s = schema_find_in_any_context(service_registry(r->service), id, r->query.subject);
    }
    if (s == NULL || !may_read_schema(r, s)) {
        rest_fail(r, REST_NO_SCHEMA, "Schema %.40s not found.", r->args[0]);
        return NULL;
    }
    return s;
}

void rest_get_schema(struct rest *r)
{
    const struct registry_schema *s = find_schema(r);
    if (s != NULL) {
        r->max_id = r->query.fetch_max_id ? service_registry(r->service)->id_next - 1 : 0;
        rest_print_schema(r, s, REST_BY_ID);
    }
}

void rest_get_schema_text(struct rest *r)
{
    const struct registry_schema *s = find_schema(r);
    if (s != NULL) {
        rest_print_schema(r, s, REST_TEXT);
    }
}

static int compare_uses(const void *left, const void *right)
{
    const struct registry_use *a = left;
    const struct registry_use *b = right;
    int order = strcmp(a->subject->name, b->subject->name);
    return order != 0 ? order : (a->version > b->version) - (a->version < b->version);
}

/* List the subjects that have the schema, or all their versions that have it. */
static void list_uses(struct rest *r, bool versions)
{
    const struct registry_schema *schema = find_schema(r);
    struct registry_use *uses;
    bool in_context;
    size_t n = 0;

    if (schema == NULL) {
        return;
    }
    uses = rest_calloc(r, schema->uses, sizeof *uses);
    if (uses == NULL) {
        return;
    }
    in_context = registry_schema_is_in(schema, r->query.subject);
    for (const struct registry_use *use = schema->users; use != NULL; use = use->next) {
        if ((!in_context || registry_same_context(use->subject->name, r->query.subject)) &&
            rest_may_see(r, use, ACL_DESCRIBE)) {
            uses[n++] = *use;
        }
    }
    qsort(uses, n, sizeof *uses, compare_uses);
    rest_list_begin(r);
    for (size_t i = 0; i < n; i++) {
        bool repeats = !versions && i > 0 && uses[i].subject == uses[i - 1].subject;
        if (repeats || !rest_list_next(r)) {
            continue;
        }
        fputs(versions ? "{\"subject\":" : "", rest_write(r));
        json_printer_text(&r->out, uses[i].subject->name);
        if (versions) {
            fprintf(rest_write(r), ",\"version\":%u}", uses[i].version);
        }
    }
    free(uses);
    rest_list_end(r);
}

void rest_get_schema_subjects(struct rest *r)
{
    list_uses(r, false);
}

void rest_get_schema_versions(struct rest *r)
{
    list_uses(r, true);
}

/* ---- by GUID ---------------------------------------------------------------------------------------------------- */

static bool read_guid(const char *text, uint8_t guid[REGISTRY_GUID_SIZE])
{
    for (size_t i = 0; i < REGISTRY_GUID_SIZE; i++) {
        char digits[3] = "";
        text += *text == '-';
        if (strspn(text, "0123456789abcdefABCDEF") < 2) {
            return false;
        }
        memcpy(digits, text, 2);
        guid[i] = (uint8_t)strtoul(digits, NULL, 16);
        text += 2;
    }
    return *text == '\0';
}

/* The first readable schema with the GUID in the address. NULL: the request has been answered. */
static const struct registry_link *find_guid(struct rest *r)
{
    uint8_t guid[REGISTRY_GUID_SIZE];
    const struct registry_link *link =
        read_guid(r->args[0], guid) ? registry_with_guid(service_registry(r->service), guid) : NULL;

    while (link != NULL && !may_read_schema(r, link->schema)) {
        link = link->next;
    }
    if (link == NULL) {
        rest_fail(r, REST_NO_SCHEMA, "Schema %.40s not found.", r->args[0]);
    }
    return link;
}

void rest_get_schema_by_guid(struct rest *r)
{
    const struct registry_link *link = find_guid(r);
    if (link != NULL) {
        rest_print_schema(r, link->schema, REST_BY_ID);
    }
}

struct context_id {
    const char *subject; /* any one of the context */
    uint32_t id;
};

static int compare_context_ids(const void *left, const void *right)
{
    const struct context_id *a = left;
    const struct context_id *b = right;
    int order = rest_compare_contexts(a->subject, b->subject);
    return order != 0 ? order : (a->id > b->id) - (a->id < b->id);
}

void rest_get_ids_of_guid(struct rest *r)
{
    const struct registry_link *first = find_guid(r);
    struct context_id *ids;
    size_t room = 0;
    size_t n = 0;

    for (const struct registry_link *link = first; link != NULL; link = link->next) {
        room += link->schema->uses;
    }
    ids = first != NULL ? rest_calloc(r, room, sizeof *ids) : NULL;
    if (ids == NULL) {
        return;
    }
    for (const struct registry_link *link = first; link != NULL; link = link->next) {
        for (const struct registry_use *use = link->schema->users; use != NULL; use = use->next) {
            if (rest_may(r, ACL_READ, use->subject)) {
                ids[n++] = (struct context_id){use->subject->name, link->schema->id};
            }
        }
    }
    qsort(ids, n, sizeof *ids, compare_context_ids);
    rest_list_begin(r);
    for (size_t i = 0; i < n; i++) {
        if ((i == 0 || compare_context_ids(&ids[i - 1], &ids[i]) != 0) && rest_list_next(r)) {
            char name[REGISTRY_SUBJECT_MAX];
            fputs("{\"context\":", rest_write(r));
            json_printer_text(&r->out, rest_context_name(ids[i].subject, name));
            fprintf(rest_write(r), ",\"id\":%u}", ids[i].id);
        }
    }
    free(ids);
    rest_list_end(r);
}
