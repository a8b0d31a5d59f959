/* Grants disk space for this node's new replicas. The requests are collected, the shards are measured one after the
 * other, and then all requests are decided together. See reserve.h. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/log_limits.h"
#include "node/control/control_internal.h"
#include "node/control/reserve.h"
#include "node/shard/partition/partition_lag.h"
#include "proto/base/copy_limit.h"
#include "proto/base/mutant.h"
#include "proto/base/stored_size.h"
#include "proto/native/recover.pb-c.h"
#include "raft/wal/wal.h"

#define RESPONSE_BYTES_MAX 16
#define COPY_BYTES_MAX (UINT64_C(1) << 50) /* so that sums cannot overflow */

struct reservation {
    struct reserve_copy copy;
    uint32_t disk;
    uint64_t arrived_bytes; /* at the last measurement, by what they will take once they are packed */
    uint64_t until_ms;
    bool is_granted; /* otherwise @leader waits for the response to @request_id */
    uint32_t leader;
    uint64_t request_id;
    UT_hash_handle hh;
};

struct disk_fill {
    uint64_t limit_bytes;
    uint64_t kept_bytes;     /* by which compaction has lowered the limit */
    uint64_t required_bytes; /* that are not freed when space is short */
    uint64_t reserved_bytes; /* still to arrive */
};

struct reserve_measurement {
    struct shard_op op;
    struct control *control;
    struct disk_fill disks[SHARDS_MAX];
    /* of the shard that is being measured */
    uint32_t shard;
    struct wal_space space;
    struct replica_size *sizes;
    uint32_t n_sizes;
};

/* A disk has the number of its first shard. */
static uint32_t disk_of(const struct control *c, uint32_t shard)
{
    uint32_t first = 0;

    while (strcmp(cluster_log_dir(c->cluster, first), cluster_log_dir(c->cluster, shard)) != 0) {
        first++;
    }
    return first;
}

static struct reservation *find(const struct control *c, uint64_t group)
{
    struct reservation *r;

    HASH_FIND(hh, c->reserve.reservations, &group, sizeof group, r);
    return r;
}

static void drop(struct control *c, struct reservation *r)
{
    HASH_DEL(c->reserve.reservations, r);
    free(r);
}

static void respond(struct control *c, uint32_t leader, uint64_t id, bool granted, uint64_t missing_bytes)
{
    Cairn__Native__ReserveResponse m = CAIRN__NATIVE__RESERVE_RESPONSE__INIT;
    uint8_t bytes[RESPONSE_BYTES_MAX];

    m.granted = granted;
    m.missing_bytes = missing_bytes;
    cluster_answer(c->cluster, leader, id, bytes, cairn__native__reserve_response__pack(&m, bytes));
}

/* ---- deciding ---------------------------------------------------------------------------------------------------- */

/* This plans the live data. Each write of a copy still needs free space, and waits for the cleaner
 * (raft/group/space.c). A copy that is refused only because of reservations is tried again: they count partly copied
 * extracts twice, and their moves may be cancelled. */
static void decide(struct control *c, struct reservation *r, struct disk_fill *disk)
{
    uint64_t max_bytes = copy_max_bytes(disk->limit_bytes, disk->kept_bytes, r->copy.spare_bytes, r->copy.max_percent);
    uint64_t bytes = disk->required_bytes + r->copy.bytes;

    r->is_granted = bytes + disk->reserved_bytes <= max_bytes || (bytes <= max_bytes && MUTANT(ROOM_PROMISED_TWICE));
    respond(c, r->leader, r->request_id, r->is_granted, bytes - MIN(bytes, max_bytes));
    if (r->is_granted) {
        disk->reserved_bytes += r->copy.bytes;
    } else {
        drop(c, r);
    }
}

static void decide_all(struct control *c, struct disk_fill *disks)
{
    struct reservation *r;
    struct reservation *next;

    HASH_ITER (hh, c->reserve.reservations, r, next) {
        if (r->is_granted) {
            disks[r->disk].reserved_bytes += r->copy.bytes - MIN(r->copy.bytes, r->arrived_bytes);
        }
    }
    HASH_ITER (hh, c->reserve.reservations, r, next) {
        if (!r->is_granted) {
            decide(c, r, &disks[r->disk]);
        }
    }
}

/* ---- measuring --------------------------------------------------------------------------------------------------- */

static void measure_run(struct shard *shard, struct shard_op *op)
{
    struct reserve_measurement *m = container_of(op, struct reserve_measurement, op);

    wal_space(shard_wal(shard), &m->space);
    m->sizes = replica_sizes(shard, &m->n_sizes);
    shard_op_complete(op);
}

