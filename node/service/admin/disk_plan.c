#include "node/service/admin/disk_plan.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/leaders.h"
#include "node/control/move_plan.h"
#include "node/service/admin/service_disks.h"
#include "node/service/service_internal.h"
#include "node/shard/disk_watch.h"
#include "node/shard/log_space.h"
#include "node/shard/shard_stats.h"
#include "proto/base/mutant.h"
#include "proto/base/stored_size.h"

#define PLAIN_PATH_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-"

static bool has_shard(uint32_t shards, uint32_t shard)
{
    return (shards >> shard & 1) != 0;
}

static int by_group(const void *left, const void *right)
{
    const struct disk_plan_replica *a = left;
    const struct disk_plan_replica *b = right;

    return (a->size.group > b->size.group) - (a->size.group < b->size.group);
}

static int largest_first(const void *left, const void *right)
{
    const struct disk_plan_replica *a = left;
    const struct disk_plan_replica *b = right;

    if (a->size.disk_bytes == b->size.disk_bytes) {
        return by_group(a, b);
    }
    return a->size.disk_bytes < b->size.disk_bytes ? 1 : -1;
}

/* The shard that an earlier request has chosen for @r, if it has not got there yet. Otherwise SHARDS_MAX. */
static uint32_t pending_shard(const struct disk_plan *plan, const struct metadata_replica *r)
{
    return r != NULL && r->renew && r->wanted_shard <= plan->n_shards ? r->wanted_shard - 1U : SHARDS_MAX;
}

/* What it has on the same disk counts as free, because an old copy is deleted first. The room for compaction lowers the
 * limit, of which only a part is in @plan->room_bytes. */
static int64_t needed_bytes(const struct disk_plan *plan, const struct disk_plan_replica *replica, uint32_t shard)
{
    if (replica == NULL) {
        return 0;
    }
    bool is_on_disk = replica->shard != SHARDS_MAX && plan->disk[replica->shard] == plan->disk[shard];
    int64_t spare_bytes = MUTANT(PLAN_IGNORES_SPARE_ROOM) ? 0 : replica->size.spare_bytes - plan->spare_bytes[shard];

    return replica->size.disk_bytes - (is_on_disk ? replica->held_bytes : 0) +
           (MAX(spare_bytes, 0) / 100 * WAL_LEVEL_WARN);
}

static void reserve(struct disk_plan *plan, const struct disk_plan_replica *replica, uint32_t shard)
{
    plan->room_bytes[plan->disk[shard]] -= needed_bytes(plan, replica, shard);
    plan->spare_bytes[shard] = MAX(plan->spare_bytes[shard], replica != NULL ? replica->size.spare_bytes : 0);
    plan->load[shard] += replica == NULL || replica->shard != shard;
}

static void add_shard(struct disk_plan *plan, uint32_t shard, const struct disk_plan_shard *measured)
{
    const struct shard_stats *stats = measured->stats;

    assert(stats->log_disk <= SHARDS_MAX);
    plan->disk[shard] = stats->log_disk;
    plan->load[shard] = measured->n_replicas;
    plan->room_bytes[plan->disk[shard]] +=
        (int64_t)(stats->log_bytes_max / 100 * WAL_LEVEL_WARN) - (int64_t)(stats->log_bytes - stats->log_dead_bytes);
    for (uint32_t i = 0; i < measured->n_replicas; i++) {
        const struct replica_size *r = &measured->replicas[i];

        plan->by_group[plan->n_replicas++] = (struct disk_plan_replica){*r, r->disk_bytes, shard};
        plan->spare_bytes[shard] = MAX(plan->spare_bytes[shard], r->spare_bytes);
    }
}

/* A copy gets what the leader has, and its part that has arrived will be packed like that. If the leader has not
 * answered, only the local size is known. */
static void add_leaders(struct disk_plan *plan, const struct cluster_log_ends *leaders)
{
    size_t n_local = plan->n_replicas;

    qsort(plan->by_group, n_local, sizeof *plan->by_group, by_group);
    for (uint32_t i = 0; leaders != NULL && i < leaders->n; i++) {
        const struct cluster_log_end *end = &leaders->ends[i];
        struct disk_plan_replica told = {.size = {.group = end->group,
                                                  .bytes = end->bytes,
                                                  .disk_bytes = end->disk_bytes,
                                                  .spare_bytes = end->spare_bytes},
                                         .shard = SHARDS_MAX};
        struct disk_plan_replica *local = bsearch(&told, plan->by_group, n_local, sizeof told, by_group);

        if (end->error == 0 && local == NULL) {
            plan->by_group[plan->n_replicas++] = told;
        } else if (end->error == 0 && end->bytes > local->size.bytes) {
            local->held_bytes = MIN(local->held_bytes, stored_part(end->disk_bytes, local->size.bytes, end->bytes));
            local->size = told.size;
        }
    }
    qsort(plan->by_group, plan->n_replicas, sizeof *plan->by_group, by_group);
}

