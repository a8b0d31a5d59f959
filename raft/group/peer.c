/* What a group knows of its other replicas. */
#include "raft/group/internal.h"

#include <stdlib.h>
#include <string.h>

/* The replica's node in the configuration. It never changes, because replica ids are never reused. */
static void peer_locate(struct group *g, struct group_peer *peer)
{
    const struct core_member *member = g->core != NULL ? core_config_find(core_config(g->core), peer->replica) : NULL;

    if (member != NULL) {
        peer->node = group_address_node(member->address);
        peer->member = true;
    }
}

static struct group_peer *peer_new(struct group *g)
{
    struct group_peer *peer = calloc(1, sizeof(*peer));

    if (peer != NULL) {
        peer->next = g->peers;
        g->peers = peer;
    }
    return peer;
}

/* Find a peer that is not (or no longer) in the configuration: unknown and replaced replicas must not take the place of
 * members. */
static struct group_peer *peer_reuse(struct group *g)
{
    for (struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        bool member = g->core == NULL || core_config_find(core_config(g->core), peer->replica) != NULL;
        if (!member && !peer->reading && !peer->reading_state && peer->repair_reads == 0) {
            struct group_peer *next = peer->next;
            feed_stop(peer);
            copy_end(peer);
            assert(peer->way_bytes == 0 && peer->reading_bytes == 0 && list_empty(&peer->wait_link));
            memset(peer, 0, sizeof(*peer));
            peer->next = next;
            return peer;
        }
    }
    return NULL;
}

struct group_peer *group_peer(struct group *g, uint64_t replica)
{
    struct group_peer *peer;
    unsigned n = 0;

    for (peer = g->peers; peer != NULL; peer = peer->next, n++) {
        if (peer->replica == replica) {
            if (!peer->member) {
                peer_locate(g, peer);
            }
            return peer;
        }
    }
    peer = n < PEERS_MAX ? peer_new(g) : peer_reuse(g);
    if (peer == NULL) {
        return NULL;
    }
    peer->group = g;
    peer->replica = replica;
    peer_locate(g, peer);
    list_init(&peer->wait_link);
    return peer;
}

void peers_clear(struct group *g)
{
    for (struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
        feed_stop(peer);
    }
}

void peers_free(struct group *g)
{
    while (g->peers != NULL) {
        struct group_peer *peer = g->peers;
        feed_stop(peer);
        copy_end(peer);
        if (peer->reading) {
            window_reading(peer, 0);
        }
        assert(peer->way_bytes == 0 && peer->reading_bytes == 0 && list_empty(&peer->wait_link));
        g->peers = peer->next;
        free(peer);
    }
}
