#include "node/service/mirror/mirror_remedies.h"

#include <stdio.h>

#include "node/fsm/access/access_state.h"
#include "node/mirror/mirror_status.h"
#include "node/service/service_view.h"

#define DENIED_NOTES_MAX 1000

/* ---- stopped partitions ---- */

#define TRY_AGAIN "then run \"cairn mirror pause\" and \"cairn mirror resume\""

static const struct stop_remedy {
    enum mirror_cause cause;
    const char *text;
} stop_remedies[] = {
    {MIRROR_CAUSE_CLUSTER_CHANGED,
     "make the address lead to the original source again, or give its new address with \"cairn mirror alter --from\". "
     "Do not delete the topic: it would not be copied again, and this cluster may have the only copy"},
    {MIRROR_CAUSE_TOMBSTONES_MISSED, "raise delete.retention.ms at the source, " MIRROR_COPY_AGAIN},
    {MIRROR_CAUSE_BATCH_TOO_BIG,
     "save the source's records up to and including that batch, and delete them at the source; " TRY_AGAIN
     ". A new copy would stop at the same batch"},
    {MIRROR_CAUSE_OLD_FORMAT,
     "save the source's records up to the last one in the old format, and delete them at the source; " TRY_AGAIN
     ". A new copy would stop at the same batch"},
    {MIRROR_CAUSE_CORRUPT, "repair the source's replica or move its leader; " TRY_AGAIN},
};

void mirror_stop_remedy(const char *mirror, const char *cause, char *out, size_t size)
{
    const char *text = MIRROR_COPY_AGAIN;

    for (size_t i = 0; i < sizeof stop_remedies / sizeof stop_remedies[0]; i++) {
        if (strcmp(mirror_cause_name(stop_remedies[i].cause), cause) == 0) {
            text = stop_remedies[i].text;
        }
    }
    (void)snprintf(out, size,
                   "%s. To keep what is here and give up the rest, run \"cairn mirror promote %s --topics TOPIC "
                   "--force\" instead",
                   text, mirror);
}

/* ---- ACLs that deny writes ---- */

static void describe_rule(const Acl *rule, struct mirror_note *note)
{
    const char *star = rule->prefixed ? "*" : "";
    bool of_role = rule->role[0] != '\0';
    const char *who = of_role ? rule->role : rule->user;

    *note = (struct mirror_note){.code = "writes_denied", .partition = -1};
    (void)snprintf(note->text, sizeof note->text,
                   "an ACL in this cluster denies %s \"%.100s\" to write to topic \"%.250s%s\"",
                   of_role ? "role" : "user", who, rule->name, star);
    /* Any other rule restricts somebody on purpose. The name needs no escapes, because it matches a topic. */
    if (strcmp(rule->user, ACL_EVERY) == 0 && strcmp(rule->host, ACL_EVERY) == 0) {
        mirror_note_set_remedy(note,
                               "run \"cairn acl revoke '*' --deny --%s 'topic:%.250s%s'\" once the topic is promoted, "
                               "unless the rule is meant to stay",
                               rule->operation == ACL_ALL ? "all" : "write", rule->name, star);
    }
}

/* The rule with which an operator has stopped the producers may have been copied, or be left from a switchover. */
void mirror_list_denied_writes(const struct service *s, const struct metadata_mirror *mirror, bool promoted,
                               void (*each)(void *data, const struct mirror_note *note), void *data)
{
    const struct access_list *rules = &metadata_fsm_access(service_metadata(s))->tables[ACCESS_ACLS];
    struct mirror_note note;
    uint32_t n = 0;

    for (size_t i = 0; i < rules->n && n < DENIED_NOTES_MAX; i++) {
        const Acl *rule = (const Acl *)rules->items[i];
        if (!rule->deny || rule->resource != ACL_TOPIC || !acl_covers_operation(rule, ACL_WRITE)) {
            continue;
        }
        describe_rule(rule, &note);
        list_for_each (pos, metadata_fsm_topics(service_metadata(s))) {
            const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
            bool selected = promoted ? t->mirroring.state == MIRROR_PROMOTED : topic_follows(&t->mirroring);
            if (t->mirroring.mirror == mirror && selected && n < DENIED_NOTES_MAX && acl_covers_name(rule, t->name)) {
                (void)snprintf(note.topic, sizeof note.topic, "%s", t->name);
                each(data, &note);
                n++;
            }
        }
    }
}

bool mirror_note_is_outdated(const struct service *s, const struct metadata_mirror *mirror, const char *code,
                             const char *topic)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(s), topic);

    return strcmp(code, "topic_exists") == 0 &&
           ((t != NULL && t->mirroring.mirror == mirror) || metadata_mirror_retired(mirror, topic));
}
