/* Plans subjects. Declared versions that a subject lacks are added, in order, and its other versions stay. A version
 * with an id is imported under that id. The owner of a subject is the cluster config managed.by.subject.NAME. */
#include <stdlib.h>

#include "client/cli/apply/schema_check.h"
#include "client/cli/cluster/own_rights.h"
#include "client/cli/schemas/registry.h"
#include "proto/schema/json_printer.h"
#include "proto/schema/schema.h"
#include "proto/schema/write_rules.h"

#define OWNED_SUBJECT_MAX 300 /* bytes; the key of a config has no room for more */
#define INVALID_SCHEMA 42201
#define OVERRIDE "READONLY_OVERRIDE"

/* How far the plan of a declared subject has come. */
struct subject {
    const struct item *item;
    const struct declared_subject *declared;
    json_t *change;
    size_t next;         /* version */
    uint32_t last_found; /* the number under which its last declared version is registered; 0: it is not yet */
    bool busy;
    json_t *added;    /* the versions that the plan adds */
    bool is_new;      /* it has no versions, or their import was interrupted */
    const char *mode; /* its own, after the steps so far; "": none */
    const char *final_mode;
};

struct schemas {
    struct plan *p;
    struct item *subjects; /* struct subject */
    json_t *ids;           /* "CONTEXT ID": a version that has it */
    uint32_t id_max;       /* of those */
    uint32_t n_new_ids;    /* that the registry chooses for the steps so far, at most */
    unsigned depth;
    enum choice may_own;
};

/* The target is made as in registry_ask(). Unless the caller changes it, the trial is that for a setting. */
static struct step *add_step(struct plan *p, enum phase phase, const struct node *at, const char *method, json_t *body,
                             const char *subject, const char *format, ...)
{
    Cairn__Native__RegistryRequest *m = apply_message(&cairn__native__registry_request__descriptor);
    struct step *step = plan_step(p, phase, at, apply_format("subject %s", subject));
    char *text = json_printer_dump(body, false);
    char target[REGISTRY_TARGET_MAX];
    va_list args;

    va_start(args, format);
    registry_target(target, format, args);
    va_end(args);
    m->method = admin_borrow(method);
    m->target = apply_format("%s", target);
    m->body.len = text != NULL ? strlen(text) : 0;
    m->body.data = (uint8_t *)apply_format("%s", text != NULL ? text : "");
    free(text);
    step->real = (struct plan_request){CALL_REGISTRY, m};
    step->trial = plan_right(ACL_ALTER_CONFIGS, subject[0] != '\0' ? ACL_SUBJECT : ACL_CLUSTER, subject);
    return step;
}

static bool has_versions(const struct plan *p, const char *subject)
{
    const struct live_subject *s = item_value(p->live.subjects, subject);

    for (size_t i = 0; s != NULL && i < s->n; i++) {
        if (!version_is_deleted(s->versions[i])) {
            return true;
        }
    }
    return false;
}

static const char *context_of(const char *subject)
{
    const char *end = text_begins(subject, ":.") ? strchr(subject + 1, ':') : NULL;

    return apply_copy(subject, end != NULL ? (size_t)(end + 1 - subject) : 0);
}

static const char *id_key(const json_t *version)
{
    return apply_format("%s %u", context_of(member_text(version, "subject")), member_number(version, "id"));
}

static json_t *change_of(struct schemas *all, struct subject *s)
{
    const char *name = s->item->key;
    bool creates = s->declared->n_versions > 0 && !has_versions(all->p, name);

    if (s->change == NULL) {
        s->change = plan_change(all->p, creates ? "create" : "alter", "subject", name[0] != '\0' ? name : "(all)");
    }
    return s->change;
}

/* ---- settings: "compatibility", "normalize" and "mode" ---- */

enum moment {
    BEFORE,
    DURING, /* while versions are added. Of the declared modes, only READWRITE is set before that */
    AFTER
};

/* What a subject, a context or the registry has itself. NULL: nothing. */
static const json_t *own_setting(struct plan *p, const char *name, const char *key, enum moment when)
{
    const struct declared_subject *d = when != BEFORE ? item_value(p->declared->subjects, name) : NULL;
    const json_t *value = d != NULL ? json_object_get(d->config, key) : NULL;

    if (d != NULL && text_is(key, "mode") && (when == AFTER ? d->mode[0] != '\0' : text_is(d->mode, "READWRITE"))) {
        value = apply_keep_json(json_string(d->mode));
    }
    return value != NULL ? value : json_object_get(live_settings(&p->live, name), key);
}

