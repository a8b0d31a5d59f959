#include "node/cluster/log_dirs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"

#define PREFIX "shard-"
#define NOWHERE UINT32_MAX

/* What one configured directory holds. */
struct listing {
    const struct identity *id;
    const char *path;
    int error;
    uint32_t shards;                  /* one bit for each log of this node */
    char foreign[LOG_DIRS_NAME_SIZE]; /* a log of another node; empty: none */
};

struct search {
    struct identity *id;
    struct listing dirs[SHARDS_MAX];
    uint32_t n;
    char *errmsg;
    size_t size;
};

const char *log_dirs_name(const struct identity *id, uint32_t shard, char out[LOG_DIRS_NAME_SIZE])
{
    char uuid[UUID_TEXT_SIZE];

    if (id->has_log_dirs && shard >= id->plain_logs) {
        snprintf(out, LOG_DIRS_NAME_SIZE, PREFIX "%u.%s", shard % SHARDS_MAX, uuid_format(&id->disk_id, uuid));
    } else {
        snprintf(out, LOG_DIRS_NAME_SIZE, PREFIX "%u", shard);
    }
    return out;
}

const char *log_dirs_path(const struct identity *id, uint32_t shard, char out[LOG_DIRS_PATH_SIZE])
{
    char name[LOG_DIRS_NAME_SIZE];

    snprintf(out, LOG_DIRS_PATH_SIZE, "%s/%s", identity_log_dir(id, shard), log_dirs_name(id, shard, name));
    return out;
}

_Static_assert(SHARDS_MAX <= ENV_DISKS_MAX, "each log may be on a disk of its own");

uint32_t log_dirs_disk(const struct identity *id, uint32_t shard)
{
    uint32_t first = 0;

    if (!id->has_log_dirs) {
        return 0;
    }
    while (strcmp(identity_log_dir(id, first), identity_log_dir(id, shard)) != 0) {
        first++;
    }
    return first + 1;
}

/* Whether @name is that of a log, of whichever node. */
static bool is_log(const char *name)
{
    if (strncmp(name, PREFIX, strlen(PREFIX)) != 0) {
        return false;
    }
    const char *number = name + strlen(PREFIX);
    size_t digits = strspn(number, "0123456789");
    const char *rest = number + digits;
    return digits > 0 && (*rest == '\0' || (*rest == '.' && strlen(rest + 1) == UUID_TEXT_SIZE - 1));
}

/* ---- finding the logs ---------------------------------------------------------------------------------------- */

static void note_name(void *data, const char *name)
{
    struct listing *dir = data;
    char own[LOG_DIRS_NAME_SIZE];

    if (!is_log(name)) {
        return; /* lost+found, or the files of data.dir */
    }
    for (uint32_t shard = 0; shard < SHARDS_MAX; shard++) {
        if (strcmp(name, log_dirs_name(dir->id, shard, own)) == 0) {
            dir->shards |= 1U << shard;
            return;
        }
    }
    snprintf(dir->foreign, sizeof dir->foreign, "%s", name);
}

/* A name without a uuid does not say whose log it is, but an identity file next to it does. */
static bool is_data_dir_of_another_node(const struct listing *dir)
{
    struct identity *other = calloc(1, sizeof *other);

    if (other == NULL) {
        return false; /* the uuid in the log is still compared */
    }
    other->env = dir->id->env;
    snprintf(other->dir, sizeof other->dir, "%s", dir->path);
    bool is_foreign = identity_read(other, IDENTITY_FILE) == 0 && !uuid_equal(&other->disk_id, &dir->id->disk_id);
    free(other);
    return is_foreign;
}

