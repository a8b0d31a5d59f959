/* Can this process use the directories and files that the configuration names? */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/config/config_internal.h"
#include "node/config/mounts.h"

#define MSG(...) snprintf(errmsg, CONFIG_ERRMSG_SIZE, __VA_ARGS__)
#define DEPTH_MAX 3 /* data.dir/shard-0/file */
#define NAME_SIZE 96

/* "cairn (997)", or "997" for a user without a name. */
static const char *user_name(uid_t uid, char out[NAME_SIZE])
{
    const struct passwd *user = getpwuid(uid);
    if (user != NULL) {
        snprintf(out, NAME_SIZE, "%.64s (%u)", user->pw_name, (unsigned)uid);
    } else {
        snprintf(out, NAME_SIZE, "%u", (unsigned)uid);
    }
    return out;
}

/* "cairn:cairn", what chown takes for this process's user and group. */
static const char *own_names(char out[NAME_SIZE])
{
    const struct passwd *user = getpwuid(geteuid());
    const struct group *group = getgrgid(getegid());
    int n = user != NULL ? snprintf(out, NAME_SIZE, "%.40s:", user->pw_name)
                         : snprintf(out, NAME_SIZE, "%u:", (unsigned)geteuid());
    if (group != NULL) {
        snprintf(out + n, NAME_SIZE - (size_t)n, "%.40s", group->gr_name);
    } else {
        snprintf(out + n, NAME_SIZE - (size_t)n, "%u", (unsigned)getegid());
    }
    return out;
}

/* The directory that holds @path. */
static void parent_of(const char *path, char out[ENV_PATH_MAX])
{
    snprintf(out, ENV_PATH_MAX, "%s", path);
    size_t n = strlen(out);
    while (n > 1 && out[n - 1] == '/') {
        n--;
    }
    while (n > 0 && out[n - 1] != '/') {
        n--;
    }
    while (n > 1 && out[n - 1] == '/') {
        n--;
    }
    out[n] = '\0';
    if (n == 0) {
        snprintf(out, ENV_PATH_MAX, ".");
    }
}

/* Create a file in @dir and delete it. This finds missing permissions and read-only file systems. A full disk is no error
 * here: a node can start on it, and space can become free without a person. Returns 0 or an errno. */
static int try_directory(const char *dir)
{
    char path[ENV_PATH_MAX + 32];
    snprintf(path, sizeof path, "%s/.cairnd-check-XXXXXX", dir);
    int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOSPC || errno == EDQUOT ? 0 : errno;
    }
    close(fd);
    return unlink(path) == 0 ? 0 : errno;
}

/* ---- data.dir ---- */

/* Whether cairnd created this file. Others do not matter: a mounted disk has a lost+found that belongs to root. */
static bool is_ours(const char *name, int depth)
{
    static const char *const ours[] = {"identity", "lock", "addresses", "shard-"};
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
        return false;
    }
    for (size_t i = 0; i < sizeof ours / sizeof ours[0]; i++) {
        if (strncmp(name, ours[i], strlen(ours[i])) == 0) {
            return true;
        }
    }
    return depth > 1;
}

/* Find a file below @dir that this process may not read and write. False: there is none. */
static bool find_locked(const char *dir, int depth, char found[ENV_PATH_MAX], struct stat *st)
{
    const struct dirent *entry;
    bool locked = false;
    DIR *d = opendir(dir);
    if (d == NULL) {
        snprintf(found, ENV_PATH_MAX, "%s", dir);
        return errno == EACCES && stat(dir, st) == 0;
    }
    while (!locked && (entry = readdir(d)) != NULL) {
        char path[ENV_PATH_MAX];
        int fd = dirfd(d);
        if (!is_ours(entry->d_name, depth) || fstatat(fd, entry->d_name, st, 0) != 0 ||
            snprintf(path, sizeof path, "%s/%s", dir, entry->d_name) >= (int)sizeof path) {
            continue;
        }
        bool is_dir = S_ISDIR(st->st_mode);
        if (faccessat(fd, entry->d_name, is_dir ? R_OK | W_OK | X_OK : R_OK | W_OK, AT_EACCESS) != 0 &&
            errno == EACCES) {
            memcpy(found, path, sizeof path);
            locked = true;
        } else if (is_dir && depth < DEPTH_MAX) {
            locked = find_locked(path, depth + 1, found, st);
        }
    }
    closedir(d);
    return locked;
}

