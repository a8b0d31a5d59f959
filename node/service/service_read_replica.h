/* Fetching from followers (KIP-392): the part that depends on the metadata and on the client. The partition's shard
 * decides the rest (node/shard/partition/follower_reads.h). Each thread remembers the redirects of its own connections.
 *
 * The leader cannot know whether a client reaches a follower, or why the follower refuses it. So it remembers each
 * redirect. If the connection comes back with the same offset, the leader serves that partition itself for a while. */
#ifndef CAIRN_SERVICE_READ_REPLICA_H
#define CAIRN_SERVICE_READ_REPLICA_H

#include "node/service/service.h"
#include "node/shard/partition/fetch_set.h"

#define REDIRECT_RETURN_MS 120000u    /* a later return is no failure: clients ask the leader again every 5 minutes */
#define REDIRECT_PAUSE_MIN_MS 5000u   /* the leader serves for so long after a failure, ... */
#define REDIRECT_PAUSE_MAX_MS 300000u /* ... and twice as long after each further one, up to this */
#define REDIRECTS_MAX 100000u         /* that a node remembers; then it forgets the oldest */

bool read_replica_enabled(const struct metadata_fsm *m);
/* Whether this node is in @rack. "" is no rack. */
bool read_replica_is_local(const struct service *s, const char *rack);

/* Set the inputs c->held, c->from_follower and c->near_nodes for a client in @rack, which fetches c->offset of
 * @partition.
 * @rack NULL: the client wants this node's replica. */
void read_replica_choose(struct service *s, const struct service_context *ctx, const char *rack,
                         const struct metadata_partition *partition, struct fetch_cursor *c);
/* The response names c->read_node. */
void read_replica_redirected(struct service *s, const struct service_context *ctx, const struct fetch_cursor *c);
/* A node with a replica of @group outside @rack, other than this one; the preferred leader if possible. 0: none. */
uint32_t read_replica_elsewhere(const struct service *s, const char *rack, uint64_t group);

void read_replica_expire(struct service *s); /* call it regularly */
void read_replica_free(struct service *s);

#endif
