/* Requests to the queues of a partition (node/fsm/queue/README.md). The hub submits them; the leader serves them at the
 * end of a turn. */
#ifndef CAIRN_SHARD_QUEUE_OP_H
#define CAIRN_SHARD_QUEUE_OP_H

#include "node/fsm/consumer/commit_history.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/shard/partition/partition.h"
#include "proto/native/queue.pb-c.h"

#define QUEUE_PIECE_BYTES (256u << 10) /* a move has about this size; a larger record travels in such pieces */
#define QUEUE_BLAMED_BYTES 64          /* of a key that holds records back, so many are shown */
#define QUEUE_OPEN_LETTERS_MAX 20000   /* in a LetterStates; its end is then the next open one */
#define MATCH_ROWS_MAX 1000u           /* in a MatchRequest */
#define QUEUE_RESUME_MS 10000          /* so long the hub tries to answer a struct queue_resume */
#define QUEUE_LOOKUP_MS 30000          /* so long the hub tries to answer a struct queue_lookup */
#define QUEUE_CANNOT_TELL                                                                                              \
    "several letters have the same origin, key and value, and a redrive delivers each of them. Cairn cannot tell "     \
    "whether they are of one record, because another topic may have had that name"

/* Nodes send the numbers below QUEUE_OPEN to each other. */
enum queue_verb {
    QUEUE_SURVEY,  /* queue_survey_run() */
    QUEUE_RESET,   /* the share group begins anew at ask->offset, or as near to it as there are records */
    QUEUE_REMOVE,  /* forget the share group */
    QUEUE_LETTERS, /* ask->letters. Errors: ERR_TOO_BIG too many letters before these are open */
    QUEUE_ARRIVE,  /* ask->piece; after the last one the batch is committed. Errors: ERR_EXISTS, ERR_NO_SPACE */
    QUEUE_BEGAN,   /* answers with began_ms */
    QUEUE_IMPORT,  /* QUEUE_RESET for a mirror: it does nothing once the group has read the partition here.
                    * With ask->letter_states, the dead letters of a partition that is being copied get these */
    QUEUE_LETTER_STATES, /* answers with letter_states */
    QUEUE_COUNT,   /* ask->count; answers with count */
    QUEUE_ACKNOWLEDGE,   /* an operator has seen ask->offset lost and ask->dropped dropped records of the queue ask->kind */
    QUEUE_RETIRE,        /* the group is about to be deleted, and has read its retry topic up to ask->offset */
    QUEUE_MATCH,   /* look for the records of ask->match in the queue ask->kind; answers with match */
    QUEUE_AWAITED, /* to partition 0: the topic was created while the share group waited for it (queue_start.c) */
    QUEUE_RESERVE, /* reserve the keys of ask->retries; answers with the retry_offsets that may begin */
    QUEUE_FINISHED, /* to GROUP.retry: answers with the retry_offsets of ask->retries that are finished */
    QUEUE_OPEN,    /* the share group begins at ask->offset, unless it has begun */
    QUEUE_RESUMED, /* @resume has its answer */
    QUEUE_EXCHANGED, /* a struct queue_exchange has its answer: @ask is the request, with the answer's offsets */
    QUEUE_TAKE,    /* lock records. Errors: ERR_TOO_MANY_QUEUES */
    QUEUE_ACK,     /* Errors: ERR_INVALID, ERR_RECORD_NOT_HELD */
    QUEUE_LET_GO   /* release all that @holder has, and end its QUEUE_TAKE */
};
enum queue_letters_action { LETTERS_LIST, LETTERS_REDRIVE, LETTERS_DISCARD };

/* What the hub has found out about a record of a redrive: MatchRequest.states. */
enum queue_origin_state {
    ORIGIN_UNSERVED,
    ORIGIN_LISTED,  /* a dry run has passed one of its letters in another partition */
    ORIGIN_RETRYING /* a waiting retry will deliver it */
};

enum queue_ack_type {
    /* Kafka's numbers */
    ACK_GAP,
    ACK_ACCEPT,
    ACK_RELEASE,
    ACK_REJECT,
    ACK_RENEW,
    /* only for stored locks */
    ACK_RETURN, /* the program never saw the record: no attempt, and no backoff */
    ACK_BEGIN,  /* renews the lock of an isolated record, whose loss costs an attempt from now on */
    ACK_ABANDON /* the member leaves although it has begun the record */
};
struct queue_ack {
    int64_t first;
    int64_t last;
    uint32_t type;
    uint32_t delay_ms;  /* release: at least so long */
    const char *reason; /* NULL or "": none was given */
    uint64_t lock;      /* not 0: it is about this stored lock, and @first is @last */
    uint64_t epoch;     /* with @lock: of the queue that gave it */
};

