#include "raft/group/peer_check.h"

#include "raft/group/internal.h"

static const char *check_progress(const struct group *g, const struct group_peer *peer)
{
    /* The next message begins after @sent, and a retransmission after @acked. */
    if (peer->acked > peer->sent || peer->sent > peer->wanted) {
        return "a peer's acknowledged, sent and wanted indexes are out of order";
    }
    /* The indexes describe the log of one term; another leader may replace those entries (Raft 5.3). */
    if (peer->term == 0 && peer->wanted != 0) {
        return "entries are due to a peer without a term";
    }
    if (g->state != GROUP_OPEN || core_failed(g->core)) {
        return NULL;
    }
    if (peer->term > core_term(g->core)) {
        return "entries are sent to a peer in a future term";
    }
    /* It may never answer again. */
    if (peer->way_bytes > 0 && peer->term == core_term(g->core) && core_role(g->core) == CORE_LEADER &&
        core_config_find(core_config(g->core), peer->replica) == NULL) {
        return "a replica that was removed still uses the send window";
    }
    /* A leader only appends to its log, so it still has everything that it was asked to send. */
    if (peer->term == core_term(g->core) && core_role(g->core) == CORE_LEADER && peer->wanted > core_last(g->core)) {
        return "entries beyond the leader's log are due to a peer";
    }
    return NULL;
}

/* Whatever a peer holds is missing for the other groups, so something must be certain to release it. */
static const char *check_resources(const struct group_peer *peer)
{
    if (peer->way_bytes > 0 && peer->sent == peer->acked) {
        return "a peer that has acknowledged everything still uses the send window";
    }
    if (peer->reading_bytes > 0 && !peer->reading) {
        return "a peer reserves the send window without a read";
    }
    if (peer->window == NULL && (peer->way_bytes > 0 || peer->reading_bytes > 0 || !list_empty(&peer->wait_link))) {
        return "a peer uses or awaits a send window that it does not have";
    }
    if (!peer->copy.on && copy_has_turn(peer)) {
        return "a peer without a bulk copy holds one of the host's copy slots";
    }
    return NULL;
}

const char *peers_check(const struct group *g)
{
    const char *broken = NULL;
    unsigned n = 0;

    for (const struct group_peer *peer = g->peers; peer != NULL && broken == NULL; peer = peer->next) {
        /* relay.c collects peers in an array of this size. */
        if (++n > PEERS_MAX) {
            return "a group has too many peers";
        }
        /* Acknowledgements would reach only the first. */
        for (const struct group_peer *other = peer->next; other != NULL; other = other->next) {
            if (other->replica == peer->replica) {
                return "a group has two peers for one replica";
            }
        }
        broken = check_progress(g, peer);
        if (broken == NULL) {
            broken = check_resources(peer);
        }
    }
    return broken;
}

/* Bytes that belong to no peer are never released, and in the end stop all replication to that node (I5). */
const char *windows_check(const struct group_host *host)
{
    for (const struct group_window *w = host->windows; w != NULL; w = w->next) {
        uint64_t bytes = 0;
        uint64_t reading_bytes = 0;

        for (struct list *link = host->groups.next; link != &host->groups; link = link->next) {
            const struct group *g = list_entry(link, struct group, link);
            for (const struct group_peer *peer = g->peers; peer != NULL; peer = peer->next) {
                if (peer->window == w) {
                    bytes += peer->way_bytes;
                    reading_bytes += peer->reading_bytes;
                }
            }
        }
        if (bytes != w->bytes || reading_bytes != w->reading_bytes) {
            return "the bytes of a send window differ from those of its peers";
        }
    }
    return NULL;
}
