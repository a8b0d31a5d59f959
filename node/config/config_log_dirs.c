/* log.dirs, and the values that follow it: data.dir, shards, and "log.max.bytes = auto" for each directory. Whether the
 * directories hold the node's logs is decided in node/cluster/log_dirs.c. */
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/config/config_internal.h"
#include "raft/env/env_uv_fs.h"

#define MSG(...) snprintf(errmsg, CONFIG_ERRMSG_SIZE, __VA_ARGS__)

/* Also through symbolic links and bind mounts. */
static bool same_directory(const char *a, const char *b)
{
    struct stat x;
    struct stat y;

    return strcmp(a, b) == 0 || (stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

/* Separate Btrfs subvolumes are created on purpose, so they are no sign of a missing mount. */
static bool all_on_one_volume(const struct config_dirs *dirs)
{
    struct stat x;
    struct stat y;

    for (uint32_t i = 1; i < dirs->n; i++) {
        if (stat(dirs->items[0].path, &x) != 0 || stat(dirs->items[i].path, &y) != 0 || x.st_dev != y.st_dev) {
            return false;
        }
    }
    return true;
}

static bool has_identity(const char *dir)
{
    char path[ENV_PATH_MAX + 16];

    snprintf(path, sizeof path, "%s/identity", dir);
    if (access(path, F_OK) == 0) {
        return true;
    }
    snprintf(path, sizeof path, "%s/identity.copy", dir);
    return access(path, F_OK) == 0;
}

static bool has_log(const char *dir)
{
    DIR *d = opendir(dir);
    const struct dirent *entry;
    bool found = false;

    if (d == NULL) {
        return false;
    }
    while (!found && (entry = readdir(d)) != NULL) {
        found = strncmp(entry->d_name, "shard-", strlen("shard-")) == 0;
    }
    closedir(d);
    return found;
}

/* Whoever sets only log.dirs expects everything to be there, as with Kafka. The list may be in another order than at
 * the first start, and the identity's disk may be missing: the refusal must then name a directory without a log. */
static const char *default_data_dir(const struct config *c)
{
    const struct config_dirs *dirs = &c->log_dirs;

    for (uint32_t i = 0; i < dirs->n; i++) {
        if (has_identity(dirs->items[i].path)) {
            return dirs->items[i].path;
        }
    }
    if (has_identity(CONFIG_DATA_DIR_DEFAULT)) {
        return CONFIG_DATA_DIR_DEFAULT; /* an existing node must not start anew */
    }
    for (uint32_t i = 0; i < dirs->n; i++) {
        if (!has_log(dirs->items[i].path)) {
            return dirs->items[i].path;
        }
    }
    return dirs->items[0].path;
}

void config_derive_dirs(struct config *c)
{
    if (c->log_dirs.n > 0 && c->origin[CONFIG_PLACE_data_dir].source == CONFIG_DEFAULT) {
        snprintf(c->data_dir, sizeof c->data_dir, "%s", default_data_dir(c));
    }
    /* config_resolve_shards() may raise this least number. */
    if (c->origin[CONFIG_PLACE_shards].source == CONFIG_DEFAULT || c->origin[CONFIG_PLACE_shards].automatic) {
        c->shards = c->log_dirs.n > 0 ? c->log_dirs.n : 1;
    }
    bool only_data_dir = c->log_dirs.n == 1 && same_directory(c->log_dirs.items[0].path, c->data_dir);
    c->n_log_dirs = only_data_dir ? 0 : c->log_dirs.n;
}

uint32_t config_dirs_on_file_system(const struct config *c, uint32_t i)
{
    uint64_t id = env_uv_fs_id(c->log_dirs.items[i].path);
    uint32_t n = 1;

    for (uint32_t k = 0; k < c->n_log_dirs; k++) {
        n += k != i && id != 0 && env_uv_fs_id(c->log_dirs.items[k].path) == id;
    }
    return n;
}

/* Catches mistakes in the list that would otherwise be reported as a missing or failed disk. */
static int check_entry(const char *path, char *errmsg)
{
    struct stat st;
    int error = stat(path, &st) == 0 ? 0 : errno;

    if (error == ENOTDIR || (error == 0 && !S_ISDIR(st.st_mode))) {
        MSG("log.dirs: %s is not a directory; list a directory on each mounted disk", path);
        return ERR_CONFIG;
    }
    if (error == ENOENT && strpbrk(path, ";: \t\"'") != NULL) {
        MSG("log.dirs: %s does not exist; separate directories with commas, and do not quote them. If the name is "
            "correct, mount its disk",
            path);
        return ERR_CONFIG;
    }
    return 0;
}

int config_check_dirs(const struct config *c, char *errmsg)
{
    const struct config_dirs *dirs = &c->log_dirs;

    for (uint32_t i = 0; i < dirs->n; i++) {
        if (check_entry(dirs->items[i].path, errmsg) != 0) {
            return ERR_CONFIG;
        }
        for (uint32_t k = 0; k < i; k++) {
            if (same_directory(dirs->items[k].path, dirs->items[i].path)) {
                MSG("log.dirs: %s and %s are the same directory; list each one once", dirs->items[k].path,
                    dirs->items[i].path);
                return ERR_CONFIG;
            }
        }
    }
    if (c->shards < dirs->n) {
        MSG("shards = %" PRIu32 ": too few for the %" PRIu32
            " directories of log.dirs; remove shards to get one for each directory",
            c->shards, dirs->n);
        return ERR_CONFIG;
    }
    return 0;
}

int config_check_dirs_mounted(const struct config *c, char *errmsg)
{
    bool holds_identity = false;

    if (c->log_dirs.n > c->n_log_dirs && access(c->data_dir, F_OK) != 0 && errno == ENOENT) {
        MSG("log.dirs: %s does not exist; mount its disk, or create the directory for a new node", c->data_dir);
        return ERR_CONFIG;
    }
    for (uint32_t i = 0; i < c->n_log_dirs; i++) {
        const char *dir = c->log_dirs.items[i].path;
        size_t n = strlen(dir);
        holds_identity |=
            same_directory(dir, c->data_dir) || (strncmp(c->data_dir, dir, n) == 0 && c->data_dir[n] == '/');
    }
    if (!holds_identity || c->n_log_dirs < 2 || !all_on_one_volume(&c->log_dirs) || has_identity(c->data_dir)) {
        return 0;
    }
    MSG("log.dirs: all directories are on one file system, and %s has no identity file; mount the disks. If this is a "
        "new "
        "node that is meant to use one file system, set data.dir to a directory outside log.dirs",
        c->data_dir);
    return ERR_CONFIG;
}

int config_check_dir_size(const struct config *c, uint32_t i, char *errmsg)
{
    const struct cluster_log_dir *dir = &c->log_dirs.items[i];
    uint64_t bytes = config_dir_auto_bytes(c, i);
    uint64_t shards = (c->shards + c->n_log_dirs - 1) / c->n_log_dirs;
    uint64_t least = shards * (c->log_reserve_bytes + 4 * c->log_file_bytes);
    char value[CONFIG_SIZE_TEXT];
    char limit[CONFIG_SIZE_TEXT];

    if (!c->origin[CONFIG_PLACE_log_max_bytes].automatic || bytes >= least) {
        return 0;
    }
    if (bytes == 0) {
        MSG("log.max.bytes = auto: the size of the file system of %s is unknown; set a size", dir->path);
        return ERR_CONFIG;
    }
    config_size_format(bytes, value);
    config_size_format(least, limit);
    MSG("log.max.bytes = auto: %s gets only %s; allowed: at least %s (log.reserve.bytes + 4 * log.file.bytes for each "
        "of its shards)",
        dir->path, value, limit);
    return ERR_CONFIG;
}

void config_log_shared_dirs(const struct config *c, struct logger *logger)
{
    char quoted[2 * ENV_PATH_MAX];

    for (uint32_t i = 0; i < c->n_log_dirs; i++) {
        if (config_dirs_on_file_system(c, i) > 1) {
            log_event(
                logger, LOG_WARN, "log_dir_shares_disk",
                "dir=%s text=\"another of log.dirs is on the same file system; check that all disks are mounted\"",
                log_quote(quoted, sizeof quoted, c->log_dirs.items[i].path));
        }
    }
}
