#include "node/daemon/fsck.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "node/cluster/log_dirs.h"
#include "proto/base/text.h"
#include "raft/env/env_uv.h"
#include "raft/env/env_uv_fs.h"
#include "raft/wal/wal.h"
#include "raft/wal/wal_fresh.h"
#include "raft/wal/wal_stats.h"

#define PATH_BYTES (LOG_DIRS_PATH_SIZE + 16)
#define LOG_DIRS_FLAG "--log.dirs"
#define REPLACE "The node cannot start. Other nodes refuse an older backup of it. See: cairn node replace --help"

/* Also the exit status. */
enum verdict { WHOLE = 0, DAMAGED = 1, NOT_CHECKED = 2, UNUSABLE = 3 };

static const char help[] =
    "usage: cairnd fsck DIR [--json] [--log.dirs=DIR,...]\n\n"
    "Reads the data directory of a stopped node, checks every checksum, and reports how the node would handle\n"
    "any damage at startup. It changes nothing. With --json it also lists every replica.\n\n"
    "For a node with log.dirs, DIR is its data.dir, which has the file \"identity\". The logs are looked for in the\n"
    "directories given with --log.dirs, and then where the node last found them.\n\n"
    "Exit status: 0 no damage; 1 damage with which the node starts; 2 nothing was checked; 3 the node cannot start.\n\n"
    "Example:\n"
    "  cairnd fsck /var/lib/cairn\n";

struct fsck {
    struct identity id;
    const char *log_dirs; /* the value of --log.dirs; NULL: not given */
    enum verdict verdict;
    json_t *shards;
    json_t *findings;
    json_t *unfinished; /* names of files */
    const char *shard_dir;
    json_t *replicas; /* of that shard */
    struct {
        uint64_t file_system;
        struct wal_start_needs needs;
    } logs[SHARDS_MAX];
};

static json_t *add_finding(struct fsck *f, enum verdict verdict, const char *file, json_t *text, const char *effect)
{
    json_t *finding = json_pack("{s:s, s:o?, s:s}", "file", file, "text", text, "effect", effect);

    json_array_append_new(f->findings, finding);
    f->verdict = verdict > f->verdict ? verdict : f->verdict;
    return finding;
}

static const char *relative(const struct fsck *f, const char *path)
{
    size_t n = strlen(f->id.dir);

    return strncmp(path, f->id.dir, n) == 0 && path[n] == '/' ? path + n + 1 : path;
}

/* ---- the checks -------------------------------------------------------------------------------------------------- */

/* False: nobody knows whose directory this is. */
static bool check_small_files(struct fsck *f)
{
    int copy = identity_read(&f->id, IDENTITY_COPY);
    int first = identity_read(&f->id, IDENTITY_FILE);
    int starts = identity_check_starts(&f->id);
    bool known = first == 0 || identity_read(&f->id, IDENTITY_COPY) == 0;
    const char *effect = known ? "The node restores it from the other copy at startup." : REPLACE;

    if (first != 0) {
        add_finding(f, known ? DAMAGED : UNUSABLE, IDENTITY_FILE, json_string(err_text(first)), effect);
    }
    if (copy != 0 && copy != ERR_NOT_FOUND) { /* older programs write none */
        add_finding(f, DAMAGED, IDENTITY_COPY, json_string(err_text(copy)), effect);
    }
    if (starts != 0 && starts != ERR_NOT_FOUND) {
        add_finding(f, DAMAGED, "starts", json_string(err_text(starts)), "The node writes it again.");
    }
    return known;
}

