/* Continuous backup of the cluster to a bucket. README.md explains how it works. Hub thread. */
#ifndef CAIRN_SERVICE_BACKUP_H
#define CAIRN_SERVICE_BACKUP_H

#include "node/service/service.h"
#include "proto/native/backup.pb-c.h"

/* Ask the metadata leader for the status, for a point, or to claim the bucket. @done runs once, perhaps inside the
 * call; @response and @text are borrowed. Errors: ERR_LEADER_NOT_READY; ERR_INVALID_CONFIG an action while bucket.url
 * is not set; ERR_NOMEM. */
struct service_backup {
    Cairn__Native__BackupAction action;
    void (*done)(struct service_backup *call, int error, const char *text,
                 const Cairn__Native__BackupResponse *response);
};
void service_backup(struct service *s, const struct service_context *ctx, struct service_backup *call);
/* The status, without asking another node. Free it with free(), in this turn. NULL: this node does not lead the
 * metadata, backups are off, or there is no memory. */
Cairn__Native__BackupResponse *service_backup_status(struct service *s);
/* Whether this node leads the backup, and lacks a key that a restore point needs. Then @errmsg names it. */
bool service_backup_lacks_key(const struct service *s, char *errmsg);
/* Whether this node has begun a restore point, and has not yet made its rows from the metadata. */
bool service_backup_is_drafting(const struct service *s);

/* What an erasure needs to know. Zeroed: this node does not lead the backup. Valid in this turn. */
struct backup_progress {
    const struct point *newest; /* NULL: none is known */
    uint64_t swept_point;       /* a listing of the whole bucket has left no object that only earlier points need */
    const char *problem;        /* why points or deletions do not go on; may be NULL */
};
struct backup_progress service_backup_progress(struct service *s);

/* Check the bucket that the cluster would have after @changes of its configs: each node writes a test object, and reads
 * those of all others. @done runs once, perhaps inside the call, and at once if no change concerns the bucket.
 * Errors, with @text: ERR_INVALID_CONFIG, ERR_SHUTDOWN, ERR_NOMEM. */
struct service_bucket_check {
    const struct metadata_setting *changes; /* borrowed, like @text */
    uint32_t n_changes;
    bool only_syntax;
    bool force; /* leave out the nodes that are down */
    char *text; /* ERRMSG_SIZE */
    void (*done)(struct service_bucket_check *check, int error);
    char fingerprint[17]; /* a result of service_check_key() */
};
void service_check_bucket(struct service *s, struct service_bucket_check *check);
/* Likewise for bucket.key: all nodes must have the same key of that name. */
void service_check_key(struct service *s, struct service_bucket_check *check);

#endif
