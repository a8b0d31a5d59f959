/* The rules for new schemas: compatibility levels and modes, of one subject or of all. And deletion. */
#include <stdlib.h>
#include <string.h>

#include "node/registry/rest_internal.h"

struct rule {
    const char *const *values; /* by number; 0: not set */
    uint32_t end;
    const char *key_get; /* Confluent's API reads and writes the level under different names */
    const char *key_put;
    enum rest_code invalid;
    enum rest_code not_set;
    const char *what;
    uint32_t (*effective)(const struct registry *r, const char *subject);
};

static const char *const level_names[] = {
#define X(name, number) [number] = #name,
    REGISTRY_LEVELS(X)
#undef X
};

static const char *const mode_names[] = {
#define X(name, number) [number] = #name,
    REGISTRY_MODES(X)
#undef X
};

static const struct rule level = {level_names,        REGISTRY_LEVEL_END, "compatibilityLevel", "compatibility",
                                  REST_INVALID_LEVEL, REST_NO_LEVEL,      "compatibility",      registry_level_of};
static const struct rule mode = {mode_names,        REGISTRY_MODE_END, "mode", "mode",
                                 REST_INVALID_MODE, REST_NO_MODE,      "mode", registry_mode_of};

/* What was set for the subject, or for all of them without a subject. 0: nothing. */
static uint32_t own_value(const struct rest *r, const struct rule *rule)
{
    const struct registry *all = service_registry(r->service);
    const struct registry_subject *s = r->args[0] == NULL ? NULL : registry_subject_named(all, r->args[0]);
    if (r->args[0] == NULL) {
        return rule == &level ? all->level : all->mode;
    }
    return s == NULL ? 0 : rule == &level ? s->level : s->mode;
}

static void answer_value(struct rest *r, const char *key, const struct rule *rule, uint32_t value)
{
    fprintf(rest_write(r), "{\"%s\":\"%s\"}", key, rule->values[value]);
    rest_finish(r);
}

static void get_value(struct rest *r, const struct rule *rule)
{
    uint32_t value = own_value(r, rule);
    if (value == 0 && r->args[0] != NULL && !r->query.default_to_global) {
        rest_fail(r, rule->not_set, "Subject '%.512s' does not have subject-level %s configured", r->args[0],
                  rule->what);
        return;
    }
    /* "" is no subject's name, so it gives the rule for all */
    answer_value(r, rule->key_get, rule, value != 0 ? value : rule->effective(service_registry(r->service), ""));
}

static void change_value(struct rest *r, const struct rule *rule, uint32_t value, void (*changed)(struct rest *r))
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetSchemaRules c = CAIRN__COMMAND__SET_SCHEMA_RULES__INIT;
    c.subject = (char *)(uintptr_t)(r->args[0] == NULL ? "" : r->args[0]);
    c.has_level = rule == &level;
    c.has_mode = rule == &mode;
    c.level = c.has_level ? value : 0;
    c.mode = c.has_mode ? value : 0;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_SCHEMA_RULES;
    command.set_schema_rules = &c;
    r->value = value;
    rest_change(r, &command, changed);
}

/* The value in the request's body. 0: the request has been answered. */
static uint32_t read_value(struct rest *r, const struct rule *rule)
{
    json_t *body = json_loadb(r->call->body, r->call->body_size < REST_RULE_MAX_BYTES ? r->call->body_size : 0, 0, NULL);
    const char *word = json_string_value(json_object_get(body, rule->key_put));
    uint32_t value = rule->end;
    if (word != NULL) {
        for (value = 1; value < rule->end && strcmp(word, rule->values[value]) != 0; value++) {
        }
    }
    if (value == rule->end) {
        char allowed[256] = "";
        for (uint32_t i = 1; i < rule->end; i++) {
            strcat(strcat(allowed, i > 1 ? ", " : ""), rule->values[i]);
        }
        rest_fail(r, rule->invalid, "Invalid %s. Send {\"%s\":\"...\"} with one of %s", rule->what, rule->key_put,
                  allowed);
        value = 0;
    }
    json_decref(body);
    return value;
}

static void put_done(struct rest *r)
{
    const struct rule *rule = r->route->run == rest_put_level ? &level : &mode;
    answer_value(r, rule->key_put, rule, r->value);
}

static void delete_done(struct rest *r)
{
    const struct rule *rule = r->route->run == rest_delete_level ? &level : &mode;
    answer_value(r, rule->key_get, rule, r->value);
}

static void put_value(struct rest *r, const struct rule *rule)
{
    uint32_t value = read_value(r, rule);
    if (value != 0) {
        change_value(r, rule, value, put_done);
    }
}

