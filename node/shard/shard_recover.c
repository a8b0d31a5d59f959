/* Recovers the write-ahead logs of the shards at start. No loop runs yet, and a recovery touches only its own shard and
 * that shard's loop, so logs on different disks can be recovered on different threads. */
#include <assert.h>
#include <stdio.h>

#include "node/shard/shard_internal.h"
#include "node/shard/shards_params.h"
#include "raft/wal/wal.h"

struct recovery {
    const struct shards_params *params;
    struct shards *set;
    int errors[SHARDS_MAX];
    char errmsgs[SHARDS_MAX][ERRMSG_SIZE];
};

static int open_log(const struct shards_params *params, struct shard *shard, uint32_t n_shards, char *errmsg)
{
    const char *path = params->logs[shard->id].path;
    struct wal_params wal_params = {
        .env = shard->env,
        .dir = path,
        .pool = params->pool,
        .shard = shard->id,
        .file_size_bytes = params->log_file_bytes,
        .size_max_bytes = shard->directory->budget.max_bytes,
        .budget = &shard->directory->budget,
        .reserve_bytes = params->log_reserve_bytes,
        .keeps_rotten = true,
        .tuning = params->log_tuning,
        .disk = params->logs[shard->id].disk,
        .cache_max_bytes = params->cache_max_bytes,
    };
    char cause[ERRMSG_SIZE];
    int rv = env_dir_make(shard->env, path);

    if (rv != 0 && rv != ERR_EXISTS) {
        snprintf(errmsg, ERRMSG_SIZE, "cannot make %.150s: %s; check the owner and the permissions of its parent", path,
                 err_text(rv));
        return rv;
    }
    rv = wal_open(&wal_params, &shard->wal, &shard->recovery, cause);
    if (rv == ERR_NO_SPACE) {
        snprintf(
            errmsg, ERRMSG_SIZE,
            "open the shard log in %.100s: the file system is full; free %llu MiB and a few inodes there, or enlarge "
            "it, but delete none of the node's files",
            path, (unsigned long long)((n_shards * params->log_file_bytes) >> 20) + 1);
    } else if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "open the shard log in %.100s: %.120s", path, cause);
    }
    return rv;
}

static void recover_one(void *data, uint32_t i)
{
    struct recovery *r = data;

    r->errors[i] = open_log(r->params, r->set->shards[i], r->set->count, r->errmsgs[i]);
}

/* On a full disk a log frees space for its fresh file. Another log that starts at the same time could take it. */
static bool is_short_of_space(const struct shards_params *params, const struct shards *set, uint32_t i)
{
    uint64_t free_bytes;

    return env_disk_free(set->shards[i]->env, params->logs[i].path, &free_bytes) == 0 &&
           free_bytes < 2 * params->log_file_bytes * set->count;
}

int shards_recover(const struct shards_params *params, struct shards *set, char *errmsg)
{
    struct recovery r = {.params = params, .set = set};
    bool is_parallel = params->parallel != NULL;

    for (uint32_t i = 0; i < set->count; i++) {
        assert(params->logs[i].disk <= SHARDS_MAX);
        struct log_directory *directory = &set->directories[params->logs[i].disk];
        directory->budget.n_logs++;
        directory->budget.max_bytes += params->logs[i].max_bytes;
        directory->is_auto = params->log_max_is_auto;
        set->shards[i]->directory = directory;
        is_parallel = is_parallel && !is_short_of_space(params, set, i);
    }
    if (is_parallel) {
        params->parallel(set->count, recover_one, &r);
    }
    for (uint32_t i = 0; i < set->count; i++) {
        if (!is_parallel) {
            recover_one(&r, i);
        }
        if (r.errors[i] != 0) {
            snprintf(errmsg, ERRMSG_SIZE, "%s", r.errmsgs[i]);
            return r.errors[i];
        }
    }
    return 0;
}
