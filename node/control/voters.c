#include "node/control/voters.h"

#include <string.h>

#include "node/fsm/metadata/metadata_fsm.h"

static uint32_t chosen_in_rack(const struct voter_node *nodes, uint32_t n, const char *rack)
{
    uint32_t chosen = 0;
    for (uint32_t i = 0; i < n && rack[0] != '\0'; i++) {
        chosen += nodes[i].chosen && strcmp(nodes[i].rack, rack) == 0;
    }
    return chosen;
}

/* Lower is better. Health counts first, then the rack, then that as little as possible changes. */
static uint32_t rank(const struct voter_node *nodes, uint32_t n, const struct voter_node *v, bool too_many)
{
    bool fit = v->level || (v->votes && !v->gone && !too_many);
    uint32_t health = fit ? 0 : v->votes ? 1 : !v->gone ? 2 : 3;
    return health * 100 + chosen_in_rack(nodes, n, v->rack) * 10 + (v->leads ? 0 : v->votes ? 1 : 2);
}

void voters_choose(struct voter_node *nodes, uint32_t n)
{
    uint32_t staying = 0;
    uint32_t present = 0;
    uint32_t voters = 0;
    uint32_t wanted;

    for (uint32_t i = 0; i < n; i++) {
        nodes[i].chosen = false;
        staying += !nodes[i].leaving;
        present += !nodes[i].leaving && !nodes[i].gone;
        voters += !nodes[i].leaving && nodes[i].votes;
    }
    wanted = present >= METADATA_VOTERS_MAX ? METADATA_VOTERS_MAX : staying >= 3 ? 3 : 1;
    for (uint32_t k = 0; k < wanted; k++) {
        struct voter_node *best = NULL;
        for (struct voter_node *v = nodes; v < nodes + n; v++) {
            if (!v->chosen && !v->leaving &&
                (best == NULL || rank(nodes, n, v, voters > wanted) < rank(nodes, n, best, voters > wanted))) {
                best = v;
            }
        }
        if (best != NULL) {
            best->chosen = true;
        }
    }
}
