/* Copies the records of one mirror into the partitions that this node leads.
 *
 * Hub thread. */
#ifndef CAIRN_MIRROR_COPIER_H
#define CAIRN_MIRROR_COPIER_H

#include "node/cluster/cluster.h"
#include "node/mirror/mirror_client.h"
#include "node/mirror/mirror_status.h"

struct mirror_copier;

/* @client is borrowed until mirror_copier_stop(). If it is NULL, nothing is copied, and the partitions report
 * @problem. NULL: out of memory. */
struct mirror_copier *mirror_copier_new(struct env *env, struct cluster *cluster, struct mirror_client *client,
                                        const char *problem);
/* Follows the metadata and the leaderships. Call it about twice a second. */
void mirror_copier_tick(struct mirror_copier *c, const struct metadata_mirror *mirror);
void mirror_copier_report(struct mirror_copier *c, void (*each)(void *data, const struct mirror_partition_status *),
                          void *data);

/* It begins nothing more. Batches that the shards have got are still appended, and then @stopped runs, perhaps inside
 * the call. */
void mirror_copier_stop(struct mirror_copier *c, void (*stopped)(void *data), void *data);
/* After @stopped, or when the shards are gone. NULL is allowed. */
void mirror_copier_free(struct mirror_copier *c);

#endif
