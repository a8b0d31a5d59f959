/* Lets a leader know which of its replicas' logs are short of space, so that its owner can free some in time. */
#include "raft/group/internal.h"

void group_host_space(struct group_host *host, enum group_space space)
{
    host->space = space;
}

static bool counts(const struct group *g, const struct group_peer *peer, bool with_learners)
{
    const struct core_member *member = core_config_find(core_config(g->core), peer->replica);

    return member != NULL && (with_learners || member->role == CORE_VOTER) && nodes_lives(g->host, peer->node);
}

enum group_space group_space(const struct group *g, bool with_learners, uint32_t *node)
{
    enum group_space worst = g->host->space;

    *node = g->host->params.node;
    for (const struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        if (peer->space > worst && counts(g, peer, with_learners)) {
            worst = peer->space;
            *node = peer->node;
        }
    }
    return worst;
}

void group_ask_space(struct group *g)
{
    if (g->state == GROUP_OPEN) {
        group_wake(g);
    }
}

void group_tell_space(struct group *g)
{
    const struct core_member *leader;

    if (g->host->space == GROUP_SPACE_ENOUGH || g->state != GROUP_OPEN || !g->asleep) {
        return;
    }
    leader = nodes_living_leader(g);
    if (leader != NULL) {
        word_say(g, WORD_ASK, leader);
    }
}
