#include "proto/plan/placement.h"

#include <assert.h>
#include <string.h>

#define MIX_ROUNDS 3

/* ---- the ranking ------------------------------------------------------------------------------------------------- */

typedef unsigned __int128 rank; /* lower is better */

/* Appends a criterion that decides among equal ranks. */
static rank then(rank before, uint32_t value, unsigned bits)
{
    return before << bits | value;
}

static rank state_rank(const struct placement_node *p)
{
    return p->leaving ? 2 : !p->alive;
}

/* @in_rack: how many other replicas of the partition are in the node's rack. */
static rank replica_rank(const struct placement_node *p, uint32_t in_rack, bool leads)
{
    rank r = then(state_rank(p), in_rack, 8);

    r = then(r, p->room, 2);
    r = then(r, !leads, 1);
    r = then(r, p->drained, 1);
    r = then(r, p->topic_replicas, 32);
    return then(r, p->replicas, 32);
}

static rank leader_rank(const struct placement_node *p)
{
    rank r = then(state_rank(p), p->room == RANK_ROOM_NONE, 1);

    r = then(r, p->drained, 1);
    r = then(r, p->topic_leaders, 32);
    r = then(r, p->leaders, 32);
    return then(r, p->replicas, 32);
}

/* For the first replica of a partition, which should also lead it. */
static rank first_rank(const struct placement_node *p)
{
    return then(state_rank(p), p->room, 2) << 120 | leader_rank(p);
}

/* How many of @replicas, other than @node itself, are in its rack. */
static uint32_t in_rack(const struct placement_node *nodes, uint32_t node, const uint32_t *replicas, uint32_t n)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < n && nodes[node].rack != 0; i++) {
        count += replicas[i] != node && nodes[replicas[i]].rack == nodes[node].rack;
    }
    return count;
}

uint32_t placement_best(const struct placement_node *nodes, uint32_t n, const uint32_t *others, uint32_t n_others,
                        uint64_t salt)
{
    uint32_t best = UINT32_MAX;
    rank best_rank = ~(rank)0;
    uint32_t first = n > 0 ? (uint32_t)(salt % n) : 0;

    for (uint32_t k = first; k < first + n; k++) {
        uint32_t i = k < n ? k : k - n;
        rank r = n_others == 0 ? first_rank(&nodes[i]) : replica_rank(&nodes[i], 0, false);
        if (r > best_rank || placement_has_node(others, n_others, i)) {
            continue; /* even in a rack of its own; comparing the racks takes longer */
        }
        if (n_others > 0) {
            r = replica_rank(&nodes[i], in_rack(nodes, i, others, n_others), false);
        }
        if (best == UINT32_MAX || r < best_rank || (r == best_rank && nodes[i].leaders < nodes[best].leaders)) {
            best = i;
            best_rank = r;
        }
    }
    return best;
}

uint32_t placement_worst(const struct placement_node *nodes, const uint32_t *replicas, uint32_t n_replicas,
                         uint32_t n_candidates, uint32_t leader)
{
    uint32_t worst = 0;
    rank worst_rank = 0;

    for (uint32_t i = 0; i < n_candidates; i++) {
        uint32_t node = replicas[i];
        rank r = replica_rank(&nodes[node], in_rack(nodes, node, replicas, n_replicas), node == leader);
        if (r > worst_rank) {
            worst = i;
            worst_rank = r;
        }
    }
    return worst;
}

bool placement_leads_better(const struct placement_node *a, const struct placement_node *b)
{
    return leader_rank(a) < leader_rank(b);
}

/* ---- one partition. The static functions name its nodes by their positions ----------------------------------------
 */

/* Returns @n if it is not there. */
static uint32_t position_of(const struct placement_node *nodes, uint32_t n, uint32_t node)
{
    uint32_t i = 0;

    while (i < n && nodes[i].node != node) {
        i++;
    }
    return i;
}