/* @key begins the message about the directory @top.
 * The text must say that the data is intact. Otherwise somebody may start again with an empty directory. */
static int say_locked(const char *key, const char *top, const char *path, const struct stat *st, char *errmsg)
{
    char owner[NAME_SIZE];
    char self[NAME_SIZE];
    char names[NAME_SIZE];
    user_name(geteuid(), self);
    if (st->st_uid == geteuid()) {
        MSG("%s %s: permission denied: user %s owns %s, but its mode %04o does not allow reading and writing; "
            "the data is not damaged. Correct it with: chmod -R u+rwX %s",
            key, top, self, path, (unsigned)(st->st_mode & 07777), top);
        return ERR_CONFIG;
    }
    MSG("%s %s: permission denied: %s belongs to user %s, and this node runs as user %s; the data is not "
        "damaged. Stop all programs that use the directory, then correct it with: chown -R %s %s",
        key, top, path, user_name(st->st_uid, owner), self, own_names(names), top);
    return ERR_CONFIG;
}

static int check_existing(const char *key, const char *top, const struct stat *dir, char *errmsg)
{
    char found[ENV_PATH_MAX];
    char self[NAME_SIZE];
    struct stat st;
    int error = S_ISDIR(dir->st_mode) ? try_directory(top) : ENOTDIR;
    if (error == EACCES) {
        return say_locked(key, top, top, dir, errmsg);
    }
    if (error != 0) {
        MSG("%s %s: cannot be written: %s; allowed: a directory that user %s can write", key, top,
            strerror(error), user_name(geteuid(), self));
        return ERR_CONFIG;
    }
    return find_locked(top, 1, found, &st) ? say_locked(key, top, found, &st, errmsg) : 0;
}

static int check_data_dir(const struct config *c, char *errmsg)
{
    char path[ENV_PATH_MAX];
    char self[NAME_SIZE];
    struct stat st;
    int error;
    if (stat(c->data_dir, &st) == 0) {
        return check_existing("data.dir =", c->data_dir, &st, errmsg);
    }
    error = errno;
    user_name(geteuid(), self);
    if (error == ENOENT) {
        ssize_t n = readlink(c->data_dir, path, sizeof path - 1);
        if (n >= 0) {
            path[n] = '\0';
            MSG("data.dir = %s: this is a symbolic link to %s, which does not exist; mount the missing disk, or "
                "correct the link",
                c->data_dir, path);
            return ERR_CONFIG;
        }
        parent_of(c->data_dir, path);
        error = try_directory(path);
        if (error == 0) {
            return 0;
        }
        MSG("data.dir = %s: does not exist and cannot be created in %s: %s; allowed: a directory that user %s "
            "can write",
            c->data_dir, path, strerror(error), self);
        return ERR_CONFIG;
    }
    MSG("data.dir = %s: %s; allowed: a directory that user %s can write", c->data_dir, strerror(error), self);
    return ERR_CONFIG;
}

/* ---- log.dirs ---- */

static int check_log_dir(const struct config *c, uint32_t i, char *errmsg)
{
    const char *path = c->log_dirs.items[i].path;
    struct stat st;
    if (stat(path, &st) != 0) {
        MSG("log.dirs: %s: %s; mount its disk, or correct log.dirs", path, strerror(errno));
        return ERR_CONFIG;
    }
    int rv = check_existing("log.dirs:", path, &st, errmsg);
    return rv != 0 ? rv : config_check_dir_size(c, i, errmsg);
}

/* ---- log.file ---- */

static int check_log_file(const struct config *c, char *errmsg)
{
    char parent[ENV_PATH_MAX];
    char self[NAME_SIZE];
    struct stat st;
    int error = 0;
    if (c->log_file[0] == '\0') {
        return 0;
    }
    if (stat(c->log_file, &st) == 0) {
        if (S_ISDIR(st.st_mode)) {
            error = EISDIR;
        } else if (faccessat(AT_FDCWD, c->log_file, W_OK, AT_EACCESS) != 0) {
            error = errno;
        }
    } else if (errno == ENOENT) {
        parent_of(c->log_file, parent);
        error = try_directory(parent);
    } else {
        error = errno;
    }
    if (error != 0) {
        MSG("log.file = %s: cannot be written: %s; allowed: a file that user %s can write, in a directory that exists",
            c->log_file, strerror(error), user_name(geteuid(), self));
        return ERR_CONFIG;
    }
    return 0;
}

