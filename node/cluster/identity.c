#include "node/cluster/identity.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/log_dirs.h"
#include "node/cluster/small_file.h"
#include "proto/base/mutant.h"
#include "raft/env/env_uuid.h"
#include "raft/transport/history.h"
#include "raft/wal/wal.h"

#define IDENTITY_MAGIC 0x44494e43u /* "CNID" */
#define PATH_MAX_BYTES (ENV_PATH_MAX + 32)

static void path_of(const struct identity *id, const char *name, char out[PATH_MAX_BYTES])
{
    snprintf(out, PATH_MAX_BYTES, "%s/%s", id->dir, name);
}

/* ---- the file ------------------------------------------------------------------------------------------------ */

/* A start writes this file. So that it can do so on a full disk, a spare file holds some space. */
static void keep_spare(struct identity *id)
{
    char path[PATH_MAX_BYTES];
    struct env_file *file;
    int rv;

    path_of(id, "spare", path);
    if (env_file_open(id->env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_EXCLUSIVE, &file) != 0) {
        return; /* it is there, or the next start tries again */
    }
    rv = env_file_allocate(id->env, file, IDENTITY_SPARE_BYTES, true);
    if (rv == 0) {
        rv = env_file_sync(id->env, file);
    }
    env_file_close(id->env, file);
    if (rv == 0) {
        rv = env_dir_sync(id->env, id->dir);
    }
    if (rv != 0) {
        (void)env_path_unlink(id->env, path);
    }
}

/* The copy comes first, so it is never the older one. */
static int write_both(struct identity *id, const uint8_t *data, size_t size)
{
    int rv = small_file_replace(id->env, id->dir, IDENTITY_COPY, data, size);

    return rv != 0 ? rv : small_file_replace(id->env, id->dir, IDENTITY_FILE, data, size);
}

/* Another program has taken the spare file's space, too. One file must be good while the other one is overwritten. */
static int overwrite_both(struct identity *id, const uint8_t *data, size_t size)
{
    struct identity stored = *id;
    bool is_good = identity_read(&stored, IDENTITY_FILE) == 0;
    int rv = small_file_overwrite(id->env, id->dir, is_good ? IDENTITY_COPY : IDENTITY_FILE, data, size);

    rv = rv != 0 ? rv : small_file_overwrite(id->env, id->dir, is_good ? IDENTITY_FILE : IDENTITY_COPY, data, size);
    return rv == ERR_NOT_FOUND ? ERR_NO_SPACE : rv;
}

static int write_file(struct identity *id, const uint8_t *data, size_t size)
{
    char spare[PATH_MAX_BYTES];
    int rv = write_both(id, data, size);

    path_of(id, "spare", spare);
    if (rv == ERR_NO_SPACE && env_path_unlink(id->env, spare) == 0) {
        rv = write_both(id, data, size);
    }
    if (rv == ERR_NO_SPACE) {
        rv = overwrite_both(id, data, size);
    }
    keep_spare(id);
    return rv;
}

static void put_uuid(ProtobufCBinaryData *out, struct uuid *u)
{
    if (!uuid_is_nil(u)) {
        out->data = u->bytes;
        out->len = sizeof u->bytes;
    }
}

/* Write @next to the file. *id changes only when that is durable. */
static int store(struct identity *id, struct identity *next)
{
    Cairn__Cluster__NodeIdentity m = CAIRN__CLUSTER__NODE_IDENTITY__INIT;
    struct start_history_message history;
    ProtobufCBinaryData wals[SHARDS_MAX];
    char *log_dirs[SHARDS_MAX];
    struct seed_messages *lists = calloc(2, sizeof *lists);
    uint8_t *data = NULL;
    size_t size;
    int rv;

    if (lists == NULL) {
        return ERR_NOMEM;
    }
    m.node = next->node;
    put_uuid(&m.disk_id, &next->disk_id);
    m.shards = next->shards;
    m.boot = next->boot;
    m.guarded = next->guarded;
    m.contested = next->contested;
    m.bootstrap_wall_ms = next->bootstrap_wall_ms;
    m.history = start_history_encode(&next->history, &history);
    seed_list_messages(&next->pledge, &lists[0]);
    m.pledge = lists[0].pointers;
    m.n_pledge = next->pledge.n;
    put_uuid(&m.cluster_id, &next->cluster_id);
    seed_list_messages(&next->founders, &lists[1]);
    m.founders = lists[1].pointers;
    m.n_founders = next->founders.n;
    m.metadata_replica = next->metadata_replica;
    m.founder = next->founder;
    for (uint32_t i = 0; i < next->n_wals; i++) {
        wals[i].data = next->wal_uuids[i].bytes;
        wals[i].len = sizeof next->wal_uuids[i].bytes;
    }
    m.wal_uuids = wals;
    m.n_wal_uuids = next->n_wals;
    for (uint32_t i = 0; next->has_log_dirs && i < next->shards; i++) {
        log_dirs[m.n_log_dirs++] = next->log_dirs[i];
    }
    m.log_dirs = log_dirs;
    m.plain_logs = next->plain_logs;
    m.may_grow = true;

    rv = small_file_encode(IDENTITY_MAGIC, &m.base, &data, &size);
    if (rv == 0) {
        small_file_raise_version(data, SMALL_FILE_GROWTH);
        rv = write_file(next, data, size);
    }
    if (rv == 0) {
        *id = *next;
    }
    free(data);
    free(lists);
    return rv;
}

