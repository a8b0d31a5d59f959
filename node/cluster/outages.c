#include "node/cluster/outages.h"

#include <sys/param.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/condition.h"
#include "raft/transport/quality.h"

#define SETTLED_MS 1000 /* without a further move, so that the metadata names all successors */
#define STAGGER_MS 1000
#define STALE_MS 30000 /* after this time, the clients' own timeouts are about to end their wait */

void outages_note_deposed(struct cluster *c, uint64_t group, uint32_t node)
{
    struct cluster_peer *p = cluster_peers_find(c, node);

    if (p != NULL && group != METADATA_GROUP) {
        p->outage.deposed_ms = env_now_ms(c->env);
    }
}

bool cluster_node_just_resigned(const struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);

    if (p == NULL || p->outage.deposed_ms == 0 || env_now_ms(c->env) - p->outage.deposed_ms >= STALE_MS ||
        (cluster_node_condition(c, node) & NODE_LISTENER_UNREACHABLE) == 0) {
        return false;
    }
    for (const struct leader *l = c->leaders.table; l != NULL; l = l->hh.next) {
        if (l->node == node) {
            return false;
        }
    }
    return true;
}

/* Every other node reports later. A client that loses all its working connections at once can only ask the silent node.
 */
static uint64_t delay_ms(const struct cluster *c)
{
    uint64_t rank = 0;

    for (const struct cluster_peer *p = c->peers; p != NULL; p = p->hh.next) {
        rank += p->node < c->node && cluster_node_alive(c, p->node);
    }
    return rank % 2 * STAGGER_MS;
}

static bool strands_clients(const struct cluster *c, const struct cluster_peer *p, uint64_t deposed_ago_ms)
{
    uint64_t silent_ms = transport_peer_silent_ms(c->transport, p->node);
    struct transport_quality quality = transport_peer_quality(c->transport, p->node);

    if (silent_ms < CLUSTER_ALIVE_MS + delay_ms(c)) {
        return (cluster_node_condition(c, p->node) & NODE_LISTENER_UNREACHABLE) != 0;
    }
    /* If it lost its leaderships while it still responded, it has told its clients itself. */
    return deposed_ago_ms < silent_ms && !quality.is_stopped && !cluster_node_heard_by_others(c, p->node);
}

uint64_t cluster_outage_since_ms(const struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);

    return p != NULL && strands_clients(c, p, env_now_ms(c->env) - p->outage.deposed_ms) ? p->outage.deposed_ms : 0;
}

static bool is_due(const struct cluster *c, const struct cluster_peer *p, uint64_t now_ms)
{
    const struct peer_outage *o = &p->outage;
    uint64_t ago_ms = now_ms - o->deposed_ms;

    return o->deposed_ms > o->reported_ms && ago_ms < STALE_MS && ago_ms >= SETTLED_MS + delay_ms(c) &&
           now_ms >= o->reported_ms + o->backoff_ms && strands_clients(c, p, ago_ms);
}

uint32_t cluster_take_outage(struct cluster *c)
{
    uint64_t now_ms = env_now_ms(c->env);
    uint32_t node = 0;

    if (now_ms < c->next_outage_ms) {
        return 0;
    }
    for (struct cluster_peer *p = c->peers; p != NULL; p = p->hh.next) {
        struct peer_outage *o = &p->outage;
        if (!is_due(c, p, now_ms) || cluster_is_cut_off(c)) {
            continue;
        }
        bool recurs = o->reported_ms != 0 && now_ms - o->reported_ms < OUTAGE_MEMORY_MS;
        o->backoff_ms = recurs ? MIN(2 * o->backoff_ms, OUTAGE_BACKOFF_MAX_MS) : OUTAGE_BACKOFF_MIN_MS;
        o->reported_ms = now_ms;
        c->next_outage_ms = now_ms + OUTAGE_GAP_MS;
        node = p->node;
    }
    return node;
}