static void measure_done(struct shard_op *op)
{
    struct reserve_measurement *m = container_of(op, struct reserve_measurement, op);
    struct control *c = m->control;
    struct disk_fill *disk = &m->disks[disk_of(c, m->shard)];
    uint64_t freeable_bytes = m->space.own_dead_bytes;

    assert(c->reserve.measurement == m);
    for (uint32_t i = 0; i < m->n_sizes; i++) {
        struct reservation *r = find(c, m->sizes[i].group);
        if (r != NULL) {
            r->arrived_bytes = (uint64_t)stored_part(m->sizes[i].plain_bytes, (int64_t)r->copy.bytes,
                                                     (int64_t)(r->copy.bytes + r->copy.saved_bytes));
        }
        freeable_bytes += (uint64_t)(m->sizes[i].disk_bytes - m->sizes[i].required_bytes);
    }
    free(m->sizes);
    m->sizes = NULL;
    disk->limit_bytes = m->space.limit_bytes;
    disk->kept_bytes = m->space.kept_bytes;
    disk->required_bytes += m->space.own_bytes - MIN(m->space.own_bytes, freeable_bytes);
    m->shard++;
    if (m->shard < shards_count(c->shards) && !c->closing) {
        shards_submit_to(c->shards, m->shard, &m->op);
        return;
    }
    decide_all(c, m->disks); /* a node that is closing sends no responses */
    c->reserve.measurement = NULL;
    free(m);
}

void reserve_target_tick(struct control *c, uint64_t now_ms)
{
    struct reservation *r;
    struct reservation *next;
    bool has_request = false;

    HASH_ITER (hh, c->reserve.reservations, r, next) {
        has_request |= !r->is_granted;
        if (now_ms >= r->until_ms || control_local_replica(c, r->copy.group) != r->copy.replica) {
            drop(c, r);
        }
    }
    if (!has_request || c->reserve.measurement != NULL) {
        return;
    }
    struct reserve_measurement *m = calloc(1, sizeof *m);
    if (m != NULL) {
        m->op = (struct shard_op){.run = measure_run, .done = measure_done};
        m->control = c;
        c->reserve.measurement = m;
        shards_submit_to(c->shards, 0, &m->op);
    }
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

/* NULL: the replica has no disk yet, or out of memory. */
static struct reservation *replace(struct control *c, const Cairn__Native__ReserveRequest *m)
{
    const struct local *l = reconcile_find(c, m->group);
    struct reservation *r = find(c, m->group);

    if (l == NULL || control_local_replica(c, m->group) != m->replica) {
        return NULL;
    }
    if (r != NULL) {
        drop(c, r);
    }
    r = calloc(1, sizeof *r);
    if (r == NULL) {
        return NULL;
    }
    r->copy = (struct reserve_copy){.group = m->group,
                                    .replica = m->replica,
                                    .bytes = MIN(m->bytes, COPY_BYTES_MAX),
                                    .saved_bytes = MIN(m->saved_bytes, COPY_BYTES_MAX),
                                    .spare_bytes = m->spare_bytes,
                                    .max_percent = MIN(m->max_percent, 100)};
    if (!cluster_log_compresses(c->cluster)) {
        r->copy.bytes += r->copy.saved_bytes;
        r->copy.saved_bytes = 0;
    }
    r->disk = disk_of(c, l->shard);
    r->until_ms = env_now_ms(c->env) + RESERVE_EXPIRY_MS;
    r->is_granted = m->has_begun;
    HASH_ADD(hh, c->reserve.reservations, copy.group, sizeof r->copy.group, r);
    if (r->hh.tbl == NULL) {
        free(r);
        return NULL;
    }
    return r;
}

void reserve_serve(void *control, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    Cairn__Native__ReserveRequest *m = cairn__native__reserve_request__unpack(NULL, size, bytes);
    struct reservation *r = m != NULL ? replace(control, m) : NULL;

    if (r == NULL || r->is_granted) {
        respond(control, node, id, r != NULL, 0);
    } else {
        r->leader = node;
        r->request_id = id;
    }
    cairn__native__reserve_request__free_unpacked(m, NULL);
}

void reserve_target_free(struct control *c)
{
    while (c->reserve.reservations != NULL) {
        drop(c, c->reserve.reservations);
    }
    if (c->reserve.measurement != NULL) {
        free(c->reserve.measurement->sizes);
        free(c->reserve.measurement);
    }
}
