/* Nodes tell the leader of the metadata group which nodes they do not hear. One broken link makes no node missing. */
#include "node/cluster/cluster_internal.h"

void missed_tick(struct cluster *c, uint64_t now_ms)
{
    Cairn__Cluster__Leaders m = leaders_message(c);
    uint32_t missed[METADATA_MEMBERS_MAX];
    uint8_t message[8 * METADATA_MEMBERS_MAX]; /* a node id takes up to 5 bytes */

    if (now_ms < c->missed_ms || c->metadata.leading ||
        metadata_fsm_version(c->metadata.fsm) < METADATA_NODES_VERSION) {
        return;
    }
    c->missed_ms = now_ms + CLUSTER_MISSED_MS;
    m.missed = missed;
    for (uint32_t i = 0; i < metadata_fsm_nodes(c->metadata.fsm) && m.n_missed < METADATA_MEMBERS_MAX; i++) {
        uint32_t node = metadata_fsm_node_at(c->metadata.fsm, i)->node;
        if (!cluster_node_alive(c, node)) {
            missed[m.n_missed++] = node;
        }
    }
    if (m.n_missed > 0) {
        size_t size = cairn__cluster__leaders__pack(&m, message);
        (void)!transport_control(c->transport, cluster_metadata_leader(c), CALL_PEER_LEADERS, message, size);
    }
}

void missed_receive(struct cluster *c, uint32_t node, const Cairn__Cluster__Leaders *m)
{
    struct cluster_peer *p = cluster_peers_find(c, node);

    if (p == NULL || m->n_missed == 0) {
        return;
    }
    p->missed_ms = env_now_ms(c->env);
    for (size_t i = 0; i < METADATA_MEMBERS_MAX; i++) {
        p->missed[i] = i < m->n_missed ? m->missed[i] : 0;
    }
}

static bool misses(const struct cluster *c, const struct cluster_peer *p, uint32_t node)
{
    for (size_t i = 0; i < METADATA_MEMBERS_MAX; i++) {
        if (p->missed[i] == node) {
            return env_now_ms(c->env) - p->missed_ms < CLUSTER_ALIVE_MS;
        }
    }
    return false;
}

bool cluster_node_missed(const struct cluster *c, uint32_t node)
{
    uint32_t living = 1;
    uint32_t missing = 1;

    if (cluster_node_alive(c, node)) {
        return false;
    }
    for (const struct cluster_peer *p = c->peers; p != NULL; p = p->hh.next) {
        if (metadata_fsm_node(c->metadata.fsm, p->node) != NULL && cluster_node_alive(c, p->node)) {
            living++;
            missing += misses(c, p, node);
        }
    }
    return missing > living / 2;
}
