#include "node/size_check.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "node/cluster/log_dirs.h"
#include "raft/env/env_uv.h"

#define LOG_FILE_PREFIX "wal-"
#define MIB (UINT64_C(1) << 20)

struct log_files {
    char dir[LOG_DIRS_PATH_SIZE];
    char newest[NAME_MAX + 1];
    uint64_t newest_bytes;
    uint64_t bytes;
};

static void add_file(void *data, const char *name)
{
    struct log_files *files = data;
    char path[LOG_DIRS_PATH_SIZE + NAME_MAX + 1];
    struct stat st;

    (void)snprintf(path, sizeof path, "%s/%s", files->dir, name);
    if (strncmp(name, LOG_FILE_PREFIX, strlen(LOG_FILE_PREFIX)) != 0 || stat(path, &st) != 0) {
        return;
    }
    files->bytes += (uint64_t)st.st_size;
    if (strcmp(name, files->newest) > 0) {
        (void)snprintf(files->newest, sizeof files->newest, "%s", name);
        files->newest_bytes = (uint64_t)st.st_size;
    }
}

/* The newest file is the one that was prepared as the next, so it is empty. The one before it counts as full. */
static uint64_t log_bytes(const struct identity *id, uint32_t shard)
{
    struct log_files files = {0};

    if (env_dir_list(id->env, log_dirs_path(id, shard, files.dir), add_file, &files) != 0) {
        return 0;
    }
    return files.bytes - files.newest_bytes;
}

/* @first is the lowest shard in its directory. */
static void check_directory(const struct config *c, const struct identity *id, const struct identity_params *params,
                            uint32_t first, FILE *out)
{
    uint64_t held_bytes = 0;
    uint64_t max_bytes = 0;
    uint64_t reserve_bytes = 0;

    for (uint32_t shard = first; shard < id->shards; shard++) {
        if (log_dirs_disk(id, shard) == log_dirs_disk(id, first)) {
            held_bytes += log_bytes(id, shard);
            max_bytes += log_dirs_max_bytes(id, params, shard, c->log_max_bytes);
            reserve_bytes += c->log_reserve_bytes;
        }
    }
    uint64_t limit_bytes = max_bytes - MIN(max_bytes, reserve_bytes);
    if (held_bytes > limit_bytes) {
        (void)fprintf(out,
                      "cairnd: warning: log.max.bytes is below what the node holds: %s has about %" PRIu64
                      " MiB of logs, but its limit without log.reserve.bytes is %" PRIu64
                      " MiB. The node would refuse records there until old ones are deleted; raise log.max.bytes, or "
                      "shorten retention first\n",
                      identity_log_dir(id, first), (held_bytes + MIB - 1) / MIB, limit_bytes / MIB);
    }
}

static void check_directories(const struct config *c, struct identity *id, FILE *out)
{
    struct identity_params params = {.dir = c->data_dir, .log_dirs = c->log_dirs.items, .n_log_dirs = c->n_log_dirs};
    char errmsg[CONFIG_ERRMSG_SIZE];
    uint32_t checked = 0; /* a bit for each disk */

    (void)snprintf(id->dir, sizeof id->dir, "%s", c->data_dir);
    if ((identity_read(id, IDENTITY_FILE) != 0 && identity_read(id, IDENTITY_COPY) != 0) ||
        log_dirs_find(id, &params, errmsg, sizeof errmsg) != 0) {
        return;
    }
    for (uint32_t shard = 0; shard < id->shards; shard++) {
        uint32_t disk = 1U << log_dirs_disk(id, shard);
        if ((checked & disk) == 0) {
            check_directory(c, id, &params, shard, out);
        }
        checked |= disk;
    }
}

void size_check_warn(const struct config *c, FILE *out)
{
    struct identity *id = calloc(1, sizeof *id);

    if (id != NULL && env_uv_new(&(struct env_uv_params){.pool_threads = 1}, &id->env) == 0) {
        check_directories(c, id, out);
        env_uv_free(id->env);
    }
    free(id);
}
