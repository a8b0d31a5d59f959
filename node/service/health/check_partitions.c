/* Findings about partitions, their moves and their places. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/leaders.h"
#include "node/control/losses.h"
#include "node/control/recover.h"
#include "node/control/reserve.h"
#include "node/fsm/metadata/metadata_disk_moves.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/health/advice.h"
#include "node/service/health/health_internal.h"
#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"

#define UNEVEN_PERCENT 20 /* of the fullest node's replicas */

static void check_move(struct check *c, const struct survey_partition *part)
{
    char why[ERRMSG_SIZE];
    char fix[ERRMSG_SIZE];

    if (part->move >= SURVEY_MOVE_STALLED) {
        survey_explain(c->survey, part, why, fix);
        check_concerns(check_add(c, CHECK_WARNING, "move_stalled", fix, "Moves are stalled, because %s", why), part->p);
    } else if (part->move != SURVEY_MOVE_NONE) {
        check_concerns(check_add(c, CHECK_NOTE, "moving", "cairn rebalance describe", "Partitions are moving"), part->p);
    } else if (part->under_replicated && survey_explain_repair(c->survey, part, why, fix)) {
        check_concerns(check_add(c, CHECK_WARNING, "move_stalled", fix, "Repairs are stalled, because %s", why), part->p);
    }
}

static bool awaits_first_leader(const struct service *s, const struct metadata_partition *p)
{
    uint64_t term = 0;

    (void)service_leader_of(s, p->group, &term);
    return term == 0 && s->health->first_new_group != 0 && p->group >= s->health->first_new_group &&
           control_majority_runs(service_control(s), p);
}

/* Whether too few replicas of @p can write, although their nodes run. If a disk that hangs is among the causes, *@hung
 * is its node. Otherwise it is 0, and logs are full. */
static bool lacks_writers(const struct service *s, const struct metadata_partition *p, uint32_t *hung)
{
    uint32_t nodes[METADATA_REPLICAS_MAX];
    uint32_t n = metadata_partition_origin(p, nodes);
    uint32_t have_room = 0;
    uint32_t full = 0;

    *hung = 0;
    for (uint32_t i = 0; i < n; i++) {
        bool is_alive = service_node_presumed_alive(s, nodes[i]);
        bool is_full = is_alive && cluster_log_full(service_cluster(s), nodes[i], p->group);
        full += is_full;
        have_room += is_alive && !is_full;
        *hung = is_full && cluster_node_has_still_log(service_cluster(s), nodes[i]) ? nodes[i] : *hung;
    }
    /* Coordinators use the reserve of a full log. */
    return full > 0 && have_room <= n / 2 && (*hung != 0 || !metadata_is_coordinator(p->group));
}

static void check_leaderless(struct check *c, const struct metadata_partition *p)
{
    static const char fix[] = "start their nodes: cairn partition list --leaderless; if replicas are lost or "
                              "damaged: cairn partition recover --all --dry-run";
    uint32_t self = service_self(c->service);
    enum loss loss = control_loss_of(c->survey->losses, p->group);
    uint32_t hung;
    char other[ERRMSG_SIZE];
    struct check_finding *f;

    if (loss == LOSS_NONE && awaits_first_leader(c->service, p)) {
        return; /* its creation has not finished */
    }
    if (loss == LOSS_MAJORITY) {
        f = check_add(c, CHECK_ERROR, "leaderless", "cairn partition recover --all --dry-run",
                      "Partitions have no leader, because too many of their replicas are lost or damaged");
    } else if (lacks_writers(c->service, p, &hung) && hung != 0) {
        f = check_add(c, CHECK_ERROR, "leaderless", advice_for_node(c->service, hung, fix, other),
                      "Partitions have no leader, because a disk of node %u hangs", hung);
    } else if (loss == LOSS_NONE && control_majority_runs(service_control(c->service), p)) {
        f = check_add(c, CHECK_ERROR, "leaderless", CHECK_AWAIT_ELECTION,
                      "Partitions have no leader reachable from node %u, although most of their nodes are running",
                      self);
    } else {
        f = check_add(c, CHECK_ERROR, "leaderless", advice_for_missing(c->service, fix),
                      "Partitions have no leader reachable from node %u", self);
    }
    check_concerns(f, p);
}

/* A node whose replica is not in sync. */
static uint32_t lagging_node(const struct survey_partition *part)
{
    uint32_t found = 0;

    for (uint32_t i = 0; i < part->p->n_replicas && found == 0; i++) {
        found = part->p->replicas[i].adding ? 0 : part->p->replicas[i].node;
        for (uint32_t k = 0; k < part->n_level; k++) {
            found = part->level[k] == found ? 0 : found;
        }
    }
    return found;
}

