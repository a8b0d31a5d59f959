/* Requests that bring a schema: register it, find it, or check whether it fits. A worker reads the request, this node
 * gathers the schemas that it concerns, and a worker judges. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/registry/rest_post.h"
#include "proto/base/mutant.h"
#include "proto/schema/write_rules.h"

#define PACKED_MAX_BYTES (850u << 10) /* with it, the command fits in a message between nodes */

/* ---- memory ----------------------------------------------------------------------------------------------------- */

/* What was gathered and judged. An earlier attempt may have left it. */
static void free_verdict(struct rest_post *p)
{
    for (uint32_t i = 0; i < p->n_olds; i++) {
        registry_schema_release(p->olds[i].schema);
        schema_sources_clear(&p->olds[i].sources);
    }
    free(p->olds);
    p->olds = NULL;
    p->n_olds = 0;
    schema_sources_clear(&p->sources);
    free(p->packed);
    p->packed = NULL;
    schema_problems_close(&p->problems);
    registry_schema_release(p->latest);
    p->latest = NULL;
    free(p->extras_inherited);
    p->extras_inherited = NULL;
    p->n_lookups = 0;
    p->n_old_lookups = 0;
    p->loose = false;
    p->code = 0;
}

void rest_post_free(struct rest *r)
{
    struct rest_post *p = r->post;
    if (p == NULL) {
        return;
    }
    free_verdict(p);
    for (uint32_t i = 0; i < p->n_references; i++) {
        free(p->references[i].subject);
    }
    free(p->references);
    free(p->extras);
    json_decref(p->body);
    free(p);
    service_schema_leave(r->service);
}

/* ---- what it is judged with ------------------------------------------------------------------------------------- */

static int refuse_reference(struct rest *r, const struct rest_reference *ref, int error)
{
    if (error == ERR_NOT_FOUND && !r->confirmed) {
        rest_fail(r, REST_NO_VERSION, "not found"); /* confirms, and runs again */
    } else if (error == ERR_NOT_FOUND) {
        rest_fail(r, REST_INVALID_SCHEMA,
                  "Invalid schema: no schema reference found for subject \"%.512s\" and version %u", ref->subject,
                  ref->version);
    } else if (error == ERR_TOO_BIG) {
        rest_fail(r, REST_INVALID_SCHEMA,
                  "Invalid schema: it refers to more than %d others, directly or through others",
                  SCHEMA_REFERENCES_MAX);
    } else {
        rest_fail(r, REST_STORE, "%s", err_text(error));
    }
    return error;
}

static int gather_references(struct rest *r)
{
    struct rest_post *p = r->post;
    const struct registry *all = service_registry(r->service);
    bool takes_deleted = p->id != 0 || r->route->run == rest_find; /* no new version will depend on it */

    for (uint32_t i = 0; i < p->n_references; i++) {
        struct rest_reference *ref = &p->references[i];
        const struct registry_version *v;
        int rv = ERR_NOT_FOUND;

        free(ref->subject);
        ref->subject = rest_qualify_reference(all, r->args[0], ref->subject_sent);
        if (ref->subject == NULL) {
            return refuse_reference(r, ref, ERR_NOMEM);
        }
        if (!rest_authorize(r, ACL_READ, ref->subject)) {
            return ERR_FORBIDDEN;
        }
        v = registry_version_of(registry_subject_named(all, ref->subject), ref->version);
        if (v != NULL && (!v->deleted || takes_deleted)) {
            rv = schema_sources_add(&p->sources, all, ref->name, v->schema);
        }
        if (rv != 0) {
            return refuse_reference(r, ref, rv);
        }
        ref->version = v->version;
    }
    return 0;
}

static int add_old(struct rest *r, const struct registry_version *v)
{
    struct rest_old *old = &r->post->olds[r->post->n_olds++];
    old->version = v->version;
    old->schema = registry_schema_acquire(v->schema);
    return schema_sources_add_references(&old->sources, service_registry(r->service), v->schema);
}

