#include "node/daemon/disk_check.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/statvfs.h>

#include "node/service/health/check_disk_move.h"
#include "node/service/service_view.h"
#include "raft/env/env_uv_cow.h"
#include "raft/env/env_uv_fs.h"

#define IN_MEMORY "is in memory (tmpfs or ramfs), and is lost when the machine restarts"
#define INODES_MIN 10 /* replacing a small file takes and frees one, so a full file system does not stay at 0 */
#define INODES_LOW 1000
#define LOW_DIVISOR 5 /* a small file system is not low on anything while a fifth of it is free */

/* The file system of one directory with logs. */
struct disk {
    struct statvfs fs;
    uint32_t shards;              /* one bit for each that it holds */
    const char *key;              /* that names the directory */
    char name[ENV_PATH_MAX + 48]; /* begins a finding */
};

static bool disk_stops_records(const struct check *c, const struct disk *d)
{
    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        const struct shard_stats *s = &c->survey->shards[i].stats.stats;
        if ((d->shards >> i & 1) != 0 && s->log_full && s->log_max_by_disk) {
            return true;
        }
    }
    return false;
}

static bool lacks_inodes(const struct statvfs *fs)
{
    return fs->f_files > 0 && fs->f_favail < INODES_MIN;
}

static bool is_nearly_full(const struct statvfs *fs, const struct config *config)
{
    return (uint64_t)fs->f_bavail * fs->f_frsize < 2 * config->log_reserve_bytes &&
           fs->f_bavail < fs->f_blocks / LOW_DIVISOR;
}

/* The shards whose file system has no room to spare. Among them are all that share one that is reported. */
static uint32_t crowded_shards(const struct check *c, const struct config *config)
{
    uint64_t least_bytes = MAX(config->log_file_bytes, config->log_reserve_bytes);
    uint32_t shards = 0;
    struct statvfs fs;

    for (uint32_t i = 0; i < service_shards(c->service); i++) {
        if (statvfs(service_log_dir(c->service, i), &fs) != 0 ||
            (fs.f_blocks > 0 && ((uint64_t)fs.f_bavail * fs.f_frsize < least_bytes || is_nearly_full(&fs, config)))) {
            shards |= 1U << i;
        }
    }
    return shards;
}

static void check_bytes(struct check *c, const struct config *config, const struct disk *d)
{
    const struct statvfs *fs = &d->fs;
    uint64_t free_bytes = (uint64_t)fs->f_bavail * fs->f_frsize;
    char fix[ERRMSG_SIZE];
    struct check_finding *f = NULL;

    if (fs->f_blocks == 0) {
        return; /* no size limit, as on ramfs */
    }
    snprintf(fix, sizeof fix,
             "remove other programs' files from that file system, or enlarge it; never delete files in %s", d->key);
    if (free_bytes < config->log_file_bytes) {
        f = check_add(c, CHECK_ERROR, "disk_full", fix,
                      "%s is full: %" PRIu64 " MiB are free, too little for another log file", d->name,
                      free_bytes >> 20);
    } else if (free_bytes < config->log_reserve_bytes && disk_stops_records(c, d) && !lacks_inodes(fs)) {
        f = check_add(c, CHECK_ERROR, "disk_full", fix,
                      "%s is full: %" PRIu64 " MiB are free, less than log.reserve.bytes", d->name, free_bytes >> 20);
    } else if (is_nearly_full(fs, config)) {
        f = check_add(c, CHECK_WARNING, "disk_filling", fix,
                      "%s is nearly full: %" PRIu64 " MiB are free, and log.reserve.bytes is %" PRIu64 " MiB", d->name,
                      free_bytes >> 20, config->log_reserve_bytes >> 20);
    }
    if (f != NULL) {
        check_advise_disk_move(c, d->shards, crowded_shards(c, config), f);
    }
}

static void check_inodes(struct check *c, const struct disk *d)
{
    const struct statvfs *fs = &d->fs;
    char fix[ERRMSG_SIZE];

    if (fs->f_files == 0) {
        return; /* no inode limit, as on Btrfs */
    }
    snprintf(fix, sizeof fix,
             "remove other programs' files from that file system (df -i counts the inodes); never delete files in %s",
             d->key);
    if (lacks_inodes(fs)) {
        check_add(c, CHECK_ERROR, "disk_full", fix, "%s has no free inodes to spare for log files: %" PRIu64 " left",
                  d->name, (uint64_t)fs->f_favail);
    } else if (fs->f_favail < INODES_LOW && fs->f_favail < fs->f_files / LOW_DIVISOR) {
        check_add(c, CHECK_WARNING, "disk_filling", fix, "%s is low on inodes: %" PRIu64 " free", d->name,
                  (uint64_t)fs->f_favail);
    }
}

/* The first directory of the node that is in memory. NULL: there is none. */
static const char *dir_in_memory(const struct config *config)
{
    for (uint32_t i = 0; i < config->n_log_dirs; i++) {
        if (env_uv_fs_is_in_memory(config->log_dirs.items[i].path)) {
            return config->log_dirs.items[i].path;
        }
    }
    return env_uv_fs_is_in_memory(config->data_dir) ? config->data_dir : NULL;
}

static void run(struct check_hook *hook, struct check *c)
{
    const struct config *config = container_of(hook, struct disk_check, hook)->config;
    bool named = service_has_log_dirs(c->service);
    const char *in_memory = dir_in_memory(config);

    if (in_memory != NULL) {
        check_add(c, CHECK_NOTE, "data_in_memory",
                  "unless this is a test cluster, stop the node and move the directory to a disk",
                  "The data of node %u is not durable: %s " IN_MEMORY, service_self(c->service), in_memory);
    }
    for (uint32_t i = 0; i < service_shards(c->service); i++) {
        const char *dir = service_log_dir(c->service, i);
        struct disk d = {.shards = service_log_dir_shards(c->service, i), .key = named ? "log.dirs" : "data.dir"};

        /* A local file system answers from counters in memory, so a slow disk does not stall the loop here. */
        if (d.shards != 0 && statvfs(dir, &d.fs) == 0) {
            snprintf(d.name, sizeof d.name, "The file system of node %u%s%s", service_self(c->service),
                     named ? " at " : "", named ? dir : "");
            check_bytes(c, config, &d);
            check_inodes(c, &d);
        }
    }
}

void disk_check_register(struct disk_check *check, struct service *service, const struct config *config)
{
    *check = (struct disk_check){.hook.run = run, .config = config};
    service_on_check(service, &check->hook);
}

void disk_check_log_file_systems(const struct service *service, const struct config *config, struct logger *logger)
{
    char quoted[2 * ENV_PATH_MAX];
    const char *in_memory = dir_in_memory(config);

    if (in_memory != NULL) {
        log_event(logger, LOG_INFO, "data_in_memory", "dir=%s text=\"the data is not durable: it " IN_MEMORY "\"",
                  log_quote(quoted, sizeof quoted, in_memory));
    }
    for (uint32_t i = 0; i < service_shards(service); i++) {
        const char *dir = service_log_dir(service, i);
        const char *name = service_log_dir_shards(service, i) != 0 ? env_uv_cow_forced(dir) : NULL;

        if (name != NULL) {
            log_event(logger, LOG_WARN, "log_dir_copy_on_write",
                      "dir=%s file_system=%s text=\"copy-on-write cannot be switched off, so the node stops if this "
                      "file system fills up; use ext4 or XFS, or keep space free\"",
                      log_quote(quoted, sizeof quoted, dir), name);
        }
    }
}
