#include "node/service/admin/service_disks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/control/disks.h"
#include "node/service/admin/disk_plan.h"
#include "node/service/service_internal.h"

static size_t without_end_slashes(const char *path, size_t size)
{
    while (size > 1 && path[size - 1] == '/') {
        size--;
    }
    return size;
}

uint32_t service_disks_shards(const struct service *s, const char *path, size_t size)
{
    size = without_end_slashes(path, size);
    for (uint32_t i = 0; i < service_shards(s); i++) {
        const char *dir = service_log_dir(s, i);

        if (size > 0 && without_end_slashes(dir, strlen(dir)) == size && memcmp(dir, path, size) == 0) {
            return service_log_dir_shards(s, i);
        }
    }
    return 0;
}

uint32_t service_disks_shards_with_room(const struct service *s)
{
    uint32_t shards = 0;

    for (uint32_t i = 0; i < service_shards(s); i++) {
        shards |= cluster_shard_full(service_cluster(s), i) ? 0 : 1U << i;
    }
    return shards;
}

bool service_replica_is_copying(const struct service *s, const struct metadata_partition *p,
                                const struct metadata_replica *r)
{
    return control_replica_is_copying(service_control(s), p, r);
}

struct service_replica_place service_replica_place(const struct service *s, const struct metadata_partition *p)
{
    const struct metadata_replica *r = metadata_replica_on(p, service_self(s));
    struct service_replica_place place = {.shard = 1U << service_shard_of(s, p->group)};

    if (r == NULL || r->wanted_shard == 0 || r->wanted_shard > service_shards(s)) {
        return place;
    }
    if (r->renew || control_local_replica(service_control(s), p->group) != r->replica) {
        place.source = place.shard;
        place.target = 1U << (r->wanted_shard - 1);
    } else if (!r->adding && service_replica_is_copying(s, p, r)) {
        place.source = control_former_shards(service_control(s), p->group);
        place.target = place.shard; /* not the wanted one, if that was nearly full */
    }
    return place;
}

int service_ends_compare(const void *left, const void *right)
{
    const struct cluster_log_end *a = left;
    const struct cluster_log_end *b = right;

    return (a->group > b->group) - (a->group < b->group);
}

void service_ask_leaders(struct service *s, struct cluster_log_ends *ask)
{
    uint32_t n = 0;

    qsort(ask->ends, ask->n, sizeof *ask->ends, service_ends_compare);
    for (uint32_t i = 0; i < ask->n; i++) {
        if (n == 0 || ask->ends[i].group != ask->ends[n - 1].group) {
            ask->ends[n++] = (struct cluster_log_end){.group = ask->ends[i].group, .offset = INT64_MAX};
        }
    }
    ask->n = n;
    cluster_log_ends(service_cluster(s), ask);
}

static void place_named(struct service_disks *d, struct disk_plan *plan)
{
    for (uint32_t i = 0; i < d->move.n; i++) {
        struct control_move *m = &d->move.moves[i];
        const struct metadata_partition *p = control_partition(service_control(plan->service), m->topic, m->partition);

        if (m->error == 0 && p != NULL) { /* control_move() refuses an unknown one */
            m->error = disk_plan_place(plan, p, d->targets[i], m);
        }
        bool is_absent = m->error == (p != NULL ? ERR_NOT_FOUND : 0);
        if (d->remembers && is_absent &&
            disks_request(service_control(plan->service), m->topic, m->partition, d->targets[i]) != 0) {
            m->error = ERR_NOMEM;
        }
    }
}

/* The largest come first, while there is most room for them. */
static int place_all(struct service_disks *d, struct disk_plan *plan)
{
    size_t most = MIN(plan->n_replicas, SERVICE_MOVES_MAX);

    d->move.moves = calloc(most + 1, sizeof *d->move.moves);
    d->names = calloc(most + 1, sizeof *d->names);
    if (d->move.moves == NULL || d->names == NULL) {
        return ERR_NOMEM;
    }
    for (const struct disk_plan_replica *r = plan->largest; r < plan->largest + plan->n_replicas; r++) {
        const struct metadata_partition *p =
            metadata_fsm_stored_partition(service_metadata(plan->service), r->size.group);
        const struct metadata_replica *own = p != NULL ? metadata_replica_on(p, service_self(plan->service)) : NULL;

        if ((d->sources >> r->shard & 1) == 0 || own == NULL || own->removing) {
            continue;
        }
        if (d->move.n == most) {
            d->omitted++;
            continue;
        }
        struct control_move *m = &d->move.moves[d->move.n];
        snprintf(d->names[d->move.n], sizeof d->names[0], "%s", p->topic->name);
        m->topic = d->names[d->move.n++];
        m->partition = p->partition;
        m->group = p->group;
        m->error = disk_plan_place(plan, p, d->targets[0] & ~d->sources, m);
    }
    return 0;
}

