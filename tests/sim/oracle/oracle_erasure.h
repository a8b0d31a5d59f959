/* Erasure: when a round is reported complete, no file and no object has a marker that was deleted before the round
 * began, and readers get every record that nobody has deleted. A marker is eight random bytes. Each value in the
 * watched partitions begins with one, and so does each key after its first byte. */
#ifndef CAIRN_SIM_ORACLE_ERASURE_H
#define CAIRN_SIM_ORACLE_ERASURE_H

#include "node/fsm/metadata/metadata_erasure.h"
#include "tests/sim/oracle/oracle.h"

#define ERASURE_KEY_SIZE 9

void oracle_erasure_open(struct oracle *o);
void oracle_erasure_close(struct oracle *o);

/* Watch this partition from its first entry on. Repeating it does no harm. */
void oracle_erasure_watch(struct oracle *o, uint64_t group, bool compacts);
/* Take in what was committed since the last call. @m is any node's metadata. */
void oracle_erasure_follow(struct oracle *o, const struct metadata_fsm *m);
void oracle_erasure_deleted(struct oracle *o, uint64_t marker, const char *what); /* outside of partitions */
bool oracle_is_erased(struct oracle *o, uint64_t group, int64_t offset);          /* by its key, in any partition */

/* After each turn in which it has changed. */
struct partition;
void oracle_erasure_check_replica(struct oracle *o, const struct partition *p);
/* A reader of uncommitted records has got these batches for @offset. */
void oracle_erasure_read(struct oracle *o, uint64_t group, int64_t offset, const uint8_t *bytes, size_t size);
/* @e has a new complete round for the disk of @node, or with NULL for the bucket. */
void oracle_erasure_search(struct oracle *o, const struct metadata_erasure *e, struct sim_node *node);

#endif
