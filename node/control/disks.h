/* Lets a client choose the disk of a replica that this node does not have yet (KIP-113). */
#ifndef CAIRN_CONTROL_DISKS_H
#define CAIRN_CONTROL_DISKS_H

#include <stdint.h>

#define DISKS_REQUESTS_MAX 20000 /* beyond it, the oldest is forgotten */

struct control;
/* The next replica of this partition goes to one of @shards, which has a bit for each, unless their disk is nearly
 * full. The topic need not exist. As in Kafka, the request is only kept in memory. Errors: ERR_NOMEM. */
int disks_request(struct control *c, const char *topic, uint32_t partition, uint32_t shards);
/* A bit for the shard that the last replica of @group has left, until the next one is placed. 0: not known. */
uint32_t disks_former_shards(const struct control *c, uint64_t group);

#endif
