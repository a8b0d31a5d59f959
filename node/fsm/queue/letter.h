/* The headers with which a failed record travels: to GROUP.failed, to GROUP.retry and to the dead letters. */
#ifndef CAIRN_FSM_QUEUE_LETTER_H
#define CAIRN_FSM_QUEUE_LETTER_H

#include "node/fsm/queue/queue.h"
#include "proto/base/uuid.h"
#include "proto/record/record_builder.h"

#define LETTER_RECORD_MAX_BYTES (15u << 20) /* a larger record cannot be copied; its dead letter only names it */
#define LETTER_HEADERS_MAX 10000            /* likewise */

struct letter_place {
    char topic[QUEUE_NAME_SIZE];
    int32_t partition;
    int64_t offset;
};

/* The story of a record. What its headers do not tell is 0, or the place where it is now. */
struct letter {
    bool ours;        /* it has the headers that a node has written for this group */
    bool final;       /* the program wants no further attempt */
    bool bare;        /* key, value and headers of the record are left out */
    uint64_t failure; /* a hash of failed_at, key, value and earlier attempts; 0: it has no failed_at */
    struct letter_place failed_at; /* where the program has read it; "": it does not say */
    struct letter_place original;
    struct uuid origin_id;  /* of the original's topic; nil: it is not recorded. Use letter_topic() */
    bool origin_is_unknown; /* the first move could not tell it, so a standby or a restored cluster cannot either */
    uint32_t restarts;      /* how often its headers were passed on to another record of the original's topic */
    uint32_t attempts;
    int64_t first_ms;
    int64_t last_ms;
    char reason[QUEUE_REASON_MAX + 1];
};

/* @record is in the partition of @q. Clients write these headers too, so any bytes are allowed. */
void letter_read(const struct queue *q, const struct record *record, struct letter *out);
/* A hash of the original's partition, offset, key and value, and of the name @topic. */
uint64_t letter_record_hash(const struct letter *l, const struct record *record, const char *topic);
uint64_t letter_partition_id(const char *topic, uint32_t partition); /* a hash */
/* Add what the queue knows of the record's last failure. */
void letter_update(struct letter *l, const struct queue *q, const struct queue_item *item);
size_t letter_record_bytes(const struct record *record);                     /* of key, value and headers */
size_t letter_size_max(const struct letter *l, const struct record *record); /* in a batch, bytes */
/* Append the record as the move of @q takes it. Errors: ERR_NOMEM, those of record_builder_append(). */
int letter_write(const struct letter *l, const struct queue *q, const struct record *record, int64_t time_ms,
                 struct record_builder *batch) MUST_USE;

#endif
