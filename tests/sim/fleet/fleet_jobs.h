/* Notes which jobs of node/service/task/jobs.def have worked in this run, in any of its clusters. A job has worked if
 * a round has reached its last step without an error. "tests/sim/run --every-job" demands that of all jobs. */
#ifndef CAIRN_SIM_FLEET_JOBS_H
#define CAIRN_SIM_FLEET_JOBS_H

struct job_kind;

bool fleet_job_has_worked(const struct job_kind *kind);
void fleet_note_finding(const char *code);
void fleet_jobs_print(void); /* job_NAME=0 or 1 for each job, and finding_CODE=1 for each finding that was noted */

#endif