/* What applies to @subject unless it has its own. NULL: nothing, or the caller may not read it. */
static const json_t *inherited(struct plan *p, const char *subject, const char *key, enum moment when)
{
    const char *context = context_of(subject);
    const json_t *near = context[0] != '\0' ? own_setting(p, context, key, when) : NULL;
    const json_t *far = own_setting(p, "", key, when);

    if (far == NULL && json_object_get(live_settings(&p->live, ""), "hidden") != NULL) {
        /* The subject's own right is enough for this. */
        const json_t *answer = live_registry(&p->live, "GET", NULL, "/%s/%s?defaultToGlobal=true",
                                             text_is(key, "mode") ? "mode" : "config", subject);
        far = json_object_get(answer, text_is(key, "compatibility") ? "compatibilityLevel" : key);
    }
    return near == NULL || text_is(json_string_value(far), OVERRIDE) ? far : near;
}

static const json_t *planned_setting(struct plan *p, const char *subject, const char *key)
{
    const json_t *own = own_setting(p, subject, key, AFTER);

    return own != NULL ? own : inherited(p, subject, key, AFTER);
}

/* The mode that applies to @subject if it has the mode @own, which may be "". */
static const char *mode_of(struct plan *p, const char *subject, const char *own, enum moment when)
{
    const char *mode = json_string_value(inherited(p, subject, "mode", when));

    if (own[0] != '\0' && !text_is(mode, OVERRIDE)) {
        return own;
    }
    return mode != NULL ? mode : "READWRITE";
}

static void set_mode(struct plan *p, struct subject *s, const char *mode)
{
    if (!text_is(s->mode, mode)) {
        add_step(p, PHASE_SCHEMAS, s->item->at, mode[0] != '\0' ? "PUT" : "DELETE",
                 mode[0] != '\0' ? apply_keep_json(json_pack("{s:s}", "mode", mode)) : NULL, s->item->key,
                 "/mode/%s?force=true", s->item->key);
        s->mode = mode;
    }
}

static void plan_settings(struct schemas *all, struct subject *s)
{
    const struct declared_subject *d = s->declared;
    const char *name = s->item->key;
    const json_t *now = live_settings(&all->p->live, name);
    const json_t *normalize = json_object_get(d->config, "normalize");
    const char *level = member_text(d->config, "compatibility");
    bool imports = d->n_versions > 0 && d->versions[0].id != 0;

    if (json_object_get(now, "hidden") != NULL && (json_object_size(d->config) > 0 || d->mode[0] != '\0' || imports)) {
        problem(s->item->at, "you may not read the settings of subject %s: this needs describe-configs", name);
    }
    if (level[0] != '\0' && !text_is(level, member_text(now, "compatibility"))) {
        plan_field(change_of(all, s), "compatibility", member_text(now, "compatibility"), level);
    }
    if (normalize != NULL && !json_equal(normalize, json_object_get(now, "normalize"))) {
        plan_field(change_of(all, s), "normalize", NULL, json_is_true(normalize) ? "true" : "false");
    }
    if (s->change != NULL) {
        add_step(all->p, PHASE_SCHEMAS, s->item->at, "PUT", d->config, name, "/config/%s?force=true", name);
    }
    s->mode = member_text(now, "mode");
    bool interrupted = imports && text_is(s->mode, "IMPORT");
    s->is_new = interrupted || !has_versions(all->p, name);
    s->final_mode = d->mode[0] != '\0' || interrupted ? d->mode : s->mode;
    if (!text_is(s->mode, s->final_mode)) {
        plan_field(change_of(all, s), "mode", s->mode, s->final_mode);
    }
    if (text_is(d->mode, "READWRITE") && !imports) {
        set_mode(all->p, s, d->mode);
    }
}

/* ---- versions ---- */

