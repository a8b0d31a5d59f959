#include "node/service/admin/config_change.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/service/admin/admin_internal.h"
#include "node/service/service_audit.h"

struct config_note {
    struct list link; /* in admin_feature.config_notes */
    char *details;    /* of the audit events, each with its NUL */
    size_t size;
};

void config_change_delay(const struct service *s, Cairn__Command__MetadataCommand *command,
                         Cairn__Command__DeletionDelay *delay)
{
    if (metadata_fsm_version(service_metadata(s)) < SAFE_DEFAULTS_VERSION) {
        return;
    }
    cairn__command__deletion_delay__init(delay);
    delay->since_ms = service_wall_ms(s);
    delay->until_ms = delay->since_ms + shards_retention_check_ms(cluster_shards(service_cluster(s)));
    command->delay = delay;
}

/* NULL: it is not set. */
static const char *own_value(const struct metadata_fsm *m, const struct metadata_topic *topic, const char *key)
{
    char name[CLUSTER_CONFIG_KEY_SIZE];

    if (topic != NULL) {
        return metadata_topic_config_set(topic, key);
    }
    enum cluster_config id = cluster_config_find(key, name);
    if (id == CLUSTER_CONFIGS) {
        return NULL;
    }
    if (strchr(cluster_config_rows[id].rule.key, '*') != NULL) {
        return cluster_config_named(m, id, name);
    }
    return cluster_config_if_set(m, id);
}

/* What applies while @key is not set. */
static const char *default_value(const struct metadata_topic *topic, const char *key)
{
    if (topic != NULL) {
        const char *value = metadata_topic_config(topic, key);
        return value != NULL ? value : "";
    }
    enum cluster_config id = cluster_config_find(key, NULL);
    return id < CLUSTER_CONFIGS ? cluster_config_rows[id].rule.value_default : "";
}

static void print_change(FILE *out, const struct metadata_topic *topic, const char *old,
                         const struct metadata_setting *change)
{
    if (topic != NULL) {
        (void)fprintf(out, "topic=%s ", topic->name);
    }
    if (old != NULL) {
        (void)fprintf(out, "config=%s old=%s", change->key, old);
    } else {
        (void)fprintf(out, "config=%s old=%s(default)", change->key, default_value(topic, change->key));
    }
    (void)fprintf(out, " new=%s%c", change->value[0] != '\0' ? change->value : "(default)", '\0');
}

static void note_free(struct config_note *note)
{
    list_remove(&note->link);
    free(note->details);
    free(note);
}

struct config_note *config_change_note(struct service *s, const struct metadata_topic *topic,
                                       const struct metadata_setting *changes, uint32_t n)
{
    struct config_note *note = calloc(1, sizeof *note);
    FILE *out = note != NULL ? open_memstream(&note->details, &note->size) : NULL;

    if (out == NULL) {
        free(note);
        return NULL;
    }
    list_init(&note->link);
    list_push_back(&s->admin->config_notes, &note->link);
    for (const struct metadata_setting *change = changes; change < changes + n; change++) {
        const char *old = own_value(service_metadata(s), topic, change->key);
        if (strcmp(old != NULL ? old : "", change->value) != 0) {
            print_change(out, topic, old, change);
        }
    }
    if (fclose(out) != 0) {
        note_free(note);
        return NULL;
    }
    return note;
}

void config_change_audit(struct service *s, const struct service_context *ctx, struct config_note *note, int error)
{
    static const struct service_call call = {.name = "config_changed", .flags = SERVICE_AUDITED};
    struct service_context changer = *ctx;
    bool may_have_changed = error == 0 || error == ERR_UNKNOWN_OUTCOME || error == ERR_TIMEOUT;

    changer.call = &call;
    for (size_t at = 0; may_have_changed && at < note->size; at += strlen(note->details + at) + 1) {
        service_audit(s, &changer, note->details + at, error != 0 ? err_name(error) : NULL, true);
    }
    note_free(note);
}

void service_free_admin(struct service *s)
{
    struct list *notes = &s->admin->config_notes;

    for (struct list *pos = notes->next, *next; pos != notes; pos = next) {
        next = pos->next;
        note_free(list_entry(pos, struct config_note, link));
    }
}
