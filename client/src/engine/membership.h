/* A consumer's membership in a consumer group, with Kafka's classic protocol or the new one (membership_beat.c). It
 * joins the group, assigns partitions if it is the leader, sends heartbeats, and commits offsets.
 * When partitions come or go, the program must act. So it gets an event, which it takes when it polls. No partition
 * is taken away while the program works on its records, and it can commit first. A consumer without a subscription
 * only commits and fetches offsets.
 * Threads and lock are those of the consumer. Fields that are not marked as shared belong to the engine. */
#ifndef CAIRN_CLIENT_MEMBERSHIP_H
#define CAIRN_CLIENT_MEMBERSHIP_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "client/src/engine/assignor.h"
#include "client/src/engine/call.h"

struct consumer;
struct consumer_partition;

/* A partition, with a reference on the metadata of its topic. */
struct membership_part {
    struct meta_topic *topic; /* its name never changes, so any thread may read it */
    uint32_t partition;
    int64_t offset;
    bool of_known; /* the offset belongs to the topic with the id @of; if false, to the topic that has the name when
                      the request is sent */
    uint8_t of[16];
    int error;
};

struct membership_parts {
    struct membership_part *items;
    size_t count;
    size_t capacity;
};

struct membership_config {
    char id[MEMBERSHIP_ID_MAX + 1];          /* "": no group */
    char instance[MEMBERSHIP_ID_MAX + 1];    /* "": a dynamic member */
    enum assignor assignors[ASSIGNOR_COUNT]; /* the preferred one first */
    size_t assignor_count;
    bool managed;            /* the new protocol: the coordinator assigns */
    char remote_assignor[8]; /* managed; "": any */
    uint32_t session_timeout_ms;
    uint32_t heartbeat_interval_ms;
    uint32_t max_poll_interval_ms; /* also how long the other members wait for this one in a rebalance */
    bool from_latest;              /* begin at the end if nothing was committed */
    bool auto_commit;
    uint32_t auto_commit_interval_ms;
    uint32_t finish_timeout_ms; /* with done_by_record: how long records that are not processed can delay a rebalance */
};

enum membership_event_kind {
    MEMBERSHIP_NO_EVENT,
    MEMBERSHIP_ASSIGNED, /* new partitions, with the offsets to begin at */
    MEMBERSHIP_REVOKED,  /* the member gives them up; it can still commit */
    MEMBERSHIP_LOST      /* they belong to another member already */
};

struct membership_event {
    enum membership_event_kind kind; /* shared */
    bool taken;                      /* shared: the program handles the event now */
    bool ended;                      /* shared: the program has handled it */
    uint64_t finish_ns;              /* until then the event waits for records that are not processed; 0: it does not
                                        wait */
    struct membership_parts parts;   /* shared while the kind is set */
};

/* The transaction of a producer. */
struct membership_transaction {
    const char *id;
    int64_t producer_id;
    int16_t epoch;
};

/* Offsets to commit, or to ask for. */
struct membership_offsets {
    struct list link; /* group->commits or ->asks, until @done */
    struct membership *group;
    struct engine *engine;
    bool asks;
    struct membership_parts parts; /* when asking: -1 if nothing is committed */
    const struct membership_transaction *transaction; /* the offsets count when this is committed; NULL: at once. The
                                                         caller keeps it until @done */
    struct engine_call *call;      /* NULL: waits for its turn, or for the ids of the topics */
    size_t begin;                  /* the parts before this one have their answers */
    size_t end;                    /* the call is about the parts from @begin to here */
    size_t portion_max;            /* parts in one call */
    int32_t generation;            /* when it was begun */
    uint64_t tenure;               /* likewise */
    bool stale;                    /* it was refused for its epoch, and waits for the next one */
    uint64_t begun_ns;
    uint64_t deadline_ns;
    int status; /* commits: 0, or the error of the whole request or of the first partition that has one */
    char text[ERRMSG_SIZE];
    /* Called once, by the engine, unlocked. @o and its parts then belong to the owner, who calls
     * membership_offsets_free(). */
    void (*done)(struct membership_offsets *o);
    void *owner;
};

enum membership_state {
    MEMBERSHIP_IDLE,     /* nothing subscribed to */
    MEMBERSHIP_REVOKING, /* the program gives up partitions */
    MEMBERSHIP_FLUSHING, /* their offsets are committed */
    MEMBERSHIP_JOINING,
    MEMBERSHIP_PLANNING, /* this member is the leader, and waits until it knows all topics */
    MEMBERSHIP_SYNCING,
    MEMBERSHIP_BEGINNING, /* asks for the offsets to begin at */
    MEMBERSHIP_ASSIGNING, /* the program takes them */
    MEMBERSHIP_STABLE,
    MEMBERSHIP_FAILED /* final; the program gets the error */
};