/* The versions that the schema must fit, newest first: the one that the client names, or those that the level asks
 * for. */
static int gather_olds(struct rest *r, const struct registry_version *only)
{
    struct rest_post *p = r->post;
    const struct registry_subject *s = registry_subject_named(service_registry(r->service), r->args[0]);
    bool all = p->level == REGISTRY_BACKWARD_TRANSITIVE || p->level == REGISTRY_FORWARD_TRANSITIVE ||
               p->level == REGISTRY_FULL_TRANSITIVE;
    int rv = 0;
    if (p->level == REGISTRY_NONE || s == NULL || s->n == 0) {
        return 0;
    }
    p->olds = calloc(all ? s->n : 1, sizeof *p->olds);
    if (p->olds == NULL) {
        return ERR_NOMEM;
    }
    if (only != NULL) {
        return add_old(r, only);
    }
    for (uint32_t i = s->n; i > 0 && rv == 0 && (all || p->n_olds == 0); i--) {
        rv = s->versions[i - 1].deleted ? 0 : add_old(r, &s->versions[i - 1]);
    }
    return rv;
}

/* ---- the three requests ----------------------------------------------------------------------------------------- */

static void post_run(struct rest *r);

static void decoded(struct rest *r)
{
    if (r->post->code != 0) {
        rest_fail(r, r->post->code, "%s", r->post->errmsg);
    } else if (r->query.lenient || rest_check_contract(r)) {
        post_run(r);
    }
}

static void begin(struct rest *r)
{
    if (r->post != NULL) {
        post_run(r);
        return;
    }
    if (!rest_check_name(r, false)) {
        return;
    }
    if (r->query.force && r->route->run == rest_register) {
        rest_fail(r, REST_BAD_PARAMETER, "force=true is not supported here: set the subject's compatibility to NONE");
    } else if (!service_schema_enter(r->service)) {
        rest_fail(r, REST_UNAVAILABLE, "this node already judges %u schemas, try again", SERVICE_SCHEMAS_JUDGED_MAX);
    } else {
        r->post = calloc(1, sizeof *r->post);
        if (r->post == NULL) {
            service_schema_leave(r->service);
            rest_fail(r, REST_STORE, "%s", err_text(ERR_NOMEM));
        } else {
            rest_work(r, rest_decode, decoded);
        }
    }
}

/* The newest version of the subject with one of these identities, of which the last is the most exact. @number 0: any
 * version. NULL: none. */
static const struct registry_version *find_identity(const struct rest *r, uint8_t (*lookups)[SHA256_SIZE], uint32_t n,
                                                    uint32_t number, bool deleted)
{
    const struct registry_subject *s = registry_subject_named(service_registry(r->service), r->args[0]);

    for (uint32_t k = n; s != NULL && k > 0; k--) {
        for (uint32_t i = s->n; i > 0; i--) {
            const struct registry_version *v = &s->versions[i - 1];
            if ((deleted || !v->deleted) && (number == 0 || number == v->version) &&
                memcmp(v->schema->identity, lookups[k - 1], SHA256_SIZE) == 0) {
                return v;
            }
        }
    }
    return NULL;
}

/* The version of the subject that has the schema, or else has it without its json_name options: releases up to 0.3.0
 * stored it so, and its producers must keep their version. NULL: none. */
static const struct registry_version *find_same(const struct rest *r, bool deleted)
{
    struct rest_post *p = r->post;
    const struct registry_version *v = find_identity(r, p->lookups, p->n_lookups, 0, deleted);

    return v != NULL ? v : find_identity(r, p->old_lookups, p->n_old_lookups, p->version, deleted);
}

static void answer_find(struct rest *r)
{
    const struct registry_subject *s = registry_subject_named(service_registry(r->service), r->args[0]);
    const struct registry_version *v = find_same(r, r->query.deleted);
    if (v != NULL) {
        rest_print_version(r, v, REST_VERSION);
    } else if (s == NULL || s->n == 0 || (!r->query.deleted && registry_version_of(s, 0) == NULL)) {
        rest_fail(r, REST_NO_SUBJECT, "Subject '%.512s' not found.", r->args[0]);
    } else {
        rest_fail(r, REST_NO_SCHEMA, "Schema not found");
    }
}