static void on_damage(void *data, const struct wal_damage *d)
{
    struct fsck *f = data;

    if (d->unfinished) {
        json_array_append_new(f->unfinished, json_string(relative(f, d->path)));
        return;
    }
    json_t *groups = json_array();
    const char *effect =
        d->derived
            ? "Nothing is lost: the log says the same. A start may take longer."
            : "The node writes the file's data again, and gets from other replicas what it cannot read. If none has a "
              "good copy, readers wait at the damage. If the damage then lies after the replica's newest snapshot, the "
              "replica stops, and \"cairn partition recover\" discards everything from there on. Damage in a snapshot "
              "costs the whole replica.";
    json_t *finding = add_finding(f, DAMAGED, relative(f, d->path), json_sprintf("%s is damaged", d->what), effect);

    for (uint32_t i = 0; i < d->n_groups; i++) {
        json_array_append_new(groups, json_integer((json_int_t)group_of_log(d->groups[i])));
    }
    json_object_set_new(finding, "position", json_integer((json_int_t)d->position));
    json_object_set_new(finding, "groups", groups);
}

static void on_group(void *data, struct wal_group *g)
{
    struct fsck *f = data;
    struct wal_group_info i;
    const char *kind;
    uint64_t group;

    wal_group_info(g, &i);
    group = group_of_log(i.group);
    kind = group == METADATA_GROUP ? "metadata" : metadata_is_coordinator(group) ? "coordinator" : "partition";
    if (i.damaged && !i.tombstone && group_log_is_sealed(i.group)) {
        add_finding(f, DAMAGED, f->shard_dir,
                    json_sprintf("a part of the index of once.by of group %llu is damaged", (unsigned long long)group),
                    "The replica keeps running, and copies this part from another one.");
    } else if (i.damaged && !i.tombstone) {
        add_finding(f, DAMAGED, f->shard_dir,
                    json_sprintf("%s of group %llu (%s) is damaged", group == i.group ? "the replica" : "a snapshot",
                                 (unsigned long long)group, kind),
                    "It is replaced from its peers. If they are not a majority, see: cairn partition recover --help");
    }
    if (group == i.group && !i.tombstone) {
        json_array_append_new(f->replicas,
                              json_pack("{s:I, s:s, s:I, s:I, s:I, s:I, s:b}", "group", (json_int_t)group, "kind", kind,
                                        "replica", (json_int_t)i.replica, "term", (json_int_t)i.term, "first_index",
                                        (json_int_t)i.first_index, "last_index", (json_int_t)i.last_index, "damaged",
                                        i.damaged));
    }
}

static void check_uuid(struct fsck *f, uint32_t shard, const struct uuid *found)
{
    if (wal_lost_track(&f->id.wal_uuids[shard], found)) {
        add_finding(f, DAMAGED, f->shard_dir, json_string("damage or a missing file may have hit any replica"),
                    "All replicas of this shard are replaced from their peers.");
    } else if (!uuid_equal(&f->id.wal_uuids[shard], found)) {
        add_finding(f, UNUSABLE, f->shard_dir, json_string("this is not the log that the node had"), REPLACE);
    }
}

/* Look for the log of @shard in the directories of --log.dirs. If it is in none, the recorded directory stays. */
static void find_log(struct fsck *f, uint32_t shard)
{
    char *list = f->id.has_log_dirs && f->log_dirs != NULL ? strdup(f->log_dirs) : NULL;
    char *rest = list;
    char name[LOG_DIRS_NAME_SIZE];
    char path[PATH_BYTES];

    while (rest != NULL) {
        const char *dir = text_trim(strsep(&rest, ","));
        snprintf(path, sizeof path, "%s/%s", dir, log_dirs_name(&f->id, shard, name));
        if (dir[0] != '\0' && access(path, F_OK) == 0) {
            snprintf(f->id.log_dirs[shard], sizeof f->id.log_dirs[shard], "%s", dir);
            break;
        }
    }
    free(list);
}

/* The same for a log that the identity does not record. It may also be next to a recorded one. */
static bool find_unrecorded(struct fsck *f, uint32_t shard)
{
    char path[PATH_BYTES];

    find_log(f, shard);
    bool found = access(log_dirs_path(&f->id, shard, path), F_OK) == 0;
    for (uint32_t i = 0; i < f->id.n_wals && !found; i++) {
        memcpy(f->id.log_dirs[shard], f->id.log_dirs[i], sizeof f->id.log_dirs[i]);
        found = access(log_dirs_path(&f->id, shard, path), F_OK) == 0;
    }
    return found;
}

