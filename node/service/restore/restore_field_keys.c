/* Merges the keys of encrypted fields into this cluster's DEK registry. Any topic may need any of them, so every
 * restore brings them all. They stay when it is cancelled, because a producer may have used them meanwhile. */
#include <stdio.h>
#include <string.h>

#include "node/fsm/schema/registry.h"
#include "node/service/restore/restore_internal.h"

#define SUBJECT_SIZE (REGISTRY_SUBJECT_MAX + METADATA_NAME_MAX + 1)

/* Deserializers derive the subject from the topic's name. So with --as, the keys of OLD-key and OLD-value are also
 * needed under the new name. False: @key is none of these. */
static bool rename_key(const Cairn__Native__RestoreSpec *spec, RegistryKey *key, char subject[SUBJECT_SIZE])
{
    char topic[METADATA_NAME_MAX + 1];
    const char *suffix = registry_topic_of(key->subject, topic, sizeof topic);

    if (spec->new_name[0] == '\0' || suffix == NULL || strcmp(topic, spec->topics[0]) != 0) {
        return false;
    }
    (void)snprintf(subject, SUBJECT_SIZE, "%.*s%s%s", (int)registry_context_size(key->subject), key->subject,
                   spec->new_name, suffix);
    key->subject = subject;
    return true;
}

bool restore_field_keys_conflict(const struct service *s, const struct restore_saved *saved,
                                 const Cairn__Native__RestoreSpec *spec, char text[RESTORE_TEXT_SIZE])
{
    const struct registry_keys *here = &metadata_fsm_registry(service_metadata(s))->keys;
    const struct registry_keys *all = &metadata_fsm_registry(saved->metadata)->keys;
    char name[REGISTRY_KEY_NAME_SIZE];
    char subject[SUBJECT_SIZE];

    for (size_t i = 0; i < all->n; i++) {
        RegistryKey key = *all->items[i];
        if (registry_keys_conflict(here, &key)) {
            (void)snprintf(text, RESTORE_TEXT_SIZE,
                           "%s differs between this cluster and the backup, so encrypted fields would be unreadable: "
                           "restore into a new cluster, before any producer uses it",
                           registry_key_name(&key, name));
            return true;
        }
        if (rename_key(spec, &key, subject) &&
            (registry_keys_conflict(here, &key) || registry_keys_conflict(all, &key))) {
            (void)snprintf(text, RESTORE_TEXT_SIZE,
                           "%s differs from that of the restored topic, so encrypted fields would be unreadable: "
                           "choose another name with --as",
                           registry_key_name(&key, name));
            return true;
        }
    }
    return false;
}

/* The cursor visits each key twice: as it is, and renamed. */
int restore_next_field_key(struct restore_step *step)
{
    const struct registry_keys *here = &metadata_fsm_registry(service_metadata(step->task->service))->keys;
    const struct registry_keys *all = &metadata_fsm_registry(step->saved->metadata)->keys;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    size_t at = step->cursor.i++;
    char subject[SUBJECT_SIZE];

    step->cursor.ended = at == 2 * all->n;
    if (step->cursor.ended) {
        return 0;
    }
    RegistryKey key = *all->items[at / 2];
    if (at % 2 == 1 && !rename_key(step->job->spec, &key, subject)) {
        return 0;
    }
    if (registry_keys_find(here, &key) != NULL && !registry_keys_conflict(here, &key)) {
        return 0;
    }
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_KEY;
    command.register_key = &key;
    task_propose(step->task, &command, RESTORE_PROPOSAL_TIMEOUT_MS, step->committed);
    return RESTORE_PROPOSED;
}