/* A record that has failed often allows only so many records in its fetch: queue_company(). */
struct queue_party {
    uint32_t taken;
    uint32_t most; /* 0: no limit yet */
};

/* What the partitions of one fetch may still take together. They are on different threads. */
struct queue_allowance {
    _Atomic int64_t records;
    _Atomic uint64_t taken_bytes;
    _Atomic int64_t missing_bytes; /* of the fetch's minimum: no partition takes while this is above 0 */
    _Atomic struct queue_party party;
    uint32_t records_max;
    uint32_t max_bytes; /* only the first batch may exceed it (KIP-74) */
    bool whole_batches; /* the rest of a batch may exceed @records */
    /* If a partition has more than @backlog_max records waiting, the fetch takes at most @window. 0: no such limit */
    uint32_t window;
    uint32_t backlog_max;
};

struct queue_taken {
    int64_t offset;
    uint32_t attempt; /* 1 at the first delivery */
    uint32_t isolation; /* queue_isolation() */
};

/* Moved records take the path of a producer's batch, so that compression.type and LogAppendTime apply to them, and
 * once.by to scheduled ones. The hub zeroes it, and sets produce.rules and produce.partition. */
struct queue_production {
    struct partition_produce produce;
    struct queue_op *op;
    struct list link; /* in queue_office.productions */
    bool is_awaited;  /* @op ends with it */
};

/* Zero it, then set what the verb needs. All that it points at is borrowed until op.done.
 * Errors of all verbs: ERR_UNKNOWN_TOPIC, ERR_NOT_LEADER, ERR_LEADER_NOT_READY, ERR_BUSY, ERR_NOMEM, ERR_SHUTDOWN,
 * ERR_UNKNOWN_OUTCOME. */
struct queue_op {
    struct shard_op op;
    enum queue_verb verb;
    uint64_t raft_group;
    const char *group;
    const char *topic;
    uint32_t partition;
    const Cairn__Native__QueueAsk *ask;
    struct queue_production *production; /* if there is ask->piece */
    const struct queue_resume *resume;
    uint32_t holder;              /* stands for the member's session */
    const struct queue_ack *acks; /* by rising offset */
    uint32_t n_acks;
    bool lenient; /* an acknowledgement that does not count leaves the others valid */
    bool stored_locks; /* see QueueFetchRequest */
    bool held;         /* in the metadata: see partition_assume_held() */
    struct queue_allowance *allowance;
    bool wait; /* for records, until @hurry is submitted */
    /* results; queue_op_release() frees them */
    int error;
    struct partition_where where;
    uint8_t *bytes; /* take: batches. Survey, letters and began: a packed QueueAnswer */
    size_t size;
    struct queue_taken *taken;
    uint32_t n_taken;
    uint64_t lock; /* these three: see QueuePartitionResult */
    uint64_t epoch;
    int64_t *not_held;
    uint32_t n_not_held;
    /* the shard's */
    struct list link;
    int64_t offered_bytes; /* what it has subtracted from @missing_bytes */
    int64_t awaited_end;   /* it waits until the queue has admitted the records before this offset. 0: not decided */
    uint64_t grace_end_ms; /* until then, it also waits for those records if it is hurried */
    bool hurried;
    bool dropped;
    struct shard_op hurry; /* with queue_hurry_run(). Keep the op until both have ended */
};
void queue_op_run(struct shard *shard, struct shard_op *op);
void queue_hurry_run(struct shard *shard, struct shard_op *op);
/* Describe the queues of @group in all replicas of the shard; with "", all queues that it leads. It adds to @bytes, so
 * the op can visit one shard after the other. */
void queue_survey_run(struct shard *shard, struct shard_op *op);
void queue_op_release(struct queue_op *op);
void queue_op_drop_records(struct queue_op *op); /* but not the results of acknowledgements */

/* A share group whose locks keep expiring in a partition. */
struct queue_expiring {
    uint64_t raft_group;
    uint32_t lock_ms;
    char group[QUEUE_NAME_SIZE];
};
/* On the shard: those of the partitions that it leads. The caller frees them. */
struct queue_expiring *queue_list_expiring(struct shard *shard, uint32_t *n);

