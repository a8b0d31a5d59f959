/* Streams groups (KIP-1071) are managed groups whose members get tasks. Internals, shared by the coordinator's files.
 * node/fsm/README.md explains the rules. */
#ifndef CAIRN_FSM_STREAMS_H
#define CAIRN_FSM_STREAMS_H

#include "node/fsm/coordinator/managed.h"
#include "node/fsm/coordinator/streams_beat.h"
#include "node/fsm/coordinator/targets.h"

/* ---- streams_group.c --------------------------------------------------------------------------------------------- */

/* The empty group @g gets its first member. It keeps its topology if it has one. */
void streams_group_open(const struct coordinator *c, struct live_group *g, const struct streams_beat *s);
/* Both do nothing for other groups. Errors: ERR_NOMEM. */
int streams_group_load(struct live_group *g, const struct saved_group *saved) MUST_USE;
void streams_group_close(struct live_group *g);
int streams_set_topics(struct live_group *g, const struct topic_table *topics) MUST_USE; /* Errors: ERR_NOMEM */
/* The task that reads @partition. If the group knows none, it is one that nobody holds. */
struct part streams_task_of(const struct live_group *g, const struct part *partition);
/* Its subscription and assignment, as a consumer of the input topics would have them. Errors: ERR_NOMEM. */
int streams_describe_member(const struct live_member *m, struct coordinator_described *d) MUST_USE;
/* Like managed_reconcile(), for both roles. */
int streams_reconcile(struct live_member *member, const struct claim *claim) MUST_USE;

/* ---- streams_targets.c ------------------------------------------------------------------------------------------- */

/* Like targets_compute(), for the members of @g in their order. It also sets their standby targets. For @work, see
 * placement_solve(). */
int streams_plan(struct live_group *g, uint64_t now_ms, struct target *targets, uint64_t *work) MUST_USE;

/* ---- streams_copies.c: hints for the assignor -------------------------------------------------------------------- */

typedef struct kafka_streams_group_heartbeat_request_offset streams_offset_message;

/* Store a list of a heartbeat in *@to. With @n < 0 it is as before. */
void streams_note_offsets(const struct live_group *g, const streams_offset_message *from, int32_t n, struct blob **to);
/* Call before a member is removed. It does nothing for other groups. */
void streams_note_departure(const struct live_member *leaving, uint64_t now_ms);
void streams_forget_departures(struct live_streams *s, uint64_t now_ms); /* those that have expired by then */

/* ---- streams_beat.c: the steps of coordinator_beat(), in their order. Errors: see streams_beat.h. -----------------
 */

/* For heartbeats of any type. It may load the empty group into *@g. */
int streams_check_type(struct coordinator *c, struct coordinator_beat *b, struct live_group **g) MUST_USE;
void streams_note_shutdown(const struct coordinator_beat *b, const struct live_member *m);
int streams_describe_sender(const struct coordinator_beat *b, struct managed_member *m) MUST_USE;
/* Find the topics, and read and check what the member says that it has. @g and @m may be NULL for a join. */
int streams_check_beat(const struct coordinator *c, struct coordinator_beat *b, const struct live_group *g,
                       const struct live_member *m, struct topic_table *topics, struct claim *claim) MUST_USE;
int streams_step(struct coordinator *c, struct coordinator_beat *b, struct live_member *member,
                 const struct topic_table *topics, const struct claim *claim) MUST_USE;
int streams_fill_endpoints(const struct live_group *g, const struct coordinator_beat *b) MUST_USE;

#endif
