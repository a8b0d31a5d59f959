#include "node/shard/shard_map.h"

#include <assert.h>
#include <stdlib.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/shard/shard_internal.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal.h"

struct shard_assignment {
    uint64_t group;
    ROUTING_VALUE(uint32_t, shard);
    UT_hash_handle hh;
};

struct map_recovery {
    struct shards *set;
    uint32_t shard;
    int error;
};

static struct shard_assignment *find_assignment(const struct shards *set, uint64_t group)
{
    struct shard_assignment *a;

    HASH_FIND(hh, set->map.table, &group, sizeof group, a);
    return a;
}

uint32_t shard_map_default(const struct shards *set, uint64_t group)
{
    return (uint32_t)(group % set->count);
}

uint32_t shard_map_find(const struct shards *set, uint64_t group)
{
    const struct shard_assignment *a = find_assignment(set, group);

    return a != NULL ? a->shard : shard_map_default(set, group);
}

uint64_t shard_map_revision(const struct shards *set)
{
    return set->map.revision;
}

struct shard_load shard_map_load(const struct shards *set, uint32_t shard)
{
    return (struct shard_load){set->map.partitions[shard],
                               atomic_load_explicit(&set->shards[shard]->live_percent, memory_order_relaxed)};
}

int shard_map_assign(struct shards *set, uint64_t group, uint32_t shard)
{
    assert(shard < set->count);
    if (set->count == 1 || find_assignment(set, group) != NULL) {
        return 0;
    }
    if (metadata_is_coordinator(group) && MUTANT(COORDINATOR_BY_FORMULA)) {
        return 0;
    }
    struct shard_assignment *a = calloc(1, sizeof *a);
    if (a == NULL) {
        return ERR_NOMEM;
    }
    a->group = group;
    ROUTING_WRITE(set, a->shard) = shard;
    HASH_ADD(hh, ROUTING_WRITE(set, set->map.table), group, sizeof a->group, a);
    if (a->hh.tbl == NULL) {
        free(a);
        return ERR_NOMEM;
    }
    set->map.partitions[shard] += !metadata_is_coordinator(group);
    ROUTING_WRITE(set, set->map.revision) += shard != shard_map_default(set, group);
    return 0;
}

void shard_map_remove(struct shards *set, uint64_t group)
{
    struct shard_assignment *a = find_assignment(set, group);

    if (a == NULL) {
        return;
    }
    if (!metadata_is_coordinator(group)) {
        assert(set->map.partitions[a->shard] > 0);
        set->map.partitions[a->shard]--;
    }
    ROUTING_WRITE(set, set->map.revision) += a->shard != shard_map_default(set, group);
    HASH_DEL(ROUTING_WRITE(set, set->map.table), a);
    free(a);
}

size_t shard_map_exceptions(const struct shards *set, uint32_t shards, uint64_t *groups, size_t max)
{
    size_t n = 0;

    for (const struct shard_assignment *a = set->map.table; a != NULL; a = a->hh.next) {
        if ((shards >> a->shard & 1) == (shards >> shard_map_default(set, a->group) & 1)) {
            continue;
        }
        if (n < max) {
            groups[n] = a->group;
        }
        n++;
    }
    return n;
}

/* Damage to a log can undo a deletion, so that two logs have a replica of one group. The newer one, which has the
 * higher id, counts. The other is not resumed, and node/control deletes it. */
static void recover_assignment(void *data, struct wal_group *g)
{
    struct map_recovery *r = data;
    struct wal_group_info info;
    struct wal_group_info other;

    wal_group_info(g, &info);
    if (r->error != 0 || !replica_is_stored(&info)) {
        return;
    }
    const struct shard_assignment *a = find_assignment(r->set, info.group);
    if (a != NULL) {
        wal_group_info(wal_group_find(r->set->shards[a->shard]->wal, info.group), &other);
        if (other.replica < info.replica) {
            shard_map_remove(r->set, info.group);
        }
    }
    r->error = shard_map_assign(r->set, info.group, r->shard);
}

int shard_map_recover(struct shards *set)
{
    struct map_recovery r = {.set = set};

    for (r.shard = 0; r.shard < set->count; r.shard++) {
        wal_group_each(set->shards[r.shard]->wal, recover_assignment, &r);
    }
    return r.error;
}

void shard_map_free(struct shards *set)
{
    while (set->map.table != NULL) {
        shard_map_remove(set, set->map.table->group);
    }
}
