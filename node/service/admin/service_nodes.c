#include "node/service/admin/service_nodes.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/cluster/cluster_limits.h"
#include "node/control/recover.h"
#include "node/fsm/metadata/metadata_disk_moves.h"
#include "node/service/admin/service_drain.h"
#include "node/service/service_internal.h"
#include "node/service/service_view.h"

#define LIST_WAIT_MS 1000u /* then the nodes are listed from old metadata */

static void finish(struct service_nodes *n, int error, const char *text)
{
    n->error = error;
    snprintf(n->text, sizeof n->text, "%s", text);
    free(n->ends.ends);
    n->done(n);
}

__attribute__((format(printf, 2, 3))) static void obstacle(struct service_nodes *n, const char *format, ...)
{
    va_list args;

    if (n->n_obstacles == SERVICE_NODES_OBSTACLES_MAX) {
        snprintf(n->obstacles[n->n_obstacles - 1], sizeof n->obstacles[0], "... and more");
        return;
    }
    va_start(args, format);
    vsnprintf(n->obstacles[n->n_obstacles++], sizeof n->obstacles[0], format, args);
    va_end(args);
}

static void changed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    finish(container_of(proposal, struct service_nodes, proposal), error, reply->text);
}

static void change(struct service_nodes *n)
{
    if (n->dry_run || n->n_obstacles > 0) {
        finish(n, 0, "");
        return;
    }
    n->proposal.done = changed;
    n->proposal.timeout_ms = n->timeout_ms;
    control_change_node(service_control(n->service), n->node, n->change, 0, &n->proposal);
}

/* ---- decommission ----------------------------------------------------------------------------------------------- */

/* Whether the other voters of @p are no majority. A partition that has a leader without the node has kept its marked
 * replicas. */
static bool needs_node(const struct service_nodes *n, const struct metadata_partition *p)
{
    return metadata_partition_needs(p, n->node) ||
           metadata_disk_move_needs(p, n->node, service_leader_of(n->service, p->group, NULL) == 0);
}

static bool stays(const struct service_nodes *n, const struct metadata_node *other)
{
    return other->node != n->node && !other->leaving && service_node_alive(n->service, other->node);
}

static void check_nodes_left(struct service_nodes *n, const struct metadata_fsm *m)
{
    const struct metadata_topic *named = NULL;
    uint32_t left = 0;
    bool any_down = false;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *other = metadata_fsm_node_at(m, i);
        left += stays(n, other);
        any_down |= !service_node_alive(n->service, other->node);
    }
    if (left == 0) {
        obstacle(n, "No live node would be left. Add one first.");
        return;
    }
    metadata_for_each_partition (p, m) {
        const char *name = p->topic->name;
        if (p->topic == named) {
            continue;
        }
        if (metadata_partition_wanted(p) > left && any_down) { /* a repair must not end with fewer replicas */
            uint32_t lacking = metadata_partition_wanted(p) - left;
            obstacle(n,
                     "Topic %s has %u replicas, but only %u live node%s would be left. Start or add %u node%s, and "
                     "repeat this command.",
                     name, metadata_partition_wanted(p), left, left == 1 ? "" : "s", lacking, lacking == 1 ? "" : "s");
            named = p->topic;
        } else if (metadata_partition_wanted(p) > left) {
            obstacle(n,
                     "Topic %s has %u replicas, but only %u live nodes would be left. Start or add a node, or run: "
                     "cairn topic alter %s --replicas %u%s",
                     name, metadata_partition_wanted(p), left, name, left,
                     left < 3 ? " (then one node that fails stops it)" : "");
            named = p->topic;
        } else if (needs_node(n, p) && !service_node_alive(n->service, n->node)) {
            obstacle(n,
                     "Topic %s cannot be copied while node %u is down. Start the node, or accept a loss: cairn "
                     "partition recover TOPIC/PARTITION --dry-run",
                     name, n->node);
            named = p->topic;
        }
    }
}

static void sizes_known(struct cluster_log_ends *ends)
{
    struct service_nodes *n = container_of(ends, struct service_nodes, ends);
    const struct metadata_topic *topic = NULL;
    uint64_t topic_bytes = 0;
    uint64_t largest = 0;

    for (const struct cluster_log_end *end = ends->ends; end < ends->ends + ends->n; end++) { /* topic by topic */
        const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(n->service), end->group);
        if (p == NULL || end->error != 0) {
            continue;
        }
        n->bytes += (uint64_t)end->bytes;
        topic_bytes = (p->topic == topic ? topic_bytes : 0) + (uint64_t)end->bytes;
        topic = p->topic;
        if (topic_bytes > largest) {
            largest = topic_bytes;
            snprintf(n->largest_topic, sizeof n->largest_topic, "%s", topic->name);
        }
    }
    change(n);
}

