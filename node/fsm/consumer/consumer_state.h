/* Internals of the consumer groups' state machine, shared by its files. */
#ifndef CAIRN_FSM_CONSUMER_STATE_H
#define CAIRN_FSM_CONSUMER_STATE_H

#include "node/fsm/age.h"
#include "node/fsm/consumer/consumer_groups.h"
#include "node/fsm/consumer/offsets_log_state.h"
#include "node/fsm/txn/txns.h"
#include "proto/native/state.pb-c.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

struct offset_key {
    struct uuid topic;
    int32_t partition;
};
static_assert(sizeof(struct offset_key) == 20, "no padding: it is hashed as bytes");

struct offset_item {
    struct consumer_offset offset;
    struct offset_key key;
    int64_t record; /* see offsets_log_slot() */
    struct commit_history history;
    /* Only in an open transaction. */
    uint64_t sent_index; /* of the log entry that brought it. 0: not recorded, and nothing supersedes it */
    bool superseded;     /* an offset that was sent later is committed, so the transaction's commit skips this one */
    UT_hash_handle hh;
};

struct saved_item {
    struct saved_group group;
    struct offset_item *offsets;
    int64_t record; /* see offsets_log_slot() */
    bool spared; /* exempt from the expiry that is being applied */
    const ProtobufCBinaryData *kept_topic; /* the same for the offsets of one topic; NULL: none */
    int64_t reset_ms;                      /* see consumer_groups_history() */
    UT_hash_handle hh;
};

/* What a transaction commits for one consumer group. */
struct pending_commit {
    struct saved_item item; /* only its id and offsets are used */
    int64_t producer_id;
    int64_t number; /* of the transaction (struct txn) */
    bool open;
    int64_t ended_ms;
    struct list link;
    struct list open_link; /* while @open */
    UT_hash_handle hh;
    char key[]; /* producer id and group */
};

#define REMOVED_SLOTS 64

struct consumer_groups {
    struct saved_item *table;
    struct list groups;
    uint64_t index;
    uint64_t erase_round;
    struct age age; /* offsets expire by it */
    struct pending_commit *pending_table;
    struct list pending;      /* ended ones in the order of their end */
    struct list pending_open; /* the few that are open, by open_link */
    struct txns *txns;
    struct offsets_log log;
    int64_t removed_reset_ms[REMOVED_SLOTS]; /* the newest reset_ms of removed groups, by groups_removed_slot() */
};

static inline struct saved_item *saved_item_of(const struct saved_group *g)
{
    return (struct saved_item *)(void *)((char *)(uintptr_t)g - offsetof(struct saved_item, group));
}

static inline const struct offset_item *offset_item_of(const struct consumer_offset *o)
{
    return (const struct offset_item *)(const void *)((const char *)o - offsetof(struct offset_item, offset));
}

struct saved_item *groups_find_item(const struct consumer_groups *f, const char *id);
/* Add a new group without members. Errors: ERR_NOMEM. If there are too many groups, returns 0 with ERR_BUSY in @reply
 * and *out NULL. */
int groups_add_item(struct consumer_groups *f, const char *id, struct consumer_groups_reply *reply,
                    struct saved_item **out) MUST_USE;
void groups_remove_item(struct consumer_groups *f, struct saved_item *item);
uint32_t groups_removed_slot(const char *id);
/* Errors: ERR_NOMEM; consumer_member_clear() frees what @m has then. */
int groups_decode_member(const Cairn__Command__ConsumerMember *c, struct consumer_member *m) MUST_USE;
int groups_replace_text(struct blob **blob, const char *text) MUST_USE; /* Errors: ERR_NOMEM, nothing was changed */
/* The same for bytes; none become NULL. */
int groups_replace_bytes(struct blob **blob, const ProtobufCBinaryData *bytes) MUST_USE;
/* An offset out of a snapshot. Errors: ERR_MALFORMED, ERR_NOMEM. */
int groups_restore_offset(struct saved_item *item, const Cairn__State__ConsumerOffset *from,
                          struct offset_item **out) MUST_USE;