/* @lift: the command that lifts a throttle on repairs; NULL: there is none. */
static void check_replication(struct check *c, const struct survey_partition *part, const char *lift)
{
    const struct metadata_replica *refilled = metadata_refilled_replica(part->p);
    uint32_t node = lagging_node(part);
    char start[ERRMSG_SIZE];
    char other[ERRMSG_SIZE];
    char fix[2 * ERRMSG_SIZE];
    struct cluster *cluster = service_cluster(c->service);
    bool is_alive = service_node_presumed_alive(c->service, node);
    bool lacks_room = cluster_log_full(cluster, node, part->p->group) ||
                      reserve_refusal(service_control(c->service), part->p).node == node;
    bool is_full = is_alive && lacks_room && !cluster_node_has_still_log(cluster, node);

    if (part->at_risk && refilled != NULL && refilled->node == node && is_alive && !is_full) {
        check_concerns(check_add(c, CHECK_WARNING, "at_risk",
                                 "stop no node until the copy has ended, and raise the throttle if it is slow: cairn "
                                 "rebalance describe",
                                 "One more failure takes partitions offline, because their replicas on node %u are "
                                 "moving to another disk",
                                 node),
                       part->p);
        return;
    }
    snprintf(start, sizeof start, is_full ? "free space on node %u, and wait" : "start node %u, and wait", node);
    int at = lift != NULL && is_alive && !is_full ? snprintf(fix, sizeof fix, "lift the throttle: %s; ", lift) : 0;
    snprintf(fix + at, sizeof fix - at, "%s; to list the partitions: cairn partition list --under-replicated",
             is_full ? start : advice_for_node(c->service, node, start, other));
    if (part->at_risk) {
        check_concerns(check_add(c, CHECK_WARNING, "at_risk", fix, "One more failure takes partitions offline"),
                       part->p);
    } else {
        check_concerns(check_add(c, CHECK_WARNING, "under_replicated", fix, "Partitions are under-replicated"), part->p);
    }
}

/* All that lack records are new, which counts only after a recovery. */
static void check_recovered(struct check *c, const struct survey_partition *part)
{
    check_concerns(check_add(c, CHECK_WARNING, part->at_risk ? "at_risk" : "under_replicated",
                             "stop no node until the copy has ended, and raise the throttle if it is slow: cairn "
                             "rebalance describe",
                             "Recovered partitions do not have all their replicas yet"),
                   part->p);
}

static void check_writers(struct check *c, const struct metadata_partition *p, uint32_t hung)
{
    char fix[ERRMSG_SIZE];

    if (hung != 0) {
        check_concerns(check_add(c, CHECK_ERROR, "at_risk", advice_for_node(c->service, hung, "", fix),
                                 "Partitions take no writes, because a disk of node %u hangs", hung),
                       p);
    } else {
        check_concerns(check_add(c, CHECK_ERROR, "at_risk", "free space in the full logs: cairn cluster describe",
                                 "Partitions take no writes, because too few of their replicas have room"),
                       p);
    }
}

void check_led_partitions(struct check *c)
{
    char command[ERRMSG_SIZE];
    const char *lift = check_throttle_fix(c, command, sizeof command) ? command : NULL;
    struct survey_partition part;
    uint32_t hung;

    metadata_for_each_partition (p, service_metadata(c->service)) {
        survey_partition(c->survey, p, &part);
        if (part.size != NULL && part.size->health.stalled_by != 0) {
            check_concerns(check_add(c, CHECK_ERROR, "at_risk", "repair that node, or their other nodes",
                                     "Partitions take no writes, because they cannot commit without node %u",
                                     part.size->health.stalled_by),
                           p);
        } else if (part.size != NULL && lacks_writers(c->service, p, &hung)) {
            check_writers(c, p, hung);
        } else if (part.under_replicated && lagging_node(&part) == 0) {
            check_recovered(c, &part);
        } else if (part.under_replicated) {
            check_replication(c, &part, lift);
        }
        if (part.size != NULL) {
            check_move(c, &part);
        }
    }
}

/* A node without a rack is a rack of its own. */
static bool same_rack(const struct metadata_node *a, const struct metadata_node *b)
{
    return a == b || (a != NULL && b != NULL && a->rack[0] != '\0' && strcmp(a->rack, b->rack) == 0);
}

static uint32_t count_racks(const struct metadata_node *const *nodes, uint32_t n)
{
    uint32_t racks = 0;

    for (uint32_t i = 0; i < n; i++) {
        uint32_t first = 0;
        while (!same_rack(nodes[first], nodes[i])) {
            first++;
        }
        racks += first == i;
    }
    return racks;
}

