/* The inside of offsets_log.h, for the files of the consumer groups' state machine. */
#ifndef CAIRN_FSM_OFFSETS_LOG_STATE_H
#define CAIRN_FSM_OFFSETS_LOG_STATE_H

#include "node/fsm/consumer/offsets_log.h"
#include "proto/native/state.pb-c.h"

struct offset_item;
struct saved_item;

struct offsets_tombstone {
    struct list link;
    int64_t record; /* see offsets_log_slot() */
    int64_t age_ms; /* when it was written, by the age of the state machine */
    struct blob *group;
    struct uuid topic;
    int32_t partition;
    struct blob *topic_name; /* see struct offsets_record */
};

/* A record is a tombstone, a commit of @group, or the metadata of @group. A slot without a pointer was compacted. */
struct offsets_slot {
    int64_t offset;
    int64_t time_ms;
    const struct saved_item *group;
    const struct offset_item *commit;
    const struct offsets_tombstone *tombstone;
};

struct offsets_log {
    bool enabled;
    bool failed; /* out of memory, so the replica must stop */
    int64_t end;
    uint64_t names_index;
    struct offsets_slot *slots; /* by offset */
    size_t n;
    size_t n_compacted;
    size_t capacity;
    struct list tombstones; /* oldest first */
    size_t tombstone_bytes;
};

static inline bool offsets_slot_has_record(const struct offsets_slot *slot)
{
    return slot->group != NULL || slot->tombstone != NULL;
}

void offsets_log_init(struct offsets_log *log);
void offsets_log_close(struct offsets_log *log); /* it is disabled afterwards */
uint32_t offsets_log_digest(const struct offsets_log *log);
/* The index of the first slot at or after @offset. */
size_t offsets_log_seek(const struct offsets_log *log, int64_t offset);
/* Groups, commits and tombstones have a field @record: their offset plus one, or 0 if they are not in the log. */
struct offsets_slot *offsets_log_slot(const struct offsets_log *log, int64_t record);

/* The record of @slot without its value. It borrows the names. */
struct offsets_record offsets_slot_key(const struct offsets_slot *slot);

/* ---- changes. A disabled log ignores all but the first; without memory they set @failed ---- */

void offsets_log_enable(struct consumer_groups *f);
void offsets_log_group_changed(struct consumer_groups *f, struct saved_item *group);
void offsets_log_committed(struct consumer_groups *f, const struct saved_item *group, struct offset_item *commit);
/* Call these two before the group or the commit is freed. */
void offsets_log_group_deleted(struct consumer_groups *f, struct saved_item *group);
void offsets_log_commit_deleted(struct consumer_groups *f, const struct saved_item *group, struct offset_item *commit);
/* Write all commits of @group again. A topic that was deleted and created again has a new id but the same keys, so a
 * tombstone for the old topic would otherwise delete the reader's commit for the new one. */
void offsets_log_repeat_commits(struct consumer_groups *f, const struct saved_item *group);
/* Delete the commits of the changed topics under the names that these have lost, and write them again. */
void offsets_log_names_changed(struct consumer_groups *f, const Cairn__Command__TopicNamesChanged *c);
void offsets_log_expire_tombstones(struct consumer_groups *f);

/* ---- restoring a snapshot, whose records come in any order. Errors: ERR_MALFORMED, ERR_NOMEM ---- */

/* Adds @slot at the offset and the time of @from, and sets *@record. Does nothing if @from is NULL. */
int offsets_log_restore(struct offsets_log *log, const Cairn__State__OffsetsRecord *from, struct offsets_slot slot,
                        int64_t *record) MUST_USE;
/* Copies @tombstone. */
int offsets_log_restore_tombstone(struct offsets_log *log, const struct offsets_tombstone *tombstone,
                                  const Cairn__State__OffsetsRecord *from) MUST_USE;
int offsets_log_restored(struct offsets_log *log) MUST_USE;

#endif
