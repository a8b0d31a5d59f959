/* How the leader of a partition serves its queues. Shared by the files queue_*.c.
 *
 * All work is done at the end of a turn. A step that cannot go on, because it waits for the disk or for a commit,
 * keeps no state: it runs again from its beginning when the partition is woken. */
#ifndef CAIRN_SHARD_QUEUE_OFFICE_H
#define CAIRN_SHARD_QUEUE_OFFICE_H

#include "node/fsm/metadata/topic_origins.h"
#include "node/shard/queue/queue_op.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/record/record_filter.h"

#define QUEUE_STEP_RECORDS 2048u /* that one step looks at */
#define QUEUE_RETRY_MS 100u      /* after a step has failed */
#define QUEUE_BLAMED 3           /* keys */
#define QUEUE_ORIGINS_MAX 64     /* topics whose failures a queue counts separately */

/* What a step returns for a request, besides 0 and errors. */
enum { QUEUE_LATER = -1, QUEUE_PROPOSED = -2 /* it ends with its command */ };

struct shard_queues {
    struct queue_book *book;
    struct queue_carrier carrier;
    struct record_filter filter;
    struct list orphans; /* reads under way that nobody wants any more */
};

/* One for each partition that has to do with queues. */
struct queue_office {
    struct partition *partition;
    struct shard *shard;
    struct queues *queues; /* set at each wake */
    struct list ops;       /* struct queue_op that wait */
    struct list writes;    /* proposals under way */
    struct list reads;
    struct list deliveries; /* batches of which some pieces have arrived */
    struct list productions; /* struct queue_production that are under way */
    bool reshaping;         /* a queue is opened or removed: all else waits */
    int unreadable_error;   /* why the record at @unreadable_offset cannot be parsed; 0: none is known */
    int64_t unreadable_offset;
    uint64_t lookup_until_ms; /* before this time, a struct queue_lookup may be under way */
    int64_t inspected;        /* a stray GROUP.failed was searched for failure reports up to this offset, ... */
    uint64_t inspect_ms;      /* ... and is searched again at this time */
    uint64_t now_ms;
    uint64_t wake_ms;
    struct timer timer;
};

/* A queue has one command of each job under way at a time, except for JOB_ANY. */
enum queue_job { JOB_ANY, JOB_ADMIT, JOB_MOVE, JOB_TRIM, JOB_RESERVE, JOBS };

/* One for each queue. */
struct queue_desk {
    struct queue_office *office;
    struct queue *queue;
    const struct queue_rules *rules; /* set at each wake */
    bool busy[JOBS];
    bool hungry;       /* members want more than is ready */
    uint64_t sweep_ms; /* no lock and no delay ends before */
    int64_t least_ahead_ms; /* the wall clock has been ahead of the monotonic one by at least this much */
    struct queue_expiries {
        uint32_t count; /* how often locks have expired, with no long pause in between */
        uint32_t lock_ms;
        uint64_t last_ms;
    } expiries;
    struct queue_resume resume; /* the last one that was answered */
    uint64_t resume_until_ms;   /* before this time, the next one may be under way */
    int64_t sighted_end; /* the reports before this offset had arrived ... */
    int64_t sighted_ms;  /* ... at this wall time */
    uint64_t age_locks_ms; /* when inherited locks are next counted as a second older; 0: there are none */
    uint64_t poll_ms;      /* when the letters that have reserved keys are next asked for */
    struct queue_origin {
        char topic[QUEUE_NAME_SIZE];
        int64_t failures; /* see TopicFailures in queue.proto */
    } *origins;
    uint32_t n_origins;
    bool origins_full;   /* a topic has found no room */
    int64_t origins_end; /* the unfinished records before this offset have their topics in @origins */
    /* Dead letters are read again after compaction or erasure: see queue_verify_letters(). */
    uint64_t verified_extract;
    int64_t verified_offset;
    bool has_hashes; /* the letters' record_hash, which shares its place with a time, is this leader's or 0 */
    /* the move under way */
    enum { MOVE_PACKING, MOVE_SENT, MOVE_ARRIVED, MOVE_HOMELESS } step;
    struct queue_parcel *parcel; /* while it is packed */
    struct record_builder batch;
    int64_t packed; /* the records before this offset are in it */
    uint32_t lost;
    uint64_t revision;   /* of the book when packing began */
    bool has_newer_book; /* than its records */
    uint64_t again_ms;
    char problem[ERRMSG_SIZE];
    /* the keys with most unfinished records */
    uint64_t blame_ms;
    uint64_t blame_stamp; /* the keys are read again when it changes */
    struct queue_blamed {
        int64_t offset;
        uint32_t attempts;
        uint32_t records; /* 0: this place is empty */
        int32_t size;     /* -1: not read yet; 0: the record is erased or gone */
        uint8_t key[QUEUE_BLAMED_BYTES];
    } blamed[QUEUE_BLAMED];
};

