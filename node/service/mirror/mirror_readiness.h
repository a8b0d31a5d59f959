/* The readiness report: what is not the same in a mirror's source and in this cluster. `cairn mirror status` and
 * `cairn mirror check` show it, and a promotion without force waits until nothing in it blocks.
 *
 * It has two parts. The steps below compare records and groups. Everything else is compared by the job that copies it,
 * and the report takes in that job's notes. Nothing is stored: after a restart or an election, the report is not known
 * until each job has finished a round.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_MIRROR_READINESS_H
#define CAIRN_SERVICE_MIRROR_READINESS_H

#include "node/service/mirror/job_groups.h"
#include "proto/kafka/messages/describe_acls.h"
#include "proto/native/mirror_calls.pb-c.h"

#define READINESS_NOTES_MAX 2000

task_hook job_find_stopped;        /* job_positions.c: first, because it needs no source */
task_hook job_check_visibility;    /* job_visibility.c: whether the source hides groups or topics */
task_hook job_compare;             /* job_compare.c: records, transactions and group members */
task_hook job_compare_local_state; /* job_local_state.c: offsets that were committed here */
task_hook job_compare_security;    /* job_security.c: users, protection and schemas */
task_hook job_compare_erasures;    /* job_erasures.c: erased keys */

/* Asks a Cairn source for its security settings. @with_schemas: also for the schemas that its registry would show. */
struct kafka_describe_acls_request mirror_security_request(bool with_schemas);

/* The job mirror_readiness runs them for all topics that follow, and the promotion for its own. */
/* clang-format off */
#define MIRROR_COMPARISON_STEPS                                                                                        \
    {"find_stopped", job_find_stopped},                                                                                \
    {"read_topics", job_read_topics},                                                                                  \
    {"check_visibility", job_check_visibility},                                                                        \
    {"read_groups", job_read_groups},                                                                                  \
    {"read_retries", job_read_retries},                                                                                \
    {"read_letters", job_read_letters},                                                                                \
    {"read_ends", job_read_ends},                                                                                      \
    {"read_positions", job_read_positions},                                                                            \
    {"compare_local_state", job_compare_local_state},                                                                  \
    {"compare_retries", job_compare_retries},                                                                          \
    {"compare", job_compare},                                                                                          \
    {"compare_security", job_compare_security},                                                                        \
    {"compare_erasures", job_compare_erasures}
/* clang-format on */

/* For the promotion: adds the other jobs' notes that concern @round's topics. A job whose last round began before
 * @since_ms blocks the promotion too, and is started. */
void mirror_readiness_add_other_jobs(struct mirror_round *round, uint64_t since_ms);

/* *@out is NULL if there is nothing left to promote; the caller frees it. Errors: ERR_NOMEM. */
int mirror_readiness_report(struct service *s, const struct metadata_mirror *mirror,
                            Cairn__Native__MirrorReadiness **out) MUST_USE;

/* Whether the last comparison has found fewer offsets of @group here than at the source, as after its deletion. */
bool mirror_readiness_misses_offsets(const struct mirror_round *round, struct kafka_string group);

const char *mirror_readiness_remedy(const struct mirror_note *note); /* "": its text says it, or there is none */
bool mirror_readiness_is_problem(const struct mirror_note *note);    /* for `cairn cluster check` and the metrics */

static inline bool is_mirror_job(const struct job_kind *kind)
{
    return kind->round.init == mirror_round_init;
}

#endif
