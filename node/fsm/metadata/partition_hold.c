#include "node/fsm/metadata/partition_hold.h"

#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/metadata_changes.h"
#include "node/fsm/metadata/metadata_state.h"
#include "proto/base/crc32c.h"
#include "proto/native/merge.h"

/* With a multiple of the old count, hash modulo count moves keys only into new partitions. Otherwise keys also move
 * between old ones, where nothing shows which count has placed a record. */
static int check_count(const struct metadata_topic *t, uint32_t total, char *text)
{
    uint32_t below = total - (total % t->n_partitions);
    uint32_t above = below + t->n_partitions;
    bool below_works = below > t->n_partitions;
    char nearest[64] = "but the next one is above the limit for a topic";

    if (total == below) {
        return 0;
    }
    if (below_works && above <= METADATA_PARTITIONS_MAX) {
        (void)snprintf(nearest, sizeof nearest, "such as %u or %u", below, above);
    } else if (below_works || above <= METADATA_PARTITIONS_MAX) {
        (void)snprintf(nearest, sizeof nearest, "such as %u", below_works ? below : above);
    }
    (void)snprintf(text, ERRMSG_SIZE, "to keep the order of keys, the partition count must be a multiple of %u, %s",
                   t->n_partitions, nearest);
    return ERR_INVALID_PARTITIONS;
}

int partition_hold_check(const struct metadata_fsm *m, const struct metadata_topic *t, uint32_t total,
                         const Cairn__Native__PartitionHold *hold, char *text)
{
    int rv = metadata_fsm_require(m, PARTITION_HOLD_VERSION, "support for --keep-order", text);
    size_t name_bytes = 0;

    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < hold->n_groups; i++) {
        name_bytes += strlen(hold->groups[i]) + 1;
    }
    if (name_bytes > HOLD_GROUP_NAMES_MAX_BYTES) {
        (void)snprintf(text, ERRMSG_SIZE, "the names of the groups take more than %d bytes: choose fewer with --group",
                       HOLD_GROUP_NAMES_MAX_BYTES);
        return ERR_INVALID;
    }
    if (hold->producer_wait_ms < HOLD_WAIT_MIN_MS || hold->producer_wait_ms > HOLD_WAIT_MAX_MS) {
        (void)snprintf(text, ERRMSG_SIZE, "the producer wait must be from 1 second to 24 hours");
        return ERR_INVALID;
    }
    if (t->rules.compacts) {
        (void)snprintf(text, ERRMSG_SIZE,
                       "topic \"%.100s\" is compacted: a key that moves would keep its old value in the old partition, "
                       "so its order cannot be kept",
                       t->name);
        return ERR_INVALID_PARTITIONS;
    }
    if (t->rules.retention_ms >= 0 && t->rules.retention_ms <= hold->producer_wait_ms && t->rules.hold.list_id == 0) {
        (void)snprintf(
            text, ERRMSG_SIZE,
            "retention.ms is not above the producer wait, so held records would be deleted unread: raise it, "
            "set retention.hold.groups, or shorten --producer-wait");
        return ERR_INVALID_PARTITIONS;
    }
    return check_count(t, total, text);
}

int partition_hold_begin(struct metadata_topic *t, const Cairn__Native__PartitionHold *hold, uint64_t index)
{
    assert(t->hold == NULL);
    t->hold = message_copy(hold);
    if (t->hold == NULL) {
        return ERR_NOMEM;
    }
    t->hold->first = t->n_partitions;
    t->hold->index = index;
    return 0;
}

/* The command names its hold, so a late one cannot end the next. Repeating it is no error. */
int metadata_apply_release_partitions(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                      uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__ReleasePartitions *c = command->release_partitions;
    struct topic_item *item = metadata_topic_of(m, &c->topic_id, reply);

    if (item != NULL && item->topic.hold != NULL && item->topic.hold->index == c->index) {
        message_free(item->topic.hold);
        item->topic.hold = NULL;
        metadata_changes_add_topic(m, &item->topic);
    }
    return 0;
}

uint32_t partition_hold_digest(const struct metadata_topic *t, uint32_t crc)
{
    if (t->hold == NULL) {
        return crc;
    }
    const uint64_t words[] = {t->hold->first, t->hold->index, t->hold->producer_wait_ms};
    for (size_t i = 0; i < t->hold->n_groups; i++) {
        crc = crc32c(crc, t->hold->groups[i], strlen(t->hold->groups[i]) + 1);
    }
    return crc32c(crc, words, sizeof words);
}