/* NULL: it has not served queues. */
static inline struct queue_office *office_of(const struct partition *p)
{
    return p->features[FEATURE_QUEUES];
}

/* NULL: the hub has sent no rules. */
static inline struct shard_queues *shard_queues(const struct shard *shard)
{
    return shard_partitions(shard)->features[FEATURE_QUEUES];
}

/* Groups that share a dead-letter topic have queues there too, but these do not count for QUEUES_MAX. */
static inline uint32_t queues_count_shares(const struct queues *set)
{
    uint32_t n = 0;

    queues_for_each (q, set) {
        n += q->kind == QUEUE_SHARE;
    }
    return n;
}

/* The group no longer declares this dead-letter topic. The queue stays, since this node's rules may just be behind. */
static inline bool queue_is_dormant(const struct shard *shard, const struct queue *q)
{
    const struct shard_queues *all = shard_queues(shard);

    if (!q->external || all == NULL) {
        return false;
    }
    const struct queue_rules *rules = queue_book_find(all->book, q->group);
    return !queue_is_external(rules, q->topic) && strcmp(rules->dead.name, q->topic) != 0;
}

static inline const struct topic_origins *office_origins(const struct queue_office *o)
{
    return shard_queues(o->shard)->book->origins;
}

/* ---- queue_office.c */

void office_wake_at(struct queue_office *o, uint64_t ms);
int64_t queue_wall_ms(const struct shard *shard, uint64_t now_ms);
int64_t office_wall_ms(const struct queue_office *o);
/* Takes over @entry (NULL: out of memory). Unless there is an error, @op (may be NULL) ends with the proposal. */
int office_propose(struct queue_office *o, struct entry *entry, struct queue_op *op) MUST_USE;
bool office_awaits(const struct queue_office *o, uint64_t source); /* a batch of this source is being appended */
/* Open the share queue that @op names. Returns QUEUE_LATER or an error. */
int office_open_share(struct queue_office *o, struct queue_op *op, int64_t start) MUST_USE;
/* Propose @change, and close it. Returns QUEUE_PROPOSED, 0 if it changes nothing, or an error; then the partition is
 * woken again soon. */
int desk_write(struct queue_desk *d, struct queue_change *change, enum queue_job job, struct queue_op *op);

/* ---- queue_account.c */

/* NULL: @p has the queues of all its homes. */
const struct queue_home *queue_unopened_home(const struct partition *p, const struct queue_home *previous);
bool queue_home_is_used(struct queue_office *o, const struct queue_home *home); /* so its queue is to be opened */
void queue_retain(struct partition *p, int64_t *start); /* the hook of struct partition_feature */
void queue_verify_letters(struct queue_desk *d);
void queue_count_drop(bool rejected, struct queue_change *change);
void queue_count_failures(struct queue_desk *d, const char *topic, int64_t records);
void queue_find_origins(struct queue_desk *d);
uint64_t queue_lost_unadmitted(const struct partition *p, const struct queue *q);
/* Fills in the counts of lost and dropped records, and the fields for the account. */
void queue_describe_account(const struct partition *p, const struct queue *q, Cairn__Native__QueueStatus *s);
int queue_acknowledge(struct queue_desk *d, struct queue_op *op) MUST_USE;

/* ---- queue_read.c */

/* Reads records by rising offset, within one step. Begin with only the first two fields set. */
struct queue_reader {
    struct queue_office *office;
    bool whole_batches;   /* read no record of a batch unless all of it can be parsed */
    bool found;           /* the offset has a record */
    bool given_up;        /* an operator has accepted the loss of the offsets from it to @next */
    bool aborted;         /* the record's transaction was aborted */
    struct record record; /* valid until the next read of any reader */
    int64_t next;         /* the next offset that may have one */
    const struct entry *entry;
    struct record_iter iter;
    bool more;
    size_t spent_bytes;
};
/* @offset is below the high watermark. False: not now; the partition will be woken. */
bool queue_read(struct queue_reader *r, int64_t offset) MUST_USE;
/* For an admitted record that @r has just not found: QUEUE_DONE if its key was erased, else QUEUE_LOST. */
enum queue_state queue_missing_state(const struct queue_reader *r, int64_t offset);
/* Find the first record that is at most @age_ms old, or the end. False: as above. */
bool queue_read_age(struct queue_office *o, int64_t age_ms, int64_t *offset) MUST_USE;
bool queue_read_time(struct queue_office *o, int64_t time_ms, int64_t *offset) MUST_USE; /* the same, by timestamp */
void queue_reads_tidy(struct queue_office *o, bool all);
void queue_reads_free(struct list *reads);

/* ---- queue_reserve.c */

