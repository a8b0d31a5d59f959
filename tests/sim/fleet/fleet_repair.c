/* All replicas of a partition rot at the same time, each at other entries. The scrub must find them, and each must get
 * its very bytes back. The oracles are not told that disks have lied, so no replica may stop, unless it alone keeps a
 * damaged entry. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/cluster_internal.h"
#include "node/fsm/cluster_features.h"
#include "proto/base/crc32c.h"
#include "raft/group/internal.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/fleet/fleet_internal.h"
#include "tests/sim/oracle/oracle_internal.h"
#include "tests/sim/oracle/stored_entry.h"

#define SPOTS_MAX 6
#define LIMIT_S 90

struct spot {
    struct fleet_node *node;
    uint64_t index;
    uint32_t crc; /* of the payload, before */
    struct stored_entry stored;
};

static struct group *replica_on(const struct fleet_node *n, uint64_t group)
{
    struct shards *shards = fleet_node_shards(n);

    return shards == NULL ? NULL : group_host_find(shard_host(shards_of_group(shards, group)), group);
}

static const struct wal_index *index_of(const struct spot *s, const struct group *g)
{
    return &(s->index < ENTRY_EXTRACT_INDEX ? g->wal : g->extracts.log)->index;
}

/* Where the entry is on disk, and the checksum of the payload that stands there. False: no such batch is kept. */
static bool peek(struct spot *s, struct group *g)
{
    const struct wal_index *index = index_of(s, g);

    if (!stored_entry_find(index, s->index, &s->stored) || wal_index_at(index, s->index)->kind != ENTRY_BATCH) {
        return false;
    }
    struct entry *entry = stored_entry_read(index, s->index);
    s->crc = entry == NULL ? 0 : crc32c(0, entry->data, entry->length);
    entry_release(entry);
    return true;
}

/* ---- a peer whose log has another entry at that index ---- */

static struct {
    int (*send)(void *data, uint32_t node, bool urgent, uint64_t group, const uint8_t *header, size_t size,
                struct entry *const *entries, size_t n);
    unsigned left;
} stale;

/* A deposed leader has such entries only for a moment, so the first answers are changed into what it would say. */
static int send_stale(void *data, uint32_t node, bool urgent, uint64_t group, const uint8_t *header, size_t size,
                      struct entry *const *entries, size_t n)
{
    struct buf *buf = header[0] == REPAIR_FORMAT && n == 1 && stale.left > 0 ? buf_new(NULL, entries[0]->length) : NULL;
    struct entry *other;
    int rv;

    if (buf == NULL) {
        return stale.send(data, node, urgent, group, header, size, entries, n);
    }
    stale.left--;
    memset(buf->data, 'x', entries[0]->length);
    other = entry_new(entries[0]->kind, buf, buf->data, entries[0]->length);
    other->group = group;
    other->index = entries[0]->index;
    other->term = entries[0]->term - 1;
    rv = stale.send(data, node, urgent, group, header, size, &other, 1);
    entry_release(other);
    buf_release(buf);
    return rv;
}

/* ---- the run ---- */

/* The partition with the most entries that all its replicas keep: [*first, *last]. 0: there is none. */
static uint64_t choose_group(struct fleet *c, uint64_t *first, uint64_t *last)
{
    uint64_t best = 0;

    *first = *last = 0;
    list_for_each (pos, metadata_fsm_topics(cluster_metadata(node_cluster(c->nodes[0].node)))) {
        const struct metadata_partition *p = list_entry(pos, struct metadata_topic, link)->partitions;
        uint64_t from = 0;
        uint64_t to = p->n_replicas >= 3 && !p->moves ? UINT64_MAX : 0;
        for (uint32_t i = 0; i < p->n_replicas && to > 0; i++) {
            const struct group *g = replica_on(&c->nodes[p->replicas[i].node - 1], p->group);
            to = g == NULL ? 0 : g->applied < to ? g->applied : to;
            from = g != NULL && g->wal->index.first > from ? g->wal->index.first : from;
        }
        if (to > from + SPOTS_MAX && to - from > *last - *first) {
            best = p->group;
            *first = from;
            *last = to;
        }
    }
    return best;
}

static void forget_cache(struct fleet *c, uint64_t group)
{
    stale.left = 2;
    for (unsigned i = 0; i < c->n; i++) {
        struct group *g = replica_on(&c->nodes[i], group);
        if (g != NULL) {
            wal_cache_shrink(g->host->wal, 0);
            stale.send = g->host->params.send;
            g->host->params.send = send_stale;
        }
    }
}

static void check_spot(struct fleet *c, const struct spot *before, uint64_t group)
{
    struct spot now = *before;
    struct group *g;

    for (unsigned s = 0; sim_node_file_size(now.node->machine, before->stored.path) != UINT64_MAX; s++) {
        if (s == LIMIT_S) {
            oracle_violation(c->oracle, "node %u still has %s, where entry %" PRIu64 " of group %" PRIu64 " has rotted",
                             now.node->i + 1, before->stored.path, now.index, group);
        }
        sim_world_run_for(c->world, SIM_S);
    }
    g = replica_on(now.node, group);
    if (g != NULL && peek(&now, g) && now.crc != before->crc) {
        oracle_violation(c->oracle, "group %" PRIu64 ": node %u has other bytes in entry %" PRIu64 " after its repair",
                         group, now.node->i + 1, now.index);
    }
}

/* A run is damaged as a whole, so two spots may hit the same entries. */
static bool overlaps(const struct spot *s, const struct spot *others, unsigned n)
{
    for (const struct spot *other = others; other < others + n; other++) {
        if (s->stored.first <= other->stored.last && other->stored.first <= s->stored.last) {
            return true;
        }
    }
    return false;
}

