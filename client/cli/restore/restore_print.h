/* Shows the plan and the status of a restore, to people or as JSON. */
#ifndef CAIRN_CLI_RESTORE_PRINT_H
#define CAIRN_CLI_RESTORE_PRINT_H

#include "client/cli/cli.h"
#include "client/cli/output/json.h"
#include "proto/native/restore.pb-c.h"

/* RestoreJob.phase. A plan has 0. */
enum { PHASE_PREPARING = 1, PHASE_COPYING, PHASE_READY, PHASE_FAILED, PHASE_FILLING };
/* RestoreJob.copy_state. */
enum { COPY_PENDING, COPY_ONLY_LOST, COPY_COMPLETE };

/* Whether the backup's folder has segments that this cluster has not copied. @job may be NULL. */
bool restore_needs_origin(const Cairn__Native__RestoreJob *job);
void restore_print_origins(const Cairn__Native__RestoreJob *job); /* which must be kept */

void restore_print_spec(const Cairn__Native__RestoreSpec *spec);
void restore_print_plan(const struct cli *cli, const Cairn__Native__RestoreResponse *plan);
void restore_print_status(const struct cli *cli, const Cairn__Native__RestoreResponse *status);
json_t *restore_document(const Cairn__Native__RestoreResponse *response);

/* "copying: 42 % (1.2 GB of 3.0 GB)". Returns @out. */
#define RESTORE_PROGRESS_SIZE 128
const char *restore_progress(const Cairn__Native__RestoreJob *job, char out[RESTORE_PROGRESS_SIZE]);
const char *restore_problem(const Cairn__Native__RestoreJob *job); /* why it waits or has failed; empty: it does not */

#endif