/* Deducts what @replica still needs if it is being copied, or waits for its move. */
static void reserve_rest(struct disk_plan *plan, const struct disk_plan_replica *replica, bool knows_size)
{
    struct service *s = plan->service;
    const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(s), replica->size.group);
    const struct metadata_replica *own = p != NULL ? metadata_replica_on(p, service_self(s)) : NULL;
    uint32_t shard = pending_shard(plan, own);

    if (shard != SHARDS_MAX) {
        reserve(plan, replica, shard);
    } else if (own != NULL && service_replica_is_copying(s, p, own) && !MUTANT(PLAN_IGNORES_COPIES)) {
        struct service_replica_place place = service_replica_place(s, p);

        shard = (uint32_t)__builtin_ctz(place.target != 0 ? place.target : place.shard);
        reserve(plan, replica, shard);
        plan->room_bytes[plan->disk[shard]] = knows_size ? plan->room_bytes[plan->disk[shard]] : 0;
    }
}

int disk_plan_open(struct disk_plan *plan, struct service *s, const struct disk_plan_shard *shards,
                   const struct cluster_log_ends *leaders)
{
    size_t n = leaders != NULL ? leaders->n : 0;

    *plan = (struct disk_plan){.service = s, .n_shards = service_shards(s)};
    for (uint32_t i = 0; i < plan->n_shards; i++) {
        n += shards[i].n_replicas;
    }
    plan->largest = calloc(2 * n + 1, sizeof *plan->largest);
    if (plan->largest == NULL) {
        return ERR_NOMEM;
    }
    plan->by_group = plan->largest + n;
    for (uint32_t i = 0; i < plan->n_shards; i++) {
        add_shard(plan, i, &shards[i]);
    }
    add_leaders(plan, leaders);
    memcpy(plan->largest, plan->by_group, plan->n_replicas * sizeof *plan->largest);
    qsort(plan->largest, plan->n_replicas, sizeof *plan->largest, largest_first);
    for (size_t i = 0; i < plan->n_replicas; i++) {
        reserve_rest(plan, &plan->largest[i], leaders != NULL);
    }
    return 0;
}

void disk_plan_close(struct disk_plan *plan)
{
    free(plan->largest);
}

/* Of @targets, the shard with the fewest replicas on the disk with the most room. SHARDS_MAX: none has enough. */
static uint32_t best_shard(const struct disk_plan *plan, const struct disk_plan_replica *replica, uint32_t targets)
{
    uint32_t best = SHARDS_MAX;
    int64_t best_bytes = 0;

    for (uint32_t i = 0; i < plan->n_shards; i++) {
        int64_t left_bytes = plan->room_bytes[plan->disk[i]] - needed_bytes(plan, replica, i);

        if (!has_shard(targets, i) || left_bytes <= 0) {
            continue;
        }
        if (left_bytes > best_bytes || (left_bytes == best_bytes && plan->load[i] <= plan->load[best])) {
            best = i; /* among equals the last one, because shard 0 also serves the connections */
            best_bytes = left_bytes;
        }
    }
    return best;
}

/* A bit for each shard on a disk that hangs. An idle shard has not noticed that itself. */
static uint32_t hung_shards(const struct disk_plan *plan)
{
    uint32_t shards = 0;

    for (uint32_t i = 0; i < plan->n_shards; i++) {
        bool is_still = shards_condition(cluster_shards(service_cluster(plan->service)), i).is_still;

        for (uint32_t k = 0; is_still && k < plan->n_shards; k++) {
            shards |= plan->disk[k] == plan->disk[i] ? 1U << k : 0;
        }
    }
    return shards;
}

/* Whether the goal of @m, or else that of the partition, has a replica on @node. @r is the one that is there. */
static bool is_wanted(const struct control_move *m, const struct metadata_replica *r, uint32_t node)
{
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        if (m->nodes[i] == node) {
            return true;
        }
    }
    return m->n_nodes == 0 && r != NULL && !r->removing;
}

/* @is_there: the replica is on a shard that was asked for. */
static int check_replica(struct service *s, const struct metadata_partition *p, bool is_there, struct control_move *m)
{
    uint32_t self = service_self(s);
    const struct metadata_replica *r = metadata_replica_on(p, self);
    uint32_t replicas = m->n_nodes > 0 ? m->n_nodes : metadata_partition_wanted(p);

    if (!is_wanted(m, r, self)) {
        snprintf(m->text, sizeof m->text, "node %u has no replica of this partition, or is giving it up", self);
        return ERR_NOT_FOUND;
    }
    if (metadata_is_coordinator(p->group)) {
        snprintf(m->text, sizeof m->text, "a coordinator moves only with its whole log, while node %u is stopped",
                 self);
    } else if (p->topic->deleted_ms != 0) {
        snprintf(m->text, sizeof m->text, "its topic is deleted; to free the space now: cairn topic purge");
    } else if (!is_there && r != NULL && !r->adding && replicas < MOVE_RENEWAL_VOTERS_MIN) {
        snprintf(m->text, sizeof m->text,
                 "the partition has fewer than 3 replicas, so it must leave node %u and return: cairn partition move "
                 "TOPIC/PARTITION --to OTHER_NODES --wait, and then again with --to NODES --node %u --dir DIR",
                 self, self);
    } else {
        return 0;
    }
    return ERR_REFUSED;
}

