/* Findings about nodes that run, but whose links, disks or metadata do not work (I17). Each text names the suspect
 * first, because proto/api/problems.c takes the first node of a text for its subject. */
#include <stdio.h>

#include "node/cluster/condition.h"
#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"
#include "node/shard/disk_watch.h"
#include "raft/transport/quality.h"

#define STALLS_REPORTED 3 /* by then a node whose links are all stuck has found that out */

#define FIX_STUCK "check the MTU of the whole path (ping -M do -s 1472 OTHER_NODE), and firewalls between the nodes"
#define FIX_LOSSY "check the network card, cable and switch port: ip -s link; ethtool -S DEVICE"
#define FIX_FLAPPING "check its network link (dmesg; ip -s link), and whether its machine or its process freezes"
#define FIX_SLOW "check the disk and what else uses it (iostat -x 1), or get a faster volume"
#define FIX_HANGS "check the disk (dmesg; iostat -x 1); if it does not recover, stop that node with kill -9"

/* While @node is away, its report expires. */
static bool is_flapping(const struct check *c, uint32_t node, uint32_t condition)
{
    struct transport_quality q = transport_peer_quality(cluster_transport(service_cluster(c->service)), node);

    return ((condition | (q.flaps ? q.last_condition : 0)) & NODE_FLAPPING) != 0;
}

/* What a node says about itself. Its peers repeat it, because it may be unable to answer the check. */
static void check_condition(struct check *c, uint32_t node)
{
    uint32_t condition = cluster_node_condition(service_cluster(c->service), node);

    if ((condition & NODE_LINKS_STUCK) != 0) {
        check_add(c, CHECK_WARNING, "link_slow", FIX_STUCK,
                  "Node %u has stuck links with most other nodes: pings pass, but records do not", node);
    } else if ((condition & NODE_LINKS_NARROW) != 0) {
        check_add(c, CHECK_WARNING, "link_slow",
                  "check the speed of its network (ethtool DEVICE; tc qdisc), and what else uses it",
                  "Node %u has slow links to the other nodes: they carry less than its partitions receive", node);
    } else if (is_flapping(c, node, condition)) {
        check_add(c, CHECK_WARNING, "node_flapping", FIX_FLAPPING,
                  "Node %u loses contact with the other nodes again and again", node);
    }
    if ((condition & NODE_SHARD_BLOCKED) != 0) {
        check_add(c, CHECK_ERROR, "disk_hangs", FIX_HANGS,
                  "A shard of node %u does not run, probably because its disk hangs: the shard_blocked line in that "
                  "node's log names the directory",
                  node);
    }
    if ((condition & NODE_DISK_HANGS) != 0 && (condition & NODE_FENCED) != 0) { /* it cannot be asked */
        check_add(c, CHECK_ERROR, "disk_hangs", FIX_HANGS, "A disk of node %u hangs: a write or read does not end",
                  node);
    }
    if ((condition & NODE_OUTDATED) != 0 && (condition & NODE_RECOVERING) == 0) {
        check_add(c, CHECK_WARNING, "metadata_behind", "check again in 10 s: if it lasts, the faulty node is named",
                  "A change of the metadata has not reached all nodes yet%s",
                  (condition & NODE_FENCED) != 0 ? ": those that lack it refuse clients" : "");
    } else if ((condition & NODE_OUTDATED) != 0) {
        check_add(c, CHECK_WARNING, "metadata_behind", "repair its disk or network, or stop it",
                  "Node %u does not get changes of the metadata%s", node,
                  (condition & NODE_FENCED) != 0 ? ": it lacks a change of users, ACLs or configs, and refuses clients"
                                                 : "");
    }
    if ((condition & NODE_CERTIFICATE_INVALID) != 0) {
        check_add(
            c, CHECK_ERROR, "certificate_invalid",
            "if its tls.dir has a server.crt, replace that and server.key; otherwise cairn cluster cert --dir DIR "
            "--renew, and copy the files there. It needs no restart",
            "Node %u has no valid certificate, so clients cannot connect: its server.crt, or without one its "
            "node.crt, has expired or is missing, or that node's clock is wrong",
            node);
    }
    check_listeners(c, node);
    if (condition == NODE_RECOVERING) {
        check_add(c, CHECK_NOTE, "node_recovering", "nothing; the node_degraded line in its log gives the cause",
                  "Node %u has had a fault lately, and gets its leaderships back later", node);
    }
}

void check_conditions(struct check *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        check_condition(c, metadata_fsm_node_at(m, i)->node);
    }
}

static struct transport_quality quality_at(const struct check *c, uint32_t i)
{
    return transport_peer_quality(cluster_transport(service_cluster(c->service)),
                                  metadata_fsm_node_at(service_metadata(c->service), i)->node);
}

