#include "node/cluster/growth.h"

#include <stdio.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/log_dirs.h"
#include "node/cluster/log_starts.h"
#include "raft/wal/wal.h"

static void note_group(void *data, struct wal_group *g)
{
    *(bool *)data = true;
}

int growth_prepare_logs(const struct identity *id, struct shards *set, char *errmsg)
{
    char name[LOG_DIRS_NAME_SIZE];

    if (id->n_wals == 0 || id->n_wals == id->shards) {
        return 0;
    }
    for (uint32_t shard = id->n_wals; shard < id->shards; shard++) {
        bool has_groups = false;

        wal_group_each(shard_wal(shards_at(set, shard)), note_group, &has_groups);
        if (has_groups) {
            (void)snprintf(errmsg, ERRMSG_SIZE,
                           "%.60s/%.46s should be new, but holds replicas: the identity file is an old copy; bring the "
                           "newest data.dir back, or replace the node",
                           identity_log_dir(id, shard), log_dirs_name(id, shard, name));
            return ERR_CONFIG;
        }
    }
    log_starts_add_logs(id);
    log_event(id->env->logger, LOG_INFO, "shards_added", "node=%u from=%u to=%u", id->node, id->n_wals, id->shards);
    return 0;
}
