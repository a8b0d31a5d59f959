/* The count of records that were deleted before a group had read them. It is part of the group's replicated state, so
 * it survives restarts and offset resets. node/service/consumer/lag_loss.c observes the losses and proposes them. */
#ifndef CAIRN_FSM_CONSUMER_LOSS_H
#define CAIRN_FSM_CONSUMER_LOSS_H

#include "node/fsm/consumer/consumer_types.h"
#include "proto/base/uuid.h"

/* Of one partition. A group's losses are a blob of these, sorted by topic and partition. NULL: it has none. */
struct consumer_loss {
    struct uuid topic;
    int64_t partition;  /* -1 - partition for the dead letters there, because the group may also read that topic */
    int64_t records;    /* not acknowledged yet */
    int64_t counted_to; /* offsets before this one are never counted again */
};

/* Since GROUP_ACCOUNT_VERSION, a group also has an entry for each topic with its retries or dead letters, under this
 * partition number. It outlasts the topic. @records are the group's unfinished and lost records in the whole topic,
 * and @counted_to has these flags. */
#define LOSS_WHOLE_TOPIC INT32_MAX
enum {
    LOSS_IN_USE = 1, /* the records are lost if the topic is deleted */
    LOSS_EXACT = 2,  /* no further records can have arrived */
    LOSS_PURGED = 4,
};
static inline bool consumer_loss_is_of_topic(const struct consumer_loss *loss)
{
    return loss->partition == LOSS_WHOLE_TOPIC || loss->partition == -1 - LOSS_WHOLE_TOPIC;
}

/* What a command does with the offsets [begin, end) of a partition. These are wire values. */
enum consumer_loss_step {
    LOSS_COUNT = 0,
    /* The same, but only if the committed offset still is @begin. Otherwise the group may have committed the records
     * between the observer's reads of the offset and of the log start. */
    LOSS_COUNT_IF_COMMITTED = 1,
    LOSS_SKIP = 2,        /* they hold no readable record, so their deletion loses nothing */
    LOSS_RESTART = 3,     /* a share group's counter in the partition was reset to @end */
    LOSS_ACKNOWLEDGE = 4, /* an operator clears the count */
    /* @records becomes @begin, and @counted_to @end, unless a client has committed an offset in the partition.
     * Since GROUP_ACCOUNT_VERSION. */
    LOSS_SET = 5,
};

const struct consumer_loss *consumer_loss_at(const struct blob *losses, size_t i); /* NULL: there are no more */
/* Zeroed if @losses has nothing for the partition. */
struct consumer_loss consumer_loss_find(const struct blob *losses, const struct uuid *topic, int32_t partition);
bool consumer_loss_is_stored(const struct blob *losses, const struct consumer_loss *key);
/* Returns whether @loss has changed. Repeating a step changes nothing. */
bool consumer_loss_step(struct consumer_loss *loss, enum consumer_loss_step step, int64_t begin, int64_t end);

#endif