/* Lists log.dirs, or else the data directory. */
static void list_dirs(struct search *s, const struct identity_params *params)
{
    const struct identity *id = s->id;
    uint32_t plain = (1U << id->plain_logs) - 1;

    s->n = MAX(params->n_log_dirs, 1);
    for (uint32_t i = 0; i < s->n; i++) {
        struct listing *dir = &s->dirs[i];

        *dir = (struct listing){.id = id, .path = params->n_log_dirs > 0 ? params->log_dirs[i].path : id->dir};
        dir->error = env_dir_list(id->env, dir->path, note_name, dir);
        if ((dir->shards & plain) != 0 && is_data_dir_of_another_node(dir)) {
            log_dirs_name(id, (uint32_t)__builtin_ctz(dir->shards), dir->foreign);
            dir->shards &= ~plain;
        }
    }
}

/* The first directory from @begin on that holds the log of @shard. */
static uint32_t holder(const struct search *s, uint32_t shard, uint32_t begin)
{
    for (uint32_t i = begin; i < s->n; i++) {
        if ((s->dirs[i].shards >> shard & 1) != 0) {
            return i;
        }
    }
    return NOWHERE;
}

/* The first directory that holds the fewest logs of this node. */
static struct listing *emptiest(struct search *s)
{
    struct listing *best = &s->dirs[0];

    for (uint32_t i = 1; i < s->n; i++) {
        if (__builtin_popcount(s->dirs[i].shards) < __builtin_popcount(best->shards)) {
            best = &s->dirs[i];
        }
    }
    return best;
}

static int check_listing(const struct search *s, const struct listing *dir)
{
    const struct identity *id = s->id;

    if (dir->error == ERR_NOT_FOUND) {
        snprintf(s->errmsg, s->size,
                 "log.dirs: %s does not exist; mount its disk. Create the directory only for a new node or a new disk",
                 dir->path);
    } else if (dir->error != 0) {
        snprintf(s->errmsg, s->size,
                 "log.dirs: %s cannot be listed: %s; check that it is a directory, its owner and mode, and the disk",
                 dir->path, err_text(dir->error));
    } else if (dir->foreign[0] == '\0' || dir->shards != 0) {
        return 0;
    } else if (id->boot == 0) {
        snprintf(s->errmsg, s->size,
                 "log.dirs: %s holds a log, but %s has no identity file; mount the disk of data.dir, or correct "
                 "data.dir and log.dirs. A new node needs directories without logs",
                 dir->path, id->dir);
    } else {
        snprintf(
            s->errmsg, s->size,
            "log.dirs: %s holds the log of another node (%s); mount the disk of node %u there, or correct log.dirs",
            dir->path, dir->foreign, id->node);
    }
    return ERR_CONFIG;
}

static bool is_listed(const struct search *s, const char *path)
{
    bool listed = false;

    for (uint32_t i = 0; i < s->n; i++) {
        listed |= strcmp(s->dirs[i].path, path) == 0;
    }
    return listed;
}

/* A directory that was emptied and removed from log.dirs still has its log, perhaps with the metadata in it. */
static int say_missing(struct search *s, uint32_t shard)
{
    static const char relist[] = " and list its directory in log.dirs. To retire it, move its shard-* folders into a "
                                 "listed directory, even if they have no partitions";
    const struct identity *id = s->id;
    const char *was = id->log_dirs[shard];
    const struct listing *unused = emptiest(s);
    bool listed = is_listed(s, was);
    const char *target = listed ? was : unused->path;
    char name[LOG_DIRS_NAME_SIZE];
    char replace[64] = "";

    if (listed) {
        snprintf(replace, sizeof replace, "run \"cairn node replace %u\", and ", id->node);
    }
    snprintf(s->errmsg, s->size,
             "log.dirs: the log of shard %u is missing; it was in %s. Mount that disk%s; nothing was changed. Only if "
             "the disk is lost for good, %srun \"cairnd prepare-disk %s\" to create %s/%s on a new disk",
             shard, was, listed ? "" : relist, replace, target, target, log_dirs_name(id, shard, name));
    const char *separator = ", and next to it ";
    for (uint32_t other = shard + 1; other < id->n_wals; other++) {
        if (holder(s, other, 0) == NOWHERE && strcmp(id->log_dirs[other], was) == 0) {
            size_t at = strlen(s->errmsg);
            snprintf(s->errmsg + at, s->size - at, "%s%s", separator, log_dirs_name(id, other, name));
            separator = ", ";
        }
    }
    return ERR_CONFIG;
}