/* Records the plan's name as the owner. False: it cannot. */
static bool claim(struct schemas *all, const struct subject *s)
{
    struct plan *p = all->p;
    struct cairn_error error;

    if (all->may_own == CHOICE_OPEN) {
        all->may_own =
            p->live.configs != NULL && own_right_check(p->live.cli, "alter-configs", "cluster", NULL, &error) == 0
                ? CHOICE_YES
                : CHOICE_NO;
    }
    if (all->may_own == CHOICE_YES && strlen(s->item->key) <= OWNED_SUBJECT_MAX && strchr(s->item->key, '*') == NULL) {
        plan_set_owner(p, PHASE_CONFIGS, s->item->at, apply_format("subject.%s", s->item->key), p->name);
        return true;
    }
    plan_warn(p, s->item->at,
              "--prune will never delete this subject: recording its owner needs alter-configs on the "
              "cluster, and a name of at most %d bytes without '*'",
              OWNED_SUBJECT_MAX);
    return false;
}

static struct owned owned_subject(const struct subject *s)
{
    return (struct owned){"subject", s->item->key, s->item->key, s->item->at};
}

static void check_owner(struct schemas *all, const struct subject *s)
{
    const char *owner = plan_config(all->p, apply_format(MANAGED_BY ".subject.%s", s->item->key), false);
    struct owned subject = owned_subject(s);

    if (owner_must_change(all->p, &subject, owner) && has_versions(all->p, s->item->key) && claim(all, s)) {
        owner_show_change(all->p, &subject, owner);
    }
}

static const char *const contract_keys[] = {"metadata", "ruleSet"};

/* Whether @version has the "metadata" and the "ruleSet" of @body. With @inherits, only those that @body has count. */
static bool has_contract_of(const json_t *version, const json_t *body, bool inherits)
{
    for (size_t i = 0; i < 2; i++) {
        const json_t *wanted = json_object_get(body, contract_keys[i]);
        const json_t *has = json_object_get(version, contract_keys[i]);
        if (wanted != NULL ? !json_equal(wanted, has) : !inherits && has != NULL) {
            return false;
        }
    }
    return true;
}

/* The registry may have normalized @v when it was added, and has given it the contract of the version before it unless
 * it had its own. A lookup considers only the present setting and the latest contract. NULL: it is not stored. */
static const json_t *find_changed(struct plan *p, const char *subject, const struct declared_version *v)
{
    const struct live_subject *stored = item_value(p->live.subjects, subject);
    const json_t *tried = NULL;

    for (size_t i = 0; stored != NULL && i < stored->n; i++) {
        const json_t *version = stored->versions[i];
        if (version_is_deleted(version) || !has_contract_of(version, v->body, true) ||
            (tried != NULL && has_contract_of(version, tried, false))) {
            continue;
        }
        json_t *body = apply_keep_json(json_copy(v->body));
        for (size_t k = 0; k < 2; k++) {
            (void)json_object_set(body, contract_keys[k], json_object_get(version, contract_keys[k]));
        }
        const json_t *found = live_registry(&p->live, "POST", body, "/subjects/%s?normalize=true", subject);
        if (registry_error(found) == 0) {
            return found;
        }
        tried = version;
    }
    return NULL;
}

static bool is_registered(struct plan *p, struct subject *s, const struct declared_version *v)
{
    const char *subject = s->item->key;
    const json_t *found = live_registry(&p->live, "POST", v->body, "/subjects/%s", subject);
    int error = registry_error(found);

    if (error / 100 == 404 && (v->number == 0 || version_find(p, subject, v->number) != NULL)) {
        found = find_changed(p, subject, v);
        error = found != NULL && (v->id == 0 || v->id == member_number(found, "id")) ? 0 : error;
    }
    if (error / 100 == 404 || error == INVALID_SCHEMA) { /* version_check() tells whether it is still invalid later */
        return false;
    }
    if (error != 0) {
        problem(v->at, "subject %s: %s", subject, member_text(found, "message"));
    } else if (found != NULL && v->id == member_number(found, "id") && v->number != 0 &&
               version_find(p, subject, v->number) == NULL) {
        return false; /* an imported history may have one schema twice */
    } else if (found != NULL && v->id != 0 && v->id != member_number(found, "id")) {
        plan_warn(p, v->at, "this schema is registered with the id %u, which it keeps", member_number(found, "id"));
    }
    s->last_found = s->next == s->declared->n_versions ? member_number(found, "version") : 0;
    return true;
}