struct membership_peer { /* as the leader learns it */
    char *id;
    char *instance;
    uint8_t *metadata;
    size_t metadata_size;
};

struct membership_watch { /* a topic that the leader has assigned */
    struct meta_topic *topic;
    uint32_t partition_count; /* 0: the topic did not exist */
    uint8_t id[16];
};

struct membership_claim { /* an assignment, as the coordinator sent it */
    uint8_t *bytes;
    size_t size;
};

struct membership {
    struct engine *engine;
    struct consumer *consumer;
    struct membership_config config;
    enum membership_state state;
    enum membership_state after_flush; /* MEMBERSHIP_JOINING or MEMBERSHIP_BEGINNING */
    struct membership_parts topics;    /* the subscription; only the topics are used */
    struct membership_parts assigned;  /* the partitions of this member, as the program knows them; includes those
                                          that it is about to give up */
    struct membership_parts added;     /* of the new assignment */
    bool rejoin;                       /* join as soon as the program does not handle an event */
    bool lost;                         /* the partitions were taken away */
    bool rejoin_after; /* with the cooperative assignor: this member gave up partitions in this generation, so it
                          joins again for the others */
    char member[MEMBERSHIP_MEMBER_ID_SIZE];
    int32_t generation;        /* -1: not a member */
    int32_t joined_generation; /* the last generation with an assignment for this member */
    enum assignor assignor;
    uint32_t coordinator;        /* node, 0: not known */
    struct engine_call *call;      /* join or sync */
    struct engine_call *heartbeat; /* under way */
    uint64_t heartbeat_ns;       /* the next one */
    uint64_t retry_ns;
    unsigned attempts;
    /* With the new protocol. @generation is the member's epoch. */
    uint64_t identity; /* its member id is made of it, and never changes */
    char *regex;       /* part of the subscription; NULL: none */
    struct membership_claim claim;
    struct membership_claim claim_before; /* it counts until the member has let go */
    bool claim_taken;                     /* the program has all of @claim, or gets it now */
    bool beat_again;                      /* send a heartbeat as soon as the member is at rest */
    uint64_t tenure; /* rises when the member loses partitions. Until then a commit may move on to a newer epoch */
    /* For the leader, from its join to its sync, and as long as the generation lasts. */
    struct membership_peer *members;
    size_t member_count;
    struct membership_watch *watches;
    size_t watch_count;
    bool plan_keep; /* the group keeps its assignments */
    uint64_t plan_deadline_ns;
    uint64_t meta_generation; /* looked at last */
    uint64_t withheld_ns;     /* it withheld partitions: join again then, if their owners have not by then; 0: none */
    uint64_t missing_ns;      /* when to ask again for topics that are not there */
    uint64_t topics_ns;       /* when to look again whether what it subscribes to exists */
    uint64_t flush_deadline_ns;
    /* Offsets. */
    struct list commits; /* sent one after the other, because the last one must win */
    struct list asks;
    size_t commit_count;
    struct membership_offsets *begin; /* where to begin */
    bool begin_known;
    struct membership_offsets *automatic; /* the automatic commit under way */
    uint64_t auto_commit_ns;              /* the next one */
    /* Shared. */
    struct engine_call *leave; /* under way */
    struct membership_event event;
    bool polling;     /* the program is inside poll now */
    uint64_t poll_ns; /* when it last was */
    bool away;        /* the program did not poll for too long, so the member was removed */
    int failure;      /* 0, or why the state is MEMBERSHIP_FAILED */
    char failure_text[ERRMSG_SIZE];
    int trouble; /* the last temporary problem that was reported to the program; 0: none since everything worked */
    const char *lost_reason; /* why the member was last removed from the group; NULL: it never was */
    /* The program's thread reads these for each record, without the lock. */
    _Atomic uint64_t turn_ns; /* the time of the last turn: reading the real clock would cost more than the record */
    atomic_bool event_waits;  /* membership_take() has an event */
};

void membership_config_init(struct membership_config *config);

/* NULL: out of memory. */
struct membership *membership_new(struct consumer *c, const struct membership_config *config);
/* Does not tell the coordinator. Commits end with ERR_SHUTDOWN. */
void membership_free(struct membership *g);

/* Does everything that is due. Called by the engine, locked. */
void membership_follow(struct membership *g);

/* Replaces the subscription. Engine's thread, locked. Errors: ERR_INVALID (a name, or too many), ERR_NOMEM. */
int membership_subscribe(struct membership *g, const char *const *topics, size_t count) MUST_USE;
/* Leaves the group. Engine's thread, locked. The coordinator is told, except for a static member, which keeps its
 * place. The member has left when membership_left() is true; the program's thread may call that. The caller must
 * give up the assigned partitions before. */