static void delete_value(struct rest *r, const struct rule *rule)
{
    uint32_t value = own_value(r, rule);
    if (value == 0 && r->args[0] != NULL) {
        rest_fail(r, rule->not_set, "Subject '%.512s' does not have subject-level %s configured", r->args[0],
                  rule->what);
        return;
    }
    change_value(r, rule, 0, delete_done);
    r->value = value != 0 ? value : rule->effective(service_registry(r->service), "");
}

void rest_get_level(struct rest *r)
{
    get_value(r, &level);
}

void rest_put_level(struct rest *r)
{
    put_value(r, &level);
}

void rest_delete_level(struct rest *r)
{
    delete_value(r, &level);
}

void rest_get_mode(struct rest *r)
{
    get_value(r, &mode);
}

void rest_put_mode(struct rest *r)
{
    put_value(r, &mode);
}

void rest_delete_mode(struct rest *r)
{
    delete_value(r, &mode);
}

/* ---- deletion --------------------------------------------------------------------------------------------------- */

static void deletion_done(struct rest *r)
{
    /* The state has changed, so the numbers were written before. */
    rest_finish(r);
}

/* Why @v cannot be deleted now. False: it can. */
static bool refuse_deletion(struct rest *r, const struct registry_version *v)
{
    if (r->query.permanent && !v->deleted) {
        rest_fail(r, r->args[1] == NULL ? REST_SUBJECT_NOT_DELETED : REST_VERSION_NOT_DELETED,
                  "Subject '%.512s' Version %u was not deleted first before being permanently deleted", r->args[0],
                  v->version);
    } else if (!r->query.permanent && v->deleted && r->args[1] != NULL) {
        rest_fail(r, REST_VERSION_DELETED,
                  "Subject '%.512s' Version %u was soft deleted. Set permanent=true to delete permanently", r->args[0],
                  v->version);
    } else if (registry_referrer(service_registry(r->service), r->args[0], v->version, NULL) != NULL) {
        rest_fail(r, REST_REFERENCED, "One or more references exist to the schema {subject=%.512s,version=%u}",
                  r->args[0], v->version);
    } else {
        return false;
    }
    return true;
}

static void propose_deletion(struct rest *r, uint32_t version)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DeleteSchema c = CAIRN__COMMAND__DELETE_SCHEMA__INIT;
    c.subject = (char *)(uintptr_t)r->args[0];
    c.revision = registry_revision(service_registry(r->service), r->args[0]);
    c.version = version;
    c.permanent = r->query.permanent;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_SCHEMA;
    command.delete_schema = &c;
    rest_change(r, &command, deletion_done);
}

/* Delete the version in the address, or all. */
void rest_delete_versions(struct rest *r)
{
    const struct registry *all = service_registry(r->service);
    const struct registry_subject *s = registry_subject_named(all, r->args[0]);
    uint32_t version = 0;
    unsigned n = 0;

    if (r->args[1] != NULL && !rest_version_number(r, r->args[1], &version)) {
        return;
    }
    if (s == NULL || s->n == 0) {
        rest_fail(r, REST_NO_SUBJECT, "Subject '%.512s' not found.", r->args[0]);
        return;
    }
    if (r->args[1] == NULL && !r->query.permanent && registry_versions_alive(s) == 0) {
        rest_fail(r, REST_SUBJECT_DELETED,
                  "Subject '%.512s' was soft deleted. Set permanent=true to delete permanently", r->args[0]);
        return;
    }
    if (registry_mode_of(all, r->args[0]) == REGISTRY_READONLY) {
        rest_fail(r, REST_NOT_PERMITTED, "Subject %.512s is in read-only mode", r->args[0]);
        return;
    }
    if (r->args[1] != NULL) {
        const struct registry_version *v = registry_version_of(s, version);
        if (v == NULL) {
            rest_fail(r, REST_NO_VERSION, "Version %.40s not found.", r->args[1]);
        } else if (!refuse_deletion(r, v)) {
            rewind(rest_write(r));
            fprintf(rest_write(r), "%u", v->version);
            propose_deletion(r, v->version);
        }
        return;
    }
    rewind(rest_write(r)); /* an earlier attempt may have written */
    putc('[', rest_write(r));
    for (uint32_t i = 0; i < s->n; i++) {
        if (refuse_deletion(r, &s->versions[i])) {
            return;
        }
        if (r->query.permanent || !s->versions[i].deleted) {
            fprintf(rest_write(r), "%s%u", n++ > 0 ? "," : "", s->versions[i].version);
        }
    }
    putc(']', rest_write(r));
    propose_deletion(r, 0);
}