static void decommission(struct service_nodes *n, const struct metadata_fsm *m)
{
    check_nodes_left(n, m);
    if (service_ends_on(m, n->node, &n->ends) != 0) {
        finish(n, ERR_NOMEM, "");
        return;
    }
    n->ends.done = sizes_known;
    cluster_log_ends(service_cluster(n->service), &n->ends);
}

/* ---- replace ---------------------------------------------------------------------------------------------------- */

static void replace(struct service_nodes *n, const struct metadata_fsm *m)
{
    if (service_node_alive(n->service, n->node) && !cluster_node_awaits_disk(service_cluster(n->service), n->node)) {
        obstacle(n, "Node %u is running. Stop it first, after: cairn node drain %u --wait", n->node, n->node);
    }
    metadata_for_each_partition (p, m) {
        if (needs_node(n, p) && n->n_lost++ < SERVICE_NODES_LOST_MAX) {
            snprintf(n->lost[n->n_lost - 1], sizeof n->lost[0], "%s/%u", p->topic->name, p->partition);
        }
    }
    change(n);
}

/* ---- all changes ------------------------------------------------------------------------------------------------ */

static void peers_heard(void *data, int error)
{
    finish(data, error, "");
}

static void current(struct cluster_barrier *barrier, int error)
{
    struct service_nodes *n = container_of(barrier, struct service_nodes, barrier);
    const struct metadata_fsm *m = service_metadata(n->service);
    const struct metadata_node *node = metadata_fsm_node(m, n->node);
    char text[ERRMSG_SIZE];

    n->stale = n->change == 0 && error != 0;
    if (n->change == 0 && n->timeout_ms > LIST_WAIT_MS + CLUSTER_ALIVE_MS) {
        service_await_peers(n->service, peers_heard, n);
    } else if (n->change == 0) {
        finish(n, 0, "");
    } else if (error != 0 && control_metadata_majority_runs(service_control(n->service))) {
        finish(n, error,
               "the metadata group has no leader, although most of its voters are running: try again, and if this "
               "lasts, run \"cairn cluster check\"");
    } else if (error != 0) {
        finish(n, error,
               "the metadata group has no leader: start a majority of its voters (\"cairn node list\"); if they are "
               "permanently lost: cairn partition recover --all --dry-run");
    } else if (node == NULL && metadata_check_tombstones(m, n->node, NULL, text) != 0) {
        finish(n, n->change == METADATA_NODE_LEAVE ? 0 : ERR_NOT_FOUND, text); /* a decommission can be repeated */
    } else if (node == NULL) {
        snprintf(text, sizeof text, "node %u is not part of the cluster: see \"cairn node list\"", n->node);
        finish(n, ERR_NOT_FOUND, text);
    } else if (n->change == METADATA_NODE_LEAVE && !node->leaving) {
        decommission(n, m);
    } else if (n->change == METADATA_NODE_NEW_DISK) {
        replace(n, m);
    } else {
        change(n);
    }
}

void service_nodes(struct service *s, const struct service_context *ctx, struct service_nodes *n)
{
    service_enter(ctx);
    n->service = s;
    n->proposal.user = ctx->who->principal;
    n->barrier.done = current;
    n->barrier.timeout_ms = n->change == 0 && n->timeout_ms > LIST_WAIT_MS ? LIST_WAIT_MS : n->timeout_ms;
    cluster_barrier(service_cluster(s), &n->barrier);
}

void service_node_state(struct service *s, const struct metadata_node *node, struct service_node_state *out)
{
    uint32_t voters[CORE_MEMBERS_MAX];
    uint32_t n_voters = service_metadata_voters(s, voters);

    *out = (struct service_node_state){0};
    for (uint32_t i = 0; i < n_voters; i++) {
        out->voter |= voters[i] == node->node;
    }
    metadata_for_each_stored_partition (p, service_metadata(s)) {
        if (metadata_replica_on(p, node->node) != NULL) {
            out->replicas++;
            out->leaders += service_leader_of(s, p->group, NULL) == node->node;
        }
    }
    control_node_waits(service_control(s), node, out->waits, out->help);
}