static void check_places(struct check *c, const struct metadata_partition *p, uint32_t racks, const char *rebalance)
{
    static const char more[] = "cairn topic alter TOPIC --replicas 3; for every topic: cairn topic alter --all "
                               "--replicas 3";
    const struct metadata_fsm *m = service_metadata(c->service);
    const struct metadata_node *nodes[METADATA_LISTED_MAX] = {NULL};
    uint32_t n = metadata_partition_wanted(p);
    struct check_finding *f = NULL;

    for (uint32_t i = 0; i < n; i++) {
        nodes[i] = metadata_fsm_node(m, p->replicas[i].node);
    }
    if (p->n_replicas == 1 && p->topic->replication > 1 && !p->topic->partitions[0].moves) {
        f = check_add(c, CHECK_WARNING, "replicas_missing",
                      "cairn partition move TOPIC/PARTITION --replicas 3; for every topic: cairn topic alter --all "
                      "--replicas 3",
                      "Partitions have one replica, although their topic has more");
    } else if (n == 1 && metadata_fsm_nodes(m) >= 3) {
        f = check_add(c, CHECK_NOTE, "one_replica", more, "Partitions with one replica are lost if its disk fails");
    } else if (n == 2) {
        f = check_add(c, CHECK_NOTE, "two_replicas", more, "Partitions with two replicas go offline if either fails");
    } else if (count_racks(nodes, n) < (n < racks ? n : racks)) {
        f = check_add(c, CHECK_WARNING, "racks_shared", rebalance, "Replicas share a rack, although another rack has none");
    } else if (racks == 2 && n > racks && count_racks(nodes, n) == racks) {
        f = check_add(c, CHECK_NOTE, "too_few_racks", "add a node in a third rack, then: cairn rebalance apply",
                      "There are more replicas than racks, so losing one rack takes partitions offline");
    }
    if (f != NULL) {
        check_concerns(f, p);
    }
}

/* The nodes that can take replicas. */
static uint32_t usable_nodes(const struct check *c, const struct metadata_node *nodes[METADATA_NODES_MAX])
{
    const struct metadata_fsm *m = service_metadata(c->service);
    uint32_t n = 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        nodes[n] = metadata_fsm_node_at(m, i);
        n += !nodes[n]->leaving && service_node_presumed_alive(c->service, nodes[n]->node);
    }
    return n;
}

/* A move may have made enough new copies before the disk was replaced. Then the partition has a leader. */
static bool has_lost_majority(const struct service *s, const struct metadata_partition *p)
{
    bool changes_disk = false;

    for (uint32_t i = 0; i < p->n_replicas; i++) {
        changes_disk |= p->replicas[i].wanted_shard != 0;
    }
    return p->lost && (!p->moves || (changes_disk && service_leader_of(s, p->group, NULL) == 0));
}

void check_partitions(struct check *c)
{
    const struct metadata_node *nodes[METADATA_NODES_MAX];
    uint32_t racks = count_racks(nodes, usable_nodes(c, nodes));
    const char *rebalance = check_rebalance_fix(c);
    struct survey_partition part;

    metadata_for_each_partition (p, service_metadata(c->service)) {
        if (restore_job_imports(service_metadata(c->service), p->group) &&
            service_leader_of(c->service, p->group, NULL) == 0) {
            continue; /* it gets a leader when its records are there */
        }
        if (has_lost_majority(c->service, p)) {
            check_concerns(check_add(c, CHECK_ERROR, "majority_lost",
                                     "cairn partition recover TOPIC/PARTITION --dry-run",
                                     "Partitions have lost their majority with a disk that was replaced"),
                           p);
        } else if (service_leader_of(c->service, p->group, NULL) == 0) {
            check_leaderless(c, p);
            survey_partition(c->survey, p, &part);
            check_move(c, &part);
        }
        check_places(c, p, racks, rebalance);
    }
    metadata_for_each_stored_partition (p, service_metadata(c->service)) {
        if (p->topic->deleted_ms != 0 && service_leader_of(c->service, p->group, NULL) == 0) {
            check_concerns(check_add(c, CHECK_WARNING, "deleted_topic_leaderless",
                                     advice_for_missing(c->service, "start their nodes, or: cairn topic purge TOPIC"),
                                     "Partitions of deleted topics that are still restorable have no leader"),
                           p);
        }
    }
}

static int find_node(const void *id, const void *item)
{
    uint32_t a = *(const uint32_t *)id;
    uint32_t b = (*(const struct metadata_node *const *)item)->node;

    return (a > b) - (a < b);
}

void check_evenness(struct check *c)
{
    const struct metadata_node *nodes[METADATA_NODES_MAX];
    uint32_t replicas[METADATA_NODES_MAX] = {0};
    uint32_t n = usable_nodes(c, nodes);

    metadata_for_each_partition (p, service_metadata(c->service)) {
        for (uint32_t k = 0; k < p->n_replicas; k++) {
            const struct metadata_node **found = bsearch(&p->replicas[k].node, nodes, n, sizeof *nodes, find_node);
            if (found != NULL && !p->replicas[k].removing) {
                replicas[found - nodes]++;
            }
        }
    }
    for (uint32_t i = 0; i < n; i++) {
        for (uint32_t k = 0; k < n; k++) {
            /* Racks of different sizes cannot be even. */
            bool comparable = strcmp(nodes[i]->rack, nodes[k]->rack) == 0 || replicas[k] == 0;
            if (comparable && replicas[i] > replicas[k] + 2 + replicas[i] * UNEVEN_PERCENT / 100) {
                check_add(c, CHECK_NOTE, "uneven", check_rebalance_fix(c),
                          "Node %u has %u replicas, and node %u only %u", nodes[i]->node, replicas[i], nodes[k]->node,
                          replicas[k]);
                return;
            }
        }
    }
}