/* Who may commit: a member of the group's current generation, or anybody if the group has no members. With @pends the
 * commit belongs to a transaction; producers that name no member are not checked then. @item NULL: there is no group.
 */
int groups_fence(const struct saved_item *item, const Cairn__Command__ConsumerGroupCommit *c, bool pends) MUST_USE;
/* Check that the offsets of @c are valid and fit, before anything is changed. */
int groups_check_offsets(const struct saved_item *item, const Cairn__Command__ConsumerGroupCommit *c) MUST_USE;
int groups_set_offsets(struct saved_item *item, const Cairn__Command__ConsumerGroupCommit *c, int64_t now_ms,
                       uint64_t sent_index) MUST_USE;
/* Commit the offsets of a transaction, except for superseded ones. */
int groups_move_offsets(struct consumer_groups *f, struct saved_item *from, struct saved_item *to) MUST_USE;
/* The offsets of @group were deleted: delete those that open transactions have sent so far, too. */
void groups_forget_pending(struct consumer_groups *f, const char *group);

/* consumer_pending.c: the offsets of transactions. */
int groups_apply_pend(struct consumer_groups *f, const Cairn__Command__ConsumerGroupPend *c, uint64_t index,
                      struct consumer_groups_reply *reply) MUST_USE;
int groups_apply_settle(struct consumer_groups *f, const Cairn__Command__ConsumerGroupSettle *c) MUST_USE;
struct pending_commit *groups_find_pending(const struct consumer_groups *f, const char *group, int64_t producer_id);
int groups_add_pending(struct consumer_groups *f, const char *group, int64_t producer_id,
                       struct pending_commit **out) MUST_USE;
void groups_set_pending_open(struct consumer_groups *f, struct pending_commit *p, bool open);
/* Iterate over the open transactions of @group: NULL begins and ends. */
struct pending_commit *groups_next_pending(const struct consumer_groups *f, const char *group,
                                           const struct pending_commit *previous);
void groups_clear_pending(struct consumer_groups *f);
uint32_t groups_digest_pending(const struct consumer_groups *f);

/* consumer_loss.c. Errors: ERR_NOMEM, and ERR_MALFORMED for a snapshot. */
int groups_apply_loss(struct consumer_groups *f, const Cairn__Command__ConsumerGroupLoss *c,
                      struct consumer_groups_reply *reply) MUST_USE;
int groups_forget_losses(struct consumer_groups *f, const Cairn__Command__ConsumerGroupForgetTopic *c) MUST_USE;
int groups_pack_losses(const struct saved_group *g, Cairn__State__ConsumerGroup *to) MUST_USE; /* free(to->losses) */
int groups_restore_losses(struct saved_group *g, const Cairn__State__ConsumerGroup *from) MUST_USE;

/* The commands on offsets. They return only ERR_NOMEM; other errors are in @reply. */
int groups_apply_commit(struct consumer_groups *f, const Cairn__Command__ConsumerGroupCommit *c,
                        struct consumer_groups_reply *reply) MUST_USE;
int groups_apply_import(struct consumer_groups *f, const Cairn__Command__ImportOffsets *c,
                        struct consumer_groups_reply *reply) MUST_USE;
void groups_apply_forget(struct consumer_groups *f, const Cairn__Command__ConsumerGroupForget *c,
                         struct consumer_groups_reply *reply);
void groups_apply_expire(struct consumer_groups *f, const Cairn__Command__ConsumerGroupExpire *c,
                         struct consumer_groups_reply *reply);
void groups_apply_forget_topic(struct consumer_groups *f, const Cairn__Command__ConsumerGroupForgetTopic *c,
                               struct consumer_groups_reply *reply);
void groups_clear_offsets(struct saved_item *item);
uint32_t groups_digest_offsets(const struct saved_item *item);

#endif