/* Whether an earlier step adds the same schema, so that the registry would add no version for this one. */
static bool is_repeated(struct plan *p, const struct subject *s, const struct declared_version *v, json_t *version)
{
    bool normalize = v->id == 0 && json_is_true(planned_setting(p, s->item->key, "normalize"));

    for (size_t i = 0; v->number == 0 && i < json_array_size(s->added); i++) {
        json_t *other = json_array_get(s->added, i);
        if ((v->id == 0 || v->id == member_number(other, "id")) && has_contract_of(other, version, v->id == 0) &&
            version_has_schema_of(p, v->at, version, other, normalize && member_number(other, "id") == 0)) {
            return true;
        }
    }
    return false;
}

/* The number that @version gets. */
static uint32_t check_numbers(struct schemas *all, const struct declared_version *v, json_t *version,
                              const struct live_subject *stored)
{
    const char *subject = member_text(version, "subject");
    const json_t *taken = version_find(all->p, subject, v->number);
    json_t *holder = v->id != 0 ? json_object_get(all->ids, id_key(version)) : NULL;
    uint32_t next = member_number(live_settings(&all->p->live, subject), "lastVersion") + 1;

    for (size_t i = 0; i < stored->n; i++) {
        next = member_number(stored->versions[i], "version") >= next ? member_number(stored->versions[i], "version") + 1
                                                                     : next;
    }
    if (holder != NULL &&
        !(version_has_schema_of(all->p, v->at, version, holder, false) && has_contract_of(holder, version, false))) {
        problem(v->at, "the id %u belongs to another schema, of subject %s: remove \"id\" to get a new one", v->id,
                member_text(holder, "subject"));
    } else if (holder == NULL && v->id > all->id_max && v->id - all->id_max <= all->n_new_ids) {
        problem(v->at,
                "a version without \"id\" must be added before this one, and may get the id %u: give it an id too",
                v->id);
    } else if (v->id != 0 && version_is_deleted(taken)) {
        problem(v->at,
                "version %u is soft-deleted, and cannot be imported again: remove \"version\" to add the schema as "
                "version %u, "
                "or first run \"cairn schema delete %s --version %u --permanent\"",
                v->number, next, subject, v->number);
    } else if (v->number != 0 &&
               (v->id == 0 ? v->number != next : taken != NULL && member_number(taken, "id") != v->id)) {
        problem(v->at, "this schema cannot be version %u, because versions never change: add it as version %u",
                v->number, next);
    }
    return v->number != 0 ? v->number : next;
}

static const char *level_of(struct plan *p, const struct subject *s)
{
    const char *level = json_string_value(planned_setting(p, s->item->key, "compatibility"));

    return level != NULL ? level : "BACKWARD"; /* the caller may not read it, so assume the default */
}

/* An import brings what its registry has accepted. */
static void check_contract(struct plan *p, const char *subject, const struct declared_version *v)
{
    if (v->id != 0 || has_contract_of(v->body, NULL, false)) {
        return;
    }
    const json_t *answer = live_registry(&p->live, "POST", v->body, "/subjects/%s?lenient=false", subject);
    int error = registry_error(answer);

    if (error != 0 && error / 100 != 404 && error != INVALID_SCHEMA) {
        problem(v->at, "subject %s: %s", subject, member_text(answer, "message"));
    }
}

/* Sets the mode in which the subject takes @v. A mode that only this plan brings must not stop that. */
static void open_subject(struct plan *p, struct subject *s, const struct declared_version *v)
{
    const char *name = s->item->key;
    const char *needed = v->id != 0 ? "IMPORT" : "READWRITE";
    const char *before = mode_of(p, name, member_text(live_settings(&p->live, name), "mode"), BEFORE);
    const char *after = mode_of(p, name, s->final_mode, AFTER);
    bool is_closed = text_begins(after, "READONLY") || (v->id == 0 && text_is(after, "IMPORT"));

    if (!text_is(mode_of(p, name, needed, DURING), needed)) {
        problem(v->at, "the registry or the context is in mode " OVERRIDE ": declare \"mode: READWRITE\" for it");
    } else if (is_closed && text_is(after, before)) {
        problem(v->at, "subject %s is in mode %s: declare \"mode: READWRITE\" to add a version", name, after);
    }
    if (v->id != 0 || !text_is(mode_of(p, name, s->mode, DURING), needed)) {
        set_mode(p, s, needed);
    }
}

