/* Shared by the files of a share group's member. All of these need host->lock. */
#ifndef CAIRN_CLIENT_QUEUE_INTERNAL_H
#define CAIRN_CLIENT_QUEUE_INTERNAL_H

#include "client/src/engine/queue.h"

#define QUEUE_TICK_NS (100 * NS_PER_MS)
#define QUEUE_CALL_NS (10 * NS_PER_S)

/* ---- queue.c */

void queue_complain(struct engine_queue *q, int error, const char *about, const char *text);
void queue_response_done(struct engine_queue *q); /* unlocks */

/* ---- queue_job.c */

static inline bool queue_job_has_stored_lock(const struct job *job)
{
    return job->ack.lock != 0;
}

/* Record number @n of @result has arrived. */
void queue_job_receive(struct queue_node *node, const struct meta_topic *topic,
                       const Cairn__Native__QueuePartitionResult *result, size_t n, const struct record *record);
void queue_job_enter(struct job *job, enum job_state state);
/* Its node's next call ends or renews it, unless one is under way for it. */
void queue_job_post(struct job *job);
void queue_job_unpost(struct job *job); /* the response to a call under way no longer concerns it */
void queue_job_move(struct job *job, struct queue_node *node);
/* The program will not get it, or will not end it. May free it. */
void queue_job_give_up(struct job *job);
/* Frees it. If the program has ended it, the next flush reports @error. */
void queue_job_settle(struct job *job, int error);

/* ---- queue_flow.c */

void queue_flow_tick(struct engine_queue *q);
void queue_flow_count_end(struct engine_queue *q);
/* Returns the jobs that must not begin, and announces the suspects that may. False: do not fetch now. */
bool queue_flow_schedule(struct engine_queue *q);
uint32_t queue_flow_room(const struct queue_node *node); /* how many records to fetch */

/* ---- queue_leader.c */

void queue_leaders_tick(struct engine_queue *q);
void queue_leader_work(struct queue_node *node, bool may_fetch);
void queue_leader_cancel(struct queue_node *node); /* its calls */

#endif
