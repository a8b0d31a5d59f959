/* An erasure that is blocked, late or undone by a restore, and topics that seem to expect a deadline which the cluster
 * lacks. */
#include "node/service/health/check_erasure.h"

#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_erasure.h"
#include "node/service/erase/service_erase.h"
#include "node/service/service_internal.h"
#include "node/shard/erase/erase.h"
#include "proto/native/erased_keys.h"

/* A deletion waits for up to half of the deadline until its round begins. */
static void check_delays(struct check *c, const Cairn__Native__EraseResponse *status)
{
    int64_t allowed_ms = (status->deadline_ms / 2) - status->bucket_wait_ms;
    const char *first = NULL;
    unsigned n = 0;

    list_for_each (pos, metadata_fsm_topics(service_metadata(c->service))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        const struct compaction_rules *rules = &t->rules.compaction;
        if (t->rules.compacts &&
            (rules->lag_min_ms > allowed_ms || rules->tombstone_ms > allowed_ms - rules->lag_min_ms)) {
            first = n++ == 0 ? t->name : first;
        }
    }
    if (n > 0) {
        check_add(c, CHECK_WARNING, "erasure_late", "lower these configs, or raise erase.deadline.ms",
                  "The erasure of deleted data can miss its deadline, because min.compaction.lag.ms and "
                  "delete.retention.ms are too long in topic %s%s",
                  first, n > 1 ? " and others" : "");
    }
}

/* Only the metadata leader knows what the round waits for. */
void check_erasure_deadline(struct check *c)
{
    Cairn__Native__EraseResponse status = service_erase_status(c->service);
    const Cairn__Native__ErasureItem *hold = service_erase_first_hold(c->service);
    char cause[2 * ERRMSG_SIZE] = "";
    char node[32] = "";

    if (status.deadline_ms == 0 || service_controller(c->service, NULL) != service_self(c->service)) {
        return;
    }
    if (!status.late) {
        if (!status.deadline_is_default) {
            check_delays(c, &status);
        }
        return;
    }
    if (hold != NULL && hold->node != 0) {
        (void)snprintf(node, sizeof node, "node %u: ", hold->node);
    }
    if (hold != NULL) {
        (void)snprintf(cause, sizeof cause, ": %s%s%s%s", node, hold->name, hold->name[0] != '\0' ? ": " : "",
                       hold->text);
    }
    check_add(c, CHECK_WARNING, "erasure_late", "cairn erase describe", "The erasure of deleted data %s its deadline%s",
              status.now_ms > status.due_ms ? "has missed" : "is about to miss", cause);
}

static const char *fix_for_blocked(const Cairn__Native__ErasureItem *item)
{
    if (strcmp(item->text, erase_reason_text(ERASE_FULL)) != 0) {
        return "cairn erase describe";
    }
    return "raise log.max.bytes on that node, or delete records there: cairn topic delete-records --help";
}

void check_erasure_blocked(struct check *c)
{
    const Cairn__Native__ErasureItem *items[ERASURE_EXCEPTED_MAX];
    size_t n = service_erase_blocked(c->service, items);

    if (n > 0) {
        check_add(c, CHECK_WARNING, "erasure_blocked", fix_for_blocked(items[0]),
                  "The erasure of deleted data cannot proceed in %s on node %u%s: %s",
                  items[0]->name[0] != '\0' ? items[0]->name : "the log", items[0]->node, n > 1 ? " and elsewhere" : "",
                  items[0]->text);
    }
}

void check_erasure_expected(struct check *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    const char *first = NULL;
    unsigned n = 0;

    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (t->rules.compacts && !t->rules.schedule.enabled && t->rules.compaction.lag_max_ms != INT64_MAX) {
            first = n++ == 0 ? t->name : first;
        }
    }
    if (n > 0 && cluster_config_number(m, CLUSTER_CONFIG_ERASE_DEADLINE_MS) == 0) {
        check_add(c, CHECK_NOTE, "erasure_no_deadline", "if they must go: cairn config alter erase.deadline.ms=30d",
                  "Topic %s%s max.compaction.lag.ms, but the bytes of old values can stay on the disks and in backups "
                  "without a time limit",
                  first, n > 1 ? " and others set" : " sets");
    }
}

void check_erasure_restored(struct check *c)
{
    char text[ERASED_KEYS_TEXT_SIZE];
    char fix[METADATA_NAME_MAX + ERRMSG_SIZE];

    list_for_each (pos, metadata_fsm_topics(service_metadata(c->service))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (erased_keys_unapplied(t->name, t->erased_keys, text)) {
            (void)snprintf(fix, sizeof fix, "repeat \"cairn erase key\" for this topic, or: cairn erase confirm %s",
                           t->name);
            check_add(c, CHECK_WARNING, "erasure_not_restored", fix, "The %s", text);
        }
    }
}
