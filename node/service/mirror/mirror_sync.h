/* The jobs that keep in sync what applications need beside records and offsets.
 *
 * Each round compares the present state of both clusters. What it cannot read or store gets a note from round_wait() or
 * round_fail(), and such a note stops a promotion. Their codes are acls_not_copied, quotas_not_copied,
 * group_configs_not_copied, schemas_not_copied, keys_not_copied and MIRROR_RECORDS_WILL_EXPIRE.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_MIRROR_SYNC_H
#define CAIRN_SERVICE_MIRROR_SYNC_H

#include "node/service/mirror/mirror_job.h"

#define MIRROR_SYNC_PAUSE_MS 5000
#define MIRROR_SYNC_TIMEOUT_MS 10000 /* of a proposal */
#define MIRROR_SYNC_JOB(type)                                                                                          \
    MIRROR_JOB(type), .generation = mirror_job_generation, .tick = mirror_job_tick, .pause_ms = MIRROR_SYNC_PAUSE_MS

#define MIRROR_SYNC_DIFFERS "differs_from_source" /* the code of a difference that is harmless or intended */
#define MIRROR_RECORDS_WILL_EXPIRE "records_will_expire"
#define MIRROR_LESS_PROTECTED "less_protected"
/* Warnings of the readiness report, which do not become findings. */
#define MIRROR_SYNC_LOCAL "local_difference" /* see local_changes.h and local_items.h */
#define MIRROR_SYNC_OFF "not_synced"         /* ACLs or schemas are not copied; it blocks if the source is Cairn */
#define MIRROR_FALSE_WILDCARD "acl_false_wildcard"

/* Whether the jobs may change anything now. A forced promotion can end that in the middle of a round. */
static inline bool mirror_syncs(const struct metadata_mirror *mirror)
{
    return mirror->state != MIRROR_PROMOTED && !mirror->spec->paused;
}

void mirror_json_release(void *json); /* for task_own() */

/* For each name, whether the mirror copies that group. NULL: the round has ended. */
const bool *round_select_groups(struct mirror_round *round, const char *const *names, uint32_t n);

/* Whether to warn that @mirror copies no schemas. Those of a Cairn source are compared instead (job_security.c). */
bool mirror_misses_schemas(const struct service *s, const struct metadata_mirror *mirror, struct mirror_note *note);

/* ---- job_retries.c ---- */

bool mirror_topic_gets_retries(const struct metadata_topic *t); /* GROUP.retry, or a topic for dead letters */

#endif
