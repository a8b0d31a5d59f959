#include "node/cluster/log_limits.h"

#include <inttypes.h>
#include <sys/param.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/log_dirs.h"
#include "node/fsm/cluster_features.h"
#include "node/shard/log_space.h"
#include "proto/base/mutant.h"

#define MIB (UINT64_C(1) << 20)

void log_limits_measure(struct log_limits *l, const struct identity *id)
{
    l->n = id->shards;
    for (uint32_t i = 0; i < l->n; i++) {
        l->logs[i].disk = log_dirs_disk(id, i);
        if (env_file_system_of(id->env, identity_log_dir(id, i), &l->logs[i].fs) != 0) {
            l->logs[i].fs = (struct env_file_system){0};
        }
    }
}

static bool is_first_in_directory(const struct log_limits *l, uint32_t shard)
{
    return shard == 0 || l->logs[shard].disk == shard + 1;
}

/* An equal part of LOG_AUTO_PERCENT of the file system for each directory on it, and of that for each log. */
static uint64_t auto_bytes(const struct log_limits *l, uint32_t shard)
{
    uint32_t dirs = 0;
    uint32_t logs = 0;

    for (uint32_t i = 0; i < l->n; i++) {
        dirs += l->logs[i].fs.id == l->logs[shard].fs.id && is_first_in_directory(l, i);
        logs += l->logs[i].disk == l->logs[shard].disk;
    }
    uint64_t bytes = l->logs[shard].fs.size_bytes * LOG_AUTO_PERCENT / 100 / MAX(dirs, 1) / MIB * MIB;
    /* Without log.dirs, the configuration has raised it to the least that log.max.bytes may be. */
    return MAX(bytes, l->logs[shard].disk == 0 ? l->max_bytes : 0) / MAX(logs, 1);
}

static uint64_t fitting_bytes(const struct log_limits *l, uint32_t shard)
{
    uint32_t logs = 0;

    for (uint32_t i = 0; i < l->n; i++) {
        logs += l->logs[i].fs.id == l->logs[shard].fs.id;
    }
    return l->logs[shard].fs.size_bytes == 0 ? UINT64_MAX : l->logs[shard].fs.size_bytes / MAX(logs, 1);
}

/* An equal part for each log. What does not fit on the file system of one is divided among the others. The free space
 * limits such a log (raft/wal/wal.c), so it needs no lower value. */
static uint64_t equal_bytes(const struct log_limits *l)
{
    uint64_t bytes = l->max_bytes / l->n;

    for (uint32_t round = 0; round < l->n; round++) {
        uint64_t rest_bytes = l->max_bytes;
        uint32_t with_room = 0;

        for (uint32_t i = 0; i < l->n; i++) {
            uint64_t fitting = fitting_bytes(l, i);

            rest_bytes -= fitting < bytes ? fitting : 0;
            with_room += fitting >= bytes;
        }
        bytes = with_room > 0 ? rest_bytes / with_room : bytes;
    }
    return bytes;
}

uint64_t log_limits_bytes(const struct log_limits *l, uint32_t shard)
{
    return l->is_auto && l->logs[shard].fs.size_bytes != 0 ? auto_bytes(l, shard) : equal_bytes(l);
}

uint64_t log_limits_usable_bytes(const struct log_limits *l, uint32_t shard)
{
    return MIN(log_limits_bytes(l, shard), l->is_auto ? UINT64_MAX : fitting_bytes(l, shard));
}

/* A directory gives back what it got in place of a smaller one, but not so much that it would be short of space. */
static void update_directory(struct cluster *c, uint32_t first)
{
    struct wal_budget *budget = log_space_budget(shards_at(c->shards, first));
    uint64_t old_bytes = budget->max_bytes;
    uint64_t used_bytes = budget->used_bytes;
    uint64_t live_bytes = used_bytes - MIN(used_bytes, budget->dead_bytes);
    uint64_t needed_bytes =
        (live_bytes / WAL_LEVEL_TIER * 100) + budget->kept_bytes + (budget->n_logs * c->log_limits.reserve_bytes);
    uint64_t bytes = MAX(budget->n_logs * log_limits_bytes(&c->log_limits, first), MIN(old_bytes, needed_bytes));
    char quoted[2 * ENV_PATH_MAX];

    if (bytes != old_bytes) {
        budget->max_bytes = bytes;
        log_event(c->env->logger, LOG_INFO, "log_limit_changed", "dir=%s file_system_bytes=%" PRIu64 " bytes=%" PRIu64,
                  log_quote(quoted, sizeof quoted, identity_log_dir(&c->id, first)),
                  c->log_limits.logs[first].fs.size_bytes, bytes);
    }
}

static bool allows_packs(const struct cluster *c)
{
    return metadata_fsm_version(cluster_metadata(c)) >= SAFE_DEFAULTS_VERSION;
}

/* A file system that shrinks needs nothing here, because its free space falls. */
void log_limits_tick(struct cluster *c)
{
    struct log_limits *l = &c->log_limits;
    bool has_grown = false;

    for (uint32_t i = 0; i < l->n; i++) {
        struct wal_budget *budget = log_space_budget(shards_at(c->shards, i));
        uint64_t bytes = budget->disk_bytes;

        if (!budget->allows_packs && allows_packs(c)) {
            budget->allows_packs = true;
        }
        if (bytes > l->logs[i].fs.size_bytes && !MUTANT(LIMIT_IGNORES_ENLARGED_DISK)) {
            l->logs[i].fs.size_bytes = bytes;
            has_grown = true;
        }
    }
    for (uint32_t i = 0; has_grown && i < l->n; i++) {
        if (is_first_in_directory(l, i)) {
            update_directory(c, i);
        }
    }
}

bool cluster_log_max_is_auto(const struct cluster *c)
{
    return c->log_limits.is_auto;
}

bool cluster_log_compresses(const struct cluster *c)
{
    return c->log_limits.compresses && allows_packs(c);
}