static void to_positions(const struct placement_node *nodes, uint32_t n, uint32_t *replicas, uint32_t n_replicas)
{
    for (uint32_t r = 0; r < n_replicas; r++) {
        replicas[r] = position_of(nodes, n, replicas[r]);
        assert(replicas[r] < n);
    }
}

static void to_ids(const struct placement_node *nodes, uint32_t *replicas, uint32_t n_replicas)
{
    for (uint32_t r = 0; r < n_replicas; r++) {
        replicas[r] = nodes[replicas[r]].node;
    }
}

static void swap(uint32_t *a, uint32_t *b)
{
    uint32_t value = *a;

    *a = *b;
    *b = value;
}

static void count_replica(struct placement_node *p, int change)
{
    p->replicas += (uint32_t)change;
    p->topic_replicas += (uint32_t)change;
}

static void prefer(struct placement_node *nodes, uint32_t *replicas, uint32_t replication)
{
    for (uint32_t r = 1; r < replication; r++) {
        if (placement_leads_better(&nodes[replicas[r]], &nodes[replicas[0]])) {
            swap(&replicas[0], &replicas[r]);
        }
    }
    nodes[replicas[0]].leaders++;
    nodes[replicas[0]].topic_leaders++;
}

static void extend(struct placement_node *nodes, uint32_t n, uint32_t kept, uint32_t replication, uint64_t salt,
                   uint32_t *replicas)
{
    for (uint32_t r = kept; r < replication; r++) {
        replicas[r] = placement_best(nodes, n, replicas, r, salt);
        count_replica(&nodes[replicas[r]], 1);
    }
    if (kept == 0) { /* leading takes no room, so the only node that has some must not lead the whole topic */
        prefer(nodes, replicas, replication);
    }
}

static bool is_possible(const struct placement_node *nodes, uint32_t n, uint32_t replication)
{
    uint32_t alive = 0;

    for (uint32_t i = 0; i < n; i++) {
        alive += nodes[i].alive;
    }
    return replication > 0 && replication <= PLACEMENT_REPLICAS_MAX && replication <= n && alive > replication / 2;
}

bool placement_extend(struct placement_node *nodes, uint32_t n, uint32_t kept, uint32_t replication, uint64_t salt,
                      uint32_t out[PLACEMENT_REPLICAS_MAX])
{
    assert(kept <= replication);
    if (!is_possible(nodes, n, replication)) {
        return false;
    }
    to_positions(nodes, n, out, kept);
    extend(nodes, n, kept, replication, salt, out);
    to_ids(nodes, out, replication);
    return true;
}

bool placement_choose(struct placement_node *nodes, uint32_t n, uint32_t replication, uint64_t salt,
                      uint32_t out[PLACEMENT_REPLICAS_MAX])
{
    return placement_extend(nodes, n, 0, replication, salt, out);
}

void placement_prefer(struct placement_node *nodes, uint32_t n, uint32_t *replicas, uint32_t replication)
{
    to_positions(nodes, n, replicas, replication);
    prefer(nodes, replicas, replication);
    to_ids(nodes, replicas, replication);
}

uint32_t placement_shrink(struct placement_node *nodes, uint32_t n, uint32_t replicas[PLACEMENT_REPLICAS_MAX],
                          uint32_t n_replicas, uint32_t replication)
{
    to_positions(nodes, n, replicas, n_replicas);
    uint32_t leader = replicas[0];
    while (n_replicas > replication) {
        uint32_t worst = placement_worst(nodes, replicas, n_replicas, n_replicas, leader);
        count_replica(&nodes[replicas[worst]], -1);
        n_replicas--;
        memmove(&replicas[worst], &replicas[worst + 1], (n_replicas - worst) * sizeof replicas[0]);
    }
    if (replicas[0] != leader) {
        prefer(nodes, replicas, n_replicas);
    }
    to_ids(nodes, replicas, n_replicas);
    return n_replicas;
}

void placement_count_in_topic(struct placement_node *nodes, uint32_t n, uint32_t node, bool leads)
{
    uint32_t i = position_of(nodes, n, node);

    if (i < n) {
        nodes[i].topic_replicas++;
        nodes[i].topic_leaders += leads;
    }
}