static int refuse(const char *dir, const char *why)
{
    fprintf(stderr, "cairnd fsck: %s: %s\n", dir, why);
    return NOT_CHECKED;
}

/* A copy of a data directory names the logs of the original, which may be running. The lock is held until the end. */
static int lock_log(struct fsck *f, uint32_t shard)
{
    char dir[PATH_BYTES];
    char path[PATH_BYTES + 8];
    int fd;

    find_log(f, shard);
    snprintf(path, sizeof path, "%s/lock", log_dirs_path(&f->id, shard, dir));
    fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0 ? refuse(dir, "its node is running; stop it first") : 0;
}

static int open_log(const struct fsck *f, uint32_t shard, const char *dir, struct wal **wal,
                    struct wal_recovery *recovery, char *errmsg)
{
    struct wal_params params = {.env = f->id.env,
                                .dir = dir,
                                .shard = shard,
                                .file_size_bytes = 64u << 20,
                                .size_max_bytes = UINT64_C(1) << 44,
                                .keeps_rotten = true,
                                .read_only = true};

    return wal_open(&params, wal, recovery, errmsg);
}

/* A start writes a new file for each log, so the needs of the logs on one file system add up. */
static void check_space(struct fsck *f, uint32_t shard, const char *dir, struct wal_start_needs needs)
{
    uint64_t bytes = 0;
    uint64_t inodes = 0;
    struct statvfs disk;

    if (statvfs(dir, &disk) != 0) {
        add_finding(f, UNUSABLE, f->shard_dir, json_string(strerror(errno)), "The node cannot start. Check the disk.");
        return;
    }
    if ((disk.f_flag & ST_RDONLY) != 0) { /* a snapshot or a copy, on which no node will start */
        return;
    }
    f->logs[shard].file_system = env_uv_fs_id(dir);
    f->logs[shard].needs = needs;
    for (uint32_t i = 0; i <= shard; i++) {
        if (f->logs[i].file_system == f->logs[shard].file_system) {
            bytes += f->logs[i].needs.bytes;
            inodes += f->logs[i].needs.inode;
        }
    }
    bool lacks_bytes = needs.bytes > 0 && (uint64_t)disk.f_bavail * disk.f_frsize < bytes;
    if (lacks_bytes || (needs.inode && disk.f_files > 0 && disk.f_favail < inodes)) {
        add_finding(f, UNUSABLE, f->shard_dir,
                    lacks_bytes ? json_sprintf("a start needs at least %llu KiB of free space", (unsigned long long)bytes >> 10)
                                : json_string("a start needs a free inode"),
                    "This is no damage, but the node cannot start. Free some space and inodes on the file system, or "
                    "enlarge it. Delete none of the node's files.");
    }
}

static void check_shard(struct fsck *f, uint32_t shard)
{
    char dir[PATH_BYTES];
    char errmsg[ERRMSG_SIZE];
    struct wal_recovery recovery;
    struct wal_stats stats;
    struct wal *wal;
    uint64_t bytes = 0;

    f->shard_dir = relative(f, log_dirs_path(&f->id, shard, dir));
    if (f->id.has_log_dirs && access(dir, F_OK) != 0 && errno == ENOENT) {
        add_finding(f, UNUSABLE, f->shard_dir, json_string("the log is missing"),
                    "The node cannot start. Mount its disk; if it is mounted elsewhere, name the directory with "
                    "--log.dirs. If the disk is lost, see: cairn node replace --help");
        return;
    }
    if (open_log(f, shard, dir, &wal, &recovery, errmsg) != 0) {
        add_finding(f, UNUSABLE, f->shard_dir, json_string(errmsg), REPLACE);
        return;
    }
    if (wal_fsck(wal, on_damage, f, &bytes) != 0) {
        add_finding(f, UNUSABLE, f->shard_dir, json_string("the directory cannot be listed"), REPLACE);
    }
    check_uuid(f, shard, &recovery.wal_uuid);
    check_space(f, shard, dir, wal_start_needs(wal));
    f->replicas = json_array();
    wal_group_each(wal, on_group, f);
    wal_stats(wal, &stats);
    json_array_append_new(f->shards, json_pack("{s:i, s:I, s:I, s:I, s:I, s:I, s:o}", "shard", (int)shard, "files",
                                               (json_int_t)recovery.files, "entries", (json_int_t)recovery.entries,
                                               "live_bytes", (json_int_t)stats.bytes_live, "read_bytes",
                                               (json_int_t)bytes, "torn_bytes", (json_int_t)recovery.torn_bytes,
                                               "replicas", f->replicas));
    wal_abandon(wal);
}

