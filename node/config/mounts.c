#include "node/config/mounts.h"

#include <dirent.h>
#include <glob.h>
#include <libgen.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Like realpath(), but the end of @path need not exist. */
static void resolve(const char *path, char out[PATH_MAX])
{
    char copy[PATH_MAX];

    if (realpath(path, out) != NULL) {
        return;
    }
    (void)snprintf(copy, sizeof copy, "%s", path);
    const char *parent = dirname(copy);
    out[0] = '\0';
    if (strcmp(parent, path) != 0) {
        resolve(parent, out);
    }
    size_t length = strcmp(out, "/") == 0 ? 0 : strlen(out);
    (void)snprintf(copy, sizeof copy, "%s", path);
    (void)snprintf(out + length, PATH_MAX - length, "/%s", basename(copy));
}

static bool is_in_mount_table(const char *point)
{
    FILE *table = setmntent("/proc/self/mounts", "re");
    bool found = false;

    if (table == NULL) {
        return true; /* is_plain_directory() must decide alone */
    }
    for (const struct mntent *entry = getmntent(table); entry != NULL && !found; entry = getmntent(table)) {
        found = strcmp(entry->mnt_dir, point) == 0;
    }
    (void)endmntent(table);
    return found;
}

/* The sandbox of systemd binds each writable directory onto itself, so the mount table has it even without its disk.
 * But readdir() reports the inode that lies under a mount, and stat() the one on top. */
static bool is_plain_directory(const char *point)
{
    char copy[PATH_MAX];
    struct stat own;
    struct stat above;
    bool is_plain = false;

    (void)snprintf(copy, sizeof copy, "%s", point);
    const char *parent = dirname(copy);
    if (stat(point, &own) != 0 || stat(parent, &above) != 0 || own.st_dev != above.st_dev) {
        return false;
    }
    DIR *entries = opendir(parent);
    if (entries == NULL) {
        return false;
    }
    for (const struct dirent *entry = readdir(entries); entry != NULL; entry = readdir(entries)) {
        if (strcmp(entry->d_name, strrchr(point, '/') + 1) == 0) {
            is_plain = entry->d_ino == own.st_ino;
        }
    }
    (void)closedir(entries);
    return is_plain;
}

/* Whether @dir, which is resolved, needs the mount at @expected, and that is missing. @point gets its resolved path. */
static bool is_missing(const char *expected, const char *dir, char point[PATH_MAX])
{
    if (expected[0] != '/') { /* swap space */
        return false;
    }
    resolve(expected, point);
    size_t length = strlen(point);
    if (length == 1 || strncmp(dir, point, length) != 0 || (dir[length] != '\0' && dir[length] != '/')) {
        return false;
    }
    return !is_in_mount_table(point) || is_plain_directory(point);
}

static bool find_in_fstab(const char *etc, const char *dir, char point[PATH_MAX])
{
    char text[2 * PATH_MAX];
    struct mntent entry;
    bool found = false;

    (void)snprintf(text, sizeof text, "%s/fstab", etc);
    FILE *fstab = setmntent(text, "re");
    if (fstab == NULL) {
        return false;
    }
    while (!found && getmntent_r(fstab, &entry, text, sizeof text) != NULL) {
        found = is_missing(entry.mnt_dir, dir, point);
    }
    (void)endmntent(fstab);
    return found;
}

static bool find_in_unit(const char *path, const char *dir, char point[PATH_MAX])
{
    FILE *unit = fopen(path, "re");
    char line[PATH_MAX];
    char where[PATH_MAX];
    bool found = false;

    if (unit == NULL) {
        return false;
    }
    while (!found && fgets(line, sizeof line, unit) != NULL) {
        found = sscanf(line, " Where = %[^\r\n]", where) == 1 && is_missing(where, dir, point);
    }
    (void)fclose(unit);
    return found;
}

bool mounts_find_missing(const char *etc, const char *dir, char point[PATH_MAX])
{
    char resolved[PATH_MAX];
    char pattern[PATH_MAX];
    glob_t units = {};

    resolve(dir, resolved);
    bool found = find_in_fstab(etc, resolved, point);

    (void)snprintf(pattern, sizeof pattern, "%s/systemd/system/*.mount", etc);
    (void)glob(pattern, 0, NULL, &units);
    for (size_t i = 0; i < units.gl_pathc && !found; i++) {
        found = find_in_unit(units.gl_pathv[i], resolved, point);
    }
    globfree(&units);
    return found;
}

/* A note has the form of a mount unit. */
void mounts_write_note(const char *note, const char *dir)
{
    char resolved[PATH_MAX];
    char *point = resolved;

    resolve(dir, resolved);
    while (strlen(point) > 1 && (!is_in_mount_table(point) || is_plain_directory(point))) {
        point = dirname(point);
    }
    if (strlen(point) <= 1) {
        (void)unlink(note);
        return;
    }
    FILE *file = fopen(note, "we");
    if (file != NULL) {
        (void)fprintf(file, "Where=%s\n", point);
        (void)fclose(file);
    }
}

bool mounts_find_noted(const char *note, const char *dir, char point[PATH_MAX])
{
    char resolved[PATH_MAX];

    resolve(dir, resolved);
    return find_in_unit(note, resolved, point);
}
