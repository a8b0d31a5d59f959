/* The job "backup_verify" reads the cluster's own backup in the background. These are its results. Hub thread. */
#ifndef CAIRN_SERVICE_BACKUP_VERIFY_JOB_H
#define CAIRN_SERVICE_BACKUP_VERIFY_JOB_H

#include "node/service/service.h"
#include "proto/bucket/point.h"
#include "proto/native/backup.pb-c.h"

#define BACKUP_UNREADABLE_NAMED 32

/* Replaces @progress, which a new point has from its base, if this leader has got further. */
void backup_verify_save(const struct service *s, struct point_verification *progress);
/* Fills in the fields of the verification. The strings in @texts are valid in this turn. */
void backup_verify_describe(const struct service *s, const struct point *base, Cairn__Native__BackupResponse *status,
                            char *texts[BACKUP_UNREADABLE_NAMED]);
void backup_verify_retry(const struct service *s); /* read the unreadable objects again soon */

#endif
