/* Records have two sizes. Clients, peers, buckets and retention see their plain size. Decisions about disks use their
 * stored size, which is smaller once the write-ahead log has packed them. */
#ifndef CAIRN_BASE_STORED_SIZE_H
#define CAIRN_BASE_STORED_SIZE_H

#include <stdint.h>

/* What @bytes take on a disk, if they are like data that takes @stored_bytes for its @plain_bytes. At most @bytes. */
static inline int64_t stored_part(int64_t bytes, int64_t stored_bytes, int64_t plain_bytes)
{
    __extension__ typedef __int128 wide;

    if (stored_bytes < 0 || stored_bytes >= plain_bytes) {
        return bytes;
    }
    return (int64_t)((wide)bytes * stored_bytes / plain_bytes);
}

#endif