static bool loses_to_most_peers(const struct check *c)
{
    uint32_t heard = 0;
    uint32_t lossy = 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(service_metadata(c->service)); i++) {
        struct transport_quality q = quality_at(c, i);
        heard += q.is_heard;
        lossy += q.is_heard && q.is_lossy;
    }
    return heard >= 2 && 2 * lossy > heard;
}

/* Under heavy loss a link carries so little that it does not always count as lossy, or as heard. */
static bool has_lossless_link(const struct check *c)
{
    bool found = false;

    for (uint32_t i = 0; i < metadata_fsm_nodes(service_metadata(c->service)); i++) {
        found |= quality_at(c, i).is_lossless;
    }
    return found;
}

/* Single links. If this node has had a fault itself, it accuses no other. */
static void check_links(struct check *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    uint32_t self = service_self(c->service);

    if (cluster_node_condition(service_cluster(c->service), self) != 0) {
        return;
    }
    if (loses_to_most_peers(c)) {
        char fix[ERRMSG_SIZE];
        (void)snprintf(fix, sizeof fix, FIX_LOSSY "; meanwhile: cairn node drain %u", self);
        check_add(c, CHECK_WARNING, "link_slow", fix, "Node %u loses packets on its links to most other nodes", self);
        return;
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        struct transport_quality q = quality_at(c, i);
        if (!q.is_heard || cluster_node_condition(service_cluster(c->service), node) != 0) {
            continue;
        }
        if (q.stalls_out >= STALLS_REPORTED) {
            check_add(c, CHECK_WARNING, "link_slow", FIX_STUCK,
                      "Node %u does not receive what node %u sends: the link is stuck, although both nodes run", node,
                      self);
        } else if (q.is_lossy) {
            bool blames_peer = has_lossless_link(c);
            check_add(c, CHECK_WARNING, "link_slow", FIX_LOSSY, "Node %u loses packets on its link with node %u",
                      blames_peer ? node : self, blames_peer ? self : node);
        }
    }
}

/* One is enough for a finding, although the node counts as faulty only if most peers are faster. */
static bool has_faster_peer(const struct check *c, uint32_t flush_ms)
{
    const struct metadata_fsm *m = service_metadata(c->service);

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        const struct transport_report *report =
            transport_peer_report(cluster_transport(service_cluster(c->service)), node);
        if (report != NULL && report->flush_ms != 0 && report->flush_ms < flush_ms / 4) {
            return true;
        }
    }
    return false;
}

/* Draining helps only if this node may still lead, and the others can commit without it. */
static void advise_slow_disk(const struct check *c, bool are_most_faster, char fix[ERRMSG_SIZE])
{
    const struct metadata_fsm *m = service_metadata(c->service);
    uint32_t self = service_self(c->service);
    const struct metadata_node *own = metadata_fsm_node(m, self);

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (node != self && !service_node_presumed_alive(c->service, node)) {
            (void)snprintf(fix, ERRMSG_SIZE, "first start or reconnect node %u; then " FIX_SLOW, node);
            return;
        }
    }
    if (are_most_faster && own != NULL && !own->drained) {
        (void)snprintf(fix, ERRMSG_SIZE, FIX_SLOW "; meanwhile: cairn node drain %u", self);
    } else {
        (void)snprintf(fix, ERRMSG_SIZE, FIX_SLOW);
    }
}

static void check_disks(struct check *c)
{
    uint32_t self = service_self(c->service);
    uint32_t condition = cluster_node_condition(service_cluster(c->service), self);
    bool has_slow_disk = (condition & NODE_DISK_SLOW) != 0;
    char fix[ERRMSG_SIZE];

    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        struct shard_condition shard = shards_condition(cluster_shards(service_cluster(c->service)), i);
        const char *dir = service_log_dir(c->service, i);
        if (shard.hangs) {
            check_add(c, CHECK_ERROR, "disk_hangs", FIX_HANGS,
                      "The disk of node %u hangs: a write or read in %s does not end", self, dir);
        } else if ((has_slow_disk || has_faster_peer(c, shard.flush_low_ms)) && shard.flush_low_ms >= DISK_SLOW_MS) {
            advise_slow_disk(c, has_slow_disk, fix);
            check_add(c, CHECK_WARNING, "disk_slow", fix,
                      "The disk of node %u is slow: writes in %s take over %d ms, much longer than on %s", self, dir,
                      DISK_SLOW_MS, has_slow_disk ? "the other nodes" : "the fastest node");
        } else if ((condition & NODE_DISK_STALLS) != 0 && shard.flush_high_ms == UINT32_MAX) {
            advise_slow_disk(c, true, fix);
            check_add(c, CHECK_WARNING, "disk_slow", fix,
                      "The disk of node %u stalls repeatedly: writes or reads in %s wait for seconds", self, dir);
        }
    }
}

void check_own_condition(struct check *c)
{
    if (c->service->ending) {
        return;
    }
    check_disks(c);
    check_condition(c, service_self(c->service));
    check_links(c);
}