void membership_leave(struct membership *g);
bool membership_left(const struct membership *g);

/* For the program's thread, locked. membership_take() returns the next event or NULL; for new partitions, it first
 * adds them to the consumer. The caller then tells the program and calls membership_done(), which removes the
 * partitions that must be given up. Both can set *err to ERR_NOMEM; then the event comes again. */
struct membership_event *membership_take(struct consumer *c, int *err, bool *wake);
/* True with done_by_record if partitions must be given up but the program has not processed all their records. The
 * program gets no records until it has, or until event.finish_ns. Do not call membership_take() meanwhile. */
bool membership_finishing(struct consumer *c, uint64_t now_ns);
void membership_done(struct consumer *c, bool *wake);
/* For how long a member's program gets the records of one poll, before it has to poll again. */
uint64_t membership_poll_work_ns(const struct membership_config *config);
/* The program has begun (@inside) or ended a poll. */
void membership_polled(struct membership *g, uint64_t now_ns, bool inside, bool *wake);

/* Commit the offsets in @o->parts, or ask for them. @o->done must be set. Takes at most @timeout_ms. Engine's
 * thread. Errors: ERR_BUSY (too many; nothing was sent). */
int membership_offsets_commit(struct membership *g, struct membership_offsets *o, uint32_t timeout_ms) MUST_USE;
void membership_offsets_ask(struct membership *g, struct membership_offsets *o, uint32_t timeout_ms);
struct membership_offsets *membership_offsets_new(struct membership *g); /* NULL: out of memory */
void membership_offsets_free(struct membership_offsets *o);
/* Collects the offsets that are processed but not committed. *out becomes NULL if there are none. Engine's thread,
 * locked. Errors: ERR_NOMEM. */
int membership_processed(struct membership *g, struct membership_offsets **out) MUST_USE;

int membership_parts_add(struct engine *engine, struct membership_parts *parts, const char *topic, uint32_t partition,
                         int64_t offset) MUST_USE;
/* The last one of @parts belongs to the topic that @p reads. */
void membership_parts_of(struct membership_parts *parts, const struct consumer_partition *p);
void membership_parts_clear(struct engine *engine, struct membership_parts *parts);
bool membership_parts_have(const struct membership_parts *parts, const struct membership_part *part);
/* Finds the next of the subscribed @topics that does not exist, posts its event, and sets its part->error. Returns its
 * name, or NULL. *@due_ns is the time of the next check. */
const char *membership_check_topics(struct engine *engine, const char *group, struct membership_parts *topics,
                                    uint64_t *due_ns);

/* Between the group's files. */

/* Create an event for the program, with @parts. */
void membership_event_post(struct membership *g, enum membership_event_kind kind, struct membership_parts *parts);
struct Cairn__Native__MemberAssignment;
/* Errors: ERR_NOMEM. */
int membership_sync(struct membership *g, struct Cairn__Native__MemberAssignment **assignments, size_t count) MUST_USE;
void membership_end(struct membership *g, int err, const char *text);
/* Something failed and will be tried again. Tells the program, but only once until it works. */
void membership_trouble(struct membership *g, int err, const char *text);
/* The coordinator has removed this member. @keep_id: only the generation is over, and the member keeps its id. */
void membership_fenced(struct membership *g, bool keep_id);
void membership_left_behind(struct membership *g, int err); /* the same, and tells the program */
/* Finds what an assignment changes. Partitions are first given up, then added. Errors: ERR_MALFORMED, ERR_NOMEM. */
int membership_assignment_apply(struct membership *g, const uint8_t *bytes, size_t size) MUST_USE;
void membership_beat_join(struct membership *g);
void membership_beat(struct membership *g); /* sends a heartbeat if one is due */
struct engine_call *membership_beat_send(struct membership *g, int32_t epoch, uint64_t timeout_ns,
                                         void (*done)(struct engine_call *, int, const struct frame *));
int membership_regex_add(char **regex, const char *part) MUST_USE; /* as an alternative. Errors: ERR_NOMEM */
void membership_offsets_turn(struct membership *g);
void membership_offsets_stop(struct membership *g);           /* all end with ERR_SHUTDOWN */
void membership_offsets_cancel(struct membership_offsets *o); /* and freed, without @done */
void membership_ask_join(struct membership *g);
int membership_plan_begin(struct membership *g, bool keep) MUST_USE;
void membership_plan(struct membership *g);
void membership_plan_drop(struct membership *g);
bool membership_plan_stale(const struct membership *g); /* the topics that the leader assigned have changed */

#endif
