/* A second cluster in the world, for restores or as a standby. It has oracles of its own. Its functions
 * run the world until they have their result; if that takes too long, they report a violation. */
#ifndef CAIRN_SIM_DRILL_CLUSTER_H
#define CAIRN_SIM_DRILL_CLUSTER_H

#include "node/fsm/metadata/metadata_restore_job.h"
#include "tests/sim/fleet/fleet_internal.h"
#include "tests/sim/oracle/oracle_restore.h"

#define DRILL_NODES 3
#define DRILL_BUCKET_KEY "drill/" /* what the keys of its own objects begin with */

struct drill {
    const char *name; /* its hosts have the same first letter */
    struct fleet *source;
    struct sim_world *world;
    struct sim_rng rng;
    struct sim_cluster *sim; /* the caller frees it */
    struct fleet_node *nodes;
    uint64_t keyless_until_ns[DRILL_NODES];
};

void drill_open(struct drill *d, struct fleet *source, const char *name);
void drill_await(struct drill *d, bool (*holds)(void *data), void *data, const char *what);

void drill_propose(struct drill *d, Cairn__Command__MetadataCommand *command); /* through node 1 */
void drill_set_bucket(struct drill *d);                                        /* for the segments of tiered topics */
void drill_set_key(struct drill *d);

/* The newest metadata of a running node. NULL: none runs. */
const struct metadata_fsm *drill_metadata(const struct drill *d);
/* Asks node 1, until it is not pending. Returns the error of the call or the response, with @text (RESTORE_TEXT_SIZE).
 */
int drill_request(struct drill *d, Cairn__Native__RestoreRequest *request, char *text);

const struct partition *drill_replica(const struct fleet_node *n, uint64_t group); /* NULL: it has none */
void drill_fetch(struct drill *d, uint64_t group, struct entry_list *batches);     /* as a read_committed consumer */
/* Fills in @p->fsm, ending and batches from the leader of @group. */
void drill_read(struct drill *d, uint64_t group, struct restored_partition *p);
int64_t drill_group_offset(struct drill *d, const char *group); /* its first one; -1: it has none */

#endif
