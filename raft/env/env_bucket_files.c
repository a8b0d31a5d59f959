#include "raft/env/env_bucket_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#define DIR_MODE 0750
#define FILE_MODE 0640
#define COPY_CHUNK_BYTES (16u << 20)
#define UPLOAD_ABANDONED_S (24 * 3600)

static void fail_errno(struct env_bucket_call *call, const char *action, int error)
{
    char text[128];
    int status = ERR_IO;

    if (error == EACCES || error == EPERM || error == EROFS) {
        status = ERR_FORBIDDEN;
    } else if (error == ENOSPC || error == EDQUOT) {
        status = ERR_NO_SPACE;
    }
    env_bucket_call_fail(call, status, status == ERR_IO, "cannot %s: %s", action, strerror_r(error, text, sizeof text));
}

static void close_keeping_errno(int fd)
{
    int error = errno;

    close(fd);
    errno = error;
}

static bool is_link(int folder, const char *name)
{
    struct stat st;

    return fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISLNK(st.st_mode);
}

/* Opens the folder that @path names up to its last slash. With @avoids_links, a symbolic link on the way fails with
 * EMLINK. */
static int open_parent(int root, const char *path, bool avoids_links)
{
    int fd = openat(root, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    char name[BUCKET_NAME_MAX];

    for (const char *slash = strchr(path, '/'); slash != NULL && fd >= 0; slash = strchr(path, '/')) {
        int outer = fd;
        (void)snprintf(name, sizeof name, "%.*s", (int)(slash - path), path);
        fd = openat(outer, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | (avoids_links ? O_NOFOLLOW : 0));
        if (fd < 0 && errno == ENOTDIR) {
            errno = avoids_links && is_link(outer, name) ? EMLINK : ENOTDIR;
        }
        close_keeping_errno(outer);
        path = slash + 1;
    }
    return fd;
}

/* What does not exist needs neither listing nor removing. */
static void fail_unless_absent(struct env_bucket_call *call, const char *action)
{
    if (errno == EMLINK) {
        env_bucket_call_fail(call, ERR_IO, false,
                             "a folder of this path is a symbolic link, which a deletion does not follow");
    } else if (errno != ENOENT && errno != ENOTDIR) {
        fail_errno(call, action, errno);
    }
}

/* @path is empty, or ends with a slash. */
static DIR *open_folder(int root, const char *path, bool avoids_links)
{
    int fd = open_parent(root, path, avoids_links);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;

    if (dir == NULL && fd >= 0) {
        close_keeping_errno(fd);
    }
    return dir;
}

static bool sync_folder(int root, const char *path)
{
    int fd = openat(root, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    bool synced = fsync(fd) == 0;
    close_keeping_errno(fd);
    return synced;
}

/* ---- writing ---- */

/* Calls @action for each folder on the way to @name, from the outermost one. */
static bool for_each_parent(int root, const char *name, bool (*action)(int root, const char *path))
{
    char path[BUCKET_NAME_MAX];

    for (const char *slash = strchr(name, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        (void)snprintf(path, sizeof path, "%.*s", (int)(slash - name), name);
        if (!action(root, path)) {
            return false;
        }
    }
    return true;
}

static bool make_folder(int root, const char *path)
{
    return mkdirat(root, path, DIR_MODE) == 0 || errno == EEXIST;
}

static bool write_body(int fd, const uint8_t *data, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t n = write(fd, data + done, size - done);
        if (n < 0 && errno != EINTR) {
            return false;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return true;
}

static bool copy_body(int fd, int source)
{
    ssize_t n;

    do {
        n = sendfile(fd, source, NULL, COPY_CHUNK_BYTES);
    } while (n > 0 || (n < 0 && errno == EINTR));
    return n == 0;
}

/* Removes what crashed writers have left. The file system's own clock, @now, decides. */
static void remove_abandoned_uploads(int root, time_t now)
{
    DIR *dir = open_folder(root, BUCKET_FILES_UPLOADS "/", true);
    struct stat st;

    if (dir == NULL) {
        return;
    }
    for (const struct dirent *entry = readdir(dir); entry != NULL; entry = readdir(dir)) {
        int fd = dirfd(dir);
        if (fd >= 0 && entry->d_name[0] != '.' && fstatat(fd, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            st.st_mtime < now - UPLOAD_ABANDONED_S) {
            (void)unlinkat(fd, entry->d_name, 0);
        }
    }
    closedir(dir);
}

/* Stores the call's body, or the file @source if that is not -1. The object appears whole or not at all. */
static void store(int root, struct env_bucket_call *call, int source)
{
    char upload[64];
    struct stat st;

    (void)snprintf(upload, sizeof upload, BUCKET_FILES_UPLOADS "/%016" PRIx64, call->nonce);
    int fd = make_folder(root, BUCKET_FILES_UPLOADS)
                 ? openat(root, upload, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE)
                 : -1;
    if (fd < 0) {
        fail_errno(call, "create a file", errno);
        return;
    }
    if (fstat(fd, &st) == 0) {
        remove_abandoned_uploads(root, st.st_mtime);
    }
    bool written = source >= 0 ? copy_body(fd, source) : write_body(fd, call->data, call->size);
    if (!written || fsync(fd) != 0) {
        fail_errno(call, "write the file", errno);
    } else if (!for_each_parent(root, call->name, make_folder) || renameat(root, upload, root, call->name) != 0) {
        fail_errno(call, "move the file into place", errno);
    } else if (fsync(root) != 0 || !for_each_parent(root, call->name, sync_folder)) {
        fail_errno(call, "sync the directory", errno);
    }
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* the page cache is for the log */
    close(fd);
    if (call->status != 0) {
        (void)unlinkat(root, upload, 0);
    }
}

static void remove_object(int root, struct env_bucket_call *call)
{
    const char *last_slash = strrchr(call->name, '/');
    int parent = open_parent(root, call->name, call->avoids_links);
    char folder[BUCKET_NAME_MAX];

    if (parent < 0 || unlinkat(parent, last_slash != NULL ? last_slash + 1 : call->name, 0) != 0) {
        fail_unless_absent(call, "remove the file");
    }
    if (parent >= 0) {
        close(parent);
    }
    if (call->status != 0) {
        return;
    }
    /* Only empty folders go; a PUT that loses the race is retried. */
    memcpy(folder, call->name, sizeof folder);
    for (char *slash = strrchr(folder, '/'); slash != NULL; slash = strrchr(folder, '/')) {
        *slash = '\0';
        if (unlinkat(root, folder, AT_REMOVEDIR) != 0) {
            return;
        }
    }
}

static void write_marker(int root, struct env_bucket_call *call)
{
    static const char text[] = "This directory is a Cairn bucket. Cairn writes here only while this file exists.\n";
    int fd = openat(root, BUCKET_FILES_MARKER, O_WRONLY | O_CREAT | O_CLOEXEC, FILE_MODE);

    if (fd < 0 || !write_body(fd, (const uint8_t *)text, sizeof text - 1) || fsync(fd) != 0 || fsync(root) != 0) {
        fail_errno(call, "write " BUCKET_FILES_MARKER, errno);
    }
    if (fd >= 0) {
        close(fd);
    }
}

/* ---- reading ---- */

static int open_object(int root, const char *name, struct env_bucket_call *call)
{
    int fd = openat(root, name, O_RDONLY | O_CLOEXEC);

    if (fd < 0 && (errno == ENOENT || errno == ENOTDIR)) {
        env_bucket_call_fail(call, ERR_NOT_FOUND, false, "the object does not exist");
    } else if (fd < 0) {
        fail_errno(call, "open the file", errno);
    }
    return fd;
}

static void read_range(int fd, struct env_bucket_call *call)
{
    for (size_t done = 0; done < call->size && call->status == 0;) {
        ssize_t n = pread(fd, call->data + done, call->size - done, (off_t)(call->offset + done));
        if (n > 0) {
            done += (size_t)n;
        } else if (n == 0) {
            env_bucket_call_fail(call, ERR_TORN, false, "the object is shorter than %" PRIu64 " bytes",
                                 call->offset + call->size);
        } else if (errno != EINTR) {
            fail_errno(call, "read the file", errno);
        }
    }
}

/* ---- listing ---- */

struct names {
    char **v;
    size_t n;
    size_t capacity;
};

static bool names_add(struct names *names, const char *name)
{
    if (names->n == names->capacity) {
        size_t capacity = 2 * names->capacity + 64;
        char **v = (char **)realloc((void *)names->v, capacity * sizeof *v);
        if (v == NULL) {
            return false;
        }
        names->v = v;
        names->capacity = capacity;
    }
    names->v[names->n] = strdup(name);
    return names->v[names->n++] != NULL;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool is_folder(DIR *dir, const struct dirent *entry)
{
    struct stat st;

    if (entry->d_type == DT_UNKNOWN || entry->d_type == DT_LNK) {
        int fd = dirfd(dir);
        return fd >= 0 && fstatat(fd, entry->d_name, &st, 0) == 0 && S_ISDIR(st.st_mode);
    }
    return entry->d_type == DT_DIR;
}

static void note_skipped(struct env_bucket_call *call, const char *link)
{
    size_t used = strlen(call->warning);

    (void)snprintf(call->warning + used, sizeof call->warning - used, "%s %s",
                   used == 0 ? "skipped symbolic links to directories:" : ",", link);
}

/* The folders that a listing is inside of. */
struct parent {
    struct stat st;
    const struct parent *next;
};

/* A link back to one of @parents would repeat the same objects without end. */
static bool skips_folder(int fd, const char *name, const struct parent *parents, const struct env_bucket_call *call)
{
    struct stat st;

    if (call->avoids_links) {
        return is_link(fd, name);
    }
    for (bool found = fstatat(fd, name, &st, 0) == 0; found && parents != NULL; parents = parents->next) {
        if (parents->st.st_dev == st.st_dev && parents->st.st_ino == st.st_ino) {
            return true;
        }
    }
    return false;
}

/* The names in @folder that the call's page may need. Those of folders end with a slash, so that they sort as the
 * objects in them do. Returns an errno value. */
static int read_names(DIR *dir, const char *folder, const struct parent *parents, struct env_bucket_call *call,
                      struct names *names)
{
    char name[BUCKET_NAME_MAX];

    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(dir);
        if (entry == NULL) {
            return errno;
        }
        if (entry->d_name[0] == '.' || strcmp(entry->d_name, "lost+found") == 0) {
            continue;
        }
        bool nested = is_folder(dir, entry);
        int length = snprintf(name, sizeof name, "%s%s%s", folder, entry->d_name, nested ? "/" : "");
        bool later = strcmp(name, call->other) > 0 || (nested && !call->folders && starts_with(call->other, name));
        if ((size_t)length >= sizeof name || !starts_with(name, call->name) || !later) {
            continue;
        }
        if (nested && entry->d_type != DT_DIR && skips_folder(dirfd(dir), entry->d_name, parents, call)) {
            note_skipped(call, name);
        } else if (!names_add(names, name)) {
            return ENOMEM;
        }
    }
}

static void add_to_page(int root, const char *name, struct env_bucket_call *call)
{
    struct stat st;

    if (call->n_objects == call->limit) {
        call->more = true;
    } else if (fstatat(root, name, &st, 0) == 0) {
        struct bucket_object *object = &call->objects[call->n_objects++];
        *object = (struct bucket_object){0};
        (void)snprintf(object->name, sizeof object->name, "%s", name);
        if (!S_ISDIR(st.st_mode)) {
            object->size = (uint64_t)st.st_size;
            object->modified_ms = (int64_t)st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / 1000000;
        }
    } else if (errno != ENOENT) {
        fail_errno(call, "examine a file", errno);
    }
}

/* BUCKET_NAME_MAX bounds the recursion. */
static void list_folder(int root, const char *folder, const struct parent *parents, struct env_bucket_call *call)
{
    struct names names = {0};
    struct parent self = {.next = parents};
    DIR *dir = open_folder(root, folder, call->avoids_links);

    if (dir == NULL) {
        fail_unless_absent(call, "open a directory");
        return;
    }
    int fd = dirfd(dir);
    int error = fd >= 0 && fstat(fd, &self.st) == 0 ? read_names(dir, folder, &self, call, &names) : errno;
    closedir(dir);
    if (error != 0) {
        fail_errno(call, "read a directory", error);
    } else if (names.n > 0) {
        qsort((void *)names.v, names.n, sizeof *names.v, compare_names);
    }
    for (size_t i = 0; i < names.n; i++) {
        if (call->status == 0 && !call->more) {
            if (!call->folders && names.v[i][strlen(names.v[i]) - 1] == '/') {
                list_folder(root, names.v[i], &self, call);
            } else {
                add_to_page(root, names.v[i], call);
            }
        }
        free(names.v[i]);
    }
    free((void *)names.v);
}

static void list(int root, struct env_bucket_call *call)
{
    char folder[BUCKET_NAME_MAX];
    const char *slash = strrchr(call->name, '/');

    (void)snprintf(folder, sizeof folder, "%.*s", slash != NULL ? (int)(slash + 1 - call->name) : 0, call->name);
    list_folder(root, folder, NULL, call);
}

/* ---- the directory ---- */

static bool is_empty(int root)
{
    DIR *dir = open_folder(root, "", false);
    bool empty = dir != NULL;

    if (dir != NULL) {
        for (const struct dirent *entry = readdir(dir); entry != NULL && empty; entry = readdir(dir)) {
            empty = entry->d_name[0] == '.';
        }
        closedir(dir);
    }
    return empty;
}

/* A copy of a bucket that was made without the marker can still be read. */
static bool check_marker(int root, struct env_bucket_call *call)
{
    bool reads = call->op == BUCKET_GET || call->op == BUCKET_LIST;
    struct stat st;

    if (fstatat(root, BUCKET_FILES_MARKER, &st, 0) == 0) {
        return true;
    }
    if (errno != ENOENT) {
        fail_errno(call, "examine " BUCKET_FILES_MARKER, errno);
    } else if (!reads || is_empty(root)) {
        env_bucket_call_fail(call, ERR_IO, false,
                             "the directory has no file " BUCKET_FILES_MARKER " (is it mounted?); if it was emptied, "
                             "set bucket.url again to the same value to start a new backup");
    }
    return call->status == 0;
}

static void run_in(int root, struct env_bucket_call *call)
{
    if (call->op == BUCKET_PUT) {
        store(root, call, -1);
    } else if (call->op == BUCKET_LIST) {
        list(root, call);
    } else if (call->op == BUCKET_DELETE) {
        remove_object(root, call);
    } else {
        int fd = open_object(root, call->op == BUCKET_COPY ? call->other : call->name, call);
        if (fd < 0) {
            return;
        }
        if (call->op == BUCKET_COPY) {
            store(root, call, fd);
        } else {
            read_range(fd, call);
        }
        close(fd);
    }
}

void env_bucket_files_run(const char *root, struct env_bucket_call *call)
{
    if (call->op == BUCKET_PREPARE && !make_folder(AT_FDCWD, root)) {
        fail_errno(call, "create the directory", errno);
        call->retry = false;
        return;
    }
    int fd = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        bool missing = errno == ENOENT || errno == ENOTDIR;
        fail_errno(call, "open the directory", errno);
        call->retry = call->retry && !missing;
        return;
    }
    if (call->op == BUCKET_PREPARE) {
        write_marker(fd, call);
    } else if (check_marker(fd, call)) {
        run_in(fd, call);
    }
    close(fd);
}
