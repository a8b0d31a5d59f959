/* An operator recovers a replica whose log ends before its extract. The shard's thread only. */
#ifndef CAIRN_SHARD_PARTITION_RECOVER_H
#define CAIRN_SHARD_PARTITION_RECOVER_H

#include <stdbool.h>

struct partition;
struct replica;
struct replica_force;

/* As in struct replica_kind. */
bool partition_prepare_skip(struct replica *r, struct replica_force *f);
void partition_skip_to_extract(struct replica *r);
void partition_recover_free(struct partition *p);

#endif
