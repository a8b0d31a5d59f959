/* Finds the entry with a given offset. The batch index only knows the part of the log that has it. If that is large,
 * a few small reads halve it first. The shard's thread only. */
#ifndef CAIRN_SHARD_PARTITION_SEEK_H
#define CAIRN_SHARD_PARTITION_SEEK_H

#include "raft/wal/wal_request.h"

#define SEEK_READ_BYTES (256u << 10) /* a read finds the batch within about this many bytes */

struct partition;

struct partition_seek {
    int64_t offset;
    uint64_t begin; /* the batch is not before this entry, ... */
    uint64_t end;   /* ... and most likely before this one */
    uint64_t bytes; /* between them, about */
};

/* Errors: ERR_OFFSET_OUT_OF_RANGE. */
int partition_seek_begin(const struct partition *p, int64_t offset, struct partition_seek *seek) MUST_USE;
/* Set what @read asks for next: a probe, or else @bytes from seek->begin on. Earlier batches may come first. */
void partition_seek_aim(const struct partition_seek *seek, uint32_t bytes, struct wal_read *read);
/* @read has succeeded. True: it was a probe, and its entries are released. Aim and read again. */
bool partition_seek_narrow(struct partition_seek *seek, struct wal_read *read);

#endif