int disk_plan_place(struct disk_plan *plan, const struct metadata_partition *p, uint32_t targets,
                    struct control_move *m)
{
    struct service *s = plan->service;
    const struct metadata_replica *r = metadata_replica_on(p, service_self(s));
    const struct disk_plan_replica key = {.size.group = p->group};
    const struct disk_plan_replica *replica = bsearch(&key, plan->by_group, plan->n_replicas, sizeof key, by_group);
    uint64_t local = control_local_replica(service_control(s), p->group);
    uint32_t pending = pending_shard(plan, r);

    m->disk = (struct control_disk_goal){.node = service_self(s), .shard = service_shard_of(s, p->group)};
    m->disk.bytes = replica != NULL ? (uint64_t)replica->size.bytes : 0;
    bool is_there = r != NULL && has_shard(targets, m->disk.shard);
    if (is_there && m->n_nodes == 0 && (!p->moves || r->removing || (!r->renew && local == r->replica))) {
        return ERR_EXISTS;
    }
    int rv = check_replica(s, p, is_there, m);
    if (rv != 0) {
        return rv;
    }
    if (is_there) {
        m->disk.placed_replica = local; /* this takes an earlier request back */
        return 0;
    }
    uint32_t hung = targets & hung_shards(plan);
    targets &= ~hung;
    if (hung != 0 && targets == 0) {
        snprintf(m->text, sizeof m->text, "the target disk hangs: check it (dmesg; iostat -x 1), or choose another");
        return ERR_IO;
    }
    if (pending != SHARDS_MAX && has_shard(targets, pending)) {
        m->disk.shard = pending; /* its room is reserved */
        return 0;
    }
    uint32_t best = best_shard(plan, replica, targets);
    if (best == SHARDS_MAX) {
        snprintf(m->text, sizeof m->text,
                 "with its %" PRIu64 " MiB the target would be %d%% full or more, counting copies under way and the "
                 "room for compaction: enlarge that disk, free space there, or add a disk",
                 replica != NULL ? (uint64_t)replica->size.disk_bytes >> 20 : 0, WAL_LEVEL_WARN);
        return ERR_NO_SPACE;
    }
    m->disk.shard = best;
    reserve(plan, replica, best);
    return 0;
}

static bool write_command(const struct disk_plan *plan, const struct metadata_partition *p,
                          const struct control_move *m, char *command, size_t size)
{
    const char *dir = service_log_dir(plan->service, m->disk.shard);
    char shard[16];
    bool is_plain = dir[strspn(dir, PLAIN_PATH_CHARACTERS)] == '\0'; /* a shell takes it as one word */

    snprintf(shard, sizeof shard, "%u", m->disk.shard);
    return (size_t)snprintf(command, size, "cairn partition move %s/%u --node %u %s %s", p->topic->name, p->partition,
                            m->disk.node, is_plain ? "--dir" : "--shard", is_plain ? dir : shard) < size;
}

/* A replica leaves its disk only while the partition's other nodes are well (node/control/move_plan.c). */
static bool would_wait(struct service *s, const struct metadata_partition *p)
{
    const struct cluster *c = service_cluster(s);

    for (const struct metadata_replica *r = p->replicas; r < p->replicas + p->n_replicas; r++) {
        if (r->node != service_self(s) &&
            (!service_node_presumed_alive(s, r->node) || !control_node_dependable(service_control(s), r->node) ||
             (cluster_log_full(c, r->node, p->group) && cluster_node_has_still_log(c, r->node)))) {
            return true;
        }
    }
    return false;
}

bool disk_plan_advise(struct disk_plan *plan, uint32_t shards, int64_t least_bytes, char *command, size_t size)
{
    int64_t bytes = 0;

    for (const struct disk_plan_replica *r = plan->largest; r < plan->largest + plan->n_replicas; r++) {
        const struct metadata_partition *p =
            metadata_fsm_stored_partition(service_metadata(plan->service), r->size.group);
        struct control_move m = {0};

        if (r->size.bytes == 0 || !has_shard(shards, r->shard) || p == NULL || p->moves ||
            would_wait(plan->service, p) || disk_plan_place(plan, p, ~shards, &m) != 0) {
            continue;
        }
        if (bytes == 0 && !write_command(plan, p, &m, command, size)) {
            return false;
        }
        bytes += r->held_bytes;
        if (bytes >= least_bytes) {
            return true;
        }
    }
    return false;
}
