/* The state machine of an internal group. For each consumer group it holds what must survive the coordinator: the
 * generation with its members, and the committed offsets. It also has the transactional ids whose coordinator is here
 * (node/fsm/txn). Pure: equal entries give equal states
 * (consumer_groups_digest).
 *
 * Every command is judged again when it is applied, because the group may have changed since the coordinator accepted
 * it. */
#ifndef CAIRN_FSM_CONSUMER_GROUPS_H
#define CAIRN_FSM_CONSUMER_GROUPS_H

#include "node/fsm/consumer/consumer_limits.h"
#include "node/fsm/consumer/commit_history.h"
#include "node/fsm/consumer/consumer_types.h"
#include "node/fsm/snapshot.h"
#include "proto/base/entry.h"
#include "proto/base/list.h"
#include "proto/base/uuid.h"
#include "proto/native/command.pb-c.h"

struct consumer_groups;
struct txns;
extern const struct fsm_kind consumer_groups_kind;

/* The import round of an offset in a restored copy of a topic that the group also has the original of. A consumer that
 * asks for the partition gets it. But it is not listed, and so is no lag, until the group commits there. */
#define CONSUMER_ROUND_UNLISTED UINT64_MAX
#define CONSUMER_ROUND_START 1 /* start offsets are stored as imports, which replace no commit of a client */

struct consumer_offset {
    struct uuid topic;
    int32_t partition;
    int32_t leader_epoch; /* -1: not known */
    int64_t offset;
    int64_t commit_ms; /* by the age of the state machine (node/fsm/age.h) */
    int64_t expire_ms; /* -1: the cluster's retention decides */
    struct blob *metadata;
    uint64_t import_round; /* see ImportOffsets; 0: a client has committed it here */
    /* The largest recent jump, timed like @commit_ms. It may be a reset after records were deleted unread. It is only a
     * hint for the lag monitor: snapshots and digests leave it out. */
    struct offset_jump jump;
    /* The group has run without reading this topic, CONSUMER_DORMANT_MS after the commit. It is only a hint for the lag
     * monitor: digests leave it out, and release 0.8.0 ignores it. */
    bool abandoned;
};

/* How far a group has come since members were removed for a replaced topic. */
enum restart_stage {
    RESTART_AWAITED, /* no member has joined since */
    RESTART_JOINED,  /* members have joined, and none has left after that */
    RESTART_OVER,    /* one has left, so the next member is a new run of the application */
};

struct saved_group {
    struct blob *id;
    struct blob *protocol_type; /* "" if the group has only ever committed offsets */
    struct blob *protocol;
    struct blob *leader;
    int32_t generation;
    bool assigned; /* false: the members have joined and wait for their assignments */
    bool managed;      /* KIP-848: the coordinator assigns, and @generation is the group's epoch */
    uint64_t sequence; /* managed: counts the saves */
    uint64_t revision; /* of the metadata; see struct live_group */
    struct blob *topology;    /* these two: of a streams group, see ConsumerGroupSave. NULL: none */
    struct blob *shutdown_by;
    /* Members that were removed for a replaced topic may join again until @restart_end_ms. In that time, the group starts
     * at the beginning of each topic that was created again after @restart_revision (replaced_topics.c). */
    uint64_t restart_revision;
    int64_t restart_end_ms;
    /* It can end that time early. It is only a hint for the coordinator: snapshots and digests leave it out. */
    enum restart_stage restart_stage;
    int64_t empty_since_ms;
    int64_t created_ms; /* a hint for surplus_groups.c, which digests leave out. 0: before release 0.9.0 */
    uint32_t uptime_hours; /* the length of its present or last period with members, as the lag monitor has seen it */
    uint32_t n_members;
    struct consumer_member *members;
    uint32_t n_offsets;
    struct blob *losses; /* see consumer_loss.h */
    struct list link; /* all groups, in order of creation */
};

/* The result of a command, for its proposer. */
struct consumer_groups_reply {
    int error;      /* err.h */
    uint32_t count; /* offsets removed, or imported */
};

struct consumer_groups *consumer_groups_new(void);
void consumer_groups_free(struct consumer_groups *f);

/* Apply a committed entry. @reply is the command's result (zeroed for other kinds of entry). A refused command changes
 * nothing. Errors (the replica must stop): ERR_VERSION, ERR_MALFORMED, ERR_NOMEM. */
int consumer_groups_apply(struct consumer_groups *f, const struct entry *entry,
                          struct consumer_groups_reply *reply) MUST_USE;
uint64_t consumer_groups_index(const struct consumer_groups *f);
int64_t consumer_groups_time(const struct consumer_groups *f); /* compare commit_ms and expire_ms with it */
int64_t consumer_groups_entry_time(const struct consumer_groups *f); /* the wall clock at that moment */
uint32_t consumer_groups_digest(const struct consumer_groups *f); /* does not depend on the order of any table */

/* Pointers that these functions return are valid until the next apply. */
/* NULL: no such group */
const struct saved_group *consumer_groups_find(const struct consumer_groups *f, const char *id);
const struct list *consumer_groups_groups(const struct consumer_groups *f); /* list of saved_group.link */
uint32_t consumer_groups_count(const struct consumer_groups *f);
bool consumer_groups_can_expire(const struct consumer_groups *f); /* it has something that goes at a certain age */
const struct consumer_offset *consumer_groups_offset(const struct saved_group *g, const struct uuid *topic,
                                                     int32_t partition);
/* When @g last committed or lost its last member, by consumer_groups_time(). It visits all its offsets. */
int64_t consumer_groups_active_ms(const struct saved_group *g);
/* Fills in @out if the group @id has an offset in the partition. Returns the entry time of its last reset, or 0. The
 * deletion or expiry of offsets counts as a reset, so the group need not exist. */
int64_t consumer_groups_history(const struct consumer_groups *f, const char *id, const struct uuid *topic,
                                int32_t partition, struct commit_history *out);
/* Iterate over the offsets of @g: pass NULL first, then the previous result. Returns NULL at the end. */
const struct consumer_offset *consumer_groups_offset_next(const struct saved_group *g,
                                                          const struct consumer_offset *previous);
/* The same, without the offsets of CONSUMER_ROUND_UNLISTED. */
const struct consumer_offset *consumer_groups_listed_next(const struct saved_group *g,
                                                          const struct consumer_offset *previous);

/* Whether an open transaction commits an offset of this partition, or, with @topic NULL, any offset of the group. */
bool consumer_groups_is_pending(const struct consumer_groups *f, const char *group, const struct uuid *topic,
                                int32_t partition);
/* The number of the transaction in which a producer has sent offsets for this group. 0: it has none open. */
int64_t consumer_groups_pending_number(const struct consumer_groups *f, const char *group, int64_t producer_id);
/* Commits the offsets that a transaction has sent. Only for a state that is not replicated. Errors: ERR_NOMEM. */
int consumer_groups_commit_pending(struct consumer_groups *f, int64_t producer_id, int64_t number) MUST_USE;
const struct txns *consumer_groups_txns(const struct consumer_groups *f);

/* Set the fields of @to that only members of managed groups have. They borrow from @m. */
void consumer_groups_pack_managed(const struct managed_member *m, Cairn__Command__ConsumerMember *to);

/* Pack a command as an entry's payload (kind COMMAND). NULL: out of memory, or the command is larger than an entry may
 * be. */
struct entry *consumer_groups_entry(Cairn__Command__ConsumerGroupCommand *command);

/* The newest round of erasure that a leader has noted in the log. What was deleted before it began has been applied. */
uint64_t consumer_groups_erase_round(const struct consumer_groups *f);

#endif
