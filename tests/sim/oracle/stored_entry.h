/* Where an entry is on a simulated disk, whether it has a record in a log file or is part of a run in a pack. For the
 * checks that read it from outside the node, and for the faults that damage it. */
#ifndef CAIRN_SIM_STORED_ENTRY_H
#define CAIRN_SIM_STORED_ENTRY_H

#include "raft/wal/wal_internal.h"

struct stored_entry {
    char path[ENV_PATH_MAX];
    uint64_t begin;   /* of its record */
    uint64_t payload; /* from here on, damage leaves the headers intact */
    uint64_t end;
    uint64_t first; /* that damage makes the entries [first, last] unreadable */
    uint64_t last;
    bool is_packed;
};

/* False: the entry is not kept, is in no file yet, or is in a run whose head is damaged. It loads the index's page. */
bool stored_entry_find(const struct wal_index *index, uint64_t i, struct stored_entry *out);
/* Looks at the disk without a read, which could fail and would take time. The caller releases the entry.
 * NULL: it is not found, or damaged. */
struct entry *stored_entry_read(const struct wal_index *index, uint64_t i);

#endif