static int get_uuid(const ProtobufCBinaryData *in, struct uuid *out)
{
    memset(out, 0, sizeof *out);
    if (in->len == 0) {
        return 0;
    }
    if (in->len != sizeof out->bytes) {
        return ERR_CORRUPT;
    }
    memcpy(out->bytes, in->data, sizeof out->bytes);
    return 0;
}

/* Check what the checksum cannot: that the values make sense for this program. */
static int take(struct identity *id, const Cairn__Cluster__NodeIdentity *m)
{
    id->node = m->node;
    id->shards = m->shards;
    id->boot = m->boot;
    id->guarded = m->guarded;
    id->contested = m->contested;
    id->bootstrap_wall_ms = m->bootstrap_wall_ms;
    start_history_decode(m->history, &id->history);
    id->metadata_replica = m->metadata_replica;
    id->founder = m->founder;
    id->plain_logs = m->plain_logs;
    if (get_uuid(&m->disk_id, &id->disk_id) != 0 || get_uuid(&m->cluster_id, &id->cluster_id) != 0 ||
        seed_list_decode(m->pledge, m->n_pledge, &id->pledge) != 0 ||
        seed_list_decode(m->founders, m->n_founders, &id->founders) != 0) {
        return ERR_CORRUPT;
    }
    if (m->n_wal_uuids > m->shards || (m->n_log_dirs != 0 && m->n_log_dirs != m->shards)) {
        return ERR_CORRUPT;
    }
    if (id->node == 0 || uuid_is_nil(&id->disk_id) || id->shards == 0 || id->shards > SHARDS_MAX || id->boot == 0) {
        return ERR_CORRUPT;
    }
    if (identity_formed(id)) {
        struct uuid hash = seed_list_hash(&id->founders);
        if (!seed_list_complete(&id->founders) || !uuid_equal(&hash, &id->cluster_id)) {
            return ERR_CORRUPT;
        }
    }
    id->has_log_dirs = m->n_log_dirs > 0;
    for (size_t i = 0; i < m->n_log_dirs; i++) {
        snprintf(id->log_dirs[i], sizeof id->log_dirs[i], "%s", m->log_dirs[i]);
    }
    id->n_wals = (uint32_t)m->n_wal_uuids;
    for (uint32_t i = 0; i < id->n_wals; i++) {
        if (get_uuid(&m->wal_uuids[i], &id->wal_uuids[i]) != 0) {
            return ERR_CORRUPT;
        }
    }
    return 0;
}

int identity_read(struct identity *id, const char *name)
{
    ProtobufCMessage *m;
    int rv = small_file_load(id->env, id->dir, name, IDENTITY_MAGIC, &cairn__cluster__node_identity__descriptor, &m);

    if (rv == 0) {
        rv = take(id, (const Cairn__Cluster__NodeIdentity *)m);
        protobuf_c_message_free_unpacked(m, NULL);
    }
    return rv;
}

/* ERR_NOT_FOUND: the file does not exist. Each start writes both files again, and so repairs them. */
static int load(struct identity *id)
{
    int rv = identity_read(id, IDENTITY_FILE);
    bool damaged = rv == ERR_CORRUPT || rv == ERR_VERSION || rv == ERR_IO || rv == ERR_NOT_FOUND;

    if (!damaged || identity_read(id, IDENTITY_COPY) != 0) {
        return rv;
    }
    log_event(id->env->logger, LOG_WARN, "identity_repaired", "file=%s/identity text=\"%s; its copy is used\"", id->dir,
              err_text(rv));
    return 0;
}