static int place(struct search *s, uint32_t shard)
{
    uint32_t first = holder(s, shard, 0);
    uint32_t second = first == NOWHERE ? NOWHERE : holder(s, shard, first + 1);
    char name[LOG_DIRS_NAME_SIZE];

    if (second != NOWHERE) {
        snprintf(s->errmsg, s->size,
                 "log.dirs: both %s and %s hold %s; move the one that the node did not use last out of log.dirs",
                 s->dirs[first].path, s->dirs[second].path, log_dirs_name(s->id, shard, name));
        return ERR_CONFIG;
    }
    if (first == NOWHERE && shard < s->id->n_wals && !MUTANT(MISSING_LOG_CREATED)) {
        return say_missing(s, shard);
    }
    struct listing *dir = first == NOWHERE ? emptiest(s) : &s->dirs[first];
    dir->shards |= 1U << shard;
    snprintf(s->id->log_dirs[shard], sizeof s->id->log_dirs[shard], "%s", dir->path);
    return 0;
}

/* Without its shard, the replicas in such a log would open empty in another one. */
static int check_extra_logs(const struct search *s)
{
    const struct identity *id = s->id;
    char name[LOG_DIRS_NAME_SIZE];

    for (uint32_t shard = SHARDS_MAX - 1; shard >= id->shards; shard--) {
        uint32_t i = holder(s, shard, 0);

        if (i != NOWHERE) {
            snprintf(s->errmsg, s->size,
                     "shards: %u is too few, because %s holds %s; allowed: %u or more, or auto. If the node has never "
                     "started with that shard, you can move its folder away instead",
                     id->shards, s->dirs[i].path, log_dirs_name(id, shard, name), shard + 1);
            return ERR_CONFIG;
        }
    }
    return 0;
}

/* For a node whose logs are in its data directory. */
static int check_plain(const struct search *s)
{
    const struct identity *id = s->id;

    if (id->boot == 0 && strchr(s->dirs[0].foreign, '.') != NULL) {
        snprintf(s->errmsg, s->size,
                 "%s holds one log of a node with log.dirs, but not its identity file; list all of that node's "
                 "directories in log.dirs, and check data.dir",
                 id->dir);
        return ERR_CONFIG;
    }
    return id->boot == 0 ? 0 : check_extra_logs(s);
}

static uint32_t count_unused(const struct search *s)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < s->n; i++) {
        n += s->dirs[i].shards == 0;
    }
    return n;
}

static int say_unused(struct search *s)
{
    const char *path = emptiest(s)->path;
    uint32_t needed = s->id->shards + count_unused(s);

    if (needed > SHARDS_MAX) {
        snprintf(s->errmsg, s->size,
                 "log.dirs: %s would stay unused, because a node has at most %d shards; move the folder of a log there "
                 "from a directory that has several",
                 path, SHARDS_MAX);
    } else {
        snprintf(s->errmsg, s->size,
                 "log.dirs: %s would stay unused, because each new directory needs a new shard; set shards to %u or "
                 "more, or to auto",
                 path, needed);
    }
    return ERR_CONFIG;
}

void log_dirs_begin_using(struct identity *id, const struct identity_params *params)
{
    if (id->has_log_dirs || params->n_log_dirs == 0) {
        return;
    }
    id->has_log_dirs = true;
    id->plain_logs = id->shards;
    for (uint32_t shard = 0; shard < id->shards; shard++) {
        memcpy(id->log_dirs[shard], id->dir, sizeof id->dir);
    }
}

