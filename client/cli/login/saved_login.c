#include "client/cli/login/saved_login.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/profiles/profiles.h"
#include "proto/auth/jwks.h"
#include "proto/base/sha256.h"

#define FOLDER "logins/"
#define NAME_BYTES 16 /* of the hash of the addresses */
#define LOCK_POLL_MS 20

/* ---- finding ---- */

json_t *saved_login_addresses(const char *bootstrap)
{
    json_t *addresses = json_array();

    for (const char *at = bootstrap + strspn(bootstrap, ", "); *at != '\0'; at += strspn(at, ", ")) {
        size_t length = strcspn(at, ", ");

        json_array_append_new(addresses, json_stringn_nocheck(at, length));
        at += length;
    }
    return addresses;
}

bool saved_login_path(const char *bootstrap, char path[PATH_MAX])
{
    uint8_t digest[SHA256_SIZE];
    char name[2 * NAME_BYTES + 1];

    sha256_of(bootstrap, strlen(bootstrap), digest);
    for (size_t i = 0; i < NAME_BYTES; i++) {
        (void)snprintf(name + 2 * i, sizeof name - 2 * i, "%02x", digest[i]);
    }
    profiles_path(FOLDER, name, path);
    return profiles_variable("HOME") != NULL;
}

/* Whether the @member of the login has all of @wanted. */
static bool has_all(const char *path, const char *member, const json_t *wanted)
{
    json_t *login = json_load_file(path, 0, NULL);
    bool is_match = json_array_size(wanted) > 0;

    for (size_t i = 0; i < json_array_size(wanted) && is_match; i++) {
        is_match = jwks_lists(login, member, json_string_value(json_array_get(wanted, i)));
    }
    json_decref(login);
    return is_match;
}

static int is_login(const struct dirent *entry)
{
    return strchr(entry->d_name, '.') == NULL;
}

/* Releases @wanted. */
static bool find(const char *member, json_t *wanted, char path[PATH_MAX])
{
    struct dirent **names = NULL;
    int count = scandir(profiles_path(FOLDER, "", path), &names, is_login, alphasort);
    bool found = false;

    for (int i = 0; i < count; i++) {
        found = found || has_all(profiles_path(FOLDER, names[i]->d_name, path), member, wanted);
        free(names[i]);
    }
    free((void *)names);
    json_decref(wanted);
    return found;
}

/* One unknown address would be enough to give the token to a stranger. */
bool saved_login_find(const char *bootstrap, char path[PATH_MAX])
{
    return saved_login_path(bootstrap, path) &&
           (access(path, F_OK) == 0 || find("addresses", saved_login_addresses(bootstrap), path));
}

bool saved_login_find_cluster(const char *cluster_id, char path[PATH_MAX])
{
    return find("cluster_id", json_pack("[s]", cluster_id), path);
}

json_t *saved_login_list(void)
{
    struct dirent **names = NULL;
    char path[PATH_MAX];
    int count = scandir(profiles_path(FOLDER, "", path), &names, is_login, alphasort);
    json_t *list = json_array();

    for (int i = 0; i < count; i++) {
        json_t *login = json_load_file(profiles_path(FOLDER, names[i]->d_name, path), 0, NULL);
        json_t *address = json_array_get(json_object_get(login, "addresses"), 0);

        if (json_is_string(address)) {
            json_array_append(list, address);
        }
        json_decref(login);
        free(names[i]);
    }
    free((void *)names);
    return list;
}

/* ---- the file ---- */

static int file_failed(const char *path, char *errmsg)
{
    (void)snprintf(errmsg, ERRMSG_SIZE, "%.180s: %s", path, strerror(errno));
    return ERR_IO;
}

static const char *beside(const char *path, const char *suffix, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s%s", path, suffix);
    return out;
}

int saved_login_read(const char *path, json_t **out, char *errmsg)
{
    FILE *file = fopen(path, "re");
    struct stat status;

    *out = NULL;
    if (file == NULL) {
        bool is_missing = errno == ENOENT;
        int rv = file_failed(path, errmsg);
        return is_missing ? ERR_NOT_FOUND : rv;
    }
    bool is_private = fstat(fileno(file), &status) == 0 && (status.st_mode & (S_IRWXG | S_IRWXO)) == 0;
    json_t *login = is_private ? json_loadf(file, 0, NULL) : NULL;

    (void)fclose(file);
    if (jwks_says(login, "access_token", "") || jwks_says(login, "cluster_id", "")) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "%s %.150s: run \"cairn login\" or \"cairn logout\"",
                       is_private ? "there is no valid login in" : "other users have access to", path);
        json_decref(login);
        return ERR_MALFORMED;
    }
    *out = login;
    return 0;
}

int saved_login_lock(const char *path, uint32_t wait_ms, int *fd, char *errmsg)
{
    char lock[PATH_MAX];

    beside(path, ".lock", lock);
    profiles_make_folders(lock);
    *fd = open(lock, O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (*fd < 0) {
        return file_failed(lock, errmsg);
    }
    for (unsigned waited_ms = 0; flock(*fd, LOCK_EX | LOCK_NB) != 0; waited_ms += LOCK_POLL_MS) {
        int rv = errno != EWOULDBLOCK ? file_failed(lock, errmsg) : 0;

        if (rv == 0 && waited_ms >= wait_ms) {
            (void)snprintf(errmsg, ERRMSG_SIZE,
                           "another cairn command holds %.120s; is it suspended? It may be waiting for the provider, "
                           "for up to a minute",
                           lock);
            rv = ERR_BUSY;
        }
        if (rv != 0) {
            (void)close(*fd);
            return rv;
        }
        (void)usleep(LOCK_POLL_MS * 1000);
    }
    return 0;
}

int saved_login_write(const char *path, const json_t *login, char *errmsg)
{
    char next[PATH_MAX];

    (void)unlink(beside(path, ".new", next));
    int fd = open(next, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (fd < 0) {
        return file_failed(next, errmsg);
    }
    errno = ENOSPC; /* if a write is short */
    bool is_written = json_dumpfd(login, fd, JSON_INDENT(2)) == 0 && fsync(fd) == 0 && rename(next, path) == 0;
    int rv = is_written ? 0 : file_failed(path, errmsg);

    (void)close(fd);
    (void)unlink(next);
    return rv;
}

int saved_login_remove(const char *path, char *errmsg)
{
    char next[PATH_MAX];

    (void)unlink(beside(path, ".new", next)); /* a command that was killed may have left it */
    return unlink(path) == 0 || errno == ENOENT ? 0 : file_failed(path, errmsg);
}