/* ---- opening ------------------------------------------------------------------------------------------------- */

static void note_log(void *data, const char *name)
{
    bool *found = data;
    if (strncmp(name, "shard-", 6) == 0) {
        *found = true;
    }
}

/* A missing disk is reported before the number of shards, whose default follows log.dirs. */
int identity_match(struct identity *id, const struct identity_params *params, char *errmsg, size_t size)
{
    if (id->boot == 0) {
        id->node = params->node;
        id->shards = params->shards;
        id->has_log_dirs = params->n_log_dirs > 0;
        id->n_wals = 0;
    }
    if (id->node != params->node) {
        snprintf(errmsg, size, "node.id: %u given, but %.100s belongs to node %u; allowed: %u", params->node, id->dir,
                 id->node, id->node);
        return ERR_CONFIG;
    }
    log_dirs_begin_using(id, params);
    /* Logs that are not recorded yet are empty, so a start that failed to add them can be undone. */
    id->shards = MAX(params->shards, id->n_wals);
    id->plain_logs = MIN(id->plain_logs, id->shards);
    int rv = log_dirs_find(id, params, errmsg, size);
    if (rv != 0 || id->shards == params->shards) {
        return rv;
    }
    snprintf(
        errmsg, size,
        "shards: %u given, but %.100s has %u, and a node cannot lose shards; allowed: %u or auto, or a higher number",
        params->shards, id->dir, id->shards, id->shards);
    return ERR_CONFIG;
}

int identity_check_dirs(const struct identity_params *params, char *errmsg, size_t size)
{
    struct identity *id = calloc(1, sizeof *id);
    int first;
    int copy;
    int rv = 0;

    if (id == NULL) {
        snprintf(errmsg, size, "%s", err_text(ERR_NOMEM));
        return ERR_NOMEM;
    }
    id->env = params->env;
    snprintf(id->dir, sizeof id->dir, "%s", params->dir);
    first = identity_read(id, IDENTITY_FILE);
    copy = first == 0 ? 0 : identity_read(id, IDENTITY_COPY);
    if (copy == 0 ? params->always_match || id->has_log_dirs || params->n_log_dirs > 0
                  : first == ERR_NOT_FOUND && copy == ERR_NOT_FOUND) {
        rv = identity_match(id, params, errmsg, size);
    }
    free(id);
    return rv;
}

static int make(struct identity *id, const struct identity_params *params, char *errmsg)
{
    struct identity next = *id;
    bool has_logs = false;
    int rv = env_dir_list(id->env, id->dir, note_log, &has_logs);
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "cannot list %.120s: %s", id->dir, err_text(rv));
        return rv;
    }
    next.boot = 0; /* a damaged copy may have left anything here */
    next.plain_logs = 0;
    rv = identity_match(&next, params, errmsg, ERRMSG_SIZE);
    if (rv != 0) {
        return rv;
    }
    if (has_logs) { /* the identity is made durable before the first log is created, so a file was lost */
        snprintf(errmsg, ERRMSG_SIZE,
                 "%.100s holds logs but no identity file: restore it, or empty the directory to start as a new node id",
                 id->dir);
        return ERR_CORRUPT;
    }
    next.boot = 1;
    next.history.complete_from = 1;
    next.guarded = true;
    next.disk_id = env_random_uuid(id->env);
    rv = store(id, &next);
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "cannot write the identity file in %.100s: %s", id->dir, err_text(rv));
    }
    return rv;
}

static int resume(struct identity *id, const struct identity_params *params, char *errmsg)
{
    struct identity next = *id;
    char disk[UUID_TEXT_SIZE];
    int rv = identity_match(&next, params, errmsg, ERRMSG_SIZE);

    if (rv != 0) {
        return rv;
    }
    if (params->forget_pledge) {
        if (identity_formed(id)) {
            snprintf(errmsg, ERRMSG_SIZE,
                     "--cluster.forget.pledge: this node is part of cluster %s already; start without it",
                     uuid_format(&id->cluster_id, disk));
            return ERR_CONFIG;
        }
        if (id->pledge.n > 0) {
            log_event(id->env->logger, LOG_WARN, "pledge_forgotten", "node=%u seeds=%u", id->node, id->pledge.n);
        }
        next.pledge.n = 0;
    }
    next.boot++;
    if (next.history.complete_from == 0) {
        next.history.complete_from = next.boot; /* an older program has written the file */
    }
    rv = store(id, &next);
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "cannot write the identity file in %.100s: %s", id->dir, err_text(rv));
    }
    return rv;
}

