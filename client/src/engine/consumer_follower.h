/* Follower fetching (KIP-392). A consumer with a rack asks the leader first, which may name a follower in that rack.
 * A follower is trusted with records only: after any error, the consumer asks the leader for the same offset, so no
 * follower can make it reset, skip or report anything. A leader serves the consumers itself that keep coming back.
 *
 * All functions run in the engine, locked. */
#ifndef CAIRN_CLIENT_CONSUMER_FOLLOWER_H
#define CAIRN_CLIENT_CONSUMER_FOLLOWER_H

#include "client/src/engine/consumer.h"

/* The leader has named @node, at @address, for the next fetches of @p. */
void consumer_follower_use(struct consumer_partition *p, uint32_t node, const char *address);
/* The follower to fetch @p from now. NULL: ask the leader. */
struct meta_node *consumer_follower_node(struct consumer_partition *p);
/* The follower of @p has failed: the next fetch goes to the leader. */
void consumer_follower_failed(struct consumer_partition *p);

#endif