/* @stored stays sorted by version. */
static void remember_version(struct schemas *all, struct subject *s, struct live_subject *stored, json_t *version)
{
    uint32_t id = member_number(version, "id");

    APPEND(stored->versions, stored->n, version);
    for (size_t i = stored->n - 1;
         i > 0 && member_number(stored->versions[i - 1], "version") > member_number(version, "version"); i--) {
        stored->versions[i] = stored->versions[i - 1];
        stored->versions[i - 1] = version;
    }
    json_array_append(s->added, version);
    if (id == 0) {
        all->n_new_ids++;
    } else {
        json_object_set(all->ids, id_key(version), version);
        all->id_max = id > all->id_max && all->n_new_ids == 0 ? id : all->id_max;
    }
}

static void plan_versions(struct schemas *all, struct subject *s, uint32_t until, bool only_imports);

static void add_version(struct schemas *all, struct subject *s, const struct declared_version *v)
{
    struct plan *p = all->p;
    const char *name = s->item->key;
    json_t *version = apply_keep_json(json_copy(v->body));
    const json_t *references = json_object_get(version, "references");
    struct live_subject *stored = item_value(p->live.subjects, name);

    for (size_t i = 0; i < json_array_size(references); i++) {
        const json_t *reference = json_array_get(references, i);
        plan_versions(all, item_value(all->subjects, version_referenced(p, name, reference)),
                      member_number(reference, "version"), false);
    }
    stored = stored != NULL ? stored : item_add(&p->live.subjects, name, apply_alloc(sizeof *stored))->value;
    json_object_update_new(version, json_pack("{s:s, s:i}", "subject", name, "id", (int)v->id));
    if (is_repeated(p, s, v, version)) {
        return;
    }
    uint32_t number = check_numbers(all, v, version, stored);
    plan_field(change_of(all, s), apply_format("version %u", number), NULL,
               apply_format("%s:%u", v->at->file, v->at->line));
    if (!has_versions(p, name) && claim(all, s)) {
        struct owned subject = owned_subject(s);
        owner_note_created(p, &subject, PHASE_CONFIGS);
    }
    check_contract(p, name, v);
    /* The history of a new subject was judged where it was made. */
    const char *level = v->id != 0 && s->is_new ? "NONE" : level_of(p, s);
    version_check(p, v->at, version, level);
    open_subject(p, s, v);
    json_t *body = apply_keep_json(json_copy(v->body));
    json_object_update_new(body, json_pack("{s:i, s:i}", "id", (int)v->id, "version", (int)v->number));
    struct step *step = add_step(p, PHASE_SCHEMAS, v->at, "POST", body, name, "/subjects/%s/versions", name);
    step->trial = plan_right(ACL_WRITE, ACL_SUBJECT, name);
    if (v->id != 0) {
        plan_step(p, PHASE_SCHEMAS, v->at, "import a schema with its id")->trial =
            plan_right(ACL_ALTER_CONFIGS, ACL_CLUSTER, NULL);
    }
    json_object_set_new(version, "version", json_integer(number));
    remember_version(all, s, stored, version);
}

/* Until the subject has the version @until; 0: all of them. @s may be NULL. */
static void plan_versions(struct schemas *all, struct subject *s, uint32_t until, bool only_imports)
{
    if (s == NULL || s->busy || all->depth > SCHEMA_REFERENCES_MAX) {
        return; /* version_check() reports the reference */
    }
    s->busy = true;
    all->depth++;
    while (s->next < s->declared->n_versions && version_find(all->p, s->item->key, until) == NULL &&
           (!only_imports || s->declared->versions[s->next].id != 0) && all->p->live.status == EXIT_OK) {
        const struct declared_version *v = &s->declared->versions[s->next++];
        if (!is_registered(all->p, s, v)) {
            add_version(all, s, v);
        }
    }
    all->depth--;
    s->busy = false;
}

/* Serializers with use.latest.version follow the latest version, and so its rules. Registering an earlier one again
 * would not make it the latest. */
