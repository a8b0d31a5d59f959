/* The rules for new schemas: compatibility level, normalization and mode, of a subject, of a context or of all. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/registry/rest_internal.h"

struct choice {
    const char *const *names; /* by number; 0: not set */
    uint32_t end;
    enum rest_code invalid;
    const char *key;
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

static const struct choice levels = {level_names, REGISTRY_LEVEL_END, REST_INVALID_LEVEL, "compatibility"};
static const struct choice modes = {mode_names, REGISTRY_MODE_END, REST_INVALID_MODE, "mode"};

/* "" is no subject's name, so it stands for all of them. */
static const char *subject_of(const struct rest *r)
{
    return r->args[0] != NULL ? r->args[0] : "";
}

static struct registry_rules effective_rules(const struct rest *r)
{
    return registry_rules_of(service_registry(r->service), subject_of(r));
}

/* What was set for the subject in the address itself. */
static struct registry_rules own_rules(const struct rest *r)
{
    const struct registry_subject *s = registry_subject_named(service_registry(r->service), subject_of(r));
    return s != NULL ? s->rules : (struct registry_rules){0};
}

static bool has_config(const struct rest *r)
{
    return r->args[0] == NULL || own_rules(r).level != 0 || own_rules(r).normalize != 0;
}

static bool has_mode(const struct rest *r)
{
    return r->args[0] == NULL || own_rules(r).mode != 0;
}

bool rest_check_writable(struct rest *r)
{
    uint32_t mode = effective_rules(r).mode;

    if (mode == REGISTRY_READONLY || mode == REGISTRY_READONLY_OVERRIDE) {
        rest_fail(r, REST_NOT_PERMITTED, "%s%.512s is in read-only mode",
                  r->args[0] != NULL ? "Subject " : "The registry", subject_of(r));
        return false;
    }
    return true;
}

void rest_change_rules(struct rest *r, Cairn__Command__SetSchemaRules *rules, void (*changed)(struct rest *r))
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    rules->subject = (char *)(uintptr_t)subject_of(r);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_SCHEMA_RULES;
    command.set_schema_rules = rules;
    rest_change(r, &command, changed);
}

/* ---- reading and deleting --------------------------------------------------------------------------------------- */

static void print_config(struct rest *r)
{
    struct registry_rules rules = effective_rules(r);

    rest_discard_output(r);
    fprintf(rest_write(r), "{\"compatibilityLevel\":\"%s\"", level_names[rules.level]);
    if (rules.normalize != REGISTRY_NORMALIZE_NOT_SET) {
        fprintf(rest_write(r), ",\"normalize\":%s", rules.normalize == REGISTRY_NORMALIZE_ON ? "true" : "false");
    }
    putc('}', rest_write(r));
}

static void print_mode(struct rest *r)
{
    bool own = !r->query.default_to_global && own_rules(r).mode != 0;

    rest_discard_output(r);
    fprintf(rest_write(r), "{\"mode\":\"%s\"}", mode_names[own ? own_rules(r).mode : effective_rules(r).mode]);
}

void rest_print_subject(struct rest *r, const struct registry_subject *s)
{
    bool may_read = rest_may(r, ACL_DESCRIBE_CONFIGS, s);
    struct registry_rules own = may_read ? s->rules : (struct registry_rules){0};

    fputs("{\"subject\":", rest_write(r));
    json_printer_text(&r->out, s->name);
    fprintf(rest_write(r), ",\"lastVersion\":%u%s", s->version_last, may_read ? "" : ",\"hidden\":true");
    if (own.level != 0) {
        fprintf(rest_write(r), ",\"compatibility\":\"%s\"", level_names[own.level]);
    }
    if (own.normalize != REGISTRY_NORMALIZE_NOT_SET) {
        fprintf(rest_write(r), ",\"normalize\":%s", own.normalize == REGISTRY_NORMALIZE_ON ? "true" : "false");
    }
    if (own.mode != 0) {
        fprintf(rest_write(r), ",\"mode\":\"%s\"", mode_names[own.mode]);
    }
    putc('}', rest_write(r));
}

static void fail_not_set(struct rest *r, enum rest_code code, const struct choice *what)
{
    rest_fail(r, code, "Subject '%.512s' does not have subject-level %s configured", r->args[0], what->key);
}

void rest_get_config(struct rest *r)
{
    if (!has_config(r) && !r->query.default_to_global) {
        fail_not_set(r, REST_NO_LEVEL, &levels);
        return;
    }
    print_config(r);
    rest_finish(r);
}

void rest_get_mode(struct rest *r)
{
    if (!has_mode(r) && !r->query.default_to_global) {
        fail_not_set(r, REST_NO_MODE, &modes);
        return;
    }
    print_mode(r);
    rest_finish(r);
}

void rest_delete_config(struct rest *r)
{
    Cairn__Command__SetSchemaRules c = CAIRN__COMMAND__SET_SCHEMA_RULES__INIT;

    if (!has_config(r)) {
        fail_not_set(r, REST_NO_SUBJECT, &levels);
    } else if (r->query.force || rest_check_writable(r)) {
        c.has_level = true;
        c.has_normalize = true;
        print_config(r);
        rest_change_rules(r, &c, rest_finish);
    }
}

void rest_delete_mode(struct rest *r)
{
    Cairn__Command__SetSchemaRules c = CAIRN__COMMAND__SET_SCHEMA_RULES__INIT;

    if (!has_mode(r)) {
        fail_not_set(r, REST_NO_SUBJECT, &modes);
        return;
    }
    c.has_mode = true;
    print_mode(r);
    rest_change_rules(r, &c, rest_finish);
}