static void answer_check(struct rest *r)
{
    const struct schema_problems *problems = &r->post->problems;

    if (r->post->loose && find_same(r, false) == NULL) {
        rest_fail(r, REST_INVALID_SCHEMA, "%s", r->post->errmsg);
        return;
    }
    fprintf(rest_write(r), "{\"is_compatible\":%s", problems->n == 0 ? "true" : "false");
    if (r->query.verbose) {
        fputs(",\"messages\":[", rest_write(r));
        for (uint32_t i = 0; i < problems->n; i++) {
            fputs(i > 0 ? "," : "", rest_write(r));
            json_printer_text(&r->out, problems->items[i].text);
        }
        putc(']', rest_write(r));
    }
    putc('}', rest_write(r));
    rest_finish(r);
}

static void refuse_incompatible(struct rest *r)
{
    const struct rest_post *p = r->post;
    char text[3072];
    size_t size = 0;
    for (uint32_t i = 0; i < p->problems.n && size < sizeof text; i++) {
        size += (size_t)snprintf(text + size, sizeof text - size, "%s%s", i > 0 ? "; " : "", p->problems.items[i].text);
    }
    rest_fail(r, REST_INCOMPATIBLE, "Schema being registered is incompatible with version %u: %s", p->problem_version,
              text);
}

/* @v NULL: the version was deleted again already. */
static void answer_register(struct rest *r, uint32_t id, const struct registry_version *v)
{
    /* Serializers take inherited rules from the answer. */
    if (v != NULL && (r->query.format != REST_FORMAT_DEFAULT || strcmp(v->schema->extras, r->post->extras) != 0)) {
        rest_print_version(r, v, REST_REGISTERED);
        return;
    }
    fprintf(rest_write(r), "{\"id\":%u", id);
    if (v != NULL) {
        fprintf(rest_write(r), ",\"version\":%u,\"guid\":", v->version);
        rest_print_guid(rest_write(r), v->schema);
    }
    putc('}', rest_write(r));
    rest_finish(r);
}

static void registered(struct rest *r)
{
    const struct registry_subject *s = registry_subject_named(service_registry(r->service), r->args[0]);
    const struct registry_version *found = NULL;
    uint32_t id = (uint32_t)r->schema.reply.value;

    for (uint32_t i = s == NULL ? 0 : s->n; i > 0 && found == NULL; i--) {
        const struct registry_version *v = &s->versions[i - 1];
        if (v->schema->id == id && (r->post->version == 0 ? !v->deleted : v->version == r->post->version)) {
            found = v;
        }
    }
    answer_register(r, MUTANT(SCHEMA_ID_GUESSED) ? r->post->id_guessed : id, found);
}

static void propose(struct rest *r)
{
    const struct rest_post *p = r->post;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__RegisterSchema c = CAIRN__COMMAND__REGISTER_SCHEMA__INIT;
    Cairn__Command__SchemaContent content = CAIRN__COMMAND__SCHEMA_CONTENT__INIT;
    Cairn__Command__SchemaReference references[SCHEMA_REFERENCES_MAX];
    Cairn__Command__SchemaReference *pointers[SCHEMA_REFERENCES_MAX];

    for (uint32_t i = 0; i < p->n_references; i++) {
        cairn__command__schema_reference__init(&references[i]);
        references[i].name = (char *)(uintptr_t)p->references[i].name;
        references[i].subject = p->references[i].subject;
        references[i].version = p->references[i].version;
        pointers[i] = &references[i];
    }
    content.format = p->format;
    content.text = (ProtobufCBinaryData){p->packed_size, p->packed};
    content.text_bytes = p->printed_size;
    content.references = pointers;
    content.n_references = p->n_references;
    content.extras = p->extras_inherited != NULL ? p->extras_inherited : p->extras;
    content.identity = (ProtobufCBinaryData){SHA256_SIZE, (uint8_t *)(uintptr_t)p->identity};
    c.subject = (char *)(uintptr_t)r->args[0];
    c.revision = p->revision;
    c.content = &content;
    c.id = p->id;
    c.version = p->version;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_SCHEMA;
    command.register_schema = &c;
    rest_change(r, &command, registered);
}