static void check_latest(struct schemas *all, struct subject *s)
{
    const char *name = s->item->key;
    const struct live_subject *stored = item_value(all->p->live.subjects, name);
    const json_t *last = version_find(all->p, name, s->last_found);
    const json_t *latest = last;

    for (size_t i = 0; last != NULL && i < stored->n; i++) {
        if (!version_is_deleted(stored->versions[i]) &&
            member_number(stored->versions[i], "version") > member_number(latest, "version")) {
            latest = stored->versions[i];
        }
    }
    if (last == NULL || member_number(latest, "id") == member_number(last, "id")) {
        return;
    }
    const struct declared_version *v = &s->declared->versions[s->declared->n_versions - 1];
    uint32_t number = member_number(latest, "version");

    if (json_object_get(v->body, "ruleSet") != NULL &&
        !json_equal(json_object_get(last, "ruleSet"), json_object_get(latest, "ruleSet"))) {
        plan_field(change_of(all, s), "rules", apply_format("those of version %u", number),
                   apply_format("those of version %u", s->last_found));
        problem(v->at,
                "these rules are not in force, because the latest version has others: declare that too, or run "
                "\"cairn schema delete %s --version %u\"",
                name, number);
    } else {
        plan_warn(all->p, v->at, "this is version %u of subject %s, but the latest is version %u", s->last_found, name,
                  number);
    }
}

/* ---- pruning ---- */

/* A topic that stays would refuse all records without the subject that validates them. */
static void check_unused(const struct plan *p, const char *subject)
{
    const char *part = strrchr(subject, '-');
    const char *name = apply_copy(subject, part != NULL ? (size_t)(part - subject) : 0);
    const struct declared_topic *declared = item_value(p->declared->topics, name);
    const Topic *t = declared != NULL ? declared->topic : item_value(p->live.topics, name);

    if (part == NULL || t == NULL || item_find(p->pruned_topics, name) != NULL || !has_versions(p, subject)) {
        return;
    }
    const char *level = topic_config(t, apply_format("schema.validation.%s", part + 1));
    if (level != NULL && !text_is(level, "none")) {
        problem(NULL, "subject %s cannot be pruned, because topic %s has schema.validation.%s=%s: declare it again",
                subject, name, part + 1, level);
    }
}

/* A subject that is not named after a topic may be that of a record in any topic. */
static void warn_of_lost_rules(struct plan *p, const char *subject)
{
    const struct live_subject *stored = item_value(p->live.subjects, subject);
    const char *name = subject + strlen(context_of(subject));
    const char *part = strrchr(name, '-');
    const json_t *latest = NULL;
    char rule[WRITE_RULES_WHY_SIZE];

    for (size_t i = 0; stored != NULL && i < stored->n; i++) {
        latest = version_is_deleted(stored->versions[i]) ? latest : stored->versions[i];
    }
    if (write_rules_in_set(json_object_get(latest, "ruleSet"), rule) == WRITE_RULES_NONE) {
        return;
    }
    const char *topic = apply_copy(name, part != NULL ? (size_t)(part - name) : 0);
    bool exists = item_find(p->declared->topics, topic) != NULL || item_find(p->live.topics, topic) != NULL;

    if (exists && item_find(p->pruned_topics, topic) == NULL) {
        plan_warn(p, NULL, "pruning subject %s removes its rules, such as encryption, while topic %s remains", subject,
                  topic);
    } else if (!exists && !text_is(part, "-key") && !text_is(part, "-value")) {
        plan_warn(p, NULL, "pruning subject %s removes its rules, such as encryption, in all topics", subject);
    }
}

/* Imported ids need not follow the order of references. */
static void add_after_referenced(const struct plan *p, struct item *pruned, json_t *version, json_t *versions)
{
    const json_t *references = json_object_get(version, "references");
    const char *subject = member_text(version, "subject");

    if (item_find(pruned, subject) == NULL || version_is_deleted(version) || json_object_get(version, "seen") != NULL) {
        return;
    }
    json_object_set_new(version, "seen", json_true());
    for (size_t i = 0; i < json_array_size(references); i++) {
        const json_t *reference = json_array_get(references, i);
        add_after_referenced(
            p, pruned, version_find(p, version_referenced(p, subject, reference), member_number(reference, "version")),
            versions);
    }
    json_array_append(versions, version);
}

