#include "node/daemon/system_disk.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/service/service_view.h"

#define MARKER "own-disk"
#define WARNING "is on the system's file system, unlike other directories of log.dirs: its disk may not be mounted"

static bool is_on_system_disk(const char *dir)
{
    struct stat own;
    struct stat root;
    struct stat var;

    return stat(dir, &own) == 0 && ((stat("/", &root) == 0 && root.st_dev == own.st_dev) ||
                                    (stat("/var", &var) == 0 && var.st_dev == own.st_dev));
}

/* Whether @found holds for an entry of @dir whose name begins with @prefix. NULL holds for any. */
static bool any_entry(const char *dir, const char *prefix, bool (*found)(const char *path))
{
    DIR *d = opendir(dir);
    char path[PATH_MAX];
    bool any = false;

    if (d == NULL) {
        return false;
    }
    for (const struct dirent *entry = readdir(d); entry != NULL && !any; entry = readdir(d)) {
        (void)snprintf(path, sizeof path, "%s/%s", dir, entry->d_name);
        any = strncmp(entry->d_name, prefix, strlen(prefix)) == 0 && (found == NULL || found(path));
    }
    (void)closedir(d);
    return any;
}

static bool has_log_files(const char *folder)
{
    return any_entry(folder, "wal-", NULL);
}

static bool is_marked(const char *folder)
{
    return any_entry(folder, MARKER, NULL);
}

/* Without the file, only the warning is lost, so a full disk is no reason to stop. */
static bool mark(const char *folder)
{
    char path[PATH_MAX + sizeof "/" MARKER];

    (void)snprintf(path, sizeof path, "%s/" MARKER, folder);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (fd >= 0) {
        (void)close(fd);
    }
    return false; /* go on with the next folder */
}

/* NULL: directory @i is not a suspect. */
static const char *suspect(const struct system_disk *d, uint32_t i)
{
    return (d->suspects >> i & 1) != 0 ? d->config->log_dirs.items[i].path : NULL;
}

void system_disk_find(struct system_disk *d, const struct config *config)
{
    bool has_other_disk = false;
    uint32_t suspects = 0;

    for (uint32_t i = 0; i < config->n_log_dirs; i++) {
        const char *dir = config->log_dirs.items[i].path;

        if (!is_on_system_disk(dir)) {
            has_other_disk = true;
        } else if (!any_entry(dir, "shard-", has_log_files) || any_entry(dir, "shard-", is_marked)) {
            suspects |= 1U << i;
        }
    }
    *d = (struct system_disk){.config = config, .suspects = has_other_disk ? suspects : 0};
}

void system_disk_warn(const struct system_disk *d, FILE *out)
{
    for (uint32_t i = 0; i < d->config->n_log_dirs; i++) {
        if (suspect(d, i) != NULL) {
            (void)fprintf(out, "cairnd: warning: log.dirs: %s " WARNING "\n", suspect(d, i));
        }
    }
}

static void run(struct check_hook *hook, struct check *c)
{
    const struct system_disk *d = container_of(hook, struct system_disk, hook);

    for (uint32_t i = 0; i < d->config->n_log_dirs; i++) {
        if (suspect(d, i) != NULL && any_entry(suspect(d, i), "shard-", is_marked)) {
            check_add(c, CHECK_WARNING, "log_dir_on_system_disk",
                      "stop the node, move the directory's contents aside, mount the disk, move them back, and start "
                      "the node. If it belongs there, delete the file " MARKER " in each of its shard-* folders",
                      "The directory %s of node %u " WARNING, suspect(d, i), service_self(c->service));
        }
    }
}

void system_disk_start(struct system_disk *d, struct service *service, struct logger *logger)
{
    char quoted[2 * ENV_PATH_MAX];

    for (uint32_t i = 0; i < d->config->n_log_dirs; i++) {
        const char *dir = d->config->log_dirs.items[i].path;

        if (suspect(d, i) != NULL) {
            log_event(logger, LOG_WARN, "log_dir_on_system_disk", "dir=%s text=\"it " WARNING "\"",
                      log_quote(quoted, sizeof quoted, dir));
        }
        if (suspect(d, i) != NULL || !is_on_system_disk(dir)) {
            (void)any_entry(dir, "shard-", mark);
        }
    }
    d->hook.run = run;
    service_on_check(service, &d->hook);
}
