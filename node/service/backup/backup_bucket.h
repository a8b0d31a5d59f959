/* How the tasks of backup and restore open a bucket and read verified objects from it. Hub thread. */
#ifndef CAIRN_SERVICE_BACKUP_BUCKET_H
#define CAIRN_SERVICE_BACKUP_BUCKET_H

#include "node/service/task/task.h"
#include "proto/native/backup_peer.pb-c.h"
#include "raft/bucket/read/source.h"

/* This cluster's bucket; the URL is empty if it has none. The strings are valid until the metadata changes. */
Cairn__Backup__Location backup_location(const struct service *s);
uint32_t backup_location_checksum(const Cairn__Backup__Location *location);
/* Replaces the strings by copies that belong to @t. False: out of memory, so the task will be cancelled. */
bool backup_location_keep(struct task *t, Cairn__Backup__Location *location);
/* Errors, with @errmsg: those of bucket_open(). */
int backup_bucket_open(struct service *s, const Cairn__Backup__Location *location, struct bucket_params params,
                       struct bucket **out, char *errmsg) MUST_USE;
/* The same for a source in the memory of @t, whose `stop` hook calls source_close() and `free` hook source_release().
 */
int backup_source_open(struct task *t, const Cairn__Backup__Location *location, struct bucket_params params,
                       struct source *source, char *errmsg) MUST_USE;

/* A read that a task waits for. The task's `stop` hook calls source_cancel() to free the last results.
 *     source_read_footer(source, backup_read(t, &state->read, footer_read), ref); */
typedef void backup_read_cb(struct task *t, struct source_read *read, int status);
struct backup_read {
    struct source_read read;
    struct task_op op;
    backup_read_cb *cb;
};
struct source_read *backup_read(struct task *t, struct backup_read *r, backup_read_cb *cb);

#endif