/* A GUID is derived from its schema, so a request can only repeat it. False: the request has been answered. */
static bool check_guid(struct rest *r, const uint8_t *identity)
{
    const json_t *sent = json_object_get(r->post->body, "guid");
    char text[UUID_TEXT_SIZE];
    struct uuid guid;

    memcpy(guid.bytes, identity, sizeof guid.bytes);
    uuid_format(&guid, text);
    if (sent == NULL || rest_is_unset(sent) ||
        (json_is_string(sent) && strcasecmp(json_string_value(sent), text) == 0)) {
        return true;
    }
    rest_fail(r, REST_INVALID_BODY, "\"guid\" cannot be chosen: this schema's is %s. Omit the field", text);
    return false;
}

static bool is_imported(const struct rest *r)
{
    const struct registry *all = service_registry(r->service);
    const struct registry_version *v = registry_version_of(registry_subject_named(all, r->args[0]), r->post->version);

    return v != NULL && v->schema == registry_schema_exactly(all, r->post->id, r->post->identity);
}

/* The version that an earlier import of the same id has stored without the json_name options. NULL: none. */
static const struct registry_version *find_substitute(const struct rest *r)
{
    struct rest_post *p = r->post;
    const struct registry_version *v = find_identity(r, p->old_lookups, p->n_old_lookups, p->version, true);

    return v != NULL && v->schema->id == p->id ? v : NULL;
}

static void finish_register(struct rest *r)
{
    const struct registry *all = service_registry(r->service);
    const struct registry_version *same = find_same(r, false);
    char rule[WRITE_RULES_WHY_SIZE];

    /* All subjects share the ids, and new ones count on from the highest. */
    if (r->post->id != 0 && !rest_authorize(r, ACL_ALTER_CONFIGS, NULL)) {
        return;
    }
    if (!check_guid(r, same != NULL ? same->schema->identity : r->post->identity)) {
        return;
    }
    if (r->post->id == 0 && same != NULL && (r->post->version == 0 || r->post->version == same->version)) {
        answer_register(r, same->schema->id, same);
        return;
    }
    if (r->call->from_mirror && is_imported(r)) {
        answer_register(r, r->post->id, NULL);
        return;
    }
    const struct registry_version *substitute = find_substitute(r);
    if (substitute != NULL) {
        answer_register(r, substitute->schema->id, substitute);
        return;
    }
    if (!r->call->from_mirror && !rest_check_writable(r)) {
        return;
    }
    if (r->post->id == 0 && !rest_check_contract(r)) { /* an import brings what its registry has accepted */
        return;
    }
    if (r->post->id == 0 && r->post->loose) {
        rest_fail(r, REST_INVALID_SCHEMA, "%s", r->post->errmsg);
    } else if (!r->call->from_mirror &&
               (r->post->id != 0) != (registry_rules_of(all, r->args[0]).mode == REGISTRY_IMPORT)) {
        rest_fail(r, REST_NOT_PERMITTED, "Subject %.512s is %sin import mode%s", r->args[0],
                  r->post->id != 0 ? "not " : "", r->post->id != 0 ? "" : ": a schema must come with its \"id\"");
    } else if (r->post->id == 0 && all->id_next > INT32_MAX && all->own_id_next == 0 &&
               registry_schema_like(all, r->post->identity, r->args[0]) == NULL) {
        rest_fail(r, REST_NOT_PERMITTED, "the schema ids have reached their limit of %d: import it with an unused id",
                  INT32_MAX);
    } else if (r->post->version == 0 && r->post->version_next > INT32_MAX) {
        rest_fail(r, REST_NOT_PERMITTED, "the subject's versions have reached their limit of %d: use another subject",
                  INT32_MAX);
    } else if (r->post->id == 0 && r->post->version != 0 && r->post->version != r->post->version_next) {
        rest_fail(r, REST_INVALID_SCHEMA, "Version is not one more than previous version: the next one is %u",
                  r->post->version_next);
    } else if (r->post->problems.n > 0) {
        refuse_incompatible(r);
    } else if (r->post->packed_size > PACKED_MAX_BYTES) {
        rest_fail(r, REST_INVALID_SCHEMA, "Invalid schema: it is larger than %u bytes even when it is compressed",
                  PACKED_MAX_BYTES);
    } else if (r->call->for_clear_text && r->post->extras_inherited != NULL &&
               write_rules_in_contract(r->post->extras_inherited, NULL, rule) == WRITE_RULES_TRANSFORM) {
        rest_fail(r, REST_NOT_PERMITTED, "the schema would inherit %s", rule);
    } else if (r->call->dry_run) {
        answer_register(r, 0, NULL);
    } else if (r->post->id == 0 && !service_schema_may_register(r->service)) { /* an import is not held up */
        rest_fail(r, REST_TOO_MANY, "more new schemas than schema.registrations.per.second allows, try again");
    } else {
        r->post->id_guessed = all->id_next;
        propose(r);
    }
}