/* A start reads the changes of members, the last entry and the head of the extract, and stops without them. */
static bool is_read_by_start(const struct spot *s, const struct group *g)
{
    const struct wal_index *index = index_of(s, g);

    for (uint64_t i = MAX(s->stored.first, index->first); i <= MIN(s->stored.last, index->last); i++) {
        uint8_t kind = wal_index_at(index, i)->kind;
        if (i == index->last || kind == ENTRY_CHANGE || (i >= ENTRY_EXTRACT_INDEX && kind != ENTRY_BATCH)) {
            return true;
        }
    }
    return false;
}

/* Damages spots[n], unless that would hit an entry of an earlier spot. A start cannot pass over a rotten header, so only
 * payloads rot before a @restart. */
static bool rot_spot(struct fleet *c, struct spot *spots, unsigned n, struct group *g, bool restart)
{
    struct spot *s = &spots[n];

    if (g == NULL || !g->host->wal->closed_off || g->host->wal->flush.running || !peek(s, g) || overlaps(s, spots, n)) {
        return false;
    }
    if (restart && s->stored.is_packed && is_read_by_start(s, g)) {
        return false;
    }
    uint64_t at = fleet_draw(c, restart ? s->stored.payload : s->stored.begin, s->stored.end - 1);
    oracle_trace(c->oracle, "cluster: entry %" PRIu64 " of group %" PRIu64 " rots on n%u: %s at %" PRIu64, s->index,
                 g->id, s->node->i + 1, s->stored.path, at);
    oracle_counts(c->oracle)->entries_rotted++;
    oracle_counts(c->oracle)->runs_rotted += s->stored.is_packed;
    return sim_node_flip_bit(s->node->machine, s->stored.path, at, (unsigned)fleet_draw(c, 0, 7));
}

static void check_spots(struct fleet *c, const struct spot *spots, unsigned n, uint64_t group, bool restart)
{
    for (unsigned i = 0; restart && i < c->n; i++) {
        sim_world_run_for(c->world, fleet_draw(c, 0, 700) * SIM_MS);
        sim_node_kill(c->nodes[i].machine, SIM_END_POWER);
        fleet_node_start(&c->nodes[i]);
    }
    sim_world_run_for(c->world, SIM_S);
    for (unsigned i = 0; i < n; i++) {
        check_spot(c, &spots[i], group);
    }
}

/* If all extracts of the compacted partition are equal, each rots at another entry. Otherwise one stays whole; in some
 * runs they are only made to look different. */
static void rot_extracts(struct fleet *c, const struct metadata_partition *p, bool restart)
{
    struct group *groups[3];
    struct spot spots[3];
    bool equal = fleet_draw(c, 0, 1) == 0;
    uint64_t place = fleet_draw(c, 0, 1000);
    unsigned n = 0;

    for (unsigned i = 0; i < 3; i++) {
        groups[i] = p->n_replicas == 3 && !p->moves ? replica_on(&c->nodes[p->replicas[i].node - 1], p->group) : NULL;
        if (groups[i] == NULL || groups[i]->extracts.now.end - groups[i]->extracts.now.first < 3) {
            return;
        }
        equal = equal && groups[i]->extracts.print == groups[0]->extracts.print;
    }
    for (unsigned i = equal ? 0 : 1; i < 3; i++) {
        struct group_extracts *x = &groups[i]->extracts;
        x->print += equal ? 0 : i;
        spots[n] = (struct spot){.node = &c->nodes[p->replicas[i].node - 1],
                                 .index = x->now.first + (place + i) % (x->now.end - x->now.first)};
        if (rot_spot(c, spots, n, groups[i], restart)) {
            struct seen_replica *r = oracle_get_replica(c->oracle, spots[n].node->i, p->group);
            r->rotted_first = spots[n].stored.first;
            r->rotted_last = spots[n++].stored.last;
        }
        wal_cache_shrink(groups[i]->host->wal, 0);
    }
    oracle_counts(c->oracle)->extracts_rotted += n;
    check_spots(c, spots, n, p->group, restart);
}

static void note_damage(struct fleet *c, const struct spot *s, const struct group *g)
{
    struct seen_replica *r = oracle_get_replica(c->oracle, s->node->i, g->id);

    if (r->damaged.replica != g->replica) { /* The spots are in the order of the log. */
        r->damaged = (typeof(r->damaged)){.replica = g->replica, .first = MAX(s->stored.first, g->wal->index.first)};
    }
}

static void rot_logs(struct fleet *c, bool restart)
{
    struct spot spots[SPOTS_MAX];
    uint64_t first, last;
    uint64_t group = choose_group(c, &first, &last);
    uint64_t stride = (last - first) / SPOTS_MAX;
    unsigned n = 0;

    if (group == 0) {
        return;
    }
    for (unsigned i = 0; i < SPOTS_MAX; i++) {
        spots[n] =
            (struct spot){.node = &c->nodes[i % c->n], .index = first + i * stride + fleet_draw(c, 0, stride - 1)};
        struct group *g = replica_on(spots[n].node, group);
        if (rot_spot(c, spots, n, g, restart)) {
            note_damage(c, &spots[n++], g);
        }
    }
    forget_cache(c, group);
    check_spots(c, spots, n, group, restart);
}

void fleet_repairs(struct fleet *c)
{
    const struct metadata_fsm *m = cluster_metadata(node_cluster(c->nodes[0].node));
    const struct metadata_topic *keys = metadata_fsm_topic_named(m, ORACLE_KEYS_TOPIC);
    bool restart = fleet_draw(c, 0, 1) == 0;

    if (keys != NULL && fleet_draw(c, 0, 1) == 0) {
        rot_extracts(c, keys->partitions, restart);
    } else {
        rot_logs(c, restart);
    }
}
