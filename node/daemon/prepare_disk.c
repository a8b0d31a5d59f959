#include "node/daemon/prepare_disk.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cluster/log_dirs.h"
#include "node/daemon/safety.h"
#include "raft/env/env_uv.h"

#define FAIL(...) (snprintf(errmsg, CONFIG_ERRMSG_SIZE, "prepare-disk: " __VA_ARGS__), ERR_CONFIG)

/* The root of a new file system belongs to root, so the node's user cannot create a directory there. */
static int make_log_dir(const struct identity *id, const char *dir, char *errmsg)
{
    char parent[ENV_PATH_MAX + sizeof "/.."];
    struct stat owner;

    if (access(dir, F_OK) == 0) {
        return 0;
    }
    if (mkdir(dir, 0750) != 0) {
        return FAIL("%s cannot be created: %s; mount its disk, and run this as root", dir, strerror(errno));
    }
    if (geteuid() == 0 && (stat(id->dir, &owner) != 0 || lchown(dir, owner.st_uid, owner.st_gid) != 0)) {
        return FAIL("%s cannot be given to the owner of data.dir: %s", dir, strerror(errno));
    }
    (void)snprintf(parent, sizeof parent, "%s/..", dir);
    return env_dir_sync(id->env, parent) == 0 ? 0 : FAIL("%s cannot be synced; check its disk", dir);
}

static int make_logs(const struct config *c, struct identity *id, uint32_t target, char *errmsg)
{
    struct identity_params params = safety_identity_params(c);
    const char *dir = c->log_dirs.items[target].path;
    uint32_t shards;

    if (identity_read(id, IDENTITY_FILE) != 0 && identity_read(id, IDENTITY_COPY) != 0) {
        return FAIL("%s has no readable identity file. If data.dir was lost, see: cairn node replace --help", id->dir);
    }
    if (!id->has_log_dirs) {
        return FAIL("this node has not started with log.dirs yet; to add a disk, create %s and start the node", dir);
    }
    if (log_dirs_lost(id, &params, target, &shards, errmsg, CONFIG_ERRMSG_SIZE) != 0) {
        return ERR_CONFIG;
    }
    if (shards == 0) {
        printf("No log is missing in %s; nothing was changed.\n", dir);
        return 0;
    }
    if (make_log_dir(id, dir, errmsg) != 0 || config_leave_root(c, errmsg) != 0) {
        return ERR_CONFIG;
    }
    for (; shards != 0; shards &= shards - 1) {
        char name[LOG_DIRS_NAME_SIZE];
        char path[LOG_DIRS_PATH_SIZE];

        snprintf(path, sizeof path, "%s/%s", dir, log_dirs_name(id, (uint32_t)__builtin_ctz(shards), name));
        int rv = env_dir_make(id->env, path);
        if (rv != 0) {
            return FAIL("%s cannot be created: %s; its directory must belong to the node's user", path, err_text(rv));
        }
        printf("Created %s\n", path);
    }
    printf("Now run \"cairn node replace %u\", and start the node. Until then, the old disk can still return.\n",
           id->node);
    return 0;
}

int prepare_disk(const struct config *c, const char *dir, char *errmsg)
{
    size_t length = strlen(dir);
    uint32_t target = 0;

    if (length == 0) {
        return FAIL("name the directory of log.dirs that is on the new disk: cairnd prepare-disk DIR [--config FILE]");
    }
    while (length > 1 && dir[length - 1] == '/') {
        length--;
    }
    while (target < c->n_log_dirs && (strlen(c->log_dirs.items[target].path) != length ||
                                      strncmp(c->log_dirs.items[target].path, dir, length) != 0)) {
        target++;
    }
    if (target == c->n_log_dirs) {
        return FAIL("%.200s is not in log.dirs; list it there, and use the node's configuration (--config)", dir);
    }
    struct identity *id = calloc(1, sizeof *id);
    if (id == NULL || env_uv_new(&(struct env_uv_params){.pool_threads = 1}, &id->env) != 0) {
        free(id);
        return FAIL("%s", err_text(ERR_NOMEM));
    }
    snprintf(id->dir, sizeof id->dir, "%s", c->data_dir);
    int rv = make_logs(c, id, target, errmsg);
    env_uv_free(id->env);
    free(id);
    return rv;
}
