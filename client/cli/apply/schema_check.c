#include "client/cli/apply/schema_check.h"

#include <stdlib.h>

#include "proto/schema/schema.h"

struct sources {
    struct schema_source *items;
    const json_t **versions; /* whose texts they are */
    size_t n;
};

json_t *version_find(const struct plan *p, const char *subject, uint32_t number)
{
    const struct live_subject *s = item_value(p->live.subjects, subject);

    for (size_t i = s != NULL ? s->n : 0; i > 0; i--) {
        if (member_number(s->versions[i - 1], "version") == number) {
            return s->versions[i - 1];
        }
    }
    return NULL;
}

const char *version_referenced(const struct plan *p, const char *parent, const json_t *reference)
{
    const char *subject = member_text(reference, "subject");
    const char *end = text_begins(parent, ":.") ? strchr(parent + 1, ':') : NULL;
    const char *in_context = end != NULL ? apply_format("%.*s%s", (int)(end + 1 - parent), parent, subject) : subject;

    if (text_begins(subject, DEFAULT_CONTEXT) && item_find(p->live.subjects, subject) == NULL) {
        return subject + strlen(DEFAULT_CONTEXT);
    }
    bool has_settings = json_object_get(item_value(p->live.settings, in_context), "subject") != NULL;
    bool exists = item_find(p->live.subjects, in_context) != NULL || has_settings;
    return exists || item_find(p->declared->subjects, in_context) != NULL ? in_context : subject;
}

/* Adds what @version refers to, and then itself. False: after a problem. */
static bool gather(struct plan *p, const struct node *at, json_t *version, const char *name, unsigned depth,
                   struct sources *s)
{
    const json_t *references = json_object_get(version, "references");
    const char *text = live_schema_text(&p->live, version);

    for (size_t i = 0; i < s->n; i++) {
        if (s->versions[i] == version) {
            return true;
        }
    }
    if (depth > SCHEMA_REFERENCES_MAX || s->n > SCHEMA_REFERENCES_MAX) {
        problem(at, "a schema can refer to at most %d others", SCHEMA_REFERENCES_MAX);
        return false;
    }
    for (size_t i = 0; i < json_array_size(references); i++) {
        const json_t *reference = json_array_get(references, i);
        const char *subject = version_referenced(p, member_text(version, "subject"), reference);
        json_t *other = version_find(p, subject, member_number(reference, "version"));
        if (other == NULL || (version_is_deleted(other) && member_number(version, "id") == 0)) {
            problem(at, "the schema refers to version %u of subject %s, which neither exists nor is declared",
                    member_number(reference, "version"), subject);
            return false;
        }
        if (!gather(p, at, other, member_text(reference, "name"), depth + 1, s)) {
            return false;
        }
    }
    size_t n = s->n;
    APPEND(s->versions, n, version);
    APPEND(s->items, s->n, ((struct schema_source){name, text, text != NULL ? strlen(text) : 0}));
    return text != NULL;
}

static uint32_t format_of(const json_t *version)
{
    uint32_t format = schema_format_named(member_text(version, "schemaType"));

    return format != 0 ? format : SCHEMA_AVRO;
}

/* NULL: after a problem. */
static struct schema *parse(struct plan *p, const struct node *at, json_t *version, bool strict)
{
    char errmsg[ERRMSG_SIZE] = "out of memory";
    struct schema *schema = NULL;
    struct sources s = {0};

    if (gather(p, at, version, "", 0, &s) &&
        schema_parse(format_of(version), s.items, (uint32_t)s.n, strict, &schema, errmsg) != 0) {
        problem(at, "invalid schema: %s", errmsg);
        return NULL;
    }
    return schema;
}

/* The text that the registry would store. It is kept in @version. "": it is invalid. */
static const char *printed(struct plan *p, const struct node *at, json_t *version, bool normalize)
{
    const char *key = normalize ? "normalized" : "plain";

    if (json_object_get(version, key) == NULL) {
        struct schema *schema = parse(p, at, version, false);
        char *text = NULL;
        size_t size = 0;
        if (schema != NULL && schema_print(schema, normalize ? SCHEMA_NORMALIZED : SCHEMA_PLAIN, &text, &size) == 0) {
            json_object_set_new(version, key, json_stringn_nocheck(text, size));
            free(text);
        }
        schema_free(schema);
    }
    return member_text(version, key);
}

static bool has_same_references(const struct plan *p, const json_t *a, const json_t *b)
{
    const json_t *lists[] = {json_object_get(a, "references"), json_object_get(b, "references")};
    bool same = json_array_size(lists[0]) == json_array_size(lists[1]);

    for (size_t i = 0; same && i < json_array_size(lists[0]); i++) {
        const json_t *left = json_array_get(lists[0], i);
        const json_t *right = json_array_get(lists[1], i);
        same = text_is(member_text(left, "name"), member_text(right, "name")) &&
               member_number(left, "version") == member_number(right, "version") &&
               text_is(version_referenced(p, member_text(a, "subject"), left),
                       version_referenced(p, member_text(b, "subject"), right));
    }
    return same;
}

bool version_has_schema_of(struct plan *p, const struct node *at, json_t *version, json_t *other, bool normalize)
{
    return format_of(version) == format_of(other) && has_same_references(p, version, other) &&
           printed(p, at, version, normalize)[0] != '\0' &&
           text_is(printed(p, at, version, normalize), printed(p, at, other, normalize));
}

/* Why the two do not fit. NULL: they do. */
static const char *conflict(struct schema *is, struct schema *was, const char *level)
{
    struct schema_problems found = {0};
    const char *why = NULL;
    int rv = 0;

    if (!text_begins(level, "FORWARD")) {
        rv = schema_compare(is, was, true, &found);
    }
    if (rv == 0 && !text_begins(level, "BACKWARD")) {
        rv = schema_compare(was, is, false, &found);
    }
    if (rv != 0 || found.n > 0) {
        why = apply_format("%s", found.n > 0 ? found.items[0].text : err_text(rv));
    }
    schema_problems_close(&found);
    return why;
}

/* False: a problem was reported. */
static bool fits(struct plan *p, const struct node *at, struct schema *is, json_t *old, const char *level)
{
    struct schema *was = parse(p, at, old, false);

    if (was == NULL) {
        return false;
    }
    const char *why = conflict(is, was, level);
    schema_free(was);
    if (why != NULL) {
        problem(at,
                "the schema is incompatible with version %u (%s): %s. To add it anyway, apply it once with "
                "\"compatibility: NONE\"",
                member_number(old, "version"), level, why);
    }
    return why == NULL;
}

void version_check(struct plan *p, const struct node *at, json_t *version, const char *level)
{
    const struct live_subject *s = item_value(p->live.subjects, member_text(version, "subject"));
    struct schema *is = parse(p, at, version, member_number(version, "id") == 0);

    for (size_t i = is != NULL && s != NULL && !text_is(level, "NONE") ? s->n : 0; i > 0; i--) {
        if (version_is_deleted(s->versions[i - 1])) {
            continue;
        }
        if (!fits(p, at, is, s->versions[i - 1], level) || !text_ends(level, "TRANSITIVE")) {
            break;
        }
    }
    schema_free(is);
}