/* Soft-deletes, so that records stay readable. */
static void prune(struct plan *p)
{
    static const char prefix[] = MANAGED_BY ".subject.";
    json_t *versions = apply_keep_json(json_array());
    struct item *pruned = NULL;

    item_for_each (owner, p->live.configs) {
        const char *name = text_begins(owner->key, prefix) ? owner->key + strlen(prefix) : NULL;
        if (name != NULL && text_is(plan_config(p, owner->key, false), p->name) &&
            item_find(p->declared->subjects, name) == NULL) {
            item_add(&pruned, name, NULL);
            check_unused(p, name);
            warn_of_lost_rules(p, name);
            if (has_versions(p, name) && text_is(mode_of(p, name, "READWRITE", AFTER), OVERRIDE)) {
                problem(NULL, "subject %s cannot be pruned, because the registry or its context is in mode " OVERRIDE,
                        name);
            }
            plan_change(p, "delete", "subject", name);
            add_step(p, PHASE_DELETE_SCHEMAS, NULL, "PUT", apply_keep_json(json_pack("{s:s}", "mode", "READWRITE")),
                     name, "/mode/%s?force=true", name);
        }
    }
    item_for_each (item, pruned != NULL ? p->live.subjects : NULL) {
        const struct live_subject *s = item->value;
        for (size_t i = 0; i < s->n; i++) {
            const json_t *references =
                version_is_deleted(s->versions[i]) ? NULL : json_object_get(s->versions[i], "references");
            if (item_find(pruned, item->key) != NULL && !version_is_deleted(s->versions[i])) {
                add_after_referenced(p, pruned, s->versions[i], versions);
                continue;
            }
            for (size_t k = 0; k < json_array_size(references); k++) {
                const char *other = version_referenced(p, item->key, json_array_get(references, k));
                if (item_find(pruned, other) != NULL) {
                    problem(NULL, "subject %s cannot be pruned, because subject %s refers to it: declare it again",
                            other, item->key);
                }
            }
        }
    }
    for (size_t i = json_array_size(versions); i > 0; i--) {
        const json_t *version = json_array_get(versions, i - 1);
        const char *name = member_text(version, "subject");
        add_step(p, PHASE_DELETE_SCHEMAS, NULL, "DELETE", NULL, name, "/subjects/%s/versions/%u", name,
                 member_number(version, "version"))
            ->trial = plan_right(ACL_DELETE, ACL_SUBJECT, name);
    }
    item_for_each (item, pruned) {
        add_step(p, PHASE_DELETE_SCHEMAS, NULL, "DELETE", NULL, item->key, "/config/%s?force=true", item->key);
        add_step(p, PHASE_DELETE_SCHEMAS, NULL, "DELETE", NULL, item->key, "/mode/%s", item->key);
        plan_set_owner(p, PHASE_FORGET_SUBJECTS, NULL, apply_format("subject.%s", item->key), "");
    }
}

void plan_schemas(struct plan *p)
{
    struct schemas all = {.p = p, .ids = apply_keep_json(json_object())};

    if ((p->declared->subjects == NULL && !p->prune) || !live_read_subjects(&p->live)) {
        return;
    }
    item_for_each (item, p->live.subjects) {
        const struct live_subject *s = item->value;
        for (size_t i = 0; i < s->n; i++) {
            uint32_t id = member_number(s->versions[i], "id");
            json_object_set(all.ids, id_key(s->versions[i]), s->versions[i]);
            all.id_max = id > all.id_max ? id : all.id_max;
        }
    }
    item_for_each (item, p->declared->subjects) {
        struct subject *s = item_add(&all.subjects, item->key, apply_alloc(sizeof *s))->value;
        *s = (struct subject){.item = item, .declared = item->value, .added = apply_keep_json(json_array())};
        plan_settings(&all, s);
        check_owner(&all, s);
    }
    for (int only_imports = 1; only_imports >= 0; only_imports--) { /* so that no new id is one that an import needs */
        item_for_each (item, all.subjects) {
            plan_versions(&all, item->value, 0, only_imports);
        }
    }
    item_for_each (item, all.subjects) {
        set_mode(p, item->value, ((struct subject *)item->value)->final_mode);
        check_latest(&all, item->value);
    }
    if (p->prune) {
        prune(p);
    }
}
