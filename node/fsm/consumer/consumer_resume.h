/* Where a consumer group went on in a partition after its members last changed. It tells a record that is delivered
 * again after a crash from one that is replayed (node/shard/queue/queue_repeat.c).
 *
 * Every replica derives it from the commands, but no command depends on it, so snapshots and digests leave it out. A
 * group that is loaded from a snapshot counts as rewound at that time. */
#ifndef CAIRN_FSM_CONSUMER_RESUME_H
#define CAIRN_FSM_CONSUMER_RESUME_H

#include <stdint.h>

/* The times are those of entries. */
struct consumer_resume {
    int64_t rewound_ms;  /* the group was created, or any of its offsets was lowered, deleted or set from outside */
    int64_t joined_ms;   /* a member joined or left; 0: not known */
    int64_t offset;      /* that was committed then; -1: none */
    int64_t next_offset; /* the first commit since then; -1: none */
    int64_t next_ms;
};

#endif