/* Whether item @i, which is ready and has @record, must wait for another partition. It is then delayed for a moment,
 * and may be added to @exchanges, which the caller passes to queue_send_exchanges(). */
bool queue_waits_for_key(struct queue_desk *d, uint32_t i, const struct record *record, struct list *exchanges);
void queue_send_exchanges(struct queue_desk *d, struct list *exchanges);
void queue_poll_reservations(struct queue_desk *d);
int queue_reserve(struct queue *q, struct queue_op *op) MUST_USE;             /* @q may be NULL */
int queue_tell_finished(const struct queue *q, struct queue_op *op) MUST_USE; /* likewise */
void queue_exchanged(struct queue_desk *d, const struct queue_op *op);

/* ---- the steps, by the names of their files */

void queue_tend(struct queue_desk *d); /* locks, delays, and records that retention has removed */
bool queue_locks_keep_expiring(const struct queue_desk *d, uint64_t now_ms);
void queue_admit(struct queue_desk *d);
uint64_t queue_key_hash(const struct queue *q, const uint8_t *key, size_t size);
bool queue_can_admit(const struct queue_desk *d);
int64_t queue_readable_end(const struct queue_desk *d); /* the last stable offset, or the high watermark */
void queue_time(struct queue_desk *d, uint32_t i, enum queue_state state, uint64_t ms); /* lock or delay an item */
int queue_start_share(struct queue_office *o, struct queue_op *op) MUST_USE; /* a QUEUE_TAKE finds no queue */
int queue_tell_began(const struct queue *q, struct queue_op *op) MUST_USE;   /* @q may be NULL */
int queue_take(struct queue_desk *d, struct queue_op *op) MUST_USE;
int queue_ack(struct queue_desk *d, struct queue_op *op) MUST_USE;
int queue_let_go(struct queue_desk *d, struct queue_op *op) MUST_USE;
void queue_expire_lock(struct queue_desk *d, uint32_t i, struct queue_change *change);
void queue_extend_lock(struct queue_desk *d, uint32_t i, struct queue_change *change); /* as far as the rules allow */
void queue_inherit_locks(struct queue_desk *d); /* the stored ones, when a leader begins to serve the queue */
/* On how many records a member may work at once if @item is among them. 0: any number. */
uint32_t queue_isolation(const struct queue_desk *d, const struct queue_item *item);
void queue_move(struct queue_desk *d);
/* The letter of item @i, whose record is @record, as a move would write it. */
void queue_read_letter(const struct queue_desk *d, uint32_t i, const struct record *record, struct letter *letter);
/* Takes over @parcel, whose batch has @size bytes. @returned runs on this shard with its error, unless the node stops. */
void queue_send_parcel(struct partition *p, const struct queue *q, struct queue_parcel *parcel, size_t size,
                       void (*returned)(struct shard *shard, struct shard_op *op));
int queue_check_writer(const struct partition *p) MUST_USE; /* 0: it is not being copied from elsewhere */
int queue_arrive(struct queue_office *o, struct queue_op *op) MUST_USE;
void queue_deliveries_expire(struct queue_office *o);
void queue_deliveries_free(struct queue_office *o);
/* A report of @letter, which @item stands for. Sets item->key. QUEUE_LATER: the partition will be woken. */
enum { REPORT_NEW, REPORT_REPEATED };
int queue_classify_report(struct queue_desk *d, const struct letter *letter, const struct queue_change *admitted,
                          struct queue_item *item) MUST_USE;
void queue_sight_reports(struct queue_desk *d); /* at each wake, to know when they have arrived */
int queue_resumed(struct queue_desk *d, const struct queue_op *op) MUST_USE;
int queue_count(struct queue_office *o, struct queue_op *op) MUST_USE;
int64_t queue_next_unfinished(const struct queue *q, int64_t at); /* the first offset from @at on that may be */
int queue_trace(struct queue_office *o, const struct queue *q, struct queue_op *op,
                Cairn__Native__QueueCountResponse *out) MUST_USE; /* for queue_count() */
int queue_match(struct queue_desk *d, struct queue_op *op) MUST_USE;
int queue_letters(struct queue_desk *d, struct queue_op *op) MUST_USE;
int queue_tell_letter_states(const struct queue *q, struct queue_op *op) MUST_USE; /* @q may be NULL */
void queue_blame(struct queue_desk *d);

/* A copy was left out, because it is of @topic. @out has the room. */
void queue_note_other_topic(Cairn__Native__QueueCountResponse *out, const struct letter *l, struct letter_topic topic);

/* Make room for @size more of op->bytes, and return it. NULL: out of memory. */
uint8_t *queue_op_extend(struct queue_op *op, size_t size) MUST_USE;
int queue_op_answer(struct queue_op *op, const Cairn__Native__QueueAnswer *answer) MUST_USE; /* Errors: ERR_NOMEM */

#endif