/* Sync the parent directory. Otherwise a power failure could lose the data directory with everything in it. */
static int make_dir(struct identity *id)
{
    char parent[PATH_MAX_BYTES];
    char *slash;
    int rv = env_dir_make(id->env, id->dir);

    if (rv != 0 && rv != ERR_EXISTS) {
        return rv;
    }
    snprintf(parent, sizeof parent, "%s", id->dir);
    for (slash = parent + strlen(parent) - 1; slash > parent && *slash == '/'; slash--) {
        *slash = '\0';
    }
    slash = strrchr(parent, '/');
    if (slash == NULL) {
        return env_dir_sync(id->env, ".");
    }
    slash[slash == parent ? 1 : 0] = '\0';
    return env_dir_sync(id->env, parent);
}

static int lock_dir(struct identity *id, char *errmsg)
{
    char path[PATH_MAX_BYTES];
    int rv = make_dir(id);
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "data.dir: cannot make %.120s: %s; its parent must exist and be writable",
                 id->dir, err_text(rv));
        return rv;
    }
    path_of(id, "lock", path);
    rv = env_lock_acquire(id->env, path, &id->lock);
    if (rv == ERR_BUSY) {
        snprintf(errmsg, ERRMSG_SIZE, "data.dir: %.120s is in use by another process", id->dir);
    } else if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "data.dir: cannot lock %.120s: %s", path, err_text(rv));
    }
    return rv;
}

int identity_open(struct identity *id, const struct identity_params *params, char *errmsg)
{
    int rv;

    memset(id, 0, sizeof *id);
    id->env = params->env;
    if (params->node == 0) {
        snprintf(errmsg, ERRMSG_SIZE, "node.id: 0 given; allowed: 1 to 4294967295");
        return ERR_CONFIG;
    }
    if (params->shards == 0 || params->shards > SHARDS_MAX) {
        snprintf(errmsg, ERRMSG_SIZE, "shards: %u given; allowed: 1 to %d", params->shards, SHARDS_MAX);
        return ERR_CONFIG;
    }
    if (params->dir[0] == '\0' || snprintf(id->dir, sizeof id->dir, "%s", params->dir) >= ENV_PATH_MAX - 64) {
        snprintf(errmsg, ERRMSG_SIZE, "data.dir: empty or too long; allowed: a path of up to %d bytes",
                 ENV_PATH_MAX - 65);
        return ERR_CONFIG;
    }
    /* With a disk missing, not even the data directory and its lock are created: they may be on that disk. */
    rv = params->n_log_dirs > 0 ? identity_check_dirs(params, errmsg, ERRMSG_SIZE) : 0;
    if (rv == 0) {
        rv = lock_dir(id, errmsg);
    }
    if (rv != 0) {
        return rv;
    }
    rv = load(id);
    if (rv == ERR_NOT_FOUND) {
        rv = make(id, params, errmsg);
    } else if (rv == 0) {
        rv = resume(id, params, errmsg);
    } else if (rv == ERR_VERSION) {
        snprintf(errmsg, ERRMSG_SIZE, "%.120s/identity was written by a newer version of this program", id->dir);
    } else if (rv != ERR_CORRUPT) { /* the file may be good, so do not advise to delete it */
        snprintf(errmsg, ERRMSG_SIZE, "%.120s/identity cannot be read: %s; check its owner, its mode and the disk",
                 id->dir, err_text(rv));
    } else {
        snprintf(errmsg, ERRMSG_SIZE,
                 "%.120s/identity cannot be used (%s): restore it, or replace this node by one "
                 "with an empty directory and a new id",
                 id->dir, err_text(rv));
    }
    if (rv == 0) {
        rv = log_dirs_lock(id, errmsg);
    }
    if (rv != 0) {
        identity_close(id);
    }
    return rv;
}

void identity_close(struct identity *id)
{
    for (uint32_t i = 0; i < SHARDS_MAX; i++) {
        if (id->log_locks[i] != NULL) {
            env_lock_release(id->env, id->log_locks[i]);
            id->log_locks[i] = NULL;
        }
    }
    if (id->lock != NULL) {
        env_lock_release(id->env, id->lock);
        id->lock = NULL;
    }
}

/* ---- changes ------------------------------------------------------------------------------------------------- */

/* Unlike identity_accept_wals(), this keeps the uuids of the older logs. Otherwise the replicas that one of them has
 * lost would open empty under their old ids (I6). */
