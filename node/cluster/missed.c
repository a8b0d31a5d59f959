/* Nodes tell each other which nodes they do not hear. So the leader of the metadata group knows who is missing: one
 * broken link makes no node missing. A node that hears both ends of such a link tells them that the link is cut. */
#include "node/cluster/cluster_internal.h"

/* If the message is lost, the next one follows in a second. */
static void tell(struct cluster *c, uint32_t node, const Cairn__Cluster__Leaders *m)
{
    uint8_t message[8 * METADATA_MEMBERS_MAX]; /* a node id takes up to 5 bytes */

    (void)!transport_control(c->transport, node, CALL_PEER_LEADERS, message, cairn__cluster__leaders__pack(m, message));
}

/* When a node starts or dies, the others notice it at different times. So only reports that last count. */
static void judge_links(struct cluster *c, uint64_t now_ms)
{
    struct link_cut *l = &c->link_cut;
    bool is_cut = l->last_ms - l->first_ms >= CLUSTER_LINK_CUT_MS && now_ms - l->last_ms < CLUSTER_ALIVE_MS;

    if (is_cut != l->is_cut) {
        l->is_cut = is_cut;
        log_event(c->env->logger, is_cut ? LOG_WARN : LOG_INFO, is_cut ? "link_cut" : "link_mended", "node=%u peer=%u",
                  c->node, l->apart);
        leaders_tell_fitness(c);
    }
}

static void note_apart(struct cluster *c, uint32_t node)
{
    struct link_cut *l = &c->link_cut;
    uint64_t now_ms = env_now_ms(c->env);

    if (l->last_ms == 0 || (!l->is_cut && now_ms - l->last_ms >= CLUSTER_LINK_CUT_GAP_MS)) {
        l->first_ms = now_ms;
    }
    l->last_ms = now_ms;
    l->apart = node;
}

static void tell_apart(struct cluster *c, uint32_t node, uint32_t other)
{
    Cairn__Cluster__Leaders m = leaders_message(c);

    m.apart = other;
    tell(c, node, &m);
}

bool cluster_node_link_cut(const struct cluster *c, uint32_t node)
{
    const struct cluster_peer *p = cluster_peers_find(c, node);
    return node == c->node ? c->link_cut.is_cut : p != NULL && p->link_cut && cluster_node_alive(c, node);
}

void missed_tick(struct cluster *c, uint64_t now_ms)
{
    Cairn__Cluster__Leaders m;
    uint32_t missed[METADATA_MEMBERS_MAX];

    judge_links(c, now_ms);
    if (now_ms < c->missed_ms) {
        return;
    }
    c->missed_ms = now_ms + CLUSTER_MISSED_MS;
    m = leaders_message(c);
    m.missed = missed;
    for (uint32_t i = 0; i < metadata_fsm_nodes(c->metadata.fsm) && m.n_missed < METADATA_MEMBERS_MAX; i++) {
        uint32_t node = metadata_fsm_node_at(c->metadata.fsm, i)->node;
        if (!cluster_node_alive(c, node)) {
            missed[m.n_missed++] = node;
        }
    }
    for (const struct cluster_peer *p = c->peers; p != NULL && m.n_missed > 0; p = p->hh.next) {
        if (p->up) {
            tell(c, p->node, &m);
        }
    }
}

void missed_receive(struct cluster *c, uint32_t node, const Cairn__Cluster__Leaders *m)
{
    struct cluster_peer *p = cluster_peers_find(c, node);

    if (m->apart != 0) {
        note_apart(c, m->apart);
    }
    if (p == NULL || m->n_missed == 0) {
        return;
    }
    p->missed_ms = env_now_ms(c->env);
    for (size_t i = 0; i < METADATA_MEMBERS_MAX; i++) {
        p->missed[i] = i < m->n_missed ? m->missed[i] : 0;
        if (p->missed[i] != c->node && cluster_node_alive(c, p->missed[i]) && cluster_node_alive(c, node)) {
            tell_apart(c, node, p->missed[i]);
            tell_apart(c, p->missed[i], node);
        }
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

/* A peer that does not miss @node may only be late in saying so, unless a cut link has been reported for a while. */
bool cluster_node_heard_by_others(const struct cluster *c, uint32_t node)
{
    bool is_heard = false;

    for (const struct cluster_peer *p = c->peers; p != NULL && c->link_cut.is_cut; p = p->hh.next) {
        is_heard |= p->member && cluster_node_alive(c, p->node) && !misses(c, p, node);
    }
    return is_heard && !cluster_node_alive(c, node);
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
