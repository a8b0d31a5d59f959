#include "node/daemon/size_check.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "node/cluster/log_dirs.h"
#include "node/cluster/log_limits.h"
#include "node/daemon/safety.h"
#include "raft/env/env_uv.h"

#define LOG_FILE_PREFIX "wal-"
#define PACK_PREFIX "pack-"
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
    bool is_pack = strncmp(name, PACK_PREFIX, strlen(PACK_PREFIX)) == 0;
    if ((!is_pack && strncmp(name, LOG_FILE_PREFIX, strlen(LOG_FILE_PREFIX)) != 0) || stat(path, &st) != 0) {
        return;
    }
    files->bytes += (uint64_t)st.st_size;
    if (!is_pack && strcmp(name, files->newest) > 0) {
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

/* @first is the lowest shard in its directory. The log.max.bytes of the last start is not known. */
static void check_directory(const struct config *c, const struct identity *id, const struct log_limits *limits,
                            uint32_t first, FILE *out)
{
    uint64_t held_bytes = 0;
    uint64_t logs = 0;
    uint64_t former_logs = 0;

    for (uint32_t shard = first; shard < id->shards; shard++) {
        if (log_dirs_disk(id, shard) == log_dirs_disk(id, first)) {
            held_bytes += log_bytes(id, shard);
            logs++;
            former_logs += shard < id->n_wals;
        }
    }
    uint64_t max_bytes = logs * log_limits_usable_bytes(limits, first);
    uint64_t reserve_bytes = logs * c->log_reserve_bytes;
    uint64_t equal_bytes = c->log_max_bytes / id->shards;
    if (!limits->is_auto && log_limits_bytes(limits, first) > equal_bytes) {
        (void)fprintf(out,
                      "cairnd: warning: divided by shards, log.max.bytes does not fit on every disk, so %s gets "
                      "%" PRIu64 " MiB instead of %" PRIu64 " MiB. With auto, each directory gets %d %% of its disk\n",
                      identity_log_dir(id, first), max_bytes / MIB, logs * equal_bytes / MIB, LOG_AUTO_PERCENT);
    } else if (!limits->is_auto && logs * id->n_wals < former_logs * id->shards) {
        (void)fprintf(out,
                      "cairnd: warning: with %u shards instead of %u, %s gets a smaller part of log.max.bytes: %" PRIu64
                      " of %" PRIu64 " MiB. Raise log.max.bytes unless you have, or set it to auto\n",
                      id->shards, id->n_wals, identity_log_dir(id, first), max_bytes / MIB, c->log_max_bytes / MIB);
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

static void free_node(struct identity *id)
{
    env_uv_free(id->env);
    free(id);
}

/* The existing node, as its next start would leave it. NULL: there is none, or it would not start. */
static struct identity *load_node(const struct config *c, const struct identity_params *params)
{
    struct identity *id = calloc(1, sizeof *id);
    char errmsg[CONFIG_ERRMSG_SIZE];

    if (id == NULL || env_uv_new(&(struct env_uv_params){.pool_threads = 1}, &id->env) != 0) {
        free(id);
        return NULL;
    }
    (void)snprintf(id->dir, sizeof id->dir, "%s", c->data_dir);
    if ((identity_read(id, IDENTITY_FILE) != 0 && identity_read(id, IDENTITY_COPY) != 0) ||
        identity_match(id, params, errmsg, sizeof errmsg) != 0) {
        free_node(id);
        return NULL;
    }
    return id;
}

static bool is_first_in_directory(const struct identity *id, uint32_t shard)
{
    return shard == 0 || log_dirs_disk(id, shard) == shard + 1;
}

/* A disk that is mounted inside another one does not count. */
static bool shares_disk_inside(const char *inner, const char *outer)
{
    char inner_path[PATH_MAX];
    char outer_path[PATH_MAX];
    struct stat a;
    struct stat b;

    if (realpath(inner, inner_path) == NULL || realpath(outer, outer_path) == NULL || stat(inner, &a) != 0 ||
        stat(outer, &b) != 0) {
        return false;
    }
    size_t length = strlen(outer_path);
    return a.st_dev == b.st_dev && strncmp(inner_path, outer_path, length) == 0 && inner_path[length] == '/';
}

static void check_nesting(const struct config *c, FILE *out)
{
    for (uint32_t i = 0; i < c->n_log_dirs; i++) {
        for (uint32_t k = 0; k < c->n_log_dirs; k++) {
            if (shares_disk_inside(c->log_dirs.items[i].path, c->log_dirs.items[k].path)) {
                (void)fprintf(out,
                              "cairnd: warning: log.dirs: %s is inside %s, on the same file system; mount its disk, or "
                              "list a directory of another disk\n",
                              c->log_dirs.items[i].path, c->log_dirs.items[k].path);
            }
        }
    }
}

void size_check_warn(const struct config *c, FILE *out)
{
    struct identity_params params = safety_identity_params(c);
    struct identity *id = load_node(c, &params);
    struct log_limits limits = {.max_bytes = c->log_max_bytes,
                                .is_auto = c->origin[CONFIG_PLACE_log_max_bytes].automatic};

    check_nesting(c, out);
    if (id == NULL) {
        return;
    }
    log_limits_measure(&limits, id);
    for (uint32_t shard = 0; shard < id->shards; shard++) {
        if (is_first_in_directory(id, shard)) {
            check_directory(c, id, &limits, shard, out);
        }
    }
    free_node(id);
}

/* Another directory of the node on the file system of that of @shard. NULL: there is none. A Btrfs subvolume of its
 * own is no sign of a missing mount, so this compares st_dev. */
static const char *neighbour_of(const struct identity *id, uint32_t shard)
{
    struct stat own;
    struct stat other;

    for (uint32_t i = 0; i < shard && stat(identity_log_dir(id, shard), &own) == 0; i++) {
        if (stat(identity_log_dir(id, i), &other) == 0 && other.st_dev == own.st_dev) {
            return identity_log_dir(id, i);
        }
    }
    return NULL;
}

int size_check_new_dirs(const struct config *c, char *errmsg)
{
    struct identity_params params = safety_identity_params(c);
    bool by_file_systems = c->n_log_dirs > 1 && c->origin[CONFIG_PLACE_log_max_bytes].automatic;
    struct identity *id = by_file_systems ? load_node(c, &params) : NULL;
    int rv = 0;

    if (id == NULL) {
        return 0;
    }
    for (uint32_t shard = id->n_wals; id->n_wals > 0 && shard < id->shards && rv == 0; shard++) {
        const char *neighbour = is_first_in_directory(id, shard) ? neighbour_of(id, shard) : NULL;

        if (neighbour != NULL) {
            (void)snprintf(errmsg, CONFIG_ERRMSG_SIZE,
                           "log.dirs: the new directory %.200s is on the same file system as %.200s, and would only "
                           "take space from it; mount its disk. To share a file system, set log.max.bytes to a size",
                           identity_log_dir(id, shard), neighbour);
            rv = ERR_CONFIG;
        }
    }
    free_node(id);
    return rv;
}