/* ---- many partitions --------------------------------------------------------------------------------------------- */

static void list_others(const uint32_t *replicas, uint32_t replication, uint32_t skipped, uint32_t *others)
{
    for (uint32_t i = 0; i < replication - 1; i++) {
        others[i] = replicas[i + (i >= skipped)];
    }
}

/* Moves followers to nodes with a better rank. Such nodes remain because the last leaders are chosen without regard to
 * their replicas. Returns whether it has moved one, which may allow a move in another partition. */
static bool improve(struct placement_node *nodes, uint32_t n, uint32_t *replicas, uint32_t replication)
{
    uint32_t others[PLACEMENT_REPLICAS_MAX];
    bool improved = false;

    for (uint32_t r = 1; r < replication; r++) {
        uint32_t own = replicas[r];
        list_others(replicas, replication, r, others);
        count_replica(&nodes[own], -1);
        uint32_t best = placement_best(nodes, n, others, replication - 1, 0);
        if (replica_rank(&nodes[best], in_rack(nodes, best, others, replication - 1), false) <
            replica_rank(&nodes[own], in_rack(nodes, own, others, replication - 1), false)) {
            replicas[r] = best;
            improved = true;
        }
        count_replica(&nodes[replicas[r]], 1);
    }
    return improved;
}

/* Whether the partition is as safe with @node in place of replicas[r]. */
static bool can_replace(const struct placement_node *nodes, const uint32_t *replicas, uint32_t replication, uint32_t r,
                        uint32_t node)
{
    const struct placement_node *own = &nodes[replicas[r]];
    uint32_t others[PLACEMENT_REPLICAS_MAX];

    list_others(replicas, replication, r, others);
    return !placement_has_node(replicas, replication, node) && state_rank(&nodes[node]) == state_rank(own) &&
           nodes[node].room == own->room && nodes[node].drained == own->drained &&
           in_rack(nodes, node, others, replication - 1) <= in_rack(nodes, replicas[r], others, replication - 1);
}

/* A number below @limit, from Knuth's linear congruential generator MMIX. */
static uint32_t draw(uint64_t *state, uint32_t limit)
{
    *state = *state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)((*state >> 32) * limit >> 32);
}

/* Nodes that take turns form the same few sets again and again. If one of them is lost, only the others of its set can
 * take over its leaderships, and only the rest can take its replicas. So random pairs of partitions exchange followers,
 * which changes no node's counts. */
static void mix(const struct placement_node *nodes, uint32_t replication, uint64_t salt,
                uint32_t (*partitions)[PLACEMENT_REPLICAS_MAX], uint32_t count)
{
    for (uint32_t i = 0; i < MIX_ROUNDS * count; i++) {
        uint32_t *a = partitions[i % count];
        for (uint32_t r = 1; r < replication; r++) {
            uint32_t *b = partitions[draw(&salt, count)];
            uint32_t k = 1 + draw(&salt, replication - 1);
            if (can_replace(nodes, a, replication, r, b[k]) && can_replace(nodes, b, replication, k, a[r])) {
                swap(&a[r], &b[k]);
            }
        }
    }
}

bool placement_choose_many(struct placement_node *nodes, uint32_t n, uint32_t replication, uint64_t salt,
                           uint32_t (*out)[PLACEMENT_REPLICAS_MAX], uint32_t count)
{
    if (!is_possible(nodes, n, replication)) {
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        extend(nodes, n, 0, replication, salt + i, out[i]);
    }
    for (uint32_t i = 0, unchanged = 0; unchanged < count; i = (i + 1) % count) {
        unchanged = improve(nodes, n, out[i], replication) ? 0 : unchanged + 1;
    }
    mix(nodes, replication, salt, out, count);
    for (uint32_t i = 0; i < count; i++) {
        to_ids(nodes, out[i], replication);
    }
    return true;
}