/* Whether the redriven letters of the group are in order with the other records of their keys. */
static inline bool queue_orders_letters(const struct queue_rules *rules)
{
    return rules->ordered && rules->retry.n > 0 && rules->dead.name[0] != '\0';
}

/* The batch of a move. The target may be on another node, so the hub carries it there. */
struct queue_parcel;
struct queue_exchange;
struct queue_lookup;
struct queue_resume;
struct queue_carrier {
    /* On the hub. Takes over @parcel: set its error, submit its op to @from, and free() it when that is done. */
    void (*carry)(void *data, struct queue_parcel *parcel);
    /* On the hub. Takes over @lookup: ask partition 0 with QUEUE_BEGAN, and submit QUEUE_OPEN. */
    void (*look_up)(void *data, struct queue_lookup *lookup);
    /* On the hub. Takes over @resume: ask the group's coordinator, and submit QUEUE_RESUMED. */
    void (*find_resume)(void *data, struct queue_resume *resume);
    /* On the hub. Takes over @exchange: send its request once, and submit QUEUE_EXCHANGED. */
    void (*exchange)(void *data, struct queue_exchange *exchange);
    void *data;
};
struct queue_parcel {
    struct queue_carrier carrier;
    struct env_message message;
    struct shard_op op;
    uint64_t from; /* Raft groups */
    uint64_t to;
    uint64_t source;
    uint64_t number;
    bool scheduled;
    char dead_of[QUEUE_NAME_SIZE]; /* the group whose dead letters these are; otherwise empty */
    uint64_t revision; /* of the book from which its origin ids are; 0: the hub need not check it */
    bool is_outdated;  /* it was not sent, and the shard now has a newer book */
    int error; /* ERR_NOT_FOUND: the target was deleted */
    size_t size; /* 0: the target only notes the number, so that no earlier attempt can arrive any more */
    uint8_t batch[];
};

/* A partition needs to know when @group began to read its topic (queue_start.c). */
struct queue_lookup {
    struct queue_carrier carrier;
    struct env_message message;
    uint64_t raft_group;
    char group[QUEUE_NAME_SIZE];
    int64_t oldest_ms; /* when its oldest record was appended. If the group began before, it starts there, ... */
    int64_t start;     /* ... and otherwise here */
};

/* A partition of GROUP.failed needs to know what the group has committed in a partition (queue_repeat.c). */
struct queue_resume {
    struct queue_carrier carrier;
    struct env_message message;
    uint64_t raft_group;
    int64_t end; /* the reports before this offset are older than the answer */
    char group[QUEUE_NAME_SIZE];
    char topic[QUEUE_NAME_SIZE];
    uint32_t partition;
    /* the answer */
    int64_t reset_ms; /* these two: see consumer_groups_history() */
    struct commit_history history;
};

/* A request between a partition of GROUP.retry and an original partition (queue_reserve.c). If the other partition does
 * not exist, the answer has all offsets. */
#define QUEUE_EXCHANGE_ROWS 128
#define QUEUE_EXCHANGE_KEY_BYTES 32768 /* of all rows. A key that fills them is cut there, and reserves all keys */
struct queue_exchange {
    struct queue_carrier carrier;
    struct env_message message;
    struct list link;     /* while the shard fills it */
    enum queue_verb verb; /* QUEUE_RESERVE to @topic and @partition, or QUEUE_FINISHED to @source */
    uint64_t from;        /* a Raft group */
    char group[QUEUE_NAME_SIZE];
    char topic[QUEUE_NAME_SIZE];
    uint32_t partition;
    uint64_t source; /* these: see QueueRetries */
    uint64_t epoch;
    uint32_t n;
    int64_t offsets[QUEUE_EXCHANGE_ROWS];
    ProtobufCBinaryData keys[QUEUE_EXCHANGE_ROWS];
    size_t keys_size;
    uint8_t key_bytes[QUEUE_EXCHANGE_KEY_BYTES];
};

/* Give a shard the rules. Its queues do nothing before that. */
struct queue_configure {
    struct shard_op op;
    struct queue_book *book; /* borrowed */
    struct queue_carrier carrier;
};
void queue_configure_run(struct shard *shard, struct shard_op *op);

extern const struct partition_feature queue_feature;

#endif
