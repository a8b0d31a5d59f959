#include "node/service/schema/destination_rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/schema/service_schema.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"
#include "proto/schema/write_rules.h"

struct search {
    const struct service *service;
    const struct service_context *ctx;
    const struct destination *destination;
    enum write_rules found; /* the most harmful so far */
    char *why;              /* names it */
};

static enum write_rules rules_of(const struct registry_schema *schema, char rule[WRITE_RULES_WHY_SIZE])
{
    /* Most have none, and need not be decompressed. */
    if (write_rules_in_contract(schema->extras, NULL, rule) == WRITE_RULES_NONE) {
        return WRITE_RULES_NONE;
    }
    struct codec_scratch scratch;
    const char *stored;
    char *text = NULL;

    codec_scratch_init(&scratch, 0);
    if (schema->n_references == 0 && schema_sources_text(schema, &scratch, &stored) == 0) {
        text = strndup(stored, schema->text_bytes);
    }
    codec_scratch_close(&scratch);
    enum write_rules found = write_rules_in_contract(schema->extras, text, rule);
    free(text);
    return found;
}

/* @version 0: the latest. Rules that are less harmful than @least do not count. */
static void check_version(struct search *s, const char *subject, uint32_t version, enum write_rules least)
{
    const struct registry_version *v =
        registry_version_of(registry_subject_named(service_registry(s->service), subject), version);
    char rule[WRITE_RULES_WHY_SIZE];

    if (v == NULL || s->found == WRITE_RULES_TRANSFORM) {
        return;
    }
    enum write_rules rules = rules_of(v->schema, rule);
    if (rules < least || rules <= s->found) {
        return;
    }
    s->found = rules;
    if (service_may(s->service, s->ctx, ACL_READ, ACL_SUBJECT, subject)) {
        (void)snprintf(s->why, DESTINATION_RULES_WHY_SIZE, "subject \"%.200s\" has %s", subject, rule);
    } else {
        (void)snprintf(s->why, DESTINATION_RULES_WHY_SIZE,
                       "the destination has a rule that Cairn cannot run, in a subject that you may not read");
    }
}

/* The subjects @name of all contexts. */
static const struct registry_link *subjects_named(const struct search *s, const char *name)
{
    return registry_index_find(service_registry(s->service)->by_name, name, strlen(name));
}

static const struct registry_subject *subject_of(const struct registry_link *link)
{
    return container_of((uintptr_t)link, struct registry_subject, by_name);
}

/* The destination's own contexts are the default one and that of the record's schema. */
static bool is_own(const struct search *s, const char *subject)
{
    return registry_context_size(subject) == 0 || registry_same_context(subject, s->destination->found_in);
}

static bool has_own_subject(const struct search *s, const char *name)
{
    for (const struct registry_link *link = subjects_named(s, name); link != NULL; link = link->next) {
        if (is_own(s, subject_of(link)->name) && registry_version_of(subject_of(link), 0) != NULL) {
            return true;
        }
    }
    return false;
}

/* If the own contexts have neither @name nor the topic's subject, its serializers may use any other context. Data that
 * they would mask or encrypt must not be written in clear text then. */
static void check_name(struct search *s, const char *name, bool topic_has_subject)
{
    bool others_count = !topic_has_subject && !has_own_subject(s, name);

    for (const struct registry_link *link = subjects_named(s, name); link != NULL; link = link->next) {
        if (is_own(s, subject_of(link)->name)) {
            check_version(s, subject_of(link)->name, 0, WRITE_RULES_CONDITION);
        } else if (others_count) {
            check_version(s, subject_of(link)->name, 0, WRITE_RULES_TRANSFORM);
        }
    }
}

/* The subjects that any naming strategy gives the record in @topic, which may be "". */
static void check_topic(struct search *s, const char *topic)
{
    const struct destination *d = s->destination;
    char name[REGISTRY_SUBJECT_MAX + 2]; /* a name that is cut off is too long to exist */
    bool has_subject = false;

    if (topic[0] != '\0') {
        (void)snprintf(name, sizeof name, "%s-%s", topic, d->is_key ? "key" : "value");
        has_subject = has_own_subject(s, name);
        check_name(s, name, has_subject);
    }
    for (const char *record = d->record_names; record != NULL && *record != '\0'; record += strlen(record) + 1) {
        check_name(s, record, has_subject);
        if (topic[0] != '\0') {
            (void)snprintf(name, sizeof name, "%s-%s", topic, record);
            check_name(s, name, has_subject);
        }
    }
}

static void check_references(struct search *s, const struct registry_schema *schema)
{
    for (uint32_t i = 0; schema != NULL && i < schema->n_references; i++) {
        const struct registry_reference *to = &schema->references[i];

        check_version(s, to->subject, to->version, WRITE_RULES_CONDITION);
        check_version(s, to->subject, 0, WRITE_RULES_CONDITION);
    }
}

enum destination_verdict destination_check(const struct service *s, const struct service_context *ctx,
                                           const struct destination *d, char why[DESTINATION_RULES_WHY_SIZE])
{
    const struct metadata_fsm *m = service_metadata(s);
    const struct metadata_topic *t = metadata_fsm_topic_named(m, d->topic);
    const char *target = t != NULL ? metadata_topic_config(t, "schedule.target") : "";
    struct search search = {.service = s, .ctx = ctx, .destination = d, .why = why};
    char rule[WRITE_RULES_WHY_SIZE];

    search.found = d->schema != NULL ? rules_of(d->schema, rule) : WRITE_RULES_NONE;
    if (search.found != WRITE_RULES_NONE) {
        (void)snprintf(why, DESTINATION_RULES_WHY_SIZE, "the schema has %s", rule);
    }
    for (uint32_t i = 0; i < d->sources->n; i++) {
        check_references(&search, d->sources->items[i].schema);
    }
    check_version(&search, d->subject, 0, WRITE_RULES_CONDITION);
    check_references(&search, d->schema);
    check_topic(&search, d->topic);
    if (target[0] != '\0') {
        check_topic(&search, target);
    }
    if (search.found != WRITE_RULES_CONDITION) {
        return search.found == WRITE_RULES_NONE ? DESTINATION_ALLOWS : DESTINATION_REFUSES;
    }
    bool refuses = strcmp(cluster_config_text(m, CLUSTER_CONFIG_SCHEMA_CONDITIONS), "refuse") == 0;
    (void)snprintf(why + strlen(why), DESTINATION_RULES_WHY_SIZE - strlen(why), "%s",
                   refuses ? ", and schema.unchecked.conditions is \"refuse\": produce the record with a serializer"
                           : ", so this condition is not checked. To refuse such records, set the cluster config "
                             "schema.unchecked.conditions=refuse");
    return refuses ? DESTINATION_REFUSES : DESTINATION_WARNS;
}
