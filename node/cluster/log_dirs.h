/* Which directory holds the write-ahead log of each shard (log.dirs).
 *
 * A node without log.dirs keeps its logs in <data.dir>/shard-N. Otherwise a log is the directory
 * shard-N.<uuid of the node's identity> in any of log.dirs. So a listing tells whose log it is, before anything is
 * opened or written, and there is no marker file that could be damaged. If a node gets log.dirs later, the logs that it
 * already has keep their names.
 *
 * Uses synchronous file calls, at start only. */
#ifndef CAIRN_CLUSTER_LOG_DIRS_H
#define CAIRN_CLUSTER_LOG_DIRS_H

#include "node/cluster/identity.h"

#define LOG_DIRS_NAME_SIZE (16 + UUID_TEXT_SIZE)
#define LOG_DIRS_PATH_SIZE (ENV_PATH_MAX + LOG_DIRS_NAME_SIZE)

/* The name and the path of the log of @shard. They return @out. */
const char *log_dirs_name(const struct identity *id, uint32_t shard, char out[LOG_DIRS_NAME_SIZE]);
const char *log_dirs_path(const struct identity *id, uint32_t shard, char out[LOG_DIRS_PATH_SIZE]);
/* For wal_params.disk: the same number for all logs in one directory of log.dirs, and 0 without log.dirs. */
uint32_t log_dirs_disk(const struct identity *id, uint32_t shard);

/* If @params has the first log.dirs of a node, change @id to use them, in memory. */
void log_dirs_begin_using(struct identity *id, const struct identity_params *params);
/* The number of shards for the existing node @id, if none is configured: one for each log that it has, and one for each
 * directory without a log. Writes nothing, but changes @id as log_dirs_begin_using() does. */
uint32_t log_dirs_shards_needed(struct identity *id, const struct identity_params *params);

/* Look for the logs of @id in the configured directories, and set id->log_dirs. A log that is neither recorded nor
 * found is assigned to the directory that has the fewest. For a new node, id->boot is 0. Writes nothing. Errors:
 * ERR_CONFIG, with one line in @errmsg, which has @size bytes. */
int log_dirs_find(struct identity *id, const struct identity_params *params, char *errmsg, size_t size) MUST_USE;

/* Set one bit in *@shards for each missing log that was in params->log_dirs[@target], or in a directory that is not
 * listed any more. Writes nothing. Errors: as above. */
int log_dirs_lost(struct identity *id, const struct identity_params *params, uint32_t target, uint32_t *shards,
                  char *errmsg, size_t size) MUST_USE;

/* Create the directories of the logs if they do not exist, durably, and lock them. identity_close() releases the locks.
 * Errors, with @errmsg (ERRMSG_SIZE): ERR_BUSY, and those of env's files. */
int log_dirs_lock(struct identity *id, char *errmsg) MUST_USE;

#endif
