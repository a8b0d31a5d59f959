/* Notices that a copied item, such as an ACL, was changed in this cluster, and delays setting it back.
 *
 * Two Cairn clusters can mirror each other. The opposite mirror then carries the change to the source within seconds,
 * unless this one has undone it first. Kafka's protocol does not tell whether there is such a mirror, so the delay
 * applies to every Cairn source. The first round after an election has nothing to compare with, and does not wait.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_LOCAL_CHANGES_H
#define CAIRN_SERVICE_LOCAL_CHANGES_H

#include "node/service/mirror/mirror_job.h"

/* A part of a job's instance state. Zeroed: nothing is known. */
struct local_changes {
    struct expected_item *before; /* what the last round has left here; sorted */
    size_t n_before;
    bool compares;             /* @before is complete */
    struct expected_item *now; /* the present round's */
    size_t n_now;
    size_t capacity;
    bool out_of_memory;
    uint32_t n_kept;
    char undone[ERRMSG_SIZE]; /* the last item that was set back, ... */
    uint64_t undone_ms;       /* ... and when */
};

/* A round calls local_changes_keep() for every item that exists on either side, and commits after it has stored. */
void local_changes_begin(struct local_changes *l);
/* @name identifies the item, also in notes. @here and @wanted stand for its values, and are 0 if it does not exist.
 * True: leave it as it is; a promotion then waits. */
bool local_changes_keep(struct local_changes *l, struct mirror_round *round, const char *name, uint64_t here,
                        uint64_t wanted);
void local_changes_commit(struct local_changes *l, struct mirror_round *round);
void local_changes_close(struct local_changes *l);

#endif