static int record_new_wals(struct identity *id)
{
    struct identity next = *id;

    if (id->n_wals > 0 && MUTANT(GROWTH_FORGETS_LOST_LOG)) {
        return identity_accept_wals(id);
    }
    for (; next.n_wals < id->shards; next.n_wals++) {
        next.wal_uuids[next.n_wals] = id->wals_found[next.n_wals];
    }
    return store(id, &next);
}

int identity_check_wals(struct identity *id, const struct uuid *uuids, uint32_t n, char *errmsg)
{
    assert(n == id->shards);
    memcpy(id->wals_found, uuids, n * sizeof uuids[0]);
    /* First, because the node may go on after ERR_DISK_WIPED (renew.c). */
    int rv = id->n_wals < n ? record_new_wals(id) : 0;
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "cannot write the identity file in %.100s: %s", id->dir, err_text(rv));
        return rv;
    }
    for (uint32_t i = 0; i < id->n_wals; i++) {
        if (wal_lost_track(&id->wal_uuids[i], &uuids[i])) {
            id->wals_lost |= 1u << i;
            log_event(id->env->logger, LOG_ERROR, "shard_log_lost_track",
                      "shard=%u text=\"damage may have hit any of its replicas: all are replaced from their peers\"", i);
        } else if (!uuid_equal(&uuids[i], &id->wal_uuids[i])) {
            char name[LOG_DIRS_NAME_SIZE];
            snprintf(errmsg, ERRMSG_SIZE,
                     "the log in %.80s/%.46s is not the one this node had; bring that back, or empty this directory "
                     "and run \"cairn node replace %u\"",
                     identity_log_dir(id, i), log_dirs_name(id, i, name), id->node);
            return ERR_DISK_WIPED;
        }
    }
    return 0;
}

int identity_accept_wals(struct identity *id)
{
    struct identity next = *id;
    next.n_wals = id->shards;
    next.wals_lost = 0;
    memcpy(next.wal_uuids, id->wals_found, sizeof next.wal_uuids);
    return store(id, &next);
}

void identity_allow_wals(struct identity *id)
{
    for (uint32_t i = 0; i < id->n_wals; i++) {
        if (!uuid_equal(&id->wals_found[i], &id->wal_uuids[i])) {
            id->wal_uuids[i] = id->wals_found[i];
            id->wal_uuids[i].bytes[sizeof id->wal_uuids[i].bytes - 1] ^= 1; /* an earlier name of the same log */
            id->wals_lost |= 1u << i;
            assert(wal_lost_track(&id->wal_uuids[i], &id->wals_found[i]));
        }
    }
}

int identity_uncount_start(struct identity *id)
{
    struct identity next = *id;
    assert(id->boot > 1); /* only a directory that existed before can be an old copy */
    next.boot--;
    return store(id, &next);
}

int identity_write(struct identity *id)
{
    struct identity next = *id;
    return store(id, &next);
}

int identity_write_history(struct identity *id, const struct start_history *history)
{
    struct identity next = *id;
    next.history = *history;
    return store(id, &next);
}

int identity_write_contested(struct identity *id)
{
    struct identity next = *id;
    next.contested = true;
    return store(id, &next);
}

int identity_write_established(struct identity *id)
{
    struct identity next = *id;
    next.contested = false;
    next.bootstrap_wall_ms = 0;
    return store(id, &next);
}

int identity_write_pledge(struct identity *id, const struct seed_list *list)
{
    struct identity next = *id;
    assert(!identity_formed(id) && id->pledge.n == 0 && seed_list_complete(list));
    next.pledge = *list;
    return store(id, &next);
}

int identity_write_formed(struct identity *id, const struct seed_list *founders, uint64_t replica, bool founder)
{
    struct identity next = *id;
    assert(!identity_formed(id) && seed_list_complete(founders) && (!founder || replica != 0));
    next.founders = *founders;
    next.cluster_id = seed_list_hash(founders);
    next.metadata_replica = replica;
    next.founder = founder;
    if (id->pledge.n > 0) { /* only seeds that bootstrap pledge */
        next.bootstrap_wall_ms = env_wall_ms(id->env);
    }
    return store(id, &next);
}

int identity_write_replica(struct identity *id, uint64_t replica)
{
    struct identity next = *id;
    assert(identity_formed(id) && replica > id->metadata_replica);
    next.founder = false;
    next.metadata_replica = replica;
    return store(id, &next);
}