/* systemd sets the variable for CacheDirectory= in the node's unit. False: there is no place for a note. */
static bool find_mount_note(char note[PATH_MAX])
{
    const char *dir = getenv("CACHE_DIRECTORY");

    return dir != NULL && snprintf(note, PATH_MAX, "%s/cairnd-mount", dir) < PATH_MAX;
}

void config_note_mount(const struct config *c)
{
    char note[PATH_MAX];

    if (find_mount_note(note)) {
        mounts_write_note(note, c->data_dir);
    }
}

/* Without its disk, a node would look new. A single one would then found an empty, open cluster under the mount point.
 * A node that has its identity needs no such check, because the identity names its logs. */
static int check_mounts(const struct config *c, char *errmsg)
{
    char path[PATH_MAX];
    char note[PATH_MAX];

    snprintf(path, sizeof path, "%s/identity", c->data_dir);
    if (access(path, F_OK) == 0 || errno == EACCES) {
        return 0;
    }
    for (uint32_t i = 0; i <= c->n_log_dirs; i++) {
        const char *dir = i == 0 ? c->data_dir : c->log_dirs.items[i - 1].path;

        if (mounts_find_missing("/etc", dir, path)) {
            MSG("%s %s: nothing is mounted at %.400s, although /etc/fstab or a mount unit says so; mount the disk. If "
                "it is gone for good, remove that entry",
                i == 0 ? "data.dir =" : "log.dirs:", dir, path);
            return ERR_CONFIG;
        }
    }
    if (find_mount_note(note) && mounts_find_noted(note, c->data_dir, path)) {
        MSG("data.dir = %s: nothing is mounted at %.300s, unlike at the node's last start; mount the disk. If it is "
            "gone for good, delete %.200s",
            c->data_dir, path, note);
        return ERR_CONFIG;
    }
    return 0;
}

int config_check_places(const struct config *c, char *errmsg)
{
    int rv = check_mounts(c, errmsg);
    if (rv == 0) {
        rv = config_check_dirs_mounted(c, errmsg);
    }
    if (rv == 0) {
        rv = check_data_dir(c, errmsg);
    }
    for (uint32_t i = 0; rv == 0 && i < c->n_log_dirs; i++) {
        rv = check_log_dir(c, i, errmsg);
    }
    return rv != 0 ? rv : check_log_file(c, errmsg);
}

/* ---- root ---- */

/* Whether the data belongs to a user other than root: the owner of @dir. */
static bool owner_of_data(const char *data_dir, struct stat *dir)
{
    char path[ENV_PATH_MAX + 16];
    struct stat identity;
    if (stat(data_dir, dir) != 0 || dir->st_uid == 0) {
        return false;
    }
    snprintf(path, sizeof path, "%s/identity", data_dir);
    return stat(path, &identity) != 0 || identity.st_uid == dir->st_uid; /* otherwise root has always run this node */
}

int config_leave_root(const struct config *c, char *errmsg)
{
    char owner[NAME_SIZE];
    struct stat dir;
    if (geteuid() != 0 || !owner_of_data(c->data_dir, &dir)) {
        return 0;
    }
    const struct passwd *user = getpwuid(dir.st_uid);
    gid_t gid = user != NULL ? user->pw_gid : dir.st_gid;
    int rv = user != NULL ? initgroups(user->pw_name, gid) : setgroups(0, NULL);
    if (rv != 0 || setgid(gid) != 0 || setuid(dir.st_uid) != 0) {
        int error = errno;
        MSG("data.dir = %s: belongs to user %s, and root cannot become that user: %s; start this node as that user, or "
            "give the directory to root (chown -R root: %s)",
            c->data_dir, user_name(dir.st_uid, owner), strerror(error), c->data_dir);
        return ERR_CONFIG;
    }
    return 0;
}
