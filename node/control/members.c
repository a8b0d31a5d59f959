/* The members of the metadata group, on its leader. Every registered node has a replica. voters.c chooses which of them
 * should vote, and move_plan.c finds the way there, as for a partition. Each step follows only from the state machine
 * and the group's configuration, so a new leader can continue after any step.
 *
 * A voter becomes a learner in two steps: it is removed, and added again when that is committed. It keeps its id,
 * because it keeps its log and its vote. */
#include "node/control/control_internal.h"
#include "node/control/voters.h"

_Static_assert(METADATA_MEMBERS_MAX <= CORE_MEMBERS_MAX, "every node is a member");

bool members_is_listed(const struct control *c, const struct core_member *m)
{
    const struct metadata_node *n = metadata_fsm_node(c->metadata, group_address_node(m->address));
    return n != NULL && n->metadata_replica == m->id;
}

/* Learners of removed nodes and replaced disks go, and those of new ones come. */
static struct move_step plan_learners(const struct control *c, const struct core_config *config)
{
    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        if (m->role == CORE_LEARNER && !members_is_listed(c, m)) {
            return (struct move_step){.kind = MOVE_REMOVE, .replica = m->id, .node = group_address_node(m->address)};
        }
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(c->metadata) && config->n < METADATA_MEMBERS_MAX; i++) {
        const struct metadata_node *n = metadata_fsm_node_at(c->metadata, i);
        if (n->metadata_replica != 0 && core_config_find(config, n->metadata_replica) == NULL) {
            return (struct move_step){.kind = MOVE_ADD, .replica = n->metadata_replica, .node = n->node};
        }
    }
    return (struct move_step){.kind = MOVE_DONE};
}

static struct move_step plan_voters(const struct control *c, struct group *g)
{
    const struct core_config *config = group_config(g);
    struct move_view view = {.self = core_replica(group_core(g)), .issued = metadata_fsm_issued(c->metadata)};
    struct voter_node nodes[CORE_MEMBERS_MAX] = {0};

    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        const struct metadata_node *n =
            members_is_listed(c, m) ? metadata_fsm_node(c->metadata, group_address_node(m->address)) : NULL;
        nodes[i] = (struct voter_node){
            .rack = n != NULL ? n->rack : "",
            .votes = m->role == CORE_VOTER,
            .leads = m->id == view.self,
            .level = n != NULL && cluster_node_alive(c->cluster, n->node) && group_is_level(g, m->id),
            .gone = n == NULL || missing_loses_vote(c, n),
            .leaving = n == NULL || n->leaving,
        };
    }
    voters_choose(nodes, config->n);
    for (uint32_t i = 0; i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        uint32_t node = group_address_node(m->address);
        if (!nodes[i].votes && !nodes[i].chosen) {
            continue; /* it stays a learner */
        }
        view.members[view.n_members++] = (struct move_member){.replica = m->id,
                                                              .node = node,
                                                              .voter = nodes[i].votes,
                                                              .alive = cluster_node_alive(c->cluster, node),
                                                              .level = nodes[i].level,
                                                              .rank = balance_leader_rank(c, node, METADATA_GROUP)};
        if (members_is_listed(c, m) && view.n_listed < METADATA_LISTED_MAX) {
            view.listed[view.n_listed++] =
                (struct metadata_replica){.replica = m->id, .node = node, .removing = !nodes[i].chosen};
        }
    }
    return move_plan(&view);
}

void members_tick(struct control *c)
{
    static const char *const events[] = {
        [MOVE_ADD] = "metadata_learner_added",
        [MOVE_PROMOTE] = "metadata_voter_promoted",
        [MOVE_REMOVE] = "metadata_member_removed",
        [MOVE_HAND_OVER] = "metadata_handed_over",
    };
    struct group *g = cluster_metadata_group(c->cluster);
    struct move_step step;

    if (!cluster_leads_metadata(c->cluster) || uuid_is_nil(metadata_fsm_cluster_id(c->metadata)) ||
        !core_config_committed(group_core(g))) {
        return;
    }
    step = plan_learners(c, group_config(g));
    if (step.kind == MOVE_DONE) {
        step = plan_voters(c, g);
    }
    if (moves_change(g, &step)) { /* if it was refused, the next tick tries again */
        log_event(c->env->logger, LOG_INFO, events[step.kind], "replica=%llu node=%u", (unsigned long long)step.replica,
                  step.node);
    }
}