static void note_group(void *data, struct wal_group *g)
{
    *(bool *)data = true;
}

/* A log that the identity does not record is empty, if a start has not finished adding it. */
static void check_unrecorded(struct fsck *f, uint32_t shard)
{
    char dir[PATH_BYTES];
    char errmsg[ERRMSG_SIZE];
    struct wal_recovery recovery;
    struct wal *wal;
    bool has_groups = false;

    if (open_log(f, shard, log_dirs_path(&f->id, shard, dir), &wal, &recovery, errmsg) != 0) {
        return;
    }
    wal_group_each(wal, note_group, &has_groups);
    wal_abandon(wal);
    if (has_groups) {
        add_finding(f, UNUSABLE, relative(f, dir), json_string("this log has replicas, but the identity is older"),
                    REPLACE);
    }
}

/* ---- the report -------------------------------------------------------------------------------------------------- */

static long long number(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static const char *text(const json_t *object, const char *key)
{
    const char *value = json_string_value(json_object_get(object, key));
    return value != NULL ? value : "?";
}

static void print_text(const struct fsck *f, const json_t *report)
{
    json_t *item, *group;
    size_t i, k;

    printf("Node %lld of cluster %s, disk %s, %lld starts\n", number(report, "node"), text(report, "cluster"),
           text(report, "disk"), number(report, "starts"));
    json_array_foreach (f->shards, i, item) {
        printf("shard-%lld: %lld files, %zu replicas, %lld entries, %.1f MB of live data\n", number(item, "shard"),
               number(item, "files"), json_array_size(json_object_get(item, "replicas")), number(item, "entries"),
               (double)number(item, "live_bytes") / 1e6);
        if (number(item, "torn_bytes") > 0) {
            printf("  The last write is incomplete, as after a crash. It was never acknowledged.\n");
        }
    }
    json_array_foreach (f->unfinished, i, item) {
        printf("\n%s: this table of contents is empty or has zeros, as older releases leave it after a power cut or on "
               "a full disk\n  Nothing is lost: the log says the same.\n",
               json_string_value(item));
    }
    json_array_foreach (f->findings, i, item) {
        printf("\n%s: %s", text(item, "file"), text(item, "text"));
        if (number(item, "position") > 0) {
            printf(", in the write at byte %lld", number(item, "position"));
        }
        json_array_foreach (json_object_get(item, "groups"), k, group) {
            printf("%s %lld", k == 0 ? " for group" : ",", (long long)json_integer_value(group));
        }
        printf("\n  %s\n", text(item, "effect"));
    }
    printf("\n%s\n", f->verdict == WHOLE     ? "No damage."
                     : f->verdict == DAMAGED ? "Damaged. The node can start, with the effects above. Check the disk."
                                             : "The node cannot start with this directory.");
}

static int check(struct fsck *f, bool as_json)
{
    static const char *const verdicts[] = {[WHOLE] = "whole", [DAMAGED] = "damaged", [UNUSABLE] = "unusable"};
    char cluster[UUID_TEXT_SIZE];
    char disk[UUID_TEXT_SIZE];
    json_t *report;

    f->shards = json_array();
    f->findings = json_array();
    f->unfinished = json_array();
    if (check_small_files(f)) {
        for (uint32_t shard = 0; shard < f->id.n_wals; shard++) {
            if (lock_log(f, shard) != 0) {
                json_decref(f->shards);
                json_decref(f->findings);
                json_decref(f->unfinished);
                return NOT_CHECKED;
            }
            check_shard(f, shard);
        }
        for (uint32_t shard = f->id.n_wals; f->id.n_wals > 0 && shard < SHARDS_MAX; shard++) {
            if (find_unrecorded(f, shard)) {
                check_unrecorded(f, shard);
            }
        }
    }
    report = json_pack("{s:s, s:I, s:s, s:s, s:I, s:o, s:o, s:o}", "verdict", verdicts[f->verdict], "node",
                       (json_int_t)f->id.node, "cluster", uuid_format(&f->id.cluster_id, cluster), "disk",
                       uuid_format(&f->id.disk_id, disk), "starts", (json_int_t)f->id.boot, "shards", f->shards,
                       "findings", f->findings, "unfinished", f->unfinished);
    if (as_json) {
        json_dumpf(report, stdout, JSON_INDENT(2));
        printf("\n");
    } else if (report != NULL) {
        print_text(f, report);
    }
    json_decref(report);
    return fflush(stdout) == 0 && report != NULL ? (int)f->verdict : NOT_CHECKED;
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

/* The lock is held until the process ends, so that no node starts meanwhile. A copy of a directory may have none. */
static int lock_dir(const char *dir)
{
    char path[PATH_BYTES];
    char identity[PATH_BYTES];
    int fd;

    snprintf(path, sizeof path, "%s/lock", dir);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno != ENOENT) {
        return refuse(dir, strerror(errno));
    }
    snprintf(path, sizeof path, "%s/shard-0", dir);
    snprintf(identity, sizeof identity, "%s/" IDENTITY_FILE, dir);
    if (fd < 0 && access(path, F_OK) != 0 && access(identity, F_OK) != 0) {
        return refuse(dir, "this is not the data directory of a node; with log.dirs, name the one with the file identity");
    }
    return fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0 ? refuse(dir, "its node is running; stop it first") : 0;
}

int fsck_main(int argc, char **argv)
{
    static struct fsck f;
    struct logger silent = {0};
    struct env_uv_params env = {.logger = &silent, .pool_threads = 1};
    const char *dir = NULL;
    bool as_json = false;
    int status;

    for (int i = 0; i < argc; i++) {
        if (strcmp(argv[i], "--help") == 0) {
            return fputs(help, stdout) < 0 ? NOT_CHECKED : 0;
        } else if (strcmp(argv[i], "--json") == 0) {
            as_json = true;
        } else if (strncmp(argv[i], LOG_DIRS_FLAG "=", sizeof LOG_DIRS_FLAG) == 0) {
            f.log_dirs = argv[i] + sizeof LOG_DIRS_FLAG;
        } else if (strcmp(argv[i], LOG_DIRS_FLAG) == 0 && i + 1 < argc) {
            f.log_dirs = argv[++i];
        } else if (argv[i][0] == '-' || dir != NULL) {
            return refuse(argv[i], "not allowed here (see cairnd fsck --help)");
        } else {
            dir = argv[i];
        }
    }
    if (dir == NULL || snprintf(f.id.dir, sizeof f.id.dir, "%s", dir) >= ENV_PATH_MAX - 64) {
        return refuse("DIR", "missing or too long (see cairnd fsck --help)");
    }
    if (lock_dir(dir) != 0) {
        return NOT_CHECKED;
    }
    if (env_uv_new(&env, &f.id.env) != 0) {
        return refuse(dir, "the event loop cannot be created");
    }
    status = check(&f, as_json);
    env_uv_free(f.id.env);
    return status;
}