/* ---- setting ---------------------------------------------------------------------------------------------------- */

bool rest_is_unset(const json_t *value)
{
    return json_is_null(value) || json_is_false(value) || (json_is_string(value) && json_string_length(value) == 0) ||
           (json_is_array(value) && json_array_size(value) == 0) ||
           (json_is_object(value) && json_object_size(value) == 0);
}

static void refuse_choice(struct rest *r, const struct choice *choice)
{
    char allowed[256] = "";
    size_t size = 0;

    for (uint32_t i = 1; i < choice->end; i++) {
        size += (size_t)snprintf(allowed + size, sizeof allowed - size, "%s%s", i > 1 ? ", " : "", choice->names[i]);
    }
    rest_fail(r, choice->invalid, "Invalid %s. Send {\"%s\":\"...\"} with one of %s", choice->key, choice->key,
              allowed);
}

/* The read_ functions return false if the request has been answered. A null removes a setting. */

static bool read_choice(struct rest *r, const struct choice *choice, const json_t *value, uint32_t *out)
{
    *out = 0;
    for (uint32_t i = 1; i < choice->end && json_is_string(value); i++) {
        if (strcasecmp(json_string_value(value), choice->names[i]) == 0) {
            *out = i;
        }
    }
    if (*out == 0 && !json_is_null(value)) {
        refuse_choice(r, choice);
        return false;
    }
    return true;
}

static bool read_setting(struct rest *r, const char *key, const json_t *value, Cairn__Command__SetSchemaRules *c)
{
    /* The API reads and writes the level under different names. A null under the other name removes nothing. */
    if (strcmp(key, levels.key) == 0 || (strcmp(key, "compatibilityLevel") == 0 && !json_is_null(value))) {
        c->has_level = true;
        return read_choice(r, &levels, value, &c->level);
    }
    if (strcmp(key, modes.key) == 0) {
        c->has_mode = true;
        return read_choice(r, &modes, value, &c->mode);
    }
    if (strcmp(key, "normalize") == 0) {
        if (json_is_boolean(value)) {
            c->normalize = json_is_true(value) ? REGISTRY_NORMALIZE_ON : REGISTRY_NORMALIZE_OFF;
        } else if (!json_is_null(value)) {
            rest_fail(r, REST_INVALID_BODY, "\"normalize\" must be true or false");
            return false;
        }
        c->has_normalize = true;
        return true;
    }
    /* New schemas are always validated. All other settings are always off. */
    if (strcmp(key, "validateNewSchemas") == 0 ? !json_is_false(value) : rest_is_unset(value)) {
        return true;
    }
    rest_fail(r, REST_INVALID_BODY, "the setting \"%.60s\" is not supported", key);
    return false;
}

static bool read_settings(struct rest *r, Cairn__Command__SetSchemaRules *c)
{
    json_t *body =
        json_loadb(r->call->body, r->call->body_size < REST_RULE_MAX_BYTES ? r->call->body_size : 0, 0, NULL);
    bool ok = json_object_size(body) > 0;
    const char *key;
    json_t *value;

    if (!ok) {
        refuse_choice(r, strncmp(r->route->path, modes.key, strlen(modes.key)) == 0 ? &modes : &levels);
    }
    json_object_foreach (body, key, value) {
        ok = ok && read_setting(r, key, value, c);
    }
    json_decref(body);
    return ok;
}

/* Whether the subject or context in the address has versions. */
static bool has_versions(const struct rest *r)
{
    const struct registry *all = service_registry(r->service);

    if (r->args[0] != NULL && !registry_is_context(r->args[0])) {
        return registry_version_of(registry_subject_named(all, r->args[0]), 0) != NULL;
    }
    for (const struct registry_subject *s = all->subjects; s != NULL; s = s->hh.next) {
        if (registry_same_context(s->name, subject_of(r)) && registry_version_of(s, 0) != NULL) {
            return true;
        }
    }
    return false;
}

/* False: the request has been answered. */
static bool may_set(struct rest *r, const Cairn__Command__SetSchemaRules *c)
{
    if (r->args[0] != NULL && !rest_check_name(r, true)) {
        return false;
    }
    if (r->query.force) {
        return true;
    }
    if (c->mode == REGISTRY_IMPORT && effective_rules(r).mode != REGISTRY_IMPORT && has_versions(r)) {
        rest_fail(r, REST_NOT_PERMITTED,
                  "Cannot import since found existing subjects. Set force=true to import anyway");
        return false;
    }
    return c->has_mode || rest_check_writable(r);
}

/* The answer repeats what was set. */
static void print_settings(struct rest *r, const Cairn__Command__SetSchemaRules *c)
{
    json_t *normalize = c->normalize != 0 ? json_boolean(c->normalize == REGISTRY_NORMALIZE_ON) : NULL;
    json_t *all = json_pack("{s:s*, s:o*, s:s*}", levels.key, level_names[c->level], "normalize", normalize, modes.key,
                            mode_names[c->mode]);

    rest_discard_output(r);
    r->out.failed |= json_dumpf(all, rest_write(r), JSON_COMPACT) != 0;
    json_decref(all);
}

void rest_put_rules(struct rest *r)
{
    Cairn__Command__SetSchemaRules c = CAIRN__COMMAND__SET_SCHEMA_RULES__INIT;

    if (read_settings(r, &c) && may_set(r, &c)) {
        print_settings(r, &c);
        rest_change_rules(r, &c, rest_finish);
    }
}