static void judged(struct rest *r)
{
    if (r->post->code != 0) {
        rest_fail(r, r->post->code, "%s", r->post->errmsg);
    } else if (r->route->run == rest_find) {
        answer_find(r);
    } else if (r->route->run == rest_check) {
        answer_check(r);
    } else {
        finish_register(r);
    }
}

/* The version that the client wants to compare with; *only stays NULL if it names none. False: the request has been
 * answered. */
static bool find_only(struct rest *r, const struct registry_version **only)
{
    uint32_t version;
    if (r->args[1] == NULL) {
        return true;
    }
    if (!rest_version_number(r, r->args[1], &version)) {
        return false;
    }
    *only = registry_version_of(registry_subject_named(service_registry(r->service), r->args[0]), version);
    if (version != 0 && (*only == NULL || (*only)->deleted)) {
        rest_fail(r, REST_NO_VERSION, "Version %u not found.", version);
        return false;
    }
    return true;
}

static void post_run(struct rest *r)
{
    struct rest_post *p = r->post;
    const struct registry *all = service_registry(r->service);
    const struct registry_subject *s = registry_subject_named(all, r->args[0]);
    const struct registry_version *latest = registry_version_of(s, 0);
    const struct registry_rules rules = registry_rules_of(all, r->args[0]);
    const struct registry_version *only = NULL;
    int rv;

    /* Whoever may set the level to NONE may skip the check. */
    bool unchecked = r->route->run == rest_register && !r->query.check_compatibility;
    if (unchecked && !rest_authorize(r, ACL_ALTER_CONFIGS, r->args[0])) {
        return;
    }
    free_verdict(p);
    p->revision = registry_revision(all, r->args[0]);
    /* An import brings the history of a subject, which was judged where it was made. */
    p->level = r->route->run == rest_find || p->id != 0 || unchecked ? REGISTRY_NONE : rules.level;
    p->normalize = r->query.normalize || (p->id == 0 && rules.normalize == REGISTRY_NORMALIZE_ON);
    p->version_next = s != NULL ? s->version_last + 1 : 1;
    if (p->id == 0 && latest != NULL && latest->schema->extras[0] != '\0') {
        p->latest = registry_schema_acquire(latest->schema);
    }
    if (!find_only(r, &only) || gather_references(r) != 0) {
        return;
    }
    rv = gather_olds(r, only);
    if (rv != 0) {
        rest_fail(r, REST_STORE, "the earlier versions cannot be read: %s", err_text(rv));
        return;
    }
    rest_work(r, rest_judge, judged);
}

void rest_register(struct rest *r)
{
    begin(r);
}

void rest_find(struct rest *r)
{
    begin(r);
}

void rest_check(struct rest *r)
{
    begin(r);
}