uint32_t log_dirs_shards_needed(struct identity *id, const struct identity_params *params)
{
    struct search s = {.id = id};

    log_dirs_begin_using(id, params);
    list_dirs(&s, params);
    uint32_t logs = 0; /* also those of a start that has not finished adding them */
    bool complete = true;
    for (uint32_t i = 0; i < s.n; i++) {
        logs |= s.dirs[i].shards;
        complete &= s.dirs[i].error == 0;
    }
    uint32_t recorded = (1U << id->n_wals) - 1;
    if (!complete || (logs & recorded) != recorded) {
        return id->shards; /* an empty directory may be a disk that is not mounted */
    }
    uint32_t n = (uint32_t)__builtin_popcount(logs) + count_unused(&s);
    while (logs >> n != 0) {
        n++;
    }
    return MIN(n, SHARDS_MAX);
}

int log_dirs_find(struct identity *id, const struct identity_params *params, char *errmsg, size_t size)
{
    struct search s = {.id = id, .errmsg = errmsg, .size = size};
    int rv = 0;

    list_dirs(&s, params);
    if (!id->has_log_dirs) {
        return check_plain(&s);
    }
    for (uint32_t i = 0; i < s.n && rv == 0; i++) {
        rv = check_listing(&s, &s.dirs[i]);
    }
    for (uint32_t shard = 0; shard < id->shards && rv == 0; shard++) {
        rv = place(&s, shard);
    }
    if (rv == 0) {
        rv = check_extra_logs(&s);
    }
    return rv == 0 && count_unused(&s) > 0 ? say_unused(&s) : rv;
}

int log_dirs_lost(struct identity *id, const struct identity_params *params, uint32_t target, uint32_t *shards,
                  char *errmsg, size_t size)
{
    struct search s = {.id = id, .errmsg = errmsg, .size = size};

    *shards = 0;
    list_dirs(&s, params);
    const struct listing *dir = &s.dirs[target];
    if (dir->error != ERR_NOT_FOUND && check_listing(&s, dir) != 0) {
        return ERR_CONFIG;
    }
    for (uint32_t shard = 0; shard < id->n_wals; shard++) {
        struct listing was = {.id = id, .path = id->log_dirs[shard]};

        if (holder(&s, shard, 0) != NOWHERE || (is_listed(&s, was.path) && strcmp(was.path, dir->path) != 0)) {
            continue; /* another disk may only be unmounted */
        }
        if (env_dir_list(id->env, was.path, note_name, &was) == 0 && (was.shards >> shard & 1) != 0) {
            snprintf(errmsg, size,
                     "log.dirs: the log of shard %u is still in %s; move its folder into a listed directory, or "
                     "unmount that disk if it has failed",
                     shard, was.path);
            return ERR_CONFIG;
        }
        *shards |= 1U << shard;
    }
    return 0;
}

/* ---- using them ---------------------------------------------------------------------------------------------- */

static int lock_log(struct identity *id, uint32_t shard)
{
    char path[LOG_DIRS_PATH_SIZE];
    char lock[LOG_DIRS_PATH_SIZE + sizeof "/lock"];
    int rv = env_dir_make(id->env, log_dirs_path(id, shard, path));

    if (rv != 0 && rv != ERR_EXISTS) {
        return rv;
    }
    /* Also if it exists: an operator may just have created it. */
    rv = MUTANT(LOG_DIR_NOT_SYNCED) ? 0 : env_dir_sync(id->env, id->log_dirs[shard]);
    if (rv != 0) {
        return rv;
    }
    snprintf(lock, sizeof lock, "%s/lock", path);
    return env_lock_acquire(id->env, lock, &id->log_locks[shard]);
}

int log_dirs_lock(struct identity *id, char *errmsg)
{
    for (uint32_t shard = 0; id->has_log_dirs && shard < id->shards; shard++) {
        int rv = lock_log(id, shard);
        if (rv != 0) {
            snprintf(errmsg, ERRMSG_SIZE, "log.dirs: cannot use the log of shard %u in %.120s: %s", shard,
                     id->log_dirs[shard], rv == ERR_BUSY ? "it is in use by another process" : err_text(rv));
            return rv;
        }
    }
    return 0;
}
