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

/* The program has given it back, and the member still keeps its lock. */
static inline bool job_is_set_aside(const struct job *job)
{
    return job->state == JOB_DELAYED || job->state == JOB_SUSPENDED;
}

/* Copies @data, which may be NULL, to *at, and advances that. */
const void *queue_copy(uint8_t **at, const void *data, size_t size);
/* Record number @n of @result has arrived. */
void queue_job_receive(struct queue_node *node, const struct meta_topic *topic,
                       const Cairn__Native__QueuePartitionResult *result, size_t n, const struct record *record);
void queue_job_enter(struct job *job, enum job_state state);
void queue_job_run_again(struct job *job); /* a suspended one, ahead of the ready jobs */
/* Its node's next call ends or renews it, unless one is under way for it. */
void queue_job_post(struct job *job);
void queue_job_unpost(struct job *job); /* the response to a call under way no longer concerns it */
void queue_job_move(struct job *job, struct queue_node *node);
/* The program will not get it, or will not end it. May free it. */
void queue_job_give_up(struct job *job);
/* Frees it. If the program has ended it, the next flush reports @error. */
void queue_job_settle(struct job *job, int error);
void queue_job_end_if_written(struct job *job);
void queue_job_lose_lock(struct job *job);
/* For the jobs that the program has begun: those that are overdue, and those whose delay is over. */
void queue_jobs_tick(struct engine_queue *q);
uint32_t queue_overdue_jobs(const struct engine_queue *q); /* that are still running */
bool queue_is_hung(const struct engine_queue *q);

/* ---- queue_flow.c */

uint32_t queue_free_slots(const struct engine_queue *q); /* how many more jobs a worker could begin */
bool queue_flow_lock_is_valid(const struct job *job);    /* by the clock */
void queue_flow_tick(struct engine_queue *q);
void queue_flow_count_end(struct engine_queue *q);
/* Returns the jobs that must not begin, and announces the suspects that may. False: do not fetch now. */
bool queue_flow_schedule(struct engine_queue *q);
uint32_t queue_flow_room(const struct queue_node *node); /* how many records to fetch */

/* ---- queue_leader.c */

void queue_leaders_tick(struct engine_queue *q);
void queue_leader_work(struct queue_node *node, bool may_fetch);
void queue_leader_cancel(struct queue_node *node); /* its calls */

/* ---- queue_probe.c */

bool queue_is_stalled(const struct engine_queue *q); /* jobs that wait for a gateway or a topic fill the concurrency */
bool queue_may_probe(const struct engine_queue *q);  /* one job may begin beyond the concurrency */
uint32_t queue_probe_reach(const struct engine_queue *q);       /* how many records to fetch for it */
bool queue_probes_have_tried_all(const struct engine_queue *q); /* distances, without a success */
void queue_probes_note_wait(struct engine_queue *q);            /* a job has begun to wait */
void queue_probes_note_success(const struct job *job);          /* it is accepted, and its results are written */
void queue_probes_tick(struct engine_queue *q);

/* ---- queue_results.c */

void queue_results_tick(struct engine_queue *q);
void queue_results_drop(struct job *job, bool only_withdrawn); /* the producer must not have them */
void queue_results_free(struct engine_queue *q);
void queue_results_count_end(const struct job *job);
bool queue_results_are_prompt(const struct engine_queue *q); /* none takes much longer than usual */
void queue_results_check(const struct engine_queue *q);

/* ---- queue_status.c */

/* Tells a worker's program what has stopped or failed @job. Any thread. */
void queue_report(const struct job *job, int error, const char *format, ...) __attribute__((format(printf, 3, 4)));
void queue_reports_post(struct engine_queue *q);
void queue_reports_drop(struct engine_queue *q);

#endif
