/* Internals of the coordinator, shared by its files. */
#ifndef CAIRN_FSM_COORDINATOR_INTERNAL_H
#define CAIRN_FSM_COORDINATOR_INTERNAL_H

#include "node/fsm/coordinator/coordinator.h"
#include "node/fsm/coordinator/deadlines.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

struct live_group;

enum deadline_kind {
    DEADLINE_SESSION,   /* a member's session ends */
    DEADLINE_PENDING,   /* a member id was given out and not used */
    DEADLINE_REBALANCE, /* a group stops waiting for joins, then for syncs */
    DEADLINE_RETRY,     /* a group's save is tried again */
    DEADLINE_EXPIRE     /* the coordinator looks for expired offsets */
};

/* systemd gives up on a service that starts more than five times in 10 s. */
#define SHARE_CRASHES_MAX 3
#define SHARE_CRASHES_WINDOW_MS 10000

struct live_member {
    struct consumer_member info;
    struct live_group *group;
    struct coordinator_join *join; /* waiting for its answer */
    struct coordinator_sync *sync; /* waiting for its answer */
    struct deadline session;
    bool fresh;        /* not part of a completed generation yet, so not saved */
    bool inherited;    /* from an earlier coordinator, and it has sent no request to this one */
    bool disconnected; /* share groups: see SHARE_DISCONNECTED */
    bool sync_awaited; /* has not asked for its assignment in this generation yet */
    struct topic_table topics; /* managed: what its subscription stands for */
    uint64_t due_ms;           /* managed: it is removed unless it has made its step by then; 0: it owes none */
    bool unsaved;              /* managed: changed since the last save */
    struct blob *kept;         /* managed: see assignment_epochs.c */
    struct blob *task_offsets; /* streams: these two are as it has last reported them; hints that are not saved */
    struct blob *task_ends;
    uint64_t joined_ms; /* its join, and for streams its last heartbeat; 0: another coordinator has received it */
    uint64_t heard_ms;
    uint64_t paused_until_ms; /* share groups: see note_crash() in managed_beat.c */
    uint64_t joined_revision; /* the group's revision when it joined, or when the group was loaded */
    uint32_t connection;      /* of the request that was last answered with its assignment; 0: unknown */
    uint64_t connection_age;  /* managed: of its last heartbeat. See check_order() in managed_beat.c */
    uint64_t refused_age;     /* ... and of one that was refused since; 0: none */
    int32_t refused_epoch;
    struct list link;  /* in order of joining */
    UT_hash_handle hh;
};

/* A member id that was given out and that no member has joined with yet (ERR_MEMBER_ID_REQUIRED). */
struct pending_member {
    struct blob *id;
    struct live_group *group;
    struct deadline expiry;
    struct list link;
};

/* What only a streams group has (streams.h). The first two are saved. */
struct live_streams {
    struct streams_topology *topology; /* NULL: not a streams group */
    struct blob *shutdown_by;          /* the id of the member that has asked all to shut down; NULL: none */
    struct topic_table topics;         /* those of the topology that exist */
    struct blob *layout;               /* computed from them; NULL: they were not looked up yet */
    uint32_t standbys;                 /* streams.num.standby.replicas */
    uint64_t delay_end_ms;             /* of streams.initial.rebalance.delay.ms */
    uint64_t create_ms;                /* no heartbeat creates internal topics before this time */
    struct streams_departure *departures; /* newest first; see streams_copies.c */
};

/* A group that has members or joins under way. All other groups exist only in the state machine. */
struct live_group {
    struct blob *id;
    struct blob *protocol_type;
    struct blob *protocol;
    struct blob *leader; /* member id */
    int32_t generation;
    enum coordinator_state state; /* never DEAD. A managed group is EMPTY or RECONCILING: see managed_state() */
    bool assigned;                /* the leader has sent the assignments of this generation */
    struct list members;
    struct live_member *table;
    uint32_t n_members;
    uint32_t n_joins; /* joins that wait for their answer */
    struct list pending;
    uint32_t n_pending;
    size_t bytes; /* size of all members when they are saved */
    struct deadline rebalance;
    struct deadline retry;
    bool initial; /* first rebalance of an empty group: it waits for more members */
    bool joined_meanwhile;
    uint64_t initial_end_ms;
    /* Counts the changes that must be saved. An answer may leave once @saved has reached the value that @change had
     * when the answer was made. */
    uint64_t change;
    uint64_t saved;
    bool dirty;       /* a save could not be proposed; the retry saves the whole group */
    uint32_t tickets; /* saves under way */
    struct list held; /* answers that wait for a save */
    /* Of the metadata from which the targets were computed, or whose replaced topics were checked, if that is later. */
    uint64_t revision;
    /* A managed group (managed.h). @generation is the epoch of its targets. */
    bool managed;
    bool replan;          /* the targets may be out of date */
    bool members_changed; /* the epoch rises even if they are not */
    uint64_t plan_ms;     /* no targets are computed before this time */
    uint64_t sequence;    /* of the last save */
    bool unsaved;         /* the call in progress has changed something, */
    bool save_whole;      /* more than some members, */
    struct blob *removed; /* or it has removed this one */
    uint64_t crashes_end_ms[SHARE_CRASHES_MAX]; /* share groups: until when each of the latest crashes counts */
    struct live_streams streams;
    struct start_offer *offers; /* see added_partitions.c */
    UT_hash_handle hh;
};