static int plan_moves(struct service_disks *d)
{
    struct disk_plan_shard shards[SHARDS_MAX];
    struct shard_stats *stats[SHARDS_MAX];
    struct disk_plan plan = {0};

    for (uint32_t i = 0; i < d->n_shards; i++) {
        if (d->shards[i].replicas == NULL) {
            return ERR_NOMEM;
        }
        stats[i] = &d->shards[i].stats.stats;
        shards[i] = (struct disk_plan_shard){stats[i], d->shards[i].replicas, d->shards[i].n_replicas};
    }
    shard_stats_divide_limits(stats, d->n_shards);
    int rv = d->leaders.ends != NULL ? disk_plan_open(&plan, d->move.service, shards, &d->leaders) : ERR_NOMEM;
    if (rv == 0 && d->sources != 0) {
        rv = place_all(d, &plan);
    } else if (rv == 0) {
        place_named(d, &plan);
    }
    disk_plan_close(&plan);
    return rv;
}

static void prepare(struct service_move *move)
{
    struct service_disks *d = container_of(move, struct service_disks, move);

    d->error = move->service->ending ? ERR_SHUTDOWN : plan_moves(d);
    for (uint32_t i = 0; d->error != 0 && i < move->n; i++) {
        move->moves[i].error = d->error; /* without its disk, a move would mean a cancellation */
    }
}

static void measure(struct shard *shard, struct shard_op *op)
{
    struct disks_shard *part = container_of(op, struct disks_shard, stats.op);

    part->replicas = replica_sizes(shard, &part->n_replicas);
    shard_stats_run(shard, op); /* completes the op */
}

static void release(struct service_disks *d)
{
    if (--d->pending == 0) {
        service_move(d->move.service, d->ctx, &d->move);
    }
}

static void measure_done(struct shard_op *op)
{
    release(container_of(op, struct disks_shard, stats.op)->disks);
}

static void leaders_answered(struct cluster_log_ends *leaders)
{
    release(container_of(leaders, struct service_disks, leaders));
}

/* A replica that is to move may be far behind, or not be here yet. So their leaders are asked, too. */
static void ask_leaders(struct service *s, struct service_disks *d)
{
    const struct metadata_fsm *m = service_metadata(s);
    struct cluster_log_end *ends = calloc((size_t)metadata_fsm_partition_count(m) + d->move.n + 1, sizeof *ends);
    uint32_t n = 0;

    if (ends == NULL) {
        return;
    }
    metadata_for_each_partition (p, m) {
        const struct metadata_replica *own = metadata_replica_on(p, service_self(s));

        if (own != NULL && !metadata_is_coordinator(p->group) &&
            (own->renew || service_replica_is_copying(s, p, own) ||
             (d->sources >> service_shard_of(s, p->group) & 1) != 0)) {
            ends[n++].group = p->group;
        }
    }
    for (uint32_t i = 0; i < d->move.n; i++) {
        const struct control_move *move = &d->move.moves[i];
        const struct metadata_partition *p =
            move->error == 0 ? control_partition(service_control(s), move->topic, move->partition) : NULL;

        if (p != NULL) {
            ends[n++].group = p->group;
        }
    }
    d->leaders = (struct cluster_log_ends){.ends = ends, .n = n, .done = leaders_answered};
    d->pending++;
    service_ask_leaders(s, &d->leaders);
}

void service_disks_move(struct service *s, const struct service_context *ctx, struct service_disks *d)
{
    service_enter(ctx);
    d->ctx = ctx;
    d->move.service = s;
    d->move.prepare = prepare;
    d->n_shards = s->ending ? 0 : service_shards(s);
    d->pending = d->n_shards + 1; /* one for this loop: answers may come inside the calls */
    for (uint32_t i = 0; i < d->n_shards; i++) {
        d->shards[i].disks = d;
        d->shards[i].stats.op.run = measure;
        d->shards[i].stats.op.done = measure_done;
        service_ask_shard(s, i, &d->shards[i].stats.op);
    }
    if (!s->ending) {
        ask_leaders(s, d);
    }
    release(d);
}

void service_disks_close(struct service_disks *d)
{
    for (uint32_t i = 0; i < d->n_shards; i++) {
        free(d->shards[i].replicas);
    }
    free(d->leaders.ends);
    if (d->sources != 0) {
        free(d->move.moves);
        free(d->names);
    }
}