/* A proposal or barrier under way, found by its token. */
struct ticket {
    uint64_t token;
    struct list link;
    struct live_group *group; /* for a save: the group, and the count of changes that the save covers; otherwise NULL */
    uint64_t change;
    bool full;                           /* the command saves the whole group */
    struct coordinator_request *request; /* the request to answer; NULL: none */
};

struct coordinator {
    const struct consumer_groups *fsm;
    struct coordinator_config config;
    struct coordinator_ops ops;
    void *data;
    bool leading;
    uint8_t migration; /* as the last request had it */
    uint64_t now_ms;   /* time of the call in progress */
    struct blob *none; /* "" */
    struct live_group *groups;
    struct topic_table replaced; /* the newest that a request has had in this leadership */
    struct deadlines deadlines;
    size_t n_deadlines; /* deadlines that may be set at the same time; memory is reserved for all of them */
    struct deadline expire;
    struct coordinator_kept kept;
    struct blob *watched; /* watched_groups.h */
    struct list tickets; /* in order of their proposals */
    /* the last one given out; never restarts, so late completions of an earlier leadership are recognised */
    uint64_t token;
    struct list answered;
    uint64_t new_until_ms[CONSUMER_HOSTS]; /* each new group of a host moves it by CONSUMER_NEW_GROUP_EVERY_MS */
    struct coordinator_stats stats;
};

/* ---- coordinator.c ---------------------------------------------------------------------------------------------- */

/* Every verb begins with this call. False: the request is already answered, usually because this replica does not
 * lead. */
bool coordinator_begin(struct coordinator *c, uint64_t now_ms, struct coordinator_request *request, uint8_t verb);
/* Every call into the coordinator ends with this one. Frees @g (may be NULL) if nothing needs it, and sends the
 * answers. */
void coordinator_end(struct coordinator *c, struct live_group *g);
/* The request's answer is complete. It is sent when @g's changes are saved. @g may be NULL. */
void coordinator_answer(struct coordinator *c, struct live_group *g, struct coordinator_request *request, int error);
/* Propose @command. With @g it is a save; with @request, the request is answered when the proposal ends. Errors:
 * nothing was proposed. */
int coordinator_propose(struct coordinator *c, Cairn__Command__ConsumerGroupCommand *command, struct live_group *g,
                        struct coordinator_request *request) MUST_USE;
/* Propose without a ticket: nobody waits for the result. */
void coordinator_propose_quietly(struct coordinator *c, Cairn__Command__ConsumerGroupCommand *command);
int coordinator_confirm(struct coordinator *c, struct coordinator_request *request) MUST_USE;

/* ---- coordinator_group.c ---------------------------------------------------------------------------------------- */

/* Reserve memory for @n more deadlines. Errors: ERR_NOMEM. */
int coordinator_reserve(struct coordinator *c, size_t n) MUST_USE;
/* Find a live group, or load it from the state machine if it was saved with members. *out is NULL if there is neither.
 * Errors: ERR_NOMEM. */
int coordinator_find(struct coordinator *c, const char *id, struct live_group **out) MUST_USE;
/* Like coordinator_find(), but creates the group if there is none. Errors: ERR_NOMEM, ERR_BUSY the limit of groups is
 * reached. */
int coordinator_get(struct coordinator *c, const char *id, uint32_t host, struct live_group **out) MUST_USE;
/* A client on @host begins a new group. Errors: ERR_BUSY groups are running out, and it has begun too many. */
int coordinator_check_new(struct coordinator *c, uint32_t host) MUST_USE;
void coordinator_free_group(struct coordinator *c, struct live_group *g); /* does not answer requests */
/* Answer every request that waits in @g with @error, and free the group's volatile state. */
void coordinator_drop_group(struct coordinator *c, struct live_group *g, int error);

struct live_member *group_find_member(const struct live_group *g, const char *id);
struct live_member *group_find_instance(const struct live_group *g, const char *instance);
struct pending_member *group_find_pending(const struct live_group *g, const char *id);
/* Find the member that a request names. Errors: ERR_UNKNOWN_MEMBER, ERR_FENCED_INSTANCE. */
int group_check_member(const struct live_group *g, const char *id, const char *instance,
                       struct live_member **out) MUST_USE;
/* Takes over @info. Errors: ERR_NOMEM, @info still belongs to the caller. */
int group_add_member(struct coordinator *c, struct live_group *g, struct consumer_member *info,
                     struct live_member **out) MUST_USE;
/* Replace what the member has told about itself. Takes over @info. Its id and its partitions stay. */
void group_update_member(struct live_member *m, struct consumer_member *info);
/* Both answer the member's waiting requests with @error. */
void group_unpark(struct coordinator *c, struct live_group *held_by, struct live_member *m, int error);
void group_remove_member(struct coordinator *c, struct live_group *g, struct live_member *m, int error);
int group_add_pending(struct coordinator *c, struct live_group *g, struct blob *id, int32_t timeout_ms) MUST_USE;
void group_remove_pending(struct coordinator *c, struct pending_member *p);
void group_touch(struct coordinator *c, struct live_member *m); /* the member is alive: restart its session */
void group_set_blob(struct blob **place, struct blob *value);   /* takes its own reference to @value */

/* Something that must survive this coordinator has changed: save the whole generation, or only its new assignments. */
void group_save(struct coordinator *c, struct live_group *g);
void group_save_assignments(struct coordinator *c, struct live_group *g);
void group_save_changes(struct coordinator *c, struct live_group *g); /* of a managed group */
void group_retry_save(struct coordinator *c, struct live_group *g);
void group_save_failed(struct coordinator *c, struct live_group *g);

/* ---- coordinator_rebalance.c ------------------------------------------------------------------------------------ */

/* The protocol that all members support and most of them prefer. NULL: there is none. Borrowed. */
struct blob *group_select_protocol(const struct live_group *g);
/* The members have changed: begin a rebalance, or complete the current one if nobody is missing any more. */
void group_rebalance(struct coordinator *c, struct live_group *g);
void group_try_complete(struct coordinator *c, struct live_group *g);
void group_rebalance_due(struct coordinator *c, struct live_group *g);
void group_session_due(struct coordinator *c, struct live_member *m);
void group_pending_due(struct coordinator *c, struct pending_member *p);
/* Answer a join with the current generation. */
void group_answer_join(struct coordinator *c, struct live_group *g, struct live_member *m,
                       struct coordinator_join *join);
/* Clear the deadline for syncs if every member has asked for its assignment. */
void group_check_syncs(struct coordinator *c, struct live_group *g);

/* ---- coordinator_offsets.c -------------------------------------------------------------------------------------- */

void coordinator_fetch_confirmed(struct coordinator *c, struct coordinator_fetch *fetch);
void coordinator_expire(struct coordinator *c);

/* ---- added_partitions.c ----------------------------------------------------------------------------------------- */

/* Call it before g->revision rises to that of c->replaced, ... */
void group_start_added_partitions(struct coordinator *c, struct live_group *g);
/* ... and this when the group @id gets its first member. */
void group_resume_added_partitions(struct coordinator *c, const char *id);
/* Appends to f->parts the offsets that it would store for @saved, which may be NULL. Errors: ERR_NOMEM. */
int group_list_start_offsets(const struct coordinator *c, const struct saved_group *saved,
                             struct coordinator_fetch *f) MUST_USE;
/* Whether the sender of @f starts at the beginning of @part, in which @g has no offset. True at most once. */
bool group_take_offer(const struct coordinator *c, struct live_group *g, const struct coordinator_fetch *f,
                      const struct coordinator_part *part);
/* Limits the time for the offers of the partitions that @m holds, and frees the offers that are over. */
void group_age_offers(const struct coordinator *c, const struct live_member *m);
void group_free_offers(struct live_group *g);

/* ---- replaced_topics.c ------------------------------------------------------------------------------------------ */

/* If request->replaced is news, remove the members that may have positions in the earlier topics. Errors: ERR_NOMEM. */
int coordinator_note_replaced(struct coordinator *c, const struct coordinator_request *request) MUST_USE;
/* Only such a group gets start offsets in @topic. One that never commits would go back to them at each of its starts. */
bool group_has_committed(const struct saved_group *g, const struct uuid *topic);
/* Commits offset 0 in those of these partitions in which no client has committed. Without an offset, a consumer with
 * auto.offset.reset=latest would skip what is written before it gets the partition. */
void group_commit_start(struct coordinator *c, const struct saved_group *g, struct uuid id, uint32_t begin,
                        uint32_t end);
/* Whether @g, where it has no offset, starts at the beginning of this partition. */
bool group_starts_over(const struct coordinator *c, const struct saved_group *g, const struct coordinator_part *part);
/* Whether a member of a managed group that commits for @topic, without holding the partition, means the topic that had
 * this name before. */
bool managed_means_old_topic(const struct coordinator *c, const struct live_member *m, const struct uuid *topic);

/* ---- coordinator_activity.c ------------------------------------------------------------------------------------- */

/* After f->parts has all offsets. @saved and @g may be NULL. Errors: ERR_NOMEM. */
int coordinator_fill_activity(const struct coordinator *c, const struct saved_group *saved, const struct live_group *g,
                              struct coordinator_fetch *f) MUST_USE;
void coordinator_activity_release(struct coordinator_activity *a);
bool group_is_dormant(const struct coordinator *c, const struct saved_group *g); /* see struct coordinator_listed */

/* ---- surplus_groups.c ------------------------------------------------------------------------------------------- */

/* Fills in l->groups, which has room for all groups. Errors: ERR_NOMEM. */
int coordinator_list_surplus(const struct coordinator *c, struct coordinator_list *l) MUST_USE;

#endif
